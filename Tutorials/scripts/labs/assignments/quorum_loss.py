"""quorum_loss.py: the graded version of the lost-quorum lab.

The student has to work out which copy of the data to recover from.

One of the supplied databases necessarily has all the accounts, so they alone don't show a repair. The ticket does: a
cluster without quorum can serve a snapshot, but it can't accept a write.
"""

import os
import shutil
import signal

import labs
from labs.assignments.scenario import FLAGS, Choices, Goal, Scenario, Writes, write

MEMBERS = ["n1", "n2", "n3", "n4", "n5"]


class QuorumLoss(Scenario):
    prefix = "/accounts/"

    def __init__(self, choose: Choices) -> None:
        def accounts(count: int) -> list[str]:
            return [self.prefix + choose.token() for _ in range(count)]

        def balances(keys: list[str]) -> Writes:
            return {key: f"{choose.number(10, 5000)}-EUR-{choose.token()}" for key in keys}

        self.ticket = choose.token()
        self.members = choose.shuffled(MEMBERS)

        # The surviving disks: an up-to-date member's, a stale member's, and one from an unrelated staging cluster.
        self.disks = [f"disk-{choose.token()}" for _ in range(3)]

        # Plan three batches of writes. The first opens accounts. The other two each update, open and delete a few,
        # using separate slices so that every key belongs to one goal. Accounts from index 13 onward never change.
        old = accounts(choose.number(24, 32))
        self.first = balances(old)
        self.second = balances(old[:3] + accounts(choose.number(2, 6))) | dict.fromkeys(old[3:6])
        self.third = balances(old[6:9] + accounts(choose.number(2, 6))) | dict.fromkeys(old[9:13])
        self.staging = [balances(old) for _ in range(choose.number(4, 6))]
        self.goals = [
            Goal(
                "Older accounts",
                20,
                {key: self.first[key] for key in old[13:]},
                "Check which cluster your data came from.",
            ),
            Goal("Changes after the backup", 30, self.second, "A backup has nothing that was written after it."),
            Goal(
                "The last changes before the outage",
                50,
                self.third,
                "A write commits without reaching every member. Compare your sources.",
            ),
        ]

    def build(self, lab: labs.Lab) -> list[str]:
        current, stale, other = self.members[:3]

        # First create the decoy: a staging cluster with the original account names but different balances.
        lab.create_members(MEMBERS, token=self.disks[2], flags=FLAGS)
        for writes in self.staging:
            write(lab, other, writes)
        self.keep(lab, {other: self.disks[2]})

        # In the real cluster, the backup gets one batch, the stale member two, and the current member all three.
        lab.create_members(MEMBERS, token=self.disks[0], flags=FLAGS)
        cluster = lab.status_of(current)["header"]["cluster_id"]
        lab.values.update(ticket=self.ticket, cluster_id=cluster, cluster_hex=f"{cluster:x}")
        write(lab, current, self.first)
        lab.etcdctl("--endpoints", lab.endpoint(current), "snapshot", "save", "backup.db")
        write(lab, stale, self.second)
        lab.stop_program(stale)
        labs.wait_for(
            lambda: lab.run("etcdctl", "--endpoints", lab.endpoint(current), "endpoint", "health")[0] == 0,
            "the cluster has a leader",
        )
        write(lab, current, self.third)
        self.keep(lab, {current: self.disks[0], stale: self.disks[1]})
        return ["backup.db", *self.disks]

    def keep(self, lab: labs.Lab, disks: dict[str, str]) -> None:
        """Destroys the cluster, except for these members' data directories."""
        for member, disk in disks.items():
            lab.stop_program(member)
            os.rename(lab.path(f"{member}.etcd"), lab.path(disk))
        for member in set(MEMBERS) - set(disks):
            lab.stop_program(member, signal.SIGKILL)
            shutil.rmtree(lab.path(f"{member}.etcd"))
