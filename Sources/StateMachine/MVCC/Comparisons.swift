// Comparisons.swift: deciding which branches a transaction takes.
//
// A transaction takes its "then" branch if all of its comparisons are true, and its "else" branch otherwise. The branch
// may contain nested transactions, so we need one answer for each transaction we reach. Here that's true, false, true:
//
//     txn  if /lock created == 0                        true
//          then txn if /a version > 3, /b value == x    false at /a, so /b is skipped
//               txn if /c mod < 90                      true
//          else txn if ...                              never reached
//
// A single comparison can cover a million keys. In a read-only transaction, it can therefore pause like a range request
// to let other requests run (Reader.swift). Pausing throws `.paused` and unwinds the call stack, so we keep our
// progress in struct fields instead of using recursion and local variables.
//
// IN ETCD    server/etcdserver/txn/txn.go: compareToPath, applyCompare.
// READ NEXT  OperationResult.swift: what an operation returns.

import Bytes
import EtcdAPI
import Identifiers
import Protobuf
import Trace

/// A resumable evaluation of a transaction's comparisons at a fixed revision. It mustn't outlive the request's bytes.
struct Choice {
    /// Whether each transaction we reached takes its "then" branch, in the order they appear in the request.
    private(set) var answers: [Bool] = []
    /// The number of comparisons evaluated so far, for metrics.
    private(set) var count = 0

    private let revision: Int64
    /// The transaction being evaluated and its remaining comparisons, or nil once we're done.
    private var txn: (request: TxnRequest.View, comparisons: RepeatedView<Compare.View>.Iterator)?
    /// A stack of nested transactions that are waiting to be evaluated.
    private var pending: [TxnRequest.View] = []
    /// The comparison in progress, which remembers its position in the key range across a pause.
    private var comparison: Comparison?

    init(_ request: TxnRequest.View, at revision: Revision) {
        self.revision = revision.rawValue
        txn = (request, request.compare.makeIterator())
    }

    /// Fills in `answers`. If it throws `.paused`, call it again to pick up where it left off.
    mutating func evaluate(in store: borrowing Store, _ reader: inout Reader) throws(StoreError) {
        while let request = txn?.request {
            // Decide the current transaction. This is the only step that can pause, and it comes before we record
            // anything, so resuming can't add the same answer twice.
            let succeeded = try allHold(in: store, &reader)
            answers.append(succeeded)

            // Push the transactions nested in the chosen branch. Those in the other branch won't run, so we skip them.
            let first = pending.count
            for operation in succeeded ? request.success : request.failure {
                if case .requestTxn(let nested) = operation.request { pending.append(nested) }
            }

            // Reverse the ones we just pushed so the first is on top, and move on to the top of the stack. This visits
            // transactions depth-first in request order. `Branch` consumes the answers in that order, so any other
            // would match them to the wrong transactions.
            if pending.count > first + 1 { pending[first...].reverse() }
            txn = pending.popLast().map { ($0, $0.compare.makeIterator()) }
        }
    }

    /// Whether the current transaction's remaining comparisons are all true. Stops at the first false one.
    private mutating func allHold(in store: borrowing Store, _ reader: inout Reader) throws(StoreError) -> Bool {
        while true {
            // Resume the paused comparison if there is one, or else start the next. If there are none left, then none
            // has failed. That's also why a transaction with no comparisons always takes its "then" branch.
            if comparison == nil, let next = txn?.comparisons.next() { comparison = Comparison(next, at: revision) }
            guard let holds = try comparison?.holds(in: store.index, &reader), let done = comparison.take() else {
                return true
            }
            count += 1
            if store.trace.isOn { store.report(done.request, holds: holds, at: revision, &reader) }
            if !holds { return false }
        }
    }
}

/// One comparison, such as "version > 3", and its progress through the keys it covers.
private struct Comparison {
    let request: Compare.View
    private var keys: KeyCursor
    private var hasFoundKey = false

    init(_ request: Compare.View, at revision: Int64) {
        self.request = request
        keys = KeyCursor(from: request.key, to: RangeEnd(request.rangeEnd), at: revision)
    }

    /// Whether the comparison is true for every key in its range. May pause between keys.
    mutating func holds(in index: borrowing KeyIndex, _ reader: inout Reader) throws(StoreError) -> Bool {
        while let found = try keys.next(in: index, &reader) {
            hasFoundKey = true
            guard try holds(for: found, &reader) else { return false }
        }
        if hasFoundKey { return true }

        // An empty range isn't automatically true, or "version > 0" would pass for a key that doesn't exist. Instead,
        // we evaluate the comparison once against a missing key.
        return try holds(for: nil, &reader)
    }

    /// Whether the comparison is true for one key. `found` is nil if the key doesn't exist.
    private func holds(for found: FoundChange?, _ reader: inout Reader) throws(StoreError) -> Bool {
        // Reduce every kind of comparison to two integers, then apply the operator. A missing key's version, revisions
        // and lease all count as 0, so clients can write "created == 0" to test that a key doesn't exist.
        var actual: Int64 = 0
        var expected: Int64 = 0
        switch request.target {
        case .value:
            // Protobuf can't tell a missing value from an empty one here, so as in etcd, comparing a missing key's
            // value is always false, even with "not equal".
            guard let found else { return false }
            var expectedValue = ByteView()
            if case .value(let value) = request.targetUnion { expectedValue = value }
            let value = try reader.keyValue(found).value

            // Comparing the bytes gives a negative number, zero or a positive number, so `expected` stays 0.
            actual = Int64(reader.compare(value, expectedValue))
        case .version:
            if let found { actual = try reader.numbers(of: found).version }
            if case .version(let number) = request.targetUnion { expected = number }
        case .create:
            if let found { actual = try reader.numbers(of: found).created }
            if case .createRevision(let number) = request.targetUnion { expected = number.rawValue }
        case .mod:
            actual = found?.main ?? 0
            if case .modRevision(let number) = request.targetUnion { expected = number.rawValue }
        case .lease:
            if let found { actual = try reader.lease(of: found) }
            if case .lease(let number) = request.targetUnion { expected = number.rawValue }
        case .unrecognized: break
        }
        return switch request.result {
        case .equal: actual == expected
        case .notEqual: actual != expected
        case .greater: actual > expected
        case .less: actual < expected
        case .unrecognized: true
        }
    }
}
