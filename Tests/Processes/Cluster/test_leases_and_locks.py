"""test_leases_and_locks.py: clients hold leases, locks and elections while members fail.

A client can rely on a lease until its TTL has passed since it sent the last successful renewal. No server may delete
the lease's key earlier, whichever member leads, and the leader must delete the key soon after.
"""

import base64
import http.client
import json
import random
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import grpc
import pytest
from competing_clients import Candidate, Holder, Worker, take_turns

from harness.api import METHODS, pb
from harness.members import PATIENCE, Cluster, retry, wait_for
from harness.servers import SANITIZE, at_end

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("repeated_at_night")]

#: How many seconds late a lease may expire on a busy machine, if the leader doesn't change.
EXPIRY_SLACK = 3
ELECTION_TIMEOUT = 1


@pytest.mark.parametrize("first", ["ours", pytest.param("real", marks=pytest.mark.etcd)])
def test_renewed_leases_outlive_killed_and_paused_leaders_and_then_end_in_time(first):
    cluster = Cluster([first, "ours", "ours"]).start()
    holders = [Holder(cluster, ttl, b"held/%d" % number) for number, ttl in enumerate((8, 8, 9, 10))]
    old_leader = cluster.leader()
    old_leader.kill()
    cluster.leader()
    time.sleep(4)
    old_leader.spawn().wait_until_ready()
    # By the clock of this leader, all leases expire while it is paused. etcd 3.5.16 sometimes revokes them when it
    # continues.
    cluster.move_leader(cluster.members[1])
    old_leader = cluster.leader()
    old_leader.pause()
    cluster.leader()
    time.sleep(12)
    old_leader.resume()
    time.sleep(2)
    for holder in holders:
        assert not holder.error
        assert holder.exists(), f"the key {holder.key} is gone, although its lease was renewed {holder.renewals} times"

    # Stop renewing. Each key must outlive its holder's guarantee, and then disappear promptly.
    term = cluster.ask("Status").raftTerm
    guaranteed_until = {holder: holder.stop() for holder in holders}
    deleted_at = {}

    def all_are_gone():
        for holder in holders:
            if holder not in deleted_at and not holder.exists():
                deleted_at[holder] = time.monotonic()
        return len(deleted_at) == len(holders)

    wait_for(all_are_gone, "the end of all leases")
    # A busy machine can cause an election, which resets each lease to its full TTL.
    extension = 0 if cluster.ask("Status").raftTerm == term else max(holder.ttl for holder in holders)
    for holder in holders:
        assert 0 <= deleted_at[holder] - guaranteed_until[holder] <= EXPIRY_SLACK + ELECTION_TIMEOUT + extension


@pytest.mark.parametrize(
    "first", [pytest.param("ours", marks=pytest.mark.debug_build), pytest.param("real", marks=pytest.mark.etcd)]
)
def test_a_lock_has_one_owner_at_a_time_while_leaders_are_killed(first):
    cluster = Cluster([first, "ours", "ours"]).start()
    turns = take_turns(cluster, Worker)
    assert int(cluster.ask("Range", pb.RangeRequest(key=b"count")).kvs[0].value) == len(turns)
    check_disconnected_waiters(cluster.members[-1])
    check_shutdown(cluster.members[-1])


def wait_for_queue(member, name, length, patience=PATIENCE):
    """Waits until this many clients have a lock or wait for it."""
    keys = pb.RangeRequest(key=f"{name}/".encode(), range_end=f"{name}0".encode())
    wait_for(
        lambda: member.ask("Range", keys).count == length,
        f"{length} clients in the queue for the lock `{name}`",
        patience,
    )


def check_disconnected_waiters(member):
    """A lock waiter and an election candidate each disconnect from the JSON gateway while they're queued.

    They must leave the queue, or they would eventually win and never let go.
    """
    for call, path, name in (("Lock", "/v3/lock/lock", "left"), ("Campaign", "/v3/election/campaign", "withdrawn")):
        member.ask(call, METHODS[call].request(name=name.encode()))
        connection = http.client.HTTPConnection("127.0.0.1", member.client_port)
        connection.request("POST", path, json.dumps({"name": base64.b64encode(name.encode()).decode()}))
        wait_for_queue(member, name, 2)
        connection.close()
        wait_for_queue(member, name, 1, patience=20)  # its lease ends after 60 s


def check_shutdown(member):
    """Shuts down a member while one client waits for a lock and others keep opening streams.

    The member mustn't wait for them, and their errors must tell them that they can fail over.
    """

    def connect():
        channel = member.channel()
        at_end(channel.close)
        return channel

    def begin(channel, name, request):
        return channel.unary_stream(METHODS[name].path)(request.SerializeToString())

    member.ask("Lock", pb.LockRequest(name=b"busy"))
    calls = [begin(connect(), "Lock", pb.LockRequest(name=b"busy"))]
    wait_for_queue(member, "busy", 2)
    ended = threading.Event()

    def open_streams(channel):
        while not ended.wait(0.001):
            calls.append(begin(channel, "Observe", pb.LeaderRequest(name=b"nobody")))

    clients = [threading.Thread(target=open_streams, args=[connect()]) for _ in range(8)]
    at_end(ended.set)
    for client in clients:
        client.start()
    time.sleep(0.1)
    start = time.monotonic()
    member.stop()
    seconds = time.monotonic() - start
    ended.set()
    for client in clients:
        client.join()
    assert seconds <= 6, "the member has waited for its open streams, whose time limit is 7 s"
    assert not {f"{call.code().name} {call.details()}" for call in calls if call.code() != grpc.StatusCode.UNAVAILABLE}


def test_2000_clients_that_give_up_on_a_lock_cost_no_memory():
    flags = [
        "--snapshot-count=200",
        "--experimental-snapshot-catchup-entries=50",
        "--auto-compaction-mode=revision",
        "--auto-compaction-retention=50",
    ]
    (member,) = Cluster(["ours"], flags=flags).start().members
    # One lease holds the lock, and the other 100 wait for it. The first 500 requests only warm up the server.
    leases = [member.ask("LeaseGrant", pb.LeaseGrantRequest(TTL=1000)).ID for _ in range(101)]
    member.ask("Lock", pb.LockRequest(name=b"busy", lease=leases.pop()))
    time_out_on_lock(member, leases)
    before = memory(member)
    for _ in range(4):
        time_out_on_lock(member, leases)
    # Allow 1,000 KiB, or about 500 bytes per request. A sanitizer keeps freed memory for a while.
    assert SANITIZE or memory(member) - before <= 1000


def time_out_on_lock(member, leases):
    """Makes 500 lock requests that time out.

    Each batch of 500 gets a new connection, because the server limits how many calls can end early on one.
    """
    with member.direct_channel() as channel:
        lock = channel.unary_unary(METHODS["Lock"].path)
        for _ in range(5):
            calls = [
                lock.future(pb.LockRequest(name=b"busy", lease=lease).SerializeToString(), timeout=0.3)
                for lease in leases
            ]
            assert {call.code() for call in calls} == {grpc.StatusCode.DEADLINE_EXCEEDED}


def memory(member):
    """The private memory of a server in KiB, when it has finished its work."""
    time.sleep(1)
    with open(f"/proc/{member.pid}/status") as status:
        return next(int(line.split()[1]) for line in status if line.startswith("RssAnon"))


@pytest.mark.debug_build
def test_an_election_has_one_leader_at_a_time_and_an_observer_sees_them_in_order():
    """Six candidates compete while leaders of the cluster are killed.

    Then the second of two candidates leads when the first one resigns, and no one when its lease ends.
    """
    pool = ThreadPoolExecutor(2)
    observed = []
    # Its threads end when the cluster is closed.
    at_end(pool.shutdown)
    cluster = Cluster(["ours"] * 3).start()
    pool.submit(observe, cluster, observed)
    take_turns(cluster, Candidate)
    created = [key.create_revision for key in observed]
    assert created == sorted(created), "the observer sees an earlier leader again"
    member = cluster.leader()

    def wait_for_observer(*values):
        """Waits until these are the most recent values that the observer has seen."""
        wait_for(
            lambda: [key.value for key in observed[-len(values) :]] == list(values), f"an observer who sees {values}"
        )

    def ask(name, request, timeout=5):
        return retry(lambda: member.ask(name, request, timeout=timeout), name)

    # The first candidate wins, and the second queues up behind it.
    leases = [ask("LeaseGrant", pb.LeaseGrantRequest(TTL=60)).ID for _ in range(2)]
    first = ask("Campaign", pb.CampaignRequest(name=b"app", lease=leases[0], value=b"a"), timeout=30).leader
    wait_for_observer(b"a")
    second = pool.submit(ask, "Campaign", pb.CampaignRequest(name=b"app", lease=leases[1], value=b"b"), timeout=30)
    time.sleep(0.5)
    # The observer and the second candidate watch this key. They must still do so after any number of values.
    for _ in range(10):
        ask("Proclaim", pb.ProclaimRequest(leader=first, value=bytes(100_000)))
    first.lease = 0
    ask("Proclaim", pb.ProclaimRequest(leader=first, value=b"a2"))
    leader = ask("Leader", pb.LeaderRequest(name=b"app")).kv
    assert not second.done() and leader.value == b"a2", "there are two leaders"
    assert leader.lease not in (0, leases[0]), "a proclamation without a lease must get a new one"
    wait_for_observer(b"a2")

    # Resigning hands over to the second candidate. Revoking that one's lease leaves no leader.
    ask("Resign", pb.ResignRequest(leader=first))
    second.result()
    wait_for_observer(b"a2", b"b")
    expect_error(member, "Proclaim", pb.ProclaimRequest(leader=first, value=b"a3"), "election: not leader")
    ask("LeaseRevoke", pb.LeaseRevokeRequest(ID=leases[1]))
    expect_error(member, "Leader", pb.LeaderRequest(name=b"app"), "election: no leader")
    expect_error(member, "Resign", pb.ResignRequest(), '"leader" field must be provided')
    expect_error(member, "Campaign", pb.CampaignRequest(name=b"app", lease=5), "etcdserver: requested lease not found")
    expect_error(member, "Unlock", pb.UnlockRequest(), "etcdserver: key is not provided")


def observe(cluster, observed):
    """Observes an election at any member, until the cluster is closed.

    Adds the key of each leader, whenever it changes.
    """
    while members := cluster.running:
        with random.choice(members).channel() as channel:
            try:
                for raw in channel.unary_stream(METHODS["Observe"].path)(
                    pb.LeaderRequest(name=b"app").SerializeToString()
                ):
                    observed.append(METHODS["Observe"].response.FromString(raw).kv)
            except grpc.RpcError:
                time.sleep(0.1)  # the member has failed


def expect_error(member, name, request, text):
    """Checks that a request fails with this message, retrying while the member is unavailable."""

    def attempt():
        try:
            return member.ask(name, request)
        except grpc.RpcError as error:
            if error.code() == grpc.StatusCode.UNAVAILABLE:
                raise
            return error.code(), error.details()

    assert retry(attempt, name) == (grpc.StatusCode.UNKNOWN, text)
