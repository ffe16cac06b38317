// DefragmentationTests.swift: the file becomes smaller while it is written and read.
//
// CrashTests also defragments its files, and cuts the power meanwhile.

import BoltFile
import Bytes
import RandomGenerator
import Simulator
import Testing
import Work

@Suite("Defragmentation")
struct DefragmentationTests {
    private let name: ByteSlice = "key"

    private func key(_ number: Int) -> ByteSlice {
        var key = ByteBuffer(capacity: 8)
        key.append(bigEndian: UInt64(number))
        return key.slice()
    }

    /// Writes `count` keys with ascending numbers, and deletes all but each `step`th.
    private func fill(
        _ file: inout BoltFile, on disk: MemoryFile, _ count: Int, keeping step: Int, valueBytes: Int
    ) throws -> BucketHandle {
        let bucket = try file.createBucket(name.view)
        let value = ByteSlice([UInt8](repeating: 7, count: valueBytes))
        for number in 0..<count {
            let key = key(number)
            try file.put(key.view, value.view, in: bucket)
            if number % 1000 == 999 { try file.commit(to: disk) }
        }
        for number in 0..<count where number % step != 0 {
            let key = key(number)
            try file.delete(key.view, in: bucket)
        }
        try file.commit(to: disk)
        return bucket
    }

    /// Does one slice, and the commit that it needs. Returns whether the work is finished.
    private func slice(of defragmentation: inout Defragmentation, _ file: inout BoltFile, on disk: MemoryFile) throws
        -> Bool
    {
        var budget = Budget(WorkLimits().slice)
        let completion = try file.defragment(&defragmentation, &budget)
        if defragmentation.pause == .forCommit { try file.commit(to: disk) }
        return completion == .finished
    }

    /// Runs a defragmentation. `meanwhile` is called after each slice.
    private func defragment(
        _ file: inout BoltFile, on disk: MemoryFile, meanwhile: (inout BoltFile) throws -> Void = { _ in }
    ) throws {
        var defragmentation = Defragmentation()
        while try !slice(of: &defragmentation, &file, on: disk) {
            if defragmentation.pause == .forReaders { throw Finding(description: "the defragmentation is blocked") }
            try meanwhile(&file)
        }
    }

    @Test("deleting every other value merges the half-empty leaves, without a defragmentation")
    func deletesMergeHalfEmptyLeaves() throws {
        let disk = MemoryFile()
        var file = try disk.open()
        _ = try fill(&file, on: disk, 1000, keeping: 2, valueBytes: 1800)
        let pages = file.usedByteCount / 4096
        // The 500 remaining values need 250 leaves, plus a few branch and meta pages.
        #expect((250...270).contains(pages), "\(pages) pages contain 500 values")
    }

    @Test("values of a page and a half share overflow pages, even after deletions", arguments: [1, 2, 3])
    func largeValuesSharePages(step: Int) throws {
        let disk = MemoryFile()
        var file = try disk.open()
        _ = try fill(&file, on: disk, 600, keeping: step, valueBytes: 6000)
        // Alone, each value would need two pages. We require fewer than 1.7 on average.
        let pages = file.usedByteCount / 4096
        #expect(pages < 600 / step * 17 / 10, "\(pages) pages contain \(600 / step) values")
        #expect(step > 1 || file.freePageCount < 10, "growing leaves have left holes")
        try defragment(&file, on: disk)
        #expect(file.freePageCount < pages / 4, "\(file.freePageCount) pages stay free beside \(pages)")
        #expect(file.check() == [])
    }

    @Test("defragmenting a random file preserves its content and reclaims most free pages")
    func defragmentationPreservesContent() throws {
        var freePages = 0
        var totalPages = 0
        for seed in 1...10 as ClosedRange<UInt64> {
            let (disk, model) = try grownFile(seed: seed, pageSize: 1024, buckets: [["a"], ["b"]])
            var file = try disk.open()
            let before = (disk.length, file.byteCount)
            try defragment(&file, on: disk)
            #expect(file.check() == [])
            let version = try disk.version()
            #expect(version.check() == [])
            try model.compare(to: version.root, "seed \(seed)")
            #expect(file.byteCount < before.1 && disk.length < before.0, "seed \(seed)")
            #expect(disk.length == file.byteCount)
            #expect(file.freePageCount <= file.byteCount / 1024 / 4, "seed \(seed)")
            freePages = freePages + file.freePageCount
            totalPages = totalPages + file.byteCount / 1024
        }
        // In files this small, the result depends on where the slices end: between 1 and 18 % stay free.
        #expect(freePages <= totalPages / 12)
    }

    @Test(
        "defragmentation packs sparse leaves, and grows the file by at most 10% while it runs",
        arguments: [2, 3, 30])
    func sparseLeavesArePacked(step: Int) throws {
        let disk = MemoryFile()
        var file = try disk.open()
        let bucket = try fill(&file, on: disk, 60_000, keeping: step, valueBytes: 200)
        let before = file.byteCount
        var peakBytes = 0
        var slices = 0
        try defragment(&file, on: disk) { file in
            peakBytes = max(peakBytes, file.byteCount)
            // Writes continue.
            slices += 1
            let key = key(1_000_000 + slices % 10)
            try file.put(key.view, name.view, in: bucket)
        }
        try file.commit(to: disk)
        #expect(Double(peakBytes) <= 1.1 * Double(before))
        #expect(Double(disk.length) < 1.15 * Double(before) / Double(step))
        #expect(try file.tree(of: bucket).count() == 60_000 / step + min(slices, 10))
        #expect(file.check() == [])
        // There is nothing left to do, so another run copies almost nothing.
        let transactionBefore = file.transaction
        try defragment(&file, on: disk)
        #expect(file.transaction - transactionBefore < 6)
    }

    @Test("a bucket whose only leaf was moved still has its keys after a restart")
    func singleLeaf() throws {
        let disk = MemoryFile()
        var file = try disk.open()
        let filler: ByteSlice = "filler"
        try file.put(filler, bytes: 100_000)
        var bucket = try file.createBucket(name.view)
        try file.put(key(1), bytes: 2000, in: bucket)
        try file.commit(to: disk)
        try file.delete(filler.view, in: .root)
        try file.commit(to: disk)
        try defragment(&file, on: disk)

        file = try disk.open()
        bucket = try file.createBucket(name.view)
        #expect(try file.tree(of: bucket).count() == 1)
    }

    @Test("a deleted value isn't written to disk with the rest of its leaf")
    func deletedValueIsNotWritten() throws {
        let disk = MemoryFile()
        var file = try disk.open()
        try file.put(name, bytes: 100, of: 0xEE)
        try file.put(key(1), bytes: 100)
        try file.delete(name.view, in: .root)
        try file.commit(to: disk)
        let hasSecret = (2 * 4096..<disk.length).contains { disk.mapping[$0] == 0xEE }
        #expect(!hasSecret)
    }

    @Test("defragmentation moves values that span several pages")
    func largeValues() throws {
        let disk = MemoryFile()
        var file = try disk.open()
        let bucket = try fill(&file, on: disk, 900, keeping: 3, valueBytes: 20_000)
        let before = file.byteCount
        try defragment(&file, on: disk)
        #expect(disk.length < before / 2)
        #expect(try file.tree(of: bucket).count() == 300)
        #expect(file.check() == [])
    }

    @Test("defragmentation finishes with 32 KiB pages, where one branch has over a thousand leaves")
    func largePages() throws {
        let disk = MemoryFile(pageSize: 32_768, reserve: 128 << 20)
        var file = try disk.open()
        let bucket = try file.createBucket(name.view)
        // Each value fills a leaf.
        let value = ByteSlice([UInt8](repeating: 7, count: 20_000))
        for number in 0..<1250 {
            let key = key(number)
            try file.put(key.view, value.view, in: bucket)
        }
        try file.commit(to: disk)
        for number in 0..<150 {
            let key = key(number)
            try file.delete(key.view, in: bucket)
        }
        try file.commit(to: disk)
        let before = file.byteCount
        var steps = 0
        try defragment(&file, on: disk) { _ in
            steps += 1
            try must(steps < 100, "the defragmentation does not end")
        }
        #expect(disk.length < before - 100 * 32_768)
        #expect(try file.tree(of: bucket).count() == 1100)
        #expect(file.check() == [])
    }

    @Test("defragmentation erases deleted values, even with concurrent readers and writers", arguments: 1...30)
    func deletedValuesAreErased(seed: UInt64) throws {
        var random = RandomGenerator(seed: seed)
        let disk = MemoryFile()
        var file = try disk.open()
        let bucket = try file.createBucket(name.view)
        func put(_ number: Int, byte: UInt8, in file: inout BoltFile) throws {
            let key = key(number)
            let value = ByteSlice([UInt8](repeating: byte, count: random.pick([16, 200, 200, 5000, 9000])))
            try file.put(key.view, value.view, in: bucket)
        }
        func hasSecret() -> Bool {
            stride(from: 0, to: disk.length, by: 8).contains {
                disk.mapping.littleEndian(at: $0, as: UInt64.self) == 0xEEEE_EEEE_EEEE_EEEE
            }
        }

        // The values to be deleted consist of 0xEE bytes, so we can search the raw file for them.
        let secrets = stride(from: 0, to: 400, by: random.pick([2, 9, 100]))
        for number in 0..<400 { try put(number, byte: secrets.contains(number) ? 0xEE : 7, in: &file) }
        try file.commit(to: disk)

        // Every third seed has a concurrent reader, and every second one a concurrent writer.
        var reader = seed % 3 == 0 ? file.pin() : nil
        for key in secrets.map(key) { try file.delete(key.view, in: bucket) }
        #expect(hasSecret())
        var defragmentation = Defragmentation()
        while try !slice(of: &defragmentation, &file, on: disk) {
            if defragmentation.pause == .forReaders, let version = reader.take() { file.unpin(version) }
            if seed % 2 == 0 { try put(random.roll(400), byte: 7, in: &file) }
        }
        #expect(!hasSecret())
        try file.commit(to: disk)
        #expect(file.check() == [])
    }

    @Test("the pages of a pinned version stay in the file until it is released")
    func defragmentationWaitsForReaders() throws {
        let disk = MemoryFile()
        var file = try disk.open()
        let bucket = try fill(&file, on: disk, 20_000, keeping: 10, valueBytes: 200)
        let version = file.pin()
        let before = version.byteCount
        var defragmentation = Defragmentation()
        _ = try slice(of: &defragmentation, &file, on: disk)
        #expect(defragmentation.pause != .forReaders, "a reader blocks the work before it holds back any pages")
        while defragmentation.pause != .forReaders { _ = try slice(of: &defragmentation, &file, on: disk) }
        #expect(disk.length >= before && version.check() == [])
        #expect(try version.root.bucket(name.view)?.count() == 2000)
        file.unpin(version)
        while try !slice(of: &defragmentation, &file, on: disk) {}
        #expect(disk.length < before / 4)
        #expect(try file.tree(of: bucket).count() == 2000)
        withExtendedLifetime(disk) {}
    }
}
