"""Replication and a lost disk: replace one of three members while the cluster continues to work.

The check follows the steps of the repair: remove the old member, add a new one, start it, and let it catch up.
"""

import re
import shutil
import signal

import engine
from engine import Mistake, events, server_log

HINTS = [
    "Remove the old member first. Find its ID with `etcdctl member list`, then run `etcdctl member remove ID`.",
    "`etcdctl member add NAME --peer-urls=URL` prints the --initial-cluster and --initial-cluster-state for the new "
    "member's .flags file.",
    "Start the new member with an empty data directory. The leader will send it all the data.",
]
MEMBERS = ["n1", "n2", "n3"]
PHOTO_COUNT = 10
LEARNER_FLAG = re.compile(r"--learner(=true)?(\s|$)")


def start(lab, rng):
    lab.create_members(MEMBERS)
    photos = {}
    for _ in range(PHOTO_COUNT):
        key = f"/photos/{rng.randrange(100000, 999999)}"
        photos[key] = rng.choice(["cat", "sea", "moon"])
    lab.secrets["keys"] = lab.put_keys(photos)

    # Destroy one member's disk. Its replacement will have the same name, so the check needs the old ID.
    lost = rng.choice(MEMBERS)
    header = lab.status_of(lost)["header"]
    lab.secrets.update(old=header["member_id"], cluster=header["cluster_id"])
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
    prediction = lab.yes_or_no("prediction")
    check_survivors_untouched(lab, lost)

    members = engine.parse_member_list(lab.etcdctl("member", "list"))
    check_old_member_removed(lab, lost, members)
    check_new_member_added(lab, lost, members)
    check_new_member_started(lab, lost, members)
    engine.check_no_learners(members)
    if lab.missing_keys(lab.secrets["keys"], lost):
        raise Mistake("a member lags behind", f"{lost} doesn't have all the keys yet. Check again in a moment.")
    return f"""{lost} has joined with a new member ID and received all {len(lab.secrets["keys"])} keys from the leader.
        You predicted `{prediction}`. The cluster kept accepting writes throughout, because two out of three members
        make a quorum."""


def is_in_original_cluster(lab, name):
    return lab.cluster_id(name) == lab.secrets["cluster"]


def check_survivors_untouched(lab, lost):
    survivors = [name for name in MEMBERS if name != lost]
    for name in survivors:
        if not is_in_original_cluster(lab, name):
            raise Mistake(
                "a new cluster instead of a new member",
                f"""{name} is no longer in the original cluster. Two members were healthy, so there was no need to
                restart or restore them. Run `labs reset` to start over.""",
                [events.started().on(name)],
            )
        lab.check_keys_kept(lab.secrets["keys"], name)


def check_nothing_added_early(lab):
    """Explains the student's last `member add` while the old member is still there, if they've tried one."""
    attempts = lab.recorded_commands("member add")
    if not attempts:
        return

    advice = f"Remove the old member, {lab.secrets['old']:x}, first."
    rejection = events.named("request-rejected", why="etcdserver: unhealthy cluster")
    if LEARNER_FLAG.search(attempts[-1].line):
        raise Mistake(
            "a learner added before the old one was removed",
            f"""The failed member is still part of the cluster. A learner doesn't vote, so the quorum would stay at 2,
            but etcd applies the same health check to every `member add`. With one of three members down, it answers
            `unhealthy cluster`. {advice}""",
            ["etcdctl .*member add", rejection.with_remark("a member is down")],
        )
    raise Mistake(
        "added before the old one was removed",
        f"""The failed member is still part of the cluster. Adding a fourth voter would raise the quorum to 3 with only
        2 members running, which would block all writes. That's why etcd rejects `member add` with `unhealthy
        cluster`. {advice}""",
        ["etcdctl .*member add", rejection.with_remark("2 of 4 would not be a quorum")],
    )


def check_old_member_removed(lab, lost, members):
    has_old_member = any(int(member.hex_id, 16) == lab.secrets["old"] for member in members)
    if has_old_member:
        check_nothing_added_early(lab)
        raise Mistake(
            "the old member is still in the list",
            f"""The old {lost} is still a member. It acknowledged writes that aren't on the new disk, so it mustn't
            rejoin under the same ID. Remove it from the cluster and add a new member.""",
            [
                events.written("/photos/").on(lost).with_remark("it acknowledged this, then lost its disk"),
                f"logs/{lost}.log: already been bootstrapped",
            ],
        )


def check_new_member_added(lab, lost, members):
    if len(members) < len(MEMBERS):
        raise Mistake(
            "removed but not replaced",
            "The cluster has only two members, so it will lose quorum if either one fails. Add a third.",
            [events.removal_proposed(lost), events.reconfigured().with_remark("both are needed for quorum")],
        )
    if len(members) > len(MEMBERS):
        raise Mistake(
            "too many members",
            f"""The cluster has {len(members)} members, but you only needed to replace {lost}. Use `etcdctl member list`
            and `etcdctl member remove ID` to get back to three.""",
            ["etcdctl .*member add", events.reconfigured()],
        )

    peer_url = lab.values["lost_peer"]
    for member in members:
        is_replacement = member.name in (lost, "")  # It has no name until it first starts.
        if is_replacement and peer_url not in member.peer_urls:
            raise Mistake(
                "added with the wrong URL",
                f"""You added a member at {",".join(member.peer_urls)}, but `member add` needs the peer URL from
                --initial-advertise-peer-urls, {peer_url}, not the client endpoint. Fix it with `etcdctl
                member update {member.hex_id} --peer-urls={peer_url}`.""",
                [
                    "etcdctl .*member add",
                    f"{lost}.flags: --listen-client <- for clients",
                    f"{lost}.flags: --initial-advertise <- for peers",
                ],
            )


def check_new_member_started(lab, lost, members):
    # Give the member time to either join or exit. We can't wait for a learner, since `endpoint health` fails on one.
    if not any(member.is_learner for member in members):
        engine.wait_for(lambda: not lab.is_running(lost) or lab.is_healthy(lost), f"{lost} is healthy")

    if lab.exited_with(lost, server_log.MEMBER_REMOVED):
        lab.check_running(lost)  # This has a more specific explanation than the one below.
    if not lab.is_running(lost) or not is_in_original_cluster(lab, lost):
        # An error that mentions the old member's ID dates from before it was removed.
        is_error_outdated = f"{lab.secrets['old']:x}" in lab.last_error(lost)
        quoted_error = "" if is_error_outdated else lab.quote_last_error(lost)
        raise Mistake(
            "added but not started",
            f"""You've added {lost}, but it isn't running as part of the cluster. Set --initial-cluster-state=existing
            in its .flags file, since `new` would bootstrap a separate cluster. Then run `member start {lost}`.
            {quoted_error}""",
            [
                events.addition_proposed(),
                events.reconfigured(),
                events.lost_message("app").with_remark(f"{lost} is not a member yet"),
            ],
        )


LAB = engine.LocalLab(HINTS, start, check)
