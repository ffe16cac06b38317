"""test_election_timers.py: a replay only has an arc for an election timer whose length the trace shows.

Each test edits the trace of a simulated failover, and reads the timers from its replay. test_playground_page.py watches
the arcs of a real cluster.
"""

import json

import pytest
from replay_tables import ReplayTables

from harness.ui.visualizer import printed

pytestmark = pytest.mark.programs

#: The fields that every event has.
HEADER = ["wall", "mono", "member", "epoch", "seq"]


@pytest.fixture
def events():
    return [json.loads(line) for line in printed("demo", "leader-dies", "--format", "ndjson").splitlines()]


def replay(events, directory):
    trace = directory / "trace.ndjson"
    trace.write_text("".join(json.dumps(event, separators=(",", ":")) + "\n" for event in events))
    page = directory / "replay.html"
    printed("replay", trace, "-o", page)
    return ReplayTables(page.read_text())


def last_timeout(tables):
    """The step in which the next leader's timer expires."""
    return [row for row in tables["events"] if row["kind"] == "timeout-fired"][-1]


def expiring_timers(tables):
    """The timers that are still drawn when that happens."""
    timeout = last_timeout(tables)
    return [
        timer
        for timer in tables["timers"]
        if timer["member"] == timeout["member"] and timer["endEvent"] == timeout["startEvent"]
    ]


def last_timeout_event(events):
    return [event for event in events if event["event"] == "timeout-fired"][-1]


def replace_last_reply(events, **fields):
    """Replaces the last message that the next leader sent before its timer expired with another event."""
    timeout = last_timeout_event(events)
    earlier = [event for event in events[: events.index(timeout)] if event["member"] == timeout["member"]]
    reply = [event for event in earlier if event["event"] == "raft-message-sent"][-1]
    replacement = {**{name: reply[name] for name in HEADER}, **fields}
    events[events.index(reply)] = replacement
    return replacement


@pytest.mark.parametrize("tick", [100, 500])
def test_a_timer_lasts_10_to_19_of_the_recorded_ticks(events, tmp_path, tick):
    for event in events:
        if event["event"] == "member-started":
            event["tick_milliseconds"] = tick
    tables = replay(events, tmp_path)
    assert expiring_timers(tables)
    assert all(10 * tick <= timer["milliseconds"] < 20 * tick for timer in tables["timers"])
    assert all(timer["knownUntil"] == -1 for timer in tables["timers"])


def test_a_trace_without_the_tick_length_has_no_timers(events, tmp_path):
    for event in events:
        event.pop("tick_milliseconds", None)
    assert replay(events, tmp_path)["timers"] == []


def test_a_timer_that_an_early_election_shortens_is_not_drawn(events, tmp_path):
    replace_last_reply(events, event="leader-known", leader="0", term=2)
    tables = replay(events, tmp_path)
    assert tables["timers"] and expiring_timers(tables) == []


def test_a_timer_is_only_known_until_heartbeats_are_missing_from_the_trace(events, tmp_path):
    # The marker has the time of the last event that was removed, so this one hides everything up to the timeout.
    marker = replace_last_reply(events, event="idle-removed")
    marker.update(first=marker["seq"], **{clock: last_timeout_event(events)[clock] for clock in ("wall", "mono")})
    tables = replay(events, tmp_path)
    assert 0 <= tables["timers"][0]["knownUntil"] < last_timeout(tables)["time"]
