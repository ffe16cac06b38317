"""test_http_clients.py: curl and etcdctl work with our network modules as with any other server."""

import os
import re
import subprocess

import pytest

from harness.members import PATIENCE
from harness.servers import ETCDCTL, work_directory


def curl(*words, body=None):
    """Returns what it prints, including the messages of -v."""
    return subprocess.run(
        ["curl", "-s", *words], input=body, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=PATIENCE
    ).stdout


def test_curl_gets_a_page_with_each_version_of_http(netserver):
    url = netserver().url + "/fixed"
    assert b"fixed reply" in curl(url)
    assert b"200 OK" in curl("--head", url)
    assert re.search(b"Closing connection|Connection: close", curl("--http1.0", "-v", url))
    assert curl("--http2-prior-knowledge", "-o", os.devnull, "-w", "%{http_version} %{http_code}", url) == b"2 200"


@pytest.mark.parametrize(
    "option", ["--http1.1", "--http2-prior-knowledge", "-HTransfer-Encoding: chunked"], ids=["http1", "http2", "chunks"]
)
def test_three_megabytes_are_echoed(netserver, option):
    body = os.urandom(3_000_000)
    assert curl(option, "--data-binary", "@-", netserver().url + "/echo", body=body) == body


def test_a_client_that_expects_100_continue_receives_it(netserver):
    assert b"100 Continue" in curl("-v", "-H", "Expect: 100-continue", "-d", "hello", netserver().url + "/echo")


def test_a_second_request_needs_no_new_connection(netserver):
    url = netserver().url + "/fixed"
    assert curl("-w", "%{num_connects} ", "-o", os.devnull, url, "-o", os.devnull, url).split() == [b"1", b"0"]


def test_an_unknown_page_has_the_status_404(netserver):
    assert curl("-o", os.devnull, "-w", "%{http_code}", netserver().url + "/nothing") == b"404"


def test_a_unix_socket_serves_pages(netserver):
    path = f"{work_directory()}/socket"
    netserver("--listen", f"unix:{path}")
    assert b"fixed reply" in curl("--unix-socket", path, "http://localhost/fixed")


def test_tls_on_a_plain_port_is_explained_in_the_log(netserver):
    server = netserver()
    curl("--insecure", f"https://{server.address}/fixed")
    server.wait_for_line("tls_on_plain_port.*port without TLS")


@pytest.mark.etcd_tools
@pytest.mark.parametrize("certificate", [None, "server"], ids=["plain", "tls"])
def test_etcdctl_puts_gets_and_deletes_keys(netserver, certificate):
    command = [
        ETCDCTL,
        f"--endpoints={netserver(certificate=certificate).url}",
        f"--command-timeout={PATIENCE}s",
        f"--dial-timeout={PATIENCE}s",
    ]
    command += ["--cacert=ca.pem"] if certificate else []

    def etcdctl(*words, text=""):
        return subprocess.run(
            [*command, *words], input=text, env={}, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
        ).stdout

    assert etcdctl("put", "foo", "bar") == "OK\n"
    assert etcdctl("get", "foo") == "foo\nbar\n"
    assert etcdctl("put", "large", text="x" * 1_000_000) == "OK\n"
    # etcdctl adds a newline.
    assert len(etcdctl("get", "large", "--print-value-only")) == 1_000_001
    assert re.search('"revision":3.*"count":2', etcdctl("get", "", "--prefix", "--keys-only", "-w", "json"))
    assert etcdctl("del", "foo") == "1\n"
    assert "unknown service etcdserverpb.Cluster" in etcdctl("member", "list")
