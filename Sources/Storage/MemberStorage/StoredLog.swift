// StoredLog.swift: reading a member's WAL and checking that it belongs with the database.
//
// After a crash, the database is usually behind the WAL, because it's only committed periodically. That's fine, since
// the member replays the missing entries. But files also get lost, corrupted or mixed up during a restore, and a member
// that started from those could forget its vote or serve the wrong data. We tell the cases apart in three steps:
//
//     1  List the snapshots recorded in the WAL, and choose the newest one whose file is intact. If the WAL can't be
//        replayed from there, use the newest one without its file.
//     2  Read the WAL from there. If it has a hole (missing bytes), Recovery.swift decides whether that's a torn write.
//     3  Compare the result with the database's applied index, the last entry whose effects it contains.
//
// Nothing here changes a file, so diagnostic tools can run the same steps as startup and reach the same verdict.
//
// COST       One pass over the whole WAL to list the snapshots, and another from the chosen one to read the entries.
// READ NEXT  Starting.swift

package import Backend
internal import Bytes
internal import Disk
internal import Identifiers
internal import Protobuf
package import Raft
package import RaftMessages
package import WriteAheadLog

/// The contents of a member's WAL.
package struct StoredLog {
    /// The member and cluster IDs.
    package let owner: Metadata
    /// The snapshot that the Raft log starts from, or nil if it goes back to the first entry. Its `data` is empty if it
    /// has no usable file.
    package let snapshot: Snapshot?
    /// The index of a later snapshot whose file is missing or corrupt, but which the WAL and the database can replace.
    let lostSnapshot: LogIndex?
    /// The state that Raft restarts from.
    package let persistentState: Raft.PersistentState
    /// Whether a crash lost the record of the member's latest term, so `persistentState` has a later one than the WAL.
    let hasLostTerm: Bool
    /// Where the valid records end, and why.
    package let end: LogEnd
    /// The errors from snapshot files that are newer than `snapshot` but unusable.
    let corrupt: [SnapshotFileError]
    /// Whether the member stopped before it had finished its first write, and so has never voted or acknowledged an
    /// entry.
    package let isFirstStart: Bool
    /// The path of a leader's database that arrived with `snapshot` but hasn't replaced the member's own yet.
    package let receivedDatabase: String?
}

/// The snapshot to start reading the WAL from.
struct LogStart {
    /// The snapshots recorded in the WAL, up to its last commit index.
    let recorded: [LogPosition]
    /// The one we chose, or nil to read from the beginning.
    let snapshot: Snapshot?
    let corrupt: [SnapshotFileError]

    var metadata: SnapshotMetadata { snapshot?.metadata ?? SnapshotMetadata() }
    var position: LogPosition { LogPosition(metadata) }
    /// The later snapshots, which we passed over because their files are missing or corrupt.
    fileprivate var skipped: [LogPosition] { recorded.filter { $0.index > position.index } }

    /// Whether replaying the WAL from here brought back entries that a later snapshot had discarded.
    ///
    /// Say a follower had uncommitted entries 150 to 200 from term 3 when it received the leader's snapshot 180@5. If
    /// that snapshot's file is lost, the WAL still replays from an older one without a gap. But the old entries 150 to
    /// 180 would then count as committed, and the member could apply them or send them to others.
    fileprivate func revivesDiscardedEntries(in contents: LogContents) -> Bool {
        skipped.contains { later in
            let offset = Int(clamping: later.index.rawValue - position.index.rawValue - 1)
            return offset < contents.entries.count && contents.entries[offset].term != later.term
        }
    }
}

extension DataDirectory {
    /// Runs all three steps without locking the WAL, and throws whatever a startup with no special flags would throw
    /// about it. `applied` is the last entry applied to the database. Returns nil if there's no WAL and no data.
    package func checkLog(against applied: AppliedState) throws(StorageError) -> StoredLog? {
        guard let start = try chooseStart(for: applied) else { return nil }
        let contents = try inLog(LogReader.read(logDirectory, on: disk, from: start.position))
        let stored = try check(contents, from: start, against: applied)

        // The applied index must lie between the snapshot and the last entry. Any lower and we lack the entries to
        // replay, unless a leader's database is waiting to fill the gap. Any higher and the WAL has lost entries.
        // Startup checks this later, in `Member.checkLogCoversDatabase`, because --force-new-cluster may extend the
        // Raft log first.
        let mismatch = applied.mismatch(withLogAfter: start.position.index, upTo: contents.last.index)
        guard let mismatch, stored.receivedDatabase == nil else { return stored }
        throw StorageError(mismatch.reason, fault: mismatch.fault, advice: mismatch.advice)
    }

    /// Runs only the first two steps, for tools that inspect the WAL whether or not the member could start.
    package func readLog(for applied: AppliedState) throws(StorageError) -> (Snapshot?, LogContents) {
        let start = try chooseStart(for: applied)
        let contents = try inLog(LogReader.read(logDirectory, on: disk, from: start?.position ?? LogPosition()))
        return (start?.snapshot, contents)
    }

    /// Step 1: chooses the snapshot to read the WAL from. Returns nil if there's no WAL.
    func chooseStart(for applied: AppliedState, acceptsAnyDatabase: Bool = false) throws(StorageError) -> LogStart? {
        guard try onDisk(hasLog()) else {
            if !acceptsAnyDatabase { try checkIsEmpty(applied.index, because: "there is no WAL") }
            return nil
        }

        // We can't just take the newest snapshot file, because the member may have crashed before recording it in the
        // WAL. So we ask the WAL which snapshots count and try those, newest first. If a file is corrupt we fall back
        // to an older one, which means reading more of the WAL.
        var corrupt: [SnapshotFileError] = []
        let recorded = try inLog(LogReader.survey(logDirectory, on: disk))
        let snapshot = try inLog(
            SnapshotFiles.newest(among: recorded, in: snapshotDirectory, on: disk) { corrupt.append($0) })
        let start = LogStart(recorded: recorded, snapshot: snapshot, corrupt: corrupt)
        return startWithoutFile(insteadOf: start) ?? start
    }

    /// Falls back on the newest snapshot record if its file is unusable and the WAL can't be replayed from `start`. The
    /// member list then has to come from the database, if that's reliable (Membership/StoredMembership.swift).
    private func startWithoutFile(insteadOf start: LogStart) -> LogStart? {
        guard let newest = start.skipped.max(by: { $0.index < $1.index }) else { return nil }
        let contents = try? LogReader.read(logDirectory, on: disk, from: start.position)
        if let contents, !start.revivesDiscardedEntries(in: contents) { return nil }
        var snapshot = Snapshot()
        snapshot.metadata.index = newest.index
        snapshot.metadata.term = newest.term
        return LogStart(recorded: start.recorded, snapshot: snapshot, corrupt: start.corrupt)
    }

    /// Step 3: throws if the WAL doesn't belong with the database, and otherwise returns its contents.
    func check(
        _ contents: LogContents, from start: LogStart, against applied: AppliedState, acceptsAnyDatabase: Bool = false
    ) throws(StorageError) -> StoredLog {
        let owner = try owner(of: contents)

        // The WAL and the database can each look valid and still not match, although that's rare.
        if start.snapshot == nil { try checkHasRestoredKeys(applied, contents, start.recorded) }
        try checkIsNotOldLog(applied, contents)
        try checkHoleWasNotApplied(applied, contents)

        // A joining member begins with an empty hard state, which says no more than having none.
        let hasNoState = start.snapshot == nil && (contents.state ?? HardState()).isEmpty
        let isEmpty = hasNoState && contents.entries.isEmpty
        if isEmpty, !acceptsAnyDatabase { try checkIsEmpty(applied.index, because: "the WAL contains no entries") }

        // An initial member's first write has the bootstrap entries, all in term 1, and then the hard state that
        // commits them. If it was torn and we took that for a restart, the member would never become a voter.
        let hasTornBootstrap = hasNoState && contents.last.term == 1 && applied.index == .zero

        // If the database is older than the snapshot and we have a leader's database for that index, the member crashed
        // while installing the leader's snapshot (see `keepDatabase`). Startup will finish the installation.
        let received = receivedDatabase(start.position.index)
        let awaitsDatabase = try onDisk(hasContent(received)) && applied.index < start.position.index
        let lostSnapshot = start.skipped.map(\.index).filter { $0 <= applied.index }.max()
        return StoredLog(
            owner: owner, snapshot: start.snapshot, lostSnapshot: lostSnapshot,
            persistentState: Self.persistentState(of: contents, after: start.metadata),
            hasLostTerm: contents.last.term > contents.state?.term ?? .zero,
            end: contents.end, corrupt: start.corrupt, isFirstStart: isEmpty || hasTornBootstrap,
            receivedDatabase: awaitsDatabase ? received : nil)
    }

    /// Throws if the database has data even though the WAL looks like a first start.
    private func checkIsEmpty(_ applied: LogIndex, because problem: String) throws(StorageError) {
        // A member that has applied entries once had a WAL, which also held its vote. If it started over with a new
        // one, it could vote twice in the same term and help elect two leaders.
        guard applied != .zero else { return }
        throw StorageError(
            "\(path): the database contains everything up to entry \(applied), but \(problem).", fault: .logMissing,
            advice: "With a new WAL, this member could vote twice in a term. If the WAL is not in \(logDirectory), "
                + "start with --wal-dir. If it was there, put it back, or remove the directory and restore it from a "
                + "snapshot. To continue with this database in a new cluster, start once with --force-new-cluster.")
    }

    /// Throws if the database proves that a hole in the WAL is corruption rather than a torn write or a clean end. This
    /// covers a lost entry that had overwritten an earlier one. If the WAL is simply too short,
    /// `Member.checkLogCoversDatabase` notices.
    private func checkHoleWasNotApplied(_ applied: AppliedState, _ contents: LogContents) throws(StorageError) {
        // Say the WAL has entry 7 from term 2, but the database applied entry 7 from term 3. The database on disk never
        // gets an entry before the WAL on disk does (Member-M6), so the newer entry was fsynced and then lost at or
        // after the hole. Truncating the WAL there would bring back an entry that was never committed.
        guard let entry = contents.entries.first(where: { $0.index == applied.index }), entry.term < applied.term
        else { return }

        // A hole that swallows the last writes completely looks like a clean end, so we only trust a clean end if the
        // WAL also says that its entry is committed. Then it's the database's term that is wrong: etcd 3.4 never
        // updates that field, even when it restores a newer version's backup.
        let commit = contents.state?.commit ?? .zero
        if contents.end.row.verdict == .end, entry.index <= commit { return }

        // If etcd 3.4 was killed before it wrote that commit index, we can't tell its intact WAL from one with a hole.
        throw StorageError(
            "\(contents.end.segment), byte \(contents.end.offset): the WAL ends here, but the database says that it "
                + "contains entry \(applied.index)@\(applied.term), which would come later. Either the WAL has a hole, "
                + "or etcd 3.4 restored this member from a newer version's backup and was then killed. In that case, "
                + "start it with etcd 3.4 again, wait until it's healthy, and stop it with SIGTERM.",
            fault: .logCorrupt, advice: Recovery.rebuild)
    }

    /// Throws if a member that was restored from a backup has lost its database. Only called when there's no usable
    /// snapshot file.
    private func checkHasRestoredKeys(
        _ applied: AppliedState, _ contents: LogContents, _ recorded: [LogPosition]
    ) throws(StorageError) {
        // Normally a member can rebuild a lost database by replaying the WAL from the first entry. But restored keys
        // exist only in the database, so a restored member would silently come up without them. We recognize its WAL by
        // how it starts: nothing but membership changes, followed by a snapshot.
        guard let restored = recorded.first(where: { $0.index > .zero }), applied.index < restored.index
        else { return }
        let earlier = contents.entries.prefix { $0.index <= restored.index }
        guard earlier.allSatisfy({ $0.type == .confChange }) else { return }
        throw StorageError(
            "\(path): this member was restored from a snapshot, but its database is missing, and the WAL does not "
                + "contain the keys of that snapshot.",
            fault: .databaseOld,
            advice: "Put \(snapshotDirectory) back. If it is lost, remove this member and add it again with empty data "
                + "and WAL directories, or restore the cluster from a snapshot.")
    }

    /// Throws if a restore wrote a new WAL to the default directory but `--wal-dir` still points to the old one. The
    /// member would replay the very writes that the restore was meant to undo.
    private func checkIsNotOldLog(_ applied: AppliedState, _ contents: LogContents) throws(StorageError) {
        let defaultWAL = joinPath(memberDirectory, "wal")

        // We look for three signs together. The database is still in term 1, which is only used to add the initial
        // members, so no leader has written to it. The configured WAL goes past the database. And the default directory
        // has another WAL that ends exactly where the database does.
        guard defaultWAL != logDirectory, applied.term.rawValue == 1,
            let last = contents.entries.last, last.index > applied.index,
            (try? LogReader.read(defaultWAL, on: disk))?.entries.last?.index == applied.index
        else { return }
        throw StorageError(
            "\(path) was restored with a new WAL in \(defaultWAL), but --wal-dir names another one, with entries up to "
                + "\(last.index).",
            fault: .logMissing,
            advice: "If that WAL is from before the restore, it would undo the restore: rename \(logDirectory), and "
                + "move \(defaultWAL) to its place. If it is a copy of the new WAL, remove \(defaultWAL).")
    }

    /// Builds the state that Raft restarts from.
    private static func persistentState(of contents: LogContents, after snapshot: SnapshotMetadata)
        -> Raft.PersistentState
    {
        var persistentState = Raft.PersistentState()
        persistentState.hardState = contents.state ?? HardState()

        // A member that learns of a new term from a leader's append writes the entries first and the hard state last,
        // so a torn write can keep entry 8 from term 3 and leave the hard state in term 2. Raft relies on no entry
        // being from a later term than its own, so we move on to that term. The old vote doesn't carry over, and we
        // can't be forgetting a new one: a vote is only sent once its record is durable, along with the term.
        if contents.last.term > persistentState.hardState.term {
            persistentState.hardState.term = contents.last.term
            persistentState.hardState.vote = .none
        }

        // Everything in a snapshot is committed, whatever the last hard state says.
        persistentState.hardState.commit = max(persistentState.hardState.commit, snapshot.index)
        persistentState.snapshot = snapshot
        persistentState.entries = contents.entries

        // Raft resumes from the snapshot even if the database is further along, so it delivers the later committed
        // entries again. The member skips those already in the database, so each takes effect only once (Member-M1).
        persistentState.applied = snapshot.index
        persistentState.confState = snapshot.confState
        return persistentState
    }

    /// Decodes the member and cluster IDs from the WAL's header.
    private func owner(of contents: LogContents) throws(StorageError) -> Metadata {
        var why = "it does not contain a member ID"
        do {
            let owner = try Metadata(decoding: contents.metadata)
            if owner.nodeID != .none { return owner }
        } catch { why = "\(error)" }
        throw StorageError(
            "\(logDirectory): the WAL does not say which member it belongs to: \(why).", fault: .logCorrupt,
            advice: "It was written by other software, or it is corrupt: restore this member from a snapshot, or "
                + "remove it and add it again with an empty directory.")
    }
}
