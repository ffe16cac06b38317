"""test_discovery.py: member discovery through DNS or another cluster, and the `etcd gateway` TCP proxy.

The tests need SRV records and members that all use the default ports, so each has its own network namespace and
resolv.conf. There, dnsmasq serves the domain cluster.test:

    m1, m2, m3      127.0.1.1 to 127.0.1.3      the members, found with --discovery-srv; m3 is an etcd
    service         127.0.2.1                   an etcd, through which d1, d2 and d3 find each other
    d1 ... d4       127.0.3.1 to 127.0.3.4      d4 is one too many
    e1, e2          127.0.4.1 and 127.0.4.2     their third member is in the domain silent.test, whose DNS server
                                                does not respond

This needs root, or a kernel that lets users create network namespaces.
"""

import os
import socket
import ssl
import subprocess
import time
from pathlib import Path

import pytest

from harness.members import PATIENCE, wait_for
from harness.servers import ETCDCTL, KILLED_WITH_SCRIPT, PROGRAMS, at_end, program, work_directory

pytestmark = [pytest.mark.prerelease, pytest.mark.own_network, pytest.mark.programs, pytest.mark.etcd]

#: A read that an election cannot disturb.
PATIENT_READ = ["get", "large", "--consistency=s", f"--command-timeout={PATIENCE}s", f"--dial-timeout={PATIENCE}s"]
LARGE = "x" * 100_000
TCP_PROXY = "127.0.0.1:23790"


def start(command, name):
    """Starts a process that logs to a file and is killed when the test ends."""
    environment = {key: value for key, value in os.environ.items() if not key.startswith("ETCD")}
    with open(os.path.join(work_directory(), name + ".log"), "wb") as log:
        process = subprocess.Popen(
            KILLED_WITH_SCRIPT + command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=environment
        )
    process.log = log.name
    at_end(kill, process)
    return process


def kill(process):
    process.kill()
    process.wait()


def text(process):
    """Everything that a process has logged so far."""
    return Path(process.log).read_text(errors="replace")


def member(kind, name, address, *flags):
    """Starts a member on the default ports of its own loopback address."""
    client_url = f"http://{address}:2379"
    peer_url = f"http://{address}:2380"
    command = [PROGRAMS[kind], "--name", name, "--data-dir", os.path.join(work_directory(), name)]
    command += ["--listen-client-urls", client_url, "--advertise-client-urls", client_url]
    command += ["--listen-peer-urls", peer_url, "--initial-advertise-peer-urls", peer_url]
    return start([*command, *flags], name)


def tcp_proxy(*flags):
    return start([PROGRAMS["ours"], "gateway", "start", f"--listen-addr={TCP_PROXY}", *flags], "gateway")


def etcdctl(endpoints, *words):
    """Runs etcd's etcdctl, retrying for up to PATIENCE seconds. Returns its output."""
    end = time.monotonic() + PATIENCE
    while True:
        result = subprocess.run(
            [ETCDCTL, "--endpoints", endpoints, *words], capture_output=True, text=True, env={"ETCDCTL_API": "3"}
        )
        if result.returncode == 0 or time.monotonic() > end:
            assert result.returncode == 0, f"etcdctl {' '.join(words)}: {result.stderr}"
            return result.stdout
        time.sleep(0.05)


def wait_for_names(endpoint, expected):
    """A member can serve clients before the others have announced their names."""

    def members():
        return sorted(row.split(", ")[1:3] for row in etcdctl(endpoint, "member", "list").splitlines())

    wait_for(lambda: members() == [["started", name] for name in expected], f"{endpoint} to list {expected}")


def assert_fails(process, reason):
    """Checks that the process exits with status 1 and logs the reason."""
    assert process.wait(PATIENCE) == 1 and reason in text(process), text(process)[-1500:]


@pytest.fixture(autouse=True)
def dns():
    """Starts dnsmasq with the records for cluster.test, and makes it this namespace's resolver."""
    resolv_conf = Path(work_directory(), "resolv.conf")
    resolv_conf.write_text("nameserver 127.0.0.1\noptions timeout:30\n")
    subprocess.run(["mount", "--bind", resolv_conf, "/etc/resolv.conf"], check=True)
    names = [f"m{number}.cluster.test" for number in (1, 2, 3)]
    start(
        ["dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--user=root", "--pid-file"]
        + [f"--host-record=m{number}.cluster.test,127.0.1.{number}" for number in (1, 2, 3)]
        # Nothing responds there.
        + ["--server=/silent.test/127.0.0.1#5300"]
        # Nothing listens at the first address. The order of the two changes with each request.
        + ["--host-record=all.cluster.test,127.0.1.0", "--host-record=all.cluster.test,127.0.1.2"]
        + [f"--srv-host=_etcd-server._tcp.cluster.test,{name},2380" for name in names]
        + [f"--srv-host=_etcd-client-blue._tcp.cluster.test,{name},2379" for name in names],
        "dnsmasq",
    )
    # A member that starts before the DNS server gets no records, and exits.
    wait_for(lambda: socket.socket().connect_ex(("127.0.0.1", 53)) == 0, "the DNS server")


@pytest.fixture
def members():
    """m1, m2 and m3, which know only the domain. Each has the key `large`."""
    members = [
        member(kind, f"m{number}", f"127.0.1.{number}", "--discovery-srv=cluster.test")
        for number, kind in enumerate(["ours", "ours", "real"], 1)
    ]
    for number in (1, 2, 3):
        etcdctl(f"127.0.1.{number}:2379", "put", "large", LARGE)
    return members


def test_three_members_find_each_other_in_srv_records(members):
    for number in (1, 2, 3):
        wait_for_names(f"127.0.1.{number}:2379", ["m1", "m2", "m3"])
    assert_fails(
        member("ours", "m9", "127.0.1.9", "--discovery-srv=cluster.test"),
        'cannot find local etcd member \\"m9\\" in SRV records',
    )
    assert_fails(
        member("ours", "m8", "127.0.1.8", "--discovery-srv=other.test"),
        "error querying DNS SRV records for _etcd-server",
    )


def reaches_each_member_through_the_tcp_proxy():
    etcdctl(TCP_PROXY, "put", "large", LARGE)
    # Each command opens a new connection, which goes to the next member.
    return all(etcdctl(TCP_PROXY, "get", "large", "--print-value-only") == LARGE + "\n" for _ in range(6))


def test_the_tcp_proxy_continues_when_a_member_fails_and_finds_members_in_dns(members):
    # With a fixed list of endpoints, the proxy skips a dead member.
    process = tcp_proxy("--endpoints=127.0.1.1:2379,127.0.1.2,http://127.0.1.3:2379")
    assert reaches_each_member_through_the_tcp_proxy()
    kill(members[0])
    for _ in range(6):
        subprocess.run(
            [ETCDCTL, f"--endpoints={TCP_PROXY}", *PATIENT_READ],
            check=True,
            capture_output=True,
            env={"ETCDCTL_API": "3"},
        )
    assert text(process).count("deactivated endpoint") == 1, text(process)
    kill(process)

    # SRV records work too, but these plaintext endpoints need --insecure-discovery.
    process = tcp_proxy("--discovery-srv=cluster.test", "--discovery-srv-name", "blue", "--insecure-discovery")
    assert reaches_each_member_through_the_tcp_proxy()
    kill(process)
    assert_fails(tcp_proxy("--discovery-srv=cluster.test", "--discovery-srv-name=blue"), "no endpoints found")

    # If one address of a host name is dead, the proxy tries the other.
    process = tcp_proxy("--endpoints=all.cluster.test:2379")
    assert reaches_each_member_through_the_tcp_proxy()
    assert "deactivated endpoint" not in text(process), "the proxy uses only one address of a host name"


def test_the_tcp_proxy_avoids_a_member_that_does_not_reply_to_a_connection(members):
    busy = socket.create_server(("127.0.1.9", 2379), backlog=0)
    # These connections fill the listener's accept queue, so the kernel ignores any others.
    waiting = [socket.socket() for _ in range(4)]
    for client in waiting:
        client.setblocking(False)
        client.connect_ex(busy.getsockname())
    process = tcp_proxy("--endpoints=127.0.1.9:2379,127.0.1.2:2379")
    wait_for(
        lambda: etcdctl(TCP_PROXY, "get", "large") and "it does not respond" in text(process),
        "the proxy to avoid the member",
    )


def test_our_etcdctl_finds_the_remaining_members_in_dns(members):
    kill(members[0])
    result = subprocess.run(
        [
            program("etcdctl"),
            "--discovery-srv=cluster.test",
            "--discovery-srv-name=blue",
            *PATIENT_READ,
            "--print-value-only",
        ],
        capture_output=True,
        text=True,
        env={},
        check=True,
    )
    assert result.stdout == LARGE + "\n"


def test_three_members_find_each_other_through_etcd_and_a_fourth_is_rejected():
    service = "127.0.2.1:2379"
    registry = member("real", "service", "127.0.2.1", "--initial-cluster=service=http://127.0.2.1:2380")
    flags = ["--discovery-token=blue", f"--discovery-endpoints=http://{service}"]
    etcdctl(service, "put", "/_etcd/registry/blue/_config/size", "3")
    members = []
    for number in (1, 2, 3):
        members.append(member("ours", f"d{number}", f"127.0.3.{number}", *flags))
        if number < 3:
            wait_for(lambda: f'found-peers":{number}' in text(members[0]), f"d1 to find {number} members")
    wait_for_names("127.0.3.1:2379", ["d1", "d2", "d3"])
    etcdctl("127.0.3.3:2379", "put", "a", "1")
    assert_fails(member("ours", "d4", "127.0.3.4", *flags), "discovery: cluster is full")
    assert_fails(member("ours", "d5", "127.0.3.5", "--discovery-token=red", flags[1]), "discovery: size key not found")
    # The members need the service only once.
    kill(registry)
    kill(members[0])
    member("ours", "d1", "127.0.3.1", *flags)
    assert etcdctl("127.0.3.1:2379", "get", "a", "--print-value-only") == "1\n"


def test_two_members_elect_a_leader_and_accept_tls_while_lookups_of_the_third_get_no_reply():
    silent = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    silent.bind(("127.0.0.1", 5300))
    cluster = "--initial-cluster=e1=http://127.0.4.1:2380,e2=http://127.0.4.2:2380,e3=http://e3.silent.test:2380"
    members = [
        member(
            "ours",
            f"e{number}",
            f"127.0.4.{number}",
            cluster,
            "--auto-tls",
            f"--listen-client-urls=https://127.0.4.{number}:2379",
            f"--advertise-client-urls=https://127.0.4.{number}:2379",
        )
        for number in (1, 2)
    ]
    wait_for(lambda: all("ready to serve client requests" in text(process) for process in members), "a leader")
    context = ssl.create_default_context()
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    # The resolver gives up after a minute. Until then, more and more lookups could wait.
    deadline = time.monotonic() + 8
    while time.monotonic() < deadline:
        for number in (1, 2):
            with socket.create_connection((f"127.0.4.{number}", 2379), 25) as connection:
                context.wrap_socket(connection).close()
        time.sleep(0.2)
    silent.close()
