"""open_loop.py: sends requests at a fixed rate, without waiting for the responses.

A client that waits for each response slows down with the server, and never sends a request while another is in flight.
That hides both queueing delays and a follower that can't catch up under load.
"""

import contextlib
import dataclasses
import random
import statistics
import time

from harness.api import METHODS
from harness.members import PATIENCE, wait_for
from harness.workloads.expensive import repeating


@dataclasses.dataclass
class Call:
    begin: float
    #: When the call succeeded. None if it's in flight or has failed.
    end: float | None = None


@contextlib.contextmanager
def open_loop(member, name, request, rate):
    """Sends the request `rate` times per second, and yields the growing list of calls.

    Leaving the block cancels those in flight.
    """
    due = time.monotonic()
    message = request.SerializeToString()

    def send():
        nonlocal due
        # The jitter keeps requests from falling into step with the round trips. After a stall, we make up for 100 ms at
        # most.
        due = max(due, time.monotonic() - 0.1) + random.uniform(0.5, 1.5) / rate
        time.sleep(max(0, due - time.monotonic()))
        call = Call(time.monotonic())

        def finish(_):
            # Referring to the future keeps it alive. gRPC cancels a call that is garbage collected.
            if future.code().name == "OK":
                call.end = time.monotonic()

        future = method.future(message, timeout=PATIENCE)
        future.add_done_callback(finish)
        return call

    with member.channel() as channel:
        method = channel.unary_unary(METHODS[name].path)
        with repeating(send) as calls:
            yield calls


def median_latency(member, name, request, rate, count):
    """The median latency of `count` requests in seconds. All of them must succeed."""
    with open_loop(member, name, request, rate) as calls:
        wait_for(lambda: len(calls) >= count and all(call.end for call in calls[:count]), f"{count} responses")
    return statistics.median(call.end - call.begin for call in calls[:count])
