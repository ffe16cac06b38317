// TreeShapeTests.swift: how nodes split and merge, in examples that are small enough to follow by hand.

import BoltFile
import Bytes
import Testing

@Suite("Splitting and merging")
struct TreeShapeTests {
    @Test("a full leaf splits in the middle, unless the key is the bucket's last or a half wouldn't fit in a page")
    func leafSplitPoints() throws {
        // The keys in insertion order, their value sizes, and the sorted key counts of the resulting leaves.
        let rows: [(keys: String, sizes: [Int], leaves: [Int])] = [
            ("abced", [200, 200, 200, 200, 200], [2, 3]),
            ("abcdz", [200, 200, 200, 200, 200], [1, 4]),
            ("abcdze", [200, 200, 200, 200, 200, 200], [1, 2, 3]),
            ("acb", [400, 400, 700], [1, 1, 1]),
        ]
        for row in rows {
            let disk = MemoryFile(pageSize: 1024, reserve: 1 << 20)
            defer { withExtendedLifetime(disk) {} }
            var file = try disk.open()
            for (letter, size) in zip(row.keys.utf8, row.sizes) { try file.put(ByteSlice([letter]), bytes: size) }
            try file.commit(to: disk)
            let leaves = try disk.version().nodes().filter(\.isLeaf).map(\.elements)
            #expect(leaves.sorted() == row.leaves, "\(row.keys)")
        }
    }

    @Test("full branches make room for a longer first key, and deleting every key gives all the pages back")
    func growAndShrink() throws {
        let disk = MemoryFile(pageSize: 1024, reserve: 1 << 20)
        var file = try disk.open()
        let name: ByteSlice = "b"
        let bucket = try file.createBucket(name.view)
        let keys = (100..<200).map { ByteSlice(utf8: "\($0)") } + [ByteSlice([UInt8](repeating: 0, count: 400))]
        for key in keys { try file.put(key, bytes: 600, in: bucket) }
        try file.commit(to: disk)
        #expect(file.check() == [])

        for key in keys { try must(try file.delete(key.view, in: bucket), "a merge lost the key \(key)") }
        try file.commit(to: disk)
        #expect(try file.tree(of: bucket).isInline)
        var cursor = try file.tree(of: bucket).cursor()
        #expect(try cursor.last() == false)
        #expect(try file.freeze() == nil, "a commit without changes costs two fsyncs")
    }
}
