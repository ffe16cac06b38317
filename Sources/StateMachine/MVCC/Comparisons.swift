// Comparisons.swift: which branches a transaction takes.
//
//     txn  if /lock created == 0                        true
//          then txn if /a version > 3, /b value == x    false at /a, so /b is not examined
//               txn if /c mod < 90                      true
//          else txn if ...                              not examined
//
// The result is one answer for each transaction that is reached, here true, false, true. A comparison can cover a
// million keys, so it walks through them like a get, and can pause like one (Reader.swift).
//
// IN ETCD    server/etcdserver/txn/txn.go: compareToPath, applyCompare.
// READ NEXT  OperationResult.swift: what an operation has done.

import Bytes
import EtcdAPI
import Identifiers
import Protobuf
import Trace

/// The evaluation of all comparisons at one revision. Valid as long as the request's bytes.
struct Choice {
    /// For each transaction, in the order of the request: whether all its comparisons are true.
    private(set) var answers: [Bool] = []
    /// How many comparisons were evaluated.
    private(set) var count = 0

    private let revision: Int64
    /// The current transaction with its remaining comparisons, and a stack of those still to decide.
    private var txn: (request: TxnRequest.View, comparisons: RepeatedView<Compare.View>.Iterator)?
    private var later: [TxnRequest.View] = []
    private var comparison: Comparison?

    init(_ request: TxnRequest.View, at revision: Revision) {
        self.revision = revision.rawValue
        txn = (request, request.compare.makeIterator())
    }

    /// Decides all transactions that are reached. After a pause, the next call continues in the same comparison.
    mutating func evaluate(in store: borrowing Store, _ reader: inout Reader) throws(StoreError) {
        while let request = txn?.request {
            let succeeded = try allHold(in: store, &reader)
            answers.append(succeeded)
            let first = later.count
            for operation in succeeded ? request.success : request.failure {
                if case .requestTxn(let nested) = operation.request { later.append(nested) }
            }
            // The first nested transaction has to be on top of the stack.
            if later.count > first + 1 { later[first...].reverse() }
            txn = later.popLast().map { ($0, $0.compare.makeIterator()) }
        }
    }

    /// Whether the remaining comparisons of the current transaction are all true.
    private mutating func allHold(in store: borrowing Store, _ reader: inout Reader) throws(StoreError) -> Bool {
        while true {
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

private struct Comparison {
    let request: Compare.View
    private var keys: KeyCursor
    private var hasFoundKey = false

    init(_ request: Compare.View, at revision: Int64) {
        self.request = request
        keys = KeyCursor(from: request.key, to: RangeEnd(request.rangeEnd), at: revision)
    }

    /// Whether the comparison is true for every key in its range. A range without keys counts as one missing key.
    mutating func holds(in index: borrowing KeyIndex, _ reader: inout Reader) throws(StoreError) -> Bool {
        while let found = try keys.next(in: index, &reader) {
            hasFoundKey = true
            guard try holds(for: found, &reader) else { return false }
        }
        if hasFoundKey { return true }
        return try holds(for: nil, &reader)
    }

    /// Whether the comparison is true for one key. The version, revisions and lease of a missing key count as 0. A
    /// comparison of its value is always false.
    private func holds(for found: FoundChange?, _ reader: inout Reader) throws(StoreError) -> Bool {
        var actual: Int64 = 0
        var wanted: Int64 = 0
        switch request.target {
        case .value:
            guard let found else { return false }
            var wantedValue = ByteView()
            if case .value(let value) = request.targetUnion { wantedValue = value }
            let value = try reader.keyValue(found).value
            // The order of the two values is a number below, at or above 0, so `wanted` stays 0.
            actual = Int64(reader.compare(value, wantedValue))
        case .version:
            if let found { actual = try reader.numbers(of: found).version }
            if case .version(let number) = request.targetUnion { wanted = number }
        case .create:
            if let found { actual = try reader.numbers(of: found).created }
            if case .createRevision(let number) = request.targetUnion { wanted = number.rawValue }
        case .mod:
            actual = found?.main ?? 0
            if case .modRevision(let number) = request.targetUnion { wanted = number.rawValue }
        case .lease:
            if let found { actual = try reader.lease(of: found) }
            if case .lease(let number) = request.targetUnion { wanted = number.rawValue }
        case .unrecognized: break
        }
        return switch request.result {
        case .equal: actual == wanted
        case .notEqual: actual != wanted
        case .greater: actual > wanted
        case .less: actual < wanted
        case .unrecognized: true
        }
    }
}
