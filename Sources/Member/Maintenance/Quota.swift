// Quota.swift: limits the size of the database.
//
// Running out of disk space would stop a member at an unpredictable moment, so the database has a quota
// (`--quota-backend-bytes`, 2 GiB by default, or negative for no limit). Before a member proposes a write, it checks
// that the write fits:
//
//     file size + cost of the write < quota
//
//     cost of a put            256 + key + value       256 bytes is an estimate for the key's metadata
//     cost of a transaction    the total for the puts in its costlier branch; with no puts, it always fits
//     cost of a new lease      64
//
// If it doesn't, the member raises a NOSPACE alarm and the client gets "database space exceeded". From then on, every
// member rejects puts and new leases until an operator clears the alarm (Apply/Alarms.swift). Deletes and compactions
// still work, since they're how you free up space.
//
// Compaction frees pages but doesn't shrink the file, so a mostly empty database can stay "full" until an operator
// defragments it and clears the alarm. With `quotaCountsPagesInUse` (--experimental-quota-counts-pages-in-use), free
// pages don't count, because new data will reuse them. If a compaction leaves a tenth of the quota available, the alarm
// is then cleared automatically.
//
// COST       An addition and a comparison before a put is proposed, and one branch when it's applied.
// IN ETCD    server/storage/quota.go: BackendQuota.
// READ NEXT  Defragmenting.swift
// SHOWN BY   QuotaTests, ProcessTests

import Apply
import Backend
import Bytes
import EtcdAPI
import Identifiers
import Membership
import Protobuf
import RaftMessages

struct Quota {
    /// Whether the open page batch has a write that's subject to the quota.
    private var hasNewData = false
    /// The earliest time this member can next propose clearing a NOSPACE alarm.
    private var nextClearing: Int64 = 0

    /// The estimated size of a put in addition to its key and value.
    static let overheadBytes = 256
    /// The estimated size of a lease.
    static let leaseBytes = 64

    static func cost(_ put: PutRequest.View) -> Int { overheadBytes + put.key.count + put.value.count }

    /// The cost of the more expensive branch, since we don't know yet which will run. Includes nested transactions.
    static func cost(_ txn: TxnRequest.View) -> Int { max(cost(txn.success), cost(txn.failure)) }

    private static func cost(_ branch: RepeatedView<RequestOp.View>) -> Int {
        branch.reduce(0) { sum, operation in
            switch operation.request {
            case .requestPut(let put): sum + cost(put)
            case .requestTxn(let txn): sum + cost(txn)
            case .requestRange, .requestDeleteRange, nil: sum
            }
        }
    }

    /// Whether a write of this cost fits.
    static func hasSpace(for cost: Int, _ shared: borrowing SharedState) -> Bool {
        let used =
            shared.options.quotaCountsPagesInUse ? shared.state.backend.usedByteCount : shared.state.backend.byteCount
        return cost < shared.options.quotaBytes - used
    }

    /// Whether a transaction fits. `bytes` is its encoded size.
    static func hasSpace(for txn: TxnRequest.View, bytes: Int, _ shared: borrowing SharedState) -> Bool {
        // Try a fast path first. Each put takes at least four bytes of the message, which gives us an upper bound on
        // the cost without decoding anything.
        if hasSpace(for: bytes + overheadBytes * (1 + bytes / 4), shared) { return true }

        // Otherwise work out the real cost. A transaction with no puts is allowed even over quota, so that clients can
        // still delete keys.
        let cost = cost(txn)
        return hasSpace(for: cost, shared) || cost == 0
    }

    /// Rejects a write that doesn't fit, raising this member's NOSPACE alarm first if necessary. If the user isn't
    /// allowed to make the write, pass the permission error as `denied`.
    static func reject(
        _ call: Call, unless denied: APIError? = nil, _ proposals: inout ProposalBatches, _ shared: inout SharedState,
        into output: inout Output
    ) {
        // Fail right away if the member can't take requests or its alarm is already raised. Do the same for a user
        // without permission, who mustn't be able to trigger an alarm that blocks everyone else's writes.
        if let error = shared.versionOrLearnerError()
            ?? (shared.state.alarms.contains(.nospace, of: shared.id) ? .noSpace : denied)
        {
            return shared.reject(call, error, into: &output)
        }

        // Propose the alarm in place of the write. The client gets its error when that entry is applied, so by the time
        // it sees the error, the alarm is in effect.
        let number = shared.numbers.next()
        let entry = Entry(AlarmCalls.command(.activate, .nospace, of: shared.id), number: number)
        proposals.queueEntry(entry.data, number, of: call, for: .outOfSpace, &shared, into: &output)
    }

    /// Proposes clearing a NOSPACE alarm once there's room again. Does nothing unless `quotaCountsPagesInUse` is set.
    mutating func clearAlarmIfSpaceIsFree(_ proposals: inout ProposalBatches, _ shared: inout SharedState) {
        // A member only knows its own database's size, so each clears its own alarm. The leader also clears alarms
        // whose owner is gone, because it was removed or belonged to the cluster this database was restored from.
        // Waiting until a tenth of the quota is available keeps the alarm from flapping.
        guard shared.options.quotaCountsPagesInUse, shared.state.alarms.contains(.nospace), shared.now >= nextClearing,
            shared.raft.leader != .none,
            let alarm = shared.state.alarms.active.first(where: {
                $0.alarm == .nospace
                    && ($0.memberID == shared.id || shared.isLeader && shared.state.membership[$0.memberID] == nil)
            }), Self.hasSpace(for: shared.options.quotaBytes / 10, shared)
        else { return }
        // If the proposal is lost, this member tries again after the request timeout.
        nextClearing = shared.now + shared.options.requestMilliseconds
        proposals.queueOwnCommand(AlarmCalls.command(.deactivate, .nospace, of: alarm.memberID), &shared)
    }

    /// Call this after applying an entry. It may decode a transaction again, so a job does it on its own thread.
    mutating func note(_ command: Command, _ outcome: StateMachine.Outcome) throws(StopReason) {
        // A rejected write takes no space, and counting it would let a client without write permission raise the alarm.
        guard !hasNewData, case .applied = outcome else { return }
        hasNewData = try command.needsSpace()
    }

    /// Call this after committing a page batch, which is when the file grows. Proposes a NOSPACE alarm if the batch
    /// added data and the database is now over its quota.
    mutating func checkBatch(_ proposals: inout ProposalBatches, _ shared: inout SharedState) {
        // Deletes and compactions never raise the alarm, or it would come back while an operator is freeing up space.
        guard exchange(&hasNewData, with: false) else { return }

        // A write that fit on the member that proposed it may not fit here, since file sizes and quotas can differ.
        // This member still had to apply it, or its data would diverge from the others'. All it can do is raise the
        // alarm, which stops later puts on every member at the same log index.
        guard !Self.hasSpace(for: 0, shared), !shared.state.alarms.contains(.nospace) else { return }
        proposals.queueOwnCommand(AlarmCalls.command(.activate, .nospace, of: shared.id), &shared)
    }
}
