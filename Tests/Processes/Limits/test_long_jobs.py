"""test_long_jobs.py: what other clients can rely on while members run jobs (expensive work on another thread).

Three members run with auth and tracing enabled. The user alice has a lease, which she renews through each member. Under
the thread sanitizer, these tests show that a job doesn't share leases, users or the trace with the event loop.
"""

import queue
import re
import time
import urllib.error
import urllib.request

import pytest

from harness.api import METHODS, pb
from harness.members import PATIENCE, STEADY, Cluster, wait_for
from harness.servers import at_end, work_directory
from harness.workloads.expensive import everything, fill, repeating

pytestmark = pytest.mark.prerelease

KEPT_LEASE = 1
ABANDONED_LEASE = 2
LARGE_LEASE = 3
KEYS = 20_000
GET = [pb.RequestOp(request_range=pb.RangeRequest(key=b"data/secret", serializable=True))]


class User:
    """A user who has logged in, with a connection to each member."""

    def __init__(self, cluster, name):
        self.channels = {member: member.direct_channel() for member in cluster.members}
        for channel in self.channels.values():
            at_end(channel.close)
        # `call` reads this attribute, so it has to exist before we log in.
        self.metadata = None
        self.metadata = [("token", self.call(cluster.members[0], "Authenticate", name=name, password=name).token)]

    def begin(self, member, call, /, **fields):
        """Starts a unary call and returns its future."""
        method = METHODS[call]
        stub = self.channels[member].unary_unary(
            method.path, method.request.SerializeToString, method.response.FromString
        )
        return stub.future(method.request(**fields), timeout=10 * PATIENCE, metadata=self.metadata)

    def call(self, member, call, /, **fields):
        return self.begin(member, call, **fields).result()

    def renew(self, member, lease):
        """Sends one keepalive through `member`, and checks that the lease still exists."""
        method = METHODS["LeaseKeepAlive"]
        requests = queue.Queue()
        requests.put(method.request(ID=lease).SerializeToString())
        try:
            responses = self.channels[member].stream_stream(method.path)(
                iter(requests.get, None), timeout=PATIENCE, metadata=self.metadata
            )
            assert method.response.FromString(next(responses)).TTL > 0, f"lease {lease} has ended"
        finally:
            requests.put(None)


def add_user(ask, name, prefix):
    """Adds a user who can read and write keys with this prefix. `name` is also the password and the role."""
    ask("UserAdd", name=name, password=name)
    ask("RoleAdd", name=name)
    ask("RoleGrantPermission", name=name, perm=dict(permType="READWRITE", **everything(prefix)))
    ask("UserGrantRole", user=name, role=name)


@pytest.fixture(scope="module")
def cluster():
    flags = ["--max-txn-ops=20000", "--bcrypt-cost=4", f"--trace-dir={work_directory()}/traces"]
    cluster = Cluster(["ours"] * 3, flags=STEADY + flags).start()
    leader = cluster.leader()

    def ask(call, /, **fields):
        leader.ask(call, METHODS[call].request(**fields), timeout=PATIENCE)

    fill(leader, b"data/", KEYS)
    for name, prefix in ("root", b"data/"), ("bob", b"data/"), ("alice", b"alice/"):
        add_user(ask, name, prefix)
    ask("LeaseGrant", ID=KEPT_LEASE, TTL=100_000)
    ask("Put", key=b"alice/kept", lease=KEPT_LEASE)
    ask("AuthEnable")
    login = User(cluster, "root").metadata
    for member in cluster.members:
        member.metadata = login
    return cluster


@pytest.fixture
def root(cluster):
    return User(cluster, "root")


@pytest.fixture
def alice(cluster):
    return User(cluster, "alice")


def comparisons(count):
    """Returns `count` comparisons, each of which scans all keys and succeeds."""
    comparison = pb.Compare(result=pb.Compare.NOT_EQUAL, target=pb.Compare.VALUE, value=b"-", **everything(b"data/"))
    return [comparison] * count


def test_a_lease_is_renewed_through_each_member_while_large_leases_are_revoked(cluster, root, alice):
    """Each revocation is a job on every member."""
    leader = cluster.leader()
    puts = [
        pb.RequestOp(request_put=pb.PutRequest(key=b"large/%d" % number, lease=LARGE_LEASE)) for number in range(2000)
    ]
    with repeating(lambda: [alice.renew(member, KEPT_LEASE) for member in cluster.members]):
        for _ in range(10):
            root.call(leader, "LeaseGrant", ID=LARGE_LEASE, TTL=100_000)
            root.call(leader, "Txn", success=puts)
            root.call(leader, "LeaseRevoke", ID=LARGE_LEASE)


def test_waiting_transactions_of_a_deleted_user_read_nothing_new(cluster, root):
    leader = cluster.leader()
    bob = User(cluster, "bob")

    # Queue up slow reads. Once the first has finished, delete their user, and only then write the secret.
    reads = [bob.begin(leader, "Txn", compare=comparisons(4), success=GET) for _ in range(100)]
    reads[0].result()
    root.call(leader, "UserDelete", name="bob")
    root.call(leader, "Put", key=b"data/secret", value=b"secret")
    answered = [read.result() for read in reads if not read.exception()]
    leaks = sum(bool(response.responses[0].response_range.kvs) for response in answered)
    assert leaks == 0, f"{leaks} transactions of the deleted user have read the secret"


def metric(member, name):
    with urllib.request.urlopen(f"http://{member.address}/metrics", timeout=PATIENCE) as reply:
        return float(re.search(rf"(?m)^{name} (\S+)$", reply.read().decode())[1])


def test_an_endless_job_costs_no_lease_and_leaves_no_client_waiting(cluster, root, alice):
    """The job takes minutes on each member, so a renewal that waits for it fails on any machine. The job outlives this
    test, which must therefore come last. With auth, a renewal does wait for the job (LeasesInJobsTests)."""
    leader = cluster.leader()
    root.call(leader, "AuthDisable")
    alice.call(leader, "LeaseGrant", ID=ABANDONED_LEASE, TTL=8)

    # Start the job: a write that first scans all keys 20,000 times.
    write = root.begin(
        leader, "Txn", compare=comparisons(20_000), success=[pb.RequestOp(request_put=pb.PutRequest(key=b"data/end"))]
    )
    wait_for(
        lambda: all(metric(member, "etcd_server_job_seconds") > 2 for member in cluster.members), "a job on each member"
    )
    read = root.begin(leader, "Range", key=b"data/secret", serializable=True)
    with pytest.raises(urllib.error.HTTPError) as unready:
        urllib.request.urlopen(f"http://{leader.address}/readyz?verbose", timeout=PATIENCE)
    assert b"busy with an expensive write" in unready.value.read()

    def is_revoked():
        """No member can apply the revocation yet, but it's the only entry after the job's, so two are unapplied."""
        for member in cluster.members:
            alice.renew(member, KEPT_LEASE)
        time.sleep(0.2)
        return (
            metric(leader, "etcd_server_proposals_committed_total")
            == metric(leader, "etcd_server_proposals_applied_total") + 2
        )

    wait_for(is_revoked, "the revocation of the abandoned lease")

    # The write and the read queued behind it must time out instead of hanging.
    for request in write, read:
        assert request.exception().details() == "etcdserver: request timed out"
    assert metric(leader, "etcd_server_job_seconds") > 7, "the job has ended, so the test shows nothing"
