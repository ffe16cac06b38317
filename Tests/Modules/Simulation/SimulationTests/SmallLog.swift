// SmallLog.swift: a simple log in one file, for testing the simulated disk.
//
//     +--------+----------+------------ ... ------+
//     | length | checksum | text                  |   4 + 4 + n bytes, little-endian, one record after the other
//     +--------+----------+------------ ... ------+
//
// This is not our write-ahead log. Each step that protects its data can be left out. The test then has to find lost or
// corrupt records. If it does not, the simulated disk fails to simulate the fault.
//
// READ NEXT  SmallLogCrashTests.swift

import Bytes
import Disk

/// A step that can be left out, to plant a bug.
enum OmittedStep: String, CaseIterable {
    /// Without it, records are acknowledged before they are durable.
    case syncOfData
    /// Without it, the name of a new file is not durable.
    case syncOfDirectory
    /// Without it, a new file replaces the old one before its content is durable.
    case syncBeforeRename
    /// Without it, the old file is removed before the new one has its final name.
    case renameBeforeRemove
    /// Without it, corrupt records are accepted.
    case checksum
    /// Without it, the log syncs again after a failed sync, and trusts the second one.
    case stopAfterFailedSync
}

/// An append-only log that is crash-safe unless it's told to omit a step.
struct SmallLog<D: Disk> {
    private let disk: D
    private var file: D.File
    /// The file offset just past the last record.
    private var end: Int
    /// The step to omit, or nil for a correct log.
    private let without: OmittedStep?
    private(set) var records: [ByteSlice] = []
    private static var directory: String { "log" }
    /// The size of a record's length and checksum.
    private static var headerSize: Int { 8 }

    /// Opens the log, or creates an empty one.
    init(_ disk: D, without: OmittedStep? = nil) throws(DiskError) {
        self.disk = disk
        self.without = without
        let isNew = try disk.status(of: Self.directory) == nil
        if isNew { try disk.createDirectories(Self.directory) }
        let names = try disk.list(Self.directory).filter { $0.hasSuffix(".log") }
        let name = names.last ?? "0.log"
        file = try disk.open(joinPath(Self.directory, name), .creatingIfMissing)
        if names.isEmpty, without != .syncOfDirectory { try disk.syncDirectory(Self.directory) }
        end = 0
        try recover()
    }

    /// Reads records until one is incomplete.
    private mutating func recover() throws(DiskError) {
        var buffer = ByteBuffer()
        _ = try file.read(file.size(), at: 0, into: &buffer)
        let bytes = buffer.view
        while bytes.count - end >= Self.headerSize {
            let length = Int(bytes.littleEndian(at: end, as: UInt32.self))
            guard length > 0, bytes.count - end - Self.headerSize >= length else { break }
            let text = bytes[(end + Self.headerSize)..<(end + Self.headerSize + length)]
            let storedChecksum: UInt32 = bytes.littleEndian(at: end + 4)
            guard without == .checksum || CRC32C.checksum(text) == storedChecksum else { break }
            records.append(ByteSlice(copying: text))
            end += Self.headerSize + length
        }
        // A torn write may follow the last complete record. Remove it, so that it is never read as a record.
        try file.truncate(to: end)
        try file.syncData()
    }

    private static func frame(_ text: ByteSlice, into buffer: inout ByteBuffer) {
        buffer.append(littleEndian: UInt32(text.count))
        buffer.append(littleEndian: CRC32C.checksum(text.view))
        buffer.append(text)
    }

    /// Adds a record. It must be durable when this returns.
    mutating func append(_ text: ByteSlice) throws(DiskError) {
        var buffer = ByteBuffer()
        Self.frame(text, into: &buffer)
        try file.write(buffer.view, at: end)
        if without != .syncOfData {
            do {
                try file.syncData()
            } catch {
                guard without == .stopAfterFailedSync else { throw error }
                try file.syncData()
            }
        }
        end += buffer.count
        records.append(text)
    }

    /// Writes all records to a new file, and removes the old one.
    mutating func moveToNewFile() throws(DiskError) {
        var buffer = ByteBuffer()
        for record in records { Self.frame(record, into: &buffer) }
        let old = file.path

        // Adding a million gives the names equal lengths, so the newest file sorts last.
        let name = "\(records.count + 1_000_000).log"
        let temporary = try disk.open(joinPath(Self.directory, "new"), .replacing)
        try temporary.write(buffer.view, at: 0)
        if without != .syncBeforeRename { try temporary.syncData() }
        if without == .renameBeforeRemove { try disk.remove(old) }
        try disk.rename(temporary.path, to: joinPath(Self.directory, name))
        try disk.syncDirectory(Self.directory)
        file = try disk.open(joinPath(Self.directory, name), .writing)
        end = buffer.count
        if without != .renameBeforeRemove { try disk.remove(old) }
    }
}
