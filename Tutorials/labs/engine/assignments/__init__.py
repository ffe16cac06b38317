"""Give each student a broken cluster to recover, as an archive made from your secret seed.

    seed, assignment, student --> Scenario --> build --> the student's archive
                                      |                          |  recovery
                                    goals ---> grade <------ snapshot

Grading plans the same scenario again, so it needs no saved state and no server. See Tutorials/teaching/grading.md.
"""

from __future__ import annotations

import argparse
import os
import re
import subprocess
import sys
import unicodedata
from pathlib import Path
from typing import NamedTuple

import engine
from engine.assignments import archive
from engine.assignments.deleted_orders import DeletedOrders
from engine.assignments.quorum_loss import QuorumLoss
from engine.assignments.scenario import Choices, Goal, Scenario
from engine.assignments.snapshot import Unreadable, Value, current_keys

SCENARIOS = {"quorum-loss": QuorumLoss, "deleted-orders": DeletedOrders}
NAMES = tuple(SCENARIOS)
#: The share of the points that remains if a recovery destroys good data.
DESTRUCTIVE_SHARE = 0.5
#: In 32 random bytes, about 29 of the differences between neighbors are distinct.
MIN_SEED_DIFFERENCES = 18
MAX_SEED_CHARACTERS = 4096
#: Leaves room for an extension within the usual limit of 255 bytes for a file name.
MAX_NAME_BYTES = 200
#: Path separators, the punctuation of a CSV row or an address list, and the marker for invalid UTF-8.
FORBIDDEN_IN_NAME = re.compile(r'[/\\,;<>"\ufffd]')


class Criterion(NamedTuple):
    name: str
    score: int
    max_score: int
    feedback: str


def looks_random(seed: bytes) -> bool:
    # Counting distinct differences between neighbors catches both repetition and sequences such as 00 01 02.
    differences = {(byte - next_byte) % 256 for byte, next_byte in zip(seed, seed[1:])}
    return len(differences) >= MIN_SEED_DIFFERENCES and not seed.isascii()


def read_seed(path: str | os.PathLike[str]) -> bytes:
    """Raises ValueError unless the file has a random-looking seed.

    Students could test guesses offline against their own archive.
    """
    try:
        with open(path, encoding="utf-8-sig", errors="replace") as file:
            text = file.read(MAX_SEED_CHARACTERS).strip()
    except OSError as error:
        raise ValueError(f"can't read the seed file {path}: {error.strerror}.") from None
    seed = bytes.fromhex(text) if re.fullmatch(r"([0-9a-fA-F]{2}){32,}", text) else b""
    if not looks_random(seed):
        raise ValueError(
            f"the seed in {path} is too weak: it must be 32 or more random bytes in hex. "
            "Create one with `openssl rand -hex 32`."
        )
    return seed


def identity(student: str) -> str:
    """File systems and course platforms change the case and the Unicode form of names, so neither may matter."""
    return unicodedata.normalize("NFC", student.strip().lower())


def plan(name: str, seed: bytes, student: str) -> Scenario:
    """Returns a student's scenario, which is always the same for the same arguments."""
    if name not in SCENARIOS:
        raise ValueError(f"there is no assignment {name}. Choose from: {', '.join(NAMES)}.")
    return SCENARIOS[name](Choices(seed, name, identity(student)))


def grade(name: str, seed: bytes, student: str, snapshot: bytes) -> list[Criterion]:
    """Grades any bytes out of 100.

    The criteria are always the same, and their feedback never quotes the snapshot or the answers.
    """
    scenario = plan(name, seed, student)
    if reason := rejection(name, seed, student, snapshot):
        return [Criterion(goal.name, 0, goal.points, reason) for goal in scenario.goals]

    found = current_keys(snapshot)
    unknown = [key for key in found.keys() - known_keys(scenario) if key.startswith(scenario.prefix.encode())]
    return score(scenario.goals, found, len(unknown))


def rejection(name: str, seed: bytes, student: str, snapshot: bytes) -> str | None:
    """Returns why a file can't earn any points, if that says nothing about whether the student's diagnosis is right.

    Students may see this before the deadline, so it must not help them guess.
    """
    scenario = plan(name, seed, student)
    try:
        found = current_keys(snapshot)
    except Unreadable as problem:
        return f"The file can't be graded because {problem}. Save it again with `etcdctl snapshot save {name}.db`."

    # Only give credit for this student's own data, in a cluster that has really been repaired.
    if known_keys(scenario).isdisjoint(found):
        return (
            f"The snapshot has none of the keys assigned to {student}. If you recovered the data in your own archive, "
            "ask your teacher to check the name and the seed used for grading."
        )
    if {key: value.data for key, value in found.items()} == backup_contents(scenario):
        return (
            "This is the data in the backup.db that you were given, unchanged. "
            f"Finish the recovery, and hand in the file from `etcdctl snapshot save {name}.db`."
        )
    written_ticket = found.get(b"/recovered", Value(b"")).data.strip()
    if scenario.ticket and written_ticket != scenario.ticket.encode():
        return "/recovered doesn't hold your ticket, so nothing shows that the cluster accepts writes. See task.md."
    return None


def backup_contents(scenario: Scenario) -> dict[bytes, bytes]:
    final = {key: value for writes in scenario.before_backup for key, value in writes.items()}
    return {key.encode(): value.encode() for key, value in final.items() if value is not None}


def known_keys(scenario: Scenario) -> set[bytes]:
    return {key.encode() for goal in scenario.goals for key in goal.keys}


def matches(value: Value | None, expected: str | None) -> bool:
    """Ignores trailing newlines.

    `etcdctl get --print-value-only | etcdctl put` adds one to every value, which would cost all the points.
    """
    if value is None or expected is None:
        return value is None and expected is None
    return not value.has_lease and value.data.rstrip(b"\n") == expected.encode()


def wrong_keys(goal: Goal, found: dict[bytes, Value]) -> list[bytes]:
    return [key.encode() for key, expected in goal.keys.items() if not matches(found.get(key.encode()), expected)]


def feedback_notes(goal: Goal, found: dict[bytes, Value]) -> list[str]:
    """Returns sentences that describe what's wrong with a goal's keys, without naming any."""
    wrong = wrong_keys(goal, found)
    if wrong:
        notes = [f"Some keys are missing, have the wrong value or should be absent. {goal.advice}"]
    else:
        notes = ["These keys are correct."]

    if any(found[key].has_lease for key in wrong if key in found):
        notes.append("A key attached to a lease doesn't count, because it will be deleted when the lease expires.")
    values = [found[key.encode()] for key in goal.keys if key.encode() in found]
    if any(value.data.endswith(b"\n") for value in values):
        notes.append(
            "Some values end with a newline, probably from a pipe into `etcdctl put`. "
            "We ignore it, but an application might not."
        )
    return notes


def score(goals: list[Goal], found: dict[bytes, Value], unknown: int) -> list[Criterion]:
    """Scales all goals by the first one. Otherwise doing nothing would earn the points for doing no harm."""
    # Counting keys isn't enough, because the many untouched ones would hide the few that were destroyed.
    is_destructive = any(goal.was_intact and wrong_keys(goal, found) for goal in goals)
    remaining_share = DESTRUCTIVE_SHARE if is_destructive else 1

    criteria = []
    recovered_share = 1.0
    for goal in goals:
        # `unknown` counts the keys that the application never wrote. They only lower the last goal's score.
        unknown_count = unknown if goal is goals[-1] else 0
        correct_count = len(goal.keys) - len(wrong_keys(goal, found))
        share = correct_count / (len(goal.keys) + unknown_count)
        points = int(goal.points * share * recovered_share * remaining_share)

        notes = feedback_notes(goal, found)
        if unknown_count:
            notes.append(f"Keys that the application never wrote count against you, and there are {unknown_count}.")
        if recovered_share < 1:
            notes.append(f'The score is scaled by your result for "{goals[0].name}".')
        if is_destructive:
            notes.append("All points are halved, because your recovery lost or changed data that had survived.")
        criteria.append(Criterion(goal.name, points, goal.points, " ".join(notes)))
        if goal is goals[0]:
            recovered_share = share
    return criteria


def is_valid_name(student: str) -> bool:
    return (
        student[0].isalnum()
        and student.isprintable()
        and not FORBIDDEN_IN_NAME.search(student)
        and len(student.encode()) <= MAX_NAME_BYTES
    )


def read_roster(path: Path) -> list[str]:
    """Returns the students, whose names will become file names. Raises ValueError for a line that can't."""
    students: dict[str, str] = {}
    for number, line in enumerate(path.read_text(encoding="utf-8-sig", errors="replace").splitlines(), 1):
        student = unicodedata.normalize("NFC", line.strip())
        if not student or student.startswith("#"):
            continue
        if not is_valid_name(student):
            raise ValueError(
                f"{path}, line {number}: expected a single name or email address in UTF-8, but found {student[:60]!r}."
            )
        if identity(student) in students:
            raise ValueError(f"{path}, line {number}: {student} is listed twice. Give each student a different name.")
        students[identity(student)] = student
    if not students:
        raise ValueError(f"{path} lists no students. Write one name or email address per line.")
    return list(students.values())


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("assignment", choices=NAMES, help="the assignment to hand out")
    parser.add_argument("roster", type=Path, help="a text file with one name or email address per line")
    parser.add_argument("output", type=Path, help="the directory in which to write ASSIGNMENT/STUDENT.tar.gz")
    parser.add_argument(
        "--seed-file", required=True, metavar="FILE", help="your secret seed, made with `openssl rand -hex 32`"
    )


def main(options: argparse.Namespace) -> int:
    name = options.assignment
    try:
        seed = read_seed(options.seed_file)
        students = read_roster(options.roster)
        archive.require_our_etcd()
        (options.output / name).mkdir(mode=0o700, parents=True, exist_ok=True)
        for student in students:
            path = options.output / name / f"{student}.tar.gz"
            path.write_bytes(archive.build(name, student, plan(name, seed, student)))
            print(path, flush=True)
    except (ValueError, subprocess.SubprocessError) as error:
        sys.exit(f"labs: {error}")
    except engine.Mistake as error:
        sys.exit(
            f"labs: couldn't build the cluster for {student}. {error.explanation} It's safe to run this command again."
        )
    print("Send each student only their own archive. Keep the seed: you need it for grading.")
    return 0
