# Tutorials/labs/undo-a-mistake/mistakes/not-gone-back-yet.sh: without --until-revision, a salvage repeats the deletion, too.
# The picture shows: request: delete /orders/$REGION/ ... <- go back to before this
source <(sed 's/ --until-revision $((deletion - 1))//' "$FOLDER/solution.sh")
