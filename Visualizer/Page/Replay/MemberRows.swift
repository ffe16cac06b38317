// MemberRows.swift: records each member's role, faults and Raft log for the replay page.
//
// `HistoryCursor` reconstructs a member's state (a `Replica`) from its trace events. After each event, we copy that
// state into tables, which only add a row when a value has changed (Table.swift).
//
// Traces can be incomplete. One may start in the middle of a run, and a member without a trace is only inferred from
// the messages it exchanged with others. We mark what we don't know, so the page doesn't present a guess as fact.
//
// READ NEXT  RingRows.swift

import Drawing
import History
import Identifiers
import Trace

/// Collects the rows for the page's member and log views.
struct MemberRows: Sendable {
    private enum EntryType: String { case request, empty, confChange }
    private enum FaultKind: String { case cutLinks, slowDisk, hungDisk }
    /// A member can have a network fault and a disk fault at the same time.
    private enum FaultSlot: Int { case network, disk }

    /// A restart reports the whole log, but the ring view only has space for the last few entries.
    private static let ringEntryLimit = 8

    private let logHistory: LogHistory
    /// Whether to collect only what the animated ring of members needs.
    private let isRingOnly: Bool
    private var roles = Table()
    private var faults = Table()
    private var unrecorded = Table()
    private var logs = Table()
    private var entries = Table()
    private var conflicts = Table()

    var tables: [NamedTable] {
        [
            NamedTable("roles", roles),
            NamedTable("faults", faults),
            NamedTable("unrecorded", unrecorded),
            NamedTable("logs", logs),
            NamedTable("entries", entries),
            NamedTable("conflicts", conflicts),
        ]
    }

    init(_ context: ReplayContext, isRingOnly: Bool) {
        logHistory = LogHistory(context.history)
        self.isRingOnly = isRingOnly
    }

    /// Records what `event` changed. The cursor must be just past the event.
    mutating func add(_ event: ReplayEvent, _ cursor: HistoryCursor, _ context: ReplayContext) {
        let id = event.record.member
        guard !(isRingOnly && event.isMessage), let replica = cursor.replicas[id] else { return }

        addRole(event, replica, isKnown: cursor.knowsRole(of: id), context)
        addLogIndexes(event, replica, isInferred: context.history.isInferred(id))
        addEntries(event, replica, context)
        if event.isAny(of: EventMeaning.disturbances) { addFaults(event, context) }

        if isRingOnly { return }
        addCoverage(event, context)
        if event.occurrence.meaning != nil { addConflicts(event, cursor.replicas, context) }
    }

    /// Records the member's term and Raft role. If it's paused or down, that takes the place of the role.
    private mutating func addRole(_ event: ReplayEvent, _ replica: Replica, isKnown: Bool, _ context: ReplayContext) {
        let raftRole = isKnown ? context.narrator.role(of: replica) : "unknown"
        let role = replica.activity == .running ? raftRole : "\(replica.activity)"
        roles.set(
            Table.Subject(member: event.member), at: event.number,
            [
                "member": Cell(event.member),
                "role": .text(role),
                "term": isKnown ? Cell(replica.term) : Cell(nil),
                "isRemoved": Cell(replica.activity == .down && replica.isRemoved),
            ])
    }

    /// Records where the log starts and ends, and how much of it is committed, fsynced and applied.
    private mutating func addLogIndexes(_ event: ReplayEvent, _ replica: Replica, isInferred: Bool) {
        // If the trace starts in the middle of a run, zero only means that no event has reported the index yet.
        let unknown = Cell(nil)
        func valueIfKnown(_ index: LogIndex) -> Cell {
            replica.isLogStartKnown || index > .zero ? Cell(index) : unknown
        }

        logs.set(
            Table.Subject(member: event.member), at: event.number,
            [
                "member": Cell(event.member),
                "first": Cell(replica.first),
                "last": Cell(replica.last),
                "isComplete": Cell(replica.isLogStartKnown),
                "commit": valueIfKnown(replica.commit),
                "durable": isInferred ? unknown : valueIfKnown(replica.durable),
                "applied": isInferred ? unknown : valueIfKnown(replica.applied),
            ])
    }

    /// Keeps one row for each entry in the member's log.
    private mutating func addEntries(_ event: ReplayEvent, _ replica: Replica, _ context: ReplayContext) {
        let first = Int(clamping: replica.first.rawValue)
        let last = Int(clamping: replica.last.rawValue)

        // An append only affects the end of the log. After any other change, we drop the entries that are gone and
        // check all the remaining ones.
        var changedCount = replica.entries.count
        switch event.occurrence.meaning {
        case .append: changedCount = min(changedCount, event.occurrence.appendedCount)
        case .recovery, .truncation, .snapshot, .compaction:
            entries.end(of: event.member, at: event.number) { $0.item < first || $0.item > last }
        default: return
        }
        if isRingOnly { changedCount = min(changedCount, Self.ringEntryLimit) }

        for position in replica.entries.indices.suffix(changedCount) {
            let index = LogIndex(rawValue: replica.first.rawValue &+ UInt64(position))
            let entry = replica.entries[position]
            let previousTerm = replica.term(at: LogIndex(rawValue: index.rawValue &- 1))
            entries.set(
                Table.Subject(member: event.member, item: Int(clamping: index.rawValue)), at: event.number,
                [
                    "member": Cell(event.member),
                    "index": Cell(index),
                    "term": Cell(entry.term),
                    "type": .text(entryType(of: entry, at: index).rawValue),
                    "command": .text(context.narrator.command(entry, at: index, in: logHistory)),
                    "label": .text(context.narrator.label(at: index, in: replica, logHistory)),
                    "beginsTerm": Cell(previousTerm != entry.term),
                ])
        }
    }

    private func entryType(of entry: TraceEntry, at index: LogIndex) -> EntryType {
        guard entry.kind == .normal else { return .confChange }

        // An entry with no data and no client request behind it, such as the one a new leader appends, is empty.
        let isEmpty = entry.sizeBytes == 0 && logHistory.arrival(of: index, entry.term) == nil
        return isEmpty ? .empty : .request
    }

    /// Records which of each member's entries conflict with the leader's log. We check every member, since a new leader
    /// or a change to its log affects them all.
    private mutating func addConflicts(_ event: ReplayEvent, _ replicas: [MemberID: Replica], _ context: ReplayContext)
    {
        let leader = context.names.members.compactMap { replicas[$0] }.leader
        for (member, id) in context.names.members.enumerated() {
            let indexes = leader.flatMap { replicas[id]?.conflicts(with: $0) } ?? []
            guard let first = indexes.first, let last = indexes.last else {
                conflicts.end(Table.Subject(member: member), at: event.number)
                continue
            }
            conflicts.set(
                Table.Subject(member: member), at: event.number,
                ["member": Cell(member), "first": Cell(first), "last": Cell(last)])
        }
    }

    /// Records the injected faults that are active on the event's member.
    private mutating func addFaults(_ event: ReplayEvent, _ context: ReplayContext) {
        let activeFaults = context.history.memberFaults(after: event.index)
        let hasCutLinks = activeFaults.contains(where: \.isLinkFault)
        setFault(hasCutLinks ? .cutLinks : nil, in: .network, at: event)

        var diskFault: FaultKind?
        if let latest = activeFaults.last(where: \.target.isDisk) {
            diskFault = latest.target == .hangingDisk ? .hungDisk : .slowDisk
        }
        setFault(diskFault, in: .disk, at: event)
    }

    private mutating func setFault(_ kind: FaultKind?, in slot: FaultSlot, at event: ReplayEvent) {
        let subject = Table.Subject(member: event.member, item: slot.rawValue)
        if let kind {
            faults.set(subject, at: event.number, ["member": Cell(event.member), "kind": .text(kind.rawValue)])
        } else {
            faults.end(subject, at: event.number)
        }
    }

    /// Marks the members whose traces do not cover this event. The page shows their last state, and says so.
    private mutating func addCoverage(_ event: ReplayEvent, _ context: ReplayContext) {
        for (member, id) in context.names.members.enumerated() {
            if member == event.member || context.history.isRecorded(id, at: event.index) {
                unrecorded.end(Table.Subject(member: member), at: event.number)
            } else {
                unrecorded.set(Table.Subject(member: member), at: event.number, ["member": Cell(member)])
            }
        }
    }
}
