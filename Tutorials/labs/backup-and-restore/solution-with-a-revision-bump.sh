# Tutorials/labs/backup-and-restore/solution-with-a-revision-bump.sh: bumps the revision, and then tests the cluster with a new order.
source <(sed 's/snapshot restore backup.db/& --bump-revision 1000 --mark-compacted/' "$FOLDER/solution.sh")
etcdctl put /orders/test tea
