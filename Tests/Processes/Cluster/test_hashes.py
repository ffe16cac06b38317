"""test_hashes.py: members with the same data report the same hash, so corruption checks raise no false alarms.

etcd's hash has special cases where a store has hardly any keys (MVCC/KeyspaceHash.swift). The random calls of
test_differential.py seldom reach them, so these tests use one or two keys.
"""

import random
import time

import pytest

from harness.api import pb
from harness.faults.injection import begin
from harness.members import PATIENCE, STEADY, Cluster, wait_for
from harness.workloads.expensive import call, fill, repeating

#: A step is an RPC name and its request. `compare` fills in this one, which compacts at the current revision.
COMPACT = "Compact", None


def put(key):
    return "Put", pb.PutRequest(key=key, value=b"1")


def delete(key):
    return "DeleteRange", pb.DeleteRangeRequest(key=key)


def delete_and_put(key):
    """Only etcd accepts a transaction that deletes and puts the same key, and only with an open-ended range."""
    return "Txn", pb.TxnRequest(
        success=[
            pb.RequestOp(request_delete_range=pb.DeleteRangeRequest(key=key, range_end=b"\0")),
            pb.RequestOp(request_put=pb.PutRequest(key=key, value=b"3")),
        ]
    )


def compare(steps):
    """Sends the steps to etcd, and compares its hash after each one with that of our member in the same cluster."""
    theirs, ours = Cluster(["newest", "ours"], STEADY).start().members
    revision = 1
    compacted = 0
    for number, (name, request) in enumerate(steps):
        if name != "Compact":
            revision = theirs.ask(name, request, PATIENCE).header.revision
        elif revision > compacted:
            ours.ask(name, pb.CompactionRequest(revision=revision, physical=True), PATIENCE)
            compacted = revision

        latest_steps = [name for name, _ in steps[: number + 1]][-6:]
        assert final_hash(ours, revision) == final_hash(theirs, revision), f"after {latest_steps}"


def final_hash(member, revision):
    """Returns the compaction revision that a member's hash starts from, and the hash."""
    # A linearizable read makes the member catch up.
    member.ask("Range", pb.RangeRequest(key=b"a"), PATIENCE)

    # While etcd is compacting at this revision, it reports a hash that starts there. When it's done, it reports the one
    # that the compaction saved, which starts at the previous compaction.
    wait_for(lambda: hash_at(member, revision).compact_revision < revision, "the compaction to finish")
    reply = hash_at(member, revision)
    return reply.compact_revision, reply.hash


@pytest.mark.releases
def test_the_hash_is_etcds_when_the_only_key_is_deleted_and_put_in_one_revision():
    compare([put(b"b"), put(b"b"), COMPACT, delete_and_put(b"b")])


@pytest.mark.releases
def test_the_hash_is_etcds_when_a_compaction_keeps_only_a_deletion():
    compare([put(b"b"), COMPACT, delete(b"b"), COMPACT])


@pytest.mark.releases
def test_the_hashes_are_etcds_during_random_writes_and_compactions_of_two_keys():
    rng = random.Random(1)
    steps = []
    while len(steps) < 300:
        write = rng.choice([put, delete, delete, delete_and_put])
        steps.append(write(rng.choice([b"a", b"b"])))
        # If etcd compacts at a revision that deletes and puts a key, its index keeps the put, but its list of revisions
        # to keep doesn't. An extra put ensures that we never compact at such a revision.
        if write is delete_and_put:
            steps.append(put(b"a"))
        if rng.random() < 0.4:
            steps.append(COMPACT)
    compare(steps)


def test_the_newest_hash_is_that_of_the_revision_in_its_header_while_a_client_writes(server):
    fill(server, b"key/", 100_000)
    with repeating(lambda: call(server, *put(b"busy"))):
        replies = [call(server, "HashKV") for _ in range(10)]
    expected = [call(server, "HashKV", pb.HashKVRequest(revision=reply.header.revision)).hash for reply in replies]
    assert [reply.hash for reply in replies] == expected


# ---- A history that ends without any keys has one hash before a compaction at its last revision, and another after.

#: A value that `edit_database` can find, and its replacement.
RIGHT = b"one letter of this changes"
WRONG = b"one better of this changes"
COMPACTED = "etcdserver: mvcc: required revision has been compacted"


def remove_the_only_key(cluster):
    """Compacts, and then writes to the only key and removes it. Returns the revision, once every member has it."""
    revision = cluster.ask(*put(b"key")).header.revision
    cluster.ask("Compact", pb.CompactionRequest(revision=revision), already=COMPACTED)
    cluster.ask("Put", pb.PutRequest(key=b"key", value=RIGHT))
    revision = cluster.ask(*delete(b"key")).header.revision
    for member in cluster.members:
        wait_for(lambda: hash_at(member, revision).compact_revision > 0, "every member to catch up")
        wait_for(lambda: "finished scheduled compaction" in member.tail(10_000), "the first compaction")
    return revision


def hash_at(member, revision):
    return member.ask("HashKV", pb.HashKVRequest(revision=revision))


def compact_without(lagging, cluster, revision):
    """Compacts on the other members, and waits until they report the hash that they saved."""
    previous = cluster.ask("HashKV", pb.HashKVRequest(revision=revision)).compact_revision
    cluster.ask("Compact", pb.CompactionRequest(revision=revision, physical=True), already=COMPACTED)
    for member in set(cluster.members) - {lagging}:
        wait_for(lambda: member.tail(10_000).count("finished scheduled compaction") == 2, "the second compaction")
        assert hash_at(member, revision).compact_revision == previous


@pytest.mark.parametrize("is_corrupt", [False, True], ids=["healthy", "corrupt"])
def test_a_follower_that_misses_the_compaction_of_an_empty_store_only_raises_the_alarm_if_corrupt(is_corrupt):
    flags = ["--feature-gates=CompactHashCheck=true", "--compact-hash-check-time=100ms", "--enable-fault-injection"]
    cluster = Cluster(["ours"] * 3, flags + STEADY).start()
    revision = remove_the_only_key(cluster)
    lagging = cluster.followers()[0]
    lagging_id = cluster.identity(lagging)
    if is_corrupt:
        lagging.stop()
        lagging.edit_database(RIGHT, WRONG)
        lagging.start()

    # The fault only affects Raft messages, so the leader can still ask for the follower's hash.
    begin(lagging, "cut")
    compact_without(lagging, cluster, revision)
    assert hash_at(lagging, revision).hash != hash_at(cluster.leader(), revision).hash
    if is_corrupt:
        assert [alarm.memberID for alarm in wait_for(lambda: cluster.ask("Alarm").alarms, "an alarm")] == [lagging_id]
    else:
        time.sleep(1)
        assert not cluster.ask("Alarm").alarms


@pytest.mark.parametrize("others", ["ours", pytest.param("newest", marks=pytest.mark.releases)])
def test_a_member_that_was_down_for_the_compaction_of_an_empty_store_only_refuses_to_start_if_corrupt(others):
    cluster = Cluster([others, others, "ours"], STEADY).start()
    leader, _, lagging = cluster.members
    cluster.move_leader(leader)
    revision = remove_the_only_key(cluster)
    lagging.stop()
    compact_without(lagging, cluster, revision)
    lagging.flags = ["--feature-gates=InitialCorruptCheck=true"]

    lagging.edit_database(RIGHT, WRONG)
    assert lagging.spawn().process.wait(PATIENCE) == 1
    assert "found data inconsistency with peers" in lagging.tail()

    lagging.edit_database(WRONG, RIGHT)
    lagging.start()
