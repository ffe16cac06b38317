# Tutorials/labs/backup-and-restore/mistakes/still-using-the-old-data-directory.sh: a restore, but --data-dir stays as it was.
# The diagram shows: etcdutl snapshot restore ... n1 starts ... n1.flags: --data-dir=n1.etcd <- not the restored
sed -i 's/^prediction:.*/prediction: no/' answers.txt
ETCDCTL_ENDPOINTS=$N1 etcdctl snapshot save backup.db
./accident
etcdutl snapshot restore backup.db --data-dir restored.etcd --name n1 --initial-advertise-peer-urls "$N1_PEER" --initial-cluster "$CLUSTER"
member restart
until etcdctl endpoint health; do sleep 0.2; done
