"""test_lab_patterns.py: checks that the labs' regular expressions still match what our programs print.

The labs illustrate a mistake by picking lines from the visualizer's output. If someone rewords a line, it silently
drops out of the student's diagram. The tests that play every mistake would notice, but they're too slow for CI.
"""

import os
import re
import sys
from pathlib import Path
from unittest import mock

import pytest
from tutorials import TUTORIALS, output, run

from harness.members import wait_for
from harness.servers import BUILT, CHECKOUT, Server, free_ports, program, work_directory

# Import the labs package without leaving changes in the environment or the module search path.
with mock.patch.dict(os.environ), mock.patch.object(sys, "path", [str(TUTORIALS / "scripts"), *sys.path]):
    from labs import Lab, diagram, workspace
    from labs.source import report, scripts

CHECKS = TUTORIALS / "labs/source/Checks"
#: A Swift string interpolation, with at most one level of nested parentheses.
INTERPOLATION = r"\\\((?:[^()]|\([^()]*\))*\)"
#: One step for each kind of event that the labs' diagrams select.
STEPS = [
    "n1 starts",
    "n1 restores term",
    r"n1 becomes leader in term \d",
    "request: put color",
    "request: get color",
    "request: delete color",
    "request: txn",
    "n1 writes color at revision 2(?![.])",
    "n1 reads color",
    "n1 deletes color",
    "replies to",
    "proposes entry .*: add",
    "proposes entry .*: remove",
    "configuration: voters .* learners",
    "rejects request .*member not found",
    "counts its own vote",
    "counts its own pre-vote",
    "Append .*never received",
    r"PreVote t\d+\b.*never received",
]


# ---- Diagrams of real servers


@pytest.fixture
def lab(monkeypatch):
    monkeypatch.setattr("labs.config.PROGRAMS", BUILT)
    directory = f"{work_directory()}/lab"
    workspace.initialize(directory, "mvcc-and-watch", "anna")
    return Lab(directory)


@pytest.fixture
def etcdctl(lab):
    """Starts a server that records into the lab, and gives one key a history. Returns the command that talks to it."""
    server = Server(
        "ours",
        flags=["--name=n1", "--initial-cluster=n1=http://127.0.0.1:2380", f"--trace-dir={lab.path('.lab/events/n1')}"],
    ).start()
    command = [program("etcdctl"), "--endpoints", server.address, "--command-timeout=60s"]
    for arguments in "put color 77", "put color 88", "del color", "put color 99", "get color", "compact --physical 3":
        output(*command, *arguments.split())
    return command


def test_a_diagram_finds_each_kind_of_event(lab, etcdctl, tmp_path_factory):
    output(*etcdctl, "txn", text="\nput size 1\n\n\n")
    peer_urls = f"--peer-urls=http://127.0.0.1:{free_ports(1)[0]}"
    learner = output(*etcdctl, "member", "add", "n2", "--learner", peer_urls).split()[1]
    output(*etcdctl, "member", "remove", learner)
    # Removing it again produces the "member not found" event.
    run(*etcdctl, "member", "remove", learner)
    # This voter never starts, so n1 loses quorum and campaigns.
    output(*etcdctl, "member", "add", "n2", peer_urls)

    def timeline():
        """Returns the header and the rows of a timeline of the events so far."""
        directory = str(tmp_path_factory.mktemp("events"))
        return diagram.timeline(lab, diagram.copy_events(lab, directory), directory)

    wait_for(lambda: all(diagram.match_steps(lab, timeline()[1], STEPS[-1:])), f"an event that matches `{STEPS[-1]}`")
    header, rows = timeline()
    assert "n1" in header
    assert [step for step in STEPS if diagram.match_steps(lab, rows, [step]) == [None]] == []


def test_a_table_of_revisions_names_the_compaction_and_hides_the_values(lab, etcdctl):
    steps = ["revisions of color"]
    wait_for(lambda: "compacted at 3" in diagram.draw(lab, steps), "the compaction to appear in the title")
    _, table, _ = diagram.draw(lab, steps).split("\n\n")
    # The visualizer's other rows must have been dropped.
    revisions, changes, values, versions = table.splitlines()
    assert revisions.startswith("revision") and "delete" in changes and "v2" in versions, table
    assert "(??)" in values and "×" in values and not re.search("77|88|99", table), table


# ---- Reports of source labs


@pytest.fixture(scope="module")
def simulated_events():
    """The text timelines of two demos, which between them have every event that the reports look for."""
    return "".join(
        output(program("visualizer"), "demo", scenario, "--diagram", "timeline", "--all")
        for scenario in ("leader-dies", "read-index")
    )


def test_the_visualizer_prints_each_event_that_a_report_selects(simulated_events):
    patterns = [rf"n\d+ {event}" for event in report.KEY_EVENTS]
    # An evidence pattern refers to numbers in the problem's message with backreferences. Here any number will do.
    patterns += [re.sub(r"\\\d", "[0-9]+", line) for line in report.EVIDENCE.values()]
    assert [pattern for pattern in patterns if not re.search(pattern, simulated_events)] == []


def string_literals(*directories):
    """Returns the string literals in the Swift files below these directories."""
    code = "".join(file.read_text() for name in directories for file in Path(CHECKOUT, name).rglob("*.swift"))
    return re.findall(r'"(.*?)"', re.sub(r"(?m)^ *//.*", "", code))


def test_the_simulator_can_print_each_problem_that_gets_a_timeline():
    """Provoking the problems would take a Swift build for each, so we fill in the messages from the source instead."""
    literals = string_literals("Sources/Consensus/Raft", "Sources/Simulation/Simulation", CHECKS)
    messages = [re.sub(INTERPOLATION, "1", literal) for literal in literals]

    # An unexpected reply is reported in a message that's assembled from these parts.
    assert {
        "expected `1`, but got `1`",
        "the client of 1",
        "1 receives: written at revision 1",
        "1 reads 1=1 at revision 1",
    } <= set(messages)
    messages.append("expected `nothing`, but got `the client of n1 reads x=1 at revision 1`")
    assert [pattern for pattern in report.EVIDENCE if not re.search(pattern, "\n".join(messages))] == []


def test_the_kind_of_a_problem_does_not_depend_on_its_numbers():
    """Otherwise a failing script would stop shrinking as soon as one of them changed."""
    code = "".join(file.read_text() for file in CHECKS.glob("*.swift"))
    messages = re.findall(r'(?:Broken|self\.init)\("(\w.*?)"', code)
    assert messages
    for message in messages:
        kinds = {scripts.Run([], "", re.sub(INTERPOLATION, number, message), "").kind for number in ("1", "2")}
        assert len(kinds) == 1, message
