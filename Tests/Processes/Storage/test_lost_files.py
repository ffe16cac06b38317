"""test_lost_files.py: whichever file a member loses, it either refuses to start or passes on all of its data.

Serving the right data isn't enough. A leader brings a new member up to date from its Raft log if it can, so that log
has to reproduce the leader's database. We check this by adding a second member and comparing their hashes.
"""

import os
import shutil
from pathlib import Path

import pytest

from harness.api import pb
from harness.members import PATIENCE, Cluster, wait_for
from harness.servers import PROGRAMS, Server
from harness.storage.snapshots import ask, folder, must, state_of

#: With frequent heartbeats, a new member catches up sooner.
FAST = ["--heartbeat-interval=20", "--election-timeout=5000"]
SMALL_WAL = ["--snapshot-count=20", "--wal-file-bytes=65536"]
DAMAGES = {
    "deleted": Path.unlink,
    "emptied": lambda path: os.truncate(path, 0),
    "truncated": lambda path: os.truncate(path, used_bytes(path) // 2),
}


def used_bytes(path):
    """The size of a file without the zeros at its end, such as a WAL segment's preallocated space."""
    return len(path.read_bytes().rstrip(b"\0"))


class Directory:
    """The data directory of a single-member cluster, which a test can damage and reset any number of times."""

    def __init__(self, cluster, state):
        self.cluster = cluster
        self.state = state
        (self.member,) = cluster.members
        self.member.stop()
        self.member.kind = "ours"
        self.member.program = PROGRAMS["ours"]
        cluster.flags = [*FAST, "--wal-file-bytes=65536"]
        self.original = shutil.copytree(self.member.directory, Path(folder(), "original"))

    def files(self, pattern="*"):
        """The matching files, oldest first, except for the spare WAL segment."""
        paths = Path(self.member.directory).glob(f"member/*/{pattern}")
        return sorted(path for path in paths if path.suffix != ".tmp")

    def reset(self):
        for member in self.cluster.members:
            member.close()
        self.cluster.members = [self.member]
        shutil.copytree(self.original, self.member.directory)

    def starts(self):
        """Returns whether the member starts. If it does, it must pass on all its data, and be able to restart."""
        self.member.spawn()
        wait_for(lambda: not self.member.is_running or self.member.status(), "the member to start or exit")
        if not self.member.is_running:
            assert self.member.process.returncode == 1, f"the member crashed:\n{self.member.tail()}"
            return False
        self.member.wait_until_ready(PATIENCE)
        assert state_of(self.member) == self.state, "the member has lost data"
        new_member = self.cluster.add("ours")
        assert state_of(new_member) == self.state, "the new member has different data"

        # Hand over the leadership first, or every restart would have to wait for an election timeout.
        self.cluster.move_leader(new_member)
        self.member.kill()
        self.member.flags = []
        self.member.spawn()
        assert wait_for(lambda: self.member.status() and state_of(self.member), "the restart") == self.state
        return True


def write(member, count):
    for number in range(count):
        ask(member, "Put", key=b"key%d" % number, value=b"v" * 2000)


def ordinary(kind="ours", flags=SMALL_WAL):
    cluster = Cluster([kind], flags).start()
    write(cluster.members[0], 45)
    return Directory(cluster, state_of(cluster.members[0]))


def purged(*flags):
    """A directory whose WAL no longer goes back to the first entry."""
    cluster = Cluster(["ours"], [*SMALL_WAL, "--max-wals=1", *flags]).start()
    (member,) = cluster.members
    while any(Path(member.directory).glob("member/wal/0000000000000000-*")):
        assert member.ask("Put", pb.PutRequest(key=b"key", value=bytes(2000))).header.revision < 1000
    return Directory(cluster, state_of(member))


def restored(tool="ours", writes=0, saved_writes=3):
    """A directory that was restored from a backup. With `writes`, its member has run since."""
    source = Server("ours").start()
    write(source, saved_writes)
    backup = os.path.join(folder(), "backup.db")
    must(PROGRAMS["ours"] + "ctl", f"--endpoints={source.address}", "--dial-timeout=60s", "snapshot", "save", backup)
    state = state_of(source)
    source.kill()

    cluster = Cluster(["ours"], SMALL_WAL)
    (member,) = cluster.members
    os.rmdir(member.directory)
    identity = [f"--name={member.name}", f"--initial-advertise-peer-urls={member.peer_url}", member.initial[0]]
    must(tool, "snapshot", "restore", backup, f"--data-dir={member.directory}", *identity)
    if writes:
        write(member.start(), writes)
        state = state_of(member)
    return Directory(cluster, state)


DIRECTORIES = [
    pytest.param(ordinary, id="ordinary"),
    pytest.param(purged, id="purged", marks=pytest.mark.prerelease),
    pytest.param(restored, id="restored"),
    pytest.param(lambda: restored(writes=3), id="restored-and-used", marks=pytest.mark.prerelease),
    pytest.param(lambda: restored(writes=45), id="restored-with-later-snapshots", marks=pytest.mark.prerelease),
    pytest.param(lambda: restored("real", writes=3), id="restored-by-go", marks=pytest.mark.etcd),
    pytest.param(lambda: ordinary("real", ["--snapshot-count=20"]), id="written-by-go", marks=pytest.mark.etcd),
]


@pytest.mark.parametrize("make_directory", DIRECTORIES)
def test_a_member_that_starts_with_a_damaged_file_passes_on_all_its_data(make_directory):
    directory = make_directory()
    paths = directory.files()
    assert directory.starts(), f"the undamaged directory is refused:\n{directory.member.tail(2)}"
    for path in paths:
        for name, damage in DAMAGES.items():
            directory.reset()
            damage(path)
            print(f"{path.name} is {name}")
            if not directory.starts():
                print(directory.member.tail(1))
                assert path.suffix != ".snap", "the WAL and the database make up for any snapshot file"


@pytest.mark.parametrize("make_directory", DIRECTORIES)
def test_a_member_starts_with_all_snapshot_files_corrupt_and_keeps_the_evidence(make_directory):
    directory = make_directory()
    for path in directory.files("*.snap"):
        path.write_bytes(b"garbage")
    assert directory.starts(), directory.member.tail(2)
    assert {path.read_bytes() for path in directory.files("*.broken")} == {b"garbage"}


def test_a_refusal_names_the_snapshot_file_that_nothing_can_replace():
    directory = purged("--cluster-version=3.5")
    paths = directory.files("*.snap")
    for path in paths:
        path.write_bytes(b"garbage")
    assert not directory.starts() and str(paths[-1]) in directory.member.tail(1)
    assert directory.files("*.snap") == paths


def test_a_restored_member_passes_on_its_data_wherever_its_wal_is_cut():
    """The last records in this WAL are the only sign that it belongs to a restored database."""
    directory = restored()
    (wal,) = directory.files("*.wal")
    outcomes = set()
    # Records start at multiples of 8 bytes.
    for size in range(used_bytes(wal) // 8 * 8, 0, -16):
        directory.reset()
        os.truncate(wal, size)
        print(f"the WAL has {size} bytes")
        outcomes.add(directory.starts())
    assert outcomes == {True, False}


@pytest.mark.parametrize("others", ["", ",a=http://127.0.0.1:1,b=http://127.0.0.1:2"], ids=["alone", "one-of-three"])
def test_a_restored_database_without_a_wal_is_passed_on_after_forcing_a_new_cluster(others):
    directory = restored()
    shutil.rmtree(Path(directory.member.directory, "member/wal"))
    directory.member.initial[0] += others
    assert not directory.starts() and "--force-new-cluster" in directory.member.tail(1)
    directory.member.flags = ["--force-new-cluster"]
    assert directory.starts(), directory.member.tail(2)


def test_a_database_with_more_revisions_than_the_wal_has_writes_is_passed_on():
    """The member list gives nothing away here, because the restored member has the same ID as the WAL's."""
    directory = restored(writes=1, saved_writes=10)
    member = directory.member
    shutil.rmtree(member.directory)
    write(member.start(), 1)
    member.stop()
    shutil.copy(directory.original / "member/snap/db", Path(member.directory, "member/snap/db"))
    assert directory.starts(), member.tail(2)


@pytest.mark.etcd
def test_a_member_starts_from_the_copy_that_go_etcdutl_backup_makes():
    directory = ordinary("real", ["--snapshot-count=20"])
    member = directory.member
    shutil.rmtree(member.directory)
    must("real", "backup", "--with-v3", f"--data-dir={directory.original}", f"--backup-dir={member.directory}")
    member.flags = ["--force-new-cluster"]
    assert state_of(member.start()) == directory.state
