"""longest_turn.py: a search for what keeps the server busy for the longest time.

    python3 longest_turn.py                 for ten seconds, with 20,000 keys
    python3 longest_turn.py 3600 1000000    for an hour, with a million keys

The server does its work in turns, and sends heartbeats between them. Clients must not be able to make a turn long. This
search sends expensive things over sockets, several at a time, and with random sizes:

    [all keys as JSON] + [5,000 watchers] + [a deletion] ...   --->   longest turn: 12 ms

ExpensiveRequestTests searches in the same way, but only in the member, where it can count the work. Here, the server
reports each turn of more than 50 ms in its log, with its processor time, because on a busy machine a turn can wait for
a processor.
"""
import base64
import contextlib
import http.client
import json
import os
import random
import resource
import signal
import socket
import sys
import threading
import time

import grpc

from lib import results
from lib.api import METHODS, pb
from lib.http2 import frame
from lib.servers import Server
from expensive_requests import SLOW, call, fill, nested

#: The processor time of a turn, in milliseconds.
LIMIT = 50
#: Like other times, it is judged only on request. Otherwise long turns are printed, and the server only has to survive.
IS_JUDGED = bool(os.environ.get("ETCD_BENCH")) or len(sys.argv) > 2


def post(server, path, body):
    connection = http.client.HTTPConnection("127.0.0.1", server.client_port, timeout=20)
    connection.request("POST", path, body if isinstance(body, (str, bytes)) else json.dumps(body))
    try:
        connection.getresponse().read()
    finally:
        connection.close()


def encoded(text):
    return base64.b64encode(text).decode()


ALL = {"key": encoded(b"k"), "range_end": encoded(b"l")}


def json_range(server, size, choices):
    post(server, "/v3/kv/range", {**ALL, "limit": choices.randrange(1, size), "sort_target": choices.choice(["KEY", "VALUE", "MOD"])})


def json_nesting(server, size, choices):
    post(server, "/v3/kv/txn", nested(choices.randrange(1_500_000)))


def json_keepalives(server, size, choices):
    post(server, "/v3/lease/keepalive", '{"ID":"1"}' * choices.randrange(size))


def json_watch(server, size, choices):
    """A watch from the beginning, whose client reads a part of the response."""
    connection = http.client.HTTPConnection("127.0.0.1", server.client_port, timeout=1)
    connection.request("POST", "/v3/watch", json.dumps({"create_request": {**ALL, "start_revision": "2", "prev_kv": True}}))
    connection.getresponse().read(choices.randrange(1 << 24))
    connection.close()


def long_text(server, size, choices):
    """A very long path, empty headers, or bytes that are no HTTP."""
    with socket.create_connection(("127.0.0.1", server.client_port)) as client:
        kind = choices.randrange(3)
        text = [b"GET /" + b"a" * size * 10, b"GET /health HTTP/1.1\r\n" + b"a: \r\n" * size, b"\0" * size * 10][kind]
        try:
            client.sendall(text)
        except OSError:
            pass  # The server has closed the connection.


def connections(server, size, choices):
    most = min(size // 60, resource.getrlimit(resource.RLIMIT_NOFILE)[0] // 2)
    clients = [socket.create_connection(("127.0.0.1", server.client_port)) for _ in range(choices.randrange(1, most))]
    for client in clients:
        client.sendall(b"GET /health HTTP/1.1\r\nHost: x\r\n\r\n")
    time.sleep(choices.choice([0, 2]))
    # All end at once for the server, as if a machine with many clients had stopped.
    server.process.send_signal(signal.SIGSTOP)
    for client in clients:
        client.close()
    server.process.send_signal(signal.SIGCONT)


def pages(server, size, choices):
    """Many requests in one write."""
    page = choices.choice(["/metrics", "/health", "/version", "/livez?verbose", "/members"])
    port, most = (server.peer_port, 10_000) if page == "/members" else (server.client_port, 500)
    with socket.create_connection(("127.0.0.1", port), timeout=60) as client:
        client.sendall(f"GET {page} HTTP/1.1\r\nHost: x\r\n\r\n".encode() * choices.randrange(1, most))
        client.settimeout(0.5)
        try:
            while client.recv(1 << 20):
                pass
        except OSError:
            pass


DATA, HEADERS, SETTINGS = 0, 1, 4
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(SETTINGS, 0, 0)


def streamed_pages(server, size, choices):
    """The same with HTTP/2. In HPACK, 0x82 and 0x86 mean GET and http, 4 is the path, and 1 the host."""
    page = choices.choice([b"/metrics", b"/health", b"/version", b"/nothing"])
    head = bytes([0x82, 0x86, 4, len(page)]) + page + b"\x01\x01x"
    frames = [frame(HEADERS, 5, 2 * number + 1, head) for number in range(choices.randrange(1, 5_000))]
    with socket.create_connection(("127.0.0.1", server.client_port)) as client:
        client.sendall(PREFACE + b"".join(frames))
        time.sleep(choices.random())


def open_streams(server, size, choices):
    """Calls that stay open, on few connections or on many. All end at once, because the client disconnects."""
    path, request = choices.choice([
        (METHODS["Watch"].path, pb.WatchRequest(create_request=pb.WatchCreateRequest(key=b"idle"))),
        (METHODS["LeaseKeepAlive"].path, pb.LeaseKeepAliveRequest(ID=1)),
        (METHODS["Observe"].path, pb.LeaderRequest(name=b"office")),
        ("/grpc.health.v1.Health/Watch", pb.LeaseLeasesRequest())])
    message, sockets = request.SerializeToString(), choices.choice([1, 10, 1_000])
    # 0x83 means POST, and 15 with 16 the content type.
    head = bytes([0x83, 0x86, 4, len(path)]) + path.encode() + b"\x01\x01x\x0f\x10\x10application/grpc"
    head += choices.choice([b"", b"", b"\0\x0cgrpc-timeout\x021S"])
    is_last = "Observe" in path or "Health" in path
    calls = b"".join(frame(HEADERS, 4, stream, head) + frame(DATA, is_last, stream, len(message).to_bytes(5, "big") + message)
                     for stream in range(1, 2 * min(20_000, choices.randrange(size // 10) // sockets), 2))
    with contextlib.ExitStack() as stack:
        for _ in range(sockets):
            client = stack.enter_context(socket.create_connection(("127.0.0.1", server.client_port), timeout=20))
            client.sendall(PREFACE + calls)
        time.sleep(choices.random())
        # Each watcher or observer gets a message.
        call(server, "Put", pb.PutRequest(key=b"idle"))
        call(server, "Put", pb.PutRequest(key=b"office/1"))
        # A new size of the flow-control window (setting 4) applies to every open stream.
        client.sendall(frame(SETTINGS, 0, 0, b"\0\4" + (1 << 20).to_bytes(4, "big")) * choices.choice([0, 30]))
        time.sleep(choices.random())


def at_once(server, name, requests):
    """Sends all requests on one connection, and cancels those that take long."""
    with grpc.insecure_channel(server.address) as channel:
        send = channel.unary_unary(METHODS[name].path)
        running = [send.future(request.SerializeToString(), timeout=10) for request in requests]
        for one in running:
            one.exception()


def gets(server, size, choices):
    count, limit = choices.choice([(2_000, 1), (200, 1_000), (10, 0)])
    at_once(server, "Range", [pb.RangeRequest(key=b"k", range_end=b"l", limit=limit, sort_target=choices.randrange(5), sort_order=2)] * count)


def puts(server, size, choices):
    value = bytes(choices.choice([0, 1_000, 100_000]))
    at_once(server, "Put", [pb.PutRequest(key=b"k%08d" % choices.randrange(size), value=value, lease=1, prev_kv=True)
                            for _ in range(2_000 if len(value) < 100_000 else 100)])


def leases(server, size, choices):
    at_once(server, "LeaseGrant", [pb.LeaseGrantRequest(TTL=choices.randrange(1, 5)) for _ in range(3_000)])
    call(server, "LeaseLeases", pb.LeaseLeasesRequest())


def lease_keys(server, size, choices):
    call(server, "LeaseTimeToLive", pb.LeaseTimeToLiveRequest(ID=1, keys=True))


def locks(server, size, choices):
    """Clients that wait for one lock, until they give up."""
    with grpc.insecure_channel(server.address) as channel:
        lock = channel.unary_unary(METHODS["Lock"].path)
        running = [lock.future(pb.LockRequest(name=b"lock").SerializeToString(), timeout=20) for _ in range(choices.randrange(1, 3_000))]
        time.sleep(choices.random())
        for one in running:
            one.cancel()


def watchers(server, size, choices):
    """Many watchers on one stream, and a change that concerns all of them."""
    with grpc.insecure_channel(server.address) as channel:
        create = pb.WatchRequest(create_request=pb.WatchCreateRequest(
            key=b"k", range_end=b"l", start_revision=choices.choice([0, 0, 2]), prev_kv=True))
        count = 5_000 if create.create_request.start_revision == 0 else 3
        stream = channel.stream_stream(METHODS["Watch"].path)(iter([create.SerializeToString()] * count), timeout=10)
        try:
            next(stream)
            call(server, "Put", pb.PutRequest(key=b"k%08d" % choices.randrange(size)))
            for _ in range(choices.randrange(20)):
                next(stream)
        except (grpc.RpcError, StopIteration):
            pass
        stream.cancel()


def deletion(server, size, choices):
    call(server, "DeleteRange", pb.DeleteRangeRequest(key=b"k%08d" % choices.randrange(size), range_end=b"l", prev_kv=choices.random() < 0.5))


def compaction(server, size, choices):
    revision = call(server, "Range", pb.RangeRequest(key=b"k")).header.revision
    call(server, "Compact", pb.CompactionRequest(revision=revision - choices.randrange(100), physical=True))


def defragmentation(server, size, choices):
    call(server, "Defragment", pb.DefragmentRequest())


def snapshot(server, size, choices):
    with grpc.insecure_channel(server.address) as channel:
        for _ in channel.unary_stream(METHODS["Snapshot"].path)(b"", timeout=60):
            pass


ACTIONS = [json_range, json_nesting, json_keepalives, json_watch, long_text, connections, pages, streamed_pages, open_streams, gets,
           puts, leases, lease_keys, locks, watchers, deletion, compaction, defragmentation, snapshot]


def perform(action, server, size, seed):
    try:
        action(server, size, random.Random(seed))
    except (grpc.RpcError, OSError, http.client.HTTPException):
        pass  # A request can be expensive although it is rejected or takes too long.


def check_half_closed(server):
    """The pages need several turns, and the server learns in the first one that the client will send no more."""
    with socket.create_connection(("127.0.0.1", server.client_port), timeout=120) as client:
        client.sendall(b"GET /metrics HTTP/1.1\r\nHost: x\r\n\r\n" * 30)
        client.shutdown(socket.SHUT_WR)
        count = client.makefile("rb").read().count(b"HTTP/1.1 200 OK")
    results.check(count == 30, f"a client that closes its sending side after 30 requests receives {count} responses")


def milliseconds(duration):
    """Reads `1.2s` or `31.5ms`."""
    return float(duration[:-2]) if duration.endswith("ms") else 1000 * float(duration[:-1]) if duration[-2] not in "nµ" else 0


def main():
    seconds, keys = (float(sys.argv[1]), int(sys.argv[2])) if len(sys.argv) > 2 else (10, 20_000)
    choices, found = random.Random(time.time()), []
    server = Server("ours", flags=["--quota-backend-bytes=8000000000", "--max-txn-ops=200", SLOW]).start()
    try:
        check_half_closed(server)
        call(server, "LeaseGrant", pb.LeaseGrantRequest(ID=1, TTL=1_000_000))
        fill(server, b"k", keys, lease=1)
        rounds, end, seen = 0, time.monotonic() + seconds, 0
        while time.monotonic() < end:
            chosen = [(choices.choice(ACTIONS), choices.randrange(1 << 30)) for _ in range(choices.randrange(1, 4))]
            threads = [threading.Thread(target=perform, args=(action, server, keys, seed), daemon=True) for action, seed in chosen]
            for thread in threads:
                thread.start()
            for thread in threads:
                thread.join(30)
            rounds += 1
            lines = [line for line in server.tail(1_000_000).splitlines() if "apply request took" in line]
            names = " + ".join(action.__name__ for action, _ in chosen)
            found += [(milliseconds(json.loads(line)["processor-time"]), names, json.loads(line)["commands"]) for line in lines[seen:]]
            seen = len(lines)
            if call(server, "Range", pb.RangeRequest(key=b"k", range_end=b"l", count_only=True)).count < keys / 2:
                fill(server, b"k", keys, lease=1)
    finally:
        server.stop()
    found.sort(reverse=True)
    for time_used, names, commands in found[:10]:
        print(f"      {time_used:.0f} ms: {names}: {', '.join(commands)}")
    longest = found[0][0] if found else 0
    results.check((longest <= LIMIT or not IS_JUDGED) and rounds > 0,
                 f"{rounds} rounds of expensive requests: {len(found)} turns longer than {LIMIT} ms, the longest with {longest:.0f} ms of processor time")
    results.finish()


if __name__ == "__main__":
    main()
