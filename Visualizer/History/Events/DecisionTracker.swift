// DecisionTracker.swift: finds the yes-or-no decisions that members made, and the Raft rules behind them.
//
// The replay page can stop when a member receives an input and ask the viewer to predict what it will do:
//
//     input                                                  question
//     a vote request arrives                                 Does the member grant its vote?
//     the leader learns that a member has fsynced an entry   Is the entry committed now?
//
// We read the answer from the member's later events instead of reimplementing Raft. If the trace ends before the answer
// is clear, no decision is reported.
//
// READ NEXT  MessageDelivery.swift

package import Identifiers
package import Trace

/// A member's yes-or-no response to one input.
package struct Decision: Sendable {
    package enum DecisionKind: Sendable {
        /// Whether to grant a vote request.
        case vote(request: TraceMessage)
        /// Whether the leader of this term can commit an index, now that `holder` has it on disk.
        case commit(LogIndex, Term, holder: MemberID)
    }

    package let kind: DecisionKind
    /// The event that delivered the input.
    package let input: Int
    /// Whether the vote was granted or the entry committed.
    package fileprivate(set) var isYes = false
}

/// Follows a `HistoryCursor` and reports each decision once its outcome is known.
package struct DecisionTracker: Sendable {
    /// For each leader, the commit decision whose outcome we haven't seen yet.
    private var pendingCommits: [MemberID: Decision] = [:]

    package init() {}

    /// Returns the decision whose outcome this event reveals, if any. Call it for each of the cursor's events in order.
    package mutating func decision(at current: AnnotatedEvent, in cursor: HistoryCursor) -> Decision? {
        let history = cursor.history
        let member = current.record.member
        guard let replica = cursor.replicas[member], !history.isInferred(member) else { return nil }

        switch current.record.event {
        case .voteDecided(let vote) where vote.candidate != member:
            return Self.voteDecision(at: current.event, isGranted: vote.granted, in: history)
        case .voteIgnored:
            return Self.voteDecision(at: current.event, isGranted: false, in: history)
        case .commitAdvanced(let advanced):
            guard case .commit(let index, _, _) = pendingCommits[member]?.kind, advanced.commit >= index else {
                return nil
            }
            pendingCommits[member]?.isYes = true
            return pendingCommits.removeValue(forKey: member)
        case .raftMessageReceived(let received):
            let message = received.message
            let isAcknowledgment = message.type == .appResp && !message.reject && message.term == replica.term
            let durableIndex = isAcknowledgment ? message.index : .zero
            return recordInput(current.event, to: replica, durableIndex: durableIndex, holder: message.from)
        case .writeDurable(let write):
            return recordInput(current.event, to: replica, durableIndex: write.index, holder: member)
        case .memberStarted, .gap:
            // After a restart or missing events, we can no longer tell what the outcome was.
            pendingCommits[member] = nil
            return nil
        default: return nil
        }
    }

    private static func voteDecision(at event: Int, isGranted: Bool, in history: CausalHistory) -> Decision? {
        guard let input = history.cause(of: event)?.event, let request = history.content(input) else { return nil }
        return Decision(kind: .vote(request: request), input: input, isYes: isGranted)
    }

    /// Starts a commit decision if this input tells a leader that `holder` has an uncommitted entry on disk. Returns
    /// the decision that was still pending, if any. Its answer is no, since the leader moved on without a commit.
    private mutating func recordInput(_ event: Int, to replica: Replica, durableIndex: LogIndex, holder: MemberID)
        -> Decision?
    {
        let previous = pendingCommits.removeValue(forKey: replica.member)
        if replica.role == .leader, durableIndex > replica.commit {
            pendingCommits[replica.member] = Decision(
                kind: .commit(durableIndex, replica.term, holder: holder), input: event)
        }
        return previous
    }
}

/// The Raft rule that explains a member's reaction to a message.
package enum AppliedRule: Sendable {
    /// The leader commits an entry once a majority has it.
    case majority(LogIndex)
    /// A follower learns the commit index from the leader, or from another member during an election.
    case leaderCommit(LogIndex)
    /// A member only votes for a candidate whose log is at least as up to date as its own.
    case upToDateLog
    /// A member that sees a later term becomes a follower.
    case laterTerm(Term)
    /// A follower discards its entries from this index on, because they conflict with the leader's.
    case conflict(LogIndex)
}

extension CausalHistory {
    /// The rule by which the message received at `cause` led to `event`. Nil if `cause` isn't a receive event or none
    /// of the rules applies.
    package func rule(behind event: Int, after cause: Int) -> AppliedRule? {
        guard let message = payload(RaftMessageReceived.self, at: cause)?.message else { return nil }
        return switch record(at: event).event {
        case .commitAdvanced(let advanced) where message.type == .appResp: .majority(advanced.commit)
        case .commitAdvanced: .leaderCommit(message.commit)
        case .voteDecided(let vote) where vote.granted: .upToDateLog
        case .roleChanged(let changed) where changed.role == .follower && changed.leader == .none:
            .laterTerm(message.term)
        case .entriesTruncated(let truncated): .conflict(truncated.first)
        default: nil
        }
    }
}
