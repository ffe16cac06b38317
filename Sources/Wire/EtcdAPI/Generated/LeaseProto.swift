// LeaseProto.swift: the messages of lease.proto as Swift.
//
// Made by MessageGenerator; change Protos/lease.proto instead, which also explains the messages.

package import Bytes
package import Identifiers
package import Protobuf

/// Describes the lease to create.
package struct LeaseGrantRequest: WireMessage {
    /// The time to live in seconds. Too low values are increased to the minimum. Too high: OutOfRange "etcdserver: too
    /// large lease TTL".
    package var ttl: Int64 = 0
    /// The ID for the new lease. 0: the server chooses one. If the ID is in use: FailedPrecondition "etcdserver: lease
    /// already exists".
    package var id: LeaseID = .none

    package init() {}

    package init(
        ttl: Int64 = 0,
        id: LeaseID = .none
    ) {
        self.ttl = ttl
        self.id = id
    }
}

extension LeaseGrantRequest {
    package func measure(into size: inout WireSize) {
        size.field(1, ttl)
        size.field(2, id)
    }

    package func write(to writer: inout WireWriter) {
        writer.field(2, id)
        writer.field(1, ttl)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: ttl = try reader.number(field)
            case 2: id = try reader.number(field)
            default: try reader.skip(field)
            }
        }
    }
}

/// The new lease.
package struct LeaseGrantResponse: WireMessage {
    /// Creating a lease does not change the store's revision.
    package var header: ResponseHeader?
    /// The ID of the lease.
    package var id: LeaseID = .none
    /// The time to live in seconds. It may be longer than requested.
    package var ttl: Int64 = 0
    /// Never set. Errors are returned as gRPC status.
    package var error: String = ""

    package init() {}

    package init(
        header: ResponseHeader? = nil,
        id: LeaseID = .none,
        ttl: Int64 = 0,
        error: String = ""
    ) {
        self.header = header
        self.id = id
        self.ttl = ttl
        self.error = error
    }
}

extension LeaseGrantResponse {
    package func measure(into size: inout WireSize) {
        size.optional(1, header)
        size.field(2, id)
        size.field(3, ttl)
        size.field(4, error)
    }

    package func write(to writer: inout WireWriter) {
        writer.field(4, error)
        writer.field(3, ttl)
        writer.field(2, id)
        writer.optional(1, header)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: try reader.merge(field, into: &header, in: owner)
            case 2: id = try reader.number(field)
            case 3: ttl = try reader.number(field)
            case 4: error = try reader.text(field)
            default: try reader.skip(field)
            }
        }
    }
}

/// Selects the lease to revoke.
package struct LeaseRevokeRequest: WireMessage {
    /// The ID of the lease. If it does not exist: NotFound "etcdserver: requested lease not found".
    package var id: LeaseID = .none

    package init() {}

    package init(
        id: LeaseID = .none
    ) {
        self.id = id
    }
}

extension LeaseRevokeRequest {
    package func measure(into size: inout WireSize) {
        size.field(1, id)
    }

    package func write(to writer: inout WireWriter) {
        writer.field(1, id)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: id = try reader.number(field)
            default: try reader.skip(field)
            }
        }
    }
}

/// Confirms that the lease and its keys were deleted.
package struct LeaseRevokeResponse: WireMessage {
    /// `revision` is a new revision if the lease had keys, otherwise the current one.
    package var header: ResponseHeader?

    package init() {}

    package init(
        header: ResponseHeader? = nil
    ) {
        self.header = header
    }
}

extension LeaseRevokeResponse {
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

/// Since 3.4. The remaining time of a lease. With the feature gate `LeaseCheckpoint`, the leader writes
/// it to the log every five minutes, so that a new leader does not have to restart the full TTL.
package struct LeaseCheckpoint: WireMessage {
    /// The ID of the lease.
    package var id: LeaseID = .none
    /// The remaining time in seconds. 0 deletes the checkpoint, which happens when the lease is renewed.
    package var remainingTTL: Int64 = 0

    package init() {}

    package init(
        id: LeaseID = .none,
        remainingTTL: Int64 = 0
    ) {
        self.id = id
        self.remainingTTL = remainingTTL
    }
}

extension LeaseCheckpoint {
    package func measure(into size: inout WireSize) {
        size.field(1, id)
        size.field(2, remainingTTL)
    }

    package func write(to writer: inout WireWriter) {
        writer.field(2, remainingTTL)
        writer.field(1, id)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: id = try reader.number(field)
            case 2: remainingTTL = try reader.number(field)
            default: try reader.skip(field)
            }
        }
    }
}

/// Since 3.4. Used only in the log. Clients cannot send it.
package struct LeaseCheckpointRequest: WireMessage {
    /// Up to 1000 checkpoints.
    package var checkpoints: [LeaseCheckpoint] = []

    package init() {}

    package init(
        checkpoints: [LeaseCheckpoint] = []
    ) {
        self.checkpoints = checkpoints
    }
}

extension LeaseCheckpointRequest {
    package func measure(into size: inout WireSize) {
        size.repeated(1, checkpoints)
    }

    package func write(to writer: inout WireWriter) {
        writer.repeated(1, checkpoints)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: try reader.append(field, to: &checkpoints, in: owner)
            default: try reader.skip(field)
            }
        }
    }
}

/// Since 3.4. The result of applying a checkpoint. It is not sent to clients.
package struct LeaseCheckpointResponse: WireMessage {
    /// See `ResponseHeader`.
    package var header: ResponseHeader?

    package init() {}

    package init(
        header: ResponseHeader? = nil
    ) {
        self.header = header
    }
}

extension LeaseCheckpointResponse {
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

/// Renews a lease.
package struct LeaseKeepAliveRequest: WireMessage {
    /// The ID of the lease.
    package var id: LeaseID = .none

    package init() {}

    package init(
        id: LeaseID = .none
    ) {
        self.id = id
    }
}

extension LeaseKeepAliveRequest {
    package func measure(into size: inout WireSize) {
        size.field(1, id)
    }

    package func write(to writer: inout WireWriter) {
        writer.field(1, id)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: id = try reader.number(field)
            default: try reader.skip(field)
            }
        }
    }
}

/// The result of a renewal.
package struct LeaseKeepAliveResponse: WireMessage {
    /// The state before the renewal.
    package var header: ResponseHeader?
    /// The ID of the lease.
    package var id: LeaseID = .none
    /// The time in seconds until the lease expires. 0 means that the lease does not exist. The stream stays open, so
    /// that other leases can be renewed.
    package var ttl: Int64 = 0

    package init() {}

    package init(
        header: ResponseHeader? = nil,
        id: LeaseID = .none,
        ttl: Int64 = 0
    ) {
        self.header = header
        self.id = id
        self.ttl = ttl
    }
}

extension LeaseKeepAliveResponse {
    package func measure(into size: inout WireSize) {
        size.optional(1, header)
        size.field(2, id)
        size.field(3, ttl)
    }

    package func write(to writer: inout WireWriter) {
        writer.field(3, ttl)
        writer.field(2, id)
        writer.optional(1, header)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: try reader.merge(field, into: &header, in: owner)
            case 2: id = try reader.number(field)
            case 3: ttl = try reader.number(field)
            default: try reader.skip(field)
            }
        }
    }
}

/// Since 3.1. Asks for the remaining time of a lease.
package struct LeaseTimeToLiveRequest: WireMessage {
    /// The ID of the lease.
    package var id: LeaseID = .none
    /// Whether to return the keys that are attached to the lease.
    package var keys: Bool = false

    package init() {}

    package init(
        id: LeaseID = .none,
        keys: Bool = false
    ) {
        self.id = id
        self.keys = keys
    }
}

extension LeaseTimeToLiveRequest {
    package func measure(into size: inout WireSize) {
        size.field(1, id)
        size.field(2, keys)
    }

    package func write(to writer: inout WireWriter) {
        writer.field(2, keys)
        writer.field(1, id)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: id = try reader.number(field)
            case 2: keys = try reader.number(field)
            default: try reader.skip(field)
            }
        }
    }
}

/// Since 3.1. The state of a lease.
package struct LeaseTimeToLiveResponse: WireViewable {
    /// See `ResponseHeader`.
    package var header: ResponseHeader?
    /// The ID of the lease.
    package var id: LeaseID = .none
    /// The remaining time in seconds, rounded down. -1 means that the lease does not exist; that is not an error.
    package var ttl: Int64 = 0
    /// The TTL in seconds that the lease was granted.
    package var grantedTTL: Int64 = 0
    /// The attached keys, in no particular order, if the request asked for them.
    package var keys: [ByteSlice] = []

    package init() {}

    package init(
        header: ResponseHeader? = nil,
        id: LeaseID = .none,
        ttl: Int64 = 0,
        grantedTTL: Int64 = 0,
        keys: [ByteSlice] = []
    ) {
        self.header = header
        self.id = id
        self.ttl = ttl
        self.grantedTTL = grantedTTL
        self.keys = keys
    }
}

extension LeaseTimeToLiveResponse {
    package func measure(into size: inout WireSize) {
        size.optional(1, header)
        size.field(2, id)
        size.field(3, ttl)
        size.field(4, grantedTTL)
        size.repeated(5, keys)
    }

    package func write(to writer: inout WireWriter) {
        writer.repeated(5, keys)
        writer.field(4, grantedTTL)
        writer.field(3, ttl)
        writer.field(2, id)
        writer.optional(1, header)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: try reader.merge(field, into: &header, in: owner)
            case 2: id = try reader.number(field)
            case 3: ttl = try reader.number(field)
            case 4: grantedTTL = try reader.number(field)
            case 5: try reader.append(field, to: &keys, in: owner)
            default: try reader.skip(field)
            }
        }
    }
}

extension LeaseTimeToLiveResponse {
    /// A `LeaseTimeToLiveResponse` read in place from a buffer. Valid until the buffer changes.
    package struct View: WireView {
        /// See `LeaseTimeToLiveResponse.header`.
        package private(set) var header: ResponseHeader.View?
        /// See `LeaseTimeToLiveResponse.id`.
        package private(set) var id: LeaseID = .none
        /// See `LeaseTimeToLiveResponse.ttl`.
        package private(set) var ttl: Int64 = 0
        /// See `LeaseTimeToLiveResponse.grantedTTL`.
        package private(set) var grantedTTL: Int64 = 0
        /// See `LeaseTimeToLiveResponse.keys`.
        package private(set) var keys: RepeatedBytes = RepeatedBytes()

        package init() {}

        package mutating func merge(from reader: inout WireReader) throws(WireError) {
            while let field = try reader.next() {
                switch field.number {
                case 1: try reader.merge(field, into: &header)
                case 2: id = try reader.number(field)
                case 3: ttl = try reader.number(field)
                case 4: grantedTTL = try reader.number(field)
                case 5: try reader.append(field, to: &keys)
                default: try reader.skip(field)
                }
            }
        }
    }

    /// Copies each field of bytes to memory of its own.
    package init(copying view: View) {
        header = view.header.map { ResponseHeader(copying: $0) }
        id = view.id
        ttl = view.ttl
        grantedTTL = view.grantedTTL
        keys = view.keys.map { ByteSlice(copying: $0) }
    }
}

/// Since 3.3. Asks for all leases.
package struct LeaseLeasesRequest: WireMessage {
    package init() {}
}

extension LeaseLeasesRequest {
    package func measure(into size: inout WireSize) {
    }

    package func write(to writer: inout WireWriter) {
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() { try reader.skip(field) }
    }
}

/// Since 3.3. One lease in the list. To get its remaining time, call `LeaseTimeToLive`.
package struct LeaseStatus: WireMessage {
    /// The ID of the lease.
    package var id: LeaseID = .none

    package init() {}

    package init(
        id: LeaseID = .none
    ) {
        self.id = id
    }
}

extension LeaseStatus {
    package func measure(into size: inout WireSize) {
        size.field(1, id)
    }

    package func write(to writer: inout WireWriter) {
        writer.field(1, id)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: id = try reader.number(field)
            default: try reader.skip(field)
            }
        }
    }
}

/// Since 3.3. All leases.
package struct LeaseLeasesResponse: WireMessage {
    /// See `ResponseHeader`.
    package var header: ResponseHeader?
    /// The leases. The leader sorts them by expiry time, earliest first.
    package var leases: [LeaseStatus] = []

    package init() {}

    package init(
        header: ResponseHeader? = nil,
        leases: [LeaseStatus] = []
    ) {
        self.header = header
        self.leases = leases
    }
}

extension LeaseLeasesResponse {
    package func measure(into size: inout WireSize) {
        size.optional(1, header)
        size.repeated(2, leases)
    }

    package func write(to writer: inout WireWriter) {
        writer.repeated(2, leases)
        writer.optional(1, header)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: try reader.merge(field, into: &header, in: owner)
            case 2: try reader.append(field, to: &leases, in: owner)
            default: try reader.skip(field)
            }
        }
    }
}
