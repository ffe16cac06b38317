// ReadCache.swift: the gRPC proxy's cache of responses to serializable reads.
//
// Serializable reads are allowed to return stale data, so the proxy can reuse an earlier response. A write through the
// proxy invalidates the responses that cover its keys. We don't see other writes, lease expiries or revoked
// permissions, so entries also expire after a fixed lifetime.
//
// A read can race with a write, so that its response is already stale when it arrives:
//
//     read sent --- member reads "red" ------------------------------------ reply "red" arrives
//                         put "blue" sent --- executed --- acknowledged
//
// To avoid caching that response, we add an empty entry when the read is sent. The write removes the entry, and the
// late response finds nothing to fill.
//
// COST  Each write, and each new entry of a full cache, looks at all entries. There are at most 2,048.
// READ NEXT  SharedWatch.swift

internal import Bytes
internal import EtcdAPI
internal import Identifiers
internal import Protobuf
internal import Work

struct ReadCache {
    fileprivate struct CacheKey: Hashable {
        let caller: Caller
        let range: RangeRequest
    }

    final class Entry {
        fileprivate let key: CacheKey
        /// When the read was sent, in nanoseconds on the event loop's clock.
        fileprivate let sentAt: UInt64
        /// The value of `newest` when the read was sent. A response older than this isn't cached.
        fileprivate let oldestAllowed: Revision
        /// Nil until a member has replied.
        fileprivate(set) var reply: ByteSlice?
        /// The revision in the header of `reply`.
        fileprivate var revision = Revision.zero
        fileprivate var bytes: Int { key.caller.bytes + key.range.encodedSize + (reply?.count ?? 0) }

        fileprivate init(_ key: CacheKey, at now: UInt64, after revision: Revision) {
            self.key = key
            sentAt = now
            oldestAllowed = revision
        }
    }

    private static let maxEntries = threshold(2048, atLeast: 2)
    private static let maxBytes = threshold(64 << 20, atLeast: 4096)
    /// A larger response isn't cached, since it would evict too many others.
    private static let maxReplyBytes = maxBytes / 4
    /// A transaction with more operations clears the whole cache.
    private static let maxOperations = threshold(16, atLeast: 1)

    /// How long an entry may be used, in nanoseconds.
    private let lifetime: UInt64
    /// Whether no read may return an older revision than an earlier one (`--experimental-serializable-ordering`).
    let keepsOrder: Bool
    private var entries: [CacheKey: Entry] = [:]
    /// The total size of `entries`.
    private var bytes = 0
    /// The revision of the latest write that has passed through. With `keepsOrder`, reads count, too.
    private(set) var newest = Revision.zero
    private(set) var hits = 0
    private(set) var misses = 0

    var count: Int { entries.count }

    init(lifetime: UInt64, keepsOrder: Bool) {
        self.lifetime = lifetime
        self.keepsOrder = keepsOrder
    }

    // MARK: Reads

    /// Finds or creates the entry for a read. If it has no reply, send the read to a member and then call `fill`.
    mutating func entry(for range: RangeRequest, of caller: Caller, at now: UInt64) -> Entry {
        if let entry = entries[CacheKey(caller: caller, range: range)] {
            let isFresh = now - entry.sentAt < lifetime

            // An identical read was sent but hasn't filled the entry. Share it, and the first response will.
            if isFresh, entry.reply == nil {
                misses += 1
                return entry
            }

            // With `keepsOrder`, a cached response is only usable if we haven't seen a newer revision.
            if isFresh, !keepsOrder || entry.revision >= newest {
                hits += 1
                return entry
            }
            remove(entry)
        }
        misses += 1
        var range = range

        // Add an empty entry. Copy its keys, since slices would keep the whole request in memory.
        range.key = ByteSlice(copying: range.key.view)
        range.rangeEnd = ByteSlice(copying: range.rangeEnd.view)
        let entry = Entry(CacheKey(caller: caller, range: range), at: now, after: newest)
        entries[entry.key] = entry
        grow(by: entry.bytes)
        return entry
    }

    /// Caches a member's response, unless the entry was invalidated, evicted or filled in the meantime.
    mutating func fill(_ entry: Entry, with reply: ByteSlice, of revision: Revision) {
        guard entries[entry.key] === entry, entry.reply == nil else { return }
        // A lagging member may be missing a write that the proxy has already acknowledged.
        guard revision >= entry.oldestAllowed, reply.count < Self.maxReplyBytes else { return remove(entry) }
        entry.reply = reply
        entry.revision = revision
        grow(by: reply.count)
    }

    /// Accounts for added bytes, then evicts the oldest entries until the cache is within its limits.
    private mutating func grow(by addedBytes: Int) {
        bytes += addedBytes
        while bytes > Self.maxBytes || entries.count > Self.maxEntries {
            guard let oldest = entries.values.min(by: { $0.sentAt < $1.sentAt }) else { return }
            remove(oldest)
        }
    }

    private mutating func remove(_ entry: Entry) {
        entries[entry.key] = nil
        bytes -= entry.bytes
    }

    // MARK: Writes

    mutating func recordRevision(_ revision: Revision) { newest = max(newest, revision) }

    /// Empties the cache and resets `newest`, which can move backward if the cluster was restored from a snapshot.
    mutating func restart(at revision: Revision) {
        entries = [:]
        bytes = 0
        newest = revision
    }

    /// Invalidates the entries that `request` may have changed. Call this before responding to its client.
    mutating func remove(changedBy request: ByteSlice, _ schema: CallSchema) {
        guard !entries.isEmpty else { return }
        switch schema.path {
        case PutRequest.path: if let put = try? PutRequest(decoding: request) { remove(put.key, ByteSlice()) }
        case DeleteRangeRequest.path:
            if let delete = try? DeleteRangeRequest(decoding: request) { remove(delete.key, delete.rangeEnd) }
        case TxnRequest.path: if let txn = try? TxnRequest(decoding: request) { remove(changedBy: txn) }
        case LeaseGrantRequest.path, AuthenticateRequest.path: break
        // Other writes do not name their keys: they take locks, revoke leases, compact, or change permissions.
        default: if schema.handling == .replicated { restart(at: newest) }
        }
    }

    private mutating func remove(changedBy txn: TxnRequest) {
        let operations = txn.operations
        // One pass over the entries for each operation would take too long.
        guard operations.count <= Self.maxOperations else { return restart(at: newest) }
        for operation in operations {
            switch operation.request {
            case .requestPut(let put): remove(put.key, ByteSlice())
            case .requestDeleteRange(let delete): remove(delete.key, delete.rangeEnd)
            default: break
            }
        }
    }

    /// Invalidates the entries whose key range overlaps the given one.
    private mutating func remove(_ key: ByteSlice, _ end: ByteSlice) {
        let outdated = entries.values.filter {
            let read = $0.key.range
            return Self.range(key, end, reaches: read.key) && Self.range(read.key, read.rangeEnd, reaches: key)
        }
        for entry in outdated { remove(entry) }
    }

    /// Whether the range has `other` or a later key. Two ranges overlap if each reaches the first key of the other.
    private static func range(_ key: ByteSlice, _ end: ByteSlice, reaches other: ByteSlice) -> Bool {
        if end.isEmpty { return other <= key }
        // An end of a single zero byte means that the range is unbounded.
        return other < end || (end.count == 1 && end[0] == 0)
    }
}
