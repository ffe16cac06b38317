"""consistency.py: what must be true after clients have used a cluster, whatever happened to its members.

C1  All members compute the same hash of the data, before and after a compaction.
C2  The watchers of all members have received the same events, and these match what was acknowledged (K1 to K4 in
    events.py).
C3  The operations on each key are linearizable (linearizable.py).
"""

import grpc

from harness.api import pb
from harness.checkers.events import changes_by_revision, check_acknowledged, check_single_writes, compare
from harness.checkers.linearizable import contradiction
from harness.members import PATIENCE, wait_for


def check_hashes(cluster, revision):
    """C1: compares the hashes of all members when they have reached this revision."""

    def hashes():
        """Each voter's (hash, compacted revision), or None if one of them can't answer yet."""
        by_member = {}
        for member in cluster.voters:
            try:
                reply = member.ask("HashKV", pb.HashKVRequest(revision=revision))
            except grpc.RpcError:
                return None
            by_member[member.name] = (reply.hash, reply.compact_revision)
        return by_member

    by_member = wait_for(hashes, f"the hashes of all members at revision {revision}")
    try:
        # A member can still be about to apply a compaction.
        wait_for(lambda: (now := hashes()) and len(set(now.values())) == 1, "equal hashes", patience=PATIENCE / 4)
    except AssertionError:
        raise AssertionError(f"C1: the hashes and compacted revisions differ at revision {revision}: {by_member}")


def check_events(load, last):
    """C2: compares the events of all watchers with each other and with the replies."""
    current = load.current_watchers()
    watchers = load.watchers
    try:
        wait_for(
            lambda: all(watcher.seen >= last or watcher.error for watcher in current),
            f"the events up to revision {last}",
        )
    except AssertionError as error:
        states = ", ".join(
            f"{watcher.server.name} has sent {watcher.seen} after {watcher.resumed} reconnections"
            for watcher in current
        )
        raise AssertionError(f"C2: {error}: {states}")
    for watcher in watchers.values():
        watcher.stop()
    # Merge what the watchers saw into one history, and check each against it. An event's first field is its revision.
    expected = all_events(watchers.values(), last)
    for member, watcher in watchers.items():
        if watcher.error:
            raise AssertionError(f"C2: {member.name}: {watcher.error}")
        # A member that joined later may lack the first events, and one that was removed lacks the last ones.
        end = last if watcher in current else watcher.seen
        compare(
            f"the watcher on {member.name}",
            [event for event in expected if watcher.first < event[0] <= end],
            [event for event in watcher.events if event[0] <= last],
        )
    changes = changes_by_revision(expected, load.before + 1, last)
    check_acknowledged(changes, [one for client in load.clients for one in client.acknowledged])
    check_single_writes(changes)


def all_events(watchers, last):
    """The events up to a revision. Those of each revision are taken from the first watcher that received it."""
    revisions = {}
    for watcher in watchers:
        own = {}
        for event in watcher.events:
            own.setdefault(event[0], []).append(event)
        # The right operand wins, so earlier watchers take precedence.
        revisions = own | revisions
    return [event for revision in sorted(revisions) if revision <= last for event in revisions[revision]]


def check_histories(clients):
    """C3: checks the history of each key."""
    histories = {}
    for client in clients:
        for key, operation in client.history:
            histories.setdefault(key, []).append(operation)
    for key, history in histories.items():
        if unexplained := contradiction(history):
            # For context, show up to 20 operations that overlap the failing one or the half second before it.
            nearby = [one for one in history if one.end > unexplained.begin - 0.5 and one.begin < unexplained.end]
            lines = "".join(f"\n      {one}" for one in sorted(nearby, key=lambda one: one.begin)[-20:])
            raise AssertionError(
                f"C3: {key} is not linearizable: nothing explains the reply of {unexplained}\n"
                f"   among these operations:{lines}"
            )
