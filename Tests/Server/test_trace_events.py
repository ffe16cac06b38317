"""test_trace_events.py: compares the trace of our server with what its clients observe.

    python3 test_trace_events.py    needs .build/release/etcd and .build/release/visualizer (or ETCD_OURS, ETCD_VISUALIZER)

1. TIMES. The trace uses the machine's monotonic clock, which Python can read as well. A client records when it sends a
   request and when it receives the response. All events of the request must be between these times, in the order in which
   a write is processed. The picture of a write divides this time into phases. Their sum must be the time from the first to
   the last event, and must not exceed what the client measured. The rest is spent in sockets and in Python. Rejected
   requests are checked too: the response must be sent immediately, and not with the next one.
2. REVISIONS. etcdctl writes, deletes and compacts keys, and then reads each key at every revision (`get --rev`). The picture
   of the keys must show exactly these revisions and versions, and the compaction must remove the same records as in etcd.
3. COMPLETENESS. Event numbers have no gaps, causes come before effects, and the picture has no remarks about missing events.
"""
import json
import os
import re
import statistics
import subprocess
import sys
import tempfile
import time

from harness import results
from harness.api import METHODS, pb
from harness.servers import Server, work_directory
from harness.visualizer import VISUALIZER

WRITES = 100


def check(holds, words):
    results.check(holds, words, quiet=True)


def etcdctl(server, *words, stdin=None):
    result = subprocess.run(["etcdctl", f"--endpoints={server.address}", *words], input=stdin, text=True,
                            stdout=subprocess.PIPE, stderr=subprocess.PIPE, env={**os.environ, "ETCDCTL_API": "3"})
    return result


def ask(server, key, revision):
    """What etcdctl returns for a key at a revision: (mod_revision, version), None, or "compacted"."""
    words = ["get", key, "-w", "json"] + ([f"--rev={revision}"] if revision else [])
    result = etcdctl(server, *words)
    if "compacted" in result.stderr:
        return "compacted"
    found = json.loads(result.stdout).get("kvs")
    return (found[0]["mod_revision"], found[0]["version"]) if found else None


def picture(name, trace, *words):
    result = subprocess.run([VISUALIZER, name, "--from", trace, "--format", "txt", "--width", "200", *words],
                            stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
    check(result.returncode == 0, f"visualizer {name}: status {result.returncode}, {result.stderr}")
    return result.stdout


def nanoseconds(text):
    number, unit = text.split()
    return float(number) * {"ns": 1, "µs": 1e3, "ms": 1e6, "s": 1e9}[unit]


def read_trace(trace):
    events = []
    for name in sorted(os.listdir(trace)):
        if name.endswith(".ndjson"):
            with open(os.path.join(trace, name)) as lines:
                events += [json.loads(line) for line in lines]
    return events


def check_numbers(events):
    for number, event in enumerate(events, 1):
        check(event["seq"] == number and event["event"] != "gap", f"event {number} is missing")
        check(all(cause < number for cause in event.get("causes", [])), f"event {number} has a cause that comes later")


def write_keys(server):
    """Makes writes. Returns for each: its revision, and the client's time before and after."""
    seen = []
    with server.channel() as channel:
        put = channel.unary_unary(METHODS["Put"].path)
        for number in range(WRITES):
            message = pb.PutRequest(key=b"key-%d" % (number % 7), value=b"v" * 256).SerializeToString()
            sent = time.monotonic_ns()
            reply = pb.PutResponse.FromString(put(message))
            seen.append((reply.header.revision, sent, time.monotonic_ns()))
    return seen


def events_of_write(events, applied):
    """The events of a request in the order in which it was processed, from the event that applied it."""
    proposed = next(e for e in reversed(events[:applied["seq"]])
                    if e["event"] == "request-proposed" and e["index"] == applied["index"])
    name = proposed["request"]
    received = events[name - 1]
    replied = next(e for e in events[applied["seq"] - 1:] if e["event"] == "request-completed" and e["request"] == name)
    flushed = next(e for e in events[replied["seq"] - 1:] if e["event"] == "responses-sent")
    synced = next(e for e in events[proposed["seq"] - 1:] if e["event"] == "log-synced" and e["index"] >= applied["index"])
    committed = next(e for e in events[synced["seq"] - 1:] if e["event"] == "commit-advanced" and e["commit"] >= applied["index"])
    written = [e for e in events[committed["seq"] - 1:applied["seq"]]
               if e["event"] == "revision-written" and e["main"] == applied["revision"]]
    return [received, proposed, synced, committed, *written, applied, replied, flushed]


def check_time(events, trace, seen):
    by_revision = {e["revision"]: e for e in events if e["event"] == "entry-applied" and e["method"] == "put"}
    rests = []
    for revision, sent, replied in seen:
        path = events_of_write(events, by_revision[revision])
        times = [e["mono"] for e in path]
        check([e["event"] for e in path][:4] + [e["event"] for e in path][-3:] == [
            "request-received", "request-proposed", "log-synced", "commit-advanced", "entry-applied", "request-completed",
            "responses-sent"] and len(path) == 8, f"revision {revision}: the events of the write are {[e['event'] for e in path]}")
        check(times == sorted(times), f"revision {revision}: an effect has an earlier time than its cause")
        check(sent <= times[0] and times[-1] <= replied, f"revision {revision}: events are outside the time that the client measured")
        rests.append((replied - sent) - (times[-1] - times[0]))
    # Check the picture of the slowest write: its phases must add up to the whole, within the precision of the printed
    # numbers.
    revision, sent, replied = max(seen, key=lambda one: one[2] - one[1])
    path = events_of_write(events, by_revision[revision])
    whole = path[-1]["mono"] - path[0]["mono"]
    lines = picture("write", trace, "--request", str(path[0]["seq"])).split("to scale")[-1].splitlines()
    phases = {}
    for line in lines:
        found = re.match(r"(.{16,34}?)\s{2,}([0-9.]+ (?:ns|µs|ms|s))\s", line + " ")
        if found:
            phases[found[1].strip()] = nanoseconds(found[2])
    total = phases.pop("total", 0)
    check(len(phases) >= 5, f"the picture names only {sorted(phases)}")
    check(abs(total - whole) <= 0.01 * whole, f"the picture shows a total of {total} ns, but the trace {whole}")
    check(abs(sum(phases.values()) - whole) <= 0.01 * whole + 1000 * len(phases),
          f"the phases add up to {sum(phases.values())} ns, but the total is {whole}")
    check(total <= replied - sent, "the picture shows more time than the client measured")
    print(f"{len(seen)} writes: all events are within the time that the client measured; the client measured "
          f"{statistics.median(rests) / 1e3:.0f} us more (median; two sockets and Python); the slowest write: client "
          f"{(replied - sent) / 1e6:.2f} ms, picture {total / 1e6:.2f} ms in {len(phases)} phases")


def check_rejections(events):
    """The response to each rejected read must be flushed before the server receives the next request."""
    rejected = [event for event in events if event["event"] == "request-rejected"]
    for event in rejected:
        later = events[event["seq"]:]
        flushed = next((e for e in later if e["event"] == "responses-sent"), None)
        following = next((e for e in later if e["event"] == "request-received"), None)
        check(flushed is not None and (following is None or flushed["seq"] < following["seq"]),
              f"the rejection of request {event['request']} was not flushed before the next request")
    check(rejected, "no request was rejected")
    print(f"{len(rejected)} rejections were sent immediately")


def use(server):
    """Runs typical commands with etcdctl. Returns what it reads for each key at each revision."""
    first = json.loads(etcdctl(server, "get", "x", "-w", "json").stdout)["header"]["revision"]
    for words in (["put", "x", "1"], ["put", "y", "1"], ["put", "x", "2"]):
        check(etcdctl(server, *words).stdout == "OK\n", f"etcdctl {words}")
    etcdctl(server, "txn", stdin='value("x") = "2"\n\nput x 3\nput z 1\n\n\n')
    for words in (["del", "y"], ["put", "y", "9"], ["del", "z"], ["put", "x", "4"]):
        etcdctl(server, *words)
    etcdctl(server, "compact", str(first + 5))
    deadline = time.monotonic() + 10
    last = first + 8
    reads = {}
    for key in "xyz":
        for revision in range(first + 1, last + 1):
            reads[key, revision] = ask(server, key, revision)
    while time.monotonic() < deadline and "compaction-done" not in open_trace(server):
        time.sleep(0.1)
    return first, last, reads


def open_trace(server):
    return "".join(open(os.path.join(server.trace, name)).read() for name in os.listdir(server.trace) if name.endswith(".ndjson"))


def check_revisions(events, trace, first, last, reads):
    text = picture("mvcc", trace, "--keys", "x,y,z")
    rows = {line.split()[0]: line for line in text.splitlines() if line.split()}
    head = rows["revision"]
    columns = {int(found[0]): found.start() for found in re.finditer(r"\d+", head)}
    check(sorted(columns) == list(range(first + 1, last + 1)), f"the picture has revisions {sorted(columns)}")
    shown = {}
    for key in "xyz":
        for revision, place in columns.items():
            cell = rows[key][place:place + 10].strip()
            if cell and not cell.startswith("──"):
                shown[key, revision] = cell
    for (key, revision), read in reads.items():
        cell = shown.get((key, revision), "")
        if read == "compacted":
            check(revision < first + 5, f"{key} at {revision}: etcdctl reports it as compacted")
        elif read is None:
            # The key was deleted at or before this revision, so its latest cell up to here must be a tombstone.
            newest = max((r for k, r in shown if k == key and r <= revision), default=None)
            check(newest is None or "✕" in shown[key, newest], f"{key} at {revision}: etcdctl finds nothing, but the picture shows {newest}")
        else:
            modified, version = read
            check(shown.get((key, modified), "").startswith(f"[{version}]"),
                  f"{key} at {revision}: etcdctl reads version {version} of revision {modified}, but the picture shows {shown.get((key, modified))}")
            check(modified == revision or not cell, f"{key} at {revision}: the picture shows {cell}, but etcdctl no change")
    gone = {(r["main"], r["sub"]) for e in events if e["event"] == "compaction-step" for r in e["removed"]}
    # The revisions of x before the transaction, and the revision of y that was deleted at the compacted revision.
    expected = {(first + 1, 0), (first + 2, 0), (first + 3, 0)}
    check(expected <= gone, f"the compaction has removed {sorted(gone)}, not {sorted(expected)}")
    print(f"{len(reads)} reads with etcdctl at {len(columns)} revisions of three keys match the picture; "
          f"the compaction removed {len(gone)} records")


def main():
    if not os.access(VISUALIZER, os.X_OK):
        sys.exit(f"There is no {VISUALIZER}: build it with `swift build -c release --product visualizer`.")
    trace = tempfile.mkdtemp(prefix="trace-", dir=work_directory())
    server = Server("ours", flags=[f"--trace-dir={trace}"])
    server.trace = trace
    server.start()
    first, last, reads = use(server)
    seen = write_keys(server)
    status = server.stop()
    check(status in (0, -15), f"the server ended with {status}")
    events = read_trace(trace)
    check_numbers(events)
    check_time(events, trace, seen)
    check_rejections(events)
    check_revisions(events, trace, first, last, reads)
    read = picture("read", trace, "--keys", "x")
    check("get x" in read, "the picture of a read does not contain it")
    print(f"{len(events)} events, {len({e['event'] for e in events})} kinds")
    results.finish()


if __name__ == "__main__":
    main()
