// MemberFacts.swift: the role, the faults and the log of each member, at every step.
//
// `HistoryCursor` replays the events. After each step, this file compares the result with the facts that hold, and replaces
// those that have changed.
//
// READ NEXT  RingFacts.swift

import Diagrams
import Identifiers
import Trace
import TraceModel

/// The facts for the views of the members and of the logs.
struct MemberFacts: Sendable {
    private enum EntryType: String { case request, empty, confChange }
    private enum FaultKind: String { case cutLinks, slowDisk, hungDisk }

    private let contents: LogHistory
    private let isRingOnly: Bool
    private var roles = FactTable()
    private var faults = FactTable()
    private var unrecorded = FactTable()
    private var logs = FactTable()
    private var entries = FactTable()
    private var conflicts = FactTable()

    var tables: [(String, FactTable)] {
        [
            ("roles", roles), ("faults", faults), ("unrecorded", unrecorded), ("logs", logs), ("entries", entries),
            ("conflicts", conflicts),
        ]
    }

    init(_ script: ReplayContext, isRingOnly: Bool) {
        contents = LogHistory(script.history)
        self.isRingOnly = isRingOnly
    }

    mutating func add(_ step: ReplayStep, _ chronicle: HistoryCursor, _ script: ReplayContext) {
        let id = step.record.member
        guard !(isRingOnly && step.isMessage), let replica = chronicle.replicas[id] else { return }
        let subject = FactTable.Subject(member: step.member)
        addRole(step, replica, isKnown: chronicle.knowsRole(of: id), script)
        // If the trace begins in the middle, an index may not have been reported yet.
        let known = { (index: LogIndex) in replica.isLogStartKnown || index > .zero ? FactValue(index) : FactValue(nil)
        }
        let isInferred = script.history.isInferred(id)
        logs.set(
            subject, at: step.number,
            [
                "member": FactValue(step.member), "first": FactValue(replica.first), "last": FactValue(replica.last),
                "isWhole": FactValue(replica.isLogStartKnown), "commit": known(replica.commit),
                "durable": isInferred ? FactValue(nil) : known(replica.durable),
                "applied": isInferred ? FactValue(nil) : known(replica.applied),
            ])
        addEntries(step, replica, script)
        if step.isAny(of: Milestone.disturbances) { addFaults(step, script) }
        if isRingOnly { return }
        addCoverage(step, script)
        if step.occurrence.milestone != nil { addConflicts(step, chronicle.replicas, script) }
    }

    private mutating func addRole(_ step: ReplayStep, _ replica: Replica, isKnown: Bool, _ script: ReplayContext) {
        let running = isKnown ? script.narrator.role(of: replica) : "unknown"
        let role = replica.activity == .running ? running : "\(replica.activity)"
        roles.set(
            FactTable.Subject(member: step.member), at: step.number,
            [
                "member": FactValue(step.member), "role": .text(role),
                "term": isKnown ? FactValue(replica.term) : FactValue(nil),
                "isRemoved": FactValue(replica.activity == .down && replica.isRemoved),
            ])
    }

    private mutating func addEntries(_ step: ReplayStep, _ replica: Replica, _ script: ReplayContext) {
        let first = Int(clamping: replica.first.rawValue)
        let last = Int(clamping: replica.last.rawValue)
        var new = replica.entries.count
        switch step.occurrence.milestone {
        case .append: new = min(new, step.occurrence.appendedCount)
        case .recovery, .truncation, .snapshot, .compaction:
            entries.end(of: step.member, at: step.number) { $0.first < first || $0.first > last }
        default: return
        }
        // A restart reports the whole log, but the ring only has room for its end.
        for position in replica.entries.indices.suffix(isRingOnly ? min(new, 8) : new) {
            let index = LogIndex(rawValue: replica.first.rawValue &+ UInt64(position))
            let entry = replica.entries[position]
            entries.set(
                FactTable.Subject(member: step.member, first: Int(clamping: index.rawValue)), at: step.number,
                [
                    "member": FactValue(step.member), "index": FactValue(index), "term": FactValue(entry.term),
                    "type": .text(entryType(of: entry, at: index).rawValue),
                    "command": .text(script.narrator.command(entry, at: index, in: contents)),
                    "label": .text(script.narrator.label(at: index, in: replica, contents)),
                    "beginsTerm": FactValue(replica.term(at: LogIndex(rawValue: index.rawValue &- 1)) != entry.term),
                ])
        }
    }

    private func entryType(of entry: TraceEntry, at index: LogIndex) -> EntryType {
        guard entry.kind == .normal else { return .confChange }
        return entry.sizeBytes == 0 && contents.arrival(of: index, entry.term) == nil ? .empty : .request
    }

    /// The entries that differ from the leader's. They depend on two logs, so a step of one member can change all.
    private mutating func addConflicts(_ step: ReplayStep, _ replicas: [MemberID: Replica], _ script: ReplayContext) {
        let leader = script.names.members.compactMap { replicas[$0] }.leader
        for (member, id) in script.names.members.enumerated() {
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

    /// A member can have one fault of its links and one of its disk.
    private mutating func addFaults(_ step: ReplayStep, _ script: ReplayContext) {
        let own = script.history.ownFaults(after: step.event)
        let links = own.contains(where: \.isLinkFault) ? FaultKind.cutLinks : nil
        let disk = own.last(where: \.target.isDisk).map { $0.target == .hangingDisk ? FaultKind.hungDisk : .slowDisk }
        for (part, kind) in [links, disk].enumerated() {
            let subject = FactTable.Subject(member: step.member, first: part)
            if let kind {
                faults.set(subject, at: step.number, ["member": FactValue(step.member), "kind": .text(kind.rawValue)])
            } else {
                faults.end(subject, at: step.number)
            }
        }
    }

    /// Marks the members whose traces do not cover this step. The page shows their last state, and says so.
    private mutating func addCoverage(_ step: ReplayStep, _ script: ReplayContext) {
        for (member, id) in script.names.members.enumerated() {
            if member == step.member || script.history.isRecorded(id, at: step.event) {
                unrecorded.end(FactTable.Subject(member: member), at: step.number)
            } else {
                unrecorded.set(FactTable.Subject(member: member), at: step.number, ["member": FactValue(member)])
            }
        }
    }
}
