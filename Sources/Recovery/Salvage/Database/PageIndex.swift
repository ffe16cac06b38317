// PageIndex.swift: finds the B+tree nodes in a corrupt database file without following the tree.
//
// Reading a tree from the top misses everything below a corrupt page. But every node starts with its own page number
// and type, so one pass over the file can find the roots and leaves directly, even on free pages. The same pass finds
// misplaced nodes, whose page number doesn't match where they are.
//
// This file also decodes a leaf's rows (stored changes to keys). Pages have no checksums, so it looks for other signs
// that a value has been overwritten.
//
// READ NEXT  TreeWalker.swift

internal import BoltFile
internal import Bytes
internal import Identifiers
internal import MVCC
internal import RaftMessages
internal import WriteAheadLog

/// The locations of the nodes in one database file.
struct PageIndex {
    /// A node and the page on which we found it.
    struct LocatedNode {
        let page: Int
        let node: RawNode
    }

    let file: ByteView
    let raw: RawPages
    /// Whether the file is a backup with a valid checksum.
    let isVerified: Bool
    /// The pages that hold a leaf, except for misplaced nodes and those in `roots`.
    private(set) var leaves: [Int] = []
    /// The pages that look like a current or former root of the whole database.
    private var roots: [UInt64] = []
    /// Maps a page number to the other pages whose nodes claim that number.
    private var misplaced: [UInt64: [Int]] = [:]

    /// Bounds the cost of a lookup when many nodes claim the same page number.
    private static let maxMisplacedCopies = 4
    /// How many roots `newestRoots` returns. Each one is another chance of a usable tree, but costs a full tree walk.
    private static let maxCandidateRoots = 3
    /// How many of a value's bytes must lie in a zeroed sector to make it suspect. Fewer would raise false alarms,
    /// since many values end in a few zeros and the unused rest of their page is zeros too.
    private static let minZeroedBytes = 4
    private static let pagesPerProgressReport = 4096

    // MARK: - Finding nodes

    /// Scans every page, unless the file is a verified backup, whose tree we can simply follow.
    init(_ file: ByteView, isVerified: Bool, progress: (_ done: Int, _ total: Int) -> Void) {
        self.file = file
        self.isVerified = isVerified
        raw = RawPages(file)
        guard !isVerified else { return }

        for page in 0..<raw.count {
            if page % Self.pagesPerProgressReport == 0 { progress(page, raw.count) }
            guard let node = raw.node(at: page) else { continue }
            if node.number != UInt64(page) {
                let copyCount = misplaced[node.number, default: []].count
                if copyCount < Self.maxMisplacedCopies { misplaced[node.number, default: []].append(page) }
            } else if node.firstKey == "alarm" {
                // A root lists the database's buckets by name, and this name sorts first.
                roots.append(node.number)
            } else if node.isLeaf {
                leaves.append(page)
            }
        }
    }

    /// Returns the newest few roots whose last applied log entry is in the given range, newest first.
    func newestRoots(after minIndex: LogIndex, upTo maxIndex: LogIndex?) -> [UInt64] {
        var candidates: [(root: UInt64, index: LogIndex)] = []
        for root in roots {
            guard let position = TreeWalker.position(of: root, in: self), position.index > minIndex else { continue }
            if let maxIndex, position.index > maxIndex { continue }
            candidates.append((root, position.index))
        }
        candidates.sort { $0.index > $1.index }
        return candidates.prefix(Self.maxCandidateRoots).map(\.root)
    }

    /// Returns the nodes that claim to be page `number`, starting with the one that's in the right place.
    func nodes(for number: UInt64) -> [LocatedNode] {
        let candidatePages = [Int(clamping: number)] + misplaced[number, default: []]
        return candidatePages.compactMap { page in
            guard let node = raw.node(at: page), node.number == number else { return nil }
            return LocatedNode(page: page, node: node)
        }
    }

    // MARK: - Reading rows

    /// Decodes one of a leaf's elements, or returns nil if it isn't a valid row.
    func row(_ index: Int, of leaf: RawNode, at page: Int) -> Row? {
        guard let element = leaf.element(index), let stored = StoredKey(element.key) else { return nil }
        guard var row = Row(stored, element.value) else { return nil }
        row.offsetInSector = UInt16(element.value.offset(in: file) % Frame.sectorBytes)
        row.isSuspect = looksOverwritten(element.value)
        row.isVerified = isVerified && !row.isSuspect
        row.page = UInt32(clamping: page)
        return row
    }

    /// Returns a leaf's rows as non-empty runs. An invalid or out-of-order row ends a run, as rows may be missing
    /// there.
    func runsOfRows(at page: Int) -> [[Row]] {
        guard let leaf = raw.node(at: page) else { return [] }
        var runs: [[Row]] = []
        var previousRevision: KeyRevision?
        for index in 0..<min(leaf.count, raw.pageSize / RawNode.elementHeaderBytes) {
            guard let row = row(index, of: leaf, at: page) else {
                previousRevision = nil
                continue
            }
            if let previousRevision, row.revision > previousRevision {
                runs[runs.count - 1].append(row)
            } else {
                runs.append([row])
            }
            previousRevision = row.revision
        }
        return runs
    }

    /// Whether part of `value`, which must point into the file, seems to have been overwritten by zeros or another
    /// node. Checking the tree wouldn't reveal that, because a large value continues over pages that have no header.
    func looksOverwritten(_ value: ByteView) -> Bool {
        guard !value.isEmpty else { return false }
        let start = value.offset(in: file)
        let end = start + value.count

        // A backup's checksum doesn't prove that the member was healthy, but we require stronger evidence against it.
        if isVerified { return containsZeroedPage(from: start, to: end) }

        let firstSector = start / Frame.sectorBytes * Frame.sectorBytes
        for sectorStart in stride(from: firstSector, to: end, by: Frame.sectorBytes) {
            let sectorEnd = sectorStart + Frame.sectorBytes
            let overlap = min(end, sectorEnd) - max(start, sectorStart)
            if overlap >= Self.minZeroedBytes, file[sectorStart..<min(sectorEnd, file.count)].isAllZero { return true }

            // A page that starts inside the value shouldn't have a plausible node header.
            guard sectorStart >= start, sectorStart % raw.pageSize == 0 else { continue }
            if let node = raw.node(at: sectorStart / raw.pageSize), node.number < UInt64(raw.count) { return true }
        }
        return false
    }

    /// Whether a whole page between the two file offsets is zeros.
    private func containsZeroedPage(from start: Int, to end: Int) -> Bool {
        let pageSize = raw.pageSize
        let firstWholePage = (start + pageSize - 1) / pageSize * pageSize
        return stride(from: firstWholePage, through: end - pageSize, by: pageSize).contains { pageStart in
            file[pageStart..<pageStart + pageSize].isAllZero
        }
    }
}

extension RawNode {
    /// A node consists of a header, one element header per element, and then the keys and values (Node.swift).
    static let headerBytes = 16
    static let elementHeaderBytes = 16

    /// The first key in a leaf or branch, or nil if it's unreadable.
    var firstKey: ByteView? { element(0)?.key ?? child(0)?.firstKey }
    /// An upper bound on the number of elements that doesn't rely on the count in the header.
    var maxElementCount: Int { bytes.count / Self.elementHeaderBytes }
}
