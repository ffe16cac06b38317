// Causes.swift: why an event happened.
//
// Some causes are recorded: a message is received because it was sent, and an event can name earlier ones
// (Envelope.swift). Many events of Raft name none. But a member handles one input at a time, so the cause is the last
// input before the event, if such an input can have that effect:
//
//     n2   receives a vote request  <---.        receives a heartbeat
//          becomes follower in term 3 --|        election timeout          no input: a timer caused it
//          grants its vote -------------'
//
// Such a cause is marked as inferred. If no input fits, the cause stays unknown, because a wrong reason misleads
// more than a missing one.
//
// A CAUSE MUST EXPLAIN. That a message was sent does not say why it arrives, so a receipt has the cause of its sending.
// A timeout has no input at all. Its cause is a silence, and the fault that began the silence if there is one.
//
// READ NEXT  WritePathBuilder.swift

package import Identifiers
import Trace

/// The event that led to another one.
package struct Cause: Hashable, Sendable {
    package enum Link: Hashable, Sendable {
        /// The traces name it.
        case recorded
        /// It is the input that the member was handling.
        case inferred
        /// The effect is a timeout after the member received nothing from `leader`. The cause is a fault, or else the last
        /// message of that leader. The duration is nil if the trace has no times.
        case silence(of: MemberID, nanoseconds: Int64?)
        /// The effect is a message that never arrived, and the cause is the fault that was in its way.
        case loss
        /// The effect is a sync, and the cause is the fault that made it slow.
        case delay
        /// The effect is the first message that arrives after a fault, and the cause is the end of that fault.
        case recovery
    }

    /// Its position in the history.
    package let event: Int
    package let link: Link
}

extension CausalHistory {
    /// Nil if the traces show no cause.
    package func cause(of event: Int) -> Cause? {
        switch record(at: event).event {
        // The person or the program that did these things is not in the traces.
        case .faultInjected, .memberStarted, .memberStopped, .requestReceived, .requestCancelled: nil
        // These continue or repeat the previous event, or contain their reason.
        case .raftMessageTransmitted, .writeIssued, .writeDurable, .pagesDurable, .entriesApplied, .requestRejected: nil
        case .raftMessageReceived(let received):
            recovery(before: event, received.message) ?? partner(of: event).flatMap(input)
        case .raftMessageSent(let sent): loss(of: event, sent.message) ?? input(of: event)
        case .timeoutFired(let fired): silence(before: event, in: fired.term)
        case .quorumLost: isolation(at: event)
        case .diskOverdue: diskFault(at: event, during: 0).map { Cause(event: $0, link: .recorded) }
        case .logSynced(let sync):
            diskFault(at: event, during: Int64(clamping: sync.nanoseconds)).map { Cause(event: $0, link: .delay) }
        case .watchEventsSent: writes(reportedBy: event).first.map { Cause(event: $0, link: .recorded) }
        // It names the question for the read index, but the answer explains more.
        case .readIndexKnown: inferredCause(of: event) ?? namedCause(of: event)
        case .entriesAppended(let appended): request(for: appended, at: event) ?? input(of: event)
        case .applyIssued(let entries): commit(of: entries.last, before: event)
        case .entryApplied(let entry): commit(of: entry.index, before: event)
        case .revisionWritten, .comparisonEvaluated, .txnDecided, .leaseGranted, .leaseRevoked, .compactionScheduled,
            .configurationChanged, .alarmChanged, .authChanged:
            commit(ofEntryWith: event)
        default: input(of: event)
        }
    }

    // MARK: Faults

    private func silence(before timeout: Int, in term: Term) -> Cause? {
        let last = earlier(than: timeout, within: 20_000).first { event in
            content(event).map { [.app, .heartbeat, .snap].contains($0.type) && $0.term == term } ?? false
        }
        // If the member sent that message, it was the leader itself.
        guard let last, let message = payload(RaftMessageReceived.self, at: last)?.message else { return nil }
        let begin = moments[last]
        let end = moments[timeout]
        let fault = faults.first { fault in
            guard fault.separates(message.from, from: message.to), isDisplayed(fault.begin, before: timeout) else {
                return false
            }
            // A leader that has started again is a follower, so its crash explains the silence after that, too.
            let moment = moments[fault.begin]
            let isRestarted = isProcessExit(fault.begin) && (begin...max(begin, end)).contains(moment)
            // A fault that came late in the silence did not begin it.
            return (isActive(fault, at: end) || isRestarted) && moment &- begin <= max((end &- begin) / 2, 500_000_000)
        }
        return Cause(
            event: fault?.begin ?? last, link: .silence(of: message.from, nanoseconds: elapsed(from: last, to: timeout))
        )
    }

    /// The newest of the faults that separate a leader from a majority, preferably one of the leader itself.
    private func isolation(at event: Int) -> Cause? {
        let leader = lanes[lane(of: event)].member
        let others = Set(lanes.map(\.member)).subtracting([leader])
        let faults = faults(at: event).filter { fault in others.contains { fault.separates(leader, from: $0) } }
        let missing = others.count { other in faults.contains { $0.separates(leader, from: other) } }
        guard 2 * missing > others.count else { return nil }
        return (faults.last { $0.member == leader } ?? faults.last).map { Cause(event: $0.begin, link: .inferred) }
    }

    private func loss(of sending: Int, _ content: TraceMessage) -> Cause? {
        guard !faults.isEmpty, message(sentAt: sending)?.delivery == .lost else { return nil }
        // A paused member receives its messages later.
        let fault = faults(at: sending).first {
            $0.separates(content.from, from: content.to) && ($0.target != .process || isProcessExit($0.begin))
        }
        return fault.map { Cause(event: $0.begin, link: .loss) }
    }

    private func recovery(before receipt: Int, _ message: TraceMessage) -> Cause? {
        guard message.type == .heartbeat || message.type == .app else { return nil }
        let ends = faults.filter { $0.separates(message.from, from: message.to) }.compactMap(\.end)
        guard let end = ends.filter({ isDisplayed($0, before: receipt) }).max(by: { moments[$0] < moments[$1] }),
            moments[receipt] &- moments[end] < 1_000_000_000, !isProcessExit(end)
        else { return nil }
        let previous = earlier(than: receipt, within: 2000).first {
            moments[$0] < moments[end] || payload(RaftMessageReceived.self, at: $0)?.message.from == message.from
        }
        return previous.flatMap { moments[$0] < moments[end] ? Cause(event: end, link: .recovery) : nil }
    }

    /// The fault of a member's disk that was active when a write began that ended at an event. A hanging disk explains
    /// more than a slow one.
    private func diskFault(at event: Int, during nanoseconds: Int64) -> Int? {
        let member = lanes[lane(of: event)].member
        let own = faults.filter { $0.member == member && isActive($0, at: moments[event] &- nanoseconds) }
        return (own.last { $0.target == .hangingDisk } ?? own.last { $0.target.isDisk })?.begin
    }

    // MARK: The state machine

    /// The event with which a member learned that an entry is committed.
    private func commit(of index: LogIndex, before event: Int) -> Cause? {
        var first: Int?
        for other in earlier(than: event, within: 2000) {
            guard let advanced = payload(CommitAdvanced.self, at: other) else { continue }
            if advanced.commit < index { break }
            first = other
        }
        return first.map { Cause(event: $0, link: .recorded) }
    }

    /// The commit of the entry that was being applied at an event. A transaction that only reads has no entry.
    private func commit(ofEntryWith event: Int) -> Cause? {
        let later = (event..<lanes[lane(of: event)].events.upperBound).prefix(200)
        let end = later.first { isAny(of: Self.endsOfWork, $0) }
        return payload(EntryApplied.self, at: end).flatMap { commit(of: $0.index, before: event) }
    }

    private static let endsOfWork = EventKinds(EntryApplied.kind, RequestCompleted.kind, RequestRejected.kind)

    // MARK: Inputs

    /// A leader appends an entry first, and then reports for which request.
    private func request(for appended: EntriesAppended, at event: Int) -> Cause? {
        let later = (event..<lanes[lane(of: event)].events.upperBound).dropFirst().prefix(50)
        let proposal = later.prefix { payload(EntriesAppended.self, at: $0) == nil }
            .first { payload(RequestProposed.self, at: $0)?.index == appended.first }
        return proposal.flatMap(namedCause).flatMap { $0.event < event ? $0 : nil }
    }

    private func input(of event: Int) -> Cause? { namedCause(of: event) ?? inferredCause(of: event) }

    private func namedCause(of event: Int) -> Cause? {
        let named = record(at: event).causes.max().flatMap { self.event($0, inLane: lane(of: event)) }
        return named.map { Cause(event: $0, link: .recorded) }
    }

    /// The input that the member was handling. A step after that input explains more: the last vote elects a leader.
    private func inferredCause(of event: Int) -> Cause? {
        let input = earlier(than: event, within: 200).first { isAny(of: Self.inputs, $0) }
        let effect = record(at: event)
        let since = earlier(than: event, within: input.map { event - $0 } ?? 200)
        let cause = since.first { ($0 == input || isAny(of: Self.steps, $0)) && leads($0, to: effect) }
        return cause.map { Cause(event: $0, link: .inferred) }
    }

    private static let inputs = EventKinds(
        RaftMessageReceived.kind, TimeoutFired.kind, QuorumLost.kind, DiskOverdue.kind, WriteDurable.kind,
        RequestReceived.kind)
    private static let steps = EventKinds(
        VoteCounted.kind, VoteDecided.kind, RoleChanged.kind, EntriesAppended.kind, TransferChanged.kind)

    private func isReceipt(_ event: Int, of types: [TraceMessageType]) -> Bool {
        payload(RaftMessageReceived.self, at: event).map { types.contains($0.message.type) } ?? false
    }

    /// Whether Raft reacts to an earlier event in this way.
    private func leads(_ earlier: Int, to effect: TraceRecord) -> Bool {
        switch (record(at: earlier).event, effect.event) {
        case (let cause, .roleChanged(let changed)): leads(cause, toRole: changed)
        case (.diskOverdue, .transferChanged), (.writeDurable, .commitAdvanced): true
        case (.roleChanged(let changed), .entriesAppended): changed.role == .leader
        case (.roleChanged, .voteCounted(let vote)), (.writeDurable, .voteCounted(let vote)): vote.peer == effect.member
        case (_, .voteCounted): isReceipt(earlier, of: [.voteResp, .preVoteResp])
        case (_, .voteDecided), (_, .voteIgnored): isReceipt(earlier, of: [.vote, .preVote])
        case (_, .leaderKnown): isReceipt(earlier, of: [.app, .heartbeat, .snap])
        case (_, .entriesAppended), (_, .entriesTruncated): isReceipt(earlier, of: [.app, .prop])
        case (_, .commitAdvanced): isReceipt(earlier, of: [.app, .appResp, .heartbeat])
        case (_, .readRoundConfirmed), (_, .readIndexKnown): isReceipt(earlier, of: [.heartbeatResp, .readIndexResp])
        case (_, .snapshotRestored): isReceipt(earlier, of: [.snap])
        case (let cause, .raftMessageSent(let sent)): leads(cause, toSending: sent.message)
        default: false
        }
    }

    private func leads(_ cause: Event, toRole changed: RoleChanged) -> Bool {
        switch (cause, changed.role) {
        case (.timeoutFired, .preCandidate), (.timeoutFired, .candidate): true
        case (.quorumLost, .follower), (.diskOverdue, .follower): true
        case (.voteCounted(let vote), .candidate): vote.granted && vote.pre
        case (.voteCounted(let vote), .leader): vote.granted && !vote.pre
        case (.voteCounted(let vote), .follower): !vote.granted
        case (.raftMessageReceived(let received), .candidate): received.message.type == .timeoutNow
        // A member that steps down on its own stays in the term of the last reply, too. That reply is not the cause.
        case (.raftMessageReceived(let received), .follower):
            received.message.term == changed.term && (changed.leader != .none || changed.vote == .none)
        default: false
        }
    }

    private func leads(_ cause: Event, toSending message: TraceMessage) -> Bool {
        switch (cause, message.type) {
        case (.roleChanged, .vote), (.roleChanged, .preVote): true
        case (.voteDecided, .voteResp), (.voteDecided, .preVoteResp): true
        case (.entriesAppended, .app), (.entriesAppended, .appResp): true
        case (.transferChanged(let transfer), .timeoutNow): transfer.target == message.to
        case (.raftMessageReceived(let received), .appResp), (.raftMessageReceived(let received), .heartbeatResp):
            received.message.from == message.to
        case (.raftMessageReceived(let received), .app), (.raftMessageReceived(let received), .snap):
            received.message.from == message.to && [.appResp, .heartbeatResp].contains(received.message.type)
        default: false
        }
    }
}
