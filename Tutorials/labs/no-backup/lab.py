"""No backup: recover a single member whose WAL and database are both corrupt.

The setup damages the two files so that the student needs both, and still has one value to check by hand:

                      in the WAL                in the database
    an early order    intact                    on a page that has been zeroed
    a later order     fails its checksum        has a plausible but wrong amount

`etcdutl salvage` recovers every key, and reports the value that it can't verify.
"""

import glob
import os
import re
import sys

import engine
from engine import Mistake, events

HINTS = [
    "The write-ahead log (WAL) holds the commands, and the database holds their results. `etcdutl salvage n1.etcd "
    "--dry-run` reports what can be recovered by combining the two.",
    "Run the salvage with `--data-dir salvaged.etcd` to write a new data directory. Point --data-dir in n1.flags at "
    "it and run `member start`.",
    "Look at the salvage report again. Values in the database have no checksum, so ask the customer whose order is "
    "listed as `not verified`.",
]
DATABASE = "n1.etcd/member/snap/db"
ORDER_COUNT = 20
#: The index of the order whose database page is zeroed.
EARLY_ORDER = 2
#: The candidates for the order that is corrupt in both files.
LATER_ORDERS = slice(10, 18)
#: Writing this after each order spreads the orders over several database pages.
FILLER = "Tea! " * 250
PAGE_BYTES = 4096
#: The files are preallocated, but all of this lab's data is within the first MiB.
USED_BYTES = 1 << 20
MAX_CUSTOMERS_ASKED = 3
#: The exit status of `etcdutl salvage` when it wrote a directory, but the recovery was incomplete.
SALVAGE_INCOMPLETE = 6


def start(lab, rng):
    lab.create_members(["n1"])

    # The amounts are distinct, so a value identifies its order in the raw files. They all have two digits, so we can
    # swap one for another in place.
    amounts = rng.sample(range(10, 99), ORDER_COUNT + 1)
    order_numbers = sorted(rng.sample(range(1000, 9999), ORDER_COUNT))
    orders = {}
    for number in order_numbers:
        amount = amounts.pop()
        orders[f"/orders/{number}"] = f"{amount}-teas"
    unused_amount = amounts.pop()

    for key, value in orders.items():
        lab.etcdctl("put", key, value)
        lab.etcdctl("put", "/banner", FILLER)
    lab.stop_program("n1")
    corrupt_files(lab, rng, orders, wrong_value=f"{unused_amount}-teas")

    lab.secrets.update(orders=orders, asked=[])
    lab.values["orders"] = len(orders)
    lab.write(
        "answers.txt", "# Can you recover all the keys even though both files are corrupt? yes or no\nprediction:\n"
    )


def corrupt_files(lab, rng, orders, wrong_value):
    database = lab.path(DATABASE)
    wal_segment = glob.glob(lab.path("n1.etcd/member/wal/*.wal"))[0]

    # Corrupt one order in both files. Only the WAL has checksums, so the database's wrong value looks valid.
    values = list(orders.values())
    true_value = rng.choice(values[LATER_ORDERS])
    replace_in_file(wal_segment, true_value, "?" * len(true_value))
    replace_in_file(database, true_value, wrong_value)

    # Wipe the database pages that hold an early order, so it can only be recovered from the WAL.
    keys = list(orders)
    zero_pages_containing(database, keys[EARLY_ORDER])


def replace_in_file(path, old, new):
    """Replaces text in place. `old` and `new` must have the same length."""
    with open(path, "r+b") as file:
        data = file.read(USED_BYTES)
        file.seek(0)
        file.write(data.replace(old.encode(), new.encode()))


def zero_pages_containing(path, key):
    """Zeroes every page with this key. The database is copy-on-write, so freed pages may hold copies of it too."""
    with open(path, "r+b") as file:
        data = file.read(USED_BYTES)
        for occurrence in re.finditer(re.escape(key.encode()), data):
            page_number = occurrence.start() // PAGE_BYTES
            file.seek(page_number * PAGE_BYTES)
            file.write(bytes(PAGE_BYTES))


def ask_customer(lab, key):
    """`ask-customer`: prints an order's true value. The limit makes the student work out which order to doubt."""
    if key not in lab.secrets["orders"]:
        sys.exit(f"ask-customer: there is no order {key}. Give the full key, such as /orders/1234.")
    asked = set(lab.secrets["asked"])
    asked.add(key)
    if len(asked) > MAX_CUSTOMERS_ASKED:
        sys.exit("You've already asked three customers. Run `labs reset` to start over.")
    lab.secrets["asked"] = sorted(asked)
    lab.save()
    print(lab.secrets["orders"][key])


def check(lab):
    prediction = lab.yes_or_no("prediction")
    check_files_kept(lab)
    check_started_on_salvaged_data(lab)
    orders = lab.keys("/orders/")
    check_orders(orders, expected=lab.secrets["orders"])
    check_banner(lab)
    return f"""All {len(orders)} orders are back. You predicted `{prediction}`. Every key survived in at least one file,
        and only one value was corrupt in both. You were lucky, so your next step should be to take a backup."""


def check_files_kept(lab):
    """Some data directory must remain, and the original database may only go once it has been salvaged."""
    has_wal = bool(glob.glob(lab.path("*/member/wal/*.wal")))
    has_database = os.path.exists(lab.path(DATABASE))
    is_recoverable = has_wal and (has_database or has_salvaged(lab))
    if not is_recoverable:
        raise Mistake(
            "deleted the only copy",
            """The corrupt files were the only copy of the orders. Never delete or edit files like these, because a
            recovery tool can still read almost all of a file that the server refuses to open. Run `labs reset` to start
            over.""",
            [events.written("/orders/").on("n1").with_remark("only the deleted files had this")],
        )


def check_started_on_salvaged_data(lab):
    if not lab.is_running("n1") and not has_salvaged(lab):
        raise Mistake(
            "not repaired yet",
            "n1 still has no data directory it can start from. Run `labs hint` if you're stuck.",
            [events.written("/orders/").on("n1").with_remark("this is still in the corrupt files")],
        )
    if not lab.is_running("n1") and lab.settings("n1").get("data-dir") == "n1.etcd":
        raise Mistake(
            "still using the corrupt directory",
            """`etcdutl salvage` writes a new directory and leaves the old one untouched. Point --data-dir in n1.flags
            at the new one and run `member start`.""",
            [r"\$ etcdutl salvage", "n1.flags: --data-dir <- not the new directory"],
        )
    lab.check_responds("n1")


def check_orders(orders, expected):
    if any(key not in orders for key in expected):
        raise Mistake(
            "salvaged only one file",
            f"""n1 has {len(orders)} of the {len(expected)} orders. The WAL has orders that the database
            lost, and vice versa, so pass the whole data directory to `etcdutl salvage`.""",
            [r"\$ etcdutl salvage <- its report shows what was lost"],
        )
    if orders != expected:
        raise Mistake(
            "an unverified order is wrong",
            """All the keys are back, but not every order matches what the customer wrote. Only the WAL has checksums.
            When a WAL record is corrupt, the value is taken from the database, where it may be corrupt too.""",
            [r"\$ etcdutl salvage <- its report names the keys to check"],
        )


def check_banner(lab):
    """The shop's only other key must survive too. We ignore revisions, since this repair involves retyping values."""
    if lab.keys("/banner").get("/banner") != FILLER:
        raise Mistake(
            "the banner was lost",
            """The orders are back, but the shop also had a /banner key, which is now missing or has a different value.
            Salvage the original data directory again, or run `labs reset` to start over.""",
            [events.any_of(events.written("/banner$"), events.deleted("/banner$"))],
        )


def has_salvaged(lab):
    """Whether the student has run a salvage that wrote a directory."""
    for command in lab.recorded_commands(" salvage "):
        has_finished = command.succeeded or command.status == SALVAGE_INCOMPLETE
        if has_finished and "--dry-run" not in command.line:
            return True
    return False


LAB = engine.LocalLab(
    HINTS,
    start,
    check,
    tools=[
        engine.Tool(
            "ask-customer",
            "Ask a customer what they ordered. You can ask at most three customers.",
            ask_customer,
            {"key": "the order's key, such as /orders/1234"},
        ),
    ],
)
