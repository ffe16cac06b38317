// Quota.swift: limits the size of the database.
//
// A full disk would stop the member at an unpredictable moment. To prevent that, the database has a quota
// (`--quota-backend-bytes`; the default is 2 GiB, and a negative value means no limit). A write must fit:
//
//     size of the file + cost of the write < quota
//
//     cost of a put            256 + key + value       256 bytes is an estimate for the key's metadata
//     cost of a transaction    the larger sum of the puts in its two branches; one without a put always fits
//     cost of a new lease      64
//
// WHEN THE QUOTA IS REACHED, the member raises the alarm NOSPACE, and the client gets the error "database space
// exceeded". From then on, all members reject puts and new leases until an operator clears the alarm
// (Alarms/Alarms.swift). Deletions and compactions are still applied, because they free space.
//
// COUNTING ONLY THE PAGES IN USE. A compaction frees pages, but the file stays as large as it is, so the database can
// be full although most of it is free, until an operator defragments it and clears the alarm. With
// `quotaCountsPagesInUse` (--experimental-quota-counts-pages-in-use), free pages do not count, because new data will
// use them. Then a compaction is sufficient. Each member clears its own alarm as soon as a tenth of its quota is
// available again. The leader does this for members that have left, or that were in the cluster from which the database
// was restored.
//
// COST     a put: an addition and a comparison before it is proposed, and one branch when it is applied.
// IN ETCD    server/storage/quota.go: BackendQuota.
// READ NEXT  Defragmenting.swift
// SHOWN BY   QuotaTests, ProcessTests

import Alarms
import Backend
import Bytes
import EtcdAPI
import Identifiers
import Membership
import Protobuf
import RaftMessages
import StateMachine

struct Quota {
    /// Whether the database file was larger than its quota at the last page batch.
    private var isExceeded = false
    /// When this member may next propose to clear its alarm about a full database.
    private var nextClearing: Int64 = 0

    /// The estimated size of a put in addition to its key and value.
    static let overheadBytes = 256
    /// The estimated size of a lease.
    static let leaseBytes = 64

    static func cost(_ put: PutRequest.View) -> Int { overheadBytes + put.key.count + put.value.count }

    /// Includes nested transactions.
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

    /// Whether a transaction fits. `bytes` is the size of its message.
    static func hasSpace(for txn: TxnRequest.View, bytes: Int, _ shared: borrowing SharedState) -> Bool {
        // An upper bound that needs no decoding: a put inside a transaction takes at least four bytes of the message.
        if hasSpace(for: bytes + overheadBytes * (1 + bytes / 4), shared) { return true }
        let cost = cost(txn)
        return hasSpace(for: cost, shared) || cost == 0
    }

    /// Rejects a write that does not fit. If this member has not raised its alarm yet, it proposes the alarm now, and
    /// the client gets the error when that entry is applied. `denied` is the error of a user who may not write this:
    /// the alarm would stop the writes of all others.
    static func reject(
        _ call: Call, unless denied: APIError? = nil, _ proposals: inout Proposals, _ shared: inout SharedState,
        into output: inout Output
    ) {
        if let error = shared.rejection() ?? (shared.state.alarms.contains(.nospace, of: shared.id) ? .noSpace : denied)
        {
            return shared.reject(call, error, into: &output)
        }
        let number = shared.numbers.next()
        let entry = Entry(AlarmCalls.command(.activate, .nospace, of: shared.id), number: number)
        proposals.queueEntry(entry.data, number, of: call, for: .outOfSpace, &shared, into: &output)
    }

    /// If the quota counts only the pages in use, proposes to clear an alarm as soon as a tenth of the quota is
    /// available again.
    mutating func clearAlarmIfSpaceIsFree(_ proposals: inout Proposals, _ shared: inout SharedState) {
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

    /// Compares the size of the file with the quota, once for each page batch.
    mutating func noteFileSize(_ shared: borrowing SharedState) { isExceeded = !Self.hasSpace(for: 0, shared) }

    /// Raises the alarm after a write that this member has applied beyond its quota.
    ///
    /// Writes from other members must be applied even if they do not fit here, because the others apply them too. This
    /// member then also raises the alarm, so that no further writes follow. It compares the size of its file with the
    /// quota once per page batch, and not for each write. (etcd returns an error for such a write, although it has
    /// applied it.)
    mutating func check(after command: Command, _ proposals: inout Proposals, _ shared: inout SharedState)
        throws(StopReason)
    {
        guard isExceeded else { return }
        // The next page batch sets this again if the file is still too large, which limits the alarms to one per batch.
        isExceeded = false
        guard try command.needsSpace(), !shared.state.alarms.contains(.nospace) else { return }
        proposals.queueOwnCommand(AlarmCalls.command(.activate, .nospace, of: shared.id), &shared)
    }
}
