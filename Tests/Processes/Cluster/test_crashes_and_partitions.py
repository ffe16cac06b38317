"""test_crashes_and_partitions.py: real clusters survive members that crash, hang or can't reach each other.

Tests with clients end with the checks in consistency.py: no acknowledged write was lost, all members have the same
data, each watcher received every event, and the history is linearizable. Most fault scenarios among our own members are
left to the simulator (Tests/Processes/WholeServer), which can try thousands in the same time.
"""

import math
import os
import socket
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

import grpc
import pytest

from harness.api import METHODS, pb
from harness.clients.flags import metric
from harness.faults.network import Network
from harness.faults.preloading import preload
from harness.members import PATIENCE, Cluster, retry, wait_for
from harness.servers import CHECKS_TIMING, program
from harness.workloads.load import REPLIES_PER_STEP, cluster_under_load

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("repeated_at_night")]

OURS = ["ours"] * 3
WATCHERS = "etcd_debugging_mvcc_watcher_total"
#: Additional seconds for a busy machine.
SLACK = PATIENCE / 30
TIMED_OUT = "etcdserver: request timed out"


def test_a_paused_leader_and_follower_continue_as_if_nothing_had_happened():
    with cluster_under_load(OURS) as (cluster, load):
        for member in (cluster.leader(), cluster.followers()[0]):
            member.pause()
            cluster.leader()
            load.wait_for_replies(REPLIES_PER_STEP)
            member.resume()
            load.wait_for_replies(REPLIES_PER_STEP)
        wait_for(lambda: counts_late_heartbeats(cluster.leader()), "a leader that counts its late heartbeats")
        load.finish()


def counts_late_heartbeats(leader):
    """Pauses a leader for four heartbeats, which is too short for an election."""
    leader.pause()
    time.sleep(0.4)
    leader.resume()
    time.sleep(0.2)
    return metric(leader, "etcd_server_heartbeat_send_failures_total") > 0


@pytest.mark.debug_build
@pytest.mark.both_builds
def test_partitions_lose_no_write():
    """Covers a leader that's isolated, can't send or can't receive, a disconnected follower, and slow links."""
    network = Network()
    never = math.inf
    faults = {
        "is isolated": network.isolate,
        "cannot send": lambda leader, others: network.delay(never, [leader], others),
        "cannot receive": lambda leader, others: network.delay(never, others, [leader]),
    }
    with cluster_under_load(OURS, network=network) as (cluster, load):
        for name, fault in faults.items():
            old = cluster.leader()
            others = [member for member in cluster.members if member is not old]
            fault(old, others)
            wait_for(lambda: cluster.leader(others) is not old, f"another leader, because the old one {name}")
            load.wait_for_replies(REPLIES_PER_STEP)
            network.heal()
            old.wait_until_ready()
        follower, other = cluster.followers()
        network.close_links([follower], [other, cluster.leader()])
        load.wait_for_replies(REPLIES_PER_STEP)
        network.heal()
        follower.wait_until_ready()
        network.delay(0.03, cluster.members, cluster.members)
        load.wait_for_replies(REPLIES_PER_STEP)
        network.heal()
        load.finish()


def test_members_on_different_continents_form_a_cluster():
    """Their first reply needs two round trips including the handshake, and takes more than a second."""
    cluster = Cluster(OURS, flags=["--election-timeout=3000"], network=Network())
    cluster.network.delay(0.3, cluster.members, cluster.members)
    cluster.start()


def test_a_member_without_a_majority_closes_the_connections_of_clients_that_gave_up():
    """If it ran out of file descriptors, it could no longer reach its peers."""
    member, *others = Cluster(OURS).members
    member.spawn()

    def connect():
        try:
            socket.create_connection(("127.0.0.1", member.client_port), 5).close()
            return True
        except ConnectionRefusedError:
            return False

    def descriptors():
        return len(os.listdir(f"/proc/{member.pid}/fd"))

    wait_for(connect, "a member that listens")
    time.sleep(1)

    # Open and close 300 connections. At most a tenth of them may still hold a descriptor afterward.
    before = descriptors()
    for _ in range(300):
        connect()
    time.sleep(0.2)
    assert descriptors() - before <= 30
    for other in others:
        other.spawn()
    member.wait_until_ready(PATIENCE)


def test_a_member_without_a_leader_stops_without_waiting_for_a_write():
    survivor, lost = Cluster(["ours"] * 2).start().members
    lost.kill()
    wait_for(
        lambda: (status := survivor.status()) and status.leader == 0, "a member that knows that there is no leader"
    )
    # An election could still succeed in this time.
    time.sleep(4)
    with ThreadPoolExecutor(1) as pool:
        put = pool.submit(survivor.ask, "Put", pb.PutRequest(key=b"a"), timeout=30)
        time.sleep(0.5)
        begin = time.monotonic()
        survivor.stop()
        seconds = time.monotonic() - begin
        assert isinstance(put.exception(), grpc.RpcError), "a write succeeded without a quorum"
    assert seconds <= 1 + SLACK


#: A library that sets the clock of a process back by an hour.
CLOCK_BEHIND = r"""
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
int clock_gettime(clockid_t clock, struct timespec *time) {
    int result = syscall(SYS_clock_gettime, clock, time);
    if (clock == CLOCK_REALTIME) time->tv_sec -= 3600;
    return result;
}
"""


@pytest.mark.etcd
@pytest.mark.compilers
def test_a_member_whose_clock_is_an_hour_late_works_and_logs_the_difference():
    # The members write their times in different formats.
    cluster = Cluster(["ours", "ours", "real"])
    late = cluster.members[0]
    preload(CLOCK_BEHIND, late)
    cluster.start().ask("Put", pb.PutRequest(key=b"a"))
    wait_for(
        lambda: late.tail(200).count("prober found high clock drift") == 2, "warnings about the clocks", PATIENCE / 2
    )


#: A library that makes SIGSTOP look like a suspended machine: the monotonic clock skips any gap of more than half a
#: second.
SUSPENDED = r"""
#include <pthread.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
int clock_gettime(clockid_t clock, struct timespec *time) {
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    static long long last, asleep;
    if (clock != CLOCK_MONOTONIC && clock != CLOCK_MONOTONIC_COARSE) return syscall(SYS_clock_gettime, clock, time);
    pthread_mutex_lock(&lock);
    syscall(SYS_clock_gettime, CLOCK_MONOTONIC, time);
    long long now = time->tv_sec * 1000000000LL + time->tv_nsec;
    if (last && now - last > 500000000) asleep += now - last;
    last = now;
    *time = (struct timespec){(now - asleep) / 1000000000, (now - asleep) % 1000000000};
    return pthread_mutex_unlock(&lock);
}
"""


@pytest.mark.compilers
def test_a_suspended_leader_that_wakes_up_without_a_network_does_not_renew_a_revoked_lease():
    cluster = Cluster(["ours"] * 3, network=Network())
    sleeper = cluster.members[0]
    preload(SUSPENDED, sleeper)
    lease = cluster.start().ask("LeaseGrant", pb.LeaseGrantRequest(TTL=600)).ID
    cluster.move_leader(sleeper)
    renewal = pb.LeaseKeepAliveRequest(ID=lease)
    assert retry(lambda: sleeper.ask("LeaseKeepAlive", renewal), "a renewal").TTL == 600

    sleeper.pause()
    cluster.network.isolate(sleeper, cluster.running)
    cluster.ask("LeaseRevoke", pb.LeaseRevokeRequest(ID=lease), already="etcdserver: requested lease not found")
    time.sleep(1)  # A leader may trust its last quorum check for one election timeout.
    sleeper.resume()
    with pytest.raises(grpc.RpcError):
        sleeper.ask("LeaseKeepAlive", renewal, timeout=1)


class Expected(NamedTuple):
    """How a member without a quorum must reply to a request, and after how many seconds."""

    #: The RPC's name.
    name: str
    request: object
    #: The acceptable gRPC status codes, and the exact error message.
    codes: tuple
    text: str
    earliest: float
    latest: float

    def delay(self, member):
        """Calls the member and checks its reply. Returns a message if the reply was late, and None otherwise."""
        begin = time.monotonic()
        code = "OK"
        text = ""
        try:
            if self.name in ("Watch", "LeaseKeepAlive", "Observe", "Lock"):
                read_while_there_is_a_leader(member, self.name, self.request)
            else:
                member.ask(self.name, self.request, timeout=30)
        except grpc.RpcError as error:
            code = error.code().name
            text = error.details()
        seconds = time.monotonic() - begin
        expected = f"{' or '.join(self.codes)} {self.text!r} after {self.earliest} to {self.latest} s"
        description = f"{self.name} ended after {seconds:.1f} s with {code} {text!r} instead of {expected}"
        assert code in self.codes and text == self.text and seconds >= self.earliest - 0.1, description
        return description if seconds > self.latest + SLACK else None


def read_while_there_is_a_leader(member, name, request):
    """Reads a stream with the `hasleader` metadata, which asks for an error when there's no leader."""
    ended = threading.Event()

    def requests():
        yield request.SerializeToString()
        ended.wait()

    with member.channel() as channel:
        try:
            list(channel.stream_stream(METHODS[name].path)(requests(), timeout=30, metadata=[("hasleader", "true")]))
        finally:
            ended.set()


def health_delay(member, limit):
    """Runs `etcdctl endpoint health` with a timeout. Returns a message if it overruns, and None otherwise."""
    begin = time.monotonic()
    result = subprocess.run(
        [program("etcdctl"), f"--endpoints={member.address}", f"--command-timeout={limit}s", "endpoint", "health"],
        capture_output=True,
        text=True,
    )
    seconds = time.monotonic() - begin
    assert "is unhealthy" in result.stderr, result.stdout
    return f"`etcdctl endpoint health` took {seconds:.1f} s instead of {limit} s" if seconds > limit + SLACK else None


@pytest.mark.benchmark
def test_a_member_without_a_quorum_replies_like_etcd_and_recovers_when_another_returns():
    with cluster_under_load(OURS) as (cluster, load):
        delays = lose_quorum(cluster, load)
        load.finish()
    if CHECKS_TIMING:
        assert not delays


def lose_quorum(cluster, load):
    """Kills two members, checks the survivor's replies and restarts them. Returns a message per late reply."""
    read = pb.RangeRequest(key=b"marker")
    add = pb.MemberAddRequest(peerURLs=["http://127.0.0.1:1"])
    watch = pb.WatchRequest(create_request=pb.WatchCreateRequest(key=b"nothing"))
    # The replies to requests sent after the leader is gone. 7 s is the server's request timeout.
    expected = [
        # etcd 3.6 changed the code of this error.
        Expected(
            "Put", pb.PutRequest(key=b"rejected"), ("UNKNOWN", "DEADLINE_EXCEEDED"), "context deadline exceeded", 7, 7
        ),
        # A read waits for the reads before it, which can take as long.
        Expected("Range", read, ("UNAVAILABLE",), TIMED_OUT, 7, 14),
        Expected("Range", pb.RangeRequest(key=b"marker", serializable=True), ("OK",), "", 0, 0),
        Expected("MemberAdd", add, ("UNAVAILABLE",), "etcdserver: unhealthy cluster", 0, 0),
        *(
            Expected(name, request, ("UNAVAILABLE",), "etcdserver: no leader", 0, 0)
            for name, request in (
                ("Watch", watch),
                ("Observe", pb.LeaderRequest(name=b"nobody")),
                ("Lock", pb.LockRequest(name=b"nothing")),
            )
        ),
    ]
    load.wait_for_replies(REPLIES_PER_STEP)
    survivor, *lost = cluster.members
    lease = retry(lambda: survivor.ask("LeaseGrant", pb.LeaseGrantRequest(TTL=100)), "a lease").ID
    # After one to two election timeouts, there is no leader. After three more, these streams are cancelled.
    streams = [
        Expected(name, request, ("UNAVAILABLE",), "etcdserver: no leader", 3, 5)
        for name, request in (
            ("LeaseKeepAlive", pb.LeaseKeepAliveRequest(ID=lease)),
            ("Observe", pb.LeaderRequest(name=b"nobody")),
            ("Watch", watch),
        )
    ]
    with ThreadPoolExecutor(len(expected) + len(streams) + 1) as pool:
        # Open the streams while there's still a leader, and send the other requests once there isn't.
        watchers = metric(survivor, WATCHERS)
        calls = [pool.submit(stream.delay, survivor) for stream in streams]
        wait_for(lambda: metric(survivor, WATCHERS) >= watchers + 2, "the watcher and the observer")
        for member in lost:
            member.kill()
        wait_for(
            lambda: (status := survivor.status()) and status.leader == 0, "a member that knows that there is no leader"
        )
        calls += [pool.submit(expectation.delay, survivor) for expectation in expected] + [
            pool.submit(health_delay, survivor, 4)
        ]
        delays = [delay for call in calls if (delay := call.result())]
    # HTTP clients ask for the same behavior with a header.
    body = '{"create_request":{"key":"YQ=="}}'
    over_http = ["curl", "-sm", "20", "-H", "Grpc-Metadata-hasleader: true", "-d", body, f"{survivor.address}/v3/watch"]
    assert "etcdserver: no leader" in subprocess.run(over_http, capture_output=True, text=True).stdout
    lost[0].spawn()
    load.wait_for_replies(REPLIES_PER_STEP)
    lost[1].spawn()
    for member in lost:
        member.wait_until_ready()
    return delays
