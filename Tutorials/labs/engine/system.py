"""system.py: helpers for working with real processes: polling, detecting an exit and picking ports."""

import os
import random
import socket
import subprocess
import sys
import time
from collections.abc import Callable
from typing import TypeVar

from engine.config import TIMEOUT
from engine.mistake import Mistake

T = TypeVar("T")
POLL_SECONDS = 0.05
#: These are below Linux's ephemeral range, so an outgoing connection can't take a port while its member is down.
PORTS = range(15000, 32000)


def wait_for(condition: Callable[[], T], what: str, seconds: float = TIMEOUT) -> T:
    """Polls until `condition` returns a truthy value, and returns it.

    Raises a Mistake that quotes `what` on timeout.
    """
    deadline = time.monotonic() + seconds
    while not (result := condition()):
        if time.monotonic() > deadline:
            raise Mistake("too slow", f"Timed out after {seconds} seconds while waiting until {what}.")
        time.sleep(POLL_SECONDS)
    return result


def runs_in(directory: str, process: int) -> bool:
    """Whether this is the process's working directory. False for a zombie, which still has an ID but no directory."""
    if sys.platform == "darwin":
        command = ["lsof", "-t", "-a", "-p", str(process), "-d", "cwd", "--", directory]
        return bool(subprocess.run(command, capture_output=True, check=False).stdout)
    try:
        return os.readlink(f"/proc/{process}/cwd") == directory
    except OSError:
        return False


def free_ports(count: int) -> list[int]:
    """Picks distinct unused ports at random."""
    ports: list[int] = []
    while len(ports) < count:
        port = random.SystemRandom().choice(PORTS)
        if port not in ports and is_port_free(port):
            ports.append(port)
    return ports


def is_port_free(port: int) -> bool:
    with socket.socket() as attempt:
        try:
            attempt.bind(("127.0.0.1", port))
        except OSError:
            return False
    return True
