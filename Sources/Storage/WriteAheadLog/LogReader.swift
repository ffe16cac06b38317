// LogReader.swift: replaying the write-ahead log (WAL) to rebuild a member's Raft log and hard state.
//
// The WAL isn't a copy of the Raft log, but an append-only history of changes to it. It still contains entries that a
// new leader later overwrote, and old versions of the hard state. To get back to where it left off, a restarting member
// picks a snapshot and replays the records in order:
//
//     record                     what replaying it does
//     metadata                   must match in every segment, or segments from two WALs have been mixed
//     entry i                    replaces entry i and all entries after it; a gap is an error
//     state                      replaces the hard state
//     the chosen snapshot        must have the expected term; may discard conflicting entries
//     any other snapshot         nothing
//     a sync mark                nothing
//
// The member doesn't need the entries its snapshot covers, so it wants the newest snapshot it can use. But only the WAL
// knows which ones are usable, so we read it twice:
//
//     1  `survey` lists the usable snapshots. The caller picks the newest one with an intact file
//        (SnapshotFiles.swift).
//     2  `read` replays the WAL from the last segment that starts at or before that snapshot.
//
// COST     All entries after the snapshot are loaded into memory, where Raft needs them.
// READ NEXT LogError.swift.
// SHOWN BY LogReaderTests, GoldenLogTests.

package import Bytes
package import Disk
package import Identifiers
internal import Protobuf
package import RaftMessages

/// The result of replaying a member's WAL from a given snapshot.
package struct LogContents: Sendable {
    /// The snapshot that `entries` follows. Its index is 0 if the WAL was replayed from the beginning.
    package let start: LogPosition
    /// The encoded member ID and cluster ID.
    package let metadata: ByteSlice
    /// The latest hard state, or nil if none was ever saved.
    package let state: HardState?
    /// The entries after `start`, without gaps.
    package let entries: [Entry]
    package let end: LogEnd

    /// The last entry, or `start` if there are no entries.
    package var last: LogPosition {
        entries.last.map { LogPosition(term: $0.term, index: $0.index) } ?? start
    }
}

/// Where the WAL's valid records end, and why. The writer resumes appending from here.
package struct LogEnd: Sendable {
    /// The newest segment.
    package let segment: SegmentName
    /// The byte offset just past the segment's last valid record.
    package let offset: Int
    /// How far the segment had been fsynced according to its last sync mark, or 0 if it has none (SyncMarks.swift).
    let syncedOffset: Int
    /// The segment's file size, including preallocated space.
    package let sizeBytes: Int
    /// The running checksum at `offset`.
    package let checksum: UInt32
    /// The recovery table row that explains why the records end here. Its verdict is never `reject`, since the reader
    /// throws an error in that case.
    package let row: RecoveryRow
    /// The number of valid records in all the segments we read, including sync marks.
    package let records: Int
}

/// Reads a WAL without modifying or locking it.
package enum LogReader {
    /// Returns the hard state and the entries after the snapshot `start`. Throws if the WAL is corrupt or inconsistent,
    /// or has no record of that snapshot. A torn write at the end is reported in the result, but not repaired.
    package static func read<Store: Disk>(
        _ directory: String, on disk: Store, from start: LogPosition = LogPosition()
    ) throws(LogError) -> LogContents {
        let segments = try segments(in: directory, on: disk, reachingBackTo: start.index)
        var replayer = Replayer(start: start)
        let end = try walk(segments, in: directory, on: disk) { (file, record) throws(LogError) in
            try replayer.replay(record, from: file)
        }
        return try replayer.finish(at: end)
    }

    /// Lists the snapshots a member can safely start from, in the order they were recorded.
    package static func survey<Store: Disk>(
        _ directory: String, on disk: Store
    ) throws(LogError) -> [LogPosition] {
        // Collect the snapshot records and the latest commit index. We go by the WAL rather than by which snapshot
        // files exist, because a snapshot's record is only written once its file has been fsynced.
        var snapshots: [LogPosition] = []
        var commit = LogIndex.zero
        let segments = try segments(in: directory, on: disk, reachingBackTo: nil)
        _ = try walk(segments, in: directory, on: disk) { (file, record) throws(LogError) in
            switch record.type {
            case .snapshot:
                let snapshot = LogPosition(try decode(SnapshotRecord.self, record, file))
                if !wasAbandoned(snapshot, recordedIn: file, of: segments) { snapshots.append(snapshot) }
            case .state: commit = try decode(HardState.self, record, file).commit
            default: break
            }
        }

        // A snapshot beyond the commit index means the member crashed before it finished accepting that snapshot: the
        // record reached the disk, but the hard state that goes with it didn't. Leave it out, or the member would start
        // with more entries applied than it knows to be committed.
        return snapshots.filter { $0.index <= commit }
    }

    /// Whether the Raft log still hadn't reached a snapshot when a later segment began.
    ///
    /// A follower that crashes while accepting a snapshot restarts with its old log, and may then catch up entry by
    /// entry. Its commit index eventually passes the leftover record, but `read` would look in the wrong segment.
    private static func wasAbandoned(
        _ snapshot: LogPosition, recordedIn segment: SegmentName, of segments: [SegmentName]
    ) -> Bool {
        segments.contains { $0.sequence > segment.sequence && $0.firstIndex <= snapshot.index }
    }

    /// Calls `visit` for every valid record, oldest first, and returns where the records end. Throws if the recovery
    /// table rejects a segment. `segments` must not be empty.
    package static func walk<Store: Disk>(
        _ segments: [SegmentName], in directory: String, on disk: Store,
        visit: (SegmentName, LogRecord) throws(LogError) -> Void
    ) throws(LogError) -> LogEnd {
        // Carry the running checksum from each segment into the next. That way we notice a segment that's valid on its
        // own but doesn't continue the previous one.
        var checksum: UInt32 = 0
        var records = 0
        for segment in segments {
            let position = segment == segments.last ? SegmentPosition.newestFile : .earlierFile
            var scanner = try onDisk("reading \(segment)") { () throws(DiskError) in
                let file = try disk.open(joinPath(directory, segment.description), .reading)
                return try SegmentScanner(file, continuing: checksum)
            }
            var syncedOffset = 0
            file: while true {
                switch try onDisk("reading \(segment)", { () throws(DiskError) in try scanner.next() }) {
                case .record(let record):
                    records += 1
                    if let marked = record.syncedOffset { syncedOffset = marked }
                    try visit(segment, record)
                case .stop(let finding, let seen):
                    // This segment has no more valid records. The recovery table tells us whether that's a clean end, a
                    // torn write or corruption. We never skip a bad record and read on, since it may have held a vote
                    // or an acknowledged entry.
                    let row = Recovery.row(for: finding, in: position)
                    if row.verdict == .reject {
                        throw .corrupt(row, .init(file: segment.description, offset: scanner.offset, seen: seen))
                    }

                    // An earlier segment only gets here if it ended cleanly, so move on to the next. In the newest
                    // segment, we've reached the end of the WAL.
                    if position == .earlierFile { break file }
                    return LogEnd(
                        segment: segment, offset: scanner.offset, syncedOffset: syncedOffset,
                        sizeBytes: scanner.sizeBytes, checksum: scanner.checksum, row: row, records: records)
                }
            }
            checksum = scanner.checksum
        }
        preconditionFailure("WriteAheadLog-T4: a log without files")
    }

    /// Returns the segments needed to replay the WAL from `index`, oldest first, or all of them if `index` is nil.
    /// Throws if there are none, if they don't go back far enough, or if there's a gap between them.
    package static func segments<Store: Disk>(
        in directory: String, on disk: Store, reachingBackTo index: LogIndex?
    ) throws(LogError) -> [SegmentName] {
        var names = try onDisk("listing \(directory)") { () throws(DiskError) in
            try SegmentName.list(in: directory, on: disk)
        }
        guard let oldest = names.first else { throw .noLog(directory: directory) }

        // Start at the last segment whose first index is at or before `index`. For example, if segments start at 0, 51
        // and 120, a snapshot at 100 only needs the last two.
        if let index {
            guard let first = names.lastIndex(where: { $0.firstIndex <= index }) else {
                throw .inconsistent(.startMissing(index), file: oldest.description, offset: 0)
            }
            names.removeFirst(first)
        }

        // From there on, the sequence numbers must be consecutive. `survey` skips no segments, so even a gap among
        // obsolete ones keeps the member from starting.
        for (name, next) in zip(names, names.dropFirst()) where next.sequence != name.sequence &+ 1 {
            throw .inconsistent(.fileMissing(sequence: name.sequence &+ 1), file: next.description, offset: 0)
        }
        return names
    }

    /// Decodes the protobuf message in a record whose checksum has already been verified.
    static func decode<Message: WireMessage>(
        _: Message.Type, _ record: LogRecord, _ file: SegmentName
    ) throws(LogError) -> Message {
        do {
            return try Message(decoding: record.data)
        } catch {
            throw .inconsistent(
                .undecodable(record.type, reason: "\(error)"), file: file.description, offset: record.offset)
        }
    }
}

/// Runs disk operations, and wraps any failure in an error that says what we were trying to do.
func onDisk<Result: ~Copyable>(
    _ purpose: @autoclosure () -> String, _ body: () throws(DiskError) -> Result
) throws(LogError) -> Result {
    do throws(DiskError) { return try body() } catch { throw .disk(error, doing: purpose()) }
}

/// Replays WAL records one at a time, following the table at the top of this file.
private struct Replayer {
    /// The snapshot we're replaying from.
    let start: LogPosition
    var metadata: ByteSlice?
    var state: HardState?
    /// The Raft log after `start`, as of the last record we replayed.
    var entries: [Entry] = []
    /// The Raft log's term at the snapshot's index, or nil if we have neither that entry nor the snapshot's record yet.
    var termAtStart: Term?
    /// Whether we've seen the record for the snapshot `start`.
    var foundStart = false

    init(start: LogPosition) { self.start = start }

    /// Replays the next record. Throws if it's inconsistent with the earlier ones.
    mutating func replay(_ record: LogRecord, from file: SegmentName) throws(LogError) {
        switch record.type {
        case .metadata:
            if let metadata, metadata.view != record.data {
                throw .inconsistent(.metadataDiffers, file: file.description, offset: record.offset)
            }
            if metadata == nil { metadata = ByteSlice(copying: record.data) }
        case .entry: try replay(try LogReader.decode(Entry.self, record, file), at: record.offset, of: file)
        case .state:
            let newer = try LogReader.decode(HardState.self, record, file)
            try check(newer.term, follows: state?.term, at: record.offset, of: file)
            state = newer
        case .snapshot:
            // Only the snapshot we're starting from matters. Snapshots cover committed entries, and a cluster commits
            // just one entry at each index, so a different term means the snapshot file and the WAL don't belong
            // together.
            let found = LogPosition(try LogReader.decode(SnapshotRecord.self, record, file))
            guard found.index == start.index else { break }
            guard found.term == start.term else {
                throw .inconsistent(
                    .snapshotDiffers(wanted: start, found: found), file: file.description, offset: record.offset)
            }
            foundStart = true

            // The entries so far may conflict with the snapshot. When a follower receives a snapshot from the leader,
            // it can still have uncommitted entries from an old leader that go past it. Raft keeps those only if the
            // log contains the snapshot's last entry with the same term, and otherwise discards the whole log (Raft
            // paper, section 7). Discarded entries stay in the WAL, so we have to apply that rule again here. In this
            // example, 149@3 is entry 149 from term 3:
            //
            //     entries:    ... 149@3 150@3 151@3 ... 200@3      150 to 200 were never committed
            //     snapshot:   180@5                                but the follower's entry 180 has term 3
            //     result:     start 180@5, no entries
            //     etcd's:     start 180@5, entries 181@3 ... 200@3
            //
            // etcd doesn't apply the rule during replay. If a member crashes right after receiving such a snapshot, it
            // restarts with a log whose terms decrease, and compares candidates' logs against an entry it had already
            // discarded.
            //
            // The WAL may also have no entry at that index. `etcdutl backup` writes only the entries after the
            // snapshot, and puts its record last.
            if let termAtStart, termAtStart != start.term { entries.removeAll() }

            // From here on, the log agrees with the snapshot. Remember that, because the same snapshot may be recorded
            // again later, and its second record must not discard the entries in between.
            termAtStart = start.term
        default: break
        }
    }

    /// Replays an entry record, which replaces any entry at the same index and everything after it.
    private mutating func replay(_ entry: Entry, at offset: Int, of file: SegmentName) throws(LogError) {
        guard entry.index > start.index else {
            // The snapshot covers this index, so we don't keep the entry. But writing it still truncated the Raft log,
            // which makes everything we've collected so far obsolete. If it's at exactly the snapshot's index, save its
            // term to compare with the snapshot's.
            entries.removeAll()
            termAtStart = entry.index == start.index ? entry.term : nil
            return
        }

        // Find where the entry goes in `entries`. It can overwrite an entry or follow the last one, but anything
        // further means entries are missing. We subtract raw integers because a corrupt file can contain any index, and
        // adding could overflow.
        let slot = entry.index.rawValue - start.index.rawValue - 1
        guard slot <= UInt64(entries.count) else {
            let expected = LogIndex(rawValue: start.index.rawValue &+ UInt64(entries.count) &+ 1)
            throw .inconsistent(
                .entryGap(expected: expected, found: entry.index), file: file.description, offset: offset)
        }

        // If we already have this index, a new leader overwrote a conflicting part of the log (Raft paper, section
        // 5.3). The WAL has no record type for truncation, so the repeated index implies it: replaying 4@1 5@1 6@1 5@2
        // leaves 4@1 5@2.
        entries.removeSubrange(Int(slot)...)
        try check(entry.term, follows: entries.last?.term, at: offset, of: file)
        entries.append(entry)
    }

    /// Throws if a term is lower than the one before it, which never happens in Raft.
    ///
    /// This covers a blind spot in the checksum, which doesn't include the record's type. One flipped bit can turn an
    /// entry into a hard state or vice versa. Its fields are then misread, which usually shows up as a decreasing term.
    private func check(_ term: Term, follows earlier: Term?, at offset: Int, of file: SegmentName) throws(LogError) {
        guard let earlier, term < earlier else { return }
        throw .inconsistent(.termDecreases(from: earlier, to: term), file: file.description, offset: offset)
    }

    /// Checks that nothing essential is missing once all records have been replayed, and returns the result.
    func finish(at end: LogEnd) throws(LogError) -> LogContents {
        let file = end.segment.description
        guard let metadata else { throw .inconsistent(.metadataMissing, file: file, offset: end.offset) }
        guard foundStart else { throw .inconsistent(.snapshotMissing(start), file: file, offset: end.offset) }
        let contents = LogContents(start: start, metadata: metadata, state: state, entries: entries, end: end)

        // A hard state is written after the entries it commits (WriteAheadLog-A2), and we stop reading at the first bad
        // record. So not even a torn write can leave the commit index past the last entry. If it is, we've lost data.
        if let commit = state?.commit, commit > contents.last.index {
            throw .inconsistent(
                .commitBeyondEnd(commit: commit, last: contents.last.index), file: file, offset: end.offset)
        }
        return contents
    }
}
