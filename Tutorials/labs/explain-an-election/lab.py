"""Explain an election: crash the leader, then use the traces to find out who was elected and who voted for it.

The members record every event (Tutorials/reference/trace-format.md), so the check compares the answers with what really
happened.
"""

import glob
import json
import re

import labs
from labs import Mistake

HINTS = [
    "`etcdctl endpoint status -w table` shows the leader and the term, and `member status` maps endpoints to member "
    "names.",
    "Use `member kill NAME` to simulate a crash. `member stop NAME` shuts down gracefully, so the leader transfers "
    "leadership first.",
    '`grep -h vote-counted traces/*/*.ndjson` shows every vote a candidate counted. Lines with "pre":true are '
    "pre-votes, which don't elect anyone.",
]
MEMBERS = ["n1", "n2", "n3"]


def start(lab, rng):
    del rng  # The elections are already random.
    lab.create_members(MEMBERS, flags=["--trace-dir=traces/NAME"])
    lab.write(
        "answers.txt",
        "# Before you crash the leader: which term will the next leader have?\nprediction:\n"
        "# The name of the new leader, and its term\nleader:\nterm:\n"
        "# The names of all members that voted for it, such as: n7 n8\nvotes:\n",
    )


def elections(lab):
    """Returns every leader so far as (term, name, voters' names, ending), sorted by term.

    The ending is "transfer", "resignation", or None if the leader crashed or is still leading. Members delete their
    oldest events, which may include an election, so we also identify leaders by the first heartbeat in each file.
    """
    names = {}
    leaders = {}
    votes = {}
    endings = {}
    led_terms = {}  # for each run of a member, the last term that it led
    for path in sorted(glob.glob(lab.path("traces/*/*.ndjson"))):
        saw_heartbeat = False
        for line in open(path, encoding="utf-8"):
            if not line.endswith("\n"):
                continue  # The member crashed while writing this line.
            if '"raft-message-' in line and (saw_heartbeat or '-sent","message":{"type":"heartbeat",' not in line):
                continue  # Nearly all events are messages, and decoding them is slow.
            event = json.loads(line)
            member = event["member"]
            names[member] = path.split("/")[-2]
            run = (member, event["epoch"])
            if event["event"] == "raft-message-sent":
                saw_heartbeat = True
                leaders[event["message"]["term"]] = member
                led_terms[run] = event["message"]["term"]
            elif event["event"] == "transfer-changed":
                endings[event["term"]] = "transfer" if event["target"] != "0" else None  # 0 if the transfer has failed
            elif event["event"] == "role-changed" and event["role"] == "leader":
                leaders[event["term"]] = member
                led_terms[run] = event["term"]
            elif event["event"] in ("role-changed", "member-stopped") and run in led_terms:
                endings[led_terms[run]] = endings.get(led_terms[run]) or "resignation"
            elif event["event"] == "vote-counted" and event["granted"] and not event["pre"]:
                votes.setdefault((member, event["term"]), set()).add(event["peer"])
    return [
        (term, names[leader], {names[voter] for voter in votes.get((leader, term), ())}, endings.get(term))
        for term, leader in sorted(leaders.items())
    ]


def election_to_explain(lab, history):
    """Returns the leaders before and after the election that the student is explaining.

    Stopping and starting members also causes elections, so we prefer the crash that matches the answer's term, and then
    the latest crash.
    """
    # Pair each leader with its successor. `old[-1]` is the ending, which is None after a crash, and `new[0]` is the
    # successor's term.
    after_crashes = [(old, new) for old, new in zip(history, history[1:]) if old[-1] is None]
    named = [
        (old, new) for old, new in after_crashes if re.search(rf"(?m)^term:\W*{new[0]}\b", lab.read("answers.txt"))
    ]
    return (named or after_crashes or [history[-2:]])[-1]


def check(lab):
    (prediction,) = lab.answers("prediction")
    history = elections(lab)
    down = [name for name in MEMBERS if not lab.process(name)]
    last_term, last, *_ = history[-1]
    if len(down) > 1 and (last in down or len(history) < 2):
        raise Mistake(
            "too few members for an election",
            f"""{" and ".join(down)} aren't running. A candidate needs two votes, so no one can be elected. Start them
            again and crash only the leader.""",
            [
                f"{last} becomes leader in term {last_term}",
                f".*PreVote t{last_term + 1}\\b.*never received <- 1 of 3 votes is not a majority",
            ],
        )
    if last in down:
        raise Mistake(
            "no new leader yet",
            f"{last} has crashed, but the others haven't elected a leader yet. Check again in two seconds.",
        )
    if len(history) < 2:
        raise Mistake(
            "no election yet",
            f"{last} is still the leader in term {last_term}. Crash it with `member kill {last}`.",
        )
    (old_term, old, _, ending), (term, new, voters, _) = election_to_explain(lab, history)
    elected = f"{new} becomes leader in term {term}"
    leader_steps = [f"{old} becomes leader in term {old_term} <- until the crash", f"{elected} <- the new leader"]
    if ending == "resignation":
        raise Mistake(
            "no crash yet", f"{old} did not crash while it was the leader. Crash {new} with `member kill {new}`."
        )
    if ending == "transfer":
        raise Mistake(
            "leadership transferred without a crash",
            f"""{old} transferred its leadership, which happens during a graceful shutdown or when you run `etcdctl
            move-leader`. The others never had to detect a failure. Start all the members, then crash the leader with
            `member kill`.""",
            [
                f"{old} becomes leader in term {old_term}",
                f"{old} transfers leadership to {new}",
                elected,
                f"{old} stops",
            ],
        )
    if not voters:
        raise Mistake(
            "old traces deleted",
            f"""Members only keep about half a day of traces, and the votes for {new} have already been deleted. Start
            {old} again, crash {new}, and explain that election instead.""",
        )
    leader, answered_term, votes = lab.answers("leader", "term", "votes")
    if leader == old:
        raise Mistake(
            "old leader named",
            f"""{old} was the leader in term {old_term}, until you crashed it. `etcdctl endpoint status` shows the
            current leader.""",
            [*leader_steps, "answers.txt: ^leader"],
        )
    if leader != new:
        raise Mistake(
            "wrong leader",
            f"The traces don't show {leader} becoming the leader in term {term}.",
            [*leader_steps, "answers.txt: ^leader"],
        )
    if answered_term == str(old_term):
        raise Mistake(
            "old term",
            f"""Term {old_term} was {old}'s term. A candidate increments the term before it asks for votes, so that no
            term can have two leaders.""",
            [leader_steps[0], f"{new} becomes candidate in term {term}", leader_steps[1], "answers.txt: ^term"],
        )
    if answered_term != str(term):
        raise Mistake(
            "wrong term",
            f"{new} did not become the leader in term {answered_term}. See `etcdctl endpoint status -w table`.",
            [*leader_steps, "answers.txt: ^term"],
        )
    vote_steps = [
        f"{new} becomes candidate in term {term}",
        *[f"{new} counts (its own vote|the vote from)" for _ in voters],
        elected,
        "answers.txt: ^votes",
    ]
    given = set(re.findall(r"\bn\d\b", votes))
    if old in given - voters:
        raise Mistake(
            "vote of the crashed member counted",
            f"""{old} couldn't vote because it wasn't running. Its vote wasn't needed, since two out of three is a
            majority.""",
            vote_steps,
        )
    if given == voters - {new}:
        raise Mistake(
            "own vote forgotten",
            f"""{new} also voted for itself. Without that vote it would have had {len(given)} out of 3, which isn't a
            majority.""",
            vote_steps,
        )
    if given != voters:
        raise Mistake(
            "wrong votes",
            f"""You answered `{votes}`, but those aren't the votes that {new} counted in term {term}. See the last
            hint.""",
            vote_steps,
        )
    return f"""{new} was elected in term {term} by {" and ".join(sorted(voters))}. You predicted term {prediction}. The
        term usually goes up by one, but it can jump further if a split vote forces another election."""


LAB = labs.LocalLab(HINTS, start, check)
