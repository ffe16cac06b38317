# Tutorials/labs/full-database/mistakes/a-member-was-not-defragmented.sh: each member has its own file.
# The diagram shows: compaction ... <- all members ... ETCDCTL_ENDPOINTS=$N2 etcdctl defrag <- only this member
sed -i 's/^prediction:.*/prediction: no/' answers.txt
etcdctl compaction "$(etcdctl get /report --keys-only -w fields | sed -n 's/^"Revision" : //p')"
ETCDCTL_ENDPOINTS=$N2 etcdctl defrag
