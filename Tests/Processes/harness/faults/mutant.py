"""mutant.py: a proxy that makes a server behave incorrectly, to check that the tests detect it.

    python3 -m harness.faults.mutant PORT MISTAKE    a proxy in front of the server at that port; prints its own port

A test that has never failed may be unable to fail, so test_differential_mutants.py compares etcd with an etcd that has
this proxy in front of it. The proxy forwards everything unchanged, except for one mistake of the kind that developers
make. The docstring of each function completes the sentence "a server that ...". The function is called for each request
before it is forwarded (then `reply` is None), and for each reply.
"""

import queue
import sys
import threading
from concurrent import futures

import grpc
from google.protobuf.message import DecodeError

from harness.api import METHODS
from harness.servers import GRPC_OPTIONS


def forgets_previous_value(method, request, reply):
    """omits the previous value when a put replaces the first version of a key"""
    if method == "Put" and reply and reply.HasField("prev_kv") and reply.prev_kv.version == 1:
        reply.ClearField("prev_kv")


def counts_a_transaction_twice(method, request, reply):
    """reports a revision that is too high for puts inside transactions"""
    if reply and method == "Txn":
        for response in reply.responses:
            if response.WhichOneof("response") == "response_put":
                response.response_put.header.revision += 1


def sorts_values_by_length(method, request, reply):
    """sorts values by length first"""
    if reply and method == "Range" and request.sort_target == request.VALUE and request.sort_order == request.DESCEND:
        reply.kvs.sort(key=lambda kv: (len(kv.value), kv.value), reverse=True)


def ignores_the_filter_of_revisions(method, request, reply):
    """counts only the keys that pass the revision filters"""
    if reply and method == "Range" and request.max_mod_revision and not request.count_only and not request.limit:
        reply.count = len(reply.kvs)


def loses_every_tenth_event(method, request, reply):
    """loses one event in ten"""
    if reply and method == "Watch" and reply.events:
        loses_every_tenth_event.seen += 1
        if loses_every_tenth_event.seen % 10 == 0:
            del reply.events[0]


loses_every_tenth_event.seen = 0


def truncates_long_values(method, request, reply):
    """stores long values without their last byte"""
    if method == "Put" and reply is None and len(request.value) > 100:
        request.value = request.value[:-1]


def grants_a_lock_twice(method, request, reply):
    """lets several clients have a lock, or lead the same election"""
    if method in ("Lock", "Campaign") and reply is None:
        request.name += b"%x" % request.lease


def hashes_something_else(method, request, reply):
    """reports a wrong hash of its database"""
    if reply and method == "Hash":
        reply.hash ^= 1


#: The database is compared only at the end of a run, so a short run is enough.
hashes_something_else.steps = 50


def nothing(method, request, reply):
    """makes no mistake"""


MISTAKES = {
    "nothing": nothing,
    "prev_kv": forgets_previous_value,
    "revision": counts_a_transaction_twice,
    "sort": sorts_values_by_length,
    "count": ignores_the_filter_of_revisions,
    "event": loses_every_tenth_event,
    "hash": hashes_something_else,
    "lock": grants_a_lock_twice,
    "value": truncates_long_values,
}
BY_PATH = {method.path: method for method in METHODS.values()}


class Proxy(grpc.GenericRpcHandler):
    """Forwards every call as bytes, and decodes only what the mistake needs."""

    def __init__(self, port, mistake):
        self.channel = grpc.insecure_channel(f"127.0.0.1:{port}", GRPC_OPTIONS)
        self.name = mistake
        self.mutate = MISTAKES[mistake]

    def service(self, details):
        """Called by gRPC to get the handler for each incoming call."""
        method = BY_PATH.get(details.method)
        if method and any(method.streams):
            return grpc.stream_stream_rpc_method_handler(
                lambda requests, context: self.stream(method, requests, context)
            )
        return grpc.unary_unary_rpc_method_handler(
            lambda request, context: self.unary(details.method, method, request, context)
        )

    def mutated_reply(self, method, request, raw):
        if not method:
            return raw
        reply = method.response.FromString(raw)
        self.mutate(method.name, request, reply)
        return reply.SerializeToString()

    def unary(self, path, method, raw, context):
        """Forwards a unary call, letting the mistake alter both the request and the reply."""
        request = None
        if method:
            try:
                # Keep a second copy, so that an unaltered request can be forwarded with its original bytes.
                request, before = (method.request.FromString(raw) for _ in range(2))
            except DecodeError:
                method = None  # Malformed: let the server report it.
        if method:
            self.mutate(method.name, request, None)
            if request != before:
                raw = request.SerializeToString()
        metadata = [(key, value) for key, value in context.invocation_metadata() if key in ("hasleader", "token")]
        try:
            reply = self.channel.unary_unary(path)(raw, metadata=metadata)
        except grpc.RpcError as error:
            context.abort(error.code(), error.details())
        return self.mutated_reply(method, request, reply)

    def stream(self, method, requests, context):
        """Forwards a streaming call. The mistake only sees the replies."""
        # A separate thread forwards the requests, so that neither direction waits for the other.
        outgoing = queue.SimpleQueue()
        call = self.channel.stream_stream(method.path)(iter(outgoing.get, None))
        context.add_callback(call.cancel)

        def forward():
            try:
                for request in requests:
                    outgoing.put(request)
            except grpc.RpcError:
                pass
            outgoing.put(None)

        threading.Thread(target=forward, daemon=True).start()
        try:
            for raw in call:
                yield self.mutated_reply(method, None, raw)
        except grpc.RpcError as error:
            context.abort(error.code(), error.details())


def main():
    server = grpc.server(futures.ThreadPoolExecutor(max_workers=32), options=GRPC_OPTIONS)
    server.add_generic_rpc_handlers([Proxy(int(sys.argv[1]), sys.argv[2])])
    print(server.add_insecure_port("127.0.0.1:0"), flush=True)
    server.start()
    server.wait_for_termination()


if __name__ == "__main__":
    main()
