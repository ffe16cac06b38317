"""crictl.py: the commands an administrator uses to inspect a node when kubectl doesn't work.

    crictl ps [-a] [-q] [--name NAME]    lists running containers; with -a, also those that have exited
    crictl logs [--tail N] [-p] ID       prints a container's output; with -p, the previous one's
    crictl stop ID...                    stops containers, which the kubelet then restarts
    journalctl -u kubelet [-n N]         what the kubelet has done, and why

Students take these commands to real nodes, so we offer no shortcuts or columns that the real crictl lacks.

READ NEXT  Tutorials/tutorials/21-kubernetes.md
"""

import argparse
import contextlib
import os
import re
import signal
import time

import kubelet
from cluster import Problem, is_alive

POLL_SECONDS = 0.05


def crictl_parser():
    parser = argparse.ArgumentParser(prog="crictl", description="This crictl has only three commands.")
    commands = parser.add_subparsers(dest="command", required=True)

    listing = commands.add_parser("ps", allow_abbrev=False)
    listing.add_argument("-a", "--all", action="store_true")
    listing.add_argument("-q", "--quiet", action="store_true")
    listing.add_argument("--name", default="")

    logs = commands.add_parser("logs", allow_abbrev=False)
    logs.add_argument("--tail", type=int, default=0)
    logs.add_argument("-p", "--previous", action="store_true")
    logs.add_argument("id")

    stopping = commands.add_parser("stop")
    stopping.add_argument("ids", nargs="+")
    return parser


def crictl(node, arguments):
    options = crictl_parser().parse_args(arguments)
    if options.command == "ps":
        list_containers(node, options)
    elif options.command == "logs":
        log = find(node, options.id)["log"]
        if options.previous:
            log = f"{os.path.dirname(log)}/previous.log"
        print_tail(node.read(log), options.tail)
    else:
        # Look them all up first, so that a typo in one ID stops nothing.
        pods = [find(node, prefix) for prefix in options.ids]
        for pod in pods:
            stop(pod)


def list_containers(node, options):
    if not options.quiet:
        print(f"{'CONTAINER':15}{'STATE':9}{'NAME':25}ATTEMPT")
    for name, pod in sorted(node.pods().items()):
        if (pod["process"] or options.all) and re.search(options.name, name):
            state = "Running" if pod["process"] else "Exited"
            columns = f"{state:9}{name:24} {pod['starts'] - 1}"
            print(pod["id"] if options.quiet else f"{pod['id']:15}{columns}")


def find(node, prefix):
    """Returns the status of the one pod whose container ID starts with this prefix."""
    found = [pod for pod in node.pods().values() if prefix and pod["id"].startswith(prefix)]
    if len(found) != 1:
        # Recent runtimes ignore a request to stop an unknown container, but an error teaches more.
        raise Problem(
            f"{prefix} doesn't identify a container. crictl takes an ID, not a name, and the ID changes with each "
            "start. Look it up with `crictl ps -a`, or use `$(crictl ps -a -q --name NAME | head -1)`."
        )
    return found[0]


def stop(pod):
    """Sends SIGTERM and waits for the process to exit. Sends SIGKILL if it outlasts the grace period."""
    process = pod["process"]
    if not process or not is_alive(process):
        return

    pid, _start_time = process
    deadline = time.monotonic() + kubelet.GRACE_SECONDS
    with contextlib.suppress(ProcessLookupError):  # It can exit just before either signal.
        os.kill(pid, signal.SIGTERM)
        while is_alive(process):
            if time.monotonic() > deadline:
                os.kill(pid, signal.SIGKILL)
            time.sleep(POLL_SECONDS)


def journalctl(node, arguments):
    parser = argparse.ArgumentParser(
        prog="journalctl", description="This journalctl shows only the log of the kubelet."
    )
    parser.add_argument("-n", "--lines", type=int, default=0)
    options, _ignored = parser.parse_known_args(arguments)
    print_tail(node.read(kubelet.LOG), options.lines)


def print_tail(text, count):
    """Prints the last `count` lines, or all of them if `count` is 0."""
    lines = text.splitlines(keepends=True)
    if count != 0:
        lines = lines[-count:]
    print("".join(lines), end="")
