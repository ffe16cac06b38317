// EntryOutcomes.swift: what became of the entry of a write beyond the member that received the request.
//
// A follower forwards a write, and learns its index only when it applies the entry. With that index, the write can be
// followed through the leader, too. If no member applies it, the message to the leader shows which entry it has become.
//
// READ NEXT  AppliedEntry.swift

package import Identifiers
import Trace

extension CausalHistory {
    /// A forwarded write as its leader saw it, from the append to the apply. Nil if the write was not forwarded, or if the
    /// traces do not show its entry or its leader.
    package func leaderPath(of forwarded: WritePath) -> WritePath? {
        guard forwarded.index == .zero else { return nil }
        guard let entry = payload(EntryApplied.self, at: applyEvent(of: forwarded)) else {
            return forwarded.proposed.flatMap(entry(forwardedAt:)).map {
                path(ofEntry: $0.index, $0.term, appendedAt: $0.appended, for: forwarded.request)
            }
        }
        let leads = { (event: Int) in
            payload(RaftMessageSent.self, at: event).map { $0.message.type == .app && $0.message.term == entry.term }
                ?? payload(RoleChanged.self, at: event).map { $0.role == .leader && $0.term == entry.term } ?? false
        }
        guard let lane = lanes.firstIndex(where: { !$0.isInferred && $0.events.contains(where: leads) }),
            let appended = lanes[lane].events.first(where: {
                payload(EntriesAppended.self, at: $0)?.term(at: entry.index) == entry.term
            })
        else { return nil }
        return path(ofEntry: entry.index, entry.term, appendedAt: appended, for: forwarded.request)
    }

    /// The entry that a leader has made of a proposal, if the message with it contained no other.
    func entry(forwardedAt proposal: Int) -> (index: LogIndex, term: Term, appended: Int)? {
        guard
            let sending = earlier(than: proposal, within: 1).first(where: {
                payload(RaftMessageSent.self, at: $0)?.message.type == .prop
            }),
            let receipt = partner(of: sending), let next = events(after: receipt, limit: 1).first, !isSuspended(next),
            let appended = payload(EntriesAppended.self, at: next),
            appended.entries.map(\.sizeBytes) == [payload(RequestProposed.self, at: proposal)?.sizeBytes]
        else { return nil }
        return (appended.first, appended.entries[0].term, next)
    }

    func path(ofEntry index: LogIndex, _ term: Term, appendedAt appended: Int, for request: RequestReceived)
        -> WritePath
    {
        var path = WritePath(
            lane: lane(of: appended), received: appended, request: request, proposed: appended, index: index,
            term: term, appended: appended)
        var walk = WritePathBuilder(path, .none)
        for event in events(after: appended, limit: 200_000) {
            if let facts = requestPathEvent(at: event) { walk.process(facts, at: event) }
            if walk.path.applied != nil, walk.path.synced != nil { break }
        }
        path = walk.path
        path.flushed = path.applied
        findQuorum(&path)
        return path
    }

    /// Whether the leader that created the entry committed it. Only then are `holders` its quorum.
    package func isCommittedByItsLeader(_ path: WritePath) -> Bool {
        payload(CommitAdvanced.self, at: path.committed)?.term == path.term
    }

    /// Whether a faulty follower acknowledged an entry that it was still writing.
    func repliesBeforeSync(_ follower: FollowerPath) -> Bool {
        guard let issued = follower.issued, let reply = follower.acknowledged,
            payload(RaftMessageSent.self, at: reply)?.afterTicket == 0,
            lane(of: reply) == lane(of: issued)
        else { return false }
        return !(issued..<max(issued, reply)).contains { isAny(of: Self.syncs, $0) }
    }

    /// The nanoseconds that the log writer has measured for a sync, or 0.
    package func syncTime(at event: Int) -> Int64 {
        Int64(clamping: payload(LogSynced.self, at: event)?.nanoseconds ?? 0)
    }

    private static let syncs = EventKinds(LogSynced.kind, WriteDurable.kind)

    /// The `entry-applied` of a write: at the member that received it, or else at any other.
    func applyEvent(of path: WritePath) -> Int? {
        if path.applied != nil || path.proposed == nil { return path.applied }
        return (0..<count).first { event in
            guard let entry = payload(EntryApplied.self, at: event) else { return false }
            if path.index == .zero { return path.id != 0 && entry.id == path.id }
            return entry.index == path.index && entry.term == path.term
        }
    }

    /// The first proof that an entry can never take effect: a member applied another one in its place, or one of a later
    /// term before it.
    func applyEvent(rulingOut index: LogIndex, _ term: Term) -> Int? {
        let proofs = (0..<count).filter { event in
            guard let entry = payload(EntryApplied.self, at: event) else { return false }
            return entry.index == index ? entry.term != term : entry.index < index && entry.term > term
        }
        return proofs.min(by: isDisplayed)
    }

    /// The highest entry that a member acknowledged in messages which its own trace lacks, because it was killed.
    package func lastEntry(acknowledgedBy member: MemberID) -> LogIndex {
        unrecordedSends.filter { $0.from == member && $0.type == .appResp && !$0.reject }.map(\.index).max() ?? .zero
    }

    /// The members that a leader knew to have its entry on disk before it stepped down.
    func knownCopies(of path: WritePath) -> [MemberID] {
        let end = path.proposed.flatMap(roleChange(after:)) ?? .max
        let own = path.synced ?? .max < end ? [lanes[path.lane].member] : []
        return own + path.followers.filter { $0.replyReceived ?? .max < end }.map(\.member)
    }
}
