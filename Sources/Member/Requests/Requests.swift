// Requests.swift: validating client requests and deciding how to serve them.
//
// This is where requests enter the serving half. How we serve one depends on how much it needs from the rest of the
// cluster:
//
//     serializable read     Served right away from this member's data, which may be stale.
//     linearizable read     Must see every acknowledged write, so it waits until this member has applied everything
//                           that was committed when it arrived (LinearizableReads.swift).
//     write                 Becomes a Raft log entry (ProposalBatches.swift), and is answered when that's applied.
//
// First, though, the request has to pass some checks. A request with two things wrong should get the same error from us
// as it would from etcd, so errors take precedence in etcd's order:
//
//     1  Is the cluster version known, so we can tell what all members support?   not capable
//     2  Is this a voting member, or a call that a learner may serve?             not supported for learner
//     3  Is there room in the database? (Quota.swift)                             database space exceeded
//     4  Is the request valid?                                                    key is not provided, ...
//     5  Is the applied index keeping up with the commit index?                   too many requests
//     6  Is the entry small enough?                                               request is too large
//     7  Once proposed, the entry can still fail when it's applied.               lease not found, ...
//
// On a first read, follow `put` and `range`, since the other calls are mostly variations on them. Skip the `because:`
// arguments, which are only for tracing. `shared` holds the state machine and the waiting calls (SharedState.swift).
//
// IN ETCD    server/etcdserver/api/v3rpc/key.go validates a request, and server/etcdserver/v3_server.go serves it.
// READ NEXT  ProposalBatches.swift

package import Apply
import Auth
import Bytes
import EtcdAPI
import MVCC
import Protobuf
import Trace
import Watch
import Work

extension Member {
    /// The calls that a member serves one request message at a time. Watch streams are handled separately.
    package enum Method: Hashable, Sendable {
        case range, rangeStream, put, deleteRange, txn, compact
        case memberList, memberAdd, memberRemove, memberUpdate, memberPromote
        case status, hash, hashKV, alarm
        /// A backup. Instead of a response, it produces a `.pinned` effect with a read-only snapshot of the database.
        case snapshot
        case moveLeader, downgrade, defragment
        case leaseGrant, leaseRevoke, leaseKeepAlive, leaseTimeToLive, leaseLeases
        /// Any other call, identified by the kind of command it proposes.
        case command(Command.Kind)
    }
}

extension ServingHalf {
    /// Authenticates a request and starts serving it. The response goes to `output` under `id`, either now or once the
    /// request has finished waiting. `message` is borrowed, and only has to stay valid until this returns.
    mutating func request(
        _ method: Member.Method, _ message: ByteView, as id: RequestID, from credentials: Credentials,
        over connection: ClientConnection, into output: inout Output
    ) {
        defer { shared.trace.cause = .none }
        var call = Call(id, over: connection)

        // With auth enabled, find out who's calling (Callers.swift). If their token comes from a login we haven't
        // applied yet, the request is queued, and `continueEarlyRequests` brings it back here later.
        if shared.isAuthEnabled {
            let request = Admission.Request(kind: .call(method, id), credentials: credentials, connection: connection)
            switch admission.admit(request, message, &shared) {
            case .admitted(let identity):
                call = Call(id, by: identity, over: connection)
                if connection.isLocal { output.effects.append(.identified(id, user: identity.name)) }
            case .waits: return
            case .rejected(let error):
                // The cluster version and learner errors (checks 1 and 2) take precedence over an auth error, except
                // for the four calls that a learner can serve.
                let priorError =
                    [.range, .rangeStream, .status, .snapshot].contains(method) ? nil : shared.versionOrLearnerError()
                shared.traceArrival(of: &call, method.traced, message)
                return shared.reject(call, priorError ?? error, into: &output)
            }
        }
        do throws(WireError) {
            try dispatch(method, message, &call, isInternal: credentials.isServer, into: &output)
        } catch {
            output.effects.append(.malformed(id, error))
        }
    }

    /// Routes a request to its handler. `isInternal` is true if it comes from the server itself rather than a client.
    private mutating func dispatch(
        _ method: Member.Method, _ message: ByteView, _ call: inout Call, isInternal: Bool, into output: inout Output
    ) throws(WireError) {
        switch method {
        case .range, .rangeStream: try range(method, message, &call, isInternal: isInternal, into: &output)
        case .put: try put(message, &call, into: &output)
        case .txn: try txn(message, &call, into: &output)
        case .deleteRange: try deleteRange(message, &call, into: &output)
        case .compact: try compact(message, &call, into: &output)
        case .snapshot:
            _ = try SnapshotRequest(decoding: message)
            guard !isFileBusy(for: call.connection) else { return output.reject(call.id, .tooManyRequests) }
            pages.wait(to: .copy(call.id), for: call, &shared)
        case .memberAdd, .memberRemove, .memberUpdate, .memberPromote, .moveLeader:
            shared.traceArrival(of: &call, method.traced, message)
            try leaderCalls.begin(method, message, call, &proposals, &shared, into: &output)
        case .leaseGrant, .leaseRevoke:
            shared.traceArrival(of: &call, method.traced, message)
            try proposeLease(method, message, call, into: &output)
        case .command(let kind):
            guard kind.isSupported else { return output.effects.append(.unimplemented(call.id)) }
            shared.traceArrival(of: &call, method.traced, message)
            try command(kind, message, call, into: &output)
        case .memberList, .status, .hash, .hashKV, .downgrade, .defragment, .alarm:
            shared.traceArrival(of: &call, method.traced, message)
            try serveMaintenance(method, message, call, isInternal: isInternal, into: &output)
        case .leaseKeepAlive, .leaseTimeToLive, .leaseLeases: preconditionFailure("the lessor serves these calls")
        }
    }

    /// Drops a waiting request without responding. A write that has already been proposed may still be committed.
    mutating func cancel(_ id: RequestID) {
        guard let request = shared.waiting.take(id) else { return }
        request.call.reportCancellation(shared.trace)
        forget(request)
    }

    // MARK: Writes

    /// Validates a put and queues it to be proposed. The store doesn't change until the entry is committed and applied.
    private mutating func put(_ message: ByteView, _ call: inout Call, into output: inout Output) throws(WireError) {
        let request = try PutRequest.View(decoding: message)
        let id = call.id.rawValue
        shared.traceArrival(
            of: &call, RequestReceivedOf(method: .put, call: id, key: request.key, sizeBytes: message.count))

        // Turn the put away now if the database is full, the request is invalid or this member can't take it. Anything
        // else, such as whether the put's lease exists, has to wait until the entry is applied, because the entries
        // ahead of it can change the answer.
        guard Quota.hasSpace(for: Quota.cost(request), shared) else {
            return rejectForLackOfSpace(request, call, into: &output)
        }
        if let error = shared.versionOrLearnerError() ?? RequestCheck.check(request)
            ?? proposals.backlogRejection(of: .put, call, shared)
        {
            return shared.reject(call, error, into: &output)
        }

        // Encode the entry with a request number, which lets us find this client again when it's applied. `Command.put`
        // is the fastest encoder, but it can't record a user, so with auth enabled we take the general path.
        if shared.isAuthEnabled { return try proposals.queueRequest(.put, message, of: call, &shared, into: &output) }
        let number = shared.numbers.next()
        proposals.queueEntry(Command.put(request, number: number), number, of: call, &shared, into: &output)
    }

    /// Rejects a put that exceeds the quota. That raises the NOSPACE alarm, which blocks puts across the whole cluster.
    /// A user who isn't allowed to write the key mustn't be able to trigger it, so they get a permission error instead.
    private mutating func rejectForLackOfSpace(_ put: PutRequest.View, _ call: Call, into output: inout Output) {
        let denied = shared.isAuthEnabled ? shared.state.auth.rejection(of: call.identity.caller, .write, put.key) : nil
        Quota.reject(call, unless: denied, &proposals, &shared, into: &output)
    }

    /// Validates a delete and queues it to be proposed. It has no quota check, since deleting is how users free space.
    private mutating func deleteRange(_ message: ByteView, _ call: inout Call, into output: inout Output)
        throws(WireError)
    {
        let request = try DeleteRangeRequest.View(decoding: message)
        let id = call.id.rawValue
        shared.traceArrival(
            of: &call,
            RequestReceivedOf(
                method: .deleteRange, call: id, key: request.key, rangeEnd: request.rangeEnd, sizeBytes: message.count))
        let error = RequestCheck.check(request)
        try proposals.queueRequest(.deleteRange, message, of: call, unless: error, &shared, into: &output)
    }

    /// Decodes a transaction, and makes sure that every member will read its bytes the way we do.
    private mutating func txn(_ message: ByteView, _ call: inout Call, into output: inout Output) throws(WireError) {
        // To save time, a transaction's bytes go into the log as they are. That's safe for almost every request.
        if let request = try? TxnRequest.View(decoding: message, options: .requiresPlainEncoding) {
            return try txn(request, message, &call, into: &output)
        }

        // But versions of etcd disagree about unusual encodings (Protobuf/WireOptions.swift), so we re-encode those. An
        // invalid transaction isn't worth the time, since it may be huge and will be rejected anyway.
        let request = try TxnRequest.View(decoding: message)
        guard RequestCheck.check(request, maximumOperations: shared.options.txnOperations) == nil else {
            return try txn(request, message, &call, into: &output)
        }
        let normalized = TxnRequest(copying: request).encoded()
        defer { withExtendedLifetime(normalized) {} }
        try txn(try TxnRequest.View(decoding: normalized.view), normalized.view, &call, into: &output)
    }

    /// Validates a transaction, then serves it as a read or queues it to be proposed. `message` is its encoding.
    private mutating func txn(
        _ request: TxnRequest.View, _ message: ByteView, _ call: inout Call, into output: inout Output
    ) throws(WireError) {
        let id = call.id.rawValue
        shared.traceArrival(of: &call, Self.arrival(of: request, call: id, sizeBytes: message.count))

        // We don't know yet which branch will run, so a write in either one makes the whole transaction a write. As in
        // etcd, so does a nested transaction (Applying.swift). Only writes are subject to the quota.
        let isRead = RequestCheck.isReadOnly(request)
        guard isRead || Quota.hasSpace(for: request, bytes: message.count, shared) else {
            return Quota.reject(call, unless: permissionError(of: request, call), &proposals, &shared, into: &output)
        }
        if let error = shared.versionOrLearnerError()
            ?? RequestCheck.check(request, maximumOperations: shared.options.txnOperations)
        {
            return shared.reject(call, error, into: &output)
        }

        // A read-only transaction changes nothing, so it doesn't need a log entry.
        if isRead {
            let isSerializable = RequestCheck.isSerializable(request)
            return try read(.txn, message, call, isSerializable: isSerializable, into: &output)
        }

        // A write is queued to be proposed. Its comparisons are only evaluated once the entry is applied, because the
        // entries ahead of it can change their outcome. (A few are disputed, meaning that etcd versions disagree on
        // them.)
        try queueUnlessDisputed(request, message, call, into: &output)
    }

    /// The trace event for a transaction's arrival. It tells reads from writes, so that a diagram can too.
    private static func arrival(of txn: TxnRequest.View, call: UInt64, sizeBytes: Int) -> RequestReceivedOf<ByteView> {
        var event = RequestReceivedOf(method: .txn, call: call, key: txn.firstKey, sizeBytes: sizeBytes)
        if RequestCheck.isReadOnly(txn) {
            event.method = .readOnlyTxn
            event.revision = txn.highestRequestedRevision
            event.serializable = RequestCheck.isSerializable(txn)
        }
        return event
    }

    /// Returns the error if the call's user lacks permission for the transaction's keys, or nil.
    func permissionError(of txn: TxnRequest.View, _ call: Call) -> APIError? {
        guard shared.isAuthEnabled else { return nil }
        let caller = call.identity.caller
        return shared.state.auth.rejection(of: caller, txn) ?? DisputedWrites.denial(of: txn, by: caller, shared)
    }

    /// Queues a compaction to be proposed, so that every member discards the same history at the same point in the log.
    private mutating func compact(_ message: ByteView, _ call: inout Call, into output: inout Output) throws(WireError)
    {
        let request = try CompactionRequest(decoding: message)
        let id = call.id.rawValue
        shared.traceArrival(
            of: &call,
            RequestReceivedOf(method: .compact, call: id, revision: request.revision, sizeBytes: message.count))
        let purpose: AwaitedEntry.Purpose = request.physical ? .physicalCompaction : .client
        try proposals.queueRequest(.compaction, message, of: call, for: purpose, &shared, into: &output)
    }

    // MARK: Reads

    /// Validates a range request, then serves it or queues it for a ReadIndex. `isInternal` is true for the server's
    /// own requests, such as health checks. Those are the only linearizable reads a learner serves.
    private mutating func range(
        _ method: Member.Method, _ message: ByteView, _ call: inout Call, isInternal: Bool, into output: inout Output
    ) throws(WireError) {
        let request = try RangeRequest.View(decoding: message)
        let id = call.id.rawValue
        shared.traceArrival(
            of: &call,
            RequestReceivedOf(
                method: .range, call: id, key: request.key, rangeEnd: request.rangeEnd, revision: request.revision,
                serializable: request.serializable, sizeBytes: message.count))
        let validationError = method == .rangeStream ? RequestCheck.checkStream(request) : RequestCheck.check(request)
        if let error = shared.versionOrLearnerError(learnerMayServe: request.serializable || isInternal)
            ?? validationError
        {
            return shared.reject(call, error, into: &output)
        }

        // A linearizable read can't trust local data yet. A follower may be behind, and even a leader may have been
        // replaced without knowing it. So the read waits for a ReadIndex: the leader's commit index, confirmed by a
        // quorum (Raft thesis, section 6.4). `serveDueReads` resumes it once this member has applied that far.
        //
        // There's no need to wait if the client accepts stale data, or if this member is the only voter and is fully
        // caught up (`canSkipReadIndex`).
        guard request.serializable || shared.canSkipReadIndex else {
            return reads.add(method, message, of: call, &shared, into: &output)
        }

        // Record this in the trace, so a diagram can show why a linearizable read didn't have to wait.
        if shared.trace.isOn, !request.serializable {
            shared.trace.emit(ReadIndexKnown(batch: 0, index: shared.raft.committed, applied: shared.applied))
        }
        serveRange(method, request, call, because: .none, into: &output)
    }

    /// Serves a read now if it's serializable or this member is known to be up to date. Otherwise, queues it to wait
    /// for a ReadIndex.
    mutating func read(
        _ method: Member.Method, _ message: ByteView, _ call: Call, isSerializable: Bool = false,
        into output: inout Output
    ) throws(WireError) {
        guard isSerializable || shared.canSkipReadIndex else {
            return reads.add(method, message, of: call, &shared, into: &output)
        }
        try serveRead(method, message, call, because: .none, into: &output)
    }

    /// Serves the waiting reads whose ReadIndex this member has now applied, as far as its work budget allows.
    mutating func serveDueReads(into output: inout Output) {
        let before = shared.trace.cause
        while let (call, read, event) = reads.takeDue(&shared, into: &output) {
            // The entries applied during the wait may have revoked the user's access. Check again, so the read can't
            // see new data under old permissions (Member-C3). Key permissions are checked as it's served.
            if let error = call.identity.rejection(of: read.method, in: shared.state) {
                shared.reject(call, error, into: &output)
                continue
            }
            shared.trace.cause = event
            do throws(WireError) {
                try serveRead(read.method, read.message.view, call, because: read.waitEvent, into: &output)
            } catch { preconditionFailure("a request that was decoded before cannot be decoded again: \(error)") }
            shared.trace.cause = before

            // The view we passed above borrows its bytes from `read`, so keep that alive until here.
            withExtendedLifetime(read) {}
        }
    }

    /// Serves a read from this member's current data. The caller has made sure that it's fresh enough.
    private mutating func serveRead(
        _ method: Member.Method, _ message: ByteView, _ call: Call, because cause: EventSequence,
        into output: inout Output
    ) throws(WireError) {
        switch method {
        case .range, .rangeStream:
            serveRange(method, try RangeRequest.View(decoding: message), call, because: cause, into: &output)
        case .txn:
            let txn = try TxnRequest.View(decoding: message)
            let denied = permissionError(of: txn, call)

            // A transaction that writes only gets here if it seemed to read a missing revision
            // (`queueUnlessDisputed`). Now that this member has caught up, we can reject it if it really would fail,
            // and propose it otherwise.
            guard RequestCheck.isReadOnly(txn) else {
                let error = denied ?? DisputedWrites.rejection(of: txn, &shared)
                return try proposals.queueRequest(.txn, message, of: call, unless: error, &shared, into: &output)
            }
            if let denied { return shared.reject(call, denied, into: &output) }
            let response = Response(to: try ReadOnlyTxn(message, in: shared.state.store), shared.header)
            slicedReads.begin(response, for: call, because: cause, &shared, into: &output)
        case .downgrade:
            Downgrades.serve(try DowngradeRequest(decoding: message), call, &proposals, &shared, into: &output)
        case .command(.authenticate):
            passwords.logIn(try AuthenticateRequest(decoding: message), for: call, &shared, into: &output)
        case .memberList:
            shared.reply(to: call, with: MemberListResponse(shared), because: shared.trace.cause, into: &output)
        default: preconditionFailure("this call never waits for a ReadIndex")
        }
    }

    /// Runs a range request against the store's current state.
    private mutating func serveRange(
        _ method: Member.Method, _ request: RangeRequest.View, _ call: Call, because cause: EventSequence,
        into output: inout Output
    ) {
        // Check key permissions now rather than on arrival, so they're as recent as the data we read (Member-C3).
        if shared.isAuthEnabled, let error = shared.state.auth.rejection(of: call.identity.caller, request) {
            return shared.reject(call, error, into: &output)
        }

        // A range can cover one key or millions, and reading millions in one go would hold up heartbeats and other
        // clients. So the store works in slices (MVCC/Ranges/Range.swift). A single small key-value pair is encoded
        // straight into the output, and Turn.swift sends it as a `.reply` effect. Anything else goes to
        // SlicedReads.swift, even a short range that will finish in its first slice.
        let start = output.bytes.count
        let header = shared.header
        var slice = shared.turn.firstSlice
        do throws(StoreError) {
            let encoding: ResponseEncoding =
                method == .rangeStream
                ? .incremental(try shared.state.store.stream(request, header))
                : try shared.state.store.range(request, header, from: shared.state.backend, &slice, into: &output.bytes)
            shared.turn.charge(slice)
            switch encoding {
            case .appended: shared.reply(to: call, since: start, because: cause, into: &output)
            case .incremental(let response):
                slicedReads.begin(response, for: call, because: cause, &shared, into: &output)
            }
        } catch { shared.readFailed(error, for: call, into: &output) }
    }

    // MARK: Watches

    /// Authenticates a message on a watch stream and passes it to the watchers, preserving the stream's message order.
    mutating func watchRequest(
        _ stream: WatchStreamID, _ message: ByteView, from credentials: Credentials,
        over connection: ClientConnection, into output: inout Output
    ) {
        let request = Admission.Request(kind: .watch(stream), credentials: credentials, connection: connection)
        guard !admission.hasMessages(of: stream) else {
            // An earlier message on this stream is still waiting for its login, and this one mustn't overtake it. The
            // order of the responses is all a client has to tell which watcher got which ID. So we queue this message
            // too, or close the stream if the queue is full.
            if admission.postpone(request, message, until: shared.applied, &shared) { return }
            return output.effects.append(.rejectWatch(stream, .tooManyRequests))
        }
        switch shared.isAuthEnabled ? admission.admit(request, message, &shared) : .admitted(Identity()) {
        case .admitted(let user): watchers.request(message, on: stream, by: .success(user), &shared, into: &output)
        case .rejected(let error): watchers.request(message, on: stream, by: .failure(error), &shared, into: &output)
        case .waits: break
        }
    }

    /// Retries the requests whose login has now been applied (Callers.swift), and rejects those that have timed out.
    mutating func continueEarlyRequests(into output: inout Output) {
        // Empty the queue and go through it in order, putting back whatever isn't ready. One login can release many
        // requests, so we also put back the rest once we've used up the work budget for this event loop iteration.
        var budget = shared.turn.remainingBudget
        for early in admission.takeEarly() {
            guard !budget.isSpent, let credentials = early.credentialsIfDue(shared) else {
                admission.keep(early)
                continue
            }
            budget.spend(Cost.request)
            let message = early.message.view
            let connection = early.request.connection

            // Start the request over as if it had just arrived, unless it's a call that was canceled in the meantime. A
            // watch message gets queued again if we've put back an earlier one from its stream.
            switch early.request.kind {
            case .call(let method, let id):
                guard shared.waiting.take(id) != nil else { continue }
                request(method, message, as: id, from: credentials, over: connection, into: &output)
            case .watch(let stream): watchRequest(stream, message, from: credentials, over: connection, into: &output)
            }
            withExtendedLifetime(early) {}
        }
    }

    // MARK: Other calls

    /// Starts a call that proposes a command. Most are proposed as they are, but those that carry a password go through
    /// Passwords.swift first.
    private mutating func command(
        _ kind: Command.Kind, _ message: ByteView, _ call: Call, into output: inout Output
    ) throws(WireError) {
        var error: APIError?
        switch kind {
        case .authenticate, .authUserAdd, .authUserChangePassword:
            if let error = shared.versionOrLearnerError() { return shared.reject(call, error, into: &output) }
            guard kind == .authenticate else {
                return try passwords.set(kind, message, for: call, &proposals, &shared, into: &output)
            }

            // A login starts as a linearizable read, or a member that's behind could check against an old password.
            // Decode it now to catch a malformed message, since `serveDueReads` assumes that decoding can't fail.
            _ = try AuthenticateRequest(decoding: message)
            return try read(.command(kind), message, call, into: &output)
        case .authRoleAdd: error = Auth.check(newName: try AuthRoleAddRequest(decoding: message).name)

        // Members running etcd 3.4 would panic if they applied this command.
        case .authStatus where shared.hasOlderMembers: error = .notCapable
        default: break
        }
        try proposals.queueRequest(kind, message, of: call, unless: error, &shared, into: &output)
    }

    /// Serves the maintenance calls and MemberList.
    private mutating func serveMaintenance(
        _ method: Member.Method, _ message: ByteView, _ call: Call, isInternal: Bool, into output: inout Output
    ) throws(WireError) {
        // Even a request with no fields has to be valid protobuf. Decoding it as an empty message checks that.
        _ = try StatusRequest(decoding: message)

        // Of these calls, a learner only serves Status and internal HashKV requests. It needs the latter because the
        // leader's corruption check covers learners too.
        if let error = shared.versionOrLearnerError(
            learnerMayServe: method == .status || method == .hashKV && isInternal)
        {
            return shared.reject(call, error, into: &output)
        }
        switch method {
        case .memberList:
            let isSerializable = try !MemberListRequest(decoding: message).linearizable
            try read(method, message, call, isSerializable: isSerializable, into: &output)
        case .status: shared.reply(to: call, with: StatusResponse(shared), because: call.arrival, into: &output)
        case .hash where isFileBusy(for: call.connection),
            .defragment where isFileBusy(for: call.connection):
            shared.reject(call, .tooManyRequests, into: &output)
        case .hash: pages.wait(to: .hash(call.id), for: call, &shared)
        case .hashKV:
            let revision = try HashKVRequest(decoding: message).revision
            do throws(StoreError) {
                let hash = try shared.state.store.openHash(at: revision)
                slicedReads.begin(hash, for: call, because: call.arrival, &shared, into: &output)
            } catch { shared.readFailed(error, for: call, into: &output) }
        case .downgrade:
            if let error = Downgrades.rejection(of: try DowngradeRequest(decoding: message)) {
                return shared.reject(call, error, into: &output)
            }
            try read(method, message, call, into: &output)
        case .defragment: defragmenting.begin(for: call, &shared)
        case .alarm:
            let error = AlarmCalls.rejection(of: try AlarmRequest(decoding: message), call, shared)
            try proposals.queueRequest(.alarm, message, of: call, unless: error, &shared, into: &output)
        default: preconditionFailure("this is not a maintenance call")
        }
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
