"""test_quorum_outage.py: how a member without a quorum treats clients that don't want to wait.

Set ETCD_TEST_KIND=newest to run these tests against etcd 3.5 for comparison.
"""

import queue
import socket
import time

import grpc
import pytest

from harness.api import METHODS, pb
from harness.clients.http2 import START, frame
from harness.members import PATIENCE, Cluster, wait_for
from harness.workloads.expensive import KIND, framed

#: HTTP/2 frame types and flags.
DATA, HEADERS, RST_STREAM, GOAWAY = 0, 1, 3, 7
END_STREAM, END_HEADERS = 1, 4
#: The payload of an RST_STREAM frame with the error code CANCEL.
CANCEL = b"\0\0\0\x08"


@pytest.fixture(scope="module")
def survivor():
    """The remaining member of a two-member cluster, once it knows that it has no leader."""
    cluster = Cluster([KIND] * 2).start()
    (follower,) = cluster.followers()
    cluster.leader().kill()
    wait_for(lambda: follower.ask("Status").leader == 0, "the follower to miss its leader")
    return follower


def read(stream, serializable=False):
    """The frames of a range request."""
    fields = {
        ":method": "POST",
        ":scheme": "http",
        ":path": METHODS["Range"].path,
        ":authority": "x",
        "content-type": "application/grpc",
    }
    # Each field is an uncompressed HPACK literal: a zero byte, then the length-prefixed name and value.
    head = "".join(f"\0{len(name):c}{name}{len(value):c}{value}" for name, value in fields.items()).encode()
    body = framed(pb.RangeRequest(key=b"k", serializable=serializable))
    return frame(HEADERS, END_HEADERS, stream, head) + frame(DATA, END_STREAM, stream, body)


def wait_for_response(incoming, stream):
    """Skips frames until the stream's response arrives. Fails if the server closes the connection."""
    while True:
        # A frame header has the payload length (3 bytes), the type, the flags and the stream ID (4 bytes).
        head = incoming.read(9)
        payload = incoming.read(int.from_bytes(head[:3], "big"))
        assert head and head[3] != GOAWAY, payload
        if head[3] == DATA and int.from_bytes(head[5:], "big") == stream:
            return


@pytest.mark.parametrize("deadline", [0.005, 0.05])
def test_reads_that_time_out_are_not_mistaken_for_an_attack(survivor, deadline):
    """Clients that time out during an outage must not trigger the defense against HTTP/2 rapid reset.

    In that attack, a client opens streams and cancels them immediately, so the server closes a connection after a burst
    of 1,000 such resets. We cancel about twice as many, but wait 5 or 50 ms first, which makes each count for much less
    (HTTP2Server.swift). Behind a proxy, closing the connection would end other clients' watches too.
    """
    with socket.create_connection(("127.0.0.1", survivor.port), PATIENCE) as client, client.makefile("rb") as incoming:
        client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        client.sendall(START)
        # Send 16 batches of 128 reads, and cancel the 127 blocked ones in each after the deadline. A client's stream
        # IDs are odd, so a batch spans 256 IDs.
        for first in range(1, 4096, 256):
            # The last read needs no quorum. Its response tells us that the member has seen the others.
            *blocked, last = range(first, first + 256, 2)
            client.sendall(b"".join(map(read, blocked)) + read(last, serializable=True))
            wait_for_response(incoming, last)
            time.sleep(deadline)
            client.sendall(b"".join(frame(RST_STREAM, 0, stream, CANCEL) for stream in blocked))


@pytest.mark.parametrize(
    "path",
    [
        "etcdserverpb.Watch/Watch",
        "etcdserverpb.Lease/LeaseKeepAlive",
        "etcdserverpb.Maintenance/Snapshot",
        "etcdserverpb.KV/RangeStream",
        "v3electionpb.Election/Observe",
    ],
)
def test_a_stream_that_requires_a_leader_fails_before_its_first_message(survivor, path):
    requests = queue.Queue()
    with survivor.channel() as channel:
        stream = channel.stream_stream(f"/{path}")(
            iter(requests.get, None), timeout=PATIENCE, metadata=[("hasleader", "true")]
        )
        status = stream.code(), stream.details()
    requests.put(None)
    assert status == (grpc.StatusCode.UNAVAILABLE, "etcdserver: no leader")


def is_answered(member, **fields):
    """Whether the member answers a transaction, instead of waiting for a quorum."""
    try:
        return bool(member.ask("Txn", pb.TxnRequest(**fields), timeout=1))
    except grpc.RpcError as error:
        assert error.code() in (grpc.StatusCode.DEADLINE_EXCEEDED, grpc.StatusCode.UNAVAILABLE), error
        return False


@pytest.mark.skipif(KIND != "ours", reason="etcd answers a transaction without operations from stale data")
def test_a_transaction_only_gets_stale_data_if_it_asks_for_it(survivor):
    compare = [pb.Compare(key=b"lock", target="CREATE", result="EQUAL", create_revision=0)]
    stale_read = [pb.RequestOp(request_range=pb.RangeRequest(key=b"lock", serializable=True))]
    wait_for(lambda: is_answered(survivor, compare=compare, success=stale_read), "a serializable transaction")
    wait_for(lambda: is_answered(survivor, compare=compare, failure=stale_read), "a serializable transaction")
    assert not is_answered(survivor, compare=compare)
    assert not is_answered(survivor)
