"""events.py: a watcher that survives crashes, and the rules for the events that it receives.

The tests that stop servers under load (test_kill_under_load.py, and those that use load.py) record the reply of each
write, and watch all keys. At the end, the events of all revisions must match the replies:

    K1  The watcher has received each revision once, in order and without gaps.
    K2  The events at each revision are exactly what was acknowledged at that revision. (No acknowledged write is lost.)
    K3  No write happened twice, whether it was acknowledged or not.
    K4  Other watchers have received the same events, or exactly their part of them.

Each write has its own value, so that K3 can be checked.
"""

import contextlib
import threading
import time

import grpc

from harness.api import METHODS, pb


class Watcher(threading.Thread):
    """Receives all events in a range and reconnects after an error.

    `slip` plants a bug by shifting the revision it resumes from.
    """

    def __init__(self, server, key, end, prev=False, slip=0):
        super().__init__(daemon=True)
        self.server = server
        self.key = key
        self.end = end
        self.prev = prev
        self.slip = slip
        self.events = []  # (revision, key, value or None, previous value or None)
        self.seen = 0  # the revision of the latest event
        self.resumed = 0  # the number of reconnections
        self.stopping = False
        self.error = self.call = None

    def run(self):
        while not self.stopping:
            ended = threading.Event()
            with self.server.channel() as channel, contextlib.suppress(grpc.RpcError):
                try:
                    self.call = channel.stream_stream(METHODS["Watch"].path)(self.requests(ended), wait_for_ready=True)
                    self.receive()
                finally:
                    ended.set()
            if self.error:
                return
            self.resumed += 1
            time.sleep(0.01)

    def requests(self, ended):
        """Yields the request that resumes after the latest event, then keeps the stream open until `ended` is set."""
        start = max(1, self.seen + 1 + (self.slip if self.seen else 0))
        request = pb.WatchCreateRequest(key=self.key, range_end=self.end, prev_kv=self.prev, start_revision=start)
        yield pb.WatchRequest(create_request=request).SerializeToString()
        ended.wait()

    def receive(self):
        """Records events until the stream fails or the server cancels the watcher."""
        for raw in self.call:
            response = pb.WatchResponse.FromString(raw)
            if response.canceled:
                self.error = (
                    f"the watcher of {self.key} was cancelled: {response.cancel_reason} {response.compact_revision}"
                )
                return
            for event in response.events:
                previous = event.prev_kv.value if event.HasField("prev_kv") else None
                self.events.append(
                    (event.kv.mod_revision, event.kv.key, None if event.type else event.kv.value, previous)
                )
            if response.events:
                self.seen = response.events[-1].kv.mod_revision

    def stop(self):
        self.stopping = True
        # The thread may be just about to open another stream, so keep canceling until it exits.
        while self.is_alive():
            if self.call:
                self.call.cancel()
            self.join(0.05)


def changes_by_revision(events, first, last):
    """K1: checks that all revisions from `first` to `last` are there. Returns the changes of each revision."""
    in_order = [event[0] for event in events]
    if in_order != sorted(in_order):
        raise AssertionError("K1: an event arrived after one with a higher revision")
    if len({(revision, key) for revision, key, _, _ in events}) != len(events):
        raise AssertionError("K1: an event arrived twice")
    missing = sorted(set(range(first, last + 1)) - set(in_order))
    if missing:
        raise AssertionError(f"K1: no events were received for these revisions from {first} to {last}: {missing[:10]}")
    changes = {}
    for revision, key, value, _ in events:
        changes.setdefault(revision, {})[key] = value
    return changes


def check_acknowledged(at, acknowledged):
    """K2: compares the changes at each revision with the acknowledged (revision, changes) pairs."""
    for revision, changes in acknowledged:
        if at.get(revision) != changes:
            raise AssertionError(
                f"K2: revision {revision} was acknowledged as {brief(changes)}, "
                f"but its events are {brief(at.get(revision))}"
            )


def check_single_writes(at):
    """K3: each value was written at a single revision."""
    revisions = {}
    for revision, changes in at.items():
        for value in set(changes.values()) - {None}:
            if revisions.setdefault(value, revision) != revision:
                raise AssertionError(
                    f"K3: {value[:20]} was written twice, at the revisions {revisions[value]} and {revision}"
                )


def brief(changes):
    """Truncates the values for an error message."""
    return changes and {key: value and value[:20] for key, value in changes.items()}


def compare(who, expected, seen, previous=False):
    """K4: compares the expected events of a watcher with those it received."""
    for index in range(max(len(expected), len(seen))):
        expected_event, actual = (part[index] if index < len(part) else None for part in (expected, seen))
        # An event is (revision, key, value, previous value). The last is only compared on request, if it was sent.
        if expected_event is None or actual is None or expected_event[:3] != actual[:3]:
            raise AssertionError(
                f"K4: {who}: event {index} should be {str(expected_event)[:100]}, but is {str(actual)[:100]}"
            )
        if previous and actual[3] is not None and expected_event[3] != actual[3]:
            raise AssertionError(
                f"K4: {who}: the value before {str(expected_event)[:80]} was {str(expected_event[3])[:40]}, "
                f"but the event contains {str(actual[3])[:40]}"
            )
