"""test_gateway_websocket.py: the JSON gateway over a WebSocket, compared with that of etcd 3.5.16.

Both servers get the same frames in SAME, and must send the same ones. The other tests show where ours is deliberately
different, and that a client that does not read cannot fill the server's memory.
"""

import base64
import contextlib
import json
import os
import re
import socket
import ssl
import time
import urllib.request

import pytest

from harness.api import METHODS, pb
from harness.idle import wait_idle
from harness.members import wait_for
from harness.servers import CHECKS_TIMING, Server

#: The sample Sec-WebSocket-Key from RFC 6455.
KEY = "dGhlIHNhbXBsZSBub25jZQ=="
#: WebSocket opcodes. A continuation frame has opcode 0.
TEXT, BINARY, CLOSE, PING, PONG = 1, 2, 8, 9, 10
UPGRADE = {"Upgrade": "websocket", "Connection": "Upgrade", "Sec-WebSocket-Key": KEY, "Sec-WebSocket-Version": "13"}
#: How many events pile up for a watcher that doesn't read. At 50 kB each, buffering them would take 75 MB.
BACKLOG_EVENTS = 1500
#: How many batches of 1,000 requests a client tries to send without reading the responses.
FLOOD_BATCHES = 1500


def frame(payload, kind=TEXT, is_last=True, has_mask=True):
    """Encodes a WebSocket frame (RFC 6455, section 5.2). Clients are required to mask their payloads."""
    payload = payload.encode() if isinstance(payload, str) else payload
    size = len(payload)

    # The length field has 7 bits. The values 126 and 127 mean that a 2-byte or an 8-byte length follows.
    if size < 126:
        length = size
        extended_length = b""
    elif size < 65536:
        length = 126
        extended_length = size.to_bytes(2, "big")
    else:
        length = 127
        extended_length = size.to_bytes(8, "big")
    mask = os.urandom(4) if has_mask else b""
    if has_mask:
        payload = bytes(byte ^ mask[index % 4] for index, byte in enumerate(payload))

    # The top bits of the first two bytes are the FIN and MASK flags.
    return bytes([is_last << 7 | kind, has_mask << 7 | length]) + extended_length + mask + payload


class WebSocket:
    """A hand-written WebSocket client, so that tests can also violate the protocol."""

    def __init__(self, server, path="/v3/watch", fields=None, tls=None):
        """Connects and performs the handshake. `fields` overrides its headers, and a None value omits one."""
        self.socket = socket.create_connection(("127.0.0.1", server.client_port), 60)
        if tls:
            self.socket = tls.wrap_socket(self.socket)
        head = {"Host": "localhost", **UPGRADE, **(fields or {})}
        headers = "".join(f"{name}: {value}\r\n" for name, value in head.items() if value)
        self.socket.sendall(f"GET {path} HTTP/1.1\r\n{headers}\r\n".encode())
        self.received = self.socket.makefile("rb")
        lines = []
        while line := self.received.readline().strip():
            lines.append(line.decode())
        self.status = lines[0].split()[1]
        self.fields = {line.partition(": ")[0].lower(): line.partition(": ")[2] for line in lines[1:]}

    def send(self, *messages):
        """Sends each string as a text frame. Bytes are sent unchanged, as an already encoded frame."""
        for message in messages:
            self.socket.sendall(message if isinstance(message, bytes) else frame(message))

    def receive(self):
        """The kind and the payload of the next frame. None at the end of the connection."""
        header = self.received.read(2)
        if len(header) < 2:
            return None
        # The layout is the same as in `frame`, but servers don't mask. The opcode is the first byte's low 4 bits.
        size = header[1]
        if size > 125:
            size = int.from_bytes(self.received.read(2 if size == 126 else 8), "big")
        return header[0] & 15, self.received.read(size)

    def until_silent(self, seconds=0.1):
        """All frames until nothing arrives for this time.

        The last one is None if the server has closed the connection.
        """
        frames = []
        self.socket.settimeout(seconds)
        try:
            while not frames or frames[-1]:
                frames.append(self.receive())
        except TimeoutError:
            pass
        except ConnectionResetError:
            frames.append(None)
        return frames

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.received.close()
        self.socket.close()


def call(server, path, **fields):
    """Calls the gateway with a plain HTTP POST."""
    request = urllib.request.Request(f"http://127.0.0.1:{server.client_port}/v3/{path}", json.dumps(fields).encode())
    with urllib.request.urlopen(request, timeout=60) as reply:
        return json.load(reply)


def b64(text):
    return base64.b64encode(text.encode()).decode()


def watch(key="a", **fields):
    return json.dumps({"create_request": {"key": b64(key), **fields}})


# ---- The same on both servers -----------------------------------------------------------------------------

WATCH_FROM_START = watch(start_revision="1")
#: name: path, additional header fields, what the client sends
SAME = {
    "a watch": ("/v3/watch", {}, [WATCH_FROM_START]),
    "a path of 3.3": ("/v3beta/watch", {}, [WATCH_FROM_START]),
    "two requests in one message": ("/v3/watch", {}, [watch() + watch("b")]),
    "requests one after the other": (
        "/v3/watch",
        {},
        [watch(), watch("b"), '{"cancel_request":{"watch_id":"0"}}', '{"progress_request":{}}'],
    ),
    "a message in three frames": (
        "/v3/watch",
        {},
        [frame(watch()[:9], is_last=False), frame("", 0, is_last=False), frame(watch()[9:], 0)],
    ),
    "a binary message": ("/v3/watch", {}, [frame(watch(), BINARY)]),
    "an empty message": ("/v3/watch", {}, ["", watch()]),
    "a malformed message after a correct one": ("/v3/watch", {}, [watch(), '{"x":}', watch("b")]),
    "a ping": ("/v3/watch", {}, [frame("hello", PING)]),
    # A close frame starts with a 2-byte status code. 0x03e8 is 1000, a normal closure.
    "a close frame": ("/v3/watch", {}, [watch(), frame(b"\x03\xe8bye", CLOSE)]),
    "a close frame without a code": ("/v3/watch", {}, [frame("", CLOSE)]),
    "a close frame with a wrong code": ("/v3/watch", {}, [frame(b"\0\1", CLOSE)]),
    "no mask": ("/v3/watch", {}, [frame(WATCH_FROM_START, has_mask=False)]),
    "a reserved bit": ("/v3/watch", {}, [b"\xc1\x80\0\0\0\0"]),
    "renewals": ("/v3/lease/keepalive", {}, ['{"ID":"5"}', '{"ID":"5"}{"ID":"6"}']),
    "a range": ("/v3/kv/range", {}, ['{"key":"YQ=="}']),
    "a rejected range": ("/v3/kv/range", {}, ['{"key":"YQ==","revision":"99"}']),
    "a range with a protocol": ("/v3/kv/range", {"Sec-WebSocket-Protocol": "Bearer, x"}, ['{"key":"YQ=="}']),
    "an unknown protocol": ("/v3/kv/range", {"Sec-WebSocket-Protocol": "chat"}, ['{"key":"YQ=="}']),
    "another origin": ("/v3/kv/range", {"Origin": "http://a.example"}, ['{"key":"YQ=="}']),
    "version 8": ("/v3/watch", {"Sec-WebSocket-Version": "8"}, []),
    "no key": ("/v3/watch", {"Sec-WebSocket-Key": None}, []),
    "a short key": ("/v3/watch", {"Sec-WebSocket-Key": "YQ=="}, []),
}


def readable(one):
    """Describes a received frame, without the details that may differ between the servers."""
    if one is None:
        return "end"
    kind, payload = one
    if kind == CLOSE:
        return f"close {int.from_bytes(payload[:2], 'big')}"  # The servers explain errors in different words.
    try:
        text = json.dumps(json.loads(payload), sort_keys=True)
    except ValueError:
        text = payload.decode()
    # In Debian's package of etcd, the gateway is older, and its errors lack a field.
    text = re.sub(r'"error": "[^"]*", (?="message")', "", text)
    return f"{kind} " + re.sub(r'"raft_term": "\d+"', '"raft_term": "T"', text)


def transcript(server, path, fields, messages):
    """Sends the messages on a new WebSocket. Returns the handshake response and the received frames as lines."""
    with WebSocket(server, path, fields) as client:
        names = ("upgrade", "connection", "sec-websocket-accept", "sec-websocket-protocol", "sec-websocket-version")
        lines = [client.status] + [f"{name}: {client.fields[name]}" for name in names if name in client.fields]
        if client.status != "101":
            return lines
        for message in messages:
            client.send(message)
            wait_idle(0.05, server.pid)  # Otherwise, etcd may mix the responses to different requests.
        wait_idle(0.3, server.pid)
        frames = [readable(received) for received in client.until_silent()]
    # etcd just closes the connection after the last response, while we send a normal close frame first.
    if frames[-2:] == ["close 1000", "end"] and not any(isinstance(message, bytes) for message in messages):
        del frames[-2]
    # Events of the past may come before or after a pong, and before or after the response for another watcher.
    return lines + sorted(frames)


@pytest.fixture(scope="module")
def both():
    """Our server and etcd, with one key. No conversation changes them."""
    servers = [Server("ours").start(), Server("real").start()]
    for server in servers:
        call(server, "kv/put", key=b64("a"), value=b64("b"))
    return servers


@pytest.mark.etcd
@pytest.mark.parametrize("name", SAME)
def test_a_conversation_is_the_same_as_with_etcd(both, name):
    ours, theirs = (transcript(server, *SAME[name]) for server in both)
    assert ours == theirs


# ---- Only ours --------------------------------------------------------------------------------------------


def test_a_client_learns_why_its_first_message_cannot_be_read(server):
    """etcd 3.5.16 waits for the rest of the message."""
    with WebSocket(server) as client:
        client.send('{"x":}')
        frames = client.until_silent(60)
    assert "invalid character '}'" in json.loads(frames[0][1])["message"] and frames[-1] is None, frames
    with WebSocket(server) as client:
        client.send("{}" * 600)
        assert b"too many values" in client.receive()[1]
    with WebSocket(server) as client:
        client.send(frame(b"x" * 70_000))
        # 0x03f1 is close code 1009, "message too big".
        assert client.until_silent(60) == [(CLOSE, b"\x03\xf1the message exceeds 65536 bytes"), None]


def test_a_client_that_does_not_read_fills_no_memory_and_misses_no_event(server):
    def memory_kib():
        with open(f"/proc/{server.pid}/status") as status:
            return next(int(line.split()[1]) for line in status if line.startswith("RssAnon"))

    def pending_events():
        with urllib.request.urlopen(f"http://127.0.0.1:{server.client_port}/metrics", timeout=60) as page:
            return next(
                int(line.split()[1])
                for line in page.read().decode().splitlines()
                if line.startswith("etcd_debugging_mvcc_pending")
            )

    def write(key):
        request = pb.PutRequest(key=key, value=b"x" * 50_000).SerializeToString()
        with server.channel() as channel:
            for _ in range(BACKLOG_EVENTS):
                channel.unary_unary(METHODS["Put"].path)(request, timeout=60)

    # Measure what the writes cost without a watcher, since the newest Raft log entries stay in memory.
    start = memory_kib()
    write(b"small")
    before = memory_kib()
    write_cost_kib = before - start
    with WebSocket(server) as client, WebSocket(server) as flooder:
        # The first client stops reading its events. The server may only queue some of them.
        client.send(watch("big"))
        assert client.receive()
        write(b"big")
        assert 0 < pending_events() < BACKLOG_EVENTS

        # The second floods the server with requests. Buffering all the responses would take 200 MB.
        request = frame('{"progress_request":{}}') * 1000
        batches_sent = 0
        flooder.send(watch("nothing"))
        flooder.socket.settimeout(1)
        try:
            while batches_sent < FLOOD_BATCHES:
                flooder.socket.sendall(request)
                batches_sent += 1
        except TimeoutError:
            pass
        assert batches_sent < FLOOD_BATCHES, (
            "the server has read all requests of a client that does not read the responses"
        )
        growth_mib = (memory_kib() - before - write_cost_kib) // 1024
        assert growth_mib < 25, f"the memory has grown by {growth_mib} MB"

        # Once the first client reads again, it gets every event exactly once.
        versions = []
        while len(versions) < BACKLOG_EVENTS:
            events = json.loads(client.receive()[1])["result"].get("events", [])
            versions += [int(event["kv"]["version"]) for event in events]
        assert versions == list(range(1, 1501)), "the watcher has missed events, or received some twice"
        assert pending_events() == 0


@pytest.mark.benchmark
def test_many_requests_in_one_packet_do_not_stop_other_clients(server):
    """Their latency is only checked with ETCD_BENCH=1."""
    slowest = 0
    with WebSocket(server) as client:
        client.socket.sendall(frame(watch("nothing")) * 20_000)
        for _ in range(50):
            start = time.monotonic()
            call(server, "kv/range", key=b64("a"))
            slowest = max(slowest, time.monotonic() - start)
    print(f"with 20,000 requests in the queue, a range took at most {1000 * slowest:.0f} ms")
    assert slowest < 0.2 or not CHECKS_TIMING


def test_only_allowed_origins_may_connect():
    """A browser does not apply the CORS rules to WebSockets, so the server does."""
    server = Server("ours", flags=["--cors=http://good.example"]).start()
    for origin, status in (("http://evil.example", "403"), ("http://good.example", "101"), (None, "101")):
        with WebSocket(server, fields={"Origin": origin}) as client:
            assert client.status == status, origin


def test_a_watch_works_over_tls():
    server = Server("ours")
    server.flags = ["--auto-tls", f"--listen-client-urls=https://{server.address}"]
    server.spawn()
    tls = ssl.create_default_context()
    tls.check_hostname = False
    tls.verify_mode = ssl.CERT_NONE
    tls.set_alpn_protocols(["http/1.1"])

    def first_response():
        with contextlib.suppress(ConnectionError, IndexError), WebSocket(server, tls=tls) as client:
            client.send(watch())
            return client.receive()[1]

    assert b'"created":true' in wait_for(first_response, "a response")


def test_a_token_is_accepted_as_a_protocol_and_a_wrong_one_is_not(server):
    """etcd does not accept the token: it expects it without the word Bearer."""
    for path, fields in (
        ("user/add", {"name": "root", "password": "x"}),
        ("role/add", {"name": "root"}),
        ("user/grant", {"user": "root", "role": "root"}),
        ("enable", {}),
    ):
        call(server, f"auth/{path}", **fields)
    token = call(server, "auth/authenticate", name="root", password="x")["token"]
    for protocol, reason in (
        (f"Bearer, {token}", ""),
        ("Bearer, wrong", "invalid auth token"),
        (None, "user name is empty"),
    ):
        with WebSocket(server, fields={"Sec-WebSocket-Protocol": protocol}) as client:
            client.send(watch())
            # Ignore the error's prefix. Both expected reasons are 18 characters long.
            assert json.loads(client.receive()[1])["result"].get("cancel_reason", "")[-18:] == reason


def test_a_shutdown_closes_open_streams_and_does_not_wait_for_their_clients(server):
    with WebSocket(server) as client:
        client.send(watch())
        client.receive()
        server.process.terminate()
        assert wait_idle(4, server.pid, until=lambda: server.process.poll() is not None), (
            "the server waits for the stream"
        )
        assert client.until_silent(60)[-2:] == [(CLOSE, b"\x03\xe8"), None]
