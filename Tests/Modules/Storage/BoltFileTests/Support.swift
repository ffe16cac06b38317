// Support.swift: a file in memory, and access to the golden files.
//
// In the server, threads write batches to a mapped file. These tests use a block of memory with a stable address
// instead.

import BoltFile
import Bytes
import Foundation
import JSON
import Simulator
import TestSupport
import Testing

/// A file that consists only of its mapping. Every write is durable immediately.
final class MemoryFile {
    let image: StableBytes
    var length: Int

    init(_ bytes: ByteSlice, reserve: Int = 64 << 20, length: Int? = nil) {
        image = StableBytes(zeros: reserve)
        image.write(bytes.view, at: 0)
        self.length = length ?? bytes.count
    }

    convenience init(pageSize: Int = 4096, reserve: Int = 64 << 20) {
        self.init(BoltFile.newFile(pageSize: pageSize), reserve: reserve)
    }

    var mapping: ByteView { image.view }

    func open() throws -> BoltFile { try BoltFile(simulated: image, fileLength: length) }
    func version() throws -> FrozenVersion { try FrozenVersion(mapping: mapping, fileLength: length) }

    /// Overwrites a meta page, with a valid checksum.
    func write(_ meta: Meta, at offset: Int? = nil) {
        let bytes = meta.encoded(asPage: meta.page)

        // Only the 16-byte page header and the 64 bytes of meta fields matter.
        image.write(bytes.view.prefix(80), at: offset ?? Int(meta.page) * meta.pageSize)
    }

    /// Executes steps 1 to 5 of a batch (PageBatch.swift).
    func execute(_ batch: PageBatch) {
        if let fileLength = batch.fileLength {
            if fileLength < length { image.zero(fileLength..<length) }
            length = fileLength
        }
        var end = 0
        for write in batch.pages {
            precondition(write.offset >= end && write.offset + write.bytes.count <= length, "a page outside the file")
            image.write(write.bytes, at: write.offset)
            end = write.offset + write.bytes.count
        }
        image.write(batch.meta.view, at: batch.metaOffset)
    }
}

extension MemoryFile {
    /// The pages that no bucket uses. Reads the raw bytes, to check the code under test.
    func freePages() throws -> [UInt64] {
        let meta = try version().meta
        var used: Set<UInt64> = [0, 1]

        // A page's 16-byte header has its flags at offset 8 (2 means a leaf), its element count at 10 and its overflow
        // page count at 12. The 16-byte elements follow. A branch element has its child page at offset 8. A leaf
        // element has its flags at 0 (1 means a bucket), the distance to its key at 4 and the key's length at 8.
        func visit(_ page: UInt64) {
            let start = Int(page) * meta.pageSize
            let isLeaf = mapping.littleEndian(at: start + 8, as: UInt16.self) == 2
            let count = mapping.littleEndian(at: start + 10, as: UInt16.self)
            used.formUnion(page...(page + UInt64(mapping.littleEndian(at: start + 12, as: UInt32.self))))
            for element in stride(from: start + 16, to: start + 16 + 16 * Int(count), by: 16) {
                if !isLeaf {
                    visit(mapping.littleEndian(at: element + 8))
                } else if mapping[element] == 1 {
                    // The value of a bucket follows its name and begins with the root page, which is 0 if it is inline.
                    let distance = mapping.littleEndian(at: element + 4, as: UInt32.self)
                    let name = mapping.littleEndian(at: element + 8, as: UInt32.self)
                    let root = mapping.littleEndian(at: element + Int(distance + name), as: UInt64.self)
                    if root != 0 { visit(root) }
                }
            }
        }
        visit(meta.root)
        return (2..<meta.highWater).filter { !used.contains($0) }
    }
}

extension BoltFile {
    /// Puts a value of this many bytes.
    mutating func put(_ key: ByteSlice, bytes: Int, of byte: UInt8 = 7, in bucket: BucketHandle = .root) throws {
        let value = ByteSlice([UInt8](repeating: byte, count: bytes))
        try put(key.view, value.view, in: bucket)
    }

    /// Commits and writes the batch.
    mutating func commit(to file: MemoryFile) throws {
        if let batch = try freeze() {
            file.execute(batch)
            becameDurable(batch.transaction)
        }
    }
}

extension Tree {
    /// All elements of the bucket, in order.
    func everything() throws -> [(key: [UInt8], value: [UInt8])] {
        var elements: [(key: [UInt8], value: [UInt8])] = []
        var cursor = cursor()
        try cursor.first()
        while cursor.isValid {
            elements.append((cursor.key.array, cursor.value.array))
            try cursor.next()
        }
        return elements
    }
}

/// Files that etcd wrote, in a directory next to this one.
enum Golden {
    static let versions = ["3.4.23", "3.5.1", "3.6.14"]
    static let directory = checkout.appending(path: "Tests/Modules/Storage/Golden/Bolt")

    static func bytes(_ name: String) throws -> ByteSlice {
        ByteSlice([UInt8](try Data(contentsOf: directory.appendingPathComponent(name))))
    }

    static func json(_ name: String) throws -> JSONValue {
        let text = try bytes(name)
        return try withExtendedLifetime(text) { try JSONValue(parsing: text.view) }
    }

    static func file(_ version: String) throws -> MemoryFile {
        let expect = try json("etcd-\(version)-expect.json")
        return MemoryFile(try bytes("etcd-\(version).db"), length: expect["fileLength"]?.integer(Int.self))
    }
}

/// The seeds for random tests: a few by default, thousands for Tests/long.sh, or a single one to replay a failure.
enum Seeds {
    static func range(_ usual: Int) -> Range<UInt64> {
        let environment = ProcessInfo.processInfo.environment
        let first = environment["ETCD_TEST_FIRST_SEED"].flatMap(UInt64.init) ?? 1
        return first..<(first + (environment["ETCD_TEST_SEEDS"].flatMap(UInt64.init) ?? UInt64(usual)))
    }

    /// Runs `body` for each seed. Stops at the first failure and prints its seed.
    static func each(_ usual: Int, _ body: (UInt64) throws -> Void) throws {
        for seed in range(usual) {
            do {
                try body(seed)
            } catch {
                Issue.record("seed \(seed) fails (replay: ETCD_TEST_FIRST_SEED=\(seed) ETCD_TEST_SEEDS=1): \(error)")
                return
            }
        }
    }
}

/// A failed check. It is thrown, so that a run stops at the first one and its seed can be reported.
struct Finding: Error, CustomStringConvertible {
    let description: String
}

/// Like `#expect`, but throws, so that the first failure ends a random test.
func must(_ holds: Bool, _ what: @autoclosure () -> String) throws {
    if !holds { throw Finding(description: what()) }
}

/// The kind of error that `body` throws, or nil if it succeeds.
func errorKind(of body: () throws -> Void) throws -> BoltError.Kind? {
    do { try body() } catch let error as BoltError { return error.kind }
    return nil
}

/// Throws if a check of the file's structure has found any problem. Reports the first one and the total number.
func mustBeValid(_ problems: [BoltError], _ note: String) throws {
    guard let first = problems.first else { return }
    throw Finding(description: "\(note): \(problems.count) problems, the first: \(first)")
}
