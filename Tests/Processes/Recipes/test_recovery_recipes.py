"""test_recovery_recipes.py: backups, restores and quorum loss, under real systemd."""

import pytest
from machines import MEMBERS, RECIPES

from harness.servers import BUILT

pytestmark = [pytest.mark.namespaces, pytest.mark.slow]

#: How many backups the recipe keeps on the member.
LOCAL_BACKUPS = "7"


def test_backup(cluster):
    cluster.follow("backup")
    cluster.run("n1", "systemctl is-active etcd-backup.timer; ! ssh -i .ssh/etcd-backup etcd-backup@admin ls /root")

    # A snapshot that has lost its checksum isn't kept. The script gets this faulty etcdctl from ~/etcd-env.
    truncating = 'etcdctl() { command etcdctl "$@"; [ $1 != snapshot ] || truncate -s -32 $3; }'
    kept = cluster.run("n1", f"echo '{truncating}' >> ~/etcd-env; ls /var/backups/etcd")
    assert "snapshot missing hash" in cluster.run("n1", "! bash ~/etcd-recipes/backup.sh")
    assert cluster.run("n1", "sed -i '$d' ~/etcd-env; ls /var/backups/etcd") == kept

    # Old backups are pruned even if the upload fails, and the failure is reported.
    cluster.run("admin", "systemctl stop ssh")
    cluster.run("n1", "touch /var/backups/etcd/tested-2001-{1..9}.db; ! systemctl start etcd-backup")
    assert cluster.run("n1", "ls /var/backups/etcd | wc -l") == LOCAL_BACKUPS

    # The line for cron works. As an @reboot job, it runs as soon as cron starts.
    job = (RECIPES / "backup.md").read_text().split("`0 * * * * ")[1].partition("`")[0]
    cluster.follow("backup", "Roll back")
    cluster.run("admin", "systemctl start ssh; rm ~etcd-backup/*; touch ~etcd-backup/tested-2001-{1..200}.db")
    cluster.run("n1", f"echo '@reboot {job}' > /etc/cron.d/etcd-backup; rm /run/crond.reboot; systemctl restart cron")
    # The job prunes the 200 remote files to a week of hourly backups.
    cluster.run("admin", "until [ $(ls ~etcd-backup | wc -l) = 168 ]; do sleep 0.5; done")
    cluster.follow("backup")

    # Without quorum, a member can't know whether its data is current.
    cluster.stop("n2,n3")
    cluster.run("n1", "! systemctl start etcd-backup")


def restore(cluster, seen):
    """Afterward, a watcher that resumes after revision `seen` must get an error instead of silence."""
    cluster.stop_client(forget=True)
    cluster.follow("restore")
    assert cluster.revision() > seen
    assert "compacted" in cluster.run("n1", f"timeout 30 etcdctl watch / --prefix --rev={seen + 1} || true")
    cluster.check_data()


def test_restore(cluster):
    cluster.run("n1", "etcdctl snapshot save backup.db; scp backup.db admin:; etcdctl del /shop/price")
    cluster.follow("restore", "Deleted a key?")
    cluster.run("n1", "etcdctl put /shop/price 99")

    # A corrupt copy stops the recipe before it touches the cluster.
    cluster.follow("restore", blocks=0)
    cluster.run("n1", "source restore-plan; printf damage | dd of=restore-$REVISION.db bs=1 seek=12000 conv=notrunc")
    cluster.refuses("restore", 1, saying="Error")
    cluster.refuses("restore", 2)
    cluster.check_data(price=99)

    restore(cluster, cluster.revision())
    cluster.refuses("restore", 1)  # Restoring one member again would erase the writes that it has acknowledged since.
    cluster.run("n1", "etcdctl snapshot save later.db; scp later.db admin:; etcdctl put /shop/price 77")

    # Abandon a restore halfway. The members that haven't swapped must not go back to the previous restore's old data.
    cluster.follow("restore", blocks=slice(2))
    cluster.follow("restore", blocks=2, on="n1")
    cluster.refuses("restore", 0)
    cluster.refuses("restore", 1, "Roll back", saying="still be running")
    cluster.follow("restore", "Roll back", blocks=0)
    cluster.refuses("restore", 1, "Roll back", on="n2", saying="doesn't exist")
    cluster.follow("restore", "Roll back", blocks=1, on="n1")
    cluster.follow("restore", "Roll back", blocks=2)
    cluster.check_data(price=77)
    cluster.refuses("restore", 0, "Check")

    # Restore a snapshot that already has a bumped revision, and roll back to the state just before this second restore.
    seen = cluster.revision()
    cluster.stop(MEMBERS)
    cluster.run("admin", "mv backup.db first.db; mv later.db backup.db")
    restore(cluster, seen)
    seen = cluster.revision()
    cluster.stop_client(forget=True)
    cluster.follow("restore", "Roll back")
    cluster.check_data(price=77)

    # Go back to the first snapshot when no disk is left to say how high the revision has been.
    cluster.stop(MEMBERS)
    cluster.run(MEMBERS, "rm -rf $DATA/* /var/lib/etcd /mnt/fast")
    cluster.run("admin", "mv first.db backup.db")
    restore(cluster, seen)


def test_lost_majority(cluster):
    # With etcd's binary, the recipe makes the reader either borrow ours or accept data loss. The variants try both.
    edits = {}
    if cluster.binaries != BUILT:
        cluster.refuses("quorum-loss", 1, saying="ALLOW_LOSS")
        cluster.add_binaries(BUILT, "ours")
        edits = (
            {"$(command -v etcd)": "/opt/ours/bin/etcd"}
            if cluster.variant.crash
            else {"ALLOW_LOSS=no": "ALLOW_LOSS=yes"}
        )

    # Neither step touches a cluster that has quorum, even if the check can't run.
    cluster.refuses("quorum-loss", 0)
    cluster.refuses("quorum-loss", 0, edits={"(set -eu": "(set -eu; curl() { false; }"})
    cluster.refuses("quorum-loss", 1, edits=edits, saying="still be running")
    cluster.run("n1", "! require_down no-such-host")

    # Lose quorum twice. Each time, the price written just before the outage must survive.
    for price in 11, 12:
        cluster.stop_client()
        cluster.run(MEMBERS, "ls $DATA > earlier")
        if price == 11:  # The survivor keeps running.
            cluster.run("n1", "etcdctl put /shop/price 11")
            cluster.stop("n2,n3")
            cluster.run(
                "n1", "until curl -s 127.0.0.1:2381/metrics | grep -x 'etcd_server_has_leader 0'; do sleep 0.5; done"
            )
        else:  # It goes down too, and its operator interrupts step 2 before the handover.
            cluster.stop(MEMBERS, after="etcdctl put /shop/price 12")
            cluster.refuses(
                "quorum-loss",
                1,
                edits=edits | {"systemctl enable --now etcd": "sleep 1; fail Ctrl-C"},
                saying="STOP: Ctrl-C",
            )
        if cluster.variant.dns:
            cluster.lose_dns_records("n2,n3", "quorum-loss", 1, edits)
        cluster.follow("quorum-loss", "Steps", edits=edits)
        if cluster.variant.dns:
            cluster.restore_dns_records()
        cluster.follow("add-member", "Steps", on="n2")
        cluster.follow("add-member", "Steps", on="n3")
        cluster.run("n1", "systemctl restart etcd; wait_healthy")  # This must not remove the others again.
        cluster.follow("quorum-loss", "Check")
        cluster.check_data(price)

    # Roll back to the first copy of the data that the last round set aside. That discards the price of 99.
    cluster.run("n1", "etcdctl put /shop/price 99")
    cluster.run(MEMBERS, "first=$(ls $DATA | grep -vxFf ~/earlier | grep -om1 'before-force.*')")
    first_copy = {"before-force-TIME": "$first"}
    cluster.refuses("quorum-loss", 1, "Roll back", edits=first_copy)
    cluster.stop_client(forget=True)
    cluster.follow("quorum-loss", "Roll back", edits=first_copy)
    cluster.check_data(price=12)
