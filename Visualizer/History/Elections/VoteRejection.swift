// VoteRejection.swift: works out why a candidate didn't get a vote.
//
// A `vote-decided` event only says yes or no. We reconstruct the reason from the voter's state at that point, by
// repeating the checks that Raft made (Raft/Safety.swift).
//
// READ NEXT  RequestEvents.swift

package import Identifiers
package import Trace

/// Why a member rejected or ignored a vote request.
package enum VoteRejection: Hashable, Sendable {
    /// The voter has already voted for another candidate in this term.
    case votedFor(MemberID, Term)
    /// The voter already has a leader in this term.
    case follows(MemberID, Term)
    /// The candidate's log, which ends with this term and index, is behind the voter's.
    case staleLog(Term, LogIndex)
    /// The voter is the leader itself.
    case leads
    /// The voter has heard from its leader recently.
    case hearsLeader
    /// The voter timed out too, but a hung disk kept it from campaigning. Its election timer restarted anyway, so it
    /// ignores candidates as if it had just heard from the leader.
    case timerRestarted
    /// The trace doesn't show which rule applied, or no Raft rule explains the rejection.
    case unexplained

    /// Returns nil unless the event rejects or ignores a vote request. `voter` is the member's state and `request` is
    /// the message, if we know them.
    package init?(_ event: Event, by voter: Replica?, of request: TraceMessage? = nil) {
        switch event {
        case .voteIgnored where voter?.role == .leader: self = .leads
        case .voteIgnored: self = voter?.hasTimedOut == true ? .timerRestarted : .hearsLeader
        case .voteDecided(let reply) where !reply.granted: self = Self.reason(for: reply, by: voter, of: request)
        default: return nil
        }
    }

    /// A voter first checks that its vote is still available, and then compares logs. We name the first check that
    /// failed, since that's where its code stopped (`grantsVote`).
    private static func reason(for reply: VoteDecided, by voter: Replica?, of request: TraceMessage?) -> VoteRejection {
        // The vote is always available to the candidate that already has it, and in a pre-vote for a later term.
        let staleLog = VoteRejection.staleLog(reply.lastTerm, reply.lastIndex)
        let isAboutLaterTerm = reply.pre && (request?.term ?? .zero) > reply.term
        if reply.vote == reply.candidate || isAboutLaterTerm { return staleLog }

        // Repeat the voter's log comparison: the later last term wins, and then the longer log (paper, 5.4.1).
        let voterLastIndex = voter?.last ?? .zero
        let voterLastTerm = voter?.term(at: voterLastIndex) ?? .zero
        let isCandidateUpToDate = (reply.lastTerm, reply.lastIndex) >= (voterLastTerm, voterLastIndex)

        // Without its request, we don't know which term a pre-vote was about, so either check may have failed.
        if reply.pre, request == nil, !isCandidateUpToDate || voter == nil { return .unexplained }

        if reply.vote != .none { return .votedFor(reply.vote, reply.term) }
        if let voter, voter.leader != .none { return .follows(voter.leader, reply.term) }
        return isCandidateUpToDate ? .unexplained : staleLog
    }
}
