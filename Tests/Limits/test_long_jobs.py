"""test_long_jobs.py: what other clients can rely on while members are in jobs.

Three members run with auth and with tracing. The user alice has a lease, which she renews through each of them. With the thread
sanitizer, these tests show that a job shares nothing with the event loop: not the leases, the users or the trace.
"""
import queue
import time

import pytest

from harness.api import METHODS, pb
from harness.expensive import everything, fill, repeating
from harness.members import PATIENCE, STEADY, Cluster, wait_for
from harness.servers import at_end, work_directory

KEPT, ABANDONED, LARGE = 1, 2, 3
KEYS = 20_000
GET = [pb.RequestOp(request_range=pb.RangeRequest(key=b"data/secret", serializable=True))]


class User:
    """A user who has logged in, with a connection to each member."""

    def __init__(self, cluster, name):
        self.channels = {member: member.direct_channel() for member in cluster.members}
        for channel in self.channels.values():
            at_end(channel.close)
        self.metadata = None
        self.metadata = [("token", self.call(cluster.members[0], "Authenticate", name=name, password=name).token)]

    def begin(self, member, call, /, **fields):
        method = METHODS[call]
        stub = self.channels[member].unary_unary(method.path, method.request.SerializeToString, method.response.FromString)
        return stub.future(method.request(**fields), timeout=10 * PATIENCE, metadata=self.metadata)

    def call(self, member, call, /, **fields):
        return self.begin(member, call, **fields).result()

    def renew(self, member, lease):
        method, requests = METHODS["LeaseKeepAlive"], queue.Queue()
        requests.put(method.request(ID=lease).SerializeToString())
        try:
            responses = self.channels[member].stream_stream(method.path)(iter(requests.get, None), timeout=PATIENCE, metadata=self.metadata)
            assert method.response.FromString(next(responses)).TTL > 0, f"lease {lease} has ended"
        finally:
            requests.put(None)


def add_user(ask, name, prefix):
    ask("UserAdd", name=name, password=name)
    ask("RoleAdd", name=name)
    ask("RoleGrantPermission", name=name, perm=dict(permType=2, **everything(prefix)))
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
    ask("LeaseGrant", ID=KEPT, TTL=100_000)
    ask("Put", key=b"alice/kept", lease=KEPT)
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
    """Each of them visits all keys, and is true."""
    return [pb.Compare(result=pb.Compare.NOT_EQUAL, target=pb.Compare.VALUE, value=b"-", **everything(b"data/"))] * count


def test_a_lease_is_renewed_through_each_member_while_large_leases_are_revoked(cluster, root, alice):
    """Each revocation is a job on every member."""
    leader = cluster.leader()
    puts = [pb.RequestOp(request_put=pb.PutRequest(key=b"large/%d" % number, lease=LARGE)) for number in range(2000)]
    with repeating(lambda: [alice.renew(member, KEPT) for member in cluster.members]):
        for _ in range(10):
            root.call(leader, "LeaseGrant", ID=LARGE, TTL=100_000)
            root.call(leader, "Txn", success=puts)
            root.call(leader, "LeaseRevoke", ID=LARGE)


def test_waiting_transactions_of_a_deleted_user_read_nothing_new(cluster, root):
    leader, bob = cluster.leader(), User(cluster, "bob")
    reads = [bob.begin(leader, "Txn", compare=comparisons(4), success=GET) for _ in range(100)]
    reads[0].result()
    root.call(leader, "UserDelete", name="bob")
    root.call(leader, "Put", key=b"data/secret", value=b"secret")
    answered = [read.result() for read in reads if not read.exception()]
    leaks = sum(bool(response.responses[0].response_range.kvs) for response in answered)
    assert leaks == 0, f"{leaks} transactions of the deleted user have read the secret"


def begin_endless_job(root, member):
    job = root.begin(member, "Txn", compare=comparisons(20_000), success=GET)
    wait_for(lambda: member.status() is None, f"a job of {member.name}")
    return job


def test_leases_are_renewed_and_expire_during_endless_jobs(cluster, root, alice):
    """The jobs take minutes, so a renewal that waits for one fails on any machine. They also outlast this test, which must be the last."""
    leader, (busy, idle) = cluster.leader(), cluster.followers()
    alice.call(leader, "LeaseGrant", ID=ABANDONED, TTL=8)
    alice.call(leader, "Put", key=b"alice/abandoned", lease=ABANDONED)
    jobs = [begin_endless_job(root, leader)]
    alice.renew(leader, ABANDONED)

    def has_expired():
        for member in cluster.members:
            alice.renew(member, KEPT)
        time.sleep(0.2)
        return not alice.call(idle, "Range", key=b"alice/abandoned", serializable=True).kvs

    wait_for(has_expired, "the end of the abandoned lease")
    jobs.append(begin_endless_job(root, busy))
    for member in cluster.members:
        alice.renew(member, KEPT)
    for job in jobs:
        assert not job.done(), f"a job has ended, so the test shows nothing: {job}"
