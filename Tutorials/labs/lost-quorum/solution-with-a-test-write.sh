# Tutorials/labs/lost-quorum/solution-with-a-test-write.sh: tests the repaired cluster with a new account, and compacts it.
source "$FOLDER/solution.sh"
etcdctl compaction "$(etcdctl put /accounts/test 1 -w fields | sed -n 's/^"Revision" : //p')"
