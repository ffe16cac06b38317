"""# Make a transaction atomic

A transaction must be applied completely or not at all, even though the store can't roll back. `txn` already chooses a
branch and executes it. Add the missing steps to it, then write `checkPuts`.

    try checkPuts(of: branch, hasLease)
    try checkRanges(of: branch, between: compacted, and: revision)    already written. Shows how to walk a branch
    finishWrite()                                                     publishes the changes as the next revision

Each operation is an `enum` that you can match in a `switch`, using `case .put(let put):`, `case .txn(let nested):` and
`default: break`. There are two things to check for a put:

    lacksKey(for: put)                  if it keeps the value or lease of a missing key, throw .rejected(.keyNotFound)
    put.lease, hasLease(put.lease)      if its lease isn't .none and doesn't exist, throw .rejected(.leaseNotFound)

The client gets the first error, and all members must agree on which one that is. Go through the puts in order, checking
each one's key before its lease, and then check the gets.

In Swift, a call that can throw must be marked with `try`, which passes any error up to the caller.
"""

from engine.source import workloads
from engine.source.edits import Edit, Stub

CHAPTER = "transactions.md"
PLAYER = "ServerPlayer.swift"
DIAGRAM = "mvcc"
FILE = "Sources/StateMachine/MVCC/Transactions.swift"
BEGINNING = """beginWrite()
var choice = Choice(request, at: revision)
var reader = try Reader(backend)
let branch = try choose(request, &choice, &reader)
"""
FUNCTIONS = {"txn": Stub(FILE, BEGINNING + "return try execute(branch, in: &backend)"), "checkPuts": Stub(FILE, "")}
HINTS = [
    "Save the result of `execute` in a constant, because there's one more step before you can return it.",
    "Both checks come before `execute`, and `checkPuts` calls itself for a nested transaction.",
]
PROMISES = """
# A put without a lease is accepted.
put k red
txn if k red then put a 1 => then at revision 3

# The changes of a transaction become visible together, as one revision.
put k red => revision 2
txn if k red then put a 1, put b 2 else put c 3 => then at revision 3
get a; get b; get c => a=1, b=2, not found
put k blue => revision 4

# If one put names a lease that does not exist, none of the operations are applied.
put k red
txn if k red then put a 1, put b 2 7 => etcdserver: requested lease not found
put k blue => revision 3
get a => not found
grant 7 60
txn if k blue then put b 2 7 else put b 2 8 => then at revision 4

# The puts of a nested transaction are checked, too.
put k red
txn if k red then put a 1, nested put b 2 7 => etcdserver: requested lease not found
txn if k red then nested nested put b 2 7 => etcdserver: requested lease not found

# If a compaction just before the transaction makes one get impossible, none of the operations are applied.
put k red; put k blue
compact 3; txn if k blue then put a 1, get k 2 => compacted, etcdserver: mvcc: required revision has been compacted
put k green => revision 4
get a => not found

# A get may read any revision from the last compaction to the current one.
put k red; put k blue; put k green
compact 3
txn if k green then put a 1, get k 3, get k 4 => then at revision 5, k=blue, k=green

# If one put wants to keep the value of a missing key, none of the operations are applied.
put k red; grant 7 60
txn if k red then put a 1, keep b => etcdserver: key not found
txn if k red then put a 1, keep b 7 => etcdserver: key not found
txn if k red then keep k => then at revision 3
get a; get k => not found, k=red

# The check continues after an operation that is valid, whatever its kind, including in the `else` branch.
put k red; grant 7 60
txn if k red then get k, del k, put b 2 8 => etcdserver: requested lease not found
txn if k red then nested put a 1, put b 2 8 => etcdserver: requested lease not found
txn if k red then put a 1 7, put b 2 8, put c 3 => etcdserver: requested lease not found
txn if k blue then put a 1 else put b 2 8 => etcdserver: requested lease not found

# The client gets the first error: puts are checked in order (key first, then lease), followed by gets.
put k red; put k blue
txn if k blue then keep b 7 => etcdserver: key not found
txn if k blue then nested put a 1 7, keep b => etcdserver: requested lease not found
compact 3; txn if k blue then get k 2, put a 1 7 => compacted, etcdserver: requested lease not found
"""
OTHER_STYLE = {
    "txn": BEGINNING
    + """try checkPuts(of: branch, hasLease)
try checkRanges(of: branch, between: compacted, and: revision)
defer { finishWrite() }
return try execute(branch, in: &backend)""",
    "checkPuts": """
    for operation in branch.operations {
        if case .txn(let nested) = operation { try checkPuts(of: nested, hasLease) }
        guard case .put(let put) = operation else { continue }
        guard !lacksKey(for: put) else { throw .rejected(.keyNotFound) }
        guard put.lease == .none || hasLease(put.lease) else { throw .rejected(.leaseNotFound) }
    }""",
}
MISTAKES = {
    "nested": Edit("if case .txn(let nested) = operation { try checkPuts(of: nested, hasLease) }", ""),
    "one get impossible": Edit("try checkRanges(of: branch, between: compacted, and: revision)", ""),
    "without a lease": Edit("put.lease == .none || ", ""),
    "any revision": Edit("between: compacted", "between: revision"),
    "a missing key": Edit("!lacksKey(for: put)", "true"),
    "continues after": Edit("else { continue }", "else { return }"),
    "the first error": Edit("operation in branch.operations", "operation in branch.operations.reversed()"),
}
RANDOM = {workloads.store_requests: 30}
