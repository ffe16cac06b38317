# Tutorials/labs/full-database/solution-with-test-writes.sh: new keys and rewriting a key's own value destroy nothing.
source "$FOLDER/solution.sh"
labs check
etcdctl put /orders/test paid
printf %s "$(etcdctl get /report --print-value-only)" | etcdctl put /report
