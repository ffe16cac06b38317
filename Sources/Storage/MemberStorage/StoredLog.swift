// StoredLog.swift: reads the log of a member, and checks that it belongs with the database.
//
// Nothing here changes a file, so a start and the tools that give advice take the same steps and reach the same verdict:
//
//     1  list the snapshots that the log records, and choose the newest one whose file is intact
//     2  read the log from there. Recovery.swift decides what a hole in it means
//     3  compare it with the last entry that the database contains
//
// THE DATABASE LAGS BEHIND THE LOG after a crash, because neither waits for the other. The member applies the missing
// entries again. If the log begins at a leader's snapshot that the database does not contain yet, the crash interrupted
// the replacement of the database (`keepDatabase`), and the start completes it.
//
// COST       reading the whole log for the list of snapshots, then again from the newest snapshot on for the entries
// READ NEXT  Starting.swift

package import Backend
internal import Bytes
internal import Disk
internal import Identifiers
internal import Protobuf
package import Raft
package import RaftMessages
package import WriteAheadLog

/// What the log of a member contains.
package struct StoredLog {
    /// The identifiers of the member and its cluster.
    package let owner: Metadata
    /// The snapshot at which the log begins. Without one, the log contains every entry since the first.
    package let snapshot: Snapshot?
    /// The state from which Raft continues.
    package let memory: Raft.PersistentState
    package let end: LogEnd
    /// Why the snapshot files that are newer than `snapshot` cannot be used.
    let corrupt: [SnapshotFileError]
    /// Whether it has no snapshot, no entry and no hard state.
    let isEmpty: Bool
    /// The path of a leader's database that has arrived with `snapshot`, but has not replaced the member's own yet.
    package let receivedDatabase: String?
}

/// The snapshot from which a log is read.
struct LogStart {
    /// All snapshots that the log records.
    let recorded: [LogPosition]
    let snapshot: Snapshot?
    let corrupt: [SnapshotFileError]

    var metadata: SnapshotMetadata { snapshot?.metadata ?? SnapshotMetadata() }
    var position: LogPosition { LogPosition(metadata) }
}

extension DataDirectory {
    /// Takes all three steps without locking the log, and throws what a start without flags would throw about it.
    /// `applied` is the last entry in the database. Returns nil if there is neither a log nor data.
    package func checkLog(against applied: AppliedState) throws(StorageError) -> StoredLog? {
        guard let start = try chooseStart(for: applied) else { return nil }
        let contents = try inLog(LogReader.read(logDirectory, on: disk, from: start.position))
        let stored = try check(contents, from: start, against: applied)
        // A start asks this later, in `Member.checkFit`, because --force-new-cluster can extend the log before.
        let mismatch = applied.mismatch(withLogAfter: start.position.index, upTo: contents.last.index)
        guard let mismatch, stored.receivedDatabase == nil else { return stored }
        throw StorageError(mismatch.reason, fault: mismatch.fault, advice: mismatch.advice)
    }

    /// Step 1: chooses the snapshot from which the log is read. Returns nil if there is no log.
    func chooseStart(for applied: AppliedState, acceptsAnyDatabase: Bool = false) throws(StorageError) -> LogStart? {
        guard try onDisk(hasLog()) else {
            if !acceptsAnyDatabase { try checkIsEmpty(applied.index, because: "there is no log") }
            return nil
        }
        var corrupt: [SnapshotFileError] = []
        let recorded = try inLog(LogReader.survey(logDirectory, on: disk))
        let snapshot = try inLog(
            SnapshotFiles.newest(among: recorded, in: snapshotDirectory, on: disk) { corrupt.append($0) })
        return LogStart(recorded: recorded, snapshot: snapshot, corrupt: corrupt)
    }

    /// Step 3: throws if the log does not belong with the database.
    func check(
        _ contents: LogContents, from start: LogStart, against applied: AppliedState, acceptsAnyDatabase: Bool = false
    ) throws(StorageError) -> StoredLog {
        let owner = try owner(of: contents)
        if start.snapshot == nil { try checkHasRestoredKeys(applied, contents, start.recorded) }
        try checkIsNotOldLog(applied, contents)
        try checkHoleWasNotApplied(applied, contents)
        let isEmpty = start.snapshot == nil && contents.entries.isEmpty && contents.state == nil
        if isEmpty, !acceptsAnyDatabase { try checkIsEmpty(applied.index, because: "the log contains no entries") }
        let received = receivedDatabase(start.position.index)
        let awaitsDatabase = try onDisk(hasContent(received)) && applied.index < start.position.index
        return StoredLog(
            owner: owner, snapshot: start.snapshot, memory: Self.memory(of: contents, after: start.metadata),
            end: contents.end, corrupt: start.corrupt, isEmpty: isEmpty,
            receivedDatabase: awaitsDatabase ? received : nil)
    }

    /// Throws if the database contains data, although the state of the log is that of a first start.
    private func checkIsEmpty(_ applied: LogIndex, because problem: String) throws(StorageError) {
        guard applied != .zero else { return }
        throw StorageError(
            "\(path): the database contains everything up to entry \(applied), but \(problem).", fault: .logMissing,
            advice: "With a new log, this member could vote twice in a term. If the log is not in \(logDirectory), "
                + "start with --wal-dir. If it was there, put it back, or remove the directory and restore it from a "
                + "snapshot. To continue with this database in a new cluster, start once with --force-new-cluster.")
    }

    /// Throws if the database contains an entry that has replaced one of the log, and was then lost in a hole. (If the
    /// log is only too short for the database, `Member.checkFit` notices.)
    private func checkHoleWasNotApplied(_ applied: AppliedState, _ contents: LogContents) throws(StorageError) {
        guard contents.end.row.verdict == .repair,
            let entry = contents.entries.first(where: { $0.index == applied.index }), entry.term < applied.term
        else { return }
        throw StorageError(
            "\(contents.end.segment), byte \(contents.end.offset): the log has a hole, and the database contains entry "
                + "\(applied.index)@\(applied.term), which was written after it.",
            fault: .logCorrupt, advice: Recovery.rebuild)
    }

    /// Throws if the keys of a restored member are lost. They are only in its database: the log begins with the
    /// members, and then a snapshot. Without the file of that snapshot, the member would apply its log to an empty
    /// database.
    private func checkHasRestoredKeys(
        _ applied: AppliedState, _ contents: LogContents, _ recorded: [LogPosition]
    ) throws(StorageError) {
        guard let restored = recorded.first(where: { $0.index > .zero }), applied.index < restored.index
        else { return }
        let earlier = contents.entries.prefix { $0.index <= restored.index }
        guard earlier.allSatisfy({ $0.type == .confChange }) else { return }
        throw StorageError(
            "\(path): this member was restored from a snapshot, but its database is missing, and the log does not contain "
                + "the keys of that snapshot.",
            fault: .databaseOld,
            advice: "Put \(snapshotDirectory) back. If it is lost, remove this member and add it "
                + "again with an empty directory for the data and for the log, or restore the cluster from a snapshot.")
    }

    /// Throws if a restore has written its log to the usual place, and `--wal-dir` still names the log from before. The
    /// member would repeat the writes that the restore was meant to undo.
    private func checkIsNotOldLog(_ applied: AppliedState, _ contents: LogContents) throws(StorageError) {
        let usual = joinPath(memberDirectory, "wal")
        // Only the first members are added in term 1, so no leader has written to such a database yet.
        guard usual != logDirectory, applied.term.rawValue == 1,
            let last = contents.entries.last, last.index > applied.index,
            (try? LogReader.read(usual, on: disk))?.entries.last?.index == applied.index
        else { return }
        throw StorageError(
            "\(path) was restored with a new log in \(usual), but --wal-dir names another one, with entries up to "
                + "\(last.index).",
            fault: .logMissing,
            advice: "If that log is from before the restore, it would undo the restore: rename \(logDirectory), "
                + "and move \(usual) to its place. If it is a copy of the new log, remove \(usual).")
    }

    /// Returns the state from which Raft continues. The applied index is that of the snapshot, so Raft passes all
    /// entries after it to the member again, and the member skips those whose effects are already in the database.
    private static func memory(of contents: LogContents, after snapshot: SnapshotMetadata) -> Raft.PersistentState {
        var memory = Raft.PersistentState()
        memory.hardState = contents.state ?? HardState()
        // All entries in a snapshot are committed, whatever the last hard state says.
        memory.hardState.commit = max(memory.hardState.commit, snapshot.index)
        memory.snapshot = snapshot
        memory.entries = contents.entries
        memory.applied = snapshot.index
        memory.confState = snapshot.confState
        return memory
    }

    private func owner(of contents: LogContents) throws(StorageError) -> Metadata {
        var why = "it does not contain a member ID"
        do {
            let owner = try Metadata(decoding: contents.metadata)
            if owner.nodeID != .none { return owner }
        } catch { why = "\(error)" }
        throw StorageError(
            "\(logDirectory): the log does not say which member it belongs to: \(why).", fault: .logCorrupt,
            advice: "It is the log of another program, or it is damaged: restore this member from a snapshot, or "
                + "remove it and add it again with an empty directory.")
    }
}
