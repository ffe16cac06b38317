"""No backup: recover a single member whose WAL and database are both corrupt.

`etcdutl salvage` recovers every key, and reports the value that it can't verify.
"""

import glob
import os
import sys

import labs
from labs import Mistake

HINTS = [
    "The write-ahead log (WAL) holds the commands, and the database holds their results. `etcdutl salvage n1.etcd "
    "--dry-run` reports what can be recovered by combining the two.",
    "Run the salvage with `--data-dir salvaged.etcd` to write a new data directory. Point --data-dir in n1.flags at "
    "it and run `member start`.",
    "Look at the salvage report again. Values in the database have no checksum, so ask the customer whose order is "
    "listed as `not verified`.",
]


def start(lab, rng):
    lab.create_members(["n1"])

    # Distinct amounts for 20 orders, plus one to use as the wrong value.
    amounts = rng.sample(range(10, 99), 21)
    orders = {f"/orders/{number}": f"{amounts.pop()}-teas" for number in sorted(rng.sample(range(1000, 9999), 20))}
    for key, value in orders.items():
        lab.etcdctl("put", key, value)
        lab.etcdctl("put", "/banner", "Tea! " * 250)  # spreads the orders over several pages
    lab.stop_program("n1")
    lab.secrets.update(orders=orders, asked=[])
    lab.values["orders"] = len(orders)
    database = lab.path("n1.etcd/member/snap/db")

    # Corrupt one of the later orders in both files: its WAL record fails its checksum, and the database gets a
    # plausible but wrong amount.
    corrupt_value = rng.choice(list(orders.values())[10:18])
    replace(glob.glob(lab.path("n1.etcd/member/wal/*.wal"))[0], corrupt_value, "?" * len(corrupt_value))
    replace(database, corrupt_value, f"{amounts.pop()}-teas")

    # Wipe the database pages that hold an early order, so it can only be recovered from the WAL.
    zero(database, list(orders)[2], 4096)
    lab.write(
        "answers.txt", "# Can you recover all the keys even though both files are corrupt? yes or no\nprediction:\n"
    )


def ask_customer(lab, key):
    if key not in lab.secrets["orders"]:
        sys.exit(f"ask-customer: there is no order {key}. Give the full key, such as /orders/1234.")
    lab.secrets["asked"] = sorted({*lab.secrets["asked"], key})
    if len(lab.secrets["asked"]) > 3:
        sys.exit("You've already asked three customers. Run `labs reset` to start over.")
    lab.save()
    print(lab.secrets["orders"][key])


def replace(path, old, new):
    """Replaces text in place within a file's first MiB. `old` and `new` must have the same length."""
    with open(path, "r+b") as file:
        data = file.read(1 << 20)
        file.seek(0)
        file.write(data.replace(old.encode(), new.encode()))


def zero(path, key, size):
    """Overwrites each block of this size that contains the key."""
    with open(path, "r+b") as file:
        data = file.read(1 << 20)
        offset = -1
        while (offset := data.find(key.encode(), offset + 1)) >= 0:
            file.seek(offset // size * size)
            file.write(bytes(size))


def check(lab):
    (prediction,) = lab.yes_or_no("prediction")
    if (
        not glob.glob(lab.path("*/member/wal/*.wal"))
        or not os.path.exists(lab.path("n1.etcd/member/snap/db"))
        and not salvages(lab)
    ):
        raise Mistake(
            "deleted the only copy",
            """The corrupt files were the only copy of the orders. Never delete or edit files like these, because a
            recovery tool can still read almost all of a file that the server refuses to open. Run `labs reset` to start
            over.""",
            ["n1 writes /orders/ <- only the deleted files had this"],
        )
    if not lab.process("n1") and not salvages(lab):
        raise Mistake(
            "not repaired yet",
            "n1 still has no data directory it can start from. Run `labs hint` if you're stuck.",
            ["n1 writes /orders/ <- this is still in the corrupt files"],
        )
    if not lab.process("n1") and lab.settings("n1").get("data-dir") == "n1.etcd":
        raise Mistake(
            "still using the corrupt directory",
            """`etcdutl salvage` writes a new directory and leaves the old one untouched. Point --data-dir in n1.flags
            at the new one and run `member start`.""",
            [r"\$ etcdutl salvage", "n1.flags: --data-dir <- not the new directory"],
        )
    lab.status_of("n1")
    orders = lab.keys("/orders/")
    if lab.secrets["orders"].keys() - orders.keys():
        raise Mistake(
            "salvaged only one file",
            f"""n1 has {len(orders)} of the {len(lab.secrets["orders"])} orders. The WAL has orders that the database
            lost, and vice versa, so pass the whole data directory to `etcdutl salvage`.""",
            [r"\$ etcdutl salvage <- its report shows what was lost"],
        )
    if orders != lab.secrets["orders"]:
        raise Mistake(
            "an unverified order is wrong",
            """All the keys are back, but not every order matches what the customer wrote. Only the WAL has checksums.
            When a WAL record is corrupt, the value is taken from the database, where it may be corrupt too.""",
            [r"\$ etcdutl salvage <- its report names the keys to check"],
        )
    return f"""All {len(orders)} orders are back. You predicted `{prediction}`. Every key survived in at least one file,
        and only one value was corrupt in both. You were lucky, so your next step should be to take a backup."""


def salvages(lab):
    """Returns the student's salvage commands that wrote a directory. Status 6 means the recovery was incomplete."""
    return [
        command
        for status, command in lab.recorded_commands()
        if status in (0, 6) and " salvage " in command and "--dry-run" not in command
    ]


LAB = labs.LocalLab(
    HINTS,
    start,
    check,
    tools=[
        labs.Tool(
            "ask-customer",
            "Ask a customer what they ordered. You can ask at most three customers.",
            ask_customer,
            {"key": "the order's key, such as /orders/1234"},
        ),
    ],
)
