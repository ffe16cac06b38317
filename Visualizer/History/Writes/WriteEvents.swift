// WriteEvents.swift: the events of one write, from the client's request to the response.
//
// The leader turns a write into a Raft log entry, then saves it to its write-ahead log (WAL) and replicates it in
// parallel. Once a quorum has the entry on disk, it's committed, and the leader applies it and replies:
//
//                           .-> issued -> synced ----------.
//     received -> appended -+                              +-> committed -> applied -> replied -> flushed
//                           '-> followers acknowledge -----'
//
// `WriteEvents` records where each of these is in the trace, so that diagrams can show where the time went or where the
// write got stuck. `WriteEventFinder` finds the events on the member that the client contacted. This file then adds the
// followers, and works out which of the parallel branches the commit was waiting for.
//
// READ NEXT  WriteEventFinder.swift

package import Identifiers
package import Trace

/// One write, as seen by the member that the client contacted. Each event is an index into the history, or nil if the
/// trace doesn't have it.
package struct WriteEvents: Hashable, Sendable {
    /// The boot in which the request arrived.
    package let boot: Int
    package let received: Int
    package let request: RequestReceived

    /// The member proposed the write: a leader appended it to its log, or a follower forwarded it to the leader.
    package internal(set) var proposed: Int?
    /// The index of the write's log entry. Zero if the write was forwarded or never proposed.
    package internal(set) var index = LogIndex.zero
    package internal(set) var term = Term.zero
    /// The request ID stored in the entry, or 0 if unknown.
    package internal(set) var id: UInt64 = 0
    /// The entry was appended to the in-memory log.
    package internal(set) var appended: Int?
    /// The entry was handed to the WAL writer.
    package internal(set) var issued: Int?
    /// The entry was fsynced on this member.
    package internal(set) var synced: Int?

    /// Another leader's entry replaced this one before it was committed.
    package internal(set) var overwritten: Int?
    /// The term of the replacement entry, or zero if unknown.
    package internal(set) var overwritingTerm = Term.zero
    package internal(set) var committed: Int?
    /// The members that the leader knew had the entry on disk when it was committed. May include learners.
    package internal(set) var holders: [MemberID] = []
    /// The event that completed the quorum: either `synced` or the arrival of a follower's acknowledgment.
    package internal(set) var quorumReached: Int?

    /// The committed entry was handed to the state machine.
    package internal(set) var applyIssued: Int?
    /// A transaction evaluated these comparisons, in order.
    package internal(set) var comparisons: [Int] = []
    /// The transaction chose its branch.
    package internal(set) var branchChosen: Int?
    /// The entry scheduled a compaction.
    package internal(set) var compacted: Int?
    /// The `revision-written` events for the keys that changed.
    package internal(set) var written: [Int] = []
    package internal(set) var applied: Int?
    /// Watchers were notified.
    package internal(set) var watchNotifications: [Int] = []

    /// The response was ready to send.
    package internal(set) var replied: Int?
    package internal(set) var rejected: Int?
    /// The response was written to the socket.
    package internal(set) var flushed: Int?
    /// The backend closed the batch of database pages that holds the write. The response doesn't wait for this.
    package internal(set) var pagesIssued: Int?
    /// That batch became durable.
    package internal(set) var pagesDurable: Int?

    /// How the entry was replicated to each follower.
    package internal(set) var followers: [FollowerEvents] = []

    /// The follower whose acknowledgment completed the quorum. Nil if the leader's own fsync did, or nothing did.
    package var decidingFollower: FollowerEvents? {
        followers.first { $0.replyReceived != nil && $0.replyReceived == quorumReached }
    }

    /// Whether `entry` is this write's entry. We don't know a forwarded write's index, so there we match by request ID.
    func isSameEntry(as entry: EntryApplied) -> Bool {
        if index == .zero { return id != 0 && entry.id == id }
        return entry.index == index && entry.term == term
    }
}

extension CausalHistory {
    /// Follows the write that arrived at the event `received`. Returns nil if that isn't a `request-received`.
    package func writeEvents(from received: Int) -> WriteEvents? {
        let arrival = record(at: received)
        guard case .requestReceived(let request) = arrival.event else { return nil }

        var write = WriteEvents(boot: boot(of: received), received: received, request: request)
        findLocalSteps(&write, requestNumber: arrival.sequence)
        if let applied = write.applied {
            let entry = appliedEntry(at: applied)
            write.comparisons = entry.comparisons
            write.branchChosen = entry.decision
        }
        findQuorum(&write)
        return write
    }

    /// Fills in the events that happened on the contacted member.
    private func findLocalSteps(_ write: inout WriteEvents, requestNumber: EventSequence) {
        var finder = WriteEventFinder(write, requestNumber: requestNumber)
        for event in events(after: write.received, limit: .max) {
            guard let content = requestEvent(at: event) else { continue }
            finder.process(content, at: event)
            guard finder.found.flushed != nil else { continue }

            // The response is out, but keep going until the write reaches the database file, if it ever will.
            let wasNeverProposed = finder.found.rejected != nil && finder.found.proposed == nil
            let isPastLimit = event - write.received > RequestSearchLimit.diskWrite
            if wasNeverProposed || finder.found.pagesDurable != nil || isPastLimit { break }
        }
        write = finder.found
    }

    /// Fills in what the followers did, and which copies of the entry counted toward the commit.
    func findQuorum(_ write: inout WriteEvents) {
        if write.index != .zero, let appended = write.appended ?? write.proposed {
            write.followers = followerEvents(of: write, appendedAt: appended)
        }
        guard let committed = write.committed else { return }

        // The leader commits as soon as it has a quorum, so the last fsync or acknowledgment before the commit is the
        // one it was waiting for. Anything later didn't add to the client's latency.
        var confirmations = write.followers.compactMap(\.replyReceived)
        if let synced = write.synced { confirmations.append(synced) }
        write.quorumReached = confirmations.filter { $0 < committed }.max()
        write.holders = membersKnownToStore(write, before: committed)
    }

    /// The members that the leader knew had the entry on disk before `event`, which is one of the leader's own events.
    func membersKnownToStore(_ write: WriteEvents, before event: Int) -> [MemberID] {
        var members: [MemberID] = []
        if let synced = write.synced, synced < event { members.append(boots[write.boot].member) }
        for follower in write.followers {
            if let reply = follower.replyReceived, reply < event { members.append(follower.member) }
        }
        return members
    }

    /// Whether the traces show how the write ended on every follower it was sent to. Followers that are paused or have
    /// no trace don't count.
    package func isComplete(_ write: WriteEvents) -> Bool {
        write.followers.allSatisfy { follower in
            if isInferred(follower.member) || isWaitingAtPausedReceiver(follower.sent) { return true }
            if follower.received == nil { return message(sentAt: follower.sent)?.delivery != .notRecorded }
            return follower.synced != nil && follower.replyReceived != nil
        }
    }
}
