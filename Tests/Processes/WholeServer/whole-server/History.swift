// History.swift: records the committed log, and checks members and responses against it.
//
// The simulator sees each entry as soon as any member has committed it, and applies it to a model (Model.swift). A
// client notes how long this log was when it sent its request, so no search is needed to check the response:
//
//     committed entries    ... 40 | 41  42  43 | 44 ...
//                            sent ^            ^ received
//
//     a write                is one of the entries 41 to 43, and has the result that the model has computed for it
//     a linearizable read    shows the state after one of the entries 40 to 43
//     a serializable read    may be stale, but no older than the slowest member was when it was sent
//     a refused write        never takes effect
//
// READ NEXT  StateChecks.swift

import Bytes
import EtcdAPI
import Identifiers
import Protobuf
import Raft
import RaftMessages
import SimulatedKernel
import Simulator

final class History {
    /// One committed entry, with the result and the state that the model computed for it.
    struct Step {
        /// Nil for entries without a request, such as membership changes.
        var command: Command?
        var user = ""
        let time = kernel.now
        var result: Result<Reply, APIError> = .success(.done)
        var model = Model()
        /// The revision that the entry created, if it changed any keys.
        var written: ModelKeys.Version?
    }

    /// The committed entries, by log index. Element 0 is the empty initial state.
    private(set) var steps = [Step()]
    /// Checks Raft's invariants across members.
    var raft = Raft.ClusterChecker()
    private(set) var leaders: [Term: MemberID] = [:]
    /// The key-value hashes that members have reported, keyed by [compacted revision, last hashed revision].
    var hashes: [[Revision]: UInt32] = [:]
    /// Every member's durable log, including members that have since been replaced.
    var logs: [MemberID: SyncedLog] = [:]
    /// The alarms that the test has deliberately provoked. Any other alarm fails the run.
    var expectedAlarms: Set<AlarmType> = []
    /// Whether the v2 API may compact to free space (V2Compactor.swift), in which case we don't check the retention.
    var compactsForV2 = false
    /// Whether automatic compaction retains a period of time, rather than a number of revisions.
    var compactsByTime = false
    /// The writes that the gRPC proxy has acknowledged. Its cache must reflect them (see `checkAge`).
    var proxyWrites: [ModelKeys.Version] = []
    /// Commands that clients have sent, answered or not. A deletion, lease revocation or compaction that isn't in here
    /// was started by the server.
    var requested: Set<Command> = []
    let locks = LockPromises()
    /// The unique tags (`newValue`) of values that were written or refused. Seeing one again means that a write was
    /// applied twice, or applied despite being refused.
    private var usedValues: Set<ByteSlice> = []
    /// The time until which clients may rely on each lease.
    private var guaranteedUntil: [LeaseID: Int] = [:]
    /// The time at which each expired lease's revocation was committed.
    private var expiries: [LeaseID: Int] = [:]

    var model: Model { steps[steps.count - 1].model }
    var revision: Int64 { model.keys.revision.rawValue }

    // MARK: The log

    /// Applies the entries that this member has committed and the model hasn't seen yet.
    func follow(_ raft: Raft) {
        if raft.role == .leader { leaders[raft.term] = raft.id }
        while case let next = LogIndex(rawValue: UInt64(steps.count)), next <= raft.log.committed {
            require(next >= raft.log.first, "entry \(next) was deleted before the simulator saw it")
            let entry = raft.log[next]
            var step = Step(model: model)
            // Decode a copy of the entry, so the model doesn't keep the server's buffers alive.
            if entry.type == .normal, let request = try? InternalRaftRequest(decoding: .init(copying: entry.data.view)),
                let command = request.command
            {
                step.command = command
                step.user = request.header?.username ?? ""
                step.result = step.model.apply(command, from: request.header ?? RequestHeader())
                if step.revision > model.keys.revision { step.written = step.model.keys.newest }
                if case .success = step.result { checkCause(of: command, at: next) }
            } else if entry.type == .confChange {
                step.model.members.apply(try! ConfChange(decoding: entry.data))
            }
            steps.append(step)
            locks.checkDeletions(at: steps.count - 1, self)
        }
    }

    /// Checks that a successful command was justified: it's no duplicate, and no unexpected alarm, early expiry or
    /// excessive compaction.
    private func checkCause(of command: Command, at index: LogIndex) {
        if !markUsed(valuesOf: command) {
            fail(.requestsAreAppliedOnce, "entry \(index) was applied or refused before")
        }
        switch command {
        case .alarm(let request) where request.action == .activate:
            require(expectedAlarms.contains(request.alarm), "entry \(index) raises an alarm without a reason")
        case .leaseRevoke(let request) where !requested.contains(command):
            // No client asked for this, so the lease has expired. A guarantee until time 0 adds nothing, but checks the
            // expiry against the earlier guarantees.
            expiries[request.id] = kernel.now
            recordGuarantee(request.id, until: 0)
        case .compaction(let request) where !requested.contains(command) && !compactsForV2:
            // An automatic compaction must respect the retention. The server samples ten times per period, so allow an
            // error of one tenth.
            let old = steps.last { $0.time <= kernel.now - Server.retentionTime * 9 / 10 }?.revision.rawValue
            let newest = compactsByTime ? old ?? 0 : revision - Server.retention
            require(request.revision.rawValue <= newest, "entry \(index) compacts too much")
        default: break
        }
    }

    /// Records the 8-byte tags that `newValue` gave the command's values. Returns false if one was already used.
    private func markUsed(valuesOf command: Command) -> Bool {
        let values = (command.operation?.puts ?? []).map(\.value).filter { $0.view.starts(with: "#") }
        return values.allSatisfy { usedValues.insert($0.prefix(8)).inserted }
    }

    /// Records that an acknowledged grant or renewal keeps a lease alive until `time`, and fails if it expired earlier.
    /// Callers count the TTL from when they sent the request.
    func recordGuarantee(_ lease: LeaseID, until time: Int) {
        let promised = max(time, guaranteedUntil[lease] ?? 0)
        guaranteedUntil[lease] = promised
        // Allow a millisecond for rounding, since members keep time in whole milliseconds.
        if let expiry = expiries[lease], expiry < promised - millisecond {
            fail(
                .leasesNeverExpireEarly, "lease \(lease) has expired \((promised - expiry) / millisecond) ms too early")
        }
    }

    // MARK: Responses

    /// The cluster's progress at the moment a client sent a request. It limits how stale the response may be.
    struct Start {
        /// The last committed index.
        let index: Int
        /// How many writes the proxy had acknowledged.
        let proxyWrites: Int
        /// The revision that all members had reached.
        var floor: Revision
    }

    /// Checks a call's result against the entries that were committed while it was in progress.
    func check(_ command: Command, _ result: Result<Reply, APIError>, of client: Client, since start: Start) {
        if let operation = command.operation, let ranges = operation.reads {
            let isLocal = !ranges.isEmpty && ranges.allSatisfy(\.serializable)
            return checkRead(operation, result, of: client, in: steps[(isLocal ? 0 : start.index)...], since: start)
        }

        // Anything but a read goes through the log. Find the entries that could be this request.
        let entries = steps[(start.index + 1)...].filter { $0.command == command && $0.user == client.user }
        switch result {
        case .success(let reply):
            guard entries.contains(where: { $0.result == result }) else {
                fail(.acknowledgedWritesAreKept, "\(command) has the reply \(reply), not \(entries.map(\.result))")
            }
            if client.usesProxy, entries.count == 1, let version = entries[0].written { proxyWrites.append(version) }
        case .failure(let error) where Self.admissionErrors.contains(error) || Self.stateErrors.contains(error):
            // This is a definite failure. The model must agree with it if it depends on the state, and the write must
            // never be applied, before or after now.
            if Self.stateErrors.contains(error), !entries.contains(where: { $0.result == result }),
                !wouldFail(command, with: error, of: client, since: start)
            {
                fail(.readsAreCorrect, "\(command) has failed with \(error), not \(entries.map(\.result))")
            }
            require(error != .permissionDenied || client.user != "root", "root may not send \(command)")
            if !markUsed(valuesOf: command) {
                fail(.requestsAreAppliedOnce, "\(command) has failed with \(error), but was applied")
            }
        // After any other error, such as a timeout, the write may or may not take effect.
        case .failure: break
        }
    }

    /// Whether a transaction that reads at an explicit revision would have failed with this error at some point during
    /// the call. A member can reject it before proposing it (DisputedWrites.swift), leaving no log entry to check.
    private func wouldFail(_ command: Command, with error: APIError, of client: Client, since start: Start) -> Bool {
        let namesRevision = command.operation?.all.contains {
            if case .requestRange(let range) = $0 { range.revision != .zero } else { false }
        }
        guard namesRevision == true else { return false }
        return steps[start.index...].contains { step in
            var model = step.model
            return model.apply(command, from: RequestHeader(username: client.user, authRevision: .max))
                == .failure(error)
        }
    }

    /// Errors that follow from the replicated state, so the model can predict them.
    private static let stateErrors: Set<APIError> = [
        .keyNotFound, .compacted, .futureRevision, .leaseNotFound, .leaseExists, .corrupt, .userNotFound, .roleNotFound,
        .roleExists, .roleNotGranted, .permissionNotGranted,
    ]
    /// Errors that a member may also return before it proposes anything.
    private static let admissionErrors: Set<APIError> = [.tooManyRequests, .noSpace, .permissionDenied, .duplicateKey]

    /// Checks that a read's result matches one of the `possible` states, and that the user was allowed to see it.
    private func checkRead(
        _ operation: RequestOp.Request, _ result: Result<Reply, APIError>, of client: Client,
        in possible: ArraySlice<Step>, since start: Start
    ) {
        func read(_ step: Step) -> Result<Reply, APIError> {
            var keys = step.model.keys
            return Result { () throws(APIError) in .keys(try keys.execute(operation, leases: [])) }
        }
        switch result {
        case .success(.keys(let response)):
            // Steps with the same revision have the same keys. The first is the least compacted, so compare with that.
            let states = possible.filter { $0.revision == response.revision }
            guard let first = states.first else {
                fail(.linearizableResponsesAreCurrent, "a read has revision \(response.revision): \(operation)")
            }
            if read(first) != result { fail(.readsAreCorrect, "\(operation) has \(response), not \(read(first))") }
            if !possible.reversed().contains(where: { $0.allows(operation, for: client.user) }) {
                fail(.deletedUsersCanDoNothing, "\(client.user) has read without a permission: \(operation)")
            }
            checkAge(of: operation, at: response.revision, of: client, since: start)
        case .failure(.permissionDenied):
            require(possible.contains { !$0.allows(operation, for: client.user) }, "\(operation) is denied")
        case .failure(let error) where Self.stateErrors.contains(error):
            guard possible.reversed().contains(where: { read($0) == result }) else {
                fail(.readsAreCorrect, "\(operation) has failed with \(error)")
            }
        default: break
        }
    }

    /// Checks that a read isn't older than every member's state. Only the proxy's cache may return such a result, and
    /// only if the proxy hasn't acknowledged a later write to those keys.
    private func checkAge(of operation: RequestOp.Request, at revision: Revision, of client: Client, since start: Start)
    {
        guard revision < start.floor else { return }
        guard client.usesProxy, case .requestRange(let range) = operation else {
            fail(.readsAreCorrect, "a read has revision \(revision), but all members were at \(start.floor)")
        }
        client.run.count("old replies of the proxy")
        for write in proxyWrites[..<start.proxyWrites] where write.revision > revision && write.revision <= start.floor
        {
            if write.events.contains(where: { $0.kv!.key.isIn(range.key, range.rangeEnd) }) {
                fail(.readsAreCorrect, "the proxy has confirmed revision \(write.revision), but returns \(revision)")
            }
        }
    }

    /// Checks that the lease had the reported granted TTL and exactly these keys at some point during the call. A
    /// negative remaining TTL means that the lease didn't exist.
    func check(_ response: LeaseTimeToLiveResponse, of lease: LeaseID, since start: Start) {
        let models = steps[start.index...].map(\.model)
        let ttl = response.ttl < 0 ? nil : response.grantedTTL
        let listed = Set(response.keys)
        let attached = models.map { Set($0.keys.keys(of: lease)) }

        // The remaining TTL can exceed the granted one, because a new leader extends every lease by an election
        // timeout, which is one second here.
        guard zip(models, attached).contains(where: { $0.leases[lease] == ttl && $1 == listed }),
            response.ttl <= response.grantedTTL + 1, listed.count == response.keys.count
        else { fail(.readsAreCorrect, "lease \(lease) has the keys \(attached), but the response is \(response)") }
    }
}

extension History.Step {
    var revision: Revision { model.keys.revision }

    /// Whether the user may perform the operation in this state, given an up-to-date token.
    func allows(_ operation: RequestOp.Request, for user: String) -> Bool {
        let command = Command.txn(TxnRequest(success: [RequestOp(request: operation)]))
        let caller = RequestHeader(username: user, authRevision: .max)
        return !model.users.isEnabled || (try? model.users.check(command, from: caller, model.keys)) != nil
    }
}

extension ResponseHeader? {
    var revisionNumber: Int64 { self?.revision.rawValue ?? 0 }
}
