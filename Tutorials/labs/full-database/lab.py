"""A full database: compact, defragment the followers and then the leader, and clear the alarm.

Old values of one large key have used up the quota. The order of the repair matters, so besides the final state, the
check looks at the student's commands and the members' logs.
"""

import json
import re
from dataclasses import dataclass

import engine
from engine import Mistake, events, server_log

HINTS = [
    "Start by discarding the old values with `etcdctl compaction REVISION`. `etcdctl get /report --keys-only -w "
    "fields` prints the revision to use.",
    "Compaction only frees space inside the files. To shrink one member's file, run `ETCDCTL_ENDPOINTS=$N1 etcdctl "
    "defrag`. Do the leader last.",
    "Once all three files have shrunk, run `etcdctl alarm disarm`.",
]
MEMBERS = ["n1", "n2", "n3"]
QUOTA = 2_000_000
REPORT_BYTES = 150_000
ORDER_COUNT = 3
#: Part of the etcd API's fixed error for a write that exceeds the quota.
NO_SPACE_ERROR = "space exceeded"


@dataclass
class Defragmentation:
    timestamp: str  # In ISO 8601 format, so it sorts as text.
    was_leader: bool


def start(lab, rng):
    # With the long timeout, the leader stays the same on a busy machine.
    lab.create_members(MEMBERS, flags=[f"--quota-backend-bytes={QUOTA}", "--election-timeout=5000"])
    orders = {}
    for _ in range(ORDER_COUNT):
        key = f"/orders/{rng.randrange(1000, 9999)}"
        orders[key] = rng.choice(["paid", "sent"])
    lab.put_keys(orders)

    # `etcdctl defrag` starts with n1. Making n1 the leader forces the student to choose the order.
    n1_id = lab.status_of("n1")["header"]["member_id"]
    lab.etcdctl("move-leader", f"{n1_id:x}")

    fill_database(lab)
    lab.secrets["keys"] = lab.stored_keys()
    response = json.loads(lab.etcdctl("get", "/report", "--keys-only", "-w", "json"))
    lab.secrets["revision"] = response["header"]["revision"]
    lab.write("answers.txt", "# Is compaction alone enough to let the shop write again? yes or no\nprediction:\n")


def fill_database(lab):
    """Overwrites /report until its history exceeds the quota."""

    def is_write_rejected():
        result = lab.run("etcdctl", "put", "/report", text="x" * REPORT_BYTES)
        return NO_SPACE_ERROR in result.output

    engine.wait_for(is_write_rejected, "the database is full")
    engine.wait_for(lambda: "NOSPACE" in lab.etcdctl("alarm", "list"), "the NOSPACE alarm is raised")


def repair_steps(lab):
    """Returns the student's successful repair commands in order, each as "compact", "defrag" or "disarm"."""
    steps = []
    for command in lab.recorded_commands():
        if command.succeeded:
            steps += re.findall("compact|defrag|disarm", command.line)
    return steps


def last_defragmentation(lab, name):
    """Returns when this member last defragmented and whether it was the leader then, or None if it never has."""
    last = None
    is_leader = False
    for entry in lab.log_entries(name):
        if "role" in entry:  # A member logs its role whenever the leadership changes.
            is_leader = entry["role"] == "leader"
        elif entry["msg"] == server_log.DEFRAGMENTED:
            last = Defragmentation(entry["ts"], was_leader=is_leader)
    return last


def check(lab):
    prediction = lab.yes_or_no("prediction")
    check_no_shortcuts(lab)

    steps = repair_steps(lab)
    defragmentations = {name: last_defragmentation(lab, name) for name in MEMBERS}
    check_compacted_and_defragmented(lab, steps, defragmentations)
    check_compacted_first(lab, steps)
    check_leader_last(defragmentations)
    check_accepts_writes(lab)

    kilobytes = lab.status_of("n1")["dbSize"] // 1000
    return f"""The shop can write again, and each database file is about {kilobytes} kB. You
        predicted `{prediction}`. Compaction alone isn't enough, because the quota applies to the file size, and the
        alarm stays active until you clear it."""


def check_no_shortcuts(lab):
    """The student may neither raise the quota nor destroy any data."""
    for name in MEMBERS:
        if lab.status_of(name).get("dbSizeQuota") != QUOTA:
            raise Mistake(
                "the quota was raised",
                f"""Raising the quota buys time in an emergency, but old values will eventually fill the larger file
                too. Restart {name} with --quota-backend-bytes={QUOTA} and free up space instead.""",
                [f"{name}.flags: --quota-backend-bytes <- no space was freed"],
            )
    if lab.missing_keys(lab.secrets["keys"]) and lab.recorded_commands(" del "):
        raise Mistake(
            "keys were deleted",
            """Deleting keys doesn't free any space, because a deletion only adds to the history, and old values are
            what's filling the database. Run `labs reset` to start over.""",
            ["etcdctl .*del <- the history remains"],
        )
    for name in MEMBERS:
        lab.check_keys_kept(lab.secrets["keys"], name)


def check_accepts_writes(lab):
    if "NOSPACE" in lab.etcdctl("alarm", "list"):
        raise Mistake(
            "alarm not cleared",
            """There's free space now, but the members will keep rejecting writes until you clear the alarm. Run
            `etcdctl alarm disarm`.""",
            [events.out_of_space(), "etcdctl .*defrag <- the alarm remains"],
        )
    lab.etcdctl("put", "/check", "written")


def check_compacted_and_defragmented(lab, steps, defragmentations):
    missing = [name for name in MEMBERS if not defragmentations[name]]

    # Reading a revision from shortly before the database filled up fails once it has been compacted.
    old_revision = lab.secrets["revision"] - 2
    is_compacted = not lab.run("etcdctl", "get", "/report", "--keys-only", f"--rev={old_revision}").succeeded
    just_disarmed = bool(steps) and steps[-1] == "disarm"
    if just_disarmed and (missing or not is_compacted):
        raise Mistake(
            "alarm cleared too early",
            """The alarm is only a symptom. As long as any member's file is full, the next large write will raise it
            again. Compact, defragment all three members, and then clear the alarm.""",
            [events.out_of_space(), "etcdctl .*disarm <- a file is still full"],
        )
    if not is_compacted:
        raise Mistake(
            "history not compacted",
            f"""Defragmentation only reclaims free pages, and the pages holding old values of /report are still in use.
            Run `etcdctl compaction {lab.secrets["revision"]}` first.""",
            [events.out_of_space(), "etcdctl .*(defrag|compact) <- old values remain"],
        )
    if missing:
        raise Mistake(
            "a member was not defragmented",
            f"""Compaction is replicated to every member through the Raft log, but defragmentation only affects the
            endpoint you send it to. You still need to defragment {" and ".join(missing)}.""",
            ["etcdctl .*compact <- all members", "etcdctl .*defrag <- only this member"],
        )


def check_compacted_first(lab, steps):
    """The order was wrong if a file is still large, or if no defragmentation followed the first compaction."""
    has_large_file = any(lab.status_of(name)["dbSize"] > QUOTA / 2 for name in MEMBERS)
    compacted_too_late = "compact" in steps and "defrag" not in steps[steps.index("compact") :]
    if has_large_file or compacted_too_late:
        raise Mistake(
            "defragmented before the compaction",
            """The files couldn't shrink because they had no free pages yet. Wait until `etcdctl endpoint status -w
            table` shows that the space in use has dropped, then defragment again.""",
            ["etcdctl .*defrag <- nothing is free yet", "etcdctl .*compact <- frees pages inside the files"],
        )


def check_leader_last(defragmentations):
    latest = max(defragmentation.timestamp for defragmentation in defragmentations.values())
    for name, defragmentation in defragmentations.items():
        if defragmentation.was_leader and defragmentation.timestamp < latest:
            raise Mistake(
                "leader defragmented before a follower",
                f"""{name} was the leader, and in Go etcd all writes stall while the leader is defragmenting. Start with
                the followers, so you learn how long it takes while the other two members keep serving. Defragment
                again in that order, choosing each member as in `ETCDCTL_ENDPOINTS=$N2 etcdctl defrag`.""",
                [events.elected().on(name), f"etcdctl .*defrag <- {name} was not the last"],
            )


LAB = engine.LocalLab(HINTS, start, check)
