"""test_wrong_files.py: a server notices files that were copied in from another member or another cluster."""

import shutil
import subprocess
from pathlib import Path

import pytest

from harness.api import pb
from harness.members import Cluster, wait_for
from harness.servers import PROGRAMS, Server, free_ports
from harness.storage import wal
from harness.storage.salvage import backup, database_of, etcdutl, fingerprints, keys_of
from harness.storage.snapshots import ask, refusal, state_of
from harness.ui.visualizer import VISUALIZER

MISMATCH = "the flags do not match the member"
WRONG_FILES = "has files from another member or cluster"


def put_keys(server, prefix, count):
    for number in range(count):
        ask(server, "Put", key=b"%s%d" % (prefix, number))


def check_is_refused(server, *reasons):
    before = fingerprints(server.directory)
    error = refusal(server)
    assert all(reason in error for reason in reasons), error
    assert fingerprints(server.directory) == before


def explanation(evidence):
    return " ".join(subprocess.run([VISUALIZER, "explain", evidence], capture_output=True, text=True).stdout.split())


def log_of_start(member):
    """Starts a member that may have no quorum, kills it again, and returns what it has logged."""
    Path(member.log).write_text("")
    member.spawn()
    wait_for(lambda: not member.is_running or member.known_members() is not None, "the member to start or exit")
    assert member.is_running, member.tail(1)
    member.kill()
    return Path(member.log).read_text()


def stopped_cluster(kind="ours", flags=()):
    """A cluster of two members that know each other's names. From here on, they run our server."""
    cluster = Cluster([kind], [*flags, "--strict-reconfig-check=false"]).start()
    cluster.add(kind)
    for member in cluster.members:
        wait_for(lambda: all(one.name for one in member.ask("MemberList").members), "every member to publish")
    put_keys(cluster.members[0], b"key", 10)
    for member in cluster.members:
        member.stop()
        member.kind = "ours"
        member.program = PROGRAMS["ours"]
    return cluster


# ---- Another member's directory


@pytest.mark.parametrize(
    ("kind", "flags"),
    [("ours", []), ("ours", ["--snapshot-count=5"]), pytest.param("real", [], marks=pytest.mark.etcd)],
    ids=["names-in-wal", "names-in-snapshot", "written-by-go"],
)
def test_a_copy_of_another_members_directory_is_refused_unless_a_new_cluster_is_forced(kind, flags):
    original, impostor = stopped_cluster(kind, flags).members
    shutil.rmtree(impostor.directory)
    shutil.copytree(original.directory, impostor.directory)
    check_is_refused(impostor, f"({original.name}), but --name", f"Start {impostor.name} with its own data")
    assert WRONG_FILES in explanation(impostor.log)
    impostor.peer_host = "localhost"
    check_is_refused(impostor, f"({original.name}), but --name")

    impostor.flags = ["--force-new-cluster"]
    assert len(keys_of(impostor.start())) == 10
    assert MISMATCH in Path(impostor.log).read_text()


def clone_for_a_new_member(cluster, source):
    """Adds a learner without starting it, and gives it a copy of the source's directory."""
    clone = cluster.create("ours")
    cluster.ask("MemberAdd", pb.MemberAddRequest(peerURLs=[clone.peer_url], isLearner=True))
    cluster.introduce(clone, [*cluster.members, clone], "existing")
    put_keys(source, b"key", 1)
    source.stop()
    shutil.copytree(source.directory, clone.directory, dirs_exist_ok=True)
    return clone


def test_a_clone_that_was_meant_to_be_a_newly_added_member_is_refused():
    cluster = Cluster(["ours"]).start()
    (source,) = cluster.members
    clone = clone_for_a_new_member(cluster, source)
    check_is_refused(clone, f"({source.name}), but --name", "never started", "needs empty data and WAL directories")
    assert WRONG_FILES in explanation(clone.log)

    # A member that only moves to that address keeps its name, and one that's only renamed keeps its address.
    own_name = clone.name
    clone.name = source.name
    assert MISMATCH in log_of_start(clone)
    source.name = own_name
    assert MISMATCH in log_of_start(source)

    clone.name = own_name
    clone.flags = ["--force-new-cluster"]
    assert MISMATCH in log_of_start(clone)


def test_a_default_peer_url_is_no_evidence_of_a_clone():
    cluster = Cluster(["ours"]).start()
    (member,) = cluster.members
    cluster.ask("MemberAdd", pb.MemberAddRequest(peerURLs=["http://localhost:2380"], isLearner=True))
    member.stop()
    member.name = "renamed"
    command = [word for word in member.command() if not word.startswith("--initial-")]
    member.command = lambda: command
    assert MISMATCH in log_of_start(member)

    command.append("--initial-advertise-peer-urls=http://localhost:2380")
    check_is_refused(member, "never started")


def test_moving_the_leader_lets_a_member_return_after_a_clone_has_used_its_id():
    cluster = Cluster(["ours"] * 3).start()
    member, other = cluster.followers()
    leader = cluster.leader()

    # A clone acknowledges entries that the member doesn't have. This one has all the same flags, so nothing stops it.
    member.stop()
    own_directory = member.directory
    member.directory = shutil.copytree(own_directory, own_directory + "-clone")
    member.start()
    other.pause()
    put_keys(leader, b"key", 10)
    other.resume()
    member.stop()

    member.directory = own_directory
    error = refusal(member)
    assert "duplicate member ID" in error and "move-leader" in error, error
    assert "has lost Raft log entries" in explanation(member.log)
    cluster.move_leader(other)
    assert len(keys_of(member.start())) == 10


def test_a_member_can_be_renamed_or_moved_with_only_a_warning():
    member, other = stopped_cluster().members
    own_name = member.name
    own_port = member.advertised_port
    assert MISMATCH not in log_of_start(member)
    (new_port,) = free_ports(1)
    for name, port in [
        ("new", own_port),
        (own_name, new_port),
        ("new", new_port),
        (other.name, own_port),
        (other.name, new_port),
        (own_name, other.advertised_port),
        ("new", other.advertised_port),
    ]:
        member.name = name
        member.advertised_port = port
        assert MISMATCH in log_of_start(member)


def test_a_replacement_restarts_while_its_log_still_lists_the_member_that_it_replaces():
    cluster = Cluster(["ours"] * 3, ["--strict-reconfig-check=false"]).start()
    member = cluster.members[0]
    request = pb.MemberRemoveRequest(ID=cluster.identity(member))
    member.close()
    cluster.ask("MemberRemove", request, already="etcdserver: member not found")
    cluster.ask("MemberAdd", pb.MemberAddRequest(peerURLs=[member.peer_url]), "etcdserver: Peer URLs already exists")
    cluster.introduce(member, cluster.members, "existing")
    member.start().kill()

    # Turn back the clock to when it had only received the entries that add the initial members.
    records = wal.read(member)
    header = [record for record in records if record.type not in (wal.ENTRY, wal.HARD_STATE)]
    entries = [record for record in records if record.type == wal.ENTRY]
    wal.write(member, [*header, *entries[:3], wal.hard_state(term=2)])
    database_of(member.directory).unlink()
    for other in cluster.running:
        other.kill()
    assert MISMATCH not in log_of_start(member)


# ---- Another cluster's database


@pytest.mark.parametrize("writes", [3, 30], ids=["behind-the-wal", "ahead-of-the-wal"])
def test_another_clusters_backup_is_refused_even_if_a_new_cluster_is_forced(writes):
    other = Server("ours").start()
    put_keys(other, b"other", writes)
    (member,) = Cluster(["ours"]).start().members
    put_keys(member, b"own", 10)
    member.stop()
    shutil.copy(backup(other), database_of(member.directory))
    for member.flags in ([], ["--force-new-cluster"]):
        check_is_refused(member, "does not list member", "etcdutl snapshot restore")
    advice = etcdutl("recover", member.directory).stdout
    assert "do not start a member with it" in advice and "Start " not in advice, advice
    assert WRONG_FILES in explanation(member.log)

    # If the database is ahead of the WAL, the tools report that instead.
    if writes == 3:
        assert "snapshot restore" in advice and WRONG_FILES in explanation(member.directory)

    # Without the WAL, there's nothing to mix it with.
    shutil.rmtree(Path(member.directory, "member/wal"))
    assert state_of(member.start()) == state_of(other) == state_of(member.cluster.add("ours"))
    member.flags = []
    member.kill()
    assert state_of(member.start()) == state_of(other)


def test_the_backup_of_a_cluster_that_was_forced_off_from_ours_is_refused():
    cluster = Cluster(["ours"] * 3).start()
    member, other, forced = cluster.members
    forced.stop()
    cluster.move_leader(member)
    put_keys(member, b"own", 30)
    member.stop()
    other.stop()
    forced.flags = ["--force-new-cluster"]
    put_keys(forced.start(), b"other", 3)

    # It lists this member as removed, at an index where the member's own log says otherwise.
    shutil.copy(backup(forced), database_of(member.directory))
    for member.flags in ([], ["--force-new-cluster"]):
        check_is_refused(member, "does not list member")


def test_a_new_cluster_can_be_forced_from_our_own_backup_even_if_it_lists_the_member_as_removed():
    cluster = Cluster(["ours"] * 3, ["--strict-reconfig-check=false"]).start()
    removed, survivor, _ = cluster.members
    request = pb.MemberRemoveRequest(ID=cluster.identity(removed))
    removed.stop()
    cluster.ask("MemberRemove", request, already="etcdserver: member not found")
    put_keys(survivor, b"key", 3)
    shutil.copy(backup(survivor), database_of(removed.directory))
    for member in cluster.running:
        member.kill()
    removed.flags = ["--force-new-cluster"]
    assert len(keys_of(removed.start())) == 3
