# Tutorials/labs/lost-disk/solution-with-a-test-write.sh: tests the prediction with a new photo.
etcdctl put /photos/test cat
source "$FOLDER/solution.sh"
