"""test_exchanged_programs.py: etcd 3.4, 3.5 and this server continue with each other's directories, while clients use
the cluster.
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
    """Another program continues with the directory of each of these members, and leads."""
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
    """A member of etcd 3.4.23 keeps the cluster at version 3.4, so etcd 3.4.23 can continue with the directories of
    this server.
    """
    with cluster_under_load(["ours", "ours", "old"], flags=["--snapshot-count=100"]) as (cluster, load):
        lead(cluster, load, cluster.members[0])
        exchange(cluster, load, cluster.members[:2], "old")
        load.finish()


@pytest.mark.etcd
def test_the_version_rises_when_the_last_etcd_3_4_has_left_and_it_cannot_return():
    """A member goes down to etcd 3.4.23, and all come up to this server.

    At version 3.5, one can go to 3.5.16 and back, not to 3.4.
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
