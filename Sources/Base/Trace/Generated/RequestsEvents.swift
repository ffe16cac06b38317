// RequestsEvents.swift: the events of requests.proto as Swift.
//
// Made by MessageGenerator; change Protos/requests.proto instead, which also explains the events.

public import Identifiers

/// What a client request, or the command in a log entry, asks for.
@frozen
public enum TraceMethod: UInt8, TraceWord {
    /// Any other request, or an entry without a client request.
    case other
    /// Read keys.
    case range
    /// Write a key.
    case put
    /// Delete keys.
    case deleteRange
    /// Run a transaction.
    case txn
    /// Compact the history of keys.
    case compact
    /// List the members.
    case memberList
    /// Report the member's status.
    case status
    /// Compute a hash of the whole database.
    case hash
    /// Compute a hash of the keys.
    case hashKV
    /// Download the database.
    case snapshot
    /// List, raise or clear alarms.
    case alarm
    /// Open a stream of watches.
    case watch
    /// Return unused space of the database file to the file system.
    case defragment
    /// Transfer the leadership.
    case moveLeader
    /// Grant, revoke, renew or list leases.
    case lease
    /// Manage users and roles, or authenticate.
    case auth
    /// Change the membership.
    case memberChange
    /// Publish a member's name and client URLs.
    case memberAttributes
    /// Set the version that all members support.
    case clusterVersion
    /// Run a transaction that only reads, and so needs no log entry.
    case readOnlyTxn

    public static let names: [StaticString] = [
        "other",
        "range",
        "put",
        "deleteRange",
        "txn",
        "compact",
        "memberList",
        "status",
        "hash",
        "hashKV",
        "snapshot",
        "alarm",
        "watch",
        "defragment",
        "moveLeader",
        "lease",
        "auth",
        "memberChange",
        "memberAttributes",
        "clusterVersion",
        "readOnlyTxn",
    ]
}

/// A client or another member has connected.
package struct ConnectionOpened: EventPayload {
    package static var kind: EventKind { EventKind(200, "connection-opened") }
    /// The number of the connection in this epoch, counted from 1.
    package var connection: UInt64 = 0
    /// The remote address and port; empty in a simulation.
    package var peer: String = ""

    package init() {}
    package init(
        connection: UInt64,
        peer: String
    ) {
        self.connection = connection
        self.peer = peer
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("connection", &connection)
        visitor.field("peer", &peer)
    }
}

/// A connection has closed.
package struct ConnectionClosed: EventPayload {
    package static var kind: EventKind { EventKind(201, "connection-closed") }
    /// The number of the connection.
    package var connection: UInt64 = 0
    /// The reason, in words.
    package var why: String = ""

    package init() {}
    package init(
        connection: UInt64,
        why: String
    ) {
        self.connection = connection
        self.why = why
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("connection", &connection)
        visitor.field("why", &why)
    }
}

/// The event as readers return it, with keys of its own.
package typealias RequestReceived = RequestReceivedOf<TraceBytes>

/// A client request has arrived completely. The `seq` of this event identifies the request in all later events of the
/// same epoch.
@frozen
public struct RequestReceivedOf<Key: TraceKey>: FrequentEvent {
    @inlinable public static var kind: EventKind { EventKind(202, "request-received") }
    /// What it asks for.
    public var method: TraceMethod = .other
    /// The server's number for the call.
    public var call: UInt64 = 0
    /// The key, or the first key of the range. For a transaction, that of its first comparison or operation.
    public var key: Key = Key()
    /// The end of the range; empty for a single key.
    public var rangeEnd: Key = Key()
    /// The revision to read at; 0 for the newest. For a read-only transaction, the highest that any range asks for.
    public var revision: Revision = .zero
    /// Whether this member may answer a read from its own state, which may be stale.
    public var serializable: Bool = false
    /// The size of the request message.
    public var sizeBytes: Int = 0

    @inlinable public init() {}
    @inlinable public init(
        method: TraceMethod,
        call: UInt64,
        key: Key = Key(),
        rangeEnd: Key = Key(),
        revision: Revision = .zero,
        serializable: Bool = false,
        sizeBytes: Int
    ) {
        self.method = method
        self.call = call
        self.key = key
        self.rangeEnd = rangeEnd
        self.revision = revision
        self.serializable = serializable
        self.sizeBytes = sizeBytes
    }

    @inlinable @inline(__always)
    public mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("method", &method)
        visitor.field(hex: "call", &call)
        visitor.field("key", &key)
        visitor.field("range_end", &rangeEnd)
        visitor.field("revision", &revision)
        visitor.field("serializable", &serializable)
        visitor.field("size_bytes", &sizeBytes)
    }
}

/// A request fails. The client receives an error.
package struct RequestRejected: EventPayload {
    package static var kind: EventKind { EventKind(203, "request-rejected") }
    /// The request.
    package var request: EventSequence = .none
    /// The gRPC status code.
    package var code: UInt64 = 0
    /// The error message that the client receives.
    package var why: String = ""

    package init() {}
    package init(
        request: EventSequence,
        code: UInt64,
        why: String
    ) {
        self.request = request
        self.code = code
        self.why = why
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("request", &request)
        visitor.field("code", &code)
        visitor.field("why", &why)
    }
}

/// The client has cancelled its request. If it was proposed already, it may still be applied.
package struct RequestCancelled: EventPayload {
    package static var kind: EventKind { EventKind(204, "request-cancelled") }
    /// The request.
    package var request: EventSequence = .none

    package init() {}
    package init(
        request: EventSequence
    ) {
        self.request = request
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("request", &request)
    }
}

/// The member proposes a request: a leader has appended it to its log, a follower has forwarded it to the leader.
@frozen
public struct RequestProposed: FrequentEvent {
    @inlinable public static var kind: EventKind { EventKind(205, "request-proposed") }
    /// The request; 0 if the entry is the member's own, such as an alarm.
    public var request: EventSequence = .none
    /// The ID by which the member recognizes the entry when it is applied.
    public var id: UInt64 = 0
    /// The index of the entry; 0 on a follower, which does not know it yet.
    public var index: LogIndex = .zero
    /// The term of the entry.
    public var term: Term = .zero
    /// The size of the entry.
    public var sizeBytes: Int = 0

    @inlinable public init() {}
    @inlinable public init(
        request: EventSequence,
        id: UInt64,
        index: LogIndex,
        term: Term,
        sizeBytes: Int
    ) {
        self.request = request
        self.id = id
        self.index = index
        self.term = term
        self.sizeBytes = sizeBytes
    }

    @inlinable @inline(__always)
    public mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("request", &request)
        visitor.field(hex: "id", &id)
        visitor.field("index", &index)
        visitor.field("term", &term)
        visitor.field("size_bytes", &sizeBytes)
    }
}

/// The state machine has applied one entry. Every member does this, each at its own time.
@frozen
public struct EntryApplied: FrequentEvent {
    @inlinable public static var kind: EventKind { EventKind(206, "entry-applied") }
    /// The entry.
    public var index: LogIndex = .zero
    /// Its term.
    public var term: Term = .zero
    /// The ID of its request; 0 if it has none.
    public var id: UInt64 = 0
    /// What it asks for.
    public var method: TraceMethod = .other
    /// The revision of the store afterwards.
    public var revision: Revision = .zero
    /// The gRPC status code of the result; 0 for success.
    public var code: UInt64 = 0

    @inlinable public init() {}
    @inlinable public init(
        index: LogIndex,
        term: Term,
        id: UInt64,
        method: TraceMethod,
        revision: Revision,
        code: UInt64 = 0
    ) {
        self.index = index
        self.term = term
        self.id = id
        self.method = method
        self.revision = revision
        self.code = code
    }

    @inlinable @inline(__always)
    public mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("index", &index)
        visitor.field("term", &term)
        visitor.field(hex: "id", &id)
        visitor.field("method", &method)
        visitor.field("revision", &revision)
        visitor.field("code", &code)
    }
}

/// A linearizable read waits until the member knows the current commit index.
package struct ReadQueued: EventPayload {
    package static var kind: EventKind { EventKind(207, "read-queued") }
    /// The request.
    package var request: EventSequence = .none
    /// The batch of reads that it joins.
    package var batch: UInt64 = 0
    /// The last entry that this member has applied.
    package var applied: LogIndex = .zero

    package init() {}
    package init(
        request: EventSequence,
        batch: UInt64,
        applied: LogIndex
    ) {
        self.request = request
        self.batch = batch
        self.applied = applied
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("request", &request)
        visitor.field("batch", &batch)
        visitor.field("applied", &applied)
    }
}

/// The member asks for the current commit index on behalf of a batch of reads.
package struct ReadIndexRequested: EventPayload {
    package static var kind: EventKind { EventKind(208, "read-index-requested") }
    /// The batch.
    package var batch: UInt64 = 0
    /// The number of reads in it.
    package var reads: Int = 0

    package init() {}
    package init(
        batch: UInt64,
        reads: Int
    ) {
        self.batch = batch
        self.reads = reads
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("batch", &batch)
        visitor.field("reads", &reads)
    }
}

/// The member knows the commit index for a batch of reads. They can be served once it has applied that index. Batch 0
/// is a single read that did not have to wait, because its member is the only voter, leads, and has applied everything.
package struct ReadIndexKnown: EventPayload {
    package static var kind: EventKind { EventKind(209, "read-index-known") }
    /// The batch.
    package var batch: UInt64 = 0
    /// The commit index.
    package var index: LogIndex = .zero
    /// The last entry that this member has applied. If it is below `index`, the reads keep waiting.
    package var applied: LogIndex = .zero

    package init() {}
    package init(
        batch: UInt64,
        index: LogIndex,
        applied: LogIndex
    ) {
        self.batch = batch
        self.index = index
        self.applied = applied
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("batch", &batch)
        visitor.field("index", &index)
        visitor.field("applied", &applied)
    }
}

/// The response to a request is ready. It is sent together with the other responses of this turn of the event loop.
@frozen
public struct RequestCompleted: FrequentEvent {
    @inlinable public static var kind: EventKind { EventKind(210, "request-completed") }
    /// The request.
    public var request: EventSequence = .none
    /// The revision in the response header; 0 if there is none.
    public var revision: Revision = .zero
    /// The gRPC status code; 0 for success.
    public var code: UInt64 = 0
    /// The size of the response message.
    public var sizeBytes: Int = 0

    @inlinable public init() {}
    @inlinable public init(
        request: EventSequence,
        revision: Revision,
        code: UInt64,
        sizeBytes: Int
    ) {
        self.request = request
        self.revision = revision
        self.code = code
        self.sizeBytes = sizeBytes
    }

    @inlinable @inline(__always)
    public mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("request", &request)
        visitor.field("revision", &revision)
        visitor.field("code", &code)
        visitor.field("size_bytes", &sizeBytes)
    }
}

/// All responses of one turn of the event loop were written to their sockets.
package struct ResponsesSent: EventPayload {
    package static var kind: EventKind { EventKind(211, "responses-sent") }
    /// The number of responses and watch messages.
    package var responses: Int = 0
    /// Their size.
    package var sizeBytes: Int = 0

    package init() {}
    package init(
        responses: Int,
        sizeBytes: Int
    ) {
        self.responses = responses
        self.sizeBytes = sizeBytes
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("responses", &responses)
        visitor.field("size_bytes", &sizeBytes)
    }
}
