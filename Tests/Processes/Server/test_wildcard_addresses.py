"""test_wildcard_addresses.py: a port on 0.0.0.0 or [::] accepts IPv4 and IPv6, or just IPv4 on a host without IPv6."""

import contextlib
import http.client
import socket
import subprocess
from pathlib import Path

import pytest

from harness.clients.flags import is_accepted
from harness.members import PATIENCE, wait_for
from harness.servers import KILLED_WITH_SCRIPT, SANITIZE, Server, at_end, certificates, free_ports, work_directory
from harness.workloads.expensive import KIND

pytestmark = pytest.mark.own_network

#: Imitates a kernel that was booted with ipv6.disable=1.
WITHOUT_IPV6 = """
#include <errno.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>
int socket(int family, int type, int protocol) {
    if (family != AF_INET6) return syscall(SYS_socket, family, type, protocol);
    errno = EAFNOSUPPORT;
    return -1;
}
"""


def responds(host, port):
    """Returns the HTTP status of /version, or None if the connection fails."""
    with (
        contextlib.suppress(ConnectionError),
        contextlib.closing(http.client.HTTPConnection(host, port, timeout=PATIENCE)) as client,
    ):
        client.request("GET", "/version")
        return client.getresponse().status


def test_every_kind_of_port_accepts_both_families():
    # We mustn't rely on the system's default.
    Path("/proc/sys/net/ipv6/bindv6only").write_text("1")
    server = Server(KIND)
    certs = certificates()
    metrics_port, http_port, secure_peers, gateway, proxy = free_ports(5)
    server.flags = [
        f"--listen-client-urls=http://0.0.0.0:{server.port}",
        f"--listen-client-http-urls=http://0.0.0.0:{http_port}",
        f"--listen-peer-urls=http://0.0.0.0:{server.peer_port},https://0.0.0.0:{secure_peers}",
        f"--listen-metrics-urls=http://0.0.0.0:{metrics_port}",
        "--socket-reuse-port",
        f"--peer-trusted-ca-file={certs}/ca.pem",
        f"--peer-cert-file={certs}/server.pem",
        f"--peer-key-file={certs}/server.key",
    ]
    server.start()
    for name, port, target in ("gateway", gateway, http_port), ("grpc-proxy", proxy, server.port):
        command = [server.program, name, "start", f"--endpoints=127.0.0.1:{target}", f"--listen-addr=0.0.0.0:{port}"]
        at_end(subprocess.Popen(KILLED_WITH_SCRIPT + command, cwd=work_directory()).kill)

    for port in server.peer_port, metrics_port, http_port, gateway, proxy:
        wait_for(lambda: responds("127.0.0.1", port), f"port {port} to open")
        assert responds("::1", port)
    socket.create_connection(("::1", server.port)).close()
    # This peer arrives as ::ffff:127.0.0.1, but its certificate says 127.0.0.1.
    assert is_accepted(secure_peers, f"{certs}/server.pem", f"{certs}/server.key")


@pytest.mark.skipif(bool(SANITIZE), reason="a sanitizer must be the first library")
def test_both_wildcards_work_on_hosts_without_ipv6():
    Path("/proc/sys/net/ipv6/conf/all/disable_ipv6").write_text("1")
    library = f"{work_directory()}/without-ipv6.so"
    subprocess.run(["clang", "-shared", "-fPIC", "-o", library, "-xc", "-"], input=WITHOUT_IPV6, text=True, check=True)
    # First IPv6 is only disabled on the interfaces. With the library, even creating an IPv6 socket fails.
    for preloaded in "", library:
        server = Server("ours")
        server.under = ["env", f"LD_PRELOAD={preloaded}"]
        server.flags = [
            f"--listen-client-urls=http://0.0.0.0:{server.port}",
            f"--listen-peer-urls=http://[::]:{server.peer_port}",
        ]
        assert responds("127.0.0.1", server.start().peer_port)
