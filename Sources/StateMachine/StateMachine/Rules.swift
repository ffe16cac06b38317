// Rules.swift: the rules by which every member accepts or rejects an entry.
//
// A cluster can contain members of etcd and of this server, and one can be replaced by the other. If one of them
// executed a command that the others reject, its data would differ without any error. This server follows the rules of
// etcd 3.5.33, whatever the other members run. If it adapted to them, two members could decide differently during an
// upgrade.
//
// Releases of etcd 3.5 have changed these rules since 3.5.0:
//
//     since    command                                     rule                              before
//     3.5.8    permission for an empty range of keys       rejected                          stored, allows nothing
//     3.5.10   revocation of a lease by root               any auth revision is valid        not an old one
//     3.5.16   compaction at the revision of a deletion    the tombstone remains             it is deleted
//     3.5.20   promotion of a learner                      also changes the database         only the v2 store
//     3.5.28   nested transaction                          its user needs the permissions    not checked
//     3.5.30   put in a transaction, with `prev_kv`        as for a single put, its user     needs WRITE for its
//              or a lease                                  needs READ, or WRITE for the      key only
//                                                          other keys of the lease
//     3.5.31   new peer URLs for a learner                 it remains a learner              is listed as a voter
//     3.5.33   nested put during the alarm NOSPACE         rejected                          executed
//     3.5.36   write during an alarm                       its user needs the permissions    checked only after a
//                                                                                            restart
//
// The last rule already applies here, because etcd's members did not agree about the older one.
//
// READ NEXT  AlarmRules.swift
// SHOWN BY   RuleTests, Tests/Processes/Cluster/test_mixed_agreement.py

import Alarms
import Auth
import EtcdAPI

extension StateMachine {
    /// The error with which all members reject this command before they execute it. Nil if they do not.
    ///
    /// A rule decides when an entry is applied for the first time. After an upgrade, the database still contains what
    /// the older version has executed. Only the entries that it does not contain yet are applied, by the new rules.
    func rejection(of command: Command) throws(StopReason) -> APIError? {
        if alarms.areActive, let error = try alarmRejection(command) { return error }
        return auth.isEnabled ? try authRejection(command) : nil
    }
}
