"""test_mixed_members.py: scenarios in which members run different programs: hosts (etcd) and guests (our server)."""
import re
import time

import grpc

from harness import boltfile
from harness.api import METHODS, pb
from harness.comparison import Coverage, Difference, Run, Side
from harness.load import SOME, cluster_under_load
from harness.members import STEADY, Cluster, retry, wait_for
from harness.network import Network
from harness.servers import Server
from harness.workload import Call, Workload, operations
from scenarios import leases_and_locks
from scenarios.reconfiguration import SMALL_LOG, fall_behind
from snapshot_tools import run as run_tool

#: Every member leads while at least this many entries are applied.
ENTRIES = 50


def lead(cluster, load, member):
    """Makes a member the leader until enough entries have been applied. Repeats this if it loses an election meanwhile."""
    def applied():
        status = member.status()
        return status.raftAppliedIndex if status and status.leader == status.header.member_id else 0

    def lead_long_enough():
        cluster.move_leader(member)
        first = applied()
        load.wait_for_replies(SOME)
        wait_for(lambda: not (now := applied()) or now >= first + ENTRIES, f"{ENTRIES} entries while {member.name} leads")
        return first and applied()
    wait_for(lead_long_enough, f"a term of {member.name}")


def truncate(cluster, load, leader):
    """Isolates a leader, which then appends a put that it cannot commit. The others elect a new leader, which must replace this
    entry in the log of the old one."""
    others = [member for member in cluster.members if member is not leader]

    def was_truncated():
        cluster.move_leader(leader)
        cluster.network.isolate(leader, others)
        try:
            leader.ask("Put", pb.PutRequest(key=b"lost", value=load.marker()), timeout=1)
        except grpc.RpcError:
            pass
        cluster.leader(others)
        load.wait_for_replies(SOME)
        cluster.network.heal()
        leader.wait_until_ready()
        # A log file is only appended to, so it contains the put, and later another entry with the same index. The member can be
        # writing at the end of the file, so an error there does not matter.
        _, log, _ = run_tool("ours", "wal", "dump", leader.directory)
        found = re.search(r'entry (\d+)@(\d+)  put "lost"(?s:.*) entry \1@(\d+)', log)
        return found and int(found[3]) > int(found[2])
    wait_for(was_truncated, f"a truncated log of {leader.name}")


def mix(options, kinds):
    """Every member leads, the guests crash, conflicting entries are truncated, and snapshots are sent in both directions."""
    with cluster_under_load(kinds, flags=SMALL_LOG, network=Network()) as (cluster, load):
        for member in cluster.members:
            lead(cluster, load, member)
        for member in cluster.members:
            member.kill()
            load.wait_for_replies(SOME)
            member.spawn()
            member.wait_until_ready()
        host, guest = cluster.members[0], cluster.members[-1]
        for leader in (host, guest):
            truncate(cluster, load, leader)
        for leader, follower in ((host, guest), (guest, host)):
            cluster.move_leader(leader)
            fall_behind(cluster, load, follower)
        return load.finish()


def one_guest(options):
    """Two hosts and a guest. Every member leads, crashes, and sends or receives a snapshot."""
    return mix(options, [options.host, options.host, options.guest])


def two_guests(options):
    """The same with one host and two guests."""
    return mix(options, [options.host, options.guest, options.guest])


def joining(options, finish=lambda cluster: None):
    """A guest joins a cluster of hosts as a learner, is promoted, and leads. Another one joins as a voter."""
    with cluster_under_load([options.host] * 3) as (cluster, load):
        learner = cluster.add(options.guest, learner=True)
        cluster.promote(learner)
        lead(cluster, load, learner)
        lead(cluster, load, cluster.add(options.guest))
        report = load.finish()
        finish(cluster)
        return report


def joining_older(options):
    """The same with hosts of etcd 3.4.23. At the end, a password is set through a guest, and must be valid at a host."""
    def set_password(cluster):
        host, guest = cluster.members[0], cluster.members[-1]
        guest.ask("UserAdd", pb.AuthUserAddRequest(name="root", password="r"))
        guest.ask("UserGrantRole", pb.AuthUserGrantRoleRequest(user="root", role="root"))
        try:
            guest.ask("AuthStatus")
            raise AssertionError("the guest has proposed a command that stops the hosts")
        except grpc.RpcError:
            guest.ask("AuthEnable")
        log_in(host, "root", "r")
    options.host = "old"
    return joining(options, set_password)


def takeover(options):
    """All hosts are replaced by guests, one after the other, and then the guests by hosts. No request of a client fails."""
    with cluster_under_load([options.host] * 3) as (cluster, load):
        for kind in (options.guest, options.host):
            for old in list(cluster.members):
                cluster.remove(old)
                lead(cluster, load, cluster.add(kind))
        report = load.finish()
        if load.failures:
            raise AssertionError(report)
        return report


def upgrade(options):
    """Each member of etcd 3.5.30 is stopped, and a guest continues with its directory. Then etcd continues with the directories of the
    guests. No request of a client fails."""
    with cluster_under_load(["newest"] * 3) as (cluster, load):
        for kind in (options.guest, "newest"):
            for member in cluster.members:
                member.stop()
                member.become(kind).wait_until_ready()
                lead(cluster, load, member)
        report = load.finish()
        if load.failures:
            raise AssertionError(report)
        return report


def mixed_leases(options):
    """The scenario `leases` with a host and two guests."""
    options.members = [options.host, options.guest, options.guest]
    return leases_and_locks.leases(options)


def mixed_locks(options):
    """The scenario `locks` with a host and two guests."""
    options.members = [options.host, options.guest, options.guest]
    return leases_and_locks.locks(options)


def mixed_users(options):
    """A client logs in at each member, and its token and permissions are valid at all of them, whichever member leads."""
    cluster = Cluster([options.host, options.guest, options.guest], flags=STEADY)
    try:
        cluster.start()
        for name, request in (
                ("UserAdd", pb.AuthUserAddRequest(name="root", password="r")), ("UserAdd", pb.AuthUserAddRequest(name="alice", password="a")),
                ("UserGrantRole", pb.AuthUserGrantRoleRequest(user="root", role="root")), ("RoleAdd", pb.AuthRoleAddRequest(name="web")),
                ("UserGrantRole", pb.AuthUserGrantRoleRequest(user="alice", role="web")), ("AuthEnable", pb.AuthEnableRequest())):
            cluster.ask(name, request)
        count = 0
        for number, leader in enumerate(cluster.members):
            for member in cluster.members:
                member.metadata = log_in(member, "root", "r")
            cluster.move_leader(leader)
            # Alice gets a permission from this leader, which all members must know before her next login.
            permission = pb.Permission(permType=2, key=b"key%d" % number)
            cluster.ask("RoleGrantPermission", pb.AuthRoleGrantPermissionRequest(name="web", perm=permission))
            for place in cluster.members:
                token = log_in(place, "alice", "a")
                for member in cluster.members:
                    for key, is_allowed in ((b"key%d" % number, True), (b"key%d" % (number + 1), False)):
                        count += 1
                        check_put(member, token, key, is_allowed)
        return f"{count} puts with tokens of other members"
    finally:
        cluster.close()


def log_in(member, name, password):
    """Returns the metadata with a new token."""
    return [("token", retry(lambda: member.ask("Authenticate", pb.AuthenticateRequest(name=name, password=password)), "a login").token)]


def check_put(member, token, key, is_allowed):
    member.metadata, before = token, member.metadata
    deadline = time.monotonic() + 5
    while True:
        try:
            member.ask("Put", pb.PutRequest(key=key))
            error = None
        except grpc.RpcError as rejection:
            error = rejection.details()
        # The index in a token is that before the login, so a member of etcd can receive the token before it has applied the login.
        if error != "etcdserver: invalid auth token" or time.monotonic() > deadline:
            break
        time.sleep(0.05)
    member.metadata = before
    if error != (None if is_allowed else "etcdserver: permission denied"):
        raise AssertionError(f"{member.name} replies to a put of {key}: {error or 'accepted'}")


class AnyMember(Side):
    """A cluster. Each call goes to the next member."""

    def __init__(self, cluster):
        self.work, self.count = Workload, 0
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
    LOCAL = {"Status", "MemberList", "HashKV", "Hash", "Defragment", "Snapshot", "LeaseKeepAlive", "LeaseTimeToLive", "LeaseLeases"}

    def __init__(self, cluster, seed):
        self.seed, self.step, self.allowed, self.found = seed, 0, 1, []
        self.coverage, self.work = Coverage(), Workload(seed)
        self.cluster, self.servers = cluster, [Server("real", flags=["--unsafe-no-fsync"]).start(), cluster.members[0]]
        self.sides = [Side(self.servers[0]), AnyMember(cluster)]

    def close(self):
        for side in self.sides:
            side.close()
        self.servers[0].kill()

    def take(self, step):
        """Makes the call if its reply must be the same at all members."""
        if not isinstance(step, Call) or step.request is None or step.name in self.LOCAL:
            return
        if step.name == "Range":
            step.request.serializable = False
        elif step.name == "Txn":
            for operation in operations(step.request):
                if operation.HasField("request_range"):
                    operation.request_range.serializable = False
        self.both(Call(step.name, step.request, step.metadata))

    def compare(self, call, a, b):
        replies = [call.method.response.FromString(raw) for raw in (a, b)]
        for reply in replies:
            reply.header.cluster_id = reply.header.member_id = reply.header.raft_term = 0
        super().compare(call, *(reply.SerializeToString() for reply in replies))

    def compare_buckets(self):
        """Compares keys, leases, users, roles and alarms in the files of all members with those of the single server."""
        def buckets(server):
            # The linearizable read waits until the member has applied everything.
            server.direct_channel().unary_unary(METHODS["Range"].path)(pb.RangeRequest(key=b"a").SerializeToString(), timeout=30)
            parts = server.direct_channel().unary_stream(METHODS["Snapshot"].path)(b"", timeout=60)
            entries = boltfile.contents(b"".join(pb.SnapshotResponse.FromString(part).blob for part in parts)[:-32])
            return {path: value for path, value in entries.items() if path[0] not in (b"meta", b"members", b"members_removed", b"cluster")}
        wanted = buckets(self.servers[0])
        for member in self.cluster.members:
            found = buckets(member)
            for path in sorted(set(wanted) | set(found)):
                if wanted.get(path) != found.get(path):
                    self.found_one(f"the file of {member.name}: {path}", str(wanted.get(path))[:300], str(found.get(path))[:300])
        return len(wanted)


def mixed_workload(options):
    """A host and two guests reply to the random calls of the differential test as a single etcd does, while leadership moves."""
    cluster = Cluster([options.host, options.guest, options.guest], flags=STEADY)
    run = None
    try:
        run = SpreadRun(cluster.start(), seed=1)
        while run.step < 600 or run.work.plan:
            if run.step % 50 == 0:
                cluster.move_leader(cluster.members[run.step // 50 % 3])
            run.take(run.work.next())
            run.step += 1
        entries = run.compare_buckets()
        return f"{sum(run.coverage.calls.values())} calls of {len(run.coverage.calls)} kinds have equal replies, and {entries} entries are equal"
    except Difference as difference:
        raise AssertionError(str(difference)) from None
    finally:
        if run:
            run.close()
        cluster.close()
