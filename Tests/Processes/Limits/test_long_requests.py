"""test_long_requests.py: a request for all keys, or a defragmentation, must not delay other requests.

One client sends a long request while another sends a series of short ones. For each short request, we measure how much
CPU time the server's main thread used before it responded:

    long     request for all keys, by revision .............................................. response, 60 MB
    short    request . request . request . request . request . request . request . request . request .
                     |-------| CPU time of the server while this one waited

The server must process the long request in small steps and serve short requests in between. A step that takes too long
shows up as a short request with a high CPU time. So does a client that had to wait for a CPU itself, which is why these
times are only checked with ETCD_BENCH=1.
"""

import contextlib
import http.client
import json
import os
import socket
import time

import grpc
import pytest

from harness.api import METHODS, pb
from harness.members import PATIENCE
from harness.servers import CHECKS_TIMING, IS_LONG, Server
from harness.workloads.expensive import (
    anonymous_memory,
    call,
    everything,
    main_thread_seconds,
    nested,
    post,
    put_all,
    repeating,
)

pytestmark = pytest.mark.prerelease

KEYS = 200_000 if IS_LONG or CHECKS_TIMING else 100_000
ALL = pb.RangeRequest(**everything(b"k")).SerializeToString()
#: A range request for the JSON gateway, from "k" to "l" in base64.
AS_JSON = {"key": "aw==", "range_end": "bA==", "limit": 40_000}
#: How many milliseconds of CPU time the server may use for other work before it responds. (The time is read shortly
#: after the response, so it may include some later work.)
LIMIT = 60
JSON_LIMIT = 150
DEFRAGMENTATION_LIMIT = 10
#: gRPC options for a client that receives no more than it reads.
SMALL_WINDOW = [("grpc.http2.bdp_probe", 0), ("grpc.http2.lookahead_bytes", 1 << 16)]


def value(number):
    """Returns 256 bytes. The values sort in a different order than their keys."""
    # Multiplying by one prime modulo another shuffles the numbers without producing duplicates.
    return b"%08x" % (number * 7919 % 1_000_003) + bytes(248)


def fill(server, keys=KEYS, at_once=32):
    put_all(server, lambda number: (b"k%08d" % number, value(number)), keys, at_once=at_once)
    return server


def compact(server):
    revision = call(server, "Range", pb.RangeRequest(key=b"k")).header.revision
    call(server, "Compact", pb.CompactionRequest(revision=revision, physical=True))


@pytest.fixture(scope="module")
def filled():
    """A server whose keys were written in order, 100 per revision."""
    return fill(Server("ours").start(), at_once=1)


@contextlib.contextmanager
def short_requests(server, limit, summary=max):
    """Keeps requesting /livez, which reads one key, during this block. Yields the list of their costs in milliseconds
    of server CPU time. `summary(costs)` must stay below `limit`."""
    with socket.create_connection(("127.0.0.1", server.client_port), PATIENCE) as client:
        client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

        def request():
            before = main_thread_seconds(server)
            reply = b""
            client.sendall(b"GET /livez HTTP/1.1\r\nHost: x\r\n\r\n")
            while b"\r\n\r\nok" not in reply:
                part = client.recv(4096)
                assert part, "the server has closed the connection"
                reply += part
            return 1000 * (main_thread_seconds(server) - before)

        request()
        with repeating(request) as costs:
            yield costs
    print(f"{len(costs)} short requests; {summary.__name__} {summary(costs):.2f} ms of the server's CPU time")
    assert not CHECKS_TIMING or summary(costs) < limit


@pytest.mark.benchmark
def test_a_health_check_is_cheap_however_many_keys_there_are(filled):
    def mean(costs):
        return sum(costs) / len(costs)

    with short_requests(filled, 1, mean):
        time.sleep(1 if CHECKS_TIMING else 0.1)


@pytest.mark.benchmark
@pytest.mark.parametrize(
    "fields, rank",
    [
        pytest.param({}, lambda number: number, id="by key"),
        pytest.param(dict(sort_order="DESCEND", sort_target="KEY"), lambda number: -number, id="by key, descending"),
        pytest.param(
            dict(sort_order="DESCEND", sort_target="MOD"), lambda number: -(number // 100), id="by revision, descending"
        ),
        pytest.param(dict(sort_order="ASCEND", sort_target="VALUE"), value, id="by value"),
    ],
)
def test_short_requests_are_served_during_a_list_of_all_keys(filled, fields, rank):
    request = pb.RangeRequest(**everything(b"k", **fields)).SerializeToString()
    with filled.channel() as channel, short_requests(filled, LIMIT) as costs:
        raw = channel.unary_unary(METHODS["Range"].path)(request, timeout=120)
    # Several short requests must have completed while the long one ran.
    assert len(costs) > 10
    reply = pb.RangeResponse.FromString(raw)
    assert reply.count == KEYS
    # Compare outside the assertion, so that pytest doesn't diff two huge lists if it fails.
    is_in_order = [pair.key for pair in reply.kvs] == [b"k%08d" % number for number in sorted(range(KEYS), key=rank)]
    assert is_in_order


@pytest.mark.benchmark
def test_a_list_as_json_delays_short_requests_only_by_one_copy(filled):
    with short_requests(filled, JSON_LIMIT):
        reply = post(filled, "/v3/kv/range", AS_JSON)
    assert len(json.loads(reply)["kvs"]) == AS_JSON["limit"]


@pytest.mark.benchmark
def test_nested_json_of_a_megabyte_hardly_delays_short_requests(filled):
    body = nested(900_000, depth=60)
    with short_requests(filled, JSON_LIMIT):
        post(filled, "/v3/kv/txn", body)


@pytest.mark.benchmark
def test_100000_renewals_in_one_request_hardly_delay_short_requests(filled):
    with short_requests(filled, JSON_LIMIT):
        post(filled, "/v3/lease/keepalive", '{"ID":"5"}' * 100_000)


@pytest.mark.benchmark
def test_a_megabyte_of_invalid_text_hardly_delays_short_requests(filled):
    # Python won't put invalid UTF-8 in a user name, so we encode it as a put's key, which is also field 1.
    request = pb.PutRequest(key=b"a" * 1_000_000 + b"\xff").SerializeToString()
    with filled.channel() as channel, short_requests(filled, JSON_LIMIT):
        channel.unary_unary(METHODS["Authenticate"].path).future(request, timeout=120).exception()


def test_a_client_that_pauses_in_a_response_gets_all_of_it(filled):
    """The client sends `Connection: close`, like urllib. The server must not close before it has read everything."""
    with contextlib.closing(http.client.HTTPConnection(filled.address, timeout=120)) as connection:
        connection.request("POST", "/v3/kv/range", json.dumps(AS_JSON), {"Connection": "close"})
        time.sleep(12)
        assert len(json.loads(connection.getresponse().read())["kvs"]) == AS_JSON["limit"]


def test_a_compaction_does_not_wait_until_a_slow_client_has_read_all_keys(filled):
    with grpc.insecure_channel(filled.address, options=SMALL_WINDOW) as slow, filled.channel() as channel:
        stream = slow.unary_stream(METHODS["RangeStream"].path)(ALL)
        next(stream)
        revision = call(filled, "Put", pb.PutRequest(key=b"other")).header.revision
        request = pb.CompactionRequest(revision=revision, physical=True)
        compaction = channel.unary_unary(METHODS["Compact"].path).future(request.SerializeToString(), timeout=120)
        # The server may end the stream with an error.
        with contextlib.suppress(grpc.RpcError):
            while not compaction.done():
                time.sleep(0.2)
                assert next(stream, None) is not None, "the client has read everything"
        stream.cancel()
        compaction.result()


@pytest.mark.benchmark
@pytest.mark.etcd
def test_a_defragmentation_shrinks_the_file_in_place_while_short_requests_are_served(server):
    path = os.path.join(server.directory, "member/snap/db")
    # Write every key four times, so compaction frees about three quarters of the file.
    for _ in range(4):
        fill(server)
    compact(server)
    expected = call(server, "HashKV").hash
    before = os.path.getsize(path)
    with (
        repeating(lambda: os.path.getsize(path), pause=0.001) as sizes,
        short_requests(server, DEFRAGMENTATION_LIMIT) as costs,
    ):
        call(server, "Defragment")
    assert os.path.getsize(path) < before / 2 and max(sizes) <= 1.1 * before
    assert len(costs) > 10
    server.stop()
    assert call(Server("real", directory=server.directory).start(), "HashKV").hash == expected, (
        "etcd finds other keys in this file"
    )


def test_a_compaction_that_leaves_every_page_half_empty_ends_the_alarm_of_the_quota():
    """Each transaction overwrites one key and creates another. Compaction halves the data but frees no page."""
    server = Server(
        "ours", flags=[f"--quota-backend-bytes={24 << 20}", "--experimental-quota-counts-pages-in-use"]
    ).start()

    # Write in batches of 100 transactions until the quota alarm is raised.
    with server.channel() as channel:
        send = channel.unary_unary(METHODS["Txn"].path)
        number = 0
        while not call(server, "Status").errors:
            assert number < 100_000, "the database is much larger than its quota, and there is no alarm"
            changes = [
                pb.TxnRequest(
                    success=[
                        pb.RequestOp(request_put=pb.PutRequest(key=key, value=bytes(900)))
                        for key in (b"same", b"k%08d" % index)
                    ]
                )
                for index in range(number, number + 100)
            ]
            number += 100
            for future in [send.future(change.SerializeToString(), timeout=PATIENCE) for change in changes]:
                future.exception()  # The last ones are rejected.

    # After compaction, the alarm must clear by itself, and the file mustn't grow much in the meantime.
    before = call(server, "Status").dbSize
    compact(server)
    deadline = time.monotonic() + PATIENCE
    while True:
        status = call(server, "Status")
        assert status.dbSize < 1.5 * before
        if not status.errors:
            break
        assert time.monotonic() < deadline, "the alarm does not end"
        time.sleep(0.05)


def test_a_client_that_is_reading_at_a_shutdown_gets_all_keys(server):
    fill(server, 30_000)
    with grpc.insecure_channel(server.address, options=SMALL_WINDOW) as channel:
        stream = map(METHODS["RangeStream"].response.FromString, channel.unary_stream(METHODS["RangeStream"].path)(ALL))
        received = [next(stream)]
        server.process.terminate()
        time.sleep(0.5)
        received += stream
    assert sum(len(chunk.range_response.kvs) for chunk in received) == received[-1].range_response.count == 30_000
    server.stop()


def test_streams_of_the_gateway_that_have_ended_leave_nothing_in_memory(server):
    with contextlib.closing(http.client.HTTPConnection(server.address, timeout=PATIENCE)) as connection:

        def memory_after(renewals):
            for _ in range(renewals):
                connection.request("POST", "/v3/lease/keepalive", '{"ID":"5"}')
                connection.getresponse().read()
            return anonymous_memory(server)

        # Warm up first. The limit of 2,000 KiB then detects a leak of about 200 bytes per stream.
        before = memory_after(2_000)
        assert memory_after(10_000) - before < 2_000 << 10
