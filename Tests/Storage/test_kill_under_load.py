"""test_kill_under_load.py: kills a busy server again and again, and checks that nothing is lost.

    python3 test_kill_under_load.py                  kills our server with SIGKILL while it is under load
    python3 test_kill_under_load.py --server real    the same with etcd
    python3 test_kill_under_load.py --plants         checks that planted errors are detected, with etcd
    ETCD_TEST_SECONDS=600 ...            run at least this long;   ETCD_TEST_LONG=1: 200 rounds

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
"""
import argparse
import os
import random
import shutil
import tempfile
import threading
import time

import grpc

from harness import results
from harness.api import METHODS, pb
from harness.events import Watcher, changes_by_revision, check_acknowledged, check_single_writes, compare
from harness.servers import Server

WRITERS = 8
KEYS = 12
FLAGS = ["--snapshot-count=1000"]


class Writer(threading.Thread):
    """Writes to its own keys without pause, and records every reply."""

    def __init__(self, number, server, seed):
        super().__init__(daemon=True)
        self.number, self.server = number, server
        self.random = random.Random(seed)
        self.sequence = 0
        self.acknowledged = []  # (revision, {key: value or None})
        self.unknown = []  # values that may have been written or not
        self.stopping = False
        self.error = None

    def key(self):
        return b"w/%d/%d" % (self.number, self.random.randrange(KEYS))

    def run(self):
        channel = self.server.channel()
        calls = {name: channel.unary_unary(METHODS[name].path) for name in ("Put", "DeleteRange", "Txn")}
        while not self.stopping:
            self.sequence += 1
            value = b"%d.%d." % (self.number, self.sequence) + b"x" * self.random.choice((0, 10, 100, 3000))
            name, request, changes = self.request(value)
            try:
                raw = calls[name](request.SerializeToString(), timeout=10, wait_for_ready=True)
            except grpc.RpcError as error:
                if error.code() not in (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.UNKNOWN, grpc.StatusCode.DEADLINE_EXCEEDED):
                    self.error = f"{name}: {error.code().name} {error.details()}"
                    return
                self.unknown.append(value)
                continue
            reply = METHODS[name].response.FromString(raw)
            if name == "DeleteRange" and reply.deleted == 0:
                continue
            self.acknowledged.append((reply.header.revision, changes))
        channel.close()

    def request(self, value):
        kind = self.random.random()
        key = self.key()
        if kind < 0.7:
            return "Put", pb.PutRequest(key=key, value=value), {key: value}
        if kind < 0.8:
            return "DeleteRange", pb.DeleteRangeRequest(key=key), {key: None}
        other = b"w/%d/t" % self.number
        return "Txn", pb.TxnRequest(
            compare=[pb.Compare(key=b"nothing", target=1, create_revision=0)],
            success=[pb.RequestOp(request_put=pb.PutRequest(key=key, value=value)),
                     pb.RequestOp(request_put=pb.PutRequest(key=other, value=value))]), {key: value, other: value}


class Compactor(threading.Thread):
    """Compacts the revisions that every watcher has received."""

    def __init__(self, server, watchers):
        super().__init__(daemon=True)
        self.server, self.watchers, self.stopping, self.done = server, watchers, False, 0
        self.defragmented = 0
        #: Set while the server defragments the database.
        self.defragmenting = threading.Event()

    def run(self):
        channel = self.server.channel()
        compact = channel.unary_unary(METHODS["Compact"].path)
        defragment = channel.unary_unary(METHODS["Defragment"].path)
        while not self.stopping:
            time.sleep(0.07)
            # For a watcher of few keys, this is the revision of its own last event, which may be older than necessary.
            revision = min(watcher.seen for watcher in self.watchers) - 20
            if revision <= self.done:
                continue
            try:
                compact(pb.CompactionRequest(revision=revision).SerializeToString(), timeout=5)
                self.done = revision
                self.defragmenting.set()
                defragment(b"", timeout=5)
                self.defragmented += 1
            except grpc.RpcError:
                pass
            self.defragmenting.clear()
        channel.close()


class Trial:
    """A complete test, from an empty directory to the final checks."""

    def __init__(self, kind, seed, plant=None):
        self.random = random.Random(seed)
        self.plant = plant
        # On a real disk, so that the server is killed during real syncs.
        self.directory = tempfile.mkdtemp(prefix="etcd-kills-")
        self.server = Server(kind, directory=os.path.join(self.directory, "data"), flags=FLAGS)
        self.kills = self.killed_while_starting = self.killed_while_defragmenting = self.stops = 0

    def go(self, rounds, seconds):
        slip = {"repeat": -1, "gap": 1}.get(self.plant, 0)
        self.server.start()
        self.writers = [Writer(number, self.server, self.random.random()) for number in range(WRITERS)]
        # The third watcher has only the keys of writer 3. This is enough for the compactor to make progress.
        self.watchers = [Watcher(self.server, b"w/", b"w0"), Watcher(self.server, b"w/", b"w0", prev=True, slip=slip),
                         Watcher(self.server, b"w/3/", b"w/30")]
        self.compactor = Compactor(self.server, self.watchers)
        for thread in self.writers + self.watchers + [self.compactor]:
            thread.start()
        deadline = time.monotonic() + seconds
        turn = 0
        while turn < rounds or time.monotonic() < deadline:
            turn += 1
            self.round()
        self.finish()

    def round(self):
        if self.random.random() < 0.2:
            # Kill the server while it is starting.
            time.sleep(self.random.random() * 0.08)
            self.killed_while_starting += 1
        else:
            self.server.wait_until_ready()
            time.sleep(0.05 + self.random.random() * 0.6)
            if self.random.random() < 0.5 and self.compactor.defragmenting.wait(1):
                time.sleep(self.random.random() * 0.02)
        copy = os.path.join(self.directory, "copy")
        if self.plant == "back":
            # Simulates a disk that loses synced data: restores a copy of the directory from a moment ago.
            self.server.wait_until_ready()
            self.server.kill()
            shutil.copytree(self.server.directory, copy)
            self.server.spawn()
            self.server.wait_until_ready()
            time.sleep(0.3)
        if self.random.random() < 0.1 and self.server.process.poll() is None:
            try:
                self.server.stop()
            except RuntimeError as error:
                raise AssertionError(f"a clean stop: {error}")
            self.stops += 1
        else:
            self.killed_while_defragmenting += self.compactor.defragmenting.is_set()
            self.server.kill()
            self.kills += 1
        if self.plant == "back":
            shutil.rmtree(self.server.directory)
            os.rename(copy, self.server.directory)
        self.server.spawn()

    def finish(self):
        try:
            self.server.wait_until_ready()
        except RuntimeError as error:
            raise AssertionError(str(error))
        time.sleep(0.3)
        for thread in self.writers + [self.compactor]:
            thread.stopping = True
        for thread in self.writers + [self.compactor]:
            thread.join(15)
        self.channel = self.server.channel()
        # The last revision. When the watchers have received it, they have received all earlier ones.
        last = self.ask("Put", pb.PutRequest(key=b"w/3/last", value=b"last")).header.revision
        deadline = time.monotonic() + 10
        while any(watcher.seen < last for watcher in self.watchers) and time.monotonic() < deadline:
            for watcher in self.watchers:
                if watcher.error:
                    raise AssertionError("K4: " + watcher.error)
            time.sleep(0.02)
        for watcher in self.watchers:
            watcher.stopping = True
            watcher.call.cancel()
            watcher.join(5)
        self.check(last)

    def ask(self, name, request):
        raw = self.channel.unary_unary(METHODS[name].path)(request.SerializeToString(), timeout=10, wait_for_ready=True)
        return METHODS[name].response.FromString(raw)

    def check(self, last):
        for thread in self.writers + self.watchers:
            if thread.error:
                raise AssertionError(thread.error)
        whole = self.watchers[0]
        at = changes_by_revision(whole.events, 2, last)
        check_acknowledged(at, [one for writer in self.writers for one in writer.acknowledged])
        for writer in self.writers:
            if [one[0] for one in writer.acknowledged] != sorted(one[0] for one in writer.acknowledged):
                raise AssertionError(f"K2: writer {writer.number} received a lower revision after a higher one")
        check_single_writes(at)

        state = {}
        expected = []
        for revision, key, value, _ in whole.events:
            expected.append((revision, key, value, state.get(key)))
            if value is None:
                state.pop(key, None)
            else:
                state[key] = value
        # A previous value that was compacted in the meantime may be missing. If it is present, it must be correct.
        compare("the watcher with previous values", expected, self.watchers[1].events, previous=True)
        compare("the watcher of one writer's keys", [one for one in expected if one[1].startswith(b"w/3/")], self.watchers[2].events)
        held = {kv.key: kv.value for kv in self.ask("Range", pb.RangeRequest(key=b"w/", range_end=b"w0")).kvs}
        if held != state:
            wrong = [key for key in set(held) | set(state) if held.get(key) != state.get(key)]
            raise AssertionError(f"K5: the store does not match its events for the keys {wrong[:5]}")
        self.same_hash()
        acknowledged, unknown = (sum(len(getattr(writer, field)) for writer in self.writers) for field in ("acknowledged", "unknown"))
        self.report = (f"{self.kills} kills, {self.killed_while_starting} of them during startup and "
                       f"{self.killed_while_defragmenting} during a defragmentation, {self.stops} clean stops; "
                       f"{acknowledged} acknowledged writes, {unknown} unknown; {last} revisions, "
                       f"compacted up to {self.compactor.done}, {self.compactor.defragmented} defragmentations; watchers reconnected {sum(watcher.resumed for watcher in self.watchers)} times")

    def same_hash(self):
        before = self.ask("HashKV", pb.HashKVRequest())
        directories = [self.server]
        self.channel.close()
        self.server.stop()
        for kind in (self.server.kind, "real"):
            server = Server(kind, directory=self.server.directory, flags=FLAGS)
            server.start()
            self.channel = server.channel()
            after = self.ask("HashKV", pb.HashKVRequest())
            self.channel.close()
            server.stop()
            if (before.hash, before.compact_revision, before.header.revision) != (after.hash, after.compact_revision, after.header.revision):
                raise AssertionError(f"K6: {kind} computes {after}instead of {before}")

    def close(self):
        for thread in getattr(self, "writers", []) + getattr(self, "watchers", []):
            thread.stopping = True
        self.server.kill()
        shutil.rmtree(self.directory, ignore_errors=True)


def trial(kind, seed, rounds, seconds, plant=None):
    """Runs one test. Returns the error that it found (or None) and a report."""
    run = Trial(kind, seed, plant)
    try:
        run.go(rounds, seconds)
        return None, run.report
    except (Wrong, RuntimeError) as error:
        if os.environ.get("ETCD_INTEROP_KEEP"):
            kept = run.directory + ".kept"
            shutil.copytree(run.directory, kept)
            print(f"the directory is kept: {kept}; the log: {run.server.log}")
        return str(error), ""
    finally:
        run.close()


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--server", default="ours")
    parser.add_argument("--rounds", type=int, default=200 if os.environ.get("ETCD_TEST_LONG") else 15)
    parser.add_argument("--plants", action="store_true")
    options = parser.parse_args()
    seed = int(os.environ.get("ETCD_TEST_FIRST_SEED", "1"))
    if options.plants:
        for plant, what in (("back", "a disk that loses synced data"), ("repeat", "a watcher that continues one revision too early"),
                            ("gap", "a watcher that continues one revision too late")):
            error, _ = trial("real", seed, 4, 0, plant)
            results.check(error, f"{what}: {error or 'not found'}")
    else:
        since = time.monotonic()
        error, report = trial(options.server, seed, options.rounds, float(os.environ.get("ETCD_TEST_SECONDS", "0")))
        results.check(not error, error or f"{report}; {time.monotonic() - since:.1f} s")
    results.finish()


if __name__ == "__main__":
    main()
