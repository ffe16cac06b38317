# Tutorials/labs/lost-disk/mistakes/keys-were-replaced.sh: wipes the healthy members too, and types in the photos.
# The diagram shows: writes /photos/ ... <- the original was at revision
photos=$(etcdctl get --prefix /photos/ --sort-by=CREATE)
member stop
rm -r -- *.etcd
member start
until etcdctl endpoint health; do sleep 0.2; done
xargs -n 2 etcdctl put <<<"$photos"
member stop "$LOST"
rm -r "$LOST.etcd"
source <(sed 's/^etcdctl member remove.*/until &; do sleep 0.5; done/' "$FOLDER/solution.sh")
