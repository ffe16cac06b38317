"""diagram.py: draws a mistake from what the student's own servers recorded.

A lab's check raises a Mistake that lists the diagram's steps in chronological order:

    ["request: delete /orders/ <- the orders are lost", "snapshot save <- too late"]

    time      n1  n2  n3  │ follower
    16:44:09  │   │   ?   n3 receives the request: delete /orders/west/ --prefix
                          <- the orders are lost
    16:44:09              $ etcdctl --endpoints http://127.0.0.1:24891 snapshot save
                          backup.db  <- too late

Each step is a regular expression, optionally followed by ` <- ` and a remark. It selects one line from these sources:

    .lab/events     the servers' events, as `visualizer timeline --all` draws them
    .lab/trace      the student's commands, prefixed with `$ `
    any file        `n1.flags: --data-dir` selects the last line of n1.flags that contains --data-dir

The student may have made several attempts, so we match backward: the last step selects the latest matching event, the
previous step selects the latest match before that, and so on. Steps that never happened are omitted. A check that
causes the events itself sets `lab.since` to its start time, which excludes anything earlier.

The list may start with `revisions of KEY`, which draws that key's history with `visualizer mvcc`.

All of this relies on the visualizer's wording and layout. test_lab_patterns.py checks it against a real server, so add
a line there when a lab selects a new kind of event.
"""

from __future__ import annotations

import collections
import datetime
import glob
import os
import re
import subprocess
import sys
import tempfile
import textwrap
import time
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from labs.config import program
from labs.lab import Lab
from labs.mistake import Diagram

WIDTH = 80
TIME_WIDTH = 10
#: How many events to keep from the start and the end of a run of heartbeats.
FIRST_HEARTBEATS = 300
LAST_HEARTBEATS = 30
STATES = {"█": "leader", "│": "follower", "┊": "learner", "░": "pre-candidate", "▓": "candidate", ":": "not running"}


class Row(NamedTuple):
    """An event, a command or a line from a file."""

    time: float  # Unix time, or 0 for a line from a file.
    columns: str  # The state of each member, as the visualizer draws it.
    description: str
    remark: str = ""


def draw(lab: Lab, steps: Diagram) -> str:
    """Returns the diagram, which is empty if none of the steps happened. Finished text is returned as is."""
    if isinstance(steps, str):
        return steps
    if not steps:
        return ""
    keys = [step.removeprefix("revisions of ") for step in steps if step.startswith("revisions of ")]
    since = time.monotonic()
    while True:
        with tempfile.TemporaryDirectory(prefix="labs-diagram-") as directory:
            members = copy_events(lab, directory)
            names, events = timeline(lab, members, directory)
            tables = [line for key in keys for line in revisions(key, members, directory)]
        records = [line for line in events + commands(lab) if line.time >= lab.since]
        chosen = match_steps(lab, sorted(records, key=lambda line: line.time), steps[len(keys) :])
        missing = [step for step, line in zip(steps[len(keys) :], chosen) if line is None]
        # It takes a member a few election timeouts to notice its peers are gone, and only then do its events show a
        # lost message.
        timeout = 15 if any("never received" in step for step in missing) else 1
        if not missing or time.monotonic() > since + timeout:
            return "\n".join(tables + layout(names, [line for line in chosen if line])).strip("\n")
        time.sleep(0.2)  # Servers write their events with a short delay.


# ---- The records


def copy_events(lab: Lab, directory: str) -> dict[str, float]:
    """Copies each member's events into one file, dropping most heartbeats.

    Returns the time of each member's last event.

    A member can get a new ID when it starts with different data, and members restored without a name all share one ID.
    Students think in names, though, so the copy gives each name a single ID and treats each run of its server as an
    epoch.
    """
    paths = sorted(
        glob.glob(lab.path(".lab/events/*/*.ndjson")) + glob.glob(lab.path("traces/*/*.ndjson")), key=os.path.getmtime
    )

    # Each file is in a directory named after its member, and its own name starts with ID-EPOCH-.
    names = sorted({path.split("/")[-2] for path in paths})
    id_by_name = {name: f"{run_number:x}" for run_number, name in enumerate(names, 1)}
    id_by_original = {os.path.basename(path).split("-")[0]: id_by_name[path.split("/")[-2]] for path in paths}
    epochs: dict[str, list[tuple[str, str]]] = {name: [] for name in names}
    for path in paths:
        name = path.split("/")[-2]
        original_id, epoch, _ = os.path.basename(path).split("-")
        if (original_id, epoch) not in epochs[name]:
            epochs[name].append((original_id, epoch))

        # If several members shared this ID, then in this file it means the one that wrote it.
        new_ids = {**id_by_original, original_id: id_by_name[name]}
        run_number = len(epochs[name])
        with open(path, encoding="utf-8") as file, open(f"{directory}/{name}", "a", encoding="utf-8") as copy:
            for line in trim_heartbeats(line for line in file if line.endswith("\n")):
                line = replace_ids(line, new_ids)
                copy.write(re.sub(r'"epoch":\d+', f'"epoch":{run_number}', line, count=1))
    return {name: max(os.path.getmtime(path) for path in paths if path.split("/")[-2] == name) for name in names}


def replace_ids(line: str, new_ids: dict[str, str]) -> str:
    return re.sub(r'"([0-9a-f]+)"', lambda found: f'"{new_ids.get(found[1], found[1])}"', line)


def number_field(line: str, name: str) -> int:
    """Reads one field of an event without parsing the rest of its JSON."""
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
        # A heartbeat's transmission is a separate event that refers to it by sequence number. Any other event ends the
        # run.
        if '"heartbeat' in line:
            heartbeats.add(number_field(line, "seq"))
        elif not ("-transmitted" in line and number_field(line, "sent") in heartbeats):
            yield from (*tail, line)
            run_length = 0
            tail.clear()
            continue
        run_length += 1
        if run_length <= FIRST_HEARTBEATS:
            yield line
        else:
            tail.append(line)
    yield from tail


def visualizer(diagram: str, members: dict[str, float], directory: str, *options: str) -> list[str]:
    """Returns the visualizer's output lines, or an empty list if no server has recorded anything."""
    if not members:
        return []
    files = [f"{directory}/{name}" for name in members]
    command = [program("visualizer"), diagram, *options, "--color", "never", "--from", *files]
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    if result.returncode == 2:
        sys.exit(f"labs: {result.stderr}")
    return result.stdout.splitlines()


def timeline(lab: Lab, members: dict[str, float], directory: str) -> tuple[str, list[Row]]:
    """Returns the header of member names, and a row for every event."""
    names = ""
    events = []

    # The visualizer prints relative times, so find the earliest wall-clock time to add them to. A timestamp's first 26
    # characters go down to microseconds.
    start = ""
    for name in members:
        with open(f"{directory}/{name}", encoding="utf-8") as file:
            match = re.search(r'"wall":"([^"]{26})', file.readline())
            start = min(start or match[1], match[1]) if match else start
    for line in visualizer("timeline", members, directory, "--width", "500", "--all"):
        # Capture the milliseconds, the member columns and the description, without any trailing "(+ ...".
        event = re.match(r" *(\d[\d.]*)  (\W+)(\w.*?)(  \(\+ .*)?$", line)
        if line.startswith("    ms  "):
            names = line[8:]
        elif event:
            origin = datetime.datetime.strptime(start + "Z", "%Y-%m-%dT%H:%M:%S.%f%z").timestamp()
            moment = origin + float(event[1]) / 1000
            columns = list(event[2])
            for number, (name, last_event_time) in enumerate(members.items()):
                offset = number * len(columns) // len(members)
                if columns[offset] in "█▓░│┊" and moment > last_event_time and not lab.process(name):
                    columns[offset] = ":"  # It was killed, so it couldn't record its own exit.
            description = re.sub(r"(revision \d+)\.0\b", r"\1", event[3])  # .0 is the first change of a transaction
            # Every server in a lab records a trace, so a member shown by its ID instead of a name never ran.
            description = re.sub(
                r"(-> \S*[0-9a-f]{4} .*)\(receipt not recorded yet\)", r"\1(never received)", description
            )
            events.append(Row(moment, "".join(columns) if len(members) > 1 else "", description))
    return names, events


def commands(lab: Lab) -> list[Row]:
    """Returns a row for each recorded command. A record holds its exit status, command line and start time."""
    lines = [line.split("\t") for line in lab.read(".lab/trace").splitlines()]
    return [Row(float(line[2]), "", "$ " + line[1].strip()) for line in lines if len(line) == 3]


def lines_of(lab: Lab, name: str) -> list[str]:
    """Returns a file as searchable lines: a database's writes, a certificate's names, a log's errors, or else its
    text."""
    if name.endswith(".db"):
        return lab.run("etcdutl", "db", "keys", name, "key")[1].splitlines()
    if name.endswith(".crt"):
        text = lab.run("openssl", "x509", "-in", name, "-noout", "-subject", "-issuer", "-ext", "subjectAltName")[1]
        return [*text.splitlines(), "addresses: " + (", ".join(re.findall("IP Address:([0-9.]+)", text)) or "none")]
    if name.endswith(".log") and not name.endswith("kubelet.log"):
        return re.findall(r'"error":"(.*?)(?:\. |")', lab.read(name))
    text = lab.read(name) or lab.read(f"cp1/etc/kubernetes/manifests/{name}")
    return [line.strip().removeprefix("- ") for line in text.splitlines()]


def revisions(key: str, members: dict[str, float], directory: str) -> list[str]:
    """Returns a table of a key's revisions, with a shorter legend than the visualizer's."""
    lines = visualizer("mvcc", members, directory, "--details", "--width", str(WIDTH), "--keys", key)
    parts = "\n".join(lines).split("\n\n")
    legend = "v3: version 3 of the key   (in parentheses): compacted   ×: deleted\n"
    compaction = re.search(r"revisions before (\d+)", " ".join(parts))
    title = f"The revisions of {key}, " + (f"compacted at {compaction[1]}" if compaction else "not compacted")
    text = "\n\n".join([title, *(part for part in parts if part.startswith("revision")), legend])
    # Mask the values, since finding them is the student's task.
    text = re.sub(rf"(?m)(?<=^{re.escape(key)}).*", lambda row: re.sub(r"\d", "?", row[0]), text)
    return [line.rstrip() for line in text.split("\n") if not line.startswith("in the file") and "^ read" not in line]


# ---- The diagram


def match_steps(lab: Lab, records: list[Row], steps: Sequence[str]) -> list[Row | None]:
    """Returns the row for each step, or None for a step with no match."""
    chosen = []
    for step in reversed(steps):
        pattern, _, remark = step.partition(" <- ")
        if in_file := re.fullmatch(r"([\w./-]+\.\w+): (.*)", pattern):
            lines = [line for line in lines_of(lab, in_file[1]) if re.search(in_file[2], line)]
            file = in_file[1].rpartition("/var/log/")[2]
            chosen.append(Row(0, "", f"{file}: {lines[-1]}", remark) if lines else None)
            continue
        newest_first = reversed(range(len(records)))
        last = next((index for index in newest_first if re.search(pattern, records[index].description)), None)
        chosen.append(None if last is None else records[last]._replace(remark=remark))

        # Earlier steps must match earlier records. With no match, `last` is None and this keeps them all.
        records = records[:last]
    return chosen[::-1]


def layout(names: str, lines: list[Row]) -> list[str]:
    """Formats the chosen lines. The member columns appear only if some line uses them."""
    width = max((len(line.columns) for line in lines), default=0)
    text_width = WIDTH - TIME_WIDTH - width
    drawn = "".join(line.columns for line in lines)
    legend = "  ".join(f"{sign} {state}" for sign, state in STATES.items() if sign in drawn)
    result = [f"time      {names.strip():<{width}}{legend}"] if width else []
    for moment, columns, words, remark in lines:
        clock = time.strftime("%H:%M:%S", time.localtime(moment)) if moment else "now"
        pieces = textwrap.wrap(words, text_width, break_on_hyphens=False, max_lines=3, placeholder=" …")
        if remark and len(f"{pieces[-1]}  <- {remark}") <= text_width:
            pieces[-1] += f"  <- {remark}"
        elif remark:
            pieces += textwrap.wrap(f"<- {remark}", text_width, subsequent_indent="   ")
        result.append(f"{clock:<{TIME_WIDTH}}{columns:<{width}}{pieces[0]}")
        result += [" " * (TIME_WIDTH + width) + piece for piece in pieces[1:]]
    return result
