"""test_client_tls.py: client TLS behaves as it does in etcd, with more helpful error messages.

As in test_etcdctl_output.py, each line of client_tls.txt runs with two servers, and the output must be equal. Here the
servers use TLS. The script configures them with these commands:

    servers FLAGS         restarts both servers with these flags, on the same data. CERTS is a certificate directory,
                          one per server, and PORT is the port for clients
    ours PATTERN ; COMMAND
                          checks only our server's output; Tutorials/reference/differences.md explains why it differs
    log PATTERN           our server's log must contain this line. (Where etcd only logs an error from Go's library, we
                          promise to name the file, the failed check and a solution.)
    mistake NAME ; PATTERN ; FLAGS
                          both servers must exit with status 1 because of these flags, and our log must contain the
                          pattern. If NAME contains `ours alone`, only our server rejects the flags

`as NAME COMMAND` runs a command with that client certificate, `anonymous COMMAND` without one.
"""

import re
import shutil
import ssl
import tempfile
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import grpc
import pytest

from harness.clients.shell import LONG_TIMEOUTS, ORIGINALS, Shell, fail_if_any, script
from harness.members import PATIENCE, wait_for
from harness.servers import ETCDUTL, GRPC_OPTIONS, IDENTITY, Server, certificates, work_directory

pytestmark = [pytest.mark.etcd, pytest.mark.slow]
SCRIPT = Path(__file__).with_name("client_tls.txt")
MISTAKES = [
    line.text.removeprefix("mistake ").split(" ; ") for line in script(SCRIPT) if line.text.startswith("mistake ")
]

#: Functions that the lines of the script can use. A client that is rejected tries again until its timeout.
FUNCTIONS = """
# Runs a client with a short timeout. If that ends before the server has accepted or rejected it, \
the client gets more time.
briefly() {
    local seconds status
    for seconds in 2 8 32; do
        # The original's `get` and `put` start their timer before they read the variable, so this needs the flag.
        (unset ETCDCTL_COMMAND_TIMEOUT; ETCDCTL_DIAL_TIMEOUT=${seconds}s "$@" --command-timeout=${seconds}s) \
2>../errors; status=$?
        grep -q 'balancer error' ../errors || ! grep -qi 'deadline \\?exceeded' ../errors && break
    done
    cat ../errors >&2; return $status
}
as() { ETCDCTL_CACERT=$CERTS/ca.pem ETCDCTL_CERT=$CERTS/$1.pem ETCDCTL_KEY=$CERTS/$1.key "${@:2}"; }
anonymous() { ETCDCTL_CACERT=$CERTS/ca.pem "$@"; }
# Prints an HTTP/1.1 response over TLS, with the client certificate NAME.
web() { page --http1.1 --cacert "$CERTS/ca.pem" --cert "$CERTS/$1.pem" --key "$CERTS/$1.key" "${@:2}"; }
# Prints what openssl reports about the server's certificate and TLS version. The server must accept the handshake.
hello() { timeout 60 openssl s_client -connect "$PLACE" -CAfile "$CERTS/ca.pem" "$@" </dev/null 2>&1; }
"""


class SecureServer(Server):
    """A server whose clients use TLS. It has its own copy of the certificates, because the script changes them."""

    def __init__(self, kind, originals, flags=()):
        super().__init__(kind, flags=flags)
        self.certificates = shutil.copytree(originals, tempfile.mkdtemp(dir=work_directory()), dirs_exist_ok=True)

    def command(self):
        """The server's command line, with the CERTS and PORT placeholders filled in."""
        flags = [flag.replace("CERTS", self.certificates).replace("PORT", str(self.client_port)) for flag in self.flags]
        if "advertise" not in " ".join(flags):
            flags.append("--advertise-client-urls=https://127.0.0.1:2379")
        if self.kind == "real":
            flags.append("--unsafe-no-fsync")
        return [
            self.program,
            *(flag for flag in IDENTITY if "client" not in flag),
            f"--data-dir={self.directory}",
            f"--listen-client-urls=https://{self.address}",
            f"--listen-peer-urls=http://127.0.0.1:{self.peer_port}",
            *flags,
        ]

    def direct_channel(self):
        files = (Path(self.certificates, name).read_bytes() for name in ("ca.pem", "alice.key", "alice.pem"))
        return grpc.secure_channel(self.address, grpc.ssl_channel_credentials(*files), GRPC_OPTIONS)

    def wait_until_ready(self, patience=120):
        if "--auto-tls" in self.flags:
            # grpcio does not support the elliptic curve of these certificates.
            wait_for(self.is_healthy, f"{self.label} with its own certificate", patience)
        else:
            super().wait_until_ready(patience)

    def is_healthy(self):
        try:
            with urllib.request.urlopen(
                f"https://{self.address}/health", context=ssl._create_unverified_context(), timeout=5
            ) as reply:
                return reply.status == 200
        except OSError:
            return False

    def has_logged(self, pattern):
        return re.search(pattern.replace("CERTS", self.certificates), Path(self.log).read_text(errors="replace"))


class Side:
    """A server, and an etcdctl that talks to it."""

    def __init__(self, kind, etcdctl, originals):
        self.server = server = SecureServer(kind, originals)
        self.shell = Shell(
            [etcdctl, ETCDUTL],
            FUNCTIONS,
            ETCDCTL_API="3",
            ETCDCTL_ENDPOINTS=f"https://{server.address}",
            PLACE=server.address,
            CERTS=server.certificates,
            DATA=server.directory,
            **LONG_TIMEOUTS,
        )

    def restart(self, flags):
        self.server.stop()
        self.server.flags = flags.split()
        self.server.start()

    def run(self, command):
        return self.shell.run(command).masked(command, self.server.address)


@pytest.fixture(scope="module")
def originals():
    """The generated certificates that each server copies."""
    return certificates()


@pytest.mark.parametrize("version", ["3.5", pytest.param("3.4", marks=pytest.mark.releases)])
@pytest.mark.prerelease
def test_clients_with_tls_get_the_same_from_our_server_as_from_etcd(originals, version):
    sides = [Side(kind, ORIGINALS[version], originals) for kind in ("real", "ours")]
    our_server = sides[1].server
    mismatches = []
    with ThreadPoolExecutor(2) as pool:
        for line in script(SCRIPT, version):
            directive, _, rest = line.text.partition(" ")
            if directive == "servers":
                list(pool.map(lambda side: side.restart(rest), sides))
            elif directive == "log":
                wait_for(lambda: our_server.has_logged(rest), f"line {line.number} in our log: {rest}")
            elif directive == "ours":
                pattern, command = rest.split(" ; ", 1)
                _, ours = pool.map(lambda side: side.run(command), sides)
                if not re.search(pattern, ours.output + ours.errors, re.DOTALL):
                    mismatches.append((line, ours))
            elif directive != "mistake":
                real, ours = pool.map(lambda side: side.run(line.text), sides)
                if real != ours:
                    mismatches.append((line, f"   etcd:\n{real}   ours:\n{ours}"))
    fail_if_any(mismatches)


@pytest.mark.parametrize("name, pattern, flags", MISTAKES, ids=[name for name, _, _ in MISTAKES])
def test_a_mistake_in_the_flags_stops_the_server_and_is_explained(originals, name, pattern, flags):
    ours = SecureServer("ours", originals, flags.split()).spawn()
    assert ours.process.wait(PATIENCE) == 1
    assert ours.has_logged(pattern)
    if "ours alone" not in name:
        assert SecureServer("real", originals, flags.split()).spawn().process.wait(PATIENCE) == 1
