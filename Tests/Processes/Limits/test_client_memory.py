"""test_client_memory.py: no client can push a server past its memory budget, and those that read get responses."""

import contextlib
import http.client
import json
import re
import selectors
import socket
import threading
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import pytest
from greedy_clients import (
    BUDGET,
    GET,
    GET_SHORT,
    KEYS,
    LARGE,
    LIST,
    MB,
    SHORT,
    VALUE_BYTES,
    Connection,
    checked_server,
    measure_count,
    metric,
    page,
    wait_until_released,
)

from harness.api import METHODS, pb
from harness.members import PATIENCE, STEADY, wait_for
from harness.servers import SANITIZE, Proxy, Server
from harness.workloads.expensive import FULL_SIZE, anonymous_memory, call, post, repeating

#: How much a server may grow if its clients use few connections, or read their responses.
SMALL_GROWTH = 300 * MB if FULL_SIZE else 64 * MB
#: How much it may grow if they exhaust the budget. Each test adds a fixed allowance for other allocations.
GROWTH_AT_BUDGET = BUDGET + BUDGET // 2
#: Each gRPC message is preceded by a compression flag and a 4-byte length.
GRPC_PREFIX_BYTES = 5


@pytest.fixture
def server():
    yield from checked_server()


@contextlib.contextmanager
def growth_limit(server, limit):
    """Checks that the server's anonymous memory never grows by `limit` bytes or more during this block."""
    before = anonymous_memory(server)
    with repeating(lambda: anonymous_memory(server), pause=0.01) as samples:
        yield
    growth = max(*samples, anonymous_memory(server)) - before
    print(f"{server.name}: {growth // MB} MB more memory")
    assert SANITIZE or growth < limit


def read_all(connections):
    """Returns the size of each response, and closes the connections."""
    with selectors.DefaultSelector() as selector:
        for connection in connections:
            connection.open_windows()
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


def check_serves_others(server):
    """Checks that a well-behaved client can still read, write and run a health check."""
    assert len(call(server, "Range", pb.RangeRequest(key=b"k0000001")).kvs) == 1, "a short get has failed"
    call(server, "Put", pb.PutRequest(key=b"other", value=b"1"))
    assert '"health":"true"' in page(server, "/health"), "the health check has failed"


def test_fifty_clients_list_all_keys_with_little_memory(server):
    response = call(server, "Range", LIST)
    listed = [(pair.key, pair.value[-8:]) for pair in response.kvs]
    assert listed == [(b"k%07d" % n, b"%07d." % n) for n in range(KEYS)] and response.count == KEYS, "the list is wrong"
    with growth_limit(server, SMALL_GROWTH):
        sizes = read_all([Connection(server).request(METHODS["Range"].path, LIST) for _ in range(50)])
    assert sizes == [GRPC_PREFIX_BYTES + response.ByteSize()] * 50, f"the responses have the sizes {set(sizes)}"


def test_a_transaction_of_many_lists_needs_little_memory(server):
    """At full size the response exceeds the 2 GiB message limit, so the server measures it and returns an error."""
    count = 128 if FULL_SIZE else 24
    with growth_limit(server, SMALL_GROWTH):
        request = pb.TxnRequest(success=[pb.RequestOp(request_range=LIST)] * count)
        (size,) = read_all([Connection(server).request(METHODS["Txn"].path, request)])
    assert size == 0 if FULL_SIZE else size > count * KEYS * VALUE_BYTES, f"the response has {size} bytes"


def test_gets_of_large_values_wait_until_their_client_reads(server):
    count = 600 if FULL_SIZE else 100
    term = call(server, "Range", GET).header.raft_term
    with growth_limit(server, SMALL_GROWTH):
        connection = Connection(server).request(METHODS["Range"].path, GET, times=count)
        wait_for(lambda: measure_count(server, "waited") > count // 2, "that most gets wait")
        check_serves_others(server)
        address = "%s:%d" % connection.socket.getsockname()
        assert metric(server, f'largest_bytes{{remote_addr="{address}"') > LARGE, "no metric names the client"
        sizes = read_all([connection])
    assert min(sizes) > LARGE and call(server, "Range", GET).header.raft_term == term, (
        f"a response has {min(sizes)} bytes"
    )
    assert re.search(r'its share of --max-client-memory-bytes.*"remote-addr":"127', server.tail(1000)), (
        "no line of the log names a client"
    )


def test_too_many_unread_short_responses_are_refused(server):
    """Short responses are sent without reserving memory, so the server refuses the connection's requests instead."""
    clients, count = (10, 15_000) if FULL_SIZE else (1, 12_000)
    with growth_limit(server, GROWTH_AT_BUDGET + 16 * MB):
        connections = [
            Connection(server).request(METHODS["Range"].path, GET_SHORT, times=count) for _ in range(clients)
        ]
        wait_for(lambda: measure_count(server, "refused"), "the first refusal")
        check_serves_others(server)
        sizes = read_all(connections)
    # A refused request has no response body. Some must be refused, and the others answered in full.
    assert 0 < sizes.count(0) < len(sizes) and all(size == 0 or size > SHORT for size in sizes), (
        f"the responses have the sizes {set(sizes)}"
    )


def test_unread_tiny_responses_stay_within_the_budget(server):
    """Each response fits in the smallest send buffer."""
    call(server, "Put", pb.PutRequest(key=b"tiny", value=bytes(3_900)))
    clients, count = (40, 15_000) if FULL_SIZE else (10, 3_000)
    with growth_limit(server, GROWTH_AT_BUDGET + 16 * MB), contextlib.ExitStack() as stack:
        for _ in range(clients):
            connection = Connection(server, window=0).request(
                METHODS["Range"].path, pb.RangeRequest(key=b"tiny"), times=count
            )
            stack.enter_context(connection.socket)
            with contextlib.suppress(ConnectionError):
                connection.read_heads()
        check_serves_others(server)


def test_a_thousand_unread_backups_need_little_memory(server):
    with growth_limit(server, SMALL_GROWTH):
        connection = Connection(server, window=0).request(METHODS["Snapshot"].path, pb.SnapshotRequest(), times=1_000)
        with connection.socket:
            wait_for(lambda: measure_count(server, "waited") > 900, "that most backups wait")
            check_serves_others(server)


def test_too_many_watchers_with_huge_keys_are_refused(server):
    count = 2_000 if FULL_SIZE else 80
    finished = threading.Event()

    def requests():
        for number in range(count):
            yield pb.WatchRequest(
                create_request=pb.WatchCreateRequest(key=b"%d" % number + bytes(1_000_000))
            ).SerializeToString()
        # Keep the request stream open until the test has read all responses.
        finished.wait()

    with growth_limit(server, SMALL_GROWTH), server.channel() as channel, contextlib.ExitStack() as stack:
        stack.callback(finished.set)
        responses = channel.stream_stream(METHODS["Watch"].path)(requests(), timeout=10 * PATIENCE)
        reasons = [pb.WatchResponse.FromString(next(responses)).cancel_reason for _ in range(count)]
    assert set(reasons) == {"", "etcdserver: too many requests"}, f"the watchers have ended with {set(reasons)}"


def test_unread_responses_to_writes_stay_within_the_budget(server):
    """A write's response can't be delayed or refused, so the server refuses later requests or closes the connections
    that hold the most memory."""
    clients, count = (20, 10_000) if FULL_SIZE else (6, 2_000)
    request = pb.TxnRequest(
        success=[pb.RequestOp(request_put=pb.PutRequest(key=b"other")), pb.RequestOp(request_range=GET_SHORT)]
    )
    with growth_limit(server, GROWTH_AT_BUDGET + 32 * MB), contextlib.ExitStack() as stack:
        for _ in range(clients):
            connection = Connection(server, window=0)
            stack.enter_context(connection.socket)
            with contextlib.suppress(ConnectionError):
                connection.request(METHODS["Txn"].path, request, times=count)
        wait_for(lambda: measure_count(server, "closed") + measure_count(server, "refused"), "memory pressure")
        # The member itself rejects a put while thousands of others wait.
        wait_for(lambda: check_serves_others(server) is None, "that others are served")


def test_v2_watchers_that_do_not_read_a_large_event_need_little_memory(server):
    count = 400 if FULL_SIZE else 100
    with growth_limit(server, SMALL_GROWTH), contextlib.ExitStack() as stack:
        clients = [
            stack.enter_context(contextlib.closing(http.client.HTTPConnection(server.address, timeout=PATIENCE)))
            for _ in range(count)
        ]
        for client in clients:
            client.connect()
            client.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 64 << 10)
            client.request("GET", "/v2/keys/large?wait=true")
        responses = [client.getresponse() for client in clients]
        urllib.request.urlopen(
            urllib.request.Request(f"http://{server.address}/v2/keys/large", b"value=" + b"v" * LARGE, method="PUT"),
            timeout=PATIENCE,
        ).read()
        # Read one byte per watcher, so the event is in flight to all of them at once. Then check every 20th.
        starts = [response.read(1) for response in responses]
        for start, response in list(zip(starts, responses))[::20]:
            assert json.loads(start + response.read())["node"]["value"] == "v" * LARGE, "an event is wrong"


def test_unread_gets_need_little_memory_in_the_proxy_and_in_its_member(server):
    count = 2_000 if FULL_SIZE else 100
    proxy = Proxy([server], [f"--max-client-memory-bytes={BUDGET}"]).start()
    with growth_limit(server, SMALL_GROWTH), growth_limit(proxy, SMALL_GROWTH):
        connection = Connection(proxy).request(METHODS["Range"].path, GET, times=count)
        wait_for(lambda: measure_count(proxy, "waited") > count // 2, "that most gets wait")
        check_serves_others(proxy)
        sizes = read_all([connection])
    assert min(sizes) > LARGE, f"a response has {min(sizes)} bytes"
    wait_until_released(proxy)
    proxy.kill()


def test_a_large_event_for_many_watchers_stays_within_the_budget_of_the_proxy():
    """The proxy copies one event to all its watchers in one turn. Its member has the default budget."""
    server = Server("ours", flags=STEADY).start()
    clients, count = (20, 100) if FULL_SIZE else (5, 20)
    proxy = Proxy([server], [f"--max-client-memory-bytes={BUDGET}"]).start()
    request = pb.WatchRequest(create_request=pb.WatchCreateRequest(key=b"large"))
    with growth_limit(proxy, GROWTH_AT_BUDGET + 32 * MB), selectors.DefaultSelector() as selector:
        connections = [Connection(proxy).request(METHODS["Watch"].path, request, times=count) for _ in range(clients)]
        for connection in connections:
            connection.open_windows()
            selector.register(connection.socket, selectors.EVENT_READ, connection)

        def read_until(size):
            while any(min(connection.sizes.values()) < size for connection in connections):
                ready = selector.select(PATIENCE)
                assert ready, "the events have stopped"
                for key, _ in ready:
                    key.data.read()
                    assert key.data.open == count, "a watch has ended"

        # Wait for every watcher's creation response, and then for its copy of the event.
        read_until(1)
        call(server, "Put", pb.PutRequest(key=b"large", value=bytes(LARGE)))
        read_until(LARGE)
    for connection in connections:
        assert max(connection.sizes.values()) < 2 * LARGE, "an event has arrived twice"
        connection.socket.close()
    wait_until_released(proxy)


def test_unread_pages_of_metrics_need_little_memory(server):
    count = 8_000 if FULL_SIZE else 3_000
    with growth_limit(server, SMALL_GROWTH), contextlib.ExitStack() as stack:
        for _ in range(4):
            stack.enter_context(Connection(server).request("/metrics", times=count).socket)
        wait_for(lambda: measure_count(server, "waited") > 3 * count, "that most pages wait", 5 * PATIENCE)
        check_serves_others(server)


def test_twenty_lists_as_json_stay_within_the_budget(server):
    # The range from "k" to "l", in base64.
    all_keys = {"key": "aw==", "range_end": "bA=="}
    limit = KEYS // 4

    def count_values(_):
        return post(server, "/v3/kv/range", {**all_keys, "limit": limit}, timeout=10 * PATIENCE).count(b'"value"')

    with growth_limit(server, GROWTH_AT_BUDGET + 16 * MB), ThreadPoolExecutor(20) as pool:
        assert list(pool.map(count_values, range(20))) == [limit] * 20


def test_a_response_that_never_fits_as_json_is_refused(server):
    ranges = [{"request_range": {"key": "aw==", "range_end": "bA=="}}] * 2
    assert b"too large to be converted to JSON" in post(server, "/v3/kv/txn", {"success": ranges})
