"""test_playground.py: drives the program `playground` as users do, and checks the cluster with etcd's etcdctl.

    python3 test_playground.py                     all scenarios
    python3 test_playground.py operating prompt    only these

Some scenarios run single commands from a shell, others type at the prompt in a pseudo-terminal. Each has its own
clusters, so they run at the same time. `PLAYGROUND` names another program than the one in .build/release.
"""
import fcntl
import glob
import http.client
import json
import os
import pty
import re
import select
import signal
import socket
import struct
import subprocess
import sys
import termios
import time

from harness import results
from harness.results import expect
from harness.servers import CHECKOUT, SANITIZE, work_directory

PROGRAM = os.environ.get("PLAYGROUND") or os.path.join(CHECKOUT, ".build", SANITIZE, "release", "playground")
PATIENCE = 60 * int(os.environ.get("ETCD_TEST_SLOWER", "1"))


def wait_for(condition, what, seconds=PATIENCE):
    """Returns the first result of the condition that is true."""
    deadline = time.monotonic() + seconds
    while not (result := condition()):
        assert time.monotonic() < deadline, f"not within {seconds} s: {what}"
        time.sleep(0.05)
    return result


class Desk:
    """A directory of clusters, and commands for them."""

    def __init__(self, name):
        self.directory = os.path.join(work_directory(), name)
        self.environment = {**os.environ, "PLAYGROUND_DIR": self.directory, "TERM": "xterm", "ETCDCTL_API": "3"}

    def run(self, command, status=0, script=None):
        """Runs `playground` with these arguments, and returns what it prints."""
        result = subprocess.run([PROGRAM, *command.split()], env=self.environment, capture_output=True, text=True, timeout=3 * PATIENCE,
                                input=script or "", check=False)
        output = result.stdout + result.stderr
        assert result.returncode == status, f"`playground {command}` ended with {result.returncode}:\n{output}"
        return output

    def svg(self, picture):
        self.run(f"draw {picture} {self.directory}.svg")
        with open(self.directory + ".svg", encoding="utf-8") as file:
            return file.read()

    def etcdctl(self, line, command, seconds=PATIENCE):
        """Runs etcdctl with the options of the line that `playground` has printed."""
        options = re.search(r"etcdctl (--endpoints=\S+(?: --cacert=\S+)?)", line).group(1).split()
        result = subprocess.run(["etcdctl", *options, f"--command-timeout={seconds}s", *command.split()], env=self.environment,
                                capture_output=True, text=True, check=False)
        return result.stdout + (result.stderr if result.returncode else "")

    def processes(self, member=""):
        """The process IDs of the members."""
        found = []
        for name in os.listdir("/proc"):
            try:
                with open(f"/proc/{name}/cmdline", encoding="utf-8") as file:
                    command = file.read().split("\0")
            except (OSError, UnicodeDecodeError):
                continue
            if "--data-dir" in command and command[command.index("--data-dir") + 1].startswith(self.directory):
                if member in ("", command[command.index("--name") + 1]):
                    found.append(int(name))
        return found

    def is_clean(self):
        return not self.processes() and not [name for name in os.listdir(self.directory) if not name.startswith(".")]


class Terminal:
    """`playground` in a pseudo-terminal of 80 columns."""

    def __init__(self, desk, arguments=""):
        self.output = ""
        self.descriptor, other = pty.openpty()
        fcntl.ioctl(other, termios.TIOCSWINSZ, struct.pack("4H", 40, 80, 0, 0))
        # `setsid -c` connects the program with the terminal, so that Ctrl-C reaches it.
        self.process = subprocess.Popen(["setsid", "-c", PROGRAM, *arguments.split()], env=desk.environment, stdin=other, stdout=other,
                                        stderr=other)
        os.close(other)

    def read(self, seconds=0.05):
        while select.select([self.descriptor], [], [], seconds)[0]:
            try:
                self.output += os.read(self.descriptor, 65536).decode("utf-8", "replace")
            except OSError:
                return

    def expect(self, *texts):
        """Waits until the program prints these texts, in any order, after what was expected before."""
        def find():
            self.read()
            return all(text in self.output for text in texts)
        try:
            wait_for(find, " and ".join(f"`{text}`" for text in texts))
        except AssertionError as error:
            # The live table is drawn between saving and restoring the cursor, and would hide everything else.
            printed = re.sub(r"(?s)\x1b7.*?\x1b8", "", self.output)
            raise AssertionError(f"{error}; the last output is {printed[-600:]!r}") from error
        self.output = self.output[max(self.output.index(text) + len(text) for text in texts):]

    def type(self, text):
        os.write(self.descriptor, text.encode())

    def wait(self):
        """The exit code, or the number of the signal with a minus sign."""
        def ended():
            self.read(0.01)
            return self.process.poll() is not None
        wait_for(ended, "the end of the program")
        return self.process.returncode


def seconds(text):
    """Converts a duration such as `954.2 ms`."""
    number, unit = text.split()
    return float(number) / {"s": 1, "ms": 1e3, "µs": 1e6}[unit]


def leader(desk, line):
    """The port of the leader, according to etcdctl."""
    def find():
        rows = [row for row in desk.etcdctl(line, "endpoint status", seconds=5).splitlines() if ", true, " in row]
        return len(rows) == 1 and int(re.search(r":(\d+),", rows[0]).group(1))
    return wait_for(find, "a leader")


# ---- Scenarios

def page():
    """The tutorial lists all commands as `help` does, each command has its example, and those to try out work."""
    with open(os.path.join(CHECKOUT, "Tutorials", "playground.md"), encoding="utf-8") as file:
        text = file.read()
    desk = Desk("page")
    commands = desk.run("help").split("\n\n")[-1]
    wanted = "".join(f"    {line}\n" for line in commands.splitlines())
    assert text.endswith(f"## All commands\n\n{wanted}"), f"Tutorials/raft/playground.md should end with this list:\n{wanted}"
    for line in commands.splitlines():
        if line.startswith("  "):
            assert "example: " in desk.run(f"help {line.split()[0]}"), f"`help` about{line}"
    # The commands of the page can be pasted, with their comments.
    pasted = text[text.index("    put color blue "):text.index("Now lose the majority")]
    assert "confirmed writes are there" in desk.run("", script=pasted), "the commands of the page should work"


def operating():
    """Commands from the shell: a cluster in the background, its members, a crash, a restart with the same data and ports."""
    desk = Desk("operating")
    begin = time.monotonic()
    line = desk.run("start --tag class")
    duration = time.monotonic() - begin
    assert len(desk.processes()) == 3, "`start` should leave three processes"
    assert "revision 2" in desk.run("put color light blue"), "`put` should print the revision"
    assert desk.etcdctl(line, "get color") == "color\nlight blue\n", "etcdctl should read what `put` has written"
    printed = re.search(r"From another terminal:\n(.*)", line).group(1)
    output = subprocess.run(["/bin/bash", "-c", printed], env={**desk.environment, "PATH": "/none"}, capture_output=True, text=True, check=False).stdout
    assert output == "color\nlight blue\n", f"the printed command should work without our programs in the PATH: {printed}"
    desk.etcdctl(line, "put shape round")
    assert "shape = round" in desk.run("get sh*"), "`get` should read what etcdctl has written"

    before, processes = leader(desk, line), desk.processes()
    assert "was killed" in desk.run("kill leader"), "`kill`"
    assert len(desk.processes()) == 2, "`kill` should end one process"
    assert "stopped" in desk.run("status"), "`status` should show the killed member"
    assert leader(desk, line) != before, "another member should lead after the crash"
    desk.run("start")
    assert len(set(desk.processes()) & set(processes)) == 2, "`start` should start only the missing member"
    processes = desk.processes()
    assert "All members are running" in desk.run("start --tag class"), "a second `start` should change nothing"
    assert desk.processes() == processes, "a second `start` should keep the processes"
    assert "--members is for new ones" in desk.run("start --tag class --members 5", status=1), "options of an existing cluster"
    desk.run("put flag -- --verbose")
    assert "flag = --verbose" in desk.run("get flag"), "a value that looks like an option"
    for command in ("status", "draw replication"):
        assert max(map(len, desk.run(command).splitlines())) <= 80, f"`{command}` should fit into 80 columns"

    target = next(port for port in (1, 2, 3) if leader(desk, line) % 100 != port)
    desk.run(f"transfer n{target}")
    assert leader(desk, line) % 100 == target, "`transfer` should change the leader"
    old = desk.processes("n1")
    desk.run("restart n1")
    assert desk.processes("n1") and desk.processes("n1") != old, "`restart` should start a new process"
    desk.run("stop n2")
    assert not desk.processes("n2"), "`stop` should end the member"
    assert "no member `n9`" in desk.run("stop n9", status=1), "an unknown member"

    desk.run("stop")
    assert not desk.processes(), "`stop` should end all members"
    assert desk.run("start").count(f":{before}") > 0, "the ports should stay the same"
    assert "light blue" in desk.etcdctl(line, "get color"), "the data should stay"
    desk.run("clean --tag class")
    assert desk.is_clean(), "`clean` should remove everything"
    return f"three members served after {duration:.1f} s"


def membership():
    """`add` and `remove`, judged by etcdctl; example data; logs; the commands for doing it by hand."""
    desk = Desk("membership")
    line = desk.run("start --tag group --members 1")
    desk.run("data kubernetes")
    assert "/registry/pods/default/web" in desk.etcdctl(line, "get --prefix /registry/pods --keys-only"), "`data kubernetes`"
    desk.run("data config")
    assert "postgres" in desk.run("get /config/shop/*"), "`data config`"
    desk.run("add")
    members = json.loads(desk.etcdctl(line, "member list -w json"))["members"]
    assert [member["name"] for member in members if not member.get("isLearner")] == ["n1", "n2"] or len(members) == 2, \
        f"`add` should add a voter, and there are {members}"
    desk.run("remove n2")
    assert len(json.loads(desk.etcdctl(line, "member list -w json"))["members"]) == 1, "`remove` should remove it"
    assert not desk.processes("n2"), "a removed member should end"
    assert "ready to serve" in desk.run("logs n1"), "`logs` should show the log"
    command = desk.run("commands")
    desk.run("stop")
    # By hand, as `commands` explains.
    lines = command[command.index("/"):].replace("\\\n", " ")
    with subprocess.Popen(lines.split(), stderr=subprocess.DEVNULL) as process:
        wait_for(lambda: "web" in desk.etcdctl(line, "get /registry/configmaps/default/web"), "a member that was started by hand")
        assert "leader" in desk.run("status"), "`status` should see a member that was started by hand"
        assert desk.processes() == [process.pid], "there should be one process"
        desk.run("stop")
    desk.run("clean")


def faults():
    """Cuts, slow disks and pauses: etcdctl must notice them, and `heal` must end them."""
    desk = Desk("faults")
    line = desk.run("start --tag broken --tls")
    for command in ["isolate leader", "pause leader", "hang-disk leader"]:
        before = leader(desk, line)
        desk.run(command)
        others = re.sub(r"(?<==)\S+", lambda urls: ",".join(url for url in urls.group().split(",") if str(before) not in url), line)
        # A leader notices a hanging disk only after a write, and commits for another second. A put at the end of it could fail.
        wait_for(lambda: "OK" in desk.etcdctl(others, "put a b", seconds=2), f"the first put after `{command}`")
        wait_for(lambda: "true, false" in desk.etcdctl(others, "endpoint status", seconds=2), f"a new leader after `{command}`")
        wait_for(lambda: "OK" in desk.etcdctl(others, "put a b", seconds=2), f"a put after `{command}`")
        for number in range(5):
            assert "ok" in desk.run(f"put a {number}") and f"a = {number}" in desk.run("get a"), f"`put` and `get` after `{command}`"
        assert "All faults have ended" in desk.run("heal"), "`heal`"
        wait_for(lambda: desk.etcdctl(line, "endpoint status", seconds=5).count("true, false") == 1, f"one leader after `{command}`")
    follower = next(port for port in (1, 2, 3) if leader(desk, line) % 100 != port)
    desk.run(f"cut n{leader(desk, line) % 100} n{follower}")
    assert "are lost" in desk.run("status"), "`status` should list the faults"
    desk.run("heal")
    assert "are lost" not in desk.run("status"), "`heal` should end them"
    for member in (1, 2, 3):
        desk.run(f"slow-disk n{member} 300")
    begin = time.monotonic()
    assert "OK" in desk.etcdctl(line, "put a c"), "a put with slow disks"
    assert time.monotonic() - begin > 0.3, "a put should take as long as the sync of a majority"
    desk.run("clean")


def lesson():
    """`watch`, `del` and `partition` at the prompt, and what follows a typo."""
    desk = Desk("lesson")
    terminal = Terminal(desk, "--members 5")
    terminal.expect("playground> ")
    for command, *replies in [
        ("watch /pets/*", "Watching /pets/*"), ("put /pets/cat Tom", "watch: /pets/cat = Tom, revision 2"),
        ("partition n1 n2 | n3 n4 n5", "n1 n2 | n3 n4 n5. `heal`"), ("status", "n1: messages to and from n3, n4, n5", "n5: messages to and from n1, n2"),
        ("heal", "All faults"), ("del /pets/*", "1 key deleted", "watch: /pets/cat was deleted"), ("get /pets/cat", "no such key"),
        ("partition n1|n1", "only one group"), ("partition n4", "n4 | n1 n2 n3 n5"), ("watch stop", "All watches have ended"),
        ("stauts", "did you mean `status`?"), ("draw elction", "did you mean `election`?"), ("kill leeder", "did you mean `leader`?"),
    ]:
        terminal.type(command + "\r")
        terminal.expect(*replies)
        if command == "heal":
            wait_for(lambda: desk.run("status").count(" ok ") == 5, "five healthy members")
    terminal.type("exit\r")
    assert terminal.wait() == 0 and desk.is_clean(), "`exit` should end the watch and the cluster"


def small():
    """An idle cluster takes little space: --wal-file-bytes keeps its logs small, and --trace-thin-idle its old traces."""
    desk = Desk("small")
    port = re.search(r"127.0.0.1:(\d+)", desk.run("start --tag small"))[1]
    paths = [os.path.join(folder, name) for folder, _, names in os.walk(desk.directory) for name in names]
    size = sum(os.stat(path).st_blocks * 512 for path in paths if not path.endswith(".ndjson"))
    assert size < 10e6, f"without traces, the cluster takes {size} bytes"
    desk.run("put color blue")
    # Ten minutes of heartbeats would take too long. Requests for the status are routine, too.
    connection = http.client.HTTPConnection("127.0.0.1", int(port), timeout=PATIENCE)

    def fill():
        for _ in range(500):
            connection.request("POST", "/v3/maintenance/status", "{}")
            connection.getresponse().read()
        return glob.glob(f"{desk.directory}/small/trace/*-000001-000004.ndjson")
    newest = wait_for(fill, "four files of a trace", 3 * PATIENCE)[0]
    first = os.path.getsize(newest.replace("-000004.ndjson", "-000001.ndjson"))
    assert first < 1e6, f"the first file of 2 MB should be thin, but has {first} bytes"
    assert "color = blue" in desk.run("draw write color"), "the write should still be drawn"
    report = f"{size / 1e6:.1f} MB without traces; the first file has {first} bytes"
    desk.run("clean")
    return report


def election():
    """A leader is killed under load: no write is lost, and the pictures show the same election that the client has noticed."""
    desk = Desk("election")
    output = desk.run("--tls", script="load\nkill leader\nput after 1\nstart\nload stop\ndraw election\ndraw write\ndraw read\ndraw mvcc\n"
                      "draw timeline\ndraw replication\ndraw election " + desk.directory + ".svg\n")
    assert "confirmed writes are there" in output, f"the load should find all its writes:\n{output[:3000]}"
    pause = seconds(re.search(r"without a confirmed write was (.*)\.\n", output).group(1))
    drawn = seconds(re.search(r"first write after (.*)\n", output).group(1))
    assert abs(pause - drawn) < 0.05 or not results.JUDGES_TIMES, f"clients could not write for {pause} s, and the picture says {drawn} s"
    picture = output[output.index("> draw election"):output.index("> draw write")]
    # A split vote, or an earlier election, changes the numbers of the terms.
    for text in ["led term", "leads term", "crash", "Votes for", "votes for itself"]:
        assert text in picture, f"the picture of the election should contain `{text}`:\n{picture}"
    with open(desk.directory + ".svg", encoding="utf-8") as file:
        assert "crash" in file.read(), "the SVG picture should show the crash"
    assert desk.is_clean(), "the data should be removed at the end"
    return f"no write for {pause} s, and {drawn} s in the picture"


def busy():
    """Five members under load: the pictures show what is recorded, the repair of a log, and a key among those of the load."""
    desk = Desk("busy")
    desk.run("start --tag loaded --members 5")
    with subprocess.Popen([PROGRAM, "load", "--tag", "loaded"], env=desk.environment, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL) as load:
        try:
            desk.run("put color blue")
            time.sleep(2)
            assert "color = blue" in desk.run("draw write color"), "the write of one key should be found"
            keys = desk.run("draw mvcc")
            assert "color" in keys and "load/" not in keys, f"the keys of the load should be left out:\n{keys}"
            old = re.match(r"\w+", desk.run("isolate leader"))[0]
            wait_for(lambda: "leads term" in (picture := desk.run("draw election")) and f"{old} led term" in picture, "another leader")
            time.sleep(2)
            desk.run("heal")
            repair = wait_for(lambda: re.search(r"the log of n\d (differs|lacks).*?\n *v\n", desk.run("draw replication"), re.S), "the repair")[0]
            rows = re.findall(r"^   n\d .* t\d+ *(.*)", repair, re.M)
            assert len(rows) == 5 and all(re.match(r"[\[(x]\d", row) for row in rows), f"each member should have entries:\n{repair}"
            for _ in range(5):
                picture = desk.run("draw write")
                holders = re.search(r"durable on (.*?)</", desk.svg("write"))
                assert "✕" not in picture and (not holders or holders[1].count("+") >= 2), f"nothing is lost, and a majority commits:\n{picture}"
            paused = re.match(r"\w+", desk.run("pause follower"))[0]
            time.sleep(3)
            wait_for(lambda: f"{paused} (paused)" in desk.run("draw read"), "a member whose pause began before the picture")
        finally:
            load.kill()
    desk.run("clean")


def slow_motion():
    """With --slow-motion, an election takes so long that people can watch it."""
    desk = Desk("slow")
    desk.run("start --tag slow --slow-motion")
    desk.run("kill leader")
    desk.run("put color blue")
    duration = seconds(re.search(r"leads term \d+ after (\S+ \w+)", desk.run("draw election")).group(1))
    assert duration > 4, f"the election took only {duration} s"
    desk.run("clean")
    return f"an election took {duration} s"


def prompt():
    """The prompt: Tab, history, the live table, two clusters at once, Ctrl-C."""
    desk = Desk("prompt")
    one, two = Terminal(desk), Terminal(desk, "--members 1")
    for terminal in (one, two):
        terminal.expect("playground> ")
    assert len(desk.processes()) == 4, "two clusters should run at the same time"
    one.type("put color blue\r")
    one.expect("ok, revision 2")
    two.type("get color\r")
    two.expect("no such key")
    one.type("\x1b[A\x7f\x7f\x7f\x7fred\r")
    one.expect("color red")
    one.expect("ok, revision 3")
    one.type("tra\t\tle")
    one.expect("leader")
    one.type("\x03")
    one.type("ki\tn2\r")
    # The live table may show the crash first.
    one.expect("n2 was killed", "n2      -", "stopped")
    two.type("\x03")
    two.expect("`exit` ends the cluster")
    two.type("exit\r")
    assert two.wait() == 0, "`exit` should end the prompt"
    assert len(desk.processes()) == 2, "its member should end with it"
    one.type("load 100\r")
    one.expect("second 1")
    one.type("\x03")
    one.expect("confirmed writes are there")
    one.type("exit\r")
    assert one.wait() == 0, "`exit` should end the prompt"
    assert desk.is_clean(), "nothing should be left"


#: What to type at the prompt, and a text that the program must then print. etcdctl judges the results below.
TYPED = [
    ("status", "leader"), ("put color blue", "ok, revision 2"), ("get color", "color = blue"), ("data config", "keys were written"),
    ("watch pet", "Watching pet"), ("put pet Tom", "watch: pet = Tom"), ("del pet", "1 key deleted"), ("watch stop", "All watches have ended"),
    ("load 1", "confirmed writes are there"), ("load -1", "is not a number of seconds"),
    ("kubectl get pods", "`playground --kubernetes` starts it"), ("logs n1", "ready to serve"), ("commands", "--initial-cluster"),
    ("draw write", "what the request waited for"), ("pause follower", "> "), ("heal", "All faults have ended"), ("cut n1 n2", "> "),
    ("heal", "All faults have ended"), ("isolate follower", "> "), ("heal", "All faults have ended"), ("slow-disk n1 50", "> "),
    ("partition follower", "only within these groups"), ("heal", "All faults have ended"),
    ("hang-disk follower", "> "), ("heal", "All faults have ended"), ("kill n1", "n1 was killed"), ("start n1", "n1"),
    ("stop n2", "n2"), ("start n2", "n2"), ("restart n3", "n3"), ("transfer n1", "n1"), ("add", "votes from now on"),
    (f"replay {work_directory()}/typed.html", "The replay is"), ("remove n2", "n2"),
]


def typed():
    """Each command works at the prompt, too."""
    desk = Desk("typed")
    listed = {line.split()[0] for line in desk.run("help").split("\n\n")[-1].splitlines() if line.startswith("  ")}
    assert listed <= {command.split()[0] for command, _ in TYPED}, f"TYPED lacks some of the commands {sorted(listed)}"
    terminal = Terminal(desk)
    wait_for(lambda: terminal.read() or "get color" in terminal.output, "the command for etcdctl")
    line = terminal.output
    terminal.expect("playground> ")
    for command, text in TYPED:
        terminal.type(command + "\r")
        terminal.expect(command)
        terminal.expect(text)
    wait_for(lambda: "n2" not in desk.etcdctl(line, "member list"), "the removal of n2, according to etcdctl")
    assert "n4" in desk.etcdctl(line, "member list"), "etcdctl should list the added member"
    assert desk.etcdctl(line, "get color") == "color\nblue\n", "etcdctl should read what was typed"
    terminal.type("exit\r")
    assert terminal.wait() == 0 and desk.is_clean(), "`exit` should end the prompt and remove the data"
    return f"{len(TYPED)} commands"


def interrupt(terminal, command, delay):
    """Types a command and then Ctrl-C. The prompt must accept the next command soon."""
    terminal.type(command + "\r")
    time.sleep(delay)
    terminal.type("\x03")
    begin = time.monotonic()
    terminal.type("help get\r")
    terminal.expect("example: get")
    assert time.monotonic() - begin < 5, f"`{command}` should end soon after Ctrl-C"


def ctrl_c():
    """Ctrl-C during each command ends only this command."""
    desk = Desk("ctrl_c")
    terminal = Terminal(desk)
    terminal.expect("playground> ")
    for number, (command, _) in enumerate(TYPED):
        before = set(desk.processes())
        interrupt(terminal, command, (0.01, 0.1, 0.4)[number % 3])
        assert len(before - set(desk.processes())) <= 1, f"Ctrl-C during `{command}` should not end other members"
    terminal.type("heal\r")
    terminal.expect("All faults have ended")
    desk.run("start")
    assert "ok, revision" in desk.run("put color green"), "a write after all of that"
    table = desk.run("status")
    assert "stopped" not in table and "no leader" not in table, f"all members should work in the end:\n{table}"
    terminal.type("exit\r")
    assert terminal.wait() == 0 and desk.is_clean(), "`exit` should end the prompt and remove the data"


def no_majority():
    """Without a majority, a command waits and says why. Ctrl-C ends it, and a write continues when the members return."""
    desk = Desk("no_majority")
    terminal = Terminal(desk, "--tag three")
    terminal.expect("playground> ")
    for _ in range(2):
        terminal.type("kill follower\r")
        terminal.expect("was killed")
    # At first, the leader has not noticed yet that it has no majority. Later, there is no leader.
    interrupt(terminal, "put color red", 0.3)
    for command in ("put color red", "get color", "data config", "load", "load stop", "load 100", "kill leader", "transfer", "add", "remove n1", "status"):
        interrupt(terminal, command, 0.5)
    assert len(desk.processes()) == 1, "the last member should still run"
    terminal.type("put color blue\r")
    terminal.expect("needs 2 of its 3 members", "Ctrl-C")
    desk.run("start --tag three")
    terminal.expect("ok, revision")
    terminal.type("exit\r")
    assert terminal.wait() == 0, "`exit` should end the prompt"
    desk.run("clean --tag three")


def killed():
    """kill -9 of `playground` ends its members, but not those of `start`. The data is removed by the next one."""
    desk = Desk("killed")
    desk.run("start --tag stays --members 1")
    for number in (signal.SIGKILL, signal.SIGTERM, signal.SIGHUP):
        terminal = Terminal(desk)
        terminal.expect("playground> ")
        assert len(desk.processes()) == 4, "four members should run"
        terminal.process.send_signal(number)
        wait_for(lambda: len(desk.processes()) == 1, f"the end of its members after signal {number}", 2)
        terminal.wait()
    left = [name for name in os.listdir(desk.directory) if not name.startswith(".")]
    assert left == ["stays"], f"the data of the killed one should be removed, and there is {left}"
    attached = desk.run("--tag stays", script="put a b\n")
    assert "continue" in attached and len(desk.processes()) == 1, "a prompt should not end a cluster that it has found running"
    desk.run("clean")

    # `start` must not continue the cluster of a prompt that was killed, because the next prompt would remove it.
    terminal = Terminal(desk)
    terminal.expect("playground> ")
    terminal.process.kill()
    terminal.wait()
    desk.run("start")
    processes = desk.processes()
    terminal = Terminal(desk)
    terminal.expect("playground> ")
    terminal.type("exit\r")
    terminal.wait()
    assert desk.processes() == processes, "a prompt should not end the cluster of `start`"
    desk.run("clean")


def ports():
    """A port that another program uses."""
    desk = Desk("ports")
    line = desk.run("start --tag busy --members 1")
    desk.run("stop")
    port = int(re.search(r"127.0.0.1:(\d+)", line).group(1))
    with socket.create_server(("127.0.0.1", port)):
        assert f"another program uses port {port}" in desk.run("start --tag busy", status=1), "the message should name the port"
    desk.run("start --tag busy")
    desk.run("clean")


#: Like a server whose threads end at different times: the first one at the signal, and the last one, with the port, a second later.
SLOW_END = """
import ctypes, os, signal, socket, sys, threading
port = socket.create_server(("127.0.0.1", int(sys.argv[1])))
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
print(flush=True)
signal.sigwait([signal.SIGTERM])
threading.Timer(1, os._exit, [0]).start()
ctypes.CDLL(None).pthread_exit(None)
"""


def slow_end():
    """A member can start directly after its end, although Linux closes the ports of a process later than it forgets its command line."""
    desk = Desk("slow_end")
    port = re.search(r"127.0.0.1:(\d+)", desk.run("start --tag slow --members 1")).group(1)
    desk.run("stop")
    with subprocess.Popen([sys.executable, "-c", SLOW_END, port, "--data-dir", f"{desk.directory}/slow/n1/data"], stdout=subprocess.PIPE) as member:
        member.stdout.readline()
        desk.run("restart n1")
        assert member.poll() == 0, "the old process should have ended"
    desk.run("clean")


SCENARIOS = {scenario.__name__: scenario
             for scenario in (page, operating, membership, faults, lesson, small, election, slow_motion, prompt, typed, ctrl_c, no_majority, killed,
                              ports, slow_end, busy)}


def main():
    results.run_all(SCENARIOS.values(), at_once=3)
    for name in SCENARIOS:
        for process in Desk(name).processes():
            os.kill(process, signal.SIGKILL)
    results.finish()


if __name__ == "__main__":
    main()
