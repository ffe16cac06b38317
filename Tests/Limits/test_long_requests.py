"""test_long_requests.py: a request for all keys, or a defragmentation, must not delay other requests.

    python3 test_long_requests.py             our server
    python3 test_long_requests.py --keys N    with N keys (default 200,000) of 256 bytes each

One client requests all keys at once, in different sort orders. At the same time, another client sends small requests, one
after the other. For each of them it measures how much CPU time the server's main thread used until the response:

    long     request for all keys, by revision .............................................. response, 60 MB
    short    request . request . request . request . request . request . request . request . request .
                     |-------| CPU time of the server while this one waited

The server must process the long request in small steps, so that many short requests are served in between. A step that is
too long appears as a short request with a high CPU time. So does a client that had to wait for a processor itself, which is
why these times are judged only with ETCD_BENCH=1.

A client that reads such a response slowly must not delay a compaction for long.

Then all keys are overwritten several times, the history is compacted, and the database is defragmented in the same way.
Its file must become smaller, and etcd must find the same keys in it.

Finally, a small database reaches its quota, and a compaction deletes half of the content of every page. The file must
hardly grow, and the alarm must end without an operator. The server is stopped while a client is reading all keys, which
it must complete.
"""
import argparse
import base64
import http.client
import json
import os
import socket
import threading
import time

import grpc

from harness import results
from harness.api import METHODS, pb
from harness.servers import Server

#: How many milliseconds of CPU time the server may use for other work before it responds. (The time is read shortly after
#: the response, so it may include some later work.)
LIMIT = 60
#: How many keys are requested as JSON, and the same limit for them.
JSON_KEYS = 40_000
JSON_LIMIT = 150
#: The same for a defragmentation.
DEFRAGMENTATION_LIMIT = 10
VALUE = 256
#: gRPC options for a client that receives no more than it reads.
SMALL_WINDOW = [("grpc.http2.bdp_probe", 0), ("grpc.http2.lookahead_bytes", 1 << 16)]
#: The quota of the small database.
QUOTA = 24 << 20


def check_cost(what, milliseconds, limit):
    text = f"{what} {milliseconds:.2f} ms of the server's CPU time (limit {limit})"
    if results.JUDGES_TIMES:
        results.check(milliseconds < limit, text)
    else:
        print(f"      {text}")


def owner_milliseconds(server):
    """The CPU time of the thread that runs the member, so far."""
    with open(f"/proc/{server.pid}/task/{server.pid}/schedstat") as file:
        return int(file.read().split()[0]) / 1e6


class ShortRequests(threading.Thread):
    """Requests /livez, which reads one key, until `finish` is called."""

    def __init__(self, server):
        super().__init__(daemon=True)
        self.server = server
        self.socket = socket.create_connection(("127.0.0.1", server.client_port))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.costs = []
        self.stopped = False

    def run(self):
        while not self.stopped:
            before = owner_milliseconds(self.server)
            self.socket.sendall(b"GET /livez HTTP/1.1\r\nHost: x\r\n\r\n")
            reply = b""
            while b"\r\n\r\nok" not in reply:
                reply += self.socket.recv(4096)
            self.costs.append(owner_milliseconds(self.server) - before)

    def finish(self):
        self.stopped = True
        self.join()
        self.socket.close()


def value(number):
    """Values whose order differs from that of the keys."""
    return b"%08x" % (number * 7919 % 1_000_003) + bytes(VALUE - 8)


def fill(side, keys):
    put = side.unary_unary(METHODS["Txn"].path)
    for start in range(0, keys, 100):
        puts = [pb.RequestOp(request_put=pb.PutRequest(key=b"k%08d" % number, value=value(number)))
                for number in range(start, min(start + 100, keys))]
        put(pb.TxnRequest(success=puts).SerializeToString())


def ask(server, side, keys, name, order, **fields):
    """Makes one long range request while another client sends short requests."""
    short = ShortRequests(server)
    short.start()
    time.sleep(0.2)
    before, quiet = owner_milliseconds(server), len(short.costs)
    request = pb.RangeRequest(key=b"k", range_end=b"l", **fields)
    raw = side.unary_unary(METHODS["Range"].path)(request.SerializeToString(), timeout=120)
    total = owner_milliseconds(server) - before
    short.finish()
    meanwhile = short.costs[quiet:]
    reply = pb.RangeResponse.FromString(raw)
    found = [kv.key for kv in reply.kvs]
    results.check(reply.count == keys and found == order, f"{name}: {len(found)} keys, {len(raw) >> 20} MB, in the right order")
    results.check(len(meanwhile) > 10, f"{name}: {len(meanwhile)} short requests were served in between")
    check_cost(f"{name}: of {total:.0f} ms, a short request waited for", max(meanwhile, default=0), LIMIT)


def as_json(server):
    """The same through the JSON gateway, whose responses are larger. The server copies the whole response in one step."""
    short = ShortRequests(server)
    short.start()
    time.sleep(0.2)
    quiet = len(short.costs)
    connection = http.client.HTTPConnection("127.0.0.1", server.client_port, timeout=120)
    connection.request("POST", "/v3/kv/range", json.dumps({"key": "aw==", "range_end": "bA==", "limit": JSON_KEYS}))
    reply = connection.getresponse().read()
    connection.close()
    short.finish()
    found = len(json.loads(reply)["kvs"])
    results.check(found == JSON_KEYS, f"as JSON: {found} keys, {len(reply) >> 20} MB")
    check_cost("as JSON: a short request waited for", max(short.costs[quiet:], default=0), JSON_LIMIT)


class PausedClient:
    """Requests keys as JSON, and reads nothing for 12 seconds. The connection ends with the response, as Python's urllib requests it,
    but not before the client has read everything."""

    def __init__(self, server):
        self.connection = http.client.HTTPConnection("127.0.0.1", server.client_port, timeout=120)
        self.connection.request("POST", "/v3/kv/range", json.dumps({"key": "aw==", "range_end": "bA==", "limit": JSON_KEYS}),
                                {"Connection": "close"})
        self.begin = time.monotonic()

    def finish(self):
        time.sleep(max(0, self.begin + 12 - time.monotonic()))
        try:
            found = len(json.loads(self.connection.getresponse().read())["kvs"])
        except http.client.IncompleteRead as error:
            found = f"{error}, so no"
        self.connection.close()
        results.check(found == JSON_KEYS, f"a client that pauses in the middle of a response receives {found} keys")


def slow_to_read(server, side):
    """Requests of a megabyte that take long to process: transactions inside each other in JSON, many renewals of a lease, and text with
    an invalid byte."""
    nested = json.dumps({"request_put": {"key": "YQ==", "value": base64.b64encode(bytes(900_000)).decode()}})
    for _ in range(60):
        nested = '{"request_txn":{"success":[%s]}}' % nested

    def post(path, body):
        connection = http.client.HTTPConnection("127.0.0.1", server.client_port, timeout=120)
        connection.request("POST", path, body)
        connection.getresponse().read()
        connection.close()

    def login():
        # Both messages begin with field 1, but only that of a put accepts such a name here.
        request = pb.PutRequest(key=b"a" * 1_000_000 + b"\xff").SerializeToString()
        side.unary_unary(METHODS["Authenticate"].path).future(request, timeout=120).exception()

    for name, send in (("nested JSON", lambda: post("/v3/kv/txn", '{"success":[%s]}' % nested)),
                       ("many renewals", lambda: post("/v3/lease/keepalive", '{"ID":"5"}' * 100_000)), ("invalid UTF-8", login)):
        short = ShortRequests(server)
        short.start()
        time.sleep(0.2)
        quiet = len(short.costs)
        send()
        short.finish()
        check_cost(f"{name}: a short request waited for", max(short.costs[quiet:], default=0), JSON_LIMIT)


def ended_streams():
    """A stream of the gateway that has ended must leave nothing in memory, also if the server has ended it."""
    server = Server("ours").start()
    connection = http.client.HTTPConnection("127.0.0.1", server.client_port, timeout=60)

    def renew(count):
        for _ in range(count):
            connection.request("POST", "/v3/lease/keepalive", '{"ID":"5"}')
            connection.getresponse().read()
        with open(f"/proc/{server.pid}/status") as file:
            return int(next(line for line in file if line.startswith("RssAnon")).split()[1])

    before = renew(2_000)
    growth = renew(10_000) - before
    connection.close()
    server.stop()
    results.check(growth < 2_000, f"10,000 streams of the gateway have ended, and left {growth} KB in memory (limit 2000)")


def probes(server):
    """The cost of a health check must not depend on the number of keys."""
    short = ShortRequests(server)
    short.start()
    time.sleep(1)
    short.finish()
    check_cost("on average, a health check takes", sum(short.costs) / max(1, len(short.costs)), 1)


def slow_reader(server, side):
    """A client receives all keys in a stream of messages, and reads five of them per second. A compaction of the revision that it
    reads must not wait for the end, which would take most of a minute."""
    with grpc.insecure_channel(f"127.0.0.1:{server.client_port}", options=SMALL_WINDOW) as channel:
        stream = channel.unary_stream(METHODS["RangeStream"].path)(pb.RangeRequest(key=b"k", range_end=b"l").SerializeToString())
        next(stream)
        put = side.unary_unary(METHODS["Put"].path)(pb.PutRequest(key=b"other").SerializeToString())
        request = pb.CompactionRequest(revision=pb.PutResponse.FromString(put).header.revision, physical=True)
        begin = time.monotonic()
        compaction = side.unary_unary(METHODS["Compact"].path).future(request.SerializeToString(), timeout=120)
        result = "it was still reading"
        try:
            while not compaction.done():
                time.sleep(0.2)
                next(stream)
        except StopIteration:
            result = "it has read everything"
        except grpc.RpcError as error:
            result = error.details()
        stream.cancel()
        compaction.result()
        results.check(result != "it has read everything", f"a compaction waited {time.monotonic() - begin:.0f} s for a slow client: {result}")


def defragment(server, side, keys):
    """Frees most of the database file, and returns the space to the file system while short requests are served."""
    path = os.path.join(server.directory, "member", "snap", "db")
    call = lambda name, request: METHODS[name].response.FromString(
        side.unary_unary(METHODS[name].path)(request.SerializeToString(), timeout=120))
    for _ in range(3):
        fill(side, keys)
    revision = call("Range", pb.RangeRequest(key=b"k")).header.revision
    call("Compact", pb.CompactionRequest(revision=revision, physical=True))
    expected, before = call("HashKV", pb.HashKVRequest()).hash, os.path.getsize(path)
    short = ShortRequests(server)
    short.start()
    time.sleep(0.2)
    quiet, begin = len(short.costs), time.monotonic()
    largest = before
    running = side.unary_unary(METHODS["Defragment"].path).future(b"", timeout=120)
    while not running.done():
        largest = max(largest, os.path.getsize(path))
        time.sleep(0.001)
    running.result()
    seconds = time.monotonic() - begin
    short.finish()
    meanwhile, after = short.costs[quiet:], os.path.getsize(path)
    results.check(after < before / 2 and largest <= 1.1 * before,
                 f"defragmentation: the file had {before >> 20} MB, at most {largest >> 20} MB, and {after >> 20} MB after {seconds:.2f} s")
    results.check(len(meanwhile) > 10, f"defragmentation: {len(meanwhile)} short requests were served in between")
    check_cost("defragmentation: a short request waited for", max(meanwhile, default=0), DEFRAGMENTATION_LIMIT)
    server.stop()
    real = Server("real", directory=server.directory).start()
    with real.channel() as channel:
        raw = channel.unary_unary(METHODS["HashKV"].path)(b"", timeout=120)
    real.stop()
    results.check(METHODS["HashKV"].response.FromString(raw).hash == expected, "etcd finds the same keys in this file")


def stop_while_reading(server):
    """A client that is receiving all keys when the server is stopped still gets all of them, unless it is too slow."""
    with grpc.insecure_channel(server.address, options=SMALL_WINDOW) as channel:
        stream = channel.unary_stream(METHODS["RangeStream"].path)(pb.RangeRequest(key=b"k", range_end=b"l").SerializeToString())
        response = METHODS["RangeStream"].response.FromString
        received = [response(next(stream))]
        server.process.terminate()
        time.sleep(0.5)
        try:
            received += map(response, stream)
            end = "completed"
        except grpc.RpcError as error:
            end = error.details()
    keys, count = sum(len(one.range_response.kvs) for one in received), received[-1].range_response.count
    results.check(keys == count > 5000, f"at shutdown: a client received {keys} of {count} keys in {len(received)} messages: {end}")
    server.stop()


def half_empty_pages():
    """Fills a database with changes that put one key again and create another, and compacts it. Then every page still has keys, so
    none is free, although half of the data was deleted."""
    server = Server("ours", flags=[f"--quota-backend-bytes={QUOTA}", "--experimental-quota-counts-pages-in-use"]).start()
    with server.channel() as side:
        call = lambda name, request: METHODS[name].response.FromString(
            side.unary_unary(METHODS[name].path)(request.SerializeToString(), timeout=60))
        put, value, number = side.unary_unary(METHODS["Txn"].path), bytes(900), 0
        while not call("Status", pb.StatusRequest()).errors:
            assert number < 100_000, "the database is much larger than its quota, and there is no alarm"
            changes = [pb.TxnRequest(success=[pb.RequestOp(request_put=pb.PutRequest(key=key, value=value))
                                              for key in (b"same", b"k%08d" % one)]) for one in range(number, number + 100)]
            number += 100
            for running in [put.future(change.SerializeToString(), timeout=60) for change in changes]:
                running.exception()  # the last ones are rejected
        before = call("Status", pb.StatusRequest()).dbSize
        revision = call("Range", pb.RangeRequest(key=b"k")).header.revision
        call("Compact", pb.CompactionRequest(revision=revision, physical=True))
        largest, deadline = 0, time.monotonic() + 60
        while (status := call("Status", pb.StatusRequest())).errors and time.monotonic() < deadline:
            largest = max(largest, status.dbSize)
            time.sleep(0.05)
        largest = max(largest, status.dbSize)
    stop_while_reading(server)
    results.check(largest < 1.5 * before, f"compaction: the file had {before >> 20} MB, and at most {largest >> 20} MB afterwards")
    results.check(not status.errors, f"compaction: the alarm ends by itself; {status.dbSizeInUse >> 20} MB are in use")


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--keys", type=int, default=200_000)
    options = parser.parse_args()
    server = Server("ours").start()
    with server.channel() as side:
        fill(side, options.keys)
        numbers = range(options.keys)
        forwards = [b"k%08d" % number for number in numbers]
        by_value = [b"k%08d" % number for number in sorted(numbers, key=value)]
        probes(server)
        everything = (server, side, options.keys)
        ask(*everything, "by key", forwards)
        ask(*everything, "by key, descending", forwards[::-1], sort_order=2, sort_target=0)
        ask(*everything, "by revision, descending",
            [key for start in range((options.keys - 1) // 100 * 100, -1, -100) for key in forwards[start:start + 100]],
            sort_order=2, sort_target=3)
        ask(*everything, "by value", by_value, sort_order=1, sort_target=4)
        as_json(server)
        paused = PausedClient(server)
        slow_to_read(server, side)
        slow_reader(server, side)
        paused.finish()
        defragment(*everything)
    half_empty_pages()
    ended_streams()
    results.finish()


if __name__ == "__main__":
    main()
