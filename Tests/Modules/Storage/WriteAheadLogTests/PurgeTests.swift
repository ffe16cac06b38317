// PurgeTests.swift: which files are deleted, and which are kept.

import Bytes
import Disk
import Identifiers
import RaftMessages
import Simulator
import Testing
import WriteAheadLog

@Suite("Purge")
struct PurgeTests {
    @Test("WAL segments are purged oldest first, and only after they've been released")
    func purgesOnlyReleasedSegments() throws {
        let disk = try LogFixture.disk()
        var log = try LogFixture.create(on: disk, segmentBytes: 4096)

        // Each entry overflows a segment, so nine entries leave nine full segments and a new one.
        let data = ByteSlice([UInt8](repeating: 1, count: 5000))
        for index in 1...9 {
            try log.append(
                LogFixture.batch(
                    [LogFixture.entry(UInt64(index), data: data)],
                    state: LogFixture.state(term: 1, commit: UInt64(index))))
            try log.sync()
        }
        let names = try SegmentName.list(in: LogFixture.directory, on: disk)
        #expect(names.count == 10)
        func purge(_ keep: Int) throws -> [String] {
            try Purge.segments(keeping: keep, in: LogFixture.directory, on: disk)
        }
        // All files are locked, so none is deleted.
        #expect(try purge(2) == [])
        try log.append(LogFixture.batch(snapshot: LogFixture.snapshot(4, term: 1)))
        try log.sync()
        log.release(upTo: 4)
        #expect(try purge(0) == [], "0 keeps all")
        #expect(try purge(8) == names.prefix(2).map(\.description))
        // The third file is unlocked too. The fourth contains entry 4, so it stays, even if fewer files should be kept.
        #expect(try purge(1) == [names[2].description])
        #expect(try purge(1) == [])
        #expect(try LogReader.read(LogFixture.directory, on: disk, from: LogFixture.position(4, 1)).entries.count == 5)
    }

    @Test("each deletion is durable before the next, so a crash can't leave a gap between segments")
    func deletionsAreSyncedInOrder() throws {
        let disk = try LogFixture.disk()
        for name in ["1.wal", "2.wal", "3.wal"] { _ = try disk.open("/member/\(name)", .creatingNew) }
        var steps: [DiskOperation] = []
        disk.atCrashPoint = { steps.append($0.kind) }
        try Purge.segments(keeping: 1, in: "/member", on: disk)
        #expect(steps == [.remove, .syncDirectory, .remove, .syncDirectory])
    }

    @Test("snapshot files and received databases are counted separately, and other files are kept")
    func purgesSnapshotFilesByKind() throws {
        let disk = try LogFixture.disk()
        let names = [
            "0000000000000001-0000000000000005.snap", "0000000000000001-0000000000000009.snap",
            "0000000000000002-000000000000000b.snap", "0000000000000007.snap.db", "000000000000000c.snap.db", "db",
            "tmp123", "db.tmp.77", "0000000000000001-0000000000000002.snap.broken",
            "0000000000000002-000000000000000c.snap.tmp",
        ]
        for name in names { _ = try disk.open("/member/\(name)", .creatingNew) }
        #expect(try Purge.snapshots(keeping: 2, in: "/member", on: disk) == [names[0]])
        #expect(try Purge.receivedDatabases(upTo: 7, in: "/member", on: disk) == ["0000000000000007.snap.db"])
        #expect(try Purge.leftovers(in: "/member", on: disk) == [names[9], "db.tmp.77", "tmp123"])
        #expect(
            try disk.list("/member") == [
                "0000000000000001-0000000000000002.snap.broken", "0000000000000001-0000000000000009.snap",
                "0000000000000002-000000000000000b.snap", "000000000000000c.snap.db", "db",
            ])

        // An operator's backup isn't a received database, although its name also starts with a hex digit.
        _ = try disk.open("/member/db.backup", .creatingNew)
        #expect(try Purge.receivedDatabases(upTo: 100, in: "/member", on: disk) == ["000000000000000c.snap.db"])
    }
}
