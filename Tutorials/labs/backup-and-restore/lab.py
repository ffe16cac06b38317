"""Backup and restore: save a snapshot, lose data in an accident, and restore a cluster of three members.

The accident deletes the orders of one region, and a customer orders something after the backup. So the check can see
from the keys alone which state the members serve: the one before the accident, or the one after it.
"""

import os

import labs
from labs import Mistake

HINTS = [
    "A backup is a snapshot of one member: `etcdctl --endpoints $N1 snapshot save backup.db`. Save it before you run "
    "./accident.",
    "Run `etcdutl snapshot restore backup.db` once per member. Give each its own --name, "
    "--initial-advertise-peer-urls and --data-dir, and give all three the same --initial-cluster. You'll find the "
    "values in n1.flags, n2.flags and n3.flags.",
    "Stop the members, point --data-dir in each .flags file at that member's restored directory, and start them again.",
]
MEMBERS = ["n1", "n2", "n3"]
ACCIDENT = """#!/bin/sh
usage='usage: ./accident
Simulates an accident: a new order arrives, and then a colleague deletes too broad a prefix.'
case $* in
    '') ;;
    -h|--help) echo "$usage"; exit 0;;
    *) echo "$usage" >&2; exit 2;;
esac
set -e
etcdctl put /orders/late/1 'ordered after the backup'
etcdctl del --prefix /orders/{region}/
"""


def start(lab, rng):
    region = rng.choice(["north", "south", "east", "west"])
    lab.values.update(region=region)
    lab.create_members(MEMBERS)
    lab.secrets["orders"] = {
        f"/orders/{place}/{number}": rng.choice(["tea", "bread", "cheese", "apples"])
        for place in ["north", "south", "east", "west"]
        for number in rng.sample(range(1000, 9999), 3)
    }
    for key, value in lab.secrets["orders"].items():
        lab.etcdctl("put", key, value)
    lab.secrets["cluster"] = lab.status_of("n1")["header"]["cluster_id"]
    lab.write(
        "answers.txt",
        "# Will the order that arrives after the backup exist after the restore? yes or no\nprediction:\n",
    )
    lab.write("accident", ACCIDENT.format(region=region), executable=True)


def check(lab):
    (prediction,) = lab.yes_or_no("prediction")
    accident_happened = any("put /orders/late/1" in command for _, command in lab.recorded_commands())
    if not os.path.exists(lab.path("backup.db")) and accident_happened:
        raise Mistake(
            "backup after the accident",
            """The orders have been deleted and there's no backup.db. It's too late to take a snapshot, so run `labs
            reset` to start over.""",
            ["delete /orders/ <- there is no snapshot from before"],
        )
    if not os.path.exists(lab.path("backup.db")):
        raise Mistake(
            "no backup", "backup.db doesn't exist yet. Save a snapshot of the running cluster under that name."
        )
    # etcd appends a SHA-256 hash of 32 bytes to a snapshot. The database itself consists of whole pages.
    if os.path.getsize(lab.path("backup.db")) % 512 == 0:
        raise Mistake(
            "copied the database file",
            """backup.db doesn't end with a hash, so it's a copy of member/snap/db. That isn't a safe backup: the server
            can write to the file while you copy it, and the latest writes may only be in the write-ahead log (WAL). Use
            `etcdctl snapshot save` instead.""",
            [
                "writes /orders/(?!late) <- the last order before the accident",
                "backup.db: put <- the last one in the copy, which can be older",
            ],
        )
    if not accident_happened:
        raise Mistake("no accident yet", "You have a backup. Now run ./accident, then restore the backup.")
    with open(lab.path("backup.db"), "rb") as file:
        if b"/orders/late/1" in file.read():
            raise Mistake(
                "backup after the accident",
                """backup.db contains the order that ./accident added, so you saved it too late and the deleted orders
                aren't in it. Run `labs reset` to start over. You won't get a second chance in production, so take
                backups on a schedule.""",
                ["request: delete /orders/ <- the orders are lost", "snapshot save <- too late"],
            )
    lab.check_restarted(*MEMBERS)
    try:
        status = {name: lab.status_of(name) for name in MEMBERS}
    except Mistake as mistake:
        if "to field mismatch" in mistake.explanation:
            raise Mistake(
                "one restored directory copied to all members",
                """The members are rejecting each other's messages because they all have the same ID. A restored
                directory contains one member's ID, so you can't copy it to the others. Run `etcdutl snapshot restore`
                once per member, with that member's --name and --initial-advertise-peer-urls.""",
                [
                    r"\$ .*snapshot restore <- this is one member",
                    "starts",
                    "starts",
                    "starts <- three members with the same ID",
                ],
            ) from None
        if "cluster ID mismatch" not in mistake.explanation or not all(lab.process(name) for name in MEMBERS):
            raise
        raise Mistake(
            "not all members restored",
            """Only some of the members are running on restored data. A restore creates a new cluster, so the restored
            members and the old ones reject each other's messages. Restore the snapshot once per member, then restart
            all three.""",
            [r"\$ .*snapshot restore", "PreVote .*never received", "PreVote .*never received <- the others reject it"],
        ) from None
    if (
        not any("snapshot restore" in command for _, command in lab.recorded_commands())
        and status["n1"]["header"]["cluster_id"] == lab.secrets["cluster"]
    ):
        raise Mistake(
            "not restored yet",
            """backup.db contains the orders, but the members are still serving the data from after the accident. Use
            `etcdutl snapshot restore` to create a new data directory for each member.""",
            ["request: delete /orders/(?!late) <- the orders are lost"],
        )
    if (
        len({member_status["header"]["cluster_id"] for member_status in status.values()}) > 1
        or len(lab.etcdctl("member", "list").splitlines()) != 3
    ):
        raise Mistake(
            "restored without name and peer URLs",
            """The three members aren't in the same cluster. Each restore needs that member's --name and
            --initial-advertise-peer-urls, plus an --initial-cluster that lists all three. Otherwise each member forms
            its own cluster and accepts writes that the others never see. Restore again with these flags.""",
            [
                r"\$ .*snapshot restore",
                "becomes leader",
                "becomes leader",
                "becomes leader <- three leaders, three clusters",
            ],
        )
    expected = lab.secrets["orders"]
    for name in MEMBERS:
        orders = lab.keys("/orders/", name)
        if orders == expected:
            continue
        if "/orders/late/1" in orders:
            raise Mistake(
                "still using the old data directory",
                f"""{name} is still serving the data from after the accident. A restore only creates a new directory and
                doesn't switch the member over to it. Point --data-dir in {name}.flags at the restored directory and
                restart {name}.""",
                [r"\$ .*snapshot restore", f"{name} starts", f"{name}.flags: --data-dir <- not the restored directory"],
            )
        raise Mistake("wrong orders", f"{name} has {len(orders)} orders, but the backup had {len(expected)}.")
    return f"""All three members are serving the {len(expected)} orders from the backup. You predicted `{prediction}`.
        The order that arrived after the backup is gone, because a snapshot captures a single point in time. With hourly
        backups, you can lose up to an hour of writes."""


LAB = labs.LocalLab(HINTS, start, check)
