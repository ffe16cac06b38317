"""how_fast.py: the measurements for the page "How fast is it?". Started by how_fast.sh.

    section     servers                              loads (crowd.go), for each point
    one         one member, 10,000 keys              puts, then linearizable gets, by 1 to 1,000 clients
    three       three members with TLS, the same     the same, sent to all members in turn
    store       one member, growing to 5 million     fill; kill -9 and start; gets by 16 clients; a list in pages

Loads last for a fixed time, so that the run does not take longer when a server is slow. how_fast_page.py draws the results.
"""
import collections
import json
import os
import pathlib
import resource
import shutil
import socket
import subprocess
import sys
import threading
import time

import grpc

# It also puts the data of all servers on a real disk.
from compare import range_request, receives_response
from how_fast_page import OURS, THEIRS, with_table, write_page
from harness import results
from harness.go import go
from harness.members import Cluster
from harness.servers import CHECKOUT, PROGRAMS, Server, certificates, work_directory

MODE, = sys.argv[1:] or ["page"]
SMALL = MODE == "small"
KINDS = {THEIRS: "newest", OURS: "ours"}
CLIENTS = (1, 10) if SMALL else (1, 10, 100, 1_000)
SIZES = (1_000, 3_000) if SMALL else (10_000, 100_000, 1_000_000, 5_000_000)
MILLISECONDS = 100 if SMALL else 2_000
FLAGS = ["--quota-backend-bytes=8000000000"]
CROWD = os.path.join(work_directory(), "crowd")
#: For each plot, each server, and each number of clients or keys: the result.
points = collections.defaultdict(lambda: collections.defaultdict(dict))


def cpu_seconds(server):
    """Of all threads, also those that have ended. The number is Linux's clock for a process."""
    return time.clock_gettime(~server.pid << 3 | 2)


def megabytes(server):
    with open(f"/proc/{server.pid}/status") as file:
        return int(next(line for line in file if line.startswith("RssAnon")).split()[1]) / 1024


def load(servers, *words, authority=None):
    """Runs crowd.go. Returns its result, with the CPU time and the peak of the anonymous memory of all servers together."""
    peak, is_over = [0], threading.Event()

    def sample():
        while True:
            peak[0] = max(peak[0], sum(map(megabytes, servers)))
            if is_over.wait(0.02):
                return
    sampler, before = threading.Thread(target=sample, daemon=True), sum(map(cpu_seconds, servers))
    sampler.start()
    output = subprocess.run([CROWD, ",".join(server.address for server in servers), *map(str, words)], stdout=subprocess.PIPE,
                            check=True, env={**os.environ, "CROWD_CA": authority or ""}).stdout
    is_over.set()
    sampler.join()
    return {**json.loads(output), "cpu": sum(map(cpu_seconds, servers)) - before, "megabytes": peak[0]}


def crowds(section, name, servers, authority=None):
    load(servers, "fill", 0, SIZES[0], 100, authority=authority)
    for clients in CLIENTS:
        memory = 0
        for call in ("puts", "gets"):
            result = load(servers, call, clients, MILLISECONDS, SIZES[0], authority=authority)
            points[f"{section}-{call}-cpu"][name][clients] = 1e6 * result["cpu"] / result["requests"]
            points[f"{section}-{call}-latency"][name][clients] = result["p99_us"] / 1000
            memory = max(memory, result["megabytes"])
        points[f"{section}-memory"][name][clients] = memory


def one(name):
    server = Server(KINDS[name], flags=FLAGS).start()
    crowds("one", name, [server])
    server.kill()


def three(name):
    folder = certificates()
    authority = f"{folder}/ca.pem"
    flags = [f"--{side}{flag}" for side in ("", "peer-") for flag in (f"cert-file={folder}/server.pem", f"key-file={folder}/server.key")]
    # On a busy machine, an election would make requests fail.
    flags += ["--election-timeout=3000"]
    with open(authority, "rb") as file:
        cluster = Cluster([KINDS[name]] * 3, flags=FLAGS + flags + [f"--peer-trusted-ca-file={authority}"],
                          credentials=grpc.ssl_channel_credentials(file.read())).start()
    crowds("three", name, cluster.members, authority)
    cluster.close()


def restart(server):
    """Kills the server. Returns the seconds from its next start to its first response to a linearizable get."""
    server.kill()
    since = time.perf_counter()
    server.spawn()
    while server.process.poll() is None:
        try:
            with socket.create_connection(("127.0.0.1", server.client_port), 600) as client:
                client.sendall(range_request())
                if receives_response(client):
                    return time.perf_counter() - since
        except OSError:
            time.sleep(0.002)
    raise RuntimeError(f"{server.label} does not start:\n{server.tail()}")


def store(name):
    server = Server(KINDS[name], flags=FLAGS).start()
    for before, keys in zip((0,) + SIZES, SIZES):
        points["store-fill-cpu"][name][keys] = 1e6 * load([server], "fill", before, keys, 100)["cpu"] / (keys - before)
        points["store-start"][name][keys] = restart(server)
        gets = load([server], "gets", 16, MILLISECONDS, keys)
        points["store-gets-latency"][name][keys] = gets["p99_us"] / 1000
        points["store-memory"][name][keys] = gets["megabytes"]
        pages = load([server], "pages", 2 * MILLISECONDS, keys, 0)
        points["store-pages-cpu"][name][keys] = 1e3 * pages["cpu"] / pages["requests"]
    server.kill()
    shutil.rmtree(server.directory)


def kubernetes(keys=300_000):
    for name, kind in KINDS.items():
        server = Server(kind, flags=FLAGS).start()
        for what, words in (("create them by transactions, 256 writers", ("create", 256, keys, 1000)),
                            ("list them in pages of 500, while others write", ("pages", 10**9, keys, 2)),
                            ("count them 20 times", ("counts", 20, keys)), ("40 clients each list 15 MB", ("lists", 40, 15_000))):
            result = load([server], *words)
            print(f"{name:12} {what:48} {result['cpu']:6.2f} s of CPU, {result['megabytes']:5.0f} MB", flush=True)
        restart(server)
        print(f"{name:12} {'start after kill -9':48} {cpu_seconds(server):6.2f} s of CPU", flush=True)
        server.kill()


def foreign_seconds():
    """The CPU time of the whole machine, less that of this script and its ended children."""
    with open("/proc/stat") as file:
        user, nice, system, _, _, interrupts, soft, stolen = map(int, file.readline().split()[1:9])
    own = sum(sum(resource.getrusage(who)[:2]) for who in (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN))
    return (user + nice + system + interrupts + soft + stolen) / os.sysconf("SC_CLK_TCK") - own


def main():
    assert MODE in ("page", "small", "kubernetes"), f"unknown mode {MODE}"
    go("build", "-o", CROWD, os.path.join(CHECKOUT, "Tests/Benchmarks/crowd.go"))
    if MODE == "kubernetes":
        return kubernetes()
    began, busiest = time.monotonic(), 0
    for section in (one, three, store):
        for name in KINDS:
            since, foreign = time.monotonic(), foreign_seconds()
            section(name)
            seconds = time.monotonic() - since
            busy = (foreign_seconds() - foreign) / seconds / os.cpu_count()
            busiest = max(busiest, busy)
            print(f"{section.__name__}, {name}: {seconds:.0f} s, while others used {busy:.0%} of the machine", flush=True)
    version = subprocess.run([PROGRAMS["newest"], "--version"], stdout=subprocess.PIPE, text=True, check=True).stdout.split()[2]
    folder = os.path.join(CHECKOUT, ".build/tests/how-fast" if SMALL else "Tutorials/reference")
    plots = write_page(folder, points, version, busiest, MILLISECONDS / 1000, time.monotonic() - began, draws_all=SMALL)
    readme = with_table(pathlib.Path(CHECKOUT, "README.md").read_text("utf-8"), points, version)
    pathlib.Path(folder if SMALL else CHECKOUT, "README.md").write_text(readme, "utf-8")
    results.check(plots == len(points) or not SMALL, f"{folder}/how-fast.md has {plots} of {len(points)} plots")
    results.finish()


if __name__ == "__main__":
    main()
