"""test_missing_snapshots.py: without a snapshot's member list, a member uses its database's if that's reliable."""

import json
import shutil
import struct
import urllib.error
import urllib.request
from pathlib import Path

import pytest

from harness.api import pb
from harness.faults.network import Network
from harness.members import PATIENCE, Cluster, retry, wait_for
from harness.storage.snapshots import ask, folder, must, refusal, state_of

SMALL_WAL = ["--snapshot-count=20", "--wal-file-bytes=65536", "--max-wals=1"]


def files(member, pattern):
    return sorted(Path(member.directory, "member").glob(pattern))


def purged_cluster(size, *flags):
    """A cluster whose members have deleted their first WAL segment, and won't save any more snapshots."""
    cluster = Cluster(["ours"] * size, [*SMALL_WAL, *flags]).start()
    # Write until the first segment is gone everywhere. The assertion keeps this from looping forever.
    while any(files(member, "wal/0000000000000000-*") for member in cluster.members):
        assert cluster.ask("Put", pb.PutRequest(key=b"key", value=bytes(8000))).header.revision < 1000
    for member in cluster.members:
        member.kill()
    cluster.flags = ["--strict-reconfig-check=false", *flags]
    return cluster


def delete_snapshots(member):
    for path in files(member, "snap/*.snap"):
        path.unlink()


def test_membership_changes_after_the_lost_snapshot_take_effect_exactly_once():
    cluster = purged_cluster(1).start()
    (first,) = cluster.members

    learner = ask(first, "MemberAdd", peerURLs=["http://127.0.0.1:1"], isLearner=True).member.ID
    ask(first, "MemberUpdate", ID=learner, peerURLs=["http://127.0.0.1:2"])
    ask(first, "MemberRemove", ID=learner)
    second = cluster.add("ours")
    members = retry(lambda: first.ask("MemberList", pb.MemberListRequest(linearizable=True)), "the list").members
    state = state_of(first)
    for member in cluster.members:
        member.stop()
        delete_snapshots(member)

    cluster.start()
    for member in cluster.members:
        assert ask(member, "MemberList").members == members and state_of(member) == state

    # Raft must know about the second voter too, although the first member's snapshot record doesn't.
    second.kill()
    wait_for(lambda: first.ask("Status").leader == 0, "the first member to lose quorum")


def test_force_new_cluster_works_without_snapshot_files():
    member = purged_cluster(2).members[0]
    delete_snapshots(member)
    member.flags = ["--force-new-cluster"]
    assert len(ask(member.start(), "MemberList").members) == 1 and ask(member, "Range", key=b"key").count == 1


def test_the_offline_commands_accept_a_directory_without_snapshot_files():
    (member,) = purged_cluster(1).members
    delete_snapshots(member)
    for command in (
        "migrate --target-version=3.7",
        "check v2store",
        f"backup --with-v3=false --backup-dir={folder()}/copy",
    ):
        must("ours", *command.split(), f"--data-dir={member.directory}")


def test_the_member_list_of_a_3_5_database_is_not_trusted():
    (member,) = purged_cluster(1, "--cluster-version=3.5").members
    delete_snapshots(member)
    assert "only reliable from storage version 3.6 on" in refusal(member)


def test_a_missing_or_foreign_database_is_still_refused():
    (member,) = purged_cluster(1).members
    (other,) = purged_cluster(1).start().members
    for _ in range(100):
        ask(other, "Put", key=b"key")
    other.stop()
    delete_snapshots(member)
    (database,) = files(member, "snap/db")
    shutil.copy(files(other, "snap/db")[0], database)
    assert "does not include member" in refusal(member)
    database.unlink()
    assert "etcdutl salvage" in refusal(member) and not database.exists()


# ---- Snapshots from a leader


def varint(number):
    """Encodes a protobuf varint: 7 bits per byte, lowest first, with the top bit set if more bytes follow."""
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def message(*fields):
    """Encodes (field number, integer or bytes) pairs as a protobuf message."""
    # A field's tag is its number followed by a 3-bit wire type: 0 for a varint and 2 for length-prefixed bytes.
    return b"".join(
        varint(number << 3) + varint(value)
        if isinstance(value, int)
        else varint(number << 3 | 2) + varint(len(value)) + value
        for number, value in fields
    )


def post_snapshot(follower, target, status, voters, database, data=b""):
    """Sends a snapshot in the name of the member whose `status` this is, and returns the HTTP status."""
    # raftpb.SnapshotMetadata: the configuration with its voters (1), the index (2) and the term (3).
    metadata = message((1, message(*((1, voter) for voter in voters))), (2, status.raftIndex), (3, status.raftTerm))
    # raftpb.Message: the type (1, where 7 is MsgSnap), to (2), from (3), the term (4) and the snapshot (9).
    snapshot = message((1, data), (2, metadata))
    head = message((1, 7), (2, target), (3, status.header.member_id), (4, status.raftTerm), (9, snapshot))
    headers = {
        "X-Etcd-Cluster-ID": f"{status.header.cluster_id:x}",
        "X-Server-From": f"{status.header.member_id:x}",
        "X-Server-Version": status.version,
        "X-Min-Cluster-Version": "3.0.0",
    }
    # The body is the message's 8-byte length, the message and the database file.
    request = urllib.request.Request(
        f"http://127.0.0.1:{follower.peer_port}/raft/snapshot", struct.pack(">Q", len(head)) + head + database, headers
    )
    try:
        with urllib.request.urlopen(request, timeout=PATIENCE) as reply:
            return reply.status
    except urllib.error.HTTPError as error:
        with error:
            return error.code


@pytest.mark.parametrize("version", ["3.5", "3.7"])
def test_a_leaders_snapshot_without_data_needs_a_matching_database_from_3_6_on(version):
    cluster = Cluster(["ours"] * 3, [f"--cluster-version={version}"], network=Network()).start()
    sender, other, follower = cluster.members
    voters = [cluster.identity(member) for member in cluster.members]

    # Get a database with a put that the follower has missed.
    cluster.network.isolate(follower, [sender, other])
    retry(lambda: sender.ask("Put", pb.PutRequest(key=b"missed"), timeout=2), "a put")
    other.kill()
    status = ask(sender, "Status")
    sender.stop()
    database = files(sender, "snap/db")[0].read_bytes()

    # A voter list that doesn't match the database is always rejected. The right one is accepted, except at 3.5.
    assert post_snapshot(follower, voters[2], status, voters[1:], database) == 500
    assert post_snapshot(follower, voters[2], status, voters, database) == (500 if version == "3.5" else 204)
    if version == "3.7":
        wait_for(
            lambda: ask(follower, "Range", key=b"missed", serializable=True).count,
            "the follower to install the snapshot",
        )
        assert sender.peer_url.encode() in files(follower, "snap/*.snap")[-1].read_bytes()


@pytest.mark.parametrize(
    "members, removed",
    [(["a"], ["a"]), (["a", "0A"], []), (["a"], ["b", "0b"])],
    ids=["member-and-removed", "member-twice", "removed-twice"],
)
def test_a_snapshot_that_lists_an_id_twice_is_rejected(members, removed):
    def directory(children):
        return {"Children": children}

    lists = {"members": members, "removed_members": removed}
    system = directory({name: directory(dict.fromkeys(ids, {})) for name, ids in lists.items()})
    data = json.dumps({"Root": directory({"0": system})}).encode()

    cluster = Cluster(["ours"] * 2).start()
    sender, follower = cluster.members
    voters = [cluster.identity(member) for member in cluster.members]
    assert post_snapshot(follower, voters[1], ask(sender, "Status"), voters, b"", data) >= 400
    assert "twice" in follower.tail(50)
    retry(lambda: follower.ask("Put", pb.PutRequest(key=b"key")), "a put")
