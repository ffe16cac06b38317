"""test_tls_handshakes.py: what curl and openssl can negotiate with our TLS layer, and which certificates it accepts."""

import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from harness.members import PATIENCE, wait_for
from harness.servers import program, work_directory

#: Flags for mutual TLS, in which the client must present a certificate too.
MUTUAL = ["--ca", "ca.pem", "--verify", "required"]
BAD_CERTIFICATE = "certificate unknown|handshake failure|bad certificate"
#: The first three bytes of a TLS handshake record.
PARTIAL_HANDSHAKE = b"\x16\x03\x01"


def execute(*command, text=""):
    return subprocess.run(
        command,
        input=text,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        errors="replace",
        timeout=PATIENCE,
    )


def curl(server, *words, ca="ca.pem", host="127.0.0.1"):
    return execute("curl", "-sS", "--cacert", ca, *words, f"https://{host}:{server.port}/fixed")


def openssl(server, *words, ca="ca.pem", text=""):
    """Connects with `openssl s_client`, sends `text`, and returns its report of the session."""
    return execute("openssl", "s_client", "-connect", server.address, "-CAfile", ca, *words, text=text).stdout


def is_served(server, name=None, **options):
    """Whether a client with this certificate gets the page."""
    done = curl(server, *(["--cert", f"{name}.pem", "--key", f"{name}.key"] if name else []), **options)
    assert (done.returncode == 0) == ("fixed reply" in done.stdout), done.stdout
    return done.returncode == 0


def assert_rejected(server, name, alert, reason):
    """The client receives a TLS alert and no plaintext, and the log has the reason."""
    assert not is_served(server, name)
    # In TLS 1.3, the client finishes its handshake before the server checks the certificate, so OpenSSL receives the
    # alert only when it reads.
    text = openssl(
        server, "-cert", f"{name}.pem", "-key", f"{name}.key", "-ign_eof", text="GET /fixed HTTP/1.0\r\n\r\n"
    )
    assert re.search(f"alert ({alert})", text) and "fixed reply" not in text, text
    server.wait_for_line(f"handshake_failed.*{reason}")


# ---- Protocols


@pytest.mark.parametrize("option, version", [("--http2", "2"), ("--http1.1", "1.1")])
def test_curl_chooses_the_version_of_http_by_alpn(netserver, option, version):
    assert (
        curl(netserver(certificate="server"), option, "-o", os.devnull, "-w", "%{http_version} %{http_code}").stdout
        == f"{version} 200"
    )


@pytest.mark.parametrize("version, protocol", [("-tls1_3", "h2"), ("-tls1_2", "http/1.1")])
def test_alpn_works_with_each_version_of_tls(netserver, version, protocol):
    assert f"ALPN protocol: {protocol}" in openssl(netserver(certificate="server"), version, "-alpn", protocol)


def test_tls_1_1_is_rejected(netserver):
    text = openssl(netserver(certificate="server"), "-tls1_1", "-cipher", "ALL:@SECLEVEL=0")
    assert re.search("alert protocol version|no protocols available|handshake failure", text)


def test_a_version_below_the_minimum_is_rejected(netserver):
    assert "alert protocol version" in openssl(netserver("--min-tls", "TLS1.3", certificate="server"), "-tls1_2")


def test_cipher_suites_are_chosen_by_the_names_that_go_uses(netserver):
    server = netserver(
        "--max-tls", "TLS1.2", "--cipher", "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384", certificate="server"
    )
    assert "ECDHE-ECDSA-AES256-GCM-SHA384" in openssl(server)
    assert "handshake failure" in openssl(server, "-cipher", "ECDHE-ECDSA-AES128-GCM-SHA256")


def test_plain_http_gets_the_advice_to_use_https(netserver):
    server = netserver(certificate="server")
    assert "use https" in execute("curl", "-s", f"http://{server.address}/fixed").stdout
    server.wait_for_line("plain_on_tls_port")


def test_an_incomplete_handshake_does_not_delay_others(netserver):
    server = netserver(certificate="server")
    with server.connect_without_tls() as client:
        client.sendall(PARTIAL_HANDSHAKE)
        assert is_served(server)


def test_an_incomplete_handshake_times_out(netserver):
    # Only this server has a short limit, because a complete handshake can reach it, too, on a busy machine.
    server = netserver("--limit", "handshake=1000", certificate="server")
    with server.connect_without_tls() as client:
        client.sendall(PARTIAL_HANDSHAKE)
        server.wait_for_line("handshake_time")


# ---- Client certificates


def test_only_a_certificate_of_the_ca_with_an_allowed_name_is_served(netserver):
    server = netserver(*MUTUAL, "--allowed-cn", "alice", certificate="server")
    assert [name for name in ("alice", "stranger", None, "server") if is_served(server, name)] == ["alice"]
    wait_for(lambda: len(server.lines("handshake_failed")) == 3, "a line in the log for each rejection")


@pytest.mark.parametrize("file", ["revoked.crl", "revoked.der"])
def test_a_revoked_certificate_is_rejected(netserver, file):
    server = netserver(*MUTUAL, "--crl", file, certificate="server")
    assert is_served(server, "alice")
    assert_rejected(server, "revoked", BAD_CERTIFICATE + "|certificate revoked", "serial .* revoked")


def test_a_new_revocation_list_applies_to_the_next_connection(netserver):
    file = shutil.copy("empty.crl", work_directory())
    server = netserver(*MUTUAL, "--crl", file, certificate="server")
    assert is_served(server, "revoked")
    shutil.copy("revoked.crl", file)
    assert not is_served(server, "revoked")
    server.wait_for_line("files: reloaded")


def test_a_common_name_must_be_one_of_the_allowed_ones(netserver):
    server = netserver(*MUTUAL, "--allowed-cn", "bob", "--allowed-cn", "alice", certificate="server")
    assert is_served(server, "alice")
    assert_rejected(server, "bare", BAD_CERTIFICATE, 'common name of certificate "bare"')


def test_a_host_must_be_one_of_the_allowed_ones(netserver):
    server = netserver(
        *MUTUAL, "--allowed-host", "elsewhere.example", "--allowed-host", "alice.example", certificate="server"
    )
    assert is_served(server, "alice")
    assert_rejected(server, "server", BAD_CERTIFICATE, "not valid for any of the hosts")


def test_an_optional_certificate_may_be_missing_but_not_invalid(netserver):
    server = netserver("--ca", "ca.pem", "--verify", "optional", certificate="server")
    assert is_served(server) and is_served(server, "alice")
    assert_rejected(server, "stranger", "unknown ca", "no CA in the trusted CA file signed it")


# ---- The server certificate


def test_new_certificate_files_are_used_without_a_restart(netserver):
    def install(name):
        for ending in (".key", ".pem"):
            shutil.copy(name + ending, f"{work_directory()}/live{ending}")

    install("server")
    server = netserver(certificate=f"{work_directory()}/live")
    assert re.search("CN ?= ?server", openssl(server))
    install("second")
    assert re.search("CN ?= ?second", openssl(server))
    server.wait_for_line("files: reloaded")


def test_a_self_signed_certificate_is_accepted_by_the_clients_that_trust_its_file(netserver):
    server = netserver("--self-signed", work_directory())
    file = f"{work_directory()}/cert.pem"
    assert is_served(server, ca=file) and is_served(server, ca=file, host="localhost")
    assert "Verify return code: 0" in openssl(server, ca=file)
    assert "certificate" in curl(server).stdout
    assert Path(work_directory(), "key.pem").stat().st_mode & 0o777 == 0o600
    text = execute("openssl", "x509", "-in", file, "-noout", "-text").stdout
    assert re.search("ecdsa-with-SHA512.*O ?= ?etcd.*secp521r1.*TLS Web Server.*localhost", text, re.DOTALL)


def test_an_advertised_host_that_the_certificate_lacks_causes_one_warning(netserver):
    server = netserver("--advertise", "127.0.0.1", "--advertise", "db.example", certificate="server")
    (warning,) = server.lines("^warning:")
    assert "connect to db.example will refuse" in warning


def test_a_certificate_without_host_names_causes_a_warning(netserver):
    netserver("--advertise", "127.0.0.1", certificate="bare").wait_for_line("warning: .*no subject alternative name")


@pytest.mark.parametrize(
    "flags, reason",
    [
        pytest.param(
            "--cert nowhere.pem --key server.key", "cannot read nowhere.pem.*Does the file exist", id="missing-file"
        ),
        pytest.param("--cert server.pem --key alice.key", "does not belong to the certificate", id="other-key"),
        pytest.param("--cert server.key --key server.pem", "is it the key", id="swapped"),
        pytest.param(
            "--cert server.pem --key server.key --crl ca.pem", "is not a certificate revocation list", id="no-list"
        ),
    ],
)
def test_a_wrong_file_is_reported_at_the_start(certificate_folder, monkeypatch, flags, reason):
    monkeypatch.chdir(certificate_folder)
    done = execute(program("netserver"), "--listen", "127.0.0.1:0", *flags.split())
    assert done.returncode == 1 and re.search(reason, done.stdout), done.stdout
