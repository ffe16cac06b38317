"""test_students.py: the course in Tutorials/raft/build-your-own accepts correct programs, and names the mistakes of others.

    python3 Tests/Tutorials/test_students.py             needs .build/release/examiner and visualizer, Go, Rust and Java
    python3 Tests/Tutorials/test_students.py mistakes    only this check
    python3 Tests/Tutorials/test_students.py --draw      draws the pictures of the goals again

With ETCD_BENCH=1, correct programs get the full examination, each mistake is shrunk and drawn, and the class has 30 students.
lib/student_programs.py lists the mistakes and the designs.
"""
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import time

from harness import results
from harness.go import go
from harness.student_programs import BEGINNER, DESIGNS, MISTAKES, REMOVALS

CHECKOUT = pathlib.Path(__file__).resolve().parents[2]
COURSE = CHECKOUT / "Tutorials/raft/build-your-own"
PROGRAMS = CHECKOUT / ".build" / os.environ.get("ETCD_TEST_SANITIZE", "") / "release"
DEBIAN = pathlib.Path(os.environ.get("ETCD_DEBIAN") or CHECKOUT / ".debian") / "trixie"
BENCH = os.environ.get("ETCD_BENCH") == "1"
ENVIRONMENT = {**os.environ, "GOROOT": f"{DEBIAN}/usr/lib/go-1.24", "GOCACHE": f"{DEBIAN}/go-cache", "GOFLAGS": "-trimpath", "CGO_ENABLED": "0",
               "ETCD_PROGRAMS": str(PROGRAMS),
               "FONTCONFIG_FILE": str(CHECKOUT / "Tutorials/scripts/fonts.conf"),
               "PATH": f"{DEBIAN}/usr/lib/go-1.24/bin:/usr/bin:{os.environ['PATH']}"}
SOLUTION = (COURSE / "solutions/raft.py").read_text()

# What the program does at its first timeout, the rule, and words that the advice must contain.
ACCIDENTS = [
    ("1 / 0", "Course-P4", "ZeroDivisionError"),
    ("while True: pass", "Course-P2", "endless loop"),
    ("while True: print('x' * 999, end='', file=sys.__stdout__)", "Course-P2", "newline"),
    ("print('here', file=sys.__stdout__)", "Course-P1", "standard error"),
    ("self.emit('apply', index=-1)", "Course-P1", "`index` must be"),
    ("self.emit('vote', to=9, term=1, lastIndex=0, lastTerm=0)", "Course-P1", "not another member"),
    ("self.term += random.randrange(999)", "Course-P3", "random numbers"),
    ("Raft.count = getattr(Raft, 'count', 0) + 1; self.term += Raft.count", "Course-P3", "static"),
]

# What the examiner must say about these mistakes.
EXPLANATIONS = {
    "wants both term and index as high": r"never gives n\d its vote.*only if the last terms are equal",
    "does not undo a change": r"the members are \[1, 2, 3\]. But n1 asks only \[2\]",
    "shares its data with a snapshot that it takes": r'has the value "v\d+" of entry.*Copy the data',
}

# A line that makes a template repeat each input as an effect.
ECHOES = {"python": ("raft.py", 'self.emit(message["type"], **message)'), "go": ("raft.go", "r.emit(input)"),
          "rust": ("raft.rs", "self.effects.push(input.clone());"), "java": ("Raft.java", "effects.add(input);")}


def student(name, language="python", **files):
    folder = SCRATCH / name.replace(" ", "-")
    shutil.copytree(COURSE / "templates" / language.title(), folder, dirs_exist_ok=True)
    for file, text in files.items():
        (folder / file).write_text(text)
    return folder


def python_student(name, *changes):
    text = SOLUTION
    for old, new in zip(changes[::2], changes[1::2]):
        assert text.count(old) == 1, f"{name}: the solution must contain `{old}` once"
        text = text.replace(old, new)
    return student(name, **{"raft.py": text})


def run(*command, text=None):
    """Returns the output, and the CPU seconds of the command and its children."""
    before = sum(os.times()[2:4])
    result = subprocess.run([str(word) for word in command], env=ENVIRONMENT, input=text, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                            text=True, check=False)
    return result.stdout, sum(os.times()[2:4]) - before


def examine(folder, *options):
    return run(PROGRAMS / "examiner", folder, *options)


def passes(folder, *stages):
    """Each stage repeats the stories of the earlier ones, so a few stages stand for all."""
    for options in [[]] if BENCH else [["--stage", stage, "--runs", 8] for stage in stages]:
        output, seconds = examine(folder, "--brief", *options)
        assert output.count("passed its goal") == (9 if BENCH else 1), f"{folder.name}: {output}"
        print(f"       {folder.name:42} {seconds:4.1f} s  {output.splitlines()[-1]}", flush=True)


def solutions():
    for language, name, stages in ("python", "raft.py", range(1, 10)), ("swift", "Raft.swift", [9]):
        text = (COURSE / "solutions" / name).read_text()
        assert text.count("\n") <= 500, f"{name} is too long"
        passes(student(f"{language} solution", language, **{name: text}), *stages)


def designs():
    passes(python_student("beginner", *BEGINNER), 2, 3)
    for name, changes in DESIGNS.items():
        passes(python_student(name, *changes), 7)


def libraries():
    """etcd's Raft and ours pass, each with an adapter."""
    go("build", "-o", str(SCRATCH / "etcd-raft"), ".", folder=CHECKOUT / "Tests/Simulation/EtcdStudent")
    for name, program in ("etcd", SCRATCH / "etcd-raft"), ("ours", PROGRAMS / "own-student"):
        passes(student(name, **{"run-raft": f"#!/bin/sh\nexec {program}\n"}), 7, 9)


def features():
    """Without its feature, a stage fails."""
    for name, (stage, *changes) in REMOVALS.items():
        output, _ = examine(python_student(name, *changes), "--stage", stage, "--brief", "--runs", 0)
        assert "FAILED" in output and "Course-P" not in output, f"{name}: {output}"


def mistakes():
    missed = []
    for name, (stage, rule, *changes) in MISTAKES.items():
        output, seconds = examine(python_student(name, *changes), "--stage", stage, *([] if BENCH else ["--brief"]))
        print(f"       {name:42} {seconds:4.1f} s  {output.splitlines()[0]} {''.join(re.findall('Shrunk.*', output))}", flush=True)
        if f": {rule} (" not in output.splitlines()[0]:
            missed.append(name)
    assert not missed, f"not found, or with another rule: {missed}"


def report():
    """A failure is drawn, and its seed repeats it."""
    folder = python_student("report", *MISTAKES["forgets its vote in a restart"][2:])
    output, _ = examine(folder, "--stage", 3)
    assert " steps to 4." in output and "crash" in output and "breaks Raft-E2" in output, output
    for name in "election.svg", "replication.svg", "replay.html":
        assert "Raft-E2" in (folder / "last-run" / name).read_text(), f"{name} does not name the rule"
    assert examine(*output.split("To repeat it: examiner ")[1].split())[0] == output, "the seed leads to another report"


def offence():
    """The pictures show a commit that is too early, the leader's view, and the term of an old reply. The replay opens there."""
    folder = python_student("offence", *MISTAKES["commits without a majority"][2:])
    examine(folder, "--stage", 2)
    logs, _ = run(PROGRAMS / "visualizer", "replication", "--from", folder / "last-run/trace.ndjson", "--width", 200)
    assert "may not commit entry 1" in logs and "a majority has it" not in logs and "match 1, next" in logs and " down " not in logs, logs
    assert re.search(r"leader t1 +\S.* 1 +1 +0", logs.split("may not commit")[1]), f"the last frame lacks the commit:\n{logs}"
    events = [line for line in (folder / "last-run/trace.ndjson").read_text().splitlines() if '"seq"' in line]
    opening = int(re.search(r"'#event=(\d+)'", (folder / "last-run/replay.html").read_text())[1])
    assert "breaks Simulation-C4" in events[opening - 1], f"the replay opens at {events[opening - 1]}"
    output, _ = examine(python_student("offence", *MISTAKES["counts votes of earlier terms"][2:]), "--stage", 1)
    before, after = map(int, re.search(r"Shrunk from (\d+) steps to (\d+)", output).groups())
    assert after < before and re.search(r"is in term \d+, and this reply is of term \d+", output), output


def hidden_mistakes():
    """A mistake that a spare member or a restart would hide is shrunk, drawn and explained like any other."""
    for name, explanation in EXPLANATIONS.items():
        stage, rule, *changes = MISTAKES[name]
        folder = python_student(name, *changes)
        output, _ = examine(folder, "--stage", stage)
        before, after = map(int, re.search(r"Shrunk from (\d+) steps to (\d+)", output).groups())
        assert after < before and re.search(f"{rule} .*{explanation}", output), output
        for picture in "election.svg", "replication.svg", "replay.html":
            assert rule in (folder / "last-run" / picture).read_text(), f"{name}: {picture} does not name the rule"


def leftovers():
    """A process in a session of its own ends with the examiner, also if that is killed."""
    for ending in "exit", "kill":
        folder = python_student(f"leftovers {ending}")
        last = "exit" if ending == "exit" else "exec sleep 600"
        (folder / "run-raft").write_text(f"#!/bin/sh\n(setsid sleep 600 >/dev/null 2>&1 & echo $! >{folder}/new)\nmv {folder}/new {folder}/id\n{last}\n")
        with subprocess.Popen([PROGRAMS / "examiner", folder, "--brief"], stdout=subprocess.DEVNULL) as examiner:
            eventually((folder / "id").exists, "the program has not started")
            if ending == "kill":
                examiner.kill()
        process = pathlib.Path("/proc", (folder / "id").read_text().strip())
        eventually(lambda: not process.exists(), f"after the examiner's {ending}, {process} still runs")


def eventually(condition, complaint):
    for _ in range(1200):
        if condition():
            return
        time.sleep(0.05)
    assert False, complaint


def handout():
    """It has the pages and the templates, no solution, and no link that leads nowhere."""
    folder = SCRATCH / "handout"
    output, _ = run(sys.executable, CHECKOUT / "Tutorials/labs/labs", "handout", folder)
    assert (folder / "templates/Go/run-raft").exists() and not list(folder.rglob("solution*")), output
    for page in folder.glob("*.md"):
        for link in re.findall(r"\]\((?!http)([^)#]+)", page.read_text()):
            assert (folder / link).exists(), f"{page.name} links to {link}"
    assert not any("def on_appendReply" in file.read_text() for file in folder.rglob("*.py")), "it contains the solution"


def accidents():
    for line, rule, advice in ACCIDENTS:
        folder = python_student("accident", "    def on_timeout(self, _):\n", f"    def on_timeout(self, _):\n        import random, sys\n        {line}\n")
        output, _ = examine(folder, "--stage", 1, *(["--patience", 1] if "while" in line else []))
        assert f": {rule} (" in output.splitlines()[0] and advice in output, f"{line}:\n{output}"


def templates():
    """Each template compiles, speaks the protocol, and fails only because it elects no leader. It can read and write all inputs."""
    folder = python_student("inputs")
    inputs, seed = [], 23  # the stories from here on have changes, snapshots and watches
    while len({json.loads(line)["type"] for line in inputs}) < 12:  # all but `timeout`, which the templates answer themselves
        seed += 1
        assert seed < 40, "the runs lack a kind of input"
        examine(folder, "--stage", 8, "--seed", seed)
        inputs += [line for path in sorted(folder.glob("last-run/*.input")) for line in path.read_text().splitlines() if '"timeout"' not in line]
    for language in "python", "swift", "go", "rust", "java":
        folder = student(f"{language} template", language)
        if language in ECHOES:  # Swift's types are shown by its solution
            name, echo = ECHOES[language]
            switch = {"python": 'if "echo" in message: %s', "go": 'if input.Bool("echo") { %s }', "rust": 'if input["echo"].bool() { %s }',
                      "java": 'if (input.flag("echo")) %s'}[language]
            (folder / name).write_text(re.sub(r"(#|//) Continue here\.", switch % echo, (folder / name).read_text()))
            marked = [{**json.loads(line), "echo": True} for line in inputs]
            answers, _ = run(folder / "run-raft", text="".join(json.dumps(line, separators=",:") + "\n" for line in marked))
            expected = [{"role": "follower", "term": 0, "effects": [] if line["type"] == "start" else [line]} for line in marked]
            assert answers.startswith("{") and [json.loads(line) for line in answers.splitlines()] == expected, f"{language}: {answers[:2000]}"
        output, _ = examine(folder, "--brief")
        assert "seed 0: Simulation-C6" in output and "there is no leader" in output, f"{language}: {output}"


def goals(draws=False):
    """The pictures on the page are those of the solution."""
    folder = python_student("goals")
    logs, events = "replication --indexes 2-9", "timeline --all --window 36-200"
    for stage, kind in enumerate(["election", "election --keys a,b", "election", logs, logs, events, "election", events + " --members n1,n2", "election --keys a"], 1):
        examine(folder, "--stage", stage, "--seed", 0)
        picture, _ = run(PROGRAMS / "visualizer", *kind.split(), "--from", folder / "last-run/trace.ndjson", "--format", "svg", "--title", f"The goal of stage {stage}")
        path = COURSE / f"pictures/{stage}.svg"
        if draws:
            path.write_text(picture)
        assert path.read_text() == picture, f"{path} is out of date: run test_students.py --draw"


def teacher():
    """With ETCD_BENCH=1, a third of the class has finished, which costs most, and each of the others has one mistake."""
    names = list(MISTAKES)[:20] if BENCH else ["votes for every candidate", "counts a vote twice", "counts votes of earlier terms"]
    for name in names:
        python_student(f"class/{name}", *MISTAKES[name][2:])
    for number in range(10 if BENCH else 0):
        python_student(f"class/finished {number}")
    output, seconds = run(sys.executable, CHECKOUT / "Tutorials/labs/labs", "check", "--all", SCRATCH / "class")
    table = (SCRATCH / "class/results.csv").read_text()
    assert re.search(r"(?m)^counts-a-vote-twice,0,.*Simulation-C5.*,4.0,\d+,4.0,\d+$", table), table
    print(f"{output}       {seconds:.0f} s of CPU")
    assert output.count("build-your-own") == (30 if BENCH else 3) and seconds < 2 * 45 * 60, "a student is missing, or it took too long"
    assert "\n   10  solved\n" in output if BENCH else re.search(r"3  stage 1.*\n(.*\n)+ +2  Simulation-C5.*\n +1  Raft-E2", output), "the summary is wrong"


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="students-") as directory:
        SCRATCH = pathlib.Path(directory)
        if sys.argv[1:] == ["--draw"]:
            sys.exit(goals(draws=True))
        results.run_all([solutions, designs, libraries, features, mistakes, report, offence, hidden_mistakes, accidents, leftovers, templates, goals, handout, teacher])
    results.finish()
