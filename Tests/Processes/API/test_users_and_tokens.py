"""test_users_and_tokens.py: users, permissions and auth tokens behave like etcd's and are compatible with them.

etcdctl_output.txt compares what clients see. Here the servers use each other's files and tokens.
"""

import base64
import hmac
import json
import os
import subprocess
import time
import urllib.error
import urllib.request
from pathlib import Path

import grpc
import pytest

from harness.api import METHODS, pb
from harness.faults.network import Network
from harness.members import PATIENCE, STEADY, Cluster, wait_for
from harness.servers import Server, work_directory
from harness.storage import boltfile

FAST_LOGINS = "--bcrypt-cost=4"
INVALID = "etcdserver: invalid auth token"
NO_USER = "etcdserver: user name is empty"
DENIED = "etcdserver: permission denied"
#: Permission types.
READ_ONLY = 0
WRITE_ONLY = 1
READ_WRITE = 2
#: The AlarmRequest action that clears an alarm.
DEACTIVATE = 2
#: The commands that create a key pair.
KEYS = {
    "RS": "openssl genrsa -out KEY 2048 && openssl rsa -in KEY -pubout -out PUB",
    "ES256": "openssl ecparam -name prime256v1 -genkey -noout -out KEY && openssl ec -in KEY -pubout -out PUB",
    # A certificate also contains the public key.
    "ES384": (
        "openssl ecparam -name secp384r1 -genkey -noout -out KEY && "
        "openssl req -x509 -new -key KEY -subj /CN=a -out PUB"
    ),
    "ES512": "openssl ecparam -name secp521r1 -genkey -noout -out KEY && openssl ec -in KEY -pubout -out PUB",
    "HS": "openssl rand -hex 32 >KEY && cp KEY PUB",
}
#: Each JWT signing method and its entry in KEYS. Only the ES methods need a different key for each size.
SIGNATURES = {
    family + size: pair or family + size
    for family, pair in (("RS", "RS"), ("PS", "RS"), ("ES", None), ("HS", "HS"))
    for size in ("256", "384", "512")
}


def send(channel, name, request, token=None):
    """Returns the response, or the text of the error."""
    method = METHODS[name]
    try:
        raw = channel.unary_unary(method.path)(
            request.SerializeToString(), timeout=PATIENCE, metadata=[("token", token)] if token else []
        )
        return method.response.FromString(raw)
    except grpc.RpcError as error:
        return error.details()


def call(server, *request):
    """Like `send`, on a new connection."""
    with grpc.insecure_channel(server.address) as channel:
        return send(channel, *request)


def succeed(server, name, *request):
    """Like `call`, but fails the test on an error."""
    response = call(server, name, *request)
    assert not isinstance(response, str), f"{name} on {server.name}: {response}"
    return response


def log_in(server, name, password):
    return succeed(server, "Authenticate", pb.AuthenticateRequest(name=name, password=password)).token


def readable_keys(server, name, password):
    """Which of the keys a, b and c the user may read on this server."""
    token = log_in(server, name, password)
    return "".join(
        key for key in "abc" if not isinstance(call(server, "Range", pb.RangeRequest(key=key.encode()), token), str)
    )


def permission(kind, key, end=b""):
    return pb.AuthRoleGrantPermissionRequest(name="web", perm=pb.Permission(permType=kind, key=key, range_end=end))


#: Requests that leave every kind of record in the auth buckets.
CHANGES = [
    ("UserAdd", pb.AuthUserAddRequest(name="root", password="r")),
    ("UserAdd", pb.AuthUserAddRequest(name="alice", password="a", options=pb.UserAddOptions())),
    ("UserAdd", pb.AuthUserAddRequest(name="cert", options=pb.UserAddOptions(no_password=True))),
    ("UserAdd", pb.AuthUserAddRequest(name="gone", password="g")),
    ("RoleAdd", pb.AuthRoleAddRequest(name="web")),
    ("RoleAdd", pb.AuthRoleAddRequest(name="gone")),
    ("UserGrantRole", pb.AuthUserGrantRoleRequest(user="root", role="root")),
    ("UserGrantRole", pb.AuthUserGrantRoleRequest(user="alice", role="web")),
    ("UserGrantRole", pb.AuthUserGrantRoleRequest(user="alice", role="gone")),
    ("UserGrantRole", pb.AuthUserGrantRoleRequest(user="alice", role="web")),
    ("RoleGrantPermission", permission(READ_ONLY, b"b", b"c")),
    ("RoleGrantPermission", permission(READ_WRITE, b"b")),
    ("RoleGrantPermission", permission(WRITE_ONLY, b"b", b"c")),
    ("RoleGrantPermission", permission(READ_WRITE, b"b", b"\0")),
    ("RoleGrantPermission", permission(READ_ONLY, b"a")),
    ("RoleGrantPermission", permission(READ_ONLY, b"b", b"c")),
    ("RoleRevokePermission", pb.AuthRoleRevokePermissionRequest(role="web", key=b"b", range_end=b"\0")),
    ("RoleDelete", pb.AuthRoleDeleteRequest(role="gone")),
    ("UserDelete", pb.AuthUserDeleteRequest(name="gone")),
    ("UserChangePassword", pb.AuthUserChangePasswordRequest(name="alice", password="new")),
]
READ = ("Range", pb.RangeRequest(key=b"a"))
NEW_PASSWORD = ("UserChangePassword", pb.AuthUserChangePasswordRequest(name="alice", password="newer"))


def enable_auth(server):
    """Makes all changes, and enables auth."""
    for change in [*CHANGES, ("AuthEnable", pb.AuthEnableRequest())]:
        succeed(server, *change)
    return server


def create(kind, *flags):
    """Starts a server with the users in CHANGES and auth enabled."""
    return enable_auth(Server(kind, flags=flags).start())


def buckets(server):
    """The records about users, without the random bytes of the password hashes."""
    with open(os.path.join(server.directory, "member", "snap", "db"), "rb") as file:
        records = {
            path: value
            for path, value in boltfile.contents(memoryview(file.read())).items()
            if path[0].startswith(b"auth")
        }
    for path, value in records.items():
        if path[0] == b"authUsers" and len(path) == 2:
            user = pb.User.FromString(value)
            # The first 7 bytes of a bcrypt hash are its version and cost, such as $2a$10$. The salt follows.
            user.password = user.password[:7] if user.password else b""
            records[path] = user.SerializeToString()
    return records


@pytest.mark.etcd
def test_both_servers_write_the_same_records_and_know_the_users_of_the_other():
    real = create("real")
    ours = create("ours")
    for server in (real, ours):
        server.stop()
    assert buckets(ours) == buckets(real)
    for kind, directory in (("ours", real.directory), ("real", ours.directory)):
        other = Server(kind, directory, name=f"{kind}-with-users").start()
        assert call(other, *READ) == NO_USER, kind
        assert readable_keys(other, "alice", "new") == "ab", kind
        assert readable_keys(other, "root", "r") == "abc", kind


def test_a_token_from_before_the_first_tick_of_raft_outlives_that_tick():
    server = create("ours", FAST_LOGINS, "--heartbeat-interval=3000", "--election-timeout=15000")
    token = log_in(server, "root", "r")
    # Raft ticks once per heartbeat interval, which is 3 s here.
    time.sleep(3.5)
    succeed(server, *READ, token)


def test_a_token_is_valid_on_every_member_until_the_password_changes():
    members = Cluster(["ours"] * 3, [FAST_LOGINS, *STEADY]).start().members
    enable_auth(members[1])
    token = log_in(members[0], "alice", "new")
    root = log_in(members[2], "root", "r")
    for member in members:
        succeed(member, *READ, token)
    succeed(members[1], *NEW_PASSWORD, root)
    for member in members:
        call(member, *READ, root)  # waits until this member has applied the change
        assert call(member, *READ, token) == INVALID, member.name


def test_a_member_whose_snapshot_skips_a_new_password_rejects_the_old_token():
    """The member is partitioned while the password changes, and never applies that entry."""
    flags = ["--snapshot-count=50", "--experimental-snapshot-catchup-entries=5", FAST_LOGINS, *STEADY]
    cluster = Cluster(["ours"] * 3, flags=flags, network=Network()).start()
    leader = enable_auth(cluster.leader())
    other, late = [member for member in cluster.members if member is not leader]
    token = log_in(leader, "alice", "new")
    root = log_in(leader, "root", "r")
    succeed(late, *READ, token)
    cluster.network.close_links([late], [leader, other])
    cluster.network.close_links([leader, other], [late])
    succeed(leader, *NEW_PASSWORD, root)
    # Write well past --snapshot-count, so the leader compacts that entry out of its log.
    for _ in range(150):
        call(leader, "Put", pb.PutRequest(key=b"a"), root)
    time.sleep(1)
    cluster.network.heal()
    # This read waits for the member to catch up. It uses a new token, since the member might not know the old ones.
    succeed(late, *READ, log_in(late, "root", "r"))
    assert "receiving database snapshot" in late.tail(1000), (
        "the member has not received a snapshot, so this test shows nothing"
    )
    assert call(late, *READ, token) == INVALID


def test_a_client_that_may_not_write_cannot_raise_the_alarm_that_stops_all_writes():
    """etcd does allow this."""
    server = create("ours", FAST_LOGINS, f"--quota-backend-bytes={16 << 20}")
    root = log_in(server, "root", "r")
    alice = log_in(server, "alice", "new")
    # Each put counts as at least 256 bytes, so this small message seems to need more space than there is.
    request = pb.TxnRequest(success=[pb.RequestOp(request_put=pb.PutRequest(key=b"z"))] * 70_000)
    for token, expected in ((None, NO_USER), (alice, DENIED)):
        error = call(server, "Txn", request, token)
        assert error == expected
        succeed(server, "Put", pb.PutRequest(key=b"a"), root)


def test_a_full_member_raises_no_alarm_for_a_forbidden_write_through_another_member():
    cluster = Cluster(["ours"] * 2, [FAST_LOGINS, *STEADY])
    full, other = cluster.members
    full.flags = [f"--quota-backend-bytes={1 << 20}"]
    cluster.start()
    enable_auth(other)
    root = log_in(other, "root", "r")
    alice = log_in(other, "alice", "new")

    # Exceed the quota and clear the resulting alarm. The database stays too large.
    succeed(other, "Put", pb.PutRequest(key=b"a", value=bytes(1 << 20)), root)
    (alarm,) = wait_for(lambda: succeed(other, "Alarm", pb.AlarmRequest(), root).alarms, "the alarm for root's put")
    succeed(other, "Alarm", pb.AlarmRequest(action=DEACTIVATE, memberID=alarm.memberID, alarm=alarm.alarm), root)
    for _ in range(3):
        assert call(other, "Put", pb.PutRequest(key=b"z"), alice) == DENIED
        time.sleep(0.5)  # the member compares the size with its quota when it writes pages
    assert not succeed(other, "Alarm", pb.AlarmRequest(), root).alarms


def fetch(port, path, method="GET", body=None, **headers):
    """Returns the response, even if its status is an error."""
    try:
        return urllib.request.urlopen(
            urllib.request.Request(f"http://127.0.0.1:{port}{path}", body, headers, method=method), timeout=PATIENCE
        )
    except urllib.error.HTTPError as error:
        return error


@pytest.mark.releases
@pytest.mark.parametrize("kinds", [["ours", "newest"], ["newest", "ours"]], ids="-".join)
def test_only_root_promotes_a_learner_at_the_peer_port_and_a_follower_forwards_the_token(kinds):
    cluster = Cluster(kinds, [FAST_LOGINS, "--strict-reconfig-check=false"]).start()
    leader, follower = cluster.members
    learner = cluster.identity(cluster.add("ours", learner=True))
    for name, request in CHANGES:
        cluster.ask(name, request)
    cluster.move_leader(leader)
    cluster.ask("AuthEnable")
    root = log_in(leader, "root", "r")
    alice = log_in(leader, "alice", "new")
    for member in cluster.members:
        member.metadata = [("token", root)]
    # There's no member with ID 1, so a 404 means that the user passed the auth check.
    for headers, status in (
        ({}, 500),
        ({"Authorization": "forged.1"}, 500),
        ({"Authorization": alice}, 500),
        ({"Authorization": root}, 404),
    ):
        cluster.move_leader(leader)
        assert fetch(leader.peer_port, "/members/promote/1", "POST", **headers).status == status, headers
    wait_for(
        lambda: follower.ask("MemberPromote", pb.MemberPromoteRequest(ID=learner), PATIENCE),
        f"a promotion through {follower.kind}",
    )


def test_debug_pages_are_for_root_and_not_for_web_sites():
    server = Server("ours", flags=["--enable-fault-injection", "--enable-trace-page", FAST_LOGINS]).start()
    pause = b'{"fault":"pause"}'

    def statuses(**headers):
        """The distinct HTTP statuses that the debug endpoints return for these headers."""
        requests = (
            ("/debug/trace",),
            ("/debug/faults",),
            ("/debug/faults", "POST", pause),
            ("/debug/faults", "DELETE"),
        )
        return {fetch(server.port, *request, **headers).status for request in requests}

    for host, status in (
        ("example.com", 421),
        ("localhost.example.com:2379", 421),
        ("localhost:2379", 200),
        ("[::1]:2379", 200),
    ):
        assert statuses(Host=host) == {status}
    assert statuses(Origin="http://example.com") == {403}
    earlier = fetch(server.port, "/debug/trace")
    enable_auth(server)
    earlier.read()  # The server ends a trace that began without a login.
    root = log_in(server, "root", "r")
    alice = log_in(server, "alice", "new")
    assert statuses() == {401}
    for token, status in (("forged.1", 401), ("forged.99999", 401), (alice, 403), (root, 200), ("Bearer " + root, 200)):
        assert statuses(Authorization=token) == {status}


def test_abandoned_logins_do_not_delay_the_next_one():
    server = create("ours")

    def cpu_seconds():
        with open(f"/proc/{server.pid}/stat") as file:
            # These two fields are the user and system time, in clock ticks.
            return sum(map(int, file.read().split()[13:15])) / os.sysconf("SC_CLK_TCK")

    def login_cpu_seconds():
        """The server's CPU time until a login succeeds. Nearly all of it goes into comparing password hashes."""
        begin = cpu_seconds()
        log_in(server, "root", "r")
        return cpu_seconds() - begin

    baseline = login_cpu_seconds()
    request = pb.AuthenticateRequest(name="root", password="r").SerializeToString()
    with grpc.insecure_channel(server.address) as channel:
        authenticate = channel.unary_unary(METHODS["Authenticate"].path)
        for login in [authenticate.future(request, timeout=0.2) for _ in range(60)]:
            login.exception()
    # Checking the passwords of all 60 abandoned logins would cost about 60 times the baseline.
    assert login_cpu_seconds() <= 20 * baseline


@pytest.fixture(scope="module")
def keys():
    """A directory with NAME.key and NAME.pub for each of KEYS, and an empty file."""
    for name, command in KEYS.items():
        command = command.replace("KEY", f"{name}.key").replace("PUB", f"{name}.pub")
        subprocess.run(command, shell=True, check=True, capture_output=True, cwd=work_directory())
    Path(work_directory(), "empty").touch()
    return work_directory()


@pytest.mark.etcd
@pytest.mark.parametrize("method", SIGNATURES)
def test_each_server_accepts_the_signed_tokens_of_the_other_and_no_corrupted_one(keys, method):
    """The tokens have the longest lifetime."""
    pair = f"{keys}/{SIGNATURES[method]}"
    flag = f"--auth-token=jwt,sign-method={method},priv-key={pair}.key,pub-key={pair}.pub,ttl=2500000h"
    servers = [create(kind, FAST_LOGINS, flag) for kind in ("real", "ours")]
    tokens = [log_in(server, "alice", "new") for server in servers]
    for server in servers:
        for token in tokens:
            succeed(server, *READ, token)
        with grpc.insecure_channel(server.address) as channel:
            # Change every fifth character of the signature. Skip its end, where base64 can have unused bits.
            for index in range(token.rindex(".") + 1, len(token) - 4, 5):
                corrupted = token[:index] + ("A" if token[index] != "A" else "B") + token[index + 1 :]
                assert send(channel, *READ, corrupted) == INVALID, server.name


@pytest.mark.etcd
@pytest.mark.parametrize("kind", ["real", "ours"])
@pytest.mark.parametrize(
    "method, private, public",
    [
        ("ES256", "ES256.key", "RS.pub"),
        ("ES256", "ES256.key", "missing"),
        ("HS256", "ES256.key", "missing"),
        ("HS256", "empty", "empty"),
    ],
)
def test_a_server_does_not_start_with_wrong_keys(keys, kind, method, private, public):
    """It exits although the private key would be enough to sign and verify.

    With an empty secret, every client could sign tokens.
    """
    server = Server(
        kind, flags=[f"--auth-token=jwt,sign-method={method},priv-key={keys}/{private},pub-key={keys}/{public}"]
    )
    assert server.spawn().process.wait(PATIENCE) > 0


@pytest.mark.etcd
@pytest.mark.parametrize("kind", ["real", "ours"])
def test_a_signed_token_is_invalid_in_the_second_in_which_it_expires(keys, kind):
    server = create(kind, FAST_LOGINS, f"--auth-token=jwt,sign-method=HS256,priv-key={keys}/HS.key,ttl=1h")
    header, claims, _ = log_in(server, "alice", "new").split(".")

    def encode(data):
        return base64.urlsafe_b64encode(data).decode().rstrip("=")

    def token(seconds):
        """A copy of Alice's token that expires `seconds` from now, signed with the server's secret."""
        changed = json.loads(base64.urlsafe_b64decode(claims + "==")) | {"exp": int(time.time()) + seconds}
        text = f"{header}.{encode(json.dumps(changed).encode())}"
        return f"{text}.{encode(hmac.digest(Path(keys, 'HS.key').read_bytes(), text.encode(), 'sha256'))}"

    succeed(server, *READ, token(600))
    with server.channel() as channel:
        assert send(channel, *READ, token(0)) == INVALID


@pytest.mark.etcd
@pytest.mark.parametrize("kind", ["real", "ours"])
def test_a_signed_root_token_from_before_a_password_change_can_still_manage_users_and_take_a_snapshot(keys, kind):
    """Tutorial 13 warns about this."""
    server = create(kind, FAST_LOGINS, f"--auth-token=jwt,sign-method=HS256,priv-key={keys}/HS.key,ttl=1h")
    old_token = log_in(server, "root", "r")
    succeed(server, "UserChangePassword", pb.AuthUserChangePasswordRequest(name="root", password="new"), old_token)
    put = ("Put", pb.PutRequest(key=b"a", value=b"a later secret"))
    succeed(server, *put, log_in(server, "root", "new"))

    for request in (READ, put):
        assert call(server, *request, old_token) == "etcdserver: revision of auth store is old"

    succeed(server, *NEW_PASSWORD, old_token)
    with grpc.insecure_channel(server.address) as channel:
        snapshot = channel.unary_stream(METHODS["Snapshot"].path, response_deserializer=pb.SnapshotResponse.FromString)
        chunks = snapshot(b"", timeout=PATIENCE, metadata=[("token", old_token)])
        assert b"a later secret" in b"".join(chunk.blob for chunk in chunks)


@pytest.mark.etcd
@pytest.mark.parametrize("kind", ["real", "ours"])
def test_revoking_a_role_denies_new_watches_but_does_not_cancel_open_ones(kind):
    """Tutorial 13 warns about this."""
    server = create(kind, FAST_LOGINS)
    root = log_in(server, "root", "r")
    alice = log_in(server, "alice", "new")
    request = pb.WatchRequest(create_request=pb.WatchCreateRequest(key=b"a")).SerializeToString()

    with grpc.insecure_channel(server.address) as channel:
        watch = channel.stream_stream(METHODS["Watch"].path, response_deserializer=pb.WatchResponse.FromString)
        earlier = watch(iter([request]), timeout=PATIENCE, metadata=[("token", alice)])
        assert not next(earlier).canceled

        succeed(server, "UserRevokeRole", pb.AuthUserRevokeRoleRequest(name="alice", role="web"), root)
        later = watch(iter([request]), timeout=PATIENCE, metadata=[("token", alice)])
        assert DENIED in next(later).cancel_reason

        succeed(server, "Put", pb.PutRequest(key=b"a", value=b"a later secret"), root)
        assert [event.kv.value for event in next(earlier).events] == [b"a later secret"]
