"""test_playground.py: runs `playground` commands from a shell, and checks their effects with etcd's etcdctl.

READ NEXT  test_playground_prompt.py
"""

import glob
import http.client
import json
import os
import re
import socket
import subprocess
import sys
import time

import pytest

from harness.members import PATIENCE, wait_for
from harness.servers import CHECKOUT, CHECKS_TIMING
from harness.ui.ladder import time_of
from harness.ui.playground import PLAYGROUND, PlaygroundCLI

pytestmark = [pytest.mark.etcd, pytest.mark.slow]


@pytest.fixture
def cli():
    return PlaygroundCLI()


def seconds(text):
    """Converts a duration such as `954.2 ms` to seconds."""
    number, unit = text.split()
    return float(number) / {"s": 1, "ms": 1e3, "µs": 1e6}[unit]


def leader_port(cli, line):
    """Waits for exactly one leader, and returns its client port. The last two digits are the member's number.

    `line` is the output of `playground start`, which has the connection flags for etcdctl.
    """

    def find():
        rows = [row for row in cli.etcdctl(line, "endpoint status", seconds=5).splitlines() if ", true, " in row]
        return len(rows) == 1 and int(re.search(r":(\d+),", rows[0]).group(1))

    return wait_for(find, "a leader")


def test_each_command_has_help_and_the_tutorials_examples_work(cli):
    with open(os.path.join(CHECKOUT, "Tutorials/visualizer/playground.md"), encoding="utf-8") as file:
        text = file.read()
    listing = cli.run("help").split("\n\n")[-1]
    commands = [line.split()[0] for line in listing.splitlines() if line.startswith("  ")]
    assert commands, f"found no commands in the help:\n{listing}"
    for command in commands:
        assert "example: " in cli.run(f"help {command}"), f"`help {command}` has no example"
    # A reader must be able to paste the page's commands, including their comments.
    pasted = text[text.index("    put color blue ") :].partition("\n\n")[0] + "\n"
    assert "acknowledged writes are there" in cli.run("", script=pasted), "the commands of the page should work"


@pytest.mark.debug_build
def test_a_cluster_in_the_background_survives_kills_and_restarts(cli):
    banner = cli.run("start --tag class")
    assert len(cli.processes()) == 3, "`start` should leave three processes"
    assert cli.run("put color light blue").endswith("OK\n"), "`put` should print what etcdctl prints"
    assert cli.etcdctl(banner, "get color") == "color\nlight blue\n", "etcdctl should read what `put` has written"
    printed = re.search(r"(.* --endpoints=.*)", banner).group(1)
    output = subprocess.run(
        ["/bin/bash", "-c", printed],
        env={**cli.environment, "PATH": "/none"},
        capture_output=True,
        text=True,
        check=False,
    ).stdout
    assert output == "color\nlight blue\n", (
        f"the printed command should work without our programs in the PATH: {printed}"
    )
    cli.etcdctl(banner, "put shape round")
    assert "shape\nround\n" in cli.run("get sh*"), "`get` should read what etcdctl has written"

    old_leader_port = leader_port(cli, banner)
    processes = cli.processes()
    cli.run("kill leader")
    assert len(cli.processes()) == 2, "`kill` should end one process"
    assert "stopped" in cli.run("status"), "`status` should show the killed member"
    assert leader_port(cli, banner) != old_leader_port, "another member should lead after the crash"
    cli.run("start")
    assert len(set(cli.processes()) & set(processes)) == 2, "`start` should start only the missing member"
    processes = cli.processes()
    cli.run("start --tag class")
    assert cli.processes() == processes, "a second `start` should keep the processes"
    assert "--members is for new ones" in cli.run("start --tag class --members 5", status=1), (
        "options of an existing cluster"
    )
    cli.run("put flag -- --verbose")
    assert "flag\n--verbose\n" in cli.run("get flag"), "a value that looks like an option"
    for command in ("status", "draw replication"):
        assert max(map(len, cli.run(command).splitlines())) <= 80, f"`{command}` should fit into 80 columns"

    target = next(node for node in (1, 2, 3) if leader_port(cli, banner) % 100 != node)
    cli.run(f"transfer n{target}")
    assert leader_port(cli, banner) % 100 == target, "`transfer` should change the leader"
    old_processes = cli.processes("n1")
    cli.run("restart n1")
    assert cli.processes("n1") and cli.processes("n1") != old_processes, "`restart` should start a new process"
    cli.run("stop n2")
    assert not cli.processes("n2"), "`stop` should end the member"
    assert "no member `n9`" in cli.run("stop n9", status=1), "an unknown member"

    cli.run("stop")
    assert not cli.processes(), "`stop` should end all members"
    assert cli.run("start").count(f":{old_leader_port}") > 0, "the ports should stay the same"
    assert "light blue" in cli.etcdctl(banner, "get color"), "the data should stay"
    cli.run("clean --tag class")
    assert cli.is_clean(), "`clean` should remove everything"


def test_members_are_added_removed_and_started_by_hand(cli):
    banner = cli.run("start --tag group --members 1")
    cli.run("data kubernetes")
    assert "/registry/pods/default/web" in cli.etcdctl(banner, "get --prefix /registry/pods --keys-only"), (
        "`data kubernetes`"
    )
    cli.run("data config")
    assert "postgres" in cli.run("get /config/shop/*"), "`data config`"
    cli.run("add")
    members = json.loads(cli.etcdctl(banner, "member list -w json"))["members"]
    voters = sorted(member["name"] for member in members if not member.get("isLearner"))
    assert voters == ["n1", "n2"], f"`add` should add a voter, and there are {members}"
    cli.run("remove n2")
    assert len(json.loads(cli.etcdctl(banner, "member list -w json"))["members"]) == 1, "`remove` should remove it"
    assert not cli.processes("n2"), "a removed member should end"
    assert "ready to serve" in cli.run("logs n1"), "`logs` should show the log"
    command = cli.run("commands")
    cli.run("stop")
    # Start the member by hand, as `commands` explains.
    command_line = command[command.index("/") :].replace("\\\n", " ")
    process = cli.spawn(command_line.split(), stderr=subprocess.DEVNULL)
    wait_for(
        lambda: "web" in cli.etcdctl(banner, "get /registry/configmaps/default/web"),
        "a member that was started by hand",
    )
    assert "leader" in cli.run("status"), "`status` should see a member that was started by hand"
    assert cli.processes() == [process.pid], "there should be one process"
    cli.run("stop")
    cli.run("clean")


def test_members_can_be_added_to_a_forced_cluster(cli):
    """The playground still has the directories of the members that were dropped."""
    banner = cli.run("start --tag forced")
    cli.run("stop")
    cli.run("start n1 --force-new-cluster")
    assert "n4 has caught up" in cli.run("add")

    wait_for(lambda: "added to" in cli.run("member add n5", status=None), "the addition")
    cli.run("start n5")
    members = json.loads(cli.etcdctl(banner, "member list -w json"))["members"]
    assert len(members) == 3 and cli.processes("n5"), f"n5 should have joined, and there are {members}"
    cli.run("clean")


def test_a_delay_applies_to_a_member_that_is_added_later(cli):
    banner = cli.run("start --tag far --members 1")
    cli.run("delay n1 150")
    cli.run("add")

    # A put now needs both members, so it takes a round trip between them.
    for _ in range(5):
        begin = time.monotonic()
        assert "OK" in cli.etcdctl(banner, "put a b")
        assert time.monotonic() - begin > 0.3, "the link to the new member should be delayed in both directions"
    assert "n1: messages to and from all other members take 150 ms longer" in cli.run("status")
    cli.run("clean")


def test_etcdctl_and_etcdutl_get_the_addresses_and_directories_of_the_members(cli):
    backup = f"{cli.directory}.db"
    script = f"""put color blue
        etcdctl get c --prefix
        etcdctl endpoint status --endpoints n1
        etcdctl --endpoints=n1 snapshot save {backup}
        etcdutl snapshot restore {backup} --name n1 --initial-cluster n1=http://localhost:2380 --data-dir {backup}.etcd
        stop
        etcdutl db keys n1/member/snap/db key
        etcdutl defrag --data-dir=n1"""
    output = cli.run("--tls --members 1", script=script)
    assert "\ncolor\nblue\n" in output and re.search(r"\nhttps://127.0.0.1:\d+, ", output), (
        f"etcdctl should reach n1:\n{output}"
    )
    assert "color" in output.split("etcdutl db keys")[1], f"etcdutl should read the database of n1:\n{output}"
    assert "etcdctl exited with code 128" in cli.run("--members 1", script="etcdctl get", status=1), (
        "a failure should be noticed"
    )


def test_etcdctl_notices_each_fault_and_heal_ends_it(cli):
    banner = cli.run("start --tag broken --tls")
    for command in ["isolate leader", "pause leader", "hang-disk leader"]:
        faulty_port = leader_port(cli, banner)
        cli.run(command)
        # Remove the faulty leader from --endpoints.
        others = re.sub(
            r"(?<==)\S+",
            lambda urls: ",".join(url for url in urls.group().split(",") if str(faulty_port) not in url),
            banner,
        )
        # A leader only notices a hung disk after a write, and keeps committing for another second. A put at the end of
        # that second could fail.
        wait_for(lambda: "OK" in cli.etcdctl(others, "put a b", seconds=2), f"the first put after `{command}`")
        wait_for(
            # These are the columns IS LEADER and IS LEARNER.
            lambda: "true, false" in cli.etcdctl(others, "endpoint status", seconds=2),
            f"a new leader after `{command}`",
        )
        wait_for(lambda: "OK" in cli.etcdctl(others, "put a b", seconds=2), f"a put after `{command}`")
        for number in range(5):
            assert "OK" in cli.run(f"put a {number}") and f"a\n{number}\n" in cli.run("get a"), (
                f"`put` and `get` after `{command}`"
            )
        cli.run("heal")
        wait_for(
            lambda: cli.etcdctl(banner, "endpoint status", seconds=5).count("true, false") == 1,
            f"one leader after `{command}`",
        )

    # A cut link shows up in `status` until it's healed.
    follower = next(node for node in (1, 2, 3) if leader_port(cli, banner) % 100 != node)
    cli.run(f"cut n{leader_port(cli, banner) % 100} n{follower}")
    assert "are lost" in cli.run("status"), "`status` should list the faults"
    cli.run("heal")
    assert "are lost" not in cli.run("status"), "`heal` should end them"

    # With 300 ms added to every member's fsync, a put takes at least that long.
    for member in (1, 2, 3):
        cli.run(f"slow-disk n{member} 300")
    begin = time.monotonic()
    assert "OK" in cli.etcdctl(banner, "put a c"), "a put with slow disks"
    assert time.monotonic() - begin > 0.3, "a put should take as long as the sync of a majority"
    cli.run("clean")


def test_an_idle_cluster_takes_little_space(cli):
    """--wal-file-bytes keeps the WAL small, and --trace-thin-idle shrinks old traces."""
    port = re.search(r"127.0.0.1:(\d+)", cli.run("start --tag small"))[1]
    paths = [os.path.join(parent, name) for parent, _, names in os.walk(cli.directory) for name in names]
    # Count allocated space, which `st_blocks` gives in units of 512 bytes.
    size = sum(os.stat(path).st_blocks * 512 for path in paths if not path.endswith(".ndjson"))
    assert size < 10e6, f"without traces, the cluster takes {size} bytes"
    cli.run("put color blue")
    # Waiting for ten minutes of heartbeats would take too long. Status requests also count as routine events.
    connection = http.client.HTTPConnection("127.0.0.1", int(port), timeout=PATIENCE)

    def grow_trace():
        """Sends a batch of requests, and returns the fourth trace file in a list once it exists."""
        for _ in range(500):
            connection.request("POST", "/v3/maintenance/status", "{}")
            connection.getresponse().read()
        return glob.glob(f"{cli.directory}/small/trace/*-000001-000004.ndjson")

    newest = wait_for(grow_trace, "four files of a trace", 3 * PATIENCE)[0]
    first_size = os.path.getsize(newest.replace("-000004.ndjson", "-000001.ndjson"))
    assert first_size < 1e6, f"the first file of 2 MB should be thin, but has {first_size} bytes"
    assert "put color blue" in cli.run("draw write color --details"), "the write should still be drawn"
    cli.run("clean")


@pytest.mark.benchmark
def test_a_leader_killed_under_load_loses_no_write_and_its_election_is_drawn(cli):
    output = cli.run(
        "--tls",
        script="load\nkill leader\nput after 1\nstart\nload stop\ndraw election --details\ndraw write\ndraw read\n"
        "draw mvcc\ndraw timeline\ndraw replication\ndraw election " + cli.directory + ".svg\n",
    )
    assert "acknowledged writes are there" in output, f"the load should find all its writes:\n{output[:3000]}"

    # The outage that the clients measured must match the one in the diagram to within 50 ms.
    outage = seconds(re.search(r"without an acknowledged write was (.*)\.\n", output).group(1))
    diagram = output[output.index("> draw election") : output.index("> draw write")]
    drawn_outage = time_of(diagram, "an entry of its own term") - time_of(diagram, "crashed")
    assert abs(outage - drawn_outage) < 0.05 or not CHECKS_TIMING, (
        f"clients could not write for {outage} s, and the picture says {drawn_outage} s"
    )
    # A split vote, or an earlier election, changes the numbers of the terms.
    for text in ["LEADER, term", "The leader", "elected", "crash", "Votes for", "RequestVote"]:
        assert text in diagram, f"the picture of the election should contain `{text}`:\n{diagram}"
    with open(cli.directory + ".svg", encoding="utf-8") as file:
        assert "crash" in file.read(), "the SVG picture should show the crash"
    assert cli.is_clean(), "the data should be removed at the end"


@pytest.mark.prerelease
def test_pictures_of_five_members_under_load_show_one_key_a_repair_and_a_pause(cli):
    cli.run("start --tag loaded --members 5")
    load = cli.spawn([PLAYGROUND, "load", "--tag", "loaded"], stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL)
    cli.run("put color blue")
    time.sleep(2)
    diagram = cli.run("draw write color --details")
    assert "put color blue" in diagram and "Copies on disk" not in diagram, (
        f"a majority should have committed the write:\n{diagram}"
    )
    assert cli.run("draw write").startswith("`put color blue` succeeded"), (
        "the writes of the load should be passed over"
    )
    keys = cli.run("draw mvcc")
    assert "color" in keys and not re.search(r"load/\d", keys), f"the keys of the load should be left out:\n{keys}"

    # Isolate the leader until it has been replaced and has fallen behind. After `heal`, its log must be repaired.
    old_leader = re.match(r"\w+", cli.run("isolate leader"))[0]
    election = rf"partitioned {old_leader} \(the leader\).*Votes for (?!{old_leader}).*: a majority\."
    wait_for(lambda: re.search(election, " ".join(cli.run("draw election --details").split())), "another leader")
    time.sleep(2)
    cli.run("heal")
    repair = wait_for(
        lambda: re.search(
            r"(?:caught\s+up\s+in|to\s+discard).*(At the end:.*)", cli.run("draw replication --details"), re.S
        ),
        "the repair",
    )[1]
    # Count the members' rows that have a log cell, which is labeled with its term.
    assert len(re.findall(r"^n\d\b.*[│┃]t(?:erm )?\d", repair, re.M)) == 5, (
        f"each member should have entries:\n{repair}"
    )

    # A pause must be shown even if it began before the diagram's time window.
    paused = re.match(r"\w+", cli.run("pause follower"))[0]
    time.sleep(3)
    wait_for(
        lambda: f"{paused}: paused" in cli.run("draw read --details"), "a member whose pause began before the picture"
    )
    load.kill()
    cli.run("clean")


def test_slow_motion_makes_an_election_long_enough_to_watch(cli):
    cli.run("start --tag slow --slow-motion")
    cli.run("kill leader")
    cli.run("put color blue")
    duration = seconds(re.search(r"was elected (\S+ \w+) later", cli.run("draw election --details")).group(1))
    # In slow motion, the election timeout is five seconds.
    assert duration > 4, f"the election took only {duration} s"
    cli.run("clean")


def test_a_port_that_another_program_uses_is_named(cli):
    banner = cli.run("start --tag busy --members 1")
    cli.run("stop")
    port = int(re.search(r"127.0.0.1:(\d+)", banner).group(1))
    with socket.create_server(("127.0.0.1", port)):
        assert f"another process is using port {port}" in cli.run("start --tag busy", status=1), (
            "the message should name the port"
        )
    cli.run("start --tag busy")
    cli.run("clean")


#: Imitates a server that exits slowly: its main thread exits at the signal, but another thread keeps the port open for
#: one more second.
SLOW_END = """
import ctypes, os, signal, socket, sys, threading
port = socket.create_server(("127.0.0.1", int(sys.argv[1])))
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
print(flush=True)
signal.sigwait([signal.SIGTERM])
threading.Timer(1, os._exit, [0]).start()
ctypes.CDLL(None).pthread_exit(None)
"""


def test_a_member_can_start_directly_after_its_end(cli):
    """Linux clears an exiting process's command line before it closes its ports."""
    port = re.search(r"127.0.0.1:(\d+)", cli.run("start --tag slow --members 1")).group(1)
    cli.run("stop")
    member = cli.spawn(
        [sys.executable, "-c", SLOW_END, port, "--data-dir", f"{cli.directory}/slow/n1/data"], stdout=subprocess.PIPE
    )
    member.stdout.readline()
    cli.run("restart n1")
    assert member.poll() == 0, "the old process should have ended"
    cli.run("clean")
