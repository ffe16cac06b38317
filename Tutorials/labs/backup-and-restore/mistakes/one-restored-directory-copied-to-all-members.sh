# Tutorials/labs/backup-and-restore/mistakes/one-restored-directory-copied-to-all-members.sh: a restore, and then `cp` instead of two more.
# The diagram shows: etcdutl snapshot restore ... <- this is one member ... n2-restored.etcd belongs to member
sed -i 's/^prediction:.*/prediction: no/' answers.txt
ETCDCTL_ENDPOINTS=$N1 etcdctl snapshot save backup.db
./accident
member stop
etcdutl snapshot restore backup.db --data-dir n1-restored.etcd --name n1 --initial-advertise-peer-urls "$N1_PEER" --initial-cluster "$CLUSTER"
cp -r n1-restored.etcd n2-restored.etcd
cp -r n1-restored.etcd n3-restored.etcd
for name in n1 n2 n3; do sed -i "s/^--data-dir=.*/--data-dir=$name-restored.etcd/" "$name.flags"; done
member start
until member status n2 | grep -q 'not running'; do sleep 0.2; done
