"""conftest.py: fixtures for `netserver`, a small test server built from our network modules alone."""

import re
import socket
import ssl
from pathlib import Path

import pytest

from harness.members import PATIENCE, wait_for
from harness.servers import Server, certificates, program


class NetServer(Server):
    """netserver/NetServer.swift lists its flags and pages."""

    def __init__(self, flags, certificate):
        super().__init__("ours", name="netserver", flags=flags)
        if certificate:
            self.flags += ["--cert", f"{certificate}.pem", "--key", f"{certificate}.key"]
        self.url = f"{'https' if certificate else 'http'}://{self.address}"
        self.context = ssl.create_default_context(cafile="ca.pem") if certificate else None

    def command(self):
        return [program("netserver"), "--listen", self.address, *self.flags]

    def wait_until_ready(self, patience=PATIENCE):
        # It logs one line for its main address, and one for each extra --listen flag.
        wait_for(
            lambda: len(self.lines("^listening at")) > self.flags.count("--listen") or self.process.poll() is not None,
            "the start",
            patience,
        )
        assert self.process.poll() is None, self.tail()

    def lines(self, pattern):
        """The lines of the log that match."""
        return [line for line in Path(self.log).read_text(errors="replace").splitlines() if re.search(pattern, line)]

    def wait_for_line(self, pattern):
        wait_for(lambda: self.lines(pattern), f"{pattern!r} in the log")

    def connect_without_tls(self):
        return socket.create_connection(("127.0.0.1", self.port), PATIENCE)

    def connect(self):
        """A connection of a normal client, with TLS if the server uses it."""
        client = self.connect_without_tls()
        return self.context.wrap_socket(client, server_hostname="127.0.0.1") if self.context else client

    def memory(self, field="VmRSS"):
        """The resident memory in KiB. VmHWM is its peak."""
        return int(re.search(rf"{field}:\s*(\d+)", Path(f"/proc/{self.pid}/status").read_text())[1])


@pytest.fixture(scope="module")
def certificate_folder():
    return certificates()


@pytest.fixture
def netserver(certificate_folder, monkeypatch):
    """Starts a server that must survive the test: `netserver("--limit", "idle=1200", certificate="server")`.
    The test runs in the directory with the files of harness/certificates.sh."""
    monkeypatch.chdir(certificate_folder)
    servers = []

    def start(*flags, certificate=None):
        servers.append(NetServer(flags, certificate))
        return servers[-1].start()

    yield start
    for server in servers:
        reports = server.lines("WARNING: ThreadSanitizer|ERROR: (Thread|Address)Sanitizer")
        assert not reports, Path(server.log).read_text(errors="replace")
        assert server.process.poll() is None, f"the server has ended:\n{server.tail()}"
