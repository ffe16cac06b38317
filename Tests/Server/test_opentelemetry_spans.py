"""test_opentelemetry_spans.py: an OpenTelemetry collector sees where the time of a request went, and clients can follow a member's trace.

    python3 test_opentelemetry_spans.py    all scenarios below
    ETCD_OURS=PROGRAM                 the server to test

The collector is a gRPC server in this script. It decodes the spans with the official definition of the format. One
follower has a slow disk, so we know how long its span must be at least. The same rules must reject spans in which one
mistake is planted (PLANTS).
"""
import dataclasses
import json
import os
import re
import subprocess
import threading
import time
import urllib.error
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import grpc
from opentelemetry.proto.collector.trace.v1 import trace_service_pb2 as otlp
from opentelemetry.proto.trace.v1 import trace_pb2

from harness import results
from harness.api import METHODS, pb
from harness.members import STEADY, Cluster, wait_for
from harness.servers import PROGRAMS, Server, free_ports
from fault_injection import begin, heal

TRACE, CLIENT = "0af7651916cd43dd8448eb211c80319c", "b7ad6b7169203331"
#: How much longer each sync of the slow disk takes, in seconds.
SLOW = 1.0
PUT = "etcdserverpb.KV/Put"


@dataclasses.dataclass
class Span:
    trace: str
    id: str
    parent: str
    name: str
    kind: int
    start: float
    end: float
    error: str
    attributes: dict
    process: dict

    @property
    def member(self):
        return self.attributes.get("etcd.member")

    @property
    def duration(self):
        return self.end - self.start


def values(attributes):
    return {one.key: getattr(one.value, one.value.WhichOneof("value")) for one in attributes}


class Collector:
    """Receives spans. It replies only while `replies` is set."""

    def __init__(self):
        self.spans, self.replies = [], threading.Event()
        self.replies.set()
        self.server = grpc.server(ThreadPoolExecutor(4))
        method = grpc.unary_unary_rpc_method_handler(
            self.export, otlp.ExportTraceServiceRequest.FromString, otlp.ExportTraceServiceResponse.SerializeToString)
        self.server.add_generic_rpc_handlers([
            grpc.method_handlers_generic_handler("opentelemetry.proto.collector.trace.v1.TraceService", {"Export": method})])
        self.port = self.server.add_insecure_port("127.0.0.1:0")
        self.server.start()

    def export(self, request, _):
        self.replies.wait()
        for process in request.resource_spans:
            for scope in process.scope_spans:
                for span in scope.spans:
                    assert len(span.trace_id) == 16 and len(span.span_id) == 8, "an ID has the wrong length"
                    failed = span.status.code == trace_pb2.Status.STATUS_CODE_ERROR
                    self.spans.append(Span(
                        span.trace_id.hex(), span.span_id.hex(), span.parent_span_id.hex(), span.name, span.kind,
                        span.start_time_unix_nano / 1e9, span.end_time_unix_nano / 1e9, span.status.message if failed else "",
                        values(span.attributes), values(process.resource.attributes)))
        return otlp.ExportTraceServiceResponse()

    def take(self, name, count=1):
        """Waits for this number of spans with this name, and returns all spans. The collector forgets them."""
        wait_for(lambda: sum(span.name == name for span in self.spans) >= count, f"{count} spans {name}")
        spans, self.spans = self.spans, []
        return spans


def flags(collector, *more):
    return ["--experimental-enable-distributed-tracing", f"--experimental-distributed-tracing-address=127.0.0.1:{collector.port}", *more]


def ask(server, name, request, *headers):
    """Makes a call with these header fields. Returns the times before and after it."""
    with server.channel() as channel:
        grpc.channel_ready_future(channel).result(timeout=10)
        start = time.time()
        try:
            channel.unary_unary(METHODS[name].path)(request.SerializeToString(), timeout=10, metadata=[("traceparent", each) for each in headers])
        except grpc.RpcError:
            pass
        return start, time.time()


def sampled(trace=TRACE):
    return f"00-{trace}-{CLIENT}-01"


# ---- A put through three members --------------------------------------------------------------------------

def judge(spans, leader, followers, slow, start, end):
    """The rules for the spans of a put that `leader` has received between two times. The disk of `slow` is slow."""
    names = {span.id: span.name for span in spans} | {CLIENT: "the client"}
    tree = sorted((span.name, span.member, names.get(span.parent)) for span in spans)
    wanted = sorted([(PUT, leader, "the client"), ("raft.commit", leader, PUT), ("apply", leader, PUT), ("wal.sync", leader, "raft.commit")]
                    + [("raft.replicate", follower, "raft.commit") for follower in followers])
    assert tree == wanted, f"the spans are {tree} instead of {wanted}"
    assert {span.trace for span in spans} == {TRACE}, "not all spans have the ID of the client's trace"
    assert len({span.id for span in spans}) == len(spans), "two spans have the same ID"
    one = {span.name: span for span in spans if span.member != slow}
    put, commit, apply, late = one[PUT], one["raft.commit"], one["apply"], next(span for span in spans if span.member == slow)
    for span in spans:
        assert put.start <= span.start <= span.end and not span.error, f"wrong times or an error: {span}"
    assert start <= put.start and put.end <= end, f"the server reports {put.start} to {put.end}, the client {start} to {end}"
    assert commit.end == apply.start and apply.end <= put.end, "a put is committed, then applied, then answered"
    assert one["raft.replicate"].end <= commit.end, "an entry is committed when the second member has it"
    assert late.duration >= SLOW > put.duration, f"the slow disk took {late.duration:.3f} s, and the put {put.duration:.3f} s"


def change(name, **fields):
    """A planted mistake: spans with this name have other fields."""
    return lambda spans: [dataclasses.replace(span, **{key: value(span, spans) for key, value in fields.items()})
                          if span.name == name else span for span in spans]


PLANTS = {
    "a wrong parent": change("wal.sync", parent=lambda span, spans: next(other.id for other in spans if other.name == PUT)),
    "a wrong member": change("apply", attributes=lambda span, spans: {"etcd.member": "m9"}),
    "another trace": change("apply", trace=lambda span, spans: "1" * 32),
    "a missing follower": lambda spans: [span for span in spans if span is not next(each for each in spans if each.name == "raft.replicate")],
    "a follower that is too fast": change("raft.replicate", end=lambda span, spans: span.start + 0.001),
    "a put that begins too early": change(PUT, start=lambda span, spans: span.start - 1),
    "an end before the beginning": change("wal.sync", end=lambda span, spans: span.start - 0.001),
}


def three_members(cluster, collector):
    leader, (fast, slow) = cluster.leader(), cluster.followers()
    begin(slow, "slow-disk", milliseconds=int(1000 * SLOW))
    times = ask(leader, "Put", pb.PutRequest(key=b"color", value=b"blue"), sampled())
    spans = collector.take(PUT)
    heal(slow)
    arguments = (leader.name, [fast.name, slow.name], slow.name, *times)
    judge(spans, *arguments)
    for name, plant in PLANTS.items():
        try:
            judge(plant(spans), *arguments)
        except AssertionError:
            continue
        raise AssertionError(f"the rules accept {name}")
    for member in cluster.members:
        for folder, _, files in os.walk(member.directory):
            for file in files:
                with open(os.path.join(folder, file), "rb") as data:
                    text = data.read(1 << 20)
                assert b"color" in text or not file.endswith("0.wal"), f"{file} does not contain the put"
                assert bytes.fromhex(TRACE) not in text and TRACE.encode() not in text, f"{file} contains the ID of the trace"
    return f"{len(spans)} spans; {len(PLANTS)} planted mistakes were noticed"


def on_a_follower(cluster, collector):
    """A follower reports the time until the leader has sent its request back as an entry."""
    follower = cluster.followers()[0]
    ask(follower, "Put", pb.PutRequest(key=b"color", value=b"red"), sampled())
    spans = collector.take(PUT)
    one = {span.name: span for span in spans}
    assert set(one) == {PUT, "raft.commit", "raft.forward", "wal.sync", "apply"}, f"the spans are {set(one)}"
    assert {span.member for span in spans} == {follower.name}, "another member reports"
    assert one["raft.forward"].parent == one["raft.commit"].id and one["raft.forward"].end <= one["wal.sync"].end, "wrong order"


def reads_and_errors(cluster, collector):
    leader = cluster.leader()
    ask(leader, "Range", pb.RangeRequest(key=b"color"), sampled())
    read = {span.name: span for span in collector.take("etcdserverpb.KV/Range")}
    assert read["raft.read_index"].parent == read["etcdserverpb.KV/Range"].id, f"the spans are {set(read)}"
    ask(leader, "Put", pb.PutRequest(), sampled())
    failed, = collector.take(PUT)
    assert (failed.error, failed.attributes["rpc.grpc.status_code"]) == ("", 3), f"{failed}"


def who_decides(cluster, collector):
    """Only valid fields of a sampled trace have an effect."""
    leader, last = cluster.leader(), "f" * 32
    for field in ["", "00", f"00-{TRACE}-{CLIENT}-00", f"00-{'0' * 32}-{CLIENT}-01", f"00-{TRACE}-{'0' * 16}-01", f"ff-{TRACE}-{CLIENT}-01",
                  f"00-{TRACE.upper()}-{CLIENT}-01", f"00-{TRACE}-{CLIENT}-01-1", f"00-{TRACE}-{CLIENT}-0", f"01-{TRACE}-{CLIENT}-011", "0" * 9000]:
        ask(leader, "Put", pb.PutRequest(key=b"a"), field)
    ask(leader, "Put", pb.PutRequest(key=b"a"))
    ask(leader, "Put", pb.PutRequest(key=b"a"), f"01-{last}-{CLIENT}-03-later")
    assert {span.trace for span in collector.take(PUT)} == {last}, "a request was traced without a valid field"


# ---- One server -------------------------------------------------------------------------------------------

def same_as_etcd(collector):
    """The span of a whole request is the same as that of etcd, which has more attributes."""
    found = []
    for kind in ("real", "ours"):
        server = Server(kind, flags=flags(collector, "--experimental-distributed-tracing-service-name=db",
                                          "--experimental-distributed-tracing-instance-id=db-1")).start()
        # An accepted put, one without a key, and one during an alarm. Only the last one is an error of the server.
        for name, request in (("Put", pb.PutRequest(key=b"a")), ("Put", pb.PutRequest()),
                              ("Alarm", pb.AlarmRequest(action=1, memberID=1, alarm=2)), ("Put", pb.PutRequest(key=b"a"))):
            ask(server, name, request, sampled())
        spans = collector.take(PUT, 3)
        server.stop()
        found.append([(span.name, span.kind, span.trace, span.parent, span.error, span.process,
                       {key: value for key, value in span.attributes.items() if key.startswith("rpc.")})
                      for span in spans if span.name == PUT])
    assert [span[4] for span in found[0]] == ["", "", "etcdserver: corrupt cluster"], f"the errors of etcd are {found[0]}"
    assert found[0] == found[1], f"etcd reports {found[0]}, ours {found[1]}"


def sampling(collector):
    """The server decides for clients that do not. Half of a million means every second request."""
    server = Server("ours", flags=flags(collector, "--experimental-distributed-tracing-sampling-rate=500000")).start()
    with server.channel() as channel:
        for _ in range(200):
            channel.unary_unary(METHODS["Put"].path)(pb.PutRequest(key=b"a").SerializeToString(), timeout=10)
    server.stop()
    spans = [span for span in collector.take(PUT) if span.name == PUT]
    assert 50 < len(spans) < 150, f"{len(spans)} of 200 requests were traced"
    assert len({span.trace for span in spans}) == len(spans) and not any(span.parent for span in spans), "each request is a trace of its own"


def slow_collector(collector):
    """A collector that does not reply delays no request, and the server does not collect spans forever."""
    server = Server("ours", flags=flags(collector, "--experimental-distributed-tracing-sampling-rate=1000000")).start()
    memory = lambda: int(subprocess.check_output(["ps", "-o", "rss=", "-p", str(server.pid)])) / 1024

    def load(batches):
        """Sends batches of 100 puts, and returns the duration of the slowest one."""
        longest = 0
        with server.channel() as channel:
            put = channel.unary_unary(METHODS["Put"].path)
            for _ in range(batches):
                start = time.monotonic()
                for one in [put.future(pb.PutRequest(key=b"a").SerializeToString(), timeout=10) for _ in range(100)]:
                    one.result()
                longest = max(longest, time.monotonic() - start)
        return longest

    usual = load(10)
    collector.replies.clear()
    load(15)
    before = memory()
    longest = load(15)
    growth = memory() - before
    collector.replies.set()
    assert longest < 5 * usual + 2, f"100 puts took {longest:.1f} s, and {usual:.1f} s before"
    assert growth < 10, f"the server needs {growth:.1f} MB more after 1,500 traced requests"
    lost = wait_for(lambda: re.search(r'exporting spans again.*"lost":(\d+)', server.tail(1000)), "the number of lost spans")[1]
    assert int(lost) > 1000, f"only {lost} spans were lost"
    server.stop()
    return f"{growth:.1f} MB, {lost} lost spans"


def missing_collector(_):
    port, = free_ports(1)
    server = Server("ours", flags=["--enable-distributed-tracing", f"--distributed-tracing-address=127.0.0.1:{port}"]).start()
    ask(server, "Put", pb.PutRequest(key=b"a"), sampled())
    wait_for(lambda: "cannot export the spans" in server.tail(), "a warning in the log")
    start = time.monotonic()
    server.stop()
    assert time.monotonic() - start < 4, "the server waits for the collector"


# ---- /debug/trace -----------------------------------------------------------------------------------------

def trace_page(_):
    """A client receives events while they happen. Without the flag there is no such page, and other machines cannot read it."""
    server = Server("ours", flags=["--enable-trace-page"]).start()
    url = f"http://{server.address}/debug/trace"
    with urllib.request.urlopen(url, timeout=10) as one, urllib.request.urlopen(url, timeout=10) as two:
        ask(server, "Put", pb.PutRequest(key=b"color"))
        for reply in (one, two):
            events, names = [], []
            while "request-completed" not in names or "put" not in [event.get("method") for event in events]:
                events.append(json.loads(reply.readline()))
                names.append(events[-1]["event"])
            assert names[0] == "gap" and events[0]["first"] == 1, "the events before the request are not reported as missing"
            numbers = [event["seq"] for event in events]
            assert numbers == list(range(numbers[0], numbers[0] + len(numbers))), f"the events {numbers} have gaps"
    try:
        urllib.request.urlopen(urllib.request.Request(url, headers={"Origin": "http://a.example"}), timeout=10)
        raise AssertionError("a web site can read the trace")
    except urllib.error.HTTPError as error:
        assert error.code == 403, f"{error}"
    # A client that reads nothing, while the server stops.
    with urllib.request.urlopen(url, timeout=10):
        start = time.monotonic()
        server.stop()
        assert time.monotonic() - start < 4, "the server waits for a reader of the trace"
    plain = Server("ours").start()
    try:
        urllib.request.urlopen(f"http://{plain.address}/debug/trace", timeout=10)
        raise AssertionError("the page exists without the flag")
    except urllib.error.HTTPError as error:
        assert error.code == 404, f"{error}"
    plain.stop()
    for listening in ("--listen-client-urls=http://0.0.0.0:2379", "--listen-client-http-urls=http://0.0.0.0:2381"):
        for flag in ("--enable-trace-page", "--enable-fault-injection"):
            done = subprocess.run([PROGRAMS["ours"], flag, listening, "--advertise-client-urls=http://127.0.0.1:2379"],
                                  capture_output=True, text=True, timeout=60, cwd=os.path.dirname(server.log))
            assert done.returncode == 1 and "other machines can connect" in done.stderr, f"{flag} {listening}: {done.stderr}"


# ---- The run ----------------------------------------------------------------------------------------------

def main():
    together = [three_members, on_a_follower, reads_and_errors, who_decides]
    alone = [same_as_etcd, sampling, slow_collector, missing_collector, trace_page]
    collector = Collector()
    cluster = Cluster(["ours"] * 3, flags=["--enable-fault-injection", *STEADY, *flags(collector)]).start()
    for scenario in together:
        results.run(scenario, cluster, collector)
    cluster.close()
    for scenario in alone:
        results.run(scenario, collector)
    collector.server.stop(0)
    results.finish()


if __name__ == "__main__":
    main()
