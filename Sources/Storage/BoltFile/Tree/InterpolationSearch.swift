// InterpolationSearch.swift: searching a node by estimating where the key is.
//
// This file is an optimization that you can skip on a first read. On a valid page, it finds the same element as the
// binary search in Node.swift.
//
// In a large store, hardly any leaves are in the CPU cache, and each step of a binary search loads two cache lines: one
// for the element and one for its key. The comparisons are cheap, but those cache misses aren't.
//
// Binary search starts in the middle because it assumes nothing about the keys. But the keys in etcd's largest bucket
// are revisions, which are numbered consecutively, so we can estimate a key's position from its value. You do the same
// when you open a phone book near the end to find "Zimmermann":
//
//     a branch:   ... | 4000 -> page 9 | 5000 -> page 12 | ...         4750 is in page 9, which holds 4000 ... 5000
//     page 9:     30 elements; the guess: 30 * (4750 - 4000) / (5000 - 4000) = 22
//
// The estimate only needs the bounds from the parent, which we've already read. It's just a starting point for the
// search, so a bad one costs time but can't give a wrong answer.
//
// COST     Two or three comparisons per node if the keys are evenly spaced, regardless of the node's size. At worst,
//          about twice as many as a binary search, whatever the key distribution and even on corrupt pages.
// READ NEXT  Cursor.swift: reading many keys in order.

import Bytes

/// The state of one lookup as it descends from the root to a leaf.
struct InterpolationSearch {
    let key: ByteView
    /// The first eight bytes of the key as a big-endian number.
    private let number: UInt64
    /// The expected range of the next node's keys, as numbers. It's unknown if `high` <= `low`. At the right edge of
    /// the tree, `high` may be too small, in which case a key beyond it is searched for from the last element.
    private var low: UInt64 = 0
    private var high: UInt64 = 0

    @inline(__always)
    init(_ key: ByteView) {
        self.key = key
        number = Self.number(of: key)
    }

    /// Reads a key's first eight bytes as a big-endian number, which preserves the keys' order. Shorter keys all map to
    /// 0, so they don't get a useful estimate.
    @inline(__always)
    private static func number(of key: ByteView) -> UInt64 { key.count >= 8 ? key.bigEndian(at: 0) : 0 }

    /// Returns the page of the child that would contain the key. Pass that child to the next call.
    @inline(__always)
    mutating func child(in node: Node) throws(BoltError) -> UInt64 {
        // Follow the last child whose first key is <= ours, or the first child if there is none (BoltFile-N3).
        let (position, isExact) = try find(in: node)
        let index = isExact || position == 0 ? position : position - 1

        // That child's keys lie between its own first key and the next child's, which gives us the bounds for the next
        // estimate. The last child has no next one, so it inherits this node's upper bound.
        low = Self.number(of: try node.key(index))
        if index + 1 < node.count { high = Self.number(of: try node.key(index + 1)) }
        return node.child(index)
    }

    /// Returns the index of the first key that's >= the search key, and whether it's an exact match.
    @inline(__always)
    mutating func find(in node: Node) throws(BoltError) -> (index: Int, isExact: Bool) {
        if high <= low {
            // We have no usable bounds, typically because this is the root or a node on the tree's right edge. Use the
            // node's own first and last keys.
            guard node.count > 1 else { return try node.find(key) }
            low = Self.number(of: try node.key(0))
            let last = Self.number(of: try node.key(node.count - 1))
            high = last == .max ? last : last + 1
        }

        // Fall back to binary search if there's nothing to interpolate, or the key is below the range.
        guard low < high, low <= number, node.count > 1 else { return try node.find(key) }

        // Assume that the keys are evenly spaced: a key 75% of the way from `low` to `high` should be 75% of the way
        // through the node. `fraction` is at most 1, so the conversion to `Int` can't overflow.
        let fraction = number < high ? Double(number - low) / Double(high - low) : 1
        return try node.find(key, near: min(Int(fraction * Double(node.count)), node.count - 1))
    }
}

extension Node {
    /// Like `find`, but searches outward from element `guess`. The closer the guess, the faster it is.
    @inline(__always)
    func find(_ key: ByteView, near guess: Int) throws(BoltError) -> (index: Int, isExact: Bool) {
        // This is an exponential (galloping) search. We move away from the guess in steps of 1, 2, 4, ... until we pass
        // the key, so a guess that's off by n elements takes only about log2(n) steps. Throughout, the keys before
        // `low` are too small and those from `high` onward are too large.
        var low = 0
        var high = count
        var step = 1
        let first = try self.key(guess).compare(key)
        if first == 0 { return (guess, true) }
        if first < 0 {
            // The guess was too low, so gallop right. From a guess of 22, we'd probe 23, 25, 29 and so on.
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
            // The guess was too high, so gallop left.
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

        // If the key exists, it's among the elements that the last step jumped over. Finish with a binary search.
        return try find(key, from: low, to: high)
    }
}
