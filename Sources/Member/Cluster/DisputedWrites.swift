// DisputedWrites.swift: transactions whose outcome depends on the etcd version.
//
// In a cluster that mixes versions, members can disagree on the outcome of an unusual write transaction, and their data
// then diverges. `queueUnlessDisputed` keeps such transactions out of the Raft log. Its hardest case is one that also
// reads, at a revision that no longer exists:
//
//     txn  then  put a 1,  get b at revision 5         the store has been compacted at revision 9
//
// etcd 3.7 and this server reject the entry. In etcd 3.5 and 3.6, only the member with the waiting client rejects it,
// while the others skip the range request and execute the put. The members' data silently diverges. However we applied
// the entry, we'd disagree with some of them, so we try to keep it out of the Raft log:
//
//     1  `include` spots a transaction that asks for a revision this member doesn't have.
//     2  That proves nothing yet, since the member may just be behind. So it catches up, as for a linearizable read.
//     3  `rejection` does a dry run. If that fails, the client gets the error. Otherwise we propose the transaction.
//
// This isn't airtight. For example, a compaction can still enter the log between the check and the transaction.
//
// READ NEXT  Downgrades.swift
// SHOWN BY   VersionTests, Tests/Processes/Cluster/mixed_verdicts.py

import Apply
import Auth
import Bytes
import EtcdAPI
import MVCC
import Membership
import Protobuf
import Trace
import Work

extension ServingHalf {
    /// Queues a transaction that writes, unless the etcd members in a mixed cluster might disagree on its outcome,
    /// which would make their data diverge. There are three such cases.
    mutating func queueUnlessDisputed(
        _ request: TxnRequest.View, _ message: ByteView, _ call: Call, into output: inout Output
    ) throws(WireError) {
        // First, every member should reject puts during a NOSPACE alarm, but etcd before 3.5.33 misses nested ones.
        let lacksSpace = shared.state.alarms.contains(.nospace) && request.hasOnlyNestedPuts

        // Second, if the transaction has a read that its user isn't allowed to make, etcd only rejects it on the member
        // that proposed it (Apply/AuthRules.swift). It may also forbid a range that ends before it starts.
        let error = lacksSpace ? .noSpace : permissionError(of: request, call)

        // Third, it may read a revision that the store doesn't have. This member could just be
        // behind, so it catches up as it would for a linearizable read, and then `serveRead` decides.
        if error == nil, DisputedWrites.include(request, shared) { return try read(.txn, message, call, into: &output) }
        try proposals.queueRequest(.txn, message, of: call, unless: error, &shared, into: &output)
    }
}

enum DisputedWrites {
    /// Whether a write transaction needs a dry run, because one of its branches reads a compacted or future revision.
    static func include(_ txn: TxnRequest.View, _ shared: borrowing SharedState) -> Bool {
        // The only member of a 3.5 cluster has nobody to disagree with. It proposes the transaction just as etcd does,
        // so the two produce the same Raft log.
        guard shared.state.membership.peers.count > 1 || shared.versions.cluster != .v3_5 else { return false }
        return shared.state.store.readsMissingRevision(txn)
    }

    /// Returns the error the transaction would get if it were the next entry, or nil if it should be proposed. The
    /// member must have caught up first.
    static func rejection(of txn: TxnRequest.View, _ shared: inout SharedState) -> APIError? {
        // Every version checks alarms before running a transaction, so there's no dispute if an alarm will reject it.
        let alarms = shared.state.alarms
        let leases = shared.state.leases
        if alarms.contains(.corrupt) || alarms.contains(.nospace) && RequestCheck.hasPut(txn) { return nil }

        // Evaluate the comparisons and check the branch they choose. A bad revision in the other branch is harmless.
        // This runs on the event loop, so the work is capped by a budget. If that runs out, we let the transaction
        // through.
        var budget = Budget(shared.options.work.expensive)
        defer { shared.turn.charge(budget) }
        return shared.state.store.rejection(of: txn, in: shared.state.backend, &budget) { leases.contains($0) }
    }

    /// Denies a write transaction that has an inverted range, unless the caller has the root role and so needs no
    /// permission for it. Whether etcd allows such a range depends on the shape of its search tree of permissions.
    static func denial(of txn: TxnRequest.View, by caller: Caller, _ shared: borrowing SharedState) -> APIError? {
        guard shared.state.auth.rejectionUnlessRoot(caller) != nil else { return nil }
        return txn.hasInvertedRange && RequestCheck.hasWrite(txn) ? .permissionDenied : nil
    }
}

extension TxnRequest.View {
    /// Whether the transaction contains puts, but only inside nested transactions.
    fileprivate var hasOnlyNestedPuts: Bool {
        let hasOwnPut = [success, failure].contains { branch in
            branch.contains { if case .requestPut = $0.request { true } else { false } }
        }
        return !hasOwnPut && RequestCheck.hasPut(self)
    }

    /// Whether a comparison, get or delete has a range that ends before it starts, at any nesting depth.
    fileprivate var hasInvertedRange: Bool {
        func isInverted(_ key: ByteView, _ rangeEnd: ByteView) -> Bool {
            if case .before(let end) = RangeEnd(rangeEnd) { end < key } else { false }
        }
        func hasInvertedRange(_ operation: RequestOp.View) -> Bool {
            switch operation.request {
            case .requestRange(let range): isInverted(range.key, range.rangeEnd)
            case .requestDeleteRange(let deletion): isInverted(deletion.key, deletion.rangeEnd)
            case .requestTxn(let nested): nested.hasInvertedRange
            case .requestPut, nil: false
            }
        }
        return compare.contains { isInverted($0.key, $0.rangeEnd) } || success.contains(where: hasInvertedRange)
            || failure.contains(where: hasInvertedRange)
    }
}
