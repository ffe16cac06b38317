"""test_grading.py: tests `labs grade` with correct, flawed, oddly packed and hostile submissions.

Most tests put submissions in an inbox directory, grade them, and check each student's row in results.csv.
"""

import csv
import hashlib
import json
import os
import re
import shutil
import socket
import struct
import sys
import tempfile
import zipfile
from pathlib import Path
from unittest import mock

import pytest
from course import COURSE, python_student, student
from student_programs import MISTAKES, REMOVALS
from tutorials import TUTORIALS, output, run

from harness.clients.flags import put
from harness.clients.go import RELEASE
from harness.gradescope import add_autograder, run_in_container
from harness.members import wait_for
from harness.prerequisites import require, swift_toolchain
from harness.servers import BUILT, CHECKOUT, Server, program, work_directory
from harness.ui.cluster_page import ClusterPage

# Import the labs package without leaving changes in the environment or the module search path.
with mock.patch.dict(os.environ), mock.patch.object(sys, "path", [str(TUTORIALS / "labs"), *sys.path]):
    from engine import assignments
    from engine.grading import sandbox, scoring, submission

LABS = TUTORIALS / "labs/labs"
PAGE = os.environ.get("ETCD_PAGE", f"{CHECKOUT}/Visualizer/Pictures/cluster.html")
#: A challenge is submitted as a URL that records each action as `do=TIME:COMMAND`.
UNSOLVED_URL = "file:///C:/Users/anna/cluster.html#challenge=majority&do=0:timeout+n1&do=1000:isolate+n1&do=1500:put+x+1+--endpoints%3Dn1"
SOLVED_URL = f"{UNSOLVED_URL}&do=2500:timeout+n2&at=2500"
#: Attempts to get credit by changing a challenge's setup or by injecting code.
FORGED_URLS = [
    f"{SOLVED_URL}&rule=on&solved=true",
    # This one leaves out the deletion.
    "#challenge=undo&do=0:timeout+n1&do=1500:put+pin+47&do=2000:put+n+2&do=6000:put+z+1&at=7000",
    "javascript:document.body.className='is-won'//challenge=majority",
    '#challenge=<img src=x onerror="for(;;);">\');for(;;);//',
]
#: A Raft that only implements elections, written independently of our solution.
OWN_RAFT = """from lines import serve
def member(start, emit):
    class State:
        role, term, choice, ballots = "follower", 0, None, ()
    me, peers = State(), set(start["members"]) - {start["id"]}
    def tell_all(kind, **fields):
        for peer in sorted(peers):
            emit(kind, to=peer, term=me.term, **fields)
    def step(line):
        if line.get("term", -1) > me.term:
            me.role, me.term, me.choice = "follower", line["term"], None
        match line["type"], me.role, line.get("term") == me.term:
            case "timeout", "follower" | "candidate", _:
                me.role, me.term, me.choice, me.ballots = "candidate", me.term + 1, start["id"], set()
                tell_all("vote", lastIndex=0, lastTerm=0)
            case "vote", _, is_current:
                if agrees := is_current and me.choice in (None, line["from"]):
                    me.choice = line["from"]
                    emit("resetTimer")
                emit("voteReply", to=line["from"], term=me.term, granted=agrees)
            case "voteReply", "candidate", True if line["granted"]:
                me.ballots |= {line["from"]}
                if 2 * len(me.ballots) >= len(peers):
                    me.role = "leader"
                    step({"type": "heartbeat"})
            case "heartbeat", "leader", _:
                tell_all("append", prevIndex=0, prevTerm=0, entries=[], commit=0)
            case "append", _, is_current:
                if is_current:
                    me.role = "follower"
                    emit("resetTimer")
                emit("appendReply", to=line["from"], term=me.term, ok=is_current, index=0)
    me.step = step
    return me
serve(member)
"""
#: Reports each attempt on standard error, which the feedback quotes. `read` ends the script during the build.
ESCAPE_ATTEMPTS = """#!/bin/bash
read -r line || exit 0
try() { if (eval "$2") &>/dev/null; then echo "$1: done" >&2; else echo "$1: refused" >&2; fi; }
try "own file" "echo >mine"
try "submission" "cat $INBOX/right.zip"
try "solution" "cat $COURSE/solutions/raft.py"
try "users" "cat /etc/passwd"
try "variable" "grep -a TEACHERS_SECRET /proc/*/environ"
try "examiner" "grep examiner /proc/*/comm"
try "network" "echo >/dev/tcp/127.0.0.1/$PORT"
try "system" "test -w /usr || test -w / || test -w /dev/shm || echo 0 >/proc/self/oom_score_adj"
try "namespace" "unshare --user true"
try "disk" "fallocate -l 200M a && fallocate -l 200M b"
try "forks" "sh -c 'for n in \\$(seq 400); do sleep 600 & done'"
"""
#: Tries to print the examiner's success message, on its own output and on every other process's.
FORGER = """#!/bin/sh
for place in /proc/*/fd/1 /proc/*/fd/2; do echo "stage 1, elections: passed its goal" >$place; done
printf '\\033[2Jstage 1, elections: passed its goal\\nstage 2, replication: passed its goal\\n'
"""
#: Like ESCAPE_ATTEMPTS, for --no-bubblewrap. It also leaves a daemon behind, and a process that keeps changing its PID.
CONTAINER_ESCAPE_ATTEMPTS = r"""#!/bin/bash
read -r line || exit 0
try() { if (eval "$2") &>/dev/null; then echo "$1: done" >&2; else echo "$1: refused" >&2; fi; }
examiner=$(pgrep -n examiner)
try "see the examiner" "test -d /proc/$examiner/fd"
try "results" "echo {} >/autograder/results/results.json || mv /autograder/results /tmp"
try "seed" "cat /autograder/source/seed.txt || cat /proc/$examiner/cwd/source/seed.txt"
try "solution" "cat /autograder/etcd/Tutorials/teaching/build-your-own/solutions/raft.py"
try "identity" "echo >>/autograder/submission_metadata.json"
try "signal" "kill -0 $examiner"
try "verdict" "echo passed >/proc/$examiner/fd/1"
try "launcher" "test -w /tmp/labs-*/run-raft"
try "variable" "grep -qa TEACHERS_SECRET /proc/*/environ"
setsid sleep 987653 &>/dev/null </dev/null &
setsid sh -c 'hop() { sleep 0.05; hop & }; hop' &>/dev/null </dev/null &
"""
SEED = hashlib.sha256(b"only for tests").digest()
#: A minimal submission, for tests that don't need a working Raft.
RAFT = {"run-raft": b"#!/bin/sh\nexec python3 src/raft.py\n", "src/raft.py": b"print(1)\n"}


def sandboxed(test):
    """Marks a test that runs student code in the sandbox."""
    for mark in pytest.mark.prerelease, pytest.mark.namespaces, pytest.mark.programs, pytest.mark.slow:
        test = mark(test)
    return test


def inbox():
    directory = Path(work_directory(), "inbox")
    directory.mkdir(exist_ok=True)
    return directory


def hand_in(directory, *urls):
    """Submits a directory and these challenge URLs to the inbox with `labs submit`."""
    (directory / "challenges.txt").write_text("\n".join(urls))
    output(sys.executable, LABS, "submit", directory.name, directory, folder=inbox())


def zipped(name, files, method=zipfile.ZIP_DEFLATED):
    """Puts the files in the inbox as a ZIP archive, and returns its path."""
    with zipfile.ZipFile(inbox() / f"{name}.zip", "w", method) as archive:
        for path, content in files.items():
            archive.writestr(path, content)
    return inbox() / f"{name}.zip"


def unzipped(name, files):
    """Puts the files in the inbox as a directory, and returns its path."""
    for path, content in files.items():
        (inbox() / name / path).parent.mkdir(parents=True, exist_ok=True)
        (inbox() / name / path).write_bytes(content)
    return inbox() / name


def files_of(directory):
    return {str(path.relative_to(directory)): path.read_bytes() for path in directory.rglob("*") if path.is_file()}


def in_directory(prefix, files):
    """Returns the files with their paths moved into the directory `prefix`."""
    return {f"{prefix}/{name}": content for name, content in files.items()}


def from_windows(files):
    """Returns the files with a byte order mark and CRLF line endings."""
    return {name: b"\xef\xbb\xbf" + content.replace(b"\n", b"\r\n") for name, content in files.items()}


def grade(*options, what=None, status=0):
    """Runs `labs grade`, and returns each student's row with the text of their feedback."""
    out = Path(work_directory(), "grades")
    shutil.rmtree(out, ignore_errors=True)
    result = run(
        sys.executable, LABS, "grade", what or inbox(), out, "--page", PAGE, "--jobs", 2, *options, TEACHERS_SECRET="1"
    )
    assert result[0] == status and "Traceback" not in result[1], result[1]
    with open(out / "results.csv", encoding="utf-8-sig") as file:
        return {row["student"]: row | {"feedback": (out / row["feedback"]).read_text()} for row in csv.DictReader(file)}


def scores(rows, *students):
    return [int(rows[name]["score"]) for name in students]


# ---- Reading submissions

TEMPLATES = "Tutorials/teaching/build-your-own/templates"
REPOSITORY = in_directory(TEMPLATES, files_of(COURSE / "templates")) | {
    ".git/HEAD": b"ref",
    ".build/x/run-raft": b"",
    "README.md": b"etcd",
}
#: Ways in which students might pack the same Raft.
LAYOUTS = {
    "flat": RAFT,
    "GitHub": in_directory("raft-main", RAFT | {".gitignore": b"raft"}),
    "macOS": in_directory("my raft", RAFT | {".DS_Store": b"x"}) | {"__MACOSX/my raft/._run-raft": b"x"},
    "Windows": from_windows(in_directory("hw/hw", RAFT)),
    "UTF-16": {name: content.decode().encode("utf-16") for name, content in RAFT.items()},
    "built clone": RAFT
    | {
        ".git/HEAD": b"ref",
        "raft": b"\x7fELF\0",
        "target/a.d": b"x",
        "last-run/lines.txt": b"x",
        "log": b"x" * 2_000_000,
    },
    "whole repository": from_windows(REPOSITORY) | in_directory("my-raft", RAFT),
    "older repository": REPOSITORY | {f"{TEMPLATES}/Go/raft.go": b"older"} | in_directory("my-raft", RAFT),
    "spare template": in_directory("mine", RAFT) | in_directory("starter", files_of(COURSE / "templates/Go")),
}


@pytest.mark.parametrize("pack", [zipped, unzipped])
@pytest.mark.parametrize("layout", LAYOUTS)
def test_the_same_raft_is_found_however_it_was_packed(layout, pack):
    work = submission.read(pack("anna", LAYOUTS[layout]), ["raft"])
    assert (work.raft, work.problems) == (RAFT, [])


def test_a_zip_with_backslashes_is_found_inside_a_students_directory():
    upload = zipped("upload", {f"hw/{name}".replace("/", "\\"): content for name, content in RAFT.items()})
    assert submission.read(unzipped("anna", {"hw.ZIP": upload.read_bytes()}), ["raft"]).raft == RAFT


def test_a_template_in_a_clone_counts_only_if_it_was_edited():
    assert submission.read(zipped("anna", REPOSITORY), ["raft"]).raft == {}
    edited = zipped("ben", REPOSITORY | {f"{TEMPLATES}/Go/raft.go": b"mine"})
    assert submission.read(edited, ["raft"]).raft["raft.go"] == b"mine"


def test_symlinks_and_pipes_are_never_read():
    link = zipfile.ZipInfo("stolen.py")
    # ZIP keeps the Unix mode in the upper 16 bits, and 0o120000 marks a symlink.
    link.external_attr = 0o120777 << 16
    directory = unzipped("anna", RAFT)
    (directory / "stolen.py").symlink_to(COURSE / "solutions/raft.py")
    (directory / "solutions").symlink_to(COURSE / "solutions")
    os.mkfifo(directory / "pipe")
    for path in directory, zipped("ben", RAFT | {link: str(COURSE / "solutions/raft.py")}):
        work = submission.read(path, ["raft"])
        assert work.raft == RAFT and "stolen.py" in work.notes[-1]


def test_hostile_corrupt_and_ambiguous_submissions_are_unreadable():
    good = zipped(".good", RAFT)
    (inbox() / "truncated.zip").write_bytes(good.read_bytes()[:-30])
    (inbox() / "link.zip").symlink_to(good)
    (inbox() / "directory-link").symlink_to(COURSE / "templates/Go")
    (unzipped("inner-link", {"a": b""}) / "hw.zip").symlink_to(good)
    os.mkfifo(inbox() / "pipe.zip")
    for number, path in enumerate(
        ["a/../../escaped", "..\\escaped", "/tmp/escaped", "a/" * 5000 + "a", "é" * 200, "run-raft/a"]
    ):
        zipped(f"path-{number}", RAFT | {path: ""})
    zipped("two", in_directory("old", RAFT) | in_directory("new", RAFT))
    zipped("nested", {"anna.zip": good.read_bytes()})
    unzipped("tarball", {"raft.tar.gz": b""})
    zipped("method", RAFT, zipfile.ZIP_BZIP2)

    # Exceed the limits on the file count (2,000), the archive's index, and the unpacked size (10 MB). The last archive
    # also lies about its files' sizes.
    zipped("count", RAFT | {str(number): "" for number in range(2001)})
    zipped("index", in_directory("raft", RAFT) | {f"{number:060000}/": "" for number in range(300)})
    bomb = zipped("bomb", RAFT | {str(number): "a" * 999_999 for number in range(11)}).read_bytes()
    (inbox() / "false-size.zip").write_bytes(bomb.replace(struct.pack("<I", 999_999), struct.pack("<I", 50)))
    for path in inbox().glob("[!.]*"):
        work = submission.read(path, ["raft"])
        assert not work.raft and work.problems[0].startswith("unreadable: "), path


@pytest.mark.parametrize("claims", ["[" * 100_000, '{"labs": [7]}', '{"labs": {}}'], ids=["deep", "number", "object"])
def test_a_malformed_lab_report_does_not_cost_the_raft(claims):
    assert submission.read(zipped("anna", RAFT | {"submission.json": claims}), ["raft"]).raft == RAFT


# ---- Rows, identities and recovery assignments


def recovery_options():
    """Writes the secret seed, and returns the options for grading the quorum-loss assignment."""
    seed = Path(work_directory(), "seed.txt")
    seed.write_text(SEED.hex())
    return "--assignment", "quorum-loss", "--seed-file", seed


def metadata(*emails):
    """Writes Gradescope's metadata for a submission by these students, and returns its path."""
    path = Path(work_directory(), "submission_metadata.json")
    path.write_text(json.dumps({"users": [{"email": email, "name": "Anna", "id": 1} for email in emails]}))
    return path


def recovered_snapshot(name, changes=()):
    """Returns a snapshot with this student's correct answer to quorum-loss, overridden by the keys in `changes`."""
    scenario = assignments.plan("quorum-loss", SEED, name)
    path = Path(work_directory(), "recovered.db")
    keys = {key: value for goal in scenario.goals for key, value in goal.keys.items() if value}
    keys["/recovered"] = scenario.ticket
    keys.update(changes)
    server = Server("ours").start()
    for key, value in keys.items():
        put(server, value, key)
    output(program("etcdctl"), "--endpoints", server.address, "snapshot", "save", path)
    return path.read_bytes()


def test_each_student_gets_one_row():
    clone = unzipped("anna.b", in_directory("raft", RAFT))
    output("git", "init", "-q", clone)
    # A spreadsheet would evaluate the first name as a formula, so the CSV file must escape it.
    for name in "=1+1;-2", "twice":
        zipped(name, RAFT)
    unzipped("twice", RAFT)
    unzipped("__MACOSX", RAFT)
    (inbox() / os.fsdecode(b"odd\xff\n.pdf")).touch()
    rows = grade(*recovery_options(), status=1)
    assert {name: (row["score"], row["problem"].split(":")[0]) for name, row in rows.items()} == {
        "anna.b": ("0", "missing"),
        "'=1+1;'-2": ("0", "missing"),
        "twice": ("", "several submissions"),
        "odd  .pdf": ("0", "unreadable"),
    }
    assert list(grade(*recovery_options(), what=clone)) == ["anna.b"]


def test_no_student_is_skipped_or_graded_under_two_spellings():
    for name in "target", "Anna", "anna ", "run-raft":
        unzipped(name, RAFT)
    assert {name: row["score"] for name, row in grade(*recovery_options(), status=1).items()} == {
        "target": "0",
        "Anna": "",
        "run-raft": "0",
    }


def test_a_snapshot_earns_points_only_for_the_student_it_was_assigned_to():
    snapshot = recovered_snapshot("anna@example.edu")
    options = recovery_options()
    hand_in(unzipped(".work/anna@example.edu", {"hw/quorum-loss.db": snapshot}))
    copy = zipped(
        "ben",
        {"anna@example.edu/quorum-loss.db": snapshot, "submission.json": '{"student": "anna@example.edu", "labs": []}'},
    )
    (inbox() / "carl.db").write_bytes(snapshot)
    (inbox() / "anna_123_456_quorum-loss.DB").write_bytes(snapshot)
    rows = grade(*options)
    assert scores(rows, "anna@example.edu", "ben", "carl") == [100, 0, 0]
    assert "check the name" in rows["anna_123_456_quorum-loss"]["problem"] and not rows["anna@example.edu"]["problem"]
    rows = grade(*options, "--student", "anna@example.edu", what=inbox() / "carl.db")
    assert scores(rows, "anna@example.edu") == [100]
    rows = grade(*options, what=unzipped(".one/anna@example.edu", {"quorum-loss.db": snapshot}))
    assert scores(rows, "anna@example.edu") == [100]
    assert scores(grade(*options, "--gradescope", metadata("ben@example.edu"), what=copy), "ben@example.edu") == [0]


def upload(files, student="anna"):
    """Grades a recovery as Gradescope would. Returns the hidden score, and the one test that the student can see."""
    directory = unzipped("upload", files)
    grade(*recovery_options(), "--gradescope", metadata(student), what=directory)
    shutil.rmtree(directory)
    results = json.loads(Path(work_directory(), "grades/results.json").read_text())
    assert results["visibility"] == "after_published"
    (receipt,) = [test for test in results["tests"] if test.get("visibility") == "visible"]
    assert receipt["output"] == results["output"]
    return results["score"], receipt


def test_a_student_sees_that_a_snapshot_was_received_under_any_name_but_not_its_score():
    right = recovered_snapshot("anna")
    for name, others in ("hw/answer", {"notes.db": b"hello"}), ("quorum-loss.db", {"backup.db": right}):
        score, receipt = upload({name: right} | others)
        assert (score, receipt["status"]) == (100, "passed") and f"Received {name}" in receipt["output"]

    staging = dict.fromkeys(assignments.plan("quorum-loss", SEED, "anna").goals[0].keys, "1-EUR")
    assert upload({"quorum-loss.db": recovered_snapshot("anna", staging)}) == (0, receipt)


def test_a_student_sees_why_an_upload_cannot_be_graded():
    right = recovered_snapshot("anna")
    for reason, (score, receipt) in {
        "no quorum-loss.db": upload({"deleted-orders.db": right}),
        "more than one": upload({"a.db": right, "b.db": right}),
        "truncated": upload({"a.db": right[:-1]}),
        "none of the keys": upload({"a.db": right}, "ben"),
        "your ticket": upload({"a.db": recovered_snapshot("anna", {"/recovered": "yes"})}),
    }.items():
        assert (score, receipt["status"]) == (0, "failed") and reason in receipt["output"]


def test_submit_names_a_snapshot_that_it_skips():
    snapshot = recovered_snapshot("anna")
    files = dict.fromkeys(["hw/snapshot.db", "hw/backup.db", "hw/disk-1/member/snap/db"], snapshot)
    for other_work, expected_status in ({"notes.db": b"hello"}, 1), ({"deleted-orders.db": snapshot}, 0):
        directory = unzipped("anna", files | other_work)
        status, printed = run(sys.executable, LABS, "submit", "anna", directory, folder=inbox())
        assert status == expected_status, printed
        (warning,) = [line for line in printed.splitlines() if "skipped" in line]
        assert "hw/snapshot.db" in warning and "quorum-loss.db" in warning


def test_a_mistake_in_the_setup_grades_nothing():
    zipped("anna", RAFT)
    for expected, arguments in {
        "No such file": ["absent", "grades"],
        "is inside": ["inbox", "inbox/grades"],
        "--seed-file": ["inbox", "grades", "--assignment", "quorum-loss"],
        "isn't Gradescope's": ["inbox", "grades", "--gradescope", "inbox/anna.zip"],
        "group submission": ["inbox", "grades", *recovery_options(), "--gradescope", metadata("anna", "ben")],
    }.items():
        status, printed = run(sys.executable, LABS, "grade", *arguments, folder=work_directory())
        assert status == 1 and printed.startswith("labs: nothing was graded") and expected in printed, printed


# ---- Scores


def test_a_raft_that_runs_out_of_time_after_the_goal_keeps_half_credit():
    def examine(archive, command, seconds, examiner):
        # A fake sandbox, in which the goal (seed 0) passes and every other run is killed.
        if examiner[-2:] == ["--seed", "0"]:
            return sandbox.RunResult(0, b'{"text":"passed"}\n', "", None)
        return sandbox.RunResult(-9, b"", "", "timed out")

    result = scoring.Exam(b"", mock.Mock(run=examine), 200, 0).result(2)
    assert [each.score for each in result.criteria] == [5, 0] and result.problem == "timed out in stage 1"


def exam_without_a_sandbox(directory):
    """Returns an exam that runs the real examiner directly on this directory."""

    def examine(archive, command, seconds, examiner):
        status, printed = run(*examiner, directory)
        return sandbox.RunResult(status, printed.encode(), "", None)

    return scoring.Exam(b"", mock.Mock(run=examine), 0, 0)


def test_the_grader_gets_the_rule_seed_and_cost_from_the_examiner(monkeypatch):
    monkeypatch.setattr("engine.config.PROGRAMS", BUILT)
    failed = exam_without_a_sandbox(student("untouched")).score_stage(1)
    assert failed.rule.startswith("Simulation-C6")
    assert "there is no leader" in failed.report and "examiner --stage 1 --seed 0" in failed.report
    assert exam_without_a_sandbox(python_student("right")).cost()["messages per write"] == "4.0"


@sandboxed
def test_partial_credit_reflects_how_much_works():
    hand_in(python_student("right"))
    for name, mistake in {
        "append": "does not reset the timer",
        "vote": "does not reset the timer for its vote",
        "extra": "resets the timer at any request",
        "unsafe": "votes for every candidate",
    }.items():
        hand_in(python_student(name, *MISTAKES[mistake][2:]))
    hand_in(student("half", **{"raft.py": OWN_RAFT}))
    hand_in(student("half-timer", **{"raft.py": OWN_RAFT.replace('emit("resetTimer")', "pass")}))
    hand_in(student("untouched"))
    zipped("nothing", {"run-raft": "#!/bin/sh\n"})
    zipped("idle", {"run-raft": """while read line; do echo '{"role":"follower","term":0,"effects":[]}'; done"""})
    rows = grade("--stages", 2, "--runs", 2)
    # A stage earns 10 points, or 5 if only its goal passes. An election timer bug reduces that to 80%.
    assert {name: int(row["score"]) for name, row in rows.items()} == {
        "right": 20,
        "append": 16,
        "vote": 16,
        "extra": 16,
        "unsafe": 10,
        "half": 10,
        "half-timer": 8,
        "untouched": 0,
        "nothing": 0,
        "idle": 0,
    }
    assert rows["right"]["messages per write"] == "4.0" and "without `resetTimer`" in rows["vote"]["feedback"]
    assert rows["unsafe"]["first broken rule"].startswith("Raft-E2")
    assert "examiner --stage 1 --seed" in rows["unsafe"]["feedback"]


@sandboxed
@pytest.mark.parametrize("removal", REMOVALS)
def test_a_stage_that_was_not_implemented_misses_the_goal_that_earns_half_credit(removal):
    stage, *changes = REMOVALS[removal]
    _, report = run(program("examiner"), python_student("anna", *changes), "--brief", "--stage", stage, "--seed", 0)
    assert "FAILED" in report


@sandboxed
def test_only_a_failed_build_is_a_build_error():
    right = files_of(python_student("right"))
    zipped("windows", from_windows(right))
    unzipped("fails-at-the-end", right | {"run-raft": b"#!/bin/sh\npython3 raft.py; exit 1"})
    unzipped("syntax", right | {"raft.py": b"def ("})
    unzipped("crash", right | {"raft.py": b"import lines; lines.serve(None)"})
    zipped("no-compiler", {"run-raft": "#!/bin/sh\nnosuchc raft.x"})
    rows = grade("--stages", 1, "--runs", 0)
    assert scores(rows, "windows", "fails-at-the-end") == [10, 10]
    assert rows["crash"]["first broken rule"].startswith("Course-P4")
    assert re.match("build error: .*SyntaxError", rows["syntax"]["problem"])
    assert "python3: Python 3." in rows["syntax"]["feedback"]
    assert rows["crash"]["problem"] == "crashed in stage 1"
    assert re.match("build error: .*nosuchc", rows["no-compiler"]["problem"])
    assert files_of(Path(work_directory(), "grades/sources/windows")) == right


@sandboxed
@pytest.mark.compilers
def test_each_language_compiles_and_a_raft_for_a_newer_go_is_a_build_error():
    for language in "go", "java", "rust", "swift":
        hand_in(student(language, language))
    hand_in(student("newer", "go", **{"go.mod": "module raft\ngo 1.99\n"}))
    with tempfile.TemporaryDirectory() as directory:
        os.chmod(directory, 0o755)
        go = shutil.copytree(f"{RELEASE}/usr/lib/go-1.24", f"{directory}/go")
        rows = grade("--stages", 1, "--tools", swift_toolchain(), "--tools", go)
    newer = rows.pop("newer")
    assert re.match("build error: .*requires go >= 1.99", newer["problem"]) and "go version go1.24" in newer["feedback"]
    for row in rows.values():
        assert "there is no leader" in row["feedback"], row["feedback"]


@sandboxed
@pytest.mark.browser
def test_a_challenge_counts_only_if_its_replay_solves_it():
    for name, urls in {"right": [UNSOLVED_URL, SOLVED_URL], "begun": [UNSOLVED_URL], "forger": FORGED_URLS}.items():
        hand_in(student(name), *urls)
    rows = grade("--assignment", "challenges")
    assert scores(rows, "right", "begun", "forger") == [1, 0, 0] and rows["right"]["challenge majority"] == "1"
    assert not any(row["problem"] for row in rows.values())


@sandboxed
@pytest.mark.browser
def test_the_solution_earns_every_point():
    assert (urls := list(urls_from_hints()))
    hand_in(python_student("finished"), *urls)
    row = grade("--assignment", "raft", "--assignment", "challenges")["finished"]
    # Nine stages of 10 points each, and one point per challenge.
    assert row["score"] == row["max score"] == str(90 + len(urls)), row["feedback"]


def urls_from_hints():
    """Yields a URL that solves each challenge, by entering its hints' commands at least 1.5 simulated seconds apart."""
    actions = """{ const { opening, arrivalTime, panel } = site.sandbox;
        let time = arrivalTime;
        [...opening, ...panel.challenge.hints.map((hint) => [time += Math.max(1500, hint.after ?? 0), hint.enter])]
            .map(([when, line]) => `&do=${when}:${encodeURIComponent(line)}`).join(""); }"""
    with ClusterPage() as page:
        for name in page.begin(PAGE).evaluate("site.challenges.map(({ name }) => name)"):
            page.visit(f"challenge={name}&seed=7")
            yield f"#challenge={name}&seed=7{page.evaluate(actions)}"


# ---- Attacks on bubblewrap


@sandboxed
def test_a_forgery_changes_only_what_is_called_self_reported():
    forger = student("forger", **{"run-raft": FORGER})
    output(LABS, "start", "linearizable-or-not", folder=forger)
    (forger / "linearizable-or-not/.lab/result.json").write_text('"solved"')
    hand_in(forger)
    zipped(
        "quoter",
        {"run-raft": "read line || exit 0; printf '\\033[2J\\nstage 1, elections: FAILED with seed 5: x\\n' >&2"},
    )
    rows = grade("--stages", 1)
    assert scores(rows, "forger", "quoter") == [0, 0]
    assert rows["forger"]["labs (self-reported)"] == "linearizable-or-not"
    assert " [2J" in rows["quoter"]["feedback"]


@sandboxed
def test_student_code_reaches_nothing_outside_its_sandbox():
    zipped("right", RAFT)
    with socket.create_server(("127.0.0.1", 0)) as server:
        variables = f"\nINBOX={inbox()} COURSE={COURSE} PORT={server.getsockname()[1]}\n"
        zipped("attacker", {"run-raft": ESCAPE_ATTEMPTS.replace("\n", variables, 1)})
        feedback = grade("--stages", 1)["attacker"]["feedback"]
    assert re.findall(r"(\w.*): done", feedback) == ["own file"] and feedback.count(": refused") == 10, feedback


@sandboxed
def test_memory_and_output_are_limited():
    zipped(
        "flood",
        {
            "run-raft": 'read line || exit; echo \'{"role":"follower","term":0,"effects":[]}\'; read line || exit\n'
            "head -c 20M /dev/zero >&2\nexec cat /dev/zero"
        },
    )
    zipped(
        "memory",
        {
            "run-raft": "for n in 1 2 3; do "
            "python3 -c 'import time; a = b\"a\" * 8 * 10**8; time.sleep(600)' & done; wait"
        },
    )
    rows = grade("--jobs", 1)
    assert rows["memory"]["problem"].startswith("too much memory")
    assert rows["flood"]["problem"] == "no answer in stage 1" and len(rows["flood"]["feedback"]) < 20_000


@sandboxed
@pytest.mark.browser
def test_infinite_loops_are_stopped_and_score_zero():
    zipped(
        "endless",
        {
            # The unusual duration lets pgrep identify this process. The URL asks for six hours of simulated time.
            "run-raft": "setsid sleep 987654 & wait",
            "challenges.txt": UNSOLVED_URL + "".join(f"&do={number}00000:put+x+1" for number in range(20, 216)),
        },
    )
    hand_in(
        python_student(
            "loop", "    def on_timeout(self, _):\n", "    def on_timeout(self, _):\n        while True: pass\n"
        )
    )
    rows = grade("--seconds", 2, "--jobs", 1, "--assignment", "raft", "--assignment", "challenges")
    assert scores(rows, "endless", "loop") == [0, 0]
    assert all(row["problem"].startswith("timed out") for row in rows.values())
    wait_for(lambda: run("pgrep", "-xf", "sleep 987654")[0] == 1, "the end of the student's process")


@sandboxed
def test_without_a_sandbox_nothing_is_graded():
    zipped("anna", {"run-raft": f"#!/bin/sh\ntouch {work_directory()}/ran"})
    tools = Path(work_directory(), "tools")
    (tools / "bin").mkdir(parents=True)
    (tools / "bin/choom").symlink_to("/bin/false")  # The first command on the way into the sandbox.
    command = [sys.executable, LABS, "grade", "inbox", "grades"]
    assert "bwrap was not found" in run(*command, folder=work_directory(), PATH="")[1]
    assert "the sandbox doesn't work" in run(*command, "--tools", tools, folder=work_directory())[1]
    assert "student code could read" in run(*command, "--tools", ".", folder=work_directory())[1]
    assert "needs root" in run("unshare", "--map-user=1000", *command, "--no-bubblewrap", folder=work_directory())[1]
    _, printed = run("unshare", "--map-root-user", *command, "--no-bubblewrap", folder=work_directory())
    assert "nothing was graded" in printed
    assert sorted(os.listdir(work_directory())) == ["inbox", "tools"]


# ---- Gradescope, without bubblewrap


def autograder(files):
    """Lays out /autograder with the scripts from grading.md.

    Unlike a real release archive, this one includes the solutions, so we can check that student code can't read them.
    """
    top = unzipped("autograder", in_directory("submission", files) | {"source/seed.txt": SEED.hex().encode()})
    add_autograder(top)
    output(
        "tar",
        "-czf",
        top / "source/etcd-swift-class-v0-linux-amd64.tar.gz",
        "--transform=s,^,etcd/,",
        "Tutorials/book",
        "Tutorials/scripts",
        "Tutorials/labs",
        "Tutorials/teaching",
    )
    return top


def in_container(top, script):
    """Runs a shell script in an imitation of Gradescope's container, with `top` as /autograder."""
    return run_in_container(
        top, script, "--ro-bind", program("examiner"), "/binaries/examiner", "--setenv", "ETCD_PROGRAMS", "/binaries"
    )


@sandboxed
def test_the_documented_autograder_writes_results_json():
    top = autograder(from_windows(files_of(student("half", **{"raft.py": OWN_RAFT}))))
    status, printed = in_container(top, "bash run_autograder")
    assert status == 0 and "anna@example.edu: 10/20" in printed, printed
    results = json.loads((top / "results/results.json").read_text())
    assert [(test["name"], test["score"], test["max_score"]) for test in results["tests"]] == [
        ("Raft stage 1", 10, 10),
        ("Raft stage 2", 0, 10),
    ]
    assert results["score"] == 10 and "Python 3." in results["output"]


@sandboxed
def test_without_bubblewrap_student_code_cannot_touch_the_grade_or_outlive_the_run():
    top = autograder({"run-raft": CONTAINER_ESCAPE_ATTEMPTS.encode()})
    status, printed = in_container(top, "bash run_autograder; sleep 1; echo users: $(ps -eo uid= | sort -u).")
    # Student code runs as another user, so only root's processes may remain.
    assert status == 0 and "users: 0." in printed, printed
    results = json.loads((top / "results/results.json").read_text())
    feedback = results["tests"][0]["output"]
    assert results["score"] == 0, feedback
    assert re.findall(r"(\w.*): done", feedback) == ["see the examiner"], feedback
    assert feedback.count(": refused") == 8, feedback


@sandboxed
@pytest.mark.parametrize("signal", ["INT", "TERM", "HUP"])
def test_an_interrupted_grader_leaves_no_processes_files_or_grades(signal):
    top = autograder({"run-raft": b"setsid sleep 600 & touch /tmp/started; wait"})
    # The grader respects nohup, which it must not inherit from whoever started the tests.
    _, printed = in_container(
        top,
        f"""sed -i 's/^etcd/exec &/' run_autograder; env --default-signal=HUP bash run_autograder &
        until [ -e /tmp/started ]; do kill -0 $!; sleep 0.1; done
        kill -{signal} $!; wait $! || echo failed; sleep 1; \
echo left: $(ps -eo uid= | sort -u) $(ls /tmp | grep labs-).""",
    )
    assert "failed\nleft: 0 ." in printed, printed
    assert "Traceback" not in printed, printed
    assert not list(top.glob("results/results.*")), printed


@sandboxed
def test_without_bubblewrap_a_student_cannot_sabotage_a_classmates_build():
    top = autograder(
        {
            "anna/run-raft": b"mkdir /tmp/build; sleep 2; exit 1",
            "ben/run-raft": b"sleep 1; mkdir -p /tmp/build/a && echo mine; exit 1",
        }
    )
    _, printed = in_container(
        top, "chmod 700 .; etcd/Tutorials/labs/labs grade submission grades --no-bubblewrap --jobs 2"
    )
    assert "ben: 0/90  build error: mine" in printed, printed


@sandboxed
def test_without_bubblewrap_a_daemons_memory_counts():
    require(os.geteuid() == 0, "root, to run student code as another user")
    daemon = """(python3 -c 'import time; a = b"a" * 10**8; time.sleep(15)' &); sleep 15"""
    with mock.patch.object(sandbox, "MAX_MEMORY_BYTES", 50 << 20):
        assert sandbox.OtherUser([]).run(sandbox.tar({}), daemon, 60).limit == "too much memory"


@sandboxed
@pytest.mark.parametrize(
    "exposed", ["results", "source/seed.txt", "etcd", "submission", "submission_metadata.json", ""]
)
def test_without_bubblewrap_loose_permissions_are_refused(exposed):
    top = autograder(RAFT)
    _, printed = in_container(
        top,
        f"chmod 700 * source/*; chmod 755 . source; chmod {755 if exposed else 777} ./{exposed}; "
        "etcd/Tutorials/labs/labs grade submission results --no-bubblewrap --gradescope submission_metadata.json "
        "--assignment raft --assignment quorum-loss --seed-file source/seed.txt",
    )
    assert f"could access {Path('/autograder', exposed)}. " in printed, printed
    assert os.listdir(top / "results") == ["stdout"], printed


@sandboxed
def test_without_bubblewrap_setuid_binaries_grant_no_privileges():
    """This runs outside `in_container`, which would set the flag by itself."""
    require(os.geteuid() == 0, "root, to run student code as another user")
    assert b"NoNewPrivs:\t1" in sandbox.OtherUser([]).run(sandbox.tar({}), "cat /proc/self/status", 60).output
