"""competing_clients.py: clients that renew a lease, or compete for a lock or in an election, while members fail."""

import queue
import random
import threading
import time

import grpc

from harness.api import pb
from harness.members import retry, wait_for
from harness.servers import at_end


class Holder(threading.Thread):
    """A client that renews a lease at any member until `stop`."""

    def __init__(self, cluster, ttl, key):
        super().__init__(daemon=True)
        self.cluster = cluster
        self.ttl = ttl
        self.key = key
        self.stopping = False
        self.renewals = 0
        #: Set if the cluster expires the lease too early.
        self.error = None
        begin = time.monotonic()
        self.lease = retry(lambda: self.random_member().ask("LeaseGrant", pb.LeaseGrantRequest(TTL=ttl)), "a lease").ID
        #: The lease can't expire before this time. It counts from when the request was sent, not from the reply.
        self.alive_until = begin + ttl
        retry(lambda: self.random_member().ask("Put", pb.PutRequest(key=key, lease=self.lease)), "a key with a lease")
        self.start()
        at_end(self.stop)

    def random_member(self):
        return random.choice(self.cluster.running)

    def run(self):
        while not self.stopping and not self.error:
            begin = time.monotonic()
            try:
                reply = self.random_member().ask("LeaseKeepAlive", pb.LeaseKeepAliveRequest(ID=self.lease), timeout=2)
                # A TTL of 0 means that the lease no longer exists.
                if reply.TTL:
                    self.alive_until = begin + reply.TTL
                    self.renewals += 1
                elif begin < self.alive_until:
                    self.error = f"lease {self.lease:x} ended {self.alive_until - begin:.1f} s too early"
            except grpc.RpcError:
                pass  # the member has failed, or has no leader
            time.sleep(0.2)

    def stop(self):
        """Stops renewing. Returns the time until which the client can rely on the lease."""
        self.stopping = True
        self.join()
        return self.alive_until

    def exists(self):
        """Whether the key attached to the lease still exists."""
        reply = retry(lambda: self.random_member().ask("Range", pb.RangeRequest(key=self.key)), "a read")
        return reply.count > 0


class Worker(threading.Thread):
    """A client that increments a counter with a separate read and write, which is only safe under the lock."""

    def __init__(self, cluster, turns):
        super().__init__(daemon=True)
        self.cluster = cluster
        #: A queue shared by all clients, which receives the start and end of each turn.
        self.turns = turns
        self.holder = Holder(cluster, 10, b"worker/%d" % id(self))
        #: The number of completed turns.
        self.done = 0
        self.stopping = False
        self.error = None
        self.start()
        at_end(self.stop)

    def ask(self, name, request, timeout=20):
        return retry(lambda: self.holder.random_member().ask(name, request, timeout=timeout), name)

    def run(self):
        try:
            while not self.stopping:
                self.turn()
        except AssertionError as error:
            self.error = str(error)

    def stop(self):
        self.stopping = True
        self.join()
        self.holder.stop()

    def turn(self):
        """Acquires the lock, increments the counter, records when it held the lock, and releases it."""
        key = self.ask("Lock", pb.LockRequest(name=b"counter", lease=self.holder.lease)).key
        begin = time.monotonic()
        pairs = self.ask("Range", pb.RangeRequest(key=b"count")).kvs
        count = int(pairs[0].value) if pairs else 0
        self.ask("Put", pb.PutRequest(key=b"count", value=b"%d" % (count + 1)))
        self.turns.put((begin, time.monotonic()))
        self.done += 1
        self.ask("Unlock", pb.UnlockRequest(key=key))


class Candidate(Worker):
    """A client that campaigns in an election. Its turn is the revision range between its two proclamations."""

    def turn(self):
        leader = self.ask("Campaign", pb.CampaignRequest(name=b"app", lease=self.holder.lease)).leader
        begin, end = (self.proclaim(leader, value) for value in (b"first", b"last"))
        if begin and end:
            self.turns.put((begin, end))
            self.done += 1
        self.ask("Resign", pb.ResignRequest(leader=leader))

    def proclaim(self, leader, value):
        """Returns the revision, or None if this client does not lead.

        If an attempt to campaign fails, the server deletes the client's key, perhaps only after the next attempt.
        """

        def attempt():
            try:
                return self.holder.random_member().ask(
                    "Proclaim", pb.ProclaimRequest(leader=leader, value=value), timeout=20
                )
            except grpc.RpcError as error:
                if error.details() == "election: not leader":
                    return pb.ProclaimResponse()
                raise

        return retry(attempt, "Proclaim").header.revision or None


def wait_for_turns(clients, what):
    """Waits until each client has had three more turns."""
    targets = {client: client.done + 3 for client in clients}

    def all_had_turns():
        errors = [error for client in clients if (error := client.error or client.holder.error)]
        assert not errors, "; ".join(errors)
        return all(client.done >= targets[client] for client in clients)

    wait_for(all_had_turns, what)


def take_turns(cluster, kind, failures=2):
    """Runs six competing clients while the cluster's leaders are killed. Returns each turn's start and end.

    Every client must get a turn, and no two turns may overlap.
    """
    turns = queue.Queue()
    clients = [kind(cluster, turns) for _ in range(6)]
    wait_for_turns(clients, "a turn of every client")
    for _ in range(failures):
        old = cluster.leader()
        old.kill()
        cluster.leader()
        wait_for_turns(clients, "a turn of every client after a failure")
        old.spawn().wait_until_ready()
        wait_for_turns(clients, "a turn of every client after a recovery")

    # Signal every client before waiting for any, so they all stop together.
    for client in clients:
        client.stopping = True
    for client in clients:
        client.stop()
    turns = sorted(turns.get() for _ in range(turns.qsize()))
    for earlier, later in zip(turns, turns[1:]):
        assert earlier[1] <= later[0], f"two clients had their turn at the same time: {earlier} and {later}"
    return turns
