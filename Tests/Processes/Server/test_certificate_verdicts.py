"""test_certificate_verdicts.py: we accept the certificates that Go etcd accepts, and none that it refuses.

The test presents each setup in certificate_setups.py to our binaries and to Go's, in every role:

    client                              to the client port
    client with an allowed host name    to the client port of a server with --client-cert-allowed-hostname
    peer that connects                  to the peer port
    server                              to etcdctl
    peer that listens                   to a member that dials its peers

It compares with Debian's etcd, or with 3.7 if ETCD_RELEASES is set (servers.py).
"""

import socket
import ssl
import subprocess
import threading
import time
from pathlib import Path

import pytest
from certificate_setups import (
    ALLOWED_HOST,
    CALLED_PEER,
    CALLING_PEER,
    CLIENT,
    HOST,
    LOCAL_NAMES,
    REVOKED,
    REVOKING_CA,
    SERVER,
    SETUPS,
)

from harness.authorities import RSA, bundle, intermediate, leaf, root, tls_flags
from harness.members import PATIENCE, Cluster, wait_for
from harness.servers import PROGRAMS, at_end, free_ports, work_directory

pytestmark = [pytest.mark.etcd, pytest.mark.own_network]

GO = "3.7" if "3.7" in PROGRAMS else "real"


@pytest.fixture(autouse=True)
def local_names(monkeypatch):
    """Gives 127.0.0.1 its names, and makes Debian's etcd follow the rules of a current Go where it can."""
    hosts = Path(work_directory(), "hosts")
    hosts.write_text(f"127.0.0.1 {' '.join(LOCAL_NAMES)}\n")
    subprocess.run(["mount", "--bind", hosts, "/etc/hosts"], check=True)
    # The official binaries never use the C library's resolver.
    monkeypatch.setenv("GODEBUG", "x509negativeserial=0,netdns=go")


def presenting(setup, protocol):
    """A context that presents the setup's certificates, however weak, and checks nothing."""
    context = ssl.SSLContext(protocol)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    context.set_ciphers("DEFAULT:@SECLEVEL=0")
    context.load_cert_chain(bundle([setup.certificate, *setup.sent]), setup.certificate.key_path)
    return context


def is_served(port, setup):
    """Whether a server answers a client with this setup. A timeout is an error, not a verdict."""
    context = presenting(setup, ssl.PROTOCOL_TLS_CLIENT)
    with socket.create_connection(("127.0.0.1", port), PATIENCE) as plain:
        try:
            with context.wrap_socket(plain) as connection:
                connection.sendall(b"GET /version HTTP/1.0\r\n\r\n")
                return connection.recv(100).startswith(b"HTTP/")
        except (ssl.SSLError, ConnectionError):
            return False


class Listener(threading.Thread):
    """Presents a setup to whoever connects, and records whether they accept it."""

    def __init__(self, setup):
        super().__init__(daemon=True)
        self.context = presenting(setup, ssl.PROTOCOL_TLS_SERVER)
        self.context.set_alpn_protocols(["h2"])
        self.socket = socket.create_server(("127.0.0.1", 0))
        self.url = f"https://{setup.host}:{self.socket.getsockname()[1]}"
        self.verdict = None
        at_end(self.socket.close)
        self.start()

    def run(self):
        # A client that refuses sends an alert. One that just hangs up has timed out, and will try again.
        while self.verdict is None:
            try:
                self.context.wrap_socket(self.socket.accept()[0], server_side=True).close()
                self.verdict = True
            except (ssl.SSLError, ConnectionError) as error:
                if isinstance(error, ssl.SSLError) and "EOF" not in str(error):
                    self.verdict = False


def verdicts_of(listeners):
    wait_for(lambda: all(listener.verdict is not None for listener in listeners.values()), "a handshake with each")
    return {name: listener.verdict for name, listener in listeners.items()}


class Judge:
    """Collects the verdicts of one implementation."""

    def __init__(self, kind, own, trusted):
        self.kind = kind
        self.own = own
        self.trusted = trusted

    def member(self, *flags):
        """An unstarted member that uses TLS everywhere but on the port that tells us when it's ready."""
        member = Cluster([self.kind], peer_scheme="https").members[0]
        member.flags = [*tls_flags(self.own, self.trusted), *tls_flags(self.own, self.trusted, "peer-"), *flags]
        return member

    def listening_member(self, *flags):
        revoked = REVOKING_CA.revoke(REVOKED)
        member = self.member(f"--client-crl-file={revoked}", f"--peer-crl-file={revoked}", *flags)
        (member.tls_port,) = free_ports(1)
        member.flags += [f"--listen-client-urls=http://{member.address},https://127.0.0.1:{member.tls_port}"]
        return member.start()

    def incoming(self):
        member = self.listening_member()
        verdicts = {
            role: {name: is_served(port, setup) for name, setup in SETUPS.items()}
            for role, port in ((CLIENT, member.tls_port), (CALLING_PEER, member.peer_port))
        }
        self.log = Path(member.log)
        member = self.listening_member(f"--client-cert-allowed-hostname={HOST}")
        named = {name: setup for name, setup in SETUPS.items() if setup.host == HOST}
        return verdicts | {ALLOWED_HOST: {name: is_served(member.tls_port, setup) for name, setup in named.items()}}

    def of_etcdctl(self):
        listeners = {name: Listener(setup) for name, setup in SETUPS.items()}
        command = [
            Path(PROGRAMS[self.kind]).with_name("etcdctl"),
            f"--cacert={bundle(self.trusted)}",
            f"--endpoints={','.join(listener.url for listener in listeners.values())}",
            f"--dial-timeout={PATIENCE}s",
            f"--command-timeout={PATIENCE}s",
        ]
        with subprocess.Popen([*command, "endpoint", "health"], stderr=subprocess.DEVNULL) as etcdctl:
            try:
                return verdicts_of(listeners)
            finally:
                etcdctl.kill()

    def of_dialing_member(self):
        listeners = {name: Listener(setup) for name, setup in SETUPS.items()}
        member = self.member()
        peers = [f"peer{number}={listener.url}" for number, listener in enumerate(listeners.values())]
        member.initial = [f"--initial-cluster={member.name}={member.peer_url},{','.join(peers)}"]
        member.spawn()
        verdicts = verdicts_of(listeners)
        member.kill()
        return verdicts

    def verdicts(self):
        """Whether each setup is accepted, by its name and role."""
        by_role = self.incoming() | {SERVER: self.of_etcdctl(), CALLED_PEER: self.of_dialing_member()}
        return {(name, role): verdict for role, verdicts in by_role.items() for name, verdict in verdicts.items()}


def test_we_reach_the_same_verdicts_as_go():
    own = leaf(root(), subjectAltName=f"IP:127.0.0.1,DNS:{HOST}")
    trusted = list(dict.fromkeys([own.issuer, *(ca for setup in SETUPS.values() for ca in setup.trusted)]))
    # Create the certificates now, so that the expired ones are past their last second.
    bundle([*trusted, *(setup.certificate for setup in SETUPS.values())])
    time.sleep(1)
    judge = Judge("ours", own, trusted)
    ours = judge.verdicts()
    theirs = Judge(GO, own, trusted).verdicts()

    # We also hold Go to the table. Otherwise a broken setup, which both refuse, would pass unnoticed.
    mistakes = []
    for name, role in ours:
        setup = SETUPS[name]
        expected = role in setup.accepted
        if theirs[name, role] != expected and not (setup.fixed_in_newer_go and GO == "real"):
            mistakes.append(f"{name}, as a {role}: Go {'refuses' if expected else 'accepts'} it")
        if ours[name, role] != (expected and not setup.stricter):
            mistakes.append(f"{name}, as a {role}: we {'accept' if ours[name, role] else 'refuse'} it")
    assert not mistakes, "\n".join(sorted(mistakes))
    for setup in SETUPS.values():
        wait_for(lambda: setup.stricter in judge.log.read_text(), f"the reason `{setup.stricter}` in the log")


def test_a_mixed_cluster_forms_with_certificates_that_openssl_would_refuse():
    """Here our server has to present such a certificate too, and to find the peers at URLs with a trailing dot."""
    authority = intermediate(root())
    certificate = leaf(authority, key=RSA, subjectAltName="DNS:*.etcd.ns", keyUsage="keyEncipherment,dataEncipherment")
    cluster = Cluster(["ours", "real"], tls_flags(certificate, [authority], "peer-"), peer_scheme="https")
    for member in cluster.members:
        member.peer_host = f"{HOST}."
    for member in cluster.members:
        cluster.introduce(member, cluster.members, "new")
    cluster.start()
