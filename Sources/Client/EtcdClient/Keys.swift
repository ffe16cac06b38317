// Keys.swift: the client's calls for reading, writing and deleting keys.
//
// etcd keeps its keys sorted by their bytes, and requests address them by range (`Keys`). Every write that changes the
// store gets the next revision number, and a read can ask for any earlier revision that hasn't been compacted.
//
// READ NEXT  DataValues.swift

internal import Bytes
internal import EtcdAPI
internal import EtcdCaller
internal import Identifiers

/// A key or a value: a string, an array of bytes, `Data`, or a type of yours.
public protocol EtcdBytes {
    /// The bytes that etcd stores.
    var etcdBytes: [UInt8] { get }
}

extension String: EtcdBytes {
    /// The string in UTF-8.
    public var etcdBytes: [UInt8] { Array(utf8) }
}

extension [UInt8]: EtcdBytes {
    /// The array itself.
    public var etcdBytes: [UInt8] { self }
}

extension ByteSlice {
    init(of bytes: some EtcdBytes) { self.init(bytes.etcdBytes) }
}

extension EtcdClient {
    /// A key with its value.
    public struct Entry: Hashable, Sendable {
        /// The key.
        public let keyBytes: [UInt8]
        /// The value.
        public let valueBytes: [UInt8]
        /// The revision at which the key was created.
        public let createRevision: Int64
        /// The revision of its last change. Keys changed by the same transaction share a revision.
        public let modRevision: Int64
        /// How many times it has been written since it was created.
        public let version: Int64
        /// The lease the key is attached to, if any. The key is deleted when the lease ends.
        public let lease: Lease?
        /// The key as text. Invalid UTF-8 becomes U+FFFD.
        public var key: String { String(decoding: keyBytes, as: UTF8.self) }
        /// The value as text. Invalid UTF-8 becomes U+FFFD.
        public var value: String { String(decoding: valueBytes, as: UTF8.self) }

        /// For tests of your own code.
        public init(
            key: some EtcdBytes, value: some EtcdBytes, createRevision: Int64 = 1, modRevision: Int64 = 1,
            version: Int64 = 1, lease: Lease? = nil
        ) {
            keyBytes = key.etcdBytes
            valueBytes = value.etcdBytes
            self.createRevision = createRevision
            self.modRevision = modRevision
            self.version = version
            self.lease = lease
        }

        init(_ stored: KeyValue) {
            lease = stored.lease == .none ? nil : Lease(id: stored.lease.rawValue)
            keyBytes = stored.key.array
            valueBytes = stored.value.array
            version = stored.version
            createRevision = stored.createRevision.rawValue
            modRevision = stored.modRevision.rawValue
        }
    }

    /// One key or a range of keys.
    public struct Keys: Hashable, Sendable {
        let start: ByteSlice
        /// The exclusive upper bound. Empty means only `start`, and a single zero byte means there's no bound.
        let end: ByteSlice

        /// Only this key.
        public static func key(_ key: some EtcdBytes) -> Keys { Keys(start: ByteSlice(of: key), end: []) }

        /// All keys that begin with these bytes. An empty prefix means all keys.
        public static func prefix(_ prefix: some EtcdBytes) -> Keys {
            let (start, end) = prefixRange(ByteSlice(of: prefix))
            return Keys(start: start, end: end)
        }

        /// The keys from this one on, in the order of their bytes.
        public static func from(_ first: some EtcdBytes) -> Keys {
            // Keys can't be empty, so the lowest possible start is a single zero byte.
            Keys(start: max(ByteSlice(of: first), [0]), end: [0])
        }

        /// The keys from `first` up to `end`, which is not included.
        public static func range(_ first: some EtcdBytes, upTo end: some EtcdBytes) -> Keys {
            let start = from(first).start
            let end = ByteSlice(of: end)
            // Use a fixed empty range if the bounds contain nothing, since `end` could be one of the special values.
            return start < end ? Keys(start: start, end: end) : Keys(start: [1], end: [1])
        }

        /// Returns the part of this range that comes after an entry, for reading the next page.
        public func after(_ entry: Entry) -> Keys {
            // Appending a zero byte gives the smallest possible key after the entry's.
            let next = max(start, ByteSlice(entry.keyBytes + [0]))

            // If this is a single key and we've passed it, return an empty range.
            return next == start ? self : Keys(start: next, end: end.isEmpty ? next : end)
        }
    }

    /// Changes what a read returns, or how.
    public enum ReadOption: Hashable, Sendable {
        /// Leaves the values empty.
        case keysOnly
        /// Lets any member answer from its own data without asking the leader. The result may be outdated.
        case serializable
        /// Sorts the entries, before a limit is applied.
        case sorted(by: Field, descending: Bool = false)
        /// Returns only the entries whose ``EtcdClient/Entry/modRevision`` is in this range.
        case modified(ClosedRange<Int64>)
        /// Returns only the entries whose ``EtcdClient/Entry/createRevision`` is in this range.
        case created(ClosedRange<Int64>)
    }

    /// A part of an ``Entry``.
    public enum Field: Hashable, Sendable {
        case key, value, version, createRevision, modRevision
    }

    /// Keys as they were at one moment.
    public struct Listing: Hashable, Sendable {
        /// The entries, in the order of their keys unless the read has asked for another.
        public let entries: [Entry]
        /// Whether more keys matched than the limit allowed.
        public let hasMore: Bool
        /// The revision that was read. A watch after it misses no change.
        public let revision: Int64

        /// For tests of your own code.
        public init(entries: [Entry], hasMore: Bool = false, revision: Int64) {
            self.entries = entries
            self.hasMore = hasMore
            self.revision = revision
        }

        init(_ reply: RangeResponse, to request: RangeRequest) {
            entries = reply.kvs.map(Entry.init)
            hasMore = reply.more
            // The header has the current revision, even if an earlier one was read.
            revision = request.revision > .zero ? request.revision.rawValue : reply.header.revision
        }
    }

    /// Reads a key, or returns nil if it does not exist. Like all reads that are not ``ReadOption/serializable``, it
    /// sees every write that was complete before.
    public func get(_ key: some EtcdBytes, options: [ReadOption] = []) async throws -> Entry? {
        try await list(.key(key), options: options).entries.first
    }

    /// Reads at most `limit` keys, as they are now or were at an earlier `revision`.
    public func list(_ keys: Keys, limit: Int? = nil, at revision: Int64? = nil, options: [ReadOption] = [])
        async throws -> Listing
    {
        let request = try RangeRequest(keys, limit: limit, at: revision, options)
        let reply = try await thread.call(request, writes: false)
        return Listing(reply, to: request)
    }

    /// Counts keys without reading them.
    public func count(_ keys: Keys, at revision: Int64? = nil, serializable: Bool = false) async throws -> Int {
        var request = try RangeRequest(keys, limit: nil, at: revision, serializable ? [.serializable] : [])
        request.countOnly = true
        return Int(try await thread.call(request, writes: false).count)
    }

    /// Writes a key, and returns the revision of the write. With a lease, the key is deleted when the lease ends.
    @discardableResult
    public func put(_ key: some EtcdBytes, _ value: some EtcdBytes, lease: Lease? = nil) async throws
        -> Int64
    {
        let request = PutRequest(key: ByteSlice(of: key), value: ByteSlice(of: value), lease: lease?.leaseID ?? .none)
        return try await thread.call(request, writes: true).header.revision
    }

    /// Writes a key, and returns the entry that it has replaced.
    public func replace(_ key: some EtcdBytes, with value: some EtcdBytes, lease: Lease? = nil) async throws -> Entry? {
        try await transaction(then: [.put(key, value, lease: lease, returningPrevious: true)]).previous.first
    }

    /// Deletes keys, and returns their last entries.
    public func take(_ keys: Keys) async throws -> [Entry] {
        try await transaction(then: [.delete(keys, returningPrevious: true)]).previous
    }

    /// Deletes a key, and returns whether it existed.
    @discardableResult
    public func delete(_ key: some EtcdBytes) async throws -> Bool { try await delete(.key(key)) > 0 }

    /// Deletes keys, and returns how many there were.
    @discardableResult
    public func delete(_ keys: Keys) async throws -> Int {
        Int(try await thread.call(DeleteRangeRequest(key: keys.start, rangeEnd: keys.end), writes: true).deleted)
    }

    /// Deletes the history before a revision.
    public func compact(before revision: Int64) async throws {
        try await thread.call(CompactionRequest(revision: Revision(rawValue: revision)), writes: true)
    }
}

extension RangeRequest {
    /// Builds the request for a read. Throws if a limit, revision or upper bound isn't positive.
    init(_ keys: EtcdClient.Keys, limit: Int?, at revision: Int64?, _ options: [EtcdClient.ReadOption]) throws {
        // To etcd, zero means that there is no limit or bound.
        func positive(_ number: Int64?) throws -> Int64 {
            guard let number else { return 0 }
            guard number > 0 else { throw EtcdError(.invalid, "a limit or a revision must be positive") }
            return number
        }
        self.init(
            key: keys.start, rangeEnd: keys.end, limit: try positive(limit.map(Int64.init)),
            revision: Revision(rawValue: try positive(revision)))
        for option in options {
            switch option {
            case .keysOnly: keysOnly = true
            case .serializable: serializable = true
            case .modified(let range):
                minModRevision = Revision(rawValue: range.lowerBound)
                maxModRevision = Revision(rawValue: try positive(range.upperBound))
            case .created(let range):
                minCreateRevision = Revision(rawValue: range.lowerBound)
                maxCreateRevision = Revision(rawValue: try positive(range.upperBound))
            case .sorted(let field, let descending):
                sortOrder = descending ? .descend : .ascend
                sortTarget =
                    switch field {
                    case .key: .key
                    case .value: .value
                    case .version: .version
                    case .createRevision: .create
                    case .modRevision: .mod
                    }
            }
        }
    }
}

extension ResponseHeader? {
    var revision: Int64 { map(\.revision.rawValue) ?? 0 }
}
