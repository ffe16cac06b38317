// PageSource.swift: looking up a node by its page number.
//
// A page can live in two places. If the transaction that wrote it isn't durable yet, the page is in memory, and the
// memory-mapped file may still show stale contents. Otherwise it's in the file. `PageSource` hides that difference from
// the rest of the B+tree. Since every node the tree reads from the file passes through here, this is also where we
// validate page headers.
//
//     node(4711) -- changed? --yes--> memory of the transaction   written by us, so its header is valid
//                      |
//                      no
//                      v
//                 number below the high-water mark? -> header says 4711? branch or leaf? does it fit? -> node
//
// Only the writer sees the in-memory pages. Other threads read versions that are entirely on disk, so their lookup
// table is empty.
//
// COST     One load from the lookup table, plus validating a 16-byte header if the page comes from the file.
// READ NEXT  Tree.swift: finding a key.

import Bytes

/// Provides the pages of one version of the tree. It's cheap to copy, but only valid for as long as that version is
/// (Versions.swift).
struct PageSource {
    /// The memory-mapped file, including the address range reserved for its growth.
    let mapping: ByteView
    let pageSize: Int
    /// One past the last page that may be read from the mapping. Every page below it is inside the file.
    var highWater: UInt64
    /// Finds the pages that are still in memory because they aren't durable yet.
    var lookup: PageLookup

    /// Returns the node that starts at `page`. Throws if the page number is out of range or the header is corrupt.
    @inline(__always)
    func node(_ page: UInt64) throws(BoltError) -> Node {
        if let bytes = lookup.bytes(of: page) { return Node(checked: bytes, page: page) }
        return try mappedNode(page)
    }

    /// Reads a node from the file without copying it, and validates its header (Node.swift has the layout).
    private func mappedNode(_ page: UInt64) throws(BoltError) -> Node {
        // The page number may itself come from a corrupt page, so check it before touching the mapping. Pages 0 and 1
        // are the meta pages, and reading past the end of the file would raise a bus error (SIGBUS).
        guard page >= 2, page < highWater else { throw BoltError(.pageOutOfRange, page: page) }

        // Tree pages have no checksum, but each starts with its own page number. A mismatch reveals a page that was
        // never written, or a write that landed at the wrong offset.
        let start = Int(page) * pageSize
        guard mapping.littleEndian(at: start, as: UInt64.self) == page else {
            throw BoltError(.wrongPageNumber, page: page)
        }

        // The rest of the header fits in one word: 16 bits of flags, 16 of element count and 32 of overflow count.
        let word = mapping.littleEndian(at: start + 8, as: UInt64.self)
        let flags = UInt16(truncatingIfNeeded: word)
        guard flags == Node.leafFlag || flags == Node.branchFlag else {
            throw BoltError(.wrongPageType, page: page, at: 8)
        }

        // A large node continues onto overflow pages. They must all be below the high-water mark, and the element array
        // must fit inside the node, so that other code can index it safely. The keys and values that the elements point
        // to are checked later, when they're read.
        let overflow = word >> 32
        guard overflow < highWater - page else { throw BoltError(.nodeTooLong, page: page, at: 12) }
        let node = Node(checked: mapping[start..<(start + Int(overflow + 1) * pageSize)], page: page)
        guard Node.headerBytes + node.count * Node.elementBytes <= node.bytes.count else {
            throw BoltError(.nodeTooLong, page: page, at: 10)
        }

        // A leaf can be empty if it's the root of an empty bucket, but a branch needs a child to descend into.
        guard node.count > 0 || node.isLeaf else { throw BoltError(.emptyNode, page: page, at: 10) }
        return node
    }

    /// The number of pages that `node` occupies, including overflow pages.
    func pages(of node: Node) -> Int { node.bytes.count / pageSize }
}
