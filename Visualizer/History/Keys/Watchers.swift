// Watchers.swift: reconstructs the state of every member's watchers from trace events.
//
// A watcher streams the changes to a key range to a client. It's synced while it gets each change as it happens. If it
// starts at an old revision or its client is too slow, it's unsynced until it has caught up from the store's history.
//
// Watch IDs aren't unique across a cluster, so we identify a watcher by the event that created it.
// `CausalHistory.watchers` maps each event about a watcher to that event.
//
// READ NEXT  WatchEvents.swift

package import Identifiers
package import Trace

/// The cluster's watchers, as of the last event passed to `apply`.
package struct Watchers: Sendable {
    package struct Watcher: Sendable {
        package let created: WatcherCreated
        /// How many changes it has been sent.
        package fileprivate(set) var changes = 0
        /// The revision up to which it has been sent changes.
        package fileprivate(set) var revision = Revision.zero
        package fileprivate(set) var isSynced: Bool
        package fileprivate(set) var isCancelled = false
    }

    /// Every watcher so far, including canceled ones, oldest first.
    package private(set) var all: [Watcher] = []
    /// Maps the event that created a watcher to the watcher's index in `all`.
    private var indexByCreation: [Int: Int] = [:]

    package init() {}

    /// Applies the history's next event. Returns the updated watcher, or nil if the event isn't about a known one.
    @discardableResult
    package mutating func apply(_ event: Int, of history: CausalHistory) -> Watcher? {
        if let created = history.payload(WatcherCreated.self, at: event) {
            indexByCreation[event] = all.count
            all.append(Watcher(created: created, isSynced: created.synced))
        }

        guard let creation = history.watchers[event], let index = indexByCreation[creation] else { return nil }
        switch history.record(at: event).event {
        case .watchEventsSent(let sent):
            all[index].changes &+= sent.events
            all[index].revision = sent.revision
        case .watcherFellBehind: all[index].isSynced = false
        case .watcherCaughtUp: all[index].isSynced = true
        case .watcherCancelled: all[index].isCancelled = true
        default: break
        }
        return all[index]
    }
}
