"""greedy_clients.py: a server with a small client memory budget, and clients that request a lot but read little.

The budget is 32 MB. With ETCD_TEST_FULL_SIZE=1 it's the default of 1 GiB, and listing all keys returns 200 MB.
Sources/Net/HTTP/Limits/ClientMemory.swift explains how the server enforces the budget.
"""

import re
import socket
import urllib.request

from harness.api import pb
from harness.clients.http2 import DATA, END_HEADERS, END_STREAM, HEADERS, PREFACE, SETTINGS_TYPE, WINDOW_UPDATE, frame
from harness.members import PATIENCE, STEADY, wait_for
from harness.servers import Proxy, Server
from harness.workloads.expensive import FULL_SIZE, call, framed, put_all

MB = 1 << 20
MAX_FRAME_BYTES = 16384
FRAME_HEADER_BYTES = 9
BUDGET = 1024 * MB if FULL_SIZE else 32 * MB
#: The number of keys that LIST returns, and the size of each value.
KEYS, VALUE_BYTES = (200_000, 1_000) if FULL_SIZE else (400, 20_000)
#: The sizes of the values that GET and GET_SHORT return, in bytes.
LARGE = 1_400_000
SHORT = 7_000
LIST = pb.RangeRequest(key=b"k", range_end=b"l")
GET = pb.RangeRequest(key=b"large")
GET_SHORT = pb.RangeRequest(key=b"short")


def start(*flags):
    """Starts a server with the budget, and writes the keys that LIST, GET and GET_SHORT read."""
    server = Server("ours", flags=[*STEADY, "--enable-v2", f"--max-client-memory-bytes={BUDGET}", *flags]).start()
    put_all(
        server,
        lambda number: (b"k%07d" % number, (b"%07d." % number) * (VALUE_BYTES // 8)),
        KEYS,
        # Puts per transaction: at most 128 (the default --max-txn-ops) and about 1 MB.
        min(128, 1_000_000 // VALUE_BYTES),
        at_once=1,
    )
    call(server, "Put", pb.PutRequest(key=b"large", value=bytes(LARGE)))
    call(server, "Put", pb.PutRequest(key=b"short", value=bytes(SHORT)))
    return server


def page(server, path):
    with urllib.request.urlopen(f"http://{server.address}{path}", timeout=PATIENCE) as response:
        return response.read().decode()


def metric(server, name):
    """Sums the samples whose names continue with `name` after `client_memory_`."""
    text = page(server, "/proxy/metrics" if isinstance(server, Proxy) else "/metrics")
    return sum(int(value) for value in re.findall(rf"(?m)^etcd_\w+_client_memory_{re.escape(name)}\S* (\d+)$", text))


def measure_count(server, kind):
    """How often the server has enforced its budget in one way: "waited", "refused" or "closed"."""
    return metric(server, f'measures_total{{measure="{kind}"')


def data_frames(stream, body, flags=0):
    """Splits `body` into DATA frames, and sets `flags` on the last one."""
    return b"".join(
        frame(DATA, flags if start + MAX_FRAME_BYTES >= len(body) else 0, stream, body[start : start + MAX_FRAME_BYTES])
        for start in range(0, len(body), MAX_FRAME_BYTES)
    )


class Connection:
    """A hand-written HTTP/2 client that counts response bytes without keeping them."""

    def __init__(self, server, window=MB):
        self.socket = socket.create_connection(("127.0.0.1", server.client_port), PATIENCE)
        # Setting 4 is the initial window: how much the server may send on each stream before it has to wait.
        self.socket.sendall(PREFACE + frame(SETTINGS_TYPE, 0, 0, b"\0\4" + window.to_bytes(4, "big")))
        #: Received bytes that don't form a complete frame yet.
        self.input = bytearray()
        #: The number of response bytes so far, by stream ID.
        self.sizes = {}
        #: How many responses haven't ended.
        self.open = 0
        #: The next stream ID. Clients use the odd ones.
        self.next = 1
        #: The streams whose responses have begun.
        self.begun = set()

    def request(self, path, message=None, times=1, body=None):
        """Opens `times` streams. If `body` is given, it's sent instead of the message and the streams stay open."""
        fields = {
            b":method": b"POST" if message else b"GET",
            b":scheme": b"http",
            b":path": path.encode(),
            b":authority": b"x",
        }
        if message:
            fields[b"content-type"] = b"application/grpc"
        # Encode each header as an HPACK literal: a zero byte, then the name and the value, each after its length.
        head = b"".join(b"\0" + bytes([len(key)]) + key + bytes([len(value)]) + value for key, value in fields.items())
        flags = 0 if body else END_STREAM
        if message and not body:
            body = framed(message)
        streams = range(self.next, self.next + 2 * times, 2)
        self.socket.sendall(
            b"".join(
                frame(HEADERS, END_HEADERS, stream, head) + data_frames(stream, body, flags)
                if body
                else frame(HEADERS, END_HEADERS | END_STREAM, stream, head)
                for stream in streams
            )
        )
        self.sizes.update(dict.fromkeys(streams, 0))
        self.open += times
        self.next = streams.stop
        return self

    def open_windows(self):
        """Opens the flow-control windows, so that only TCP backpressure holds the server back."""
        self.socket.sendall(
            frame(SETTINGS_TYPE, 0, 0, b"\0\4\x7f\xff\xff\xff")
            + frame(WINDOW_UPDATE, 0, 0, (1 << 30).to_bytes(4, "big"))
        )

    def read_heads(self):
        """Reads until every stream has received its response headers."""
        while len(self.begun) < len(self.sizes):
            self.read()

    def read(self):
        """Reads from the socket once, and processes all complete frames."""
        received = self.socket.recv(MB)
        if not received:
            raise ConnectionError(f"the connection was closed with {self.open} open streams")
        self.input += received

        # A frame header holds the payload length (3 bytes), the type, the flags and the stream ID (4 bytes).
        offset = data_bytes = 0
        while len(self.input) - offset >= FRAME_HEADER_BYTES + (
            length := int.from_bytes(self.input[offset : offset + 3], "big")
        ):
            kind = self.input[offset + 3]
            flags = self.input[offset + 4]
            stream = int.from_bytes(self.input[offset + 5 : offset + 9], "big")
            if kind == DATA:
                self.sizes[stream] += length
                data_bytes += length
            if kind == HEADERS:
                self.begun.add(stream)
            if kind in (DATA, HEADERS) and flags & END_STREAM:
                self.open -= 1
            offset += FRAME_HEADER_BYTES + length
        del self.input[:offset]

        # Replenish the connection's window (stream 0), but not the windows of the individual streams.
        if data_bytes:
            self.socket.sendall(frame(WINDOW_UPDATE, 0, 0, data_bytes.to_bytes(4, "big")))


def check_keys(server):
    """Checks the number of keys that `start` wrote, and a sample of their values."""
    count = call(server, "Range", pb.RangeRequest(key=b"k", range_end=b"l", count_only=True)).count
    assert count == KEYS, f"the server has {count} of {KEYS} keys"
    for number in (0, KEYS // 2, KEYS - 2):
        (pair,) = call(server, "Range", pb.RangeRequest(key=b"k%07d" % number)).kvs
        assert pair.value == (b"%07d." % number) * (VALUE_BYTES // 8), f"the value of {pair.key} has changed"


def wait_until_released(server):
    # The metrics request holds a little memory itself.
    wait_for(lambda: metric(server, "bytes") < 20_000, "the release of all memory")


def checked_server():
    """A fixture body. After the test, the server must have released all client memory and still have its keys."""
    server = start()
    # Restart the server, because a process holds on to some of the memory it has freed.
    server.kill()
    yield server.start()
    wait_until_released(server)
    check_keys(server)
