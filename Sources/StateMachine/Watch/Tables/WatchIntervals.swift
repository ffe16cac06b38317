// WatchIntervals.swift: an interval tree, which finds the ranges that contain a key.
//
// Watched ranges can overlap arbitrarily, so a sorted list isn't enough: a range that contains "m" might start way back
// at "a". An interval tree is a binary search tree ordered by start key, in which each node also records the range in
// its subtree that ends last, `maxEnd`. That lets a search skip entire subtrees:
//
//                        ["d", "k")                      Searching for "m":
//                        max end "z"                       the left subtree ends at "f", so skip it
//                       /           \                      ["d", "k") doesn't contain "m"
//              ["a", "f")           ["h", "z")             ["h", "z") does
//              max end "f"          max end "z"
//
// To stop the tree from degenerating into a list, we make it a treap. Each node has a random priority, here the range's
// hash, and higher priorities go nearer the root. Barring ties, a set of ranges has exactly one such tree, regardless
// of insertion order. Its expected depth is that of a tree built in random order, about 2 ln n. Insertion and removal
// work by splitting and merging subtrees, with no rotations.
//
// Clients don't know the hash seed, so they can't force a deep tree. The tree's shape never affects search results.
//
// RULES    Watch-I1  The tree is ordered by start key, then by end key, with an open-ended range last.
//          Watch-I2  A node's hash is at least as large as its children's.
//          Watch-I3  A node's `maxEnd` is the range that ends last in its subtree, including the node itself.
// COST     Finding k of n ranges takes O(k log n) expected time, and usually much less because they're close together.
// READ NEXT  WatchInvariants.swift: checking the hub's invariants.

import Bytes
import Containers

extension WatchRanges {
    /// Whether `left` sorts before `right`, comparing start keys and then end keys (Watch-I1).
    private func precedes(_ left: RangeRow, _ right: RangeRow) -> Bool {
        let order = key(left).compare(key(right))
        return order != 0 ? order < 0 : endsBefore(left, right)
    }

    private func endsBefore(_ left: RangeRow, _ right: RangeRow) -> Bool {
        if rows[left].isOpen { return false }
        if rows[right].isOpen { return true }
        return end(left) < end(right)
    }

    /// Whether a range ends after `key`.
    @inline(__always)
    private func reaches(_ row: RangeRow, _ key: ByteView) -> Bool {
        rows[row].isOpen || key < end(row)
    }

    /// Whether the range in a row contains `key`. False for a free row.
    func contains(_ row: RangeRow, _ key: ByteView) -> Bool {
        guard rows[row].referenceCount > 0 else { return false }
        return rows[row].isPoint ? self.key(row) == key : self.key(row) <= key && reaches(row, key)
    }

    /// Appends the ranges in a subtree that contain `key`, in tree order. Stops once `found` has more than `limit`.
    func gatherIntervals(under node: RangeRow, containing key: ByteView, limit: Int, into found: inout [RangeRow]) {
        // If even the range that ends last doesn't reach the key, nothing in this subtree does. Otherwise, search in
        // order, starting on the left.
        guard node != .none, reaches(rows[node].maxEnd, key) else { return }
        gatherIntervals(under: rows[node].left, containing: key, limit: limit, into: &found)

        // If this range starts after the key, so does everything to its right, and we're done. If not, it's a match as
        // long as it ends after the key, and there may be more matches on the right.
        guard found.count <= limit, self.key(node) <= key else { return }
        if reaches(node, key) { found.append(node) }
        gatherIntervals(under: rows[node].right, containing: key, limit: limit, into: &found)
    }

    mutating func addInterval(_ row: RangeRow) {
        rows[row].maxEnd = row
        root = insert(row, under: root)
    }

    /// Inserts a range into a subtree and returns the subtree's new root.
    private mutating func insert(_ row: RangeRow, under node: RangeRow) -> RangeRow {
        guard node != .none else { return row }
        if rows[row].hash > rows[node].hash {
            // The new node has a higher priority, so it belongs above this whole subtree (Watch-I2). Split the subtree
            // into the ranges that sort before and after it, and make those its children.
            let (left, right) = split(node, at: row)
            rows[row].left = left
            rows[row].right = right
            update(row)
            return row
        }

        // It belongs further down, so descend as in any binary search tree. The new range may be the one that ends
        // last, so recompute `maxEnd` on the way back up.
        if precedes(row, node) {
            rows[node].left = insert(row, under: rows[node].left)
        } else {
            rows[node].right = insert(row, under: rows[node].right)
        }
        update(node)
        return node
    }

    /// Splits a subtree into two trees, holding the ranges that sort before and after `row`, and returns their roots.
    private mutating func split(_ node: RangeRow, at row: RangeRow) -> (left: RangeRow, right: RangeRow) {
        guard node != .none else { return (node, node) }

        // If this node sorts before `row`, so does its left subtree, and only the right one needs splitting. The node
        // keeps the lower part as its right child. No node moves above an ancestor, so the priorities stay in order.
        if precedes(node, row) {
            let (left, right) = split(rows[node].right, at: row)
            rows[node].right = left
            update(node)
            return (node, right)
        }

        // Otherwise, do the mirror image: split the left subtree and keep the upper part.
        let (left, right) = split(rows[node].left, at: row)
        rows[node].left = right
        update(node)
        return (left, node)
    }

    mutating func removeInterval(_ row: RangeRow) { root = remove(row, under: root) }

    /// Removes a range from a subtree and returns the subtree's new root.
    private mutating func remove(_ row: RangeRow, under node: RangeRow) -> RangeRow {
        precondition(node != .none, "Watch-I1: range \(row.number) is not in the tree")

        // Descend to the node and replace it by merging its two subtrees. Any ancestor's `maxEnd` may refer to the
        // removed range, so recompute them on the way back up.
        if node == row { return merge(rows[row].left, rows[row].right) }
        if precedes(row, node) {
            rows[node].left = remove(row, under: rows[node].left)
        } else {
            rows[node].right = remove(row, under: rows[node].right)
        }
        update(node)
        return node
    }

    /// Merges two trees and returns the new root. Every range in `left` must sort before every range in `right`.
    private mutating func merge(_ left: RangeRow, _ right: RangeRow) -> RangeRow {
        if left == .none { return right }
        if right == .none { return left }

        // The root with the higher priority goes on top (Watch-I2). It keeps its outer subtree, and its inner subtree
        // is merged with the other tree, which preserves the key order.
        if rows[left].hash >= rows[right].hash {
            rows[left].right = merge(rows[left].right, right)
            update(left)
            return left
        }
        rows[right].left = merge(left, rows[right].left)
        update(right)
        return right
    }

    /// Recomputes `maxEnd`, the range that ends last in a node's subtree (Watch-I3). Its children must be up to date.
    private mutating func update(_ node: RangeRow) {
        var maxEnd = node
        for child in [rows[node].left, rows[node].right] where child != .none {
            let candidate = rows[child].maxEnd
            if endsBefore(maxEnd, candidate) { maxEnd = candidate }
        }
        rows[node].maxEnd = maxEnd
    }

    /// Checks the tree's invariants and returns the number of ranges in it. Only for tests.
    func checkIntervals() -> Int {
        var previous = RangeRow.none
        return checkIntervals(under: root, after: &previous)
    }

    private func checkIntervals(under node: RangeRow, after previous: inout RangeRow) -> Int {
        guard node != .none else { return 0 }
        let range = rows[node]
        var count = checkIntervals(under: range.left, after: &previous)
        precondition(previous == .none || precedes(previous, node), "Watch-I1: ranges out of order")
        previous = node
        count += checkIntervals(under: range.right, after: &previous)
        for child in [range.left, range.right] where child != .none {
            precondition(rows[child].hash <= range.hash, "Watch-I2: a child above its parent")
            precondition(!endsBefore(range.maxEnd, rows[child].maxEnd), "Watch-I3: a child ends later")
        }
        precondition(!endsBefore(range.maxEnd, node), "Watch-I3: the node itself ends later")
        return count + 1
    }
}
