// LockProto.swift: the messages of lock.proto as Swift.
//
// Made by MessageGenerator; change Protos/lock.proto instead, which also explains the messages.

package import Bytes
package import Identifiers
package import Protobuf

/// Describes the lock to acquire.
package struct LockRequest: WireMessage {
    /// The name of the lock. Any bytes.
    package var name: ByteSlice = ByteSlice()
    /// The ID of the client's lease. When it expires, the lock is released. 0: the server creates a lease of 60
    /// seconds. It is not renewed, so the lock is released after 60 seconds.
    package var lease: LeaseID = .none

    package init() {}

    package init(
        name: ByteSlice = ByteSlice(),
        lease: LeaseID = .none
    ) {
        self.name = name
        self.lease = lease
    }
}

extension LockRequest {
    package func measure(into size: inout WireSize) {
        size.field(1, name)
        size.field(2, lease)
    }

    package func write(to writer: inout WireWriter) {
        writer.field(2, lease)
        writer.field(1, name)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: name = try reader.bytes(field, in: owner)
            case 2: lease = try reader.number(field)
            default: try reader.skip(field)
            }
        }
    }
}

/// Confirms that the client owns the lock.
package struct LockResponse: WireMessage {
    /// See `ResponseHeader`.
    package var header: ResponseHeader?
    /// The key that represents the ownership. The client owns the lock until this key is deleted.
    package var key: ByteSlice = ByteSlice()

    package init() {}

    package init(
        header: ResponseHeader? = nil,
        key: ByteSlice = ByteSlice()
    ) {
        self.header = header
        self.key = key
    }
}

extension LockResponse {
    package func measure(into size: inout WireSize) {
        size.optional(1, header)
        size.field(2, key)
    }

    package func write(to writer: inout WireWriter) {
        writer.field(2, key)
        writer.optional(1, header)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: try reader.merge(field, into: &header, in: owner)
            case 2: key = try reader.bytes(field, in: owner)
            default: try reader.skip(field)
            }
        }
    }
}

/// Selects the lock to release.
package struct UnlockRequest: WireMessage {
    /// The key from the `LockResponse`. If it does not exist, nothing happens. If it is empty: Unknown "etcdserver: key
    /// is not provided".
    package var key: ByteSlice = ByteSlice()

    package init() {}

    package init(
        key: ByteSlice = ByteSlice()
    ) {
        self.key = key
    }
}

extension UnlockRequest {
    package func measure(into size: inout WireSize) {
        size.field(1, key)
    }

    package func write(to writer: inout WireWriter) {
        writer.field(1, key)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: key = try reader.bytes(field, in: owner)
            default: try reader.skip(field)
            }
        }
    }
}

/// Confirms that the lock was released.
package struct UnlockResponse: WireMessage {
    /// See `ResponseHeader`.
    package var header: ResponseHeader?

    package init() {}

    package init(
        header: ResponseHeader? = nil
    ) {
        self.header = header
    }
}

extension UnlockResponse {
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
