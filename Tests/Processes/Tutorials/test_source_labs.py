"""test_source_labs.py: the exercises that are cut from the source still fit it, and their promises tell right from wrong."""
import os
import re
import runpy
import sys
from pathlib import Path

import pytest
from tutorials import SOURCE_LABS, TUTORIALS, output, run

from harness.servers import at_end, work_directory

LABS = TUTORIALS / "labs/labs"
#: Creates every version of the source that `labs test` would build.
CUT_ALL_CASES = """import importlib.machinery, sys, types
labs = sys.modules["labs"] = types.ModuleType("labs")
labs.__file__ = sys.argv[1]
importlib.machinery.SourceFileLoader("labs", sys.argv[1]).exec_module(labs)
versions = [str(files) for _, files, _ in labs.Lab(".").module.cases()]
assert len(set(versions)) == len(versions), "two cases have the same source"
print(len(versions))"""


@pytest.fixture(scope="module")
def build(tmp_path_factory):
    return os.environ.get("LABS_BUILD") or str(tmp_path_factory.mktemp("labs-build"))


def started(name):
    """Without our programs, as on a Mac."""
    output(LABS, "start", name, folder=work_directory(), ETCD_PROGRAMS=work_directory())
    return Path(work_directory(), name)


def unwrapped(file):
    return re.sub(r"\s+(?:///?\s+)?", " ", file.read_text())


@pytest.mark.parametrize("name", SOURCE_LABS)
def test_an_exercise_fits_the_source_and_its_chapter(name):
    lab = started(name)
    assert int(output(sys.executable, "-c", CUT_ALL_CASES, LABS, folder=lab)) >= (2 if name.startswith("bug-") else 5)
    assert not (lab / "Sources/System").exists(), "it needs more than the pure layers"
    assert [file.name for file in lab.rglob("*.swift") if re.search(r"[Ff]lawed|flaws\.contains|= Flaws\(", file.read_text())] == []
    for path, spoilers in runpy.run_path(str(TUTORIALS / f"labs/source/exercises/{name}.py")).get("SPOILERS", {}).items():
        for words in spoilers:
            assert words in unwrapped(TUTORIALS.parent / path)
            assert [file.name for file in lab.rglob("*.swift") if words in unwrapped(file)] == [], f"the student can read `{words}`"
    assert "\n+++ " in output(LABS, "solve", folder=lab)
    chapter = re.search(r"Tutorials/(source/\w+\.md)", (lab / "task.md").read_text())[1]
    assert f"labs start {name}" in (TUTORIALS / chapter).read_text()
    assert f"| `{name}` |" in (TUTORIALS / "labs/README.md").read_text()


@pytest.mark.compilers
@pytest.mark.prerelease
@pytest.mark.slow
@pytest.mark.parametrize("name", SOURCE_LABS)
def test_an_exercise_accepts_solutions_and_names_the_promise_that_a_mistake_breaks(name, build):
    assert name in output(LABS, "test", name, LABS_BUILD=build)


@pytest.mark.prerelease
@pytest.mark.compilers
def test_the_picture_shows_the_election_that_has_failed_and_not_an_earlier_one(build):
    lab = started("vote")
    (lab / "script").write_text("""option checkquorum off; option prevote off; members n1 n2 n3; elect n1; run 20
        partition n1 | n2 n3; elect n2; put n2 x=2; run 20
        crash n2; run 10; elect n3""")
    _, printed = run(LABS, "run", "script", folder=lab, LABS_BUILD=build)
    assert "n2 crashed" in printed


@pytest.mark.prerelease
@pytest.mark.compilers
@pytest.mark.own_network
def test_a_real_cluster_runs_the_students_code(build):
    lab = started("old-revision")
    at_end(run, LABS, "stop", lab)
    output(LABS, "cluster", lab, LABS_BUILD=build)
    # The student has not written the search for older changes yet.
    commands = "source ./env; etcdctl put k red; etcdctl put k blue; etcdctl get k --rev 2; etcdctl get k"
    assert output("bash", "-ec", commands, folder=lab).split() == ["OK", "OK", "k", "blue"]
