"""test_stale_configurations.py: members that disagree about the voters neither split the cluster nor leave it stuck.

A member only applies a membership change once it knows that the change is committed. These tests keep that news from a
real server in three ways: a torn write, an append that's too small, and a leader that dies.
"""

import hashlib
import math
import time
from pathlib import Path

import pytest

from harness.api import METHODS, pb
from harness.faults.network import Network
from harness.members import PATIENCE, STEADY, Cluster, wait_for
from harness.servers import at_end
from harness.storage import wal

PAGE = 4096
#: Members may be added while others are down.
LENIENT = ["--strict-reconfig-check=false"]
#: Two election timeouts at their longest, in seconds.
ELECTION_TIME = 4
KINDS = ["ours", pytest.param("real", marks=pytest.mark.etcd)]


def put(member, key, value=b"x"):
    wait_for(lambda: member.ask("Put", pb.PutRequest(key=key, value=value)), f"a put at {member.name}")


def send(member, name, request):
    """Sends a request without waiting for its response."""
    channel = member.channel()
    at_end(channel.close)
    call = channel.unary_unary(METHODS[name].path).future(request.SerializeToString(), timeout=PATIENCE)
    at_end(call.cancel)


def voter_count(member):
    """How many voters the member has applied, or 0 if it isn't listening yet."""
    return sum(not peer.get("isLearner") for peer in member.known_members() or [])


def tear_write(member, first, torn):
    """Ends the write that holds the entry `first` just before the entry `torn`, as a kill in that large entry would."""
    records = wal.read(member)
    start, end = (next(at for at, record in enumerate(records) if text in record.data) for text in (first, torn))
    assert wal.HARD_STATE not in [record.type for record in records[start:end]], "the entries should be in one write"
    wal.write(member, records[:end])


def tear_first_start(founder):
    """Leaves a founder with just the first of its bootstrap entries."""
    founder.spawn()
    wait_for(founder.known_members, "the first start")
    founder.kill()
    records = wal.read(founder)
    wal.write(founder, records[: [record.type for record in records].index(wal.ENTRY) + 1])
    Path(founder.directory, "member", "snap", "db").unlink()


def times_elected(member):
    return Path(member.log).read_text().count("became leader at term")


@pytest.mark.parametrize("writer", KINDS)
def test_a_torn_catch_up_does_not_let_a_minority_elect_a_leader(writer):
    cluster = Cluster(["ours", "ours", writer], LENIENT, Network()).start()
    leader, behind, torn = cluster.members
    cluster.move_leader(leader)
    torn.stop()
    database = Path(torn.directory, "member", "snap", "db")
    old_database = database.read_bytes()

    # The large values keep the changes out of the leader's probe, and make the catch-up write span several pages.
    put(leader, b"before", bytes(PAGE))
    added = [cluster.add("ours"), cluster.add("ours")]
    behind.stop()
    put(leader, b"the torn entry", bytes(3 * PAGE))

    # A crash during that write would also have kept its entries out of the database, and its acknowledgment from the
    # leader. A new leader doesn't know about that acknowledgment.
    torn.start(PATIENCE)
    wait_for(lambda: wal.contains(torn, b"the torn entry"), "the catch-up write")
    torn.kill()
    tear_write(torn, added[0].peer_url.encode(), b"the torn entry")
    database.write_bytes(old_database)
    cluster.move_leader(added[0])
    put(leader, b"acknowledged")

    # Two of the three original voters are now on their own, and `behind` would vote for `torn`.
    cluster.network.close_links([behind, torn], [leader, *added])
    elections = times_elected(torn)
    torn.become("ours")
    wait_for(lambda: voter_count(torn) == 4, "the member to apply the first addition by itself", PATIENCE / 4)
    behind.spawn()
    time.sleep(ELECTION_TIME)
    assert times_elected(torn) == elections

    cluster.network.heal()
    for member in cluster.members:
        assert wait_for(lambda: member.ask("Range", pb.RangeRequest(key=b"acknowledged")), "a read").count == 1


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("log", ["empty", "torn"])
def test_a_late_founder_never_commits_only_some_of_the_founders(kind, log):
    # An empty log would get a probe with one bootstrap entry, and one that already has that entry an empty probe.
    cluster = Cluster(["ours"] * 3, network=Network())
    for member in cluster.members:
        member.name = member.name.ljust(600 if log == "empty" else 1200, "x")

    # The first entry adds the member with the lowest ID, which is a hash of its peer URL and the cluster token.
    late, *others = sorted(
        cluster.members, key=lambda member: hashlib.sha1(f"{member.peer_url}etcd-cluster".encode()).digest()
    )
    for member in cluster.members:
        cluster.introduce(member, cluster.members, "new")
    if log == "torn":
        tear_first_start(late)
    for member in others:
        member.spawn()
    put(others[0], b"early")

    # The latency gives each append a WAL write of its own, and a sole voter the time to elect itself.
    cluster.network.delay(0.1, others, [late])
    cluster.introduce(late, cluster.members, "existing")
    late.become(kind).wait_until_ready(PATIENCE)
    assert late.ask("Range", pb.RangeRequest(key=b"early"), PATIENCE).count == 1
    late.stop()
    commits = {record.commit for record in wal.read(late) if record.type == wal.HARD_STATE}
    assert max(commits) > 3 and not commits & {1, 2}


def test_a_promoted_member_that_missed_the_commit_is_elected_after_the_leader_dies():
    cluster = Cluster(["ours"] * 2, [*LENIENT, *STEADY], Network()).start()
    network = cluster.network
    learner = cluster.add("ours", learner=True)
    wait_for(lambda: learner.ask("Range", pb.RangeRequest(key=b"x", serializable=True)), "the learner to serve")
    leader = cluster.leader()
    (voter,) = cluster.followers()
    wait_for(lambda: learner.ask("Status").raftIndex == leader.ask("Status").raftIndex, "the learner to catch up")
    learner_id = cluster.identity(learner)

    # Both get the promotion, but it can't be committed while the voter's acknowledgment is held up.
    network.limit(20_000, [leader], [voter])
    network.delay(math.inf, [voter], [leader])
    send(leader, "MemberPromote", pb.MemberPromoteRequest(ID=learner_id))
    wait_for(lambda: wal.contains(voter, b"isPromote") and wal.contains(learner, b"isPromote"), "the promotion")

    # Only the learner gets the next entry. The voter's link is too slow for that, but heartbeats can pass it.
    send(leader, "Put", pb.PutRequest(key=b"the longer log", value=bytes(1 << 20)))
    wait_for(lambda: wal.contains(learner, b"the longer log"), "the put")

    # Only the voter hears that the promotion is committed.
    network.delay(math.inf, [leader], [learner])
    network.delay(0, [voter], [leader])
    wait_for(lambda: voter_count(voter) == 3, "the commit")
    assert voter_count(learner) == 2 and not wal.contains(voter, b"the longer log")
    leader.kill()
    network.close_links([leader], [voter, learner])
    network.heal()

    learner.is_learner = False
    assert cluster.leader() is learner
    put(voter, b"after")
