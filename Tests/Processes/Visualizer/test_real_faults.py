"""test_real_faults.py: the diagrams and `explain` report faults that nobody told them about.

The members run without fault injection. We break them with signals, a proxy and a preloaded library, while a client
puts to every member every 50 ms. That client is the ground truth: an outage is a period in which none of its puts
succeeds.

A busy machine adds stalls of its own, to the members and to the client. So only ETCD_BENCH=1 checks the tolerance of
20% or 0.4 s, and that no other member is marked. SymptomTests checks both in the simulator. ETCD_PICTURES names a
directory to keep the traces in.
"""

import itertools
import math
import re
import threading
import time
from pathlib import Path

import grpc
import pytest
from explanations import HEALTHY, explain
from piped_prompt import flat
from recorded_clusters import read_events
from timeline_rows import eventually

from harness.api import METHODS, pb
from harness.faults import injection
from harness.faults.network import Network
from harness.faults.preloading import preload
from harness.members import STEADY, Cluster, retry, wait_for
from harness.servers import CHECKS_TIMING, work_directory
from harness.ui.ladder import longest_wait, time_of
from harness.ui.visualizer import diagram_directory, printed

FAULT_SECONDS = 6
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

    def __init__(self, name, size=3, flags=("--election-timeout=2000",), clock_step=0):
        """`clock_step` is how many seconds each member's wall clock is ahead of the previous member's."""
        self.traces = Path(diagram_directory(), re.sub(r"\W+", "-", name))
        self.network = Network()
        self.cluster = Cluster(["ours"] * size, [f"--trace-dir={self.traces}", *flags], self.network)
        self.stalls = {member: Path(work_directory(), f"stall-{member.name}") for member in self.cluster.members}
        for number, (member, stall) in enumerate(self.stalls.items()):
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
    match = re.search(r"Writes were unavailable for ([\d.]+) (m?s)", flat(text))
    return float(match[1]) / (1000 if match[2] == "ms" else 1) if match else 0


#: Patterns for the timeline's note about a faulty member.
STALLS = "stalls"
SILENT = "goes silent|gets no replies"
DISK = "waits for its disk"
CRASHES = "crashes"
#: What `explain` must say for each note. An alarm has no faulty member, so it has no note.
FINDINGS = {
    STALLS: "paused or stalled",
    SILENT: "partitioned",
    DISK: "is slow",
    CRASHES: "killed or crashed",
    None: "Space exceeded",
}
#: The cases whose outage may be shorter than a second.
MAY_STAY_AVAILABLE = {
    "kill the leader",
    "reset the leader's connections",
    "partition a follower",
    "stall the leader's disk",
}


def case(name, fault, victims, note, *, is_in_ci=False, **options):
    """`victims` are positions in a list that starts with the leader."""
    return pytest.param(
        name, fault, victims, note, options, id=name, marks=[] if is_in_ci else [pytest.mark.prerelease]
    )


@pytest.mark.parametrize(
    ("name", "fault", "victims", "note", "options"),
    [
        case("freeze the leader", Lab.freeze, [0], STALLS, is_in_ci=True),
        case("freeze two followers", Lab.freeze, [1, 2], STALLS),
        case("partition the leader", Lab.partition, [0], SILENT),
        case("drop the leader's incoming traffic", Lab.drop_incoming, [0], SILENT, is_in_ci=True),
        case("stall two disks", Lab.stall_disks, [1, 2], DISK, is_in_ci=True),
        case("raise NOSPACE", Lab.raise_alarm, [], None, is_in_ci=True),
        case("kill the leader", Lab.kill, [0], CRASHES),
        case("drop the leader's outgoing traffic", Lab.drop_outgoing, [0], SILENT),
        case("reset the leader's connections", Lab.reset_connections, [0], SILENT),
        case("partition a follower", Lab.partition, [1], SILENT),
        case("freeze everyone", Lab.freeze, [0, 1, 2], STALLS),
        case("stall the leader's disk", Lab.stall_disks, [0], DISK),
        case("freeze the only member", Lab.freeze, [0], STALLS, size=1),
        case("freeze the leader with offset clocks", Lab.freeze, [0], STALLS, clock_step=-80),
        case("partition two of five", Lab.partition, [0, 1], SILENT, size=5),
        case("freeze three of five", Lab.freeze, [2, 3, 4], STALLS, size=5),
        case("stall three disks of five", Lab.stall_disks, [0, 1, 2], DISK, size=5),
        case("restart three of five with offset clocks", Lab.kill, [0, 1, 2], CRASHES, size=5, clock_step=40),
    ],
)
def test_the_outage_is_what_a_client_measured(name, fault, victims, note, options):
    lab = Lab(name, **options)
    with Probe(lab.cluster.members) as probe:
        members = lab.leader_first()
        broken = [members[position] for position in victims]
        fault(lab, broken)
        time.sleep(FAULT_SECONDS)
        lab.repair()
        probe.wait_for_successes()

    # Freezing everyone keeps the traces as they are, so both tools read the same events.
    time.sleep(0.3)
    lab.freeze(members)
    timeline = lab.draw("timeline")
    explanation = flat(explain(str(lab.traces)))
    outage = outage_in(timeline)
    print(f"\n{name}: the client measured {probe.outage:.2f} s, and the timeline says {outage:.2f} s")

    # Both tools must name the broken members, and agree on the outage once it's over.
    names = {member.name for member in broken}
    assert names <= set(re.findall(rf"(m\d-ours) (?:{note})", timeline)), timeline
    assert FINDINGS[note] in explanation and all(one in explanation for one in names), explanation
    if "unavailable at the end" not in timeline:
        assert outage_in(explanation) == outage, timeline + explanation
        # Losing the leader or the quorum costs about an election timeout, unless the others see its connections close.
        assert outage > 1 or name in MAY_STAY_AVAILABLE, timeline
    if name.startswith("freeze the leader"):
        # A busy machine can add elections, so we open the episodes of all the leader's stalls.
        numbers = re.findall(rf"\[(\d+)\].*{broken[0].name} stalls", timeline)
        elections = [flat(lab.draw(number)) for number in numbers]
        assert any(re.search(f"The leader {broken[0].name} stalled.* was elected", one) for one in elections), (
            f"{timeline}{elections}"
        )
    if CHECKS_TIMING:
        assert abs(outage - probe.outage) <= max(0.4, 0.2 * probe.outage), timeline
        assert set(re.findall(rf"(m\d-ours) (?:{STALLS}|{SILENT}|{DISK}|{CRASHES})", timeline)) == names, timeline
        assert "ALSO FOUND" not in explanation or note == CRASHES, explanation


@pytest.mark.parametrize(
    ("fault", "note", "finding"),
    [
        (Lab.kill, "crashes", "was killed or crashed"),
        (Lab.freeze, "goes silent", "is not responding"),
    ],
)
def test_a_leader_that_never_returns_has_only_crashed_if_its_connections_closed(fault, note, finding):
    lab = Lab(f"a leader {note}")
    leader = lab.cluster.leader()
    lab.drawn("timeline", f"{leader.name} wins")
    # The leader buffers its trace, so the followers will have received messages that it never gets to record.
    leader_id = f"{wait_for(leader.status, 'a status').header.member_id:x}"
    for _ in range(20):
        retry(lambda: leader.ask("Put", pb.PutRequest(key=b"color", value=b"blue")), "a put")
    fault(lab, [leader])
    fault_time_ns = time.monotonic_ns()

    def check():
        explanation = explain(str(lab.traces))
        assert f"{leader.name} {finding}" in flat(explanation), explanation

    eventually(check)
    timeline = lab.drawn("timeline", f"{leader.name} {note}")
    assert ("crashes" in timeline) == (note == "crashes"), timeline
    if note == "crashes":
        eventually(lambda: check_crash_time(lab, leader, leader_id, fault_time_ns))


def check_crash_time(lab, leader, leader_id, killed):
    """The election diagram must not date a crash before the last message that a peer received from the member."""
    election = lab.draw("election", "--details", "--all")
    events = read_events(lab.traces)
    won = [event for event in events if event["event"] == "role-changed" and event["role"] == "leader"][-1]
    assert won["member"] != leader_id, "nobody has taken over"

    # The diagram's times are relative. The election is in both it and the trace, so use that to convert the crash to
    # monotonic time.
    crash_seconds = (
        won["mono"] / 1e9 - time_of(election, f"won term {won['term']} ") + time_of(election, f"{leader.name} crashed")
    )

    # All processes share the monotonic clock. A busy peer may read a message after the kill, and the diagram rounds to
    # milliseconds.
    last_received_ns = max(
        event["mono"]
        for event in events
        if event["event"] == "raft-message-received" and event["message"]["from"] == leader_id
    )
    assert crash_seconds >= min(last_received_ns, killed) / 1e9 - 0.002, election


def test_a_slow_write_names_the_link_or_disk_that_it_waited_for():
    lab = Lab("slow writes", flags=STEADY)

    def slow_links(leader, followers):
        lab.network.delay(0.3, [leader], followers)
        lab.network.delay(0.3, followers, [leader])

    def slow_disks(_, followers):
        lab.stall_disks(followers)
        threading.Timer(0.6, lambda: [lab.stalls[member].unlink(missing_ok=True) for member in followers]).start()

    def check(fault, reason):
        leader, *followers = lab.leader_first()
        key = f"key{next(attempts)}"
        fault(leader, followers)
        start = time.monotonic()
        leader.ask("Put", pb.PutRequest(key=key.encode(), value=b"1"), timeout=60)
        latency = time.monotonic() - start
        lab.network.heal()

        # The followers' events must be in their traces, too.
        wait_for(
            lambda: len({event["member"] for event in read_events(lab.traces) if event.get("key") == key}) == 3,
            "all traces",
        )
        diagram = lab.drawn("write", f"^`put {key} 1` succeeded")
        duration, activity = longest_wait(diagram)
        assert re.search(reason, activity) and any(member.name in activity for member in followers), diagram
        assert duration == pytest.approx(latency, rel=0.2), diagram

    # On a busy machine, something else can really take longer than our fault, and then we write again.
    attempts = itertools.count()
    eventually(lambda: check(slow_links, "waiting for messages between"))
    eventually(lambda: check(slow_disks, r"disks? \(fsync"))


@pytest.mark.prerelease
def test_a_member_that_is_frozen_and_killed_later_did_not_crash_when_it_froze():
    lab = Lab("frozen and killed")
    leader = lab.cluster.leader()
    lab.freeze([leader])
    time.sleep(FAULT_SECONDS + 2)
    lab.kill([leader])
    lab.repair()
    assert "crashes" not in lab.drawn("timeline", f"{leader.name} goes silent.*{leader.name} restarts")


@pytest.mark.prerelease
def test_a_connection_that_times_out_is_no_sign_of_a_crash():
    lab = Lab("partitioned and frozen", flags=[])
    follower = lab.leader_first()[1]
    lab.partition([follower])

    # Freeze the follower shortly before its connections time out, so they close around the time its trace ends.
    time.sleep(4.2)
    lab.freeze([follower])
    time.sleep(FAULT_SECONDS)
    assert "crashes" not in lab.drawn("timeline", f"{follower.name} goes silent")


@pytest.mark.prerelease
def test_an_idle_cluster_is_healthy_and_thinned_traces_keep_a_later_outage():
    lab = Lab("idle", flags=["--election-timeout=2000", "--trace-thin-idle", "--trace-file-bytes=65536"])

    def wait_for_thinning():
        newest = max(lab.traces.glob("*.ndjson"))

        def is_thinned():
            return any(
                file > newest and "idle-removed" in file.read_text()
                for file in sorted(lab.traces.glob("*.ndjson"))[-3:]
            )

        wait_for(is_thinned, "thinning", 300)

    wait_for_thinning()
    if CHECKS_TIMING:
        assert "unavailable" not in lab.draw("timeline").partition("\n")[0] and HEALTHY in explain(str(lab.traces))
    lab.freeze(lab.leader_first()[1:])
    time.sleep(FAULT_SECONDS)
    lab.repair()
    wait_for_thinning()
    assert outage_in(lab.draw("timeline")) >= FAULT_SECONDS - 0.2


def test_a_stale_read_names_the_write_that_it_missed():
    lab = Lab("stale", flags=STEADY, clock_step=80)
    follower = lab.leader_first()[1]
    retry(lambda: follower.ask("Put", pb.PutRequest(key=b"color", value=b"blue")), "a put")
    lab.partition([follower])
    lab.cluster.ask("Put", pb.PutRequest(key=b"color", value=b"red"))
    time.sleep(1)
    for key in (b"other", b"color"):
        follower.ask("Range", pb.RangeRequest(key=key, serializable=True), timeout=60)
    lab.drawn("timeline", r"1 serializable read was stale, which is allowed\..*: blue.*; stale, missed put color red")
    lab.drawn("read", r"The result was stale\. It missed `put color red`.*That's allowed")


def test_delayed_messages_keep_their_identity():
    lab = Lab("delayed", flags=[*STEADY, "--enable-fault-injection"])
    leader = lab.cluster.leader()
    injection.begin(leader, "delay", milliseconds=50)
    retry(lambda: leader.ask("Range", pb.RangeRequest(key=b"color")), "a read")
    injection.heal(leader)
    # Unmatched messages only count as missing once later ones have been matched.
    time.sleep(1)
    lab.drawn("read", "^(?!.*incomplete)`get color`.*The result is up to date")
