"""shell.py: runs command lines in bash, with the etcdctl that a test has chosen, and reads scripts of such lines.

In a script, a line that begins with `#` is a comment. One that begins with `3.5` or `3.4` is only for that version of
etcdctl, and one that begins with `@` is repeated in each output format. `### NAME` begins a part that needs none of the
lines before it.
"""

import os
import signal
import subprocess
import tempfile
from pathlib import Path
from typing import NamedTuple

from harness.checkers import differences
from harness.servers import ETCDCTL, ETCDUTL, PROGRAMS, work_directory

#: The original etcdctl, by its version.
ORIGINALS = {"3.5": ETCDCTL, "3.4": os.path.join(os.path.dirname(PROGRAMS["old"]), "etcdctl")}
FORMATS = ["", " -w json", " -w fields", " -w table", " -w protobuf | hex"]
#: Generous timeouts, so that a slow response on a busy machine doesn't show up as a difference.
LONG_TIMEOUTS = {"ETCDCTL_COMMAND_TIMEOUT": "60s", "ETCDCTL_DIAL_TIMEOUT": "60s"}
#: Functions that all command lines can use.
FUNCTIONS = r"""
# Prints an HTTP/1.1 response. Names of header fields are converted to lower case, and the fields are sorted.
page() { curl -s -i "$@" | tr -d '\r' | sed -E 's/^([A-Za-z-]+):/\L\1:/' | sort; }
hex() { od -An -v -tx1; }
# Prints the first N lines of a command that never exits, then kills it. Its input stays open, as in a terminal.
first() {
    local count=$1 pipe input; shift
    pipe=$(mktemp -u); mkfifo "$pipe.in" "$pipe.out"
    exec {input}<>"$pipe.in"; cat >&$input
    "$@" <&$input >"$pipe.out" 2>&1 & local pid=$!
    timeout 60 head -n "$count" <"$pipe.out"
    kill "$pid" 2>/dev/null; wait "$pid" 2>/dev/null; rm -f "$pipe.in" "$pipe.out"
}
# Repeats a command until it succeeds.
await() { until "$@" >/dev/null 2>&1 || ((SECONDS > 60)); do sleep 0.1; done; }
has_key() { etcdctl get "$1" | grep -q .; }
has_expired() { etcdctl lease timetolive "$1" | grep -q 'already expired'; }
"""


class Line(NamedTuple):
    """A script's command, with its line number and the name of the `###` part that it's in."""

    number: int
    part: str
    text: str


def script(path, version=None, formats=FORMATS):
    """The command lines of a script for this version of etcdctl."""
    lines = []
    part = ""
    for number, text in enumerate(Path(path).read_text().splitlines(), 1):
        if text.startswith("### "):
            part = text[4:]
        if text.startswith(("3.5 ", "3.4 ")):
            text = text[4:] if text[:3] == version else ""
        if text.startswith("@ "):
            lines += [Line(number, part, text[2:] + form) for form in formats]
        elif text and not text.startswith("#"):
            lines.append(Line(number, part, text))
    assert lines, f"{path} has no commands"
    return lines


class Result(NamedTuple):
    output: str
    errors: str
    status: int

    def masked(self, command, address):
        """Masks the server's address and anything that varies between runs, such as timings."""
        output, errors = (
            differences.mask_output(command, text.replace(address, "ENDPOINT")) for text in (self.output, self.errors)
        )
        return Result(output, errors, self.status)

    def __str__(self):
        lines = (
            self.output.splitlines()[:40]
            + [f"[stderr] {line}" for line in self.errors.splitlines()[:20]]
            + [f"[exit {self.status}]"]
        )
        return "".join(f"      {line}\n" for line in lines)


def fail_if_any(wrong):
    """Fails if there are any (line, details) pairs. Only three get details, since the rest often follow from those."""
    if wrong:
        raise AssertionError(
            "".join(
                f"\nline {line.number}: {line.text}\n{details if count < 3 else ''}"
                for count, (line, details) in enumerate(wrong)
            )
        )


def clean_environment():
    """The environment without our ETCD variables, which etcd's binaries would read as configuration."""
    return {key: value for key, value in os.environ.items() if not key.startswith("ETCD")}


class Shell:
    """Runs commands in an empty directory, with these programs first on PATH and these variables set."""

    def __init__(self, programs=(ETCDCTL, ETCDUTL), functions="", **variables):
        root = Path(tempfile.mkdtemp(dir=work_directory()))
        self.directory = root / "here"
        self.functions = FUNCTIONS + functions
        self.directory.mkdir()
        (root / "bin").mkdir()
        for path in map(Path, programs):
            assert os.access(path, os.X_OK), f"There is no {path}. `bash Tests/run.sh all` builds or fetches it."
            (root / "bin" / path.name).symlink_to(path)
        self.environment = clean_environment() | {"PATH": f"{root}/bin:{os.environ['PATH']}"} | variables

    def run(self, text):
        """Runs a command line and returns its Result. On a timeout, kills its whole process group."""
        with subprocess.Popen(
            ["bash", "-c", self.functions + text],
            cwd=self.directory,
            env=self.environment,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            start_new_session=True,
        ) as process:
            try:
                outputs = process.communicate(timeout=120)
            except subprocess.TimeoutExpired:
                os.killpg(process.pid, signal.SIGKILL)
                raise AssertionError(f"this command does not end: {text}") from None
        return Result(*(part.decode(errors="backslashreplace") for part in outputs), process.returncode)
