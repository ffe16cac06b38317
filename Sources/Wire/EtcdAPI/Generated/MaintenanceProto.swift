// MaintenanceProto.swift: the messages of maintenance.proto as Swift.
//
// Made by MessageGenerator; change Protos/maintenance.proto instead, which also explains the messages.

package import Bytes
package import Identifiers
package import Protobuf

/// The kinds of alarm.
package enum AlarmType: WireEnum {
    /// No alarm. In an `AlarmRequest` with GET, all kinds.
    case noAlarm
    /// The database of a member has reached its space quota.
    case nospace
    /// The data of a member differs from that of other members.
    case corrupt
    /// A number without a case of its own, which a newer etcd may send.
    case unrecognized(Int32)

    package static let named: [AlarmType] = [
        .noAlarm,
        .nospace,
        .corrupt,
    ]

    @inlinable
    package init(rawValue: Int32) {
        switch rawValue {
        case 0: self = .noAlarm
        case 1: self = .nospace
        case 2: self = .corrupt
        default: self = .unrecognized(rawValue)
        }
    }

    @inlinable package var rawValue: Int32 {
        switch self {
        case .noAlarm: 0
        case .nospace: 1
        case .corrupt: 2
        case .unrecognized(let number): number
        }
    }
}

/// Lists, raises or clears alarms.
package struct AlarmRequest: WireMessage {
    /// What to do. An undefined value is an error. (It crashes a real etcd server.)
    package var action: AlarmRequest.AlarmAction = .get
    /// The ID of the member whose alarm is meant. With GET, 0 selects all members.
    package var memberID: MemberID = .none
    /// The kind of alarm. With GET, NONE selects all kinds. With ACTIVATE, NONE has no effect.
    package var alarm: AlarmType = .noAlarm

    package init() {}

    package init(
        action: AlarmRequest.AlarmAction = .get,
        memberID: MemberID = .none,
        alarm: AlarmType = .noAlarm
    ) {
        self.action = action
        self.memberID = memberID
        self.alarm = alarm
    }
}

extension AlarmRequest {
    package func measure(into size: inout WireSize) {
        size.field(1, action)
        size.field(2, memberID)
        size.field(3, alarm)
    }

    package func write(to writer: inout WireWriter) {
        writer.field(3, alarm)
        writer.field(2, memberID)
        writer.field(1, action)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: action = try reader.number(field)
            case 2: memberID = try reader.number(field)
            case 3: alarm = try reader.number(field)
            default: try reader.skip(field)
            }
        }
    }
}

extension AlarmRequest {
    /// What to do.
    package enum AlarmAction: WireEnum {
        /// List alarms.
        case get
        /// Raise an alarm. Members use this themselves.
        case activate
        /// Clear an alarm.
        case deactivate
        /// A number without a case of its own, which a newer etcd may send.
        case unrecognized(Int32)

        package static let named: [AlarmAction] = [
            .get,
            .activate,
            .deactivate,
        ]

        @inlinable
        package init(rawValue: Int32) {
            switch rawValue {
            case 0: self = .get
            case 1: self = .activate
            case 2: self = .deactivate
            default: self = .unrecognized(rawValue)
            }
        }

        @inlinable package var rawValue: Int32 {
            switch self {
            case .get: 0
            case .activate: 1
            case .deactivate: 2
            case .unrecognized(let number): number
            }
        }
    }
}

/// The selected or changed alarms.
package struct AlarmResponse: WireMessage {
    /// See `ResponseHeader`. Missing in 3.4.
    package var header: ResponseHeader?
    /// For GET, all matching alarms. For ACTIVATE and DEACTIVATE, the alarm that was changed; empty if nothing changed.
    package var alarms: [AlarmMember] = []

    package init() {}

    package init(
        header: ResponseHeader? = nil,
        alarms: [AlarmMember] = []
    ) {
        self.header = header
        self.alarms = alarms
    }
}

extension AlarmResponse {
    package func measure(into size: inout WireSize) {
        size.optional(1, header)
        size.repeated(2, alarms)
    }

    package func write(to writer: inout WireWriter) {
        writer.repeated(2, alarms)
        writer.optional(1, header)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: try reader.merge(field, into: &header, in: owner)
            case 2: try reader.append(field, to: &alarms, in: owner)
            default: try reader.skip(field)
            }
        }
    }
}

/// An active alarm of one member. Its encoding is also the key in the database's bucket `alarm`.
package struct AlarmMember: WireMessage {
    /// The ID of the member.
    package var memberID: MemberID = .none
    /// The kind of alarm.
    package var alarm: AlarmType = .noAlarm

    package init() {}

    package init(
        memberID: MemberID = .none,
        alarm: AlarmType = .noAlarm
    ) {
        self.memberID = memberID
        self.alarm = alarm
    }
}

extension AlarmMember {
    package func measure(into size: inout WireSize) {
        size.field(1, memberID)
        size.field(2, alarm)
    }

    package func write(to writer: inout WireWriter) {
        writer.field(2, alarm)
        writer.field(1, memberID)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: memberID = try reader.number(field)
            case 2: alarm = try reader.number(field)
            default: try reader.skip(field)
            }
        }
    }
}

/// Since 3.5. Checks, starts or cancels a downgrade.
package struct DowngradeRequest: WireMessage {
    /// What to do. Undefined value: Unknown "etcdserver: unknown method".
    package var action: DowngradeRequest.DowngradeAction = .validate
    /// The target version, such as "3.4" or "3.4.0". It must be one minor version below the cluster version. Otherwise:
    /// InvalidArgument "etcdserver: invalid downgrade target version". Not a version: InvalidArgument "etcdserver:
    /// wrong downgrade target version format". Another downgrade is in progress: FailedPrecondition "etcdserver:
    /// cluster has a downgrade job in progress".
    package var version: String = ""

    package init() {}

    package init(
        action: DowngradeRequest.DowngradeAction = .validate,
        version: String = ""
    ) {
        self.action = action
        self.version = version
    }
}

extension DowngradeRequest {
    package func measure(into size: inout WireSize) {
        size.field(1, action)
        size.field(2, version)
    }

    package func write(to writer: inout WireWriter) {
        writer.field(2, version)
        writer.field(1, action)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: action = try reader.number(field)
            case 2: version = try reader.text(field)
            default: try reader.skip(field)
            }
        }
    }
}

extension DowngradeRequest {
    /// What to do.
    package enum DowngradeAction: WireEnum {
        /// Check whether the downgrade is possible.
        case validate
        /// Start the downgrade.
        case enable
        /// Cancel the downgrade.
        case cancel
        /// A number without a case of its own, which a newer etcd may send.
        case unrecognized(Int32)

        package static let named: [DowngradeAction] = [
            .validate,
            .enable,
            .cancel,
        ]

        @inlinable
        package init(rawValue: Int32) {
            switch rawValue {
            case 0: self = .validate
            case 1: self = .enable
            case 2: self = .cancel
            default: self = .unrecognized(rawValue)
            }
        }

        @inlinable package var rawValue: Int32 {
            switch self {
            case .validate: 0
            case .enable: 1
            case .cancel: 2
            case .unrecognized(let number): number
            }
        }
    }
}

/// Since 3.5. Confirms that the downgrade is possible, was started or was canceled.
package struct DowngradeResponse: WireMessage {
    /// See `ResponseHeader`.
    package var header: ResponseHeader?
    /// The current cluster version: "3.5.0" in 3.5, "3.6" in 3.6.
    package var version: String = ""

    package init() {}

    package init(
        header: ResponseHeader? = nil,
        version: String = ""
    ) {
        self.header = header
        self.version = version
    }
}

extension DowngradeResponse {
    package func measure(into size: inout WireSize) {
        size.optional(1, header)
        size.field(2, version)
    }

    package func write(to writer: inout WireWriter) {
        writer.field(2, version)
        writer.optional(1, header)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: try reader.merge(field, into: &header, in: owner)
            case 2: version = try reader.text(field)
            default: try reader.skip(field)
            }
        }
    }
}

/// Since 3.6. A log entry that older versions do not understand. Only for etcd's own tests.
package struct DowngradeVersionTestRequest: WireMessage {
    /// Any text.
    package var ver: String = ""

    package init() {}

    package init(
        ver: String = ""
    ) {
        self.ver = ver
    }
}

extension DowngradeVersionTestRequest {
    package func measure(into size: inout WireSize) {
        size.field(1, ver)
    }

    package func write(to writer: inout WireWriter) {
        writer.field(1, ver)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: ver = try reader.text(field)
            default: try reader.skip(field)
            }
        }
    }
}

/// Since 3.6. The state of a downgrade.
package struct DowngradeInfo: WireMessage {
    /// Whether a downgrade is in progress.
    package var enabled: Bool = false
    /// The target version, such as "3.5.0".
    package var targetVersion: String = ""

    package init() {}

    package init(
        enabled: Bool = false,
        targetVersion: String = ""
    ) {
        self.enabled = enabled
        self.targetVersion = targetVersion
    }
}

extension DowngradeInfo {
    package func measure(into size: inout WireSize) {
        size.field(1, enabled)
        size.field(2, targetVersion)
    }

    package func write(to writer: inout WireWriter) {
        writer.field(2, targetVersion)
        writer.field(1, enabled)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: enabled = try reader.number(field)
            case 2: targetVersion = try reader.text(field)
            default: try reader.skip(field)
            }
        }
    }
}

/// Asks for the state of this member.
package struct StatusRequest: WireMessage {
    package init() {}
}

extension StatusRequest {
    package func measure(into size: inout WireSize) {
    }

    package func write(to writer: inout WireWriter) {
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() { try reader.skip(field) }
    }
}

/// The state of this member.
package struct StatusResponse: WireMessage {
    /// See `ResponseHeader`.
    package var header: ResponseHeader?
    /// The version of the server program.
    package var version: String = ""
    /// The size of the database file in bytes, including free pages.
    package var dbSize: Int64 = 0
    /// The ID of the leader; 0 if there is no leader.
    package var leader: MemberID = .none
    /// The index of the last committed log entry.
    package var raftIndex: LogIndex = .zero
    /// The current Raft term.
    package var raftTerm: Term = .zero
    /// Since 3.4. The index of the last applied log entry.
    package var raftAppliedIndex: LogIndex = .zero
    /// Since 3.4. Current problems: "etcdserver: no leader", and active alarms such as "memberID:5 alarm:NOSPACE "
    /// (with the trailing space).
    package var errors: [String] = []
    /// Since 3.4. The size of the database in bytes without free pages: about the size of the file after `Defragment`.
    package var dbSizeInUse: Int64 = 0
    /// Since 3.4. Whether this member is a learner, which does not vote.
    package var isLearner: Bool = false
    /// Since 3.6. The version of the storage format, such as "3.6.0".
    package var storageVersion: String = ""
    /// Since 3.6. The space quota in bytes. When the database reaches it, the member raises the alarm NOSPACE.
    package var dbSizeQuota: Int64 = 0
    /// Since 3.6. The state of a downgrade. Always present since then.
    package var downgradeInfo: DowngradeInfo?

    package init() {}

    package init(
        header: ResponseHeader? = nil,
        version: String = "",
        dbSize: Int64 = 0,
        leader: MemberID = .none,
        raftIndex: LogIndex = .zero,
        raftTerm: Term = .zero,
        raftAppliedIndex: LogIndex = .zero,
        errors: [String] = [],
        dbSizeInUse: Int64 = 0,
        isLearner: Bool = false,
        storageVersion: String = "",
        dbSizeQuota: Int64 = 0,
        downgradeInfo: DowngradeInfo? = nil
    ) {
        self.header = header
        self.version = version
        self.dbSize = dbSize
        self.leader = leader
        self.raftIndex = raftIndex
        self.raftTerm = raftTerm
        self.raftAppliedIndex = raftAppliedIndex
        self.errors = errors
        self.dbSizeInUse = dbSizeInUse
        self.isLearner = isLearner
        self.storageVersion = storageVersion
        self.dbSizeQuota = dbSizeQuota
        self.downgradeInfo = downgradeInfo
    }
}

extension StatusResponse {
    package func measure(into size: inout WireSize) {
        size.optional(1, header)
        size.field(2, version)
        size.field(3, dbSize)
        size.field(4, leader)
        size.field(5, raftIndex)
        size.field(6, raftTerm)
        size.field(7, raftAppliedIndex)
        size.repeated(8, errors)
        size.field(9, dbSizeInUse)
        size.field(10, isLearner)
        size.field(11, storageVersion)
        size.field(12, dbSizeQuota)
        size.optional(13, downgradeInfo)
    }

    package func write(to writer: inout WireWriter) {
        writer.optional(13, downgradeInfo)
        writer.field(12, dbSizeQuota)
        writer.field(11, storageVersion)
        writer.field(10, isLearner)
        writer.field(9, dbSizeInUse)
        writer.repeated(8, errors)
        writer.field(7, raftAppliedIndex)
        writer.field(6, raftTerm)
        writer.field(5, raftIndex)
        writer.field(4, leader)
        writer.field(3, dbSize)
        writer.field(2, version)
        writer.optional(1, header)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: try reader.merge(field, into: &header, in: owner)
            case 2: version = try reader.text(field)
            case 3: dbSize = try reader.number(field)
            case 4: leader = try reader.number(field)
            case 5: raftIndex = try reader.number(field)
            case 6: raftTerm = try reader.number(field)
            case 7: raftAppliedIndex = try reader.number(field)
            case 8: try reader.append(field, to: &errors)
            case 9: dbSizeInUse = try reader.number(field)
            case 10: isLearner = try reader.number(field)
            case 11: storageVersion = try reader.text(field)
            case 12: dbSizeQuota = try reader.number(field)
            case 13: try reader.merge(field, into: &downgradeInfo, in: owner)
            default: try reader.skip(field)
            }
        }
    }
}

/// Asks this member to defragment its database.
package struct DefragmentRequest: WireMessage {
    package init() {}
}

extension DefragmentRequest {
    package func measure(into size: inout WireSize) {
    }

    package func write(to writer: inout WireWriter) {
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() { try reader.skip(field) }
    }
}

/// Confirms that the database was defragmented. etcd sends this message without a header.
package struct DefragmentResponse: WireMessage {
    /// Never set.
    package var header: ResponseHeader?

    package init() {}

    package init(
        header: ResponseHeader? = nil
    ) {
        self.header = header
    }
}

extension DefragmentResponse {
    package func measure(into size: inout WireSize) {
        size.optional(1, header)
    }

    package func write(to writer: inout WireWriter) {
        writer.optional(1, header)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: try reader.merge(field, into: &header, in: owner)
            default: try reader.skip(field)
            }
        }
    }
}

/// Asks for a hash of the whole database.
package struct HashRequest: WireMessage {
    package init() {}
}

extension HashRequest {
    package func measure(into size: inout WireSize) {
    }

    package func write(to writer: inout WireWriter) {
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() { try reader.skip(field) }
    }
}

/// A hash of the whole database.
package struct HashResponse: WireMessage {
    /// See `ResponseHeader`.
    package var header: ResponseHeader?
    /// CRC-32C of the names and contents of all buckets, without the applied index and its term, which may differ
    /// between members.
    package var hash: UInt32 = 0

    package init() {}

    package init(
        header: ResponseHeader? = nil,
        hash: UInt32 = 0
    ) {
        self.header = header
        self.hash = hash
    }
}

extension HashResponse {
    package func measure(into size: inout WireSize) {
        size.optional(1, header)
        size.field(2, hash)
    }

    package func write(to writer: inout WireWriter) {
        writer.field(2, hash)
        writer.optional(1, header)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: try reader.merge(field, into: &header, in: owner)
            case 2: hash = try reader.number(field)
            default: try reader.skip(field)
            }
        }
    }
}

/// Since 3.3. Asks for a hash of all keys.
package struct HashKVRequest: WireMessage {
    /// The highest revision to include. 0: the current one. A future or compacted revision is an error, as in
    /// `RangeRequest`.
    package var revision: Revision = .zero

    package init() {}

    package init(
        revision: Revision = .zero
    ) {
        self.revision = revision
    }
}

extension HashKVRequest {
    package func measure(into size: inout WireSize) {
        size.field(1, revision)
    }

    package func write(to writer: inout WireWriter) {
        writer.field(1, revision)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: revision = try reader.number(field)
            default: try reader.skip(field)
            }
        }
    }
}

/// Since 3.3. A hash of all keys.
package struct HashKVResponse: WireMessage {
    /// See `ResponseHeader`.
    package var header: ResponseHeader?
    /// CRC-32C of the bucket's name and all stored revisions in order, with their encoded bytes.
    package var hash: UInt32 = 0
    /// The last compacted revision when hashing started; -1 if the store was never compacted. Compare hashes only if
    /// this number is the same and some key exists at the hashed revision.
    package var compactRevision: Revision = .zero
    /// Since 3.6. The highest revision that was included.
    package var hashRevision: Revision = .zero

    package init() {}

    package init(
        header: ResponseHeader? = nil,
        hash: UInt32 = 0,
        compactRevision: Revision = .zero,
        hashRevision: Revision = .zero
    ) {
        self.header = header
        self.hash = hash
        self.compactRevision = compactRevision
        self.hashRevision = hashRevision
    }
}

extension HashKVResponse {
    package func measure(into size: inout WireSize) {
        size.optional(1, header)
        size.field(2, hash)
        size.field(3, compactRevision)
        size.field(4, hashRevision)
    }

    package func write(to writer: inout WireWriter) {
        writer.field(4, hashRevision)
        writer.field(3, compactRevision)
        writer.field(2, hash)
        writer.optional(1, header)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: try reader.merge(field, into: &header, in: owner)
            case 2: hash = try reader.number(field)
            case 3: compactRevision = try reader.number(field)
            case 4: hashRevision = try reader.number(field)
            default: try reader.skip(field)
            }
        }
    }
}

/// Since 3.3. Asks for a copy of this member's database file.
package struct SnapshotRequest: WireMessage {
    package init() {}
}

extension SnapshotRequest {
    package func measure(into size: inout WireSize) {
    }

    package func write(to writer: inout WireWriter) {
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() { try reader.skip(field) }
    }
}

/// Since 3.3. One part of the database file. After the last part, one more message contains the SHA-256 hash of the
/// whole file. If a client saves all parts in order, the file consists of the database and this hash of 32 bytes. Such
/// a file can be recognized by its size, which is 32 more than a multiple of 512.
package struct SnapshotResponse: WireViewable {
    /// Not set up to 3.6.
    package var header: ResponseHeader?
    /// The number of bytes of the database file that follow after this part, without the hash.
    package var remainingBytes: UInt64 = 0
    /// Up to 32768 bytes of the file, or the 32 bytes of the hash.
    package var blob: ByteSlice = ByteSlice()
    /// Since 3.6. The version of the storage format, such as "3.6.0".
    package var version: String = ""

    package init() {}

    package init(
        header: ResponseHeader? = nil,
        remainingBytes: UInt64 = 0,
        blob: ByteSlice = ByteSlice(),
        version: String = ""
    ) {
        self.header = header
        self.remainingBytes = remainingBytes
        self.blob = blob
        self.version = version
    }
}

extension SnapshotResponse {
    package func measure(into size: inout WireSize) {
        size.optional(1, header)
        size.field(2, remainingBytes)
        size.field(3, blob)
        size.field(4, version)
    }

    package func write(to writer: inout WireWriter) {
        writer.field(4, version)
        writer.field(3, blob)
        writer.field(2, remainingBytes)
        writer.optional(1, header)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: try reader.merge(field, into: &header, in: owner)
            case 2: remainingBytes = try reader.number(field)
            case 3: blob = try reader.bytes(field, in: owner)
            case 4: version = try reader.text(field)
            default: try reader.skip(field)
            }
        }
    }
}

extension SnapshotResponse {
    /// A `SnapshotResponse` read in place from a buffer. Valid until the buffer changes.
    package struct View: WireView {
        /// See `SnapshotResponse.header`.
        package private(set) var header: ResponseHeader.View?
        /// See `SnapshotResponse.remainingBytes`.
        package private(set) var remainingBytes: UInt64 = 0
        /// See `SnapshotResponse.blob`.
        package private(set) var blob: ByteView = ByteView()
        /// See `SnapshotResponse.version`.
        package private(set) var version: ByteView = ByteView()

        package init() {}

        package mutating func merge(from reader: inout WireReader) throws(WireError) {
            while let field = try reader.next() {
                switch field.number {
                case 1: try reader.merge(field, into: &header)
                case 2: remainingBytes = try reader.number(field)
                case 3: blob = try reader.view(field)
                case 4: version = try reader.view(field)
                default: try reader.skip(field)
                }
            }
        }
    }

    /// Copies each field of bytes to memory of its own.
    package init(copying view: View) {
        header = view.header.map { ResponseHeader(copying: $0) }
        remainingBytes = view.remainingBytes
        blob = ByteSlice(copying: view.blob)
        version = String(wire: view.version)
    }
}

/// Since 3.3. Selects the new leader.
package struct MoveLeaderRequest: WireMessage {
    /// The ID of a voting member. Unknown or a learner: FailedPrecondition "etcdserver: bad leader transferee". If it
    /// is the current leader, nothing happens.
    package var targetID: MemberID = .none

    package init() {}

    package init(
        targetID: MemberID = .none
    ) {
        self.targetID = targetID
    }
}

extension MoveLeaderRequest {
    package func measure(into size: inout WireSize) {
        size.field(1, targetID)
    }

    package func write(to writer: inout WireWriter) {
        writer.field(1, targetID)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: targetID = try reader.number(field)
            default: try reader.skip(field)
            }
        }
    }
}

/// Since 3.3. Confirms that leadership was transferred. etcd sends this message without a header.
package struct MoveLeaderResponse: WireMessage {
    /// Never set.
    package var header: ResponseHeader?

    package init() {}

    package init(
        header: ResponseHeader? = nil
    ) {
        self.header = header
    }
}

extension MoveLeaderResponse {
    package func measure(into size: inout WireSize) {
        size.optional(1, header)
    }

    package func write(to writer: inout WireWriter) {
        writer.optional(1, header)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: try reader.merge(field, into: &header, in: owner)
            default: try reader.skip(field)
            }
        }
    }
}
