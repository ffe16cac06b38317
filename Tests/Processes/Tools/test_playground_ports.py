"""test_playground_ports.py: which playgrounds take the standard ports, and what happens when someone else has them.

Each test has its own network, so it can't get in the way of a tutorial or a real etcd.
"""

import re
import socket
import subprocess

import pytest

from harness.members import wait_for
from harness.servers import CHECKOUT, program, work_directory
from harness.ui.playground import PLAYGROUND, PlaygroundCLI, Terminal

pytestmark = pytest.mark.own_network

STANDARD_PORTS = [2379, 22379, 32379]


@pytest.fixture
def cli(monkeypatch):
    monkeypatch.chdir(work_directory())
    return PlaygroundCLI()


def etcdctl(command):
    """Runs etcdctl as a guide would, with no endpoints unless the command has them."""
    return subprocess.run([program("etcdctl"), *command.split()], capture_output=True, text=True).stdout


def ports(cli, tag):
    """The client ports that `status` shows."""
    return [int(port) for port in re.findall(r"127.0.0.1:(\d+)", cli.run(f"status --tag {tag}"))]


def open_prompt(cli, arguments=""):
    """Starts a playground in a terminal. Returns the terminal and what it printed before the first prompt."""
    terminal = Terminal(cli, arguments)
    wait_for(lambda: terminal.read() or "playground> " in terminal.output, "the prompt")
    return terminal, terminal.output


def begin_tutorial():
    """Returns what a reader sees when they start a tutorial."""
    command = ["bash", "--norc", "-ic", f"TMPDIR={work_directory()}; export TMPDIR; source Tutorials/scripts/begin.sh"]
    return subprocess.run(
        command, cwd=CHECKOUT, stdin=subprocess.DEVNULL, capture_output=True, text=True, start_new_session=True
    ).stderr


def test_a_plain_playground_serves_a_plain_etcdctl_until_it_exits(cli):
    terminal, welcome = open_prompt(cli)
    assert etcdctl("put color blue") == "OK\n"
    assert "NOT" not in welcome and ports(cli, "demo") == STANDARD_PORTS
    for port in STANDARD_PORTS:
        assert etcdctl(f"get color --endpoints=localhost:{port}") == "color\nblue\n"
    assert re.search(r"port 2379 .*\n.*playground, type `exit`", begin_tutorial())

    # While n1 is down, neither a tutorial nor a second playground should think that the ports are free.
    cli.run("kill n1")
    assert "port 22379" in begin_tutorial()
    assert "another playground, demo," in cli.run("start --tag second --members 1 --standard-ports", status=1)
    cli.run("start n1")
    assert etcdctl("get color") == "color\nblue\n"

    terminal.type("exit\r")
    assert terminal.wait() == 0 and cli.is_clean()
    assert "Don't continue" not in begin_tutorial()


def test_tagged_background_and_scripted_playgrounds_leave_the_ports_alone(cli):
    assert ":2379" not in cli.run("--members 1", script="status\n")

    # `start` runs in a terminal here, but its members outlive it.
    terminal = Terminal(cli, "start --members 1")
    assert terminal.wait() == 0 and ports(cli, "default") != [2379]

    open_prompt(cli, "--tag kept --members 1")
    assert ports(cli, "kept") != [2379]


@pytest.mark.parametrize(
    ("host", "port"),
    [
        ("0.0.0.0", 2379),
        pytest.param("::", 2379, marks=pytest.mark.prerelease),
        pytest.param("::1", 2379, marks=pytest.mark.prerelease),
        pytest.param("127.0.0.1", 32379, marks=pytest.mark.prerelease),
    ],
)
def test_a_taken_port_is_named_and_no_standard_port_is_used(cli, host, port):
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    with socket.create_server((host, port), family=family):
        assert f"port {port}" in cli.run("start --tag strict --standard-ports", status=1)
        assert cli.is_clean(), "a refused cluster shouldn't be created"

        _, welcome = open_prompt(cli)
        assert f"NOT on port 2379, because another process is using port {port}" in welcome
        assert not set(ports(cli, "demo")) & set(STANDARD_PORTS)


def test_a_stopped_cluster_never_touches_the_etcd_that_took_its_port(cli):
    cli.run("start --tag old --standard-ports")
    assert etcdctl("put owner playground") == "OK\n"
    cli.run("stop")

    real = cli.spawn([program("etcd"), "--wal-file-bytes=1048576"], stderr=subprocess.DEVNULL)
    wait_for(lambda: etcdctl("put load/mine 1"), "the real etcd")
    assert "port 2379" in cli.run("start --tag old", status=1)
    assert not cli.processes(), "no member should start"
    assert cli.run("status").count("stopped") == 3

    # With a quorum but without n1, requests must go to n2 and n3. `load` begins by deleting the keys under load/.
    starts = [cli.spawn([PLAYGROUND, "start", member], stdout=subprocess.DEVNULL) for member in ("n2", "n3")]
    assert [start.wait() for start in starts] == [0, 0]
    cli.run("load 1")
    cli.run("etcdctl put stray 1 --endpoints=n1 --command-timeout=200ms", status=1)
    assert "2379" in cli.run("etcdctl defrag --cluster", status=1)
    assert etcdctl("get --from-key a") == "load/mine\n1\n"

    real.kill()
    real.wait()
    cli.run("start --tag old --standard-ports")
    assert etcdctl("get owner") == "owner\nplayground\n"


@pytest.mark.prerelease
def test_members_up_to_n3_get_standard_ports_whenever_they_join_and_with_tls(cli):
    with socket.create_server(("127.0.0.1", 22379)):
        cli.run("start --tag growing --members 1 --tls --standard-ports")
        assert "port 22379" in cli.run("add", status=1)
        assert len(cli.run("member list").splitlines()) == 1, "a member that can't start shouldn't be added"
    for _ in range(3):
        cli.run("add")

    *first_three, fourth = ports(cli, "growing")
    assert first_three == STANDARD_PORTS
    for port in *first_three, fourth:
        flags = f"--endpoints=https://127.0.0.1:{port} --cacert={cli.directory}/growing/certificate.pem"
        assert etcdctl(f"put a 1 {flags}") == "OK\n"
        assert f":{port}," in cli.run("member list")
