"""events.py: reads the visualizer's event list, and selects events by the fields of their trace records.

`visualizer timeline --all --format ndjson` pairs each line of a timeline with the record that it describes
(EventListJSON.swift). We show the line to the student, but only ever search the record, so rewording a description
can't break a lab. trace.proto defines the records.

A lab's check uses selectors as the steps of a diagram (diagram.py):

    events.elected().on("n1").with_remark("without the votes of the others")
"""

from __future__ import annotations

import datetime
import json
import re
from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Any

#: One line of a trace file, decoded. Its "event" field says which other fields it has.
Record = dict[str, Any]

#: The visualizer's arguments for the output that `parse_timeline` reads.
TIMELINE_ARGUMENTS = ("timeline", "--all", "--format", "ndjson")
NO_MEMBER = "0"
#: Servers write their events with a short delay.
EVENT_TIMEOUT_SECONDS = 1
#: It takes a member a few election timeouts to notice its peers are gone, and only then does it show a lost message.
LOST_MESSAGE_TIMEOUT_SECONDS = 15


@dataclass
class Event:
    """A line of the visualizer's timeline."""

    record: Record
    #: The names of the timeline's members, by ID.
    names: dict[str, str]
    #: The time since the first event, and the same in milliseconds for display.
    nanoseconds: int
    time: str
    #: A column per member, which shows its role.
    lanes: str
    text: str
    #: False for the routine events that the visualizer only lists with --all.
    major: bool
    #: Whether a Raft message arrived (MessageDelivery.swift), and the words for that at the end of `text`.
    delivery: str = ""
    outcome: str = ""

    def unix_time(self) -> float:
        # Python can only parse a timestamp down to microseconds.
        timestamp = self.record["wall"][: len("2000-01-01T00:00:00.000000")]
        return datetime.datetime.strptime(timestamp + "Z", "%Y-%m-%dT%H:%M:%S.%f%z").timestamp()

    def lanes_by_member(self) -> dict[str, str]:
        """Splits `lanes` by member ID. A lane is a symbol, followed by spaces or by part of an arrow."""
        width = len(self.lanes) // len(self.names)
        return {member: self.lanes[index * width :][:width] for index, member in enumerate(self.names)}

    def is_undeliverable(self) -> bool:
        """Whether this is a message to a member that never ran in this cluster.

        The visualizer can't tell, but we know that every server in a lab records a trace.
        """
        return self.delivery == "notRecorded" and self.record["message"]["to"] not in self.names


@dataclass
class Timeline:
    #: The members' names, aligned with each event's lanes.
    header: str
    events: list[Event]


def parse_timeline(output: str) -> Timeline:
    """Parses the visualizer's output, which is empty if it had nothing to draw. Skips any warnings."""
    lines = [json.loads(line) for line in output.split("\n") if line.startswith("{")]
    if not lines:
        return Timeline("", [])
    header, *rows = lines
    return Timeline(header["lanes"], [Event(names=header["names"], **row) for row in rows])


@dataclass(frozen=True)
class Selector:
    """Describes the events to look for, and what to tell the student about the one that's found."""

    matches: Callable[[Event], bool]
    remark: str = ""
    #: How long to wait for such an event to appear in the traces.
    timeout_seconds: int = EVENT_TIMEOUT_SECONDS

    def where(self, condition: Callable[[Event], bool]) -> Selector:
        return replace(self, matches=lambda event: self.matches(event) and condition(event))

    def having(self, **fields: object) -> Selector:
        """Requires these values in the record. A misspelled field raises a KeyError instead of matching nothing."""
        return self.where(lambda event: all(event.record[name] == value for name, value in fields.items()))

    def on(self, member: str) -> Selector:
        """Requires that the member with this name recorded the event."""
        return self.where(lambda event: event.names[event.record["member"]] == member)

    def for_key(self, pattern: str) -> Selector:
        """Requires a key whose beginning matches this regular expression."""
        return self.where(lambda event: re.match(pattern, event.record["key"]) is not None)

    def with_remark(self, remark: str) -> Selector:
        return replace(self, remark=remark)


def named(name: str, **fields: object) -> Selector:
    """Selects events by their name in the trace, and optionally by the values of some fields."""
    return Selector(lambda event: event.record["event"] == name).having(**fields)


def any_of(*selectors: Selector) -> Selector:
    return Selector(lambda event: any(selector.matches(event) for selector in selectors))


# ---- Members and elections


def started() -> Selector:
    return named("member-started")


def elected() -> Selector:
    # A member that has won an election has voted for itself. Without a vote, the record only restates who leads.
    return named("role-changed", role="leader").where(lambda event: event.record["vote"] != NO_MEMBER)


def own_vote_counted() -> Selector:
    """Selects a candidate's own vote or pre-vote."""
    return named("vote-counted", granted=True).where(lambda event: event.record["peer"] == event.record["member"])


def transfer_to(member: str) -> Selector:
    return named("transfer-changed").where(lambda event: event.names.get(event.record["target"]) == member)


def lost_message(message_type: str, term: int | None = None) -> Selector:
    def matches(event: Event) -> bool:
        if event.delivery != "lost" and not event.is_undeliverable():
            return False
        message = event.record["message"]
        return message["type"] == message_type and term in (None, message["term"])

    return Selector(matches, timeout_seconds=LOST_MESSAGE_TIMEOUT_SECONDS)


# ---- Membership changes


def addition_proposed() -> Selector:
    def adds_member(event: Event) -> bool:
        return any(change["kind"] in ("addVoter", "addLearner") for change in event.record["changes"])

    return named("change-proposed").where(adds_member)


def removal_proposed(member: str) -> Selector:
    def removes_member(event: Event) -> bool:
        removed_ids = [change["peer"] for change in event.record["changes"] if change["kind"] == "remove"]
        return any(event.names.get(member_id) == member for member_id in removed_ids)

    return named("change-proposed").where(removes_member)


def reconfigured() -> Selector:
    """Selects a membership change taking effect, but not the old ones that a member replays to catch up."""
    return named("configuration-changed").where(lambda event: event.major)


def reconfigured_with_learners() -> Selector:
    return reconfigured().where(lambda event: bool(event.record["configuration"]["learners"]))


# ---- Requests and keys


def request(method: str, key_pattern: str = "") -> Selector:
    return named("request-received", method=method).for_key(key_pattern)


def prefix_deletion(prefix: str) -> Selector:
    """Selects a request to delete a range of keys that starts at `prefix`."""
    return request("deleteRange").having(key=prefix).where(lambda event: bool(event.record["range_end"]))


def written(key_pattern: str) -> Selector:
    return named("revision-written", change="put").for_key(key_pattern)


def deleted(key_pattern: str) -> Selector:
    return named("revision-written", change="delete").for_key(key_pattern)


def read(key_pattern: str) -> Selector:
    return named("range-evaluated").for_key(key_pattern)


def out_of_space() -> Selector:
    return named("alarm-changed", alarm="nospace", active=True)
