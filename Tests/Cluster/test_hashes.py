"""test_hashes.py: equal members report equal hashes, so that comparing them raises no false alarm.

    python3 test_hashes.py

etcd's hash has special cases where a store has hardly any keys (MVCC/KeyspaceHash.swift). The random calls of
test_differential.py seldom reach them, so these tests use one or two keys.
"""
import contextlib
import random
import threading

from harness import results
from harness.api import METHODS, pb
from harness.servers import Server
from expensive_requests import fill


@contextlib.contextmanager
def running(kind):
    """Yields a server, and a function that makes a call to it."""
    server = Server(kind)
    server.start()
    try:
        with server.direct_channel() as channel:
            def call(name, request):
                raw = channel.unary_unary(METHODS[name].path)(request.SerializeToString(), timeout=60)
                return METHODS[name].response.FromString(raw)
            yield server, call
    finally:
        server.stop()


def put(key):
    return "Put", pb.PutRequest(key=key, value=b"1")


def delete(key):
    return "DeleteRange", pb.DeleteRangeRequest(key=key)


def delete_and_put(key):
    """Only a deletion without an end may be in one transaction with a put of its key."""
    return "Txn", pb.TxnRequest(success=[pb.RequestOp(request_delete_range=pb.DeleteRangeRequest(key=key, range_end=b"\0")),
                                         pb.RequestOp(request_put=pb.PutRequest(key=key, value=b"3"))])


COMPACT = "Compact", None


def hashes_of(kind, steps):
    """The hash of the newest revision after each step."""
    found, revision, compacted = [], 1, 0
    with running(kind) as (_, call):
        for name, request in steps:
            if name != "Compact":
                revision = call(name, request).header.revision
            elif revision > compacted:
                call(name, pb.CompactionRequest(revision=revision, physical=True))
                compacted = revision
            reply = call("HashKV", pb.HashKVRequest(revision=revision))
            found.append((revision, reply.compact_revision, reply.hash))
    return found


def compare(steps):
    for number, (ours, theirs) in enumerate(zip(hashes_of("ours", steps), hashes_of("newest", steps))):
        assert ours == theirs, f"after {[name for name, _ in steps[:number + 1]][-6:]}: revision, compaction and hash are {ours}, in etcd {theirs}"


def deleted_and_put():
    """The only key is deleted and put in one revision."""
    compare([put(b"b"), put(b"b"), COMPACT, delete_and_put(b"b")])


def compacted_at_deletion():
    """A compaction keeps nothing but a deletion."""
    compare([put(b"b"), COMPACT, delete(b"b"), COMPACT])


def few_keys():
    """300 random writes and compactions with two keys."""
    choices, steps = random.Random(1), []
    while len(steps) < 300:
        write = choices.choice([put, delete, delete, delete_and_put])
        steps.append(write(choices.choice([b"a", b"b"])))
        # If etcd compacts at a revision that deletes and puts a key, its index keeps the put, but its list of revisions to keep does not.
        if write is delete_and_put:
            steps.append(put(b"a"))
        if choices.random() < 0.4:
            steps.append(COMPACT)
    compare(steps)


def while_writing():
    """The newest hash is that of the revision in its header, although a client writes."""
    with running("ours") as (server, call):
        fill(server, b"key/", 100_000)
        done = threading.Event()

        def write():
            while not done.is_set():
                call(*put(b"busy"))
        writer = threading.Thread(target=write)
        writer.start()
        try:
            replies = [call("HashKV", pb.HashKVRequest()) for _ in range(10)]
        finally:
            done.set()
            writer.join()
        wrong = sum(reply.hash != call("HashKV", pb.HashKVRequest(revision=reply.header.revision)).hash for reply in replies)
        assert wrong == 0, f"{wrong} of 10 hashes are not those of the revision in their header"


if __name__ == "__main__":
    for test in (deleted_and_put, compacted_at_deletion, few_keys, while_writing):
        results.run(test)
    results.finish()
