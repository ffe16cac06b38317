// CopyOnWrite.swift: copy-on-write for tree nodes.
//
// Pages already in the file are never modified, because a reader or a restart after a crash may still need them. To
// change a node, a transaction calls `touch`: the node is copied to a new page in memory, and its parent is updated
// to point there. The parent has to change too, so the copying starts at the root and follows the path down:
//
//     root 24 (file)           root 40 (memory)        page 24 is freed (FreePages.swift)
//        |                        |
//     leaf 12 (file)    ==>    leaf 41 (memory)        page 12 is freed
//
// The path is kept in `WritingPath`. Most changes arrive in key order, because every new revision of the store has
// a larger key than all before it. The next change therefore usually belongs in the same leaf, and one or two
// comparisons replace the descent from the root.
//
// RULES    BoltFile-W1  Every node on the path is writable and belongs to the current transaction.
//          BoltFile-W2  The path is discarded when the shape of the tree changes, and at each commit.
//          BoltFile-W3  A page that one transaction allocates and discards is free again immediately (BoltFile-F2).
//
// READ NEXT  Insertion.swift: `put`, and splitting full nodes.

import Bytes

/// The path from a bucket's root to the leaf of the last change.
struct WritingPath {
    /// A node on the path, and the child taken there.
    struct Level {
        var node: DirtyNode
        var index = 0
    }

    /// The bucket that the path belongs to; -1 if there is no path.
    var bucket = -1
    /// The number of branches above the leaf, which is also the level of the leaf.
    var depth = 0
    private var levels: InlineArray<32, Level?> = .init(repeating: nil)
    /// The first key of the next leaf: the path's leaf is for smaller keys. Undefined if `isRightmost`.
    var upper = ByteView()
    /// Whether the leaf is the last one of the bucket.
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

    /// Allocates `count` consecutive pages: free ones if possible, else new ones at the end of the file.
    mutating func allocate(_ count: Int) throws(BoltError) -> UInt64 {
        if let page = freePages.take(count) { return page }
        // The last pages may be free, although they are too few.
        highWater = freePages.trim(highWater)
        guard canGrow(by: count) else { throw BoltError(.fileFull) }
        defer { highWater += UInt64(count) }
        return highWater
    }

    private func canGrow(by count: Int) -> Bool { (Int(highWater) + count) * pageSize <= mapping.count }

    /// The number of pages that `bytes` bytes need.
    func pages(for bytes: Int) -> Int { (bytes + pageSize - 1) / pageSize }

    /// Whether two nodes with these numbers of bytes need fewer pages as one node.
    ///
    /// The rest of a node's last page is unused, which matters for values a little larger than a page. A Kubernetes pod
    /// with 5.5 KB needs two pages, and two of them need three:
    ///
    ///     apart       |aaaaaaaa|aaa.....|    |bbbbbbbb|bbb.....|
    ///     together    |aaaaaaaa|aaabbbbb|bbbbbb..|
    ///
    /// The price is that deleting one of them copies the other. Beyond eight pages, that is not worth one page.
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

    /// A writable version of the node at `page`: the node itself if this transaction created it, else a copy on a
    /// new page.
    @inline(__always)
    mutating func touch(_ page: UInt64) throws(BoltError) -> DirtyNode {
        if let memory = memory.writable(page) { return DirtyNode(memory) }
        return try copyOnWrite(page)
    }

    private mutating func copyOnWrite(_ page: UInt64) throws(BoltError) -> DirtyNode {
        let node = try source.node(page)
        let measured = try DirtyNode.measure(node)
        let pages = pages(for: node.bytes.count)
        let fresh = try allocate(pages)
        let copy = DirtyNode.copy(of: node, measured: measured, in: memory.make(fresh, pages: pages), page: fresh)
        dirty.insert(fresh)
        freePages.retire(page, count: pages, by: transaction)
        return copy
    }

    /// Frees a node that the tree no longer refers to. `bytes` is its size.
    mutating func discard(_ page: UInt64, bytes: Int) {
        let pages = pages(for: bytes)
        if memory.writable(page) != nil {
            memory.drop(page)
            dirty.remove(page)
            freePages.reuse(page, count: pages)
        } else {
            freePages.retire(page, count: pages, by: transaction)
        }
    }

    // MARK: Descending

    /// Makes the path lead to the leaf where `key` is or belongs, with every node on it writable.
    @inline(__always)
    mutating func seek(_ key: ByteView, in bucket: Int) throws(BoltError) {
        if path.bucket == bucket, try pathAccepts(key) { return }
        try descend(to: key, in: bucket)
    }

    /// Whether the leaf of the last change is also the right one for `key`.
    private func pathAccepts(_ key: ByteView) throws(BoltError) -> Bool {
        if path.depth == 0 { return true }
        let leaf = path.leaf.node
        guard leaf.count > 0, path.isRightmost || key < path.upper else { return false }
        return try leaf.key(0) <= key
    }

    private mutating func descend(to key: ByteView, in bucket: Int) throws(BoltError) {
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
            let view = node.node
            let index = try view.childIndex(for: key)
            path[path.depth].index = index
            if index + 1 < view.count {
                path.upper = try view.key(index + 1)
                path.isRightmost = false
            }
            let child = try touch(view.child(index))
            node.setChild(index, child.page)
            node = child
            path.depth += 1
            path[path.depth] = WritingPath.Level(node: node)
        }
        path.bucket = bucket
    }

    // MARK: Changing a node's size

    /// Makes the parent of the node at `level` refer to `node` instead.
    mutating func relink(_ level: Int, to node: DirtyNode, in bucket: Int) {
        if level == 0 {
            buckets[bucket].root = node.page
        } else {
            path[level - 1].node.setChild(path[level - 1].index, node.page)
        }
        path[level].node = node
    }

    /// Copies the node at `level` to a new node with enough pages for `bytes` bytes.
    mutating func resize(_ level: Int, to bytes: Int, in bucket: Int) throws(BoltError) {
        let node = path[level].node
        let old = Node(checked: scratch.copy(node.node.bytes), page: node.page)
        // Its pages are freed first, so that the new node can begin at the same place and leaves no hole. Readers still
        // use the tree after an error, so the allocation must not fail then.
        let count = pages(for: bytes)
        guard canGrow(by: count) || freePages.find(count) != nil else { throw BoltError(.fileFull) }
        discard(old.page, bytes: old.bytes.count)
        let fresh = try makeNode(bytes, isLeaf: old.isLeaf)
        for index in 0..<old.count { try fresh.append(old, index, scratch: &scratch) }
        relink(level, to: fresh, in: bucket)
    }

    /// Frees pages of a leaf that was larger than one page and now needs fewer.
    mutating func shrinkLeaf(in bucket: Int) throws(BoltError) {
        let leaf = path.leaf
        if leaf.capacity > pageSize, pages(for: leaf.used) < pages(for: leaf.capacity) {
            try resize(path.depth, to: leaf.used, in: bucket)
        }
    }
}
