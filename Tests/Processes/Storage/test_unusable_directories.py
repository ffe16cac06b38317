"""test_unusable_directories.py: a member that cannot use one of its directories says which one, and what to do."""

import fcntl
import os
from pathlib import Path

import pytest

from harness.members import Cluster, wait_for
from harness.servers import Server
from harness.storage.snapshots import ask, folder, refusal

#: Permissions have no effect for root, unless it lacks these capabilities.
UNPRIVILEGED = ["setpriv", "--bounding-set=-dac_override,-dac_read_search"] if os.geteuid() == 0 else []


def test_a_member_starts_with_an_empty_database_file():
    """etcd creates the file before it writes to it, so it can leave an empty one, for example on a full disk."""
    server = Server("ours")
    os.makedirs(f"{server.directory}/member/snap", mode=0o700)
    Path(server.directory, "member/snap/db").touch()
    server.start().stop()


def test_a_member_waits_for_a_database_that_another_process_is_still_creating():
    """If it replaced the file, each process would hold the lock on a different one."""
    server = Server("ours")
    os.makedirs(f"{server.directory}/member/snap", mode=0o700)
    path = Path(server.directory, "member/snap/db")
    with path.open("w") as other:
        fcntl.flock(other, fcntl.LOCK_EX)
        server.spawn()
        wait_for(
            lambda: "the database is locked" in server.tail() or path.stat().st_size, "the server to open the database"
        )
        assert path.stat().st_size == 0
    server.wait_until_ready()


def test_a_member_whose_log_is_not_mounted_says_where_it_should_be():
    cluster = Cluster(["ours"] * 3)
    wal_directory = os.path.join(folder(), "wal")
    member = cluster.members[2]
    member.flags = [f"--wal-dir={wal_directory}"]
    cluster.start()
    member.stop()
    os.rename(wal_directory, wal_directory + ".away")
    text = refusal(member)
    assert "already been bootstrapped" in text and wal_directory in text
    os.rename(wal_directory + ".away", wal_directory)
    member.start()


@pytest.mark.parametrize(
    "name, advice",
    [("used", "use a new directory in it"), ("link", "use the path of its target")],
    ids=["used", "link"],
)
def test_a_wrong_log_directory_is_not_taken_for_a_bad_disk(name, advice):
    parent = folder()
    os.makedirs(f"{parent}/used/lost+found")
    os.makedirs(f"{parent}/target")
    os.symlink(f"{parent}/target", f"{parent}/link")
    text = refusal(Server("ours", flags=[f"--wal-dir={parent}/{name}"]))
    assert advice in text and "replace the disk" not in text


@pytest.mark.parametrize("name", ["snap", "wal"])
def test_a_read_only_directory_is_reported_at_the_start(server, name):
    server.stop()
    path = Path(server.directory, "member", name)
    path.chmod(0o500)
    server.under = UNPRIVILEGED
    text = refusal(server)
    path.chmod(0o700)
    assert "permission denied" in text and f"member/{name}" in text


def server_with_old_files():
    """A stopped server with several WAL segments and snapshot files, which will purge them once it's restarted."""
    flags = ["--snapshot-count=10", "--wal-file-bytes=65536"]
    server = Server("ours", flags=[*flags, "--max-snapshots=0", "--max-wals=0"]).start()
    write_several_segments(server)
    server.stop()
    server.flags = [*flags, "--max-snapshots=1", "--max-wals=1"]
    server.under = UNPRIVILEGED
    return server


def write_several_segments(server):
    for _ in range(40):
        ask(server, "Put", key=b"key", value=bytes(8000))


def test_files_that_another_user_left_behind_are_purged_or_replaced():
    server = server_with_old_files()
    member = Path(server.directory, "member")
    snapshots = list(member.glob("snap/*.snap"))
    for path in (*snapshots, member / "wal/0.tmp", member / "wal/1.tmp"):
        path.touch()
        path.chmod(0)
    write_several_segments(server.start())
    wait_for(lambda: not any(path.exists() for path in snapshots), "the old snapshots to be purged")


def test_an_old_wal_segment_that_cannot_be_purged_is_only_a_warning():
    server = server_with_old_files()
    segment = min(Path(server.directory).glob("member/wal/*.wal"))
    segment.chmod(0o400)
    snapshot = min(Path(server.directory).glob("member/snap/*.snap"))
    write_several_segments(server.start())
    wait_for(lambda: "failed to remove an obsolete file" in server.tail(100), "the warning")
    assert str(segment) in server.tail(100) and not snapshot.exists()
