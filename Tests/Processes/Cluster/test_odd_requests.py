"""test_odd_requests.py: all members read each log entry the same way, however its request was encoded.

etcd 3.7 decodes with another library than 3.5 and 3.6 (Sources/Wire/Protobuf/WireOptions.swift). CI doesn't have 3.7,
so Python's protobuf package stands in: it also checks strings, merges repeated messages and keeps unknown fields.
The mixed clusters run with 3.5, and with the newer releases too if you have them (test_newer_etcd.py):

    ETCD_RELEASES=DIR ETCD_TEST_SEEDS=20 pytest Tests/Processes/Cluster/test_odd_requests.py
"""

import collections
import ipaddress
import json
import os
import random

import grpc
import pytest
from google.protobuf.message import DecodeError
from mixed_verdicts import NAMES, get, put, txn

from harness.api import METHODS, pb
from harness.members import PATIENCE, STEADY, Cluster, retry, wait_for
from harness.servers import RELEASES, at_end, wanted_seeds
from harness.storage import wal
from harness.workloads.auth_workload import AuthWorkload, permit, token
from harness.workloads.odd_requests import CALLS, OddRequests, field

FLAGS = ["--unsafe-no-fsync", "--bcrypt-cost=4"]
REQUESTS = 2_000
COUNT, FIRST = wanted_seeds(1, most=1_000)
DENIED = "etcdserver: permission denied"
#: Tokens with a future auth revision are valid for everything except reads.
ROOT, ALICE = token("root", 1 << 40), token("alice", 1 << 40)

each_seed = pytest.mark.parametrize("seed", range(FIRST, FIRST + COUNT))
each_release = pytest.mark.parametrize(
    "release", [pytest.param(kind, marks=pytest.mark.releases) for kind in ["newest"] + ["3.6", "3.7"] * bool(RELEASES)]
)


class Sender:
    """Sends encoded requests to one member."""

    def __init__(self, member):
        self.channel = member.direct_channel()
        at_end(self.channel.close)

    def send(self, name, request, metadata=None):
        """Returns the text of the error, or None."""
        data = request if isinstance(request, bytes) else request.SerializeToString()
        try:
            self.channel.unary_unary(METHODS[name].path)(data, timeout=PATIENCE, metadata=metadata)
        except grpc.RpcError as error:
            assert error.code() not in (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED), (
                name,
                data.hex(),
            )
            return error.details()
        return None


def start(kinds=("ours",), has_users=False, flags=()):
    """Starts a cluster and returns its members. Alice may read and write the keys from "a" up to "b", among others."""
    users = AuthWorkload(0)
    cluster = Cluster(kinds, flags=[*FLAGS, *flags, *users.flags, *(STEADY if len(kinds) > 1 else [])])
    for member in cluster.members:
        member.version = {"ours": "3.7", "newest": "3.5"}.get(kinds[-1], kinds[-1])
    cluster.start()
    for call in users.plan if has_users else []:
        cluster.members[0].metadata = ROOT if call.name == "AuthStatus" else None
        cluster.members[0].ask(call.name, call.request, timeout=PATIENCE)
    for member in cluster.members:
        member.metadata = ROOT if has_users else None
    return cluster.members


def state(member):
    """A member's revision, its hash and its auth revision, once it has applied everything that's committed."""
    users = retry(lambda: member.ask("AuthStatus"), f"{member.name} to catch up")
    revision = users.header.revision
    return (
        revision,
        member.ask("HashKV", pb.HashKVRequest(revision=revision), timeout=PATIENCE).hash,
        users.authRevision,
    )


def entries(member):
    """Stops a member, and returns the entries in its WAL that aren't empty."""
    member.stop()
    logged = [pb.Entry.FromString(record.data) for record in wal.read(member) if record.type == wal.ENTRY]
    return [entry for entry in logged if entry.Data]


def without_unknown_fields(message):
    copy = type(message).FromString(message.SerializeToString())
    copy.DiscardUnknownFields()
    return copy


def command(data):
    """The request in an entry, as Python reads it."""
    request = pb.InternalRaftRequest.FromString(data)
    return getattr(request, request.WhichOneof("command"))


# ---- Python as the second decoder


@each_seed
@pytest.mark.parametrize("has_users", [False, True], ids=["open", "users"])
def test_another_decoder_reads_our_entries_as_we_do(seed, has_users):
    (member,) = start(has_users=has_users)
    sender = Sender(member)
    requests = OddRequests(seed)
    for _ in range(REQUESTS):
        sender.send(*requests.next(), requests.random.choice([ROOT, ROOT, ALICE, None]) if has_users else None)
    expected = state(member)

    commands = []
    for entry in entries(member):
        if entry.Type == pb.Entry().Type:
            commands.append(command(entry.Data))
            assert commands[-1] == without_unknown_fields(commands[-1]), entry.Data.hex()
        else:
            json.loads(pb.ConfChange.FromString(entry.Data).context.decode() or "{}")
    assert len({type(one) for one in commands}) >= len(CALLS) - 2, "the membership changes are the only other kinds"
    assert expected[0] > REQUESTS / 20, "too few requests have changed a key"

    # Decoding isn't enough. What Python has read must also have the same effect.
    if not has_users:
        (copy,) = start()
        replayer = Sender(copy)
        for request in commands:
            if type(request) in NAMES:
                replayer.send(NAMES[type(request)], request)
        assert state(copy) == expected


@each_seed
def test_we_apply_entries_with_the_fields_that_another_decoder_keeps_as_unknown(seed):
    # Give a member the requests as Python understands them, and remember what etcd 3.7 would have logged instead.
    (member,) = start()
    sender = Sender(member)
    requests = OddRequests(seed)
    originals = collections.defaultdict(list)
    for _ in range(REQUESTS):
        name, data = requests.next()
        try:
            original = METHODS[name].request.FromString(data)
        except DecodeError:
            continue
        understood = without_unknown_fields(original)
        originals[type(understood), understood.SerializeToString()].append(original)
        sender.send(name, understood)
    expected = state(member)
    member.stop()

    # Put those in its WAL, and have it apply the whole log again.
    records = wal.read(member)
    replaced = 0
    for index, record in enumerate(records):
        entry = pb.Entry.FromString(record.data) if record.type == wal.ENTRY else pb.Entry()
        if entry.Data and entry.Type == pb.Entry().Type:
            request = pb.InternalRaftRequest.FromString(entry.Data)
            logged = getattr(request, request.WhichOneof("command"))
            for original in originals[type(logged), logged.SerializeToString()][-1:]:
                replaced += original != logged
                logged.CopyFrom(original)
            entry.Data = request.SerializeToString()
            records[index] = wal.Record(wal.ENTRY, entry.SerializeToString())
    assert replaced > REQUESTS / 20
    wal.write(member, records)
    os.remove(f"{member.directory}/member/snap/db")
    assert state(member.start()) == expected


def test_an_entry_that_no_decoder_can_read_still_stops_the_member():
    (member,) = start()
    member.ask("Put", pb.PutRequest(key=b"key", value=b"value"))
    member.stop()
    too_long = field(1, b"key") + b"\x12\x7fvalue"
    records = wal.read(member)
    wal.write(member, [one._replace(data=one.data.replace(b"\x0a\x03key\x12\x05value", too_long)) for one in records])
    os.remove(f"{member.directory}/member/snap/db")
    assert member.spawn().process.wait(PATIENCE) != 0
    assert "cannot be decoded" in member.tail()


# ---- Real mixed clusters


def check_agreement(members):
    """Checks that the members have the same data, and returns their revision."""
    # Go can't hash the revision of the last compaction, and an empty store has two valid hashes.
    retry(lambda: members[0].ask("Put", pb.PutRequest(key=b"0")), "a put")
    states = [state(member) for member in members]
    assert len(set(states)) == 1, states
    return states[0][0]


@each_seed
@each_release
@pytest.mark.parametrize("has_users", [False, True], ids=["open", "users"])
def test_a_mixed_cluster_agrees_whichever_member_receives_the_requests(seed, release, has_users):
    members = ours, theirs, _ = start(["ours", release, release], has_users)

    # Go's members disagree with each other about some requests by users other than root (mixed_verdicts.py).
    sides = [
        (Sender(ours), OddRequests(seed), [ROOT, ROOT, ALICE, None]),
        (Sender(theirs), OddRequests(seed, spares_go=True), [ROOT]),
    ]
    for _ in range(4):
        for sender, requests, callers in sides:
            for _ in range(REQUESTS // 8):
                sender.send(*requests.next(), requests.random.choice(callers) if has_users else None)
            revision = check_agreement(members)
            ours.ask("Compact", pb.CompactionRequest(revision=revision, physical=True), timeout=PATIENCE)
    assert revision > REQUESTS / 20, "too few requests have changed a key"

    # Each implementation must also be able to start on the other's data directory.
    for member, kind in (ours, release), (theirs, "ours"):
        member.stop()
        member.become(kind).wait_until_ready(PATIENCE)
    check_agreement(members)


def operation(number, *messages):
    """A transaction with one operation, which has a field with this number for each message."""
    return field(2, b"".join(field(number, message) for message in messages))


PUT, DELETE, TXN = 2, 3, 4
FROM_A = pb.RequestOp(request_delete_range=pb.DeleteRangeRequest(key=b"a", range_end=b"\0"))
#: A call, its request, its caller, and the text of our error, if any.
DISPUTED = {
    "a name that isn't UTF-8": ("UserGet", field(1, b"\xff"), None, "invalid UTF-8"),
    "a new user's name that isn't UTF-8": ("UserAdd", field(1, b"\xff") + field(2, b"secret"), ROOT, "invalid UTF-8"),
    "a password that isn't UTF-8": ("UserAdd", field(1, b"carol") + field(2, b"\xff"), ROOT, None),
    "a peer URL that isn't UTF-8": ("MemberAdd", field(1, b"http://\xff:1") + field(2, 1), ROOT, "URLs are invalid"),
    "a field number of 2^29": ("Txn", operation(TXN, field(1 << 29, 1)), ROOT, None),
    "a put that's given twice": ("Txn", operation(PUT, field(1, b"a") + field(2, b"old"), field(1, b"a")), ROOT, None),
    "an empty end of a range": ("Txn", operation(DELETE, field(1, b"a") + field(2, b"")), ALICE, None),
    "a put after a delete without an end": ("Txn", txn(FROM_A, put(b"a1")), ROOT, "duplicate key"),
    "an inverted range": ("Txn", txn(put(b"a1"), get(b"n/1", range_end=b"a")), ALICE, DENIED),
    "an inverted range of root": ("Txn", txn(put(b"a1"), get(b"n/1", range_end=b"a")), ROOT, None),
    "an empty range": ("Txn", txn(put(b"a1"), get(b"n/1", range_end=b"n/1")), ALICE, None),
}


@each_release
def test_requests_that_members_used_to_disagree_about(release):
    members = start(["ours", release, release], has_users=True)
    sender = Sender(members[0])
    for what, (name, request, caller, expected) in DISPUTED.items():
        for key in b"a", b"a2", b"z":
            members[0].ask("Put", pb.PutRequest(key=key, value=b"1"))
        error = sender.send(name, request, caller)
        assert expected in (error or "") if expected else error is None, what
        assert len({state(member) for member in members}) == 1, what


def test_a_peer_url_is_only_logged_if_go_can_parse_it():
    """Go's members panic on any other. We update a member that doesn't exist, so a valid URL has no effect."""
    (member,) = start()
    sender = Sender(member)

    def is_logged(url):
        return "not found" in sender.send("MemberUpdate", pb.MemberUpdateRequest(ID=5, peerURLs=[url]))

    def is_ipv6(text):
        try:
            return bool(ipaddress.IPv6Address(text).exploded)
        except ValueError:
            return False

    assert is_logged(" http://a:1\n")
    assert not is_logged(" \u0301http://a:1")
    rng = random.Random(1)
    groups = ["1", "aB", "ffff", "0"] * 6 + ["", "", "", "12345", "1.2.3.4", "1.2.3.04", "1.2.3"]
    hosts = ["", "1", "::", ":::", "::1", "1::", "::ffff:1.2.3.4", "1.2.3.4", "1:2:3:4:5:6:7::", "1:2:3:4:5:6:1.2.3.4"]
    hosts += [":".join(rng.choices(groups, k=rng.randint(2, 9))) for _ in range(1_000)]
    assert [host for host in hosts if is_logged(f"http://[{host}]:1") != is_ipv6(host)] == []


@each_release
def test_names_and_urls_with_the_characters_that_we_use_as_escapes_are_kept(release):
    """Sources/Wire/Protobuf/Text.swift represents invalid bytes by the last 128 code points."""
    cluster = Cluster(["ours", release], flags=FLAGS + STEADY)
    for member in cluster.members:
        member.name += "\U0010ffff"
        member.version = {"newest": "3.5"}.get(release, release)
    for member in cluster.members:
        cluster.introduce(member, cluster.members, "new")
    ours, theirs = cluster.start().members
    url = "unix://\U0010ff80:1"
    retry(lambda: theirs.ask("MemberAdd", pb.MemberAddRequest(peerURLs=[url], isLearner=True)), "a new member")

    def listed(member):
        return member.ask("MemberList", pb.MemberListRequest(linearizable=True), PATIENCE).members

    wait_for(lambda: sum(bool(one.clientURLs) for one in listed(theirs)) == 2, "both members to announce themselves")
    assert listed(ours) == listed(theirs)
    assert {one.name for one in listed(ours)} == {ours.name, theirs.name, ""}
    assert ours.known_members() == theirs.known_members()


def nested(depth):
    """A put inside this many transactions."""
    request = operation(PUT, field(1, b"a"))
    for _ in range(depth - 1):
        request = operation(TXN, request)
    return request


@each_release
def test_we_apply_a_transaction_from_go_that_is_nested_deeper_than_we_accept(release):
    members = ours, theirs, _ = start(["ours", release, release], flags=["--max-txn-ops=500"])
    assert "nested too deeply" in Sender(ours).send("Txn", nested(500))
    assert Sender(theirs).send("Txn", nested(500)) is None
    assert check_agreement(members) == 3


# Each transaction and its operation are two levels, so with the put and the entry itself, 4,999 of them make 10,000.
# That entry is applied in a job, whereas the other is just small enough for the main thread.
@pytest.mark.parametrize("depth", [4_500, 4_999])
def test_we_replay_the_deepest_transaction_that_go_can_decode(depth):
    """Go takes many seconds for such a request, so we write it into the WAL ourselves."""
    (member,) = start(has_users=True)
    assert Sender(member).send("Txn", nested(1), ALICE) is None
    expected = state(member)
    member.stop()

    shallow = field(6, nested(1))
    records = wal.read(member)
    (index,) = (index for index, record in enumerate(records) if shallow in record.data)
    entry = pb.Entry.FromString(records[index].data)
    entry.Data = entry.Data.replace(shallow, field(6, nested(depth)))
    records[index] = wal.Record(wal.ENTRY, entry.SerializeToString())
    wal.write(member, records)
    os.remove(f"{member.directory}/member/snap/db")
    assert state(member.start()) == expected


@each_release
def test_a_write_with_very_many_fields_to_skip_does_not_hold_up_raft(release):
    members = ours, theirs, _ = start(["ours", release, release])
    ours.stop()
    ours.flags.append("--experimental-warning-apply-duration=1us")
    ours.start()

    # Only 3.7 logs a field with the wrong wire type.
    junk = field(2 if release == "3.7" else 9, 1) * 50_000
    assert Sender(theirs).send("Txn", operation(PUT, field(1, b"a") + junk)) is None
    check_agreement(members)
    ours.stop()
    reports = [json.loads(line) for line in ours.tail(10_000).splitlines() if '"raft-waited"' in line]
    assert any(report["commands"] == ["txn"] and not report["raft-waited"] for report in reports), "there was no job"


# ---- What stays possible


def test_an_inverted_range_is_only_refused_where_members_could_disagree():
    inverted = get(b"a9", range_end=b"a1")
    (member,) = start()
    assert member.ask("Txn", txn(put(b"a5"), inverted)).succeeded

    (member,) = start(has_users=True)
    member.metadata = token("alice", member.ask("AuthStatus").authRevision)
    assert member.ask("Range", inverted.request_range).count == 0
    assert member.ask("Txn", txn(inverted)).succeeded
    assert member.ask("Txn", txn(pb.RequestOp(request_txn=txn(inverted)))).succeeded
    hidden = pb.TxnRequest(compare=[pb.Compare(key=b"a9", range_end=b"a1")])
    assert Sender(member).send("Txn", txn(put(b"a5"), pb.RequestOp(request_txn=hidden)), member.metadata) == DENIED


@pytest.mark.releases
def test_an_old_user_whose_name_is_not_utf8_is_kept_but_never_logged_again():
    (member,) = start(["newest"])
    name = field(1, b"\xff")
    assert Sender(member).send("UserAdd", name + field(2, b"secret")) is None
    member.stop()
    member.become("ours").wait_until_ready(PATIENCE)

    sender = Sender(member)
    assert b"\xff" in sender.channel.unary_unary(METHODS["UserList"].path)(b"", timeout=PATIENCE)
    assert "invalid UTF-8" in sender.send("UserDelete", name)
    member.ask("UserAdd", pb.AuthUserAddRequest(name="root", password="secret"))
    member.ask("UserGrantRole", pb.AuthUserGrantRoleRequest(user="root", role="root"))
    member.ask("AuthEnable")
    assert "invalid UTF-8" in sender.send("Authenticate", name + field(2, b"secret"))


def test_a_grant_that_leaves_an_old_permission_in_force_gets_a_warning():
    (member,) = start(has_users=True)

    # Only the first permission with a start key can be replaced, so the last of these grants adds one instead.
    for kind, end in [("READWRITE", b"l"), ("READWRITE", b"m"), ("READ", b"l"), ("READ", b"m")]:
        call = permit(kind, b"k", end)
        member.ask(call.name, call.request)
    wait_for(lambda: "role web still has another permission" in member.tail(), "the warning")

    # The advice works.
    member.ask("RoleRevokePermission", pb.AuthRoleRevokePermissionRequest(role="web", key=b"k", range_end=b"m"))
    member.ask(call.name, call.request)
    assert Sender(member).send("Put", pb.PutRequest(key=b"l"), ALICE) == DENIED
    member.stop()
    assert member.tail(1_000).count("still has another permission") == 1
