# Tutorials/labs/backup-and-restore/solution.sh: save a snapshot, then restore one data directory per member.
# The uppercase variables are set in `env`.
sed -i 's/^prediction:.*/prediction: no/' answers.txt
ETCDCTL_ENDPOINTS=$N1 etcdctl snapshot save backup.db
./accident

# Each member gets its own directory, but they all use the same --initial-cluster.
restore() {
    etcdutl snapshot restore backup.db --data-dir "$1-restored.etcd" --name "$1" --initial-advertise-peer-urls "$2" \
        --initial-cluster "$CLUSTER" --initial-cluster-token shop-restored
    sed -i "s/^--data-dir=.*/--data-dir=$1-restored.etcd/" "$1.flags"
}
member stop
restore n1 "$N1_PEER"
restore n2 "$N2_PEER"
restore n3 "$N3_PEER"
member start
until etcdctl endpoint health; do sleep 0.2; done

# Think further: the restored cluster continues from the backup's revision. A client that has already seen later revisions would
# resume its watch in the future and miss every change until then. --bump-revision moves the revision past any that a client could
# have seen, and --mark-compacted forces those clients to reload their data.
