// AlarmRules.swift: which commands are rejected while an alarm is active.
//
// An alarm restricts writes across the cluster when a member's database is over its quota (NOSPACE) or corrupt
// (CORRUPT). NOSPACE still allows deletes and compactions, since you need them to free up space.
//
//     command                                           NOSPACE                      CORRUPT
//     put, transaction with a put, lease grant          "database space exceeded"    "corrupt cluster"
//     other transactions, delete, compaction,           applied                      "corrupt cluster"
//       lease revoke
//     everything else: alarms, membership, versions     applied                      applied
//
// Every member checks this when it applies the entry, because an alarm can be raised after a write was proposed. Range
// requests don't go through the Raft log, so they're always served.
//
// READ NEXT  AuthRules.swift

import EtcdAPI
import MVCC

extension StateMachine {
    /// Returns the error if an active alarm blocks this command, or nil otherwise.
    func alarmRejection(_ command: Command) throws(StopReason) -> APIError? {
        switch command.kind {
        case .put, .txn, .leaseGrant, .deleteRange, .compaction, .leaseRevoke:
            // If both alarms are active we enforce both, like etcd 3.6. An etcd 3.5 member enforces only the most
            // recent one until it restarts, and both after that, so it can diverge from other 3.5 members.
            if alarms.contains(.corrupt) { return .corrupt }
            guard alarms.contains(.nospace), try command.needsSpace() else { return nil }
            return .noSpace
        default: return nil
        }
    }
}

extension Command {
    /// Whether the command is subject to the storage quota. A put in either branch of a transaction counts. Deletes
    /// don't, even though they add tombstones.
    package func needsSpace() throws(StopReason) -> Bool {
        switch kind {
        case .put, .leaseGrant: true
        case .txn: RequestCheck.hasPut(try view(TxnRequest.View.self))
        default: false
        }
    }
}
