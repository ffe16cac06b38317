"""# Find the bug: members that differ

> One member ran out of memory under heavy load, and was killed. It started again, and reports that it is healthy. Its Raft index is the same as
> that of the others, but its revision is lower, and it lacks some keys that they have. Restarts at quiet times have never done this.

One place in Sources is wrong. `labs check` repeats the incident with that member alone. Find the place, and correct it.
"""
CHAPTER, PLAYER, PICTURE = "member.md", "MemberPlayer.swift", "mvcc"
BUG = ("Sources/Member/Member/Maintenance/PageBatches.swift", "let why = reason(shared)\n", """let why = reason(shared)

        // The batch records how far this member is in the log.
        let position = shared.state.backend.applied
        shared.state.backend.setApplied(max(position.index, shared.raft.lastToApply), term: position.term)
        defer { shared.state.backend.beginNewLog(at: position) }

""")
HINTS = ["The log has all the puts. Why does `StateMachine.apply` skip some after the restart?",
         "Count the replies before the crash, and compare them with what `show` says. Which functions call `setApplied`?"]
PROMISES = """
# After a crash at a quiet time, a member has every committed write.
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
"""
