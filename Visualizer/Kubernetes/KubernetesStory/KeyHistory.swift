// KeyHistory.swift: the changes that an etcd still stores, from a file or from a running member.
//
//     revision   1 ........ compacted | first ........................ newest
//                only the last value  | every change, each with the value that it replaced
//                of each key
//
// A database file has one record for each change. A member sends the same changes to a watch that begins in the past.
// Both work with any etcd. Traces would not do, because they keep only the beginning of a value.
//
// COST     At most 10,000 changes and 32 MB of values are kept; older ones are dropped, also if the decoded objects
//          are too large. A file needs memory for its keys.
// READ NEXT  Write.swift

import Backend
import Bytes
import CommandTree
import Disk
import EtcdAPI
package import EtcdCaller
import EventLoop
import Files
import GRPC
import Identifiers
import MVCC
import OfflineData
import Protobuf

package struct KeyHistory {
    struct Change {
        let revision: Int
        let key: ByteSlice
        /// Nil for a deletion.
        let value: ByteSlice?
        /// Nil if the key did not exist.
        let previous: (value: ByteSlice, revision: Int)?

        var byteCount: Int { key.count + (value?.count ?? 0) + (previous?.value.count ?? 0) }
    }

    private(set) var changes: [Change] = []
    private(set) var compacted = 0
    private(set) var newest = 1
    /// From this revision on, no change is missing. The first change of a new etcd has revision 2.
    private(set) var first = 2
    private var byteCount = 0

    package var hasKubernetes: Bool { changes.contains { $0.key.view.starts(with: "/registry/") } }

    private static let changeLimit = 10_000
    private static let byteLimit = 32 << 20
    /// For the sum of `Write.size`. It is about 25 MB of real objects.
    private static let sizeLimit = 120_000_000

    /// The changes as writes. If their objects are too large to keep, the history begins later.
    mutating func decode() -> [Write] {
        var writes = [Write]()
        var size = 0
        for change in changes.reversed() {
            guard size <= Self.sizeLimit else {
                first = change.revision + 1
                changes.removeAll { $0.revision <= change.revision }
                break
            }
            writes.append(Write(change))
            size += writes[writes.count - 1].size
        }
        return writes.reversed().filter { $0.revision >= first }
    }

    /// Chooses the revisions to read, and returns the last one. Earlier ones may be the causes of the wanted ones, and
    /// later ones may have Events that name their writers.
    private mutating func choose(around wanted: ClosedRange<Int>?) -> Int {
        let last = min(newest, min(wanted?.upperBound ?? newest, newest) + 100)
        first = max(2, compacted + 1, last - Self.changeLimit, (wanted?.lowerBound ?? 0) - 2000)
        return last
    }

    private mutating func add(_ change: Change) {
        if change.revision < first { return }
        changes.append(change)
        byteCount += change.byteCount
        guard changes.count > Self.changeLimit || byteCount > Self.byteLimit else { return }
        first = changes[changes.count / 4].revision + 1
        changes.removeAll { $0.revision < first }
        byteCount = changes.reduce(0) { $0 + $1.byteCount }
    }

    /// Limited, so that no sum of revisions overflows, whatever a damaged file says.
    private static func number(_ revision: Revision) -> Int { max(0, min(Int(revision.rawValue), .max / 2)) }

    // MARK: From a file

    /// Reads a snapshot, a file `db`, or the data directory of a member that does not run.
    package init(path: String, around wanted: ClosedRange<Int>?) throws(StoryError) {
        let databases = ["member/snap/db", "snap/db"].map { joinPath(path, $0) }
        do {
            let saved = try SavedDatabase(databases.first { (try? FileSystem().status(of: $0)) != nil } ?? path)
            try saved.verify()
            try read(saved.backend(), around: wanted)
            withExtendedLifetime(saved) {}
        } catch let failure as CommandFailure {
            throw StoryError(failure.message + (failure.hint.map { "\n" + $0 } ?? ""))
        } catch { throw StoryError("\(path): \(error)") }
    }

    private mutating func read(_ backend: borrowing Backend, around wanted: ClosedRange<Int>?) throws {
        let compaction = try backend.get("scheduledCompactRev", in: .meta).flatMap(StoredKey.init)
        compacted = Self.number(compaction?.revision.main ?? .zero)
        newest = max(1, compacted)
        let start = KeyRevision(main: .zero, sub: 0)
        var history = try History(of: backend, from: start)
        while history.isValid {
            newest = max(newest, Self.number(history.stored.revision.main))
            try history.next()
        }
        let last = choose(around: wanted)
        var latest: [ByteSlice: KeyRevision] = [:]
        history = try History(of: backend, from: start)
        while history.isValid, case let revision = Self.number(history.stored.revision.main), revision <= last {
            let keyValue = try history.keyValue()
            let isDeletion = history.stored.isTombstone
            let key = ByteSlice(copying: keyValue.key)
            if revision >= first {
                var previous: (ByteSlice, Int)?
                if let position = latest[key] {
                    let earlier = try History(of: backend, from: position)
                    previous = (ByteSlice(copying: try earlier.keyValue().value), Self.number(position.main))
                }
                let value = isDeletion ? nil : ByteSlice(copying: keyValue.value)
                add(Change(revision: revision, key: key, value: value, previous: previous))
            }
            latest[key] = isDeletion ? nil : history.stored.revision
            try history.next()
        }
    }

    // MARK: From a running member

    /// Writes nothing. The user must be allowed to read all keys.
    package init(asking settings: ClientSettings, around wanted: ClosedRange<Int>?) throws(StoryError) {
        let endpoints = settings.endpoints.joined(separator: ",")
        do {
            let client = try EtcdCaller(settings)
            defer { client.close() }
            // A serializable read also works if the cluster has lost its majority.
            let request = RangeRequest(key: [0], serializable: true, countOnly: true)
            newest = Self.number(try client.call(request).header?.revision ?? .zero)
            // Only a watch that begins too early learns where the history begins.
            while case let last = choose(around: wanted), first <= last,
                let compaction = try watch(client, from: first - 1, until: last)
            {
                guard compaction > compacted else { throw StoryError("it rejects a watch from revision \(first - 1)") }
                compacted = compaction
                changes = []
                byteCount = 0
            }
        } catch let status as GRPCStatus {
            throw StoryError("cannot read the history from \(endpoints): \(status.message)")
        } catch { throw StoryError("cannot read the history from \(endpoints): \(error)") }
    }

    /// Returns the revision of the compaction that has ended the watch, or nil after the last change.
    private mutating func watch(_ client: EtcdCaller, from start: Int, until last: Int) throws(GRPCStatus) -> Int? {
        let responses = Inbox<Result<WatchResponse, GRPCStatus>>(of: client)
        let request = WatchCreateRequest(
            key: [0], rangeEnd: [0], startRevision: Revision(rawValue: Int64(start)), prevKV: true, fragment: true)
        let watcher = client.watch(request) { responses.put($0) }
        let silence = Timer(on: client.loop) {
            responses.put(.failure(GRPCStatus(.deadlineExceeded, "the watch has been silent for a minute")))
        }
        defer {
            silence.stop()
            watcher.cancel()
        }
        while true {
            silence.start(after: 60_000_000_000)
            let response = responses.next()
            if let compaction = watcher.lastResponse?.compactRevision, compaction > .zero {
                return Self.number(compaction)
            }
            var reached = 0
            for event in try response.get().events {
                guard let keyValue = event.kv else { continue }
                reached = Self.number(keyValue.modRevision)
                if reached > last { break }
                let value = event.type == .delete ? nil : keyValue.value
                let previous = event.prevKV.map { ($0.value, Self.number($0.modRevision)) }
                add(Change(revision: reached, key: keyValue.key, value: value, previous: previous))
            }
            if reached >= last { return nil }
        }
    }
}
