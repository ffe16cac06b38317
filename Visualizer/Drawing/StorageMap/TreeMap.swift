// TreeMap.swift: the pages of a database, as the tree of its current meta page.
//
//     meta page --> the root: a leaf with the buckets --> branches of the bucket `key` --> leaves with revisions
//                   (a small bucket is inside it)
//
// The walk skips a page that cannot be read, so the pages below it look like free pages.
//
// COST     Reads every page of the tree twice. Needs about 100 bytes for each revision, plus its key.
// READ NEXT  AnnotatedBytes.swift

import BoltFile
package import Bytes
import Diagrams
import EtcdAPI
import Identifiers
import MVCC
import Protobuf

/// One revision of a key in a leaf.
package struct StoredRow {
    package let key: ByteSlice
    fileprivate let stored: StoredKey
    /// What it takes in its page.
    package let bytes: Int

    package var revision: Int64 { stored.revision.main.rawValue }
    package var isTombstone: Bool { stored.isTombstone }
}

/// What a node contains, whether or not a tree uses it.
package struct PageContent {
    package enum Kind: String { case buckets, branch, leaf }

    package let pages: Int
    package private(set) var kind: Kind
    /// The pages that it refers to. Each root of a bucket has its name.
    package private(set) var children: [(page: Int, bucket: String?)] = []
    package fileprivate(set) var rows: [StoredRow] = []
    private(set) var usedBytes = 16
    let elements: Int

    fileprivate init(_ node: RawNode, pageSize: Int) {
        pages = (node.bytes.count + pageSize - 1) / pageSize
        elements = node.count
        kind = node.isLeaf ? .leaf : .branch
        for index in 0..<node.count {
            if let child = node.child(index) {
                children.append((Int(clamping: child.page), nil))
                usedBytes += 16 + child.firstKey.count
            } else if let element = node.element(index) {
                usedBytes += 16 + element.key.count + element.value.count
                if element.isBucket { addBucket(element.key, element.value) } else { add(element.key, element.value) }
            }
        }
    }

    private mutating func addBucket(_ name: ByteView, _ value: ByteView) {
        kind = .buckets
        switch RawNode.BucketRoot(value) {
        case .page(let page): children.append((Int(clamping: page), Typography.printable(name)))
        case .inline(let node): for row in (0..<node.count).compactMap(node.element) { add(row.key, row.value) }
        case nil: break
        }
    }

    private mutating func add(_ key: ByteView, _ value: ByteView) {
        guard let stored = StoredKey(key), let keyValue = try? KeyValue.View(decoding: value), !keyValue.key.isEmpty
        else {
            return
        }
        rows.append(
            StoredRow(key: ByteSlice(copying: keyValue.key), stored: stored, bytes: 16 + key.count + value.count))
    }
}

/// Valid as long as the bytes of the file.
package struct TreeMap {
    package struct MetaPage {
        package let transaction: UInt64
        package let root: Int
    }

    let rawPages: RawPages
    let fileBytes: Int
    /// Pages 0 and 1. Nil where damaged.
    package let metas: [MetaPage?]
    /// The one of them with the higher transaction.
    package let currentMeta: Int?
    /// The pages that have ever been used, according to it.
    let usedPages: Int
    /// The nodes of its tree, by their first page, and without their rows.
    package private(set) var nodes: [Int: PageContent] = [:]
    /// The rows of all of them, oldest first.
    private(set) var rows: [StoredRow] = []
    /// What `etcdutl db check` says about the tree.
    package let problems: [String]

    package var pageSize: Int { rawPages.pageSize }
    /// What etcd reports as the size of the database. The file can be longer, because it grows in large steps.
    var sizeBytes: Int { min(usedPages * pageSize, fileBytes) }

    package init(_ file: ByteView) {
        let loose = RawPages(file)
        let first = RawPages(file.prefix(min(file.count, 512))).metas.first
        let second =
            first == nil
            ? loose.metas.first : loose.metas.count < 2 ? nil : loose.metas[loose.metas[0] == first ? 1 : 0]
        self.rawPages = loose
        fileBytes = file.count
        metas = [first, second].map { $0.map { MetaPage(transaction: $0.transaction, root: Int(clamping: $0.root)) } }
        currentMeta = loose.metas.first.map { $0 == first ? 0 : 1 }
        usedPages = min(loose.count, Int(clamping: loose.metas.first?.highWater ?? .max))
        do throws(BoltError) {
            problems = try FrozenVersion(mapping: file, fileLength: file.count).check().map(\.description)
        } catch { problems = [error.description] }
        walk(from: loose.metas.prefix(1).map { Int(clamping: $0.root) })
    }

    /// The node that was written for this page, if the page looks like one.
    package func content(of page: Int) -> PageContent? {
        guard let node = rawPages.node(at: page), node.number == UInt64(page) else { return nil }
        return PageContent(node, pageSize: pageSize)
    }

    /// No page is taken twice, because a damaged reference can lead in a circle.
    private mutating func walk(from roots: [Int]) {
        var pending = roots
        var taken = Set<Int>()
        while let page = pending.popLast() {
            guard !taken.contains(page), var node = content(of: page), page + node.pages <= usedPages,
                (page..<page + node.pages).allSatisfy({ !taken.contains($0) })
            else { continue }
            taken.formUnion(page..<page + node.pages)
            pending += node.children.reversed().map(\.page)
            rows += exchange(&node.rows, with: [])
            nodes[page] = node
        }
    }
}
