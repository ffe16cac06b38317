# Tutorials/labs/lost-quorum/mistakes/added-but-not-started.sh: with a second member in the list, the first one needs its vote.
# The diagram shows: member add $LOST1 ... configuration: voters ... <- both are needed for quorum
sed -i 's/^prediction:.*/prediction: yes/' answers.txt
member stop "$SURVIVOR"
echo --force-new-cluster >>"$SURVIVOR.flags"
member start "$SURVIVOR"
until ETCDCTL_ENDPOINTS=$SURVIVOR_URL etcdctl endpoint health; do sleep 0.2; done
sed -i '/--force-new-cluster/d' "$SURVIVOR.flags"
until ETCDCTL_ENDPOINTS=$SURVIVOR_URL etcdctl member add "$LOST1" --peer-urls="$(eval echo "\$${LOST1^^}_PEER")"; do sleep 0.5; done
