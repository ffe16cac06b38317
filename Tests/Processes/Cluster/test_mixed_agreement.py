"""test_mixed_agreement.py: etcd 3.5.30 and our server, in one cluster, have the same data after each random request.

    # 20 seeds, beginning with the seventh:
    ETCD_TEST_SEEDS=20 ETCD_TEST_FIRST_SEED=7 pytest Tests/Processes/Cluster/test_mixed_agreement.py

Operators replace the members of a running cluster one by one. If one member executes a log entry that the others
reject, its data silently diverges, so both implementations must follow the same rules (Apply/Rules.swift).

The requests come from users with few permissions: nested transactions, `prev_kv`, leases, compactions, changes of users
and roles, and alarms. In between, members are killed, and the other program continues with their directory. After each
step, all members must have the same keys, hash, leases, alarms, users and permissions. A seed always sends the same
requests to the same members. It leaves out the requests about which etcd's members disagree (mixed_verdicts.py).
"""

import collections
import random
import time
from concurrent.futures import ThreadPoolExecutor

import grpc
import pytest
from mixed_verdicts import CLEAR, CORRUPT, DISAGREEMENTS, RAISE, RULES, Row, Table, alarm

from harness.api import pb
from harness.members import PATIENCE, STEADY, Cluster
from harness.servers import IS_LONG, wanted_seeds
from harness.workloads.auth_workload import AuthWorkload, token
from harness.workloads.workload import LEASES, Call, operations

pytestmark = pytest.mark.releases

#: The number of random steps per seed.
STEPS = 150
#: Two values of this size exceed the quota. Without them, the databases stay far below it.
HALF_QUOTA = 1_450_000
FLAGS = [*STEADY, "--unsafe-no-fsync", f"--quota-backend-bytes={2 * HALF_QUOTA}"]


class Replace:
    """A member is killed, and the other implementation starts on its data directory."""


class MoveLeader:
    """Another member becomes the leader."""


class FreeSpace:
    """All members defragment their databases, and their alarms are cleared."""


class Requests(AuthWorkload):
    """Generates the random steps: requests, leadership transfers and member replacements."""

    def __init__(self, seed):
        super().__init__(seed)
        #: While a transaction is being generated, the keys that it can still use.
        self.unused = []
        self.plan += [Call("LeaseGrant", pb.LeaseGrantRequest(ID=lease, TTL=1_000_000)) for lease in LEASES]
        #: Each kind of step, with its relative weight.
        self.kinds = [
            (16, self.put),
            (8, self.delete),
            (50, self.txn),
            (3, self.compact),
            (8, self.lease),
            (10, self.users),
            (1, self.corrupt),
            (0.7, self.full),
            (3, Replace),
            (2, MoveLeader),
        ]

    def authorize(self, revision):
        """Issues tokens for this auth revision, with extra copies of Alice's so that she's picked more often."""
        super().authorize(revision)
        # With an outdated token, root may still revoke leases.
        self.callers += [token("alice", revision)] * 8 + [token("root", revision - 1)]

    def key(self):
        """Alice may read and write most keys, only read "b", and only write "c", so many requests have a single
        forbidden part.
        """
        if self.chance(12):
            return self.pick(b"b", b"c", b"c", b"k")
        return self.unused.pop() if self.unused else b"a/%02d" % self.random.randrange(30)

    def end(self, key):
        """A range end. It's usually empty, which selects a single key."""
        return b"b" if key < b"b" and self.chance(30) else b""

    def value(self):
        return self.pick(b"1", b"2", b"3")

    def put_request(self):
        lease = self.pick(*LEASES) if self.chance(20) else 0
        return pb.PutRequest(key=self.key(), value=self.value(), prev_kv=self.chance(30), lease=lease)

    def put(self):
        return Call("Put", self.put_request(), self.metadata())

    def delete_request(self):
        key = self.key()
        return pb.DeleteRangeRequest(key=key, range_end=self.end(key), prev_kv=self.chance(30))

    def delete(self):
        return Call("DeleteRange", self.delete_request(), self.metadata())

    def branch(self, depth):
        """Operations of a transaction.

        If a transaction of etcd writes, its followers skip the reads that are not nested (mixed_verdicts.py), so these
        are left out.
        """
        operations = []
        for _ in range(self.pick(0, 1, 1, 2, 3)):
            # 30% nested transactions, 10% reads, 15% deletes and 45% puts. A kind that isn't allowed at this depth
            # falls through to the next.
            roll = self.random.random()
            if roll < 0.3 and depth < 2:
                operations.append(pb.RequestOp(request_txn=self.txn_request(depth + 1)))
            elif roll < 0.4 and depth:
                operations.append(pb.RequestOp(request_range=pb.RangeRequest(key=self.key())))
            elif roll < 0.55:
                operations.append(pb.RequestOp(request_delete_range=self.delete_request()))
            else:
                operations.append(pb.RequestOp(request_put=self.put_request()))
        return operations

    def txn_request(self, depth=0):
        compare = [self.compare(False)] if self.chance(30) else []
        return pb.TxnRequest(compare=compare, success=self.branch(depth), failure=self.branch(depth))

    def txn(self):
        # A transaction must not write a key twice.
        self.unused = self.random.sample([b"a/%02d" % number for number in range(30)], 20)
        request = self.txn_request()
        self.unused = []
        return Call("Txn", request, self.metadata())

    def compact(self):
        revision = self.random.randint(max(1, self.compacted), self.revision + 1)
        return Call("Compact", pb.CompactionRequest(revision=revision, physical=self.chance(50)))

    def lease(self):
        lease = self.pick(*LEASES)
        return self.pick(
            *[Call("LeaseGrant", pb.LeaseGrantRequest(ID=lease, TTL=1_000_000), self.metadata())] * 2,
            Call("LeaseRevoke", pb.LeaseRevokeRequest(ID=lease), self.metadata()),
        )

    def users(self):
        """Changes users and roles. Some permissions are for an empty range."""
        # Drop the final step, which reads the auth revision. `MixedRun.compare_all` does that itself.
        *steps, _ = super().users()
        name = steps[0].name
        is_read = name in ("UserGet", "UserList", "RoleGet", "RoleList", "AuthStatus", "Authenticate")
        # Draw again for all reads and most removals, so users tend to keep some permissions.
        if is_read or ("Delete" in name or "Revoke" in name) and self.chance(70):
            return self.users()
        if name == "RoleGrantPermission" and self.chance(30):
            steps[0].request.perm.key = b"b"
            steps[0].request.perm.range_end = b"a"
        return steps

    def by_root(self):
        """A write to send during an alarm, when etcd checks no permissions and, before 3.5.33, executes nested puts."""
        while True:
            call = self.pick(self.put, self.delete, self.txn, self.lease, self.compact)()
            if call.name != "Txn" or not any(
                operation.HasField("request_txn") for operation in operations(call.request)
            ):
                return Call(call.name, call.request)

    def corrupt(self):
        """Raises the CORRUPT alarm, attempts a few writes, and clears it."""
        return [
            Call("Alarm", alarm(RAISE, CORRUPT)),
            *[self.by_root] * self.random.randrange(2, 8),
            Call("Alarm", alarm(CLEAR, CORRUPT)),
        ]

    def full(self):
        """Exceeds the quota, which raises NOSPACE at the second put. Then attempts a few writes and frees the space."""
        puts = [Call("Put", pb.PutRequest(key=key, value=bytes(HALF_QUOTA))) for key in (b"large/1", b"large/2")]
        return [
            *puts,
            *[self.by_root] * self.random.randrange(2, 8),
            Call("DeleteRange", pb.DeleteRangeRequest(key=b"large/", range_end=b"large0")),
            lambda: Call("Compact", pb.CompactionRequest(revision=self.revision, physical=True)),
            FreeSpace(),
        ]


#: What to compare: a call, and the part of its reply that must match on all members. The first call goes through the
#: Raft log, so a member that replies to it has applied all earlier entries.
AUTH = {"auth": ("AuthStatus", pb.AuthStatusRequest(), lambda reply: (reply.enabled, reply.authRevision))}
NAMES = {
    "users": ("UserList", pb.AuthUserListRequest(), lambda reply: list(reply.users)),
    "roles": ("RoleList", pb.AuthRoleListRequest(), lambda reply: list(reply.roles)),
}
DATA = {
    "keys": (
        "Range",
        pb.RangeRequest(key=b"\0", range_end=b"\0", serializable=True),
        lambda reply: [(one.key, one.value[:9], one.mod_revision, one.lease) for one in reply.kvs],
    ),
    "hash": ("HashKV", pb.HashKVRequest(), lambda reply: (reply.header.revision, reply.compact_revision, reply.hash)),
    "leases": ("LeaseLeases", pb.LeaseLeasesRequest(), lambda reply: sorted(lease.ID for lease in reply.leases)),
    "alarms": ("Alarm", pb.AlarmRequest(), lambda reply: sorted((one.memberID, one.alarm) for one in reply.alarms)),
}


class Divergence(Exception):
    """The members have diverged. The message says how."""


class MixedRun:
    """Runs one seed's steps on a mixed cluster, comparing the members after each one."""

    def __init__(self, seed, counts):
        self.seed = seed
        self.random = random.Random(seed)
        self.work = Requests(seed)
        self.counts = counts
        #: A description of each step so far, for failure reports.
        self.steps = []
        #: The alarms and the auth status at the last comparison.
        self.alarms = []
        self.auth = None
        self.cluster = Cluster(
            ["newest", "ours", self.random.choice(["newest", "ours"])], flags=FLAGS + self.work.flags
        )
        self.threads = ThreadPoolExecutor(len(self.cluster.members))

    def run(self):
        try:
            self.cluster.start()
            while len(self.steps) < STEPS or self.work.plan:
                step = self.work.next()
                self.take(step() if isinstance(step, type) else step)
                self.compare()
        except AssertionError as error:
            error.add_note(
                "\n   ".join([f"seed {self.seed}, after {len(self.steps)} steps. The last ones:", *self.steps[-3:]])
            )
            raise
        finally:
            self.cluster.close()
            self.threads.shutdown()

    def take(self, step):
        """Executes a step at a random member, and records what happened."""
        member, other = self.random.sample(self.cluster.members, 2)
        if isinstance(step, Call):
            try:
                self.ask(member, step.name, step.request, step.metadata)
                self.counts[f"{step.name} accepted"] += 1
                result = "accepted"
            except grpc.RpcError as error:
                self.counts[f"{step.name} rejected"] += 1
                result = error.details()
            request = " ".join(str(step.request).split()) if step.request.ByteSize() < HALF_QUOTA else "a large value"
            text = f"{step.name} {{ {request} }}: {result}"
        elif isinstance(step, FreeSpace):
            self.counts["full databases"] += 1
            text = f"free space, and clear {self.alarms}"
            for peer in self.cluster.members:
                self.ask(peer, "Defragment", pb.DefragmentRequest())
            for owner, kind in self.alarms:
                self.ask(member, "Alarm", pb.AlarmRequest(action=CLEAR, memberID=owner, alarm=kind))
        else:
            # A leader hands over before it's replaced, so we don't have to wait for an election timeout.
            if isinstance(step, MoveLeader) or self.cluster.leader() is member:
                self.cluster.move_leader(other)
            text = f"{other.name} leads"
            if isinstance(step, Replace):
                text = f"killed, and replaced by {self.replace(member)}"
                # Keep the cluster mixed.
                if len({peer.kind for peer in self.cluster.members}) == 1:
                    text += f", and {other.name} by {self.replace(other)}"
        self.steps.append(f"{member.name} ({member.kind}): {text}")

    def ask(self, member, name, request, metadata=None):
        member.metadata = metadata or self.work.call_metadata
        try:
            return member.ask(name, request, timeout=PATIENCE)
        finally:
            member.metadata = self.work.call_metadata

    def replace(self, member):
        """Restarts a member with the other implementation, and forces a full comparison of users and roles."""
        self.counts["replaced members"] += 1
        self.auth = None
        member.become("newest" if member.kind == "ours" else "ours").wait_until_ready(PATIENCE)
        return member.kind

    # ---- Comparing the members

    def compare(self):
        """Waits until all members are equal: one can raise an alarm, or compact, a moment after the others."""
        deadline = time.monotonic() + PATIENCE / 6
        while True:
            try:
                return self.compare_all()
            except (Divergence, grpc.RpcError) as error:
                if time.monotonic() > deadline:
                    raise AssertionError(error)
            time.sleep(0.05)

    def compare_all(self):
        """Compares the members once, and updates the generator's revisions. Raises Divergence if they differ."""
        auth = self.agreed(AUTH)["auth"]
        if auth != self.auth:
            # Each change of users and roles increases the auth revision.
            self.work.authorize(auth[1])
            names = self.agreed(NAMES)
            self.agreed(
                {
                    f"user {name!r}": ("UserGet", pb.AuthUserGetRequest(name=name), lambda reply: list(reply.roles))
                    for name in names["users"]
                }
            )
            self.agreed(
                {
                    f"role {name!r}": ("RoleGet", pb.AuthRoleGetRequest(role=name), lambda reply: list(reply.perm))
                    for name in names["roles"]
                }
            )
            self.auth = auth
        data = self.agreed(DATA)
        self.alarms = data["alarms"]
        self.work.revision, self.work.compacted, _ = data["hash"]
        # The leader answers which keys a lease has. These must be the keys that name it.
        for lease in data["leases"]:
            request = pb.LeaseTimeToLiveRequest(ID=lease, keys=True)
            keys = sorted(self.ask(self.cluster.members[0], "LeaseTimeToLive", request).keys)
            expected = [key for key, _, _, owner in data["keys"] if owner == lease]
            if keys != expected:
                raise Divergence(f"   lease {lease} has the keys {keys} instead of {expected}")

    def agreed(self, views):
        """Makes these calls to all members. Returns their data if all of them agree."""

        def ask(member):
            return {what: view(self.ask(member, name, request)) for what, (name, request, view) in views.items()}

        members = self.cluster.members
        states = list(self.threads.map(ask, members))
        if lines := [
            f"   {what} of {member.name} ({member.kind}): {str(state[what])[:1500]}"
            for what in views
            if any(state[what] != states[0][what] for state in states)
            for member, state in zip(members, states)
        ]:
            raise Divergence("\n".join(lines))
        return states[0]


def test_disputed_requests_are_executed_by_the_members_that_the_table_names():
    table = Table()
    table.prepare()
    assert not [text for row in RULES if (text := table.mismatch(row))]
    table.check_restart()
    mismatches = []
    for row in DISAGREEMENTS:
        if not isinstance(row, Row):
            table.send(row)
        elif text := table.mismatch(row):
            mismatches.append(text)
    assert not mismatches


def test_all_members_agree_after_each_random_step():
    seeds, first = wanted_seeds(2 if IS_LONG else 1, 1000)
    counts = collections.Counter()
    for seed in range(first, first + seeds):
        MixedRun(seed, counts).run()
    print(", ".join(f"{count} {what}" for what, count in sorted(counts.items())))
