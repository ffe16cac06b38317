"""# The expiry of a lease

The leader keeps each lease in the list for the time at which it may expire. At that time, it takes the lease out of the list and calls
`examine`. `renew` should be cheap, and leave the lists alone. It returns whether the client may rely on the new deadline.

You can use:

    times[lease]?.deadline              in milliseconds; nil if the lease was revoked. You can assign to it
    Self.revoking                       the deadline of a lease whose revocation is already in the leader's log
    schedule(lease, until: deadline)    lets `examine` be called at that time
    expired.append(lease)               lets the leader revoke it

`guard let old = times[lease]?.deadline else { return }` gives you the number, or leaves the function.
"""
CHAPTER, PLAYER, PICTURE = "leases.md", "MemberPlayer.swift", "mvcc"
FILE = "Sources/Member/Member/Leases/LeaseClock.swift"
FUNCTIONS = {"renew": (FILE, "return true"), "examine": (FILE, "")}
HINTS = ["`examine` can find a lease that was renewed meanwhile. If it does nothing then, what will ever look at this lease again?",
         "An entry cannot be taken out of the log, so a lease that is being revoked cannot be renewed."]
PROMISES = """
# Without a renewal, a key disappears after the TTL of its lease, and not before.
grant 7 5; put lock me 7
wait 4900; get lock => lock=me
wait 500; get lock => not found

# A renewed lease lives for another TTL, and then expires.
grant 7 5; put lock me 7
wait 3000; renew 7 => renewed
wait 4900; get lock => lock=me
wait 500; get lock => not found

# A renewal is not confirmed while the revocation waits for the disk, because the client would rely on a lost lock.
grant 7 5; put lock me 7
wait 4900
manual
wait 400
renew 7 => nothing
"""
OTHER_STYLE = {"renew": """
    guard let old = times[lease]?.deadline, old != Self.revoking else { return false }
    if deadline > old { times[lease]?.deadline = deadline }
    return true""", "examine": """
    if let time = times[lease] {
        if time.deadline <= now { expired.append(lease) } else { schedule(lease, until: time.deadline) }
    }"""}
MISTAKES = {"and then expires": (" else { schedule(lease, until: time.deadline) }", ""), "not confirmed": (", old != Self.revoking", "")}
