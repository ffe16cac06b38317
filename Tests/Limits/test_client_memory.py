"""test_client_memory.py: no client makes a server grow beyond its budget, and those that read get their responses.

    python3 test_client_memory.py [NAME ...]     small versions with a budget of 32 MB: all scenarios, or only these
    python3 test_client_memory.py --full ...     lists of 200 MB, with the default budget of 1 GiB

The server is restarted for each scenario. Memory is the peak of its anonymous memory, above what it had before the scenario.
Sources/Net/HTTP/Limits/ClientMemory.swift has the rules.
"""
import base64
import contextlib
import http.client
import json
import re
import selectors
import socket
import sys
import threading
import time
import urllib.request

import grpc

from harness import results
from harness.api import METHODS, pb
from harness.http2 import frame
from harness.members import PATIENCE, STEADY, wait_for
from harness.servers import GRPC_OPTIONS, SANITIZE, Proxy, Server

FULL = "--full" in sys.argv
if FULL:
    sys.argv.remove("--full")
MB = 1 << 20
BUDGET = 1024 * MB if FULL else 32 * MB
#: The list has this many keys of this size.
KEYS, VALUE = (200_000, 1_000) if FULL else (400, 20_000)
LARGE, SHORT = 1_400_000, 7_000
#: What a scenario may take in which the clients use few connections, or read.
LITTLE = 300 * MB if FULL else 64 * MB
LIST = pb.RangeRequest(key=b"k", range_end=b"l")
GET, GET_SHORT = pb.RangeRequest(key=b"large"), pb.RangeRequest(key=b"short")


def call(server, name, request, token=None, timeout=10 * PATIENCE):
    with server.channel() as channel:
        return METHODS[name].response.FromString(channel.unary_unary(METHODS[name].path)(
            request.SerializeToString(), timeout=timeout, metadata=token and [("token", token)]))


def start(*flags):
    server = Server("ours", flags=[*STEADY, "--enable-v2", *([] if FULL else [f"--max-client-memory-bytes={BUDGET}"]), *flags]).start()
    batch = min(128, 1_000_000 // VALUE)
    with server.channel() as channel:
        for first in range(0, KEYS, batch):
            puts = [pb.RequestOp(request_put=pb.PutRequest(key=b"k%07d" % number, value=(b"%07d." % number) * (VALUE // 8)))
                    for number in range(first, min(first + batch, KEYS))]
            channel.unary_unary(METHODS["Txn"].path)(pb.TxnRequest(success=puts).SerializeToString(), timeout=PATIENCE)
    call(server, "Put", pb.PutRequest(key=b"large", value=bytes(LARGE)))
    call(server, "Put", pb.PutRequest(key=b"short", value=bytes(SHORT)))
    return server


def page(server, path):
    with urllib.request.urlopen(f"http://{server.address}{path}", timeout=PATIENCE) as response:
        return response.read().decode()


def metric(server, name):
    """The sum of the samples whose names, after `client_memory_`, begin like this."""
    text = page(server, "/proxy/metrics" if isinstance(server, Proxy) else "/metrics")
    return sum(int(value) for value in re.findall(rf"(?m)^etcd_\w+_client_memory_{re.escape(name)}\S* (\d+)$", text))


def measures(server, kind):
    return metric(server, f'measures_total{{measure="{kind}"')


class Peak(threading.Thread):
    """Samples the anonymous memory of a server while a scenario runs, and then judges it."""

    def __init__(self, server, limit):
        super().__init__(daemon=True)
        self.server, self.limit, self.over = server, limit, threading.Event()
        self.before = self.most = self.sample()

    def sample(self):
        with open(f"/proc/{self.server.pid}/status") as file:
            return int(next(line for line in file if line.startswith("RssAnon")).split()[1]) << 10

    def run(self):
        while not self.over.wait(0.01):
            self.most = max(self.most, self.sample())

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, error, *_):
        self.over.set()
        self.join()
        self.most = max(self.most, self.sample())
        assert error or SANITIZE or self.most - self.before < self.limit, f"{self}, and the limit is {self.limit // MB} MB"

    def __str__(self):
        return f"{(self.most - self.before) // MB} MB more memory"


def framed(message):
    return b"\0" + message.ByteSize().to_bytes(4, "big") + message.SerializeToString()


def data(stream, body, flags=0):
    return b"".join(frame(0, flags if start + 16384 >= len(body) else 0, stream, body[start:start + 16384])
                    for start in range(0, len(body), 16384))


class Connection:
    """HTTP/2 by hand, which counts the bytes of the responses without keeping them."""

    def __init__(self, server, window=MB):
        self.socket = socket.create_connection(("127.0.0.1", server.client_port), PATIENCE)
        self.socket.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(4, 0, 0, b"\0\4" + window.to_bytes(4, "big")))
        self.input, self.sizes, self.open, self.next = bytearray(), {}, 0, 1
        #: The streams whose responses have begun.
        self.begun = set()

    def request(self, path, message=None, times=1, body=None):
        """`body` replaces the message, and leaves the request incomplete."""
        fields = {b":method": b"POST" if message else b"GET", b":scheme": b"http", b":path": path.encode(), b":authority": b"x"}
        if message:
            fields[b"content-type"] = b"application/grpc"
        head = b"".join(b"\0" + bytes([len(key)]) + key + bytes([len(value)]) + value for key, value in fields.items())
        flags, body = 0 if body else 1, body or message and framed(message)
        streams = range(self.next, self.next + 2 * times, 2)
        self.socket.sendall(b"".join(frame(1, 4, stream, head) + data(stream, body, flags) if body else frame(1, 5, stream, head)
                                     for stream in streams))
        self.sizes.update(dict.fromkeys(streams, 0))
        self.open, self.next = self.open + times, streams.stop
        return self

    def allow(self):
        """From now on, only TCP holds the server back."""
        self.socket.sendall(frame(4, 0, 0, b"\0\4\x7f\xff\xff\xff") + frame(8, 0, 0, (1 << 30).to_bytes(4, "big")))

    def read_heads(self):
        while len(self.begun) < len(self.sizes):
            self.read()

    def read(self):
        received = self.socket.recv(MB)
        if not received:
            raise ConnectionError(f"the connection was closed with {self.open} open streams")
        self.input += received
        place = taken = 0
        while len(self.input) - place >= 9 + (length := int.from_bytes(self.input[place:place + 3], "big")):
            kind, flags, stream = self.input[place + 3], self.input[place + 4], int.from_bytes(self.input[place + 5:place + 9], "big")
            if kind == 0:
                self.sizes[stream] += length
                taken += length
            if kind == 1:
                self.begun.add(stream)
            self.open -= kind in (0, 1) and flags & 1
            place += 9 + length
        del self.input[:place]
        if taken:
            self.socket.sendall(frame(8, 0, 0, taken.to_bytes(4, "big")))


def read_all(connections):
    """Returns the size of each response, and closes the connections."""
    with selectors.DefaultSelector() as selector:
        for connection in connections:
            connection.allow()
            selector.register(connection.socket, selectors.EVENT_READ, connection)
        while selector.get_map():
            ready = selector.select(5 * PATIENCE)
            assert ready, "the responses have stopped"
            for key, _ in ready:
                key.data.read()
                if not key.data.open:
                    selector.unregister(key.fileobj)
                    key.fileobj.close()
    return [size for connection in connections for size in connection.sizes.values()]


def serves_others(server):
    assert len(call(server, "Range", pb.RangeRequest(key=b"k0000001")).kvs) == 1, "a short get has failed"
    call(server, "Put", pb.PutRequest(key=b"other", value=b"1"))
    assert '"health":"true"' in page(server, "/health"), "the health check has failed"


def has_its_keys(server):
    count = call(server, "Range", pb.RangeRequest(key=b"k", range_end=b"l", count_only=True)).count
    assert count == KEYS, f"the server has {count} of {KEYS} keys"
    for number in (0, KEYS // 2, KEYS - 2):
        pair, = call(server, "Range", pb.RangeRequest(key=b"k%07d" % number)).kvs
        assert pair.value == (b"%07d." % number) * (VALUE // 8), f"the value of {pair.key} has changed"


def is_released(server):
    # The request for the metrics holds a little itself.
    wait_for(lambda: metric(server, "bytes") < 20_000, "the release of all memory")


def lists(server):
    whole = call(server, "Range", LIST)
    assert ([(pair.key, pair.value[-8:]) for pair in whole.kvs] == [(b"k%07d" % n, b"%07d." % n) for n in range(KEYS)]
           and whole.count == KEYS), "the list is wrong"
    with Peak(server, LITTLE) as peak:
        sizes = read_all([Connection(server).request(METHODS["Range"].path, LIST) for _ in range(50)])
    assert sizes == [5 + whole.ByteSize()] * 50, f"the responses have the sizes {set(sizes)}"
    return f"50 clients have listed {sizes[0] // MB} MB each: {peak}"


def transaction(server):
    """The full version exceeds the 2 GiB of a message, so it ends with an error after it was measured."""
    count = 128 if FULL else 24
    with Peak(server, LITTLE) as peak:
        size, = read_all([Connection(server).request(METHODS["Txn"].path, pb.TxnRequest(success=[pb.RequestOp(request_range=LIST)] * count))])
    assert size == 0 if FULL else size > count * KEYS * VALUE, f"the response has {size} bytes"
    return f"{count} lists in one transaction: {peak}"


def large_values(server):
    count, term = 600 if FULL else 100, call(server, "Range", GET).header.raft_term
    with Peak(server, LITTLE) as peak:
        connection = Connection(server).request(METHODS["Range"].path, GET, times=count)
        wait_for(lambda: measures(server, "waited") > count // 2, "that most gets wait")
        serves_others(server)
        address = "%s:%d" % connection.socket.getsockname()
        assert metric(server, f'largest_bytes{{remote_addr="{address}"') > LARGE, "no metric names the client"
        sizes = read_all([connection])
    assert min(sizes) > LARGE and call(server, "Range", GET).header.raft_term == term, f"a response has {min(sizes)} bytes"
    assert re.search(r'its share of --max-client-memory-bytes.*"remote-addr":"127', server.tail(1000)), "no line of the log names a client"
    return f"{count} gets of 1.4 MB wait until their client reads: {peak}"


def short_responses(server):
    """They are sent without asking for memory, so the connection is refused instead."""
    clients, count = (10, 15_000) if FULL else (1, 12_000)
    with Peak(server, BUDGET + BUDGET // 2 + 16 * MB) as peak:
        connections = [Connection(server).request(METHODS["Range"].path, GET_SHORT, times=count) for _ in range(clients)]
        wait_for(lambda: measures(server, "refused"), "the first refusal")
        serves_others(server)
        sizes = read_all(connections)
    assert 0 < sizes.count(0) < len(sizes) and all(size == 0 or size > SHORT for size in sizes), f"the responses have the sizes {set(sizes)}"
    return f"{sizes.count(0)} of {len(sizes)} unread responses of 7 kB were refused: {peak}"


def tiny_responses(server):
    """Each of them fits into the smallest send buffer."""
    call(server, "Put", pb.PutRequest(key=b"tiny", value=bytes(3_900)))
    clients, count = (40, 15_000) if FULL else (10, 3_000)
    with Peak(server, BUDGET + BUDGET // 2 + 16 * MB) as peak, contextlib.ExitStack() as stack:
        for _ in range(clients):
            connection = Connection(server, window=0).request(METHODS["Range"].path, pb.RangeRequest(key=b"tiny"), times=count)
            stack.enter_context(connection.socket)
            with contextlib.suppress(ConnectionError):
                connection.read_heads()
        serves_others(server)
    return f"{clients} clients read none of their {count} responses of 4 kB: {peak}"


def backups(server):
    with Peak(server, LITTLE) as peak:
        connection = Connection(server, window=0).request(METHODS["Snapshot"].path, pb.SnapshotRequest(), times=1_000)
        with connection.socket:
            wait_for(lambda: measures(server, "waited") > 900, "that most backups wait")
            serves_others(server)
    return f"a client reads none of its 1000 backups: {peak}"


def watched_keys(server):
    count, over = 2_000 if FULL else 80, threading.Event()

    def requests():
        for number in range(count):
            yield pb.WatchRequest(create_request=pb.WatchCreateRequest(key=b"%d" % number + bytes(1_000_000))).SerializeToString()
        over.wait()
    with Peak(server, LITTLE) as peak, server.channel() as channel, contextlib.ExitStack() as stack:
        stack.callback(over.set)
        responses = channel.stream_stream(METHODS["Watch"].path)(requests(), timeout=10 * PATIENCE)
        reasons = [pb.WatchResponse.FromString(next(responses)).cancel_reason for _ in range(count)]
    assert set(reasons) == {"", "etcdserver: too many requests"}, f"the watchers have ended with {set(reasons)}"
    return f"{reasons.count('')} of {count} watchers with keys of 1 MB were created: {peak}"


def writes(server):
    """Their responses can neither wait nor be refused, so later requests are refused, or the largest connections closed."""
    clients, count = (20, 10_000) if FULL else (6, 2_000)
    request = pb.TxnRequest(success=[pb.RequestOp(request_put=pb.PutRequest(key=b"other")), pb.RequestOp(request_range=GET_SHORT)])
    with Peak(server, BUDGET + BUDGET // 2 + 32 * MB) as peak, contextlib.ExitStack() as stack:
        for _ in range(clients):
            connection = Connection(server, window=0)
            stack.enter_context(connection.socket)
            with contextlib.suppress(ConnectionError):
                connection.request(METHODS["Txn"].path, request, times=count)
        wait_for(lambda: measures(server, "closed") + measures(server, "refused"), "a shortage")
        # The member itself rejects a put while thousands of others wait.
        wait_for(lambda: serves_others(server) is None, "that others are served")
    return f"{clients} clients read none of their {count} transactions: {peak}"


def v2_watchers(server):
    count = 400 if FULL else 100
    with Peak(server, LITTLE) as peak, contextlib.ExitStack() as stack:
        clients = [stack.enter_context(contextlib.closing(http.client.HTTPConnection(server.address, timeout=PATIENCE))) for _ in range(count)]
        for client in clients:
            client.connect()
            client.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 64 << 10)
            client.request("GET", "/v2/keys/large?wait=true")
        responses = [client.getresponse() for client in clients]
        urllib.request.urlopen(urllib.request.Request(f"http://{server.address}/v2/keys/large", b"value=" + b"v" * LARGE, method="PUT"),
                               timeout=PATIENCE).read()
        # When the last one has its first bytes, all others have theirs.
        starts = [response.read(1) for response in responses]
        for start, response in list(zip(starts, responses))[::20]:
            assert json.loads(start + response.read())["node"]["value"] == "v" * LARGE, "an event is wrong"
    return f"{count} v2 watchers that do not read, and a put of 1.4 MB: {peak}"


def proxied_gets(server):
    count = 2_000 if FULL else 100
    proxy = Proxy([server], [] if FULL else [f"--max-client-memory-bytes={BUDGET}"]).start()
    with Peak(server, LITTLE) as member, Peak(proxy, LITTLE) as peak:
        connection = Connection(proxy).request(METHODS["Range"].path, GET, times=count)
        wait_for(lambda: measures(proxy, "waited") > count // 2, "that most gets wait")
        serves_others(proxy)
        sizes = read_all([connection])
    assert min(sizes) > LARGE, f"a response has {min(sizes)} bytes"
    is_released(proxy)
    proxy.kill()
    return f"{count} unread gets through the proxy: {peak} in the proxy, and {member} in the member"


def proxied_events(_):
    """The proxy copies one event to all its watchers in one turn. Its member has the default budget."""
    server = Server("ours", flags=STEADY).start()
    clients, count = (20, 100) if FULL else (5, 20)
    proxy = Proxy([server], [] if FULL else [f"--max-client-memory-bytes={BUDGET}"]).start()
    request = pb.WatchRequest(create_request=pb.WatchCreateRequest(key=b"large"))
    with Peak(proxy, BUDGET + BUDGET // 2 + 32 * MB) as peak, selectors.DefaultSelector() as selector:
        connections = [Connection(proxy).request(METHODS["Watch"].path, request, times=count) for _ in range(clients)]
        for connection in connections:
            connection.allow()
            selector.register(connection.socket, selectors.EVENT_READ, connection)

        def read_until(size):
            while any(min(connection.sizes.values()) < size for connection in connections):
                ready = selector.select(PATIENCE)
                assert ready, "the events have stopped"
                for key, _ in ready:
                    key.data.read()
                    assert key.data.open == count, "a watch has ended"
        read_until(1)
        call(server, "Put", pb.PutRequest(key=b"large", value=bytes(LARGE)))
        read_until(LARGE)
    for connection in connections:
        assert max(connection.sizes.values()) < 2 * LARGE, "an event has arrived twice"
        connection.socket.close()
    is_released(proxy)
    proxy.kill()
    server.kill()
    return f"{clients * count} watchers get an event of 1.4 MB through the proxy: {peak}"


def metrics(server):
    count = 8_000 if FULL else 3_000
    with Peak(server, LITTLE) as peak, contextlib.ExitStack() as stack:
        for _ in range(4):
            stack.enter_context(Connection(server).request("/metrics", times=count).socket)
        wait_for(lambda: measures(server, "waited") > 3 * count, "that most pages wait", 5 * PATIENCE)
        serves_others(server)
    return f"four connections request /metrics {count} times each, and read nothing: {peak}"


def json_lists(server):
    def post(**fields):
        body = json.dumps({"key": base64.b64encode(b"k").decode(), "range_end": base64.b64encode(b"l").decode(), **fields})
        client = http.client.HTTPConnection(server.address, timeout=10 * PATIENCE)
        client.request("POST", "/v3/kv/range", body)
        return client
    limit = KEYS // 4
    with Peak(server, BUDGET + BUDGET // 2 + 16 * MB) as peak:
        counts = []
        readers = [threading.Thread(target=lambda one=post(limit=limit): counts.append(one.getresponse().read().count(b'"value"')))
                   for _ in range(20)]
        for reader in readers:
            reader.start()
        for reader in readers:
            reader.join()
    assert counts == [limit] * 20, f"the responses have {counts} keys"
    ranges = {"success": [{"request_range": {"key": "aw==", "range_end": "bA=="}}] * 2}
    with contextlib.closing(http.client.HTTPConnection(server.address, timeout=10 * PATIENCE)) as client:
        client.request("POST", "/v3/kv/txn", json.dumps(ranges))
        assert b"too large to be converted to JSON" in client.getresponse().read(), "a response that never fits is not refused"
    return f"20 clients list {limit * VALUE // MB} MB each as JSON: {peak}"


def stalled(_):
    """a client that stops in the middle of a response delays a compaction by seconds, and gets an error that may be retried"""
    server = start("--election-timeout=500")
    options = GRPC_OPTIONS + [("grpc.http2.bdp_probe", 0)]
    relay = socket.create_server(("127.0.0.1", 0))
    with relay, grpc.insecure_channel("%s:%d" % relay.getsockname(), options) as channel:
        response = channel.unary_unary(METHODS["Range"].path).future(LIST.SerializeToString(), timeout=10 * PATIENCE)
        client, upstream = relay.accept()[0], socket.create_connection(("127.0.0.1", server.client_port), PATIENCE)

        def copy(source, target, count):
            with contextlib.suppress(OSError):
                while count > 0 and (part := source.recv(1 << 16)):
                    target.sendall(part)
                    count -= len(part)
        threading.Thread(target=copy, args=(client, upstream, 1 << 40), daemon=True).start()
        copy(upstream, client, 100_000)
        revision = call(server, "Put", pb.PutRequest(key=b"k%07d" % (KEYS - 1))).header.revision
        call(server, "Compact", pb.CompactionRequest(revision=revision, physical=True))
        copy(upstream, client, 1 << 40)
        client.shutdown(socket.SHUT_RDWR)
        assert response.code() == grpc.StatusCode.UNAVAILABLE, f"the call has ended with {response.code()}"
    server.kill()


@contextlib.contextmanager
def trickling(connections, step=frame(8, 0, 1, (1).to_bytes(4, "big"))):
    """Lets each connection read one byte of its first stream twice a second, so that none of them is ever silent."""
    over = threading.Event()

    def trickle():
        while not over.wait(0.5):
            for connection in connections:
                with contextlib.suppress(OSError):
                    connection.socket.sendall(step)
    thread = threading.Thread(target=trickle, daemon=True)
    thread.start()
    try:
        yield
    finally:
        over.set()
        thread.join()
        for connection in connections:
            connection.socket.close()


@contextlib.contextmanager
def watching(server, key, token=None):
    """Returns a function that waits for the value of the next event."""
    with server.channel() as channel, contextlib.ExitStack() as stack:
        request = pb.WatchRequest(create_request=pb.WatchCreateRequest(key=key)).SerializeToString()
        responses = channel.stream_stream(METHODS["Watch"].path)(iter([request]), timeout=2 * PATIENCE, metadata=token and [("token", token)])
        stack.callback(responses.cancel)
        assert not pb.WatchResponse.FromString(next(responses)).canceled, "the watcher was not created"
        yield lambda: pb.WatchResponse.FromString(next(responses)).events[0].kv.value


def gets_large_value(server):
    assert len(call(server, "Range", GET, timeout=PATIENCE).kvs[0].value) == LARGE, "the large value is wrong"


def log_in(server):
    return call(server, "Authenticate", pb.AuthenticateRequest(name="root", password="secret"), timeout=PATIENCE).token


@contextlib.contextmanager
def with_users():
    """A server of its own with auth enabled, and the token of root."""
    server = Server("ours", flags=[*STEADY, f"--max-client-memory-bytes={BUDGET}"]).start()
    call(server, "UserAdd", pb.AuthUserAddRequest(name="root", password="secret"))
    call(server, "UserGrantRole", pb.AuthUserGrantRoleRequest(user="root", role="root"))
    call(server, "AuthEnable", pb.AuthEnableRequest())
    yield server, log_in(server)
    server.kill()


def trickling_readers(server):
    """Most of them wait for memory themselves, and the other client must not wait for all of those."""
    count = 10 * BUDGET // LARGE
    connections = [Connection(server, window=0).request(METHODS["Range"].path, GET) for _ in range(min(count, 900))]
    with trickling(connections):
        wait_for(lambda: measures(server, "waited") >= len(connections) - BUDGET // LARGE, "that the budget is full")
        gets_large_value(server)
        return f"a get of 1.4 MB is served while {len(connections)} clients read a byte at a time; {measures(server, 'closed')} were closed"


def small_holders(server):
    """clients that each hold little, in unread responses or in half of a request, do not keep a large response waiting"""
    half = framed(pb.PutRequest(key=b"half", value=bytes(LARGE)))[:60_000]
    for request, step in [(dict(path=METHODS["Range"].path, message=GET_SHORT, times=10), {}),
                          (dict(path=METHODS["Put"].path, message=GET, body=half), dict(step=frame(0, 0, 1, b"\0")))]:
        connections = []
        with trickling(connections, **step):
            while metric(server, "bytes") < BUDGET * 3 // 4 and not measures(server, "closed") and len(connections) < 900:
                connections += [Connection(server, window=0).request(**request) for _ in range(20)]
            gets_large_value(server)
        server.kill()
        server.start()


def unread_events(server):
    """a watcher gets its events while others read a byte at a time: on 200 streams of one connection, or on 8 connections"""
    request = pb.WatchRequest(create_request=pb.WatchCreateRequest(key=b"large"))
    for clients, streams in (1, 200), (8, 10):
        connections = [Connection(server, window=0).request(METHODS["Watch"].path, request, times=streams) for _ in range(clients)]
        for connection in connections:
            connection.read_heads()
        with trickling(connections), watching(server, b"large") as next_value:
            for number in range(2):
                call(server, "Put", pb.PutRequest(key=b"large", value=bytes([number]) * LARGE))
                assert next_value() == bytes([number]) * LARGE, "an event is wrong"
            assert clients > 1 or not measures(server, "closed"), "one connection was enough to make others wait"
        is_released(server)


def rejected_watches(_):
    """clients without a login, which do not read the rejections of their watchers, do not stop the watcher of root"""
    request = pb.WatchRequest(create_request=pb.WatchCreateRequest(key=b"k"))
    with with_users() as (server, token), watching(server, b"k", token) as next_value:
        connections = [Connection(server, window=0).request(METHODS["Watch"].path, request, times=12, body=framed(request) * 1_000)
                       for _ in range(BUDGET // 4 // MB)]
        with trickling(connections):
            wait_for(lambda: metric(server, 'bytes{use="events"') > BUDGET // 4, "the rejections")
            for value in b"1", b"2":
                call(server, "Put", pb.PutRequest(key=b"k", value=value), token)
                assert next_value() == value, "an event is wrong"


def logins(_):
    """a login is not rejected because of 1,500 wrong passwords, and does not wait for them, also behind the proxy"""
    wrong = pb.AuthenticateRequest(name="root", password="wrong")
    with with_users() as (server, _):
        proxy = Proxy([server]).start()
        for target in proxy, server:
            connection = Connection(target).request(METHODS["Authenticate"].path, wrong, times=1_500)
            with connection.socket:
                while not connection.begun:
                    connection.read()
                log_in(target)
                assert metric(target, 'bytes{use="requests"') > 500 << 10, "the login has waited for most of the others"
            is_released(target)
        proxy.kill()


def proxied_backups(server):
    """backups that are read a byte at a time through the proxy do not delay the large responses for its other clients"""
    # The first proxy has memory for all of them, and the second one for five.
    for budget in 1024 * MB, 28 * MB:
        proxy = Proxy([server], [f"--max-client-memory-bytes={budget}"]).start()
        connections = [Connection(proxy, window=0).request(METHODS["Snapshot"].path, pb.SnapshotRequest()) for _ in range(10)]
        with trickling(connections):
            wait_for(lambda: metric(proxy, "bytes") >= 20 * MB, "the backups")
            connections[0].read_heads()
            gets_large_value(proxy)
        is_released(proxy)
        proxy.kill()


def main():
    server = start()
    for scenario in results.chosen([lists, transaction, large_values, short_responses, tiny_responses, backups, watched_keys, writes,
                                    v2_watchers, proxied_gets, proxied_events, metrics, json_lists, stalled, trickling_readers,
                                    small_holders, unread_events, rejected_watches, logins, proxied_backups]):
        def run():
            # A process keeps some of the memory that it has freed.
            server.kill()
            report = scenario(server.start())
            is_released(server)
            has_its_keys(server)
            return report or scenario.__doc__
        results.run(run, name=scenario.__name__)
    results.finish()


if __name__ == "__main__":
    main()
