// Log.swift: a member's in-memory Raft log, and how much of it is durable, committed and applied.
//
// Each member keeps its recent entries in memory. They're also written to the write-ahead log (WAL), but the leader
// replicates them from here. Writing, committing and applying all run at their own pace, so we track six indexes:
//
//        base            applied  applying      committed       last
//         |                 |        |             |              |
//     ....[######################################################]
//                                          |
//                                       durable   (before or after committed)
//
//     base        Entries up to here have been compacted away. A snapshot stands in for them.
//     applied     The state machine has finished applying entries up to here.
//     applying    Entries up to here have been handed to the state machine.
//     committed   Entries up to here are on a quorum's disks and will never change.
//     durable     This member's disk matches the log up to here, so it may acknowledge these entries.
//     last        The end of the log. A new leader may still replace anything after committed.
//
// A quorum doesn't have to include this member, so its state machine may get a committed entry before its disk does. A
// crash at that point loses our copy of the entry, and it must lose the entry's changes too, or the state machine would
// restart ahead of its log. The caller therefore keeps those changes in memory until the entry is durable.
//
// COST       Appending or reading an entry takes constant time. Compaction copies the remaining entries, but not their
//            data.
// IN ETCD    log.go in the raft library: raftLog. It calls entries that aren't on disk yet "unstable".
// READ NEXT  Progress.swift

import Bytes
package import Identifiers
package import RaftMessages

extension Raft {
    /// Identifies an entry by its index and the term of the leader that created it. If two logs contain the same
    /// position, they're identical up to that entry (the Log Matching Property; paper, 5.3).
    package struct Position: Hashable, Sendable {
        package var index: LogIndex
        package var term: Term

        package init(index: LogIndex, term: Term) {
            self.index = index
            self.term = term
        }

        /// Whether a log that ends here is at least as up to date as one that ends at `other` (paper, 5.4.1).
        package func isAtLeastAsRecent(as other: Position) -> Bool {
            // The later term wins, and length only breaks ties. Length alone would favor a partitioned leader that kept
            // appending entries while missing the ones its successor committed.
            if term != other.term { return term > other.term }
            return index >= other.index
        }
    }

    /// One member's copy of the Raft log.
    package struct Log: Sendable {
        package private(set) var entries: [Entry] = []
        /// The total size of the entries' data.
        package private(set) var sizeBytes = 0
        /// The last compacted entry, right before the log starts. We keep its term because an append that starts at
        /// `first` needs it for the consistency check (Replication.swift).
        package private(set) var base: Position
        /// The last entry, or `base` if the log is empty.
        package private(set) var last: Position
        /// The commit index: the last entry this member knows to be committed.
        package private(set) var committed: LogIndex
        /// The last entry that has been fsynced to this member's disk.
        package private(set) var durable: LogIndex
        /// The last entry handed to the state machine, which may not have applied it yet.
        package private(set) var applying: LogIndex
        /// The applied index: the last entry the state machine has finished applying.
        package private(set) var applied: LogIndex

        /// Creates a log from entries that follow `base` and are already durable.
        package init(base: Position, entries: [Entry] = [], committed: LogIndex, applied: LogIndex) {
            self.base = base
            last = base
            self.committed = max(committed, base.index)
            applying = max(applied, base.index)
            self.applied = applying
            durable = base.index
            append(entries)
            durable = last.index
            precondition(
                self.committed <= last.index,
                "Raft-L1: entry \(committed) is committed, but the log ends at \(last.index)")
            precondition(
                applying <= self.committed,
                "Raft-L1: entry \(applied) is applied, but only \(self.committed) is committed")
        }

        /// The index of the first entry, or of the next one if the log is empty.
        package var first: LogIndex { base.index.next }

        /// The entry at `index`, which must be between `first` and `last`.
        package subscript(index: LogIndex) -> Entry {
            @inline(__always) get {
                precondition(index > base.index && index <= last.index, "Raft-L1: entry \(index) is not in this log")
                return entries[index - first]
            }
        }

        /// The data size of an entry between `first` and `last`. Unlike the subscript, this doesn't copy the entry.
        package func size(at index: LogIndex) -> Int { entries[index - first].data.count }

        /// The term of the entry at `index`, or nil if that's before `base` or after `last`.
        @inline(__always)
        package func term(at index: LogIndex) -> Term? {
            if index == last.index { return last.term }
            if index == base.index { return base.term }
            guard index > base.index, index < last.index else { return nil }
            return entries[index - first].term
        }

        /// Whether the log has an entry with this index and term, which implies that all earlier entries match too.
        @inline(__always)
        package func contains(_ position: Position) -> Bool { term(at: position.index) == position.term }

        /// Returns as many of the entries in `from...end` as fit in `limit` bytes of data. The first is always
        /// included, so an oversized entry can't stall replication.
        package func entries(from: LogIndex, through end: LogIndex, limit: Int) -> [Entry] {
            guard from <= end else { return [] }
            var index = from
            var bytes = entries[from - first].data.count
            while index < end {
                bytes += entries[index.next - first].data.count
                if bytes > limit { break }
                index = index.next
            }
            return Array(entries[from - first...index - first])
        }

        /// The indexes of the membership changes that come after `index`, in order.
        func changes(after index: LogIndex) -> [LogIndex] {
            let skipped = max(index, base.index) - base.index
            return entries[skipped...].filter(\.isChange).map(\.index)
        }

        // MARK: Appending and deleting

        /// Appends `new[start...]`. The entries must continue the log without a gap or a decrease in term.
        package mutating func append(_ new: [Entry], from start: Int = 0) {
            for entry in new[start...] {
                precondition(
                    entry.index == last.index.next && entry.term >= last.term,
                    "Raft-L2: entry \(entry.index) of term \(entry.term) cannot follow \(last.index) of \(last.term)"
                )
                entries.append(entry)
                sizeBytes += entry.data.count
                last = Position(index: entry.index, term: entry.term)
            }
        }

        /// Deletes the entries from `index` on, because they conflict with the leader's. They must be uncommitted.
        package mutating func truncate(from index: LogIndex) {
            precondition(index > committed, "Raft-L3: entry \(index) cannot be replaced, \(committed) is committed")
            let end = Position(index: index.previous, term: term(at: index.previous)!)
            let keptCount = end.index - base.index
            remove(keptCount..<entries.count)
            last = end

            // The disk may hold the deleted entries, but it doesn't have the ones that will take over their indexes.
            durable = min(durable, last.index)
        }

        /// Discards the entries through `index`. They must have been applied, so that a snapshot can stand in for them.
        package mutating func compact(through index: LogIndex) {
            guard index > base.index else { return }
            precondition(index <= applied, "Raft-L1: cannot delete entry \(index), only \(applied) is applied")
            let end = Position(index: index, term: term(at: index)!)
            remove(0..<index - base.index)
            base = end
        }

        private mutating func remove(_ offsets: Range<Int>) {
            for offset in offsets { sizeBytes -= entries[offset].data.count }
            entries.removeSubrange(offsets)
        }

        /// Replaces the whole log with a snapshot, which is committed but not yet durable or applied.
        package mutating func restore(_ snapshot: Position) {
            precondition(
                snapshot.index > committed,
                "Raft-L3: a snapshot at \(snapshot.index) would replace committed entries up to \(committed)")
            entries = []
            sizeBytes = 0

            // Only our committed entries are sure to agree with the snapshot. Anything the disk has beyond them no
            // longer counts as durable.
            durable = min(durable, committed)
            base = snapshot
            last = snapshot
            committed = snapshot.index
        }

        // MARK: Advancing the indexes

        /// Advances the commit index. It must never move backward or past the end of the log.
        package mutating func commit(through index: LogIndex) {
            precondition(
                index >= committed && index <= last.index,
                "Raft-L4: cannot commit \(index) after \(committed) in a log that ends at \(last.index)"
            )
            committed = index
        }

        /// Records that this member's disk has everything up to `index`.
        package mutating func markDurable(through index: LogIndex) { durable = max(durable, min(index, last.index)) }

        /// Records that everything up to `index` has been handed to the state machine.
        package mutating func markApplying(through index: LogIndex) { applying = max(applying, index) }

        /// Records that the state machine has applied everything up to `index`.
        package mutating func markApplied(through index: LogIndex) {
            precondition(
                index <= applying,
                "Raft-L1: entry \(index) is applied, but the state machine only received \(applying)")
            applied = max(applied, index)
        }

        // MARK: Comparing logs

        /// Finds the last entry at or before `index` that could match another log, given that the other log's terms up
        /// to `index` are at most `limit`. The returned term is zero if the search ran into compacted entries.
        ///
        /// Both sides use this after a rejected append (findConflictByTerm in etcd). Each number below is a term:
        ///
        ///     index    1  2  3  4  5  6  7  8  9
        ///     leader   1  3  3  3  5  5  5  5  5      The leader sends an append after entry 9 (term 5). The follower
        ///     follower 1  1  1  1  2  2               rejects it with the hint "6, term 2". The leader has no term 2.
        ///              ^                              Its last entry with a term <= 2 is 1, so it continues there:
        ///              +-- next probe                 one round trip skips whole terms.
        package func agreement(notAfter index: LogIndex, termAtMost limit: Term) -> Position {
            // Walk back past every entry with a term above `limit`, since the other log can't have those. The entry we
            // stop at is only a candidate, and the leader's next probe will check whether it really matches.
            var index = index
            while index > .zero {
                guard let term = term(at: index) else { return Position(index: index, term: .zero) }
                if term <= limit { return Position(index: index, term: term) }
                index = index.previous
            }
            return Position(index: .zero, term: .zero)
        }
    }
}
