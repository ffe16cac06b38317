// Defragmentation.swift: shrinking the file while it's in use.
//
// Deleting a lot of data leaves free pages scattered through the file, and some leaves half empty. New keys will reuse
// that space, but an operator may want it back. A file can only be truncated at the end, so we first have to move the
// data out of the way:
//
//     before     [ meta | a | . | . | b | . | c | . | . | d | . | e ]       . is a free page
//     move       [ meta | a | c | d | b | e | . | . | . | . | . | . ]       copy the last pages to the first free ones
//     truncate   [ meta | a | c | d | b | e ]                               and erase any free pages that remain
//
// etcd copies all the keys to a new file instead, which needs disk space for a second database and blocks writes until
// it's done. Here, each move is an ordinary copy-on-write change to a leaf and the branches above it
// (CopyOnWrite.swift), so a crash at any point leaves a valid file. We work in slices (bounded pieces of work), and
// reads and writes continue in between. There are two phases:
//
//     walking    Visit every leaf. Pack sparse leaves into fewer pages, and move leaves away from the end.
//     settling   Commit until the old pages are free. Then either walk again, or truncate the file and erase.
//
// A reader such as a backup holds on to old pages by pinning a version (Versions.swift). A defragmentation can't finish
// until every reader that started before it is done.
//
// We don't look for nested buckets to move, since etcd doesn't use them.
//
// COST     A slice examines and copies at most a few hundred pages, which takes less than a millisecond. In total, we
//          read every leaf about twice and write at most the size of the data, plus the branches in each commit.
// READ NEXT  Erasing.swift: what happens to the remaining free pages.

import Bytes
package import Work

/// The progress of one defragmentation.
package struct Defragmentation: Sendable {
    /// What has to happen before the next slice.
    package enum Pause: Sendable {
        /// The caller has to commit and wait for the batch to become durable.
        case forCommit
        /// A pinned version has to be released. It's holding on to too many pages, or ones we need to truncate or
        /// erase.
        case forReaders
    }

    /// What we're waiting for, or nil if the next slice can run right away.
    package private(set) var pause: Pause?

    private enum Phase {
        case walking
        /// The walk is over and its changes are committed. The value counts the additional commits since then.
        case settling(Int)
    }

    /// We ask for a commit after replacing this many pages, or sooner in a small file.
    private static let pagesPerCommit = threshold(2048, atLeast: 4)
    /// The cost of copying one page, in the work units that a `Budget` counts.
    fileprivate static let pageCost = 4
    private static let maximumWalks = 6

    private var phase = Phase.walking
    private var walks = 0
    /// The index of the bucket we're visiting, or -1 before a walk starts.
    private var bucket = -1
    /// The key to resume from, or empty at the start of a bucket. A page number wouldn't do, since clients can change
    /// the tree between slices.
    private var next = ByteSlice()
    /// Where the file would end if it had no free pages. We try to move every leaf at or beyond this page.
    private var end: UInt64 = 0
    /// The high-water mark when the current walk started.
    private var highWaterBeforeWalk: UInt64 = 0
    /// The number of pages we've replaced since we last asked for a commit.
    private var replacedPages = 0
    /// The transaction in which we started. Pages freed by it or any earlier transaction must be erased.
    private var firstTransaction: UInt64 = 0

    package init() {}

    fileprivate mutating func runSlice(in file: inout BoltFile, _ budget: inout Budget) throws(BoltError) -> Completion
    {
        pause = nil
        switch phase {
        case .walking:
            // A copy needs a new page right away, but the old page stays pending (not yet reusable) until the commit is
            // durable and no reader needs it. If we ran too far ahead, we'd grow the file we're trying to shrink, so we
            // set a limit of 1/16 of the file, but at least 64 pages. We wait for any readers while more than that is
            // pending, and we commit after replacing that many pages or 2,048, whichever is less.
            let limit = max(64, Int(file.highWater) / 16)
            if !file.pins.isEmpty, file.freePages.pendingCount > limit { return wait(.forReaders) }
            guard replacedPages < min(limit, Self.pagesPerCommit) else {
                replacedPages = 0
                return wait(.forCommit)
            }

            // Pack or move the next few leaves. After the last one, commit so that their old pages become free.
            if try walk(in: &file, &budget) { return .unfinished }
            phase = .settling(0)
            return wait(.forCommit)
        case .settling(let commits):
            // It takes three commits to shrink the file safely:
            //
            //     1  Commit the walk's changes, which frees the old pages.       Afterward, `commits` is 0.
            //     2  Lower the high-water mark past the free pages at the end.   Afterward, `commits` is 1.
            //     3  Truncate the file and start erasing free pages.             Afterward, `commits` is 2.
            //
            // The last two can't be combined. Until the lower mark is durable, a crash would take us back to a state
            // that expects the longer file (Commit.swift).
            //
            // After the second commit we can see how much the walk achieved. It usually takes another walk to move the
            // leaves that we just packed, and those we couldn't find a free page for.
            if commits == 1, isWorthRepeating(in: file) {
                phase = .walking
                bucket = -1
                return .unfinished
            }

            // After the third commit, only erasing is left. If there are many free pages, that takes more commits.
            guard commits < 2 else { return file.erasing.isFinished ? .finished : wait(.forCommit) }

            // Before the third commit, wait for older readers. Their pages can't be truncated or erased, so going ahead
            // could leave the file too long, or with deleted values still in it.
            if commits == 1 {
                if isHeldBackByReader(in: file) { return wait(.forReaders) }
                file.beginErasing()
            }

            // Ask for the next commit. `shouldTruncate` makes it happen even if no page has changed, and it only
            // truncates as much as is safe by then.
            phase = .settling(commits + 1)
            file.shouldTruncate = true
            return wait(.forCommit)
        }
    }

    private mutating func wait(_ reason: Pause) -> Completion {
        pause = reason
        return .unfinished
    }

    /// Whether a pinned version may still be using pages that we want to truncate or erase.
    private func isHeldBackByReader(in file: borrowing BoltFile) -> Bool {
        let highWater = file.highWater
        return file.pins.contains { $0.highWater > highWater || $0.transaction < firstTransaction }
    }

    /// Whether another walk would probably make the file smaller.
    private func isWorthRepeating(in file: borrowing BoltFile) -> Bool {
        let free = file.freePageCount
        let all = Int(file.highWater)
        guard walks < Self.maximumWalks, free > all / 64 + 4 else { return false }

        // There's enough free space left to matter, so always try a second walk, and keep going while the file shrinks.
        // If a walk didn't shrink it, concurrent writes may have taken the free pages that its last leaves needed.
        // That's only worth a retry if more than a quarter of the file is free.
        return walks == 1 || file.highWater < highWaterBeforeWalk || free > all / 4
    }

    /// Continues the walk over all leaves until the budget runs out. Returns false once it has finished the last
    /// bucket.
    private mutating func walk(in file: inout BoltFile, _ budget: inout Budget) throws(BoltError) -> Bool {
        // A new walk starts by setting its target. If 600 of 1,000 pages are free, the data should fit in the first
        // 400, so any leaf at page 400 or later has to move.
        if bucket < 0 {
            try file.openAllBuckets()
            bucket = 0
            next = ByteSlice()
            if walks == 0 { firstTransaction = file.transaction }
            walks += 1
            highWaterBeforeWalk = file.highWater
            end = highWaterBeforeWalk - UInt64(file.freePageCount)
        }

        // The allocator normally continues from the last page it handed out. Rewind it so our copies land in the
        // earliest free pages.
        file.freePages.restartSearch()

        // Go through each bucket in key order, handling one branch's leaves at a time. The pages we replace become
        // pending, which gives us a way to count them.
        let pending = file.freePages.pendingCount
        while !budget.isSpent, bucket < file.buckets.count {
            if let key = try file.packOrMove(bucket, from: next.view, end: end, budget: &budget) {
                next = key
            } else {
                bucket += 1
                next = ByteSlice()
            }
        }
        replacedPages += file.freePages.pendingCount - pending
        return bucket < file.buckets.count
    }
}

extension BoltFile {
    /// Runs one slice of a defragmentation. The caller is free to make other changes and commit between slices.
    package mutating func defragment(_ work: inout Defragmentation, _ budget: inout Budget) throws(BoltError)
        -> Completion
    {
        if let failure { throw failure }
        path.forget()
        do throws(BoltError) { return try work.runSlice(in: &self, &budget) } catch { throw noteFailure(error) }
    }

    /// Opens every top-level bucket. The walk only visits open buckets, which are the ones with a `BucketState`.
    fileprivate mutating func openAllBuckets() throws(BoltError) {
        var names: [ByteSlice] = []
        var cursor = try tree(of: .root).cursor()
        try cursor.first()
        while cursor.isValid {
            if cursor.isBucket { names.append(ByteSlice(copying: cursor.key)) }
            try cursor.next()
        }
        for name in names { _ = try openBucket(name.view) }
    }

    /// Packs or moves the leaves under one branch: the parent of the leaf for `key`. Returns the key to resume from, or
    /// nil at the end of the bucket.
    fileprivate mutating func packOrMove(
        _ bucket: Int, from key: ByteView, end: UInt64, budget: inout Budget
    ) throws(BoltError) -> ByteSlice? {
        defer { budget.spend(Defragmentation.pageCost) }

        // Small buckets have no branches. An inline bucket (root page 0) has no pages of its own to move, and a bucket
        // with a single leaf can be moved but not packed.
        guard buckets[bucket].root != 0 else { return nil }
        let root = try source.node(buckets[bucket].root)
        guard !root.isLeaf else {
            let page = try moveLeaf(root.page, end: end, budget: &budget)
            if page != root.page { buckets[bucket].isDirty = true }
            buckets[bucket].root = page
            return nil
        }

        // Inspect the branch read-only first, since making it writable copies the whole path from the root.
        let found = try findBranch(for: key, below: root, end: end)
        let branch = found.branch
        let isSparse = try canSavePages(below: branch)

        // Cap what we charge for the inspection. With large pages a branch can have thousands of leaves, and if looking
        // at them used up the budget, we'd never get to move one.
        budget.spend(min(branch.count, budget.left / 4))

        // If the leaves aren't worth packing, we only go on if a leaf or a branch on the path is past the target end,
        // and there's a free page before the target to move it to.
        let isPastEnd = found.isPastEnd || (0..<branch.count).contains { branch.child($0) >= end }
        if !isSparse {
            guard isPastEnd, let free = freePages.find(1), free < end else { return found.next }
        }

        // Making the path writable copies its branches to new pages, which is how branches get moved. Leaves that are
        // already well filled are then moved as they are.
        let writable = try touchBranch(for: key, in: bucket)
        guard isSparse else { return try moveLeaves(of: writable, from: key, end: end, &budget) ?? found.next }

        // Sparse leaves are packed instead. The branch ends up with fewer children, so just as after a deletion, it may
        // have to merge with a sibling or, if it's the root, be replaced by its only child.
        budget.spend(writable.count * Defragmentation.pageCost)
        try pack(writable)
        try shrinkBranch(path.depth, in: bucket)
        path.forget()
        return found.next
    }

    // MARK: Finding leaves

    /// Finds the parent of the leaf for `key`. Also returns the first key after that branch's subtree, if any, and
    /// whether any branch on the path is at or beyond page `end`.
    private func findBranch(
        for key: ByteView, below root: Node, end: UInt64
    ) throws(BoltError) -> (branch: Node, next: ByteSlice?, isPastEnd: Bool) {
        var node = root
        var next: ByteView?
        var isPastEnd = root.page >= end
        for _ in 0..<Node.maximumDepth {
            let index = try node.childIndex(for: key)
            let child = try source.node(node.child(index))
            if child.isLeaf { return (node, next.map { ByteSlice(copying: $0) }, isPastEnd) }

            // The separator to the right of the child we follow is where the next subtree starts. Each level down gives
            // a closer one, unless we follow the last child, in which case the one from above still applies.
            if index + 1 < node.count { next = try node.key(index + 1) }
            isPastEnd = isPastEnd || child.page >= end
            node = child
        }
        throw BoltError(.treeTooDeep, page: node.page)
    }

    /// Makes the parent of the leaf for `key` writable, along with every branch above it. Note that this leaves `path`
    /// ending at that branch, rather than at a leaf as usual.
    private mutating func touchBranch(for key: ByteView, in bucket: Int) throws(BoltError) -> DirtyNode {
        path.forget()
        buckets[bucket].isDirty = true
        var node = try touch(buckets[bucket].root)
        buckets[bucket].root = node.page
        path.depth = 0
        path[0] = WritingPath.Level(node: node)
        while true {
            let index = try node.node.childIndex(for: key)
            let below = try source.node(node.node.child(index))
            guard !below.isLeaf else { return node }
            guard path.depth + 1 < Node.maximumDepth else { throw BoltError(.treeTooDeep, page: below.page) }
            let child = try touch(below.page)
            node.setChild(index, child.page)
            path[path.depth].index = index
            path.depth += 1
            path[path.depth] = WritingPath.Level(node: child)
            node = child
        }
    }

    // MARK: Moving

    /// Moves the branch's leaves that are at or beyond page `end`, starting with the leaf for `key`. Returns the key to
    /// resume from if the budget runs out, or nil when the branch is done.
    private mutating func moveLeaves(
        of branch: DirtyNode, from key: ByteView, end: UInt64, _ budget: inout Budget
    ) throws(BoltError) -> ByteSlice? {
        for index in (try branch.node.childIndex(for: key))..<branch.count {
            if budget.isSpent { return ByteSlice(copying: try branch.node.key(index)) }
            branch.setChild(index, try moveLeaf(branch.node.child(index), end: end, budget: &budget))
        }
        return nil
    }

    /// Moves a leaf at or beyond page `end` closer to the start of the file, if there's room. Returns its page number,
    /// whether or not it moved. A leaf that's already writable stays put, since `touch` wouldn't copy it again.
    private mutating func moveLeaf(_ page: UInt64, end: UInt64, budget: inout Budget) throws(BoltError) -> UInt64 {
        guard page >= end, memory.writable(page) == nil else { return page }
        let count = source.pages(of: try source.node(page))

        // A multi-page leaf costs extra, because a run of consecutive free pages takes longer to find.
        budget.spend((count == 1 ? 1 : count + 16) * Defragmentation.pageCost)

        // A move is just a copy-on-write that changes nothing. Ask the allocator where the copy would go first, or we
        // might move the leaf the wrong way or even grow the file.
        guard let free = freePages.find(count), free + UInt64(count) <= page else { return page }
        return try touch(page).page
    }

    // MARK: Packing

    /// Whether packing would save more than an eighth of the branch's single-page leaves, and the branch has room for
    /// the resulting separator keys.
    private func canSavePages(below branch: Node) throws(BoltError) -> Bool {
        // Do a dry run of `pack`. We can't just divide the total size by the page size, because packing doesn't split
        // elements: ten that each take 60% of a page need ten pages, not six.
        var old = 0
        var new = 0
        var space = 0
        var separators = Node.headerBytes
        for index in 0..<branch.count {
            let leaf = try source.node(branch.child(index))
            guard leaf.isLeaf else { throw BoltError(.unevenDepth, page: leaf.page) }
            guard leaf.bytes.count == pageSize else {
                separators += Node.elementBytes + (try leaf.key(0)).count
                space = 0
                continue
            }
            old += 1
            for position in 0..<leaf.count {
                let size = leaf.size(position)
                if size > space {
                    new += 1
                    space = pageSize - Node.headerBytes
                    separators += Node.elementBytes + (try leaf.key(position)).count
                }
                space -= size
            }
        }

        // The new leaves start at different keys, which may be longer, so fewer separators can still take more space.
        // They have to fit, because `pack` never splits the branch.
        return old - new > old / 8 && separators <= branch.bytes.count
    }

    /// Rewrites a branch's leaves into fewer, full ones. The caller must check `canSavePages` first.
    private mutating func pack(_ branch: DirtyNode) throws(BoltError) {
        // Empty the branch, then rebuild it from left to right as we go through its old children.
        let children = (0..<branch.count).map { branch.node.child($0) }
        branch.reset()
        var target: DirtyNode?
        for page in children {
            let leaf = try source.node(page)

            // A multi-page leaf holds large values, and we keep it as it is. We also have to stop filling the leaf
            // before it, since adding later keys there would put them out of order.
            guard leaf.bytes.count == pageSize else {
                branch.insert(at: branch.count, key: try leaf.key(0), child: page, scratch: &scratch)
                target = nil
                continue
            }

            // Append each element to the leaf we're filling. When one doesn't fit, it starts a new leaf, and its key
            // becomes that leaf's separator in the branch.
            for index in 0..<leaf.count {
                if let target, target.fits(leaf.size(index)) {
                    try target.append(leaf, index, scratch: &scratch)
                } else {
                    let fresh = try makeNode(pageSize, isLeaf: true)
                    try fresh.append(leaf, index, scratch: &scratch)
                    branch.insert(at: branch.count, key: try leaf.key(index), child: fresh.page, scratch: &scratch)
                    target = fresh
                }
            }
            discard(page, bytes: pageSize)
        }
    }
}
