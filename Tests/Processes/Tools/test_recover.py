"""test_recover.py: `etcdutl recover` only claims what the directories prove, and its commands work when pasted.

RecoverTests.swift checks its decisions after random disasters. These tests use real servers and a real shell.
"""

import shutil
import subprocess
from pathlib import Path

import grpc
import pytest

from harness import authorities
from harness.api import pb
from harness.clients.shell import LONG_TIMEOUTS, Shell
from harness.members import PATIENCE, STEADY, Cluster, wait_for
from harness.servers import KILLED_WITH_SCRIPT, Server, at_end, program
from harness.storage import wal
from harness.storage.snapshots import ask, folder, must, run, save

PROMISE = "has every acknowledged write"
UNRANKED = "their logs can't be ranked"
#: Lets a leader propose a removal while the other member is down. Go etcd 3.5 can open the files.
UNCHECKED = [*STEADY, "--strict-reconfig-check=false", "--cluster-version=3.5"]


def recover(*directories):
    return must("ours", "recover", *directories)


def commands(text):
    """The lines that are meant to be pasted."""
    return [line.strip() for line in text.splitlines() if line.startswith("     ")]


def keys_of(server):
    return {pair.key for pair in ask(server, "Range", key=b"\0", range_end=b"\0").kvs}


def copy_of(member):
    return shutil.copytree(member.directory, f"{folder()}/copy")


def new_shell():
    return Shell([program(name) for name in ("etcd", "etcdctl", "etcdutl")], **LONG_TIMEOUTS)


def paste(shell, command):
    result = shell.run(command)
    assert result.status == 0, f"{command}\n{result}"
    return result.output


def paste_start(shell, member, command):
    """Runs a start command in the shell, as the new process of `member`."""
    with open(member.log, "ab") as log:
        words = [*KILLED_WITH_SCRIPT, "bash", "-c", f"exec {command}"]
        member.process = subprocess.Popen(words, env=shell.environment, cwd=shell.directory, stdout=log, stderr=log)
    at_end(member.kill)
    member.wait_until_ready(PATIENCE)


def propose(member, call, request):
    """Has a leader without a quorum append an entry."""
    with pytest.raises(grpc.RpcError):
        member.ask(call, request, timeout=0.2)


def stopped_during_own_removal():
    """Returns a two-member cluster and its leader, whose log ends with its own uncommitted removal and then a put."""
    cluster = Cluster(["ours"] * 2, UNCHECKED).start()
    cluster.ask("Put", pb.PutRequest(key=b"before"))
    leader = cluster.leader()
    own_id = cluster.identity(leader)
    cluster.followers()[0].kill()
    propose(leader, "MemberRemove", pb.MemberRemoveRequest(ID=own_id))
    propose(leader, "Put", pb.PutRequest(key=b"after-removal"))
    wait_for(lambda: wal.contains(leader, b"after-removal"), "the last entry")
    leader.kill()
    return cluster, leader


def test_a_member_continues_despite_its_own_uncommitted_removal():
    cluster, survivor = stopped_during_own_removal()
    survivor.flags = ["--force-new-cluster"]
    assert keys_of(survivor.start()) == {b"before", b"after-removal"}

    # The removal mustn't come back when the log is replayed, whether by this member, by a new one or by Go etcd.
    survivor.flags = []
    survivor.kill()
    assert keys_of(Server("real", copy_of(survivor)).start()) == {b"before", b"after-removal"}
    cluster.members = [survivor.start()]
    added = cluster.add("ours")
    survivor.kill()
    survivor.start()
    assert len(cluster.ask("MemberList").members) == 2
    assert keys_of(added) == {b"before", b"after-removal"}


def test_the_printed_commands_rebuild_a_cluster_that_stopped_during_a_removal():
    cluster, survivor = stopped_during_own_removal()
    (other,) = (member for member in cluster.members if member is not survivor)
    assert PROMISE not in recover(other.directory)

    # Reach the directory through a link with an awkward name, next to the copy from an earlier attempt.
    link = Path(folder(), "it's here")
    link.symlink_to(survivor.directory)
    Path(f"{link}.backup").mkdir()
    backup, start, add, promote = commands(recover(f"{link}/"))
    shell = new_shell()
    paste(shell, backup)
    paste_start(shell, survivor, start)
    assert keys_of(survivor) == {b"before", b"after-removal"}
    assert "may not have been committed" in recover(f"{link}.backup.2"), "the copy has changed with the original"

    paste(shell, add)
    other.close()
    cluster.introduce(other, cluster.members, "existing")
    other.spawn()
    wait_for(lambda: shell.run(promote).status == 0, "the promotion")
    other.wait_until_ready(PATIENCE)
    assert keys_of(other) == {b"before", b"after-removal"}


def test_a_member_whose_removal_of_the_other_is_uncommitted_has_no_quorum():
    cluster = Cluster(["ours"] * 2, UNCHECKED).start()
    leader = cluster.leader()
    (follower,) = cluster.followers()
    follower_id = cluster.identity(follower)
    follower.kill()
    propose(leader, "MemberRemove", pb.MemberRemoveRequest(ID=follower_id))
    propose(leader, "Put", pb.PutRequest(key=b"after-removal"))
    wait_for(lambda: wal.contains(leader, b"after-removal"), "the last entry")
    leader.kill()
    text = recover(leader.directory)
    assert "1 of 2 voting members" in text and "--force-new-cluster" in text and PROMISE not in text, text
    assert PROMISE in recover(leader.directory, follower.directory)


def test_a_removed_member_is_salvaged_instead_of_forced():
    cluster = Cluster(["ours"] * 2).start()
    cluster.ask("Put", pb.PutRequest(key=b"key"))
    removed = cluster.leader()
    removed.ask("MemberRemove", pb.MemberRemoveRequest(ID=cluster.identity(removed)), PATIENCE)
    removed.process.wait(PATIENCE)
    removed.flags = ["--force-new-cluster"]
    assert removed.spawn().process.wait(PATIENCE) == 1 and "was removed from its cluster" in removed.tail(3)

    text = recover(removed.directory)
    assert "was removed" in text and "--force-new-cluster" not in text and "''" not in text, text
    shell = new_shell()
    (salvage,) = commands(text)
    paste(shell, salvage)
    assert keys_of(Server("ours", str(shell.directory / "salvaged.etcd")).start()) == {b"key"}


def test_an_empty_joiner_has_nothing_to_recover_and_no_vote():
    cluster = Cluster(["ours"]).start()
    (founder,) = cluster.members
    joiner = cluster.create("ours")
    cluster.ask("MemberAdd", pb.MemberAddRequest(peerURLs=[joiner.peer_url]))

    # Take the new member back to before the leader first reached it.
    cluster.introduce(joiner, [founder, joiner], "existing")
    joiner.start()
    for member in (joiner, founder):
        member.kill()
    wal.write(joiner, [record for record in wal.read(joiner) if record.type not in (wal.ENTRY, wal.HARD_STATE)])
    Path(joiner.directory, "member/snap/db").unlink()

    text = recover(joiner.directory)
    assert "no log to recover" in text and not commands(text), text
    backup, start, add, _ = commands(recover(joiner.directory, founder.directory))
    shell = new_shell()
    paste(shell, backup)
    paste_start(shell, founder, start)
    paste(shell, add)


def test_a_member_with_tls_peers_is_told_which_flags_to_add():
    authority = authorities.root()
    flags = authorities.tls_flags(authorities.leaf(authority), [authority], "peer-")
    cluster = Cluster(["ours"] * 2, flags, peer_scheme="https").start()
    cluster.ask("Put", pb.PutRequest(key=b"key"))
    survivor = cluster.leader()
    for member in cluster.members:
        member.kill()
    text = recover(survivor.directory)
    assert all(flag.partition("=")[0] in text for flag in flags), text
    _, start, add, _ = commands(text)
    shell = new_shell()
    paste_start(shell, survivor, " ".join([start, *flags]))
    paste(shell, add)
    assert keys_of(survivor) == {b"key"}


def test_a_wiped_or_rolled_back_member_does_not_complete_a_majority():
    cluster = Cluster(["ours"] * 3)
    lagging, forgetful, current = cluster.members
    wait_for(forgetful.spawn().known_members, "its bootstrap entries")
    forgetful.kill()
    wiped = copy_of(forgetful)
    cluster.start()
    lagging.stop()
    forgetful.stop()
    rolled_back = copy_of(forgetful)
    forgetful.start()
    cluster.ask("Put", pb.PutRequest(key=b"only-on-two"))
    assert keys_of(current) == {b"only-on-two"}
    current.stop()
    forgetful.stop()

    assert PROMISE not in recover(lagging.directory, wiped)
    assert "old copy" in recover(lagging.directory, rolled_back), "the assumption isn't stated"

    # With a third directory that has the write, the other two could still elect a leader without it.
    text = recover(lagging.directory, rolled_back, current.directory)
    assert PROMISE not in text and f"continue with {current.directory}" in text, text

    # A corrupt directory proves just as much.
    (segment,) = Path(current.directory).glob("member/wal/*.wal")
    segment.write_bytes(segment.read_bytes().replace(b"only-on-two", b"ONLY-ON-TWO"))
    text = recover(lagging.directory, rolled_back, current.directory)
    assert PROMISE not in text and "etcdutl salvage" in commands(text)[0], text


@pytest.mark.parametrize("kind", ["ours", "real"])
def test_directories_from_both_sides_of_a_restore_are_not_ranked(kind):
    old = Server(kind).start()
    ask(old, "Put", key=b"first")
    backup = save(old)
    for number in range(20):
        ask(old, "Put", key=b"old%d" % number)
    old.stop()
    directory = f"{folder()}/restored"
    identity = [
        "--initial-cluster=default=http://127.0.0.1:2380",
        "--initial-advertise-peer-urls=http://127.0.0.1:2380",
    ]
    must(kind, "snapshot", "restore", backup.path, "--data-dir", directory, *identity)
    for writes in (0, 5):
        if writes:
            new = Server(kind, directory).start()
            for number in range(writes):
                ask(new, "Put", key=b"new%d" % number)
            new.stop()
        code, text, _ = run("ours", "recover", old.directory, directory)
        assert code == 1 and UNRANKED in text and "belong to the clusters" not in text and PROMISE not in text, text


def test_directories_from_two_restores_are_not_ranked():
    source = Server("ours").start()
    ask(source, "Put", key=b"key")
    backup = save(source)
    first, second, third = (f"{folder()}/restored" for _ in range(3))
    for directory in first, second, third:
        must("ours", "snapshot", "restore", backup.path, "--data-dir", directory)
    Server("ours", first).start().stop()
    code, text, _ = run("ours", "recover", first, second)
    assert code == 1 and UNRANKED in text, text
    assert "no log to recover" in recover(second, third)


def test_voters_are_not_counted_by_guessing_the_learner_limit():
    cluster = Cluster(["ours"], ["--max-learners=2", "--strict-reconfig-check=false"]).start()
    (founder,) = cluster.members
    cluster.ask("Put", pb.PutRequest(key=b"key"))
    for _ in range(2):
        wait_for(cluster.add("ours", learner=True).status, "the learner to start")
    for learner in cluster.members[1:]:
        cluster.promote(learner)
    for member in cluster.members:
        member.stop()
    assert "1 of 3 voting members" in recover(founder.directory)

    # Only the database shows that the second learner was accepted.
    Path(founder.directory, "member/snap/db").unlink()
    code, _, errors = run("ours", "recover", founder.directory)
    assert code == 1 and "--max-learners" in errors, errors
    text = recover(founder.directory, "--max-learners=2")
    assert "1 of 3 voting members" in text, text
    paste_start(new_shell(), founder, commands(text)[1])
    assert keys_of(founder) == {b"key"}


def test_the_start_command_listens_only_once_on_a_port_with_several_urls():
    cluster = Cluster(["ours"] * 2)
    survivor = cluster.members[0]
    urls = [f"http://{host}:{survivor.client_port}" for host in ("a.invalid", "127.0.0.1", "b.invalid")]
    survivor.flags = [f"--advertise-client-urls={','.join(urls)}"]
    cluster.start()
    for member in cluster.members:
        member.kill()
    paste_start(new_shell(), survivor, commands(recover(survivor.directory))[1])


@pytest.mark.parametrize("kind", ["ours", "real"])
def test_directories_from_both_sides_of_a_force_are_not_ranked(kind):
    cluster = Cluster([kind] * 2).start()
    forced, left_behind = cluster.members
    for member in cluster.members:
        member.kill()
    forced.flags = ["--force-new-cluster"]
    forced.start().stop()
    code, text, _ = run("ours", "recover", left_behind.directory, forced.directory)
    assert code == 1 and UNRANKED in text and f"only {forced.directory} continues" in text, text
