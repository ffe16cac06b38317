// Deletion.swift: deleting a key, and merging nodes that have become small.
//
// etcd deletes old revisions when it compacts its history. Without merging, this would leave many pages with one
// key each. After a deletion, a leaf that uses a quarter of a page or less, or has only one key left, is merged with a
// neighbour if that saves a page. The same applies to a branch that has lost a child. A root with a single child is
// removed, and the child becomes the root:
//
//     [ a | g | m ]                  [ a | m ]
//       |   |   |           ==>        |    |
//     [a c] [g] [m p z]            [a c g] [m p z]
//
// THE LIMIT IS A QUARTER because a split produces leaves that are about half full. If they were merged as soon as they
// are less than half full, two of them would make a full leaf, and the next insertion would split it again. With a
// quarter, a leaf must lose about half of its content between a split and a merge.
//
// RULES    BoltFile-X1  Only a root may be an empty leaf or a branch with one child. A branch left with a single child
//              is merged even if the result needs two pages.
//          BoltFile-X2  Separators remain first keys (BoltFile-N2): when a leaf loses its first key, the branches above
//                       it are updated.
//
// COST     That of an insertion. A merge also copies the elements of two nodes.
// READ NEXT  Buckets.swift: several trees in one file.

package import Bytes

extension BoltFile {
    /// Deletes `key`. Returns false if it does not exist.
    @discardableResult
    package mutating func delete(_ key: ByteView, in bucket: BucketHandle) throws(BoltError) -> Bool {
        if let failure { throw failure }
        // Look the key up first, so that deleting a missing key copies no page.
        guard let element = try tree(of: bucket).element(for: key) else { return false }
        guard !element.isBucket else { throw BoltError(.elementIsBucket) }
        do throws(BoltError) {
            try remove(key, in: bucket.index)
        } catch {
            throw noteFailure(error)
        }
        return true
    }

    /// Removes an element that is known to exist.
    mutating func remove(_ key: ByteView, in bucket: Int) throws(BoltError) {
        try seek(key, in: bucket)
        let leaf = path.leaf
        let (index, isExact) = try leaf.node.find(key)
        // `delete` has found the key with InterpolationSearch. This binary search does not find it only if the keys in the
        // leaf are out of order.
        guard isExact else { throw BoltError(.keysOutOfOrder, page: leaf.page) }
        leaf.remove(index)
        if leaf.count == 0, path.depth > 0 { return try dropLeaf(in: bucket) }
        try shrinkLeaf(in: bucket)
        guard path.depth > 0 else { return }
        let isSmall = path.leaf.used <= pageSize / 4 || path.leaf.count == 1
        // A merge may move the leaf to more pages, so its new first key is copied.
        let first = index == 0 ? ByteSlice(copying: try path.leaf.node.key(0)) : ByteSlice()
        let wasMerged = isSmall ? try merge(path.depth, in: bucket) : false
        if index == 0, !wasMerged { try updateSeparators(at: first.view, in: bucket) }
    }

    /// Removes the current leaf, which is empty, from the tree.
    private mutating func dropLeaf(in bucket: Int) throws(BoltError) {
        let leaf = path.leaf
        let parent = path.parent.node
        let index = path.parent.index
        discard(leaf.page, bytes: leaf.capacity)
        parent.remove(index)
        guard parent.count > 0 else { throw BoltError(.emptyNode, page: parent.page) }
        // `shrinkBranch` may free the parent by merging it, so its new first key is copied.
        let first = index == 0 ? ByteSlice(copying: try parent.node.key(0)) : ByteSlice()
        try shrinkBranch(path.depth - 1, in: bucket)
        path.forget()
        if index == 0 { try updateSeparators(at: first.view, in: bucket) }
    }

    /// Merges the node at `level` with a neighbour if that saves a page, or if the node is a branch with a single
    /// child (BoltFile-X1). Returns true if the node was merged into its left neighbour and no longer exists.
    private mutating func merge(_ level: Int, in bucket: Int) throws(BoltError) -> Bool {
        let node = path[level].node
        let parent = path[level - 1].node
        let index = path[level - 1].index
        guard parent.count > 1 else { return false }
        let isRight = index > 0
        let neighbor = try source.node(parent.node.child(isRight ? index - 1 : index + 1))
        guard neighbor.isLeaf == node.isLeaf else { throw BoltError(.wrongPageType, page: neighbor.page, at: 8) }
        let other = neighbor.packedSize
        guard savesPage(joining: node.used, with: other) || (!node.isLeaf && node.count < 2) else { return false }
        let total = node.used + other - Node.headerBytes

        let leftIndex = isRight ? index - 1 : index
        let left = isRight ? try touch(neighbor.page) : node
        let right = isRight ? node.node : neighbor
        parent.setChild(leftIndex, try join(left, with: right, total: total).page)
        parent.remove(leftIndex + 1)
        discard(right.page, bytes: right.bytes.count)
        try shrinkBranch(level - 1, in: bucket)
        path.forget()
        return isRight
    }

    /// Appends the elements of `right` to `left`. If they do not fit, both are copied to a new, larger node.
    private mutating func join(_ left: DirtyNode, with right: Node, total: Int) throws(BoltError) -> DirtyNode {
        var target = left
        if total > left.capacity {
            target = try makeNode(total, isLeaf: left.isLeaf)
            for index in 0..<left.count { try target.append(left.node, index, scratch: &scratch) }
            discard(left.page, bytes: left.capacity)
        }
        for index in 0..<right.count { try target.append(right, index, scratch: &scratch) }
        return target
    }

    /// Merges a branch that has lost a child, or removes it if it is a root with a single child.
    mutating func shrinkBranch(_ level: Int, in bucket: Int) throws(BoltError) {
        let branch = path[level].node
        if level > 0 {
            if branch.count < 2 || branch.used <= pageSize / 4 { _ = try merge(level, in: bucket) }
        } else if branch.count == 1 {
            buckets[bucket].root = branch.node.child(0)
            discard(branch.page, bytes: branch.capacity)
        }
    }
}
