"""test_many_watchers.py: 100,000 watchers on a running server, and clients that do not read their events.

With ETCD_TEST_KIND=real, these tests measure etcd, which exceeds their memory limits.
"""

import contextlib
import queue
import socket
import threading
import time

import grpc
import pytest

from harness.api import METHODS, pb
from harness.clients.http2 import DATA, END_HEADERS, HEADERS, PREFACE, SETTINGS_TYPE, WINDOW_UPDATE, frame
from harness.members import PATIENCE
from harness.servers import IS_LONG, SANITIZE, Server, at_end
from harness.workloads.expensive import KIND, anonymous_memory, call, framed

IDLE_WATCHERS = 100_000
LATE_WATCHERS = 200 if IS_LONG else 80
#: A quarter of the bytes that etcd 3.5.1 needs for a watcher.
MAX_BYTES_PER_WATCHER = 780 / 4
PUT_EVENT = 0


class Stream:
    """A watch stream. After `read`, a thread collects its events."""

    def __init__(self, channel):
        self.outgoing = queue.SimpleQueue()
        self.call = channel.stream_stream(METHODS["Watch"].path, response_deserializer=pb.WatchResponse.FromString)(
            iter(self.outgoing.get, None)
        )
        self.condition = threading.Condition()
        self.created = 0
        #: A (watch ID, key, revision, event type) tuple for each event so far.
        self.events = []
        #: The responses that cancelled a watcher.
        self.cancelled = []
        at_end(self.outgoing.put, None)
        at_end(self.call.cancel)

    def read(self):
        threading.Thread(target=self.collect, daemon=True).start()
        return self

    def collect(self):
        with contextlib.suppress(grpc.RpcError):
            for response in self.call:
                with self.condition:
                    self.created += response.created
                    if response.canceled:
                        self.cancelled.append(response)
                    self.events += [
                        (response.watch_id, event.kv.key, event.kv.mod_revision, event.type)
                        for event in response.events
                    ]
                    self.condition.notify_all()

    def watch(self, key, end=b"", **fields):
        create = pb.WatchCreateRequest(key=key, range_end=end, **fields)
        self.outgoing.put(pb.WatchRequest(create_request=create).SerializeToString())

    def wait(self, condition):
        with self.condition:
            assert self.condition.wait_for(condition, PATIENCE), (
                f"stuck after {self.created} new watchers and {len(self.events)} events"
            )

    def wait_for_revision(self, revision):
        self.wait(lambda: self.events and self.events[-1][2] >= revision)

    @property
    def revisions(self):
        return [event[2] for event in self.events]


def connect(server):
    channel = server.channel()
    at_end(channel.close)
    return channel


@pytest.fixture
def server():
    return Server(KIND).start()


@pytest.fixture
def put(server):
    """Puts a key, and returns the revision."""
    send = connect(server).unary_unary(METHODS["Put"].path, pb.PutRequest.SerializeToString, pb.PutResponse.FromString)
    return lambda key, value=b"v": send(pb.PutRequest(key=key, value=value), timeout=PATIENCE).header.revision


class TenStreams:
    """Ten watch streams on one hand-written HTTP/2 connection, since grpcio takes a minute for 100,000 requests."""

    def __init__(self, server):
        self.socket = socket.create_connection(("127.0.0.1", server.client_port), PATIENCE)
        self.frames = self.socket.makefile("rb")
        self.bodies = [bytearray() for _ in range(10)]
        at_end(self.socket.close)
        at_end(self.frames.close)
        # In HPACK, 0x83 and 0x86 mean POST and http, 4 is the path, 1 the host, and 0x0f10 the content type.
        path = METHODS["Watch"].path.encode()
        head = b"\x83\x86\x04" + bytes([len(path)]) + path + b"\x01\x01x\x0f\x10\x10application/grpc"
        # Setting 4 (the initial window size) and a WINDOW_UPDATE let the server send without a limit.
        windows = frame(SETTINGS_TYPE, 0, 0, b"\0\4\x7f\0\0\0") + frame(WINDOW_UPDATE, 0, 0, b"\x7f\0\0\0")
        self.socket.sendall(
            PREFACE + windows + b"".join(frame(HEADERS, END_HEADERS, 2 * stream + 1, head) for stream in range(10))
        )

    def ask(self, stream, requests):
        """Sends the requests and returns one response for each. Streams 0 to 9 have the HTTP/2 IDs 1, 3, ... 19."""
        self.socket.sendall(frame(DATA, 0, 2 * stream + 1, b"".join(map(framed, requests))))
        return [self.receive(stream) for _ in requests]

    def receive(self, stream):
        """Returns the next response on a stream, and buffers whatever arrives for the others."""
        body = self.bodies[stream]
        # Read until we have a complete gRPC message: a flag byte, a 4-byte length and the payload.
        while len(body) < (end := 5 + int.from_bytes(body[1:5], "big")):
            # An HTTP/2 frame header holds the length (3 bytes), the type, the flags and the stream ID (4 bytes).
            head = self.frames.read(9)
            assert head, "the server has closed the connection"
            payload = self.frames.read(int.from_bytes(head[:3], "big"))
            if head[3] == DATA:
                self.bodies[int.from_bytes(head[5:], "big") // 2] += payload
        response = pb.WatchResponse.FromString(bytes(body[5:end]))
        del body[:end]
        return response


def test_100000_watchers_need_little_memory_and_each_gets_only_its_own_event(server, put):
    """There are 100 streams. Stream s watches the keys s, 100 + s, 200 + s and so on."""

    def key(number):
        return b"/registry/pods/%08d" % number

    streams = [(connection, stream) for connection in [TenStreams(server) for _ in range(10)] for stream in range(10)]
    time.sleep(2)
    before = anonymous_memory(server)
    # Create 10,000 watchers per round, 100 on each stream.
    for first in range(0, IDLE_WATCHERS, 10_000):
        for index, (connection, stream) in enumerate(streams):
            requests = [
                pb.WatchRequest(create_request={"key": key(number)})
                for number in range(first + index, first + 10_000, 100)
            ]
            assert all(response.created and not response.canceled for response in connection.ask(stream, requests))
    time.sleep(3)
    # The connections and streams already existed, so this is the cost of the watchers only.
    bytes_per_watcher = (anonymous_memory(server) - before) / IDLE_WATCHERS
    print(f"{bytes_per_watcher:.0f} bytes per idle watcher")
    # A sanitizer adds memory to each block, and keeps freed memory.
    assert SANITIZE or bytes_per_watcher < MAX_BYTES_PER_WATCHER

    # Write a sample of the keys. The step is coprime to 100, so the sample covers every stream.
    for number in range(0, IDLE_WATCHERS, 251):
        revision = put(key(number))
        connection, stream = streams[number % 100]
        response = connection.receive(stream)
        assert response.watch_id == number // 100
        assert [(event.type, event.kv.key, event.kv.mod_revision) for event in response.events] == [
            (PUT_EVENT, key(number), revision)
        ]

    # No stream may have an event left over, so the next thing it receives must be the response to a new request.
    time.sleep(0.5)
    for connection, stream in streams:
        (response,) = connection.ask(stream, [pb.WatchRequest(create_request={"key": b"unused"})])
        assert response.created, "an event has arrived twice, or on another stream"


def test_each_change_reaches_2000_watchers_of_a_prefix_once(server, put):
    channel = connect(server)
    streams = [Stream(channel).read() for _ in range(4)]
    for stream in streams:
        for _ in range(500):
            stream.watch(b"/fan/", b"/fan0")
        stream.wait(lambda: stream.created == 500)
    revisions = [put(b"/fan/%d" % number) for number in range(3)]
    expected = [
        (watcher, b"/fan/%d" % number, revisions[number], PUT_EVENT) for watcher in range(500) for number in range(3)
    ]
    for stream in streams:
        stream.wait(lambda: len(stream.events) >= len(expected))
        assert sorted(stream.events) == expected


def write_120_megabytes(put):
    return [put(b"/slow/%02d" % (number % 20), bytes(300_000)) for number in range(400)]


def watcher_that_does_not_read(server):
    """It has a connection of its own, because it blocks the flow-control window of the whole connection."""
    stream = Stream(connect(server))
    stream.watch(b"/slow/", b"/slow0")
    assert next(stream.call).created
    return stream


def test_a_watcher_that_does_not_read_costs_little_memory_and_later_gets_all_events(server, put):
    def write():
        before = anonymous_memory(server)
        revisions = write_120_megabytes(put)
        time.sleep(1)
        return (anonymous_memory(server) - before) >> 20, revisions

    # The writes need memory even without a watcher, because the latest log entries stay in memory.
    baseline_mb, _ = write()
    stream = watcher_that_does_not_read(server)
    watched_mb, revisions = write()
    print(f"the server grows by {baseline_mb} MB without the watcher, and then by {watched_mb} MB with it")
    # The server may buffer at most a fifth of the 120 MB that the watcher hasn't read.
    assert watched_mb - baseline_mb < 24
    stream.read().wait_for_revision(revisions[-1])
    revisions.append(put(b"/slow/last"))
    stream.wait_for_revision(revisions[-1])
    assert stream.revisions == revisions


def test_a_watcher_whose_missed_events_were_compacted_is_cancelled_after_the_earlier_ones(server, put):
    stream = watcher_that_does_not_read(server)
    revisions = write_120_megabytes(put)
    call(server, "Compact", pb.CompactionRequest(revision=revisions[-1]))
    stream.read().wait(lambda: stream.cancelled or len(stream.events) == len(revisions))
    assert [response.compact_revision for response in stream.cancelled] == [revisions[-1]]
    assert len(stream.events) < len(revisions) and stream.revisions == revisions[: len(stream.events)]


def test_watchers_that_start_in_the_past_get_all_old_and_new_events_once(server, put):
    revisions = [put(b"/late/%d" % (number % 7), b"%d" % number) for number in range(3000)]
    channel = connect(server)
    streams = [Stream(channel).read() for _ in range(LATE_WATCHERS)]
    for stream, revision in zip(streams, revisions):
        stream.watch(b"/late/", b"/late0", start_revision=revision)
    for stream in streams:
        stream.wait_for_revision(revisions[-1])
    revisions.append(put(b"/late/new"))
    for index, stream in enumerate(streams):
        stream.wait_for_revision(revisions[-1])
        assert stream.revisions == revisions[index:]
