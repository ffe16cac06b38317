// MVCC.swift: the key-value store, which keeps every version of every key. START HERE.
//
// A write in etcd never overwrites anything. It adds a new version of the key and keeps the old one, which is called
// multi-version concurrency control (MVCC). That way, later writes can't disturb a long read, a watcher that was
// disconnected can replay the events it missed, and a client can tell whether a key changed by comparing two numbers.
//
// Those numbers are revisions. Each Raft log entry that changes keys creates one revision, and its changes are numbered
// by a sub revision, so 6_1 is the second change in revision 6. Even a delete adds a version, called a tombstone (t).
// The backend (the database file) stores the versions in revision order, and an in-memory index finds them by key:
//
//     Raft log       put a=1    put b=1    put a=2    delete b    txn { put a=3, put c=1 }
//     revision       2          3          4          5           6
//
//     `key` bucket   2_0 a=1    3_0 b=1    4_0 a=2    5_0 t b     6_0 a=3    6_1 c=1       in the backend, by revision
//     index          a: 2_0 4_0 6_0        b: 3_0 5_0 t           c: 6_1                   in memory, by key
//
//     get a at revision 5  ->  index: the latest change to a at or before 5 is 4_0  ->  backend: a=2
//
// Every member applies the same entries in the same order, so their histories match byte for byte, which the HashKV
// request lets you verify. The Watch module streams this history to clients. Only compaction ever shrinks it:
// compacting at revision C removes every version that reads at C or later don't need (Compaction.swift).
//
// RULES    MVCC-V1  An operation that puts or deletes keys increments the revision by exactly one. Anything else,
//                   including compaction, leaves it alone.
//          MVCC-V2  An operation that throws `.rejected` hasn't changed anything.
//          MVCC-V3  Every change is recorded in both the index and the backend.
//          MVCC-V4  Keys and values are returned as views: bytes borrowed from the index or the backend's pages.
//                   They're only valid until the store or the backend is next modified.
// IN ETCD    server/storage/mvcc/kvstore.go: store.
// READ NEXT  PutAndDelete.swift: how writes add to the history.

package import Bytes
import Containers
package import EtcdAPI
package import Identifiers
package import Trace

/// The fields of a response header, except for the revision.
@frozen
package struct HeaderFields: Hashable, Sendable {
    package var cluster: ClusterID
    package var member: MemberID
    /// The member's current Raft term.
    package var term: Term

    /// Fields that are left at zero are omitted from the response.
    package init(cluster: ClusterID = .none, member: MemberID = .none, term: Term = .zero) {
        self.cluster = cluster
        self.member = member
        self.term = term
    }

    /// Builds the complete response header for `revision`.
    package func response(at revision: Revision) -> ResponseHeader {
        ResponseHeader(clusterID: cluster, memberID: member, revision: revision, raftTerm: term)
    }
}

/// A put or delete of a single key. One write can make many changes.
package struct Change: Sendable {
    package let revision: KeyRevision
    package let isDelete: Bool
    /// The lease the key is now attached to, if any. Always `.none` for a delete.
    package let lease: LeaseID
    /// The key's row, which is its slot in the index's key table. It stays the same for as long as the key exists.
    package let row: UInt32
}

/// Counts the reads and writes since the store was opened. This only feeds metrics.
///
/// We count the way etcd does. Each comparison in a transaction counts as a range request, and so does reading the
/// previous key-value pair for a put or delete. A transaction only counts if it has more than one operation.
package struct OperationCounts: Sendable {
    package private(set) var puts = 0
    package private(set) var deletions = 0
    package private(set) var transactions = 0
    /// The total size of all keys and values that have been put.
    package private(set) var putBytes = 0
    /// Range requests, puts and deletes combined.
    private var total = 0
    /// The value of `total` when the current transaction began.
    private var totalAtTxnStart = 0

    package var gets: Int { total - puts - deletions }

    mutating func countRange(_ count: Int = 1) { total += count }

    mutating func countPut(bytes: Int) {
        total += 1
        puts += 1
        putBytes += bytes
    }

    mutating func countDeletion() {
        total += 1
        deletions += 1
    }

    mutating func beginTransaction() { totalAtTxnStart = total }
    mutating func endTransaction() { if total > totalAtTxnStart + 1 { transactions += 1 } }

    /// Counts a write transaction's comparisons separately, because etcd runs them in their own read transaction.
    mutating func endComparisons(of txn: TxnRequest.View) {
        guard total > totalAtTxnStart, !RequestCheck.isReadOnly(txn) else { return }
        endTransaction()
        beginTransaction()
    }
}

/// The key-value store: every key and its history.
///
/// The key-value pairs live in the backend's `key` bucket (a bucket is like a table). The store doesn't own the
/// backend, so the caller passes it to each operation. Key-value pairs are stored in the same Protobuf encoding that
/// responses use, which lets a range request simply copy them out.
///
/// The index exists only in memory and is rebuilt on every startup (IndexRestore.swift).
package struct Store: ~Copyable {
    /// A compiler hint (PassedByAddress.swift).
    private let passedByAddress = PassedByAddress()

    /// The current revision. A new store starts at 1, so the first write gets revision 2.
    package internal(set) var revision: Revision
    /// The revision of the last compaction, or -1 if there hasn't been one. Reads at older revisions are rejected.
    package internal(set) var compacted: Revision
    package var trace: Tracer
    /// The changes made by the latest write, in order. The next write or call to `compact` clears them.
    package internal(set) var changes: [Change] = []
    /// Whether any key in `changes` has a lease or just lost one. If not, the state machine can skip lease bookkeeping.
    package internal(set) var affectsLeases = false

    package internal(set) var operations = OperationCounts()
    /// The number of changes that compactions have deleted since the store was opened.
    package internal(set) var compactedChanges = 0

    var index: KeyIndex
    var compaction: Compaction
    /// The number of long reads in progress at each revision. A compaction waits for those that are older than its
    /// target, so it can't delete versions they still need (MVCC-G1).
    var keptRevisions: [Int64: Int] = [:]
    /// Cached key counts that speed up paginated range requests (PageCounts.swift).
    var pageCounts = PageCounts()
    /// The hashes computed by recent compactions, newest last.
    package internal(set) var compactionHashes: [KeyspaceHash] = []
    /// A reusable buffer for encoding the key-value pair we're about to store.
    var scratch = ByteBuffer(capacity: 4096)

    init(index: consuming KeyIndex, revision: Revision, compacted: Revision, finished: Revision, trace: Tracer) {
        self.index = index
        self.revision = revision
        self.compacted = compacted
        self.trace = trace
        compaction = Compaction(target: finished, finished: finished)
    }

    /// The index's hash seed. It must stay secret, or a client could pick keys whose hashes collide.
    package var seed: UInt64 { index.seed }
    /// The number of keys that exist at the current revision.
    package var existingKeyCount: Int { index.table.existingCount }
    /// The number of keys in the index, including deleted keys that have not been compacted yet.
    package var keyCount: Int { index.count }
    /// The number of changes in the index, not counting each key's latest.
    package var olderChangeCount: Int { index.table.olderCount }
    /// The memory used by the index.
    package var indexBytes: Int { index.byteCount }

    /// Returns the key in the given index row. The view is valid until the next write or compaction step.
    package func key(_ row: UInt32) -> ByteView { index.key(row) }
    package func key(of change: Change) -> ByteView { key(change.row) }

    /// Empties `changes`, and releases its memory if the last write was unusually large.
    mutating func clearChanges() {
        if changes.capacity > 4096 { changes = [] }
        changes.removeAll(keepingCapacity: true)
        affectsLeases = false
    }

    /// Checks the index's invariants for tests. Returns a description of the first violation, or nil.
    package func check() -> String? { index.check() }
}
