"""test_trace_events.py: compares the trace of our server with what its clients observe.

1. TIMES. The trace uses the machine's boot-time clock, which Python can read too. A client records when it sends a
   request and when it receives the response. All of the request's events must fall between these times, in processing
   order. The write diagram divides this time into phases, which must add up to the time from the first event to the
   last, and must not exceed what the client measured. The rest is spent in sockets and in Python. A rejected request
   must get its response immediately, rather than along with the next one.
2. REVISIONS. etcdctl writes, deletes and compacts keys, then reads each key at every revision (`get --rev`). The MVCC
   diagram must show exactly these revisions and versions, and compaction must remove the same records as in etcd.
3. COMPLETENESS. Event numbers have no gaps, and causes come before effects.
"""

import json
import re
import subprocess
import time
from pathlib import Path
from types import SimpleNamespace

import pytest

from harness.api import METHODS, pb
from harness.members import wait_for
from harness.servers import ETCDCTL, Server, work_directory
from harness.ui.visualizer import visualizer

pytestmark = pytest.mark.etcd_tools

WRITES = 100
#: `run_commands` makes this many writes, and compacts at the fifth, which deletes y.
COMMAND_WRITES = 8
COMPACTED_WRITE = 5


def etcdctl(server, *words, stdin=None):
    return subprocess.run(
        [ETCDCTL, f"--endpoints={server.address}", *words], input=stdin, capture_output=True, text=True, env={}
    )


def read_at(server, key, revision):
    """What etcdctl returns for a key at a revision: (mod_revision, version), None, or "compacted"."""
    words = ["get", key, "-w", "json"] + ([f"--rev={revision}"] if revision else [])
    result = etcdctl(server, *words)
    if "compacted" in result.stderr:
        return "compacted"
    pairs = json.loads(result.stdout).get("kvs")
    return (pairs[0]["mod_revision"], pairs[0]["version"]) if pairs else None


def draw(name, trace, *words):
    """Returns one of the visualizer's diagrams of the trace, as text."""
    return visualizer(name, "--details", "--from", str(trace), "--format", "txt", "--width", "200", *words).stdout


def nanoseconds(text):
    """Parses a printed duration, such as "1.5 ms"."""
    number, unit = text.split()
    return float(number) * {"ns": 1, "µs": 1e3, "ms": 1e6, "s": 1e9}[unit]


def text_of(trace):
    return "".join(path.read_text() for path in sorted(trace.glob("*.ndjson")))


def write_keys(server):
    """Returns the revision of each put, with the times at which the client sent it and received the response."""
    writes = []
    with server.channel() as channel:
        put = channel.unary_unary(METHODS["Put"].path)
        for number in range(WRITES):
            message = pb.PutRequest(key=b"key-%d" % number, value=b"v" * 256).SerializeToString()
            sent = time.clock_gettime_ns(time.CLOCK_BOOTTIME)
            reply = pb.PutResponse.FromString(put(message))
            writes.append((reply.header.revision, sent, time.clock_gettime_ns(time.CLOCK_BOOTTIME)))
    return writes


def run_commands(server):
    """Runs typical commands with etcdctl.

    Returns the revisions before and after them, and what etcdctl reads for each key at each new revision.
    """
    first = json.loads(etcdctl(server, "get", "x", "-w", "json").stdout)["header"]["revision"]
    for words in (["put", "x", "1"], ["put", "y", "1"], ["put", "x", "2"]):
        assert etcdctl(server, *words).stdout == "OK\n"
    etcdctl(server, "txn", stdin='value("x") = "2"\n\nput x 3\nput z 1\n\n\n')
    for words in (["del", "y"], ["put", "y", "9"], ["del", "z"], ["put", "x", "4"]):
        etcdctl(server, *words)
    etcdctl(server, "compact", str(first + COMPACTED_WRITE))
    last = first + COMMAND_WRITES
    reads = {
        (key, revision): read_at(server, key, revision) for key in "xyz" for revision in range(first + 1, last + 1)
    }
    return first, last, reads


@pytest.fixture(scope="module")
def recorded():
    """The trace of a server, and what its clients have observed."""
    trace = Path(work_directory(), "trace")
    trace.mkdir()
    server = Server("ours", flags=[f"--trace-dir={trace}"]).start()
    first, last, reads = run_commands(server)
    wait_for(lambda: "compaction-done" in text_of(trace), "the end of the compaction")
    writes = write_keys(server)
    # -15 means that it exited on SIGTERM.
    assert server.stop() in (0, -15)
    events = [json.loads(line) for line in text_of(trace).splitlines()]
    return SimpleNamespace(trace=trace, events=events, writes=writes, first=first, last=last, reads=reads)


def test_no_event_is_missing_and_causes_come_first(recorded):
    numbers = [event["seq"] for event in recorded.events if event["event"] != "gap"]
    assert numbers == list(range(1, len(recorded.events) + 1))
    assert not [event for event in recorded.events if any(cause >= event["seq"] for cause in event.get("causes", []))]


def events_of_write(events, revision):
    """The events of a put, in the order in which it was processed."""

    def first(name, candidates, matches=lambda event: True):
        return next(event for event in candidates if event["event"] == name and matches(event))

    def since(event):
        # Sequence numbers start at 1 and have no gaps, so they double as indexes.
        return events[event["seq"] - 1 :]

    # Work backward from the revision to its log index, and from there to the request. A request's ID is the sequence
    # number of the event that received it.
    applied = first("entry-applied", reversed(events), lambda e: e["method"] == "put" and e["revision"] == revision)
    index = applied["index"]
    proposed = first("request-proposed", reversed(events[: applied["seq"]]), lambda e: e["index"] == index)
    request = proposed["request"]
    received = events[request - 1]

    # Then search forward for the remaining steps.
    replied = first("request-completed", since(applied), lambda e: e["request"] == request)
    flushed = first("responses-sent", since(replied))
    synced = first("log-synced", since(proposed), lambda e: e["index"] >= index)
    committed = first("commit-advanced", since(synced), lambda e: e["commit"] >= index)
    written = [
        e
        for e in events[committed["seq"] - 1 : applied["seq"]]
        if e["event"] == "revision-written" and e["main"] == applied["revision"]
    ]
    return [received, proposed, synced, committed, *written, applied, replied, flushed]


def test_the_events_of_each_write_are_in_order_and_within_the_time_that_its_client_measured(recorded):
    for revision, sent, replied in recorded.writes:
        path = events_of_write(recorded.events, revision)
        assert [e["event"] for e in path] == [
            "request-received",
            "request-proposed",
            "log-synced",
            "commit-advanced",
            "revision-written",
            "entry-applied",
            "request-completed",
            "responses-sent",
        ], f"revision {revision}"
        times = [sent, *(e["mono"] for e in path), replied]
        assert times == sorted(times), f"revision {revision}"


def test_the_phases_in_the_diagram_of_the_slowest_write_add_up(recorded):
    """The tolerances allow for rounding in the printed numbers."""
    revision, sent, replied = max(recorded.writes, key=lambda one: one[2] - one[1])
    path = events_of_write(recorded.events, revision)
    elapsed = path[-1]["mono"] - path[0]["mono"]
    lines = draw("write", recorded.trace, path[0]["key"]).split("to scale")[-1].splitlines()

    # Each row of the table has a phase's name, two or more spaces, and its duration.
    phases = {}
    for line in lines:
        match = re.match(r"(.{16,34}?)\s{2,}([0-9.]+ (?:ns|µs|ms|s))\s", line + " ")
        if match:
            phases[match[1].strip()] = nanoseconds(match[2])
    total = phases.pop("total", 0)
    assert len(phases) >= 5
    assert abs(total - elapsed) <= 0.01 * elapsed + 500
    assert abs(sum(phases.values()) - elapsed) <= 0.01 * elapsed + 1000 * len(phases)
    assert total <= replied - sent


def test_a_rejection_is_sent_before_the_next_request_is_received(recorded):
    rejected = [event for event in recorded.events if event["event"] == "request-rejected"]
    assert rejected
    for event in rejected:
        later = [
            e["event"] for e in recorded.events[event["seq"] :] if e["event"] in ("responses-sent", "request-received")
        ]
        assert later[:1] == ["responses-sent"], f"request {event['request']}"


def test_the_diagram_of_the_keys_shows_what_etcdctl_reads_at_each_revision(recorded):
    text = draw("mvcc", recorded.trace, "--keys", "x,y,z")

    # Parse the diagram into {(key, revision): cell}, where a cell is a version such as v2 or a tombstone (×). Each
    # block starts with a row of revisions, whose positions give us the columns.
    shown = {}
    revisions = []
    for block in re.findall(r"(?ms)^revision .*?^in the file", text):
        head, *lines = block.splitlines()
        columns = {int(match[0]): match.start() for match in re.finditer(r"\d+", head)}
        revisions += columns
        # The version of a value is in the line below it.
        for line, below in zip(lines, lines[1:]):
            for revision, column in columns.items():
                version = below[:1] == " " and re.match(r"v\d+", below[column:])
                if line[:1] in ("x", "y", "z") and (cell := re.match(r"\(?×", line[column:]) or version):
                    shown[line[0], revision] = cell[0]
    assert revisions == list(range(recorded.first + 1, recorded.last + 1))

    # Compare the cells with what etcdctl read.
    for (key, revision), read in recorded.reads.items():
        where = f"{key} at {revision}: etcdctl reads {read}\n{text}"
        if read == "compacted":
            assert revision < recorded.first + COMPACTED_WRITE, where
        elif read is None:
            # The key was deleted at or before this revision, so its latest cell up to here must be a tombstone.
            newest = max((r for k, r in shown if k == key and r <= revision), default=None)
            assert newest is None or "×" in shown[key, newest], where
        else:
            modified, version = read
            assert shown.get((key, modified)) == f"v{version}", where
            assert modified == revision or (key, revision) not in shown, where


def test_the_compaction_reports_the_records_that_it_removes(recorded):
    removed = {(r["main"], r["sub"]) for e in recorded.events if e["event"] == "compaction-step" for r in e["removed"]}
    # The revisions of x before the transaction, and the revision of y that was deleted at the compacted revision.
    assert {(recorded.first + number, 0) for number in (1, 2, 3)} <= removed


def test_the_diagram_of_a_read_names_it(recorded):
    assert "get x" in draw("read", recorded.trace, "--keys", "x")
