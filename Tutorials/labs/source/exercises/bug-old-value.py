"""# Find the bug: an old value

> We write 1, then we write 2, and both succeed. Then we read the key, and get 1. We did not ask for a serializable read. A second later, every
> member returns 2, and no write is ever lost. It seems to happen only when the network has a problem.

One place in Sources is wrong. `labs check` repeats the incident. Find the place, and correct it.
"""
CHAPTER, PLAYER, PICTURE = "reads.md", "ClusterPlayer.swift", "timeline"
BUG = ("Sources/Member/Member/SharedState.swift", "raft.isOnlyVoter && isLeader", "isLeader")
SPOILERS = {BUG[0]: ["clusters with a single voter", "The only voter can't be deposed"],
            "Sources/Member/Member/ConsensusHalf.swift": ["serve reads without asking other members"],
            "Sources/Member/Member/Requests/Requests.swift": ["the only voter and is fully caught up"]}
HINTS = ["Which messages does n1 send between the request and its reply? Compare that with a read at a follower.",
         "Raft is never asked. Follow a range request from Sources/Member/Member/Requests/Requests.swift, and look for a shortcut."]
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
