"""linearizable.py: decides whether a key behaves like a single variable, although several members store it.

A history contains the operations of all clients on one key, each with the times of its request and its reply. It is
LINEARIZABLE if every operation can be given one moment between its request and its reply, so that all replies are what a single
variable would return if the operations happened at these moments (Herlihy and Wing, 1990):

    a client   |---put 1---|                           the second client may read 1, because put 1 can have
    another         |---get 1---|  |---get 1---|       happened before the first read

The moments are found by search (Wing and Gong, 1993). Only an operation that began before all remaining ones ended can be the
next. Combinations of finished operations and value that were already tried are skipped (Lowe, 2017).

An operation without a reply can happen at any later time, once, or never. Each one could double the work, and a long election
leaves dozens. Most of them are writes whose value nobody has read. These are interchangeable: it is enough to try the first one.
"""
import math
import re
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
        text = {"put": f"put {self.value}", "get": f"get -> {self.reply}", "delete": "delete",
                "replace": f"replace {self.old} by {self.value} -> {self.reply}"}[self.kind]
        return f"{self.begin:.3f} to {self.end:.3f}: {text}" if self.end < NEVER else f"{self.begin:.3f}, no reply: {text}"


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
    first = (~finished & (finished + 1)).bit_length() - 1
    earliest_end = NEVER
    for number in range(first, len(operations)):
        if not finished >> number & 1:
            if operations[number].begin > earliest_end:
                return
            earliest_end = min(earliest_end, operations[number].end)
            yield number


def without_unread_values(history):
    """Gives all writes without a reply the same value, unless their value matters for the reply of another operation."""
    read = {one.reply for one in history if one.kind == "get"} | {one.old for one in history}
    return [one if one.end < NEVER or one.value in read else one._replace(value="unread") for one in history]


def contradiction(history):
    """Returns None if the history is linearizable. Otherwise, the first reply that no order of the operations explains."""
    operations = sorted(without_unread_values(history), key=lambda operation: operation.begin)
    replied = sum(1 << number for number, operation in enumerate(operations) if operation.end < NEVER)
    # A state of the search: the set of finished operations, as bits, and the value after them.
    states, tried = [(0, None)], {(0, None)}
    furthest = 0
    while states:
        finished, value = states.pop()
        if finished & replied == replied:
            return None
        furthest = max(furthest, finished & replied, key=int.bit_count)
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
    return min((operations[number] for number in range(len(operations)) if replied & ~furthest & 1 << number), key=lambda one: one.end)


#: Each line of a drawing is a client, and the columns are times. A question mark instead of the end: there was no reply.
DRAWINGS = """
good: one client
    |-put 1-| |-get 1-| |-delete-| |-get nothing-|
good: two writes at the same time can happen in either order
    |---put 1---|
      |--put 2----|  |-get 1-|
good: a read during a write returns the old or the new value
    |-put 1-| |-------put 2-------|
                 |-get 1-| |-get 2-|
good: a write without a reply can happen later
    |-put 1-| |-put 2-?
                 |-get 1-| |-get 1-| |-get 2-|
good: or never
    |-put 1-| |-put 2-?
                 |-get 1-| |-get 1-| |-get 1-|
good: a write without a reply explains why a value is not replaced
    |-put 1-| |-put 2-?
                 |-replace 1 3 no-| |-put 4-| |-get 4-|
good: a value is replaced by one of two clients
    |-put 1-|  |-replace 1 2 yes-|
                  |-replace 1 3 no-| |-get 2-|
bad: a stale read
    |-put 1-| |-put 2-|
                         |-get 1-|
bad: a lost write
    |-put 1-| |-get nothing-|
bad: a write that happens twice
    |-put 1-| |-put 2-| |-get 2-| |-get 1-|
bad: a write without a reply that happens twice
    |-put 1-?
        |-get 1-| |-put 2-| |-get 1-|
bad: a value that nobody wrote
    |-put 1-| |-get 3-|
bad: the second reader sees an older value than the first
    |-put 1-| |-----------put 2-----------|
                 |-get 2-|
                            |-get 1-|
bad: both clients replace the same value
    |-put 1-|  |-replace 1 2 yes-|
                  |-replace 1 3 yes-|
bad: a value is replaced after it was deleted
    |-put 1-|  |-delete-|  |-replace 1 2 yes-|
"""


def read_drawing(lines):
    history = []
    for line in lines:
        for found in re.finditer(r"\|-+([a-z0-9 ]+)-+([|?])", line):
            kind, *words = found[1].split()
            words = [{"yes": True, "no": False, "nothing": None}.get(word, word) for word in words]
            fields = {"put": ("value",), "get": ("reply",), "delete": (), "replace": ("old", "value", "reply")}[kind]
            history.append(Operation(found.start(), found.end() if found[2] == "|" else NEVER, kind, **dict(zip(fields, words))))
    return history


#: With these, no drawing is judged differently, and the search must not take longer.
LOST_WRITES = [Operation(0, NEVER, "put", f"lost {number}") for number in range(40)]


def check_drawings():
    """Returns the errors of the checker: drawings that it judges incorrectly."""
    errors = []
    for drawing in re.split(r"\n(?=good|bad)", DRAWINGS)[1:]:
        title, *lines = drawing.splitlines()
        for lost in ([], LOST_WRITES):
            if (contradiction(read_drawing(lines) + lost) is None) != title.startswith("good"):
                errors.append(title)
    return errors
