// AlarmCalls.swift: listing, raising and clearing alarms.
//
// An alarm restricts writes across the whole cluster until it's cleared (Apply/Alarms.swift). A member raises NOSPACE
// when its database is full (Quota.swift), and the leader raises CORRUPT when a member's data has diverged
// (CorruptionChecker.swift). An operator can raise one too, for example to stop all writes.
//
// Every alarm request goes through the Raft log, even one that only lists them. That way the list reflects every alarm
// raised before the request, whichever member the client asks.
//
// READ NEXT  CorruptionChecker.swift

import Apply
import Auth
import EtcdAPI
import Identifiers

enum AlarmCalls {
    /// Returns the error to reject the request with, or nil if it can be proposed.
    static func rejection(of request: AlarmRequest, _ call: Call, _ shared: borrowing SharedState) -> APIError? {
        // Keep unknown actions and types out of the Raft log, since they would crash members that run etcd.
        if case .unrecognized = request.action { return .unknownAlarm }
        if case .unrecognized = request.alarm { return .unknownAlarm }

        // Any user can list alarms, but only root can raise or clear one.
        guard shared.isAuthEnabled, request.action != .get else { return nil }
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
