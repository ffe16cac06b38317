"""test_assignments.py: tests the recovery assignments and their grader.

A real recovery must earn full credit, shortcuts must earn nothing, and no file may hang or crash the grader. The
solutions here get their diagnosis from the secret seed, so a student can't run them.
"""

import contextlib
import hashlib
import json
import os
import random
import struct
import subprocess
import sys
import tarfile
from pathlib import Path
from unittest import mock

import pytest
from tutorials import TUTORIALS, output, run

from harness.servers import PROGRAMS, RELEASES, at_end, free_ports, program, work_directory

# Import the labs package without leaving changes in the environment or the module search path.
with mock.patch.dict(os.environ), mock.patch.object(sys, "path", [str(TUTORIALS / "labs"), *sys.path]):
    from engine import assignments, wait_for
    from engine.assignments import snapshot

SEED = hashlib.sha256(b"only for tests").digest()
ANNA = "Anna Müller"
QUORUM, ORDERS = assignments.NAMES
#: Anna's version of each assignment, including the expected keys.
PLANS = {name: assignments.plan(name, SEED, ANNA) for name in assignments.NAMES}
each_assignment = pytest.mark.parametrize("name", assignments.NAMES)
GO_VERSIONS = ["3.6", "3.7"] if RELEASES else []
each_etcd = pytest.mark.parametrize(
    "kind", ["ours", *(pytest.param(kind, marks=pytest.mark.prerelease) for kind in GO_VERSIONS)]
)


def scores(name, data, student=ANNA, seed=SEED):
    """Grades a snapshot, and returns the points for each criterion.

    QUORUM awards 20 for the older accounts, 30 for changes after the backup, and 50 for the last changes before the
    outage. ORDERS awards 40 for restoring the orders, and 30, 10 and 20 for keeping later changes, other data and
    intended deletions. Destroying good data halves them all.
    """
    return [criterion.score for criterion in assignments.grade(name, seed, student, data)]


def feedback(name, data):
    return " ".join(criterion.feedback for criterion in assignments.grade(name, SEED, ANNA, data))


def assign(directory, name, roster, **variables):
    """Runs `labs assign` for a roster, and returns its exit status and output."""
    Path(directory, "seed").write_text(SEED.hex() + "\n")
    Path(directory, "roster").write_bytes(roster)
    return run(
        TUTORIALS / "labs/labs", "assign", name, "roster", ".", "--seed-file=seed", folder=directory, **variables
    )


@pytest.fixture(scope="module")
def archives(tmp_path_factory):
    """Creates Anna's archives, from a roster with a byte order mark, a comment and Windows line endings."""
    directory = tmp_path_factory.mktemp("archives")
    for name in assignments.NAMES:
        status, printed = assign(directory, name, f"\ufeff# Fall\r\n\r\n{ANNA}\r\n".encode())
        assert status == 0, printed
    return directory


class Student:
    """An unpacked archive, and the binaries of one kind of etcd."""

    def __init__(self, archives, name, kind="ours"):
        output("tar", "xf", archives / name / f"{ANNA}.tar.gz", folder=work_directory())
        self.directory = Path(work_directory(), name)
        self.binaries = Path(PROGRAMS[kind]).parent
        self.url, self.peer = (f"http://127.0.0.1:{port}" for port in free_ports(2))

    def ctl(self, *arguments, how=output):
        """Runs etcdctl, which must succeed. Pass `how=run` to get its exit status and output instead."""
        return how(self.binaries / "etcdctl", "--endpoints", self.url, *arguments, folder=self.directory)

    def utl(self, *arguments, how=output):
        """Like `ctl`, for etcdutl."""
        return how(self.binaries / "etcdutl", *arguments, folder=self.directory)

    @contextlib.contextmanager
    def serving(self, data, *flags):
        """Runs etcd on a data directory for the duration of a `with` block."""
        command = [
            self.binaries / "etcd",
            "--data-dir",
            data,
            "--listen-client-urls",
            self.url,
            "--advertise-client-urls",
            self.url,
            "--listen-peer-urls",
            self.peer,
            *flags,
        ]
        with subprocess.Popen(command, cwd=self.directory) as server:
            try:
                wait_for(lambda: server.poll() is not None or self.ctl("get", "x", how=run)[0] == 0, "etcd starts")
                yield
            finally:
                server.kill()

    def get(self, prefix, *flags):
        lines = self.ctl("get", "--prefix", prefix, *flags).split()
        return dict(zip(lines[::2], lines[1::2]))

    def save(self, keys, *flags):
        """Writes these keys, and returns the bytes of a new snapshot."""
        for pair in keys.items():
            self.ctl("put", *pair)
        self.ctl("snapshot", "save", "answer.db", *flags)
        return (self.directory / "answer.db").read_bytes()

    def reopen_bank(self, *arguments):
        """Finishes the QUORUM assignment from a data directory by writing Anna's ticket, and returns her scores."""
        with self.serving(*arguments):
            return scores(QUORUM, self.save({"/recovered": PLANS[QUORUM].ticket}))


def disk_revisions(plan):
    """Returns the revision of each disk in the QUORUM assignment. An empty store is at revision 1."""
    current, staging = (1 + sum(map(len, history)) for history in (plan.production, plan.staging))
    return dict(zip(plan.disks, [current, current - len(plan.production.before_outage), staging]))


def test_neither_the_right_disks_revision_nor_its_rank_carries_over_to_a_classmate():
    students = [list(disk_revisions(assignments.plan(QUORUM, SEED, str(number))).values()) for number in range(200)]
    right = [current for current, _, _ in students]
    assert max(map(right.count, right)) < 20
    assert 80 < sum(current > staging for current, _, staging in students) < 120


def disk_statistics(archive, disk):
    """Returns what a student can measure about a disk in an open archive without asking which cluster it's from."""
    entry = archive.getmember(f"{QUORUM}/{disk}/member/snap/db")
    path = Path(work_directory(), "db")
    path.write_bytes(archive.extractfile(entry).read())
    status = json.loads(output(program("etcdutl"), "snapshot", "status", path, "-w", "json"))
    (wal,) = [each for each in archive if disk in each.name and each.name.endswith(".wal")]
    return {
        "revision": status["revision"],
        "total keys": status["totalKey"],
        "total size": status["totalSize"],
        "file size": entry.size,
        "WAL size": wal.size,
        "WAL bytes in use": len(archive.extractfile(wal).read().rstrip(b"\0")),
        "mtime": entry.mtime,
        "position in the archive": entry.offset,
    }


def winning_shortcuts(directory, student):
    """Returns the rules, such as "the biggest file, with ties broken by revision", that pick the right disk."""
    with tarfile.open(directory / QUORUM / f"{student}.tar.gz") as archive:
        disks = [disk_statistics(archive, disk) for disk in assignments.plan(QUORUM, SEED, student).disks]
    shortcuts = set()
    for statistic in disks[0]:
        values = [(disk[statistic], disk["revision"]) for disk in disks]
        rank = ["lowest", "middle", "highest"][sorted(values).index(values[0])]
        shortcuts.add(f"{rank} {statistic}")
    return shortcuts


@pytest.mark.prerelease
def test_no_statistic_picks_the_right_disk_for_the_whole_class(tmp_path):
    # Sizes can depend on timing, so we add students until every shortcut has failed for one of them.
    shortcuts = []
    for student in map(str, range(20)):
        status, printed = assign(tmp_path, QUORUM, student.encode())
        assert status == 0, printed
        shortcuts.append(winning_shortcuts(tmp_path, student))
        if not set.intersection(*shortcuts):
            break
    assert not set.intersection(*shortcuts)


# ---- Real recoveries


@each_etcd
def test_only_the_up_to_date_survivor_earns_full_credit(archives, kind):
    anna = Student(archives, QUORUM, kind)
    task = (anna.directory / "task.md").read_text()
    assert PLANS[QUORUM].ticket in task
    # The disks come from an up-to-date member, a stale member and an unrelated staging cluster.
    for disk, expected in zip(PLANS[QUORUM].disks, [[20, 30, 50], [10, 15, 0], [0, 0, 0]]):
        with anna.serving(disk, "--force-new-cluster"):
            header = json.loads(anna.ctl("get", "x", "-w", "json"))["header"]
            assert (str(header["cluster_id"]) in task) == any(expected)
            assert header["revision"] == disk_revisions(PLANS[QUORUM])[disk]
            assert not any(scores(QUORUM, anna.save({"/recovered": assignments.plan(QUORUM, SEED, "ben").ticket})))
            assert scores(QUORUM, anna.save({"/recovered": PLANS[QUORUM].ticket})) == expected


@each_etcd
def test_restoring_the_survivors_database_beats_restoring_the_backup(archives, kind):
    anna = Student(archives, QUORUM, kind)
    anna.utl(
        "snapshot",
        "restore",
        f"{PLANS[QUORUM].disks[0]}/member/snap/db",
        "--data-dir=new",
        "--skip-hash-check",
        "--bump-revision=1000",
        "--mark-compacted",
    )
    anna.utl("snapshot", "restore", "backup.db", "--data-dir=old")
    assert (anna.reopen_bank("new"), anna.reopen_bank("old")) == ([20, 30, 50], [10, 0, 0])


def test_salvage_works_only_once_the_staging_disk_is_left_out(archives):
    anna = Student(archives, QUORUM)
    anna.utl("salvage", *sorted(PLANS[QUORUM].disks), "backup.db", "--data-dir=all", how=run)
    assert not (anna.directory / "all").exists()
    anna.utl("salvage", *PLANS[QUORUM].disks[:2], "--data-dir=new")
    assert anna.reopen_bank("new") == [20, 30, 50]


def revision_before_the_mistake():
    """Returns the last revision at which the deleted orders still existed."""
    # None marks a deletion. An empty store is at revision 1, so the store is at revision n just before write n.
    lost = next(iter(PLANS[ORDERS].goals[0].keys))
    return next(
        revision for revision, writes in enumerate(PLANS[ORDERS].before_backup, 1) if writes.get(lost, "") is None
    )


@each_etcd
def test_restored_orders_earn_full_credit_whatever_else_is_configured(archives, kind):
    anna = Student(archives, ORDERS, kind)
    anna.utl("snapshot", "restore", "backup.db", "--data-dir=past")
    with anna.serving("past"):
        past = anna.get(f"/orders/{PLANS[ORDERS].victim}/", f"--rev={revision_before_the_mistake()}")
    with anna.serving("n1.etcd"):
        present = anna.get(f"/orders/{PLANS[ORDERS].victim}/")
        assert scores(ORDERS, anna.save({})) == [0, 0, 0, 0]
        assert scores(ORDERS, anna.save(past)) == [20, 11, 5, 10], "two newer orders were overwritten"
        assert sum(scores(ORDERS, anna.save(present))) == 100

        # The feedback objects to an order with a lease. Unrelated keys, a defrag, an alarm and auth cost no points.
        lease = anna.ctl("lease", "grant", "600").split()[1]
        anna.ctl("put", *min(present.items()), "--lease", lease)
        assert "lease" in feedback(ORDERS, anna.save({}))
        anna.ctl("put", "scratch", "x" * 50_000, "--lease", lease)
        anna.save(present)
        anna.ctl("defrag")
    with anna.serving("n1.etcd", "--quota-backend-bytes=1"):
        anna.ctl("put", "a", "b", how=run)
        assert "NOSPACE" in anna.ctl("alarm", "list")
        for command in "user add root:secret", "user grant-role root root", "auth enable":
            anna.ctl(*command.split())
        assert sum(scores(ORDERS, anna.save({}, "--user=root:secret"))) == 100


def test_orders_can_be_salvaged_from_the_wal(archives):
    anna = Student(archives, ORDERS)
    anna.utl("salvage", "n1.etcd", f"--until-revision={revision_before_the_mistake()}", "--data-dir=past")
    with anna.serving("past"):
        past = anna.get(f"/orders/{PLANS[ORDERS].victim}/")
        assert scores(ORDERS, anna.save({}))[:2] == [20, 0]
    with anna.serving("n1.etcd"):
        assert sum(scores(ORDERS, anna.save(past | anna.get(f"/orders/{PLANS[ORDERS].victim}/")))) == 100


@each_assignment
def test_the_supplied_files_are_small_and_earn_nothing(archives, name):
    files = [path.read_bytes() for path in Student(archives, name).directory.rglob("*") if path.is_file()]
    assert len(files) >= 4
    assert sum(map(len, files)) < 5_000_000
    assert (archives / name / f"{ANNA}.tar.gz").stat().st_size < 100_000
    for data in files:
        assert not any(scores(name, data)) and SEED.hex().encode() not in data


@each_assignment
def test_the_supplied_backup_is_rejected_before_the_deadline(archives, name):
    backup = (Student(archives, name).directory / "backup.db").read_bytes()
    assert "backup.db" in str(assignments.rejection(name, SEED, ANNA, backup))


def test_a_wrong_attempt_at_restoring_the_orders_is_not_revealed_before_the_deadline():
    data = answer_snapshot(ORDERS, dict.fromkeys(PLANS[ORDERS].goals[0].keys, "bogus"))
    assert not any(scores(ORDERS, data)) and assignments.rejection(ORDERS, SEED, ANNA, data) is None


@pytest.mark.prerelease
def test_the_practice_labs_solution_restores_nothing(archives):
    lab = Path(work_directory(), "undo-a-mistake")
    launcher = TUTORIALS / "labs/labs"
    at_end(run, launcher, "stop", lab)
    output(launcher, "start", lab.name, folder=lab.parent)
    output(
        "bash",
        "-c",
        """source ./env; member stop; rm -r n1.etcd; cp -r "$1"/* .
           bash -e "$2"; member start; etcdctl --dial-timeout=30s snapshot save answer.db""",
        "bash",
        Student(archives, ORDERS).directory,
        TUTORIALS / "labs/undo-a-mistake/solution.sh",
        folder=lab,
    )
    data = (lab / "answer.db").read_bytes()
    assert not any(scores(ORDERS, data)) and "just before the mistake" in feedback(ORDERS, data)


# ---- Crafted snapshots


BOLT_MAGIC = 0xED0CDAED
BOLT_VERSION = 2
PAGE_BYTES = 512
BRANCH_PAGE = 1
LEAF_PAGE = 2


def leaf(pairs):
    """Encodes a bbolt leaf page: a header (page number, type, count, overflow), an element table, and the data."""
    elements = body = b""
    for index, (key, value) in enumerate(pairs):
        # A 16-byte element holds flags, the distance from itself to its key, and the key and value lengths.
        elements += struct.pack("<4I", 0, 16 * (len(pairs) - index) + len(body), len(key), len(value))
        body += key + value
    return struct.pack("<QHHI", 0, LEAF_PAGE, len(pairs), 0) + elements + body


def branch(children):
    """Encodes a bbolt branch page that points to these page numbers. Its keys are empty."""
    return struct.pack("<QHHI", 0, BRANCH_PAGE, len(children), 0) + b"".join(
        struct.pack("<QQ", 0, child) for child in children
    )


def database(*pages):
    """Builds a bbolt file. The root of its key bucket is the first of `pages`, which becomes page 3."""
    # After the page size come the flags, the root page (2), its sequence, the freelist, the page count and the
    # transaction ID. Pages 0 and 1 are meta pages, and page 2 lists the buckets.
    meta = struct.pack("<4I5Q", BOLT_MAGIC, BOLT_VERSION, PAGE_BYTES, 0, 2, 0, 0, 4, 1)
    meta = bytes(16) + meta + struct.pack("<Q", snapshot.fnv1a(meta))
    return b"".join(
        page + bytes(-len(page) % PAGE_BYTES)
        for page in [meta, meta, leaf([(b"key", struct.pack("<QQ", 3, 0))]), *pages]
    )


def answer_snapshot(name, changes=()):
    """Builds a snapshot with the correct answer to an assignment, overridden by the keys in `changes`."""
    keys = (
        {key: value for goal in PLANS[name].goals for key, value in goal.keys.items()}
        | {"/recovered": PLANS[name].ticket}
        | dict(changes)
    )
    # Encode each KeyValue by hand: 0x0a tags the key and 0x2a the value. etcd stores it under a 17-byte revision.
    messages = [f"\x0a{len(key):c}{key}\x2a{len(value):c}{value}".encode() for key, value in keys.items() if value]
    return database(leaf([(revision.to_bytes(17, "big"), message) for revision, message in enumerate(messages)]))


@each_assignment
def test_an_answer_counts_for_one_student_and_one_seed(name):
    assert sum(scores(name, answer_snapshot(name), " anna mu\u0308ller")) == 100
    assert not any(scores(name, answer_snapshot(name), "ben") + scores(name, answer_snapshot(name), seed=SEED[::-1]))


@each_assignment
def test_any_wrong_key_costs_points_and_the_feedback_does_not_name_it(name):
    keys = {key: value for goal in PLANS[name].goals for key, value in goal.keys.items()}
    keys[PLANS[name].prefix + "invented"] = None
    for key, value in keys.items():
        data = answer_snapshot(name, {key: "bogus"})
        assert 30 < sum(scores(name, data)) < 100
        assert not any(secret in feedback(name, data) for secret in [*key.split("/")[2:], value or "bogus"])


@pytest.mark.parametrize("name, goals", [(QUORUM, PLANS[QUORUM].goals), (ORDERS, PLANS[ORDERS].goals[1:])])
def test_deleting_overwriting_or_resurrecting_any_good_key_earns_at_most_half(name, goals):
    for goal in goals:
        for key, value in goal.keys.items():
            for wrong in {None, "bogus"} - {value}:
                data = answer_snapshot(name, {key: wrong})
                assert sum(scores(name, data)) <= 50, (goal.name, wrong)
                assert "halved" in feedback(name, data)


def test_destructive_shortcuts_earn_less_than_an_incomplete_recovery():
    plan = PLANS[ORDERS]
    ever_written = {
        key: value for writes in [*plan.before_backup, plan.after_backup] for key, value in writes.items() if value
    }
    shortcuts = {
        "mark the open shop as closed": {f"/closed/{plan.victim}": "yes"},
        "copy only /orders/ to a new cluster": {f"/closed/{shop}": None for shop in plan.closed},
        "undo every deletion": ever_written,
        "undo the shop's cancellation too": {key: value for key, value in ever_written.items() if plan.victim in key},
    }
    for shortcut, changes in shortcuts.items():
        assert sum(scores(ORDERS, answer_snapshot(ORDERS, changes))) <= 50, shortcut

    for harmless in {min(plan.goals[0].keys): None}, {"/orders/test": "1"}:
        assert sum(scores(ORDERS, answer_snapshot(ORDERS, harmless))) > 75


@pytest.mark.parametrize("suffix, total", [("\n", 100), ("\nx", 0), (" ", 0)])
def test_the_newline_from_piping_get_into_put_is_forgiven_and_pointed_out(suffix, total):
    data = answer_snapshot(ORDERS, {key: value + suffix for key, value in PLANS[ORDERS].goals[0].keys.items()})
    assert sum(scores(ORDERS, data)) == total
    assert ("newline" in feedback(ORDERS, data)) == (total == 100)


def test_the_answers_to_existing_archives_do_not_change():
    plans = [[plan.ticket, *(goal.keys for goal in plan.goals)] for plan in PLANS.values()]
    assert hashlib.sha256(json.dumps(plans).encode()).hexdigest()[:16] == "865bafe540c15d27"


#: Part of the expected feedback, and a function that builds the file that must cause it.
HOSTILE = {
    "isn't an etcd snapshot": lambda: b"",
    "larger than 64 MiB": lambda: bytes(snapshot.MAX_BYTES + 1),
    "truncated": lambda: answer_snapshot(ORDERS)[:-1],
    "hash doesn't match": lambda: answer_snapshot(ORDERS) + bytes(32),
    "referenced twice": lambda: database(branch([4]), branch([3])),
    "truncated or corrupt": lambda: database(branch([2**64 - 1])),
    # A tree that's deeper than Python's recursion limit.
    "none of the keys": lambda: database(*(branch([page]) for page in range(4, 3000)), leaf([])),
    # Two branches with 60,000 children each. The first fills pages 3 to 1878, so its first child is the second.
    "more than 100,000": lambda: database(branch(range(1879, 61879)), branch(range(70000, 130000))),
    # A leaf whose only value claims to be 2 GiB long.
    "larger than the file": lambda: database(struct.pack("<QHHI4I", 0, LEAF_PAGE, 1, 0, 0, 16, 17, 2**31)),
    "key-value pair is corrupt": lambda: database(leaf([(bytes(17), b"\x10\x01" * 1000)])),
    "revisions are corrupt": lambda: database(leaf([(bytes(17), b"")] * 2)),
}


@pytest.mark.parametrize("reason", HOSTILE)
def test_a_hostile_file_gets_zero_and_a_reason(reason):
    data = HOSTILE[reason]()
    assert reason in feedback(ORDERS, data) and not any(scores(ORDERS, data))


def test_random_corruption_never_crashes_the_reader():
    generator = random.Random(1)
    original = answer_snapshot(QUORUM)
    for _ in range(2000):
        data = bytearray(original)
        for _ in range(4):
            data[generator.randrange(len(data))] = generator.randrange(256)
        with contextlib.suppress(snapshot.Unreadable):
            snapshot.current_keys(bytes(data))


# ---- The teacher's input


@pytest.mark.parametrize(
    "seed",
    [
        "",
        "fall-2027",
        SEED.hex()[:48],
        "deadbeef" * 8,
        bytes(range(32)).hex(),
        b"The quick brown fox jumps over the dog".hex(),
    ],
)
def test_a_weak_seed_is_refused(tmp_path, seed):
    (tmp_path / "seed").write_text(seed)
    with pytest.raises(ValueError, match="too weak"):
        assignments.read_seed(tmp_path / "seed")


@pytest.mark.parametrize("roster", [b"", b"anna\nAnna", b"a/../../b", b"Anna,anna@example.edu", b"M\xfcller"])
def test_a_bad_roster_is_refused_before_anything_is_written(tmp_path, roster):
    status, printed = assign(tmp_path, ORDERS, roster)
    assert status and printed.startswith("labs: roster") and not (tmp_path / ORDERS).exists()


def test_go_etcd_is_refused_at_once(tmp_path):
    (tmp_path / "etcd").write_text("#!/bin/sh\necho 'Go Version: go1.19.8'\n")
    (tmp_path / "etcd").chmod(0o755)
    status, printed = assign(tmp_path, ORDERS, b"anna", ETCD_PROGRAMS=str(tmp_path))
    assert status and "ETCD_PROGRAMS" in printed and not (tmp_path / ORDERS).exists()
