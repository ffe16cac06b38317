// Alarms.swift: blocking writes cluster-wide when one member is in trouble.
//
// A member can run into two problems that it can't fix by itself:
//
//     NOSPACE   Its database has hit the storage quota. Growing further could fill the disk and take the member down.
//     CORRUPT   Its data doesn't match the other members'. Every further write could spread the corruption.
//
// The member can't simply stop applying writes, because the others would carry on and their data would diverge. So an
// alarm goes through the Raft log, just like a write. From that entry on, every member rejects the same commands until
// an operator fixes the problem and clears the alarm:
//
//     entry 41   raise NOSPACE for member 7    proposed by member 7 when a write would exceed its quota
//     entry 42   put a                         rejected on every member
//     entry 43   delete b                      applied, so that a later compaction can reclaim b's space
//     entry 44   clear NOSPACE for member 7    `etcdctl alarm disarm`
//     entry 45   put a                         applied
//
// Apply/AlarmRules.swift lists the commands each alarm blocks. Operators can see active alarms in `/health`, in
// the `Status` response and in every member's server logs.
//
// Alarms are stored in the backend's `alarm` bucket (a named B+tree in the database file), so they survive restarts and
// are included in snapshots sent to other members.
//
// RULES    Alarms-A1  `active` holds the same alarms as the bucket, without duplicates, sorted by type and then member.
// IN ETCD    server/etcdserver/api/v3alarm/alarms.go: AlarmStore.
// SHOWN BY   StateMachineTests, QuotaTests
// READ NEXT  AlarmRules.swift

package import Backend
package import BoltFile
internal import Bytes
package import EtcdAPI
package import Identifiers
internal import Protobuf
package import Trace

/// The cluster's active alarms.
package struct Alarms {
    /// An in-memory copy of the bucket, sorted by alarm type and then by member (Alarms-A1).
    package private(set) var active: [AlarmMember] = []
    /// Whether any alarm is active. It's cached because we check it before applying every write.
    package private(set) var areActive = false
    /// The alarm that the most recent request raised or cleared, or nil if that request changed nothing.
    package private(set) var changed: AlarmMember?
    package var trace: Tracer

    /// Loads the alarms from the backend. Returns nil if the bucket holds a key that doesn't decode as an alarm.
    package init?(restoring backend: borrowing Backend, trace: Tracer) throws(BoltError) {
        self.trace = trace
        var cursor = try backend.tree(.alarm).cursor()
        try cursor.first()
        while cursor.isValid {
            guard let alarm = try? AlarmMember(decoding: cursor.key) else { return nil }
            active.append(alarm)
            try cursor.next()
        }
        active.sort(by: Self.isBefore)
        areActive = !active.isEmpty
    }

    /// Whether any member has this alarm.
    package func contains(_ type: AlarmType) -> Bool { areActive && active.contains { $0.alarm == type } }

    package func contains(_ type: AlarmType, of member: MemberID) -> Bool {
        areActive && active.contains(AlarmMember(memberID: member, alarm: type))
    }

    /// Applies a committed alarm request and returns the alarms to put in its response: every alarm of the requested
    /// type for a query, or otherwise the one that was raised or cleared.
    package mutating func apply(
        _ request: AlarmRequest, to backend: inout Backend
    ) throws(BoltError) -> [AlarmMember] {
        changed = nil
        let alarm = AlarmMember(memberID: request.memberID, alarm: request.alarm)
        switch request.action {
        // As in etcd, a query ignores the request's member ID, and `.noAlarm` means "any type".
        case .get: return active.filter { request.alarm == .noAlarm || $0.alarm == request.alarm }
        case .activate where request.alarm != .noAlarm:
            // Raising an alarm is idempotent: a duplicate request succeeds without adding a second copy.
            if !active.contains(alarm) { try raise(alarm, in: &backend) }
            return [alarm]
        case .deactivate where active.contains(alarm):
            try clear(alarm, in: &backend)
            return [alarm]
        case .activate, .deactivate, .unrecognized: return []
        }
    }

    private mutating func raise(_ alarm: AlarmMember, in backend: inout Backend) throws(BoltError) {
        // The encoded alarm is the key, and the value is empty. It's committed in the same backend transaction as the
        // applied index, so after a crash we either have the alarm or replay the entry that raised it.
        let key = alarm.encoded()
        try backend.put(key.view, ByteView(), in: .alarm)
        active.insert(alarm, at: active.firstIndex { Self.isBefore(alarm, $0) } ?? active.count)
        recordChange(alarm, isActive: true)
    }

    private mutating func clear(_ alarm: AlarmMember, in backend: inout Backend) throws(BoltError) {
        let key = alarm.encoded()
        try backend.delete(key.view, in: .alarm)
        active.removeAll { $0 == alarm }
        recordChange(alarm, isActive: false)
    }

    /// Updates the derived state and emits a trace event after `active` has changed.
    private mutating func recordChange(_ alarm: AlarmMember, isActive: Bool) {
        areActive = !active.isEmpty
        changed = alarm
        trace.emit(
            AlarmChanged(
                subject: alarm.memberID, alarm: alarm.alarm == .corrupt ? .corrupt : .nospace, active: isActive))
    }

    private static func isBefore(_ left: AlarmMember, _ right: AlarmMember) -> Bool {
        (left.alarm.rawValue, left.memberID) < (right.alarm.rawValue, right.memberID)
    }
}

extension AlarmMember {
    /// The alarm as it appears in a `Status` response, such as `memberID:5 alarm:NOSPACE `. This matches the way Go
    /// prints a protobuf message, including the trailing space.
    package var text: String { (memberID == .none ? "" : "memberID:\(memberID.rawValue) ") + "alarm:\(alarm.name) " }
}

extension AlarmType {
    /// The name that clients and operators see.
    package var name: String {
        switch self {
        case .noAlarm: "NONE"
        case .nospace: "NOSPACE"
        case .corrupt: "CORRUPT"
        case .unrecognized(let number): "\(number)"
        }
    }
}
