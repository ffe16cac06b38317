"""bench.py: the benchmark harness. It starts one side of a comparison, applies a load and measures the cost.

    side = Side("ours", members=3).start()
    cost = side.h2load(pb.PutRequest(key=b"a"), 10_000)      equal requests, from the load generator of nghttp2
    cost = side.loadgen("gets", 16, 2_000, 10_000)             etcd's Go client; Benchmarks/loadgen.go lists its loads
    cost.cpu_per_request, cost.megabytes, cost.percentile(99)

Throughput depends on how much of the machine the load generator takes. The servers' CPU time doesn't, so most limits
apply to that. It includes the threads that write to disk or collect garbage. All sides use the same real disk and fsync
every write.
"""

import contextlib
import dataclasses
import functools
import os
import re
import shutil
import socket
import statistics
import subprocess
import tempfile
import time
from pathlib import Path

import grpc
import pytest

from harness.api import METHODS, pb
from harness.clients.go import RELEASE, go
from harness.clients.http2 import DATA, END_HEADERS, END_STREAM, GOAWAY, HEADERS, RST_STREAM, START, frame
from harness.members import STEADY, Cluster
from harness.servers import (
    CHECKOUT,
    CHECKS_TIMING,
    SANITIZE,
    at_end,
    certificates,
    unoptimized_build_error,
    work_directory,
)
from harness.workloads.expensive import anonymous_memory, call, framed, main_thread_seconds, put_all, repeating

#: The marks of a file of benchmarks.
MARKS = [pytest.mark.benchmark, pytest.mark.skipif(bool(SANITIZE), reason="a sanitizer changes the cost of everything")]
VALUE = b"v" * 256


def full_or_smoke(full, small):
    """Without ETCD_BENCH=1, a benchmark only shows that its measurement works."""
    return full if CHECKS_TIMING else small


def key(number):
    return b"key-%012d" % number


def put(number):
    return pb.PutRequest(key=key(number), value=VALUE)


def check_limit(what, figure, most=float("inf"), least=float("-inf")):
    """Prints a figure. With ETCD_BENCH=1, it must be within its limits."""
    print(f"{what}: {figure:,.3f}")
    assert not CHECKS_TIMING or least <= figure <= most, what


def directory_on_disk():
    folder = tempfile.mkdtemp(prefix="etcd-bench-")
    at_end(shutil.rmtree, folder, ignore_errors=True)
    return folder


@functools.cache
def loadgen_binary():
    """Builds the Go load generator. It's kept next to Go's cache, so it's only relinked after a change."""
    path = os.path.join(RELEASE, "loadgen")
    go("build", "-o", path, *sorted(Path(CHECKOUT, "Tests/Processes/Benchmarks").glob("*.go")))
    return path


@dataclasses.dataclass
class Cost:
    """What a load has cost all members together. Times are in seconds."""

    requests: int = 0
    seconds: float = 0
    cpu: float = 0
    #: The part of `cpu` that the main threads have used.
    main_cpu: float = 0
    #: Peak anonymous memory.
    megabytes: float = 0
    #: Each request's latency, if the load reports it.
    times: list = dataclasses.field(default_factory=list, repr=False)

    @property
    def cpu_per_request(self):
        """In microseconds."""
        return 1e6 * self.cpu / self.requests

    @property
    def rate(self):
        return self.requests / self.seconds

    def percentile(self, percent):
        """A latency percentile, in milliseconds."""
        return 1000 * sorted(self.times)[len(self.times) * percent // 100]


class H2load:
    """An h2load process that sends the same put or range repeatedly."""

    def __init__(self, server, request, count, connections, streams, *flags):
        folder = Path(tempfile.mkdtemp(dir=work_directory()))
        body = folder / "body"
        self.log = folder / "log"
        body.write_bytes(framed(request))
        path = METHODS[request.DESCRIPTOR.name.removesuffix("Request")].path
        self.process = subprocess.Popen(
            [
                "h2load",
                f"-n{count}",
                f"-c{connections}",
                f"-m{streams}",
                f"-d{body}",
                "-Hcontent-type: application/grpc",
                "-Hte: trailers",
                *flags,
                f"http://{server.address}{path}",
            ],
            cwd=folder,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )
        at_end(self.kill)

    def kill(self):
        if self.process.returncode is None:
            self.process.kill()
            self.process.communicate()

    def requests(self):
        """When each request began, and how long it took. This needs the flag --log-file=log."""
        return [
            (int(start) / 1e6, int(took) / 1e6)
            for start, took in re.findall(r"(\d+)\t\S+\t(\d+)\n", self.log.read_text())
        ]


class Side:
    """One or more members of one kind."""

    def __init__(self, kind, members=1, flags=None, tls=False, network=None):
        if kind == "ours" and (problem := unoptimized_build_error()):
            raise SystemExit(problem)
        self.authority = ""
        credentials = None
        if flags is None:
            flags = STEADY if members > 1 else []
        if tls:
            folder = certificates()
            self.authority = f"{folder}/ca.pem"
            credentials = grpc.ssl_channel_credentials(Path(self.authority).read_bytes())
            flags = [*flags, f"--peer-trusted-ca-file={self.authority}"]
            for prefix in "--", "--peer-":
                flags += [f"{prefix}cert-file={folder}/server.pem", f"{prefix}key-file={folder}/server.key"]
        self.cluster = Cluster([kind] * members, flags, network, credentials)
        self.members = self.cluster.members
        for member in self.members:
            member.directory = directory_on_disk()
        #: The only member, or the leader after the start.
        self.server = self.members[0]

    def start(self):
        self.server = self.cluster.start().leader()
        return self

    def close(self):
        self.cluster.close()

    # ---- Measurements

    def cpu_seconds(self):
        """The members' CPU time, including exited threads. The bits encode Linux's CPU clock ID for a PID."""
        return sum(time.clock_gettime(~member.pid << 3 | 2) for member in self.members)

    def megabytes(self):
        return sum(map(anonymous_memory, self.members)) / (1 << 20)

    def revision(self):
        return self.cluster.ask("Range", pb.RangeRequest(key=b"x")).header.revision

    @contextlib.contextmanager
    def measuring(self):
        """Yields a Cost, whose measurements are filled in when the block exits."""

        def clocks():
            return time.monotonic(), self.cpu_seconds(), sum(map(main_thread_seconds, self.members))

        cost = Cost()
        before = clocks()
        with repeating(self.megabytes, pause=0.02) as samples:
            yield cost
        cost.seconds, cost.cpu, cost.main_cpu = (end - start for start, end in zip(before, clocks()))
        cost.megabytes = max(samples)

    def timed_start(self):
        """Starts the only member. Returns the seconds until its first response to a linearizable range.
        It speaks HTTP/2 by hand, because gRPC pauses between two attempts to connect."""
        fields = {
            b":path": METHODS["Range"].path.encode(),
            b":authority": b"x",
            b"content-type": b"application/grpc",
            b"te": b"trailers",
        }
        # In HPACK, 0x83 and 0x86 mean POST and http.
        head = b"\x83\x86" + b"".join(
            bytes([0, len(name)]) + name + bytes([len(value)]) + value for name, value in fields.items()
        )
        body = framed(pb.RangeRequest(key=b"x"))
        request = START + frame(HEADERS, END_HEADERS, 1, head) + frame(DATA, END_STREAM, 1, body)
        since = time.perf_counter()
        self.server.spawn()
        while True:
            with (
                contextlib.suppress(OSError),
                socket.create_connection(("127.0.0.1", self.server.client_port), 600) as client,
            ):
                client.sendall(request)
                if receives_response(client):
                    return time.perf_counter() - since
            assert self.server.is_running, f"{self.server.label} does not start:\n{self.server.tail()}"
            time.sleep(0.0005)

    # ---- Loads

    def fill(self, count, make_key=key, value=VALUE):
        put_all(self.server, lambda number: (make_key(number), value), count)
        return self

    def h2load(self, request, count, connections=16, streams=16):
        """Sends a put, or a range of one key with VALUE, `count` times.

        If `request` is a list, each of its puts gets an equal share of the count and of the connections. The cost has
        times if each connection has one stream.
        """
        requests = request if isinstance(request, list) else [request]
        flags = ["--log-file=log"] if streams == 1 else []
        revision = self.revision()
        with self.measuring() as cost:
            loads = [
                H2load(self.server, one, count // len(requests), connections // len(requests), streams, *flags)
                for one in requests
            ]
            output = "".join(load.process.communicate()[0] for load in loads)
        cost.requests = sum(map(int, re.findall(r"(\d+) succeeded", output)))
        cost.times = [took for load in loads if flags for _, took in load.requests()]
        assert cost.requests == count, output
        # h2load does not notice the errors of gRPC.
        if isinstance(requests[0], pb.PutRequest):
            assert self.revision() - revision == count, "some puts have failed"
        else:
            assert sum(map(int, re.findall(r"\((\d+)\) data", output))) >= (len(VALUE) + 24) * count, (
                "some ranges have failed"
            )
        return cost

    @contextlib.contextmanager
    def background_load(self, request, connections=16, streams=16, *flags):
        """Sends the request continuously while the block runs."""
        load = H2load(self.server, request, 100_000_000, connections, streams, *flags)
        yield load
        assert load.process.poll() is None, "h2load has ended early"
        load.kill()

    def loadgen_command(self, *words, at=None):
        return [
            "env",
            f"LOADGEN_CA={self.authority}",
            loadgen_binary(),
            ",".join(member.address for member in at or self.members),
            *map(str, words),
        ]

    def loadgen(self, *words, at=None):
        """Runs a load of loadgen.go against the members `at`, by default all. That program checks each response."""
        command = self.loadgen_command(*words, at=at)
        with self.measuring() as cost:
            output = subprocess.check_output(command)
        cost.times = [int(word) / 1e9 for word in output.split()]
        cost.requests = len(cost.times)
        return cost

    def compact(self):
        call(self.server, "Compact", pb.CompactionRequest(revision=self.revision(), physical=True))


def receives_response(client):
    """Whether a DATA frame with a message arrives before RST_STREAM, GOAWAY or HEADERS that end the stream."""
    with client.makefile("rb") as frames:
        while len(head := frames.read(9)) == 9:
            kind = head[3]
            flags = head[4]
            payload = frames.read(int.from_bytes(head[:3], "big"))
            if kind == DATA and len(payload) > 5:
                return True
            if kind in (RST_STREAM, GOAWAY) or (kind == HEADERS and flags & END_STREAM):
                break
    return False


def interleaved_medians(sides, measure, rounds=full_or_smoke(3, 1)):
    """Measures the sides in turn for several rounds.

    `measure` returns a tuple of measurements. For each of them, the result has every side's median.
    """
    results = [[measure(side) for side in sides] for _ in range(rounds)]
    medians = [map(statistics.median, zip(*of_side)) for of_side in zip(*results)]
    return list(zip(*medians))


def instructions(make_side, request):
    """Counts the user-mode instructions per request, for the main thread and for all threads.

    This uses callgrind, which can't run Go programs. Subtracting a short run from a longer one cancels out startup and
    shutdown.
    """

    def count(requests):
        side = make_side()
        folder = Path(directory_on_disk())
        # valgrind cannot read the debug information of recent compilers.
        subprocess.run(["strip", "--strip-debug", "-o", folder / "etcd", side.server.program], check=True)
        side.server.program = str(folder / "etcd")
        side.server.under = [
            "valgrind",
            "--tool=callgrind",
            "--separate-threads=yes",
            f"--callgrind-out-file={folder}/thread",
        ]
        side.start().fill(full_or_smoke(1_000, 100)).h2load(request, requests)
        side.server.stop(120)
        totals = [
            re.search(r"(?m)^(?:totals|summary): (\d+)", path.read_text()) for path in sorted(folder.glob("thread-*"))
        ]
        assert totals and totals[0], f"callgrind has not reported a count:\n{side.server.tail()}"
        return int(totals[0][1]), sum(int(total[1]) for total in totals if total)

    few, many = full_or_smoke((2_000, 12_000), (320, 960))
    return [(more - less) / (many - few) for less, more in zip(count(few), count(many))]
