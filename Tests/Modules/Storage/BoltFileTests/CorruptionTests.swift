// CorruptionTests.swift: files that are corrupt, truncated or of another format.

import BoltFile
import Bytes
import RandomGenerator
import Simulator
import Testing

@Suite("Corrupt files")
struct CorruptionTests {
    private let name: ByteSlice = "b"
    private let key: ByteSlice = "k"

    /// A file in which each transaction has written its own number.
    private func numberedFile(pageSize: Int, commits: Int) throws -> MemoryFile {
        let disk = MemoryFile(pageSize: pageSize, reserve: 4 << 20)
        var file = try disk.open()
        file.simulatedFile = nil  // Falling back to the older meta page reads free pages, so don't poison them.
        let bucket = try file.createBucket(name.view)
        for _ in 0..<commits {
            let value = ByteSlice(utf8: "\(file.transaction)")
            try file.put(key.view, value.view, in: bucket)
            try file.commit(to: disk)
        }
        return disk
    }

    private func number(in disk: MemoryFile) throws -> String? {
        defer { withExtendedLifetime(disk) {} }
        let bucket = try #require(try disk.version().root.bucket(name.view))
        return try bucket.get(key.view)?.utf8Text
    }

    @Test(
        "the newest valid meta page is used, for every page size",
        arguments: [1024, 2048, 4096, 16384, 65536], [4, 5])
    func tornMetaPageFallsBack(pageSize: Int, commits: Int) throws {
        // A new file is at transaction 1, and commits alternate between the two meta pages. `pages` has the offset of
        // the newer one first. Bytes 16 to 79 of each are its fields and checksum.
        let last = UInt64(commits + 1)
        let pages = [Int(last % 2) * pageSize, Int((last + 1) % 2) * pageSize]
        for byte in stride(from: 16, to: 80, by: 3) {
            let disk = try numberedFile(pageSize: pageSize, commits: commits)
            #expect(try number(in: disk) == "\(last)")
            disk.image.write(disk.mapping[pages[0] + byte] ^ 0x10, at: pages[0] + byte)
            #expect(try number(in: disk) == "\(last - 1)", "byte \(byte)")
            // The next commit overwrites the corrupt meta page, not the valid one.
            var file = try disk.open()
            let bucket = try #require(try file.open(name))
            let value: ByteSlice = "again"
            try file.put(key.view, value.view, in: bucket)
            let batch = try #require(try file.freeze())
            #expect(batch.metaOffset == pages[0])
            disk.image.write(disk.mapping[pages[1] + byte] ^ 0x10, at: pages[1] + byte)
            #expect(throws: BoltError.self) { _ = try disk.open() }
        }
    }

    @Test("a corrupt file and a file of another format cause different errors")
    func openErrorsAreDistinct() throws {
        func error(_ disk: MemoryFile) -> BoltError? {
            do { _ = try disk.open() } catch { return error as? BoltError }
            return nil
        }
        #expect(error(MemoryFile(ByteSlice([])))?.kind == .notABoltFile)
        #expect(error(MemoryFile("#!/bin/sh\necho this is something else entirely\n"))?.kind == .notABoltFile)
        let disk = try numberedFile(pageSize: 4096, commits: 9)
        disk.length = 3 * 4096
        #expect(error(disk)?.kind == .fileTooShort)
        #expect("\(try #require(error(disk)))".contains("healthy peer"))
        let both = try numberedFile(pageSize: 4096, commits: 9)

        // Invalidate the checksum (offset 72) of both meta pages, but leave their magic numbers intact.
        for page in [0, 4096] { both.image.write(UInt8(0), at: page + 40) }
        both.image.write(UInt8(7), at: 72)
        both.image.write(UInt8(7), at: 4096 + 72)
        #expect(error(both)?.kind == .noValidMeta)
        both.length = both.mapping.count + 1
        #expect(error(both)?.kind == .mappingTooSmall)
    }

    @Test("a meta page with a valid checksum is still refused if its fields are impossible")
    func impossibleMeta() throws {
        let rows: [(field: String, offset: Int, value: UInt32, error: BoltError.Kind)] = [
            ("magic number", 16, 7, .notABoltFile), ("format version", 20, 3, .noValidMeta),
            ("page size", 24, 512, .unsupportedPageSize), ("page size", 24, 3000, .unsupportedPageSize),
            ("high-water mark", 56, 1, .fileTooShort),
        ]
        for row in rows {
            let disk = MemoryFile(reserve: 1 << 16)

            // Wipe the second meta page. Then change a field in the first, and recompute its checksum.
            disk.image.zero(4096..<8192)
            disk.image.write(littleEndian: row.value, at: row.offset)
            disk.image.write(littleEndian: FNV1a.checksum64(disk.mapping[16..<72]), at: 72)
            #expect(try errorKind { _ = try disk.version() } == row.error, "\(row.field) \(row.value)")
        }
    }

    @Test("the search for the second meta page skips a stale one at the wrong offset")
    func misplacedMeta() throws {
        let disk = try numberedFile(pageSize: 4096, commits: 2)
        disk.write(try #require(try disk.version().metas.first), at: 1024)
        disk.image.zero(0..<1024)
        #expect(try number(in: disk) == "3", "the last commit is lost")
    }

    @Test("a stored freelist is ignored, and no free page is reused until a newer meta page is durable")
    func storedFreelistIsIgnored() throws {
        let disk = try numberedFile(pageSize: 1024, commits: 20)
        let free = try disk.freePages()
        #expect(try disk.open().freePageCount == free.count)
        // Add a page with a freelist, in the form in which other tools write it.
        var meta = try disk.version().meta
        meta.freeList = meta.highWater
        meta.highWater += 1
        meta.transaction += 1
        var bytes = ByteBuffer(capacity: 1024)

        // The page header: page number, flags (0x10 means a freelist), element count and overflow page count.
        bytes.append(littleEndian: meta.freeList)
        bytes.append(littleEndian: UInt16(0x10))
        bytes.append(littleEndian: UInt16(free.count))
        bytes.append(littleEndian: UInt32(0))
        for page in free { bytes.append(littleEndian: page) }
        disk.image.write(bytes.view, at: Int(meta.freeList) * 1024)
        let encoded = meta.encoded(asPage: meta.page)
        disk.image.write(encoded.view, at: Int(meta.page) * 1024)
        disk.length = max(disk.length, Int(meta.highWater) * 1024)

        #expect(try disk.version().check() == [])
        var file = try disk.open()
        #expect(file.freePageCount == free.count + 1)
        let bucket = try #require(try file.open(name))
        var reused: [Bool] = []
        for _ in 0..<2 {
            let value = ByteSlice(utf8: "\(file.transaction)")
            try file.put(key.view, value.view, in: bucket)
            let batch = try #require(try file.freeze())
            reused.append(batch.pages.contains { $0.offset < Int(meta.highWater) * 1024 })
            disk.execute(batch)
            file.becameDurable(batch.transaction)
        }
        #expect(reused == [false, true])
        #expect(try disk.version().meta.freeList == Meta.noFreeList)
        #expect(file.check() == [])
    }

    @Test("invalid keys, oversized values and bucket/value mix-ups are rejected, and the commit still works")
    func invalidOperationsAreRejected() throws {
        let disk = MemoryFile(pageSize: 1024, reserve: 256 << 10)
        var file = try disk.open()
        let bucket = try file.createBucket(name.view)
        let none = ByteSlice()

        // One byte more than the longest key allowed.
        let long = ByteSlice([UInt8](repeating: 1, count: 32769))
        #expect(throws: BoltError(.keySize)) { try file.put(none.view, key.view, in: bucket) }
        #expect(throws: BoltError(.keySize)) { try file.put(long.view, key.view, in: bucket) }
        #expect(throws: BoltError(.elementIsBucket)) { try file.put(name.view, key.view, in: .root) }
        #expect(throws: BoltError(.elementIsBucket)) { try file.delete(name.view, in: .root) }
        try file.put(key.view, key.view, in: .root)
        #expect(throws: BoltError(.elementIsNotBucket)) { _ = try file.createBucket(key.view) }
        let large = ByteSlice([UInt8](repeating: 2, count: 300 << 10))
        #expect(throws: BoltError(.fileFull)) { try file.put(key.view, large.view, in: bucket) }
        #expect(throws: BoltError(.keySize)) { _ = try file.createBucket(none.view) }
        #expect(!BoltError(.keySize).description.contains("corrupt"))
        try file.commit(to: disk)
        #expect(try file.get(name.view, in: .root) == nil, "a bucket isn't a value")
        #expect(try file.tree(of: .root).bucket(key.view) == nil, "a value isn't a bucket")
        withExtendedLifetime(disk) {}
    }

    @Test("randomly corrupted files cause errors, but never a trap or an endless loop")
    func randomCorruptionNeverTraps() throws {
        var outcomes = (errors: 0, unaffected: 0)
        try Seeds.each(100) { seed in
            var random = RandomGenerator(seed: seed)
            let disk = try randomFile(&random)
            // Do not corrupt the meta pages, because then the file could not be opened and nothing else would be
            // tested.
            let pageSize = try disk.version().meta.pageSize
            let bytes = try disk.version().byteCount
            for _ in 0...random.roll(6) {
                let offset = 2 * pageSize + random.roll(bytes - 2 * pageSize - 8)

                // Flip a bit, write a random 32-bit field, write a plausible page number, or copy a page over another.
                switch random.roll(4) {
                case 0: disk.image.write(disk.mapping[offset] ^ 1 << UInt8(random.roll(8)), at: offset)
                case 1: disk.image.write(littleEndian: UInt32(truncatingIfNeeded: random.next()), at: offset & ~3)
                case 2: disk.image.write(littleEndian: UInt64(random.roll(bytes / pageSize)), at: offset & ~7)
                default:
                    let from = 2 * pageSize + random.roll(bytes / pageSize - 2) * pageSize
                    disk.image.write(disk.mapping[from..<(from + pageSize)], at: offset / pageSize * pageSize)
                }
            }
            if exercise(disk, &random) { outcomes.unaffected += 1 } else { outcomes.errors += 1 }
        }
        print("corrupt files: \(outcomes.errors) caused errors, \(outcomes.unaffected) did not")
    }

    private func randomFile(_ random: inout RandomGenerator) throws -> MemoryFile {
        let disk = MemoryFile(pageSize: random.pick([1024, 4096]), reserve: 4 << 20)
        var file = try disk.open()
        file.simulatedFile = nil  // Falling back to the older meta page reads free pages, so don't poison them.
        let bucket = try file.createBucket(name.view)
        for _ in 0..<3 {
            for _ in 0..<120 {
                let key = ByteSlice(utf8: "key \(random.roll(300))")
                let value = ByteSlice(
                    [UInt8](repeating: 5, count: random.roll(random.happens(perMille: 20) ? 6000 : 120)))
                try file.put(key.view, value.view, in: bucket)
            }
            try file.commit(to: disk)
        }
        return disk
    }

    /// Checks, scans, modifies and commits a file. Returns true if there was no error.
    private func exercise(_ disk: MemoryFile, _ random: inout RandomGenerator) -> Bool {
        defer { withExtendedLifetime(disk) {} }
        do {
            let version = try disk.version()
            let problems = version.check()
            if let tree = try version.root.bucket(name.view) {
                var cursor = tree.cursor()
                var hasElement = try cursor.first()
                while hasElement { hasElement = try cursor.next() }
            }
            var file = try disk.open()
            guard let bucket = try file.open(name) else { return false }
            for _ in 0..<60 {
                let key = ByteSlice(utf8: "key \(random.roll(300))")
                let value = ByteSlice([UInt8](repeating: 6, count: random.roll(400)))
                if random.happens(perMille: 400) {
                    try file.delete(key.view, in: bucket)
                } else {
                    try file.put(key.view, value.view, in: bucket)
                }
            }
            try file.commit(to: disk)
            return problems.isEmpty
        } catch {
            return false
        }
    }
}

extension BoltFile {
    fileprivate mutating func open(_ name: ByteSlice) throws -> BucketHandle? { try openBucket(name.view) }
}
