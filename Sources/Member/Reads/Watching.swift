// Watching.swift: scheduling watch work on the member's event loop.
//
// The hub knows who is watching which keys and reads their events from the store. Read Watch/Watch.swift first, which
// explains it. Writes don't call the hub. Instead, `update` runs at the end of a turn, sees that the store's revision
// has advanced, and has the hub read what's new. The hub runs:
//
//     once per turn         to send the turn's new events to the synced (up-to-date) watchers
//     right after that      to replay a bounded slice of history to the unsynced ones, which are behind
//     before a compaction   to send new events early, because a compaction discards old history
//
// A write's response and its events usually go out in the same turn, response first. But a long response, an unsynced
// watcher or a very large number of events takes more turns, so clients mustn't rely on that order. etcd doesn't
// guarantee it either.
//
// For backpressure, the hub counts the bytes it has produced for each stream and connection, and stops sending events
// at a limit. The shell calls `watchDrained` once it has sent them all, which lets the events resume.
//
// On a first read, follow `request`, `update` and `sendReplies`. Skip `needsJob`, and the budgets (`budget`,
// `shared.turn`), which only keep a turn short.
//
// IN ETCD    server/etcdserver/api/v3rpc/watch.go: serverWatchStream.
// READ NEXT  DatabaseMaintenance.swift

import Apply
import Auth
import Bytes
import Containers
import EtcdAPI
import MVCC
import Protobuf
import Trace
import Watch
import Work

/// The watch statistics that we export as metrics.
package struct WatcherCounts {
    package let all: Int
    package let unsynced: Int
    package let sentEvents: Int
    package let pendingEvents: Int
}

/// The watchers connected to this member. They aren't replicated, so a client that fails over has to recreate them.
struct WatchScheduler: ~Copyable {
    private var hub: WatchHub
    /// Streams that have ended but still have watchers to remove.
    private var closing: [WatchStreamID] = []
    /// Whether the next revision's events are too expensive for the event loop, so a background job has to produce
    /// them.
    private(set) var needsJob = false

    init(_ hub: consuming WatchHub) { self.hub = hub }

    /// The memory used by the watchers and by a large revision's partly built responses.
    var heldBytes: Int { hub.watcherBytes + hub.collectedBytes }
    /// Whether catching up has stalled because clients have left too many events unread.
    var lacksMemory: Bool { hub.lacksMemory }
    var closingCount: Int { closing.count }
    var counts: WatcherCounts {
        WatcherCounts(
            all: hub.counts.watchers, unsynced: hub.counts.unsynced + hub.readingCount,
            sentEvents: hub.counts.sentEvents,
            pendingEvents: hub.counts.pendingEvents)
    }

    func checkInvariants() { hub.checkInvariants() }
    mutating func report(to tracer: Tracer) { hub.trace = tracer }
    mutating func storeReplaced(_ shared: borrowing SharedState) { hub.storeReplaced(shared.state.store) }

    // MARK: Streams

    mutating func open(_ stream: WatchStreamID, over connection: ClientConnection, _ shared: borrowing SharedState) {
        hub.open(stream, over: connection.number, nowMilliseconds: shared.now)
    }

    /// Handles a create, cancel or progress request. `user` is a failure if the client's credentials are invalid.
    mutating func request(
        _ message: ByteView, on stream: WatchStreamID, by user: Result<Identity, APIError>, _ shared: inout SharedState,
        into output: inout Output
    ) {
        if shared.options.flaws.contains(.watchesFromNow), let flawed = Member.Flaws.withoutStartRevision(message) {
            return withExtendedLifetime(flawed) { request(flawed.view, on: stream, by: user, &shared, into: &output) }
        }
        var budget = Budget(shared.turn.isOverloaded ? 0 : shared.options.work.expensive)
        do throws(WireError) {
            let error = shared.isAuthEnabled ? try Self.rejection(of: message, by: user, shared.state.auth) : nil
            try hub.request(message, on: stream, unless: error, shared.state.store, shared.header, &budget)
        } catch {
            output.effects.append(.malformedWatch(stream, error))
        }
        shared.turn.charge(budget)

        // Send one queued response now, normally the answer to this request. Events, even past ones, come from
        // `update`.
        sendReplies(Budget(1), &shared, into: &output)
    }

    /// Checks the user's credentials and, for a create request, read permission on the range. Returns nil if they pass.
    private static func rejection(of message: ByteView, by user: Result<Identity, APIError>, _ auth: Auth)
        throws(WireError) -> APIError?
    {
        switch user {
        case .failure(let error): return error
        case .success(let identity):
            guard case .createRequest(let request) = try WatchRequest(decoding: message).requestUnion else {
                return nil
            }

            // Check the range that the hub will actually watch: it treats an empty key as a single zero byte.
            let key: ByteSlice = request.key.isEmpty ? [0] : request.key
            return auth.rejection(of: identity.caller, .read, key.view, request.rangeEnd.view)
        }
    }

    mutating func drained(_ stream: WatchStreamID) { hub.drained(stream) }

    /// Closes a stream. It can have a million watchers, so removing them may continue over the next turns.
    mutating func close(_ stream: WatchStreamID, _ shared: inout SharedState) {
        var budget = shared.turn.firstSlice
        if hub.close(stream, &budget) != .finished { closing.append(stream) }
        shared.turn.charge(budget)
    }

    // MARK: Each turn

    /// When `update` next needs to run. Nil if nothing is scheduled or we're waiting for a background job.
    func nextWake(_ shared: borrowing SharedState) -> Int64? {
        guard !needsJob else { return nil }
        let hasWork = hub.notified < shared.state.store.revision || hub.needsCatchUp || hub.isSendingProgress
        return hasWork || !hub.replies.isEmpty || !closing.isEmpty ? .atOnce : hub.nextWakeMilliseconds
    }

    /// Does one turn's worth of watch work and passes the responses to the shell. Called from TurnOrder.swift.
    mutating func update(_ shared: inout SharedState, into output: inout Output) {
        // Keep cleaning up closed streams first, so we don't produce events for watchers we could have removed.
        var budget = shared.turn.remainingBudget
        while let stream = closing.last, hub.close(stream, &budget) == .finished { closing.removeLast() }
        shared.turn.charge(budget)

        // Serve the synced watchers, then replay one slice of history to the unsynced ones. The order matters: if a
        // watcher replayed through revision 13 while the synced ones were still at 12, it would be out of step with the
        // group it's about to join.
        if notify(&shared, into: &output) == .finished, hub.needsCatchUp, mayAddReplies(shared) {
            catchUp(&shared, into: &output)
        }

        // Progress notifications tell idle watchers which revision we've reached, so they come last.
        budget = Budget(mayAddReplies(shared) ? shared.options.work.slice : 0)
        _ = hub.advance(toMilliseconds: shared.now, shared.header, &budget)
        shared.turn.charge(budget)
        sendReplies(Budget(shared.options.work.turn), &shared, into: &output)
    }

    /// Whether the hub may produce more events and notifications. It pauses while a background job is pending, and
    /// afterward until most of the job's potentially huge backlog of responses has been sent.
    private func mayAddReplies(_ shared: borrowing SharedState) -> Bool {
        !needsJob && hub.replies.count < shared.options.work.slice
    }

    /// Queues new events for the synced watchers, as far as this turn's budget allows. `.finished` means they have
    /// everything through the store's revision, so it's safe to compact.
    mutating func notify(_ shared: inout SharedState, into output: inout Output) -> Completion {
        guard hub.notified < shared.state.store.revision else { return .finished }
        guard mayAddReplies(shared) else { return .unfinished }
        var budget = shared.turn.remainingBudget
        defer { shared.turn.charge(budget) }
        do throws(StoreError) {
            let limit = shared.options.work.expensive
            let result = try hub.notify(shared.state.store, shared.state.backend, shared.header, &budget, limit: limit)
            needsJob = result == .expensive
            return result
        } catch { Self.fail(error, &shared, into: &output) }
        return .unfinished
    }

    /// Queues the events that `notify` found too expensive. This runs in a background job, so there's no size limit.
    mutating func notifyInJob(_ shared: borrowing SharedState) -> StoreError? {
        guard needsJob else { return nil }
        needsJob = false

        // A budget of one unit stops the hub after a single revision, leaving the rest to the event loop.
        var oneRevision = Budget(1)
        do throws(StoreError) {
            _ = try hub.notify(shared.state.store, shared.state.backend, shared.header, &oneRevision, limit: .max)
        } catch { return error }
        return nil
    }

    private mutating func catchUp(_ shared: inout SharedState, into output: inout Output) {
        var budget = shared.options.work.budget(shared.options.work.history)
        do throws(StoreError) {
            let limit = shared.options.work.expensive
            _ = try hub.catchUp(shared.state.store, shared.state.backend, shared.header, &budget, limit: limit)
        } catch { Self.fail(error, &shared, into: &output) }
        shared.turn.charge(budget)
    }

    static func fail(_ error: StoreError, _ shared: inout SharedState, into output: inout Output) {
        shared.fail("the database cannot be read for watchers: \(error)", into: &output)
    }

    /// Passes queued responses to the shell, which gives them to `WatchCall.send`, until the budget runs out. Sending
    /// one takes about as long as writing a change to the store, so we charge the same for it.
    private mutating func sendReplies(_ budget: Budget, _ shared: inout SharedState, into output: inout Output) {
        var budget = budget
        while !budget.isSpent, let reply = hub.replies.popFirst() {
            output.effects.append(.watch(reply.stream, reply.message))
            switch reply.message {
            case .short(let message): budget.spend(Store.costOfChange, bytes: message.count)
            case .long: budget.spend(shared.options.work.slice)
            }
        }
        shared.turn.charge(budget)
    }
}
