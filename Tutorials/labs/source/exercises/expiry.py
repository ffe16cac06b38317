"""# Renew and expire leases

The leader groups leases into lists by the time they're due to expire. When that time comes, it removes each lease from
its list and calls `examine`. `renew` should be cheap, so it leaves the lists alone. It returns whether the client can
rely on the new deadline, and it must never shorten a lease.

You can use:

    times[lease]?.deadline              in milliseconds, or nil if the lease was revoked. You can assign to it
    Self.revoking                       a special deadline meaning the revocation is already in the leader's log
    schedule(lease, until: deadline)    schedules a call to `examine` at that time
    expired.append(lease)               tells the leader to revoke the lease

`guard let old = times[lease]?.deadline else { return }` unwraps the deadline, or returns early if there isn't one.
"""

from labs.source import workloads

CHAPTER = "leases.md"
PLAYER = "ServerPlayer.swift"
DIAGRAM = "mvcc"
FILE = "Sources/Member/Member/Leases/LeaseClock.swift"
FUNCTIONS = {"renew": (FILE, "return true"), "examine": (FILE, "")}
HINTS = [
    "`examine` may find that the lease has been renewed in the meantime. If it just returns, will anything ever check "
    "that lease again?",
    "The leader can't take an entry back out of its log, so it's too late to renew a lease that's being revoked.",
]
PROMISES = """
# Without a renewal, a key disappears when its lease's TTL runs out, and no sooner.
grant 7 5; put lock me 7
wait 4900; get lock => lock=me
wait 500; get lock => not found

# A renewed lease lives for another TTL, and then expires.
grant 7 5; put lock me 7
wait 3000; renew 7 => renewed
wait 4900; get lock => lock=me
wait 500; get lock => not found

# A renewal is not acknowledged while the revocation is being written to disk, or the client would rely on a lock it \
has lost.
grant 7 5; put lock me 7
wait 4900
manual
wait 400
renew 7 => nothing
"""
OTHER_STYLE = {
    "renew": """
    guard let old = times[lease]?.deadline, old != Self.revoking else { return false }
    if deadline > old { times[lease]?.deadline = deadline }
    return true""",
    "examine": """
    if let time = times[lease] {
        if time.deadline <= now { expired.append(lease) } else { schedule(lease, until: time.deadline) }
    }""",
}
MISTAKES = {
    "and then expires": (" else { schedule(lease, until: time.deadline) }", ""),
    "not acknowledged": (", old != Self.revoking", ""),
    "latest deadline": ("deadline > old", "deadline != old"),
    "can be renewed": ("return true", "schedule(lease, until: deadline); return true"),
}


def random_leases(random):
    """A lease expires at the latest deadline it was given, and can be renewed until it's being revoked."""
    now = 0
    deadlines = {}
    yield "clock new"
    for _ in range(random.randint(2, 10)):
        # The clock works in steps of 100 ms. We look between steps, and keep deadlines inside them, so there's only one
        # right answer.
        lease = random.choice([1, 1, 2])
        deadline = now + random.choice([1, 99, 99, 101, 199, 199, 299, 1001, 70050])
        action = random.choice(["renew"] * 3 + ["advance"] * 3 + (["remove"] if lease in deadlines else ["add"] * 12))
        if action == "add":
            deadlines[lease] = deadline
            yield f"clock add {lease} until {deadline}"
        elif action == "remove":
            del deadlines[lease]
            yield f"clock remove {lease}"
        elif action == "renew":
            yield f"clock renew {lease} until {deadline} => {'true' if deadlines.get(lease) else 'false'}"
            if deadlines.get(lease):
                deadlines[lease] = max(deadline, deadlines[lease])
        else:
            now += random.choice([100] * 6 + [200, 1000, 65000])
            expired = sorted(lease for lease, time in deadlines.items() if time and time < now)
            deadlines.update(dict.fromkeys(expired))  # None means that it's being revoked.
            yield f"clock advance to {now} => {', '.join(f'revoke {lease}' for lease in expired) or 'nothing'}"


RANDOM = {workloads.cases(random_leases, 1500): 1, workloads.chaos: 3}
