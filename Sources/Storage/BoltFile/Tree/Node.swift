// Node.swift: the layout of a B+tree node, and how to search it.
//
// A lookup only needs a few keys from each node, so deserializing whole nodes would be wasteful. Instead, a node has
// the same layout on disk, in the memory mapping and in a transaction's memory, and we compare keys right in the page.
// A node normally takes one page, but a large value can make it overflow into the following ones.
//
//     byte  0         8       10      12           16
//           +---------+-------+-------+------------+----------------------------------------------+
//           | page id | flags | count | overflow   | count elements of 16 bytes | ... keys, values |
//           +---------+-------+-------+------------+----------------------------------------------+
//             u64       u16     u16     u32: how many further pages belong to this node
//
//     leaf element     flags u32 | pos u32   | key size u32 | value size u32     (flag 1: a bucket)
//     branch element   pos u32   | key size u32 | page u64
//
// Keys and values vary in length, but the elements that describe them don't, which is what makes binary search
// possible. An element's `pos` is the distance from the element to its key, and the value follows the key. So the data
// can be stored in any order within the page, which DirtyNode.swift takes advantage of.
//
// RULES    BoltFile-N1  A node's keys are in strictly ascending order.
//          BoltFile-N2  A branch's key i (a separator) equals the first key of child i. A lower bound would be enough
//              for searching, but bbolt may write to our files, and it finds a child in its parent by exact match.
//          BoltFile-N3  A search follows a branch's last child whose key is <= the search key, or the first child if
//              there is none.
// COST     A search takes log2(count) comparisons, without allocation or reference counting.
// READ NEXT  PageSource.swift: how a page number becomes a node.

import Bytes

/// A key-value pair in a leaf. The key and value are views: they borrow the node's bytes instead of copying them.
struct LeafElement {
    let flags: UInt32
    let key: ByteView
    let value: ByteView

    /// Whether the value describes a nested bucket instead of containing data.
    var isBucket: Bool { flags & Node.bucketFlag != 0 }
}

/// A read-only view of a node whose header has been validated.
///
/// `PageSource` validates the header when it creates a node. Elements are bounds-checked as they're read, at the cost
/// of two additions and a comparison. That way, a corrupt page causes an error instead of a crash, and we don't have to
/// scan pages up front.
struct Node {
    static let branchFlag: UInt16 = 0x01
    static let leafFlag: UInt16 = 0x02
    static let metaFlag: UInt16 = 0x04
    static let freeListFlag: UInt16 = 0x10
    /// Marks a leaf element whose value is a nested bucket. The flags above are page types.
    static let bucketFlag: UInt32 = 1
    /// The size of the header that comes before the elements.
    static let headerBytes = 16
    /// The size of one element, in leaves and in branches.
    static let elementBytes = 16
    /// A deeper tree must be corrupt: even with only two children per branch, 32 levels hold four billion leaves.
    static let maximumDepth = 32

    /// The whole node, header included.
    let bytes: ByteView
    /// The node's first page, or 0 for an inline bucket, which is stored inside a value.
    let page: UInt64
    /// The number of elements: key-value pairs in a leaf, or children in a branch.
    let count: Int
    let isLeaf: Bool

    /// Wraps `bytes` without validating them. They must have a valid header and room for all `count` elements.
    @inline(__always)
    init(checked bytes: ByteView, page: UInt64) {
        self.bytes = bytes
        self.page = page
        let word = bytes.littleEndian(at: 8, as: UInt32.self)
        isLeaf = word & UInt32(Self.leafFlag) != 0
        count = Int(word >> 16)
    }

    /// Reads and validates an inline bucket's leaf, which follows the bucket header in `value`.
    init(inlineIn value: ByteView) throws(BoltError) {
        guard value.count >= 2 * Self.headerBytes else { throw BoltError(.badBucketHeader) }
        let bytes = value.dropFirst(Self.headerBytes)
        guard bytes.littleEndian(at: 8, as: UInt16.self) == Self.leafFlag else {
            throw BoltError(.wrongPageType, at: 8)
        }
        self.init(checked: bytes, page: 0)
        guard Self.headerBytes + count * Self.elementBytes <= bytes.count else { throw BoltError(.nodeTooLong, at: 10) }
    }

    /// The offset of element `index` within the node.
    @inline(__always)
    static func elementOffset(of index: Int) -> Int { headerBytes + index * elementBytes }

    @inline(__always)
    func key(_ index: Int) throws(BoltError) -> ByteView {
        let position = Self.elementOffset(of: index)

        // `pos` and the key size are adjacent, so one load gets both. In a leaf, they come after four bytes of flags.
        let word = bytes.littleEndian(at: position + (isLeaf ? 4 : 0), as: UInt64.self)

        // Use 64-bit arithmetic, since a corrupt field could overflow the 32-bit `Int` in the browser (WebAssembly).
        let start = Int64(position) + Int64(word & 0xFFFF_FFFF)
        let end = start + Int64(word >> 32)
        guard end <= Int64(bytes.count) else { throw BoltError(.elementOutsideNode, page: page, at: position) }
        return bytes[Int(start)..<Int(end)]
    }

    /// Returns the page number of child `index`. The node must be a branch.
    @inline(__always)
    func child(_ index: Int) -> UInt64 { bytes.littleEndian(at: Self.elementOffset(of: index) + 8) }

    /// Returns the key-value pair at `index`. The node must be a leaf.
    @inline(__always)
    func element(_ index: Int) throws(BoltError) -> LeafElement {
        let position = Self.elementOffset(of: index)

        // Two loads get all four fields: the flags and `pos`, then the key and value sizes. They're unsigned and the
        // value follows the key, so if the value ends inside the node, everything is in bounds.
        let low = bytes.littleEndian(at: position, as: UInt64.self)
        let high = bytes.littleEndian(at: position + 8, as: UInt64.self)
        let start = Int64(position) + Int64(low >> 32)
        let middle = start + Int64(high & 0xFFFF_FFFF)
        let end = middle + Int64(high >> 32)
        guard end <= Int64(bytes.count) else { throw BoltError(.elementOutsideNode, page: page, at: position) }
        return LeafElement(
            flags: UInt32(truncatingIfNeeded: low), key: bytes[Int(start)..<Int(middle)],
            value: bytes[Int(middle)..<Int(end)])
    }

    /// The size of element `index` in bytes: 16 for the element itself, plus its key and, in a leaf, its value.
    func size(_ index: Int) -> Int {
        let position = Self.elementOffset(of: index)
        let keySize = Int(bytes.littleEndian(at: position + (isLeaf ? 8 : 4), as: UInt32.self))
        let valueSize = isLeaf ? Int(bytes.littleEndian(at: position + 12, as: UInt32.self)) : 0
        return Self.elementBytes + keySize + valueSize
    }

    /// The node's size in bytes, not counting unused space.
    var packedSize: Int {
        var sum = Self.headerBytes
        for index in 0..<count { sum += size(index) }
        return sum
    }

    /// Returns the index of the first key that's >= `key` (or `count` if there is none), and whether it's an exact
    /// match.
    @inline(__always)
    func find(_ key: ByteView) throws(BoltError) -> (index: Int, isExact: Bool) {
        try find(key, from: 0, to: count)
    }

    /// Binary-searches `low..<high`. The keys before `low` must be less than `key`, and those from `high` onward must
    /// be greater.
    @inline(__always)
    func find(_ key: ByteView, from low: Int, to high: Int) throws(BoltError) -> (index: Int, isExact: Bool) {
        var low = low
        var high = high
        while low < high {
            let middle = (low + high) >> 1
            let order = try self.key(middle).compare(key)
            if order == 0 { return (middle, true) }
            if order < 0 { low = middle + 1 } else { high = middle }
        }

        // The key isn't here. Everything before `low` is smaller and the rest is larger, so this is where it would go.
        return (low, false)
    }

    /// Returns the index of the child that would contain `key`.
    @inline(__always)
    func childIndex(for key: ByteView) throws(BoltError) -> Int {
        // Without an exact match, `find` returns the first child that starts after the key, so we want the one before
        // it: in [ a | m ], "f" is under "a". A key that sorts before all of them goes to the first child
        // (BoltFile-N3).
        let (index, isExact) = try find(key)
        return isExact || index == 0 ? index : index - 1
    }
}
