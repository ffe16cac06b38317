# Tutorials/labs/undo-a-mistake/mistakes/one-revision-too-late.sh: names the revision of the deletion itself.
# The picture shows: request: delete /orders/$REGION/ ... --until-revision ... <- includes the deletion
source <(sed 's/deletion - 1/deletion/' "$FOLDER/solution.sh")
