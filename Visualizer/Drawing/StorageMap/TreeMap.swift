// TreeMap.swift: finding out which pages of a database file are in its B+tree, and what they hold.
//
// The file is an array of fixed-size pages. Pages 0 and 1 are meta pages. Commits alternate between the two, and the
// newer one points to the current root. The root lists the buckets, which are named B+trees, and the bucket called
// `key` holds every stored revision of every key:
//
//     meta page --> root (lists the buckets) --> branch pages of `key` --> leaf pages with revisions
//
// A small bucket is stored inline in the root rather than on its own page. A large node can span several pages.
//
// We walk the tree from the root and summarize each node. The file may be corrupt, so the walk skips any page that it
// can't read, and the pages below that one then look as if they were free.
//
// COST     Reads every page of the tree twice. Needs about 100 bytes for each revision, plus its key.
// READ NEXT  AnnotatedBytes.swift

import BoltFile
package import Bytes
import Drawing
import EtcdAPI
import Identifiers
import MVCC
import Protobuf

/// Sizes in the database's file format (Node.swift and Meta.swift).
enum PageFormat {
    static let metaPageCount = 2
    static let headerBytes = 16
    /// A node has one fixed-size header per element, in addition to the element's key and value.
    static let elementHeaderBytes = 16
}

/// One revision of a key, as stored in a leaf.
package struct StoredRow {
    /// The user's key.
    package let key: ByteSlice
    /// The B+tree's key, which encodes the revision.
    fileprivate let storedKey: StoredKey
    /// The space that the row takes in its page, including its element header.
    package let bytes: Int

    package var revision: Int64 { storedKey.revision.main.rawValue }
    /// Whether this revision deleted the key.
    package var isTombstone: Bool { storedKey.isTombstone }
}

/// A summary of one B+tree node, which may or may not still be part of the tree.
package struct PageContent {
    package enum Kind: String {
        /// A leaf that lists buckets.
        case buckets
        case branch
        case leaf
    }

    package struct Child {
        package let page: Int
        /// The bucket's name if the child is a bucket's root, and otherwise nil.
        let bucket: String?
    }

    /// The number of consecutive pages that the node occupies.
    package let pageCount: Int
    package private(set) var kind: Kind
    package private(set) var children: [Child] = []
    /// The revisions stored in this node, including those in its inline buckets.
    package fileprivate(set) var rows: [StoredRow] = []
    private(set) var usedBytes = PageFormat.headerBytes
    let elementCount: Int

    fileprivate init(_ node: RawNode, pageSize: Int) {
        pageCount = (node.bytes.count + pageSize - 1) / pageSize
        elementCount = node.count
        kind = node.isLeaf ? .leaf : .branch
        for index in 0..<node.count {
            if let child = node.child(index) {
                children.append(Child(page: Int(clamping: child.page), bucket: nil))
                usedBytes += PageFormat.elementHeaderBytes + child.firstKey.count
            } else if let element = node.element(index) {
                usedBytes += PageFormat.elementHeaderBytes + element.key.count + element.value.count
                if element.isBucket {
                    addBucket(name: element.key, value: element.value)
                } else {
                    addRow(key: element.key, value: element.value)
                }
            }
        }
    }

    private mutating func addBucket(name: ByteView, value: ByteView) {
        kind = .buckets
        switch RawNode.BucketRoot(value) {
        case .page(let page):
            children.append(Child(page: Int(clamping: page), bucket: Typography.printable(name)))
        case .inline(let node):
            for element in (0..<node.count).compactMap(node.element) {
                addRow(key: element.key, value: element.value)
            }
        case nil: break
        }
    }

    /// Adds a leaf element to `rows` if it decodes as a revision. A page doesn't say which bucket it's in, so this
    /// is also how we skip the other buckets' data.
    private mutating func addRow(key: ByteView, value: ByteView) {
        guard let storedKey = StoredKey(key) else { return }
        guard let keyValue = try? KeyValue.View(decoding: value), !keyValue.key.isEmpty else { return }
        let size = PageFormat.elementHeaderBytes + key.count + value.count
        rows.append(StoredRow(key: ByteSlice(copying: keyValue.key), storedKey: storedKey, bytes: size))
    }
}

/// The layout of a database file. It borrows the file's bytes and must not outlive them.
package struct TreeMap {
    package struct MetaPage {
        /// The ID of the transaction that wrote this meta page.
        package let transaction: UInt64
        /// The page number of that transaction's root.
        package let root: Int

        fileprivate init?(_ meta: Meta?) {
            guard let meta else { return nil }
            transaction = meta.transaction
            root = Int(clamping: meta.root)
        }
    }

    /// A prefix of this length contains all of meta page 0's fields, but never reaches page 1.
    private static let firstMetaBytes = 512

    let rawPages: RawPages
    let fileBytes: Int
    /// Pages 0 and 1, with nil for one that's corrupt.
    package let metas: [MetaPage?]
    /// The page number of the newest intact meta page, or nil if both are corrupt.
    package let currentMeta: Int?
    /// The number of pages that have ever been allocated, including those that are free again.
    private let allocatedPages: Int
    /// The current tree's nodes, by their first page. Their rows have been moved to `rows`.
    package private(set) var nodes: [Int: PageContent] = [:]
    /// Every revision in the tree, oldest first.
    private(set) var rows: [StoredRow] = []
    /// The problems that `etcdutl db check` would report for the tree.
    package let problems: [String]

    package var pageSize: Int { rawPages.pageSize }
    /// The database size that etcd reports. The file can be longer, because it grows in large steps.
    var sizeBytes: Int { min(allocatedPages * pageSize, fileBytes) }

    package init(_ file: ByteView) {
        rawPages = RawPages(file)
        fileBytes = file.count
        problems = Self.findProblems(in: file)

        // `RawPages` lists the intact meta pages newest first, without their page numbers. To find out which is which,
        // we decode page 0 on its own. Whatever else is in the list must be page 1.
        let pageZero = RawPages(file.prefix(min(file.count, Self.firstMetaBytes))).metas.first
        var otherMetas = rawPages.metas
        if let index = otherMetas.firstIndex(where: { $0 == pageZero }) { otherMetas.remove(at: index) }
        metas = [MetaPage(pageZero), MetaPage(otherMetas.first)]

        guard let newestMeta = rawPages.metas.first else {
            currentMeta = nil
            allocatedPages = rawPages.count
            return
        }
        currentMeta = newestMeta == pageZero ? 0 : 1
        allocatedPages = min(rawPages.count, Int(clamping: newestMeta.highWater))
        walkTree(from: Int(clamping: newestMeta.root))
    }

    private static func findProblems(in file: ByteView) -> [String] {
        do throws(BoltError) {
            return try FrozenVersion(mapping: file, fileLength: file.count).check().map(\.description)
        } catch {
            return [error.description]
        }
    }

    /// Summarizes the node that starts at `page`. Returns nil if there's none, or its header has another page number.
    package func content(of page: Int) -> PageContent? {
        guard let node = rawPages.node(at: page), node.number == UInt64(page) else { return nil }
        return PageContent(node, pageSize: pageSize)
    }

    /// Fills in `nodes` and `rows` with a depth-first traversal.
    private mutating func walkTree(from root: Int) {
        var stack = [root]
        var visited = Set<Int>()
        while let page = stack.popLast() {
            // In a corrupt file, references can form a cycle, and nodes can overlap or run past the allocated pages.
            guard !visited.contains(page), var node = content(of: page) else { continue }
            let occupiedPages = page..<page + node.pageCount
            guard occupiedPages.upperBound <= allocatedPages, visited.isDisjoint(with: occupiedPages) else { continue }
            visited.formUnion(occupiedPages)

            // Pushing the children in reverse visits them from left to right, which yields the rows in revision order.
            stack += node.children.reversed().map(\.page)
            rows += node.rows
            node.rows = []
            nodes[page] = node
        }
    }
}
