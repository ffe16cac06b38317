// RawPages.swift: reading individual pages from a file whose tree may be corrupt.
//
// A tree is normally read from the root down, so one bad page hides everything below it. Fortunately, nodes are
// self-contained: each starts with its own page number and type, and can be decoded without the rest of the tree. That
// lets a recovery tool read any page directly, even a free one, which keeps its old contents until it's reused or
// erased. It's up to the Salvage module to decide which pages to trust.
//
// READ NEXT  BoltError.swift: this module's errors.

package import Bytes

/// A file's pages, with no guarantee that they form a tree.
package struct RawPages {
    private let file: ByteView
    /// The intact meta pages, newest first.
    package let metas: [Meta]
    package let pageSize: Int

    package init(_ file: ByteView) {
        let sizes = (10...16).map { 1 << $0 }
        let (first, second) = Meta.both(in: file)
        self.file = file
        metas = [first, second].compactMap { $0 }.filter { sizes.contains($0.pageSize) }
            .sorted { $0.transaction > $1.transaction }

        // The page size is stored in the meta pages, so if both are corrupt we have to infer it. Every node starts with
        // its own page number: with 4 KiB pages, we'd expect to find a 5 at offset 5 * 4096. Try each power of two from
        // 1 KiB to 64 KiB and pick the one with the most matches.
        func votes(for size: Int) -> Int {
            (0..<min(file.count / size, 4096)).count { $0 >= 2 && file.littleEndian(at: $0 * size) == UInt64($0) }
        }
        pageSize = metas.first?.pageSize ?? sizes.max { votes(for: $0) < votes(for: $1) } ?? 4096
    }

    /// The number of pages, including a partial one at the end of a truncated file.
    package var count: Int { (file.count + pageSize - 1) / pageSize }

    /// Returns the node starting at `page`, or nil if the page doesn't look like a branch or a leaf.
    package func node(at page: Int) -> RawNode? {
        guard page >= 2, page < count, file.count - page * pageSize >= Node.headerBytes else { return nil }
        let rest = file.dropFirst(page * pageSize)
        guard [Node.leafFlag, Node.branchFlag].contains(rest.littleEndian(at: 8)) else { return nil }

        // The header says how many overflow pages follow (Node.swift). That count could be corrupt or the file could be
        // truncated, so never let the node extend past the end of the file.
        let length = (Int64(rest.littleEndian(at: 12, as: UInt32.self)) + 1) * Int64(pageSize)
        let bytes = rest.prefix(Int(min(Int64(rest.count), length)))
        return RawNode(node: Node(checked: bytes, page: rest.littleEndian(at: 0)))
    }
}

/// A node that's marked as a branch or a leaf. Anything else in it may be corrupt.
package struct RawNode {
    fileprivate let node: Node

    /// The page number in the node's header. In a corrupt file, this may not be where we found it.
    package var number: UInt64 { node.page }
    package var isLeaf: Bool { node.isLeaf }
    /// The number of elements, according to the header.
    package var count: Int { node.count }
    package var bytes: ByteView { node.bytes }

    /// Returns a leaf's element, or nil if this isn't a leaf or the element extends outside the node.
    package func element(_ index: Int) -> (key: ByteView, value: ByteView, isBucket: Bool)? {
        guard isLeaf, hasRoom(for: index), let element = try? node.element(index) else { return nil }
        return (element.key, element.value, element.isBucket)
    }

    /// Returns a branch's element, or nil if this isn't a branch or the element extends outside the node.
    package func child(_ index: Int) -> (firstKey: ByteView, page: UInt64)? {
        guard !isLeaf, hasRoom(for: index), let key = try? node.key(index) else { return nil }
        return (key, node.child(index))
    }

    private func hasRoom(for index: Int) -> Bool { Node.elementOffset(of: index + 1) <= node.bytes.count }

    /// Where a bucket's root node is: on its own page or, for a small bucket, inline in its parent.
    package enum BucketRoot {
        case page(UInt64)
        case inline(RawNode)

        /// Decodes the value stored under the bucket's name in its parent. Returns nil if it's malformed.
        package init?(_ value: ByteView) {
            guard value.count >= Node.headerBytes else { return nil }
            let page: UInt64 = value.littleEndian(at: 0)
            if page != 0 {
                self = .page(page)
            } else {
                guard let node = try? Node(inlineIn: value) else { return nil }
                self = .inline(RawNode(node: node))
            }
        }
    }
}
