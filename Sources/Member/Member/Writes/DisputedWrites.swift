// DisputedWrites.swift: transactions on whose result the versions of etcd do not agree.
//
//     txn  then  put a 1,  get b at revision 5         the store has been compacted at revision 9
//
// etcd 3.7 and this server reject this entry. In etcd 3.5 and 3.6, only the member with the waiting client does: the
// others skip the get, and execute the put. The data of the members then differs, and no error says so. No rule for
// applying the entry can agree with both, so it is best kept out of the log.
//
// A member that receives a write with such a revision first waits for a read index, because its store may lag, and
// then evaluates the comparisons. If they choose the get, it rejects the transaction, which is then no more than a
// linearizable read that has failed. Otherwise it proposes it. A compaction can still overtake it on its way.
//
// READ NEXT  ProposalBatches.swift
// SHOWN BY   VersionTests, Tests/Cluster/mixed_verdicts.py

import Alarms
import Auth
import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Membership
import Protobuf
import StateMachine
import Trace
import Work

extension ServingHalf {
    /// Whether a transaction that writes may read a revision that the store does not have.
    func isDisputed(_ txn: TxnRequest.View) -> Bool {
        // A single member of 3.5 writes the same log as etcd, entry for entry.
        guard state.membership.peers.count > 1 || versions.cluster != .v3_5 else { return false }
        return state.store.readsMissingRevision(txn)
    }

    /// Proposes a disputed transaction, unless it would be rejected now. The member must be up to date.
    mutating func proposeDisputed(
        _ txn: TxnRequest.View, _ message: ByteView, _ id: RequestID, _ arrival: EventSequence,
        into output: inout Output
    ) throws(WireError) {
        var cost = Budget(options.work.expensive)
        state.store.estimate(txn, &cost)
        turn.count(cost)
        let denied = checksUsers ? state.auth.rejection(of: identity.caller, txn) : nil
        // All versions report an alarm first, and agree on it.
        let hasAlarm = state.alarms.contains(.corrupt) || state.alarms.contains(.nospace) && RequestCheck.hasPut(txn)
        let error = denied ?? (cost.isSpent || hasAlarm ? nil : state.rejection(ofTxn: txn))
        try queueRequest(.txn, message, id, arrival, unless: error, into: &output)
    }
}
