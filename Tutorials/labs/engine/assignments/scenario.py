"""scenario.py: what all assignments have in common.

A scenario's constructor plans one student's incident from HMAC(seed, assignment, student), without any I/O. `build`
plays that plan on real servers, and `goals` says what a recovered cluster contains. Changing a constructor changes the
answers to archives that students already have.
"""

import abc
import hmac
import itertools
import json
from typing import NamedTuple, Optional, TypeVar

import engine

#: Keys and their values. None means that the key is deleted.
Writes = dict[str, Optional[str]]
#: Go etcd 3.6 refuses a data directory from 3.7, and 3.7 can't apply the v2 entries in a WAL from 3.5.
FLAGS = ["--cluster-version=3.6"]
TOKEN_DIGITS = 12
Item = TypeVar("Item")


class Goal(NamedTuple):
    name: str
    points: int
    keys: Writes
    advice: str  # the same for all students, so it can't give away anyone's answer
    #: Whether these keys were still correct on a surviving member, so that only the student can have broken them.
    was_intact: bool = True


class Choices:
    """Secret, repeatable choices. We avoid `random` because its algorithms may change between Python versions."""

    def __init__(self, seed: bytes, assignment: str, student: str) -> None:
        self.key = hmac.digest(seed, json.dumps([assignment, student]).encode(), "sha256")
        self.counter = itertools.count()

    def token(self) -> str:
        """Returns the next pseudorandom hex string, which is the HMAC of a counter."""
        message = str(next(self.counter)).encode()
        return hmac.digest(self.key, message, "sha256").hex()[:TOKEN_DIGITS]

    def number(self, low: int, high: int) -> int:
        """Returns a number from `low` to `high`, inclusive."""
        return low + int(self.token(), 16) % (high - low + 1)

    def shuffled(self, items: list[Item]) -> list[Item]:
        return sorted(items, key=lambda _: self.token())


class Scenario(abc.ABC):
    #: Keys under this prefix that no goal mentions count against the last goal.
    prefix: str
    #: The first goal is the recovery itself. The share of it that a student achieves scales the others.
    goals: list[Goal]
    #: The transactions that the supplied backup.db contains.
    before_backup: list[Writes]
    #: If set, the student must write it to /recovered to show that the cluster accepts writes.
    ticket: str = ""

    @abc.abstractmethod
    def build(self, lab: engine.Lab) -> list[str]:
        """Plays the incident and returns the files to hand out. The task page is filled in from `lab.values`."""


def deletions(keys: list[str]) -> Writes:
    return {key: None for key in keys}


def write(lab: engine.Lab, member: str, writes: Writes) -> int:
    """Writes in one transaction and returns its revision.

    The member has applied it by then, so it knows that it is committed.
    """
    requests = "".join(f"del {key}\n" if value is None else f"put {key} {value}\n" for key, value in writes.items())
    # `etcdctl txn` reads three sections that each end with a blank line: comparisons, success and failure requests.
    response = lab.etcdctl("txn", "-w", "json", member=member, text=f"\n{requests}\n\n")
    return json.loads(response)["header"]["revision"]
