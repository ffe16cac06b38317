# Tutorials/labs/full-database/mistakes/alarm-not-cleared.sh: there is space, but the members still reject writes.
# The diagram shows: raises the NOSPACE alarm ... defrag <- the alarm remains
sed -i 's/^prediction:.*/prediction: no/' answers.txt
etcdctl compaction "$(etcdctl get /report --keys-only -w fields | sed -n 's/^"Revision" : //p')"
until [ "$(etcdctl endpoint status | cut -d, -f6 | grep -c ' [1-4]\?[0-9]\?[0-9] kB')" = 3 ]; do sleep 0.1; done
for url in $(etcdctl endpoint status | sort -t, -k9,9 | cut -d, -f1); do ETCDCTL_ENDPOINTS=$url etcdctl defrag; done
