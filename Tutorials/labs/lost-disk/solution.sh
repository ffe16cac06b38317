# Tutorials/labs/lost-disk/solution.sh: remove the old member, add a new one, and start it.
sed -i 's/^prediction:.*/prediction: yes/' answers.txt
old=$(etcdctl member list | grep ", $LOST, " | cut -d, -f1)
etcdctl member remove "$old"
# etcd responds with `unhealthy cluster` until the members have been connected for 5 seconds, so we retry.
until etcdctl member add "$LOST" --peer-urls="$LOST_PEER"; do sleep 0.5; done
sed -i 's/--initial-cluster-state=new/--initial-cluster-state=existing/' "$LOST.flags"
member start "$LOST"

# Think further: after `member remove`, the cluster has 2 members and a quorum of 2, and both are running. After `member add`, it
# has 3 members and the quorum is still 2. If you added a voter first, it would have 4 members and a quorum of 3, with only 2
# running. That's why etcd rejects such a `member add` by default, with `unhealthy cluster`. A learner would leave the quorum at 2,
# but etcd applies the same health check and rejects it too.
