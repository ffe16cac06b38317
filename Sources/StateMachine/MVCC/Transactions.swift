// Transactions.swift: comparing, and then executing one of two lists of operations, atomically.
//
//     txn  if   /lock created == 0
//          then put /lock "me"
//               txn if /a version > 3 then ... else ...
//          else get /lock
//
//     1  Choose. The comparisons select one of the two lists, and so do those of each transaction in that list.
//     2  Check the chosen operations: their leases, keys and revisions.
//     3  Execute them in order. Each one sees the changes of those before it, and all changes share one revision.
//
// Step 1 is complete before anything is written, so the comparisons of a nested transaction do not see what the outer
// one writes. Its gets do. After step 2 no operation can be rejected any more, which makes the transaction atomic: it
// is executed completely or not at all.
//
// IN ETCD    server/etcdserver/txn/txn.go: Txn, compareToPath, checkTxn, executeTxn.
// READ NEXT  Answers.swift: from the result to the response.

package import Backend
import Bytes
package import EtcdAPI
package import Identifiers
import Protobuf
import Trace

/// The list of operations that the comparisons of a transaction have chosen.
private struct Branch {
    enum Operation {
        case range(RangeRequest.View)
        case put(PutRequest.View)
        case deleteRange(DeleteRangeRequest.View)
        case txn(Branch)
    }

    /// Whether all comparisons are true.
    let succeeded: Bool
    let comparisonCount: Int
    var operations: [Operation] = []
}

extension Store {
    /// Executes a transaction.
    package mutating func txn(
        _ request: TxnRequest.View, in backend: inout Backend, hasLease: (LeaseID) -> Bool
    ) throws(StoreError) -> OperationResult {
        beginWrite()
        let branch = try choose(request, from: backend)
        operations.endComparisons(of: request)
        try checkPuts(of: branch, hasLease)
        try checkRanges(of: branch)
        let result = try execute(branch, in: &backend)
        finishWrite()
        return result
    }

    /// The error that executing the transaction would have now. Changes no key.
    package mutating func rejection(
        of request: TxnRequest.View, in backend: borrowing Backend, hasLease: (LeaseID) -> Bool
    ) -> APIError? {
        do throws(StoreError) {
            let branch = try choose(request, from: backend)
            try checkPuts(of: branch, hasLease)
            try checkRanges(of: branch)
        } catch { if case .rejected(let rejection) = error { return rejection } }
        return nil
    }

    /// Whether a get in any branch names a revision that is compacted or in the future.
    /// The member asks this before it proposes a transaction (Member/Writes/DisputedWrites.swift).
    package func readsMissingRevision(_ request: TxnRequest.View) -> Bool {
        [request.success, request.failure].contains { branch in
            branch.contains { operation in
                switch operation.request {
                case .requestRange(let get):
                    get.revision != .zero && (get.revision > revision || get.revision < compacted)
                case .requestTxn(let nested): readsMissingRevision(nested)
                case .requestPut, .requestDeleteRange, nil: false
                }
            }
        }
    }

    // MARK: 1. Choose

    private mutating func choose(_ request: TxnRequest.View, from backend: borrowing Backend) throws(StoreError)
        -> Branch
    {
        var succeeded = true
        for compare in request.compare where succeeded {
            operations.countGet()
            succeeded = try holds(compare, from: backend)
            if trace.isOn { report(compare, holds: succeeded, from: backend) }
        }
        var branch = Branch(succeeded: succeeded, comparisonCount: request.compare.count)
        for operation in succeeded ? request.success : request.failure {
            switch operation.request {
            case .requestRange(let range): branch.operations.append(.range(range))
            case .requestPut(let put): branch.operations.append(.put(put))
            case .requestDeleteRange(let deletion): branch.operations.append(.deleteRange(deletion))
            case .requestTxn(let nested): branch.operations.append(.txn(try choose(nested, from: backend)))
            case nil: break
            }
        }
        return branch
    }

    /// A comparison of a range must be true for every key in it. A range without keys counts as one missing key.
    private func holds(_ compare: Compare.View, from backend: borrowing Backend) throws(StoreError) -> Bool {
        var result: Bool?
        try index.forEachRow(from: compare.key, to: RangeEnd(compare.rangeEnd)) { (row) throws(StoreError) in
            if let found = index.table.find(row, at: revision.rawValue) {
                result = try holds(compare, for: found, from: backend)
            }
            return result != false
        }
        if let result { return result }
        return try holds(compare, for: nil, from: backend)
    }

    /// The version, revisions and lease of a missing key count as 0. A comparison of its value is always false.
    private func holds(
        _ compare: Compare.View, for found: FoundChange?, from backend: borrowing Backend
    ) throws(StoreError) -> Bool {
        var (actual, wanted): (Int64, Int64) = (0, 0)
        switch compare.target {
        case .value:
            guard let found else { return false }
            var wanted = ByteView()
            if case .value(let value) = compare.targetUnion { wanted = value }
            return compare.result.holds(between: try pair(found, from: backend).value, wanted)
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
            if let found, found.detail.hasLease { actual = try pair(found, from: backend).lease.rawValue }
            if case .lease(let number) = compare.targetUnion { wanted = number.rawValue }
        case .unrecognized: break
        }
        return compare.result.holds(between: actual, wanted)
    }

    // MARK: 2. Check

    /// All puts are checked before all gets, because a client sees which error comes first.
    private func checkPuts(of branch: Branch, _ hasLease: (LeaseID) -> Bool) throws(StoreError) {
        for operation in branch.operations {
            switch operation {
            case .put(let put):
                // A put outside of a transaction has these two checks in the other order.
                if lacksKey(for: put) { throw .rejected(.keyNotFound) }
                if put.lease != .none, !hasLease(put.lease) { throw .rejected(.leaseNotFound) }
            case .txn(let nested): try checkPuts(of: nested, hasLease)
            case .range, .deleteRange: break
            }
        }
    }

    private func checkRanges(of branch: Branch) throws(StoreError) {
        for operation in branch.operations {
            switch operation {
            case .range(let range) where range.revision != .zero:
                if range.revision > revision { throw .rejected(.futureRevision) }
                // Outside of a transaction, a negative revision means the newest one. Here it counts as compacted,
                // except for -1 before the first compaction.
                if range.revision < compacted { throw .rejected(.compacted) }
            case .txn(let nested): try checkRanges(of: nested)
            case .range, .put, .deleteRange: break
            }
        }
    }

    // MARK: 3. Execute

    private mutating func execute(_ branch: Branch, in backend: inout Backend) throws(StoreError) -> OperationResult {
        trace.emit(
            TxnDecided(
                compares: branch.comparisonCount, succeeded: branch.succeeded, operations: branch.operations.count))
        var results: [OperationResult] = []
        for operation in branch.operations {
            switch operation {
            case .range(let range): results.append(try describe(range))
            case .put(let put): results.append(try execute(put, in: &backend))
            case .deleteRange(let deletion): results.append(try execute(deletion, in: &backend))
            case .txn(let nested): results.append(try execute(nested, in: &backend))
            }
        }
        return .txn(at: revisionSoFar, succeeded: branch.succeeded, results)
    }

    /// A get reads nothing yet. The store keeps every version of every key, so it is enough to note which changes the
    /// get may see. Only the member with the waiting client reads them, afterwards.
    private mutating func describe(_ range: RangeRequest.View) throws(StoreError) -> OperationResult {
        operations.countGet()
        var plan = try RangePlan(range, current: revisionSoFar, compacted: compacted)
        // After a write of this transaction, the get sees the new revision, but only its changes so far.
        if plan.at == nextChange.main.rawValue { plan.sub = nextChange.sub }
        return .range(at: revisionSoFar, RangeCursor(plan))
    }
}

extension Compare.CompareResult {
    fileprivate func holds<Value: Comparable>(between actual: Value, _ wanted: Value) -> Bool {
        switch self {
        case .equal: actual == wanted
        case .notEqual: actual != wanted
        case .greater: actual > wanted
        case .less: actual < wanted
        case .unrecognized: true
        }
    }
}
