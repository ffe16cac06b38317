# Tutorials/labs/lost-quorum/mistakes/added-with-the-wrong-URL.sh: a typo in a learner's URL doesn't cost the cluster its quorum.
# The diagram shows: member add $LOST1 --learner ... <- not a peer URL
source "$FOLDER/mistakes/fewer-than-three-members.sh"
until ETCDCTL_ENDPOINTS=$SURVIVOR_URL etcdctl member add "$LOST1" --learner --peer-urls=http://127.0.0.1:1; do sleep 0.5; done
