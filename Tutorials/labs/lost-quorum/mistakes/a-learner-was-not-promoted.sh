# Tutorials/labs/lost-quorum/mistakes/a-learner-was-not-promoted.sh: the third member has all accounts, but no vote.
# The diagram shows: configuration: voters ... learners $LOST2 <- a learner has no vote
source "$FOLDER/solution.sh"
member stop "$LOST2"
rm -r "$LOST2.etcd"
ETCDCTL_ENDPOINTS=$SURVIVOR_URL etcdctl member remove "$(ETCDCTL_ENDPOINTS=$SURVIVOR_URL etcdctl member list | grep ", $LOST2, " | cut -d, -f1)"
until ETCDCTL_ENDPOINTS=$SURVIVOR_URL etcdctl member add "$LOST2" --learner --peer-urls="$(peer "$LOST2")"; do sleep 0.5; done
member start "$LOST2"
until ETCDCTL_ENDPOINTS=$(eval echo "\$${LOST2^^}") etcdctl endpoint status; do sleep 0.2; done
