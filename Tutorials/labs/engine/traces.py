"""traces.py: prepares the traces of a lab's servers for the visualizer.

The visualizer tells members apart by ID. But a member can get a new ID when it starts with different data, and members
restored without a name all share one ID. Students think in names, so we make a copy of the traces that gives each name
a single ID, and treats each run of its server as an epoch.

A lab may have been idle for hours, so the copy also drops most heartbeats. There are so many of them that we edit the
lines as text instead of decoding their JSON.
"""

from __future__ import annotations

import collections
import itertools
import re
import subprocess
import sys
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path

from engine import events
from engine.config import program
from engine.lab import Lab

#: How many events to keep from the start and the end of a run of heartbeats.
FIRST_HEARTBEATS = 300
LAST_HEARTBEATS = 30
USAGE_ERROR_STATUS = 2


@dataclass
class TraceFile:
    """A file that a server wrote, at NAME/ID-EPOCH-NUMBER.ndjson."""

    path: Path
    member_name: str
    member_id: str
    epoch: str


@dataclass
class MemberTrace:
    """Our copy of all of one member's events."""

    name: str
    member_id: str
    path: Path
    last_event_time: float


@dataclass
class Traces:
    #: Sorted by name, like the visualizer's columns.
    members: list[MemberTrace]

    def visualize(self, *arguments: str) -> str:
        """Returns the visualizer's output, which is empty if no server has recorded anything."""
        if not self.members:
            return ""
        files = [str(member.path) for member in self.members]
        command = [program("visualizer"), *arguments, "--from", *files]
        result = subprocess.run(command, capture_output=True, text=True, check=False)
        if result.returncode == USAGE_ERROR_STATUS:
            sys.exit(f"labs: {result.stderr}")
        return result.stdout

    def timelines(self) -> list[events.Timeline]:
        """Returns each cluster's timeline, oldest first. A restore or --force-new-cluster starts another cluster."""
        outputs = (
            self.visualize(*events.TIMELINE_ARGUMENTS, "--cluster", str(number)) for number in itertools.count(1)
        )
        return [events.parse_timeline(output) for output in itertools.takewhile(bool, outputs)]


def copy_traces(lab: Lab, directory: Path) -> Traces:
    """Copies each member's events into one file in `directory`."""
    files = find_trace_files(lab)
    names = sorted({file.member_name for file in files})
    id_by_name = {name: f"{number:x}" for number, name in enumerate(names, 1)}
    new_ids = {file.member_id: id_by_name[file.member_name] for file in files}

    members = []
    for name in names:
        own_files = [file for file in files if file.member_name == name]
        with open(directory / name, "w", encoding="utf-8") as copy:
            copy.writelines(renumbered_events(own_files, id_by_name[name], new_ids))
        last_event_time = max(file.path.stat().st_mtime for file in own_files)
        members.append(MemberTrace(name, id_by_name[name], directory / name, last_event_time))
    return Traces(members)


def find_trace_files(lab: Lab) -> list[TraceFile]:
    """Returns all members' files, oldest first."""
    files = []
    for directory in (".lab/events", "traces"):
        for path in Path(lab.path(directory)).glob("*/*.ndjson"):
            member_id, epoch, _ = path.name.split("-")
            files.append(TraceFile(path, path.parent.name, member_id, epoch))
    return sorted(files, key=lambda file: file.path.stat().st_mtime)


def renumbered_events(files: list[TraceFile], own_id: str, new_ids: dict[str, str]) -> Iterator[str]:
    """Yields the lines of one member's files, with the new member IDs and epochs."""
    runs = set()
    for file in files:
        runs.add((file.member_id, file.epoch))
        new_epoch = len(runs)

        # If several members shared an ID, then in this file it means the one that wrote it.
        ids_in_file = {**new_ids, file.member_id: own_id}
        for line in trim_heartbeats(complete_lines(file.path)):
            line = replace_ids(line, ids_in_file)
            yield re.sub(r'"epoch":\d+', f'"epoch":{new_epoch}', line, count=1)


def complete_lines(path: Path) -> Iterator[str]:
    """Skips a last line that the server hasn't finished writing."""
    with open(path, encoding="utf-8") as file:
        yield from (line for line in file if line.endswith("\n"))


def replace_ids(line: str, new_ids: dict[str, str]) -> str:
    def replacement(hex_string: re.Match[str]) -> str:
        old_id = hex_string[1]
        return f'"{new_ids.get(old_id, old_id)}"'

    return re.sub(r'"([0-9a-f]+)"', replacement, line)


def number_field(line: str, name: str) -> int:
    found = re.search(rf'"{name}":(\d+)', line)
    assert found, f"this event has no `{name}`: {line}"
    return int(found[1])


def trim_heartbeats(lines: Iterable[str]) -> Iterator[str]:
    """Drops the middle of each long run of heartbeats.

    Keeping both ends shows that nothing is missing next to the other events.
    """
    heartbeats = set()
    run_length = 0
    tail: collections.deque[str] = collections.deque(maxlen=LAST_HEARTBEATS)
    for line in lines:
        # A heartbeat's transmission is a separate event that refers to it by sequence number.
        is_heartbeat = '"heartbeat' in line
        if is_heartbeat:
            heartbeats.add(number_field(line, "seq"))
        elif '"event":"raft-message-transmitted"' in line:
            is_heartbeat = number_field(line, "sent") in heartbeats

        if not is_heartbeat:
            # Any other event ends the run.
            yield from tail
            yield line
            tail.clear()
            run_length = 0
        elif run_length < FIRST_HEARTBEATS:
            yield line
            run_length += 1
        else:
            tail.append(line)
    yield from tail
