# Tutorials/labs/no-backup/mistakes/the-banner-was-lost.sh: keeps only the orders.
# The diagram shows: deletes /banner
source "$FOLDER/solution.sh"
etcdctl del /banner
