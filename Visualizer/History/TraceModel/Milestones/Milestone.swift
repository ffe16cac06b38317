// Milestone.swift: the part that an event plays in an election, a repair, a write or a read.
//
// READ NEXT  DecisionTracker.swift

package import Identifiers
package import Trace

package enum Milestone: Sendable {
    // What happens to a member. `recovery`: it has read its log. `links` and `fault` include the end of a fault.
    case start, recovery, end, links, fault
    // An election. `preCampaign` is for pre-votes, and `role` is any other report of a role.
    case lostQuorum, overdueDisk, timeout, transfer
    case preCampaign, campaign, elected, stepDown, role
    case preVote, vote, ignoredVote, leaderKnown, members
    // A log. A leader decides a `commit`, and the others learn of it.
    case append, truncation, snapshot, compaction, commit, commitKnown
    // A request. `confirmation`: a majority has confirmed the leader for a read.
    case request, confirmation, reply, failedReply, rejection, rejectedProposal
    /// Events were not recorded.
    case gap

    init?(_ event: Event, earlierRole: TraceRole?) {
        switch event {
        case .memberStarted: self = .start
        case .raftStarted: self = .recovery
        case .memberStopped: self = .end
        case .faultInjected(let report) where report.fault.isCrash: self = .end
        case .faultInjected(let report): self = report.isAboutLinks ? .links : .fault
        case .quorumLost: self = .lostQuorum
        case .diskOverdue: self = .overdueDisk
        case .timeoutFired: self = .timeout
        case .transferChanged(let transfer) where transfer.target != .none: self = .transfer
        case .roleChanged(let change): self.init(change, earlierRole: earlierRole)
        case .voteDecided(let vote): self = vote.pre ? .preVote : .vote
        case .voteIgnored: self = .ignoredVote
        case .leaderKnown: self = .leaderKnown
        case .configurationChanged: self = .members
        case .entriesAppended: self = .append
        case .entriesTruncated: self = .truncation
        case .snapshotRestored: self = .snapshot
        case .logCompacted: self = .compaction
        case .commitAdvanced: self = earlierRole == .leader ? .commit : .commitKnown
        case .requestReceived: self = .request
        case .readRoundConfirmed: self = .confirmation
        case .requestCompleted(let reply): self = reply.code == 0 ? .reply : .failedReply
        case .requestRejected: self = .rejection
        case .proposalRejected: self = .rejectedProposal
        case .gap: self = .gap
        default: return nil
        }
    }

    private init(_ change: RoleChanged, earlierRole: TraceRole?) {
        switch change.role {
        case .leader: self = change.isElection ? .elected : .role
        case .candidate: self = .campaign
        case .preCandidate: self = earlierRole == .preCandidate ? .role : .preCampaign
        case .follower: self = earlierRole == .leader ? .stepDown : .role
        }
    }

    package static let roles: [Milestone] = [.preCampaign, .campaign, .elected, .stepDown, .role]
    package static let disturbances: [Milestone] = [.start, .end, .links, .fault]
    package static let failures: [Milestone] = [
        .lostQuorum, .overdueDisk, .truncation, .failedReply, .rejection, .rejectedProposal, .gap,
    ]
}

/// Why a member rejects or ignores a request for its vote.
package enum VoteRejection: Hashable, Sendable {
    case votedFor(MemberID, Term)
    case follows(MemberID, Term)
    /// With the last entry of the candidate.
    case staleLog(Term, LogIndex)
    case leads
    case hearsLeader
    /// A member that cannot campaign, because its disk hangs, restarts its timer.
    case timerRestarted
    /// The trace lacks the voter's log, or no rule of Raft explains it.
    case unexplained

    /// Nil if the event is not a refusal. Without a voter, a rejection that no vote explains is attributed to the log.
    package init?(_ event: Event, by voter: Replica?) {
        switch event {
        case .voteIgnored where voter?.role == .leader: self = .leads
        case .voteIgnored: self = voter?.hasTimedOut == true ? .timerRestarted : .hearsLeader
        case .voteDecided(let reply) where !reply.granted:
            let own: (Term, LogIndex) = voter.map { ($0.term(at: $0.last) ?? .zero, $0.last) } ?? (.zero, .zero)
            let isUpToDate = (reply.lastTerm, reply.lastIndex) >= own
            if isUpToDate || !reply.pre, reply.vote != .none, reply.vote != reply.candidate {
                self = .votedFor(reply.vote, reply.term)
            } else if isUpToDate, let leader = voter?.leader, leader != .none {
                self = .follows(leader, reply.term)
            } else if isUpToDate, voter != nil {
                self = .unexplained
            } else {
                self = .staleLog(reply.lastTerm, reply.lastIndex)
            }
        default: return nil
        }
    }
}
