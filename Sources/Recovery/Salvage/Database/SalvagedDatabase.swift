// SalvagedDatabase.swift: everything that can be read from one database file.
//
// A commit never overwrites a page that is in use, so the file contains more than its newest tree:
//
//     meta 0 ---> root 24      the newest tree
//     meta 1 ---> root 31      the tree of the commit before. It shares most of its pages with the newest one
//                 root 9       an older root on a free page. It begins with the bucket `alarm`, which gives it away
//                 leaf 12      a STRAY: a leaf that the newest tree does not reach, because it is free or its branch is lost
//
// Each usable root gives an image, and says itself to which entry of the log it belongs. If both meta pages are lost,
// the newest root is simply the one with the highest entry.
//
// READ NEXT  TreeWalker.swift

internal import BoltFile
internal import Bytes
internal import Identifiers
internal import MVCC
internal import RaftMessages
internal import WriteAheadLog

struct SalvagedDatabase {
    let source: String
    let isVerified: Bool
    /// The newest first.
    private(set) var images: [StoreImage] = []
    /// The rows of each stray leaf, in pieces without an invalid row between them.
    private(set) var orphanLeaves: [[Row]] = []
    private(set) var corruption: [String] = []

    init(
        _ file: ByteView, named name: String, in source: SalvageSource, beside log: MemberLog,
        _ tools: Salvage.Environment
    ) {
        let isVerified = source.isVerified
        self.source = source.name
        self.isVerified = isVerified
        let pages = PageIndex(file, isVerified: isVerified) { tools.progress("reading \(name)", $0, $1) }
        let metas = pages.loose.metas.prefix(isVerified ? 1 : 2).map(\.root)
        var reached = Set<Int>()
        func read(_ root: UInt64) -> StoreImage? {
            var walk = TreeWalker(pages)
            guard var image = walk.image(root: root) else { return nil }
            image.source = source.name
            image.isVerified = isVerified && walk.corruptBuckets.isEmpty && !image.rows.contains(where: \.isSuspect)
            if !isVerified { image.findPagesFromBeforeCompaction() }
            if reached.isEmpty { reached = walk.intactLeaves }
            return image
        }
        let current = metas.first.flatMap(read)
        let index = current?.position.index ?? .zero
        // A restore begins a new log, and leaves roots with the higher indexes of the old one.
        let last = log.mayBeRestored && !log.isTorn && !log.entries.isEmpty ? log.last.index : nil
        let newer = pages.newestRoots(after: index, upTo: last).filter { !metas.contains($0) }
        let older = metas.dropFirst().filter { $0 != metas.first }
        let others = (newer + older).compactMap(read).filter { other in
            // Without the log, only the revision exposes such a root.
            guard let current, current.gaps.isEmpty, other.position.index > index else { return true }
            return other.revision > current.revision
        }
        images = [current].compactMap { $0 } + others
        orphanLeaves = pages.leaves.filter { !reached.contains($0) }.flatMap(pages.runsOfRows)
        let all = (orphanLeaves + images.map(\.rows)).joined()
        for imageIndex in images.indices {
            let count = images[imageIndex].checkExtent(
                against: all, isNewestRoot: imageIndex == 0 && current != nil, trustsFreePages: source.trustsFreePages)
            if count > 0 {
                corruption.append(
                    "\(source.label(of: name)): only free pages have \(count) of the keys. If they were not deleted, "
                        + "--trust-free-pages recovers them")
            }
        }
        images.sort { $0.position.index > $1.position.index }
        recordCorruption(in: source.label(of: name), pages, current)
    }

    private mutating func recordCorruption(in name: String, _ pages: PageIndex, _ current: StoreImage?) {
        let metas = pages.loose.metas
        if pages.file.isEmpty { return corruption.append("\(name): the file is empty") }
        if metas.count < 2 {
            corruption.append("\(name): \(metas.isEmpty ? "both meta pages are" : "one meta page is") lost")
        }
        if current == nil, !metas.isEmpty { corruption.append("\(name): the root of the newest tree cannot be read") }
        if let current, !current.gaps.isEmpty || !current.corruptBuckets.isEmpty {
            corruption.append("\(name): pages of the newest tree are corrupt or missing")
        }
    }
}

/// What one pass over all pages of a file finds.
struct PageIndex {
    let file: ByteView
    let loose: RawPages
    let isVerified: Bool
    private(set) var leaves: [Int] = []
    private(set) var roots: [UInt64] = []
    /// Where nodes are that were written for another page.
    private var misplaced: [UInt64: [Int]] = [:]

    /// A backup with the right checksum needs no search.
    init(_ file: ByteView, isVerified: Bool, progress: (Int, Int) -> Void) {
        (self.file, loose, self.isVerified) = (file, RawPages(file), isVerified)
        for page in 0..<(isVerified ? 0 : loose.count) {
            if page % 4096 == 0 { progress(page, loose.count) }
            guard let node = loose.node(at: page) else { continue }
            guard node.number == UInt64(page) else {
                if misplaced[node.number, default: []].count < 4 { misplaced[node.number, default: []].append(page) }
                continue
            }
            let first = node.element(0)?.key ?? node.child(0)?.firstKey
            if first == "alarm" { roots.append(node.number) } else if node.isLeaf { leaves.append(page) }
        }
    }

    /// The few roots with the highest entries in this range.
    func newestRoots(after index: LogIndex, upTo last: LogIndex?) -> [UInt64] {
        var found: [(root: UInt64, index: LogIndex)] = []
        for root in roots {
            if let position = TreeWalker.position(of: root, in: self), position.index > index,
                position.index <= last ?? position.index
            {
                found.append((root, position.index))
            }
        }
        return found.sorted { $0.index > $1.index }.prefix(3).map(\.root)
    }

    /// The nodes that claim to be this page, with their locations.
    func nodes(for number: UInt64) -> [(page: Int, node: RawNode)] {
        ([Int(clamping: number)] + (misplaced[number] ?? [])).compactMap { page in
            loose.node(at: page).flatMap { $0.number == number ? (page, $0) : nil }
        }
    }

    func row(_ index: Int, of leaf: RawNode, at page: Int) -> Row? {
        guard let element = leaf.element(index), let stored = StoredKey(element.key),
            var row = Row(stored, element.value)
        else { return nil }
        row.offsetInSector = UInt16(element.value.offset(in: file) % Frame.sectorBytes)
        row.isSuspect = looksOverwritten(element.value)
        row.isVerified = isVerified && !row.isSuspect
        row.page = UInt32(clamping: page)
        return row
    }

    func runsOfRows(at page: Int) -> [[Row]] {
        guard let leaf = loose.node(at: page) else { return [] }
        var runs: [[Row]] = [[]]
        for index in 0..<min(leaf.count, loose.pageSize / 16) {
            let row = row(index, of: leaf, at: page)
            if let last = runs[runs.count - 1].last, row.map({ $0.revision <= last.revision }) ?? true {
                runs.append([])
            }
            if let row { runs[runs.count - 1].append(row) }
        }
        return runs.filter { !$0.isEmpty }
    }

    /// Whether a sector of these bytes is zero, or another node begins in them. A large value continues over pages that
    /// have no header, so a check of the tree finds neither.
    func looksOverwritten(_ bytes: ByteView) -> Bool {
        guard !bytes.isEmpty else { return false }
        let start = bytes.offset(in: file)
        let end = start + bytes.count
        // The checksum of a backup does not show that its member was healthy, but we doubt only a whole page there.
        if isVerified {
            let pages = stride(
                from: start + (-start & (loose.pageSize - 1)), through: end - loose.pageSize, by: loose.pageSize)
            return pages.contains { file[$0..<$0 + loose.pageSize].isAllZero }
        }
        return stride(from: start / 512 * 512, to: end, by: 512).contains { sector in
            let shared = min(end, sector + 512) - max(start, sector)
            // Many values end in a few zeros, and so does the rest of their page.
            if shared >= 4, file[sector..<min(sector + 512, file.count)].isAllZero { return true }
            guard sector >= start, sector % loose.pageSize == 0 else { return false }
            return loose.node(at: sector / loose.pageSize).map { $0.number < UInt64(loose.count) } ?? false
        }
    }
}
