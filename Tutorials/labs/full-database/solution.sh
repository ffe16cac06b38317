# Tutorials/labs/full-database/solution.sh: compact, defragment with the leader last, and clear the alarm.
sed -i 's/^prediction:.*/prediction: no/' answers.txt
etcdctl compaction "$(etcdctl get /report --keys-only -w fields | sed -n 's/^"Revision" : //p')"
# Compaction runs in the background. Wait until column 6, "in use", is below 500 kB on all three members.
until [ "$(etcdctl endpoint status | cut -d, -f6 | grep -c ' [1-4]\?[0-9]\?[0-9] kB')" = 3 ]; do sleep 0.1; done
# Sorting by column 9, "is leader", puts the followers (false) ahead of the leader (true).
for url in $(etcdctl endpoint status | sort -t, -k9,9 | cut -d, -f1); do ETCDCTL_ENDPOINTS=$url etcdctl defrag; done
etcdctl alarm disarm

# Think further: with `--auto-compaction-retention=1h`, the leader compacts periodically and new values reuse the freed pages.
# (Kubernetes runs its own compactions.) An alert at 90% of the quota gives you time to react, and ../../deploy/alerts.yml has one.
