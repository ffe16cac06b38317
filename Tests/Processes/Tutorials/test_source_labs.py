"""test_source_labs.py: tests the labs in which students write or fix part of our source code.

Each exercise must still apply to the current source, and its checks must accept correct code and reject wrong code.
"""

import os
import re
import runpy
import sys
from pathlib import Path
from unittest import mock

import pytest
from tutorials import SOURCE_LABS, TUTORIALS, output, run

from harness.servers import at_end, work_directory

LABS = TUTORIALS / "labs/labs"
#: Creates every version of the source that `labs test` would build.
CUT_ALL_CASES = """import pathlib, sys
sys.path[0] = str(pathlib.Path(sys.argv[1]).parent)
from engine import Lab, catalog
lab = catalog.find(Lab(".").name)
cases = list(lab.cases())
assert not any(lab.stray_edit(case.files) for case in cases), "a case edits code outside the task"
versions = [str(case.files) for case in cases]
assert len(set(versions)) == len(versions), "two cases have the same source"
print(len(versions))"""
#: Prints the first edit outside the task that the lab finds in the current directory.
STRAY_EDIT = """import sys
sys.path[0] = sys.argv[1]
from engine.source import exercise, package
print(exercise.Exercise(sys.argv[2]).stray_edit(package.read(".", "Sources")))"""
#: Prints a source file as a lab hands it out.
WITHOUT_FLAWS = """import sys
sys.path[0] = sys.argv[1]
from engine.source import package
print(package.without_flaws(sys.argv[2], open(sys.argv[2]).read()))"""


@pytest.fixture(scope="module")
def build(tmp_path_factory):
    """A build directory that the tests share, so Swift can compile incrementally."""
    return os.environ.get("LABS_BUILD") or str(tmp_path_factory.mktemp("labs-build"))


def start_lab(name):
    """Starts a lab without our binaries, as on a Mac, and returns its directory."""
    output(LABS, "start", name, folder=work_directory(), ETCD_PROGRAMS=work_directory())
    return Path(work_directory(), name)


def unwrapped(file):
    """Returns a Swift file as one line without comment markers, so a phrase matches however it's wrapped."""
    return re.sub(r"\s+(?:///?\s+)?", " ", file.read_text())


@pytest.mark.parametrize("name", SOURCE_LABS)
def test_an_exercise_fits_the_source_and_its_chapter(name):
    lab = start_lab(name)
    assert int(output(sys.executable, "-c", CUT_ALL_CASES, LABS, folder=lab)) >= (2 if name.startswith("bug-") else 5)

    # The student's copy must leave out the checks, the deliberately flawed variants, and comments that spoil the task.
    assert not (lab / "Checks").exists(), "the models give answers away"
    assert not (lab / "Sources/System").exists(), "it needs more than the pure layers"
    assert [
        file.name
        for file in lab.rglob("*.swift")
        if re.search(r"[Ff]lawed|flaws\.contains|= Flaws\(", file.read_text())
    ] == []
    with mock.patch.dict(os.environ), mock.patch.object(sys, "path", [str(TUTORIALS / "labs"), *sys.path]):
        definition = runpy.run_path(str(TUTORIALS / f"labs/source/exercises/{name}.py"))
    for path, spoilers in definition.get("SPOILERS", {}).items():
        for words in spoilers:
            assert words in unwrapped(TUTORIALS.parent / path)
            assert [file.name for file in lab.rglob("*.swift") if words in unwrapped(file)] == [], (
                f"the student can read `{words}`"
            )

    # `labs solve` must print a diff, and the book must mention the lab.
    assert "\n+++ " in output(LABS, "solve", folder=lab)
    chapter = re.search(r"Tutorials/(\w+/\w+\.md)", (lab / "task.md").read_text())[1]
    assert f"labs start {name}" in (TUTORIALS / chapter).read_text()
    assert f"| `{name}` |" in (TUTORIALS / "teaching/labs.md").read_text()


def test_a_labs_traces_say_that_its_code_is_modified():
    startup = TUTORIALS.parent / "Sources/Member/MemberStartup.swift"
    assert "modified: true" in output(sys.executable, "-c", WITHOUT_FLAWS, str(TUTORIALS / "labs"), str(startup))


@pytest.mark.compilers
@pytest.mark.prerelease
@pytest.mark.slow
@pytest.mark.parametrize("name", SOURCE_LABS)
def test_an_exercise_accepts_solutions_and_names_the_promise_that_a_mistake_breaks(name, build):
    assert name in output(LABS, "test", name, LABS_BUILD=build)


def edit(lab, name, old, new):
    """Replaces the first match of the pattern `old` in the lab's file with this name."""
    file = next(lab.rglob(name))
    text, count = re.subn(old, new, file.read_text(), count=1)
    assert count == 1
    file.write_text(text)


@pytest.mark.parametrize(
    "replacement, is_stray", [(r'\1 print("none :)", min(1, 2)); return }', False), (r"/*\n\g<0>\n*/", True)]
)
def test_outside_the_task_a_print_is_allowed_but_commenting_out_code_is_not(replacement, is_stray):
    lab = start_lab("bug-lost-write")
    edit(lab, "Proposals.swift", "(guard !entries.isEmpty else {) return }", replacement)
    stray_edit = output(sys.executable, "-c", STRAY_EDIT, TUTORIALS / "labs", lab.name, folder=lab)
    assert ("Proposals.swift" in stray_edit) == is_stray


@pytest.mark.parametrize(
    "name, file, call_site, function",
    [
        ("bug-old-value", "Requests.swift", r"guard request.serializable \|\|", "canSkipReadIndex"),
        ("bug-early-progress", "WatchProgress.swift", "guard notified < store.revision", "sendProgress"),
    ],
)
def test_a_bug_lab_rejects_a_guard_added_to_one_caller_and_says_where_to_edit(name, file, call_site, function):
    lab = start_lab(name)
    edit(lab, file, call_site, r"guard isSafe else { return }\n\g<0>")
    assert file in output(sys.executable, "-c", STRAY_EDIT, TUTORIALS / "labs", name, folder=lab)
    assert "not in its callers" in (lab / "task.md").read_text()
    hints = [output(LABS, "hint", folder=lab) for _ in range(3)]
    assert function in hints[-1]


@pytest.mark.prerelease
@pytest.mark.compilers
def test_a_random_failure_is_short_and_can_be_replayed(build):
    lab = start_lab("catch-up")
    edit(lab, "WatchStates.swift", "// Write this function.", "watchers[row].next = next; becomeUnsynced(row)")
    edit(
        lab,
        "WatchCatchUp.swift",
        "// Write this function.",
        "if watchers[row].next <= notified { return becomeUnsynced(row) }",
    )
    _, printed = run(LABS, "check", folder=lab, LABS_BUILD=build)
    assert "in a random test" in printed
    assert len((lab / "failure.txt").read_text().splitlines()) <= 12
    # The line with the caret describes the failure, and a replay must print the same one.
    assert re.search(r"\^ .*", printed)[0] in run(LABS, "run", "failure.txt", folder=lab, LABS_BUILD=build)[1]


@pytest.mark.prerelease
@pytest.mark.compilers
def test_a_timeline_is_only_shown_if_it_has_the_wrong_event(build):
    lab = start_lab("commit")
    _, printed = run(LABS, "check", folder=lab, LABS_BUILD=build)
    assert "but got `nothing`" in printed and "appends entry" not in printed
    edit(lab, "Safety.swift", "// Write this function.", "if log.durable > log.committed { return log.durable }")
    # Disabling the check has no effect.
    edit(lab, "DurabilityRules.swift", "guard raft.role", "return;\nguard raft.role")
    assert "n1 commits up to 4   <- this shouldn't happen" in run(LABS, "check", folder=lab, LABS_BUILD=build)[1]


@pytest.mark.prerelease
@pytest.mark.compilers
def test_an_infinite_loop_is_reported(build):
    lab = start_lab("torn-write")
    edit(lab, "Frame.swift", "// Write this function.", "while offset > 0 {}")
    assert "never finishes" in run(LABS, "check", folder=lab, LABS_BUILD=build)[1]


@pytest.mark.prerelease
@pytest.mark.compilers
def test_a_fix_may_add_prints_but_not_change_unrelated_code(build):
    lab = start_lab("bug-lost-write")
    edit(lab, "Proposals.swift", r"if configuration.isOnlyVoter.*", 'print("appended")  // The bug was here.')
    assert "SOLVED" in output(LABS, "check", folder=lab, LABS_BUILD=build)
    edit(lab, "Proposals.swift", "uncommittedBytes > 0", "uncommittedBytes > 1")
    assert "a change outside the task" in run(LABS, "check", folder=lab, LABS_BUILD=build)[1]


@pytest.mark.prerelease
@pytest.mark.compilers
def test_the_diagram_shows_the_election_that_has_failed_and_not_an_earlier_one(build):
    lab = start_lab("vote")
    (lab / "script").write_text("""option checkquorum off; option prevote off; members n1 n2 n3; elect n1; run 20
        partition n1 | n2 n3; elect n2; put n2 x=2; run 20
        crash n2; run 10; elect n3""")
    _, printed = run(LABS, "run", "script", folder=lab, LABS_BUILD=build)
    assert "n2 crashed" in printed


@pytest.mark.prerelease
@pytest.mark.compilers
@pytest.mark.own_network
def test_a_real_cluster_runs_the_students_code(build):
    lab = start_lab("old-revision")
    at_end(run, LABS, "stop", lab)
    output(LABS, "cluster", lab, LABS_BUILD=build)
    # The student has not written the search for older changes yet.
    commands = "source ./env; etcdctl put k red; etcdctl put k blue; etcdctl get k --rev 2; etcdctl get k"
    assert output("bash", "-ec", commands, folder=lab).split() == ["OK", "OK", "k", "blue"]
