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
        if before.role != .leader, before.voters.result({ synced($0)?.votes[raft.term] == raft.id }) != .won {
            throw RuleViolation(
                .leadersHaveDurableVotes,
                "member \(raft.id) leads term \(raft.term) without synced votes of a majority")
        }
        if raft.log.committed > before.committed { try checkCommit(of: raft, before.voters) }
    }

    private func checkCommit(of raft: Raft, _ voters: Raft.JointMajority) throws(RuleViolation) {
        let committed = raft.log.committed
        guard let term = raft.log.term(at: committed) else { return }
        if term != raft.term {
            throw RuleViolation(
                .leadersCommitTheirOwnTerm,
                "member \(raft.id), which leads term \(raft.term), committed entry \(committed) of term \(term)")
        }
        let durable = { (id: MemberID) -> LogIndex in
            guard let last = synced(id)?.last else { return .zero }
            // A log that ends in a later term also has the entry, by log matching and leader completeness.
            return last.index >= committed && last.term >= term ? committed : .zero
        }
        // A membership change may have taken effect in this turn, so the quorum may be that of either configuration.
        if max(voters.committed(durable), raft.configuration.voters.committed(durable)) < committed {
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
