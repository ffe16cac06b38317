"""Leases and fencing: a lock's lease can expire during a pause, so the write itself has to check the lock.

The check runs the student's script four times:

1. The script waits for the lock, then holds it to the end.
2. The lease expires during the script's pause, and another worker deposits 100.
3. The lease expires between the script's last read and its write, and another worker deposits 100.
4. The lease expires at that same point, but there's no other worker.
"""

import shlex
import time
from dataclasses import dataclass
from pathlib import Path

import engine
from engine import Mistake, events

HINTS = [
    "A lock is a key attached to a lease, and ETCD_LOCK_KEY holds its name. When the lease expires, etcd deletes the "
    "key, but it has no way to stop your script.",
    "If you check the lock and then write, the lease can expire in between. Use a transaction to do both atomically. "
    "`etcdctl txn --help` has an example. Each of the transaction's three sections must end with a blank line.",
    'The comparison `version("KEY") > "0"` is true if the key exists. `etcdctl txn` prints SUCCESS or FAILURE, but '
    "exits with 0 either way.",
]
SLOW = """#!/bin/sh
# Simulates a slow call to another service, which can outlast the lock's lease. With EXPIRE=1, the lease
# expires, and another worker takes over and deposits 100. With EXPIRE=alone, there is no other worker.
[ "$EXPIRE" ] || exit 0
lease=$(etcdctl get "$ETCD_LOCK_KEY" -w fields | sed -n 's/^"Lease" : //p')
etcdctl lease revoke "$(printf %x "$lease")"
[ "$EXPIRE" = alone ] || etcdctl put /balance $(($(etcdctl get --print-value-only /balance) + 100))
"""
DEPOSIT = """#!/bin/bash
# deposit AMOUNT: adds money to the account. `etcdctl lock` runs it while it holds the lock.
balance=$(etcdctl get --print-value-only /balance)
./slow
etcdctl put /balance $((balance + $1))
"""
# A wrapper around etcdctl that expires the lease immediately before the first write.
LATE = """#!/bin/sh
case " $* " in *" put "*|*" txn "*)
    if [ ! -e .lab/expired ]; then touch .lab/expired; EXPIRE=$LATE ./slow >/dev/null; fi;;
esac
exec {program} "$@"
"""
# Holds the lock until the student's script is waiting for it. The script then starts some time after its lock key was
# created, as it would with several workers.
QUEUE = """#!/bin/sh
etcdctl lock account .lab/observed "$1" &
until [ "$(etcdctl get account/ --prefix --keys-only | grep -c .)" -ge 2 ]; do sleep 0.05; done
"""
# Runs the student's script and saves its exit status for the check.
OBSERVED = """#!/bin/sh
./deposit "$@"
echo $? >.lab/status
"""
TEST_BALANCE = 1000
#: What the other worker deposits in SLOW.
OTHER_DEPOSIT = 100

# Diagram steps that several mistakes share.
LOCK_ACQUIRED = events.written("account/").with_remark("`deposit` has the lock")
LEASE_EXPIRED = events.deleted("account/").with_remark("its lease expires")
OVERWRITTEN = [
    events.written("/balance").with_remark("another worker deposits 100"),
    events.written("/balance").with_remark("your script overwrites that"),
    events.read("/balance").with_remark("from `labs check`"),
]


@dataclass
class DepositResult:
    change: int  # How much the balance grew, including any deposit by the other worker.
    succeeded: bool  # Whether the student's script exited with 0.
    output: str


def start(lab, rng):
    lab.values.update(balance=rng.randrange(2, 90) * 10, amount=rng.randrange(11, 99))
    lab.create_members(["n1"])
    lab.etcdctl("put", "/balance", str(lab.values["balance"]))
    lab.write("slow", SLOW, executable=True)
    lab.write("deposit", DEPOSIT, executable=True)
    lab.write(".lab/late/etcdctl", LATE.format(program=shlex.quote(engine.program("etcdctl"))), executable=True)
    lab.write(".lab/observed", OBSERVED, executable=True)
    lab.write(".lab/queue", QUEUE, executable=True)
    lab.write(
        "answers.txt", "# The balance after the deposit with EXPIRE=1, before you change the script\nprediction:\n"
    )


def read_balance(lab):
    return lab.etcdctl("get", "--print-value-only", "/balance").strip()


def deposit(lab, *variables, script="observed"):
    """Runs the student's script under the lock, through a script in .lab. `variables` have the form NAME=value."""
    # Start from a known balance, and put the student's own balance back afterward.
    before = read_balance(lab)
    lab.etcdctl("put", "/balance", str(TEST_BALANCE))
    lab.write(".lab/status", "")
    lab.since = time.time()
    command = [lab.path(f".lab/{script}"), str(lab.values["amount"])]
    result = lab.run("env", *variables, "etcdctl", "lock", "account", *command)
    after = read_balance(lab)
    lab.etcdctl("put", "/balance", before)
    if not after.isdecimal():
        raise Mistake(
            "deposit does not work",
            f"After `deposit {lab.values['amount']}`, the balance was `{after}`, which is not a number.",
        )
    exit_status = lab.read(".lab/status").strip()
    return DepositResult(change=int(after) - TEST_BALANCE, succeeded=exit_status == "0", output=result.output.strip())


def deposit_late(lab, with_other_worker):
    """Expires the lease immediately before the script writes. Returns the balance change."""
    Path(lab.path(".lab/expired")).unlink(missing_ok=True)
    path_with_wrapper = f"{lab.path('.lab/late')}:{lab.environment()['PATH']}"
    expire = "1" if with_other_worker else "alone"
    return deposit(lab, f"PATH={path_with_wrapper}", f"LATE={expire}").change


def check(lab):
    amount = lab.values["amount"]
    prediction = lab.answer("prediction")
    lab.check_responds("n1")
    check_without_expiry(lab, amount)
    check_expiry_during_pause(lab, amount)
    check_expiry_before_write(lab)
    check_expiry_without_other_worker(lab)
    return f"""No deposit is lost, even if the lease expires at the last moment. You predicted {prediction}. The
        original script left a balance of {lab.values["balance"] + amount}, because it overwrote the other worker's 100.
        Now the write itself checks the lock and fails if the worker has lost it, a technique called fencing."""


def check_without_expiry(lab, amount):
    """Run 1: the lease never expires, so the deposit must succeed."""
    result = deposit(lab, script="queue")
    if result.change != amount or not result.succeeded:
        outcome = "success" if result.succeeded else "an error"
        raise Mistake(
            "deposit does not work",
            f"""Your script waited for the lock and held it to the end, but `deposit {amount}` changed the balance by
            {result.change} and reported {outcome}. If you're using a transaction, check that its comparison is true
            while the lock exists. The output was: {result.output[:500] or "empty"}""",
            [
                LOCK_ACQUIRED,
                events.any_of(events.request("txn"), events.request("put", "/balance")).with_remark("from your script"),
                events.deleted("account/").with_remark("it releases the lock"),
            ],
        )


def check_expiry_during_pause(lab, amount):
    """Run 2: the lease expires during the pause, so only the other worker's deposit may arrive."""
    result = deposit(lab, "EXPIRE=1")
    change = result.change
    if change == amount and "slow" not in lab.read("deposit"):
        raise Mistake(
            "the pause was removed",
            """Your script no longer runs ./slow. That makes it faster, but any process can stall long enough for its
            lease to expire, for example when it's suspended, waits for a slow disk or retries a request. Put ./slow
            back and make the write after it safe.""",
            [
                LOCK_ACQUIRED,
                events.written("/balance").with_remark("no pause, so the lease did not expire this time"),
                events.deleted("account/").with_remark("it releases the lock"),
            ],
        )
    if change == OTHER_DEPOSIT + amount:
        raise Mistake(
            "balance read again without the lock",
            f"""The lease expired during ./slow, and another worker deposited 100. Your script read the new balance, so
            nothing was lost this time, but it deposited {amount} without holding the lock. If another worker writes
            between your read and your write, its deposit will be lost.""",
            [
                LOCK_ACQUIRED,
                LEASE_EXPIRED,
                events.written("/balance").with_remark("another worker deposits 100"),
                events.read("/balance").with_remark("your script reads this"),
                events.written("/balance").with_remark("and writes without the lock"),
                events.read("/balance").with_remark("from `labs check`"),
            ],
        )
    if change != OTHER_DEPOSIT:
        raise Mistake(
            "write without the lock",
            f"""The lease expired during ./slow, and another worker deposited 100. Your script then wrote a value based
            on its stale read, so the balance changed by {change} instead of 100. A longer lease would only make this
            less likely.""",
            [LOCK_ACQUIRED, LEASE_EXPIRED, *OVERWRITTEN],
        )
    if result.succeeded:
        raise Mistake(
            "refused deposit reported as success",
            """The balance is correct, but your script exited with 0 without depositing anything. `etcdctl txn` exits
            with 0 even when it prints FAILURE. Exit with 1 in that case, so the caller knows to retry.""",
            [
                LOCK_ACQUIRED,
                LEASE_EXPIRED,
                events.request("txn").with_remark("FAILURE, because the lock does not exist"),
                events.read("/balance").with_remark("from `labs check`"),
            ],
        )


def check_expiry_before_write(lab):
    """Run 3: a last-moment expiry catches a script that checks the lock in a separate request."""
    change = deposit_late(lab, with_other_worker=True)
    if change != OTHER_DEPOSIT:
        raise Mistake(
            "lock checked before the write",
            f"""The lease expired after your script checked the lock but before it wrote, so the balance changed by
            {change} instead of 100. The check and the write must be in the same transaction.""",
            [
                LOCK_ACQUIRED,
                events.read("account/").with_remark("your script checks the lock"),
                LEASE_EXPIRED,
                *OVERWRITTEN,
            ],
        )


def check_expiry_without_other_worker(lab):
    """Run 4: with no other worker, a script that only compares the balance would still write."""
    if deposit_late(lab, with_other_worker=False) != 0:
        raise Mistake(
            "another key compared instead of the lock",
            """The lease expired before your script wrote, and this time no one else made a deposit. Your script had
            lost the lock but wrote anyway. Comparing /balance detects other deposits, but not a lost lock, and the next
            holder may be relying on the lock to protect other keys too. Compare the key in ETCD_LOCK_KEY in the same
            transaction.""",
            [
                LOCK_ACQUIRED,
                LEASE_EXPIRED,
                events.written("/balance").with_remark("your script writes without the lock"),
                events.read("/balance").with_remark("from `labs check`"),
            ],
        )


LAB = engine.LocalLab(HINTS, start, check)
