// NodeHistory.swift: the latest events, from which all watchers of the v2 API are served.
//
// A v2 client watches by long polling. It receives one event and asks again, with the next index as `waitIndex`. The
// history gives it the events that happened in between:
//
//     start                                   newest
//       | 41 set /a | 42 delete /b | 45 set /a |          wait for /a from 42: the event 45, at once
//                                                         wait for /a from 46: the next one that matches
//                                                         wait for /a from 40: error 401; read /a again
//
// Indexes have gaps, because v3 writes use revisions, too. The history is only a cache of the store's revisions: after
// a restart, the server reads it from there again.
//
// READ NEXT  LegacyAuth.swift

package import Bytes
package import Identifiers

package struct NodeHistory {
    package struct Entry: Sendable {
        package let index: Revision
        package let path: NodePath
        package let removesDirectory: Bool
        /// The JSON, which all watchers share.
        package let line: ByteSlice

        package init(_ event: NodeEvent, at now: Int64) {
            // Copy the path. Its names are slices that would keep the whole watch response in memory.
            index = event.index
            path = NodePath(event.node.path.text)
            removesDirectory = event.action.removes && event.node.isDirectory
            line = event.response(at: now).body
        }

        /// Whether a watcher of this path receives the event.
        package func concerns(_ watched: NodePath, isRecursive: Bool) -> Bool {
            // An event matches at the watched path itself, or above it if a whole directory was removed. Below it, only
            // recursive watches match, and not for hidden names.
            if watched.starts(with: path) { return watched.depth == path.depth || removesDirectory }
            return isRecursive && path.starts(with: watched) && !path.isHidden(below: watched.depth)
        }
    }

    /// The same limit as in etcd.
    package static let maximumEvents = 1000
    /// Limits the total size of the events' JSON. The newest event is kept even if it's larger.
    private static let maximumBytes = 64 << 20
    /// How many evicted entries may stay in the storage of `entries` before we copy it to free them.
    private static let maximumEvictedEntries = 16

    /// The history is complete from this index onward.
    package private(set) var start: Revision
    private var entries: ArraySlice<Entry> = []
    private var bytes = 0

    package init(from start: Revision) { self.start = start }

    /// Adds an event, evicting the oldest ones if the history exceeds either limit.
    package mutating func append(_ entry: Entry) {
        entries.append(entry)
        bytes += entry.line.count
        while entries.count > Self.maximumEvents || bytes > Self.maximumBytes && entries.count > 1 {
            let oldest = entries.removeFirst()
            bytes -= oldest.line.count
            start = oldest.index.next
        }
        if entries.startIndex > Self.maximumEvictedEntries { entries = Array(entries)[...] }
    }

    /// Throws if events at `index` may already have been evicted.
    package func checkContains(_ index: Revision) throws(KeyError) {
        guard index >= start else {
            throw KeyError(
                .historyCleared, ByteSlice(utf8: "the requested history has been cleared [\(start)/\(index)]"))
        }
    }

    /// The first event for this watcher at `index` or later. Nil if it has not happened yet.
    package func first(for path: NodePath, isRecursive: Bool, from index: Revision) -> Entry? {
        guard let newest = entries.last, index <= newest.index else { return nil }
        // Each entry has its own revision, so no more than this many can follow.
        let candidates = entries.suffix(Int(newest.index.rawValue - index.rawValue) + 1)
        return candidates.first { $0.index >= index && $0.concerns(path, isRecursive: isRecursive) }
    }
}
