// SnapshotFileTests.swift: the format of snapshot files, and which one a member starts from.

import Bytes
import Disk
import Identifiers
import RaftMessages
import RandomGenerator
import Simulator
import Testing
import WriteAheadLog

@Suite("Snapshot files")
struct SnapshotFileTests {
    private let directory = "/member"

    @Test("real snapshot files are read and written unchanged", arguments: ["single", "single-3.4", "single-3.6"])
    func etcdSnapshotsRoundTrip(directoryPath: String) throws {
        // Column 0 is the file name. Columns 2 to 5 are the index, term, voters and learners.
        let row = try #require(try Golden.table("\(directoryPath)/snap.txt").first)
        let bytes = try Golden.bytes("\(directoryPath)/\(row[0])")
        let snapshot = try SnapshotFiles.decode(bytes, named: row[0])
        #expect(snapshot.metadata.index.description == row[2] && snapshot.metadata.term.description == row[3])
        #expect(snapshot.metadata.confState.voters.map(\.description).joined(separator: ",") == row[4])
        #expect(snapshot.metadata.confState.learners.isEmpty == (row[5] == "-"))
        #expect(snapshot.data.lossyText.hasPrefix("{\"Root\":{\"Path\":\"/\""))
        #expect(SnapshotFiles.encode(snapshot) == bytes)
        #expect(SnapshotFiles.position(named: row[0]) == LogFixture.position(484, 2))
        #expect(SnapshotFiles.name(of: LogFixture.position(484, 2)) == row[0])
    }

    private func snapshot(_ index: UInt64, term: UInt64) -> Snapshot {
        var snapshot = Snapshot()
        snapshot.data = "{\"Root\":{}}"
        snapshot.metadata.index = LogIndex(rawValue: index)
        snapshot.metadata.term = Term(rawValue: term)
        snapshot.metadata.confState.voters = [1, 2, 3]
        return snapshot
    }

    @Test("a directory that can't be listed isn't mistaken for one without snapshots")
    func unreadableDirectory() throws {
        let disk = try LogFixture.disk()
        disk.fail(DiskFault(.list, of: directory))
        #expect(throws: LogError.self) { try SnapshotFiles.newest(among: [], in: directory, on: disk) }
    }

    @Test("a file that we aren't allowed to read is skipped, but a disk error isn't")
    func unreadableFile() throws {
        let disk = try LogFixture.disk()
        try disk.createDirectories(directory)
        try SnapshotFiles.write(snapshot(5, term: 1), in: directory, on: disk)
        let recorded = [LogFixture.position(5, 1)]
        disk.fail(DiskFault(.open, of: ".snap", kind: .notPermitted))
        #expect(try SnapshotFiles.newest(among: recorded, in: directory, on: disk) == nil)
        disk.fail(DiskFault(.open, of: ".snap"))
        #expect(throws: LogError.self) { try SnapshotFiles.newest(among: recorded, in: directory, on: disk) }
    }

    @Test("the newest snapshot that's recorded in the WAL is used")
    func newestRecordedSnapshotIsUsed() throws {
        let disk = try LogFixture.disk()
        for (index, term) in [(5, 1), (9, 1), (7, 2), (30, 2)] as [(UInt64, UInt64)] {
            try SnapshotFiles.write(snapshot(index, term: term), in: directory, on: disk)
        }
        // Only the suffix `.snap` makes a file a snapshot.
        _ = try disk.open("/member/0000000000000003-0000000000000040.orig", .creatingNew)
        #expect(try SnapshotFiles.list(in: directory, on: disk).map(\.description) == ["30@2", "7@2", "9@1", "5@1"])
        func chosen(_ recorded: [LogPosition]) throws -> LogIndex? {
            try SnapshotFiles.newest(among: recorded, in: directory, on: disk)?.metadata.index
        }
        #expect(try chosen([]) == nil)
        #expect(try SnapshotFiles.newest(among: [], in: "/missing", on: disk) == nil, "the WAL may be all there is")
        #expect(try chosen([LogPosition(), LogFixture.position(5, 1), LogFixture.position(9, 1)]) == 9)
        #expect(try chosen([LogFixture.position(5, 1), LogFixture.position(7, 2)]) == 7)
        // A record with another term belongs to another snapshot.
        #expect(try chosen([LogFixture.position(30, 1)]) == nil)
        #expect(
            try disk.status(of: "/member/" + SnapshotFiles.name(of: LogFixture.position(5, 1)))?.permissions == .shared)
    }

    @Test("a corrupt snapshot is skipped in favor of the previous one, and set aside under a unique name")
    func corruptSnapshotFallsBack() throws {
        let disk = try LogFixture.disk()
        try SnapshotFiles.write(snapshot(5, term: 1), in: directory, on: disk)
        try SnapshotFiles.write(snapshot(9, term: 1), in: directory, on: disk)
        let name = SnapshotFiles.name(of: LogFixture.position(9, 1))
        let intact = try disk.contents(of: "/member/\(name)", limit: 1 << 20).array
        var flipped = intact
        flipped[20] ^= 1
        let renamed = SnapshotFiles.encode(snapshot(8, term: 1)).array

        // The raw bytes are protobuf: 0x08 is the checksum's tag, and 0x12 is the data's tag, followed by its length. A
        // zero checksum or empty data counts as an interrupted write. 0x1F is a tag with the invalid wire type 7.
        for (bytes, expectedReason) in [
            ([], "interrupted"), (Array(intact.prefix(4)), "not a snapshot"), (flipped, "corrupt"),
            (renamed, "renamed"), ([0x08, 0x00, 0x12, 0x00], "interrupted"), ([0x1F], "not a snapshot"),
            // Only a checksum, and only data.
            ([0x08, 0x07], "interrupted"), ([0x12, 0x01, 0x07], "interrupted"),
        ] {
            let file = try disk.open("/member/\(name)", .replacing)
            try file.write(bytes, at: 0)
            var reasons: [String] = []
            let loaded = try SnapshotFiles.newest(
                among: [LogFixture.position(5, 1), LogFixture.position(9, 1)], in: directory, on: disk
            ) { reasons.append("\($0)") }
            #expect(loaded?.metadata.index == 5)
            #expect(
                reasons.count == 1 && reasons[0].contains(expectedReason) && reasons[0].contains(name), "\(reasons)")
            try SnapshotFiles.setAside(name, in: directory, on: disk)
        }
        #expect(try disk.list(directory).count { $0.hasPrefix(name) && $0.hasSuffix(".broken") } == 8)
    }

    @Test("a crash does not corrupt a snapshot that is saved again")
    func overwritingIsCrashSafe() throws {
        let disk = try LogFixture.disk()
        try SnapshotFiles.write(snapshot(9, term: 1), in: directory, on: disk)
        let random = Box(RandomGenerator(seed: 1))
        let crashedDisks = Box<[SimulatedDisk]>([])
        disk.atCrashPoint = { [unowned disk] _ in
            for crashMode in CrashMode.all {
                crashedDisks.value.append(disk.afterCrash(crashMode, random: &random.value))
            }
        }
        try SnapshotFiles.write(snapshot(9, term: 1), in: directory, on: disk)
        #expect(crashedDisks.value.count > 10)
        for disk in crashedDisks.value {
            #expect(try SnapshotFiles.newest(among: [LogFixture.position(9, 1)], in: directory, on: disk) != nil)
        }
    }

    @Test("a flipped bit is either detected or leaves the decoded snapshot unchanged")
    func bitFlipsNeverChangeSnapshot() throws {
        let intact = SnapshotFiles.encode(snapshot(9, term: 1)).array
        let good = try SnapshotFiles.decode(ByteSlice(intact), named: "x")
        for index in intact.indices {
            for bit in 0..<8 {
                var bytes = intact
                bytes[index] ^= 1 << bit
                let read = try? SnapshotFiles.decode(ByteSlice(bytes), named: "x")

                // A flip may go unnoticed as long as the snapshot is unchanged. For example, the checksum's varint can
                // hold more than 32 bits, and the decoder ignores the extra ones.
                #expect(read == nil || read == good, "byte \(index), bit \(bit)")
            }
        }
    }
}
