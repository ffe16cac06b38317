"""test_reconfiguration.py: scenarios in which members are added, replaced, promoted, and restored from snapshots."""
import os
import shutil
import subprocess
import tempfile
import time

import grpc

from harness.api import METHODS, pb
from harness.load import SOME, Load, cluster_under_load
from harness.members import PATIENCE, STEADY, Cluster, retry, wait_for
from harness.network import Network
from harness.servers import ETCDCTL, ETCDUTL, work_directory
from data_directories import tool

#: A leader keeps 5,000 entries of its log before the last snapshot. A member that needs older ones receives a snapshot.
SMALL_LOG = ["--snapshot-count=500"]
MORE_THAN_THE_LOG = 5700


def learner(options):
    """A member joins as a learner, receives the log, and becomes a voter. One old member then crashes."""
    with cluster_under_load(options.kinds(3)) as (cluster, load):
        new = cluster.add(options.kinds(4)[-1], learner=True)
        wait_for(new.status, "the learner's status")
        check_learner(new)
        check_health(new)
        cluster.promote(new)
        cluster.leader().kill()
        load.wait_for_replies(SOME)
        next(member for member in cluster.members if not member.is_running).spawn()
        return load.finish()


def check_learner(member):
    """A learner serves only serializable reads, its status and backups. It rejects all other calls, including streams."""
    member.ask("Range", pb.RangeRequest(key=b"k", serializable=True))
    with member.direct_channel() as channel:
        for name, method in METHODS.items():
            if name in ("Status", "Snapshot", "RangeStream"):
                continue
            request = pb.RangeRequest(key=b"k") if name == "Range" else method.request()
            try:
                list(channel.stream_stream(method.path)(iter([request.SerializeToString()]), timeout=10))
                raise AssertionError(f"a learner served {name}")
            except grpc.RpcError as error:
                if (error.code(), error.details()) != (grpc.StatusCode.UNAVAILABLE, "etcdserver: rpc not supported for learner"):
                    raise AssertionError(f"a learner rejected {name} with {error.code().name} {error.details()}")


def check_health(member):
    """A learner is healthy, although it would reject the same read from a client. Only one check of /readyz fails. The leader can
    compare its data."""
    page = ["curl", "-s", "-X", "GET", "-d", '{"revision":0}', f"http://127.0.0.1:{member.peer_port}/members/hashkv"]
    if '"hash":' not in (reply := subprocess.run(page, capture_output=True, text=True).stdout):
        raise AssertionError(f"the hash of a learner's data is {reply}")
    pages = {"/health": '{"health":"true","reason":""}'}
    if member.kind == "ours":
        pages["/readyz?exclude=non_learner"] = "ok\n"
    for path, wanted in pages.items():
        page = ["curl", "-s", "-m", "10", f"http://{member.address}{path}"]
        wait_for(lambda: subprocess.run(page, capture_output=True, text=True).stdout == wanted, f"the text {wanted} at {path} of a learner")


def fall_behind(cluster, load, member):
    """Lets a member miss so many entries that it needs a snapshot. The member is only paused, so that its watchers continue when
    the snapshot replaces its data. Its connections are closed, because the leader can have thousands of entries in flight, which
    it would still receive."""
    def needed_snapshot():
        before = cluster.network.snapshots[member.advertised_port]
        member.pause()
        cluster.network.close_links([member], [other for other in cluster.members if other is not member])
        load.write_many(MORE_THAN_THE_LOG)
        cluster.network.heal()
        member.resume()
        member.wait_until_ready()
        return cluster.network.snapshots[member.advertised_port] > before
    # etcd deletes old entries in the background, so a busy leader can still have them.
    wait_for(needed_snapshot, f"a snapshot for {member.name}", 2 * PATIENCE)


def restore(options):
    """A new cluster starts from a snapshot file. Then it is reduced to one member with --force-new-cluster, and grows again."""
    file = os.path.join(tempfile.mkdtemp(dir=work_directory()), "snapshot.db")
    with cluster_under_load(options.kinds(3)) as (cluster, load):
        reports = [load.run_until_checked()]
        tool(ETCDCTL, f"--endpoints={cluster.leader().address}", "snapshot", "save", file)
        wanted = contents(cluster)
    cluster = Cluster(options.kinds(3))
    try:
        for member in cluster.members:
            os.rmdir(member.directory)
            tool(ETCDUTL, "snapshot", "restore", file, f"--data-dir={member.directory}", f"--name={member.name}",
                 f"--initial-advertise-peer-urls={member.peer_url}", member.initial[0])
        check_contents(cluster.start(), wanted, "the restored cluster")
        reports.append(Load(cluster).start().run_until_checked())
        wanted = contents(cluster)
        keep_one_member(cluster)
        check_contents(cluster, wanted, "the single member")
        load = Load(cluster).start()
        # With two voters, every write needs both of them. While the second one is starting, nothing could be written. Therefore it
        # joins as a learner first.
        cluster.promote(cluster.add(cluster.members[0].kind, learner=True))
        cluster.add(cluster.members[0].kind)
        reports.append(load.finish())
        return "; after the restore: ".join(reports[:2]) + "; after --force-new-cluster: " + reports[2]
    finally:
        cluster.close()


def empty_disk(options):
    """After all members have stopped, the first one to start has an empty disk. With one that missed a write, it would be a majority,
    and the write would be lost. It stops instead, and says how to replace it."""
    cluster = Cluster(options.kinds(3)).start()
    try:
        leader = cluster.leader()
        late, *others = sorted(cluster.members, key=lambda member: member is leader)
        # Now this member has received the addresses of the others. After its restart, it does not know yet that they are committed.
        retry(lambda: late.ask("Put", pb.PutRequest(key=b"earlier")), "a put")
        late.kill()
        cluster.ask("Put", pb.PutRequest(key=b"important", value=b"yes"))
        for member in others:
            member.kill()
        shutil.rmtree(others[0].directory)
        others[0].spawn()
        # It asked the others before this line, and none replied.
        wait_for(lambda: others[0].tail(100).count("starting local member") == 2, "the start of the empty member")
        late.spawn()
        if others[0].process.wait(PATIENCE) != 1 or "has already been bootstrapped, but its data directory is empty" not in others[0].tail(100):
            raise AssertionError(f"a member with an empty disk continues:\n{others[0].tail()}")
        others[1].spawn()
        reply = retry(lambda: late.ask("Range", pb.RangeRequest(key=b"important")), "a read with two of three members")
        if [pair.value for pair in reply.kvs] != [b"yes"]:
            raise AssertionError("a confirmed write was lost")
        return "no confirmed write was lost"
    finally:
        cluster.close()


def late_member(options):
    """A member of a new cluster is paused until the last one has started. The first reply that it receives from there contains its own
    client URLs. It must not conclude from them that it has lost its data."""
    cluster = Cluster(options.kinds(3))
    try:
        *early, late = cluster.members
        for member in early:
            member.spawn()
        for member in early:
            member.wait_until_ready()
        early[1].pause()
        late.spawn().wait_until_ready()
        early[1].resume()
        early[1].wait_until_ready()
        cluster.ask("Put", pb.PutRequest(key=b"a"))
        time.sleep(0.5)
        if early[1].process.poll() is not None:
            raise AssertionError(f"a member with all its data stopped:\n{early[1].tail()}")
        return "all members continue"
    finally:
        cluster.close()


def newer_database(options):
    """The log of the last remaining member is older than a database that was saved from another machine. With this database,
    --force-new-cluster keeps all writes, although the member has already voted in the term of the last ones."""
    cluster = Cluster(options.kinds(3), flags=STEADY).start()
    try:
        leader = cluster.leader()
        kept, other = [member for member in cluster.members if member is not leader]
        cluster.ask("Put", pb.PutRequest(key=b"a"))
        kept.stop()
        cluster.ask("Put", pb.PutRequest(key=b"b"))
        for member in (other, leader):
            member.stop()
        shutil.copy(os.path.join(other.directory, "member/snap/db"), os.path.join(kept.directory, "member/snap/db"))
        kept.flags.append("--force-new-cluster")
        kept.spawn().wait_until_ready()
        reply = kept.ask("Range", pb.RangeRequest(key=b"a", range_end=b"c"))
        if [pair.key for pair in reply.kvs] != [b"a", b"b"]:
            raise AssertionError("the newer database was not kept")
        return "all writes were kept"
    finally:
        cluster.close()


def forgotten_flag(options):
    """A member is added to a running cluster, but its flags still contain --force-new-cluster. It joins the cluster instead of starting
    another one with the same ID."""
    cluster = Cluster(options.kinds(3)).start()
    try:
        cluster.flags.append("--force-new-cluster")
        new = cluster.add(options.kinds(4)[-1], learner=True)
        status = wait_for(lambda: (found := new.status()) and found.leader and found, "a leader for the new member")
        if not status.isLearner:
            raise AssertionError("the new member has started a cluster of its own")
        return "the new member joined the cluster"
    finally:
        cluster.close()


def unaware_member(options):
    """A member joins, although the first member that it asks has not applied `member add` yet."""
    cluster = Cluster(options.kinds(3), ["--strict-reconfig-check=false"], Network()).start()
    try:
        first, *others = sorted(cluster.members, key=lambda member: member.peer_url)
        cluster.move_leader(others[0])
        cluster.network.isolate(first, others)
        new = cluster.add("ours", learner=True)
        wait_for(lambda: not new.is_running or (status := new.status()) and status.leader, "a leader for the new member")
        if not new.is_running:
            raise AssertionError(f"the new member has stopped:\n{new.tail()}")
        return "the new member joined the cluster"
    finally:
        cluster.close()


def keep_one_member(cluster):
    """Stops all members, and starts the first one as a cluster of its own."""
    for member in cluster.members:
        member.stop()
    kept = cluster.members[0]
    del cluster.members[1:]
    kept.flags.append("--force-new-cluster")
    kept.spawn().wait_until_ready()
    kept.stop()
    kept.flags.remove("--force-new-cluster")
    kept.spawn().wait_until_ready()


def contents(cluster):
    """The revision and the hash of the data."""
    reply = cluster.ask("HashKV")
    return reply.header.revision, reply.hash


def check_contents(cluster, wanted, who):
    if contents(cluster) != wanted:
        raise AssertionError(f"{who} has the revision and hash {contents(cluster)} instead of {wanted}")
