"""Lost quorum: two of three members have lost their disks. The student rebuilds the cluster from the third one."""

import shutil
import signal

import labs
from labs import Mistake

HINTS = [
    "In this lab the survivor has every acknowledged write, but it can't reach quorum alone. `--force-new-cluster` "
    "makes it the only member.",
    "Stop the survivor and back up its data directory, since it's the only copy left. Add a --force-new-cluster line "
    "to its .flags file and start it. Remove that line as soon as the member is healthy.",
    "Add the others one at a time. `etcdctl --endpoints $SURVIVOR_URL member add NAME --peer-urls=URL` prints the "
    "--initial-cluster and --initial-cluster-state to start the new member with. Wait until it's healthy before "
    "adding the next. If you get `unhealthy cluster`, try again in 5 seconds.",
]
MEMBERS = ["n1", "n2", "n3"]


def start(lab, rng):
    lab.create_members(MEMBERS, token="bank")
    lab.secrets["accounts"] = {
        f"/accounts/{rng.randrange(100000, 999999)}": str(rng.randrange(10, 5000)) for _ in range(8)
    }
    for account, amount in lab.secrets["accounts"].items():
        lab.etcdctl("put", account, amount)
    names = [rng.choice(MEMBERS)]
    names += [name for name in MEMBERS if name not in names]
    lab.values.update(survivor=names[0], lost1=names[1], lost2=names[2], survivor_url=lab.values[names[0]])
    # The survivor must have all writes. A linearizable read waits for them.
    lab.etcdctl("--endpoints", lab.values[names[0]], "get", "--prefix", "/accounts/")
    for name in names[1:]:
        lab.stop_program(name, signal.SIGKILL)
        shutil.rmtree(lab.path(f"{name}.etcd"))
    lab.write(
        "answers.txt", "# Does the survivor still respond to `get` with --consistency=s? yes or no\nprediction:\n"
    )


def check(lab):
    (prediction,) = lab.yes_or_no("prediction")
    survivor = lab.values["survivor"]
    lab.status_of(survivor)
    status, output = lab.run("etcdctl", "--endpoints", lab.values[survivor], "--command-timeout=2s", "member", "list")

    # Listing the members needs a quorum. If there's none, work out how far the student has got.
    if status != 0:
        no_votes = [
            f"{survivor} reaches its election timeout",
            f"{survivor} counts its own (pre-)?vote",
            "PreVote .*never received",
            "PreVote .*never received <- 1 of 3 votes is not a majority",
        ]
        lab.check_restarted(survivor)
        if any(status == 0 and "member add" in command for status, command in lab.recorded_commands()):
            for name in MEMBERS:
                if not lab.process(name) and (
                    lab.settings(name).get("initial-cluster-state") == "existing"
                    or "permanently removed" in lab.quote_last_error(name)
                ):
                    lab.status_of(name)  # raises a Mistake with the reason
            raise Mistake(
                "added but not started",
                f"""A two-member cluster needs both members for quorum, so {survivor} can't accept writes until the one
                you added is running. Copy the --initial-cluster and --initial-cluster-state that `member add` printed
                into the new member's .flags file, and start it.""",
                [r"\$ etcdctl .*member add", "configuration: voters <- both are needed for quorum"],
            )
        for name in MEMBERS:
            if not lab.process(name) and "has already been bootstrapped" in lab.quote_last_error(name):
                raise Mistake(
                    "lost member started as if it were new",
                    f"""{name} has an empty disk, but the survivor remembers that it has run before. It refuses to
                    start, because it could otherwise help elect a leader that's missing writes it once acknowledged.
                    Turn the survivor into a single-member cluster, then add {name} as a new member.""",
                    no_votes,
                )
        raise Mistake(
            "no quorum",
            f"""{survivor} can't commit anything without a second member, not even the removal of the lost members. Run
            `labs hint` if you're stuck.""",
            no_votes,
        )
    if forced := [name for name in MEMBERS if "force-new-cluster" in lab.settings(name)]:
        raise Mistake(
            "force new cluster left in the flags",
            """A .flags file still contains --force-new-cluster, so the next time that member restarts, it will drop all
            the others from the cluster again. Use the flag once, then remove it.""",
            [
                f"{survivor} starts",
                f"{survivor} becomes leader <- without the votes of the others",
                *[f"{name}.flags: --force-new-cluster <- again at the next start" for name in forced],
            ],
        )
    accounts = lab.keys("/accounts/", survivor)
    if accounts != lab.secrets["accounts"]:
        raise Mistake(
            "data thrown away",
            f"""{survivor} has {len(accounts)} of the {len(lab.secrets["accounts"])} accounts, and its data directory
            was the only copy left. Always back up the surviving data before you repair a cluster.""",
            [f"{survivor} writes /accounts/ <- the last account", f"{survivor} restores term <- an empty disk"],
        )
    count = len(output.splitlines())
    if count < 3:
        raise Mistake(
            "fewer than three members",
            f"""The cluster is working again, but it only has {count} of its 3 members, so it can't survive another
            failure. Add the rest with `etcdctl member add`, one at a time.""",
            [f"{survivor} counts its own (pre-)?vote: 1 granted", f"{survivor} becomes leader <- alone"]
            if count == 1
            else ["configuration: voters <- if either fails, quorum is lost"],
        )
    statuses = [lab.status_of(name) for name in MEMBERS]
    if len({member_status["header"]["cluster_id"] for member_status in statuses}) > 1:
        raise Mistake(
            "two clusters",
            "The members belong to different clusters. Start the added ones with --initial-cluster-state=existing.",
        )
    labs.check_no_learners(output)
    for name in MEMBERS:
        if lab.keys("/accounts/", name) != accounts:
            raise Mistake("a member lags behind", f"{name} doesn't have all the accounts yet. Check again in a moment.")
    return f"""All three members are serving the {len(accounts)} accounts. You predicted `{prediction}`. The survivor
        did answer serializable reads, which don't need a quorum. Those reads can be stale, though, and it couldn't
        acknowledge any writes."""


LAB = labs.LocalLab(HINTS, start, check)
