"""Backup and restore: save a snapshot, lose data in an accident, and restore a cluster of three members.

The accident deletes the orders of one region, and a customer orders something after the backup. So the check can see
from the keys alone which state the members serve: the one before the accident, or the one after it.
"""

import os

import engine
from engine import Mistake, events, server_log

HINTS = [
    "A backup is a snapshot of one member: `ETCDCTL_ENDPOINTS=$N1 etcdctl snapshot save backup.db`. Save it before "
    "you run ./accident.",
    "Run `etcdutl snapshot restore backup.db` once per member. Give each its own --name, "
    "--initial-advertise-peer-urls and --data-dir, and give all three the same --initial-cluster. You'll find the "
    "values in n1.flags, n2.flags and n3.flags.",
    "Stop the members, point --data-dir in each .flags file at that member's restored directory, and start them again.",
]
MEMBERS = ["n1", "n2", "n3"]
REGIONS = ["north", "south", "east", "west"]
PRODUCTS = ["tea", "bread", "cheese", "apples"]
ORDERS_PER_REGION = 3
#: The order that the accident adds, so a backup taken in time doesn't have it.
LATE_ORDER = "/orders/late/1"
SECTOR_BYTES = 512
#: How to get back orders that were lost after the backup.
REMEDY = "run all three members on a fresh restore of backup.db (if that doesn't help, start over with `labs reset`)"
ACCIDENT = """#!/bin/sh
usage='usage: ./accident
Simulates an accident: a new order arrives, and then a colleague deletes too broad a prefix.'
case $* in
    '') ;;
    -h|--help) echo "$usage"; exit 0;;
    *) echo "$usage" >&2; exit 2;;
esac
set -e
etcdctl put {late_order} 'ordered after the backup'
etcdctl del --prefix /orders/{region}/
"""


def start(lab, rng):
    deleted_region = rng.choice(REGIONS)
    lab.values.update(region=deleted_region)
    lab.create_members(MEMBERS)
    lab.secrets["orders"] = place_orders(lab, rng)
    lab.secrets["cluster"] = lab.cluster_id("n1")
    lab.write(
        "answers.txt",
        "# Will the order that arrives after the backup exist after the restore? yes or no\nprediction:\n",
    )
    lab.write("accident", ACCIDENT.format(region=deleted_region, late_order=LATE_ORDER), executable=True)


def place_orders(lab, rng):
    """Writes a few random orders for each region, and returns them with their revisions."""
    orders = {}
    for region in REGIONS:
        for number in rng.sample(range(1000, 9999), ORDERS_PER_REGION):
            key = f"/orders/{region}/{number}"
            orders[key] = rng.choice(PRODUCTS)
    return lab.put_keys(orders)


def check(lab):
    prediction = lab.yes_or_no("prediction")
    check_backup(lab)
    check_backup_usable(lab)
    lab.check_restarted(*MEMBERS)
    for name in MEMBERS:
        check_member_responds(lab, name)
    check_restored_as_one_cluster(lab)
    expected = lab.secrets["orders"]
    check_orders(lab, expected)
    return f"""All three members are serving the {len(expected)} orders from the backup. You predicted `{prediction}`.
        The order that arrived after the backup didn't survive the restore, because a snapshot captures a single point
        in time. With hourly backups, you can lose up to an hour of writes."""


def check_backup(lab):
    """backup.db must be a real snapshot, taken before the accident."""
    accident_happened = bool(lab.recorded_commands(f"put {LATE_ORDER}"))
    has_backup = os.path.exists(lab.path("backup.db"))
    if not has_backup and accident_happened:
        raise Mistake(
            "backup after the accident",
            """The orders have been deleted and there's no backup.db. It's too late to take a snapshot, so run `labs
            reset` to start over.""",
            [events.request("deleteRange", "/orders/").with_remark("there is no snapshot from before")],
        )
    if not has_backup:
        raise Mistake(
            "no backup", "backup.db doesn't exist yet. Save a snapshot of the running cluster under that name."
        )

    # etcd appends a SHA-256 hash of 32 bytes to a snapshot. The database itself consists of whole pages.
    if os.path.getsize(lab.path("backup.db")) % SECTOR_BYTES == 0:
        raise Mistake(
            "copied the database file",
            """backup.db doesn't end with a hash, so it's a copy of member/snap/db. That isn't a safe backup: the server
            can write to the file while you copy it, and the latest writes may only be in the write-ahead log (WAL). Use
            `etcdctl snapshot save` instead.""",
            [
                events.written("/orders/(?!late)").with_remark("the last order before the accident"),
                "backup.db: put <- the last one in the copy, which can be older",
            ],
        )
    if not accident_happened:
        raise Mistake("no accident yet", "You have a backup. Now run ./accident, then restore the backup.")
    with open(lab.path("backup.db"), "rb") as file:
        if LATE_ORDER.encode() in file.read():
            raise Mistake(
                "backup after the accident",
                """backup.db contains the order that ./accident added, so you saved it too late and the deleted orders
                aren't in it. Run `labs reset` to start over. You won't get a second chance in production, so take
                backups on a schedule.""",
                [
                    events.request("deleteRange", "/orders/").with_remark("the orders are lost"),
                    "snapshot save <- too late",
                ],
            )


def check_backup_usable(lab):
    """The student must keep the backup intact, even once it has been restored."""
    is_snapshot = lab.run("etcdutl", "snapshot", "status", "backup.db").succeeded
    contents = lab.read("backup.db")
    if not is_snapshot or any(key not in contents for key in lab.secrets["orders"]):
        problem = "doesn't contain all the orders" if is_snapshot else "is rejected by `etcdutl snapshot status`"
        raise Mistake(
            "an unusable backup",
            f"""backup.db {problem}. If the cluster has all the original orders, save a new snapshot. Otherwise, run
            `labs reset` to start over.""",
            ["snapshot save"],
        )


def check_member_responds(lab, name):
    """If a member doesn't respond, its log may show which step of the restore went wrong."""
    try:
        lab.check_responds(name)
    except Mistake:
        if copies := [member for member in MEMBERS if lab.exited_with(member, server_log.COPIED_DIRECTORY)]:
            raise Mistake(
                "one restored directory copied to all members",
                f"""{copies[0]} refuses to start because its data directory belongs to another member. A restored
                directory contains one member's ID, so you can't copy it to the others. Run `etcdutl snapshot restore`
                once per member, with that member's --name and --initial-advertise-peer-urls.""",
                [r"\$ .*snapshot restore <- this is one member", f"logs/{copies[0]}.log: belongs to member"],
            ) from None
        all_running = all(lab.is_running(member) for member in MEMBERS)
        if server_log.CLUSTER_ID_MISMATCH not in lab.last_error(name) or not all_running:
            raise
        raise Mistake(
            "not all members restored",
            """Only some of the members are running on restored data. A restore creates a new cluster, so the restored
            members and the old ones reject each other's messages. Restore the snapshot once per member, then restart
            all three.""",
            [
                r"\$ .*snapshot restore",
                events.lost_message("preVote"),
                events.lost_message("preVote").with_remark("the others reject it"),
            ],
        ) from None


def check_restored_as_one_cluster(lab):
    ran_restore = bool(lab.recorded_commands("snapshot restore"))
    if not ran_restore and lab.cluster_id("n1") == lab.secrets["cluster"]:
        raise Mistake(
            "not restored yet",
            """backup.db contains the orders, but you haven't restored it yet. Use `etcdutl snapshot restore` to create
            a new data directory for each member.""",
            [events.request("deleteRange", "/orders/(?!late)").with_remark("the orders are lost")],
        )

    cluster_ids = {lab.cluster_id(name) for name in MEMBERS}
    if len(cluster_ids) > 1 or len(lab.etcdctl("member", "list").splitlines()) != len(MEMBERS):
        raise Mistake(
            "restored without name and peer URLs",
            """The three members aren't in the same cluster. Each restore needs that member's --name and
            --initial-advertise-peer-urls, plus an --initial-cluster that lists all three. Otherwise each member forms
            its own cluster and accepts writes that the others never see. Restore again with these flags.""",
            [
                r"\$ .*snapshot restore",
                events.elected(),
                events.elected(),
                events.elected().with_remark("three leaders, three clusters"),
            ],
        )


def check_orders(lab, expected):
    """Each member's local copy must have the original orders, which only the backup can bring back."""
    for name in MEMBERS:
        if lab.missing_keys(expected, name) and LATE_ORDER in lab.stored_keys(name):
            raise Mistake(
                "still using the old data directory",
                f"""{name} is still serving the data from after the accident. A restore only creates a new directory and
                doesn't switch the member over to it. Point --data-dir in {name}.flags at the restored directory and
                restart {name}.""",
                [
                    r"\$ .*snapshot restore",
                    events.started().on(name),
                    f"{name}.flags: --data-dir <- not the restored directory",
                ],
            )
        lab.check_keys_kept(expected, name, REMEDY)


LAB = engine.LocalLab(HINTS, start, check)
