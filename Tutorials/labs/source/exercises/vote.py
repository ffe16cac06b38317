"""# Grant a vote

A candidate has asked this member for its vote. Return whether to grant it, and the caller will record the vote and send
the response. If the request is for a real vote in a later term, the member has already moved to that term and cleared
its vote and leader. There are three rules:

- A member gets one vote per term, and only casts it if it doesn't know of a leader. If the candidate it voted for asks
  again, it grants the vote again, even if there's a leader by then.
- A pre-vote for a later term isn't binding, so the first rule doesn't apply to it.
- For both votes and pre-votes, the candidate's log must be at least as up to date as this member's.

You can use:

    term, vote, leader                  this member's state. `vote` and `leader` can be .none
    log.last.index, log.last.term       this member's last entry
    request.from, request.term
    request.type                        .vote or .preVote
    request.index, request.logTerm      the candidate's last entry
"""

from dataclasses import dataclass
from typing import Optional

from engine.source import workloads
from engine.source.edits import Edit, Stub

CHAPTER = "elections.md"
PLAYER = "ServerPlayer.swift"
DIAGRAM = "election"
FUNCTIONS = {"grantsVote": Stub("Sources/Consensus/Raft/Safety.swift", "return true")}
SPOILERS = {"Sources/Consensus/Raft/Log.swift": ["length only breaks ties"]}
HINTS = [
    "Check two things separately: is this member free to vote, and is the candidate's log up to date? Both must be "
    "true.",
    "Compare the terms of the last entries first. The indexes matter only if these terms are equal.",
    "After an election, `vote` and `leader` are set, but they mustn't block a pre-vote with `request.term > term`.",
]
PROMISES = """
# A candidate with a complete log wins an election.
members n1 n2 n3
elect n1

# A candidate that lacks a committed entry does not become leader.
option checkquorum off; option prevote off; members n1 n2 n3; elect n1; run 20
partition n3 | n1 n2
put n1 x=1; run 20
crash n1; run 10; heal; run 10
campaign n3; run 20
expect no leader

# A member votes for only one candidate in a term.
option prevote off; members n1 n2 n3
campaign n1; campaign n2; run 2
run 20
expect leader n1

# A log that ends in a later term wins against a longer one.
option checkquorum off; option prevote off; members n1 n2 n3; elect n1; run 20
partition n1 | n2 n3
put n1 a=1; put n1 b=1; put n1 c=1; run 10
elect n2; put n2 x=2; run 20
crash n2; crash n1; run 10; restart n1; heal; run 10
campaign n1; run 20; campaign n1; run 20
expect no leader
elect n3

# A member that has voted still grants a pre-vote for the next term, so that a leader can be replaced.
option checkquorum off; members n1 n2 n3; elect n1; run 20
crash n1
elect n2

# A candidate whose log is ahead of the voter's gets the vote. Only the last entries are compared, and not the current \
terms.
voter in term 4 with last entry 5 of term 2
vote for n2 in term 5 with last entry 6 of term 2 => granted
vote for n2 in term 6 with last entry 5 of term 3 => granted
vote for n2 in term 7 with last entry 6 of term 3 => granted
vote for n2 in term 8 with last entry 4 of term 3 => granted

# A member grants its vote again if the same candidate's request arrives twice, but refuses any other candidate.
voter in term 2 with last entry 5 of term 2
vote for n2 in term 4 with last entry 5 of term 2 => granted
vote for n2 in term 4 with last entry 5 of term 2 => granted
vote for n3 in term 4 with last entry 6 of term 3 => refused

# A member that knows the leader of a term doesn't vote in that term, even if it missed the election.
voter in term 2 with last entry 5 of term 2
heartbeat from n2 in term 3
vote for n3 in term 3 with last entry 5 of term 2 => refused
pre-vote for n3 in term 4 with last entry 5 of term 2 => granted

# A pre-vote needs a recent log too, even if the member has voted for this candidate before.
voter in term 2 with last entry 5 of term 2
pre-vote for n3 in term 3 with last entry 4 of term 2 => refused
pre-vote for n3 in term 3 with last entry 6 of term 1 => refused
vote for n2 in term 3 with last entry 5 of term 2 => granted
pre-vote for n2 in term 4 with last entry 4 of term 2 => refused

# A pre-vote for the voter's own term is granted only if a real vote would be. For a later term, its current vote \
doesn't matter.
voter in term 3 with last entry 5 of term 2
pre-vote for n3 in term 3 with last entry 5 of term 2 => granted
vote for n2 in term 3 with last entry 5 of term 2 => granted
pre-vote for n3 in term 3 with last entry 5 of term 2 => refused
pre-vote for n3 in term 7 with last entry 5 of term 2 => granted
"""
OTHER_STYLE = {
    "grantsVote": """
    if request.logTerm < log.last.term { return false }
    if request.logTerm == log.last.term && request.index < log.last.index { return false }
    if request.type == .preVote && request.term > term { return true }
    return vote == .none ? leader == .none : vote == request.from"""
}
MISTAKES = {
    "later term wins": Edit("if request.logTerm < log.last.term { return false }", ""),
    "grants a pre-vote": Edit("if request.type == .preVote && request.term > term { return true }", ""),
    "is ahead": Edit("request.index < log", "request.index != log"),
    "arrives twice": Edit("vote == request.from", "false"),
    "knows the leader": Edit("leader == .none", "true"),
    "needs a recent log": Edit("if request.logTerm ==", "if request.type == .vote && request.logTerm =="),
    "own term": Edit(" && request.term > term", ""),
}


@dataclass(order=True)
class LastEntry:
    """The end of a log. A greater one is more up to date, because the term is compared first."""

    term: int
    index: int

    def __str__(self):
        return f"last entry {self.index} of term {self.term}"


@dataclass
class Voter:
    """A model of a member during one term, which predicts its answers."""

    term: int
    last_entry: LastEntry
    vote: Optional[str] = None
    leader: Optional[str] = None

    def grants(self, candidate, term, last_entry):
        is_undecided = self.vote is None and self.leader is None
        is_free = term > self.term or self.vote == candidate or is_undecided
        return is_free and last_entry >= self.last_entry


def random_last_entry(random, max_term):
    index = random.choice([0, 1, 2, 3, 4, 40])
    term = random.randint(1, max_term) if index > 0 else 0
    return LastEntry(term, index)


def random_requests(random):
    """A voter follows all three rules, whatever requests it receives."""
    first_term = random.randint(1, 6)
    voter = Voter(first_term, random_last_entry(random, first_term))
    yield f"voter in term {voter.term} with {voter.last_entry}"

    for _ in range(random.randint(1, 4)):
        kind = random.choice(["vote", "vote", "pre-vote", "pre-vote", "heartbeat"])
        sender = random.choice(["n2", "n3"])
        term = voter.term + random.choice([0, 0, 0, 1, 3])

        # Any message but a pre-vote moves the voter to its term, where it has no vote or leader yet.
        if term > voter.term and kind != "pre-vote":
            voter = Voter(term, voter.last_entry)
        if kind == "heartbeat":
            voter.leader = voter.leader or sender  # A term has only one leader.
            yield f"heartbeat from {voter.leader} in term {term}"
            continue

        last_entry = random.choice([voter.last_entry, random_last_entry(random, term), random_last_entry(random, term)])
        is_granted = voter.grants(sender, term, last_entry)
        if is_granted and kind == "vote":
            voter.vote = sender
        expected = "granted" if is_granted else "refused"
        yield f"{kind} for {sender} in term {term} with {last_entry} => {expected}"


RANDOM = {workloads.cases(random_requests, 1500): 1, workloads.cluster_faults: 6}
