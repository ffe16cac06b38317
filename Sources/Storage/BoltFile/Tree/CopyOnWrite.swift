// CopyOnWrite.swift: copy-on-write for tree nodes.
//
// We can't modify a committed page in place, because a reader may still be using it, and we may need it to recover from
// a crash. Instead, a transaction calls `touch` to copy the node to a new page in memory, and modifies the copy. The
// parent has to point to the new page, so it needs a copy too, as does every other ancestor. We make these copies on
// the way down from the root:
//
//     root 24 (file)           root 40 (memory)        page 24 is freed (FreePages.swift)
//        |                        |
//     leaf 12 (file)    ==>    leaf 41 (memory)        page 12 is freed
//
// Everything off that path is shared between the old tree and the new one. Nodes don't have parent pointers, so we
// record the path in a `WritingPath`, which lets splits and merges work their way back up.
//
// RULES    BoltFile-W1  Every node on the path is writable and belongs to the current transaction.
//          BoltFile-W2  The path is discarded whenever the tree changes shape, and at every commit.
//          BoltFile-W3  A page that's allocated and discarded in the same transaction can be reused immediately,
//              because no committed version refers to it (BoltFile-F2).
//
// READ NEXT  Insertion.swift: `put`, and splitting full nodes.

import Bytes

/// The path from a bucket's root (level 0) to the most recently modified leaf.
struct WritingPath {
    /// A node on the path and, for a branch, the index of the child we followed.
    struct Level {
        var node: DirtyNode
        var index = 0
    }

    /// The bucket's index in `buckets`, or -1 if the path is invalid.
    var bucket = -1
    /// The number of branches above the leaf, which is also the leaf's level.
    var depth = 0
    private var levels: InlineArray<32, Level?> = .init(repeating: nil)
    /// The exclusive upper bound for this leaf's keys, which is the next leaf's first key. Undefined if `isRightmost`.
    var upperBound = ByteView()
    /// Whether this is the bucket's last leaf.
    var isRightmost = true

    subscript(level: Int) -> Level {
        @inline(__always) get {
            guard let level = levels[level] else {
                preconditionFailure("BoltFile-W1: no node at this level of the path")
            }
            return level
        }
        @inline(__always) set { levels[level] = newValue }
    }

    var leaf: DirtyNode { @inline(__always) get { self[depth].node } }
    var parent: Level { self[depth - 1] }

    /// Invalidates the path, so the next `seek` starts from the root.
    mutating func forget() { bucket = -1 }

    /// Adds a new root above the old one.
    mutating func push(root: DirtyNode) {
        for level in stride(from: depth, through: 0, by: -1) { self[level + 1] = self[level] }
        self[0] = Level(node: root)
        depth += 1
    }
}

extension BoltFile {
    // MARK: Pages

    /// Allocates `count` consecutive pages and returns the first. Grows the file only if the freelist has no such run.
    mutating func allocate(_ count: Int) throws(BoltError) -> UInt64 {
        if let page = freePages.take(count) { return page }

        // We have to grow the file. If it ends in free pages, start the run there: with two free pages at the end, a
        // three-page node only needs one new page.
        highWater = freePages.trim(highWater)
        guard canGrow(by: count) else { throw BoltError(.fileFull) }
        defer { highWater += UInt64(count) }
        return highWater
    }

    private func canGrow(by count: Int) -> Bool { (Int(highWater) + count) * pageSize <= mapping.count }

    /// The number of pages needed to hold `bytes` bytes.
    func pages(for bytes: Int) -> Int { (bytes + pageSize - 1) / pageSize }

    /// Whether two nodes of these sizes, in bytes, would take fewer pages as a single node.
    ///
    /// Any space left on a node's last page is wasted, which adds up when values are slightly larger than a page. A 5.5
    /// KB Kubernetes pod takes two pages on its own, but two pods fit in three:
    ///
    ///     apart       |aaaaaaaa|aaa.....|    |bbbbbbbb|bbb.....|
    ///     together    |aaaaaaaa|aaabbbbb|bbbbbb..|
    ///
    /// The tradeoff is that deleting one value means copying the other. If the combined node would exceed eight pages,
    /// saving one isn't worth that, so this returns false.
    func savesPage(joining left: Int, with right: Int) -> Bool {
        let together = pages(for: left + right - Node.headerBytes)
        return together < pages(for: left) + pages(for: right) && together <= 8
    }

    /// Creates an empty node of at least `bytes` bytes.
    mutating func makeNode(_ bytes: Int, isLeaf: Bool) throws(BoltError) -> DirtyNode {
        let pages = pages(for: bytes)
        let page = try allocate(pages)
        dirty.insert(page)
        return DirtyNode.make(in: memory.make(page, pages: pages), page: page, isLeaf: isLeaf, pageSize: pageSize)
    }

    /// Returns a writable version of the node at `page`, copying it unless this transaction created it. A copy has a
    /// new page number, so the caller must update the parent.
    @inline(__always)
    mutating func touch(_ page: UInt64) throws(BoltError) -> DirtyNode {
        if let memory = memory.writable(page) { return DirtyNode(memory) }
        return try copyOnWrite(page)
    }

    private mutating func copyOnWrite(_ page: UInt64) throws(BoltError) -> DirtyNode {
        // Validate the whole node up front, because the code that edits it trusts its offsets. Then copy it to newly
        // allocated pages, and mark it dirty so that the commit writes it out.
        let node = try source.node(page)
        let measured = try DirtyNode.measure(node)
        let pages = pages(for: node.bytes.count)
        let fresh = try allocate(pages)
        let copy = DirtyNode.copy(of: node, measured: measured, in: memory.make(fresh, pages: pages), page: fresh)
        dirty.insert(fresh)

        // The old pages can't be reused yet. A crash would bring back the previous tree, and readers may still be using
        // it, so they stay pending until this transaction is durable and those readers are done (BoltFile-P2).
        freePages.retire(page, count: pages, by: transaction)
        return copy
    }

    /// Frees a node of `bytes` bytes that the tree no longer refers to.
    mutating func discard(_ page: UInt64, bytes: Int) {
        let pages = pages(for: bytes)

        // If this transaction created the node, no committed version refers to it, and its pages can be reused right
        // away (BoltFile-W3). Otherwise they have to wait, just as in `copyOnWrite`.
        if memory.writable(page) != nil {
            memory.drop(page)
            dirty.remove(page)
            freePages.reuse(page, count: pages)
        } else {
            freePages.retire(page, count: pages, by: transaction)
        }
    }

    // MARK: Descending

    /// Points `path` at the leaf where `key` belongs, and makes every node along the way writable.
    @inline(__always)
    mutating func seek(_ key: ByteView, in bucket: Int) throws(BoltError) {
        // This check is an optimization. Most writes arrive in key order, since each new revision sorts after all
        // earlier ones. They usually land in the same leaf as the previous write, so one or two comparisons can save us
        // the descent from the root.
        if path.bucket == bucket, try pathAccepts(key) { return }
        try descend(to: key, in: bucket)
    }

    /// Whether `key` is known to belong in the leaf that the path already leads to.
    private func pathAccepts(_ key: ByteView) throws(BoltError) -> Bool {
        if path.depth == 0 { return true }
        let leaf = path.leaf.node
        guard leaf.count > 0, path.isRightmost || key < path.upperBound else { return false }
        return try leaf.key(0) <= key
    }

    /// Rebuilds the path for `key`, starting at the bucket's root.
    private mutating func descend(to key: ByteView, in bucket: Int) throws(BoltError) {
        // Start by making the root writable. An inline bucket has no root page, so it first has to move to one. The
        // path stays invalid until we reach the leaf, so an error can't leave half a path for the next `seek`.
        path.forget()
        if buckets[bucket].root == 0 { try makePaged(bucket) }
        buckets[bucket].isDirty = true
        var node = try touch(buckets[bucket].root)
        buckets[bucket].root = node.page
        path.depth = 0
        path.isRightmost = true
        path[0] = WritingPath.Level(node: node)
        while !node.isLeaf {
            guard path.depth + 1 < Node.maximumDepth else { throw BoltError(.treeTooDeep, page: node.page) }

            // Pick the child that covers the key. Its right sibling's first key is an upper bound for everything below
            // it, and the bound gets tighter as we descend. If we never see a right sibling, we end up in the last
            // leaf.
            let view = node.node
            let index = try view.childIndex(for: key)
            path[path.depth].index = index
            if index + 1 < view.count {
                path.upperBound = try view.key(index + 1)
                path.isRightmost = false
            }

            // Make the child writable, which may move it to a new page. Since we work from the top down, its parent is
            // already writable and we can update the pointer in place.
            let child = try touch(view.child(index))
            node.setChild(index, child.page)
            node = child
            path.depth += 1
            path[path.depth] = WritingPath.Level(node: node)
        }
        path.bucket = bucket
    }

    // MARK: Changing a node's size

    /// Replaces the node at `level` with `node`, both on the path and in its parent (or as the bucket's root).
    mutating func relink(_ level: Int, to node: DirtyNode, in bucket: Int) {
        if level == 0 {
            buckets[bucket].root = node.page
        } else {
            path[level - 1].node.setChild(path[level - 1].index, node.page)
        }
        path[level].node = node
    }

    /// Rebuilds the node at `level` with just enough pages for `bytes` bytes. The path stays valid if it's a leaf. For
    /// a branch, the caller must discard the path, because `upperBound` may point into the old node.
    mutating func resize(_ level: Int, to bytes: Int, in bucket: Int) throws(BoltError) {
        // Save the node's contents in scratch memory, since we're about to free it.
        let node = path[level].node
        let old = Node(checked: scratch.copy(node.node.bytes), page: node.page)

        // Free the old pages before allocating, so the new node can start on the same page instead of leaving a hole.
        // That means the allocation must not fail: the tree can still be read after an error, and it would point to a
        // freed node. So we check for space first.
        let count = pages(for: bytes)
        guard canGrow(by: count) || freePages.find(count) != nil else { throw BoltError(.fileFull) }
        discard(old.page, bytes: old.bytes.count)
        let fresh = try makeNode(bytes, isLeaf: old.isLeaf)

        // Move the elements over. The new node has no holes, so appending won't compact it and overwrite `scratch`.
        for index in 0..<old.count { try fresh.append(old, index, scratch: &scratch) }
        relink(level, to: fresh, in: bucket)
    }

    /// If the current leaf spans several pages, frees any that it no longer needs.
    mutating func shrinkLeaf(in bucket: Int) throws(BoltError) {
        let leaf = path.leaf
        if leaf.capacity > pageSize, pages(for: leaf.used) < pages(for: leaf.capacity) {
            try resize(path.depth, to: leaf.used, in: bucket)
        }
    }
}
