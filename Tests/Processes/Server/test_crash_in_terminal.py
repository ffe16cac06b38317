"""test_crash_in_terminal.py: a server that crashes in a terminal exits without waiting for a key."""

import contextlib
import os
import select
import signal
import subprocess

import pytest

from harness.members import PATIENCE
from harness.servers import KILLED_WITH_SCRIPT, SANITIZE, Server


@pytest.mark.skipif(bool(SANITIZE), reason="a sanitizer has its own crash handler")
def test_a_crash_does_not_start_a_countdown():
    server = Server("ours", flags=["--log-level=error"])
    screen, terminal = os.openpty()
    # Looking up the backtrace's symbols would only cost time.
    server.process = subprocess.Popen(
        KILLED_WITH_SCRIPT + server.command(),
        stdin=terminal,
        stdout=terminal,
        stderr=terminal,
        env={"PATH": os.environ["PATH"], "SWIFT_BACKTRACE": "symbolicate=off"},
    )
    os.close(terminal)
    server.wait_until_ready()
    server.process.send_signal(signal.SIGILL)

    # Reading fails once the process has closed the terminal.
    output = b""
    with open(screen, "rb", buffering=0) as file, contextlib.suppress(OSError):
        while select.select([file], [], [], PATIENCE)[0] and (part := file.read(4096)):
            output += part
            # Swift's interactive crash handler would count down from 30 seconds.
            assert b"(29s)" not in output
    assert server.process.wait(PATIENCE) == -signal.SIGILL
