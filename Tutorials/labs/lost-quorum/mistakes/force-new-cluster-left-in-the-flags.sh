# Tutorials/labs/lost-quorum/mistakes/force-new-cluster-left-in-the-flags.sh: the next restart would remove the others again.
# The diagram shows: $SURVIVOR becomes leader ... $SURVIVOR.flags: --force-new-cluster <- again
sed -i 's/^prediction:.*/prediction: no/' answers.txt
member stop "$SURVIVOR"
echo --force-new-cluster >>"$SURVIVOR.flags"
member start "$SURVIVOR"
until ETCDCTL_ENDPOINTS=$SURVIVOR_URL etcdctl endpoint health; do sleep 0.2; done
