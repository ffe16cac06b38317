// SalvagedDatabase.swift: extracts everything that's still readable from one database file.
//
// The database is a copy-on-write B+tree. A commit writes new pages instead of overwriting the ones in use, and then
// points one of two meta pages at the new root. As a result, the file holds more than just its newest tree:
//
//     meta 0 ---> root 24      the newest tree
//     meta 1 ---> root 31      the previous commit's tree, which shares most of its pages with the newest
//                 root 9       an older root, left on a free page
//                 leaf 12      an orphan leaf: the newest tree doesn't reach it, as it's free or its parent is lost
//
// We read the newest few trees into a `StoreImage` each. A tree records the last log entry applied to it, so even if
// both meta pages are lost, we can tell which root is the newest. The orphan leaves are used later to fill gaps
// (GapFilling.swift).
//
// READ NEXT  PageIndex.swift

internal import BoltFile
internal import Bytes
internal import Identifiers
internal import MVCC
internal import RaftMessages
internal import WriteAheadLog

/// The trees and leftover rows found in a member's database or a backup.
struct SalvagedDatabase {
    let source: String
    /// Whether the file is a backup with a valid checksum.
    let isVerified: Bool
    /// One image per tree that we read and could use, newest first.
    private(set) var images: [StoreImage] = []
    /// The rows in each orphan leaf. A leaf with invalid rows is split into the runs of valid rows between them.
    private(set) var orphanLeaves: [[Row]] = []
    /// Descriptions of the corruption found, for the report.
    private(set) var corruption: [String] = []

    /// Reads `file`. `log` is the Raft log from the same source.
    init(
        _ file: ByteView, named name: String, in source: SalvageSource, log: MemberLog,
        _ environment: Salvage.Environment
    ) {
        self.source = source.name
        isVerified = source.isVerified
        let pages = PageIndex(file, isVerified: source.isVerified) { done, total in
            environment.progress("reading \(name)", done, total)
        }

        // Read the current tree, which the newest meta page points to. In a verified backup, that's all we need.
        let metaRoots = pages.raw.metas.prefix(isVerified ? 1 : 2).map(\.root)
        var reachedLeaves = Set<Int>()
        var current: StoreImage?
        if let root = metaRoots.first { current = readImage(at: root, in: pages, reachedLeaves: &reachedLeaves) }
        if let current { images.append(current) }

        // Read the other trees.
        let currentIndex = current?.position.index ?? .zero
        for root in Self.alternativeRoots(in: pages, metaRoots: metaRoots, currentIndex: currentIndex, log: log) {
            guard let image = readImage(at: root, in: pages, reachedLeaves: &reachedLeaves) else { continue }

            // A root left over from before a restore can claim a later log entry, but won't have a later revision.
            if let current, current.gaps.isEmpty, image.position.index > currentIndex {
                guard image.revision > current.revision else { continue }
            }
            images.append(image)
        }
        orphanLeaves = pages.leaves.filter { !reachedLeaves.contains($0) }.flatMap(pages.runsOfRows)

        let label = source.label(of: name)
        checkForPartialTrees(in: label, hasCurrentTree: current != nil, trustsFreePages: source.trustsFreePages)
        images.sort { $0.position.index > $1.position.index }
        recordCorruption(in: label, pages, current: current)
    }

    /// Reads the tree at `root`, or returns nil if it's unusable. The first tree with intact leaves sets
    /// `reachedLeaves`.
    private func readImage(at root: UInt64, in pages: PageIndex, reachedLeaves: inout Set<Int>) -> StoreImage? {
        var walker = TreeWalker(pages)
        guard var image = walker.readImage(root: root) else { return nil }
        image.source = source
        image.isVerified = isVerified && walker.corruptBuckets.isEmpty && !image.rows.contains(where: \.isSuspect)
        if !isVerified { image.findPagesFromBeforeCompaction() }
        if reachedLeaves.isEmpty { reachedLeaves = walker.intactLeaves }
        return image
    }

    /// Returns the roots worth reading besides the current one: newer ones without a meta page, and the previous one.
    private static func alternativeRoots(
        in pages: PageIndex, metaRoots: [UInt64], currentIndex: LogIndex, log: MemberLog
    ) -> [UInt64] {
        // A restore starts a new log, but leaves behind roots with the old log's higher indexes. If we know where the
        // new log ends, we can rule out the roots beyond that.
        let knowsEndOfRestoredLog = log.mayBeRestored && !log.isTorn && !log.entries.isEmpty
        let maxIndex = knowsEndOfRestoredLog ? log.lastIntact.index : nil
        let newerRoots = pages.newestRoots(after: currentIndex, upTo: maxIndex).filter { !metaRoots.contains($0) }
        let olderRoots = metaRoots.dropFirst().filter { $0 != metaRoots.first }
        return newerRoots + olderRoots
    }

    /// Compares each image with all the rows in the file, to find out whether it's only a fragment of the real tree.
    private mutating func checkForPartialTrees(in label: String, hasCurrentTree: Bool, trustsFreePages: Bool) {
        let allRows = (orphanLeaves + images.map(\.rows)).joined()
        for index in images.indices {
            let omittedCount = images[index].checkExtent(
                against: allRows, isNewestRoot: index == 0 && hasCurrentTree, trustsFreePages: trustsFreePages)
            if omittedCount > 0 {
                corruption.append(
                    "\(label): only free pages have \(omittedCount) of the keys. If they were not deleted, "
                        + "--trust-free-pages recovers them")
            }
        }
    }

    /// Describes any problems with the meta pages and the current tree.
    private mutating func recordCorruption(in label: String, _ pages: PageIndex, current: StoreImage?) {
        guard !pages.file.isEmpty else {
            corruption.append("\(label): the file is empty")
            return
        }
        let metas = pages.raw.metas
        if metas.count < 2 {
            corruption.append("\(label): \(metas.isEmpty ? "both meta pages are" : "one meta page is") lost")
        }
        if current == nil, !metas.isEmpty { corruption.append("\(label): the root of the newest tree cannot be read") }
        if let current, !current.gaps.isEmpty || !current.corruptBuckets.isEmpty {
            corruption.append("\(label): pages of the newest tree are corrupt or missing")
        }
    }
}
