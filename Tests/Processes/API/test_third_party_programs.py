"""test_third_party_programs.py: programs that were written for etcd work with a cluster of ours.

etcd3gw     a Python library that uses the JSON gateway: keys, transactions, leases, locks, watches
systemd     reads our unit file, and waits until the server reports that it is ready
Patroni     keeps PostgreSQL running: it stores in etcd which server is the primary one, and replaces that when it fails
"""

import itertools
import os
import signal
import socket
import subprocess
import threading
from pathlib import Path

import pytest

from harness.api import pb
from harness.clients import patroni
from harness.members import PATIENCE, wait_for
from harness.servers import CHECKOUT, KILLED_WITH_SCRIPT, Server, at_end, free_ports, program, work_directory

pytestmark = [pytest.mark.prerelease, pytest.mark.programs, pytest.mark.slow]


def test_each_part_of_etcd3gw_works(cluster):
    import etcd3gw

    client = etcd3gw.client(host="127.0.0.1", port=cluster.members[0].port, api_path="/v3/")
    other = etcd3gw.client(host="127.0.0.1", port=cluster.members[1].port, api_path="/v3/")

    # Keys and watches. A background thread collects the first two events.
    events, cancel = client.watch("color")
    seen = []
    reader = threading.Thread(
        target=lambda: seen.extend(event["kv"]["value"] for event in itertools.islice(events, 2)), daemon=True
    )
    reader.start()
    client.put("color", "blue")
    assert other.get("color") == [b"blue"]
    assert client.replace("color", "blue", "red") and not client.replace("color", "blue", "green")
    reader.join(PATIENCE)
    cancel()
    assert seen == [b"blue", b"red"], seen
    assert client.create("shape", "round") and not client.create("shape", "square")
    assert [pair[0] for pair in client.get_prefix("sha")] == [b"round"]

    # Leases and locks.
    lease = client.lease(ttl=60)
    client.put("temporary", "x", lease=lease)
    assert lease.refresh() == 60 and lease.keys() == [b"temporary"]
    lease.revoke()
    assert other.get("temporary") == []
    with client.lock("door", ttl=30) as first:
        assert first.is_acquired() and not other.lock("door", ttl=30).acquire()
    assert client.delete("color") and client.delete_prefix("sha")
    assert len(client.members()) == 3 and int(client.status()["dbSize"]) > 0


@pytest.fixture
def systemd(monkeypatch):
    """Stands in for systemd's readiness notification socket. A leading @ marks an abstract socket name."""
    name = f"etcd-{os.getpid()}"
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as supervisor:
        supervisor.bind("\0" + name)
        supervisor.settimeout(PATIENCE)
        monkeypatch.setenv("NOTIFY_SOCKET", "@" + name)
        yield supervisor


def test_a_server_tells_systemd_that_it_is_ready(systemd):
    server = Server("ours").spawn()
    assert systemd.recv(100) == b"READY=1"
    assert server.stop() == -signal.SIGTERM


def test_a_gateway_tells_systemd_that_it_is_ready(systemd):
    command = [program("etcd"), "gateway", "start", f"--listen-addr=127.0.0.1:{free_ports(1)[0]}"]
    at_end(subprocess.Popen(KILLED_WITH_SCRIPT + command).kill)
    assert systemd.recv(100) == b"READY=1"


def test_a_removed_member_reports_to_systemd_before_it_ends(cluster, request):
    """Otherwise systemd would restart it forever."""
    removed = cluster.add("ours", learner=True)
    wait_for(removed.status, "the learner's status")
    removed.stop()
    cluster.ask("MemberRemove", pb.MemberRemoveRequest(ID=cluster.identity(removed)))
    # Create the socket only now, so the notification can't come from an earlier start.
    systemd = request.getfixturevalue("systemd")
    assert removed.spawn().process.wait(PATIENCE) == 0
    assert systemd.recv(100) == b"READY=1"
    assert "run `etcdctl member add`" in removed.tail()


def test_systemd_accepts_our_unit_file():
    unit = Path(work_directory(), "etcd.service")
    unit.write_text(
        Path(CHECKOUT, "Tutorials/deploy/etcd.service").read_text().replace("/usr/local/bin/etcd", program("etcd"))
    )
    result = subprocess.run(["systemd-analyze", "verify", unit], capture_output=True, text=True)
    assert (result.returncode, result.stderr) == (0, "")


def test_patroni_promotes_the_replica_when_the_primary_server_and_the_leader_crash(cluster):
    patroni.fail_over(cluster, "etcd3")
