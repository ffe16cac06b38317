"""test_trace_exports.py: the trace of a real cluster, exported without its keys and values.

Three members serve concurrent writes, ranges, a transaction, a watch and a hash, and one of them restarts. Every key
and value contains the word SECRET. Set ETCD_PICTURES to a directory to keep the files.
"""

import collections
import concurrent.futures
import json
import os
import tempfile

import pytest

from harness.api import METHODS, pb
from harness.members import STEADY, Cluster, retry
from harness.servers import at_end
from harness.ui.visualizer import diagram_directory, printed, visualizer

#: The last key is long, and needs escaping in both JSON and HTML.
KEYS = [b"/SECRET/%d" % number for number in range(12)] + [b'SECRET "}\n<b>\xff' * 5]


def send_requests(member):
    """Sends requests that put keys, range ends, values and hashes into the trace."""

    def put(key):
        retry(lambda: member.ask("Put", pb.PutRequest(key=key, value=b"SECRET of " + key)), "a put")

    create = pb.WatchRequest(create_request=pb.WatchCreateRequest(key=b"/SECRET/", range_end=b"/SECRET0"))
    channel = member.channel()
    at_end(channel.close)
    watch = channel.stream_stream(METHODS["Watch"].path)(iter([create.SerializeToString()]))
    next(watch)
    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        list(pool.map(put, KEYS))
    member.ask("Range", pb.RangeRequest(key=b"/SECRET/10", range_end=b"/SECRET/4"))
    member.ask("Range", pb.RangeRequest(key=b"/SECRET/5", range_end=b"\0"))
    member.ask("Range", pb.RangeRequest(key=KEYS[2]))
    comparison = pb.Compare(key=KEYS[1], target=pb.Compare.VALUE, result=pb.Compare.NOT_EQUAL, value=b"SECRET guess")
    member.ask(
        "Txn",
        pb.TxnRequest(
            compare=[comparison], success=[pb.RequestOp(request_delete_range=pb.DeleteRangeRequest(key=KEYS[0]))]
        ),
    )
    member.ask("HashKV", pb.HashKVRequest())
    watch.cancel()


@pytest.fixture
def traces():
    """Records the run and returns its trace directory."""
    directory = tempfile.mkdtemp(prefix="exported-", dir=diagram_directory())
    cluster = Cluster(["ours"] * 3)
    for member in cluster.members:
        member.flags += [f"--trace-dir={directory}", *STEADY]
    leader = cluster.start().leader()
    follower = next(member for member in cluster.members if member is not leader)
    follower.stop()
    follower.start()
    send_requests(leader)

    # Stopping a member flushes its trace. The leader goes last.
    for member in sorted(cluster.members, key=lambda member: member is leader):
        member.stop()
    cluster.close()
    return directory


def test_a_redacted_trace_loses_its_keys_values_and_hashes_and_nothing_else(traces):
    """Ranges cover the same keys, and all diagrams are drawn."""
    export = ["export", "--from", traces, "--format", "ndjson"]
    plain = printed(*export)
    redacted = printed(*export, "--redact")
    assert "SECRET" in plain and "SECRET" not in redacted

    # Compare the exports event by event. Redaction must replace each secret with a number, and always with the same
    # one. An empty string and a zero byte stay, since they have special meanings in a range.
    replacements = collections.defaultdict(dict)
    pairs = list(zip(map(json.loads, plain.splitlines()), map(json.loads, redacted.splitlines()), strict=True))
    # The two sides of a comparison are objects with values of their own.
    pairs += [(old.pop(side), new.pop(side)) for old, new in pairs if "wanted" in old for side in ("wanted", "actual")]
    # So is the value that a read returned.
    reads = [(old.pop("values"), new.pop("values")) for old, new in pairs if "values" in old]
    returned = [pair for old, new in reads for pair in zip(old, new, strict=True)]
    assert returned, "no read recorded its value"
    for old, new in pairs + returned:
        for field in old.keys() | new.keys():
            if field not in ("key", "range_end", "value", "hash") or old[field] in ("", "\\x00"):
                assert old[field] == new[field], f"{old} has become {new}"
                continue
            replacement = replacements[field.replace("range_end", "key")].setdefault(old[field], new[field])
            assert new[field] == replacement != old[field] and replacement.isdigit(), f"{old} has become {new}"

    # The numbers must be distinct and sort like the keys they replace, so ranges still cover the same keys.
    keys = [number for _, number in sorted(replacements["key"].items())]
    assert keys == sorted(set(keys)) and len(keys) > len(KEYS) and replacements["hash"], (
        f"the keys in their order are {keys}"
    )

    path = os.path.join(diagram_directory(), "redacted.ndjson")
    visualizer(*export, "--redact", "-o", path)
    kinds = ["election", "replication", "write", "read", "mvcc"]
    for diagram in [*kinds, *(f"{kind} --details" for kind in kinds), "timeline", "replay"]:
        assert "SECRET" not in printed(*diagram.split(), "--from", path), f"`{diagram}` shows a secret"
