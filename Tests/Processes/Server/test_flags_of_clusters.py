"""test_flags_of_clusters.py: tests the flags for elections, catching up, peer TLS and discovery.

Each docstring lists the flags that its test covers, and test_flags.py reads them to find untested flags. Most of these
tests wait for a timeout, so their servers run concurrently.
"""

import base64
import contextlib
import os
import re
import socket
import ssl
import time
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import grpc
import pytest

from harness.api import pb
from harness.clients.flags import is_accepted, read_frames, request
from harness.clients.http2 import PING, PREFACE, RST_STREAM, SETTINGS
from harness.members import STEADY, Cluster, wait_for
from harness.servers import Server, certificates, free_ports

pytestmark = [pytest.mark.prerelease, pytest.mark.slow]


def run_concurrently(function, *arguments):
    """Calls the function concurrently with each argument list, and returns the results."""
    with ThreadPoolExecutor(len(arguments)) as pool:
        return list(pool.map(lambda words: function(*words), arguments))


# ---- Elections --------------------------------------------------------------------------------------------


def term_without_quorum(*flags):
    """The term that a member reaches in eight seconds, while the other member of its cluster is missing."""
    (port,) = free_ports(1)
    cluster = f"--initial-cluster=default=http://127.0.0.1:2380,b=http://127.0.0.1:{port}"
    server = Server("ours", name="lonely", flags=["--heartbeat-interval=50", cluster, *flags]).spawn()
    time.sleep(8)
    server.kill()
    return max([0, *(int(term) for term in re.findall(r'"term":(\d+)', server.tail(1000)))])


def test_without_pre_vote_each_election_timeout_raises_the_term():
    """--election-timeout --pre-vote"""
    short_timeout, long_timeout, with_pre_vote = run_concurrently(
        term_without_quorum,
        ["--pre-vote=false", "--election-timeout=500"],
        ["--pre-vote=false", "--election-timeout=20000"],
        ["--election-timeout=500"],
    )
    # Only the first member starts real elections, about one every 0.5 to 1 seconds. The others stay at a low term.
    assert short_timeout > 3 >= max(long_timeout, with_pre_vote)


#: The election timeout in `observe_cluster`, minus the time between the leader's last heartbeat and its crash.
WHOLE_TIMEOUT = 7.7


def observe_cluster(*flags):
    """Starts three members, adds a learner, kills the leader, and pauses the last follower.

    Returns how many seconds each election took, whether the learner was accepted, and the last leader's log.
    """
    cluster = Cluster(["ours"] * 3, flags=["--election-timeout=8000", *flags])
    observed = SimpleNamespace(adds_member=False)
    begin = time.monotonic()
    for member in cluster.members:
        member.spawn()
    leader = cluster.leader()
    observed.first_election = time.monotonic() - begin
    # The strict check rejects changes until all members have been connected for five seconds.
    restarted = cluster.followers()[0]
    restarted.kill()
    restarted.spawn().wait_until_ready()
    with contextlib.suppress(grpc.RpcError):
        leader.ask("MemberAdd", pb.MemberAddRequest(peerURLs=["http://127.0.0.1:9"], isLearner=True))
        observed.adds_member = True
    begin = time.monotonic()
    leader.kill()
    leader = cluster.leader()
    observed.second_election = time.monotonic() - begin
    # Make the new leader send more than the kernel will buffer for a member that isn't reading.
    next(member for member in cluster.running if member is not leader).pause()
    with ThreadPoolExecutor(12) as pool:
        for number in range(12):
            pool.submit(leader.ask, "Put", pb.PutRequest(key=b"%d" % number, value=bytes(1_400_000)), timeout=1)
    # Wait until both the read timeout (9 s) and the write timeout (6 s) have passed.
    time.sleep(13)
    observed.log = leader.tail(1000)
    cluster.close()
    return observed


@pytest.fixture(scope="module")
def clusters():
    """Observations from a cluster with the flags under test, and from one with their defaults."""
    return run_concurrently(
        observe_cluster,
        [
            "--initial-election-tick-advance=false",
            "--strict-reconfig-check=false",
            "--experimental-early-election=false",
            "--raft-read-timeout=9s",
            "--raft-write-timeout=6s",
        ],
        [],
    )


def test_the_first_election_can_wait_for_a_whole_timeout(clusters):
    """--initial-election-tick-advance"""
    with_flags, defaults = clusters
    assert with_flags.first_election > WHOLE_TIMEOUT >= defaults.first_election


def test_the_election_after_a_crash_can_wait_for_a_whole_timeout(clusters):
    """--experimental-early-election"""
    with_flags, defaults = clusters
    assert with_flags.second_election > WHOLE_TIMEOUT >= defaults.second_election


def test_without_the_strict_check_a_member_can_be_added_just_after_a_restart(clusters):
    """--strict-reconfig-check"""
    with_flags, defaults = clusters
    assert with_flags.adds_member and not defaults.adds_member


def test_connections_to_a_paused_member_time_out(clusters):
    """--raft-read-timeout --raft-write-timeout"""
    with_flags, _ = clusters
    assert "sent nothing for 9000 ms" in with_flags.log
    assert "waiting bytes in 6000 ms" in with_flags.log


# ---- TLS --------------------------------------------------------------------------------------------------


@pytest.fixture(scope="module")
def folder():
    return certificates()


def cert_and_key(folder, name):
    return f"{folder}/{name}.pem", f"{folder}/{name}.key"


def start_with_tls(folder, *flags):
    """Starts a member with TLS on both ports and acts as its peer. Returns the member and the common name in the client
    certificate that it presents."""
    server = Server("ours")
    (our_port,) = free_ports(1)
    server.flags = [
        f"--listen-client-urls=https://127.0.0.1:{server.client_port}",
        "--auto-tls",
        f"--listen-peer-urls=https://127.0.0.1:{server.peer_port}",
        "--initial-advertise-peer-urls=https://127.0.0.1:2380",
        f"--initial-cluster=default=https://127.0.0.1:2380,b=https://127.0.0.1:{our_port}",
        f"--peer-trusted-ca-file={folder}/ca.pem",
        f"--peer-cert-file={folder}/server.pem",
        f"--peer-key-file={folder}/server.key",
        "--peer-skip-client-san-verification",
        *flags,
    ]

    # Listen as member b, and see which certificate the member presents when it dials us.
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*cert_and_key(folder, "server"))
    context.load_verify_locations(f"{folder}/ca.pem")
    context.verify_mode = ssl.CERT_REQUIRED
    with socket.create_server(("127.0.0.1", our_port)) as listener:
        listener.settimeout(30)
        server.spawn()
        try:
            with context.wrap_socket(listener.accept()[0], server_side=True) as session:
                name = dict(pair[0] for pair in session.getpeercert()["subject"])["commonName"]
        except OSError as error:
            name = str(error)
    wait_for(lambda: is_accepted(server.peer_port, *cert_and_key(folder, "alice")), "the peer port")
    return server, name


def test_a_member_can_call_others_with_a_second_certificate(folder):
    """--peer-client-cert-file --peer-client-key-file"""
    _, name = start_with_tls(
        folder, f"--peer-client-cert-file={folder}/elsewhere.pem", f"--peer-client-key-file={folder}/elsewhere.key"
    )
    # That's the common name in elsewhere.pem.
    assert name == "db"


def test_a_member_creates_its_own_certificate_for_clients(folder):
    """--auto-tls"""
    server, _ = start_with_tls(folder)
    assert os.path.exists(f"{server.directory}/fixtures/client/cert.pem")


def test_a_peer_needs_a_certificate(folder):
    """--peer-client-cert-auth"""
    server, _ = start_with_tls(folder, "--peer-client-cert-auth")
    assert not is_accepted(server.peer_port)
    assert is_accepted(server.peer_port, *cert_and_key(folder, "elsewhere"))


@pytest.mark.parametrize(
    "flag, refused",
    [
        ("--peer-cert-allowed-cn=alice", "elsewhere"),
        ("--peer-cert-allowed-hostname=alice.example", "elsewhere"),
        ("--peer-crl-file={folder}/revoked.der", "revoked"),
    ],
)
def test_a_peer_with_another_name_or_a_revoked_certificate_is_refused(folder, flag, refused):
    """--peer-cert-allowed-cn --peer-cert-allowed-hostname --peer-crl-file"""
    server, _ = start_with_tls(folder, flag.format(folder=folder))
    assert not is_accepted(server.peer_port, *cert_and_key(folder, refused))


@pytest.mark.parametrize(
    "flag, accepted", [("--tls-min-version=TLS1.3", [False, True]), ("--tls-max-version=TLS1.2", [True, False])]
)
def test_other_versions_of_tls_are_refused(folder, flag, accepted):
    """--tls-min-version --tls-max-version"""
    server, _ = start_with_tls(folder, flag)
    versions = ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3
    results = [is_accepted(server.peer_port, *cert_and_key(folder, "alice"), version=version) for version in versions]
    assert results == accepted


# ---- Discovery --------------------------------------------------------------------------------------------


@pytest.mark.parametrize("trust", ["--discovery-cacert={folder}/ca.pem", "--discovery-insecure-skip-tls-verify"])
def test_a_member_finds_its_cluster_through_a_service_that_requires_tls_a_certificate_and_a_password(folder, trust):
    """--discovery-token --discovery-endpoints --discovery-insecure-transport --discovery-user --discovery-password
    --discovery-cert --discovery-key --discovery-cacert --discovery-insecure-skip-tls-verify"""
    service = Server("ours", name="service")
    service.flags = [
        f"--listen-client-urls=https://127.0.0.1:{service.client_port}",
        f"--cert-file={folder}/server.pem",
        f"--key-file={folder}/server.key",
        f"--trusted-ca-file={folder}/ca.pem",
        "--client-cert-auth",
    ]
    service.spawn()
    context = ssl._create_unverified_context()
    context.load_cert_chain(*cert_and_key(folder, "alice"))
    wait_for(lambda: is_accepted(service.port, *cert_and_key(folder, "alice")), "the discovery service")

    # Register a cluster of size 1 ("MQ==" in base64) under the token t, and enable auth.
    size = {"key": base64.b64encode(b"/_etcd/registry/t/_config/size").decode(), "value": "MQ=="}
    for path, body in (
        ("kv/put", size),
        ("auth/user/add", {"name": "root", "password": "p"}),
        ("auth/user/grant", {"user": "root", "role": "root"}),
        ("auth/enable", {}),
    ):
        request(service.port, "/v3/" + path, body, context=context)

    # `start` waits until the member is ready, which requires discovery to succeed.
    Server(
        "ours",
        name="found",
        flags=[
            "--initial-cluster=",
            "--discovery-token=t",
            f"--discovery-endpoints={service.address}",
            "--discovery-insecure-transport=false",
            "--discovery-user=root",
            "--discovery-password=p",
            f"--discovery-cert={folder}/alice.pem",
            f"--discovery-key={folder}/alice.key",
            trust.format(folder=folder),
        ],
    ).start()


def observe_discovery(scheme, seconds, *flags):
    """Acts as a discovery service that never replies. Returns the member's frames and how long it stayed connected."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(30)
        server = Server(
            "ours",
            name="patient",
            flags=[
                "--initial-cluster=",
                "--discovery-token=t",
                f"--discovery-endpoints={scheme}://127.0.0.1:{listener.getsockname()[1]}",
                *flags,
            ],
        )
        server.spawn()
        connection, _ = listener.accept()
        begin = time.monotonic()
        with connection:
            if scheme == "http":
                connection.sendall(SETTINGS)
                connection.recv(len(PREFACE), socket.MSG_WAITALL)
            frames = read_frames(connection, seconds)
        server.kill()
        return frames, time.monotonic() - begin


@pytest.fixture(scope="module")
def silent_service():
    """The result of `observe_discovery` for each case. A case is a scheme, the seconds to observe, and flags."""
    cases = {
        "usual": ("https", 6),
        "dialing": ("https", 6, "--discovery-dial-timeout=20s"),
        "asking": ("http", 6, "--discovery-request-timeout=1s"),
        "pinging": (
            "http",
            25,
            "--discovery-request-timeout=1h",
            "--discovery-keepalive-time=13s",
            "--discovery-keepalive-timeout=1s",
        ),
    }
    return dict(zip(cases, run_concurrently(observe_discovery, *cases.values())))


def test_a_member_can_wait_longer_for_the_handshake_of_the_service(silent_service):
    """--discovery-dial-timeout"""
    # We observe for 6 seconds. Only the member with the longer timeout is still connected by the end.
    assert silent_service["dialing"][1] > 5.5 >= silent_service["usual"][1]


def test_a_member_cancels_a_request_to_a_silent_service(silent_service):
    """--discovery-request-timeout"""
    frames, _ = silent_service["asking"]
    assert None in frames or any(kind == RST_STREAM for kind, _, _ in frames)


def test_a_member_pings_a_silent_service_and_then_leaves_it(silent_service):
    """--discovery-keepalive-time --discovery-keepalive-timeout"""
    frames, seconds = silent_service["pinging"]
    assert (PING, 0) in [each[:2] for each in frames if each] and None in frames
    # By default, the first ping is due after 10 seconds, and its response after 6 more.
    assert 13 < seconds < 18.5


# ---- Catching up ------------------------------------------------------------------------------------------


@pytest.mark.parametrize("limit", [100_000, 10_000_000])
def test_a_follower_that_missed_more_than_the_leader_may_keep_gets_a_snapshot(limit):
    """--snapshot-catchup-bytes"""
    cluster = Cluster(["ours"] * 3, [f"--snapshot-catchup-bytes={limit}", *STEADY]).start()
    follower = cluster.followers()[0]
    follower.kill()
    # The follower misses 1 MB, which is between the two limits.
    for _ in range(10):
        cluster.ask("Put", pb.PutRequest(key=b"key", value=bytes(100_000)))
    cluster.ask("Hash")  # This waits until the entries are in the database file.
    assert ("receiving database snapshot" in follower.start().tail(1000)) == (limit == 100_000)
