"""versions.py: the steps of an upgrade or a downgrade, as an operator takes them.

A `program` is one of the kinds in servers.py. `ours` runs without --cluster-version, and `ours@3.6` sets it to 3.6.
The kind `newest` is a recent patch release of etcd 3.5, so it's older than the kinds `3.6` and `3.7`.
"""

import contextlib
import json
import urllib.request

from harness.api import pb
from harness.members import PATIENCE, Cluster, wait_for
from harness.workloads.load import REPLIES_PER_STEP

#: Makes the leader notice quickly that a downgrade is complete.
FAST_DOWNGRADE_CHECK = "--downgrade-check-time=200ms"


def choose(member, program):
    """Configures the member's next start for `program`, overwriting its cluster version and extra flags.

    Returns the kind of binary to run, such as "ours" for "ours@3.6". It doesn't restart the member.
    """
    kind, _, member.version = program.partition("@")
    member.flags = [FAST_DOWNGRADE_CHECK] if kind in ("ours", "3.6", "3.7") else []
    return kind


@contextlib.contextmanager
def set_up(programs, flags=(), starts=True):
    """Yields a cluster with one member for each program, already running unless `starts` is false."""
    with contextlib.closing(Cluster([program.partition("@")[0] for program in programs], flags)) as cluster:
        for member, program in zip(cluster.members, programs):
            choose(member, program)
        yield cluster.start() if starts else cluster


def replace(cluster, load, program, members=None):
    """Does a rolling restart, in which each member switches to this binary and keeps its data directory."""
    for member in members or cluster.members:
        # Stop gracefully, except for etcd 3.5 ("newest"), which takes seconds if it has watchers. `become` kills it.
        if member.kind != "newest":
            member.stop()
        member.become(choose(member, program)).wait_until_ready()
        if load:
            load.wait_for_replies(REPLIES_PER_STEP)


def versions(member):
    with urllib.request.urlopen(f"http://{member.address}/version", timeout=PATIENCE) as reply:
        return json.load(reply)


def has_version(member, version):
    """Whether the member reports `version`, such as "3.6", as both its cluster version and its storage version.

    Releases before 3.6 don't report a storage version, so only the cluster version is checked for them.
    """
    reported = versions(member)
    return reported["etcdcluster"] == reported.get("storage", reported["etcdcluster"]) == f"{version}.0"


def is_downgrading(member):
    if member.kind == "old":
        return False
    with urllib.request.urlopen(f"{member.peer_url}/downgrade/enabled", timeout=PATIENCE) as reply:
        return reply.read() == b"true"


def wait_for_version(cluster, version, downgrading=False):
    """Waits until every running member reports this cluster version and downgrade state."""

    def is_reached():
        with contextlib.suppress(OSError):
            return all(
                has_version(member, version) and is_downgrading(member) == downgrading for member in cluster.running
            )

    wait_for(is_reached, f"version {version}{' during' if downgrading else ' without'} a downgrade")


def downgrade(cluster, target):
    """Validates and enables a downgrade, and waits until all members are ready to be replaced."""
    cluster.ask("Downgrade", pb.DowngradeRequest(action=pb.DowngradeRequest.VALIDATE, version=target))
    cluster.ask(
        "Downgrade",
        pb.DowngradeRequest(action=pb.DowngradeRequest.ENABLE, version=target),
        already="etcdserver: invalid downgrade target version",
    )
    wait_for_version(cluster, target, downgrading=True)


def has_logged(member, text):
    with open(member.log, errors="replace") as log:
        return text in log.read()
