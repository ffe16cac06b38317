"""test_election_time.py: measures the write downtime after the leader is killed, with default timeouts.

ETCD_BENCH=1 pytest Tests/Processes/Cluster/test_election_time.py -s      kills 20 leaders, and checks the median
"""

import contextlib
import statistics
import time

import grpc
import pytest

from harness.api import METHODS, pb
from harness.members import PATIENCE, Cluster
from harness.servers import CHECKS_TIMING, IS_LONG

pytestmark = [pytest.mark.prerelease, pytest.mark.benchmark, pytest.mark.etcd]

KILLS = 20 if CHECKS_TIMING or IS_LONG else 2


def test_writes_continue_after_a_killed_leader_as_soon_as_with_etcd():
    ours = median_outage("ours")
    etcd = median_outage("real")
    if CHECKS_TIMING:
        assert ours <= etcd


def median_outage(kind):
    """The median time in seconds from killing the leader to the first successful put."""
    cluster = Cluster([kind] * 3).start()
    outages = []
    for _ in range(KILLS):
        leader = cluster.leader()
        begin = time.monotonic()
        leader.kill()
        outages.append(first_put(cluster.running) - begin)
        leader.spawn().wait_until_ready()
    cluster.close()
    print(
        f"{kind}: the first put succeeded after {min(outages):.2f} to {max(outages):.2f} s, "
        f"median {statistics.median(outages):.2f} s"
    )
    return statistics.median(outages)


def first_put(members):
    """Returns the time of the first successful put.

    A lost put only fails at its timeout, so new ones are sent to all members every 20 ms.
    """
    calls = []
    deadline = time.monotonic() + PATIENCE
    with contextlib.ExitStack() as channels:
        puts = [channels.enter_context(member.channel()).unary_unary(METHODS["Put"].path) for member in members]
        while not any(call.done() and call.code() is grpc.StatusCode.OK for call in calls):
            assert time.monotonic() < deadline, "no put has succeeded"
            calls += [put.future(pb.PutRequest(key=b"k").SerializeToString(), timeout=10) for put in puts]
            time.sleep(0.02)
        return time.monotonic()
