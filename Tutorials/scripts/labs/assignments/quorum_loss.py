"""quorum_loss.py: the graded version of the lost-quorum lab.

The student has to work out which copy of the data to recover from.

One of the supplied databases necessarily has all the accounts, so they alone don't show a repair. The ticket does: a
cluster without quorum can serve a snapshot, but it can't accept a write.
"""

import itertools
import os
import shutil
import signal

import labs
from labs.assignments.scenario import FLAGS, Choices, Goal, Scenario, Writes, deletions, write

MEMBERS = ["n1", "n2", "n3", "n4", "n5"]

# What happens to each original account depends on its index. The ranges don't overlap, so every key belongs to exactly
# one goal.
UPDATED_IN_SECOND_BATCH = slice(0, 3)
DELETED_IN_SECOND_BATCH = slice(3, 6)
UPDATED_IN_THIRD_BATCH = slice(6, 9)
DELETED_IN_THIRD_BATCH = slice(9, 13)
UNCHANGED = slice(13, None)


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

        def history(final: Writes, length: int) -> list[Writes]:
            """Returns `length` transactions whose combined effect is `final`."""
            keys = itertools.islice(itertools.cycle(final), length - 1)
            return [*(balances([key]) for key in keys), final]

        self.ticket = choose.token()
        self.members = choose.shuffled(MEMBERS)

        # The surviving disks: an up-to-date member's, a stale member's, and one from an unrelated staging cluster.
        self.disks = [f"disk-{choose.token()}" for _ in range(3)]

        # Plan three batches of writes. The first opens accounts. The other two each update, open and delete a few.
        old = accounts(choose.number(24, 32))
        first = balances(old)
        second = batch(old[UPDATED_IN_SECOND_BATCH], old[DELETED_IN_SECOND_BATCH])
        third = batch(old[UPDATED_IN_THIRD_BATCH], old[DELETED_IN_THIRD_BATCH])

        # Vary the disks' revisions, or one student could tell the class which to pick. The staging disk is as likely to
        # be ahead of the right one as behind it.
        self.before_backup = history(first, choose.number(8, 28))
        self.after_backup = history(second, choose.number(1, 6))
        self.before_outage = history(third, choose.number(1, 6))
        length = len(self.before_backup + self.after_backup + self.before_outage)
        staging_lead = choose.number(1, 6) if choose.number(0, 1) else -choose.number(1, 9)
        self.staging = history(balances(old), length + staging_lead)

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

    def build(self, lab: labs.Lab) -> list[str]:
        current, stale, other = self.members[:3]
        current_disk, stale_disk, staging_disk = self.disks

        # First create the decoy: a staging cluster with the original account names but different balances.
        lab.create_members(MEMBERS, token=staging_disk, flags=FLAGS)
        for writes in self.staging:
            write(lab, other, writes)
        self.destroy_cluster_except(lab, {other: staging_disk})

        # In the real cluster, the backup gets one batch, the stale member two, and the current member all three.
        lab.create_members(MEMBERS, token=current_disk, flags=FLAGS)
        cluster = lab.cluster_id(current)
        lab.values.update(ticket=self.ticket, cluster_id=cluster, cluster_hex=f"{cluster:x}")
        for writes in self.before_backup:
            write(lab, current, writes)
        lab.etcdctl("--endpoints", lab.endpoint(current), "snapshot", "save", "backup.db")
        for writes in self.after_backup:
            write(lab, stale, writes)
        lab.stop_program(stale)
        labs.wait_for(lambda: lab.is_healthy(current), "the cluster has a leader")
        for writes in self.before_outage:
            write(lab, current, writes)
        self.destroy_cluster_except(lab, {current: current_disk, stale: stale_disk})
        return ["backup.db", *self.disks]

    def destroy_cluster_except(self, lab: labs.Lab, disks: dict[str, str]) -> None:
        """Destroys the cluster, except for these members' data directories."""
        for member, disk in disks.items():
            lab.stop_program(member)
            os.rename(lab.path(f"{member}.etcd"), lab.path(disk))
        for member in set(MEMBERS) - set(disks):
            lab.stop_program(member, signal.SIGKILL)
            shutil.rmtree(lab.path(f"{member}.etcd"))
