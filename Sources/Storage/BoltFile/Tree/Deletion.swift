// Deletion.swift: deleting a key, and merging underfull nodes.
//
// etcd deletes old revisions when it compacts its history. If we only removed the keys, we'd be left with lots of pages
// that hold one key each. So when a leaf becomes underfull, we merge it with a sibling, as long as that saves a page:
//
//     [ a | g | m ]                  [ a | m ]
//       |   |   |           ==>        |    |
//     [a c] [g] [m p z]            [a c g] [m p z]
//
// A merge takes a child away from the parent, which may become underfull too, so merges can cascade upward. If the root
// ends up with a single child, that child becomes the new root.
//
// RULES    BoltFile-X1  Only the root may be an empty leaf or a branch with one child. Any other branch that's down to
//              one child is merged, even if the result needs two pages.
//          BoltFile-X2  When a leaf loses its first key, the branches above it are updated, so that each separator (a
//              key in a branch) still equals its child's first key (BoltFile-N2).
//
// COST     The same as an insertion. A merge also copies the elements of up to two nodes.
// READ NEXT  Buckets.swift: several trees in one file.

package import Bytes

extension BoltFile {
    /// Deletes `key`, or returns false if it doesn't exist. Throws if the key names a bucket.
    @discardableResult
    package mutating func delete(_ key: ByteView, in bucket: BucketHandle) throws(BoltError) -> Bool {
        if let failure { throw failure }

        // Do a read-only lookup first, so that deleting a missing key doesn't copy any pages.
        guard let element = try tree(of: bucket).element(for: key) else { return false }
        guard !element.isBucket else { throw BoltError(.elementIsBucket) }
        do throws(BoltError) {
            try remove(key, in: bucket.index)
        } catch {
            throw noteFailure(error)
        }
        return true
    }

    /// Removes an element that's known to exist, and rebalances the tree.
    mutating func remove(_ key: ByteView, in bucket: Int) throws(BoltError) {
        // Make the path to the key's leaf writable, and find the key in it.
        try seek(key, in: bucket)
        let leaf = path.leaf
        let (index, isExact) = try leaf.node.find(key)

        // `delete` already found the key by interpolation search. This binary search can only disagree if the file is
        // corrupt and its keys are out of order.
        guard isExact else { throw BoltError(.keysOutOfOrder, page: leaf.page) }

        // Remove the element. An empty leaf is dropped from the tree, and a multi-page leaf gives back the pages it no
        // longer needs. A root leaf may stay empty, and has no siblings or separators to worry about.
        leaf.remove(index)
        if leaf.count == 0, path.depth > 0 { return try dropLeaf(in: bucket) }
        try shrinkLeaf(in: bucket)
        guard path.depth > 0 else { return }

        // The leaf is underfull if it's down to one key or a quarter of a page. Why not half? Splitting in the middle
        // produces two half-full leaves, so one deletion could merge them and the next insertion would split them
        // again. With a quarter, such a leaf has to lose about half its contents before it's merged.
        let isUnderfull = path.leaf.used <= pageSize / 4 || path.leaf.count == 1

        // If we deleted the leaf's first key, the separators above it need its new one (BoltFile-X2). Copy that key
        // before merging, which may move the leaf. If the leaf is merged into its left sibling, its separator goes away
        // with it, and there's nothing to update.
        let first = index == 0 ? ByteSlice(copying: try path.leaf.node.key(0)) : ByteSlice()
        let mergedIntoLeft = isUnderfull ? try merge(path.depth, in: bucket) : false
        if index == 0, !mergedIntoLeft { try updateSeparators(at: first.view, in: bucket) }
    }

    /// Removes the current leaf, which must be empty, from the tree.
    private mutating func dropLeaf(in bucket: Int) throws(BoltError) {
        let leaf = path.leaf
        let parent = path.parent.node
        let index = path.parent.index
        discard(leaf.page, bytes: leaf.capacity)
        parent.remove(index)
        guard parent.count > 0 else { throw BoltError(.emptyNode, page: parent.page) }

        // The parent has lost a child, so it may need merging. If that was its first child, it also has a new first key
        // to pass on to its ancestors. Copy that key now, because a merge may free the parent.
        let first = index == 0 ? ByteSlice(copying: try parent.node.key(0)) : ByteSlice()
        try shrinkBranch(path.depth - 1, in: bucket)
        path.forget()
        if index == 0 { try updateSeparators(at: first.view, in: bucket) }
    }

    /// Tries to merge the node at `level` with a sibling. Returns true only if it was merged into its left sibling and
    /// no longer exists. A merge in either direction invalidates the path.
    private mutating func merge(_ level: Int, in bucket: Int) throws(BoltError) -> Bool {
        let node = path[level].node
        let parent = path[level - 1].node
        let index = path[level - 1].index
        guard parent.count > 1 else { return false }

        // Pick the left sibling, or the right one if this node is the first child.
        let hasLeftSibling = index > 0
        let sibling = try source.node(parent.node.child(hasLeftSibling ? index - 1 : index + 1))
        guard sibling.isLeaf == node.isLeaf else { throw BoltError(.wrongPageType, page: sibling.page, at: 8) }

        // Merge only if it saves a page. Otherwise the node stays underfull: unlike a textbook B+tree, we don't borrow
        // elements from the sibling. The exception is a branch with a single child, which must always be merged
        // (BoltFile-X1).
        let siblingSize = sibling.packedSize
        guard savesPage(joining: node.used, with: siblingSize) || (!node.isLeaf && node.count < 2) else { return false }
        let total = node.used + siblingSize - Node.headerBytes

        // Append the right node to the left one, then remove it from the parent. In this direction the surviving node
        // keeps its first key, so it can keep its separator. We only read the right node, so it needn't be writable.
        let leftIndex = hasLeftSibling ? index - 1 : index
        let left = hasLeftSibling ? try touch(sibling.page) : node
        let right = hasLeftSibling ? node.node : sibling
        parent.setChild(leftIndex, try join(left, with: right, total: total).page)
        parent.remove(leftIndex + 1)
        discard(right.page, bytes: right.bytes.count)

        // The parent now has one child fewer, so repeat the process one level up.
        try shrinkBranch(level - 1, in: bucket)
        path.forget()
        return hasLeftSibling
    }

    /// Appends `right`'s elements to `left` and returns the result, which takes `total` bytes. If that doesn't fit in
    /// `left`, it's freed and replaced by a larger node.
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

    /// Rebalances a branch that has lost a child, by merging it if it's underfull or removing it if it's a redundant
    /// root.
    mutating func shrinkBranch(_ level: Int, in bucket: Int) throws(BoltError) {
        let branch = path[level].node
        if level > 0 {
            if branch.count < 2 || branch.used <= pageSize / 4 { _ = try merge(level, in: bucket) }
        } else if branch.count == 1 {
            // A root with one child is just an extra hop, so promote the child. The tree only ever loses a level at the
            // top, which keeps all the leaves at the same depth.
            buckets[bucket].root = branch.node.child(0)
            discard(branch.page, bytes: branch.capacity)
        }
    }
}
