"""test_sorted_ranges.py: a sort target without an order means ascending, and the limit applies after sorting.

etcd applies the limit first in this case, so test_differential.py can't check it.
"""

import itertools

import grpc
import pytest

from harness.api import METHODS, pb
from harness.members import PATIENCE
from harness.servers import Proxy, Server
from harness.workloads.expensive import call

TARGETS = ["VERSION", "CREATE", "MOD", "VALUE"]
#: The keys in ascending order of every target, which is the reverse of key order.
SORTED = [b"e", b"d", b"c", b"b", b"a"]


@pytest.fixture(scope="module")
def filled():
    server = Server("ours").start()
    for position, key in enumerate(SORTED):
        for _ in range(position + 1):
            call(server, "Put", pb.PutRequest(key=key, value=b"%d" % position))
    return server


def everything(**fields):
    return pb.RangeRequest(key=b"a", range_end=b"f", **fields)


def in_transaction(server, request, *others):
    operations = [pb.RequestOp(request_range=request), *others]
    return call(server, "Txn", pb.TxnRequest(success=operations)).responses[0].response_range


def streamed(server, request):
    method = METHODS["RangeStream"]
    with server.channel() as channel:
        parts = channel.unary_stream(method.path)(request.SerializeToString(), timeout=PATIENCE)
        return [kv.key for part in parts for kv in method.response.FromString(part).range_response.kvs]


@pytest.mark.parametrize("route", ["range", "read-only transaction", "write transaction", "proxy"])
def test_the_limit_applies_after_sorting(filled, route):
    server = Proxy([filled]).start() if route == "proxy" else filled
    writes = [pb.RequestOp(request_put=pb.PutRequest(key=b"other"))] if route == "write transaction" else []

    def read(**fields):
        request = everything(**fields)
        reply = in_transaction(server, request, *writes) if "transaction" in route else call(server, "Range", request)
        return [kv.key for kv in reply.kvs], reply.more, reply.count

    for target, limit, keys_only in itertools.product(TARGETS, [1, 2, 4, 5, 6], [False, True]):
        assert read(sort_target=target, limit=limit, keys_only=keys_only) == (SORTED[:limit], limit < 5, 5), target
    assert read(sort_target="VALUE", limit=1, min_create_revision=3) == ([b"d"], True, 5)
    assert read(sort_target="VALUE", limit=1, count_only=True) == ([], False, 5)


@pytest.mark.parametrize("target", TARGETS)
def test_a_stream_refuses_a_sort_target_only_if_there_is_a_limit(filled, target):
    assert streamed(filled, everything(sort_target=target)) == SORTED
    assert streamed(filled, everything(limit=2)) == [b"a", b"b"]
    with pytest.raises(grpc.RpcError, match="RangeStream does not support custom sort orders"):
        streamed(filled, everything(sort_target=target, limit=2))
