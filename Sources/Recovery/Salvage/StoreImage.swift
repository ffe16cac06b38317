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

/// One change of one key. It refers to the bytes of its source.
struct Row {
    let stored: StoredKey
    let key: ByteView
    /// The encoded `KeyValue`.
    let bytes: ByteView
    /// Whether a checksum covers it: that of a record in the log, or of a backup.
    var isVerified = false
    /// Whether there is a sign that its bytes have changed.
    var isSuspect = false
    /// Whether the log has all entries that can have written it, and none of them has.
    var isRefuted = false
    /// The page on which its leaf begins.
    var page: UInt32 = 0
    /// Where its bytes begin in their sector of the disk.
    var offsetInSector: UInt16 = 0

    /// Higher numbers can only be corruption, and could overflow.
    static let maxPlausibleNumber: Int64 = 1 << 61

    /// Nil unless this is what a member writes. A put repeats its revision, which exposes most misplaced bytes.
    init?(_ stored: StoredKey, _ bytes: ByteView) {
        guard let keyValue = try? KeyValue.View(decoding: bytes), !keyValue.key.isEmpty else { return nil }
        let main = stored.revision.main
        let isPut =
            keyValue.modRevision == main && keyValue.createRevision > .zero && keyValue.createRevision <= main
            && 1..<Self.maxPlausibleNumber ~= keyValue.version
        let isDeletion = keyValue.version == 0 && keyValue.value.isEmpty
        guard 2..<Self.maxPlausibleNumber ~= main.rawValue, stored.isTombstone ? isDeletion : isPut else { return nil }
        self.stored = stored
        self.bytes = bytes
        key = keyValue.key
    }

    var revision: KeyRevision { stored.revision }
    var main: Int64 { stored.revision.main.rawValue }
    var isPut: Bool { !stored.isTombstone }
    var keyValue: KeyValue.View { (try? KeyValue.View(decoding: bytes)) ?? KeyValue.View() }

    func isSame(as other: Row) -> Bool { stored == other.stored && bytes == other.bytes }
}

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
    static let userBuckets: [BackendBucket] = [.auth, .authUsers, .authRoles]

    subscript(bucket: BackendBucket) -> BucketContents {
        get { buckets[bucket] ?? [:] }
        _modify { yield &buckets[bucket, default: [:]] }
    }

    var hasAuth: Bool { self[.auth]["authEnabled"] == [1] }

    var peers: [ClusterPeer] {
        self[.members].values.compactMap { try? ClusterPeer(json: $0.view) }.sorted { $0.id < $1.id }
    }

    /// For each key, the position of its newest row.
    func newestRowIndexes() -> [ByteView: Int] {
        var positions: [ByteView: Int] = [:]
        for position in rows.indices { positions[rows[position].key] = position }
        return positions
    }

    /// The newest row of each key, in the order of their revisions.
    func newestRows() -> [Row] { newestRowIndexes().values.sorted().map { rows[$0] } }

    func rowIndex(of revision: KeyRevision) -> Int? {
        let position = rows.partitionPoint { $0.revision < revision }
        return position < rows.count && rows[position].revision == revision ? position : nil
    }

    func row(at revision: KeyRevision) -> Row? { rowIndex(of: revision).map { rows[$0] } }

    func gap(at revision: KeyRevision) -> Gap? {
        let position = gaps.partitionPoint { $0.upperBound <= revision }
        return position < gaps.count && gaps[position].contains(revision) ? gaps[position] : nil
    }

    func hasGap(in range: Gap) -> Bool {
        let position = gaps.partitionPoint { $0.upperBound <= range.lowerBound }
        return position < gaps.count && gaps[position].overlaps(range)
    }

    /// Keeps the gaps in order, and joins those that overlap.
    mutating func add(gaps new: [Gap]) {
        gaps = (gaps + new).filter { !$0.isEmpty }.sorted { $0.lowerBound < $1.lowerBound }.reduce(into: []) {
            guard let last = $0.last, $1.lowerBound < last.upperBound else { return $0.append($1) }
            $0[$0.count - 1] = last.lowerBound..<max(last.upperBound, $1.upperBound)
        }
    }

    /// Adds rows, unless it has their revisions already. Of two with the same revision, the first one is taken.
    mutating func add(rows new: [Row]) {
        guard !new.isEmpty else { return }
        rows = (rows + new).sorted { $0.revision < $1.revision }.reduce(into: []) {
            if $0.last?.revision != $1.revision { $0.append($1) }
        }
        revision = max(revision, rows[rows.count - 1].main)
    }

    /// The revisions after the compaction that have no row.
    func missingRevisions() -> [Gap] {
        let first = KeyRevision(first: max(1, completeAfter) + 1)
        var missing: [Gap] = []
        var previous: KeyRevision?
        for row in rows.dropFirst(rows.partitionPoint { $0.revision < first }) {
            if previous.map({ !row.revision.follows($0) }) ?? (row.revision != first) {
                missing.append((previous?.successor ?? first)..<row.revision)
            }
            previous = row.revision
        }
        return missing
    }

    /// The image without the changes after a revision. It keeps its position, which no longer fits.
    func truncated(to limit: Int64?) -> StoreImage {
        guard let limit, limit < revision || gaps.last?.upperBound == .end else { return self }
        var image = self
        let end = KeyRevision(first: limit + 1)
        image.rows.removeLast(rows.count - rows.partitionPoint { $0.revision < end })
        image.gaps = gaps.filter { $0.lowerBound < end }
        image.revision = min(limit, revision)
        return image
    }

    /// Leases, users and roles have no revisions, so there is only their newest state.
    mutating func copyUnversionedState(of newest: StoreImage) {
        buckets = newest.buckets
        version = newest.version
        isVerified = newest.isVerified
        (warnings.hasLostLeases, warnings.hasLostUsers) = (newest.warnings.hasLostLeases, newest.warnings.hasLostUsers)
    }
}

extension Gap {
    static var all: Gap { KeyRevision.start..<KeyRevision.end }
}

extension KeyRevision {
    init(first main: Int64) { self.init(main: Revision(rawValue: main), sub: 0) }

    static let start = KeyRevision(first: 0)
    /// The upper bound of a gap after which there may be nothing.
    static let end = KeyRevision(first: .max)

    var successor: KeyRevision { KeyRevision(main: main, sub: sub + 1) }

    /// Whether this can be the next change after the other.
    func follows(_ other: KeyRevision) -> Bool {
        self == other.successor || self == KeyRevision(first: other.main.rawValue + 1)
    }
}

extension Array {
    /// A binary search. `isBefore` must be true for the first elements, and false for all others.
    func partitionPoint(where isBefore: (Element) -> Bool) -> Int {
        var (low, high) = (0, count)
        while low < high {
            let middle = (low + high) / 2
            if isBefore(self[middle]) { low = middle + 1 } else { high = middle }
        }
        return low
    }
}
