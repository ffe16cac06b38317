"""archive.py: builds the archive that a student receives for a recovery assignment.

We play the scenario on real servers in a scratch lab, and pack the files that survive it together with the task page.
"""

import io
import subprocess
import tarfile
import tempfile
from pathlib import Path

import engine
from engine.assignments.scenario import Scenario
from engine.local import fill_placeholders
from engine.workspace import initialize

FIXED_TIMESTAMP = 1_700_000_000
BLOCK_BYTES = 1 << 16


def require_our_etcd() -> None:
    """Raises unless `etcd` has --cluster-version. Go etcd would exit and leave us waiting for a timeout."""
    etcd = engine.program("etcd")
    if b"--cluster-version" not in subprocess.run([etcd, "--help"], capture_output=True).stdout:
        raise ValueError(
            f"creating archives needs this project's etcd, but found {etcd}. "
            "Set ETCD_PROGRAMS to the directory with our binaries."
        )


def build(name: str, student: str, scenario: Scenario) -> bytes:
    """Returns a .tar.gz that unpacks to the directory `name`."""
    with tempfile.TemporaryDirectory(prefix="labs-") as directory:
        initialize(directory, name, student)
        lab = engine.Lab(directory)
        try:
            sources = scenario.build(lab)
        finally:
            lab.stop()
        values = {**lab.values, "student": student}
        task = Path(engine.CONTENT, "assignments", f"{name}.md").read_text(encoding="utf-8")
        lab.write("task.md", fill_placeholders(task, values))
        return pack(Path(directory), ["task.md", *sources], name)


def pack(directory: Path, sources: list[str], name: str) -> bytes:
    """Sorts the files and omits their timestamps, which would show which member stopped last."""
    paths = []
    for source in sources:
        paths.append(directory / source)
        paths.extend((directory / source).rglob("*"))

    result = io.BytesIO()
    with tarfile.open(fileobj=result, mode="w:gz") as archive:
        for path in sorted(paths):
            if path.suffix == ".tmp":
                continue
            entry = tarfile.TarInfo(f"{name}/{path.relative_to(directory)}")
            data = b"" if path.is_dir() else contents(path)
            entry.type = tarfile.DIRTYPE if path.is_dir() else tarfile.REGTYPE
            entry.mode = 0o700 if path.is_dir() else 0o600
            entry.size = len(data)
            entry.mtime = FIXED_TIMESTAMP
            archive.addfile(entry, io.BytesIO(data))
    return result.getvalue()


def contents(path: Path) -> bytes:
    """A WAL segment is preallocated with zeros, so we truncate it after the first all-zero block."""
    if path.suffix != ".wal":
        return path.read_bytes()
    data = b""
    with path.open("rb") as file:
        while True:
            block = file.read(BLOCK_BYTES)
            data += block
            if not any(block):
                return data
