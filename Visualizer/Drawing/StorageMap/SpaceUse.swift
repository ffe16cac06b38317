// SpaceUse.swift: which part of a database file is needed, and what takes the rest.
//
// Each part has its own remedy. Only deleting keys reduces the current revisions. A compaction removes old revisions and
// tombstones, which turns them into unused space. A defragmentation gives that back to the file system.
//
// READ NEXT  TreeShape.swift

import Bytes
import Diagrams

struct SpaceUse {
    struct Prefix {
        let name: ByteSlice
        var keys = 0
        var currentBytes = 0
        /// Including the tombstones.
        var oldBytes = 0
    }

    /// They add up to the size of the database, unless damaged elements overlap.
    let parts: [(name: String, bytes: Int)]
    /// The largest first.
    let prefixes: [Prefix]

    init(_ tree: TreeMap) {
        var seen = Set<ByteSlice>()
        var prefixes = [ByteSlice: Prefix]()
        var current = 0
        var old = 0
        var tombstones = 0
        for row in tree.rows.reversed() {
            let name = Self.prefix(of: row.key)
            let isCurrent = seen.insert(row.key).inserted && !row.isTombstone
            var prefix = prefixes[name] ?? Prefix(name: name)
            if isCurrent {
                prefix.keys += 1
                prefix.currentBytes += row.bytes
                current += row.bytes
            } else {
                prefix.oldBytes += row.bytes
                if row.isTombstone { tombstones += row.bytes } else { old += row.bytes }
            }
            prefixes[name] = prefix
        }
        self.prefixes = prefixes.values.sorted {
            ($1.currentBytes + $1.oldBytes, $0.name) < ($0.currentBytes + $0.oldBytes, $1.name)
        }
        let inTree = tree.nodes.values.reduce(0) { $0 + $1.pages } * tree.pageSize
        let used = min(inTree, tree.nodes.values.reduce(0) { $0 + $1.usedBytes })
        let metas = min(2 * tree.pageSize, tree.sizeBytes)
        parts = [
            ("current revisions", current), ("old revisions", old), ("tombstones", tombstones),
            ("meta pages, branches, other buckets", max(0, metas + used - current - old - tombstones)),
            ("unused parts of pages", inTree - used),
            (
                tree.problems.isEmpty ? "free pages" : "free or unreachable pages",
                max(0, tree.sizeBytes - metas - inTree)
            ),

        ]
    }

    /// The first two directories of a key, such as `/registry/pods/`. Without a directory, what comes before the first
    /// digit.
    private static func prefix(of key: ByteSlice) -> ByteSlice {
        var end = 0
        var directories = 0
        for offset in 1..<key.count where directories < 2 && key[offset] == UInt8(ascii: "/") {
            end = offset + 1
            directories = directories + 1
        }
        return key.prefix(end > 0 ? end : (1..<key.count).first { (48...57).contains(key[$0]) } ?? key.count)
    }
}
