// EventMeaning.swift: classifies events by the part they play in an election, a log repair or a request.
//
// Most of a trace is messages and bookkeeping. We give an event a meaning if someone following the cluster would care
// about it. Event kinds alone are too coarse for that: the same role-changed event can report a campaign, an election
// win or a leader stepping down. `HistoryCursor` attaches a meaning to each such event, so that all views agree.
//
// READ NEXT  DecisionTracker.swift

import Identifiers
import Trace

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
