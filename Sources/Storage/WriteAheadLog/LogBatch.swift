// LogBatch.swift: records collected in memory until the next write to the log.
//
// A sync takes about the same time whether it covers one entry or a thousand, so while one sync is in progress, new
// entries are collected in a batch, and the next write and sync cover all of them.
//
//     thread that owns the member:   add(entry) add(entry) add(state)     bytes: |entry|entry|state|
//                                                                         marks:       ^     ^     ^
//     thread that owns the log:      append(batch): add a frame to each record, then one write
//
// The batch contains bytes, because it is passed from one thread to another. If it contained `Entry` values, both
// threads would update the same reference counts, which costs more than encoding the entries. Passing a buffer means
// passing one pointer.
//
// It has no checksums yet, because each depends on the record before it in the file. That record is known only when the
// batch is written, because starting a new file adds records of its own.
//
// RULES    WriteAheadLog-A1  entries are in index order. An entry whose index is already in the log replaces the old
//              entry and all entries after it: this is how a new leader overwrites a conflicting log.
//          WriteAheadLog-A2  the hard state (term, vote and commit index) comes after the entries it refers to, so a
//              commit index is never in the log before the entry that it commits.
//          WriteAheadLog-A3  the record of a snapshot includes the cluster's configuration, because etcd 3.5 requires
//              it.
// COST     one encoding into a buffer that is reused; no allocations once the buffer has grown.
// READ NEXT Frame.swift.

internal import Bytes
package import Identifiers
internal import Protobuf
package import RaftMessages

/// The index and term of a log entry. The term is needed because entries of different terms can have the same index.
package struct LogPosition: Hashable, Sendable, CustomStringConvertible {
    package var term: Term
    package var index: LogIndex

    /// By default the position before the first entry.
    package init(term: Term = .zero, index: LogIndex = .zero) {
        self.term = term
        self.index = index
    }

    /// The last entry that a snapshot includes.
    package init(_ snapshot: SnapshotMetadata) { self.init(term: snapshot.term, index: snapshot.index) }
    package init(_ snapshot: SnapshotRecord) { self.init(term: snapshot.term, index: snapshot.index) }

    /// `7@3` is entry 7 of term 3.
    package var description: String { "\(index)@\(term)" }
}

/// Records to be written, in order.
package struct LogBatch: ~Copyable, Sendable {
    /// The encoded data of all records, without frames.
    private(set) var bytes = ByteBuffer()
    /// The type of each record, and where its data ends in `bytes`.
    private(set) var marks: [Mark] = []
    package private(set) var lastEntry: LogPosition?
    package private(set) var lastState: HardState?
    /// The snapshot with the highest index in this batch.
    package private(set) var lastSnapshot: LogPosition?
    /// Snapshots whose files must be durable before this batch is appended.
    package private(set) var snapshots: [Snapshot] = []

    struct Mark: Sendable {
        let type: RecordType
        let end: Int
    }

    package init() {}

    package var isEmpty: Bool { marks.isEmpty }
    package var count: Int { marks.count }
    /// The size of all data in bytes. Used to limit how much memory a slow disk can tie up.
    package var sizeBytes: Int { bytes.count }

    package mutating func add(_ entries: [Entry]) {
        // The elements of a span are used in place. Those of an array would be copied.
        let entries = entries.span
        for offset in entries.indices { add(entries[offset]) }
    }

    @inline(__always)
    package mutating func add(_ entry: borrowing Entry) {
        entry.encode(into: &bytes)
        marks.append(Mark(type: .entry, end: bytes.count))
        lastEntry = LogPosition(term: entry.term, index: entry.index)
    }

    /// Adds the hard state. Add the entries it refers to first (WriteAheadLog-A2).
    package mutating func add(_ state: HardState) {
        state.encode(into: &bytes)
        marks.append(Mark(type: .state, end: bytes.count))
        lastState = state
    }

    /// Records that a snapshot file is durable. Call it only after that file has been synced.
    package mutating func add(_ snapshot: SnapshotRecord) {
        precondition(
            snapshot.index == .zero || snapshot.confState != nil,
            "WriteAheadLog-A3: etcd 3.5 does not accept the record of a snapshot without its configuration")
        snapshot.encode(into: &bytes)
        marks.append(Mark(type: .snapshot, end: bytes.count))
        let position = LogPosition(snapshot)
        if position.index >= lastSnapshot?.index ?? .zero { lastSnapshot = position }
    }

    /// Adds a snapshot whose file does not exist yet, and its record. Write the files of all `snapshots` before you
    /// append the batch.
    package mutating func add(_ snapshot: Snapshot) {
        let metadata = snapshot.metadata
        add(SnapshotRecord(index: metadata.index, term: metadata.term, confState: metadata.confState))
        snapshots.append(snapshot)
    }

    /// Adds all records of a later batch after the ones in this batch.
    package mutating func add(_ later: borrowing LogBatch) {
        let start = bytes.count
        bytes.append(later.bytes.view)
        for mark in later.marks { marks.append(Mark(type: mark.type, end: start + mark.end)) }
        if let entry = later.lastEntry { lastEntry = entry }
        if let state = later.lastState { lastState = state }
        if let snapshot = later.lastSnapshot, snapshot.index >= lastSnapshot?.index ?? .zero { lastSnapshot = snapshot }
        snapshots += later.snapshots
    }

    /// Empties the batch but keeps up to 4 MiB of its memory for reuse.
    package mutating func removeAll() {
        bytes.removeAll()
        bytes.shrink(to: 4 << 20)
        marks.removeAll(keepingCapacity: true)
        lastEntry = nil
        lastState = nil
        lastSnapshot = nil
        if !snapshots.isEmpty { snapshots = [] }
    }
}
