// KeyWatcher.swift: reads the latest changes to some keys from a running cluster, for the MVCC diagram.
//
// A watch that starts in the past replays the changes, each with the value that it replaced (PastEvents.swift). But
// even for a single key, Go etcd then reads every later change to any key, which can take seconds and gigabytes on a
// large store. So unless the user chooses the revisions, we only look back a limited distance.
//
// RULES      The cluster only gets a login, serializable reads and watches, and only for the chosen keys. That works
//            without quorum, and for a user who can't read anything else.
// SHOWN BY   test_stored_keys.py
// READ NEXT  StoredLogReader.swift

package import Bytes
package import CommandTree
import EtcdAPI
package import EtcdCaller
import GRPC
package import History
package import Identifiers
import Trace

package struct KeyWatcher: KeySource {
    /// One event, without most of its values.
    private struct Change {
        let record: Keyspace.Record
        let previous: Keyspace.Record?
    }

    /// How many revisions we search by default. With all keys, every revision is a match, so a few are enough.
    private static let lookback: (someKeys: Int64, allKeys: Int64) = (10_000, 100)

    package let newestRevision: Revision
    private let client: EtcdCaller
    private let endpoints: [String]
    private let progress: ProgressHandler

    /// Connects to the cluster. `firstKey` is a key that the user may read, or empty.
    package init(
        _ settings: ClientSettings, firstKey: ByteSlice, progress: @escaping ProgressHandler
    ) throws(CommandFailure) {
        let endpoints = settings.endpoints
        self.endpoints = endpoints
        self.progress = progress
        progress("connecting to \(endpoints.joined(separator: ","))", nil)
        client = try attempt { try EtcdCaller(settings) }

        // Any response tells us the current revision.
        let request = RangeRequest(key: prefixRange(firstKey).key, serializable: true, countOnly: true)
        do {
            newestRevision = max(1, try client.call(request).header?.revision ?? .zero)
        } catch { throw Self.failure(error, endpoints: endpoints) }
    }

    package func changes(to keys: KeyChoice, in revisions: ClosedRange<Revision>?) throws(CommandFailure)
        -> StoredKeyspace
    {
        var request = try Self.watchRequest(for: keys)
        let last = try lastRevision(of: revisions)
        let lookback = request.key == [0] ? Self.lookback.allKeys : Self.lookback.someKeys
        let first = min(last, max(1, revisions?.lowerBound ?? Revision(rawValue: last.rawValue - lookback + 1)))
        var stored = StoredKeyspace(
            .cluster(endpoints: endpoints), newestRevision: newestRevision, searched: first...last)

        // We can't ask for the compaction's revision, but a watch that starts too early fails and reports it. When that
        // happens, we start over from there.
        while true {
            request.startRevision = stored.searched.lowerBound
            let compacted: Revision?
            do { compacted = try fill(&stored, watching: request) } catch {
                throw Self.failure(error, endpoints: endpoints)
            }
            guard let compacted else { return stored }
            guard compacted > request.startRevision, compacted <= last else { throw compactedFailure(compacted) }
            stored.compacted = compacted
            stored.searched = compacted...last
        }
    }

    private static func watchRequest(for keys: KeyChoice) throws(CommandFailure) -> WatchCreateRequest {
        switch keys {
        case .key(let key): return WatchCreateRequest(key: key, prevKV: true, fragment: true)
        case .prefixes(let prefixes):
            guard prefixes.count == 1 else { throw CommandFailure("--endpoints takes one key or prefix at a time") }
            let (start, end) = prefixRange(prefixes[0])
            return WatchCreateRequest(key: start, rangeEnd: end, prevKV: true, fragment: true)
        }
    }

    /// Adds the changes in the revisions to search. Returns nil, or the compaction's revision if they're gone.
    private func fill(_ stored: inout StoredKeyspace, watching request: WatchCreateRequest) throws(GRPCStatus)
        -> Revision?
    {
        let searched = stored.searched
        let step = "searching revisions \(searched.lowerBound) to \(searched.upperBound)"
        let revisionCount = Double(searched.upperBound.rawValue - searched.lowerBound.rawValue + 1)
        progress(step, nil)

        var latest = LastChanges<Change>()
        let compacted = try client.replay(request, through: .revision(searched.upperBound)) { event in
            guard let keyValue = event.kv else { return }
            let previous = event.prevKV.map { Self.record($0, .put) }
            let record = Self.record(keyValue, event.type == .delete ? .delete : .put)
            latest.append(Change(record: record, previous: previous), at: keyValue.modRevision)
            progress(step, Double(keyValue.modRevision.rawValue - searched.lowerBound.rawValue) / revisionCount)
        }
        if let compacted { return compacted }

        stored.changes = latest.changes.map(\.record)
        stored.earlierChangeCount = latest.droppedCount
        stored.lastRevisionCount = latest.lastRevisionCount
        var seenKeys: Set<ByteSlice> = []
        stored.earlierValues = latest.changes.filter { seenKeys.insert($0.record.key).inserted }.compactMap(\.previous)

        // If the user named a key, we want its value even if it didn't change.
        if stored.changes.isEmpty, request.rangeEnd.isEmpty {
            let read = RangeRequest(key: request.key, revision: searched.upperBound, serializable: true)
            stored.earlierValues = try client.call(read).kvs.map { Self.record($0, .put) }
        }
        return nil
    }

    private static func record(_ keyValue: KeyValue, _ change: TraceKeyChange) -> Keyspace.Record {
        var written = RevisionWritten()
        written.key = TraceBytes(keyValue.key)
        written.change = change
        written.main = keyValue.modRevision
        written.version = Int(keyValue.version)
        written.lease = keyValue.lease
        defer { withExtendedLifetime(keyValue) {} }
        return Keyspace.Record(written, storedValue: keyValue.value.view)
    }

    private static func failure(_ status: GRPCStatus, endpoints: [String]) -> CommandFailure {
        let hint: String? =
            switch status.message {
            case APIError.userEmpty.text: "The cluster needs a login: add --user NAME:PASSWORD."
            case APIError.permissionDenied.text: "Name a key or prefix that this user may read."
            default: CommandFailure(status).hint
            }
        let message = "cannot read the history from \(endpoints.joined(separator: ",")): \(status.message)"
        return CommandFailure(message, hint: hint)
    }
}
