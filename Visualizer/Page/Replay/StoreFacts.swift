// StoreFacts.swift: records each member's keys, leases and watchers for the replay page.
//
// etcd keeps old versions of its keys, each identified by the revision that wrote it. We record every version as a fact
// (FactTable.swift) that holds from its write until it's compacted, or until the member restarts from a database file
// that doesn't have it yet.
//
// A member that installs a snapshot gains revisions that no trace event describes. We record those ranges too, so the
// page can warn that the newest value it knows may be out of date.
//
// READ NEXT  RequestFacts.swift

import Diagrams
import Identifiers
import Trace
import TraceModel

/// Collects the facts for the page's key view.
struct StoreFacts: Sendable {
    /// Each member's store as reconstructed so far, by the member's column.
    private var keyspaces: [Int: Keyspace] = [:]
    private var watcherTracker = Watchers()

    private var stores = FactTable()
    private var revisions = FactTable()
    private var leases = FactTable()
    private var watchers = FactTable()

    var tables: [NamedTable] {
        [
            NamedTable("stores", stores), NamedTable("revisions", revisions), NamedTable("leases", leases),
            NamedTable("watchers", watchers),
        ]
    }

    /// Records what `step` changed. Steps must be added in order.
    mutating func add(_ step: ReplayStep, _ context: ReplayContext) {
        addRevisions(step, context)
        addLeases(step)
        addWatchers(step, context)
    }

    /// Starts a fact for a newly written version of a key, or ends the facts for versions that are gone.
    private mutating func addRevisions(_ step: ReplayStep, _ context: ReplayContext) {
        // The writes in a transaction share a main revision, and the sub-revision tells them apart.
        let subject = { (main: Revision, sub: Int) in
            FactTable.Subject(member: step.member, item: Int(clamping: main.rawValue), subitem: sub)
        }

        let change = keyspaces[step.member, default: Keyspace()].apply(step.record.event)
        switch change {
        case .added(let written):
            guard context.filter.allows(key: written.key) else { break }
            revisions.set(
                subject(written.main, Int(written.sub)), at: step.number,
                [
                    "member": FactValue(step.member),
                    "key": .text(ReplayContext.text(ofKey: written.key)),
                    "revision": FactValue(written.main),
                    "version": .number(Int64(written.version)),
                    "value": .text(context.narrator.value(written)),
                    "isDeletion": FactValue(written.change != .put),
                    "lease": .text(written.lease.rawValue == 0 ? "" : Self.hexadecimal(written.lease)),
                ])
        case .rewound(let lastKept): revisions.end(of: step.member, at: step.number) { $0.item > lastKept.rawValue }
        case .compacted(let removed):
            for record in removed { revisions.end(subject(record.main, Int(record.sub)), at: step.number) }
        case nil: return
        }
        addStoreSummary(step)
    }

    /// Records the store's current and compacted revisions, and which parts of it the trace doesn't describe.
    private mutating func addStoreSummary(_ step: ReplayStep) {
        guard let keyspace = keyspaces[step.member] else { return }
        stores.set(
            FactTable.Subject(member: step.member), at: step.number,
            [
                "member": FactValue(step.member),
                "revision": FactValue(keyspace.revision),
                "compactedRevision": FactValue(keyspace.compacted),
                "unknownKeyCount": FactValue(keyspace.unknownKeys),
                "untracedFirst": .list(keyspace.untraced.map { Int(clamping: $0.lowerBound.rawValue) }),
                "untracedLast": .list(keyspace.untraced.map { Int(clamping: $0.upperBound.rawValue) }),
            ])
    }

    private static func hexadecimal(_ lease: LeaseID) -> String { String(lease.rawValue, radix: 16) }

    /// Keeps one fact for each lease, with its time to live in seconds.
    private mutating func addLeases(_ step: ReplayStep) {
        let subject = { (lease: LeaseID) in
            FactTable.Subject(member: step.member, item: Int(truncatingIfNeeded: lease.rawValue))
        }
        switch step.occurrence.leaseChange {
        case .began(let lease, let seconds):
            leases.set(
                subject(lease), at: step.number,
                ["member": FactValue(step.member), "lease": .text(Self.hexadecimal(lease)), "ttl": .number(seconds)])
        case .ended(let lease): leases.end(subject(lease), at: step.number)
        case .replaced: leases.end(of: step.member, at: step.number)
        case nil: break
        }
    }

    /// Keeps one fact for each active watcher on the selected keys, with how far it has caught up.
    private mutating func addWatchers(_ step: ReplayStep, _ context: ReplayContext) {
        // Watchers only exist in memory, so they don't survive a restart.
        if step.isAny(of: [.start, .end]) { watchers.end(of: step.member, at: step.number) }

        guard let watcher = watcherTracker.apply(step.event, of: context.history) else { return }
        let created = watcher.created
        let subject = FactTable.Subject(
            member: step.member, item: Int(clamping: created.stream), subitem: created.watcher)
        guard !watcher.isCancelled, context.filter.allows(created.key, upTo: created.rangeEnd) else {
            watchers.end(subject, at: step.number)
            return
        }

        watchers.set(
            subject, at: step.number,
            [
                "member": FactValue(step.member),
                "name": .text("\(subject.item).\(subject.subitem)"),
                "keys": .text(context.narrator.keys(of: created)),
                "eventCount": FactValue(watcher.changes),
                "revision": FactValue(watcher.revision),
                "isSynced": FactValue(watcher.isSynced),
            ])
    }
}
