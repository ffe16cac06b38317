// SyncMarkTests.swift: a hole in the WAL is corruption if later records show it was fsynced, or else a torn write.

import Bytes
import Disk
import Identifiers
import RaftMessages
import Simulator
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

    @Test("a hole in fsynced records is rejected without modifying the WAL", arguments: [8, 512, 1536])
    func holeInSyncedDataIsRejected(holeBytes: Int) throws {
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
    func holeInUnsyncedDataIsRepaired() throws {
        for sector in 1...7 {
            let (disk, _) = try sixWrites(syncing: false)
            try zero((sector * 512)..<(sector * 512 + 512), on: disk)
            #expect(try LogFixture.open(on: disk).contents.end.row.verdict == .repair)
        }
    }

    @Test("sync marks embedded in an entry's data don't count as evidence of an fsync")
    func marksInsideValuesAreIgnored() throws {
        let embeddedLog = try LogFixture.bytes(of: name, on: sixWrites(syncing: true).0).prefix(4600)

        // Frames are 8-byte aligned, so try the embedded WAL at every alignment.
        for shift in 0..<8 {
            let (disk, starts) = try sixWrites(
                syncing: true, data: ByteSlice([UInt8](repeating: 1, count: shift) + embeddedLog))
            try zero(starts[5]..<(starts[5] + 512), on: disk)
            #expect(try LogFixture.open(on: disk).contents.entries.count == 5)

            // With the hole near the start of the segment, the marks in the value claim an fsync beyond it.
            let (unsynced, _) = try sixWrites(
                syncing: false, data: ByteSlice([UInt8](repeating: 1, count: shift) + embeddedLog))
            try zero(512..<1024, on: unsynced)
            #expect(try LogFixture.open(on: unsynced).contents.end.row.verdict == .repair)
        }
    }

    @Test("a mark doesn't restart the checksum chain, which would hide that the write before it is missing")
    func missingWrite() throws {
        let disk = try LogFixture.disk()
        var log = try LogFixture.create(on: disk)
        let start = log.position.offset
        try log.append(LogFixture.batch(state: LogFixture.state(term: 1, vote: 9)))
        let end = log.position.offset
        try log.append(LogFixture.batch([LogFixture.entry(1)]))
        var bytes = try LogFixture.bytes(of: name, on: disk)
        bytes.removeSubrange(start..<end)
        try LogFixture.replace(name, with: bytes, on: disk)
        #expect(throws: LogError.self, "the member forgot its vote") {
            try LogReader.read(LogFixture.directory, on: disk)
        }
    }

    /// If we overlook an fsync, the repair discards acknowledged entries. If we infer one that never happened, the
    /// member refuses to start after an ordinary power failure.
    @Test("without sync marks, an fsync is only inferred from an entry followed by a hard state and another record")
    func withoutMarks() {
        let cases: [(afterHole: [RecordType], mayBeTorn: Bool)] = [
            ([.entry, .state, .entry], false),
            ([.entry, .state], true),
            ([.entry, .entry, .entry], true),
            // etcd doesn't fsync a hard state that only advances the commit index.
            ([.state, .state, .entry], true),
        ]
        let data: ByteSlice = "data"
        for (types, mayBeTorn) in cases {
            var file = ByteBuffer()
            var checksum: UInt32 = 0
            file.append(zeros: 512)
            for type in types { file.appendFrame(type, data.view, continuing: &checksum) }
            let actual = Frame.mayBeTorn(at: 0, in: file.view)
            #expect(actual == mayBeTorn, "\(types)")
        }
    }

    @Test("a frame only counts as a possible torn write if it has a zeroed sector")
    func looksTorn() {
        let cases: [(name: String, length: UInt64, fileBytes: Int, mayBeTorn: Bool)] = [
            ("the second sector is missing", 1000, 2048, true),
            ("the whole record was written, so it may have been acknowledged", 400, 2048, false),
            ("the file ends inside the record", 1000, 900, false),
            ("the file ends inside the length word", 1000, 5, false),
        ]
        for (name, length, fileBytes, mayBeTorn) in cases {
            var file = ByteBuffer()

            // The length word and 504 bytes of data fill the first 512-byte sector. Three zeroed sectors follow.
            file.append(littleEndian: length)
            file.append([UInt8](repeating: 7, count: 504))
            file.append(zeros: 1536)
            let actual = Frame.mayBeTorn(at: 0, in: file.view.prefix(fileBytes))
            #expect(actual == mayBeTorn, "\(name)")
        }
    }

    @Test("opening the WAL doesn't modify it, and each repair saves a separate backup")
    func eachRepairKeepsBackup() throws {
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
