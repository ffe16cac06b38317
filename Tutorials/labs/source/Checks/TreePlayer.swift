// TreePlayer.swift: runs a script against an in-memory B+tree.
//
//     insert N ORDER BYTES    inserts N keys in ascending, descending or shuffled order, with values of this size
//     read                    "all found" if every key has the right value
//     filled PERCENT          "yes" if the elements fill at least this percentage of the pages
//     split 2000 +900 1500    in a new tree, adds the element marked + to a leaf with the others, and lists all leaves.
//                             The numbers are sizes in bytes. End with `| 4080` to add another leaf on the right

import Bytes

@testable import BoltFile

final class Player {
    private static let pageSize = 4096
    /// Keys are numbered modulo this prime, so stepping through them with any stride visits each one once.
    private static let keyCount = 10_007
    private static let strides = ["ascending": 1, "descending": keyCount - 1, "shuffled": 6007]

    private let memory: StableBytes
    private var file: BoltFile
    private let bucket: BucketHandle
    private var keyValues: [String: ByteSlice] = [:]
    let traceLines = ""
    let clusterReplied = false

    init(capacity: Int = 64 << 20) throws {
        let empty = BoltFile.newFile(pageSize: Self.pageSize)
        let memory = StableBytes(zeros: capacity)
        memory.write(empty.view, at: 0)
        var file = try BoltFile(mapping: memory.view, fileLength: empty.count)
        bucket = try file.createBucket("keys")
        self.file = file
        self.memory = memory
    }

    func perform(_ command: String) throws -> [String] {
        let words = Words(command)
        switch words[0] {
        case "insert": return [try insert(words)]
        case "read": return [try readAll()]
        case "filled": return [try filledPercent >= words.number(1) ? "yes" : "only \(filledPercent) percent"]
        case "split": return [try Player(capacity: 1 << 20).split(words)]
        default: throw words.unknown
        }
    }

    private func insert(_ words: Words) throws -> String {
        guard let stride = Self.strides[words[2]] else { throw words.unknown }
        for position in 0..<(try words.number(1)) {
            // Give every number five digits, so that the keys sort numerically.
            let number = 10_000 + (position + 1) * stride % Self.keyCount
            try put("key\(number)", valueBytes: words.number(3))
        }
        return "\(file.usedByteCount / Self.pageSize) pages"
    }

    private func readAll() throws -> String {
        for name in keyValues.keys.sorted() {
            let key = ByteSlice(utf8: name)
            if try file.get(key.view, in: bucket) != keyValues[name]?.view { return "\(name) is lost" }
        }
        return "all found"
    }

    /// How much of the pages the elements take up, including their headers.
    private var filledPercent: Int {
        let bytes = keyValues.reduce(0) { $0 + Node.elementBytes + $1.key.count + $1.value.count }
        return 100 * bytes / file.usedByteCount
    }

    private func split(_ words: Words) throws -> String {
        // Fill the leaf from right to left, and save the new element for last.
        let positions = words.all.indices.dropFirst().reversed().filter { words[$0] != "|" }
        let oldElements = positions.filter { words[$0].first != "+" }
        let newElements = positions.filter { words[$0].first == "+" }
        for position in oldElements + newElements {
            let key = "\(1000 + position)"
            try put(key, valueBytes: words.number(position) - Node.elementBytes - key.count)
        }

        let tree = try file.tree(of: bucket)
        func leaves(under page: UInt64) throws -> String {
            let node = try tree.source.node(page)
            if node.isLeaf { return (0..<node.count).map { "\(node.size($0))" }.joined(separator: " ") }
            return try (0..<node.count).map { try leaves(under: node.child($0)) }.joined(separator: " | ")
        }
        return try leaves(under: tree.root)
    }

    private func put(_ name: String, valueBytes: Int) throws {
        let key = ByteSlice(utf8: name)
        let value = ByteSlice(Array(repeating: UInt8(keyValues.count % 256), count: valueBytes))
        try file.put(key.view, value.view, in: bucket)
        keyValues[name] = value
    }
}
