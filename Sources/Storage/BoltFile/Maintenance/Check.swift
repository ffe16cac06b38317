// Check.swift: verifying the structure of a whole file.
//
// A subtly corrupt B+tree still gives the right answer for most keys, so the problem can go unnoticed for a long time.
// The checker finds it by visiting every node and verifying all the invariants the tree code relies on:
//
//     BoltFile-C1  Every reference points below the high-water mark (the end of the allocated pages), and no page is
//         reachable twice.
//     BoltFile-C2  Each page records its own page number and is a branch or a leaf. Its elements lie within it.
//     BoltFile-C3  A node's keys are in strictly ascending order. They're >= the node's separator (its key in the
//         parent branch) and < the next separator.
//     BoltFile-C4  A child's separator is equal to its first key.
//     BoltFile-C5  All of a bucket's leaves are at the same depth. Only a root may be empty, and every branch below
//         the root has at least two children.
//     BoltFile-C6  (writer only) Every page is either reachable, free or pending (waiting to become free).
//
// You can check a file that no process has open, or a running member's frozen version. Tests also check the writer's
// own state after each step.
//
// COST     Reads each of the tree's pages once, and needs one bit of memory per page.
// READ NEXT  Copying.swift: copying a file while it's in use.

import Bytes

extension FrozenVersion {
    /// Checks this version and returns up to `limit` problems. An empty result means its structure is intact.
    package func check(limit: Int = 100) -> [BoltError] {
        var checker = Checker(source: source, limit: limit)
        checker.run(root: meta.root)
        return checker.problems
    }
}

extension BoltFile {
    /// Checks the current transaction's tree and the freelist. Only call it right after `freeze` or before making any
    /// changes, because the bucket headers are out of date at other times.
    package func check(limit: Int = 100) -> [BoltError] {
        var checker = Checker(source: source, limit: limit)
        checker.run(root: buckets[0].root)

        // We now know which pages the tree uses. Adding the free and pending ones should account for every page exactly
        // once (BoltFile-C6). A page that shows up twice could be allocated and overwritten while it's in use, and one
        // that never shows up has leaked.
        var known = checker.used
        func account(_ page: UInt64) {
            if !known.insert(page) { checker.report(BoltError(.freePageInUse, page: page)) }
        }
        freePages.free.forEach { page in account(page) }
        freePages.forEachPending(account)
        for page in 0..<highWater where !known.contains(page) { checker.report(BoltError(.pageLost, page: page)) }
        return checker.problems
    }
}

/// A depth-first traversal of a version's pages that collects the problems it finds.
struct Checker {
    private let source: PageSource
    private let limit: Int
    private(set) var problems: [BoltError] = []
    /// The pages visited so far, including the two meta pages.
    private(set) var used = PageSet()
    /// The root pages of buckets we've discovered but haven't visited yet.
    private var pending: [UInt64] = []
    /// The depth of the current bucket's leaves, or nil until we reach the first one.
    private var leafDepth: Int?

    init(source: PageSource, limit: Int) {
        self.source = source
        self.limit = limit
        used.insert(0, count: 2)
    }

    mutating func report(_ problem: BoltError) {
        if problems.count < limit { problems.append(problem) }
    }

    mutating func run(root: UInt64) {
        // Each bucket is a separate tree with its own height. We start with the root bucket and discover the others in
        // its leaves.
        pending = [root]
        while let next = pending.popLast(), problems.count < limit {
            leafDepth = nil
            visit(next, depth: 0, lower: nil, upper: nil)
        }
    }

    /// Checks the subtree at `page`. Its first key must equal `lower`, and all its keys must be less than `upper`. A
    /// nil bound isn't checked.
    private mutating func visit(_ page: UInt64, depth: Int, lower: ByteView?, upper: ByteView?) {
        guard problems.count < limit else { return }
        do throws(BoltError) {
            guard depth < Node.maximumDepth else { throw BoltError(.treeTooDeep, page: page) }

            // Load the node, which validates its header if it comes from the file, and mark its pages as used. If one
            // is already marked, then two references share a node, two nodes overlap or the tree has a cycle.
            let node = try source.node(page)
            for offset in 0..<UInt64(source.pages(of: node)) {
                guard used.insert(page + offset) else { throw BoltError(.pageUsedTwice, page: page + offset) }
            }

            // Check the node itself, then each child against the bounds that its separators give it. With separators
            // "a" and "m", the first child must start at "a" and stay below "m", and the second must start at "m" and
            // stay below our own `upper`. A search would never find a key that's in the wrong child.
            try checkShape(node, depth: depth)
            try checkOrder(node, lower: lower, upper: upper)
            guard !node.isLeaf else { return try checkBuckets(in: node) }
            for index in 0..<node.count {
                let next = index + 1 < node.count ? try node.key(index + 1) : upper
                visit(node.child(index), depth: depth + 1, lower: try node.key(index), upper: next)
            }
        } catch {
            // We can't trust this node, so skip whatever is below it. The rest of the tree still gets checked, because
            // an operator needs to know whether one page is corrupt or a thousand.
            report(error)
        }
    }

    /// Checks that the node has enough elements and, if it's a leaf, is as deep as the other leaves (BoltFile-C5).
    private mutating func checkShape(_ node: Node, depth: Int) throws(BoltError) {
        if depth > 0, node.count < (node.isLeaf ? 1 : 2) { throw BoltError(.emptyNode, page: node.page, at: 10) }
        guard node.isLeaf else { return }
        if let leafDepth, leafDepth != depth { throw BoltError(.unevenDepth, page: node.page) }
        leafDepth = depth
    }

    /// Checks that the node's elements lie within it, and that its keys ascend from `lower` and stay below `upper`.
    private func checkOrder(_ node: Node, lower: ByteView?, upper: ByteView?) throws(BoltError) {
        var last: ByteView?
        for index in 0..<node.count {
            let key = try node.key(index)
            let position = Node.elementOffset(of: index)
            if node.isLeaf { _ = try node.element(index) }
            if let last, last >= key { throw BoltError(.keysOutOfOrder, page: node.page, at: position) }
            if index == 0, let lower, lower != key {
                throw BoltError(.separatorMismatch, page: node.page, at: position)
            }
            if let upper, key >= upper { throw BoltError(.keysOutOfOrder, page: node.page, at: position) }
            last = key
        }
    }

    /// Queues the buckets in `leaf` for a visit. A root page of 0 means an inline bucket, whose only leaf is stored in
    /// the value itself, so we check that one right away.
    private mutating func checkBuckets(in leaf: Node) throws(BoltError) {
        for index in 0..<leaf.count where leaf.isBucket(index) {
            let root = try leaf.bucketRoot(index)
            if root != 0 {
                pending.append(root)
            } else {
                try checkOrder(try Node(inlineIn: try leaf.element(index).value), lower: nil, upper: nil)
            }
        }
    }
}
