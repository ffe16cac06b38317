# Tutorials/labs/rolling-upgrade/mistakes/keys-were-replaced.sh: deletes an acknowledged order, and types it in again.
# The diagram shows: writes /orders/ ... <- the original was at revision
source "$FOLDER/solution.sh"
order=$(grep -o -m 1 '^/orders/[0-9]*' logs/client.log)
etcdctl del "$order"
etcdctl put "$order" paid
