"""report.py: shows a student the script that failed, with a timeline if that helps.

A diagram of a run that looks healthy sends the student the wrong way. So `labs check` only draws a timeline when the
problem is an event that shouldn't have happened, and we can find that event in the trace and point at it. A crash, a
wrong return value or a missing reply gets the transcript alone.
"""

from __future__ import annotations

import itertools
import json
import shutil
from pathlib import Path

import engine
from engine import events
from engine.config import binaries_directory
from engine.source import scripts

MAX_TRANSCRIPT_LINES = 60
MAX_TIMELINE_LINES = 16
TIME_WIDTH = 6
TRACE_FILE = "run.ndjson"
SCRIPT_FILE = "failure.txt"

#: The kinds of problem that a timeline can show, each with the event that shouldn't have happened. Most kinds are the
#: labels of invariants (RuleViolation.swift and RaftInvariants.swift).
EVIDENCE = {
    "Simulation-C4": events.named("commit-advanced"),  # The entry isn't durable on a quorum.
    "Simulation-C8": events.named("commit-advanced"),  # The entry is from an earlier term.
    "Simulation-K5": events.named("range-evaluated"),  # The read is stale.
    "Raft-E4": events.elected(),  # The term already has a leader.
    "Raft-R4": events.elected(),  # The new leader lacks a committed entry.
    "unexpected-reply": events.named("request-completed"),  # The script expected the client to keep waiting.
}


def is_for_another_member(vote: events.Event) -> bool:
    return vote.record["candidate"] != vote.record["member"]


#: The events that a student needs to follow an election or a request. The timeline leaves out all others.
KEY_EVENTS = events.any_of(
    events.started(),
    events.named("fault-injected", fault="crash"),
    events.named("fault-injected", fault="tornWrite"),
    events.named("vote-decided", granted=True, pre=False).where(is_for_another_member),
    events.elected(),
    events.named("request-received"),
    events.named("entries-appended"),
    events.named("log-synced"),
    events.named("commit-advanced"),
    events.named("range-evaluated"),
    events.named("request-completed"),
)


def report_failure(lab: engine.Lab, binary: Path, run: scripts.Run) -> str:
    """Saves the failing script in the lab's directory, and returns the report to show the student."""
    kept = save_script(lab, "\n".join(run.steps) + "\n")
    sections = [f"{shorten(run.transcript)}    ^ {run.problem}"]
    if key_events := events_until_problem(lab, binary, run):
        sections.append("The last key events, with their time in milliseconds and a column per member:")
        sections.append(format_timeline(key_events))
    sections.append(f"Replay it with `labs run {SCRIPT_FILE}`. commands.txt explains the commands.")
    if kept:
        sections.append(f"You had edited {SCRIPT_FILE}, so your version is now in {kept}.")
    return "\n\n".join(sections)


def save_script(lab: engine.Lab, script: str) -> str | None:
    """Writes failure.txt. If the student has edited the previous one, renames it first and returns its new name."""
    kept = None
    unedited = f".lab/{SCRIPT_FILE}"
    if lab.read(SCRIPT_FILE) not in ("", lab.read(unedited)):
        names = (f"failure-{number}.txt" for number in itertools.count(1))
        kept = next(name for name in names if not Path(lab.path(name)).exists())
        Path(lab.path(SCRIPT_FILE)).rename(lab.path(kept))
    lab.write(SCRIPT_FILE, script)
    lab.write(unedited, script)
    return kept


def shorten(transcript: str) -> str:
    """Keeps the end of a long transcript, which is where the problem is."""
    lines = transcript.splitlines(keepends=True)
    if len(lines) <= MAX_TRANSCRIPT_LINES:
        return transcript
    return "...\n" + "".join(lines[-MAX_TRANSCRIPT_LINES:])


def events_until_problem(lab: engine.Lab, binary: Path, run: scripts.Run) -> list[events.Event]:
    """Returns the key events up to and including the wrong one, or none if we can't point at a wrong event."""
    evidence = EVIDENCE.get(run.kind)
    if evidence is None:
        return []

    # Scripts are deterministic, so we can play this one again to get its trace.
    trace = scripts.play(binary, run.steps, with_trace=True).trace
    timeline = events.parse_timeline(visualize(lab, trace, *events.TIMELINE_ARGUMENTS))
    key_events = [event for event in timeline.events if KEY_EVENTS.matches(event)]

    # A script stops at its first problem, so the wrong event is the last of its kind.
    wrong_event = last_recorded([event for event in key_events if evidence.matches(event)], trace)
    if wrong_event is None:
        return []
    return key_events[: key_events.index(wrong_event) + 1]


def last_recorded(candidates: list[events.Event], trace: str) -> events.Event | None:
    """Returns the candidate that comes last in the trace. The timeline may reorder events with the same timestamp."""
    for line in reversed(trace.strip().splitlines()):
        record = json.loads(line)
        for event in candidates:
            if all(event.record[field] == record[field] for field in ("member", "epoch", "seq")):
                return event
    return None


def format_timeline(key_events: list[events.Event]) -> str:
    """Formats the last few events, and points at the final one."""
    lines = [f"{event.time:>{TIME_WIDTH}}  {event.lanes}{event.text}" for event in key_events[-MAX_TIMELINE_LINES:]]
    return "\n".join(lines) + "   <- this shouldn't happen"


def draw_whole_run(lab: engine.Lab, trace: str, diagram_kind: str) -> str:
    """Returns the diagram for `labs run`, which is empty if it can't be drawn."""
    options = ["--details"] if diagram_kind == "timeline" else []
    diagram = visualize(lab, trace, diagram_kind, *options)
    if not diagram:
        return ""
    return f"{diagram}\nEvery event: visualizer timeline --all --from {TRACE_FILE}"


def visualize(lab: engine.Lab, trace: str, *arguments: str) -> str:
    """Saves the trace and returns the visualizer's output. That's empty with nothing to draw, or no visualizer."""
    if not trace.strip() or not shutil.which("visualizer", path=binaries_directory()):
        return ""
    lab.write(TRACE_FILE, trace.strip() + "\n")
    status, output = lab.run("visualizer", *arguments, "--from", TRACE_FILE)
    return output if status == 0 else ""
