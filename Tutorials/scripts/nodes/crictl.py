"""crictl.py: the commands an administrator uses to inspect a node when kubectl doesn't work.

    crictl ps [-a] [-q] [--name NAME]    lists running containers; with -a, also those that have exited
    crictl logs [--tail N] [-p] ID       prints a container's output; with -p, the previous one's. A name works as an ID
    crictl stop ID...                    stops containers, which the kubelet then restarts
    journalctl -u kubelet [-n N]         what the kubelet has done, and why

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

    listing = commands.add_parser("ps")
    listing.add_argument("-a", "--all", action="store_true")
    listing.add_argument("-q", "--quiet", action="store_true")
    listing.add_argument("--name", default="")

    logs = commands.add_parser("logs")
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
        # Look them all up first, so that a typo in one name stops nothing.
        pods = [find(node, name) for name in options.ids]
        for pod in pods:
            stop(pod)


def list_containers(node, options):
    if not options.quiet:
        print(f"{'CONTAINER':15}{'STATE':9}{'READY':7}{'ATTEMPT':9}NAME")
    for name, pod in sorted(node.pods().items()):
        if (pod["process"] or options.all) and re.search(options.name, name):
            state = "Running" if pod["process"] else "Exited"
            ready = "yes" if pod["ready"] else "no"
            columns = f"{state:9}{ready:7}{pod['starts'] - 1:<9}{name}"
            print(pod["id"] if options.quiet else f"{pod['id']:15}{columns}")


def find(node, name_or_id):
    """Returns the status of the pod with this name or unique container ID prefix."""
    pods = node.pods()
    if name_or_id in pods:
        return pods[name_or_id]
    found = [pod for pod in pods.values() if name_or_id and pod["id"].startswith(name_or_id)]
    if len(found) != 1:
        raise Problem(
            f"There is no container {name_or_id}. An ID changes with each start, so try a name: {', '.join(pods)}."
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
