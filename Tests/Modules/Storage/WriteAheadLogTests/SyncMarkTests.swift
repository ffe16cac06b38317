// SyncMarkTests.swift: a hole is damage if later records show that it had been synced, and a torn write otherwise.

import Bytes
import Disk
import Identifiers
import RaftMessages
import Simulation
import Testing
import WriteAheadLog

@Suite("Sync marks")
struct SyncMarkTests {
    private let name = "0000000000000000-0000000000000000.wal"

    /// Writes six entries, each with its commit. Returns the disk, and where each write begins.
    private func sixWrites(
        syncing: Bool, data: ByteSlice = ByteSlice([UInt8](repeating: 7, count: 700))
    ) throws -> (SimulatedDisk, [Int]) {
        let disk = try LogFixture.disk()
        var log = try LogFixture.create(on: disk, segmentBytes: 64 << 10)
        var starts: [Int] = []
        for index: UInt64 in 1...6 {
            starts.append(log.position.offset)
            let state = LogFixture.state(term: 2, vote: 9, commit: index)
            try log.append(LogFixture.batch([LogFixture.entry(index, term: 2, data: data)], state: state))
            if syncing { try log.sync() }
        }
        return (disk, starts)
    }

    private func zero(_ range: Range<Int>, on disk: SimulatedDisk) throws {
        let file = try disk.open(joinPath(LogFixture.directory, name), .writing)
        try file.write([UInt8](repeating: 0, count: range.count), at: range.lowerBound)
    }

    private func files(on disk: SimulatedDisk) throws -> [String: ByteSlice] {
        try disk.files(in: [LogFixture.directory])
    }

    @Test("any hole before the last write is rejected, and nothing changes", arguments: [8, 512, 1536])
    func synced(holeBytes: Int) throws {
        let last = try sixWrites(syncing: true).1[5]
        for start in stride(from: 0, through: last - holeBytes, by: holeBytes == 8 ? 8 : 128) {
            let (disk, _) = try sixWrites(syncing: true)
            try zero(start..<(start + holeBytes), on: disk)
            let before = try files(on: disk)
            // Zeros in the padding, or in the numbers of a mark, do no harm.
            if let contents = try? LogReader.read(LogFixture.directory, on: disk) {
                #expect(holeBytes == 8 && contents.entries.count == 6, "a hole at \(start)")
            } else {
                #expect(throws: LogError.self) { _ = try LogFixture.open(on: disk) }
            }
            #expect(try files(on: disk) == before)
        }
    }

    @Test("a flipped bit before the last write never removes an entry")
    func flippedBits() throws {
        // With sectors of zeros in each entry, every wrong checksum looks like a torn write.
        let (disk, starts) = try sixWrites(syncing: true, data: ByteSlice([UInt8](repeating: 0, count: 1100)))
        let intact = try LogReader.read(LogFixture.directory, on: disk)
        let bytes = try LogFixture.bytes(of: name, on: disk)
        let file = try disk.open(joinPath(LogFixture.directory, name), .writing)
        for offset in (starts[3] - 80)..<(starts[3] + 80) {
            for bit in 0..<8 {
                try file.write([bytes[offset] ^ 1 << bit], at: offset)
                guard let read = try? LogReader.read(LogFixture.directory, on: disk) else { continue }
                #expect(read.entries == intact.entries && read.state == intact.state, "byte \(offset), bit \(bit)")
            }
            try file.write([bytes[offset]], at: offset)
        }
    }

    @Test("a hole is repaired if no sync followed, whatever commit indexes come after it")
    func unsynced() throws {
        for sector in 1...7 {
            let (disk, _) = try sixWrites(syncing: false)
            try zero((sector * 512)..<(sector * 512 + 512), on: disk)
            #expect(try LogFixture.open(on: disk).contents.end.row.verdict == .repair)
        }
    }

    @Test("a value that contains a log is no proof")
    func logInValue() throws {
        let inner = try LogFixture.bytes(of: name, on: sixWrites(syncing: true).0).prefix(4600)
        for shift in 0..<8 {
            let (disk, starts) = try sixWrites(
                syncing: true, data: ByteSlice([UInt8](repeating: 1, count: shift) + inner))
            try zero(starts[5]..<(starts[5] + 512), on: disk)
            #expect(try LogFixture.open(on: disk).contents.entries.count == 5)
        }
    }

    @Test("opening changes nothing, and each repair keeps a copy of its own")
    func copies() throws {
        let (disk, starts) = try sixWrites(syncing: false)
        var copies: [String: ByteSlice] = [:]
        for start in [starts[4], starts[2]] {
            try zero(start..<(start + 512), on: disk)
            let before = try files(on: disk)
            var log = try WriteAheadLog.open(LogFixture.directory, on: disk, segmentBytes: 64 << 10).takeLog()
            #expect(try files(on: disk) == before)
            try log.prepareForAppending { _, copy in copies[copy] = before[joinPath(LogFixture.directory, name)] }
        }
        #expect(try copies.count == 2 && files(on: disk).filter { $0.key.hasSuffix(".broken") } == copies)
    }
}
