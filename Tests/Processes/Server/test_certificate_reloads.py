"""test_certificate_reloads.py: what a running server does when its certificate files change or can't be loaded."""

import base64
import os
import shutil
import socket
import ssl
import subprocess
import time
from pathlib import Path

import pytest

from harness.authorities import bundle, intermediate, leaf, root, tls_flags
from harness.clients.flags import is_accepted
from harness.members import PATIENCE, wait_for
from harness.servers import Proxy, Server, free_ports, program

WARNING = "failed to read certificate files again"


class Secured:
    """A server that revokes nobody yet. Its CA file has an intermediate CA, which issued everything, and the root."""

    def __init__(self, server):
        self.authority = intermediate(root())
        self.own, self.alice, self.mallory = (leaf(self.authority) for _ in range(3))
        self.crl = self.authority.revoke()
        self.trusted = bundle(self.authority.chain)
        self.server = server
        server.flags += [*tls_flags(self.own, []), f"--trusted-ca-file={self.trusted}", f"--client-crl-file={self.crl}"]
        if isinstance(server, Proxy):
            self.port = server.port
        else:
            (self.port,) = free_ports(1)
            server.flags += [f"--listen-client-urls=http://{server.address},https://127.0.0.1:{self.port}"]
        # Without these capabilities, even root has to obey file modes.
        if os.geteuid() == 0:
            server.under = ["setpriv", "--bounding-set=-dac_override,-dac_read_search"]
        server.start()

    def accepts(self, client):
        return is_accepted(self.port, client.path, client.key_path, path="/metrics")

    def presents(self, path):
        command = ["openssl", "s_client", "-connect", f"127.0.0.1:{self.port}"]
        done = subprocess.run(command, input="", capture_output=True, text=True, timeout=PATIENCE)
        return path.read_text() in done.stdout

    def log(self):
        return Path(self.server.log).read_text()

    def warnings(self):
        return self.log().count(WARNING)


@pytest.fixture
def secured():
    return Secured(Server("ours"))


def install_unreadable(source, target):
    shutil.copy(source, target)
    target.chmod(0)


def test_an_unreadable_revocation_list_refuses_everyone_until_its_mode_is_fixed(secured):
    assert secured.accepts(secured.mallory)
    install_unreadable(secured.authority.revoke(secured.mallory.serial), secured.crl)
    started = time.monotonic()
    for _ in range(10):
        assert not secured.accepts(secured.mallory) and not secured.accepts(secured.alice)
    wait_for(secured.warnings, "a warning")
    assert secured.warnings() <= 2 + time.monotonic() - started
    wait_for(lambda: not secured.accepts(secured.alice) and secured.warnings() > 1, "the warning to be repeated")

    secured.crl.chmod(0o600)
    assert secured.accepts(secured.alice) and not secured.accepts(secured.mallory)


@pytest.mark.parametrize("is_proxy", [False, True], ids=["member", "proxy"])
def test_a_deleted_or_half_written_revocation_list_refuses_everyone(is_proxy):
    secured = Secured(Proxy([Server("ours").start()]) if is_proxy else Server("ours"))
    lists = [secured.authority.revoke(), secured.authority.revoke(secured.mallory.serial)]
    der = lists[1].read_bytes()
    first, second = (path.with_suffix(".pem").read_bytes() for path in lists)
    both = first + second
    cases = [(der, None), (der, b""), (der, der[:-10]), (both, both[:-100]), (both, first + second[1:])]
    for whole, broken in [*cases, (lists[0].read_bytes() + der, first + der)]:
        secured.crl.unlink()
        if broken is not None:
            secured.crl.write_bytes(broken)
        assert not secured.accepts(secured.alice)
        secured.crl.write_bytes(whole)
        assert secured.accepts(secured.alice) and not secured.accepts(secured.mallory)
    wait_for(secured.warnings, "a warning")


def as_pem(der):
    return b"-----BEGIN X509 CRL-----\n" + base64.encodebytes(der) + b"-----END X509 CRL-----\n"


def test_corrupt_or_extra_data_next_to_a_whole_revocation_list_refuses_everyone(secured):
    first, second = (secured.authority.revoke(*serials).read_bytes() for serials in ([], [secured.mallory.serial]))
    broken = {
        "DER, the second list cut short": first + second[:-10],
        "DER, one byte of the second list": first + second[:1],
        "DER, a wrong tag in the middle list": first + b"\x31" + second[1:] + first,
        "DER, the second list zeroed": first + bytes(len(second)),
        "DER and then PEM": first + as_pem(second),
        "PEM, cut short in the second BEGIN line": as_pem(first) + as_pem(second)[:3],
        "PEM, the middle list cut short in its BEGIN line": as_pem(first) + b"-----BEG\n" + as_pem(first),
        "PEM, the middle list zeroed": as_pem(first) + bytes(300) + b"\n" + as_pem(first),
        "PEM, extra data in a block": as_pem(first + second[:-10]),
        "PEM, the second list without its boundaries": as_pem(first) + base64.encodebytes(second),
        "PEM, the first list without its boundaries": base64.encodebytes(second) + as_pem(first),
        "PEM, the middle list without its boundaries": as_pem(first) + base64.encodebytes(second) + as_pem(first),
    }
    accepted = []
    for name, content in broken.items():
        secured.crl.unlink()
        secured.crl.write_bytes(content)
        if secured.accepts(secured.alice):
            accepted.append(name)
    assert accepted == []

    described = b"Certificate Revocation List (CRL):\n" + as_pem(first) + b"\n# Another one\n" + as_pem(second) + b" \n"
    for content in [first + second, as_pem(first + second), described, described.replace(b"\n", b"\r\n")]:
        secured.crl.unlink()
        secured.crl.write_bytes(content)
        assert secured.accepts(secured.alice) and not secured.accepts(secured.mallory)


def test_a_server_does_not_start_with_a_corrupt_second_revocation_list(secured):
    secured.server.kill()
    secured.crl.write_bytes(secured.crl.read_bytes() + secured.crl.read_bytes()[:-10])
    secured.server.spawn()
    assert secured.server.process.wait(PATIENCE) == 1
    assert f"{secured.crl} is not a certificate revocation list" in secured.log()


def test_an_unreadable_key_holds_up_nothing_but_its_own_certificate(secured):
    old, new = bundle([secured.own]), leaf(secured.authority)
    newcomer = leaf(root())
    shutil.copy(new.path, secured.own.path)
    install_unreadable(new.key_path, secured.own.key_path)
    shutil.copy(secured.authority.revoke(secured.mallory.serial), secured.crl)
    shutil.copy(bundle([secured.authority, newcomer.issuer]), secured.trusted)
    assert secured.accepts(secured.alice) and secured.accepts(newcomer) and not secured.accepts(secured.mallory)
    assert secured.presents(old)
    wait_for(secured.warnings, "a warning")

    secured.own.key_path.chmod(0o600)
    assert secured.presents(new.path)


def test_an_unreadable_ca_file_is_loaded_once_its_mode_is_fixed(secured):
    newcomer = leaf(root())
    install_unreadable(newcomer.issuer.path, secured.trusted)
    assert secured.accepts(secured.alice) and not secured.accepts(newcomer)
    secured.trusted.chmod(0o600)
    assert secured.accepts(newcomer) and not secured.accepts(secured.alice)


def test_a_revoked_intermediate_is_refused_even_if_the_client_leaves_it_out(secured):
    shutil.copy(secured.authority.issuer.revoke(secured.authority.serial), secured.crl)
    assert not secured.accepts(secured.alice)
    assert secured.accepts(leaf(secured.authority.issuer))


def test_a_revoked_ca_is_noticed_above_the_first_trusted_one(secured):
    lower = intermediate(secured.authority)
    client = leaf(lower)
    shutil.copy(bundle(lower.chain), secured.trusted)
    assert secured.accepts(client)
    shutil.copy(secured.authority.issuer.revoke(secured.authority.serial), secured.crl)
    assert not secured.accepts(client)


def test_a_revocation_applies_to_a_client_that_has_connected_but_not_sent_its_certificate(secured):
    context = ssl.create_default_context(cafile=secured.trusted)
    context.verify_flags = ssl.VERIFY_DEFAULT
    context.load_cert_chain(secured.mallory.path, secured.mallory.key_path)
    with socket.create_connection(("127.0.0.1", secured.port), PATIENCE) as early:
        # Connections are accepted in order, so this shows that the server has accepted the early one.
        assert secured.accepts(secured.mallory)
        shutil.copy(secured.authority.revoke(secured.mallory.serial), secured.crl)
        with pytest.raises((ssl.SSLError, ConnectionError)):
            with context.wrap_socket(early, server_hostname="127.0.0.1") as connection:
                connection.sendall(b"GET /version HTTP/1.0\r\n\r\n")
                connection.recv(1)
    wait_for(lambda: "revoked" in secured.log(), "the reason in the log")


def test_a_half_written_ca_file_does_not_replace_the_old_one(secured):
    newcomer = leaf(root())
    whole = bundle([newcomer.issuer, secured.authority]).read_bytes()
    secured.trusted.write_bytes(whole[:-100])
    assert secured.accepts(secured.alice) and not secured.accepts(newcomer)
    wait_for(secured.warnings, "a warning")

    # At startup there are no old CAs to keep, so we use the complete ones, as Go etcd does.
    secured.server.kill()
    secured.server.start()
    assert secured.accepts(newcomer) and not secured.accepts(secured.alice)


def test_a_stranger_is_refused_before_its_extensions_are_examined(secured):
    """Otherwise anyone could make the server work through thousands of them."""
    assert not secured.accepts(leaf(root(), **{"1.2.3": "critical,DER:0500"}))
    wait_for(lambda: "no CA in the trusted CA file" in secured.log(), "the reason in the log")


def test_the_log_names_an_expired_ca(secured):
    expired = intermediate(secured.authority, name="outdated", is_expired=True)
    shutil.copy(bundle(expired.chain), secured.trusted)
    client = leaf(expired)
    wait_for(lambda: not secured.accepts(client), "the CA to expire")
    wait_for(lambda: r"CA \"outdated\" is expired" in secured.log(), "the reason in the log")


def test_etcdctl_does_not_send_the_certificates_in_its_ca_file(secured):
    """If it sent its CA, it would be refused because a revoked client happens to have the CA's serial number."""
    shutil.copy(secured.authority.revoke(secured.authority.serial), secured.crl)
    flags = [f"--cacert={secured.trusted}", f"--cert={secured.alice.path}", f"--key={secured.alice.key_path}"]
    endpoint = f"--endpoints=https://127.0.0.1:{secured.port}"
    subprocess.run([program("etcdctl"), endpoint, *flags, f"--command-timeout={PATIENCE}s", "get", "k"], check=True)
