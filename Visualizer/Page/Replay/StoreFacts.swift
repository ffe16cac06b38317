// StoreFacts.swift: the keys, leases and watchers of each member, at every step.
//
// A revision is a fact from its write until a compaction removes it, or until a restart finds a file without it. A
// snapshot brings revisions that no event describes. The page then says which are missing, because the newest value
// that it knows may be out of date.
//
// READ NEXT  RequestFacts.swift

import Diagrams
import Identifiers
import Trace
import TraceModel

/// The facts for the view of the keys.
struct StoreFacts: Sendable {
    private var keyspaces: [Int: Keyspace] = [:]
    private var watching = Watchers()
    private var stores = FactTable()
    private var revisions = FactTable()
    private var leases = FactTable()
    private var watchers = FactTable()

    var tables: [(String, FactTable)] {
        [("stores", stores), ("revisions", revisions), ("leases", leases), ("watchers", watchers)]
    }

    mutating func add(_ step: ReplayStep, _ script: ReplayContext) {
        addRevisions(step, script)
        addLeases(step)
        addWatchers(step, script)
    }

    private mutating func addRevisions(_ step: ReplayStep, _ script: ReplayContext) {
        let subject = { (main: Revision, sub: Int) in
            FactTable.Subject(member: step.member, first: Int(clamping: main.rawValue), second: sub)
        }
        switch keyspaces[step.member, default: Keyspace()].apply(step.record.event) {
        case .added(let written):
            guard script.filter.allows(key: written.key) else { break }
            revisions.set(
                subject(written.main, Int(written.sub)), at: step.number,
                [
                    "member": FactValue(step.member), "key": .text(ReplayContext.text(ofKey: written.key)),
                    "revision": FactValue(written.main), "version": .number(Int64(written.version)),
                    "value": .text(script.narrator.value(written)), "isDeletion": FactValue(written.change != .put),
                    "lease": .text(written.lease.rawValue == 0 ? "" : Self.name(written.lease)),
                ])
        case .rewound(let last): revisions.end(of: step.member, at: step.number) { $0.first > last.rawValue }
        case .compacted(let removed):
            for record in removed { revisions.end(subject(record.main, Int(record.sub)), at: step.number) }
        case nil: return
        }
        guard let keyspace = keyspaces[step.member] else { return }
        stores.set(
            FactTable.Subject(member: step.member), at: step.number,
            [
                "member": FactValue(step.member), "revision": FactValue(keyspace.revision),
                "compacted": FactValue(keyspace.compacted),
                "unknownKeys": FactValue(keyspace.unknownKeys),
                "untracedFirst": .list(keyspace.untraced.map { Int(clamping: $0.lowerBound.rawValue) }),
                "untracedLast": .list(keyspace.untraced.map { Int(clamping: $0.upperBound.rawValue) }),
            ])
    }

    private static func name(_ lease: LeaseID) -> String { String(lease.rawValue, radix: 16) }

    private mutating func addLeases(_ step: ReplayStep) {
        let subject = { (lease: LeaseID) in
            FactTable.Subject(member: step.member, first: Int(truncatingIfNeeded: lease.rawValue))
        }
        switch step.occurrence.leaseChange {
        case .began(let lease, let seconds):
            leases.set(
                subject(lease), at: step.number,
                ["member": FactValue(step.member), "lease": .text(Self.name(lease)), "ttl": .number(seconds)])
        case .ended(let lease): leases.end(subject(lease), at: step.number)
        case .replaced: leases.end(of: step.member, at: step.number)
        case nil: break
        }
    }

    private mutating func addWatchers(_ step: ReplayStep, _ script: ReplayContext) {
        // Watchers exist only in memory.
        if step.isAny(of: [.start, .end]) { watchers.end(of: step.member, at: step.number) }
        guard let watcher = watching.apply(step.event, of: script.history) else { return }
        let created = watcher.created
        let subject = FactTable.Subject(
            member: step.member, first: Int(clamping: created.stream), second: created.watcher)
        guard !watcher.isCancelled, script.filter.allows(created.key, upTo: created.rangeEnd) else {
            return watchers.end(subject, at: step.number)
        }
        watchers.set(
            subject, at: step.number,
            [
                "member": FactValue(step.member), "name": .text("\(subject.first).\(subject.second)"),
                "keys": .text(script.narrator.keys(of: created)), "changes": FactValue(watcher.changes),
                "revision": FactValue(watcher.revision),
                "isSynced": FactValue(watcher.isSynced),
            ])
    }
}
