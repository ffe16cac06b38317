"""snapshots.py: runs the snapshot and data directory tools, and checks the members started from their output.

The tool "ours" is our etcdutl, and "real" is etcd's.
"""

import os
import shlex
import subprocess
import tempfile
from typing import NamedTuple

from harness.api import METHODS
from harness.clients.shell import clean_environment
from harness.members import PATIENCE
from harness.servers import ETCDCTL, ETCDUTL, Server, program, work_directory

TOOLS = {"ours": program("etcdutl"), "real": ETCDUTL}
LEASE_ID = 77


def run(tool, *words):
    """Runs one of the tools, or the program with this path. Returns the exit code, the output and the errors."""
    done = subprocess.run(
        [TOOLS.get(tool, tool), *words],
        env=clean_environment(),
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=2 * PATIENCE,
        cwd=work_directory(),
    )
    return done.returncode, done.stdout, done.stderr


def must(tool, *words):
    """Like `run`, for a command that must succeed. Returns all that it has printed."""
    code, output, errors = run(tool, *words)
    assert code == 0, f"{tool} {' '.join(map(str, words))}: {errors[-500:]}"
    return output + errors


def folder():
    return tempfile.mkdtemp(dir=work_directory())


def ask(server, call, /, token=None, **fields):
    """Calls the named RPC with these request fields, and returns the decoded reply."""
    method = METHODS[call]
    with server.channel() as channel:
        request = method.request(**fields).SerializeToString()
        return method.response.FromString(
            channel.unary_unary(method.path)(request, timeout=PATIENCE, metadata=token and [("token", token)])
        )


class State(NamedTuple):
    """What a restore must preserve: the key-value hash, the compacted revision and the current revision."""

    hash: int
    compacted: int
    revision: int


def state_of(server, token=None):
    reply = ask(server, "HashKV", token)
    return State(reply.hash, reply.compact_revision, reply.header.revision)


def filled(kind):
    """A running server with some history: deleted and compacted keys, and a lease."""
    server = Server(kind).start()
    ask(server, "LeaseGrant", TTL=1000, ID=LEASE_ID)
    # Give 25 keys two or three versions each. Put 50 is the last one to key0, so that key keeps the lease.
    for number in range(60):
        ask(server, "Put", key=b"key%d" % (number % 25), value=b"x" * number, lease=LEASE_ID if number == 50 else 0)
    ask(server, "DeleteRange", key=b"key1", range_end=b"key12")
    ask(server, "Compact", revision=40, physical=True)
    ask(server, "Put", key=b"last")
    return server


class Backup(NamedTuple):
    path: str
    state: State


def save(server):
    """Saves a snapshot with etcd's etcdctl."""
    path = os.path.join(folder(), "saved.db")
    must(ETCDCTL, f"--endpoints={server.address}", "--dial-timeout=60s", "snapshot", "save", path)
    return Backup(path, state_of(server))


def saved(kind):
    """A snapshot of a `filled` server."""
    server = filled(kind)
    backup = save(server)
    server.kill()
    return backup


class PrintedCommandServer(Server):
    """A server that is started with a command that one of our tools has printed."""

    def __init__(self, text):
        lines = [line.strip() for line in text.splitlines() if line.strip().startswith("etcd --name ")]
        assert len(lines) == 1, f"the output has no command that starts the member: {text}"
        self.words = shlex.split(lines[0])[1:]
        super().__init__("ours", directory=self.words[self.words.index("--data-dir") + 1])

    def command(self):
        url = f"http://127.0.0.1:{self.client_port}"
        peer = [] if "--listen-peer-urls" in self.words else [f"--listen-peer-urls=http://127.0.0.1:{self.peer_port}"]
        return [self.program, *self.words, f"--listen-client-urls={url}", f"--advertise-client-urls={url}", *peer]


def check_start(server, state):
    """Starts a server, which must have this state and accept a write, and stops it again."""
    assert state_of(server.start()) == state
    assert ask(server, "Put", key=b"after").header.revision == state.revision + 1
    server.stop()


def refusal(server):
    """Starts a server that must exit on its own, and returns its last log lines."""
    server.spawn().process.wait(PATIENCE)
    return server.tail(2)
