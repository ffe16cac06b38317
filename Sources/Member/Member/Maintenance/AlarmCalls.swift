// AlarmCalls.swift: listing, raising and clearing alarms.
//
// Alarms/Alarms.swift explains what an alarm is. Every request about alarms becomes a log entry, even one that only
// lists them, so the list contains every alarm that was raised before the request. An unknown action or type is
// rejected, because it would crash members that run etcd.
//
// This member raises an alarm if its database is full (Quota.swift), and the leader does if the data of a member is
// different (DataChecks.swift). An operator can raise one too, for example to stop all writes.
//
// READ NEXT  DataChecks.swift

import Alarms
import Auth
import Bytes
import EtcdAPI
import Identifiers
import Protobuf
import StateMachine
import Trace

extension ServingHalf {
    mutating func alarm(
        _ message: ByteView, _ id: RequestID, arrival: EventSequence, into output: inout Output
    ) throws(WireError) {
        let request = try AlarmRequest(decoding: message)
        var error: APIError?
        if case .unrecognized = request.action { error = .unknownAlarm }
        if case .unrecognized = request.alarm { error = .unknownAlarm }
        // Every user may list alarms.
        if checksUsers, request.action != .get { error = error ?? state.auth.rejectionUnlessRoot(identity.caller) }
        try queueRequest(.alarm, message, id, arrival, unless: error, into: &output)
    }

    /// Raises or clears an alarm.
    mutating func queueAlarm(_ action: AlarmRequest.AlarmAction, _ alarm: AlarmType, of member: MemberID) {
        queueOwnCommand(.alarm(AlarmRequest(action: action, memberID: member, alarm: alarm)))
    }

    /// Logs that an alarm was raised or cleared, and what the operator should do.
    func reportAlarm(into output: inout Output) {
        guard let alarm = state.alarms.changed else { return }
        let subject = alarm.memberID == .none ? "an unknown member" : "member \(alarm.memberID)"
        guard state.alarms.active.contains(alarm) else {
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
