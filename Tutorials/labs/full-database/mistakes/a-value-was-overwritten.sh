# Tutorials/labs/full-database/mistakes/a-value-was-overwritten.sh: tests the repair by writing to the report.
# The diagram shows: writes /report ... <- a different value
source "$FOLDER/solution.sh"
etcdctl put /report test
