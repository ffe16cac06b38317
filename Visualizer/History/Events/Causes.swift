// Causes.swift: finds the earlier event that explains why an event happened.
//
// Some trace events name their causes (Envelope.swift), but many of Raft's don't. We can usually infer one, because a
// member handles one input at a time. The cause is the latest input, such as a message or a timeout, provided that Raft
// can react to that input in this way:
//
//     receives a vote request       <--.          receives a heartbeat
//     becomes a follower in term 3  ---|          election timeout           heartbeats don't cause timeouts,
//     grants its vote  ----------------'                                     so these two aren't linked
//
// If no input fits, we report no cause, since a wrong explanation is worse than none.
//
// A cause should also tell the reader something. "It was sent" doesn't explain why a message arrived, so a receive
// event takes the cause of its send event. Timeouts, lost messages and slow fsyncs are best explained by a fault, such
// as a crash or a cut link (FaultCauses.swift).
//
// Events are passed around as indexes into the history.
//
// READ NEXT  FaultCauses.swift

package import Identifiers
package import Trace

/// The event that led to another event, the effect.
package struct Cause: Hashable, Sendable {
    /// How the cause is related to the effect.
    package enum Link: Hashable, Sendable {
        /// The link follows directly from what the traces record.
        case recorded
        /// We deduced the link, usually from the input that the member was handling.
        case inferred
        /// The effect is an election timeout after hearing nothing from this leader. The cause is a fault, or else the
        /// leader's last message. The duration is nil if the trace has no timestamps.
        case silence(of: MemberID, nanoseconds: Int64?)
        /// The effect is a message that never arrived, and the cause is the fault that blocked it.
        case loss
        /// The effect is an fsync, and the cause is the fault that slowed it down.
        case delay
        /// The effect is the first message to get through after a fault, and the cause is the end of that fault.
        case recovery
    }

    package let event: Int
    package let link: Link
}

/// How many of a member's events each search examines. Higher limits would find more distant causes on a busy member,
/// but would slow down every search that finds nothing.
private enum SearchLimit {
    /// Back from an event to the input being handled.
    static let input = 200
    /// Back from applying an entry to its commit.
    static let commit = 2000
    /// Forward from a state machine event to the end of its entry or request.
    static let endOfOperation = 200
    /// Forward from an append to its `request-proposed`.
    static let proposal = 50
}

extension CausalHistory {
    /// The best explanation for `event`, or nil if the traces don't offer one.
    package func cause(of event: Int) -> Cause? {
        switch record(at: event).event {
        // These come from a user or client outside the cluster, which has no trace.
        case .faultInjected, .memberStarted, .memberStopped, .requestReceived, .requestCancelled: nil
        // These need no explanation: they just follow up on an earlier event, or state their own reason.
        case .raftMessageTransmitted, .writeIssued, .writeDurable, .pagesDurable, .entriesApplied, .requestRejected: nil

        // Events that a fault may explain.
        case .raftMessageReceived(let received):
            causeOfRecovery(received.message, receivedAt: event) ?? partner(of: event).flatMap(directCause)
        case .raftMessageSent(let sent): causeOfLoss(sent.message, sentAt: event) ?? directCause(of: event)
        case .timeoutFired(let fired): causeOfTimeout(at: event, in: fired.term)
        case .quorumLost: causeOfQuorumLoss(at: event)
        case .diskOverdue: causeOfDiskDelay(endingAt: event, nanoseconds: 0, link: .recorded)
        case .logSynced(let sync):
            causeOfDiskDelay(endingAt: event, nanoseconds: Int64(clamping: sync.nanoseconds), link: .delay)

        // The state machine acts because an entry was committed.
        case .applyIssued(let entries): commitCause(of: entries.last, before: event)
        case .entryApplied(let entry): commitCause(of: entry.index, before: event)
        case .revisionWritten, .comparisonEvaluated, .txnDecided, .leaseGranted, .leaseRevoked, .compactionScheduled,
            .configurationChanged, .alarmChanged, .authChanged:
            commitCause(ofEntryBeingAppliedAt: event)

        case .watchEventsSent: writes(reportedBy: event).first.map { Cause(event: $0, link: .recorded) }
        // The recorded cause is the request for a read index, but the response to it is more informative.
        case .readIndexKnown: inferredCause(of: event) ?? recordedCause(of: event)
        case .entriesAppended(let appended): requestCause(of: appended, at: event) ?? directCause(of: event)
        default: directCause(of: event)
        }
    }

    // MARK: - Recorded causes

    private func directCause(of event: Int) -> Cause? { recordedCause(of: event) ?? inferredCause(of: event) }

    /// The latest of the causes that the event itself names.
    private func recordedCause(of effect: Int) -> Cause? {
        guard let sequence = record(at: effect).causes.max() else { return nil }
        guard let cause = event(sequence, inBoot: boot(of: effect)) else { return nil }
        return Cause(event: cause, link: .recorded)
    }

    /// The event at which the member learned that the entry at `index` was committed.
    private func commitCause(of index: LogIndex, before event: Int) -> Cause? {
        // The commit index may have advanced again since, so keep going back to the first one that covers the entry.
        var earliest: Cause?
        for candidate in earlier(than: event, within: SearchLimit.commit) {
            guard let advanced = payload(CommitAdvanced.self, at: candidate) else { continue }
            if advanced.commit < index { break }
            earliest = Cause(event: candidate, link: .recorded)
        }
        return earliest
    }

    /// The commit of the entry that the state machine was working on at `event`. Nil for a read-only transaction, which
    /// has no entry and ends with a reply instead.
    private func commitCause(ofEntryBeingAppliedAt event: Int) -> Cause? {
        let following = (event..<boots[boot(of: event)].events.upperBound).prefix(SearchLimit.endOfOperation)
        let end = following.first { isAny(of: operationEndKinds, $0) }
        guard let entry = payload(EntryApplied.self, at: end) else { return nil }
        return commitCause(of: entry.index, before: event)
    }

    /// The client request that made a leader append entries. We have to search forward, because the leader only reports
    /// which request it proposed after the append.
    private func requestCause(of appended: EntriesAppended, at appendEvent: Int) -> Cause? {
        for event in events(after: appendEvent, limit: SearchLimit.proposal) {
            if payload(EntriesAppended.self, at: event) != nil { break }
            guard payload(RequestProposed.self, at: event)?.index == appended.first else { continue }
            guard let request = recordedCause(of: event), request.event < appendEvent else { return nil }
            return request
        }
        return nil
    }

    // MARK: - Inferred causes

    /// The message that the member was handling at `event`. Nil if its latest input was something else, or may be
    /// missing from the trace. A tick leaves no event, so this only makes sense if `event` can't come from one.
    package func messageBeingHandled(at event: Int) -> TraceMessage? {
        let input = earlier(than: event, within: SearchLimit.input).first { isAny(of: inputKinds, $0) }
        return payload(RaftMessageReceived.self, at: input)?.message
    }

    /// The input that the member was handling at `event`, or one of the steps it has taken since.
    private func inferredCause(of event: Int) -> Cause? {
        let effect = record(at: event)

        // Prefer the nearest explanation. For example, "counted the deciding vote" says more about becoming the leader
        // than "received a message" does.
        for candidate in earlier(than: event, within: SearchLimit.input) {
            let isInput = isAny(of: inputKinds, candidate)
            guard isInput || isAny(of: intermediateStepKinds, candidate) else { continue }
            if canCause(candidate, effect: effect) { return Cause(event: candidate, link: .inferred) }

            // Anything further back was part of handling an earlier input.
            if isInput { break }
        }
        return nil
    }

    /// Whether Raft can react to the event `cause` with `effect`.
    private func canCause(_ cause: Int, effect: TraceRecord) -> Bool {
        func causeReceives(_ types: TraceMessageType...) -> Bool {
            guard let received = payload(RaftMessageReceived.self, at: cause) else { return false }
            return types.contains(received.message.type)
        }

        return switch (record(at: cause).event, effect.event) {
        case (let content, .roleChanged(let changed)): canCause(content, roleChange: changed)
        case (let content, .raftMessageSent(let sent)): canCause(content, send: sent.message)
        case (.diskOverdue, .transferChanged), (.writeDurable, .commitAdvanced): true
        // A new leader appends an empty entry.
        case (.roleChanged(let changed), .entriesAppended): changed.role == .leader
        // A candidate's own vote doesn't arrive in a message.
        case (.roleChanged, .voteCounted(let vote)), (.writeDurable, .voteCounted(let vote)): vote.peer == effect.member

        // The rest are reactions to messages. The types have etcd's names: `app` is an append and `prop` a proposal.
        case (_, .voteCounted): causeReceives(.voteResp, .preVoteResp)
        case (_, .voteDecided), (_, .voteIgnored): causeReceives(.vote, .preVote)
        case (_, .leaderKnown): causeReceives(.app, .heartbeat, .snap)
        case (_, .entriesAppended), (_, .entriesTruncated): causeReceives(.app, .prop)
        case (_, .commitAdvanced):
            causeReceives(.app, .appResp, .heartbeat) || causeReceives(.vote, .voteResp, .preVote, .preVoteResp)
        case (_, .readRoundConfirmed), (_, .readIndexKnown): causeReceives(.heartbeatResp, .readIndexResp)
        case (_, .snapshotRestored): causeReceives(.snap)
        default: false
        }
    }

    private func canCause(_ cause: Event, roleChange changed: RoleChanged) -> Bool {
        switch (cause, changed.role) {
        case (.timeoutFired, .preCandidate), (.timeoutFired, .candidate): true
        case (.quorumLost, .follower), (.diskOverdue, .follower): true
        // Winning the pre-vote starts the real election, and winning that makes a leader.
        case (.voteCounted(let vote), .candidate): vote.granted && vote.pre
        case (.voteCounted(let vote), .leader): vote.granted && !vote.pre
        case (.voteCounted(let vote), .follower): !vote.granted
        // A leadership transfer tells its target to campaign immediately.
        case (.raftMessageReceived(let received), .candidate): received.message.type == .timeoutNow
        // The message must have announced a leader or a new term, which clears the vote. Matching terms aren't enough,
        // since they also match when a member steps down by itself just after some unrelated reply.
        case (.raftMessageReceived(let received), .follower):
            received.message.term == changed.term && (changed.leader != .none || changed.vote == .none)
        default: false
        }
    }

    private func canCause(_ cause: Event, send message: TraceMessage) -> Bool {
        switch (cause, message.type) {
        case (.roleChanged, .vote), (.roleChanged, .preVote): true
        case (.voteDecided, .voteResp), (.voteDecided, .preVoteResp): true
        case (.entriesAppended, .app), (.entriesAppended, .appResp): true
        case (.transferChanged(let transfer), .timeoutNow): transfer.target == message.to
        case (.raftMessageReceived(let received), .appResp), (.raftMessageReceived(let received), .heartbeatResp):
            received.message.from == message.to
        // A follower's response can prompt the leader to send it more entries or a snapshot.
        case (.raftMessageReceived(let received), .app), (.raftMessageReceived(let received), .snap):
            received.message.from == message.to && [.appResp, .heartbeatResp].contains(received.message.type)
        default: false
        }
    }
}

/// Events that give a member something new to react to.
private let inputKinds = EventKinds(
    RaftMessageReceived.kind, TimeoutFired.kind, QuorumLost.kind, DiskOverdue.kind, WriteDurable.kind,
    RequestReceived.kind)

/// Reactions to an input that can cause further events themselves.
private let intermediateStepKinds = EventKinds(
    VoteCounted.kind, VoteDecided.kind, RoleChanged.kind, EntriesAppended.kind, TransferChanged.kind)

/// Events that end the work on one entry or request.
private let operationEndKinds = EventKinds(EntryApplied.kind, RequestCompleted.kind, RequestRejected.kind)
