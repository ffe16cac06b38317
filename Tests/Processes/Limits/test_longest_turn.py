"""test_longest_turn.py: a randomized search for the requests that block Raft the longest.

By default it plays ten rounds with 20,000 keys, the same ones on every machine. To play new rounds for ten minutes:

    ETCD_SEARCH_SECONDS=600 ETCD_SEARCH_KEYS=1000000 pytest Tests/Processes/Limits/test_longest_turn.py -s

The server works in event loop turns and sends heartbeats between them. Clients must not be able to make a turn long, so
work that can't be split has to move to another thread (Member/Writes/Job.swift). This search sends expensive requests
of random sizes over sockets, several at a time:

    [all keys as JSON] + [5,000 watchers] + [a deletion] ...   --->   longest turn: 12 ms

ExpensiveRequestTests runs a similar search inside the member, where it can count the work. Here, the server logs each
turn that takes more than 20 ms. We check its CPU time, because on a busy machine a turn can be descheduled.
"""

import base64
import contextlib
import gzip
import http.client
import json
import os
import random
import resource
import signal
import socket
import time
from concurrent.futures import ThreadPoolExecutor, wait

import grpc
import pytest

from harness.api import METHODS, pb
from harness.clients.http2 import DATA, END_HEADERS, END_STREAM, HEADERS, SETTINGS_TYPE, START, WINDOW_UPDATE, frame
from harness.servers import CHECKS_TIMING, Server, at_end
from harness.workloads.expensive import (
    add_bystanders,
    call,
    check_bystanders,
    encoded,
    fill,
    milliseconds,
    nested,
    post,
)

SECONDS = float(os.environ.get("ETCD_SEARCH_SECONDS", 0))
KEYS = int(os.environ.get("ETCD_SEARCH_KEYS", 20_000))
#: The maximum CPU time of a turn, in milliseconds.
LIMIT = 50
FLAGS = ["--quota-backend-bytes=8000000000", "--max-txn-ops=200", "--experimental-watch-progress-notify-interval=1s"]
LOG_SLOW_TURNS = "--experimental-warning-apply-duration=20ms"
#: Like other timings, the limit is only enforced on request. Otherwise the server just has to survive.
ENFORCES_LIMIT = CHECKS_TIMING or SECONDS > 0
ALL = {"key": encoded(b"k"), "range_end": encoded(b"l")}

#: Encoded watch requests that hold an empty message in field 1, 2 or 3.
CREATE_WATCH = b"\x0a\0"
CANCEL_WATCH = b"\x12\0"
REQUEST_PROGRESS = b"\x1a\0"
#: An encoded keepalive request for lease 1, which owns the test's keys.
RENEW_LEASE = b"\x08\x01"
#: A revision that the store will never reach.
FUTURE_REVISION = 1 << 40
#: Key, version, create revision, mod revision and value.
SORT_TARGET_COUNT = 5

# ---- Actions
#
# Each function in ACTIONS generates one kind of load. `size` is the number of keys in the store. Most actions derive
# their request counts from it, so ETCD_SEARCH_KEYS scales the whole search. The divisors and caps only size the load.


def json_range(server, size, rng):
    post(
        server,
        "/v3/kv/range",
        {**ALL, "limit": rng.randrange(1, size), "sort_target": rng.choice(["KEY", "VALUE", "MOD"])},
        timeout=20,
    )


def json_nesting(server, size, rng):
    post(server, "/v3/kv/txn", nested(rng.randrange(1_500_000)), timeout=20)


def json_keepalives(server, size, rng):
    post(server, "/v3/lease/keepalive", '{"ID":"1"}' * rng.randrange(size), timeout=20)


def json_watch(server, size, rng):
    """A watch from the beginning, whose client reads a part of the response."""
    connection = http.client.HTTPConnection("127.0.0.1", server.client_port, timeout=1)
    connection.request(
        "POST", "/v3/watch", json.dumps({"create_request": {**ALL, "start_revision": "2", "prev_kv": True}})
    )
    connection.getresponse().read(rng.randrange(1 << 24))
    connection.close()


def long_text(server, size, rng):
    """Sends a very long path, many empty headers, or bytes that aren't HTTP."""
    with socket.create_connection(("127.0.0.1", server.client_port)) as client:
        kind = rng.randrange(3)
        text = [b"GET /" + b"a" * size * 10, b"GET /health HTTP/1.1\r\n" + b"a: \r\n" * size, b"\0" * size * 10][kind]
        try:
            client.sendall(text)
        except OSError:
            pass  # The server has closed the connection.


def connections(server, size, rng):
    """Opens many connections, using at most half of our file descriptors, and closes them all at once."""
    max_clients = min(size // 60, resource.getrlimit(resource.RLIMIT_NOFILE)[0] // 2)
    clients = [
        socket.create_connection(("127.0.0.1", server.client_port)) for _ in range(rng.randrange(1, max_clients))
    ]
    for client in clients:
        client.sendall(b"GET /health HTTP/1.1\r\nHost: x\r\n\r\n")
    time.sleep(rng.choice([0, 2]))
    # Pause the server so it sees all connections close at once, as if a machine with many clients had stopped.
    server.process.send_signal(signal.SIGSTOP)
    for client in clients:
        client.close()
    server.process.send_signal(signal.SIGCONT)


def pages(server, size, rng):
    """Pipelines many HTTP/1.1 requests in one write."""
    page = rng.choice(["/metrics", "/health", "/version", "/livez?verbose", "/members"])
    port, max_requests = (server.peer_port, 10_000) if page == "/members" else (server.client_port, 500)
    with socket.create_connection(("127.0.0.1", port), timeout=60) as client:
        client.sendall(f"GET {page} HTTP/1.1\r\nHost: x\r\n\r\n".encode() * rng.randrange(1, max_requests))
        client.settimeout(0.5)
        try:
            while client.recv(1 << 20):
                pass
        except OSError:
            pass


#: Setting 4 (the initial window size) and a WINDOW_UPDATE let the server send without a limit.
WINDOWS = frame(SETTINGS_TYPE, 0, 0, b"\0\4\x7f\0\0\0") + frame(WINDOW_UPDATE, 0, 0, b"\x7f\0\0\0")


def streamed_pages(server, size, rng):
    """Like `pages`, but over HTTP/2. In HPACK, 0x82 and 0x86 mean GET and http, 4 is the path and 1 is the host."""
    page = rng.choice([b"/metrics", b"/health", b"/version", b"/nothing"])
    head = bytes([0x82, 0x86, 4, len(page)]) + page + b"\x01\x01x"
    frames = [
        frame(HEADERS, END_HEADERS | END_STREAM, 2 * number + 1, head) for number in range(rng.randrange(1, 5_000))
    ]
    with socket.create_connection(("127.0.0.1", server.client_port)) as client:
        client.sendall(START + b"".join(frames))
        time.sleep(rng.random())


def indexed_header(name, value):
    """A header that HPACK adds to its table. 0xbe then names the newest one, 0xbf the one before, and so on."""
    # A length of 127 or more is written as 127 and then the remainder, 7 bits per byte (RFC 7541, section 5.1).
    length = (
        bytes([len(value)])
        if len(value) < 127
        else bytes([127, (len(value) - 127) & 127 | 128, (len(value) - 127) >> 7])
    )
    return b"\x40" + bytes([len(name)]) + name + length + value


def call_frames(path, body, count, *headers, is_last=True, content_type=b"application/grpc"):
    """Returns the frames for `count` calls, using as few bytes as possible. In HPACK, 0x83 means POST."""
    headers = [(b":path", path.encode()), (b":authority", b"x"), (b"content-type", content_type), *headers]
    # The first call adds the headers to HPACK's table. The others refer to them with one byte each, oldest first.
    literals = b"".join(indexed_header(*header) for header in headers)
    references = bytes(range(0xBD + len(headers), 0xBD, -1))
    return [
        frame(HEADERS, END_HEADERS, stream, b"\x83\x86" + (literals if stream == 1 else references))
        + frame(DATA, is_last, stream, body)
        for stream in range(1, 2 * max(1, count), 2)
    ]


def framed(message, is_compressed=False):
    return bytes([is_compressed]) + len(message).to_bytes(4, "big") + message


@contextlib.contextmanager
def flood(server, frames, sockets, rng, preface=START):
    """Sends the frames on each connection without reading, and yields the last connection. A pause after the first
    frame lets the server accept all connections."""
    with contextlib.ExitStack() as stack:
        clients = [
            stack.enter_context(socket.create_connection(("127.0.0.1", server.client_port), timeout=20))
            for _ in range(sockets)
        ]
        for text, pause in ((preface + frames[0], 0.05), (b"".join(frames[1:]), rng.random())):
            for client in clients:
                client.sendall(text)
            time.sleep(pause)
        yield clients[-1]


def tiny_calls(server, size, rng, name=None, request=None, *headers):
    """Floods the server with one request. By default, the method is random and field 1 is missing, `k` or 2."""
    name = name or rng.choice(sorted(METHODS))
    sockets = rng.choice([1, 8, 64])
    body = request or framed(rng.choice([b"", b"\x0a\x01k", b"\x08\x02"]))
    # Divide the calls among the connections, and send fewer of them if the request is large.
    count = min(15_000, size // 16 // sockets, 4 * size // len(body) // sockets)
    with flood(server, call_frames(METHODS[name].path, body, count, *headers), sockets, rng):
        pass


def tiny_gets(server, size, rng):
    get = pb.RangeRequest(
        key=b"k",
        range_end=rng.choice([b"", b"k00000100"]),
        limit=1,
        serializable=rng.random() < 0.5,
        sort_target=rng.randrange(SORT_TARGET_COUNT),
    )
    tiny_calls(server, size, rng, "Range", framed(get.SerializeToString()))


def compressed_calls(server, size, rng):
    """Sends gzip-compressed calls with large requests or large responses."""
    request = rng.choice(
        [pb.RangeRequest(key=bytes(length)) for length in (1, 20_000, 1_500_000)]
        + [pb.RangeRequest(key=b"k", range_end=b"k00000500")]
    ).SerializeToString()
    tiny_calls(
        server, size, rng, "Range", framed(gzip.compress(request), is_compressed=True), (b"grpc-encoding", b"gzip")
    )


def repeated_headers(server, size, rng):
    """Sends header blocks in which each byte expands to a header of up to 3 KB."""
    first = call_frames(METHODS["Range"].path, framed(b""), 1, (b"x", b"x" * rng.choice([0, 3_000])))
    # POST and http, then references to the first call's path, host and content type, and many to its last header.
    head = b"\x83\x86\xc1\xc0\xbf" + b"\xbe" * rng.choice([1, 4, 100, 10_000])
    with flood(
        server,
        first
        + [
            frame(HEADERS, END_HEADERS | END_STREAM, stream, head)
            for stream in range(3, min(30_000, 2 * size // len(head)), 2)
        ],
        8,
        rng,
    ):
        pass


def tiny_messages(server, size, rng):
    """Streams with thousands of messages: renewals, new watchers, cancellations or requests for progress."""
    name, requests = rng.choice(
        [
            ("LeaseKeepAlive", [b""]),
            ("LeaseKeepAlive", [RENEW_LEASE]),
            ("Watch", [CREATE_WATCH]),
            ("Watch", [CANCEL_WATCH]),
            ("Watch", [CREATE_WATCH, REQUEST_PROGRESS]),
        ]
    )
    # Two framed requests take 14 bytes, so the body always fits in one 16 KiB frame.
    body = b"".join(map(framed, requests)) * (min(16_000, size // 50) // 14)
    with flood(
        server,
        call_frames(METHODS[name].path, body, rng.choice([2, 8]), is_last=False),
        rng.choice([1, 8]),
        rng,
    ):
        pass


def many_watchers(server, size, rng):
    """One stream with up to half as many watchers as there are keys, requests for its progress, and an event."""

    def create(**fields):
        return framed(pb.WatchRequest(create_request=pb.WatchCreateRequest(**fields)).SerializeToString())

    options = rng.choice(
        [
            {},
            {"progress_notify": True},
            {"range_end": b"idlf"},
            {"filters": ["NOPUT"]},
            {"start_revision": FUTURE_REVISION},
        ]
    )
    first = create(key=b"idle", start_revision=rng.choice([0, FUTURE_REVISION]))
    body = create(key=b"idle0000000", **options)
    # With 0, all watchers share one key. With 1, each has its own.
    spacing = rng.choice([0, 1])
    with flood(server, [WINDOWS + call_frames(METHODS["Watch"].path, first, 1, is_last=False)[0]], 1, rng) as client:
        for start in range(0, rng.randrange(size // 2), 500):
            bodies = (body.replace(b"0000000", b"%07d" % (number * spacing)) for number in range(start, start + 500))
            client.sendall(frame(DATA, 0, 1, b"".join(bodies)))
            client.recv(1 << 20)
        client.sendall(frame(DATA, 0, 1, framed(REQUEST_PROGRESS) * 1_000))
        call(server, "Put", pb.PutRequest(key=b"idle%07d" % rng.choice([0, size])))
        time.sleep(rng.choice([0, 2]))


def lease_lists(server, size, rng):
    """Many requests for all leases, or for the keys of a lease that has almost too many to list them at once."""
    lease = call(server, "LeaseGrant", pb.LeaseGrantRequest(TTL=10)).ID
    fill(server, b"leased", min(4_000, size // 50), lease=lease)
    name, request = rng.choice(
        [("LeaseTimeToLive", pb.LeaseTimeToLiveRequest(ID=lease, keys=True)), ("LeaseLeases", pb.LeaseLeasesRequest())]
    )
    tiny_calls(server, size, rng, name, framed(request.SerializeToString()))


def numbered_calls(server, name, first, count, /, **fields):
    """Sends a call for each number, which replaces NUMBER_ in the fields, and waits until the server is silent."""
    body = framed(METHODS[name].request(**fields).SerializeToString())
    with socket.create_connection(("127.0.0.1", server.client_port), timeout=20) as client:
        calls = call_frames(METHODS[name].path, body, count)
        client.sendall(
            START
            + WINDOWS
            + b"".join(one.replace(b"NUMBER_", b"%07d" % (first + index)) for index, one in enumerate(calls))
        )
        client.settimeout(0.2)
        with contextlib.suppress(TimeoutError):
            while client.recv(1 << 20):
                pass


def users(server, size, rng):
    """Many users of one role, a change or the deletion of that role, and lists. Each round adds to the users."""
    first = rng.randrange(size)
    count = size // 250
    numbered_calls(server, "RoleAdd", 0, 1, name="all")
    for start in range(first, first + 2 * count, count):
        numbered_calls(server, "UserAdd", start, count, name="NUMBER_", options={"no_password": True})
        numbered_calls(server, "UserGrantRole", start, count, user="NUMBER_", role="all")
    numbered_calls(server, "RoleGrantPermission", first, 3, name="all", perm={"key": b"NUMBER_"})
    numbered_calls(server, "UserList", 0, rng.choice([1, 20]))
    if rng.random() < 0.1:
        numbered_calls(server, "RoleDelete", 0, 1, role="all")


def roles(server, size, rng):
    """Many roles, a user of hundreds of them, and a role with long permissions. Each round adds to them."""
    first = rng.randrange(size)
    numbered_calls(server, "RoleAdd", first, size // 250, name="NUMBER_")
    numbered_calls(server, "RoleAdd", 0, 1, name="large")
    numbered_calls(server, "UserAdd", 0, 1, name="one", options={"no_password": True})
    numbered_calls(server, "UserGrantRole", 0, 1, user="one", role="large")
    numbered_calls(server, "UserGrantRole", first, size // 10_000, user="one", role="NUMBER_")
    key = b"NUMBER_" + bytes(rng.choice([0, 0, 10_000]))
    numbered_calls(server, "RoleGrantPermission", first, size // 10_000, name="large", perm={"key": key})
    numbered_calls(server, "RoleList", 0, rng.choice([1, 20]))


def websockets(server, size, rng):
    """Many sockets with many short messages. Their mask is zero."""
    head = (
        b"GET /v3/watch HTTP/1.1\r\nHost: x\r\n"
        b"Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\n"
    )
    head += b"Sec-WebSocket-Key: %s\r\n\r\n" % base64.b64encode(bytes(16))
    text = b'{"create_request":{}}'
    with flood(
        server, [head, (bytes([0x81, 0x80 | len(text), 0, 0, 0, 0]) + text) * 200], size // 2_000, rng, preface=b""
    ):
        pass


def tiny_posts(server, size, rng):
    path, body = rng.choice(
        [
            ("kv/range", b'{"key":"aw=="}'),
            ("kv/put", b'{"key":"aw=="}'),
            ("maintenance/status", b"{}"),
            ("watch", b"{}"),
        ]
    )
    frames = call_frames("/v3/" + path, body, min(15_000, size // 50), content_type=b"application/json")
    with flood(server, frames, rng.choice([1, 4]), rng):
        pass


def open_streams(server, size, rng):
    """Calls that stay open, on few connections or on many. All end at once, because the client disconnects."""
    path, request = rng.choice(
        [
            (METHODS["Watch"].path, pb.WatchRequest(create_request=pb.WatchCreateRequest(key=b"idle"))),
            (METHODS["LeaseKeepAlive"].path, pb.LeaseKeepAliveRequest(ID=1)),
            (METHODS["Observe"].path, pb.LeaderRequest(name=b"office")),
            ("/grpc.health.v1.Health/Watch", pb.LeaseLeasesRequest()),
        ]
    )
    sockets = rng.choice([1, 10, 1_000])
    deadline = rng.choice([[], [], [(b"grpc-timeout", b"1S")]])
    calls = call_frames(
        path,
        framed(request.SerializeToString()),
        min(20_000, rng.randrange(size // 10) // sockets),
        *deadline,
        is_last="Observe" in path or "Health" in path,
    )
    with flood(server, calls, sockets, rng) as client:
        # Each watcher or observer gets a message.
        call(server, "Put", pb.PutRequest(key=b"idle"))
        call(server, "Put", pb.PutRequest(key=b"office/1"))
        # A new size of the flow-control window (setting 4) applies to every open stream.
        client.sendall(frame(SETTINGS_TYPE, 0, 0, b"\0\4" + (1 << 20).to_bytes(4, "big")) * rng.choice([0, 30]))
        time.sleep(rng.random())


def send_concurrently(server, name, requests):
    """Sends all requests on one connection, and cancels those that take long."""
    with grpc.insecure_channel(server.address) as channel:
        send = channel.unary_unary(METHODS[name].path)
        running = [send.future(request.SerializeToString(), timeout=10) for request in requests]
        for future in running:
            future.exception()


def gets(server, size, rng):
    """Sends many small sorted range reads, or a few large ones."""
    count, limit = rng.choice([(2_000, 1), (200, 1_000), (10, 0)])
    send_concurrently(
        server,
        "Range",
        [
            pb.RangeRequest(
                key=b"k",
                range_end=b"l",
                limit=limit,
                sort_target=rng.randrange(SORT_TARGET_COUNT),
                sort_order="DESCEND",
            )
        ]
        * count,
    )


def puts(server, size, rng):
    value = bytes(rng.choice([0, 1_000, 100_000]))
    send_concurrently(
        server,
        "Put",
        [
            pb.PutRequest(key=b"k%08d" % rng.randrange(size), value=value, lease=1, prev_kv=True)
            for _ in range(2_000 if len(value) < 100_000 else 100)
        ],
    )


def leases(server, size, rng):
    """Grants thousands of leases that expire within seconds, and lists them."""
    send_concurrently(server, "LeaseGrant", [pb.LeaseGrantRequest(TTL=rng.randrange(1, 5)) for _ in range(3_000)])
    call(server, "LeaseLeases", pb.LeaseLeasesRequest())


def lease_keys(server, size, rng):
    call(server, "LeaseTimeToLive", pb.LeaseTimeToLiveRequest(ID=1, keys=True))


def locks(server, size, rng):
    """Clients that wait for one lock, until they give up."""
    with grpc.insecure_channel(server.address) as channel:
        lock = channel.unary_unary(METHODS["Lock"].path)
        running = [
            lock.future(pb.LockRequest(name=b"lock").SerializeToString(), timeout=20)
            for _ in range(rng.randrange(1, 3_000))
        ]
        time.sleep(rng.random())
        for future in running:
            future.cancel()


def watchers(server, size, rng):
    """Many watchers on one stream, and a change that concerns all of them."""
    with grpc.insecure_channel(server.address) as channel:
        create = pb.WatchRequest(
            create_request=pb.WatchCreateRequest(
                key=b"k", range_end=b"l", start_revision=rng.choice([0, 0, 2]), prev_kv=True
            )
        )
        # A watcher that starts in the past replays the whole history, so we only create a few of those.
        count = 5_000 if create.create_request.start_revision == 0 else 3
        stream = channel.stream_stream(METHODS["Watch"].path)(iter([create.SerializeToString()] * count), timeout=10)
        try:
            next(stream)
            call(server, "Put", pb.PutRequest(key=b"k%08d" % rng.randrange(size)))
            for _ in range(rng.randrange(20)):
                next(stream)
        except (grpc.RpcError, StopIteration):
            pass
        stream.cancel()


def deletion(server, size, rng):
    call(
        server,
        "DeleteRange",
        pb.DeleteRangeRequest(key=b"k%08d" % rng.randrange(size), range_end=b"l", prev_kv=rng.random() < 0.5),
    )


def compaction(server, size, rng):
    revision = call(server, "Range", pb.RangeRequest(key=b"k")).header.revision
    call(server, "Compact", pb.CompactionRequest(revision=revision - rng.randrange(100), physical=True))


def defragmentation(server, size, rng):
    call(server, "Defragment", pb.DefragmentRequest())


def snapshot(server, size, rng):
    with grpc.insecure_channel(server.address) as channel:
        for _ in channel.unary_stream(METHODS["Snapshot"].path)(b"", timeout=60):
            pass


ACTIONS = [
    json_range,
    json_nesting,
    json_keepalives,
    json_watch,
    long_text,
    connections,
    pages,
    streamed_pages,
    tiny_calls,
    tiny_gets,
    compressed_calls,
    repeated_headers,
    tiny_messages,
    many_watchers,
    lease_lists,
    users,
    roles,
    websockets,
    tiny_posts,
    open_streams,
    gets,
    puts,
    leases,
    lease_keys,
    locks,
    watchers,
    deletion,
    compaction,
    defragmentation,
    snapshot,
]


def perform(action, server, size, seed):
    """Runs an action with its own random generator, so thread scheduling can't change its choices."""
    try:
        action(server, size, random.Random(seed))
    except (grpc.RpcError, OSError, http.client.HTTPException):
        pass  # A request can be expensive although it is rejected or takes too long.


def play_round(server, pool, rng):
    """Runs up to three actions at once and returns their names. Rewrites the keys if most have been deleted."""
    chosen = [(rng.choice(ACTIONS), rng.randrange(1 << 30)) for _ in range(rng.randrange(1, 4))]
    ended, _ = wait([pool.submit(perform, action, server, KEYS, seed) for action, seed in chosen], timeout=30)
    names = " + ".join(action.__name__ for action, _ in chosen)
    assert server.process.poll() is None, f"the server has ended during {names}:\n{server.tail(60)}"
    for action in ended:
        action.result()
    if (
        call(server, "Range", pb.RangeRequest(key=b"k", range_end=b"l", count_only=True, serializable=True)).count
        < KEYS / 2
    ):
        perform(lambda server, size, rng: fill(server, b"k", size, lease=1), server, KEYS, 0)
    return names


def long_turns(log):
    """Yields the CPU time and the commands of each turn that the server has logged since the last call."""
    while line := log.readline():
        if not line.endswith("\n"):
            time.sleep(0.5)  # The server is writing this line.
            line += log.readline()
        if '"raft-waited":true' in line:
            yield milliseconds(json.loads(line)["processor-time"]), json.loads(line)["commands"]


def test_a_client_that_closes_its_sending_side_receives_all_responses(server):
    """The pages need several turns, and the server learns in the first one that the client will send no more."""
    with socket.create_connection(("127.0.0.1", server.client_port), timeout=120) as client:
        client.sendall(b"GET /metrics HTTP/1.1\r\nHost: x\r\n\r\n" * 30)
        client.shutdown(socket.SHUT_WR)
        assert client.makefile("rb").read().count(b"HTTP/1.1 200 OK") == 30


@pytest.mark.benchmark
@pytest.mark.timeout(SECONDS + 1200)
def test_random_expensive_requests_cause_no_crash_and_no_long_turn():
    seed = int(os.environ.get("ETCD_TEST_FIRST_SEED") or (time.time() if SECONDS else 1))
    print(f"ETCD_TEST_FIRST_SEED={seed}")
    rng = random.Random(seed)
    slow_turns = []
    pool = ThreadPoolExecutor(100)
    # This runs after the server is killed, which ends the actions that still wait for it.
    at_end(pool.shutdown)
    server = Server("ours", flags=[*FLAGS, LOG_SLOW_TURNS]).start()
    call(server, "LeaseGrant", pb.LeaseGrantRequest(ID=1, TTL=1_000_000))
    fill(server, b"k", KEYS, lease=1)
    add_bystanders(server)
    with open(server.log, errors="replace") as log:
        rounds = 0
        end = time.monotonic() + SECONDS
        while rounds < 10 or time.monotonic() < end:
            names = play_round(server, pool, rng)
            rounds += 1
            slow_turns += [(cpu_ms, names, commands) for cpu_ms, commands in long_turns(log)]
    check_bystanders(server)
    server.stop()
    for cpu_ms, names, commands in sorted(slow_turns, reverse=True)[:10]:
        print(f"{cpu_ms:.0f} ms: {names}: {', '.join(commands)}")
    if ENFORCES_LIMIT:
        assert not [turn for turn in slow_turns if turn[0] > LIMIT]
