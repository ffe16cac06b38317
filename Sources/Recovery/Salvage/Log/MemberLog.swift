// MemberLog.swift: rebuilds one member's Raft log from what's left of its write-ahead log (WAL).
//
// `WALScanner` finds the records and verifies their checksums. This file turns them into log entries, and works out
// which entries are committed and how far each can be trusted.
//
// A valid checksum isn't enough, because an entry may have been replaced later. A new leader overwrites uncommitted
// entries by appending others with the same indexes, and a hole can wipe out exactly those replacements. Here, 11@2 is
// entry 11 from term 2:
//
//     written    10@2  11@2  12@2  commit 10   11@3  12@3   13@3  commit 13
//     read       10@2  11@2  12@2  commit 10   0000000000   13@3  commit 13       no index is missing
//
// So if the term changes across a hole, we downgrade the entries before it that weren't yet committed to `unchecked`.
//
// READ NEXT  SalvagedLog.swift

internal import Apply
internal import Bytes
internal import Identifiers
internal import Membership
internal import Protobuf
internal import RaftMessages
internal import WriteAheadLog

/// A Raft log entry found in a WAL.
struct SalvagedEntry {
    let index: LogIndex
    let term: Term
    /// The encoded entry. It points into the source file, or into the scanner's corrected copy.
    let record: ByteView
    var integrity: RecordIntegrity
    /// Whether the entry is known to be committed. `SalvagedLog` sets this when it merges the members' logs.
    var isCommitted = false

    var position: LogPosition { LogPosition(term: term, index: index) }
    /// The entry, decoded on each access.
    var entry: Entry { (try? Entry(decoding: record)) ?? Entry() }
}

/// Everything that one source's WAL segments and snapshot file names tell us.
struct MemberLog {
    /// A place where a power failure may have interrupted a write.
    struct Interruption {
        /// The byte offset in the segment.
        let offset: Int
        /// The last intact entry before that offset.
        let lastIntactIndex: LogIndex
    }

    let source: String
    /// The member and cluster that wrote the WAL, or nil if no metadata record survived.
    private(set) var owner: Metadata?
    /// Sorted by index. Some indexes may be missing.
    private(set) var entries: [SalvagedEntry] = []
    /// The index up to which this log is known to be committed.
    private(set) var commit = LogIndex.zero
    /// Whether there's corruption after the last intact entry.
    private(set) var isTorn = false
    /// The first corruption in the newest segment, if a restarting member would treat it as a torn write.
    private(set) var interruption: Interruption?
    /// Whether the member may have been restored from a backup, in which case it already had keys before entry 1.
    private(set) var mayBeRestored = false
    /// The log positions in the names of the Raft snapshot files.
    private(set) var snapshots: [LogPosition] = []
    /// Descriptions of the corruption found, for the report.
    private(set) var corruption: [String] = []

    /// Kept because it owns the bytes of corrected records.
    private var scanner = WALScanner()
    /// Where the intact entries are in `entries`, so that we don't repeatedly search past the others.
    private var intactOffsets: [Int] = []
    /// Whether we've passed a hole and haven't yet seen which term comes after it.
    private var isAfterHole = false
    /// What `commit` was when the last entry was written.
    private var commitAtLastEntry = LogIndex.zero

    /// The term of a new cluster's initial entries, one per member. A restore follows them with a snapshot in this
    /// term.
    private static let bootstrapTerm: Term = 1

    /// The position of the last intact entry, or zero if there's none.
    var lastIntact: LogPosition { intactOffsets.last.map { entries[$0].position } ?? LogPosition() }

    private var nextIndex: LogIndex { (entries.last?.index ?? .zero).next }

    // MARK: - Reading the files

    /// Whether a file is a WAL segment or a Raft snapshot, rather than a database.
    static func isLogFile(_ name: String) -> Bool {
        name.hasSuffix(".wal") || name.hasSuffix(".wal.broken") || SnapshotFiles.position(named: name) != nil
    }

    init(_ source: SalvageSource, progress: (_ step: String, _ done: Int, _ total: Int) -> Void) throws {
        self.source = source.name
        snapshots = source.files.compactMap { SnapshotFiles.position(named: $0.name) }
            .filter { $0.index.rawValue < Row.maxPlausibleNumber }
        mayBeRestored = snapshots.contains { $0.term == Self.bootstrapTerm }

        let segments = Self.segments(of: source)
        var scanner = WALScanner()
        for (number, segment) in segments.enumerated() {
            progress("reading the WAL of \(source.name)", number, segments.count)
            let label = source.label(of: segment.name)
            interruption = nil
            let end = try scanner.read(segment.bytes) { event, offset in try handle(event, at: offset, in: label) }
            if number == segments.count - 1 { checkNewestSegment(segment.bytes, recordsEnd: end, label: label) }
        }
        self.scanner = scanner
    }

    /// Returns the WAL segments to read, oldest first.
    private static func segments(of source: SalvageSource) -> [(name: String, bytes: ByteView)] {
        var segments = source.files.filter { $0.name.hasSuffix(".wal") }

        // When a member truncates a torn segment at startup, it saves the original as a ".broken" file. That may hold
        // more records, so we prefer it unless the member has written different ones since.
        for original in source.files where original.name.hasSuffix(".wal.broken") {
            guard let index = segments.firstIndex(where: { $0.name + ".broken" == original.name }) else {
                segments.append(original)
                continue
            }
            var scanner = WALScanner()
            let end = scanner.read(segments[index].bytes) { _, _ in }
            if original.bytes.starts(with: segments[index].bytes.prefix(end)) { segments[index] = original }
        }
        return segments.sorted { $0.name < $1.name }
    }

    /// Checks how the WAL ends, and keeps `interruption` only if a power failure can explain it.
    private mutating func checkNewestSegment(_ segment: ByteView, recordsEnd: Int, label: String) {
        // The newest segment should end in unwritten zeros. If it doesn't, it was truncated or a later one is missing.
        if recordsEnd == segment.count { recordHole(at: recordsEnd, in: label) }

        guard let offset = interruption?.offset else { return }
        let isMidSegment = offset > WALScanner.firstFrameBytes && recordsEnd < segment.count
        if !isMidSegment || !Frame.mayBeTorn(at: offset, in: segment) { interruption = nil }
    }

    // MARK: - Interpreting records

    private mutating func handle(_ event: WALScanner.ScanEvent, at offset: Int, in file: String) throws(SalvageError) {
        switch event {
        case .correction:
            corruption.append("\(file), byte \(offset): a flipped bit, which its checksum has corrected")

        case .hole:
            // Members delete their old segments, so it's normal for the oldest one to continue from a missing file.
            let isStartOfWAL = offset == 0 && owner == nil && entries.isEmpty
            if !isStartOfWAL { recordHole(at: offset, in: file) }

        case .record(let type, let data, .intact):
            let isValid = try addIntactRecord(type, data, isMetadata: offset == WALScanner.firstFrameBytes)
            if !isValid { recordHole(at: offset, in: file) }

        case .record(let type, let data, let integrity):
            // An unverified entry counts as a hole, but can still tell us which keys were affected. Its index may be
            // wrong, so it never replaces other entries, and a corrupt one must have exactly the index we expect.
            recordHole(at: offset, in: file)
            guard type == .entry, let entry = try? Entry(decoding: data), Self.isPlausible(entry) else { return }
            if entry.index == nextIndex || (entry.index > nextIndex && integrity == .unchecked) {
                entries.append(SalvagedEntry(index: entry.index, term: entry.term, record: data, integrity: integrity))
            }
        }
    }

    /// Processes a record with a valid checksum. Returns false if its contents make no sense.
    ///
    /// The checksum doesn't cover the record's type. So we recognize the metadata by its place in the segment, and tell
    /// an entry from a hard state (Raft's term, vote and commit index) by its fields.
    private mutating func addIntactRecord(
        _ type: RecordType, _ data: ByteView, isMetadata: Bool
    ) throws(SalvageError) -> Bool {
        if type == .crc { return true }
        if isMetadata {
            guard let metadata = try? Metadata(decoding: data) else { return false }
            if let owner, owner != metadata {
                throw .differentHistories(source, source, because: "its WAL segments belong to different members")
            }
            owner = metadata
        } else if type == .snapshot {
            guard let snapshot = try? SnapshotRecord(decoding: data) else { return false }
            guard snapshot.index.rawValue < Row.maxPlausibleNumber else { return false }
            addSnapshot(LogPosition(snapshot))
        } else if let entry = try? Entry(decoding: data), entry.type == .normal || !entry.data.isEmpty {
            // A hard state can decode as an entry too, but with its term as the entry's type and with no data.
            guard Self.isPlausible(entry) else { return false }
            addEntry(entry, record: data)
        } else {
            guard let state = try? HardState(decoding: data) else { return false }
            guard state.commit.rawValue < Row.maxPlausibleNumber else { return false }
            guard type == .state || state.commit > .zero else { return false }
            observeTerm(state.term)
            commit = max(commit, state.commit)
        }
        return true
    }

    private static func isPlausible(_ entry: Entry) -> Bool {
        entry.index > .zero && entry.index.rawValue < Row.maxPlausibleNumber
    }

    private mutating func addEntry(_ entry: Entry, record: ByteView) {
        // No leader ever replaces a committed entry, so ignore a record that would.
        if entry.index <= commit, entry.index <= lastIntact.index { return }
        if entry.index > nextIndex { isAfterHole = true }
        observeTerm(entry.term)

        // The entry replaces everything from its index on. If we don't recognize its command, we can't replay it.
        while let last = entries.last, last.index >= entry.index { removeLastEntry() }
        let kind = (try? Command(entry))?.kind ?? .unrecognized
        let integrity: RecordIntegrity = kind == .unrecognized ? .corrupt : .intact
        if integrity == .intact { intactOffsets.append(entries.count) }
        entries.append(SalvagedEntry(index: entry.index, term: entry.term, record: record, integrity: integrity))
        isTorn = false
        commitAtLastEntry = commit
    }

    private mutating func removeLastEntry() {
        let removed = entries.removeLast()
        if removed.integrity == .intact { intactOffsets.removeLast() }
    }

    private mutating func addSnapshot(_ snapshot: LogPosition) {
        if snapshot.term == Self.bootstrapTerm { mayBeRestored = true }

        // A snapshot from the leader replaces a log that doesn't contain its last entry. In that case, this member's
        // uncommitted entries from older terms may not be the ones that the cluster went on to commit.
        let offset = entries.partitionPoint { $0.index < snapshot.index }
        if offset == entries.count || entries[offset].position != snapshot {
            while let last = entries.last, last.index > snapshot.index, last.term < snapshot.term { removeLastEntry() }
            markUnchecked(after: commitAtLastEntry, olderThan: snapshot.term)
        }
        commit = max(commit, snapshot.index)
    }

    // MARK: - Holes

    private mutating func recordHole(at offset: Int, in file: String) {
        if !isAfterHole { corruption.append("\(file), byte \(offset): records are corrupt or missing") }
        if interruption == nil { interruption = Interruption(offset: offset, lastIntactIndex: lastIntact.index) }

        // A hole right after the initial entries could hide the snapshot record that a restore writes.
        if entries.last?.term == Self.bootstrapTerm { mayBeRestored = true }
        isAfterHole = true
        isTorn = true
    }

    /// Takes note of an intact record's term. After a hole, this tells us which entries may have been replaced in it.
    private mutating func observeTerm(_ term: Term) {
        if isAfterHole { markUnchecked(after: commit, olderThan: term) }
        isAfterHole = false
    }

    /// Downgrades the entries after `index` that the leader of `term` may have replaced. We stop at an entry from that
    /// term, since a leader never replaces its own entries or the ones before them.
    private mutating func markUnchecked(after index: LogIndex, olderThan term: Term) {
        while let offset = intactOffsets.last, entries[offset].index > index, entries[offset].term < term {
            entries[offset].integrity = .unchecked
            intactOffsets.removeLast()
        }
    }

    // MARK: - Using evidence from other files

    /// Lowers the commit index if it may have been part of a torn write.
    ///
    /// Up to etcd 3.5, a single-member cluster saves entries and their commit index in the same write, so the commit
    /// index doesn't prove that they were fsynced. Any other member only commits entries that are durable somewhere, so
    /// a client may have seen them.
    mutating func ignoreUnsyncedCommit(newest image: StoreImage) {
        guard let interruption, commit == entries.last?.index else { return }
        guard let version = image.version, version < .v3_6 else { return }

        // The database must show that this member was alone, and no later entry may have changed the membership.
        guard image.peers.map(\.id) == [owner?.nodeID], image.corruptBuckets.isEmpty else { return }
        guard entries.allSatisfy({ $0.index <= image.position.index || $0.entry.type == .normal }) else { return }
        commit = min(commit, max(interruption.lastIntactIndex, image.position.index))
    }

    /// Drops a torn write as a restarting member would, but keeps committed entries. Returns the dropped entries.
    mutating func dropInterruptedWrite(keeping committed: LogIndex) -> [SalvagedEntry] {
        guard let interruption else { return [] }
        let dropped = entries.filter { $0.index > max(interruption.lastIntactIndex, committed) }
        for _ in dropped { removeLastEntry() }
        isTorn = false
        return dropped
    }

    /// Advances `commit`, given that the entry at `position` is committed. This log needn't have that entry, because
    /// the earlier entries from its term are committed too, and so is everything before them.
    mutating func markCommitted(_ position: LogPosition) {
        let match = entries.last { $0.index <= position.index && $0.term == position.term && $0.integrity == .intact }
        if let match { commit = max(commit, match.index) }
    }

    /// Advances `commit` to the position of this member's own database, if that's from etcd 3.4. Such a database has no
    /// term for `markCommitted` to match, but we know that the entries it applied came from this log.
    mutating func markApplied(_ position: LogPosition) {
        guard position.term == .zero, !isTorn, position.index <= lastIntact.index else { return }
        commit = max(commit, position.index)
    }
}
