// EntryOutcomes.swift: follows a write's log entry across the cluster, to find out whether it took effect.
//
// A `WriteEvents` describes a write as seen by the member that the client contacted, which isn't always the whole
// story:
//
//   - A follower forwards the write to the leader, and doesn't learn the entry's index until it applies it. To show
//     how the entry was replicated, we have to find it in the leader's trace.
//   - The contacted member may crash or be cut off before the outcome is settled. Then only the other members' traces
//     show whether the entry was applied or replaced.
//
// Events are passed around as indexes into the history.
//
// READ NEXT  AppliedEntry.swift

package import Identifiers
import Trace

extension CausalHistory {
    // MARK: - Forwarded writes

    /// The entry that a leader created for a forwarded write.
    struct ForwardedEntry {
        let index: LogIndex
        let term: Term
        /// The leader's `entries-appended` event.
        let appended: Int
    }

    /// Follows a forwarded write on the leader, from appending its entry to applying it. Nil if the write wasn't
    /// forwarded, or if the traces don't show its entry or its leader.
    package func leaderEvents(of forwarded: WriteEvents) -> WriteEvents? {
        guard forwarded.index == .zero else { return nil }

        // If any member applied the entry, that gives us its index and term.
        if let applied = payload(EntryApplied.self, at: applyEvent(of: forwarded)) {
            guard let appended = leaderAppendEvent(of: applied) else { return nil }
            return writeEvents(ofEntry: applied.index, applied.term, appendedAt: appended, for: forwarded.request)
        }

        // Otherwise, follow the message that carried the write to the leader.
        guard let proposal = forwarded.proposed, let entry = entry(forwardedAt: proposal) else { return nil }
        return writeEvents(ofEntry: entry.index, entry.term, appendedAt: entry.appended, for: forwarded.request)
    }

    /// The event at which the leader of the entry's term appended it to its own log.
    private func leaderAppendEvent(of entry: EntryApplied) -> Int? {
        let leaderBoot = boots.first { boot in
            !boot.isInferred && boot.events.contains { provesLeadership($0, in: entry.term) }
        }
        return leaderBoot?.events.first { event in
            payload(EntriesAppended.self, at: event)?.term(at: entry.index) == entry.term
        }
    }

    /// Whether `event` shows its member becoming the leader of `term`, or sending an append, which only leaders do.
    private func provesLeadership(_ event: Int, in term: Term) -> Bool {
        if let sent = payload(RaftMessageSent.self, at: event)?.message {
            return sent.type == .app && sent.term == term
        }
        guard let changed = payload(RoleChanged.self, at: event) else { return false }
        return changed.role == .leader && changed.term == term
    }

    /// The entry that the leader created for a follower's `request-proposed` event. Nil if we can't identify it, for
    /// example because several proposals were forwarded in one message.
    func entry(forwardedAt proposal: Int) -> ForwardedEntry? {
        // The follower sends the message immediately before it records the proposal.
        let sendEvent = earlier(than: proposal, within: 1).first { event in
            payload(RaftMessageSent.self, at: event)?.message.type == .prop
        }
        guard let sendEvent, let receiveEvent = partner(of: sendEvent) else { return nil }

        // The leader's very next event must append exactly one entry, of the right size.
        guard let nextEvent = events(after: receiveEvent, limit: 1).first, !isSuspended(nextEvent) else { return nil }
        guard let appended = payload(EntriesAppended.self, at: nextEvent), appended.entries.count == 1 else {
            return nil
        }
        let entry = appended.entries[0]
        guard entry.sizeBytes == payload(RequestProposed.self, at: proposal)?.sizeBytes else { return nil }
        return ForwardedEntry(index: appended.first, term: entry.term, appended: nextEvent)
    }

    /// Follows an entry on the leader that appended it. No client is involved here, so the append stands in for the
    /// request's arrival, and applying the entry stands in for the response.
    func writeEvents(ofEntry index: LogIndex, _ term: Term, appendedAt appended: Int, for request: RequestReceived)
        -> WriteEvents
    {
        let start = WriteEvents(
            boot: boot(of: appended), received: appended, request: request, proposed: appended, index: index,
            term: term, appended: appended)
        var finder = WriteEventFinder(start, requestNumber: .none)
        for event in events(after: appended, limit: RequestSearchLimit.diskWrite) {
            if let content = requestEvent(at: event) { finder.process(content, at: event) }
            if finder.found.applied != nil, finder.found.synced != nil { break }
        }

        var write = finder.found
        write.flushed = write.applied
        findQuorum(&write)
        return write
    }

    // MARK: - Whether the entry took effect

    /// Whether the entry was committed in the term that created it. Only then is `holders` the quorum that committed
    /// it.
    package func isCommittedByItsLeader(_ write: WriteEvents) -> Bool {
        payload(CommitAdvanced.self, at: write.committed)?.term == write.term
    }

    /// A write's `entry-applied` event, preferably on the contacted member. Nil if no trace has one.
    func applyEvent(of write: WriteEvents) -> Int? {
        if let applied = write.applied { return applied }
        guard write.proposed != nil else { return nil }
        return (0..<count).first { event in
            guard let entry = payload(EntryApplied.self, at: event) else { return false }
            return write.isSameEntry(as: entry)
        }
    }

    /// The first `entry-applied` event that proves an entry can never take effect, or nil if there's none.
    func applyEvent(rulingOut index: LogIndex, _ term: Term) -> Int? {
        let evidence = (0..<count).filter { event in
            guard let applied = payload(EntryApplied.self, at: event) else { return false }

            // Either a different entry took its index, or an entry from a later term comes before it. Terms never
            // decrease along a log, so ours can't follow that one.
            if applied.index == index { return applied.term != term }
            return applied.index < index && applied.term > term
        }
        return evidence.min(by: isDisplayed)
    }

    // MARK: - Who had the entry on disk

    /// The members that the leader knew had its entry on disk, up to the time it stepped down.
    func knownCopies(of write: WriteEvents) -> [MemberID] {
        let stepDown = write.proposed.flatMap(roleChange(after:))
        return membersKnownToStore(write, before: stepDown ?? .max)
    }

    /// The highest index that a member acknowledged in messages missing from its own trace, or zero. A killed member
    /// loses its last events, but the leader's trace still shows what it received from that member.
    package func lastEntry(acknowledgedBy member: MemberID) -> LogIndex {
        let acknowledgments = unrecordedSends.filter { $0.from == member && $0.type == .appResp && !$0.reject }
        return acknowledgments.map(\.index).max() ?? .zero
    }

    /// Whether a follower acknowledged an entry before fsyncing it, which a correct member never does.
    func repliesBeforeSync(_ follower: FollowerEvents) -> Bool {
        guard let issued = follower.issued, let reply = follower.acknowledged else { return false }

        // A reply that's held back for an fsync names the WAL write it's waiting for in `afterTicket`.
        let leftImmediately = payload(RaftMessageSent.self, at: reply)?.afterTicket == 0
        guard leftImmediately, boot(of: reply) == boot(of: issued) else { return false }
        return !(issued..<max(issued, reply)).contains { isAny(of: fsyncEventKinds, $0) }
    }

    /// How long the fsync reported by `event` took, in nanoseconds. Zero for any other kind of event.
    package func fsyncNanoseconds(at event: Int) -> Int64 {
        Int64(clamping: payload(LogSynced.self, at: event)?.nanoseconds ?? 0)
    }
}

private let fsyncEventKinds = EventKinds(LogSynced.kind, WriteDurable.kind)
