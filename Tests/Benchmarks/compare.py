"""compare.py: compares two servers under the same loads. Started by compare.sh.

    part              load                                                        result
    reads             h2load, 16 connections x 16 streams: a range of one key     CPU time per request, serializable and linearizable
    puts              16 processes of h2load, each with 1 connection, 16 streams  CPU time per request
                      and its own key; then random keys (loader)
    latency           h2load, 100 connections x 1 stream, puts                    99th percentile
    patient           etcd's Go client, each client with one request at a time    CPU time per request, time of a request beyond its
                      (patient.go): puts of 700 bytes, reads, events              sync; our server's system calls per request
    memory            no requests, first without data, then with a million keys   RssAnon: memory that does not belong to a file
                      of 8 bytes and values of 64
    compactions       h2load, 16 connections x 16 streams, puts, while a          puts per second that a compaction costs, in
                      compaction deletes a million revisions                      percent
    defragmentations  h2load, 1,000 puts and ranges per second, while a           the longest request; the size of the file before and
                      database of 1 GB, half of it free, is made smaller          after
    leases            loader, 16 connections x 16 streams: 100,000 grants, then   CPU time per grant, RssAnon; renewals per second of
                      renewals; then 500 leases that expire at the same time,     CPU time; how late the last key is deleted
                      while h2load writes
    watchers          10 connections x 10 streams x 100 watchers, idle            RssAnon per watcher
    starts            from exec to the first response to a linearizable range     time, without data and with a million keys
    tools             etcdctl: version, and get of one key                        time from start to exit
    clusters          three members: h2load, puts to the leader, with             CPU time of all members per put
                      16 connections x 16 streams,
                      then with 100 connections x 1 stream,                       the same; puts per second, 99th percentile
                      and 10 connections that read while 1,000 others write       99th percentile of the reads
    instructions      reads and puts, fewer, under callgrind; only our server     instructions per request, if valgrind is installed

h2load is the load generator of nghttp2, and callgrind is a tool of valgrind. Reads and puts use a store with 100,000 keys
(16 bytes, values of 256). Random keys are selected from these.

WHY CPU TIME PER REQUEST? The number of requests per second depends on how much of the machine the load generator uses.
The CPU time of the server does not. The kernel counts it for each thread in nanoseconds (/proc/PID/task/*/schedstat).
It includes threads that write to disk or collect garbage.

IS IT FAIR? Both servers use the same machine and disk and sync every write. They take turns for each load, three times at
full size, and the median counts. Memory is measured after a server has been idle for some seconds.
"""
import argparse
import atexit
import json
import os
import re
import shutil
import signal
import socket
import statistics
import subprocess
import sys
import tempfile
import time
import urllib.request

import grpc

from harness.api import METHODS, pb
from harness.go import RELEASE, go
from harness.members import PATIENCE, STEADY as WITHOUT_ELECTIONS, Cluster, wait_for
from harness.servers import CHECKOUT, Server

FULL = bool(os.environ.get("ETCD_BENCH"))
#: The data of clusters must be on a real disk, too.
os.environ.setdefault("ETCD_INTEROP_DIR", os.environ.get("TMPDIR", "/tmp"))
RAW = os.environ.get("ETCD_BENCH_DIR") or os.path.join(CHECKOUT, ".build", "tests", "compare")
LOADER = os.environ.get("ETCD_LOADER") or os.path.join(CHECKOUT, ".build", os.environ.get("ETCD_TEST_SANITIZE", ""), "release", "loader")
PATIENT = os.path.join(RELEASE, "patient")
#: values for a full run and for a small one
PRELOADED = (100_000, 5_000)[not FULL]
READS = (400_000, 10_000)[not FULL]
PUTS = (160_000, 8_000)[not FULL]
LATENCY = (60_000, 4_000)[not FULL]
PATIENT_REQUESTS = (8_000, 200)[not FULL]
DISTURBED_READS = (2_000, 100)[not FULL]
WRITERS = (1_000, 100)[not FULL]
MANY = (1_000_000, 20_000)[not FULL]
DATABASE = (1_000_000_000, 20_000_000)[not FULL]
LEASES = (100_000, 2_000)[not FULL]
RENEWALS = (400_000, 10_000)[not FULL]
EXPIRING = (500, 50)[not FULL]
WATCHERS = (10_000, 1_000)[not FULL]
ROUNDS = (3, 1)[not FULL]
QUIET = (10, 0.5)[not FULL]
STEADY = (5, 1)[not FULL]


def key16(number):
    return b"key-%012d" % number


class Table:
    """The results, and whether they are within their limits."""

    def __init__(self, sides):
        self.sides = sides
        self.rows = []
        self.passed = self.failed = 0

    def add(self, what, unit, first, second, most=None, digits=2, least=None):
        """Adds a row with the results of both servers. The ratio (second to first) must be between `least` and `most`."""
        ratio = second / first if first else float("nan")
        judged = ""
        if most is not None or least is not None:
            good = ratio <= most if least is None else ratio >= least
            judged = (f"at most {most:.3f}" if least is None else f"at least {least}") + (": yes" if good else ": NO") * FULL
            self.count(good or not FULL)
        self.rows.append((what, unit, first, second, ratio, judged))
        print(f"{what:46} {first:12.{digits}f} {second:12.{digits}f} {unit:8} {self.words(ratio):>22}  {judged}", flush=True)

    def limit(self, what, unit, value, most):
        """Prints a result of our server that has an absolute limit."""
        good = value <= most
        self.count(good or not FULL)
        print(f"{what:46} {'':12} {value:12.2f} {unit:8} {'':>22}  at most {most}"
              + (": yes" if good else ": NO") * FULL, flush=True)

    def count(self, good):
        self.passed, self.failed = self.passed + good, self.failed + (not good)

    @staticmethod
    def words(ratio):
        return f"1/{1 / ratio:.1f} ({ratio:.3f})" if 0 < ratio < 1 else f"{ratio:.2f}"


class Bench(Server):
    """A server to be measured. It uses a real disk and syncs every write."""

    def __init__(self, kind, directory=None):
        self.home = directory or tempfile.mkdtemp(prefix="etcd-compare-", dir=os.environ.get("TMPDIR", "/tmp"))
        # The default quota is enough for a million keys.
        super().__init__(kind, directory=os.path.join(self.home, "data"), name=f"bench-{kind}")
        atexit.register(self.remove)

    def memory(self, field="RssAnon"):
        """Memory that does not belong to a file, in KiB."""
        with open(f"/proc/{self.pid}/status") as file:
            return next(int(line.split()[1]) for line in file if line.startswith(field + ":"))

    def ask(self, name, request=None, timeout=300):
        """Calls the server, and returns its response."""
        method = METHODS[name]
        with self.channel() as channel:
            raw = channel.unary_unary(method.path)((request or method.request()).SerializeToString(), timeout=timeout)
        return method.response.FromString(raw)

    def remove(self):
        self.kill()
        shutil.rmtree(self.home, ignore_errors=True)

    def fill(self, count, make_key, value_bytes):
        """Puts `count` keys, 100 per transaction, with several transactions in flight."""
        with self.channel() as channel:
            txn = channel.unary_unary(METHODS["Txn"].path)
            in_flight = []
            for start in range(0, count, 100):
                request = pb.TxnRequest(success=[
                    pb.RequestOp(request_put=pb.PutRequest(key=make_key(number), value=b"v" * value_bytes))
                    for number in range(start, min(start + 100, count))])
                in_flight.append(txn.future(request.SerializeToString()))
                if len(in_flight) > 32:
                    in_flight.pop(0).result()
            for call in in_flight:
                call.result()


def cpu(server):
    """CPU time of all running threads in nanoseconds. The kernel counts threads that have ended only in the process's
    total, which is less precise."""
    total = 0
    for task in os.listdir(f"/proc/{server.pid}/task"):
        try:
            with open(f"/proc/{server.pid}/task/{task}/schedstat") as file:
                total += int(file.read().split()[0])
        except FileNotFoundError:
            pass
    return total


# ---- h2load -------------------------------------------------------------------------------------------

def message_file(folder, name, message):
    """Writes a gRPC message for h2load to a file, with its five-byte prefix."""
    path = os.path.join(folder, name)
    body = message.SerializeToString()
    with open(path, "wb") as file:
        file.write(b"\0" + len(body).to_bytes(4, "big") + body)
    return path


def h2load(server, method, body, requests, connections, streams, *more):
    """Starts one process of h2load."""
    return subprocess.Popen(
        ["h2load", "-n", str(requests), "-c", str(connections), "-m", str(streams), "-t", "1", "-d", body,
         "-H", "content-type: application/grpc", "-H", "te: trailers", *more, f"http://{server.address}{METHODS[method].path}"],
        stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


def loader(server, requests, keys, workload):
    """Starts our own load generator, whose requests differ from each other."""
    return subprocess.Popen([LOADER, server.address, "16", "16", str(requests), str(keys), workload], stdout=subprocess.PIPE, text=True)


def durations(server, name, method, body, requests, connections):
    """Each connection sends one request after the other. Returns the sorted durations of the requests in microseconds."""
    log = raw_file(server, name, "log")
    if os.path.exists(log):
        os.remove(log)
    h2load(server, method, body, requests, connections, 1, f"--log-file={log}").communicate()
    # start of the request in us, HTTP status, duration in us
    with open(log) as file:
        times = sorted(int(line.split()[2]) for line in file)
    if len(times) != requests:
        raise RuntimeError(f"{name}: {server.label} replied to {len(times)} of {requests} requests")
    return times


def instructions(server, name):
    """Starts to count the server's instructions with perf, if the machine supports it."""
    return subprocess.Popen(["perf", "stat", "-x,", "-e", "instructions:u,instructions:k", "-o", raw_file(server, name, "perf.txt"),
                             "-p", str(server.pid)], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)


def raw_file(server, name, end):
    os.makedirs(RAW, exist_ok=True)
    return os.path.join(RAW, f"{name}-{server.side}-{server.label}.{end}")


def revision(server):
    """The current revision. A busy cluster may just elect a new leader, so try for a while."""
    end = time.monotonic() + PATIENCE
    while True:
        try:
            with server.channel() as channel:
                raw = channel.unary_unary(RANGE_PATH.decode())(pb.RangeRequest(key=b"x").SerializeToString())
                return pb.RangeResponse.FromString(raw).header.revision
        except grpc.RpcError as error:
            if error.code() != grpc.StatusCode.UNAVAILABLE or time.monotonic() > end:
                raise
            time.sleep(0.1)


def measured(server, name, requests, start, writes):
    """Waits for the processes that `start` returns. Returns the server's CPU time per request in nanoseconds, and the
    requests per second. h2load does not notice gRPC errors. So we check that writes have increased the revision, and that
    reads have returned enough data. The loader checks all responses itself."""
    revision_before = revision(server)
    counter = instructions(server, name) if FULL and shutil.which("perf") else None
    before, since = cpu(server), time.monotonic()
    processes = start()
    outputs = [process.communicate()[0] for process in processes]
    took, spent = time.monotonic() - since, cpu(server) - before
    if counter:
        counter.send_signal(signal.SIGINT)
        counter.wait()
    with open(raw_file(server, name, "txt"), "a") as file:
        file.write("\n".join(outputs))
        file.write(f"\n{requests} requests, {spent} ns of CPU, {took:.3f} s\n\n")
    done = sum(int(word.split()[0]) for text in outputs for word in text.split(", ") if word.endswith(" succeeded"))
    checked = '"failed":0' in outputs[0]
    if done != requests and not checked:
        raise RuntimeError(f"{name}: {server.label} replied to {done} of {requests} requests:\n{outputs[0][-800:]}")
    if revision(server) - revision_before != (requests if writes else 0):
        raise RuntimeError(f"{name}: {requests} requests raised {server.label}'s revision from {revision_before} to {revision(server)}")
    data = sum(int(number) for text in outputs for number in re.findall(r"\((\d+)\) data", text))
    if not (writes or checked) and data < 280 * requests:
        raise RuntimeError(f"{name}: {server.label} sent {data} bytes for {requests} values of 256 bytes")
    return spent / requests, requests / took


def alternate(servers, name, requests, start, writes=True):
    """Measures the servers in turn, for several rounds. Returns the medians of CPU time per request and requests per
    second."""
    figures = [[], []]
    for number in range(ROUNDS):
        for side, server in enumerate(servers):
            figures[side].append(measured(server, name, requests, lambda: start(server), writes))
    return [tuple(statistics.median(one[index] for one in part) for index in (0, 1)) for part in figures]


# ---- Parts --------------------------------------------------------------------------------------------

def filled(kinds):
    servers = start_all(kinds)
    for server in servers:
        server.fill(PRELOADED, key16, 256)
    return servers


def start_all(kinds):
    servers = []
    for side, kind in enumerate(kinds):
        server = Bench(kind).start()
        server.side = "ab"[side]
        servers.append(server)
    return servers


def part_reads(kinds, table, folder):
    servers = filled(kinds)
    for name, serializable, most in (("serializable", True, 1 / 8), ("linearizable", False, 1 / 8)):
        body = message_file(folder, name, pb.RangeRequest(key=key16(PRELOADED // 2), serializable=serializable))
        both = alternate(servers, name, READS, lambda server: [h2load(server, "Range", body, READS, 16, 16)], writes=False)
        table.add(f"{name} range, 16 x 16: CPU per request", "us", both[0][0] / 1000, both[1][0] / 1000, most)
        table.add("    requests per second", "/s", both[0][1], both[1][1], digits=0)
    for server in servers:
        server.remove()


def part_puts(kinds, table, folder):
    servers = filled(kinds)
    bodies = [message_file(folder, f"put{number}", pb.PutRequest(key=key16(number * (PRELOADED // 16)), value=b"v" * 256))
              for number in range(16)]
    both = alternate(servers, "put", PUTS, lambda server: [h2load(server, "Put", body, PUTS // 16, 1, 16) for body in bodies])
    table.add("put, 16 processes x 16 streams: CPU per request", "us", both[0][0] / 1000, both[1][0] / 1000, 1 / 4)
    table.add("    requests per second", "/s", both[0][1], both[1][1], digits=0)

    both = alternate(servers, "put-random", PUTS, lambda server: [loader(server, PUTS, PRELOADED, "puts")])
    table.add("put of random keys, 16 x 16: CPU per request", "us", both[0][0] / 1000, both[1][0] / 1000)
    table.add("    requests per second", "/s", both[0][1], both[1][1], digits=0)
    for server in servers:
        server.remove()


def part_latency(kinds, table, folder):
    servers = filled(kinds)
    body = message_file(folder, "put", pb.PutRequest(key=key16(1), value=b"v" * 256))
    slowest = [[], []]
    for number in range(ROUNDS):
        for side, server in enumerate(servers):
            times = durations(server, f"latency-{number}", "Put", body, LATENCY, 100)
            slowest[side].append((times[len(times) * 99 // 100], times[len(times) // 2]))
    medians = [[statistics.median(one[index] for one in part) / 1000 for index in (0, 1)] for part in slowest]
    table.add("put, 100 clients: 99th percentile", "ms", medians[0][0], medians[1][0], 1 / 2)
    table.add("    median", "ms", medians[0][1], medians[1][1])
    for server in servers:
        server.remove()


#: name, workload, clients, connections, and our limit for the CPU time of a request in microseconds
PATIENT_LOADS = [("put, 1 client", "puts", 1, 1, 120), ("put, 32 clients, 32 connections", "puts", 32, 32, 30),
                 ("put, 32 clients, 1 connection", "puts", 32, 1, None), ("read, 1 client", "reads", 1, 1, None),
                 ("put and its event, 1 client", "events", 1, 1, None)]


def patient(server, workload, requests, clients=1, connections=1):
    """Runs patient.go. Returns per request: the server's CPU time, the mean duration, and the server's mean time for
    syncing its log, all in microseconds. Then the requests per second."""
    def log_seconds():
        page = urllib.request.urlopen(f"http://{server.address}/metrics").read().decode()
        return sum(map(float, re.findall(r"^etcd_disk_wal_fsync_duration_seconds_sum (\S+)", page, re.M)))
    synced, before, since = log_seconds(), cpu(server), time.monotonic()
    output = subprocess.check_output([PATIENT, server.address, workload, *map(str, (requests, clients, connections))])
    took, spent = time.monotonic() - since, cpu(server) - before
    return spent / requests / 1000, json.loads(output)["mean_us"], (log_seconds() - synced) / requests * 1e6, requests / took


def system_calls(server, workload):
    """How often the server makes each system call for one request. The rare ones are left out."""
    requests, report = 1000, raw_file(server, workload, "strace")
    tracer = subprocess.Popen(["strace", "-f", "-c", "-U", "calls,name", "-o", report, "-p", str(server.pid)], stderr=subprocess.PIPE)
    tracer.stderr.readline()
    patient(server, workload, requests)
    tracer.send_signal(signal.SIGINT)
    tracer.communicate()
    with open(report) as file:
        calls = {name: int(count) / requests for count, name in re.findall(r"^ *(\d+) (\w+)$", file.read(), re.M)}
    return {name: count for name, count in calls.items() if count >= 0.1}


def part_patient(kinds, table, folder):
    go("build", "-o", PATIENT, os.path.join(CHECKOUT, "Tests", "Benchmarks", "patient.go"))
    servers = start_all(kinds)
    for name, workload, clients, connections, most in PATIENT_LOADS:
        requests = PATIENT_REQUESTS * (5 if clients > 1 else 1)
        rounds = [[patient(server, workload, requests, clients, connections) for server in servers] for _ in range(ROUNDS)]
        spent, took, synced, rate = ([statistics.median(one[side][figure] for one in rounds) for side in (0, 1)] for figure in range(4))
        table.add(f"{name}: CPU", "us", *spent)
        if most:
            table.limit("    CPU", "us", spent[1], most)
        table.add("    requests per second", "/s", *rate, digits=0)
        if clients == 1:
            table.add("    from call to response, without fdatasync", "us", took[0] - synced[0], took[1] - synced[1], digits=0)
    for workload in ("puts", "reads", "events"):
        calls = system_calls(servers[1], workload)
        print(f"system calls for {workload}:", ", ".join(f"{name} {count:.1f}" for name, count in calls.items()), flush=True)
        # A count does not depend on the machine. A put needs two writes: one wakes the loop, one is the response. A
        # third one would be the reply to a PING.
        if workload == "puts" and kinds[1] == "ours":
            table.count(1.5 < calls.get("write", 0) < 2.8)
    for server in servers:
        server.remove()


def part_memory(kinds, table, folder):
    servers = start_all(kinds)
    time.sleep(QUIET)
    table.add("RssAnon, idle without data", "MB", *(server.memory() / 1024 for server in servers), 1 / 2)
    for server in servers:
        server.fill(MANY, lambda number: b"%08d" % number, 64)
    time.sleep(QUIET)
    table.add(f"RssAnon, {MANY:,} keys, after the puts", "MB", *(server.memory() / 1024 for server in servers), 1 / 2)
    for server in servers:
        server.stop()
        server.start(300)
    time.sleep(QUIET)
    table.add(f"RssAnon, {MANY:,} keys, after a restart", "MB", *(server.memory() / 1024 for server in servers), 1 / 2)
    for server in servers:
        server.stop()
    times = [[start_time(server) for _ in range(ROUNDS)] for server in servers]
    table.add(f"start on {MANY:,} keys", "ms", *(statistics.median(part) for part in times), 1 / 2)
    for server in servers:
        server.remove()


def part_compactions(kinds, table, folder):
    servers = start_all(kinds)
    body = message_file(folder, "put", pb.PutRequest(key=key16(1), value=b"v" * 256))
    lost = [[], []]
    for _ in range(ROUNDS):
        for side, server in enumerate(servers):
            server.fill(MANY, lambda number: b"%08d" % (number % (MANY // 10)), 64)
            lost[side].append(100 * slowdown(server, body))
    first, second = (statistics.median(part) for part in lost)
    table.add(f"compaction of {MANY:,} revisions: puts per second lost", "%", first, second)
    table.limit("    our server's own limit", "%", second, 10)
    for server in servers:
        server.remove()


def slowdown(server, body):
    """The part of the puts per second that is lost while a compaction deletes the history."""
    def rate(wait):
        begun, since = revision(server), time.monotonic()
        wait()
        return (revision(server) - begun) / (time.monotonic() - since)

    writers = h2load(server, "Put", body, 100_000_000, 16, 16)
    try:
        time.sleep(1)
        before = rate(lambda: time.sleep(STEADY))
        with server.channel() as channel:
            request = pb.CompactionRequest(revision=revision(server), physical=True).SerializeToString()
            during = rate(lambda: channel.unary_unary(METHODS["Compact"].path)(request, timeout=300))
        after = rate(lambda: time.sleep(STEADY))
    finally:
        writers.kill()
        writers.communicate()
    return 1 - 2 * during / (before + after)


def part_defragmentations(kinds, table, folder):
    servers = start_all(kinds)
    load = {"Put": message_file(folder, "put", pb.PutRequest(key=key16(1), value=b"v" * 256)),
            "Range": message_file(folder, "read", pb.RangeRequest(key=key16(1)))}
    figures = []
    for server in servers:
        # Each key is written twice, and the compaction deletes the first version.
        keys = DATABASE // 2750
        server.fill(2 * keys, lambda number: key16(number % keys), 1000)
        server.ask("Compact", pb.CompactionRequest(revision=revision(server), physical=True))
        figures.append(defragmented(server, load))
    for what, unit, column, limit in (
            ("longest request during a defragmentation", "ms", 2, {"most": 1 / 10}), ("    duration of the defragmentation", "ms", 3, {}),
            ("    size of the database before", "MB", 0, {}), ("    after", "MB", 1, {"most": 1.1})):
        table.add(what, unit, figures[0][column], figures[1][column], **limit)
    for server in servers:
        server.remove()


def defragmented(server, load):
    """Defragments the database while clients read and write. Returns its size before and after in MB, the duration of the longest
    request in ms, and that of the defragmentation."""
    file = os.path.join(server.directory, "member", "snap", "db")
    logs = [raw_file(server, f"defragmentation-{method}", "log") for method in load]
    for log in logs:
        open(log, "w").close()
    clients = [h2load(server, method, body, 100_000_000, 10, 1, "--rps=100", f"--log-file={log}")
               for (method, body), log in zip(load.items(), logs)]
    try:
        time.sleep(1)
        before, since = os.path.getsize(file), time.time()
        server.ask("Defragment")
        until, after = time.time(), os.path.getsize(file)
        # The log contains only requests that have ended.
        time.sleep(1)
    finally:
        for client in clients:
            client.kill()
            client.communicate()
    longest = 0
    for log in logs:
        with open(log) as lines:
            # start of the request in us, HTTP status, duration in us
            requests = [(int(start) / 1e6, int(took) / 1e6) for start, _, took in map(str.split, lines)]
        if len(requests) < 100:
            raise RuntimeError(f"defragmentations: {server.label} has served only {len(requests)} requests")
        longest = max([longest] + [took for start, took in requests if start < until and start + took > since])
    return before / 1e6, after / 1e6, 1000 * longest, 1000 * (until - since)


def part_leases(kinds, table, folder):
    servers = start_all(kinds)
    # A lease can be granted only once, so there is only one round.
    grants = [measured(server, "grant", LEASES, lambda: [loader(server, LEASES, 1, "grants")], writes=False) for server in servers]
    table.add(f"{LEASES:,} leases: CPU per grant", "us", *(one[0] / 1000 for one in grants))
    time.sleep(QUIET)
    table.add("    RssAnon", "MB", *(server.memory() / 1024 for server in servers))
    both = alternate(servers, "renewal", RENEWALS, lambda server: [loader(server, RENEWALS, LEASES, "renewals")], writes=False)
    table.add("    renewals per second of CPU time", "/s", *(1e9 / one[0] for one in both), least=4, digits=0)
    body = message_file(folder, "put", pb.PutRequest(key=key16(1), value=b"v" * 256))
    late = [expired_together(server, body) for server in servers]
    table.add(f"{EXPIRING} leases expire together: the last key is late by", "s", *late)
    table.limit("    our server's own limit", "s", late[1], 1)
    for server in servers:
        server.remove()


def expired_together(server, body):
    """Lets leases expire at the same time while clients write. Returns how many seconds after its time the last key was deleted."""
    seconds, ends = 4, {}
    with server.channel() as channel:
        grant, put = (channel.unary_unary(METHODS[name].path).future for name in ("LeaseGrant", "Put"))
        calls = []
        for lease in range(LEASES + 1, LEASES + 1 + EXPIRING):
            # The client can rely on the lease from now on.
            ends[b"leased/%d" % lease] = time.monotonic() + seconds
            calls.append(grant(pb.LeaseGrantRequest(ID=lease, TTL=seconds).SerializeToString()))
        for call in calls:
            call.result()
        for call in [put(pb.PutRequest(key=key, lease=int(key[7:])).SerializeToString()) for key in ends]:
            call.result()
    writers = h2load(server, "Put", body, 100_000_000, 16, 16)
    late = []
    try:
        while ends:
            reply = server.ask("Range", pb.RangeRequest(key=b"leased/", range_end=b"leased0", keys_only=True))
            now, left = time.monotonic(), {pair.key for pair in reply.kvs}
            late += [now - ends.pop(key) for key in ends.keys() - left]
    finally:
        writers.kill()
        writers.communicate()
    if min(late) < 0:
        raise RuntimeError(f"leases: {server.label} has deleted a key {-min(late):.3f} s too early")
    return max(late)


def part_watchers(kinds, table, folder):
    servers = start_all(kinds)
    figures = []
    for server in servers:
        time.sleep(QUIET)
        before = server.memory()
        channels, calls = [], []
        for connection in range(10):
            options = [("grpc.use_local_subchannel_pool", 1)]
            channels.append(grpc.insecure_channel(server.address, options))
            for _ in range(10):
                calls.append(idle_watchers(channels[-1], connection, WATCHERS // 100))
        for call in calls:
            next(call)
        for call in calls:
            for _ in range(WATCHERS // 100 - 1):
                next(call)
        time.sleep(QUIET)
        figures.append((server.memory() - before) * 1024 / WATCHERS)
        for call in calls:
            call.cancel()
        for channel in channels:
            channel.close()
    table.add(f"RssAnon per idle watcher ({WATCHERS:,})", "bytes", *figures, 1 / 4, digits=0)
    for server in servers:
        server.remove()


def idle_watchers(channel, connection, count):
    """Opens a stream with `count` watchers, each for its own key."""
    ended = []

    def requests():
        for number in range(count):
            idle_watchers.made += 1
            yield pb.WatchRequest(create_request=pb.WatchCreateRequest(key=b"watched/%08d" % idle_watchers.made)).SerializeToString()
        while not ended:
            time.sleep(0.5)
    call = channel.stream_stream(METHODS["Watch"].path)(requests())
    call.add_callback(lambda: ended.append(True))
    return call


idle_watchers.made = 0

#: The first bytes of an HTTP/2 client: the preface and empty SETTINGS. `range_request` adds a linearizable range.
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + bytes.fromhex("000000040000000000")


def range_request():
    def text(data):
        return bytes([len(data)]) + data
    head = b"\x83\x86"  # :method POST, :scheme http
    for name, value in ((b":path", RANGE_PATH), (b":authority", b"localhost"), (b"content-type", b"application/grpc"), (b"te", b"trailers")):
        head += b"\x00" + text(name) + text(value)
    message = pb.RangeRequest(key=b"first", limit=1).SerializeToString()
    body = b"\0" + len(message).to_bytes(4, "big") + message
    return (PREFACE + len(head).to_bytes(3, "big") + b"\x01\x04" + (1).to_bytes(4, "big") + head
            + len(body).to_bytes(3, "big") + b"\x00\x01" + (1).to_bytes(4, "big") + body)


RANGE_PATH = METHODS["Range"].path.encode()


def start_time(server):
    """Milliseconds from exec to the first response to a linearizable range. Stops the server afterwards.

    The server and this client run with real-time priority, if we are allowed to set it. Starting consists of many short
    steps in several threads. On a busy machine, we would otherwise mostly measure how long these steps wait for a CPU.
    """
    request = range_request()
    server.under = real_time_priority()
    since = time.perf_counter()
    server.spawn()
    while True:
        try:
            with socket.create_connection(("127.0.0.1", server.client_port), 30) as client:
                client.sendall(request)
                if receives_response(client):
                    took = (time.perf_counter() - since) * 1000
                    os.sched_setscheduler(0, os.SCHED_OTHER, os.sched_param(0))
                    server.under = []
                    break
        except OSError:
            pass
        if server.process.poll() is not None:
            raise RuntimeError(f"{server.label} does not start:\n{server.tail()}")
        time.sleep(0.0005)
    server.stop()
    return took


def real_time_priority():
    """The command that starts a program with real-time priority. Empty if we are not allowed to use it."""
    if shutil.which("chrt") and subprocess.run(["chrt", "-r", "20", "true"], stderr=subprocess.DEVNULL).returncode == 0:
        # This process, which waits for the response, needs the same priority.
        os.sched_setscheduler(0, os.SCHED_RR, os.sched_param(20))
        return ["chrt", "-r", "20"]
    return []


def receives_response(client):
    """Whether the server sends a DATA frame with a response."""
    held = b""
    while True:
        part = client.recv(65536)
        if not part:
            return False
        held += part
        while len(held) >= 9 and len(held) >= 9 + int.from_bytes(held[:3], "big"):
            length, kind = int.from_bytes(held[:3], "big"), held[3]
            if kind == 0 and length > 5:
                return True
            if kind in (3, 7):  # RST_STREAM, GOAWAY
                return False
            if kind == 1 and held[4] & 1:  # a response without a message: an error
                return False
            held = held[9 + length:]


def part_starts(kinds, table, folder):
    figures = []
    for kind in kinds:
        times = []
        for _ in range(3 * ROUNDS):
            server = Bench(kind)
            times.append(start_time(server))
            server.remove()
        figures.append(statistics.median(times))
    table.add("start on an empty directory", "ms", *figures)
    table.limit("    our server's own limit", "ms", figures[1], 50)


def part_tools(kinds, table, folder):
    """Runs the etcdctl next to each server's program."""
    servers = start_all(kinds)
    for words in (["version"], ["get", "key"]):
        times = [[], []]
        for _ in range(20 * ROUNDS):
            for server, taken in zip(servers, times):
                command = [os.path.join(os.path.dirname(server.program), "etcdctl"), f"--endpoints={server.address}", *words]
                since = time.perf_counter()
                subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
                taken.append(1000 * (time.perf_counter() - since))
        table.add(f"etcdctl {words[0]}", "ms", *map(statistics.median, times), 1 / 3)
    for server in servers:
        server.remove()


def part_clusters(kinds, table, folder):
    clusters = [Cluster([kind] * 3, flags=WITHOUT_ELECTIONS) for kind in kinds]
    put = message_file(folder, "put", pb.PutRequest(key=key16(1), value=b"v" * 256))
    read = message_file(folder, "read", pb.RangeRequest(key=key16(1)))
    figures = [[], []]
    try:
        for cluster in clusters:
            cluster.start()
        for number in range(ROUNDS):
            for side, cluster in enumerate(clusters):
                leader = cluster.leader()
                leader.side = "ab"[side]
                figures[side].append(loaded_cluster(cluster, leader, put, read, number))
    finally:
        for cluster in clusters:
            cluster.close()
    first, second = ([statistics.median(column) for column in zip(*rows)] for rows in figures)
    for what, unit, place, limit in (
            ("three members, 16 x 16: CPU per put", "us", 0, {"most": 1 / 5}), ("    100 clients: CPU per put", "us", 1, {"most": 1 / 5}),
            ("    puts per second", "/s", 2, {"least": 1.5}), ("    99th percentile", "ms", 3, {"most": 1 / 2}),
            (f"    of reads while {WRITERS:,} clients write", "ms", 4, {"most": 1 / 10})):
        table.add(what, unit, first[place], second[place], **limit)


def loaded_cluster(cluster, leader, put, read, number):
    """Returns the CPU time of all members per put in microseconds, first with 16 x 16 streams and then with 100 clients; the puts
    per second of these clients, the 99th percentile of their durations in milliseconds, and that of reads while many clients write."""
    def measure(load):
        revision_before, since = revision(leader), time.monotonic()
        before = sum(cpu(member) for member in cluster.members)
        result = load()
        took, spent = time.monotonic() - since, sum(cpu(member) for member in cluster.members) - before
        if revision(leader) - revision_before != LATENCY:
            raise RuntimeError(f"clusters: {LATENCY} puts raised the revision of {leader.label} from {revision_before} to {revision(leader)}")
        return spent / LATENCY / 1000, took, result
    shared, _, _ = measure(lambda: h2load(leader, "Put", put, LATENCY, 16, 16).communicate())
    alone, took, times = measure(lambda: durations(leader, f"cluster-put-{number}", "Put", put, LATENCY, 100))
    writers = h2load(leader, "Put", put, 100_000_000, WRITERS, 1)
    try:
        # h2load needs some time to connect all clients.
        begun = revision(leader) + 5 * WRITERS
        wait_for(lambda: revision(leader) > begun, f"{5 * WRITERS} puts of {WRITERS} clients")
        begun, since = revision(leader), time.monotonic()
        reads = durations(leader, f"cluster-read-{number}", "Range", read, DISTURBED_READS, 10)
        written, took_reads = revision(leader) - begun, time.monotonic() - since
        print(f"    {leader.label}: {written / took_reads:.0f} puts per second during the reads, whose median was "
              f"{reads[len(reads) // 2] / 1000:.1f} ms", flush=True)
        if writers.poll() is not None or written < DISTURBED_READS:
            raise RuntimeError(f"clusters: {WRITERS} clients wrote only {written} times during the reads")
    finally:
        writers.kill()
        writers.communicate()
    return shared, alone, LATENCY / took, times[len(times) * 99 // 100] / 1000, reads[len(reads) * 99 // 100] / 1000


def part_instructions(kinds, table, folder):
    """Counts the instructions per request of the second server with callgrind, which cannot run Go programs."""
    # Tests/run.sh does not install valgrind, and the result of a test must not depend on whether a machine has it.
    if not (FULL or "instructions" in sys.argv) or not shutil.which("valgrind") or not shutil.which("strip"):
        return print("instructions: not counted, which needs valgrind, strip, and ETCD_BENCH=1 or the name of this part")
    requests = {
        "serializable": ("Range", pb.RangeRequest(key=key16(7), serializable=True)),
        "linearizable": ("Range", pb.RangeRequest(key=key16(7))),
        "put": ("Put", pb.PutRequest(key=key16(7), value=b"v" * 256)),
    }
    few, more = (2_000, 12_000) if FULL else (200, 1_200)
    for name, (method, message) in requests.items():
        counts = []
        body = message_file(folder, "counted", message)
        for number in (few, more):
            server = Bench(kinds[1])
            server.side = "b"
            # valgrind cannot read the debug information of recent compilers.
            stripped = os.path.join(folder, "stripped")
            subprocess.run(["strip", "--strip-debug", "-o", stripped, server.program], check=True)
            server.program = stripped
            server.under = ["valgrind", "--tool=callgrind", f"--callgrind-out-file={raw_file(server, f'{name}-{number}', 'callgrind')}"]
            server.start(120)
            server.fill(1_000, key16, 256)
            h2load(server, method, body, number, 16, 16).communicate()
            server.stop(120)
            found = re.findall(r"Collected : (\d+)", server.tail(60))
            if not found:
                raise RuntimeError(f"instructions: callgrind has not reported a count:\n{server.tail()}")
            counts.append(int(found[-1]))
            server.remove()
        print(f"{'instructions per request, ' + name:46} {'':12} {(counts[1] - counts[0]) / (more - few):12.0f}  (callgrind, in user mode, all threads)",
              flush=True)
    table.count(True)


PARTS = {"reads": part_reads, "puts": part_puts, "latency": part_latency, "patient": part_patient, "memory": part_memory,
         "compactions": part_compactions, "defragmentations": part_defragmentations, "leases": part_leases,
         "watchers": part_watchers, "starts": part_starts, "tools": part_tools, "clusters": part_clusters,
         "instructions": part_instructions}


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("parts", nargs="*", default=[])
    parser.add_argument("--sides", nargs=2, default=["real", "ours"])
    options = parser.parse_args()
    table = Table(options.sides)
    with open("/proc/cpuinfo") as file:
        model = next((line.split(":")[1].strip() for line in file if line.startswith("model name")), "unknown")
    print(f"{os.cpu_count()} x {model}; load {os.getloadavg()[0]:.1f}; {'full size' if FULL else 'small run without limits'}; "
          f"median of {ROUNDS}; raw output in {RAW}")
    print(f"{'':46} {options.sides[0]:>12} {options.sides[1]:>12} {'':8} {'ratio':>22}")
    folder = tempfile.mkdtemp()
    for name in options.parts or PARTS:
        try:
            PARTS[name](options.sides, table, folder)
        except (RuntimeError, grpc.RpcError) as error:
            print(f"WRONG {name}: {error}")
            table.failed += 1
    shutil.rmtree(folder)
    os.makedirs(RAW, exist_ok=True)
    with open(os.path.join(RAW, "figures.json"), "w") as file:
        json.dump([dict(zip(("what", "unit", *(f"{side}:{kind}" for side, kind in zip("ab", options.sides)), "ratio", "judged"), row))
                   for row in table.rows], file, indent=1)
    print(f"{table.passed} passed, {table.failed} failed")
    sys.exit(table.failed > 0)


if __name__ == "__main__":
    main()
