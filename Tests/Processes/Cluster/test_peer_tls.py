"""test_peer_tls.py: TLS between members, including certificate checks and how their failures are logged."""

import os
import re
from pathlib import Path

import grpc
import pytest
from cluster_steps import crash_and_recover

from harness.clients.flags import is_accepted
from harness.members import Cluster, wait_for
from harness.servers import Server, certificates
from harness.workloads.load import REPLIES_PER_STEP, cluster_under_load

pytestmark = pytest.mark.usefixtures("repeated_at_night")

#: What the log must explain if the certificates have no SAN. The first line is written at startup, the second one when
#: the member connects to others, and the third one when others connect to it.
EXPLANATIONS = (
    (
        r"guide.pem: other members that connect to 127.0.0.1 will refuse this certificate: "
        r"it has no subject alternative name"
    ),
    r"cannot reach a peer.*it has no subject alternative name \(SAN\), and its common name .*127.0.0.1.* is not used",
    r"rejected connection.*it rejects our certificate: wrong name \(SAN\)",
)


@pytest.fixture(scope="module")
def folder():
    """The directory with the test certificates."""
    return Path(certificates())


@pytest.mark.essential
@pytest.mark.both_builds
def test_a_killed_leader_loses_no_write_while_clients_and_members_check_certificates(folder):
    flags = [
        f"--{prefix}{name}"
        for prefix in ("", "peer-")
        for name in (
            f"cert-file={folder}/server.pem",
            f"key-file={folder}/server.key",
            f"trusted-ca-file={folder}/ca.pem",
            "client-cert-auth",
        )
    ]
    credentials = grpc.ssl_channel_credentials(
        *((folder / name).read_bytes() for name in ("ca.pem", "alice.key", "alice.pem"))
    )
    with cluster_under_load(["ours"] * 3, flags=flags, credentials=credentials) as (cluster, load):
        crash_and_recover(load, cluster.leader())
        load.wait_for_replies(REPLIES_PER_STEP)
        load.finish()


@pytest.mark.etcd
def test_members_of_both_programs_create_their_own_certificates():
    kinds = ["ours", "ours", "real"]
    with cluster_under_load(kinds, flags=["--peer-auto-tls"], peer_scheme="https") as (cluster, load):
        for member in cluster.members:
            cluster.move_leader(member)
            load.wait_for_replies(REPLIES_PER_STEP)
            assert sorted(os.listdir(f"{member.directory}/fixtures/peer")) == ["cert.pem", "key.pem"]
        load.finish()


@pytest.mark.parametrize("kind", ["ours", pytest.param("real", marks=pytest.mark.etcd)])
@pytest.mark.parametrize("skips", [False, True], ids=["checked", "skipped"])
def test_a_member_accepts_others_only_from_the_addresses_in_their_certificates(folder, kind, skips):
    """The addresses that its DNS names resolve to count too. A flag skips the check."""
    # Whether a peer connecting from 127.0.0.1 should be accepted, by certificate name.
    accepted = {"server": True, "named": True, "bare": True, "alice": skips, "moved": skips}
    flags = [
        f"--peer-cert-file={folder}/server.pem",
        f"--peer-key-file={folder}/server.key",
        f"--peer-trusted-ca-file={folder}/ca.pem",
    ]
    server = Server(kind, flags=flags)
    server.flags += [f"--listen-peer-urls=https://127.0.0.1:{server.peer_port}"]
    server.flags += ["--experimental-peer-skip-client-san-verification"] * skips
    server.start()
    actual = {name: is_accepted(server.peer_port, f"{folder}/{name}.pem", f"{folder}/{name}.key") for name in accepted}
    assert actual == accepted


@pytest.mark.etcd
def test_the_log_explains_why_certificates_with_only_a_common_name_fail(folder):
    """Many guides create such certificates."""
    flags = [
        f"--peer-cert-file={folder}/guide.pem",
        f"--peer-key-file={folder}/guide.key",
        f"--peer-trusted-ca-file={folder}/ca.pem",
    ]
    ours, _ = [member.spawn() for member in Cluster(["ours", "real"], flags=flags, peer_scheme="https").members]
    for explanation in EXPLANATIONS:
        wait_for(lambda: re.search(explanation, ours.tail(1000)), f"this line in the log: {explanation}")
