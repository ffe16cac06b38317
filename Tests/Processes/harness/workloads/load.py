"""load.py: clients and watchers that use a cluster while its members fail.

    load = Load(cluster).start()
    ...                                  crash, partition and replace members
    load.finish()                        stops the clients, checks everything (consistency.py), and prints a report

Each client sends one request at a time: puts, deletes, linearizable reads and transactions. After an error, it retries
at another member, and the request only counts as failed if no attempt succeeds in time. A watcher on each member
receives the events for all keys. The first client also compacts the revisions that every watcher has seen.
"""

import contextlib
import itertools
import random
import threading
import time

import grpc

from harness.api import METHODS, pb
from harness.checkers.consistency import check_events, check_hashes, check_histories
from harness.checkers.events import Watcher
from harness.checkers.linearizable import NEVER, Operation
from harness.members import PATIENCE, Cluster, wait_for
from harness.servers import IS_LONG, at_end

#: How many replies to wait for between faults, so that clients exercise every state of the cluster.
REPLIES_PER_STEP = 60
CLIENTS = 6
#: The clients use this many keys at the same time, and new ones after this many requests, so histories stay short.
KEYS = 4
REQUESTS_PER_KEY = 50
#: Seconds after which a client tries another member. An election takes one to two seconds.
TIMEOUT = 2.5
#: Seconds after which a request has failed, if no attempt succeeded.
TIME_LIMIT = PATIENCE / 2
#: The longest pause of a client between two requests, in seconds.
PAUSE = 0.02 if IS_LONG else 0.05
#: These errors do not tell whether the request was executed.
AMBIGUOUS = (
    grpc.StatusCode.UNAVAILABLE,
    grpc.StatusCode.DEADLINE_EXCEEDED,
    grpc.StatusCode.UNKNOWN,
    grpc.StatusCode.CANCELLED,
)
#: Whether a request has written something, by its reply.
HAS_WRITTEN = {
    "Range": lambda reply: False,
    "Put": lambda reply: True,
    "DeleteRange": lambda reply: reply.deleted,
    "Txn": lambda reply: reply.succeeded,
    "Compact": lambda reply: False,
    "LeaseGrant": lambda reply: False,
    # The reply does not say which keys were deleted.
    "LeaseRevoke": lambda reply: False,
}


def operation(kind, value=None, old=None):
    """An operation whose times and reply are not known yet."""
    return Operation(0, NEVER, kind, value, old)


class Client(threading.Thread):
    """Sends requests and records their replies."""

    def __init__(self, number, load):
        super().__init__(daemon=True)
        self.number = number
        self.load = load
        self.sequence = itertools.count(1)
        self.member = None
        self.pause = PAUSE
        self.history = []  # (key, Operation)
        self.acknowledged = []  # (revision, {key: value or None})
        self.terms = {}  # term: the times of its first and last reply
        self.replies = self.retries = self.failures = 0
        self.error = None

    def run(self):
        # Only client 0 compacts.
        weights = self.weights() | {self.compact: 0 if self.number else 5}
        while not self.load.stopping and not self.error:
            (create,) = random.choices(list(weights), weights.values())
            self.send_until_it_succeeds(create, self.key())

    def weights(self):
        """Each request builder, with its relative weight."""
        return {self.get: 35, self.put: 35, self.replace: 10, self.put_two: 12, self.delete: 8}

    def send_until_it_succeeds(self, create, key):
        """Each attempt writes a new value, since an earlier one may have been applied even without a reply."""
        deadline = time.monotonic() + TIME_LIMIT
        while not self.error and not self.load.is_abandoned:
            # Switch members now and then, even without an error.
            if not self.member or random.random() < 0.02:
                self.change_member()
            has_succeeded = self.send(*create(key))
            time.sleep(random.random() * self.pause)
            if has_succeeded:
                return
            if time.monotonic() > deadline:
                self.failures += 1
                return
            self.retries += 1

    def change_member(self):
        others = [member for member in self.load.cluster.voters if member is not self.member]
        self.member = random.choice(others or [self.member])

    def send(self, name, request, operations):
        """Sends a request, and returns whether it succeeded. `operations` contains what it does to each key."""
        begin = time.monotonic()
        member = random.choice(self.load.cluster.voters) if self.load.stale and name == "Range" else self.member
        try:
            reply = member.ask(name, request, TIMEOUT)
        except grpc.RpcError as error:
            self.change_member()
            if error.code() == grpc.StatusCode.OUT_OF_RANGE and self.may_be_compacted(name, request):
                return True
            self.record_error(error, begin, operations)
            return False

        # Record the reply: its term for the report, its result for the linearizability check, and its changes for
        # comparison with the watch events.
        end = time.monotonic()
        self.replies += 1
        first, _ = self.terms.get(reply.header.raft_term, (end, end))
        self.terms[reply.header.raft_term] = (first, end)
        result = None
        if name == "Range" and reply.kvs:
            result = reply.kvs[0].value
        elif name == "Txn":
            result = reply.succeeded
        self.history += [(key, one._replace(begin=begin, end=end, reply=result)) for key, one in operations.items()]
        if HAS_WRITTEN[name](reply):
            self.acknowledged.append((reply.header.revision, {key: one.value for key, one in operations.items()}))
        if name == "Compact":
            self.load.compactions += 1
        self.record_reply(name, request, reply, begin, end)
        return True

    def may_be_compacted(self, name, request):
        """Whether an OUT_OF_RANGE error is acceptable for this request.

        An earlier attempt to compact may have succeeded, or the members have lost revisions (test_planted_errors.py).
        """
        return name == "Compact"

    def record_reply(self, name, request, reply, begin, end):
        """A hook for the clients in traffic.py, which record more."""

    def record_error(self, error, begin, operations):
        """Fails the client on an unexpected error. After an ambiguous one, records the writes as unanswered."""
        if error.code() not in AMBIGUOUS:
            self.error = f"a client received {error.code().name}: {error.details()}"
        elif "failed to connect to all addresses" not in (error.details() or ""):
            # The request may have been executed.
            self.history += [(key, one._replace(begin=begin)) for key, one in operations.items() if one.kind != "get"]

    # ---- Request builders, which return the arguments for `send`

    def key(self):
        """A random key from the group that all clients are currently using."""
        group = next(self.load.requests) // (KEYS * REQUESTS_PER_KEY)
        return b"k/%d/%d/%d" % (self.load.before, group, random.randrange(KEYS))

    def value(self):
        """A value that no other write uses, so the checkers can tell which write a read saw."""
        return b"%d.%d" % (self.number, next(self.sequence))

    def get(self, key):
        return "Range", pb.RangeRequest(key=key, serializable=self.load.stale), {key: operation("get")}

    def put(self, key):
        value = self.value()
        return "Put", pb.PutRequest(key=key, value=value), {key: operation("put", value)}

    def delete(self, key):
        return "DeleteRange", pb.DeleteRangeRequest(key=key), {key: operation("delete")}

    def put_two(self, key):
        """Writes one value to two random keys in a transaction. The keys may coincide."""
        keys = {key, self.key()}
        value = self.value()
        request = pb.TxnRequest(success=[pb.RequestOp(request_put=pb.PutRequest(key=key, value=value)) for key in keys])
        return "Txn", request, {key: operation("put", value) for key in keys}

    def replace(self, key):
        """Replaces the value that this client has seen last. Another client may have changed it."""
        value = self.value()
        seen = (
            one.value or one.reply
            for other, one in reversed(self.history[-50:])
            if other == key and one.kind in ("get", "put")
        )
        old = next(seen, None)
        request = pb.TxnRequest(success=[pb.RequestOp(request_put=pb.PutRequest(key=key, value=value))])
        if old is None:
            request.compare.add(key=key, target=pb.Compare.CREATE, create_revision=0)
        else:
            request.compare.add(key=key, target=pb.Compare.VALUE, value=old)
        return "Txn", request, {key: operation("replace", value, old)}

    def compact(self, _):
        return "Compact", pb.CompactionRequest(revision=self.load.next_compaction()), {}


class Load:
    """All of a cluster's clients and watchers. `stale` plants a bug: serializable reads at random members."""

    def __init__(self, cluster, stale=False, client=Client):
        self.cluster = cluster
        self.stale = stale
        self.requests = itertools.count()
        self.markers = itertools.count()
        self.stopping = self.is_abandoned = False
        self.compactions = 0
        self.clients = [client(number, self) for number in range(CLIENTS)]
        self.watchers = {}
        at_end(self.close)

    def start(self):
        #: The revision before the first write of the clients.
        self.before = self.write_marker()
        #: A new watcher starts after this revision, because the ones before it may be compacted.
        self.compacted = self.before
        self.current_watchers()
        for client in self.clients:
            client.start()
        return self

    def close(self):
        """Ends all threads without any check, even if the cluster no longer replies."""
        self.stopping = self.is_abandoned = True
        for client in self.clients:
            if client.is_alive():
                client.join()
        for watcher in self.watchers.values():
            watcher.stop()

    def write_marker(self):
        """Writes a key that the clients do not use, and returns the revision."""
        return self.cluster.ask("Put", pb.PutRequest(key=b"marker", value=self.marker())).header.revision

    def marker(self):
        return b"marker %d" % next(self.markers)

    def write_many(self, count):
        """Writes at least this many entries, as fast as possible."""
        with self.cluster.leader().channel() as channel:
            put = channel.unary_unary(METHODS["Put"].path)
            while count > 0:
                calls = [
                    put.future(pb.PutRequest(key=b"marker", value=self.marker()).SerializeToString(), timeout=30)
                    for _ in range(500)
                ]
                count -= sum(call.exception() is None for call in calls)

    def current_watchers(self):
        """Returns the watchers on all current members.

        Those on new members start at the first revision that is not compacted.
        """
        members = self.cluster.voters
        for member in members:
            if member not in self.watchers:
                self.watchers[member] = watcher = Watcher(member, b"\0", b"\0")
                watcher.first = watcher.seen = self.compacted
                watcher.start()
        return [self.watchers[member] for member in members]

    def next_compaction(self):
        """Returns a random revision that can be compacted, because all watchers have received the events up to it."""
        self.compacted = random.randint(self.compacted, min(watcher.seen for watcher in self.current_watchers()))
        return self.compacted

    def wait_for_replies(self, count):
        """Waits until the clients have received this many more replies."""
        target = self.replies + count
        wait_for(lambda: self.replies >= target or any(client.error for client in self.clients), f"{count} replies")

    @property
    def replies(self):
        return sum(client.replies for client in self.clients)

    @property
    def failures(self):
        return sum(client.failures for client in self.clients)

    def run_until_checked(self):
        """Lets the clients get 100 more replies, then stops them and runs the checks."""
        self.wait_for_replies(100)
        self.finish()

    def finish(self):
        """Stops the clients, and checks everything."""
        self.stopping = True
        for client in self.clients:
            client.join()
            assert not client.error, client.error
        last = self.write_marker()
        self.check(last)
        self.cluster.ask(
            "Compact",
            pb.CompactionRequest(revision=last),
            already="etcdserver: mvcc: required revision has been compacted",
        )
        check_hashes(self.cluster, self.write_marker())
        print(self.report())

    def check(self, last):
        """Checks rules C1 to C3 of consistency.py, up to the revision `last`."""
        check_hashes(self.cluster, last)
        check_events(self, last)
        check_histories(self.clients)

    def report(self):
        """Summarizes the run. An election lasts from one term's last reply to the next term's first."""
        terms = {}
        for client in self.clients:
            for term, (first, last) in client.terms.items():
                earliest, latest = terms.get(term, (first, last))
                terms[term] = min(first, earliest), max(last, latest)
        times = [terms[term] for term in sorted(terms)]
        elections = [after[0] - before[1] for before, after in itertools.pairwise(times)]
        retries = sum(client.retries for client in self.clients)
        slowest = f", the slowest took {max(0, *elections):.1f} s" if elections else ""
        return (
            f"{self.replies} requests, {retries} retries, {self.failures} failures, {self.compactions} compactions, "
            f"{len(elections)} elections{slowest}"
        )


@contextlib.contextmanager
def cluster_under_load(kinds, stale=False, **options):
    """A running cluster and its clients."""
    with (
        contextlib.closing(Cluster(kinds, **options)) as cluster,
        contextlib.closing(Load(cluster.start(), stale)) as load,
    ):
        yield cluster, load.start()
