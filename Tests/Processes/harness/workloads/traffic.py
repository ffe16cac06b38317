"""traffic.py: the four kinds of traffic in etcd's robustness tests, as a Load (load.py) that records more.

    traffic = Traffic(cluster, KUBERNETES_HIGH).start()
    ...
    traffic.finish()                     the checks of consistency.py, and then those of history.py

In addition to load.py's requests, the clients paginate lists, read old revisions, use leases and write like Kubernetes
(kubernetes_workload.py). They use all members. A ResumingWatcher only uses those that run this server, because etcd
3.4.23 and 3.5.16 have some of the bugs that the watch rules look for.
"""

import random
import threading
import time
from typing import NamedTuple

import grpc

from harness.api import METHODS, pb, prefix_end
from harness.checkers.consistency import all_events
from harness.checkers.history import DELETE, PUT, History, Watch, check_revisions
from harness.members import wait_for
from harness.workloads.load import REPLIES_PER_STEP, Client, Load, operation


class Mix(NamedTuple):
    """Request weights by method name, a client's longest pause in seconds, and the replies between two faults."""

    weights: dict
    pause: float
    replies: int


#: With these pauses, six clients make at most 1,000 or 200 requests per second.
HIGH = (0.012, 3 * REPLIES_PER_STEP)
LOW = (0.06, REPLIES_PER_STEP)
KUBERNETES = {"list_keys": 20, "next_page": 15, "update": 55, "remove": 10}
ETCD_HIGH = Mix({"get": 15, "list_keys": 15, "next_page": 5, "old_list": 15, "put": 40, "put_two": 10}, *HIGH)
ETCD_DELETE_LEASES = Mix(
    {
        "get": 10,
        "list_keys": 10,
        "old_list": 10,
        "put": 10,
        "put_two": 10,
        "replace": 5,
        "delete": 10,
        "put_with_lease": 25,
        "revoke": 10,
    },
    *LOW,
)
KUBERNETES_HIGH = Mix(KUBERNETES, *HIGH)
KUBERNETES_LOW = Mix(KUBERNETES, *LOW)


class TrafficClient(Client):
    """A client that also keeps its replies for history.py."""

    def __init__(self, number, load):
        super().__init__(number, load)
        self.pause = load.mix.pause
        self.revisions = []  # (request time, reply time, revision)
        self.ranges = []  # (request, reply, revision)
        self.revocations = []  # (lease ID, revision)
        self.newest = 0  # the highest revision in a reply
        self.known = {}  # key: the KeyValue that this client has seen last
        self.rest = None  # the request for the next page of a list
        self.lease = 0
        self.leased = []  # the keys and values that it has put with its lease

    def weights(self):
        return {getattr(self, name): weight for name, weight in self.load.mix.weights.items()}

    def may_be_compacted(self, name, request):
        return super().may_be_compacted(name, request) or name == "Range" and 0 < request.revision < self.load.compacted

    def record_reply(self, name, request, reply, begin, end):
        revision = reply.header.revision
        if name in ("Range", "Put", "DeleteRange", "Txn"):
            self.revisions.append((begin, end, revision))
            self.newest = max(self.newest, revision)
        if name == "Range":
            self.record_range(request, reply, revision)
        elif name == "Txn" and request.failure:
            self.record_guarded(request, reply, revision)
        elif name == "LeaseGrant":
            self.lease = reply.ID
        elif name == "LeaseRevoke":
            self.revocations.append((request.ID, revision))

    def record_range(self, request, reply, revision):
        """Keeps a range for checking, remembers its keys, and prepares the request for its next page."""
        self.ranges.append((request, reply, revision))
        self.known |= {pair.key: pair for pair in reply.kvs}
        if reply.more:
            self.rest = pb.RangeRequest(
                key=reply.kvs[-1].key + b"\0",
                range_end=request.range_end,
                limit=request.limit,
                revision=request.revision or revision,
            )

    def record_guarded(self, request, reply, revision):
        """Updates what this client knows about a key from the outcome of a `guarded` transaction."""
        key = request.compare[0].key
        self.known.pop(key, None)
        if not reply.succeeded:
            self.record_range(request.failure[0].request_range, reply.responses[0].response_range, revision)
        elif request.success[0].HasField("request_put"):
            self.known[key] = pb.KeyValue(value=request.success[0].request_put.value, mod_revision=revision)

    # ---- Lists

    def list_keys(self, key, revision=0):
        """Lists the key's group, either all at once or in pages of one or two keys."""
        prefix = key[: key.rindex(b"/") + 1]
        request = pb.RangeRequest(
            key=prefix, range_end=prefix_end(prefix), limit=random.randrange(3), revision=revision
        )
        return "Range", request, {}

    def next_page(self, key):
        request = self.rest
        self.rest = None
        return ("Range", request, {}) if request else self.list_keys(key)

    def old_list(self, key):
        """Lists at one of the last 40 revisions, which may have been compacted."""
        return self.list_keys(key, max(self.load.before, self.newest - random.randrange(40)))

    # ---- Leases

    def put_with_lease(self, key):
        """Puts a key with this client's lease. If it has none, grants one that will outlast the test instead."""
        if not self.lease:
            return "LeaseGrant", pb.LeaseGrantRequest(TTL=7200), {}
        name, request, operations = self.put(key)
        request.lease = self.load.leases[request.value] = self.lease
        self.leased.append((key, request.value))
        return name, request, operations

    def revoke(self, key):
        if not self.leased:
            return self.put_with_lease(key)
        # For a single key, this is a deletion that happens only if the key still has the value, and whose result is
        # unknown.
        self.history += [
            (key, operation("replace", None, value)._replace(begin=time.monotonic())) for key, value in self.leased
        ]
        request = pb.LeaseRevokeRequest(ID=self.lease)
        self.lease = 0
        self.leased = []
        return "LeaseRevoke", request, {}

    # ---- Kubernetes

    def update(self, key):
        """Creates the key if this client does not know it."""
        value = self.value()
        return self.guarded(key, pb.RequestOp(request_put=pb.PutRequest(key=key, value=value)), value)

    def remove(self, key):
        if key not in self.known:
            return self.update(key)
        return self.guarded(key, pb.RequestOp(request_delete_range=pb.DeleteRangeRequest(key=key)), None)

    def guarded(self, key, write, value):
        """Writes if the key has not changed, and otherwise reads it.

        No value is written twice, so comparing the revision is the same as comparing the value.
        """
        old = self.known.get(key)
        request = pb.TxnRequest(success=[write], failure=[pb.RequestOp(request_range=pb.RangeRequest(key=key))])
        request.compare.add(key=key, target=pb.Compare.MOD, mod_revision=old.mod_revision if old else 0)
        return "Txn", request, {key: operation("replace", value, old and old.value)}


class ResumingWatcher(threading.Thread):
    """Watches the clients' keys with random options and requests progress notifications.

    After a few responses, it resumes at a random member, which may be lagging. Sometimes it rewinds, so that the events
    come from history or have been compacted.
    """

    def __init__(self, load):
        super().__init__(daemon=True)
        self.load = load
        self.watches = []
        self.reached = load.before  # the highest revision in an event or progress notification
        self.call = None
        self.stopping = False

    def run(self):
        start = self.reached + 1
        while not self.stopping:
            request = pb.WatchCreateRequest(
                key=b"k/",
                range_end=b"k0",
                start_revision=start,
                prev_kv=random.random() < 0.7,
                filters=random.choice([[], [], [PUT], [DELETE]]),
            )
            self.watches.append(Watch(request, []))
            start = self.follow(
                self.watches[-1],
                random.choice([member for member in self.load.cluster.voters if member.kind == "ours"]),
            )
            # Sometimes rewind, but never to before the load began.
            if random.random() < 0.3:
                start = max(self.load.before + 1, start - random.randrange(100))
            time.sleep(0.02)

    def stop(self):
        self.stopping = True
        while self.is_alive():
            if self.call:
                self.call.cancel()
            self.join(0.05)

    def follow(self, watch, member):
        """Records some responses. Returns the revision at which to resume."""
        start = watch.request.start_revision
        ended = threading.Event()

        def requests():
            yield pb.WatchRequest(create_request=watch.request).SerializeToString()
            while not ended.is_set():
                yield pb.WatchRequest(progress_request=pb.WatchProgressRequest()).SerializeToString()
                ended.wait(0.1)

        with member.channel() as channel:
            self.call = channel.stream_stream(METHODS["Watch"].path)(requests())
            try:
                # Abandon the stream after a random number of responses.
                for _, raw in zip(range(random.randrange(2, 60)), self.call):
                    response = pb.WatchResponse.FromString(raw)
                    watch.responses.append((response, self.load.compacted))
                    if response.canceled:
                        return response.compact_revision or start
                    if not response.created:
                        start = 1 + (
                            response.events[-1].kv.mod_revision if response.events else response.header.revision
                        )
                        self.reached = max(self.reached, start - 1)
            except grpc.RpcError:
                pass  # the member has failed
            finally:
                ended.set()
        return start


class Traffic(Load):
    """Clients with this mix of requests, and watchers."""

    def __init__(self, cluster, mix):
        self.mix = mix
        self.leases = {}  # value: the lease that it was put with
        self.resuming = []
        super().__init__(cluster, client=TrafficClient)

    def start(self):
        super().start()
        self.resuming = [ResumingWatcher(self) for _ in range(2)]
        for watcher in self.resuming:
            watcher.start()
        return self

    def close(self):
        for watcher in self.resuming:
            watcher.stop()
        super().close()

    def check(self, last):
        """Waits for the watchers to reach the revision `last`, then checks every recorded reply against the history."""
        wait_for(lambda: all(watcher.reached >= last for watcher in self.resuming), f"bookmarks at revision {last}")
        for watcher in self.resuming:
            watcher.stop()
        super().check(last)
        history = History(all_events(self.watchers.values(), last), last, self.leases)
        check_revisions([reply for client in self.clients for reply in client.revisions])
        for client in self.clients:
            for request, reply, revision in client.ranges:
                history.check_range(request, reply, revision)
            for lease, revision in client.revocations:
                history.check_revocation(lease, revision)
        for watcher in self.resuming:
            for watch in watcher.watches:
                history.check_watch(watch)

    def report(self):
        ranges = [request for client in self.clients for request, _, _ in client.ranges]
        watches = [watch for watcher in self.resuming for watch in watcher.watches if watch.responses]
        responses = [response for watch in watches for response, _ in watch.responses if not response.created]
        return (
            f"{super().report()}; {len(ranges)} ranges, "
            f"{sum(request.revision > 0 for request in ranges)} at old revisions; "
            f"{sum(len(client.revocations) for client in self.clients)} revocations; {len(watches)} watches with "
            f"{sum(len(response.events) for response in responses)} events and "
            f"{sum(not response.events and not response.canceled for response in responses)} bookmarks"
        )
