# Tutorials/labs/lost-quorum/mistakes/keys-were-replaced.sh: begins again with empty disks, and types in the accounts in their original order.
# The diagram shows: writes /accounts/ ... <- the original was at revision
accounts=$(ETCDCTL_ENDPOINTS=$SURVIVOR_URL etcdctl get --prefix /accounts/ --consistency=s --sort-by=CREATE)
source "$FOLDER/mistakes/data-thrown-away.sh"
xargs -n 2 etcdctl put <<<"$accounts"
