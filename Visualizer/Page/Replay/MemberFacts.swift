// MemberFacts.swift: records each member's role, faults and Raft log for the replay page.
//
// `HistoryCursor` reconstructs a member's state (a `Replica`) from its trace events. After each step, we copy that
// state into fact tables, which only add a row when a value has changed (FactTable.swift).
//
// Traces can be incomplete. One may start in the middle of a run, and a member without a trace is only inferred from
// the messages it exchanged with others. We mark what we don't know, so the page doesn't present a guess as fact.
//
// READ NEXT  RingFacts.swift

import Diagrams
import Identifiers
import Trace
import TraceModel

/// Collects the facts for the page's member and log views.
struct MemberFacts: Sendable {
    private enum EntryType: String { case request, empty, confChange }
    private enum FaultKind: String { case cutLinks, slowDisk, hungDisk }
    /// A member can have a network fault and a disk fault at the same time.
    private enum FaultSlot: Int { case network, disk }

    /// A restart reports the whole log, but the ring view only has space for the last few entries.
    private static let ringEntryLimit = 8

    private let logHistory: LogHistory
    /// Whether to collect only what the animated ring of members needs.
    private let isRingOnly: Bool
    private var roles = FactTable()
    private var faults = FactTable()
    private var unrecorded = FactTable()
    private var logs = FactTable()
    private var entries = FactTable()
    private var conflicts = FactTable()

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

    /// Records what `step` changed. The cursor must be just past the step's event.
    mutating func add(_ step: ReplayStep, _ cursor: HistoryCursor, _ context: ReplayContext) {
        let id = step.record.member
        guard !(isRingOnly && step.isMessage), let replica = cursor.replicas[id] else { return }

        addRole(step, replica, isKnown: cursor.knowsRole(of: id), context)
        addLogIndexes(step, replica, isInferred: context.history.isInferred(id))
        addEntries(step, replica, context)
        if step.isAny(of: Milestone.disturbances) { addFaults(step, context) }

        if isRingOnly { return }
        addCoverage(step, context)
        if step.occurrence.milestone != nil { addConflicts(step, cursor.replicas, context) }
    }

    /// Records the member's term and Raft role. If it's paused or down, that takes the place of the role.
    private mutating func addRole(_ step: ReplayStep, _ replica: Replica, isKnown: Bool, _ context: ReplayContext) {
        let raftRole = isKnown ? context.narrator.role(of: replica) : "unknown"
        let role = replica.activity == .running ? raftRole : "\(replica.activity)"
        roles.set(
            FactTable.Subject(member: step.member), at: step.number,
            [
                "member": FactValue(step.member),
                "role": .text(role),
                "term": isKnown ? FactValue(replica.term) : FactValue(nil),
                "isRemoved": FactValue(replica.activity == .down && replica.isRemoved),
            ])
    }

    /// Records where the log starts and ends, and how much of it is committed, fsynced and applied.
    private mutating func addLogIndexes(_ step: ReplayStep, _ replica: Replica, isInferred: Bool) {
        // If the trace starts in the middle of a run, zero only means that no event has reported the index yet.
        let unknown = FactValue(nil)
        func valueIfKnown(_ index: LogIndex) -> FactValue {
            replica.isLogStartKnown || index > .zero ? FactValue(index) : unknown
        }

        logs.set(
            FactTable.Subject(member: step.member), at: step.number,
            [
                "member": FactValue(step.member),
                "first": FactValue(replica.first),
                "last": FactValue(replica.last),
                "isComplete": FactValue(replica.isLogStartKnown),
                "commit": valueIfKnown(replica.commit),
                "durable": isInferred ? unknown : valueIfKnown(replica.durable),
                "applied": isInferred ? unknown : valueIfKnown(replica.applied),
            ])
    }

    /// Keeps one fact for each entry in the member's log.
    private mutating func addEntries(_ step: ReplayStep, _ replica: Replica, _ context: ReplayContext) {
        let first = Int(clamping: replica.first.rawValue)
        let last = Int(clamping: replica.last.rawValue)

        // An append only affects the end of the log. After any other change, we drop the entries that are gone and
        // check all the remaining ones.
        var changedCount = replica.entries.count
        switch step.occurrence.milestone {
        case .append: changedCount = min(changedCount, step.occurrence.appendedCount)
        case .recovery, .truncation, .snapshot, .compaction:
            entries.end(of: step.member, at: step.number) { $0.item < first || $0.item > last }
        default: return
        }
        if isRingOnly { changedCount = min(changedCount, Self.ringEntryLimit) }

        for position in replica.entries.indices.suffix(changedCount) {
            let index = LogIndex(rawValue: replica.first.rawValue &+ UInt64(position))
            let entry = replica.entries[position]
            let previousTerm = replica.term(at: LogIndex(rawValue: index.rawValue &- 1))
            entries.set(
                FactTable.Subject(member: step.member, item: Int(clamping: index.rawValue)), at: step.number,
                [
                    "member": FactValue(step.member),
                    "index": FactValue(index),
                    "term": FactValue(entry.term),
                    "type": .text(entryType(of: entry, at: index).rawValue),
                    "command": .text(context.narrator.command(entry, at: index, in: logHistory)),
                    "label": .text(context.narrator.label(at: index, in: replica, logHistory)),
                    "beginsTerm": FactValue(previousTerm != entry.term),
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
    private mutating func addConflicts(_ step: ReplayStep, _ replicas: [MemberID: Replica], _ context: ReplayContext) {
        let leader = context.names.members.compactMap { replicas[$0] }.leader
        for (member, id) in context.names.members.enumerated() {
            let indexes = leader.flatMap { replicas[id]?.conflicts(with: $0) } ?? []
            guard let first = indexes.first, let last = indexes.last else {
                conflicts.end(FactTable.Subject(member: member), at: step.number)
                continue
            }
            conflicts.set(
                FactTable.Subject(member: member), at: step.number,
                ["member": FactValue(member), "first": FactValue(first), "last": FactValue(last)])
        }
    }

    /// Records the injected faults that are active on the step's member.
    private mutating func addFaults(_ step: ReplayStep, _ context: ReplayContext) {
        let activeFaults = context.history.memberFaults(after: step.event)
        let hasCutLinks = activeFaults.contains(where: \.isLinkFault)
        setFault(hasCutLinks ? .cutLinks : nil, in: .network, at: step)

        var diskFault: FaultKind?
        if let latest = activeFaults.last(where: \.target.isDisk) {
            diskFault = latest.target == .hangingDisk ? .hungDisk : .slowDisk
        }
        setFault(diskFault, in: .disk, at: step)
    }

    private mutating func setFault(_ kind: FaultKind?, in slot: FaultSlot, at step: ReplayStep) {
        let subject = FactTable.Subject(member: step.member, item: slot.rawValue)
        if let kind {
            faults.set(subject, at: step.number, ["member": FactValue(step.member), "kind": .text(kind.rawValue)])
        } else {
            faults.end(subject, at: step.number)
        }
    }

    /// Marks the members whose traces do not cover this step. The page shows their last state, and says so.
    private mutating func addCoverage(_ step: ReplayStep, _ context: ReplayContext) {
        for (member, id) in context.names.members.enumerated() {
            if member == step.member || context.history.isRecorded(id, at: step.event) {
                unrecorded.end(FactTable.Subject(member: member), at: step.number)
            } else {
                unrecorded.set(FactTable.Subject(member: member), at: step.number, ["member": FactValue(member)])
            }
        }
    }
}
