"""workloads.py: generates the random scripts that a source lab plays after its fixed ones.

A workload is a function that takes a random generator and returns a list of steps. Its docstring is the promise that it
tests. A step is one or more script lines, and correct code must still pass if any steps are deleted, because that's how
scripts.py shrinks a failure.

So how do we know the right results? In one of three ways:

    the simulator    checks Raft's invariants, durability and linearizable reads after every turn
    the model        predicts each response and watch event (Checks/MemberModel.swift)
    the step         sets up its own state, and has the expected result after `=>`

The workloads here are shared. Those that only suit one lab are in its exercise file.
"""

from __future__ import annotations

import functools
from collections.abc import Callable, Iterable
from random import Random

Workload = Callable[[Random], list[str]]


def cases(case: Callable[[Random], Iterable[str]], count: int) -> Workload:
    """Turns a generator of one self-contained case into a workload.

    The shortest cases go first, so a student sees the simplest failure.
    """

    @functools.wraps(case)
    def workload(random: Random) -> list[str]:
        return sorted(filter(None, ("\n".join(case(random)) for _ in range(count))), key=len)

    return workload


def labeled(**values: list[int] | int) -> str:
    """For example, `log 1 1 2 compacted 1`. Empty lists and bare zeros are left out."""
    return " ".join(
        f"{name} {' '.join(map(str, value)) if isinstance(value, list) else value}"
        for name, value in values.items()
        if value
    )


# ---- A cluster


def chaos(random: Random) -> list[str]:
    """The cluster passes the project's own fault simulator, which also covers snapshots, leases and membership
    changes."""
    return [f"chaos {random.randrange(1000)} 60"]


def cluster_faults(random: Random) -> list[str]:
    """Through crashes, partitions and slow disks, the cluster commits only durable entries and never serves a stale
    read."""
    names = [f"n{number + 1}" for number in range(random.choice([1, 2, 3, 3, 4, 5]))]
    steps = [
        f"option checkquorum {random.choice(['on', 'off', 'off'])}",
        "option prevote off",
        f"members {' '.join(names)}",
        "elect n1; run 20",
    ]
    leader = "n1"
    for value in range(1, 25):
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
        steps += random.choice(faults) if random.random() < 0.5 else []
        steps += [
            f"put {random.choice([leader, name])} x={value}",
            f"run {random.choice([0, 1, 3, 20, 20, 60])}",
            f"read {name} x",
        ]
    return [*steps, "heal", "run 300"]


# ---- A single member


def key_history(random: Random) -> tuple[dict[tuple[int, int], str], tuple[int, int]]:
    """Returns one key's changes, such as {(4, 1): "del 4.1"}, and a revision and sub revision somewhere among them."""
    count = random.choice([1, 2, 3, 3, 4, 4, 5, 8, 30])
    revisions = [(main, sub) for main in range(2, count + 4) for sub in range(3)]
    changes = {}
    kind = "del"
    for main, sub in sorted(random.sample(revisions, count)):
        kind = "put" if kind == "del" else random.choice(["put", "put", "del"])
        changes[main, sub] = f"{kind} {main}.{sub}"
    return changes, random.choice(revisions)


def key_compaction(random: Random) -> Iterable[str]:
    """After a compaction, the index only has the changes that a read or a watcher can still ask for."""
    changes, (target, _) = key_history(random)

    # Everything after the target survives. So does the newest change up to it, unless that's a deletion from before the
    # target.
    newest = max((revision for revision in changes if revision[0] <= target), default=None)
    kept = [
        change
        for (main, sub), change in changes.items()
        if main > target or ((main, sub) == newest and (main == target or "put" in change))
    ]
    yield f"cut at {target} in {' '.join(changes.values())} => {', '.join(kept) or 'nothing'}"


def write(random: Random, value: int) -> str:
    key, other = random.sample("abc", 2)
    return random.choice(
        [f"put {key} {value}"] * 3 + [f"del {key}"] * 2 + [f"txn if k yes then del {key}, put {other} {value}"]
    )


def branch(random: Random, value: int, revision: int) -> str:
    """One branch of a transaction. It writes each key at most once, as etcd requires."""
    operations = []
    for key in random.sample("abcde", random.randint(1, 5)):
        # `store_requests` grants lease 7 but not lease 8. Repeating a choice makes it more likely.
        lease = random.choice(["", "", "", " 7", " 7", " 8"])
        read = f"get {random.choice('abc')}{random.choice(['', '', f' {max(1, revision + random.randint(-3, 2))}'])}"
        operation = random.choice(
            [
                f"put {key} {value}{lease}",
                f"put {key} {value}{' same' * (lease == ' 8')}",
                f"keep {key}{lease}",
                f"del {key}",
                read,
                read,
            ]
        )
        operations.append("nested " * random.choice([0, 0, 0, 1, 1, 3]) + operation)
    return ", ".join(operations)


def store_requests(random: Random) -> list[str]:
    """Any mix of writes, transactions, old reads and compactions has the same results as in a simple model of the
    store."""
    steps = ["model", random.choice(["restart", "restart short-turns"]), "put k yes", "grant 7 600"]
    for value in range(1, 21):
        revision = 2 + value  # Only an estimate, since not every request changes something.
        steps.append(write(random, value))
        condition = random.choice(["yes", "no"])
        success = branch(random, value, revision)
        failure = branch(random, value, revision)
        steps.append(f"txn if k {condition} then {success} else {failure}")
        steps.append(f"get {random.choice('abc')} {random.randint(max(1, revision - 6), revision + 2)}")
        if random.random() < 0.25:
            steps += [f"compact {random.randint(max(2, revision - 3), revision + 2)}", "wait 300; history"]
    return steps


def watches(random: Random) -> list[str]:
    """Every watcher gets each of its events once, in order and ahead of any progress notification, unless they've been
    compacted."""
    steps = [
        "model",
        random.choice(["restart slow-client", "restart short-turns", "restart slow-client short-turns"]),
        "put k yes",
    ]
    for value in range(1, 21):
        stream = random.choice([1, 1, 2])
        revision = random.randint(max(1, value - 6), value + 3)
        watch = f"watch {random.choice('aab*')} {random.choice([0, revision, revision])} {stream}"
        steps.append(write(random, value))
        steps += random.choices(
            [
                watch,
                f"{watch}; {'turn; ' * (value % 3)}progress {stream}",
                f"{watch}; {write(random, value)}",
                f"progress {stream}",
                f"drain {stream}",
                "settle",
                f"cancel {random.randint(1, 6)}",
                f"compact {revision}",
            ],
            weights=[2, 2, 1, 3, 5, 2, 1, 1],
            k=2,
        )
    steps[1] += random.choice(["", " large-revisions"])
    return [*steps, "settle"]


def progress_requests(random: Random) -> list[str]:
    """A progress request is answered if the stream has watchers, and all of them have started and caught up."""
    revision = random.randint(3, 4)
    starts = random.choices([0, 2, revision, revision + 1, revision + 2], k=random.randint(1, 3))

    # Watchers are numbered from 1. A number past the last one means that none is canceled.
    canceled = random.randint(1, len(starts) + 2)
    left = [start for watcher, start in enumerate(starts, 1) if watcher != canceled]
    lines = [
        "restart slow-client",
        "put k 2",
        *(f"watch k {start}" for start in starts),
        *(f"put k {value + 1}" for value in range(2, revision)),
        *[f"cancel {canceled}"] * (canceled <= len(starts)),
        "settle",
        *random.choice([[], ["watch k 2 2"]]),  # A slow client on another stream makes no difference.
        f"progress => {f'progress {revision}' if left and max(left) <= revision else 'nothing'}",
    ]
    return ["\n".join(lines)]
