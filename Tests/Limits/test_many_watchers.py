"""test_many_watchers.py: 100,000 watchers on a running server, and clients that do not read their events.

    python3 test_many_watchers.py                our server
    python3 test_many_watchers.py --side real    the same with etcd (the memory limits apply only to our server)

    crowd       10 connections x 10 streams, 100,000 watchers, each for one key    memory per watcher; each of 400 changes
                                                                                   reaches the right watcher once
    fan-out     2,000 watchers of the same prefix on 4 streams                     each change reaches all of them once
    slow        a client does not read while 120 MB are written                    the server's memory stays small, and the
                                                                                   client later receives all events
    forgotten   the same, but the missed events are compacted in the meantime      the watcher is cancelled with that reason
    late        200 watchers that start in the past, on as many streams            all receive the same old and new events

Google's library decodes the events that grpcio receives. The memory limit is a quarter of what etcd 3.5.1 needs, measured
with this program (780 bytes per watcher on one stream). `--side real` repeats that measurement.
"""
import argparse
import os
import queue
import threading
import time

from harness import results
from harness.api import METHODS, pb
from harness.servers import GRPC_OPTIONS, SANITIZE, Server, exit_now

import grpc

CROWD = int(os.environ.get("ETCD_TEST_WATCHERS", "100000"))
#: A quarter of the memory that etcd needs.
LIMIT_BYTES = 780 / 4
PATIENCE = 60


class Stream:
    """A watch stream. A thread collects its events, unless `reads` is false."""

    def __init__(self, channel, reads=True):
        self.outgoing = queue.SimpleQueue()
        self.call = channel.stream_stream(METHODS["Watch"].path)(iter(self.outgoing.get, None))
        self.condition = threading.Condition()
        self.created = 0
        self.events = []
        self.cancelled = []
        if reads:
            self.read()

    def read(self):
        threading.Thread(target=self._read, daemon=True).start()

    def _read(self):
        try:
            for raw in self.call:
                response = pb.WatchResponse.FromString(raw)
                with self.condition:
                    self.created += response.created
                    if response.canceled:
                        self.cancelled.append(response)
                    self.events += [(response.watch_id, event.kv.key, event.kv.mod_revision, event.type) for event in response.events]
                    self.condition.notify_all()
        except grpc.RpcError:
            pass

    def watch(self, key, end=b"", **fields):
        create = pb.WatchCreateRequest(key=key, range_end=end, **fields)
        self.outgoing.put(pb.WatchRequest(create_request=create).SerializeToString())

    def wait(self, what, patience=PATIENCE):
        """Waits until `what()` is true. Returns false after a timeout."""
        with self.condition:
            return self.condition.wait_for(what, patience)

    def close(self):
        self.call.cancel()
        self.outgoing.put(None)


class Rig:
    """A server and functions to use it."""

    def __init__(self, kind):
        self.kind = kind
        self.server = Server(kind, flags=["--quota-backend-bytes=8589934592"] if kind == "real" else []).start()
        self.channel = self.server.channel()
        self.unary = {name: self.channel.unary_unary(METHODS[name].path) for name in ("Put", "Compact", "Range")}

    def put(self, key, value=b"v"):
        reply = self.unary["Put"](pb.PutRequest(key=key, value=value).SerializeToString(), timeout=30)
        return pb.PutResponse.FromString(reply).header.revision

    def compact(self, revision):
        self.unary["Compact"](pb.CompactionRequest(revision=revision).SerializeToString(), timeout=30)

    def memory(self):
        """Memory that does not belong to a file, in KiB."""
        with open(f"/proc/{self.server.pid}/status") as status:
            return next(int(line.split()[1]) for line in status if line.startswith("RssAnon:"))


def crowd(rig):
    channels = [rig.server.channel() for _ in range(10)]
    streams = [Stream(channel) for channel in channels for _ in range(10)]
    time.sleep(2)
    before, since = rig.memory(), time.monotonic()
    for number in range(CROWD):
        streams[number % 100].watch(b"/registry/pods/%08d" % number)
    wanted = CROWD // 100
    made = all(stream.wait(lambda: stream.created == wanted, 240) for stream in streams)
    results.check(made, f"{CROWD:,} watchers on 100 streams are created in {time.monotonic() - since:.0f} s")
    time.sleep(3)
    each = (rig.memory() - before) * 1024 / CROWD
    # The connections and streams already existed, so this is the cost of the watchers only. A sanitizer adds memory to
    # each block and keeps freed memory, so the limit does not apply.
    judged = rig.kind == "ours" and not SANITIZE
    results.check(not judged or each < LIMIT_BYTES, f"RssAnon per idle watcher: {each:.0f} bytes (at most {LIMIT_BYTES:.0f})")

    written, took = {}, []
    for number in range(0, CROWD, max(CROWD // 400, 1)):
        since = time.monotonic()
        written[number] = rig.put(b"/registry/pods/%08d" % number)
        received = streams[number % 100].wait(lambda: any(event[2] == written[number] for event in streams[number % 100].events))
        took.append((time.monotonic() - since) * 1000)
        if not received:
            break
    time.sleep(0.5)
    events = sorted((place, *event) for place, stream in enumerate(streams) for event in stream.events)
    expected = sorted((number % 100, number // 100, b"/registry/pods/%08d" % number, revision, 0) for number, revision in written.items())
    took.sort()
    results.check(events == expected, f"{len(expected)} changes: each reaches the watcher of its key once; "
                 f"from the put to the event {took[len(took) // 2]:.1f} ms (median), {took[len(took) * 99 // 100]:.1f} ms (99th percentile)")
    for stream in streams:
        stream.close()
    for channel in channels:
        channel.close()


def fan_out(rig):
    streams = [Stream(rig.channel) for _ in range(4)]
    for stream in streams:
        for _ in range(500):
            stream.watch(b"/fan/", b"/fan0")
    for stream in streams:
        stream.wait(lambda: stream.created == 500)
    since = time.monotonic()
    revisions = [rig.put(b"/fan/%d" % number) for number in range(3)]
    for stream in streams:
        stream.wait(lambda: len(stream.events) >= 1500)
    took = time.monotonic() - since
    expected = sorted((watcher, b"/fan/%d" % number, revisions[number], 0) for watcher in range(500) for number in range(3))
    good = all(sorted(stream.events) == expected for stream in streams)
    results.check(good, f"3 changes reach 2,000 watchers of a prefix once, in the order of revisions, within {took * 1000:.0f} ms")
    for stream in streams:
        stream.close()


def write_much(rig, count, size):
    value = bytes(size)
    return [rig.put(b"/slow/%02d" % (number % 20), value) for number in range(count)]


def slow(rig):
    # First measure the same writes without a watcher. They need memory as well, because the latest log entries stay in
    # memory.
    memory = [rig.memory()]
    write_much(rig, 400, 300_000)
    time.sleep(1)
    memory.append(rig.memory())
    # On a connection of its own, because a client that does not read blocks the flow-control window of its whole
    # connection.
    channel = grpc.insecure_channel(rig.server.address, GRPC_OPTIONS)
    stream = Stream(channel, reads=False)
    stream.watch(b"/slow/", b"/slow0")
    time.sleep(0.5)
    revisions = write_much(rig, 400, 300_000)
    time.sleep(1)
    memory.append(rig.memory())
    grown = (memory[2] - memory[1] - (memory[1] - memory[0])) / 1024
    results.check(rig.kind != "ours" or grown < 24, f"a client that does not read while 120 MB are written costs {grown:.1f} MB "
                 f"in addition to the {(memory[1] - memory[0]) / 1024:.0f} MB for the writes themselves")
    stream.read()
    stream.wait(lambda: len(stream.events) >= len(revisions))
    results.check([event[2] for event in stream.events] == revisions, f"later it receives all {len(revisions)} changes once and in order")
    # Now the watcher is up to date.
    last = rig.put(b"/slow/last")
    results.check(stream.wait(lambda: stream.events[-1][2] == last, 10), "and new events")
    stream.close()
    channel.close()


def forgotten(rig):
    channel = grpc.insecure_channel(rig.server.address, GRPC_OPTIONS)
    stream = Stream(channel, reads=False)
    stream.watch(b"/slow/", b"/slow0")
    time.sleep(0.5)
    revisions = write_much(rig, 400, 300_000)
    rig.compact(revisions[-1])
    stream.read()
    stream.wait(lambda: stream.cancelled or len(stream.events) == len(revisions))
    received = [event[2] for event in stream.events]
    is_reported = [response.compact_revision for response in stream.cancelled] == [revisions[-1]]
    if rig.kind == "ours":
        results.check(is_reported and received == revisions[:len(received)] and len(received) < len(revisions),
                     f"if missed events were compacted, the watcher receives the {len(received)} events sent before, and is then cancelled")
    stream.close()
    channel.close()


def late(rig):
    revisions = [rig.put(b"/late/%d" % (number % 7), b"%d" % number) for number in range(3000)]
    streams = [Stream(rig.channel) for _ in range(200)]
    since = time.monotonic()
    for place, stream in enumerate(streams):
        stream.watch(b"/late/", b"/late0", start_revision=revisions[place])
    for stream in streams:
        stream.wait(lambda: stream.events and stream.events[-1][2] == revisions[-1])
    took = time.monotonic() - since
    good = all([event[2] for event in stream.events] == revisions[place:] for place, stream in enumerate(streams))
    results.check(good, f"200 watchers that start up to 3,000 revisions in the past receive all events once and in order, within {took:.1f} s")
    last = rig.put(b"/late/new")
    results.check(all(stream.wait(lambda: stream.events[-1][2] == last, 10) for stream in streams), "and then new events")
    for stream in streams:
        stream.close()


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--side", choices=["ours", "real"], default="ours")
    parser.add_argument("parts", nargs="*", default=[])
    options = parser.parse_args()
    rig = Rig(options.side)
    for part in (crowd, fan_out, slow, forgotten, late):
        if not options.parts or part.__name__ in options.parts:
            part(rig)
    rig.server.stop()
    # grpcio's threads may still wait for streams that no longer exist.
    results.finish(exit_now)


if __name__ == "__main__":
    main()
