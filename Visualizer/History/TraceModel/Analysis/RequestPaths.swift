// RequestPaths.swift: finding the events of one request, from its arrival to its response.
//
// A trace may contain a million events, and a request causes only a few dozen of them. Most of these do not contain
// the number of the request. But each event that has been found contains a value that leads to others. For a write:
//
//     event               value in it                                leads to
//     request-received    its sequence number (the request number)   request-proposed, request-completed
//     request-proposed    the index of the request's log entry       entries-appended, write-issued, commit-advanced,
//                                                                    apply-issued, entry-applied
//     write-issued        the ticket, the number of a log write      log-synced
//     entry-applied       the store's revision after the entry       revision-written
//
// The response is sent with the first `responses-sent` after `request-completed`.
//
// These events are all in the lane of the member that received the request, and one forward pass finds them. The work
// of the other members is found through the messages that were sent to them (`FollowerPath`).
//
// AN ENTRY CAN BE LOST. If a leader cannot reach a majority, another leader may replace it and overwrite the entries
// that were not committed. The same index then contains a different entry, and later events about that index do not
// belong to this request.
//
// RULES    TraceModel-H2: no sequence of events can make this code trap. A step that is not in the trace is nil.
// READ NEXT  EntryOutcomes.swift

package import Identifiers
package import Trace

/// What one follower did for one entry. Each number is the position of an event in the history.
package struct FollowerPath: Hashable, Sendable {
    package let member: MemberID
    /// The leader sent a message that contains the entry.
    package internal(set) var sent: Int
    /// The first such message. It differs from `sent` if the leader had to try again.
    let firstSent: Int
    /// What became of the message that `sent` reports.
    package internal(set) var delivery = DeliveryStatus.received
    /// The follower received it. Nil if the message was lost or the follower was not traced.
    package internal(set) var received: Int?
    /// The follower passed the entry to its log writer.
    package internal(set) var issued: Int?
    /// The entry is durable on the follower.
    package internal(set) var synced: Int?
    /// The follower created its acknowledgement. It leaves only when the entries it acknowledges are durable.
    package internal(set) var acknowledged: Int?
    /// The acknowledgement arrived at the leader. This event is in the leader's own trace, so it is known even if that
    /// of the follower is missing or ends too early.
    package internal(set) var replyReceived: Int?

    /// When the acknowledgement left: it was created, and the entries it acknowledges were durable.
    package var acknowledgmentSent: Int? { acknowledged.map { max($0, synced ?? $0) } }
}

/// One write, from the arrival of the request to its response. Unless noted otherwise, each number is the position of
/// an event in the history, and nil means that the trace does not contain it.
package struct WritePath: Hashable, Sendable {
    /// The lane of the member that received the request.
    package let lane: Int
    package let received: Int
    package let request: RequestReceived
    package internal(set) var proposed: Int?
    /// The index of the request's log entry.
    package internal(set) var index = LogIndex.zero
    package internal(set) var term = Term.zero
    /// The request ID that is stored in the entry.
    package internal(set) var id: UInt64 = 0
    /// The entry was appended to the log in memory.
    package internal(set) var appended: Int?
    /// The entry was passed to the log writer.
    package internal(set) var issued: Int?
    /// The entry is durable on this member.
    package internal(set) var synced: Int?
    /// Another leader's entry replaced this one. The entry was never committed, so the write did not happen.
    package internal(set) var overwritten: Int?
    /// The term of the entry that replaced it.
    package internal(set) var overwritingTerm = Term.zero
    package internal(set) var committed: Int?
    /// The members that had the entry on disk when it was committed, as far as the leader knew: those of the quorum,
    /// and perhaps learners.
    package internal(set) var holders: [MemberID] = []
    /// What completed the quorum: `synced`, or the arrival of a follower's acknowledgement.
    package internal(set) var decided: Int?
    /// The committed entry was passed to the state machine.
    package internal(set) var applyIssued: Int?
    /// The comparisons that the transaction evaluated, in their order.
    package internal(set) var comparisons: [Int] = []
    /// The transaction chose its branch.
    package internal(set) var compared: Int?
    /// A compaction was scheduled.
    package internal(set) var compacted: Int?
    /// The revisions that the request wrote.
    package internal(set) var written: [Int] = []
    package internal(set) var applied: Int?
    /// Events were sent to watchers.
    package internal(set) var watched: [Int] = []
    package internal(set) var replied: Int?
    /// The request was rejected.
    package internal(set) var rejected: Int?
    /// The response was written to the socket.
    package internal(set) var flushed: Int?
    /// The backend closed the batch of pages that contains the request's effects. This happens after the response.
    package internal(set) var pagesIssued: Int?
    /// That batch is durable.
    package internal(set) var pagesDurable: Int?
    /// What each follower did for the entry.
    package internal(set) var followers: [FollowerPath] = []

    /// The follower whose acknowledgement completed the quorum. Nil if the leader's own sync completed it.
    package var decidingFollower: FollowerPath? {
        followers.first { $0.replyReceived != nil && $0.replyReceived == decided }
    }
}

/// One read. Unless noted otherwise, each number is the position of an event in the history, and nil means that the
/// trace does not contain it.
package struct ReadPath: Hashable, Sendable {
    /// The lane of the member that received the request.
    package let lane: Int
    package let received: Int
    package let request: RequestReceived
    /// The read began to wait for a read index.
    package internal(set) var queued: Int?
    /// The batch of reads that it waits with. One read index serves a whole batch.
    package internal(set) var batch: UInt64 = 0
    /// The member requested a read index for the batch.
    package internal(set) var requested: Int?
    /// The messages that were needed to get the read index, from all lanes. Each element is the sending of a message,
    /// or its receipt if the sending was not recorded.
    package internal(set) var messages: [Int] = []
    /// What became of the messages whose sending was recorded.
    package internal(set) var deliveries: [Int: DeliveryStatus] = [:]
    /// The number of the round of heartbeats that confirmed the leader, or 0.
    package internal(set) var round: UInt64 = 0
    /// The members whose replies confirmed the leader, in the order of their arrival.
    package internal(set) var confirming: [MemberID] = []
    /// The leader began a round of heartbeats to confirm that it still leads. If the member that received the read is
    /// not the leader, this event is in the leader's lane.
    package internal(set) var roundStarted: Int?
    /// A quorum answered the heartbeats; in the same lane as `roundStarted`.
    package internal(set) var roundConfirmed: Int?
    /// The read index is known. A member without peers that has applied everything knows it without asking.
    package internal(set) var indexKnown: Int?
    package internal(set) var index = LogIndex.zero
    /// The state machine applied the entries up to the read index. Nil if it had already applied them.
    package internal(set) var caughtUp: Int?
    /// The keys were read from the store.
    package internal(set) var evaluated: Int?
    package internal(set) var replied: Int?
    /// The request was rejected.
    package internal(set) var rejected: Int?
    /// The response was written to the socket.
    package internal(set) var flushed: Int?
}

extension CausalHistory {
    /// The arrivals of all requests with the given methods, in causal order.
    package func requests(_ methods: Set<TraceMethod>) -> [Int] {
        order.map(Int.init).filter { event in
            payload(RequestReceived.self, at: event).map { methods.contains($0.method) } ?? false
        }
    }

    // MARK: - A write

    /// Follows one write. Returns nil if `received` is not the arrival of a request.
    ///
    /// The CRITICAL PATH is the chain of events that determined how long the client waited. The leader's disk and the
    /// followers work in parallel, and an entry is committed once a quorum has stored it. The event that completed the
    /// quorum is the last one before the commit that could do so: either the leader's own sync or the arrival of a
    /// follower's acknowledgement. Anything later did not delay the client.
    package func writePath(from received: Int) -> WritePath? {
        let arrival = record(at: received)
        guard case .requestReceived(let request) = arrival.event else { return nil }
        let lane = self.lane(of: received)
        var path = WritePath(lane: lane, received: received, request: request)
        walkWrite(&path, arrival.sequence)
        if let entry = path.applied.map(appliedEntry) {
            path.comparisons = entry.comparisons
            path.compared = entry.decision
        }
        findQuorum(&path)
        return path
    }

    /// Finds what the followers did, and which copies of the entry the commit counted.
    func findQuorum(_ path: inout WritePath) {
        if path.index != .zero { findFollowers(&path) }
        if let committed = path.committed {
            // The last event before the commit that could have completed the quorum.
            let candidates = [path.synced].compactMap { $0 } + path.followers.compactMap(\.replyReceived)
            path.decided = candidates.filter { $0 < committed }.max()
            path.holders = path.synced.map { $0 < committed } == true ? [lanes[path.lane].member] : []
            path.holders += path.followers.filter { $0.replyReceived ?? committed < committed }.map(\.member)
        }
    }

    private func walkWrite(_ path: inout WritePath, _ number: EventSequence) {
        var walk = WritePathBuilder(path, number)
        for event in (path.received + 1)..<max(path.received + 1, lanes[path.lane].events.upperBound) {
            guard let facts = requestPathEvent(at: event) else { continue }
            walk.process(facts, at: event)
            if walk.path.flushed == nil { continue }
            // The backend closes its batches about every 100 ms, so the pages are usually found soon. After 200,000
            // events the search stops. A request that was rejected before it was proposed has no pages.
            let hasNone = walk.path.rejected != nil && walk.path.proposed == nil
            if hasNone || walk.path.pagesDurable != nil || event - path.received > 200_000 { break }
        }
        path = walk.path
    }

    /// The event, if its kind can be part of a request's path. Other kinds are not decoded.
    func requestPathEvent(at event: Int) -> Event? {
        isAny(of: kindsOfPaths, event) ? record(at: event).event : nil
    }

    /// Finds what the leader sent to each follower, and which acknowledgements it received.
    private func findFollowers(_ path: inout WritePath) {
        guard let appended = path.appended ?? path.proposed else { return }
        var found: [MemberID: FollowerPath] = [:]
        var rejecting: Set<MemberID> = []
        // After a timeout, the commit comes later than the response.
        let end = max(path.flushed ?? lanes[path.lane].events.upperBound, path.committed ?? 0)
        let carriesEntry = { [index = path.index] (sent: TraceMessage) in
            sent.type == .app && sent.index < index
                && index.rawValue <= sent.index.rawValue &+ UInt64(clamping: sent.entries)
        }
        // A follower that the quorum did not need may get the entry after the response. Search 5000 more events for it.
        for event in appended..<min(lanes[path.lane].events.upperBound, max(end, appended) + 5000) {
            if event == path.overwritten { break }
            // Copies that it collects as the leader of a later term came too late for this one.
            if let change = payload(RoleChanged.self, at: event), change.isElection, change.term > path.term { break }
            if let sent = payload(RaftMessageSent.self, at: event)?.message, carriesEntry(sent) {
                // The leader repeats an append that was rejected or did not arrive.
                if let known = found[sent.to] {
                    let isRepeated = rejecting.remove(sent.to) != nil || known.received == nil && event < end
                    guard isRepeated, known.replyReceived == nil else { continue }
                }
                found[sent.to] = FollowerPath(
                    member: sent.to, sent: event, firstSent: found[sent.to]?.firstSent ?? event,
                    received: receipt(of: event))
            } else if let reply = payload(RaftMessageReceived.self, at: event)?.message, reply.type == .appResp,
                let known = found[reply.from], known.replyReceived == nil
            {
                if reply.reject, reply.index == content(known.sent)?.index { rejecting.insert(reply.from) }
                guard !reply.reject, reply.index >= path.index, reply.term >= path.term else { continue }
                // After the response, the diagram no longer follows the repetitions of a lost append.
                if event >= end, message(sentAt: known.sent)?.delivery == .lost { continue }
                found[reply.from]?.replyReceived = event
                found[reply.from]?.acknowledged = partner(of: event)
            }
        }
        path.followers = found.values.sorted { $0.sent < $1.sent }.map { follower in
            var follower = follower
            follower.delivery = deliveryStatus(
                of: follower.sent, repliedAt: follower.replyReceived, since: appended, isAlike: carriesEntry)
            followDisk(&follower, path.index, path.term)

            // A follower can answer an append without storing it, and then get the entry from a later one.
            let receipt = follower.issued.flatMap { issued in
                earlier(than: issued, within: issued - (follower.received ?? issued)).first {
                    payload(RaftMessageReceived.self, at: $0).map { carriesEntry($0.message) } == true
                }
            }
            if let receipt, let sending = partner(of: receipt), lane(of: sending) == path.lane {
                follower.sent = sending
                follower.received = receipt
                follower.delivery = .received
            }
            return follower
        }
    }

    /// The event with which a message arrived. Nil if it did not, or if its receiver is paused and has not noticed it.
    private func receipt(of sending: Int) -> Int? { partner(of: sending).flatMap { isSuspended($0) ? nil : $0 } }

    private func waitsForPause(_ sending: Int) -> Bool { partner(of: sending).map(isSuspended) ?? false }

    /// Finds when a follower wrote and synced the entry. Its sync may be missing from the trace, so the search is
    /// limited.
    private func followDisk(_ follower: inout FollowerPath, _ index: LogIndex, _ term: Term) {
        guard let received = follower.received else { return }
        var ticket: UInt64 = 0
        for event in received..<min(received + 200_000, lanes[lane(of: received)].events.upperBound) {
            switch requestPathEvent(at: event) {
            // It rejected this entry, and is about to store another one in its place.
            case .entriesAppended(let entries) where follower.issued == nil && entries.term(at: index) ?? term != term:
                return
            case .writeIssued(let write) where follower.issued == nil && write.covers(index):
                follower.issued = event
                ticket = write.ticket
            case .logSynced(let sync) where follower.issued != nil && sync.ticket >= ticket:
                follower.synced = event
                return
            default: break
            }
        }
    }

    /// Whether the traces show what became of a write on every member to which it was sent.
    package func isComplete(_ path: WritePath) -> Bool {
        path.followers.allSatisfy { follower in
            if isInferred(follower.member) || waitsForPause(follower.sent) { return true }
            if follower.received == nil { return message(sentAt: follower.sent)?.delivery != .notRecorded }
            return follower.synced != nil && follower.replyReceived != nil
        }
    }

    // MARK: - A read

    /// Follows one read. Returns nil if `received` is not the arrival of a request.
    package func readPath(from received: Int) -> ReadPath? {
        let arrival = record(at: received)
        guard case .requestReceived(let request) = arrival.event else { return nil }
        var path = ReadPath(lane: lane(of: received), received: received, request: request)
        let number = arrival.sequence
        var evaluated: Int?
        events: for event in (received + 1)..<max(received + 1, lanes[path.lane].events.upperBound) {
            switch requestPathEvent(at: event) {
            case .readQueued(let queued) where queued.request == number:
                path.queued = event
                path.batch = queued.batch
            case .readIndexRequested(let requested) where path.queued != nil && requested.batch == path.batch:
                path.requested = event
            case .readIndexKnown(let known) where path.queued != nil && known.batch == path.batch:
                path.indexKnown = event
                path.index = known.index
            case .readIndexKnown(let known) where known.batch == 0 && record(at: event).causes.contains(number):
                path.indexKnown = event
                path.index = known.index
            case .entriesApplied(let now)
            where path.indexKnown != nil && path.caughtUp == nil && evaluated == nil && now.applied >= path.index:
                path.caughtUp = event
            case .rangeEvaluated(let range) where range.key == request.key && range.rangeEnd == request.rangeEnd:
                evaluated = event
            case .requestRejected(let rejected) where rejected.request == number: path.rejected = event
            case .requestCompleted(let replied) where replied.request == number:
                path.replied = event
                path.evaluated = evaluated
            case .responsesSent where path.replied != nil || path.rejected != nil:
                path.flushed = event
                break events
            default: break
            }
        }
        findReadIndexMessages(&path)
        return path
    }

    /// Whether the traces show what became of every message of a read, and the state of its receiver.
    package func isComplete(_ path: ReadPath) -> Bool {
        path.messages.allSatisfy { event in
            guard let sent = message(sentAt: event) else { return false }
            return isInferred(sent.content.to) || waitsForPause(event)
                || sent.delivery != .notRecorded && isRecorded(sent.content.to, at: path.received)
        }
    }

    /// Finds the messages that requested and delivered the read index, and the round of heartbeats in between. If the
    /// member had entries left to apply first, the messages that brought them are included.
    private func findReadIndexMessages(_ path: inout ReadPath) {
        guard let requested = path.requested ?? path.queued else { return }
        let end = path.indexKnown ?? path.rejected ?? path.flushed ?? lanes[path.lane].events.upperBound
        /// Where each attempt arrived.
        var arrivals: [Int] = []
        var response: Int?
        for event in requested..<max(requested, end) {
            if let sent = payload(RaftMessageSent.self, at: event), sent.message.type == .readIndex {
                // The requests of later batches only matter to this read if its own request never arrived.
                if !arrivals.isEmpty, isRequestOfLaterBatch(event, than: requested) { continue }
                path.messages.append(event)
                if let arrival = partner(of: event) { arrivals.append(arrival) }
            } else if payload(RaftMessageReceived.self, at: event)?.message.type == .readIndexResp {
                response = event
            }
        }
        if !path.messages.isEmpty {
            if path.indexKnown != nil, let response {
                path.messages.append(partner(of: response) ?? response)
                // The round that was confirmed last before the response belongs to it.
                if let sent = partner(of: response),
                    let first = arrivals.first(where: { lane(of: $0) == lane(of: sent) && $0 < sent })
                {
                    findRound(first..<sent, &path)
                }
            } else if let arrival = arrivals.first(where: { roles(after: $0)[member(at: $0)]?.role == .leader })
                ?? arrivals.last
            {
                findRound(after: arrival, &path)
            }
        } else if let known = path.indexKnown {
            findRound(requested..<max(requested, known), &path)
        } else {
            findRound(after: requested, &path)
        }
        if let round = path.roundStarted { addHeartbeats(of: round, &path) }
        addEntries(&path)
        for event in path.messages {
            guard let sent = payload(RaftMessageSent.self, at: event)?.message else { continue }
            let reply = path.messages.first { other in
                guard sent.type == .heartbeat, lane(of: other) == lane(of: event) else { return false }
                return content(other).map { $0.type == .heartbeatResp && $0.from == sent.to } ?? false
            }
            path.deliveries[event] = deliveryStatus(of: event, repliedAt: reply, since: path.roundStarted ?? event) {
                $0.type == .heartbeat && $0.round == sent.round
            }
        }
    }

    private func isRequestOfLaterBatch(_ event: Int, than requested: Int) -> Bool {
        event - 1 > requested && payload(ReadIndexRequested.self, at: event - 1) != nil
    }

    /// Finds the last round that was confirmed between two events of the leader.
    private func findRound(_ events: Range<Int>, _ path: inout ReadPath) {
        for earlier in events.reversed() {
            if let confirmed = payload(ReadRoundConfirmed.self, at: earlier), path.roundConfirmed == nil {
                path.roundConfirmed = earlier
                path.round = confirmed.round
            } else if let started = payload(ReadRoundStarted.self, at: earlier), started.round == path.round {
                path.roundStarted = earlier
                return
            }
        }
    }

    /// Finds the next round that began. It may never have been confirmed.
    private func findRound(after event: Int, _ path: inout ReadPath) {
        for later in event..<lanes[lane(of: event)].events.upperBound {
            if let started = payload(ReadRoundStarted.self, at: later), path.roundStarted == nil {
                path.roundStarted = later
                path.round = started.round
            } else if payload(ReadRoundConfirmed.self, at: later)?.round == path.round, path.roundStarted != nil {
                path.roundConfirmed = later
                return
            }
        }
    }

    /// Adds the heartbeats of a round, and the replies that arrived before the read index was known. The leader's trace
    /// has both, so they are known even if those of the followers end too early.
    private func addHeartbeats(of start: Int, _ path: inout ReadPath) {
        let ends = [path.indexKnown, path.rejected, path.messages.last]
        for event in start..<min(start + 5000, lanes[lane(of: start)].events.upperBound) {
            if ends.contains(event) { break }
            if let sent = payload(RaftMessageSent.self, at: event)?.message {
                guard sent.type == .heartbeat, sent.round == path.round else { continue }
                path.messages.append(event)
                if let lost = lostReply(to: event, path.round) { path.messages.append(lost) }
            } else if let reply = payload(RaftMessageReceived.self, at: event)?.message {
                guard reply.type == .heartbeatResp, reply.round == path.round else { continue }
                path.messages.append(partner(of: event) ?? event)
                if event < path.roundConfirmed ?? .max { path.confirming.append(reply.from) }
            }
        }
    }

    /// The reply to a heartbeat, if it did not arrive.
    private func lostReply(to heartbeat: Int, _ round: UInt64) -> Int? {
        guard let received = partner(of: heartbeat), !isSuspended(received) else { return nil }
        let events = lanes[lane(of: received)].events
        let reply = (received..<min(received + 50, events.upperBound)).first { event in
            let sent = payload(RaftMessageSent.self, at: event)?.message
            return sent?.type == .heartbeatResp && sent?.round == round
        }
        return reply.flatMap { partner(of: $0) == nil ? $0 : nil }
    }

    /// Adds the last messages that brought entries for which the read had to wait.
    private func addEntries(_ path: inout ReadPath) {
        guard let known = path.indexKnown, let end = path.caughtUp, let state = payload(ReadIndexKnown.self, at: known)
        else {
            return
        }
        let begin = min(path.requested ?? known, end)
        let received = (begin..<end).filter { event in
            guard let message = payload(RaftMessageReceived.self, at: event)?.message, message.type == .app else {
                return false
            }
            let last = message.index.rawValue &+ UInt64(clamping: message.entries)
            return message.entries > 0 && last > state.applied.rawValue && message.index < state.index
        }
        path.messages += received.suffix(3).map { partner(of: $0) ?? $0 }
    }
}

/// The kinds of events that can be part of a request's path.
private let kindsOfPaths = EventKinds(
    EntriesTruncated.kind, CompactionScheduled.kind, EntriesAppended.kind, WriteIssued.kind,
    LogSynced.kind, CommitAdvanced.kind, ApplyIssued.kind, EntriesApplied.kind, RevisionWritten.kind,
    EntryApplied.kind, WatchEventsSent.kind, RequestProposed.kind, RequestRejected.kind, RequestCompleted.kind,
    ResponsesSent.kind, PagesIssued.kind, PagesDurable.kind, RaftMessageSent.kind, ReadQueued.kind,
    ReadIndexRequested.kind, ReadIndexKnown.kind, RangeEvaluated.kind)
