"""test_mixed_requests.py: in a mixed cluster, it doesn't matter which member a client asks or which one leads.

The cluster has one etcd member and two of ours.
"""

import contextlib
import time

import grpc
import pytest

from harness.api import METHODS, pb
from harness.checkers.comparison import Coverage, Run, Side
from harness.members import STEADY, Cluster, retry
from harness.servers import Server
from harness.storage import boltfile
from harness.workloads.workload import Call, Workload, operations

pytestmark = [pytest.mark.etcd, pytest.mark.usefixtures("repeated_at_night")]

#: The permission type that allows both reads and writes.
READ_WRITE = 2
#: The length of the SHA-256 digest that follows the database in a snapshot.
DIGEST_BYTES = 32
STEPS = 600
STEPS_PER_LEADER = 50


@pytest.fixture
def cluster():
    return Cluster(["real", "ours", "ours"], STEADY).start()


def test_the_token_of_any_member_has_the_same_permissions_at_all(cluster):
    for name, request in (
        ("UserAdd", pb.AuthUserAddRequest(name="root", password="r")),
        ("UserAdd", pb.AuthUserAddRequest(name="alice", password="a")),
        ("UserGrantRole", pb.AuthUserGrantRoleRequest(user="root", role="root")),
        ("RoleAdd", pb.AuthRoleAddRequest(name="web")),
        ("UserGrantRole", pb.AuthUserGrantRoleRequest(user="alice", role="web")),
        ("AuthEnable", pb.AuthEnableRequest()),
    ):
        cluster.ask(name, request)
    for number, leader in enumerate(cluster.members):
        for member in cluster.members:
            member.metadata = log_in(member, "root", "r")
        cluster.move_leader(leader)
        # Alice gets a permission from this leader, which all members must know before her next login.
        permission = pb.Permission(permType=READ_WRITE, key=b"key%d" % number)
        cluster.ask("RoleGrantPermission", pb.AuthRoleGrantPermissionRequest(name="web", perm=permission))
        for issuer in cluster.members:
            token = log_in(issuer, "alice", "a")
            for member in cluster.members:
                assert put_error(member, token, b"key%d" % number) is None, member.name
                assert put_error(member, token, b"key%d" % (number + 1)) == "etcdserver: permission denied", member.name


def log_in(member, name, password):
    """Returns the metadata with a new token."""
    request = pb.AuthenticateRequest(name=name, password=password)
    reply = retry(lambda: member.ask("Authenticate", request), "a login")
    return [("token", reply.token)]


def put_error(member, token, key):
    """Puts a key using this token. Returns the error message, or None on success."""
    saved_metadata = member.metadata
    member.metadata = token
    deadline = time.monotonic() + 5
    while True:
        try:
            member.ask("Put", pb.PutRequest(key=key))
            error = None
        except grpc.RpcError as rejection:
            error = rejection.details()
        # A token carries the index from before the login, so an etcd member can see it before applying the login.
        if error != "etcdserver: invalid auth token" or time.monotonic() > deadline:
            break
        time.sleep(0.05)
    member.metadata = saved_metadata
    return error


class AnyMember(Side):
    """A cluster. Each call goes to the next member."""

    def __init__(self, cluster):
        self.work = Workload
        self.count = 0
        self.channels = [member.channel() for member in cluster.members]

    def stub(self, path):
        self.count += 1
        return self.channels[self.count % len(self.channels)].unary_unary(path)

    def close(self):
        for channel in self.channels:
            channel.close()


class SpreadRun(Run):
    """The run of the differential test, with a single etcd on one side and a cluster on the other."""

    #: Members may respond to these calls before they have applied the newest entries, or describe only themselves.
    LOCAL = {
        "Status",
        "MemberList",
        "HashKV",
        "Hash",
        "Defragment",
        "Snapshot",
        "LeaseKeepAlive",
        "LeaseTimeToLive",
        "LeaseLeases",
    }

    def __init__(self, cluster, seed):
        # Run's initializer would start its own servers, so we set up its state here.
        self.seed = seed
        self.step = 0
        # Fail at the first difference.
        self.allowed = 1
        self.found = []
        self.coverage = Coverage()
        self.work = Workload(seed)
        self.cluster = cluster
        self.servers = [Server("real", flags=["--unsafe-no-fsync"]).start(), cluster.members[0]]
        self.sides = [Side(self.servers[0]), AnyMember(cluster)]

    def close(self):
        for side in self.sides:
            side.close()
        self.servers[0].kill()

    def take(self, step):
        """Makes the call if its reply must be the same at all members."""
        if not isinstance(step, Call) or step.request is None or step.name in self.LOCAL:
            return
        # A serializable read could be stale at a follower, so make all reads linearizable.
        if step.name == "Range":
            step.request.serializable = False
        elif step.name == "Txn":
            for operation in operations(step.request):
                if operation.HasField("request_range"):
                    operation.request_range.serializable = False
        self.both(Call(step.name, step.request, step.metadata))

    def compare(self, call, a, b):
        """Compares two encoded replies, ignoring the header fields that depend on which member replied."""
        replies = [call.method.response.FromString(raw) for raw in (a, b)]
        for reply in replies:
            reply.header.cluster_id = reply.header.member_id = reply.header.raft_term = 0
        super().compare(call, *(reply.SerializeToString() for reply in replies))

    def compare_buckets(self):
        """Compares the keys, leases, users, roles and alarms in each member's database with the single server's."""

        def buckets(server):
            with server.direct_channel() as channel:
                # The linearizable read waits until the member has applied everything.
                channel.unary_unary(METHODS["Range"].path)(pb.RangeRequest(key=b"a").SerializeToString(), timeout=30)
                parts = channel.unary_stream(METHODS["Snapshot"].path)(b"", timeout=60)
                entries = boltfile.contents(
                    b"".join(pb.SnapshotResponse.FromString(part).blob for part in parts)[:-DIGEST_BYTES]
                )
            return {
                path: value
                for path, value in entries.items()
                if path[0] not in (b"meta", b"members", b"members_removed", b"cluster")
            }

        expected = buckets(self.servers[0])
        for member in self.cluster.members:
            actual = buckets(member)
            for path in sorted(set(expected) | set(actual)):
                if expected.get(path) != actual.get(path):
                    self.record_difference(
                        f"the file of {member.name}: {path}", str(expected.get(path))[:300], str(actual.get(path))[:300]
                    )


def test_random_calls_get_the_replies_of_a_single_etcd_while_leadership_moves(cluster):
    with contextlib.closing(SpreadRun(cluster, seed=1)) as run:
        while run.step < STEPS or run.work.plan:
            if run.step % STEPS_PER_LEADER == 0:
                cluster.move_leader(cluster.members[run.step // STEPS_PER_LEADER % 3])
            run.take(run.work.next())
            run.step += 1
        run.compare_buckets()
