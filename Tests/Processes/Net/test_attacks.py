"""test_attacks.py: attacks on our network modules do not affect other clients.

During each attack, a normal client sends requests. It must be served, the server's memory must stay small, and the
server must count the limit that the attacker has reached.
"""

import contextlib
import random
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness.clients.http2 import PREFACE, SETTINGS, START, frame, get
from harness.members import PATIENCE, wait_for
from harness.servers import CHECKS_TIMING, IS_LONG, SANITIZE, at_end

GET = b"GET /fixed HTTP/1.1\r\nHost: x\r\n\r\n"
#: A PING frame (type 6) with its 8 bytes of arbitrary data.
PING = frame(6, 0, 0, b"12345678")
#: HTTP/2 frame types and flags.
DATA, HEADERS, PRIORITY, RST_STREAM, GOAWAY, WINDOW_UPDATE, CONTINUATION = 0, 1, 2, 3, 7, 8, 9
END_STREAM, END_HEADERS = 1, 4
#: The payload of an RST_STREAM frame with the error code CANCEL.
CANCEL = b"\0\0\0\x08"
#: The HTTP/2 error code for a peer that generates excessive load.
ENHANCE_YOUR_CALM = 11
#: In seconds. These servers' timeouts are at most 3 s, while most defaults are at least 30 s.
LONG_AFTER_THE_LIMITS = 20
#: The beginning of a TLS record with a ClientHello of 508 bytes.
HELLO = b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc"
TLS_ALERT = 21
#: What an attack may cost: the normal client's latency, and growth of the server's memory.
MAX_LATENCY_SECONDS = 2
MAX_GROWTH_KIB = 100_000


@pytest.fixture
def server(netserver):
    return netserver("--limit", "head=1500", "--limit", "write=2000", "--limit", "idle=60000")


def receive(client):
    """Everything until the server closes or resets the connection."""
    data = b""
    with contextlib.suppress(ConnectionError):
        while part := client.recv(65536):
            data += part
    return data


def counters(server):
    """How often each of the server's limits has been reached, by name."""
    with server.connect() as client:
        client.sendall(b"GET /counters HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n")
        return {
            name: int(count)
            for name, count in map(str.split, receive(client).decode().partition("\r\n\r\n")[2].splitlines())
        }


@contextlib.contextmanager
def attack_on(server, limit=None, count=1):
    """Runs a normal client during the attack in the `with` block, which must hit `limit` at least `count` times."""
    before = counters(server)
    memory_before = server.memory()
    stop = threading.Event()

    def timed_request():
        begin = time.monotonic()
        data = b""
        normal.sendall(GET)
        while b"ok\n" not in data:
            assert (part := normal.recv(65536)), "the server has closed the connection of the normal client"
            data += part
        return time.monotonic() - begin

    def worst_latency():
        longest = 0
        while not stop.wait(0.005):
            longest = max(longest, timed_request())
        return max(longest, timed_request())

    with server.connect() as normal, ThreadPoolExecutor(1) as pool:
        timed_request()
        longest = pool.submit(worst_latency)
        try:
            yield
            if limit:
                wait_for(
                    lambda: counters(server).get(limit, 0) - before[limit] >= count,
                    f"{count} times {limit}",
                    LONG_AFTER_THE_LIMITS,
                )
        finally:
            stop.set()
    growth = server.memory() - memory_before
    print(f"the slowest response took {longest.result() * 1000:.0f} ms; the memory has grown by {growth} KiB")
    assert longest.result() < MAX_LATENCY_SECONDS or not CHECKS_TIMING
    # A sanitizer keeps freed memory for a while.
    assert growth < MAX_GROWTH_KIB or SANITIZE


def send_from_many(server, count, first):
    """Opens connections that all send the same bytes, and waits until the server closes them.

    Returns what each one has received.
    """
    clients = []
    for _ in range(count):
        clients.append(client := server.connect_without_tls())
        at_end(client.close)
        client.settimeout(LONG_AFTER_THE_LIMITS)
        client.sendall(first)
    received = []
    for client in clients:
        with client:
            received.append(receive(client))
    return received


def goaway(data):
    """The error code and the debug data of the last GOAWAY in the received bytes, or None."""
    offset = 0
    last_goaway = None
    # A 9-byte frame header starts with the payload length (3 bytes) and the type. A GOAWAY's payload holds the last
    # stream ID (4 bytes), the error code (4 bytes) and the debug data.
    while len(data) - offset >= 9:
        length = int.from_bytes(data[offset : offset + 3], "big")
        if data[offset + 3] == GOAWAY and length >= 8:
            last_goaway = (
                int.from_bytes(data[offset + 13 : offset + 17], "big"),
                data[offset + 17 : offset + 9 + length].decode(),
            )
        offset += 9 + length
    return last_goaway


def flood(server, make):
    """Sends `make(stream)` for one stream after the other, until the server closes the connection.

    Returns the code of its GOAWAY.
    """
    data = b""
    pending = b""
    stream = 1
    deadline = time.monotonic() + 10
    with server.connect() as client:
        client.sendall(START)
        client.setblocking(False)
        with contextlib.suppress(ConnectionError):
            # Alternate between sending and reading without blocking, 500 streams at a time. Clients use odd IDs.
            while time.monotonic() < deadline:
                if not pending:
                    pending = b"".join(map(make, range(stream, stream + 1000, 2)))
                    stream += 1000
                try:
                    pending = pending[client.send(pending) :]
                except BlockingIOError:
                    time.sleep(0.001)
                with contextlib.suppress(BlockingIOError):
                    if not (part := client.recv(65536)):
                        break
                    data += part
        # After a reset, bytes that the server sent before it may still be readable.
        client.settimeout(PATIENCE)
        data += receive(client)
    assert goaway(data), "the connection has ended without a GOAWAY"
    return goaway(data)[0]


# ---- Frames

#: A header block that decompresses to 39 MB: it adds a 3,000-byte header to HPACK's table and repeats it 13,000 times.
BOMB = b"\x82\x86\x84\x01\x01x\x40\x01a\x7f\xb9\x16" + b"b" * 3000 + b"\xbe" * 13000
#: For each attack, the limit that it must reach and a function that returns the frames for one stream.
FLOODS = {
    "rapid-reset": (
        "reset_flood",
        lambda stream: get(stream, b"/echo", END_HEADERS) + frame(RST_STREAM, 0, stream, CANCEL),
    ),
    "rapid-reset-of-earlier-streams": (
        "reset_flood",
        lambda stream: get(stream, b"/echo", END_HEADERS) + frame(RST_STREAM, 0, max(1, stream - 20), CANCEL),
    ),
    "ping": ("too_many_pings", lambda stream: PING),
    "settings": ("settings_flood", lambda stream: SETTINGS),
    "empty-data": (
        "useless_frames",
        lambda stream: get(1, b"/echo", END_HEADERS) if stream == 1 else frame(DATA, 0, 1),
    ),
    "priority": ("useless_frames", lambda stream: frame(PRIORITY, 0, stream, b"\0\0\0\0\1")),
    "window-update": ("window_update_flood", lambda stream: frame(WINDOW_UPDATE, 0, 0, b"\0\0\0\1")),
    "header-bomb": ("header_list", lambda stream: frame(HEADERS, END_STREAM | END_HEADERS, stream, BOMB)),
}


@pytest.mark.parametrize("limit, make", FLOODS.values(), ids=FLOODS)
def test_a_flood_of_frames_ends_with_enhance_your_calm(server, limit, make):
    with attack_on(server, limit):
        assert flood(server, make) == ENHANCE_YOUR_CALM


def test_endless_continuation_frames_end_with_an_error(server):
    with attack_on(server, "malformed"):
        # The header block never ends, since no frame has END_HEADERS. Error code 0 would mean a graceful close.
        assert flood(server, lambda stream: frame(HEADERS if stream == 1 else CONTINUATION, 0, 1, b"\x82")) != 0


def test_a_ping_after_each_response_is_no_attack(server):
    """Go clients do this to measure the connection."""
    with attack_on(server), server.connect() as client:
        client.sendall(START)
        for stream in range(1, 800, 2):
            client.sendall(get(stream, b"/fixed") + PING)
            part = client.recv(65536)
            assert part and not goaway(part), stream


def test_tls_handshakes_on_a_plain_port_are_closed(server):
    with attack_on(server, "tls_on_plain_port", 200):
        send_from_many(server, 200, b"\x16\x03\x01\x00\x05\x01\x00\x00\x01\x00")


def test_a_huge_request_head_gets_the_status_431(server):
    with attack_on(server, "header_list"):
        assert send_from_many(server, 1, b"GET / HTTP/1.1\r\nX: " + b"x" * 100_000)[0].startswith(b"HTTP/1.1 431")


def test_random_bytes_do_no_harm(server):
    rng = random.Random(7)
    with attack_on(server):
        # The garbage follows nothing, or the valid start of HTTP/2, HTTP/1.1 or TLS.
        for first in [b"", START, b"GET / HTTP/1.1\r\n", b"\x16\x03\x01"] * 75:
            with server.connect() as client, contextlib.suppress(OSError):
                client.sendall(first + rng.randbytes(2000))
                client.settimeout(0.01)
                client.recv(4096)


# ---- Slow clients


@pytest.mark.parametrize(
    "first",
    [b"", b"GET / HTTP/1.1\r\nHos", PREFACE[:10], START + frame(HEADERS, 0, 1, b"\x82")],
    ids=["nothing", "half-a-request", "half-a-preface", "half-a-header-block"],
)
def test_a_client_that_does_not_finish_its_head_is_closed(server, first):
    with attack_on(server, "head_time"):
        send_from_many(server, 1, first)


def test_500_connections_that_send_nothing_are_closed(server):
    with attack_on(server, "head_time", 500):
        send_from_many(server, 500, b"")


def test_a_client_that_does_not_read_times_out(server):
    with attack_on(server, "write_time"):
        client = server.connect()
        at_end(client.close)
        client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        client.sendall(b"GET /big?50000000 HTTP/1.1\r\nHost: x\r\n\r\n")


def test_1000_streams_of_a_megabyte_that_are_not_read_need_limited_memory(server):
    """The client sends no WINDOW_UPDATE, so the responses stay in the server."""
    with attack_on(server, "refused"), server.connect() as client:
        client.sendall(START + b"".join(get(stream, b"/big?1000000") for stream in range(1, 2000, 2)))
        client.settimeout(10)
        with contextlib.suppress(TimeoutError):
            receive(client)
    assert server.memory("VmHWM") < 250_000 or SANITIZE


@pytest.fixture
def short_timeouts(netserver):
    return netserver(
        "--limit", "idle=1200", "--limit", "body=1500", "--limit", "ping-interval=2000", "--limit", "ping-timeout=1000"
    )


def test_idle_connections_of_http_1_are_closed(short_timeouts):
    with attack_on(short_timeouts, "idle_time", 200):
        send_from_many(short_timeouts, 200, GET)


def test_idle_connections_of_http_2_end_without_an_error(short_timeouts):
    with attack_on(short_timeouts, "idle_time", 200):
        assert set(map(goaway, send_from_many(short_timeouts, 200, START + get(1, b"/fixed")))) == {(0, "")}


def test_bodies_that_do_not_arrive_get_the_status_408(short_timeouts):
    with attack_on(short_timeouts, "body_time", 200):
        replies = send_from_many(
            short_timeouts, 200, b"POST /echo HTTP/1.1\r\nHost: x\r\nContent-Length: 100\r\n\r\nabc"
        )
        assert {data[:12] for data in replies} == {b"HTTP/1.1 408"}


def test_clients_that_have_disappeared_are_pinged_and_closed(short_timeouts):
    """The stream stays open, so the connection is not idle."""
    with attack_on(short_timeouts, "ping_timeout", 200):
        replies = send_from_many(short_timeouts, 200, START + get(1, b"/echo", END_HEADERS))
        # Only compare the frame header, because the server picks its own payload.
        assert all(PING[:9] in data for data in replies)


# ---- Too many connections


def is_served(server):
    with server.connect() as client, contextlib.suppress(ConnectionError):
        client.sendall(GET)
        return client.recv(12) == b"HTTP/1.1 200"


def is_closed(client):
    """Whether the server has closed this non-blocking connection."""
    try:
        return client.recv(1) == b""
    except OSError as error:
        return not isinstance(error, BlockingIOError)


def test_connections_beyond_the_limit_are_closed_and_later_clients_are_served(netserver):
    server = netserver("--limit", "connections=50")
    with attack_on(server, "connections", 250):
        with contextlib.ExitStack() as stack:
            clients = [stack.enter_context(server.connect()) for _ in range(300)]
            for client in clients:
                client.setblocking(False)
            wait_for(lambda: sum(map(is_closed, clients)) >= 250, "the end of 250 connections")
            assert not all(map(is_closed, clients))
        wait_for(lambda: is_served(server), "a later client to be served")


def test_a_client_is_served_while_another_host_has_all_connections(netserver):
    server = netserver("--limit", "connections=50")
    with attack_on(server, "connections"), contextlib.ExitStack() as stack:
        for _ in range(100):
            stack.enter_context(socket.create_connection(("127.0.0.1", server.port), PATIENCE, ("127.0.0.2", 0)))
        assert is_served(server)


# ---- TLS


@pytest.fixture
def tls_server(netserver):
    return netserver("--limit", "handshake=1500", certificate="server")


def reply_to(client, data, shuts_down=False):
    """Sends `data`, optionally half-closes the connection, and returns everything that the server sends back."""
    with client:
        with contextlib.suppress(OSError):
            client.sendall(data)
            if shuts_down:
                client.shutdown(socket.SHUT_WR)
        return receive(client)


def has_alert(data):
    """Whether one of these TLS records is an alert."""
    # A record has a 5-byte header (type, version, length), and an alert adds at least two bytes.
    return len(data) >= 7 and (data[0] == TLS_ALERT or has_alert(data[5 + int.from_bytes(data[3:5], "big") :]))


def test_random_bytes_instead_of_a_handshake_fail(tls_server):
    rng = random.Random(11)
    with attack_on(tls_server, "handshake_failed", 250):
        for _ in range(300):
            reply_to(tls_server.connect_without_tls(), b"\x80" + rng.randbytes(600))


def test_a_handshake_record_of_random_bytes_gets_an_alert(tls_server):
    rng = random.Random(11)
    with attack_on(tls_server, "handshake_failed", 290):
        replies = [reply_to(tls_server.connect_without_tls(), HELLO + rng.randbytes(600)) for _ in range(300)]
        assert any(map(has_alert, replies))


def test_random_bytes_end_an_established_connection(tls_server):
    rng = random.Random(11)
    # If the bytes arrive together with the end of the handshake, they count as a failed handshake.
    with attack_on(tls_server, "malformed", 70):
        for _ in range(100):
            raw = socket.socket(fileno=tls_server.connect().detach())  # bypasses OpenSSL
            raw.settimeout(PATIENCE)
            # An application data record of 64 bytes, which the server can't decrypt.
            reply_to(raw, b"\x17\x03\x03\x00\x40" + rng.randbytes(64))


def test_connections_that_end_during_the_handshake_are_counted(tls_server):
    rng = random.Random(11)
    with attack_on(tls_server, "handshake_failed", 300):
        for _ in range(300):
            reply_to(tls_server.connect_without_tls(), HELLO + b"\x03\x03" + rng.randbytes(100), shuts_down=True)


def test_handshakes_that_never_continue_are_closed(tls_server):
    with attack_on(tls_server, "handshake_time", 200):
        send_from_many(tls_server, 200, HELLO[:6])


def test_plain_http_on_a_tls_port_gets_the_status_400(tls_server):
    with attack_on(tls_server, "plain_on_tls_port", 200):
        assert {data[:12] for data in send_from_many(tls_server, 200, GET)} == {b"HTTP/1.0 400"}


def test_many_handshakes_in_succession_do_no_harm(tls_server):
    with attack_on(tls_server):
        for _ in range(300 if IS_LONG else 100):
            tls_server.connect().close()
