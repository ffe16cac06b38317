// InterpolationSearch.swift: interpolation search, which estimates where in a node a key is.
//
// Binary search starts in the middle because it assumes nothing about the keys. But the keys of etcd's largest
// bucket are revisions, which are numbered consecutively, so the position of a key can be estimated from its value.
// A person does the same when opening a phone book near its end to find "Zimmermann":
//
//     a branch:   ... | 4000 -> page 9 | 5000 -> page 12 | ...         4750 is in page 9, which holds 4000 ... 5000
//     page 9:     30 elements; the guess: 30 * (4750 - 4000) / (5000 - 4000) = 22
//
// THE BENEFIT is fewer cache misses, not fewer comparisons, which are cheap. In a large store almost no leaf is in
// the CPU cache, and each step of a binary search loads two cache lines: one for the element and one for its key.
// The estimate itself needs only the bounds from the branch above, which has already been read.
//
// THE ESTIMATE IS ONLY A STARTING POINT. From there the search moves in steps of 1, 2, 4, ... until the key is
// between two elements that were compared, and then halves that range. For any distribution of keys, and even on
// damaged pages, it ends after at most about twice as many comparisons as a binary search. On a valid page it also
// returns the same result.
//
// COST     With evenly spaced keys, two or three comparisons per node, however many elements the node has.
// READ NEXT  Cursor.swift: reading many keys in order.

import Bytes

/// The search for one key, on its way from the root to a leaf.
struct InterpolationSearch {
    let key: ByteView
    /// The first eight bytes of the key as a big-endian number.
    private let number: UInt64
    /// Bounds for the first eight bytes of the keys in the next node. They are unknown while `high` is not above `low`.
    /// At the right edge of the tree, `high` may be too small. The search then starts at the last element.
    private var low: UInt64 = 0
    private var high: UInt64 = 0

    @inline(__always)
    init(_ key: ByteView) {
        self.key = key
        number = Self.number(of: key)
    }

    /// The first eight bytes of a key as a number. Keys shorter than eight bytes all become 0. Their bounds are then
    /// equal, which selects binary search.
    @inline(__always)
    private static func number(of key: ByteView) -> UInt64 { key.count >= 8 ? key.bigEndian(at: 0) : 0 }

    /// The child whose subtree contains the key if the key exists (BoltFile-N3). The next call must pass this child.
    @inline(__always)
    mutating func child(in node: Node) throws(BoltError) -> UInt64 {
        let (position, isExact) = try find(in: node)
        let index = isExact || position == 0 ? position : position - 1
        low = Self.number(of: try node.key(index))
        // There is no next key for the last child. Keep the upper bound of this node.
        if index + 1 < node.count { high = Self.number(of: try node.key(index + 1)) }
        return node.child(index)
    }

    /// The first element whose key is >= the wanted key, and whether it is equal.
    @inline(__always)
    mutating func find(in node: Node) throws(BoltError) -> (index: Int, isExact: Bool) {
        if high <= low {
            // The root, or a node on the right edge of the tree. Its first and last keys provide the bounds.
            guard node.count > 1 else { return try node.find(key) }
            low = Self.number(of: try node.key(0))
            let last = Self.number(of: try node.key(node.count - 1))
            high = last == .max ? last : last + 1
        }
        guard low < high, low <= number, node.count > 1 else { return try node.find(key) }
        // `share` is at most 1, so the product fits into an Int; `min` limits it to the last element.
        let share = number < high ? Double(number - low) / Double(high - low) : 1
        return try node.find(key, near: min(Int(share * Double(node.count)), node.count - 1))
    }
}

extension Node {
    /// Like `find`, but starts at element `guess` and searches outwards.
    @inline(__always)
    func find(_ key: ByteView, near guess: Int) throws(BoltError) -> (index: Int, isExact: Bool) {
        var low = 0
        var high = count
        var step = 1
        let first = try self.key(guess).compare(key)
        if first == 0 { return (guess, true) }
        if first < 0 {
            low = guess + 1
            while low < high {
                let probe = min(low + step - 1, high - 1)
                let order = try self.key(probe).compare(key)
                if order == 0 { return (probe, true) }
                if order > 0 {
                    high = probe
                    break
                }
                low = probe + 1
                step *= 2
            }
        } else {
            high = guess
            while low < high {
                let probe = max(high - step, low)
                let order = try self.key(probe).compare(key)
                if order == 0 { return (probe, true) }
                if order < 0 {
                    low = probe + 1
                    break
                }
                high = probe
                step *= 2
            }
        }
        return try find(key, from: low, to: high)
    }
}
