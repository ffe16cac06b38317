// WatchIntervals.swift: an interval tree, which finds the ranges that contain a key.
//
// Ranges may overlap in any way, so a sorted list is not enough: the range that contains "m" may begin at "a". The
// tree is sorted by the first keys of the ranges. Each node also stores which range in its subtree ends last. A
// search can therefore skip whole subtrees:
//
//                        ["d", "k")                                  Searching for "m":
//                        farthest end: "z"                             the left subtree ends at "f": skip it
//                       /                \                             ["d", "k") does not contain "m"
//              ["a", "f")              ["h", "z")                      ["h", "z") does
//              farthest "f"            farthest "z"                    a node that begins after "m": skip its right
//
// BALANCE. A search tree must not degenerate into a list. This one is a treap: each node has a random number (here
// a hash of the range), and no node has a smaller number than its children. For given ranges there is exactly one
// such tree, in whatever order they were added. Its expected depth is that of a tree built in random order: about
// 2 ln n. To insert or remove a range, the code splits or merges subtrees, and needs no rotations. The hash uses a seed
// that clients do not know, so they cannot force a deep tree. The result of a search does not depend on the shape of
// the tree.
//
// RULES    Watch-I1  The tree is sorted by first key, then by end. A range without end comes last.
//          Watch-I2  The hash of a node is not smaller than those of its children.
//          Watch-I3  `maxEnd` is the range that ends last among the node and its subtrees.
// COST     Finding k ranges among n takes at most O(k log n), usually much less, because they are close to each
//          other.
// READ NEXT  WatchRequests.swift: creating and cancelling watchers.

import Bytes
import Containers

extension WatchRanges {
    /// Whether `left` comes before `right` in the tree (Watch-I1).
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

    /// Finds the ranges below a node that contain `key`, in tree order, until `found` has more than `limit`.
    func gatherIntervals(under node: RangeRow, containing key: ByteView, limit: Int, into found: inout [RangeRow]) {
        guard node != .none, reaches(rows[node].maxEnd, key) else { return }
        gatherIntervals(under: rows[node].left, containing: key, limit: limit, into: &found)
        guard found.count <= limit, self.key(node) <= key else { return }
        if reaches(node, key) { found.append(node) }
        gatherIntervals(under: rows[node].right, containing: key, limit: limit, into: &found)
    }

    mutating func addInterval(_ row: RangeRow) {
        rows[row].maxEnd = row
        root = insert(row, under: root)
    }

    private mutating func insert(_ row: RangeRow, under node: RangeRow) -> RangeRow {
        guard node != .none else { return row }
        if rows[row].hash > rows[node].hash {
            // The new node has a larger hash, so it must be above this subtree (Watch-I2). Split the subtree into its
            // two children.
            let (left, right) = split(node, at: row)
            rows[row].left = left
            rows[row].right = right
            update(row)
            return row
        }
        if precedes(row, node) {
            rows[node].left = insert(row, under: rows[node].left)
        } else {
            rows[node].right = insert(row, under: rows[node].right)
        }
        update(node)
        return node
    }

    /// Splits a subtree into the ranges before and after `row`.
    private mutating func split(_ node: RangeRow, at row: RangeRow) -> (left: RangeRow, right: RangeRow) {
        guard node != .none else { return (node, node) }
        if precedes(node, row) {
            let (left, right) = split(rows[node].right, at: row)
            rows[node].right = left
            update(node)
            return (node, right)
        }
        let (left, right) = split(rows[node].left, at: row)
        rows[node].left = right
        update(node)
        return (left, node)
    }

    mutating func removeInterval(_ row: RangeRow) { root = remove(row, under: root) }

    private mutating func remove(_ row: RangeRow, under node: RangeRow) -> RangeRow {
        precondition(node != .none, "Watch-I1: range \(row.index) is not in the tree")
        if node == row { return merge(rows[row].left, rows[row].right) }
        if precedes(row, node) {
            rows[node].left = remove(row, under: rows[node].left)
        } else {
            rows[node].right = remove(row, under: rows[node].right)
        }
        update(node)
        return node
    }

    /// Merges two trees. All ranges in `left` must come before those in `right`.
    private mutating func merge(_ left: RangeRow, _ right: RangeRow) -> RangeRow {
        if left == .none { return right }
        if right == .none { return left }
        if rows[left].hash >= rows[right].hash {
            rows[left].right = merge(rows[left].right, right)
            update(left)
            return left
        }
        rows[right].left = merge(left, rows[right].left)
        update(right)
        return right
    }

    /// Recomputes `maxEnd` of a node from its children (Watch-I3).
    private mutating func update(_ node: RangeRow) {
        var maxEnd = node
        for child in [rows[node].left, rows[node].right] where child != .none {
            let candidate = rows[child].maxEnd
            if endsBefore(maxEnd, candidate) { maxEnd = candidate }
        }
        rows[node].maxEnd = maxEnd
    }

    /// Checks the rules of the tree, for tests. Returns the number of ranges in it.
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
