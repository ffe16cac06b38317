// WalProto.swift: the messages of wal.proto as Swift.
//
// Made by MessageGenerator; change Protos/wal.proto instead, which also explains the messages.

package import Bytes
package import Identifiers
package import Protobuf

/// What the data of a record contains. etcd declares this field as a plain number. Any other value means that the file
/// is damaged or was written by a later version.
package enum RecordType: WireEnum {
    /// Never written.
    case invalid
    /// A `Metadata` message. At the start of every file, the same in all files of a log.
    case metadata
    /// A `raftpb.Entry`. If an earlier record has the same index, this entry replaces that one and all entries after
    /// it.
    case entry
    /// A `raftpb.HardState`. The last one in the log is valid.
    case state
    /// The first record of a file, whose `crc` is the checksum at the end of the previous one. With data, a sync mark.
    case crc
    /// A `Snapshot` message: a snapshot file exists for this position, so reading may start there.
    case snapshot
    /// A number without a case of its own, which a newer etcd may send.
    case unrecognized(Int32)

    package static let named: [RecordType] = [
        .invalid,
        .metadata,
        .entry,
        .state,
        .crc,
        .snapshot,
    ]

    @inlinable
    package init(rawValue: Int32) {
        switch rawValue {
        case 0: self = .invalid
        case 1: self = .metadata
        case 2: self = .entry
        case 3: self = .state
        case 4: self = .crc
        case 5: self = .snapshot
        default: self = .unrecognized(rawValue)
        }
    }

    @inlinable package var rawValue: Int32 {
        switch self {
        case .invalid: 0
        case .metadata: 1
        case .entry: 2
        case .state: 3
        case .crc: 4
        case .snapshot: 5
        case .unrecognized(let number): number
        }
    }
}

/// One record of the log.
package struct Record: WireViewable {
    /// What `data` contains. (In Go this is an int64. The encoding of the values 0 to 5 is the same.)
    package var type: RecordType = .invalid
    /// CRC-32C of the data of all records so far, including those in earlier files. In a record without data, the
    /// checksum of the record before it.
    package var crc: UInt32 = 0
    /// The encoded message. Omitted in records of type `CRC`.
    package var data: ByteSlice = ByteSlice()

    package init() {}

    package init(
        type: RecordType = .invalid,
        crc: UInt32 = 0,
        data: ByteSlice = ByteSlice()
    ) {
        self.type = type
        self.crc = crc
        self.data = data
    }
}

extension Record {
    package func measure(into size: inout WireSize) {
        size.required(1, type)
        size.required(2, crc)
        size.field(3, data)
    }

    package func write(to writer: inout WireWriter) {
        writer.field(3, data)
        writer.required(2, crc)
        writer.required(1, type)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: type = try reader.number(field)
            case 2: crc = try reader.number(field)
            case 3: data = try reader.bytes(field, in: owner)
            default: try reader.skip(field)
            }
        }
    }
}

extension Record {
    /// A `Record` read in place from a buffer. Valid until the buffer changes.
    package struct View: WireView {
        /// See `Record.type`.
        package private(set) var type: RecordType = .invalid
        /// See `Record.crc`.
        package private(set) var crc: UInt32 = 0
        /// See `Record.data`.
        package private(set) var data: ByteView = ByteView()

        package init() {}

        package mutating func merge(from reader: inout WireReader) throws(WireError) {
            while let field = try reader.next() {
                switch field.number {
                case 1: type = try reader.number(field)
                case 2: crc = try reader.number(field)
                case 3: data = try reader.view(field)
                default: try reader.skip(field)
                }
            }
        }
    }

    /// Copies each field of bytes to memory of its own.
    package init(copying view: View) {
        type = view.type
        crc = view.crc
        data = ByteSlice(copying: view.data)
    }
}

/// Identifies the owner of a log. A member does not start with the log of another member or cluster.
package struct Metadata: WireMessage {
    /// The ID of the member.
    package var nodeID: MemberID = .none
    /// The ID of its cluster.
    package var clusterID: ClusterID = .none

    package init() {}

    package init(
        nodeID: MemberID = .none,
        clusterID: ClusterID = .none
    ) {
        self.nodeID = nodeID
        self.clusterID = clusterID
    }
}

extension Metadata {
    package func measure(into size: inout WireSize) {
        size.required(1, nodeID)
        size.required(2, clusterID)
    }

    package func write(to writer: inout WireWriter) {
        writer.required(2, clusterID)
        writer.required(1, nodeID)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: nodeID = try reader.number(field)
            case 2: clusterID = try reader.number(field)
            default: try reader.skip(field)
            }
        }
    }
}

/// Records that a snapshot exists for a position in the log. A member starts from a snapshot file only if the log has a
/// matching record. Every new log starts with a record for index 0, so that it can be read without any snapshot file.
package struct SnapshotRecord: WireMessage {
    /// The last entry that the snapshot includes.
    package var index: LogIndex = .zero
    /// The term of entry `index`.
    package var term: Term = .zero
    /// Since 3.5. The configuration after entry `index`. Omitted for index 0 and in logs written by 3.4. For any other
    /// index, 3.5 does not write a record without it.
    package var confState: ConfState?

    package init() {}

    package init(
        index: LogIndex = .zero,
        term: Term = .zero,
        confState: ConfState? = nil
    ) {
        self.index = index
        self.term = term
        self.confState = confState
    }
}

extension SnapshotRecord {
    package func measure(into size: inout WireSize) {
        size.required(1, index)
        size.required(2, term)
        size.optional(3, confState)
    }

    package func write(to writer: inout WireWriter) {
        writer.optional(3, confState)
        writer.required(2, term)
        writer.required(1, index)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: index = try reader.number(field)
            case 2: term = try reader.number(field)
            case 3: try reader.merge(field, into: &confState, in: owner)
            default: try reader.skip(field)
            }
        }
    }
}
