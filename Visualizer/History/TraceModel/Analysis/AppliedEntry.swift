// AppliedEntry.swift: what applying one entry did, and which watchers received it.
//
// Only the last of these events names the entry. The others belong to it because they come directly before it:
//
//     comparison-evaluated, ... -> txn-decided -> revision-written, ... -> entry-applied -> watch-events-sent, ...
//
// A watch event has no key. It names its watcher, whose `watcher-created` has the range of keys, and a revision.
//
// READ NEXT  InjectedFaults.swift

package import Bytes
import Identifiers
package import Trace

/// The events of one entry in the state machine of one member.
package struct AppliedEntry: Hashable, Sendable {
    /// The comparisons of a transaction in their order, including those of nested transactions.
    package fileprivate(set) var comparisons: [Int] = []
    /// The event that says which branch the outermost transaction took.
    package fileprivate(set) var decision: Int?
    package fileprivate(set) var written: [Int] = []
}

extension CausalHistory {
    /// What happened for the entry that an `entry-applied` reports, or for the transaction that a reply ends.
    package func appliedEntry(at applied: Int) -> AppliedEntry {
        var entry = AppliedEntry()
        let last = payload(EntryApplied.self, at: applied)
        // A transaction that only reads has no entry. Its comparisons end with its reply.
        var isOurs = last == nil || last?.method == .txn
        for event in earlier(than: applied, within: .max).prefix(while: { !isAny(of: Self.borders, $0) }) {
            if isAny(of: Self.replies, event) { isOurs = false }
            if isOurs, payload(ComparisonEvaluated.self, at: event) != nil { entry.comparisons.append(event) }
            if isOurs, payload(TxnDecided.self, at: event) != nil { entry.decision = event }
            if let last, payload(RevisionWritten.self, at: event)?.main == last.revision { entry.written.append(event) }
        }
        entry.comparisons.reverse()
        entry.written.reverse()
        return entry
    }

    func changes(appliedAt event: Int) -> [RevisionWritten] {
        appliedEntry(at: event).written.compactMap { payload(RevisionWritten.self, at: $0) }
    }

    private static let borders = EventKinds(EntryApplied.kind, RaftStarted.kind)
    private static let replies = EventKinds(RequestCompleted.kind, RequestRejected.kind)

    /// The keys that an entry compared or wrote.
    package func keys(of entry: AppliedEntry) -> [TraceBytes] {
        entry.comparisons.compactMap { payload(ComparisonEvaluated.self, at: $0)?.key }
            + entry.written.compactMap { payload(RevisionWritten.self, at: $0)?.key }
    }

    // MARK: Watchers

    /// The watcher that an event is about. Nil for other events, and if its creation is not in the traces.
    package func watcher(of event: Int) -> WatcherCreated? { payload(WatcherCreated.self, at: watchers[event]) }

    /// The changes that a `watch-events-sent` reports, newest first, as far as they were recorded shortly before.
    package func writes(reportedBy event: Int) -> [Int] {
        guard let sent = payload(WatchEventsSent.self, at: event), let watcher = watcher(of: event) else { return [] }
        var writes: [Int] = []
        for other in earlier(than: event, within: 5000) {
            if writes.count >= sent.events { break }
            guard let written = payload(RevisionWritten.self, at: other) else { continue }
            if written.main <= sent.revision, watcher.watches(written.key.slice) { writes.append(other) }
        }
        return writes
    }

    /// For each event about a watcher, the event that created the watcher.
    func findWatchers() -> [Int: Int] {
        var watchers: [Int: Int] = [:]
        for lane in lanes {
            var created: [[Int]: Int] = [:]
            for event in lane.events where isAny(of: Self.watching, event) {
                let content = record(at: event).event
                guard let (stream, number) = content.watcher else { continue }
                let name = [Int(truncatingIfNeeded: stream), number]
                if case .watcherCreated = content { created[name] = event }
                watchers[event] = created[name]
            }
        }
        return watchers
    }

    private static let watching = EventKinds(
        WatcherCreated.kind, WatcherCancelled.kind, WatchEventsSent.kind, WatchProgressSent.kind,
        WatcherFellBehind.kind, WatcherCaughtUp.kind)
}

extension WatcherCreated {
    package func watches(_ other: ByteSlice) -> Bool { KeyRange(key, rangeEnd).contains(other) }
}

/// The keys of a request or a watcher. An empty end stands for one key, and a zero byte for no limit.
package struct KeyRange: Sendable {
    private let first: ByteSlice
    private let end: ByteSlice

    package init(_ key: TraceBytes, _ rangeEnd: TraceBytes) {
        first = key.slice
        end = rangeEnd.slice
    }

    package func contains(_ key: ByteSlice) -> Bool {
        guard !end.isEmpty else { return key == first }
        return key >= first && (end == ByteSlice([0]) || key < end)
    }

    /// Whether one of its keys begins with `prefix`.
    package func overlaps(prefix: ByteSlice) -> Bool { first.view.starts(with: prefix.view) || contains(prefix) }
}

extension Event {
    fileprivate var watcher: (stream: UInt64, number: Int)? {
        switch self {
        case .watcherCreated(let event): (event.stream, event.watcher)
        case .watcherCancelled(let event): (event.stream, event.watcher)
        case .watchEventsSent(let event): (event.stream, event.watcher)
        case .watchProgressSent(let event): (event.stream, event.watcher)
        case .watcherFellBehind(let event): (event.stream, event.watcher)
        case .watcherCaughtUp(let event): (event.stream, event.watcher)
        default: nil
        }
    }
}
