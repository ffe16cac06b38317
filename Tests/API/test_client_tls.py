"""test_client_tls.py: TLS works with our server as with etcd, and its error messages say more.

    python3 test_client_tls.py                          etcdctl 3.4 and 3.5, with etcd and with our server
    python3 test_client_tls.py --versions 3.5 --show    one version; also prints its output with the first server

Like in test_etcdctl_output.py, each line of client_tls.txt runs with two servers, and the output must be equal. Here the
servers use TLS. The script configures them with these commands:

    servers FLAGS         restarts both servers with these flags, on the same data. CERTS is a folder of certificates,
                          one per server, and PORT is the port for clients
    ours PATTERN ; COMMAND  checks the output only for our server; Tutorials/reference/differences.md explains why it differs
    log PATTERN           the log of our server must contain this line. (Where etcd only logs an error of Go's library, we
                          promise to name the file, the failed check and a solution.)
    mistake NAME ; PATTERN ; FLAGS
                          both servers must exit with status 1 because of these flags, and our log must contain the
                          pattern. If NAME contains `ours alone`, only our server rejects the flags

`as NAME COMMAND` runs a command with that client certificate, `anonymous COMMAND` without one.
"""
import argparse
import os
import re
import shutil
import signal
import ssl
import subprocess
import tempfile
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import grpc

from harness import differences, results
from harness.members import wait_for
from harness.servers import ETCDUTL, GRPC_OPTIONS, IDENTITY, Server, certificates, work_directory
from etcdctl_output import VERSIONS, WORDS, describe, script

#: Functions that the lines of the script can use. A client that is rejected tries again until its timeout.
MORE_WORDS = WORDS + r"""
export ETCDCTL_COMMAND_TIMEOUT=60s ETCDCTL_DIAL_TIMEOUT=60s
# Runs a client with a short timeout. If that ends before the server has accepted or rejected it, the client gets more time.
briefly() {
    local seconds status
    for seconds in 2 8 32; do
        ETCDCTL_COMMAND_TIMEOUT=${seconds}s ETCDCTL_DIAL_TIMEOUT=${seconds}s "$@" 2>../errors; status=$?
        grep -q 'balancer error' ../errors || ! grep -qi 'deadline \?exceeded' ../errors && break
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
    """A server whose clients use TLS."""

    certificates = ""

    def command(self):
        flags = [flag.replace("CERTS", self.certificates).replace("PORT", str(self.client_port)) for flag in self.flags]
        return [self.program] + [flag for flag in IDENTITY if "client" not in flag] + [
            f"--data-dir={self.directory}",
            f"--listen-client-urls=https://127.0.0.1:{self.client_port}",
            f"--listen-peer-urls=http://127.0.0.1:{self.peer_port}",
        ] + ([] if "advertise" in " ".join(flags) else ["--advertise-client-urls=https://127.0.0.1:2379"]) + flags + (["--unsafe-no-fsync"] if self.kind == "real" else [])

    def direct_channel(self):
        def read(name):
            with open(os.path.join(self.certificates, name), "rb") as file:
                return file.read()
        credentials = grpc.ssl_channel_credentials(read("ca.pem"), read("alice.key"), read("alice.pem"))
        return grpc.secure_channel(f"127.0.0.1:{self.client_port}", credentials, GRPC_OPTIONS)

    def wait_until_ready(self, patience=120):
        if "--auto-tls" in self.flags:
            # grpcio does not support the elliptic curve of these certificates.
            wait_for(self.is_healthy, f"{self.label} with its own certificate", patience)
        else:
            super().wait_until_ready(patience)

    def is_healthy(self):
        try:
            context = ssl._create_unverified_context()
            return urllib.request.urlopen(f"https://127.0.0.1:{self.client_port}/health", context=context, timeout=5).status == 200
        except OSError:
            return False


class Setup:
    """A server, a version of etcdctl and a working directory."""

    def __init__(self, kind, version, origin):
        self.folder = tempfile.mkdtemp(dir=work_directory())
        self.certificates = os.path.join(self.folder, "certificates")
        shutil.copytree(origin, self.certificates)
        for folder in ("bin", "here"):
            os.mkdir(os.path.join(self.folder, folder))
        for name, program in (("etcdctl", VERSIONS[version]), ("etcdutl", ETCDUTL)):
            os.symlink(program, os.path.join(self.folder, "bin", name))
        self.server = SecureServer(kind, name=f"{kind}-tls-{version}")
        self.server.certificates = self.certificates

    @property
    def environment(self):
        place = self.server.address
        return {
            **{key: value for key, value in os.environ.items() if not key.startswith("ETCD")},
            "ETCDCTL_API": "3", "ETCDCTL_ENDPOINTS": f"https://{place}", "PLACE": place, "CERTS": self.certificates, "DATA": self.server.directory,
            "PATH": f"{self.folder}/bin:{os.environ['PATH']}",
        }

    def restart(self, flags):
        self.server.stop()
        self.server.flags = flags.split()
        self.server.start()

    def run(self, text):
        """Runs a command. Returns its masked output and its exit status."""
        process = subprocess.Popen(["bash", "-c", MORE_WORDS + text], cwd=f"{self.folder}/here",
                                   env=self.environment, stdin=subprocess.DEVNULL,
                                   stdout=subprocess.PIPE, stderr=subprocess.PIPE, process_group=0)
        try:
            out, err = process.communicate(timeout=90)
        except subprocess.TimeoutExpired:
            # Also kill its child processes, because they keep the output open.
            os.killpg(process.pid, signal.SIGKILL)
            out, err = process.communicate()
            err += b"[did not end within 90 s]"
        outputs = [part.decode(errors="backslashreplace").replace(self.server.address, "ENDPOINT") for part in (out, err)]
        return tuple(differences.mask_output(text, part) for part in outputs) + (process.returncode,)

    def fail_to_start(self, flags):
        """Starts a server that must reject these flags. Returns its exit status and its log."""
        trial = SecureServer(self.server.kind, name=f"{self.server.name}-mistake")
        trial.certificates = self.certificates
        trial.flags = flags.split()
        trial.spawn()
        try:
            status = trial.process.wait(60)
        except subprocess.TimeoutExpired:
            status = "it started"
        trial.kill()
        log = trial.tail()
        os.remove(trial.log)
        return status, log

    def logged(self, pattern):
        """Whether the server's log contains this pattern, now or within a minute."""
        deadline = time.monotonic() + 60
        while time.monotonic() < deadline:
            with open(self.server.log, errors="replace") as log:
                if re.search(pattern.replace("CERTS", self.certificates), log.read()):
                    return True
            time.sleep(0.1)
        return False


def check(holds, line, details):
    results.check(holds, f"line {line.number}: {line.text}", details, quiet=True)


def mistake(line, setups):
    """Checks that the servers reject these flags."""
    name, pattern, flags = (part.strip() for part in line.text.removeprefix("mistake ").split(" ; "))
    if "ours alone" in name:
        setups = [setup for setup in setups if setup.server.kind == "ours"]
    ends = [setup.fail_to_start(flags) for setup in setups]
    is_logged = all(re.search(pattern.replace("CERTS", setup.certificates), log)
                    for setup, (_, log) in zip(setups, ends) if setup.server.kind == "ours")
    check({status for status, _ in ends} <= {1} and is_logged, line,
          "".join(f"   {setup.server.kind}: status {status}\n{log}" for setup, (status, log) in zip(setups, ends)))


def compare(kinds, version, origin, show):
    """Runs the script with one version of etcdctl and two servers."""
    since = time.monotonic()
    setups = [Setup(kind, version, origin) for kind in kinds]
    with ThreadPoolExecutor(2) as both:
        for line in script("client_tls.txt"):
            if line.version not in (None, version):
                continue
            word, _, rest = line.text.partition(" ")
            if word == "servers":
                list(both.map(lambda setup: setup.restart(rest), setups))
            elif word == "log":
                for setup in setups:
                    if setup.server.kind == "ours":
                        check(setup.logged(rest), line, "   our log does not contain this line. It ends with:\n" + setup.server.tail(5))
            elif word == "ours":
                pattern, command = (part.strip() for part in rest.split(" ; ", 1))
                for setup in setups:
                    result = setup.run(command)
                    if setup.server.kind == "ours":
                        right = re.search(pattern, result[0] + result[1], re.DOTALL)
                        check(right, line, describe(result))
            elif word == "mistake":
                mistake(line, setups)
            else:
                first, second = both.map(lambda setup: setup.run(line.text), setups)
                if show:
                    print(f"$ {line.text}\n{describe(first)}")
                check(first == second, line, f"   {kinds[0]}:\n{describe(first)}\n   {kinds[1]}:\n{describe(second)}")
    for setup in setups:
        setup.server.kill()
    print(f"etcdctl {version}: compared {kinds[0]} and {kinds[1]} with TLS in {time.monotonic() - since:.1f} s")


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--sides", nargs=2, default=["real", "ours"])
    parser.add_argument("--versions", nargs="*", default=["3.4", "3.5"])
    parser.add_argument("--show", action="store_true")
    options = parser.parse_args()
    origin = certificates()
    with ThreadPoolExecutor(2) as pool:
        list(pool.map(lambda version: compare(options.sides, version, origin, options.show), options.versions))
    results.finish()


if __name__ == "__main__":
    main()
