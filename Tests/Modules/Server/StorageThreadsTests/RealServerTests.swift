// RealServerTests.swift: etcd starts with files that we wrote, and then we read the files that it wrote.
//
// The test creates a data directory only with our own modules: a log with several files, a snapshot file and a
// database. The member ID, cluster ID and peer URL are those of a directory that is known to work with etcd, which must
// then return all keys, both those in the database and those that are only in the log.

import BoltFile
import Bytes
import Disk
import Files
import Foundation
import Identifiers
import MemberStorage
import Protobuf
import Raft
import RaftMessages
import ServerProcess
import StorageThreads
import TestSupport
import Testing
import WriteAheadLog

extension OnRealFiles {
    @Suite("Running etcd on our files", .needsOtherPrograms)
    struct RealServerTests {
        /// A put as the data of a log entry: field 4 is the request, and field 100 is the header with its ID.
        private func put(_ key: String, _ value: String, id: UInt64) -> ByteSlice {
            // Encodes a length-delimited protobuf field (wire type 2).
            func field(_ number: UInt64, _ bytes: ByteSlice) -> ByteSlice {
                var buffer = ByteBuffer()
                buffer.append(varint: number << 3 | 2)
                buffer.append(varint: UInt64(bytes.count))
                buffer.append(bytes)
                return buffer.slice()
            }
            var keyValue = ByteBuffer()
            keyValue.append(field(1, ByteSlice(utf8: key)))
            keyValue.append(field(2, ByteSlice(utf8: value)))
            var header = ByteBuffer()

            // Tag 8 is field 1 as a varint.
            header.append(varint: 8)
            header.append(varint: id)
            var request = ByteBuffer()
            request.append(field(4, keyValue.slice()))
            request.append(field(100, header.slice()))
            return request.slice()
        }

        /// The log, snapshot and database of a stored data directory (Golden/README.md), from which we create a new
        /// one.
        private struct GoldenContents {
            let contents: LogContents
            let snapshot: Snapshot
            /// An empty bucket appears as one element with an empty key.
            let keyValues: [(bucket: ByteSlice, key: ByteSlice, value: ByteSlice)]
        }

        private func readGolden(in scratch: TemporaryDirectory) throws -> GoldenContents {
            let golden = URL(fileURLWithPath: #filePath).deletingLastPathComponent().appendingPathComponent("Golden")
            let archive = golden.appendingPathComponent("minimal-datadir.tar.gz").path
            try FileManager.default.createDirectory(atPath: scratch["golden"], withIntermediateDirectories: true)
            try runCommand(["tar", "-xzf", archive, "-C", scratch["golden"]]).checked()
            let disk = FileSystem()
            let wal = scratch["golden/member/wal"]
            let snap = scratch["golden/member/snap"]
            let snapshot = try #require(
                try SnapshotFiles.newest(among: try LogReader.survey(wal, on: disk), in: snap, on: disk))
            let start = LogPosition(term: snapshot.metadata.term, index: snapshot.metadata.index)
            let database = try DatabaseFile.open(joinPath(snap, "db"), on: FileSystem(), reserving: 1 << 30).get()
            let version = try FrozenVersion(mapping: database.mapping.reserved, fileLength: database.mapping.count)

            // Copy every key-value pair out of every bucket.
            var keyValues: [(bucket: ByteSlice, key: ByteSlice, value: ByteSlice)] = []
            var buckets = version.root.cursor()
            try buckets.first()
            while buckets.isValid {
                let name = ByteSlice(copying: buckets.key)
                if let tree = try buckets.bucket() {
                    var cursor = tree.cursor()
                    try cursor.first()
                    while cursor.isValid {
                        keyValues.append((name, ByteSlice(copying: cursor.key), ByteSlice(copying: cursor.value)))
                        try cursor.next()
                    }
                    if !keyValues.contains(where: { $0.bucket == name }) { keyValues.append((name, "", "")) }
                }
                try buckets.next()
            }
            return GoldenContents(
                contents: try LogReader.read(wal, on: disk, from: start), snapshot: snapshot, keyValues: keyValues)
        }

        /// Writes a data directory with several WAL segments, and returns the position of its last entry.
        private func write(_ parts: GoldenContents, to directory: String, puts: Int) throws -> LogPosition {
            let files = DataDirectory(directory, on: FileSystem(), reserving: 1 << 30, segmentBytes: 16 << 10)
            let owner = try Metadata(decoding: parts.contents.metadata)
            var storage = try files.open(owner.nodeID, in: owner.clusterID)
            try write(parts, to: storage.database, in: files)

            let inbox = Inbox()
            let log = LogThread(try storage.beginWriting(), report: inbox.reporter)
            let start = parts.contents.start
            // The log of a member that received a snapshot begins like this, with a record of it and a hard state that
            // includes it.
            var writes = LogWrites()
            writes.saveSnapshot(parts.snapshot)
            writes.batch.add(HardState(term: start.term, vote: .none, commit: start.index))
            var last = start.index
            for entry in parts.contents.entries {
                writes.batch.add(entry)
                last = entry.index
            }

            // Add our own puts, with varying sizes and distinct request IDs. They're committed in batches of 20, so
            // `puts` must be a multiple of that.
            let term = parts.contents.last.term
            for number in 0..<puts {
                last = last.next
                let data = put(
                    "ours/\(1000 + number)", String(repeating: "v", count: number % 300), id: 0x1_0000 + UInt64(number))
                writes.batch.add(Entry(term: term, index: last, data: data))
                if number % 20 == 19 {
                    writes.batch.add(HardState(term: term, vote: .none, commit: last))
                    writes.wait(for: Raft.Ticket(rawValue: UInt64(number)))
                    log.submit(&writes)
                    _ = try inbox.stored(UInt64(number))
                }
            }
            log.stop()
            return LogPosition(term: term, index: last)
        }

        /// Writes the golden key-value pairs to the database in one commit.
        private func write(
            _ parts: GoldenContents, to database: DatabaseFile<FileSystem>, in files: DataDirectory<FileSystem>
        ) throws {
            let inbox = Inbox()
            var file = try BoltFile(mapping: database.mapping.reserved, fileLength: database.mapping.count)
            let thread = PageThread(database, in: files, report: inbox.reporter)
            var handles: [ByteSlice: BucketHandle] = [:]
            for keyValue in parts.keyValues {
                if handles[keyValue.bucket] == nil {
                    handles[keyValue.bucket] = try file.createBucket(keyValue.bucket.view, in: .root)
                }
                if !keyValue.key.isEmpty {
                    try file.put(keyValue.key.view, keyValue.value.view, in: try #require(handles[keyValue.bucket]))
                }
            }
            let batch = try #require(try file.freeze())
            thread.submit(.commit(batch))
            try inbox.durable(batch.transaction)
            file.becameDurable(batch.transaction)
            thread.stop()
        }

        @Test(
            "a real etcd returns the keys that we wrote, and we can read what it writes",
            arguments: [InstalledEtcd.reference, .old])
        func etcdServesOurDataDirectory(version: InstalledEtcd) throws {
            let scratch = try TemporaryDirectory()
            let directory = scratch["data"]
            let puts = 400
            let last = try write(try readGolden(in: scratch), to: directory, puts: puts)
            let disk = FileSystem()
            let wal = joinPath(directory, "member/wal")
            #expect(try SegmentName.list(in: wal, on: disk).count > 2, "the log is in several files")

            let server = try ServerProcess(version.server, in: scratch, name: "c1")
            // 24 keys from the database, 3 from the golden log, and those that we added.
            let count = try server.etcdctl("get", "", "--prefix", "--keys-only", "--limit", "0")
                .split(separator: "\n").filter { !$0.isEmpty }.count
            #expect(count == 27 + puts)
            for number in [0, 1, 77, puts - 1] {
                let output = try server.etcdctl("get", "ours/\(1000 + number)", "--print-value-only")
                #expect(output == String(repeating: "v", count: number % 300) + "\n")
            }
            #expect(try server.etcdctl("get", "tail1", "--keys-only").contains("tail1"))
            for number in 0..<20 { try server.etcdctl("put", "theirs/\(number)", "x") }
            server.stop()

            // Its entries must follow ours, and we must be able to read the complete log.
            let recorded = try LogReader.survey(wal, on: disk)
            let snapshot = try #require(
                try SnapshotFiles.newest(among: recorded, in: joinPath(directory, "member/snap"), on: disk))
            let start = LogPosition(term: snapshot.metadata.term, index: snapshot.metadata.index)
            let contents = try LogReader.read(wal, on: disk, from: start)
            #expect(contents.last.index.rawValue >= last.index.rawValue + 20)
            #expect(contents.entries.contains { $0.data.lossyText.contains("theirs/19") })

            try appendEntry(in: directory, contents, with: version, scratch)
            if version == .reference { try checkDatabase(directory, version) }
        }

        /// Appends another entry to the log, and starts the server again.
        private func appendEntry(
            in directory: String, _ contents: LogContents, with version: InstalledEtcd, _ scratch: TemporaryDirectory
        ) throws {
            let wal = joinPath(directory, "member/wal")
            let opened = try WriteAheadLog.open(wal, on: FileSystem(), from: contents.start)
            var log = opened.takeLog()
            try log.prepareForAppending()
            var state = try #require(contents.state)
            let next = contents.last.index.next
            var batch = LogBatch()
            batch.add(Entry(term: contents.last.term, index: next, data: put("again", "ours", id: 0x2_0000)))
            state.commit = next
            batch.add(state)
            try log.append(batch)
            try log.sync()
            close(log)
            let server = try ServerProcess(version.server, in: scratch, name: "c1")
            #expect(try server.etcdctl("get", "again", "--print-value-only") == "ours\n")
            #expect(try server.etcdctl("get", "theirs/19", "--print-value-only") == "x\n")
            server.stop()
        }

        /// Closes the log, which releases its file locks.
        private func close(_ log: consuming WriteAheadLog<FileSystem>) {}

        /// Checks the database with etcd's own etcdutl.
        private func checkDatabase(_ directory: String, _ version: InstalledEtcd) throws {
            let database = joinPath(directory, "member/snap/db")
            let status = try runCommand([version.etcdutl, "snapshot", "status", database, "-w", "json"]).checked()
            #expect(status.text.contains("\"totalKey\""))
        }
    }
}
