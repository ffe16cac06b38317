// KeyOrder.swift: an in-memory B+tree that keeps the keys sorted for range requests.
//
// A hash table can't list the keys in a range, so the index also has a B+tree. On a first read, you can treat it as a
// sorted set and skip this file. Instead of keys, it holds 4-byte ids, which are row numbers in KeyTable.swift.
//
// The catch is that fetching an id's key takes two memory accesses that are likely to miss the cache. A search among a
// million keys would need about forty. To avoid most of them, we store eight bytes of the key, called a word, with each
// id. Neighboring keys often start the same way, so a node takes its words from just after its keys' common prefix:
//
//     node   skip 15 ("/registry/pods/")
//            +------------------+------------------+------------------+
//     words  | "default/"       | "default/"       | "kube-sys"       |   8 bytes after the skipped ones, big-endian,
//            +------------------+------------------+------------------+   so comparing the numbers compares the keys
//     ids    |       811        |       12         |       97         |
//            +------------------+------------------+------------------+
//
// COST     12 bytes per key in a full leaf. Inserting among a million keys takes about 0.5 us, mostly in cache misses.
// RULES    MVCC-O1  Keys are in strictly ascending order, both within a node and from one leaf to the next.
//          MVCC-O2  Element i of a branch is the first key of child i.
//          MVCC-O3  All the keys in a node share their first `skip` bytes.
//          MVCC-O4  Only the root may be empty, and every branch has at least two children.
// READ NEXT  KeySorting.swift: building this tree at startup.

import Bytes
import Containers
import Work

/// A position in the sorted keys: a leaf and an index within it.
struct OrderPosition: Equatable {
    var node: UInt32
    var index: Int

    static let end = OrderPosition(node: KeyTable.none, index: 0)
    var isEnd: Bool { node == KeyTable.none }
}

/// A B+tree of row numbers, sorted by their keys. The leaves hold every row and are linked from left to right for range
/// scans. A branch holds the first row of each of its children.
struct KeyOrder: ~Copyable {
    static let capacity = 64
    /// A node is full at `maxElements`, and is rebalanced with a sibling if a removal leaves it below `minElements`.
    private let maxElements = threshold(capacity, atLeast: 8)
    private var minElements: Int { maxElements / 4 }

    /// A node's header. Its elements are stored separately, in `words` and `ids`.
    struct NodeHeader: BitwiseCopyable {
        var count: UInt16
        /// The length of a prefix that all the node's keys share. It doesn't have to be the longest one.
        var skip: UInt16
        var isLeaf: Bool
        /// In a leaf, the next leaf. In a branch, the number of its block in `children`. In a free leaf, the next free
        /// one.
        var link: UInt32
    }

    /// Indexed by node number. Each node also owns a block of `capacity` cells in `words` and in `ids`, and a branch
    /// owns one in `children` too.
    private var headers = Slab<NodeHeader>()
    private var words = Slab<UInt64>()
    private var ids = Slab<UInt32>()
    private var children = Slab<UInt32>()
    private var root: UInt32 = 0
    private var freeLeaf = KeyTable.none
    private var freeBranches: [(node: UInt32, children: UInt32)] = []

    init() { root = makeNode(isLeaf: true) }

    private static func cell(_ node: UInt32, _ index: Int) -> Int { Int(node) * capacity + index }
    private func count(_ node: UInt32) -> Int { Int(headers[node].count) }
    private func id(_ node: UInt32, _ index: Int) -> UInt32 { ids[Self.cell(node, index)] }
    private func child(_ node: UInt32, _ index: Int) -> UInt32 {
        children[Int(headers[node].link) * Self.capacity + index]
    }

    // MARK: Searching

    /// Compares `key` with the node's shared prefix. Returns zero if it starts with that prefix, a negative number if
    /// it sorts before it, and a positive number if it sorts after.
    @inline(__always)
    private func prefixOrder(_ node: UInt32, _ key: ByteView, _ keys: borrowing KeyTable) -> Int {
        let skip = Int(headers[node].skip)
        if skip == 0 { return 0 }
        let common = min(skip, key.count)
        let order = key.prefix(common).compare(keys.key(id(node, 0)).prefix(common))
        if order != 0 { return order }
        return key.count < skip ? -1 : 0
    }

    /// Returns the index of the node's first element that's >= `key` (its count if none is), and whether it equals
    /// `key`.
    @inline(__always)
    private func search(_ node: UInt32, _ key: ByteView, _ keys: borrowing KeyTable) -> (index: Int, isExact: Bool) {
        let header = headers[node]

        // Check the shared prefix first, which costs one key fetch. Words only tell us anything about a key that has
        // this prefix. Any other key sorts before or after the entire node.
        let order = prefixOrder(node, key, keys)
        if order != 0 { return (order < 0 ? 0 : Int(header.count), false) }

        // Binary search the words, which takes about 6 integer comparisons. To find "/registry/pods/kube-x" in the
        // header's example, we'd look for "kube-x", padded with zeros.
        let wanted = key.word(after: Int(header.skip))
        let first = Self.cell(node, 0)
        var low = 0
        var high = Int(header.count)
        while low < high {
            let middle = (low + high) >> 1
            let word = words[first + middle]
            if word == wanted {
                // Different keys can have the same word, like 811 and 12 in the example, so compare the whole key.
                let order = keys.key(ids[first + middle]).compare(key)
                if order == 0 { return (middle, true) }
                if order < 0 { low = middle + 1 } else { high = middle }
            } else if word < wanted {
                low = middle + 1
            } else {
                high = middle
            }
        }
        return (low, false)
    }

    /// Returns the index of the child whose subtree `key` belongs in.
    @inline(__always)
    private func childIndex(_ node: UInt32, _ key: ByteView, _ keys: borrowing KeyTable) -> Int {
        // We want the last child whose first key is <= `key`. If the children start at "c", "m" and "t", then "p"
        // belongs under "m". A key that's smaller than all of them goes to the first child.
        let (index, isExact) = search(node, key, keys)
        return isExact || index == 0 ? index : index - 1
    }

    /// Returns the position of the first key that's >= `key`, or `.end` if there's none.
    func position(notBelow key: ByteView, _ keys: borrowing KeyTable) -> OrderPosition {
        // Descend to the leaf where the key belongs. If everything there is smaller, the answer is the first key in the
        // next leaf.
        var node = root
        while !headers[node].isLeaf { node = child(node, childIndex(node, key, keys)) }
        let index = search(node, key, keys).index
        if index < count(node) { return OrderPosition(node: node, index: index) }
        let next = headers[node].link
        return next == KeyTable.none ? .end : OrderPosition(node: next, index: 0)
    }

    @inline(__always)
    func row(at position: OrderPosition) -> UInt32 { id(position.node, position.index) }

    /// Returns the following position, which is `.end` after the last key.
    @inline(__always)
    func next(_ position: OrderPosition) -> OrderPosition {
        if position.index + 1 < count(position.node) {
            return OrderPosition(node: position.node, index: position.index + 1)
        }
        return OrderPosition(node: headers[position.node].link, index: 0)
    }

    // MARK: Nodes

    /// Allocates an empty node, reusing a freed one of the same kind if possible.
    private mutating func makeNode(isLeaf: Bool) -> UInt32 {
        if isLeaf, freeLeaf != KeyTable.none {
            let node = freeLeaf
            freeLeaf = headers[node].link
            headers[node] = NodeHeader(count: 0, skip: 0, isLeaf: true, link: KeyTable.none)
            return node
        }
        if !isLeaf, let free = freeBranches.popLast() {
            headers[free.node] = NodeHeader(count: 0, skip: 0, isLeaf: false, link: free.children)
            return free.node
        }
        var link = KeyTable.none
        if !isLeaf { link = UInt32(children.append(repeating: 0, count: Self.capacity) / Self.capacity) }
        let node = headers.append(NodeHeader(count: 0, skip: 0, isLeaf: isLeaf, link: link))
        words.append(repeating: 0, count: Self.capacity)
        ids.append(repeating: 0, count: Self.capacity)
        return UInt32(node)
    }

    private mutating func free(_ node: UInt32) {
        if headers[node].isLeaf {
            headers[node].link = freeLeaf
            freeLeaf = node
        } else {
            freeBranches.append((node, headers[node].link))
        }
    }

    /// Returns the length of the prefix that all the node's keys share, capped to fit in `skip`, or 0 if it has fewer
    /// than two keys. They're sorted, so comparing the first and last is enough.
    private func commonPrefix(of node: UInt32, _ keys: borrowing KeyTable) -> Int {
        let count = count(node)
        if count < 2 { return 0 }
        return min(keys.key(id(node, 0)).commonPrefix(with: keys.key(id(node, count - 1))), Int(UInt16.max))
    }

    /// Changes a node's `skip` and recomputes its words, which means fetching every one of its keys.
    private mutating func rewrite(_ node: UInt32, skip: Int, _ keys: borrowing KeyTable) {
        headers[node].skip = UInt16(skip)
        for index in 0..<count(node) {
            words[Self.cell(node, index)] = keys.key(id(node, index)).word(after: skip)
        }
    }

    /// Inserts an element at `index` in a node that has room for it. `child` is nil for a leaf.
    private mutating func insert(
        _ row: UInt32, child: UInt32?, at index: Int, in node: UInt32, _ keys: borrowing KeyTable
    ) {
        let key = keys.key(row)
        let count = count(node)

        // Every key in the node must share the skipped prefix (MVCC-O3). If the new one doesn't, shorten the prefix and
        // recompute the words. Adding "/app/x" to a node that skips "/api/" leaves it skipping only "/ap".
        let skip = Int(headers[node].skip)
        if skip > 0 {
            let common = min(skip, key.commonPrefix(with: keys.key(id(node, 0))))
            if common < skip { rewrite(node, skip: common, keys) }
        }

        // Shift the later elements right to open a gap, and fill it.
        let cell = Self.cell(node, index)
        words.move(from: cell, to: cell + 1, count: count - index)
        ids.move(from: cell, to: cell + 1, count: count - index)
        words[cell] = key.word(after: Int(headers[node].skip))
        ids[cell] = row
        if let child {
            let cell = Int(headers[node].link) * Self.capacity + index
            children.move(from: cell, to: cell + 1, count: count - index)
            children[cell] = child
        }
        headers[node].count = UInt16(count + 1)
    }

    private mutating func removeElement(_ index: Int, from node: UInt32) {
        let count = count(node)
        let cell = Self.cell(node, index)
        words.move(from: cell + 1, to: cell, count: count - index - 1)
        ids.move(from: cell + 1, to: cell, count: count - index - 1)
        if !headers[node].isLeaf {
            let cell = Int(headers[node].link) * Self.capacity + index
            children.move(from: cell + 1, to: cell, count: count - index - 1)
        }
        headers[node].count = UInt16(count - 1)

        // The prefix's bytes are read from the node's first key, so an empty node can't have a prefix.
        if count == 1 { headers[node].skip = 0 }
    }

    /// Updates a branch's element `index` so that it's the first key of that child again (MVCC-O2).
    private mutating func updateElement(_ index: Int, of node: UInt32, _ keys: borrowing KeyTable) {
        let first = id(child(node, index), 0)
        if id(node, index) == first { return }
        ids[Self.cell(node, index)] = first

        // The new key may shorten the branch's shared prefix, which changes every word rather than just its own.
        let common = commonPrefix(of: node, keys)
        if common < Int(headers[node].skip) {
            rewrite(node, skip: common, keys)
        } else {
            words[Self.cell(node, index)] = keys.key(first).word(after: Int(headers[node].skip))
        }
    }

    // MARK: Insertion

    /// Inserts a row whose key isn't in the tree yet.
    mutating func insert(_ row: UInt32, _ keys: borrowing KeyTable) {
        let key = keys.key(row)

        // A split needs a parent, so put a new root above a full one. The descent then splits the old root like any
        // other full child. The tree only grows at the top, which keeps all the leaves at the same depth.
        if count(root) == maxElements {
            let old = root
            root = makeNode(isLeaf: false)
            insert(id(old, 0), child: old, at: 0, in: root, keys)
        }
        insert(row, key, below: root, keys)
    }

    /// Inserts a row into the subtree rooted at `node`, which must not be full.
    private mutating func insert(_ row: UInt32, _ key: ByteView, below node: UInt32, _ keys: borrowing KeyTable) {
        if headers[node].isLeaf {
            return insert(row, child: nil, at: search(node, key, keys).index, in: node, keys)
        }

        // Split a full child before descending into it. That way a parent always has room for the new sibling, and
        // splits never cascade back up. The key could belong in either half, so choose the child again afterward.
        var index = childIndex(node, key, keys)
        if count(child(node, index)) == maxElements {
            split(index, of: node, key, keys)
            index = childIndex(node, key, keys)
        }
        insert(row, key, below: child(node, index), keys)

        // On the way back up, update the branch in case the new key is now its child's first.
        updateElement(index, of: node, keys)
    }

    /// Splits the full child at `index` in two, to make room for `key`. `parent` must not be full.
    private mutating func split(_ index: Int, of parent: UInt32, _ key: ByteView, _ keys: borrowing KeyTable) {
        let left = child(parent, index)
        let isLeaf = headers[left].isLeaf

        // We normally split in the middle. But if keys arrive in ascending order, the left half never gets another one
        // and stays half empty. So when this looks like an append, move only two elements, the fewest that a branch may
        // have (MVCC-O4).
        let isLast = isLeaf ? headers[left].link == KeyTable.none : index == count(parent) - 1
        let isAscending = isLast && keys.key(id(left, maxElements - 1)) < key
        let cut = isAscending ? maxElements - 2 : maxElements / 2

        // Move the upper elements to a new right sibling. A leaf is linked into the chain of leaves, while a branch
        // takes the matching children with it.
        let right = makeNode(isLeaf: isLeaf)
        let moved = maxElements - cut
        words.copy(from: Self.cell(left, cut), to: Self.cell(right, 0), count: moved)
        ids.copy(from: Self.cell(left, cut), to: Self.cell(right, 0), count: moved)
        if isLeaf {
            headers[right].link = headers[left].link
            headers[left].link = right
        } else {
            children.copy(
                from: Int(headers[left].link) * Self.capacity + cut, to: Int(headers[right].link) * Self.capacity,
                count: moved)
        }
        headers[left].count = UInt16(cut)
        headers[right].count = UInt16(moved)
        headers[right].skip = headers[left].skip

        // Each half covers a narrower key range, so it may have a longer shared prefix. Skipping more makes its words
        // better at telling the keys apart.
        for node in [left, right] {
            let common = commonPrefix(of: node, keys)
            if common != Int(headers[node].skip) { rewrite(node, skip: common, keys) }
        }

        // Finally, add the new sibling to the parent under its first key.
        insert(id(right, 0), child: right, at: index + 1, in: parent, keys)
    }

    // MARK: Removal

    /// Removes a row. Its key must still be in `keys`, because we need it to search the tree.
    mutating func remove(_ row: UInt32, _ keys: borrowing KeyTable) {
        remove(row, keys.key(row), below: root, keys)

        // If a merge left the root with one child, that child becomes the root and the tree gets a level shorter.
        while !headers[root].isLeaf, count(root) == 1 {
            let old = root
            root = child(old, 0)
            free(old)
        }
    }

    /// Removes a row from the subtree rooted at `node`. If that leaves `node` underfull, it's up to the caller to fix
    /// it.
    private mutating func remove(_ row: UInt32, _ key: ByteView, below node: UInt32, _ keys: borrowing KeyTable) {
        if headers[node].isLeaf {
            let (index, isExact) = search(node, key, keys)
            precondition(isExact && id(node, index) == row, "MVCC-O1: a key is not where it belongs")
            return removeElement(index, from: node)
        }
        let index = childIndex(node, key, keys)
        remove(row, key, below: child(node, index), keys)

        // On the way back up, rebalance an underfull child with its left sibling, or its right one if it's the first
        // child. Whether or not we rebalance, the branch must point to the child's current first key. Many B+trees keep
        // a removed key as a separator, but we can't, because its row is about to be freed and may be reused.
        if count(child(node, index)) < minElements, count(node) > 1 {
            rebalance(index == 0 ? 0 : index - 1, of: node, keys)
        } else {
            updateElement(index, of: node, keys)
        }
    }

    /// Merges the children at `index` and `index + 1`, or evens them out if they have too many elements to merge.
    private mutating func rebalance(_ index: Int, of parent: UInt32, _ keys: borrowing KeyTable) {
        let left = child(parent, index)
        let right = child(parent, index + 1)
        let isLeaf = headers[left].isLeaf
        var elements: [(id: UInt32, child: UInt32)] = []
        for node in [left, right] {
            for index in 0..<count(node) { elements.append((id(node, index), isLeaf ? 0 : child(node, index))) }
        }

        // Merge only if there's room to spare, so the next few insertions don't split the node again. Otherwise, give
        // each sibling half the elements.
        let shouldMerge = elements.count <= maxElements - minElements / 2
        let cut = shouldMerge ? elements.count : elements.count / 2
        fill(left, elements[..<cut], keys)
        if shouldMerge {
            // The left node has everything now, so drop the right one. That can leave the parent underfull in turn,
            // which `remove` deals with one level up.
            if isLeaf { headers[left].link = headers[right].link }
            free(right)
            removeElement(index + 1, from: parent)
        } else {
            fill(right, elements[cut...], keys)
            updateElement(index + 1, of: parent, keys)
        }
        updateElement(index, of: parent, keys)
    }

    /// Replaces a node's elements, and recomputes its prefix and words.
    private mutating func fill(
        _ node: UInt32, _ elements: ArraySlice<(id: UInt32, child: UInt32)>, _ keys: borrowing KeyTable
    ) {
        headers[node].count = UInt16(elements.count)
        for (index, element) in elements.enumerated() {
            ids[Self.cell(node, index)] = element.id
            if !headers[node].isLeaf { children[Int(headers[node].link) * Self.capacity + index] = element.child }
        }
        rewrite(node, skip: commonPrefix(of: node, keys), keys)
    }

    // MARK: Building

    /// Bulk loads the tree, which must be empty, from rows that are sorted by key.
    mutating func build(_ sorted: [UInt32], _ keys: borrowing KeyTable) {
        precondition(count(root) == 0 && headers[root].isLeaf, "a tree is only built once, while it is empty")
        guard !sorted.isEmpty else { return }

        // Build from the bottom up, with no searches or splits. Pack the rows into leaves, then pack each leaf's first
        // row into branches, and so on until a level fits in a single node, which is the root.
        var level: [(id: UInt32, child: UInt32)] = sorted.map { ($0, 0) }
        var isLeaf = true
        while true {
            // Spread the elements evenly, and leave a few cells free in each node so the first insertion won't split
            // it.
            let nodes = (level.count - 1) / (maxElements - 4) + 1
            var above: [(id: UInt32, child: UInt32)] = []
            var last = KeyTable.none
            for number in 0..<nodes {
                let range = level.count * number / nodes..<level.count * (number + 1) / nodes
                let node = isLeaf && number == 0 ? root : makeNode(isLeaf: isLeaf)
                fill(node, level[range], keys)
                if isLeaf, last != KeyTable.none { headers[last].link = node }
                last = node
                above.append((level[range.lowerBound].id, node))
            }
            if nodes == 1 {
                root = last
                return
            }
            level = above
            isLeaf = false
        }
    }

    /// The memory used by the tree.
    var byteCount: Int { headers.byteCount + words.byteCount + ids.byteCount + children.byteCount }

    /// Checks the tree's invariants, for tests. Returns a description of the first violation, if any.
    func check(_ keys: borrowing KeyTable) -> String? {
        var last: ByteView?
        var leaves: [UInt32] = []
        if let problem = check(root, keys, isRoot: true, &last, &leaves) { return problem }
        for (index, leaf) in leaves.enumerated() {
            let next = index + 1 < leaves.count ? leaves[index + 1] : KeyTable.none
            if headers[leaf].link != next {
                return "MVCC-O1: leaf \(leaf) leads to \(headers[leaf].link), not to \(next)"
            }
        }
        return nil
    }

    private func check(
        _ node: UInt32, _ keys: borrowing KeyTable, isRoot: Bool, _ last: inout ByteView?, _ leaves: inout [UInt32]
    ) -> String? {
        if count(node) == 0, !isRoot { return "MVCC-O4: node \(node) is empty" }
        if count(node) == 1, !headers[node].isLeaf { return "MVCC-O4: branch \(node) has only one child" }
        let skip = Int(headers[node].skip)
        for index in 0..<count(node) {
            let key = keys.key(id(node, index))
            if key.count < skip || key.prefix(skip) != keys.key(id(node, 0)).prefix(skip) {
                return "MVCC-O3: node \(node)"
            }
            if words[Self.cell(node, index)] != key.word(after: skip) {
                return "MVCC-O3: word \(index) of \(node)"
            }
            if headers[node].isLeaf {
                if let last, !(last < key) { return "MVCC-O1: \(key.lossyText) after \(last.lossyText)" }
                last = key
            } else {
                let child = child(node, index)
                if id(child, 0) != id(node, index) { return "MVCC-O2: child \(index) of \(node)" }
                if let problem = check(child, keys, isRoot: false, &last, &leaves) { return problem }
            }
        }
        if headers[node].isLeaf { leaves.append(node) }
        return nil
    }
}

extension ByteView {
    /// Returns the eight bytes at offset `skip` as a big-endian integer, padded with zeros if the key ends early.
    @inline(__always)
    func word(after skip: Int) -> UInt64 {
        if count - skip >= 8 { return bigEndian(at: skip) }
        var word: UInt64 = 0
        for offset in skip..<count { word |= UInt64(self[offset]) << UInt64(56 - 8 * (offset - skip)) }
        return word
    }

    /// The number of leading bytes that two keys share.
    func commonPrefix(with other: ByteView) -> Int {
        let limit = min(count, other.count)
        var length = 0

        // Compare eight bytes at a time. XOR turns equal bytes into zeros, and little-endian order puts the first byte
        // lowest, so the trailing zeros tell us how many bytes match.
        while length + 8 <= limit {
            let difference: UInt64 = littleEndian(at: length) ^ other.littleEndian(at: length)
            if difference != 0 { return length + difference.trailingZeroBitCount / 8 }
            length += 8
        }
        while length < limit, self[length] == other[length] { length += 1 }
        return length
    }
}
