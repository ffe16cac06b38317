"""scripts.py: plays scripts against a student's code, and finds a short one that fails.

The fixed scripts go first, since each teaches one rule. They can't show that a solution is correct, so random ones
follow (workloads.py). Their seeds never change, which means the same code always gets the same verdict.

A random script can have thousands of steps, of which a handful matter. We shrink it by deleting steps for as long as it
still fails in the same way. Every attempt is a new process, because wrong code may crash or never return.
"""

from __future__ import annotations

import os
import re
import signal
import subprocess
import time
from dataclasses import dataclass
from pathlib import Path
from random import Random

from labs.source.workloads import Workload

SHRINK_SECONDS = 5


@dataclass
class Run:
    steps: list[str]
    #: The commands that were started, with their results.
    transcript: str
    #: Empty if the script passed.
    problem: str
    trace: str

    @property
    def kind(self) -> str:
        """The problem without its details, which change as a script shrinks."""
        return re.split(r"[`:]| \d", self.problem)[0]

    def steps_until_failure(self) -> list[str]:
        """Drops the steps that never started. The transcript echoes each command after "> ", so we count those."""
        commands_left = len(re.findall(r"(?m)^> ", self.transcript))
        for count, step in enumerate(self.steps):
            if commands_left <= 0:
                return self.steps[:count]
            commands_left -= len(step.split("\n"))
        return self.steps


@dataclass
class Failure:
    title: str
    promise: str
    run: Run
    is_random: bool = False


def play(binary: Path, steps: list[str], with_trace: bool = False) -> Run:
    """Runs a script in a new process, which prints the transcript, then any problem, then any trace."""
    done = subprocess.run(
        [binary, *["--trace"] * with_trace],
        input="\n".join(steps),
        capture_output=True,
        text=True,
        errors="replace",
        check=False,
        env={**os.environ, "SWIFT_BACKTRACE": "enable=no"},
    )
    transcript, _, trace = done.stdout.partition("TRACE\n")
    transcript, _, problem = transcript.partition("BROKEN: ")
    if done.returncode == -signal.SIGXCPU:
        problem = "this command never finishes. Look for a loop that makes no progress"
    elif done.returncode != 0:
        problem = "the process crashed: " + (
            done.stderr.strip().split("\n")[0] or "probably a bad index, an overflow or endless recursion"
        )

    # The simulator repeats the name of a Raft invariant.
    return Run(steps, transcript, re.sub(r"^([\w-]+): \1", r"\1", problem).strip(), trace)


def first_failure(binary: Path, promises: str, workloads: dict[Workload, int]) -> Failure | None:
    """Plays the fixed scripts, and then the given number of scripts from each workload."""
    paragraphs = promises.strip().split("\n\n")
    for number, paragraph in enumerate(paragraphs, 1):
        promise, script = paragraph.split("\n", 1)
        if (run := play(binary, [script])).problem:  # It's a single step, so shrinking leaves it alone.
            return Failure(f"broken promise {number} of {len(paragraphs)}", promise.removeprefix("# "), run)
    for workload, count in workloads.items():
        for seed in range(count):
            if (run := play(binary, workload(Random(seed)))).problem:
                return Failure("broken promise in a random test", workload.__doc__ or "", run, is_random=True)
    return None


def shrink(binary: Path, run: Run) -> Run:
    """Returns the shortest run with the same kind of failure that we can find in about SHRINK_SECONDS."""
    deadline = time.monotonic() + SHRINK_SECONDS
    steps = run.steps_until_failure()

    # First try the failing step on its own. After that, delete ever shorter stretches of steps, working backward.
    length = len(steps) - 1
    while length > 0 and len(steps) > 1:
        count = len(steps)
        for end in range(count - 1, 0, -length):
            if end >= len(steps) or time.monotonic() > deadline:
                continue
            attempt = play(binary, steps[: max(0, end - length)] + steps[end:])
            if attempt.kind == run.kind:
                run = attempt
                steps = attempt.steps_until_failure()

        # Deleting one step can make another unnecessary, so repeat the last pass until it finds nothing.
        length = length // 2 or int(len(steps) < count)
    return Run(steps, run.transcript, run.problem, "")
