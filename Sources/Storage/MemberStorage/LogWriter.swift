// LogWriter.swift: writing a member's WAL and snapshot files.
//
// Entries and votes must be on disk before the member acknowledges them, but an fsync is too slow to do once per
// record. So we collect all the records from a turn (one event loop iteration) and write them together. If the disk is
// still busy, several turns share the next fsync. This is called group commit.
//
//     during the turn    `LogWrites` collects records               add, saveSnapshot
//     end of the turn    if `isDue`, they go to the writer
//     writer             writes, then fsyncs                        any number of writes share one fsync
//     member             receives `logDurable` with the ticket      messages that depend on the write can now be sent
//
// A ticket is the sequence number that Raft gives a WAL write. Writes become durable in order, so reporting one ticket
// covers all the earlier ones too.
//
// A snapshot has two parts, a small file and a WAL record. The file doesn't count until the record is there, and the
// record doesn't count until a hard state has committed its index.
//
// The step numbers below refer to the table in MemberStorage.swift.
//
// READ NEXT  DatabaseFile.swift

package import Disk
package import Identifiers
package import Raft
package import RaftMessages
package import WriteAheadLog

/// Records waiting to be written to the WAL, in order.
package struct LogWrites: ~Copyable, Sendable {
    package var batch = LogBatch()
    /// The latest hard state (term, vote and commit index). It stays out of `batch` until `finish` adds it at the end.
    private var state: HardState?
    /// The latest write that Raft is waiting for.
    package private(set) var ticket: Raft.Ticket?
    /// The index of the member's own snapshot (as opposed to a leader's), if one is waiting to be written.
    private(set) var ownSnapshot: LogIndex?
    /// Whether the records must be handed to the writer at the end of this turn.
    package private(set) var isDue = false

    package init() {}

    package var isEmpty: Bool { batch.isEmpty && state == nil }
    /// Whether there are snapshot files to write.
    package var hasSnapshots: Bool { !batch.snapshots.isEmpty }

    /// Queues a write that Raft has requested.
    package mutating func add(_ write: Raft.Write) {
        // A leader's snapshot goes first, since the entries continue from it. Each hard state supersedes the previous
        // one, so we only keep the latest.
        if let snapshot = write.snapshot { add(snapshot, acceptedIn: write.hardState) }
        batch.add(write.entries)
        if let newer = write.hardState { state = newer }

        // Raft doesn't ask for an fsync if only the commit index changed (Raft/Durability.swift). Such a change waits
        // for the next record or the next `tick`.
        if write.mustSync { wait(for: write.ticket) }
    }

    /// Queues a leader's snapshot, directly followed by the hard state that makes it valid.
    private mutating func add(_ snapshot: Snapshot, acceptedIn state: HardState?) {
        batch.add(snapshot)

        // Startup ignores a snapshot beyond the WAL's commit index, so this hard state can't wait for the end of the
        // batch. Say the follower's log ends at entry 8, and it receives a snapshot at 50 and then entry 51. If a torn
        // write kept those two but lost the hard state, the WAL would jump from 8 to 51 and the member couldn't start.
        //
        // We commit the snapshot and nothing more, because a torn write may also lose the entries that follow.
        guard var state else { return }
        state.commit = snapshot.metadata.index
        batch.add(state)
    }

    /// Arranges for `ticket` to be reported once everything added so far is durable.
    package mutating func wait(for ticket: Raft.Ticket) {
        self.ticket = ticket
        isDue = true
    }

    /// Queues the member's own snapshot. The database on disk must already reflect every entry up to it, because those
    /// entries can then be deleted from the WAL.
    package mutating func saveSnapshot(_ snapshot: Snapshot) {
        batch.add(snapshot)
        ownSnapshot = snapshot.metadata.index
        isDue = true
    }

    /// Call this on every Raft tick, so that a new commit index gets written even if no entries follow.
    package mutating func tick() { if state != nil { isDue = true } }

    /// Moves everything from `later` to the end of these writes.
    package mutating func take(_ later: inout LogWrites) {
        // As an optimization, swap buffers instead of copying bytes if this batch is empty, which it usually is.
        if batch.isEmpty { swap(&batch, &later.batch) } else { batch.add(later.batch) }
        state = later.state ?? state
        ticket = later.ticket ?? ticket
        ownSnapshot = later.ownSnapshot ?? ownSnapshot
        later.removeAll()
    }

    /// Empties the buffers but keeps their memory.
    mutating func removeAll() {
        batch.removeAll()
        state = nil
        ticket = nil
        ownSnapshot = nil
        isDue = false
    }

    /// Adds the hard state as the last record.
    mutating func finish() {
        // The hard state goes last because its commit index may refer to entries in this batch. If it came first, a
        // torn write could leave a WAL that says entry 9 is committed but ends at entry 7. This way it can keep
        // the entries and lose the hard state instead, which Raft has to allow for (`impliedCommit` in Safety.swift).
        //
        // It also mustn't be held back when the batch has the member's own snapshot. Startup would ignore a snapshot
        // beyond the last commit index, and by then the segments before that snapshot may have been deleted.
        if let state { batch.add(state) }
        state = nil
    }
}

/// What one fsync has made durable.
package struct DurableWrites: Hashable, Sendable {
    /// The latest of these writes that Raft is waiting for, if any.
    package var ticket: Raft.Ticket?
    /// The last entry in the WAL.
    package var last = Raft.Position(index: .zero, term: .zero)
    /// The index of the member's own snapshot, if one was saved.
    package var ownSnapshot: LogIndex?
    package var records = 0
    package var bytes = 0
}

/// Writes one member's WAL and snapshot files.
package struct LogWriter<Store: Disk>: ~Copyable {
    private var log: WriteAheadLog<Store>
    private let directory: DataDirectory<Store>
    /// What has been written since the last fsync.
    private var written = DurableWrites()
    /// The index of the newest snapshot among those writes, whether it's the member's own or a leader's.
    private var writtenSnapshot: LogIndex?

    init(_ log: consuming WriteAheadLog<Store>, in directory: DataDirectory<Store>) {
        self.log = log
        self.directory = directory
    }

    /// The newest WAL segment and the offset where its records end.
    package var position: (segment: SegmentName, offset: Int) { log.position }

    /// Whether anything written since the last fsync has to survive a crash.
    package var needsSync: Bool { log.needsSync || written.ticket != nil }

    /// Steps 1 and 2: saves any snapshot files and appends the records. The records aren't durable until `sync`.
    /// With `atomically`, a crash keeps all of them or none.
    package mutating func write(_ writes: inout LogWrites, atomically: Bool = false) throws(StorageError) {
        // The snapshot files must be durable before we append anything, because a record can reach the disk at any
        // moment, even without an fsync. Otherwise a crash could leave a snapshot record without its file.
        try onDisk(saveFiles(of: writes))
        try append(&writes, atomically: atomically)
    }

    /// Step 1: writes and fsyncs the snapshot files.
    package func saveFiles(of writes: borrowing LogWrites) throws(DiskError) {
        for snapshot in writes.batch.snapshots {
            try SnapshotFiles.write(snapshot, in: directory.snapshotDirectory, on: directory.disk)
        }
    }

    /// Step 2: appends the records to the WAL and empties `writes`. Call `saveFiles` first.
    package mutating func append(_ writes: inout LogWrites, atomically: Bool = false) throws(StorageError) {
        writes.finish()
        if atomically {
            try inLog(log.appendAtomically(writes.batch))
        } else {
            try inLog(log.append(writes.batch))
        }

        // A crash could still lose these records, so we can't report them yet. Remember them for the next `sync`.
        written.ticket = writes.ticket ?? written.ticket
        written.ownSnapshot = writes.ownSnapshot ?? written.ownSnapshot
        written.records += writes.batch.count
        written.bytes += writes.batch.sizeBytes
        writtenSnapshot = writes.batch.lastSnapshot?.index ?? writtenSnapshot
        writes.removeAll()
    }

    /// Steps 3 and 4: fsyncs the WAL and unlocks the segments that a snapshot has made obsolete. Returns what has
    /// become durable since the last call.
    package mutating func sync() throws(StorageError) -> DurableWrites {
        let last = try inLog(log.sync())
        written.last = Raft.Position(index: last.index, term: last.term)

        // Unlocking a segment allows `purge` to delete it, so this has to follow the fsync. Otherwise a crash could
        // lose the snapshot record after the entries it replaces were already gone.
        if let writtenSnapshot { log.release(upTo: writtenSnapshot) }
        defer {
            written = DurableWrites()
            writtenSnapshot = nil
        }
        return written
    }

    /// Step 5: deletes files that a restart no longer needs, and returns their names. Keeps at least the newest `logs`
    /// WAL segments and `snapshots` snapshot files, where 0 means all of them. `applied` is the applied index of the
    /// database on disk.
    package func purge(keepingLogs logs: Int, snapshots: Int, applied: LogIndex) throws(DiskError) -> [String] {
        let disk = directory.disk
        let snapDirectory = directory.snapshotDirectory

        // The WAL comes last, so that a segment we aren't allowed to lock doesn't hold up the other files.
        return try Purge.snapshots(keeping: snapshots, in: snapDirectory, on: disk)
            + Purge.receivedDatabases(upTo: applied, in: snapDirectory, on: disk)
            + Purge.segments(keeping: logs, in: directory.logDirectory, on: disk)
    }

    /// Preallocates the next WAL segment. Call it when the writer is idle.
    package mutating func prepareNextSegment() { log.prepareNextSegment() }
}

extension LogWriter: Sendable where Store: Sendable, Store.File: Sendable {}
