"""test_damaged_files.py: a member with corrupt files loses nothing silently, and a refused start changes nothing.

Real servers, ours and etcd's, write the data directories. We then kill them and zero sectors of their files.
"""

import hashlib
import os
import shlex
import subprocess
from pathlib import Path

import pytest

from harness.api import METHODS, pb
from harness.members import PATIENCE
from harness.servers import PROGRAMS, Server, program, work_directory

pytestmark = pytest.mark.debug_build

SECTOR_BYTES = 512
PAGE_BYTES = 4096
#: The exit code of `etcdutl salvage` if data may have been lost.
POSSIBLE_DATA_LOSS = 6


def etcdutl(*words):
    """Returns the exit code and the combined output."""
    done = subprocess.run(
        [program("etcdutl"), *words],
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=PATIENCE,
        cwd=work_directory(),
    )
    return done.returncode, done.stdout


def ask(server, name, request):
    with server.direct_channel() as channel:
        call = channel.unary_unary(METHODS[name].path)
        return METHODS[name].response.FromString(call(request.SerializeToString(), timeout=PATIENCE))


def put(number, size=100):
    """A put request whose value starts with a marker such as <007>, so we can find it in the files."""
    return pb.PutRequest(key=b"key%03d" % number, value=b"<%03d>" % number + b"v" * size)


def key_count(server):
    return ask(server, "Range", pb.RangeRequest(key=b"key", range_end=b"kez", count_only=True)).count


def wal_of(server):
    return max(Path(server.directory).glob("member/wal/*.wal"))


def database_of(server):
    return Path(server.directory, "member/snap/db")


def file_digests(server):
    return {
        str(path): hashlib.sha1(path.read_bytes()).digest()
        for path in Path(server.directory).rglob("*")
        if path.is_file()
    }


def zero(path, start, count=SECTOR_BYTES):
    with open(path, "r+b") as file:
        file.seek(start)
        file.write(bytes(count))


def record_offsets(path):
    """Yields the offset of each record in a WAL segment."""
    data = path.read_bytes()
    offset = 0
    # A record starts with an 8-byte word whose low 7 bytes are its length, and is padded to a multiple of 8 bytes.
    while length := int.from_bytes(data[offset : offset + 7], "little"):
        yield offset
        offset += 8 + (length + 7) // 8 * 8


def offset_of(server, number):
    """The offset of this put's value in the WAL."""
    return wal_of(server).read_bytes().index(b"<%03d>" % number)


def check_refuses_to_start(server, *reasons):
    """Checks that the server exits with all these reasons at the end of its log, and changes no file."""
    before = file_digests(server)
    assert server.spawn().process.wait(PATIENCE) == 1, f"the exit code is not 1:\n{server.tail()}"
    assert all(reason in server.tail(3) for reason in reasons), f"not {reasons}:\n{server.tail()}"
    changed = [path for path, _ in file_digests(server).items() ^ before.items()]
    assert not changed, f"the refused start has changed {changed}"


def killed_after_puts(kind, count, flags=()):
    """A stopped server whose WAL has all the puts, but whose database only has the first."""
    server = Server(kind, flags=flags).start()
    ask(server, "Put", put(0))
    server.stop()
    old_database = database_of(server).read_bytes()
    server.start()
    for number in range(1, count):
        ask(server, "Put", put(number))
    server.kill()
    database_of(server).write_bytes(old_database)
    # Whichever server wrote the directory, ours is the one that starts from it next.
    server.kind = "ours"
    server.program = PROGRAMS["ours"]
    return server


@pytest.mark.parametrize("kind", ["ours", pytest.param("real", marks=pytest.mark.etcd)])
def test_a_hole_among_acknowledged_writes_is_refused(kind):
    server = killed_after_puts(kind, 100)
    middle = offset_of(server, 50)
    zero(wal_of(server), next(offset for offset in record_offsets(wal_of(server)) if offset > middle))
    check_refuses_to_start(server, "(hole-in-synced-part)", "etcdctl member remove")
    server.flags = ["--force-new-cluster"]
    check_refuses_to_start(server, "(hole-in-synced-part)")
    code, text = etcdutl("wal", "dump", server.directory)
    assert code == 1 and 'put "key050"' in text and "(hole-in-synced-part)" in text, f"wal dump: {text[-600:]}"
    code, text = etcdutl("recover", server.directory)
    assert code == 1 and "is corrupt" in text and "Start " not in text, f"recover: {text}"

    # The last line of the advice is a salvage command. Run it, and expect to lose only the puts in the zeroed sector.
    code, report = etcdutl(*shlex.split(text.splitlines()[-1])[1:])
    assert code == POSSIBLE_DATA_LOSS and "Lost: entr" in report, f"the advice does not work: {report}"
    survivor = Server("ours", os.path.join(work_directory(), "salvaged.etcd")).start()
    assert 94 <= key_count(survivor) < 100, "the salvaged member lacks more keys than the sector had"


def test_a_refused_start_changes_no_file():
    server = killed_after_puts("ours", 30, ["--snapshot-count=10"])
    snapshots = database_of(server).parent
    # A successful start would repair each of these three problems.
    (snapshots / "tmp0001").write_bytes(b"an incomplete transfer")
    zero(max(snapshots.glob("*.snap")), 20, 8)
    with open(wal_of(server), "r+b") as file:
        file.seek(1 << 20)
        file.write(b"a torn write")
    check_refuses_to_start(server, "the log begins after the snapshot")
    server.flags.append("--force-new-cluster")
    check_refuses_to_start(server, "the log begins after the snapshot")
    database_of(server).unlink()
    check_refuses_to_start(server, "the log begins after the snapshot")


def test_a_start_that_a_flag_refuses_removes_no_member():
    server = killed_after_puts("ours", 3)
    server.flags = ["--force-new-cluster", "--auth-token=jwt,priv-key=/missing"]
    check_refuses_to_start(server, "auth")


@pytest.mark.etcd
def test_a_hole_is_refused_where_etcd_took_over_our_log():
    server = killed_after_puts("ours", 10)
    our_record_count = len(list(record_offsets(wal_of(server))))
    old_database = database_of(server).read_bytes()
    etcd = Server("real", server.directory).start()
    for number in range(10, 30):
        ask(etcd, "Put", put(number))
    etcd.kill()
    database_of(server).write_bytes(old_database)
    intact = wal_of(server).read_bytes()
    offsets = list(record_offsets(wal_of(server)))
    # Try a hole at our last record, and at each of etcd's first two.
    for offset in offsets[our_record_count - 1 : our_record_count + 2]:
        wal_of(server).write_bytes(intact)
        zero(wal_of(server), offset)
        check_refuses_to_start(server, "(hole-in-synced-part)")


@pytest.mark.etcd
def test_a_hole_is_refused_in_the_part_of_our_log_that_etcd_wrote():
    server = killed_after_puts("ours", 3)
    old_database = database_of(server).read_bytes()
    server.kind = "real"
    server.program = PROGRAMS["real"]
    server.start()
    for number in range(3, 60):
        ask(server, "Put", put(number))
    server.kill()
    database_of(server).write_bytes(old_database)
    zero(wal_of(server), offset_of(server, 30) // SECTOR_BYTES * SECTOR_BYTES)
    server.kind = "ours"
    server.program = PROGRAMS["ours"]
    check_refuses_to_start(server, "(hole-in-synced-part)")


def test_a_hole_in_the_last_write_is_copied_repaired_and_logged():
    server = killed_after_puts("ours", 5).start()
    ask(server, "Put", put(5, 5000))
    server.kill()
    log = wal_of(server)
    start = offset_of(server, 5)
    offsets = list(record_offsets(log))
    # Simulate a power failure before the fsync: there's no later write and no database commit.
    # First erase whatever follows the 5,000-byte put, then a sector at the start of its own record.
    zero(log, next(offset for offset in offsets + [start + 5100] if offset > start), PAGE_BYTES)
    zero(log, max(offset for offset in offsets if offset < start))
    database_of(server).unlink()
    torn = log.read_bytes()
    assert "ends in an incomplete write" in etcdutl("recover", server.directory)[1], "recover does not mention it"
    assert key_count(server.start()) == 5, "the earlier puts are not all there"
    assert Path(f"{log}.broken").read_bytes() == torn, "the copy differs"
    assert f"{log}.broken" in Path(server.log).read_text().partition("repaired WAL")[2], "the repair is not logged"
    server.stop()


def test_a_corrupt_member_is_replaced_without_a_loss(cluster):
    """One of the two members with six acknowledged puts has a bad sector. It refuses to start, and we replace it."""
    first = cluster.leader()
    second, third = cluster.followers()
    third.stop()
    old_database = database_of(second).read_bytes()
    for number in range(6):
        first.ask("Put", put(number), PATIENCE)
    for member in (first, second):
        member.kill()
    database_of(second).write_bytes(old_database)
    zero(wal_of(second), offset_of(second, 1) // SECTOR_BYTES * SECTOR_BYTES)
    check_refuses_to_start(second, "(hole-in-synced-part)")
    _, text = etcdutl("recover", second.directory, third.directory)
    assert "1 of 3 voting members are intact" in text and "A majority" not in text, f"recover: {text}"
    _, text = etcdutl("recover", *(member.directory for member in cluster.members))
    assert "Start only the intact ones, and then replace" in text, f"recover: {text}"
    for member in (first, third):
        member.spawn()
    cluster.remove(second)
    assert key_count(cluster.add("ours")) == 6, "acknowledged puts are lost"


def test_recover_replaces_a_database_that_has_lost_a_page():
    server = killed_after_puts("ours", 100).start()
    server.stop()
    assert "Start them as usual" in etcdutl("recover", server.directory)[1], "the intact directory is not accepted"
    data = database_of(server).read_bytes()
    for start in range(0, len(data), PAGE_BYTES):
        if b"<050>" in data[start : start + PAGE_BYTES]:
            zero(database_of(server), start, PAGE_BYTES)
    code, text = etcdutl("recover", server.directory)
    assert code == 1 and "its database cannot be read" in text and "Start " not in text, f"recover: {text}"
    check_refuses_to_start(server, "member/snap/db")
    # The last line of the advice is a command.
    subprocess.run(shlex.split(text.splitlines()[-1]), check=True)
    assert "Start them as usual" in etcdutl("recover", server.directory)[1], "the advice has not helped"
    assert key_count(server.start()) == 100, "the new database lacks keys"
    server.stop()


def test_recover_and_explain_find_the_corrupt_lease_that_stops_a_start(server, run):
    lease = ask(server, "LeaseGrant", pb.LeaseGrantRequest(ID=0x0123456789ABCDEF, TTL=1000)).ID.to_bytes(8, "big")
    server.stop()
    # The lease's protobuf value follows its 8-byte key. Give the first field's tag the invalid wire type 7.
    database_of(server).write_bytes(database_of(server).read_bytes().replace(lease + b"\x08", lease + b"\x0f"))
    reason = "contains something else than leases"
    code, text = etcdutl("recover", server.directory)
    assert code == 1 and reason in text and "mv -n" in text and "add it again" not in text, text
    assert reason in run("visualizer", "explain", server.directory, "--width", "500").stdout
    check_refuses_to_start(server, "member/snap/db", reason, "etcdutl salvage")


def test_recover_refuses_a_later_version_and_nothing_calls_it_corrupt(run):
    server = Server("ours", flags=["--cluster-version=3.7"]).start()
    server.stop()
    database_of(server).write_bytes(database_of(server).read_bytes().replace(b"3.7.0", b"3.8.0"))
    check_refuses_to_start(server, "version 3.8")
    code, text = etcdutl("recover", server.directory)
    assert code == 1 and "version 3.8" in text, text
    for output in text, server.tail(3), run("visualizer", "explain", server.directory).stdout:
        assert "is corrupt" not in output and "salvage" not in output, output
