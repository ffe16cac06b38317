"""faulty_clusters.py: traced clusters that we break from the outside, and a client that measures the outages.

The members run without fault injection, as if someone had started them by hand. We break them with signals, a proxy and
a preloaded library.
"""

import itertools
import math
import re
import threading
import time
from pathlib import Path

import grpc
from piped_prompt import flat
from trace_polling import eventually

from harness.api import METHODS, pb
from harness.faults.network import Network
from harness.faults.preloading import preload
from harness.members import Cluster, wait_for
from harness.servers import work_directory
from harness.ui.visualizer import diagram_directory, printed

#: A longer gap between two successful puts counts as an outage.
MIN_OUTAGE_SECONDS = 0.25

#: Blocks every fsync while a file exists, and moves the wall clock.
MACHINE = """
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
static void wait_for_disk(void) { while (access(STALL, F_OK) == 0) usleep(5000); }
int fsync(int file) { wait_for_disk(); return syscall(SYS_fsync, file); }
int fdatasync(int file) { wait_for_disk(); return syscall(SYS_fdatasync, file); }
int clock_gettime(clockid_t clock, struct timespec *time) {
    int result = syscall(SYS_clock_gettime, clock, time);
    if (clock == CLOCK_REALTIME) time->tv_sec += OFFSET;
    return result;
}
"""


class Probe:
    """Puts to every member every 50 ms without waiting for the replies, and remembers when a put succeeded."""

    def __init__(self, members):
        self.channels = [member.direct_channel() for member in members]
        self.successes = []
        self.is_done = threading.Event()
        self.thread = threading.Thread(target=self.run, daemon=True)

    def __enter__(self):
        self.thread.start()
        self.wait_for_successes()
        return self

    def __exit__(self, *error):
        self.is_done.set()
        self.thread.join()
        for channel in self.channels:
            channel.close()

    def run(self):
        request = pb.PutRequest(key=b"probe", value=b"1").SerializeToString()
        while not self.is_done.wait(0.05):
            for channel in self.channels:
                channel.unary_unary(METHODS["Put"].path).future(request, timeout=1).add_done_callback(self.note)

    def note(self, call):
        if call.code() == grpc.StatusCode.OK:
            self.successes.append(time.monotonic())

    def wait_for_successes(self):
        target = len(self.successes) + 100
        wait_for(lambda: len(self.successes) > target, "successful puts")

    @property
    def outage(self):
        """The total length of all outages, in seconds."""
        return sum(
            end - start for start, end in itertools.pairwise(sorted(self.successes)) if end - start > MIN_OUTAGE_SECONDS
        )


class Lab:
    """A traced cluster. Each fault takes the members to break, and `repair` ends them all."""

    def __init__(self, name, size=3, flags=("--election-timeout=2000",), clock_step=0, go_members=0):
        """`clock_step` is how many seconds each member's wall clock is ahead of the previous member's."""
        self.traces = Path(diagram_directory(), re.sub(r"\W+", "-", name))
        self.network = Network()
        self.cluster = Cluster(["ours"] * (size - go_members) + ["real"] * go_members, flags, self.network)
        self.stalls = {member: Path(work_directory(), f"stall-{member.name}") for member in self.cluster.members}
        for number, member in enumerate(self.cluster.members[: size - go_members]):
            member.flags.append(f"--trace-dir={self.traces}")
            stall = self.stalls[member]
            preload(f'#define STALL "{stall}"\n#define OFFSET {number * clock_step}\n{MACHINE}', member)
        self.cluster.start()

    def others(self, members):
        return [member for member in self.cluster.members if member not in members]

    def leader_first(self):
        leader = self.cluster.leader()
        return [leader, *self.others([leader])]

    def freeze(self, members):
        for member in members:
            member.pause()

    def kill(self, members):
        for member in members:
            member.kill()

    def drop_incoming(self, members):
        self.network.delay(math.inf, self.others(members), members)

    def drop_outgoing(self, members):
        self.network.delay(math.inf, members, self.others(members))

    def partition(self, members):
        self.drop_incoming(members)
        self.drop_outgoing(members)

    def reset_connections(self, members):
        self.network.close_links(members, self.others(members))

    def stall_disks(self, members):
        for member in members:
            self.stalls[member].touch()

    def raise_alarm(self, _):
        self.cluster.ask("Alarm", pb.AlarmRequest(action="ACTIVATE", memberID=1, alarm="NOSPACE"))

    def repair(self):
        self.network.heal()
        for member, stall in self.stalls.items():
            stall.unlink(missing_ok=True)
            if member.paused and member.process:
                member.resume()
            elif not member.is_running:
                member.spawn()
        self.cluster.ask("Alarm", pb.AlarmRequest(action="DEACTIVATE", memberID=1, alarm="NOSPACE"))

    def draw(self, *words):
        return printed(*words, "--from", self.traces, "--width", 400)

    def drawn(self, kind, pattern):
        """Waits until a diagram matches, and returns it."""

        def draw():
            text = self.draw(kind)
            assert re.search(pattern, flat(text)), text
            return text

        return eventually(draw)


def outage_in(text):
    """Returns the outage that a timeline or explanation reports, in seconds, or 0 if it reports none."""
    match = re.search(r"Writes were unavailable for (?:at least )?([\d.]+) (m?s)", flat(text))
    return float(match[1]) / (1000 if match[2] == "ms" else 1) if match else 0
