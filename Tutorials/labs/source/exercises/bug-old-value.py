"""# Find the bug: a stale read

> We write 1, then 2, and both writes succeed. Then we read the key and get 1, even though we didn't ask for a
> serializable read. A second later every member returns 2, and we never lose a write. It only seems to happen when we
> have network trouble.

There's one bug in Sources, and `labs check` reproduces the incident. Find the bug and fix it.
"""

from engine.source import workloads
from engine.source.edits import Bug

CHAPTER = "reads.md"
PLAYER = "ServerPlayer.swift"
DIAGRAM = "timeline"
BUG = Bug(
    path="Sources/Member/SharedState.swift",
    function="canSkipReadIndex",
    correct="raft.isOnlyVoter && isLeader",
    wrong="isLeader",
)
SPOILERS = {
    BUG.path: ["clusters with a single voter", "The only voter can't be deposed"],
    "Sources/Member/ConsensusHalf.swift": ["serve reads without asking other members"],
    "Sources/Member/Requests/Requests.swift": ["the only voter and is fully caught up"],
}
HINTS = [
    "Which messages does n1 send between the request and the response? Compare that with a read on a follower.",
    "The read never reaches Raft. Follow a range request from Sources/Member/Requests/Requests.swift and look "
    "for a shortcut.",
]
PROMISES = """
# A read never returns a value that was replaced before the read began.
option checkquorum off; members n1 n2 n3; elect n1
put n1 x=1; run 20
partition n1 | n2 n3; elect n2
put n2 x=2; run 20
read n1 x; run 20 => nothing

# Each member of a healthy cluster answers reads.
members n1 n2 n3; elect n1
put n1 x=1; run 20
read n1 x; run 20 => the client of n1 reads x=1 at revision 2
read n2 x; run 20 => the client of n2 reads x=1 at revision 2
"""


def random_restart(random):
    """A member that's the only voter doesn't serve old values while it's recovering from a crash."""
    return [
        "members n1; elect n1; run 200",
        *(f"put n1 x={value}; run 3" for value in range(random.choice([1, 3, 20]))),
        f"disk n1 slow {random.choice([2, 10])}",
        "crash n1; restart n1; campaign n1",
        *["read n1 x; run 1"] * 40,
    ]


def random_replay(random):
    """A member that's the only voter doesn't serve old values while it's still applying its log."""
    count = random.randint(1, 12)
    puts = "; ".join(f"put k {value}" for value in range(count))

    # It crashes after acknowledging the puts, but before its WAL records that they're committed.
    crash = f"model; manual\n{puts}\nsync log\nrestart short-turns; manual"
    reads_during_replay = ["sync log", "get k"] * (count + 6)
    return [crash, *reads_during_replay]


def random_takeovers(random):
    """A leader that was replaced without knowing it doesn't serve old values, whatever the term or cluster size."""
    names = workloads.member_names(random.randint(3, 5))
    steps = [f"option checkquorum off; members {' '.join(names)}; elect n1; run 20"]
    leader = "n1"
    for value in range(5):
        others = [name for name in names if name != leader]
        old = leader
        leader = random.choice(others)
        steps += [
            f"partition {old} | {' '.join(others)}",
            f"campaign {leader}; run 30",
            f"put {leader} x={value}; run 20",
            f"read {old} x; run 5",
            "heal; run 150",
        ]
    return steps


RANDOM = {random_takeovers: 3, random_replay: 6, random_restart: 6, workloads.cluster_faults: 12, workloads.chaos: 6}
