"""test_restored_clusters.py: a restored cluster works with any mix of restore tools, servers and leaders.

With ETCD_RELEASES (see test_newer_etcd.py), Go etcd is 3.7 instead of Debian's 3.5. Only 3.6 and later keep the
backup's version without announcing it, so in CI it's VersionTests that covers such a leader.
"""

import json
import os
import urllib.request
from pathlib import Path

import pytest

from harness.api import pb
from harness.members import PATIENCE, STEADY, Cluster, retry, wait_for
from harness.servers import PROGRAMS, RELEASES, Server
from harness.storage.snapshots import ask, must, save, state_of

pytestmark = pytest.mark.etcd_tools
#: The Go etcd to test with, and its cluster version.
GO, VERSION = ("3.7", "3.7") if RELEASES else ("real", "3.5")
#: A member with this flag won't be the first to start an election.
FOLLOWER = "--election-timeout=50000"


def backup_of(kind):
    """Saves a snapshot whose last revision changed several keys."""
    server = Server(kind).start()
    ask(server, "Txn", success=[pb.RequestOp(request_put=pb.PutRequest(key=key)) for key in (b"a", b"b", b"c")])
    backup = save(server)
    server.kill()
    return backup


def restored(backup, servers, tools, leader):
    """A cluster that hasn't started yet, and in which the member at the index `leader` will be elected."""
    cluster = Cluster(servers, ["--initial-election-tick-advance=false"])
    for index, (member, tool) in enumerate(zip(cluster.members, tools)):
        os.rmdir(member.directory)
        must(
            PROGRAMS[tool] + "utl",
            "snapshot",
            "restore",
            backup.path,
            f"--data-dir={member.directory}",
            f"--name={member.name}",
            f"--initial-advertise-peer-urls={member.peer_url}",
            member.initial[0],
            "--bump-revision=1000",
            "--mark-compacted",
        )
        member.flags = [] if index == leader else [FOLLOWER]
    return cluster


def versions_of(member):
    """The member's server and cluster versions, as MAJOR.MINOR."""
    with urllib.request.urlopen(f"http://{member.address}/version", timeout=PATIENCE) as reply:
        versions = json.load(reply)
    return versions["etcdserver"][:3], versions["etcdcluster"][:3]


def check_agreement(cluster, version):
    """Checks that every running member accepts writes, reports this version and has the same data."""
    for member in cluster.running:
        retry(lambda: member.ask("Put", pb.PutRequest(key=b"after")), f"a put through {member.name}")
        wait_for(lambda: versions_of(member) == (version, version), f"{member.name} to report version {version}")
    wait_for(lambda: len({state_of(member) for member in cluster.running}) == 1, "equal hashes")


@pytest.mark.parametrize(
    "leader", range(4), ids=["ours-by-our-tool", "ours-by-go-tool", "go-by-our-tool", "go-by-go-tool"]
)
def test_every_combination_of_tool_server_and_leader_agrees(leader):
    cluster = restored(backup_of(GO), ["ours", "ours", GO, GO], ["ours", GO, "ours", GO], leader).start()
    assert cluster.leader() is cluster.members[leader]
    check_agreement(cluster, VERSION)


@pytest.mark.parametrize("tool", ["ours", GO])
def test_a_member_without_its_snapshot_file_follows_a_go_leader_and_then_leads(tool):
    cluster = restored(backup_of(GO), [GO, "ours", GO], [GO, tool, GO], leader=0)
    cluster.flags.append("--strict-reconfig-check=false")
    ours = cluster.members[1]
    (snapshot,) = Path(ours.directory).glob("member/snap/*.snap")
    snapshot.unlink()
    check_agreement(cluster.start(), VERSION)

    cluster.move_leader(ours)
    cluster.add("ours")
    check_agreement(cluster, VERSION)

    # Go etcd must be able to start from the snapshot file that our server wrote in place of the lost one.
    ours.become(GO).wait_until_ready(PATIENCE)
    check_agreement(cluster, VERSION)


def test_our_server_replaces_a_member_of_a_restored_go_cluster_and_joins_it():
    cluster = restored(backup_of(GO), [GO] * 3, [GO] * 3, leader=0)
    cluster.flags.append("--strict-reconfig-check=false")
    cluster.start().members[1].become("ours").wait_until_ready(PATIENCE)
    joined = cluster.add("ours")
    check_agreement(cluster, VERSION)

    # A new cluster would fall back to version 3.0 while a member is down.
    cluster.members[2].kill()
    cluster.move_leader(joined)
    check_agreement(cluster, VERSION)


@pytest.mark.parametrize("leader", [0, 1], ids=["ours", "go"])
def test_a_restored_cluster_serves_before_its_last_member_has_started(leader):
    cluster = restored(backup_of(GO), ["ours", GO, GO], ["ours", GO, GO], leader)
    last = cluster.members.pop()
    for member in cluster.start().members:
        retry(lambda: member.ask("Put", pb.PutRequest(key=b"early")), f"a put through {member.name}")
    cluster.members.append(last.start())
    check_agreement(cluster, VERSION)


@pytest.mark.parametrize("leader", [0, 1], ids=["on-the-leader", "on-a-follower"])
def test_one_lower_cluster_version_lowers_a_restored_cluster(leader):
    cluster = restored(backup_of("ours"), ["ours"] * 3, ["ours"] * 3, leader)
    cluster.members[0].version = "3.5"
    check_agreement(cluster.start(), "3.5")


def test_a_late_member_can_still_lower_the_version_after_catching_up_from_a_snapshot():
    cluster = restored(backup_of("ours"), ["ours"] * 3, ["ours"] * 3, leader=0)
    cluster.flags += ["--snapshot-count=5", "--snapshot-catchup-entries=1"]
    last = cluster.members.pop()
    last.version = "3.5"
    cluster.start()
    for _ in range(30):
        cluster.ask("Put", pb.PutRequest(key=b"early"))
    cluster.members.append(last.start())
    check_agreement(cluster, "3.5")
    # The member must also be able to restart from the resulting data directory.
    last.stop()
    last.start()


def test_a_killed_member_that_etcd_3_4_restored_gets_advice_that_works():
    # etcd 3.4 leaves the backup's term in the database. Restarts make that term higher than the new cluster's.
    source = Server("real").start()
    for _ in range(5):
        source.stop()
        source.start()
    ask(source, "Put", key=b"restored")
    backup = save(source)

    cluster = Cluster(["old"] * 3, STEADY)
    for member in cluster.members:
        os.rmdir(member.directory)
        identity = [f"--name={member.name}", f"--initial-advertise-peer-urls={member.peer_url}", member.initial[0]]
        must(PROGRAMS["old"] + "ctl", "snapshot", "restore", backup.path, f"--data-dir={member.directory}", *identity)
    for member in cluster.start().members:
        wait_for(lambda: versions_of(member) == ("3.4", "3.4"), "the cluster version")

    # The new commit index stays in etcd's write buffer, but hashing the database commits the put to it.
    leader = cluster.leader()
    ask(leader, "Put", key=b"last")
    ask(leader, "Hash")
    leader.kill()
    assert leader.become("ours").process.wait(PATIENCE) == 1
    assert "start it with etcd 3.4 again" in leader.tail(1)

    leader.become("old").wait_until_ready(PATIENCE)
    leader.stop()
    leader.become("ours").wait_until_ready(PATIENCE)
    assert ask(leader, "Range", key=b"a", range_end=b"z").count == 2
