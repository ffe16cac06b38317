// ServingInputs.swift: the entry points for client requests and the serving half's other inputs.
//
// Inputs keep arriving while the serving half is busy with a background job on another thread. These functions hide
// that from the shell. They deliver an input immediately if they can, and otherwise queue it in the inbox
// (Inbox.swift). To the serving half, it just seems to arrive later.
//
// Lease keepalives and lease queries are the exception: they go to the lessor (Lessor.swift).
//
// READ NEXT  Requests.swift

import Apply
package import BoltFile
package import Bytes
package import Containers
package import EtcdAPI
package import Identifiers
package import MVCC
import Protobuf
import Raft
import Trace
package import Watch
import Work

extension Member {
    /// Delivers an input to the serving half, either now or through the inbox.
    private mutating func pass(into output: inout Output, _ input: @escaping Inbox.Input) {
        guard !hasFailed else { return }

        // `isBusy` stays true after a job until the inbox has drained, which keeps inputs in order. Otherwise a
        // cancellation could overtake the request it's meant to cancel.
        if isBusy { inbox.add(.other, input) } else { input(&serving, &output) }
    }

    /// Delivers or queues an input that doesn't need the output.
    private mutating func pass(_ input: @escaping (inout ServingHalf) -> Void) {
        if isBusy { inbox.add { serving, _ in input(&serving) } } else { input(&serving) }
    }

    /// Queues a client's message in the inbox.
    private mutating func postpone(
        _ message: ByteView, as kind: Inbox.Kind = .other, into output: inout Output,
        _ input: @escaping (inout ServingHalf, ByteView, inout Output) -> Void
    ) {
        // The message's bytes are only borrowed for this call, so the inbox needs its own copy.
        let copy = ByteSlice(copying: message)
        inbox.add(kind, byteCount: copy.count) { serving, output in
            withExtendedLifetime(copy) { input(&serving, copy.view, &output) }
        }

        // If the job is over, deliver two old inputs for each new one. That way the inbox drains no matter how fast
        // clients send.
        deliverWaitingInputs(units: 2 * Cost.request, into: &output)
    }

    // MARK: Calls

    /// Starts a call. Unless it's canceled, the output gets exactly one response or error for `id`, in this turn or a
    /// later one. The caller can reuse the memory behind `message` as soon as this returns.
    package mutating func request(
        _ method: Method, _ message: ByteView, as id: RequestID, from credentials: Credentials = .none,
        over connection: ClientConnection = ClientConnection(), into output: inout Output
    ) {
        if hasFailed { return output.reject(id, .stopped) }

        // These calls bypass the inbox. If a keepalive sat there behind a long job, its lease could expire even though
        // the client renewed it in time.
        switch method {
        case .leaseKeepAlive, .leaseTimeToLive, .leaseLeases:
            return askLessor(method, message, Call(id, over: connection), from: credentials, into: &output)
        default: break
        }

        // Normally everything else goes straight to the serving half (Requests.swift). If that's busy, we queue the
        // request, or reject it once the inbox is full so that a long job can't run us out of memory.
        if !isBusy {
            return serving.request(method, message, as: id, from: credentials, over: connection, into: &output)
        }
        if inbox.isFull(options, for: connection) { return output.reject(id, .tooManyRequests) }
        postpone(message, as: .call(id, since: now), into: &output) {
            $0.request(method, $1, as: id, from: credentials, over: connection, into: &$2)
        }
    }

    private mutating func askLessor(
        _ method: Method, _ message: ByteView, _ client: Call, from credentials: Credentials, into output: inout Output
    ) {
        var client = client
        client.arrival = trace.emit(
            RequestReceivedOf<ByteView>(method: .lease, call: client.id.rawValue, sizeBytes: message.count))
        let deadline = now + options.requestMilliseconds
        do throws(WireError) {
            beginLeaseCall(
                try LeaseCall(method, message, of: client, from: credentials, during: now..<deadline), into: &output)
        } catch { output.effects.append(.malformed(client.id, error)) }
    }

    /// Cancels a call. A write is dropped if it hasn't been proposed yet, but otherwise it may still be applied.
    package mutating func cancel(_ id: RequestID) {
        if let call = lessor.queue.take(id) { call.client.reportCancellation(trace) } else { pass { $0.cancel(id) } }
    }

    /// Resumes a streamed response once the client is ready for the next message or piece.
    package mutating func continueStream(_ id: RequestID) { pass { $0.slicedReads.resume(id, $0.shared) } }

    /// Checks access to a root-only HTTP page, returning nil if it's allowed. We can't look up users during a
    /// background job, so if auth is enabled, everyone is turned away until the job finishes.
    package mutating func rejectionUnlessRoot(_ credentials: Credentials) -> APIError? {
        guard isBusyWithJob else { return Admission.rejectionUnlessRoot(credentials, &serving.shared) }
        return summary.isAuthEnabled ? .tooManyRequests : nil
    }

    // MARK: Watches

    /// Opens a watch stream. If the serving half is busy, we put that off until the stream's first message, so that
    /// idle streams can't fill the inbox.
    package mutating func openWatch(_ stream: WatchStreamID, over connection: ClientConnection = ClientConnection()) {
        if isBusy { inbox.unopenedStreams.insert(stream.rawValue) } else { open(stream, over: connection) }
    }

    private mutating func open(_ stream: WatchStreamID, over connection: ClientConnection) {
        pass { $0.watchers.open(stream, over: connection, $0.shared) }
    }

    /// Handles a client's message on a watch stream: create a watcher, cancel one, or request progress.
    package mutating func watchRequest(
        _ stream: WatchStreamID, _ message: ByteView, from credentials: Credentials = .none,
        over connection: ClientConnection = ClientConnection(), into output: inout Output
    ) {
        if hasFailed { return }
        if inbox.isFull(options, for: connection), !credentials.isServer {
            return output.effects.append(.rejectWatch(stream, .tooManyRequests))
        }
        if inbox.unopenedStreams.remove(stream.rawValue) != nil { open(stream, over: connection) }
        if !isBusy { return serving.watchRequest(stream, message, from: credentials, over: connection, into: &output) }
        postpone(message, into: &output) { $0.watchRequest(stream, $1, from: credentials, over: connection, into: &$2) }
    }

    /// Reports that the shell has sent everything it was given for this stream, which lifts the backpressure on it.
    package mutating func watchDrained(_ stream: WatchStreamID) { pass { $0.watchers.drained(stream) } }

    package mutating func closeWatch(_ stream: WatchStreamID) {
        if inbox.unopenedStreams.remove(stream.rawValue) == nil { pass { $0.watchers.close(stream, &$0.shared) } }
    }

    // MARK: The database file

    /// Reports that the oldest page batch in flight is durable. `bytes` and `nanoseconds` are only for tracing.
    package mutating func pagesDurable(
        _ transaction: UInt64, bytes: Int = 0, nanoseconds: UInt64 = 0, into output: inout Output
    ) {
        let report = PagesDurable(transaction: transaction, sizeBytes: bytes, nanoseconds: nanoseconds)
        pass(into: &output) { $0.pagesDurable(report, into: &$1) }
    }

    /// Requests a read-only version of the database that includes everything applied so far. It arrives in a `.pinned`
    /// effect once it's durable. Call `unpin` when you're done with it.
    package mutating func pin(as id: RequestID) {
        pass { $0.pages.wait(to: .copy(id), for: Call(id), &$0.shared) }
    }

    /// Releases a pinned version, so that its pages can be reused.
    package mutating func unpin(_ version: FrozenVersion) {
        pass { $0.shared.pins.unpin(version, in: &$0.shared.state.backend) }
    }

    /// Starts a graceful shutdown. The member transfers leadership if it's the leader, then flushes all applied changes
    /// to the database file. Keep running turns until `isClosed`.
    package mutating func stop() { pass { $0.leaderCalls.beginStopping() } }

    // MARK: Snapshots

    /// Reports that this member's snapshot file and its WAL record are both durable.
    package mutating func snapshotStored(_ index: LogIndex, into output: inout Output) {
        let term = raft.log.term(at: index) ?? .zero
        pass(into: &output) { $0.snapshots.noteStored(index, term, &$0.shared, into: &$1) }
    }

    /// Reports whether a snapshot reached its follower.
    package mutating func snapshotReported(to peer: MemberID, delivered: Bool, into output: inout Output) {
        operate(.snapshotReported(to: peer, delivered: delivered), into: &output)
    }

    /// Replaces this member's data with the state from the leader's snapshot. The shell must first check that the
    /// member still `needs` it, and finish writing the old database's page batches. `old` is kept alive for as long as
    /// the member may read that database.
    package mutating func adopt(_ restored: RestoredState, keeping old: Retained? = nil, into output: inout Output) {
        pass(into: &output) { serving, output in withExtendedLifetime(old) { serving.adopt(restored, into: &output) } }
        reactToRaft(into: &output)
    }

    // MARK: Results of other effects

    /// Delivers the hash that a `password` effect asked for, or nil if the password couldn't be hashed.
    package mutating func passwordHashed(_ id: RequestID, _ hash: ByteSlice?, into output: inout Output) {
        pass(into: &output) { $0.passwords.hashed(id, hash, &$0.proposals, &$0.shared, into: &$1) }
    }

    /// Reports whether the password matched. `token` supplies the random letters for a new auth token, or is empty if
    /// the shell signs tokens itself.
    package mutating func passwordCompared(_ id: RequestID, isRight: Bool, token: String, into output: inout Output) {
        pass(into: &output) {
            $0.passwords.compared(id, isRight: isRight, token: token, &$0.proposals, &$0.shared, into: &$1)
        }
    }

    /// Reports the leader's HTTP response to a forwarded promotion. `status` is 0 if no response came.
    package mutating func promotionForwarded(_ id: RequestID, status: Int, body: ByteView, into output: inout Output) {
        let copy = ByteSlice(copying: body)
        pass(into: &output) {
            $0.leaderCalls.promotionForwarded(id, status: status, body: copy.view, &$0.shared, into: &$1)
        }
    }

    /// Reports the server versions that the other members returned from /version, omitting any that didn't respond.
    package mutating func versionsReported(_ versions: [MemberID: String], into output: inout Output) {
        pass { $0.publishing.versionsReported(versions, &$0.proposals, &$0.shared) }
    }

    /// Answers a `compareHash` effect with the other members' hashes at the same revision as `own`, omitting any that
    /// didn't respond.
    package mutating func hashesReported(_ others: [MemberID: HashReport], comparedWith own: KeyspaceHash) {
        pass { $0.corruptionChecker.receive(others, for: own) }
    }
}
