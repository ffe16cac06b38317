"""# Find the bug: a lost write

> Our test machine lost power. Afterwards, the last key was missing, although the client had logged an OK for it. The server started without
> a warning. We have pulled the plugs of our production cluster many times, and never lost a key there.

One place in Sources is wrong. `labs check` repeats the incident. Find the place, and correct it.
"""
CHAPTER, PLAYER, PICTURE = "replication.md", "ClusterPlayer.swift", "timeline"
BUG = ("Sources/Consensus/Raft/Proposals.swift", "appendOwn(consume entries)\n",
       "appendOwn(consume entries)\n            if configuration.isOnlyVoter(id) { commit(through: log.last.index) }\n")
SPOILERS = {BUG[0]: ["That's safe because the leader's copy"]}
HINTS = ["The first promise is kept, and the second is not. How do their clusters differ?",
         "The entry is committed before any disk has it. Which functions of Raft call `commit(through:)`?"]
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
"""
