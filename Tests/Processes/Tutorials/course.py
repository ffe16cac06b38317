"""course.py: creates student directories for the build-your-own-Raft course, and runs the examiner on them."""

import os
import re
import shutil
from pathlib import Path

import tutorials

from harness.clients.go import FAST_COMPILE_ENV, RELEASE
from harness.servers import program, work_directory

COURSE = tutorials.TUTORIALS / "teaching/build-your-own"


def student(name, language="python", **files):
    """Copies a template, writes `files` into the copy, and returns its directory."""
    directory = Path(work_directory(), name.replace(" ", "-"))
    shutil.copytree(COURSE / "templates" / language.title(), directory)
    for file, text in files.items():
        (directory / file).write_text(text)
    return directory


def python_student(name, *changes):
    """Creates a student from the Python solution, patched with `changes` (see student_programs.py)."""
    # Strip the comments, so that adding or rewording one doesn't stop a change from matching. Inside a method, the
    # blank line above a comment goes too.
    text = re.sub(r"(?m)^\n(?= {8,}#)|^ *#.*\n|  # .*", "", (COURSE / "solutions/raft.py").read_text())
    # The changes alternate between a snippet and its replacement.
    for old, new in zip(changes[::2], changes[1::2]):
        assert text.count(old) == 1, f"{name}: the solution must contain `{old}` once"
        text = text.replace(old, new)
    return student(name, **{"raft.py": text})


def run(*command, text=None, check=False):
    """Runs a command as a student would, and returns its output.

    Go gets the same flags as in the other tests, so it can reuse the standard library in their build cache.
    """
    go_root = f"{RELEASE}/usr/lib/go-1.24"
    status, printed = tutorials.run(
        *command,
        text=text,
        PATH=f"{go_root}/bin:/usr/bin:{os.environ['PATH']}",
        GOROOT=go_root,
        GOCACHE=f"{RELEASE}/go-cache",
        CGO_ENABLED="0",
        **FAST_COMPILE_ENV,
    )
    assert status == 0 or not check, printed
    return printed


def examine(folder, *options, check=False):
    """Returns the examiner's report. Its timeout is longer than usual, because other tests have priority on the CPU."""
    return run("nice", "-n2", program("examiner"), folder, "--patience", 120, *options, check=check)
