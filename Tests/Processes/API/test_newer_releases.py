"""test_newer_releases.py: compares our server and tools with recorded output from etcd 3.6 and 3.7.

Debian doesn't package these versions, so the tests don't run them. Instead, newer_releases/ has the output of each line
of commands.txt, and the names of all flags and metrics. To record them again from the binaries in DIR/3.6 and DIR/3.7:

    ETCD_REFRESH=1 ETCD_RELEASES=DIR pytest Tests/Processes/API/test_newer_releases.py
"""

import re
from pathlib import Path

import pytest

from harness.checkers import differences
from harness.clients.shell import LONG_TIMEOUTS, Shell, script
from harness.generated import IS_REFRESHING
from harness.members import STEADY, Cluster, wait_for
from harness.servers import PROGRAMS, Server
from harness.workloads.versions import wait_for_version

FOLDER = Path(__file__).with_name("newer_releases")
#: What differs between two runs, or between the libraries that draw tables: a pattern and its replacement.
MASKS = [
    (r'(?m)^\{"level".*\n', ""),
    (r"(?m)^[-+┌├└][-+─┬┼┴┐┤┘]*\n", ""),
    (r" *[|│] *", "|"),
    (r"took [0-9.]+[mµ]?s", "took DURATION"),
    (r"\b\d+ kB", "SIZE"),
    (r"\d+%", "PERCENT"),
    (r'(?i)("(dbSize|dbSizeInUse|totalSize|Size)" ?: ?)\d+', r"\1SIZE"),
    (r"Member +[0-9a-f]+ added", "Member ID added"),
    (r"127\.0\.0\.1:\d{5}", "ENDPOINT"),
]
#: Flags whose default deliberately differs from etcd's, with the reason.
OWN_DEFAULTS = {"v2-deprecation": "--enable-v2 has to work without a second flag"}


class Side:
    """A server running at a given version, and a shell with the tools that ship next to its binary."""

    def __init__(self, kind, version):
        self.version = version
        self.server = Server(kind, flags=["--unsafe-no-fsync", "--bcrypt-cost=4"], name=f"{kind}-{version}")
        self.server.version = version
        self.server.start()
        programs = [Path(PROGRAMS[kind]).with_name(name) for name in ("etcd", "etcdctl", "etcdutl")]
        self.run = Shell(programs, AT=self.server.address, ETCDCTL_ENDPOINTS=self.server.address, **LONG_TIMEOUTS).run

    def wait_for_storage_version(self):
        self.run("await sh -c 'curl -s $AT/version | grep storage.:.3'")

    def masked(self, line):
        """Runs a command line. Returns its output, errors and exit status, with MASKS applied."""
        output, errors, status = self.run(line)
        text = output + differences.only_errors(errors)
        for pattern, replacement in MASKS:
            text = re.sub(pattern, replacement, text)
        return "".join(f"{row}\n" for row in text.splitlines() if row) + (f"[exit {status}]\n" if status else "")

    def tool_names(self, command):
        """The names of a command, its flags and, recursively, its subcommands and their flags."""
        printed = self.run(f"{command} --help" + ("; etcdctl options" if command == "etcdctl" else ""))
        # Subcommands are the first words of the indented lines under a "Commands:" heading.
        command_sections = "".join(re.findall(r"(?im)^[\w -]*commands:?\n((?:[ \t].*\n)+)", printed[0]))
        subcommands = set(re.findall(r"(?m)^\s+([a-z][a-z-]+)\s", command_sections)) - {"help", "completion"}
        # The command's own flags come before the inherited ones. Search both stdout and stderr.
        own_help = re.split(r"(?i)global (?:options|flags):", printed[0] + printed[1])[0]
        flags = set(re.findall(r"(?m)^\s+(?:-\w, )?(--[a-z][a-z0-9-]*)", own_help)) - {"--help"}
        return {command, *(f"{command} {flag}" for flag in flags)}.union(
            *(self.tool_names(f"{command} {name}") for name in subcommands)
        )

    def names(self):
        """Every binary's flags, the server's flag defaults, and the metrics with their types."""
        names = self.tool_names("etcdctl") | self.tool_names("etcdutl") | self.tool_names("etcd grpc-proxy start")
        # A help line looks like `--name 'default'`. Normalize Go's durations: 2h0m0s is 2h, and 0s is no default.
        for name, default in re.findall(r"(?m)^ +--([a-z0-9-]+)(?: '(.*?)')?", "".join(self.run("etcd --help")[:2])):
            default = re.sub(r"(?<=[hm])(0m)?0s$|^0s$", "", default.replace("math.MaxUint32", "4294967295"))
            names.add(f"etcd --{name}")
            if default and name not in OWN_DEFAULTS:
                names.add(f"etcd --{name}={default}")
        types = re.findall(r"(?m)^# TYPE (.*)", self.run("curl -s $AT/metrics")[0])
        return names | {f"metric {name}" for name in types if not name.startswith(tuple(differences.ABSENT_METRICS))}

    def outputs(self):
        """A transcript of commands.txt. Lines that end in `# 3.7` only run at that version."""
        lines = [
            line.text
            for line in script(FOLDER / "commands.txt")
            if self.version == "3.7" or not line.text.endswith("# 3.7")
        ]
        return "".join(f"$ {line}\n{self.masked(line)}" for line in lines)


@pytest.mark.parametrize("version", ["3.6", "3.7"])
def test_commands_print_what_etcd_has_printed(version):
    recording = FOLDER / f"{version}-outputs.txt"
    if IS_REFRESHING:
        recording.write_text(Side(version, version).outputs())
    assert Side("ours", version).outputs() == recording.read_text()


@pytest.mark.parametrize("version", ["3.6", "3.7"])
def test_no_flag_default_or_metric_is_missing(version):
    recording = FOLDER / f"{version}-names.txt"
    if IS_REFRESHING:
        recording.write_text("".join(f"{name}\n" for name in sorted(Side(version, version).names())))
    assert set(recording.read_text().splitlines()) - Side("ours", version).names() == set()


@pytest.mark.parametrize("command, few, many", [("status", 10, 16), ("hashkv", 2, 3)])
def test_the_endpoint_with_the_lowest_version_decides_about_the_columns(command, few, many):
    old = Side("ours", "3.5")
    new = Side("ours", "3.7")
    new.wait_for_storage_version()
    for sides, columns in ([old], few), ([new], many), ([new, old], few), ([old, new], few):
        endpoints = ",".join(side.server.address for side in sides)
        output = new.run(f"etcdctl endpoint {command} --endpoints={endpoints}").output
        assert [row.count(",") + 1 for row in output.splitlines()] == [columns] * len(sides), output


def test_a_removed_command_works_and_names_its_replacement_once():
    side = Side("ours", "3.7")
    side.wait_for_storage_version()
    side.run("etcdctl snapshot save a.db")
    for removed, replacement in [
        ("etcdctl snapshot status a.db", "etcdutl snapshot status"),
        ("etcdctl snapshot restore a.db --data-dir d", "etcdutl snapshot restore"),
        ("etcdctl defrag --data-dir d", "etcdutl defrag --data-dir"),
        ("etcdutl backup --data-dir d --backup-dir e", "etcdctl snapshot save"),
        ("etcdutl check v2store --data-dir d", "--v2-deprecation"),
        ("ETCDCTL_API=2 etcdctl backup --data-dir d --backup-dir f", "snapshot save"),
    ]:
        output, errors, status = side.run(removed)
        warnings = re.findall(r"(?m)^Warning: etcd 3\.6 has removed .*", errors)
        assert status == 0 and len(warnings) == 1 and replacement in warnings[0] and "removed" not in output, (
            f"{removed}: {output}{errors}"
        )
    assert side.run("etcdutl snapshot status a.db").errors == ""


def test_etcdutl_waits_for_the_lock_until_its_timeout():
    side = Side("ours", "3.7")
    errors = side.run(f"TIMEFORMAT=%0R; time etcdutl --timeout=1s hashkv {side.server.directory}/member/snap/db").errors
    # The last line is the elapsed time in whole seconds, which must be at least 1.
    assert re.search(r"in use(.|\n)*\n[1-9]\d*\n$", errors)


@pytest.mark.etcd_tools
def test_a_learner_rejects_calls_with_the_code_of_3_6():
    """In a 3.7 cluster, etcdctl prints the status code that etcd has used since 3.6."""
    cluster = Cluster(["ours"], STEADY)
    cluster.members[0].version = "3.7"
    wait_for_version(cluster.start(), "3.7")
    learner = cluster.add("ours", learner=True, version="3.7")
    wait_for(learner.status, "a response of the learner")
    errors = Shell(ETCDCTL_ENDPOINTS=learner.address, **LONG_TIMEOUTS).run("etcdctl put a 1").errors
    assert "code = FailedPrecondition desc = etcdserver: rpc not supported for learner" in errors


def test_a_feature_gate_makes_a_member_connect_from_its_advertised_address():
    """The machine does not have this address, so the attempt fails."""
    server = Server(
        "ours",
        name="source",
        flags=[
            "--feature-gates=SetMemberLocalAddr=true",
            "--initial-advertise-peer-urls=http://192.0.2.1:2380",
            "--initial-cluster=default=http://192.0.2.1:2380,b=http://127.0.0.1:1",
        ],
    ).spawn()
    wait_for(lambda: "address not available" in server.tail(100), "the attempt to connect from 192.0.2.1")
