// Watching.swift: when watchers receive new events.
//
// The hub (Watch.swift) knows which watcher wants which keys, and reads the events from the store. The member decides
// when it does so:
//
//     once per turn        for all writes of the turn, so that the events of a busy key share one write to the socket
//     before a compaction  events must be sent before the compaction removes them from the store
//     one slice per turn   for watchers that read old revisions, or that lag because their stream was full
//
// Usually, a write's response and its events leave in the same turn, the response first. A long response, a lagging
// watcher or very many events need more turns. Clients must not rely on the order, which etcd does not guarantee.
//
// BACKPRESSURE. The hub counts the bytes that it has passed to the shell for each stream and connection, and stops
// at a limit. The shell calls `watchDrained` when all of them were sent.
//
// IN ETCD    server/etcdserver/api/v3rpc/watch.go: serverWatchStream.
// READ NEXT  DatabaseMaintenance.swift

import Auth
import Bytes
import Containers
import EtcdAPI
import MVCC
import Protobuf
import StateMachine
import Trace
import Watch
import Work

/// For the metrics.
package struct WatcherCounts {
    package let all: Int
    package let unsynced: Int
    package let sentEvents: Int
    package let pendingEvents: Int
}

/// The watchers connected to this member. They are not replicated.
struct Watchers: ~Copyable {
    private var hub: WatchHub
    /// The streams that have ended, and still have watchers.
    private var closing: [WatchStreamID] = []
    /// Whether a write has caused so many new events that a job has to send them.
    private(set) var needJob = false

    init(_ hub: consuming WatchHub) { self.hub = hub }

    var heldBytes: Int { hub.watcherBytes + hub.collectedBytes }
    var lackMemory: Bool { hub.lacksMemory }
    var closingCount: Int { closing.count }
    var counts: WatcherCounts {
        WatcherCounts(
            all: hub.counts.watchers, unsynced: hub.counts.unsynced + hub.readingCount,
            sentEvents: hub.counts.sentEvents,
            pendingEvents: hub.counts.pendingEvents)
    }

    func checkRules() { hub.checkRules() }
    mutating func report(to tracer: Tracer) { hub.trace = tracer }
    mutating func storeReplaced(_ shared: borrowing SharedState) { hub.storeReplaced(shared.state.store) }

    // MARK: Streams

    mutating func open(_ stream: WatchStreamID, over connection: ClientConnection, _ shared: borrowing SharedState) {
        hub.open(stream, over: connection.number, nowMilliseconds: shared.now)
    }

    /// `user` is an error if the credentials are not valid.
    mutating func request(
        _ message: ByteView, on stream: WatchStreamID, by user: Result<Identity, APIError>, _ shared: inout SharedState,
        into output: inout Output
    ) {
        if shared.options.flaws.contains(.watchesFromNow), let flawed = Member.Flaws.withoutStartRevision(message) {
            return withExtendedLifetime(flawed) { request(flawed.view, on: stream, by: user, &shared, into: &output) }
        }
        var slice = Budget(shared.turn.isOverworked ? 0 : shared.options.work.expensive)
        do throws(WireError) {
            let error = shared.checksUsers ? try Self.rejection(of: message, by: user, shared.state.auth) : nil
            try hub.request(message, on: stream, unless: error, shared.state.store, shared.header, &slice)
        } catch {
            output.effects.append(.malformedWatch(stream, error))
        }
        shared.turn.count(slice)
        sendReplies(Budget(1), &shared, into: &output)
    }

    /// The error if the user may not create this watcher. Nil if the message is allowed.
    private static func rejection(of message: ByteView, by user: Result<Identity, APIError>, _ auth: Auth)
        throws(WireError) -> APIError?
    {
        switch user {
        case .failure(let error): return error
        case .success(let identity):
            guard case .createRequest(let request) = try WatchRequest(decoding: message).requestUnion else {
                return nil
            }
            // An empty key means the first possible key, a single zero byte.
            let key: ByteSlice = request.key.isEmpty ? [0] : request.key
            return auth.rejection(of: identity.caller, .read, key.view, request.rangeEnd.view)
        }
    }

    mutating func drained(_ stream: WatchStreamID) { hub.drained(stream) }

    /// A stream can have a million watchers, so removing them may continue in the next turns.
    mutating func close(_ stream: WatchStreamID, _ shared: inout SharedState) {
        var slice = shared.turn.firstSlice
        if hub.close(stream, &slice) != .finished { closing.append(stream) }
        shared.turn.count(slice)
    }

    // MARK: Each turn

    func nextWake(_ shared: borrowing SharedState) -> Int64? {
        guard !needJob else { return nil }
        let hasWork = hub.notified < shared.state.store.revision || hub.hasWork || hub.isSendingProgress
        return hasWork || !hub.replies.isEmpty || !closing.isEmpty ? .atOnce : hub.nextWakeMilliseconds
    }

    /// Sends new events, a slice of old ones to watchers that lag, and progress notifications that are due.
    mutating func update(_ shared: inout SharedState, into output: inout Output) {
        var slice = shared.turn.rest
        while let stream = closing.last, hub.close(stream, &slice) == .finished { closing.removeLast() }
        shared.turn.count(slice)
        if notify(&shared, into: &output) == .finished, hub.hasWork, mayAddReplies(shared) {
            catchUp(&shared, into: &output)
        }
        slice = Budget(mayAddReplies(shared) ? shared.options.work.slice : 0)
        _ = hub.advance(toMilliseconds: shared.now, shared.header, &slice)
        shared.turn.count(slice)
        sendReplies(Budget(shared.options.work.turn), &shared, into: &output)
    }

    /// After a job, very many responses may wait. The hub adds no more until most of them are sent.
    private func mayAddReplies(_ shared: borrowing SharedState) -> Bool {
        !needJob && hub.replies.count < shared.options.work.slice
    }

    /// Sends the synced watchers the events of all revisions since the last call, as far as the turn allows it.
    mutating func notify(_ shared: inout SharedState, into output: inout Output) -> Completion {
        guard hub.notified < shared.state.store.revision else { return .finished }
        guard mayAddReplies(shared) else { return .unfinished }
        var slice = shared.turn.rest
        defer { shared.turn.count(slice) }
        do throws(StoreError) {
            let limit = shared.options.work.expensive
            let progress = try hub.notify(shared.state.store, shared.state.backend, shared.header, &slice, limit: limit)
            needJob = progress == .expensive
            return progress
        } catch { Self.fail(error, &shared, into: &output) }
        return .unfinished
    }

    /// The same for one revision of any size.
    mutating func notifyInJob(_ shared: borrowing SharedState) -> StoreError? {
        guard needJob else { return nil }
        needJob = false
        var one = Budget(1)
        do throws(StoreError) {
            _ = try hub.notify(shared.state.store, shared.state.backend, shared.header, &one, limit: .max)
        } catch { return error }
        return nil
    }

    private mutating func catchUp(_ shared: inout SharedState, into output: inout Output) {
        var slice = shared.options.work.budget(shared.options.work.history)
        do throws(StoreError) {
            let limit = shared.options.work.expensive
            _ = try hub.catchUp(shared.state.store, shared.state.backend, shared.header, &slice, limit: limit)
        } catch { Self.fail(error, &shared, into: &output) }
        shared.turn.count(slice)
    }

    static func fail(_ error: StoreError, _ shared: inout SharedState, into output: inout Output) {
        shared.fail("the database cannot be read for watchers: \(error)", into: &output)
    }

    /// Passes the next responses to the shell. Sending one takes about as long as writing a change.
    private mutating func sendReplies(_ budget: Budget, _ shared: inout SharedState, into output: inout Output) {
        var budget = budget
        while !budget.isSpent, let reply = hub.replies.popFirst() {
            output.effects.append(.watch(reply.stream, reply.message))
            switch reply.message {
            case .short(let message): budget.spend(Store.costOfChange, bytes: message.count)
            case .long: budget.spend(shared.options.work.slice)
            }
        }
        shared.turn.count(budget)
    }
}
