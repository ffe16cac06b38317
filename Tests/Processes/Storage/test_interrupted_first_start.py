"""test_interrupted_first_start.py: a member that stopped before its first write starts over, with every check."""

import shutil
from pathlib import Path

import pytest

from harness.api import pb
from harness.members import Cluster, wait_for
from harness.servers import PROGRAMS, RELEASES
from harness.storage import wal
from harness.storage.salvage import fingerprints, keys_of
from harness.storage.snapshots import ask, refusal

KINDS = [
    "ours",
    pytest.param("real", marks=pytest.mark.etcd),
    pytest.param("old", marks=[pytest.mark.releases, pytest.mark.prerelease]),
    *(["3.7"] if RELEASES else []),
]


def lists_members(member, count):
    return len(member.known_members() or []) == count


def interrupted_join(kind="ours"):
    """Returns a running cluster, and a learner that was killed after it had created its WAL."""
    # Go etcd 3.4 can only join a cluster of its own version.
    cluster = Cluster([kind if kind == "old" else "ours"] * 2, ["--strict-reconfig-check=false"]).start()
    first, second = cluster.members
    cluster.ask("Put", pb.PutRequest(key=b"key"))
    joiner = cluster.create(kind)
    request = pb.MemberAddRequest(peerURLs=[joiner.peer_url], isLearner=True)
    cluster.ask("MemberAdd", request, already="etcdserver: Peer URLs already exists")
    cluster.introduce(joiner, [first, second, joiner], "existing")
    joiner.is_learner = True
    wait_for(lambda: lists_members(first, 3), "the first member to list the learner")

    # One of two voters can answer the new member's questions, but it can't become the leader and send it anything.
    first.stop()
    second.stop()
    first.spawn()
    wait_for(lambda: lists_members(first, 3), "the first member to restart")
    joiner.spawn()
    wait_for(lambda: joiner.known_members() is not None, "the new member to start")
    joiner.kill()
    assert not any(record.term for record in wal.read(joiner) if record.type in (wal.ENTRY, wal.HARD_STATE))

    second.start()
    cluster.members.append(joiner)
    joiner.kind = "ours"
    joiner.program = PROGRAMS["ours"]
    return cluster, joiner


def tear_first_write(member, entries):
    """Leaves a stopped member with no database, and a WAL that has only this many entries and no hard state."""
    records = wal.read(member)
    first_entry = next(position for position, record in enumerate(records) if record.type == wal.ENTRY)
    wal.write(member, records[: first_entry + entries])
    Path(member.directory, "member/snap/db").unlink()


def interrupted_founder(size, entries):
    """Returns a cluster that has never had a leader, and its first member, whose first write was torn."""
    cluster = Cluster(["ours"] * size)
    founder = cluster.members[0]
    wait_for(founder.spawn().known_members, "the member to start")
    founder.kill()
    tear_first_write(founder, entries)
    return cluster, founder


def check_is_refused(member, reason):
    before = fingerprints(member.directory)
    assert reason in refusal(member)
    assert fingerprints(member.directory) == before


@pytest.mark.parametrize("kind", KINDS)
def test_a_joining_member_starts_with_the_same_flags_and_can_lead(kind):
    cluster, joiner = interrupted_join(kind)
    if kind == "ours":
        # Kill it a moment earlier, before it has written an empty hard state. The other tests keep that record.
        wal.write(joiner, [record for record in wal.read(joiner) if record.type != wal.HARD_STATE])
    joiner.spawn()
    wait_for(lambda: not joiner.is_running or joiner.status(), "the member to start")
    assert joiner.is_running, joiner.tail(1)
    cluster.promote(joiner)
    cluster.move_leader(joiner)
    joiner.kill()
    assert set(keys_of(joiner.start())) == {b"key"}


def test_a_joining_member_needs_the_cluster_and_ignores_force_new_cluster():
    cluster, joiner = interrupted_join()
    voters = cluster.running
    for member in voters:
        member.stop()
    joiner.flags = ["--force-new-cluster"]
    check_is_refused(joiner, "cannot fetch cluster info")

    for member in voters:
        member.spawn()
    cluster.leader()
    joiner.spawn()
    cluster.promote(joiner)
    assert len(ask(joiner, "MemberList").members) == 3


def test_a_joining_member_that_only_knows_the_term_ignores_force_new_cluster():
    cluster, joiner = interrupted_join()
    wal.write(joiner, [*wal.read(joiner), wal.hard_state(term=2)])
    joiner.flags = ["--force-new-cluster"]
    joiner.spawn()
    status = wait_for(lambda: (reply := joiner.status()) and reply.leader and reply, "a leader")
    assert status.isLearner, "the new member has started a cluster of its own with the same ID"


def test_a_joining_member_is_refused_if_it_has_been_added_again_under_another_id():
    cluster, joiner = interrupted_join()
    cluster.ask("MemberRemove", pb.MemberRemoveRequest(ID=cluster.identity(joiner)), "etcdserver: member not found")
    request = pb.MemberAddRequest(peerURLs=[joiner.peer_url], isLearner=True)
    cluster.ask("MemberAdd", request, already="etcdserver: Peer URLs already exists")
    for member in cluster.running:
        ask(member, "MemberList", linearizable=True)
    check_is_refused(joiner, f"remove {joiner.directory}/member/wal, which contains no data")

    shutil.rmtree(Path(joiner.directory, "member/wal"))
    cluster.promote(joiner.spawn())


@pytest.mark.parametrize(("state", "entries"), [("existing", 0), ("new", 0), ("new", 2)])
def test_a_member_that_has_run_before_is_refused(state, entries):
    cluster = Cluster(["ours"] * 3).start()
    wiped, *others = cluster.members
    for member in others:
        wait_for(lambda: all(one.clientURLs for one in member.ask("MemberList").members), "every member to publish")
    wiped.kill()
    tear_first_write(wiped, entries)
    cluster.introduce(wiped, cluster.members, state)
    wiped.flags = ["--force-new-cluster"]
    check_is_refused(wiped, "has already been bootstrapped")


@pytest.mark.parametrize(("size", "entries"), [(1, 1), (3, 0), (3, 1), (3, 3)])
def test_an_initial_member_writes_its_first_entries_again(size, entries):
    cluster, founder = interrupted_founder(size, entries)
    founder.flags = ["--force-new-cluster"] if size > 1 else []
    assert len(wait_for(founder.spawn().known_members, "the member to start")) == size

    founder.kill()
    founder.flags = []
    cluster.start().move_leader(founder)


def test_an_initial_member_is_refused_if_its_flags_describe_another_cluster():
    """Its member ID stays the same, but its next restart would go back to the cluster ID in the WAL."""
    cluster, founder = interrupted_founder(3, entries=0)
    cluster.introduce(founder, [founder], "new")
    check_is_refused(founder, "The flags now describe member")
