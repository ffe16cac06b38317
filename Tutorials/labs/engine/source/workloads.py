"""workloads.py: generates the random scripts that a source lab plays after its fixed ones.

A workload is a function that takes a random generator and returns a list of steps. Its docstring is the promise that it
tests. A step is one or more script lines, and correct code must still pass if any steps are deleted, because that's how
scripts.py shrinks a failure.

So how do we know the right results? In one of three ways:

    the simulator    checks Raft's invariants, durability and linearizable reads after every turn
    the model        predicts each response and watch event (Checks/MemberModel.swift)
    the step         sets up its own state, and has the expected result after `=>`

The workloads here are shared. Those that only suit one lab are in its exercise file. Wherever a list of choices
repeats an item, that's to make it more likely.
"""

from __future__ import annotations

import functools
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from random import Random

Workload = Callable[[Random], list[str]]

#: How many rounds of requests a script has. Each round writes its number as the value.
CLUSTER_ROUNDS = 24
MEMBER_ROUNDS = 20
GRANTED_LEASE = 7
MISSING_LEASE = 8


def cases(case: Callable[[Random], Iterable[str]], count: int) -> Workload:
    """Turns a generator of one self-contained case into a workload.

    The shortest cases go first, so a student sees the simplest failure.
    """

    @functools.wraps(case)
    def workload(random: Random) -> list[str]:
        steps = ["\n".join(case(random)) for _ in range(count)]
        return sorted((step for step in steps if step), key=len)  # A generator skips a case by yielding nothing.

    return workload


def labeled(**values: list[int] | int) -> str:
    """For example, `log 1 1 2 compacted 1`. Empty lists and bare zeros are left out."""
    words = []
    for label, value in values.items():
        if value:
            numbers = value if isinstance(value, list) else [value]
            words += [label, *map(str, numbers)]
    return " ".join(words)


# ---- A cluster


def member_names(count: int) -> list[str]:
    return [f"n{number}" for number in range(1, count + 1)]


def chaos(random: Random) -> list[str]:
    """The cluster passes the project's own fault simulator, which also covers snapshots, leases and membership
    changes."""
    return [f"chaos {random.randrange(1000)} 60"]


def cluster_faults(random: Random) -> list[str]:
    """Through crashes, partitions and slow disks, the cluster commits only durable entries and never serves a stale
    read."""
    names = member_names(random.choice([1, 2, 3, 3, 4, 5]))
    steps = [
        f"option checkquorum {random.choice(['on', 'off', 'off'])}",
        "option prevote off",
        f"members {' '.join(names)}",
        "elect n1; run 20",
    ]
    leader = "n1"
    for value in range(1, CLUSTER_ROUNDS + 1):
        name = random.choice([leader, random.choice(names)])
        others = [other for other in names if other != name]
        faults = [
            [f"crash {name}; restart {name}"],
            [f"disk {name} slow {random.choice([5, 40])}"],
            [f"disk {name} normal"],
            [f"campaign {name}"],
        ]

        # Sometimes try to change the leader instead, with or without a partition. `leader` is only our guess.
        if others and random.random() < 0.25:
            leader = random.choice(others)
            faults = [
                ["heal", f"partition {name} | {' '.join(others)}", f"campaign {leader}; run 60"],
                ["heal", f"campaign {leader}; run 60"],
            ]
        if random.random() < 0.5:
            steps += random.choice(faults)

        # Write, and then read from the member that the fault may have left behind.
        steps += [
            f"put {random.choice([leader, name])} x={value}",
            f"run {random.choice([0, 1, 3, 20, 20, 60])}",
            f"read {name} x",
        ]
    return [*steps, "heal", "run 300"]


# ---- A single member


@dataclass(frozen=True, order=True)
class Revision:
    main: int
    #: Orders the changes within one transaction.
    sub: int


@dataclass
class Change:
    revision: Revision
    is_put: bool

    def __str__(self) -> str:
        """The change as a script writes it, such as `del 4.1`."""
        operation = "put" if self.is_put else "del"
        return f"{operation} {self.revision.main}.{self.revision.sub}"


@dataclass
class KeyHistory:
    #: Oldest first.
    changes: list[Change]
    #: A revision somewhere among the changes, to read or compact at.
    target: Revision

    def __str__(self) -> str:
        return " ".join(map(str, self.changes))


def key_history(random: Random) -> KeyHistory:
    count = random.choice([1, 2, 3, 3, 4, 4, 5, 8, 30])
    revisions = [Revision(main, sub) for main in range(2, count + 4) for sub in range(3)]
    changes: list[Change] = []
    for revision in sorted(random.sample(revisions, count)):
        # Only a key that exists can be deleted.
        exists = bool(changes) and changes[-1].is_put
        is_put = random.choice([True, True, False]) if exists else True
        changes.append(Change(revision, is_put))
    return KeyHistory(changes, target=random.choice(revisions))


def key_compaction(random: Random) -> Iterable[str]:
    """After a compaction, the index only has the changes that a read or a watcher can still ask for."""
    history = key_history(random)
    target = history.target.main

    # Everything after the target survives.
    kept = [change for change in history.changes if change.revision.main > target]

    # So does the newest change up to it, unless that's a deletion from before the target.
    older = [change for change in history.changes if change.revision.main <= target]
    if older and (older[-1].is_put or older[-1].revision.main == target):
        kept.insert(0, older[-1])

    expected = ", ".join(map(str, kept)) or "nothing"
    yield f"cut at {target} in {history} => {expected}"


def write(random: Random, value: int) -> str:
    """A put, a deletion, or a transaction that does both in one revision."""
    key, other = random.sample("abc", 2)
    put = f"put {key} {value}"
    delete = f"del {key}"
    transaction = f"txn if k yes then del {key}, put {other} {value}"
    return random.choice([put, put, put, delete, delete, transaction])


def read(random: Random, revision: int) -> str:
    """A get, sometimes at a past or future revision near the given one."""
    key = random.choice("abc")
    nearby_revision = max(1, revision + random.randint(-3, 2))
    return random.choice([f"get {key}", f"get {key}", f"get {key} {nearby_revision}"])


def operation(random: Random, key: str, value: int, revision: int) -> str:
    """One operation of a transaction. Some are invalid, which must make the whole transaction fail."""
    lease = random.choice([None, None, None, GRANTED_LEASE, GRANTED_LEASE, MISSING_LEASE])
    with_lease = f" {lease}" if lease else ""
    keeping_lease = " same" if lease == MISSING_LEASE else ""
    put = f"put {key} {value}"
    get = read(random, revision)
    return random.choice([put + with_lease, put + keeping_lease, f"keep {key}{with_lease}", f"del {key}", get, get])


def branch(random: Random, value: int, revision: int) -> str:
    """One branch of a transaction. It writes each key at most once, as etcd requires."""
    operations = []
    for key in random.sample("abcde", random.randint(1, 5)):
        innermost = operation(random, key, value, revision)
        depth = random.choice([0, 0, 0, 1, 1, 3])
        operations.append("nested " * depth + innermost)
    return ", ".join(operations)


def store_requests(random: Random) -> list[str]:
    """Any mix of writes, transactions, old reads and compactions has the same results as in a simple model of the
    store."""
    steps = ["model", random.choice(["restart", "restart short-turns"]), "put k yes", f"grant {GRANTED_LEASE} 600"]
    for value in range(1, MEMBER_ROUNDS + 1):
        revision = 2 + value  # Only an estimate, since not every request changes something.
        steps.append(write(random, value))
        condition = random.choice(["yes", "no"])
        success = branch(random, value, revision)
        failure = branch(random, value, revision)
        steps.append(f"txn if k {condition} then {success} else {failure}")

        # Read and compact near the current revision, so that some attempts are too old or in the future.
        steps.append(f"get {random.choice('abc')} {random.randint(max(1, revision - 6), revision + 2)}")
        if random.random() < 0.25:
            steps += [f"compact {random.randint(max(2, revision - 3), revision + 2)}", "wait 300; history"]
    return steps


def watches(random: Random) -> list[str]:
    """Every watcher gets each of its events once, in order and ahead of any progress notification, unless they've been
    compacted."""
    limits = random.choice(["slow-client", "short-turns", "slow-client short-turns"])
    steps = []
    for value in range(1, MEMBER_ROUNDS + 1):
        steps += watch_round(random, value)
    limits += random.choice(["", " large-revisions"])
    return ["model", f"restart {limits}", "put k yes", *steps, "settle"]


def watch_round(random: Random, value: int) -> list[str]:
    """A write, followed by two steps that affect watchers."""
    stream = random.choice([1, 1, 2])
    revision = random.randint(max(1, value - 6), value + 3)
    key = random.choice("aab*")
    start_revision = random.choice([0, revision, revision])
    watch = f"watch {key} {start_revision} {stream}"
    first_write = write(random, value)

    # Commands on one line race with each other, so a progress request or a write can arrive during the catch-up.
    delay = "turn; " * (value % 3)
    weights = {
        watch: 2,
        f"{watch}; {delay}progress {stream}": 2,
        f"{watch}; {write(random, value)}": 1,
        f"progress {stream}": 3,
        f"drain {stream}": 5,
        "settle": 2,
        f"cancel {random.randint(1, 6)}": 1,
        f"compact {revision}": 1,
    }
    return [first_write, *random.choices(list(weights), list(weights.values()), k=2)]


def progress_requests(random: Random) -> list[str]:
    """A progress request is answered if the stream has watchers, and all of them have started and caught up."""
    revision = random.randint(3, 4)
    starts = random.choices([0, 2, revision, revision + 1, revision + 2], k=random.randint(1, 3))

    # Create the watchers at revision 2, and then bring the store up to `revision`.
    lines = ["restart slow-client", "put k 2"]
    lines += [f"watch k {start}" for start in starts]
    lines += [f"put k {value}" for value in range(3, revision + 1)]

    # Watchers are numbered from 1. A number past the last one means that none is canceled.
    canceled = random.randint(1, len(starts) + 2)
    if canceled <= len(starts):
        lines.append(f"cancel {canceled}")
        del starts[canceled - 1]
    lines.append("settle")

    # A slow client on another stream makes no difference.
    if random.choice([False, True]):
        lines.append("watch k 2 2")

    expected = f"progress {revision}" if starts and max(starts) <= revision else "nothing"
    lines.append(f"progress => {expected}")
    return ["\n".join(lines)]
