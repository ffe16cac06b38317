"""test_peer_dns.py: members that know each other by name, while DNS is silent, incomplete or changing.

Each test has its own network namespace, whose resolv.conf points to a name server inside the test.
ETCD_TEST_KIND=newest shows what etcd does.
"""

import json
import socket
import struct
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import grpc
import pytest

from harness.api import METHODS, pb
from harness.authorities import leaf, root, tls_flags
from harness.clients.flags import is_accepted
from harness.faults.network import MBIT, Network
from harness.members import PATIENCE, STEADY, Cluster, wait_for
from harness.servers import IS_LONG, at_end, certificates, work_directory
from harness.workloads.bench import key, put
from harness.workloads.expensive import KIND, call, put_all

pytestmark = pytest.mark.own_network

DNS_HEADER_BYTES = 12
#: A compressed name that points to offset 12, where the question's name is.
QUESTION_NAME_POINTER = 0xC00C
TYPE_A = 1
TYPE_PTR = 12
CLASS_INTERNET = 1


def encode_name(name):
    return b"".join(bytes([len(label)]) + label.encode() for label in name.split(".")) + b"\0"


class NameServer(threading.Thread):
    """Serves the A records in `addresses` and the PTR records in `pointers`.

    While `answering` is clear, queries wait. Those for `hanging` names are dropped.
    """

    def __init__(self):
        super().__init__(daemon=True)
        self.addresses = {}
        self.pointers = {}
        self.answering = threading.Event()
        self.answering.set()
        self.hanging = set()
        #: The hanging names that have been queried so far.
        self.dropped = set()
        self.socket = socket.socket(type=socket.SOCK_DGRAM)
        self.socket.bind(("127.0.0.1", 53))

    def run(self):
        while True:
            query, client = self.socket.recvfrom(512)
            self.answering.wait()
            if answer := self.answer(query):
                self.socket.sendto(answer, client)

    def answer(self, query):
        """Builds the response to a query (RFC 1035, section 4.1), or returns None to drop it."""
        # The question is a name (length-prefixed labels and a zero byte), a 2-byte type and a 2-byte class.
        labels = []
        end = DNS_HEADER_BYTES
        while length := query[end]:
            labels.append(query[end + 1 : end + 1 + length].decode())
            end += 1 + length
        name = ".".join(labels)
        if name in self.hanging:
            self.dropped.add(name)
            return None

        # Each record has the type that was asked for, and a TTL of 0, which forbids caching.
        known = name in self.pointers or self.addresses.get(name)
        (wanted,) = struct.unpack_from("!H", query, end + 1)
        values = {
            TYPE_A: [socket.inet_aton(address) for address in self.addresses.get(name, [])],
            TYPE_PTR: [encode_name(host) for host in self.pointers.get(name, [])],
        }
        records = [
            struct.pack("!HHHIH", QUESTION_NAME_POINTER, wanted, CLASS_INTERNET, 0, len(value)) + value
            for value in values.get(wanted, [])
        ]

        # The response has the query's ID, the flags, the question and answer counts, the question and the records. The
        # flags mark an authoritative response, and their last hex digit is the response code.
        no_error, no_such_name = 0x8580, 0x8583
        return (
            query[:2]
            + struct.pack("!HHH4x", no_error if known else no_such_name, 1, len(records))
            + query[DNS_HEADER_BYTES : end + 5]
            + b"".join(records)
        )


@pytest.fixture
def dns():
    configuration = Path(work_directory(), "resolv.conf")
    configuration.write_text("nameserver 127.0.0.1\noptions timeout:30 attempts:5\n")
    subprocess.run(["mount", "--bind", configuration, "/etc/resolv.conf"], check=True)
    server = NameServer()
    server.start()
    return server


class NamedCluster(Cluster):
    """Members whose peer URLs have names that resolve to `address` at first."""

    def __init__(self, dns, address, flags=(), network=None, size=3):
        self.dns = dns
        self.address = address
        super().__init__([KIND] * size, [*STEADY, *flags], network)

    def create(self, kind):
        member = super().create(kind)
        member.peer_host = f"m{self.created}.cluster.test"
        self.dns.addresses[member.peer_host] = [self.address]
        return member


def test_a_silent_name_server_does_not_lock_out_tls_clients(dns):
    """The leader looks up the name in a peer's certificate for each connection, and a restarted follower keeps opening
    new ones.
    """
    directory = certificates()
    dns.addresses["db.example"] = ["127.0.0.1"]
    flags = [
        f"--cert-file={directory}/server.pem",
        f"--key-file={directory}/server.key",
        f"--peer-cert-file={directory}/server.pem",
        f"--peer-key-file={directory}/server.key",
        f"--peer-trusted-ca-file={directory}/ca.pem",
        "--peer-client-cert-auth",
        *STEADY,
    ]
    cluster = Cluster(
        [KIND] * 3, flags, credentials=grpc.ssl_channel_credentials(Path(directory, "ca.pem").read_bytes())
    ).start()
    leader = cluster.leader()
    follower = cluster.followers()[0]
    lease = cluster.ask("LeaseGrant", pb.LeaseGrantRequest(TTL=3600)).ID

    # Only the follower's certificate needs a lookup. Otherwise its own lookups could keep it from dialing.
    follower.flags += [
        f"--peer-client-cert-file={directory}/elsewhere.pem",
        f"--peer-client-key-file={directory}/elsewhere.key",
    ]
    follower.kill()
    dns.answering.clear()
    follower.spawn()

    # While the leader's lookups pile up, new clients must still get through their TLS handshakes.
    with ThreadPoolExecutor(10) as pool:
        clients = []
        for _ in range(10):
            time.sleep(3 if IS_LONG else 1)
            clients.append(pool.submit(call, leader, "Status", timeout=15))
    failures = sum(bool(client.exception()) for client in clients)
    assert failures == 0

    dns.answering.set()
    wait_for(lambda: follower.ask("Put", put(0)), "the follower to rejoin")
    # Unlike a put, this is always forwarded on a connection that the follower has opened.
    wait_for(
        lambda: follower.ask("LeaseTimeToLive", pb.LeaseTimeToLiveRequest(ID=lease)).TTL > 0,
        "the leader to accept the follower's certificate",
    )


def test_a_wildcard_certificate_matches_any_name_of_the_peers_address(dns):
    """A pod has a PTR record for each Service that it's behind. DNS only counts if /etc/hosts lacks the address."""
    hosts = Path(work_directory(), "hosts")
    hosts.write_text("")
    subprocess.run(["mount", "--bind", hosts, "/etc/hosts"], check=True)
    dns.pointers["1.0.0.127.in-addr.arpa"] = ["pod.first.test", "pod.second.test", "p d.malformed.test"]
    authority = root()
    domains = ["first", "second", "malformed", "alias", "comment"]
    peers = {domain: leaf(authority, subjectAltName=f"DNS:*.{domain}.test") for domain in domains}

    def accepted_domains():
        member = (
            Cluster([KIND], tls_flags(leaf(authority), [authority], "peer-"), peer_scheme="https").start().members[0]
        )
        return [domain for domain, peer in peers.items() if is_accepted(member.peer_port, peer.path, peer.key_path)]

    assert accepted_domains() == ["first", "second"]
    hosts.write_text("127.0.0.1 localhost\n127.0.0.1 pod pod.alias.test # pod.comment.test\n127.0.0.2 pod.first.test\n")
    assert accepted_domains() == ["alias"]


def test_leases_are_renewed_at_a_follower_while_the_names_of_dead_members_hang(dns):
    """Renewals that arrive together need new connections to the leader, and so a lookup of its name."""
    cluster = NamedCluster(dns, "127.0.0.1", size=5).start()
    follower, _, *dead = cluster.followers()
    leases = [cluster.ask("LeaseGrant", pb.LeaseGrantRequest(TTL=3600)).ID for _ in range(40)]
    for member in dead:
        dns.hanging.add(member.peer_host)
        member.kill()
    wait_for(lambda: dns.dropped == dns.hanging, "lookups of the dead members")
    # Give every survivor time to redial.
    time.sleep(0.5)

    requests = (pb.LeaseKeepAliveRequest(ID=lease).SerializeToString() for lease in leases)
    with follower.channel() as channel:
        replies = channel.stream_stream(METHODS["LeaseKeepAlive"].path)(requests, timeout=PATIENCE)
        assert [pb.LeaseKeepAliveResponse.FromString(reply).TTL for reply in replies] == [3600] * len(leases)


def test_a_peer_is_accepted_while_other_names_in_its_certificate_hang(dns):
    dns.hanging = {f"dead{number}.test" for number in range(10)}
    dns.addresses["healthy.test"] = ["127.0.0.1"]
    names = ",".join(f"DNS:{name}" for name in [*dns.hanging, "healthy.test"])
    pem = f"{work_directory()}/shared.pem"
    private_key = f"{work_directory()}/shared.key"
    command = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=peer".split()
    command += ["-addext", f"subjectAltName={names}", "-out", pem, "-keyout", private_key]
    subprocess.run(command, check=True)
    flags = [
        f"--peer-cert-file={pem}",
        f"--peer-key-file={private_key}",
        f"--peer-trusted-ca-file={pem}",
        "--peer-client-cert-auth",
    ]
    (member,) = Cluster(["ours"], flags, peer_scheme="https").start().members
    assert is_accepted(member.peer_port, pem, private_key)
    # Shutdown mustn't wait for the lookups either.
    member.stop()


@pytest.mark.parametrize("first_address", ["refuses", "drops"])
def test_a_new_member_joins_peers_that_answer_only_at_their_second_address(dns, first_address):
    dead = "127.0.0.2"
    alive = "127.0.0.3"
    cluster = NamedCluster(dns, alive, ["--strict-reconfig-check=false"], Network(alive), size=2).start()
    for member in cluster.members:
        if first_address == "drops":
            # Linux drops SYNs while a listener's accept queue is full.
            at_end(socket.create_server((dead, member.advertised_port), backlog=0).close)
            at_end(socket.create_connection((dead, member.advertised_port)).close)
        dns.addresses[member.peer_host] = [dead, alive]
        assert socket.getaddrinfo(member.peer_host, 0)[0][4][0] == dead, "the resolver has reordered the addresses"
    new = cluster.add(KIND)
    wait_for(lambda: new.ask("Put", put(0)), "the new member to join")


def test_a_follower_that_dies_during_a_snapshot_catches_up_at_its_new_address(dns):
    old = "10.0.0.3"
    new = "10.0.0.4"
    for address in old, new:
        subprocess.run(["ip", "address", "add", f"{address}/32", "dev", "lo"], check=True)
    network = Network("0.0.0.0")
    cluster = NamedCluster(
        dns, "127.0.0.1", ["--snapshot-count=100", "--experimental-snapshot-catchup-entries=10"], network
    ).start()
    leader = cluster.leader()
    follower, other = cluster.followers()
    dns.addresses[follower.peer_host] = [old]
    follower.kill()
    put_all(leader, lambda number: (key(number), bytes(100_000 if IS_LONG else 10_000)), 500, batch=1)
    wait_for(lambda: any(Path(leader.directory, "member/snap").glob("*.snap")), "the leader to save a snapshot")

    # Throttle the link, so the snapshot is still in transit when the follower dies.
    network.limit(MBIT, [leader], [follower])
    follower.spawn()
    wait_for(lambda: network.snapshots[follower.advertised_port], "the transfer to start")

    # The machine vanishes without a FIN or an RST.
    network.silence_connections([follower], [leader, other])
    subprocess.run(["ip", "address", "delete", f"{old}/32", "dev", "lo"], check=True)
    follower.kill()

    dns.addresses[follower.peer_host] = [new]
    network.heal()
    follower.spawn()
    wait_for(lambda: follower.ask("Status").header.revision > 500, "the follower to catch up")


def test_a_new_member_that_cannot_dial_out_logs_why_it_ignores_its_peers(dns):
    *founders, late = NamedCluster(dns, "127.0.0.1").members
    for member in founders:
        member.spawn()
    for member in founders:
        member.wait_until_ready(PATIENCE)
    # The founders stay connected to each other, and can still dial the new member.
    removed = {member.peer_host: dns.addresses.pop(member.peer_host) for member in founders}
    late.spawn()

    def logged(words):
        return [
            json.loads(line)
            for line in late.tail(10_000).splitlines(keepends=True)
            if words in line and line.endswith("\n")
        ]

    warning, *_ = wait_for(
        lambda: logged("ignoring a peer's Raft messages") or logged("peer became active"), "a log line about the peers"
    )
    # Give both founders time to open their streams.
    time.sleep(1)
    assert not logged("peer became active")
    assert warning["level"] == "warn" and "cluster.test" in warning["error"]

    dns.addresses |= removed
    wait_for(lambda: late.ask("Put", put(0)), "the new member to join")
    wait_for(lambda: logged("peer became active"), "the peers to be logged as active")
