# Tutorials/labs/undo-a-mistake/mistakes/keys-were-replaced.sh: deletes the orders of every region, and types them all in again.
# The diagram shows: writes /orders/ ... <- the original was at revision
source "$FOLDER/solution.sh"
orders=$(etcdctl get --prefix /orders/)
etcdctl del --prefix /orders/
xargs -n 2 etcdctl put <<<"$orders"
