"""students.py: the course in Tutorials/build-your-own accepts correct programs, and names the mistakes of others.

    python3 Tests/Interop/cases/students.py             needs .build/release/examiner and visualizer, Go, Rust and Java
    python3 Tests/Interop/cases/students.py mistakes    only this check
    python3 Tests/Interop/cases/students.py --draw      draws the pictures of the goals again

With ETCD_BENCH=1, each solution gets 10,000 runs, the rare mistakes are planted too, each one is shrunk and drawn, and the
class has 30 students.
"""
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

from lib import results
from lib.results import expect

CHECKOUT = pathlib.Path(__file__).resolve().parents[3]
COURSE = CHECKOUT / "Tutorials/build-your-own"
PROGRAMS = CHECKOUT / ".build" / os.environ.get("ETCD_TEST_SANITIZE", "") / "release"
DEBIAN = pathlib.Path(os.environ.get("ETCD_DEBIAN") or CHECKOUT / ".debian") / "trixie"
BENCH = os.environ.get("ETCD_BENCH") == "1"
ENVIRONMENT = {**os.environ, "GOROOT": f"{DEBIAN}/usr/lib/go-1.24", "GOCACHE": f"{DEBIAN}/go-cache", "GOFLAGS": "-trimpath", "CGO_ENABLED": "0",
               "ETCD_PROGRAMS": str(PROGRAMS),
               "FONTCONFIG_FILE": str(CHECKOUT / "Tutorials/Pictures/fonts.conf"),
               "PATH": f"{DEBIAN}/usr/lib/go-1.24/bin:/usr/bin:{os.environ['PATH']}"}
SOLUTION = (COURSE / "solutions/raft.py").read_text()

# The stage that must find it, the rule that it must name, and the change in the Python solution.
MISTAKES = {
    "votes for every candidate": (1, "Raft-E2", ' and self.vote in (0, request["from"])', ""),
    "counts a vote twice": (1, "Simulation-C5", 'self.votes.add(reply["from"])\n            if len(self.votes & set(self.members()))',
                            "self.votes.add(-len(self.votes))\n            if len(self.votes)"),
    "counts votes of earlier terms": (1, "Simulation-C5", 'reply["term"] == self.term and reply["granted"]', 'reply["granted"]'),
    "does not reset the timer": (1, "Course-T1", 'self.become_follower()\n        self.emit("resetTimer")', "self.become_follower()"),
    "follows an old leader": (1, "Course-R1", 'if message["term"] < self.term:', "if False:"),
    "commits without a majority": (2, "Simulation-C4", "reached[(len(reached) - 1) // 2]", "reached[(len(reached) + 1) // 2]"),
    "counts entries that it has only sent": (2, "Simulation-C4", 'max(self.match.get(member, 0), reply["index"])', "self.last()"),
    "replies before the commit": (2, "Simulation-K2", 'self.waiting.add(request["id"])', 'self.emit("reply", id=request["id"], ok=True)'),
    "truncates for a late append": (2, "Course-R3", "        for offset, entry in enumerate(entries):\n",
                                    "        self.write(previous + 1, entries)\n        for offset, entry in []:\n"),
    "writes at the wrong index": (2, "Raft-L2", 'self.emit("write", index=index,', 'self.emit("write", index=index - 1,'),
    "applies what is not committed": (2, "Course-R2", 'min(message["commit"], matched)', "matched"),
    "answers every reply with an append": (2, "Course-T2", "if self.next[member] != old_next and self.next[member] <= self.last():", "if True:"),
    "forgets its term in a restart": (3, "Raft-E1", 'self.term = start["term"]', "self.term = 0"),
    "does not save its vote": (3, "Raft-D2", 'self.save(self.term, request["from"])', 'self.vote = request["from"]'),
    "forgets its vote in a restart": (3, "Raft-E2", 'self.vote = start["vote"]', "self.vote = 0"),
    "does not compare prevTerm": (4, "Raft-R2", 'if self.term_at(previous) != message["prevTerm"]:', "if previous > self.last():"),
    "votes for the longer log": (4, "Raft-R4", '(request["lastTerm"], request["lastIndex"]) >= (self.term_at(self.last()), self.last())',
                                 'request["lastIndex"] >= self.last()'),
    "commits entries of earlier terms": (4, "Raft-R3", "if self.term_at(index) == self.term:", "if True:"),
    "commits beyond the entries that match": (4, "Raft-R5", 'min(message["commit"], matched)', 'min(message["commit"], self.last())'),
    "counts replies of earlier terms": (4, "Simulation-C4", ' or reply["term"] != self.term or', " or"),
    "never goes back after a rejection": (4, "Simulation-C6", 'min(old_next, reply["index"] + 1))', "old_next)"),
    "acknowledges its whole log": (4, "Raft-P2", "self.answer(message, True, matched)", "self.answer(message, True, self.last())"),
    "refuses waiting puts when it steps down": (4, "Course-K1", "        self.reads = []\n\n", "        self.reads = []\n        while self.waiting:\n"
                                                '            self.emit("reply", id=self.waiting.pop(), ok=False)\n'),
    "restores an old snapshot": (5, "Raft-L4", 'if snapshot["index"] > self.commit:', "if True:"),
    "restarts without the data of its snapshot": (5, "Simulation-K3", 'list(self.snapshot["data"])', "[]"),
    "reads without asking a majority": (6, "Simulation-K5", "self.reads.append((self.round, request))",
                                        "self.reads.append((0, request))\n        self.answer_reads()"),
    "reads before its first commit": (6, "Simulation-K5", " <= confirmed and self.knows_all_commits():", " <= confirmed:"),
    "reads with an old confirmation": (6, "Simulation-K5", "self.round += 1", "self.round = 1"),
    "changes two members at once": (7, "Raft-C2", "if is_pending or not", "if not"),
    "watches miss what a snapshot brings": (8, "Simulation-K4", 'list(snapshot["data"])\n            self.store.notify()',
                                            'list(snapshot["data"])\n            for watch in self.store.watches:\n'
                                            '                watch["revision"] = max(watch["revision"], self.store.revision() + 1)'),
}
# These need the most runs. The check `report` finds the first one, too.
RARE = ["forgets its vote in a restart", "counts replies of earlier terms", "restores an old snapshot", "reads before its first commit"]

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

# A line that makes a template repeat each input as an effect.
ECHOES = {"python": ("raft.py", 'self.emit(message["type"], **message)'), "go": ("raft.go", "r.emit(input)"),
          "rust": ("raft.rs", "self.effects.push(input.clone());"), "java": ("Raft.java", "effects.add(input);")}


def student(name, language="python", **files):
    folder = SCRATCH / name.replace(" ", "-")
    shutil.copytree(COURSE / "templates" / language.title(), folder, dirs_exist_ok=True)
    for file, text in files.items():
        (folder / file).write_text(text)
    return folder


def python_student(name, old="", new=""):
    expect(not old or SOLUTION.count(old) == 1, f"the solution must contain `{old}` once")
    return student(name, **{"raft.py": SOLUTION.replace(old, new)})


def run(*command, text=None):
    """Returns the output, and the CPU seconds of the command and its children."""
    before = sum(os.times()[2:4])
    result = subprocess.run([str(word) for word in command], env=ENVIRONMENT, input=text, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                            text=True, check=False)
    return result.stdout, sum(os.times()[2:4]) - before


def examine(folder, *options):
    return run(PROGRAMS / "examiner", folder, *options)


def solutions():
    runs = 1250 if BENCH else 8
    for language, name in ("python", "raft.py"), ("swift", "Raft.swift"):
        text = (COURSE / "solutions" / name).read_text()
        expect(text.count("\n") <= 500, f"{name} is too long")
        output, seconds = examine(student(f"{language} solution", language, **{name: text}), "--runs", runs)
        expect(output.count(f"passed its goal and {runs} runs") == 8, output)
        print(f"       {language}: {8 * runs} runs in {seconds:.0f} s of CPU")


def mistakes():
    missed = []
    for name, (stage, rule, old, new) in MISTAKES.items():
        if name in RARE and not BENCH:
            continue
        output, seconds = examine(python_student(name, old, new), "--stage", stage, *([] if BENCH else ["--brief"]))
        print(f"       {name:42} {seconds:4.1f} s  {output.splitlines()[0]} {''.join(re.findall('Shrunk.*', output))}", flush=True)
        if f": {rule} (" not in output.splitlines()[0] or seconds > 60:
            missed.append(name)
    expect(not missed, f"not found, or with another rule: {missed}")


def report():
    """A failure is shrunk and drawn, and its seed repeats it."""
    folder = python_student("report", *MISTAKES["forgets its vote in a restart"][2:])
    output, _ = examine(folder, "--stage", 3)
    before, after = map(int, re.search(r"Shrunk from (\d+) steps to (\d+)", output).groups())
    expect(after <= 8 < before and "crash" in output and "the run ends with Raft-E2" in output, output)
    for name in "election.svg", "replication.svg", "replay.html":
        expect("Raft-E2" in (folder / "last-run" / name).read_text(), f"{name} does not name the rule")
    expect(examine(*output.split("To repeat it: examiner ")[1].split())[0] == output, "the seed leads to another report")


def accidents():
    for line, rule, advice in ACCIDENTS:
        folder = python_student("accident", "    def on_timeout(self, _):\n", f"    def on_timeout(self, _):\n        import random, sys\n        {line}\n")
        output, _ = examine(folder, "--stage", 1, *(["--patience", 1] if "while" in line else []))
        expect(f": {rule} (" in output.splitlines()[0] and advice in output, f"{line}:\n{output}")


def templates():
    """Each template compiles, speaks the protocol, and fails only because it elects no leader. It can read and write all inputs."""
    folder = python_student("inputs")
    inputs, seed = [], 0
    while len({json.loads(line)["type"] for line in inputs}) < 12:  # all but `timeout`, which the templates answer themselves
        seed += 1
        expect(seed < 20, "the runs lack a kind of input")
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
            expect(answers.startswith("{") and [json.loads(line) for line in answers.splitlines()] == expected, f"{language}: {answers[:2000]}")
        output, _ = examine(folder, "--brief")
        expect("seed 0: Simulation-C6" in output and "there is no leader" in output, f"{language}: {output}")


def goals(draws=False):
    """The pictures on the page are those of the solution."""
    folder = python_student("goals")
    logs, events = "replication --indexes 2-9", "timeline --all --window 36-200"
    for stage, kind in enumerate(["election", "election --keys a,b", "election", logs, logs, events, "election", events + " --members n1,n2"], 1):
        examine(folder, "--stage", stage, "--seed", 0)
        picture, _ = run(PROGRAMS / "visualizer", *kind.split(), "--from", folder / "last-run/trace.ndjson", "--format", "svg", "--title", f"The goal of stage {stage}")
        path = COURSE / f"pictures/{stage}.svg"
        if draws:
            path.write_text(picture)
        expect(path.read_text() == picture, f"{path} is out of date: run students.py --draw")


def teacher():
    """With ETCD_BENCH=1, a third of the class has finished, which costs most, and each of the others has one mistake."""
    names = list(MISTAKES)[:20] if BENCH else ["votes for every candidate", "counts a vote twice", "counts votes of earlier terms"]
    for name in names:
        python_student(f"class/{name}", *MISTAKES[name][2:])
    for number in range(10 if BENCH else 0):
        python_student(f"class/finished {number}")
    output, seconds = run(sys.executable, CHECKOUT / "Tutorials/labs/labs", "check", "--all", SCRATCH / "class")
    print(f"{output}       {seconds:.0f} s of CPU")
    expect(output.count("build-your-own") == (30 if BENCH else 3) and seconds < 2 * 30 * 60, "a student is missing, or it took too long")
    expect("\n   10  solved\n" in output if BENCH else re.search(r"3  stage 1.*\n(.*\n)+ +2  Simulation-C5.*\n +1  Raft-E2", output), "the summary is wrong")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="students-") as directory:
        SCRATCH = pathlib.Path(directory)
        if sys.argv[1:] == ["--draw"]:
            sys.exit(goals(draws=True))
        results.run_all([solutions, mistakes, report, accidents, templates, goals, teacher])
    results.finish()
