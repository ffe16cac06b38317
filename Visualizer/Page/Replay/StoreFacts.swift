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
    private struct Watcher {
        let keys: String
        var changes = 0
        var revision = Revision.zero
        var isSynced: Bool
    }

    private var keyspaces: [Int: Keyspace] = [:]
    private var watching: [Facts.Subject: Watcher] = [:]
    private var (stores, revisions, leases, watchers) = (Facts(), Facts(), Facts(), Facts())

    var tables: [(String, Facts)] {
        [("stores", stores), ("revisions", revisions), ("leases", leases), ("watchers", watchers)]
    }

    mutating func add(_ step: Step, _ script: Script) {
        addRevisions(step, script)
        addLeases(step)
        addWatchers(step, script)
    }

    private mutating func addRevisions(_ step: Step, _ script: Script) {
        let subject = { (main: Revision, sub: Int) in
            Facts.Subject(member: step.member, first: Int(clamping: main.rawValue), second: sub)
        }
        switch step.record.event {
        case .revisionWritten(let written):
            guard script.filter.allows(key: written.key) else { break }
            revisions.set(
                subject(written.main, Int(written.sub)), at: step.number,
                [
                    "member": Cell(step.member), "key": .text(Script.text(ofKey: written.key)),
                    "revision": Cell(written.main), "version": .number(Int64(written.version)),
                    "value": .text(script.narrator.value(written)), "isDeletion": Cell(written.change != .put),
                    "lease": .text(written.lease.rawValue == 0 ? "" : Self.name(written.lease)),
                ])
        case .storeRestored(let restored):
            revisions.end(of: step.member, at: step.number) { $0.first > restored.revision.rawValue }
        case .compactionStep(let compaction):
            for removed in compaction.removed {
                revisions.end(subject(removed.main, Int(removed.sub)), at: step.number)
            }
        case .compactionScheduled: break
        default: return
        }
        keyspaces[step.member, default: Keyspace()].apply(step.record.event)
        guard let keyspace = keyspaces[step.member] else { return }
        let untraced = keyspace.untraced.map { "\($0.lowerBound) to \($0.upperBound)" }
        stores.set(
            Facts.Subject(member: step.member), at: step.number,
            [
                "member": Cell(step.member), "revision": Cell(keyspace.revision), "compacted": Cell(keyspace.compacted),
                "unknownKeys": Cell(keyspace.unknownKeys), "untraced": .text(untraced.joined(separator: ", ")),
            ])
    }

    /// In hexadecimal, as etcdctl prints it.
    private static func name(_ lease: LeaseID) -> String { String(lease.rawValue, radix: 16) }

    private mutating func addLeases(_ step: Step) {
        let subject = { (lease: LeaseID) in
            Facts.Subject(member: step.member, first: Int(truncatingIfNeeded: lease.rawValue))
        }
        switch step.record.event {
        case .leaseGranted(let granted):
            leases.set(
                subject(granted.lease), at: step.number,
                [
                    "member": Cell(step.member), "lease": .text(Self.name(granted.lease)),
                    "ttl": .number(Int64(granted.ttl)),
                ])
        case .leaseRevoked(let revoked): leases.end(subject(revoked.lease), at: step.number)
        // No event says which leases a snapshot contains.
        case .snapshotRestored: leases.end(of: step.member, at: step.number)
        default: break
        }
    }

    private mutating func addWatchers(_ step: Step, _ script: Script) {
        let subject = { (stream: UInt64, watcher: Int) in
            Facts.Subject(member: step.member, first: Int(clamping: stream), second: watcher)
        }
        switch step.record.event {
        case .watcherCreated(let new):
            watching[subject(new.stream, Int(new.watcher))] =
                script.filter.allows(new.key, upTo: new.rangeEnd)
                ? Watcher(keys: script.narrator.keys(of: new), isSynced: new.synced) : nil
            change(subject(new.stream, Int(new.watcher)), step) { _ in }
        case .watchEventsSent(let sent):
            change(subject(sent.stream, Int(sent.watcher)), step) {
                ($0.changes, $0.revision) = ($0.changes &+ Int(sent.events), sent.revision)
            }
        case .watcherFellBehind(let slow): change(subject(slow.stream, Int(slow.watcher)), step) { $0.isSynced = false }
        case .watcherCaughtUp(let fast): change(subject(fast.stream, Int(fast.watcher)), step) { $0.isSynced = true }
        case .watcherCancelled(let old): watchers.end(subject(old.stream, Int(old.watcher)), at: step.number)
        // Watchers exist only in memory.
        case .memberStarted, .memberStopped: watchers.end(of: step.member, at: step.number)
        case .faultInjected(let fault) where fault.fault.isCrash: watchers.end(of: step.member, at: step.number)
        default: break
        }
    }

    private mutating func change(_ subject: Facts.Subject, _ step: Step, _ update: (inout Watcher) -> Void) {
        guard var watcher = watching[subject] else { return }
        update(&watcher)
        watching[subject] = watcher
        watchers.set(
            subject, at: step.number,
            [
                "member": Cell(step.member), "name": .text("\(subject.first).\(subject.second)"),
                "keys": .text(watcher.keys), "changes": Cell(watcher.changes), "revision": Cell(watcher.revision),
                "isSynced": Cell(watcher.isSynced),
            ])
    }
}
