"""mixed_verdicts.py: the requests that etcd releases disagree about, and which members execute each one.

The cluster has two members running etcd 3.5.30 or later, and one running our server. The first etcd receives the
requests. Each row says which members execute its request:

    all, none     they agree, as they do about every other request (test_mixed_agreement.py)
    etcd          both members of etcd, and not this server
    follower      only the other etcd. The one that received the request rejects it.

RULES covers the rules that etcd changed up to 3.5.30 (Apply/Rules.swift). In DISAGREEMENTS, etcd's members
disagree with each other, or newer releases with older ones. Tutorials/reference/differences.md explains those rows, and
the random test in test_mixed_agreement.py avoids them.
"""

import re
import subprocess
from typing import NamedTuple

import grpc

from harness.api import METHODS, pb
from harness.members import PATIENCE, STEADY, Cluster
from harness.servers import PROGRAMS
from harness.workloads.auth_workload import AuthWorkload, token

#: Alarm types and actions, as numbered in AlarmRequest.
NOSPACE, CORRUPT = 1, 2
RAISE, CLEAR = 1, 2
#: A version that's later than any release.
NEVER = (9,)


class Row(NamedTuple):
    """A request, the user who sends it, and the members that should execute it."""

    what: str
    user: str
    request: object
    #: The key that the request changes.
    key: bytes
    executed_by: str
    #: From this release on, no member executes it.
    until: tuple = NEVER
    #: This server receives the request.
    is_ours: bool = False


def put(key, **fields):
    return pb.RequestOp(request_put=pb.PutRequest(key=key, value=b"new", **fields))


def get(key, **fields):
    return pb.RequestOp(request_range=pb.RangeRequest(key=key, **fields))


def delete(key):
    return pb.RequestOp(request_delete_range=pb.DeleteRangeRequest(key=key))


def txn(*operations):
    return pb.TxnRequest(success=operations)


def nested(*operations):
    return txn(pb.RequestOp(request_txn=txn(*operations)))


def alarm(action, kind):
    """An alarm request for an arbitrary member ID."""
    return pb.AlarmRequest(action=action, memberID=5, alarm=kind)


# Alice may read and write keys that begin with "a", and only write "c" (auth_workload.py). Lease 7 has the key
# "secret".
RULES = [
    Row("a put without permission, in a nested transaction", "alice", nested(put(b"x1")), b"x1", "none"),
    Row("a deletion without permission, in a nested transaction", "alice", nested(delete(b"x2")), b"x2", "none"),
    Row(
        "a put in a transaction, whose `prev_kv` the user may not read",
        "alice",
        txn(put(b"c", prev_kv=True)),
        b"c",
        "none",
    ),
    Row("a put in a transaction, with a lease that has other keys", "alice", txn(put(b"a1", lease=7)), b"a1", "none"),
    Row(
        "a permission for an empty range",
        "root",
        pb.AuthRoleGrantPermissionRequest(name="web", perm=pb.Permission(key=b"b", range_end=b"a")),
        b"x8",
        "none",
    ),
    Row("the next put of a user", "alice", pb.PutRequest(key=b"a2"), b"a2", "all"),
    Row(
        "the revocation of a lease by root, with an outdated token",
        "outdated",
        pb.LeaseRevokeRequest(ID=8),
        b"leased",
        "all",
    ),
]
#: Requests without a row are sent by root, to prepare the next rows.
DISAGREEMENTS = [
    Row(
        "a transaction that may write one key, but not read another",
        "alice",
        txn(put(b"a3"), get(b"x1")),
        b"a3",
        "follower",
        until=(3, 7),
    ),
    Row("the same, received by this server", "alice", txn(put(b"a4"), get(b"x1")), b"a4", "none", is_ours=True),
    Row(
        "a transaction that writes, and reads a future revision",
        "root",
        txn(put(b"x3"), get(b"x1", revision=1 << 40)),
        b"x3",
        "follower",
        until=(3, 7),
    ),
    Row(
        "the same, received by this server",
        "root",
        txn(put(b"x9"), get(b"x1", revision=1 << 40)),
        b"x9",
        "none",
        is_ours=True,
    ),
    alarm(RAISE, NOSPACE),
    Row("a put during the alarm NOSPACE", "root", pb.PutRequest(key=b"x4"), b"x4", "none"),
    Row("a nested put during NOSPACE", "root", nested(put(b"x5")), b"x5", "etcd", until=(3, 5, 33)),
    Row(
        "a deletion without permission during NOSPACE",
        "alice",
        pb.DeleteRangeRequest(key=b"x6"),
        b"x6",
        "etcd",
        until=(3, 5, 36),
    ),
    alarm(RAISE, CORRUPT),
    alarm(CLEAR, CORRUPT),
    Row(
        "a put during NOSPACE, after CORRUPT was raised and cleared",
        "root",
        pb.PutRequest(key=b"x7"),
        b"x7",
        "etcd",
        until=(3, 6),
    ),
]


#: The call for each type of request. Two calls have a RangeRequest, and the first one is Range.
NAMES = {method.request: name for name, method in reversed(METHODS.items())}


class Table:
    """Runs the mixed cluster, and checks which of its members execute each row."""

    def __init__(self):
        version = subprocess.run([PROGRAMS["newest"], "--version"], capture_output=True, text=True, check=True).stdout
        self.version = tuple(map(int, re.search(r"(\d+)\.(\d+)\.(\d+)", version).groups()))
        self.users = AuthWorkload(0)
        #: The current auth revision, which tokens have to carry.
        self.revision = 1
        self.cluster = Cluster(["newest", "newest", "ours"], flags=STEADY + self.users.flags)
        self.first, self.follower, self.ours = self.cluster.members
        self.groups = {
            "all": self.cluster.members,
            "none": [],
            "etcd": [self.first, self.follower],
            "follower": [self.follower],
        }

    def prepare(self):
        """Creates the users, the leases and the keys, and makes the first etcd the leader."""
        self.cluster.start()
        for call in self.users.plan:
            self.send(call.request)
        self.revision = self.send(pb.AuthStatusRequest()).authRevision
        for lease in (7, 8):
            self.send(pb.LeaseGrantRequest(ID=lease, TTL=1_000_000))
        # Every key starts as "old", so `changed` can detect a write. Only two keys have a lease.
        keys = {row.key: 0 for row in RULES + DISAGREEMENTS if isinstance(row, Row)} | {b"secret": 7, b"leased": 8}
        for key, lease in keys.items():
            self.send(pb.PutRequest(key=key, value=b"old", lease=lease))
        for member in self.cluster.members:
            # A token with a future auth revision is valid for everything except reads.
            member.metadata = token("root", 1 << 40)
        self.cluster.move_leader(self.first)

    def send(self, request, user="root", member=None):
        """Returns the reply, or None if the request is rejected."""
        member = member or self.first
        # The user "outdated" is root with a token from the previous auth revision.
        member.metadata = token("alice" if user == "alice" else "root", self.revision - (user == "outdated"))
        try:
            return member.ask(NAMES[type(request)], request)
        except grpc.RpcError as error:
            if error.code() in (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED):
                raise AssertionError(f"{member.name} does not reply: {error.details()}")
            return None

    def changed(self, key):
        """The members that have changed this key, or None if one rejects the read because its users differ.

        The read is linearizable, so it waits until the member has applied all entries.
        """
        replies = {member: self.send(pb.RangeRequest(key=key), member=member) for member in self.cluster.members}
        if None in replies.values():
            return None
        return [member for member, reply in replies.items() if not reply.kvs or reply.kvs[0].value != b"old"]

    def mismatch(self, row):
        """Sends a row's request. Returns an error message, or None if the expected members execute it."""
        self.send(row.request, row.user, self.ours if row.is_ours else self.first)
        expected = "none" if self.version >= row.until else row.executed_by
        executors = self.changed(row.key)
        outcome = (
            "the members have different users"
            if executors is None
            else f"it was executed by {[member.name for member in executors]}"
        )
        return (
            None
            if executors == self.groups[expected]
            else f"{row.what} should be executed by {expected}, but {outcome}"
        )

    def check_restart(self):
        """Checks that our server rejects the same entries when it replays etcd's WAL.

        An etcd member is killed before its database has the last entries, and our server starts on its data directory.
        """
        rejected = [row for row in RULES if row.executed_by == "none"]
        for row in rejected:
            self.send(row.request, row.user)
        self.follower.become("ours").wait_until_ready(PATIENCE)
        executors = [self.changed(row.key) for row in rejected]
        self.follower.become("newest").wait_until_ready(PATIENCE)
        wrong = [row.what for row, members in zip(rejected, executors) if members is None or self.follower in members]
        assert not wrong, f"this server has executed these requests in the log of etcd: {wrong}"
