"""test_torn_terms.py: a torn write can keep a new term's first entry and lose the hard state that records the term."""

import os
from pathlib import Path

from harness.api import pb
from harness.members import Cluster, wait_for
from harness.servers import Server
from harness.storage import wal
from harness.storage.salvage import Salvaged, keys_of
from harness.storage.snapshots import ask, folder, must


def stopped_with_torn_term():
    """Returns a stopped cluster, the follower whose last write was torn, and the term of the entry that it kept."""
    cluster = Cluster(["ours"] * 3).start()
    cluster.ask("Put", pb.PutRequest(key=b"before"))
    torn, successor = cluster.followers()
    wait_for(lambda: torn.ask("Range", pb.RangeRequest(key=b"before")).count, "the follower to have the key")
    torn.stop()
    records = wal.read(torn)
    old_term = max(record.term for record in records if record.type == wal.HARD_STATE)

    def new_entries():
        return [record for record in wal.read(successor) if record.type == wal.ENTRY and record.term > old_term]

    cluster.move_leader(successor)
    wait_for(new_entries, "an entry from the new term")
    for member in cluster.running:
        member.kill()

    # The follower's next write would have had the entries that it lacks, and then the hard state.
    missing = [record for record in wal.read(successor) if record.type == wal.ENTRY and record not in records]
    first = new_entries()[0]
    wal.write(torn, records + missing[: missing.index(first) + 1])
    return cluster, torn, first.term


def check_continues_alone(cluster, member):
    """Forces a new cluster, which has to keep its data as it grows and restarts."""
    member.flags = ["--force-new-cluster"]
    ask(member.start(), "Put", key=b"after")
    cluster.members = [member]
    assert set(keys_of(cluster.add("ours"))) == {b"before", b"after"}
    member.flags = []
    member.kill()
    assert set(keys_of(member.start())) == {b"before", b"after"}


def test_a_restart_saves_the_term_of_the_last_entry_without_the_old_vote():
    cluster, torn, term = stopped_with_torn_term()
    wait_for(torn.spawn().known_members, "the member to start")
    torn.kill()
    state = [record for record in wal.read(torn) if record.type == wal.HARD_STATE][-1]
    assert (state.term, state.vote) == (term, 0)

    cluster.start().move_leader(torn)
    assert set(keys_of(torn)) == {b"before"}


def test_a_new_cluster_can_be_forced():
    cluster, torn, _ = stopped_with_torn_term()
    assert "--force-new-cluster" in must("ours", "recover", torn.directory)
    check_continues_alone(cluster, torn)


def test_a_new_cluster_can_be_forced_from_entries_without_any_hard_state():
    cluster, torn, _ = stopped_with_torn_term()
    wal.write(torn, [record for record in wal.read(torn) if record.type != wal.HARD_STATE])
    Path(torn.directory, "member/snap/db").unlink()
    check_continues_alone(cluster, torn)


def test_the_offline_tools_make_directories_that_start():
    _, torn, _ = stopped_with_torn_term()
    assert set(keys_of(Server("ours", Salvaged(torn.directory).directory).start())) == {b"before"}

    # This kind of backup appends entries to its copy of the WAL.
    copy = os.path.join(folder(), "copy")
    must("ours", "backup", "--with-v3=false", f"--data-dir={torn.directory}", f"--backup-dir={copy}")
    assert len(ask(Server("ours", copy).start(), "MemberList").members) == 1
