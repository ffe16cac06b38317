"""test_data_directories.py: etcd and our server use each other's data directories.

    python3 test_data_directories.py                       etcd and our server alternate on the same directory
    python3 test_data_directories.py --guests real real    or any other two servers

Two members start with the same identity and receive the same calls. The host is always etcd with its own directory.
The guest's directory is used by a different program in each round: the current one is stopped or killed, and the other one
starts with it:

    host   real ---- stop, start ---- real ---- kill, start ---- real ...      all replies must be equal to the byte,
    guest  ours ---- stop, start ---- real ---- kill, start ---- ours ...      including IDs, terms and hashes

This shows that each program can read what the other wrote, and continues exactly as the other would have. In the end, a
snapshot of the guest is restored with etcdutl, and both programs start with the result.
"""
import argparse
import json
import os
import subprocess
import tempfile

from harness import results
from harness.api import pb
from harness.comparison import Coverage, Difference, Run, Side
from harness.servers import ETCDCTL, ETCDUTL, IDENTITY, Server, wanted_seeds, work_directory
from harness.workload import Call

#: A small number, so that each round starts a new log file and writes a snapshot.
FLAGS = ["--snapshot-count=150"]


def tool(*command):
    """Runs one of etcd's tools and returns its output."""
    environment = {**{key: value for key, value in os.environ.items() if not key.startswith("ETCD")}, "ETCDCTL_API": "3"}
    done = subprocess.run(command, env=environment, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, timeout=60)
    if done.returncode != 0:
        raise Difference(f"{' '.join(command)} ended with {done.returncode}: {done.stderr[-500:]}")
    return done.stdout


class Turns(Run):
    """A differential run with restarts, in which the second server alternates between two programs."""

    def switch(self, kind, kill):
        """Stops or kills both members and starts them again. The guest's directory is now used by `kind`.

        The hash over all buckets is not compared between the members (see differences.py). But two programs must compute the
        same hash for the same directory. (The exception is our server after etcd, because it adds missing client URLs.)
        """
        ours_before = self.servers[1].kind == "ours" or kind != "ours"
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
            self.servers[index] = Server(next_kind, directory=before.directory, name=before.name,
                                         flags=FLAGS + (["--unsafe-no-fsync"] if next_kind == "real" else []))
        self.sides = [Side(server.start()) for server in self.servers]
        hash_after = self.sides[1].ask("Hash", pb.HashRequest()).hash
        if ours_before and hash_before != hash_after:
            raise Difference(f"the hash over all buckets was {hash_before}, but {kind} computes {hash_after}")

    def state(self):
        """Compares all data of the two members."""
        self.check()
        self.compare_files()
        self.both(Call("MemberList", pb.MemberListRequest()))


def files(directory):
    """The number of files of each kind in a data directory."""
    names = [name for _, _, found in os.walk(directory) for name in found]
    return ", ".join(f"{sum(name.endswith(end) for name in names)} {end[1:]}" for end in (".wal", ".snap")) + (
        " and db" if "db" in names else "")


def turns(guests, rounds, steps, seed):
    """Runs all rounds and returns a report."""
    run = Turns(["real", guests[0]], seed, Coverage(), flags=FLAGS)
    run.differs_in_file = "ours" in guests
    wanted = ("put", "delete", "range", "txn", "compact", "hash_kv")
    run.work.kinds = [(weight, kind) for weight, kind in run.work.kinds if kind.__name__ in wanted]
    try:
        for turn in range(rounds):
            for run.step in range(turn * steps, turn * steps + steps):
                run.take(run.work.next())
            run.state()
            kill = turn % 3 == 1
            kind = guests[(turn + 1) % 2]
            print(f"      turn {turn}: {run.servers[1].label:4} {'killed ' if kill else 'stopped'} at revision {run.work.revision}; "
                  f"its directory has {files(run.servers[1].directory)}; next: {kind}")
            run.switch(kind, kill)
            run.state()
        snapshot(run, guests)
        return f"{rounds} turns of {steps} calls, {run.coverage.identical} replies equal to the byte"
    finally:
        run.close()


def snapshot(run, guests):
    """Checks a snapshot of the guest with etcd's tools, and starts servers from it."""
    folder = tempfile.mkdtemp(dir=work_directory())
    for kind in guests:
        run.switch(kind, False)
        saved = os.path.join(folder, f"{kind}.db")
        tool(ETCDCTL, f"--endpoints={run.servers[1].address}", "snapshot", "save", saved)
        status = json.loads(tool(ETCDUTL, "snapshot", "status", saved, "-w", "json"))
        if status["revision"] != run.work.revision:
            raise Difference(f"the snapshot of {kind} is at revision {status['revision']}, but the store at {run.work.revision}")
        hash_before = run.sides[1].ask("HashKV", pb.HashKVRequest())
        for starts in guests:
            restored = os.path.join(tempfile.mkdtemp(dir=folder), "data")
            flags = [flag for flag in IDENTITY if flag.split("=")[0] in ("--name", "--initial-cluster", "--initial-advertise-peer-urls")]
            tool(ETCDUTL, "snapshot", "restore", saved, "--data-dir", restored, *flags)
            server = Server(starts, directory=restored)
            server.start()
            side = Side(server)
            after = side.ask("HashKV", pb.HashKVRequest())
            put = side.ask("Put", pb.PutRequest(key=b"after", value=b"restore"))
            side.close()
            server.stop()
            if (after.hash, after.compact_revision, after.header.revision) != (hash_before.hash, hash_before.compact_revision, run.work.revision):
                raise Difference(f"{starts} with a restored snapshot of {kind}: the hash is {after}instead of {hash_before}")
            if put.header.revision != run.work.revision + 1:
                raise Difference(f"{starts} with a restored snapshot of {kind} continues at revision {put.header.revision}")
            print(f"      a snapshot of {kind} ({status['totalKey']} entries), restored by etcdutl: {starts} starts on it with the same hash")


# ---- Alarms -----------------------------------------------------------------------------------------------

def alarms():
    """Raises an alarm with one server after the other in the same directory. Each must know those of the others."""
    directory = None
    for number, kind in enumerate(["real", "ours", "real", "ours"], 1):
        server = Server(kind, directory=directory, name=f"alarm-{kind}").start()
        directory, side = server.directory, Side(server)
        put = side.ask("Put", pb.PutRequest(key=b"a"))
        side.ask("Alarm", pb.AlarmRequest(action=1, memberID=number, alarm=1))
        found = sorted(alarm.memberID for alarm in side.ask("Alarm", pb.AlarmRequest()).alarms)
        side.close()
        server.stop()
        if found != list(range(1, number + 1)) or (number > 1) != ("space exceeded" in str(put)):
            raise Difference(f"{kind} as server {number} has the alarms of {found}, and replies to a put: {put}")
    return "each server knows the alarms that the others have raised"


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--guests", nargs=2, default=["ours", "real"])
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--steps", type=int, default=300)
    options = parser.parse_args()
    results.run(alarms)
    seeds, first = wanted_seeds(2, 20)
    for seed in range(first, first + seeds):
        # Each program creates the directory in every second run.
        guests = options.guests if seed % 2 else options.guests[::-1]
        results.run(turns, guests, options.rounds, options.steps, seed, name=f"seed {seed}, {' and '.join(guests)}")
    results.finish()


if __name__ == "__main__":
    main()
