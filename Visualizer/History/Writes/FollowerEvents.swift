// FollowerEvents.swift: finds how one log entry was replicated to each follower.
//
// The leader sends the entry in an append message. The follower saves it to its write-ahead log (WAL), and acknowledges
// it once it's been fsynced:
//
//     leader      sent                                           replyReceived
//                     \                                         /
//     follower         received -> issued (WAL write) -> synced
//
// We start with the leader's trace, which has both ends of the round trip even if the follower's trace is missing. Then
// we fill in the middle from the follower's. An append can be lost or rejected, so the leader may send the same entry
// several times, and we try to pick the attempt that delivered it.
//
// READ NEXT  WriteEpisode.swift

package import Identifiers
import Trace

/// The replication of one entry to one follower. Each event is an index into the history, or nil if the traces don't
/// have it.
package struct FollowerEvents: Hashable, Sendable {
    package let member: MemberID
    /// The leader sent an append containing the entry.
    package internal(set) var sent: Int
    /// The leader's first attempt, which differs from `sent` if it had to retry.
    let firstSent: Int
    /// Whether the append sent at `sent` arrived.
    package internal(set) var delivery = DeliveryStatus.received
    /// The follower received the append.
    package internal(set) var received: Int?
    /// The follower handed the entry to its WAL writer.
    package internal(set) var issued: Int?
    /// The follower fsynced the entry.
    package internal(set) var synced: Int?
    /// The follower created its acknowledgment, which is then held back until the fsync.
    package internal(set) var acknowledged: Int?
    /// The leader received the acknowledgment.
    package internal(set) var replyReceived: Int?

    /// The event at which the acknowledgment could leave: its creation or the fsync, whichever came later.
    package var acknowledgmentSent: Int? {
        guard let acknowledged, let synced else { return acknowledged }
        return max(acknowledged, synced)
    }
}

extension CausalHistory {
    /// Returns the events of each follower that the leader sent the write's entry to.
    func followerEvents(of write: WriteEvents, appendedAt appended: Int) -> [FollowerEvents] {
        findRoundTrips(of: write, appendedAt: appended).map { roundTrip in
            var follower = roundTrip
            follower.delivery = deliveryStatus(
                of: follower.sent, repliedAt: follower.replyReceived, since: appended,
                isEquivalent: { $0.isAppend(containing: write.index) })
            findWALWrite(&follower, of: write)
            findStoredAppend(&follower, of: write)
            return follower
        }
    }

    // MARK: - In the leader's trace

    /// The state of a scan for the appends that carry one entry, and for the responses to them.
    private struct RoundTripScan {
        /// The event at which the write was over. The scan continues beyond it, but stops tracking lost appends.
        let writeEnd: Int
        var followers: [MemberID: FollowerEvents] = [:]
        /// The followers that rejected the append we're tracking, and haven't been sent the entry again yet.
        var awaitingRetry: Set<MemberID> = []
    }

    /// Finds each follower's append and acknowledgment, in the order the appends were sent.
    private func findRoundTrips(of write: WriteEvents, appendedAt appended: Int) -> [FollowerEvents] {
        // A write normally ends with its response, but one that timed out can still be committed afterwards. We search
        // a little further than that, since a follower that wasn't needed for the quorum may get the entry later.
        let bootEnd = boots[write.boot].events.upperBound
        let writeEnd = max(write.flushed ?? bootEnd, write.committed ?? 0)
        let searchEnd = min(bootEnd, max(writeEnd, appended) + RequestSearchLimit.roundTrip)

        var scan = RoundTripScan(writeEnd: writeEnd)
        for event in appended..<searchEnd {
            // Stop if the entry is replaced, or if the member is elected again. Acknowledgments that it collects in a
            // later term are too late for this one.
            if event == write.overwritten { break }
            if let change = payload(RoleChanged.self, at: event), change.isElection, change.term > write.term { break }

            if let sent = payload(RaftMessageSent.self, at: event)?.message, sent.isAppend(containing: write.index) {
                trackAppend(to: sent.to, at: event, in: &scan)
            } else if let reply = payload(RaftMessageReceived.self, at: event)?.message, reply.type == .appResp {
                trackReply(reply, at: event, for: write, in: &scan)
            }
        }
        return scan.followers.values.sorted { $0.sent < $1.sent }
    }

    /// Starts tracking an append if it's the first to this follower, or a retry of one that failed.
    private func trackAppend(to member: MemberID, at event: Int, in scan: inout RoundTripScan) {
        var firstSent = event
        if let previous = scan.followers[member] {
            let retriesRejected = scan.awaitingRetry.remove(member) != nil
            let retriesUndelivered = previous.received == nil && event < scan.writeEnd
            guard retriesRejected || retriesUndelivered, previous.replyReceived == nil else { return }
            firstSent = previous.firstSent
        }
        scan.followers[member] = FollowerEvents(
            member: member, sent: event, firstSent: firstSent, received: receiveEvent(ofMessageSentAt: event))
    }

    /// Records a follower's reply if it rejects the tracked append, or is the first to acknowledge the entry.
    private func trackReply(_ reply: TraceMessage, at event: Int, for write: WriteEvents, in scan: inout RoundTripScan)
    {
        guard let follower = scan.followers[reply.from], follower.replyReceived == nil else { return }
        if reply.reject {
            if reply.index == content(follower.sent)?.index { scan.awaitingRetry.insert(reply.from) }
            return
        }
        guard reply.index >= write.index, reply.term >= write.term else { return }

        // If the tracked append was lost, this acknowledges a late retry that `trackAppend` ignored.
        if event >= scan.writeEnd, message(sentAt: follower.sent)?.delivery == .lost { return }

        scan.followers[reply.from]?.replyReceived = event
        scan.followers[reply.from]?.acknowledged = partner(of: event)
    }

    // MARK: - In the follower's trace

    /// Fills in when the follower wrote the entry to its WAL and fsynced it.
    private func findWALWrite(_ follower: inout FollowerEvents, of write: WriteEvents) {
        guard let received = follower.received else { return }
        let searchEnd = min(received + RequestSearchLimit.diskWrite, boots[boot(of: received)].events.upperBound)

        // Tickets number the WAL writes. An fsync covers every write up to the ticket it reports.
        var ticket: UInt64 = 0
        for event in received..<searchEnd {
            switch requestEvent(at: event) {
            case .entriesAppended(let entries) where follower.issued == nil:
                // Give up if the follower is about to store a different entry at this index.
                if let term = entries.term(at: write.index), term != write.term { return }
            case .writeIssued(let issued) where follower.issued == nil && issued.covers(write.index):
                follower.issued = event
                ticket = issued.ticket
            case .logSynced(let sync) where follower.issued != nil && sync.ticket >= ticket:
                follower.synced = event
                return
            default: break
            }
        }
    }

    /// Finds the append that the follower actually stored, the last one before its WAL write. A follower can answer one
    /// append without storing it, and then get the entry from a later one.
    private func findStoredAppend(_ follower: inout FollowerEvents, of write: WriteEvents) {
        guard let received = follower.received, let issued = follower.issued else { return }
        let receiveEvent = earlier(than: issued, within: issued - received).first { event in
            payload(RaftMessageReceived.self, at: event)?.message.isAppend(containing: write.index) == true
        }
        guard let receiveEvent, let sendEvent = partner(of: receiveEvent), boot(of: sendEvent) == write.boot else {
            return
        }
        follower.sent = sendEvent
        follower.received = receiveEvent
        follower.delivery = .received
    }
}

extension TraceMessage {
    /// Whether this message carries the entry at `entryIndex`. An append's entries start just after its own `index`.
    fileprivate func isAppend(containing entryIndex: LogIndex) -> Bool {
        type == .app && index < entryIndex && entryIndex.rawValue <= index.rawValue &+ UInt64(clamping: entries)
    }
}
