"""test_students.py: tests the templates in Tutorials/teaching/build-your-own, and how the examiner explains failures.

READ NEXT  test_correct_students.py, test_student_mistakes.py
"""

import json
import re
import shlex
import subprocess
from pathlib import Path

import pytest
from course import examine, python_student, run, student
from student_programs import MISTAKES, REMOVALS

from harness.members import wait_for
from harness.servers import program

pytestmark = [pytest.mark.prerelease, pytest.mark.slow]

# For each error: the code to run at the first timeout, the rule it breaks, and words that the advice must contain.
PROGRAM_ERRORS = {
    "an exception": ("1 / 0", "Course-P4", "ZeroDivisionError"),
    "an endless loop": ("while True: pass", "Course-P2", "infinite loop"),
    "an endless line": ("while True: print('x' * 999, end='', file=sys.__stdout__)", "Course-P2", "newline"),
    "text among the answers": ("print('here', file=sys.__stdout__)", "Course-P1", "standard error"),
    "a negative index": ("self.emit('apply', index=-1)", "Course-P1", "`index` must be"),
    "an unknown member": (
        "self.emit('vote', to=9, term=1, lastIndex=0, lastTerm=0)",
        "Course-P1",
        "not another member",
    ),
    "random numbers": ("self.term += random.randrange(999)", "Course-P3", "random numbers"),
    "a static variable": ("Raft.count = getattr(Raft, 'count', 0) + 1; self.term += Raft.count", "Course-P3", "static"),
}

# What the examiner must say about these mistakes.
EXPLANATIONS = {
    "wants both term and index as high": r"never gives n\d its vote.*only if the last terms are equal",
    "does not undo a change": r"the members are \[1, 2, 3\]. But n1 asks only \[2\]",
    "shares its data with a snapshot that it takes": r'has the value "v\d+" of entry.*Copy the data',
}

# For each template: its file, and a line that emits every input marked "echo" as an effect. That tests its JSON
# handling in both directions. Swift's is covered by the Swift solution instead.
ECHOES = {
    "python": ("raft.py", 'if "echo" in message: self.emit(message["type"], **message)'),
    "go": ("raft.go", 'if input.Bool("echo") { r.emit(input) }'),
    "rust": ("raft.rs", 'if input["echo"].bool() { self.effects.push(input.clone()); }'),
    "java": ("Raft.java", 'if (input.flag("echo")) effects.add(input);'),
}


def student_who(mistake):
    """Creates a student whose Raft has this bug from MISTAKES, and returns the directory."""
    return python_student(mistake, *MISTAKES[mistake][2:])


def assert_shrunk(report):
    """Checks that the examiner reduced the failing run to fewer steps."""
    before, after = map(int, re.search(r"Shrunk from (\d+) steps to (\d+)", report).groups())
    assert after < before


def assert_drawn(rule, folder):
    """Checks that the last run's diagrams and replay name the broken rule."""
    for name in "election.svg", "replication.svg", "replay.html":
        assert rule in (folder / "last-run" / name).read_text(), f"{name} does not name the rule"


@pytest.mark.parametrize("removal", REMOVALS)
def test_a_stage_fails_without_its_feature(removal):
    stage, *changes = REMOVALS[removal]
    report = examine(python_student(removal, *changes), "--stage", stage, "--brief", "--runs", 0)
    assert "FAILED" in report and "Course-P" not in report


def test_a_failure_is_drawn_and_its_seed_repeats_it():
    directory = student_who("forgets its vote in a restart")
    # The command in the report has to quote this name for the shell.
    directory = directory.rename(directory.with_name("Ann's raft"))
    report = examine(directory, "--stage", 3)
    assert " steps to 4." in report and "crash" in report and "breaks Raft-E2" in report
    assert_drawn("Raft-E2", directory)
    assert examine(*shlex.split(report.split("To reproduce it: examiner ")[1])) == report


def test_the_pictures_show_a_commit_that_is_too_early_and_the_replay_opens_there():
    directory = student_who("commits without a majority")
    examine(directory, "--stage", 2)
    logs = run(
        program("visualizer"), "replication", "--details", "--from", directory / "last-run/trace.ndjson", "--width", 200
    )
    logs = " ".join(logs.split())
    assert "may not commit entry 1" in logs and not re.search("copies, a majority|majority has it", logs), logs
    assert re.search("match(Index)? 1, next", logs) and " down " not in logs, logs
    assert "leader in term 1, with commit 1, durable 1, applied 0" in logs, f"the last step lacks the commit:\n{logs}"

    # The replay must open at the violation. Its event numbers start at 1.
    events = [line for line in (directory / "last-run/trace.ndjson").read_text().splitlines() if '"seq"' in line]
    opening_event = int(re.search(r"'#event=(\d+)'", (directory / "last-run/replay.html").read_text())[1])
    assert "breaks Simulation-C4" in events[opening_event - 1]


def test_the_report_names_the_term_of_an_old_reply():
    report = examine(student_who("counts votes of earlier terms"), "--stage", 1)
    assert_shrunk(report)
    assert re.search(r"is in term \d+, and this reply is from term \d+", report)


@pytest.mark.parametrize("mistake", EXPLANATIONS)
def test_a_mistake_that_a_spare_member_or_a_restart_would_hide_is_explained(mistake):
    directory = student_who(mistake)
    stage, rule, *_ = MISTAKES[mistake]
    report = examine(directory, "--stage", stage)
    assert_shrunk(report)
    assert re.search(f"{rule} .*{EXPLANATIONS[mistake]}", report)
    assert_drawn(rule, directory)


@pytest.mark.parametrize("error", PROGRAM_ERRORS)
def test_a_program_error_gets_advice(error):
    line, rule, advice = PROGRAM_ERRORS[error]
    handler = "    def on_timeout(self, _):\n"
    directory = python_student(error, handler, f"{handler}        import random, sys\n        {line}\n")
    # The infinite loops only end by timing out, so they get a short timeout.
    report = run(program("examiner"), directory, "--stage", 1, "--patience", 1 if "while" in line else 120)
    assert f": {rule} (" in report.splitlines()[0] and advice in report


@pytest.mark.parametrize("ending", ["exit", "kill"])
def test_a_process_in_a_session_of_its_own_ends_with_the_examiner(ending):
    # The student's program starts a daemon and writes its PID to `id`, using a rename so we never read it half written.
    last = "exit" if ending == "exit" else "exec sleep 600"
    script = f'#!/bin/sh\ncd "$(dirname "$0")"\n(setsid sleep 600 >/dev/null 2>&1 & echo $! >new)\nmv new id\n{last}\n'
    directory = student("daemon", **{"run-raft": script})
    with subprocess.Popen([program("examiner"), directory, "--brief"], stdout=subprocess.DEVNULL) as examiner:
        wait_for((directory / "id").exists, "the start of the program")
        if ending == "kill":
            examiner.kill()
    process = Path("/proc", (directory / "id").read_text().strip())
    wait_for(lambda: not process.exists(), f"the end of {process}")


@pytest.fixture(scope="module")
def inputs():
    """Inputs of all 12 kinds. `timeout` is not among them, because the templates answer it themselves."""
    directory = python_student("inputs")
    messages = []
    for seed in range(24, 40):  # These runs have membership changes, snapshots and watches.
        examine(directory, "--stage", 8, "--seed", seed)
        lines = [line for path in sorted(directory.glob("last-run/*.input")) for line in path.read_text().splitlines()]
        messages += [{**json.loads(line), "echo": True} for line in lines if '"timeout"' not in line]
        if len({message["type"] for message in messages}) >= 12:
            return messages
    pytest.fail("the runs lack a kind of input")


@pytest.mark.compilers
@pytest.mark.parametrize("language", [*ECHOES, "swift"])
def test_a_template_reads_and_writes_all_inputs_and_fails_only_because_it_elects_no_leader(language, inputs):
    directory = student("template", language)
    if language in ECHOES:
        name, echo = ECHOES[language]
        # The last indented comment marks where the student's code goes.
        text = (directory / name).read_text()
        *_, marker = re.finditer(r"(?m)^[ \t]+((?:#|//) .*)", text)
        (directory / name).write_text(text[: marker.start(1)] + echo + text[marker.end(1) :])
        answers = run(
            "nice",
            "-n2",
            directory / "run-raft",
            text="".join(json.dumps(message, separators=",:") + "\n" for message in inputs),
        )
        assert answers.startswith("{"), answers[:2000]
        expected = [
            {"role": "follower", "term": 0, "effects": [] if message["type"] == "start" else [message]}
            for message in inputs
        ]
        assert [json.loads(line) for line in answers.splitlines()] == expected
    report = examine(directory, "--brief")
    assert "seed 0: Simulation-C6" in report and "there is no leader" in report
