"""Undo a mistake: reverse one deletion and keep every other change.

The history has been compacted, but a backup and the WAL written since then still contain the orders.
"""

import json

import labs
from labs import Mistake

HINTS = [
    "The write-ahead log (WAL) in n1.etcd still has every command. Stop n1 and list them with "
    "`etcdutl salvage backup.db n1.etcd --history /orders/`.",
    "A prefix is deleted in a single revision. Salvage with `--until-revision N --data-dir past.etcd` to rebuild the "
    "store as of revision N.",
    "Start n1 on past.etcd and save the region's orders to a file. Then switch back to n1.etcd and put the ones that "
    "are missing.",
]
REGIONS = ["north", "south", "east", "west"]


def start(lab, rng):
    region = lab.values["region"] = rng.choice(REGIONS)
    lab.create_members(["n1"])
    orders = {}

    def order(place):
        key = f"/orders/{place}/{rng.randrange(100, 999)}{len(orders)}"
        orders[key] = f"{rng.randrange(2, 99)}-{rng.choice(['tea', 'bread', 'cheese'])}"
        lab.etcdctl("put", key, orders[key])
        return key

    canceled = order(region)
    for place in REGIONS:
        order(place)
    lab.etcdctl("snapshot", "save", "backup.db")

    # These changes come after the backup. They include a cancellation, which the student must not undo.
    repeated = order(region)
    lab.etcdctl("del", canceled)
    for place in [*rng.choices(REGIONS, k=rng.randint(2, 5)), region]:
        order(place)

    # The mistake, followed by writes that must survive the repair. One of them reuses a deleted key.
    lab.etcdctl("del", "--prefix", f"/orders/{region}/")
    later = [order(place) for place in rng.sample(REGIONS, 2)]
    orders[repeated] = "1-cake"
    revision = json.loads(lab.etcdctl("put", repeated, orders[repeated], "-w", "json"))["header"]["revision"]
    lab.etcdctl("compact", "--physical", str(revision))

    # `orders` now becomes the state that the check expects.
    del orders[canceled]
    deleted = [key for key in orders if f"/{region}/" in key and key not in [*later, repeated]]
    lab.secrets.update(orders=orders, deleted=deleted, later=later, repeated=repeated)
    lab.write("answers.txt", "# Can you recover today's orders? yes or no\nprediction:\n")


def check(lab):
    wanted = lab.secrets["orders"]
    (prediction,) = lab.yes_or_no("prediction")
    lab.check_restarted("n1")
    lab.status_of("n1")
    orders = lab.keys("/orders/")
    deletion = f"request: delete /orders/{lab.values['region']}/ --prefix"
    missing = [key for key in lab.secrets["deleted"] if key not in orders]
    if missing == lab.secrets["deleted"]:
        raise Mistake(
            "the orders are still deleted",
            """n1 has none of the deleted orders. If you recovered an earlier revision, remember that the store at
            revision N already includes the change made in N.""",
            [f"{deletion} <- you need the store before this"],
        )
    if missing:
        raise Mistake(
            "rolled back too far",
            f"""n1 is still missing {len(missing)} of the deleted orders. Today's orders are only in the WAL in n1.etcd.
            Recover the revision just before the mistake, and keep in mind that it wasn't the only deletion today.""",
            [f"writes {missing[-1]} <- this order is missing", deletion],
        )
    if lost := [key for key in lab.secrets["later"] if key not in orders]:
        raise Mistake(
            "later orders lost",
            """The deleted orders are back, so you're halfway there, but rolling back also undid the orders placed after
            the mistake. They're still in n1.etcd.""",
            [deletion, f"writes {lost[0]} <- acknowledged, now missing"],
        )
    repeated = lab.secrets["repeated"]
    if orders.get(repeated) != wanted[repeated]:
        raise Mistake(
            "a newer order was replaced",
            f"""The customer wrote {repeated} again after the mistake, and you need to keep that newer value. You can
            find it in the history in n1.etcd.""",
            [deletion, f"writes {repeated} <- the customer", f"writes {repeated} <- the repair"],
        )
    if wrong := sorted(key for key in orders | wanted if orders.get(key) != wanted.get(key)):
        raise Mistake(
            "a wrong order",
            f"{wrong[0]} isn't the way the customer left it. Canceled orders must stay deleted.",
            [f"request: delete {wrong[0]} <- canceled", f"writes {wrong[0]}"],
        )
    return f"""All {len(wanted)} orders are there, from both before and after the mistake. You predicted `{prediction}`.
        Compaction removes old revisions from the database, but the WAL still has the commands that created them."""


LAB = labs.LocalLab(HINTS, start, check)
