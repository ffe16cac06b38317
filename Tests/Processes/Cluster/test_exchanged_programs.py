"""test_exchanged_programs.py: rolling swaps between etcd 3.4, etcd 3.5 and our server, under load.

Each binary has to continue from the data directory that the previous one left behind.
"""

import pytest
from cluster_steps import lead

from harness.members import wait_for
from harness.workloads.load import cluster_under_load
from harness.workloads.versions import versions

pytestmark = [
    pytest.mark.prerelease,
    pytest.mark.releases,
    pytest.mark.slow,
    pytest.mark.usefixtures("repeated_at_night"),
]


def exchange(cluster, load, members, kind):
    """Restarts each of these members with the binary `kind`, and has it lead for a while."""
    for member in members:
        member.stop()
        member.become(kind).wait_until_ready()
        lead(cluster, load, member)


def test_no_request_fails_from_etcd_3_5_30_to_this_server_and_back():
    with cluster_under_load(["newest"] * 3) as (cluster, load):
        for kind in ("ours", "newest"):
            exchange(cluster, load, cluster.members, kind)
        load.finish()
        assert load.failures == 0


def test_etcd_3_4_takes_over_while_the_cluster_has_its_version():
    """One etcd 3.4.23 member holds the cluster at version 3.4, so that release can use our data directories."""
    with cluster_under_load(["ours", "ours", "old"], flags=["--snapshot-count=100"]) as (cluster, load):
        lead(cluster, load, cluster.members[0])
        exchange(cluster, load, cluster.members[:2], "old")
        load.finish()


@pytest.mark.etcd
def test_the_version_rises_when_the_last_etcd_3_4_has_left_and_it_cannot_return():
    """One member rolls back to etcd 3.4.23, and then all of them move to our server.

    That raises the cluster version to 3.5, so a member can switch to 3.5.16 and back, but no longer to 3.4.
    """
    with cluster_under_load(["ours", "ours", "old"], flags=["--snapshot-count=100"]) as (cluster, load):
        first, _, last = cluster.members
        lead(cluster, load, first)
        exchange(cluster, load, [first], "old")
        exchange(cluster, load, [first, last], "ours")
        wait_for(lambda: versions(first)["etcdcluster"] == "3.5.0", "the cluster version 3.5")
        for kind in ("real", "ours"):
            exchange(cluster, load, [first], kind)
        load.finish()
        first.stop()
        first.become("old")
        wait_for(lambda: not first.is_running, "the end of etcd 3.4.23")
        assert "cluster cannot be downgraded" in first.tail(100)
