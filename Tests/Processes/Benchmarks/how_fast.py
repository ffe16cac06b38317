"""how_fast.py: benchmarks this server against Go etcd, and updates the tables in how-fast.md and the README.

    export ETCD_PROGRAMS=.build/release ETCD_NEWEST=/path/to/go/etcd
    PYTHONPATH=Tests/Processes .venv/bin/python Tests/Processes/Benchmarks/how_fast.py

It needs an idle machine for about half an hour, and should be run with the newest release of Go etcd.

A single run says little on a shared machine, so every benchmark is repeated with a new cluster. The two servers take
turns, which means a slow spell affects both. All the samples are recorded in how_fast.json, and how_fast_tables.py
turns them into tables. The text around the tables is written by hand, so check that it still fits the new results.
"""

import argparse
import collections
import dataclasses
import datetime
import json
import os
import re
import resource
import subprocess
import time
from pathlib import Path

from how_fast_tables import OURS, PAGES, THEIRS, with_tables
from large_cluster import phases
from real_networks import measure_cluster

from harness.servers import CHECKOUT, PROGRAMS, scope
from harness.workloads.bench import Side

RECORD = Path(__file__).with_suffix(".json")
#: The binary behind each name in the tables, as a `kind` in servers.py.
KINDS = {THEIRS: "newest", OURS: "ours"}
FLAGS = ["--quota-backend-bytes=8000000000"]
VALUE_BYTES = 100
#: We discard the results if other processes and the kernel used more than this share of the machine's CPU time.
MAX_BACKGROUND_SHARE = 0.05


@dataclasses.dataclass(frozen=True)
class Plan:
    """What to measure. The defaults are the published benchmarks, and the tests use smaller sizes."""

    runs: int = 5
    nodes: tuple = (200, 1_000)
    steady_seconds: int = 20
    clients: tuple = (1, 100)
    keys: tuple = (1_000_000,)
    #: Round-trip times between members, in milliseconds.
    round_trips: tuple = (2, 100)
    #: The duration of each load with small values.
    milliseconds: int = 3_000


# Each benchmark starts a new cluster of one size, and yields the name and value of every measurement.


def kubernetes(kind, nodes, plan):
    results = dict(phases(kind, nodes, plan.steady_seconds))
    yield "steady-cpu", results["day"]["cpu"]
    yield "steady-latency", results["day"]["latency"]
    yield "steady-memory", results["day"]["memory"]
    yield "steady-disk", results["day"]["disk"]
    yield "burst-cpu", results["pods"]["cpu"]
    yield "compaction-latency", results["compaction"]["latency"]
    yield "database", results["compaction"]["database"]


def small_values(kind, clients, plan):
    # On a busy machine, an election would make requests fail.
    side = Side(kind, members=3, flags=[*FLAGS, "--election-timeout=3000"], tls=True).start()
    keys = 10_000
    side.loadgen("fill", 0, keys, VALUE_BYTES)
    for load in "puts", "gets":
        cost = side.loadgen(load, clients, plan.milliseconds, keys)
        yield f"{load}-cpu", cost.cpu_per_request
        yield f"{load}-latency", cost.percentile(99)


def large_store(kind, keys, plan):
    side = Side(kind, flags=FLAGS).start()
    side.loadgen("fill", 0, keys, VALUE_BYTES)
    side.server.kill()
    yield "restart", side.timed_start()
    yield "store-memory", side.loadgen("gets", 16, plan.milliseconds, keys).megabytes * 2**20 / 1e6


def network(kind, round_trip, plan):
    return measure_cluster(kind, round_trip, plan.milliseconds)


def measure(plan):
    """Returns the conditions, and the samples as results[measurement][size][server]."""
    benchmarks = [
        *((kubernetes, nodes) for nodes in plan.nodes),
        *((small_values, clients) for clients in plan.clients),
        *((large_store, keys) for keys in plan.keys),
        *((network, round_trip) for round_trip in plan.round_trips),
    ]
    samples = collections.defaultdict(lambda: collections.defaultdict(lambda: collections.defaultdict(list)))
    background_shares = []
    for run in range(1, plan.runs + 1):
        started = time.monotonic()
        background_before = background_cpu_seconds()
        for benchmark, size in benchmarks:
            for server, kind in KINDS.items():
                print(f"Run {run} of {plan.runs}: {benchmark.__name__} {size}, {server}", flush=True)
                with scope():
                    for name, value in benchmark(kind, size, plan):
                        samples[name][str(size)][server].append(float(f"{value:.4g}"))
        available_seconds = (time.monotonic() - started) * os.cpu_count()
        background_shares.append((background_cpu_seconds() - background_before) / available_seconds)
    return {"conditions": conditions(plan) | {"background": round(max(background_shares), 2)}} | samples


def background_cpu_seconds():
    """The whole machine's CPU time, minus that of this script and its finished children."""
    with open("/proc/stat") as file:
        user, nice, system, _, _, interrupts, soft, stolen = map(int, file.readline().split()[1:9])
    own = sum(sum(resource.getrusage(who)[:2]) for who in (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN))
    return (user + nice + system + interrupts + soft + stolen) / os.sysconf("SC_CLK_TCK") - own


def conditions(plan):
    """What a reader needs to know about the machine and the other server."""
    processor = re.search(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text())
    return {
        "date": str(datetime.date.today()),
        "runs": plan.runs,
        "cores": os.cpu_count(),
        "processor": processor[1] if processor else "unknown processor",
        "version": subprocess.check_output([PROGRAMS["newest"], "--version"], text=True).split()[2],
    }


def recorded():
    """Returns what `measure` returned for the published benchmarks."""
    return json.loads(RECORD.read_text())


def save(results):
    """Writes one line per measurement, which keeps the file's diffs readable."""
    lines = [f'"{name}": {json.dumps(result)}' for name, result in results.items()]
    RECORD.write_text("{\n" + ",\n".join(lines) + "\n}\n")


def main():
    argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter).parse_args()
    if not os.environ.get("ETCD_NEWEST"):
        raise SystemExit("Set ETCD_NEWEST to the newest Go etcd. Debian's is too old for the published benchmarks.")

    results = measure(Plan())
    if (share := results["conditions"]["background"]) > MAX_BACKGROUND_SHARE:
        raise SystemExit(f"Nothing was recorded, because other processes used {share:.0%} of the machine's CPU time.")

    save(results)
    for name in PAGES:
        page = Path(CHECKOUT, name)
        page.write_text(with_tables(page.read_text("utf-8"), results), "utf-8")


if __name__ == "__main__":
    main()
