// ServingInputs.swift: the inputs of a member that go to its serving half.
//
// Each function passes its input on at once, or adds it to the inbox if the half is away or earlier inputs still wait
// (Inbox.swift). The half itself never notices the difference: to it, the input has arrived a little later. Renewals
// and questions about leases go to the lessor instead (Lessor.swift).
//
// READ NEXT  Summary.swift

package import BoltFile
package import Bytes
package import Containers
package import EtcdAPI
package import Identifiers
package import MVCC
import Protobuf
import Raft
import StateMachine
import Trace
package import Watch
import Work

extension Member {
    private mutating func pass(into output: inout Output, _ input: @escaping Inbox.Input) {
        guard !hasFailed else { return }
        if isBusy { inbox.add(.other, input) } else { input(&serving, &output) }
    }

    /// The same for an input that has no immediate effect.
    private mutating func pass(_ input: @escaping (inout ServingHalf) -> Void) {
        if isBusy { inbox.add { serving, _ in input(&serving) } } else { input(&serving) }
    }

    /// Adds a client's message to the inbox. For each new input, two old ones leave if they can, so that the inbox
    /// becomes empty however fast clients send.
    private mutating func postpone(
        _ message: ByteView, as kind: Inbox.Kind = .other, into output: inout Output,
        _ input: @escaping (inout ServingHalf, ByteView, inout Output) -> Void
    ) {
        let copy = ByteSlice(copying: message)
        inbox.add(kind, byteCount: copy.count) { serving, output in
            withExtendedLifetime(copy) { input(&serving, copy.view, &output) }
        }
        deliverWaitingInputs(units: 2 * Cost.request, into: &output)
    }

    // MARK: Calls

    /// Starts a call. The output receives exactly one response or error for `id`, now or in a later turn, unless the
    /// call is cancelled. `message` is not used after this function returns.
    package mutating func request(
        _ method: Method, _ message: ByteView, as id: RequestID, from credentials: Credentials = .none,
        over connection: ClientConnection = ClientConnection(), into output: inout Output
    ) {
        if hasFailed { return output.reject(id, .stopped) }
        switch method {
        case .leaseKeepAlive, .leaseTimeToLive, .leaseLeases:
            return askLessor(method, message, Call(id, over: connection), from: credentials, into: &output)
        default: break
        }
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
            begin(try LeaseCall(method, message, of: client, from: credentials, until: deadline), into: &output)
        } catch { output.effects.append(.malformed(client.id, error)) }
    }

    /// Cancels a call. Its entry is dropped if it was not proposed yet; otherwise it may still be applied.
    package mutating func cancel(_ id: RequestID) {
        if let call = lessor.queue.take(id) { call.client.reportCancellation(trace) } else { pass { $0.cancel(id) } }
    }

    /// Continues a response in several messages or pieces, because its client is ready for the next one.
    package mutating func continueStream(_ id: RequestID) { pass { $0.longReads.resume(id, $0.shared) } }

    /// Checks a client of a page that only root may use. The users cannot be looked up during a job.
    package mutating func rejectionUnlessRoot(_ credentials: Credentials) -> APIError? {
        guard isBusyWithJob else { return Admission.rejectionUnlessRoot(credentials, &serving.shared) }
        return summary.checksUsers ? .tooManyRequests : nil
    }

    // MARK: Watches

    /// While inputs wait, a stream is opened only with its first message, so that empty streams cannot fill the inbox.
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

    /// Reports that everything in the outputs for this stream was sent.
    package mutating func watchDrained(_ stream: WatchStreamID) { pass { $0.watchers.drained(stream) } }

    package mutating func closeWatch(_ stream: WatchStreamID) {
        if inbox.unopenedStreams.remove(stream.rawValue) == nil { pass { $0.watchers.close(stream, &$0.shared) } }
    }

    // MARK: The database file

    /// Reports that the oldest batch in flight is durable. `bytes` and `nanoseconds` are for the trace.
    package mutating func pagesDurable(
        _ transaction: UInt64, bytes: Int = 0, nanoseconds: UInt64 = 0, into output: inout Output
    ) {
        let report = PagesDurable(transaction: transaction, sizeBytes: bytes, nanoseconds: nanoseconds)
        pass(into: &output) { $0.pagesDurable(report, into: &$1) }
    }

    /// Requests a version of the database that contains everything applied so far. The effect `.pinned` follows when it
    /// is durable. Balance it with `unpin`.
    package mutating func pin(as id: RequestID) {
        pass { $0.pages.wait(to: .copy(id), for: Call(id), &$0.shared) }
    }

    /// Releases a pinned version, so that its pages can be reused.
    package mutating func unpin(_ version: FrozenVersion) {
        pass { $0.shared.pins.unpin(version, in: &$0.shared.state.backend) }
    }

    /// Begins an orderly shutdown: a leader transfers the leadership, and then all applied changes are written to the
    /// database file. Continue the turns until `isClosed`.
    package mutating func stop() { pass { $0.leaderCalls.beginStopping() } }

    // MARK: Snapshots

    /// Reports that this member's snapshot is durable, both its file and its record in the log.
    package mutating func snapshotStored(_ index: LogIndex, into output: inout Output) {
        let term = raft.log.term(at: index) ?? .zero
        pass(into: &output) { $0.snapshots.noteStored(index, term, &$0.shared, into: &$1) }
    }

    /// Reports whether a snapshot reached its follower.
    package mutating func snapshotReported(to peer: MemberID, delivered: Bool, into output: inout Output) {
        operate(.snapshotReported(to: peer, delivered: delivered), into: &output)
    }

    /// Replaces this member's data by those that came with a leader's snapshot, which it `needs`. The shell must have
    /// finished all batches of the old database. `old` is kept for as long as the member reads that database.
    package mutating func adopt(_ restored: RestoredState, keeping old: Retained? = nil, into output: inout Output) {
        pass(into: &output) { serving, output in withExtendedLifetime(old) { serving.adopt(restored, into: &output) } }
        reactToRaft(into: &output)
    }

    // MARK: Results of other effects

    /// Reports the hash that the effect `password` has requested; nil if the password cannot be hashed.
    package mutating func passwordHashed(_ id: RequestID, _ hash: ByteSlice?, into output: inout Output) {
        pass(into: &output) { $0.passwords.hashed(id, hash, &$0.proposals, &$0.shared, into: &$1) }
    }

    /// Reports whether the password was right. `token` contains random letters for a new token. It is empty if the
    /// shell signs the tokens.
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

    /// Reports the server versions of the other members, as they have replied at /version. Members that did not reply
    /// are missing.
    package mutating func versionsReported(_ versions: [MemberID: String], into output: inout Output) {
        pass { $0.publishing.versionsReported(versions, &$0.proposals, &$0.shared) }
    }

    /// Reports the hashes of the other members at the revision of `own`, which `compareHash` has requested. Members
    /// that did not reply are missing.
    package mutating func hashesReported(
        _ others: [MemberID: KeyspaceHash], comparedWith own: KeyspaceHash, into output: inout Output
    ) {
        pass(into: &output) { CorruptionChecker.compare(others, with: own, &$0.proposals, &$0.shared, into: &$1) }
    }
}
