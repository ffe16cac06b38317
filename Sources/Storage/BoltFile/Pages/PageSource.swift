// PageSource.swift: from a page number to a node.
//
// Page 4711 may exist twice: a transaction that is not on disk yet may have changed it in memory, while the mapping
// of the file shows the old content. This file decides which one to use. It is the only place that reads tree nodes
// from the file, so it also checks the header of each page before any other code relies on it.
//
//     node(4711) -- changed? --yes--> memory of the transaction   written by us, so its header is valid
//                      |
//                      no
//                      v
//                 number below the high-water mark? -> header says 4711? branch or leaf? does it fit? -> node
//
// Threads other than the writer use a source with an empty lookup table. It shows a version that is entirely on disk.
//
// COST     One load from the lookup table. For a page in the mapping, also reading and checking its 16-byte header.
// READ NEXT  Tree.swift: finding a key.

import Bytes

/// The pages of one version of the file. Valid as long as that version (Versions.swift). Cheap to copy.
struct PageSource {
    /// The memory-mapped file, including the address range reserved for its growth.
    let mapping: ByteView
    let pageSize: Int
    /// One past the last page that may be read from the mapping. At most file length / page size.
    var highWater: UInt64
    /// Finds the pages that are still in memory because they are not on disk yet.
    var lookup: PageLookup

    /// The node whose first page is `page`.
    @inline(__always)
    func node(_ page: UInt64) throws(BoltError) -> Node {
        if let bytes = lookup.bytes(of: page) { return Node(checked: bytes, page: page) }
        return try mappedNode(page)
    }

    private func mappedNode(_ page: UInt64) throws(BoltError) -> Node {
        guard page >= 2, page < highWater else { throw BoltError(.pageOutOfRange, page: page) }
        let start = Int(page) * pageSize
        guard mapping.littleEndian(at: start, as: UInt64.self) == page else {
            throw BoltError(.wrongPageNumber, page: page)
        }
        let word = mapping.littleEndian(at: start + 8, as: UInt64.self)
        let flags = UInt16(truncatingIfNeeded: word)
        guard flags == Node.leafFlag || flags == Node.branchFlag else {
            throw BoltError(.wrongPageType, page: page, at: 8)
        }
        let overflow = word >> 32
        guard overflow < highWater - page else { throw BoltError(.nodeTooLong, page: page, at: 12) }
        let node = Node(checked: mapping[start..<(start + Int(overflow + 1) * pageSize)], page: page)
        guard Node.headerBytes + node.count * Node.elementBytes <= node.bytes.count else {
            throw BoltError(.nodeTooLong, page: page, at: 10)
        }
        guard node.count > 0 || node.isLeaf else { throw BoltError(.emptyNode, page: page, at: 10) }
        return node
    }

    func pages(of node: Node) -> Int { node.bytes.count / pageSize }
}
