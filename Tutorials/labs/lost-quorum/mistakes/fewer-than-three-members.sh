# Tutorials/labs/lost-quorum/mistakes/fewer-than-three-members.sh: stops when the first member works.
# The diagram shows: $SURVIVOR counts its own vote: 1 granted ... $SURVIVOR becomes leader in term ... <- alone
sed -i 's/^prediction:.*/prediction: no/' answers.txt
member stop "$SURVIVOR"
echo --force-new-cluster >>"$SURVIVOR.flags"
member start "$SURVIVOR"
until ETCDCTL_ENDPOINTS=$SURVIVOR_URL etcdctl endpoint health; do sleep 0.2; done
sed -i '/--force-new-cluster/d' "$SURVIVOR.flags"
