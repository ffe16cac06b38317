// Watchers.swift: clients that watch, and the check of each response.
//
// Each response covers the revisions from the one after the previous response up to its last event, or up to the
// revision that a progress notification names. It must contain exactly the events of these revisions that pass its
// filters:
//
//     responses    created at 4 | events 5, 7 | progress 9 | (the member crashes) | events 12
//     covers                    | 5 to 7      | 8 and 9    |                      | 10 to 12
//
// This one rule makes a watch ordered, unique, atomic, reliable and resumable, and its progress notifications correct.
//
// READ NEXT  SharedStreams.swift

import Bytes
import EtcdAPI
import EtcdCaller
import EventLoop
import GRPC
import Identifiers
import SimulatedKernel
import Simulator

extension Client {
    /// Written when all faults have ended.
    static let lastKey: ByteSlice = "k/last"

    /// Keeps a few watchers for some seconds at a time. The last watch must receive the last key.
    func watchRepeatedly() {
        while !run.isEnding {
            let checks = (0..<roll(1...3)).map { _ in watch(run.randomWatch()) }
            let end = kernel.now + roll(100...8_000) * millisecond
            while !checks.allSatisfy(\.hasEnded), kernel.now < end, !run.isEnding {
                pause(roll(0...1_000) * millisecond)
                if chance(300) { pick(checks).watcher?.requestProgress() }
            }
            for check in checks { check.watcher?.cancel() }
        }
        let start = Revision(rawValue: history.revision)
        let check = watch(WatchCreateRequest(key: "k/", rangeEnd: "k0", startRevision: start))
        callWithRetries(PutRequest(key: Self.lastKey))
        pause(600 * second) { check.hasEnded || check.sawLastKey }
        check.watcher?.cancel()
    }

    private func watch(_ request: WatchCreateRequest) -> WatchCheck {
        let check = WatchCheck(request, in: run)
        check.watcher = etcd.watch(request) { check.receive($0) }
        return check
    }
}

/// Checks one watcher's responses against the model's history.
final class WatchCheck {
    let request: WatchCreateRequest
    private let run: Run
    /// The first revision that no response has covered. It's 0 until creation if the request has no start revision.
    private(set) var next: Int64
    weak var watcher: Watcher?
    private(set) var hasEnded = false
    private(set) var sawLastKey = false

    init(_ request: WatchCreateRequest, in run: Run) {
        self.request = request
        self.run = run
        next = request.startRevision.rawValue
    }

    /// Checks the next response, or the error that ended the watch.
    func receive(_ result: Result<WatchResponse, GRPCStatus>) {
        require(!hasEnded, "a watch continues after its end")
        guard let response = try? result.get() else {
            // A member may refuse to create a watcher. After a restart, it may not even know a new token.
            let admissionErrors: [APIError] = [.tooManyRequests, .invalidAuthToken]
            if case .failure(let status) = result,
                admissionErrors.contains(where: { status.message.hasSuffix($0.text) })
            {
                return hasEnded = true
            }

            // The only other valid reason is that the revisions it needs were compacted.
            guard case .failure(let status) = result, status.apiError == .compacted,
                watcher?.next ?? .zero < run.history.model.keys.compacted
            else {
                fail(.watchersMissNothing, "a watch at revision \(next) has ended: \(result)")
            }
            return hasEnded = true
        }
        if response.created {
            if next == 0 { next = response.header.revisionNumber + 1 }
            return run.count("/etcdserverpb.Watch/Watch")
        }

        // Compare the response with the model's events for the revisions it covers.
        let last = response.events.last?.kv?.modRevision.rawValue ?? response.header.revisionNumber
        run.count(response.events.isEmpty ? "progress notifications" : "responses with events")
        require(last <= run.history.revision, "a watcher has received revision \(last), which does not exist")
        let expected = events(from: next, through: last)
        // A compaction may have removed a previous value.
        let compacted = run.history.model.keys.compacted
        let isEqual = response.events.elementsEqual(expected) {
            $0 == $1 || $1.kv!.modRevision <= compacted && $0 == Event(type: $1.type, kv: $1.kv)
        }
        if !isEqual { fail(.watchersMissNothing, "for \(next) to \(last): \(response.events) instead of \(expected)") }
        next = max(next, last + 1)
        sawLastKey = sawLastKey || response.events.contains { $0.kv?.key == Client.lastKey }
    }

    /// Returns the events that this watcher should receive for these revisions, oldest first.
    private func events(from first: Int64, through last: Int64) -> [Event] {
        let versions = run.history.model.keys.versions(from: Revision(rawValue: first)).reversed()
        return versions.prefix { $0.revision.rawValue <= last }.flatMap(\.events).compactMap { event in
            let isFiltered = request.filters.contains(event.type == .put ? .noput : .nodelete)
            guard event.kv!.key.isIn(request.key, request.rangeEnd), !isFiltered else { return nil }
            return request.prevKV ? event : Event(type: event.type, kv: event.kv)
        }
    }
}
