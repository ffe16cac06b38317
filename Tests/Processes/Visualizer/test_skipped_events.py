"""test_skipped_events.py: `visualizer demo --skip-event` changes only one event and its consequences.

A demo is a deterministic simulation. Skipping an event, such as a message or a crash, shows what would have happened
without it. That's only a fair comparison if the skip doesn't also change the simulator's random choices. Events have
names such as n1-n2-vote-1, the first vote request from n1 to n2.

With ETCD_EVERY_EVENT=1, each event of each demo is skipped once.
"""

import json
import os

import pytest

from harness.ui.visualizer import demos, visualizer

pytestmark = pytest.mark.prerelease

NANOSECONDS_PER_MS = 1_000_000
#: The interval between two ticks of a member's Raft clock.
TICK_MS = 100
#: A message sent this close to a demo's last event may still be in flight when the demo ends.
IN_FLIGHT_MS = 30
#: The demos must cover more boots after a skipped event than this, or comparing their random choices proves little.
LATE_BOOTS_THRESHOLD = 20


def skippable_event_times(demo):
    """The time in milliseconds of each event that can be skipped, by its name."""
    # A line looks like "n1-n2-prevote-1   at 0 ms".
    return {
        line.split()[0]: int(line.split()[2]) for line in visualizer("demo", demo, "--list-events").stdout.splitlines()
    }


def trace(demo, *options):
    """Runs a demo and returns its trace events, sorted by member, boot (epoch) and sequence number."""
    events = [json.loads(line) for line in visualizer("demo", demo, "--format", "ndjson", *options).stdout.splitlines()]
    return sorted(events, key=lambda event: (event["member"], event["epoch"], event["seq"]))


def of_kind(events, kind):
    return [event for event in events if event["event"] == kind]


def test_exactly_the_named_message_is_lost():
    def vote_request_receivers(events):
        return [
            event["member"] for event in of_kind(events, "raft-message-received") if event["message"]["type"] == "vote"
        ]

    changed = trace("election", "--skip-event", "n1-n2-vote-1")
    assert (vote_request_receivers(trace("election")), vote_request_receivers(changed)) == (["2", "3"], ["3"]), (
        f"these receive the request for a vote: {vote_request_receivers(changed)}"
    )
    assert any(event["role"] == "leader" for event in of_kind(changed, "role-changed")), (
        "n1 should win with the vote of n3"
    )

    timeline = visualizer(
        "demo", "election", "--skip-event", "n1-n2-vote-1", "--diagram", "timeline", "--details"
    ).stdout
    assert "without n1-n2-vote-1" in timeline and "(never received)" in timeline, (
        f"the picture should show the loss:\n{timeline}"
    )

    # Naming an event that this demo doesn't have is a usage error.
    for unknown_event in ("n1-n2-vote-2", "", "n1-crash-1"):
        assert "--list-events" in visualizer("demo", "election", "--skip-event", unknown_event, status=2).stderr, (
            "the error should name the list"
        )


def test_without_its_crash_the_leader_stays_and_false_expectations_are_reported():
    changed = trace("leader-dies", "--skip-event", "n1-crash-1")
    leaders = [event["member"] for event in of_kind(changed, "role-changed") if event["role"] == "leader"]
    assert leaders == ["1"] and not of_kind(changed, "fault-injected"), f"the leaders are {leaders}"

    # The demo's script expects n1 to end up as a follower, which is no longer true.
    errors = visualizer("demo", "leader-dies", "--skip-event", "n1-crash-1").stderr
    assert "`expect follower n1`: n1 is leader" in errors, f"the false expectation should be reported: {errors}"


def random_choices_by_boot(events):
    """Returns what the seed decided for each boot of each member, keyed by (member, epoch).

    "timeouts" lists the randomized election timeouts in the order they were drawn. "ticks" is the set of observed tick
    phases: how many milliseconds into each tick interval the clock ticks. "start" is the boot time in nanoseconds.
    """
    boots = {}
    for event in events:
        boot = boots.setdefault((event["member"], event["epoch"]), {"timeouts": [], "ticks": set()})
        if event["event"] == "raft-started":
            boot["start"] = event["mono"]
        elif event["event"] == "timeout-drawn":
            boot["timeouts"].append(event["ticks"])
        elif event["event"] == "timeout-fired":
            # Timeouts fire on a tick, so their times reveal the phase.
            boot["ticks"].add((event["mono"] - boot["start"]) // NANOSECONDS_PER_MS % TICK_MS)
    return boots


def test_a_skipped_event_changes_nothing_but_its_consequences():
    """Both runs are identical up to the event, and members that start later make the same random choices."""
    late_boots = 0
    for demo in demos():
        original = trace(demo)
        event_times_ms = skippable_event_times(demo)
        original_choices = random_choices_by_boot(original)

        # By default, only skip n1's first event of each kind on each link.
        for name in [
            name
            for name in event_times_ms
            if os.environ.get("ETCD_EVERY_EVENT") or name.startswith("n1-") and name.endswith("-1")
        ]:
            changed = trace(demo, "--skip-event", name)
            skipped_at_ns = event_times_ms[name] * NANOSECONDS_PER_MS

            # Nothing may change before the skipped event.
            prefixes = [[event for event in events if event["mono"] < skipped_at_ns] for events in (original, changed)]
            assert prefixes[0] == prefixes[1], f"{demo} without {name} differs before this event"

            # Something must change after it, unless it's a message that wouldn't have arrived before the end anyway.
            assert original != changed or event_times_ms[name] > max(event_times_ms.values()) - IN_FLIGHT_MS, (
                f"{demo} is the same without {name}"
            )

            # Each boot must draw the same timeouts and tick in the same phase. One run may draw more timeouts than the
            # other, so we compare as many as both have.
            for boot, new in random_choices_by_boot(changed).items():
                old = original_choices[boot]
                assert all(
                    timeout == original_timeout for timeout, original_timeout in zip(new["timeouts"], old["timeouts"])
                ), f"{demo} without {name}: boot {boot} has the timeouts {new['timeouts']}, not {old['timeouts']}"
                assert len(new["ticks"] | old["ticks"]) <= 1, f"{demo} without {name}: boot {boot} ticks at other times"
                late_boots += new["start"] > skipped_at_ns

    assert late_boots > LATE_BOOTS_THRESHOLD, f"only {late_boots} members started after the skipped event"


def test_the_replay_contains_the_original_and_the_changed_run():
    text = visualizer("demo", "leader-dies", "--skip-event", "n1-crash-1", "--format", "html").stdout

    # Decode the table of contents that's embedded in the page. "firstDifference" is where the two runs diverge.
    contents = json.JSONDecoder().raw_decode(text[text.index('{"title":') :])[0]
    assert len(contents["recordings"]) == 2 and contents["firstDifference"] > 0, f"the page has {str(contents)[:300]}"
    assert "without n1-crash-1" in json.dumps(contents["recordings"][1]), "the second future should be the changed one"
