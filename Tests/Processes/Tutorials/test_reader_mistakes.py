"""test_reader_mistakes.py: follows the tutorials on a small disk, and as a reader who repeats or forgets a step.

test_tutorials.py is the perfect reader, who has a new terminal and an empty disk for every page.
"""

import os
import re
import runpy
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest
from tutorials import LABS, TUTORIALS, output, run

from harness.members import wait_for
from harness.servers import BUILT, at_end, work_directory

pytestmark = pytest.mark.slow

sys.path.append(str(TUTORIALS / "book"))
#: The globals of the book's page runner. It has no .py extension, so we can't import it.
RUNNER = runpy.run_path(str(TUTORIALS / "book/run"))
BEGIN = RUNNER["BEGINNING"]


def terminal(directory):
    """Opens a terminal that keeps its temporary files in `directory`."""
    shell = RUNNER["Shell"](Path(directory))
    at_end(shell.end)
    at_end(shell.paste, ["stop --all"])
    return shell


def all_steps_of(number):
    return [block for block in RUNNER["blocks"](RUNNER["find_page"](str(number)).read_text()) if block.runs]


def steps_of(number):
    """A tutorial's command blocks, except for the first, which starts the page."""
    return all_steps_of(number)[1:]


def labs_of(number):
    """The labs that a tutorial's last lines send the reader to."""
    line = re.search(r"(?m)^\*\*\[Labs?\].*", RUNNER["find_page"](str(number)).read_text())
    return [name for name in re.findall(r"([\w-]+)`", line[0] if line else "") if name in LABS]


@pytest.mark.prerelease
@pytest.mark.programs
@pytest.mark.kubernetes
@pytest.mark.namespaces
@pytest.mark.own_network
def test_all_tutorials_and_their_labs_fit_in_one_gibibyte(monkeypatch):
    monkeypatch.delenv("LABS_DIR")  # The labs go in the terminal's home directory, which is on the small disk.
    disk = Path(work_directory(), "small")
    disk.mkdir()
    output("mount", "-t", "tmpfs", "-o", "size=1g", "small", disk)
    at_end(output, "umount", "--lazy", disk)
    shell = terminal(disk)

    peak = 0
    solved = []
    for number in range(1, 22):
        # The first block also says where the last page's files are, so we don't compare its output.
        first, *steps = all_steps_of(number)
        shell.paste(first.lines)
        for step in steps:
            RUNNER["run_step"](shell, step, record=False)
            peak = max(peak, shutil.disk_usage(disk).used)

        # `labs solve` works on a copy, so each lab takes twice the space that it would for a reader who solves it.
        for lab in labs_of(number):
            printed = shell.paste([f"Tutorials/labs/labs start {lab}", f"cd ~/etcd-labs/{lab}; source ./env"])
            printed += shell.paste(["labs solve; labs stop"])
            assert any("This solved a copy" in line for line in printed), printed
            solved.append(lab)
            peak = max(peak, shutil.disk_usage(disk).used)
        print(f"Up to tutorial {number}: {peak >> 20} MiB")

    assert sorted(solved) == LABS
    # A server does without its spare WAL segment if there's no room, so a full disk might not have shown.
    assert peak < 950 << 20


#: Slips that used to be dead ends. Each has a tutorial, a line that identifies a block, and the blocks that the reader
#: pastes before getting that one right, by their distance from it.
SLIPS = {
    "4: finds the new leader before restarting the old one": (4, "start_member $", [1]),
    "5: issues the expired certificate twice": (5, "-days 0", [0]),
    "6: starts the members before restoring n2 and n3": (6, "restore=", [0, 2]),
    "7: starts n3 before adding it": (7, "member add n3", [1]),
}


@pytest.mark.prerelease
@pytest.mark.own_network
@pytest.mark.parametrize("slip", SLIPS)
def test_a_reader_can_go_back_after_a_slip(slip):
    number, text, distances = SLIPS[slip]
    shell = terminal(work_directory())
    shell.paste([BEGIN])
    steps = steps_of(number)
    (position,) = (index for index, step in enumerate(steps) if text in "\n".join(step.lines))

    for index, step in enumerate(steps):
        for distance in distances if index == position else []:
            shell.paste(steps[position + distance].lines)
        RUNNER["run_step"](shell, step, record=False)


@pytest.mark.own_network
def test_ready_soon_says_why_it_is_waiting():
    script = f"""{BEGIN}
        etcd --initial-cluster default=http://localhost:2380,n2=http://localhost:22380 &> alone.log &
        etcd --no-such-flag &> failed.log &
        sleep 600 > /dev/null 2>&1 &
        ready failed.log
        ready alone.log"""
    environment = os.environ | {"ETCD_PROGRAMS": str(RUNNER["PROGRAMS"]), "TMPDIR": work_directory()}
    bash = subprocess.Popen(
        ["bash", "-c", script],
        cwd=TUTORIALS.parent,
        env=environment,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        start_new_session=True,
    )
    at_end(bash.communicate)
    at_end(os.killpg, bash.pid, 9)

    # Without an explanation, `ready` would say nothing until it gives up after a minute.
    start = time.monotonic()
    assert "failed.log ends with" in bash.stdout.readline()
    assert any("alone.log, whose server has no leader. That takes a quorum" in line for line in bash.stdout)
    assert time.monotonic() - start < 55


@pytest.mark.own_network
def test_the_data_of_earlier_pages_is_small_and_never_deleted():
    shell = terminal(work_directory())
    shell.paste([BEGIN, "etcd --data-dir n1.etcd &> n1.log &", "ready n1.log; etcdctl snapshot save backup.db"])
    shell.paste(["stop n1.log; cp -a n1.etcd my-copy; etcdutl snapshot restore backup.db --data-dir restored"])
    shell.paste(["etcdutl salvage n1.etcd --data-dir salvaged"])
    page = Path(shell.paste(["pwd"])[0])
    files = {file: file.stat().st_size for file in page.glob("*/member/*/*")}
    assert {file.relative_to(page).parts[0] for file in files} == {"n1.etcd", "my-copy", "restored", "salvaged"}

    for _ in range(3):
        shell.paste([BEGIN, "touch notes"])
    assert [file for file in files if not file.exists()] == []
    assert max(files.values()) <= 1 << 20


@pytest.mark.own_network
def test_a_playground_starts_in_a_tutorials_terminal():
    shell = terminal(work_directory())
    at_end(shell.paste, ["playground clean"])
    printed = shell.paste([BEGIN, "playground start", "playground put color blue", "playground get color"])
    assert "blue" in printed, printed


@pytest.mark.parametrize("size", ["4096", "65537", "small", "-1"])
def test_a_restore_rejects_a_segment_size_that_the_server_would(size):
    status, printed = run(f"{BUILT}/etcdutl", "snapshot", "restore", "backup.db", ETCD_WAL_FILE_BYTES=size)
    assert status != 0 and f"ETCD_WAL_FILE_BYTES={size}: expected a multiple of 4096" in printed


@pytest.mark.own_network
def test_the_next_tutorial_and_lab_start_from_a_labs_directory():
    shell = terminal(work_directory())
    shell.paste([BEGIN, "Tutorials/labs/labs start mvcc-and-watch"])
    shell.paste(["cd $LABS_DIR/mvcc-and-watch; source ./env; labs stop"])
    lab = Path(shell.paste(["pwd"])[0])

    shell.paste(["Tutorials/labs/labs start linearizable-or-not", "cd ../linearizable-or-not; source ./env"])
    assert shell.paste(["pwd"]) == [str(lab.with_name("linearizable-or-not"))]

    # The new page must be rid of the lab's endpoints and its wrapper for etcdctl.
    shell.paste([f"cd {lab}; source ./env", BEGIN, "etcd &> n1.log &", "ready n1.log"])
    assert shell.paste(["etcdctl put color blue"]) == ["OK"]
    assert shell.paste(["type -ap etcdctl labs member | grep -c mvcc-and-watch"]) == ["0"]

    # Nor may a page that's resumed after a lab keep them.
    shell.paste([f"cd {lab}; source ./env"])
    shell.paste([f"{BEGIN} --same-page"])
    assert shell.paste(["etcdctl get color --print-value-only"]) == ["blue"]
    assert max(segment.stat().st_size for segment in lab.glob("*/member/wal/*")) <= 1 << 20


@pytest.mark.own_network
def test_ctrl_c_does_not_leave_the_leader_of_tutorial_4_frozen():
    (freeze,) = (step for step in steps_of(4) if "kill -STOP" in step.lines[0])
    # If the tests run in the background, they ignore SIGINT, and the shell would inherit that.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    shell = terminal(work_directory())
    shell.paste([BEGIN, "leader=1", "etcd &> n1.log &", "ready n1.log"])
    status = Path("/proc", shell.paste(["pid n1.log"])[0], "status")

    # The sleep mustn't end by itself, or we couldn't tell what had resumed the leader.
    assert "sleep 5" in freeze.lines[0]
    os.write(shell.terminal, f"{freeze.lines[0].replace('sleep 5', 'sleep 600')}\n".encode())
    wait_for(lambda: "(stopped)" in status.read_text(), "the leader to freeze")
    wait_for(lambda: "sleep 600" in output("ps", "-o", "args=", "--sid", shell.bash.pid), "the sleep to begin")
    os.write(shell.terminal, b"\x03")
    wait_for(lambda: "(stopped)" not in status.read_text(), "the leader to run again")
