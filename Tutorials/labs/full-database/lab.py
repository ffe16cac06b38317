"""A full database: compact, defragment the followers and then the leader, and clear the alarm."""

import json
import re

import labs
from labs import Mistake

HINTS = [
    "Start by discarding the old values with `etcdctl compaction REVISION`. `etcdctl get /report --keys-only -w "
    "fields` prints the revision to use.",
    "Compaction only frees space inside the files. To shrink one member's file, run `etcdctl --endpoints $N1 defrag`. "
    "Do the leader last.",
    "Once all three files have shrunk, run `etcdctl alarm disarm`.",
]
MEMBERS = ["n1", "n2", "n3"]
QUOTA = 2_000_000


def start(lab, rng):
    # With the long timeout, the leader stays the same on a busy machine.
    lab.create_members(MEMBERS, flags=[f"--quota-backend-bytes={QUOTA}", "--election-timeout=5000"])
    lab.secrets["keys"] = {f"/orders/{rng.randrange(1000, 9999)}": rng.choice(["paid", "sent"]) for _ in range(3)}
    for key, value in lab.secrets["keys"].items():
        lab.etcdctl("put", key, value)
    # `etcdctl defrag` starts with n1. Making n1 the leader forces the student to choose the order.
    lab.etcdctl("move-leader", f"{lab.status_of('n1')['header']['member_id']:x}")
    labs.wait_for(
        lambda: "space exceeded" in lab.run("etcdctl", "put", "/report", text="x" * 150_000)[1], "the database is full"
    )
    labs.wait_for(lambda: "NOSPACE" in lab.etcdctl("alarm", "list"), "the NOSPACE alarm is raised")
    response = json.loads(lab.etcdctl("get", "/report", "--keys-only", "-w", "json"))
    lab.secrets["revision"] = response["header"]["revision"]
    lab.write("answers.txt", "# Is compaction alone enough to let the shop write again? yes or no\nprediction:\n")


def last_defragmentation(lab, name):
    """Returns when this member last defragmented and whether it was the leader then, or None if it never has."""
    last = None
    leads = False
    for entry in map(json.loads, re.findall(r"(?m)^\{.*\}$", lab.read(f"logs/{name}.log"))):
        if entry["msg"] == "leadership changed":
            leads = entry["role"] == "leader"
        elif entry["msg"] == "finished defragmenting directory":
            last = entry["ts"], leads
    return last


def check(lab):
    (prediction,) = lab.yes_or_no("prediction")
    for name in MEMBERS:
        if lab.status_of(name).get("dbSizeQuota") != QUOTA:
            raise Mistake(
                "the quota was raised",
                f"""Raising the quota buys time in an emergency, but old values will eventually fill the larger file
                too. Restart {name} with --quota-backend-bytes={QUOTA} and free up space instead.""",
                [f"{name}.flags: --quota-backend-bytes <- no space was freed"],
            )
    if lab.keys("/orders/") != lab.secrets["keys"] or not lab.keys("/report"):
        raise Mistake(
            "keys were deleted",
            """Deleting keys doesn't free any space, because a deletion only adds to the history, and old values are
            what's filling the database. Run `labs reset` to start over.""",
            [r"\$ etcdctl .*del <- the history remains"],
        )
    # The student's successful commands, in order, as one word each.
    done = " ".join(
        word for status, command in lab.recorded_commands() if status == 0 for word in re.findall("compact|defrag|disarm", command)
    )
    check_files(lab, done)
    if "NOSPACE" in lab.etcdctl("alarm", "list"):
        raise Mistake(
            "alarm not cleared",
            """There's free space now, but the members will keep rejecting writes until you clear the alarm. Run
            `etcdctl alarm disarm`.""",
            ["raises the NOSPACE alarm", r"\$ etcdctl .*defrag <- the alarm remains"],
        )
    lab.etcdctl("put", "/check", "written")
    return f"""The shop can write again, and each database file is about {lab.status_of("n1")["dbSize"] // 1000} kB. You
        predicted `{prediction}`. Compaction alone isn't enough, because the quota applies to the file size, and the
        alarm stays active until you clear it."""


def check_files(lab, done):
    """Raises a Mistake unless the history was compacted, and then each member defragmented, the leader last."""
    last = {name: last_defragmentation(lab, name) for name in MEMBERS}
    missing = [name for name in MEMBERS if not last[name]]

    # Reading a revision from shortly before the database filled up fails once it has been compacted.
    is_compacted = lab.run("etcdctl", "get", "/report", "--keys-only", f"--rev={lab.secrets['revision'] - 2}")[0] != 0
    if done.endswith("disarm") and (missing or not is_compacted):
        raise Mistake(
            "alarm cleared too early",
            """The alarm is only a symptom. As long as any member's file is full, the next large write will raise it
            again. Compact, defragment all three members, and then clear the alarm.""",
            ["raises the NOSPACE alarm", r"\$ etcdctl .*disarm <- a file is still full"],
        )
    if not is_compacted:
        raise Mistake(
            "history not compacted",
            f"""Defragmentation only reclaims free pages, and the pages holding old values of /report are still in use.
            Run `etcdctl compaction {lab.secrets["revision"]}` first.""",
            ["raises the NOSPACE alarm", r"\$ etcdctl .*(defrag|compact) <- old values remain"],
        )
    if missing:
        raise Mistake(
            "a member was not defragmented",
            f"""Compaction is replicated to every member through the Raft log, but defragmentation only affects the
            endpoint you send it to. You still need to defragment {" and ".join(missing)}.""",
            [r"\$ etcdctl .*compact <- all members", r"\$ etcdctl .*defrag <- only this member"],
        )

    # The order was wrong if a file is still large, or if no defragmentation followed the first compaction.
    large = [name for name in MEMBERS if lab.status_of(name)["dbSize"] > QUOTA / 2]
    if large or "compact" in done and "defrag" not in done.partition("compact")[2]:
        raise Mistake(
            "defragmented before the compaction",
            """The files couldn't shrink because they had no free pages yet. Wait until `etcdctl endpoint status -w
            table` shows that the space in use has dropped, then defragment again.""",
            [r"\$ etcdctl .*defrag <- nothing is free yet", r"\$ etcdctl .*compact <- frees pages inside the files"],
        )
    for name, (moment, leads) in last.items():
        if leads and moment < max(other for other, _ in last.values()):
            raise Mistake(
                "leader defragmented before a follower",
                f"""{name} was the leader, and in Go etcd all writes stall while the leader is defragmenting. Start with
                the followers, so you learn how long it takes while the other two members keep serving. Use --endpoints
                to defragment again in that order.""",
                [f"{name} becomes leader", rf"\$ etcdctl .*defrag <- {name} was not the last"],
            )


LAB = labs.LocalLab(HINTS, start, check)
