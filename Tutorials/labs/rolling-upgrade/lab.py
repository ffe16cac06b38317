"""Rolling upgrade: roll back a failed upgrade, then redo it while a client keeps writing."""

import datetime
import json
import os
import re

import labs
from labs import Mistake

HINTS = [
    "`member status` tells you why a member isn't running. Fix that member first, because the cluster needs both of "
    "the others while it's down.",
    "For each member: edit its .flags file, run `member restart NAME`, and repeat `etcdctl endpoint health` until all "
    "three are healthy.",
    "Take the snapshot from a single member: `etcdctl --endpoints $N1 snapshot save before.db`.",
]
MEMBERS = ["n1", "n2", "n3"]
#: A client that keeps placing orders, and prints the key of each one that's acknowledged.
SHOP = (
    "trap exit TERM; while sleep 0.2; do key=/orders/$(date +%s%N); etcdctl put $key paid >/dev/null 2>&1 && echo "
    "$key; done"
)
DOWN = "-"


def start(lab, rng):
    lab.create_members(MEMBERS, flags=["--cluster-version=3.6"])
    labs.wait_for(
        lambda: all(lab.status_of(name).get("storageVersion") == "3.6.0" for name in MEMBERS),
        "the cluster has version 3.6",
    )
    first, broken, last = rng.sample(MEMBERS, 3)
    lab.values.update(first=first, broken=broken, last=last)

    # Stage the failed upgrade: one member reaches 3.7, and the next gets a flag that makes it exit.
    for name, extra_flag in (first, ""), (broken, "\n--feature-gates=InitialCorruptionCheck=true"):
        lab.wait_until_healthy()
        lab.write(
            f"{name}.flags",
            lab.read(f"{name}.flags").replace("--cluster-version=3.6", "--cluster-version=3.7" + extra_flag),
        )
        lab.stop_program(name)
        lab.start_member(name)
    labs.wait_for(lambda: not lab.process(broken), f"{broken} has exited")
    # Not the etcdctl in bin, which would record these commands as the student's.
    lab.start_program(
        "client", ["sh", "-c", SHOP], PATH=f"{os.path.dirname(labs.program('etcdctl'))}:{os.environ['PATH']}"
    )
    lab.write("answers.txt", "# What is the cluster version, now that one member is running 3.7?\nprediction:\n")


def check(lab):
    first = lab.values["first"]
    (prediction,) = lab.answers("prediction")
    lab.check_restarted(*MEMBERS)
    check_order(lab)
    for name in MEMBERS:
        if not lab.process(name) and "invalid downgrade" in lab.quote_last_error(name):
            raise Mistake(
                "rolled back too late",
                f"""The cluster version is already 3.7, so {name} refuses to run as 3.6. Start it as 3.7 again. Going
                back now requires a downgrade, which starts with `etcdctl downgrade enable 3.6`.""",
                diagram(lab.directory, f"{name} cannot roll back"),
            )
        lab.status_of(name)  # raises a Mistake if it does not run
    old = [name for name in MEMBERS if not lab.status_of(name)["version"].startswith("3.7")]
    rows = [row for _, row in history(lab.directory)]

    # A rollback shows up as 3.7 followed by 3.6 in the member's history.
    if not re.search(r"3\.7.*3\.6", " ".join(row[first] for row in rows)):
        raise Mistake(
            "not rolled back",
            f"""You haven't rolled {first} back to 3.6. That only takes a restart, as long as the cluster version is
            still 3.6. {"Do it now." if old else "It is too late for that, so run `labs reset` to start over."}""",
            diagram(lab.directory, f"{first} stays at 3.7"),
        )
    status, output = lab.run("etcdutl", "snapshot", "status", "before.db", "-w", "json")
    if status != 0 or json.loads(output).get("version") != "3.6.0":
        raise Mistake(
            "no snapshot of the old version",
            f"""{"There is no snapshot named before.db" if status else "before.db is a 3.7 snapshot"}, so you have no
            backup that etcd 3.6 could restore. Save one while the cluster version is still 3.6. If it's too late for
            that, run `labs reset` to start over.""",
            diagram(lab.directory, "no 3.6 snapshot"),
        )
    if old:
        raise Mistake(
            "a member was not upgraded",
            f"""The cluster version is the lowest version that any member runs, so it will stay at 3.6 until you restart
            {" and ".join(old)} with --cluster-version=3.7.""",
            diagram(lab.directory, f"waits for {', '.join(old)}"),
        )
    labs.wait_for(
        lambda: all(lab.status_of(name).get("storageVersion") == "3.7.0" for name in MEMBERS),
        "the cluster has version 3.7",
    )
    acked = re.findall(r"(?m)^/orders/\d+(?=\n)", lab.read("logs/client.log"))
    if missing := set(acked) - set(lab.keys("/orders/")):
        raise Mistake(
            "orders were lost",
            f"""{len(missing)} acknowledged orders are missing. You don't need a restore to roll back, because the
            members keep their data directories. Run `labs reset` to start over.""",
            diagram(lab.directory),
        )
    return f"""The cluster is on 3.7 and has all {len(acked)} orders it acknowledged. You predicted `{prediction}`.
        The cluster version stayed at 3.6 until the last member was upgraded. Run `versions` to see the timeline."""


def check_order(lab):
    """Raises a Mistake if the cluster lost quorum during the upgrade."""
    for moment, row in history(lab.directory):
        down = [name for name in MEMBERS if row[name] == DOWN]
        if len(down) > 1:
            raise Mistake(
                "two members down at once",
                f"""{" and ".join(down)} were down at the same time, so the shop couldn't write. Before you restart a
                member, use `etcdctl endpoint health` to check that the other two are healthy. Run `labs reset` to start
                over.""",
                diagram(lab.directory, "no quorum", until=moment),
            )
        if row["cluster"] == "3.7":
            return


# ---- Reconstructing the version history from the servers' logs


def changes(directory, name):
    """Yields (time, column, version) whenever this member started or stopped serving, or saw a new cluster version."""
    member_version = cluster_version = "3.6"
    with open(f"{directory}/logs/{name}.log", encoding="utf-8", errors="replace") as file:
        entries = [json.loads(line) for line in file if line.startswith("{") and line.endswith("}\n")]
    for entry in entries:
        moment = datetime.datetime.strptime(entry["ts"], "%Y-%m-%dT%H:%M:%S.%f%z").timestamp()
        if entry["msg"] == "Running: ":
            # The last --cluster-version flag wins. Without one, the member follows the cluster's version.
            member_version = [cluster_version, *re.findall(r"-cluster-version[= ](3\.\d)", " ".join(entry["args"]))][-1]
        if entry["msg"] in ("Running: ", "received signal; shutting down"):
            yield moment, name, DOWN
        elif entry["msg"] == "ready to serve client requests":
            yield moment, name, member_version
        elif entry["msg"] == "updated cluster version":
            cluster_version = entry["to"][:3]
            yield moment, "cluster", cluster_version


def history(directory):
    """Returns (time, versions) for every change since all the members were first serving."""
    rows = []
    row = {**dict.fromkeys(MEMBERS, DOWN), "cluster": "3.6"}
    all_changes = [change for name in MEMBERS for change in changes(directory, name)]
    for moment, name, version in sorted(all_changes, key=lambda change: change[0]):
        if row[name] != version:
            row = {**row, name: version}
            if rows or DOWN not in row.values():
                rows.append((moment, row))
    return rows


def diagram(directory, remark="", until=float("inf")):
    lines = ["time      n1    n2    n3    cluster   (-: not serving)"]
    for moment, row in [(moment, row) for moment, row in history(directory) if moment <= until][-18:]:
        lines.append(
            f"{datetime.datetime.fromtimestamp(moment):%H:%M:%S}  "
            + "".join(f"{version:6}" for version in row.values()).rstrip()
        )
    return "\n".join(lines) + (f"  <- {remark}" if remark else "")


def versions(lab):
    print(diagram(lab.directory))


LAB = labs.LocalLab(
    HINTS,
    start,
    check,
    tools=[
        labs.Tool("versions", "Show a timeline of the members' versions.", versions),
    ],
)
