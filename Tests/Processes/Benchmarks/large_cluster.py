"""large_cluster.py: what it costs three members to serve a Kubernetes cluster with any number of nodes.

    export ETCD_PROGRAMS=.build/release
    export PYTHONPATH=Tests/Processes
    .venv/bin/python Tests/Processes/Benchmarks/large_cluster.py 1000                 this server
    .venv/bin/python Tests/Processes/Benchmarks/large_cluster.py 1000 /usr/bin/etcd   any other

apiservers.go describes the load. Each phase has these figures. Sizes are in millions of bytes, and sums are over all
members:

    cpu, loop          seconds: the sum, and the main thread of the busiest member
    memory             the peak of the sum of anonymous memory
    latency            milliseconds for a write, 99th percentile
    database           the size of the largest one, which counts for the quota
    payload            the keys and values that the clients have sent
    disk               what the device has received, from any program. It is missing if the files are on no block device
    charged            what the kernel has charged to the members (`write_bytes`)
    log, pages         what this server has passed to the kernel for its two kinds of files
"""

import argparse
import json
import mmap
import os
import re
import subprocess
import time
from pathlib import Path

from harness.members import STEADY
from harness.servers import PROGRAMS, at_end
from harness.storage import boltfile
from harness.workloads.bench import Side
from harness.workloads.expensive import main_thread_seconds

FLAGS = ["--snapshot-count=10000", "--quota-backend-bytes=8000000000", *STEADY]


def io_counter(task, name):
    """Reads one I/O counter, given a process's or thread's directory in /proc."""
    return int(re.search(rf"(?m)^{name}: (\d+)", Path(task, "io").read_text())[1])


class LargeCluster:
    """Three members with TLS, and the simulated API servers that load them. `speed` accelerates the load's clock."""

    def __init__(self, kind, nodes, speed=1):
        self.side = Side(kind, members=3, flags=FLAGS, tls=True).start()
        self.clients = subprocess.Popen(
            self.side.loadgen_command("kubernetes", nodes, speed),
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        )
        at_end(self.clients.communicate)
        at_end(self.clients.kill)

    def written(self):
        """The cumulative bytes written, by counter name."""
        processes = [Path(f"/proc/{member.pid}") for member in self.side.members]
        counters = {"charged": sum(io_counter(process, "write_bytes") for process in processes)}

        # Our server writes the WAL and the database on separate threads, so per-thread counters tell them apart.
        threads = [
            thread
            for member in self.side.members
            if member.kind == "ours"
            for thread in Path(f"/proc/{member.pid}/task").iterdir()
        ]
        for name, thread_name in ("log", "etcd-wal\n"), ("pages", "etcd-pages\n"):
            counters[name] = sum(
                io_counter(thread, "wchar") for thread in threads if (thread / "comm").read_text() == thread_name
            )

        # The seventh field of a block device's statistics counts the 512-byte sectors written.
        device = os.stat(self.side.server.directory).st_dev
        if (statistics := Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat")).exists():
            sectors_written = int(statistics.read_text().split()[6])
            counters["disk"] = 512 * sectors_written
        return counters

    def run(self, *phase):
        """Sends a phase's name and arguments to apiservers.go, waits for it to finish and returns the measurements."""
        written_before = self.written()
        loop_cpu_before = list(map(main_thread_seconds, self.side.members))
        with self.side.measuring() as cost:
            print(*phase, file=self.clients.stdin, flush=True)
            line = self.clients.stdout.readline()
        assert line, "the clients have failed"
        busiest_loop_cpu = max(
            main_thread_seconds(member) - earlier for member, earlier in zip(self.side.members, loop_cpu_before)
        )
        # Give the members time to commit their last batch of pages, so that it counts toward this phase.
        time.sleep(0.3)
        figures = json.loads(line) | {
            name: (count - written_before[name]) / 1e6 for name, count in self.written().items()
        }
        database = max(member.ask("Status", timeout=60).dbSize for member in self.side.members)
        return figures | {
            "seconds": cost.seconds,
            "cpu": cost.cpu,
            "loop": busiest_loop_cpu,
            "memory": cost.megabytes * 2**20 / 1e6,
            "database": database / 1e6,
        }

    def space_usage(self):
        """Breaks down the space in a follower's database file, in MB."""
        member = self.side.cluster.followers()[0]
        # Suspend the member so that the file doesn't change while we read it.
        member.pause()
        with (
            open(Path(member.directory, "member/snap/db"), "rb") as file,
            mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ) as data,
        ):
            parts = boltfile.space_usage(data)
        member.resume()
        return {name: count / 1e6 for name, count in parts.items()}


def phases(kind, nodes, seconds=20, speed=1):
    """Yields each phase's name and measurements. The first and last include a breakdown of the database file."""
    cluster = LargeCluster(kind, nodes, speed)
    # The number of updates in the lease and pod bursts. "day" is apiservers.go's name for steady-state load.
    burst = min(20 * nodes, 20_000)
    yield "create", cluster.run("create") | cluster.space_usage()
    yield "day", cluster.run("day", seconds)
    yield "list", cluster.run("list", seconds // 2)
    yield "leases", cluster.run("leases", burst)
    yield "pods", cluster.run("pods", burst)
    yield "compaction", cluster.run("compaction", seconds // 2, cluster.side.revision()) | cluster.space_usage()


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("nodes", type=int)
    parser.add_argument("etcd", nargs="?", help="the program, if it is not this server")
    arguments = parser.parse_args()
    PROGRAMS["other"] = arguments.etcd
    for phase, figures in phases("other" if arguments.etcd else "ours", arguments.nodes):
        print(
            f"{phase:11}",
            ", ".join(f"{name} {round(figure, 2):g}" for name, figure in figures.items() if figure),
            flush=True,
        )
