// Reachability.swift: finding out which pages are in use.
//
// bbolt can store its freelist in the file, but etcd turns that off on Linux, because writing the list on every commit
// costs more than rebuilding it at startup. We rebuild it too, much like a mark-and-sweep garbage collector. When a
// file is opened for writing, we walk the tree and mark every page we reach. The rest are free:
//
//     page      0    1    2    3    4    5    6    7    8    9   | high-water mark
//     walk     meta meta  .   root  .   leaf leaf  .   leaf (more)
//     free                *         *              *
//
// The walk doubles as a partial corruption check. Once it succeeds, we know that every page reference is unique and
// points inside the file. It doesn't check the order of the keys, and their bounds are only checked when they're read.
//
// A new file does have a stored freelist, and so may one written by another tool. We ignore it, since the walk finds
// every free page anyway.
//
// COST     Reads every branch page, plus each leaf's header and element flags.
// READ NEXT  Check.swift: checking everything else.

import Bytes

/// A tree walk that collects every page used by one version of the file.
struct Reachability {
    /// The pages visited so far, including the two meta pages and large nodes' overflow pages.
    private(set) var used = PageSet()
    private let source: PageSource
    /// The root pages of buckets that we've discovered but haven't walked yet.
    private var pending: [UInt64] = []

    /// Visits every page reachable from the root bucket at page `root`. Throws if it finds corruption.
    init(source: PageSource, root: UInt64) throws(BoltError) {
        self.source = source
        used.insert(0, count: 2)

        // Walk one bucket's tree at a time. Recursing within a tree is safe because its depth is limited. But buckets
        // can nest to any depth, so they go on a worklist to avoid overflowing the stack.
        pending = [root]
        while let next = pending.popLast() { try visit(next, depth: 0) }
    }

    private mutating func visit(_ page: UInt64, depth: Int) throws(BoltError) {
        guard depth < Node.maximumDepth else { throw BoltError(.treeTooDeep, page: page) }

        // Mark the node's pages. In a tree there's only one path to each page, so finding one already marked means the
        // file is corrupt. If we let that pass, a change through one reference would free the page while the other
        // still used it. This check also catches cycles.
        let node = try source.node(page)
        for offset in 0..<UInt64(source.pages(of: node)) {
            guard used.insert(page + offset) else { throw BoltError(.pageUsedTwice, page: page + offset) }
        }
        guard node.isLeaf else {
            for index in 0..<node.count { try visit(node.child(index), depth: depth + 1) }
            return
        }

        // A leaf has no children, but its elements may be buckets with trees of their own. A root of 0 means an inline
        // bucket, which is stored inside this leaf and has no pages to mark.
        for index in 0..<node.count where node.isBucket(index) {
            let root = try node.bucketRoot(index)
            if root != 0 { pending.append(root) }
        }
    }
}

/// A node's location, type and size, for tools that inspect a file.
package struct NodeSummary: Sendable {
    package let page: UInt64
    /// The number of pages it occupies.
    package let pages: Int
    package let isLeaf: Bool
    /// The number of keys it holds.
    package let elements: Int
}

extension FrozenVersion {
    /// Lists every node in page order, for tools. Apart from the two meta pages, any page they don't cover is free.
    package func nodes() throws(BoltError) -> [NodeSummary] {
        let used = try Reachability(source: source, root: meta.root).used
        var nodes: [NodeSummary] = []
        var page: UInt64 = 2
        while page < meta.highWater {
            guard used.contains(page) else {
                page += 1
                continue
            }
            let node = try source.node(page)
            let pages = source.pages(of: node)
            nodes.append(NodeSummary(page: page, pages: pages, isLeaf: node.isLeaf, elements: node.count))
            page += UInt64(pages)
        }
        return nodes
    }
}

extension Node {
    /// Whether element `index` of a leaf is a bucket.
    @inline(__always)
    func isBucket(_ index: Int) -> Bool {
        bytes.littleEndian(at: Self.elementOffset(of: index), as: UInt32.self) & Self.bucketFlag != 0
    }

    /// Returns the root page of the bucket at element `index` of a leaf, or 0 for an inline bucket. Throws if the
    /// bucket header is truncated, or if an inline bucket isn't a leaf or contains other buckets.
    func bucketRoot(_ index: Int) throws(BoltError) -> UInt64 {
        let value = try element(index).value
        guard value.count >= Self.headerBytes else {
            throw BoltError(.badBucketHeader, page: page, at: Self.elementOffset(of: index))
        }
        let root = value.littleEndian(at: 0, as: UInt64.self)
        guard root == 0 else { return root }

        // The format doesn't allow buckets inside an inline bucket. The walk relies on that: it wouldn't visit their
        // pages, so they'd end up on the freelist while still in use.
        let inner = try Node(inlineIn: value)
        for position in 0..<inner.count where inner.isBucket(position) {
            throw BoltError(.nestedInlineBucket, page: page, at: Self.elementOffset(of: index))
        }
        return 0
    }
}
