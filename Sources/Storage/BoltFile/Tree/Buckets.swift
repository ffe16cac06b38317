// Buckets.swift: several independent trees in one file.
//
// etcd stores revisions, leases, alarms and more, and has to commit changes to them atomically. So they share one file,
// where each gets a bucket: a named B+tree, much like a table in SQL. A bucket is itself an element of a parent bucket,
// with its name as the key and its root's location as the value. The format allows deeper nesting, but all of etcd's
// buckets sit directly in the root bucket.
//
//     root bucket   [ "alarm" | "key" | "lease" | "meta" | ... ]
//                        |        \
//                     inline:      root page 24 -> ... a million revisions
//                     a leaf within the value
//
// A small bucket is stored inline, inside that value, so it doesn't take up a whole page. We never edit it there. The
// first time a transaction changes it, it moves to a page of its own, and the commit moves it back if it's still small.
// That way, insertion and deletion only have to deal with pages.
//
// Copy-on-write gives a modified bucket a new root, but we don't update its parent until the commit. In the meantime
// the parent's value is stale, and `BucketState` tracks the current root.
//
// RULES    BoltFile-K1  A handle stays valid for as long as the file is open, so there's no way to delete a bucket.
//          BoltFile-K2  A bucket comes after its parent in `buckets`, so iterating backward visits children before
//              their parents.
// READ NEXT  PageSet.swift: sets of page numbers.

package import Bytes

/// Identifies an open bucket, so that callers don't have to look it up by name for every operation.
package struct BucketHandle: Hashable, Sendable {
    let index: Int
    /// The bucket that contains all others.
    package static let root = BucketHandle(index: 0)
}

/// The current state of an open bucket.
struct BucketState {
    /// The parent's index in `buckets`. The root bucket is its own parent.
    let parent: Int
    /// The root's page number, or 0 while the bucket is inline.
    var root: UInt64
    /// bbolt's auto-increment counter, which we preserve when we rewrite the bucket's value.
    var sequence: UInt64
    /// Whether the current transaction has changed the bucket.
    var isDirty = false
}

extension BoltFile {
    /// Opens the bucket called `name`, or returns nil if it doesn't exist.
    package mutating func openBucket(
        _ name: ByteView, in parent: BucketHandle = .root
    ) throws(BoltError) -> BucketHandle? {
        if let failure { throw failure }

        // Reuse the handle if the bucket is already open. Its state may have a newer root than the parent's value does,
        // and with two states for one bucket, each would miss the other's changes.
        if let open = handle(name, in: parent) { return open }
        guard let element = try tree(of: parent).element(for: name) else { return nil }
        guard element.isBucket else { throw BoltError(.elementIsNotBucket) }
        let tree = try Tree(source: source, bucketValue: element.value)
        return registerBucket(name, in: parent, root: tree.root, sequence: tree.sequence)
    }

    /// Opens the bucket called `name`, creating it if necessary.
    package mutating func createBucket(
        _ name: ByteView, in parent: BucketHandle = .root
    ) throws(BoltError) -> BucketHandle {
        if let open = try openBucket(name, in: parent) { return open }
        guard 1...Self.maximumKeySize ~= name.count else { throw BoltError(.keySize) }
        do throws(BoltError) {
            // A new bucket starts out inline, so creating it is just an insertion into the parent.
            try set(name, emptyBucket.view, flags: Node.bucketFlag, in: parent.index)
        } catch {
            throw noteFailure(error)
        }
        return registerBucket(name, in: parent, root: 0, sequence: 0)
    }

    /// Returns the bucket's tree, including uncommitted changes. It's valid until the next change, commit or
    /// `becameDurable`.
    package func tree(of bucket: BucketHandle) throws(BoltError) -> Tree {
        let state = buckets[bucket.index]
        if state.root != 0 { return Tree(source: source, root: state.root, sequence: state.sequence) }

        // The bucket is inline, so read it from its parent. That value is up to date, since any change would have moved
        // the bucket to a page.
        let parent = try tree(of: BucketHandle(index: state.parent))
        guard let tree = try parent.bucket(bucketNames[bucket.index].view) else { throw BoltError(.bucketMissing) }
        return tree
    }

    /// Returns the value for `key`, or nil if there is none. It's valid until the next change, commit or
    /// `becameDurable`.
    package func get(_ key: ByteView, in bucket: BucketHandle) throws(BoltError) -> ByteView? {
        try tree(of: bucket).get(key)
    }

    private func handle(_ name: ByteView, in parent: BucketHandle) -> BucketHandle? {
        for index in 1..<max(1, buckets.count)
        where buckets[index].parent == parent.index && bucketNames[index].view == name {
            return BucketHandle(index: index)
        }
        return nil
    }

    /// Adds a bucket to the list of open ones. Its parent is already open, so the parent comes first (BoltFile-K2).
    private mutating func registerBucket(
        _ name: ByteView, in parent: BucketHandle, root: UInt64, sequence: UInt64
    ) -> BucketHandle {
        buckets.append(BucketState(parent: parent.index, root: root, sequence: sequence))
        bucketNames.append(ByteSlice(copying: name))
        return BucketHandle(index: buckets.count - 1)
    }

    // MARK: Moving buckets between pages and values

    /// Moves an inline bucket to a page of its own so that it can be modified.
    mutating func makePaged(_ bucket: Int) throws(BoltError) {
        let inner = try tree(of: BucketHandle(index: bucket)).rootNode
        let node = try makeNode(inner.packedSize, isLeaf: true)
        for index in 0..<inner.count { try node.append(inner, index, scratch: &scratch) }
        buckets[bucket].root = node.page
    }

    /// Records each modified bucket's new root in its parent. This is part of every commit.
    mutating func updateBucketValues() throws(BoltError) {
        // Updating a bucket's value modifies its parent, which then needs the same treatment. Going backward visits
        // children before parents (BoltFile-K2), so one pass is enough. We skip the root bucket at index 0, because its
        // root is recorded in the meta page.
        for bucket in stride(from: buckets.count - 1, to: 0, by: -1) where buckets[bucket].isDirty {
            // Build the new value. For a small bucket, that's root page 0 followed by the whole leaf, whose page we can
            // then free. Any other bucket only needs the header that points to its root.
            let root = try source.node(buckets[bucket].root)
            var value = ByteBuffer(capacity: pageSize / 4 + 2 * Node.headerBytes)
            if canBeInline(root) {
                value.append(littleEndian: UInt64(0))
                value.append(littleEndian: buckets[bucket].sequence)
                try root.appendPacked(to: &value)
                discard(root.page, bytes: root.bytes.count)
                buckets[bucket].root = 0
            } else {
                value.append(littleEndian: buckets[bucket].root)
                value.append(littleEndian: buckets[bucket].sequence)
            }

            // Store the value in the parent. Drop the cached path first, since it may lead to the page we just freed.
            buckets[bucket].isDirty = false
            path.forget()
            try set(bucketNames[bucket].view, value.view, flags: Node.bucketFlag, in: buckets[bucket].parent)
        }
        buckets[0].isDirty = false
    }

    /// Whether the bucket is a single leaf of at most a quarter page, with no nested buckets.
    private func canBeInline(_ root: Node) -> Bool {
        guard root.isLeaf, root.packedSize <= pageSize / 4 else { return false }
        for index in 0..<root.count where root.isBucket(index) { return false }
        return true
    }
}

extension Node {
    /// Serializes this leaf for an inline bucket. The layout is the same as on a page, but without any unused space.
    func appendPacked(to buffer: inout ByteBuffer) throws(BoltError) {
        // First comes the node header, with page number 0 and no overflow pages.
        buffer.append(littleEndian: UInt64(0))
        buffer.append(littleEndian: Self.leafFlag)
        buffer.append(littleEndian: UInt16(count))
        buffer.append(littleEndian: UInt32(0))

        // Next are the elements. Each stores the distance to its key, so `data` tracks where that key will end up.
        var data = Self.elementOffset(of: count)
        for index in 0..<count {
            let element = try element(index)
            buffer.append(littleEndian: element.flags)
            buffer.append(littleEndian: UInt32(data - Self.elementOffset(of: index)))
            buffer.append(littleEndian: UInt32(element.key.count))
            buffer.append(littleEndian: UInt32(element.value.count))
            data += element.key.count + element.value.count
        }

        // The keys and values follow, back to back.
        for index in 0..<count {
            let element = try element(index)
            buffer.append(element.key)
            buffer.append(element.value)
        }
    }
}

/// An empty inline bucket's value: a bucket header of 16 zero bytes, followed by an empty leaf.
private let emptyBucket = ByteSlice([UInt8](repeating: 0, count: 24) + [2, 0, 0, 0, 0, 0, 0, 0])
