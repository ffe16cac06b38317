"""test_damaged_database.py: the cluster detects a member whose database was corrupted while it was stopped."""

import time

import grpc
import pytest

from harness.api import pb
from harness.members import PATIENCE, STEADY, Cluster, retry, wait_for

pytestmark = pytest.mark.usefixtures("repeated_at_night")

#: An alarm type, and the AlarmRequest action that clears an alarm.
CORRUPT = 2
DEACTIVATE = 2
#: A value before and after the corruption. The lengths match, so the file's structure stays valid.
RIGHT = b"one letter of this changes"
WRONG = b"one better of this changes"
#: etcd's error message when a corrupt member starts.
REFUSAL = "found data inconsistency with peers"


@pytest.mark.parametrize(
    "others, kind",
    [
        ("ours", "ours"),
        pytest.param("real", "ours", marks=pytest.mark.etcd),
        pytest.param("ours", "real", marks=pytest.mark.etcd),
    ],
)
def test_corruption_is_found_at_the_start_and_later_and_stops_all_writes_until_its_repair(others, kind):
    # When etcd 3.5 starts, it knows the other members only from a snapshot.
    cluster = Cluster(
        [others, others, kind], flags=["--experimental-corrupt-check-time=1s", "--snapshot-count=5"] + STEADY
    ).start()
    leader, _, corrupted = cluster.members
    cluster.move_leader(leader)
    for _ in range(10):
        retry(lambda: leader.ask("Put", pb.PutRequest(key=b"damaged", value=RIGHT)), "a put")
    member_id = cluster.identity(corrupted)
    corrupted.stop()
    corrupted.edit_database(RIGHT, WRONG)

    # With the startup check, the member refuses to start.
    corrupted.flags = ["--experimental-initial-corrupt-check"]
    assert corrupted.spawn().process.wait(PATIENCE) == 1
    assert REFUSAL in corrupted.tail(100)

    # Without it, the leader's periodic check raises an alarm, and every member rejects writes.
    corrupted.flags = []
    corrupted.spawn().wait_until_ready()
    # etcd 3.5 does not say which member it is.
    blamed = 0 if leader.kind == "real" else member_id
    assert wait_for(lambda: alarms(leader), "an alarm") == [(blamed, CORRUPT)]
    for member in cluster.members:
        assert put_error(member) == "DATA_LOSS: etcdserver: corrupt cluster", member.name

    # After the repair, the alarm must stay cleared through the next periodic checks.
    corrupted.stop()
    corrupted.edit_database(WRONG, RIGHT)
    corrupted.flags = ["--experimental-initial-corrupt-check"]
    corrupted.spawn().wait_until_ready()
    retry(
        lambda: leader.ask("Alarm", pb.AlarmRequest(action=DEACTIVATE, memberID=blamed, alarm=CORRUPT)),
        "clearing the alarm",
    )
    time.sleep(2)
    assert put_error(corrupted) is None
    assert retry(lambda: [alarms(leader)], "a list of alarms") == [[]]


@pytest.mark.parametrize("kind", ["ours", pytest.param("newest", marks=pytest.mark.releases)])
@pytest.mark.parametrize("compacted", [4, 100], ids=["hash-is-not-comparable", "revision-is-compacted"])
def test_a_follower_that_has_compacted_more_than_its_leader_raises_the_alarm(kind, compacted):
    cluster = Cluster(["ours", "ours", kind])
    leader, other, ahead = cluster.members
    leader.flags = ["--corrupt-check-time=200ms"]
    # Long election timeouts ensure that the first member, which runs the check, is elected.
    other.flags = ahead.flags = ["--election-timeout=50000", "--initial-election-tick-advance=false"]
    member_id = cluster.start().identity(ahead)
    for _ in range(5):
        cluster.ask("Put", pb.PutRequest(key=b"key"))
    ahead.ask("Compact", pb.CompactionRequest(revision=3, physical=True), timeout=PATIENCE)
    ahead.stop()
    assert not cluster.ask("Alarm").alarms
    # Forge a later compaction revision in the follower's database.
    ahead.edit_database(b"CompactRev" + (3).to_bytes(8), b"CompactRev" + compacted.to_bytes(8))
    ahead.spawn()
    assert wait_for(lambda: alarms(leader), "an alarm") == [(member_id, CORRUPT)]


def alarms(member):
    return [(alarm.memberID, alarm.alarm) for alarm in member.ask("Alarm").alarms]


def put_error(member):
    """The reply to a put, or None if it succeeds. Errors that only mean `try again` do not count."""

    # The result is wrapped in a list, so that even None counts as a successful attempt.
    def attempt():
        try:
            member.ask("Put", pb.PutRequest(key=b"after", value=b"damage"))
            return [None]
        except grpc.RpcError as error:
            if error.code() in (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED):
                raise
            return [f"{error.code().name}: {error.details()}"]

    return retry(attempt, "a put")[0]
