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

import Backend
import BoltFile
package import Bytes
package import CommandTree
import Disk
import EtcdAPI
import Files
package import Identifiers
import MVCC
import OfflineData
import Protobuf
import RaftMessages
import StateMachine
import Trace
package import TraceModel
import WriteAheadLog

/// The keys to read.
package enum KeyChoice {
    case key(ByteSlice)
    /// The keys that start with any of these. An empty prefix matches every key.
    case prefixes([ByteSlice])

    fileprivate func includes(_ candidate: ByteView) -> Bool {
        switch self {
        case .key(let key): key.view == candidate
        case .prefixes(let prefixes): prefixes.contains { candidate.starts(with: $0.view) }
        }
    }
}

/// Receives the name of the current step, and the fraction of it that's done, if we can tell.
package typealias ProgressHandler = (_ step: String, _ fraction: Double?) -> Void

/// A database or a cluster that can be searched for changes.
package protocol KeySource {
    var newestRevision: Revision { get }

    /// Returns the last changes in `revisions`, or the latest ones if that's nil.
    func changes(to keys: KeyChoice, in revisions: ClosedRange<Revision>?) throws(CommandFailure) -> StoredKeyspace
}

extension KeySource {
    /// Returns the last revision to search. Throws if the store hasn't reached the first.
    func lastRevision(of revisions: ClosedRange<Revision>?) throws(CommandFailure) -> Revision {
        guard let revisions else { return newestRevision }
        guard revisions.lowerBound <= newestRevision else {
            throw CommandFailure("there is no revision \(revisions.lowerBound); the last one is \(newestRevision)")
        }
        return min(revisions.upperBound, newestRevision)
    }

    func compactedFailure(_ compacted: Revision) -> CommandFailure {
        CommandFailure("the revisions before \(compacted) have been compacted", hint: "An older backup may have them.")
    }
}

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
        var history = try History(of: backend, from: start)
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
        let history = try History(of: backend, from: position)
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

/// Keeps the last of a long series of changes, and counts the others.
struct LastChanges<Change> {
    private let limit = StoredKeyspace.maxChanges
    private var buffer: [(change: Change, revision: Revision)] = []
    private var count = 0
    /// How many changes the newest revision has, even if we couldn't keep them all.
    private(set) var lastRevisionCount = 0

    /// If the limit falls in the middle of an older revision, we leave that one out. A key whose change was cut off
    /// would otherwise look as if it hadn't changed then.
    var changes: [Change] {
        let kept = buffer.suffix(limit)
        guard let cut = buffer.dropLast(limit).last?.revision, cut != kept.last?.revision else {
            return kept.map(\.change)
        }
        return kept.drop { $0.revision == cut }.map(\.change)
    }

    var droppedCount: Int { count - changes.count }

    mutating func append(_ change: Change, at revision: Revision) {
        lastRevisionCount = revision == buffer.last?.revision ? lastRevisionCount + 1 : 1
        count += 1

        // Drop many at once, so that we don't have to shift the array for every new change.
        if buffer.count == 2 * limit { buffer.removeFirst(limit) }
        buffer.append((change, revision))
    }
}
