// Alarms.swift: problems of one member that stop the writes of the whole cluster. START HERE.
//
// There are two problems that a member cannot solve alone:
//
//     NOSPACE   its database has reached its quota. If it grew, the disk could fill up, and the member would stop.
//     CORRUPT   its data differs from that of the other members. Each write could spread the damage.
//
// If only this member rejected writes, the others would still accept them, and its data would differ even more. An
// alarm is therefore an entry in Raft's log, like a write. After this entry, all members reject the same commands,
// until an operator has solved the problem and clears the alarm:
//
//     entry 41   raise NOSPACE of member 7     by member 7, when a write would exceed its quota
//     entry 42   put a                         rejected on every member
//     entry 43   delete b                      applied, because a later compaction can then free the space of b
//     entry 44   clear NOSPACE of member 7     `etcdctl alarm disarm`
//     entry 45   put a                         applied
//
// StateMachine/AlarmRules.swift lists which commands each alarm rejects. An alarm also appears in `/health`, in the
// response to `Status`, and in the messages that every member logs for its operator.
//
// STORAGE. Each active alarm is a key in the bucket `alarm`, a named tree in the database file. The key is an encoded
// `AlarmMember`, and its value is empty. One database transaction writes the alarm and the index of its log entry, so a
// crash cannot lose only one of them. Snapshots for other members contain the alarms, too.
//
// RULES    Alarms-A1  `active` has the same alarms as the bucket, each once, ordered by type and then by member.
// IN ETCD    server/etcdserver/api/v3alarm/alarms.go: AlarmStore.
// SHOWN BY   StateMachineTests, QuotaTests

package import Backend
package import BoltFile
internal import Bytes
package import EtcdAPI
package import Identifiers
internal import Protobuf
package import Trace

/// The active alarms of the cluster.
package struct Alarms {
    /// See Alarms-A1.
    package private(set) var active: [AlarmMember] = []
    /// Whether any alarm is active. This is stored, because it is read before every write is applied.
    package private(set) var areActive = false
    /// The alarm that the last request has raised or cleared; nil if it changed nothing.
    package private(set) var changed: AlarmMember?
    package var trace: Tracer

    /// Reads the alarms from the database. Returns nil if the bucket contains something else.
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

    /// Applies a request. Returns the alarms for its response: all of the requested type, or the one that is raised or
    /// cleared.
    package mutating func apply(
        _ request: AlarmRequest, to backend: inout Backend
    ) throws(BoltError) -> [AlarmMember] {
        changed = nil
        let alarm = AlarmMember(memberID: request.memberID, alarm: request.alarm)
        switch request.action {
        // As in etcd, the member in the request is ignored.
        case .get: return active.filter { request.alarm == .noAlarm || $0.alarm == request.alarm }
        case .activate where request.alarm != .noAlarm:
            if !active.contains(alarm) { try raise(alarm, in: &backend) }
            return [alarm]
        case .deactivate where active.contains(alarm):
            try clear(alarm, in: &backend)
            return [alarm]
        case .activate, .deactivate, .unrecognized: return []
        }
    }

    private mutating func raise(_ alarm: AlarmMember, in backend: inout Backend) throws(BoltError) {
        let key = alarm.encoded()
        try backend.put(key.view, ByteView(), in: .alarm)
        active.insert(alarm, at: active.firstIndex { Self.isBefore(alarm, $0) } ?? active.count)
        note(alarm, isActive: true)
    }

    private mutating func clear(_ alarm: AlarmMember, in backend: inout Backend) throws(BoltError) {
        let key = alarm.encoded()
        try backend.delete(key.view, in: .alarm)
        active.removeAll { $0 == alarm }
        note(alarm, isActive: false)
    }

    private mutating func note(_ alarm: AlarmMember, isActive: Bool) {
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
    /// The text in the response to `Status`, such as `memberID:5 alarm:NOSPACE `. Go prints messages in this way.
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
