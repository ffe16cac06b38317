// WriteAheadLog.swift: the log that preserves a member's state through a crash or a power failure. START HERE.
//
// Raft requires that a member never loses its log entries, its term or its vote. Each change is therefore first written
// to a log file, and the file is synced before the member sends any message that depends on the change. This is what
// databases call a write-ahead log (WAL). After a crash, the member reads the file and continues from there.
//
//     append(batch)   encode the records in memory, then one write     not durable yet
//     sync()          one sync for everything appended so far          now durable: the member may reply
//
//     file:   | records, synced           | records, appended | zeros, reserved in advance ....... |
//             0                           durable             offset                               64 MB
//
// There are two steps because an append takes microseconds, and a sync takes between a tenth of a millisecond and ten
// milliseconds. While one sync is in progress, the caller can collect more batches and cover all of them with the next
// sync. This is called group commit. The StorageThreads module does it with threads, the simulator without them.
//
// DISK ERRORS stop the log permanently. After a failed write or sync, the log cannot know which bytes were saved, and
// a second sync may report success without saving them. The member has to restart and read what is on the disk.
//
// RULES     LogInvariants.swift lists the rules of this module, which have names such as WriteAheadLog-F1.
// COST      append: one checksum, two copies of the data, one system call. Memory: the size of the batch.
// IN ETCD    server/storage/wal/wal.go: WAL.
// READ NEXT LogBatch.swift.
// SHOWN BY  WriteAheadLogTests, CrashTests (a crash at every write and sync), RealServerTests (etcd reads it).

package import Bytes
package import Disk
package import Identifiers
internal import RaftMessages

/// A log that is open for writing. It keeps its files locked until it is destroyed.
package struct WriteAheadLog<Store: Disk>: ~Copyable {
    /// The size at which a new file is started, in bytes. The same as etcd's.
    ///
    /// The size is a parameter of a log only so that tests can start a new file after a few kilobytes.
    package static var segmentBytes: Int { 64_000_000 }
    /// Writes start and end at multiples of this.
    static var pageBytes: Int { 4096 }

    private let disk: Store
    package let directory: String
    private let limitBytes: Int
    /// The identifiers of the member and its cluster, encoded. Every file repeats these bytes.
    package let metadata: ByteSlice

    /// The files that this log keeps locked, oldest first. Records are written to the last one.
    private var held: [Held]
    /// The next file, if it was prepared in advance.
    private var spare: Spare?
    /// False after preparing the next file failed, until the next `cut`.
    private var mayPrepare = true
    /// Where the records end in the last file, in bytes.
    private var offset: Int
    /// Where they ended at the last sync.
    private var syncedOffset = 0
    /// What `open` has found at the end of the newest file, until `prepareForAppending` has dealt with it.
    private var foundEnd: LogEnd?
    /// The checksum over all records up to `offset` (Frame.swift).
    private var checksum: UInt32
    /// The bytes of the last file from the start of the page that contains `offset`. New records are added here.
    private var tail = ByteBuffer()
    /// The last hard state that was appended. Each new file starts with a copy of it.
    private var state: HardState?
    /// Whether a record was appended that has to be durable before the member may act on it. A change of the commit
    /// index alone does not count: after a crash, the next leader determines it again.
    package private(set) var needsSync = false
    /// The last entry that was appended, durable or not.
    package private(set) var appended: LogPosition
    /// The last entry that is known to be durable. Entries up to here may be acknowledged.
    package private(set) var durable: LogPosition
    /// The disk error that stopped the log, if there was one.
    private var failure: String?

    fileprivate struct Held {
        let name: SegmentName
        let file: Store.File
    }

    fileprivate struct Spare {
        let path: String
        let file: Store.File
    }

    /// The newest file and where its records end, in bytes. For metrics and diagrams.
    package var position: (segment: SegmentName, offset: Int) { (held[held.count - 1].name, offset) }
}

extension WriteAheadLog: Sendable where Store: Sendable, Store.File: Sendable {}
extension WriteAheadLog.Held: Sendable where Store.File: Sendable {}
extension WriteAheadLog.Spare: Sendable where Store.File: Sendable {}

// MARK: - Creating and opening

extension WriteAheadLog {
    /// Creates a new log in `directory`, which must not exist yet; its parent must. When this returns, the log is
    /// durable. After a crash before that, `directory` either does not exist or is a complete log.
    package static func create(
        _ directory: String, on disk: Store, metadata: ByteSlice, segmentBytes limit: Int = segmentBytes
    ) throws(LogError) -> WriteAheadLog {
        do throws(DiskError) {
            // The log is created under a temporary name, so that a partly written log is never found. An earlier start
            // may have left one there.
            let temporary = directory + ".tmp"
            if try disk.status(of: temporary) == nil {
                try disk.createDirectory(temporary, permissions: .privateDirectory)
            }
            let name = SegmentName(sequence: 0, firstIndex: .zero)
            let file = try reserve(joinPath(temporary, name.description), bytes: limit, on: disk).file
            var log = WriteAheadLog(
                disk: disk, directory: directory, limitBytes: limit, metadata: metadata,
                held: [Held(name: name, file: file)], offset: 0, checksum: 0, appended: LogPosition(),
                durable: LogPosition())
            log.appendHead()
            // Without any snapshot record, a reader could not tell a new log from a damaged one.
            var first = LogBatch()
            first.add(SnapshotRecord())
            log.frame(first)
            try log.writeTail()
            try file.syncData()
            try disk.syncDirectory(temporary)
            try disk.rename(temporary, to: directory)
            try disk.syncDirectory(parentPath(of: directory))
            log.needsSync = false
            log.syncedOffset = log.offset
            return log
        } catch { throw .disk(error, doing: "creating \(directory)") }
    }

    /// Locks the files of an existing log and reads them from `start`. It changes nothing, so the caller can still
    /// refuse to start. Otherwise its next call is `prepareForAppending`.
    package static func open(
        _ directory: String, on disk: Store, from start: LogPosition = LogPosition(),
        segmentBytes limit: Int = segmentBytes
    ) throws(LogError) -> Opened {
        let names = try LogReader.segments(in: directory, on: disk, reachingBackTo: start.index)
        var held: [Held] = []
        for name in names { held.append(try hold(name, in: directory, on: disk)) }
        let contents = try LogReader.read(directory, on: disk, from: start)
        let end = contents.end
        precondition(end.segment == names[names.count - 1], "the log changed although its files are locked")
        var log = WriteAheadLog(
            disk: disk, directory: directory, limitBytes: limit, metadata: contents.metadata, held: held,
            offset: end.offset, checksum: end.checksum, state: contents.state, appended: contents.last,
            durable: contents.last)
        log.foundEnd = end
        return Opened(log: log, contents: contents)
    }

    /// An open log and the records that were read from it.
    package struct Opened: ~Copyable {
        package var log: WriteAheadLog
        package let contents: LogContents

        /// Moves the log out and drops the contents.
        package consuming func takeLog() -> WriteAheadLog { log }
    }

    private static func hold(_ name: SegmentName, in directory: String, on disk: Store) throws(LogError) -> Held {
        let path = joinPath(directory, name.description)
        let (file, locked) = try onDisk("locking \(name)") { () throws(DiskError) in
            let file = try disk.open(path, .writing)
            return (file, try file.tryLock(.openFileDescription))
        }
        guard locked else { throw .inUse(file: path) }
        return Held(name: name, file: file)
    }

    /// Repairs the end of the newest file if that is the verdict of Recovery.swift, and makes everything durable that
    /// `open` has read. Before a repair, it copies the file and calls `report`.
    package mutating func prepareForAppending(report: (LogEnd, _ copy: String) -> Void = { _, _ in }) throws(LogError) {
        guard let end = foundEnd.take() else { return }
        do throws(DiskError) {
            if end.row.verdict == .repair {
                let path = joinPath(directory, end.segment.description)
                let copy = try disk.unusedBrokenName(for: path)
                let corrupt = try disk.contents(of: path, limit: end.sizeBytes)
                try disk.replace(copy, with: corrupt.view)
                report(end, copy)
            }
            try clearEnd()
        } catch { throw stop(error, "repairing \(end.segment)") }
    }

    /// Leaves only zeros after the last record, and makes everything before that durable.
    ///
    /// A torn write may have saved later sectors than the one with the hole. A new record could end right before such a
    /// remnant, and the next reader would take the remnant for a record.
    ///
    /// If the process was killed between an append and its sync, the records that we just read may exist only in the
    /// operating system's cache. `durable` will include them, so they have to be on the disk.
    private mutating func clearEnd() throws(DiskError) {
        let newest = held[held.count - 1].file
        let pageStart = offset - offset % Self.pageBytes
        let got = try newest.read(offset - pageStart, at: pageStart, into: &tail)
        guard got == offset - pageStart else { throw DiskError(.read, newest.path, .inputOutput) }
        try newest.truncate(to: offset)
        try newest.preallocate(limitBytes)
        try newest.sync()
        syncedOffset = offset
        // The names of the files have to be durable too. `cut` and `create` rename a file and then sync its directory,
        // and the process may have been killed between the two.
        try disk.syncDirectory(directory)
        try disk.syncDirectory(parentPath(of: directory))
    }
}

extension Disk {
    /// A name for the copy of a damaged file. It never replaces an earlier copy, because that is evidence too.
    func unusedBrokenName(for path: String) throws(DiskError) -> String {
        var name = path + ".broken"
        var number = 1
        while try status(of: name) != nil {
            number += 1
            name = "\(path).\(number).broken"
        }
        return name
    }
}

// MARK: - Appending and syncing

extension WriteAheadLog {
    /// Appends a batch with one write. Nothing in it may be acknowledged before the next `sync` returns.
    package mutating func append(_ batch: borrowing LogBatch) throws(LogError) {
        try checkRunning()
        guard !batch.isEmpty else { return }
        tail.appendSyncMark(at: offset, synced: syncedOffset, checksum: checksum)
        frame(batch)
        do throws(DiskError) { try writeTail() } catch { throw stop(error, "appending to \(directory)") }
    }

    /// Makes everything appended so far durable, and starts a new file if the current one is full. Returns the last
    /// entry of the log: entries up to it may now be acknowledged.
    @discardableResult
    package mutating func sync() throws(LogError) -> LogPosition {
        try checkRunning()
        do throws(DiskError) {
            if offset >= limitBytes { try cut() } else { try held[held.count - 1].file.syncData() }
        } catch { throw stop(error, "syncing \(directory)") }
        needsSync = false
        syncedOffset = offset
        durable = appended
        return durable
    }

    /// Creates the next file in advance, so that `cut` does not have to wait for it. Call it when the disk is idle.
    /// Does nothing if the file is ready.
    ///
    /// An error is ignored here, because the current file still has space. `cut` tries again and reports the error.
    package mutating func prepareNextSegment() {
        guard failure == nil, spare == nil, mayPrepare else { return }
        do throws(DiskError) {
            spare = try Self.reserve(sparePath, bytes: limitBytes, on: disk)
        } catch {
            mayPrepare = false
            // A partly reserved file would only take disk space that is needed elsewhere.
            do throws(DiskError) { try disk.remove(sparePath) } catch {}
        }
    }

    /// Unlocks the files that are no longer needed because a snapshot covers their entries; the next purge may delete
    /// them. Keeps the file that contains `index` and all later ones.
    package mutating func release(upTo index: LogIndex) {
        guard let first = held.lastIndex(where: { $0.name.firstIndex <= index }) else { return }
        held.removeFirst(first)
    }

    private func checkRunning() throws(LogError) {
        precondition(foundEnd == nil, "the log was opened, but not prepared for appending")
        if let failure { throw .stopped(because: failure) }
    }

    private mutating func stop(_ error: DiskError, _ purpose: String) -> LogError {
        let failure = LogError.disk(error, doing: purpose)
        self.failure = failure.description
        return failure
    }

    /// Encodes the records of a batch and adds them to `tail`.
    private mutating func frame(_ batch: borrowing LogBatch) {
        let data = batch.bytes.view
        var start = 0
        for mark in batch.marks {
            tail.appendFrame(mark.type, data[start..<mark.end], continuing: &checksum)
            start = mark.end
        }
        // Entries, snapshots, terms and votes must be durable before the member replies. Losing a commit index is
        // harmless.
        if batch.lastEntry != nil || batch.lastSnapshot != nil { needsSync = true }
        if let new = batch.lastState {
            Invariants.check(from: state, to: new)
            let old = state ?? HardState()
            if new.term != old.term || new.vote != old.vote { needsSync = true }
            state = new
        }
        if let entry = batch.lastEntry { appended = entry }
        // A snapshot from the leader may be ahead of the last entry in this log. The log then continues after it.
        if let snapshot = batch.lastSnapshot, snapshot.index > appended.index { appended = snapshot }
    }

    /// Writes `tail`, padded to whole pages, and then keeps only the page that is not full yet.
    ///
    /// Every write starts and ends at a multiple of 4096 bytes. The last, partly filled page is kept in memory (`tail`)
    /// and is written again when more records have been added to it. The operating system therefore never has to read a
    /// page from disk in order to change part of it. Rewriting is safe, even if a power failure interrupts the write (a
    /// "torn" write): each sector then has its old or its new contents, and the old records are the same in both.
    ///
    ///     page 7               page 8               page 9
    ///     |rrrrrrrrrrrrrrr.....|                                   before: these 15 `r` are in `tail`
    ///     |rrrrrrrrrrrrrrr#####|####################|######.......| one write of three pages
    private mutating func writeTail() throws(DiskError) {
        let pageStart = offset - offset % Self.pageBytes
        let bytes = tail.count
        let padding = -bytes & (Self.pageBytes - 1)
        tail.append(zeros: padding)
        try held[held.count - 1].file.write(lastPages: tail.view, at: pageStart)
        tail.truncate(to: bytes)
        tail.consume(bytes - bytes % Self.pageBytes)
        tail.shrink(to: 4 << 20)
        // Check the length of the new frames, not the offset at which they end: another program may have written the
        // frames before them, and those can end at any offset.
        let end = pageStart + bytes
        precondition((end - offset).isMultiple(of: 8), "WriteAheadLog-F1: frames of \(end - offset) bytes")
        offset = end
    }

    /// Completes the current file and starts the next one.
    ///
    /// When the records of a file reach 64,000,000 bytes, the next sync starts a new file. The order of the steps
    /// matters. The right column shows which files exist if the member crashes after the step:
    ///
    ///     1 truncate the file after its last record, sync   the old file, complete
    ///     2 write the head of the new file to N.tmp, sync   the old file, and a spare file that is never read
    ///     3 rename N.tmp to its final name                  the old file, with or without the new one: both are valid
    ///     4 sync the directory                              both files: entries in the new one can now be acknowledged
    private mutating func cut() throws(DiskError) {
        let full = held[held.count - 1]
        // 1. From now on this file is complete. A reader treats missing bytes in it as damage.
        try full.file.truncate(to: offset)
        try full.file.syncData()

        // 2. Spare files are never read, so a torn write here is harmless.
        if spare == nil { spare = try Self.reserve(sparePath, bytes: limitBytes, on: disk) }
        let next = spare!
        spare = nil
        mayPrepare = true
        let name = SegmentName(sequence: full.name.sequence + 1, firstIndex: appended.index.next)
        held.append(Held(name: name, file: next.file))
        tail.removeAll()
        offset = 0
        appendHead()
        if let state {
            var head = LogBatch()
            head.add(state)
            frame(head)
        }
        try writeTail()
        try next.file.syncData()

        // 3. and 4. Until the directory is synced, a crash can undo the renaming, and the entries in the new file
        // would be lost. `sync` therefore returns only after this.
        try disk.rename(next.path, to: joinPath(directory, name.description))
        try disk.syncDirectory(directory)
    }

    /// `0.tmp` and `1.tmp` in turn, as in etcd, so that a new spare file never has the name that the last one had
    /// before it was renamed.
    private var sparePath: String { joinPath(directory, "\((held[held.count - 1].name.sequence + 1) & 1).tmp") }

    /// Creates a locked file of zeros. Appends within the reserved size cannot run out of disk space, and do not change
    /// the file size.
    ///
    /// When a write makes a file longer, the next sync has to save the new file size as well as the data, which is
    /// about twice the work for the disk. Here the file has its full length from the start. The zeros also mark the end
    /// of the log: after the last record, a reader finds a record length of zero.
    private static func reserve(_ path: String, bytes: Int, on disk: Store) throws(DiskError) -> Spare {
        precondition(bytes.isMultiple(of: pageBytes), "a log file must consist of whole pages")
        // `.replacing` empties the file: one left by an earlier run of this member may already contain records.
        let file = try disk.open(path, .replacing)
        guard try file.tryLock(.openFileDescription) else { throw DiskError(.lock, path, .other) }
        try file.preallocate(bytes)
        return Spare(path: path, file: file)
    }

    /// The records with which every file begins.
    private mutating func appendHead() {
        tail.appendFrame(.crc, nil, continuing: &checksum)
        tail.appendFrame(.metadata, metadata.view, continuing: &checksum)
    }
}
