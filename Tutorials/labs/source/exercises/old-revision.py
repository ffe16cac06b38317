"""# Find a key at an old revision

You'll write the two functions that look up a key's past value. A read sees every change made before `revision`, plus
the changes within `revision` whose sub revision is less than `sub`.

`OlderChanges.find` searches a key's older changes, which form a linked list from newest to oldest. Return the number of
the newest change that the read can see, or nil if there isn't one. You can ignore the jumps, which only speed up the
search.

    list                                  the number of the first change, or Self.none if the list is empty
    changes[number].main, .detail.sub     a change's revision and sub revision
    changes[number].older                 the number of the next change, or Self.none at the end of the list

`KeyTable.find` returns the put whose value the client should get, or nil if the key didn't exist at that point.

    newestChange(row, at: revision, before: sub)    the change that the read sees, or nil. Calls your first function
    change.detail.isTombstone                       whether the change is a deletion
"""

from engine.source import workloads
from engine.source.edits import Edit, Stub

CHAPTER = "mvcc.md"
PLAYER = "ServerPlayer.swift"
DIAGRAM = "mvcc"
FUNCTIONS = {
    "OlderChanges.find": Stub("Sources/StateMachine/MVCC/Index/OlderChanges.swift", "return nil"),
    "KeyTable.find": Stub(
        "Sources/StateMachine/MVCC/Index/KeyTable.swift",
        "return newestChange(row, at: revision, before: sub)",
    ),
}
HINTS = [
    "Start with `var number = list` and `while number != Self.none { ... }`. The key may not have changed at exactly "
    "this revision.",
    "The search has to return tombstones too. If it skipped them, a read would find the value from before the "
    "deletion.",
]
PROMISES = """
# A read at an old revision returns the value that the key had then.
put other 1 => revision 2
put k red => revision 3
put other 2 => revision 4
put k green => revision 5
put k blue => revision 6
get k 5 => k=green
get k 4 => k=red
get k 3 => k=red
get k 2 => not found

# Between its deletion and its next put, a key does not exist.
put k red => revision 2
del k => revision 3
get k => not found
put k blue => revision 4
get k 3 => not found
get k 2 => k=red

# A get in a transaction does not see the later changes of the same revision.
put k red
txn if k red then put a 1, get k, put k blue => then at revision 3, k=red
"""
OTHER_STYLE = {
    "OlderChanges.find": """
    if list == Self.none { return nil }
    let change = changes[list]
    if (change.main, change.detail.sub) < (revision, sub) { return list }
    return find(in: change.older, at: revision, before: sub)""",
    "KeyTable.find": """
    let change = newestChange(row, at: revision, before: sub)
    return change?.detail.isTombstone == true ? nil : change""",
}
MISTAKES = {
    "had then": Edit("(change.main, change.detail.sub) < (revision, sub)", "change.main == revision"),
    "does not exist": Edit(" { return list }", " && !change.detail.isTombstone { return list }"),
    "newest change": Edit("(change.main, change.detail.sub) < (revision, sub)", "change.main <= revision"),
}


def random_history(random):
    """A read finds the newest change it can see, wherever that is in the key's history."""
    history = workloads.key_history(random)
    read = history.target
    visible = [change for change in history.changes if change.revision < read]
    expected = visible[-1] if visible and visible[-1].is_put else "nil"
    yield f"find at {read.main} before {read.sub} in {history} => {expected}"


RANDOM = {
    workloads.cases(random_history, 1000): 1,
    workloads.cases(workloads.key_compaction, 500): 1,
    workloads.store_requests: 12,
}
