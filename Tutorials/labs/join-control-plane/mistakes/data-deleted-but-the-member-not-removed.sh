# Tutorials/labs/join-control-plane/mistakes/data-deleted-but-the-member-not-removed.sh: hopes that an empty member gets the data again.
# The picture shows: cp2 voter ... cp3 voter
victim=$(sed -n 's/.*"victim": "\(cp.\)".*/\1/p' .lab/state.json)
nodes enter "$victim" rm -r /var/lib/etcd/member
