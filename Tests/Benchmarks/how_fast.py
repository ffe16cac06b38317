"""how_fast.py: measures this server beside etcd, and writes Tutorials/reference/how-fast.md, its plots, and the table in README.md.

    PYTHONPATH=Tests .venv/bin/python Tests/Benchmarks/how_fast.py               it needs a quiet machine and 3 GB of disk
    PYTHONPATH=Tests .venv/bin/python Tests/Benchmarks/how_fast.py kubernetes    only prints what the calls of Kubernetes cost

    section     servers                              loads (crowd.go), for each point
    one         one member, 10,000 keys              puts, then linearizable gets, by 1 to 1,000 clients
    three       three members with TLS, the same     the same, sent to all members in turn
    store       one member, growing to 5 million     fill; kill -9 and start; gets by 16 clients; a list in pages

Loads last for a fixed time, so that the run does not take longer when a server is slow. how_fast_page.py draws the results.
"""
import argparse
import collections
import os
import resource
import subprocess
import time
from pathlib import Path

from how_fast_page import OURS, THEIRS, with_table, write_page

from harness.bench import Side
from harness.servers import CHECKOUT, PROGRAMS, scope

KINDS = {THEIRS: "newest", OURS: "ours"}
FLAGS = ["--quota-backend-bytes=8000000000"]
Sizes = collections.namedtuple("Sizes", "clients keys milliseconds")
PAGE = Sizes(clients=(1, 10, 100, 1_000), keys=(10_000, 100_000, 1_000_000, 5_000_000), milliseconds=2_000)


def crowds(side, sizes):
    """Yields the name of a plot, and the two coordinates of a point."""
    side.crowd("fill", 0, sizes.keys[0], 100)
    for clients in sizes.clients:
        costs = {load: side.crowd(load, clients, sizes.milliseconds, sizes.keys[0]) for load in ("puts", "gets")}
        for load, cost in costs.items():
            yield f"{load}-cpu", clients, cost.cpu_per_request
            yield f"{load}-latency", clients, cost.percentile(99)
        yield "memory", clients, max(cost.megabytes for cost in costs.values())


def one(kind, sizes):
    return crowds(Side(kind, flags=FLAGS).start(), sizes)


def three(kind, sizes):
    # On a busy machine, an election would make requests fail.
    return crowds(Side(kind, members=3, flags=[*FLAGS, "--election-timeout=3000"], tls=True).start(), sizes)


def store(kind, sizes):
    side = Side(kind, flags=FLAGS).start()
    for before, keys in zip((0, *sizes.keys), sizes.keys):
        yield "fill-cpu", keys, 1e6 * side.crowd("fill", before, keys, 100).cpu / (keys - before)
        side.server.kill()
        yield "start", keys, side.timed_start()
        gets = side.crowd("gets", 16, sizes.milliseconds, keys)
        yield "gets-latency", keys, gets.percentile(99)
        yield "memory", keys, gets.megabytes
        yield "pages-cpu", keys, side.crowd("pages", 2 * sizes.milliseconds, keys, 0).cpu_per_request / 1000


def foreign_seconds():
    """The CPU time of the whole machine, less that of this script and its ended children."""
    with open("/proc/stat") as file:
        user, nice, system, _, _, interrupts, soft, stolen = map(int, file.readline().split()[1:9])
    own = sum(sum(resource.getrusage(who)[:2]) for who in (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN))
    return (user + nice + system + interrupts + soft + stolen) / os.sysconf("SC_CLK_TCK") - own


def measure(sizes):
    """Returns the result for each plot, server, and number of clients or keys; and the largest share of the machine that others used."""
    points, busiest = collections.defaultdict(lambda: collections.defaultdict(dict)), 0
    for section in one, three, store:
        for name, kind in KINDS.items():
            since, foreign = time.monotonic(), foreign_seconds()
            with scope():
                for plot, x, y in section(kind, sizes):
                    points[f"{section.__name__}-{plot}"][name][x] = y
            seconds = time.monotonic() - since
            busy = (foreign_seconds() - foreign) / seconds / os.cpu_count()
            busiest = max(busiest, busy)
            print(f"{section.__name__}, {name}: {seconds:.0f} s, while others used {busy:.0%} of the machine", flush=True)
    return points, busiest


def publish(checkout, points, busy, sizes, duration):
    version = subprocess.check_output([PROGRAMS["newest"], "--version"], text=True).split()[2]
    write_page(Path(checkout, "Tutorials/reference"), points, version, busy, sizes.milliseconds / 1000, duration)
    readme = Path(checkout, "README.md")
    readme.write_text(with_table(readme.read_text("utf-8"), points, version), "utf-8")


def kubernetes(keys=300_000):
    for name, kind in KINDS.items():
        side = Side(kind, flags=FLAGS).start()
        for what, words in (("create them by transactions, 256 writers", ("create", 256, keys, 1000)),
                            ("list them in pages of 500, while others write", ("pages", 10**9, keys, 2)),
                            ("count them 20 times", ("counts", 20, keys)), ("40 clients each list 15 MB", ("lists", 40, 15_000))):
            cost = side.crowd(*words)
            print(f"{name:12} {what:48} {cost.cpu:6.2f} s of CPU, {cost.megabytes:5.0f} MB", flush=True)
        side.server.kill()
        side.timed_start()
        print(f"{name:12} {'start after kill -9':48} {side.cpu_seconds():6.2f} s of CPU", flush=True)
        side.close()


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("what", nargs="?", choices=["page", "kubernetes"], default="page")
    if parser.parse_args().what == "kubernetes":
        kubernetes()
    else:
        began = time.monotonic()
        publish(CHECKOUT, *measure(PAGE), PAGE, time.monotonic() - began)
