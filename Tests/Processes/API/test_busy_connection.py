"""test_busy_connection.py: heavy but legitimate use of a single connection doesn't trip the server's limits.

The server limits what one connection can cost it (HTTPLimits.swift). A Kubernetes API server sends everything over one
connection, so the limits mustn't get in its way. Each test also runs against etcd, to show that clients can reasonably
expect this.
"""

import contextlib
import os
import socket
import subprocess
import time
from pathlib import Path

import pytest

from harness.api import METHODS, pb
from harness.clients.http2 import frame
from harness.idle import wait_idle
from harness.members import PATIENCE, wait_for
from harness.servers import ETCDCTL, Server, at_end, work_directory

#: How many of each operation the tests send over one connection.
EVENTS = 400
WATCHES = 3000
LISTS = 300
ERRORS = 2000
CANCELS = 4000
#: The servers' file descriptor limit.
FILES = 300
#: HTTP/2 frame types.
DATA, HEADERS, RST_STREAM, SETTINGS, GOAWAY, WINDOW_UPDATE = 0, 1, 3, 4, 7, 8
#: HTTP/2 frame flags.
END_STREAM, END_HEADERS = 1, 4
#: The payload of an RST_STREAM frame with the error code CANCEL.
CANCEL = b"\0\0\0\x08"


@pytest.fixture(scope="module", params=[pytest.param("real", marks=pytest.mark.etcd), "ours"])
def kind(request):
    return request.param


@pytest.fixture(scope="module")
def server(kind):
    server = with_few_files(kind)
    yield server
    server.stop()


@pytest.fixture
def put(server):
    with server.channel() as channel:
        call = channel.unary_unary(METHODS["Put"].path)
        yield lambda key, value=b"": call(pb.PutRequest(key=key, value=value).SerializeToString(), timeout=PATIENCE)


def with_few_files(kind):
    """Starts a server that may open at most FILES file descriptors."""
    server = Server(kind)
    server.under = ["prlimit", f"--nofile={FILES}:{FILES}"]
    return server.start()


class Connection:
    """A raw HTTP/2 connection, so that a test controls each frame that's sent."""

    def __init__(self, server):
        self.socket = socket.create_connection(("127.0.0.1", server.client_port), 60)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.received = self.socket.makefile("rb", 1 << 20)
        at_end(self.socket.close)
        at_end(self.received.close)
        self.socket.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
        # Raise each stream's flow-control window (setting 4) to 1 MiB. The connection's stays at 64 KiB.
        self.send(SETTINGS, 0, 0, b"\0\4\0\x10\0\0")

    def send(self, kind, flags, stream, payload):
        self.socket.sendall(frame(kind, flags, stream, payload))

    def open_window(self):
        """Allows the server to send 1 GiB on the connection."""
        self.send(WINDOW_UPDATE, 0, 0, (1 << 30).to_bytes(4, "big"))

    def start(self, stream, name):
        """Opens a stream for the RPC `name` by sending its headers. A client's stream IDs must be odd."""
        fields = {
            b":method": b"POST",
            b":scheme": b"http",
            b":path": METHODS[name].path.encode(),
            b"te": b"trailers",
            b"content-type": b"application/grpc",
        }
        # Each field is an uncompressed HPACK literal: a zero byte, then the length-prefixed name and value.
        block = b"".join(b"\0" + bytes([len(key)]) + key + bytes([len(value)]) + value for key, value in fields.items())
        self.send(HEADERS, END_HEADERS, stream, block)

    def call(self, stream, name, message, is_end):
        """Opens a stream and sends one request. With `is_end`, it also closes our side of the stream."""
        self.start(stream, name)
        body = message.SerializeToString()
        # A gRPC message starts with a compression flag and a 4-byte length.
        self.send(DATA, is_end, stream, b"\0" + len(body).to_bytes(4, "big") + body)

    def receive(self):
        """The type, flags and payload of the next frame. The type is None at the end of the connection."""
        # A frame header has the payload length (3 bytes), the type, the flags and the stream ID (4 bytes).
        header = self.received.read(9)
        if len(header) < 9:
            return None, 0, b""
        return header[3], header[4], self.received.read(int.from_bytes(header[:3], "big"))

    def skip_to(self, wanted, flag=0):
        """Reads frames until one has this type and this flag. The server must not end the connection before it."""
        while True:
            kind, flags, payload = self.receive()
            if kind == wanted and flags & flag == flag:
                return
            assert kind not in (None, GOAWAY), f"the server has ended the connection: {payload[8:].decode()}"


@pytest.mark.etcd_tools
def test_a_watcher_that_pings_after_nearly_every_event_receives_all(server, put):
    """Clients written in Go do that, such as etcd's etcdctl."""
    output = Path(work_directory(), "events")
    with output.open("w") as file:
        watch = subprocess.Popen(
            [ETCDCTL, f"--endpoints={server.address}", "watch", "--prefix", "busy/"], stdout=file, stderr=file
        )
    at_end(watch.wait)
    at_end(watch.kill)
    # Until the first event arrives, the watcher may not exist.
    wait_for(lambda: put(b"busy/first") and "busy/first" in output.read_text(), "the first event")
    keys = [f"busy/{number}" for number in range(EVENTS)]
    for key in keys:
        put(key.encode(), b"1")
    wait_for(lambda: keys[-1] in output.read_text() or watch.poll() is not None, "the last event")
    assert set(keys) <= set(output.read_text().split())


def test_thousands_of_watches_may_be_reset_as_soon_as_they_exist(server):
    connection = Connection(server)
    connection.open_window()
    request = pb.WatchRequest(create_request=pb.WatchCreateRequest(key=b"key"))
    for stream in range(1, 2 * WATCHES, 2):
        connection.call(stream, "Watch", request, is_end=False)
        connection.skip_to(DATA)
        connection.send(RST_STREAM, 0, stream, CANCEL)


def test_thousands_of_streams_may_be_reset_after_an_error(server):
    """Clients written in Go do that if they have not closed their side of the stream."""
    connection = Connection(server)
    for stream in range(1, 2 * ERRORS, 2):
        # A range without a key is invalid. Once the error arrives, we reset the stream with NO_ERROR (0).
        connection.call(stream, "Range", pb.RangeRequest(), is_end=False)
        connection.skip_to(HEADERS, END_STREAM)
        connection.send(RST_STREAM, 0, stream, bytes(4))


def test_thousands_of_unanswered_requests_may_be_cancelled_at_once(server):
    connection = Connection(server)
    streams = range(1, 2 * CANCELS, 2)
    for stream in streams:
        connection.start(stream, "Range")  # Without a message, there is no reply.
    time.sleep(0.5)
    for stream in streams:
        connection.send(RST_STREAM, 0, stream, CANCEL)
    connection.call(2 * CANCELS + 1, "Range", pb.RangeRequest(key=b"key"), is_end=True)
    connection.skip_to(DATA)


def test_hundreds_of_lists_may_wait_until_the_client_opens_its_window(server, put):
    for number in range(9):
        put(b"list/%d" % number, bytes(100_000))
    connection = Connection(server)
    for count in range(LISTS):
        if count == LISTS - 1:
            time.sleep(1)  # The replies to all others wait now.
        connection.call(2 * count + 1, "Range", pb.RangeRequest(key=b"list/", range_end=b"list0"), is_end=True)
    connection.open_window()
    complete = 0
    # A response is complete when its trailers arrive.
    while complete < LISTS:
        kind, flags, _ = connection.receive()
        assert kind not in (None, RST_STREAM), f"only {complete} lists have arrived"
        complete += kind == HEADERS and flags & END_STREAM


def test_large_json_replies_may_be_requested_without_waiting(server, put):
    for number in range(20):
        put(b"page/%d" % number, bytes(100_000))
    # From page/ to page0.
    body = '{"key":"cGFnZS8=","range_end":"cGFnZTA="}'
    received = b""
    with socket.create_connection(("127.0.0.1", server.client_port), 60) as client, contextlib.suppress(TimeoutError):
        for connection in ("keep-alive", "keep-alive", "close"):
            client.sendall(
                f"POST /v3/kv/range HTTP/1.1\r\nHost: localhost\r\nConnection: {connection}\r\n"
                f"Content-Length: {len(body)}\r\n\r\n{body}".encode()
            )
        while part := client.recv(1 << 20):
            received += part
    replies = received.count(b"HTTP/1.1 200 OK")
    assert replies == 3


def test_too_many_clients_still_leave_the_server_files_for_its_data(kind):
    server = with_few_files(kind)
    with contextlib.ExitStack() as clients:
        # Connect more clients than there are descriptors. The server must keep at least 100 in reserve.
        for _ in range(FILES + 100):
            clients.enter_context(socket.create_connection(("127.0.0.1", server.client_port), 60))
        time.sleep(0.5)
        assert len(os.listdir(f"/proc/{server.pid}/fd")) <= FILES - 100
    wait_for(lambda: len(os.listdir(f"/proc/{server.pid}/fd")) <= FILES // 4, "the server to close the connections")
    server.wait_until_ready()


def test_a_shutdown_does_not_wait_for_a_watch_that_begins_during_it(kind):
    server = with_few_files(kind)
    connection = Connection(server)
    request = pb.WatchRequest(create_request=pb.WatchCreateRequest(key=b"key"))
    connection.call(1, "Watch", request, is_end=False)
    connection.skip_to(DATA)
    server.process.terminate()
    while connection.receive()[0] not in (None, GOAWAY):
        pass
    with contextlib.suppress(OSError):  # etcd has closed the connection.
        connection.call(3, "Watch", request, is_end=False)
    # A server that waited for the watch would sit idle for the 7 s request timeout.
    assert wait_idle(4, server.pid, until=lambda: server.process.poll() is not None)
