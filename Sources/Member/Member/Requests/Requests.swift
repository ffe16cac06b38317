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
// that is then taken writes nothing. So does one with a nested transaction, as in etcd (Applying.swift).
//
// IN ETCD    server/etcdserver/api/v3rpc/key.go checks a request, and server/etcdserver/v3_server.go serves it.
// READ NEXT  DisputedWrites.swift

import Alarms
import Auth
import Bytes
import EtcdAPI
import MVCC
import Protobuf
package import StateMachine
import Trace
import Watch
import Work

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
        _ method: Member.Method, _ message: ByteView, as id: RequestID, from credentials: Credentials,
        over connection: ClientConnection, into output: inout Output
    ) {
        defer { shared.trace.cause = .none }
        var call = Call(id, over: connection)
        if shared.checksUsers {
            let request = Admission.Request(kind: .call(method, id), credentials: credentials, connection: connection)
            switch admission.admit(request, message, &shared) {
            case .admitted(let identity): call = Call(id, by: identity, over: connection)
            case .waits: return
            case .rejected(let error):
                // Checks 1 and 2 come before that of the user, except for the four calls that a learner serves.
                let first = [.range, .rangeStream, .status, .snapshot].contains(method) ? nil : shared.rejection()
                shared.recordArrival(of: &call, method.traced, message)
                return shared.reject(call, first ?? error, into: &output)
            }
        }
        do throws(WireError) {
            try dispatch(method, message, &call, isOwn: credentials.isServer, into: &output)
        } catch {
            output.effects.append(.malformed(id, error))
        }
    }

    private mutating func dispatch(
        _ method: Member.Method, _ message: ByteView, _ call: inout Call, isOwn: Bool, into output: inout Output
    ) throws(WireError) {
        switch method {
        case .range, .rangeStream: try range(method, message, &call, isOwn: isOwn, into: &output)
        case .put: try put(message, &call, into: &output)
        case .txn: try txn(message, &call, into: &output)
        case .deleteRange: try deleteRange(message, &call, into: &output)
        case .compact: try compact(message, &call, into: &output)
        case .snapshot:
            _ = try SnapshotRequest(decoding: message)
            guard !isFileBusy(for: call.connection) else { return output.reject(call.id, .tooManyRequests) }
            pages.wait(to: .copy(call.id), for: call, &shared)
        case .memberAdd, .memberRemove, .memberUpdate, .memberPromote, .moveLeader:
            shared.recordArrival(of: &call, method.traced, message)
            try leaderCalls.begin(method, message, call, &proposals, &shared, into: &output)
        case .leaseGrant, .leaseRevoke:
            shared.recordArrival(of: &call, method.traced, message)
            try proposeLease(method, message, call, into: &output)
        case .command(let kind):
            guard kind.isSupported else { return output.effects.append(.unimplemented(call.id)) }
            shared.recordArrival(of: &call, method.traced, message)
            try command(kind, message, call, into: &output)
        case .memberList, .status, .hash, .hashKV, .downgrade, .defragment, .alarm:
            shared.recordArrival(of: &call, method.traced, message)
            try maintain(method, message, call, isOwn: isOwn, into: &output)
        case .leaseKeepAlive, .leaseTimeToLive, .leaseLeases: preconditionFailure("the lessor serves these calls")
        }
    }

    mutating func cancel(_ id: RequestID) {
        guard let request = shared.waiting.take(id) else { return }
        request.call.reportCancellation(shared.trace)
        forget(request)
    }

    // MARK: Writes

    private mutating func put(_ message: ByteView, _ call: inout Call, into output: inout Output) throws(WireError) {
        let request = try PutRequest.View(decoding: message)
        let id = call.id.rawValue
        shared.recordArrival(
            of: &call, RequestReceivedOf(method: .put, call: id, key: request.key, sizeBytes: message.count))
        guard Quota.hasSpace(for: Quota.cost(request), shared) else {
            let denied =
                shared.checksUsers ? shared.state.auth.rejection(of: call.identity.caller, .write, request.key) : nil
            return Quota.reject(call, unless: denied, &proposals, &shared, into: &output)
        }
        if let error = shared.rejection() ?? RequestCheck.check(request)
            ?? proposals.backlogRejection(of: .put, call, shared)
        {
            return shared.reject(call, error, into: &output)
        }
        // `Command.put` is the fastest encoding, but it cannot name a user.
        if shared.checksUsers { return try proposals.queueRequest(.put, message, of: call, &shared, into: &output) }
        let number = shared.numbers.next()
        proposals.queueEntry(Command.put(request, number: number), number, of: call, &shared, into: &output)
    }

    private mutating func deleteRange(_ message: ByteView, _ call: inout Call, into output: inout Output)
        throws(WireError)
    {
        let request = try DeleteRangeRequest.View(decoding: message)
        let id = call.id.rawValue
        shared.recordArrival(
            of: &call,
            RequestReceivedOf(
                method: .deleteRange, call: id, key: request.key, rangeEnd: request.rangeEnd, sizeBytes: message.count))
        let error = RequestCheck.check(request)
        try proposals.queueRequest(.deleteRange, message, of: call, unless: error, &shared, into: &output)
    }

    private mutating func txn(_ message: ByteView, _ call: inout Call, into output: inout Output) throws(WireError) {
        let request = try TxnRequest.View(decoding: message)
        let id = call.id.rawValue
        shared.recordArrival(
            of: &call, RequestReceivedOf(method: .txn, call: id, key: request.firstKey, sizeBytes: message.count))
        let isRead = RequestCheck.isReadOnly(request)
        guard isRead || Quota.hasSpace(for: request, bytes: message.count, shared) else {
            return Quota.reject(call, unless: denial(of: request, call), &proposals, &shared, into: &output)
        }
        if let error = shared.rejection()
            ?? RequestCheck.check(request, maximumOperations: shared.options.txnOperations)
        {
            return shared.reject(call, error, into: &output)
        }
        if isRead {
            let isSerializable = RequestCheck.isSerializable(request)
            return try read(.txn, message, call, isSerializable: isSerializable, into: &output)
        }
        // All members reject a put while the database is full. But etcd before 3.5.33 does not find a nested one.
        let lacksSpace = shared.state.alarms.contains(.nospace) && request.hasOnlyNestedPuts
        // See "A forbidden read" in StateMachine/AuthRules.swift.
        let error = lacksSpace ? .noSpace : denial(of: request, call)
        if error == nil, DisputedWrites.include(request, shared) { return try read(.txn, message, call, into: &output) }
        try proposals.queueRequest(.txn, message, of: call, unless: error, &shared, into: &output)
    }

    private func denial(of txn: TxnRequest.View, _ call: Call) -> APIError? {
        shared.checksUsers ? shared.state.auth.rejection(of: call.identity.caller, txn) : nil
    }

    private mutating func compact(_ message: ByteView, _ call: inout Call, into output: inout Output) throws(WireError)
    {
        let request = try CompactionRequest(decoding: message)
        let id = call.id.rawValue
        shared.recordArrival(
            of: &call,
            RequestReceivedOf(method: .compact, call: id, revision: request.revision, sizeBytes: message.count))
        let purpose: ProposedEntry.Purpose = request.physical ? .physicalCompaction : .client
        try proposals.queueRequest(.compaction, message, of: call, for: purpose, &shared, into: &output)
    }

    // MARK: Reads

    /// `isOwn` is true for a health check of this server.
    private mutating func range(
        _ method: Member.Method, _ message: ByteView, _ call: inout Call, isOwn: Bool, into output: inout Output
    ) throws(WireError) {
        let request = try RangeRequest.View(decoding: message)
        let id = call.id.rawValue
        shared.recordArrival(
            of: &call,
            RequestReceivedOf(
                method: .range, call: id, key: request.key, rangeEnd: request.rangeEnd, revision: request.revision,
                serializable: request.serializable, sizeBytes: message.count))
        let problem = method == .rangeStream ? RequestCheck.checkStream(request) : RequestCheck.check(request)
        if let error = shared.rejection(isSerializable: request.serializable || isOwn) ?? problem {
            return shared.reject(call, error, into: &output)
        }
        guard request.serializable || shared.isCurrent else {
            return reads.add(method, message, of: call, &shared, into: &output)
        }
        // With this event, a diagram can show why the read did not have to wait.
        if shared.trace.isOn, !request.serializable {
            shared.trace.emit(ReadIndexKnown(batch: 0, index: shared.raft.committed, applied: shared.applied))
        }
        serve(method, request, call, because: .none, into: &output)
    }

    /// Serves a read now if this member's data is new enough. Otherwise it waits for a ReadIndex.
    private mutating func read(
        _ method: Member.Method, _ message: ByteView, _ call: Call, isSerializable: Bool = false,
        into output: inout Output
    ) throws(WireError) {
        guard isSerializable || shared.isCurrent else {
            return reads.add(method, message, of: call, &shared, into: &output)
        }
        try serveRead(method, message, call, because: .none, into: &output)
    }

    /// Serves the reads whose ReadIndex is applied now, if their users may still make them (Member-C3).
    mutating func serveDueReads(into output: inout Output) {
        let before = shared.trace.cause
        while let (call, read, event) = reads.takeDue(&shared, into: &output) {
            if let error = call.identity.rejection(of: read.method, in: shared.state) {
                shared.reject(call, error, into: &output)
                continue
            }
            shared.trace.cause = event
            do throws(WireError) {
                try serveRead(read.method, read.message.view, call, because: read.waitEvent, into: &output)
            } catch { preconditionFailure("a request that was decoded before cannot be decoded again: \(error)") }
            shared.trace.cause = before
            withExtendedLifetime(read) {}
        }
    }

    /// Serves a read from this member's data as it is now.
    private mutating func serveRead(
        _ method: Member.Method, _ message: ByteView, _ call: Call, because cause: EventSequence,
        into output: inout Output
    ) throws(WireError) {
        switch method {
        case .range, .rangeStream:
            serve(method, try RangeRequest.View(decoding: message), call, because: cause, into: &output)
        case .txn:
            let txn = try TxnRequest.View(decoding: message)
            let denied = denial(of: txn, call)
            guard RequestCheck.isReadOnly(txn) else {
                let error = denied ?? DisputedWrites.rejection(of: txn, &shared)
                return try proposals.queueRequest(.txn, message, of: call, unless: error, &shared, into: &output)
            }
            if let denied { return shared.reject(call, denied, into: &output) }
            let response = Response(to: try ReadOnlyTxn(message, in: shared.state.store), shared.header)
            longReads.begin(response, for: call, because: cause, &shared, into: &output)
        case .downgrade:
            Downgrades.serve(try DowngradeRequest(decoding: message), call, &proposals, &shared, into: &output)
        case .command(.authenticate):
            passwords.logIn(try AuthenticateRequest(decoding: message), for: call, &shared, into: &output)
        case .memberList:
            shared.reply(to: call, with: MemberListResponse(shared), because: shared.trace.cause, into: &output)
        default: preconditionFailure("this call never waits for a ReadIndex")
        }
    }

    private mutating func serve(
        _ method: Member.Method, _ request: RangeRequest.View, _ call: Call, because cause: EventSequence,
        into output: inout Output
    ) {
        if shared.checksUsers, let error = shared.state.auth.rejection(of: call.identity.caller, request) {
            return shared.reject(call, error, into: &output)
        }
        let start = output.bytes.count
        let header = shared.header
        var slice = shared.turn.firstSlice
        do throws(StoreError) {
            let encoding: ResponseEncoding =
                method == .rangeStream
                ? .incremental(try shared.state.store.stream(request, header))
                : try shared.state.store.range(request, header, from: shared.state.backend, &slice, into: &output.bytes)
            shared.turn.count(slice)
            switch encoding {
            case .appended: shared.reply(to: call, since: start, because: cause, into: &output)
            case .incremental(let response):
                longReads.begin(response, for: call, because: cause, &shared, into: &output)
            }
        } catch { shared.readFailed(error, for: call, into: &output) }
    }

    // MARK: Watches

    mutating func watchRequest(
        _ stream: WatchStreamID, _ message: ByteView, from credentials: Credentials,
        over connection: ClientConnection, into output: inout Output
    ) {
        let request = Admission.Request(kind: .watch(stream), credentials: credentials, connection: connection)
        guard !admission.hasMessages(of: stream) else {
            // Only the order of the responses tells a client which watcher has which ID. This message therefore waits
            // after the earlier ones of its stream, and ends the stream if it cannot.
            if admission.postpone(request, message, until: shared.applied, &shared) { return }
            return output.effects.append(.rejectWatch(stream, .tooManyRequests))
        }
        switch shared.checksUsers ? admission.admit(request, message, &shared) : .admitted(Identity()) {
        case .admitted(let user): watchers.request(message, on: stream, by: .success(user), &shared, into: &output)
        case .rejected(let error): watchers.request(message, on: stream, by: .failure(error), &shared, into: &output)
        case .waits: break
        }
    }

    /// Continues the requests whose login is applied, and rejects those that have waited too long.
    mutating func continueEarlyRequests(into output: inout Output) {
        var budget = shared.turn.rest
        for early in admission.takeEarly() {
            guard !budget.isSpent, let credentials = early.credentialsIfDue(shared) else {
                admission.keep(early)
                continue
            }
            budget.spend(Cost.request)
            let message = early.message.view
            let connection = early.request.connection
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

    private mutating func command(
        _ kind: Command.Kind, _ message: ByteView, _ call: Call, into output: inout Output
    ) throws(WireError) {
        var error: APIError?
        switch kind {
        case .authenticate, .authUserAdd, .authUserChangePassword:
            if let error = shared.rejection() { return shared.reject(call, error, into: &output) }
            guard kind == .authenticate else {
                return try passwords.set(kind, message, for: call, &proposals, &shared, into: &output)
            }
            _ = try AuthenticateRequest(decoding: message)
            return try read(.command(kind), message, call, into: &output)
        case .authRoleAdd: error = Auth.check(newName: try AuthRoleAddRequest(decoding: message).name)
        // Members with etcd 3.4 would panic when they apply this command.
        case .authStatus where shared.hasOlderMembers: error = .notCapable
        default: break
        }
        try proposals.queueRequest(kind, message, of: call, unless: error, &shared, into: &output)
    }

    private mutating func maintain(
        _ method: Member.Method, _ message: ByteView, _ call: Call, isOwn: Bool, into output: inout Output
    ) throws(WireError) {
        // Some of these requests have no fields. They must be valid messages all the same.
        _ = try StatusRequest(decoding: message)
        // The leader also compares the data of learners.
        if let error = shared.rejection(isSerializable: method == .status || method == .hashKV && isOwn) {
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
                longReads.begin(hash, for: call, because: call.arrival, &shared, into: &output)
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
