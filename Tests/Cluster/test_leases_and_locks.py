"""test_leases_and_locks.py: scenarios in which clients hold leases, locks and elections while members fail.

A client can rely on a lease until its TTL has passed since it sent the last successful renewal. No server may delete the
lease's key earlier, whichever member leads, and the leader must delete the key soon after.
"""
import base64
import http.client
import json
import queue
import random
import threading
import time

import grpc

from harness.api import METHODS, pb
from harness.members import PATIENCE, Cluster, retry, wait_for
from harness.servers import SANITIZE

#: How many seconds after its time a lease may end if the leader does not change, on a busy machine.
LATE = 3
ELECTION = 1


class Holder(threading.Thread):
    """A client that renews a lease at any member until `stop`."""

    def __init__(self, cluster, ttl, key):
        super().__init__(daemon=True)
        self.cluster, self.ttl, self.key = cluster, ttl, key
        self.stopping = False
        self.renewals = 0
        self.error = None
        begin = time.monotonic()
        self.lease = retry(lambda: self.any().ask("LeaseGrant", pb.LeaseGrantRequest(TTL=ttl)), "a lease").ID
        self.alive_until = begin + ttl
        retry(lambda: self.any().ask("Put", pb.PutRequest(key=key, lease=self.lease)), "a key with a lease")

    def any(self):
        return random.choice(self.cluster.running)

    def run(self):
        while not self.stopping and not self.error:
            begin = time.monotonic()
            try:
                reply = self.any().ask("LeaseKeepAlive", pb.LeaseKeepAliveRequest(ID=self.lease), timeout=2)
                if reply.TTL:
                    self.alive_until = begin + reply.TTL
                    self.renewals += 1
                elif begin < self.alive_until:
                    self.error = f"lease {self.lease:x} ended {self.alive_until - begin:.1f} s too early"
            except grpc.RpcError:
                pass  # the member has failed, or has no leader
            time.sleep(0.2)

    def stop(self):
        """Stops renewing. Returns when the client can no longer rely on the lease."""
        self.stopping = True
        self.join()
        return self.alive_until

    def exists(self):
        reply = retry(lambda: self.any().ask("Range", pb.RangeRequest(key=self.key)), "a read")
        return reply.count > 0


def leases(options):
    """Clients renew leases at all members while leaders crash and pause. None ends too early, and all end when renewals stop."""
    cluster = Cluster(options.kinds(3))
    try:
        cluster.start()
        holders = [Holder(cluster, ttl, b"held/%d" % number) for number, ttl in enumerate((8, 8, 9, 10))]
        for holder in holders:
            holder.start()
        old = cluster.leader()
        old.kill()
        cluster.leader()
        time.sleep(4)
        old.spawn()
        old.wait_until_ready()
        # By the clock of this leader, all leases expire while it is paused. etcd 3.5.16 sometimes revokes them when it continues.
        if ours := [member for member in cluster.running if member.kind == "ours"]:
            cluster.move_leader(ours[0])
        old = cluster.leader()
        old.pause()
        cluster.leader()
        time.sleep(12)
        old.resume()
        time.sleep(2)
        if errors := [holder.error for holder in holders if holder.error]:
            raise AssertionError("; ".join(errors))
        for holder in holders:
            if not holder.exists():
                raise AssertionError(f"the key {holder.key} is gone, although its lease was renewed {holder.renewals} times")
        term = cluster.ask("Status").raftTerm
        ends = {holder: holder.stop() for holder in holders}
        gone = {}
        def watch():
            for holder in holders:
                if holder not in gone and not holder.exists():
                    gone[holder] = time.monotonic()
            return len(gone) == len(holders)
        wait_for(watch, "the end of all leases")
        late = [gone[holder] - ends[holder] for holder in holders]
        # After an election, which a busy machine can cause, each lease gets its whole time again.
        extension = 0 if cluster.ask("Status").raftTerm == term else max(holder.ttl for holder in holders)
        if min(late) < 0 or max(late) > LATE + ELECTION + extension:
            raise AssertionError(f"the leases ended {', '.join(f'{one:.1f}' for one in late)} s after their time")
        return f"{sum(holder.renewals for holder in holders)} renewals; the leases ended {min(late):.1f} to {max(late):.1f} s after their time"
    finally:
        cluster.close()


class Worker(threading.Thread):
    """A client that needs a lock to change a counter, which is read and written in two steps."""

    def __init__(self, cluster, turns):
        super().__init__(daemon=True)
        self.cluster, self.turns = cluster, turns
        self.holder = Holder(cluster, 10, b"worker/%d" % id(self))
        self.holder.start()
        self.done = 0
        self.stopping = False
        self.error = None

    def ask(self, name, request, timeout=20):
        return retry(lambda: self.holder.any().ask(name, request, timeout=timeout), name)

    def run(self):
        try:
            while not self.stopping:
                self.turn()
        except AssertionError as error:
            self.error = str(error)

    def turn(self):
        key = self.ask("Lock", pb.LockRequest(name=b"counter", lease=self.holder.lease)).key
        begin = time.monotonic()
        pairs = self.ask("Range", pb.RangeRequest(key=b"count")).kvs
        count = int(pairs[0].value) if pairs else 0
        self.ask("Put", pb.PutRequest(key=b"count", value=b"%d" % (count + 1)))
        self.turns.put((begin, time.monotonic()))
        self.done += 1
        self.ask("Unlock", pb.UnlockRequest(key=key))


class Candidate(Worker):
    """A client that wants to lead an election. Its turn begins and ends with the revisions at which it has proclaimed a value."""

    def turn(self):
        leader = self.ask("Campaign", pb.CampaignRequest(name=b"app", lease=self.holder.lease)).leader
        begin, end = (self.proclaim(leader, value) for value in (b"first", b"last"))
        if begin and end:
            self.turns.put((begin, end))
            self.done += 1
        self.ask("Resign", pb.ResignRequest(leader=leader))

    def proclaim(self, leader, value):
        """Returns the revision, or None if this client does not lead. If an attempt to campaign fails, the server deletes the
        client's key, perhaps only after the next attempt."""
        def attempt():
            try:
                return self.holder.any().ask("Proclaim", pb.ProclaimRequest(leader=leader, value=value), timeout=20)
            except grpc.RpcError as error:
                if error.details() == "election: not leader":
                    return pb.ProclaimResponse()
                raise
        return retry(attempt, "Proclaim").header.revision or None


def wait_for_turns(clients, what):
    """Waits until each client has had three more turns."""
    least = {client: client.done + 3 for client in clients}

    def all_had_it():
        if errors := [error for client in clients if (error := client.error or client.holder.error)]:
            raise AssertionError("; ".join(errors))
        return all(client.done >= least[client] for client in clients)
    wait_for(all_had_it, what)


def take_turns(cluster, kind, failures=2):
    """Six clients compete while leaders of the cluster are killed. Each of them gets its turn, and two never have it at the same
    time. Returns the begin and the end of each turn."""
    turns = queue.Queue()
    clients = [kind(cluster, turns) for _ in range(6)]
    for client in clients:
        client.start()
    wait_for_turns(clients, "a turn of every client")
    for _ in range(failures):
        old = cluster.leader()
        old.kill()
        cluster.leader()
        wait_for_turns(clients, "a turn of every client after a failure")
        old.spawn()
        old.wait_until_ready()
        wait_for_turns(clients, "a turn of every client after a recovery")
    for client in clients:
        client.stopping = True
    for client in clients:
        client.join()
        client.holder.stop()
    turns = sorted(turns.get() for _ in range(turns.qsize()))
    for one, other in zip(turns, turns[1:]):
        if other[0] < one[1]:
            raise AssertionError(f"two clients had their turn at the same time: from {one[0]} to {one[1]}, and from {other[0]} to {other[1]}")
    return turns


def locks(options):
    """Six clients compete for a lock while leaders are killed. Two never have it at the same time, and each of them gets it."""
    cluster = Cluster(options.kinds(3))
    try:
        turns = take_turns(cluster.start(), Worker)
        count = int(cluster.leader().ask("Range", pb.RangeRequest(key=b"count")).kvs[0].value)
        if count != len(turns):
            raise AssertionError(f"the counter is {count} after {len(turns)} changes")
        give_up(cluster.members[-1])
        shut_down(cluster.members[-1])
        return f"{count} changes by six clients, one after the other"
    finally:
        cluster.close()


def wait_for_queue(member, name, length, patience=PATIENCE):
    """Waits until this many clients have a lock or wait for it."""
    keys = pb.RangeRequest(key=f"{name}/".encode(), range_end=f"{name}0".encode())
    wait_for(lambda: member.ask("Range", keys).count == length, f"{length} clients in the queue for the lock `{name}`", patience)


def give_up(member):
    """A client waits for a lock through the JSON gateway, and closes its connection, and so does a candidate. Afterwards, they must not
    be in the queue: they would get the lock or lead, and never give that up."""
    for call, path, name in (("Lock", "/v3/lock/lock", "left"), ("Campaign", "/v3/election/campaign", "withdrawn")):
        member.ask(call, METHODS[call].request(name=name.encode()))
        connection = http.client.HTTPConnection("127.0.0.1", member.client_port)
        connection.request("POST", path, json.dumps({"name": base64.b64encode(name.encode()).decode()}))
        wait_for_queue(member, name, 2)
        connection.close()
        wait_for_queue(member, name, 1, patience=20)  # its lease ends after 60 s


def abandoned_locks(options):
    """Thousands of clients wait for a lock until their deadline. The server's memory does not grow."""
    cluster = Cluster(["ours"], flags=["--snapshot-count=200", "--experimental-snapshot-catchup-entries=50",
                                       "--auto-compaction-mode=revision", "--auto-compaction-retention=50"])
    try:
        member = cluster.start().members[0]
        leases = [member.ask("LeaseGrant", pb.LeaseGrantRequest(TTL=1000)).ID for _ in range(101)]
        member.ask("Lock", pb.LockRequest(name=b"busy", lease=leases.pop()))
        wait_in_vain(member, leases)
        before = memory(member)
        for _ in range(4):
            wait_in_vain(member, leases)
        growth = memory(member) - before
        # A sanitizer keeps freed memory for a while.
        if growth > 1000 and not SANITIZE:
            raise AssertionError(f"2000 clients that gave up cost {growth} KiB")
        return f"2000 clients that gave up cost {growth} KiB"
    finally:
        cluster.close()


def wait_in_vain(member, leases):
    """500 clients wait for the lock. They share a connection, but not for long: the server limits how many calls end early on one."""
    with member.direct_channel() as channel:
        lock = channel.unary_unary(METHODS["Lock"].path)
        for _ in range(5):
            calls = [lock.future(pb.LockRequest(name=b"busy", lease=lease).SerializeToString(), timeout=0.3) for lease in leases]
            if any(call.code() != grpc.StatusCode.DEADLINE_EXCEEDED for call in calls):
                raise AssertionError("a client did not wait for the lock until its deadline")


def memory(member):
    """The private memory of a server in KiB, when it has finished its work."""
    time.sleep(1)
    with open(f"/proc/{member.pid}/status") as status:
        return next(int(line.split()[1]) for line in status if line.startswith("RssAnon"))


def shut_down(member):
    """A member is shut down while a client waits for a lock, and others open one stream after the other. The member does not wait for
    them, and their errors say that they can continue at another one."""
    def begin(channel, name, request):
        return channel.unary_stream(METHODS[name].path)(request.SerializeToString())

    member.ask("Lock", pb.LockRequest(name=b"busy"))
    calls = [begin(member.channel(), "Lock", pb.LockRequest(name=b"busy"))]
    wait_for_queue(member, "busy", 2)
    ended = threading.Event()

    def observe(channel):
        while not ended.wait(0.001):
            calls.append(begin(channel, "Observe", pb.LeaderRequest(name=b"nobody")))
    clients = [threading.Thread(target=observe, args=[member.channel()]) for _ in range(8)]
    for client in clients:
        client.start()
    time.sleep(0.1)
    start = time.monotonic()
    member.stop()
    seconds = time.monotonic() - start
    ended.set()
    for client in clients:
        client.join()
    if seconds > 6:  # the time limit for open requests is 7 s
        raise AssertionError(f"a member with open streams needed {seconds:.1f} s to end")
    if errors := {f"{call.code().name} {call.details()}" for call in calls if call.code() != grpc.StatusCode.UNAVAILABLE}:
        raise AssertionError(f"when a member was shut down, calls ended with {errors}")


def elections(options):
    """Six candidates compete while leaders of the cluster are killed. Two never lead at the same time, and an observer sees the
    leaders in their order. Then the second of two candidates leads when the first one resigns, and no one when its lease ends."""
    cluster = Cluster(options.kinds(3))
    try:
        cluster.start()
        observed = []
        threading.Thread(target=observe, args=(cluster, observed), daemon=True).start()
        turns = take_turns(cluster, Candidate)
        created = [key.create_revision for key in observed]
        if created != sorted(created):
            raise AssertionError(f"the observer sees an earlier leader again: {created}")

        def wait_for_observer(*values):
            wait_for(lambda: [key.value for key in observed[-len(values):]] == list(values), f"an observer who sees {values}")
        member = cluster.leader()

        def ask(name, request, timeout=5):
            return retry(lambda: member.ask(name, request, timeout=timeout), name)
        leases = [ask("LeaseGrant", pb.LeaseGrantRequest(TTL=60)).ID for _ in range(2)]
        first = ask("Campaign", pb.CampaignRequest(name=b"app", lease=leases[0], value=b"a"), timeout=30).leader
        wait_for_observer(b"a")
        result = []
        waiting = threading.Thread(target=lambda: result.append(
            ask("Campaign", pb.CampaignRequest(name=b"app", lease=leases[1], value=b"b"), timeout=30).leader))
        waiting.start()
        time.sleep(0.5)
        # The observer and the second candidate watch this key. They must still do so after any number of values.
        for _ in range(10):
            ask("Proclaim", pb.ProclaimRequest(leader=first, value=bytes(100_000)))
        first.lease = 0
        ask("Proclaim", pb.ProclaimRequest(leader=first, value=b"a2"))
        leader = ask("Leader", pb.LeaderRequest(name=b"app")).kv
        if result or leader.value != b"a2":
            raise AssertionError(f"there are two leaders: {result}")
        if leader.lease in (0, leases[0]):
            raise AssertionError(f"after a proclamation without a lease, the leader has the lease {leader.lease:x} instead of a new one")
        wait_for_observer(b"a2")
        ask("Resign", pb.ResignRequest(leader=first))
        waiting.join()
        wait_for_observer(b"a2", b"b")
        expect_error(member, "Proclaim", pb.ProclaimRequest(leader=first, value=b"a3"), "election: not leader")
        ask("LeaseRevoke", pb.LeaseRevokeRequest(ID=leases[1]))
        expect_error(member, "Leader", pb.LeaderRequest(name=b"app"), "election: no leader")
        expect_error(member, "Resign", pb.ResignRequest(), '"leader" field must be provided')
        expect_error(member, "Campaign", pb.CampaignRequest(name=b"app", lease=5), "etcdserver: requested lease not found")
        expect_error(member, "Unlock", pb.UnlockRequest(), "etcdserver: key is not provided")
        return f"{len(turns)} leaders, one after the other; the observer saw {len(set(created))} of them, and then a, a2 and b"
    finally:
        cluster.close()


def observe(cluster, observed):
    """Observes an election at any member, until the cluster is closed. Adds the key of each leader, whenever it changes."""
    while members := cluster.running:
        call = random.choice(members).channel().unary_stream(METHODS["Observe"].path)
        try:
            for raw in call(pb.LeaderRequest(name=b"app").SerializeToString()):
                observed.append(METHODS["Observe"].response.FromString(raw).kv)
        except grpc.RpcError:
            time.sleep(0.1)  # the member has failed


def expect_error(member, name, request, text):
    def attempt():
        try:
            return member.ask(name, request)
        except grpc.RpcError as error:
            if error.code() == grpc.StatusCode.UNAVAILABLE:
                raise
            return error.code(), error.details()
    reply = retry(attempt, name)
    if reply != (grpc.StatusCode.UNKNOWN, text):
        raise AssertionError(f"{name} should fail with {text!r}: {reply}")
