"""scripts.py: plays scripts against a student's code, and finds a short one that fails.

The fixed scripts go first, since each teaches one rule. They can't show that a solution is correct, so random ones
follow (workloads.py). Their seeds never change, which means the same code always gets the same verdict.

A random script can have thousands of steps, of which a handful matter. We shrink it by deleting steps for as long as it
still fails in the same way. Every attempt is a new process, because wrong code may crash or never return.
"""

from __future__ import annotations

import os
import signal
import subprocess
import time
from dataclasses import dataclass, replace
from pathlib import Path
from random import Random

from engine.source.workloads import Workload

SHRINK_SECONDS = 5

# The markers in the output of Checks.swift. A problem has its kind on the marker's line, and its description below.
COMMAND_MARKER = "> "
PROBLEM_MARKER = "BROKEN: "
TRACE_MARKER = "TRACE\n"


@dataclass
class Run:
    """The result of playing a script."""

    #: Each step is one or more commands, on separate lines.
    steps: list[str]
    #: The commands that were started, with their results.
    transcript: str
    #: Empty if the script passed.
    problem: str
    #: Identifies the check that failed. Unlike the details in `problem`, it stays the same as a script shrinks.
    kind: str
    trace: str

    def steps_until_failure(self) -> list[str]:
        """Drops the steps that never started. The transcript echoes each command, so we count those."""
        commands_left = sum(line.startswith(COMMAND_MARKER) for line in self.transcript.split("\n"))
        for count, step in enumerate(self.steps):
            if commands_left <= 0:
                return self.steps[:count]
            commands_left -= len(step.split("\n"))
        return self.steps


@dataclass
class Failure:
    """A failed run, and the promise that its script was testing."""

    title: str
    promise: str
    run: Run
    is_random: bool = False


def play(binary: Path, steps: list[str], with_trace: bool = False) -> Run:
    """Runs a script in a new process, which prints the transcript, then any problem, then any trace."""
    options = ["--trace"] if with_trace else []
    process = subprocess.run(
        [binary, *options],
        input="\n".join(steps),
        capture_output=True,
        text=True,
        errors="replace",
        check=False,
        env={**os.environ, "SWIFT_BACKTRACE": "enable=no"},
    )
    output, _, trace = process.stdout.partition(TRACE_MARKER)
    transcript, _, problem_report = output.partition(PROBLEM_MARKER)
    kind, _, problem = problem_report.partition("\n")

    # A process that hit its CPU limit or crashed had no chance to report the problem itself.
    if process.returncode == -signal.SIGXCPU:
        kind = "timeout"
        problem = "this command never finishes. Look for a loop that makes no progress"
    elif process.returncode != 0:
        kind = "crash"
        problem = f"the process crashed: {crash_reason(process.stderr)}"
    return Run(steps, transcript, problem.strip(), kind, trace)


def crash_reason(stderr: str) -> str:
    first_line, _, _ = stderr.strip().partition("\n")
    return first_line or "probably a bad index, an overflow or endless recursion"


def first_failure(binary: Path, promises: str, workloads: dict[Workload, int]) -> Failure | None:
    """Plays the fixed scripts, and then the given number of scripts from each workload."""
    return first_fixed_failure(binary, promises) or first_random_failure(binary, workloads)


def first_fixed_failure(binary: Path, promises: str) -> Failure | None:
    """Each paragraph of `promises` is a script, under a one-line comment that says what it tests."""
    paragraphs = promises.strip().split("\n\n")
    for number, paragraph in enumerate(paragraphs, 1):
        comment, script = paragraph.split("\n", 1)

        # Play the script as a single step, so that shrinking leaves it alone.
        run = play(binary, [script])
        if run.problem:
            return Failure(f"broken promise {number} of {len(paragraphs)}", comment.removeprefix("# "), run)
    return None


def first_random_failure(binary: Path, workloads: dict[Workload, int]) -> Failure | None:
    for workload, count in workloads.items():
        for seed in range(count):
            run = play(binary, workload(Random(seed)))
            if run.problem:
                return Failure("broken promise in a random test", workload.__doc__ or "", run, is_random=True)
    return None


def shrink(binary: Path, run: Run) -> Run:
    """Returns the shortest run with the same kind of failure that we can find in about SHRINK_SECONDS."""
    deadline = time.monotonic() + SHRINK_SECONDS
    run = replace(run, steps=run.steps_until_failure())

    # The first pass tries the failing step on its own. Later passes delete ever smaller chunks of steps.
    chunk_size = len(run.steps) - 1
    while len(run.steps) > 1:
        previous_count = len(run.steps)
        run = delete_chunks(binary, run, chunk_size, deadline)

        # Deleting one step can make another unnecessary, so repeat the last pass until it finds nothing.
        if chunk_size == 1 and len(run.steps) == previous_count:
            break
        chunk_size = max(1, chunk_size // 2)
    return run


def delete_chunks(binary: Path, run: Run, chunk_size: int, deadline: float) -> Run:
    """Works backward from the failing step, and deletes each chunk of steps that the failure doesn't need."""
    for end in range(len(run.steps) - 1, 0, -chunk_size):
        if time.monotonic() > deadline:
            break
        if end >= len(run.steps):
            continue  # An earlier deletion made the script fail sooner.

        start = max(0, end - chunk_size)
        attempt = play(binary, run.steps[:start] + run.steps[end:])
        if attempt.kind == run.kind:
            run = replace(attempt, steps=attempt.steps_until_failure())
    return run
