// Costs.swift: estimates the work of a write before it is executed.
//
// A request of twenty bytes can delete a million keys. A write cannot pause, so the member asks first what it will
// cost, and gives an expensive one to another thread (Work.swift). The estimate counts the keys in all ranges, and
// both branches of each transaction. It stops when the budget is spent, so it is cheap itself.
//
// An estimate only decides where a write is executed, never what it does.
//
// READ NEXT  RequestCheck.swift: checks before a request enters the log.

import Bytes
package import EtcdAPI
import Protobuf
package import Work

extension Store {
    /// Writing one change takes about as long as visiting ten keys.
    package static var costOfChange: Int { 10 }
    /// Values and leases are not in the index, and the file may have to be read from the disk.
    private static var costOfStoredKeyValue: Int { 100 }
    /// With `ignore_value`, a put copies the old value, which may have this size.
    private static var largestValue: Int { 1_572_864 }

    package func estimate(_ put: PutRequest.View, _ budget: inout Budget) {
        budget.spend(Self.costOfChange, bytes: put.ignoreValue ? Self.largestValue : 0)
    }

    package func estimate(_ deletion: DeleteRangeRequest.View, _ budget: inout Budget) {
        index.forEachRow(from: deletion.key, to: RangeEnd(deletion.rangeEnd)) { row in
            budget.spend(index.exists(row, at: .max) ? Self.costOfChange : 1, bytes: index.key(row).count)
            return !budget.isSpent
        }
    }

    package func estimate(_ txn: TxnRequest.View, _ budget: inout Budget) {
        for compare in txn.compare where !budget.isSpent { estimate(compare, &budget) }
        estimate(txn.success, &budget)
        estimate(txn.failure, &budget)
    }

    private func estimate(_ compare: Compare.View, _ budget: inout Budget) {
        guard !compare.rangeEnd.isEmpty else { return budget.spend() }
        var valueBytes = 0
        if case .value(let value) = compare.targetUnion { valueBytes = value.count }
        let readsFile = compare.target == .value || compare.target == .lease
        index.forEachRow(from: compare.key, to: RangeEnd(compare.rangeEnd)) { _ in
            budget.spend(readsFile ? Self.costOfStoredKeyValue : 1, bytes: valueBytes)
            return !budget.isSpent
        }
    }

    private func estimate(_ branch: RepeatedView<RequestOp.View>, _ budget: inout Budget) {
        for operation in branch where !budget.isSpent {
            switch operation.request {
            case .requestPut(let put): estimate(put, &budget)
            case .requestDeleteRange(let deletion): estimate(deletion, &budget)
            case .requestTxn(let nested): estimate(nested, &budget)
            // The keys of a get are read later, in slices.
            case .requestRange, nil: budget.spend()
            }
        }
    }
}
