"""test_failed_fsync.py: a real fsync fails on a real file system, and the member restarts without a reboot.

The file system is in a sparse image on a small tmpfs, which behaves like a thin volume: once the tmpfs is full, the
file system still sees free space, but its writes fail. Mounting the image again empties the page cache, as a reboot
would. FailedFsyncTests.swift covers the same ground on the simulated disk, in CI.
"""

import os
import subprocess
from pathlib import Path

import grpc
import pytest

from harness.members import PATIENCE
from harness.prerequisites import require, succeeds
from harness.servers import Server, at_end, work_directory
from harness.storage.salvage import ask, keys_of

pytestmark = pytest.mark.prerelease


def run(*command):
    subprocess.run(command, check=True, capture_output=True)


def mount(*arguments, at):
    at.mkdir(exist_ok=True)
    run("mount", *arguments, at)
    at_end(subprocess.run, ["umount", "--lazy", at], capture_output=True)


def test_writes_after_a_failed_fsync_survive_a_reboot():
    require(
        os.geteuid() == 0 and succeeds("losetup", "--find") and succeeds("mkfs.ext4", "-V"), "root and loop devices"
    )
    pool = Path(work_directory(), "pool")
    volume = Path(work_directory(), "volume")
    image = pool / "image"
    filler = pool / "filler"
    mount("-t", "tmpfs", "-o", "size=64m", "pool", at=pool)

    # A journal would fail too, and make the file system read-only.
    run("mkfs.ext4", "-b", "4096", "-O", "^has_journal", image, "512M")
    mount("-o", "loop", image, at=volume)
    server = Server("ours", directory=str(volume / "data")).start()
    ask(server, "Put", key=b"before")
    run("sync", "--file-system", volume)

    # Small writes bypass the page cache, so it takes a large one.
    subprocess.run(["dd", "if=/dev/zero", f"of={filler}", "bs=64k"], capture_output=True)
    with pytest.raises(grpc.RpcError):
        ask(server, "Put", key=b"failed", value=b"x" * 1_000_000)
    assert server.process.wait(PATIENCE) == 1
    assert "fdatasync" in server.tail()

    filler.unlink()
    ask(server.start(), "Put", key=b"after")
    keys = keys_of(server)
    server.stop()
    run("umount", volume)
    mount("-o", "loop", image, at=volume)
    assert keys_of(server.start()) == keys
