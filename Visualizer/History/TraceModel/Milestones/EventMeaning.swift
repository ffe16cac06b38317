// EventMeaning.swift: classifies events by the part they play in an election, a log repair or a request.
//
// Most of a trace is messages and bookkeeping. We give an event a meaning if someone following the cluster would care
// about it. Event kinds alone are too coarse for that: the same role-changed event can report a campaign, an election
// win or a leader stepping down. `HistoryCursor` attaches a meaning to each such event, so that all views agree.
//
// `VoteRejection` adds the reason why a candidate didn't get a vote, which we reconstruct from the voter's state.
//
// READ NEXT  DecisionTracker.swift

package import Identifiers
package import Trace

/// What a significant event means.
package enum EventMeaning: Sendable {
    /// A member's process starts.
    case start
    /// The member has recovered its Raft state from disk.
    case recovery
    /// The process stops or crashes.
    case end
    /// Network links are cut or healed.
    case links
    /// Any other injected fault begins or ends.
    case fault

    /// The leader no longer hears from a quorum.
    case lostQuorum
    /// The leader's disk has hung, so it transfers its leadership or steps down.
    case overdueDisk
    /// An election timeout expires.
    case timeout
    /// A leadership transfer begins.
    case transfer
    /// A member starts a pre-vote, a dry run to find out whether it could win an election.
    case preCampaign
    case campaign, elected, stepDown
    /// Any other report of a member's role.
    case role
    /// A member grants or rejects a pre-vote or vote request, or ignores it.
    case preVote, vote, ignoredVote
    /// A follower learns who the leader is, or forgets its leader.
    case leaderKnown
    /// A member applies a membership change.
    case membershipChange

    /// A Raft log grows, loses conflicting entries, is replaced by a snapshot or drops its oldest entries.
    case append, truncation, snapshot, compaction
    /// The leader commits entries.
    case commit
    /// A follower learns that entries are committed.
    case commitKnown

    /// A client request arrives.
    case request
    /// A quorum confirms that the leader is still in charge, so a read can proceed.
    case confirmation
    case reply, failedReply
    /// The server rejects a request, or Raft rejects a proposed entry.
    case rejection, rejectedProposal

    /// Some events weren't recorded.
    case gap

    /// Classifies an event, given its member's role just before it. Returns nil if it isn't significant.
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
        case .configurationChanged: self = .membershipChange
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

    /// The events that report a member's role.
    package static let roles: [EventMeaning] = [.preCampaign, .campaign, .elected, .stepDown, .role]
    /// Starts, stops and injected faults.
    package static let disturbances: [EventMeaning] = [.start, .end, .links, .fault]
    /// The events that show something going wrong.
    package static let failures: [EventMeaning] = [
        .lostQuorum, .overdueDisk, .truncation, .failedReply, .rejection, .rejectedProposal, .gap,
    ]
}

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
