// KeyHistory.swift: loads etcd's recent changes from a database file or a running member.
//
// Every write to etcd gets a revision number, and etcd keeps the old values until they're compacted:
//
//     revision   1 ........ compacted | compacted + 1 ................ newest
//                only the last value  | every change, and so the value that it replaced
//                of each key
//
// A database file has one record per change, and a running member sends the same changes to a watch that starts in the
// past. Both methods work with any etcd. We can't use traces for this, because they truncate values.
//
// COST     We keep at most 10,000 changes and 32 MB of keys and values, and drop the oldest beyond that. There's also a
//          limit on the size of the decoded objects. Reading a file takes memory for all of its keys.
// READ NEXT  Write.swift

import Backend
import Bytes
import CommandTree
import EtcdAPI
package import EtcdCaller
import GRPC
import Identifiers
import MVCC
import OfflineData
import Protobuf

/// The changes in a contiguous range of revisions, oldest first.
package struct KeyHistory {
    /// The value that a change replaced, and the revision that had written it.
    struct PreviousValue {
        let value: ByteSlice
        let revision: Int
    }

    /// A put or deletion of one key. The changes in a transaction share a revision.
    struct Change {
        let revision: Int
        let key: ByteSlice
        /// Nil for a deletion.
        let value: ByteSlice?
        /// Nil if the key did not exist.
        let previous: PreviousValue?

        var byteCount: Int { key.count + (value?.count ?? 0) + (previous?.value.count ?? 0) }
    }

    private(set) var changes: [Change] = []
    /// The revision of the last compaction, or zero if we know of none.
    private(set) var compactedRevision = 0
    /// The store's current revision, which can be later than the last change we loaded.
    private(set) var newestRevision = 1
    /// Where the loaded range starts.
    private(set) var firstRevision = KeyHistory.firstWriteRevision
    private var byteCount = 0

    /// Whether any change is under the prefix where Kubernetes stores its objects by default.
    package var hasKubernetes: Bool { changes.contains { $0.key.view.starts(with: "/registry/") } }

    /// An empty store is at revision 1, so its first write gets revision 2.
    static let firstWriteRevision = 2

    private static let changeLimit = 10_000
    private static let byteLimit = 32 << 20
    /// The limit on the sum of `Write.size`. It corresponds to about 25 MB of typical objects.
    private static let decodedSizeLimit = 120_000_000

    /// How many extra revisions to load before the requested ones, since they may have triggered those writes.
    private static let contextBefore = 2000
    /// How many to load after them, since a later Kubernetes Event may identify a writer.
    private static let contextAfter = 100

    /// Decodes the changes into writes, oldest first. Drops the oldest changes if the objects take too much memory.
    mutating func decode() -> [Write] {
        var newestFirst: [Write] = []
        var decodedSize = 0
        for change in changes.reversed() {
            guard decodedSize <= Self.decodedSizeLimit else {
                firstRevision = change.revision + 1
                changes.removeAll { $0.revision <= change.revision }
                break
            }
            let write = Write(change)
            newestFirst.append(write)
            decodedSize += write.size
        }

        // If we stopped in the middle of a transaction, drop the part that's already decoded too.
        return newestFirst.reversed().filter { $0.revision >= firstRevision }
    }

    /// Sets `firstRevision` and returns the last revision to load. If `wanted` is nil, we load the most recent ones.
    private mutating func chooseRevisions(around wanted: ClosedRange<Int>?) -> Int {
        let wantedStart = wanted?.lowerBound ?? 0
        let wantedEnd = min(wanted?.upperBound ?? newestRevision, newestRevision)
        let oldestAvailable = max(Self.firstWriteRevision, compactedRevision + 1)

        let lastRevision = min(newestRevision, wantedEnd + Self.contextAfter)
        firstRevision = max(oldestAvailable, lastRevision - Self.changeLimit, wantedStart - Self.contextBefore)
        return lastRevision
    }

    private mutating func add(_ change: Change) {
        if change.revision < firstRevision { return }
        changes.append(change)
        byteCount += change.byteCount
        guard changes.count > Self.changeLimit || byteCount > Self.byteLimit else { return }

        // Drop the oldest quarter at once, so we don't have to shift the array for every new change.
        firstRevision = changes[changes.count / 4].revision + 1
        changes.removeAll { $0.revision < firstRevision }
        byteCount = changes.reduce(0) { $0 + $1.byteCount }
    }

    /// Clamps a revision so that arithmetic on it can't overflow, even if it came from a corrupt file.
    private static func clamped(_ revision: Revision) -> Int { max(0, min(Int(revision.rawValue), .max / 2)) }

    // MARK: From a file

    /// Reads a snapshot, a `db` file or a stopped member's data directory.
    package init(path: String, around wanted: ClosedRange<Int>?) throws(StoryError) {
        do {
            let saved = try SavedDatabase.verified(at: path)
            try read(saved.backend(), around: wanted)
            withExtendedLifetime(saved) {}
        } catch let failure as CommandFailure {
            throw StoryError(failure.message + (failure.hint.map { "\n" + $0 } ?? ""))
        } catch { throw StoryError("\(path): \(error)") }
    }

    private mutating func read(_ backend: borrowing Backend, around wanted: ClosedRange<Int>?) throws {
        compactedRevision = Self.clamped(try Store.storedCompaction(in: backend))
        newestRevision = Self.clamped(try Store.storedRevision(in: backend))
        let lastRevision = chooseRevisions(around: wanted)

        // A record doesn't include the value it replaced, so we start from the beginning and remember where each key
        // was last written.
        var latestRecords: [ByteSlice: KeyRevision] = [:]
        var cursor = try RevisionCursor(of: backend, from: KeyRevision(main: .zero, sub: 0))
        while cursor.isValid {
            let revision = Self.clamped(cursor.stored.revision.main)
            if revision > lastRevision { break }

            let keyValue = try cursor.keyValue()
            let isDeletion = cursor.stored.isTombstone
            let key = ByteSlice(copying: keyValue.key)
            if revision >= firstRevision {
                var previous: PreviousValue?
                if let position = latestRecords[key] {
                    let earlier = try RevisionCursor(of: backend, from: position)
                    previous = PreviousValue(
                        value: ByteSlice(copying: try earlier.keyValue().value), revision: Self.clamped(position.main))
                }
                let value = isDeletion ? nil : ByteSlice(copying: keyValue.value)
                add(Change(revision: revision, key: key, value: value, previous: previous))
            }
            latestRecords[key] = isDeletion ? nil : cursor.stored.revision
            try cursor.next()
        }
    }

    // MARK: From a running member

    /// Fetches the changes from a running cluster without writing to it. The user needs read access to all keys.
    package init(asking settings: ClientSettings, around wanted: ClosedRange<Int>?) throws(StoryError) {
        let endpoints = settings.endpoints.joined(separator: ",")
        do {
            let client = try EtcdCaller(settings)
            defer { client.close() }

            // Any response tells us the current revision. A serializable read works even if the cluster has lost
            // quorum.
            let request = RangeRequest(key: [0], serializable: true, countOnly: true)
            newestRevision = Self.clamped(try client.call(request).header?.revision ?? .zero)

            // We can't ask for the compaction revision, but a watch that starts too early fails and reports it. When
            // that happens, we start over from there.
            while true {
                let lastRevision = chooseRevisions(around: wanted)
                guard firstRevision <= lastRevision else { break }
                guard let compaction = try watch(client, from: firstRevision - 1, through: lastRevision) else { break }
                guard compaction > compactedRevision else {
                    throw StoryError("it rejects a watch from revision \(firstRevision - 1)")
                }
                compactedRevision = compaction
                changes = []
                byteCount = 0
            }
        } catch let status as GRPCStatus {
            throw StoryError("cannot read the history from \(endpoints): \(status.message)")
        } catch { throw StoryError("cannot read the history from \(endpoints): \(error)") }
    }

    /// Adds the changes from a watch on all keys. Returns nil once it reaches `last`, or the compaction revision if the
    /// server canceled the watch because the changes are gone.
    private mutating func watch(_ client: EtcdCaller, from start: Int, through last: Int) throws(GRPCStatus) -> Int? {
        let request = WatchCreateRequest(
            key: [0], rangeEnd: [0], startRevision: Revision(rawValue: Int64(start)), prevKV: true, fragment: true)
        let compaction = try client.replay(request, through: .change(at: Revision(rawValue: Int64(last)))) { event in
            guard let keyValue = event.kv else { return }
            let value = event.type == .delete ? nil : keyValue.value
            let previous = event.prevKV.map { PreviousValue(value: $0.value, revision: Self.clamped($0.modRevision)) }
            let revision = Self.clamped(keyValue.modRevision)
            add(Change(revision: revision, key: keyValue.key, value: value, previous: previous))
        }
        return compaction.map(Self.clamped)
    }
}
