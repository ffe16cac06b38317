// RawPages.swift: reading single pages of a file whose tree may be damaged.
//
// A tree is read from its root, so one bad page hides all pages below it. But each node begins with its own page number
// and its kind, and needs nothing else to be decoded. A tool can therefore read any page on its own, including a free
// one, which keeps its old content until it is reused. The module Salvage decides whether to trust such a page.
//
// READ NEXT  BoltError.swift: the errors of this module.

package import Bytes

/// The pages of a file, without any promise that they form a tree.
package struct RawPages {
    private let file: ByteView
    /// The intact meta pages, the newest first.
    package let metas: [Meta]
    package let pageSize: Int

    package init(_ file: ByteView) {
        let sizes = (10...16).map { 1 << $0 }
        let (first, second) = Meta.both(in: file)
        self.file = file
        metas = [first, second].compactMap { $0 }.filter { sizes.contains($0.pageSize) }
            .sorted { $0.transaction > $1.transaction }
        // Without a meta page, the right size is the one at which the most pages begin with their own number.
        func votes(for size: Int) -> Int {
            (0..<min(file.count / size, 4096)).count { $0 >= 2 && file.littleEndian(at: $0 * size) == UInt64($0) }
        }
        pageSize = metas.first?.pageSize ?? sizes.max { votes(for: $0) < votes(for: $1) } ?? 4096
    }

    package var count: Int { (file.count + pageSize - 1) / pageSize }

    /// The node that begins at this page, if the page looks like one. It ends with the file at the latest.
    package func node(at page: Int) -> RawNode? {
        guard page >= 2, page < count, file.count - page * pageSize >= Node.headerBytes else { return nil }
        let rest = file.dropFirst(page * pageSize)
        guard [Node.leafFlag, Node.branchFlag].contains(rest.littleEndian(at: 8)) else { return nil }
        let length = (Int64(rest.littleEndian(at: 12, as: UInt32.self)) + 1) * Int64(pageSize)
        let bytes = rest.prefix(Int(min(Int64(rest.count), length)))
        return RawNode(node: Node(checked: bytes, page: rest.littleEndian(at: 0)))
    }
}

/// A node of which only the kind has been checked.
package struct RawNode {
    fileprivate let node: Node

    /// The page for which the node was written. It may lie elsewhere.
    package var number: UInt64 { node.page }
    package var isLeaf: Bool { node.isLeaf }
    /// The number of elements, according to the header.
    package var count: Int { node.count }
    package var bytes: ByteView { node.bytes }

    /// An element of a leaf. Nil if it is not inside the node.
    package func element(_ index: Int) -> (key: ByteView, value: ByteView, isBucket: Bool)? {
        guard isLeaf, hasRoom(for: index), let element = try? node.element(index) else { return nil }
        return (element.key, element.value, element.isBucket)
    }

    /// An element of a branch. Nil if it is not inside the node.
    package func child(_ index: Int) -> (firstKey: ByteView, page: UInt64)? {
        guard !isLeaf, hasRoom(for: index), let key = try? node.key(index) else { return nil }
        return (key, node.child(index))
    }

    private func hasRoom(for index: Int) -> Bool { Node.elementOffset(of: index + 1) <= node.bytes.count }

    /// Where the tree of a bucket begins.
    package enum BucketRoot {
        case page(UInt64)
        case inline(RawNode)

        /// `value` is the value of the bucket in its parent.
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
