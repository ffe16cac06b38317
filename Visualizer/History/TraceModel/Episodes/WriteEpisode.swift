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

    /// A write waits twice: until a leader appends it, and then until a majority has it. The second wait can outlast that
    /// leader's term (`lateCommit`).
    package enum Wait { case forAppend, forCommit, forLateCommit }

    /// The write at the member that received it, and at the leader. They differ if it was forwarded.
    package let path: WritePath
    package let led: WritePath
    package let client: ClientRequest
    package let members: Participants
    /// Whether this leader committed the entry. A later one may have done so, too.
    package let isCommitted: Bool
    /// The voters whose copies on disk the leader counted: until the commit, or else at all.
    package let holders: [MemberID]
    package let effect: Effect
    private let history: CausalHistory
    private let applied: Int?

    package static let methods: Set<TraceMethod> = [
        .put, .deleteRange, .txn, .compact, .lease, .auth, .memberChange, .other,
    ]

    package init(_ path: WritePath, in history: CausalHistory) {
        self.history = history
        self.path = path
        led = history.leaderPath(of: path) ?? path
        client = ClientRequest(path.received, end: path.rejected ?? path.replied, in: history)
        let leader = led.index == .zero ? nil : history.lanes[led.lane].member
        members = Participants(at: path.received, leader: leader, in: history)
        isCommitted = history.isCommittedByItsLeader(led)
        let counted = isCommitted ? led.holders : led.knownCopies(leader: members.leader)
        let hasty = led.followers.filter(history.repliesBeforeSync).map(\.member)
        holders = counted.filter(members.voters.contains).filter { !hasty.contains($0) }
        applied = history.application(of: path)
        if let entry = history.payload(EntryApplied.self, at: applied) {
            effect = entry.code == 0 ? .applied : .refused
        } else if path.proposed == nil {
            effect = .notProposed
        } else {
            effect = led.index != .zero && history.isDiscarded(led.index, led.term) ? .discarded : .undecided
        }
    }

    /// If the entry took effect although this leader never counted a quorum for it: the first event that shows it committed, and
    /// the voters known to have had it on disk by then. A later leader commits it along with an entry of its own term (§5.4.2).
    package var lateCommit: (event: Int, copies: [MemberID])? {
        guard let applied, !isCommitted, led.index != .zero else { return nil }
        let commits = history.shown {
            history.payload(CommitAdvanced.self, at: $0).map { $0.commit >= led.index } == true
        }
        let event = commits.first.flatMap { history.isShown($0.event, before: applied) ? $0.event : nil } ?? applied
        let logs = history.state(at: history.cut(through: event)).replicas.values
        let copies = logs.filter { $0.term(at: led.index) == led.term && $0.durable >= led.index }.map(\.member)
        return (event, members.voters.filter(copies.contains))
    }

    /// The members that had the entry on disk at an event, or a moment after it.
    package func copies(at event: Int) -> [MemberID] {
        (holders + lateHolders).filter { member in
            let synced = member == members.leader ? led.synced : led.followers.first { $0.member == member }?.synced
            return synced.map { !history.isNoticeablyLater($0, than: event) } ?? isCommitted
        }
    }

    /// The wait during which the client got its error. Nil if it got none, or if that wait never ended.
    package var failedWait: Wait? {
        if led.index == .zero { return nil }
        if hasFailed(before: led.appended) { return .forAppend }
        guard isCommitted else { return hasFailed(before: applied) ? .forLateCommit : nil }
        return hasFailed(before: led.committed) ? .forCommit : nil
    }

    private func hasFailed(before event: Int?) -> Bool {
        guard let failure = client.failure, let event else { return false }
        return failure < history.moment(of: event)
    }

    /// The holders that had the entry long before a commit that waited for the end of a fault, or came after the client's error.
    package var earlyHolders: [MemberID] {
        guard let commit = led.committed, isCommitted else { return [] }
        let (before, after) = (
            members.later(at: led.appended ?? commit, in: history), members.later(at: commit, in: history)
        )
        let late = before.obstacles.filter { after.obstacles[$0.key] == nil && holders.contains($0.key) }
        guard failedWait != nil || !late.isEmpty else { return [] }
        let early = holders.filter { member in
            let copy =
                member == members.leader ? led.synced : led.followers.first { $0.member == member }?.replyReceived
            guard let copy, late[member] == nil, history.isNoticeablyLater(commit, than: copy) else { return false }
            return failedWait == .forAppend || !hasFailed(before: copy)
        }
        return early.count < holders.count ? early : []
    }

    /// Whether its leader has deleted the entry, perhaps after a restart. One that is still cut off has not.
    package var isOverwritten: Bool {
        guard let appended = led.appended else { return false }
        let later = (appended..<history.count).prefix { history.member(at: $0) == members.leader }
        return later.compactMap { history.payload(EntriesTruncated.self, at: $0) }.contains { $0.first <= led.index }
    }

    /// Whether one member applied the entry, and another entry took its place nevertheless.
    package var isLost: Bool { effect == .applied && led.index != .zero && history.isDiscarded(led.index, led.term) }

    /// What became of the message with which a follower passed the write on. Nil if it did not.
    package var forwarding: Fate? {
        guard let proposed = path.proposed, path.index == .zero else { return nil }
        if applied != nil { return .received }
        let nearby = Array(history.events(before: proposed, limit: 2)) + history.events(after: proposed, limit: 5)
        return nearby.first { history.content($0)?.type == .prop }.map(history.promptFate) ?? .notRecorded
    }

    /// What became of the append to each follower.
    package var appends: [MemberID: Fate] {
        var fates: [MemberID: Fate] = [:]
        for follower in led.followers {
            // This append belongs to the repair after the fault.
            if members.obstacles[follower.member] != nil, follower.sent > led.committed ?? .max { continue }
            fates[follower.member] =
                holders.contains(follower.member) ? .received : history.promptFate(of: follower.sent)
        }
        return fates
    }

    /// The followers that were unreachable when the leader appended the entry, and got it from a later message.
    package var resent: [MemberID] {
        guard let appended = led.appended else { return [] }
        let absent = members.later(at: appended, in: history).obstacles.filter {
            $0.value == .down || $0.value.isOfLink
        }
        return holders.filter { absent[$0] != nil }
    }

    package var firstAppend: TraceMessage? { led.followers.first.flatMap { history.content($0.sent) } }

    /// The working followers that stored the entry, although the leader did not count their copies.
    package var lateHolders: [MemberID] {
        let stored = led.followers.filter { $0.synced != nil }.map(\.member).filter(
            (members.voters + members.learners).contains)
        let working = stored.filter { [nil, .slowDisk].contains(members.obstacles[$0]) && appends[$0] != nil }
        return working.filter { isCommitted && !holders.contains($0) }
    }

    /// Those of `lateHolders` whose replies reached the leader before the client had its result, or else after that.
    package func lateReplies(beforeResponse: Bool) -> [MemberID] {
        let response = client.failure ?? path.replied.map(history.moment) ?? .max
        return led.followers.filter {
            $0.replyReceived.map { (history.moment(of: $0) < response) == beforeResponse } ?? false
        }
        .map(\.member).filter(lateHolders.contains)
    }

    /// How long a member needed to write and sync the entry.
    package func diskTime(of member: MemberID) -> Int64? {
        if member == members.leader { return history.elapsed(from: led.issued, to: led.synced) }
        let follower = led.followers.first { $0.member == member }
        return history.elapsed(from: follower?.issued, to: follower?.synced)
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
        var claims = led.followers.map { Claim.message($0.fate, at: $0.sent) }
        if isCommitted, let event = led.committed {
            claims.append(.committed(led.index, led.term, on: led.holders, at: event))
        }
        return claims + (effect == .discarded ? [.overwritten(led.index, led.term)] : [])
    }
}
