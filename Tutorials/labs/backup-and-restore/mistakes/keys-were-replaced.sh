# Tutorials/labs/backup-and-restore/mistakes/keys-were-replaced.sh: runs a restore, but types the orders into the old cluster.
# The diagram shows: writes /orders/$REGION/ ... <- the original was at revision
source "$FOLDER/mistakes/not-restored-yet.sh"
etcdutl snapshot restore backup.db --data-dir unused.etcd
