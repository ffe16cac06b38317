// MVCC.swift: the key-value store, which keeps every version of every key. START HERE.
//
// In etcd, the value of a key depends on the revision at which you read it. A write adds a new version and keeps
// the old one. This is multi-version concurrency control (MVCC), and it has three uses: a read at an old revision
// is not disturbed by later writes, a watcher that was disconnected can receive the events it missed, and a client
// can tell whether a key has changed by comparing two numbers.
//
//     log            put a=1    put b=1    put a=2    delete b    txn { put a=3, put c=1 }
//     revision       2          3          4          5           6
//
//     bucket `key`   2_0 a=1    3_0 b=1    4_0 a=2    5_0 t b     6_0 a=3    6_1 c=1       in the file, by revision
//     index          a: 2_0 4_0 6_0        b: 3_0 5_0 t           c: 6_1                   in memory, by key
//                    (`t` marks a deletion)
//
//     get a at revision 5  ->  index: the newest change of a that is not after 5 is 4_0  ->  file: a=2
//
// REVISIONS. Each log entry that puts or deletes keys creates one revision; other entries create none. If a
// transaction makes several changes, they share the revision and are numbered within it (the sub revision): 6_1 is the
// second change of revision 6, and 5_0 t is a deletion, called a tombstone. All members apply the same entries in the
// same order, so they all store the same revisions, byte for byte. The request HashKV checks this.
//
// The pairs are in the database file, and the index is in memory. Only a COMPACTION deletes history: at revision C, it
// removes everything that no read at C or later needs (Compaction.swift). The module Watch sends the changes to
// clients.
//
// RULES    MVCC-V1  An operation that puts or deletes keys increases the revision by one. Other operations, such as a
//                   compaction, do not change it.
//          MVCC-V2  An operation that throws `.rejected` has changed nothing.
//          MVCC-V3  Every change is recorded in both the index and the file.
//          MVCC-V4  Keys and values are returned as views, which point to memory of the index or to pages of the file.
//                   They are valid until the next change of the store or the backend.
// IN ETCD    server/storage/mvcc/kvstore.go: store.
// READ NEXT  PutAndDelete.swift: put and delete.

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

    /// The whole header.
    package func response(at revision: Revision) -> ResponseHeader {
        ResponseHeader(clusterID: cluster, memberID: member, revision: revision, raftTerm: term)
    }
}

/// One key that a write has changed.
package struct Change: Sendable {
    package let revision: KeyRevision
    package let isDelete: Bool
    /// For a put: the lease that the key is now attached to.
    package let lease: LeaseID
    /// The key's row in the index. The key keeps this number while it exists.
    package let row: UInt32
}

/// How often keys were read and written since the store was opened, for the server's metrics.
///
/// The rules are etcd's. A comparison in a transaction counts as a get, and so does reading the previous pair for a put
/// or a deletion. Transactions count if they consist of several operations.
package struct OperationCounts: Sendable {
    package private(set) var puts = 0
    package private(set) var deletions = 0
    package private(set) var transactions = 0
    /// The size of the keys and values of all puts.
    package private(set) var putBytes = 0
    private var all = 0
    /// The value of `all` when the current transaction began.
    private var before = 0

    package var gets: Int { all - puts - deletions }

    mutating func countGet(_ count: Int = 1) { all += count }

    mutating func countPut(bytes: Int) {
        all += 1
        puts += 1
        putBytes += bytes
    }

    mutating func countDeletion() {
        all += 1
        deletions += 1
    }

    mutating func beginTransaction() { before = all }
    mutating func endTransaction() { if all > before + 1 { transactions += 1 } }

    /// If a transaction can write, its comparisons count as a transaction of their own.
    mutating func endComparisons(of txn: TxnRequest.View) {
        guard all > before, !RequestCheck.isReadOnly(txn) else { return }
        endTransaction()
        beginTransaction()
    }
}

/// All keys with their history.
///
/// The key-value pairs are in the database file, in a table that etcd calls the bucket `key`. The module Backend gives
/// access to the file, and the caller passes it to each operation. The index is in memory and is rebuilt at each start
/// (IndexRestore.swift). The file stores each pair in the encoding of the response, so a get only copies it.
package struct Store: ~Copyable {
    private let passedByAddress = PassedByAddress()

    /// The newest revision. An empty store has revision 1.
    package internal(set) var revision: Revision
    /// The revision of the last compaction; -1 before the first one. Reads at older revisions are rejected.
    package internal(set) var compacted: Revision
    package var trace: Tracer
    /// The changes of the last write, in order. Valid until the next one.
    package internal(set) var changes: [Change] = []
    /// Whether any of these keys has a lease, or had one before.
    package internal(set) var concernsLeases = false

    package internal(set) var operations = OperationCounts()
    /// The number of changes that compactions have deleted since the store was opened.
    package internal(set) var compactedChanges = 0

    var index: KeyIndex
    var compaction: Compaction
    /// The revisions at which long reads are in progress, with the number of reads. They delay compactions (MVCC-G1).
    var keptRevisions: [Int64: Int] = [:]
    var pageCounts = PageCounts()
    /// The hashes computed by the last compactions, newest last.
    package internal(set) var compactionHashes: [KeyspaceHash] = []
    /// Reused memory for encoding the pair that is about to be stored.
    var scratch = ByteBuffer(capacity: 4096)

    init(index: consuming KeyIndex, revision: Revision, compacted: Revision, finished: Revision, trace: Tracer) {
        self.index = index
        self.revision = revision
        self.compacted = compacted
        self.trace = trace
        compaction = Compaction(target: finished, finished: finished)
    }

    /// The secret seed of the index: with a known one, a client could choose keys whose hashes collide.
    package var seed: UInt64 { index.seed }
    /// The number of keys that exist at the current revision.
    package var existingKeyCount: Int { index.table.existingCount }
    /// The number of keys in the index, including deleted keys that have not been compacted yet.
    package var keyCount: Int { index.count }
    /// The number of changes in the index, not counting the newest one of each key.
    package var olderChangeCount: Int { index.table.olderCount }
    /// The memory used by the index.
    package var indexBytes: Int { index.byteCount }

    /// The key with this row in the index. Valid until the next write or slice of a compaction.
    package func key(_ row: UInt32) -> ByteView { index.key(row) }
    package func key(of change: Change) -> ByteView { key(change.row) }

    /// Empties `changes`, and releases its memory if the last write was unusually large.
    mutating func clearChanges() {
        if changes.capacity > 4096 { changes = [] }
        changes.removeAll(keepingCapacity: true)
        concernsLeases = false
    }

    /// Checks the rules of the index, for tests. Returns a description of the first problem.
    package func check() -> String? { index.check() }
}
