"""grade.py: grades one submission or a whole class. START HERE.

    anna.zip or anna/ --> submission.py --+--> scoring.py, in sandbox.py    Raft and challenges  --+--> report.py
                                          +--> engine.assignments           recovery snapshots   --+

A student's identity comes from the submission's name, --student or Gradescope's metadata, and never from its contents.
A problem with one submission goes in its row. A problem with the teacher's setup stops us before we grade anything, so
it can't turn into a class of zeros.

READ NEXT  submission.py
"""

import argparse
import collections
import json
import os
import shutil
import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import engine
from engine import assignments
from engine.grading import report, sandbox, scoring, submission
from engine.grading.report import Row
from engine.grading.scoring import Result


class Grader:
    def __init__(self, options: argparse.Namespace) -> None:
        """Checks the setup that the chosen assignments need, and raises ValueError if something is wrong with it."""
        self.options = options
        self.wanted = list(dict.fromkeys(options.assignment or ["raft"]))
        if has_recovery(options) != bool(options.seed_file):
            raise ValueError(
                f"--seed-file and a recovery --assignment ({', '.join(assignments.NAMES)}) must be given together"
            )
        self.seed = assignments.read_seed(options.seed_file) if options.seed_file else b""

        # Only these two assignments run anything that a student wrote.
        needs_sandbox = "raft" in self.wanted or "challenges" in self.wanted
        self.box = working_sandbox(options) if needs_sandbox else None
        self.versions = ""
        if self.box and "raft" in self.wanted:
            self.versions = f"Compilers used for grading:\n{scoring.compiler_versions(self.box)}"
        self.challenges = []
        if self.box and "challenges" in self.wanted:
            self.challenges = challenge_names(self.box, options.page)

    def grade_all(self, students: dict[str, list[Path]]) -> list[Row]:
        rows = []
        # Without bubblewrap, submissions share /tmp and the network, so one could sabotage another that runs at the
        # same time.
        jobs = 1 if self.options.no_bubblewrap else self.options.jobs
        with ThreadPoolExecutor(jobs) as pool:
            for row in pool.map(lambda student: self.grade(student, students[student]), students):
                print(row.summary(), flush=True)
                rows.append(row)

        # Retry anyone who hit a limit, since another student's code may have been hogging the CPU or the memory.
        ran_concurrently = jobs > 1 and len(rows) > 1
        for index, row in enumerate(rows):
            if ran_concurrently and any(result.hit_limit for result in row.results):
                rows[index] = self.grade(row.student, students[row.student])
                print(f"Again, alone: {rows[index].summary()}", flush=True)
        return rows

    def grade(self, student: str, paths: list[Path]) -> Row:
        sandbox.exit_if_interrupted()
        if len(paths) > 1:
            return Row(student, [], [f"several submissions: {', '.join(path.name for path in paths)}. Keep only one"])
        try:
            work = submission.read(paths[0], self.wanted)
            save_sources(work.raft, self.options.out / "sources" / student)
            results = [self.score(name, student, work) for name in self.wanted]
        except Exception as error:  # The other rows must not depend on this one.
            return Row(student, [], [f"the grader failed: {error!r}"])

        problems = list(work.problems)
        for result in results:
            # Don't also report work as missing when we couldn't read it.
            if result.is_missing and work.problems:
                continue
            if result.problem:
                problems.append(result.problem)
        return Row(student, results, problems, work.notes, work.solved_labs)

    def score(self, name: str, student: str, work: submission.Submission) -> Result:
        if name == "raft":
            assert self.box
            return scoring.score_raft(work.raft, self.box, self.options)
        if name == "challenges":
            assert self.box
            return scoring.score_challenges(work.urls, self.challenges, self.box, self.options)
        return self.score_recovery(name, student, work)

    def score_recovery(self, name: str, student: str, work: submission.Submission) -> Result:
        criteria = assignments.grade(name, self.seed, student, work.snapshots.get(name, b""))
        criteria = [criterion._replace(name=f"{name}: {criterion.name}") for criterion in criteria]
        if name not in work.snapshots:
            problem = f"missing: no {name}.db was found"
            return Result([criterion._replace(feedback=problem) for criterion in criteria], problem, is_missing=True)
        # A zero can be the teacher's mistake, such as the wrong seed or a file name that isn't on the roster.
        if not any(criterion.score for criterion in criteria):
            is_rejected = assignments.rejection(name, self.seed, student, work.snapshots[name]) is not None
            return Result(criteria, f"no points: {criteria[0].feedback}", problem_reveals_score=not is_rejected)
        return Result(criteria)


def has_recovery(options: argparse.Namespace) -> bool:
    return any(name in assignments.NAMES for name in options.assignment)


def save_sources(sources: dict[str, bytes], directory: Path) -> None:
    """Keeps the code that was graded, for the teacher and for a plagiarism detector. files.py has rejected paths that
    would escape."""
    for name, content in sources.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_bytes(content)


# ---- Who handed in what


def is_single(options: argparse.Namespace) -> bool:
    """Whether the path to grade is one student's submission, rather than a directory of submissions."""
    path = options.submissions
    if options.student or options.gradescope or not path.is_dir():
        return True
    snapshots = [f"{name}.db" for name in assignments.NAMES]
    has_work = any((path / name).is_file() for name in ["run-raft", "challenges.txt", *snapshots])
    return has_work or (path / ".git").exists()


def student_name(path: Path) -> str:
    return path.stem if path.suffix.lower() in (".zip", ".db") and not path.is_dir() else path.name


def find_students(options: argparse.Namespace) -> dict[str, list[Path]]:
    """Maps each student to their submissions. Names that differ only in case count as the same student."""
    top = options.submissions.resolve(strict=True)
    if is_single(options):
        if options.gradescope:
            student = gradescope_student(options)
        else:
            student = options.student or student_name(top)
        if "/" in student or student.startswith("."):
            raise ValueError(f"{student!r} can't be a student's name, because it has a slash or starts with a dot")
        return {student: [top]}
    students = collections.defaultdict(list)
    for path in sorted(top.iterdir()):
        if not path.name.startswith((".", "__MACOSX")):
            students[assignments.identity(student_name(path))].append(path)
    if not students:
        raise ValueError(f"{top} has no submissions")
    return {student_name(paths[0]): paths for paths in students.values()}


def gradescope_student(options: argparse.Namespace) -> str:
    try:
        emails = [user["email"].strip() for user in json.loads(options.gradescope.read_bytes())["users"]]
    except (ValueError, LookupError, TypeError, AttributeError):
        raise ValueError(
            f"{options.gradescope} isn't Gradescope's submission_metadata.json: it must list users with an email"
        ) from None
    # Otherwise a student could get credit for a classmate's snapshot by forming a group with them.
    if len(emails) > 1 and has_recovery(options):
        raise ValueError("recovery assignments are individual, but this is a group submission")
    return emails[0] if emails else "unknown"


# ---- The teacher's setup


def working_sandbox(options: argparse.Namespace) -> sandbox.Sandbox:
    """Returns a sandbox after checking that it runs and protects the teacher's files. Raises ValueError if not."""
    if sys.platform != "linux":
        raise ValueError("the grading sandbox needs Linux. Use a Linux machine or Gradescope")
    if options.no_bubblewrap and os.geteuid() != 0:
        raise ValueError("--no-bubblewrap needs root, so that it can run student code as another user")
    box = sandbox.OtherUser(options.tools) if options.no_bubblewrap else sandbox.Bubblewrap(options.tools)
    if problem := sandbox_problem(box):
        needs = (
            "permission to change the user ID"
            if options.no_bubblewrap
            else "bubblewrap 0.8 or later with user namespaces. Inside a container, see --no-bubblewrap"
        )
        raise ValueError(
            f"the sandbox doesn't work: {problem}\nIt needs util-linux, a system-wide python3, and {needs}"
        )
    check_files_protected(box, options)
    return box


def check_files_protected(box: sandbox.Sandbox, options: argparse.Namespace) -> None:
    """Raises ValueError if student code could read a secret, or change a file that determines the grades."""
    secrets = [options.submissions, options.out, options.seed_file, options.gradescope, scoring.CHECKOUT, Path.home()]
    graders = [Path(engine.program("examiner")), options.page]
    for path in secrets + graders:
        if path is None:
            continue  # The option wasn't given.
        if exposure := box.exposure(path.resolve(), is_secret=path in secrets):
            raise ValueError(exposure)


def sandbox_problem(box: sandbox.Sandbox) -> str:
    """Tries to run Python in the sandbox. Returns why that failed, or an empty string."""
    if isinstance(box, sandbox.Bubblewrap) and not shutil.which("bwrap"):
        return "bwrap was not found"
    try:
        trial = box.run(sandbox.tar({}), "python3 -c ''", 4 * engine.TIMEOUT)
    except subprocess.CalledProcessError as error:
        return scoring.last_line(error.stderr.decode())
    if trial.status == 0:
        return ""
    return trial.limit or trial.errors.strip() or f"exit status {trial.status}"


def challenge_names(box: sandbox.Sandbox, page: Path) -> list[str]:
    """Asks the page for its challenges. This also tests the browser, so students aren't blamed if it's broken."""
    trial = scoring.replay([], box, page, 10 * engine.TIMEOUT)
    if not trial.challenge_names:
        raise ValueError(
            f"{page} doesn't open in the sandbox ({trial.stop_reason}). Try `sudo apt-get install chromium`"
        )
    return trial.challenge_names


def check_options(options: argparse.Namespace) -> None:
    if min(options.jobs, options.seconds) < 1 or options.runs < 0:
        raise ValueError("--jobs and --seconds must be at least 1, and --runs at least 0")
    if options.out.resolve().is_relative_to(options.submissions.resolve()):
        raise ValueError(f"{options.out} is inside {options.submissions}. Put the results somewhere else")
    if options.out.exists() and not options.gradescope:
        raise ValueError(f"{options.out} already exists. Name a new directory")


def add_arguments(parser: argparse.ArgumentParser) -> None:
    identity = parser.add_mutually_exclusive_group()
    parser.add_argument(
        "submissions",
        type=Path,
        help="a directory with one zip file or subdirectory per student, or a single submission",
    )
    parser.add_argument("out", type=Path, help="a new directory for the results")
    parser.add_argument(
        "--assignment",
        action="append",
        default=[],
        choices=submission.ASSIGNMENTS,
        help="what to grade; can be repeated (default: raft)",
    )
    parser.add_argument(
        "--stages",
        type=int,
        default=9,
        choices=range(1, 10),
        metavar="N",
        help="the last Raft stage that is due (default: 9)",
    )
    parser.add_argument(
        "--seed-file",
        type=Path,
        metavar="FILE",
        help="for recovery assignments: the secret seed you gave to `labs assign`",
    )
    identity.add_argument("--student", metavar="NAME", help="grade a single submission as this student's")
    identity.add_argument(
        "--gradescope",
        type=Path,
        metavar="FILE",
        help="like --student, with the email in this submission_metadata.json",
    )
    parser.add_argument(
        "--no-bubblewrap",
        action="store_true",
        help="in a disposable container: run student code as another user instead; needs root",
    )
    parser.add_argument(
        "--runs", type=int, default=200, metavar="N", help="random runs per stage (default: 200, as in `examiner`)"
    )
    parser.add_argument(
        "--seconds",
        type=int,
        default=1200,
        metavar="N",
        help="the timeout for each student's Raft, and for their challenges (default: 1200)",
    )
    parser.add_argument(
        "--jobs",
        type=int,
        default=os.cpu_count() or 1,
        metavar="N",
        help="submissions to grade at a time in bubblewrap (default: one per CPU)",
    )
    parser.add_argument(
        "--tools",
        type=os.path.realpath,
        action="append",
        default=[],
        metavar="DIR",
        help="a compiler's installation directory, which has `bin`",
    )
    parser.add_argument(
        "--page",
        type=Path,
        default=scoring.CHECKOUT / "Visualizer/Pictures/cluster.html",
        help="the cluster.html that the class used",
    )


def print_class_summary(rows: list[Row], out: Path) -> None:
    """Prints which Raft rules the class broke most often, and how many rows need the teacher's attention."""
    broken_rules = [row.cells().get(scoring.BROKEN_RULE_COLUMN) for row in rows]
    rule_counts = collections.Counter(rule for rule in broken_rules if rule)
    for rule, count in rule_counts.most_common():
        print(f"{count:5} broke {rule}")
    with_problems = [row for row in rows if row.problems]
    print(f"\nWrote {out / 'results.csv'}. Rows with a problem: {len(with_problems)} of {len(rows)}.")


def main(options: argparse.Namespace) -> int:
    # Exiting from the handler would only unwind the main thread, and leave student code running.
    for number in signal.SIGINT, signal.SIGTERM, signal.SIGHUP:
        if signal.getsignal(number) != signal.SIG_IGN:  # Respect nohup.
            signal.signal(number, lambda *_: sandbox.interrupted.set())
    try:
        check_options(options)
        students = find_students(options)
        grader = Grader(options)
        os.umask(0o077)  # Grades are private, and without bubblewrap only file permissions protect them.
        options.out.mkdir(parents=True, exist_ok=True)
    except (ValueError, OSError, RuntimeError) as error:  # A symlink loop is a RuntimeError.
        sys.exit(f"labs: nothing was graded: {str(error).rstrip('.')}.")
    print(grader.versions, flush=True)
    rows = grader.grade_all(students)
    report.write_table(rows, grader.versions, options.out)
    if is_single(options) and rows[0].results:
        # With instant scores, a student could solve a recovery assignment by guessing and resubmitting.
        visibility = "after_published" if has_recovery(options) else "visible"
        report.write_gradescope(rows[0], grader.versions, options.out, visibility)
    print_class_summary(rows, options.out)
    return 0 if all(row.results for row in rows) else 1
