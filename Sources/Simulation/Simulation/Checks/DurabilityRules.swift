// DurabilityRules.swift: a member relies only on data that is on the disks.
//
// A member that acknowledges data too early loses it only if it crashes at the wrong moment. These rules compare its
// decisions and messages with what is really synced, so they find the mistake without such a crash.
//
//     C4  a committed entry is durable on a quorum   when a leader commits
//     C5  a leader has durable votes of a quorum     when a member becomes leader
//     C8  a leader commits entries of its own term   when a leader commits (thesis 3.6.2)
//     C9  a vote or an acknowledgement is durable    when the message is sent
//
// READ NEXT  RuleViolation.swift

package import Identifiers
package import Raft
package import RaftMessages

package struct DurabilityRules {
    /// What the rules need to know about a member before its turn.
    package struct PreviousState {
        let role: Raft.Role
        let committed: LogIndex
        let voters: Raft.JointMajority

        package init(_ raft: Raft) {
            role = raft.role
            committed = raft.log.committed
            voters = raft.configuration.voters
        }
    }

    private let synced: (MemberID) -> SyncedState?

    package init(synced: @escaping (MemberID) -> SyncedState?) { self.synced = synced }

    package func check(_ raft: Raft, since before: PreviousState) throws(RuleViolation) {
        guard raft.role == .leader else { return }
        if before.role != .leader { try checkElection(of: raft, by: before.voters) }
        if raft.log.committed > before.committed { try checkCommit(of: raft, previousVoters: before.voters) }
    }

    /// Checks Simulation-C5. A voter that forgot its vote in a crash could help elect a second leader in the same term.
    private func checkElection(of raft: Raft, by voters: Raft.JointMajority) throws(RuleViolation) {
        let durableResult = voters.result { voter in synced(voter)?.votes[raft.term] == raft.id }
        if durableResult != .won {
            throw RuleViolation(
                .leadersHaveDurableVotes,
                "member \(raft.id) leads term \(raft.term) without synced votes of a majority")
        }
    }

    /// Checks that the leader's new commit index is safe (Simulation-C8 and Simulation-C4).
    private func checkCommit(of raft: Raft, previousVoters: Raft.JointMajority) throws(RuleViolation) {
        let committed = raft.log.committed
        guard let term = raft.log.term(at: committed) else { return }

        if term != raft.term {
            throw RuleViolation(
                .leadersCommitTheirOwnTerm,
                "member \(raft.id), which leads term \(raft.term), committed entry \(committed) of term \(term)")
        }

        // A member counts toward the quorum if its fsynced log reaches the entry. If that log ends in a later term, it
        // has the entry too, by log matching and leader completeness.
        func durableIndex(of id: MemberID) -> LogIndex {
            guard let last = synced(id)?.last else { return .zero }
            let hasEntry = last.index >= committed && last.term >= term
            return hasEntry ? committed : .zero
        }

        // A membership change may have just taken effect, so we accept a quorum of either the old or the new voters.
        let durableOnOldQuorum = previousVoters.committed(durableIndex)
        let durableOnNewQuorum = raft.configuration.voters.committed(durableIndex)
        if max(durableOnOldQuorum, durableOnNewQuorum) < committed {
            throw RuleViolation(
                .commitsAreDurable,
                "member \(raft.id) committed entry \(committed) of term \(term), which a majority has not synced")
        }
    }

    package func check(_ message: Message, by sender: MemberID) throws(RuleViolation) {
        let synced = synced(sender) ?? SyncedState()
        let isDurable =
            switch message.type {
            case .vote: synced.votes[message.term] == sender
            case .voteResp where !message.reject: synced.votes[message.term] == message.to
            case .appResp where !message.reject && message.index > .zero:
                // A leader of a later term may have replaced entries that were acknowledged in an earlier one.
                message.term < synced.state.term
                    || (message.term == synced.state.term && message.index <= synced.last.index)
            default: true
            }
        if !isDurable {
            throw RuleViolation(
                .acknowledgementsAreDurable,
                "member \(sender) sent a \(message.type) of term \(message.term), index \(message.index), to "
                    + "\(message.to); its disk has term \(synced.state.term), vote \(synced.state.vote) and the log to "
                    + "\(synced.last)")
        }
    }
}
