// Watching.swift: when watchers receive new events.
//
// The hub (Watch.swift) knows which watcher wants which keys, and reads the events from the store. The member decides
// when it does so:
//
//     once per turn        for all writes of the turn together: a watcher of a busy key gets one message, not forty
//     before a compaction  events must be sent before the compaction removes them from the store
//     one slice per turn   for watchers that read old revisions, or that lag because their stream was full
//
// A write's response and its events leave in the same turn, the response first, unless the watcher lags, so a client
// that writes and watches on the same connection sees them in this order. (etcd does not guarantee it.)
//
// BACKPRESSURE. The hub counts the bytes that it has passed to the shell for each stream, and stops at a limit. The
// shell calls `watchDrained` when all of them were sent.
//
// READ NEXT  PageBatches.swift

import Backend
import BoltFile
package import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Protobuf
import StateMachine
import Trace
package import Watch

extension Member {
    package mutating func openWatch(_ stream: WatchStreamID) {
        guard failure == nil else { return }
        hub.open(stream, nowMilliseconds: now)
    }

    /// Handles a client's message on a watch stream: create a watcher, cancel one, or request progress.
    package mutating func watchRequest(
        _ stream: WatchStreamID, _ message: ByteView, from credentials: Credentials = .none, into output: inout Output
    ) {
        guard failure == nil else { return }
        if options.flaws.contains(.watchesFromNow), let flawed = withoutStartRevision(message) {
            return withExtendedLifetime(flawed) { watchRequest(stream, flawed.view, from: credentials, into: &output) }
        }
        let header = header
        do throws(WireError) {
            var error: APIError?
            if checksUsers {
                guard try admitWatch(stream, message, credentials, &error) else { return }
            }
            try hub.request(
                message, on: stream, unless: error, state.store, header, budget: workLeft, into: &output.bytes)
        } catch {
            output.effects.append(.malformedWatch(stream, output.wireErrors.count))
            output.wireErrors.append(error)
        }
        orderReplies(into: &output)
    }

    /// Returns false if the stream has more than `limit` watchers. Call it again to remove the next ones.
    @discardableResult
    package mutating func closeWatch(_ stream: WatchStreamID, limit: Int = .max) -> Bool {
        hub.close(stream, limit: limit)
    }

    /// Reports that everything in the outputs for this stream was sent.
    package mutating func watchDrained(_ stream: WatchStreamID) { hub.drained(stream) }

    /// Sends the watchers the events of all revisions since the last call, as far as the turn's limit allows it.
    mutating func notifyWatchers(into output: inout Output) {
        guard state.store.revision > hub.notified, failure == nil else { return }
        do throws(StoreError) {
            let header = header
            try hub.notify(state.store, state.backend, header, budget: workLeft, into: &output.bytes)
            orderReplies(into: &output)
        } catch { watchingFailed(error, into: &output) }
    }

    /// Sends new events, a slice of old ones to watchers that lag, and progress notifications that are due.
    mutating func updateWatchers(into output: inout Output) {
        notifyWatchers(into: &output)
        let header = header
        if hub.hasWork, failure == nil {
            do throws(StoreError) {
                try hub.catchUp(
                    state.store, state.backend, header, budget: workLeft, into: &output.bytes)
                orderReplies(into: &output)
            } catch { watchingFailed(error, into: &output) }
        }
        guard failure == nil else { return }
        hub.advance(toMilliseconds: now, header, budget: workLeft, into: &output.bytes)
        orderReplies(into: &output)
    }

    private mutating func watchingFailed(_ error: StoreError, into output: inout Output) {
        fail("the database cannot be read for watchers: \(error)", into: &output)
    }

    private mutating func orderReplies(into output: inout Output) {
        guard !hub.replies.isEmpty else { return }
        for reply in hub.replies {
            if reply.isLong {
                output.effects.append(.watchLong(reply.stream, output.longReplies.count))
                output.longReplies.append(hub.longReplies[reply.from])
            } else {
                output.effects.append(.watch(reply.stream, from: reply.from, count: reply.count))
            }
        }
        hub.replies.removeAll(keepingCapacity: true)
        hub.longReplies.removeAll()
    }
}
