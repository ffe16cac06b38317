"""test_newer_releases.py: our server and tools print what those of etcd 3.6 and 3.7 have printed.

    python3 test_newer_releases.py                               compares our programs with the recordings in newer_releases/
    ETCD_RELEASES=FOLDER python3 test_newer_releases.py --record    records again, with the programs in FOLDER/3.6 and FOLDER/3.7

No package has these versions, so the tests cannot run them. A recording contains the output of each line of commands.txt, and the
names of all flags and metrics. Ours may have more names, but none may be missing.

The last checks need no recording: endpoints of different versions, the warnings about what etcd has removed, a learner, and a gate.
"""
import os
import pathlib
import re
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor

from harness import differences, results
from harness.members import STEADY, wait_for
from harness.servers import ETCDCTL, PROGRAMS, Server, work_directory
from harness.versions import set_up, wait_for_version
from etcdctl_output import WORDS, script

FOLDER = pathlib.Path(__file__).with_suffix("")
#: What differs between two runs, or between the libraries that draw tables: a pattern and its replacement.
MASKS = [
    (r'(?m)^\{"level".*\n', ""), (r"(?m)^[-+┌├└][-+─┬┼┴┐┤┘]*\n", ""), (r" *[|│] *", "|"), (r"took [0-9.]+[mµ]?s", "took DURATION"),
    (r"\b\d+ kB", "SIZE"), (r"\d+%", "PERCENT"), (r'(?i)("(dbSize|dbSizeInUse|totalSize|Size)" ?: ?)\d+', r"\1SIZE"),
    (r"Member +[0-9a-f]+ added", "Member ID added"), (r"127\.0\.0\.1:\d{5}", "ENDPOINT"),
]
#: Flags whose default is another one here, on purpose.
OWN_DEFAULTS = {"v2-deprecation": "--enable-v2 has to work without a second flag"}


class Side:
    """A server of a version, and the tools in the folder of its program."""

    def __init__(self, kind, version):
        self.server = Server(kind, flags=["--unsafe-no-fsync", "--bcrypt-cost=4"], name=f"{kind}-{version}")
        self.server.version = version
        self.server.start()
        self.folder = tempfile.mkdtemp(dir=work_directory())
        self.environment = {
            "PATH": f"{os.path.dirname(PROGRAMS[kind])}:{os.environ['PATH']}", "LC_ALL": "C.UTF-8", "AT": self.server.address,
            "ETCDCTL_ENDPOINTS": self.server.address, "ETCDCTL_COMMAND_TIMEOUT": "60s", "ETCDCTL_DIAL_TIMEOUT": "60s"}

    def run(self, line):
        """The output, the errors, and the exit status."""
        done = subprocess.run(["bash", "-c", WORDS + line], cwd=self.folder, env=self.environment, stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, timeout=120)
        return done.stdout, done.stderr, done.returncode

    def masked(self, line):
        output, errors, status = self.run(line)
        text = output + differences.only_errors(errors)
        for pattern, replacement in MASKS:
            text = re.sub(pattern, replacement, text)
        return "".join(f"{row}\n" for row in text.splitlines() if row) + (f"[exit {status}]\n" if status else "")

    def tool_names(self, command):
        """A command, its flags, and the same for all commands below it."""
        text = self.run(f"{command} --help" + ("; etcdctl options" if command == "etcdctl" else ""))
        listed = "".join(re.findall(r"(?im)^[\w -]*commands:?\n((?:[ \t].*\n)+)", text[0]))
        below = set(re.findall(r"(?m)^\s+([a-z][a-z-]+)\s", listed)) - {"help", "completion"}
        own = re.split(r"(?i)global (?:options|flags):", text[0] + text[1])[0]
        flags = set(re.findall(r"(?m)^\s+(?:-\w, )?(--[a-z][a-z0-9-]*)", own)) - {"--help"}
        return {command, *(f"{command} {flag}" for flag in flags)}.union(*(self.tool_names(f"{command} {name}") for name in below))

    def names(self):
        """The flags of all programs, those of the server with their defaults; and the metrics with their types."""
        found = self.tool_names("etcdctl") | self.tool_names("etcdutl") | self.tool_names("etcd grpc-proxy start")
        for name, default in re.findall(r"(?m)^ +--([a-z0-9-]+)(?: '(.*?)')?", "".join(self.run("etcd --help")[:2])):
            default = re.sub(r"(?<=[hm])(0m)?0s$|^0s$", "", default.replace("math.MaxUint32", "4294967295"))
            found |= {f"etcd --{name}"} | ({f"etcd --{name}={default}"} if default and name not in OWN_DEFAULTS else set())
        types = re.findall(r"(?m)^# TYPE (.*)", self.run("curl -s $AT/metrics")[0])
        return found | {f"metric {name}" for name in types if not name.startswith(tuple(differences.ABSENT_METRICS))}


def observe(kind, version):
    side = Side(kind, version)
    lines = [line.text for line in script("newer_releases/commands.txt") if version == "3.7" or not line.text.endswith("# 3.7")]
    names = side.names()
    outputs = [f"$ {line}\n{side.masked(line)}" for line in lines]
    side.server.kill()
    return outputs, names


def record(version):
    outputs, names = observe(version, version)
    (FOLDER / f"{version}-outputs.txt").write_text("".join(outputs))
    (FOLDER / f"{version}-names.txt").write_text("".join(f"{name}\n" for name in sorted(names)))


def compare(version):
    outputs, names = observe("ours", version)
    recorded = re.split(r"(?m)^(?=\$ )", (FOLDER / f"{version}-outputs.txt").read_text())[1:]
    results.check(len(outputs) == len(recorded), f"{version}: the recording has all commands")
    for ours, theirs in zip(outputs, recorded):
        results.check(ours == theirs, f"{version}: etcd has printed\n{theirs}", f"but ours prints\n{ours}", quiet=True)
    missing = set((FOLDER / f"{version}-names.txt").read_text().splitlines()) - names
    results.check(not missing, f"{version}: no flag, default or metric is missing", "\n".join(sorted(missing)))


def mixed_and_removed():
    """The lowest version decides about the columns, and a removed command names its replacement."""
    old, new = Side("ours", "3.5"), Side("ours", "3.7")
    new.run("await sh -c 'curl -s $AT/version | grep storage.:.3'")
    for command, few, many in ("status", 10, 16), ("hashkv", 2, 3):
        for sides, wanted in ([old], few), ([new], many), ([new, old], few), ([old, new], few):
            output = new.run(f"etcdctl endpoint {command} --endpoints={','.join(side.server.address for side in sides)}")[0]
            columns = [row.count(",") + 1 for row in output.splitlines()]
            results.check(columns == [wanted] * len(sides), f"endpoint {command} should have {wanted} columns", output, quiet=True)
    new.run("etcdctl snapshot save a.db")
    for removed, today in [
        ("etcdctl snapshot status a.db", "etcdutl snapshot status"), ("etcdctl snapshot restore a.db --data-dir d", "etcdutl snapshot restore"),
        ("etcdctl defrag --data-dir d", "etcdutl defrag --data-dir"), ("etcdutl backup --data-dir d --backup-dir e", "etcdctl snapshot save"),
        ("etcdutl check v2store --data-dir d", "--v2-deprecation"), ("ETCDCTL_API=2 etcdctl backup --data-dir d --backup-dir f", "snapshot save"),
    ]:
        output, errors, status = new.run(removed)
        warnings = re.findall(r"(?m)^Warning: etcd 3\.6 has removed .*", errors)
        results.check(status == 0 and len(warnings) == 1 and today in warnings[0] and "removed" not in output,
                      f"`{removed}` should work, and name its replacement once", output + errors, quiet=True)
    results.check(new.run("etcdutl snapshot status a.db")[1] == "", "today's command has no warning", quiet=True)
    waits = new.run(f"TIMEFORMAT=%0R; time etcdutl --timeout=1s hashkv {new.server.directory}/member/snap/db")
    results.check(re.search(r"in use(.|\n)*\n[1-9]\d*\n$", waits[1]), "etcdutl --timeout waits for the lock", waits[1], quiet=True)


def learner():
    """Since 3.6, a learner rejects calls with another code. test_reconfiguration.py checks that of 3.5."""
    with set_up(["ours@3.7"], STEADY) as cluster:
        wait_for_version(cluster, "3.7")
        member = cluster.add("ours", learner=True, version="3.7")
        wait_for(member.status, "the learner responds")
        done = subprocess.run([ETCDCTL, f"--endpoints={member.address}", "--command-timeout=60s", "put", "a", "1"], capture_output=True, text=True)
        results.check("code = FailedPrecondition desc = etcdserver: rpc not supported for learner" in done.stderr, "a learner of 3.7", done.stderr)


def local_address():
    """With the gate, a member connects from its advertised address, which this machine does not have."""
    server = Server("ours", name="source", flags=[
        "--feature-gates=SetMemberLocalAddr=true", "--initial-advertise-peer-urls=http://192.0.2.1:2380",
        "--initial-cluster=default=http://192.0.2.1:2380,b=http://127.0.0.1:1"]).spawn()
    wait_for(lambda: "address not available" in server.tail(100), "the attempt to connect from 192.0.2.1")
    server.kill()


def main():
    with ThreadPoolExecutor(2) as pool:
        list(pool.map(record if "--record" in sys.argv else compare, ("3.6", "3.7")))
    if "--record" not in sys.argv:
        for test in (mixed_and_removed, learner, local_address):
            results.run(test)
        results.finish()


if __name__ == "__main__":
    main()
