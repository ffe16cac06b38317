// Backend.swift: a member's database, which keeps etcd's buckets in one B+tree file. START HERE.
//
// The Raft log records what the cluster has decided, and the backend holds the result of applying it: keys and their
// history, leases, users and members. After a crash, the member has to know exactly which entries made it into the
// backend, or it would skip some or apply them twice. So one of the ten buckets, `meta`, stores the applied index,
// which is always committed in the same transaction as the data those entries produced:
//
//     log      ... 566   567   568   569   570
//                               |
//     apply                     v                     put, put, setApplied(568)
//     backend  one transaction: [ key: ..., lease: ..., meta: consistent_index = 568, term = 2 ]
//
// That way a crash can only roll back whole entries, and the member replays them when it restarts (see `setApplied`).
//
// Committing a transaction (not to be confused with committing a Raft entry) takes two fsyncs, which is too expensive
// to do for every entry. It can safely wait, because it's the WAL that makes entries durable. Like etcd, we collect
// changes in a batch until it's 100 ms old or has 10,000 changes. Reads see the open batch's changes immediately.
//
// RULES    Backend-B1  Only call `commit` between log entries, after all of an entry's changes and its `setApplied`.
//          Backend-B2  The applied index never decreases, except when a restored database starts a new log.
//          Backend-B3  A read returns a view (borrowed bytes) that's only valid until the next change, commit or
//              `becameDurable`. Copy it if you need it for longer.
// IN ETCD    server/storage/backend/backend.go: Backend.
// READ NEXT  BackendBucket.swift: what each bucket contains.

package import BoltFile
package import Bytes
import Containers
package import Identifiers
package import RaftMessages
package import Work

/// A member's database. It doesn't write to disk itself: a commit returns a batch of pages, and the caller reports back
/// with `becameDurable` once it has written and fsynced them.
package struct Backend: ~Copyable {
    /// A compiler hint (PassedByAddress.swift).
    private let passedByAddress = PassedByAddress()

    /// Controls when a batch is committed and how far the disk may fall behind.
    package struct Limits: Hashable, Sendable {
        /// A batch is due for a commit this long after its first change.
        package var intervalMilliseconds: Int64 = 100
        /// A batch is also due once it has this many changes.
        package var changes = 10_000
        /// `commitIfDue` holds off while this many batches are in flight (committed but not yet durable).
        package var batchesInFlight = threshold(2, atLeast: 1)
        /// While commits are held off, `isCongested` becomes true if the pages of the open and in-flight batches take
        /// more memory than this.
        package var residentBytes = threshold(256 << 20, atLeast: 32 << 10)

        /// Uses etcd's default batch interval and size.
        package init() {}
    }

    package private(set) var file: BoltFile
    package let limits: Limits
    /// The number of changes in the open batch.
    package private(set) var changes: Int
    /// The last applied entry, which may still be in the open batch.
    package private(set) var applied: AppliedState
    /// The last entry whose changes are known to be on disk. A crash can't roll the database back any further.
    package private(set) var durableApplied: AppliedState

    /// The open buckets, indexed by the raw value of their `BackendBucket`.
    private let handles: [BucketHandle]
    /// The value of `applied` at the last commit, so the next commit can skip the fields that haven't changed.
    private var written: AppliedState
    /// When `commitIfDue` first saw a change in the open batch.
    private var openSince: Int64?
    /// The applied state stored in each batch that isn't durable yet, oldest first.
    private var inFlight: [AppliedState] = []

    /// Opens the database in `file`. Missing buckets are created in the first batch.
    package init(_ file: consuming BoltFile, limits: Limits = Limits()) throws(BackendError) {
        guard try Self.hasOnlyBuckets(file) else { throw .valueOutsideBuckets }
        let handles = try Self.makeBuckets(in: &file)
        let state = try AppliedState(readingFrom: file, handles[BackendBucket.meta.rawValue])
        changes = file.dirtyNodeCount > 0 ? 1 : 0
        self.file = file
        self.limits = limits
        self.handles = handles
        applied = state
        written = state
        durableApplied = state
    }

    /// Whether the root bucket contains nothing but buckets, as it always does in etcd.
    ///
    /// If someone copies the file while a server is writing to it, the copy can end up with a page of ordinary keys
    /// where its root used to be. That's still a valid B+tree, so without this check we'd conclude that all the buckets
    /// were missing and create empty ones.
    private static func hasOnlyBuckets(_ file: borrowing BoltFile) throws(BackendError) -> Bool {
        do throws(BoltError) {
            var cursor = try file.tree(of: .root).cursor()
            try cursor.first()
            while cursor.isValid, cursor.isBucket { try cursor.next() }
            return !cursor.isValid
        } catch {
            throw .file(error)
        }
    }

    private static func makeBuckets(in file: inout BoltFile) throws(BackendError) -> [BucketHandle] {
        var handles: [BucketHandle] = []
        do throws(BoltError) {
            for bucket in BackendBucket.allCases {
                let name = bucket.name
                handles.append(try file.createBucket(name.view))
            }
        } catch {
            throw .file(error)
        }
        return handles
    }

    // MARK: Reading

    /// Returns the value for `key`, or nil if the key doesn't exist. The bytes are only valid until the next change,
    /// commit or `becameDurable` (Backend-B3).
    package func get(_ key: ByteView, in bucket: BackendBucket) throws(BoltError) -> ByteView? {
        try file.get(key, in: handles[bucket.rawValue])
    }

    /// Returns a bucket's B+tree, including the changes in the open batch. It's only valid until the next change,
    /// commit or `becameDurable` (Backend-B3).
    package func tree(_ bucket: BackendBucket) throws(BoltError) -> Tree {
        try file.tree(of: handles[bucket.rawValue])
    }

    // MARK: Changing

    /// Stores a copy of a key-value pair. Neither `key` nor `value` may point into this backend's own pages.
    package mutating func put(_ key: ByteView, _ value: ByteView, in bucket: BackendBucket) throws(BoltError) {
        try file.put(key, value, in: handles[bucket.rawValue])
        changes += 1
    }

    /// Deletes a key. Returns false if it didn't exist.
    @discardableResult
    package mutating func delete(_ key: ByteView, in bucket: BackendBucket) throws(BoltError) -> Bool {
        guard try file.delete(key, in: handles[bucket.rawValue]) else { return false }
        changes += 1
        return true
    }

    /// Records that all entries up to `index` have been applied. Call it before committing their changes (Backend-B1).
    ///
    /// The index is committed atomically with the data. To see why, suppose they were committed separately and the
    /// member crashed in between. If the data went first, the entry would be applied again after the restart, and a put
    /// would increment the key's version twice. If the index went first, the entry would never be applied. Either way,
    /// this member would permanently diverge from the others, and it would take a hash comparison to detect it. etcd
    /// 3.5.0 to 3.5.2 had a bug of this kind.
    package mutating func setApplied(_ index: LogIndex, term: Term) {
        precondition(
            index >= applied.index, "Backend-B2: the applied index decreases from \(applied.index) to \(index)")
        applied.index = index
        applied.term = term
    }

    /// Resets the applied state when the database is being restored into a new cluster, which has its own log. This is
    /// the only time the applied index may go backward (Backend-B2).
    package mutating func beginNewLog(at state: AppliedState) { applied = state }

    /// Records the Raft configuration at the applied index.
    package mutating func setConfState(_ confState: ConfState) { applied.confState = confState }

    // MARK: Batches

    /// Commits the open batch if it's old enough or large enough, and returns the pages to write. Call it once per
    /// event loop iteration, between entries. The caller passes in the time because this module has no clock.
    package mutating func commitIfDue(nowMilliseconds now: Int64) throws(BoltError) -> PageBatch? {
        guard changes > 0 else { return nil }

        // The batch's timer starts the first time we see it with a change in it.
        let since = openSince ?? now
        openSince = since
        guard now - since >= limits.intervalMilliseconds || changes >= limits.changes else { return nil }

        // Batches are written one at a time, while new changes keep arriving:
        //
        //     put put put      put ... put      put put ...
        //     batch 31         batch 32         open batch
        //     durable          being written    in memory
        //
        // If two are already waiting for the disk, queuing a third would only give a slow disk more fsyncs to do. We
        // let the open batch grow instead, and `isCongested` applies backpressure if that takes too much memory.
        guard file.batchesInFlight < limits.batchesInFlight else { return nil }
        return try commit()
    }

    /// Commits the open batch right away, even if only the applied index has changed. Use it when something needs an
    /// up-to-date file, such as a snapshot or a shutdown. Returns the pages to write, or nil if there aren't any.
    package mutating func commit() throws(BoltError) -> PageBatch? {
        if changes == 0, applied == written { return nil }

        // Store the applied state in the same transaction as the data, so a crash keeps either both or neither.
        try applied.write(ifDifferentFrom: written, to: &file, handles[BackendBucket.meta.rawValue])
        written = applied
        changes = 0
        openSince = nil

        // End the transaction. A crash could still lose the batch, so `durableApplied` can't advance yet. Remember what
        // it should advance to, because `applied` may have moved on by the time the batch is on disk.
        guard let batch = try file.freeze() else { return nil }
        inFlight.append(applied)
        return batch
    }

    /// Call this once the oldest in-flight batch has been written and fsynced. It invalidates the views returned by
    /// earlier reads (Backend-B3).
    package mutating func becameDurable(_ transaction: UInt64) {
        file.becameDurable(transaction)
        durableApplied = inFlight.removeFirst()
    }

    /// Runs one slice (a bounded piece) of a defragmentation. Call it between entries. If the defragmentation pauses
    /// for a commit, that counts as a change, so the commit happens even on an idle member.
    package mutating func defragment(_ work: inout Defragmentation, _ budget: inout Budget) throws(BoltError)
        -> Completion
    {
        let completion = try file.defragment(&work, &budget)
        if work.pause == .forCommit { changes += 1 }
        return completion
    }

    /// When an otherwise idle member should call `commitIfDue` again, or nil if the open batch's timer hasn't started.
    package var nextCommitMilliseconds: Int64? { openSince.map { $0 + limits.intervalMilliseconds } }

    /// Whether the disk has fallen so far behind that the member should stop applying entries until it catches up.
    package var isCongested: Bool {
        file.batchesInFlight >= limits.batchesInFlight && file.residentBytes > limits.residentBytes
    }

    /// Whether a compaction may continue. Deleting is copy-on-write too, and the pages it replaces can't be reused
    /// until after a commit. If a compaction didn't wait for that, the file would grow even as its data shrank.
    package var mayCompact: Bool {
        let isWriting = changes > 0 || file.batchesInFlight > 0
        return !isCongested && !(isWriting && file.hasTooManyPendingPages)
    }

    // MARK: Versions

    /// Returns a read-only version of the latest durable state, for snapshots and hashes. Like a read transaction in
    /// bbolt, it keeps its pages from being reused, so call `unpin` when you're done.
    package mutating func pin() -> FrozenVersion { file.pin() }

    package mutating func unpin(_ version: FrozenVersion) { file.unpin(version) }

    /// The total size of all pages, used or free. This is what etcd reports as the database size.
    package var byteCount: Int { file.byteCount }

    /// The size of the pages in use.
    package var usedByteCount: Int { file.usedByteCount }
}
