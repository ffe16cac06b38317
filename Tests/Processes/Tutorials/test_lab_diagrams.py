"""test_lab_diagrams.py: tests the labs' diagrams against a real server.

The tests that play every lab's mistakes cover much more, but they're too slow for CI.
"""

import os
import re
import shutil
import sys
from unittest import mock

import pytest
from tutorials import TUTORIALS, output

from harness.members import wait_for
from harness.servers import BUILT, Server, free_ports, program, work_directory

# Import the labs package without leaving changes in the environment or the module search path.
with mock.patch.dict(os.environ), mock.patch.object(sys, "path", [str(TUTORIALS / "labs"), *sys.path]):
    from engine import Lab, diagram, events, workspace

#: Events that the first test causes, by the remark that marks each one in its diagram.
SELECTORS = {
    "start": events.started().on("n1"),
    "election": events.elected(),
    "deletion": events.deleted("color"),
    "write": events.written("color"),
    "request": events.request("range", "color"),
    "read": events.read("color"),
    "learner": events.reconfigured_with_learners(),
    "addition": events.addition_proposed(),
    "append": events.lost_message("app"),
    "vote": events.own_vote_counted(),
    "campaign": events.lost_message("preVote"),
}


@pytest.fixture
def lab(monkeypatch):
    monkeypatch.setattr("engine.config.PROGRAMS", BUILT)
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


def test_a_diagram_finds_each_kind_of_event(lab, etcdctl):
    peer_urls = f"--peer-urls=http://127.0.0.1:{free_ports(1)[0]}"
    learner = output(*etcdctl, "member", "add", "n2", "--learner", peer_urls).split()[1]
    output(*etcdctl, "member", "remove", learner)
    # This voter never starts, so n1 loses quorum and campaigns.
    output(*etcdctl, "member", "add", "n2", peer_urls)

    wait_for(lambda: diagram.draw(lab, [SELECTORS["campaign"]]), "n1 to campaign")
    for remark, selector in SELECTORS.items():
        assert f"<- {remark}" in diagram.draw(lab, [selector.with_remark(remark)])


def test_a_diagram_has_the_steps_before_and_after_a_restore(lab):
    flags = ["--name=n1", "--initial-cluster=n1=http://127.0.0.1:2380", f"--trace-dir={lab.path('.lab/events/n1')}"]
    server = Server("ours", flags=flags).start()
    etcdctl = [program("etcdctl"), "--endpoints", server.address, "--command-timeout=60s"]
    output(*etcdctl, "snapshot", "save", lab.path("backup.db"))
    output(*etcdctl, "put", "before", "1")
    server.stop()

    shutil.rmtree(server.directory)
    output(program("etcdutl"), "snapshot", "restore", lab.path("backup.db"), f"--data-dir={server.directory}")
    server.start()
    output(*etcdctl, "put", "after", "1")

    steps = [events.written("before").with_remark("lost"), events.written("after").with_remark("kept")]
    wait_for(lambda: "<- kept" in diagram.draw(lab, steps), "the second write to appear")
    assert "<- lost" in diagram.draw(lab, steps)


def test_a_table_of_revisions_names_the_compaction_and_hides_the_values(lab, etcdctl):
    steps = ["revisions of color"]
    wait_for(lambda: "compacted at 3" in diagram.draw(lab, steps), "the compaction to appear in the title")
    _, table, _ = diagram.draw(lab, steps).split("\n\n")
    # The visualizer's other rows must have been dropped.
    revisions, changes, values, versions = table.splitlines()
    assert revisions.startswith("revision") and "delete" in changes and "v2" in versions, table
    assert "(??)" in values and "×" in values and not re.search("77|88|99", table), table
