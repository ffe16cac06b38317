// FileDecoders.swift: decoders of files on disk.
//
// A file may contain what was written, what a crash left of it, or a bit that flipped. A fuzzer almost never produces a
// valid checksum by chance, so it would not reach the code after the check. For this reason, each format has two
// decoders: one reads the input as it is, and the other adds valid checksums first.
//
//     log-record       the bytes of one record          log-frames        a log that consists of invented records
//     log-segment      the input as a log file
//     snapshot-file    the input as a file              snapshot-content  the input after a valid checksum
//     bolt-file        the input as a file              bolt-pages        the input after valid meta pages
//
// READ NEXT  LibraryDecoders.swift: C libraries.

import BoltFile
import Bytes
import Disk
import Identifiers
import Protobuf
import RaftMessages
import RandomGenerator
import Simulator
import WriteAheadLog

extension Decoder {
    static var files: [Decoder] {
        [
            Decoder("log-record", logRecord),
            Decoder("log-segment", logSegment),
            Decoder("log-frames", logFrames),
            Decoder("snapshot-file") { snapshotFile(ByteSlice(copying: $0)) },
            Decoder("snapshot-content", snapshotContent),
            Decoder("bolt-file") { boltFile(ByteSlice(copying: $0)) },
            Decoder("bolt-pages", boltPages),
        ]
    }

    // MARK: The write-ahead log (WAL)

    /// The bytes of one log record, without its length and padding.
    private static func logRecord(_ input: ByteView) {
        guard let record = try? Record.View(decoding: input) else { return }
        precondition(record.data.count <= input.count, "the data of a record are longer than the record")
    }

    /// Reads the input as the only segment of a WAL.
    private static func logSegment(_ input: ByteView) {
        let disk = SimulatedDisk(random: RandomGenerator(seed: 1))
        do {
            try disk.createDirectory("wal", permissions: .privateDirectory)
            let name = SegmentName(sequence: 0, firstIndex: .zero).description
            try disk.open("wal/" + name, .creatingNew).write(input, at: 0)
        } catch {
            preconditionFailure("the simulated disk cannot write a file: \(error)")
        }

        // Read from each of the last few snapshot records, and then from the start.
        for snapshot in ((try? LogReader.survey("wal", on: disk)) ?? []).suffix(3) {
            _ = try? LogReader.read("wal", on: disk, from: snapshot)
        }
        guard let contents = try? LogReader.read("wal", on: disk) else { return }
        var previous = LogIndex.zero
        for entry in contents.entries {
            precondition(entry.index > previous, "the indexes of log entries do not increase")
            previous = entry.index
        }
        checkAppending(with: disk, contents)
    }

    /// If a log can be read, it can also be opened and extended with another entry, and then contains all entries.
    private static func checkAppending(with disk: SimulatedDisk, _ contents: LogContents) {
        let next = Entry(term: contents.last.term, index: contents.last.index.next, data: "one more")
        do {
            var log = try WriteAheadLog.open("wal", on: disk, segmentBytes: 1 << 18).takeLog()
            try log.prepareForAppending()
            var batch = LogBatch()
            batch.add(next)
            try log.append(batch)
            try log.sync()
            let after = try LogReader.read("wal", on: disk)
            precondition(
                after.entries == contents.entries + [next] && after.state == contents.state,
                "the log has different content after an entry was appended")
        } catch {
            preconditionFailure("a log can be read, but no entry can be appended: \(error)")
        }
    }

    /// A log with valid frames and checksums. The type, length and data of each record come from the input.
    private static func logFrames(_ input: ByteView) {
        var file = ByteBuffer()
        var checksum: UInt32 = 0
        var cursor = ByteCursor(input)

        // The input is a series of records: a byte that selects the type, a length byte, and the data.
        while let typeByte = try? cursor.readByte(), let length = try? cursor.readByte() {
            let kind = RecordType.named[Int(typeByte) % RecordType.named.count]
            guard let data = try? cursor.take(min(Int(length), cursor.remaining)) else { break }
            file.appendFrame(kind, data.isEmpty ? nil : data, continuing: &checksum)
        }
        logSegment(file.view)
    }

    // MARK: Snapshot files

    /// A snapshot that is written and read again must be the same.
    private static func snapshotFile(_ file: ByteSlice) {
        guard let snapshot = try? SnapshotFiles.decode(file, named: "fuzzed") else { return }
        let encoded = SnapshotFiles.encode(snapshot)
        precondition(
            (try? SnapshotFiles.decode(encoded, named: "again")) == snapshot,
            "a snapshot changed when it was written and read again")
    }

    /// A snapshot file with a valid checksum and the input as its content.
    private static func snapshotContent(_ input: ByteView) {
        snapshotFile(SnapshotFile(crc: CRC32C.checksum(input), data: ByteSlice(copying: input)).encoded())
    }

    // MARK: The B+tree file

    /// Reads a database file in every way, and then writes to it.
    private static func boltFile(_ file: ByteSlice) {
        if let version = try? FrozenVersion(mapping: file.view, fileLength: file.count) {
            // By default, the check gives up after about 100 problems.
            let problems = version.check()
            precondition(problems.count <= 101, "the check returned more problems than its limit")
            walk(version.root, within: file.count, depth: 0)
        }

        // If the file opens for writing, a put must either throw or be readable afterward.
        guard var writer = try? BoltFile(mapping: file.view, fileLength: file.count) else { return }
        let key: ByteSlice = "key"
        let value: ByteSlice = "value"
        do {
            let bucket = try writer.createBucket(key.view, in: .root)
            try writer.put(key.view, value.view, in: bucket)
            let stored = try writer.get(key.view, in: bucket)
            precondition(stored == value.view, "a pair is missing after it was put")
            _ = try writer.delete(key.view, in: bucket)
            _ = try writer.freeze()
        } catch {
            // Opening the file does not read all pages, so corruption in the others is found here.
        }
    }

    /// Reads all key-value pairs in order, including nested buckets. Corrupt pages can form a cycle, so the walk is
    /// bounded: it takes at most `bytes` steps, gives each nested bucket a sixteenth of that, and stops at depth 20.
    private static func walk(_ tree: Tree, within bytes: Int, depth: Int) {
        guard depth < 20 else { return }
        var cursor = tree.cursor()
        var steps = 0
        var hasEntry = (try? cursor.first()) ?? false
        while hasEntry, steps < bytes {
            if cursor.isBucket, let bucket = try? cursor.bucket() { walk(bucket, within: bytes / 16, depth: depth + 1) }
            _ = try? tree.get(cursor.key)
            steps += 1
            hasEntry = (try? cursor.next()) ?? false
        }
    }

    /// Uses the input as the pages of a file with two valid meta pages, so that the fuzzer reaches the tree. Each page
    /// gets its correct number.
    private static func boltPages(_ input: ByteView) {
        let pageSize = 1024
        let count = max(2, min(60, (input.count + pageSize - 1) / pageSize))

        // Pages 0 and 1 are the meta pages. Adapt those of a new file, making the input's first page the root.
        let fresh = BoltFile.newFile(pageSize: pageSize)
        guard var meta = try? Meta.newest(in: fresh.view, fileLength: fresh.count) else {
            preconditionFailure("a new file has no valid meta page")
        }
        meta.root = 2
        meta.freeList = Meta.noFreeList
        meta.highWater = UInt64(2 + count)
        var file = ByteBuffer()
        for page in 0...1 as ClosedRange<UInt64> {
            meta.transaction = page + 2
            file.append(meta.encoded(asPage: page))
        }

        // A page starts with its own 8-byte number. Overwrite that, and pad short pages with zeros.
        for page in 0..<count {
            let part = input[min(page * pageSize, input.count)..<min((page + 1) * pageSize, input.count)]
            file.append(littleEndian: UInt64(page + 2))
            file.append(part.dropFirst(min(8, part.count)))
            file.append(zeros: pageSize - max(8, part.count))
        }
        boltFile(file.slice())
    }
}
