"""report.py: shows a student the script that failed, with a timeline if that helps.

A diagram of a run that looks healthy sends the student the wrong way. So `labs check` only draws a timeline when the
problem is an event that shouldn't have happened, and we can find that event in the trace and point at it. A crash, a
wrong return value or a missing reply gets the transcript alone.
"""

import re
import shutil
from pathlib import Path

import labs
from labs.config import binaries_directory
from labs.source import scripts

#: Each problem that a timeline can show, with the line that shows it. These patterns and KEY_EVENTS match the
#: wording of the simulator and the visualizer, so test_lab_patterns.py checks that they still fit.
EVIDENCE = {
    r"member (\d+)\b.* committed entry (\d+)": r"n\1 commits up to \2",
    r"expected `nothing`, but got `the client of (n\d+) (receives: written|reads)": r"\1 replies to request",
    r"the response of member (\d+) is of revision (\d+)": r"n\1 reads x at revision \2",
    r"term (\d+) has the leaders \d+ and (\d+)": r"n\2 becomes leader in term \1",
    r"leader (\d+) of term (\d+) lacks": r"n\1 becomes leader in term \2",
}
KEY_EVENTS = [
    "becomes leader",
    "grants .* its vote",
    "crashes",
    "starts",
    "receives the request",
    "appends",
    "has fsynced its WAL",
    "commits",
    "reads",
    "replies",
]
KEY_EVENT = re.compile(rf"n\d+ ({'|'.join(KEY_EVENTS)})")
TRANSCRIPT_LINES = 60
TIMELINE_LINES = 16


def visualize(lab: labs.Lab, trace: str, *arguments: str) -> str:
    """Returns nothing if there's nothing to draw, or no visualizer."""
    if not trace.strip() or not shutil.which("visualizer", path=binaries_directory()):
        return ""
    lab.write("run.ndjson", trace.strip() + "\n")
    status, diagram = lab.run("visualizer", *arguments, "--from", "run.ndjson")
    return diagram if status == 0 else ""


def whole_run(lab: labs.Lab, trace: str, kind: str) -> str:
    diagram = visualize(lab, trace, kind, *["--details"] * (kind == "timeline"))
    return diagram and f"{diagram}\nEvery event: visualizer timeline --all --from run.ndjson"


def timeline(lab: labs.Lab, binary: Path, run: scripts.Run) -> str:
    """Returns the key events leading up to the wrong one, or nothing if the trace has no such event."""
    event_pattern = next(
        (found.expand(line) for pattern, line in EVIDENCE.items() if (found := re.search(pattern, run.problem))), None
    )
    if not event_pattern:
        return ""
    trace = scripts.play(binary, run.steps, with_trace=True).trace
    events = list(filter(KEY_EVENT.search, visualize(lab, trace, "timeline", "--all").splitlines()))

    # End the timeline at the last occurrence of the offending event.
    while events and not re.search(rf"{event_pattern}\b", events[-1]):
        events.pop()
    if not events:
        return ""
    shown = "\n".join(events[-TIMELINE_LINES:])
    return (
        "\nThe last key events, with their time in milliseconds and a column per member:\n\n"
        f"{shown}   <- this shouldn't happen\n"
    )


def failure(lab: labs.Lab, binary: Path, run: scripts.Run) -> str:
    """Saves the failing script as failure.txt, and returns the report to show the student."""
    lab.write("failure.txt", "\n".join(run.steps) + "\n")
    lines = run.transcript.splitlines(True)
    transcript = "...\n" * (len(lines) > TRANSCRIPT_LINES) + "".join(lines[-TRANSCRIPT_LINES:])
    advice = "Replay it with `labs run failure.txt`. commands.txt explains the commands."
    return f"{transcript}    ^ {run.problem}\n{timeline(lab, binary, run)}\n{advice}"
