// SharedState.swift: the state that all of the serving half's components share.
//
// Each component, such as the proposals or the watchers, keeps its own state private. But nearly all of them need the
// state machine, a few facts about the member, and a way to park a request and answer it later. Those live here.
//
// A component's functions take this struct as an argument, along with any other component they need, so you can tell
// from a signature what a function can touch.
//
// READ NEXT  ServingInputs.swift

import Apply
import Auth
import Backend
import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Membership
import Protobuf
import Trace

struct SharedState: ~Copyable {
    let id: MemberID
    let cluster: ClusterID
    let options: Member.Options

    var state: StateMachine
    /// The applied index. After a restart it begins at the Raft snapshot's index, so it can trail the database's
    /// consistent index. The entries in between are replayed, but don't change the database a second time (Member-M1).
    var applied: LogIndex
    /// A copy of Raft's status, which `reactToRaft` refreshes after Raft has run.
    var raft: RaftStatus
    var versions: Versions
    /// Whether this member is a learner. Learners reject writes and linearizable reads.
    var isLearner: Bool
    var pins = PinnedVersions()

    var now: Int64 = 0
    /// How much work the current turn has done, and how much more it may do.
    var turn: TurnWork
    var trace: Tracer
    var waiting = WaitingRequests()
    /// Numbers our proposals, so that an applied entry can be matched to the request that's waiting for it.
    var numbers: RequestNumbers
    private(set) var hasFailed = false

    init(
        id: MemberID, cluster: ClusterID, options: Member.Options, raft: RaftStatus, state: consuming StateMachine,
        versions: Versions, numbers: RequestNumbers, trace: Tracer
    ) {
        self.id = id
        self.cluster = cluster
        self.options = options
        self.raft = raft
        self.versions = versions
        self.numbers = numbers
        self.trace = trace
        applied = raft.lastToApply
        isLearner = state.membership[id]?.isLearner ?? false
        turn = TurnWork(options.work)
        self.state = state
    }

    // MARK: Facts

    var isLeader: Bool { raft.isLeader }
    /// The header fields that go into every response.
    var header: HeaderFields { HeaderFields(cluster: cluster, member: id, term: raft.term) }
    /// The header for most responses, which adds the store's current revision.
    var responseHeader: ResponseHeader { header.response(at: state.store.revision) }
    /// Whether requests need credentials.
    var isAuthEnabled: Bool { state.auth.isEnabled }

    /// Whether startup replay has caught up with the database's consistent index. Until then, the in-memory membership
    /// may be out of date.
    var hasReplayed: Bool { applied >= state.backend.applied.index }

    /// Whether the leader's snapshot has replaced the Raft log, but we're still waiting for its database to be opened
    /// (ReplacedDatabase.swift). Meanwhile we don't apply entries to the old database or write its pages.
    var awaitsDatabase: Bool { applied < raft.compacted }

    /// Whether a linearizable read can skip ReadIndex, because this member is sure to have applied every acknowledged
    /// write. This is an optimization for clusters with a single voter.
    ///
    /// The only voter can't be deposed without knowing it. Once it has committed an entry in its own term, its commit
    /// index covers every write that was ever acknowledged (thesis 6.4), so it only needs to have applied that far.
    var canSkipReadIndex: Bool { raft.isOnlyVoter && isLeader && raft.committed == applied && raft.isTermCommitted }

    /// Whether some members may be running etcd 3.4, which doesn't understand all of 3.5's commands and fields. A
    /// cluster version of 3.0 doesn't count, since it only means that some members haven't reported theirs yet.
    var hasOlderMembers: Bool { state.membership.version?.decided.map { !Release($0).has(.newAuthCommands) } ?? false }

    /// Returns an error if the cluster version isn't known yet, or if this member is a learner and the request isn't
    /// serializable. These are checks 1 and 2 in Requests.swift.
    func versionOrLearnerError(learnerMayServe: Bool = false) -> APIError? {
        if state.membership.version == nil { return .notCapable }
        if isLearner, !learnerMayServe { return .notSupportedForLearner }
        return nil
    }

    // MARK: Calls

    /// Traces a request's arrival. The event identifies the request in the trace, and is recorded as the cause of
    /// further events until `ServingHalf.request` returns.
    @inline(__always)
    func traceArrival(of call: inout Call, _ event: @autoclosure () -> RequestReceivedOf<ByteView>) {
        guard trace.isOn else { return }
        call.arrival = trace.emit(event())
        trace.cause = call.arrival
    }

    /// Traces the arrival of a request that has no key.
    func traceArrival(of call: inout Call, _ method: TraceMethod, _ message: ByteView) {
        let number = call.id.rawValue
        traceArrival(of: &call, RequestReceivedOf(method: method, call: number, sizeBytes: message.count))
    }

    /// Parks a call in the table of waiting requests, noting what it's waiting for.
    mutating func wait(_ call: Call, for work: WaitingRequests.Work) { waiting.add(call, at: now, work) }

    /// Completes a call. The response is everything in `output.bytes` from `start` on.
    func reply(to call: Call, since start: Int, because cause: EventSequence = .none, into output: inout Output) {
        reportCompletion(of: call, byteCount: output.bytes.count - start, because: cause)
        output.reply(call.id, since: start)
    }

    func reply(
        to call: Call, with response: some WireMessage, because cause: EventSequence = .none, into output: inout Output
    ) {
        let start = output.bytes.count
        response.encode(into: &output.bytes)
        reply(to: call, since: start, because: cause, into: &output)
    }

    @inline(__always)
    func reportCompletion(of call: Call, byteCount: Int, because cause: EventSequence) {
        trace.emit(
            RequestCompleted(request: call.arrival, revision: state.store.revision, code: 0, sizeBytes: byteCount),
            because: cause)
    }

    func reject(_ call: Call, _ error: APIError, into output: inout Output) { call.reject(error, trace, into: &output) }

    /// Handles a failed read. An invalid request is simply rejected, but an unreadable database stops the member.
    mutating func readFailed(_ error: StoreError, for call: Call, into output: inout Output) {
        if case .rejected(let rejection) = error { return reject(call, rejection, into: &output) }
        fail("the database cannot be read: \(error)", into: &output)
    }

    /// Stops this member after an unrecoverable error. Only the first one is reported.
    mutating func fail(_ why: String, into output: inout Output) {
        if !hasFailed { output.stop(why) }
        hasFailed = true
    }
}
