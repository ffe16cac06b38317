// AlarmCalls.swift: listing, raising and clearing alarms.
//
// Alarms/Alarms.swift explains what an alarm is. Every request about alarms becomes a log entry, even one that only
// lists them, so the list contains every alarm that was raised before the request. An unknown action or type is
// rejected, because it would crash members that run etcd.
//
// This member raises an alarm if its database is full (Quota.swift), and the leader does if the data of a member is
// different (CorruptionChecker.swift). An operator can raise one too, for example to stop all writes.
//
// READ NEXT  CorruptionChecker.swift

import Alarms
import Auth
import EtcdAPI
import Identifiers
import StateMachine

enum AlarmCalls {
    static func rejection(of request: AlarmRequest, _ call: Call, _ shared: borrowing SharedState) -> APIError? {
        if case .unrecognized = request.action { return .unknownAlarm }
        if case .unrecognized = request.alarm { return .unknownAlarm }
        // Every user may list alarms.
        guard shared.checksUsers, request.action != .get else { return nil }
        return shared.state.auth.rejectionUnlessRoot(call.identity.caller)
    }

    /// The command that raises or clears an alarm.
    static func command(_ action: AlarmRequest.AlarmAction, _ alarm: AlarmType, of member: MemberID)
        -> InternalRaftRequest.Command
    {
        .alarm(AlarmRequest(action: action, memberID: member, alarm: alarm))
    }

    /// Logs that an alarm was raised or cleared, and what the operator should do.
    static func reportChange(in alarms: Alarms, into output: inout Output) {
        guard let alarm = alarms.changed else { return }
        let subject = alarm.memberID == .none ? "an unknown member" : "member \(alarm.memberID)"
        guard alarms.active.contains(alarm) else {
            return output.warn("alarm disarmed: \(alarm.alarm.name) of \(subject)")
        }
        let advice =
            alarm.alarm == .corrupt
            ? "its data differs from that of the others, and all writes are rejected. `etcdctl endpoint hashkv --cluster` "
                + "shows the differences. Remove this member and add it again with an empty directory"
            : "its database has reached the quota, and puts are rejected. Free space with `etcdctl compaction` and "
                + "`etcdctl defrag`, or increase --quota-backend-bytes"
        output.warn("alarm raised: \(alarm.alarm.name) of \(subject): \(advice), then run `etcdctl alarm disarm`")
    }
}
