// Command.swift: encoding and decoding the command in a log entry.
//
// To Raft, a command is just bytes. They hold a protobuf message, but protobuf doesn't record a message's type, so we
// have to work it out. A log written by etcd 3.4 or later can contain:
//
//     (no data)                     the no-op that a leader appends at the start of its term
//     22 0a 0a 04 .. a2 06 ..       an InternalRaftRequest, etcd's envelope for commands
//     08 .. 12 03 50 55 54 1a ..    a bare V2Request from the v2 API, which etcd 3.4 and 3.5 still use to store
//                                   member names and the cluster version
//     (entry type ConfChange)       a membership change
//
// An InternalRaftRequest has a field for each kind of command, plus a header in field 100. Here's the second example in
// more detail, a put that sets "k000" to "v0":
//
//     22 0a                  0a 04 6b303030 12 02 7630     a2 06          09 08 <number>
//     |                      |                             |              |
//     field 4 (put),         body: the PutRequest          field 100      9 bytes: the request number
//     10 bytes                                                            (and the user and the auth revision)
//
// `init` only locates these parts, without copying them. `StateMachine.apply` decodes the body later.
//
// Members may run different decoders, and one that can't read an entry stops for good. So we accept whatever a version
// of etcd can log, but only propose what they all read the same way (Protobuf/WireOptions.swift).
//
// COST       A put takes one allocation to encode and none to decode.
// IN ETCD    api/etcdserverpb/raft_internal.pb.go: InternalRaftRequest.
// READ NEXT  Rules.swift

package import Auth
package import Bytes
package import EtcdAPI
package import Identifiers
package import Protobuf
package import RaftMessages
package import Trace

/// The command in one log entry. It holds views (borrowed bytes) into the entry's data, so it must not outlive it.
package struct Command {
    /// The kinds of command. Except for the first two and the last two, the raw values are field numbers in
    /// `InternalRaftRequest`.
    package enum Kind: UInt32, CaseIterable, Sendable {
        /// The no-op entry that starts a leader's term.
        case nothing = 0
        /// A `ConfChange` that adds, removes, updates or promotes one member.
        case memberChange
        /// A bare `V2Request`.
        case v2
        case range, put, deleteRange, txn, compaction
        case leaseGrant, leaseRevoke, alarm, leaseCheckpoint
        case authEnable = 1000
        case authDisable = 1011
        case authenticate, authStatus
        case authUserAdd = 1100
        case authUserDelete, authUserGet, authUserChangePassword, authUserGrantRole, authUserRevokeRole, authUserList
        case authRoleList
        case authRoleAdd = 1200
        case authRoleDelete, authRoleGet, authRoleGrantPermission, authRoleRevokePermission
        /// This kind and the next two were added in etcd 3.5. They set the cluster version, a member's name and client
        /// URLs, and the target version of a downgrade.
        case clusterVersionSet = 1300
        case clusterMemberAttrSet, downgradeInfoSet
        /// A membership change that can affect several members at once. etcd never proposes one.
        case confChangeV2 = 0xFFFF_FFFE
        /// A command from a newer version of etcd.
        case unrecognized
    }

    package let index: LogIndex
    package let term: Term
    /// Determines which type of message `body` holds.
    package private(set) var kind = Kind.nothing
    /// The encoded request.
    package private(set) var body = ByteView()
    /// The request number (etcd's request ID), which the proposing member uses to find the waiting client.
    package private(set) var number: UInt64 = 0
    /// The user who sent the request. Empty while auth is disabled.
    package private(set) var user = ByteView()
    /// The auth revision at which the user was authenticated. It goes up with every change to users and roles.
    package private(set) var authRevision: UInt64 = 0

    /// Decodes everything except the body. Throws if the entry is malformed.
    package init(_ entry: borrowing Entry) throws(StopReason) {
        index = entry.index
        term = entry.term
        do throws(WireError) {
            switch entry.type {
            case .normal: if !entry.data.isEmpty { try read(entry.data) }
            case .confChange:
                kind = .memberChange
                body = entry.data.view
                number = try ConfChange(decoding: entry.data).id
            case .confChangeV2, .unrecognized: kind = .confChangeV2
            }
        } catch { throw undecodable(error) }
    }

    /// Decodes a normal entry, which holds either an InternalRaftRequest or a V2Request.
    private mutating func read(_ data: ByteSlice) throws(WireError) {
        // Assume it's an InternalRaftRequest. Any field other than the ID and the header is the command itself, and its
        // field number tells us the kind.
        do throws(WireError) {
            var reader = WireReader(data.view, levels: WireReader.storedDepthLimit)
            while let field = try reader.next() {
                switch field.number {
                // Before 3.0, etcd stored the request number here rather than in the header.
                case 1: number = try reader.bits(field)
                case 100: try readHeader(try reader.nested(field))
                default:
                    kind = Kind(rawValue: field.number) ?? .unrecognized
                    body = try reader.view(field)
                }
            }
        } catch {
            // That failed, so try it as a V2Request. We can't confuse the two: every V2Request has an integer in field
            // 5, where an InternalRaftRequest has a message, so a V2Request always ends up here.
            guard let request = try? V2Request(decoding: data) else { throw error }
            kind = .v2
            body = data.view
            number = request.id
        }
    }

    private mutating func readHeader(_ reader: WireReader) throws(WireError) {
        var reader = reader
        while let field = try reader.next() {
            switch field.number {
            case 1: number = try reader.bits(field)
            case 2: user = try reader.view(field)
            case 3: authRevision = try reader.bits(field)
            default: try reader.skip(field)
            }
        }
    }

    /// Decodes the body without copying. The result points into the entry's data.
    func view<Request: WireView>(_: Request.Type) throws(StopReason) -> Request {
        do throws(WireError) {
            return try Request(decoding: body, levels: WireReader.storedDepthLimit, options: .skipsWrongWireTypes)
        } catch { throw undecodable(error) }
    }

    /// Decodes the body into a message that owns its data and can outlive the entry.
    package func request<Request: WireMessage>(_: Request.Type) throws(StopReason) -> Request {
        do throws(WireError) {
            return try Request(decoding: body, levels: WireReader.storedDepthLimit, options: .skipsWrongWireTypes)
        } catch { throw undecodable(error) }
    }

    private func undecodable(_ error: WireError) -> StopReason {
        StopReason(
            "entry \(index) of the log cannot be decoded: \(error). This member stops, because skipping the entry would make "
                + "its data differ from the others'")
    }
}

extension Command.Kind {
    /// The command's name in traces.
    package var traced: TraceMethod {
        switch self {
        case .range: .range
        case .put: .put
        case .deleteRange: .deleteRange
        case .txn: .txn
        case .compaction: .compact
        case .alarm: .alarm
        case .memberChange: .memberChange
        case .v2, .clusterMemberAttrSet, .clusterVersionSet, .downgradeInfoSet: .memberAttributes
        case .leaseGrant, .leaseRevoke, .leaseCheckpoint: .lease
        case .nothing, .confChangeV2, .unrecognized: .other
        case .authEnable, .authDisable, .authenticate, .authStatus, .authUserAdd, .authUserDelete, .authUserGet,
            .authUserChangePassword, .authUserGrantRole, .authUserRevokeRole, .authUserList, .authRoleList,
            .authRoleAdd, .authRoleDelete, .authRoleGet, .authRoleGrantPermission, .authRoleRevokePermission:
            .auth
        }
    }
}

// MARK: - Encoding

extension Command {
    /// Encodes a put as entry data. This is a fast path for `data`: nearly every entry is a put, so we copy the fields
    /// straight from the network buffer. It can't record a user.
    package static func put(_ put: PutRequest.View, number: UInt64) -> ByteSlice {
        PutCommand(put: put, number: number).encoded()
    }

    /// Encodes a transaction as entry data. It must have passed `requiresPlainEncoding`, or come from our own encoder.
    package static func txn(_ checked: ByteView, number: UInt64, from caller: Caller = Caller()) -> ByteSlice {
        // Copy the client's bytes as they are, after a tag and a length. Decoding and re-encoding them, as `data` does,
        // would take a tenth of a second for a hundred thousand operations.
        var data = ByteBuffer(capacity: checked.count + 64)
        data.append(varint: UInt64(Kind.txn.rawValue) << 3 | 2)
        data.append(varint: UInt64(checked.count))
        data.append(checked)
        let header = RequestHeader(id: number, username: String(wire: caller.name), authRevision: caller.revision)

        // Concatenating two protobuf messages merges their fields, so we can append one that has only the header.
        InternalRaftRequest(header: header).encode(into: &data)
        return data.slice()
    }

    /// Encodes a client's request as entry data, or throws if it's malformed or has a string that isn't UTF-8. If auth
    /// is enabled, the header records the user and the auth revision, so that every member can check permissions.
    package static func data(
        _ kind: Kind, _ request: ByteView, number: UInt64, from caller: Caller = Caller()
    ) throws(WireError) -> ByteSlice {
        // Prefix the request with a tag and a length, which makes it an InternalRaftRequest with one field. The tag
        // combines the field number with wire type 2 (length-delimited).
        let tag = UInt64(kind.rawValue) << 3 | 2
        let count = UInt64(request.count)
        let wrapped = ByteSlice(backward: varintSize(tag) + varintSize(count) + request.count) { bytes in
            bytes.prepend(request)
            bytes.prepend(varint: count)
            bytes.prepend(varint: tag)
        }

        // Decode it, add the header and re-encode it the way etcd would. Protobuf allows many encodings of the same
        // request: fields can be reordered or duplicated, and varints can be padded. Normalizing leaves nothing for
        // decoders to disagree about, and makes the size limit mean the same whichever member proposes the entry.
        var command = try InternalRaftRequest(
            decoding: wrapped, levels: WireReader.storedDepthLimit, options: .requiresUTF8)
        command.header = RequestHeader(
            id: number, username: String(wire: caller.name), authRevision: caller.revision)
        return command.encoded()
    }
}

/// An `InternalRaftRequest` that holds a put.
private struct PutCommand: WireEncodable {
    /// A `RequestHeader` without a user.
    struct Header: WireEncodable {
        let number: UInt64

        func measure(into size: inout WireSize) { size.field(1, number) }
        func write(to writer: inout WireWriter) { writer.field(1, number) }
    }

    let put: PutRequest.View
    let number: UInt64

    func measure(into size: inout WireSize) {
        size.required(4, put)
        size.required(100, Header(number: number))
    }

    func write(to writer: inout WireWriter) {
        // The writer fills its buffer from back to front, so the last field goes first.
        writer.required(100, Header(number: number))
        writer.required(4, put)
    }
}
