"""workload.py: generates random calls, including those that a developer would not think of.

A workload is an endless, seeded sequence of steps. All it knows about the store comes from replies (the current and
compacted revisions), so the same seed and the same first server produce the same calls. It uses few keys so that
operations interact, and many equal values so that sorting has ties. One request in twenty is deliberately invalid.
"""

import random

from harness.api import METHODS, pb, prefix_end

#: Keys that are prefixes of each other, sit at range boundaries, or contain unusual bytes.
KEYS = [
    b"a",
    b"a\0",
    b"a/1",
    b"a/2",
    b"a/3",
    b"a/10",
    b"ab",
    b"b",
    b"b/",
    b"b/x",
    b"c",
    b"k/\xff",
    b"k/\xff\xff",
    b"k0",
    b"\0",
    b"\0\0",
    b"\xff",
    b"\xff\xff",
    "schlüssel".encode(),
    b"z" * 200,
]
KEYS += [b"n/%02d" % number for number in range(30)]
#: Every stream has a watcher for this key. When its event arrives, all earlier events have arrived.
BARRIER = b"~barrier"
BARRIER_ID = 1 << 40
UNKNOWN_LEASE = 0x1234
#: The IDs with which leases are granted. They live so long that none expires during a run.
LEASES = (1, 2, 3, 1 << 40)
#: The default size limits of etcd (1.5 MiB) and its gRPC layer (2 MiB). A put with a value this large exceeds them.
MAX_REQUEST = 1_572_864
MAX_GRPC_MESSAGE = 2_097_152
UNKNOWN_WATCH_ID = 987_654
#: Alarm actions and types, as the API numbers them.
GET = 0
ACTIVATE = 1
DEACTIVATE = 2
NOSPACE = 1
CORRUPT = 2
#: A Compare operator and a Compare target.
NOT_EQUAL = 3
TARGET_VALUE = 3


class Call:
    """A unary call. `raw` replaces the encoded request, for malformed ones."""

    def __init__(self, method, request, metadata=None, raw=None):
        self.method = METHODS[method] if method in METHODS else None
        self.name = method
        self.path = self.method.path if self.method else method
        self.request = request
        self.bytes = raw if raw is not None else request.SerializeToString()
        self.metadata = metadata


class Open:
    """Opens a new watch stream."""


class Send:
    """A message on a watch stream.

    `waits` is the expected response: "reply", "past" (a reply and old events) or "nothing".
    """

    def __init__(self, stream, request, waits):
        self.stream = stream
        self.request = request
        self.waits = waits


class Close:
    """The client closes a stream. If `half`, it first closes only its sending side and continues to receive."""

    def __init__(self, stream, half):
        self.stream = stream
        self.half = half


class Settle:
    """Wait for all events and compare them."""


class Pause:
    """Wait, because large events are being sent. If a server received more requests now, it might group the events
    differently."""


class Check:
    """Read and hash everything, at the current and at older revisions."""


class Stream:
    """What the workload knows about an open watch stream."""

    def __init__(self):
        self.watchers = {}  # watch ID: start revision
        #: Whether the server has cancelled a watcher because of a compaction.
        self.lost_watcher = False


def operations(txn):
    """All operations of a transaction, including nested ones."""
    for operation in [*txn.success, *txn.failure]:
        yield operation
        if operation.HasField("request_txn"):
            yield from operations(operation.request_txn)


def puts(txn):
    return (operation.request_put for operation in operations(txn) if operation.HasField("request_put"))


def deletes(txn):
    return (
        operation.request_delete_range for operation in operations(txn) if operation.HasField("request_delete_range")
    )


class Workload:
    """Generates steps with `next`, and is told about their replies through `learn`.

    The probabilities only shape the mix of requests. `Coverage` in comparison.py checks that a long run reaches every
    option and error. A builder's `errors` parameter allows it to make deliberately invalid requests.
    """

    #: Additional flags of both servers.
    flags = []
    #: The metadata of streams, and of unary calls that have none of their own.
    stream_metadata = call_metadata = None
    #: Whether one server rejects calls that the other one first writes to its log.
    logs_differ = False

    def __init__(self, seed, compacts=True, largest=300_000):
        self.random = random.Random(seed)
        self.revision = 1
        self.compacted = -1
        self.leaders = {}  # lease ID: the leader key from its last campaign
        self.streams = {}
        self.opened = 0  # how many streams have been opened, and so the next one's number
        self.compacts = compacts
        self.largest = largest  # the bound on a random value's size, in bytes
        self.plan = []  # queued steps, or functions that build a step when its turn comes
        # Each step generator, with its relative weight.
        self.kinds = [
            (28, self.put),
            (9, self.delete),
            (26, self.range),
            (24, self.txn),
            (1.2, self.compact),
            (3.5, self.watch),
            (1.5, self.unwatch),
            (0.8, self.progress),
            (1.6, self.hash_kv),
            (1, self.maintenance),
            (3, self.lease),
            (3, self.recipe),
            (0.3, self.alarm),
            (5, self.users),
            (1.2, self.malformed),
            (1.5, self.settle),
            (0.25, self.check),
        ]

    # ---- Information from replies

    def learn(self, call, reply):
        """Records the information in a reply of the first server."""
        header = getattr(reply, "header", None)
        if header is not None and header.revision > self.revision:
            self.revision = header.revision
        if call.name == "Compact":
            self.compacted = call.request.revision
        if call.name == "Campaign":
            self.leaders[call.request.lease] = reply.leader

    def created(self, stream, watch_id, start):
        """Records a new watcher, unless it's the barrier's or was rejected (ID -1)."""
        if stream in self.streams and watch_id not in (-1, BARRIER_ID):
            self.streams[stream].watchers[watch_id] = start

    def cancelled(self, stream, watch_id, by_compaction):
        if stream in self.streams:
            self.streams[stream].watchers.pop(watch_id, None)
            self.streams[stream].lost_watcher |= by_compaction

    # ---- Random choices

    def chance(self, percent):
        return self.random.random() * 100 < percent

    def pick(self, *choices):
        return self.random.choice(choices)

    def key(self):
        return self.random.choice(KEYS)

    def end(self, key):
        """A range end: none, a prefix, open, or another key, which may make the range empty."""
        roll = self.random.random()
        if roll < 0.35:
            return b""
        if roll < 0.55:
            return prefix_end(key[:1])
        if roll < 0.70:
            return b"\0"
        return self.key()

    def value(self):
        """A random value: empty, one of four common ones that cause ties, short random bytes, or rarely a large one."""
        roll = self.random.random()
        if roll < 0.05:
            return b""
        if roll < 0.60:
            return self.pick(b"1", b"2", b"3", b"10")
        if roll < 0.992:
            return self.random.randbytes(self.random.randrange(1, 200))
        return bytes([self.random.randrange(256)]) * self.random.randrange(1000, self.largest)

    def past(self):
        """A revision to read: usually an existing one, but also future, nearly or just compacted, and absurd ones."""
        roll = self.random.random()
        if roll < 0.70:
            return self.random.randint(max(1, self.compacted), self.revision)
        if roll < 0.80:
            return self.revision
        if roll < 0.87:
            return self.revision + self.pick(1, 2, 1000)
        if roll < 0.95:
            return max(1, self.compacted + self.pick(-5, -1, 0, 1))
        return self.pick(-1, -7, 1 << 62)

    # ---- Steps

    def next(self):
        """Returns the next queued step, or generates one. If a generator returns several, the rest are queued."""
        if self.plan:
            step = self.plan.pop(0)
            return step() if callable(step) else step
        weights = [weight for weight, _ in self.kinds]
        step = self.random.choices(self.kinds, weights)[0][1]()
        if isinstance(step, list):
            self.plan = step[1:]
            step = step[0]
        return step

    def metadata(self):
        return [("hasleader", "true")] if self.chance(3) else None

    def put_request(self, errors=True):
        request = pb.PutRequest(key=self.key(), prev_kv=self.chance(40))
        if self.chance(10):
            request.ignore_value = True
        else:
            request.value = self.value()
        if self.chance(10):
            request.ignore_lease = True
        elif self.chance(20):
            request.lease = self.random.choice(LEASES)
        if errors and self.chance(6):
            # Provoke an error: no key, an unknown lease, a value or a lease that's both given and ignored, or keeping
            # the value or lease of a key that doesn't exist.
            kind = self.random.randrange(5)
            if kind == 0:
                request.key = b""
            elif kind == 1:
                request.lease = self.pick(UNKNOWN_LEASE, -5)
                request.ignore_lease = False
            elif kind == 2:
                request.value = b"both"
                request.ignore_value = True
            elif kind == 3:
                request.lease = UNKNOWN_LEASE
                request.ignore_lease = True
            else:
                request.key = b"never written"
                request.ignore_value = self.chance(50)
                request.value = b""
                request.ignore_lease = not request.ignore_value
        return request

    def put(self):
        if self.chance(0.5):
            return Call("Put", pb.PutRequest(key=b"large", value=bytes(MAX_REQUEST)), self.metadata())
        if self.chance(0.5):
            return Call("Put", pb.PutRequest(key=b"larger", value=bytes(MAX_GRPC_MESSAGE)), self.metadata())
        return Call("Put", self.put_request(), self.metadata())

    def range_request(self, errors=True):
        request = pb.RangeRequest(key=self.key())
        request.range_end = self.end(request.key)
        if self.chance(15):
            request.key = b"\0"
            request.range_end = b"\0"
        if self.chance(35):
            request.limit = self.pick(1, 2, 3, 5, 20, 1000, -1)
        if self.chance(35):
            request.revision = self.past() if errors else self.random.randint(max(1, self.compacted), self.revision)
        if self.chance(45):
            request.sort_order = self.random.randrange(3)
            request.sort_target = self.random.randrange(5)
            # A limit with a sort target but no order is a known difference (CASES in differences.py).
            if request.sort_target and not request.sort_order:
                request.limit = 0
        request.serializable = self.chance(40)
        request.keys_only = self.chance(20)
        request.count_only = self.chance(12)
        for field in ("min_mod_revision", "max_mod_revision", "min_create_revision", "max_create_revision"):
            if self.chance(8):
                setattr(request, field, self.random.randint(1, self.revision + 1))
        if errors and self.chance(2):
            request.key = b""
        return request

    def range(self):
        return Call("Range", self.range_request(), self.metadata())

    def delete_request(self, errors=True):
        request = pb.DeleteRangeRequest(key=self.key(), prev_kv=self.chance(50))
        if self.chance(30):
            request.range_end = self.end(request.key) if self.chance(50) else prefix_end(request.key[:3])
        if errors and self.chance(4):
            request.key = b""
        return request

    def delete(self):
        return Call("DeleteRange", self.delete_request(), self.metadata())

    def compare(self, errors):
        """A txn condition with any of the 5 targets and 4 operators. Occasionally its operand is left unset."""
        target = self.random.randrange(5)
        compare = pb.Compare(result=self.random.randrange(4), target=target, key=self.key())
        near = self.random.randint(max(0, self.revision - 40), self.revision)
        if self.chance(92):
            if target == pb.Compare.VERSION:
                compare.version = self.random.randrange(4)
            elif target == pb.Compare.CREATE:
                compare.create_revision = self.pick(0, near)
            elif target == pb.Compare.MOD:
                compare.mod_revision = self.pick(0, near)
            elif target == pb.Compare.VALUE:
                compare.value = self.value()[:200]
            else:
                compare.lease = self.pick(0, 0, UNKNOWN_LEASE, *LEASES)
        if self.chance(20):
            compare.range_end = self.end(compare.key)
        if errors and self.chance(1.5):
            compare.key = b""
        return compare

    def operations(self, depth, errors):
        """One branch of a transaction, nested up to three deep. With `errors`, an operation may be left empty."""
        branch = []
        for _ in range(self.random.choice((0, 1, 1, 2, 2, 3, 4, 6))):
            operation = pb.RequestOp()
            roll = self.random.random()
            if roll < 0.35:
                operation.request_range.CopyFrom(self.range_request(errors))
            elif roll < 0.68:
                operation.request_put.CopyFrom(self.put_request(errors))
            elif roll < 0.85:
                operation.request_delete_range.CopyFrom(self.delete_request(errors))
            elif depth < 3:
                operation.request_txn.CopyFrom(self.txn_request(depth + 1, errors))
            elif not errors or self.chance(90):
                continue
            branch.append(operation)
        return branch

    def txn_request(self, depth=0, errors=False):
        return pb.TxnRequest(
            compare=[self.compare(errors) for _ in range(self.random.choice((0, 0, 1, 1, 2, 3)))],
            success=self.operations(depth, errors),
            failure=self.operations(depth, errors),
        )

    def wide_txn(self):
        """A transaction with the maximum number of operations, or one more or less, flat or nested."""
        count = self.pick(127, 128, 129)
        puts = [
            pb.RequestOp(request_put=pb.PutRequest(key=b"w/%03d" % number, value=self.pick(b"1", b"2")))
            for number in range(count)
        ]
        if self.chance(40):
            # A nested txn gets what its parent leaves of the limit of 128. The parent has 41 operations, so 87 just
            # fit.
            inner = pb.TxnRequest(success=puts[: self.pick(87, 88)])
            return pb.TxnRequest(
                success=[pb.RequestOp(request_txn=inner)]
                + [pb.RequestOp(request_range=pb.RangeRequest(key=b"w/%03d" % number)) for number in range(39)]
                + [pb.RequestOp(request_put=pb.PutRequest(key=b"w/last", value=b"1"))]
            )
        if self.chance(30):
            return pb.TxnRequest(compare=[pb.Compare(key=b"a", version=0, result=NOT_EQUAL)] * count, failure=puts[:3])
        return (
            pb.TxnRequest(success=puts)
            if self.chance(50)
            else pb.TxnRequest(compare=[pb.Compare(key=b"a", target=TARGET_VALUE)], success=puts[:2], failure=puts)
        )

    def overlap_txn(self):
        """Puts and deletes of the same keys, in all arrangements that the rules for overlaps distinguish."""
        key = self.random.choice(KEYS[2:11])  # the plain keys from "a/1" to "c"

        def put():
            return pb.RequestOp(request_put=pb.PutRequest(key=key, value=self.value()[:50]))

        def delete_range():
            end = self.pick(prefix_end(key[:1]), b"\0", prefix_end(key[:1]))
            return pb.RequestOp(
                request_delete_range=pb.DeleteRangeRequest(key=key[:1], range_end=end, prev_kv=self.chance(50))
            )

        def delete_key():
            return pb.RequestOp(request_delete_range=pb.DeleteRangeRequest(key=key))

        def leaf():
            return self.pick(put, delete_range, delete_key)()

        def nested(*parts):
            compare = [pb.Compare(key=self.key(), version=1)] if self.chance(50) else []
            return pb.RequestOp(
                request_txn=pb.TxnRequest(compare=compare, success=parts, failure=parts if self.chance(50) else [])
            )

        shape = self.random.randrange(6)
        if shape == 0:
            branch = [leaf(), leaf()]
        elif shape == 1:
            branch = [nested(leaf()), leaf()]
        elif shape == 2:
            branch = [leaf(), nested(leaf())]
        elif shape == 3:
            branch = [nested(leaf()), nested(leaf())]
        elif shape == 4:
            branch = [nested(nested(leaf())), nested(leaf(), leaf())]
        else:
            branch = [nested(leaf()), pb.RequestOp(request_range=pb.RangeRequest(key=key[:1], range_end=b"\0")), leaf()]
        return pb.TxnRequest(success=branch, failure=branch if self.chance(30) else [])

    def txn(self):
        roll = self.random.random()
        if roll < 0.02:
            request = self.wide_txn()
        elif roll < 0.15:
            request = self.overlap_txn()
        elif roll < 0.17:
            request = pb.TxnRequest(success=[pb.RequestOp()])
        elif roll < 0.30:
            # A transaction with only ranges is not written to the log.
            def ranges():
                return [pb.RequestOp(request_range=self.range_request(False)) for _ in range(self.random.randrange(4))]

            request = pb.TxnRequest(
                compare=[self.compare(False) for _ in range(self.random.randrange(3))],
                success=ranges(),
                failure=ranges(),
            )
        else:
            request = self.txn_request(errors=self.chance(25))
        if any(True for _ in puts(request)):
            # Only etcd accepts a put that overlaps a delete without an end (see CASES in differences.py).
            for delete in deletes(request):
                if delete.range_end == b"\0":
                    delete.range_end = b"\xff\xff\xff"
        return Call("Txn", request, self.metadata())

    def compact(self):
        """Compacts at a recent revision, or at one that must be rejected as already compacted or in the future."""
        request = pb.CompactionRequest(physical=self.chance(50))
        roll = self.random.random()
        if roll < 0.25 or not self.compacts:
            request.revision = self.pick(
                -1, 0, self.compacted, self.compacted - 1, self.revision + 1, self.revision + 500
            )
            # Before the first compaction, revision 0 would be accepted.
            if request.revision == 0 and self.compacted == -1:
                request.revision = -1
        else:
            request.revision = self.revision - self.pick(0, 1, 10, 100)
        return Call("Compact", request)

    # ---- Watches

    def open(self):
        """The steps that open a stream and create its barrier watcher."""
        name = self.opened
        self.opened += 1
        self.streams[name] = Stream()
        barrier = pb.WatchRequest(create_request=pb.WatchCreateRequest(key=BARRIER, watch_id=BARRIER_ID))
        return [Open(), Send(name, barrier, "reply")]

    def watch(self):
        """Usually creates a watcher with random options. Sometimes opens a stream (up to three) or closes one."""
        if not self.streams or (len(self.streams) < 3 and self.chance(15)):
            return self.open()
        if self.chance(8) and len(self.streams) > 1:
            return [Settle(), Close(self.random.choice(sorted(self.streams)), half=self.chance(50))]
        name = self.random.choice(sorted(self.streams))
        create = pb.WatchCreateRequest(
            key=self.key() if self.chance(95) else b"",
            prev_kv=self.chance(50),
            progress_notify=self.chance(20),
            fragment=self.chance(20),
        )
        create.range_end = self.end(create.key)
        waits = "reply"
        if self.chance(45):
            create.start_revision = self.past()
            # Negative start revisions are a known difference (CASES in differences.py).
            if create.start_revision < 0:
                create.start_revision = 1
            if self.compacted > 1 and self.chance(20):
                create.start_revision = self.random.randint(1, self.compacted - 1)
            waits = "past" if create.start_revision <= self.revision else "reply"
        if self.chance(25):
            # NOPUT (0), NODELETE (1) or both.
            create.filters.extend(self.random.sample((0, 1), self.pick(1, 1, 1, 2)))
        if self.chance(25):
            # Choose from a few explicit IDs, so that some are duplicates.
            create.watch_id = self.pick(3, 5, 77, -9, 1 << 50)
        return Send(name, pb.WatchRequest(create_request=create), waits)

    def unwatch(self):
        """Cancels a watcher, or sometimes an unknown ID, which gets no response."""
        if not self.streams:
            return self.put()
        name = self.random.choice(sorted(self.streams))

        def cancel():
            # This function runs after the comparison. Only then is it known which watchers the server has already
            # cancelled.
            known = sorted(self.streams[name].watchers)
            exists = known and self.chance(85)
            watch_id = self.random.choice(known) if exists else UNKNOWN_WATCH_ID
            request = pb.WatchRequest(cancel_request=pb.WatchCancelRequest(watch_id=watch_id))
            return Send(name, request, "reply" if exists else "nothing")

        return [Settle(), cancel]

    def progress(self):
        """Requests a progress notification, or sometimes sends an empty request, which gets no response."""
        if not self.streams:
            return self.range()
        name = self.random.choice(sorted(self.streams))
        if self.chance(15):
            return Send(name, pb.WatchRequest(), "nothing")

        def ask():
            # It is a known difference whether the server responds in these cases.
            if self.streams[name].lost_watcher or any(
                start > self.revision for start in self.streams[name].watchers.values()
            ):
                return Settle()
            return Send(name, pb.WatchRequest(progress_request=pb.WatchProgressRequest()), "reply")

        return [Settle(), ask]

    def fragments(self):
        """Events so large that a response can contain only a few, for a watcher with `fragment` and one without."""
        puts = [
            Call("Put", pb.PutRequest(key=b"piece/%d" % number, value=bytes([number]) * 400_000)) for number in range(9)
        ]
        first = self.revision + 1
        name = self.opened

        def watches(waits, **options):
            creates = [
                pb.WatchCreateRequest(key=b"piece/", range_end=b"piece0", fragment=fragment, **options)
                for fragment in (True, False)
            ]
            return [Send(name, pb.WatchRequest(create_request=create), waits) for create in creates]

        def large_txn(value):
            """A single revision that is too large for one response if previous values are included."""
            return Call(
                "Txn",
                pb.TxnRequest(
                    success=[
                        pb.RequestOp(request_put=pb.PutRequest(key=b"piece/%d" % number, value=value * 450_000))
                        for number in range(3)
                    ]
                ),
            )

        historical = watches("past", start_revision=first)
        live = watches("reply", prev_kv=True)
        return puts + self.open() + historical + live + [large_txn(b"1"), Pause(), large_txn(b"2"), Pause()]

    # ---- Other calls

    def hash_kv(self):
        return Call("HashKV", pb.HashKVRequest(revision=self.pick(0, max(0, self.past()), max(0, self.past()))))

    def maintenance(self):
        return self.pick(
            Call("Status", pb.StatusRequest()),
            Call("MemberList", pb.MemberListRequest(linearizable=self.chance(50))),
            Call("Alarm", pb.AlarmRequest()),
            Call("Defragment", pb.DefragmentRequest()),
        )

    def lease(self):
        lease = self.pick(UNKNOWN_LEASE, *LEASES, *LEASES)
        roll = self.random.random()
        if roll < 0.4:
            # The maximum TTL is 9,000,000,000 seconds.
            return Call(
                "LeaseGrant", pb.LeaseGrantRequest(ID=lease, TTL=self.pick(1_000_000, 9_000_000_000, 9_000_000_001))
            )
        if roll < 0.6:
            return Call("LeaseRevoke", pb.LeaseRevokeRequest(ID=lease))
        if roll < 0.75:
            return Call("LeaseKeepAlive", pb.LeaseKeepAliveRequest(ID=lease))
        return self.pick(
            Call("LeaseTimeToLive", pb.LeaseTimeToLiveRequest(ID=lease, keys=self.chance(70))),
            Call("LeaseLeases", pb.LeaseLeasesRequest()),
        )

    def recipe(self):
        """Locks and elections.

        Each lease has a queue of its own, so no call waits. All requests name a lease, because the ID of a new one
        would be random.
        """
        lease = self.random.choice(LEASES)
        name = b"queue%d" % lease
        key = b"%s/%x" % (name, lease)
        leader = self.leaders.get(lease, pb.LeaderKey(name=name, key=key, rev=1, lease=lease))
        return self.pick(
            Call("Lock", pb.LockRequest(name=name, lease=lease)),
            Call("Unlock", pb.UnlockRequest(key=key)),
            Call("Campaign", pb.CampaignRequest(name=name, lease=lease, value=self.value()[:200])),
            Call("Proclaim", pb.ProclaimRequest(leader=leader, value=self.value()[:200])),
            Call("Leader", pb.LeaderRequest(name=name)),
            Call("Resign", pb.ResignRequest(leader=leader)),
        )

    def alarm(self):
        """Raises an alarm of each type, makes calls that it rejects or accepts, and clears it."""

        def change(action, kind):
            return Call("Alarm", pb.AlarmRequest(action=action, memberID=5, alarm=kind))

        def write():
            while True:
                call = self.pick(self.put, self.delete, self.txn, self.compact, self.lease)()
                # It is a known difference whether NOSPACE rejects a transaction whose only puts are nested.
                if (
                    call.name != "Txn"
                    or not any(puts(call.request))
                    or any(one.HasField("request_put") for one in [*call.request.success, *call.request.failure])
                ):
                    return call

        steps = []
        for kind in (NOSPACE, CORRUPT):
            steps += [
                change(ACTIVATE, kind),
                change(self.pick(GET, ACTIVATE), kind),
                Call("Put", pb.PutRequest(key=b"a")),
            ]
            steps += [write] * self.random.randrange(8) + [
                change(DEACTIVATE, kind),
                change(self.pick(GET, DEACTIVATE), kind),
            ]
        return steps

    def users(self):
        """Changes users and roles, or reads them.

        No user has a password, because its hash contains random bytes. The user root never has the role root, so auth
        cannot be enabled.
        """
        user = self.pick("alice", "alice", "bob", "root", "größe", "")
        role = self.pick("web", "web", "backup", "root", "")
        key = self.pick(b"a", b"a", b"b", b"c", b"\0")
        end = self.pick(b"", b"", b"c", b"d", b"\0")
        valid = end in (b"", b"\0") or key < end  # Our server rejects the others before it writes them to its log.
        permission = pb.Permission(permType=self.pick(0, 1, 2), key=key, range_end=end if valid else b"")
        return self.pick(
            Call("UserAdd", pb.AuthUserAddRequest(name=user, options=pb.UserAddOptions(no_password=True))),
            Call("UserDelete", pb.AuthUserDeleteRequest(name=user)),
            Call("UserGet", pb.AuthUserGetRequest(name=user)),
            Call("UserList", pb.AuthUserListRequest()),
            Call("RoleList", pb.AuthRoleListRequest()),
            Call("UserGrantRole", pb.AuthUserGrantRoleRequest(user=user, role="web" if user == "root" else role)),
            Call("UserRevokeRole", pb.AuthUserRevokeRoleRequest(name=user, role=role)),
            Call("UserChangePassword", pb.AuthUserChangePasswordRequest(name=user)),
            Call("RoleAdd", pb.AuthRoleAddRequest(name=role)),
            Call("RoleDelete", pb.AuthRoleDeleteRequest(role=role)),
            Call("RoleGet", pb.AuthRoleGetRequest(role=role)),
            Call("RoleGrantPermission", pb.AuthRoleGrantPermissionRequest(name=role, perm=permission)),
            Call("RoleGrantPermission", pb.AuthRoleGrantPermissionRequest(name=role, perm=permission)),
            Call("RoleRevokePermission", pb.AuthRoleRevokePermissionRequest(role=role, key=key, range_end=end)),
            Call("AuthEnable", pb.AuthEnableRequest()),
            Call("AuthStatus", pb.AuthStatusRequest()),
            Call("Authenticate", pb.AuthenticateRequest(name=user, password="x")),
            Call("AuthDisable", pb.AuthDisableRequest()),
        )

    def malformed(self):
        if self.chance(30):
            # Malformed messages: a wrong length, a wrong wire type, a group.
            raw = self.pick(b"\x0a\xff", b"\xff", b"\x0b", b"\x08\x01", b"\x0a\x05ab")
            return Call(self.pick("Range", "Put", "DeleteRange", "Txn"), None, raw=raw)
        if self.chance(50):
            return Call(
                "/" + self.pick("etcdserverpb.KV/Nothing", "nothing.Nothing/Nothing", "etcdserverpb.Nothing/Put"),
                None,
                raw=b"",
            )
        # Unknown fields must be ignored. These are field 1000 (a varint) and field 1001 (a string).
        return Call("Range", pb.RangeRequest(key=b"a"), raw=b"\x0a\x01a" + b"\xc0\x3e\x07\xca\x3e\x02hi")

    def settle(self):
        return Settle()

    def check(self):
        return Check()
