// MemberModel.swift: checks a member's responses and watch events against the model from the project's MVCC tests.
//
//     model      as a script's first command, enables the model. Every result is then checked, even without `=>`
//     settle     clients read until no more events arrive. With `model`, every watcher must then have all its events
//
// The model executes requests in the order they're sent, and never loses one. So give each read a line of its own,
// run `sync log` before a crash, and don't let leases expire.

import Bytes
import EtcdAPI
import Identifiers

struct MemberModel {
    struct Watcher {
        let request: WatchCreateRequest
        let stream: Int
        /// The first revision it needs, which is known once the member has created it.
        var start = Int64.max
        var eventCount = 0
    }

    /// The watch ID in the response to a progress request, which is about the whole stream.
    static let progressWatchID: Int64 = -1

    var store = StoreModel(leases: [])
    var watchers: [Int64: Watcher] = [:]

    /// The changes that a watcher has yet to receive.
    private func missing(_ watcher: Watcher) -> ArraySlice<StoreModel.Record> {
        let request = watcher.request
        return store.history.filter {
            $0.main >= watcher.start && store.contains($0.key, request.key, request.rangeEnd)
        }
        .dropFirst(watcher.eventCount)
    }

    /// Throws if a watcher still lacks an event. `reason` and `kind` go into the error.
    func checkNothingIsMissing(
        through revision: Int64 = .max, on stream: Int? = nil, because reason: String, kind: String
    ) throws {
        for (id, watcher) in watchers.sorted(by: { $0.key < $1.key }) where stream == nil || watcher.stream == stream {
            if let change = missing(watcher).first, change.main <= revision {
                throw Broken("\(reason): watcher \(id) hasn't received revision \(change.main)", kind: kind)
            }
        }
    }

    mutating func check(_ response: WatchResponse, on stream: Int) throws {
        let id = response.watchID
        let revision = response.header?.revision.rawValue ?? 0
        if id == Self.progressWatchID {
            return try checkNothingIsMissing(
                through: revision, on: stream, because: "progress \(revision) is too early", kind: "early-progress")
        }
        guard var watcher = watchers[id] else { return }
        if response.created {
            watcher.start =
                watcher.request.startRevision == .zero ? revision + 1 : watcher.request.startRevision.rawValue
        }
        for event in response.events {
            let next = missing(watcher).first
            let got = event.kv?.modRevision.rawValue ?? 0
            guard let next, next.main == got, next.key == event.kv?.key,
                next.keyValue == (event.type == .put ? event.kv : nil)
            else {
                let wanted =
                    next.map { "needs \($0.key.lossyText) at revision \($0.main) next" } ?? "already has every event"
                throw Broken("wrong event: watcher \(id) \(wanted), but received revision \(got)")
            }
            watcher.eventCount += 1
        }
        if response.canceled, watcher.start >= store.compacted {
            throw Broken("needless cancellation: none of watcher \(id)'s revisions has been compacted")
        }
        watchers[id] = response.canceled ? nil : watcher
    }
}
