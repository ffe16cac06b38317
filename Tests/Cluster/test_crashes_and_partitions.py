"""test_crashes_and_partitions.py: scenarios in which members crash, hang, or cannot reach each other."""
import math
import os
import socket
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

import grpc

from harness.api import METHODS, pb
from harness.load import SOME, cluster_under_load
from harness.members import PATIENCE, Cluster, retry, wait_for
from harness.network import Network
from harness.results import JUDGES_TIMES, Wrong
from harness.servers import PROGRAMS, work_directory
from server_flags import metric

def crash_and_recover(cluster, load, members):
    for member in members:
        member.kill()
    load.wait_for_replies(SOME)
    for member in members:
        member.spawn()
    for member in members:
        member.wait_until_ready()
    load.wait_for_replies(SOME)


def pauses(options):
    """A leader and a follower stop for a while (SIGSTOP), and then continue as if nothing had happened."""
    with cluster_under_load(options.kinds(3)) as (cluster, load):
        for member in (cluster.leader(), cluster.followers()[0]):
            member.pause()
            cluster.leader()
            load.wait_for_replies(SOME)
            member.resume()
            load.wait_for_replies(SOME)
        wait_for(lambda: counts_late_heartbeats(cluster.leader()), "a leader that counts its late heartbeats")
        return load.finish()


def counts_late_heartbeats(leader):
    """Pauses a leader for four heartbeats, which is too short for an election."""
    leader.pause()
    time.sleep(0.4)
    leader.resume()
    time.sleep(0.2)
    return metric(leader, "etcd_server_heartbeat_send_failures_total") > 0


def partitions(options):
    """The leader is isolated, cannot send, or cannot receive; a follower loses its connections; all messages are slow."""
    network, never = Network(), math.inf
    faults = {
        "is isolated": network.isolate,
        "cannot send": lambda leader, others: network.delay(never, [leader], others),
        "cannot receive": lambda leader, others: network.delay(never, others, [leader]),
    }
    with cluster_under_load(options.kinds(3), network=network) as (cluster, load):
        for name, fault in faults.items():
            old = cluster.leader()
            others = [member for member in cluster.members if member is not old]
            fault(old, others)
            wait_for(lambda: cluster.leader(others) is not old, f"another leader, because the old one {name}")
            load.wait_for_replies(SOME)
            network.heal()
            old.wait_until_ready()
        follower, other = cluster.followers()
        network.close_links([follower], [other, cluster.leader()])
        load.wait_for_replies(SOME)
        network.heal()
        follower.wait_until_ready()
        network.delay(0.03, cluster.members, cluster.members)
        load.wait_for_replies(SOME)
        network.heal()
        return load.finish()


def distant(options):
    """The members of a new cluster are on different continents. Their first reply needs several round trips with TLS, and takes more
    than a second."""
    cluster = Cluster(options.kinds(3), flags=["--election-timeout=3000"], network=Network())
    try:
        # Only requests for information are this slow. The proxies do not know which member sends them.
        for member in cluster.members:
            cluster.network.delays |= {(None, member.advertised_port): 0.6, (member.advertised_port, None): 0.6}
        begin = time.monotonic()
        cluster.start()
        return f"it served clients after {time.monotonic() - begin:.1f} s"
    finally:
        cluster.close()


def early_clients(options):
    """Clients connect to a member that has no majority yet, and give up. It must not keep their connections: without a free file
    descriptor, it could not reach the others any more."""
    cluster = Cluster(options.kinds(3))
    try:
        member = cluster.members[0].spawn()

        def connect():
            try:
                socket.create_connection(("127.0.0.1", member.client_port), 5).close()
                return True
            except ConnectionRefusedError:
                return False
        wait_for(connect, "a member that listens")
        time.sleep(1)
        count = lambda: len(os.listdir(f"/proc/{member.pid}/fd"))
        before = count()
        for _ in range(300):
            connect()
        time.sleep(0.2)
        if (kept := count() - before) > 30:
            raise AssertionError(f"300 clients that gave up cost {kept} file descriptors")
        for other in cluster.members[1:]:
            other.spawn()
        member.wait_until_ready(PATIENCE)
        return f"300 clients that gave up cost {kept} file descriptors"
    finally:
        cluster.close()


def health_delay(member, limit):
    """Runs `etcdctl endpoint health` with a time limit. Returns a text if it takes longer, and None otherwise."""
    program = os.path.join(os.path.dirname(PROGRAMS["ours"]), "etcdctl")
    begin = time.monotonic()
    done = subprocess.run([program, f"--endpoints={member.address}", f"--command-timeout={limit}s", "endpoint", "health"],
                          capture_output=True, text=True)
    seconds = time.monotonic() - begin
    if "is unhealthy" not in done.stderr:
        raise AssertionError(f"the health of a member without a majority is {done.stdout}{done.stderr}")
    return f"`etcdctl endpoint health` took {seconds:.1f} s instead of {limit} s" if seconds > limit + SLACK else None


def lonely_stop(options):
    """The last running member is stopped while a client waits for a write. Without a leader, the member does not wait for it."""
    cluster = Cluster(options.kinds(2)).start()
    try:
        left, lost = cluster.members
        lost.kill()
        wait_for(lambda: (status := left.status()) and status.leader == 0, "a member that knows that there is no leader")
        # An election could still succeed in this time.
        time.sleep(4)
        with ThreadPoolExecutor(1) as pool:
            put = pool.submit(left.ask, "Put", pb.PutRequest(key=b"a"), timeout=30)
            time.sleep(0.5)
            begin = time.monotonic()
            left.stop()
            seconds = time.monotonic() - begin
            if not isinstance(put.exception(), grpc.RpcError):
                raise AssertionError("a write succeeded without a quorum")
        if seconds > 1 + SLACK:
            raise AssertionError(f"a member without a leader ended {seconds:.1f} s after SIGTERM")
        return f"it ended after {seconds:.1f} s"
    finally:
        cluster.close()


#: A library that sets the clock of a process back by an hour.
LATE = r"""
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
int clock_gettime(clockid_t clock, struct timespec *time) {
    int result = syscall(SYS_clock_gettime, clock, time);
    if (clock == CLOCK_REALTIME) time->tv_sec -= 3600;
    return result;
}
"""


def clocks(options):
    """The clock of one member is an hour late. The cluster works, and the member logs the difference to each of the others."""
    library = os.path.join(work_directory(), "late.so")
    subprocess.run(["clang", "-D_GNU_SOURCE", "-shared", "-fPIC", "-x", "c", "-", "-o", library], input=LATE, text=True, check=True)
    # The members write their times in different formats.
    cluster = Cluster(["ours", "ours", "real"])
    try:
        late, *others = cluster.members
        preloaded = os.environ.get("LD_PRELOAD", "")
        os.environ["LD_PRELOAD"] = f"{preloaded} {library}"
        late.spawn()
        os.environ["LD_PRELOAD"] = preloaded
        for member in others:
            member.spawn()
        for member in cluster.members:
            member.wait_until_ready()
        cluster.ask("Put", pb.PutRequest(key=b"a"))
        wait_for(lambda: late.tail(200).count("prober found high clock drift") == 2, "warnings about the clocks", PATIENCE / 2)
        return "the cluster works, and two warnings were logged"
    finally:
        cluster.close()


class Expected(NamedTuple):
    """What a member without a majority must reply, and after how many seconds."""
    name: str
    request: object
    codes: tuple
    text: str
    earliest: float
    latest: float

    def delay(self, member):
        """Calls the member. Returns None if the reply is as expected, and a text if it is only too late."""
        begin = time.monotonic()
        code, text = "OK", ""
        try:
            if self.name in ("Watch", "LeaseKeepAlive", "Observe", "Lock"):
                read_while_there_is_a_leader(member, self.name, self.request)
            else:
                member.ask(self.name, self.request, timeout=30)
        except grpc.RpcError as error:
            code, text = error.code().name, error.details()
        seconds = time.monotonic() - begin
        wanted = f"{' or '.join(self.codes)} {self.text!r} after {self.earliest} to {self.latest} s"
        found = f"{self.name} ended after {seconds:.1f} s with {code} {text!r} instead of {wanted}"
        if code not in self.codes or text != self.text or seconds < self.earliest - 0.1:
            raise AssertionError(found)
        return found if seconds > self.latest + SLACK else None


def read_while_there_is_a_leader(member, name, request):
    """Reads a stream with the metadata of clients that want an error when there is no leader."""
    ended = threading.Event()

    def requests():
        yield request.SerializeToString()
        ended.wait()
    try:
        stream = member.channel().stream_stream(METHODS[name].path)
        for _ in stream(requests(), timeout=30, metadata=[("hasleader", "true")]):
            pass
    finally:
        ended.set()


WATCHERS = "etcd_debugging_mvcc_watcher_total"
#: Additional seconds for a busy machine.
SLACK = PATIENCE / 30
TIMED_OUT = "etcdserver: request timed out"


def quorum(options):
    """Two of three members crash. The third one must reply like etcd 3.5, and the cluster must recover when one returns."""
    with cluster_under_load(options.kinds(3)) as (cluster, load):
        if (delays := lose_quorum(cluster, load)) and JUDGES_TIMES:
            raise AssertionError("; ".join(delays))
        return load.finish()


def lose_quorum(cluster, load):
    """Returns the replies that were late."""
    key = pb.RangeRequest(key=b"marker")
    add = pb.MemberAddRequest(peerURLs=["http://127.0.0.1:1"])
    watch = pb.WatchRequest(create_request=pb.WatchCreateRequest(key=b"nothing"))
    expected = [
        # etcd 3.6 changed the code of this error.
        Expected("Put", pb.PutRequest(key=b"rejected"), ("UNKNOWN", "DEADLINE_EXCEEDED"), "context deadline exceeded", 7, 7),
        # A read waits for the reads before it, which can take as long.
        Expected("Range", key, ("UNAVAILABLE",), TIMED_OUT, 7, 14),
        Expected("Range", pb.RangeRequest(key=b"marker", serializable=True), ("OK",), "", 0, 0),
        Expected("MemberAdd", add, ("UNAVAILABLE",), "etcdserver: unhealthy cluster", 0, 0),
        *(Expected(name, request, ("UNAVAILABLE",), "etcdserver: no leader", 0, 0) for name, request in (
            ("Watch", watch), ("Observe", pb.LeaderRequest(name=b"nobody")), ("Lock", pb.LockRequest(name=b"nothing")))),
    ]
    load.wait_for_replies(SOME)
    left, *lost = cluster.members
    lease = retry(lambda: left.ask("LeaseGrant", pb.LeaseGrantRequest(TTL=100)), "a lease").ID
    # After one to two election timeouts, there is no leader. After three more, these streams are cancelled.
    streams = [Expected(name, request, ("UNAVAILABLE",), "etcdserver: no leader", 3, 5) for name, request in (
        ("LeaseKeepAlive", pb.LeaseKeepAliveRequest(ID=lease)), ("Observe", pb.LeaderRequest(name=b"nobody")), ("Watch", watch))]
    with ThreadPoolExecutor(len(expected) + len(streams) + 1) as pool:
        watchers = metric(left, WATCHERS)
        calls = [pool.submit(stream.delay, left) for stream in streams]
        wait_for(lambda: metric(left, WATCHERS) >= watchers + 2, "the watcher and the observer")
        for member in lost:
            member.kill()
        wait_for(lambda: (status := left.status()) and status.leader == 0, "a member that knows that there is no leader")
        calls += [pool.submit(one.delay, left) for one in expected] + [pool.submit(health_delay, left, 4)]
        delays = [delay for call in calls if (delay := call.result())]
    lost[0].spawn()
    load.wait_for_replies(SOME)
    lost[1].spawn()
    for member in lost:
        member.wait_until_ready()
    return delays
