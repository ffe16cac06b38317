"""workspace.py: the directory in which one student works on one lab, and the processes running in it.

Every `labs` command is a new process and there's no daemon, so everything we need to remember is in a file:

    task.md, answers.txt   the task and the student's answers
    env                    sourced by the student; sets the lab's variables and puts bin/ on PATH
    Tutorials/             links that let the book's commands for starting a tutorial or a lab work from here
    bin/                   `labs`, `member`, the lab's own tools, and wrappers that record commands
    logs/NAME.log          the output of a background process
    .lab/NAME.pid          its process ID
    .lab/state.json        the lab's name, the student, the hints used, and the values chosen for this student
    .lab/trace             the recorded commands: exit status, command line and start time
    .lab/result.json       the result of the last check

The student can edit all of these, which is why a teacher sees lab results as self-reported.

READ NEXT  lab.py
"""

from __future__ import annotations

import base64
import json
import os
import re
import signal
import subprocess
import sys
import zlib
from collections.abc import Sequence
from pathlib import Path
from shlex import quote
from typing import NamedTuple

from engine.config import CONTENT, TIMEOUT, binaries_directory, program
from engine.mistake import Mistake
from engine.system import runs_in, wait_for

STATE = ".lab/state.json"
#: A `name: answer` line in answers.txt. Any quotes around the answer aren't captured.
ANSWER_LINE = re.compile(r"^(\w+):[ \t]*[\"'`]?(.*?)[\"'`]?[ \t]*$", re.M)
#: The size of a WAL segment, as in the tutorials. With the default size, each member would take 128 MB.
WAL_FILE_BYTES = "1048576"
ABBREVIATIONS = {"y": "yes", "n": "no"}
#: Our tools' warning about a command line that only they accept. The labs must not teach or use those.
GO_REJECTS = re.compile(r"Go's etcd[cu]tl won't accept .*")


class CommandResult(NamedTuple):
    status: int
    output: str

    @property
    def succeeded(self) -> bool:
        return self.status == 0


class RecordedCommand(NamedTuple):
    """An etcdctl or etcdutl command that the student ran."""

    status: int
    line: str

    @property
    def succeeded(self) -> bool:
        return self.status == 0


class CorruptState(Exception):
    """A workspace's state.json can't be understood."""


def is_workspace(directory: str) -> bool:
    return os.path.exists(os.path.join(directory, STATE))


def initialize(directory: str, name: str, student: str) -> None:
    """Turns a new or empty directory into a workspace."""
    if os.path.exists(directory) and os.listdir(directory):
        sys.exit(f"labs: {os.path.realpath(directory)} already exists. Move it out of the way first.")
    os.makedirs(os.path.join(directory, ".lab"))
    with open(os.path.join(directory, STATE), "w", encoding="utf-8") as file:
        json.dump({"lab": name, "student": student, "hints": 0, "values": {}, "secrets": scramble({})}, file)


def scramble(secrets: dict[str, object]) -> str:
    """Keeps a student from stumbling on the answers.

    This isn't encryption: whatever the check can read, the student can decode.
    """
    return base64.b64encode(zlib.compress(json.dumps(secrets).encode())).decode()


def unscramble(text: str) -> dict[str, object]:
    return json.loads(zlib.decompress(base64.b64decode(text)))


class Workspace:
    def __init__(self, directory: str) -> None:
        self.directory = os.path.realpath(directory)
        try:
            with open(self.path(STATE), encoding="utf-8") as file:
                state = json.load(file)
            self.name: str = state["lab"]
            self.student: str = state["student"]
            self.hints_used = int(state["hints"])
            # Shown to the student, in task.md and as variables in `env`.
            self.values: dict[str, object] = dict(state["values"])
            self.secrets = unscramble(state["secrets"])  # What the check expects.
            self.folder = os.path.join(CONTENT, self.name)  # The lab's content, which all students share.
        except (ValueError, LookupError, TypeError, zlib.error):
            raise CorruptState(f"{self.path(STATE)} is corrupt. Start the lab again in another directory.") from None
        self.needs_commands = False  # Whether the check has looked at the recorded commands.
        self.since = 0.0  # Diagrams ignore events before this Unix time.

    # ---- Files

    def path(self, name: str) -> str:
        return os.path.join(self.directory, name)

    def read(self, name: str) -> str:
        """Returns a file's contents, or an empty string if it can't be read."""
        try:
            with open(self.path(name), encoding="utf-8", errors="replace") as file:
                return file.read()
        except OSError:
            return ""

    def write(self, name: str, content: str, executable: bool = False) -> None:
        os.makedirs(os.path.dirname(self.path(name)), exist_ok=True)
        with open(self.path(name), "w", encoding="utf-8") as file:
            file.write(content)
        if executable:
            os.chmod(self.path(name), 0o755)

    def save(self) -> None:
        state = {
            "lab": self.name,
            "student": self.student,
            "hints": self.hints_used,
            "values": self.values,
            "secrets": scramble(self.secrets),
        }
        self.write(STATE, json.dumps(state, indent=1))

    def clear(self) -> None:
        """Deletes everything but the directory itself, since the student's shell may be in it."""
        subprocess.run(["find", self.directory, "-mindepth", "1", "-delete"], check=True)

    def write_env(self) -> None:
        exports = "".join(f"export {key.upper()}={quote(str(value))}\n" for key, value in self.values.items())
        # Variables left over from another lab would send commands to the wrong cluster.
        self.write(
            "env",
            "unset ETCDCTL_API $(env | sed -n 's/^\\(ETCDCTL_[A-Z_]*\\)=.*/\\1/p')\n"
            f'export PATH={quote(self.directory)}/bin:{quote(binaries_directory())}:"$PATH" ETCDCTL_API=3\n'
            f"export ETCD_WAL_FILE_BYTES={WAL_FILE_BYTES}\n{exports}",
        )

    def is_set_up(self) -> bool:
        """False if setup never got as far as writing `env`, or did so in another directory."""
        return f"PATH={quote(self.directory)}/bin:" in self.read("env")

    def link_to_book(self) -> None:
        """Lets a student who has finished the lab paste the next tutorial's first command without leaving."""
        for script in "scripts/begin.sh", "labs/labs":
            link = Path(self.directory, "Tutorials", script)
            link.parent.mkdir(parents=True, exist_ok=True)
            link.symlink_to(Path(CONTENT).parent / script)

    def add_tool(self, name: str, command: str) -> None:
        """Puts `name` on the student's PATH as a shortcut for `labs COMMAND` in this lab."""
        self.write(
            f"bin/{name}",
            f"#!/bin/sh\nexport LAB={quote(self.directory)} ETCD_PROGRAMS={quote(binaries_directory())}\n"
            f'exec {quote(sys.executable)} {quote(CONTENT)}/labs {command} "$@"\n',
            executable=True,
        )

    # ---- What the student did

    def recorded_commands(self, containing: str = "") -> list[RecordedCommand]:
        """Returns the student's commands whose command line contains the given text, oldest first."""
        self.needs_commands = True
        commands = []
        for record in self.read(".lab/trace").splitlines():
            if "\t" not in record:
                continue
            status, line, *_ = record.split("\t")
            if containing in line:
                commands.append(RecordedCommand(int(status), line))
        return commands

    def answer(self, name: str) -> str:
        """Returns an answer from answers.txt in lowercase. Raises a Mistake if it's missing."""
        answers = dict(ANSWER_LINE.findall(self.read("answers.txt")))
        answer = answers.get(name, "").lower()
        if not answer:
            explanation = f"answers.txt has no answer to `{name}`. Write it after the colon."
            if name == "prediction":
                explanation += " It's fine to guess wrong, but make your prediction before you try it."
            raise Mistake("no answer", explanation)
        return ABBREVIATIONS.get(answer, answer)

    def yes_or_no(self, name: str) -> str:
        """Like `answer`, but only accepts yes or no."""
        answer = self.answer(name)
        if answer not in ("yes", "no"):
            raise Mistake(
                "no answer", f"Write `yes` or `no` after `{name}:` in answers.txt. It currently says `{answer}`."
            )
        return answer

    # ---- Processes

    def environment(self) -> dict[str, str]:
        lab_variables = {name.upper(): str(value) for name, value in self.values.items()}
        # The student's shell may be configured for another cluster, with variables like ETCD_NAME or ETCDCTL_USER.
        inherited = {
            name: value
            for name, value in os.environ.items()
            if not name.startswith("ETCD") or name == "ETCD_TEST_SLOWER"
        }
        return {
            **inherited,
            **lab_variables,
            "ETCDCTL_API": "3",
            "ETCD_WAL_FILE_BYTES": WAL_FILE_BYTES,
            "PATH": f"{self.path('bin')}:{binaries_directory()}:{os.environ['PATH']}",
        }

    def run(self, *command: str, text: str | None = None, **variables: str) -> CommandResult:
        """Runs a command with `text` as its input. Returns its exit status, and its stdout followed by its stderr.

        To choose a member, set ETCDCTL_ENDPOINTS in `variables`. Go's etcdctl rejects --endpoints while that's set.
        """
        result = subprocess.run(
            [program(command[0]), *command[1:]],
            cwd=self.directory,
            input=text,
            capture_output=True,
            text=True,
            errors="replace",
            env={**self.environment(), **variables},
            timeout=3 * TIMEOUT,
            check=False,
        )
        if command[0] in ("etcdctl", "etcdutl") and (warning := GO_REJECTS.search(result.stderr)):
            raise ValueError(f"the lab's own `{' '.join(command)}` caused a warning: {warning[0]}")
        return CommandResult(result.returncode, result.stdout + result.stderr)

    def start_program(self, name: str, command: Sequence[str], **variables: str) -> None:
        """Starts a background process that outlives this command. Its output goes to logs/NAME.log."""
        os.makedirs(self.path("logs"), exist_ok=True)
        with open(self.path(f"logs/{name}.log"), "ab") as log:
            process = subprocess.Popen(
                command,
                cwd=self.directory,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                env={**self.environment(), **variables},
                start_new_session=True,
            )
        self.write(f".lab/{name}.pid", str(process.pid))

    def programs(self) -> list[str]:
        """Returns the name of every background process started here, whether or not it's still running."""
        return sorted(path.stem for path in Path(self.directory, ".lab").glob("*.pid"))

    def process(self, name: str) -> int | None:
        """Returns the ID of a background process, or None if it isn't running."""
        process = self.read(f".lab/{name}.pid")
        # After a reboot, the ID may have been reused by an unrelated process.
        return int(process) if process and runs_in(self.directory, int(process)) else None

    def stop_program(self, name: str, how: signal.Signals = signal.SIGTERM) -> None:
        """Signals a background process, and kills its process group if it hasn't exited after ten seconds."""
        process = self.process(name)
        if process:
            os.kill(process, how)
            try:
                wait_for(lambda: not runs_in(self.directory, process), "", 10)
            except Mistake:
                os.killpg(process, signal.SIGKILL)

    def stop(self) -> None:
        """Stops every background process, including those in the copy that `labs solve` made."""
        for name in self.programs():
            self.stop_program(name)
        if is_workspace(self.path("solution")):
            Workspace(self.path("solution")).stop()

    def is_running(self, name: str) -> bool:
        return self.process(name) is not None

    def has_running_programs(self) -> bool:
        """Whether `stop` would have anything to stop."""
        if any(self.is_running(name) for name in self.programs()):
            return True
        return is_workspace(self.path("solution")) and Workspace(self.path("solution")).has_running_programs()

    def is_stopped(self) -> bool:
        """Whether the lab has background processes and all of them are down."""
        return bool(self.programs()) and not any(self.is_running(name) for name in self.programs())
