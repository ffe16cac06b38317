// EventSites.swift: finds the code that decided a trace event.
//
// Several functions can record the same event, so we tell them apart by what the member did just before or after.
// That works because a member handles one input at a time:
//
//     receives an append, rejects it                `receiveAppend`, at the consistency check
//     receives an append, advances its commit       `receiveAppend`, where it adopts the leader's commit index
//     receives a heartbeat, advances its commit     `receiveHeartbeat`
//
// If those events are missing, or fit none of the patterns, we return nil rather than guess. An event (`Int`) is an
// index into the history.
//
// READ NEXT  RequestSites.swift

import Identifiers
import Trace

extension CodeFinder {
    /// Returns the code that decided the event that `cursor` returned last, if we know it.
    package func site(of current: AnnotatedEvent, in cursor: HistoryCursor) -> CodeSite? {
        guard isOurs(current.event) else { return nil }
        if case .voteDecided(let vote) = current.record.event, !vote.granted,
            case .voteRejection(let rejection) = cursor.context(of: current)
        {
            return site(of: rejection)
        }
        return cursor.replicas[current.record.member].flatMap { site(ofEvent: current.event, by: $0) }
    }

    /// Returns the code that decided an event. `member` is its member's state just afterward.
    package func site(ofEvent event: Int, by member: Replica) -> CodeSite? {
        guard isOurs(event) else { return nil }
        let isLeader = member.role == .leader
        return switch history.record(at: event).event {
        case .raftMessageSent, .raftMessageReceived: siteOfMessage(at: event)

        case .timeoutFired: .timesOut
        case .roleChanged: siteOfRoleChange(at: event)
        case .leaderKnown(let known): known.leader == .none ? .forgetsLeader : .learnsLeader
        case .voteDecided(let vote): vote.granted ? .grantsVote : .refusesVote
        case .voteIgnored: .ignoresCandidate
        case .voteCounted: .countsVotes
        case .quorumLost: .losesQuorum
        case .diskOverdue: .noticesHungDisk
        case .transferChanged(let transfer) where transfer.target != .none: siteOfTransfer(at: event)
        case .configurationChanged: .changesMembership

        case .entriesAppended where isLeader: siteOfLeadersAppend(at: event)
        case .entriesAppended: history.messageBeingHandled(at: event)?.type == .app ? .acceptsAppend : nil
        case .entriesTruncated: .truncates
        case .snapshotRestored: .restoresSnapshot
        case .writeIssued: .startsFsync
        case .logSynced: .fsyncs
        case .writeDurable(let write) where isLeader && write.index > member.commit: siteOfLeadersCopy(at: event)
        case .writeDurable: .finishesFsync
        case .commitAdvanced: isLeader ? .commits : siteOfFollowersCommit(at: event)

        case .requestReceived: siteOfArrival(at: event)
        case .requestCompleted, .requestRejected: siteOfReply(at: event)
        case .entryApplied: siteOfApply(at: event)
        case .readRoundStarted: .startsReadRound
        case .readRoundConfirmed: .confirmsReadRound
        case .readIndexKnown: siteOfReadIndex(at: event)
        case .rangeEvaluated: .scansKeys

        case .revisionWritten(let written): written.change == .put ? .addsVersion : .addsTombstone
        case .compactionScheduled: .compacts
        case .leaseRevoked: .revokesLease
        default: nil
        }
    }

    /// The member's event that's `offset` places after `event`, or before it if that's negative. Nil if it's missing.
    func neighbor(_ offset: Int, of event: Int) -> Event? {
        let sequence = EventSequence(rawValue: history.sequences[event] &+ UInt64(truncatingIfNeeded: offset))
        return history.event(sequence, inBoot: history.boot(of: event)).map { history.record(at: $0).event }
    }

    // MARK: - Roles

    func siteOfRoleChange(at event: Int) -> CodeSite? {
        // The loader adds a role change to a trace that has lost its beginning. A real one is never the first event.
        guard let change = history.payload(RoleChanged.self, at: event), neighbor(-1, of: event) != nil else {
            return nil
        }
        return switch change.role {
        case .preCandidate: .startsPreVote
        case .candidate: history.messageBeingHandled(at: event)?.type == .timeoutNow ? .campaignsOnRequest : .campaigns
        case .leader: change.isElection ? .wins : nil
        case .follower: siteOfBecomingFollower(change, at: event)
        }
    }

    private func siteOfBecomingFollower(_ change: RoleChanged, at event: Int) -> CodeSite? {
        // The member draws a new election timeout first, so the event before that one is the reason.
        switch neighbor(-2, of: event) {
        case .quorumLost: return .losesQuorum
        case .diskOverdue: return .yieldsWithoutSuccessor
        case .voteCounted(let vote) where !vote.granted && change.leader == .none: return .loses
        case nil: return nil
        default: break
        }

        // A new term clears the vote. Without one, a leader only steps down unprompted if it has been removed.
        guard let previous = history.payload(RoleChanged.self, at: history.roleChange(before: event)) else {
            return change.vote == .none ? siteOfNewTerm(change.term, at: event) : nil
        }
        if previous.term < change.term { return siteOfNewTerm(change.term, at: event) }
        if change.leader != .none { return .followsLeader }
        return previous.role == .leader ? .leavesAfterRemoval : nil
    }

    private func siteOfNewTerm(_ term: Term, at event: Int) -> CodeSite? {
        guard let message = history.messageBeingHandled(at: event), message.term == term else { return nil }
        return switch message.type {
        case .vote: .seesCandidatesTerm
        case .app, .heartbeat, .snap: .seesLeadersTerm
        default: .seesLaterTerm
        }
    }

    /// A message from the leader resets the election timer, unless it makes the member a follower to begin with.
    func siteOfContact(at event: Int) -> CodeSite? {
        guard case .roleChanged(let change) = neighbor(2, of: event), change.role == .follower else {
            return .hearsLeader
        }
        return siteOfRoleChange(at: event + 2)
    }

    func siteOfTransfer(at event: Int) -> CodeSite {
        if case .diskOverdue = neighbor(-1, of: event) { .yieldsToSuccessor } else { .transfers }
    }

    // MARK: - Logs

    /// Almost every entry comes from a proposal. The exceptions are a term's first entry, and the one that ends a
    /// joint configuration, which a leader appends by itself.
    func siteOfLeadersAppend(at event: Int) -> CodeSite? {
        switch neighbor(-1, of: event) {
        case .roleChanged(let change) where change.isElection: .appendsFirstEntry
        case .changeProposed(let proposal) where proposal.changes.isEmpty: nil
        case nil: nil
        default: .appendsProposal
        }
    }

    /// A leader's fsync counts as one more copy. It records that as its own progress, and then commits if it can.
    private func siteOfLeadersCopy(at event: Int) -> CodeSite {
        guard case .progressChanged = neighbor(1, of: event), let next = neighbor(2, of: event) else {
            return .finishesFsync
        }
        return if case .commitAdvanced = next { .finishesFsync } else { .writeAwaitsQuorum }
    }

    /// A follower only looks at an append's entries if they start at or after its commit index.
    func siteOfAcceptedAppend(receivedAt event: Int) -> CodeSite? {
        let reactions = history.events(after: event, limit: Self.reactionLimit)
        for reaction in reactions where history.hasEveryEvent(from: event, to: reaction) {
            if history.payload(EntriesAppended.self, at: reaction) != nil { return .acceptsAppend }
            if history.content(reaction) != nil { return siteOfMessage(at: reaction) }
        }
        return .handlesAppend
    }

    /// A member records at most this many events between receiving an append and storing its entries.
    private static let reactionLimit = 6

    /// Votes and snapshots can carry a commit index too, but that's rare, and we show no code for it.
    func siteOfFollowersCommit(at event: Int) -> CodeSite? {
        guard let message = history.messageBeingHandled(at: event),
            let commit = history.payload(CommitAdvanced.self, at: event)?.commit
        else { return nil }
        return switch message.type {
        case .heartbeat: .learnsCommitFromHeartbeat
        case .app: commit <= message.commit ? .learnsCommitFromAppend : .handlesAppend
        default: nil
        }
    }

    // MARK: - Messages

    /// Returns the code that sent a message, given either its send event or its receive event.
    func siteOfMessage(at event: Int) -> CodeSite? {
        let isReceived = history.payload(RaftMessageReceived.self, at: event) != nil
        guard let send = isReceived ? history.partner(of: event) : event, isOurs(send),
            let message = history.content(send)
        else { return nil }

        return switch message.type {
        case .preVote: .requestsPreVotes
        case .vote: .requestsVotes
        case .timeoutNow: .transfers
        case .prop: .forwardsProposal
        case .app: .sendsAppend
        case .snap: .sendsSnapshot
        case .heartbeat: .sendsHeartbeats
        case .heartbeatResp: .answersHeartbeat
        case .readIndex: .forwardsRead
        case .readIndexResp: .sendsReadIndex
        case .preVoteResp, .voteResp, .appResp: siteOfResponse(message, sentAt: send)
        case .transferLeader, .other: nil
        }
    }

    private func siteOfResponse(_ response: TraceMessage, sentAt event: Int) -> CodeSite? {
        guard let request = history.messageBeingHandled(at: event), request.from == response.to else { return nil }
        if request.term < response.term { return .rejectsOldTerm }
        return switch request.type {
        case .vote, .preVote: .answersCandidate
        case .app: response.reject ? .rejectsAppend : .acknowledgesAppend
        default: nil
        }
    }
}
