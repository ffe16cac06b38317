"""Rolling upgrade: roll back a failed upgrade, then redo it while a client keeps writing.

Changing a member's --cluster-version flag stands in for replacing its binary. The final state doesn't show whether the
student rolled back or kept quorum along the way, so the check rebuilds a timeline from the members' logs.
"""

import datetime
import json
import os
import re
from dataclasses import dataclass

import engine
from engine import Mistake, server_log

HINTS = [
    "`member status` tells you why a member isn't running. Fix that member first, because the cluster needs both of "
    "the others while it's down.",
    "For each member: edit its .flags file, run `member restart NAME`, and repeat `etcdctl endpoint health` until all "
    "three are healthy.",
    "Take the snapshot from a single member: `ETCDCTL_ENDPOINTS=$N1 etcdctl snapshot save before.db`.",
]
MEMBERS = ["n1", "n2", "n3"]
#: A client that keeps placing orders, and prints the key and revision of each one that's acknowledged.
SHOP = """
trap exit TERM
while sleep 0.2; do
    key=/orders/$(date +%s%N)
    etcdctl put $key paid -w fields 2>/dev/null | sed -n "s|^.Revision. : |$key at revision |p"
done
"""
OLD_VERSION = "3.6"
NEW_VERSION = "3.7"
#: A flag that the server rejects at startup.
BAD_FLAG = "--feature-gates=InitialCorruptionCheck=true"

#: The timeline has a column for each member, and this one for the cluster version.
CLUSTER = "cluster"
#: What the timeline shows instead of a version while a member isn't serving.
DOWN = "-"
MAX_DIAGRAM_ROWS = 18


@dataclass
class VersionChange:
    time: float
    column: str
    version: str


@dataclass
class TimelineRow:
    time: float
    versions: dict[str, str]  # By column.


def start(lab, rng):
    lab.create_members(MEMBERS, flags=[f"--cluster-version={OLD_VERSION}"])
    wait_for_storage_version(lab, OLD_VERSION)
    first, broken, last = rng.sample(MEMBERS, 3)
    lab.values.update(first=first, broken=broken, last=last)

    # Stage the failed upgrade: one member reaches 3.7, and the next gets a flag that makes it exit.
    upgrade(lab, first)
    upgrade(lab, broken, extra_flags=[BAD_FLAG])
    engine.wait_for(lambda: not lab.is_running(broken), f"{broken} has exited")

    start_shop(lab)
    lab.write("answers.txt", "# What is the cluster version, now that one member is running 3.7?\nprediction:\n")


def start_shop(lab):
    # The client bypasses the etcdctl wrapper in bin, which would record its commands as the student's.
    binaries = os.path.dirname(engine.program("etcdctl"))
    lab.start_program("client", ["sh", "-c", SHOP], PATH=f"{binaries}:{os.environ['PATH']}")


def upgrade(lab, name, extra_flags=()):
    """Restarts a member with the new version, once the whole cluster is healthy."""
    lab.wait_until_healthy()
    new_flags = "\n".join([f"--cluster-version={NEW_VERSION}", *extra_flags])
    flags = lab.read(f"{name}.flags").replace(f"--cluster-version={OLD_VERSION}", new_flags)
    lab.write(f"{name}.flags", flags)
    lab.stop_program(name)
    lab.start_member(name)


def wait_for_storage_version(lab, version):
    def all_have_version():
        return all(lab.status_of(name).get("storageVersion") == f"{version}.0" for name in MEMBERS)

    engine.wait_for(all_have_version, f"the cluster has version {version}")


def check(lab):
    prediction = lab.answer("prediction")
    if not lab.is_running("client"):
        raise Mistake("the lab is stopped", "The shop's client isn't running. Run `labs start` to continue.")
    lab.check_restarted(*MEMBERS)
    check_quorum_kept(lab)
    check_members_respond(lab)

    not_upgraded = [name for name in MEMBERS if not lab.status_of(name)["version"].startswith(NEW_VERSION)]
    check_rolled_back(lab, is_still_possible=bool(not_upgraded))
    check_snapshot(lab)
    check_all_upgraded(lab, not_upgraded)

    acked = acknowledged_orders(lab)
    lab.check_keys_kept(acked)
    return f"""The cluster is on 3.7 and has all {len(acked)} orders it acknowledged. You predicted `{prediction}`.
        The cluster version stayed at 3.6 until the last member was upgraded. Run `versions` to see the timeline."""


def check_members_respond(lab):
    for name in MEMBERS:
        if lab.exited_with(name, server_log.INVALID_DOWNGRADE):
            raise Mistake(
                "rolled back too late",
                f"""The cluster version is already 3.7, so {name} refuses to run as 3.6. Start it as 3.7 again. Going
                back now requires a downgrade, which starts with `etcdctl downgrade enable 3.6`.""",
                diagram(lab, f"{name} cannot roll back"),
            )
        lab.check_responds(name)


def has_rolled_back(lab, name):
    """Whether a member has served with the old version after serving with the new one."""
    served = [row.versions[name] for row in timeline(lab)]
    return NEW_VERSION in served and OLD_VERSION in served[served.index(NEW_VERSION) :]


def check_rolled_back(lab, is_still_possible):
    first = lab.values["first"]
    if not has_rolled_back(lab, first):
        advice = "Do it now." if is_still_possible else "It is too late for that, so run `labs reset` to start over."
        raise Mistake(
            "not rolled back",
            f"""You haven't rolled {first} back to 3.6. That only takes a restart, as long as the cluster version is
            still 3.6. {advice}""",
            diagram(lab, f"{first} stays at 3.7"),
        )


def check_snapshot(lab):
    result = lab.run("etcdutl", "snapshot", "status", "before.db", "-w", "json")
    status_line = result.output.partition("\n")[0]  # A warning may follow it.
    if not result.succeeded or json.loads(status_line).get("version") != f"{OLD_VERSION}.0":
        problem = "before.db is a 3.7 snapshot" if result.succeeded else "There is no snapshot named before.db"
        raise Mistake(
            "no snapshot of the old version",
            f"""{problem}, so you have no backup that etcd 3.6 could restore. Save one while the cluster version is
            still 3.6. If it's too late for that, run `labs reset` to start over.""",
            diagram(lab, "no 3.6 snapshot"),
        )


def check_all_upgraded(lab, not_upgraded):
    if not_upgraded:
        raise Mistake(
            "a member was not upgraded",
            f"""The cluster version is the lowest version that any member runs, so it will stay at 3.6 until you restart
            {" and ".join(not_upgraded)} with --cluster-version=3.7.""",
            diagram(lab, f"waits for {', '.join(not_upgraded)}"),
        )
    wait_for_storage_version(lab, NEW_VERSION)


def acknowledged_orders(lab):
    """Returns the orders in the client's log. It's still running, so we skip a line that it hasn't finished writing."""
    orders = {}
    for key, revision in re.findall(r"(?m)^(/orders/\d+) at revision (\d+)\n", lab.read("logs/client.log")):
        orders[key] = {"value": "paid", "create_revision": int(revision), "mod_revision": int(revision)}
    return orders


def check_quorum_kept(lab):
    """Raises a Mistake if the cluster lost quorum during the upgrade, since the lab was last resumed."""
    for row in timeline(lab):
        down = [name for name in MEMBERS if row.versions[name] == DOWN]
        if len(down) > 1 and row.time > lab.secrets.get("resumed", 0):
            raise Mistake(
                "two members down at once",
                f"""{" and ".join(down)} were down at the same time, so the shop couldn't write. Before you restart a
                member, use `etcdctl endpoint health` to check that the other two are healthy. Run `labs reset` to start
                over.""",
                diagram(lab, "no quorum", until=row.time),
            )
        # Once the upgrade is complete, the student is free to stop the lab.
        if row.versions[CLUSTER] == NEW_VERSION:
            return


# ---- Reconstructing the version history from the servers' logs


def version_changes(lab, name):
    """Yields a change whenever this member started or stopped serving, or saw a new cluster version."""
    member_version = OLD_VERSION
    cluster_version = OLD_VERSION
    for entry in lab.log_entries(name):
        time = datetime.datetime.strptime(entry["ts"], "%Y-%m-%dT%H:%M:%S.%f%z").timestamp()
        if entry["msg"] == server_log.STARTING:
            # The last --cluster-version flag wins. Without one, the member follows the cluster's version.
            flag_values = re.findall(r"-cluster-version[= ](3\.\d)", " ".join(entry["args"]))
            member_version = flag_values[-1] if flag_values else cluster_version
            # A crash logs nothing, so this may be the first sign that the member was down.
            yield VersionChange(time, name, DOWN)
        elif entry["msg"] == server_log.SHUTTING_DOWN:
            yield VersionChange(time, name, DOWN)
        elif entry["msg"] == server_log.READY:
            yield VersionChange(time, name, member_version)
        elif entry["msg"] == server_log.CLUSTER_VERSION_UPDATED:
            major, minor, *_ = entry["to"].split(".")
            cluster_version = f"{major}.{minor}"
            yield VersionChange(time, CLUSTER, cluster_version)


def timeline(lab):
    """Returns a row for every change since all the members were first serving."""
    changes = []
    for name in MEMBERS:
        changes.extend(version_changes(lab, name))
    changes.sort(key=lambda change: change.time)

    rows = []
    current = {name: DOWN for name in MEMBERS}
    current[CLUSTER] = OLD_VERSION
    for change in changes:
        if current[change.column] == change.version:
            continue
        current[change.column] = change.version
        is_bootstrapping = not rows and DOWN in current.values()
        if not is_bootstrapping:
            rows.append(TimelineRow(change.time, current.copy()))
    return rows


def diagram(lab, remark="", until=float("inf")):
    """Draws the timeline's last rows up to a given time, with a remark next to the final one."""
    rows = [row for row in timeline(lab) if row.time <= until]
    lines = ["time      n1    n2    n3    cluster   (-: not serving)"]
    for row in rows[-MAX_DIAGRAM_ROWS:]:
        time = datetime.datetime.fromtimestamp(row.time)
        cells = "".join(f"{version:6}" for version in row.versions.values())
        lines.append(f"{time:%H:%M:%S}  {cells.rstrip()}")
    if remark:
        lines[-1] += f"  <- {remark}"
    return "\n".join(lines)


def versions(lab):
    print(diagram(lab))


class UpgradeLab(engine.LocalLab):
    def resume(self, lab):
        """Reopens the shop after `labs stop` or a reboot. That outage mustn't count against the student."""
        super().resume(lab)
        if lab.is_running("client"):
            return
        engine.wait_for(
            lambda: all(not lab.is_running(name) or lab.is_healthy(name) for name in MEMBERS), "the cluster has quorum"
        )
        lab.secrets["resumed"] = datetime.datetime.now().timestamp()
        lab.save()
        start_shop(lab)


LAB = UpgradeLab(
    HINTS,
    start,
    check,
    tools=[
        engine.Tool("versions", "Show a timeline of the members' versions.", versions),
    ],
)
