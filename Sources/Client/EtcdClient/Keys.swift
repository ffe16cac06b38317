// Keys.swift: reading, writing and deleting keys.
//
// READ NEXT  Conditions.swift

internal import Bytes
internal import EtcdAPI
internal import EtcdCaller
internal import Identifiers

/// A key or a value: a string, an array of bytes, or a type of yours.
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
        /// The revision of its last change. All keys that one transaction changes have the same.
        public let modRevision: Int64
        /// How often it was written since its creation.
        public let version: Int64
        /// The key as text. Invalid UTF-8 becomes U+FFFD.
        public var key: String { String(decoding: keyBytes, as: UTF8.self) }
        /// The value as text. Invalid UTF-8 becomes U+FFFD.
        public var value: String { String(decoding: valueBytes, as: UTF8.self) }

        init(_ stored: KeyValue) {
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
        let end: ByteSlice

        /// Only this key.
        public static func key(_ key: some EtcdBytes) -> Keys { Keys(start: ByteSlice(of: key), end: []) }

        /// All keys that begin with these bytes. An empty prefix means all keys.
        public static func prefix(_ prefix: some EtcdBytes) -> Keys {
            let (start, end) = prefixRange(ByteSlice(of: prefix))
            return Keys(start: start, end: end)
        }

        /// Those of these keys that come after an entry, for reading the next page.
        public func after(_ entry: Entry) -> Keys {
            let next = max(start, ByteSlice(entry.keyBytes + [0]))
            return next == start ? self : Keys(start: next, end: end.isEmpty ? next : end)
        }
    }

    /// Keys as they were at one moment.
    public struct Listing: Hashable, Sendable {
        /// The entries, in the order of their keys.
        public let entries: [Entry]
        /// Whether the limit has left some out.
        public let hasMore: Bool
        /// The revision that was read. A watch after it misses no change.
        public let revision: Int64
    }

    /// Reads a key, or returns nil if it does not exist. Like all reads, it sees every write that was complete before.
    public func get(_ key: some EtcdBytes) async throws(EtcdError) -> Entry? { try await list(.key(key)).entries.first }

    /// Reads at most `limit` keys, as they are now or were at an earlier `revision`.
    public func list(_ keys: Keys, limit: Int? = nil, at revision: Int64? = nil) async throws(EtcdError) -> Listing {
        guard limit ?? 1 > 0, revision ?? 1 > 0 else {
            throw EtcdError(.invalid, "a limit or a revision must be positive")
        }
        let request = RangeRequest(
            key: keys.start, rangeEnd: keys.end, limit: Int64(limit ?? 0), revision: Revision(rawValue: revision ?? 0))
        let reply = try await thread.call(request, writes: false)
        return Listing(
            entries: reply.kvs.map(Entry.init), hasMore: reply.more, revision: revision ?? reply.header.revision)
    }

    /// Writes a key, and returns the revision of the write. With a lease, the key is deleted when the lease ends.
    @discardableResult
    public func put(_ key: some EtcdBytes, _ value: some EtcdBytes, lease: Lease? = nil) async throws(EtcdError)
        -> Int64
    {
        let request = PutRequest(key: ByteSlice(of: key), value: ByteSlice(of: value), lease: lease?.leaseID ?? .none)
        return try await thread.call(request, writes: true).header.revision
    }

    /// Deletes a key, and returns whether it existed.
    @discardableResult
    public func delete(_ key: some EtcdBytes) async throws(EtcdError) -> Bool { try await delete(.key(key)) > 0 }

    /// Deletes keys, and returns how many there were.
    @discardableResult
    public func delete(_ keys: Keys) async throws(EtcdError) -> Int {
        Int(try await thread.call(DeleteRangeRequest(key: keys.start, rangeEnd: keys.end), writes: true).deleted)
    }

    /// Deletes the history before a revision.
    public func compact(before revision: Int64) async throws(EtcdError) {
        _ = try await thread.call(CompactionRequest(revision: Revision(rawValue: revision)), writes: true)
    }
}

extension ResponseHeader? {
    var revision: Int64 { map(\.revision.rawValue) ?? 0 }
}
