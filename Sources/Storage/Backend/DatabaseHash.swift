// DatabaseHash.swift: hashing the whole database.
//
// A hash lets you check that two members have the same data, or that a backup is complete. Hashing the raw file
// wouldn't work for comparing members, since they can store the same data in different pages. Instead, we compute a
// CRC-32C over each bucket's name, keys and values, in key order. etcd defines two variants:
//
//     Maintenance.Hash   hashes a running server's database, except for three bookkeeping keys (see `add`)
//     snapshot status    hashes every key in a file
//
// Reading the whole database takes a while, so we do it in slices, and a running member handles other requests in
// between. Those can't affect the result, because the member hashes a pinned version, which is a read-only snapshot of
// the B+tree.
//
// COST     0.4 ns per byte, plus one cursor step per key.
// READ NEXT  BackendError.swift: this module's errors.

package import BoltFile
import Bytes
package import Identifiers
package import Work

/// Hashes all of a version's buckets, one slice at a time. Keep the version pinned until the hash is finished.
package struct DatabaseHash {
    package enum Kind: Hashable, Sendable {
        /// The hash that `Maintenance.Hash` returns.
        case server
        /// The hash that `etcdutl snapshot status` prints.
        case file
    }

    private let kind: Kind
    private var buckets: Cursor
    private var elements: Cursor
    /// Whether we've started on the bucket that `buckets` points to. If so, `elements` is our position within it.
    private var isInBucket = false
    private var isMeta = false
    /// The hash of everything read so far. Final once `runSlice` has finished.
    package private(set) var hash: UInt32 = 0
    /// The number of keys read so far, in all buckets.
    package private(set) var keyCount = 0
    /// The newest main revision in the `key` bucket, or 0 if that bucket is empty.
    package let revision: Revision

    private static let skipped: [ByteSlice] = ["consistent_index", "term", "storageVersion"]

    package init(of version: FrozenVersion, _ kind: Kind) throws(BoltError) {
        self.kind = kind
        buckets = version.root.cursor()
        elements = buckets
        try buckets.first()

        // Keys in the `key` bucket start with a big-endian revision, so the last one is the newest.
        let key = BackendBucket.key.name
        var last = try version.root.bucket(key.view)?.cursor()
        try last?.last()
        if let last, last.isValid, last.key.count >= 8 {
            revision = Revision(rawValue: last.key.bigEndian(at: 0))
        } else {
            revision = .zero
        }
    }

    /// Continues hashing until the budget runs out or there are no keys left.
    package mutating func runSlice(_ budget: inout Budget) throws(BoltError) -> Completion {
        // This is a nested loop over the buckets and their keys, flattened so that it can pause after any key. Each
        // iteration hashes a key-value pair, leaves a finished bucket or enters the next one.
        while !budget.isSpent {
            if isInBucket, elements.isValid {
                add(elements)
                budget.spend(bytes: elements.isBucket ? 0 : elements.value.count)
                try elements.next()
            } else if isInBucket {
                isInBucket = false
                try buckets.next()
            } else {
                guard buckets.isValid else { return .finished }
                try enterBucket()
            }
        }
        return .unfinished
    }

    /// Hashes all the remaining keys without pausing.
    package mutating func finish() throws(BoltError) {
        var budget = Budget.unlimited
        _ = try runSlice(&budget)
    }

    /// Hashes the current bucket's name and moves to its first key.
    private mutating func enterBucket() throws(BoltError) {
        hash = CRC32C.checksum(buckets.key, continuing: hash)
        let meta = BackendBucket.meta.name
        isMeta = buckets.key == meta.view
        guard let tree = try buckets.bucket() else { throw BoltError(.elementIsNotBucket) }
        elements = tree.cursor()
        try elements.first()
        isInBucket = true
    }

    private mutating func add(_ element: Cursor) {
        keyCount += 1

        // At any given moment, two members with the same data can differ in their applied index, its term and their
        // storage version. The server's hash leaves those out so they don't look like corruption.
        if kind == .server, isMeta, Self.skipped.contains(where: { element.key == $0.view }) { return }
        hash = CRC32C.checksum(element.key, continuing: hash)
        if !element.isBucket { hash = CRC32C.checksum(element.value, continuing: hash) }
    }
}
