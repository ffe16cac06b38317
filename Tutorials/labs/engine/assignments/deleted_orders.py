"""deleted_orders.py: the graded version of the undo-a-mistake lab.

The student has to work out which of several deletions to undo.

The deleted orders aren't current in any supplied file, so handing one in earns nothing. They can be recovered with Go
etcd's tools as well as ours.
"""

import engine
from engine.assignments.scenario import FLAGS, Choices, Goal, Scenario, Writes, deletions, write

#: How many shops the cleanup job leaves alone.
UNTOUCHED_SHOPS = 3

# What happens to each of a shop's orders depends on its index.
#: Written at the start. The last two orders only arrive with the recent changes.
INITIAL = slice(None, -2)
#: Canceled just before the cleanup job reaches the shop.
CANCELED = 0
#: Updated or created just before the cleanup job reaches the shop.
RECENT = slice(-4, None)
#: What is left for the cleanup job to delete.
NOT_CANCELED = slice(1, None)
#: Written again after the backup, if the shop is still open.
REWRITTEN = slice(1, 3)
#: Canceled after the backup, in one of the untouched shops.
CANCELED_LATER = 3
#: Neither canceled nor rewritten, so the student has to restore these for the victim.
LOST = slice(3, None)


def random_orders(choose: Choices, keys: list[str]) -> Writes:
    return {key: f"{choose.number(2, 99)}-teas-{choose.token()}" for key in keys}


class DeletedOrders(Scenario):
    prefix = "/orders/"

    def __init__(self, choose: Choices) -> None:
        # The cleanup job rightly deletes the closed shops' orders, and wrongly deletes the victim's.
        shops = [choose.token() for _ in range(choose.number(7, 9))]
        self.victim = shops[0]
        self.closed = shops[1:-UNTOUCHED_SHOPS]
        self.untouched = shops[-UNTOUCHED_SHOPS:]

        self.keys_by_shop: dict[str, list[str]] = {}
        for shop in shops:
            order_count = choose.number(9, 13)
            self.keys_by_shop[shop] = [f"{self.prefix}{shop}/{choose.token()}" for _ in range(order_count)]

        self.before_backup = self.plan_before_backup(choose, shops)
        self.after_backup = self.plan_after_backup(choose)
        self.goals = self.plan_goals()

    def plan_before_backup(self, choose: Choices, shops: list[str]) -> list[Writes]:
        """Returns the transactions that create the orders and run the cleanup job."""
        initial_orders: Writes = {}
        for shop in sorted(shops):
            initial_orders |= random_orders(choose, self.keys_by_shop[shop][INITIAL])
        closed_markers: Writes = {f"/closed/{shop}": "yes" for shop in sorted(self.closed)}
        transactions = [initial_orders, closed_markers]

        # Each shop has a cancellation and some updates just before the cleanup job reaches it, so going back too far
        # loses points.
        for shop in choose.shuffled(shops):
            keys = self.keys_by_shop[shop]
            transactions.append(deletions([keys[CANCELED]]))
            transactions.append(random_orders(choose, keys[RECENT]))
            if shop not in self.untouched:
                transactions.append(deletions(keys[NOT_CANCELED]))
        return transactions

    def plan_after_backup(self, choose: Choices) -> Writes:
        """Returns the customers' later changes, which a plain restore would lose."""
        writes: Writes = {}
        for shop in sorted([self.victim, *self.untouched]):
            writes |= random_orders(choose, self.keys_by_shop[shop][REWRITTEN])
        canceled_key = self.keys_by_shop[self.untouched[0]][CANCELED_LATER]
        return writes | deletions([canceled_key])

    def plan_goals(self) -> list[Goal]:
        # Replay the plan to find each key's final state, and the last value it had before any deletion.
        final: Writes = {}
        last_value: Writes = {}
        for writes in [*self.before_backup, self.after_backup]:
            final |= writes
            last_value |= {key: value for key, value in writes.items() if value is not None}

        lost = {key: last_value[key] for key in self.keys_by_shop[self.victim][LOST]}
        rest = {key: value for key, value in final.items() if key not in lost and key not in self.after_backup}
        # Marking an open shop as closed would make the cleanup job delete its orders.
        still_open = deletions([f"/closed/{shop}" for shop in [self.victim, *self.untouched]])
        return [
            Goal(
                "Deleted orders restored",
                40,
                lost,
                "Each order needs exactly the value it had just before the mistake.",
                was_intact=False,
            ),
            Goal(
                "Later changes kept",
                30,
                self.after_backup,
                "Customers kept working after the mistake, and their changes must win.",
            ),
            Goal(
                "Other data kept",
                10,
                {key: value for key, value in rest.items() if value} | still_open,
                "Keys that the mistake didn't touch must stay.",
            ),
            Goal(
                "Intended deletions kept",
                20,
                deletions([key for key, value in rest.items() if value is None]),
                "Only one of the deletions was a mistake.",
            ),
        ]

    def build(self, lab: engine.Lab) -> list[str]:
        lab.create_members(["n1"], flags=FLAGS)
        for writes in self.before_backup:
            write(lab, "n1", writes)
        lab.etcdctl("snapshot", "save", "backup.db")

        # Compact, so that the deleted orders can't be read from the live member's history.
        revision = write(lab, "n1", self.after_backup)
        lab.etcdctl("compact", "--physical", str(revision))
        lab.stop_program("n1")
        return ["backup.db", "n1.etcd"]
