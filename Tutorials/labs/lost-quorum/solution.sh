# Tutorials/labs/lost-quorum/solution.sh: restart the survivor as a single-member cluster, then add the others.
sed -i 's/^prediction:.*/prediction: yes/' answers.txt
peer() { eval echo "\$${1^^}_PEER"; }
until_healthy() { until ETCDCTL_ENDPOINTS=$1 etcdctl endpoint health; do sleep 0.2; done; }
member stop "$SURVIVOR"
cp -r "$SURVIVOR.etcd" the-only-copy

# Make the survivor the only member, and remove the flag as soon as it has started.
echo --force-new-cluster >>"$SURVIVOR.flags"
member start "$SURVIVOR"
until_healthy "$SURVIVOR_URL"
sed -i '/--force-new-cluster/d' "$SURVIVOR.flags"

# The others join with empty disks, one at a time. Each starts as a learner, which doesn't count toward quorum, so the cluster keeps
# working even if it fails to start. We retry because etcd can reject a change until the members have been connected for 5 seconds,
# and rejects a promotion until the learner has caught up.
cluster=$SURVIVOR=$(peer "$SURVIVOR")
for name in "$LOST1" "$LOST2"; do
    until ETCDCTL_ENDPOINTS=$SURVIVOR_URL etcdctl member add "$name" --learner --peer-urls="$(peer "$name")"; do sleep 0.5; done
    cluster=$cluster,$name=$(peer "$name")
    sed -i "s|--initial-cluster=.*|--initial-cluster=$cluster|; s/--initial-cluster-state=.*/--initial-cluster-state=existing/" "$name.flags"
    member start "$name"
    id=$(ETCDCTL_ENDPOINTS=$SURVIVOR_URL etcdctl member list | grep -F ", $(peer "$name")," | cut -d, -f1)
    until ETCDCTL_ENDPOINTS=$SURVIVOR_URL etcdctl member promote "$id"; do sleep 0.5; done
    until_healthy "$(eval echo "\$${name^^}")"
done

# Think further: an acknowledged write is on at least two of three members. If only the two lost members had it, it's gone. The Go
# etcd also drops entries that the survivor holds but doesn't know are committed, even acknowledged ones. Our server keeps those.
# A backup is usually older, but it can be newer than a follower that had fallen far behind, so compare their revisions.
