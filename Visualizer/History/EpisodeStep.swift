// EpisodeStep.swift: one thing that one member did at one moment.
//
// Every election, write, read and log repair is described by a list of these steps, in the order they happened:
//
//     0 ms     n1   request
//     0.1 ms   n1   append(entry 5)    outgoing: AppendEntries to n2 and n3
//     1.2 ms   n1   fsync
//     1.9 ms   n2   fsync
//     2.0 ms   n1   commit(entry 5)    incoming: n2's reply
//
// A step holds data rather than text. Each kind has one fixed caption (Captions.swift) that only uses the step's own
// data. An unusual run therefore produces an unusual list of ordinary steps, and never needs a new caption.
//
// READ NEXT  StepList.swift

package import Identifiers
package import Trace

/// A point in time by which steps are sorted. Many simulated events share a timestamp, so causality breaks the tie.
package struct Instant: Hashable, Comparable {
    /// A timestamp in nanoseconds, corrected for the offsets between the members' clocks.
    package let moment: Int64
    /// The Lamport timestamp, which is higher for an effect than for its cause. The default sorts before every event
    /// at the same moment, and `.max` sorts after them.
    var depth = -1

    package static func < (left: Instant, right: Instant) -> Bool {
        (left.moment, left.depth) < (right.moment, right.depth)
    }
}

/// One step in a diagram, with the messages and the fsync that are drawn along with it.
package struct EpisodeStep {
    package enum Kind {
        /// A fault began or ended, or a role changed while a request waited.
        case change(StateChange)

        // A client's request.
        case request, reply(ClientReply)
        /// The client stopped waiting, with this error if we know it.
        case gaveUp(String?)
        /// The member's trace ends while the request is still open.
        case noReply
        /// The trace has no reply, but it may have lost the event.
        case unknownReply
        /// A request or reply that's missing from the traces, but that a playground prompt recorded.
        case unrecordedRequest, unrecordedReply

        // A write.
        case forward(to: MemberID)
        case append(LogIndex, Term)
        case resend(LogIndex, to: MemberID)
        case fsync
        /// An fsync that outlasts the episode. Unlike `fsync`, this step marks its start.
        case fsyncStarted
        case commit(LogIndex, QuorumCount)
        /// The leader of a later term committed the entry.
        case lateCommit(LogIndex, Term, QuorumCount)
        case commitLearned(LogIndex)
        /// A member applied the entry to its store. The revision is nil if no key changed.
        case apply(LogIndex, Revision?)
        /// A member applied an entry that rules this one out.
        case superseded(LogIndex)
        case databaseWritten

        // A read. Its read index is the log entry that a member must have applied before it can answer.
        case readIndexRequest(to: MemberID)
        case leadershipCheck(readIndex: LogIndex)
        /// The leader repeated heartbeats that had been lost.
        case leadershipRecheck
        case leadershipConfirmed(QuorumCount)
        case readIndex(LogIndex, applied: LogIndex)
        case readIndexApplied(LogIndex)
        case read(Revision)

        // An election.
        /// The last message that a follower got from its leader before timing out.
        case lastContact(leader: MemberID)
        case timeout(Silence?), repeatedTimeout
        case preVote, preVoteFailed
        case campaign(Term, isTransfer: Bool)
        case vote(for: MemberID, Term)
        /// A voter rejected this candidate.
        case voteRejected(of: MemberID, VoteRejection)
        /// A vote's fsync finished after a noticeable delay, or didn't finish during the episode.
        case voteSaved, voteUnsaved
        case won(Term, QuorumCount)
        case firstCommit(LogIndex, Term)
        case stepDown(StepDownReason?)
        case transfer(to: MemberID, StepDownReason?)
        /// The leader added a membership change to its log.
        case appendChange(LogIndex)
        case membership(MemberChange?, TraceConfiguration)

        // A log repair. `found` is the term that the follower has where the append expects another.
        case appendRejected(TraceMessage, found: Term?)
        case appendAccepted(TraceMessage)
        case truncate(first: LogIndex, last: LogIndex)
        case snapshot(LogIndex)
        case caughtUp(LogIndex)
    }

    /// A diagram that runs out of room omits the least important steps.
    package enum Importance: Comparable {
        /// Left out of the default diagram, however much room there is.
        case detail
        case minor, major
        /// Needed to explain the outcome.
        case decisive
        /// Never omitted.
        case essential
    }

    /// The voters that agreed to something, out of how many.
    package struct QuorumCount {
        package let members: [MemberID]
        /// The total number of voters. Nil if the traces don't establish it.
        package let voters: Int?

        package var isMajority: Bool {
            guard let voters else { return false }
            return 2 * members.count > voters
        }
    }

    /// How long a follower had heard nothing from its leader.
    package struct Silence {
        package let leader: MemberID
        package let nanoseconds: Int64
        /// Whether the leader's connection closed, after which a follower doesn't wait for the full timeout.
        package let isShortened: Bool
    }

    /// A WAL write, from when it was issued until it was durable.
    package struct Fsync {
        package let start: Instant
        /// Nil if the traces don't show it finishing.
        package let end: Instant?
        /// How long the fsync itself took, if the write spent a noticeable time waiting before it.
        package var nanosecondsWithoutQueuing: Int64?

        package var nanoseconds: Int64? { end.map { $0.moment - start.moment } }
    }

    /// What a request was still waiting for when its client's wait ended.
    package struct Pending {
        package enum Need {
            /// The contacted member knew of no leader.
            case leaderForWrite, leaderForRead
            /// No copy of the entry was on disk yet, not even the leader's own.
            case fsync
            /// The leader had counted the entry's copies, and had too few.
            case copies
            /// The leader had sent heartbeats for the read, and had too few replies.
            case confirmation
        }

        package let need: Need
        /// The last thing that a member did about it.
        package let event: Int
    }

    package let kind: Kind
    package let member: MemberID
    package var instant: Instant
    /// The index of the step's event in the history. Nil if it's based on an interval or a prompt's record instead.
    package var event: Int?
    package var importance = Importance.essential
    /// The messages that led to this step, and those that it sent.
    package var incoming: [StepMessage] = []
    package var outgoing: [StepMessage] = []
    package var fsync: Fsync?
    /// Only set on a client's last step, and only if the traces show it.
    package var pending: Pending?

    package var moment: Int64 { instant.moment }
    package var change: StateChange? { if case .change(let change) = kind { change } else { nil } }

    /// Marks the outgoing messages that arrived too late to affect `decision`. Does nothing if that's nil.
    ///
    /// A message that arrived noticeably after `end`, which defaults to the decision, is shown as still in flight.
    mutating func markLateMessages(after decision: Instant?, shownUntil end: Instant? = nil) {
        guard let decision else { return }
        for index in outgoing.indices {
            guard let received = outgoing[index].received, received > decision else { continue }
            outgoing[index].isLate = true
            if received.moment - (end ?? decision).moment > CausalHistory.noticeableTime {
                outgoing[index].received = nil
                outgoing[index].delivery = .notRecorded
            }
        }
    }
}

/// A Raft message, which a diagram draws as an arrow between two members.
package struct StepMessage {
    package let content: TraceMessage
    package let sent: Instant
    /// Nil if the message isn't shown arriving.
    package var received: Instant?
    package var delivery: DeliveryStatus
    /// Whether it arrived after the outcome was decided.
    package var isLate = false

    /// Whether the message arrived in time for `decision`, with no noticeable delay between the two.
    func arrived(justBefore decision: Instant) -> Bool {
        guard let received, received <= decision else { return false }
        return decision.moment - received.moment <= CausalHistory.noticeableTime
    }
}

// MARK: - Turning events into steps

extension CausalHistory {
    func instant(of event: Int) -> Instant { Instant(moment: moment(of: event), depth: lamport(of: event)) }

    /// When the member gave up the role that it had at `event`. Nil if it kept the role for the rest of that boot.
    func endOfRole(heldAt event: Int) -> Instant? { roleChange(after: event).map(instant) }

    /// Creates the step for `event`. Each of its messages can be given by either its send or its receive event.
    func step(
        _ kind: EpisodeStep.Kind, at event: Int, _ importance: EpisodeStep.Importance = .essential,
        incoming: [Int] = [], outgoing: [Int] = []
    ) -> EpisodeStep {
        EpisodeStep(
            kind: kind, member: member(at: event), instant: instant(of: event), event: event, importance: importance,
            incoming: incoming.compactMap(stepMessage), outgoing: outgoing.compactMap(stepMessage))
    }

    /// Describes the WAL write between two events. `durable` is nil if the traces don't show it finishing.
    func fsync(from issued: Int, to durable: Int?) -> EpisodeStep.Fsync {
        var fsync = EpisodeStep.Fsync(start: instant(of: issued), end: durable.map(instant))
        guard let durable else { return fsync }

        // The WAL writer reports how long the fsync itself took, in this event or just before it. If the whole write
        // took noticeably longer, it spent the difference in a queue.
        let reportSearchLimit = 2
        let possibleReports = [durable] + events(before: durable, limit: reportSearchLimit)
        guard let fsyncTime = possibleReports.map(fsyncNanoseconds).first(where: { $0 > 0 }) else { return fsync }
        let totalTime = moment(of: durable) - moment(of: issued)
        if totalTime - Self.noticeableTime > fsyncTime { fsync.nanosecondsWithoutQueuing = fsyncTime }
        return fsync
    }

    /// The message that `event` sends or receives. Nil if there's none, or it never left its sender.
    func stepMessage(at event: Int) -> StepMessage? {
        guard let content = content(event) else { return nil }
        guard let message = message(sentAt: event) ?? partner(of: event).flatMap(message(sentAt:)) else {
            // Only the receive event was recorded, so we place the send immediately before it.
            let sent = Instant(moment: moment(of: event), depth: lamport(of: event) - 1)
            return StepMessage(content: content, sent: sent, received: instant(of: event), delivery: .received)
        }

        // A message that waits for an fsync may never leave, or may be merged with an identical one.
        let hasLeft = message.departure != nil || message.receiveEvent != nil
        guard hasLeft, message.delivery != .merged else { return nil }
        return StepMessage(
            content: content, sent: instant(of: message.departure ?? message.sendEvent),
            received: message.receiveEvent.map(instant), delivery: isUndeliverable(message) ? .lost : message.delivery)
    }

    /// Whether a known fault shows that a message was lost, even though the receiver's trace doesn't.
    private func isUndeliverable(_ message: SentMessage) -> Bool {
        guard message.delivery == .notRecorded, let departure = message.departure else { return false }
        let receiver = message.content.to
        if clusterState(at: moment(of: departure)).obstacle(of: receiver) == .down { return true }
        return memberFaults(after: departure).contains { $0.target == .link(to: receiver) }
    }
}
