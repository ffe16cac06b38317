// DecisionTracker.swift: the input on which a member decided something, and the rule that it followed.
//
//     a request for a vote arrives                         does the member grant it?
//     the leader learns that a disk has a new entry        is the entry committed now?
//
// The outcome is what the member did next, so a trace that ends before then has no decision.
//
// READ NEXT  Episodes.swift

package import Identifiers
package import Trace

package struct Decision: Sendable {
    package enum DecisionKind: Sendable {
        case vote(request: TraceMessage)
        case commit(LogIndex, Term, holder: MemberID)
    }

    package let kind: DecisionKind
    package let input: Int
    package fileprivate(set) var isYes = false
}

package struct DecisionTracker: Sendable {
    /// For each leader, the commit whose outcome is not known yet.
    private var open: [MemberID: Decision] = [:]

    package init() {}

    /// Takes each occurrence of a chronicle in turn, and returns the decision whose outcome it shows.
    package mutating func decision(at occurrence: AnnotatedEvent, in chronicle: HistoryCursor) -> Decision? {
        let history = chronicle.history
        let member = occurrence.record.member
        guard let replica = chronicle.replicas[member], !history.isInferred(member) else { return nil }
        switch occurrence.record.event {
        case .voteDecided(let vote) where vote.candidate != member:
            return Self.vote(at: occurrence.event, isGranted: vote.granted, history)
        case .voteIgnored: return Self.vote(at: occurrence.event, isGranted: false, history)
        case .commitAdvanced(let advanced):
            guard case .commit(let index, _, _) = open[member]?.kind, advanced.commit >= index else { return nil }
            open[member]?.isYes = true
            return open.removeValue(forKey: member)
        case .raftMessageReceived(let received):
            let message = received.message
            let isAcknowledgement = message.type == .appResp && !message.reject && message.term == replica.term
            return input(occurrence.event, of: replica, isAcknowledgement ? message.index : .zero, on: message.from)
        case .writeDurable(let write): return input(occurrence.event, of: replica, write.index, on: member)
        case .memberStarted, .gap: open[member] = nil
        default: break
        }
        return nil
    }

    private static func vote(at event: Int, isGranted: Bool, _ history: CausalHistory) -> Decision? {
        guard let input = history.cause(of: event)?.event, let request = history.content(input) else { return nil }
        return Decision(kind: .vote(request: request), input: input, isYes: isGranted)
    }

    /// The next input of a leader shows that the previous one committed nothing.
    private mutating func input(_ event: Int, of replica: Replica, _ index: LogIndex, on holder: MemberID) -> Decision?
    {
        let previous = open.removeValue(forKey: replica.member)
        if replica.role == .leader, index > replica.commit {
            open[replica.member] = Decision(kind: .commit(index, replica.term, holder: holder), input: event)
        }
        return previous
    }
}

/// The rule of Raft by which a message has its effect.
package enum AppliedRule: Sendable {
    case majority(LogIndex), leaderCommit(LogIndex), upToDateLog, laterTerm(Term), conflict(LogIndex)
}

extension CausalHistory {
    /// Nil unless `cause` is the receipt of a message, and `event` a decision about it.
    package func rule(behind event: Int, after cause: Int) -> AppliedRule? {
        guard let message = payload(RaftMessageReceived.self, at: cause)?.message else { return nil }
        return switch record(at: event).event {
        case .commitAdvanced(let advanced) where message.type == .appResp: .majority(advanced.commit)
        case .commitAdvanced: .leaderCommit(message.commit)
        case .voteDecided(let vote) where vote.granted: .upToDateLog
        case .roleChanged(let changed) where changed.role == .follower && changed.leader == .none:
            .laterTerm(message.term)
        case .entriesTruncated(let cut): .conflict(cut.first)
        default: nil
        }
    }
}
