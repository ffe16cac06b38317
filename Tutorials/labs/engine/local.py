"""local.py: operator labs whose members, if they have any, run as local processes.

Each lab is a directory in Tutorials/labs:

    task.md         the student's task. {{name}} is replaced with lab.values["name"], which can differ between students.
    lab.py          ends with `LAB = engine.LocalLab(HINTS, start, check)`. start(lab, rng) sets up the problem,
                    and check(lab) raises a Mistake until it's solved.
    solution.sh     solves the lab and answers `Think further`. It runs in the student's directory, with the
                    lab's own in $FOLDER.
    solution-*.sh   other solutions that the check must accept.
    mistakes/*.sh   one script per typical mistake, named after the result the check must report. Its
                    `# The diagram shows:` line lists text that must appear in the diagram, where `...` matches
                    anything and $NAME is one of the lab's values.

`labs test` runs each of these scripts in a fresh copy of the lab.

READ NEXT  ../backup-and-restore/lab.py
"""

from __future__ import annotations

import os
import random
import re
import shutil
import string
import subprocess
from collections.abc import Callable, Sequence
from pathlib import Path
from shlex import quote

from engine.config import CONTENT, TIMEOUT, program
from engine.definition import SOLVED, CaseResults, Definition, Tool
from engine.diagram import WIDTH, draw
from engine.lab import Lab
from engine.mistake import Mistake
from engine.workspace import GO_REJECTS, is_workspace

MAX_DIAGRAM_LINES = 20
#: The test case that runs no script, and which the check must therefore reject.
UNTOUCHED = "untouched"
#: A {{name}} in a task.
PLACEHOLDER = re.compile(r"\{\{(\w+)\}\}")
#: The position just before a numbered comment in a script, such as `# 2. Restore the snapshot`.
STEP_START = re.compile(r"(?m)^(?=# \d\. )")
CLIENTS = ["etcdctl", "etcdutl"]
#: Runs the real client and records the command, so `labs check` can explain what went wrong. Requests for help aren't
#: recorded, or `etcdctl defrag --help` would look like a successful defragmentation. If the student has changed
#: ETCDCTL_ENDPOINTS, it's recorded too, to show which member the command went to.
WRAPPER = """#!/bin/sh
for word; do case $word in --) break;; -h|--help) exec {program} "$@";; esac; done
command={name}
if [ {name} = etcdctl ] && [ -n "$ETCDCTL_ENDPOINTS" ] && [ "$ETCDCTL_ENDPOINTS" != {endpoints} ]; then
    command="ETCDCTL_ENDPOINTS=$ETCDCTL_ENDPOINTS $command"
fi
trap : INT
start=$(date +%s.%N)
{program} "$@"
status=$?
printf '%s\\t%s\\t%s\\n' "$status" "$(echo "$command" "$@" | tr '\\n\\t' '  ')" "$start" >>{directory}/.lab/trace
exit $status
"""


class LocalLab(Definition):
    solution_summary = "a solution to compare with yours, and an answer to `Think further`"

    def __init__(
        self,
        hints: Sequence[str],
        start: Callable[[Lab, random.Random], None],
        check: Callable[[Lab], str | None],
        tools: Sequence[Tool] = (),
    ) -> None:
        self.hints = hints
        self.tools = tools
        self._start = start
        self._check = check

    def check_requirements(self) -> None:
        for client in CLIENTS:
            program(client)

    def start(self, lab: Lab, rng: random.Random) -> None:
        self._start(lab, rng)
        endpoints = str(lab.values.get("etcdctl_endpoints", ""))
        for client in CLIENTS:
            wrapper = WRAPPER.format(
                program=quote(program(client)), name=client, directory=quote(lab.directory), endpoints=quote(endpoints)
            )
            lab.write(f"bin/{client}", wrapper, executable=True)

    def task(self, lab: Lab) -> str:
        return fill_placeholders(self.content(lab, "task.md"), lab.values)

    def check(self, lab: Lab) -> str:
        return self._check(lab) or ""

    def has_solution(self, name: str) -> bool:
        """False in a handout."""
        return Path(CONTENT, name, "solution.sh").exists()

    def deleted_by_solve(self, lab: Lab) -> list[str]:
        if not is_workspace(lab.path("solution")):
            return []
        return [f"solution/{name}" for name in os.listdir(lab.path("solution"))]

    def solve(self, lab: Lab) -> int:
        """Runs solution.sh in a fresh copy, because the script expects the lab's initial state."""
        copy = lab.path("solution")
        if is_workspace(copy):
            Lab(copy).stop()
            shutil.rmtree(copy)
        fresh = self.create(lab.name, lab.student, copy)
        script = self.run_script(fresh, "solution.sh")
        if script.returncode != 0 or not self.evaluate(Lab(copy)).solved:
            print("\nlabs: the solution failed. See the logs in solution/logs.")
            return 1
        print(
            "\nThis solved a copy of the lab. To explore it: cd solution; source ./env\n"
            "To return to your own: cd ..; source ./env"
        )
        return 0

    # ---- Scripts

    def content(self, lab: Lab, file: str) -> str:
        return self.translate(lab, Path(lab.folder, file).read_text(encoding="utf-8"))

    def shell(self, lab: Lab) -> list[str]:
        """Returns the command that starts bash where the student would work."""
        return ["timeout", str(2 * TIMEOUT), "bash"]

    def run_script(
        self, lab: Lab, script: str, quiet: bool = False, step: int | None = None
    ) -> subprocess.CompletedProcess[str]:
        """Runs one of the lab's scripts.

        With `step`, runs only its preamble and the section that starts with `# STEP. `.
        """
        text = self.content(lab, script)
        if step:
            preamble, *steps = STEP_START.split(text)
            text = preamble + steps[step - 1]
        return subprocess.run(
            [*self.shell(lab), "-e" if quiet else "-ev", "-c", text, script],
            cwd=lab.directory,
            env={**lab.environment(), "FOLDER": lab.folder},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE if quiet else None,
            stderr=subprocess.STDOUT if quiet else None,
            text=True,
            errors="replace",
            check=False,
        )

    # ---- Testing the lab itself

    def try_cases(self, name: str, directory: str, only_solution: bool) -> CaseResults:
        for case in [UNTOUCHED, *case_scripts(name, only_solution)]:
            lab = None
            try:
                lab = self.create(name, f"student of {case}", f"{directory}-{os.path.basename(case)}")
                problem = self.try_case(lab, case)
            except Mistake as mistake:
                problem = f"{mistake.name}: {mistake.explanation}"
            except self.check_errors as error:
                problem = f"{type(error).__name__}: {error}"
            finally:
                if lab:
                    lab.stop()
            yield case, problem

    def try_case(self, lab: Lab, case: str, step: int | None = None, is_checked: bool = True) -> str | None:
        """Runs a script and compares the check's verdict with the script's name. Returns what went wrong, or None."""
        if case == UNTOUCHED:
            verdict = self.evaluate(Lab(lab.directory))
            return "the check accepts the untouched lab" if verdict.solved else None

        script = self.run_script(lab, case, quiet=True, step=step)
        if script.returncode != 0:
            return f"the script exited with status {script.returncode}:\n{script.stdout}"
        if warning := GO_REJECTS.search(script.stdout):
            return f"the script caused a warning: {warning[0]}"
        if not is_checked:
            return None

        lab = Lab(lab.directory)  # The script may have run a tool that changed the saved state.
        verdict = self.evaluate(lab)
        expected = SOLVED if case.startswith("solution") else Path(case).stem.replace("-", " ")
        if verdict.result != expected:
            return (
                f"expected `{expected}`, but the check says `{verdict.result}`: {verdict.explanation}\n{script.stdout}"
            )
        if verdict.solved:
            return None
        return diagram_problem(lab, case, draw(lab, verdict.diagram))


def fill_placeholders(task: str, values: dict[str, object]) -> str:
    return PLACEHOLDER.sub(lambda placeholder: str(values[placeholder[1]]), task)


def case_scripts(name: str, only_solution: bool) -> list[str]:
    """Returns the scripts that test a lab, as paths relative to its directory."""
    patterns = ["solution.sh"] if only_solution else ["solution*.sh", "mistakes/*.sh"]
    content = Path(CONTENT, name)
    scripts: list[Path] = []
    for pattern in patterns:
        scripts.extend(content.glob(pattern))
    return sorted(str(script.relative_to(content)) for script in scripts)


def diagram_problem(lab: Lab, case: str, diagram: str) -> str | None:
    """Compares a mistake's diagram with what its script says it should show. Returns what's wrong, or None."""
    with open(os.path.join(lab.folder, case), encoding="utf-8") as file:
        expected = re.search("^# The diagram shows: (.*)", file.read(), re.M)
    if not expected:
        return f"the script has no `# The diagram shows:` line. The diagram is:\n{diagram}"

    # The expected parts must appear in order, with anything in between. Line breaks and alignment don't matter.
    parts = string.Template(expected[1]).substitute(lab.environment()).split(" ... ")
    pattern = ".*".join(re.escape(part) for part in parts)
    single_line = " ".join(diagram.split())
    if not re.search(pattern, single_line):
        return f"the diagram does not show `{' ... '.join(parts)}`:\n{diagram}"

    lines = diagram.splitlines()
    if len(lines) > MAX_DIAGRAM_LINES or any(len(line) > WIDTH for line in lines):
        return f"the diagram is larger than {WIDTH} x {MAX_DIAGRAM_LINES}:\n{diagram}"
    return None
