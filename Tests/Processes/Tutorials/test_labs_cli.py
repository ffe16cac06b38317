"""test_labs_cli.py: tests the `labs` command line.

It must offer help, reject bad input without changing anything, and work wherever it's installed.
"""

import ast
import graphlib
import json
import re
import shlex
import sys
from pathlib import Path

import pytest
from tutorials import TUTORIALS, output, run

from harness.servers import at_end, work_directory

LABS = TUTORIALS / "labs/labs"
PACKAGE = TUTORIALS / "labs/engine"
#: This lab needs no servers, so it starts quickly.
NAME = "linearizable-or-not"


def contents(directory):
    """Returns the modification time and content of everything below a directory, to detect any change."""
    return {path: (path.stat().st_mtime_ns, path.is_file() and path.read_bytes()) for path in directory.rglob("*")}


def state(lab):
    return json.loads((lab / ".lab/state.json").read_text())


@pytest.fixture
def lab(tmp_path):
    output(LABS, "start", NAME, "--student=anna", folder=tmp_path)
    return tmp_path / NAME


def test_every_command_has_help_that_changes_nothing(lab):
    commands = re.findall(r"(?m)^    (\w+) ", output(LABS).partition("\nlabs:")[0])
    assert {"start", "reset", "member", "handout", "grade"} <= set(commands)
    before = contents(lab.parent)
    for command in commands:
        assert output(LABS, command, "--help", folder=lab).startswith(f"usage: labs {command} ")
    assert contents(lab.parent) == before


def test_bad_arguments_are_reported_and_change_nothing(lab):
    before = contents(lab.parent)
    for arguments, message in {
        "chek": "invalid choice",
        "reset . now": "unrecognized arguments: now",
        "start what-happened --stud=ben": "unrecognized arguments: --stud",
        "start what-happened --student=": "expected a name",
        "start --student ben": "only applies to a new lab",
        f"start {NAME} --student=ben": "belongs to anna",
        "reset": "add --yes",
        "test nothing": "no lab named `nothing`",
        "start engine": "no lab named `engine`",
        "member kill n9": "no member named `n9`",
        "tool versions": "no tool named `versions`",
        "run task.md": "only works in a source lab",
        "hint ..": "isn't a lab directory",
    }.items():
        status, printed = run(LABS, *shlex.split(arguments), folder=lab)
        assert status != 0 and message in printed and "Traceback" not in printed, arguments
    assert contents(lab.parent) == before


def test_unexpected_files_get_an_error_instead_of_a_traceback(lab):
    (lab.parent / "what-happened").touch()
    expected = f"labs: {lab.parent}/what-happened: Not a directory.\n"
    assert run(LABS, "start", "what-happened", folder=lab.parent) == (1, expected)
    (lab / "solution/mine").mkdir(parents=True)
    assert "solution already exists" in run(LABS, "solve", lab)[1] and (lab / "solution/mine").exists()
    (lab / ".lab/state.json").write_text("[]")
    assert "state.json is corrupt" in run(LABS, "check", lab)[1]


def test_the_name_and_hint_count_survive_a_reset(lab):
    output(LABS, "hint", lab)
    output(LABS, "reset", "--yes", lab)
    assert (state(lab)["student"], state(lab)["hints"]) == ("anna", 1)


@pytest.mark.parametrize(
    "name, tool",
    [("no-backup", "ask-customer"), ("rolling-upgrade", "versions"), ("join-control-plane", "break-a-node")],
)
def test_a_labs_own_tool_parses_its_arguments_before_it_runs(lab, name, tool):
    # Relabeling a lab is enough to find the tool, and saves starting a cluster.
    (lab / ".lab/state.json").write_text(json.dumps({**state(lab), "lab": name}))
    assert output(LABS, "tool", tool, "--help", folder=lab).startswith(f"usage: {tool} ")
    assert "unrecognized arguments" in run(LABS, "tool", tool, "a", "b", folder=lab)[1]


def test_asking_a_client_for_help_is_not_recorded_as_work(lab):
    for arguments in ["defrag", "--help"], ["defrag", "-h"], ["version"]:
        output(lab / "bin/etcdctl", *arguments)
    assert re.findall(r"etcdctl (\w+)", (lab / ".lab/trace").read_text()) == ["version"]


@pytest.mark.own_network
def test_a_recorded_command_shows_which_member_the_student_chose():
    lab = Path(work_directory(), "mvcc-and-watch")
    at_end(run, LABS, "stop", lab)
    output(LABS, "start", lab.name, folder=lab.parent)
    url = state(lab)["values"]["n1"]
    commands = ["etcdctl get a", f"ETCDCTL_ENDPOINTS={url},{url} etcdctl get a", f"etcdctl --endpoints {url} get a"]
    output("bash", "-ec", "; ".join(["source ./env", *commands]), folder=lab)
    assert re.findall(r"\t(.*) \t", (lab / ".lab/trace").read_text()) == commands


def test_asking_for_help_does_not_stop_the_nodes(tmp_path):
    assert "nodes enter" in output(TUTORIALS / "scripts/nodes/nodes", "stop", "--help", folder=tmp_path)
    assert "nodes enter" in run(TUTORIALS / "scripts/nodes/nodes", "stop", "cp2", folder=tmp_path)[1]


@pytest.mark.own_network
def test_asking_for_help_does_not_cause_the_accident():
    lab = Path(work_directory(), "backup-and-restore")
    at_end(run, LABS, "stop", lab)
    output(LABS, "start", lab.name, folder=lab.parent)
    assert "usage: ./accident" in output("bash", "-ec", "source ./env; ./accident --help; ! ./accident now", folder=lab)
    assert not (lab / ".lab/trace").exists()


def imported_modules(path):
    """Yields the fully qualified name of everything a file imports."""
    for node in ast.walk(ast.parse(path.read_text())):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            yield from (f"{node.module}.{alias.name}" for alias in node.names)


def test_the_package_has_no_import_cycles():
    # Map each module's dotted name to its file.
    files = {
        ".".join(path.relative_to(PACKAGE.parent).with_suffix("").parts).removesuffix(".__init__"): path
        for path in PACKAGE.rglob("*.py")
    }
    # `from a import b` depends on the module a.b if there is one, and otherwise on a.
    graph = {
        module: {name if name in files else name.rpartition(".")[0] for name in imported_modules(path)}
        for module, path in files.items()
    }
    assert "engine.commands" in graph["engine.cli"]
    # This raises CycleError if there's a cycle.
    graphlib.TopologicalSorter(graph).prepare()


@pytest.mark.programs
def test_a_handout_works_through_a_symlink_with_only_the_standard_library(tmp_path):
    output(LABS, "handout", tmp_path / "handout")
    (tmp_path / "labs").symlink_to(tmp_path / "handout/Tutorials/labs/labs")
    before = contents(tmp_path / "handout")
    for arguments, message in {
        f"start {NAME}": "task.md",
        f"check {NAME}": "NOT YET: no answer",
        f"solve {NAME}": "has no solutions",
        f"test {NAME}": "has no solution",
        "start vote": "need a checkout",
    }.items():
        # -S hides installed packages. -B skips the bytecode cache, which Python also does if it can't write one.
        assert message in run(sys.executable, "-SB", "labs", *arguments.split(), folder=tmp_path)[1]
    assert contents(tmp_path / "handout") == before, "the installation may be read-only"
