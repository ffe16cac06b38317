"""test_robustness.py: the four traffic mixes from etcd's robustness tests, on mixed-version clusters.

See Tests/robustness.md.
"""

import pytest
from cluster_steps import cluster_with_short_logs, fall_behind

from harness.workloads import traffic

pytestmark = [pytest.mark.etcd, pytest.mark.releases, pytest.mark.slow, pytest.mark.usefixtures("repeated_at_night")]


@pytest.mark.parametrize(
    "mix, kinds, needs_snapshot",
    [
        pytest.param(
            traffic.ETCD_HIGH, ["ours", "real", "newest"], False, id="etcd_high_traffic", marks=pytest.mark.prerelease
        ),
        pytest.param(
            traffic.ETCD_DELETE_LEASES,
            ["ours", "ours", "old"],
            False,
            id="etcd_delete_leases",
            marks=pytest.mark.prerelease,
        ),
        pytest.param(traffic.KUBERNETES_HIGH, ["ours", "ours", "newest"], True, id="kubernetes_high_traffic"),
        pytest.param(
            traffic.KUBERNETES_LOW,
            ["ours", "old", "real"],
            False,
            id="kubernetes_low_traffic",
            marks=pytest.mark.prerelease,
        ),
    ],
)
def test_reads_and_watches_agree_with_one_history_despite_faults(mix, kinds, needs_snapshot):
    """The first member is ours, and the last is an etcd.

    Each of them crashes while it leads. Then ours is isolated while it leads, loses its connections while it follows,
    and all messages are slow.
    """
    cluster = cluster_with_short_logs(kinds)
    load = traffic.Traffic(cluster, mix).start()
    network = cluster.network
    ours, *others = cluster.members

    # Crash each implementation while it leads.
    for member in (ours, others[-1]):
        cluster.move_leader(member)
        load.wait_for_replies(mix.replies)
        member.kill()
        load.wait_for_replies(mix.replies)
        member.spawn().wait_until_ready()

    # Partition our leader until the others replace it, and then drop its connections.
    cluster.move_leader(ours)
    network.isolate(ours, others)
    cluster.leader(others)
    load.wait_for_replies(mix.replies)
    network.close_links([ours], others)
    network.heal()
    ours.wait_until_ready()

    # Add 30 ms of latency to every link.
    network.delay(0.03, cluster.members, cluster.members)
    load.wait_for_replies(mix.replies)
    network.heal()
    if needs_snapshot:
        cluster.move_leader(others[-1])
        fall_behind(cluster, load, ours)
    load.run_until_checked()
