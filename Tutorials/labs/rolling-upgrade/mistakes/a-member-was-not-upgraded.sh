# Tutorials/labs/rolling-upgrade/mistakes/a-member-was-not-upgraded.sh: two of three are not enough.
# The diagram shows: 3.7 3.7 3.6 3.6 <- waits for n3
sed -i 's/^prediction:.*/prediction: 3.6/' answers.txt
source "$FOLDER/restart.sh"
restart "$BROKEN" 3.6
restart "$FIRST" 3.6
ETCDCTL_ENDPOINTS=$N1 etcdctl snapshot save before.db
restart n1 3.7
restart n2 3.7
