"""test_discovery.py: members that find each other in DNS or through another cluster, and the gateway.

    python3 test_discovery.py

The test needs SRV records, and members that all use the usual ports, so it starts itself again in a network of its own, which
has only a loopback interface, and with a resolv.conf of its own. There, dnsmasq serves the domain cluster.test:

    m1, m2, m3      127.0.1.1 to 127.0.1.3      the members, found with --discovery-srv; m3 is an etcd
    service         127.0.2.1                   an etcd, through which d1, d2 and d3 find each other
    d1 ... d4       127.0.3.1 to 127.0.3.4      d4 is one too many
    e1, e2          127.0.4.1 and 127.0.4.2     their third member is in the domain silent.test, whose DNS server does not respond

This needs root, or a kernel that lets users create network namespaces.
"""
import fcntl
import os
import socket
import ssl
import struct
import subprocess
import sys
import time

from harness import results
from harness.servers import ETCDCTL, KILLED_WITH_SCRIPT, PROGRAMS, work_directory

INSIDE = "--inside"
OWN_CONTROL = os.environ.get("ETCDCTL_OURS") or os.path.join(os.path.dirname(PROGRAMS["ours"]), "etcdctl")
PATIENCE = 60 * int(os.environ.get("ETCD_TEST_SLOWER", "1"))
#: A read that an election cannot disturb.
PATIENT_READ = ["get", "large", "--consistency=s", f"--command-timeout={PATIENCE}s", f"--dial-timeout={PATIENCE}s"]


def enter_own_network():
    """Starts this script again in new namespaces. Does not return."""
    command = ["unshare", "--net", "--mount"] + ([] if os.geteuid() == 0 else ["--map-root-user"])
    os.execvp(command[0], command + [sys.executable, os.path.abspath(__file__), INSIDE])


def set_up_network():
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as any_socket:
        # SIOCSIFFLAGS with IFF_UP, like `ip link set lo up`, which may not be installed.
        fcntl.ioctl(any_socket, 0x8914, struct.pack("16sh14x", b"lo", 1))
    settings = os.path.join(work_directory(), "resolv.conf")
    with open(settings, "w") as file:
        file.write("nameserver 127.0.0.1\noptions timeout:30\n")
    subprocess.run(["mount", "--bind", settings, "/etc/resolv.conf"], check=True)
    members = [f"m{number}.cluster.test" for number in (1, 2, 3)]
    start(["dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--user=root", "--pid-file"]
          + [f"--host-record=m{number}.cluster.test,127.0.1.{number}" for number in (1, 2, 3)]
          # Nothing responds there.
          + ["--server=/silent.test/127.0.0.1#5300"]
          # Nothing listens at the first address. The order of the two changes with each request.
          + ["--host-record=all.cluster.test,127.0.1.0", "--host-record=all.cluster.test,127.0.1.2"]
          + [f"--srv-host=_etcd-server._tcp.cluster.test,{name},2380" for name in members]
          + [f"--srv-host=_etcd-client-blue._tcp.cluster.test,{name},2379" for name in members], "dnsmasq")
    # A member that starts before the DNS server gets no records, and exits.
    end = time.monotonic() + PATIENCE
    while socket.socket().connect_ex(("127.0.0.1", 53)) != 0 and time.monotonic() < end:
        time.sleep(0.01)


def start(command, name):
    """Starts a program that ends with this script. Its output is in a file."""
    log = open(os.path.join(work_directory(), name + ".log"), "wb")
    environment = {key: value for key, value in os.environ.items() if not key.startswith("ETCD")}
    process = subprocess.Popen(KILLED_WITH_SCRIPT + command, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                               env=environment)
    process.log = log.name
    return process


def member(kind, name, address, *flags):
    return start([
        PROGRAMS[kind], "--name", name, "--data-dir", os.path.join(work_directory(), name),
        "--listen-client-urls", f"http://{address}:2379", "--advertise-client-urls", f"http://{address}:2379",
        "--listen-peer-urls", f"http://{address}:2380", "--initial-advertise-peer-urls", f"http://{address}:2380", *flags,
    ], name)


def text(process):
    with open(process.log, errors="replace") as log:
        return log.read()


def control(endpoints, *words):
    """Runs etcd's etcdctl, again and again until it succeeds or the patience ends. Returns its output."""
    end = time.monotonic() + PATIENCE
    while True:
        result = subprocess.run([ETCDCTL, "--endpoints", endpoints, *words], capture_output=True, text=True,
                                env={"ETCDCTL_API": "3"})
        if result.returncode == 0 or time.monotonic() > end:
            assert result.returncode == 0, f"etcdctl {' '.join(words)}: {result.stderr}"
            return result.stdout
        time.sleep(0.05)


def names(endpoint):
    """The names of all members that have started."""
    end = time.monotonic() + PATIENCE
    while True:
        rows = [row.split(", ") for row in control(endpoint, "member", "list").splitlines()]
        if all(row[1] == "started" for row in rows) or time.monotonic() > end:
            return sorted(row[2] for row in rows)
        time.sleep(0.05)


def wait_for_names(endpoint, expected):
    """A member can serve clients before the others have announced their names."""
    end = time.monotonic() + PATIENCE
    while (found := names(endpoint)) != expected:
        assert time.monotonic() < end, found
        time.sleep(0.1)


def fails(process, reason):
    """Whether the program exits with status 1 and this reason."""
    status = process.wait(PATIENCE)
    assert status == 1 and reason in text(process), f"status {status}, expected {reason}:\n{text(process)[-1500:]}"


def srv_records():
    """three members, one of them etcd, need only a domain"""
    flag = "--discovery-srv=cluster.test"
    members = [member(kind, f"m{number}", f"127.0.1.{number}", flag)
               for number, kind in enumerate(["ours", "ours", "real"], 1)]
    for number in (1, 2, 3):
        control(f"127.0.1.{number}:2379", "put", f"from{number}", "x")
        wait_for_names(f"127.0.1.{number}:2379", ["m1", "m2", "m3"])
    fails(member("ours", "m9", "127.0.1.9", flag), 'cannot find local etcd member \\"m9\\" in SRV records')
    fails(member("ours", "m8", "127.0.1.8", "--discovery-srv=other.test"), "error querying DNS SRV records for _etcd-server")
    return members


def gateway(members):
    """the gateway finds the members in DNS, and continues when one of them fails"""
    assert members, "there are no members"
    for flags in (["--endpoints=127.0.1.1:2379,127.0.1.2,http://127.0.1.3:2379"],
                  ["--discovery-srv=cluster.test", "--discovery-srv-name", "blue", "--insecure-discovery"]):
        process = start([PROGRAMS["ours"], "gateway", "start", "--listen-addr=127.0.0.1:23790", *flags], "gateway")
        control("127.0.0.1:23790", "put", "large", "x" * 100_000)
        for _ in range(6):
            # Each command opens a new connection, which goes to the next member.
            assert control("127.0.0.1:23790", "get", "large", "--print-value-only") == "x" * 100_000 + "\n"
        if members[0].poll() is None:
            members[0].kill()
            members[0].wait()
            for _ in range(6):
                subprocess.run([ETCDCTL, "--endpoints=127.0.0.1:23790", *PATIENT_READ], check=True, capture_output=True,
                               env={"ETCDCTL_API": "3"})
            assert text(process).count("deactivated endpoint") == 1, text(process)
        process.kill()
        process.wait()
    process = start([PROGRAMS["ours"], "gateway", "start", "--listen-addr=127.0.0.1:23790", "--endpoints=all.cluster.test:2379"], "gateway")
    for _ in range(6):
        control("127.0.0.1:23790", "get", "large")
    assert "deactivated endpoint" not in text(process), "the gateway uses only one address of a host name"
    process.kill()
    process.wait()
    untrusted = ["--discovery-srv=cluster.test", "--discovery-srv-name=blue"]
    fails(start([PROGRAMS["ours"], "gateway", "start", *untrusted], "gateway"), "no endpoints found")


def silent_member():
    """the gateway avoids a member that does not reply to a connection; our etcdctl finds the others in DNS"""
    busy = socket.create_server(("127.0.1.9", 2379), backlog=0)
    # These connections fill the queue of the listener, so the system ignores all others.
    waiting = [socket.socket() for _ in range(4)]
    for client in waiting:
        client.setblocking(False)
        client.connect_ex(busy.getsockname())
    process = start([PROGRAMS["ours"], "gateway", "start", "--listen-addr=127.0.0.1:23791",
                     "--endpoints=127.0.1.9:2379,127.0.1.2:2379"], "gateway")
    end = time.monotonic() + PATIENCE
    while "it does not reply" not in text(process):
        control("127.0.0.1:23791", "get", "large")
        assert time.monotonic() < end, text(process)
    process.kill()
    found = subprocess.run([OWN_CONTROL, "--discovery-srv=cluster.test", "--discovery-srv-name=blue", *PATIENT_READ, "--print-value-only"],
                           capture_output=True, text=True, env={}, check=True)
    assert found.stdout == "x" * 100_000 + "\n", found


def discovery_service():
    """three members find each other through etcd, and a fourth is rejected"""
    service = "127.0.2.1:2379"
    registry = member("real", "service", "127.0.2.1", "--initial-cluster=service=http://127.0.2.1:2380")
    flags = ["--discovery-token=blue", f"--discovery-endpoints=http://{service}"]
    control(service, "put", "/_etcd/registry/blue/_config/size", "3")
    members = []
    for number in (1, 2, 3):
        members.append(member("ours", f"d{number}", f"127.0.3.{number}", *flags))
        key = f"found-peers\":{number}"
        end = time.monotonic() + PATIENCE
        while number < 3 and key not in text(members[0]):
            assert time.monotonic() < end, text(members[0])
            time.sleep(0.02)
    wait_for_names("127.0.3.1:2379", ["d1", "d2", "d3"])
    control("127.0.3.3:2379", "put", "a", "1")
    fails(member("ours", "d4", "127.0.3.4", *flags), "discovery: cluster is full")
    fails(member("ours", "d5", "127.0.3.5", "--discovery-token=red", flags[1]), "discovery: size key not found")
    # The members need the service only once.
    registry.kill()
    members[0].kill()
    members[0].wait()
    member("ours", "d1", "127.0.3.1", *flags)
    assert control("127.0.3.1:2379", "get", "a", "--print-value-only") == "1\n"


def silent_dns():
    """two members elect a leader and accept clients with TLS, although no DNS server responds to lookups of the third one's name"""
    silent = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    silent.bind(("127.0.0.1", 5300))
    cluster = "--initial-cluster=e1=http://127.0.4.1:2380,e2=http://127.0.4.2:2380,e3=http://e3.silent.test:2380"
    members = [member("ours", f"e{number}", f"127.0.4.{number}", cluster, "--auto-tls", f"--listen-client-urls=https://127.0.4.{number}:2379",
                      f"--advertise-client-urls=https://127.0.4.{number}:2379") for number in (1, 2)]
    end = time.monotonic() + PATIENCE
    while any("ready to serve client requests" not in text(one) for one in members):
        assert time.monotonic() < end, "two of three members elect no leader while the name of the third cannot be looked up"
        time.sleep(0.02)
    context = ssl.create_default_context()
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    # The resolver gives up after a minute. Until then, more and more lookups could wait.
    end = time.monotonic() + 8
    while time.monotonic() < end:
        for number in (1, 2):
            try:
                with socket.create_connection((f"127.0.4.{number}", 2379), 25) as connection:
                    context.wrap_socket(connection).close()
            except OSError as error:
                raise AssertionError(f"e{number} did not complete a TLS handshake: {error}")
        time.sleep(0.2)
    silent.close()


def main():
    if INSIDE not in sys.argv:
        enter_own_network()
    set_up_network()
    members = []
    results.run(lambda: members.extend(srv_records()), name="srv_records")
    results.run(gateway, members)
    for test in (silent_member, discovery_service, silent_dns):
        results.run(test)
    results.finish()


if __name__ == "__main__":
    main()
