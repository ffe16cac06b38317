// Requests.swift: how a client's call is checked and served.
//
// A request that is wrong in two ways must get the same error from this server as from etcd, so the checks run in
// etcd's order:
//
//     1  is the cluster version known, so that all members support the call?   not capable
//     2  is this member a learner? Its data may be old.                        not supported for learner
//     3  does it fit into the database? (Quota.swift)                          database space exceeded
//     4  is the request valid?                                                 key is not provided, ...
//     5  does applying keep up with committing?                                too many requests
//     6  is the entry small enough?                                            request is too large
//     7  it is proposed, and may still fail when it is applied                 lease not found, ...
//
// THREE WAYS TO SERVE A CALL
//
//     serializable read     at once, from this member's data, which may be old
//     linearizable read     when this member has applied everything that was committed at its arrival
//                           (LinearizableReads.swift). A learner serves only the server's own health checks
//     write                 becomes a log entry (ProposalBatches.swift); the response follows when the entry is applied
//
// A transaction that contains only reads is a read. A transaction that could write becomes an entry, even if the branch
// that is then taken writes nothing.
//
// IN ETCD    server/etcdserver/api/v3rpc/key.go checks a request, and server/etcdserver/v3_server.go serves it.
// READ NEXT  DisputedWrites.swift

import Alarms
import Auth
import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Membership
import Protobuf
import Raft
package import StateMachine
import Trace

extension Member {
    /// The calls with one request and one response.
    package enum Method: Hashable, Sendable {
        case range, rangeStream, put, deleteRange, txn, compact
        case memberList, memberAdd, memberRemove, memberUpdate, memberPromote
        case status, hash, hashKV, alarm
        /// The effect `.pinned` follows, instead of a response.
        case snapshot
        case moveLeader, downgrade, defragment
        case leaseGrant, leaseRevoke, leaseKeepAlive, leaseTimeToLive, leaseLeases
        /// Any other call whose request is proposed unchanged, as a command of this kind.
        case command(Command.Kind)
    }
}

extension ServingHalf {
    mutating func request(
        _ method: Method, _ message: ByteView, as id: RequestID, from credentials: Credentials,
        over connection: ClientConnection, into output: inout Output
    ) {
        self.connection = connection
        if checksUsers {
            guard admit(method, message, id, credentials, into: &output) else { return }
        }
        do throws(WireError) {
            switch method {
            case .range, .rangeStream:
                try range(message, id, credentials, isStream: method == .rangeStream, into: &output)
            case .put: try put(message, id, into: &output)
            case .txn: try txn(message, id, into: &output)
            case .deleteRange: try deleteRange(message, id, into: &output)
            case .compact: try compact(message, id, into: &output)
            case .memberAdd, .memberRemove, .memberUpdate, .memberPromote:
                try changeMembers(method, message, id, into: &output)
            case .moveLeader: try moveLeader(message, id, into: &output)
            case .leaseGrant, .leaseRevoke, .leaseKeepAlive, .leaseTimeToLive, .leaseLeases:
                try leaseCall(method, message, id, into: &output)
            case .snapshot:
                _ = try SnapshotRequest(decoding: message)
                guard !isBusyWithFile else { return output.reject(id, .tooManyRequests) }
                pin(as: id)
            case .memberList, .status, .hash, .hashKV, .alarm, .downgrade, .defragment:
                try maintain(method, message, id, credentials, into: &output)
            case .command(let kind):
                guard kind.isSupported else { return output.effects.append(.unimplemented(id)) }
                let arrival = recordArrival(
                    RequestReceivedOf(method: kind.traced, call: id.rawValue, sizeBytes: message.count))
                switch kind {
                case .authenticate, .authUserAdd, .authUserChangePassword:
                    try takePassword(kind, message, id, arrival, into: &output)
                case .authRoleAdd:
                    let error = Auth.check(newName: try AuthRoleAddRequest(decoding: message).name)
                    try queueRequest(kind, message, id, arrival, unless: error, into: &output)
                case .authStatus:
                    // Members with etcd 3.4 would crash when they apply this command.
                    let error: APIError? = hasOlderMembers ? .notCapable : nil
                    try queueRequest(kind, message, id, arrival, unless: error, into: &output)
                default: try queueRequest(kind, message, id, arrival, into: &output)
                }
            }
        } catch {
            output.effects.append(.malformed(id, output.wireErrors.count))
            output.wireErrors.append(error)
        }
        trace.cause = .none
        if identity.revision > 0 { identity = Identity() }
    }

    mutating func cancel(_ id: RequestID) {
        let request = waiting.take(id)
        guard let arrival = request?.arrival ?? leaseCalls.remove(id)?.arrival else { return }
        if arrival != .none { trace.emit(RequestCancelled(request: arrival), because: arrival) }
        switch request?.work {
        case .entry(let entry): drop(entry)
        case .readIndex(let read): forget(read)
        case .slices(let read): abandon(read, id)
        case .password(let call): forget(call)
        case .pages, .compaction, .defragmentation, .leader, .login, .job, nil: break
        }
    }

    /// Whether some members may run etcd 3.4, which does not know all commands and fields of 3.5. (The version 3.0 only
    /// means that some members have not replied yet.)
    var hasOlderMembers: Bool { state.membership.version?.decided.map { !Release($0).has(.newAuthCommands) } ?? false }

    /// Checks 1 and 2 of the table above.
    func rejection(isSerializable: Bool = false) -> APIError? {
        if state.membership.version == nil { return .notCapable }
        if isLearner, !isSerializable { return .notSupportedForLearner }
        return nil
    }

    mutating func reject(_ id: RequestID, _ error: APIError, arrival: EventSequence, into output: inout Output) {
        trace.reject(id, error, arrival: arrival, into: &output)
    }

    /// Completes a call. The response is everything in `output.bytes` from `start` on.
    mutating func reply(
        _ id: RequestID, since start: Int, arrival: EventSequence, because cause: EventSequence = .none,
        into output: inout Output
    ) {
        reportCompletion(of: arrival, byteCount: output.bytes.count - start, because: cause)
        output.reply(id, since: start)
    }

    @inline(__always)
    func reportCompletion(of arrival: EventSequence, byteCount: Int, because cause: EventSequence) {
        trace.emit(
            RequestCompleted(request: arrival, revision: state.store.revision, code: 0, sizeBytes: byteCount),
            because: cause)
    }

    /// Completes a call with a long response, which stays in the buffers in which it was written.
    func reply(
        _ id: RequestID, with parts: ReplyParts, arrival: EventSequence, because cause: EventSequence,
        into output: inout Output
    ) {
        reportCompletion(of: arrival, byteCount: parts.byteCount, because: cause)
        output.effects.append(.replyLong(id, output.longReplies.count))
        output.longReplies.append(parts)
    }

    /// Reports a new request. Its event identifies the request in the trace, and is the cause of all events until the
    /// call to `request` returns.
    @inline(__always)
    func recordArrival(_ event: @autoclosure () -> RequestReceivedOf<ByteView>) -> EventSequence {
        guard trace.isOn else { return .none }
        let arrival = trace.emit(event())
        trace.cause = arrival
        return arrival
    }

    // MARK: Keys

    private mutating func range(
        _ message: ByteView, _ id: RequestID, _ credentials: Credentials, isStream: Bool, into output: inout Output
    ) throws(WireError) {
        let request = try RangeRequest.View(decoding: message)
        let arrival = recordArrival(
            RequestReceivedOf(
                method: .range, call: id.rawValue, key: request.key, rangeEnd: request.rangeEnd,
                revision: request.revision, serializable: request.serializable, sizeBytes: message.count))
        let problem = isStream ? RequestCheck.checkStream(request) : RequestCheck.check(request)
        let isAllowed = request.serializable || isLearner && credentials.isServer
        if let error = rejection(isSerializable: isAllowed) ?? problem {
            reject(id, error, arrival: arrival, into: &output)
        } else if request.serializable || isCurrent {
            // With this event, a diagram can show why the read did not have to wait.
            if trace.isOn, !request.serializable {
                trace.emit(ReadIndexKnown(batch: 0, index: raft.committed, applied: applied))
            }
            serveRange(request, id, isStream: isStream, arrival: arrival, into: &output)
        } else {
            waitForReadIndex(isStream ? .rangeStream : .range, message, id, arrival, into: &output)
        }
    }

    private mutating func put(_ message: ByteView, _ id: RequestID, into output: inout Output) throws(WireError) {
        let request = try PutRequest.View(decoding: message)
        let arrival = recordArrival(
            RequestReceivedOf(method: .put, call: id.rawValue, key: request.key, sizeBytes: message.count))
        guard hasSpace(for: Quota.cost(request)) else {
            let denied = checksUsers ? state.auth.rejection(of: identity.caller, .write, request.key) : nil
            return rejectForSpace(id, arrival, unless: denied, into: &output)
        }
        if let error = rejection() ?? RequestCheck.check(request) ?? backlogRejection(of: .put) {
            reject(id, error, arrival: arrival, into: &output)
            return
        }
        // The fast path has no field for a user.
        if checksUsers { return try queueRequest(.put, message, id, arrival, into: &output) }
        let number = numbers.next()
        queueEntry(Command.put(request, number: number), number, id, arrival, for: .client, into: &output)
    }

    private mutating func deleteRange(_ message: ByteView, _ id: RequestID, into output: inout Output) throws(WireError)
    {
        let request = try DeleteRangeRequest.View(decoding: message)
        let arrival = recordArrival(
            RequestReceivedOf(
                method: .deleteRange, call: id.rawValue, key: request.key,
                rangeEnd: request.rangeEnd, sizeBytes: message.count))
        try queueRequest(.deleteRange, message, id, arrival, unless: RequestCheck.check(request), into: &output)
    }

    private mutating func txn(_ message: ByteView, _ id: RequestID, into output: inout Output) throws(WireError) {
        let request = try TxnRequest.View(decoding: message)
        let arrival = recordArrival(
            RequestReceivedOf(method: .txn, call: id.rawValue, key: request.firstKey, sizeBytes: message.count))
        let isRead = RequestCheck.isReadOnly(request)
        guard isRead || hasSpace(for: request, bytes: message.count) else {
            let denied = checksUsers ? state.auth.rejection(of: identity.caller, request) : nil
            return rejectForSpace(id, arrival, unless: denied, into: &output)
        }
        if let error = rejection() ?? RequestCheck.check(request, maximumOperations: options.txnOperations) {
            reject(id, error, arrival: arrival, into: &output)
        } else if isRead {
            if isCurrent || RequestCheck.isSerializable(request) {
                serveTxn(request, message, id, arrival: arrival, into: &output)
            } else {
                waitForReadIndex(.txn, message, id, arrival, into: &output)
            }
        } else {
            // All members reject a put while the database is full. But etcd before 3.5.33 does not find a nested one.
            let lacksSpace = state.alarms.contains(.nospace) && request.hasOnlyNestedPuts
            // See "A forbidden read" in StateMachine/AuthRules.swift.
            let denied = checksUsers ? state.auth.rejection(of: identity.caller, request) : nil
            let error = lacksSpace ? .noSpace : denied
            if error != nil || !isDisputed(request) {
                try queueRequest(.txn, message, id, arrival, unless: error, into: &output)
            } else if isCurrent {
                try proposeDisputed(request, message, id, arrival, into: &output)
            } else {
                waitForReadIndex(.txn, message, id, arrival, into: &output)
            }
        }
    }

    private mutating func compact(_ message: ByteView, _ id: RequestID, into output: inout Output) throws(WireError) {
        let request = try CompactionRequest(decoding: message)
        let arrival = recordArrival(
            RequestReceivedOf(
                method: .compact, call: id.rawValue, revision: request.revision, sizeBytes: message.count))
        try queueRequest(
            .compaction, message, id, arrival, for: request.physical ? .physicalCompaction : .client, into: &output)
    }

    // MARK: Other calls

    private mutating func maintain(
        _ method: Method, _ message: ByteView, _ id: RequestID, _ credentials: Credentials, into output: inout Output
    ) throws(WireError) {
        let arrival = recordArrival(
            RequestReceivedOf(method: method.traced, call: id.rawValue, sizeBytes: message.count))
        // Some of these requests have no fields. They must be valid messages all the same.
        _ = try StatusRequest(decoding: message)
        // The leader also compares the data of learners.
        let isLocal = method == .status || method == .hashKV && credentials.isServer
        if let error = rejection(isSerializable: isLocal) {
            reject(id, error, arrival: arrival, into: &output)
            return
        }
        switch method {
        case .memberList:
            let request = try MemberListRequest(decoding: message)
            if !request.linearizable || isCurrent {
                serveMembers(id, arrival: arrival, into: &output)
            } else {
                waitForReadIndex(.memberList, message, id, arrival, into: &output)
            }
        case .status: serveStatus(id, arrival: arrival, into: &output)
        case .hash where isBusyWithFile, .defragment where isBusyWithFile:
            reject(id, .tooManyRequests, arrival: arrival, into: &output)
        case .hash: waitForPages(to: .hash(id), id, arrival)
        case .hashKV: beginHash(try HashKVRequest(decoding: message), id, arrival: arrival, into: &output)
        case .downgrade: try checkDowngrade(message, id, arrival: arrival, into: &output)
        case .defragment: defragment(for: id, arrival: arrival)
        default: try alarm(message, id, arrival: arrival, into: &output)
        }
    }
}

extension Tracer {
    /// Rejects a call, and reports that.
    func reject(_ id: RequestID, _ error: APIError, arrival: EventSequence, into output: inout Member.Output) {
        emit(
            RequestRejected(request: arrival, code: UInt64(error.code.rawValue), why: "\(error.text)"), because: arrival
        )
        output.reject(id, error)
    }
}

extension TxnRequest.View {
    fileprivate var hasOnlyNestedPuts: Bool {
        let hasOwnPut = [success, failure].contains { branch in
            branch.contains { if case .requestPut = $0.request { true } else { false } }
        }
        return !hasOwnPut && RequestCheck.hasPut(self)
    }
}

extension Member.Method {
    /// The name of this call in traces.
    var traced: TraceMethod {
        switch self {
        case .range, .rangeStream: .range
        case .put: .put
        case .deleteRange: .deleteRange
        case .txn: .txn
        case .compact: .compact
        case .memberList: .memberList
        case .memberAdd, .memberRemove, .memberUpdate, .memberPromote: .memberChange
        case .moveLeader: .moveLeader
        case .downgrade: .other
        case .defragment: .defragment
        case .status: .status
        case .hash: .hash
        case .hashKV: .hashKV
        case .alarm: .alarm
        case .snapshot: .other
        case .leaseGrant, .leaseRevoke, .leaseKeepAlive, .leaseTimeToLive, .leaseLeases: .lease
        case .command(let kind): kind.traced
        }
    }
}
