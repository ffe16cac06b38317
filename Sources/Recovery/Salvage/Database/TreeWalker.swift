// TreeWalker.swift: reading the tree below one root, and noting what is missing in it.
//
// A branch stores the first key of each child. That tells us whether a page is the one that the branch means, and if it
// is not, which revisions are missing:
//
//                     [ 2_0 -> 7 | 40_0 -> 12 | 75_0 -> 9 ]
//
//     page 7   2_0 ... 39_0       page 12   zeros, or an older node       page 9   75_0 ...
//                                           the gap 40_0 ..< 75_0
//
// An older version of the same leaf passes this test. It may lack the last rows, or still have rows that a compaction
// has deleted. And nothing vouches for the first page of a bucket.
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

struct TreeWalker {
    private typealias Elements = [(key: ByteView, value: ByteView)]

    private let pages: PageIndex
    /// A corrupt reference can lead in a circle.
    private var visited = Set<Int>()
    private var pageLimit = Int.max
    /// Corrupt elements can overlap, so that a small file seems to contain gigabytes.
    private var bytesLeft: Int
    /// The leaves whose rows were all taken.
    private(set) var intactLeaves = Set<Int>()
    private(set) var corruptBuckets: Set<BackendBucket> = []
    private var rows: [Row] = []
    private var gaps: [Gap] = []
    /// The revision to which a restore has raised the store, with a row that has no key.
    private var raised: Int64 = 0

    private static let deepest = 32

    /// The elements of an inline bucket count twice.
    init(_ pages: PageIndex) { (self.pages, bytesLeft) = (pages, 2 * pages.file.count) }

    static func position(of root: UInt64, in pages: PageIndex) -> LogPosition? {
        var walk = TreeWalker(pages)
        walk.pageLimit = 32
        return walk.header(walk.buckets(in: root))?.position
    }

    /// Nil if the root does not say to which entry it belongs.
    mutating func image(root: UInt64) -> StoreImage? {
        let buckets = buckets(in: root)
        guard var image = header(buckets) else { return nil }
        for bucket in BackendBucket.allCases where bucket != .key && bucket != .meta {
            image[bucket] = content(of: bucket, in: buckets)
        }
        image.version = image[.cluster]["clusterVersion"].flatMap { ClusterVersion($0.lossyText) }
        if let keys = buckets[.key] { visit(keys, .all, depth: 0) } else { gaps = [.all] }
        guard image.position.index > .zero || (rows.isEmpty && gaps.isEmpty) else { return nil }
        image.rows = rows
        let last = max(1, rows.last?.main ?? 1, raised)
        // A compaction can delete the last rows, but only shortly before it is finished.
        if image.scheduledCompaction > max(last, image.finishedCompaction) || raised > max(0, image.scheduledCompaction)
        {
            gaps.append((rows.last?.revision.successor ?? .start) ..< .end)
        }
        image.revision = max(last, image.scheduledCompaction)
        image.add(gaps: gaps)
        image.add(gaps: image.missingRevisions().filter { !image.hasGap(in: $0) })
        // A tree that begins too late is only a part of one.
        if let first = rows.first, first.revision > KeyRevision(first: max(1, image.scheduledCompaction) + 1) {
            image.add(gaps: [KeyRevision.start..<first.revision])
        }
        image.corruptBuckets = corruptBuckets
        if !image.gaps.isEmpty { corruptBuckets.insert(.key) }
        return image
    }

    // MARK: The bucket `key`

    private mutating func visit(_ root: RawNode.BucketRoot, _ bounds: Gap, depth: Int) {
        let found = node(at: root) { depth == 0 || $0.flatMap(StoredKey.init)?.revision == bounds.lowerBound }
        guard let (page, node) = found, depth < Self.deepest else { return gaps.append(bounds) }
        if node.isLeaf { return read(node, at: page, bounds) }
        var children: [(first: KeyRevision, page: UInt64)] = []
        while let child = node.child(children.count), let first = StoredKey(child.firstKey)?.revision,
            bounds.contains(first), first > children.last?.first ?? .start
        {
            children.append((first, child.page))
        }
        guard children.count >= max(1, node.count) else { return gaps.append(bounds) }
        for (index, child) in children.enumerated() {
            let end = index + 1 < children.count ? children[index + 1].first : bounds.upperBound
            visit(.page(child.page), child.first..<end, depth: depth + 1)
        }
    }

    /// The count in the header may be too low, so we read on as long as there are valid rows.
    private mutating func read(_ leaf: RawNode, at page: Int, _ bounds: Gap) {
        var next = bounds.lowerBound
        var isBroken = false
        var isIntact = true
        for index in 0..<leaf.bytes.count / 16 {
            if let row = pages.row(index, of: leaf, at: page), row.revision >= next, bounds.contains(row.revision),
                row.bytes.count <= bytesLeft
            {
                bytesLeft -= row.bytes.count
                if isBroken { gaps.append(next..<row.revision) }
                rows.append(row)
                next = row.revision.successor
                isBroken = false
            } else if index >= leaf.count {
                break
            } else if let element = leaf.element(index), element.value.isEmpty, let stored = StoredKey(element.key),
                stored.revision.main.rawValue < Row.maxPlausibleNumber
            {
                raised = max(raised, stored.revision.main.rawValue)
            } else {
                isBroken = true
                isIntact = false
            }
        }
        if isBroken { gaps.append(next..<bounds.upperBound) }
        if isIntact { intactLeaves.insert(page) }
    }

    // MARK: The other buckets

    private mutating func buckets(in root: UInt64) -> [BackendBucket: RawNode.BucketRoot] {
        var elements = Elements()
        _ = collect(.page(root), first: nil, depth: 0, into: &elements)
        var buckets: [BackendBucket: RawNode.BucketRoot] = [:]
        for element in elements {
            guard let bucket = BackendBucket.allCases.first(where: { $0.name.view == element.key }) else { continue }
            buckets[bucket] = RawNode.BucketRoot(element.value)
        }
        return buckets
    }

    /// An image with the content of the bucket `meta`.
    private mutating func header(_ buckets: [BackendBucket: RawNode.BucketRoot]) -> StoreImage? {
        let meta = content(of: .meta, in: buckets)
        guard !corruptBuckets.contains(.meta) else { return nil }
        func number(_ name: ByteSlice) -> Int64? {
            meta[name].flatMap { BackendBucket.meta.accepts(name.view, $0.view) ? $0.view.bigEndian(at: 0) : nil }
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

    private mutating func content(
        of bucket: BackendBucket, in buckets: [BackendBucket: RawNode.BucketRoot]
    ) -> BucketContents {
        var elements = Elements()
        let isWhole = buckets[bucket].map { collect($0, first: nil, depth: 0, into: &elements) } ?? false
        var content = BucketContents()
        for (key, value) in elements
        where pages.isVerified || (bucket.accepts(key, value) && !pages.looksOverwritten(value)) {
            content[ByteSlice(copying: key)] = ByteSlice(copying: value)
        }
        if !isWhole || content.count < elements.count { corruptBuckets.insert(bucket) }
        return content
    }

    /// Returns false if elements are missing.
    private mutating func collect(
        _ root: RawNode.BucketRoot, first: ByteView?, depth: Int, into elements: inout Elements
    ) -> Bool {
        guard depth < Self.deepest, let node = node(at: root, beginning: { first == nil || $0 == first })?.node else {
            return false
        }
        var isWhole = node.isLeaf || node.count > 0
        for index in 0..<min(node.count, node.bytes.count / 16) {
            if let element = node.element(index) {
                guard element.key.count + element.value.count <= bytesLeft else { return false }
                bytesLeft -= element.key.count + element.value.count
                elements.append((element.key, element.value))
            } else if let child = node.child(index) {
                if !collect(.page(child.page), first: child.firstKey, depth: depth + 1, into: &elements) {
                    isWhole = false
                }
            } else {
                isWhole = false
            }
        }
        // An inline bucket has no unused bytes, so a count that is too low shows.
        if case .inline = root, isWhole {
            let used = (0..<node.count).compactMap(node.element).reduce(16) { $0 + 16 + $1.key.count + $1.value.count }
            return used == node.bytes.count
        }
        return isWhole
    }

    private mutating func node(
        at root: RawNode.BucketRoot, beginning isRight: (_ firstKey: ByteView?) -> Bool
    ) -> (page: Int, node: RawNode)? {
        switch root {
        case .inline(let node): return (0, node)
        case .page(let number):
            let found = pages.nodes(for: number).first {
                isRight($0.node.element(0)?.key ?? $0.node.child(0)?.firstKey)
            }
            return found.flatMap { visited.count < pageLimit && visited.insert($0.page).inserted ? $0 : nil }
        }
    }
}

extension BackendBucket {
    /// Whether a member can have written this. Most values repeat their key.
    fileprivate func accepts(_ key: ByteView, _ value: ByteView) -> Bool {
        func isNumber(bytes: Int) -> Bool {
            value.count == bytes && 0..<Row.maxPlausibleNumber ~= value.bigEndian(at: 0, as: Int64.self)
        }
        switch self {
        case .meta:
            if key == "consistent_index" || key == "term" { return isNumber(bytes: 8) }
            if key == StoreImage.scheduledCompactionKey.view || key == StoreImage.finishedCompactionKey.view {
                return isNumber(bytes: 17)
            }
            return key == "confState" || key == "storageVersion"
        case .lease:
            return key.count == 8 && (try? StoredLease(decoding: value))?.id.rawValue == key.bigEndian(at: 0)
        case .alarm: return !key.isEmpty && (try? AlarmMember(decoding: key)) != nil
        case .auth:
            return key == "authEnabled"
                ? value.count == 1 && value[0] <= 1 : key == "authRevision" && isNumber(bytes: 8)
        case .authUsers: return !key.isEmpty && (try? AuthUser(decoding: value))?.name == ByteSlice(copying: key)
        case .authRoles: return !key.isEmpty && (try? AuthRole(decoding: value))?.name == ByteSlice(copying: key)
        case .key, .members, .membersRemoved, .cluster: return !key.isEmpty
        }
    }
}
