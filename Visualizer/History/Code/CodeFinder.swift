// CodeFinder.swift: finds the code that decided a step of a diagram.
//
// Most kinds of step always come from the same line. For the others, we look at the events around the step. A leader
// that steps down right after a `quorum-lost` event did so in `checkQuorum`, for example. EventSites.swift does that
// part, because a replay needs it too.
//
// We only show code that really ran, so there's none for:
//
//     a fault, or what the client did        These happen outside the server.
//     a member without a trace               It may run Go etcd.
//     a student's Raft, or a `RaftNode`      Their traces have no etcd version.
//     a rule switched off, or a source lab   One of our decisions has been replaced, and the trace says `modified`.
//
// The last two show in a trace's first event. If that's missing, we need some other sign of a real server.
//
// READ NEXT  EventSites.swift

package import Identifiers
import Trace

/// Leads from a history's steps and events to the server's code.
package struct CodeFinder: Sendable {
    package enum ReasonForNoCode: Sendable { case modifiedCode, otherProgram, missingBeginning }

    let history: CausalHistory
    /// Why none of the history has code. Nil if the traced members are unmodified servers.
    package let reasonForNoCode: ReasonForNoCode?

    package init(_ history: CausalHistory) {
        self.history = history
        let starts = history.boots.filter { !$0.isInferred }.compactMap {
            history.payload(MemberStarted.self, at: $0.events.first)
        }
        if starts.contains(where: \.modified) {
            reasonForNoCode = .modifiedCode
        } else if starts.contains(where: \.version.isEmpty) {
            reasonForNoCode = .otherProgram
        } else if starts.isEmpty, history.events(of: Self.networkEvents, in: 0..<history.count).isEmpty {
            reasonForNoCode = .missingBeginning
        } else {
            reasonForNoCode = nil
        }
    }

    /// Only a member with real connections records these, so they rule out a simulation.
    private static var networkEvents: EventKinds { EventKinds(RaftMessageTransmitted.kind, ResponsesSent.kind) }

    /// Whether an event was recorded by our own server.
    func isOurs(_ event: Int) -> Bool { reasonForNoCode == nil && !history.boots[history.boot(of: event)].isInferred }

    /// Returns the code that decided a step, if we know it. For a write, `leader` is the member that appended it.
    package func site(of step: EpisodeStep, leader: MemberID? = nil) -> CodeSite? {
        if let pending = step.pending, endsWithoutOutcome(step) { return site(of: pending) }
        guard let event = step.event, isOurs(event) else { return nil }

        // This switch has no `default`, so a new kind of step doesn't compile until it has an entry.
        return switch step.kind {
        case .change(let change): change.isFault || change.isRecovery ? nil : siteOfRoleChange(at: event)

        // A client's request.
        case .request: siteOfArrival(at: event)
        case .reply: siteOfReply(at: event)
        case .gaveUp, .noReply, .unknownReply, .unrecordedRequest, .unrecordedReply: nil

        // A write. A follower's fsync matters because its acknowledgment is waiting for it, so we show that instead.
        case .forward: .forwardsProposal
        case .append, .appendChange: siteOfLeadersAppend(at: event)
        case .resend: .sendsAppend
        case .fsync: step.member == leader ? .fsyncs : .acknowledgesAppend
        case .fsyncStarted: .startsFsync
        case .commit, .lateCommit, .firstCommit: .commits
        case .commitLearned: siteOfFollowersCommit(at: event)
        case .apply, .superseded: siteOfApply(at: event)
        case .databaseWritten: .writesDatabase

        // A read.
        case .readIndexRequest, .leadershipRecheck: siteOfMessage(at: event)
        case .leadershipCheck: .startsReadRound
        case .leadershipConfirmed: .confirmsReadRound
        case .readIndex: siteOfReadIndex(at: event)
        case .readIndexApplied: .releasesRead
        case .read: .scansKeys

        // An election.
        case .lastContact: siteOfContact(at: event)
        case .timeout, .repeatedTimeout: .timesOut
        case .preVote, .campaign, .won, .stepDown: siteOfRoleChange(at: event)
        case .preVoteFailed: .countsVotes
        case .vote: .grantsVote
        case .voteRejected(_, let rejection): site(of: rejection)
        case .voteSaved, .voteUnsaved: .waitsForVoteFsync
        case .transfer: siteOfTransfer(at: event)
        case .membership: .changesMembership

        // A log repair.
        case .appendRejected: .rejectsAppend
        case .appendAccepted: siteOfAcceptedAppend(receivedAt: event)
        case .truncate: .truncates
        case .snapshot: .restoresSnapshot
        case .caughtUp: history.payload(WriteDurable.self, at: event) == nil ? nil : .finishesFsync
        }
    }

    /// Whether a client's last step only means that time ran out. Any other error has a cause of its own.
    private func endsWithoutOutcome(_ step: EpisodeStep) -> Bool {
        guard case .reply = step.kind, let event = step.event else { return true }
        return [.timesOutWrite, .failsRead].contains(siteOfReply(at: event))
    }

    private func site(of pending: EpisodeStep.Pending) -> CodeSite? {
        guard isOurs(pending.event) else { return nil }
        return switch pending.need {
        case .leaderForWrite: .writeAwaitsLeader
        case .fsync: .writeAwaitsFsync
        case .copies: .writeAwaitsQuorum
        case .leaderForRead: .readAwaitsLeader
        case .confirmation: .readAwaitsQuorum
        }
    }

    func site(of rejection: VoteRejection) -> CodeSite {
        switch rejection {
        case .votedFor, .follows: .hasNoVoteLeft
        case .staleLog: .hasNewerLog
        case .leads, .hearsLeader, .timerRestarted: .ignoresCandidate
        case .unexplained: .refusesVote
        }
    }

    /// Whether a member compacted its store at this revision, as opposed to starting with data that already was.
    package func hasCompaction(at revision: Revision) -> Bool {
        history.events(of: EventKinds(CompactionScheduled.kind), in: 0..<history.count).contains {
            history.payload(CompactionScheduled.self, at: $0)?.revision == revision
        }
    }
}
