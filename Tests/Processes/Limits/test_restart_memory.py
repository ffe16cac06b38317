"""test_restart_memory.py: a memory limit that's enough for a running member is also enough to restart it."""

import re
from pathlib import Path

from harness.servers import SANITIZE, Server
from harness.storage.snapshots import ask


def peak_megabytes(server):
    """The process's peak resident memory. Linux reports it in KiB."""
    return int(re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{server.pid}/status").read_text())[1]) >> 10


def test_a_start_after_large_writes_needs_at_most_twice_the_memory_of_running():
    server = Server("ours").start()
    # Write 250 MB to the WAL, while compaction keeps the database small.
    for number in range(1, 501):
        revision = ask(server, "Put", key=b"key", value=bytes(500_000)).header.revision
        if number % 10 == 0:
            ask(server, "Compact", revision=revision, physical=True)
    running_peak = peak_megabytes(server)
    server.kill()
    assert ask(server.start(), "Range", key=b"key").kvs[0].mod_revision == revision
    startup_peak = peak_megabytes(server)
    print(f"{running_peak} MB while running, {startup_peak} MB to start")
    assert startup_peak <= 2 * running_peak or SANITIZE
