// MemberFacts.swift: the role, the faults and the log of each member, at every step.
//
// `Replica` replays the events. After each step, this file compares the result with the facts that hold, and replaces
// those that have changed.
//
// READ NEXT  RingFacts.swift

import Diagrams
import Identifiers
import Trace
import TraceModel

/// The facts for the views of the members and of the logs.
struct MemberFacts: Sendable {
    private(set) var replicas: [MemberID: Replica] = [:]
    /// The members whose traces contain the start of Raft.
    private var started: Set<Int> = []
    private var commands = EntryCommands()
    private var (roles, faults, unrecorded) = (Facts(), Facts(), Facts())
    private var (logs, entries, conflicts) = (Facts(), Facts(), Facts())

    var tables: [(String, Facts)] {
        [
            ("roles", roles), ("faults", faults), ("unrecorded", unrecorded), ("logs", logs), ("entries", entries),
            ("conflicts", conflicts),
        ]
    }

    /// A leader appends an entry before it reports for which request, so the commands are collected first.
    init(_ script: Script) {
        let kinds = EventKinds(RequestReceived.kind, RequestProposed.kind)
        for event in script.events where script.history.isAny(of: kinds, event) {
            commands.learn(from: script.history.record(at: event))
        }
    }

    mutating func add(_ step: Step, _ script: Script) {
        let id = step.record.member
        replicas[id, default: Replica(id)].apply(step.record.event)
        if script.history.isExcerpt { replicas[id]?.skipMissingEntries() }
        guard let replica = replicas[id] else { return }
        let subject = Facts.Subject(member: step.member)
        addRole(step, replica, script)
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
        addEntries(step, replica)
        addFaults(step)
        addCoverage(step, script)
        if script.history.isAny(of: Self.changingConflicts, step.event) { addConflicts(step, script) }
    }

    private mutating func addRole(_ step: Step, _ replica: Replica, _ script: Script) {
        if case .raftStarted = step.record.event { started.insert(step.member) }
        // If the trace begins in the middle, a replica is a follower only because no event has reported its role yet.
        let isKnown = replica.term > .zero || started.contains(step.member)
        let running = isKnown ? script.narrator.role(of: replica) : "unknown"
        let role = replica.activity == .running ? running : "\(replica.activity)"
        roles.set(
            Facts.Subject(member: step.member), at: step.number,
            ["member": Cell(step.member), "role": .text(role), "term": isKnown ? Cell(replica.term) : Cell(nil)])
    }

    private mutating func addEntries(_ step: Step, _ replica: Replica) {
        let (first, last) = (Int(clamping: replica.first.rawValue), Int(clamping: replica.last.rawValue))
        var new = replica.entries.count
        switch step.record.event {
        case .entriesAppended(let appended): new = min(new, appended.entries.count)
        case .raftStarted, .entriesTruncated, .snapshotRestored, .logCompacted:
            entries.end(of: step.member, at: step.number) { $0.first < first || $0.first > last }
        default: return
        }
        for position in replica.entries.indices.suffix(new) {
            let (index, entry) = (
                LogIndex(rawValue: replica.first.rawValue &+ UInt64(position)), replica.entries[position]
            )
            entries.set(
                Facts.Subject(member: step.member, first: Int(clamping: index.rawValue)), at: step.number,
                [
                    "member": Cell(step.member), "index": Cell(index), "term": Cell(entry.term),
                    "command": .text(commands.command(index, entry)),
                    "beginsTerm": Cell(replica.term(at: LogIndex(rawValue: index.rawValue &- 1)) != entry.term),
                ])
        }
    }

    private static let changingConflicts = EventKinds(
        RaftStarted.kind, RoleChanged.kind, EntriesAppended.kind, EntriesTruncated.kind, CommitAdvanced.kind,
        SnapshotRestored.kind, LogCompacted.kind, FaultInjected.kind, MemberStopped.kind)

    /// The entries that differ from the leader's. They depend on two logs, so a step of one member can change all.
    private mutating func addConflicts(_ step: Step, _ script: Script) {
        let leader = script.names.members.compactMap { replicas[$0] }.leader
        for (member, id) in script.names.members.enumerated() {
            var indexes: [LogIndex] = []
            // If the last entry matches, all earlier ones do (the Log Matching Property).
            if let leader, let replica = replicas[id], replica.term(at: replica.last) != leader.term(at: replica.last) {
                indexes = replica.entries.indices.reversed().lazy
                    .map { LogIndex(rawValue: replica.first.rawValue &+ UInt64($0)) }
                    .prefix { $0 > replica.commit }.filter { replica.conflicts(at: $0, with: leader) }
            }
            guard let last = indexes.first, let first = indexes.last else {
                conflicts.end(Facts.Subject(member: member), at: step.number)
                continue
            }
            conflicts.set(
                Facts.Subject(member: member), at: step.number,
                ["member": Cell(member), "first": Cell(first), "last": Cell(last)])
        }
    }

    /// A member can have one fault of its links and one of its disk.
    private mutating func addFaults(_ step: Step) {
        // The faults of a server end with its process, and the trace does not say whether those of the simulator do.
        if replicas[step.record.member]?.activity == .down { return faults.end(of: step.member, at: step.number) }
        guard case .faultInjected(let fault) = step.record.event else { return }
        let (links, disk) = (Facts.Subject(member: step.member), Facts.Subject(member: step.member, first: 1))
        let state = { (subject: Facts.Subject, word: String, faults: inout Facts) in
            faults.set(subject, at: step.number, ["member": Cell(step.member), "fault": .text(word)])
        }
        switch fault.fault {
        case .linksCut: state(links, "links cut", &faults)
        case .linksHealed where fault.unreachable.isEmpty: faults.end(links, at: step.number)
        case .diskSlow: state(disk, "slow disk", &faults)
        case .diskHangs: state(disk, "disk hangs", &faults)
        case .diskNormal: faults.end(disk, at: step.number)
        default: break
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
