# Tutorials/labs/full-database/mistakes/keys-were-replaced.sh: deletes the report to make room, and writes it again afterward.
# The diagram shows: writes /report ... <- the original was at revision
report=$(etcdctl get /report --print-value-only)
etcdctl del /report
source "$FOLDER/solution.sh"
printf %s "$report" | etcdctl put /report
