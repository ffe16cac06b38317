"""test_salvage_campaign.py: after random corruption of etcd's files, no key is wrong unless the report says so.

We compare the salvaged keys with what the server returned after each write. Each history fills more than one WAL
segment. SalvageTests does the same with many more directories, which come from the simulator.
"""

import collections
import os
import random
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

import grpc
import pytest

from harness.api import METHODS, pb
from harness.members import PATIENCE
from harness.servers import Server, wanted_seeds, work_directory
from harness.storage.salvage import PAGE, WRITERS, Salvaged, database_of, flip, logs_of, overwrite

# The pages of etcd's files differ from run to run, so a seed does not repeat a failure exactly.
pytestmark = [pytest.mark.etcd, pytest.mark.prerelease]

#: A backup is a database followed by its SHA-256 checksum.
CHECKSUM_BYTES = 32
SECTOR = 512
#: We corrupt a WAL segment within this many bytes of its start, where the random writes are.
WAL_TARGET_BYTES = 1 << 18
#: Stands in for the end of a loss that the report leaves open.
MAX_REVISION = 1 << 62
WRITE_COUNT = 240
TRIALS_PER_HISTORY = 50


class History:
    """Runs random writes on a server, keeping its keys at each revision and periodic backups."""

    def __init__(self, kind, rng):
        self.rng = rng
        # The key-value pairs at each revision, the backups, and the latest compacted revision.
        self.states = {1: {}}
        self.databases = []
        self.compacted = 1
        server = Server(kind, flags=["--snapshot-count=60", "--backend-batch-interval=2ms"]).start()
        self.directory = server.directory
        with server.direct_channel() as self.channel:
            for step in range(WRITE_COUNT):
                self.write()
                response = self.ask("Range", key=b"\0", range_end=b"\0")
                self.revision = response.header.revision
                self.states[self.revision] = {pair.key: pair for pair in response.kvs}
                # Take a backup every 20 writes, and move on to a second WAL segment halfway through.
                if step % 20 == 10:
                    self.databases.append(self.ask_for_database())
                if step == 120:
                    self.fill_log_file()
        server.kill()

    def ask(self, name, **fields):
        """Sends a request. Returns None for the lease and compaction errors that random requests are bound to cause."""
        method = METHODS[name]
        try:
            return method.response.FromString(
                self.channel.unary_unary(method.path)(method.request(**fields).SerializeToString(), timeout=PATIENCE)
            )
        except grpc.RpcError as error:
            assert re.search("lease|compacted", error.details()), error
            return None

    def ask_for_database(self):
        """Returns the bytes of a new backup."""
        return b"".join(
            pb.SnapshotResponse.FromString(part).blob
            for part in self.channel.unary_stream(METHODS["Snapshot"].path)(b"")
        )

    def fill_log_file(self):
        # 46 entries of 1.4 MB overflow a 64 MB segment. The comparison fails, so the store doesn't change.
        for _ in range(46):
            self.ask(
                "Txn",
                compare=[{"key": b"none", "version": 1}],
                success=[{"request_put": {"key": b"none", "value": b"x" * 1_400_000}}],
            )

    def write(self):
        """Sends one random write. A roll from 0 to 99 picks its kind, so the thresholds are cumulative percentages."""
        rng = self.rng
        revision = max(self.states)
        key = b"/key/%d" % rng.randrange(10, 70)
        lease = rng.randrange(1, 5)
        roll = rng.randrange(100)
        # Values range from 30 bytes to 9 kB, which spans several pages.
        put = {"key": key, "value": rng.randbytes(5).hex().encode() * rng.choice([3, 20, 60, 60, 900])}
        if roll < 30:
            self.ask("Put", **put, lease=lease if roll < 8 else 0)
        elif roll < 75:
            # A conditional put or delete, like those of Kubernetes. Some compare with an old state and may fail.
            state = self.states[revision if roll > 35 else rng.choice(list(self.states))]
            mod_revision = state.get(key, pb.KeyValue()).mod_revision
            write = {"request_delete_range": {"key": key}} if roll > 68 else {"request_put": put}
            self.ask(
                "Txn",
                compare=[{"key": key, "target": "MOD", "mod_revision": mod_revision}],
                success=[write],
                failure=[{"request_range": {"key": key}}],
            )
        elif roll < 85:
            # Usually one key. ":" sorts right after "9", so the range form deletes up to ten.
            self.ask("DeleteRange", key=key, range_end=key[:-1] + b":" if roll < 77 else b"")
        elif roll < 93:
            self.ask("LeaseGrant", ID=lease, TTL=9000)
        elif roll < 97:
            self.ask("LeaseRevoke", ID=lease)
        else:
            self.compacted = max(self.compacted, revision - rng.randrange(30))
            self.ask("Compact", revision=self.compacted, physical=True)


def corrupt_wal(directory, rng):
    """Corrupts or deletes a WAL segment at random, and returns a label for what it did."""
    if not (logs := logs_of(directory)):
        return "no log"
    path = rng.choice([logs[0], logs[-1], logs[-1]])
    kind = rng.choice(["bit", "sector", "sector", "cut", "missing"])
    # The segments are symlinks to the history's files, so make a copy to corrupt.
    subprocess.run(
        ["cp", "--sparse=always", "--remove-destination", os.path.realpath(path), f"{path}.copy"], check=True
    )
    os.replace(f"{path}.copy", path)
    with open(path, "rb") as file:
        offset = rng.randrange(1 + len(file.read(WAL_TARGET_BYTES).rstrip(b"\0")))
    actions = {
        "bit": lambda: flip(path, offset, rng.randrange(8)),
        "sector": lambda: overwrite(path, offset // SECTOR * SECTOR, bytes(SECTOR)),
        "cut": lambda: os.truncate(path, offset),
        "missing": path.unlink,
    }
    actions[kind]()
    return f"log {kind}"


def corrupt_database(directory, history, rng):
    """Corrupts the database or the Raft snapshot files at random, and returns a label for what it did."""
    path = database_of(directory)
    kind = rng.choice(["bit", "zeros", "zeros", "misplaced", "stale", "metas", "cut", "old", "empty", "snap"])
    data = path.read_bytes()
    old_database = rng.choice(history.databases)[:-CHECKSUM_BYTES]
    used_pages = [start for start in range(0, len(data), PAGE) if data[start : start + PAGE].strip(b"\0")] or [0]
    start = rng.choice(used_pages)
    other = rng.choice(used_pages)
    actions = {
        # Half of the flips aim at the start of the page, where its header and element table are.
        "bit": lambda: flip(path, start + rng.randrange(rng.choice([200, PAGE])), rng.randrange(8)),
        "zeros": lambda: overwrite(path, start, bytes(PAGE)),
        "misplaced": lambda: overwrite(path, start, data[other : other + PAGE]),
        "stale": lambda: overwrite(path, start, old_database[start : start + PAGE]),
        "metas": lambda: overwrite(path, 0, bytes(2 * PAGE)),
        "cut": lambda: os.truncate(path, start),
        "old": lambda: path.write_bytes(old_database),
        "empty": lambda: path.write_bytes(b""),
        "snap": lambda: [file.write_bytes(b"") for file in path.parent.glob("*.snap")],
    }
    actions[kind]()
    return f"database {kind}"


def best_verdict(history, salvaged, damages):
    """Compares the salvaged keys with each revision that the report allows, and returns the best verdict."""
    if salvaged.code == 1:
        return "nothing left" if "contain no WAL entries" in salvaged.errors else "WRONG: refused"
    recovered = salvaged.keys()
    suspect_keys = salvaged.suspect_keys
    unverified = salvaged.listed("not verified")
    # The revision ranges that the report admits to having lost.
    losses = [
        (int(after), int(end or MAX_REVISION))
        for after, end in re.findall(r"(?m)^Lost: .*after revision (\d+)(?:, up to revision (\d+))?", salvaged.report)
    ]
    # Data pages have no checksums, so these kinds of corruption can leave a database that looks valid.
    may_be_undetectable = any(label in ("database bit", "database stale", "database misplaced") for label in damages)
    is_wal_corrupt = any(label.startswith("log") for label in damages)

    def verdict(revision):
        """Returns a severity, from 0 (best) to 5 (a test failure), and a description."""
        expected = history.states[revision]
        # Find the keys that are extra, missing or different.
        wrong = {
            key
            for key in expected.keys() | recovered.keys()
            if key not in expected
            or key not in recovered
            or (expected[key].value, expected[key].lease) != (recovered[key].value, recovered[key].lease)
        }

        # The report accounts for such a key by listing it as suspect or, if it's missing, by admitting the loss of the
        # revision that wrote it.
        unreported = {
            key
            for key in wrong - suspect_keys
            if key in recovered or not any(after < expected[key].mod_revision <= end for after, end in losses)
        }
        if unreported:
            # Any other key is only excused if the corruption could be undetectable and the report calls the key
            # unverified. There are two exceptions. First, a key that a stale page dropped can't be listed if it
            # predates the compaction, because gaps in those revisions are normal.
            unlisted = unreported - unverified
            if "database stale" in damages and unverified:
                unlisted = {
                    key for key in unlisted if key in recovered or expected[key].mod_revision > history.compacted
                }
            # Second, a flipped bit in a key's name affects two keys: one appears and one disappears.
            is_excused = may_be_undetectable and len(unlisted) <= 2 * ("database bit" in damages and bool(unverified))
            return (
                (4, "damage without a trace")
                if is_excused
                else (5, f"WRONG: {sorted(unreported)} at revision {revision}")
            )

        # If the latest writes are missing, the report must say so, unless we destroyed the evidence in the WAL.
        if revision < history.revision:
            if re.search("later (writes|entries)|incomplete write", salvaged.report.splitlines()[0]):
                return 2, "the end is lost, and reported"
            return (3, "the end is lost without a trace") if is_wal_corrupt else (5, "WRONG: the end is missing")
        return (
            (1, "differences are reported") if wrong else (0, "whole" if salvaged.code == 0 else "right, but in doubt")
        )

    # If the report warns that its revision numbers may be off, any revision may match.
    revisions = (
        history.states if "different revisions" in salvaged.report else {salvaged.revision} & history.states.keys()
    )
    return min(map(verdict, revisions), default=(5, "WRONG: an unknown revision"))[1]


@pytest.mark.parametrize("kind", WRITERS)
def test_no_key_is_wrong_or_missing_unless_the_report_says_so(kind):
    seed_count, first_seed = wanted_seeds(4, 4)
    verdicts = collections.Counter()
    for seed in range(first_seed, first_seed + seed_count):
        rng = random.Random(f"{kind} {seed}")
        history = History(kind, rng)
        assert len(logs_of(history.directory)) > 1
        for trial in range(TRIALS_PER_HISTORY):
            directory = Path(tempfile.mkdtemp(dir=work_directory()))
            shutil.copytree(Path(history.directory, "member/snap"), directory / "member/snap")
            (directory / "member/wal").mkdir()
            # A cluster that has run for a while has deleted its oldest WAL segment.
            for log in logs_of(history.directory)[rng.randrange(2) :]:
                (directory / "member/wal" / log.name).symlink_to(log)
            corruptions = [
                corrupt_wal(directory, rng) if rng.random() < 0.4 else corrupt_database(directory, history, rng)
                for _ in range(rng.randint(1, 3))
            ]
            sources = [directory]
            if rng.random() < 0.25:
                sources.append(directory / "backup")
                sources[1].write_bytes(rng.choice(history.databases))
            salvaged = Salvaged(*sources)
            verdict = best_verdict(history, salvaged, corruptions)
            assert "WRONG" not in verdict, f"seed {seed}, trial {trial}, {corruptions}: {verdict}\n{salvaged}"
            verdicts[verdict] += 1
            for path in directory, Path(salvaged.directory).parent:
                shutil.rmtree(path)
        shutil.rmtree(history.directory)
    print(f"salvage of {kind}: {dict(verdicts)}")
    assert verdicts["whole"] > 0
