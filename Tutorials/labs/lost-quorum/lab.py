"""Lost quorum: two of three members have lost their disks. The student rebuilds the cluster from the third one."""

import shlex
import shutil
import signal

import engine
from engine import Mistake, events, server_log

HINTS = [
    "In this lab the survivor has every acknowledged write, but it can't reach quorum alone. `--force-new-cluster` "
    "makes it the only member.",
    "Stop the survivor and back up its data directory, since it's the only copy left. Add a --force-new-cluster line "
    "to its .flags file and start it. Remove that line as soon as the member is healthy.",
    "Add the others one at a time, as learners. A learner doesn't vote, so a typo can't cost you quorum again. "
    "`ETCDCTL_ENDPOINTS=$SURVIVOR_URL etcdctl member add NAME --learner --peer-urls=URL` prints the --initial-cluster "
    "and --initial-cluster-state to start it with. Once it's running, make it a voter with "
    "`ETCDCTL_ENDPOINTS=$SURVIVOR_URL etcdctl member promote ID`. If either command is rejected, try again in 5 "
    "seconds.",
]
MEMBERS = ["n1", "n2", "n3"]
ACCOUNT_COUNT = 8
#: The revision of a store that has never been written to.
EMPTY_REVISION = 1
#: How to get back accounts that were lost during the repair.
REMEDY = "rebuild the cluster from your copy of the survivor's data (without one, start over with `labs reset`)"


def start(lab, rng):
    lab.create_members(MEMBERS, token="bank")
    accounts = {}
    for _ in range(ACCOUNT_COUNT):
        account = f"/accounts/{rng.randrange(100000, 999999)}"
        accounts[account] = str(rng.randrange(10, 5000))
    lab.secrets["accounts"] = lab.put_keys(accounts)

    survivor = rng.choice(MEMBERS)
    lost = [name for name in MEMBERS if name != survivor]
    lab.values.update(survivor=survivor, lost1=lost[0], lost2=lost[1], survivor_url=lab.endpoint(survivor))

    # The survivor must have every write before we destroy the other disks. A linearizable read waits for that.
    lab.etcdctl("get", "--prefix", "/accounts/", member=survivor)
    for name in lost:
        lab.stop_program(name, signal.SIGKILL)
        shutil.rmtree(lab.path(f"{name}.etcd"))
    lab.write(
        "answers.txt", "# Does the survivor still respond to `get` with --consistency=s? yes or no\nprediction:\n"
    )


def check(lab):
    prediction = lab.yes_or_no("prediction")
    survivor = lab.values["survivor"]
    lab.check_responds(survivor)

    # Listing the members needs a quorum. If there's none, work out how far the student has got.
    listing = lab.run("etcdctl", "--command-timeout=2s", "member", "list", ETCDCTL_ENDPOINTS=lab.endpoint(survivor))
    if not listing.succeeded:
        lab.check_restarted(survivor)
        check_no_pending_member(lab, survivor)
        raise no_quorum_mistake(lab, survivor)

    members = engine.parse_member_list(listing.output)
    check_force_flag_removed(lab, survivor)
    check_data_kept(lab, survivor)
    check_membership(lab, survivor, members)

    accounts = lab.secrets["accounts"]
    for name in MEMBERS:
        if lab.missing_keys(accounts, name):
            raise Mistake("a member lags behind", f"{name} doesn't have all the accounts yet. Check again in a moment.")
        lab.check_keys_kept(accounts, name, REMEDY)
    return f"""All three members are serving the {len(accounts)} accounts. You predicted `{prediction}`. The survivor
        did answer serializable reads, which don't need a quorum. Those reads can be stale, though, and it couldn't
        acknowledge any writes."""


def check_no_pending_member(lab, survivor):
    """Raises a Mistake if the student has added a member, which explains why there is no quorum."""
    if not any(command.succeeded for command in lab.recorded_commands("member add")):
        return

    # If the student has already configured or started the new member, report why it isn't running.
    for name in MEMBERS:
        is_configured_to_join = lab.settings(name).get("initial-cluster-state") == "existing"
        if is_configured_to_join or lab.exited_with(name, server_log.MEMBER_REMOVED):
            lab.check_running(name)
    raise Mistake(
        "added but not started",
        f"""A two-member cluster needs both members for quorum, so {survivor} can't accept writes until the one
        you added is running. Copy the --initial-cluster and --initial-cluster-state that `member add` printed
        into the new member's .flags file, and start it. Next time, add it with --learner, which keeps quorum.""",
        ["etcdctl .*member add", events.reconfigured().with_remark("both are needed for quorum")],
    )


def no_quorum_mistake(lab, survivor):
    """Explains why the survivor is stuck while it still has the original membership."""
    no_votes = [
        events.named("timeout-fired").on(survivor),
        events.own_vote_counted().on(survivor),
        events.lost_message("preVote"),
        events.lost_message("preVote").with_remark("1 of 3 votes is not a majority"),
    ]
    for name in MEMBERS:
        if lab.exited_with(name, server_log.ALREADY_BOOTSTRAPPED):
            return Mistake(
                "lost member started as if it were new",
                f"""{name} has an empty disk, but the survivor remembers that it has run before. It refuses to
                start, because it could otherwise help elect a leader that's missing writes it once acknowledged.
                Turn the survivor into a single-member cluster, then add {name} as a new member.""",
                no_votes,
            )
    return Mistake(
        "no quorum",
        f"""{survivor} can't commit anything without a second member, not even the removal of the lost members. Run
        `labs hint` if you're stuck.""",
        no_votes,
    )


def check_force_flag_removed(lab, survivor):
    if forced := [name for name in MEMBERS if "force-new-cluster" in lab.settings(name)]:
        raise Mistake(
            "force new cluster left in the flags",
            """A .flags file still contains --force-new-cluster, so the next time that member restarts, it will drop all
            the others from the cluster again. Use the flag once, then remove it.""",
            [
                events.started().on(survivor),
                events.elected().on(survivor).with_remark("without the votes of the others"),
                *[f"{name}.flags: --force-new-cluster <- again at the next start" for name in forced],
            ],
        )


def check_data_kept(lab, survivor):
    accounts = lab.secrets["accounts"]
    if lab.status_of(survivor)["header"]["revision"] == EMPTY_REVISION:
        raise Mistake(
            "data thrown away",
            f"""{survivor} has none of the {len(accounts)} accounts, and its original data directory was the only copy
            left. Always back up the surviving data before you repair a cluster.""",
            [
                events.written("/accounts/").on(survivor).with_remark("the last account"),
                events.named("raft-started").on(survivor).with_remark("an empty disk"),
            ],
        )
    lab.check_keys_kept(accounts, survivor, REMEDY)


def check_learner_started(lab, members):
    """If there's a learner, it must have the right peer URL and be running."""
    name_by_peer_url = {lab.values[f"{name}_peer"]: name for name in MEMBERS}
    for member in members:
        if not member.is_learner:
            continue

        # A member has no name until it first starts, so identify it by its peer URL.
        name = name_by_peer_url.get(member.peer_urls[0])
        if name:
            lab.check_running(name)
        elif not member.name:
            raise Mistake(
                "added with the wrong URL",
                f"""You added a learner at {member.peer_urls[0]}, which isn't $N1_PEER, $N2_PEER or $N3_PEER. The
                cluster still has quorum, so run `etcdctl member remove {member.hex_id}` and add it again.""",
                ["etcdctl .*member add <- not a peer URL"],
            )


def check_membership(lab, survivor, members):
    """All three members must be voters in the same cluster."""
    # A cluster allows only one learner by default, so the student has to promote it before adding the next.
    check_learner_started(lab, members)
    engine.check_no_learners(members)

    count = len(members)
    if count < len(MEMBERS):
        if count == 1:
            diagram = [
                events.own_vote_counted().having(yes=1).on(survivor),
                events.elected().on(survivor).with_remark("alone"),
            ]
        else:
            diagram = [events.reconfigured().with_remark("if either fails, quorum is lost")]
        raise Mistake(
            "fewer than three members",
            f"""The cluster is working again, but it only has {count} of its 3 members, so it can't survive another
            failure. Add the rest with `etcdctl member add --learner`, one at a time, and promote each.""",
            diagram,
        )

    cluster_ids = {lab.cluster_id(name) for name in MEMBERS}
    if len(cluster_ids) > 1:
        raise Mistake(
            "two clusters",
            "The members belong to different clusters. Start the added ones with --initial-cluster-state=existing.",
        )


class LostQuorumLab(engine.LocalLab):
    def resume(self, lab):
        """Warns that step 1 of the task only works while the survivor's original process is running."""
        super().resume(lab)
        print(
            "A member that restarts without quorum doesn't serve any reads. If you haven't tried step 1 of the task\n"
            f"yet, start over with `labs reset {shlex.quote(lab.directory)}`."
        )


LAB = LostQuorumLab(HINTS, start, check)
