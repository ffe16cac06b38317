"""scoring.py: scores a Raft by running its code, and a challenge by replaying its URL.

    examiner --pipes--> a sandbox for each member           a sandbox with Chromium and the teacher's cluster.html

The examiner stays outside the sandbox, so a student's code can't print a verdict in its place.

Each Raft stage is scored separately: full points if it passes, and half if it reaches the stage's goal (the basic
scenario, seed 0) but fails a harder run. Election timer bugs need more care. One missing reset ends every run at its
first election, which hides everything else the student has built. So we examine such a stage again with the resets
corrected (member.py), for a reduced score.

READ NEXT  sandbox.py
"""

import argparse
import dataclasses
import json
import shlex
import time
from pathlib import Path
from typing import TypedDict

import engine
from engine.assignments import Criterion
from engine.grading.sandbox import RunResult, Sandbox, tar

CHECKOUT = Path(engine.CONTENT).parents[1]
BROWSER = CHECKOUT / "Tests/Processes/harness/ui/browser.py"
MEMBER = f"exec python3 -I -c {shlex.quote(Path(__file__).with_name('member.py').read_text())}"
STAGE_POINTS = 10
GOAL_POINTS = 5
#: We only measure the cost per write if the Raft passes this stage.
COST_STAGE = 2
#: The share of a stage's points that remains if we had to correct the timer resets.
TIMER_SHARE = 0.8
# The examiner's IDs for the rules that get special treatment.
TIMER_RULE = "Course-T3"
NO_ANSWER_RULE = "Course-P2"
CRASH_RULE = "Course-P4"
BROKEN_RULE_COLUMN = "first broken rule"
BUILD_SECONDS = 300
MAX_REPORT_BYTES = 6000
VERSION_COMMANDS = [
    "python3 --version",
    "go version",
    "rustc --version",
    "javac -version",
    "swiftc --version",
    "cc --version",
    "node --version",
]


@dataclasses.dataclass
class Result:
    """The grade for one assignment."""

    criteria: list[Criterion]
    #: Something the teacher should look at before using the score.
    problem: str = ""
    details: str = ""
    #: Extra cells for results.csv.
    cells: dict[str, str] = dataclasses.field(default_factory=dict)
    hit_limit: bool = False
    #: Whether the submission has no work for this assignment.
    is_missing: bool = False
    #: Whether `problem` must be kept out of the overview that Gradescope shows to the student.
    problem_reveals_score: bool = False


class ChallengeVerdict(TypedDict):
    """What replay.py prints for one URL."""

    challenge: str  # Empty if the page rejected the URL.
    solved: bool
    text: str


class ExaminerResult(TypedDict, total=False):
    """What `examiner --json` prints for one stage."""

    text: str
    # The run that failed, if any, and the rule it broke.
    seed: str
    rule: str
    # With --cost, the averages per write.
    messages: str
    bytes: str


@dataclasses.dataclass
class StageRun:
    points: int
    report: str
    rule: str = ""  # The rule that the Raft broke, if any.
    limit: str = ""  # Why the run was cut short, if it was.


@dataclasses.dataclass
class Replay:
    challenge_names: list[str]
    #: One per URL, unless the replay stopped early.
    verdicts: list[ChallengeVerdict]
    stop_reason: str


def last_line(text: str) -> str:
    return text.strip().split("\n")[-1]


def compiler_versions(box: Sandbox) -> str:
    """Lists the compiler versions inside the sandbox, where the PATH differs from the teacher's."""
    script = ""
    for command in VERSION_COMMANDS:
        name = command.split()[0]
        script += (
            f"printf '{name}: '; if command -v {name} >/dev/null; "
            f"then {command} 2>&1 | head -n 1; else echo not installed; fi\n"
        )
    return box.run(tar({}), script, 4 * engine.TIMEOUT).output.decode(errors="replace")


def examiner_result(outcome: RunResult) -> ExaminerResult:
    """Returns an empty result if the examiner ended before it had printed a whole line."""
    line, newline, _ = outcome.output.partition(b"\n")
    return json.loads(line) if newline else {}


def stage_criteria(runs: list[StageRun], stages: int) -> list[Criterion]:
    runs = runs + [StageRun(0, "Not run.")] * (stages - len(runs))
    return [
        Criterion(f"Raft stage {number}", run.points, STAGE_POINTS, run.report) for number, run in enumerate(runs, 1)
    ]


def stage_problem(runs: list[StageRun]) -> str:
    """Describes the first limit that a stage hit, or else the first crash. Empty if there was neither."""
    for number, run in enumerate(runs, 1):
        if run.limit:
            return f"{run.limit} in stage {number}"

    # In an interpreted language, a crash is often the only sign that the teacher's version is too old.
    for number, run in enumerate(runs, 1):
        if run.rule.startswith(CRASH_RULE):
            return f"crashed in stage {number}"
    return ""


def score_raft(files: dict[str, bytes], box: Sandbox, options: argparse.Namespace) -> Result:
    zero = stage_criteria([], options.stages)
    if "run-raft" not in files:
        return Result(zero, "missing: no run-raft of your own was found", is_missing=True)
    deadline = time.monotonic() + options.seconds
    built = box.run(tar(files), f"{MEMBER} build", min(BUILD_SECONDS, options.seconds))
    if built.limit:
        return Result(zero, f"{built.limit} while building or starting", hit_limit=True)
    if built.status != 0:
        return Result(zero, f"build error: {' '.join(built.errors.split())}", f"Build output:\n{built.errors}")
    return Exam(built.output, box, options.runs, deadline).result(options.stages)


@dataclasses.dataclass
class Exam:
    #: A tar file of the compiled Raft. Each member starts from its own copy.
    built: bytes
    box: Sandbox
    random_runs: int
    deadline: float

    def result(self, stages: int) -> Result:
        runs = self.score_stages(stages)
        broken_rules = [run.rule for run in runs if run.rule]
        cells = {BROKEN_RULE_COLUMN: broken_rules[0] if broken_rules else ""}
        if len(runs) >= COST_STAGE and runs[COST_STAGE - 1].points == STAGE_POINTS:
            cells |= self.cost()
        hit_limit = any(run.limit for run in runs)
        return Result(stage_criteria(runs, stages), stage_problem(runs), cells=cells, hit_limit=hit_limit)

    def score_stages(self, stages: int) -> list[StageRun]:
        """Scores the stages in order, stopping early if the time runs out or the Raft hangs."""
        runs = []
        for stage in range(1, stages + 1):
            run = self.score_stage(stage)
            runs.append(run)
            if run.limit and time.monotonic() > self.deadline:
                break
            # A Raft that hangs even in the basic scenario would make us wait again in every later stage.
            if run.limit and run.points == 0:
                break
        return runs

    def score_stage(self, stage: int) -> StageRun:
        """Runs a stage. If it breaks the timer rule, retries with corrected resets and keeps the better score."""
        own = self.run_stage(stage, "exec ./run-raft")
        if not own.rule.startswith(TIMER_RULE):
            return own
        helped = self.run_stage(stage, f"{MEMBER} timers")
        report = (
            f"{own.report}\nWith your timer resets corrected, for {TIMER_SHARE:.0%} of the points:\n{helped.report}"
        )
        return StageRun(max(own.points, round(helped.points * TIMER_SHARE)), report, own.rule, helped.limit)

    def run_stage(self, stage: int, command: str) -> StageRun:
        # The examiner prints nothing until a stage ends. Run the goal on its own first, so that its points survive a
        # timeout.
        points = 0
        outcome = self.examine(command, "--stage", str(stage), "--seed", "0")
        if outcome.status == 0:
            points = GOAL_POINTS
            outcome = self.examine(command, "--stage", str(stage), "--runs", str(self.random_runs))
        result = examiner_result(outcome)
        text = result["text"] + "\n" if result else ""
        report = text.encode()[:MAX_REPORT_BYTES].decode(errors="replace") + outcome.errors
        if outcome.status == 0:
            return StageRun(STAGE_POINTS, report)

        if rule := result.get("rule"):
            report += f"To draw this run: examiner --stage {stage} --seed {result['seed']}\n"
            return StageRun(points, report, rule, "no answer" if rule.startswith(NO_ANSWER_RULE) else "")
        limit = outcome.limit or "the examiner crashed"
        return StageRun(points, f"{report}Stopped: {limit}.", limit=limit)

    def cost(self) -> dict[str, str]:
        cost = examiner_result(self.examine("exec ./run-raft", "--cost"))
        if "messages" not in cost:
            return {}
        return {"messages per write": cost["messages"], "bytes per write": cost["bytes"]}

    def examine(self, command: str, *arguments: str) -> RunResult:
        examiner = [engine.program("examiner"), "--json", "--patience", str(engine.TIMEOUT), *arguments]
        return self.box.run(self.built, command, self.deadline - time.monotonic(), examiner)


def replay(urls: list[str], box: Sandbox, page: Path, seconds: float) -> Replay:
    """Runs replay.py in the sandbox."""
    files = {
        "cluster.html": page.read_bytes(),
        "urls.json": json.dumps(urls).encode(),
        "replay.py": Path(__file__).with_name("replay.py").read_bytes(),
        "browser.py": BROWSER.read_bytes(),
    }
    outcome = box.run(tar(files), "exec python3 -u replay.py", seconds)

    # Anything after the last newline was cut off by a limit or a crash.
    *complete_lines, _ = outcome.output.split(b"\n")
    records = [json.loads(line) for line in complete_lines]
    return Replay(
        challenge_names=records[0] if records else [],
        verdicts=records[1:],
        stop_reason=outcome.limit or last_line(outcome.errors),
    )


def challenge_criterion(name: str, verdicts: list[ChallengeVerdict]) -> Criterion:
    """Scores a challenge by the student's best attempt at it."""
    attempts = [verdict for verdict in verdicts if verdict["challenge"] == name]
    if not attempts:
        return Criterion(f"challenge {name}", score=0, max_score=1, feedback="No URL for this challenge was replayed.")
    best = max(attempts, key=lambda verdict: (verdict["solved"], verdict["text"]))
    return Criterion(f"challenge {name}", score=int(best["solved"]), max_score=1, feedback=best["text"])


def score_challenges(urls: list[str], names: list[str], box: Sandbox, options: argparse.Namespace) -> Result:
    """One point for each challenge that one of the URLs solves."""
    if not urls:
        criteria = [challenge_criterion(name, []) for name in names]
        return Result(criteria, "missing: no challenges.txt with URLs was found", is_missing=True)

    replayed = replay(urls, box, options.page, options.seconds)
    verdicts = replayed.verdicts
    criteria = [challenge_criterion(name, verdicts) for name in names]

    # A URL that the page rejected belongs to no challenge, so its error goes in the details.
    details = "\n".join(
        f"URL {number}: {verdict['text']}" for number, verdict in enumerate(verdicts, 1) if not verdict["challenge"]
    )
    if len(verdicts) < len(urls):
        problem = f"the replay stopped at URL {len(verdicts) + 1}: {replayed.stop_reason}"
        return Result(criteria, problem, details, hit_limit=True)
    return Result(criteria, details=details)
