"""expensive.py: builds large stores and large requests, and measures a server's memory and CPU use."""

import base64
import contextlib
import http.client
import json
import os
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness.api import METHODS, pb, prefix_end

#: Whether the tests in Tests/Processes/Limits use the sizes of a large installation, which need gigabytes of memory.
FULL_SIZE = bool(os.environ.get("ETCD_TEST_FULL_SIZE"))
#: The server that the benchmarks and some of these tests measure. With `real`, they show what etcd does.
KIND = os.environ.get("ETCD_TEST_KIND", "ours")
BYSTANDER_LEASE = 999


def call(member, name, request=None, timeout=300, token=None):
    """Calls a server on a new connection."""
    method = METHODS[name]
    with member.direct_channel() as channel:
        send = channel.unary_unary(method.path, method.request.SerializeToString, method.response.FromString)
        return send(request or method.request(), timeout=timeout, metadata=token and [("token", token)])


def post(server, path, body, timeout=300):
    """Sends text, or an object as JSON, to the gateway. Returns the body of the response."""
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", server.client_port, timeout=timeout)) as connection:
        connection.request("POST", path, body if isinstance(body, str) else json.dumps(body))
        return connection.getresponse().read()


def framed(message):
    """A message with the five bytes that gRPC puts before it."""
    return b"\0" + message.ByteSize().to_bytes(4, "big") + message.SerializeToString()


def encoded(text):
    return base64.b64encode(text).decode()


def everything(prefix, **fields):
    """The request fields that select all keys with this prefix, plus any others given."""
    return dict(key=prefix, range_end=prefix_end(prefix), **fields)


def put_all(member, pairs, count, batch=100, lease=0, at_once=32):
    """Puts `pairs(0)` to `pairs(count - 1)`, with `batch` per transaction and `at_once` transactions in flight."""
    with member.direct_channel() as channel:
        send = channel.unary_unary(METHODS["Txn"].path)
        in_flight = []
        for start in range(0, count, batch):
            request = pb.TxnRequest()
            for key, value in map(pairs, range(start, min(start + batch, count))):
                put = request.success.add().request_put
                put.key = key
                put.value = value
                put.lease = lease
            in_flight.append(send.future(request.SerializeToString(), timeout=120))
            if len(in_flight) == at_once:
                in_flight.pop(0).result()
        for future in in_flight:
            future.result()


def value_of(number):
    """A 16-byte value for a numbered key. Multiplying modulo a prime scrambles the order reproducibly."""
    return b"%016d" % (number * 7919 % 1_000_003)


def fill(member, prefix, count, batch=100, lease=0):
    """Puts numbered keys whose values sort in a different order."""
    put_all(member, lambda number: (prefix + b"%08d" % number, value_of(number)), count, batch, lease)


def check_keys(member, prefix, count, lease=0):
    """The member has as many keys as `fill` has written, and the last 1,000 of them are unchanged."""
    first = max(0, count - 1000)
    assert call(member, "Range", pb.RangeRequest(**everything(prefix, count_only=True))).count == count, (
        f"the number of keys {prefix}"
    )
    pairs = call(member, "Range", pb.RangeRequest(**everything(prefix) | {"key": prefix + b"%08d" % first})).kvs
    expected = [(prefix + b"%08d" % number, value_of(number), lease) for number in range(first, count)]
    assert [(pair.key, pair.value, pair.lease) for pair in pairs] == expected, f"the keys {prefix} have changed"


def add_bystanders(member):
    """Adds unrelated keys with their own lease, so `check_bystanders` can show that a request left them alone."""
    call(member, "LeaseGrant", pb.LeaseGrantRequest(ID=BYSTANDER_LEASE, TTL=100_000))
    fill(member, b"bystander/", 100, lease=BYSTANDER_LEASE)


def check_bystanders(member):
    check_keys(member, b"bystander/", 100, lease=BYSTANDER_LEASE)


def nested(size, depth=140):
    """JSON for transactions inside each other, with a put of `size` bytes in the innermost one."""
    text = json.dumps({"request_put": {"key": "YQ==", "value": encoded(bytes(size))}})
    for _ in range(depth):
        text = '{"request_txn":{"success":[%s]}}' % text
    return '{"success":[%s]}' % text


@contextlib.contextmanager
def repeating(function, pause=0):
    """Calls a function again and again in another thread, at least once. Yields the growing list of its results.
    If the function raises an exception, the end of the block raises it, too."""
    results = []
    stop = threading.Event()

    def repeat():
        results.append(function())
        while not stop.wait(pause):
            results.append(function())

    with ThreadPoolExecutor(1) as pool:
        future = pool.submit(repeat)
        try:
            yield results
        finally:
            stop.set()
        future.result()


def milliseconds(duration):
    """Parses a duration such as `1.2s` or `31.5ms`. Microseconds and nanoseconds count as 0."""
    if duration.endswith("ms"):
        return float(duration[:-2])
    if duration.endswith(("ns", "µs")):
        return 0
    return 1000 * float(duration[:-1])


def anonymous_memory(server):
    """The server's resident memory that isn't backed by a file, in bytes."""
    # Linux reports it in KiB.
    return int(Path(f"/proc/{server.pid}/status").read_text().partition("RssAnon:")[2].split()[0]) << 10


def main_thread_seconds(server):
    """The CPU time of the thread that runs the member, so far."""
    # The main thread's ID is the PID, and the first field is its CPU time in nanoseconds.
    return int(Path(f"/proc/{server.pid}/task/{server.pid}/schedstat").read_text().split()[0]) / 1e9
