// StoreRows.swift: records each member's keys, leases and watchers for the replay page.
//
// etcd keeps old versions of its keys, each identified by the revision that wrote it. We record every version as a row
// (Table.swift) that holds from its write until it's compacted, or until the member restarts from a database file
// that doesn't have it yet.
//
// A member that installs a snapshot gains revisions that no trace event describes. We record those ranges too, so the
// page can warn that the newest value it knows may be out of date.
//
// READ NEXT  RequestRows.swift

import Drawing
import History
import Identifiers
import Trace

/// Collects the rows for the page's key view.
struct StoreRows: Sendable {
    /// Each member's store as reconstructed so far, by the member's column.
    private var keyspaces: [Int: Keyspace] = [:]
    private var watcherTracker = Watchers()

    private var stores = Table()
    private var revisions = Table()
    private var leases = Table()
    private var watchers = Table()

    var tables: [NamedTable] {
        [
            NamedTable("stores", stores), NamedTable("revisions", revisions), NamedTable("leases", leases),
            NamedTable("watchers", watchers),
        ]
    }

    /// Records what `event` changed. Events must be added in order.
    mutating func add(_ event: ReplayEvent, _ context: ReplayContext) {
        addRevisions(event, context)
        addLeases(event)
        addWatchers(event, context)
    }

    /// Starts a row for a newly written version of a key, or ends the rows for versions that are gone.
    private mutating func addRevisions(_ event: ReplayEvent, _ context: ReplayContext) {
        // The writes in a transaction share a main revision, and the sub-revision tells them apart.
        let subject = { (main: Revision, sub: Int) in
            Table.Subject(member: event.member, item: Int(clamping: main.rawValue), subitem: sub)
        }

        let change = keyspaces[event.member, default: Keyspace()].apply(event.record.event)
        switch change {
        case .added(let written):
            guard context.filter.allows(key: written.key) else { break }
            revisions.set(
                subject(written.main, Int(written.sub)), at: event.number,
                [
                    "member": Cell(event.member),
                    "key": .text(ReplayContext.text(ofKey: written.key)),
                    "revision": Cell(written.main),
                    "version": .number(Int64(written.version)),
                    "value": .text(context.narrator.value(written)),
                    "isDeletion": Cell(written.change != .put),
                    "lease": .text(written.lease.rawValue == 0 ? "" : Self.hexadecimal(written.lease)),
                ])
        case .rewound(let lastKept): revisions.end(of: event.member, at: event.number) { $0.item > lastKept.rawValue }
        case .compacted(let removed):
            for record in removed { revisions.end(subject(record.main, Int(record.sub)), at: event.number) }
        case nil: return
        }
        addStoreSummary(event)
    }

    /// Records the store's current and compacted revisions, and which parts of it the trace doesn't describe.
    private mutating func addStoreSummary(_ event: ReplayEvent) {
        guard let keyspace = keyspaces[event.member] else { return }
        stores.set(
            Table.Subject(member: event.member), at: event.number,
            [
                "member": Cell(event.member),
                "revision": Cell(keyspace.revision),
                "compactedRevision": Cell(keyspace.compacted),
                "unknownKeyCount": Cell(keyspace.unknownKeys),
                "untracedFirst": .list(keyspace.untraced.map { Int(clamping: $0.lowerBound.rawValue) }),
                "untracedLast": .list(keyspace.untraced.map { Int(clamping: $0.upperBound.rawValue) }),
            ])
    }

    private static func hexadecimal(_ lease: LeaseID) -> String { String(lease.rawValue, radix: 16) }

    /// Keeps one row for each lease, with its time to live in seconds.
    private mutating func addLeases(_ event: ReplayEvent) {
        let subject = { (lease: LeaseID) in
            Table.Subject(member: event.member, item: Int(truncatingIfNeeded: lease.rawValue))
        }
        switch event.occurrence.leaseChange {
        case .began(let lease, let seconds):
            leases.set(
                subject(lease), at: event.number,
                ["member": Cell(event.member), "lease": .text(Self.hexadecimal(lease)), "ttl": .number(seconds)])
        case .ended(let lease): leases.end(subject(lease), at: event.number)
        case .replaced: leases.end(of: event.member, at: event.number)
        case nil: break
        }
    }

    /// Keeps one row for each active watcher on the selected keys, with how far it has caught up.
    private mutating func addWatchers(_ event: ReplayEvent, _ context: ReplayContext) {
        // Watchers only exist in memory, so they don't survive a restart.
        if event.isAny(of: [.start, .end]) { watchers.end(of: event.member, at: event.number) }

        guard let watcher = watcherTracker.apply(event.index, of: context.history) else { return }
        let created = watcher.created
        let subject = Table.Subject(
            member: event.member, item: Int(clamping: created.stream), subitem: created.watcher)
        guard !watcher.isCancelled, context.filter.allows(created.key, upTo: created.rangeEnd) else {
            watchers.end(subject, at: event.number)
            return
        }

        watchers.set(
            subject, at: event.number,
            [
                "member": Cell(event.member),
                "name": .text("\(subject.item).\(subject.subitem)"),
                "keys": .text(context.narrator.keys(of: created)),
                "eventCount": Cell(watcher.changes),
                "revision": Cell(watcher.revision),
                "isSynced": Cell(watcher.isSynced),
            ])
    }
}
