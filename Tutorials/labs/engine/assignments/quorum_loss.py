"""quorum_loss.py: the graded version of the lost-quorum lab.

The student has to work out which copy of the data to recover from. `etcdutl recover` can tell them, which is why
grading.md suggests a low weight.

One of the supplied databases necessarily has all the accounts, so they alone don't show a repair. The ticket does: a
cluster without quorum can serve a snapshot, but it can't accept a write.
"""

import itertools
import os
import shutil
import signal
from typing import NamedTuple

import engine
from engine.assignments.scenario import FLAGS, Choices, Goal, Scenario, Writes, deletions, write

MEMBERS = ["n1", "n2", "n3", "n4", "n5"]

# What happens to each original account depends on its index. The ranges don't overlap, so every key belongs to exactly
# one goal.
UPDATED_IN_SECOND_BATCH = slice(0, 3)
DELETED_IN_SECOND_BATCH = slice(3, 6)
UPDATED_IN_THIRD_BATCH = slice(6, 9)
DELETED_IN_THIRD_BATCH = slice(9, 13)
UNCHANGED = slice(13, None)


class History(NamedTuple):
    """One cluster's transactions, in three batches."""

    before_backup: list[Writes]
    after_backup: list[Writes]
    before_outage: list[Writes]


class QuorumLoss(Scenario):
    prefix = "/accounts/"

    def __init__(self, choose: Choices) -> None:
        def accounts(count: int) -> list[str]:
            return [self.prefix + choose.token() for _ in range(count)]

        def balances(keys: list[str]) -> Writes:
            return {key: f"{choose.number(10, 5000)}-EUR-{choose.token()}" for key in keys}

        def batch(updated: list[str], deleted: list[str]) -> Writes:
            opened = accounts(choose.number(2, 6))
            return balances(updated + opened) | deletions(deleted)

        def transactions(final: Writes, length: int) -> list[Writes]:
            """Returns `length` transactions whose combined effect is `final`."""
            keys = itertools.islice(itertools.cycle(final), length - 1)
            return [*(balances([key]) for key in keys), final]

        def with_other_balances(writes: Writes) -> Writes:
            return writes | balances([key for key, value in writes.items() if value])

        self.ticket = choose.token()
        self.members = choose.shuffled(MEMBERS)

        # The surviving disks: an up-to-date member's, a stale member's, and one from an unrelated staging cluster.
        self.disks = [f"disk-{choose.token()}" for _ in range(3)]

        # Plan three batches of writes. The first opens accounts. The other two each update, open and delete a few.
        old = accounts(choose.number(24, 32))
        first = balances(old)
        second = batch(old[UPDATED_IN_SECOND_BATCH], old[DELETED_IN_SECOND_BATCH])
        third = batch(old[UPDATED_IN_THIRD_BATCH], old[DELETED_IN_THIRD_BATCH])

        # Vary the disks' revisions, or one student could tell the class which to pick.
        production_length, staging_length = choose.shuffled(list(range(1, 7)))[:2]
        self.production = History(
            transactions(first, choose.number(8, 28)),
            transactions(second, choose.number(1, 6)),
            transactions(third, production_length),
        )
        self.before_backup = self.production.before_backup

        # Staging mirrors the first two batches, and draws its own third batch in the same way. By any measure of size,
        # its disk is then as likely to be ahead of the right one as behind it, and no further from the stale one.
        self.staging = History(
            [with_other_balances(writes) for writes in self.production.before_backup],
            [with_other_balances(writes) for writes in self.production.after_backup],
            transactions(batch(old[UPDATED_IN_THIRD_BATCH], old[DELETED_IN_THIRD_BATCH]), staging_length),
        )

        self.goals = [
            Goal(
                "Older accounts",
                20,
                {key: first[key] for key in old[UNCHANGED]},
                "Check which cluster your data came from.",
            ),
            Goal("Changes after the backup", 30, second, "A backup has nothing that was written after it."),
            Goal(
                "The last changes before the outage",
                50,
                third,
                "A write commits without reaching every member. Compare your sources.",
            ),
        ]

    def build(self, lab: engine.Lab) -> list[str]:
        current, stale = self.members[:2]
        current_disk, stale_disk, staging_disk = self.disks

        # The decoy goes through the same incident, so that its Raft term and WAL don't stand out either.
        lab.create_members(MEMBERS, token=staging_disk, flags=FLAGS)
        self.play(lab, self.staging, backup="staging.db")
        self.destroy_cluster_except(lab, {current: staging_disk})

        lab.create_members(MEMBERS, token=current_disk, flags=FLAGS)
        cluster = lab.cluster_id(current)
        lab.values.update(ticket=self.ticket, cluster_id=cluster, cluster_hex=f"{cluster:x}")
        self.play(lab, self.production, backup="backup.db")
        self.destroy_cluster_except(lab, {current: current_disk, stale: stale_disk})
        return ["backup.db", *self.disks]

    def play(self, lab: engine.Lab, history: History, backup: str) -> None:
        """The backup gets one batch, the stale member two, and the current member all three."""
        current, stale = self.members[:2]
        for writes in history.before_backup:
            write(lab, current, writes)
        lab.etcdctl("snapshot", "save", backup, member=current)
        for writes in history.after_backup:
            write(lab, stale, writes)
        lab.stop_program(stale)
        engine.wait_for(lambda: lab.is_healthy(current), "the cluster has a leader")
        for writes in history.before_outage:
            write(lab, current, writes)

    def destroy_cluster_except(self, lab: engine.Lab, disks: dict[str, str]) -> None:
        """Destroys the cluster, except for these members' data directories."""
        for member, disk in disks.items():
            lab.stop_program(member)
            os.rename(lab.path(f"{member}.etcd"), lab.path(disk))
        for member in set(MEMBERS) - set(disks):
            lab.stop_program(member, signal.SIGKILL)
            shutil.rmtree(lab.path(f"{member}.etcd"))
