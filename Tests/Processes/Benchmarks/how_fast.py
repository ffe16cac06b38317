"""how_fast.py: benchmarks this server against etcd and publishes the results.

It writes Tutorials/reference/how-fast.md, its plots and the README's table. It needs a quiet machine and 6 GB of disk.

    export ETCD_PROGRAMS=.build/release
    PYTHONPATH=Tests/Processes .venv/bin/python Tests/Processes/Benchmarks/how_fast.py kubernetes small

The results are recorded in how_fast.json. Parts that you don't name keep their previous results. ETCD_NEWEST selects
another etcd binary.

    part         section     servers                              loads (loadgen.go), for each point
    kubernetes   nodes       three members with TLS               the phases of large_cluster.py
    small        one         one member, 10,000 keys              puts, then linearizable gets, by 1 to 1,000 clients
                 three       three members with TLS, the same     the same, sent to all members in turn
                 store       one member, growing to 5 million     fill; kill -9 and restart; gets by 16 clients;
                                                                  a paginated list
    networks     network     three members, 2 to 100 ms apart     latency, failover, catch-up and throughput
                                                                  (real_networks.py)

Most loads last for a fixed time, so that the run does not take longer when a server is slow. how_fast_page.py draws the
results.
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

from how_fast_page import OURS, THEIRS, with_table, write_page
from large_cluster import phases
from real_networks import Scenario, measure_cluster

from harness.servers import CHECKOUT, PROGRAMS, scope
from harness.workloads.bench import Side

KINDS = {THEIRS: "newest", OURS: "ours"}
FLAGS = ["--quota-backend-bytes=8000000000"]
# The x-axis values of the plots (nodes, clients and keys), each load's duration, and the network scenario.
Sizes = collections.namedtuple("Sizes", "nodes clients keys milliseconds network", defaults=[Scenario()])
#: The sizes for the published page.
PAGE = Sizes(
    nodes=(200, 1_000, 5_000),
    clients=(1, 10, 100, 1_000),
    keys=(10_000, 100_000, 1_000_000, 5_000_000),
    milliseconds=2_000,
)
VALUE_BYTES = 100
RECORD = Path(__file__).with_suffix(".json")


def nodes(kind, sizes):
    """Measures the Kubernetes load at each cluster size. Like every section, yields (plot name, x, y)."""
    for count in sizes.nodes:
        with scope():
            for phase, figures in phases(kind, count):
                yield from ((f"{phase}-{name}", count, figure) for name, figure in figures.items())


def client_scaling(side, sizes):
    """Measures CPU time (µs), p99 latency (ms) and memory as the number of clients grows."""
    side.loadgen("fill", 0, sizes.keys[0], VALUE_BYTES)
    for clients in sizes.clients:
        costs = {load: side.loadgen(load, clients, sizes.milliseconds, sizes.keys[0]) for load in ("puts", "gets")}
        for load, cost in costs.items():
            yield f"{load}-cpu", clients, cost.cpu_per_request
            yield f"{load}-latency", clients, cost.percentile(99)
        yield "memory", clients, max(cost.megabytes for cost in costs.values())


def one(kind, sizes):
    """The section for a single member."""
    return client_scaling(Side(kind, flags=FLAGS).start(), sizes)


def three(kind, sizes):
    """The section for three members with TLS."""
    # On a busy machine, an election would make requests fail.
    return client_scaling(Side(kind, members=3, flags=[*FLAGS, "--election-timeout=3000"], tls=True).start(), sizes)


def store(kind, sizes):
    """Grows one member's store step by step, and measures a restart, gets and a list at each size."""
    side = Side(kind, flags=FLAGS).start()
    for before, keys in zip((0, *sizes.keys), sizes.keys):
        yield "fill-cpu", keys, 1e6 * side.loadgen("fill", before, keys, VALUE_BYTES).cpu / (keys - before)
        side.server.kill()
        yield "start", keys, side.timed_start()
        gets = side.loadgen("gets", 16, sizes.milliseconds, keys)
        yield "gets-latency", keys, gets.percentile(99)
        yield "memory", keys, gets.megabytes
        yield "pages-cpu", keys, side.loadgen("pages", 2 * sizes.milliseconds, keys).cpu_per_request / 1000


def network(kind, sizes):
    """Measures a new three-member cluster at each round-trip time."""
    for round_trip in sizes.network.round_trips:
        with scope():
            for name, figure in measure_cluster(kind, round_trip, sizes.network, sizes.milliseconds):
                yield name, round_trip, figure


#: Each part's sections. Except for `nodes`, a function's name is the prefix of its plots in how_fast.json.
PARTS = {"kubernetes": [nodes], "small": [one, three, store], "networks": [network]}


def background_cpu_seconds():
    """The whole machine's CPU time, minus that of this script and its finished children."""
    with open("/proc/stat") as file:
        user, nice, system, _, _, interrupts, soft, stolen = map(int, file.readline().split()[1:9])
    own = sum(sum(resource.getrusage(who)[:2]) for who in (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN))
    return (user + nice + system + interrupts + soft + stolen) / os.sysconf("SC_CLK_TCK") - own


def measure(part, sizes):
    """Returns the conditions, and the result for each plot, server, and number of nodes, clients or keys."""
    points = collections.defaultdict(lambda: collections.defaultdict(dict))
    peak_share = 0
    began = time.monotonic()
    for section in PARTS[part]:
        for name, kind in KINDS.items():
            section_began = time.monotonic()
            background_before = background_cpu_seconds()
            with scope():
                for plot, x, y in section(kind, sizes):
                    points[plot if section is nodes else f"{section.__name__}-{plot}"][name][x] = float(f"{y:.4g}")
            seconds = time.monotonic() - section_began
            background_share = (background_cpu_seconds() - background_before) / seconds / os.cpu_count()
            peak_share = max(peak_share, background_share)
            print(
                f"{section.__name__}, {name}: {seconds:.0f} s, while others used {background_share:.0%} of the machine",
                flush=True,
            )

    # Record the conditions for the page. The `|$` lets the search succeed when there's no model name.
    processor = re.search(r"model name\s*: (.*)|$", Path("/proc/cpuinfo").read_text())[1] or "unknown processor"
    conditions = {
        "date": str(datetime.date.today()),
        "minutes": round((time.monotonic() - began) / 60),
        "cores": os.cpu_count(),
        "processor": processor,
        "busy": round(peak_share, 2),
        "seconds": sizes.milliseconds / 1000,
        "version": subprocess.check_output([PROGRAMS["newest"], "--version"], text=True).split()[2],
    }
    if part == "networks":
        conditions |= dataclasses.asdict(sizes.network)
    return {part: conditions} | points


def recorded():
    """Loads how_fast.json, turning the x values back into integers, since JSON keys are always strings."""
    return json.loads(
        RECORD.read_text(),
        object_hook=lambda fields: {int(name) if name.isdigit() else name: fields[name] for name in fields},
    )


def publish(checkout, results):
    """Rewrites the page, its plots and the README's table."""
    write_page(Path(checkout, "Tutorials/reference"), results)
    readme = Path(checkout, "README.md")
    readme.write_text(with_table(readme.read_text("utf-8"), results), "utf-8")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("parts", nargs="*", help=" or ".join(PARTS))
    parser.add_argument(
        "--nodes", nargs="+", type=int, default=PAGE.nodes, help="at least two sizes of the cluster, in ascending order"
    )
    arguments = parser.parse_args()
    for part in arguments.parts:
        results = recorded() | measure(part, PAGE._replace(nodes=arguments.nodes))
        RECORD.write_text(
            "{\n" + ",\n".join(f'"{name}": {json.dumps(result)}' for name, result in results.items()) + "\n}\n"
        )
    publish(CHECKOUT, recorded())
