// SalvagedLog.swift: one log from the logs of several members.
//
// All members have the same committed entries, so one log can fill the holes of another, and two that differ belong to
// different histories. The entries after those come from the log that would win an election.
//
//     m1        ... 40  41  --  43 | 44@5              before the bar: known to be committed
//     m2        ... 40  41  42 | 43  44@4  45@4
//     result    ... 40  41  42  43 | 44@5
//
// READ NEXT  SalvagedDatabase.swift

internal import Bytes
internal import Identifiers
internal import RaftMessages
internal import WriteAheadLog

struct SalvagedLog {
    /// In ascending order.
    private(set) var entries: [SalvagedEntry] = []
    /// The last entry that any source knows to be committed.
    let highestCommitIndex: LogIndex
    /// The newest first.
    let memberLogs: [MemberLog]
    /// What is left of the writes that a power failure has interrupted. Nil if there were none.
    private(set) var interruptedEntries: [SalvagedEntry]?
    /// The ranges of intact entries, in ascending order.
    private var runs: [ClosedRange<LogIndex>] = []

    init(_ logs: [MemberLog], beside images: [StoreImage]) throws(SalvageError) {
        var logs = logs
        if let newest = images.max(by: { $0.position.index < $1.position.index }) {
            for index in logs.indices { logs[index].ignoreUnsyncedCommit(newest: newest) }
        }
        let own = logs.compactMap { log in log.entries.last { $0.index <= log.commit && $0.integrity == .intact } }
        let known = images.map(\.position) + logs.flatMap(\.snapshots) + own.map(\.position)
        let reaches = (known.map(\.index) + logs.map(\.commit)).max() ?? .zero
        // A power failure takes no committed entry from all logs. If one is missing, the damage has another cause.
        if logs.contains(where: { $0.interruption != nil }),
            logs.contains(where: { $0.interruption?.after ?? $0.last.index >= reaches })
        {
            interruptedEntries = logs.indices.flatMap { logs[$0].dropInterruptedWrite(keeping: reaches) }
        }
        logs.sort { ($0.last.term, $0.last.index) > ($1.last.term, $1.last.index) }
        for index in logs.indices { for position in known { logs[index].markCommitted(position) } }
        memberLogs = logs
        self.highestCommitIndex = reaches
        for index in logs.indices { try add(logs[index], isNewest: index == 0) }
        let term = entries.last(where: \.isCommitted)?.term ?? .zero
        entries.removeAll { $0.index > reaches && $0.term < term && $0.integrity == .intact }
        for slot in entries where slot.integrity == .intact {
            if let run = runs.last, run.upperBound.next == slot.index {
                runs[runs.count - 1] = run.lowerBound...slot.index
            } else {
                runs.append(slot.index...slot.index)
            }
        }
    }

    private mutating func add(_ log: MemberLog, isNewest: Bool) throws(SalvageError) {
        let first = memberLogs.first { $0.owner != nil }
        if let first, let cluster = log.owner?.clusterID, cluster != first.owner?.clusterID {
            throw .differentHistories(first.source, log.source, because: "their WALs belong to different clusters")
        }
        var merged: [SalvagedEntry] = []
        var others = entries[...]
        for var slot in log.entries where isNewest || slot.index <= highestCommitIndex {
            slot.isCommitted = slot.index <= log.commit && slot.integrity == .intact
            // Some entry is committed at this index, but it may be another one.
            if !slot.isCommitted, slot.index <= highestCommitIndex { slot.integrity = min(slot.integrity, .unchecked) }
            while let other = others.first, other.index < slot.index { merged.append(others.removeFirst()) }
            if let other = others.first, other.index == slot.index {
                if other.isCommitted, slot.isCommitted, other.record != slot.record, other.entry != slot.entry {
                    throw .differentHistories(
                        memberLogs[0].source, log.source, because: "entry \(slot.index) differs in their WALs")
                }
                others.removeFirst()
                if other.integrity >= slot.integrity { slot = other }
            }
            merged.append(slot)
        }
        entries = merged + others
    }

    var lastIndex: LogIndex { entries.last?.index ?? .zero }
    var mayBeRestored: Bool { memberLogs.contains(where: \.mayBeRestored) }
    /// Whether applying the log to an empty store repeats the history of the cluster.
    var startsFromEmptyStore: Bool { runs.first?.lowerBound == 1 && !mayBeRestored }

    /// Whether damage may hide entries after the last one. A single intact log may be that of a member that has lagged.
    var isTorn: Bool {
        let intact = memberLogs.count { !$0.entries.isEmpty && !$0.isTorn }
        return memberLogs.contains { $0.isTorn && ($0.last.index >= lastIndex || intact < 2) }
    }

    /// Whether all entries from `first` to `last` are intact.
    func isIntact(from first: LogIndex, to last: LogIndex) -> Bool {
        first > last || intactRange(at: first)?.contains(last) == true
    }

    /// The intact entries around this one, up to the nearest holes. Nil if it is not intact.
    func intactRange(at index: LogIndex) -> ClosedRange<LogIndex>? {
        let runIndex = runs.partitionPoint { $0.upperBound < index }
        return runIndex < runs.count && runs[runIndex].contains(index) ? runs[runIndex] : nil
    }

    func entries(from first: LogIndex, to last: LogIndex) -> ArraySlice<SalvagedEntry> {
        let start = entries.partitionPoint { $0.index < first }
        return entries[start..<max(start, entries.partitionPoint { $0.index <= last })]
    }

    /// What the intact entries in a range may have done.
    func effects(from first: LogIndex, to last: LogIndex) -> some Sequence<EntryEffects> {
        entries(from: first, to: last).lazy.compactMap { $0.integrity == .intact ? EntryEffects($0.entry) : nil }
    }
}
