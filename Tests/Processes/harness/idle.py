"""idle.py: a clock that runs only while some processes have nothing to do.

Some tests show that nothing more arrives, so there is no condition to wait for. Half a second of silence proves little
on a busy machine, where the server may have waited for a processor all that time. Linux tells the two cases apart: a
thread that waits for a processor is in state R, and one that waits for input or a timer is in state S.

    the server's threads    S S R R R R R S S R R S S
    the idle clock          1 2 . . . . . 3 4 . . 5 6
"""

import os
import threading
import time

#: The polling interval, in seconds.
STEP = 0.01
#: A process that is never idle must not make its test hang.
TIMEOUT_SECONDS = 60


def is_busy(pid):
    """Whether a thread runs, waits for a processor, or waits for the disk. The calling thread does not count."""
    try:
        for thread in os.listdir(f"/proc/{pid}/task"):
            with open(f"/proc/{pid}/task/{thread}/stat", "rb") as file:
                # The state follows the thread's name, which is in parentheses. R is runnable, and D is waiting for I/O.
                if file.read().rpartition(b") ")[2][:1] in b"RD" and int(thread) != threading.get_native_id():
                    return True
    except OSError:
        return os.path.exists(f"/proc/{pid}")  # A thread has just ended, or the whole process.
    return False


def wait_idle(seconds, *pids, until=lambda: False):
    """Waits until the processes have all been idle for a total of `seconds`. Returns True if `until` held first."""
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while seconds > 0 and not until() and time.monotonic() < deadline:
        time.sleep(STEP)
        if not any(map(is_busy, pids)):
            seconds -= STEP
    return bool(until())
