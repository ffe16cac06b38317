"""Replication and a lost disk: replace one of three members while the cluster continues to work."""

import shutil
import signal

import labs
from labs import Mistake

HINTS = [
    "Remove the old member first. Find its ID with `etcdctl member list`, then run `etcdctl member remove ID`.",
    "`etcdctl member add NAME --peer-urls=URL` prints the --initial-cluster and --initial-cluster-state for the new "
    "member's .flags file.",
    "Start the new member with an empty data directory. The leader will send it all the data.",
]
MEMBERS = ["n1", "n2", "n3"]


def start(lab, rng):
    lab.create_members(MEMBERS)
    lab.secrets["keys"] = {
        f"/photos/{rng.randrange(100000, 999999)}": rng.choice(["cat", "sea", "moon"]) for _ in range(10)
    }
    for key, value in lab.secrets["keys"].items():
        lab.etcdctl("put", key, value)
    lost = rng.choice(MEMBERS)
    status = lab.status_of(lost)["header"]
    lab.secrets.update(old=status["member_id"], cluster=status["cluster_id"])
    lab.stop_program(lost, signal.SIGKILL)
    shutil.rmtree(lab.path(f"{lost}.etcd"))
    survivors = [name for name in MEMBERS if name != lost]
    lab.values.update(
        lost=lost,
        lost_url=lab.values[lost],
        lost_peer=lab.values[f"{lost}_peer"],
        etcdctl_endpoints=",".join(lab.values[name] for name in survivors),
    )
    lab.write(
        "answers.txt", "# Does the cluster still accept writes, with two of three members? yes or no\nprediction:\n"
    )


def check(lab):
    lost = lab.values["lost"]
    (prediction,) = lab.yes_or_no("prediction")
    survivors = [name for name in MEMBERS if name != lost]
    for name in survivors:
        if (
            lab.status_of(name)["header"]["cluster_id"] != lab.secrets["cluster"]
            or lab.keys("/photos/", name) != lab.secrets["keys"]
        ):
            raise Mistake(
                "a new cluster instead of a new member",
                f"""{name} no longer has its original data. Two members were healthy, so there was no need to restart or
                restore them. Run `labs reset` to start over.""",
                [f"{name} starts"],
            )
    listed = lab.etcdctl("member", "list")

    # The columns are ID (in hex), status, name, peer URLs, client URLs and whether the member is a learner. The name is
    # empty until the member first starts.
    members = [line.split(", ") for line in listed.splitlines()]
    has_learner = any(member[-1] == "true" for member in members)  # `endpoint health` fails on a learner.
    rejected_adds = [command for status, command in lab.recorded_commands() if status != 0 and "member add" in command]
    has_old_member = any(int(member[0], 16) == lab.secrets["old"] for member in members)
    if len(members) > 3 or (has_old_member and rejected_adds):
        raise Mistake(
            "added before the old one was removed",
            f"""The failed member is still part of the cluster. Adding a fourth would raise the quorum to 3 with only 2
            members running, which would block all writes. That's why etcd rejects `member add` with `unhealthy
            cluster`. Remove the old member, {lab.secrets["old"]:x}, first.""",
            [r"\$ etcdctl .*member add", "rejects request .*cluster <- 2 of 4 would not be a quorum"],
        )
    if has_old_member:
        raise Mistake(
            "the old member is still in the list",
            f"""The old {lost} is still a member. It acknowledged writes that aren't on the new disk, so it mustn't
            rejoin under the same ID. Remove it from the cluster and add a new member.""",
            [
                f"{lost} writes /photos/ <- it acknowledged this, then lost its disk",
                f"logs/{lost}.log: already been bootstrapped",
            ],
        )
    if len(members) < 3:
        raise Mistake(
            "removed but not replaced",
            "The cluster has only two members, so it will lose quorum if either one fails. Add a third.",
            [f"proposes entry .*: remove {lost}", "configuration: voters <- both are needed for quorum"],
        )
    wrong_url_member = next(
        (
            member
            for member in members
            if member[2] in (lost, "") and lab.values["lost_peer"] not in member[3].split(",")
        ),
        None,
    )
    if wrong_url_member:
        raise Mistake(
            "added with the wrong URL",
            f"""You added a member at {wrong_url_member[3]}, but `member add` needs the peer URL from
            --initial-advertise-peer-urls, {lab.values["lost_peer"]}, not the client endpoint. Fix it with `etcdctl
            member update {wrong_url_member[0]} --peer-urls={lab.values["lost_peer"]}`.""",
            [
                r"\$ etcdctl .*member add",
                f"{lost}.flags: --listen-client <- for clients",
                f"{lost}.flags: --initial-advertise <- for peers",
            ],
        )
    labs.wait_for(
        lambda: (
            has_learner
            or not lab.process(lost)
            or lab.run("etcdctl", "--endpoints", lab.values["lost_url"], "endpoint", "health")[0] == 0
        ),
        f"{lost} is healthy",
    )
    if "permanently removed" in lab.quote_last_error(lost):
        lab.status_of(lost)  # raises a Mistake that explains this
    problem = lab.quote_last_error(lost)
    if not lab.process(lost) or lab.status_of(lost)["header"]["cluster_id"] != lab.secrets["cluster"]:
        if f"{lab.secrets['old']:x}" in problem:
            problem = ""  # This error dates from before the old member was removed.
        raise Mistake(
            "added but not started",
            f"""You've added {lost}, but it isn't running as part of the cluster. Set --initial-cluster-state=existing
            in its .flags file, since `new` would bootstrap a separate cluster. Then run `member start {lost}`.
            {problem}""",
            [
                "proposes entry .*: add",
                "configuration: voters",
                f"Append .*never received <- {lost} is not a member yet",
            ],
        )
    labs.check_no_learners(listed)
    if lab.keys("/photos/", lost) != lab.secrets["keys"]:
        raise Mistake("a member lags behind", f"{lost} doesn't have all the keys yet. Check again in a moment.")
    return f"""{lost} has joined with a new member ID and received all {len(lab.secrets["keys"])} keys from the leader.
        You predicted `{prediction}`. The cluster kept accepting writes throughout, because two out of three members
        make a quorum."""


LAB = labs.LocalLab(HINTS, start, check)
