"""test_stored_logs.py: `visualizer replication DATA-DIR...` draws what the files show, and agrees with `recover`.

stored_logs.py has the checks. The directories here come from real servers, ours and Go etcd's.
"""

import contextlib
import os
import random
import re
import shutil
import subprocess
from pathlib import Path

import grpc
import pytest
from stored_logs import VALUE, Figure, check_against_dumps, check_against_recover, check_layout, dump

from harness.api import pb
from harness.faults.network import Network
from harness.members import Cluster, wait_for
from harness.servers import CHECKOUT, PROGRAMS, Server, program, wanted_seeds
from harness.storage import wal
from harness.storage.snapshots import ask, folder, must, save
from harness.ui.visualizer import VISUALIZER, diagram_directory, printed, visualizer

FAST_ELECTIONS = ["--heartbeat-interval=50", "--election-timeout=500"]


def new_cluster(kinds, flags=(), network=None):
    """A running cluster whose members have short names, so that they don't get shortened."""
    cluster = Cluster(kinds, flags, network)
    for number, member in enumerate(cluster.members, 1):
        member.name = f"n{number}"
    for member in cluster.members:
        cluster.introduce(member, cluster.members, "new")
    return cluster.start()


def put(cluster, key):
    cluster.ask("Put", pb.PutRequest(key=key, value=VALUE))


def propose(member, key):
    """Sends a write that may never be committed."""
    with contextlib.suppress(grpc.RpcError):
        member.ask("Put", pb.PutRequest(key=key, value=VALUE), timeout=0.1)


def check(*directories, options=()):
    figure = Figure(*directories, *options)
    check_against_recover(figure, directories)
    return figure


def check_fully(*directories):
    """Checks the default figure and the detailed one, and returns the former."""
    check_against_dumps(check(*directories, options=["--details", "--width=160"]))
    figure = check(*directories)
    check_against_dumps(figure)
    return figure


def keep_picture(name, *directories):
    if "ETCD_PICTURES" in os.environ:
        for extension in "png", "txt":
            printed("replication", *directories, "-o", f"{diagram_directory()}/{name}.{extension}")


def copy_of(directory):
    """Copies a data directory, without filling in its WAL's preallocated space."""
    copy = f"{folder()}/copy"
    subprocess.run(["cp", "-Rp", directory, copy], check=True)
    return copy


def segment(directory):
    (path,) = Path(directory).glob("member/wal/*.wal")
    return path


@pytest.fixture(scope="module")
def diverged():
    """The directories of a deposed leader that has three entries of its own, a member that lags, and the newest."""
    cluster = new_cluster(["ours"] * 3)
    put(cluster, b"shared")
    deposed, others = cluster.leader(), cluster.followers()
    for member in others:
        member.kill()
    for number in range(3):
        propose(deposed, b"lost%d" % number)
    wait_for(lambda: wal.contains(deposed, b"lost2"), "the last entry")
    deposed.kill()

    for member in others:
        member.spawn()
    for number in range(20):
        put(cluster, b"key%d" % number)
    newest, (lagging,) = cluster.leader(), cluster.followers()
    lagging.kill()
    propose(newest, b"lastxxx")
    wait_for(lambda: wal.contains(newest, b"lastxxx"), "the last entry")
    newest.kill()
    return deposed.directory, lagging.directory, newest.directory


def test_a_deposed_leader_diverges_and_a_follower_lags(diverged):
    deposed, lagging, newest = diverged
    figure = check_fully(*diverged)
    assert [row.directory for row in figure.rows] == [newest, lagging, deposed]
    assert "! put lost0" in " ".join(figure.row(deposed).cells.values()), figure.text
    assert f"It lacks entry {dump(newest).last}." in figure.row(lagging).remark
    keep_picture("diverged", *diverged)
    check_layout(*diverged)


def test_a_narrow_terminal_still_gets_the_commit_indexes(diverged):
    commits = re.findall(r"commit ≥ (\d+)", printed("replication", *diverged))
    narrow = " ".join(printed("replication", *diverged, "--width=40").split())
    assert len(commits) == 3 and re.findall(r"commit index is at least (\d+)", narrow) == commits, narrow


def test_the_longest_log_is_not_always_the_newest(diverged):
    deposed, lagging, _ = diverged
    longest = Server("ours", copy_of(deposed))
    log = dump(deposed)
    wal.write(longest, wal.read(longest) + [wal.no_op(log.term(log.last), log.last + n) for n in range(1, 100)])
    assert [row.directory for row in check_fully(longest.directory, lagging).rows] == [lagging, longest.directory]


def test_one_directory_and_repeated_ones(diverged):
    deposed, _, newest = diverged
    assert len(check_fully(deposed).rows) == 1
    assert printed("replication", newest, newest, f"{newest}/member") == printed("replication", newest)

    # A copy has the same member's name, and ties with the original.
    figure = check_fully(deposed, newest, copy_of(newest))
    assert [row.name[2:] for row in figure.rows] == ["#1", "#2", ""], figure.text


def test_the_files_are_only_read(diverged):
    directories = [copy_of(directory) for directory in diverged]
    # A server would remove this torn write, and these leftovers.
    os.truncate(segment(directories[2]), segment(directories[2]).read_bytes().index(b"lastxxx"))
    Path(directories[0], "member/snap/db.tmp.1").write_text("left over")

    def everything():
        paths = [path for directory in directories for path in Path(directory).parent.rglob("*")]
        return {path: (path.stat().st_mtime_ns, path.stat().st_ctime_ns, path.stat().st_size) for path in paths}

    for path in everything():
        path.chmod(0o555)
    before = everything()

    # Root can write to a read-only file unless it gives up that privilege.
    unprivileged = ["setpriv", "--bounding-set=-dac_override"] if os.geteuid() == 0 else []
    command = [*unprivileged, VISUALIZER, "replication", *directories]
    assert subprocess.check_output(command, text=True) == printed("replication", *directories)
    assert everything() == before
    for path in before:
        path.chmod(0o755)


def test_a_torn_write_is_marked_and_does_not_count(diverged):
    _, lagging, newest = diverged
    torn = copy_of(newest)
    os.truncate(segment(torn), segment(torn).read_bytes().index(b"lastxxx"))
    figure = check(torn, lagging)
    assert figure.row(torn).cells[dump(newest).last] == "torn write", figure.text
    assert "Both logs are the same" in figure.heading and "ends in a torn write" in figure.row(torn).remark
    keep_picture("torn", torn, lagging)
    check_layout(torn, lagging)


def test_a_corrupt_entry_is_a_gap_and_its_log_is_not_ranked(diverged):
    deposed, lagging, newest = diverged
    corrupt = copy_of(newest)
    segment(corrupt).write_bytes(segment(corrupt).read_bytes().replace(b"key10", b"KEY10"))
    (index,) = (index for index, (_, command) in dump(newest).entries.items() if command == "put key10")
    figure = check(corrupt, lagging, deposed, options=["--details"])
    row = figure.rows[-1]
    assert (row.directory, row.role, row.cells[index]) == (corrupt, "corrupt", "corrupt"), figure.text
    assert f"first gap is at entry {index}." in row.remark and "newest intact log" in figure.heading
    assert "put lastxxx" in row.cells[dump(newest).last] and "KEY10" not in figure.text
    keep_picture("corrupt", corrupt, lagging, deposed)
    check_layout(corrupt, lagging, deposed)


@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.prerelease) for seed in range(1, 25))])
def test_random_damage_never_draws_a_wrong_entry(diverged, seed):
    generator = random.Random(seed)
    original = generator.choice(diverged)
    others = [directory for directory in diverged if directory != original]
    entries = dump(original).entries
    data = segment(original).read_bytes()[: 1 << 20]
    damaged = copy_of(original)
    start = generator.randrange(len(data.rstrip(b"\0")))
    for changed in (
        data[:start],
        data[:start] + bytes(200) + data[start + 200 :],
        data[:start] + generator.randbytes(9) + data[start + 9 :],
        b"",
    ):
        segment(damaged).write_bytes(changed)
        figure = check(damaged, *others, options=["--details", "--width=200"])
        for index, cell in figure.row(damaged).cells.items():
            if cell.startswith("term"):
                assert cell.replace("! ", "") == "term {} {}".format(*entries[index]), figure.text


def test_a_database_does_not_commit_entries_whose_replacements_were_lost(diverged):
    deposed, _, newest = diverged
    broken = copy_of(deposed)
    applied = Server("ours", copy_of(newest), [*FAST_ELECTIONS, "--force-new-cluster"])
    applied.start().stop()
    shutil.copy(f"{applied.directory}/member/snap/db", f"{broken}/member/snap/db")
    row = check(broken).row(broken)
    assert row.role == "corrupt" and row.commit == dump(deposed).commit, row
    assert row.cells[dump(deposed).last + 1] == "corrupt", row


def test_a_missing_or_empty_wal_and_a_corrupt_database(diverged):
    _, lagging, newest = diverged
    broken = copy_of(newest)
    database = Path(broken, "member/snap/db")
    database.write_bytes(b"x" * database.stat().st_size)
    row = check(broken, lagging).row(broken)
    assert row.role == "corrupt" and "corrupt" not in row.cells.values(), "the WAL is intact"

    segment(broken).unlink()
    assert "has no readable entries" in check(broken, lagging).row(broken).remark
    assert "This directory is corrupt" in check(broken).heading
    shutil.rmtree(f"{broken}/member/wal")
    assert "there is no WAL" in visualizer("replication", broken, lagging, status=1).stderr


def test_a_corrupt_directory_with_a_newer_log_is_not_blamed_for_diverging(diverged):
    deposed, _, newest = diverged
    broken = copy_of(newest)
    os.truncate(f"{broken}/member/snap/db", 9000)
    figure = Figure(deposed, broken)
    assert "is newer" in figure.heading and "diverges from it" in figure.row(broken).remark, figure.text
    assert "!" not in figure.text


@pytest.mark.namespaces
@pytest.mark.parametrize("part", ["wal/*.wal", "wal"])
def test_files_that_we_may_not_read_are_not_called_corrupt(diverged, part):
    deposed, _, newest = diverged
    private = copy_of(newest)
    (path,) = Path(private, "member").glob(part)
    path.chmod(0)

    # Even root has no privileges in a user namespace that maps nobody.
    for command in [VISUALIZER, "replication"], [program("etcdutl"), "recover"]:
        result = subprocess.run(["unshare", "--user", *command, deposed, private], capture_output=True, text=True)
        assert result.returncode == 1 and not result.stdout and "errno 13" in result.stderr, result
    path.chmod(0o700)


def test_a_restore_and_a_force_start_other_histories(diverged):
    server = Server("ours", flags=FAST_ELECTIONS).start()
    assert "in use by a running server" in visualizer("replication", server.directory, status=1).stderr
    backup = save(server)
    for key in b"a", b"b", b"c":
        ask(server, "Put", key=key, value=VALUE)
    server.stop()
    assert "belong to the clusters" in check(server.directory, diverged[0]).heading

    # This restore keeps the IDs, so the new log has the same terms and indexes as the old one.
    restored = Server("ours", f"{folder()}/restored", FAST_ELECTIONS)
    identity = [flag for flag in server.command() if flag.startswith("--initial-")]
    must("ours", "snapshot", "restore", backup.path, "--data-dir", restored.directory, *identity)
    assert "initial entries" in Figure(restored.directory).heading
    ask(restored.start(), "Put", key=b"x", value=VALUE)
    restored.stop()
    assert "they disagree about entry" in check(server.directory, restored.directory).heading
    keep_picture("restored", server.directory, restored.directory)
    check_layout(server.directory, restored.directory)

    forced = Server("ours", copy_of(diverged[1]), [*FAST_ELECTIONS, "--force-new-cluster"])
    forced.start().stop()
    assert "continues from --force-new-cluster" in check(diverged[2], forced.directory).heading


def test_options_that_need_traces_are_rejected(diverged):
    directory = diverged[0]
    for words in ["3"], ["--cluster=1"], ["--keys=a"], ["--terms=2"], ["--members=n1"], ["--all"], ["--lecture"]:
        assert "needs traces" in visualizer("replication", directory, *words, status=2).stderr
    assert "`n1` is not a data directory" in visualizer("replication", directory, "n1", status=2).stderr
    assert printed("replication", directory, "--title=Monday").startswith("Monday\n")
    assert "ends at" not in printed("replication", directory, "--figure")
    assert max(map(len, printed("replication", *diverged, "--width=50").splitlines())) <= 50
    assert len(Figure(*diverged, "--details").offsets) > len(Figure(*diverged).offsets)


@pytest.mark.parametrize("archive", ["step1-3.5", "step2-3.6", "step3-3.7-downgrade-enabled"])
def test_directories_of_go_releases(archive):
    directory = folder()
    shutil.unpack_archive(f"{CHECKOUT}/Tests/Processes/Cluster/Golden/versions/{archive}.tar.xz", directory)
    check_fully(*(str(member.parent) for member in sorted(Path(directory).rglob("member"))))


@pytest.mark.prerelease
def test_long_names_keys_and_paths_fit():
    cluster = Cluster(["ours"] * 5, ["--snapshot-count=5"])
    for number, member in enumerate(cluster.members):
        member.name = f"ip-10-128-{number}-17.eu-central-1.compute.internal"
        member.directory = f"{folder()}/{'incident-2027/' * 6}{member.name}"
    for member in cluster.members:
        cluster.introduce(member, cluster.members, "new")
    cluster.start()
    put(cluster, b"\xff\x1b[31m<&>")
    for member in cluster.followers():
        put(cluster, b"/registry/leases/kube-system/kube-controller-manager")
        if len(cluster.running) > 3:
            member.kill()
    for member in cluster.members:
        member.kill()
    directories = [member.directory for member in cluster.members]
    keep_picture("long-names", *directories)
    check_layout(*directories)
    text = printed("replication", *directories, "--details")
    assert "\x1b" not in text and "\n  newest" in text and "compute.internal have" not in text, text


def test_entries_that_a_leaders_snapshot_replaced_are_not_drawn(diverged):
    deposed, _, newest = diverged
    last = dump(deposed).last
    term = dump(newest).term(last + 5)

    # Give the deposed leader the records that it would write on receiving a snapshot. The database is then too old.
    behind = Server("ours", copy_of(deposed))
    wal.write(behind, [*wal.read(behind), wal.snapshot(term, last + 5), wal.hard_state(term, commit=last + 5)])
    Path(behind.directory, f"member/snap/{term:016x}-{last + 5:016x}.snap").write_text("corrupt")
    row = check(behind.directory, newest, options=["--details"]).row(behind.directory)
    assert row.snapshot == last + 5 and row.cells[last + 5] == "in snapshot", row
    assert "lost" not in " ".join(row.cells.values()) and "diverge" not in row.remark, row


@pytest.mark.prerelease
def test_a_learner_and_a_removed_member_are_labeled():
    cluster = new_cluster(["ours"] * 3, ["--strict-reconfig-check=false"])
    removed = cluster.followers()[0]
    request = pb.MemberRemoveRequest(ID=cluster.identity(removed))
    removed.kill()
    cluster.ask("MemberRemove", request, already="etcdserver: member not found")
    cluster.members.remove(removed)
    learner = cluster.add("ours", learner=True)
    put(cluster, b"seen")
    wait_for(
        lambda: learner.status() and learner.ask("Range", pb.RangeRequest(key=b"seen", serializable=True)).kvs, "it"
    )
    for member in cluster.members:
        member.kill()
    figure = check_fully(removed.directory, *(member.directory for member in cluster.members))
    assert (figure.row(removed.directory).role, figure.row(learner.directory).role) == ("removed", "learner")


@pytest.mark.prerelease
def test_logs_that_do_not_overlap_are_still_ranked():
    cluster = new_cluster(["ours"] * 3, ["--snapshot-count=10", "--max-wals=1"])
    lagging = cluster.followers()[0]
    lagging.kill()
    for _ in range(90):
        cluster.ask("Put", pb.PutRequest(key=b"large", value=VALUE * 200_000))
    newest = cluster.leader()
    for member in cluster.members:
        member.kill()
    for path in sorted(Path(newest.directory).glob("member/wal/*.wal"))[:-1]:
        path.unlink()
    row = check_fully(lagging.directory, newest.directory).rows[1]
    assert row.directory == lagging.directory and "don't show whether it diverged" in row.remark
    keep_picture("apart", lagging.directory, newest.directory)
    check_layout(lagging.directory, newest.directory)


@pytest.mark.prerelease
def test_half_a_million_entries_fit_a_slide(diverged):
    _, lagging, newest = diverged
    long = Server("ours", copy_of(newest))
    records = wal.read(long)
    log = dump(newest)
    records += [wal.no_op(log.term(log.last), index) for index in range(log.last + 1, 500_001)]
    wal.write(long, records)
    figure = check(long.directory, *diverged[:2])
    check_against_dumps(figure)
    assert "to 500000." in figure.row(lagging).remark
    keep_picture("long", long.directory, *diverged[:2])
    check_layout(long.directory, *diverged[:2])


def random_write(cluster, generator):
    key = b"k%d" % generator.randrange(100)
    put_t = pb.RequestOp(request_put=pb.PutRequest(key=b"t", value=VALUE))
    call, request = generator.choice(
        [
            ("Put", pb.PutRequest(key=key, value=VALUE)),
            ("DeleteRange", pb.DeleteRangeRequest(key=key)),
            ("Txn", pb.TxnRequest(success=[put_t])),
            ("LeaseGrant", pb.LeaseGrantRequest(TTL=1)),
        ]
    )
    cluster.ask(call, request)


def random_runs():
    """CI has one short run, in which Go etcd and our server share a cluster."""
    yield pytest.param(["real", "ours", "real"], 0, marks=pytest.mark.etcd, id="mixed-0")
    count, first = wanted_seeds(4, most=100)
    marks = {"ours": [], "real": [pytest.mark.etcd]}
    for kind in PROGRAMS:
        for seed in range(first, first + count):
            kind_marks = [pytest.mark.prerelease, *marks.get(kind, [pytest.mark.releases])]
            yield pytest.param([kind] * (3 if seed % 2 else 5), seed, marks=kind_marks, id=f"{kind}-{seed}")


@pytest.mark.parametrize("kinds, seed", list(random_runs()))
def test_a_random_workload_is_drawn_as_dumped(kinds, seed):
    generator = random.Random(seed)
    flags = [f"--snapshot-count={generator.choice([7, 20, 10_000])}"]
    if set(kinds) == {"ours"}:
        flags.append("--snapshot-catchup-entries=3")  # so that a member may have to catch up from a snapshot
    cluster = new_cluster(kinds, flags, Network())

    def cut_off_and_kill():
        """A leader that's cut off gets some entries of its own before it dies."""
        for _ in range(generator.randrange(1, 20)):
            random_write(cluster, generator)
        victim = cluster.leader() if generator.random() < 0.7 else generator.choice(cluster.running)
        cluster.network.isolate(victim, [member for member in cluster.members if member is not victim])
        for number in range(generator.randrange(1, 4)):
            propose(victim, b"cut%d" % number)
        victim.kill()
        return victim

    # The first victim comes back, so its WAL has entries that were overwritten later. The others stay down.
    victim = cut_off_and_kill()
    for _ in range(generator.randrange(1, 30)):
        random_write(cluster, generator)
    cluster.network.heal()
    victim.start()
    for _ in range(len(kinds) // 2):
        cut_off_and_kill()

    # Stop the rest one by one, with writes in between that reach fewer and fewer of them.
    for _ in range(generator.randrange(1, 20)):
        random_write(cluster, generator)
    leader = cluster.leader()
    cluster.network.heal()  # Go etcd can hang at shutdown while a link is silent
    is_clean = seed % 4 >= 2
    for member in [*cluster.followers(), leader]:
        if generator.random() < 0.6:
            propose(leader, b"late")
        member.stop() if is_clean else member.kill()

    directories = [member.directory for member in generator.sample(cluster.members, len(kinds))]
    check_fully(*directories)
    keep_picture(f"random-{kinds[0]}-{seed}", *directories)
    check_layout(*directories)
