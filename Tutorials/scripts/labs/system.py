"""system.py: helpers for working with real processes: polling, detecting an exit and picking ports."""

import os
import random
import socket
import time
from collections.abc import Callable
from typing import TypeVar

from labs.config import TIMEOUT
from labs.mistake import Mistake

T = TypeVar("T")


def wait_for(condition: Callable[[], T], what: str, seconds: float = TIMEOUT) -> T:
    """Polls until `condition` returns a truthy value, and returns it.

    Raises a Mistake that quotes `what` on timeout.
    """
    deadline = time.monotonic() + seconds
    while not (result := condition()):
        if time.monotonic() > deadline:
            raise Mistake("too slow", f"Timed out after {seconds} seconds while waiting until {what}.")
        time.sleep(0.05)
    return result


def has_exited(process: int) -> bool:
    """Also true for a zombie, which still has a process ID but no working directory."""
    try:
        os.readlink(f"/proc/{process}/cwd")
        return False
    except OSError:
        return True


def free_ports(count: int) -> list[int]:
    """Picks unused ports below Linux's ephemeral range, so an outgoing connection can't take one while its member is
    down."""
    ports: list[int] = []
    while len(ports) < count:
        port = random.SystemRandom().randrange(15000, 32000)
        with socket.socket() as attempt:
            try:
                attempt.bind(("127.0.0.1", port))
            except OSError:
                continue
        if port not in ports:
            ports.append(port)
    return ports
