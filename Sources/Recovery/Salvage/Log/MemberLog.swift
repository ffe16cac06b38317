// MemberLog.swift: the entries of one member's log, and how far each of them can be trusted.
//
// An intact record can still be the wrong one. A new leader replaces entries by appending others with the same indexes,
// and a hole can swallow just those:
//
//     written    10@2  11@2  12@2  commit 10   11@3  12@3   13@3  commit 13
//     read       10@2  11@2  12@2  commit 10   0000000000   13@3  commit 13       no index is missing
//
// So if the term has changed across a hole, the entries before it that were not committed yet are only `unchecked`.
//
// READ NEXT  SalvagedLog.swift

internal import Bytes
internal import Identifiers
internal import Membership
internal import Protobuf
internal import RaftMessages
internal import StateMachine
internal import WriteAheadLog

/// An entry of the log. It refers to the bytes of its source.
struct SalvagedEntry {
    let index: LogIndex
    let term: Term
    let record: ByteView
    var integrity: RecordIntegrity
    var isCommitted = false

    var position: LogPosition { LogPosition(term: term, index: index) }
    var entry: Entry { (try? Entry(decoding: record)) ?? Entry() }
}

struct MemberLog {
    let source: String
    private(set) var owner: Metadata?
    /// In ascending order.
    private(set) var entries: [SalvagedEntry] = []
    private(set) var commit = LogIndex.zero
    /// Whether there is corruption after the last intact entry.
    private(set) var isTorn = false
    /// The first corruption in the newest file, if a start would take it for a write torn by a power failure.
    private(set) var interruption: (offset: Int, after: LogIndex)?
    /// Whether the keys of a restored snapshot may come before the first command.
    private(set) var mayBeRestored = false
    /// The positions in the names of snapshot files.
    private(set) var snapshots: [LogPosition] = []
    private(set) var corruption: [String] = []
    private var pieces = WALScanner()
    /// The indices of the intact slots, so that no search passes the others again and again.
    private var intact: [Int] = []
    private var isAfterHole = false
    /// `commit` when the last entry was written.
    private var commitAtLastEntry = LogIndex.zero

    static func isLogFile(_ name: String) -> Bool {
        name.hasSuffix(".wal") || name.hasSuffix(".wal.broken") || SnapshotFiles.position(named: name) != nil
    }

    init(_ source: SalvageSource, _ tools: Salvage.Environment) throws {
        self.source = source.name
        snapshots = source.files.compactMap { SnapshotFiles.position(named: $0.name) }
            .filter { $0.index.rawValue < Row.maxPlausibleNumber }
        mayBeRestored = snapshots.contains { $0.term == 1 }
        let files = Self.logFiles(of: source)
        var pieces = WALScanner()
        for (number, file) in files.enumerated() {
            tools.progress("reading the WAL of \(source.name)", number, files.count)
            let name = source.label(of: file.name)
            interruption = nil
            let end = try pieces.read(file.bytes) { try take($0, at: $1, in: name) }
            // The newest file ends in zeros. If it does not, it was cut, or the next one is missing.
            guard number == files.count - 1 else { continue }
            if end == file.bytes.count { recordHole(at: end, in: name) }
            if let hole = interruption?.offset {
                let isInside = hole > WALScanner.firstFrameBytes && end < file.bytes.count
                if !isInside || !Frame.mayBeTorn(at: hole, in: file.bytes) { interruption = nil }
            }
        }
        self.pieces = pieces
    }

    /// A start that has removed the end of a file has left a `.broken` copy. We read that instead, unless the member
    /// has written other records since.
    private static func logFiles(of source: SalvageSource) -> [(name: String, bytes: ByteView)] {
        var files = source.files.filter { $0.name.hasSuffix(".wal") }
        for copy in source.files where copy.name.hasSuffix(".wal.broken") {
            guard let fileIndex = files.firstIndex(where: { $0.name + ".broken" == copy.name }) else {
                files.append(copy)
                continue
            }
            var pieces = WALScanner()
            let end = pieces.read(files[fileIndex].bytes) { _, _ in }
            if copy.bytes.starts(with: files[fileIndex].bytes.prefix(end)) { files[fileIndex] = copy }
        }
        return files.sorted { $0.name < $1.name }
    }

    var last: LogPosition { intact.last.map { entries[$0].position } ?? LogPosition() }

    // MARK: Records

    private mutating func take(_ piece: WALScanner.ScanEvent, at offset: Int, in file: String) throws(SalvageError) {
        switch piece {
        case .correction: corruption.append("\(file), byte \(offset): a flipped bit, which its checksum has corrected")
        case .hole:
            // The oldest file of a log continues from one that was deleted.
            if offset > 0 || owner != nil || !entries.isEmpty { recordHole(at: offset, in: file) }
        case .record(let type, let data, .intact):
            if try !take(type, data, isAtStart: offset == WALScanner.firstFrameBytes) { recordHole(at: offset, in: file) }
        case .record(let type, let data, let trust):
            recordHole(at: offset, in: file)
            guard type == .entry, let entry = try? Entry(decoding: data), Self.isPlausible(entry) else { return }
            let next = (entries.last?.index ?? .zero).next
            if entry.index == next || (entry.index > next && trust == .unchecked) {
                entries.append(SalvagedEntry(index: entry.index, term: entry.term, record: data, integrity: trust))
            }
        }
    }

    /// No checksum covers the type of a record, so its fields decide between an entry and a hard state. Returns false
    /// if it is neither.
    private mutating func take(_ type: RecordType, _ data: ByteView, isAtStart: Bool) throws(SalvageError) -> Bool {
        if type == .crc { return true }
        if isAtStart {
            guard let found = try? Metadata(decoding: data) else { return false }
            if let owner, owner != found {
                throw .differentHistories(source, source, because: "its WAL segments belong to different members")
            }
            owner = found
        } else if type == .snapshot {
            guard let record = try? SnapshotRecord(decoding: data), record.index.rawValue < Row.maxPlausibleNumber
            else {
                return false
            }
            addSnapshot(LogPosition(record))
        } else if let entry = try? Entry(decoding: data), entry.type == .normal || !entry.data.isEmpty {
            guard Self.isPlausible(entry) else { return false }
            take(entry, in: data)
        } else {
            guard let state = try? HardState(decoding: data), state.commit.rawValue < Row.maxPlausibleNumber,
                type == .state || state.commit > .zero
            else { return false }
            resume(in: state.term)
            commit = max(commit, state.commit)
        }
        return true
    }

    private static func isPlausible(_ entry: Entry) -> Bool {
        entry.index > .zero && entry.index.rawValue < Row.maxPlausibleNumber
    }

    private mutating func take(_ entry: Entry, in record: ByteView) {
        // No leader replaces a committed entry.
        if entry.index <= commit, entry.index <= last.index { return }
        if entry.index > (entries.last?.index ?? .zero).next { isAfterHole = true }
        resume(in: entry.term)
        while let last = entries.last, last.index >= entry.index { removeLastEntry() }
        let isKnown = ((try? Command(entry))?.kind ?? .unrecognized) != .unrecognized
        if isKnown { intact.append(entries.count) }
        entries.append(
            SalvagedEntry(index: entry.index, term: entry.term, record: record, integrity: isKnown ? .intact : .corrupt)
        )
        isTorn = false
        commitAtLastEntry = commit
    }

    private mutating func removeLastEntry() {
        if entries.removeLast().integrity == .intact { intact.removeLast() }
    }

    /// A snapshot from the leader replaces a log that does not contain its last entry.
    private mutating func addSnapshot(_ snapshot: LogPosition) {
        // A restore writes one entry of term 1 for each member, and a snapshot after them.
        if snapshot.term == 1 { mayBeRestored = true }
        let slotIndex = entries.partitionPoint { $0.index < snapshot.index }
        if slotIndex == entries.count || entries[slotIndex].position != snapshot {
            while let last = entries.last, last.index > snapshot.index, last.term < snapshot.term { removeLastEntry() }
            markUnchecked(after: commitAtLastEntry, before: snapshot.term)
        }
        commit = max(commit, snapshot.index)
    }

    private mutating func recordHole(at offset: Int, in file: String) {
        if !isAfterHole { corruption.append("\(file), byte \(offset): records are corrupt or missing") }
        if interruption == nil { interruption = (offset, last.index) }
        if entries.last?.term == 1 { mayBeRestored = true }
        isAfterHole = true
        isTorn = true
    }

    /// For each intact record with a term.
    private mutating func resume(in term: Term) {
        if isAfterHole { markUnchecked(after: commit, before: term) }
        isAfterHole = false
    }

    /// A leader never replaces entries of its own term, or those before them.
    private mutating func markUnchecked(after index: LogIndex, before term: Term) {
        while let slotIndex = intact.last, entries[slotIndex].index > index, entries[slotIndex].term < term {
            entries[slotIndex].integrity = .unchecked
            intact.removeLast()
        }
    }

    // MARK: What other files say about it

    /// Up to 3.5, a lone etcd writes entries together with their commit index, which then does not prove a sync. Any
    /// other member commits only what is durable somewhere, so a client may have seen it.
    mutating func ignoreUnsyncedCommit(newest image: StoreImage) {
        guard let interruption, commit == entries.last?.index, let version = image.version, version < .v3_6,
            image.peers.map(\.id) == [owner?.nodeID], image.corruptBuckets.isEmpty,
            entries.allSatisfy({ $0.index <= image.position.index || $0.entry.type == .normal })
        else { return }
        commit = min(commit, max(interruption.after, image.position.index))
    }

    /// Removes an interrupted write as a start would, but keeps what is committed. Returns the removed entries.
    mutating func dropInterruptedWrite(keeping committed: LogIndex) -> [SalvagedEntry] {
        guard let interruption else { return [] }
        let dropped = entries.filter { $0.index > max(interruption.after, committed) }
        for _ in dropped { removeLastEntry() }
        isTorn = false
        return dropped
    }

    /// If an entry is committed, so are the earlier entries of its term, and all before them.
    mutating func markCommitted(_ position: LogPosition) {
        let found = entries.last { $0.index <= position.index && $0.term == position.term && $0.integrity == .intact }
        commit = max(commit, found?.index ?? .zero)
    }

    /// For a database of this member. That of etcd 3.4 has no term, but it has applied the entries of this log.
    mutating func markApplied(_ position: LogPosition) {
        if position.term == .zero, !isTorn, position.index <= last.index { commit = max(commit, position.index) }
    }
}
