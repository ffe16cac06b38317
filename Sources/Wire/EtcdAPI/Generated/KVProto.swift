// KVProto.swift: the messages of kv.proto as Swift.
//
// Made by MessageGenerator; change Protos/kv.proto instead, which also explains the messages.

package import Bytes
package import Identifiers
package import Protobuf

/// Selects the keys to read.
package struct RangeRequest: WireViewable {
    /// The first key. If empty: InvalidArgument "etcdserver: key is not provided".
    package var key: ByteSlice = ByteSlice()
    /// The end of the range, exclusive. Default: only `key`. See RANGES in kv.proto.
    package var rangeEnd: ByteSlice = ByteSlice()
    /// The maximum number of keys to return. 0 or negative: no limit. Does not affect `count`.
    package var limit: Int64 = 0
    /// The revision to read at. 0 or negative: the current one (a negative number is an error in a transaction that
    /// writes). Higher than the current revision: OutOfRange "etcdserver: mvcc: required revision is a future
    /// revision". Lower than the last compacted revision: OutOfRange "etcdserver: mvcc: required revision has been
    /// compacted".
    package var revision: Revision = .zero
    /// How to sort the result. Sorting happens after filtering and before `limit` is applied. Undefined value:
    /// InvalidArgument "etcdserver: invalid sort option" since 3.6; not sorted in 3.5.
    package var sortOrder: RangeRequest.SortOrder = .unordered
    /// The field to sort by. Undefined value: InvalidArgument "etcdserver: invalid sort option", as in 3.6. (A real 3.5
    /// server crashes.)
    package var sortTarget: RangeRequest.SortTarget = .key
    /// false: a linearizable read. The member first asks the leader for the commit index and waits until it has applied
    /// the log up to there. true: reads this member's own data immediately. That is faster and works without a quorum
    /// and on a learner, but the data may be stale.
    package var serializable: Bool = false
    /// Returns keys without their values. Sorting by VALUE still works.
    package var keysOnly: Bool = false
    /// Returns only `count`, without any keys. `limit` is ignored, and `more` is false.
    package var countOnly: Bool = false
    /// Since 3.1. Omits keys that were last changed before this revision. 0: no filter. With any of these four filters,
    /// the server reads the whole range even if `limit` is small.
    package var minModRevision: Revision = .zero
    /// Since 3.1. Omits keys that were last changed after this revision. 0: no filter.
    package var maxModRevision: Revision = .zero
    /// Since 3.1. Omits keys that were created before this revision. 0: no filter.
    package var minCreateRevision: Revision = .zero
    /// Since 3.1. Omits keys that were created after this revision. 0: no filter.
    package var maxCreateRevision: Revision = .zero

    package init() {}

    package init(
        key: ByteSlice = ByteSlice(),
        rangeEnd: ByteSlice = ByteSlice(),
        limit: Int64 = 0,
        revision: Revision = .zero,
        sortOrder: RangeRequest.SortOrder = .unordered,
        sortTarget: RangeRequest.SortTarget = .key,
        serializable: Bool = false,
        keysOnly: Bool = false,
        countOnly: Bool = false,
        minModRevision: Revision = .zero,
        maxModRevision: Revision = .zero,
        minCreateRevision: Revision = .zero,
        maxCreateRevision: Revision = .zero
    ) {
        self.key = key
        self.rangeEnd = rangeEnd
        self.limit = limit
        self.revision = revision
        self.sortOrder = sortOrder
        self.sortTarget = sortTarget
        self.serializable = serializable
        self.keysOnly = keysOnly
        self.countOnly = countOnly
        self.minModRevision = minModRevision
        self.maxModRevision = maxModRevision
        self.minCreateRevision = minCreateRevision
        self.maxCreateRevision = maxCreateRevision
    }
}

extension RangeRequest {
    package func measure(into size: inout WireSize) {
        size.field(1, key)
        size.field(2, rangeEnd)
        size.field(3, limit)
        size.field(4, revision)
        size.field(5, sortOrder)
        size.field(6, sortTarget)
        size.field(7, serializable)
        size.field(8, keysOnly)
        size.field(9, countOnly)
        size.field(10, minModRevision)
        size.field(11, maxModRevision)
        size.field(12, minCreateRevision)
        size.field(13, maxCreateRevision)
    }

    package func write(to writer: inout WireWriter) {
        writer.field(13, maxCreateRevision)
        writer.field(12, minCreateRevision)
        writer.field(11, maxModRevision)
        writer.field(10, minModRevision)
        writer.field(9, countOnly)
        writer.field(8, keysOnly)
        writer.field(7, serializable)
        writer.field(6, sortTarget)
        writer.field(5, sortOrder)
        writer.field(4, revision)
        writer.field(3, limit)
        writer.field(2, rangeEnd)
        writer.field(1, key)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: key = try reader.bytes(field, in: owner)
            case 2: rangeEnd = try reader.bytes(field, in: owner)
            case 3: limit = try reader.number(field)
            case 4: revision = try reader.number(field)
            case 5: sortOrder = try reader.number(field)
            case 6: sortTarget = try reader.number(field)
            case 7: serializable = try reader.number(field)
            case 8: keysOnly = try reader.number(field)
            case 9: countOnly = try reader.number(field)
            case 10: minModRevision = try reader.number(field)
            case 11: maxModRevision = try reader.number(field)
            case 12: minCreateRevision = try reader.number(field)
            case 13: maxCreateRevision = try reader.number(field)
            default: try reader.skip(field)
            }
        }
    }
}

extension RangeRequest {
    /// A `RangeRequest` read in place from a buffer. Valid until the buffer changes.
    package struct View: WireView {
        /// See `RangeRequest.key`.
        package private(set) var key: ByteView = ByteView()
        /// See `RangeRequest.rangeEnd`.
        package private(set) var rangeEnd: ByteView = ByteView()
        /// See `RangeRequest.limit`.
        package private(set) var limit: Int64 = 0
        /// See `RangeRequest.revision`.
        package private(set) var revision: Revision = .zero
        /// See `RangeRequest.sortOrder`.
        package private(set) var sortOrder: RangeRequest.SortOrder = .unordered
        /// See `RangeRequest.sortTarget`.
        package private(set) var sortTarget: RangeRequest.SortTarget = .key
        /// See `RangeRequest.serializable`.
        package private(set) var serializable: Bool = false
        /// See `RangeRequest.keysOnly`.
        package private(set) var keysOnly: Bool = false
        /// See `RangeRequest.countOnly`.
        package private(set) var countOnly: Bool = false
        /// See `RangeRequest.minModRevision`.
        package private(set) var minModRevision: Revision = .zero
        /// See `RangeRequest.maxModRevision`.
        package private(set) var maxModRevision: Revision = .zero
        /// See `RangeRequest.minCreateRevision`.
        package private(set) var minCreateRevision: Revision = .zero
        /// See `RangeRequest.maxCreateRevision`.
        package private(set) var maxCreateRevision: Revision = .zero

        package init() {}

        package mutating func merge(from reader: inout WireReader) throws(WireError) {
            while let field = try reader.next() {
                switch field.number {
                case 1: key = try reader.view(field)
                case 2: rangeEnd = try reader.view(field)
                case 3: limit = try reader.number(field)
                case 4: revision = try reader.number(field)
                case 5: sortOrder = try reader.number(field)
                case 6: sortTarget = try reader.number(field)
                case 7: serializable = try reader.number(field)
                case 8: keysOnly = try reader.number(field)
                case 9: countOnly = try reader.number(field)
                case 10: minModRevision = try reader.number(field)
                case 11: maxModRevision = try reader.number(field)
                case 12: minCreateRevision = try reader.number(field)
                case 13: maxCreateRevision = try reader.number(field)
                default: try reader.skip(field)
                }
            }
        }
    }

    /// Copies each field of bytes to memory of its own.
    package init(copying view: View) {
        key = ByteSlice(copying: view.key)
        rangeEnd = ByteSlice(copying: view.rangeEnd)
        limit = view.limit
        revision = view.revision
        sortOrder = view.sortOrder
        sortTarget = view.sortTarget
        serializable = view.serializable
        keysOnly = view.keysOnly
        countOnly = view.countOnly
        minModRevision = view.minModRevision
        maxModRevision = view.maxModRevision
        minCreateRevision = view.minCreateRevision
        maxCreateRevision = view.maxCreateRevision
    }
}

extension RangeRequest {
    /// The direction of sorting.
    package enum SortOrder: WireEnum {
        /// Ascending by key. If `sort_target` is not KEY, the same as ASCEND.
        case unordered
        /// Lowest value first.
        case ascend
        /// Highest value first.
        case descend
        /// A number without a case of its own, which a newer etcd may send.
        case unrecognized(Int32)

        package static let named: [SortOrder] = [
            .unordered,
            .ascend,
            .descend,
        ]

        @inlinable
        package init(rawValue: Int32) {
            switch rawValue {
            case 0: self = .unordered
            case 1: self = .ascend
            case 2: self = .descend
            default: self = .unrecognized(rawValue)
            }
        }

        @inlinable package var rawValue: Int32 {
            switch self {
            case .unordered: 0
            case .ascend: 1
            case .descend: 2
            case .unrecognized(let number): number
            }
        }
    }
}

extension RangeRequest {
    /// The field to sort by. The order of keys with equal values is not specified.
    package enum SortTarget: WireEnum {
        /// The key.
        case key
        /// The number of changes since the key was created.
        case version
        /// The revision in which the key was created.
        case create
        /// The revision in which the key was last changed.
        case mod
        /// The value, compared byte by byte.
        case value
        /// A number without a case of its own, which a newer etcd may send.
        case unrecognized(Int32)

        package static let named: [SortTarget] = [
            .key,
            .version,
            .create,
            .mod,
            .value,
        ]

        @inlinable
        package init(rawValue: Int32) {
            switch rawValue {
            case 0: self = .key
            case 1: self = .version
            case 2: self = .create
            case 3: self = .mod
            case 4: self = .value
            default: self = .unrecognized(rawValue)
            }
        }

        @inlinable package var rawValue: Int32 {
            switch self {
            case .key: 0
            case .version: 1
            case .create: 2
            case .mod: 3
            case .value: 4
            case .unrecognized(let number): number
            }
        }
    }
}

/// The keys that were found.
package struct RangeResponse: WireViewable {
    /// `revision` is the current revision of the store, even if the request asked for an older one. To receive all
    /// later changes, start a watch at `revision` + 1.
    package var header: ResponseHeader?
    /// The keys with their values, in ascending order of key unless the request asked for another order. Empty with
    /// `count_only`.
    package var kvs: [KeyValue] = []
    /// Whether `limit` cut off the result. To read the next keys, repeat the request with `key` set to the last
    /// returned key plus a zero byte, and `revision` set to the revision in this header.
    package var more: Bool = false
    /// The number of keys in the range at the requested revision, before filters and `limit` are applied.
    package var count: Int64 = 0

    package init() {}

    package init(
        header: ResponseHeader? = nil,
        kvs: [KeyValue] = [],
        more: Bool = false,
        count: Int64 = 0
    ) {
        self.header = header
        self.kvs = kvs
        self.more = more
        self.count = count
    }
}

extension RangeResponse {
    package func measure(into size: inout WireSize) {
        size.optional(1, header)
        size.repeated(2, kvs)
        size.field(3, more)
        size.field(4, count)
    }

    package func write(to writer: inout WireWriter) {
        writer.field(4, count)
        writer.field(3, more)
        writer.repeated(2, kvs)
        writer.optional(1, header)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: try reader.merge(field, into: &header, in: owner)
            case 2: try reader.append(field, to: &kvs, in: owner)
            case 3: more = try reader.number(field)
            case 4: count = try reader.number(field)
            default: try reader.skip(field)
            }
        }
    }
}

extension RangeResponse {
    /// A `RangeResponse` read in place from a buffer. Valid until the buffer changes.
    package struct View: WireView {
        /// See `RangeResponse.header`.
        package private(set) var header: ResponseHeader.View?
        /// See `RangeResponse.kvs`.
        package private(set) var kvs: RepeatedView<KeyValue.View> = RepeatedView()
        /// See `RangeResponse.more`.
        package private(set) var more: Bool = false
        /// See `RangeResponse.count`.
        package private(set) var count: Int64 = 0

        package init() {}

        package mutating func merge(from reader: inout WireReader) throws(WireError) {
            while let field = try reader.next() {
                switch field.number {
                case 1: try reader.merge(field, into: &header)
                case 2: try reader.append(field, to: &kvs)
                case 3: more = try reader.number(field)
                case 4: count = try reader.number(field)
                default: try reader.skip(field)
                }
            }
        }
    }

    /// Copies each field of bytes to memory of its own.
    package init(copying view: View) {
        header = view.header.map { ResponseHeader(copying: $0) }
        kvs = view.kvs.map { KeyValue(copying: $0) }
        more = view.more
        count = view.count
    }
}

/// Since 3.7. One part of the response to `RangeStream`.
package struct RangeStreamResponse: WireMessage {
    /// The next keys of the result. `header`, `more` and `count` are set only in the last message.
    package var rangeResponse: RangeResponse?

    package init() {}

    package init(
        rangeResponse: RangeResponse? = nil
    ) {
        self.rangeResponse = rangeResponse
    }
}

extension RangeStreamResponse {
    package func measure(into size: inout WireSize) {
        size.optional(1, rangeResponse)
    }

    package func write(to writer: inout WireWriter) {
        writer.optional(1, rangeResponse)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: try reader.merge(field, into: &rangeResponse, in: owner)
            default: try reader.skip(field)
            }
        }
    }
}

/// The key to write and its new value.
package struct PutRequest: WireViewable {
    /// The key. If empty: InvalidArgument "etcdserver: key is not provided".
    package var key: ByteSlice = ByteSlice()
    /// The value. It may be empty; a key with an empty value still exists.
    package var value: ByteSlice = ByteSlice()
    /// The lease to attach the key to. A key has at most one lease, so this replaces the previous one; 0 detaches the
    /// key. If there is no such lease: NotFound "etcdserver: requested lease not found".
    package var lease: LeaseID = .none
    /// Since 3.1. Returns the previous value of the key. With auth enabled, needs READ permission too.
    package var prevKV: Bool = false
    /// Since 3.2. Keeps the current value, for example to change only the lease. The key still gets a new revision and
    /// version. If `value` is set too: InvalidArgument "etcdserver: value is provided". If the key does not exist:
    /// InvalidArgument "etcdserver: key not found".
    package var ignoreValue: Bool = false
    /// Since 3.2. Keeps the current lease. If `lease` is set too: InvalidArgument "etcdserver: lease is provided". If
    /// the key does not exist: InvalidArgument "etcdserver: key not found".
    package var ignoreLease: Bool = false

    package init() {}

    package init(
        key: ByteSlice = ByteSlice(),
        value: ByteSlice = ByteSlice(),
        lease: LeaseID = .none,
        prevKV: Bool = false,
        ignoreValue: Bool = false,
        ignoreLease: Bool = false
    ) {
        self.key = key
        self.value = value
        self.lease = lease
        self.prevKV = prevKV
        self.ignoreValue = ignoreValue
        self.ignoreLease = ignoreLease
    }
}

extension PutRequest {
    package func measure(into size: inout WireSize) {
        size.field(1, key)
        size.field(2, value)
        size.field(3, lease)
        size.field(4, prevKV)
        size.field(5, ignoreValue)
        size.field(6, ignoreLease)
    }

    package func write(to writer: inout WireWriter) {
        writer.field(6, ignoreLease)
        writer.field(5, ignoreValue)
        writer.field(4, prevKV)
        writer.field(3, lease)
        writer.field(2, value)
        writer.field(1, key)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: key = try reader.bytes(field, in: owner)
            case 2: value = try reader.bytes(field, in: owner)
            case 3: lease = try reader.number(field)
            case 4: prevKV = try reader.number(field)
            case 5: ignoreValue = try reader.number(field)
            case 6: ignoreLease = try reader.number(field)
            default: try reader.skip(field)
            }
        }
    }
}

extension PutRequest {
    /// A `PutRequest` read in place from a buffer. Valid until the buffer changes.
    package struct View: WireView {
        /// See `PutRequest.key`.
        package private(set) var key: ByteView = ByteView()
        /// See `PutRequest.value`.
        package private(set) var value: ByteView = ByteView()
        /// See `PutRequest.lease`.
        package private(set) var lease: LeaseID = .none
        /// See `PutRequest.prevKV`.
        package private(set) var prevKV: Bool = false
        /// See `PutRequest.ignoreValue`.
        package private(set) var ignoreValue: Bool = false
        /// See `PutRequest.ignoreLease`.
        package private(set) var ignoreLease: Bool = false

        package init() {}

        package mutating func merge(from reader: inout WireReader) throws(WireError) {
            while let field = try reader.next() {
                switch field.number {
                case 1: key = try reader.view(field)
                case 2: value = try reader.view(field)
                case 3: lease = try reader.number(field)
                case 4: prevKV = try reader.number(field)
                case 5: ignoreValue = try reader.number(field)
                case 6: ignoreLease = try reader.number(field)
                default: try reader.skip(field)
                }
            }
        }
    }

    /// Copies each field of bytes to memory of its own.
    package init(copying view: View) {
        key = ByteSlice(copying: view.key)
        value = ByteSlice(copying: view.value)
        lease = view.lease
        prevKV = view.prevKV
        ignoreValue = view.ignoreValue
        ignoreLease = view.ignoreLease
    }
}

extension PutRequest.View: WireEncodable {
    package func measure(into size: inout WireSize) {
        size.field(1, key)
        size.field(2, value)
        size.field(3, lease)
        size.field(4, prevKV)
        size.field(5, ignoreValue)
        size.field(6, ignoreLease)
    }

    package func write(to writer: inout WireWriter) {
        writer.field(6, ignoreLease)
        writer.field(5, ignoreValue)
        writer.field(4, prevKV)
        writer.field(3, lease)
        writer.field(2, value)
        writer.field(1, key)
    }
}

/// Confirms that the key was written.
package struct PutResponse: WireViewable {
    /// `revision` is the `mod_revision` of the written key.
    package var header: ResponseHeader?
    /// Since 3.1. The key before this change. Present only if it existed and the request set `prev_kv`.
    package var prevKV: KeyValue?

    package init() {}

    package init(
        header: ResponseHeader? = nil,
        prevKV: KeyValue? = nil
    ) {
        self.header = header
        self.prevKV = prevKV
    }
}

extension PutResponse {
    package func measure(into size: inout WireSize) {
        size.optional(1, header)
        size.optional(2, prevKV)
    }

    package func write(to writer: inout WireWriter) {
        writer.optional(2, prevKV)
        writer.optional(1, header)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: try reader.merge(field, into: &header, in: owner)
            case 2: try reader.merge(field, into: &prevKV, in: owner)
            default: try reader.skip(field)
            }
        }
    }
}

extension PutResponse {
    /// A `PutResponse` read in place from a buffer. Valid until the buffer changes.
    package struct View: WireView {
        /// See `PutResponse.header`.
        package private(set) var header: ResponseHeader.View?
        /// See `PutResponse.prevKV`.
        package private(set) var prevKV: KeyValue.View?

        package init() {}

        package mutating func merge(from reader: inout WireReader) throws(WireError) {
            while let field = try reader.next() {
                switch field.number {
                case 1: try reader.merge(field, into: &header)
                case 2: try reader.merge(field, into: &prevKV)
                default: try reader.skip(field)
                }
            }
        }
    }

    /// Copies each field of bytes to memory of its own.
    package init(copying view: View) {
        header = view.header.map { ResponseHeader(copying: $0) }
        prevKV = view.prevKV.map { KeyValue(copying: $0) }
    }
}

/// Selects the keys to delete.
package struct DeleteRangeRequest: WireViewable {
    /// The first key. If empty: InvalidArgument "etcdserver: key is not provided".
    package var key: ByteSlice = ByteSlice()
    /// The end of the range, exclusive. Default: only `key`. See RANGES in kv.proto.
    package var rangeEnd: ByteSlice = ByteSlice()
    /// Since 3.1. Returns the deleted keys with their values. With auth enabled, needs READ permission too.
    package var prevKV: Bool = false

    package init() {}

    package init(
        key: ByteSlice = ByteSlice(),
        rangeEnd: ByteSlice = ByteSlice(),
        prevKV: Bool = false
    ) {
        self.key = key
        self.rangeEnd = rangeEnd
        self.prevKV = prevKV
    }
}

extension DeleteRangeRequest {
    package func measure(into size: inout WireSize) {
        size.field(1, key)
        size.field(2, rangeEnd)
        size.field(3, prevKV)
    }

    package func write(to writer: inout WireWriter) {
        writer.field(3, prevKV)
        writer.field(2, rangeEnd)
        writer.field(1, key)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: key = try reader.bytes(field, in: owner)
            case 2: rangeEnd = try reader.bytes(field, in: owner)
            case 3: prevKV = try reader.number(field)
            default: try reader.skip(field)
            }
        }
    }
}

extension DeleteRangeRequest {
    /// A `DeleteRangeRequest` read in place from a buffer. Valid until the buffer changes.
    package struct View: WireView {
        /// See `DeleteRangeRequest.key`.
        package private(set) var key: ByteView = ByteView()
        /// See `DeleteRangeRequest.rangeEnd`.
        package private(set) var rangeEnd: ByteView = ByteView()
        /// See `DeleteRangeRequest.prevKV`.
        package private(set) var prevKV: Bool = false

        package init() {}

        package mutating func merge(from reader: inout WireReader) throws(WireError) {
            while let field = try reader.next() {
                switch field.number {
                case 1: key = try reader.view(field)
                case 2: rangeEnd = try reader.view(field)
                case 3: prevKV = try reader.number(field)
                default: try reader.skip(field)
                }
            }
        }
    }

    /// Copies each field of bytes to memory of its own.
    package init(copying view: View) {
        key = ByteSlice(copying: view.key)
        rangeEnd = ByteSlice(copying: view.rangeEnd)
        prevKV = view.prevKV
    }
}

/// The result of a deletion.
package struct DeleteRangeResponse: WireViewable {
    /// `revision` is a new revision if keys were deleted, otherwise the current one.
    package var header: ResponseHeader?
    /// The number of deleted keys. 0 is not an error.
    package var deleted: Int64 = 0
    /// Since 3.1. The deleted keys with their values, in key order, if the request asked for them.
    package var prevKVs: [KeyValue] = []

    package init() {}

    package init(
        header: ResponseHeader? = nil,
        deleted: Int64 = 0,
        prevKVs: [KeyValue] = []
    ) {
        self.header = header
        self.deleted = deleted
        self.prevKVs = prevKVs
    }
}

extension DeleteRangeResponse {
    package func measure(into size: inout WireSize) {
        size.optional(1, header)
        size.field(2, deleted)
        size.repeated(3, prevKVs)
    }

    package func write(to writer: inout WireWriter) {
        writer.repeated(3, prevKVs)
        writer.field(2, deleted)
        writer.optional(1, header)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: try reader.merge(field, into: &header, in: owner)
            case 2: deleted = try reader.number(field)
            case 3: try reader.append(field, to: &prevKVs, in: owner)
            default: try reader.skip(field)
            }
        }
    }
}

extension DeleteRangeResponse {
    /// A `DeleteRangeResponse` read in place from a buffer. Valid until the buffer changes.
    package struct View: WireView {
        /// See `DeleteRangeResponse.header`.
        package private(set) var header: ResponseHeader.View?
        /// See `DeleteRangeResponse.deleted`.
        package private(set) var deleted: Int64 = 0
        /// See `DeleteRangeResponse.prevKVs`.
        package private(set) var prevKVs: RepeatedView<KeyValue.View> = RepeatedView()

        package init() {}

        package mutating func merge(from reader: inout WireReader) throws(WireError) {
            while let field = try reader.next() {
                switch field.number {
                case 1: try reader.merge(field, into: &header)
                case 2: deleted = try reader.number(field)
                case 3: try reader.append(field, to: &prevKVs)
                default: try reader.skip(field)
                }
            }
        }
    }

    /// Copies each field of bytes to memory of its own.
    package init(copying view: View) {
        header = view.header.map { ResponseHeader(copying: $0) }
        deleted = view.deleted
        prevKVs = view.prevKVs.map { KeyValue(copying: $0) }
    }
}

/// One operation of a transaction. If no field is set: InvalidArgument "etcdserver: key not found", the same misleading
/// message as etcd's.
package struct RequestOp: WireViewable {
    /// Set exactly one.
    package enum Request: Hashable, Sendable {
        /// Reads keys. The result includes the changes made by earlier operations of the same transaction.
        case requestRange(RangeRequest)
        /// Writes a key.
        case requestPut(PutRequest)
        /// Deletes keys.
        case requestDeleteRange(DeleteRangeRequest)
        /// Since 3.3. Runs a nested transaction with its own conditions.
        case requestTxn(TxnRequest)
    }

    /// Set exactly one.
    package var request: Request?

    package init() {}

    package init(
        request: Request? = nil
    ) {
        self.request = request
    }
}

extension RequestOp {
    package func measure(into size: inout WireSize) {
        switch request {
        case .requestRange(let value): size.required(1, value)
        case .requestPut(let value): size.required(2, value)
        case .requestDeleteRange(let value): size.required(3, value)
        case .requestTxn(let value): size.required(4, value)
        case nil: break
        }
    }

    package func write(to writer: inout WireWriter) {
        switch request {
        case .requestTxn(let value): writer.required(4, value)
        case .requestDeleteRange(let value): writer.required(3, value)
        case .requestPut(let value): writer.required(2, value)
        case .requestRange(let value): writer.required(1, value)
        case nil: break
        }
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: request = .requestRange(try reader.message(field, in: owner))
            case 2: request = .requestPut(try reader.message(field, in: owner))
            case 3: request = .requestDeleteRange(try reader.message(field, in: owner))
            case 4: request = .requestTxn(try reader.message(field, in: owner))
            default: try reader.skip(field)
            }
        }
    }
}

extension RequestOp {
    /// A `RequestOp` read in place from a buffer. Valid until the buffer changes.
    package struct View: WireView {
        /// See `RequestOp.Request`.
        package enum Request: Sendable {
            /// See `RequestOp.Request.requestRange`.
            case requestRange(RangeRequest.View)
            /// See `RequestOp.Request.requestPut`.
            case requestPut(PutRequest.View)
            /// See `RequestOp.Request.requestDeleteRange`.
            case requestDeleteRange(DeleteRangeRequest.View)
            /// See `RequestOp.Request.requestTxn`.
            case requestTxn(TxnRequest.View)
        }

        /// See `RequestOp.request`.
        package private(set) var request: Request?

        package init() {}

        package mutating func merge(from reader: inout WireReader) throws(WireError) {
            while let field = try reader.next() {
                switch field.number {
                case 1: request = .requestRange(try reader.viewed(field))
                case 2: request = .requestPut(try reader.viewed(field))
                case 3: request = .requestDeleteRange(try reader.viewed(field))
                case 4: request = .requestTxn(try reader.viewed(field))
                default: try reader.skip(field)
                }
            }
        }
    }

    /// Copies each field of bytes to memory of its own.
    package init(copying view: View) {
        switch view.request {
        case .requestRange(let value): request = .requestRange(RangeRequest(copying: value))
        case .requestPut(let value): request = .requestPut(PutRequest(copying: value))
        case .requestDeleteRange(let value): request = .requestDeleteRange(DeleteRangeRequest(copying: value))
        case .requestTxn(let value): request = .requestTxn(TxnRequest(copying: value))
        case nil: break
        }
    }
}

/// The result of one operation of a transaction.
package struct ResponseOp: WireViewable {
    /// Has the same kind as the operation. Its header contains only `revision`: the old revision before the first
    /// change of the transaction, and the new one from then on. The header of a nested transaction is empty.
    package enum Response: Hashable, Sendable {
        /// The result of a read.
        case responseRange(RangeResponse)
        /// The result of a write.
        case responsePut(PutResponse)
        /// The result of a deletion.
        case responseDeleteRange(DeleteRangeResponse)
        /// Since 3.3. The result of a nested transaction.
        case responseTxn(TxnResponse)
    }

    /// Has the same kind as the operation. Its header contains only `revision`: the old revision before the first
    /// change of the transaction, and the new one from then on. The header of a nested transaction is empty.
    package var response: Response?

    package init() {}

    package init(
        response: Response? = nil
    ) {
        self.response = response
    }
}

extension ResponseOp {
    package func measure(into size: inout WireSize) {
        switch response {
        case .responseRange(let value): size.required(1, value)
        case .responsePut(let value): size.required(2, value)
        case .responseDeleteRange(let value): size.required(3, value)
        case .responseTxn(let value): size.required(4, value)
        case nil: break
        }
    }

    package func write(to writer: inout WireWriter) {
        switch response {
        case .responseTxn(let value): writer.required(4, value)
        case .responseDeleteRange(let value): writer.required(3, value)
        case .responsePut(let value): writer.required(2, value)
        case .responseRange(let value): writer.required(1, value)
        case nil: break
        }
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: response = .responseRange(try reader.message(field, in: owner))
            case 2: response = .responsePut(try reader.message(field, in: owner))
            case 3: response = .responseDeleteRange(try reader.message(field, in: owner))
            case 4: response = .responseTxn(try reader.message(field, in: owner))
            default: try reader.skip(field)
            }
        }
    }
}

extension ResponseOp {
    /// A `ResponseOp` read in place from a buffer. Valid until the buffer changes.
    package struct View: WireView {
        /// See `ResponseOp.Response`.
        package enum Response: Sendable {
            /// See `ResponseOp.Response.responseRange`.
            case responseRange(RangeResponse.View)
            /// See `ResponseOp.Response.responsePut`.
            case responsePut(PutResponse.View)
            /// See `ResponseOp.Response.responseDeleteRange`.
            case responseDeleteRange(DeleteRangeResponse.View)
            /// See `ResponseOp.Response.responseTxn`.
            case responseTxn(TxnResponse.View)
        }

        /// See `ResponseOp.response`.
        package private(set) var response: Response?

        package init() {}

        package mutating func merge(from reader: inout WireReader) throws(WireError) {
            while let field = try reader.next() {
                switch field.number {
                case 1: response = .responseRange(try reader.viewed(field))
                case 2: response = .responsePut(try reader.viewed(field))
                case 3: response = .responseDeleteRange(try reader.viewed(field))
                case 4: response = .responseTxn(try reader.viewed(field))
                default: try reader.skip(field)
                }
            }
        }
    }

    /// Copies each field of bytes to memory of its own.
    package init(copying view: View) {
        switch view.response {
        case .responseRange(let value): response = .responseRange(RangeResponse(copying: value))
        case .responsePut(let value): response = .responsePut(PutResponse(copying: value))
        case .responseDeleteRange(let value): response = .responseDeleteRange(DeleteRangeResponse(copying: value))
        case .responseTxn(let value): response = .responseTxn(TxnResponse(copying: value))
        case nil: break
        }
    }
}

/// A condition on one key, or since 3.3 on every key in a range.
///
/// For a key that does not exist, the version, both revisions and the lease count as 0. A condition on its VALUE is
/// always false, even with NOT_EQUAL. To check that a key does not exist, use target CREATE, result EQUAL and
/// create_revision 0.
package struct Compare: WireViewable {
    /// The value to compare with. Set the field that belongs to `target`. Default: 0, or an empty value.
    package enum TargetUnion: Hashable, Sendable {
        /// For target VERSION.
        case version(Int64)
        /// For target CREATE.
        case createRevision(Revision)
        /// For target MOD.
        case modRevision(Revision)
        /// For target VALUE.
        case value(ByteSlice)
        /// Since 3.3. For target LEASE.
        case lease(LeaseID)
    }

    /// The comparison. With an undefined value, the condition is true.
    package var result: Compare.CompareResult = .equal
    /// The field to compare. With an undefined value, both sides count as equal.
    package var target: Compare.CompareTarget = .version
    /// The key, or the first key of a range. If empty: InvalidArgument "etcdserver: key is not provided".
    package var key: ByteSlice = ByteSlice()
    /// The value to compare with. Set the field that belongs to `target`. Default: 0, or an empty value.
    package var targetUnion: TargetUnion?
    /// Since 3.3. The end of the range, exclusive; see RANGES in kv.proto. The condition must be true for every key in
    /// the range. If the range contains no keys, it is evaluated for one key that does not exist.
    package var rangeEnd: ByteSlice = ByteSlice()

    package init() {}

    package init(
        result: Compare.CompareResult = .equal,
        target: Compare.CompareTarget = .version,
        key: ByteSlice = ByteSlice(),
        targetUnion: TargetUnion? = nil,
        rangeEnd: ByteSlice = ByteSlice()
    ) {
        self.result = result
        self.target = target
        self.key = key
        self.targetUnion = targetUnion
        self.rangeEnd = rangeEnd
    }
}

extension Compare {
    package func measure(into size: inout WireSize) {
        size.field(1, result)
        size.field(2, target)
        size.field(3, key)
        switch targetUnion {
        case .version(let value): size.required(4, value)
        case .createRevision(let value): size.required(5, value)
        case .modRevision(let value): size.required(6, value)
        case .value(let value): size.required(7, value)
        case .lease(let value): size.required(8, value)
        case nil: break
        }
        size.field(64, rangeEnd)
    }

    package func write(to writer: inout WireWriter) {
        writer.field(64, rangeEnd)
        switch targetUnion {
        case .lease(let value): writer.required(8, value)
        case .value(let value): writer.required(7, value)
        case .modRevision(let value): writer.required(6, value)
        case .createRevision(let value): writer.required(5, value)
        case .version(let value): writer.required(4, value)
        case nil: break
        }
        writer.field(3, key)
        writer.field(2, target)
        writer.field(1, result)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: result = try reader.number(field)
            case 2: target = try reader.number(field)
            case 3: key = try reader.bytes(field, in: owner)
            case 4: targetUnion = .version(try reader.number(field))
            case 5: targetUnion = .createRevision(try reader.number(field))
            case 6: targetUnion = .modRevision(try reader.number(field))
            case 7: targetUnion = .value(try reader.bytes(field, in: owner))
            case 8: targetUnion = .lease(try reader.number(field))
            case 64: rangeEnd = try reader.bytes(field, in: owner)
            default: try reader.skip(field)
            }
        }
    }
}

extension Compare {
    /// A `Compare` read in place from a buffer. Valid until the buffer changes.
    package struct View: WireView {
        /// See `Compare.TargetUnion`.
        package enum TargetUnion: Sendable {
            /// See `Compare.TargetUnion.version`.
            case version(Int64)
            /// See `Compare.TargetUnion.createRevision`.
            case createRevision(Revision)
            /// See `Compare.TargetUnion.modRevision`.
            case modRevision(Revision)
            /// See `Compare.TargetUnion.value`.
            case value(ByteView)
            /// See `Compare.TargetUnion.lease`.
            case lease(LeaseID)
        }

        /// See `Compare.result`.
        package private(set) var result: Compare.CompareResult = .equal
        /// See `Compare.target`.
        package private(set) var target: Compare.CompareTarget = .version
        /// See `Compare.key`.
        package private(set) var key: ByteView = ByteView()
        /// See `Compare.rangeEnd`.
        package private(set) var rangeEnd: ByteView = ByteView()
        /// See `Compare.targetUnion`.
        package private(set) var targetUnion: TargetUnion?

        package init() {}

        package mutating func merge(from reader: inout WireReader) throws(WireError) {
            while let field = try reader.next() {
                switch field.number {
                case 1: result = try reader.number(field)
                case 2: target = try reader.number(field)
                case 3: key = try reader.view(field)
                case 4: targetUnion = .version(try reader.number(field))
                case 5: targetUnion = .createRevision(try reader.number(field))
                case 6: targetUnion = .modRevision(try reader.number(field))
                case 7: targetUnion = .value(try reader.view(field))
                case 8: targetUnion = .lease(try reader.number(field))
                case 64: rangeEnd = try reader.view(field)
                default: try reader.skip(field)
                }
            }
        }
    }

    /// Copies each field of bytes to memory of its own.
    package init(copying view: View) {
        result = view.result
        target = view.target
        key = ByteSlice(copying: view.key)
        rangeEnd = ByteSlice(copying: view.rangeEnd)
        switch view.targetUnion {
        case .version(let value): targetUnion = .version(value)
        case .createRevision(let value): targetUnion = .createRevision(value)
        case .modRevision(let value): targetUnion = .modRevision(value)
        case .value(let value): targetUnion = .value(ByteSlice(copying: value))
        case .lease(let value): targetUnion = .lease(value)
        case nil: break
        }
    }
}

extension Compare {
    /// How to compare the key's field (left) with the given value (right).
    package enum CompareResult: WireEnum {
        /// left = right
        case equal
        /// left > right
        case greater
        /// left < right
        case less
        /// left <> right
        case notEqual
        /// A number without a case of its own, which a newer etcd may send.
        case unrecognized(Int32)

        package static let named: [CompareResult] = [
            .equal,
            .greater,
            .less,
            .notEqual,
        ]

        @inlinable
        package init(rawValue: Int32) {
            switch rawValue {
            case 0: self = .equal
            case 1: self = .greater
            case 2: self = .less
            case 3: self = .notEqual
            default: self = .unrecognized(rawValue)
            }
        }

        @inlinable package var rawValue: Int32 {
            switch self {
            case .equal: 0
            case .greater: 1
            case .less: 2
            case .notEqual: 3
            case .unrecognized(let number): number
            }
        }
    }
}

extension Compare {
    /// The field to compare.
    package enum CompareTarget: WireEnum {
        /// The number of changes since the key was created.
        case version
        /// The revision in which the key was created.
        case create
        /// The revision in which the key was last changed.
        case mod
        /// The value, compared byte by byte.
        case value
        /// Since 3.3. The ID of the lease that the key is attached to.
        case lease
        /// A number without a case of its own, which a newer etcd may send.
        case unrecognized(Int32)

        package static let named: [CompareTarget] = [
            .version,
            .create,
            .mod,
            .value,
            .lease,
        ]

        @inlinable
        package init(rawValue: Int32) {
            switch rawValue {
            case 0: self = .version
            case 1: self = .create
            case 2: self = .mod
            case 3: self = .value
            case 4: self = .lease
            default: self = .unrecognized(rawValue)
            }
        }

        @inlinable package var rawValue: Int32 {
            switch self {
            case .version: 0
            case .create: 1
            case .mod: 2
            case .value: 3
            case .lease: 4
            case .unrecognized(let number): number
            }
        }
    }
}

/// If all conditions in `compare` are true, executes the operations in `success`, otherwise those in `failure`. The
/// whole transaction is atomic: other requests see either all of its changes or none.
///
/// These transactions are rejected without changing anything:
/// - More than 128 compares or operations in one list. A nested transaction may use only what its parent leaves of this
///   limit. InvalidArgument "etcdserver: too many operations in txn request".
/// - Two puts of the same key in one list, including nested transactions, or a put and a delete of the same key. The
///   order of their events would be ambiguous, because they have the same revision. InvalidArgument "etcdserver:
///   duplicate key given in txn request". `success` and `failure` may change the same key, because only one of them is
///   executed.
/// - An unknown lease, or a revision that cannot be read, in the list that would be executed.
///
/// A transaction whose lists contain only Range operations is read-only and is not written to the log. It is
/// linearizable unless it has at least one Range operation and all of them are `serializable`.
package struct TxnRequest: WireViewable {
    /// The conditions. If the list is empty, `success` is executed.
    package var compare: [Compare] = []
    /// The operations to execute if all conditions are true, in order.
    package var success: [RequestOp] = []
    /// The operations to execute if any condition is false, in order.
    package var failure: [RequestOp] = []

    package init() {}

    package init(
        compare: [Compare] = [],
        success: [RequestOp] = [],
        failure: [RequestOp] = []
    ) {
        self.compare = compare
        self.success = success
        self.failure = failure
    }
}

extension TxnRequest {
    package func measure(into size: inout WireSize) {
        size.repeated(1, compare)
        size.repeated(2, success)
        size.repeated(3, failure)
    }

    package func write(to writer: inout WireWriter) {
        writer.repeated(3, failure)
        writer.repeated(2, success)
        writer.repeated(1, compare)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: try reader.append(field, to: &compare, in: owner)
            case 2: try reader.append(field, to: &success, in: owner)
            case 3: try reader.append(field, to: &failure, in: owner)
            default: try reader.skip(field)
            }
        }
    }
}

extension TxnRequest {
    /// A `TxnRequest` read in place from a buffer. Valid until the buffer changes.
    package struct View: WireView {
        /// See `TxnRequest.compare`.
        package private(set) var compare: RepeatedView<Compare.View> = RepeatedView()
        /// See `TxnRequest.success`.
        package private(set) var success: RepeatedView<RequestOp.View> = RepeatedView()
        /// See `TxnRequest.failure`.
        package private(set) var failure: RepeatedView<RequestOp.View> = RepeatedView()

        package init() {}

        package mutating func merge(from reader: inout WireReader) throws(WireError) {
            while let field = try reader.next() {
                switch field.number {
                case 1: try reader.append(field, to: &compare)
                case 2: try reader.append(field, to: &success)
                case 3: try reader.append(field, to: &failure)
                default: try reader.skip(field)
                }
            }
        }
    }

    /// Copies each field of bytes to memory of its own.
    package init(copying view: View) {
        compare = view.compare.map { Compare(copying: $0) }
        success = view.success.map { RequestOp(copying: $0) }
        failure = view.failure.map { RequestOp(copying: $0) }
    }
}

/// The result of a transaction.
package struct TxnResponse: WireViewable {
    /// `revision` is a new revision if the transaction changed something, otherwise the current one.
    package var header: ResponseHeader?
    /// Whether all conditions were true, so that `success` was executed.
    package var succeeded: Bool = false
    /// One result per executed operation, in the same order.
    package var responses: [ResponseOp] = []

    package init() {}

    package init(
        header: ResponseHeader? = nil,
        succeeded: Bool = false,
        responses: [ResponseOp] = []
    ) {
        self.header = header
        self.succeeded = succeeded
        self.responses = responses
    }
}

extension TxnResponse {
    package func measure(into size: inout WireSize) {
        size.optional(1, header)
        size.field(2, succeeded)
        size.repeated(3, responses)
    }

    package func write(to writer: inout WireWriter) {
        writer.repeated(3, responses)
        writer.field(2, succeeded)
        writer.optional(1, header)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: try reader.merge(field, into: &header, in: owner)
            case 2: succeeded = try reader.number(field)
            case 3: try reader.append(field, to: &responses, in: owner)
            default: try reader.skip(field)
            }
        }
    }
}

extension TxnResponse {
    /// A `TxnResponse` read in place from a buffer. Valid until the buffer changes.
    package struct View: WireView {
        /// See `TxnResponse.header`.
        package private(set) var header: ResponseHeader.View?
        /// See `TxnResponse.succeeded`.
        package private(set) var succeeded: Bool = false
        /// See `TxnResponse.responses`.
        package private(set) var responses: RepeatedView<ResponseOp.View> = RepeatedView()

        package init() {}

        package mutating func merge(from reader: inout WireReader) throws(WireError) {
            while let field = try reader.next() {
                switch field.number {
                case 1: try reader.merge(field, into: &header)
                case 2: succeeded = try reader.number(field)
                case 3: try reader.append(field, to: &responses)
                default: try reader.skip(field)
                }
            }
        }
    }

    /// Copies each field of bytes to memory of its own.
    package init(copying view: View) {
        header = view.header.map { ResponseHeader(copying: $0) }
        succeeded = view.succeeded
        responses = view.responses.map { ResponseOp(copying: $0) }
    }
}

/// Selects the old revisions to delete.
///
/// For each key that exists at `revision`, its state at that revision is kept, and all older ones are deleted. Keys
/// that were deleted before it are removed completely. Later revisions are not affected. Watchers that still need older
/// revisions are canceled. The database file does not become smaller, but its free pages are reused; see `Defragment`.
package struct CompactionRequest: WireMessage {
    /// The oldest revision that stays readable. Not higher than the last compacted revision: OutOfRange "etcdserver:
    /// mvcc: required revision has been compacted". Higher than the current revision: OutOfRange "etcdserver: mvcc:
    /// required revision is a future revision".
    package var revision: Revision = .zero
    /// true: responds after the member that received the request has deleted the old revisions and committed that to
    /// its database. false: responds earlier, and the deletion continues in the background.
    package var physical: Bool = false

    package init() {}

    package init(
        revision: Revision = .zero,
        physical: Bool = false
    ) {
        self.revision = revision
        self.physical = physical
    }
}

extension CompactionRequest {
    package func measure(into size: inout WireSize) {
        size.field(1, revision)
        size.field(2, physical)
    }

    package func write(to writer: inout WireWriter) {
        writer.field(2, physical)
        writer.field(1, revision)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: revision = try reader.number(field)
            case 2: physical = try reader.number(field)
            default: try reader.skip(field)
            }
        }
    }
}

/// Confirms a compaction.
package struct CompactionResponse: WireMessage {
    /// A compaction does not change the store's revision.
    package var header: ResponseHeader?

    package init() {}

    package init(
        header: ResponseHeader? = nil
    ) {
        self.header = header
    }
}

extension CompactionResponse {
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
