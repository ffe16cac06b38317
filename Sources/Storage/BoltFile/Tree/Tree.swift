// Tree.swift: looking up a key in one bucket's B+tree.
//
// A bucket may hold millions of keys, and we want to find any of them by reading just a few pages. So each bucket is a
// B+tree. The key-value pairs are sorted and stored in the leaves, which are all at the same depth. The branches above
// them only guide the search, by recording each child's first key and page number:
//
//                        +---------------------+
//                        | a -> 12 | m -> 31   |                 branch, page 24
//                        +---------------------+
//                         /                  \
//        +---------------------+        +---------------------+
//        | a=1  c=2  f=3  k=4  |        | m=5  p=6  z=7       |  leaves, pages 12 and 31
//        +---------------------+        +---------------------+
//
// Buckets nest: apart from the root bucket, each is stored as a value in its parent. The value starts with a 16-byte
// header that holds its root node's page number and a sequence counter. A small bucket would waste most of a page, so
// it's stored "inline" instead: its root page is 0, and its only leaf follows the header.
//
//     bucket value    root u64 | sequence u64 | [ if root = 0: a leaf, without the page's unused space ]
//
// COST     A lookup searches one node per level and doesn't allocate.
// READ NEXT  InterpolationSearch.swift: searching a node with few cache misses.

package import Bytes

/// Read-only access to a bucket in one version of the file. It's cheap to copy, and valid as long as that version is.
package struct Tree {
    let source: PageSource
    /// The root's page number, or 0 if the bucket is inline.
    let root: UInt64
    /// For an inline bucket, its value in the parent, which includes its leaf. Otherwise empty.
    let inlineValue: ByteView
    /// An auto-increment counter that bbolt offers to applications. etcd doesn't use it.
    package let sequence: UInt64

    init(source: PageSource, root: UInt64, sequence: UInt64 = 0) {
        self.source = source
        self.root = root
        inlineValue = ByteView()
        self.sequence = sequence
    }

    /// Opens a bucket, given the `value` that its parent stores for it.
    init(source: PageSource, bucketValue value: ByteView) throws(BoltError) {
        guard value.count >= Node.headerBytes else { throw BoltError(.badBucketHeader) }
        self.source = source
        root = value.littleEndian(at: 0)
        sequence = value.littleEndian(at: 8)
        inlineValue = root == 0 ? value : ByteView()
        if root == 0 { _ = try Node(inlineIn: value) }
    }

    /// Whether the bucket's contents are stored in its parent instead of on pages of their own.
    package var isInline: Bool { root == 0 }

    var rootNode: Node {
        get throws(BoltError) { root == 0 ? try Node(inlineIn: inlineValue) : try source.node(root) }
    }

    /// Looks up `key`, which may name a value or a nested bucket. Returns nil if it doesn't exist.
    @inline(__always)
    func element(for key: ByteView) throws(BoltError) -> LeafElement? {
        // Walk down from the root. At each branch, follow the last child whose first key is <= `key`. The depth limit
        // keeps us from looping forever if a corrupt branch points back to one of its ancestors.
        var search = InterpolationSearch(key)
        var node = try rootNode
        var depth = 0
        while !node.isLeaf {
            guard depth < Node.maximumDepth else { throw BoltError(.treeTooDeep, page: node.page) }
            node = try source.node(try search.child(in: node))
            depth += 1
        }

        // Leaves cover disjoint key ranges, so if the key isn't in this one, it isn't anywhere.
        let (index, isExact) = try search.find(in: node)
        return isExact ? try node.element(index) : nil
    }

    /// Returns the value for `key`, or nil if the key doesn't exist or names a bucket.
    package func get(_ key: ByteView) throws(BoltError) -> ByteView? {
        guard let element = try element(for: key), !element.isBucket else { return nil }
        return element.value
    }

    /// Returns the nested bucket called `name`, or nil if that key doesn't exist or holds an ordinary value.
    package func bucket(_ name: ByteView) throws(BoltError) -> Tree? {
        guard let element = try element(for: name), element.isBucket else { return nil }
        return try Tree(source: source, bucketValue: element.value)
    }

    /// Creates a cursor. Position it with `first`, `last` or `seek` before reading from it.
    package func cursor() -> Cursor { Cursor(self) }
}

extension Tree {
    /// Counts the bucket's elements. This scans every leaf, so it's meant for tools and tests.
    package func count() throws(BoltError) -> Int {
        var cursor = cursor()
        var count = 0
        try cursor.first()
        while cursor.isValid {
            count += 1
            try cursor.next()
        }
        return count
    }
}
