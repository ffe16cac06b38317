"""test_expensive_requests.py: no request may keep Raft waiting.

    python3 test_expensive_requests.py                       our server, with a tenth of the keys
    python3 test_expensive_requests.py --full                with up to 2.5 million keys
    python3 test_expensive_requests.py --kind real ROW...    the same requests to etcd; only these rows

Three members share the machine. One client sends an expensive request, for which all of them, or the one that serves
it, have to work for seconds. Another client continues to put a small key:

    expensive   request ......................................... response
    small       put . put . put . put . put . put . put . put . put .
                    |-----| how long did it wait?

The leader must stay the same, and a third client must get its answers from /livez and /metrics. The small puts wait only
for an expensive write, never for a read. Our server also writes a log line for each turn of its event loop that takes
longer than 50 ms. With --full, no turn may use a processor for that long. Otherwise these lines are only printed.
"""
import argparse
import base64
import http.client
import json
import os
import tempfile
import threading
import time

import grpc

from harness import members, results
from harness.api import METHODS, pb
from harness.members import Cluster

#: How long another client's put may take, in seconds. Entries are applied in order, so it has to wait for an expensive one.
PATIENCE = 1
WRITE_PATIENCE = 5
SLOW = "--experimental-warning-apply-duration=50ms"


class SmallPuts(threading.Thread):
    """Puts one key after the other until `finish` is called, and measures how long each one takes."""

    def __init__(self, member):
        super().__init__(daemon=True)
        self.channel = member.direct_channel()
        self.times, self.errors, self.stopped = [], [], False

    def run(self):
        put = self.channel.unary_unary(METHODS["Put"].path)
        request = pb.PutRequest(key=b"small", value=b"1").SerializeToString()
        while not self.stopped:
            begin = time.monotonic()
            try:
                put(request, timeout=60)
            except grpc.RpcError as error:
                self.errors.append(error.details())
            self.times.append(time.monotonic() - begin)
            time.sleep(0.002)

    def finish(self):
        self.stopped = True
        self.join()
        self.channel.close()


class Probes(threading.Thread):
    """Asks for /livez and /metrics on new connections until `finish` is called, which returns the longest wait."""

    def __init__(self, member):
        super().__init__(daemon=True)
        self.port, self.longest, self.failures, self.stopped = member.client_port, 0, [], False

    def run(self):
        while not self.stopped:
            for path in ("/livez", "/metrics"):
                begin = time.monotonic()
                connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=60)
                connection.request("GET", path)
                reply = connection.getresponse()
                reply.read()
                connection.close()
                self.longest = max(self.longest, time.monotonic() - begin)
                if reply.status != 200:
                    self.failures.append(f"{path}: {reply.status}")
            time.sleep(0.05)

    def finish(self):
        self.stopped = True
        self.join()
        return self.longest


class Row:
    """One expensive request, and what happened meanwhile."""

    def __init__(self, cluster, name, patience):
        self.cluster, self.name, self.patience = cluster, name, patience

    def __enter__(self):
        self.leader = self.cluster.leader()
        self.term = self.leader.status().raftTerm
        self.small = SmallPuts(self.leader)
        self.small.start()
        self.probes = Probes(self.leader)
        self.probes.start()
        time.sleep(0.3)
        self.begin = time.monotonic()
        return self

    def __exit__(self, kind, *_):
        seconds = time.monotonic() - self.begin
        self.small.finish()
        probe, errors = self.probes.finish(), self.small.errors + self.probes.failures
        if kind:
            return
        term = self.cluster.leader().status().raftTerm
        longest = max(self.small.times)
        results.check(
            term == self.term and longest <= self.patience and not errors,
            f"{self.name}: {seconds:.1f} s; {'the leader stayed' if term == self.term else 'ANOTHER LEADER'}; {len(self.small.times)} small puts, "
            f"the slowest took {1000 * longest:.0f} ms, the slowest probe {1000 * probe:.0f} ms{'; ' + errors[0] if errors else ''}")


def call(member, name, request, timeout=300):
    with member.direct_channel() as channel:
        raw = channel.unary_unary(METHODS[name].path)(request.SerializeToString(), timeout=timeout)
    return METHODS[name].response.FromString(raw)


def value_of(number):
    return b"%016d" % (number * 7919 % 1_000_003)


def check_keys(member, prefix, count, lease=0):
    """The member has as many keys as `fill` has written, and the last 1,000 of them are unchanged."""
    first = max(0, count - 1000)
    assert call(member, "Range", pb.RangeRequest(**everything(prefix, count_only=True))).count == count, f"the number of keys {prefix}"
    pairs = call(member, "Range", pb.RangeRequest(**everything(prefix) | {"key": prefix + b"%08d" % first})).kvs
    expected = [(prefix + b"%08d" % number, value_of(number), lease) for number in range(first, count)]
    assert [(pair.key, pair.value, pair.lease) for pair in pairs] == expected, f"the keys {prefix} have changed"


def add_bystanders(member):
    """Keys with a lease of their own, which no request may touch."""
    call(member, "LeaseGrant", pb.LeaseGrantRequest(ID=999, TTL=100_000))
    fill(member, b"bystander/", 100, lease=999)


def check_bystanders(member):
    check_keys(member, b"bystander/", 100, lease=999)


def fill(member, prefix, count, batch=100, lease=0):
    """Puts `count` keys, `batch` in each transaction, and many transactions at once."""
    with member.direct_channel() as channel:
        put, running = channel.unary_unary(METHODS["Txn"].path), []
        for start in range(0, count, batch):
            puts = [pb.RequestOp(request_put=pb.PutRequest(key=prefix + b"%08d" % number, value=value_of(number), lease=lease))
                    for number in range(start, min(start + batch, count))]
            running.append(put.future(pb.TxnRequest(success=puts).SerializeToString(), timeout=120))
            if len(running) == 64:
                for one in running:
                    one.result()
                running = []
        for one in running:
            one.result()


def everything(prefix, **fields):
    return dict(key=prefix, range_end=prefix[:-1] + bytes([prefix[-1] + 1]), **fields)


def sorted_ranges(cluster, row, scale, with_put):
    leader = cluster.leader()
    fill(leader, b"sort/", 100_000 // scale)
    ranges = [pb.RequestOp(request_range=pb.RangeRequest(**everything(b"sort/", limit=1, sort_order=1, sort_target=4)))] * 127
    puts = [pb.RequestOp(request_put=pb.PutRequest(key=b"one"))] if with_put else []
    with row:
        reply = call(leader, "Txn", pb.TxnRequest(success=ranges + puts))
        assert len(reply.responses) == 127 + len(puts) and reply.responses[126].response_range.count == 100_000 // scale


def ranges_and_put(cluster, row, scale):
    sorted_ranges(cluster, row, scale, True)


def ranges(cluster, row, scale):
    sorted_ranges(cluster, row, scale, False)


def post(member, path, body):
    connection = http.client.HTTPConnection("127.0.0.1", member.client_port, timeout=300)
    connection.request("POST", path, body)
    reply = connection.getresponse().read()
    connection.close()
    return reply


def at_once(count, body):
    threads = [threading.Thread(target=body) for _ in range(count)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()


def nested(size):
    text = json.dumps({"request_put": {"key": "YQ==", "value": base64.b64encode(bytes(size)).decode()}})
    for _ in range(140):
        text = '{"request_txn":{"success":[%s]}}' % text
    return '{"success":[%s]}' % text


def small_json(cluster, row, scale):
    body = nested(44_000)
    with row:
        at_once(50, lambda: post(cluster.leader(), "/v3/kv/txn", body))


def large_json(cluster, row, scale):
    body = nested(2_100_000)
    with row:
        at_once(20, lambda: post(cluster.leader(), "/v3/kv/txn", body))


def deletion(cluster, row, scale):
    leader = cluster.leader()
    fill(leader, b"delete/", 1_500_000 // scale)
    with row:
        assert call(leader, "DeleteRange", pb.DeleteRangeRequest(**everything(b"delete/"))).deleted == 1_500_000 // scale
    check_keys(cluster.followers()[0], b"delete/", 0)


def revocation(cluster, row, scale):
    leader = cluster.leader()
    call(leader, "LeaseGrant", pb.LeaseGrantRequest(ID=7, TTL=100_000))
    fill(leader, b"lease/", 500_000 // scale, lease=7)
    with row:
        call(leader, "LeaseRevoke", pb.LeaseRevokeRequest(ID=7))
    check_keys(cluster.followers()[0], b"lease/", 0)


def snapshot(cluster, row, scale):
    """A follower that was down receives the whole database. While it reads it, another follower is down, so it is needed for each
    write."""
    leader, (first, second) = cluster.leader(), cluster.followers()
    first.stop()
    # The leader keeps the last 5,000 entries.
    fill(leader, b"snapshot/", 2_500_000 // scale, batch=100 // scale)
    first.spawn()
    members.wait_for(lambda: "sent database snapshot" in leader.tail(100), "the snapshot")
    with row:
        second.pause()
        goal, slowest = leader.status().raftAppliedIndex, 0
        while True:
            begin = time.monotonic()
            applied = first.ask("Status").raftAppliedIndex
            slowest = max(slowest, time.monotonic() - begin)
            if applied >= goal:
                break
            time.sleep(0.01)
        print(f"      the follower was silent for {1000 * slowest:.0f} ms", flush=True)
    second.resume()
    check_keys(first, b"snapshot/", 2_500_000 // scale)


def large_event(cluster, row, scale):
    """A watcher of the gateway receives 100 previous and 100 new values in one event."""
    leader, count, value = cluster.leader(), 100, bytes(1_000_000 // scale)
    for number in range(count):
        call(leader, "Put", pb.PutRequest(key=b"event/%d" % number, value=value))
    connection = http.client.HTTPConnection("127.0.0.1", leader.client_port, timeout=300)
    encode = lambda text: base64.b64encode(text).decode()
    connection.request("POST", "/v3/watch", json.dumps({"create_request": {
        "key": encode(b"event/"), "range_end": encode(b"event0"), "prev_kv": True}}))
    lines = connection.getresponse()
    lines.readline()
    with row:
        call(leader, "DeleteRange", pb.DeleteRangeRequest(key=b"event/", range_end=b"event0"))
        assert len(json.loads(lines.readline())["result"]["events"]) == count
    connection.close()


def locks(cluster, row, scale):
    """Thousands of clients wait for one lock. Another client counts as many keys."""
    leader, count = cluster.leader(), 8_000 // scale
    fill(leader, b"count/", count)
    with leader.direct_channel() as channel:
        begin = lambda name, request: channel.unary_unary(METHODS[name].path).future(request.SerializeToString(), timeout=300)
        leases = [begin("LeaseGrant", pb.LeaseGrantRequest(TTL=600, ID=1000 + number)) for number in range(count)]
        for one in leases:
            one.result()
        with row:
            waiting = [begin("Lock", pb.LockRequest(name=b"lock", lease=1000 + number)) for number in range(count)]
            start = time.monotonic()
            assert call(leader, "Range", pb.RangeRequest(**everything(b"count/", count_only=True))).count == count
            print(f"      counting {count} keys took {time.monotonic() - start:.2f} s", flush=True)
        for one in waiting:
            one.cancel()


def milliseconds(duration):
    """Reads `1.2s` or `31.5ms`."""
    return float(duration[:-2]) if duration.endswith("ms") else 1000 * float(duration[:-1]) if duration[-2] not in "nµ" else 0


ROWS = [ranges_and_put, ranges, small_json, large_json, deletion, revocation, large_event, locks, snapshot]


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--full", action="store_true")
    parser.add_argument("--traced", action="store_true", default="ETCD_TEST_SANITIZE" in os.environ)
    parser.add_argument("--kind", default="ours")
    parser.add_argument("rows", nargs="*")
    options = parser.parse_args()
    flags = ["--quota-backend-bytes=8000000000", "--snapshot-count=10000", "--max-txn-ops=200"] + ([SLOW] if options.kind == "ours" else [])
    # With a thread sanitizer, this shows that a job shares nothing with the event loop, not even the trace.
    traces = tempfile.TemporaryDirectory()
    flags += [f"--trace-dir={traces.name}"] if options.traced else []
    cluster = Cluster([options.kind] * 3, flags=flags).start()
    try:
        add_bystanders(cluster.leader())
        for row in ROWS:
            if not options.rows or row.__name__ in options.rows:
                patience = WRITE_PATIENCE if row in (deletion, revocation) else PATIENCE
                row(cluster, Row(cluster, row.__name__.replace("_", " "), patience), 1 if options.full else 10)
                check_bystanders(cluster.leader())
        for member in cluster.members if options.kind == "ours" else []:
            slow = [json.loads(line) for line in member.tail(100_000).splitlines() if '"raft-waited":true' in line]
            words = ", ".join(f"{line['took']} ({line['processor-time']}) {' '.join(line['commands'])}" for line in slow[:20])
            print(f"      {member.name}: {len(slow)} turns longer than 50 ms (with processor time): {words}")
            if options.full and not options.traced:
                longest = max((milliseconds(line["processor-time"]) for line in slow), default=0)
                results.check(longest <= 50, f"{member.name}: no turn has used a processor for more than 50 ms")
    finally:
        cluster.close()
    results.finish()


if __name__ == "__main__":
    main()
