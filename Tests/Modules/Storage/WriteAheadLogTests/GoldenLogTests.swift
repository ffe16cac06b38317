// GoldenLogTests.swift: reads WALs that etcd wrote.

import Bytes
import Disk
import Files
import Foundation
import Identifiers
import Protobuf
import RaftMessages
import Simulator
import TestSupport
import Testing
import WriteAheadLog

@Suite("WALs written by etcd")
struct GoldenLogTests {
    /// Lists the records in the format of the listing that is stored with each log.
    private func listing<Store: Disk>(_ directory: String, on disk: Store) throws -> [String] {
        var lines: [String] = []
        let segments = try LogReader.segments(in: directory, on: disk, reachingBackTo: nil)
        _ = try LogReader.walk(segments, in: directory, on: disk) { (segment, record) throws(LogError) in
            let location = "\(segment) @\(record.offset) len=\(record.recordBytes) pad=\(record.paddingBytes)"
            let sum = String(record.checksum, radix: 16)
            let head = "\(location) crc=\(String(repeating: "0", count: 8 - sum.count))\(sum) \(record.type)"
            lines.append((head + " " + describeFields(record)).trimmingCharacters(in: .whitespaces))
        }
        return lines
    }

    /// A record's fields as the listing shows them, or "?" if they can't be decoded.
    private func describeFields(_ record: LogRecord) -> String {
        switch record.type {
        case .crc, .invalid, .unrecognized: return ""
        case .metadata:
            // Exactly two varint fields: the member ID (tag 0x08) and the cluster ID (tag 0x10).
            var cursor = ByteCursor(record.data)
            guard (try? cursor.readByte()) == 0x08, let member = try? cursor.readVarint(),
                (try? cursor.readByte()) == 0x10,
                let cluster = try? cursor.readVarint(), cursor.isAtEnd
            else { return "?" }
            return "NodeID=\(String(member, radix: 16)) ClusterID=\(String(cluster, radix: 16))"
        case .snapshot:
            guard let snapshot = try? SnapshotRecord(decoding: record.data) else { return "?" }
            return "index=\(snapshot.index) term=\(snapshot.term)"
        case .state:
            guard let state = try? HardState(decoding: record.data) else { return "?" }
            return "term=\(state.term) vote=\(state.vote) commit=\(state.commit)"
        case .entry:
            guard let entry = try? Entry(decoding: record.data) else { return "?" }
            return "term=\(entry.term) index=\(entry.index)"
        }
    }

    /// The stored listings also contain the kind of each request, which this module does not decode.
    private func expected(_ file: String) throws -> [String] {
        try Golden.lines(file).map { line in
            line.split(separator: " ").filter {
                !["ConfChange", "noop", "v2Request", "InternalRaftRequest"].contains($0)
            }
            .joined(separator: " ")
        }
    }

    @Test(
        "every record is read from WALs written by etcd 3.4, 3.5 and 3.6",
        arguments: ["single", "single-3.4", "single-3.6"])
    func readsEveryRecord(directoryPath: String) throws {
        let disk = try LogFixture.disk()
        try installSegment(try Golden.bytes("\(directoryPath)/log.bytes"), length: 64_000_000, on: disk)
        let lines = try listing(LogFixture.directory, on: disk)
        let expectedLines = try expected("\(directoryPath)/wal.txt")
        #expect(lines.count == expectedLines.count)
        for (line, expectedLine) in zip(lines, expectedLines) where line != expectedLine {
            #expect(line == expectedLine)
        }

        let contents = try LogReader.read(LogFixture.directory, on: disk)
        #expect(contents.entries.count == 572 && contents.state?.commit == 572)
        // This member saved a snapshot every 121 entries.
        let snapshots = try LogReader.survey(LogFixture.directory, on: disk)
        #expect(snapshots.map(\.index) == [0, 121, 242, 363, 484])
        let tail = try LogReader.read(LogFixture.directory, on: disk, from: LogFixture.position(484, 2))
        #expect(tail.entries.count == 88 && tail.entries.first?.index == 485)
    }

    /// Not for 3.4: its snapshot records do not contain the configuration, which this log always writes.
    @Test(
        "rewriting etcd's records produces identical frames, apart from our sync marks",
        arguments: ["single", "single-3.6"])
    func rewritingProducesSameFrames(directoryPath: String) throws {
        let golden = try Golden.bytes("\(directoryPath)/log.bytes")
        let source = try LogFixture.disk()
        try installSegment(golden, length: 64_000_000, on: source)
        let target = try LogFixture.disk()
        let segments = try LogReader.segments(in: LogFixture.directory, on: source, reachingBackTo: nil)
        let metadata = try LogReader.read(LogFixture.directory, on: source).metadata
        var log = try WriteAheadLog.create(LogFixture.directory, on: target, metadata: metadata)
        var batch = LogBatch()
        var recordCount = 0
        _ = try LogReader.walk(segments, in: LogFixture.directory, on: source) { (_, record) throws(LogError) in
            recordCount += 1

            // Creating the WAL has already written the first three records: checksum, metadata and empty snapshot.
            guard recordCount > 3 else { return }
            switch record.type {
            case .entry: batch.add(try! Entry(decoding: record.data))
            case .state: batch.add(try! HardState(decoding: record.data))
            case .snapshot: batch.add(try! SnapshotRecord(decoding: record.data))
            default: Issue.record("the file has a second head")
            }
            if recordCount.isMultiple(of: 7) {
                try log.append(batch)
                batch.removeAll()
            }
        }
        try log.append(batch)
        try log.sync()
        let name = segments[0].description
        let written = try target.contents(of: joinPath(LogFixture.directory, name), limit: 1 << 30)
        #expect(written.count == 64_000_000)

        // Leave out our sync marks, which are the checksum records after the first. The rest must match etcd's bytes.
        var frames = ByteBuffer()
        _ = try LogReader.walk(segments, in: LogFixture.directory, on: target) { (_, record) throws(LogError) in
            if record.type != .crc || record.offset == 0 { frames.append(written.view[record.offset..<record.end]) }
        }
        #expect(frames.slice().prefix(golden.count) == golden)
    }

    @Test("every record is read from a WAL with two segments", .needsOtherPrograms)
    func twoSegments() throws {
        let scratch = try TemporaryDirectory()
        let archive = Golden.directory.appendingPathComponent("wal-two-segments/wal.tar.zst").path
        try runCommand(["tar", "--zstd", "-xf", archive, "-C", scratch.path]).checked()

        let disk = FileSystem()
        let directory = scratch["member/wal"]
        for line in try Golden.table("wal-two-segments/files.txt") where line[0].hasSuffix(".wal") {
            #expect(try disk.status(of: joinPath(directory, line[0]))?.size == Int(line[1]))
        }
        let lines = try listing(directory, on: disk)
        let expectedLines = try expected("wal-two-segments/wal.txt").map { line in
            line.split(separator: " ").filter { !$0.hasPrefix("datalen") }.joined(separator: " ")
        }
        #expect(lines.count == expectedLines.count && lines.count > 100)
        for (line, expectedLine) in zip(lines, expectedLines) where line != expectedLine {
            #expect(line == expectedLine)
        }
    }

    /// Ten logs, intact and corrupt, with the result of starting etcd 3.5.1 on each.
    @Test(
        "we accept, repair or reject a corrupt WAL as etcd does",
        arguments: try! Golden.table("damaged/verdicts.txt"))
    func corruptionVerdictsMatchEtcd(row: [String]) throws {
        // The columns are the name, file length, whether etcd starts, whether it repairs the file, the end of the valid
        // records, the last entry's index, the record count, and etcd's error.
        let length = try #require(Int(row[1]))
        let etcdStarts = row[2] == "true"

        // etcd silently drops garbage after the last record, whereas we treat that as a repair and keep a copy.
        let repaired = row[3] == "true" || row[0] == "garbage-after-end"
        let disk = try LogFixture.disk()
        try installSegment(try Golden.bytes("damaged/\(row[0]).bytes"), length: length, on: disk)
        var last = LogIndex.zero
        var records = 0
        var end = 0
        let segments = try LogReader.segments(in: LogFixture.directory, on: disk, reachingBackTo: nil)
        _ = try? LogReader.walk(segments, in: LogFixture.directory, on: disk) { (_, record) throws(LogError) in
            records += 1
            end = record.end
            if record.type == .entry { last = (try? Entry(decoding: record.data))?.index ?? .zero }
        }
        #expect(end == Int(row[4]))
        #expect(last.rawValue == UInt64(row[5]))
        #expect(records == Int(row[6]))

        let before = try LogFixture.bytes(of: segments[0].description, on: disk)
        do {
            let opened = try LogFixture.open(on: disk, segmentBytes: 16 << 10)
            #expect(etcdStarts, "a real etcd rejects this log")
            #expect((opened.contents.end.row.verdict == .repair) == repaired)
            #expect(opened.contents.last.index == last)
            #expect(try disk.list(LogFixture.directory).contains(segments[0].description + ".broken") == repaired)
        } catch {
            #expect(!etcdStarts, "a real etcd accepts this log: \(error)")
            let reason = row[7...].joined(separator: " ")
            guard case .corrupt(let recoveryRow, let location)? = error as? LogError else { throw error }
            #expect(recoveryRow.name == (reason.contains("crc mismatch") ? "changed-bytes" : "absurd-length"))
            #expect(location.offset == end)
            #expect(try LogFixture.bytes(of: segments[0].description, on: disk) == before)
        }
    }

    @Test(
        "a zeroed sector in etcd's WAL is corruption if a later write shows it was fsynced",
        arguments: ["single", "single-3.4", "single-3.6"])
    func lostSector(directoryPath: String) throws {
        let golden = try Golden.bytes("\(directoryPath)/log.bytes").array
        // Skip the last two sectors, where no later write proves an fsync.
        for sector in 0..<(golden.count / 512 - 2) {
            var bytes = golden
            bytes.replaceSubrange((sector * 512)..<(sector * 512 + 512), with: repeatElement(0, count: 512))
            let disk = try LogFixture.disk()
            try installSegment(ByteSlice(bytes), length: golden.count + 4096, on: disk)
            let error = #expect(throws: LogError.self, "sector \(sector)") { _ = try LogFixture.open(on: disk) }
            #expect(error?.description.contains("(hole-in-synced-part)") != false)
        }
    }

    /// Creates a WAL with one segment, padded with zeros to `length`.
    private func installSegment(_ bytes: ByteSlice, length: Int, on disk: SimulatedDisk) throws {
        try disk.createDirectory(LogFixture.directory, permissions: .privateDirectory)
        let file = try disk.open(joinPath(LogFixture.directory, "0000000000000000-0000000000000000.wal"), .creatingNew)
        try file.write(bytes.view, at: 0)
        try file.truncate(to: length)
        try file.sync()
        try disk.syncDirectory(LogFixture.directory)
        try disk.syncDirectory("/member")
    }
}
