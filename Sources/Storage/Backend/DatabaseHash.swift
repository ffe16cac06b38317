// DatabaseHash.swift: one hash over the whole database.
//
// With this hash one can check that two members have the same data, or that a saved file is complete. It is a
// CRC-32C over the names of all buckets and all their keys and values, in key order. etcd defines two variants:
//
//     Maintenance.Hash   hashes the database of a running server, without the applied index, its term and the
//                        storage version, which can differ between members at any given moment
//     snapshot status    hashes all keys in a file, without exceptions
//
// Hashing reads the whole database, so the work is divided into steps. A running member hashes a pinned version and
// can handle other requests between two steps.
//
// COST     0.4 ns per byte, plus one cursor step per key.
// READ NEXT  BackendError.swift: the errors of this module.

package import BoltFile
import Bytes
package import Identifiers
package import Work

/// Hashes all buckets of a version, in slices. The version must stay pinned until the end.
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
    private var isInBucket = false
    private var isMeta = false
    /// The hash of everything read so far. Final once `runSlice` has finished.
    package private(set) var hash: UInt32 = 0
    /// The number of keys read so far, in all buckets.
    package private(set) var keyCount = 0
    /// The main revision of the last key in the bucket `key`; 0 if that bucket is empty.
    package let revision: Revision

    private static let skipped: [ByteSlice] = ["consistent_index", "term", "storageVersion"]

    package init(of version: FrozenVersion, _ kind: Kind) throws(BoltError) {
        self.kind = kind
        buckets = version.root.cursor()
        elements = buckets
        try buckets.first()
        let key = BackendBucket.key.name
        var last = try version.root.bucket(key.view)?.cursor()
        try last?.last()
        if let last, last.isValid, last.key.count >= 8 {
            revision = Revision(rawValue: last.key.bigEndian(at: 0))
        } else {
            revision = .zero
        }
    }

    /// Reads the next keys.
    package mutating func runSlice(_ budget: inout Budget) throws(BoltError) -> Completion {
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

    /// Reads everything that is left, in one call.
    package mutating func finish() throws(BoltError) {
        var budget = Budget.unlimited
        _ = try runSlice(&budget)
    }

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
        if kind == .server, isMeta, Self.skipped.contains(where: { element.key == $0.view }) { return }
        hash = CRC32C.checksum(element.key, continuing: hash)
        if !element.isBucket { hash = CRC32C.checksum(element.value, continuing: hash) }
    }
}
