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
        let handling = isCommitted ? leaderPath.committed : leaderPath.index == .zero ? nil : leaderPath.proposed
        members = Participants(at: path.received, handling: handling, in: history)
        let counted = isCommitted ? leaderPath.holders : history.knownCopies(of: leaderPath)
        let hasty = leaderPath.followers.filter(history.repliesBeforeSync).map(\.member)
        holders = counted.filter(members.voters.contains).filter { !hasty.contains($0) }
        applied = history.applyEvent(of: path)
        if let entry = history.payload(EntryApplied.self, at: applied) {
            effect = entry.code == 0 ? .applied : .refused
        } else if path.proposed == nil {
            effect = .notProposed
        } else {
            effect =
                leaderPath.index != .zero && history.applyEvent(rulingOut: leaderPath.index, leaderPath.term) != nil
                ? .discarded : .undecided
        }
    }

    /// If a later leader committed the entry along with one of its own (§5.4.2): that commit, and the members known to
    /// have had the entry on disk by then.
    package var lateCommit: (event: Int, term: Term, copies: [MemberID])? {
        guard let applied, !isCommitted, leaderPath.index != .zero else { return nil }
        let commits = history.displayOrder {
            history.payload(CommitAdvanced.self, at: $0).map { $0.commit >= leaderPath.index } == true
        }
        guard let event = commits.first?.event, history.isDisplayed(event, before: applied),
            let leader = history.roles(after: event)[history.member(at: event)], leader.role == .leader,
            leader.term > leaderPath.term
        else { return nil }
        let logs = history.state(at: history.cut(through: event)).replicas.values
        let copies = logs.filter { $0.term(at: leaderPath.index) == leaderPath.term && $0.durable >= leaderPath.index }
            .map(\.member)
        return (event, leader.term, members.voters.filter(copies.contains))
    }

    /// The event in which its leader deleted the entry, perhaps after a restart. One that is still cut off hasn't.
    package var truncation: Int? {
        guard let appended = leaderPath.appended else { return nil }
        let later = (appended..<history.count).prefix { history.member(at: $0) == members.leader }
        return later.first {
            history.payload(EntriesTruncated.self, at: $0).map { $0.first <= leaderPath.index } == true
        }
    }

    /// Whether one member applied the entry, and another entry took its place nevertheless.
    package var isLost: Bool {
        effect == .applied && leaderPath.index != .zero
            && history.applyEvent(rulingOut: leaderPath.index, leaderPath.term) != nil
    }

    package var changes: [RevisionWritten] { applied.map(history.changes) ?? [] }

    /// The comparisons of a transaction, and the branch that it took. One that only reads has no entry.
    package var decision: (comparisons: [ComparisonEvaluated], branch: TxnDecided)? {
        guard path.request.method == .txn, let end = applied ?? path.replied else { return nil }
        let entry = history.appliedEntry(at: end)
        guard let branch = history.payload(TxnDecided.self, at: entry.decision) else { return nil }
        return (entry.comparisons.compactMap { history.payload(ComparisonEvaluated.self, at: $0) }, branch)
    }

    package var claims: [Claim] {
        var claims = leaderPath.followers.map { Claim.message($0.delivery, at: $0.sent) }
        if isCommitted, let event = leaderPath.committed {
            claims.append(.committed(leaderPath.index, leaderPath.term, on: leaderPath.holders, at: event))
        }
        return claims + (effect == .discarded ? [.overwritten(leaderPath.index, leaderPath.term)] : [])
    }
}
