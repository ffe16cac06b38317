# Tutorials/labs/lost-quorum/solution-from-a-snapshot.sh: a member without a majority can still save a snapshot.
sed -i 's/^prediction:.*/prediction: yes/' answers.txt
ETCDCTL_ENDPOINTS=$SURVIVOR_URL etcdctl snapshot save snapshot.db
member stop
for name in n1 n2 n3; do
    etcdutl snapshot restore snapshot.db --data-dir "$name-restored.etcd" --name "$name" --initial-cluster "$CLUSTER" \
        --initial-advertise-peer-urls "$(eval echo "\$${name^^}_PEER")"
    sed -i "s/^--data-dir=.*/--data-dir=$name-restored.etcd/" "$name.flags"
done
member start
until etcdctl endpoint health; do sleep 0.2; done
