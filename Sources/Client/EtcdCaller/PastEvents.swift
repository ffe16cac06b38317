// PastEvents.swift: reads how keys changed in the past, by watching them from an old revision.
//
// etcd has no request for a key's history, but a watch that starts in the past replays it. The hard part is knowing
// when to stop, since a watch never ends. It's easy if the caller knows the revision of the last change. Otherwise, we
// request a progress notification, which the member sends once the watch has caught up. Before 3.5.8, though, etcd
// sends it immediately. So we watch again from the last event we received, until nothing new turns up:
//
//     watch from 1    events 2, 3    progress       Is 3 the last one?
//     watch from 3    events 3, 5    progress       No. Is it 5?
//     watch from 5    event 5        progress       Yes.
//
// COST     To replay even one key, Go etcd reads every change to any key from the starting revision on.
// READ NEXT  LeaseKeeper.swift

package import EtcdAPI
internal import EventLoop
package import GRPC
package import Identifiers

/// Where a replay of past events ends.
package enum ReplayEnd {
    /// At a change that's known to have happened in this revision.
    case change(at: Revision)
    /// At this revision, whether or not it changed any of the keys. It must not be in the future.
    case revision(Revision)

    fileprivate var last: Revision {
        switch self {
        case .change(let revision), .revision(let revision): revision
        }
    }
}

extension EtcdCaller {
    /// How one of a replay's watches ended.
    private enum WatchOutcome {
        case reachedEnd
        /// The member says that it has sent everything, which may not be true.
        case seemsCaughtUp
        case compacted(Revision)
    }

    /// The pause between progress requests.
    private static let progressPollNanoseconds: UInt64 = 100_000_000
    /// How many progress notifications without any events it takes to conclude that there are none.
    private static let maxProgressPolls = 5
    private static let silenceLimitNanoseconds: UInt64 = 60_000_000_000

    /// Calls `visit` with each event from the request's start revision to `end`, oldest first, and returns nil. If some
    /// of them have been compacted, it returns the compaction's revision instead, and the caller has to start over.
    package func replay(
        _ request: WatchCreateRequest, through end: ReplayEnd, visit: (Event) -> Void
    ) throws(GRPCStatus) -> Revision? {
        var request = request
        var lastVisited = Revision.zero
        while request.startRevision <= end.last {
            // A repeated watch begins with the revision that we already have, so skip that one.
            let visitedEarlier = lastVisited
            let outcome = try watchOnce(request, through: end) { event in
                guard let revision = event.kv?.modRevision, revision > visitedEarlier else { return }
                lastVisited = revision
                visit(event)
            }

            switch outcome {
            case .compacted(let revision): return revision
            case .seemsCaughtUp where lastVisited > request.startRevision: request.startRevision = lastVisited
            case .seemsCaughtUp, .reachedEnd: return nil
            }
        }
        return nil
    }

    private func watchOnce(
        _ request: WatchCreateRequest, through end: ReplayEnd, visit: (Event) -> Void
    ) throws(GRPCStatus) -> WatchOutcome {
        let responses = Inbox<Result<WatchResponse, GRPCStatus>>(of: self)

        // Any member knows its own past, even if the cluster has lost quorum.
        let watcher = watch(request, requiresLeader: false) { responses.put($0) }

        // A watch normally keeps trying forever. We give a slow one a minute, and a broken one as long as any request.
        var failure: GRPCStatus?
        let silenceTimer = Timer(on: loop) {
            responses.put(.failure(failure ?? GRPCStatus(.deadlineExceeded, "the watch has been silent for a minute")))
        }
        watcher.interrupted = { [unowned watcher, settings] in
            if failure == nil { silenceTimer.start(after: settings.requestTimeout) }
            failure = watcher.lastFailure
        }

        let progressTimer = makeProgressTimer(for: watcher, of: request)
        if case .revision = end { loop.deadlines.arm(progressTimer, after: 0) }
        defer {
            loop.deadlines.cancel(progressTimer)
            silenceTimer.stop()
            watcher.interrupted = nil
            watcher.cancel()
        }

        var hasEvents = false
        var notifications = 0
        while true {
            failure = nil
            silenceTimer.start(after: Self.silenceLimitNanoseconds)
            let response: WatchResponse
            do { response = try responses.next().get() } catch {
                guard let compaction = watcher.lastResponse?.compactRevision, compaction > .zero else { throw error }
                return .compacted(compaction)
            }

            // A response has all the events of a revision, so we can stop as soon as we've seen the last revision.
            if let newest = response.events.last?.kv?.modRevision {
                for event in response.events where event.kv?.modRevision ?? .zero <= end.last { visit(event) }
                if newest >= end.last { return .reachedEnd }
                hasEvents = true
                continue
            }

            // A notification doesn't count if it's from a follower that hasn't reached the last revision yet.
            guard case .revision = end, !response.created, response.header?.revision ?? .zero >= end.last else {
                continue
            }

            // etcd may take 0.1 seconds to start replaying, so poll several times before concluding there's nothing.
            notifications += 1
            if hasEvents || notifications == Self.maxProgressPolls { return .seemsCaughtUp }
        }
    }

    /// Returns a timer that, once armed, keeps asking for a watcher's progress.
    private func makeProgressTimer(for watcher: Watcher, of request: WatchCreateRequest) -> Deadline {
        let timer = Deadline()
        timer.action = { [weak timer, unowned self] in
            // etcd doesn't create watchers while it's reading past events. So we wait for a throwaway watcher to be
            // created, which means any such read has finished, and only then request progress.
            var probe: Watcher?
            probe = watch(WatchCreateRequest(key: request.key), requiresLeader: false) { [weak timer, unowned self] _ in
                probe?.cancel()
                guard let timer else { return }
                watcher.requestProgress()
                loop.deadlines.arm(timer, after: Self.progressPollNanoseconds)
            }
        }
        return timer
    }
}
