"""Explain an election: crash the leader, then use the traces to find out who was elected and who voted for it.

The members record every event (Tutorials/reference/trace-format.md), so the check compares the answers with what really
happened.
"""

import glob
import json
import re
from dataclasses import dataclass
from enum import Enum, auto
from pathlib import Path
from typing import Optional

import engine
from engine import Mistake, events

HINTS = [
    "`etcdctl endpoint status -w table` shows the leader and the term, and `member status` maps endpoints to member "
    "names.",
    "Use `member kill NAME` to simulate a crash. `member stop NAME` shuts down gracefully, so the leader transfers "
    "leadership first.",
    '`grep -h vote-counted traces/*/*.ndjson` shows every vote a candidate counted. Lines with "pre":true are '
    "pre-votes, which don't elect anyone.",
]
MEMBERS = ["n1", "n2", "n3"]


class Ending(Enum):
    """The ways to give up leadership that show in a trace. A crash records nothing."""

    TRANSFER = auto()
    RESIGNATION = auto()


@dataclass
class Leader:
    name: str
    term: int
    voters: set[str]
    ending: Optional[Ending]  # None if it crashed or is still leading.


def start(lab, rng):
    del rng  # The elections are already random.
    lab.create_members(MEMBERS, flags=["--trace-dir=traces/NAME"])
    lab.write(
        "answers.txt",
        "# Before you crash the leader: which term will the next leader have?\nprediction:\n"
        "# The name of the new leader, and its term\nleader:\nterm:\n"
        "# The names of all members that voted for it, such as: n7 n8\nvotes:\n",
    )


# ---- Reconstructing the elections from the traces


def read_events(path):
    """Yields a trace file's events, without any Raft messages except the first heartbeat sent.

    Nearly all events are messages and decoding them is slow, so we filter the raw JSON. The heartbeat identifies a
    leader even after its member has deleted the older file with its election.
    """
    saw_heartbeat = False
    with open(path, encoding="utf-8") as file:
        for line in file:
            if not line.endswith("\n"):
                continue  # The member crashed while writing this line.
            if '"raft-message-' in line:
                is_sent_heartbeat = '-sent","message":{"type":"heartbeat",' in line
                if saw_heartbeat or not is_sent_heartbeat:
                    continue
                saw_heartbeat = True
            yield json.loads(line)


class ElectionHistory:
    """Collects what the members' events say about each term. Events refer to members by ID."""

    def __init__(self):
        self.name_by_id = {}
        self.leader_by_term = {}
        self.ending_by_term = {}
        self.voters_by_campaign = {}  # Keyed by candidate and term.
        self.last_term_led = {}  # Keyed by run: a member and its epoch, which changes when it restarts.

    def add(self, member_name, event):
        kind = event["event"]
        member = event["member"]
        run = (member, event["epoch"])
        self.name_by_id[member] = member_name

        if kind == "raft-message-sent":
            # This is a heartbeat, which only a leader sends.
            self.leader_by_term[event["message"]["term"]] = member
            self.last_term_led[run] = event["message"]["term"]
        elif kind == "role-changed" and event["role"] == "leader":
            self.leader_by_term[event["term"]] = member
            self.last_term_led[run] = event["term"]
        elif kind == "transfer-changed":
            if event["target"] == events.NO_MEMBER:  # The transfer has failed.
                self.ending_by_term.pop(event["term"], None)
            else:
                self.ending_by_term[event["term"]] = Ending.TRANSFER
        elif kind in ("role-changed", "member-stopped") and run in self.last_term_led:
            # A leader also steps down at the end of a transfer, so don't overwrite that ending.
            self.ending_by_term.setdefault(self.last_term_led[run], Ending.RESIGNATION)
        elif kind == "vote-counted" and event["granted"] and not event["pre"]:
            voters = self.voters_by_campaign.setdefault((member, event["term"]), set())
            voters.add(event["peer"])

    def leaders(self):
        leaders = []
        for term, member in sorted(self.leader_by_term.items()):
            voter_ids = self.voters_by_campaign.get((member, term), set())
            voters = {self.name_by_id[voter] for voter in voter_ids}
            leaders.append(Leader(self.name_by_id[member], term, voters, self.ending_by_term.get(term)))
        return leaders


def read_leaders(lab):
    """Returns every leader so far, sorted by term."""
    history = ElectionHistory()
    for path in sorted(glob.glob(lab.path("traces/*/*.ndjson"))):
        member_name = Path(path).parent.name
        for event in read_events(path):
            history.add(member_name, event)
    return history.leaders()


def election_to_explain(lab, leaders):
    """Returns the leaders before and after the election that the student is explaining.

    Stopping and starting members also causes elections, so we prefer the crash that matches the answer's term, and then
    the latest crash.
    """
    elections = list(zip(leaders, leaders[1:]))
    after_crashes = [(old, new) for old, new in elections if old.ending is None]
    for old, new in reversed(after_crashes):
        if re.search(rf"(?m)^term:\W*{new.term}\b", lab.read("answers.txt")):
            return old, new
    return after_crashes[-1] if after_crashes else elections[-1]


# ---- Checking the answers


def check(lab):
    prediction = lab.answer("prediction")
    leaders = read_leaders(lab)
    check_election_happened(lab, leaders)
    old, new = election_to_explain(lab, leaders)
    check_crash_recorded(old, new)

    answered_leader = lab.answer("leader")
    answered_term = lab.answer("term")
    answered_votes = lab.answer("votes")
    check_leader_and_term(old, new, answered_leader, answered_term)
    check_votes(old, new, answered_votes)

    voters = " and ".join(sorted(new.voters))
    return f"""{new.name} was elected in term {new.term} by {voters}. You predicted term {prediction}. The
        term usually goes up by one, but it can jump further if a split vote forces another election."""


def elected_step(leader):
    """Returns the diagram step that shows a leader's election."""
    return events.elected().having(term=leader.term).on(leader.name)


def check_election_happened(lab, leaders):
    down = [name for name in MEMBERS if not lab.is_running(name)]
    last = leaders[-1]
    is_first_leader = len(leaders) == 1
    if len(down) > 1 and (last.name in down or is_first_leader):
        raise Mistake(
            "too few members for an election",
            f"""{" and ".join(down)} aren't running. A candidate needs two votes, so no one can be elected. Start them
            again and crash only the leader.""",
            [
                elected_step(last),
                events.lost_message("preVote", term=last.term + 1).with_remark("1 of 3 votes is not a majority"),
            ],
        )
    if last.name in down:
        raise Mistake(
            "no new leader yet",
            f"{last.name} has crashed, but the others haven't elected a leader yet. Check again in two seconds.",
        )
    if is_first_leader:
        raise Mistake(
            "no election yet",
            f"{last.name} is still the leader in term {last.term}. Crash it with `member kill {last.name}`.",
        )


def check_crash_recorded(old, new):
    """The old leader must have crashed, and the votes for its successor must still be in the traces."""
    if old.ending is Ending.RESIGNATION:
        raise Mistake(
            "no crash yet",
            f"{old.name} did not crash while it was the leader. Crash {new.name} with `member kill {new.name}`.",
        )
    if old.ending is Ending.TRANSFER:
        raise Mistake(
            "leadership transferred without a crash",
            f"""{old.name} transferred its leadership, which happens during a graceful shutdown or when you run `etcdctl
            move-leader`. The others never had to detect a failure. Start all the members, then crash the leader with
            `member kill`.""",
            [
                elected_step(old),
                events.transfer_to(new.name).on(old.name),
                elected_step(new),
                events.named("member-stopped").on(old.name),
            ],
        )
    if not new.voters:
        raise Mistake(
            "old traces deleted",
            f"""Members only keep about half a day of traces, and the votes for {new.name} have already been deleted.
            Start {old.name} again, crash {new.name}, and explain that election instead.""",
        )


def check_leader_and_term(old, new, answered_leader, answered_term):
    old_elected = elected_step(old).with_remark("until the crash")
    new_elected = elected_step(new).with_remark("the new leader")
    leader_steps = [old_elected, new_elected]
    if answered_leader == old.name:
        raise Mistake(
            "old leader named",
            f"""{old.name} was the leader in term {old.term}, until you crashed it. `etcdctl endpoint status` shows the
            current leader.""",
            [*leader_steps, "answers.txt: ^leader"],
        )
    if answered_leader != new.name:
        raise Mistake(
            "wrong leader",
            f"The traces don't show {answered_leader} becoming the leader in term {new.term}.",
            [*leader_steps, "answers.txt: ^leader"],
        )
    if answered_term == str(old.term):
        raise Mistake(
            "old term",
            f"""Term {old.term} was {old.name}'s term. A candidate increments the term before it asks for votes, so
            that no term can have two leaders.""",
            [
                old_elected,
                events.named("role-changed", role="candidate", term=new.term).on(new.name),
                new_elected,
                "answers.txt: ^term",
            ],
        )
    if answered_term != str(new.term):
        raise Mistake(
            "wrong term",
            f"{new.name} did not become the leader in term {answered_term}. See `etcdctl endpoint status -w table`.",
            [*leader_steps, "answers.txt: ^term"],
        )


def check_votes(old, new, votes):
    counted_votes = [events.named("vote-counted", granted=True, pre=False).on(new.name)] * len(new.voters)
    vote_steps = [
        events.named("role-changed", role="candidate", term=new.term).on(new.name),
        *counted_votes,
        elected_step(new),
        "answers.txt: ^votes",
    ]
    given = set(re.findall(r"\bn\d\b", votes))
    if old.name in given and old.name not in new.voters:
        raise Mistake(
            "vote of the crashed member counted",
            f"""{old.name} couldn't vote because it wasn't running. Its vote wasn't needed, since two out of three is a
            majority.""",
            vote_steps,
        )
    if given == new.voters - {new.name}:
        raise Mistake(
            "own vote forgotten",
            f"""{new.name} also voted for itself. Without that vote it would have had {len(given)} out of 3, which
            isn't a majority.""",
            vote_steps,
        )
    if given != new.voters:
        raise Mistake(
            "wrong votes",
            f"""You answered `{votes}`, but those aren't the votes that {new.name} counted in term {new.term}. See the
            last hint.""",
            vote_steps,
        )


LAB = engine.LocalLab(HINTS, start, check)
