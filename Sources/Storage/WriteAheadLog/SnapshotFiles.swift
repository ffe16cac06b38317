// SnapshotFiles.swift: snapshot files, which replace the beginning of the log.
//
// A log that only grew would take longer to read at every start. From time to time a member saves a snapshot, and the
// entries up to that point are no longer needed. In etcd, the keys are already in the B+tree file. The snapshot file
// contains the rest: the cluster's members, as the JSON of etcd's older v2 store. This module does not parse that JSON.
//
//     0000000000000002-00000000000001e4.snap          term 2, index 0x1e4
//     +---------------------------------------+
//     | 08 checksum   12 length   snapshot    |       checksum: CRC-32C of the snapshot's bytes, starting from 0
//     +---------------------------------------+       08, 12, ...: protobuf field tags in hexadecimal (snap.proto)
//                                 0a JSON   12 {0a configuration  10 index  18 term}
//
// OLD ENTRIES ARE DELETED in step 4, after three steps that are each durable before the next one starts:
//
//     1 commit the B+tree file               it now contains every key up to the index
//     2 write and sync the snapshot file     and sync its directory
//     3 append a snapshot record to the log  from now on, the snapshot counts
//     4 release old log files, then purge    they are no longer needed
//
// RULES    WriteAheadLog-S0  there is no snapshot before the first entry.
//          WriteAheadLog-S1  a snapshot is used only if the log has a record with the same term and index.
//          WriteAheadLog-S2  the file's name, its content and the log's record have the same term and index.
// COST     the whole file is read into memory once; in practice a few kilobytes.
// READ NEXT Purge.swift.
// SHOWN BY SnapshotFileTests.

package import Bytes
package import Disk
internal import Identifiers
internal import Protobuf
package import RaftMessages

package struct SnapshotFileError: Error, Hashable, Sendable, CustomStringConvertible {
    package enum Kind: Hashable, Sendable {
        /// The file has no content: writing it was interrupted.
        case empty
        /// The content has changed since it was written.
        case badChecksum(stored: UInt32, computed: UInt32)
        /// The content cannot be decoded as a snapshot.
        case notASnapshot(reason: String)
        /// The term and index in the file differ from those in its name.
        case wrongName(contains: LogPosition)
    }

    package let file: String
    package let kind: Kind

    package var description: String {
        let what =
            switch kind {
            case .empty: "the file is empty, because writing it was interrupted"
            case .badChecksum(let stored, let computed):
                "the file is damaged: the checksum of its content is \(hex(computed)), but it stores \(hex(stored))"
            case .notASnapshot(let reason): "the content is not a snapshot: \(reason)"
            case .wrongName(let position): "the file contains the snapshot at \(position), so it was renamed"
            }
        return "\(file): \(what). An older snapshot is used if there is one; otherwise remove this member and add it "
            + "again with an empty directory."
    }
}

package enum SnapshotFiles {
    /// The largest file that is read. Real snapshot files contain a few kilobytes of JSON.
    package static let limitBytes = 512 << 20

    package static func name(of position: LogPosition) -> String {
        "\(paddedHex(position.term.rawValue))-\(paddedHex(position.index.rawValue)).snap"
    }

    /// The position in a snapshot file's name; nil for other files.
    package static func position(named name: String) -> LogPosition? {
        // Segment names have the same form: two numbers of 16 hex digits.
        guard name.hasSuffix(".snap"), let parts = SegmentName(name.dropLast(5) + ".wal") else { return nil }
        return LogPosition(term: Term(rawValue: parts.sequence), index: parts.firstIndex)
    }

    /// All snapshots with a file in `directory`, newest first: by term, then by index.
    package static func list<Store: Disk>(in directory: String, on disk: Store) throws(DiskError) -> [LogPosition] {
        try disk.list(directory).compactMap { position(named: $0) }
            .sorted { ($0.term, $0.index) > ($1.term, $1.index) }
    }

    /// Writes a snapshot file. It is durable when this returns. If the file exists already, a crash does not damage it.
    /// This matters if a member saves a snapshot again that it has just received from a leader: the log before this
    /// snapshot is gone.
    ///
    /// A crash during the write can leave a temporary file. A crash before the log has the snapshot's record leaves a
    /// complete file that the log does not mention. Neither is in the list of `LogReader.survey`, so neither is ever
    /// used.
    package static func write<Store: Disk>(
        _ snapshot: Snapshot, in directory: String, on disk: Store
    ) throws(DiskError) {
        let position = LogPosition(snapshot.metadata)
        precondition(position.index > .zero, "WriteAheadLog-S0: a snapshot before the first entry")
        let bytes = encode(snapshot)
        try disk.replace(joinPath(directory, name(of: position)), with: bytes.view, permissions: .shared)
    }

    package static func encode(_ snapshot: Snapshot) -> ByteSlice {
        let content = snapshot.encoded()
        return SnapshotFile(crc: CRC32C.checksum(content.view), data: content).encoded()
    }

    /// Decodes a snapshot file and verifies its checksum. `name` is used only in errors.
    package static func decode(_ bytes: ByteSlice, named name: String) throws(SnapshotFileError) -> Snapshot {
        let file: SnapshotFile = try message(in: bytes, of: name)
        guard file.crc != 0, !file.data.isEmpty else { throw SnapshotFileError(file: name, kind: .empty) }
        let computed = CRC32C.checksum(file.data.view)
        guard computed == file.crc else {
            throw SnapshotFileError(file: name, kind: .badChecksum(stored: file.crc, computed: computed))
        }
        return try message(in: file.data, of: name)
    }

    private static func message<Message: WireMessage>(
        in bytes: ByteSlice, of name: String
    ) throws(SnapshotFileError) -> Message {
        do throws(WireError) {
            return try Message(decoding: bytes)
        } catch {
            throw SnapshotFileError(file: name, kind: .notASnapshot(reason: "\(error)"))
        }
    }

    /// Reads one snapshot file and checks that its content matches its name (WriteAheadLog-S2). Throws only if the disk
    /// fails.
    package static func read<Store: Disk>(
        _ position: LogPosition, in directory: String, on disk: Store
    ) throws(LogError) -> Result<Snapshot, SnapshotFileError> {
        let name = name(of: position)
        let bytes = try onDisk("reading \(name)") { () throws(DiskError) in
            try disk.contents(of: joinPath(directory, name), limit: limitBytes)
        }
        do throws(SnapshotFileError) {
            let snapshot = try decode(bytes, named: name)
            let found = LogPosition(snapshot.metadata)
            guard found == position else { throw SnapshotFileError(file: name, kind: .wrongName(contains: found)) }
            return .success(snapshot)
        } catch { return .failure(error) }
    }

    /// Returns the newest snapshot that is in `recorded` (WriteAheadLog-S1) and has an intact file. If it returns nil,
    /// the member has to read its log from the beginning. If a file is damaged, it passes the error to
    /// `reportCorruption` and tries the next older one, which is why several are kept. It changes no file.
    package static func newest<Store: Disk>(
        among recorded: [LogPosition], in directory: String, on disk: Store,
        reportCorruption: (SnapshotFileError) -> Void = { _ in }
    ) throws(LogError) -> Snapshot? {
        let known = Set(recorded)
        let present: [LogPosition]
        do throws(DiskError) { present = try list(in: directory, on: disk) } catch {
            // A start creates a missing directory, but a tool that only checks does not.
            if error.kind == .notFound { return nil }
            throw .disk(error, doing: "listing \(directory)")
        }
        for position in present where known.contains(position) {
            switch try read(position, in: directory, on: disk) {
            case .success(let snapshot): return snapshot
            case .failure(let error): reportCorruption(error)
            }
        }
        return nil
    }

    /// Renames a damaged file to `.broken`, so that no start reads it and an operator can still examine it.
    package static func setAside(_ name: String, in directory: String, on disk: some Disk) throws(DiskError) {
        let path = joinPath(directory, name)
        try disk.rename(path, to: disk.unusedBrokenName(for: path))
    }
}
