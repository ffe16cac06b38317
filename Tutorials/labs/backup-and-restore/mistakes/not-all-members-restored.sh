# Tutorials/labs/backup-and-restore/mistakes/not-all-members-restored.sh: the others shall copy the data from n1.
# The diagram shows: etcdutl snapshot restore ... PreVote ... (never received) ... PreVote ... (never received)
sed -i 's/^prediction:.*/prediction: no/' answers.txt
ETCDCTL_ENDPOINTS=$N1 etcdctl snapshot save backup.db
./accident
member stop
etcdutl snapshot restore backup.db --data-dir restored.etcd --name n1 --initial-advertise-peer-urls "$N1_PEER" --initial-cluster "$CLUSTER"
sed -i 's/^--data-dir=.*/--data-dir=restored.etcd/' n1.flags
member start
until grep -q 'cluster ID mismatch' logs/n1.log; do sleep 0.2; done
