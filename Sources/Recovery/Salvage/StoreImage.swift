// StoreImage.swift: the contents of the store as of one log entry, as far as salvage can reconstruct them.
//
// The database's `key` bucket holds one row per change, in revision order (6_0 is the first change in revision 6). A
// row never changes once it's written, so any intact copy of it is as good as the original. The danger lies in the rows
// that we don't find. Without 6_0 below, key a would seem to still be 1, and without 7_0, key b would come back:
//
//     2_0 a=1    3_0 b=1    | 6_0 a=2    7_0 delete b |    8_0 c=1
//                           '---------- a gap --------'
//
// An image therefore tracks its gaps, the revision ranges in which rows may be missing. After the last compaction
// they're easy to spot, because every revision should have a row. Before it, rows have been deleted on purpose, so we
// depend on the structure of the B+tree to tell us that a page is missing.
//
// READ NEXT  Row.swift

internal import Backend
internal import Bytes
internal import EtcdAPI
internal import Identifiers
internal import MVCC
internal import Membership
internal import Protobuf
internal import RaftMessages
internal import WriteAheadLog

/// A range of revisions whose rows may be missing.
typealias Gap = Range<KeyRevision>
/// The key-value pairs in a bucket other than `key`.
typealias BucketContents = [ByteSlice: ByteSlice]

/// An in-memory model of a database, along with what may be wrong with it.
struct StoreImage {
    /// The name of the source that the image came from.
    var source: String
    /// The last log entry applied to the image. The term is zero for etcd 3.4, whose databases don't store it.
    var position = LogPosition()
    /// The store's current revision.
    var revision: Int64 = 1
    /// Sorted by revision.
    var rows: [Row] = []
    /// Sorted by revision, without overlaps.
    var gaps: [Gap] = []
    /// Rows read from pages that predate the last compaction, which may have deleted them.
    var staleRows: Set<KeyRevision> = []
    /// The revision of the last compaction that was requested, or -1 if there's none.
    var scheduledCompaction: Int64 = -1
    /// The revision of the last compaction that finished deleting rows, or -1 if there's none.
    var finishedCompaction: Int64 = -1
    /// The image has every row after this revision, except in its gaps.
    var completeAfter: Int64 = -1
    /// The state that has no revisions: leases, auth data, alarms and members.
    var buckets: [BackendBucket: BucketContents] = [:]
    /// The buckets that may be incomplete.
    var corruptBuckets: Set<BackendBucket> = []
    var version: ClusterVersion?
    /// Whether checksums cover the whole image.
    var isVerified = false
    var warnings = DataLossWarnings()

    /// The store before the first log entry.
    static var empty: StoreImage { StoreImage(source: "the WAL", isVerified: true) }
    static let authBuckets: [BackendBucket] = [.auth, .authUsers, .authRoles]

    // MARK: - Buckets

    subscript(bucket: BackendBucket) -> BucketContents {
        get { buckets[bucket] ?? [:] }
        _modify { yield &buckets[bucket, default: [:]] }
    }

    var isAuthEnabled: Bool { self[.auth]["authEnabled"] == [1] }

    /// The cluster's members, sorted by ID. Omits any that can't be decoded.
    var peers: [ClusterPeer] {
        self[.members].values.compactMap { try? ClusterPeer(json: $0.view) }.sorted { $0.id < $1.id }
    }

    /// Takes the leases and auth data from `newest`. They have no history, so point-in-time recovery keeps the latest.
    mutating func copyUnversionedState(of newest: StoreImage) {
        buckets = newest.buckets
        version = newest.version
        isVerified = newest.isVerified
        warnings.hasLostLeases = newest.warnings.hasLostLeases
        warnings.hasLostUsers = newest.warnings.hasLostUsers
    }

    // MARK: - Rows

    /// Maps each key to the index of its newest row in `rows`.
    func newestRowIndexes() -> [ByteView: Int] {
        var indexes: [ByteView: Int] = [:]
        for index in rows.indices { indexes[rows[index].key] = index }
        return indexes
    }

    /// Returns each key's newest row, which may be a deletion, in revision order.
    func newestRows() -> [Row] { newestRowIndexes().values.sorted().map { rows[$0] } }

    func rowIndex(of revision: KeyRevision) -> Int? {
        let index = rows.partitionPoint { $0.revision < revision }
        return index < rows.count && rows[index].revision == revision ? index : nil
    }

    func row(at revision: KeyRevision) -> Row? { rowIndex(of: revision).map { rows[$0] } }

    /// Adds the rows whose revisions the image doesn't have yet. If several share a revision, the first one wins.
    mutating func add(rows newRows: [Row]) {
        guard !newRows.isEmpty else { return }
        let sortedRows = (rows + newRows).sorted { $0.revision < $1.revision }
        rows = []
        for row in sortedRows where row.revision != rows.last?.revision { rows.append(row) }
        revision = max(revision, rows[rows.count - 1].main)
    }

    /// Returns the image without the changes after revision `limit`, if there's a limit. This doesn't adjust
    /// `position`, which may then be ahead of the rows.
    func truncated(to limit: Int64?) -> StoreImage {
        guard let limit, limit < revision || gaps.last?.upperBound == .end else { return self }
        var image = self
        let end = KeyRevision(first: limit + 1)
        let keptCount = rows.partitionPoint { $0.revision < end }
        image.rows.removeLast(rows.count - keptCount)
        image.gaps = gaps.filter { $0.lowerBound < end }
        image.revision = min(limit, revision)
        return image
    }

    // MARK: - Gaps

    func gap(at revision: KeyRevision) -> Gap? {
        let index = gaps.partitionPoint { $0.upperBound <= revision }
        return index < gaps.count && gaps[index].contains(revision) ? gaps[index] : nil
    }

    func hasGap(in range: Gap) -> Bool {
        let index = gaps.partitionPoint { $0.upperBound <= range.lowerBound }
        return index < gaps.count && gaps[index].overlaps(range)
    }

    /// Adds gaps, merging any that overlap.
    mutating func add(gaps newGaps: [Gap]) {
        let sortedGaps = (gaps + newGaps).filter { !$0.isEmpty }.sorted { $0.lowerBound < $1.lowerBound }
        gaps = []
        for gap in sortedGaps {
            if let previous = gaps.last, gap.lowerBound < previous.upperBound {
                gaps[gaps.count - 1] = previous.lowerBound..<max(previous.upperBound, gap.upperBound)
            } else {
                gaps.append(gap)
            }
        }
    }

    /// Returns the revisions between `completeAfter` and the last row that have no row.
    func missingRevisions() -> [Gap] {
        let firstExpected = KeyRevision(first: max(1, completeAfter) + 1)
        let compactedCount = rows.partitionPoint { $0.revision < firstExpected }
        var missing: [Gap] = []
        var previous: KeyRevision?
        for row in rows.dropFirst(compactedCount) {
            if let previous {
                if !row.revision.follows(previous) { missing.append(previous.successor..<row.revision) }
            } else if row.revision != firstExpected {
                missing.append(firstExpected..<row.revision)
            }
            previous = row.revision
        }
        return missing
    }
}

extension Gap {
    static var all: Gap { KeyRevision.start..<KeyRevision.end }
}

extension Array {
    /// Counts the leading elements that satisfy `isBefore`, by binary search. No later element may satisfy it.
    func partitionPoint(where isBefore: (Element) -> Bool) -> Int {
        var low = 0
        var high = count
        while low < high {
            let middle = (low + high) / 2
            if isBefore(self[middle]) { low = middle + 1 } else { high = middle }
        }
        return low
    }
}
