// Watchers.swift: clients that watch, and the observer that records the history.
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
// READ NEXT  RawClients.swift

import Bytes
import EtcdAPI
import EtcdCaller
import EventLoop
import GRPC
import Identifiers
import SimulatedKernel
import Simulation

extension Client {
    /// Written when all faults have ended.
    static let lastKey: ByteSlice = "k/last"

    func observe() {
        etcd.watch(WatchCreateRequest(key: [0], rangeEnd: [0], startRevision: Revision(rawValue: 1))) { [self] result in
            guard let events = try? result.get().events else {
                fail(.watchersMissNothing, "the observer has failed: \(result)")
            }
            var rest = events[...]
            while let revision = rest.first?.kv?.modRevision {
                let changes = rest.prefix { $0.kv?.modRevision == revision }.map { KeyChange($0) }
                do { try history.truth.append(changes, at: revision.rawValue) } catch { fail("\(error)") }
                history.saw(revision.rawValue)
                rest = rest.dropFirst(changes.count)
            }
        }
        while true { etcd.loop.run() }
    }

    /// Watches for a few seconds at a time. The last watch must receive the last key.
    func watchAgainAndAgain() {
        var isLast = false
        while !isLast {
            var request = WatchCreateRequest(
                key: "k/", rangeEnd: "k0", progressNotify: chance(500), prevKV: chance(500), fragment: chance(500))
            if chance(500) {
                request.startRevision = Revision(rawValue: max(1, history.highest + Int64(roll(-40...3))))
            }
            if chance(300) { request.filters = [pick([.noput, .nodelete])] }
            isLast = run.isEnding
            if isLast { (request.startRevision, request.filters) = (Revision(rawValue: history.highest), []) }
            let (check, end) = (WatchCheck(request, in: run), kernel.now + roll(100...8_000) * millisecond)
            let watcher = etcd.watch(request) { check.take($0) }
            check.watcher = watcher
            if isLast { insist(PutRequest(key: Self.lastKey)) }
            while !check.hasEnded, isLast ? !check.sawLastKey : kernel.now < end && !run.isEnding {
                pause(roll(0...1_000) * millisecond)
                if chance(300) { watcher.requestProgress() }
            }
            watcher.cancel()
        }
    }
}

private final class WatchCheck {
    private let request: WatchCreateRequest
    private let run: Run
    /// The first revision that no response has covered.
    private var next: Int64
    weak var watcher: Watcher?
    private(set) var hasEnded = false
    private(set) var sawLastKey = false

    init(_ request: WatchCreateRequest, in run: Run) {
        (self.request, self.run, next) = (request, run, request.startRevision.rawValue)
    }

    func take(_ result: Result<WatchResponse, GRPCStatus>) {
        require(!hasEnded, "a watch continues after its end")
        guard let response = try? result.get() else {
            guard case .failure(let status) = result, status.apiError == .compacted,
                watcher?.next.rawValue ?? 0 < run.history.compacted
            else {
                fail(.watchersMissNothing, "a watch at revision \(next) has ended: \(result)")
            }
            return hasEnded = true
        }
        if response.created {
            if next == 0 { next = response.header.revisionNumber + 1 }
            return run.count("/etcdserverpb.Watch/Watch")
        }
        let (first, last) = (next, response.events.last?.kv?.modRevision.rawValue ?? response.header.revisionNumber)
        next = max(next, last + 1)
        sawLastKey = sawLastKey || response.events.contains { $0.kv?.key == Client.lastKey }
        run.count(response.events.isEmpty ? "progress notifications" : "responses with events")
        run.history.saw(last)
        let received = response.events.map { Received($0) }
        let (name, compacted) = (kernel.process.name, run.history.compacted)
        run.history.later { [self] in
            let expected = stride(from: first, through: last, by: 1).flatMap(events)
            // A compaction may have removed a previous value.
            let isEqual = received.elementsEqual(expected) {
                $0 == $1 || $0.revision <= compacted && $0 == $1.withoutPrevious
            }
            if !isEqual {
                fail(.watchersMissNothing, "for \(first) to \(last), \(name) got \(received) instead of \(expected)")
            }
        }
    }

    private func events(at revision: Int64) -> [Received] {
        (run.history.truth.changes(at: revision) ?? []).compactMap { change in
            guard change.key.hasPrefix("k/"), !request.filters.contains(change.state == nil ? .nodelete : .noput) else {
                return nil
            }
            let previous = request.prevKV ? run.history.state(at: revision - 1)[change.key] : nil
            return Received(revision: revision, change: change, previous: previous)
        }
    }
}

/// An event. Its key has the revision of its creation, from which clients learn whether the event has created it.
private struct Received: Equatable {
    var revision: Int64
    var change: KeyChange
    var previous: KeyState?

    var withoutPrevious: Received { Received(revision: revision, change: change) }
}

extension Received {
    init(_ event: Event) {
        self.init(
            revision: event.kv?.modRevision.rawValue ?? 0, change: KeyChange(event),
            previous: event.prevKV.map { KeyState(summarizing: $0) })
    }
}
