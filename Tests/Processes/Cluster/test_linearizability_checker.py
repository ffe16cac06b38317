"""test_linearizability_checker.py: tests linearizable.py on histories that are known to be good or bad."""

import re

import pytest

from harness.checkers.linearizable import NEVER, Operation, contradiction

#: Each line of a timeline is a client, and time runs left to right. An operation ending in `?` got no reply.
TIMELINES = """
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


def parse_timeline(lines):
    """Turns each `|-operation-|` bar into an Operation, using its columns as the start and end times."""
    history = []
    for line in lines:
        for bar in re.finditer(r"\|-+([a-z0-9 ]+)-+([|?])", line):
            kind, *words = bar[1].split()
            words = [{"yes": True, "no": False, "nothing": None}.get(word, word) for word in words]
            # What the words after each verb mean. `replace` is a compare-and-swap.
            fields = {"put": ("value",), "get": ("reply",), "delete": (), "replace": ("old", "value", "reply")}[kind]
            history.append(
                Operation(bar.start(), bar.end() if bar[2] == "|" else NEVER, kind, **dict(zip(fields, words)))
            )
    assert history, f"no operations in {lines}"
    return history


#: Adding these unanswered writes mustn't change any verdict or slow down the search.
LOST_WRITES = [Operation(0, NEVER, "put", f"lost {number}") for number in range(40)]


@pytest.mark.parametrize("lost", [[], LOST_WRITES], ids=["alone", "among_lost_writes"])
def test_it_accepts_the_good_histories_and_rejects_the_bad_ones(lost):
    timelines = [timeline.splitlines() for timeline in re.split(r"\n(?=good|bad)", TIMELINES)[1:]]
    misclassified = [
        title
        for title, *lines in timelines
        if (contradiction(parse_timeline(lines) + lost) is None) != title.startswith("good")
    ]
    assert timelines and not misclassified
