// SnapshotFiles.swift: snapshot files, which let a member discard the start of its WAL.
//
// If the WAL only ever grew, each restart would take longer than the last. So a member periodically saves a snapshot of
// its state, and no longer needs the entries up to that point (Raft paper, section 7). etcd's keys are already in the
// backend's B+tree file, so the snapshot file only holds the rest: the cluster membership, in the JSON format of etcd's
// older v2 store. This module treats the JSON as opaque bytes.
//
//     0000000000000002-00000000000001e4.snap          term 2, index 0x1e4
//     +---------------------------------------+
//     | 08 checksum   12 length   snapshot    |       checksum: CRC-32C of the snapshot's bytes, starting from 0
//     +---------------------------------------+       08, 12, ...: protobuf field tags in hexadecimal (snap.proto)
//                                 0a JSON   12 {0a configuration  10 index  18 term}
//
// We can't delete entries until the snapshot that replaces them is durable, so steps 1 to 3 each end with an fsync:
//
//     1 commit the backend                     it now contains every write up to the snapshot's index
//     2 write and fsync the snapshot file      and fsync its directory
//     3 append a snapshot record to the WAL    from now on, a restart can use the snapshot
//     4 release and purge old WAL segments     only now are any entries deleted
//
// RULES    WriteAheadLog-S0  a snapshot file covers at least one entry, so its index is never 0.
//          WriteAheadLog-S1  a snapshot is only used if the WAL has a snapshot record with the same term and index.
//          WriteAheadLog-S2  the file's name, its contents and the WAL record all agree on the term and index.
// COST     The whole file is read into memory once. In practice it's a few kilobytes.
// READ NEXT Purge.swift.
// SHOWN BY SnapshotFileTests.

package import Bytes
package import Disk
internal import Identifiers
internal import Protobuf
package import RaftMessages

/// Explains why a snapshot file's contents can't be used.
package struct SnapshotFileError: Error, Hashable, Sendable, CustomStringConvertible {
    package enum Kind: Hashable, Sendable {
        /// The file is empty because the write was interrupted.
        case empty
        /// The contents have been corrupted since they were written.
        case badChecksum(stored: UInt32, computed: UInt32)
        /// The contents don't decode as a snapshot.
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
                "the file is corrupt: the checksum of its content is \(hex(computed)), but it stores \(hex(stored))"
            case .notASnapshot(let reason): "the content is not a snapshot: \(reason)"
            case .wrongName(let position): "the file contains the snapshot at \(position), so it was renamed"
            }
        return "\(file): \(what)"
    }
}

package enum SnapshotFiles {
    /// The largest file we're willing to read. Real snapshot files hold a few kilobytes of JSON.
    package static let limitBytes = 512 << 20

    package static func name(of position: LogPosition) -> String {
        "\(paddedHex(position.term.rawValue))-\(paddedHex(position.index.rawValue)).snap"
    }

    /// Parses the term and index from a snapshot file's name. Returns nil for any other file.
    package static func position(named name: String) -> LogPosition? {
        // A WAL segment's name is also two 16-digit hex numbers, so we can reuse its parser.
        guard name.hasSuffix(".snap"), let parts = SegmentName(name.dropLast(5) + ".wal") else { return nil }
        return LogPosition(term: Term(rawValue: parts.sequence), index: parts.firstIndex)
    }

    /// Lists the snapshots that have a file in `directory`, newest first (by term, then by index).
    package static func list<Store: Disk>(in directory: String, on disk: Store) throws(DiskError) -> [LogPosition] {
        try disk.list(directory).compactMap { position(named: $0) }
            .sorted { ($0.term, $0.index) > ($1.term, $1.index) }
    }

    /// Writes a snapshot file atomically. The file is durable when this returns.
    ///
    /// A crash can leave behind a temporary file, or a complete file that has no record in the WAL yet. Both are
    /// harmless, because a restart only considers the snapshots that `LogReader.survey` finds in the WAL.
    package static func write<Store: Disk>(
        _ snapshot: Snapshot, in directory: String, on disk: Store
    ) throws(DiskError) {
        let position = LogPosition(snapshot.metadata)
        precondition(position.index > .zero, "WriteAheadLog-S0: a snapshot before the first entry")

        // Write a temporary file and rename it, so that a crash can't corrupt an existing copy. A follower may save the
        // same snapshot again right after receiving it from the leader, when it has no earlier entries to fall back on.
        let bytes = encode(snapshot)
        try disk.replace(joinPath(directory, name(of: position)), with: bytes.view, permissions: .shared)
    }

    /// Returns the contents of a snapshot file: the encoded snapshot, wrapped in a message with its checksum.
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

    /// Reads one snapshot file and checks that its contents match its name (WriteAheadLog-S2). Disk errors are thrown,
    /// but corruption is returned as a failure so the caller can try another file.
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

    /// Returns the newest snapshot that has both a WAL record (listed in `recorded`) and an intact file. If there's
    /// none, it returns nil and the member has to replay its WAL from the beginning. Corrupt files found along the way
    /// are passed to `reportCorruption`. Nothing on disk is modified.
    package static func newest<Store: Disk>(
        among recorded: [LogPosition], in directory: String, on disk: Store,
        reportCorruption: (SnapshotFileError) -> Void = { _ in }
    ) throws(LogError) -> Snapshot? {
        let known = Set(recorded)
        let present: [LogPosition]
        do throws(DiskError) { present = try list(in: directory, on: disk) } catch {
            // The server creates this directory at startup, but a read-only tool may find it missing.
            if error.kind == .notFound { return nil }
            throw .disk(error, doing: "listing \(directory)")
        }

        // Go from newest to oldest, skipping files that the WAL has no record of (WriteAheadLog-S1). The member may
        // have crashed halfway through saving such a snapshot, so we can't count on the WAL continuing from it. If a
        // file is corrupt, fall back to the next older one, which is why we keep several.
        for position in present where known.contains(position) {
            do throws(LogError) {
                switch try read(position, in: directory, on: disk) {
                case .success(let snapshot): return snapshot
                case .failure(let error): reportCorruption(error)
                }
            } catch {
                // A file that belongs to another user is as good as missing.
                guard case .disk(let cause, _) = error, cause.kind == .notPermitted else { throw error }
            }
        }
        return nil
    }

    /// Gives a corrupt file the suffix `.broken`, so that restarts ignore it but an operator can still inspect it.
    package static func setAside(_ name: String, in directory: String, on disk: some Disk) throws(DiskError) {
        let path = joinPath(directory, name)
        try disk.rename(path, to: disk.unusedBrokenName(for: path))
    }
}
