"""test_maintenance_recipes.py: full databases, upgrades and our unit file, under real systemd."""

import os

import pytest
from machines import MEMBERS, VARIANTS, SystemdCluster

from harness.servers import BUILT, PROGRAMS, REFERENCE

pytestmark = [pytest.mark.namespaces, pytest.mark.slow]


def test_full_database(machines):
    cluster = machines.install(quota_backend_bytes=2_000_000)
    for _ in range(2):
        # Overwrite a 300 KB value until its history exceeds the quota.
        cluster.run(
            "n1",
            "while printf %300000s | etcdctl put big; do :; done; "
            "until etcdctl alarm list | grep NOSPACE; do sleep 1; done",
        )
        cluster.follow("full-database", blocks=0)
        # As the page says, a member that was still compacting needs another defragmentation.
        cluster.follow("full-database", blocks=1)
        cluster.run(
            "n2,n3", "until [ $(stat -c %s $DATA/member/snap/db) -lt 1500000 ]; do sleep 1; etcdctl defrag; done"
        )
        cluster.follow("full-database", blocks=slice(2, None))
        cluster.check_data()

    # The first snapshot, which has the compacted history, is still there.
    cluster.run(
        "n1",
        "for file in before-compaction-*; do etcdutl snapshot status $file 2> /dev/null; "
        "done | cut -d, -f2 | sort -u > revisions",
    )
    assert len(cluster.run("n1", "cat revisions").split()) >= 2

    cluster.stop("n3")
    cluster.refuses("full-database", 0, "Keep it from filling up")  # A restart would now cost the cluster its quorum.
    cluster.run("n3", "systemctl start etcd")
    cluster.run(MEMBERS, "sed -i /^auto-compaction/d $CONFIG")
    cluster.follow("full-database", "Keep it from filling up")
    assert (
        float(cluster.run("n1", "curl -s 127.0.0.1:2381/metrics | grep ^etcd_server_quota_backend_bytes").split()[1])
        == 8 << 30
    )
    cluster.check_data()


@pytest.mark.etcd
def test_upgrade(machines):
    def running_binaries():
        return {
            cluster.run(role, "readlink /proc/$(systemctl show -P MainPID etcd)/exe") for role in MEMBERS.split(",")
        }

    def upgrade_to(name):
        """The edit that replaces the page's example release with /opt/NAME."""
        return {"etcd-swift-v0.1.0-linux-amd64": name}

    # Start with the version before the one under test.
    previous = {
        os.path.dirname(PROGRAMS[new]): os.path.dirname(PROGRAMS[old])
        for old, new in [("newest", "3.6"), ("3.6", "3.7")]
        if new in PROGRAMS
    }
    machines.add_binaries(previous.get(machines.binaries, REFERENCE), "old")
    machines.run(MEMBERS, "cp --remove-destination /opt/old/bin/etcd /usr/local/bin/")
    cluster = machines.install()

    # A new binary that won't start only takes down one member.
    cluster.run(MEMBERS, """echo -e '#!/bin/sh\\ntest $1 = --version' | install -D /dev/stdin /opt/broken/bin/etcd""")
    cluster.refuses("upgrade", 1, edits=upgrade_to("broken"), saying="Job for etcd.service failed")
    cluster.refuses("upgrade", 1, edits=upgrade_to("broken"), on="n2")
    cluster.follow("upgrade", "Roll back", on="n1")

    # Upgrade two members and roll them back, then upgrade all three.
    cluster.follow("upgrade", "Steps", edits=upgrade_to("etcd"), on="n1,n2")
    cluster.follow("upgrade", "Roll back", on="n1,n2")
    assert running_binaries() == {"/usr/local/bin/etcd"}
    cluster.follow("upgrade", edits=upgrade_to("etcd"))
    assert running_binaries() == {"/opt/etcd/bin/etcd"}

    # Once the cluster version has been raised, the recipe must refuse to roll back.
    if cluster.binaries == BUILT:
        cluster.run(MEMBERS, "configure cluster-version 3.6; systemctl restart etcd; wait_healthy")
        cluster.run(
            "n1", "until curl -s 127.0.0.1:2381/metrics | grep 'etcd_cluster_version.*3.6.* 1'; do sleep 1; done"
        )
        cluster.refuses("upgrade", 0, "Roll back", saying="cluster version is 3.6")
    cluster.check_data()


@pytest.mark.prerelease
def test_a_member_moves_from_a_dynamic_user_to_our_unit_and_can_load_its_key_as_a_credential():
    cluster = SystemdCluster(VARIANTS["as_written"], BUILT).install()
    cluster.run(
        "n1",
        """sed -i s/^User=etcd/DynamicUser=yes/ /etc/systemd/system/etcd.service
        systemctl daemon-reload; systemctl restart etcd; test -L /var/lib/etcd; ! check_setup""",
    )
    # The files that a dynamic user creates belong to `nobody`.
    cluster.run("n1", "systemctl stop etcd; chown -R nobody: /var/lib/private/etcd")
    cluster.run(
        "n1",
        """chown -R etcd: /var/lib/private/etcd; sed -i s/^DynamicUser=yes/User=etcd/ /etc/systemd/system/etcd.service
        systemctl daemon-reload; systemctl start etcd; check_setup""",
    )

    # Make the key readable only by root, and have systemd pass it to the server.
    cluster.run(
        "n2",
        """chown root $PKI/member.key; sed -i "s#$PKI/member.key#/run/credentials/etcd.service/server.key#" $CONFIG
        echo -e "[Service]\\nLoadCredential=server.key:$PKI/member.key" | systemctl edit --stdin etcd; \
systemctl restart etcd""",
    )
    cluster.check_data()

    # production.md warns that the server only sees a changed key file after a restart.
    is_current = "cmp $PKI/member.key /proc/$(systemctl show -P MainPID etcd)/root/run/credentials/*/server.key"
    cluster.run("n2", f"echo >> $PKI/member.key; ! {is_current}")
    cluster.run("n2", f"systemctl restart etcd; {is_current}")
