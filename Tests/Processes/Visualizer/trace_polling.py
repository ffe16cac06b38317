"""trace_polling.py: retries a check until the traces have caught up with the cluster.

A busy member writes its trace late, so a diagram can be missing something that has already happened.
"""

import time

from harness.members import PATIENCE

RETRY_SECONDS = 0.3


def eventually(check):
    """Repeats a check until its assertions hold, and returns its result. Gives up after PATIENCE seconds."""
    deadline = time.monotonic() + PATIENCE
    while True:
        try:
            return check()
        except AssertionError:
            if time.monotonic() > deadline:
                raise
        time.sleep(RETRY_SECONDS)
