# Tutorials/labs/lost-disk/mistakes/too-many-members.sh: after the repair, a learner is added as well.
# The diagram shows: etcdctl member add extra --learner ... configuration: voters ... learners
source "$FOLDER/solution.sh"
until etcdctl member add extra --learner --peer-urls=http://127.0.0.1:1; do sleep 0.5; done
