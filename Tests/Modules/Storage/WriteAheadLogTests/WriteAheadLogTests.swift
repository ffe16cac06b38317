// WriteAheadLogTests.swift: appending, syncing, starting new files, releasing old ones, and disk errors.

import Bytes
import Disk
import Identifiers
import Protobuf
import RaftMessages
import RandomGenerator
import Simulator
import Testing
import WriteAheadLog

@Suite("The write-ahead log")
struct WriteAheadLogTests {
    @Test("a new WAL has the same layout as etcd's")
    func newWALMatchesEtcdLayout() throws {
        let disk = try LogFixture.disk()
        let log = try LogFixture.create(on: disk, segmentBytes: 64_000_000)
        let name = "0000000000000000-0000000000000000.wal"
        #expect(try disk.list(LogFixture.directory) == [name])
        #expect(try disk.list("/member") == ["wal"])
        #expect(try disk.status(of: joinPath(LogFixture.directory, name))?.size == 64_000_000)
        #expect(try disk.status(of: joinPath(LogFixture.directory, name))?.permissions == .private)
        #expect(try disk.status(of: LogFixture.directory)?.permissions == .privateDirectory)

        // The checksum, metadata and empty snapshot records.
        #expect(log.position.offset == 16 + 40 + 24)
        let waiting = log.needsSync
        #expect(!waiting)
    }

    @Test("creating a log removes a partly created one from an earlier start")
    func partlyCreated() throws {
        let disk = try LogFixture.disk()
        try disk.createDirectory("/member/wal.tmp", permissions: .privateDirectory)
        _ = try disk.open("/member/wal.tmp/0000000000000000-0000000000000000.wal", .creatingNew)
        _ = try LogFixture.create(on: disk)
        #expect(try disk.list("/member") == ["wal"])
    }

    @Test("two processes can't create the same WAL, where they would overwrite each other's records")
    func createdTwice() throws {
        let disk = try LogFixture.disk()
        try disk.createDirectory("/member/wal.tmp", permissions: .privateDirectory)
        let rival = try disk.open("/member/wal.tmp/0000000000000000-0000000000000000.wal", .creatingNew)
        _ = try rival.tryLock(.openFileDescription)
        try rival.preallocate(4096)
        #expect(throws: LogError.self) { _ = try LogFixture.create(on: disk) }
        #expect(try rival.size() == 4096)
        try rival.unlock(.openFileDescription)
    }

    @Test("entries, terms, votes and snapshots need a sync; a commit index does not")
    func needsSync() throws {
        let disk = try LogFixture.disk()
        var log = try LogFixture.create(on: disk)
        func append(_ batch: consuming LogBatch) throws -> Bool {
            try log.append(batch)
            defer { _ = try? log.sync() }
            return log.needsSync
        }
        #expect(try append(LogFixture.batch()) == false)
        #expect(try append(LogFixture.batch([LogFixture.entry(1)])))
        #expect(try append(LogFixture.batch(state: LogFixture.state(term: 1))))
        #expect(try append(LogFixture.batch(state: LogFixture.state(term: 1, vote: 2))))
        #expect(try append(LogFixture.batch(state: LogFixture.state(term: 1, vote: 2, commit: 1))) == false)
        #expect(try append(LogFixture.batch(snapshot: LogFixture.snapshot(1, term: 1))))
    }

    @Test("`durable` changes only at a sync, and goes back when entries are replaced")
    func durablePositionFollowsSyncs() throws {
        let disk = try LogFixture.disk()
        var log = try LogFixture.create(on: disk)
        try log.append(LogFixture.batch((1...9).map { LogFixture.entry($0) }))
        #expect(log.appended == LogFixture.position(9, 1) && log.durable == LogPosition())
        #expect(try log.sync() == LogFixture.position(9, 1))
        try log.append(LogFixture.batch([LogFixture.entry(4, term: 2)]))
        #expect(log.durable == LogFixture.position(9, 1))
        #expect(try log.sync() == LogFixture.position(4, 2))
        try log.append(LogFixture.batch(snapshot: LogFixture.snapshot(2, term: 1)))
        #expect(try log.sync() == LogFixture.position(4, 2), "the member's own snapshot doesn't shorten its log")
    }

    @Test("the log continues from a leader's snapshot even if the member's own, older one follows in the same write")
    func mergedSnapshots() throws {
        var log = try LogFixture.create(on: LogFixture.disk())
        var batch = LogFixture.batch([LogFixture.entry(1)], snapshot: LogFixture.snapshot(50, term: 2))
        batch.add(LogFixture.snapshot(1, term: 1))
        batch.add(LogFixture.batch(snapshot: LogFixture.snapshot(1, term: 1)))
        try log.append(batch)
        #expect(try log.sync() == LogFixture.position(50, 2))
    }

    @Test("a batch that has been emptied for reuse writes nothing")
    func emptiedBatch() throws {
        let disk = try LogFixture.disk()
        var log = try LogFixture.create(on: disk)
        var batch = LogBatch()
        batch.add(Snapshot())
        batch.removeAll()
        let snapshots = batch.snapshots
        #expect(snapshots.isEmpty, "every later write would save this snapshot's file again, even after a purge")
        let actions = disk.journal.count
        try log.append(batch)
        #expect(disk.journal.count == actions)
    }

    @Test("a full segment is trimmed, and the next starts with checksum, metadata and hard state records")
    func segmentRollover() throws {
        let disk = try LogFixture.disk()
        var log = try LogFixture.create(on: disk, segmentBytes: 8192)
        let data = ByteSlice([UInt8](repeating: 3, count: 3000))
        for index in 1...7 {
            try log.append(
                LogFixture.batch(
                    [LogFixture.entry(UInt64(index), data: data)],
                    state: LogFixture.state(term: 1, vote: 1, commit: UInt64(index - 1))))
            // The writer does this whenever it's idle, so a second call must not destroy the prepared segment.
            if index <= 2 { log.prepareNextSegment() }
            try log.sync()
        }
        let names = try SegmentName.list(in: LogFixture.directory, on: disk)
        #expect(
            names.map(\.description) == [
                "0000000000000000-0000000000000000.wal", "0000000000000001-0000000000000004.wal",
                "0000000000000002-0000000000000007.wal",
            ])
        for name in names.dropLast() {
            let end = try LogReader.walk([name], in: LogFixture.directory, on: disk) { (_, _) throws(LogError) in }
            #expect(end.row.name == "end-of-file" && end.offset >= 8192)
        }
        var kinds: [RecordType] = []
        _ = try LogReader.walk([names[1]], in: LogFixture.directory, on: disk) { (_, record) throws(LogError) in
            kinds.append(record.type)
        }
        #expect(kinds.prefix(5) == [.crc, .metadata, .state, .crc, .entry])
        let contents = try LogReader.read(LogFixture.directory, on: disk)
        #expect(contents.entries.count == 7 && contents.entries.allSatisfy { $0.data == data })
        // Reading from a later file does not need the earlier ones.
        try log.append(LogFixture.batch(snapshot: LogFixture.snapshot(6, term: 1)))
        try log.sync()
        log.release(upTo: 6)
        try disk.remove(joinPath(LogFixture.directory, names[0].description))
        #expect(
            try LogReader.read(LogFixture.directory, on: disk, from: LogFixture.position(6, 1)).entries.map(\.index)
                == [7])
    }

    @Test("every write covers whole pages and changes only bytes that were zero")
    func wholePages() throws {
        let disk = RecordingDisk(try LogFixture.disk())
        var log = try WriteAheadLog.create(
            LogFixture.directory, on: disk, metadata: LogFixture.metadata, segmentBytes: 16 << 10)
        var random = RandomGenerator(seed: 11)
        var index: UInt64 = 0
        for _ in 0..<120 {
            let entries = (0..<random.roll(1...4)).map { _ -> Entry in
                index += 1
                return LogFixture.entry(
                    index,
                    data: ByteSlice([UInt8](repeating: UInt8(random.roll(1...255)), count: random.roll(0...3000))))
            }
            let before = disk.journal.writes
            try log.append(LogFixture.batch(entries))
            #expect(disk.journal.writes == before + 1, "one append, one write")
            if random.happens(perMille: 333) { try log.sync() }
        }
        #expect(disk.journal.writes > 120 && disk.journal.unaligned == 0)
        #expect(disk.journal.overwritten == 0, "bytes that were written changed")
    }

    @Test("a WAL that's already open can't be opened again")
    func openWALIsLocked() throws {
        let disk = try LogFixture.disk()
        do {
            let log = try LogFixture.create(on: disk)
            let error = #expect(throws: LogError.self) { _ = try LogFixture.open(on: disk) }
            guard case .inUse? = error else { return #expect(Bool(false), "\(error!)") }
            #expect("\(error!)".contains("another process"))
            _ = log.position
        }
        _ = try LogFixture.open(on: disk)
    }

    @Test("bytes after the last record are cleared when the log is opened")
    func openingZeroesTail() throws {
        let disk = try LogFixture.disk()
        let name = "0000000000000000-0000000000000000.wal"
        do {
            var log = try LogFixture.create(on: disk)
            try log.append(LogFixture.batch((1...3).map { LogFixture.entry($0) }))
            try log.sync()
            // Simulates a later sector of a write whose first sector was lost.
            let file = try disk.open(joinPath(LogFixture.directory, name), .writing)
            try file.write([UInt8](repeating: 0xEE, count: 300), at: 2048)
        }
        let opened = try LogFixture.open(on: disk)
        let end = opened.contents.end.offset
        let bytes = try LogFixture.bytes(of: name, on: disk)
        #expect(bytes.count == 16 << 10 && bytes[end...].allSatisfy { $0 == 0 })
    }

    @Test("a segment that's truncated during startup stops the WAL, instead of counting lost entries as durable")
    func truncatedAfterReading() throws {
        let disk = try LogFixture.disk()
        do {
            var log = try LogFixture.create(on: disk)
            try log.append(LogFixture.batch([LogFixture.entry(1)]))
            try log.sync()
        }
        var log = try WriteAheadLog.open(LogFixture.directory, on: disk, segmentBytes: 16 << 10).takeLog()
        let end = log.position
        try disk.open(joinPath(LogFixture.directory, end.segment.description), .writing).truncate(to: end.offset - 16)
        #expect(throws: LogError.self) { try log.prepareForAppending() }
    }

    @Test("after a disk error, nothing more is written")
    func diskErrorStopsWrites() throws {
        for call in [FailingDisk.Call.write, .sync, .truncate, .rename, .syncDirectory] {
            let inner = try LogFixture.disk()
            let disk = FailingDisk(inner)
            var log = try WriteAheadLog.create(
                LogFixture.directory, on: disk, metadata: LogFixture.metadata, segmentBytes: 4096)
            disk.plan.failing = call
            let data = ByteSlice([UInt8](repeating: 3, count: 5000))
            #expect(throws: LogError.self) {
                try log.append(LogFixture.batch([LogFixture.entry(1, data: data)]))
                try log.sync()
            }
            #expect(log.durable == LogPosition())
            disk.plan.failing = nil
            let writes = disk.plan.calls
            for attempt in 0..<3 {
                let error = #expect(throws: LogError.self) {
                    if attempt == 0 { try log.sync() } else { try log.append(LogFixture.batch([LogFixture.entry(2)])) }
                }
                guard case .stopped? = error else { return #expect(Bool(false), "\(call): \(error!)") }
            }
            #expect(disk.plan.calls == writes, "\(call): the disk was touched again")
            let actions = inner.journal.count
            log.prepareNextSegment()
            #expect(inner.journal.count == actions, "\(call): a segment was preallocated on the failed disk")
        }
    }

    /// Another program may write records without padding, so that the file does not end at a multiple of 8.
    @Test("a log with unaligned records can be read and continued")
    func unalignedRecordsAreAccepted() throws {
        let disk = try LogFixture.disk()
        do { _ = try LogFixture.create(on: disk).position }
        let name = "0000000000000000-0000000000000000.wal"
        let checksum = try LogReader.read(LogFixture.directory, on: disk).end.checksum
        let data = LogFixture.entry(1).encoded()
        let sum = CRC32C.checksum(data.view, continuing: checksum)

        // Encode a record by hand: its type (tag 0x08, 2 for an entry), checksum (tag 0x10) and data (tag 0x1A).
        var record = ByteBuffer()
        record.append([0x08, 0x02, 0x10])
        record.append(varint: UInt64(sum))
        record.append(0x1A)
        record.append(varint: UInt64(data.count))
        record.append(data)

        // Put it after the 80 bytes that a new WAL starts with, in a frame without padding.
        var bytes = Array(try LogFixture.bytes(of: name, on: disk).prefix(80))
        var frame = ByteBuffer()
        frame.append(littleEndian: UInt64(record.count))
        bytes += frame.view.array + record.view.array
        #expect(!bytes.count.isMultiple(of: 8))
        try LogFixture.replace(name, with: bytes, on: disk)
        var log = try LogFixture.open(on: disk).takeLog()
        try log.append(LogFixture.batch([LogFixture.entry(2)]))
        try log.sync()
        #expect(
            try LogReader.read(LogFixture.directory, on: disk).entries == [LogFixture.entry(1), LogFixture.entry(2)])
    }

    @Test("failing to preallocate the next segment is only an error once that segment is needed")
    func noSpace() throws {
        let disk = try LogFixture.disk()
        var log = try LogFixture.create(on: disk, segmentBytes: 8192)
        disk.fail(DiskFault(.preallocate, kind: .noSpace))
        log.prepareNextSegment()
        #expect(try disk.list(LogFixture.directory) == ["0000000000000000-0000000000000000.wal"])
        try log.append(LogFixture.batch([LogFixture.entry(1)]))
        try log.sync()
        // The log does not try again until it needs the file. By then, there is space.
        log.prepareNextSegment()
        #expect(try disk.list(LogFixture.directory).count == 1)
        try log.append(LogFixture.batch([LogFixture.entry(2, data: ByteSlice([UInt8](repeating: 1, count: 9000)))]))
        try log.sync()
        #expect(try disk.list(LogFixture.directory).count == 2)
        // If there is no space when the file is needed, the log reports the error and stops.
        try log.append(LogFixture.batch([LogFixture.entry(3, data: ByteSlice([UInt8](repeating: 1, count: 9000)))]))
        disk.fail(DiskFault(.preallocate, kind: .noSpace))
        let error = #expect(throws: LogError.self) { try log.sync() }
        #expect("\(error!)".contains("no space is left"))
    }

    @Test("a spare segment that belongs to another user is replaced, but nothing else that fails to open is")
    func foreignSpare() throws {
        func prepare(spareExists: Bool, failingWith kind: DiskError.Kind) throws -> [DiskOperation] {
            let disk = try LogFixture.disk()
            var log = try LogFixture.create(on: disk, segmentBytes: 8192)
            if spareExists { _ = try disk.open(joinPath(LogFixture.directory, "1.tmp"), .creatingNew) }
            disk.fail(DiskFault(.open, of: "1.tmp", kind: kind))
            let before = disk.journal.count
            log.prepareNextSegment()
            return disk.journal.dropFirst(before).map(\.operation)
        }
        #expect(try prepare(spareExists: true, failingWith: .notPermitted).contains(.preallocate))
        #expect(try !prepare(spareExists: true, failingWith: .inputOutput).contains(.preallocate))
        #expect(try !prepare(spareExists: false, failingWith: .notPermitted).contains(.preallocate))
    }

    @Test("an invalid change of term, vote or commit index stops the process")
    func invalidHardStateChangeTraps() async {
        await #expect(processExitsWith: .failure) {
            Invariants.check(from: LogFixture.state(term: 5), to: LogFixture.state(term: 4))
        }
        await #expect(processExitsWith: .failure) {
            Invariants.check(from: LogFixture.state(term: 5, vote: 1), to: LogFixture.state(term: 5, vote: 2))
        }
        await #expect(processExitsWith: .failure) {
            Invariants.check(from: LogFixture.state(term: 5, commit: 7), to: LogFixture.state(term: 6, commit: 6))
        }
        Invariants.check(from: LogFixture.state(term: 5, vote: 1), to: LogFixture.state(term: 6, vote: 2))
    }
}
