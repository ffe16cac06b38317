"""Undo a mistake: reverse one deletion and keep every other change.

The history has been compacted, but a backup and the WAL written since then still contain the orders.
"""

import json

import engine
from engine import Mistake, events

HINTS = [
    "The write-ahead log (WAL) in n1.etcd still has every command. Stop n1 and list them with "
    "`etcdutl salvage backup.db n1.etcd --history /orders/`.",
    "A prefix is deleted in a single revision. Salvage with `--until-revision N --data-dir past.etcd` to rebuild the "
    "store as of revision N.",
    "Start n1 on past.etcd and save the region's orders to a file. Then switch back to n1.etcd and put the ones that "
    "are missing.",
]
REGIONS = ["north", "south", "east", "west"]
PRODUCTS = ["tea", "bread", "cheese"]


def start(lab, rng):
    affected_region = rng.choice(REGIONS)
    lab.values["region"] = affected_region
    lab.create_members(["n1"])
    orders = {}

    def place_order(region):
        """Writes a random order and returns its key. Appending the order count keeps the keys distinct."""
        key = f"/orders/{region}/{rng.randrange(100, 999)}{len(orders)}"
        amount = rng.randrange(2, 99)
        orders[key] = f"{amount}-{rng.choice(PRODUCTS)}"
        lab.etcdctl("put", key, orders[key])
        return key

    # These orders are in the backup.
    canceled = place_order(affected_region)
    for region in REGIONS:
        place_order(region)
    lab.etcdctl("snapshot", "save", "backup.db")

    # A repair may have to write any of the other orders again, but has no reason to touch these.
    deleted_prefix = f"/orders/{affected_region}/"
    backed_up = lab.stored_keys()
    lab.secrets["unaffected"] = {key: backed_up[key] for key in backed_up if not key.startswith(deleted_prefix)}

    # These changes come after the backup. They include a cancellation, which the student must not undo.
    repeated = place_order(affected_region)
    lab.etcdctl("del", canceled)
    order_count = rng.randint(2, 5)
    for region in rng.choices(REGIONS, k=order_count):
        place_order(region)
    place_order(affected_region)

    # The mistake, followed by writes that must survive the repair. One of them reuses a deleted key.
    lab.etcdctl("del", "--prefix", deleted_prefix)
    later = [place_order(region) for region in rng.sample(REGIONS, 2)]
    orders[repeated] = "1-cake"
    response = json.loads(lab.etcdctl("put", repeated, orders[repeated], "-w", "json"))

    # Compact the history, or the student could simply read the orders at an earlier revision.
    revision = response["header"]["revision"]
    lab.etcdctl("compact", "--physical", str(revision))

    # `orders` now becomes the state that the check expects.
    del orders[canceled]
    written_after_mistake = {*later, repeated}
    deleted = [key for key in orders if key.startswith(deleted_prefix) and key not in written_after_mistake]
    lab.secrets.update(orders=orders, deleted=deleted, later=later, repeated=repeated)
    lab.write("answers.txt", "# Can you recover today's orders? yes or no\nprediction:\n")


def check(lab):
    wanted = lab.secrets["orders"]
    prediction = lab.yes_or_no("prediction")
    lab.check_restarted("n1")
    lab.check_responds("n1")
    orders = lab.keys("/orders/")

    # The diagram step that shows the mistaken deletion.
    deletion = events.prefix_deletion(f"/orders/{lab.values['region']}/")
    check_deleted_orders_restored(lab, orders, deletion)
    check_later_writes_kept(lab, orders, deletion)
    lab.check_keys_kept(lab.secrets["unaffected"], "n1")
    check_nothing_else_changed(orders, wanted)
    return f"""All {len(wanted)} orders are there, from both before and after the mistake. You predicted `{prediction}`.
        Compaction removes old revisions from the database, but the WAL still has the commands that created them."""


def check_deleted_orders_restored(lab, orders, deletion):
    missing = [key for key in lab.secrets["deleted"] if key not in orders]
    if missing == lab.secrets["deleted"]:
        raise Mistake(
            "the orders are still deleted",
            """n1 has none of the deleted orders. If you recovered an earlier revision, remember that the store at
            revision N already includes the change made in N.""",
            [deletion.with_remark("you need the store before this")],
        )
    if missing:
        raise Mistake(
            "rolled back too far",
            f"""n1 is still missing {len(missing)} of the deleted orders. Today's orders are only in the WAL in n1.etcd.
            Recover the revision just before the mistake, and keep in mind that it wasn't the only deletion today.""",
            [events.written(missing[-1]).with_remark("this order is missing"), deletion],
        )


def check_later_writes_kept(lab, orders, deletion):
    if lost := [key for key in lab.secrets["later"] if key not in orders]:
        raise Mistake(
            "later orders lost",
            """The deleted orders are back, so you're halfway there, but rolling back also undid the orders placed after
            the mistake. They're still in n1.etcd.""",
            [deletion, events.written(lost[0]).with_remark("acknowledged, now missing")],
        )
    repeated = lab.secrets["repeated"]
    if orders.get(repeated) != lab.secrets["orders"][repeated]:
        raise Mistake(
            "a newer order was replaced",
            f"""The customer wrote {repeated} again after the mistake, and you need to keep that newer value. You can
            find it in the history in n1.etcd.""",
            [
                deletion,
                events.written(repeated).with_remark("the customer"),
                events.written(repeated).with_remark("the repair"),
            ],
        )


def check_nothing_else_changed(orders, wanted):
    all_keys = sorted(orders.keys() | wanted.keys())
    wrong = [key for key in all_keys if orders.get(key) != wanted.get(key)]
    if wrong:
        raise Mistake(
            "a wrong order",
            f"{wrong[0]} isn't the way the customer left it. Canceled orders must stay deleted.",
            [events.request("deleteRange", wrong[0]).with_remark("canceled"), events.written(wrong[0])],
        )


LAB = engine.LocalLab(HINTS, start, check)
