// SpaceUse.swift: a breakdown of what takes up the space in a database file.
//
// etcd keeps old revisions of its keys, and the file doesn't shrink by itself, so a database can be much larger than
// its live data. The breakdown tells an operator which remedy will help:
//
//     current revisions                           Delete keys.
//     old revisions and tombstones (deletions)    Compact, which turns them into unused space.
//     unused space                                Defragment, which returns it to the file system.
//
// We also add up the space by key prefix, to show which keys are responsible.
//
// READ NEXT  TreeShape.swift

import Bytes

struct SpaceUse {
    struct Category {
        let name: String
        let bytes: Int
        var isLiveData = false
    }

    /// The space used by the keys that share a prefix.
    struct Prefix {
        let name: ByteSlice
        /// The number of keys that currently exist.
        var keyCount = 0
        var currentBytes = 0
        /// The size of the old revisions and tombstones.
        var oldBytes = 0

        var totalBytes: Int { currentBytes + oldBytes }
    }

    /// Keys are grouped by this many path components. In Kubernetes, that gives groups like `/registry/pods/`.
    private static let prefixDepth = 2

    /// The categories add up to the size of the database, unless corrupt elements overlap.
    private(set) var categories: [Category] = []
    /// Largest first, and then by name.
    private(set) var prefixes: [Prefix] = []
    /// The size of the live data: the latest revision of each key that exists.
    private(set) var currentBytes = 0
    private var oldRevisionBytes = 0
    private var tombstoneBytes = 0

    init(_ tree: TreeMap) {
        countRevisions(tree.rows)
        categories = categorize(tree)
    }

    /// Adds up the revisions' sizes, both overall and by prefix. `rows` must be sorted oldest first.
    private mutating func countRevisions(_ rows: [StoredRow]) {
        var seenKeys = Set<ByteSlice>()
        var prefixesByName: [ByteSlice: Prefix] = [:]

        // Going backward, the first row we see for each key is its latest revision.
        for row in rows.reversed() {
            let isLatest = seenKeys.insert(row.key).inserted
            let name = Self.prefix(of: row.key)
            var prefix = prefixesByName[name] ?? Prefix(name: name)
            if row.isTombstone {
                prefix.oldBytes += row.bytes
                tombstoneBytes += row.bytes
            } else if isLatest {
                prefix.keyCount += 1
                prefix.currentBytes += row.bytes
                currentBytes += row.bytes
            } else {
                prefix.oldBytes += row.bytes
                oldRevisionBytes += row.bytes
            }
            prefixesByName[name] = prefix
        }

        prefixes = prefixesByName.values.sorted { left, right in
            if left.totalBytes != right.totalBytes { return left.totalBytes > right.totalBytes }
            return left.name < right.name
        }
    }

    /// Divides the whole database into categories, once the revisions have been counted.
    private func categorize(_ tree: TreeMap) -> [Category] {
        // Every page is either a meta page, part of the tree, or free. In a corrupt file, we can't tell the free pages
        // from those that we failed to reach.
        let metaBytes = min(PageFormat.metaPageCount * tree.pageSize, tree.sizeBytes)
        let treeBytes = tree.nodes.values.reduce(0) { $0 + $1.pageCount } * tree.pageSize
        let freeBytes = max(0, tree.sizeBytes - metaBytes - treeBytes)
        let freeName = tree.problems.isEmpty ? "free pages" : "free or unreachable pages"

        // The tree's pages are only partly filled, and whatever they hold besides revisions is overhead.
        let filledBytes = min(treeBytes, tree.nodes.values.reduce(0) { $0 + $1.usedBytes })
        let revisionBytes = currentBytes + oldRevisionBytes + tombstoneBytes
        let overheadBytes = max(0, metaBytes + filledBytes - revisionBytes)

        return [
            Category(name: "current revisions", bytes: currentBytes, isLiveData: true),
            Category(name: "old revisions", bytes: oldRevisionBytes),
            Category(name: "tombstones", bytes: tombstoneBytes),
            Category(name: "meta pages, branches, other buckets", bytes: overheadBytes),
            Category(name: "unused parts of pages", bytes: treeBytes - filledBytes),
            Category(name: freeName, bytes: freeBytes),
        ]
    }

    /// Returns the prefix that a key is grouped under. The key must not be empty.
    private static func prefix(of key: ByteSlice) -> ByteSlice {
        // A leading slash or digit doesn't end the prefix, so we start at the second byte.
        let offsets = 1..<key.count

        // If the key looks like a path, use its first directories.
        var directoryEnd = 0
        var depth = 0
        for offset in offsets where key[offset] == UInt8(ascii: "/") {
            directoryEnd = offset + 1
            depth += 1
            if depth == prefixDepth { break }
        }
        if depth > 0 { return key.prefix(directoryEnd) }

        // Otherwise stop at the first digit, which groups keys like "user1" and "user2".
        let digits = UInt8(ascii: "0")...UInt8(ascii: "9")
        let firstDigit = offsets.first { digits.contains(key[$0]) }
        return key.prefix(firstDigit ?? key.count)
    }
}
