// Tree.swift: one bucket, and finding a key in it.
//
// A bucket is a B+tree. Its leaves contain the keys and values and are all at the same depth. The branches above
// them store the first key of each child.
//
//                        +---------------------+
//                        | a -> 12 | m -> 31   |                 branch, page 24
//                        +---------------------+
//                         /                  \
//        +---------------------+        +---------------------+
//        | a=1  c=2  f=3  k=4  |        | m=5  p=6  z=7       |  leaves, pages 12 and 31
//        +---------------------+        +---------------------+
//
// A bucket is stored as a value of its parent bucket: 16 bytes with the root page and a sequence counter. A small
// bucket needs no page of its own. Its root page is 0, and a complete leaf follows within the same value. Such a
// bucket is called "inline".
//
//     value of a bucket    root u64 | sequence u64 | [ if root = 0: a leaf, without the unused rest of the page ]
//
// COST     A lookup reads one node per level and searches each of them, without allocation.
// READ NEXT  InterpolationSearch.swift: searching a node with few cache misses.

package import Bytes

/// One bucket in one version of the file. Valid as long as that version. Cheap to copy.
package struct Tree {
    let source: PageSource
    /// The root's page; 0 if the bucket is inline.
    let root: UInt64
    /// The bucket's value in its parent if the bucket is inline; else empty.
    let inlineValue: ByteView
    /// A counter for applications; etcd does not use it.
    package let sequence: UInt64

    init(source: PageSource, root: UInt64, sequence: UInt64 = 0) {
        self.source = source
        self.root = root
        inlineValue = ByteView()
        self.sequence = sequence
    }

    /// `value` is the bucket's value in its parent.
    init(source: PageSource, bucketValue value: ByteView) throws(BoltError) {
        guard value.count >= Node.headerBytes else { throw BoltError(.badBucketHeader) }
        self.source = source
        root = value.littleEndian(at: 0)
        sequence = value.littleEndian(at: 8)
        inlineValue = root == 0 ? value : ByteView()
        if root == 0 { _ = try Node(inlineIn: value) }
    }

    /// Whether the bucket is stored inside a value of its parent.
    package var isInline: Bool { root == 0 }

    var rootNode: Node {
        get throws(BoltError) { root == 0 ? try Node(inlineIn: inlineValue) : try source.node(root) }
    }

    @inline(__always)
    func element(for key: ByteView) throws(BoltError) -> LeafElement? {
        var search = InterpolationSearch(key)
        var node = try rootNode
        var depth = 0
        while !node.isLeaf {
            guard depth < Node.maximumDepth else { throw BoltError(.treeTooDeep, page: node.page) }
            node = try source.node(try search.child(in: node))
            depth += 1
        }
        let (index, isExact) = try search.find(in: node)
        return isExact ? try node.element(index) : nil
    }

    /// The value for `key`. Returns nil if the key does not exist or is the name of a bucket.
    package func get(_ key: ByteView) throws(BoltError) -> ByteView? {
        guard let element = try element(for: key), !element.isBucket else { return nil }
        return element.value
    }

    /// The bucket called `name`. Returns nil if it does not exist or if the name is the key of a value.
    package func bucket(_ name: ByteView) throws(BoltError) -> Tree? {
        guard let element = try element(for: name), element.isBucket else { return nil }
        return try Tree(source: source, bucketValue: element.value)
    }

    /// A new cursor. Position it with `first`, `last` or `seek`.
    package func cursor() -> Cursor { Cursor(self) }
}

extension Tree {
    /// The number of elements. Reads every leaf of the bucket, so it is meant for tools and tests.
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
