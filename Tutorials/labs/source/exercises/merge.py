"""# Merge entries into a follower's log

A follower has received entries from the leader and has checked that the two logs match up to that point. Return the
position in the `entries` array of the first entry it needs to append, or nil if there's nothing to append. Before
appending, the caller truncates the follower's log from that entry's index onward.

The follower may be missing these entries, or it may have conflicting ones from an old leader. It may also have all of
them and more, because the network can delay or duplicate a message.

You can use:

    entries.count                            can be 0
    entries[0].index, entries[0].term        `index` is the log index, not the position in this array
    log.last.index
    log.term(at: index)                      nil if the log has no such entry. `==` and `!=` also work with nil
"""

from engine.source import workloads
from engine.source.edits import Edit, Stub

CHAPTER = "replication.md"
PLAYER = "ServerPlayer.swift"
DIAGRAM = "replication"
FUNCTIONS = {"firstToAppend": Stub("Sources/Consensus/Raft/Safety.swift", "return nil")}
SPOILERS = {"Sources/Consensus/Raft/Replication.swift": ["Skip the entries the follower already has"]}
HINTS = [
    "Two entries with the same index and the same term are the same entry.",
    "Skip the entries that are already in the follower's log. You can treat a missing entry and a conflicting one the "
    "same way.",
]
PROMISES = (
    """
# A follower stores the entries that it acknowledges.
members n1 n2 n3; elect n1
put n1 x=1; run 30
expect x=1 on n1 n2 n3

# A follower replaces an old leader's entries when they conflict with the new leader's.
option checkquorum off; members n1 n2 n3; elect n1; run 20
partition n1 | n2 n3
put n1 x=7; put n1 x=8
elect n2; put n2 x=2; run 20
heal; tick 3
expect x=2 on n1 n2 n3

# A message that is late or repeated never deletes an entry that the follower has acknowledged.
members n1 n2 n3; elect n1; run 20
conditions rough
"""
    + "put n1 x=1; run 9; put n1 x=2; run 9; put n1 x=3; run 9; put n1 x=4; run 30\n" * 15
    + """conditions reliable; tick 9
expect x=4 on n1 n2 n3
"""
)
OTHER_STYLE = {
    "firstToAppend": """
    for position in 0..<entries.count {
        let entry = entries[position]
        if entry.index > log.last.index { return position }
        if log.term(at: entry.index) != entry.term { return position }
    }
    return nil"""
}
MISTAKES = {
    "conflict": Edit("if log.term(at: entry.index) != entry.term { return position }", ""),
    "late or repeated": Edit("log.last.index", "log.committed"),
}


def random_append(random):
    """A follower skips exactly the entries it already has."""
    # The two logs share a prefix. After it, one only has odd terms and the other even ones, so they never match again.
    shared = sorted(random.choices([1, 2], k=random.choice([1, 2, 3, 5, 20])))
    follower_terms, leader_terms = random.sample([[2, 4, 6], [3, 5]], 2)
    follower = shared + sorted(random.choices(follower_terms, k=random.randint(0, 4)))
    leader = shared + sorted(random.choices(leader_terms, k=random.randint(0, 4)))

    # The entry before the message's first must be in the shared prefix, or the follower would have rejected it.
    start = random.randint(0, len(shared))
    end = random.randint(start, len(leader))
    committed = random.randint(0, start)
    state = workloads.labeled(
        log=follower,
        committed=[committed],
        compacted=random.randint(0, committed),
        receives=leader[start:end] or ["nothing"],
    )
    expected = f"position {len(shared) - start}" if end > len(shared) else "nil"
    yield f"follower with {state} from {start + 1} => {expected}"


RANDOM = {workloads.cases(random_append, 2000): 1, workloads.cluster_faults: 6}
