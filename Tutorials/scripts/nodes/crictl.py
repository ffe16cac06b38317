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
from cluster import Problem, identify


def crictl(node, arguments):
    parser = argparse.ArgumentParser(prog="crictl", description="This crictl has only three commands.")
    commands = parser.add_subparsers(dest="command", required=True)
    listing, logs, stopping = (commands.add_parser(name) for name in ("ps", "logs", "stop"))
    listing.add_argument("-a", "--all", action="store_true")
    listing.add_argument("-q", "--quiet", action="store_true")
    listing.add_argument("--name", default="")
    logs.add_argument("--tail", type=int, default=0)
    logs.add_argument("-p", "--previous", action="store_true")
    logs.add_argument("id")
    stopping.add_argument("ids", nargs="+")
    options = parser.parse_args(arguments)
    if options.command == "ps":
        list_containers(node, options)
    elif options.command == "logs":
        log = find(node, options.id)["log"]
        print_tail(node.read(f"{os.path.dirname(log)}/previous.log" if options.previous else log), options.tail)
    else:
        for pod in [find(node, name) for name in options.ids]:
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


def find(node, word):
    """Returns the status of the pod with this name or unique container ID prefix."""
    pods = node.pods()
    found = [pods[word]] if word in pods else [pod for pod in pods.values() if word and pod["id"].startswith(word)]
    if len(found) != 1:
        raise Problem(f"There is no container {word}. An ID changes with each start, so try a name: {', '.join(pods)}.")
    return found[0]


def stop(pod):
    """Sends SIGTERM, then SIGKILL if the process outlasts the grace period. Signal 0, in between, does nothing."""
    deadline = time.monotonic() + kubelet.GRACE_SECONDS
    how = signal.SIGTERM
    while pod["process"] and identify(pod["process"][0]) == pod["process"]:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pod["process"][0], how)
        time.sleep(0.05)
        how = signal.SIGKILL if time.monotonic() > deadline else 0


def journalctl(node, arguments):
    parser = argparse.ArgumentParser(
        prog="journalctl", description="This journalctl shows only the log of the kubelet."
    )
    parser.add_argument("-n", "--lines", type=int, default=0)
    print_tail(node.read(kubelet.LOG), parser.parse_known_args(arguments)[0].lines)


def print_tail(text, count):
    """Prints the last `count` lines, or all of them if `count` is 0."""
    print("".join(text.splitlines(keepends=True)[-count:]), end="")
