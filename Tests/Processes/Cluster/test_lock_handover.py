"""test_lock_handover.py: a lock or an election never goes to two clients, however their calls end.

A successful call means that the client's key was once the oldest in the queue. From then on, only its lease or a client
can remove it. Each test here forces one order of events, and `whole-server SEED --locks` tries random ones.
"""

import itertools
import os
import signal
import subprocess
import time
import urllib.request
from pathlib import Path
from queue import SimpleQueue

import grpc
import pytest

from harness.api import METHODS, pb
from harness.members import PATIENCE, STEADY, Cluster, wait_for
from harness.servers import at_end, program, work_directory

#: The error for a waiter whose key is gone, by method.
KEY_IS_GONE = {"Lock": "mutex: session is expired", "Campaign": "election: not leader"}
QUEUE = pb.RangeRequest(key=b"q/", range_end=b"q0", sort_order="ASCEND", sort_target="CREATE")
#: The lease IDs of three clients. They sort in the opposite order to the one in which the clients join.
A, B, C = 3, 2, 1

both_methods = pytest.mark.parametrize("method", KEY_IS_GONE)


def start(size=1, flags=()):
    """Starts a cluster that has a lease for each client. Returns its members, the leader first."""
    cluster = Cluster(["ours"] * size, flags=[*flags, *(STEADY if size > 1 else [])]).start()
    for lease in A, B, C:
        cluster.leader().ask("LeaseGrant", pb.LeaseGrantRequest(ID=lease, TTL=600), timeout=PATIENCE)
    return [cluster.leader(), *cluster.followers()]


def connect(member):
    channel = member.direct_channel()
    at_end(channel.close)
    return channel


def begin(channel, method, request, token=None):
    """Starts a call, and returns its future."""
    call = channel.unary_unary(METHODS[method].path, response_deserializer=METHODS[method].response.FromString)
    return call.future(request.SerializeToString(), timeout=PATIENCE, metadata=[("token", token)] if token else [])


def join(member, method, lease, token=None):
    return begin(connect(member), method, METHODS[method].request(name=b"q", lease=lease), token)


def wait_in_line(member, method, lease, token=None):
    """Starts a call, and returns its future once it's watching the key ahead of its own."""
    before = watchers(member)
    call = join(member, method, lease, token)
    wait_for(lambda: watchers(member) > before, f"lease {lease} to wait for its turn")
    return call


def watchers(member):
    return metric(member, "etcd_debugging_mvcc_watcher_total")


def metric(member, name):
    with urllib.request.urlopen(f"http://{member.address}/metrics", timeout=PATIENCE) as page:
        lines = page.read().decode().splitlines()
    return next(float(line.split()[1]) for line in lines if line.startswith(name))


def queue(member):
    """The leases of the keys in the queue, oldest first."""
    return [key.lease for key in member.ask("Range", QUEUE, timeout=PATIENCE).kvs]


def wait_for_queue(member, *leases):
    wait_for(lambda: queue(member) == list(leases), f"the queue {leases}", patience=PATIENCE / 3)


def release(member, lease):
    member.ask("Unlock", pb.UnlockRequest(key=b"q/%x" % lease), timeout=PATIENCE)


def outcome(call):
    """Waits for a call to end, and returns "acquired" or its error."""
    return "acquired" if call.code() == grpc.StatusCode.OK else call.details()


# ---- A waiter loses its key


@both_methods
def test_a_retry_does_not_win_after_the_first_call_has_removed_its_key(method):
    first, second, third = start(3)
    join(first, method, A).result()
    abandoned = wait_in_line(first, method, B)
    retry = wait_in_line(second, method, B)
    abandoned.cancel()
    wait_for_queue(first, A)
    other = wait_in_line(third, method, C)

    release(first, A)
    assert [outcome(retry), outcome(other)] == [KEY_IS_GONE[method], "acquired"]


@both_methods
def test_a_waiter_whose_lease_has_ended_does_not_win(method):
    (member,) = start()
    join(member, method, A).result()
    waiter = wait_in_line(member, method, B)
    member.ask("LeaseRevoke", pb.LeaseRevokeRequest(ID=B))
    release(member, A)
    assert outcome(waiter) == KEY_IS_GONE[method]


@both_methods
def test_a_key_that_was_created_again_does_not_keep_its_old_position(method):
    (member,) = start()
    join(member, method, A).result()
    original = wait_in_line(member, method, B)
    wait_in_line(member, method, B).cancel()
    wait_for_queue(member, A)
    other = join(member, method, C)
    wait_for_queue(member, A, C)
    retry = join(member, method, B)
    wait_for_queue(member, A, C, B)

    release(member, A)
    assert [outcome(original), outcome(other)] == [KEY_IS_GONE[method], "acquired"]

    # The call that failed must leave the new key alone.
    assert not retry.done()
    release(member, C)
    assert outcome(retry) == "acquired"


@both_methods
def test_a_retry_that_has_lost_its_key_joins_again_if_it_cannot_have_been_first(method):
    (member,) = start()
    join(member, method, A).result()
    ahead = wait_in_line(member, method, C)
    retry = wait_in_line(member, method, B)
    wait_in_line(member, method, B).cancel()
    wait_for_queue(member, A, C)
    ahead.cancel()
    wait_for_queue(member, A, B)
    release(member, A)
    assert outcome(retry) == "acquired"


def etcdctl(members, *arguments):
    endpoints = ",".join(member.address for member in members)
    process = subprocess.Popen(
        [program("etcdctl"), f"--endpoints={endpoints}", *arguments],
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )
    at_end(process.communicate)
    at_end(process.kill)
    return process


@pytest.mark.parametrize("command", ["lock q", "lock q echo running", "elect q me"])
def test_etcdctl_does_not_win_with_a_key_that_was_created_again(command):
    (member,) = start()
    join(member, "Lock", A).result()
    tool = etcdctl([member], *command.split())
    wait_for(lambda: watchers(member) == 1, "etcdctl to wait for its turn")
    lease = queue(member)[1]
    release(member, lease)
    other = join(member, "Lock", C)
    wait_for_queue(member, A, C)
    member.ask("Put", pb.PutRequest(key=b"q/%x" % lease, lease=lease))

    release(member, A)
    assert outcome(other) == "acquired"
    assert tool.stdout.readline() == ""
    assert tool.wait(PATIENCE) == 1 and "was deleted" in tool.stderr.read()
    assert queue(member) == [C]


def test_etcdctl_repeats_a_check_of_its_position_that_gets_no_reply():
    leader, *followers = start(3)
    join(leader, "Lock", A).result()
    tool = etcdctl([leader], "--command-timeout=60s", "lock", "q", "echo", "running", "--ttl=600")
    wait_for(lambda: watchers(leader) == 1, "etcdctl to wait for its turn")

    # etcdctl only sees that the lock is free once the leader can't confirm a read, and then the leader restarts.
    tool.send_signal(signal.SIGSTOP)
    release(leader, A)
    wait_for(lambda: len(queue(leader)) == 1, "the release")
    for follower in followers:
        follower.pause()
    tool.send_signal(signal.SIGCONT)
    wait_for(lambda: watchers(leader) == 0, "etcdctl to check its position")
    leader.kill()
    for follower in followers:
        follower.resume()
    leader.spawn()
    assert tool.communicate(timeout=PATIENCE)[0] == "running\n"


def test_etcdctl_leaves_the_queue_if_a_check_of_its_position_times_out():
    leader, *followers = start(3)
    join(leader, "Lock", A).result()
    tool = etcdctl([leader], "--command-timeout=3s", "lock", "q", "echo", "running", "--ttl=600")
    wait_for(lambda: watchers(leader) == 1, "etcdctl to wait for its turn")

    # As above, the leader can't confirm the read. The followers only come back once etcdctl has given up on it.
    tool.send_signal(signal.SIGSTOP)
    release(leader, A)
    for follower in followers:
        follower.pause()
    tool.send_signal(signal.SIGCONT)
    revocations = 'grpc_server_started_total{grpc_method="LeaseRevoke"'
    wait_for(lambda: tool.poll() is not None or metric(leader, revocations) > 0, "etcdctl to give up")
    for follower in followers:
        follower.resume()
    assert tool.communicate(timeout=PATIENCE)[0] == "" and tool.returncode == 1
    wait_for_queue(leader)


@both_methods
def test_a_key_that_is_deleted_before_the_first_check_was_never_first(method):
    (member,) = start()
    join(member, method, A).result()
    channel = connect(member)
    begin(channel, "Status", pb.StatusRequest()).result()

    # A paused member reads all three requests at once, so it applies them before the call can look at the queue.
    member.pause()
    calls = []
    for name, request in [
        (method, METHODS[method].request(name=b"q", lease=B)),
        ("LeaseRevoke", pb.LeaseRevokeRequest(ID=B)),
        ("LeaseRevoke", pb.LeaseRevokeRequest(ID=A)),
    ]:
        calls.append(begin(channel, name, request))
        time.sleep(0.1)
    member.resume()
    assert outcome(calls[0]) in (KEY_IS_GONE[method], "etcdserver: requested lease not found")


# ---- A call ends early


@both_methods
def test_a_member_that_was_frozen_does_not_delete_the_key_of_the_holder(method):
    leader, frozen, _ = start(3)
    join(leader, method, A).result()
    abandoned = wait_in_line(frozen, method, B)
    frozen.pause()
    abandoned.cancel()
    retry = wait_in_line(leader, method, B)
    release(leader, A)
    assert outcome(retry) == "acquired"
    other = wait_in_line(leader, method, C)

    # The next entry in the log is the cleanup after the abandoned call.
    index = leader.ask("Status").raftAppliedIndex
    frozen.resume()
    wait_for(lambda: leader.ask("Status").raftAppliedIndex > index, "the cleanup")
    assert queue(leader) == [B, C]
    assert not other.done()


@both_methods
def test_a_canceled_waiter_leaves_even_if_the_key_that_it_watched_is_gone_too(method):
    (member,) = start()
    join(member, method, A).result()
    waiters = [wait_in_line(member, method, lease) for lease in (B, C)]
    member.pause()
    for waiter in waiters:
        waiter.cancel()
    time.sleep(0.1)
    member.resume()
    wait_for_queue(member, A)


def use_up_watcher_memory(channel):
    """Creates watchers with shorter and shorter keys, until there's no room for even the smallest."""
    requests = SimpleQueue()
    at_end(requests.put, None)
    watch = channel.stream_stream(
        METHODS["Watch"].path, pb.WatchRequest.SerializeToString, pb.WatchResponse.FromString
    )(iter(requests.get, None))
    at_end(watch.cancel)
    for key_bytes in 50_000, 2_000, 1:
        while True:
            requests.put(pb.WatchRequest(create_request=pb.WatchCreateRequest(key=os.urandom(key_bytes))))
            if next(watch).canceled:
                break


@pytest.mark.parametrize("method", ["Lock", "Campaign", "Observe"])
def test_a_call_fails_if_its_connection_has_no_memory_for_a_watcher(method):
    (member,) = start(flags=["--max-client-memory-bytes=4194304", "--max-request-bytes=100000"])
    join(member, "Lock", A).result()
    channel = connect(member)
    use_up_watcher_memory(channel)

    request = pb.LeaderRequest(name=b"q") if method == "Observe" else METHODS[method].request(name=b"q", lease=B)
    call = channel.unary_stream(METHODS[method].path)(request.SerializeToString(), timeout=PATIENCE)
    with pytest.raises(grpc.RpcError, match="etcdserver: too many requests"):
        # Observe reports the leader once before it watches. Every retry would report it again.
        list(itertools.islice(call, 2))
    wait_for_queue(member, A)


def test_hundreds_of_waiters_that_give_up_together_share_their_scans_of_the_queue():
    (member,) = start()
    join(member, "Lock", A).result()
    channel = connect(member)
    leases = [member.ask("LeaseGrant", pb.LeaseGrantRequest(TTL=600), timeout=PATIENCE).ID for _ in range(400)]
    calls = [begin(channel, "Lock", pb.LockRequest(name=b"q", lease=lease)) for lease in leases]
    wait_for(lambda: watchers(member) == len(calls), "the waiters")

    channel.close()
    wait_for(lambda: metric(member, "etcd_debugging_mvcc_keys_total") == 1, "the cleanup")
    assert metric(member, 'grpc_server_started_total{grpc_method="Range"') < len(calls) / 10


def test_a_member_that_shuts_down_takes_its_waiters_out_of_the_queue():
    leader, follower, _ = start(3)
    join(leader, "Lock", A).result()
    leases = [leader.ask("LeaseGrant", pb.LeaseGrantRequest(TTL=600)).ID for _ in range(10)]
    for _ in range(3):
        waiters = [wait_in_line(follower, "Lock", lease) for lease in leases]
        follower.stop()
        assert {waiter.code() for waiter in waiters} == {grpc.StatusCode.UNAVAILABLE}
        wait_for_queue(leader, A)
        follower.start()


def test_a_call_without_a_lease_leaves_even_from_the_front_since_nobody_can_retry_it():
    leader, frozen, _ = start(3)
    join(leader, "Lock", A).result()
    abandoned = wait_in_line(frozen, "Lock", 0)
    frozen.pause()
    abandoned.cancel()
    release(leader, A)
    frozen.resume()
    wait_for_queue(leader)


def test_a_timeline_shows_a_cleanup_as_part_of_the_lock():
    traces = Path(work_directory(), "traces")
    (member,) = start(flags=[f"--trace-dir={traces}"])
    join(member, "Lock", A).result()
    wait_in_line(member, "Lock", B).cancel()
    wait_for_queue(member, A)
    member.stop()
    timeline = subprocess.check_output([program("visualizer"), "timeline", "--from", traces], text=True)
    assert "no longer waits for lock q" in timeline
    assert "txn" not in timeline


def test_a_cleanup_that_is_lost_with_the_leader_is_repeated():
    leader, follower, _ = start(3)
    join(leader, "Lock", A).result()
    waiter = wait_in_line(follower, "Lock", B)
    leader.pause()
    waiter.cancel()
    wait_for(lambda: watchers(follower) == 0, "the end of the call")
    time.sleep(0.2)
    leader.kill()
    follower.cluster.leader()
    wait_for(lambda: queue(follower) == [A], "the cleanup")


@pytest.mark.parametrize("lease", [A, 0])
def test_a_deposed_leader_cannot_proclaim_without_its_revision(lease):
    (member,) = start()
    deposed = join(member, "Campaign", A).result().leader
    member.ask("Resign", pb.ResignRequest(leader=deposed))
    request = pb.ProclaimRequest(leader=pb.LeaderKey(name=b"q", key=deposed.key, lease=lease), value=b"back")
    assert outcome(begin(connect(member), "Proclaim", request)) == "election: not leader"
    assert queue(member) == []


# ---- Users


class Users:
    """A member on which alice may use the queue, and root holds it with lease A."""

    def __init__(self, method, tokens="simple", seconds=600):
        flags = ["--bcrypt-cost=4", f"--auth-token-ttl={seconds}"]
        if tokens == "jwt":
            secret = Path(work_directory(), "secret")
            secret.write_text("0123456789abcdef" * 4)
            flags.append(f"--auth-token=jwt,sign-method=HS256,priv-key={secret},ttl={seconds}s")
        (self.member,) = start(flags=flags)
        join(self.member, method, A).result()
        permission = pb.Permission(permType="READWRITE", key=b"q/", range_end=b"q0")
        for name, request in [
            ("UserAdd", pb.AuthUserAddRequest(name="root", password="secret")),
            ("UserGrantRole", pb.AuthUserGrantRoleRequest(user="root", role="root")),
            ("UserAdd", pb.AuthUserAddRequest(name="alice", password="secret")),
            ("RoleAdd", pb.AuthRoleAddRequest(name="queue")),
            ("RoleGrantPermission", pb.AuthRoleGrantPermissionRequest(name="queue", perm=permission)),
            ("UserGrantRole", pb.AuthUserGrantRoleRequest(user="alice", role="queue")),
            ("AuthEnable", pb.AuthEnableRequest()),
        ]:
            self.member.ask(name, request, timeout=PATIENCE)

    def token(self, user):
        request = pb.AuthenticateRequest(name=user, password="secret")
        return self.member.ask("Authenticate", request, timeout=PATIENCE).token

    def ask(self, name, request):
        """Calls the member as root, with a new token."""
        return begin(connect(self.member), name, request, self.token("root")).result()

    def queue(self):
        return [key.lease for key in self.ask("Range", QUEUE).kvs]


@pytest.mark.parametrize("tokens", ["simple", "jwt"])
@both_methods
def test_a_call_outlives_the_token_that_it_began_with(method, tokens):
    users = Users(method, tokens, seconds=3)
    token = users.token("alice")
    waiter, abandoned = [wait_in_line(users.member, method, lease, token) for lease in (B, C)]
    time.sleep(4.5)
    assert outcome(join(users.member, method, B, token)) == "etcdserver: invalid auth token"

    abandoned.cancel()
    wait_for(lambda: users.queue() == [A, B], "the cleanup", patience=PATIENCE / 3)
    users.ask("LeaseRevoke", pb.LeaseRevokeRequest(ID=A))
    assert outcome(waiter) == "acquired"


@pytest.mark.parametrize("tokens", ["simple", "jwt"])
@pytest.mark.parametrize(
    "change, request_, expected",
    [
        ("RoleAdd", pb.AuthRoleAddRequest(name="unrelated"), "acquired"),
        ("UserChangePassword", pb.AuthUserChangePasswordRequest(name="alice", password="new"), "acquired"),
        ("UserRevokeRole", pb.AuthUserRevokeRoleRequest(name="alice", role="queue"), "etcdserver: permission denied"),
        ("UserDelete", pb.AuthUserDeleteRequest(name="alice"), "etcdserver: permission denied"),
    ],
    ids=lambda value: value if isinstance(value, str) and " " not in value else "",
)
def test_a_waiter_has_the_current_permissions_of_its_user(tokens, change, request_, expected):
    users = Users("Lock", tokens)
    waiter = wait_in_line(users.member, "Lock", B, users.token("alice"))
    users.ask(change, request_)
    users.ask("LeaseRevoke", pb.LeaseRevokeRequest(ID=A))
    assert outcome(waiter) == expected


def test_a_revoked_token_cannot_join_by_leaving_the_lease_to_the_server():
    """Granting a lease is the first step of such a call, and it accepts a signed token from before a new password."""
    users = Users("Lock", "jwt")
    token = users.token("alice")
    users.ask("LeaseRevoke", pb.LeaseRevokeRequest(ID=A))
    users.ask("UserChangePassword", pb.AuthUserChangePasswordRequest(name="alice", password="new"))
    assert outcome(join(users.member, "Lock", 0, token)) == "etcdserver: revision of auth store is old"
