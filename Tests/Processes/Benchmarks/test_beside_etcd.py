"""test_beside_etcd.py: CPU time, memory and latency of this server and of etcd under the same loads.

    ETCD_BENCH=1 pytest Tests/Processes/Benchmarks -s                   full size, with limits; needs a quiet machine
    pytest Tests/Processes/Benchmarks/test_beside_etcd.py -s -k range   a small smoke test, without limits
    ETCD_TEST_KIND=real ...                                             etcd against itself: every ratio should be 1

The servers take turns under each load. At full size there are three rounds, and we use the median. Unless a test says
otherwise, keys are 16 bytes, values are 256 bytes, and a load uses 16 connections with 16 streams each.
"""

import contextlib
import os
import re
import signal
import statistics
import subprocess
import time
import urllib.request
from pathlib import Path

import pytest

from harness.api import METHODS, pb
from harness.members import PATIENCE, wait_for
from harness.servers import CHECKS_TIMING, at_end, work_directory
from harness.workloads.bench import MARKS, Side, check_limit, full_or_smoke, instructions, interleaved_medians, key, put
from harness.workloads.expensive import KIND, call, everything

pytestmark = [pytest.mark.prerelease, *MARKS, pytest.mark.etcd, pytest.mark.programs, pytest.mark.slow]

KINDS = "real", KIND
KEYS = full_or_smoke(100_000, 1_600)
LARGE_STORE_KEYS = full_or_smoke(1_000_000, 10_000)
#: Seconds without requests before memory is measured.
IDLE_SECONDS = full_or_smoke(10, 0.1)


@pytest.fixture
def sides():
    """etcd, and then this server."""
    return [Side(kind).start() for kind in KINDS]


def compare(what, figures, **limits):
    """Checks the ratio of our result to etcd's against the limits."""
    theirs, ours = figures
    check_limit(
        f"{what}: etcd {theirs:,.2f}, this server {ours:,.2f}, ratio",
        ours / theirs if theirs else float("nan"),
        **limits,
    )


def show(what, figures):
    """Prints etcd's result and ours, without checking a limit."""
    print(f"{what}: etcd {figures[0]:,.2f}, this server {figures[1]:,.2f}")


def cpu_and_rate(cost):
    return cost.cpu_per_request, cost.rate


# ---- Requests


@pytest.mark.parametrize("serializable", [True, False], ids=["serializable", "linearizable"])
def test_a_range_needs_an_eighth_of_the_cpu_time(sides, serializable):
    request = pb.RangeRequest(key=key(KEYS // 2), serializable=serializable)
    cpu, rate = interleaved_medians(
        [side.fill(KEYS) for side in sides],
        lambda side: cpu_and_rate(side.h2load(request, full_or_smoke(400_000, 2_000))),
    )
    show("ranges per second", rate)
    compare("µs of CPU time", cpu, most=1 / 8)


def test_a_put_needs_a_quarter_of_the_cpu_time(sides):
    puts = [put(number * KEYS // 16) for number in range(16)]
    cpu, rate = interleaved_medians(
        [side.fill(KEYS) for side in sides], lambda side: cpu_and_rate(side.h2load(puts, full_or_smoke(160_000, 1_600)))
    )
    show("puts per second", rate)
    compare("µs of CPU time", cpu, most=1 / 4)


def test_the_slowest_puts_of_100_clients_take_half_the_time(sides):
    def measure(side):
        cost = side.h2load(put(1), full_or_smoke(60_000, 1_000), connections=100, streams=1)
        return cost.percentile(50), cost.percentile(99)

    median, slowest = interleaved_medians([side.fill(KEYS) for side in sides], measure)
    show("median in ms", median)
    compare("99th percentile in ms", slowest, most=1 / 2)


def sync_seconds(side):
    """The total time that the server has spent in WAL fsyncs, according to its metrics."""
    with urllib.request.urlopen(f"http://{side.server.address}/metrics", timeout=PATIENCE) as page:
        return float(re.search(r"(?m)^etcd_disk_wal_fsync_duration_seconds_sum (\S+)", page.read().decode())[1])


@pytest.mark.compilers
def test_a_go_client_that_waits_for_each_response_costs_little_cpu_time(sides):
    # The load, its clients and connections, and our limit in microseconds.
    for load, clients, connections, most in [
        ("own-puts", 1, 1, 120),
        ("own-puts", 32, 32, 30),
        ("own-puts", 32, 1, None),
        ("own-gets", 1, 1, None),
        ("own-events", 1, 1, None),
    ]:

        def measure(side):
            synced = sync_seconds(side)
            cost = side.loadgen(load, clients, connections, full_or_smoke(8_000, 60) * (5 if clients > 1 else 1))
            # The third metric is the mean latency in µs, minus the time spent in fsync.
            return *cpu_and_rate(cost), 1e6 * (sum(cost.times) - (sync_seconds(side) - synced)) / cost.requests

        cpu, rate, beyond_sync = interleaved_medians(sides, measure)
        show(f"{load}, {clients} clients on {connections} connections: µs of CPU time", cpu)
        show("    requests per second", rate)
        if clients == 1:
            show("    µs from call to response, without the sync", beyond_sync)
        if most:
            check_limit("    our µs of CPU time", cpu[1], most=most)


@pytest.mark.compilers
def test_a_put_of_a_go_client_needs_two_writes():
    """One wakes the event loop, and one is the response. A third one would be the reply to a PING."""
    side = Side("ours").start()
    report = Path(work_directory(), "calls")
    tracer = subprocess.Popen(
        ["strace", "-f", "-c", "-U", "calls,name", "-o", report, "-p", str(side.server.pid)], stderr=subprocess.PIPE
    )
    at_end(tracer.kill)
    # strace prints a line once it has attached.
    tracer.stderr.readline()
    side.loadgen("own-puts", 1, 1, 1_000)
    tracer.send_signal(signal.SIGINT)
    tracer.communicate()
    print(report.read_text())
    # Two writes per put make about 2,000 calls, and three would make 3,000.
    assert 1_500 < int(re.search(r"(\d+) write\n", report.read_text())[1]) < 2_800


@pytest.mark.night
@pytest.mark.parametrize(
    "message",
    [pb.RangeRequest(key=key(7), serializable=True), pb.RangeRequest(key=key(7)), put(7)],
    ids=["serializable", "linearizable", "put"],
)
def test_callgrind_counts_the_instructions_of_a_request(message):
    _, count = instructions(lambda: Side("ours"), message)
    print(f"{count:.0f} instructions")
    assert count > 0


def test_three_members_need_a_fifth_of_the_cpu_time_and_serve_reads_as_fast_beside_writes():
    puts, reads, writers = full_or_smoke((60_000, 2_000, 1_000), (1_000, 100, 100))

    def measure(side):
        # Measure puts on shared connections, then with a connection per client, then reads under write load.
        shared = side.h2load(put(1), puts)
        alone = side.h2load(put(1), puts, connections=100, streams=1)
        with side.background_load(put(1), writers, 1):
            # h2load needs some time to connect all clients.
            # Wait for an average of five puts per writer.
            goal = side.revision() + 5 * writers
            wait_for(lambda: side.revision() > goal, "the first puts")
            before = side.revision()
            reading = side.h2load(pb.RangeRequest(key=key(1)), reads, connections=10, streams=1)
            assert side.revision() - before >= reads, "the writers have hardly disturbed the reads"
        return shared.cpu_per_request, *cpu_and_rate(alone), alone.percentile(99), reading.percentile(99)

    shared, alone, rate, slowest_put, slowest_read = interleaved_medians(
        [Side(kind, members=3).start() for kind in KINDS], measure
    )
    compare("µs of CPU time per put", shared, most=1 / 5)
    compare("the same with 100 clients", alone, most=1 / 5)
    compare("    puts per second", rate, least=1.5)
    compare("    99th percentile in ms", slowest_put, most=1 / 2)
    compare(f"99th percentile of reads while {writers} clients write", slowest_read, most=1)


# ---- Memory and startup


def idle_megabytes(sides):
    time.sleep(IDLE_SECONDS)
    return [side.megabytes() for side in sides]


def start_milliseconds(side):
    """Measures the server's startup time, then stops it.

    Startup is many short steps on several threads, so we would mostly measure scheduling delays. To avoid that, the
    server inherits real-time priority if we're allowed to set it.
    """
    with contextlib.suppress(PermissionError):
        if CHECKS_TIMING:
            os.sched_setscheduler(0, os.SCHED_RR, os.sched_param(20))
    try:
        seconds = side.timed_start()
    finally:
        os.sched_setscheduler(0, os.SCHED_OTHER, os.sched_param(0))
    side.server.stop()
    return (1000 * seconds,)


def test_a_million_keys_need_half_the_memory_and_half_the_time_to_start(sides):
    compare("MB without keys", idle_megabytes(sides), most=1 / 2)
    for side in sides:
        side.fill(LARGE_STORE_KEYS, lambda number: b"%08d" % number, b"v" * 64)
    compare("MB after the puts", idle_megabytes(sides), most=1 / 2)
    for side in sides:
        side.server.stop()
        side.server.start(300)
    compare("MB after a restart", idle_megabytes(sides), most=1 / 2)
    for side in sides:
        side.server.stop()
    compare("ms for a start", *interleaved_medians(sides, start_milliseconds), most=1 / 2)


def test_a_start_on_an_empty_directory_takes_50_ms():
    (times,) = interleaved_medians(KINDS, lambda kind: start_milliseconds(Side(kind)), rounds=full_or_smoke(9, 1))
    show("ms", times)
    check_limit("our ms", times[1], most=50)


def test_an_idle_watcher_needs_a_quarter_of_the_memory(sides):
    """There are 10 connections with 10 streams each, and each watcher has its own key."""
    per_stream = full_or_smoke(100, 10)
    requests = [
        pb.WatchRequest(create_request=pb.WatchCreateRequest(key=b"watched/%08d" % number)).SerializeToString()
        for number in range(100 * per_stream)
    ]
    before = idle_megabytes(sides)
    streams = []
    for side in sides:
        channels = [side.server.channel() for _ in range(10)]
        for channel in channels:
            at_end(channel.close)
        streams += [
            channels[number % 10].stream_stream(METHODS["Watch"].path)(iter(requests[number::100]))
            for number in range(100)
        ]
    for stream in streams:
        assert all(pb.WatchResponse.FromString(next(stream)).created for _ in range(per_stream))
    growth = [(new - old) * (1 << 20) / len(requests) for old, new in zip(before, idle_megabytes(sides))]
    assert all(stream.is_active() for stream in streams)
    compare("bytes per watcher", growth, most=1 / 4)


@pytest.mark.parametrize("words", ["version", "get key"])
def test_etcdctl_runs_in_a_third_of_the_time(sides, words):
    def measure(side):
        since = time.perf_counter()
        subprocess.check_output(
            [Path(side.server.program).with_name("etcdctl"), f"--endpoints={side.server.address}", *words.split()]
        )
        return (1000 * (time.perf_counter() - since),)

    compare("ms", *interleaved_medians(sides, measure, rounds=full_or_smoke(60, 3)), most=1 / 3)


# ---- Work in the background


def test_a_compaction_of_a_million_revisions_costs_a_tenth_of_the_puts(sides):
    """Compares put throughput during a compaction with the mean of the throughput before and after it."""

    def rate_during(side, work):
        before = side.revision()
        since = time.monotonic()
        work()
        return (side.revision() - before) / (time.monotonic() - since)

    def pause():
        time.sleep(full_or_smoke(5, 0.1))

    def measure(side):
        # Write each key ten times, so the compaction deletes nine tenths of the versions.
        side.fill(LARGE_STORE_KEYS, lambda number: b"%08d" % (number % (LARGE_STORE_KEYS // 10)), b"v" * 64)
        filled = side.revision()
        with side.background_load(put(1)):
            wait_for(lambda: side.revision() > filled, "the first put")
            time.sleep(full_or_smoke(1, 0))
            before, during, after = (rate_during(side, work) for work in (pause, side.compact, pause))
        return (100 * (1 - during / max(1, statistics.mean([before, after]))),)

    (lost,) = interleaved_medians(sides, measure)
    show("% of the puts per second that are lost", lost)
    check_limit("our %", lost[1], most=10)


def test_the_longest_request_during_a_defragmentation_takes_a_tenth_of_the_time(sides):
    """The database has 1 GB, of which half is free. Clients send 1,000 puts and 1,000 ranges per second."""

    def measure(side):
        # Each key is written twice, and the compaction deletes the first version.
        # We allow 2,750 bytes of file per key: two 1,000-byte values plus overhead.
        keys = full_or_smoke(1_000_000_000, 5_000_000) // 2750
        file = Path(side.server.directory, "member/snap/db")
        side.fill(2 * keys, lambda number: key(number % keys), b"v" * 1000).compact()
        # Ten connections with one stream each, at 100 requests per second per connection.
        options = 10, 1, "--rps=100", "--log-file=log"
        with (
            side.background_load(put(1), *options) as puts,
            side.background_load(pb.RangeRequest(key=key(1)), *options) as ranges,
        ):
            wait_for(
                lambda: all(load.log.exists() and len(load.requests()) >= 100 for load in (puts, ranges)),
                "the first requests",
            )
            before = file.stat().st_size
            since = time.time()
            call(side.server, "Defragment")
            until = time.time()
            after = file.stat().st_size
            # The log contains only requests that have ended.
            time.sleep(full_or_smoke(1, 0.2))
        # The latencies of the requests that overlapped the defragmentation.
        meanwhile = [
            took for start, took in puts.requests() + ranges.requests() if start < until and start + took > since
        ]
        return before / 1e6, after / 1e6, 1000 * (until - since), 1000 * max(meanwhile, default=0)

    before, after, duration, longest = interleaved_medians(sides, measure, rounds=1)
    show("ms for the defragmentation", duration)
    show("MB before", before)
    compare("MB after", after, most=1.1)
    compare("ms for the longest request", longest, most=1 / 10)


def longest_expiry_delay(side, leases, seconds=4):
    """Lets new leases expire together under write load. Returns the longest delay in deleting a key, in seconds."""
    expiry_times = {}
    with side.server.channel() as channel:
        grant, attach = (channel.unary_unary(METHODS[name].path).future for name in ("LeaseGrant", "Put"))
        grants = []
        for lease in leases:
            # The TTL can't start before we send the grant, so this is the earliest valid expiry.
            expiry_times[b"leased/%d" % lease] = time.monotonic() + seconds
            grants.append(grant(pb.LeaseGrantRequest(ID=lease, TTL=seconds).SerializeToString()))
        for future in grants:
            future.result()
        for future in [
            attach(pb.PutRequest(key=b"leased/%d" % lease, lease=lease).SerializeToString()) for lease in leases
        ]:
            future.result()

    # Poll the keys, and record how long after its expiry time each one disappears.
    delays = []
    deadline = time.monotonic() + PATIENCE
    with side.background_load(put(1), *full_or_smoke((16, 16), (1, 1, "--rps=100"))):
        while expiry_times:
            reply = side.server.ask("Range", pb.RangeRequest(**everything(b"leased/", keys_only=True)), PATIENCE)
            now = time.monotonic()
            delays += [now - expiry_times.pop(name) for name in expiry_times.keys() - {pair.key for pair in reply.kvs}]
            assert now < deadline, "the leases do not expire"
            time.sleep(0.01)
    assert min(delays) >= 0, f"{side.server.label} has deleted a key too early"
    return max(delays)


@pytest.mark.compilers
def test_among_100000_leases_a_renewal_needs_a_quarter_of_the_cpu_time_and_500_expire_within_a_second(sides):
    leases, renewals, expiring = full_or_smoke((100_000, 400_000, 500), (1_000, 2_000, 50))
    show("µs of CPU time per grant", [side.loadgen("grants", leases).cpu_per_request for side in sides])
    show("MB", idle_megabytes(sides))
    cpu, _ = interleaved_medians(sides, lambda side: cpu_and_rate(side.loadgen("renewals", renewals, leases)))
    compare("µs of CPU time per renewal", cpu, most=1 / 4)
    late = [longest_expiry_delay(side, range(leases + 1, leases + 1 + expiring)) for side in sides]
    show("seconds that the last key is late", late)
    check_limit("our seconds", late[1], most=1)
