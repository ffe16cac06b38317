"""test_skipped_events.py: `visualizer demo --skip-event` changes only one event and its consequences.

With ETCD_EVERY_EVENT=1, each event of each demo is skipped once.
"""

import json
import os

import pytest

from harness.ui.visualizer import demos, visualizer

pytestmark = pytest.mark.prerelease


def events_of(demo):
    """The time in milliseconds of each event that can be skipped, by its name."""
    return {
        line.split()[0]: int(line.split()[2]) for line in visualizer("demo", demo, "--list-events").stdout.splitlines()
    }


def trace(demo, *options):
    events = [json.loads(line) for line in visualizer("demo", demo, "--format", "ndjson", *options).stdout.splitlines()]
    return sorted(events, key=lambda event: (event["member"], event["epoch"], event["seq"]))


def of_kind(events, kind):
    return [event for event in events if event["event"] == kind]


def test_exactly_the_named_message_is_lost():
    def votes(events):
        return [
            event["member"] for event in of_kind(events, "raft-message-received") if event["message"]["type"] == "vote"
        ]

    changed = trace("election", "--skip-event", "n1-n2-vote-1")
    assert (votes(trace("election")), votes(changed)) == (["2", "3"], ["3"]), (
        f"these receive the request for a vote: {votes(changed)}"
    )
    assert any(event["role"] == "leader" for event in of_kind(changed, "role-changed")), (
        "n1 should win with the vote of n3"
    )
    picture = visualizer(
        "demo", "election", "--skip-event", "n1-n2-vote-1", "--diagram", "timeline", "--details"
    ).stdout
    assert "without n1-n2-vote-1" in picture and "(never received)" in picture, (
        f"the picture should show the loss:\n{picture}"
    )
    for wrong in ("n1-n2-vote-2", "", "n1-crash-1"):
        assert "--list-events" in visualizer("demo", "election", "--skip-event", wrong, status=2).stderr, (
            "the error should name the list"
        )


def test_without_its_crash_the_leader_stays_and_false_expectations_are_reported():
    changed = trace("leader-dies", "--skip-event", "n1-crash-1")
    leaders = [event["member"] for event in of_kind(changed, "role-changed") if event["role"] == "leader"]
    assert leaders == ["1"] and not of_kind(changed, "fault-injected"), f"the leaders are {leaders}"
    errors = visualizer("demo", "leader-dies", "--skip-event", "n1-crash-1").stderr
    assert "`expect follower n1`: n1 is leader" in errors, f"the false expectation should be reported: {errors}"


def choices(events):
    """What the seed decides in each boot: the election timeouts, and in which millisecond of 100 the clock ticks."""
    found = {}
    for event in events:
        boot = found.setdefault((event["member"], event["epoch"]), {"timeouts": [], "ticks": set()})
        if event["event"] == "raft-started":
            boot["start"] = event["mono"]
        elif event["event"] == "timeout-drawn":
            boot["timeouts"].append(event["ticks"])
        elif event["event"] == "timeout-fired":
            boot["ticks"].add((event["mono"] - boot["start"]) // 1_000_000 % 100)
    return found


def test_a_skipped_event_changes_nothing_but_its_consequences():
    """Both runs are identical up to the event, and members that start later make the same random choices."""
    late_boots = 0
    for demo in demos():
        original = trace(demo)
        names = events_of(demo)
        expected = choices(original)
        # The first event of n1 of each kind and link, or all events with ETCD_EVERY_EVENT=1.
        for name in [
            name
            for name in names
            if os.environ.get("ETCD_EVERY_EVENT") or name.startswith("n1-") and name.endswith("-1")
        ]:
            changed = trace(demo, "--skip-event", name)
            time = names[name] * 1_000_000
            before = [[event for event in events if event["mono"] < time] for events in (original, changed)]
            assert before[0] == before[1], f"{demo} without {name} differs before this event"
            # The last messages are still in flight when the scenario ends.
            assert original != changed or names[name] > max(names.values()) - 30, f"{demo} is the same without {name}"
            for boot, found in choices(changed).items():
                wanted = expected[boot]
                assert all(one == other for one, other in zip(found["timeouts"], wanted["timeouts"])), (
                    f"{demo} without {name}: boot {boot} has the timeouts {found['timeouts']}, not {wanted['timeouts']}"
                )
                assert len(found["ticks"] | wanted["ticks"]) <= 1, (
                    f"{demo} without {name}: boot {boot} ticks at other times"
                )
                late_boots += found["start"] > time
    assert late_boots > 20, f"only {late_boots} members started after the skipped event"


def test_the_replay_contains_both_futures():
    text = visualizer("demo", "leader-dies", "--skip-event", "n1-crash-1", "--format", "html").stdout
    contents = json.JSONDecoder().raw_decode(text[text.index('{"title":') :])[0]
    assert len(contents["recordings"]) == 2 and contents["difference"] > 0, f"the page has {str(contents)[:300]}"
    assert "without n1-crash-1" in json.dumps(contents["recordings"][1]), "the second future should be the changed one"
