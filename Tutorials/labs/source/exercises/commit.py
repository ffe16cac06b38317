"""# The commit rule

A member has just reported that it has new entries on disk. Return the leader's new commit index, or nil if it can't
advance. Every write up to that index will be acknowledged to its client, so every future leader must be guaranteed to
have those entries.

You can use:

    term, log.committed
    log.term(at: index)                      nil if the log has no such entry
    configuration.voters.incoming.members    an array of the voters, including the leader
    tracker.match(of: member)                the last index on that member's disk. Also works for the leader
    array.map { f($0) }, array.sorted()      a new array with `f` applied to each element; a copy in ascending order

The project's code also handles joint configurations, but you can ignore them because the server never uses them.
"""

from engine.source import workloads
from engine.source.edits import Edit, Stub

CHAPTER = "replication.md"
PLAYER = "ServerPlayer.swift"
DIAGRAM = "timeline"
FUNCTIONS = {"committableIndex": Stub("Sources/Consensus/Raft/Safety.swift", "return nil")}
HINTS = [
    "Sort the match indexes. If they're 4, 7 and 9, what's the highest index that a majority has on disk? What about "
    "4, 7, 8 and 9?",
    "The leader can only commit an entry by counting replicas if that entry is from its own term.",
]
PROMISES = """
# A write succeeds when two of three disks have it.
members n1 n2 n3; elect n1; run 20
crash n3
put n1 x=1; run 20 => the client of n1 receives: written at revision 2

# Two of four disks are not a majority.
members n1 n2 n3 n4; elect n1; run 20
crash n3; crash n4
put n1 x=1; run 20 => nothing

# The leader's own copy counts only when it is on disk.
members n1 n2 n3; elect n1; run 20
crash n3; disk n1 slow 80
put n1 x=1; run 20 => nothing
run 200 => the client of n1 receives: written at revision 2

# An entry from an earlier term is only committed along with one from the leader's own term.
option checkquorum off; members n1 n2 n3; elect n1; run 20
put n1 x=1; run 3; crash n1; run 10
disk n2 slow 50
elect n2
run 20
expect commit 4 on n2
run 200
expect x=1 on n2 n3
"""
OTHER_STYLE = {
    "committableIndex": """
    let matches = configuration.voters.incoming.members.map { tracker.match(of: $0) }.sorted()
    let index = matches[(matches.count - 1) / 2]
    if index > log.committed && log.term(at: index) == term { return index }
    return nil"""
}
MISTAKES = {
    "Two of four": Edit("(matches.count - 1)", "matches.count"),
    "earlier term": Edit(" && log.term(at: index) == term", ""),
    "as far as it safely can": Edit("{ return index }", "{ return log.last.index }"),
    "the cluster's size": Edit("(matches.count - 1) / 2", "1"),
}


def random_leader(random):
    """The leader commits as far as it safely can, whatever the cluster's size and however far each member has got."""
    log = sorted(random.choices([1, 2, 3, 5], k=random.choice([1, 2, 3, 4, 6, 9, 30])))
    voter_count = random.randint(1, 9)
    learner_count = random.choice([0, 0, 1, 2])
    voters = random.choices(range(len(log) + 1), k=voter_count)
    learners = random.choices(range(len(log) + 1), k=learner_count)
    committed = random.choice([0, random.randint(0, len(log))])
    compacted = random.randint(0, min(committed, voters[0]))
    state = workloads.labeled(log=log, committed=[committed], compacted=compacted, voters=voters, learners=learners)
    yield f"leader with {state} => {expected_commit(log, committed, voters)}"


def expected_commit(log, committed, voters):
    """Finds the answer by brute force. `log` has each entry's term, and `voters` each voter's last index on disk."""
    leader_term = log[-1]
    for index in range(len(log), committed, -1):
        copies = sum(last_index >= index for last_index in voters)
        if log[index - 1] == leader_term and copies > len(voters) // 2:
            return f"index {index}"
    return "nil"


RANDOM = {workloads.cases(random_leader, 2000): 1, workloads.cluster_faults: 6}
