"""# Find the bug: a lost write

> Our test machine lost power. When it came back, the last key was missing, even though the client had logged an OK for
> it. The server started without any warnings. We've pulled the plug on our production cluster many times and never lost
> a key there.

There's one bug in Sources, and `labs check` reproduces the incident. Find the bug and fix it.
"""

from engine.source import workloads
from engine.source.edits import Bug, Edit

CHAPTER = "replication.md"
PLAYER = "ServerPlayer.swift"
DIAGRAM = "timeline"
BUG = Bug(
    path="Sources/Consensus/Raft/Proposals.swift",
    function="propose(_ entries:)",
    correct="appendOwn(consume entries)\n",
    wrong="appendOwn(consume entries)\n"
    "            if configuration.isOnlyVoter(id) { commit(through: log.last.index) }\n",
)
SPOILERS = {BUG.path: ["That's safe because the leader's copy"]}
HINTS = [
    "The first script in promises.txt passes and the second fails. How do their clusters differ?",
    "The entry is committed before it reaches any disk. Which Raft functions call `commit(through:)`?",
]
PROMISES = """
# In production, a client gets its OK only when the write would survive a power failure.
members n1 n2 n3; elect n1; run 20
disk n1 slow 50; disk n2 slow 50; disk n3 slow 50
put n1 x=1; run 20 => nothing

# On the test machine, a client gets its OK only when the write would survive a power failure.
members n1; elect n1; run 20
disk n1 slow 50
put n1 x=1; run 20 => nothing
run 200 => the client of n1 receives: written at revision 2

# A healthy cluster acknowledges a write without waiting for the next heartbeat.
members n1 n2 n3; elect n1; run 20
put n1 x=1; run 8 => the client of n1 receives: written at revision 2
put n2 x=2; run 12 => the client of n2 receives: written at revision 3
"""
MISTAKES = {
    "only durable entries": Edit(BUG.correct, BUG.wrong.replace("log.last.index", "log.last.index.previous")),
    "slow disks": Edit(BUG.correct, BUG.wrong.replace("isOnlyVoter(id)", "allMembers.count == 2")),
}
RANDOM = {workloads.cluster_faults: 12, workloads.chaos: 12}
