// Cursor.swift: reading a bucket in key order.
//
// To scan a range of keys, we have to get from one leaf to the next. A textbook B+tree links its leaves together, but
// that doesn't work with copy-on-write: moving a leaf would change the leaf that points to it, then the one before
// that, and so on. Instead, a cursor remembers its path from the root, and backtracks along it when it reaches the end
// of a leaf. For the tree in Tree.swift:
//
//     path  [ page 24, child 0 ]                        next() at k: climb to page 24, take child 1,
//     leaf  page 12, index 3 (k)                        descend along its left edge: m
//
// RULES    BoltFile-S1  Keys ascend from leaf to leaf, and from each leaf's first key to its last. The cursor checks
//              this and limits its depth, so a scan terminates even if the file is corrupt.
//          BoltFile-S2  A cursor, its key and its value are valid until the writer's next change, commit or
//              `becameDurable`. On a pinned version (Versions.swift), they're valid until it's unpinned.
// COST     A step within a leaf takes two loads and a comparison. The path is a fixed-size array inside the cursor,
//          so nothing is allocated.
// IN ETCD    bbolt's cursor.go: Cursor.
// READ NEXT  DirtyNode.swift: changing a node in memory.

package import Bytes

/// Iterates over a bucket's elements in key order.
package struct Cursor {
    /// A branch on the path, and the index of the child we followed.
    private struct Step {
        var page: UInt64 = 0
        var index = 0
    }

    private let tree: Tree
    private var path = InlineArray<32, Step>(repeating: Step())
    /// The number of branches above the leaf.
    private var depth = 0
    private var leaf: Node
    private var index = 0

    /// Whether the cursor is at an element. If not, `key`, `value` and `isBucket` are meaningless.
    package private(set) var isValid = false
    package private(set) var key = ByteView()
    /// The current element's value. If `isBucket` is true, it describes a nested bucket: open it with `bucket`.
    package private(set) var value = ByteView()
    package private(set) var isBucket = false

    init(_ tree: Tree) {
        self.tree = tree
        leaf = Node(checked: emptyLeaf.view, page: 0)
    }

    // MARK: Positioning

    /// Moves to the first element. Returns false if the bucket is empty.
    @discardableResult
    package mutating func first() throws(BoltError) -> Bool {
        depth = 0
        try descend(from: try tree.rootNode, toLast: false)
        return try move(to: 0)
    }

    /// Moves to the last element. Returns false if the bucket is empty.
    @discardableResult
    package mutating func last() throws(BoltError) -> Bool {
        depth = 0
        try descend(from: try tree.rootNode, toLast: true)
        return try move(to: leaf.count - 1)
    }

    /// Moves to the first element whose key is >= `wanted`. Returns false if there is no such element.
    @discardableResult
    package mutating func seek(_ wanted: ByteView) throws(BoltError) -> Bool {
        // Descend to the leaf where the key belongs, as a lookup would, and record the path for `next`.
        depth = 0
        var node = try tree.rootNode
        while !node.isLeaf { node = try down(from: node, to: try node.childIndex(for: wanted)) }
        leaf = node
        let (index, _) = try leaf.find(wanted)
        if index < leaf.count || depth == 0 { return try move(to: index) }

        // Every key in this leaf is smaller, as when we seek "l" and the leaves are [a c f k] and [m p z]. The answer
        // is the next leaf's first element, so go to the end of this leaf and take one more step.
        guard try move(to: leaf.count - 1) else { return false }
        return try next()
    }

    /// Advances to the next element. At the end of the bucket, returns false and invalidates the cursor.
    @discardableResult @inline(__always)
    package mutating func next() throws(BoltError) -> Bool {
        guard isValid else { return false }
        return index + 1 < leaf.count ? try move(to: index + 1) : try enterNextLeaf()
    }

    /// Opens the nested bucket at the cursor, or returns nil if the cursor isn't at a bucket.
    package func bucket() throws(BoltError) -> Tree? {
        isValid && isBucket ? try Tree(source: tree.source, bucketValue: value) : nil
    }

    // MARK: Steps

    /// Loads element `index` of the current leaf. If there is none, returns false and invalidates the cursor.
    @inline(__always)
    private mutating func move(to index: Int) throws(BoltError) -> Bool {
        guard index >= 0, index < leaf.count else {
            isValid = false
            return false
        }
        let element = try leaf.element(index)
        self.index = index
        key = element.key
        value = element.value
        isBucket = element.isBucket
        isValid = true
        return true
    }

    /// Pushes `node` onto the path and returns its child at `index`.
    private mutating func down(from node: Node, to index: Int) throws(BoltError) -> Node {
        guard depth < Node.maximumDepth else { throw BoltError(.treeTooDeep, page: node.page) }
        path[depth] = Step(page: node.page, index: index)
        depth += 1
        let child = try tree.source.node(node.child(index))
        guard child.count > 0 else { throw BoltError(.emptyNode, page: child.page, at: 10) }
        return child
    }

    /// Descends to the first or last leaf under `start`.
    private mutating func descend(from start: Node, toLast: Bool) throws(BoltError) {
        var node = start
        while !node.isLeaf { node = try down(from: node, to: toLast ? node.count - 1 : 0) }
        leaf = node
    }

    /// Moves to the next leaf's first element. If there is no next leaf, returns false and invalidates the cursor.
    private mutating func enterNextLeaf() throws(BoltError) -> Bool {
        let previousKey = key

        // Climb until we find a branch with another child to the right of the one we came from. The next leaf is the
        // leftmost one under that child.
        while depth > 0 {
            let step = path[depth - 1]
            let branch = try tree.source.node(step.page)
            depth -= 1
            guard step.index + 1 < branch.count else { continue }
            try descend(from: try down(from: branch, to: step.index + 1), toLast: false)

            // In a corrupt file, branches may share children or form a cycle, which would send us through the same
            // leaves over and over. So the new leaf must start after the key we just left, and its last key must come
            // after its first (BoltFile-S1). That way we can't visit any leaf twice.
            let first = try leaf.key(0)
            let last = try leaf.key(leaf.count - 1)
            guard previousKey < first, leaf.count == 1 || first < last else {
                throw BoltError(.keysOutOfOrder, page: leaf.page, at: Node.headerBytes)
            }
            return try move(to: 0)
        }

        // Every branch up to the root was already at its last child, so that was the last leaf.
        isValid = false
        return false
    }
}

/// A placeholder leaf for cursors that haven't been positioned yet.
private let emptyLeaf = ByteSlice([0, 0, 0, 0, 0, 0, 0, 0, 2, 0, 0, 0, 0, 0, 0, 0])
