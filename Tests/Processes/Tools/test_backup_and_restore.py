"""test_backup_and_restore.py: a backup restores all data, with any combination of our binaries and etcd's.

    ours --+                +-- our etcdutl ----+          +-- ours      The keys, their hash and the revision
           +-- saved file --+                   +-- data --+             must be the same everywhere.
    real --+                +-- real etcdutl ---+          +-- real

Cluster/test_restored_clusters.py mixes the tools and servers within one cluster.
"""

import hashlib
import os
import shutil
import struct
import urllib.request
from pathlib import Path

import grpc
import pytest

from harness.servers import CHECKOUT, Server, work_directory
from harness.storage.snapshots import (
    TOOLS,
    PrintedCommandServer,
    ask,
    check_start,
    filled,
    folder,
    must,
    refusal,
    run,
    save,
    saved,
    state_of,
)

pytestmark = pytest.mark.etcd
each_tool = pytest.mark.parametrize("tool", TOOLS)
PAGE = 4096
#: Sizes in a bbolt page: its header, and each entry in the element table that follows it.
PAGE_HEADER_BYTES = 16
ELEMENT_BYTES = 16
LEAF_PAGE_FLAG = 2
CHECKSUM_BYTES = 32
UNVERIFIED = "has no checksum, so its contents are unverified"


@pytest.fixture(scope="module")
def backup():
    return saved("ours")


@pytest.fixture(scope="module")
def backup_of_etcd():
    return saved("real")


def restore(tool, path, *flags):
    """Restores a backup into a new data directory, and returns that directory."""
    data = os.path.join(folder(), "data")
    must(tool, "snapshot", "restore", path, "--data-dir", data, *flags)
    return data


@pytest.mark.debug_build
@pytest.mark.parametrize("kind", ["ours", "real"], ids="started-by-{}".format)
@pytest.mark.parametrize("tool", TOOLS, ids="restored-by-{}".format)
@pytest.mark.parametrize("source", ["ours", "real"], ids="saved-from-{}".format)
def test_a_restored_backup_has_all_data(backup, backup_of_etcd, source, tool, kind):
    path, state = backup if source == "ours" else backup_of_etcd
    check_start(Server(kind, restore(tool, path)), state)


def test_without_a_data_dir_a_restore_creates_name_dot_etcd_and_never_overwrites_it(backup):
    must("ours", "snapshot", "restore", backup.path)
    must("ours", "snapshot", "restore", backup.path, "--name=a", "--initial-cluster=a=http://localhost:2380")
    assert run("ours", "snapshot", "restore", backup.path)[0] != 0
    assert sorted(os.listdir(work_directory())) == ["a.etcd", "default.etcd"]
    check_start(Server("ours", f"{work_directory()}/default.etcd"), backup.state)


def test_a_restore_with_a_higher_revision_hides_the_older_ones(backup_of_etcd):
    path, (_, _, revision) = backup_of_etcd
    states = set()
    counts = set()
    for kind in ("ours", "real"):
        data = os.path.join(folder(), "data")
        text = must("ours", "snapshot", "restore", path, "--data-dir", data, "--bump-revision=1000", "--mark-compacted")
        server = (PrintedCommandServer(text) if kind == "ours" else Server(kind, data)).start()
        with pytest.raises(grpc.RpcError, match="has been compacted"):
            ask(server, "Range", key=b"last", revision=revision)
        ask(server, "Put", key=b"last")
        states.add(state_of(server))
        counts.add(ask(server, "Range", key=b"\0", range_end=b"\0").count)
    # Both servers must agree. The put has added one revision after the bump.
    assert [(state.compacted, state.revision) for state in states] == [(revision + 1000, revision + 1001)]
    assert len(counts) == 1


@pytest.mark.parametrize("tool, kind", [("ours", "ours"), ("ours", "real"), ("real", "ours")])
@pytest.mark.parametrize("version, original_hash", [("3.6.14", 3375327785), ("3.7.1", 3735259213)], ids=["3.6", "3.7"])
def test_a_backup_of_a_newer_etcd_is_restored_with_keys_leases_and_users(version, original_hash, tool, kind):
    path = Path(CHECKOUT, f"Tests/Modules/Commands/OfflineDataTests/Golden/etcd-{version}-saved.db")
    data = os.path.join(folder(), "data")
    must(tool, "snapshot", "restore", path, "--data-dir", data, "--initial-memory-map-size=20000000000")
    if kind == "real":
        must("ours", "migrate", "--data-dir", data, "--target-version", "3.5")
    server = Server(kind, data).start()
    root = ask(server, "Authenticate", name="root", password="root").token
    alice = ask(server, "Authenticate", name="alice", password="secret").token
    # The hash, the compacted revision and the current revision at the time of the backup.
    assert state_of(server, root) == (original_hash, 10, 25)
    keys = {pair.key: pair.value for pair in ask(server, "Range", alice, key=b"key/", range_end=b"key0").kvs}
    assert len(keys) == 19 and keys[b"key/3"] == b"changed-3" and b"key/5" not in keys
    lease = ask(server, "LeaseTimeToLive", root, ID=ask(server, "Range", root, key=b"leased").kvs[0].lease, keys=True)
    assert (lease.grantedTTL, list(lease.keys)) == (100000, [b"leased"])
    with pytest.raises(grpc.RpcError, match="permission denied"):
        ask(server, "Put", alice, key=b"key/1")
    with urllib.request.urlopen(f"http://{server.address}/version", timeout=60) as reply:
        assert b'"etcdcluster":"3.5.0"' in reply.read()


def test_snapshot_status_prints_what_etcds_tool_prints(backup):
    """For files of 3.6 and later, see test_newer_releases.py."""
    files = [*sorted(Path(CHECKOUT, "Tests/Modules/Storage/Golden/Bolt").glob("etcd-3.[45].*.db")), backup.path]
    assert len(files) > 1
    lines = [[path, "-w", form] for path in files for form in ("simple", "fields", "json", "table")]
    lines += [[files[0], "-w", "protobuf"], [files[0], "--write-out=x"], [], [files[0], files[0]], ["missing"]]

    def status(tool, line):
        code, output, errors = run(tool, "snapshot", "status", *line)
        # Our errors may continue with advice, and only we warn that a database has no checksum.
        return code, output, [text for text in errors.splitlines() if UNVERIFIED not in text][:1]

    for line in lines:
        assert status("ours", line) == status("real", line), line


def test_a_file_that_has_lost_its_buckets_is_not_restored_as_an_empty_cluster():
    """A file that was copied during writes can mix pages from different transactions. If a leaf of keys ends up where
    the root should be, the tree is valid but all buckets are missing."""
    server = filled("ours")
    server.stop()
    path = Path(server.directory, "member/snap/db")
    pages = bytearray(path.read_bytes())
    # Take the root page (field 4) from the meta page with the higher transaction ID (field 8).
    metas = [struct.unpack_from("<IIIIQQQQQ", pages, start + PAGE_HEADER_BYTES) for start in (0, PAGE)]
    root = max(metas, key=lambda meta: meta[8])[4]

    def is_leaf_of_keys(page):
        """Whether this is a single-page leaf with several keys. An element with flags would be a bucket."""
        _, flags, count, overflow = struct.unpack_from("<QHHI", pages, page * PAGE)
        element_flags = (
            struct.unpack_from("<I", pages, page * PAGE + PAGE_HEADER_BYTES + ELEMENT_BYTES * index)[0]
            for index in range(count)
        )
        return flags == LEAF_PAGE_FLAG and overflow == 0 and count > 3 and not any(element_flags)

    # Copy such a leaf over the root, except for the first 8 bytes, which hold the page's own number.
    source = next(page for page in range(2, len(pages) // PAGE) if page != root and is_leaf_of_keys(page))
    pages[root * PAGE + 8 : (root + 1) * PAGE] = pages[source * PAGE + 8 : (source + 1) * PAGE]
    path.write_bytes(pages)

    # Every tool must refuse the file and suggest a proper backup, and the server must refuse to start.
    target = os.path.join(folder(), "new")
    for command in (
        ["snapshot", "status", path],
        ["db", "check", path],
        ["snapshot", "restore", path, "--data-dir", target, "--skip-hash-check"],
    ):
        code, _, errors = run("ours", *command)
        assert code == 1 and "snapshot save" in errors and not os.path.exists(target), command
    assert "outside its buckets" in refusal(server)


# ---- Files that can't be verified


def write_file(content):
    path = Path(folder(), "changed.db")
    path.write_bytes(content)
    return path


def refused_restore(path, *flags):
    """Runs a restore that must fail and leave nothing behind. Returns its error."""
    target = os.path.join(folder(), "data")
    code, _, errors = run("ours", "snapshot", "restore", path, "--data-dir", target, *flags)
    assert code == 1 and not os.path.exists(target), errors
    return errors


@pytest.mark.parametrize("change", [-PAGE, -512, -33, -32, -31, -1, 1, 2, 480, 512, PAGE - 32, PAGE])
def test_a_corrupt_snapshot_does_not_pass_because_its_length_has_changed_too(backup, change):
    """These are the boundaries. RestoreTests.swift tries every change of up to 512 bytes."""
    corrupt = Path(backup.path).read_bytes().replace(b"x" * 50, b"y" * 50)
    path = write_file(corrupt[:change] if change < 0 else corrupt + b"\n" * change)
    looks_like_a_database = change in (-CHECKSUM_BYTES, PAGE - CHECKSUM_BYTES)

    for command in (["snapshot", "status"], ["db", "check"]):
        code, output, errors = run("ours", *command, path)
        if looks_like_a_database:
            assert code == 0 and UNVERIFIED in errors
        else:
            assert (code, output) == (1, "") and "Use another snapshot" in errors and "member" not in errors
    refused_restore(path)
    refused_restore(path, f"--until-revision={backup.state.revision}")


@pytest.mark.parametrize("ending", [b"", b"\n", bytes(CHECKSUM_BYTES)], ids=["none", "newline", "wrong"])
def test_an_intact_database_without_its_checksum_is_restored_only_on_request(backup, ending):
    path = write_file(Path(backup.path).read_bytes()[:-CHECKSUM_BYTES] + ending)
    error_line = refused_restore(path).splitlines()[0]
    assert error_line in run("real", "snapshot", "restore", path, "--data-dir", f"{folder()}/data")[2]

    data = f"{folder()}/data"
    assert "unverified" in must("ours", "snapshot", "restore", path, "--data-dir", data, "--skip-hash-check")
    check_start(Server("ours", data), backup.state)

    # The commands that help with a corrupt file still read it.
    for command in (["db", "keys"], ["hashkv"]):
        code, output, errors = run("ours", *command, path)
        assert code == 0 and output and errors.startswith(f"Warning: {path} ")
    assert f"Revision {backup.state.revision} is back" in run("ours", "salvage", "--dry-run", path)[1]
    code, output, errors = run("ours", "snapshot", "diff", backup.path, path)
    assert (code, output) == (0, "The keys are the same.\n")
    assert errors.startswith(f"Warning: {path} ") and errors.count("\n") == 1


def test_a_broken_tree_is_never_restored(backup):
    """Not even with a correct checksum, which a member with a corrupt database computes like any other."""
    pages = bytearray(Path(backup.path).read_bytes()[:-CHECKSUM_BYTES])
    # Give revision 45 a lower number than the ones before it. Every page can still be read.
    pages = pages.replace(struct.pack(">Q", 45) + b"_" + bytes(8), struct.pack(">Q", 1) + b"_" + bytes(8))
    with_checksum = write_file(pages + hashlib.sha256(pages).digest())
    for path, flags in [
        (with_checksum, []),
        (with_checksum, ["--skip-hash-check"]),
        (write_file(pages), ["--skip-hash-check"]),
        (write_file(pages), ["--skip-hash-check", f"--until-revision={backup.state.revision}"]),
    ]:
        errors = refused_restore(path, *flags)
        assert "integrity check failed" in errors and "etcdutl salvage" in errors, flags


# ---- Command lines that etcd's tool rejects


@pytest.mark.parametrize(
    "line, is_rejected",
    [
        ("snapshot status FILE --endpoints=127.0.0.1:2379", True),
        ("--cacert=ca.pem --cert=a.pem --key=a.key snapshot restore FILE", True),
        ("--skip-hash-check snapshot restore FILE", True),
        ("snapshot restore FILE --name=a --initial-cluster=a=http://10.0.0.1:2380", True),
        ("snapshot restore FILE --initial-cluster=default=http://127.0.0.1:2380", True),
        ("snapshot restore FILE --initial-advertise-peer-urls=http://localhost:2380,", True),
        ("snapshot restore FILE --wal-dir=EMPTY", True),
        ("snapshot status FILE -w json", False),
        ("snapshot restore FILE", False),
        ("snapshot restore FILE --name=a --initial-cluster=a=http://localhost:2380,b=http://10.0.0.2:2380", False),
        ("snapshot restore FILE --initial-cluster=default=http://a:1 --initial-advertise-peer-urls=http://a:1", False),
    ],
)
def test_a_command_line_gets_a_warning_if_etcds_tool_rejects_it(backup, line, is_rejected):
    variables = ["ETCDCTL_ENDPOINTS=127.0.0.1:1", "ETCDCTL_CACERT=ca.pem", "ETCDCTL_SKIP_VERIFY=true"]

    def run_with(tool):
        words = line.replace("FILE", backup.path).replace("EMPTY", folder()).split()
        target = [f"--data-dir={folder()}/data"] if "restore" in words else []
        return run("env", *variables, TOOLS[tool], *words, *target)

    assert (run_with("real")[0] != 0) == is_rejected
    code, _, errors = run_with("ours")
    assert code == 0
    assert errors.count("Warning") == errors.count("Warning: Go's etcdutl won't accept") == int(is_rejected)


# ---- With the WAL in another directory


@pytest.mark.parametrize("log", ["member/wal", "member/wal/", "/member//wal", "member/log", "wal"])
def test_the_log_can_be_restored_anywhere_in_the_data_directory(backup, log):
    data = os.path.join(folder(), "data")
    must("ours", "snapshot", "restore", backup.path, "--data-dir", data, "--wal-dir", f"{data}/./{log}")
    assert set(os.listdir(data)) <= {"member", "wal"}
    check_start(Server("ours", data, [f"--wal-dir={data}/{log}"]), backup.state)


@pytest.mark.programs
def test_a_restore_that_is_killed_at_any_rename_leaves_no_log_without_a_database(backup):
    """A server would start from such a WAL as an empty cluster."""
    # strace kills the restore at its first rename, then at its second, and so on until a restore completes.
    for number in range(1, 10):
        parent = folder()
        data = f"{parent}/data"
        wal_dir = f"{parent}/disk/wal"
        code, _, errors = run(
            "strace",
            "-f",
            "-e",
            f"inject=rename,renameat,renameat2:signal=KILL:when={number}",
            TOOLS["ours"],
            "snapshot",
            "restore",
            backup.path,
            "--data-dir",
            data,
            "--wal-dir",
            wal_dir,
        )
        assert os.path.exists(f"{data}/member/snap/db") or not os.path.exists(wal_dir), (
            f"after a crash at rename {number}"
        )
        if code == 0:
            break
    assert code == 0 and number >= 4, errors[-500:]
    assert os.listdir(data) == ["member"] and os.listdir(f"{parent}/disk") == ["wal"]
    server = Server("ours", data, [f"--wal-dir={wal_dir}"]).start()
    # The backup's history writes 25 keys and deletes 3 of them.
    assert ask(server, "Range", key=b"key", range_end=b"kez", count_only=True).count == 22


@each_tool
def test_a_restored_member_does_not_start_without_its_database(backup, tool):
    """The restored keys aren't in the WAL, so the database can't be rebuilt from it."""
    wal_dir = f"{folder()}/disk/wal"
    server = Server("ours", restore(tool, backup.path, "--wal-dir", wal_dir), [f"--wal-dir={wal_dir}"])
    check_start(server, backup.state)
    shutil.rmtree(server.directory)
    assert "its database is missing" in refusal(server)


@each_tool
def test_a_member_does_not_apply_its_old_log_to_a_restored_database(backup, tool):
    parent = folder()
    data = f"{parent}/data"
    wal_dir = f"{parent}/log"
    server = Server("ours", data, [f"--wal-dir={wal_dir}"]).start()
    server.stop()
    shutil.rmtree(data)
    must(tool, "snapshot", "restore", backup.path, "--data-dir", data)
    assert "it would undo the restore" in refusal(server)
    shutil.rmtree(wal_dir)
    shutil.copytree(f"{data}/member/wal", wal_dir)
    check_start(server, backup.state)


def test_a_diff_says_when_two_histories_diverge():
    server = filled("ours")
    backup = save(server)
    ask(server, "Put", key=b"color", value=b"red")
    ask(server, "Compact", revision=50, physical=True)
    later = save(server)

    data = os.path.join(folder(), "data")
    must("ours", "snapshot", "restore", backup.path, "--data-dir", data)
    restored = Server("ours", data).start()
    revision = ask(restored, "Put", key=b"color", value=b"blue").header.revision
    fork = save(restored)

    # A later backup of the same cluster is no fork, even after a compaction.
    for old, new in (backup, later), (later, backup), (backup, fork):
        assert "diverge" not in must("ours", "snapshot", "diff", old.path, new.path)
    assert f"diverge at revision {revision}," in must("ours", "snapshot", "diff", later.path, fork.path)


def test_a_diff_finds_a_revision_that_has_more_changes_in_one_history():
    backups = []
    for range_end in b"", b"c":
        server = Server("ours").start()
        for key in b"a", b"b":
            ask(server, "Put", key=key)
        revision = ask(server, "DeleteRange", key=b"a", range_end=range_end).header.revision
        backups.append(save(server).path)
    for old, new in backups, reversed(backups):
        assert f"diverge at revision {revision}," in must("ours", "snapshot", "diff", old, new)
