"""test_network_cost.py: measures memory per idle connection and CPU time per request.

ETCD_BENCH=1         full size, and the limits for times apply
ETCD_BENCH_DIR=DIR   keeps the output of h2load in DIR
"""

import os
import resource
import statistics
import subprocess
import time
from pathlib import Path

import pytest

from harness.clients.http2 import START, get
from harness.servers import CHECKS_TIMING, IS_LONG, SANITIZE, at_end, work_directory

pytestmark = [pytest.mark.benchmark, pytest.mark.skipif(bool(SANITIZE), reason="a sanitizer changes memory and times")]


@pytest.mark.parametrize("certificate, limit", [(None, 30), ("server", 70)], ids=["plain", "tls"])
def test_an_idle_connection_needs_little_memory(netserver, certificate, limit):
    """Each connection has one request, so that the server allocates everything that it needs. The limit is in KiB."""
    limits = resource.getrlimit(resource.RLIMIT_NOFILE)
    at_end(resource.setrlimit, resource.RLIMIT_NOFILE, limits)
    resource.setrlimit(resource.RLIMIT_NOFILE, (limits[1], limits[1]))
    server = netserver("--limit", "handshake=60000", certificate=certificate)
    count = 10_000 if CHECKS_TIMING else 250 if certificate and not IS_LONG else 1000
    if certificate:
        server.context.set_alpn_protocols(["h2"])

    def memory_with_more(count):
        """Opens `count` more connections, completes a request on each, and returns the server's memory in KiB."""
        clients = []
        for _ in range(count):
            clients.append(client := server.connect())
            at_end(client.close)
            client.sendall(START + get(1, b"/fixed"))
        for client in clients:
            data = b""
            while b"ok\n" not in data:
                assert (part := client.recv(65536)), "the server has closed a connection"
                data += part
        time.sleep(1)
        return server.memory()

    # The first connection pays for one-time allocations, so it's part of the baseline.
    before = memory_with_more(1)
    kib_each = (memory_with_more(count) - before) / count
    print(f"{count} connections: {kib_each:.1f} KiB each")
    assert kib_each < limit


def threads(server):
    return list(Path(f"/proc/{server.pid}/task").iterdir())


def cpu_time(server):
    """The CPU time of all the server's threads, in microseconds.

    We read schedstat, which counts nanoseconds, because /proc/PID/stat has a resolution of only 10 ms.
    """
    return sum(int((thread / "schedstat").read_text().split()[0]) for thread in threads(server)) / 1000


def cpu_per_request(server, protocol, concurrency):
    """Microseconds of CPU time per request, with `concurrency` connections and as many streams on each.

    Other load on the machine can only increase it (cold caches, context switches), so this returns the best run.
    """
    name = f"{protocol}-{'tls' if server.context else 'plain'}-c{concurrency}m{concurrency}"
    if concurrency == 1:
        requests = 100_000 if CHECKS_TIMING else 3000
    else:
        requests = 400_000 if CHECKS_TIMING else 20_000
    command = ["h2load", f"-n{requests}", f"-c{concurrency}", f"-m{concurrency}", "-t1"]
    if protocol == "grpc":
        body = Path(work_directory(), "request")
        # One gRPC message: uncompressed, 5 bytes long.
        body.write_bytes(b"\0\0\0\0\5hello")
        command += ["-d", body, "-H", "content-type: application/grpc", "-H", "te: trailers"]
        command += [server.url + "/test.Test/Fixed"]
    else:
        command += [server.url + "/fixed"]
    if concurrency == 1:
        # The two processes wake each other all the time. On the same CPU, this is a context switch. Between two CPUs it
        # is an interrupt, which costs up to 25 us on a virtual machine. If the scheduler could choose, the results
        # would vary by a factor of three.
        processor = min(os.sched_getaffinity(0))
        command = ["taskset", "-c", str(processor), *command]
        for thread in threads(server):
            os.sched_setaffinity(int(thread.name), {processor})
    costs = []
    report = ""
    for _ in range(5 if CHECKS_TIMING else 1):
        before = cpu_time(server)
        printed = subprocess.check_output(command, text=True)
        costs.append((cpu_time(server) - before) / requests)
        assert f" {requests} succeeded" in printed
        report += f"{costs[-1]:.2f} us of CPU time per request; load average {os.getloadavg()[0]:.2f}\n{printed}"
    if directory := os.environ.get("ETCD_BENCH_DIR"):
        # The test has changed its directory, and a relative path begins where pytest was started.
        directory = Path(os.environ["PWD"], directory)
        directory.mkdir(parents=True, exist_ok=True)
        (directory / f"h2load-{name}.txt").write_text(report)
    print(f"{name}: {min(costs):.2f} us of CPU time per request, median {statistics.median(costs):.2f}")
    return min(costs)


@pytest.mark.programs
@pytest.mark.parametrize(
    "protocol, certificate, concurrency, limit",
    [
        pytest.param("http", None, 1, 10, id="http"),
        pytest.param("http", "server", 1, 99, id="tls"),
        pytest.param("grpc", None, 1, 99, id="grpc"),
        pytest.param("grpc", None, 16, 99, id="grpc-concurrent"),
    ],
)
def test_a_request_takes_little_cpu_time(netserver, protocol, certificate, concurrency, limit):
    """`limit` is in microseconds per request."""
    assert cpu_per_request(netserver(certificate=certificate), protocol, concurrency) <= limit or not CHECKS_TIMING


@pytest.mark.programs
def test_concurrent_requests_take_less_cpu_time_and_tls_adds_little(netserver):
    plain, encrypted = (
        cpu_per_request(netserver(certificate=certificate), "http", 16) for certificate in (None, "server")
    )
    if CHECKS_TIMING:
        # Both are microseconds of CPU time per request.
        assert plain <= 1.6 and encrypted <= plain + 0.6
