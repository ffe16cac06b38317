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

from engine.source import workloads
from engine.source.edits import Edit, Stub

CHAPTER = "leases.md"
PLAYER = "ServerPlayer.swift"
DIAGRAM = "mvcc"
FILE = "Sources/Member/Leases/LeaseClock.swift"
FUNCTIONS = {"renew": Stub(FILE, "return true"), "examine": Stub(FILE, "")}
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
    "and then expires": Edit(" else { schedule(lease, until: time.deadline) }", ""),
    "not acknowledged": Edit(", old != Self.revoking", ""),
    "latest deadline": Edit("deadline > old", "deadline != old"),
    "can be renewed": Edit("return true", "schedule(lease, until: deadline); return true"),
}


# The clock works in steps of 100 ms. We look between steps, and keep deadlines inside them, so there's only one right
# answer.
LIFETIMES = [1, 99, 99, 101, 199, 199, 299, 1001, 70050]
PAUSES = [100] * 6 + [200, 1000, 65000]


class ClockModel:
    """A model of the lease clock. Each method returns its script line, with the result to expect."""

    def __init__(self):
        self.now = 0
        self.deadlines = {}
        self.revoking = set()

    def add(self, lease, deadline):
        self.deadlines[lease] = deadline
        return f"clock add {lease} until {deadline}"

    def remove(self, lease):
        del self.deadlines[lease]
        self.revoking.discard(lease)
        return f"clock remove {lease}"

    def renew(self, lease, deadline):
        if lease not in self.deadlines or lease in self.revoking:
            return f"clock renew {lease} until {deadline} => false"
        self.deadlines[lease] = max(deadline, self.deadlines[lease])
        return f"clock renew {lease} until {deadline} => true"

    def advance(self, milliseconds):
        self.now += milliseconds
        expired = {lease for lease, deadline in self.deadlines.items() if deadline < self.now}
        revocations = [f"revoke {lease}" for lease in sorted(expired - self.revoking)]
        self.revoking |= expired
        expected = ", ".join(revocations) or "nothing"
        return f"clock advance to {self.now} => {expected}"


def random_leases(random):
    """A lease expires at the latest deadline it was given, and can be renewed until it's being revoked."""
    clock = ClockModel()
    yield "clock new"
    for _ in range(random.randint(2, 10)):
        lease = random.choice([1, 1, 2])
        deadline = clock.now + random.choice(LIFETIMES)

        # Add leases eagerly and remove them rarely, so that most commands have a lease to work on.
        actions = ["renew"] * 3 + ["advance"] * 3
        actions += ["remove"] if lease in clock.deadlines else ["add"] * 12
        action = random.choice(actions)
        if action == "add":
            yield clock.add(lease, deadline)
        elif action == "remove":
            yield clock.remove(lease)
        elif action == "renew":
            yield clock.renew(lease, deadline)
        else:
            yield clock.advance(random.choice(PAUSES))


RANDOM = {workloads.cases(random_leases, 1500): 1, workloads.chaos: 3}
