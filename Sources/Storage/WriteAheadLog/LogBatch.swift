// LogBatch.swift: records buffered in memory until the next WAL write.
//
// An fsync takes about as long for a thousand entries as it does for one. So while one fsync is in progress, we collect
// new entries in a batch, and then cover them all with a single write and a single fsync (group commit).
//
//     the member's thread:   add(entry) add(entry) add(state)     bytes: |entry|entry|state|
//                                                                 marks:       ^     ^     ^
//     the WAL's thread:      append(batch): frame each record, then write them all at once
//
// A batch holds encoded bytes because it moves between threads. If it held `Entry` values, both threads would update
// the same reference counts, which costs more than encoding the entries. Handing over a buffer only moves a pointer.
//
// The records have no checksums yet, because each checksum depends on the previous record in the file. We don't know
// which record that is until the batch is written, since starting a new WAL segment inserts records of its own.
//
// RULES    WriteAheadLog-A1  entries are in index order. An entry whose index is already in the WAL supersedes the old
//              entry and all later ones. That's how a new leader's entries overwrite conflicting ones (Raft paper,
//              section 5.3) even though the WAL is append-only.
//          WriteAheadLog-A2  the hard state (term, vote and commit index) comes after the entries it refers to, so an
//              interrupted write can't leave a commit index in the WAL without the entry it commits.
//          WriteAheadLog-A3  a snapshot record includes the cluster configuration, because etcd 3.5 requires it.
// COST     Each record is encoded once into a reusable buffer. Nothing is allocated once the buffer has grown.
// READ NEXT Frame.swift.

internal import Bytes
package import Identifiers
internal import Protobuf
package import RaftMessages

/// Identifies a Raft log entry. The index isn't enough, because leaders in different terms can put different entries at
/// the same index.
package struct LogPosition: Hashable, Sendable, CustomStringConvertible {
    package var term: Term
    package var index: LogIndex

    /// Defaults to the position before the first entry.
    package init(term: Term = .zero, index: LogIndex = .zero) {
        self.term = term
        self.index = index
    }

    /// The position of the last entry that a snapshot covers.
    package init(_ snapshot: SnapshotMetadata) { self.init(term: snapshot.term, index: snapshot.index) }
    package init(_ snapshot: SnapshotRecord) { self.init(term: snapshot.term, index: snapshot.index) }

    /// For example, `7@3` is the entry at index 7, from term 3.
    package var description: String { "\(index)@\(term)" }
}

/// An ordered list of records waiting to be written to the WAL.
package struct LogBatch: ~Copyable, Sendable {
    /// The records' encoded data, back to back and not yet framed.
    private(set) var bytes = ByteBuffer()
    /// The type of each record, and where its data ends in `bytes`.
    private(set) var marks: [Mark] = []
    /// The last entry added. This and the next two fields let the WAL track its contents without decoding `bytes`.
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
    /// The total size of the data. Callers use it to limit how much memory a slow disk can tie up.
    package var sizeBytes: Int { bytes.count }

    package mutating func add(_ entries: [Entry]) {
        // Indexing a span borrows each entry in place, whereas indexing the array would copy it.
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

    /// Adds a record that refers to a snapshot file. That file must be fsynced before the record reaches the WAL.
    package mutating func add(_ snapshot: SnapshotRecord) {
        precondition(
            snapshot.index == .zero || snapshot.confState != nil,
            "WriteAheadLog-A3: etcd 3.5 does not accept the record of a snapshot without its configuration")
        snapshot.encode(into: &bytes)
        marks.append(Mark(type: .snapshot, end: bytes.count))
        let position = LogPosition(snapshot)
        if position.index >= lastSnapshot?.index ?? .zero { lastSnapshot = position }
    }

    /// Adds the record for a snapshot whose file doesn't exist yet, and queues the snapshot in `snapshots`. The caller
    /// must write those files before appending the batch.
    package mutating func add(_ snapshot: Snapshot) {
        let metadata = snapshot.metadata
        add(SnapshotRecord(index: metadata.index, term: metadata.term, confState: metadata.confState))
        snapshots.append(snapshot)
    }

    /// Merges a later batch into this one, keeping the records in order.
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
