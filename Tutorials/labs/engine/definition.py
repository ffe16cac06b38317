"""definition.py: the interface that every kind of lab implements.

A Definition is what all students share: a lab's task, hints, setup and check. A Lab (lab.py) is one student's copy. The
commands use only this interface, so they never need to ask which kind of lab they have:

    Definition
      +-- LocalLab (local.py)              operate members that run as local processes
      |     +-- KubernetesLab (node.py)    operate members that run as static pods on Kubernetes nodes
      +-- Exercise (source/exercise.py)    edit a copy of the server's source

READ NEXT  local.py
"""

import json
import os
import random
import subprocess
import sys
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import NamedTuple, Optional

from engine.lab import Lab
from engine.mistake import Diagram, Mistake
from engine.workspace import initialize

#: The name of each case in `labs test`, with what went wrong, or None if it passed.
CaseResults = Iterator[tuple[str, Optional[str]]]
#: The result of a check that found no mistake, as stored in result.json and submission.json.
SOLVED = "solved"


class Verdict(NamedTuple):
    solved: bool
    result: str  # SOLVED, or the name of the mistake.
    explanation: str
    diagram: Diagram = ()


class Tool(NamedTuple):
    """A command that only one lab has. `run` is called with the Lab, plus one keyword for each positional argument."""

    name: str
    description: str
    run: Callable[..., None]
    arguments: Mapping[str, str] = {}  # The name and help text of each argument.


class Definition(ABC):
    hints: Sequence[str]
    tools: Sequence[Tool] = ()
    #: What `labs solve` offers a student who has finished.
    solution_summary = "a solution to compare with yours"
    #: Whether the check needs the lab's servers to be running.
    checks_servers = True
    #: Errors that a student can cause in a check, for example by deleting a file.
    check_errors: tuple[type[Exception], ...] = (OSError, ValueError, LookupError, subprocess.SubprocessError)

    # ---- What each kind must provide

    @abstractmethod
    def check_requirements(self) -> None:
        """Exits with advice if a binary is missing. Called before any files are created or deleted."""

    @abstractmethod
    def start(self, lab: Lab, rng: random.Random) -> None:
        """Sets up a new workspace. `rng` is seeded from the lab's and student's names."""

    @abstractmethod
    def task(self, lab: Lab) -> str:
        """Returns the text of the student's task.md."""

    @abstractmethod
    def check(self, lab: Lab) -> str:
        """Returns a closing remark if the lab is solved, and raises a Mistake otherwise."""

    @abstractmethod
    def solve(self, lab: Lab) -> int:
        """Shows the solution without changing the student's work. Returns an exit status."""

    @abstractmethod
    def try_cases(self, name: str, directory: str, only_solution: bool) -> CaseResults:
        """Tests the lab itself: the check must accept its solutions and reject its typical mistakes."""

    # ---- What a kind may override

    def has_solution(self, name: str) -> bool:
        return True

    def translate(self, lab: Lab, text: str) -> str:
        """Adapts the paths and URLs in a task, hint or script to this machine."""
        return text

    def deleted_by_solve(self, lab: Lab) -> list[str]:
        """Returns the files and directories in the lab that `solve` would replace, so the student can be asked."""
        return []

    def deleted_by_cluster(self, lab: Lab) -> list[str]:
        """The same for `cluster`."""
        return []

    def resume(self, lab: Lab) -> None:
        """Restarts the servers.

        A member with no data directory has lost its disk, and fixing that is the student's job.
        """
        for name in lab.programs():
            data_dir = lab.settings(name).get("data-dir")
            has_data = data_dir and os.path.exists(lab.path(data_dir))
            if has_data and not lab.is_running(name):
                lab.start_member(name)

    def run(self, lab: Lab, file: str) -> int:
        """Runs a script against the student's code. Returns an exit status."""
        sys.exit(f"labs: `labs run` only works in a source lab, and {lab.name} isn't one.")

    def cluster(self, lab: Lab) -> int:
        """Starts a cluster built from the student's code. Returns an exit status."""
        sys.exit(f"labs: `labs cluster` only works in a source lab, and {lab.name} isn't one.")

    # ---- What all kinds share

    def create(self, name: str, student: str, directory: str) -> Lab:
        """Creates a student's copy of the lab. If setup fails or is interrupted, stops any servers it started."""
        self.check_requirements()
        initialize(directory, name, student)
        lab = Lab(directory)
        lab.add_tool("labs", "")
        for tool in self.tools:
            lab.add_tool(tool.name, f"tool {tool.name}")
        try:
            self.start(lab, random.Random(f"{name} {student}"))
        except BaseException:
            lab.stop()
            raise
        lab.save()
        lab.write_env()
        lab.link_to_book()
        lab.write("task.md", self.task(lab))
        return lab

    def evaluate(self, lab: Lab) -> Verdict:
        """Runs the check and records its result for `labs submit` and `labs check --all`."""
        try:
            closing_remark = " ".join(self.check(lab).split())
            verdict = Verdict(solved=True, result=SOLVED, explanation=closing_remark)
        except Mistake as mistake:
            explanation = mistake.explanation
            if lab.needs_commands and not lab.recorded_commands():
                explanation += (
                    " (This check also looks at your commands, but none were recorded. "
                    "Run `source ./env` in each terminal you use.)"
                )
            verdict = Verdict(solved=False, result=mistake.name, explanation=explanation, diagram=mistake.diagram)
        except self.check_errors as error:
            explanation = f"{type(error).__name__}: {error}. Run `labs reset` to start over."
            verdict = Verdict(solved=False, result="the check failed", explanation=explanation)

        # Checking again after `labs stop` mustn't replace "solved" with "a member is not running".
        if not (self.checks_servers and lab.is_stopped()):
            lab.write(".lab/result.json", json.dumps(verdict.result))
        return verdict
