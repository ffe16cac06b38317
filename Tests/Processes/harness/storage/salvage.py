"""salvage.py: corrupts data directories, runs `etcdutl salvage`, and reads its report and the recovered data."""

import hashlib
import re
import subprocess
import tempfile
from pathlib import Path

import pytest

from harness.api import METHODS, pb
from harness.members import PATIENCE
from harness.servers import RELEASES, Server, program, work_directory
from harness.storage import boltfile

#: The exit code of a salvage that produced a result, but may have lost data.
EXIT_POSSIBLE_LOSS = 6
PAGE = 4096
#: The kinds of etcd whose directories are salvaged.
WRITERS = ["real", pytest.param("old", marks=pytest.mark.releases), *(["3.6", "3.7"] if RELEASES else [])]


def ask(server, name, token=None, /, **fields):
    """Calls the named RPC with these request fields, and returns the decoded reply."""
    method = METHODS[name]
    with server.direct_channel() as channel:
        reply = channel.unary_unary(method.path)(
            method.request(**fields).SerializeToString(),
            timeout=PATIENCE,
            metadata=[("token", token)] if token else None,
        )
    return method.response.FromString(reply)


def keys_of(server, token=None):
    return {pair.key: pair for pair in ask(server, "Range", token, key=b"\0", range_end=b"\0").kvs}


def backup(server, name="backup.db", token=None):
    """Saves the server's snapshot in the work directory, and returns its path."""
    path = Path(work_directory(), name)
    with server.direct_channel() as channel:
        parts = channel.unary_stream(METHODS["Snapshot"].path)(b"", metadata=[("token", token)] if token else None)
        path.write_bytes(b"".join(pb.SnapshotResponse.FromString(part).blob for part in parts))
    return path


def etcdutl(*words):
    return subprocess.run(
        [program("etcdutl"), *map(str, words)],
        capture_output=True,
        text=True,
        errors="replace",
        timeout=10 * PATIENCE,
        cwd=work_directory(),
    )


def restored(server, flags=(), token=None):
    """Replaces the server with one restored from its snapshot, so the keys are in the database but not the WAL."""
    directory = str(Path(work_directory(), "restored.etcd"))
    assert etcdutl("snapshot", "restore", backup(server, "first.db", token), "--data-dir", directory).returncode == 0
    server.kill()
    return Server("ours", directory, flags).start()


def copy_of(directory):
    copy = str(Path(tempfile.mkdtemp(dir=work_directory()), "copy.etcd"))
    subprocess.run(["cp", "-r", "--sparse=always", directory, copy], check=True)
    return copy


def fingerprints(*paths):
    """The modification time, size and hash of each file under these paths. WAL segments aren't hashed."""
    files = [file for path in map(Path, paths) for file in [path, *path.rglob("*")] if file.is_file()]
    return {
        file: (
            file.stat().st_mtime_ns,
            file.stat().st_size,
            file.name.endswith(".wal") or hashlib.sha1(file.read_bytes()).digest(),
        )
        for file in files
    }


class Salvaged:
    """Runs `etcdutl salvage`, and checks that it neither crashes nor modifies its sources."""

    def __init__(self, *sources, flags=()):
        self.directory = str(Path(tempfile.mkdtemp(dir=work_directory()), "salvaged.etcd"))
        before = fingerprints(*sources)
        done = etcdutl("salvage", *sources, "--data-dir", self.directory, "--list-all", *flags)
        self.code = done.returncode
        self.report = done.stdout
        self.errors = done.stderr
        assert self.code in (0, 1, EXIT_POSSIBLE_LOSS), f"salvage ended with {self.code}: {self.errors[-2000:]}"
        assert fingerprints(*sources) == before, "a source has changed"
        if "--history" not in flags:
            reports_no_loss = bool(re.match("Everything up to|.* no known loss", self.report))
            assert reports_no_loss == (self.code == 0), self.report

    def __repr__(self):
        return f"exit code {self.code}\n{self.report[:3000]}{self.errors}"

    @property
    def revision(self):
        """The revision that the report says was recovered."""
        return int(re.search(r"evision (\d+) is back", self.report)[1])

    def listed(self, *titles):
        """The keys below the headings that contain one of these words."""
        paragraphs = [
            paragraph.splitlines()
            for paragraph in self.report.split("\n\n")
            if re.match(r"\d+ keys? (is|are) ", paragraph)
        ]
        return {
            line.split()[0].encode()
            for heading, *lines in paragraphs
            if any(title in heading for title in titles)
            for line in lines
        }

    @property
    def suspect_keys(self):
        """The keys that the report lists as wrong or possibly wrong."""
        return self.listed(
            "proven wrong", "lost a change", "probably corrupt", "outdated", "another effect", "committed", "free pages"
        )

    def keys(self):
        """The recovered key-value pairs, read directly from the new database."""
        content = boltfile.contents(Path(self.directory, "member/snap/db").read_bytes())
        pairs = [
            pb.KeyValue.FromString(value)
            for path, value in sorted(content.items())
            if len(path) == 2 and path[0] == b"key"
        ]
        # The bucket is sorted by revision, so each key's latest version wins.
        return {pair.key: pair for pair in pairs if pair.key}

    def accounts(self):
        """The new database's raw auth and lease entries."""
        content = boltfile.contents(database_of(self.directory).read_bytes())
        return {
            path: value for path, value in content.items() if path[0] in (b"auth", b"authUsers", b"authRoles", b"lease")
        }


def database_of(directory):
    return Path(directory, "member/snap/db")


def logs_of(directory):
    """A data directory's WAL segments, oldest first."""
    return sorted(Path(directory).glob("member/wal/*.wal"))


def overwrite(path, offset, data):
    with open(path, "r+b") as file:
        file.seek(offset)
        file.write(data)


def flip(path, offset, bit=0):
    """Flips one bit in a file. Does nothing if the offset is past its end."""
    with open(path, "rb") as file:
        file.seek(offset)
        old = file.read(1)
    if old:
        overwrite(path, offset, bytes([old[0] ^ 1 << bit]))


def pages_with(path, text):
    """The offsets of the pages that contain these bytes."""
    data = path.read_bytes()
    return [start for start in range(0, len(data), PAGE) if text in data[start : start + PAGE]]
