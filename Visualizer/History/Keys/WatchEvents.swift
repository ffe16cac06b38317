// WatchEvents.swift: links a watch notification to its watcher and to the writes that it reports.
//
// A watcher is a client's subscription to changes in a range of keys. When a member notifies one, the trace doesn't
// record which keys changed, so we work that out by combining three kinds of events:
//
//     watcher-created      watcher 7 watches the keys from "a" up to "c"
//     revision-written     "b" changed at revision 12
//     watch-events-sent    watcher 7 was sent 1 change, up to revision 12       so that change was to "b"
//
// Events are passed around as indexes into the history.
//
// READ NEXT  KeyspaceHistory.swift

package import Bytes
import Identifiers
package import Trace

/// How many events before a notification we search for its writes. This bounds the cost of each lookup, but can miss
/// the writes sent to a watcher that's far behind.
private let writeSearchLimit = 5000

extension CausalHistory {
    /// The watcher that `event` is about. Nil if it isn't about a watcher, or the watcher's creation wasn't recorded.
    package func watcher(of event: Int) -> WatcherCreated? { payload(WatcherCreated.self, at: watchers[event]) }

    /// The `revision-written` events that a `watch-events-sent` reports, newest first. Only recent writes are found.
    package func writes(reportedBy event: Int) -> [Int] {
        guard let sent = payload(WatchEventsSent.self, at: event), let watcher = watcher(of: event) else { return [] }
        var writes: [Int] = []
        for candidate in earlier(than: event, within: writeSearchLimit) {
            if writes.count >= sent.events { break }
            guard let written = payload(RevisionWritten.self, at: candidate) else { continue }
            if written.main <= sent.revision, watcher.watches(written.key.slice) { writes.append(candidate) }
        }
        return writes
    }

    /// Maps each event about a watcher to the event that created that watcher.
    func findWatchers() -> [Int: Int] {
        var creationByEvent: [Int: Int] = [:]
        for boot in boots {
            // Watcher IDs only have meaning within one boot of one member.
            var creationByWatcher: [WatcherIdentity: Int] = [:]
            for event in boot.events where isAny(of: watcherEventKinds, event) {
                let content = record(at: event).event
                guard let watcher = content.watcherIdentity else { continue }
                if case .watcherCreated = content { creationByWatcher[watcher] = event }
                creationByEvent[event] = creationByWatcher[watcher]
            }
        }
        return creationByEvent
    }
}

/// Identifies a watcher. Each watch stream numbers its watchers separately.
private struct WatcherIdentity: Hashable {
    let stream: UInt64
    let id: Int
}

/// The events that have a `watcherIdentity`. Checking the kind first avoids decoding all the others.
private let watcherEventKinds = EventKinds(
    WatcherCreated.kind, WatcherCancelled.kind, WatchEventsSent.kind, WatchProgressSent.kind,
    WatcherFellBehind.kind, WatcherCaughtUp.kind)

extension Event {
    fileprivate var watcherIdentity: WatcherIdentity? {
        switch self {
        case .watcherCreated(let event): WatcherIdentity(stream: event.stream, id: event.watcher)
        case .watcherCancelled(let event): WatcherIdentity(stream: event.stream, id: event.watcher)
        case .watchEventsSent(let event): WatcherIdentity(stream: event.stream, id: event.watcher)
        case .watchProgressSent(let event): WatcherIdentity(stream: event.stream, id: event.watcher)
        case .watcherFellBehind(let event): WatcherIdentity(stream: event.stream, id: event.watcher)
        case .watcherCaughtUp(let event): WatcherIdentity(stream: event.stream, id: event.watcher)
        default: nil
        }
    }
}

extension WatcherCreated {
    package func watches(_ changedKey: ByteSlice) -> Bool { KeyRange(key, rangeEnd).contains(changedKey) }
}

/// The half-open range of keys that a request or watcher covers. As in etcd's API, an empty end selects only the first
/// key, and an end that's a single zero byte means there's no upper bound.
package struct KeyRange: Sendable {
    private let first: ByteSlice
    private let end: ByteSlice

    package init(_ key: TraceBytes, _ rangeEnd: TraceBytes) {
        first = key.slice
        end = rangeEnd.slice
    }

    private var isUnbounded: Bool { end == ByteSlice([0]) }

    package func contains(_ key: ByteSlice) -> Bool {
        guard !end.isEmpty else { return key == first }
        return key >= first && (isUnbounded || key < end)
    }

    /// Whether any key in the range starts with `prefix`.
    package func overlaps(prefix: ByteSlice) -> Bool { first.view.starts(with: prefix.view) || contains(prefix) }
}
