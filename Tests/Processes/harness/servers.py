"""servers.py: starts single-member servers for tests, ours or etcd, and cleans up after them.

Tests that compare two servers should ignore as few fields as possible, because an ignored field is not tested. The IDs
of a cluster and its members are hashes of names, peer URLs and a token, so all servers here get the same name, the same
advertised URLs and the same token. Only the ports on which they listen differ:

    kind        program                                        purpose
    ours        BUILT/etcd                                     the server to test
    real        REFERENCE/etcd                                 etcd 3.5.16, the reference
    old         /usr/bin/etcd, or ETCD_OLD                     etcd 3.4, which a comparison must find to be different
    newest      $ETCD_DEBIAN/forky/usr/bin/etcd                etcd 3.5.30 or later, to share a cluster with; or
                                                               ETCD_NEWEST
    KIND!NAME   that server with a proxy in front of it        the proxy makes the mistake NAME (mutant.py)

As a result, their IDs and terms match, and often even the hash of their whole database. The kinds 3.6 and 3.7 are
available if ETCD_RELEASES names a directory whose subdirectories 3.6 and 3.7 hold those releases' binaries.

Our server runs at its newest version, as it does for users. It only gets `--cluster-version=3.5` in tests marked `etcd`
or `releases`, which involve Debian's older etcd. Use those marks only where needed, and use `etcd_tools` for a test
that only runs etcd's clients. A test can set `version` itself, and ETCD_TEST_VERSION sets it for all tests.

A server belongs to the `scope` in which it was created: a test, or the file of a fixture. It is killed when that scope
ends.

READ NEXT  members.py
"""

import atexit
import contextlib
import os
import pathlib
import random
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time

import grpc

CHECKOUT = str(pathlib.Path(__file__).resolve().parents[3])
CERTIFICATES_SCRIPT = os.path.join(CHECKOUT, "Tests/Processes/harness/certificates.sh")
DEBIAN = os.environ.get("ETCD_DEBIAN", os.path.join(CHECKOUT, ".debian"))
#: The directory with the reference binaries. To compare with another etcd version, change this line and the one in
#: Tests/Modules/TestSupport/InstalledEtcd.swift.
REFERENCE = os.path.join(DEBIAN, "trixie", "usr", "bin")
ETCDCTL = os.path.join(REFERENCE, "etcdctl")
ETCDUTL = os.path.join(REFERENCE, "etcdutl")
SANITIZE = os.environ.get("ETCD_TEST_SANITIZE", "")
FIND_PROGRAMS = os.path.join(CHECKOUT, "Tutorials/scripts/programs.sh")
#: The directory with our binaries. ETCD_PROGRAMS overrides it.
BUILT = subprocess.check_output([FIND_PROGRAMS], text=True).strip()
IS_DEBUG_BUILD = os.path.basename(BUILT) == "debug"
#: Whether timing limits are enforced. Timings mean little on a busy machine.
CHECKS_TIMING = bool(os.environ.get("ETCD_BENCH"))
#: Whether tests run at full size, as in the nightly run.
IS_LONG = bool(os.environ.get("ETCD_TEST_LONG"))
PROGRAMS = {
    "ours": os.path.join(BUILT, "etcd"),
    "real": os.path.join(REFERENCE, "etcd"),
    "old": os.environ.get("ETCD_OLD", "/usr/bin/etcd"),
    "newest": os.environ.get("ETCD_NEWEST") or os.path.join(DEBIAN, "forky", "usr", "bin", "etcd"),
}
RELEASES = os.environ.get("ETCD_RELEASES")
PROGRAMS.update({version: os.path.join(RELEASES, version, "etcd") for version in ("3.6", "3.7") if RELEASES})
#: The identity of every server, wherever it listens.
IDENTITY = [
    "--name=default",
    "--initial-advertise-peer-urls=http://127.0.0.1:2380",
    "--initial-cluster=default=http://127.0.0.1:2380",
    "--advertise-client-urls=http://127.0.0.1:2379",
]


def program(name):
    """The path of one of our programs."""
    return os.path.join(BUILT, name)


def unoptimized_build_error():
    """Explains why the binaries under test must not be benchmarked. Empty if they're optimized."""
    return subprocess.run(
        [FIND_PROGRAMS, "--optimized"], env=os.environ | {"ETCD_PROGRAMS": BUILT}, capture_output=True, text=True
    ).stderr.strip()


def wanted_seeds(default, most):
    """Returns how many seeds to test, and the first one. `most` limits the number, because these tests take
    seconds per seed."""
    return min(int(os.environ.get("ETCD_TEST_SEEDS", default)), most), int(os.environ.get("ETCD_TEST_FIRST_SEED", "1"))


#: No message size limits, a separate connection per channel, fast reconnects and no automatic retries.
GRPC_OPTIONS = [
    ("grpc.max_receive_message_length", -1),
    ("grpc.max_send_message_length", -1),
    ("grpc.use_local_subchannel_pool", 1),
    ("grpc.initial_reconnect_backoff_ms", 20),
    # Despite its name, gRPC uses this as the minimum timeout for a connection attempt.
    ("grpc.min_reconnect_backoff_ms", 5000),
    ("grpc.max_reconnect_backoff_ms", 50),
    ("grpc.enable_retries", 0),
]
RANGE = "/etcdserverpb.KV/Range"


def usable_shared_memory():
    """Returns /dev/shm if the tests can use it, since they run faster in memory.

    In a container, it's often too small for even one WAL segment, or forbids executables.
    """
    if (
        os.access("/dev/shm", os.W_OK)
        and shutil.disk_usage("/dev/shm").free >= 4 << 30
        and not os.statvfs("/dev/shm").f_flag & os.ST_NOEXEC
    ):
        return "/dev/shm"
    return None


#: Where the work directories go.
SCRATCH = os.environ.get("ETCD_TEST_DIR") or usable_shared_memory() or tempfile.gettempdir()
#: The tutorials use these ports. Without namespaces, they share the network with the other tests.
TUTORIAL_PORTS = {12379, 12380, 22379, 22380, 32379, 32380, *range(23790, 23794)}


class Scope(contextlib.ExitStack):
    """A work directory, and the servers and ports that are used with it."""

    def __init__(self, version=""):
        super().__init__()
        #: The version of our servers. Empty for their default.
        self.version = os.environ.get("ETCD_TEST_VERSION", version)
        self.directory = tempfile.mkdtemp(prefix="etcd-test-", dir=SCRATCH)
        self.servers = []
        if not os.environ.get("ETCD_TEST_KEEP"):
            self.callback(shutil.rmtree, self.directory, ignore_errors=True)


_scopes = []


@contextlib.contextmanager
def scope(version=""):
    """Opens a nested Scope, which is the current one until the block exits."""
    with Scope(version) as new:
        _scopes.append(new)
        new.callback(_scopes.pop)
        yield new


def current_scope():
    """The running test's scope, or its file's during a module fixture's setup. A script has one until it exits."""
    if not _scopes:
        _scopes.append(Scope())
        atexit.register(_scopes[0].close)
    return _scopes[-1]


def at_end(function, *arguments, **options):
    """Calls the function when the current scope ends."""
    current_scope().callback(function, *arguments, **options)


def work_directory():
    return current_scope().directory


def free_ports(count):
    """Reserves free ports below 32768, since Linux can assign higher ones to outgoing connections at any time."""
    holders = []
    while len(holders) < count:
        port = random.SystemRandom().randrange(10_000, 32_768)
        # A playground knows nothing of our reservations. Its members count up from each multiple of 50 (Ports.swift).
        may_be_playgrounds = port % 50 < 15
        if port in TUTORIAL_PORTS or may_be_playgrounds:
            continue
        holder = socket.socket()
        reservation = socket.socket(type=socket.SOCK_DGRAM)
        try:
            # This UDP socket tells other tests that the port is taken, even while its server is stopped. The offset
            # leaves the port itself free for tests that use UDP.
            reservation.bind(("127.0.0.1", port + 32_768))
            holder.bind(("127.0.0.1", port))
            holders.append(holder)
            at_end(reservation.close)
        except OSError:
            holder.close()
            reservation.close()
    ports = [holder.getsockname()[1] for holder in holders]
    for holder in holders:
        holder.close()
    return ports


def certificates():
    """Runs certificates.sh and returns its directory. Adds list.crl, a revocation list for tests to change."""
    directory = tempfile.mkdtemp(prefix="certificates-", dir=work_directory())
    done = subprocess.run(
        ["bash", CERTIFICATES_SCRIPT, directory], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
    )
    assert done.returncode == 0, f"openssl could not create the certificates:\n{done.stdout}"
    shutil.copy(os.path.join(directory, "empty.der"), os.path.join(directory, "list.crl"))
    return directory


#: A prefix for commands that kills the server when this script ends for any reason. (Python's own way to do that needs
#: a fork, which does not work with gRPC's threads.) macOS has no equivalent.
KILLED_WITH_SCRIPT = ["setpriv", "--pdeathsig=KILL"] if sys.platform == "linux" else []


class Server:
    """A cluster with one member. It can be stopped and started again with the same directory."""

    def __init__(self, kind, directory=None, flags=(), name=None):
        self.label = kind
        self.kind, _, self.mistake = kind.partition("!")
        self.name = name or kind.replace("!", "-")
        self.program = PROGRAMS[self.kind]
        assert os.access(self.program, os.X_OK), (
            f"There is no {self.program}. `bash Tests/run.sh all` builds or fetches it."
        )
        self.directory = directory or tempfile.mkdtemp(prefix=self.name + "-", dir=work_directory())
        self.flags = list(flags)
        self.log = os.path.join(work_directory(), f"{self.name}-{os.path.basename(self.directory)}.log")
        self.client_port, self.peer_port = free_ports(2)
        self.process = None
        self.proxy = None
        #: A command that runs the server, with its arguments, such as valgrind.
        self.under = []
        #: The value of --cluster-version for our server. Empty or None to start it without one.
        self.version = current_scope().version
        # The port that tests connect to. `start` changes it to the proxy's if there is one.
        self.port = self.client_port
        at_end(self.kill)
        current_scope().servers.append(self)

    def command(self):
        return [
            *self.under,
            self.program,
            *IDENTITY,
            f"--data-dir={self.directory}",
            f"--listen-client-urls=http://127.0.0.1:{self.client_port}",
            f"--listen-peer-urls=http://127.0.0.1:{self.peer_port}",
            *self.flags,
        ]

    def spawn(self):
        """Starts the process without waiting for it."""
        # The server would read the tests' ETCD variables as configuration.
        environment = {key: value for key, value in os.environ.items() if not key.startswith("ETCD")}
        if (
            self.kind == "ours"
            and self.version
            and not any(flag.startswith("--cluster-version") for flag in self.command())
        ):
            environment["ETCD_CLUSTER_VERSION"] = self.version
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(
                KILLED_WITH_SCRIPT + self.command(), stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=environment
            )
        return self

    def start(self, patience=120):
        """Starts the process and its proxy, if any. Returns once the server answers a linearizable read."""
        self.spawn()
        self.wait_until_ready(patience)
        if self.mistake:
            self.proxy = subprocess.Popen(
                KILLED_WITH_SCRIPT
                + [sys.executable, "-m", "harness.faults.mutant", str(self.client_port), self.mistake],
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                text=True,
                env={**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)},
            )
            self.port = int(self.proxy.stdout.readline())
        return self

    def wait_until_ready(self, patience=120):
        """Waits up to `patience` seconds for the server to answer a read. Fails early if the process exits."""
        deadline = time.monotonic() + patience
        while True:
            with self.direct_channel() as channel:
                try:
                    # A linearizable read of the key 00 with limit 1.
                    channel.unary_unary(RANGE)(b"\x0a\x01\x00\x18\x01", timeout=5, wait_for_ready=True)
                    return
                except grpc.RpcError as error:
                    last_error = error
                    if "user name is empty" in (error.details() or ""):
                        return  # the server works, but requires authentication
            if self.process.poll() is not None or time.monotonic() > deadline:
                raise RuntimeError(
                    f"{self.label} does not serve (status {self.process.poll()}, {last_error.code()}):\n" + self.tail()
                )

    def tail(self, count=15):
        """The last lines of the server's log."""
        with open(self.log, errors="replace") as log:
            return "".join(log.readlines()[-count:])

    @property
    def pid(self):
        return self.process.pid

    @property
    def address(self):
        return f"127.0.0.1:{self.port}"

    def direct_channel(self):
        """A channel to the server itself, without the proxy."""
        return grpc.insecure_channel(f"127.0.0.1:{self.client_port}", GRPC_OPTIONS)

    def channel(self):
        return grpc.insecure_channel(self.address, GRPC_OPTIONS)

    def stop(self, patience=60):
        """Stops the server with SIGTERM, and returns its exit status."""
        if self.proxy:
            self.proxy.kill()
            self.proxy.wait()
            self.proxy = None
        if not self.process:
            return None
        self.process.send_signal(signal.SIGTERM)
        try:
            status = self.process.wait(patience)
        except subprocess.TimeoutExpired:
            self.kill()
            raise RuntimeError(f"{self.label} did not end within {patience} s of SIGTERM:\n" + self.tail())
        self.process = None
        return status

    def kill(self):
        """Simulates a process crash with SIGKILL. Unlike after a power failure, unsynced writes survive."""
        for process in (self.proxy, self.process):
            if process and process.poll() is None:
                process.kill()
                process.wait()
        self.proxy = self.process = None


class Proxy(Server):
    """Our `etcd grpc-proxy` in front of some servers."""

    def __init__(self, servers, flags=()):
        super().__init__("ours", flags=flags, name="proxy")
        self.endpoints = ",".join(server.address for server in servers)

    def command(self):
        return [
            self.program,
            "grpc-proxy",
            "start",
            f"--endpoints={self.endpoints}",
            f"--listen-addr={self.address}",
            f"--advertise-client-url={self.address}",
        ] + self.flags

    def wait_until_ready(self, patience=120):
        deadline = time.monotonic() + patience
        while "started gRPC proxy" not in self.tail():
            if self.process.poll() is not None or time.monotonic() > deadline:
                raise RuntimeError(f"the proxy does not start:\n{self.tail()}")
            time.sleep(0.01)
