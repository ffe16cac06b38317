"""test_wrong_requests.py: sends invalid requests for every RPC, and compares our server's responses with etcd's.

    pytest Tests/Processes/API/test_wrong_requests.py -k answers -s    prints the table

Both servers receive the requests in table order. Their status codes and messages must match, unless a row gives a
different expected response for our server, along with the reason. Some requests crash etcd, which is then restarted.
Ours must never crash: at the end, the same process must still be serving requests.
"""

import struct
import subprocess
import urllib.error
import urllib.request
from random import Random

import grpc
import pytest

from harness.api import METHODS, pb
from harness.checkers.differences import UNMARSHALLING, mask_text
from harness.members import PATIENCE, wait_for
from harness.servers import Server, at_end

KEY = b"key"
LEASE = 7
UNKNOWN_ID = 0xABCDEF
#: Longer than any value that fits into a request.
TOO_LONG = bytes(1_600_000)

INVALID_SORT = "INVALID_ARGUMENT: etcdserver: invalid sort option"
UNKNOWN_ALARM = "INVALID_ARGUMENT: etcdserver: unknown alarm action or type"
BAD_URLS = "INVALID_ARGUMENT: etcdserver: given member URLs are invalid"


class Row:
    """A request, the answer of our server if it differs from etcd's, with the reason, and whether etcd crashes."""

    def __init__(self, call, what, request, ours=None, why=None, crashes=False):
        self.call = call
        self.what = what
        self.ours = ours
        self.why = why
        self.crashes = crashes
        self.bytes = request if isinstance(request, bytes) else request.SerializeToString()


def operation(**fields):
    return pb.RequestOp(**fields)


def put(**fields):
    return operation(request_put=pb.PutRequest(**fields))


def permission(**fields):
    return pb.AuthRoleGrantPermissionRequest(name="web", perm=pb.Permission(**fields))


def watch(**fields):
    return pb.WatchRequest(create_request=pb.WatchCreateRequest(**fields))


#: Requests given as bytes are hand-encoded protobuf with an enum field set to the undefined value 99 (0x63).
ROWS = [
    Row("Range", "no key", pb.RangeRequest()),
    Row("Range", "a future revision", pb.RangeRequest(key=KEY, revision=99)),
    Row("Range", "a negative revision", pb.RangeRequest(key=KEY, revision=-1)),
    Row("Range", "a negative limit", pb.RangeRequest(key=KEY, limit=-1)),
    Row("Range", "an end before the key", pb.RangeRequest(key=KEY, range_end=b"a")),
    Row("Range", "an unknown sort order", b"\x0a\x01a\x28\x63", INVALID_SORT, "like later releases"),
    Row(
        "Range",
        "an unknown sort target",
        b"\x0a\x01a\x28\x01\x30\x63",
        INVALID_SORT,
        "like later releases",
        crashes=True,
    ),
    Row("Put", "no key", pb.PutRequest(value=b"1")),
    Row("Put", "an unknown lease", pb.PutRequest(key=KEY, lease=UNKNOWN_ID)),
    Row("Put", "a negative lease", pb.PutRequest(key=KEY, lease=-1)),
    Row("Put", "a value that is ignored", pb.PutRequest(key=KEY, value=b"1", ignore_value=True)),
    Row("Put", "a lease that is ignored", pb.PutRequest(key=KEY, lease=UNKNOWN_ID, ignore_lease=True)),
    Row("Put", "the value of a key that does not exist", pb.PutRequest(key=b"none", ignore_value=True)),
    Row("Put", "a value that is too large", pb.PutRequest(key=KEY, value=TOO_LONG)),
    Row("DeleteRange", "no key", pb.DeleteRangeRequest()),
    Row("DeleteRange", "an end before the key", pb.DeleteRangeRequest(key=KEY, range_end=b"a")),
    Row("Txn", "an empty operation", pb.TxnRequest(success=[operation()])),
    Row("Txn", "a comparison without a key", pb.TxnRequest(compare=[pb.Compare()])),
    Row("Txn", "a comparison of an unknown field", b"\x0a\x05\x10\x63\x1a\x01a"),
    Row("Txn", "an unknown comparison", b"\x0a\x05\x08\x63\x1a\x01a"),
    Row("Txn", "two puts of a key", pb.TxnRequest(success=[put(key=KEY), put(key=KEY)])),
    Row(
        "Txn",
        "a nested put without a key",
        pb.TxnRequest(failure=[operation(request_txn=pb.TxnRequest(success=[put()]))]),
    ),
    Row("Txn", "129 operations", pb.TxnRequest(success=[put(key=b"%d" % number) for number in range(129)])),
    Row("Txn", "an unknown lease", pb.TxnRequest(success=[put(key=KEY, lease=UNKNOWN_ID)])),
    Row("Compact", "a future revision", pb.CompactionRequest(revision=99)),
    Row("Compact", "a negative revision", pb.CompactionRequest(revision=-1)),
    Row("Watch", "no request", pb.WatchRequest()),
    Row("Watch", "an end before the key", watch(key=KEY, range_end=b"a")),
    Row("Watch", "an unknown filter", b"\x0a\x06\x0a\x01a\x2a\x01\x63"),
    Row("Watch", "an unknown watcher", pb.WatchRequest(cancel_request=pb.WatchCancelRequest(watch_id=UNKNOWN_ID))),
    Row("LeaseGrant", "a TTL that is too long", pb.LeaseGrantRequest(TTL=1 << 40)),
    Row("LeaseGrant", "a negative TTL", pb.LeaseGrantRequest(TTL=-1)),
    Row("LeaseGrant", "an ID that exists", pb.LeaseGrantRequest(ID=LEASE, TTL=100)),
    Row("LeaseRevoke", "no ID", pb.LeaseRevokeRequest()),
    Row("LeaseRevoke", "an unknown ID", pb.LeaseRevokeRequest(ID=UNKNOWN_ID)),
    Row("LeaseKeepAlive", "an unknown ID", pb.LeaseKeepAliveRequest(ID=UNKNOWN_ID)),
    Row("LeaseTimeToLive", "an unknown ID", pb.LeaseTimeToLiveRequest(ID=UNKNOWN_ID)),
    Row("MemberAdd", "no URL", pb.MemberAddRequest()),
    Row("MemberAdd", "an URL without a port", pb.MemberAddRequest(peerURLs=["http://a"])),
    Row("MemberAdd", "a port that is no number", pb.MemberAddRequest(peerURLs=["http://a:238O"])),
    Row("MemberAdd", "text that is no URL", pb.MemberAddRequest(peerURLs=["%zz"])),
    Row("MemberAdd", "a port with a letter", pb.MemberAddRequest(peerURLs=["http://10.0.0.4:238O"])),
    Row("MemberAdd", "a host with a space", pb.MemberAddRequest(peerURLs=["http://a b:1"])),
    Row("MemberRemove", "an unknown ID", pb.MemberRemoveRequest(ID=UNKNOWN_ID)),
    Row("MemberUpdate", "an unknown ID", pb.MemberUpdateRequest(ID=UNKNOWN_ID, peerURLs=["http://127.0.0.1:1"])),
    *(
        Row(
            "MemberUpdate",
            what,
            pb.MemberUpdateRequest(ID=UNKNOWN_ID, peerURLs=urls),
            BAD_URLS,
            "if the member exists, etcd accepts this, and the other members panic",
        )
        for what, urls in (
            ("no URL", []),
            ("text that is no URL", ["%zz"]),
            ("a port with a letter", ["http://10.0.0.4:238O"]),
        )
    ),
    Row("MemberPromote", "an unknown ID", pb.MemberPromoteRequest(ID=UNKNOWN_ID)),
    Row("Alarm", "an unknown action", b"\x08\x63", UNKNOWN_ALARM, "no request may stop the server", crashes=True),
    Row(
        "Alarm",
        "an unknown type",
        b"\x08\x01\x10\x01\x18\x63",
        UNKNOWN_ALARM,
        "no request may stop the server",
        crashes=True,
    ),
    Row("Alarm", "no type", pb.AlarmRequest(action=1, memberID=1)),
    Row("HashKV", "a future revision", pb.HashKVRequest(revision=99)),
    Row("HashKV", "a negative revision", pb.HashKVRequest(revision=-1)),
    Row("MoveLeader", "an unknown ID", pb.MoveLeaderRequest(targetID=UNKNOWN_ID)),
    Row("Downgrade", "no version", pb.DowngradeRequest()),
    Row("Downgrade", "an unknown action", b"\x08\x63\x12\x033.4"),
    Row("Downgrade", "a version that is too old", pb.DowngradeRequest(version="3.3")),
    Row("Downgrade", "nothing to cancel", pb.DowngradeRequest(action=2)),
    Row("AuthEnable", "no user root", pb.AuthEnableRequest()),
    Row("Authenticate", "auth is disabled", pb.AuthenticateRequest(name="root", password="x")),
    Row("UserAdd", "no name", pb.AuthUserAddRequest(password="x")),
    Row("UserAdd", "no password", pb.AuthUserAddRequest(name="bob")),
    Row("UserAdd", "a name that exists", pb.AuthUserAddRequest(name="alice", password="x")),
    Row("UserGet", "an unknown user", pb.AuthUserGetRequest(name="nobody")),
    Row("UserDelete", "an unknown user", pb.AuthUserDeleteRequest(name="nobody")),
    Row("UserChangePassword", "an unknown user", pb.AuthUserChangePasswordRequest(name="nobody", password="x")),
    Row("UserGrantRole", "an unknown user", pb.AuthUserGrantRoleRequest(user="nobody", role="web")),
    Row("UserGrantRole", "an unknown role", pb.AuthUserGrantRoleRequest(user="alice", role="none")),
    Row("UserRevokeRole", "a role that was not granted", pb.AuthUserRevokeRoleRequest(name="alice", role="web")),
    Row("RoleAdd", "no name", pb.AuthRoleAddRequest()),
    Row("RoleAdd", "a name that exists", pb.AuthRoleAddRequest(name="web")),
    Row("RoleGet", "an unknown role", pb.AuthRoleGetRequest(role="none")),
    Row("RoleDelete", "an unknown role", pb.AuthRoleDeleteRequest(role="none")),
    Row("RoleGrantPermission", "no permission", pb.AuthRoleGrantPermissionRequest(name="web")),
    Row("RoleGrantPermission", "an end before the key", permission(key=KEY, range_end=b"a")),
    Row("RoleGrantPermission", "an unknown type", b"\x0a\x03web\x12\x05\x08\x63\x12\x01a"),
    Row(
        "RoleRevokePermission",
        "a permission that was not granted",
        pb.AuthRoleRevokePermissionRequest(role="web", key=KEY),
    ),
    Row("Lock", "an unknown lease", pb.LockRequest(name=b"lock", lease=UNKNOWN_ID)),
    Row("Unlock", "no key", pb.UnlockRequest()),
    Row("Campaign", "an unknown lease", pb.CampaignRequest(name=b"election", lease=UNKNOWN_ID)),
    Row("Proclaim", "no leader", pb.ProclaimRequest()),
    Row("Leader", "an unknown election", pb.LeaderRequest(name=b"none")),
    Row("Resign", "no leader", pb.ResignRequest()),
]
# Every RPC also gets a truncated varint, which isn't valid protobuf.
ROWS += [
    Row(
        name,
        "bytes that are no message",
        b"\xff",
        *([UNMARSHALLING, "one text for all calls"] if any(method.streams) else []),
    )
    for name, method in METHODS.items()
    if name != "RangeStream"  # etcd 3.5 does not have this call.
]
# The real server executes the first of these, and is busy with the downgrade afterwards.
ROWS += [
    Row(
        "Downgrade",
        "start a downgrade",
        pb.DowngradeRequest(action=1, version="3.4"),
        "UNIMPLEMENTED: this server does not support this request",
        "etcd 3.5 starts it, but never replies",
    ),
    Row(
        "Downgrade",
        "cancel the downgrade",
        pb.DowngradeRequest(action=2),
        "FAILED_PRECONDITION: etcdserver: no inflight downgrade job",
        "no downgrade was started",
    ),
    # This one makes etcd lose quorum.
    Row(
        "MemberAdd",
        "a socket without a port",
        pb.MemberAddRequest(peerURLs=["unix://a"]),
        BAD_URLS,
        "members of etcd before 3.5.13 would panic",
    ),
]
#: etcd never replies to these rows.
UNANSWERED = {
    ("Watch", "no request"),
    ("Watch", "an unknown watcher"),
    ("Downgrade", "start a downgrade"),
    ("Downgrade", "cancel the downgrade"),
}


def answer(channel, row, timeout):
    """The error, "accepted" or "(no reply)"."""
    call = channel.stream_stream(METHODS[row.call].path)(iter([row.bytes]), timeout=timeout)
    try:
        next(call, None)
        return "accepted"
    except grpc.RpcError as error:
        # If the server notices the deadline first, its error is this text with the code UNKNOWN.
        if error.code() is grpc.StatusCode.DEADLINE_EXCEEDED or error.details() == "context deadline exceeded":
            return "(no reply)"
        return mask_text(f"{error.code().name}: {error.details()}")
    finally:
        call.cancel()


def prepare(server):
    """Starts a server, creates the lease, role and user that the rows refer to, and returns a channel to it."""
    channel = server.start().channel()
    at_end(channel.close)
    for name, request in (
        ("LeaseGrant", pb.LeaseGrantRequest(ID=LEASE, TTL=1000)),
        ("RoleAdd", pb.AuthRoleAddRequest(name="web")),
        ("UserAdd", pb.AuthUserAddRequest(name="alice", password="x")),
    ):
        channel.unary_unary(METHODS[name].path)(request.SerializeToString(), timeout=PATIENCE)
    return channel


def wait_for_crash(server):
    """Waits for the process to exit. Its connections fail earlier, with one of several errors."""
    try:
        server.process.wait(timeout=60)
        return "(crashes)"
    except subprocess.TimeoutExpired:
        return "(did not crash)"


@pytest.mark.etcd
def test_wrong_requests_get_the_answers_of_etcd():
    etcd = Server("real", flags=["--unsafe-no-fsync"])
    server = Server("ours")
    to_etcd = prepare(etcd)
    to_ours = prepare(server)
    mismatches = []
    for row in ROWS:
        # A server that does not reply by design is given only a moment.
        is_silent = (row.call, row.what) in UNANSWERED
        real = answer(to_etcd, row, 3 if is_silent else PATIENCE)
        ours = answer(to_ours, row, 3 if is_silent and not row.ours else PATIENCE)
        if row.crashes:
            real = wait_for_crash(etcd)
            to_etcd.close()
            etcd = Server("real", flags=["--unsafe-no-fsync"])
            to_etcd = prepare(etcd)
        line = f"{row.call:21}{row.what:40}{real}"
        if ours != real:
            line += f"\n{'':55}ours: {ours}" + (f" ({row.why})" if row.why else "")
        print(line)
        if ours != (row.ours or real) or real == "(did not crash)":
            mismatches.append(line)
    assert not mismatches, "\n".join(mismatches)
    to_ours.unary_unary(METHODS["Put"].path)(pb.PutRequest(key=KEY).SerializeToString(), timeout=PATIENCE)
    assert server.process.poll() is None


def corrupt(message, random):
    """Truncates the message, or changes a few bytes."""
    if not message or random.random() < 0.3:
        return message[: random.randrange(len(message) + 1)]
    changed = bytearray(message)
    for _ in range(random.choice([1, 1, 3])):
        changed[random.randrange(min(len(changed), 100))] = random.choice(
            [0, 1, 0x7F, 0x80, 0xFF, random.randrange(256)]
        )
    return bytes(changed)


def send_all(cluster, credentials, random):
    """Sends each request and two corrupted copies, each to a different member, with or without credentials."""
    channels = [member.channel() for member in cluster.members]
    # Start all calls at once, leaving out the oversized put. Any status is fine, as long as each call ends.
    calls = [
        channel.stream_stream(METHODS[row.call].path)(
            iter([message]), timeout=2, metadata=random.choice([None, credentials])
        )
        for row in ROWS
        if len(row.bytes) < 100_000
        for channel, message in zip(
            channels, random.sample([row.bytes, corrupt(row.bytes, random), corrupt(row.bytes, random)], 3)
        )
    ]
    for call in calls:
        call.code()
    for channel in channels:
        channel.close()


def send_snapshot(cluster, database):
    """Sends a follower a snapshot as if from the leader. Returns the status of the response."""
    receiver = cluster.followers()[0]
    receiver_header = receiver.ask("Status", timeout=PATIENCE).header
    status = cluster.leader().ask("Status", timeout=PATIENCE)
    voters = [member.ask("Status", timeout=PATIENCE).header.member_id for member in cluster.members]
    metadata = pb.SnapshotMetadata(index=1 << 40, term=status.raftTerm, conf_state=pb.ConfState(voters=voters))
    message = pb.Message(
        type=pb.Message.DESCRIPTOR.fields_by_name["type"].enum_type.values_by_name["MsgSnap"].number,
        to=receiver_header.member_id,
        term=status.raftTerm,
        snapshot=pb.Snapshot(data=b'{"Root":{"Children":{"0":{}}}}', metadata=metadata),
        **{"from": status.leader},
    ).SerializePartialToString()
    fields = {
        "X-Etcd-Cluster-ID": f"{receiver_header.cluster_id:x}",
        "X-Server-Version": "3.5.0",
        "X-Min-Cluster-Version": "3.0.0",
    }
    # The body is the message's 8-byte length, the message, and then the database file.
    request = urllib.request.Request(
        f"{receiver.peer_url}/raft/snapshot", struct.pack(">Q", len(message)) + message + database, fields
    )
    try:
        return urllib.request.urlopen(request, timeout=PATIENCE).status
    except urllib.error.HTTPError as error:
        return error.code


def test_corrupted_requests_and_snapshots_stop_no_member_of_a_cluster(cluster):
    """The snapshots lack a complete database. The requests arrive before and after auth is enabled."""
    random = Random(1)
    assert [send_snapshot(cluster, database) for database in (b"", bytes(9000))] == [500, 500]
    send_all(cluster, None, random)
    for name, request in (
        ("UserAdd", pb.AuthUserAddRequest(name="root", password="r")),
        ("UserGrantRole", pb.AuthUserGrantRoleRequest(user="root", role="root")),
        ("AuthEnable", pb.AuthEnableRequest()),
    ):
        cluster.ask(name, request)
    login = pb.AuthenticateRequest(name="root", password="r")
    token = cluster.members[0].ask("Authenticate", login, timeout=PATIENCE).token
    for member in cluster.members:
        member.metadata = [("token", token)]
    send_all(cluster, [("token", token)], random)

    def have_equal_data():
        replies = [member.ask("HashKV") for member in cluster.members]
        return len({(reply.hash, reply.header.revision, reply.compact_revision) for reply in replies}) == 1

    wait_for(have_equal_data, "members with equal data")
    assert cluster.running == cluster.members
