"""What happened: the student finds the causes of three recorded incidents, whose logs blame something else.

heartbeats   compression jobs with real-time priority starved the leader, master-1, of CPU for 16 s
clocks       the clock of node-3 was 7 s ahead
requests     four clients read all 60,000 keys under /registry/events/ from etcd-1, again and again
"""

import os
import shutil

import engine
from engine import Mistake

HINTS = [
    "heartbeats: see how much etcd_disk_wal_fsync_duration_seconds_sum grew between the two metrics files, and "
    "compare that with the total of the `exceeded-duration` values in the log.",
    "clocks: all three members saw the same election, so compare the timestamps on their `elected leader` lines.",
    "requests: look at `range_response_count` in the `took too long` lines on all three members.",
]


def start(lab, _rng):
    """Copies the recorded logs and metrics, which are the same for every student. No servers run in this lab."""
    for name in ("heartbeats", "clocks", "requests"):
        shutil.copytree(os.path.join(lab.folder, "captures", name), lab.path(name))
    lab.write(
        "answers.txt",
        "# disk, network or cpu\nheartbeats:\n# the name of a member\nclocks:\n# a key or a prefix\nrequests:\n",
    )


def check(lab):
    cause = lab.answer("heartbeats")
    member = lab.answer("clocks")
    key = lab.answer("requests")
    check_heartbeats(cause)
    check_clocks(member)
    check_requests(key)
    return "All three are correct. The warnings only described symptoms, and you found the causes."


def check_heartbeats(cause):
    if cause not in ("processor", "cpu"):
        mistakes = {"disk": "the disk was blamed", "network": "the network was blamed"}
        raise Mistake(
            mistakes.get(cause, "no answer"),
            """The leader measures this delay before it sends the heartbeat, which rules out the network. The warning
            about the disk is only a guess, and the metrics show that fsync accounts for almost none of the delay.""",
            "total heartbeat delay ############################  14.1 s\ntotal fsync time      #  0.4 s",
        )


def check_clocks(member):
    if member != "node-3":
        raise Mistake(
            "the accused member was blamed",
            """A member reports clock drift when a peer's clock is behind its own. If one member complains about both of
            the others, it's the odd one out.""",
            "the same election, by each member's clock\n"
            "node-1  08:14:15.953\nnode-2  08:14:15.953\nnode-3  08:14:22.953  <- 7 s ahead",
        )


def check_requests(key):
    if key.rstrip("/") != "/registry/events":
        raise Mistake(
            "a waiting request was blamed",
            """Most of the slow requests read a single key and were only waiting for the CPU. Look for the one with a
            large response.""",
            "keys returned       took\n                1   0.1 s  <- only waited\n"
            "            60000   1.4 s  <- the cause",
        )


LAB = engine.LocalLab(HINTS, start, check)
