// TreeWalker.swift: reads a possibly corrupt B+tree into a `StoreImage`, keeping track of what's missing.
//
// A database's root lists its buckets, each of which is a tree of its own. The `key` bucket holds one row per change,
// stored under its revision (40_0 is the first change in revision 40). The others hold leases, users and so on.
//
// A branch stores each child's first key. That lets us check that a page still holds the node that the branch refers
// to. If it doesn't, we know exactly which revisions are affected, and record them as a gap:
//
//                     [ 2_0 -> 7 | 40_0 -> 12 | 75_0 -> 9 ]
//
//     page 7   2_0 ... 39_0       page 12   zeros, or an older node       page 9   75_0 ...
//                                           the gap 40_0 ..< 75_0
//
// This check has two blind spots, which StalePages.swift partly covers. An older version of the same leaf passes it,
// though it may lack the last rows or still have compacted ones. And a bucket's root has no parent to check it against.
//
// READ NEXT  StalePages.swift

internal import Backend
internal import BoltFile
internal import Bytes
internal import EtcdAPI
internal import Identifiers
internal import MVCC
internal import Membership
internal import Protobuf
internal import RaftMessages
internal import WriteAheadLog

/// The state of one walk over one tree. Use a new walker for each root.
struct TreeWalker {
    private struct Element {
        let key: ByteView
        let value: ByteView
    }

    private typealias BucketRoots = [BackendBucket: RawNode.BucketRoot]

    private let pages: PageIndex
    /// We read each page at most once, because corrupt references can form a cycle.
    private var visitedPages = Set<Int>()
    private var pageLimit = Int.max
    /// How much more data we'll accept. Corrupt elements can overlap, making a small file seem to contain gigabytes.
    private var bytesLeft: Int
    /// The leaves in the `key` bucket whose rows were all valid.
    private(set) var intactLeaves = Set<Int>()
    private(set) var corruptBuckets: Set<BackendBucket> = []
    private var rows: [Row] = []
    private var gaps: [Gap] = []
    /// The revision that a restore bumped the store to (`--bump-revision`), or 0 if we saw no sign of that.
    private var bumpedRevision: Int64 = 0

    /// Bounds the recursion in a corrupt tree. Real trees are only a few levels deep.
    private static let maxDepth = 32
    /// Bounds the work spent on a candidate root. A real root and its `meta` bucket take far fewer pages.
    private static let maxPagesForPosition = 32

    init(_ pages: PageIndex) {
        self.pages = pages

        // A small bucket is stored inline, as a value in the root, so its bytes get counted twice.
        bytesLeft = 2 * pages.file.count
    }

    /// Returns the last log entry applied to the tree at `root` without reading its rows, or nil if that's unreadable.
    static func position(of root: UInt64, in pages: PageIndex) -> LogPosition? {
        var walker = TreeWalker(pages)
        walker.pageLimit = maxPagesForPosition
        let buckets = walker.readBucketRoots(in: root)
        return walker.readMetadata(buckets)?.position
    }

    /// Reads the whole tree. Returns nil if we can't tell which log entry it corresponds to.
    mutating func readImage(root: UInt64) -> StoreImage? {
        let buckets = readBucketRoots(in: root)
        guard var image = readMetadata(buckets) else { return nil }
        for bucket in BackendBucket.allCases where bucket != .key && bucket != .meta {
            image[bucket] = readContents(of: bucket, in: buckets)
        }
        image.version = image[.cluster]["clusterVersion"].flatMap { ClusterVersion($0.lossyText) }
        if let keyBucket = buckets[.key] { visit(keyBucket, bounds: .all, depth: 0) } else { gaps = [.all] }

        // Only an empty store can have applied no entries.
        guard image.position.index > .zero || (rows.isEmpty && gaps.isEmpty) else { return nil }
        addRowsAndGaps(to: &image)
        image.corruptBuckets = corruptBuckets
        if !image.gaps.isEmpty { corruptBuckets.insert(.key) }
        return image
    }

    // MARK: - The key bucket

    /// Completes the image with the walk's results, and with the gaps that only the revision numbers reveal.
    private mutating func addRowsAndGaps(to image: inout StoreImage) {
        image.rows = rows
        let lastRevision = max(1, rows.last?.main ?? 1, bumpedRevision)
        image.revision = max(lastRevision, image.scheduledCompaction)

        // The end of the tree may be missing if it doesn't fit the compaction. A compaction can delete the last rows,
        // but only when it's about to finish. And a real revision bump always schedules a compaction.
        let endsBeforeUnfinishedCompaction = image.scheduledCompaction > max(lastRevision, image.finishedCompaction)
        let hasBumpWithoutCompaction = bumpedRevision > max(0, image.scheduledCompaction)
        if endsBeforeUnfinishedCompaction || hasBumpWithoutCompaction {
            let afterLastRow = rows.last?.revision.successor ?? .start
            gaps.append(afterLastRow..<KeyRevision.end)
        }
        image.add(gaps: gaps)
        image.add(gaps: image.missingRevisions().filter { !image.hasGap(in: $0) })

        // If the rows start later than the compaction can explain, we've only read part of the tree.
        let firstUncompacted = KeyRevision(first: max(1, image.scheduledCompaction) + 1)
        if let firstRow = rows.first, firstRow.revision > firstUncompacted {
            image.add(gaps: [KeyRevision.start..<firstRow.revision])
        }
    }

    /// Reads a subtree that should hold the revisions in `bounds`. If it's unreadable, they become a gap.
    private mutating func visit(_ root: RawNode.BucketRoot, bounds: Gap, depth: Int) {
        let located = findNode(at: root) { firstKey in
            depth == 0 || firstKey.flatMap(StoredKey.init)?.revision == bounds.lowerBound
        }
        guard let located, depth < Self.maxDepth else { return gaps.append(bounds) }
        let node = located.node
        if node.isLeaf { return readLeaf(node, at: located.page, bounds: bounds) }

        // Accept children as long as they're in order and within bounds. If that yields too few, the branch is corrupt.
        var children: [(start: KeyRevision, page: UInt64)] = []
        while let child = node.child(children.count), let start = StoredKey(child.firstKey)?.revision {
            let previousStart = children.last?.start ?? .start
            guard bounds.contains(start), start > previousStart else { break }
            children.append((start, child.page))
        }
        guard children.count >= max(1, node.count) else { return gaps.append(bounds) }

        // Each child covers the revisions up to where the next one starts.
        for (index, child) in children.enumerated() {
            let end = index + 1 < children.count ? children[index + 1].start : bounds.upperBound
            visit(.page(child.page), bounds: child.start..<end, depth: depth + 1)
        }
    }

    /// Collects a leaf's valid rows, and records a gap for each run of invalid ones.
    private mutating func readLeaf(_ leaf: RawNode, at page: Int, bounds: Gap) {
        var nextRevision = bounds.lowerBound
        var isInGap = false
        var isIntact = true

        // The count in the header may be corrupt and too low, so we keep reading past it while the rows are valid.
        for index in 0..<leaf.maxElementCount {
            let row = pages.row(index, of: leaf, at: page)
            if let row, row.revision >= nextRevision, bounds.contains(row.revision), row.bytes.count <= bytesLeft {
                bytesLeft -= row.bytes.count
                if isInGap { gaps.append(nextRevision..<row.revision) }
                rows.append(row)
                nextRevision = row.revision.successor
                isInGap = false
            } else if index >= leaf.count {
                break
            } else if let revision = Self.placeholderRevision(at: index, in: leaf) {
                bumpedRevision = max(bumpedRevision, revision)
            } else {
                isInGap = true
                isIntact = false
            }
        }
        if isInGap { gaps.append(nextRevision..<bounds.upperBound) }
        if isIntact { intactLeaves.insert(page) }
    }

    /// Returns an element's revision if it's the empty placeholder that a revision bump writes.
    private static func placeholderRevision(at index: Int, in leaf: RawNode) -> Int64? {
        guard let element = leaf.element(index), element.value.isEmpty else { return nil }
        guard let revision = StoredKey(element.key)?.revision.main.rawValue else { return nil }
        return revision < Row.maxPlausibleNumber ? revision : nil
    }

    // MARK: - The other buckets

    private mutating func readBucketRoots(in root: UInt64) -> BucketRoots {
        var elements: [Element] = []
        _ = collect(.page(root), firstKey: nil, depth: 0, into: &elements)
        var buckets = BucketRoots()
        for element in elements {
            guard let bucket = BackendBucket.allCases.first(where: { $0.name.view == element.key }) else { continue }
            buckets[bucket] = RawNode.BucketRoot(element.value)
        }
        return buckets
    }

    /// Starts an image with the log position and compaction revisions in the `meta` bucket, or returns nil if it's
    /// corrupt.
    private mutating func readMetadata(_ buckets: BucketRoots) -> StoreImage? {
        let meta = readContents(of: .meta, in: buckets)
        guard !corruptBuckets.contains(.meta) else { return nil }

        func number(_ key: ByteSlice) -> Int64? {
            guard let value = meta[key], BackendBucket.meta.isPlausible(key.view, value.view) else { return nil }
            return value.view.bigEndian(at: 0, as: Int64.self)
        }
        var image = StoreImage(source: "")
        image.position = LogPosition(
            term: Term(rawValue: UInt64(number("term") ?? 0)),
            index: LogIndex(rawValue: UInt64(number("consistent_index") ?? 0)))
        image.finishedCompaction = number(StoreImage.finishedCompactionKey) ?? -1
        image.scheduledCompaction = number(StoreImage.scheduledCompactionKey) ?? -1
        image.completeAfter = image.scheduledCompaction
        return image.finishedCompaction <= image.scheduledCompaction ? image : nil
    }

    /// Copies a bucket's valid key-value pairs, and marks the bucket as corrupt if any are invalid or missing.
    private mutating func readContents(of bucket: BackendBucket, in buckets: BucketRoots) -> BucketContents {
        var elements: [Element] = []
        var isComplete = false
        if let root = buckets[bucket] { isComplete = collect(root, firstKey: nil, depth: 0, into: &elements) }

        var contents = BucketContents()
        for element in elements {
            if !pages.isVerified {
                guard bucket.isPlausible(element.key, element.value) else { continue }
                guard !pages.looksOverwritten(element.value) else { continue }
            }
            contents[ByteSlice(copying: element.key)] = ByteSlice(copying: element.value)
        }
        if !isComplete || contents.count < elements.count { corruptBuckets.insert(bucket) }
        return contents
    }

    /// Appends the elements of a subtree that should start with `firstKey`, if given. Returns false if any are missing.
    private mutating func collect(
        _ root: RawNode.BucketRoot, firstKey: ByteView?, depth: Int, into elements: inout [Element]
    ) -> Bool {
        guard depth < Self.maxDepth else { return false }
        let located = findNode(at: root) { firstKey == nil || $0 == firstKey }
        guard let node = located?.node else { return false }

        var isComplete = node.isLeaf || node.count > 0
        for index in 0..<min(node.count, node.maxElementCount) {
            if let element = node.element(index) {
                let size = element.key.count + element.value.count
                guard size <= bytesLeft else { return false }
                bytesLeft -= size
                elements.append(Element(key: element.key, value: element.value))
            } else if let child = node.child(index) {
                if !collect(.page(child.page), firstKey: child.firstKey, depth: depth + 1, into: &elements) {
                    isComplete = false
                }
            } else {
                isComplete = false
            }
        }

        // An inline bucket has no unused space, so leftover bytes mean that the element count is too low.
        if case .inline = root, isComplete {
            var usedBytes = RawNode.headerBytes
            for element in (0..<node.count).compactMap(node.element) {
                usedBytes += RawNode.elementHeaderBytes + element.key.count + element.value.count
            }
            return usedBytes == node.bytes.count
        }
        return isComplete
    }

    /// Follows a reference to a node. Returns nil if no candidate has the expected first key, if we've already visited
    /// the node, or if we've reached `pageLimit`.
    private mutating func findNode(
        at root: RawNode.BucketRoot, isExpected: (_ firstKey: ByteView?) -> Bool
    ) -> PageIndex.LocatedNode? {
        switch root {
        case .inline(let node):
            return PageIndex.LocatedNode(page: 0, node: node)
        case .page(let number):
            guard let located = pages.nodes(for: number).first(where: { isExpected($0.node.firstKey) }) else {
                return nil
            }
            guard visitedPages.count < pageLimit, visitedPages.insert(located.page).inserted else { return nil }
            return located
        }
    }
}

extension BackendBucket {
    private static let integerBytes = 8
    /// A stored revision consists of two integers with an underscore between them.
    private static let revisionBytes = 17

    /// Whether a member could have stored this pair in the bucket. Leases, users and roles repeat their key inside the
    /// value, so we can check one against the other.
    fileprivate func isPlausible(_ key: ByteView, _ value: ByteView) -> Bool {
        func isNumber(bytes: Int) -> Bool {
            value.count == bytes && (0..<Row.maxPlausibleNumber).contains(value.bigEndian(at: 0, as: Int64.self))
        }
        switch self {
        case .meta:
            if key == "consistent_index" || key == "term" { return isNumber(bytes: Self.integerBytes) }
            if key == StoreImage.scheduledCompactionKey.view || key == StoreImage.finishedCompactionKey.view {
                return isNumber(bytes: Self.revisionBytes)
            }
            return key == "confState" || key == "storageVersion"
        case .lease:
            guard key.count == Self.integerBytes, let lease = try? StoredLease(decoding: value) else { return false }
            return lease.id.rawValue == key.bigEndian(at: 0, as: Int64.self)
        case .alarm: return !key.isEmpty && (try? AlarmMember(decoding: key)) != nil
        case .auth:
            if key == "authEnabled" { return value.count == 1 && value[0] <= 1 }
            return key == "authRevision" && isNumber(bytes: Self.integerBytes)
        case .authUsers: return !key.isEmpty && (try? AuthUser(stored: value))?.name == ByteSlice(copying: key)
        case .authRoles: return !key.isEmpty && (try? AuthRole(decoding: value))?.name == ByteSlice(copying: key)
        case .key, .members, .membersRemoved, .cluster: return !key.isEmpty
        }
    }
}
