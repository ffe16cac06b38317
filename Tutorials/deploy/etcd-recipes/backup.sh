# Tutorials/deploy/etcd-recipes/backup.sh: saves a snapshot, tests it with a trial restore and uploads it to $BACKUP_TO.
#
# It keeps 7 snapshots in /var/backups/etcd and 168 at the destination. Tutorials/how-to/backup.md schedules it.
set -euo pipefail
source ~/etcd-env                           # also sets PATH, which cron keeps short
umask 077                                   # a snapshot contains all of the cluster's secrets
mkdir -p /var/backups/etcd
cd /var/backups/etcd
exec 9> .lock; flock --wait 600 9           # one backup at a time
rm -rf trial; mkdir trial
trap 'rm -rf trial' EXIT

file=tested-$(date -u +%Y-%m-%dT%H-%M-%S).db
etcdctl get any-key > /dev/null             # fails on a partitioned member, which would save stale data
ETCDCTL_COMMAND_TIMEOUT=10m etcdctl snapshot save trial/$file
# Unlike `snapshot status`, a restore rejects a file that has lost its checksum.
log=$(etcdutl snapshot restore trial/$file --data-dir trial/data 2>&1) || fail "$log"
mv trial/$file .; sync .
ls tested-*.db | head -n -7 | xargs -r rm   # prune first, so failing uploads can't fill this disk

timeout --foreground 30m ssh -i ~/.ssh/etcd-backup $BACKUP_TO "set -e; umask 077
    cat > $NAME.partial
    test \$(wc -c < $NAME.partial) = $(wc -c < $file)
    mv $NAME.partial $file; sync $file .
    ls tested-*.db | head -n -168 | xargs -r rm" < $file
