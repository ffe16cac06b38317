// KeyReader.swift: reads the latest changes to some keys from any etcd's database file, for the MVCC diagram.
//
// The database has one record per change, sorted by revision rather than by key. To find a key's history, we have to
// scan them all. We do that twice, and only ever remember a few positions:
//
//     1  Find the last matching changes, which tells us which keys will be drawn.
//     2  Find the record that each of those keys had before them.
//
// KeyWatcher.swift gets the same result from a running cluster.
//
// RULES      We only open files for reading, and never a database that a server is using.
// COST       Memory use doesn't depend on the size of the file, which is mapped.
// SHOWN BY   test_stored_keys.py
// READ NEXT  KeyWatcher.swift

import Apply
import Backend
import BoltFile
import Bytes
package import CommandTree
import Disk
import EtcdAPI
import Files
package import History
package import Identifiers
import MVCC
import OfflineData
import Protobuf
import RaftMessages
import Trace
import WriteAheadLog

package struct KeyReader: KeySource {
    private static let recordsPerProgressReport = 10_000

    package let newestRevision: Revision
    private let compacted: Revision
    private let path: String
    private let database: SavedDatabase
    private let source: StoredKeyspace.Source
    private let progress: ProgressHandler

    /// Opens and checks a snapshot, or the database in a stopped member's `memberDirectory`.
    package init(_ path: String, memberDirectory: String?, progress: @escaping ProgressHandler) throws(CommandFailure) {
        self.path = path
        self.progress = progress

        progress("checking \(path)", nil)
        let databasePath = memberDirectory.map { joinPath($0, "snap/db") } ?? path
        let database = try SavedDatabase.verified(at: databasePath) { progress("checking \(path)", $0) }
        self.database = database

        let backend = try attempt { try database.backend() }
        newestRevision = try attempt { try Store.storedRevision(in: backend) }
        compacted = try attempt { try Store.storedCompaction(in: backend) }

        if let memberDirectory {
            progress("reading the WAL", nil)
            let count = try? Self.countRequests(after: backend.applied.index, in: joinPath(memberDirectory, "wal"))
            source = .dataDirectory(path: path, laterRequests: count)
        } else {
            source = .snapshot(path: path)
        }
    }

    package func changes(to keys: KeyChoice, in revisions: ClosedRange<Revision>?) throws(CommandFailure)
        -> StoredKeyspace
    {
        let last = try lastRevision(of: revisions)
        if last < compacted { throw compactedFailure(compacted) }

        var stored = StoredKeyspace(
            source, newestRevision: newestRevision, searched: min(revisions?.lowerBound ?? 1, last)...last)
        stored.compacted = compacted
        do {
            let backend = try database.backend()
            stored.hasAuth = try backend.get("authEnabled", in: .auth)?.firstIndex(of: 1) == 0
            try fill(&stored, with: keys, from: backend)
        } catch {
            throw CommandFailure("\(path) is corrupt: \(error)", hint: "`etcdutl salvage` recovers what is readable.")
        }

        // The backend points into the mapped file.
        withExtendedLifetime(database) {}
        return stored
    }

    // MARK: - The database

    private func fill(_ stored: inout StoredKeyspace, with keys: KeyChoice, from backend: borrowing Backend) throws {
        // Find the last matching changes.
        let start = KeyRevision(main: stored.searched.lowerBound, sub: 0)
        var latest = LastChanges<KeyRevision>()
        try scan(backend, from: start, while: { $0.main <= stored.searched.upperBound }) { position, key in
            if keys.includes(key) { latest.append(position, at: position.main) }
        }
        for position in latest.changes { stored.changes.append(try record(at: position, in: backend)) }
        stored.earlierChangeCount = latest.droppedCount
        stored.lastRevisionCount = latest.lastRevisionCount

        // Find what those keys held before. If the user named a key, we want its value even if it didn't change.
        var wanted = stored.changes.map(\.key)
        if case .key(let key) = keys { wanted.append(key) }
        let isFromStart = latest.droppedCount == 0 && stored.searched.lowerBound <= 1
        if wanted.isEmpty || isFromStart { return }

        let wantedKeys = Set(wanted.map(\.view))
        let end = latest.changes.first ?? start
        var previous: [ByteView: KeyRevision] = [:]
        try scan(backend, from: KeyRevision(main: .zero, sub: 0), while: { $0 < end }) { position, key in
            if keys.includes(key), wantedKeys.contains(key) { previous[key] = position }
        }
        for position in previous.values {
            let record = try record(at: position, in: backend)
            if record.written.change == .put { stored.earlierValues.append(record) }
        }
        withExtendedLifetime(wanted) {}
    }

    /// Calls `visit` with the position and key of each record from `start` on, as long as it's in range.
    private func scan(
        _ backend: borrowing Backend, from start: KeyRevision, while isInRange: (KeyRevision) -> Bool,
        visit: (KeyRevision, ByteView) -> Void
    ) throws(StoreError) {
        var history = try RevisionCursor(of: backend, from: start)
        var count = 0
        while history.isValid, isInRange(history.stored.revision) {
            // A record without a key is the placeholder that `--bump-revision` leaves.
            let key = try history.keyValue().key
            if !key.isEmpty { visit(history.stored.revision, key) }

            if count.isMultiple(of: Self.recordsPerProgressReport) {
                let done = Double(history.stored.revision.main.rawValue) - Double(compacted.rawValue)
                progress("searching \(path)", done / (Double(newestRevision.rawValue) - Double(compacted.rawValue) + 1))
            }
            count += 1
            try history.next()
        }
    }

    private func record(at position: KeyRevision, in backend: borrowing Backend) throws(StoreError) -> Keyspace.Record {
        let history = try RevisionCursor(of: backend, from: position)
        let keyValue = try history.keyValue()

        var written = RevisionWritten()
        written.key = TraceBytes(keyValue.key)
        written.change = history.stored.isTombstone ? .delete : .put
        written.main = position.main
        written.sub = Int(position.sub)
        written.version = Int(keyValue.version)
        written.lease = keyValue.lease
        return Keyspace.Record(written, storedValue: keyValue.value)
    }

    // MARK: - The WAL

    /// Counts the requests that can change keys among the log entries after `applied`. A member only saves its
    /// database every so often, so after a crash these can include acknowledged writes. Returns nil if the WAL doesn't
    /// have all of those entries, because a snapshot from the leader replaced them.
    private static func countRequests(after applied: LogIndex, in directory: String) throws(LogError) -> Int? {
        let disk = FileSystem()
        let segments = try LogReader.segments(in: directory, on: disk, reachingBackTo: applied)
        var indexes: [LogIndex] = []
        var lastIndex = applied
        var hasGap = false
        _ = try LogReader.walk(segments, in: directory, on: disk) { _, record in
            let data = ByteSlice(copying: record.data)
            if record.type == .snapshot, let snapshot = try? SnapshotRecord(decoding: data), snapshot.index > lastIndex
            {
                hasGap = true
            }
            guard record.type == .entry, let entry = try? Entry(decoding: data) else { return }

            // A repeated index means that a new leader replaced the entries from there on.
            while let last = indexes.last, last >= entry.index { indexes.removeLast() }
            lastIndex = max(applied, entry.index)
            if entry.index > applied, mayChangeKeys(entry) { indexes.append(entry.index) }
        }
        return hasGap ? nil : indexes.count
    }

    private static func mayChangeKeys(_ entry: Entry) -> Bool {
        guard entry.type == .normal, let request = try? InternalRaftRequest(logged: entry.data) else { return false }
        return switch request.command {
        case .put, .deleteRange, .txn, .leaseRevoke: true
        default: false
        }
    }
}
