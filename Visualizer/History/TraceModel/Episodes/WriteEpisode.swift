// WriteEpisode.swift: one write, from its client to its effect.
//
// A write has two outcomes, which can differ. The client may get an error for an entry that a later leader commits.
//
// READ NEXT  ReadEpisode.swift

package import Identifiers
package import Trace

package struct WriteEpisode {
    /// What has become of the write at the end of the traces.
    package enum Effect {
        /// The traces show no proposal.
        case notProposed
        case applied
        /// The entry was committed, but the state machine answered with an error.
        case refused
        /// Other entries were committed in its place.
        case discarded
        case undecided
    }

    /// A commit by a later leader, which commits inherited entries along with one of its own (Raft paper, 5.4.2).
    package struct LateCommit {
        let event: Int
        /// The later leader's term.
        let term: Term
        /// The voters known to have had the entry on disk by then.
        let holders: [MemberID]
    }

    /// The write at the member that received it, and at the leader. They differ if it was forwarded.
    package let path: WritePath
    package let leaderPath: WritePath
    package let client: ClientRequest
    package let members: Participants
    /// Whether this leader committed the entry. A later one may have done so, too.
    package let isCommitted: Bool
    /// The voters whose copies on disk the leader counted: until the commit, or else in its term.
    package let holders: [MemberID]
    package let effect: Effect
    let history: CausalHistory
    let applied: Int?

    package static let methods: Set<TraceMethod> = [
        .put, .deleteRange, .txn, .compact, .lease, .auth, .memberChange, .other,
    ]

    package init(_ path: WritePath, in history: CausalHistory) {
        self.history = history
        self.path = path
        leaderPath = history.leaderPath(of: path) ?? path
        client = ClientRequest(path.received, response: path.rejected ?? path.replied, in: history)
        isCommitted = history.isCommittedByItsLeader(leaderPath)

        // The write only gets an index once a leader appends it.
        let hasEntry = leaderPath.index != .zero
        let leaderProposal = hasEntry ? leaderPath.proposed : nil
        let lastLeaderEvent = isCommitted ? leaderPath.committed : leaderProposal
        members = Participants(at: path.received, handling: lastLeaderEvent, in: history)

        // Leave out learners, and faulty followers that acknowledged the entry before fsyncing it.
        let acknowledged = isCommitted ? leaderPath.holders : history.knownCopies(of: leaderPath)
        let acknowledgedEarly = leaderPath.followers.filter(history.repliesBeforeSync).map(\.member)
        holders = acknowledged.filter(members.voters.contains).filter { !acknowledgedEarly.contains($0) }

        applied = history.applyEvent(of: path)
        if let entry = history.payload(EntryApplied.self, at: applied) {
            effect = entry.code == 0 ? .applied : .refused
        } else if path.proposed == nil {
            effect = .notProposed
        } else if hasEntry, history.applyEvent(rulingOut: leaderPath.index, leaderPath.term) != nil {
            effect = .discarded
        } else {
            effect = .undecided
        }
    }

    /// The entry's commit, if the traces show that it was left to a later leader.
    package var lateCommit: LateCommit? {
        let index = leaderPath.index
        guard let applied, !isCommitted, index != .zero else { return nil }

        // Find the first time that any member's commit index reached the entry.
        let commits = history.displayOrder { event in
            guard let advance = history.payload(CommitAdvanced.self, at: event) else { return false }
            return advance.commit >= index
        }
        guard let commit = commits.first?.event, history.isDisplayed(commit, before: applied) else { return nil }

        // That member must be a later leader. A follower would only have been told about the commit.
        guard let committer = history.roles(after: commit)[history.member(at: commit)] else { return nil }
        guard committer.role == .leader, committer.term > leaderPath.term else { return nil }

        let logs = history.state(at: history.cut(through: commit)).replicas.values
        let holders = logs.filter { $0.term(at: index) == leaderPath.term && $0.durable >= index }.map(\.member)
        return LateCommit(event: commit, term: committer.term, holders: members.voters.filter(holders.contains))
    }

    /// The event in which its leader deleted the entry, perhaps after a restart. One that is still cut off hasn't.
    package var truncation: Int? {
        guard let appended = leaderPath.appended else { return nil }

        // The history stores a member's boots one after another, so this range includes its later ones.
        let leaderEvents = (appended..<history.count).prefix { history.member(at: $0) == members.leader }
        return leaderEvents.first { event in
            guard let truncated = history.payload(EntriesTruncated.self, at: event) else { return false }
            return truncated.first <= leaderPath.index
        }
    }

    /// Whether one member applied the entry, and another entry took its place nevertheless.
    package var isLost: Bool {
        guard effect == .applied, leaderPath.index != .zero else { return false }
        return history.applyEvent(rulingOut: leaderPath.index, leaderPath.term) != nil
    }

    package var changes: [RevisionWritten] { applied.map(history.changes) ?? [] }

    /// The comparisons of a transaction, and the branch that it took. One that only reads has no entry.
    package var decision: (comparisons: [ComparisonEvaluated], branch: TxnDecided)? {
        guard path.request.method == .txn, let end = applied ?? path.replied else { return nil }
        let entry = history.appliedEntry(at: end)
        guard let branch = history.payload(TxnDecided.self, at: entry.decision) else { return nil }
        let comparisons = entry.comparisons.compactMap { history.payload(ComparisonEvaluated.self, at: $0) }
        return (comparisons, branch)
    }

    package var claims: [Claim] {
        var claims = leaderPath.followers.map { Claim.message($0.delivery, at: $0.sent) }
        if isCommitted, let event = leaderPath.committed {
            claims.append(.committed(leaderPath.index, leaderPath.term, on: leaderPath.holders, at: event))
        }
        if effect == .discarded { claims.append(.overwritten(leaderPath.index, leaderPath.term)) }
        return claims
    }
}
