"""test_peer_tls.py: scenarios in which the members use TLS."""
import os
import re

import grpc

from harness.load import SOME, cluster_under_load
from harness.members import Cluster, wait_for
from harness.servers import Server, certificates
from scenarios.crashes_and_partitions import crash_and_recover
from server_flags import is_accepted


def tls(options):
    """Clients and members use TLS, and both sides check certificates. The leader crashes."""
    folder = certificates()
    file = {name: f"{folder}/{name}" for name in ("ca.pem", "server.pem", "server.key", "alice.pem", "alice.key")}
    flags = [f"--{prefix}{name}" for prefix in ("", "peer-") for name in (
        f"cert-file={file['server.pem']}", f"key-file={file['server.key']}", f"trusted-ca-file={file['ca.pem']}", "client-cert-auth")]

    def read(name):
        with open(file[name], "rb") as content:
            return content.read()
    credentials = grpc.ssl_channel_credentials(read("ca.pem"), read("alice.key"), read("alice.pem"))
    with cluster_under_load(options.kinds(3), flags=flags, credentials=credentials) as (cluster, load):
        crash_and_recover(cluster, load, [cluster.leader()])
        return load.finish()


def own_certificates(options):
    """Each member creates its own certificate (--peer-auto-tls). One of them is an etcd."""
    with cluster_under_load(options.kinds(2) + [options.host], flags=["--peer-auto-tls"], peer_scheme="https") as (cluster, load):
        for member in cluster.members:
            cluster.move_leader(member)
            load.wait_for_replies(SOME)
            if sorted(os.listdir(os.path.join(member.directory, "fixtures", "peer"))) != ["cert.pem", "key.pem"]:
                raise AssertionError(f"{member.name} has not created its certificate")
        return load.finish()


def addresses(options):
    """A member accepts others only from the addresses in their certificates, or from those to which the names in them resolve."""
    folder = certificates()
    accepted = {"server": True, "named": True, "bare": True, "alice": False, "moved": False}
    for kind in options.kinds(1) + [options.host]:
        for skips in (False, True):
            server = Server(kind, flags=[f"--peer-{name}" for name in (
                f"cert-file={folder}/server.pem", f"key-file={folder}/server.key", f"trusted-ca-file={folder}/ca.pem")])
            server.flags += [f"--listen-peer-urls=https://127.0.0.1:{server.peer_port}"]
            server.flags += ["--experimental-peer-skip-client-san-verification"] * skips
            server.start()
            found = {name: is_accepted(server.peer_port, f"{folder}/{name}.pem", f"{folder}/{name}.key") for name in accepted}
            server.kill()
            if found != {name: skips or value for name, value in accepted.items()}:
                raise AssertionError(f"{kind} accepted {found}, {'without' if skips else 'with'} the check")
    return f"{len(accepted)} certificates, with and without the check"


#: What the log must explain if the certificates have no SAN. The first line is written at startup, the second one when the member
#: connects to others, and the third one when others connect to it.
EXPLANATIONS = (
    r"guide.pem: other members that connect to 127.0.0.1 will refuse this certificate: it has no subject alternative name",
    r"cannot reach a peer.*it has no subject alternative name \(SAN\), and its common name .*127.0.0.1.* is not used",
    r"rejected connection.*it rejects our certificate: wrong name \(SAN\)",
)


def nameless(options):
    """The certificates of the members have only a common name, as in many guides. The log must say what is wrong."""
    folder = certificates()
    flags = [f"--peer-cert-file={folder}/guide.pem", f"--peer-key-file={folder}/guide.key", f"--peer-trusted-ca-file={folder}/ca.pem"]
    cluster = Cluster(options.kinds(1) + [options.host], flags=flags, peer_scheme="https")
    try:
        ours = cluster.members[0]
        for member in cluster.members:
            member.spawn()
        for explanation in EXPLANATIONS:
            wait_for(lambda: re.search(explanation, ours.tail(1000)), f"this line in the log: {explanation}")
        return f"{len(EXPLANATIONS)} lines explain it"
    finally:
        cluster.close()
