"""test_kill_under_load.py: repeatedly kills a busy server, and checks that nothing is lost.

Writers put, delete and execute transactions, each on its own keys. They record which writes were acknowledged, and at
which revision. Watchers receive all events. After each kill, they reconnect and continue after the last revision that
they received. A compactor compacts the revisions that all watchers have received, and defragments the database all the
time. Many of the kills happen during a defragmentation. When the writers have stopped, this must be true:

    K1  The watcher of all keys has received each revision once, in order and without gaps.
    K2  The events at each revision are exactly what was acknowledged at that revision. (No acknowledged write is lost.)
    K3  No write happened twice, whether it was acknowledged or not.
    K4  The other watchers have received exactly their part of these events, with the correct previous values.
    K5  The store contains exactly the result of these events.
    K6  The hash is the same after a clean restart, and after etcd was started with the same directory.

ETCD_TEST_SECONDS=600 continues for at least that long.
"""

import os
import random
import shutil
import tempfile
import threading
import time

import grpc
import pytest

from harness.api import METHODS, pb
from harness.checkers.events import Watcher, changes_by_revision, check_acknowledged, check_single_writes, compare
from harness.servers import IS_LONG, Server, at_end, wanted_seeds

pytestmark = pytest.mark.etcd

WRITERS = 8
#: The number of keys per writer.
KEYS = 12
FLAGS = ["--snapshot-count=1000"]
#: How many revisions the compactor stays behind the slowest watcher.
COMPACTION_LAG = 20


class Writer(threading.Thread):
    """Writes to its own keys without pause, and records every reply."""

    def __init__(self, number, server, seed):
        super().__init__(daemon=True)
        self.number = number
        self.server = server
        self.random = random.Random(seed)
        self.sequence = 0
        self.acknowledged = []  # (revision, {key: value or None})
        self.stopping = False
        self.error = None

    def key(self):
        return b"w/%d/%d" % (self.number, self.random.randrange(KEYS))

    def run(self):
        channel = self.server.channel()
        calls = {name: channel.unary_unary(METHODS[name].path) for name in ("Put", "DeleteRange", "Txn")}
        while not self.stopping:
            self.sequence += 1
            # Every value is unique, which lets K3 detect a write that was applied twice.
            value = b"%d.%d." % (self.number, self.sequence) + b"x" * self.random.choice((0, 10, 100, 3000))
            name, request, changes = self.request(value)
            try:
                raw = calls[name](request.SerializeToString(), timeout=10, wait_for_ready=True)
            except grpc.RpcError as error:
                # A kill causes these three errors. The write may or may not have happened, so we don't record it.
                if error.code() not in (
                    grpc.StatusCode.UNAVAILABLE,
                    grpc.StatusCode.UNKNOWN,
                    grpc.StatusCode.DEADLINE_EXCEEDED,
                ):
                    self.error = f"{name}: {error.code().name} {error.details()}"
                    break
                continue
            reply = METHODS[name].response.FromString(raw)
            # Deleting a missing key creates no revision.
            if name == "DeleteRange" and reply.deleted == 0:
                continue
            self.acknowledged.append((reply.header.revision, changes))
        channel.close()

    def request(self, value):
        """Returns a method, a request and the changes it makes: 70% puts, 10% deletes and 20% transactions."""
        roll = self.random.random()
        key = self.key()
        if roll < 0.7:
            return "Put", pb.PutRequest(key=key, value=value), {key: value}
        if roll < 0.8:
            return "DeleteRange", pb.DeleteRangeRequest(key=key), {key: None}
        other = b"w/%d/t" % self.number
        return (
            "Txn",
            pb.TxnRequest(
                compare=[pb.Compare(key=b"nothing", target="CREATE", create_revision=0)],
                success=[
                    pb.RequestOp(request_put=pb.PutRequest(key=key, value=value)),
                    pb.RequestOp(request_put=pb.PutRequest(key=other, value=value)),
                ],
            ),
            {key: value, other: value},
        )


class Compactor(threading.Thread):
    """Compacts the revisions that every watcher has received."""

    def __init__(self, server, watchers):
        super().__init__(daemon=True)
        self.server = server
        self.watchers = watchers
        self.stopping = False
        #: The last compacted revision.
        self.done = 0
        #: Set while the server defragments the database.
        self.defragmenting = threading.Event()

    def run(self):
        channel = self.server.channel()
        compact = channel.unary_unary(METHODS["Compact"].path)
        defragment = channel.unary_unary(METHODS["Defragment"].path)
        while not self.stopping:
            time.sleep(0.07)
            # For a watcher of few keys, this is the revision of its own last event, which may be older than necessary.
            revision = min(watcher.seen for watcher in self.watchers) - COMPACTION_LAG
            if revision <= self.done:
                continue
            try:
                compact(pb.CompactionRequest(revision=revision).SerializeToString(), timeout=5)
                self.done = revision
                self.defragmenting.set()
                defragment(b"", timeout=5)
            except grpc.RpcError:
                pass
            self.defragmenting.clear()
        channel.close()


class Trial:
    """A complete test, from an empty directory to the final checks. `plant` names a deliberate fault, if any."""

    def __init__(self, kind, plant=None):
        self.random = random.Random(wanted_seeds(1, most=1)[1])
        self.plant = plant
        # Use a real disk, so that kills can interrupt real fsyncs.
        self.directory = tempfile.mkdtemp(prefix="etcd-kills-")
        if not os.environ.get("ETCD_TEST_KEEP"):
            at_end(shutil.rmtree, self.directory)
        self.server = Server(kind, directory=os.path.join(self.directory, "data"), flags=FLAGS)
        self.kills = self.killed_while_starting = self.killed_while_defragmenting = self.stops = 0

    def go(self, rounds, seconds=0):
        """Restarts the server under load for at least `rounds` rounds and `seconds` seconds, then checks K1 to K6."""
        # A watcher that resumes one revision early repeats events, and one that resumes late skips some.
        slip = {"repeated events": -1, "skipped events": 1}.get(self.plant, 0)
        self.server.start()
        self.writers = [Writer(number, self.server, self.random.random()) for number in range(WRITERS)]
        # The third watcher has only the keys of writer 3. This is enough for the compactor to make progress.
        self.watchers = [
            Watcher(self.server, b"w/", b"w0"),
            Watcher(self.server, b"w/", b"w0", prev=True, slip=slip),
            Watcher(self.server, b"w/3/", b"w/30"),
        ]
        self.compactor = Compactor(self.server, self.watchers)
        for thread in self.writers + self.watchers + [self.compactor]:
            thread.start()
        at_end(self.stop_watchers)
        at_end(self.stop_writers)
        deadline = time.monotonic() + seconds
        rounds_done = 0
        while rounds_done < rounds or time.monotonic() < deadline:
            rounds_done += 1
            self.round()
        self.finish()

    def round(self):
        """Waits for a random moment, kills or stops the server, and starts it again."""
        if self.random.random() < 0.2:
            # Kill the server while it is starting.
            time.sleep(self.random.random() * 0.08)
            self.killed_while_starting += 1
        else:
            # Let it serve for a while. Half of the time, aim for the middle of a defragmentation.
            self.server.wait_until_ready()
            time.sleep(0.05 + self.random.random() * 0.6)
            if self.random.random() < 0.5 and self.compactor.defragmenting.wait(1):
                time.sleep(self.random.random() * 0.02)
        copy = os.path.join(self.directory, "copy")
        if self.plant == "lost writes":
            # Simulates a disk that loses synced data: restores a copy of the directory from a moment ago.
            self.server.wait_until_ready()
            self.server.kill()
            shutil.copytree(self.server.directory, copy)
            self.server.spawn()
            self.server.wait_until_ready()
            time.sleep(0.3)

        # One round in ten is a clean shutdown.
        if self.random.random() < 0.1 and self.server.process.poll() is None:
            self.server.stop()
            self.stops += 1
        else:
            self.killed_while_defragmenting += self.compactor.defragmenting.is_set()
            self.server.kill()
            self.kills += 1
        if self.plant == "lost writes":
            shutil.rmtree(self.server.directory)
            os.rename(copy, self.server.directory)
        self.server.spawn()

    def stop_writers(self):
        for thread in self.writers + [self.compactor]:
            thread.stopping = True
        for thread in self.writers + [self.compactor]:
            thread.join(15)

    def stop_watchers(self):
        for watcher in self.watchers:
            watcher.stop()

    def finish(self):
        self.server.wait_until_ready()
        time.sleep(0.3)
        self.stop_writers()
        # The last revision. When the watchers have received it, they have received all earlier ones.
        last = self.ask("Put", pb.PutRequest(key=b"w/3/last", value=b"last")).header.revision
        deadline = time.monotonic() + 10
        while (
            any(watcher.seen < last and not watcher.error for watcher in self.watchers) and time.monotonic() < deadline
        ):
            time.sleep(0.02)
        self.stop_watchers()
        self.check(last)

    def ask(self, name, request):
        with self.server.channel() as channel:
            raw = channel.unary_unary(METHODS[name].path)(request.SerializeToString(), timeout=10, wait_for_ready=True)
        return METHODS[name].response.FromString(raw)

    def check(self, last):
        """Checks K1 to K6, given the last revision."""
        for watcher in self.watchers:
            assert not watcher.error, f"K4: {watcher.error}"

        # K1 to K3. An empty store is at revision 1, so the first write has revision 2.
        all_keys_watcher = self.watchers[0]
        changes = changes_by_revision(all_keys_watcher.events, 2, last)
        check_acknowledged(changes, [change for writer in self.writers for change in writer.acknowledged])
        for writer in self.writers:
            revisions = [revision for revision, _ in writer.acknowledged]
            assert revisions == sorted(revisions), (
                f"K2: writer {writer.number} received a lower revision after a higher one"
            )
        check_single_writes(changes)

        # K4 and K5. Replay the events to get each one's previous value and the final state.
        state = {}
        expected = []
        for revision, key, value, _ in all_keys_watcher.events:
            expected.append((revision, key, value, state.get(key)))
            if value is None:
                state.pop(key, None)
            else:
                state[key] = value
        # A previous value that was compacted in the meantime may be missing. If it is present, it must be correct.
        compare("the watcher with previous values", expected, self.watchers[1].events, previous=True)
        compare(
            "the watcher of one writer's keys",
            [change for change in expected if change[1].startswith(b"w/3/")],
            self.watchers[2].events,
        )
        stored = {kv.key: kv.value for kv in self.ask("Range", pb.RangeRequest(key=b"w/", range_end=b"w0")).kvs}
        assert stored == state, "K5: the store does not match its events"
        assert not [writer.error for writer in self.writers if writer.error]
        self.check_hash()
        print(
            f"{self.kills} kills, {self.killed_while_starting} of them during startup and "
            f"{self.killed_while_defragmenting} during a defragmentation, {self.stops} clean stops; "
            f"{sum(len(writer.acknowledged) for writer in self.writers)} acknowledged writes"
        )

    def hash(self):
        reply = self.ask("HashKV", pb.HashKVRequest())
        return reply.hash, reply.compact_revision, reply.header.revision

    def check_hash(self):
        before = self.hash()
        for kind in (self.server.kind, "real"):
            self.server.stop()
            self.server = Server(kind, directory=self.server.directory, flags=FLAGS).start()
            assert self.hash() == before, f"K6: {kind} computes another hash"


@pytest.mark.debug_build
@pytest.mark.both_builds
def test_kill_9_loses_no_acknowledged_write_and_watchers_neither_skip_nor_repeat():
    Trial("ours").go(200 if IS_LONG else 15, float(os.environ.get("ETCD_TEST_SECONDS", "0")))


@pytest.mark.parametrize("plant", ["lost writes", "repeated events", "skipped events"])
@pytest.mark.prerelease
def test_the_rules_detect_a_mistake_that_is_planted_in_a_run_with_etcd(plant):
    with pytest.raises(AssertionError, match=r"K[1-6]: "):
        Trial("real", plant).go(rounds=4)
