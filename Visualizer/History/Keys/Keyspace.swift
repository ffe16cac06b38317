// Keyspace.swift: reconstructs one member's keys, in all their revisions, from its trace events.
//
// etcd never overwrites a value. Each put or delete adds a record under a new revision, and a compaction later removes
// the records that no read can reach anymore:
//
//     revision           2        3      4      5        6
//     key x              put      .      put    .        .
//     key y              .        put    .      delete   put
//     compaction at 4    removed  kept   kept
//
// We don't reimplement the compaction rules. A record only counts as removed once an event says so, which lets tests
// check the events against the rules.
//
// A restarted store only has the revisions that had reached its database file. We drop the later ones too, and they
// reappear as the member reapplies its Raft log. If a trace starts partway through a member's life, we know how many
// keys already existed but not their names (`unknownKeys`).
//
// RULES    History-H2: no sequence of events can make this code trap.
// READ NEXT  LeaseChange.swift

package import Bytes
package import Identifiers
package import Trace

/// One member's key-value store, including old revisions.
package struct Keyspace: Hashable, Sendable {
    /// One put or delete of one key.
    package struct Record: Hashable, Sendable {
        /// The event that reported the write.
        package let written: RevisionWritten
        /// Whether a compaction has removed the record from the file.
        package internal(set) var isRemoved = false
        /// Whether an earlier cluster wrote it, and this one began with it (InheritedKeys.swift).
        package internal(set) var isInherited = false
        package internal(set) var value = Value.traced

        /// The record's position in the store: `main` numbers the transaction, and `sub` the change within it.
        package var revision: TraceRevision { TraceRevision(main: written.main, sub: written.sub) }
        package var key: ByteSlice { written.key.slice }
    }

    /// What we have of a record's value.
    package enum Value: Hashable, Sendable {
        /// `written` has its first bytes, which are all that a trace records.
        case traced
        /// `written` has its first bytes, but we've seen all of it (RecordValues.swift).
        case stored(hasSecretKind: Bool)
        /// We only know that the key existed.
        case unknown
    }

    /// An event's effect on the records.
    package enum Change {
        case added(RevisionWritten)
        /// The store was loaded from a database file that ends at this revision.
        case rewound(to: Revision)
        /// A compaction removed these records. The list is empty if it has only just been scheduled.
        case compacted(removing: [TraceRevision])
    }

    /// Sorted by revision. Includes removed records.
    package private(set) var records: [Record] = []
    /// The store's current revision.
    package private(set) var revision = Revision.zero
    /// The revision of the last compaction, or 0. Older history can no longer be read.
    package private(set) var compacted = Revision.zero
    /// How many keys in the loaded database file have no record in this trace.
    package private(set) var unknownKeys = 0
    /// The revisions that have no events, because they arrived in a snapshot or were written while tracing was off.
    package private(set) var untraced: [ClosedRange<Revision>] = []

    package init() {}

    /// A keyspace with records that didn't come from events.
    init(_ records: [Record], revision: Revision, compacted: Revision) {
        self.revision = revision
        self.compacted = compacted
        add(records)
    }

    /// Adds records for keys that existed before the first event.
    mutating func inherit(_ inherited: [Record]) {
        add(inherited)
        unknownKeys = max(0, unknownKeys - inherited.count)
    }

    private mutating func add(_ more: [Record]) {
        records = (more + records).sorted { ($0.written.main, $0.written.sub) < ($1.written.main, $1.written.sub) }
    }

    /// Applies the member's next event. Returns its effect, or nil if it doesn't concern the records.
    @discardableResult
    package mutating func apply(_ event: Event) -> Change? {
        switch event {
        case .storeRestored(let restored):
            restore(restored)
            return .rewound(to: restored.revision)
        case .revisionWritten(let written):
            write(written)
            return .added(written)
        case .compactionScheduled(let scheduled):
            compacted = max(compacted, scheduled.revision)
            return .compacted(removing: [])
        case .compactionStep(let step):
            remove(step.removed)
            return .compacted(removing: step.removed)
        default: return nil
        }
    }

    private mutating func restore(_ restored: StoreRestored) {
        // The file can be behind what we've seen, as after a crash, or ahead of it, as after a snapshot.
        records.removeAll { $0.written.main > restored.revision }
        if revision > .zero, restored.revision > revision {
            untraced.append(Revision(rawValue: revision.rawValue + 1)...restored.revision)
        }
        revision = restored.revision
        compacted = max(.zero, restored.compacted)

        let knownKeys = Set(records.lazy.filter { !$0.isRemoved }.map(\.written.key))
        let keysInFile = max(0, restored.keys)
        unknownKeys = max(0, keysInFile - knownKeys.count)
    }

    /// Inserts a record in revision order, replacing any that has the same revision.
    private mutating func write(_ written: RevisionWritten) {
        let record = Record(written: written)
        let position = position(of: record.revision)
        if position < records.count, records[position].revision == record.revision {
            records[position] = record
        } else {
            records.insert(record, at: position)
        }
        revision = max(revision, written.main)
    }

    private mutating func remove(_ removed: [TraceRevision]) {
        for revision in removed {
            let position = position(of: revision)
            if position < records.count, records[position].revision == revision { records[position].isRemoved = true }
        }
    }

    /// The index of a revision in `records`, or the index at which it would be inserted.
    private func position(of revision: TraceRevision) -> Int {
        // New revisions usually go at the end, so check that before doing a binary search.
        if let last = records.last?.revision, (last.main, last.sub) < (revision.main, revision.sub) {
            return records.count
        }
        return records.partitioningIndex {
            ($0.revision.main, $0.revision.sub) >= (revision.main, revision.sub)
        }
    }

    /// All keys with at least one record, sorted.
    package var keys: [ByteSlice] { Set(records.map(\.key)).sorted { $0.view < $1.view } }

    /// A key's records, oldest first.
    package func records(of key: ByteSlice) -> [Record] { records.filter { $0.key == key } }

    /// What a read at `revision` finds: the newest record of the key up to that revision. Nil if there is no such
    /// record or if it is a deletion.
    package func record(of key: ByteSlice, at revision: Revision) -> Record? {
        let newest = records.last { $0.key == key && $0.written.main <= revision }
        return newest?.written.change == .put ? newest : nil
    }
}

extension CausalHistory {
    /// The keys that exist at the end of the history, sorted, except for those that the `load` command generated.
    package var storedKeys: [String] {
        let writes = (0..<count).compactMap { payload(RevisionWritten.self, at: $0) }
        var liveKeys: Set<String> = []
        for write in writes.sorted(by: { $0.main < $1.main }) {
            let key = write.key.slice.lossyText
            if write.change == .put {
                liveKeys.insert(key)
            } else {
                liveKeys.remove(key)
            }
        }
        return liveKeys.filter { !$0.hasPrefix(LoadRequest.prefix) }.sorted()
    }
}
