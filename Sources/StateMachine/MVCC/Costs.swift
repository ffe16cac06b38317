// Costs.swift: estimating how expensive a write will be.
//
// A twenty-byte request can delete a million keys. Unlike a read, a write can't pause partway through, so running that
// one on the event loop would hold up everything else, including Raft's heartbeats. The member therefore estimates a
// write's cost first, and runs an expensive one as a job on a background thread (Work.swift).
//
// Each `estimate` function charges the expected cost to a budget, an allowance of work units in which visiting one key
// costs one unit. We only need to know whether the write fits, so we stop as soon as the budget runs out. That keeps
// the estimate itself cheap.
//
// It's fine for an estimate to be rough. It only decides which thread runs the write and never affects the result.
//
// READ NEXT  RequestCheck.swift: validating a request before it enters the Raft log.

import Bytes
package import EtcdAPI
import Protobuf
package import Work

extension Store {
    /// Writing one change takes about as long as visiting ten keys.
    package static var costOfChange: Int { 10 }
    /// The cost of fetching a value or lease ID. These aren't in the index, so it may take a disk read.
    private static var costOfStoredKeyValue: Int { 100 }
    /// The size we assume for the old value that a put with `ignore_value` has to copy (1.5 MiB).
    private static var largestValue: Int { 1_572_864 }

    package func estimate(_ put: PutRequest.View, _ budget: inout Budget) {
        budget.spend(Self.costOfChange, bytes: put.ignoreValue ? Self.largestValue : 0)
    }

    package func estimate(_ deletion: DeleteRangeRequest.View, _ budget: inout Budget) {
        // Every live key in the range needs a tombstone. Keys that were already deleted stay in the index until they're
        // compacted, and only cost a visit.
        index.forEachRow(from: deletion.key, to: RangeEnd(deletion.rangeEnd)) { row in
            budget.spend(index.exists(row, at: .max) ? Self.costOfChange : 1, bytes: index.key(row).count)
            return !budget.isSpent
        }
    }

    package func estimate(_ txn: TxnRequest.View, _ budget: inout Budget) {
        // We can't tell which branch will run without evaluating the comparisons, which may be expensive too. So we
        // charge for all the comparisons and both branches.
        for compare in txn.compare where !budget.isSpent { estimate(compare, &budget) }
        estimate(txn.success, &budget)
        estimate(txn.failure, &budget)
    }

    private func estimate(_ compare: Compare.View, _ budget: inout Budget) {
        guard !compare.rangeEnd.isEmpty else { return budget.spend() }

        // A comparison over a range stops at the first key that fails it. Assume the worst, which is that none does.
        var valueBytes = 0
        if case .value(let value) = compare.targetUnion { valueBytes = value.count }
        let readsBackend = compare.target == .value || compare.target == .lease
        index.forEachRow(from: compare.key, to: RangeEnd(compare.rangeEnd)) { _ in
            budget.spend(readsBackend ? Self.costOfStoredKeyValue : 1, bytes: valueBytes)
            return !budget.isSpent
        }
    }

    private func estimate(_ branch: RepeatedView<RequestOp.View>, _ budget: inout Budget) {
        for operation in branch where !budget.isSpent {
            switch operation.request {
            case .requestPut(let put): estimate(put, &budget)
            case .requestDeleteRange(let deletion): estimate(deletion, &budget)
            case .requestTxn(let nested): estimate(nested, &budget)

            // A range request is cheap here, because the write only plans it. Its keys are read later, a few at a time.
            case .requestRange, nil: budget.spend()
            }
        }
    }
}
