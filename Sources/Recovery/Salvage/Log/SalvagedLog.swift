// SalvagedLog.swift: merges the Raft logs salvaged from several members into one.
//
// Raft guarantees that all members agree on the committed entries. So one member's log can fill the holes in another's,
// and if two logs disagree about a committed entry, they must come from different cluster histories. Uncommitted
// entries can legitimately differ, so we only take those from the most up-to-date log, which would win an election.
//
// Here, 44@5 is entry 44 from term 5, and the entries before the bar are known to be committed:
//
//     m1        ... 40  41  --  43 | 44@5
//     m2        ... 40  41  42 | 43  44@4  45@4
//     result    ... 40  41  42  43 | 44@5
//
// READ NEXT  SalvagedDatabase.swift

internal import Bytes
internal import Identifiers
internal import RaftMessages
internal import WriteAheadLog

/// The best available copy of each log entry. There can still be holes, where no source has an intact copy.
struct SalvagedLog {
    /// Sorted by index.
    private(set) var entries: [SalvagedEntry] = []
    /// The last entry that any source knows to be committed.
    let highestCommitIndex: LogIndex
    /// The logs that were merged, with the most up-to-date one first.
    let memberLogs: [MemberLog]
    /// The entries dropped from writes that a power failure interrupted, or nil if there were no such writes.
    private(set) var interruptedEntries: [SalvagedEntry]?
    /// The ranges of consecutive intact entries, sorted by index.
    private var intactRanges: [ClosedRange<LogIndex>] = []

    // MARK: - Merging

    /// Merges the logs. `images` holds each database's newest image, which shows what had been applied.
    init(merging logs: [MemberLog], images: [StoreImage]) throws(SalvageError) {
        var logs = logs
        if let newest = images.max(by: { $0.position.index < $1.position.index }) {
            for index in logs.indices { logs[index].ignoreUnsyncedCommit(newest: newest) }
        }

        // Gather the evidence of what's committed. Only committed entries ever reach a database or a snapshot.
        let lastCommittedEntries = logs.compactMap { log in
            log.entries.last { $0.index <= log.commit && $0.integrity == .intact }
        }
        let committed = images.map(\.position) + logs.flatMap(\.snapshots) + lastCommittedEntries.map(\.position)
        let commitIndex = (committed.map(\.index) + logs.map(\.commit)).max() ?? .zero
        highestCommitIndex = commitIndex

        // Drop torn writes, provided that some log gets as far as the commit index without one. A power failure can't
        // remove a committed entry from every log, so otherwise we have to treat this as corruption.
        let hasInterruption = logs.contains { $0.interruption != nil }
        let reachesCommit = logs.contains { ($0.interruption?.lastIntactIndex ?? $0.lastIntact.index) >= commitIndex }
        if hasInterruption, reachesCommit {
            interruptedEntries = logs.indices.flatMap { logs[$0].dropInterruptedWrite(keeping: commitIndex) }
        }

        // Rank the logs as a Raft election would, share the evidence among them, and merge them.
        logs.sort { ($0.lastIntact.term, $0.lastIntact.index) > ($1.lastIntact.term, $1.lastIntact.index) }
        for index in logs.indices {
            for position in committed { logs[index].markCommitted(position) }
        }
        memberLogs = logs
        for index in logs.indices {
            try checkClusterID(of: logs[index])
            try merge(logs[index], includingUncommitted: index == 0)
        }

        // Terms never decrease along a log, so an entry from an older term can't follow the committed ones.
        let committedTerm = entries.last(where: \.isCommitted)?.term ?? .zero
        entries.removeAll { $0.index > commitIndex && $0.term < committedTerm && $0.integrity == .intact }
        findIntactRanges()
    }

    private func checkClusterID(of log: MemberLog) throws(SalvageError) {
        guard let reference = memberLogs.first(where: { $0.owner != nil }) else { return }
        if let clusterID = log.owner?.clusterID, clusterID != reference.owner?.clusterID {
            throw .differentHistories(reference.source, log.source, because: "their WALs belong to different clusters")
        }
    }

    /// Merges one log into `entries`. Where both have an entry, the existing one stays unless its integrity is lower.
    private mutating func merge(_ log: MemberLog, includingUncommitted: Bool) throws(SalvageError) {
        var merged: [SalvagedEntry] = []
        var remaining = entries[...]
        for var candidate in log.entries where includingUncommitted || candidate.index <= highestCommitIndex {
            candidate.isCommitted = candidate.index <= log.commit && candidate.integrity == .intact

            // The cluster committed some entry at this index, but we can't be sure that it was this one.
            if !candidate.isCommitted, candidate.index <= highestCommitIndex {
                candidate.integrity = min(candidate.integrity, .unchecked)
            }

            while let next = remaining.first, next.index < candidate.index { merged.append(remaining.removeFirst()) }
            if let existing = remaining.first, existing.index == candidate.index {
                // The same entry can be encoded in different ways, so decode the two if their bytes differ.
                let areBothCommitted = existing.isCommitted && candidate.isCommitted
                if areBothCommitted, existing.record != candidate.record, existing.entry != candidate.entry {
                    throw .differentHistories(
                        memberLogs[0].source, log.source, because: "entry \(candidate.index) differs in their WALs")
                }
                remaining.removeFirst()
                if existing.integrity >= candidate.integrity { candidate = existing }
            }
            merged.append(candidate)
        }
        entries = merged + remaining
    }

    private mutating func findIntactRanges() {
        for entry in entries where entry.integrity == .intact {
            if let range = intactRanges.last, range.upperBound.next == entry.index {
                intactRanges[intactRanges.count - 1] = range.lowerBound...entry.index
            } else {
                intactRanges.append(entry.index...entry.index)
            }
        }
    }

    // MARK: - Queries

    var lastIndex: LogIndex { entries.last?.index ?? .zero }
    /// Whether the cluster may have been restored from a backup, in which case it already had keys before entry 1.
    var mayBeRestored: Bool { memberLogs.contains(where: \.mayBeRestored) }
    /// Whether replaying the log into an empty store reproduces the cluster's history.
    var startsFromEmptyStore: Bool { intactRanges.first?.lowerBound == 1 && !mayBeRestored }

    /// Whether corruption may be hiding entries after the last one.
    var isTorn: Bool {
        // We only disregard a torn log if the merged log gets further and at least two logs end cleanly. A single clean
        // log could belong to a member that was lagging behind.
        let cleanLogCount = memberLogs.count { !$0.entries.isEmpty && !$0.isTorn }
        return memberLogs.contains { $0.isTorn && ($0.lastIntact.index >= lastIndex || cleanLogCount < 2) }
    }

    /// Whether every entry from `first` through `last` is intact. True if the range is empty.
    func isIntact(from first: LogIndex, to last: LogIndex) -> Bool {
        first > last || intactRange(at: first)?.contains(last) == true
    }

    /// Returns the range of consecutive intact entries around `index`, or nil if that entry isn't intact.
    func intactRange(at index: LogIndex) -> ClosedRange<LogIndex>? {
        let offset = intactRanges.partitionPoint { $0.upperBound < index }
        return offset < intactRanges.count && intactRanges[offset].contains(index) ? intactRanges[offset] : nil
    }

    /// Returns the entries that we have from `first` through `last`, whatever their integrity.
    func entries(from first: LogIndex, to last: LogIndex) -> ArraySlice<SalvagedEntry> {
        let start = entries.partitionPoint { $0.index < first }
        let end = entries.partitionPoint { $0.index <= last }
        return entries[start..<max(start, end)]
    }

    /// Returns the possible effects of each intact entry from `first` through `last`.
    func effects(from first: LogIndex, to last: LogIndex) -> some Sequence<EntryEffects> {
        entries(from: first, to: last).lazy.compactMap { $0.integrity == .intact ? EntryEffects($0.entry) : nil }
    }
}
