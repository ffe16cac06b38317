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
// READ NEXT  PageBatches.swift

import Backend
import BoltFile
import Bytes
import Containers
import EtcdAPI
import Identifiers
import MVCC
import Protobuf
import StateMachine
import Trace
import Watch
import Work

extension ServingHalf {
    mutating func openWatch(_ stream: WatchStreamID, over connection: ClientConnection) {
        hub.open(stream, over: connection.number, nowMilliseconds: now)
    }

    mutating func watchRequest(
        _ stream: WatchStreamID, _ message: ByteView, from credentials: Credentials,
        over connection: ClientConnection, into output: inout Output
    ) {
        self.connection = connection
        if options.flaws.contains(.watchesFromNow), let flawed = withoutStartRevision(message) {
            return withExtendedLifetime(flawed) {
                watchRequest(stream, flawed.view, from: credentials, over: connection, into: &output)
            }
        }
        if early.contains(stream) { return keepOrder(on: stream, message, credentials, into: &output) }
        let header = header
        var slice = Budget(turn.isOverworked ? 0 : options.work.expensive)
        do throws(WireError) {
            var error: APIError?
            if checksUsers {
                guard try admitWatch(stream, message, credentials, &error) else { return }
            }
            try hub.request(message, on: stream, unless: error, state.store, header, &slice)
        } catch {
            output.effects.append(.malformedWatch(stream, output.wireErrors.count))
            output.wireErrors.append(error)
        }
        turn.count(slice)
        sendWatchReplies(Budget(1), into: &output)
    }

    /// A stream can have a million watchers, so removing them may continue in the next turns.
    mutating func closeWatch(_ stream: WatchStreamID) {
        var slice = turn.firstSlice
        if hub.close(stream, &slice) != .finished { closingStreams.append(stream) }
        turn.count(slice)
    }

    // MARK: Each turn

    var nextWatchersTurn: Int64? {
        guard expensive.watchers == nil else { return nil }
        let hasWork = hub.notified < state.store.revision || hub.hasWork || hub.isSendingProgress
        return hasWork || !hub.replies.isEmpty || !closingStreams.isEmpty ? .atOnce : hub.nextWakeMilliseconds
    }

    /// Sends new events, a slice of old ones to watchers that lag, and progress notifications that are due.
    mutating func updateWatchers(into output: inout Output) {
        let header = header
        var slice = turn.rest
        while let stream = closingStreams.last, hub.close(stream, &slice) == .finished { closingStreams.removeLast() }
        turn.count(slice)
        if notifyWatchers(into: &output) == .finished, hub.hasWork, mayAddReplies { catchUpWatchers(into: &output) }
        slice = Budget(mayAddReplies ? options.work.slice : 0)
        _ = hub.advance(toMilliseconds: now, header, &slice)
        turn.count(slice)
        sendWatchReplies(Budget(options.work.turn), into: &output)
    }

    /// After a job, very many responses may wait. The hub adds no more until most of them are sent.
    private var mayAddReplies: Bool { expensive.watchers == nil && hub.replies.count < options.work.slice }

    /// Sends the synced watchers the events of all revisions since the last call, as far as the turn allows it.
    mutating func notifyWatchers(into output: inout Output) -> Completion {
        guard hub.notified < state.store.revision else { return .finished }
        guard mayAddReplies else { return .unfinished }
        var slice = turn.rest
        defer { turn.count(slice) }
        do throws(StoreError) {
            let header = header
            let progress = try hub.notify(state.store, state.backend, header, &slice, limit: options.work.expensive)
            if progress == .expensive { expensive.watchers = .notify }
            return progress
        } catch { watchingFailed(error, into: &output) }
        return .unfinished
    }

    private mutating func catchUpWatchers(into output: inout Output) {
        var slice = Budget(options.work.history)
        do throws(StoreError) {
            let header = header
            let progress = try hub.catchUp(state.store, state.backend, header, &slice, limit: options.work.expensive)
            if progress == .expensive { expensive.watchers = .catchUp }
        } catch { watchingFailed(error, into: &output) }
        turn.count(slice)
    }

    /// In a job: repeats the call that was expensive, for one revision of any size.
    mutating func updateExpensiveWatchers() -> StoreError? {
        let header = header
        var one = Budget(1)
        do throws(StoreError) {
            switch expensive.watchers.take() {
            case .notify: _ = try hub.notify(state.store, state.backend, header, &one, limit: .max)
            case .catchUp: _ = try hub.catchUp(state.store, state.backend, header, &one, limit: .max)
            case nil: break
            }
        } catch { return error }
        return nil
    }

    mutating func watchingFailed(_ error: StoreError, into output: inout Output) {
        fail("the database cannot be read for watchers: \(error)", into: &output)
    }

    /// Passes the next responses to the shell. Sending one takes about as long as writing a change.
    private mutating func sendWatchReplies(_ budget: Budget, into output: inout Output) {
        var budget = budget
        while !budget.isSpent, let reply = hub.replies.popFirst() {
            switch reply.message {
            case .short(let message):
                output.effects.append(.watch(reply.stream, from: output.bytes.count, count: message.count))
                output.bytes.append(message)
                budget.spend(Store.costOfChange, bytes: message.count)
            case .long(let parts):
                output.effects.append(.watchLong(reply.stream, output.longReplies.count))
                output.longReplies.append(parts)
                budget.spend(options.work.slice)
            }
        }
        turn.count(budget)
    }
}
