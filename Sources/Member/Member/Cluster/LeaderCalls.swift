// LeaderCalls.swift: requests that depend on the leader.
//
// MOVING THE LEADERSHIP. Only the leader accepts MoveLeader. It passes the request to Raft (Raft/Transfer.swift), and
// responds when it knows that the other member leads. A leader that is shut down does the same first, so that the
// cluster need not wait for an election timeout. It chooses the voter with the longest connection, but prefers those
// that have every committed entry: a member whose disk hangs could not take over.
//
// PROMOTING A LEARNER. Only the leader knows how much of its log a learner has, so another member forwards the request
// over HTTP, in etcd's format, and tries again until the leader has replied or the request times out:
//
//     client --MemberPromote--> follower --POST /members/promote/<ID>--> leader --ConfChange--> log
//            <-- members ------          <-- 200, members as JSON ------
//
//     status and text                                                     error for the client
//     404                                                                 member not found
//     412 etcdserver: can only promote a learner member which is in ...   learner not ready
//     412 membership: can only promote a learner member                   not a learner
//     any other, or none                                                  try again
//
// READ NEXT  Publishing.swift
// SHOWN BY   LeaderCallTests

import Bytes
package import EtcdAPI
import Identifiers
import MVCC
import Membership
import Protobuf
import Raft
import StateMachine
import Trace

/// A request that waits for a leader.
enum LeaderCall {
    /// Transfer the leadership, and respond when the target leads.
    case move(to: MemberID, hasBegun: Bool)
    /// Promote this learner, here or at the leader.
    case promote(MemberID, isForwarded: Bool)
}

struct LeaderCalls {
    fileprivate var waiting: [RequestID] = []
    /// When to examine them.
    fileprivate var nextAttempt = Int64.max
    /// Whether the shell has asked for a shutdown that has not begun yet.
    fileprivate var mustStop = false
    /// When this member began to transfer the leadership in order to shut down.
    fileprivate var stoppingSince: Int64?

    /// The time between two attempts to forward a request.
    fileprivate static let retryMilliseconds: Int64 = 100

    var nextWake: Int64? { waiting.isEmpty || nextAttempt == .max ? nil : nextAttempt }
}

extension ServingHalf {
    // MARK: Leadership

    mutating func moveLeader(_ message: ByteView, _ id: RequestID, into output: inout Output) throws(WireError) {
        let target = try MoveLeaderRequest(decoding: message).targetID
        let arrival = recordArrival(RequestReceivedOf(method: .moveLeader, call: id.rawValue, sizeBytes: message.count))
        if let error = rejection() ?? (isLeader ? nil : .notLeader) {
            reject(id, error, arrival: arrival, into: &output)
        } else if !state.membership.voters.contains(target) {
            reject(id, .badLeaderTransferee, arrival: arrival, into: &output)
        } else {
            waitForLeader(.move(to: target, hasBegun: false), id, arrival)
        }
    }

    mutating func beginStopping() { leaderCalls.mustStop = true }

    /// Closes the database when another member leads, or when the transfer has failed. If the whole cluster stops,
    /// there is no voter left that could lead.
    mutating func continueStopping(_ consensus: inout ConsensusHalf, into output: inout Output) {
        if exchange(&leaderCalls.mustStop, with: false) {
            guard isLeader, let target = transferee(consensus) else { return closeDatabase() }
            leaderCalls.stoppingSince = now
            consensus.step(.transferLeadership(to: target), into: &output)
        }
        guard let since = leaderCalls.stoppingSince else { return }
        let isMoving = transferee(consensus) != nil && (raft.leader == .none || consensus.isTransferringLeadership)
        if isMoving, now < since + options.requestMilliseconds { return }
        leaderCalls.stoppingSince = nil
        closeDatabase()
    }

    /// The voter that should lead after this member. Nil if none is connected.
    private func transferee(_ consensus: ConsensusHalf) -> MemberID? {
        let connected = state.membership.voters.filter { $0 != id }.compactMap { voter in
            raft.connectedSince[voter].map { (lags: consensus.match(of: voter) < raft.committed, since: $0, id: voter) }
        }
        return connected.min { $0.lags == $1.lags ? $0.since < $1.since : $1.lags }?.id
    }

    // MARK: Waiting

    /// Lets a request wait until another member leads, or the leader has promoted a learner.
    mutating func waitForLeader(_ call: LeaderCall, _ id: RequestID, _ arrival: EventSequence) {
        waiting.add(id, arrival, at: now, .leader(call))
        leaderCalls.waiting.append(id)
        leaderCalls.nextAttempt = now
    }

    /// Examines the waiting requests in this turn, because the leader has changed.
    mutating func retryLeaderCalls() { leaderCalls.nextAttempt = now }

    /// Continues the requests that wait for a leader, if that is possible now.
    mutating func serveLeaderCalls(_ consensus: inout ConsensusHalf, into output: inout Output) {
        guard !leaderCalls.waiting.isEmpty, now >= leaderCalls.nextAttempt else { return }
        leaderCalls.nextAttempt = .max
        var requests: [RequestID] = []
        swap(&requests, &leaderCalls.waiting)
        for id in requests {
            guard let request = waiting[id], case .leader(let call) = request.work else { continue }
            if !serve(call, request, &consensus, into: &output) { leaderCalls.waiting.append(id) }
        }
    }

    /// Returns false if the request must continue to wait here.
    private mutating func serve(
        _ call: LeaderCall, _ request: WaitingRequests.Request, _ consensus: inout ConsensusHalf,
        into output: inout Output
    ) -> Bool {
        let (id, arrival) = (request.id, request.arrival)
        switch call {
        case .move(let target, let hasBegun):
            if !hasBegun, isLeader {
                waiting.update(id, .leader(.move(to: target, hasBegun: true)))
                consensus.step(.transferLeadership(to: target), into: &output)
            }
            guard raft.leader == target else { return false }
            waiting.take(id)
            // The response is an empty message, in etcd too.
            reply(id, since: output.bytes.count, arrival: arrival, into: &output)
        case .promote(let learner, _) where isLeader:
            waiting.take(id)
            switch promotion(of: learner, whichHas: consensus.match(of: learner)) {
            case .failure(let error): reject(id, error, arrival: arrival, into: &output)
            case .success(let change): queueChange(change, id, arrival, into: &output)
            }
        case .promote(_, isForwarded: true): return false
        case .promote(let learner, _):
            guard raft.leader != .none else {
                leaderCalls.nextAttempt = now + LeaderCalls.retryMilliseconds
                return false
            }
            waiting.update(id, .leader(.promote(learner, isForwarded: true)))
            output.effects.append(.forwardPromotion(id, of: learner))
            return false
        }
        return true
    }

    // MARK: Forwarded promotions

    mutating func promotionForwarded(
        _ id: RequestID, status: Int, body: ByteView, into output: inout Output
    ) {
        guard let request = waiting[id], case .leader(.promote(let learner, _)) = request.work else {
            return
        }
        if status == 200, let members = try? ClusterPeer.list(json: body) {
            waiting.take(id)
            let start = output.bytes.count
            MemberPromoteResponse(header: header.response(at: .zero), members: members.map(\.message))
                .encode(into: &output.bytes)
            reply(id, since: start, arrival: request.arrival, into: &output)
        } else if let error = APIError(promotionStatus: status, body.lossyText) {
            waiting.take(id)
            reject(id, error, arrival: request.arrival, into: &output)
        } else {
            waiting.update(id, .leader(.promote(learner, isForwarded: false)))
            leaderCalls.nextAttempt = now + LeaderCalls.retryMilliseconds
        }
    }
}

extension APIError {
    /// The HTTP response to a forwarded promotion that failed with this error.
    package var promotionResponse: (status: Int, text: String) {
        switch self {
        case .memberNotFound: (404, "membership: ID not found")
        case .memberNotLearner: (412, "membership: can only promote a learner member")
        case .learnerNotReady: (412, "\(text)")
        case .timeout: (408, "\(text)")
        default: (500, "\(text)")
        }
    }

    /// The error that the client gets. Nil if the request should be forwarded again.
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
