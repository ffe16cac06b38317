"""deleted_orders.py: the graded version of the undo-a-mistake lab.

The student has to work out which of several deletions to undo.

The deleted orders aren't current in any supplied file, so handing one in earns nothing. They can be recovered with Go
etcd's tools as well as ours.
"""

import labs
from labs.assignments.scenario import FLAGS, Choices, Goal, Scenario, Writes, write


class DeletedOrders(Scenario):
    prefix = "/orders/"

    def __init__(self, choose: Choices) -> None:
        def orders(keys: list[str]) -> Writes:
            return {key: f"{choose.number(2, 99)}-teas-{choose.token()}" for key in keys}

        # The cleanup job rightly deletes the closed shops' orders, and wrongly deletes the victim's.
        shops = [choose.token() for _ in range(choose.number(7, 9))]
        self.victim = shops[0]
        closed = shops[1:-3]
        untouched = shops[-3:]
        keys = {shop: [f"{self.prefix}{shop}/{choose.token()}" for _ in range(choose.number(9, 13))] for shop in shops}

        # Each shop has a cancellation and some updates just before the cleanup job reaches it, so going back too far
        # loses points.
        self.before_backup: list[Writes] = [
            orders([key for shop in sorted(shops) for key in keys[shop][:-2]]),
            {f"/closed/{shop}": "yes" for shop in sorted(closed)},
        ]
        for shop in choose.shuffled(shops):
            self.before_backup += [{keys[shop][0]: None}, orders(keys[shop][-4:])]
            if shop not in untouched:
                self.before_backup.append(dict.fromkeys(keys[shop][1:]))

        # Later, customers of the open shops write orders 1 and 2 again, and one customer cancels an order.
        self.after_backup = orders([key for shop in sorted([self.victim, *untouched]) for key in keys[shop][1:3]])
        self.after_backup[keys[untouched[0]][3]] = None

        # Replay the plan to find the expected results. The victim's order 0 was canceled and orders 1 and 2 were
        # rewritten, so only those from 3 onward need restoring.
        history = [pair for writes in [*self.before_backup, self.after_backup] for pair in writes.items()]
        present = dict(history)
        last_value = {key: value for key, value in history if value}
        lost: Writes = {key: last_value[key] for key in keys[self.victim][3:]}
        rest = {key: value for key, value in present.items() if key not in lost and key not in self.after_backup}
        self.goals = [
            Goal(
                "Deleted orders restored",
                40,
                lost,
                "Each order needs exactly the value it had just before the mistake.",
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
                {key: value for key, value in rest.items() if value},
                "Keys that the mistake didn't touch must stay.",
            ),
            Goal(
                "Intended deletions kept",
                20,
                {key: None for key in rest if not rest[key]},
                "Only one of the deletions was a mistake.",
            ),
        ]

    def build(self, lab: labs.Lab) -> list[str]:
        lab.create_members(["n1"], flags=FLAGS)
        for writes in self.before_backup:
            write(lab, "n1", writes)
        lab.etcdctl("snapshot", "save", "backup.db")
        lab.etcdctl("compact", "--physical", str(write(lab, "n1", self.after_backup)))
        lab.stop_program("n1")
        return ["backup.db", "n1.etcd"]
