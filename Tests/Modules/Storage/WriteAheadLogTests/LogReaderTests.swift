// LogReaderTests.swift: reconstructing entries and hard state from the log.

import Bytes
import Disk
import Identifiers
import Protobuf
import RaftMessages
import Simulator
import Testing
import WriteAheadLog

@Suite("Reading the WAL")
struct LogReaderTests {
    /// Creates a WAL, lets `batches` append to it, and reads it back from the snapshot at `start`.
    private func read(
        from start: LogPosition = LogPosition(), _ batches: (inout WriteAheadLog<SimulatedDisk>) throws -> Void
    ) throws -> LogContents {
        let disk = try LogFixture.disk()
        var log = try LogFixture.create(on: disk)
        try batches(&log)
        try log.sync()
        return try LogReader.read(LogFixture.directory, on: disk, from: start)
    }

    /// Lists the entries as "index@term".
    private func summary(_ contents: LogContents) -> String {
        contents.entries.map { "\($0.index)@\($0.term)" }.joined(separator: " ")
    }

    @Test("a new WAL contains only its metadata")
    func newWALIsEmpty() throws {
        let contents = try read { _ in }
        #expect(contents.metadata == LogFixture.metadata)
        #expect(contents.state == nil && contents.entries.isEmpty && contents.last == LogPosition())
        // The checksum, metadata and empty snapshot records.
        #expect(contents.end.records == 3)
    }

    @Test("an entry replaces an earlier one with the same index, and all entries after it")
    func entryOverwritesSuffix() throws {
        let contents = try read { log in
            try log.append(
                LogFixture.batch(
                    (1...5).map { LogFixture.entry($0) }, state: LogFixture.state(term: 1, vote: 1, commit: 2)))
            try log.append(
                LogFixture.batch([LogFixture.entry(3, term: 2)], state: LogFixture.state(term: 2, vote: 3, commit: 2)))
        }
        #expect(summary(contents) == "1@1 2@1 3@2")
        #expect(contents.state == LogFixture.state(term: 2, vote: 3, commit: 2))
        #expect(contents.last == LogFixture.position(3, 2))
    }

    @Test("entries up to the snapshot are omitted")
    func fromSnapshot() throws {
        let contents = try read(from: LogFixture.position(3, 1)) { log in
            try log.append(
                LogFixture.batch((1...5).map { LogFixture.entry($0) }, state: LogFixture.state(term: 1, commit: 3)))
            try log.append(LogFixture.batch(snapshot: LogFixture.snapshot(3, term: 1)))
        }
        #expect(summary(contents) == "4@1 5@1")
    }

    @Test("entries that conflict with a received snapshot are discarded")
    func conflictingEntries() throws {
        let contents = try read(from: LogFixture.position(4, 5)) { log in
            try log.append(
                LogFixture.batch(
                    (1...8).map { LogFixture.entry($0, term: 3) }, state: LogFixture.state(term: 3, commit: 2)))
            // The leader of term 5 has a different entry 4, so the entries in this log were never committed.
            try log.append(
                LogFixture.batch(state: LogFixture.state(term: 5, commit: 4), snapshot: LogFixture.snapshot(4, term: 5))
            )
        }
        #expect(summary(contents) == "")
        #expect(contents.last == LogFixture.position(4, 5))
    }

    @Test("a received snapshot that is recorded again later does not discard the entries since then")
    func recordedTwice() throws {
        let contents = try read(from: LogFixture.position(62, 3)) { log in
            try log.append(
                LogFixture.batch((1...3).map { LogFixture.entry($0) }, state: LogFixture.state(term: 1, commit: 2)))
            try log.append(
                LogFixture.batch(
                    state: LogFixture.state(term: 3, commit: 62), snapshot: LogFixture.snapshot(62, term: 3)))
            try log.append(
                LogFixture.batch([LogFixture.entry(63, term: 3)], state: LogFixture.state(term: 3, commit: 63)))
            try log.append(LogFixture.batch(snapshot: LogFixture.snapshot(62, term: 3)))
            try log.append(LogFixture.batch([LogFixture.entry(64, term: 3)]))
        }
        #expect(summary(contents) == "63@3 64@3")
    }

    @Test("the empty snapshot at index 0 discards no entries, even if another program recorded it after them")
    func lateEmptySnapshot() throws {
        let records: [(RecordType, ByteSlice)] = [
            (.metadata, LogFixture.metadata), (.entry, LogFixture.entry(1).encoded()),
            (.snapshot, SnapshotRecord().encoded()),
        ]
        var bytes = ByteBuffer()
        var checksum: UInt32 = 0
        bytes.appendFrame(.crc, nil, continuing: &checksum)
        for (type, data) in records { bytes.appendFrame(type, data.view, continuing: &checksum) }
        let disk = try LogFixture.disk()
        try disk.createDirectories(LogFixture.directory)
        try LogFixture.replace("0000000000000000-0000000000000000.wal", with: bytes.view.array, on: disk)
        #expect(try summary(LogReader.read(LogFixture.directory, on: disk)) == "1@1")
    }

    @Test("a snapshot after the end of the log replaces all its entries")
    func snapshotBeyondEnd() throws {
        let contents = try read(from: LogFixture.position(100, 5)) { log in
            try log.append(
                LogFixture.batch(
                    (1...3).map { LogFixture.entry($0, term: 3) }, state: LogFixture.state(term: 3, commit: 2)))
            try log.append(
                LogFixture.batch(
                    state: LogFixture.state(term: 5, commit: 100), snapshot: LogFixture.snapshot(100, term: 5)))
            try log.append(LogFixture.batch([LogFixture.entry(101, term: 5)]))
        }
        #expect(summary(contents) == "101@5")
    }

    @Test("`survey` only returns snapshots at or below the commit index")
    func surveySkipsUncommittedSnapshots() throws {
        let disk = try LogFixture.disk()
        var log = try LogFixture.create(on: disk)
        try log.append(
            LogFixture.batch((1...9).map { LogFixture.entry($0) }, state: LogFixture.state(term: 1, commit: 6)))
        try log.append(LogFixture.batch(snapshot: LogFixture.snapshot(4, term: 1)))
        try log.append(LogFixture.batch(snapshot: LogFixture.snapshot(6, term: 1)))
        try log.append(LogFixture.batch(snapshot: LogFixture.snapshot(8, term: 1)))
        try log.sync()
        let snapshots = try LogReader.survey(LogFixture.directory, on: disk)
        #expect(snapshots == [LogPosition(), LogFixture.position(4, 1), LogFixture.position(6, 1)])
    }

    @Test("a snapshot that a crash interrupted doesn't keep a member from restarting after it has caught up")
    func abandonedSnapshot() throws {
        let disk = try LogFixture.disk()
        var log = try LogFixture.create(on: disk, segmentBytes: 4096)
        try log.append(LogFixture.batch(snapshot: LogFixture.snapshot(3, term: 1)))

        // Each entry fills a segment.
        let data = ByteSlice([UInt8](repeating: 1, count: 5000))
        for index: UInt64 in 1...4 {
            let state = LogFixture.state(term: 1, commit: index)
            try log.append(LogFixture.batch([LogFixture.entry(index, data: data)], state: state))
            try log.sync()
        }
        let start = try #require(LogReader.survey(LogFixture.directory, on: disk).last)
        #expect(try LogReader.read(LogFixture.directory, on: disk, from: start).last.index == 4)
    }

    @Test("an entry gap, a missing or mismatched snapshot, or a commit index past the end is rejected")
    func inconsistentRecordsAreRejected() throws {
        func rejection(
            _ start: LogPosition = LogPosition(), _ body: (inout WriteAheadLog<SimulatedDisk>) throws -> Void
        )
            -> LogInconsistency?
        {
            do { _ = try read(from: start, body) } catch LogError.inconsistent(let disorder, _, _) {
                return disorder
            } catch {}
            return nil
        }
        #expect(
            rejection { try $0.append(LogFixture.batch([LogFixture.entry(2)])) } == .entryGap(expected: 1, found: 2))
        #expect(rejection(LogFixture.position(7, 1)) { _ in } == .snapshotMissing(LogFixture.position(7, 1)))
        #expect(
            rejection(LogFixture.position(7, 1)) { log in
                try log.append(
                    LogFixture.batch(
                        state: LogFixture.state(term: 2, commit: 7), snapshot: LogFixture.snapshot(7, term: 2)))
            } == .snapshotDiffers(wanted: LogFixture.position(7, 1), found: LogFixture.position(7, 2)))
        #expect(
            rejection {
                try $0.append(LogFixture.batch([LogFixture.entry(1)], state: LogFixture.state(term: 1, commit: 2)))
            }
                == .commitBeyondEnd(commit: 2, last: 1))
    }

    @Test("an empty WAL directory or a missing segment is rejected")
    func missingFiles() throws {
        let disk = try LogFixture.disk()
        try disk.createDirectory(LogFixture.directory, permissions: .privateDirectory)
        #expect(throws: LogError.self) { try LogReader.read(LogFixture.directory, on: disk) }
        try disk.removeDirectory(LogFixture.directory)

        var log = try LogFixture.create(on: disk, segmentBytes: 4096)
        for index in 1...12 {
            try log.append(
                LogFixture.batch([LogFixture.entry(UInt64(index), data: ByteSlice([UInt8](repeating: 1, count: 2000)))])
            )
            try log.sync()
        }
        let names = try SegmentName.list(in: LogFixture.directory, on: disk)
        #expect(names.count > 3)
        try disk.remove(joinPath(LogFixture.directory, names[2].description))
        let error = #expect(throws: LogError.self) { try LogReader.read(LogFixture.directory, on: disk) }
        guard case .inconsistent(.fileMissing(sequence: 2), _, _)? = error else {
            return #expect(Bool(false), "\(error!)")
        }
    }

    /// Reads a segment, and calls `interfere` once the reader has buffered the start of it.
    private func walk(_ segment: SegmentName, on disk: SimulatedDisk, interfere: () throws -> Void) throws -> LogEnd {
        try LogReader.walk([segment], in: LogFixture.directory, on: disk) { (_, record) throws(LogError) in
            guard record.type == .snapshot else { return }
            do { try interfere() } catch { Issue.record(error) }
        }
    }

    @Test("a tool that reads a running member's WAL doesn't mistake new writes for corruption")
    func appendedWhileReading() throws {
        let disk = try LogFixture.disk()
        var log = try LogFixture.create(on: disk)
        let end = try walk(log.position.segment, on: disk) {
            for index: UInt64 in 1...2 {
                try log.append(LogFixture.batch([LogFixture.entry(index)]))
                try log.sync()
            }
        }
        #expect(end.row.verdict == .end)
    }

    @Test("a segment that's truncated while it's being read causes an error, not a read beyond the buffer")
    func truncatedWhileReading() throws {
        let disk = try LogFixture.disk()
        var log = try LogFixture.create(on: disk)
        let largerThanBuffer = ByteSlice([UInt8](repeating: 1, count: 300 << 10))
        try log.append(LogFixture.batch([LogFixture.entry(1, data: largerThanBuffer)]))
        let segment = log.position.segment
        let file = try disk.open(joinPath(LogFixture.directory, segment.description), .writing)
        #expect(throws: LogError.self) { try walk(segment, on: disk) { try file.truncate(to: 4096) } }
    }

    @Test("a segment from another member's WAL is rejected")
    func foreignSegmentIsRejected() throws {
        let disk = try LogFixture.disk()
        var log = try LogFixture.create(on: disk, segmentBytes: 4096)
        try log.append(LogFixture.batch([LogFixture.entry(1, data: ByteSlice([UInt8](repeating: 1, count: 5000)))]))
        try log.sync()
        // The second file continues the checksum of the first one, but belongs to another member.
        var checksum = try LogReader.read(LogFixture.directory, on: disk).end.checksum
        let names = try SegmentName.list(in: LogFixture.directory, on: disk)
        let first = try SegmentChecksum.endChecksum(of: names[0], on: disk)
        var bytes = ByteBuffer()
        checksum = first
        bytes.appendFrame(.crc, nil, continuing: &checksum)
        let foreignMetadata: ByteSlice = "member 9 of cluster 9"
        bytes.appendFrame(.metadata, foreignMetadata.view, continuing: &checksum)
        try LogFixture.replace(names[1].description, with: bytes.view.array, on: disk)
        let error = #expect(throws: LogError.self) { try LogReader.read(LogFixture.directory, on: disk) }
        guard case .inconsistent(.metadataDiffers, _, _)? = error else { return #expect(Bool(false), "\(error!)") }
    }

    @Test(
        "only well-formed segment names are parsed",
        arguments: [
            ("0000000000000000-0000000000000000.wal", true), ("000000000000000a-ffffffffffffffff.wal", true),
            ("000000000000000A-0000000000000000.wal", false), ("0.tmp", false),
            ("0000000000000000-0000000000000000.wal.broken", false), ("0000000000000000_0000000000000000.wal", false),
            ("é00000000000000-0000000000000000.wal", false), ("", false),
        ])
    func segmentNameParsing(text: String, valid: Bool) {
        #expect((SegmentName(text) != nil) == valid)
        if valid { #expect(SegmentName(text)?.description == text) }
    }
}

/// Computes the running checksum at the end of one file.
enum SegmentChecksum {
    static func endChecksum(of name: SegmentName, on disk: SimulatedDisk) throws -> UInt32 {
        try LogReader.walk([name], in: LogFixture.directory, on: disk) { (_, _) throws(LogError) in }.checksum
    }
}
