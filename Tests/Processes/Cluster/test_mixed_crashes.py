"""test_mixed_crashes.py: etcd and our server repair each other's logs and exchange snapshots, under load."""

import contextlib
import re

import grpc
import pytest
from cluster_steps import cluster_with_short_logs, crash_and_recover, fall_behind, lead

from harness.api import pb
from harness.members import wait_for
from harness.storage import snapshots
from harness.workloads.load import REPLIES_PER_STEP, Load

pytestmark = [pytest.mark.etcd, pytest.mark.slow, pytest.mark.usefixtures("repeated_at_night")]


def truncate(cluster, load, leader):
    """Isolates a leader, which then appends a put that it cannot commit.

    The others elect a new leader, which must replace this entry in the log of the old one.
    """
    others = [member for member in cluster.members if member is not leader]

    def was_truncated():
        cluster.move_leader(leader)
        cluster.network.isolate(leader, others)
        with contextlib.suppress(grpc.RpcError):
            leader.ask("Put", pb.PutRequest(key=b"lost", value=load.marker()), timeout=1)
        cluster.leader(others)
        load.wait_for_replies(REPLIES_PER_STEP)
        cluster.network.heal()
        leader.wait_until_ready()
        # The WAL is append-only, so it has the put and, later, another entry with the same index. The member may still
        # be writing at the end of the file, so an error there doesn't matter.
        _, log, _ = snapshots.run("ours", "wal", "dump", leader.directory)
        # Entries are printed as INDEX@TERM. The replacement (group 3) must have a later term than the put (group 2).
        match = re.search(r'entry (\d+)@(\d+)  put "lost"(?s:.*) entry \1@(\d+)', log)
        return match and int(match[3]) > int(match[2])

    wait_for(was_truncated, f"a truncated log of {leader.name}")


@pytest.mark.parametrize("majority", ["real", "ours"])
def test_both_programs_lead_crash_truncate_their_logs_and_receive_snapshots(majority):
    cluster = cluster_with_short_logs(["real", majority, "ours"])
    load = Load(cluster).start()
    for member in cluster.members:
        lead(cluster, load, member)
    for member in cluster.members:
        crash_and_recover(load, member)
    etcd, _, ours = cluster.members
    for leader in (etcd, ours):
        truncate(cluster, load, leader)
    for leader, follower in ((etcd, ours), (ours, etcd)):
        cluster.move_leader(leader)
        fall_behind(cluster, load, follower)
    load.finish()
