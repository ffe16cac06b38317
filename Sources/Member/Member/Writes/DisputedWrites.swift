// DisputedWrites.swift: transactions on whose result the versions of etcd do not agree.
//
//     txn  then  put a 1,  get b at revision 5         the store has been compacted at revision 9
//
// etcd 3.7 and this server reject this entry. In etcd 3.5 and 3.6, only the member with the waiting client does: the
// others skip the get, and execute the put. The data of the members then differs, and no error says so. No rule for
// applying the entry can agree with both, so it is best kept out of the log.
//
// This member's store may lag, so a revision that it lacks proves nothing yet. The transaction first waits like a
// linearizable read, and then the member evaluates its comparisons. If they choose the get, the client receives the
// error, and no entry is written. Otherwise the member proposes the transaction. One gap remains: a compaction that
// enters the log just before it.
//
// READ NEXT  ProposalBatches.swift
// SHOWN BY   VersionTests, Tests/Processes/Cluster/mixed_verdicts.py

import Alarms
import EtcdAPI
import Leases
import MVCC
import Membership
import StateMachine
import Work

enum DisputedWrites {
    /// Whether a transaction that writes may read a revision that the store does not have.
    static func include(_ txn: TxnRequest.View, _ shared: borrowing SharedState) -> Bool {
        // A member of 3.5 that is alone cannot disagree with another. It proposes the transaction as etcd does, so that
        // both write the same log.
        guard shared.state.membership.peers.count > 1 || shared.versions.cluster != .v3_5 else { return false }
        return shared.state.store.readsMissingRevision(txn)
    }

    /// The error that the transaction would have if it were the next entry. The member must be up to date.
    static func rejection(of txn: TxnRequest.View, _ shared: inout SharedState) -> APIError? {
        // All versions report an alarm first, and agree on it.
        let alarms = shared.state.alarms
        let leases = shared.state.leases
        if alarms.contains(.corrupt) || alarms.contains(.nospace) && RequestCheck.hasPut(txn) { return nil }
        var budget = Budget(shared.options.work.expensive)
        defer { shared.turn.count(budget) }
        return shared.state.store.rejection(of: txn, in: shared.state.backend, &budget) { leases.contains($0) }
    }
}
