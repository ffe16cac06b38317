// SimulatedDiskTests.swift: checks that the simulated disk produces all the faults that a real disk can have.

import Bytes
import Disk
import Foundation
import RandomGenerator
import Simulator
import TestSupport
import Testing

@Suite("Simulated disk")
struct SimulatedDiskTests {
    /// Creates a disk with the empty file "a", whose name is durable.
    private func makeDisk(
        seed: UInt64 = 1, _ settings: SimulatedDisk.Settings = .init()
    ) throws -> (disk: SimulatedDisk, file: SimulatedFile) {
        let disk = SimulatedDisk(settings, random: RandomGenerator(seed: seed))
        let file = try disk.open("a", .creatingNew)
        try disk.syncDirectory("/")
        return (disk, file)
    }

    /// Writes `count` copies of `letter`.
    private func write(_ file: SimulatedFile, _ letter: Character, _ count: Int, at offset: Int) throws {
        let bytes = ByteSlice([UInt8](repeating: letter.asciiValue ?? 0, count: count))
        try withExtendedLifetime(bytes) { try file.write(bytes.view, at: offset) }
    }

    /// Returns a file's contents.
    private func readFile(_ disk: SimulatedDisk, _ path: String = "a") throws -> [UInt8] {
        try disk.contents(of: path, limit: 1 << 30).array
    }

    /// Returns the first byte of each sector as text, with a dot for zero.
    private func sectors(_ disk: SimulatedDisk, _ path: String = "a") throws -> String {
        let bytes = try readFile(disk, path)
        return String(
            decoding: stride(from: 0, to: bytes.count, by: 512).map { bytes[$0] == 0 ? UInt8(ascii: ".") : bytes[$0] },
            as: UTF8.self)
    }

    // MARK: Lost and durable data

    @Test("a crash loses unsynced data, but not synced data")
    func losesUnsynced() throws {
        let (disk, file) = try makeDisk()
        var random = RandomGenerator(seed: 2)
        try write(file, "s", 1024, at: 0)
        try file.syncData()
        try write(file, "u", 1024, at: 512)
        #expect(try sectors(disk) == "suu")
        #expect(try sectors(disk.afterCrash(.synced, random: &random)) == "ss")
        #expect(try sectors(disk.afterCrash(.everything, random: &random)) == "suu")
        #expect(disk.unsyncedBytes == 1024)
        // `afterCrash` does not change the disk (Simulation-D3), so one run can examine many crashes.
        #expect(try sectors(disk) == "suu")
        try file.syncData()
        #expect(try sectors(disk.afterCrash(.synced, random: &random)) == "suu")
        #expect(disk.unsyncedBytes == 0)
    }

    @Test("a kill can end a write at any page boundary, but nowhere else")
    func killTearsWriteBetweenPages() throws {
        var sizes: Set<Int> = []
        for seed in UInt64(1)...30 {
            var random = RandomGenerator(seed: seed)
            let disk = SimulatedDisk(random: random.fork("disk"))
            let file = try disk.open("a", .creatingNew)
            disk.crashAt(point: disk.crashPoints.total + 1)
            #expect(throws: (any Error).self) { try write(file, "u", 10_000, at: 100) }
            sizes.insert(try readFile(disk.afterCrash(.killed, random: &random), "a").count)
        }
        #expect(sizes == [4096, 8192, 10_100])
    }

    @Test("unsynced data survives a process kill, but can still be lost in a later power failure")
    func killKeepsPageCache() throws {
        let (disk, file) = try makeDisk()
        var random = RandomGenerator(seed: 2)
        try write(file, "s", 1024, at: 0)
        try file.syncData()
        try write(file, "u", 512, at: 512)
        _ = try disk.open("b", .creatingNew)
        let recovered = disk.afterCrash(.killed, random: &random)
        #expect(try sectors(recovered) == "su" && recovered.list("/") == ["a", "b"])
        #expect(recovered.unsyncedBytes == 512 && recovered.unsyncedDirectoryChanges == 1)
        let lost = recovered.afterCrash(.synced, random: &random)
        #expect(try sectors(lost) == "ss" && lost.list("/") == ["a"])
        // The next process writes more, syncs all of it, and it is safe. Nothing of this reaches the first disk
        // (Simulation-D3).
        let reopened = try recovered.open("a", .writing)
        try write(reopened, "n", 512, at: 1024)
        try reopened.syncData()
        try recovered.syncDirectory("/")
        let kept = recovered.afterCrash(.synced, random: &random)
        #expect(try sectors(kept) == "sun" && kept.list("/") == ["a", "b"])
        #expect(try sectors(disk) == "su" && sectors(disk.afterCrash(.synced, random: &random)) == "ss")
    }

    @Test("a crash can keep any subset of the unsynced sectors, and older versions of a sector")
    func keepsAnySubset() throws {
        let (disk, file) = try makeDisk()
        try write(file, "-", 4 * 512, at: 0)
        try file.syncData()
        try write(file, "A", 512, at: 0)
        try write(file, "B", 512, at: 512)
        try write(file, "C", 2 * 512, at: 1024)
        try write(file, "D", 512, at: 1536)
        var seen: Set<String> = []
        for seed in 0..<2000 {
            var random = RandomGenerator(seed: UInt64(seed))
            seen.insert(try sectors(disk.afterCrash(.anySectors, random: &random)))
        }
        // The last sector was written twice, so it can contain the old data, C or D. There are exactly 2 * 2 * 2 * 3
        // results.
        let expected = Set(
            ["A", "-"].flatMap { a in
                ["B", "-"].flatMap { b in ["C", "-"].flatMap { c in ["D", "C", "-"].map { a + b + c + $0 } } }
            })
        #expect(seen == expected)
    }

    @Test("writes are torn between sectors, or inside them if sectors are not atomic")
    func tearsWrites() throws {
        for atomic in [true, false] {
            var settings = SimulatedDisk.Settings()
            settings.sectorsAreAtomic = atomic
            let (disk, file) = try makeDisk(seed: 1, settings)
            try write(file, "w", 2000, at: 100)
            var lengths: Set<Int> = []
            for seed in 0..<400 {
                var random = RandomGenerator(seed: UInt64(seed))
                lengths.insert(try readFile(disk.afterCrash(.inOrder, random: &random)).count)
            }
            if atomic {
                // The write ends at offset 2,100, and can be cut at any 512-byte sector boundary before that.
                #expect(lengths == [0, 512, 1024, 1536, 2048, 2100])
            } else {
                #expect(lengths.contains { $0 % 512 != 0 && $0 != 2100 })
            }
        }
    }

    @Test("a crash can keep exactly the first n unsynced bytes of all files")
    func keepsFirstBytes() throws {
        let (disk, file) = try makeDisk()
        let other = try disk.open("b", .creatingNew)
        try disk.syncDirectory("/")
        try write(file, "a", 3, at: 0)
        try write(other, "b", 2, at: 0)
        try write(file, "c", 2, at: 3)
        let states = try (0...8).map { count in
            var random = RandomGenerator(seed: 0)
            let recovered = disk.afterCrash(.firstBytes(count), random: &random)
            return String(decoding: try readFile(recovered, "a"), as: UTF8.self) + "|"
                + String(decoding: try readFile(recovered, "b"), as: UTF8.self)
        }
        #expect(states == ["|", "a|", "aa|", "aaa|", "aaa|b", "aaa|bb", "aaac|bb", "aaacc|bb", "aaacc|bb"])
    }

    @Test("an in-order crash keeps a prefix of the operations, including file creations")
    func keepsPrefixOfOperations() throws {
        let disk = SimulatedDisk(random: RandomGenerator(seed: 1))
        for (number, name) in ["a", "b", "c"].enumerated() {
            try write(try disk.open(name, .creatingNew), "x", 512 * (number + 1), at: 0)
        }
        var seen: Set<[String]> = []
        for seed in 0..<300 {
            var random = RandomGenerator(seed: UInt64(seed))
            let recovered = disk.afterCrash(.inOrder, random: &random)
            let names = try recovered.list("/")
            seen.insert(names)
            // If a file exists, the writes to earlier files came before it, so none of those can be empty.
            for name in names.dropLast() { #expect(try !readFile(recovered, name).isEmpty) }
        }
        #expect(seen == [[], ["a"], ["a", "b"], ["a", "b", "c"]])
    }

    @Test("a crash can undo a truncation, and lose writes after it")
    func crashCanUndoTruncation() throws {
        let (disk, file) = try makeDisk()
        try write(file, "x", 2048, at: 0)
        try file.syncData()
        try file.truncate(to: 512)
        try write(file, "y", 512, at: 1024)
        #expect(try sectors(disk) == "x.y")
        var seen: Set<String> = []
        for seed in 0..<500 {
            var random = RandomGenerator(seed: UInt64(seed))
            seen.insert(try sectors(disk.afterCrash(.anySectors, random: &random)))
        }
        #expect(seen.isSuperset(of: ["xxxx", "x", "x.y", "xx.", "x.."]), "\(seen.sorted())")
        #expect(seen.allSatisfy { $0.hasPrefix("x") })
        try file.syncData()
        var random = RandomGenerator(seed: 0)
        #expect(try sectors(disk.afterCrash(.synced, random: &random)) == "x.y")
    }

    // MARK: Names

    @Test("a file name is durable only after its directory was synced")
    func namesNeedDirectorySync() throws {
        let disk = SimulatedDisk(random: RandomGenerator(seed: 1))
        var random = RandomGenerator(seed: 1)
        try disk.createDirectory("d", permissions: .privateDirectory)
        let file = try disk.open("d/a", .creatingNew)
        try write(file, "x", 10, at: 0)
        try file.sync()
        #expect(try disk.afterCrash(.synced, random: &random).list("/") == [])
        try disk.syncDirectory("/")
        #expect(try disk.afterCrash(.synced, random: &random).list("d") == [])
        try disk.syncDirectory("d")
        #expect(try readFile(disk.afterCrash(.synced, random: &random), "d/a").count == 10)
        try disk.remove("d/a")
        #expect(try disk.afterCrash(.synced, random: &random).list("d") == ["a"], "a removal can be undone")
        try disk.syncDirectory("d")
        #expect(try disk.afterCrash(.synced, random: &random).list("d") == [])
        #expect(disk.unsyncedDirectoryChanges == 0)
    }

    @Test("a rename is atomic", arguments: [false, true])
    func renameIsAtomic(acrossDirectories: Bool) throws {
        let (disk, file) = try makeDisk()
        try write(file, "o", 1, at: 0)
        try file.sync()
        try disk.createDirectory("d", permissions: .privateDirectory)
        let new = try disk.open("tmp", .creatingNew)
        try write(new, "n", 1, at: 0)
        try new.sync()
        try disk.syncDirectory("/")
        let target = acrossDirectories ? "d/a" : "a"
        try disk.rename("tmp", to: target)
        var seen: Set<String> = []
        for seed in 0..<100 {
            var random = RandomGenerator(seed: UInt64(seed))
            let recovered = disk.afterCrash(.anySectors, random: &random)
            let targetContents =
                try recovered.status(of: target) != nil
                ? String(decoding: try readFile(recovered, target), as: UTF8.self) : "-"
            seen.insert(targetContents + (try recovered.status(of: "tmp") == nil ? "" : " and tmp"))
        }
        #expect(seen == (acrossDirectories ? ["- and tmp", "n"] : ["o and tmp", "n"]))
        // If a file was renamed into another directory, syncing either directory makes the rename durable.
        try disk.syncDirectory(acrossDirectories ? "d" : "/")
        var random = RandomGenerator(seed: 0)
        let recovered = disk.afterCrash(.synced, random: &random)
        #expect(try readFile(recovered, target) == Array("n".utf8))
        #expect(try recovered.status(of: "tmp") == nil)
    }

    // MARK: Errors

    @Test("writing to a full disk fails, and deleting files frees space")
    func fullDiskRejectsWrites() throws {
        var settings = SimulatedDisk.Settings()
        settings.capacityBytes = 10_000
        var (disk, file): (SimulatedDisk, SimulatedFile?) = try makeDisk(seed: 1, settings)
        try write(#require(file), "x", 6000, at: 0)
        let error = #expect(throws: DiskError.self) { try write(#require(file), "y", 6000, at: 6000) }
        #expect(error?.kind == .noSpace)
        #expect(try file?.size() == 10_000)
        #expect(throws: DiskError(.fallocate, "b", .noSpace)) {
            try disk.open("b", .creatingIfMissing).preallocate(1)
        }
        try write(#require(file), "z", 6000, at: 0)  // Overwriting needs no additional space.
        try file?.truncate(to: 1000)
        try disk.open("b", .writing).preallocate(9000)
        try disk.remove("a")
        #expect(throws: DiskError.self) { try disk.open("b", .writing).preallocate(9001) }

        // A removed file keeps its space while it's still open.
        file = nil
        try disk.syncDirectory("/")
        try disk.open("b", .writing).preallocate(10_000)
        disk = SimulatedDisk(random: RandomGenerator(seed: 0))
    }

    @Test("an injected error occurs once, at the chosen operation", arguments: DiskOperation.allCases)
    func injectedErrorOccursOnce(operation: DiskOperation) throws {
        let (disk, file) = try makeDisk()
        try write(file, "x", 1, at: 0)
        func attempt(_ number: Int) throws {
            var buffer = ByteBuffer()
            switch operation {
            case .open: _ = try disk.open("a", .reading)
            case .list: _ = try disk.list("/")
            case .create: try disk.createDirectory("d\(number)", permissions: .privateDirectory)
            case .rename: try disk.rename("a", to: "a")
            case .remove:
                _ = try disk.open("r", .creatingIfMissing)
                try disk.remove("r")
            case .syncDirectory: try disk.syncDirectory("/")
            case .read: _ = try file.read(1, at: 0, into: &buffer)
            case .write: try write(file, "y", 1, at: 0)
            case .truncate: try file.truncate(to: number)
            case .preallocate: try file.preallocate(number)
            case .sync: try file.syncData()
            case .map: _ = try file.map(reserving: 100)
            case .lock: _ = try file.tryLock(.exclusive)
            }
        }
        disk.fail(DiskFault(operation, after: 2))
        try attempt(1)
        try attempt(2)
        let error = #expect(throws: DiskError.self) { try attempt(3) }
        #expect(error?.kind == .inputOutput)
        try attempt(4)
        #expect(disk.journal.contains { $0.operation == operation && $0.failure == .inputOutput })
    }

    @Test("random errors have the requested frequency")
    func errorsByChance() throws {
        let (disk, file) = try makeDisk()
        disk.settings.errorsPerMille = [.write: 100]
        var failures = 0
        for _ in 0..<2000 {
            do { try write(file, "x", 10, at: 0) } catch { failures += 1 }
        }
        // With a 10% error rate, we expect about 200 failures.
        #expect((120...280).contains(failures), "\(failures) of 2000")
        try file.syncData()
    }

    @Test("after a failed fsync, the next one succeeds even though data may have been lost")
    func failedSync() throws {
        var lost = 0
        for seed in 0..<50 {
            let (disk, file) = try makeDisk(seed: UInt64(seed))
            try write(file, "x", 8 * 512, at: 0)
            disk.fail(DiskFault(.sync))
            #expect(throws: DiskError.self) { try file.syncData() }
            #expect(try sectors(disk) == "xxxxxxxx", "programs still see it")
            try file.syncData()
            var random = RandomGenerator(seed: 0)
            if try sectors(disk.afterCrash(.everything, random: &random)) != "xxxxxxxx" { lost += 1 }
        }
        #expect(lost > 25)
    }

    @Test("a flipped bit changes one byte, before and after a crash")
    func flipsBits() throws {
        let (disk, file) = try makeDisk()
        try write(file, "x", 2000, at: 0)
        try file.syncData()
        var random = RandomGenerator(seed: 0)
        let before = disk.afterCrash(.synced, random: &random)
        let offset = try disk.flipRandomBit(of: "a")
        for (recovered, what) in [(disk, "now"), (disk.afterCrash(.synced, random: &random), "after the crash")] {
            let bytes = try readFile(recovered)
            let changed = bytes.indices.filter { bytes[$0] != UInt8(ascii: "x") }
            #expect(changed == [offset], "\(what)")
            #expect((bytes[offset] ^ UInt8(ascii: "x")).nonzeroBitCount == 1)
        }
        #expect(try readFile(before).allSatisfy { $0 == UInt8(ascii: "x") }, "an earlier crash has its own bytes (D3)")
    }

    // MARK: The crash itself

    @Test("after the crash, all operations fail")
    func operationsFailAfterCrash() throws {
        let (disk, file) = try makeDisk()
        let before = disk.crashPoints.total
        disk.crashAt(point: before + 3)
        try write(file, "1", 512, at: 0)
        try file.syncData()
        #expect(throws: DiskError(.write, "a", .crashed)) { try write(file, "2", 512, at: 512) }
        #expect(throws: DiskError(.fdatasync, "a", .crashed)) { try file.syncData() }
        #expect(throws: DiskError(.open, "b", .crashed)) { try disk.open("b", .creatingNew) }
        #expect(disk.crashPoints.total == before + 3)
        var random = RandomGenerator(seed: 0)
        let recovered = disk.afterCrash(.synced, random: &random)
        #expect(try sectors(recovered) == "1")
        // After the restart, the disk works again, and there are no locks.
        #expect(try recovered.open("a", .writing).tryLock(.openFileDescription))
        try recovered.open("a", .writing).syncData()
    }

    @Test("crash points are counted by kind")
    func countsCrashPoints() throws {
        let (disk, file) = try makeDisk()
        try write(file, "x", 1, at: 0)
        try write(file, "x", 1, at: 0)
        try file.syncData()
        try file.truncate(to: 0)
        try file.preallocate(5)
        try disk.rename("a", to: "b")
        try disk.remove("b")
        #expect(disk.crashPoints.total == 9 && disk.crashPoints[.write] == 2)
        for kind in [DiskOperation.truncate, .preallocate, .sync, .create, .rename, .remove, .syncDirectory] {
            #expect(disk.crashPoints[kind] == 1, "\(kind)")
        }
        #expect(
            disk.journal.map(\.description).suffix(3) == ["#7 preallocate a", "#8 rename a", "#9 remove b"])
    }

    @Test("beyond the limit for unsynced data, a file becomes durable without a sync")
    func writesBack() throws {
        var settings = SimulatedDisk.Settings()
        settings.unsyncedLimitBytes = 1000
        let (disk, file) = try makeDisk(seed: 1, settings)
        try write(file, "x", 900, at: 0)
        var random = RandomGenerator(seed: 0)
        #expect(try readFile(disk.afterCrash(.synced, random: &random)).count == 0)
        try write(file, "x", 200, at: 900)
        #expect(try readFile(disk.afterCrash(.synced, random: &random)).count == 1100)
    }

    // MARK: Random operations

    /// The content of a file at its last sync, and the sectors that were changed since then.
    private struct SyncedContent {
        var bytes: [UInt8] = []
        var touched: Set<Int> = []
        var wasTruncated = false
    }

    /// Performs random operations. Returns the disk and the durable data.
    private func randomRun(seed: UInt64) throws -> (disk: SimulatedDisk, contents: [String: SyncedContent]) {
        var random = RandomGenerator(seed: seed)
        let disk = SimulatedDisk(random: random.fork("disk"))
        let files = try ["a", "b", "c"].map { try disk.open($0, .creatingNew) }
        var contents = Dictionary(uniqueKeysWithValues: files.map { ($0.path, SyncedContent()) })
        try disk.syncDirectory("/")
        for _ in 0..<60 {
            let file = random.pick(files)
            switch random.roll(8) {
            case 0:
                let size = random.roll(6000)
                try file.truncate(to: size)
                contents[file.path]?.touched.formUnion((size / 512)..<20)
                contents[file.path]?.wasTruncated = true
            case 1: try file.preallocate(random.roll(6000))
            case 2...3:
                try file.syncData()
                contents[file.path] = SyncedContent(bytes: try readFile(disk, file.path))
            default:
                let count = 1 + random.roll(1500)
                let offset = random.roll(5000)
                try write(file, Character(UnicodeScalar(UInt8(97 + random.roll(26)))), count, at: offset)
                contents[file.path]?.touched.formUnion((offset / 512)...((offset + count - 1) / 512))
            }
        }
        return (disk, contents)
    }

    @Test("data that hasn't changed since its last fsync survives every crash", arguments: 0..<100)
    func keepsSyncedData(seed: UInt64) throws {
        let (disk, contents) = try randomRun(seed: seed)
        for mode in CrashMode.all + [.firstBytes(Int(seed) * 37)] {
            var random = RandomGenerator(seed: seed)
            let recovered = disk.afterCrash(mode, random: &random)
            for (path, content) in contents {
                let bytes = try readFile(recovered, path)
                if !content.wasTruncated { #expect(bytes.count >= content.bytes.count, "\(path), \(mode)") }
                for offset in content.bytes.indices
                where offset < bytes.count && !content.touched.contains(offset / 512) {
                    guard bytes[offset] != content.bytes[offset] else { continue }
                    Issue.record("byte \(offset) of \(path) is not what was synced, \(mode)")
                    return
                }
            }
        }
    }

    @Test("the same seed always has the same result, and another seed a different one", arguments: 0..<20)
    func sameSeedGivesSameResult(seed: UInt64) throws {
        let runs = try (0..<2).map { _ in try randomRun(seed: seed).disk }
        #expect(runs[0].journal == runs[1].journal)
        for mode in CrashMode.all {
            let recovered = try runs.map { disk in
                var random = RandomGenerator(seed: seed &+ 1)
                let after = disk.afterCrash(mode, random: &random)
                return try after.list("/").map { [$0: try readFile(after, $0)] }
            }
            #expect(recovered[0] == recovered[1], "\(mode)")
        }
        #expect(try randomRun(seed: seed + 1000).disk.journal != runs[0].journal)
    }

    // MARK: Speed

    @Test("bench: the simulated disk")
    func benchmarkWritesAndCrashes() throws {
        let full = benchmarksAreFull
        let rounds = full ? 400_000 : 4_000
        var settings = SimulatedDisk.Settings()
        settings.keepsJournal = false
        let (disk, file) = try makeDisk(seed: 1, settings)
        try file.preallocate(64_000_000)
        let bytes = ByteSlice([UInt8](repeating: 7, count: 512))
        let elapsed = try ContinuousClock().measure {
            for number in 0..<rounds {
                try withExtendedLifetime(bytes) { try file.write(bytes.view, at: number % 100_000 * 512) }
                if number % 4 == 3 { try file.syncData() }
            }
        }
        let operations = rounds + rounds / 4
        var random = RandomGenerator(seed: 1)
        var recoveries = 0
        let small = try disk.open("b", .creatingNew)
        try disk.syncDirectory("/")
        try file.syncData()
        try write(small, "b", 1 << 20, at: 0)
        try small.syncData()
        let crashes = try ContinuousClock().measure {
            for number in 0..<(full ? 2_000 : 20) {
                try write(small, "c", 512, at: number % 100 * 512)
                let recovered = disk.afterCrash(.anySectors, random: &random)
                recoveries += try recovered.open("b", .reading).size() > 0 ? 1 : 0
            }
        }
        #expect(disk.crashPoints.total > rounds && recoveries > 0)
        if full {
            print(
                "bench: simulated disk, 512-byte writes, a sync after 4: \(elapsed / operations) an operation"
            )
            print(
                "bench: a crash with one unsynced sector in a file of 1 MiB, beside one of 64 MB: \(crashes / recoveries)"
            )
        }
    }
}
