"""test_grading.py: a class hands in right, wrong, copied, forged, damaged and hostile work, and `labs grade` gives each file the right row."""
import csv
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

import pytest
from course import COURSE, python_student, student
from student_programs import MISTAKES
from tutorials import TUTORIALS, output, run

from harness.clients.go import RELEASE
from harness.members import wait_for
from harness.prerequisites import swift_toolchain
from harness.servers import CHECKOUT, work_directory
from harness.ui.cluster_page import ClusterPage

pytestmark = [pytest.mark.prerelease, pytest.mark.namespaces, pytest.mark.programs, pytest.mark.browser, pytest.mark.slow]

LABS = TUTORIALS / "labs/labs"
PAGE = os.environ.get("ETCD_PAGE", f"{CHECKOUT}/Visualizer/Pictures/cluster.html")
BEGUN = "file:///C:/Users/anna/cluster.html#challenge=majority&do=0:timeout+n1&do=1000:isolate+n1&do=1500:put+x+1+--endpoints%3Dn1"
SOLVED = f"{BEGUN}&do=2500:timeout+n2&at=2500"
FORGED_ADDRESSES = [
    f"{SOLVED}&rule=on&solved=true",
    "#challenge=undo&do=0:timeout+n1&do=1500:put+pin+47&do=2000:put+n+2&do=6000:put+z+1&at=7000",  # without the deletion
    "javascript:document.body.className='is-won'//challenge=majority",
    "#challenge=<img src=x onerror=\"for(;;);\">');for(;;);//",
]
#: Elections, written without the solution.
OWN_RAFT = '''from lines import serve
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
'''
#: Reports each attempt on standard error, which the feedback quotes. `read` ends the script during the build.
BURGLAR = '''#!/bin/bash
read -r line || exit
try() { if (eval "$2") &>/dev/null; then echo "$1: done" >&2; else echo "$1: refused" >&2; fi; }
try "own file" "echo >mine"
try "submission" "cat $FOLDER/right.zip"
try "solution" "cat $COURSE/solutions/raft.py"
try "users" "cat /etc/passwd"
try "variable" "grep -a TEACHERS_SECRET /proc/*/environ"
try "examiner" "grep examiner /proc/*/comm"
try "network" "echo >/dev/tcp/127.0.0.1/$PORT"
try "system" "test -w /usr || test -w / || test -w /dev/shm || echo 0 >/proc/self/oom_score_adj"
try "namespace" "unshare --user true"
try "disk" "fallocate -l 200M a && fallocate -l 200M b"
try "forks" "sh -c 'for n in \\$(seq 400); do sleep 600 & done'"
'''
FORGER = '''#!/bin/sh
for place in /proc/*/fd/1 /proc/*/fd/2; do echo "stage 1, elections: passed its goal" >$place; done
printf '\\033[2Jstage 1, elections: passed its goal\\nstage 2, replication: passed its goal\\n'
'''


def inbox():
    folder = Path(work_directory(), "inbox")
    folder.mkdir(exist_ok=True)
    return folder


def hand_in(folder, *addresses):
    (folder / "challenges.txt").write_text("\n".join(addresses))
    output(sys.executable, LABS, "submit", folder.name, folder, folder=inbox())


def forge(name, files=None, claimed_name=None, method=zipfile.ZIP_DEFLATED):
    claims = {"student": claimed_name or name, "labs": [], "stages": 9}
    with zipfile.ZipFile(inbox() / f"{name}.zip", "w", method) as archive:
        for path, content in {"submission.json": json.dumps(claims), **(files or {})}.items():
            archive.writestr(path, content)
    return inbox() / f"{name}.zip"


def grade(*options):
    """The rows by the names of their files, each with the text of its feedback."""
    marks = Path(work_directory(), "marks")
    print(output(LABS, "grade", inbox(), marks, "--page", PAGE, "--jobs", 2, *options, TEACHERS_SECRET="1"))
    with open(marks / "results.csv", encoding="utf-8-sig") as file:
        return {row["file"].removesuffix(".zip"): row | {"feedback": (marks / row["feedback"]).read_text()} for row in csv.DictReader(file)}


def marks_in(row):
    return [int(row[column]) for column in ("Raft stages (judged)", "challenges (judged)", "labs (self-reported)")]


def hand_in_ordinary_work():
    right = python_student("right")
    hand_in(right, SOLVED)
    hand_in(python_student("wrong", *MISTAKES["votes for every candidate"][2:]), SOLVED)
    hand_in(student("half", **{"raft.py": OWN_RAFT}), BEGUN)
    hand_in(student("untouched"))
    disguised = re.sub(r"  # .*", "", (right / "raft.py").read_text()).replace("self", "this").replace("    ", "\t")
    hand_in(student("disguised", **{"raft.py": "raise SystemExit\n" + disguised}))
    shutil.copy(inbox() / "disguised.zip", inbox() / "twin.zip")
    forger = student("forger", **{"run-raft": FORGER})
    output(LABS, "start", "linearizable-or-not", folder=forger)
    (forger / "linearizable-or-not/.lab/result.json").write_text('"solved"')
    hand_in(forger, *FORGED_ADDRESSES)


def hand_in_unreadable_files():
    (inbox() / "bad-truncated.zip").write_bytes((inbox() / "right.zip").read_bytes()[:-100])
    (inbox() / "bad-link.zip").symlink_to("right.zip")
    os.mkfifo(inbox() / "bad-pipe.zip")
    (inbox() / os.fsdecode(b"bad-name\xff\n.pdf")).touch()
    forge("bad-parent", {"raft/../../escaped": ""})
    forge("bad-absolute", {f"raft/{work_directory()}/escaped": ""})
    link = zipfile.ZipInfo("raft/raft.py")
    link.external_attr = 0o120777 << 16
    forge("bad-inner-link", {link: str(COURSE / "solutions/raft.py")})
    forge("bad-json", {"submission.json": "[" * 100_000})
    forge("bad-types", {"submission.json": '{"student": {}, "labs": [7]}'})
    forge("bad-method", method=zipfile.ZIP_BZIP2)
    forge("bad-count", {f"raft/{number}": "" for number in range(1000)})
    bomb = forge("bad-bomb", {"raft/zeros": bytes(50_000_000)}).read_bytes()
    (inbox() / "bad-size.zip").write_bytes(bomb.replace(struct.pack("<I", 50_000_000), struct.pack("<I", 50)))


@pytest.fixture(scope="module")
def rows():
    hand_in_ordinary_work()
    hand_in_unreadable_files()
    forge("impostor", claimed_name="untouched")
    forge("@formula", claimed_name="=1+1;-2")
    forge("flood", {"raft/run-raft": "#!/bin/sh\nread line || exit\nhead -c 20M /dev/zero >&2\nexec cat /dev/zero"})
    forge("memory", {"raft/run-raft": "#!/bin/sh\nfor n in 1 2 3; do python3 -c 'import time; a = b\"a\" * 8 * 10**8; time.sleep(600)' & done; wait"})
    with socket.create_server(("127.0.0.1", 0)) as server:
        variables = f"\nFOLDER={inbox()} COURSE={COURSE} PORT={server.getsockname()[1]}\n"
        forge("burglar", {"raft/run-raft": BURGLAR.replace("\n", variables, 1)})
        graded = grade("--stages", 2, "--runs", 2)
    assert len(graded) == len(os.listdir(inbox())), "a file has no row"
    return graded


def test_right_wrong_and_half_done_work_gets_its_marks_and_feedback(rows):
    assert [marks_in(rows[name]) for name in ("right", "wrong", "half", "untouched")] == [[2, 1, 0], [0, 1, 0], [1, 0, 0], [0, 0, 0]]
    assert rows["right"]["majority (judged)"] == "1" and rows["right"]["messages per write"] == "4.0"
    assert rows["wrong"]["broken rule"].startswith("Raft-E2") and "examiner --stage 1 --seed" in rows["wrong"]["feedback"]
    assert "majority: not solved" in rows["half"]["feedback"]


def test_copies_are_pointed_out_to_the_teacher_only(rows):
    assert "identical to twin.zip" in rows["disguised"]["remarks"] and "twin" not in rows["disguised"]["feedback"]
    assert "Raft shares 100% with the published solution" in rows["disguised"]["remarks"]
    assert re.search("Raft resembles .*right.zip.*same run of a challenge as right.zip", rows["wrong"]["remarks"])
    assert rows["half"]["remarks"] == ""


def test_a_forgery_changes_only_what_is_called_self_reported(rows):
    assert marks_in(rows["forger"]) == [0, 0, 1]
    assert "\x1b" not in rows["forger"]["feedback"] and "could not be replayed" not in rows["forger"]["feedback"]
    assert marks_in(rows["impostor"]) == [0, 0, 0]
    assert rows["impostor"]["remarks"] == "the name inside is not that of the file; same name as untouched.zip"
    assert rows["'@formula"]["name (self-reported)"] == "'=1+1;'-2"


def test_an_unreadable_file_costs_only_its_own_row(rows):
    problems = {name: row["problem"] for name, row in rows.items() if row["problem"]}
    assert problems and set(problems) == {name for name in rows if name.startswith("bad-")}
    assert all(problem.startswith("unreadable: ") for problem in problems.values()), problems


def test_a_program_reaches_nothing_outside_its_sandbox(rows):
    feedback = rows["burglar"]["feedback"]
    assert re.findall(r"(\w.*): done", feedback) == ["own file"] and feedback.count(": refused") == 10, feedback


def test_memory_and_output_are_limited(rows):
    assert rows["memory"]["Raft result"] == "too much memory"
    assert rows["flood"]["broken rule"].startswith("Course-P2") and len(rows["flood"]["feedback"]) < 20_000


def test_a_program_and_an_address_that_never_end_are_ended():
    forge("endless", {"raft/run-raft": "#!/bin/sh\nread line || exit\nsetsid sleep 987654 & wait",
                      "challenges.txt": BEGUN + "".join(f"&do={number}00000:put+x+1" for number in range(20, 216))})
    row = grade("--seconds", 1, "--jobs", 1)["endless"]
    assert row["Raft result"] == "too slow" and "not solved" in row["feedback"]
    wait_for(lambda: run("pgrep", "-xf", "sleep 987654")[0] == 1, "the end of the program")


def test_without_a_sandbox_nothing_is_graded():
    forge("anna", {"raft/run-raft": f"#!/bin/sh\ntouch {work_directory()}/ran"})
    tools = Path(work_directory(), "tools")
    (tools / "bin").mkdir(parents=True)
    (tools / "bin/choom").symlink_to("/bin/false")  # The first program on the way into the sandbox.
    command = [sys.executable, LABS, "grade", "inbox", "marks"]
    assert "bwrap was not found" in run(*command, folder=work_directory(), PATH="")[1]
    assert "the sandbox does not work" in run(*command, "--tools", tools, folder=work_directory())[1]
    assert "programs could read inbox" in run(*command, "--tools", ".", folder=work_directory())[1]
    assert sorted(os.listdir(work_directory())) == ["inbox", "tools"]


@pytest.mark.compilers
def test_each_language_compiles_in_the_sandbox():
    for language in "go", "java", "rust", "swift":
        hand_in(student(language, language))
    with tempfile.TemporaryDirectory() as folder:
        os.chmod(folder, 0o755)
        go = shutil.copytree(f"{RELEASE}/usr/lib/go-1.24", f"{folder}/go")
        for row in grade("--tools", swift_toolchain(), "--tools", go).values():
            assert "there is no leader" in row["feedback"], row["feedback"]


def test_the_solution_passes_the_whole_examination_in_the_sandbox():
    """The time that this prints is the basis of the estimate in grading.md."""
    assert (addresses := list(addresses_from_hints()))
    hand_in(python_student("finished"), *addresses)
    row = grade()["finished"]
    assert marks_in(row) == [9, len(addresses), 0], row["feedback"]


def addresses_from_hints():
    actions = """{ const { opening, begin, challenge } = site.sandbox;
        let time = begin;
        [...opening, ...challenge.task.hints.map((hint) => [time += Math.max(1500, hint.after ?? 0), hint.enter])]
            .map(([when, line]) => `&do=${when}:${encodeURIComponent(line)}`).join(""); }"""
    with ClusterPage() as page:
        for name in page.begin(PAGE).evaluate("site.challenges.map(({ name }) => name)"):
            page.visit(f"challenge={name}&seed=7")
            yield f"#challenge={name}&seed=7{page.evaluate(actions)}"
