"""test_playground_prompt.py: tests the `playground` prompt in a pseudo-terminal: commands, editing and signals.

The first tests are short enough for CI. Some of them give their commands from a shell, where each one is a new process.
"""

import os
import re
import signal
import subprocess
import time

import pytest

from harness.members import wait_for
from harness.servers import work_directory
from harness.ui.playground import PLAYGROUND, PlaygroundCLI, Terminal

CTRL_C = "\x03"


@pytest.fixture
def cli(monkeypatch):
    monkeypatch.chdir(work_directory())
    return PlaygroundCLI()


@pytest.mark.own_network
def test_tab_completes_keys_flags_and_endpoints(cli):
    terminal = Terminal(cli, "--members 1")
    terminal.expect("playground> ")
    terminal.type("put color blue\r")
    terminal.expect("OK")
    # Tab finds keys in the trace, which the member writes a little later.
    wait_for(lambda: "put color blue: revision" in cli.run("draw"), "the put in the trace")
    terminal.type("get co\t--pre\t--end\tn\t\r")
    terminal.expect("get color --prefix --endpoints=n1", "color\r\nblue")
    terminal.type("get color --endpoints=\t")
    terminal.expect("--endpoints=n1", "--endpoints=leader", "--endpoints=follower")


def test_flags_from_a_shell_are_never_stored_as_data(cli):
    cli.run("start")
    cli.run("put a 1 --endpoints=n2")
    assert cli.run("get a").endswith("a\n1\n")
    for flag in ("--endpoint=n2", "--verbose", "-x"):
        assert "unknown flag" in cli.run(f"put typo 1 {flag}", status=1)
    assert "typo" not in cli.run("get typo")
    cli.run("put k -- --v")
    assert cli.run("get k").endswith("k\n--v\n")

    leases = [re.search(r"lease (\w+) granted", cli.run("lease grant 600"))[1] for _ in range(2)]
    cli.run("put session up --lease=last")
    assert "attached keys([session])" in cli.run(f"lease timetolive {leases[-1]} --keys")

    cli.run("kill n2")
    assert "n2 is not running" in cli.run("put a 2 --endpoints=n2", status=1)


MISTYPED = [
    # The command line, and what its error must contain.
    ("start --tag g --standard-port", "--standard-port ", "`--standard-ports`?"),
    ("start --member 5 --tag g", "--member ", "`--members`?"),
    ("--slowmotion start --tag g", "`--slowmotion`", "`--slow-motion`?"),
    ("start -tag g", "-tag ", "`--tag`?"),
    ("start —tls", "—tls ", "`--tls`?"),
    ("start --tag g tls", "`tls`"),
    ("start --tag --tls", "--tag needs a name"),
    ("start --tag -tls", "--tag needs a name"),
    ("start --tag g --version", "--version\n"),
    ("start n1 --standard-ports", "--standard-ports is for creating"),
    ("--page --tsl", "`--tsl`"),
    ("-x", "`-x`"),
    ("-tag g status", "`-tag`"),
    ("-w table --tga g member list", "`--tga`"),
    ("--tga g etcdctl get a", "`--tga`"),
    ("status --tga=g", "--tga "),
    ("kill leader --tga g", "--tga "),
    ("get a --endpoints=n2 --prefx --tag g", "--prefx"),
    ("txn mod(x) = 0 --tga g then put x 1", "`--tga`"),
    ("draw --tga g", "`--tga`"),
    ("clean --tga g", "`--tga`"),
    ("help --al", "`--al`"),
    ("--version --short", "`--short`"),
    ("stauts --tag g", "`status`?"),
]


@pytest.mark.parametrize("case", MISTYPED, ids=lambda case: case[0])
def test_an_error_names_the_mistyped_option_even_without_a_cluster(cli, case):
    command, *texts = case
    output = cli.run(command, status=1)
    assert all(text in output for text in texts), output
    assert not os.path.exists(cli.directory), "nothing should have been created"


def test_a_mistyped_clean_deletes_nothing(cli):
    cli.run("start --tag precious --members 1")
    for command in "clean --tga other", "clean other":
        cli.run(command, status=1)
    assert cli.processes()


def test_sleep_delays_a_script_and_rejects_bad_durations(cli):
    cli.run("start --tag demo --members 1")
    begin = time.monotonic()
    assert "OK" in cli.run("--tag demo", script="sleep 0.5\nsleep 500ms\nsleep 0\nput a 1\n")
    assert time.monotonic() - begin >= 1
    for duration in "-1", "soon", "nan", "1,5", "9" * 30:
        assert f"`{duration}` is not a duration" in cli.run(f"sleep {duration}", status=1)
    assert "usage: sleep" in cli.run("sleep", status=1)


def test_ctrl_c_during_sleep_skips_the_rest_of_a_script_or_a_paste(cli):
    cli.run("start --tag demo --members 1")
    lines = "sleep 1000\nput late 1\n"

    script = cli.spawn([PLAYGROUND, "--tag", "demo"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    script.stdin.write(lines)
    script.stdin.close()
    assert "> sleep 1000\n" in script.stdout
    script.send_signal(signal.SIGINT)
    assert script.wait() == 1

    terminal = Terminal(cli, "--tag demo")
    terminal.expect("playground> ")
    terminal.type(lines.replace("\n", "\r"))
    terminal.expect("sleep 1000\r\n")
    # Until the terminal has left raw mode, a typed Ctrl-C would be queued as input.
    wait_for(terminal.sends_signals, "the start of the command")
    terminal.type(CTRL_C)
    terminal.expect("interrupted")
    terminal.type("del late\r")
    terminal.expect("\n0\r\n")


def test_healing_a_link_after_isolate_leaves_the_other_link_cut(cli):
    output = cli.run("", script="isolate n1\nheal n1 n2\nstatus\n")
    assert re.findall(r"(n\d): messages to and from (.*) are lost", output) == [("n1", "n3"), ("n3", "n1")], output


def test_healing_a_member_ends_all_its_faults_and_no_others(cli):
    faults = ["isolate n1", "cut n2 n3", "delay n1 50", "slow-disk n1 50", "pause n1"]
    output = cli.run("", script="\n".join([*faults, "heal n1", "status", ""]))
    status = output.split("All faults on n1 have ended.")[1]
    assert re.findall(r"(n\d): messages to and from (.*) are lost", status) == [("n2", "n3"), ("n3", "n2")], output
    assert "n1: " not in status, output


def test_a_wiped_member_is_replaced_step_by_step(cli):
    def member_id():
        return re.search(r"(\w+), started, n3", cli.run("member list"))[1]

    cli.run("start --tag wiped")
    cli.run("put color blue")
    old_id = member_id()
    cli.run("wipe n3")
    assert not cli.processes("n3") and not os.path.exists(f"{cli.directory}/wiped/n3/data")
    # The leader rejects membership changes until it has been connected to its peers for five seconds.
    wait_for(lambda: "removed from" in cli.run("member remove n3", status=None), "the removal")
    wait_for(lambda: "added to" in cli.run("member add n3", status=None), "the addition")
    cli.run("start n3")
    assert cli.run("get color --endpoints=n3").endswith("color\nblue\n")
    assert member_id() != old_id


@pytest.mark.prerelease
@pytest.mark.slow
@pytest.mark.own_network
def test_watches_and_partitions_work_and_a_typo_gets_a_suggestion(cli):
    terminal = Terminal(cli, "--members 5")
    terminal.expect("playground> ")
    for command, *replies in [
        ("watch /pets/*", "Watching /pets/*"),
        ("put /pets/cat Tom", "PUT\r\n/pets/cat\r\nTom"),
        ("partition n1 n2 | n3 n4 n5", "n1 n2 | n3 n4 n5 until `heal`"),
        ("status", "n1: messages to and from n3, n4, n5", "n5: messages to and from n1, n2"),
        ("heal", "All faults"),
        ("del /pets/*", "\n1\r\n", "DELETE\r\n/pets/cat"),
        ("del /pets/cat", "\n0\r\n"),
        ("partition n1|n1", "each member only once"),
        ("partition n4", "n4 | n1 n2 n3 n5"),
        ("watch stop", "All watches have stopped"),
        ("stauts", "did you mean `status`?"),
        ("draw elction", "did you mean `election`?"),
        ("kill leeder", "did you mean `leader`?"),
    ]:
        terminal.type(command + "\r")
        terminal.expect(*replies)
        if command == "heal":
            wait_for(lambda: cli.run("status").count(" ok ") == 5, "five healthy members")
    terminal.type("exit\r")
    assert terminal.wait() == 0 and cli.is_clean(), "`exit` should end the watch and the cluster"


@pytest.mark.prerelease
@pytest.mark.slow
@pytest.mark.own_network
def test_two_prompts_run_at_once_with_tab_history_and_a_live_table(cli):
    one = Terminal(cli)
    two = Terminal(cli, "--members 1")
    for terminal in (one, two):
        terminal.expect("playground> ")
    assert len(cli.processes()) == 4, "two clusters should run at the same time"
    one.type("put color blue\r")
    one.expect("OK")
    two.type("del color\r")
    two.expect("\n0\r\n")

    # The up arrow recalls the put, and four backspaces erase `blue`.
    one.type("\x1b[A\x7f\x7f\x7f\x7fred\r")
    one.expect("color red")
    one.expect("OK")

    # Tab completes `transfer` and `kill`. In between, Ctrl-C discards the unfinished line.
    one.type("tra\t\tle")
    one.expect("leader")
    one.type(CTRL_C)
    one.type("ki\tn2\r")
    # The live table may show the crash first.
    one.expect("n2 was killed", "n2      -", "stopped")
    two.type(CTRL_C)
    two.expect("`exit` stops the cluster")
    two.type("exit\r")
    assert two.wait() == 0, "`exit` should end the prompt"
    assert len(cli.processes()) == 2, "its member should end with it"

    # Interrupting a load still verifies its writes.
    one.type("load 100\r")
    one.expect("second 1")
    one.type(CTRL_C)
    one.expect("acknowledged writes are there")
    one.type("exit\r")
    assert one.wait() == 0, "`exit` should end the prompt"
    assert cli.is_clean(), "nothing should be left"


#: Commands to type at the prompt, each with text that it must print. The test checks their effects with etcdctl.
TYPED = [
    ("status", "leader"),
    ("put color blue", "OK"),
    ("get color", "color\r\nblue"),
    ("data config", "keys were written"),
    ("watch pet", "Watching pet"),
    ("put pet Tom", "PUT\r\npet\r\nTom"),
    ("del pet", "DELETE\r\npet"),
    ("watch stop", "All watches have stopped"),
    ("load 1", "acknowledged writes are there"),
    ("load -1", "`-1` is not a number"),
    ("etcdctl member list", "started, n3"),
    ("etcdutl wal dump n1", "color"),
    ("help get", "example: get"),
    ("kubectl get pods", "`playground --kubernetes` starts it"),
    ("logs n1", "ready to serve"),
    ("commands", "--initial-cluster"),
    ("draw write", "a majority"),
    ("pause follower", "> "),
    ("heal", "All faults have ended"),
    ("cut n1 n2", "> "),
    ("heal", "All faults have ended"),
    ("isolate follower", "> "),
    ("heal", "All faults have ended"),
    ("slow-disk n1 50", "> "),
    ("partition follower", "The network is split"),
    ("heal", "All faults have ended"),
    ("hang-disk follower", "> "),
    ("heal", "All faults have ended"),
    ("kill n1", "n1 was killed"),
    ("start n1", "n1"),
    ("stop n2", "n2"),
    ("start n2", "n2"),
    ("restart n3", "n3"),
    ("transfer n1", "n1"),
    ("add", "is now a voter"),
    ("endpoint status", "n4, "),
    ("member list", "started, n4"),
    ("txn mod(x) = 0 then put x 1", "SUCCESS"),
    ("lease grant 60", "granted"),
    ("fill photo 100", "OK"),
    ("compact 2", "compacted revision 2"),
    ("defrag", "Finished"),
    ("delay n3 5", "5 ms longer"),
    ("delay n3 0", "no delay"),
    ("resume n3", "not paused"),
    ("heal n1 n3", "works"),
    ("heal n3", "on n3 have ended"),
    ("replay typed.html", "The replay is"),
    ("wipe n2", "its data was deleted"),
    ("remove n2", "n2"),
    ("sleep 0.2", "> "),
]


@pytest.mark.etcd
@pytest.mark.prerelease
@pytest.mark.slow
@pytest.mark.own_network
def test_each_command_works_at_the_prompt(cli):
    listed = {banner.split()[0] for banner in cli.run("help").split("\n\n")[-1].splitlines() if banner.startswith("  ")}
    assert listed, "found no commands in the help"
    assert listed - {"exit"} <= {command.split()[0] for command, _ in TYPED}, (
        f"TYPED lacks some of the commands {sorted(listed)}"
    )
    terminal = Terminal(cli)
    wait_for(lambda: terminal.read() or "get color" in terminal.output, "the command for etcdctl")
    banner = terminal.output
    terminal.expect("playground> ")
    for command, text in TYPED:
        terminal.type(command + "\r")
        terminal.expect(command)
        terminal.expect(text)
    wait_for(lambda: "n2" not in cli.etcdctl(banner, "member list"), "the removal of n2, according to etcdctl")
    assert "n4" in cli.etcdctl(banner, "member list"), "etcdctl should list the added member"
    assert cli.etcdctl(banner, "get color") == "color\nblue\n", "etcdctl should read what was typed"
    terminal.type("exit\r")
    assert terminal.wait() == 0 and cli.is_clean(), "`exit` should end the prompt and remove the data"


def interrupt(terminal, command, delay):
    """Types a command, and Ctrl-C `delay` seconds later. The prompt must accept the next command soon."""
    terminal.type(command + "\r")
    time.sleep(delay)
    terminal.type(CTRL_C)
    begin = time.monotonic()
    terminal.type("help del\r")
    terminal.expect("example: del")
    assert time.monotonic() - begin < 5, f"`{command}` should end soon after Ctrl-C"


@pytest.mark.prerelease
@pytest.mark.slow
@pytest.mark.own_network
def test_ctrl_c_ends_only_the_running_command(cli):
    terminal = Terminal(cli)
    terminal.expect("playground> ")
    for number, (command, _) in enumerate(TYPED):
        before = set(cli.processes())
        # Vary the delay to interrupt commands at different stages. The command itself may stop one member.
        interrupt(terminal, command, (0.01, 0.1, 0.4)[number % 3])
        assert len(before - set(cli.processes())) <= 1, f"Ctrl-C during `{command}` should not end other members"
    terminal.type("heal\r")
    terminal.expect("All faults have ended")
    # A wiped member can't rejoin, so we finish its removal if Ctrl-C interrupted that.
    if "\nn2 " in cli.run("status"):
        cli.run("remove n2")
    cli.run("start")
    assert "OK" in cli.run("put color green"), "a write after all of that"
    table = cli.run("status")
    assert "stopped" not in table and "no leader" not in table, f"all members should work in the end:\n{table}"
    terminal.type("exit\r")
    assert terminal.wait() == 0 and cli.is_clean(), "`exit` should end the prompt and remove the data"


@pytest.mark.prerelease
@pytest.mark.slow
def test_without_a_majority_a_command_waits_and_says_why(cli):
    """Ctrl-C cancels the command. Otherwise, a waiting write completes when the members return."""
    terminal = Terminal(cli, "--tag three")
    terminal.expect("playground> ")
    for _ in range(2):
        terminal.type("kill follower\r")
        terminal.expect("was killed")
    # At first the leader hasn't noticed that it has lost quorum. For the later commands, there's no leader.
    interrupt(terminal, "put color red", 0.3)
    for command in (
        "put color red",
        "get color",
        "data config",
        "load",
        "load stop",
        "load 100",
        "kill leader",
        "transfer",
        "add",
        "remove n1",
        "status",
    ):
        interrupt(terminal, command, 0.5)
    assert len(cli.processes()) == 1, "the last member should still run"
    terminal.type("put color blue\r")
    terminal.expect("needs 2 of its 3 members", "Ctrl-C")
    cli.run("start --tag three")
    terminal.expect("OK")
    terminal.type("exit\r")
    assert terminal.wait() == 0, "`exit` should end the prompt"
    cli.run("clean --tag three")


@pytest.mark.prerelease
@pytest.mark.slow
@pytest.mark.own_network
def test_a_killed_prompt_ends_its_own_members_and_no_others(cli):
    cli.run("start --tag stays --members 1")
    for signal_number in (signal.SIGKILL, signal.SIGTERM, signal.SIGHUP):
        terminal = Terminal(cli)
        terminal.expect("playground> ")
        assert len(cli.processes()) == 4, "four members should run"
        terminal.process.send_signal(signal_number)
        wait_for(lambda: len(cli.processes()) == 1, f"the end of its members after signal {signal_number}")
        terminal.wait()
    remaining = [name for name in os.listdir(cli.directory) if not name.startswith(".")]
    assert remaining == ["stays"], f"the data of the killed one should be removed, and there is {remaining}"
    attached = cli.run("--tag stays", script="put a b\n")
    assert "still running" in attached and len(cli.processes()) == 1, (
        "a prompt should not end a cluster that it has found running"
    )
    cli.run("clean")

    # `start` mustn't reuse a killed prompt's cluster, because the next prompt would delete it.
    terminal = Terminal(cli)
    terminal.expect("playground> ")
    terminal.process.kill()
    terminal.wait()
    cli.run("start")
    processes = cli.processes()
    terminal = Terminal(cli)
    terminal.expect("playground> ")
    terminal.type("exit\r")
    terminal.wait()
    assert cli.processes() == processes, "a prompt should not end the cluster of `start`"
    cli.run("clean")
