// CopyTests.swift: copying a file, and reading it from other threads.

import BoltFile
import Bytes
import RandomGenerator
import Simulator
import Testing

/// A file with random content that was written in several commits.
func grownFile(
    seed: UInt64, pageSize: Int = 4096, rounds: Int = 8, buckets: [[String]] = [["a"], ["b"], ["a", "inner"]]
) throws -> (MemoryFile, Model) {
    var random = RandomGenerator(seed: seed)
    let disk = MemoryFile(pageSize: pageSize)
    var file = try disk.open()
    var model = Model()
    var handles: [[String]: BucketHandle] = [[]: .root]
    for path in buckets {
        let name = ByteSlice(utf8: path[path.count - 1])
        handles[path] = try file.createBucket(name.view, in: try #require(handles[Array(path.dropLast())]))
        model.buckets[path] = [:]
    }
    for _ in 0..<rounds {
        for _ in 0..<200 { try ModelTests.change(&file, &model, handles, Shape.all[2], &random) }
        try file.commit(to: disk)
    }
    return (disk, model)
}

@Suite("Copying and readers")
struct CopyTests {
    private let name: ByteSlice = "b"

    @Test("a copy contains the pinned version, whatever is written in the meantime")
    func copyIgnoresLaterWrites() throws {
        for seed in 1...10 as ClosedRange<UInt64> {
            let (disk, model) = try grownFile(seed: seed)
            var random = RandomGenerator(seed: seed)
            var file = try disk.open()
            let bucket = try #require(try file.bucketHandle(name))
            let pinned = file.pin()
            var stream = CopyStream(pinned)
            var bytes = ByteBuffer()
            while let piece = stream.next(upTo: random.roll(1...9000)) {
                bytes.append(piece)
                // The writer continues to change and commit. Without the pin it would reuse the pages of this
                // version.
                let key = ByteSlice(utf8: "k\(random.roll(300))")
                let value = ByteSlice([UInt8](repeating: 9, count: 600))
                try file.put(key.view, value.view, in: bucket)
                try file.commit(to: disk)
            }
            #expect(bytes.count == pinned.byteCount)
            let copy = MemoryFile(bytes.slice())
            let version = try copy.version()
            #expect(version.check() == [])
            #expect(version.metas.first?.transaction == pinned.meta.transaction)
            #expect(version.metas.second?.transaction == pinned.meta.transaction - 1)
            try model.compare(to: version.root, "seed \(seed)")
            file.unpin(pinned)
            #expect(file.check() == [])
            withExtendedLifetime((disk, copy)) {}
        }
    }

    @Test("keys inserted in ascending order fill their pages")
    func sequentialInsertsFillPages() throws {
        let disk = MemoryFile()
        var file = try disk.open()
        let bucket = try file.createBucket(name.view)
        let value = ByteSlice([UInt8](repeating: 1, count: 100))
        var payload = 0
        for number in 0..<20_000 {
            var key = ByteBuffer(capacity: 8)
            key.append(bigEndian: UInt64(number))
            try file.put(key.view, value.view, in: bucket)

            // Each key-value pair also needs a 16-byte element header in its leaf.
            payload += 16 + key.count + value.count
            if number % 1000 == 999 { try file.commit(to: disk) }
        }
        #expect(Double(payload) / Double(file.usedByteCount) > 0.93)
        withExtendedLifetime(disk) {}
    }

    @Test("each reader on another thread sees its own version while the writer continues")
    func concurrentReadersAreIsolated() async throws {
        let disk = MemoryFile(pageSize: 1024)
        var file = try disk.open()
        let bucket = try file.createBucket(name.view)
        let bucketName = name
        var expected: [UInt64: Int] = [:]
        try await withThrowingTaskGroup(of: (FrozenVersion, Int).self) { group in
            var running = 0
            for round in 0..<60 {
                for number in 0..<50 {
                    let key = ByteSlice(utf8: "key \((round * 17 + number * 7) % 900)")
                    let value = ByteSlice([UInt8](repeating: UInt8(round), count: number * 3))
                    try file.put(key.view, value.view, in: bucket)
                }
                try file.commit(to: disk)
                let version = file.pin()
                expected[version.meta.transaction] = try file.tree(of: bucket).count()

                // Each reader scans repeatedly so that it overlaps with later commits. It returns its key count, or a
                // negative number on failure: -1 for a missing bucket, and -2 for an invalid tree.
                group.addTask {
                    guard let tree = try version.root.bucket(bucketName.view) else { return (version, -1) }
                    for _ in 0..<20 { _ = try tree.count() }
                    return (version, version.check().isEmpty ? try tree.count() : -2)
                }
                running += 1
                if running > 4, let (version, count) = try await group.next() {
                    #expect(count == expected[version.meta.transaction])
                    file.unpin(version)
                    running -= 1
                }
            }
            for try await (version, count) in group {
                #expect(count == expected[version.meta.transaction])
                file.unpin(version)
            }
        }
        #expect(file.check() == [])
        withExtendedLifetime(disk) {}
    }

    @Test("a growing file is extended in large steps")
    func fileGrowsInLargeSteps() throws {
        let disk = MemoryFile()
        var file = try disk.open()
        let bucket = try file.createBucket(name.view)
        var lengths: [Int] = []
        let value = ByteSlice([UInt8](repeating: 1, count: 3000))
        for number in 0..<8000 {
            let key = ByteSlice(utf8: "key \(number + 100_000)")
            try file.put(key.view, value.view, in: bucket)
            if number % 10 == 9 { try file.commit(to: disk) }
            if lengths.last != disk.length { lengths.append(disk.length) }
            #expect(disk.length >= file.byteCount || number % 10 != 9)
        }
        #expect(Array(lengths.prefix(4)) == [16384, 65536, 131_072, 262_144])
        #expect(lengths.count < 14)
        #expect(try #require(lengths.last) >= (lengths[lengths.count - 2] + (16 << 20)))
        withExtendedLifetime(disk) {}
    }
}

extension BoltFile {
    fileprivate mutating func bucketHandle(_ name: ByteSlice) throws -> BucketHandle? { try openBucket(name.view) }
}
