// Watchers.swift: the watchers of all members, replayed from their events.
//
// READ NEXT  RequestPaths.swift

package import Identifiers
package import Trace

package struct Watchers: Sendable {
    package struct Watcher: Sendable {
        package let created: WatcherCreated
        /// How many changes it was sent, and up to which revision.
        package fileprivate(set) var changes = 0
        package fileprivate(set) var revision = Revision.zero
        package fileprivate(set) var isSynced: Bool
        package fileprivate(set) var isCancelled = false
    }

    /// Oldest first.
    package private(set) var all: [Watcher] = []
    /// The position in `all`, by the event that created the watcher.
    private var indexByCreation: [Int: Int] = [:]

    package init() {}

    /// Applies the next event of any member, and returns the watcher that it is about.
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
