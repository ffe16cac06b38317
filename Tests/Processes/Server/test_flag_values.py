"""test_flag_values.py: the flags that take one of a fixed set of values accept what Go etcd accepts."""

import socket
import ssl

import pytest

from harness.members import PATIENCE, wait_for
from harness.servers import Server, certificates, work_directory

KINDS = ["ours", pytest.param("real", marks=pytest.mark.etcd)]
TLS_1_3_SUITES = "TLS_AES_128_GCM_SHA256,TLS_AES_256_GCM_SHA384,TLS_CHACHA20_POLY1305_SHA256"
#: Each cipher list, and the TLS 1.2 suites that it allows with an ECDSA certificate, by their names in OpenSSL.
CIPHER_LISTS = {
    f"{TLS_1_3_SUITES},TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256": {"ECDHE-ECDSA-AES128-GCM-SHA256"},
    "TLS_AES_128_GCM_SHA256": set(),
    "TLS_ECDHE_RSA_WITH_3DES_EDE_CBC_SHA,TLS_RSA_WITH_RC4_128_SHA": set(),
}


@pytest.fixture(scope="module")
def folder():
    return certificates()


def negotiated_suite(port, version, suite="ALL"):
    """The suite that a handshake ends with, or None if it fails."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    context.minimum_version = context.maximum_version = version
    context.set_ciphers(suite)
    try:
        with socket.create_connection(("127.0.0.1", port), PATIENCE) as plain, context.wrap_socket(plain) as secure:
            return secure.cipher()[0]
    except (ssl.SSLError, ConnectionError):
        return None


def allowed_tls_1_2_suites(port):
    """Offers every suite, and removes the server's choice until there's none left that it accepts."""
    allowed = set()
    while suite := negotiated_suite(port, ssl.TLSVersion.TLSv1_2, ":!".join(["ALL", *allowed])):
        allowed.add(suite)
    return allowed


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("suites", CIPHER_LISTS)
def test_a_cipher_list_restricts_tls_1_2_and_leaves_tls_1_3_alone(kind, suites, folder):
    """We use the peer port, because Go etcd requires HTTP/2's mandatory suite on the client port."""
    server = Server(kind)
    port = server.peer_port
    server.flags = [
        f"--listen-peer-urls=https://127.0.0.1:{port}",
        f"--peer-cert-file={folder}/server.pem",
        f"--peer-key-file={folder}/server.key",
        f"--cipher-suites={suites}",
    ]
    server.start()
    assert wait_for(lambda: negotiated_suite(port, ssl.TLSVersion.TLSv1_3), "a TLS 1.3 handshake")
    assert allowed_tls_1_2_suites(port) == CIPHER_LISTS[suites]


@pytest.mark.parametrize(
    "flag",
    [
        "--log-level=",
        "--log-level=WARNING",
        "--log-format=",
        "--logger=capnslog",
        "--log-package-levels=etcdmain=DEBUG",
        "--experimental-backend-bbolt-freelist-type=map",
        "--advertise-client-urls=http://a:1 ,\n\thttp://b:1\r\n",
        "--initial-cluster=default=http://127.0.0.1:2380\n",
    ],
)
def test_the_server_starts_with(flag):
    Server("ours", flags=[flag]).start()


def test_a_rotated_log_file_can_be_a_url_and_be_combined_with_standard_error():
    path = f"{work_directory()}/etcd.log"
    server = Server("ours", flags=["--enable-log-rotation", f"--log-outputs=stderr,file://{path}"]).start()
    server.stop()
    with open(path) as file:
        assert file.read() == server.tail(1000)
