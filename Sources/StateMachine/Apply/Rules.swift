// Rules.swift: making sure every member accepts or rejects the same entries.
//
// A cluster can mix etcd members with members running this server, and either can replace the other. If one of them
// executed a command that the rest rejected, its data would silently diverge. So we have to match etcd's rules, even
// though those have changed between patch releases. We follow etcd 3.5.37 no matter what the other members run. If we
// adapted to them, two members could decide differently in the middle of an upgrade.
//
// For reference, here's what has changed since 3.5.0:
//
//     since    command                                     new behavior                      old behavior
//     3.5.8    permission for an empty key range           rejected                          stored, allows nothing
//     3.5.10   lease revoke by root                        any auth revision is valid        a stale one is rejected
//     3.5.16   compaction at a delete's revision           the tombstone is kept             it's removed
//     3.5.20   learner promotion                           also updates the database         only the v2 store
//     3.5.28   nested transaction                          permissions are checked           not checked
//     3.5.30   put in a transaction, with `prev_kv`        like a single put, also needs     only needs WRITE on
//              or a lease                                  READ, or WRITE on the lease's     its own key
//                                                          other keys
//     3.5.31   new peer URLs for a learner                 it stays a learner                it's listed as a voter
//     3.5.33   nested put during a NOSPACE alarm           rejected                          executed
//     3.5.36   write during an alarm                       permissions are checked           only after a restart
//
// READ NEXT  Leases.swift
// SHOWN BY   RuleTests, Tests/Processes/Cluster/test_mixed_agreement.py

import Auth
import EtcdAPI

extension StateMachine {
    /// Checks a command against the active alarms and then the user's permissions. Returns the error that every member
    /// rejects it with, or nil if it can be executed.
    ///
    /// Rules aren't retroactive. After an upgrade, the database keeps whatever the old version executed, and the new
    /// rules only affect entries it doesn't contain yet.
    func rejection(of command: Command) throws(StopReason) -> APIError? {
        if alarms.areActive, let error = try alarmRejection(command) { return error }
        return auth.isEnabled ? try authRejection(command) : nil
    }
}
