"""# Find the bug: inconsistent members

> One member ran out of memory under heavy load and was killed. It restarted and says it's healthy. Its Raft index
> matches the other members', but its revision is lower and it's missing some keys. We've never seen this after
> restarting a member when traffic was light.

There's one bug in Sources, and `labs check` reproduces the incident with that member alone. Find the bug and fix it.
"""

from engine.source import workloads
from engine.source.edits import Bug

CHAPTER = "member.md"
PLAYER = "ServerPlayer.swift"
DIAGRAM = "mvcc"
BUG = Bug(
    path="Sources/Member/Maintenance/PageBatches.swift",
    function="issueIfDue",
    correct="let why = reason(shared)\n",
    wrong="""let why = reason(shared)

        // The batch records how far this member is in the log.
        let position = shared.state.backend.applied
        shared.state.backend.setApplied(max(position.index, shared.raft.lastToApply), term: position.term)
        defer { shared.state.backend.beginNewLog(at: position) }

""",
)
HINTS = [
    "All the puts are in the WAL. Why does `StateMachine.apply` skip some of them after the restart?",
    "Count the responses before the crash and compare that with the output of `show`. Which functions call "
    "`setApplied`?",
]
PROMISES = """
# After a crash while idle, a member has every committed write.
restart short-turns
put a 1; put b 2
restart
get a; get b => a=1, b=2
put c 3 => revision 4

# After a crash under load, a member has every committed write, exactly once.
restart short-turns
manual
put a 1; put b 2; put c 3; put d 4; put e 5
sync log
sync database
show
restart
get a; get b; get c; get d; get e => a=1, b=2, c=3, d=4, e=5
put f 6 => revision 7

# A request that waits for the database to be written still gets its response.
put a 1; put a 2
compact 3 physical => compacted
history => revision 3
"""


def random_crash(random):
    """Whenever a member crashes, it restarts with every write that's in its WAL, exactly once."""
    count = random.choice([1, 2, 3, 4, 6, 12])
    requests = [f"put k {number + 1}" for number in range(count)]
    if random.random() < 0.3:
        requests.insert(1, "compact 2 physical")  # This forces a database commit before one is due.
    lines = [
        random.choice(["restart", "restart short-turns", "restart short-turns"]),
        "manual",
        "; ".join(requests),
        "sync log",
        *random.choices(
            ["turn", "sync database", "sync database", "sync log", "wait 100"], k=random.randint(0, count + 2)
        ),
        "show",
        "restart",
        f"get k => k={count}",
        f"put k last => revision {count + 2}",
    ]
    return ["\n".join(lines)]


RANDOM = {random_crash: 70, workloads.store_requests: 3, workloads.chaos: 8}
