// LeaderCalls.swift: leadership transfer and learner promotion, which only the leader can carry out.
//
// Any member can propose an ordinary write, and Raft forwards it to the leader. These two operations need the leader's
// own state, so their requests wait here and are rechecked whenever the leader changes.
//
// Only the leader accepts MoveLeader. It asks Raft to transfer leadership (Raft/LeadershipTransfer.swift) and responds
// once it sees that the target has taken over. A leader that's shutting down also transfers leadership first.
//
// MemberPromote turns a learner into a voter once it has caught up, and only the leader knows whether it has. Any other
// member forwards the request over HTTP, in etcd's format, and retries until it gets a definite answer or times out:
//
//     client --MemberPromote--> follower --POST /members/promote/<ID>--> leader --ConfChange--> log
//            <-- members ------          <-- 200, members as JSON ------
//
//     status and text                                                     error for the client
//     404                                                                 member not found
//     412 etcdserver: can only promote a learner member which is in ...   learner not ready
//     412 membership: can only promote a learner member                   not a learner
//     anything else, or no response                                       none: retry
//
// READ NEXT  Publishing.swift
// SHOWN BY   LeaderCallTests

import Apply
import Bytes
package import EtcdAPI
import Identifiers
import MVCC
import Membership
import Protobuf
import Raft
import RaftMessages

/// What a request waiting in `LeaderCalls` wants done.
enum LeaderCall {
    /// Transfer leadership and respond once the target is the leader. `hasBegun` is set when Raft has been asked.
    case move(to: MemberID, hasBegun: Bool)
    /// Promote this learner. `isForwarded` is true while an HTTP request to the leader is in flight.
    case promote(MemberID, isForwarded: Bool)
}

/// Tracks pending leadership transfers and promotions, including the transfer before a shutdown.
struct LeaderCalls {
    private var waiting: [RequestID] = []
    /// When to recheck the waiting requests, or `.max` if no check is scheduled.
    private var nextAttempt = Int64.max
    /// Whether the shell has requested a shutdown that we haven't started yet.
    private var isStopRequested = false
    /// When this member started transferring leadership in order to shut down.
    private var stoppingSince: Int64?

    /// How long to wait before trying to forward a promotion again.
    private static let retryMilliseconds: Int64 = 100

    var nextWake: Int64? { waiting.isEmpty || nextAttempt == .max ? nil : nextAttempt }

    // MARK: Requests

    /// Starts a membership change or a MoveLeader request. Additions, removals and updates are checked and queued for
    /// proposal right away, on any member. Promotions and transfers are left for `serve`.
    mutating func begin(
        _ method: Member.Method, _ message: ByteView, _ call: Call, _ proposals: inout ProposalBatches,
        _ shared: inout SharedState, into output: inout Output
    ) throws(WireError) {
        if let error = shared.versionOrLearnerError() { return shared.reject(call, error, into: &output) }
        let changes = MemberChanges(shared)
        let change: Result<ConfChange, APIError>
        switch method {
        case .memberAdd: change = changes.addition(try MemberAddRequest(decoding: message), &shared.numbers)
        case .memberRemove: change = changes.removal(of: try MemberRemoveRequest(decoding: message).id)
        case .memberUpdate: change = changes.update(try MemberUpdateRequest(decoding: message))
        case .memberPromote:
            return wait(call, to: .promote(try MemberPromoteRequest(decoding: message).id, isForwarded: false), &shared)
        default:
            let target = try MoveLeaderRequest(decoding: message).targetID
            guard shared.isLeader, shared.state.membership.voters.contains(target) else {
                return shared.reject(call, shared.isLeader ? .badLeaderTransferee : .notLeader, into: &output)
            }
            return wait(call, to: .move(to: target, hasBegun: false), &shared)
        }
        Self.queue(change, of: call, &proposals, &shared, into: &output)
    }

    /// Queues a valid change for proposal, or sends the client its error. The change's ID lets us find the waiting
    /// request again when the entry is applied.
    private static func queue(
        _ change: Result<ConfChange, APIError>, of call: Call, _ proposals: inout ProposalBatches,
        _ shared: inout SharedState,
        into output: inout Output
    ) {
        switch change {
        case .failure(let error): shared.reject(call, error, into: &output)
        case .success(var change):
            change.id = shared.numbers.next()
            proposals.queueEntry(change.encoded(), change.id, of: call, as: .confChange, &shared, into: &output)
        }
    }

    // MARK: Shutting down

    mutating func beginStopping() { isStopRequested = true }

    /// Advances a shutdown requested with `beginStopping`. Returns true, once, when the database may be closed: either
    /// there's no leadership to hand over, or the transfer has succeeded or failed.
    mutating func mayClose(_ shared: borrowing SharedState, _ consensus: inout ConsensusHalf, into output: inout Output)
        -> Bool
    {
        // If the leader simply exited, the cluster couldn't commit writes until a follower's election timeout expired.
        // So it hands over leadership first (Raft thesis, section 3.10). A follower can stop immediately.
        if isStopRequested {
            isStopRequested = false
            guard shared.isLeader, let target = transferee(shared, consensus) else { return true }
            stoppingSince = shared.now
            consensus.transferLeadership(to: target, into: &output)
        }
        guard let since = stoppingSince else { return false }

        // Keep running during the transfer and the election it triggers, since the target may need this member's
        // entries and its vote. Give up after the request timeout, or as soon as no other voter is connected, which
        // happens when the whole cluster is shutting down.
        let isMoving = shared.raft.leader == .none || consensus.isTransferringLeadership
        if isMoving, transferee(shared, consensus) != nil, shared.now < since + shared.options.requestMilliseconds {
            return false
        }
        stoppingSince = nil
        return true
    }

    /// Chooses the voter to hand leadership to, or returns nil if no other voter is connected.
    private func transferee(_ shared: borrowing SharedState, _ consensus: ConsensusHalf) -> MemberID? {
        let raft = shared.raft
        let connected = shared.state.membership.voters.filter { $0 != shared.id && raft.connectedSince[$0] != nil }

        // Prefer voters that have every committed entry. A member with a stalled disk stays connected, but it can't
        // catch up and so can't take over. Among the candidates, pick the one that has been connected the longest.
        let upToDate = connected.filter { consensus.match(of: $0) >= raft.committed }
        let candidates = upToDate.isEmpty ? connected : upToDate
        return candidates.min { raft.connectedSince[$0, default: 0] < raft.connectedSince[$1, default: 0] }
    }

    // MARK: Waiting

    private mutating func wait(_ call: Call, to task: LeaderCall, _ shared: inout SharedState) {
        shared.wait(call, for: .leader(task))
        waiting.append(call.id)
        nextAttempt = shared.now
    }

    /// Makes the next `serve` recheck the waiting requests. Call it when the leader changes.
    mutating func retry(at now: Int64) { nextAttempt = now }

    /// Takes each waiting request as far as it can go, if a check is due.
    mutating func serve(
        _ proposals: inout ProposalBatches, _ shared: inout SharedState, _ consensus: inout ConsensusHalf,
        into output: inout Output
    ) {
        guard !waiting.isEmpty, shared.now >= nextAttempt else { return }

        // Empty the list and put back the requests that still have to wait: below, `break` keeps a request and
        // `continue` drops it. One that has timed out is no longer in `shared.waiting`, so it's dropped too.
        nextAttempt = .max
        for id in exchange(&waiting, with: []) {
            guard let request = shared.waiting[id], case .leader(let task) = request.work else { continue }
            switch task {
            case .move(let target, let hasBegun):
                // The leader starts the transfer once. Raft doesn't report the outcome, so we watch for the target to
                // become leader. If it never does, the request times out.
                if !hasBegun, shared.isLeader {
                    shared.waiting.update(id, .leader(.move(to: target, hasBegun: true)))
                    consensus.transferLeadership(to: target, into: &output)
                }
                guard shared.raft.leader == target else { break }
                shared.waiting.take(id)

                // As in etcd, the response is an empty message.
                shared.reply(to: request.call, since: output.bytes.count, into: &output)
                continue
            case .promote(let learner, _) where shared.isLeader:
                // The leader checks the learner's progress itself. From here on it's an ordinary membership change.
                shared.waiting.take(id)
                let change = MemberChanges(shared).promotion(of: learner, match: consensus.match(of: learner))
                Self.queue(change, of: request.call, &proposals, &shared, into: &output)
                continue
            case .promote(_, isForwarded: true): break
            case .promote where shared.raft.leader == .none: nextAttempt = shared.now + Self.retryMilliseconds
            case .promote(let learner, _):
                // A follower that knows the leader has the shell forward the request, one attempt at a time. The result
                // comes back through `promotionForwarded`.
                shared.waiting.update(id, .leader(.promote(learner, isForwarded: true)))
                output.effects.append(.forwardPromotion(id, of: learner))
            }
            waiting.append(id)
        }
    }

    /// Handles the result of a forwarded promotion. A success or a definite refusal goes back to the client. Anything
    /// else schedules another attempt, since the leader may have changed or been briefly unreachable.
    mutating func promotionForwarded(
        _ id: RequestID, status: Int, body: ByteView, _ shared: inout SharedState, into output: inout Output
    ) {
        guard let request = shared.waiting[id], case .leader(.promote(let learner, _)) = request.work else { return }
        if status == 200, let members = try? ClusterPeer.list(json: body) {
            shared.waiting.take(id)
            let response = MemberPromoteResponse(
                header: shared.header.response(at: .zero), members: members.map(\.message))
            shared.reply(to: request.call, with: response, into: &output)
        } else if let error = APIError(promotionStatus: status, body.lossyText) {
            shared.waiting.take(id)
            shared.reject(request.call, error, into: &output)
        } else {
            shared.waiting.update(id, .leader(.promote(learner, isForwarded: false)))
            nextAttempt = shared.now + Self.retryMilliseconds
        }
    }
}

extension APIError {
    /// The HTTP response the leader sends when a forwarded promotion fails with this error.
    package var promotionResponse: (status: Int, text: String) {
        switch self {
        case .memberNotFound: (404, "membership: ID not found")
        case .memberNotLearner: (412, "membership: can only promote a learner member")
        case .learnerNotReady: (412, "\(text)")
        case .timeout: (408, "\(text)")
        default: (500, "\(text)")
        }
    }

    /// Converts the leader's HTTP response back into an error for the client. Returns nil if we should retry instead.
    fileprivate init?(promotionStatus status: Int, _ text: String) {
        let errors: [APIError] = [.memberNotFound, .learnerNotReady, .memberNotLearner]
        guard
            let error = errors.first(where: {
                $0.promotionResponse.status == status && (status == 404 || text.contains($0.promotionResponse.text))
            })
        else { return nil }
        self = error
    }
}
