"""test_etcdutl.py: our etcdutl reads and repairs files from all versions, and a bad command line changes no data.

test_backup_and_restore.py tests `snapshot restore` and `snapshot status`.
"""

import os
import subprocess
import urllib.request
import zlib
from pathlib import Path

import pytest
from google.protobuf.internal import decoder, encoder

from harness.api import pb
from harness.members import PATIENCE, STEADY, Cluster
from harness.servers import CHECKOUT, ETCDCTL, Server, program
from harness.storage.boltfile import crc32c
from harness.storage.snapshots import (
    TOOLS,
    PrintedCommandServer,
    State,
    ask,
    check_start,
    filled,
    folder,
    must,
    run,
    save,
    saved,
    state_of,
)

GOLDEN = Path(CHECKOUT, "Tests/Modules/Storage/Golden")


def contents(directory):
    """The names of everything below a directory, with the size and the checksum of each file."""
    return {
        path: path.is_file() and (path.stat().st_size, zlib.crc32(path.read_bytes()))
        for path in Path(directory).rglob("*")
    }


def test_recover_prints_the_command_with_which_the_last_member_continues():
    cluster = Cluster(["ours"] * 2, STEADY).start()
    survivor = cluster.add("ours")
    for number in range(20):
        cluster.ask("Put", pb.PutRequest(key=b"key%d" % number))
    ask(survivor, "Range", key=b"key")  # This waits until the member has applied all writes.
    state = state_of(survivor)

    # With one member down, the cluster refuses to grow, and the error says what to do instead.
    cluster.members[0].stop()
    cluster.leader()
    code, _, errors = run(
        program("etcdctl"),
        f"--endpoints={survivor.address}",
        "member",
        "add",
        "m4",
        "--peer-urls=http://127.0.0.1:1",
        "--command-timeout=50s",
        "--dial-timeout=50s",
    )
    assert code == 1 and errors.startswith(
        "Error: etcdserver: unhealthy cluster\nIf a member has failed, remove it first."
    )

    # Given a majority of the data directories, `recover` advises an ordinary restart.
    for member in cluster.members[1:]:
        member.stop()
    for present, advice in ((2, "Start them as usual, and then replace the others"), (3, "Start them as usual.\n")):
        text = must("ours", "recover", *(member.directory for member in cluster.members[-present:]))
        assert f"A majority has every acknowledged write. {advice}" in text

    # Given only one, it prints the commands that rebuild the cluster from that member.
    text = must("ours", "recover", survivor.directory + "/")
    assert f"cp -RLp {survivor.directory}/ {survivor.directory}.backup\n" in text
    for member in cluster.members:
        assert (f"--name {member.name} " if member is survivor else f" member add {member.name} ") in text
    assert text.count(" --learner\n") == 2 and " member promote " in text
    check_start(PrintedCommandServer(text), state)


def test_recover_names_the_member_to_keep_although_a_majority_is_intact():
    # This is how quorum-loss.md picks a member. The one that was stopped first has missed acknowledged writes.
    assert "`etcdutl recover DIR...` names it" in Path(CHECKOUT, "Tutorials/how-to/quorum-loss.md").read_text()
    cluster = Cluster(["ours"] * 3, STEADY).start()
    leader = cluster.leader()
    stale, other = (member for member in cluster.members if member is not leader)
    stale.stop()
    for number in range(10):
        ask(leader, "Put", key=b"key%d" % number)
    other.stop()
    leader.stop()

    text = must("ours", "recover", *(member.directory for member in (stale, leader, other)))
    assert f"keep {leader.directory}. No intact log is newer" in text


def test_recover_and_backup_ask_for_a_log_that_is_in_another_directory():
    root = folder()
    data = f"{root}/data"
    wal = f"{root}/log"
    server = Server("ours", data, [f"--wal-dir={wal}"]).start()
    ask(server, "Put", key=b"color", value=b"blue")
    state = state_of(server)
    server.stop()
    backup = ["backup", "--data-dir", data, "--backup-dir", f"{root}/copy", "--backup-wal-dir", f"{root}/copied-log"]
    for command in (["recover", data], backup):
        code, _, errors = run("ours", *command)
        assert code == 1 and "there is no WAL in" in errors and "--wal-dir" in errors, command
        must("ours", *command, "--wal-dir", wal)
    check_start(Server("ours", f"{root}/copy", [f"--wal-dir={root}/copied-log", "--force-new-cluster"]), state)


def test_wrong_arguments_damaged_files_and_a_full_disk_change_nothing():
    file = saved("ours").path
    parent = os.path.dirname(file)
    data = f"{parent}/data"
    new = f"{parent}/new"
    must("ours", "snapshot", "restore", file, "--data-dir", data)
    intact = Path(file).read_bytes()
    corrupt = {"changed": intact[:9000] + b"?" + intact[9001:], "cut": intact[:20000], "empty": b"", "text": b"hello\n"}
    for name, content in corrupt.items():
        Path(parent, name).write_bytes(content)

    commands = [
        ["snapshot", "restore", file, "--data-dir", new],
        ["defrag", "--data-dir", data],
        ["migrate", "--data-dir", data, "--target-version", "3.6"],
        ["backup", "--data-dir", data, "--backup-dir", new],
    ]
    # Derive invalid command lines: drop a word, add a word, or misspell the flags.
    lines = [command[:missing] + command[missing + 1 :] for command in commands for missing in range(1, len(command))]
    lines += [command + [extra] for command in commands for extra in (file, "--froce")]
    lines += [[word + "x" if word.startswith("--") else word for word in command] for command in commands]
    # Then add unreadable backups, a target that already exists, and invalid combinations of flags.
    lines.append(["snapshot", "status", f"{parent}/changed"])
    lines += [["snapshot", "restore", f"{parent}/{name}", "--data-dir", new] for name in (*corrupt, "missing")]
    lines += [
        ["snapshot", "restore", file, "--data-dir", *words]
        for words in (
            [data],
            [new, "--name=x"],
            [new, "--initial-cluster=default=ftp://a"],
            [new, "--bump-revision=5"],
            [new, "--mark-compacted"],
            [new, "--initial-advertise-peer-urls=http://127.0.0.1:1"],
            [new, "--wal-dir", data],
        )
    ]

    before = contents(parent)
    for line in lines:
        assert run("ours", *line)[0] != 0, line
        assert contents(parent) == before, line

    # A file size limit imitates a full disk. With SIGXFSZ ignored, the write fails instead of killing the tool.
    with_full_disk = 'trap \'\' XFSZ; ulimit -f 8; exec "$0" backup --data-dir "$1" --backup-dir "$2"'
    assert run("sh", "-c", with_full_disk, TOOLS["ours"], data, new)[0] == 1
    assert contents(parent) == before


@pytest.mark.etcd_tools
def test_check_finds_a_member_healthy_that_only_denies_a_permission(server):
    """This matches `etcdctl endpoint health`."""
    endpoint = f"--endpoints={server.address}"
    for words in ("user add root:r", "user add eve:e", "auth enable"):
        must(ETCDCTL, endpoint, "--command-timeout=60s", "--dial-timeout=60s", *words.split())
    must("ours", "check", endpoint, "--user=eve:e")
    assert run("ours", "check", endpoint, "--user=eve:wrong")[0] != 0
    server.stop()
    assert run("ours", "check", endpoint)[0] != 0


def test_the_databases_of_all_versions_are_shown_and_not_changed():
    files = sorted(GOLDEN.glob("Bolt/*.db"))
    before = contents(GOLDEN / "Bolt")
    assert files
    for path in files:
        for view in ("buckets", "keys", "pages", "check"):
            must("ours", "db", view, path)
        must("ours", "hashkv", path)
        must("ours", "snapshot", "diff", files[0], path)
        assert contents(GOLDEN / "Bolt") == before


@pytest.mark.parametrize(
    "kind", ["ours", pytest.param("real", marks=pytest.mark.etcd), pytest.param("old", marks=pytest.mark.releases)]
)
def test_wal_dump_shows_every_request(kind):
    server = filled(kind)
    server.stop()
    text = must("ours", "wal", "dump", server.directory)
    assert text.count('put "key') == 60 and "compact up to revision 40" in text


@pytest.mark.etcd
def test_wal_dump_hides_v2_values():
    server = Server("real", flags=["--enable-v2=true"]).start()
    request = urllib.request.Request(f"http://{server.address}/v2/keys/password", b"value=hunter2", method="PUT")
    urllib.request.urlopen(request, timeout=PATIENCE).close()
    server.stop()
    text = must("ours", "wal", "dump", server.directory)
    assert '/attributes {"name":' in text
    assert "hunter2" not in text and "PUT /1/password, 7 B" in text


def set_version(directory, before, after):
    """Changes the cluster version in the database and the snapshot files, and updates the snapshots' checksums."""
    for path in Path(directory).glob("member/snap/*"):
        data = path.read_bytes().replace(before, after)
        if path.suffix == ".snap":
            # A snapshot file is a protobuf message: tag, CRC, tag, length, payload. Each tag is one byte, and the CRC
            # covers only the payload.
            _, crc_end = decoder._DecodeVarint(data, 1)
            _, payload_start = decoder._DecodeVarint(data, crc_end + 1)
            data = data[:1] + encoder._VarintBytes(crc32c(data[payload_start:])) + data[crc_end:]
        path.write_bytes(data)


@pytest.mark.etcd
def test_the_tools_read_a_directory_of_3_6_that_a_server_of_3_5_refuses():
    directory = folder()
    subprocess.run(["tar", "-C", directory, "-xf", GOLDEN / "etcd-3.6.14-data.tar.gz"], check=True)
    for kind in ("ours", "real"):
        server = Server(kind, directory).spawn()
        assert server.process.wait(PATIENCE) == 1
        assert (
            "invalid downgrade; server version is lower than determined cluster version" in Path(server.log).read_text()
        )

    # The golden directory ends with entry 572 of term 2. It's at revision 539, and was compacted at 461.
    database = f"{directory}/member/snap/db"
    assert "572@2" in must("ours", "recover", directory)
    assert "entry 572@2  alarm" in must("ours", "wal", "dump", directory)
    assert "meta" in must("ours", "db", "buckets", directory)
    assert '539_0  put "/tail/11"' in must("ours", "db", "keys", directory)
    assert "all" in must("ours", "db", "pages", directory)
    assert "No problems. 254 keys" in must("ours", "db", "check", directory)
    assert "442055811, 539, 461" in must("ours", "hashkv", database)
    assert "The keys are the same." in must("ours", "snapshot", "diff", database, GOLDEN / "Bolt/etcd-3.6.14.db")
    # Only the cluster version prevents a start. The expected hash comes from etcd 3.6.14.
    set_version(directory, b"3.6.0", b"3.5.0")
    check_start(Server("ours", directory), State(442055811, 461, 539))


@pytest.mark.etcd
def test_check_v2store_finds_keys_of_the_old_api_in_the_log_and_in_snapshots():
    log = f"{folder()}/log"
    server = Server("real", flags=["--enable-v2=true", "--snapshot-count=10", f"--wal-dir={log}"]).start()

    def check(status, finding):
        """Stops the server, and asserts the exit status and the message of the v2 store check."""
        server.stop()
        code, output, errors = run("ours", "check", "v2store", "--data-dir", server.directory, "--wal-dir", log)
        assert code == status and finding in output + errors

    check(0, "No custom content found in v2store.\n")
    server.start()
    urllib.request.urlopen(
        urllib.request.Request(f"http://{server.address}/v2/keys/color", b"value=blue", method="PUT"), timeout=60
    ).close()
    check(1, "is PUT /1/color")
    server.start()
    # Write enough entries to trigger a Raft snapshot, which then contains the v2 key.
    for number in range(30):
        ask(server, "Put", key=b"%d" % number)
    check(1, "snapshot file has the key /1/color")
    assert "there is no WAL in" in run("ours", "check", "v2store", "--data-dir", server.directory)[2]


@pytest.mark.parametrize("is_running", [True, False], ids=["running", "stopped"])
@pytest.mark.etcd
def test_defrag_leaves_no_trace_of_a_compacted_value_and_changes_nothing_else(is_running):
    server = filled("ours")
    for number in range(300):
        # These leave holes in pages that are too full to be packed, and free pages between those in use.
        if number % 10 == 0:
            ask(server, "Put", key=b"secret%d" % number, value=b"hunter2" * (1 if number % 100 else 2000))
        ask(server, "Put", key=b"public%d" % number, value=b"x" * 200)
    ask(server, "DeleteRange", key=b"secret", range_end=b"secreu")
    save(server)  # A backup writes the values to the file.
    ask(server, "Compact", revision=ask(server, "Put", key=b"last").header.revision, physical=True)
    state = state_of(server)
    database = Path(server.directory, "member/snap/db")
    if not is_running:
        server.stop()
    assert database.read_bytes().count(b"hunter2") > 0, (
        "the compaction alone has removed the value, so this test shows nothing"
    )
    must("ours", "defrag", f"--endpoints={server.address}" if is_running else f"--data-dir={server.directory}")
    assert database.read_bytes().count(b"hunter2") == 0
    server.stop()
    for kind in ("ours", "real"):
        restarted = Server(kind, server.directory).start()
        assert state_of(restarted) == state
        restarted.stop()
