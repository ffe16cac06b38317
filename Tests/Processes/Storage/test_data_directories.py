"""test_data_directories.py: etcd and our server use each other's data directories.

Two members start with the same identity and receive the same calls. The first, the host, is always etcd. The second,
the guest, alternates: after each round we stop or kill it and start the other implementation on its data directory:

    host   real ---- stop, start ---- real ---- kill, start ---- real ...      all replies must be equal to the byte,
    guest  ours ---- stop, start ---- real ---- kill, start ---- ours ...      including IDs, terms and hashes

This shows that each implementation can read what the other wrote, and continues exactly as the other would have.
Finally, we restore a snapshot of the guest with etcdutl and start both implementations from it.
"""

import json
import os
import tempfile

import pytest

from harness.api import pb
from harness.checkers.comparison import Coverage, Run, Side
from harness.servers import ETCDCTL, ETCDUTL, IDENTITY, IS_LONG, Server, at_end, wanted_seeds, work_directory
from harness.storage.directories import tool
from harness.workloads.workload import Call

pytestmark = pytest.mark.etcd

#: A small number, so that each round starts a new log file and writes a snapshot.
FLAGS = ["--snapshot-count=150"]
ROUNDS = 5
CALLS_PER_ROUND = 300 if IS_LONG else 200


class AlternatingRun(Run):
    """A differential run with restarts, in which the second server alternates between two implementations."""

    def switch(self, kind, kill):
        """Stops or kills both members and starts them again. The guest's directory is now used by `kind`.

        The hash over all buckets is not compared between the members (see differences.py). But both servers must
        compute the same hash for the same directory. (The exception is our server after etcd, because it adds missing
        client URLs.)
        """
        hash_must_match = self.servers[1].kind == "ours" or kind != "ours"
        self.restarted = True
        hash_before = self.sides[1].ask("Hash", pb.HashRequest()).hash
        for side in self.sides:
            side.close()
        for index, next_kind in enumerate(("real", kind)):
            before = self.servers[index]
            if kill:
                before.kill()
            else:
                before.stop()
            self.servers[index] = Server(
                next_kind,
                directory=before.directory,
                name=before.name,
                flags=FLAGS + (["--unsafe-no-fsync"] if next_kind == "real" else []),
            )
        self.sides = [Side(server.start()) for server in self.servers]
        hash_after = self.sides[1].ask("Hash", pb.HashRequest()).hash
        assert hash_before == hash_after or not hash_must_match, f"{kind} computes another hash over all buckets"

    def compare_state(self):
        """Compares all data of the two members."""
        self.check()
        self.compare_files()
        self.both(Call("MemberList", pb.MemberListRequest()))


@pytest.mark.parametrize("guests", [("ours", "real"), ("real", "ours")], ids=" then ".join)
def test_each_server_continues_with_the_directory_and_the_snapshots_of_the_other(guests):
    count, first = wanted_seeds(2, 20)
    # Each implementation creates the directory for every second seed.
    for seed in range(first, first + max(count, 2)):
        if seed % 2 == (guests[0] == "ours"):
            print(f"seed {seed}")
            take_turns(guests, seed)


def take_turns(guests, seed):
    run = AlternatingRun(["real", guests[0]], seed, Coverage(), flags=FLAGS)
    at_end(run.close)
    run.differs_in_file = True
    call_kinds = ("put", "delete", "range", "txn", "compact", "hash_kv")
    run.work.kinds = [(weight, kind) for weight, kind in run.work.kinds if kind.__name__ in call_kinds]
    for turn in range(ROUNDS):
        # The loop variable is the run's own step counter.
        for run.step in range(turn * CALLS_PER_ROUND, (turn + 1) * CALLS_PER_ROUND):
            run.take(run.work.next())
        run.compare_state()
        # Every third switch, starting with the second, is a crash instead of a clean stop.
        run.switch(guests[(turn + 1) % 2], kill=turn % 3 == 1)
        run.compare_state()
    for kind in guests:
        run.switch(kind, kill=False)
        check_snapshot(run)
    run.close()


def check_snapshot(run):
    """Checks a snapshot of the guest with etcd's tools, and starts both implementations from it."""
    directory = tempfile.mkdtemp(dir=work_directory())
    saved = os.path.join(directory, "snapshot.db")
    guest = run.servers[1]
    tool(ETCDCTL, f"--endpoints={guest.address}", "snapshot", "save", saved)
    status = json.loads(tool(ETCDUTL, "snapshot", "status", saved, "-w", "json"))
    assert status["revision"] == run.work.revision, guest.kind
    before = run.sides[1].ask("HashKV", pb.HashKVRequest())

    # Restore it with the identity that the servers will start with.
    flags = [
        flag
        for flag in IDENTITY
        if flag.split("=")[0] in ("--name", "--initial-cluster", "--initial-advertise-peer-urls")
    ]
    for kind in ("ours", "real"):
        restored = os.path.join(directory, kind)
        tool(ETCDUTL, "snapshot", "restore", saved, "--data-dir", restored, *flags)
        side = Side(Server(kind, directory=restored).start())
        after = side.ask("HashKV", pb.HashKVRequest())
        put = side.ask("Put", pb.PutRequest(key=b"after", value=b"restore"))
        side.close()
        side.server.stop()
        context = f"{kind} with a restored snapshot of {guest.kind}"
        assert (after.hash, after.compact_revision, after.header.revision) == (
            before.hash,
            before.compact_revision,
            run.work.revision,
        ), context
        assert put.header.revision == run.work.revision + 1, context


def test_each_server_knows_the_alarms_that_the_other_has_raised():
    directory = None
    # Each server raises one more alarm in the same directory, and must list all the earlier ones too.
    for number, kind in enumerate(["real", "ours", "real", "ours"], 1):
        server = Server(kind, directory=directory, name=f"alarm-{kind}").start()
        directory = server.directory
        side = Side(server)
        put = side.ask("Put", pb.PutRequest(key=b"a"))
        side.ask("Alarm", pb.AlarmRequest(action="ACTIVATE", memberID=number, alarm="NOSPACE"))
        alarmed_ids = sorted(alarm.memberID for alarm in side.ask("Alarm", pb.AlarmRequest()).alarms)
        side.close()
        server.stop()
        assert alarmed_ids == list(range(1, number + 1)), kind
        assert ("space exceeded" in str(put)) == (number > 1), kind
