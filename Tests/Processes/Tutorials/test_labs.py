"""test_labs.py: checks that each lab accepts its solutions and recognizes the typical mistakes.

It also tests `labs check --all`, which shows a teacher the results of a whole class.
"""

import re
from pathlib import Path

import pytest
from drawn_runs import drawing
from tutorials import LABS, TUTORIALS, output, run

from harness.servers import at_end, work_directory

pytestmark = pytest.mark.slow

KUBERNETES_LABS = ["encrypt-secrets", "exam-address", "exam-restore", "join-control-plane"]
LABS_WITHOUT_SERVERS = ["linearizable-or-not", "what-happened"]
KUBERNETES_MARKS = [pytest.mark.kubernetes, pytest.mark.namespaces]
# A lab picks its own ports and could take one that another test has reserved. The Kubernetes labs already create a
# private network.
each_lab = pytest.mark.parametrize(
    "lab",
    [
        pytest.param(name, marks=KUBERNETES_MARKS if name in KUBERNETES_LABS else pytest.mark.own_network)
        for name in LABS
    ],
)


def labs(*arguments, program=TUTORIALS / "labs/labs", folder="."):
    """Runs `labs` in a subdirectory of the work directory, and returns its output even if it fails."""
    return run(program, *arguments, folder=Path(work_directory(), folder))[1]


@each_lab
def test_a_lab_accepts_its_solution(lab):
    assert "solution.sh" in output(TUTORIALS / "labs/labs", "test", "--solution", lab)


@pytest.mark.prerelease
@each_lab
def test_a_lab_accepts_other_solutions_and_names_each_mistake(lab):
    """The same runs check that every attempt is drawn truthfully."""
    with drawing() as recording:
        assert "mistakes/" in output(TUTORIALS / "labs/labs", "test", lab, ETCD_PROGRAMS=recording.binaries)
    assert recording.timelines or lab in LABS_WITHOUT_SERVERS


@pytest.fixture
def classroom():
    """A directory in which two students have each started the same lab."""
    for student in "anna", "ben":
        Path(work_directory(), student).mkdir()
        labs("start", "linearizable-or-not", "--student", student, folder=student)
    return work_directory()


def test_the_teachers_table_has_all_students(classroom):
    labs("check", "anna/linearizable-or-not")
    # Carl's lab has no state file.
    Path(classroom, "carl/.lab").mkdir(parents=True)
    table = labs("check", "--all", classroom)
    assert re.findall(r"(?m)^(\w+) +linearizable-or-not +0  (.*)", table) == [
        ("anna", "no answer"),
        ("ben", "never checked"),
    ]
    assert "self-reported" in table and re.search("carl .* cannot be read", table)


def test_the_state_of_a_lab_shows_no_answer(classroom):
    assert "history1" not in Path(classroom, "anna/linearizable-or-not/.lab/state.json").read_text()


def test_a_terminal_that_uses_one_lab_cannot_delete_another(classroom):
    assert "still uses the lab in" in labs(
        "reset", program=f"{classroom}/anna/linearizable-or-not/bin/labs", folder="ben/linearizable-or-not"
    )


def test_the_teachers_table_keeps_the_last_result_of_a_stopped_lab():
    at_end(labs, "stop", "lost-disk")
    # This lab begins with one of three servers stopped. Its check counts, because the others run.
    labs("start", "lost-disk", "--student", "anna")
    labs("check", "lost-disk")
    labs("stop", "lost-disk")

    # With every server stopped, a check mustn't replace the recorded result.
    Path(work_directory(), "lost-disk/answers.txt").write_text("prediction: yes\n")
    assert "a member is not running" in labs("check", "lost-disk")
    assert labs("check", "--all", ".").endswith(" 0  no answer\n")
