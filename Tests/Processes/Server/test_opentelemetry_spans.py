"""test_opentelemetry_spans.py: tests the spans that a member exports, and its live trace at /debug/trace.

The OpenTelemetry collector is a gRPC server in this file, which decodes spans with the official protobuf definitions.
One follower has a slow disk, so we know the minimum duration of its span. To test the checks themselves, we also run
them on spans with one deliberate mistake (MISTAKES).
"""

import dataclasses
import json
import re
import subprocess
import threading
import time
import urllib.error
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import grpc
import pytest

from harness.api import METHODS, pb
from harness.faults.injection import begin, heal
from harness.members import STEADY, Cluster, wait_for
from harness.servers import Server, at_end, free_ports

pytestmark = pytest.mark.programs

TRACE_ID = "0af7651916cd43dd8448eb211c80319c"
CLIENT_SPAN_ID = "b7ad6b7169203331"
#: The latency that the slow disk adds to each fsync, in seconds.
FSYNC_DELAY = 1.0
PUT = "etcdserverpb.KV/Put"
#: A gRPC status code.
INVALID_ARGUMENT = 3


@dataclasses.dataclass
class Span:
    """An exported span. IDs are in hex, times are Unix seconds, and `process` holds the resource attributes."""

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


def attribute_dict(attributes):
    return {pair.key: getattr(pair.value, pair.value.WhichOneof("value")) for pair in attributes}


class Collector:
    """Receives spans. It replies only while `replies` is set."""

    def __init__(self):
        from opentelemetry.proto.collector.trace.v1 import trace_service_pb2 as otlp

        self.spans = []
        self.replies = threading.Event()
        self.replies.set()
        self.server = grpc.server(ThreadPoolExecutor(4))
        method = grpc.unary_unary_rpc_method_handler(self.export, otlp.ExportTraceServiceRequest.FromString)
        self.server.add_generic_rpc_handlers(
            [
                grpc.method_handlers_generic_handler(
                    "opentelemetry.proto.collector.trace.v1.TraceService", {"Export": method}
                )
            ]
        )
        self.port = self.server.add_insecure_port("127.0.0.1:0")
        self.server.start()
        at_end(self.server.stop, 0)
        at_end(self.replies.set)

    def export(self, request, _):
        self.replies.wait()
        for process in request.resource_spans:
            for scope in process.scope_spans:
                for span in scope.spans:
                    failed = span.status.code == span.status.STATUS_CODE_ERROR
                    self.spans.append(
                        Span(
                            span.trace_id.hex(),
                            span.span_id.hex(),
                            span.parent_span_id.hex(),
                            span.name,
                            span.kind,
                            span.start_time_unix_nano / 1e9,
                            span.end_time_unix_nano / 1e9,
                            span.status.message if failed else "",
                            attribute_dict(span.attributes),
                            attribute_dict(process.resource.attributes),
                        )
                    )
        return b""  # an empty ExportTraceServiceResponse

    def take(self, name, count=1):
        """Waits for `count` spans called `name`, then removes and returns all collected spans."""
        wait_for(lambda: sum(span.name == name for span in self.spans) >= count, f"{count} spans {name}")
        spans = self.spans
        self.spans = []
        assert all(len(span.trace) == 32 and len(span.id) == 16 for span in spans), "an ID has the wrong length"
        return spans


def tracing_flags(collector, *more):
    return [
        "--experimental-enable-distributed-tracing",
        f"--experimental-distributed-tracing-address=127.0.0.1:{collector.port}",
        *more,
    ]


def ask(server, name, request, *headers):
    """Makes a call with these `traceparent` headers. Returns the times before and after it."""
    with server.channel() as channel:
        grpc.channel_ready_future(channel).result(timeout=10)
        start = time.time()
        try:
            channel.unary_unary(METHODS[name].path)(
                request.SerializeToString(), timeout=10, metadata=[("traceparent", each) for each in headers]
            )
        except grpc.RpcError:
            pass
        return start, time.time()


def sampled_header(trace=TRACE_ID):
    """A W3C `traceparent` header: the version, the trace ID, the parent span ID and the flags (01 means sampled)."""
    return f"00-{trace}-{CLIENT_SPAN_ID}-01"


# ---- Three members ----------------------------------------------------------------------------------------


@pytest.fixture(scope="module")
def traced():
    """A cluster, and the collector of its spans."""
    collector = Collector()
    return Cluster(
        ["ours"] * 3, flags=["--enable-fault-injection", *STEADY, *tracing_flags(collector)]
    ).start(), collector


def check_put_spans(spans, leader, followers, slow, start, end):
    """Checks the spans of a put that `leader` served between `start` and `end`. `slow` has the slow disk."""
    # First the shape of the tree, as a (name, member, parent's name) tuple for each span.
    names = {span.id: span.name for span in spans} | {CLIENT_SPAN_ID: "the client"}
    tree = sorted((span.name, span.member, names.get(span.parent)) for span in spans)
    expected = sorted(
        [
            (PUT, leader, "the client"),
            ("raft.commit", leader, PUT),
            ("apply", leader, PUT),
            ("wal.sync", leader, "raft.commit"),
        ]
        + [("raft.replicate", follower, "raft.commit") for follower in followers]
    )
    assert tree == expected, f"the spans are {tree} instead of {expected}"
    assert {span.trace for span in spans} == {TRACE_ID}, "not all spans have the ID of the client's trace"
    assert len({span.id for span in spans}) == len(spans), "two spans have the same ID"

    # Then the times. The leader and the fast follower form a quorum, so the put must not wait for the slow one.
    by_name = {span.name: span for span in spans if span.member != slow}
    put = by_name[PUT]
    commit = by_name["raft.commit"]
    apply = by_name["apply"]
    slow_replication = next(span for span in spans if span.member == slow)
    for span in spans:
        assert put.start <= span.start <= span.end and not span.error, f"wrong times or an error: {span}"
    assert start <= put.start and put.end <= end, (
        f"the server reports {put.start} to {put.end}, the client {start} to {end}"
    )
    assert commit.end == apply.start and apply.end <= put.end, "a put is committed, then applied, then answered"
    assert by_name["raft.replicate"].end <= commit.end, "an entry is committed when the second member has it"
    assert slow_replication.duration >= FSYNC_DELAY > put.duration, (
        f"the slow disk took {slow_replication.duration:.3f} s, and the put {put.duration:.3f} s"
    )


def replace_fields(name, **fields):
    """Returns a function that plants a mistake by replacing fields in the spans called `name`."""
    return lambda spans: [
        dataclasses.replace(span, **{key: value(span, spans) for key, value in fields.items()})
        if span.name == name
        else span
        for span in spans
    ]


MISTAKES = {
    "a wrong parent": replace_fields(
        "wal.sync", parent=lambda span, spans: next(other.id for other in spans if other.name == PUT)
    ),
    "a wrong member": replace_fields("apply", attributes=lambda span, spans: {"etcd.member": "m9"}),
    "another trace": replace_fields("apply", trace=lambda span, spans: "1" * 32),
    "a missing follower": lambda spans: [
        span for span in spans if span is not next(each for each in spans if each.name == "raft.replicate")
    ],
    "a follower that is too fast": replace_fields("raft.replicate", end=lambda span, spans: span.start + 0.001),
    "a put that begins too early": replace_fields(PUT, start=lambda span, spans: span.start - 1),
    "an end before the beginning": replace_fields("wal.sync", end=lambda span, spans: span.start - 0.001),
}


@pytest.fixture(scope="module")
def traced_put(traced):
    """The arguments to `check_put_spans` for a put sent to the leader."""
    cluster, collector = traced
    leader = cluster.leader()
    fast, slow = cluster.followers()
    begin(slow, "slow-disk", milliseconds=int(1000 * FSYNC_DELAY))
    times = ask(leader, "Put", pb.PutRequest(key=b"color", value=b"blue"), sampled_header())
    spans = collector.take(PUT)
    heal(slow)
    return spans, leader.name, [fast.name, slow.name], slow.name, *times


def test_the_spans_of_a_put_show_each_member_and_the_slow_disk(traced_put):
    check_put_spans(*traced_put)


@pytest.mark.parametrize("mistake", MISTAKES)
def test_the_rules_reject_a_planted_mistake(traced_put, mistake):
    spans, *facts = traced_put
    planted = MISTAKES[mistake](spans)
    with pytest.raises(AssertionError):
        check_put_spans(planted, *facts)


def test_no_file_contains_the_id_of_the_trace(traced, traced_put):
    cluster, _ = traced
    for path in (path for member in cluster.members for path in Path(member.directory).rglob("*") if path.is_file()):
        with open(path, "rb") as file:
            text = file.read(1 << 20)
        assert b"color" in text or not path.name.endswith("0.wal"), f"{path} does not contain the put"
        assert bytes.fromhex(TRACE_ID) not in text and TRACE_ID.encode() not in text, path


def test_a_follower_reports_the_time_until_its_request_returns_as_an_entry(traced):
    cluster, collector = traced
    follower = cluster.followers()[0]
    ask(follower, "Put", pb.PutRequest(key=b"color", value=b"red"), sampled_header())
    spans = collector.take(PUT)
    by_name = {span.name: span for span in spans}
    assert set(by_name) == {PUT, "raft.commit", "raft.forward", "wal.sync", "apply"}, f"the spans are {set(by_name)}"
    assert {span.member for span in spans} == {follower.name}, "another member reports"
    assert (
        by_name["raft.forward"].parent == by_name["raft.commit"].id
        and by_name["raft.forward"].end <= by_name["wal.sync"].end
    ), "wrong order"


def test_a_read_has_a_span_for_its_read_index(traced):
    cluster, collector = traced
    ask(cluster.leader(), "Range", pb.RangeRequest(key=b"color"), sampled_header())
    read = {span.name: span for span in collector.take("etcdserverpb.KV/Range")}
    assert read["raft.read_index"].parent == read["etcdserverpb.KV/Range"].id, f"the spans are {set(read)}"


def test_an_invalid_request_is_not_an_error_of_the_server(traced):
    cluster, collector = traced
    ask(cluster.leader(), "Put", pb.PutRequest(), sampled_header())
    (failed,) = collector.take(PUT)
    assert (failed.error, failed.attributes["rpc.grpc.status_code"]) == ("", INVALID_ARGUMENT)


def test_only_a_valid_header_of_a_sampled_trace_has_an_effect(traced):
    cluster, collector = traced
    leader = cluster.leader()
    valid_trace_id = "f" * 32
    # None of these may start a trace. They're truncated, unsampled, have an all-zero ID, use the forbidden version ff
    # or uppercase hex, or have the wrong length.
    for header in [
        "",
        "00",
        f"00-{TRACE_ID}-{CLIENT_SPAN_ID}-00",
        f"00-{'0' * 32}-{CLIENT_SPAN_ID}-01",
        f"00-{TRACE_ID}-{'0' * 16}-01",
        f"ff-{TRACE_ID}-{CLIENT_SPAN_ID}-01",
        f"00-{TRACE_ID.upper()}-{CLIENT_SPAN_ID}-01",
        f"00-{TRACE_ID}-{CLIENT_SPAN_ID}-01-1",
        f"00-{TRACE_ID}-{CLIENT_SPAN_ID}-0",
        f"01-{TRACE_ID}-{CLIENT_SPAN_ID}-011",
        "0" * 9000,
    ]:
        ask(leader, "Put", pb.PutRequest(key=b"a"), header)
    ask(leader, "Put", pb.PutRequest(key=b"a"))
    # This one is valid, because a later version of the format may add flags and fields.
    ask(leader, "Put", pb.PutRequest(key=b"a"), f"01-{valid_trace_id}-{CLIENT_SPAN_ID}-03-later")
    assert {span.trace for span in collector.take(PUT)} == {valid_trace_id}, (
        "a request was traced without a valid field"
    )


# ---- One server -------------------------------------------------------------------------------------------


@pytest.fixture
def collector():
    return Collector()


@pytest.mark.etcd
def test_the_span_of_a_request_is_the_same_as_in_etcd(collector):
    """We only compare the `rpc.` attributes, because etcd has additional ones."""
    summaries = []
    for kind in ("real", "ours"):
        server = Server(
            kind,
            flags=tracing_flags(
                collector,
                "--experimental-distributed-tracing-service-name=db",
                "--experimental-distributed-tracing-instance-id=db-1",
            ),
        ).start()
        # An accepted put, one without a key, and one during an alarm. Only the last one is an error of the server.
        for name, request in (
            ("Put", pb.PutRequest(key=b"a")),
            ("Put", pb.PutRequest()),
            ("Alarm", pb.AlarmRequest(action="ACTIVATE", memberID=1, alarm="CORRUPT")),
            ("Put", pb.PutRequest(key=b"a")),
        ):
            ask(server, name, request, sampled_header())
        spans = collector.take(PUT, 3)
        server.stop()
        summaries.append(
            [
                (
                    span.name,
                    span.kind,
                    span.trace,
                    span.parent,
                    span.error,
                    span.process,
                    {key: value for key, value in span.attributes.items() if key.startswith("rpc.")},
                )
                for span in spans
                if span.name == PUT
            ]
        )
    # Index 4 is the span's error.
    assert [span[4] for span in summaries[0]] == ["", "", "etcdserver: corrupt cluster"], (
        f"the errors of etcd are {summaries[0]}"
    )
    assert summaries[0] == summaries[1]


def test_the_server_samples_for_clients_that_do_not_decide(collector):
    """The sampling rate is per million, so 500,000 samples half of the requests."""
    server = Server(
        "ours", flags=tracing_flags(collector, "--experimental-distributed-tracing-sampling-rate=500000")
    ).start()
    with server.channel() as channel:
        for _ in range(200):
            channel.unary_unary(METHODS["Put"].path)(pb.PutRequest(key=b"a").SerializeToString(), timeout=10)
    server.stop()
    spans = [span for span in collector.take(PUT) if span.name == PUT]
    assert 50 < len(spans) < 150, f"{len(spans)} of 200 requests were traced"
    assert len({span.trace for span in spans}) == len(spans) and not any(span.parent for span in spans), (
        "each request is a trace of its own"
    )


def test_a_silent_collector_delays_no_request_and_fills_no_memory(collector):
    server = Server(
        "ours", flags=tracing_flags(collector, "--experimental-distributed-tracing-sampling-rate=1000000")
    ).start()

    def resident_mb():
        return int(subprocess.check_output(["ps", "-o", "rss=", "-p", str(server.pid)])) / 1024

    def load(batches):
        """Sends batches of 100 puts, and returns the duration of the slowest one."""
        longest = 0
        with server.channel() as channel:
            put = channel.unary_unary(METHODS["Put"].path)
            for _ in range(batches):
                start = time.monotonic()
                for future in [put.future(pb.PutRequest(key=b"a").SerializeToString(), timeout=10) for _ in range(100)]:
                    future.result()
                longest = max(longest, time.monotonic() - start)
        return longest

    baseline = load(10)

    def find_in_log_under_load(pattern):
        load(1)
        return re.search(pattern, server.tail(1000))

    # Silence the collector, and fill the queue. No fixed number of puts does that, because the server only traces so
    # many requests between two exports, and a fast machine sends more.
    collector.replies.clear()
    wait_for(lambda: find_in_log_under_load("faster than the collector accepts"), "a full queue")
    before = resident_mb()
    longest = load(15)
    growth = resident_mb() - before
    collector.replies.set()
    assert longest < 5 * baseline + 2, f"100 puts took {longest:.1f} s, and {baseline:.1f} s before"
    assert growth < 10, f"the server needs {growth:.1f} MB more after 1,500 traced requests"
    lost = wait_for(lambda: find_in_log_under_load(r'exporting spans again.*"lost":(\d+)'), "the number of lost spans")
    assert int(lost[1]) > 0
    server.stop()


def test_a_missing_collector_is_logged_and_does_not_delay_the_shutdown():
    (port,) = free_ports(1)
    server = Server(
        "ours", flags=["--enable-distributed-tracing", f"--distributed-tracing-address=127.0.0.1:{port}"]
    ).start()
    ask(server, "Put", pb.PutRequest(key=b"a"), sampled_header())
    wait_for(lambda: "cannot export the spans" in server.tail(), "a warning in the log")
    start = time.monotonic()
    server.stop()
    assert time.monotonic() - start < 4, "the server waits for the collector"


# ---- /debug/trace -----------------------------------------------------------------------------------------


def test_each_reader_of_the_trace_page_receives_events_while_they_happen():
    server = Server("ours", flags=["--enable-trace-page"]).start()
    url = f"http://{server.address}/debug/trace"
    with urllib.request.urlopen(url, timeout=10) as one, urllib.request.urlopen(url, timeout=10) as two:
        ask(server, "Put", pb.PutRequest(key=b"color"))
        for reply in (one, two):
            events = []
            names = []
            while "request-completed" not in names or "put" not in [event.get("method") for event in events]:
                events.append(json.loads(reply.readline()))
                names.append(events[-1]["event"])
            assert names[0] == "gap" and events[0]["first"] == 1, (
                "the events before the request are not reported as missing"
            )
            numbers = [event["seq"] for event in events]
            assert numbers == list(range(numbers[0], numbers[0] + len(numbers))), f"the events {numbers} have gaps"


def test_a_reader_that_reads_nothing_does_not_delay_the_shutdown():
    server = Server("ours", flags=["--enable-trace-page"]).start()
    with urllib.request.urlopen(f"http://{server.address}/debug/trace", timeout=10):
        start = time.monotonic()
        server.stop()
        assert time.monotonic() - start < 4


def test_a_web_site_cannot_read_the_trace_page():
    server = Server("ours", flags=["--enable-trace-page"]).start()
    with pytest.raises(urllib.error.HTTPError, match="Error 403"):
        urllib.request.urlopen(
            urllib.request.Request(f"http://{server.address}/debug/trace", headers={"Origin": "http://a.example"}),
            timeout=10,
        )


def test_there_is_no_trace_page_without_the_flag(server):
    with pytest.raises(urllib.error.HTTPError, match="Error 404"):
        urllib.request.urlopen(f"http://{server.address}/debug/trace", timeout=10)


@pytest.mark.parametrize(
    "listening", ["--listen-client-urls=http://0.0.0.0:2379", "--listen-client-http-urls=http://0.0.0.0:2381"]
)
@pytest.mark.parametrize("flag", ["--enable-trace-page", "--enable-fault-injection"])
def test_a_debug_page_is_refused_if_other_machines_can_connect(run, flag, listening):
    done = run("etcd", flag, listening, "--advertise-client-urls=http://127.0.0.1:2379")
    assert done.returncode == 1 and "other machines can connect" in done.stdout
