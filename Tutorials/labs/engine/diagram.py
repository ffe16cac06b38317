"""diagram.py: draws a mistake from what the student's own servers recorded.

A lab's check raises a Mistake that lists the diagram's steps in chronological order:

    [events.request("deleteRange", "/orders/").with_remark("the orders are lost"), "snapshot save <- too late"]

    time      n1  n2  n3  │ follower
    16:44:09  │   │   ?   n3 receives the request: delete /orders/west/ --prefix
                          <- the orders are lost
    16:44:09              $ ETCDCTL_ENDPOINTS=http://127.0.0.1:24891 etcdctl
                          snapshot save backup.db  <- too late

Each step selects one line from one of these sources:

    .lab/events     a Selector (events.py) selects one of the servers' events
    .lab/trace      a regular expression selects one of the student's commands, which are prefixed with `$ `
    any file        `n1.flags: --data-dir` selects the last line of n1.flags that contains --data-dir

The last two are strings, and may end with ` <- ` and a remark.

The student may have made several attempts, so we match backward: the last step selects the latest matching event, the
previous step selects the latest match before that, and so on. Steps that never happened are omitted. A check that
causes the events itself sets `lab.since` to its start time, which excludes anything earlier.

A mistake can span several clusters, such as the ones before and after a restore. The visualizer lists each one's events
separately, and we merge them by time.

The list may start with `revisions of KEY`, which draws that key's history with `visualizer mvcc`.
"""

from __future__ import annotations

import itertools
import re
import tempfile
import textwrap
import time
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from engine import events
from engine.events import Event, Selector, Timeline
from engine.lab import Lab
from engine.mistake import Diagram, Step
from engine.traces import Traces, copy_traces

WIDTH = 80
TIME_WIDTH = 10
COLUMN_GAP = 2
MAX_DESCRIPTION_LINES = 3
POLL_SECONDS = 0.2
NOT_RUNNING = ":"
STATES = {
    "█": "leader",
    "│": "follower",
    "┊": "learner",
    "░": "pre-candidate",
    "▓": "candidate",
    NOT_RUNNING: "not running",
}

FILE_STEP = re.compile(r"(?P<file>[\w./-]+\.\w+): (?P<pattern>.*)")
REVISIONS_STEP = "revisions of "
REVISIONS_LEGEND = "v3: version 3 of the key   (in parentheses): compacted   ×: deleted"
#: A table of revisions begins with a row of revision numbers and a row of operations.
TABLE_HEADING_ROWS = 2


@dataclass
class Row:
    """An event, a command or a line from a file."""

    description: str
    #: Unix time, or 0 for a line from a file.
    time: float = 0
    #: The state of each member, as the visualizer draws it.
    columns: str = ""
    event: Event | None = None
    remark: str = ""


def draw(lab: Lab, steps: Diagram) -> str:
    """Returns the diagram, which is empty if none of the steps happened. Finished text is returned as is."""
    if isinstance(steps, str):
        return steps
    if not steps:
        return ""

    table_key = None
    if isinstance(steps[0], str) and steps[0].startswith(REVISIONS_STEP):
        table_key = steps[0].removeprefix(REVISIONS_STEP)
        steps = steps[1:]

    # The latest events may not be on disk yet, so retry for a while if a step is missing.
    started = time.monotonic()
    while True:
        with tempfile.TemporaryDirectory(prefix="labs-diagram-") as directory:
            traces = copy_traces(lab, Path(directory))
            timelines = traces.timelines()
            table = revision_table(table_key, traces, timelines[-1]) if table_key and timelines else []
            matches = match_steps(lab, history(lab, traces, timelines), steps)

        timeouts = [timeout_seconds(step) for step, row in zip(steps, matches) if row is None]
        if not timeouts or time.monotonic() > started + max(timeouts):
            rows = [row for row in matches if row]
            return "\n".join(table + layout(column_header(traces), rows)).strip("\n")
        time.sleep(POLL_SECONDS)


def timeout_seconds(step: Step) -> int:
    return step.timeout_seconds if isinstance(step, Selector) else events.EVENT_TIMEOUT_SECONDS


# ---- Collecting the rows


def history(lab: Lab, traces: Traces, timelines: list[Timeline]) -> list[Row]:
    """Returns the servers' events and the student's commands from `lab.since` on, oldest first."""
    rows = [row for timeline in timelines for row in event_rows(lab, traces, timeline)] + command_rows(lab)
    recent_rows = [row for row in rows if row.time >= lab.since]
    return sorted(recent_rows, key=lambda row: row.time)


def event_rows(lab: Lab, traces: Traces, timeline: Timeline) -> list[Row]:
    return [
        Row(describe(event), event.unix_time(), member_columns(lab, traces, event), event) for event in timeline.events
    ]


def column_width(traces: Traces) -> int:
    return max((len(member.name) for member in traces.members), default=0) + COLUMN_GAP


def column_header(traces: Traces) -> str:
    return "".join(member.name.ljust(column_width(traces)) for member in traces.members)


def member_columns(lab: Lab, traces: Traces, event: Event) -> str:
    """Returns the members' states at an event, or nothing if there's only one member."""
    if len(traces.members) == 1:
        return ""

    lanes = event.lanes_by_member()
    columns = ""
    stroke = " "
    for member in traces.members:
        # A member of another cluster has no state here, but an arrow may have to cross its column.
        lane = lanes.get(member.member_id, stroke)
        state = lane[0]
        stroke = lane[-1]

        # A killed member can't record its own exit, so the visualizer goes on showing its last role.
        if state in STATES and event.unix_time() > member.last_event_time and not lab.is_running(member.name):
            state = NOT_RUNNING
        columns += state.ljust(column_width(traces), stroke)
    return columns


def describe(event: Event) -> str:
    if event.is_undeliverable():
        return event.text.removesuffix(event.outcome) + " (never received)"
    if event.record["event"] == "revision-written":
        # Revision 5.0 is the first change in revision 5. Students know it as just 5.
        return event.text.removesuffix(".0")
    return event.text


def command_rows(lab: Lab) -> list[Row]:
    rows = []
    for line in lab.read(".lab/trace").splitlines():
        fields = line.split("\t")
        if len(fields) == 3:
            _status, command, start_time = fields
            rows.append(Row(f"$ {command.strip()}", float(start_time)))
    return rows


def searchable_lines(lab: Lab, file: str) -> list[str]:
    """Returns a database's writes, a certificate's names, a server log's errors, or any other file's text."""
    if file.endswith(".db"):
        _, writes = lab.run("etcdutl", "db", "keys", file, "key")
        return writes.splitlines()
    if file.endswith(".crt"):
        _, text = lab.run("openssl", "x509", "-in", file, "-noout", "-subject", "-issuer", "-ext", "subjectAltName")
        addresses = ", ".join(re.findall("IP Address:([0-9.]+)", text)) or "none"
        return [*text.splitlines(), f"addresses: {addresses}"]
    if file.endswith(".log") and not file.endswith("kubelet.log"):
        # Take the first sentence of each "error" field.
        return re.findall(r'"error":"(.*?)(?:\. |")', lab.read(file))
    text = lab.read(file) or lab.read(f"cp1/etc/kubernetes/manifests/{file}")
    return [line.strip().removeprefix("- ") for line in text.splitlines()]


# ---- Matching the steps


def match_steps(lab: Lab, rows: list[Row], steps: Sequence[Step]) -> list[Row | None]:
    """Returns the row for each step, or None for a step with no match."""
    remaining = list(rows)
    matches = [match_step(lab, remaining, step) for step in reversed(steps)]
    return list(reversed(matches))


def match_step(lab: Lab, remaining: list[Row], step: Step) -> Row | None:
    """Returns the latest match, and cuts `remaining` off there so that earlier steps match earlier rows."""
    if isinstance(step, Selector):
        remark = step.remark
        positions = [index for index, row in enumerate(remaining) if row.event and step.matches(row.event)]
    else:
        pattern, _, remark = step.partition(" <- ")
        if file_step := FILE_STEP.fullmatch(pattern):
            return match_in_file(lab, file_step["file"], file_step["pattern"], remark)
        positions = [index for index, row in enumerate(remaining) if is_command(row, pattern)]
    if not positions:
        return None

    latest = positions[-1]
    match = replace(remaining[latest], remark=remark)
    del remaining[latest:]
    return match


def is_command(row: Row, pattern: str) -> bool:
    return row.event is None and re.search(pattern, row.description) is not None


def match_in_file(lab: Lab, file: str, pattern: str, remark: str) -> Row | None:
    lines = [line for line in searchable_lines(lab, file) if re.search(pattern, line)]
    if not lines:
        return None
    _, _, short_name = file.rpartition("/var/log/")
    return Row(f"{short_name}: {lines[-1]}", remark=remark)


# ---- The table of revisions


def revision_table(key: str, traces: Traces, timeline: Timeline) -> list[str]:
    """Returns the visualizer's table of a key's revisions, with a shorter title and legend."""
    compacted = compacted_revision(timeline)
    state = f"compacted at {compacted}" if compacted else "not compacted"
    lines = [f"The revisions of {key}, {state}", ""]

    figure = traces.visualize("mvcc", "--details", "--width", str(WIDTH), "--keys", key, "--color", "never")
    for paragraph in figure.split("\n\n"):
        if block := table_block(key, paragraph.splitlines()):
            lines += [*block, ""]
    return [*lines, REVISIONS_LEGEND, ""]


def compacted_revision(timeline: Timeline) -> int:
    """Returns the revision of the latest compaction, or 0 if there was none."""
    revision = 0
    for event in timeline.events:
        if event.record["event"] == "compaction-scheduled":
            revision = max(revision, event.record["revision"])
        elif event.record["event"] == "store-restored":
            revision = max(revision, event.record["compacted"])
    return revision


def table_block(key: str, paragraph: list[str]) -> list[str]:
    """Returns the heading and the key's rows, or nothing if this paragraph isn't part of the table."""
    heading = paragraph[:TABLE_HEADING_ROWS]

    # The key's values are labeled with its name, and their versions have no label. Any other label ends its rows.
    key_rows = list(itertools.takewhile(lambda row: row.startswith((key, " ")), paragraph[TABLE_HEADING_ROWS:]))
    if not any(row.startswith(key) for row in key_rows):
        return []
    # We leave out the diagram's notes, so their numbers have to go too.
    rows = [re.sub(r"\[\d\]", "   ", row) for row in heading + key_rows]
    return [mask_values(key, row).rstrip() for row in rows if row.strip(" ║")]


def mask_values(key: str, row: str) -> str:
    """Hides the key's values, since finding them is the student's task."""
    if not row.startswith(key):
        return row
    return key + re.sub(r"\d", "?", row.removeprefix(key))


# ---- Layout


def layout(header: str, rows: list[Row]) -> list[str]:
    """Formats the rows. The member columns and their header appear only if some row uses them."""
    columns_width = max((len(row.columns) for row in rows), default=0)
    indentation = TIME_WIDTH + columns_width
    lines = []
    if columns_width:
        lines.append("time".ljust(TIME_WIDTH) + header.strip().ljust(columns_width) + legend(rows))

    for row in rows:
        clock = time.strftime("%H:%M:%S", time.localtime(row.time)) if row.time else "now"
        first_line, *continuation = wrap(row, WIDTH - indentation)
        lines.append(clock.ljust(TIME_WIDTH) + row.columns.ljust(columns_width) + first_line)
        lines += [" " * indentation + line for line in continuation]
    return lines


def legend(rows: list[Row]) -> str:
    """Explains the member states that appear in these rows."""
    drawn = "".join(row.columns for row in rows)
    return "  ".join(f"{symbol} {state}" for symbol, state in STATES.items() if symbol in drawn)


def wrap(row: Row, width: int) -> list[str]:
    """Wraps a row's description. Its remark goes on the last line if it fits, or else below."""
    lines = textwrap.wrap(
        row.description, width, break_on_hyphens=False, max_lines=MAX_DESCRIPTION_LINES, placeholder=" …"
    )
    if not row.remark:
        return lines
    last_line = f"{lines[-1]}  <- {row.remark}"
    if len(last_line) <= width:
        return [*lines[:-1], last_line]
    return lines + textwrap.wrap(f"<- {row.remark}", width, subsequent_indent="   ")
