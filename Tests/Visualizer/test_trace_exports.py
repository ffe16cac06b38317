"""test_trace_exports.py: the trace of a real cluster, written for Perfetto and ShiViz, and without its keys and values.

    python3 test_trace_exports.py           needs .build/release/etcd and .build/release/visualizer
    python3 test_trace_exports.py shiviz    only this check

Three members serve concurrent writes, ranges, a transaction, a watch and a hash, and one of them restarts. Every key
and value contains the word SECRET. Set ETCD_PICTURES to a folder to keep the files.
"""
import collections
import concurrent.futures
import functools
import json
import os
import re

from harness import results
from harness.api import METHODS, pb
from harness.members import STEADY, Cluster, retry
from harness.servers import work_directory
from skipped_events import visualizer

FOLDER = os.environ.get("ETCD_PICTURES") or work_directory()
KEYS = [b"/SECRET/%d" % number for number in range(12)] + [b'SECRET "}\n<b>\xff' * 5]


def use(member):
    def put(key):
        retry(lambda: member.ask("Put", pb.PutRequest(key=key, value=b"SECRET of " + key)), "a put")
    create = pb.WatchRequest(create_request=pb.WatchCreateRequest(key=b"/SECRET/", range_end=b"/SECRET0"))
    watch = member.channel().stream_stream(METHODS["Watch"].path)(iter([create.SerializeToString()]))
    next(watch)
    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        list(pool.map(put, KEYS))
    member.ask("Range", pb.RangeRequest(key=b"/SECRET/10", range_end=b"/SECRET/4"))
    member.ask("Range", pb.RangeRequest(key=b"/SECRET/5", range_end=b"\0"))
    comparison = pb.Compare(key=KEYS[1], target=pb.Compare.VALUE, result=pb.Compare.NOT_EQUAL, value=b"SECRET guess")
    member.ask("Txn", pb.TxnRequest(compare=[comparison], success=[pb.RequestOp(request_delete_range=pb.DeleteRangeRequest(key=KEYS[0]))]))
    member.ask("HashKV", pb.HashKVRequest())
    watch.cancel()


@functools.cache
def traces():
    directory = os.path.join(FOLDER, "exported")
    cluster = Cluster(["ours"] * 3)
    for member in cluster.members:
        member.flags += [f"--trace-dir={directory}", *STEADY]
    leader = cluster.start().leader()
    follower = next(member for member in cluster.members if member is not leader)
    follower.stop()
    follower.start()
    use(leader)
    for member in sorted(cluster.members, key=lambda member: member is leader):
        member.stop()
    cluster.close()
    return directory


def export(form, *options):
    return visualizer("export", "--from", traces(), "--format", form, *options).stdout


def lines(*options):
    return [json.loads(line) for line in export("ndjson", *options).splitlines()]


def messages(events):
    """For each event that receives a message, the place of the event that sends it."""
    def name(event):
        return event.get("conn"), event.get("ord")
    places = {(event["member"], event["epoch"], event["seq"]): place for place, event in enumerate(events)}
    sent = {name(event): places[event["member"], event["epoch"], event["sent"]] for event in events if event["event"] == "raft-message-transmitted"}
    return {place: sent[name(event)] for place, event in enumerate(events) if event["event"] == "raft-message-received" and name(event) in sent}


def spelled(duration):
    """The least and the most nanoseconds that a picture may mean by a rounded duration."""
    number, unit = duration.split()
    scale = {"ns": 1, "µs": 1e3, "ms": 1e6, "s": 1e9}[unit]
    error = 0.51 * scale / 10 ** len(number.partition(".")[2])
    return float(number) * scale - error, float(number) * scale + error


def compare_with_picture(member, write, parts):
    picture = visualizer("write", "--from", traces(), "--members", member, "--request", write["args"]["request"], "--width", "160").stdout
    rows = re.findall(r"^(\S.*?) +([\d.]+ (?:ns|µs|ms|s))(?: +█+)? *$", picture[picture.index("what the request waited for"):], re.M)
    found = [(part["name"], part["dur"]) for part in parts] + [("total", write["dur"])]
    assert [name for name, _ in found] == [name for name, _ in rows], f"Perfetto has {found}, and the picture {rows}"
    for (name, length), (_, text) in zip(found, rows):
        assert spelled(text)[0] <= length <= spelled(text)[1], f"`{name}` takes {length} ns in Perfetto, and {text} in the picture"


def perfetto():
    """Processes, tracks on which slices nest, a flow for each message, and the durations of the picture of a write."""
    visualizer("export", "--from", traces(), "--format", "perfetto", "-o", os.path.join(FOLDER, "perfetto.json"))
    events = json.loads(export("perfetto"))["traceEvents"]
    processes = {event["pid"]: event["args"]["name"] for event in events if event["name"] == "process_name"}
    tracks = {(event["pid"], event["tid"]): event["args"]["name"] for event in events if event["name"] == "thread_name"}
    slices = [{**event, "ts": round(event["ts"] * 1000), "dur": round(event["dur"] * 1000)} for event in events if event["ph"] == "X"]
    assert len(set(processes.values())) == 3, f"the processes are {processes}"
    for process in processes:
        names = {name for (owner, _), name in tracks.items() if owner == process}
        assert names >= {"role", "raft", "messages", "log", "store"}, f"the tracks are {names}"
    open_slices = collections.defaultdict(list)
    for one in sorted(slices, key=lambda one: (one["ts"], -one["dur"])):
        ends = open_slices[one["pid"], one["tid"]]
        ends[:] = [end for end in ends if end > one["ts"]] + [one["ts"] + one["dur"]]
        assert ends == sorted(ends, reverse=True), f"a slice overlaps another one on its track: {one}"
    starts = {one["bind_id"]: one for one in slices if one.get("flow_out")}
    flows = [(starts[one["bind_id"]], one) for one in slices if one.get("flow_in")]
    assert len(flows) == len(messages(lines())) > 30, f"{len(flows)} flows for {len(messages(lines()))} messages"
    for start, end in flows:
        assert start["name"].startswith(f"sends to {processes[end['pid']]}:") and start["ts"] <= end["ts"], f"a flow from {start} to {end}"
    writes = [place for place, one in enumerate(slices) if one["name"].startswith("put ") and "request" in one["args"]]
    assert len(writes) >= len(KEYS), f"there are {len(writes)} writes"
    for place in writes:
        end = next(later for later in range(place + 1, len(slices)) if slices[later]["args"])
        compare_with_picture(processes[slices[place]["pid"]], slices[place], slices[place + 1:end])
    return f"{len(slices)} slices, {len(flows)} flows, {len(writes)} writes equal to their pictures"


def shiviz():
    """The rules of ShiViz: each host counts from 1, and a clock is the maximum of its predecessor and of one event that it names."""
    expression, separator, *log = export("shiviz").split("\n")[:-1]
    events, pattern = lines(), re.compile(expression.replace("(?<", "(?P<"))
    assert separator == "" and len(log) == len(events), f"{len(log)} lines for {len(events)} events"
    clocks, parsed, senders = collections.defaultdict(list), [], messages(events)
    for place, line in enumerate(log):
        assert (match := pattern.fullmatch(line)), f"the regular expression does not match: {line}"
        host, clock = match["host"], json.loads(match["clock"])
        wanted = {**(clocks[host][-1] if clocks[host] else {}), host: len(clocks[host]) + 1}
        if place in senders:
            sender, sent = parsed[senders[place]]
            assert sent[sender] <= clock.get(sender, 0) <= len(clocks[sender]), f"this does not follow its sending: {line}"
            for other, count in clocks[sender][clock[sender] - 1].items():
                wanted[other] = max(count, wanted.get(other, 0))
        assert clock == wanted, f"the clock should be {wanted}: {line}"
        clocks[host].append(clock)
        parsed.append((host, clock))
    assert len(clocks) == 3 and max(event["epoch"] for event in events) == 2, f"the hosts are {list(clocks)}"
    return f"{len(log)} events, {len(senders)} messages"


def redact():
    """No format contains a key, a value or a hash. Everything else is unchanged, ranges cover the same keys, and all pictures are drawn."""
    for form in ("ndjson", "perfetto", "shiviz"):
        assert "SECRET" in export(form) and "SECRET" not in export(form, "--redact"), f"{form} should lose its secrets"
    numbers = collections.defaultdict(dict)
    pairs = list(zip(lines(), lines("--redact"), strict=True))
    # The two sides of a comparison are objects with values of their own.
    pairs += [(old.pop(side), new.pop(side)) for old, new in pairs if "wanted" in old for side in ("wanted", "actual")]
    for old, new in pairs:
        for field in old.keys() | new.keys():
            if field not in ("key", "range_end", "value", "hash") or old[field] in ("", "\\x00"):
                assert old[field] == new[field], f"{old} has become {new}"
                continue
            known = numbers[field.replace("range_end", "key")].setdefault(old[field], new[field])
            assert new[field] == known != old[field] and known.isdigit(), f"{old} has become {new}"
    keys = [number for _, number in sorted(numbers["key"].items())]
    assert keys == sorted(set(keys)) and len(keys) > len(KEYS) and numbers["hash"], f"the keys in their order are {keys}"
    path = os.path.join(FOLDER, "redacted.ndjson")
    export("ndjson", "--redact", "-o", path)
    for picture in ("election", "replication", "timeline", "write", "read", "mvcc", "replay"):
        assert "SECRET" not in visualizer(picture, "--from", path).stdout, f"`{picture}` shows a secret"
    return f"{len(keys)} keys and {len(numbers['value'])} values"


if __name__ == "__main__":
    results.run_all([perfetto, shiviz, redact])
    results.finish()
