"""test_labs_tomorrow.py: uses the labs as a student who comes back the next day, in a new terminal.

The student's home directory and /tmp are both inside the test's work directory, so a test can wipe the latter.
"""

import contextlib
import json
import os
import pty
import re
import shlex
import shutil
import signal
import subprocess
import sys
import zipfile
from pathlib import Path

import pytest
from tutorials import TUTORIALS, output, run

from harness.members import wait_for
from harness.servers import at_end, work_directory

LABS = TUTORIALS / "labs/labs"
#: This lab needs no servers, so it starts quickly.
NAME = "linearizable-or-not"
#: This one has a single server.
SERVER_LAB = "mvcc-and-watch"


@pytest.fixture
def home(monkeypatch):
    home = Path(work_directory(), "home").resolve()
    (home / "course").mkdir(parents=True)
    (home.parent / "tmp").mkdir()
    monkeypatch.setenv("HOME", str(home))
    monkeypatch.setenv("TMPDIR", str(home.parent / "tmp"))
    monkeypatch.setenv("USER", "student")
    monkeypatch.delenv("LABS_DIR", raising=False)
    at_end(kill_servers, home.parent)
    return home


def servers(top):
    """Returns the IDs of the servers that run anywhere below a directory."""
    found = []
    for pid in run("pgrep", "-x", "etcd")[1].split():
        with contextlib.suppress(OSError):  # It may have exited.
            if os.readlink(f"/proc/{pid}/cwd").startswith(f"{top}/"):
                found.append(int(pid))
    return found


def kill_servers(top):
    for pid in servers(top):
        os.kill(pid, signal.SIGKILL)
    wait_for(lambda: not servers(top), "the servers to exit")


def start_from_a_tutorial(*arguments):
    """Starts a lab as a tutorial's last line does. Returns the directory that the printed `cd` leads to."""
    script = f"source Tutorials/scripts/begin.sh && Tutorials/labs/labs start {shlex.join(arguments)}"
    return directory_in(output("bash", "-c", script))


def directory_in(printed):
    change_directory = re.search(r"(?m)^    (cd .*); source \./env", printed)[1]
    return Path(output("bash", "-c", f"{change_directory}; pwd", folder="/").strip())


def listed(name):
    """Returns what `labs` says about each copy of a lab, with single spaces between the columns."""
    rows = re.findall(rf"(?m)^    {name} +(.*)", output(LABS, folder="/"))
    return [" ".join(row.split()) for row in rows]


def answer_on_a_terminal(answer, *arguments):
    """Runs `labs` with a terminal as its input, and returns its exit status and output."""
    terminal, other_end = pty.openpty()
    os.write(terminal, answer.encode())
    result = subprocess.run([LABS, *arguments], stdin=other_end, capture_output=True, text=True)
    os.close(terminal)
    os.close(other_end)
    return result.returncode, result.stdout + result.stderr


# ---- Finding and resuming a lab


@pytest.mark.own_network
def test_a_lab_from_a_tutorial_is_resumed_the_next_day_and_after_a_reboot(home):
    start_from_a_tutorial(SERVER_LAB)
    first_server = servers(home.parent)

    # Starting it again, from another tutorial or any other directory, leaves us with the same single server.
    start_from_a_tutorial(SERVER_LAB)
    assert len(first_server) == 1 and servers(home.parent) == first_server
    lab = directory_in(output(LABS, "start", SERVER_LAB, folder=home / "course"))
    assert lab == home / "etcd-labs" / SERVER_LAB and servers(home.parent) == first_server
    assert listed(SERVER_LAB) == [f"started, running ~/etcd-labs/{SERVER_LAB}"]
    output("bash", "-ec", "source ./env; etcdctl --command-timeout=60s put mine kept", folder=lab)

    # Reboot.
    kill_servers(home.parent)
    shutil.rmtree(home.parent / "tmp")
    assert listed(SERVER_LAB) == [f"started, stopped ~/etcd-labs/{SERVER_LAB}"]
    assert directory_in(output(LABS, "start", SERVER_LAB, folder=home)) == lab
    read = "source ./env; etcdctl --dial-timeout=60s --command-timeout=60s get mine"
    assert output("bash", "-ec", read, folder=lab).split() == ["mine", "kept"]

    # Moving on to the next lab names the one that's still running, and the advice works from anywhere.
    assert f"labs stop ~/etcd-labs/{SERVER_LAB}" in output(LABS, "start", NAME, folder=home)
    output(LABS, "stop", SERVER_LAB, folder="/")
    assert servers(home.parent) == []


@pytest.mark.own_network
def test_the_server_of_a_deleted_lab_is_pointed_out(home):
    output(LABS, "start", SERVER_LAB, folder=home)
    (server,) = servers(home)
    shutil.rmtree(home / SERVER_LAB)
    assert listed(SERVER_LAB)[0].startswith("not started")
    assert f"`kill {server}`" in output(LABS)
    assert f"`kill {server}`" in output(LABS, "start", SERVER_LAB, folder=home)


@pytest.mark.prerelease
@pytest.mark.own_network
@pytest.mark.parametrize("break_for_the_night", ["labs stop", "kill -9 $(cat .lab/*.pid) || true; labs stop"])
def test_a_night_is_not_an_outage_in_the_rolling_upgrade(home, break_for_the_night):
    lab = directory_in(output(LABS, "start", "rolling-upgrade", folder=home))
    at_end(run, LABS, "stop", lab)
    output("bash", "-ec", f"source ./env; {break_for_the_night}", folder=lab)
    (lab / "answers.txt").write_text("prediction: 3.6\n")
    assert "labs reset" not in run(LABS, "check", lab)[1]

    orders = (lab / "logs/client.log").read_text()
    output(LABS, "start", lab.name, folder="/")
    output("bash", "-ec", 'source ./env; source "$0"', TUTORIALS / "labs/rolling-upgrade/solution.sh", folder=lab)
    assert "SOLVED" in output(LABS, "check", lab)
    assert (lab / "logs/client.log").read_text() != orders, "the shop must be taking orders again"


def test_a_lab_in_the_course_directory_stays_there_and_shows_its_state(home):
    assert listed(NAME)[0].startswith("not started")
    output(LABS, "start", NAME, folder=home / "course")
    lab = home / "course" / NAME
    assert listed(NAME) == [f"started ~/course/{NAME}"]

    output(
        "bash", "-ec", 'source ./env; source "$FOLDER/solution.sh"; labs check', folder=lab, FOLDER=LABS.parent / NAME
    )
    assert start_from_a_tutorial(NAME) == lab
    assert listed(NAME) == [f"solved ~/course/{NAME}"]


def test_the_next_lab_is_never_created_inside_another_one_or_a_scratch_directory(home):
    nested = home.parent / "tmp/tmp.abc.page/mine"
    nested.mkdir(parents=True)
    lab = directory_in(output(LABS, "start", NAME, folder=nested))
    assert lab == home / "etcd-labs" / NAME

    output(LABS, "solve", lab)
    assert directory_in(output(LABS, "start", "what-happened", folder=lab / "solution")) == lab.with_name(
        "what-happened"
    )


@pytest.mark.skipif(not shutil.which("swift"), reason="a source lab needs swift on PATH, even to start")
def test_a_source_lab_is_resumed_with_its_edits(home):
    lab = start_from_a_tutorial("vote")
    (lab / "Sources/Mine.swift").write_text("mine")
    assert start_from_a_tutorial("vote") == lab and (lab / "Sources/Mine.swift").exists()
    assert listed("vote") == ["started ~/etcd-labs/vote"]

    # `labs cluster` asks before it builds, so this compiles nothing.
    (lab / "n1.etcd").mkdir()
    status, printed = run(LABS, "cluster", lab)
    assert status != 0 and "--yes" in printed and (lab / "n1.etcd").exists()


def test_a_moved_or_corrupt_lab_is_reported_and_kept(home):
    output(LABS, "start", NAME, folder=home)
    lab = (home / NAME).rename(home / "course" / NAME)
    status, printed = run(LABS, "start", NAME, folder=lab.parent)
    assert status != 0 and "moved" in printed

    output(LABS, "reset", "--yes", lab)
    assert listed(NAME) == [f"started ~/course/{NAME}"]
    (lab / ".lab/state.json").write_text("[]")
    assert "state.json is corrupt" in output(LABS)


def test_a_lab_starts_and_resumes_from_a_directory_that_has_been_deleted(home):
    script = 'mkdir gone; cd gone; rmdir ../gone; "$0" start "$1"'
    assert directory_in(output("bash", "-ec", script, LABS, NAME, folder=home)) == home / "etcd-labs" / NAME
    assert f"`labs reset ~/etcd-labs/{NAME}`" in output("bash", "-ec", script, LABS, NAME, folder=home)


def test_a_lab_starts_even_if_it_cannot_be_remembered(home):
    (home / "etcd-labs").touch()
    assert "LABS_DIR" in output(LABS, "start", NAME, folder=home / "course")
    assert (home / "course" / NAME / "task.md").exists()


# ---- Several students


def test_students_who_share_an_account_get_their_own_labs(home):
    annas = start_from_a_tutorial(NAME, "--student=anna")
    status, printed = run(LABS, "start", NAME, folder=home)
    assert status != 0 and "--student" in printed, "this could be Anna, or the next student"

    bens = start_from_a_tutorial(NAME, "--student=../Ben O'Neil")
    assert bens != annas and bens.is_relative_to(home / "etcd-labs")
    assert start_from_a_tutorial(NAME, "--student=Anna") == annas
    assert len(listed(NAME)) == 2 and "(anna)" in listed(NAME)[0]
    for command in ["start", NAME], ["reset", "--yes", NAME]:
        status, printed = run(LABS, *command, folder=home)
        assert status != 0 and "anna" in printed and "Ben" in printed

    # Naming yourself in someone else's directory never resumes their lab.
    status, printed = run(LABS, "start", NAME, "--student=carl", folder=annas.parent)
    assert status != 0 and "belongs to anna" in printed


def test_a_submission_has_the_students_labs_wherever_they_were_resumed(home):
    def submit():
        printed = output(LABS, "submit", "Anna Smith", "course", folder=home)
        assert "~/etcd-labs/what-happened" in printed
        reports = json.loads(zipfile.ZipFile(home / "Anna Smith.zip").read("submission.json"))["labs"]
        return [(report["student"], report["lab"]) for report in reports]

    start_from_a_tutorial("what-happened")
    output(LABS, "start", NAME, "--student=anna", folder=home / "course")
    assert submit() == [("anna", NAME), ("student", "what-happened")]

    # Once Ben uses the same account, the lab without a name could be his.
    start_from_a_tutorial(NAME, "--student=ben")
    assert submit() == [("anna", NAME)]


def test_a_second_copy_under_a_name_points_out_the_first(home):
    start_from_a_tutorial(NAME)
    assert f"~/etcd-labs/{NAME}" in output(LABS, "start", NAME, "--student=anna", folder=home / "course")


# ---- Nothing is deleted without asking


@pytest.mark.parametrize("command, file", [("reset", "notes.txt"), ("solve", "solution/notes.txt")])
def test_a_command_asks_before_it_deletes_the_students_files(home, command, file):
    output(LABS, "start", NAME, folder=home)
    lab = home / NAME
    output(LABS, "solve", lab)
    notes = lab / file
    notes.write_text("mine")

    # Input from a pipe isn't an answer, since it may be the rest of a script.
    status, printed = run(LABS, command, lab, text="y\n")
    assert status != 0 and "--yes" in printed and notes.exists()
    for refusal in "n\n", "\n", "labs check\n", "\x04":
        status, printed = answer_on_a_terminal(refusal, command, lab)
        assert status != 0 and "notes.txt" in printed and "Traceback" not in printed and notes.exists()

    assert answer_on_a_terminal("y\n", command, lab)[0] == 0 and not notes.exists()
    notes.write_text("mine")
    output(LABS, command, "--yes", lab)
    assert not notes.exists() and (lab / "task.md").exists()


def test_submit_only_replaces_an_earlier_submission(home):
    output(LABS, "start", NAME, folder=home)
    for _ in range(2):
        output(LABS, "submit", "anna", folder=home)

    with zipfile.ZipFile(home / "anna.zip", "w") as archive:
        archive.writestr("thesis.txt", "mine")
    assert run(LABS, "submit", "anna", folder=home)[0] != 0
    assert zipfile.ZipFile(home / "anna.zip").namelist() == ["thesis.txt"]


def test_a_new_failure_does_not_overwrite_a_script_that_the_student_edited(home):
    output(LABS, "start", NAME, folder=home)
    lab = home / NAME
    # Going through `labs check` would mean compiling a source lab.
    save = "import sys, engine.source.report as report; report.save_script(report.engine.Lab('.'), sys.argv[1])"
    for script, edit in ("first", None), ("second", "mine"), ("third", "also mine"), ("fourth", None):
        output(sys.executable, "-c", save, script, folder=lab, PYTHONPATH=str(TUTORIALS / "labs"))
        if edit:
            (lab / "failure.txt").write_text(edit)
    assert sorted(file.read_text() for file in lab.glob("failure*.txt")) == ["also mine", "fourth", "mine"]
