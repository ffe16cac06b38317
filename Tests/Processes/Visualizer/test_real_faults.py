"""test_real_faults.py: the diagrams and `explain` report faults that nobody told them about.

We break the members from the outside (faulty_clusters.py), while a client puts to every member every 50 ms. That client
is the ground truth: an outage is a period in which none of its puts succeeds.

A busy machine adds stalls of its own, to the members and to the client. So only ETCD_BENCH=1 checks the tolerance of
20% or 0.4 s, and that no other member is marked. SymptomTests checks both in the simulator. ETCD_PICTURES names a
directory to keep the traces in.
"""

import itertools
import re
import threading
import time

import pytest
from explanations import HEALTHY, explain
from faulty_clusters import Lab, Probe, outage_in
from piped_prompt import flat
from recorded_clusters import read_events
from trace_polling import eventually

from harness.api import pb
from harness.faults import injection
from harness.members import STEADY, retry, wait_for
from harness.servers import CHECKS_TIMING
from harness.ui.ladder import longest_wait, time_of

FAULT_SECONDS = 6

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
        case("drop the leader's incoming traffic", Lab.drop_incoming, [0], SILENT),
        case("stall two disks", Lab.stall_disks, [1, 2], DISK),
        case("raise NOSPACE", Lab.raise_alarm, [], None),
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
