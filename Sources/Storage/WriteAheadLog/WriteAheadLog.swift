// WriteAheadLog.swift: the write-ahead log (WAL), which lets a member survive a crash or power failure. START HERE.
//
// Raft is only safe if a member remembers its log entries, term and vote (Raft paper, figure 2). One that forgot them
// could vote twice in a term, or lose an entry that the leader has counted toward a quorum. So the member appends each
// change to the WAL, and calls fsync to force it to disk before sending any message that depends on it. After a crash,
// it replays the WAL and carries on. The WAL is split into files called segments, so that old ones can be deleted.
//
//     append(batch)   encode the records, then write them all at once    not durable yet
//     sync()          one fsync for everything appended so far           durable, so the member can reply
//
//     segment:   | records, fsynced          | records, appended | preallocated zeros ............... |
//                0                           syncedOffset        offset                               64 MB
//
// The steps are separate because an append takes microseconds, while an fsync takes 0.1 to 10 milliseconds. During one
// fsync, the caller can collect more batches and cover them all with the next, which is known as group commit. The
// StorageThreads module does this with threads, and the simulator does it without them.
//
// A failed write or fsync stops the WAL for good. We can't know which bytes were saved, and a retried fsync may report
// success without saving them. The member has to restart, and then writes the doubtful records again.
//
// RULES     LogInvariants.swift lists this module's rules, which have names like WriteAheadLog-F1.
// COST      An append takes one checksum pass, two copies of the data and one system call. Memory: the batch's size.
// IN ETCD    server/storage/wal/wal.go: WAL.
// READ NEXT LogBatch.swift.
// SHOWN BY  WriteAheadLogTests, CrashTests (crashes at every write and fsync), RealServerTests (etcd reads our WAL).

package import Bytes
package import Disk
package import Identifiers
internal import RaftMessages

/// A WAL that's open for writing. Its segments stay locked until they're released or this value is destroyed.
package struct WriteAheadLog<Store: Disk>: ~Copyable {
    /// Every append starts and ends on a multiple of this size.
    static var pageBytes: Int { 4096 }

    private let disk: Store
    package let directory: String
    /// This WAL's segment size. It's a soft limit, since a segment keeps growing until the next `sync`.
    private let limitBytes: Int
    /// The encoded member ID and cluster ID, which are repeated in every segment's header.
    package let metadata: ByteSlice

    /// The segments we hold locks on, oldest first. The last is the current segment, where new records go.
    private var held: [LockedSegment]
    /// The file that will become the next segment, if it has been preallocated.
    private var spare: Spare?
    /// False if preallocating the spare failed, so we don't keep retrying. The next `cut` resets it.
    private var mayPrepare = true
    /// The byte offset just past the last record in the current segment.
    private var offset: Int
    /// The value of `offset` at the last fsync. Everything before it is durable.
    private var syncedOffset = 0
    /// What `open` found at the end of the newest segment, or nil once `prepareForAppending` has dealt with it.
    private var foundEnd: LogEnd?
    /// The running checksum of the records up to `offset` (Frame.swift).
    private var checksum: UInt32
    /// The write buffer. Between writes, it holds the current segment's last, partly filled page, up to `offset`.
    private var tail = ByteBuffer()
    /// The last hard state (term, vote and commit index) appended. It's copied to the start of each new segment.
    private var state: HardState?
    /// Whether we've appended something that must be fsynced before the member acts on it. A change to the commit index
    /// alone doesn't count.
    package private(set) var needsSync = false
    /// The last entry that was appended, durable or not.
    package private(set) var appended: LogPosition
    /// The last entry known to be durable. The member may acknowledge entries up to this one.
    package private(set) var durable: LogPosition
    /// The disk error that stopped the WAL, if any.
    private var failure: String?

    fileprivate struct LockedSegment {
        let name: SegmentName
        let file: Store.File
    }

    fileprivate struct Spare {
        let path: String
        let file: Store.File
    }

    /// The current segment and the byte offset where its records end, for metrics and diagrams.
    package var position: (segment: SegmentName, offset: Int) { (held[held.count - 1].name, offset) }
}

extension WriteAheadLog: Sendable where Store: Sendable, Store.File: Sendable {}
extension WriteAheadLog.LockedSegment: Sendable where Store.File: Sendable {}
extension WriteAheadLog.Spare: Sendable where Store.File: Sendable {}

// MARK: - Creating and opening

extension WriteAheadLog {
    /// Creates a WAL in `directory`, which must not exist yet, although its parent must. The WAL is durable when this
    /// returns. Creation is atomic: after a crash, `directory` is either missing or a complete WAL.
    package static func create(
        _ directory: String, on disk: Store, metadata: ByteSlice, segmentBytes limit: Int = SegmentSize.defaultBytes
    ) throws(LogError) -> WriteAheadLog {
        do throws(DiskError) {
            // Build the WAL in a temporary directory, so that a restart never finds a half-written one. If an earlier
            // attempt crashed and left that directory behind, reuse it.
            let temporary = directory + ".tmp"
            if try disk.status(of: temporary) == nil {
                try disk.createDirectory(temporary, permissions: .privateDirectory)
            }
            let name = SegmentName(sequence: 0, firstIndex: .zero)
            let file = try reserve(joinPath(temporary, name.description), bytes: limit, on: disk).file
            var log = WriteAheadLog(
                disk: disk, directory: directory, limitBytes: limit, metadata: metadata,
                held: [LockedSegment(name: name, file: file)], offset: 0, checksum: 0, appended: LogPosition(),
                durable: LogPosition())
            log.appendHeader()

            // Record an empty snapshot at index 0 for replay to start from. If a new WAL had no snapshot record, a
            // reader couldn't tell it from a corrupt one.
            var first = LogBatch()
            first.add(SnapshotRecord())
            log.frame(first)
            try log.writeTail()

            // Fsync the segment, and then its directory, since fsyncing a file doesn't make its name durable. Only then
            // is it safe to rename the WAL into place. Fsyncing the parent keeps a crash from undoing the rename.
            try file.syncData()
            try disk.syncDirectory(temporary)
            try disk.rename(temporary, to: directory)
            try disk.syncDirectory(parentPath(of: directory))
            log.needsSync = false
            log.syncedOffset = log.offset
            return log
        } catch { throw .disk(error, doing: "creating \(directory)") }
    }

    /// Locks an existing WAL and reads it from `start`. Nothing is modified, so the caller can still refuse to start
    /// after seeing the contents. To go ahead, it must call `prepareForAppending` next.
    package static func open(
        _ directory: String, on disk: Store, from start: LogPosition = LogPosition(),
        segmentBytes limit: Int = SegmentSize.defaultBytes
    ) throws(LogError) -> Opened {
        // Lock the segments before reading them, so that another process can't append to them or purge them while we
        // read. Segments before the one containing `start` aren't needed, and stay unlocked.
        let names = try LogReader.segments(in: directory, on: disk, reachingBackTo: start.index)
        var held: [LockedSegment] = []
        for name in names { held.append(try lockSegment(name, in: directory, on: disk)) }
        let contents = try LogReader.read(directory, on: disk, from: start)
        let end = contents.end
        precondition(end.segment == names[names.count - 1], "the log changed although its files are locked")

        // Resume from the offset and checksum of the last valid record. A torn write may follow it, and what we read
        // may not be durable yet, so `foundEnd` forbids writing until `prepareForAppending` has fixed both.
        var log = WriteAheadLog(
            disk: disk, directory: directory, limitBytes: limit, metadata: contents.metadata, held: held,
            offset: end.offset, checksum: end.checksum, state: contents.state, appended: contents.last,
            durable: contents.last)
        log.foundEnd = end
        return Opened(log: log, contents: contents)
    }

    /// An open WAL and the records that were read from it.
    package struct Opened: ~Copyable {
        package var log: WriteAheadLog
        package let contents: LogContents

        /// Returns the WAL and discards the contents.
        package consuming func takeLog() -> WriteAheadLog { log }
    }

    /// Opens and locks a segment. Throws instead of waiting if someone else holds the lock.
    private static func lockSegment(
        _ name: SegmentName, in directory: String, on disk: Store
    ) throws(LogError) -> LockedSegment {
        let path = joinPath(directory, name.description)
        let (file, locked) = try onDisk("locking \(name)") { () throws(DiskError) in
            let file = try disk.open(path, .writing)
            return (file, try file.tryLock(.openFileDescription))
        }
        guard locked else { throw .inUse(file: path) }
        return LockedSegment(name: name, file: file)
    }

    /// Finishes crash recovery by removing a torn (partly saved) write, if there is one, and making everything that
    /// `open` read durable. Before a repair, it backs up the segment and calls `report` with the backup's path.
    package mutating func prepareForAppending(report: (LogEnd, _ copy: String) -> Void = { _, _ in }) throws(LogError) {
        guard let end = foundEnd.take() else { return }
        do throws(DiskError) {
            // Recovery.swift has already decided whether the segment ends in a torn write. Corruption can occasionally
            // look just like one, so save a copy for the operator before erasing anything (WriteAheadLog-T3).
            if end.row.verdict == .repair {
                let path = joinPath(directory, end.segment.description)
                let copy = try disk.unusedBrokenName(for: path)
                let corrupt = try disk.contents(of: path, limit: end.sizeBytes)
                try disk.replace(copy, with: corrupt.view)
                report(end, copy)
            }
            try rewriteRecords(from: end.syncedOffset)
            try zeroAfterLastRecord()
        } catch { throw stop(error, "repairing \(end.segment)") }
    }

    /// Overwrites the newest segment's records from `start` on with the same bytes, so the next fsync has to save them.
    private func rewriteRecords(from start: Int) throws(DiskError) {
        // When an fsync fails, the member stops, but Linux keeps the unsaved pages readable and treats them as saved.
        // After a restart without a reboot, we'd acknowledge those records and append more, and the next reboot would
        // reveal a hole in the middle of the WAL. So we don't trust anything that no sync mark vouches for, which is
        // usually just the last write. Older segments are safe, since `cut` only moves on after a successful fsync.
        //
        // Evicting the pages from the cache instead would also reveal the hole in time. But ext4 can then fail every
        // read of them until it's mounted again, and the member couldn't start.
        let newest = held[held.count - 1].file
        var records = ByteBuffer()
        _ = try newest.read(offset - start, at: start, into: &records)

        // Linux may have dropped the unsaved pages by itself since `open` read them, so check that they're still valid.
        var scanner = try SegmentScanner(newest, continuing: 0)
        while scanner.offset < offset {
            guard case .record = try scanner.next() else { throw DiskError(.read, newest.path, .inputOutput) }
        }
        try newest.write(records.view, at: start)
    }

    /// Zeroes everything after the last valid record, and makes everything up to there durable.
    private mutating func zeroAfterLastRecord() throws(DiskError) {
        let newest = held[held.count - 1].file

        // Load the last, partly filled page, because the next append will write that whole page again.
        let pageStart = offset - offset % Self.pageBytes
        let bytesRead = try newest.read(offset - pageStart, at: pageStart, into: &tail)
        guard bytesRead == offset - pageStart else { throw DiskError(.read, newest.path, .inputOutput) }

        // Zero the rest of the segment by truncating it and extending it again. Sectors can reach the disk in any
        // order, so a torn write may have left data beyond its hole. If a new record happened to end right before that
        // data, the next reader would mistake it for a record.
        try newest.truncate(to: offset)
        try newest.preallocate(limitBytes)

        // Fsync even if there was nothing to repair. If the process was killed between an append and its fsync, the
        // records we just read may exist only in the OS page cache. They count as `durable` now, so the member could
        // acknowledge them and then lose them in a power failure.
        try newest.sync()
        syncedOffset = offset

        // The same goes for file names. `cut` and `create` both rename something and then fsync the directory it's in,
        // and the process may have been killed in between.
        try disk.syncDirectory(directory)
        try disk.syncDirectory(parentPath(of: directory))
    }
}

extension Disk {
    /// Returns an unused path for keeping a corrupt file. Earlier copies are evidence too, so we never overwrite one.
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
    /// Appends a batch in a single write. Nothing in it may be acknowledged until the next `sync` returns.
    package mutating func append(_ batch: borrowing LogBatch) throws(LogError) {
        try checkRunning()
        guard !batch.isEmpty else { return }

        // Start with a sync mark, a small record that says how much of the segment has been fsynced. If recovery later
        // finds a hole in that part, the mark proves it's corruption rather than a torn write (SyncMarks.swift).
        tail.appendSyncMark(at: offset, synced: syncedOffset, checksum: checksum)
        frame(batch)
        do throws(DiskError) { try writeTail() } catch { throw stop(error, "appending to \(directory)") }
    }

    /// Makes everything appended so far durable, and starts a new segment if the current one is full. Returns the last
    /// entry in the WAL. The member may now acknowledge entries up to that one.
    @discardableResult
    package mutating func sync() throws(LogError) -> LogPosition {
        try checkRunning()
        do throws(DiskError) {
            // `cut` fsyncs the full segment before starting the next, so the records are durable either way. We never
            // retry a failure: Linux may already treat the unsaved pages as written, and report success next time.
            if offset >= limitBytes { try cut() } else { try held[held.count - 1].file.syncData() }
        } catch { throw stop(error, "syncing \(directory)") }
        needsSync = false
        syncedOffset = offset
        durable = appended
        return durable
    }

    /// Like `append`, but a crash keeps either the whole batch or none of it. This starts a new segment, so it's slow.
    package mutating func appendAtomically(_ batch: borrowing LogBatch) throws(LogError) {
        try checkRunning()
        do throws(DiskError) { try cut(startingWith: batch) } catch { throw stop(error, "appending to \(directory)") }
    }

    /// Preallocates the next segment, unless it's already there, so that `cut` won't have to wait for it. Call it when
    /// the disk is idle.
    package mutating func prepareNextSegment() {
        guard failure == nil, spare == nil, mayPrepare else { return }
        do throws(DiskError) {
            spare = try reserveSpare()
        } catch {
            // This isn't fatal, because the current segment still has room. `cut` will try again, and report the error
            // if it persists.
            mayPrepare = false

            // A partly allocated file would only waste disk space.
            do throws(DiskError) { try disk.remove(sparePath) } catch {}
        }
    }

    /// Unlocks the segments that a durable snapshot at `index` has made obsolete, so the next purge can delete them.
    package mutating func release(upTo index: LogIndex) {
        // Keep the segment that contains `index`, where a restart will begin reading, and all later ones. If segments
        // start at entries 0, 50 and 120, a snapshot at 100 releases only the first. Dropping a segment from the array
        // closes its file, which releases the lock.
        guard let first = held.lastIndex(where: { $0.name.firstIndex <= index }) else { return }
        held.removeFirst(first)
    }

    private func checkRunning() throws(LogError) {
        precondition(foundEnd == nil, "the log was opened, but not prepared for appending")
        if let failure { throw .stopped(because: failure) }
    }

    /// Remembers a disk error so that every later `append` and `sync` fails too, and returns the error to throw.
    private mutating func stop(_ error: DiskError, _ purpose: String) -> LogError {
        let failure = LogError.disk(error, doing: purpose)
        self.failure = failure.description
        return failure
    }

    /// Frames a batch's records into `tail`, and updates `needsSync`, `state` and `appended` to match. Does no I/O.
    private mutating func frame(_ batch: borrowing LogBatch) {
        let data = batch.bytes.view
        var start = 0
        for mark in batch.marks {
            tail.appendFrame(mark.type, data[start..<mark.end], continuing: &checksum)
            start = mark.end
        }

        // Decide whether the batch needs an fsync. Other members rely on this one's entries, snapshots, term and vote,
        // so those must be durable before it replies. A new commit index can wait. It also decides which membership
        // changes are in effect, but Raft infers enough of it from the entries after a crash (Raft/Safety.swift).
        if batch.lastEntry != nil || batch.lastSnapshot != nil { needsSync = true }
        if let new = batch.lastState {
            Invariants.check(from: state, to: new)
            let old = state ?? HardState()
            if new.term != old.term || new.vote != old.vote { needsSync = true }
            state = new
        }

        // Track where the Raft log ends. The index can go down when a new leader overwrites conflicting entries.
        if let entry = batch.lastEntry { appended = entry }

        // A follower that's far behind may get a snapshot from the leader that's beyond its last entry. Its Raft log
        // then continues from the snapshot.
        if let snapshot = batch.lastSnapshot, snapshot.index > appended.index { appended = snapshot }
    }

    /// Writes `tail` to the current segment, without an fsync, and advances `offset` past the new records.
    private mutating func writeTail() throws(DiskError) {
        // Always write whole 4096-byte pages, so the OS never has to read a page from disk just to change part of it.
        // That means starting with the old records (r) in the last page, and padding the new ones (#) with zeros:
        //
        //     page 7               page 8               page 9
        //     |rrrrrrrrrrrrrrr.....|                                          already written, and still in `tail`
        //     |rrrrrrrrrrrrrrr#####|####################|######..............| one write of three pages
        //
        // The old records may have been acknowledged, but overwriting them is safe even if the power fails mid-write.
        // Each sector ends up with either its old or its new contents, and those records are identical in both.
        let pageStart = offset - offset % Self.pageBytes
        let bytes = tail.count
        let padding = -bytes & (Self.pageBytes - 1)
        tail.append(zeros: padding)
        try held[held.count - 1].file.write(lastPages: tail.view, at: pageStart)

        // Drop the padding and the full pages. What's left (the start of page 9 above) begins the next write.
        tail.truncate(to: bytes)
        tail.consume(bytes - bytes % Self.pageBytes)
        tail.shrink(to: 4 << 20)

        // Our frames must be a multiple of 8 bytes long (WriteAheadLog-F1). Check their length rather than the final
        // offset, because another program may have written the earlier frames, and those can end anywhere.
        let end = pageStart + bytes
        precondition((end - offset).isMultiple(of: 8), "WriteAheadLog-F1: frames of \(end - offset) bytes")
        offset = end
    }

    /// Finishes the current segment and starts the next, which etcd calls cutting the WAL. `sync` does this once a
    /// segment is full, normally at 64,000,000 bytes. A crash at any point leaves a valid WAL.
    private mutating func cut(startingWith batch: borrowing LogBatch = LogBatch()) throws(DiskError) {
        let full = held[held.count - 1]

        // 1. Truncate the old segment after its last record and fsync it. This has to come first, because recovery only
        //    repairs the newest segment. Once the next one exists, a torn write in this one would count as corruption
        //    and the member would refuse to start.
        try full.file.truncate(to: offset)
        try full.file.syncData()

        // 2. Set up the new segment under a temporary name. Recovery never reads temporary files, so a crash during
        //    this step just leaves the old segment as the newest, even if the write is torn.
        if spare == nil { spare = try reserveSpare() }
        let next = spare!
        spare = nil
        mayPrepare = true
        let name = SegmentName(sequence: full.name.sequence + 1, firstIndex: appended.index.next)
        held.append(LockedSegment(name: name, file: next.file))
        tail.removeAll()
        offset = 0

        // Write and fsync the header: the running checksum, the metadata and the latest hard state. Older segments will
        // be purged eventually, and without this copy they could take the only record of the term and vote with them.
        appendHeader()
        if let state {
            var header = LogBatch()
            header.add(state)
            frame(header)
        }
        frame(batch)
        try writeTail()
        try next.file.syncData()

        // 3. Rename the segment, which atomically adds it to the WAL. A crash can still undo the rename, but nobody
        //    relies on its records yet, so the WAL is valid with or without it.
        try disk.rename(next.path, to: joinPath(directory, name.description))

        // 4. Fsync the directory to make the rename durable. Otherwise the member could acknowledge entries in the new
        //    segment and then lose them all when a crash turns it back into a temporary file.
        try disk.syncDirectory(directory)
    }

    /// The path for the next spare file. As in etcd, it alternates between `0.tmp` and `1.tmp`, so a new spare never
    /// reuses the name that the previous one had before it was renamed.
    private var sparePath: String { joinPath(directory, "\((held[held.count - 1].name.sequence + 1) & 1).tmp") }

    /// Creates the spare file for the next segment.
    private func reserveSpare() throws(DiskError) -> Spare {
        do { return try Self.reserve(sparePath, bytes: limitBytes, on: disk) } catch {
            // If the server once ran as root, it may have left a spare that we can't open but can still replace.
            guard error.kind == .notPermitted, try disk.status(of: sparePath) != nil else { throw error }
            try disk.remove(sparePath)
            return try Self.reserve(sparePath, bytes: limitBytes, on: disk)
        }
    }

    /// Creates a locked file of `bytes` zeros, and reserves its disk space if the file system supports that.
    private static func reserve(_ path: String, bytes: Int, on disk: Store) throws(DiskError) -> Spare {
        precondition(bytes.isMultiple(of: pageBytes), "a log file must consist of whole pages")

        // Empty the file, in case an earlier run left one behind with records in it. Lock it first, or we could erase
        // the records of another process that was given the same WAL directory.
        let file = try disk.open(path, .creatingIfMissing)
        guard try file.tryLock(.openFileDescription) else { throw DiskError(.lock, path, .other) }
        if try file.size() > 0 { try file.truncate(to: 0) }

        // Give the file its full size up front. If every append grew the file, every fsync would have to save the new
        // size as well as the data, which is about twice the work for the disk. The zeros also mark the end of the WAL,
        // because a reader finds a length of 0 after the last record.
        try file.preallocate(bytes)
        return Spare(path: path, file: file)
    }

    /// Buffers the two records that start every segment: the running checksum, which links it to the previous segment,
    /// and the metadata.
    private mutating func appendHeader() {
        tail.appendFrame(.crc, nil, continuing: &checksum)
        tail.appendFrame(.metadata, metadata.view, continuing: &checksum)
    }
}
