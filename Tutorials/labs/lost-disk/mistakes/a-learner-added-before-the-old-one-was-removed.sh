# Tutorials/labs/lost-disk/mistakes/a-learner-added-before-the-old-one-was-removed.sh: rejected, although it wouldn't change the quorum.
# The diagram shows: etcdctl member add replacement --learner ... unhealthy cluster ... <- a member is down
sed -i 's/^prediction:.*/prediction: no/' answers.txt
etcdctl member add replacement --learner --peer-urls=http://127.0.0.1:1 || true
