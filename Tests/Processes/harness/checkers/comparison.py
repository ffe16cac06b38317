"""comparison.py: sends the same calls to two servers, and finds where their replies differ.

Two servers with the same identity receive the same calls in the same order. Their replies must be equal, except for
what differences.py ignores:

    workload --- call ---> first  --- reply ---> equal bytes? --- no ---> equal without what
             \\-- call ---> second --- reply ---/                          differences.py ignores? --- no ---> reported

Watches respond at any time, so their responses are collected in a list per watcher, and compared after a barrier: a put
to a key that every stream watches. All earlier events must have arrived before the event of the barrier.

At the end, all keys are read and hashed at every available revision, before and after a compaction, and the whole
database files are compared.
"""

import collections
import hashlib
import os
import queue
import threading
import time

import grpc

from harness.api import METHODS, pb, show
from harness.checkers import differences
from harness.idle import wait_idle
from harness.servers import Server, at_end
from harness.storage import boltfile
from harness.workloads.workload import BARRIER, BARRIER_ID, Call, Check, Close, Open, Pause, Send, Settle, Workload

PATIENCE = 60 * int(os.environ.get("ETCD_TEST_SLOWER", "1"))
#: How often etcd serves watchers that are catching up on old revisions: 100 ms, plus a margin.
CATCH_UP_INTERVAL = 0.13
#: The size of the checksum at the end of a snapshot.
SHA256_BYTES = 32


class Difference(Exception):
    """The two servers differ. The text explains how."""


class WatchCall:
    """A watch stream to one server, with all responses in order."""

    def __init__(self, channel, metadata=None):
        self.outgoing = queue.SimpleQueue()  # encoded requests; None closes the sending side
        self.condition = threading.Condition()
        self.by_watcher = collections.defaultdict(list)  # watch ID: its encoded responses
        self.compared = collections.Counter()  # watch ID: how many of them have been compared
        self.replies = 0  # responses without events
        self.total = 0  # those responses, plus all events
        self.barrier = 0  # the revision of the latest barrier event
        self.changed = time.monotonic()  # when the latest response arrived
        self.ended = None  # the stream's final status
        self.call = channel.stream_stream(METHODS["Watch"].path)(iter(self.outgoing.get, None), metadata=metadata)
        threading.Thread(target=self.read, daemon=True).start()

    def read(self):
        """Collects responses on a background thread until the stream ends."""
        status = "ended normally"
        try:
            for raw in self.call:
                response = pb.WatchResponse.FromString(raw)
                with self.condition:
                    self.by_watcher[response.watch_id].append(raw)
                    self.total += max(1, len(response.events))
                    self.changed = time.monotonic()
                    if not response.events:
                        self.replies += 1
                    elif response.watch_id == BARRIER_ID:
                        self.barrier = response.events[-1].kv.mod_revision
                    self.condition.notify_all()
        except grpc.RpcError as error:
            status = f"{error.code().name}: {error.details()}"
        self.outgoing.put(None)  # This ends the thread in which gRPC sends the requests.
        with self.condition:
            self.ended = status
            self.condition.notify_all()

    def due(self, watch_id, newest):
        """The responses up to the revision `newest` that have not been compared.

        A watcher that lags may receive newer events in the same response, which is then split in two.
        """
        with self.condition:
            responses = self.by_watcher[watch_id]
            start = self.compared[watch_id]
            for index in range(start, len(responses)):
                response = pb.WatchResponse.FromString(responses[index])
                count = sum(event.kv.mod_revision <= newest for event in response.events)
                if count == len(response.events):
                    continue
                if count > 0:
                    older = pb.WatchResponse(header=response.header, watch_id=watch_id, events=response.events[:count])
                    del response.events[:count]
                    responses[index : index + 1] = older.SerializeToString(), response.SerializeToString()
                return responses[start : index + (count > 0)]
            return responses[start:]

    def wait(self, condition, patience=None):
        with self.condition:
            return self.condition.wait_for(condition, PATIENCE if patience is None else patience)


class Side:
    """A server and the connection to it."""

    def __init__(self, server, work=Workload):
        self.server = server
        self.work = work
        self.channel = server.channel()
        self.stubs = {}
        self.streams = []
        at_end(self.close)

    def stub(self, path):
        if path not in self.stubs:
            self.stubs[path] = self.channel.unary_unary(path)
        return self.stubs[path]

    def begin(self, call):
        """Starts a unary call, and returns a future for `finish`."""
        return self.stub(call.path).future(call.bytes, timeout=60, metadata=call.metadata or self.work.call_metadata)

    @staticmethod
    def finish(future):
        """Returns the bytes of a reply, or its error as text."""
        try:
            return future.result()
        except grpc.RpcError as error:
            return f"{error.code().name}: {error.details()}"

    def ask(self, name, request):
        """Makes a single call and decodes the reply."""
        reply = self.finish(self.begin(Call(name, request)))
        return reply if isinstance(reply, str) else METHODS[name].response.FromString(reply)

    def watch(self, *requests):
        """Opens a watch stream, sends these requests and returns all the responses.

        Some requests get no response, so after each one we give the server three catch-up intervals.
        """
        stream = WatchCall(self.channel, self.work.stream_metadata)
        for request in requests:
            stream.outgoing.put(pb.WatchRequest(**request).SerializeToString())
            wait_idle(3 * CATCH_UP_INTERVAL, self.server.pid, os.getpid())
        stream.call.cancel()
        return [pb.WatchResponse.FromString(raw) for responses in stream.by_watcher.values() for raw in responses]

    def close(self):
        for stream in self.streams:
            stream.call.cancel()
        self.channel.close()


def count_events(responses):
    return sum(len(pb.WatchResponse.FromString(raw).events) for raw in responses)


class Coverage:
    """Counts which requests, options and errors occurred."""

    REQUESTS = [
        "RangeRequest",
        "PutRequest",
        "DeleteRangeRequest",
        "TxnRequest",
        "Compare",
        "RequestOp",
        "CompactionRequest",
        "LeaseGrantRequest",
        "LeaseTimeToLiveRequest",
        "WatchCreateRequest",
        "WatchCancelRequest",
        "WatchRequest",
        "HashKVRequest",
        "MemberListRequest",
        "AlarmRequest",
    ]
    CALLS = [
        "Range",
        "Put",
        "DeleteRange",
        "Txn",
        "Compact",
        "Watch",
        "Status",
        "HashKV",
        "MemberList",
        "Alarm",
        "Snapshot",
        "Hash",
        "LeaseGrant",
        "LeaseRevoke",
        "LeaseKeepAlive",
        "LeaseTimeToLive",
        "LeaseLeases",
        "Lock",
        "Unlock",
        "Campaign",
        "Proclaim",
        "Leader",
        "Resign",
        "Defragment",
        "UserAdd",
        "UserGrantRole",
        "RoleAdd",
        "RoleGrantPermission",
        "RoleGet",
    ]
    ERRORS = [
        "INVALID_ARGUMENT: etcdserver: key is not provided",
        "INVALID_ARGUMENT: etcdserver: key not found",
        "INVALID_ARGUMENT: etcdserver: value is provided",
        "INVALID_ARGUMENT: etcdserver: lease is provided",
        "INVALID_ARGUMENT: etcdserver: too many operations in txn request",
        "INVALID_ARGUMENT: etcdserver: duplicate key given in txn request",
        "INVALID_ARGUMENT: etcdserver: request is too large",
        "NOT_FOUND: etcdserver: requested lease not found",
        "FAILED_PRECONDITION: etcdserver: lease already exists",
        "OUT_OF_RANGE: etcdserver: too large lease TTL",
        "RESOURCE_EXHAUSTED: etcdserver: mvcc: database space exceeded",
        "DATA_LOSS: etcdserver: corrupt cluster",
        "OUT_OF_RANGE: etcdserver: mvcc: required revision has been compacted",
        "OUT_OF_RANGE: etcdserver: mvcc: required revision is a future revision",
        "RESOURCE_EXHAUSTED: grpc: received message larger than max",
        "UNIMPLEMENTED: unknown service",
        "UNIMPLEMENTED: unknown method",
        "INTERNAL: grpc: error unmarshalling request",
        "watch cancelled: mvcc: watcher range is empty",
        "watch cancelled: mvcc: duplicate watch ID provided on the WatchStream",
        "watch cancelled: compacted",
        "watch cancelled: on request",
    ]

    def __init__(self):
        self.calls = collections.Counter()
        self.options = collections.Counter()
        self.sorts = collections.Counter()
        self.compares = collections.Counter()
        self.errors = collections.Counter()
        self.events = collections.Counter()
        # Byte-identical replies, and lists of watch responses that matched after regrouping or exactly.
        self.identical = self.regrouped = self.lists = 0

    def request(self, message):
        """Counts the fields that are set in a request and its nested messages."""
        name = message.DESCRIPTOR.name
        for field, value in message.ListFields():
            self.options[f"{name}.{field.name}"] += 1
            if field.message_type:
                for part in value if field.is_repeated else [value]:
                    self.request(part)
        if name == "RangeRequest" and (message.sort_order or message.sort_target):
            self.sorts[(message.sort_order, message.sort_target)] += 1
        elif name == "Compare":
            self.compares[(message.target, message.result)] += 1
        elif name == "WatchCreateRequest":
            for kind in message.filters:
                self.options[f"WatchCreateRequest.filters={kind}"] += 1

    def response(self, response):
        """Counts a watch response's events, cancellation or progress notification."""
        for event in response.events:
            self.events[("PUT", "DELETE")[event.type] + (" with prev_kv" if event.HasField("prev_kv") else "")] += 1
        if response.canceled:
            reason = response.cancel_reason or ("compacted" if response.compact_revision else "on request")
            self.errors["watch cancelled: " + reason] += 1
        if not response.events and not response.created and not response.canceled:
            self.events["progress"] += 1

    def missing(self):
        """What a long run of `Workload` must cover, and these runs have not."""
        options = [f"{name}.{field.name}" for name in self.REQUESTS for field in getattr(pb, name).DESCRIPTOR.fields]
        options += ["WatchCreateRequest.filters=0", "WatchCreateRequest.filters=1"]
        # The API has 3 sort orders, 5 sort targets, 5 compare targets and 4 compare operators.
        sorts = [(order, target) for order in range(3) for target in range(5) if order or target]
        compares = [(target, result) for target in range(5) for result in range(4)]
        events = ["PUT", "DELETE", "PUT with prev_kv", "DELETE with prev_kv", "progress"]
        missing = []
        for what, required, counts in (
            ("methods", self.CALLS, self.calls),
            ("options", options, self.options),
            ("sorts", sorts, self.sorts),
            ("compares", compares, self.compares),
            ("kinds of event", events, self.events),
        ):
            missing += [f"{what}: {one}" for one in required if not counts[one]]
        missing += [f"errors: {text}" for text in self.ERRORS if not any(seen.startswith(text) for seen in self.errors)]
        # Regrouping is only acceptable while it's rare. Three cases are allowed however short the run is.
        if self.regrouped > 3 + self.lists // differences.LISTS_PER_REGROUPING:
            missing.append(
                f"watch responses: old events are grouped differently in {self.regrouped} lists, "
                f"and in the same way in {self.lists}"
            )
        return missing


class Run:
    """Runs one seeded workload against two servers.

    It stops after `allowed` differences. `make` is the Workload class, and `compacts` says whether it may compact.
    """

    def __init__(self, kinds, seed, coverage, flags=(), allowed=1, compacts=True, make=Workload):
        self.seed = seed
        self.coverage = coverage
        self.allowed = allowed
        self.found = []  # a report for each difference
        self.starts = {}  # (stream, watch ID): the start revision of each watcher that has had this ID
        self.creations = collections.Counter()  # (stream, watch ID): how many of those the workload knows about
        self.work = make(seed, compacts)
        # Disk syncs do not affect the replies, so etcd runs without them.
        self.servers = [
            Server(
                kind,
                name=f"{'ab'[index]}-{kind.replace('!', '-')}",
                flags=[*flags, *self.work.flags, *(["--unsafe-no-fsync"] if kind.startswith("real") else [])],
            )
            for index, kind in enumerate(kinds)
        ]
        self.restarted = False
        self.differs_in_file = self.servers[0].kind != self.servers[1].kind
        self.sides = [Side(server.start(), self.work) for server in self.servers]
        self.step = 0

    def close(self):
        for side in self.sides:
            side.close()
        for server in self.servers:
            server.kill()

    # ---- Unary calls

    def both(self, call):
        """Makes the same call to both servers and compares the replies. Returns the first server's reply, decoded."""
        self.coverage.calls[call.name] += 1
        if call.request is not None:
            self.coverage.request(call.request)
        # A successful reply is bytes, and an error is a string.
        a, b = self.replies(call)
        if isinstance(a, str):
            self.coverage.errors[a] += 1
        if isinstance(a, str) and isinstance(b, str):
            a = differences.mask_text(a)
            b = differences.mask_text(b)
        if a == b:
            self.coverage.identical += 1
        elif isinstance(a, str) or isinstance(b, str):
            self.differ(call, a, b)
        else:
            self.compare(call, a, b)
        if isinstance(a, str):
            return None
        reply = call.method.response.FromString(a)
        self.work.learn(call, reply)
        return reply

    def replies(self, call):
        """Returns both servers' raw replies.

        The hash at the compacted revision changes when compaction finishes, so we retry HashKV while only one server
        has finished.
        """
        deadline = time.monotonic() + PATIENCE
        while True:
            futures = [side.begin(call) for side in self.sides]
            a, b = (Side.finish(future) for future in futures)
            if (
                call.name != "HashKV"
                or call.request is None
                or str in (type(a), type(b))
                or time.monotonic() > deadline
            ):
                return a, b
            compacting = [pb.HashKVResponse.FromString(raw).compact_revision == call.request.revision for raw in (a, b)]
            if compacting[0] == compacting[1]:
                return a, b
            time.sleep(0.01)

    def compare(self, call, a, b):
        """Compares two replies whose bytes differ, after masking the accepted differences."""
        one, other = (call.method.response.FromString(raw) for raw in (a, b))
        for message in (one, other):
            differences.mask(message)
            if self.work.logs_differ and call.name == "Status":
                message.raftIndex = message.raftAppliedIndex = 0
        differences.mask_ties(call.request, one, other)
        if one != other:
            self.differ(call, a, b)

    def differ(self, call, a, b):
        """Records that the servers gave these different replies to a call."""

        def text(reply):
            return reply if isinstance(reply, str) else show(call.method.response.FromString(reply))

        request = show(call.request) if call.request is not None else call.bytes.hex()
        self.record_difference(f"{call.name} {request}", text(a), text(b))

    def record_difference(self, what, a, b):
        """Records a difference, and raises Difference once there are `allowed` of them."""
        report = (
            f"seed {self.seed}, step {self.step}: {what}\n    {self.servers[0].label:5} {a}\n"
            f"    {self.servers[1].label:5} {b}"
        )
        self.found.append(report)
        if len(self.found) >= self.allowed:
            raise Difference(report)

    # ---- Watches

    def open(self):
        self.coverage.calls["Watch"] += 1
        for side in self.sides:
            side.streams.append(WatchCall(side.channel, self.work.stream_metadata))

    def send(self, step):
        """Sends a watch request to both servers, and waits for the responses that the step expects."""
        self.coverage.request(step.request)
        pair = [side.streams[step.stream] for side in self.sides]
        expected_replies = [stream.replies + (step.waits != "nothing") for stream in pair]
        for stream in pair:
            stream.outgoing.put(step.request.SerializeToString())
        for side, stream, count in zip(self.sides, pair, expected_replies):
            if not stream.wait(lambda: stream.replies >= count or stream.ended):
                self.record_difference(
                    f"watch stream {step.stream}: {show(step.request)}",
                    f"(waited {PATIENCE} s)",
                    f"{side.server.label} does not respond",
                )
            if stream.ended:
                self.record_difference(
                    f"watch stream {step.stream}: {show(step.request)}",
                    "",
                    f"{side.server.label} ended it: {stream.ended}",
                )

        # Nothing marks the end of historical events. Wait until both streams have received the same amount and have
        # been silent for a catch-up interval.
        if step.waits == "past":
            deadline = time.monotonic() + PATIENCE
            while time.monotonic() < deadline:
                silent_seconds = min(time.monotonic() - stream.changed for stream in pair)
                if silent_seconds > CATCH_UP_INTERVAL and pair[0].total == pair[1].total:
                    break
                time.sleep(max(0.005, CATCH_UP_INTERVAL - silent_seconds))
        if step.request.WhichOneof("request_union") != "create_request":
            return
        # The watcher got the ID for which there is now one more creation than we have recorded.
        start = step.request.create_request.start_revision
        for watch_id, raws in pair[0].by_watcher.items():
            responses = [pb.WatchResponse.FromString(raw) for raw in raws]
            starts = self.starts.setdefault((step.stream, watch_id), [])
            if sum(response.created and not response.canceled for response in responses) > len(starts):
                starts.append(start)

    def settle(self):
        """Waits until all expected events have arrived, then compares them.

        The watchers of a stream may receive the events of a revision in any order. After the event of a second put, all
        of them have received those of the first one. The events of the second put are compared the next time.
        """
        streams = [(name, [side.streams[name] for side in self.sides]) for name in sorted(self.work.streams)]
        if not streams:
            return
        replies = [
            self.both(Call("Put", pb.PutRequest(key=BARRIER, value=b"%d %d" % (self.step, number))))
            for number in range(2)
        ]
        if None in replies:
            return
        first, second = (reply.header.revision for reply in replies)
        for name, pair in streams:
            for side, stream in zip(self.sides, pair):
                if not stream.wait(lambda: stream.barrier >= second or stream.ended):
                    self.record_difference(
                        f"watch stream {name}: an event of revision {second}",
                        f"(waited {PATIENCE} s)",
                        f"was not received from {side.server.label}",
                    )
            self.compare_streams(name, pair, first)

    def compare_streams(self, name, pair, newest):
        """Compares the responses of a stream up to a revision, separately for each watcher."""
        for watch_id in sorted(set(pair[0].by_watcher) | set(pair[1].by_watcher)):
            deadline = time.monotonic() + PATIENCE
            while True:
                # If this test reads slowly, a watcher with large events can be slower than the watcher of the barrier.
                a, b = (stream.due(watch_id, newest) for stream in pair)
                if a == b or count_events(a) == count_events(b) or time.monotonic() > deadline:
                    break
                time.sleep(0.05)
            for raw in a:
                response = pb.WatchResponse.FromString(raw)
                self.coverage.response(response)
                # Process them in order, because an ID may be cancelled and reused between two comparisons.
                if response.canceled:
                    self.work.cancelled(name, watch_id, response.compact_revision > 0)
                elif response.created:
                    number = self.creations[(name, watch_id)]
                    self.work.created(name, watch_id, self.starts[(name, watch_id)][number])
                    self.creations[(name, watch_id)] += 1
            if a == b:
                self.coverage.identical += len(a)
                self.coverage.lists += len(a) > 0
            else:
                self.compare_regrouped(
                    f"watch stream {name}, watcher {watch_id}", differences.joined(a), differences.joined(b)
                )
            for stream, part in zip(pair, (a, b)):
                stream.compared[watch_id] += len(part)

    def compare_regrouped(self, what, a, b):
        """Compares two lists of responses with different bytes. They may only differ in how old events are grouped."""
        for index in range(max(len(a), len(b))):
            one, other = (part[index] if index < len(part) else None for part in (a, b))
            if one != other:
                one, other = ("no response" if part is None else show(part) for part in (one, other))
                return self.record_difference(f"{what}, response {index}", one, other)
        self.coverage.regrouped += 1

    def close_stream(self, step):
        pair = [side.streams[step.stream] for side in self.sides]
        if step.half:
            # A client that has finished sending still receives events, so the server must keep the stream open.
            for stream in pair:
                stream.outgoing.put(None)
            self.settle()
        if pair[0].ended != pair[1].ended:
            self.record_difference(
                f"watch stream {step.stream}: the client has finished sending", pair[0].ended, pair[1].ended
            )
        for stream in pair:
            stream.call.cancel()
        del self.work.streams[step.stream]

    # ---- The whole store

    def check(self, thorough=False):
        """Compares all keys and the hashes of their history, at the current and at older revisions."""
        everything = dict(key=b"\0", range_end=b"\0")
        oldest = max(1, self.work.compacted)
        revisions = list(range(oldest, self.work.revision + 1))
        if not thorough:
            revisions = self.work.random.sample(revisions, min(3, len(revisions)))
        elif len(revisions) > 400:
            # Bound the work: keep the first and last 100 revisions, and an evenly spaced sample of the rest.
            revisions = (
                revisions[:100] + revisions[100 : -100 : max(1, (len(revisions) - 200) // 200)] + revisions[-100:]
            )
        self.both(Call("Range", pb.RangeRequest(**everything)))
        self.both(Call("HashKV", pb.HashKVRequest()))
        for revision in revisions:
            self.both(Call("HashKV", pb.HashKVRequest(revision=revision)))
            if not thorough or revision % 10 == 0:
                self.both(Call("Range", pb.RangeRequest(revision=revision, keys_only=thorough, **everything)))

    def finish(self):
        """Compares the whole store before and after a compaction, then fragmented events and the known differences."""
        self.settle()
        self.check(thorough=True)
        self.compare_files()
        if self.work.compacts and self.work.revision > self.work.compacted:
            self.both(Call("Compact", pb.CompactionRequest(revision=self.work.revision, physical=True)))
            self.check(thorough=True)
            self.compare_files()
        self.both(Call("Status", pb.StatusRequest()))
        for step in self.work.fragments():
            self.take(step)
        self.settle()
        self.known_differences()

    def compare_files(self):
        """Compares snapshots of both servers: the checksum and every entry of every bucket."""
        self.coverage.calls["Snapshot"] += 1
        files = []
        for side in self.sides:
            parts = list(
                side.channel.unary_stream(METHODS["Snapshot"].path)(b"", timeout=60, metadata=self.work.stream_metadata)
            )
            parts = [pb.SnapshotResponse.FromString(part) for part in parts]
            data = b"".join(part.blob for part in parts)
            if hashlib.sha256(data[:-SHA256_BYTES]).digest() != data[-SHA256_BYTES:] or parts[-1].remaining_bytes != 0:
                self.record_difference(
                    "Snapshot", "a file and its SHA-256", f"{side.server.label} sends {len(data)} bytes that are not"
                )
            self.compare_remainders(side, parts, len(data) - SHA256_BYTES)
            files.append(boltfile.contents(data[:-SHA256_BYTES]))
            # The hashes of two servers may differ (see differences.py), but each must match the server's own file.
            self.coverage.calls["Hash"] += 1
            reply = side.ask("Hash", pb.HashRequest())
            expected_hash = boltfile.hash_of_all(files[-1])
            if isinstance(reply, str) or reply.hash != expected_hash:
                self.record_difference(
                    "Hash",
                    f"{expected_hash}, which is the hash of the content of the snapshot",
                    f"{side.server.label}: {reply}",
                )
        if not self.differs_in_file:
            self.both(Call("Hash", pb.HashRequest()))
        for path in sorted(set(files[0]) | set(files[1])):
            a, b = (
                differences.mask_entry(
                    path, file.get(path), self.differs_in_file, self.restarted or self.work.logs_differ
                )
                for file in files
            )
            if a != b:
                self.record_difference(f"the file: {path}", str(a)[:300], str(b)[:300])

    def compare_remainders(self, side, parts, size):
        """Checks that each part of a snapshot reports the remaining size correctly. Tools show it as progress."""
        for part in parts[:-1]:
            size -= len(part.blob)
            if part.remaining_bytes != max(0, size):
                return self.record_difference(
                    "Snapshot", f"{size} bytes are left", f"{side.server.label} says {part.remaining_bytes}"
                )

    def known_differences(self):
        """Checks known differences: each server must give exactly its own expected reply."""
        for case in differences.CASES:
            for side, server in zip(self.sides, self.servers):
                expected = case.ours if server.kind == "ours" else case.real
                reply = case.ask(side)
                if reply != expected:
                    self.record_difference(
                        f"{case.name} ({case.why})", f"{case.real} or {case.ours}", f"{server.label}: {reply}"
                    )

    def pause(self):
        """Lets the servers send large events, and this test read them."""
        wait_idle(0.3, *(server.pid for server in self.servers), os.getpid())

    def take(self, step):
        """Executes one workload step on both servers."""
        {
            Call: self.both,
            Open: lambda _: self.open(),
            Send: self.send,
            Close: self.close_stream,
            Settle: lambda _: self.settle(),
            Check: lambda _: self.check(),
            Pause: lambda _: self.pause(),
        }[type(step)](step)

    def go(self, steps):
        """Executes all steps and the final comparison. Raises an error when too many differences were found."""
        for self.step in range(steps):
            self.take(self.work.next())
        while self.work.plan:
            # The run must not end while an alarm is active.
            self.take(self.work.next())
        self.finish()
        if self.found:
            raise Difference(self.found[-1])
