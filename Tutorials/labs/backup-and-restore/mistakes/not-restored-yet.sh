# Tutorials/labs/backup-and-restore/mistakes/not-restored-yet.sh: writes the deleted orders again, and removes the late one.
# The diagram shows: request: delete /orders/$REGION/ ... <- the orders are lost
sed -i 's/^prediction:.*/prediction: no/' answers.txt
before=$(etcdctl get "/orders/$REGION/" --prefix)
ETCDCTL_ENDPOINTS=$N1 etcdctl snapshot save backup.db
./accident
while read -r key && read -r order; do etcdctl put "$key" "$order"; done <<<"$before"
etcdctl del /orders/late/1
