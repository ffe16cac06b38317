// Comparing.swift: the conditions of a transaction.
//
//     txn  if   /lock created == 0                        one key: answered by the index
//          and  /config/ ... /config0 lease == 0          a range: must be true for every key in it
//
// Comparisons mostly use the index. Only a comparison of the value, or of the lease of a key that has one, reads the
// file. For a key that does not exist, version, revisions and lease count as 0. A comparison of its value is always
// false. A range without keys is treated like a single key that does not exist.
//
// IN STEPS. A comparison may visit a million keys, and a transaction may have a hundred of them, so a step can end
// within a range, and the next one continues at a copy of the next key.
//
// READ NEXT  TxnWalk.swift

import Backend
import Bytes
import EtcdAPI
import Identifiers
import Protobuf
import Trace

/// The comparisons of one transaction that are left to evaluate.
struct Comparisons {
    fileprivate let txn: TxnRequest.View
    fileprivate var rest: RepeatedView<Compare.View>.Iterator
    fileprivate var range: ComparedRange?

    init(_ txn: TxnRequest.View) {
        self.txn = txn
        rest = txn.compare.makeIterator()
    }
}

/// A comparison of a range, of which some keys were visited.
private struct ComparedRange {
    let compare: Compare.View
    var resumeAt: ByteSlice
    var isEmpty: Bool
}

extension Store {
    /// Evaluates the comparisons of a transaction and of the nested ones that they select, until `work` reaches
    /// `limit`. Returns true at the end.
    mutating func compare(
        _ walk: inout TxnWalk, _ comparisons: inout Comparisons?, at revision: Revision,
        from backend: borrowing Backend,
        until limit: Int
    ) throws(StoreError) -> Bool {
        while true {
            if var current = comparisons {
                guard let holds = try holds(&current, at: revision, from: backend, until: limit) else {
                    comparisons = current
                    return false
                }
                comparisons = nil
                walk.enter(current.txn, if: holds)
            }
            switch walk.next() {
            case .operation(.requestTxn(let inner)): comparisons = Comparisons(inner)
            case .operation, .end: continue
            case nil: return true
            }
        }
    }

    /// Whether all comparisons are true. Nil if the step ends before that is known.
    private mutating func holds(
        _ comparisons: inout Comparisons, at revision: Revision, from backend: borrowing Backend, until limit: Int
    ) throws(StoreError) -> Bool? {
        while true {
            if var range = comparisons.range {
                guard let holds = try holds(&range, at: revision, from: backend, until: limit) else {
                    comparisons.range = range
                    return nil
                }
                comparisons.range = nil
                if trace.isOn { report(range.compare, holds: holds, at: revision, from: backend) }
                guard holds else { return false }
            }
            guard let next = comparisons.rest.next() else { return true }
            operations.countGet()
            work += 1
            let found: FoundChange?
            switch RangeEnd(next.rangeEnd) {
            case .point: found = index.find(next.key, at: revision.rawValue)
            case .before(let end) where end <= next.key: found = nil
            case .open, .before:
                comparisons.range = ComparedRange(compare: next, resumeAt: ByteSlice(copying: next.key), isEmpty: true)
                continue
            }
            let holds = try holds(next, for: found, from: backend)
            if trace.isOn { report(next, holds: holds, at: revision, from: backend) }
            guard holds else { return false }
        }
    }

    private mutating func holds(
        _ range: inout ComparedRange, at revision: Revision, from backend: borrowing Backend, until limit: Int
    ) throws(StoreError) -> Bool? {
        var position = index.position(notBelow: range.resumeAt.view)
        let end = index.position(of: RangeEnd(range.compare.rangeEnd))
        while position != end, !position.isEnd {
            if work >= limit {
                range.resumeAt = ByteSlice(copying: index.key(index.entry(at: position)))
                return nil
            }
            work += 1
            if let found = index.table.find(index.entry(at: position), at: revision.rawValue) {
                range.isEmpty = false
                guard try holds(range.compare, for: found, from: backend) else { return false }
            }
            position = index.next(position)
        }
        return range.isEmpty ? try holds(range.compare, for: nil, from: backend) : true
    }

    // MARK: One key

    private func holds(
        _ compare: Compare.View, for found: FoundChange?, from backend: borrowing Backend
    ) throws(StoreError) -> Bool {
        let found = try found.map { (found) throws(StoreError) in try completed(found, from: backend) }
        var (actual, wanted): (Int64, Int64) = (0, 0)
        switch compare.target {
        case .value:
            guard let found else { return false }
            var wanted = ByteView()
            if case .value(let value) = compare.targetUnion { wanted = value }
            return Self.holds(compare.result, try pair(found, from: backend).value.compare(wanted))
        case .version:
            actual = found?.version ?? 0
            if case .version(let number) = compare.targetUnion { wanted = number }
        case .create:
            actual = found?.created ?? 0
            if case .createRevision(let number) = compare.targetUnion { wanted = number.rawValue }
        case .mod:
            actual = found?.main ?? 0
            if case .modRevision(let number) = compare.targetUnion { wanted = number.rawValue }
        case .lease:
            if let found, found.place.hasLease { actual = try pair(found, from: backend).lease.rawValue }
            if case .lease(let number) = compare.targetUnion { wanted = number.rawValue }
        case .unrecognized: break
        }
        return Self.holds(compare.result, actual < wanted ? -1 : actual == wanted ? 0 : 1)
    }

    /// Whether a comparison is true if the actual value is less than (-1), equal to (0) or greater than the wanted one.
    private static func holds(_ result: Compare.CompareResult, _ order: Int) -> Bool {
        switch result {
        case .equal: order == 0
        case .notEqual: order != 0
        case .greater: order > 0
        case .less: order < 0
        case .unrecognized: true
        }
    }

    /// The index knows the creation revision and the version only of the newest change of a key. If the key was changed
    /// again since the transaction began, they are read from the file.
    private func completed(
        _ found: FoundChange, from backend: borrowing Backend
    ) throws(StoreError) -> FoundChange {
        guard found.version == 0 else { return found }
        var found = found
        let pair = try pair(found, from: backend)
        (found.created, found.version) = (pair.createRevision.rawValue, pair.version)
        return found
    }
}
