// WriteEpisode.swift: one write, from the client's request to its effect on the store.
//
// A write becomes an entry in the leader's Raft log. The entry is committed once a majority has it on disk, and then
// applied to the store. `WriteEvents` has found those events, which are indexes into the history, and this file works
// out what they amount to.
//
// A write has two outcomes: what the client was told (`client`) and what happened to the entry (`effect`). They can
// differ. For example, the client may get an error when the leader fails, and the next leader commits the entry anyway.
//
// READ NEXT  EntryOutcomes.swift

package import Identifiers
package import Trace

/// What the traces show about one write.
package struct WriteEpisode {
    /// The write's outcome as of the end of the traces.
    package enum Effect {
        /// The traces don't show it being proposed to Raft.
        case notProposed
        case applied
        /// The entry was committed, but applying it returned an error.
        case refused
        /// Other entries were committed in its place.
        case discarded
        /// The entry has been neither applied nor ruled out.
        case undecided
    }

    /// A commit by a later leader, which commits inherited entries along with one of its own (Raft paper, 5.4.2).
    package struct LateCommit {
        let event: Int
        /// The later leader and its term.
        package let leader: MemberID
        package let term: Term
        /// The voters known to have had the entry on disk by then.
        let holders: [MemberID]
    }

    /// The write's events on the member that the client contacted.
    package let events: WriteEvents
    /// Its events on the leader. This only differs from `events` if the write was forwarded.
    package let leaderEvents: WriteEvents
    package let client: ClientRequest
    package let members: Participants
    /// Whether the leader that appended the entry also committed it. If not, see `lateCommit`.
    package let isCommitted: Bool
    /// The voters that the leader knew to have the entry on disk, as of the commit or else the end of its leadership.
    package let holders: [MemberID]
    package let effect: Effect
    let history: CausalHistory
    /// The event in which the entry was applied, preferably on the contacted member.
    let applied: Int?

    /// The request methods that we treat as writes.
    package static let methods: Set<TraceMethod> = [
        .put, .deleteRange, .txn, .compact, .lease, .auth, .memberChange, .other,
    ]
    /// The gRPC status code for a full database.
    private static let resourceExhausted: UInt64 = 8

    package init(_ events: WriteEvents, in history: CausalHistory) {
        self.history = history
        self.events = events
        leaderEvents = history.leaderEvents(of: events) ?? events
        client = ClientRequest(events.received, response: events.rejected ?? events.replied, in: history)
        isCommitted = history.isCommittedByItsLeader(leaderEvents)

        // The write only gets an index once a leader appends it.
        let hasEntry = leaderEvents.index != .zero
        let leaderProposal = hasEntry ? leaderEvents.proposed : nil
        let lastLeaderEvent = isCommitted ? leaderEvents.committed : leaderProposal
        members = Participants(at: events.received, handling: lastLeaderEvent, in: history)

        // Leave out learners, and faulty followers that acknowledged the entry before fsyncing it.
        let acknowledged = isCommitted ? leaderEvents.holders : history.knownCopies(of: leaderEvents)
        let acknowledgedEarly = leaderEvents.followers.filter(history.repliesBeforeSync).map(\.member)
        holders = acknowledged.filter(members.voters.contains).filter { !acknowledgedEarly.contains($0) }

        applied = history.applyEvent(of: events)
        if let entry = history.payload(EntryApplied.self, at: applied) {
            effect = entry.refusesWrite ? .refused : .applied
        } else if events.proposed == nil {
            effect = .notProposed
        } else if hasEntry, history.applyEvent(rulingOut: leaderEvents.index, leaderEvents.term) != nil {
            effect = .discarded
        } else {
            effect = .undecided
        }
    }

    /// The entry's commit, if the traces show that it was left to a later leader.
    package var lateCommit: LateCommit? {
        let index = leaderEvents.index
        guard let applied, !isCommitted, index != .zero else { return nil }

        // Find the first time that any member's commit index reached the entry.
        let commits = history.displayOrder(of: EventKinds(CommitAdvanced.kind)).filter { displayed in
            guard let advance = history.payload(CommitAdvanced.self, at: displayed.event) else { return false }
            return advance.commit >= index
        }
        guard let commit = commits.first?.event, history.isDisplayed(commit, before: applied) else { return nil }

        // That member must be a later leader. A follower would only have been told about the commit.
        guard let committer = history.roles(after: commit)[history.member(at: commit)] else { return nil }
        guard committer.role == .leader, committer.term > leaderEvents.term else { return nil }

        let logs = history.state(at: history.cut(through: commit)).replicas.values
        let holders = logs.filter { $0.term(at: index) == leaderEvents.term && $0.durable >= index }.map(\.member)
        return LateCommit(
            event: commit, leader: committer.member, term: committer.term,
            holders: members.voters.filter(holders.contains))
    }

    /// The event in which the original leader deleted the entry from its log, perhaps after a restart. Nil if it
    /// hasn't, for example because it's still partitioned.
    package var truncation: Int? {
        guard let appended = leaderEvents.appended else { return nil }

        // The history stores a member's boots one after another, so this range includes its later ones.
        let laterEvents = (appended..<history.count).prefix { history.member(at: $0) == members.leader }
        return laterEvents.first { event in
            guard let truncated = history.payload(EntriesTruncated.self, at: event) else { return false }
            return truncated.first <= leaderEvents.index
        }
    }

    /// Whether the entry was applied and yet replaced by another, which Raft's guarantees should rule out.
    package var isLost: Bool {
        guard effect == .applied, leaderEvents.index != .zero else { return false }
        return history.applyEvent(rulingOut: leaderEvents.index, leaderEvents.term) != nil
    }

    /// Whether `holders` is everything that the leader knew. A killed leader may have heard of more copies, and even
    /// committed the entry, without recording it.
    package var knowsAllHolders: Bool {
        guard let appended = leaderEvents.proposed, history.firstEventAfterGap(following: appended) == nil else {
            return false
        }
        if history.roleChange(after: appended) != nil || !history.mayHaveLostEnd(ofBootOf: appended) { return true }

        // The leader may have done anything after its trace ends, so it has to outlast the client's wait.
        let leaderEnd = history.moment(of: history.finalEvent(inBootOf: appended))
        let wasKilled = history.exitEvent(ofBoot: leaderEvents.boot) != nil
        return !wasKilled && !client.isReplyUnknown && leaderEnd >= client.end.moment
    }

    /// The member that had already won a later term when the leader appended the entry, provided that the leader was
    /// paused or stalled while the write was on its way. Nil in any other case.
    package func successorOfFrozenLeader(in clusterStates: [Interval<ClusterState>]) -> MemberID? {
        guard let appended = leaderEvents.appended ?? leaderEvents.proposed else { return nil }
        let appendMoment = history.moment(of: appended)

        // A stalled member only records a request's arrival once it runs again, so we look a little further back.
        let start = client.start.moment - CausalHistory.onsetTolerance
        let freezes = clusterStates.periods { $0.members[members.leader]?.isFrozen == true }
        guard freezes.contains(where: { $0.start < appendMoment && $0.end > start }) else { return nil }

        let clusterState = clusterStates.clusterState(at: appendMoment)
        guard let successor = clusterState.newestLeader, let state = clusterState.members[successor] else { return nil }
        return state.term > leaderEvents.term ? successor : nil
    }

    /// Whether the client's error is the one from applying the entry, rather than an earlier one such as a timeout.
    package var wasRefusalReported: Bool {
        guard let applied = events.applied, let reply = client.end.event else { return false }
        return client.reply.isFailure && reply > applied
    }

    /// Whether the write didn't fit into the quota, so that the member proposed the NOSPACE alarm in its place.
    package var isReplacedByAlarm: Bool {
        guard events.proposed == nil, let rejected = events.rejected else { return false }
        guard history.payload(RequestRejected.self, at: rejected)?.code == Self.resourceExhausted else { return false }
        let proposals = history.events(of: EventKinds(RequestProposed.kind), in: events.received..<rejected)
        return proposals.contains { history.record(at: $0).causes.contains(EventSequence(rawValue: client.number)) }
    }

    /// The changes that the write made to keys.
    package var changes: [RevisionWritten] { applied.map(history.changes) ?? [] }

    /// A transaction's comparisons and the branch it took. Nil for other writes, or if the traces lack the decision.
    package var decision: TransactionDecision? {
        guard events.request.method == .txn, let applied else { return nil }
        return history.decision(before: applied)
    }

    /// What a diagram of this write asserts, for tests to check against the simulator (Claims.swift).
    package var claims: [Claim] {
        var claims = leaderEvents.followers.map { Claim.message($0.delivery, at: $0.sent) }
        if isCommitted, let event = leaderEvents.committed {
            claims.append(.committed(leaderEvents.index, leaderEvents.term, on: leaderEvents.holders, at: event))
        }
        if effect == .discarded { claims.append(.overwritten(leaderEvents.index, leaderEvents.term)) }
        return claims
    }
}

extension EntryApplied {
    /// Whether the write that's waiting for this entry fails and changes nothing. That includes the NOSPACE alarm,
    /// which older traces record as the proposal of the write that didn't fit.
    package var refusesWrite: Bool { code != 0 || method == .alarm }
}
