// Insertion.swift: inserting a key, and splitting full nodes.
//
// Most insertions find room in their leaf and just move a few bytes within one page. When the leaf is full, we split it
// and add the new leaf to its parent, under a separator: a copy of that leaf's first key.
//
//     parent  [ a | m ]                   parent  [ a | g | m ]
//               |                   ==>             |   |
//     leaf    [ a c e g i k ] + h         leaf    [ a c e ]  [ g h i k ]
//
// The parent may be full too, and so may its parent. A textbook B+tree splits the leaf anyway and propagates the split
// upward. We make room first instead: we put off the leaf's split, make space at one level above it, and retry the
// insertion from the root. The tree is valid after every round, and every round makes room at one level, so the loop
// terminates. About one split in a hundred needs such an extra descent. In return, we never have to deal with several
// half-split levels at once.
//
// Start with `set`, which has the retry loop. `splitLeaf` splits leaves, and `makeSpace` splits branches.
//
// COST     With 256-byte values, a 4 KiB leaf splits every 7 to 14 insertions.
// READ NEXT  Deletion.swift: `delete`, and merging small nodes.

package import Bytes

extension BoltFile {
    /// The maximum key length, in bytes.
    package static var maximumKeySize: Int { 32768 }

    /// Stores a copy of `key` and `value`, replacing any existing value. Neither may point into this file's pages,
    /// because an insertion moves data around and could overwrite them before they're copied (BoltFile-D3).
    package mutating func put(_ key: ByteView, _ value: ByteView, in bucket: BucketHandle) throws(BoltError) {
        guard 1...Self.maximumKeySize ~= key.count else { throw BoltError(.keySize) }
        guard value.count < Int(Int32.max) - 1 else { throw BoltError(.valueTooLarge) }

        // With copy-on-write, even deletions and commits need new pages. If insertions could fill the file completely,
        // there'd be no way to free up space, so we hold back an eighth of the reserved address range, up to 1024
        // pages.
        let limit = mapping.count / pageSize
        guard Int(highWater) + pages(for: value.count) + 8 <= limit - min(limit / 8, 1024) else {
            throw BoltError(.fileFull)
        }
        if let failure { throw failure }
        do throws(BoltError) {
            try set(key, value, flags: 0, in: bucket.index)
        } catch {
            throw noteFailure(error)
        }
    }

    /// Records that `error` interrupted a change, and returns it for the caller to throw. If the file is corrupt or
    /// full, the change may be half applied, so the transaction can no longer be committed.
    mutating func noteFailure(_ error: BoltError) -> BoltError {
        if !error.isRejection || error.kind == .fileFull { failure = error }
        path.forget()
        return error
    }

    /// Inserts or replaces an element. `flags` says whether the value is ordinary data or a nested bucket.
    mutating func set(_ key: ByteView, _ value: ByteView, flags: UInt32, in bucket: Int) throws(BoltError) {
        let size = Node.elementBytes + key.count + value.count
        while true {
            // Find where the key belongs, making every node on the way writable.
            try seek(key, in: bucket)
            let leaf = path.leaf
            let (index, isExact) = try locate(of: key, in: leaf.node)

            // If the key exists and its value stays the same length, overwrite it in place. For any other length,
            // remove the old element and continue as if the key were new.
            if isExact {
                let old = try leaf.node.element(index)
                guard old.isBucket == (flags & Node.bucketFlag != 0) else {
                    throw BoltError(old.isBucket ? .elementIsBucket : .elementIsNotBucket)
                }
                if old.value.count == value.count {
                    leaf.overwriteValue(index, with: value, flags: flags)
                    return
                }
                leaf.remove(index)
            }

            // Usually the element fits. If it replaces a large value, the leaf may even have pages to give back.
            if leaf.fits(size) {
                leaf.insert(at: index, flags: flags, key: key, value: value, scratch: &scratch)
                try shrinkLeaf(in: bucket)

                // A new key at index 0 changes the leaf's first key, so the branches above it need updating.
                if index == 0, !isExact { try updateSeparators(at: key, in: bucket) }
                return
            }

            // The leaf is full, so split it. If its parent is full too, `splitLeaf` only makes room higher up, and we
            // go around again. At index 0 we update the separators even if the key already existed: we've removed its
            // old element, so if the split adds a new root, that root records the next key as the leaf's first.
            if try splitLeaf(at: index, flags: flags, key: key, value: value, in: bucket) {
                if index == 0 { try updateSeparators(at: key, in: bucket) }
                return
            }
        }
    }

    /// Returns the index where `key` belongs in the current leaf, and whether it's already there.
    @inline(__always)
    private func locate(of key: ByteView, in leaf: Node) throws(BoltError) -> (index: Int, isExact: Bool) {
        // A fast path for appends, such as new revisions: one comparison instead of a binary search.
        if path.isRightmost, leaf.count > 0, try leaf.key(leaf.count - 1) < key { return (leaf.count, false) }
        return try leaf.find(key)
    }

    // MARK: Splitting a leaf

    /// Inserts an element that doesn't fit in the current leaf, by splitting or enlarging the leaf. If the parent is
    /// full, this only makes room in an ancestor and returns false, and the caller must retry.
    private mutating func splitLeaf(
        at index: Int, flags: UInt32, key: ByteView, value: ByteView, in bucket: Int
    ) throws(BoltError) -> Bool {
        let size = Node.elementBytes + key.count + value.count

        // Large values are a special case. We give the leaf more pages if it's empty, since there's nothing to split,
        // or if we're appending to the last leaf and sharing a node saves a page.
        let isLast = index == path.leaf.count && path.isRightmost
        if path.leaf.count == 0 || (isLast && savesPage(joining: path.leaf.used, with: Node.headerBytes + size)) {
            try resize(path.depth, to: path.leaf.used + size, in: bucket)
            path.leaf.insert(at: index, flags: flags, key: key, value: value, scratch: &scratch)
            return true
        }

        // The pieces will need a parent, so if the leaf is the root, add a new root above it.
        if path.depth == 0 { try growRoot(in: bucket) }
        let leaf = path.leaf

        // Plan the split. `cuts` divides the elements, including the new one, into up to three pieces. The first takes
        // over the leaf's slot in the parent, and each of the others needs space there for a separator.
        let cuts = cuts(of: leaf.node, with: size, at: index)
        var needed = 0
        for start in [cuts.second, cuts.third] where start > 0 && start <= leaf.count {
            let first = start == index ? key : try leaf.node.key(oldPosition(start, insertedAt: index))
            needed += Node.elementBytes + first.count
        }

        // If the separators don't fit, back out while the leaf is still intact. Making room may move the leaf to a
        // different parent, so the caller has to start over from the root.
        guard path.parent.node.used + needed <= path.parent.node.capacity else {
            try makeSpace(path.depth - 1, for: needed, in: bucket)
            path.forget()
            return false
        }

        // Build the pieces: size each one, then fill it. We read from a scratch copy of the leaf, because the first
        // piece usually reuses the leaf's memory.
        let old = Node(checked: scratch.copy(leaf.memory[0..<leaf.capacity]), page: leaf.page)
        var pieces: [DirtyNode] = []
        for range in [0..<cuts.second, cuts.second..<cuts.third, cuts.third..<(old.count + 1)] where !range.isEmpty {
            var bytes = Node.headerBytes
            for position in range {
                bytes += position == index ? size : old.size(oldPosition(position, insertedAt: index))
            }
            let piece = try makePiece(bytes, reusing: pieces.isEmpty ? leaf : nil)
            for position in range {
                if position == index {
                    piece.insert(at: piece.count, flags: flags, key: key, value: value, scratch: &scratch)
                } else {
                    try piece.append(old, oldPosition(position, insertedAt: index), scratch: &scratch)
                }
            }
            pieces.append(piece)
        }

        // Only now can we add the pieces to the parent. Inserting there may compact it, which would overwrite our
        // scratch copy.
        try link(pieces, for: leaf, in: bucket)
        return true
    }

    /// Returns an empty leaf for a piece of `bytes` bytes, reusing `leaf` if it has the right number of pages.
    private mutating func makePiece(_ bytes: Int, reusing leaf: DirtyNode?) throws(BoltError) -> DirtyNode {
        if let leaf, pages(for: bytes) * pageSize == leaf.capacity {
            leaf.reset()
            return leaf
        }
        return try makeNode(bytes, isLeaf: true)
    }

    /// Replaces `leaf` with its pieces in the parent, which must have room for them. Invalidates the path.
    private mutating func link(_ pieces: [DirtyNode], for leaf: DirtyNode, in bucket: Int) throws(BoltError) {
        let parent = path.parent.node
        let position = path.parent.index

        // The first piece inherits the leaf's slot. If it didn't reuse the leaf's pages, repoint the slot and free
        // them.
        if pieces[0].page != leaf.page {
            let page = leaf.page
            let bytes = leaf.capacity
            relink(path.depth, to: pieces[0], in: bucket)
            discard(page, bytes: bytes)
        }

        // The other pieces go right after it, each with its first key as the separator.
        for (offset, piece) in pieces.enumerated().dropFirst() {
            parent.insert(at: position + offset, key: try piece.node.key(0), child: piece.page, scratch: &scratch)
        }
        path.forget()
    }

    /// Chooses where to split a full leaf when an element of `size` bytes is inserted at `index`. Returns the indexes
    /// where the second and third pieces start, counting the new element. Empty pieces are dropped, so returning
    /// `leaf.count + 1` as `third` gives a two-way split.
    ///
    /// Leaves should end up about half full or better, and nearly full if the keys arrive in ascending order. The new
    /// element may be larger than a page.
    private func cuts(of leaf: Node, with size: Int, at index: Int) -> (second: Int, third: Int) {
        let count = leaf.count

        // An element that's too large for a page won't fit however we split, so it gets a multi-page leaf of its own.
        // That makes up to three pieces: the elements before it, the element itself, and the ones after it.
        let alone = (index, index + 1)
        if Node.headerBytes + size > pageSize { return alone }

        // If the key is the bucket's largest, leave the old leaf full and start a new one. etcd's revisions only ever
        // increase, so splitting in the middle would leave behind half-empty pages that never get another key.
        if index == count, path.isRightmost { return (count, count + 1) }

        // Otherwise split in the middle, so both halves have room to grow. Elements vary in size, so we count bytes: an
        // element goes left if its midpoint is in the first half. Each side gets at least one.
        let total = leaf.packedSize - Node.headerBytes + size
        var left = 0
        var cut = 0
        while cut < count {
            let next = cut == index ? size : leaf.size(oldPosition(cut, insertedAt: index))
            if cut > 0, left + next / 2 >= total / 2 { break }
            left += next
            cut += 1
        }

        // A large element near the middle can leave one half too big for a page: 2 KB, 3 KB and 2 KB can't be cut into
        // two 4 KiB pages. In that case the new element gets its own leaf, and neither of the other pieces is larger
        // than the original.
        let capacity = pageSize - Node.headerBytes
        if left > capacity || total - left > capacity { return alone }
        return (cut, count + 1)
    }

    // MARK: Branches

    /// Adds a new root with the old root as its only child. The split that follows will add a second one. The tree only
    /// ever gains a level at the top, which keeps all the leaves at the same depth.
    private mutating func growRoot(in bucket: Int) throws(BoltError) {
        guard path.depth + 2 < Node.maximumDepth else { throw BoltError(.treeTooDeep) }
        let old = path[0].node
        let key = try old.node.key(0)
        let root = try makeNode(Node.headerBytes + Node.elementBytes + key.count, isLeaf: false)
        root.insert(at: 0, key: key, child: old.page, scratch: &scratch)
        path.push(root: root)
        buckets[bucket].root = root.page
    }

    /// Takes one step toward freeing `needed` bytes in the branch at `level`. That may not be enough, so the caller
    /// must discard the path, descend again and recheck.
    private mutating func makeSpace(_ level: Int, for needed: Int, in bucket: Int) throws(BoltError) {
        let branch = path[level].node
        let count = branch.count

        // Each half needs two children, so a branch with fewer than four can't be split and gets more pages instead.
        // That only happens with very long keys (over 800 bytes with 4 KiB pages).
        guard count >= 4 else { return try resize(level, to: branch.used + needed, in: bucket) }

        // The root has no parent to hold its two halves. Give it one, and leave the split for the next round.
        guard level > 0 else { return try growRoot(in: bucket) }

        // Choose the split point, which is normally the middle. But if keys are arriving in ascending order, the left
        // half won't get any more, so we keep it as full as we can and move only two children.
        let isAppending = path.isRightmost && path[level].index == count - 1
        let cut = isAppending ? count - 2 : middle(of: branch.node)

        // The right half needs a separator in the parent. If that's full too, spend this round on the parent instead.
        // So in a chain of full branches, the highest one is split first.
        let entry = Node.elementBytes + (try branch.node.key(cut)).count
        let parent = path[level - 1].node
        guard parent.fits(entry) else { return try makeSpace(level - 1, for: entry, in: bucket) }

        // Move the children from `cut` onward to a new branch, and add it to the parent just after this one.
        let right = try makeNode(Node.headerBytes + branch.node.size(of: cut..<count), isLeaf: false)
        for index in cut..<count { try right.append(branch.node, index, scratch: &scratch) }
        for index in stride(from: count - 1, through: cut, by: -1) { branch.remove(index) }
        parent.insert(
            at: path[level - 1].index + 1, key: try right.node.key(0), child: right.page, scratch: &scratch)
    }

    /// Returns the index that splits a branch into halves of roughly equal byte size, with at least two children each.
    private func middle(of branch: Node) -> Int {
        let half = (branch.packedSize - Node.headerBytes) / 2
        var left = 0
        var cut = 0
        while cut < branch.count - 2, cut < 2 || left < half {
            left += branch.size(cut)
            cut += 1
        }
        return cut
    }

    /// Updates the branches above `key`'s leaf after its first key has changed, so that every separator equals its
    /// child's first key again (BoltFile-N2). Invalidates the path.
    mutating func updateSeparators(at key: ByteView, in bucket: Int) throws(BoltError) {
        var isDone = false
        while !isDone {
            // A split or merge may have invalidated the path, so find the leaf again.
            try seek(key, in: bucket)
            let first = try path.leaf.node.key(0)
            isDone = true

            // Work upward from the parent. The new separator may be longer than the old one and not fit. In that case
            // `setSeparator` makes room, which reshapes the tree, so we start over. Redoing a level is harmless.
            var level = path.depth - 1
            while level >= 0 {
                guard try setSeparator(first, at: level, in: bucket) else {
                    isDone = false
                    break
                }

                // If we came from the branch's first child, the branch's own first key has changed, so its parent needs
                // updating too. Otherwise the change stops here.
                if path[level].index > 0 { break }
                level -= 1
            }
            path.forget()
        }
    }

    /// Sets the separator for the child that the path follows at `level`. If `key` doesn't fit, this only makes room in
    /// the branch or an ancestor and returns false, and the caller must retry.
    private mutating func setSeparator(_ key: ByteView, at level: Int, in bucket: Int) throws(BoltError) -> Bool {
        let branch = path[level].node
        let index = path[level].index
        let old = try branch.node.key(index)
        if old == key { return true }
        guard branch.used - old.count + key.count <= branch.capacity else {
            try makeSpace(level, for: key.count - old.count, in: bucket)
            return false
        }
        let child = branch.node.child(index)
        branch.remove(index)
        branch.insert(at: index, key: key, child: child, scratch: &scratch)
        return true
    }
}

/// Returns the index that the element at `position` had before a new one was inserted at `index`.
private func oldPosition(_ position: Int, insertedAt index: Int) -> Int { position < index ? position : position - 1 }

extension Node {
    /// The total size of a range of elements in bytes, including their keys and values.
    func size(of range: Range<Int>) -> Int {
        var sum = 0
        for index in range { sum += size(index) }
        return sum
    }
}
