"""history.py: compares what clients have read and watched with the history of the keys.

consistency.py establishes one list of events that all members and all acknowledged writes agree on. That list
determines every key's value, version and create revision at each revision. Every reply must match it:

    H1  A range returns the keys as they were at its revision, which can be an old one.
    H2  A request that begins after the reply to another one does not get an earlier revision. With H1, lists are
        linearizable.
    H3  After the revocation of a lease, no key has this lease.

Here, a watch is one watcher on one stream, from its creation until the stream ends and the client resumes with another.

    W1  Ordered, unique: no event follows one of a later revision, and none arrives twice.
    W2  Atomic: the events of one revision arrive in one response.
    W3  Filters: no event is outside the range, or of a type that the client has excluded.
    W4  Resumable, reliable: the events are those of the history from the start revision on, without a gap.
    W5  Bookmarks: a progress notification follows all events up to its revision, and no later one.
    W6  IsCreate: an event has the right version and creation revision, from which clients tell that its key is new.
    W7  Previous values are right. They are missing only if the client does not want them, or if they may be compacted.
    W8  The server ends a watch only if a compaction has deleted the next revision that it needs.

test_planted_errors.py shows that each rule finds its error.
"""

import bisect
import collections
from typing import NamedTuple

from harness.api import pb, show

#: Event types. The watch filters that exclude them, NOPUT and NODELETE, have the same numbers.
PUT = 0
DELETE = 1


class Watch(NamedTuple):
    """A WatchCreateRequest, and pairs of a response and the highest compaction that was requested before it arrived."""

    request: object
    responses: list


def contains(request, key):
    return request.key <= key < request.range_end if request.range_end else key == request.key


def identity(event):
    return event.kv.mod_revision, event.kv.key


class History:
    """All changes up to the revision `last`.

    `events` are those of events.py, and `leases` has the lease of each value.
    """

    def __init__(self, events, last, leases):
        self.last = last
        self.events = []
        self.changes = collections.defaultdict(list)  # key: its events
        # Replay the changes to derive the full events that a correct server would send.
        for revision, key, value, _ in events:
            before = self.at(key, revision - 1)
            event = pb.Event(type=DELETE, kv=pb.KeyValue(key=key, mod_revision=revision), prev_kv=before)
            if value is not None:
                event.type = PUT
                event.kv.value = value
                event.kv.lease = leases.get(value, 0)
                event.kv.create_revision = before.create_revision if before else revision
                event.kv.version = before.version + 1 if before else 1
            self.events.append(event)
            self.changes[key].append(event)

    def at(self, key, revision):
        """The KeyValue of a key at a revision, or None."""
        changes = self.changes[key]
        count = bisect.bisect_right(changes, revision, key=lambda event: event.kv.mod_revision)
        return changes[count - 1].kv if count and changes[count - 1].type == PUT else None

    # ---- Reads

    def check_range(self, request, reply, current):
        """H1. `current` is the revision in the header of the reply, or of the transaction around it."""
        revision = request.revision or current
        pairs = [pair for key in sorted(self.changes) if contains(request, key) and (pair := self.at(key, revision))]
        page = pairs[: request.limit or None]
        if (list(reply.kvs), reply.count, reply.more) != (page, len(pairs), page != pairs):
            raise AssertionError(
                f"H1: at revision {revision}, the range {show(request)} is {[show(pair) for pair in pairs]}, "
                f"not {show(reply)}"
            )

    def check_revocation(self, lease, revision):
        """H3: no key still has the lease at the revision of its revocation."""
        for key in self.changes:
            if (pair := self.at(key, revision)) and pair.lease == lease:
                raise AssertionError(f"H3: {show(pair)} exists at revision {revision}, after its lease was revoked")

    # ---- Watches

    def check_watch(self, watch):
        """W1 to W8: walks through the watch's responses alongside the events that it should have received."""
        request = watch.request
        first = bisect.bisect_left(self.events, request.start_revision, key=lambda event: event.kv.mod_revision)
        expected = (
            event
            for event in self.events[first:]
            if contains(request, event.kv.key) and event.type not in request.filters
        )
        check_order(watch)

        # `upcoming` is the next event that the watch must receive, and it's up to date through revision `reached`.
        upcoming = next(expected, None)
        reached = request.start_revision - 1
        for response, compacted in watch.responses:
            if response.canceled:
                # A client must have requested this compaction, and it must have removed the next revision.
                if not reached + 1 < response.compact_revision <= compacted:
                    raise AssertionError(
                        f"W8: {show(request)} has all events up to revision {reached}, and ends with {show(response)}"
                    )
            elif response.events:
                for event in response.events:
                    if event.kv.mod_revision <= self.last:
                        check_event(request, event, upcoming, compacted)
                        upcoming = next(expected, None)
                reached = response.events[-1].kv.mod_revision
                if upcoming and upcoming.kv.mod_revision == reached:
                    raise AssertionError(
                        f"W2: {show(request)} received a part of revision {reached}, without {show(upcoming)}"
                    )
            elif not response.created:
                # A progress notification must neither go backward nor pass an event that's still undelivered.
                skips_event = upcoming and upcoming.kv.mod_revision <= response.header.revision
                if response.header.revision < reached or skips_event:
                    raise AssertionError(
                        f"W5: {show(request)} has all events up to revision {reached}, "
                        f"the next is {upcoming and show(upcoming)}, "
                        f"and the bookmark is {response.header.revision}"
                    )
                reached = response.header.revision


def check_order(watch):
    """W1: events arrive in revision order, without duplicates."""
    events = [identity(event) for response, _ in watch.responses for event in response.events]
    revisions = [revision for revision, _ in events]
    if revisions != sorted(revisions) or len(set(events)) != len(events):
        raise AssertionError(f"W1: {show(watch.request)} received these revisions: {revisions}")


def check_event(request, event, expected, compacted):
    """W3, W4, W6 and W7: a received event matches the next one in the history."""

    def violation(rule):
        return AssertionError(
            f"{rule}: {show(request)} received {show(event)} instead of {expected and show(expected)}"
        )

    if not contains(request, event.kv.key) or event.type in request.filters:
        raise violation("W3")
    if not expected or identity(event) != identity(expected):
        raise violation("W4")
    if event.type != expected.type or event.kv.value != expected.kv.value:
        raise violation("W4")
    if event.kv != expected.kv:
        raise violation("W6")
    if event.HasField("prev_kv"):
        if not request.prev_kv or event.prev_kv != expected.prev_kv:
            raise violation("W7")
    elif request.prev_kv and expected.HasField("prev_kv") and event.kv.mod_revision > compacted:
        raise violation("W7")


def check_revisions(replies):
    """H2: revisions never go backward in real time. Each reply is (request time, reply time, revision)."""
    # Visit the requests in the order they began, tracking the highest revision among those that had already ended.
    by_end = collections.deque(sorted(replies, key=lambda reply: reply[1]))
    highest = 0
    for begin, _, revision in sorted(replies):
        while by_end[0][1] < begin:
            highest = max(highest, by_end.popleft()[2])
        if revision < highest:
            raise AssertionError(
                f"H2: a request at {begin:.3f} got revision {revision}, after another one had got {highest}"
            )
