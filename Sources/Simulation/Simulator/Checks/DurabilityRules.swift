// DurabilityRules.swift: checks that members only rely on data that has been fsynced.
//
// A member that acknowledges data before its fsync usually gets away with it, because the data is only lost if the
// power fails at just the wrong moment. Rather than wait for that, we compare each member's decisions and messages with
// what has been fsynced so far (SyncedState.swift).
//
//     Rule                                                                   Checked when
//     Simulation-C4: A committed entry is durable on a quorum.               a leader commits
//     Simulation-C5: A leader's votes are durable on a quorum.               a member becomes leader
//     Simulation-C8: A leader only commits up to an entry from its term.     a leader commits
//     Simulation-C9: Votes and acknowledgments are durable when sent.        a message is sent
//
// READ NEXT  RuleViolation.swift

package import Identifiers
package import Raft
package import RaftMessages

/// Checks Raft's decisions against the contents of all members' disks.
package struct DurabilityRules {
    /// A member's state before it handled an event, which lets us detect a won election or a new commit.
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

    /// Looks up what a member has fsynced. Returns nil for an unknown member.
    private let synced: (MemberID) -> SyncedState?

    package init(synced: @escaping (MemberID) -> SyncedState?) { self.synced = synced }

    /// Checks any election that the member has won, and any commit it has made as leader, since `before`.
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

        // An entry from an earlier term can still be overwritten, even if a quorum has it (thesis 3.6.2).
        if term != raft.term {
            throw RuleViolation(
                .leadersCommitTheirOwnTerm,
                "member \(raft.id), which leads term \(raft.term), committed entry \(committed) of term \(term)")
        }

        // A member counts toward the quorum if its fsynced log reaches the entry. That includes a log that ends in a
        // later term, which has the same entry there by log matching and leader completeness.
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

    /// Checks that the sender has fsynced whatever its message implies: a candidate's vote for itself, a vote it
    /// grants, or the entries it acknowledges (Simulation-C9).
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
