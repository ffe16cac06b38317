// Disks.swift: simulated disks that record writes, fail, or contain bugs.

import Bytes
import Disk
import RaftMessages
import Simulator
import WriteAheadLog

/// Counts the writes to a simulated disk, and those that are not aligned or overwrite data.
struct RecordingDisk: Disk {
    final class Journal {
        var writes = 0
        /// Writes that don't cover whole 4 KiB pages.
        var unaligned = 0
        /// Nonzero bytes that a later write changed.
        var overwritten = 0
    }

    let inner: SimulatedDisk
    let journal = Journal()
    init(_ inner: SimulatedDisk) { self.inner = inner }

    final class File: DiskFile {
        let inner: SimulatedDisk.File
        let journal: Journal
        init(_ inner: SimulatedDisk.File, _ journal: Journal) {
            self.inner = inner
            self.journal = journal
        }

        var path: String { inner.path }
        func size() throws(DiskError) -> Int { try inner.size() }
        func read(_ count: Int, at offset: Int, into buffer: inout ByteBuffer) throws(DiskError) -> Int {
            try inner.read(count, at: offset, into: &buffer)
        }
        func write(_ bytes: ByteView, at offset: Int) throws(DiskError) {
            journal.writes += 1
            if !offset.isMultiple(of: 4096) || !bytes.count.isMultiple(of: 4096) { journal.unaligned += 1 }
            var before = ByteBuffer()
            let existingCount = try inner.read(bytes.count, at: offset, into: &before)
            for index in 0..<existingCount where before.view[index] != 0 && before.view[index] != bytes[index] {
                journal.overwritten += 1
            }
            try inner.write(bytes, at: offset)
        }
        func write(gathering pieces: [ByteView], at offset: Int) throws(DiskError) {
            var pieceOffset = offset
            for piece in pieces {
                try write(piece, at: pieceOffset)
                pieceOffset += piece.count
            }
        }
        func syncData() throws(DiskError) { try inner.syncData() }
        func sync() throws(DiskError) { try inner.sync() }
        func truncate(to size: Int) throws(DiskError) { try inner.truncate(to: size) }
        func preallocate(_ size: Int) throws(DiskError) { try inner.preallocate(size) }
        func tryLock(_ kind: LockKind) throws(DiskError) -> Bool { try inner.tryLock(kind) }
        func unlock(_ kind: LockKind) throws(DiskError) { try inner.unlock(kind) }
        func map(reserving reservation: Int) throws(DiskError) -> SimulatedDisk.File.Mapping {
            try inner.map(reserving: reservation)
        }
    }

    func open(_ path: String, _ how: OpenMode) throws(DiskError) -> File { File(try inner.open(path, how), journal) }
    func createDirectory(_ path: String, permissions: FilePermissions) throws(DiskError) {
        try inner.createDirectory(path, permissions: permissions)
    }
    func list(_ path: String) throws(DiskError) -> [String] { try inner.list(path) }
    func status(of path: String) throws(DiskError) -> FileStatus? { try inner.status(of: path) }
    func rename(_ old: String, to new: String) throws(DiskError) { try inner.rename(old, to: new) }
    func remove(_ path: String) throws(DiskError) { try inner.remove(path) }
    func removeDirectory(_ path: String) throws(DiskError) { try inner.removeDirectory(path) }
    func syncDirectory(_ path: String) throws(DiskError) { try inner.syncDirectory(path) }
}

/// A disk on which one kind of call fails or has a bug. For the tests, a bug in the disk has the same effect as the
/// corresponding bug in the log.
struct FailingDisk: Disk {
    enum Call { case write, sync, truncate, rename, syncDirectory }

    final class Plan {
        /// The kind of call that fails.
        var failing: Call?
        /// The number of calls that could have failed.
        var calls = 0
        /// Syncing a directory has no effect.
        var forgetsDirectories = false
        /// Files are truncated this many bytes too early.
        var cutsWrongBy = 0
        /// Each new file starts with checksum 0 instead of the previous file's last checksum.
        var forgetsChain = false
        /// Syncing a file has no effect.
        var forgetsSyncs = false
    }

    let inner: SimulatedDisk
    let plan = Plan()
    init(_ inner: SimulatedDisk) { self.inner = inner }

    /// Counts a call, and throws EIO (errno 5) if it's the kind that should fail.
    private static func failIfPlanned(_ plan: Plan, _ call: Call, _ name: DiskError.Call, _ path: String)
        throws(DiskError)
    {
        plan.calls += 1
        if plan.failing == call { throw DiskError(name, path, .inputOutput, code: 5) }
    }

    final class File: DiskFile {
        let inner: SimulatedDisk.File
        let plan: Plan
        init(_ inner: SimulatedDisk.File, _ plan: Plan) {
            self.inner = inner
            self.plan = plan
        }

        var path: String { inner.path }
        func size() throws(DiskError) -> Int { try inner.size() }
        func read(_ count: Int, at offset: Int, into buffer: inout ByteBuffer) throws(DiskError) -> Int {
            try inner.read(count, at: offset, into: &buffer)
        }
        func write(_ bytes: ByteView, at offset: Int) throws(DiskError) {
            try FailingDisk.failIfPlanned(plan, .write, .write, path)

            // A new segment's first records are written while it still has its temporary name.
            guard plan.forgetsChain, offset == 0, path.hasSuffix(".tmp") else {
                return try inner.write(bytes, at: offset)
            }
            let planted = FailingDisk.withoutChain(bytes)
            try inner.write(planted.view, at: offset)
        }
        func write(gathering pieces: [ByteView], at offset: Int) throws(DiskError) {
            try FailingDisk.failIfPlanned(plan, .write, .write, path)
            try inner.write(gathering: pieces, at: offset)
        }
        func syncData() throws(DiskError) {
            try FailingDisk.failIfPlanned(plan, .sync, .fdatasync, path)
            if !plan.forgetsSyncs { try inner.syncData() }
        }
        func sync() throws(DiskError) {
            try FailingDisk.failIfPlanned(plan, .sync, .fsync, path)
            if !plan.forgetsSyncs { try inner.sync() }
        }
        func truncate(to size: Int) throws(DiskError) {
            try FailingDisk.failIfPlanned(plan, .truncate, .truncate, path)
            try inner.truncate(to: max(0, size - plan.cutsWrongBy))
        }
        func preallocate(_ size: Int) throws(DiskError) { try inner.preallocate(size) }
        func tryLock(_ kind: LockKind) throws(DiskError) -> Bool { try inner.tryLock(kind) }
        func unlock(_ kind: LockKind) throws(DiskError) { try inner.unlock(kind) }
        func map(reserving reservation: Int) throws(DiskError) -> SimulatedDisk.File.Mapping {
            try inner.map(reserving: reservation)
        }
    }

    /// Changes the first record of a file so that it contains checksum 0. A log that did not pass the checksum on to
    /// the next file would write this. The record is 16 bytes long in both cases.
    static func withoutChain(_ head: ByteView) -> ByteSlice {
        var bytes = ByteBuffer()
        var checksum: UInt32 = 0
        bytes.appendFrame(.crc, nil, continuing: &checksum)
        bytes.append(head.dropFirst(16))
        return bytes.slice()
    }

    func open(_ path: String, _ how: OpenMode) throws(DiskError) -> File { File(try inner.open(path, how), plan) }
    func createDirectory(_ path: String, permissions: FilePermissions) throws(DiskError) {
        try inner.createDirectory(path, permissions: permissions)
    }
    func list(_ path: String) throws(DiskError) -> [String] { try inner.list(path) }
    func status(of path: String) throws(DiskError) -> FileStatus? { try inner.status(of: path) }
    func rename(_ old: String, to new: String) throws(DiskError) {
        try Self.failIfPlanned(plan, .rename, .rename, old)
        try inner.rename(old, to: new)
    }
    func remove(_ path: String) throws(DiskError) { try inner.remove(path) }
    func removeDirectory(_ path: String) throws(DiskError) { try inner.removeDirectory(path) }
    func syncDirectory(_ path: String) throws(DiskError) {
        try Self.failIfPlanned(plan, .syncDirectory, .syncDirectory, path)
        if !plan.forgetsDirectories { try inner.syncDirectory(path) }
    }
}
