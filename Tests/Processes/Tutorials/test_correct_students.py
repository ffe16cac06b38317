"""test_correct_students.py: checks that the course's examiner accepts correct programs, whatever their design.

To save time, most programs run only a few stages and random seeds. ETCD_BENCH=1 runs the full examination.
"""

import re

import pytest
from course import COURSE, examine, python_student, student
from student_programs import BEGINNER, DESIGNS

from harness.clients.go import go
from harness.generated import check_generated
from harness.servers import CHECKOUT, CHECKS_TIMING, IS_LONG, program, work_directory
from harness.ui.visualizer import printed

pytestmark = [pytest.mark.slow, pytest.mark.benchmark]

ALL_STAGES = range(1, 10)
#: Random runs per stage: for the full examination, with ETCD_TEST_LONG=1, and by default.
RANDOM_RUNS = 200 if CHECKS_TIMING else 8 if IS_LONG else 2


def assert_passes(folder, stages):
    for stage in stages:
        examine(folder, "--brief", "--stage", stage, "--runs", RANDOM_RUNS, check=True)


def some_stages(usual, long):
    """Picks the stages to run: all for the full examination, `long` with ETCD_TEST_LONG=1, and otherwise `usual`.

    Each stage repeats the scenarios of the earlier ones, so a few stages are usually enough.
    """
    return ALL_STAGES if CHECKS_TIMING else long if IS_LONG else usual


@pytest.mark.parametrize(
    "language, file, stages",
    [
        pytest.param("python", "raft.py", some_stages([1, 4, 9], ALL_STAGES), id="python"),
        pytest.param("swift", "Raft.swift", some_stages([9], [9]), id="swift", marks=pytest.mark.compilers),
    ],
)
@pytest.mark.prerelease
def test_a_solution_is_short_and_passes(language, file, stages):
    text = (COURSE / "solutions" / file).read_text()
    # Count the lines that are neither blank nor comments.
    assert len(re.findall(r"(?m)^ *(?!#|//)\S", text)) <= 500, "too many lines of code"
    assert_passes(student("solution", language, **{file: text}), stages)


def test_a_beginner_passes_with_only_what_the_first_stages_ask_for():
    assert_passes(python_student("beginner", *BEGINNER), [2, 3])


@pytest.mark.parametrize("design", DESIGNS)
@pytest.mark.prerelease
def test_another_design_passes(design):
    assert_passes(python_student(design, *DESIGNS[design]), some_stages([7], [7]))


def assert_adapter_passes(adapter):
    """Examines a binary that wraps an existing Raft library in the course's protocol."""
    assert_passes(student("library", **{"run-raft": f"#!/bin/sh\nexec {adapter}\n"}), some_stages([9], [7, 9]))


@pytest.mark.compilers
@pytest.mark.prerelease
def test_the_raft_of_etcd_passes():
    go("build", "-o", f"{work_directory()}/etcd-raft", ".", folder=f"{CHECKOUT}/Tests/Processes/Tutorials/EtcdStudent")
    assert_adapter_passes(f"{work_directory()}/etcd-raft")


def test_the_raft_of_this_server_passes():
    assert_adapter_passes(program("own-student"))


@pytest.mark.generated
def test_the_solution_reaches_the_goals_in_the_pictures():
    directory = python_student("goals")
    # The first 100 ms are an election, which stage 1 has already shown.
    events = "timeline --all --time 0.1-1"
    # The visualizer's arguments for each stage's diagram.
    diagram_commands = [
        "election",
        "replication --all",
        "election",
        "replication --keys a,b",
        "replication --keys a,b",
        events,
        "election",
        f"{events} --members n1,n2",
        "replication --keys a --members n1,n2",
    ]
    for stage, command in zip(ALL_STAGES, diagram_commands, strict=True):
        # Seed 0 is the stage's goal, its basic scenario.
        examine(directory, "--stage", stage, "--seed", 0, check=True)
        diagram = printed(
            *command.split(),
            "--details",
            "--from",
            directory / "last-run/trace.ndjson",
            "--format",
            "svg",
            "--title",
            f"The goal of stage {stage}",
        )
        assert "no majority" not in diagram, f"the picture of stage {stage} doubts a correct election"
        check_generated(COURSE / f"pictures/{stage}.svg", diagram)
