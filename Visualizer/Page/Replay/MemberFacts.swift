// MemberFacts.swift: the role, the faults and the log of each member, at every step.
//
// `Chronicle` replays the events. After each step, this file compares the result with the facts that hold, and replaces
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

    private let contents: LogStates
    private let isRingOnly: Bool
    private var (roles, faults, unrecorded) = (Facts(), Facts(), Facts())
    private var (logs, entries, conflicts) = (Facts(), Facts(), Facts())

    var tables: [(String, Facts)] {
        [
            ("roles", roles), ("faults", faults), ("unrecorded", unrecorded), ("logs", logs), ("entries", entries),
            ("conflicts", conflicts),
        ]
    }

    init(_ script: Script, isRingOnly: Bool) {
        contents = LogStates(script.history)
        self.isRingOnly = isRingOnly
    }

    mutating func add(_ step: Step, _ chronicle: Chronicle, _ script: Script) {
        let id = step.record.member
        guard !(isRingOnly && step.isMessage), let replica = chronicle.replicas[id] else { return }
        let subject = Facts.Subject(member: step.member)
        addRole(step, replica, isKnown: chronicle.knowsRole(of: id), script)
        // If the trace begins in the middle, an index may not have been reported yet.
        let known = { (index: LogIndex) in replica.isWhole || index > .zero ? Cell(index) : Cell(nil) }
        let isInferred = script.history.isInferred(id)
        logs.set(
            subject, at: step.number,
            [
                "member": Cell(step.member), "first": Cell(replica.first), "last": Cell(replica.last),
                "isWhole": Cell(replica.isWhole), "commit": known(replica.commit),
                "durable": isInferred ? Cell(nil) : known(replica.durable),
                "applied": isInferred ? Cell(nil) : known(replica.applied),
            ])
        addEntries(step, replica, script)
        if step.isAny(of: Milestone.disturbances) { addFaults(step, script) }
        if isRingOnly { return }
        addCoverage(step, script)
        if step.occurrence.milestone != nil { addConflicts(step, chronicle.replicas, script) }
    }

    private mutating func addRole(_ step: Step, _ replica: Replica, isKnown: Bool, _ script: Script) {
        let running = isKnown ? script.narrator.role(of: replica) : "unknown"
        let role = replica.activity == .running ? running : "\(replica.activity)"
        roles.set(
            Facts.Subject(member: step.member), at: step.number,
            [
                "member": Cell(step.member), "role": .text(role), "term": isKnown ? Cell(replica.term) : Cell(nil),
                "isRemoved": Cell(replica.activity == .down && replica.isRemoved),
            ])
    }

    private mutating func addEntries(_ step: Step, _ replica: Replica, _ script: Script) {
        let (first, last) = (Int(clamping: replica.first.rawValue), Int(clamping: replica.last.rawValue))
        var new = replica.entries.count
        switch step.occurrence.milestone {
        case .append: new = min(new, step.occurrence.appendedCount)
        case .recovery, .truncation, .snapshot, .compaction:
            entries.end(of: step.member, at: step.number) { $0.first < first || $0.first > last }
        default: return
        }
        // A restart reports the whole log, but the ring only has room for its end.
        for position in replica.entries.indices.suffix(isRingOnly ? min(new, 8) : new) {
            let (index, entry) = (
                LogIndex(rawValue: replica.first.rawValue &+ UInt64(position)), replica.entries[position]
            )
            entries.set(
                Facts.Subject(member: step.member, first: Int(clamping: index.rawValue)), at: step.number,
                [
                    "member": Cell(step.member), "index": Cell(index), "term": Cell(entry.term),
                    "type": .text(entryType(of: entry, at: index).rawValue),
                    "command": .text(script.narrator.command(entry, at: index, in: contents)),
                    "label": .text(script.narrator.label(at: index, in: replica, contents)),
                    "beginsTerm": Cell(replica.term(at: LogIndex(rawValue: index.rawValue &- 1)) != entry.term),
                ])
        }
    }

    private func entryType(of entry: TraceEntry, at index: LogIndex) -> EntryType {
        guard entry.kind == .normal else { return .confChange }
        return entry.sizeBytes == 0 && contents.arrival(of: index, entry.term) == nil ? .empty : .request
    }

    /// The entries that differ from the leader's. They depend on two logs, so a step of one member can change all.
    private mutating func addConflicts(_ step: Step, _ replicas: [MemberID: Replica], _ script: Script) {
        let leader = script.names.members.compactMap { replicas[$0] }.leader
        for (member, id) in script.names.members.enumerated() {
            let indexes = leader.flatMap { replicas[id]?.conflicts(with: $0) } ?? []
            guard let first = indexes.first, let last = indexes.last else {
                conflicts.end(Facts.Subject(member: member), at: step.number)
                continue
            }
            conflicts.set(
                Facts.Subject(member: member), at: step.number,
                ["member": Cell(member), "first": Cell(first), "last": Cell(last)])
        }
    }

    /// A member can have one fault of its links and one of its disk.
    private mutating func addFaults(_ step: Step, _ script: Script) {
        let own = script.history.ownFaults(after: step.event)
        let links = own.contains(where: \.isOfLink) ? FaultKind.cutLinks : nil
        let disk = own.last(where: \.target.isDisk).map { $0.target == .hangingDisk ? FaultKind.hungDisk : .slowDisk }
        for (part, kind) in [links, disk].enumerated() {
            let subject = Facts.Subject(member: step.member, first: part)
            if let kind {
                faults.set(subject, at: step.number, ["member": Cell(step.member), "kind": .text(kind.rawValue)])
            } else {
                faults.end(subject, at: step.number)
            }
        }
    }

    /// Marks the members whose traces do not cover this step. The page shows their last state, and says so.
    private mutating func addCoverage(_ step: Step, _ script: Script) {
        for (member, id) in script.names.members.enumerated() {
            if member == step.member || script.history.isRecorded(id, at: step.event) {
                unrecorded.end(Facts.Subject(member: member), at: step.number)
            } else {
                unrecorded.set(Facts.Subject(member: member), at: step.number, ["member": Cell(member)])
            }
        }
    }
}
