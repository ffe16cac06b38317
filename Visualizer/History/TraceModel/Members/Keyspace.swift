// Keyspace.swift: the keys of one member in all their revisions, replayed from its events.
//
//     revision           2      3      4      5      6
//     key x              put    .      put    .      .          revision-written adds a record
//     key y              .      put    .      delete put        a delete ends a generation, the next put starts another
//     compaction at 4    gone   kept   kept                     compaction-step removes records that no read needs
//
// This code does not know etcd's rules for what a compaction keeps. A record counts as removed only when an event
// reports its removal. Tests can therefore compare these events with the rules.
//
// AFTER A RESTART, the store has only the revisions that were in its file. `store-restored` reports the last of them.
// Later revisions existed only in memory: they are dropped here too, and are written again when the log is replayed.
// If a trace begins in the middle of a member's history, the number of existing keys is known but not their names.
// `unknownKeys` counts them.
//
// RULES    TraceModel-H2: no sequence of events can make this code trap.
// READ NEXT  LeaseChange.swift

package import Bytes
package import Identifiers
package import Trace

/// All revisions of all keys of one member.
package struct Keyspace: Hashable, Sendable {
    package struct Record: Hashable, Sendable {
        /// The event that reported the write.
        package let written: RevisionWritten
        /// Whether a compaction has removed the record from the file.
        package internal(set) var isRemoved = false

        /// The revision under which the record is stored in the bucket `key`.
        package var revision: TraceRevision { TraceRevision(main: written.main, sub: written.sub) }
        package var key: ByteSlice { written.key.slice }
    }

    package enum Change {
        case added(RevisionWritten)
        /// The store was read from a file, and has no later revisions.
        case rewound(to: Revision)
        case compacted(removing: [TraceRevision])
    }

    /// Sorted by revision. Includes removed records.
    package private(set) var records: [Record] = []
    /// The latest revision of the store.
    package private(set) var revision = Revision.zero
    /// The revision of the last compaction, or 0. Older history can no longer be read.
    package private(set) var compacted = Revision.zero
    /// The number of keys that the store found in its file and that no event in this trace describes.
    package private(set) var unknownKeys = 0
    /// Revisions that no event describes, because they came with a snapshot or were written in a run without a trace.
    package private(set) var untraced: [ClosedRange<Revision>] = []

    package init() {}

    /// Applies the next event of the member, and returns its effect on the records.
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

    /// The position of a revision, or where it would be inserted. New revisions are usually appended.
    private func position(of revision: TraceRevision) -> Int {
        if let last = records.last?.revision, (last.main, last.sub) < (revision.main, revision.sub) {
            return records.count
        }
        return records.partitioningIndex {
            ($0.revision.main, $0.revision.sub) >= (revision.main, revision.sub)
        }
    }

    /// All keys with at least one record, sorted.
    package var keys: [ByteSlice] { Set(records.map(\.key)).sorted { $0.view < $1.view } }

    /// Oldest first.
    package func records(of key: ByteSlice) -> [Record] { records.filter { $0.key == key } }

    /// What a read at `revision` finds: the newest record of the key up to that revision. Nil if there is no such
    /// record or if it is a deletion.
    package func record(of key: ByteSlice, at revision: Revision) -> Record? {
        let newest = records.last { $0.key == key && $0.written.main <= revision }
        return newest?.written.change == .put ? newest : nil
    }
}

extension CausalHistory {
    /// The keys whose last recorded change is a put, sorted. Those of the `load` command are left out.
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
