"""test_reconfiguration.py: members are added, replaced, promoted, and restored from snapshots."""

import os
import shutil
import subprocess
import time

import grpc
import pytest

from harness.api import METHODS, pb
from harness.faults.network import Network
from harness.members import PATIENCE, Cluster, retry, wait_for
from harness.servers import ETCDCTL, ETCDUTL, program, work_directory
from harness.storage.directories import tool
from harness.workloads.load import REPLIES_PER_STEP, Load, cluster_under_load

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("repeated_at_night")]

OURS = ["ours"] * 3


def test_a_learner_serves_little_until_it_is_promoted_and_then_votes():
    with cluster_under_load(OURS) as (cluster, load):
        new = cluster.add("ours", learner=True)
        wait_for(new.status, "the learner's status")
        check_learner(new)
        check_health(new)
        cluster.promote(new)
        old = cluster.leader()
        old.kill()
        load.wait_for_replies(REPLIES_PER_STEP)
        old.spawn()
        load.finish()


def check_learner(member):
    """A learner serves only serializable reads, its status and backups.

    It rejects all other calls, including streams.
    """
    member.ask("Range", pb.RangeRequest(key=b"k", serializable=True))
    with member.direct_channel() as channel:
        for name, method in METHODS.items():
            if name in ("Status", "Snapshot", "RangeStream"):
                continue
            request = pb.RangeRequest(key=b"k") if name == "Range" else method.request()
            with pytest.raises(grpc.RpcError) as error:
                list(channel.stream_stream(method.path)(iter([request.SerializeToString()]), timeout=10))
                pytest.fail(f"a learner served {name}")
            assert error.value.code() == grpc.StatusCode.FAILED_PRECONDITION, name
            assert error.value.details() == "etcdserver: rpc not supported for learner", name


def check_health(member):
    """A learner is healthy, although it would reject the same read from a client.

    Only one check of /readyz fails. The leader can compare its data.
    """
    command = ["curl", "-s", "-X", "GET", "-d", '{"revision":0}', f"http://127.0.0.1:{member.peer_port}/members/hashkv"]
    assert '"hash":' in subprocess.run(command, capture_output=True, text=True).stdout
    for path, expected in {"/health": '{"health":"true","reason":""}', "/readyz?exclude=non_learner": "ok\n"}.items():
        command = ["curl", "-s", "-m", "10", f"http://{member.address}{path}"]
        wait_for(
            lambda: subprocess.run(command, capture_output=True, text=True).stdout == expected,
            f"the text {expected} at {path} of a learner",
        )


@pytest.mark.etcd
def test_a_cluster_keeps_its_data_when_it_is_restored_reduced_to_one_member_and_grown_again():
    file = os.path.join(work_directory(), "snapshot.db")
    with cluster_under_load(OURS) as (cluster, load):
        load.run_until_checked()
        tool(ETCDCTL, f"--endpoints={cluster.leader().address}", "snapshot", "save", file)
        expected = contents(cluster)

    # Restore the snapshot into a new cluster. `member.initial[0]` is the --initial-cluster flag.
    cluster = Cluster(OURS)
    for member in cluster.members:
        os.rmdir(member.directory)
        tool(
            ETCDUTL,
            "snapshot",
            "restore",
            file,
            f"--data-dir={member.directory}",
            f"--name={member.name}",
            f"--initial-advertise-peer-urls={member.peer_url}",
            member.initial[0],
        )
    assert contents(cluster.start()) == expected
    Load(cluster).start().run_until_checked()

    # Shrink it to one member, and then grow it back to three.
    expected = contents(cluster)
    keep_one_member(cluster)
    assert contents(cluster) == expected
    load = Load(cluster).start()
    # With two voters, every write needs both of them. While the second one is starting, nothing could be written.
    # Therefore it joins as a learner first.
    cluster.promote(cluster.add("ours", learner=True))
    cluster.add("ours")
    load.finish()


def keep_one_member(cluster):
    """Stops all members, and starts the first one as a cluster of its own."""
    for member in cluster.members:
        member.stop()
    kept = cluster.members[0]
    while len(cluster.members) > 1:
        cluster.members.pop().close()
    kept.flags.append("--force-new-cluster")
    kept.spawn().wait_until_ready()
    kept.stop()
    kept.flags.remove("--force-new-cluster")
    kept.spawn().wait_until_ready()


def contents(cluster):
    """The revision and the hash of the data."""
    reply = cluster.ask("HashKV")
    return reply.header.revision, reply.hash


def test_a_member_with_an_empty_disk_stops_instead_of_losing_a_write():
    """After a full outage, the first member to start has an empty disk.

    It could form a quorum with a member that missed a write, and that write would be lost. Instead, it exits and
    explains how to replace it.
    """
    cluster = Cluster(OURS).start()
    leader = cluster.leader()
    lagging, *others = sorted(cluster.members, key=lambda member: member is leader)
    # Now this member has received the addresses of the others. After its restart, it does not know yet that they are
    # committed.
    retry(lambda: lagging.ask("Put", pb.PutRequest(key=b"earlier")), "a put")
    lagging.kill()
    cluster.ask("Put", pb.PutRequest(key=b"important", value=b"yes"))
    for member in others:
        member.kill()

    # Wipe one of the two members that have the write, and start it before the one that missed it.
    shutil.rmtree(others[0].directory)
    others[0].spawn()
    # By the time it logs this line again, it has tried to contact its peers and had no reply.
    wait_for(lambda: others[0].tail(100).count("starting local member") == 2, "the start of the empty member")
    lagging.spawn()
    assert others[0].process.wait(PATIENCE) == 1
    assert "has already been bootstrapped, but its data directory is empty" in others[0].tail(100)
    # It cannot know whether the third member will return.
    assert "2 of the other voters can still run" in others[0].tail(100) and "etcdutl recover" in others[0].tail(100)
    others[1].spawn()
    reply = retry(lambda: lagging.ask("Range", pb.RangeRequest(key=b"important")), "a read with two of three members")
    assert [pair.value for pair in reply.kvs] == [b"yes"]


def test_members_that_are_restored_beside_their_old_cluster_say_so():
    cluster = Cluster(OURS).start()
    file = os.path.join(work_directory(), "snapshot.db")
    old, *restored = cluster.members
    retry(lambda: old.ask("Put", pb.PutRequest(key=b"a")), "a put")
    tool(program("etcdctl"), f"--endpoints={old.address}", "--dial-timeout=60s", "snapshot", "save", file)
    for member in restored:
        member.kill()
        shutil.rmtree(member.directory)
        tool(
            program("etcdutl"),
            "snapshot",
            "restore",
            file,
            f"--data-dir={member.directory}",
            f"--name={member.name}",
            f"--initial-advertise-peer-urls={member.peer_url}",
            member.initial[0],
        )
    for member in restored:
        assert member.spawn().process.wait(PATIENCE) == 1
        text = member.tail(3)
        assert (
            "was restored from a snapshot" in text and "--initial-cluster-token" in text and "member remove" not in text
        ), text


def test_a_member_that_hears_late_from_the_last_founder_continues():
    """A member of a new cluster is paused until the last one has started.

    The first reply that it receives from there contains its own client URLs. It must not conclude from them that it has
    lost its data.
    """
    cluster = Cluster(OURS)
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
    assert early[1].is_running


def test_force_new_cluster_keeps_a_database_that_is_newer_than_the_log(cluster):
    """The log of the last remaining member is older than a database that was saved from another machine.

    With this database, --force-new-cluster keeps all writes, although the member has already voted in the term of the
    last ones.
    """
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
    assert [pair.key for pair in reply.kvs] == [b"a", b"b"]


def test_an_added_member_joins_although_its_flags_still_contain_force_new_cluster():
    cluster = Cluster(OURS).start()
    cluster.flags.append("--force-new-cluster")
    new = cluster.add("ours", learner=True)
    status = wait_for(lambda: (reply := new.status()) and reply.leader and reply, "a leader for the new member")
    assert status.isLearner, "the new member has started a cluster of its own with the same ID"


def test_a_member_joins_although_the_first_one_that_it_asks_does_not_know_it_yet():
    cluster = Cluster(OURS, ["--strict-reconfig-check=false"], Network()).start()
    first, *others = sorted(cluster.members, key=lambda member: member.peer_url)
    cluster.move_leader(others[0])
    cluster.network.isolate(first, others)
    new = cluster.add("ours", learner=True)
    wait_for(lambda: not new.is_running or (status := new.status()) and status.leader, "a leader for the new member")
    assert new.is_running
