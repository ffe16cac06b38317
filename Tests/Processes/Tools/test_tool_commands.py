"""test_tool_commands.py: our tools match the originals for every command, flag and output format.

We take the commands and flags from the original tools' help, so none can be forgotten, and add arguments that make them
do something. Our tool and the original each have their own etcd server. Before each command, both servers have the same
keys, leases, users and members, and equal revisions and log indexes:

    original tool ---> server 1      output, error, exit status,
                                     new files and all keys         must be equal
    our tool --------> server 2

differences.py lists what may differ, and why. By default each command runs once with each of its own flags, and the
formats take turns. With ETCD_TEST_LONG=1 it runs with every flag in every format: 4760 command lines in half an hour.
"""

import os
import re
import shlex
import shutil
import signal
import subprocess
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor

import grpc
import pytest

from harness.api import METHODS
from harness.checkers import differences
from harness.clients.shell import clean_environment
from harness.idle import wait_idle
from harness.members import PATIENCE
from harness.servers import ETCDCTL, ETCDUTL, IS_LONG, Server, at_end, certificates, free_ports, program, work_directory

pytestmark = [pytest.mark.etcd, pytest.mark.slow]
TOOLS = {"etcdctl": (ETCDCTL, program("etcdctl")), "etcdutl": (ETCDUTL, program("etcdutl"))}
FORMATS = ["simple", "fields", "json", "protobuf", "table"]

# ---- Arguments. `Side.fill` replaces the words in capital letters -------------------------------------------

#: The usual arguments of each command. They refer to the keys, users and lease 7 that `Side.fill` creates.
ARGUMENTS = {
    "alarm disarm": "",
    "alarm list": "",
    "auth disable": "--user=root:r",
    "auth enable": "",
    "auth status": "",
    "backup": "--data-dir=DATA --backup-dir=copy",
    "check datascale": "--prefix=k/",
    "check perf": "--prefix=k/",
    "compaction": "REVISION",
    "defrag": "",
    "del": "k/1",
    "elect": "e me",
    "endpoint hashkv": "",
    "endpoint health": "",
    "endpoint status": "",
    "get": "k/1",
    "lease grant": "100",
    "lease keep-alive": "7",
    "lease list": "",
    "lease revoke": "7",
    "lease timetolive": "7",
    "lock": "l",
    "make-mirror": "ENDPOINT --prefix=k/ --dest-prefix=copy/",
    "member add": "new --peer-urls=http://127.0.0.1:PORT --learner",
    "member list": "",
    "member promote": "LEARNER",
    "member remove": "LEARNER",
    "member update": "LEARNER --peer-urls=http://127.0.0.1:3",
    "move-leader": "LEADER",
    "put": "k/1 new",
    "role add": "new",
    "role delete": "web",
    "role get": "web",
    "role grant-permission": "web readwrite k/3",
    "role list": "",
    "role revoke-permission": "web k/1",
    "snapshot restore": "SAVED --data-dir=restored",
    "snapshot save": "new.db",
    "snapshot status": "SAVED",
    "txn": "",
    "user add": "new:p",
    "user delete": "ann",
    "user get": "ann",
    "user grant-role": "bob web",
    "user list": "",
    "user passwd": "ann --interactive=false",
    "user revoke-role": "ann web",
    "version": "",
    "watch": "k/1 --rev=REVISION -- false",
}
#: Complete arguments for the flags that don't work with their command's usual ARGUMENTS.
ARGUMENT_OVERRIDES = {
    "backup --wal-dir": "--data-dir=DATA --wal-dir=DATA/member/wal --backup-dir=copy",
    "check datascale --load": "--load=zz",
    "check datascale --prefix": "--prefix=k/",
    "check perf --load": "--load=zz",
    "check perf --prefix": "--prefix=k/",
    "defrag --data-dir": "--data-dir=DATA",
    "del --prefix": "k/ --prefix",
    "elect --listen": "e --listen",
    "etcdutl defrag": "--data-dir=DATA",
    "etcdutl defrag --data-dir": "--data-dir=DATA",
    "get --prefix": "k/ --prefix",
    "make-mirror --dest-prefix": "ENDPOINT --prefix=k/ --dest-prefix=other/",
    "make-mirror --no-dest-prefix": "ENDPOINT --prefix=k/ --no-dest-prefix",
    "make-mirror --prefix": "ENDPOINT --prefix=k/2 --dest-prefix=copy/",
    "put --ignore-value": "k/1 --ignore-value",
    "role revoke-permission --from-key": "web z --from-key",
    "role revoke-permission --prefix": "web p/ --prefix",
    "user add --interactive": "new --interactive=false",
    "user add --new-user-password": "new --new-user-password=p",
    "user add --no-password": "new --no-password",
    "watch --interactive": "--interactive",
    "watch --prefix": "k/ --prefix --rev=REVISION -- false",
    "watch --prev-kv": "k/1 --prev-kv --rev=REVISION -- false",
    "watch --progress-notify": "k/1 --progress-notify --rev=REVISION -- false",
}
#: The values of flags. Other flags need none.
FLAG_VALUES = {
    "backup-dir": "--backup-dir=other",
    "backup-wal-dir": "--backup-wal-dir=log",
    "bump-revision": "--bump-revision=100 --mark-compacted",
    "cacert": "--cacert=ca.pem --endpoints=SECURE",
    "cert": "--cacert=ca.pem --cert=alice.pem --key=alice.key --endpoints=SECURE",
    "command-timeout": "--command-timeout=20s",
    "consistency": "--consistency=s",
    "data-dir": "--data-dir=DATA",
    "dest-cacert": "--dest-cacert=ca.pem",
    "dest-cert": "--dest-cert=alice.pem",
    "dest-insecure-transport": "--dest-insecure-transport=false",
    "dest-key": "--dest-key=alice.key",
    "dest-password": "--dest-user=root --dest-password=r",
    "dest-user": "--dest-user=root:r",
    "dial-timeout": "--dial-timeout=20s",
    "discovery-srv": "--discovery-srv=none.invalid",
    "discovery-srv-name": "--discovery-srv-name=none",
    "endpoints": "--endpoints=ENDPOINT,ENDPOINT",
    "initial-advertise-peer-urls": "--initial-advertise-peer-urls=http://localhost:2380",
    "initial-cluster": "--initial-cluster=default=http://localhost:2380,m=http://localhost:1",
    "initial-cluster-token": "--initial-cluster-token=t",
    "initial-memory-map-size": "--initial-memory-map-size=10000000",
    "insecure-discovery": "--insecure-discovery=false",
    "insecure-skip-tls-verify": "--insecure-skip-tls-verify --insecure-transport=false --endpoints=SECURE",
    "insecure-transport": "--insecure-transport=false --cacert=ca.pem --endpoints=SECURE",
    "interactive": "--interactive=false",
    "keepalive-time": "--keepalive-time=20s",
    "keepalive-timeout": "--keepalive-timeout=20s",
    "key": "--key=alice.key",
    "lease": "--lease=7",
    "limit": "--limit=1",
    "name": "--name=m --initial-cluster=m=http://localhost:2380",
    "order": "--order=DESCEND",
    "password": "--user=root --password=r",
    "peer-urls": "--peer-urls=http://127.0.0.1:4,http://127.0.0.1:PORT",
    "rev": "--rev=REVISION",
    "sort-by": "--sort-by=MODIFY",
    "mark-compacted": "--mark-compacted --bump-revision=100",
    "ttl": "--ttl=5",
    "user": "--user=root:r",
    "wal-dir": "--wal-dir=log",
}
#: Standard input for the commands that read it.
INPUT = {
    "txn": 'value("k/1") = "b"\n\nput k/1 c --prev-kv\nget k/ --prefix\ndel k/2 --prev-kv\n\nget k/1\n\n',
    "user add --interactive": "p\n",
    "user passwd": "new\n",
    "watch --interactive": "watch k/1 --rev=REVISION -- false\n",
}
#: These commands run until they are interrupted.
ENDLESS = {"elect", "lock", "make-mirror", "lease keep-alive", "watch --interactive"}


# ---- The command lines ----------------------------------------------------------------------------------------


class Case:
    """A command with a flag and an output format."""

    def __init__(self, tool, command, flag, form, port, has_long_timeouts):
        self.tool = tool
        self.command = command
        self.form = form
        # Use the most specific override. Without one, combine the flag with the command's usual arguments.
        name = f"{command} --{flag}" if flag else command
        words = ARGUMENT_OVERRIDES.get(f"{tool} {name}", ARGUMENT_OVERRIDES.get(name))
        if words is None:
            words = f"{FLAG_VALUES.get(flag, '--' + flag) if flag else ''} {ARGUMENTS[command]}"
        self.words = f"{command} -w {form} {words.strip()}".replace("PORT", str(port)).strip()
        self.input = INPUT.get(name, INPUT.get(command, ""))
        self.is_endless = bool({command, name} & ENDLESS) and flag != "once"
        #: Longer timeouts for a busy machine. They're optional because some global flags make a command time out.
        self.limits = "--command-timeout=60s --dial-timeout=60s" if has_long_timeouts else ""
        #: What the command needs besides the usual data.
        self.needs = [
            need
            for need, word in (("learner", "LEARNER"), ("alarm", "alarm"), ("login", "--user="))
            if word in self.words
        ]

    def __str__(self):
        return f"{self.tool} {self.words}"


def section(title, pattern, text):
    """Returns the pattern's matches in the help section with this title."""
    match = re.search(rf"^(?:{title}):\n(.*?)(?:\n\n|\Z)", text, re.MULTILINE | re.DOTALL)
    return re.findall(rf"^\s+{pattern}", match.group(1), re.MULTILINE) if match else []


def commands(original, path=""):
    """Yields each command with its own flags and the global ones, descending into command groups. Skips `completion`,
    because each tool prints a different script."""
    text = subprocess.run(
        [original, *path.split(), "--help"], capture_output=True, text=True, env=clean_environment()
    ).stdout
    subcommands = section("COMMANDS|Available Commands", r"([a-z-]+(?: [a-z-]+)?)(?:\t|  )", text)
    for name in subcommands:
        if name.split()[0] not in ("help", "completion"):
            yield from commands(original, f"{path} {name}".strip())
    if not subcommands:
        own_flags, global_flags = (
            sorted(set(section(title, r"(?:-\w, )?--([a-z0-9-]+)", text)) - {"help", "write-out"})
            for title in ("OPTIONS|Flags", "GLOBAL OPTIONS|Global Flags")
        )
        yield path, own_flags, global_flags


@pytest.fixture(scope="module")
def cases():
    """Every command line to compare. Each gets its own port number, so the peer URLs that it adds are unique."""
    all_cases = []
    for tool, (original, _) in TOOLS.items():
        for command, own_flags, global_flags in commands(original):
            for flag in ["", *own_flags, *(global_flags if IS_LONG else [])]:
                for form in FORMATS if IS_LONG else [FORMATS[len(all_cases) % len(FORMATS)]]:
                    all_cases.append(
                        Case(
                            tool,
                            command,
                            flag,
                            form,
                            port=10_000 + len(all_cases),
                            has_long_timeouts=tool == "etcdctl" and flag not in global_flags,
                        )
                    )
    return all_cases


# ---- Running them ---------------------------------------------------------------------------------------------


class Side:
    """One side of the comparison: the original tools (`tool_index` 0) or ours (1), with their own etcd server."""

    def __init__(self, tool_index, files):
        self.tool_index = tool_index
        self.files = files
        self.server = Server("real")
        self.secure = f"https://127.0.0.1:{free_ports(1)[0]}"
        self.server.flags = [
            "--unsafe-no-fsync",
            "--bcrypt-cost=4",
            f"--cert-file={files['keys']}/server.pem",
            f"--key-file={files['keys']}/server.key",
            f"--listen-client-urls=http://{self.server.address},{self.secure}",
            f"--advertise-client-urls=http://{self.server.address}",
        ]
        self.channel = self.server.start().channel()
        at_end(self.channel.close)
        self.token = ""
        self.needs = None
        self.id = self.ask("Status").header.member_id

    def ask(self, call, /, **fields):
        """Returns the response to a call, or an empty response if it fails."""
        method = METHODS[call]
        try:
            reply = self.channel.unary_unary(method.path)(
                method.request(**fields).SerializeToString(),
                timeout=30,
                metadata=[("token", self.token)] if self.token else None,
            )
            return method.response.FromString(reply)
        except grpc.RpcError:
            return method.response()

    def log_in(self):
        """Requests a token. It remains empty if the server does not need one."""
        self.token = ""
        self.token = self.ask("Authenticate", name="root", password="r").token

    def clear(self):
        """Removes everything that an earlier command may have left."""
        self.log_in()
        if self.token:
            self.ask("AuthDisable")
            self.token = ""
        for alarm in self.ask("Alarm").alarms:
            self.ask("Alarm", action="DEACTIVATE", memberID=alarm.memberID, alarm=alarm.alarm)
        for member in self.ask("MemberList").members:
            if member.ID != self.id:
                self.ask("MemberRemove", ID=member.ID)
        for lease in self.ask("LeaseLeases").leases:
            self.ask("LeaseRevoke", ID=lease.ID)
        for user in self.ask("UserList").users:
            self.ask("UserDelete", name=user)
        for role in self.ask("RoleList").roles:
            self.ask("RoleDelete", role=role)
        self.ask("DeleteRange", key=b"\0", range_end=b"\0")
        # The user and the key named "level" exist only for `counters` to write to.
        self.ask("UserAdd", name="level", password="l")

    def counters(self):
        """Returns the revision, the auth revision and the Raft index, each with a write that increments it."""
        status = self.ask("Status")
        return [
            (status.header.revision, lambda: self.ask("Put", key=b"level")),
            (self.ask("AuthStatus").authRevision, lambda: self.ask("UserChangePassword", name="level", password="l")),
            # There's no such lease, so this adds a log entry and changes nothing else.
            (status.raftIndex, lambda: self.ask("LeaseRevoke", ID=1)),
        ]

    def fill(self, needs):
        """Creates the data on which the commands work, plus the extras in `needs`: a learner, an alarm or auth."""
        self.ask("UserDelete", name="level")
        self.ask("Put", key=b"level")
        revision = self.ask("DeleteRange", key=b"level").header.revision
        self.ask("Compact", revision=revision, physical=True)  # Hashes include the history.
        self.ask("RoleAdd", name="web")
        for key, end in ((b"k/1", b""), (b"p/", b"p0"), (b"z", b"\0")):
            self.ask("RoleGrantPermission", name="web", perm={"permType": "READWRITE", "key": key, "range_end": end})
        for user, password, role in (("root", "r", "root"), ("ann", "a", "web"), ("bob", "b", "")):
            self.ask("UserAdd", name=user, password=password)
            self.ask("UserGrantRole", user=user, role=role)
        self.ask("LeaseGrant", ID=7, TTL=100_000)
        revision = self.ask("Put", key=b"k/1", value=b"a").header.revision
        self.ask("Put", key=b"k/1", value=b"b")
        self.ask("Put", key=b"k/2", value=b"c", lease=7)

        # Member lists are sorted by ID, and IDs are unpredictable. To get the same order on both sides, retry with
        # different peer URLs until the learner sorts last.
        learner = 0
        while "learner" in needs and learner < self.id:
            self.ask("MemberRemove", ID=learner)
            url = f"http://127.0.0.1:{time.monotonic_ns() % 50_000 + 1}"
            learner = self.ask("MemberAdd", peerURLs=[url], isLearner=True).member.ID
        if "alarm" in needs:
            self.ask("Alarm", action="ACTIVATE", memberID=5, alarm="NOSPACE")
        if "login" in needs:
            self.ask("AuthEnable")
            self.log_in()

        # The values of the placeholders in the arguments.
        self.words = {
            "REVISION": str(revision),
            "LEARNER": f"{learner:x}",
            "MEMBER": str(learner),
            "LEADER": f"{self.id:x}",
            "ENDPOINT": self.server.address,
            "SECURE": self.secure,
            "DATA": "data",
            "SAVED": self.files["saved"],
        }
        # These let `prepare` see whether the data is still untouched.
        self.needs = needs
        self.filled = self.log_index()

    def log_index(self):
        """Returns the Raft index, which every write increases and reads don't."""
        return self.ask("Status").raftIndex

    def run(self, case):
        """Runs a command in a new directory. Returns everything that must be equal."""
        directory = tempfile.mkdtemp(dir=work_directory())
        for name in ("ca.pem", "alice.pem", "alice.key"):
            shutil.copy(f"{self.files['keys']}/{name}", directory)
        if "DATA" in case.words:
            subprocess.run(["cp", "-r", "--sparse=always", self.files["data"], f"{directory}/data"], check=True)

        # Fill in the placeholders in the arguments and the input.
        line, stdin_text = (
            re.sub("|".join(self.words), lambda found: self.words[found.group()], part)
            for part in (case.words, case.input)
        )
        if case.tool == "etcdctl" and "--endpoints" not in line:
            line = f"--endpoints={self.server.address} {line}"
        # A shell that starts the tests in the background ignores SIGINT, and the tool would inherit that.
        words = [
            "env",
            "--default-signal=INT",
            TOOLS[case.tool][self.tool_index],
            *shlex.split(f"{case.limits} {line}"),
        ]
        process = subprocess.Popen(
            words,
            cwd=directory,
            env=clean_environment(),
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
        )
        if case.is_endless:
            # Interrupt the command once it and the server have been idle for 0.7 seconds.
            process.stdin.write(stdin_text.encode())
            process.stdin.flush()
            wait_idle(0.7, process.pid, self.server.pid, until=lambda: process.poll() is not None)
            process.send_signal(signal.SIGINT)
        try:
            out, err = process.communicate(None if case.is_endless else stdin_text.encode(), timeout=100)
        except subprocess.TimeoutExpired:
            process.kill()
            out, err = process.communicate()

        # Collect the command's effects: its files, its output and the server's keys.
        files = sorted(
            os.path.relpath(os.path.join(parent, name), directory)
            for parent, _, names in os.walk(directory)
            for name in names
        )
        shutil.rmtree(directory)
        out, err = (self.mask(case, part.decode("latin-1")) for part in (out, err))
        if case.command.startswith("auth"):
            self.log_in()
        reply = self.ask("Range", key=b"\0", range_end=b"\0")
        keys = [(differences.mask_output(str(case), pair.key.decode()), pair.value, pair.version) for pair in reply.kvs]
        # The original copies each key in a transaction of its own.
        revision = None if case.command == "make-mirror" else reply.header.revision
        return {
            "output": out,
            "error": differences.only_errors(err),
            "exit status": process.returncode,
            "files": files,
            "keys": keys,
            "revision": revision,
        }

    def mask(self, case, text):
        """Replaces this side's addresses and learner ID (0 if it has none), and whatever varies between runs."""
        for word in ("SECURE", "ENDPOINT", "LEARNER", "MEMBER"):
            if self.words[word] != "0":
                text = text.replace(self.words[word], word)
        return differences.mask_output(str(case), text)


def prepare(sides, needs):
    """Creates the same data on both servers, unless they still have it."""
    if [side.needs for side in sides] == [needs, needs] and all(side.log_index() == side.filled for side in sides):
        return
    for side in sides:
        side.clear()

    # The three counters appear in the output, so advance each one on the side that lags. The Raft index comes last,
    # because advancing the others changes it.
    for index in range(3):
        numbers = [side.counters()[index] for side in sides]
        for number, add_one in numbers:
            for _ in range(max(other for other, _ in numbers) - number):
                add_one()
    for side in sides:
        side.fill(needs)


def run_both(case, sides):
    """Runs a case on both sides, and returns the two outcomes.

    A new member's ID is a hash of the current second, and affects the order and length of the output. So we retry
    `member add` until both tools have run it in the same second.
    """
    deadline = time.monotonic() + PATIENCE
    while True:
        prepare(sides, case.needs)
        if case.command == "member add":
            # Start just after the next full second.
            time.sleep(1.01 - time.time() % 1)
        with ThreadPoolExecutor(2) as pool:
            outcomes = list(pool.map(lambda side: side.run(case), sides))
        if case.command != "member add" or time.monotonic() > deadline:
            return outcomes
        first, second = ([member.ID for member in side.ask("MemberList").members] for side in sides)
        if first == second or len(first) != len(second):
            return outcomes


@pytest.fixture(scope="module")
def sides():
    """Both sides share certificates, a saved snapshot and a stopped member's data directory."""
    server = Server("real").start()
    files = {"keys": certificates(), "saved": os.path.join(work_directory(), "saved.db"), "data": server.directory}
    for words in (["put", "color", "blue"], ["put", "color", "green"], ["snapshot", "save", files["saved"]]):
        subprocess.run(
            [ETCDCTL, f"--endpoints={server.address}", *words], env=clean_environment(), check=True, capture_output=True
        )
    server.stop()
    return [Side(tool_index, files) for tool_index in (0, 1)]


def test_the_table_has_exactly_the_commands_of_the_original_tools(cases):
    assert {case.command for case in cases} == set(ARGUMENTS)


@pytest.mark.parametrize("command", ARGUMENTS, ids=lambda command: command.replace(" ", "_"))
def test_a_command_has_the_same_effect_and_output_as_the_original(cases, sides, command):
    mismatches = []
    for case in (case for case in cases if case.command == command):
        original, ours = run_both(case, sides)
        if not differences.is_deliberate(
            str(case), ours["output"] + ours["error"], worked=original["exit status"] == 0
        ):
            mismatches += [
                f"{case}: {part}\n   original {original[part]!r:.600}\n   ours     {ours[part]!r:.600}"
                for part in original
                if original[part] != ours[part]
            ]
    assert not mismatches, "\n".join(mismatches)
