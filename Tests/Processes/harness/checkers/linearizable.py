"""linearizable.py: decides whether a key behaves like a single variable, although several members store it.

A history contains the operations of all clients on one key, each with the times of its request and its reply. It is
LINEARIZABLE if every operation can be given one moment between its request and its reply, so that all replies are what
a single variable would return if the operations happened at these moments (Herlihy and Wing, 1990):

    a client   |---put 1---|                           the second client may read 1, because put 1 can have
    another         |---get 1---|  |---get 1---|       happened before the first read

The moments are found by search (Wing and Gong, 1993). Only an operation that began before all remaining ones ended can
be the next. Combinations of finished operations and value that were already tried are skipped (Lowe, 2017).

An operation without a reply can happen at any later time, once, or never. Each one could double the work, and a long
election leaves dozens. Most of them are writes whose value nobody has read. These are interchangeable: it is enough to
try the first one.

test_linearizability_checker.py has examples.
"""

import math
from typing import NamedTuple

#: The end of an operation that received no reply.
NEVER = math.inf


class Operation(NamedTuple):
    """One request of a client, and its reply."""

    begin: float
    end: float
    #: `put`, `get`, `delete`, or `replace`, which writes `value` if the current value is `old`.
    kind: str
    value: object = None
    old: object = None
    #: The value that was read, or whether `replace` wrote.
    reply: object = None

    def __str__(self):
        text = {
            "put": f"put {self.value}",
            "get": f"get -> {self.reply}",
            "delete": "delete",
            "replace": f"replace {self.old} by {self.value} -> {self.reply}",
        }[self.kind]
        return (
            f"{self.begin:.3f} to {self.end:.3f}: {text}" if self.end < NEVER else f"{self.begin:.3f}, no reply: {text}"
        )


def outcomes(operation, value):
    """Returns a list with the value after the operation. It is empty if the reply contradicts the value before."""
    has_reply = operation.end < NEVER
    if operation.kind == "get":
        return [value] if operation.reply == value or not has_reply else []
    if operation.kind == "replace":
        writes = operation.old == value
        if has_reply and writes != operation.reply:
            return []
        return [operation.value if writes else value]
    return [operation.value]


def next_operations(operations, finished):
    """The numbers of the operations that can happen next: no other remaining operation ended before they began."""
    # The lowest zero bit is the first unfinished operation.
    first = (~finished & (finished + 1)).bit_length() - 1
    earliest_end = NEVER
    for number in range(first, len(operations)):
        if not finished >> number & 1:
            if operations[number].begin > earliest_end:
                return
            earliest_end = min(earliest_end, operations[number].end)
            yield number


def without_unread_values(history):
    """Gives all unacknowledged writes the same value, unless another operation's reply depends on their value."""
    read = {one.reply for one in history if one.kind == "get"} | {one.old for one in history}
    return [one if one.end < NEVER or one.value in read else one._replace(value="unread") for one in history]


def contradiction(history):
    """Returns the first reply that no order of the operations can explain, or None if the history is linearizable."""
    operations = sorted(without_unread_values(history), key=lambda operation: operation.begin)
    replied = sum(1 << number for number, operation in enumerate(operations) if operation.end < NEVER)
    # A state of the search: the set of finished operations, as bits, and the value after them.
    states = [(0, None)]
    tried = {(0, None)}
    furthest = 0
    while states:
        # Search depth first. We're done once every operation that got a reply has a position in the order.
        finished, value = states.pop()
        if finished & replied == replied:
            return None
        furthest = max(furthest, finished & replied, key=int.bit_count)

        # Try each operation that could come next. Unanswered ones that differ only in their times (the first two
        # fields) are interchangeable, so we only try the first.
        without_reply = set()
        for number in next_operations(operations, finished):
            operation = operations[number]
            if operation.end == NEVER:
                if operation[2:] in without_reply:
                    continue
                without_reply.add(operation[2:])
            for after in outcomes(operation, value):
                state = (finished | 1 << number, after)
                # An operation without a reply that changes nothing need not happen.
                if state not in tried and (operation.end < NEVER or after != value):
                    tried.add(state)
                    states.append(state)

    # No order works. Take the attempt that explained the most replies, and blame the earliest reply that it left out.
    return min(
        (operations[number] for number in range(len(operations)) if replied & ~furthest & 1 << number),
        key=lambda one: one.end,
    )
