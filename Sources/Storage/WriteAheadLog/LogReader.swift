// LogReader.swift: reads the log files and reconstructs the member's entries and hard state.
//
// The log is a history. It still contains entries that a new leader replaced later, and every hard state that was
// ever saved. When a member starts, it chooses the snapshot from which it continues, and applies the records in order:
//
//     record                     effect
//     metadata                   must be the same in every file; otherwise files of two logs were mixed
//     entry i                    replaces entry i and all entries after it; a gap is an error
//     state                      replaces the hard state
//     the chosen snapshot        must have the same term; may discard entries (`Collector`)
//     any other snapshot         ignored here; `survey` lists them
//     a sync mark                none
//
// Entries up to the newest snapshot are not needed. A snapshot counts only if two things are true. The log has a record
// of it, which is written after the snapshot file was synced. And its index is not above the last commit index in the
// log; otherwise the member crashed before it had accepted the snapshot. A member therefore reads its log twice. First,
// `survey` lists the snapshots that count. The caller picks the newest one with an intact file (SnapshotFiles.swift).
// Then `read` starts in the last file that begins at or before that snapshot.
//
// COST     the entries after the snapshot are kept in memory, because Raft works on them.
// READ NEXT LogError.swift.
// SHOWN BY LogReaderTests, GoldenLogTests.

package import Bytes
package import Disk
package import Identifiers
internal import Protobuf
package import RaftMessages

/// What a member's log contains after a given snapshot.
package struct LogContents: Sendable {
    /// The snapshot before the first entry; index 0 if the log was read from its beginning.
    package let start: LogPosition
    /// The identifiers of the member and its cluster, encoded.
    package let metadata: ByteSlice
    /// The last hard state; nil if none was ever saved.
    package let state: HardState?
    /// The entries after `start`, without gaps.
    package let entries: [Entry]
    package let end: LogEnd

    /// The last entry, or `start` if there are no entries.
    package var last: LogPosition {
        entries.last.map { LogPosition(term: $0.term, index: $0.index) } ?? start
    }
}

/// Where the records of a log end, and why.
package struct LogEnd: Sendable {
    /// The newest file.
    package let segment: SegmentName
    /// Where its last valid record ends, in bytes.
    package let offset: Int
    /// The size of the file.
    package let sizeBytes: Int
    /// The running checksum at `offset`.
    package let checksum: UInt32
    /// Why the records end there. The row's verdict is never `reject`: that is thrown as an error.
    package let row: RecoveryRow
    /// The number of valid records in all files that were read, including sync marks.
    package let records: Int
}

/// Reads logs without changing or locking them.
package enum LogReader {
    /// Reads everything after the snapshot `start`. Throws if the log has no record of that snapshot.
    package static func read<Store: Disk>(
        _ directory: String, on disk: Store, from start: LogPosition = LogPosition()
    ) throws(LogError) -> LogContents {
        let segments = try segments(in: directory, on: disk, reachingBackTo: start.index)
        var collector = Collector(start: start)
        let end = try walk(segments, in: directory, on: disk) { (file, record) throws(LogError) in
            try collector.take(record, from: file)
        }
        return try collector.finish(at: end)
    }

    /// Lists the snapshots that a member can start from, in the order they were recorded: those up to the last commit
    /// index.
    package static func survey<Store: Disk>(
        _ directory: String, on disk: Store
    ) throws(LogError) -> [LogPosition] {
        var snapshots: [LogPosition] = []
        var commit = LogIndex.zero
        let segments = try segments(in: directory, on: disk, reachingBackTo: nil)
        _ = try walk(segments, in: directory, on: disk) { (file, record) throws(LogError) in
            switch record.type {
            case .snapshot: snapshots.append(LogPosition(try decode(SnapshotRecord.self, record, file)))
            case .state: commit = try decode(HardState.self, record, file).commit
            default: break
            }
        }
        return snapshots.filter { $0.index <= commit }
    }

    /// Calls `visit` for every valid record, oldest first, and returns where the records end. Throws if the recovery
    /// table's verdict is `reject`.
    package static func walk<Store: Disk>(
        _ segments: [SegmentName], in directory: String, on disk: Store,
        visit: (SegmentName, LogRecord) throws(LogError) -> Void
    ) throws(LogError) -> LogEnd {
        var checksum: UInt32 = 0
        var records = 0
        for segment in segments {
            let place = segment == segments.last ? SegmentPosition.newestFile : .earlierFile
            var scanner = try onDisk("reading \(segment)") { () throws(DiskError) in
                let file = try disk.open(joinPath(directory, segment.description), .reading)
                return try SegmentScanner(file, continuing: checksum)
            }
            file: while true {
                switch try onDisk("reading \(segment)", { () throws(DiskError) in try scanner.next() }) {
                case .record(let record):
                    records += 1
                    try visit(segment, record)
                case .stop(let finding, let seen):
                    let row = Recovery.row(for: finding, in: place)
                    if row.verdict == .reject {
                        throw .corrupt(row, .init(file: segment.description, offset: scanner.offset, seen: seen))
                    }
                    if place == .earlierFile { break file }
                    return LogEnd(
                        segment: segment, offset: scanner.offset, sizeBytes: scanner.sizeBytes,
                        checksum: scanner.checksum, row: row, records: records)
                }
            }
            checksum = scanner.checksum
        }
        preconditionFailure("WriteAheadLog-T4: a log without files")
    }

    /// The files to read, oldest first. With an index, starts at the last file that begins at or before it.
    package static func segments<Store: Disk>(
        in directory: String, on disk: Store, reachingBackTo index: LogIndex?
    ) throws(LogError) -> [SegmentName] {
        var names = try onDisk("listing \(directory)") { () throws(DiskError) in
            try SegmentName.list(in: directory, on: disk)
        }
        guard let oldest = names.first else { throw .noLog(directory: directory) }
        if let index {
            guard let first = names.lastIndex(where: { $0.firstIndex <= index }) else {
                throw .disordered(.startMissing(index), file: oldest.description, offset: 0)
            }
            names.removeFirst(first)
        }
        for (name, next) in zip(names, names.dropFirst()) where next.sequence != name.sequence &+ 1 {
            throw .disordered(.fileMissing(sequence: name.sequence &+ 1), file: next.description, offset: 0)
        }
        return names
    }

    /// Decodes the message in a record whose checksum was verified.
    static func decode<Message: WireMessage>(
        _: Message.Type, _ record: LogRecord, _ file: SegmentName
    ) throws(LogError) -> Message {
        do {
            return try Message(decoding: record.data)
        } catch {
            throw .disordered(
                .undecodable(record.type, reason: "\(error)"), file: file.description, offset: record.offset)
        }
    }
}

/// Runs disk operations. If one fails, the error says what its purpose was.
func onDisk<Result: ~Copyable>(
    _ purpose: @autoclosure () -> String, _ body: () throws(DiskError) -> Result
) throws(LogError) -> Result {
    do throws(DiskError) { return try body() } catch { throw .disk(error, doing: purpose()) }
}

/// Applies the records in order, as the table at the top of this file describes.
///
/// Entries can conflict with a snapshot. A member that lags far behind receives a snapshot from the leader. It may have
/// entries beyond that snapshot which were never committed. Raft's rule (section 7 of the paper) is to keep the
/// following entries only if the log contains the snapshot's last entry with the same term, and to discard the whole
/// log otherwise. etcd does not apply this rule when it reads the log after a restart. If a member crashes right after
/// it received such a snapshot, etcd starts it with a log whose terms decrease, and the member then compares
/// candidates' logs with the term of an entry that was never committed. We apply the rule here too. For every other
/// log, the result is the same as etcd's.
///
///     entries:    ... 149@3 150@3 151@3 ... 200@3      (149@3 is entry 149 of term 3; 150 to 200 were never committed)
///     snapshot:   180@5                                 but entry 180 in this log has term 3
///     result:     start 180@5, no entries
///     etcd's:     start 180@5, entries 181@3 ... 200@3
private struct Collector {
    let start: LogPosition
    var metadata: ByteSlice?
    var state: HardState?
    var entries: [Entry] = []
    /// The term of the entry at the start's index, if the log contains that entry.
    var termAtStart: Term?
    /// Whether the log has a record of the snapshot `start`.
    var foundStart = false

    init(start: LogPosition) { self.start = start }

    mutating func take(_ record: LogRecord, from file: SegmentName) throws(LogError) {
        switch record.type {
        case .metadata:
            if let metadata, metadata.view != record.data {
                throw .disordered(.metadataDiffers, file: file.description, offset: record.offset)
            }
            if metadata == nil { metadata = ByteSlice(copying: record.data) }
        case .entry: try take(try LogReader.decode(Entry.self, record, file), at: record.offset, of: file)
        case .state:
            let newer = try LogReader.decode(HardState.self, record, file)
            try check(newer.term, follows: state?.term, at: record.offset, of: file)
            state = newer
        case .snapshot:
            let found = LogPosition(try LogReader.decode(SnapshotRecord.self, record, file))
            guard found.index == start.index else { break }
            guard found.term == start.term else {
                throw .disordered(
                    .snapshotDiffers(wanted: start, found: found), file: file.description, offset: record.offset)
            }
            foundStart = true
            if start.index > .zero, termAtStart != start.term { entries.removeAll() }
            // The log may contain a second record of the same snapshot, after more entries. That record must not
            // discard these entries.
            termAtStart = start.term
        default: break
        }
    }

    private mutating func take(_ entry: Entry, at offset: Int, of file: SegmentName) throws(LogError) {
        guard entry.index > start.index else {
            // An entry at or before the start replaces all entries after it.
            entries.removeAll()
            termAtStart = entry.index == start.index ? entry.term : nil
            return
        }
        // Subtract as integers: a damaged file may contain any index, so an addition could overflow.
        let place = entry.index.rawValue - start.index.rawValue - 1
        guard place <= UInt64(entries.count) else {
            let expected = LogIndex(rawValue: start.index.rawValue &+ UInt64(entries.count) &+ 1)
            throw .disordered(
                .entryGap(expected: expected, found: entry.index), file: file.description, offset: offset)
        }
        entries.removeSubrange(Int(place)...)
        try check(entry.term, follows: entries.last?.term, at: offset, of: file)
        entries.append(entry)
    }

    /// Throws if a term is lower than the one before it. No checksum covers the type of a record, and one flipped bit
    /// turns an entry into a hard state, or the reverse. The numbers then have other meanings, which usually shows as a
    /// term that decreases.
    private func check(_ term: Term, follows earlier: Term?, at offset: Int, of file: SegmentName) throws(LogError) {
        guard let earlier, term < earlier else { return }
        throw .disordered(.termDecreases(from: earlier, to: term), file: file.description, offset: offset)
    }

    func finish(at end: LogEnd) throws(LogError) -> LogContents {
        let file = end.segment.description
        guard let metadata else { throw .disordered(.metadataMissing, file: file, offset: end.offset) }
        guard foundStart else { throw .disordered(.snapshotMissing(start), file: file, offset: end.offset) }
        let contents = LogContents(start: start, metadata: metadata, state: state, entries: entries, end: end)
        if let commit = state?.commit, commit > contents.last.index {
            throw .disordered(
                .commitBeyondEnd(commit: commit, last: contents.last.index), file: file, offset: end.offset)
        }
        return contents
    }
}
