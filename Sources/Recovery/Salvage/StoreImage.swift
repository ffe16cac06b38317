// StoreImage.swift: the store after one entry of the log, as far as the sources show it.
//
// The bucket `key` is a list of ROWS, one for each change, in the order of their revisions. A row never changes once it
// is written, so wherever we find one, it tells the truth about its revision. The danger is the row that we do not
// find. Without 6_0 below, a would seem to be 1, and without 7_0, b would come back:
//
//     2_0 a=1    3_0 b=1    | 6_0 a=2    7_0 delete b |    8_0 c=1
//                           '---------- a gap --------'
//
// An image therefore lists its GAPS, the ranges of revisions in which rows may be missing. After the last compaction
// they are easy to find, because each revision has a row. Before it, only the tree can tell that a page is missing.
//
// READ NEXT  WALScanner.swift

internal import Backend
internal import Bytes
internal import EtcdAPI
internal import Identifiers
internal import MVCC
internal import Membership
internal import Protobuf
internal import RaftMessages
internal import WriteAheadLog

typealias Gap = Range<KeyRevision>
/// The content of a bucket other than `key`.
typealias BucketContents = [ByteSlice: ByteSlice]

struct StoreImage {
    var source: String
    /// The last entry that it contains. A database of etcd 3.4 has no term.
    var position = LogPosition()
    var revision: Int64 = 1
    /// In ascending order.
    var rows: [Row] = []
    var gaps: [Gap] = []
    /// The rows of pages from before the compaction, which may have deleted them.
    var staleRows: Set<KeyRevision> = []
    /// The revision of the last compaction, and of the last one that has deleted all its rows.
    var scheduledCompaction: Int64 = -1
    var finishedCompaction: Int64 = -1
    /// Each later revision has its rows, except in the gaps.
    var completeAfter: Int64 = -1
    var buckets: [BackendBucket: BucketContents] = [:]
    var corruptBuckets: Set<BackendBucket> = []
    var version: ClusterVersion?
    /// Whether checksums cover all of it.
    var isVerified = false
    var warnings = DataLossWarnings()

    static var empty: StoreImage { StoreImage(source: "the WAL", isVerified: true) }
    static let authBuckets: [BackendBucket] = [.auth, .authUsers, .authRoles]


    subscript(bucket: BackendBucket) -> BucketContents {
        get { buckets[bucket] ?? [:] }
        _modify { yield &buckets[bucket, default: [:]] }
    }

    var isAuthEnabled: Bool { self[.auth]["authEnabled"] == [1] }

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

    /// For each key, the position of its newest row.
    func newestRowIndexes() -> [ByteView: Int] {
        var indexes: [ByteView: Int] = [:]
        for index in rows.indices { indexes[rows[index].key] = index }
        return indexes
    }

    /// The newest row of each key, in the order of their revisions.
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

    /// The image without the changes after a revision. It keeps its position, which no longer fits.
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
    /// A binary search. `isBefore` must be true for the first elements, and false for all others.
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
