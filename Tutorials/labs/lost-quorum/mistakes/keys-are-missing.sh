# Tutorials/labs/lost-quorum/mistakes/keys-are-missing.sh: deletes the accounts from the repaired cluster.
# The diagram shows: deletes /accounts/
source "$FOLDER/solution-from-a-snapshot.sh"
etcdctl del --prefix /accounts/
