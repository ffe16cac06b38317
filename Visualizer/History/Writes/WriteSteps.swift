// WriteSteps.swift: the diagram steps for a write, found by following its log entry.
//
// A follower forwards a write to the leader, which appends it to its Raft log and sends it to the followers. Once a
// majority has fsynced the entry, it's committed and can be applied to the store:
//
//     request -> [forward] -> append -> fsync on each member -> commit -> apply -> reply
//
// The client can give up at any point, and the entry carries on regardless. So the list continues past the client's
// last step, until the entry has been applied or ruled out.
//
// An event (`Int`) is an index into the history. A step's importance determines how soon a crowded diagram omits it.
//
// READ NEXT  AcknowledgedWrites.swift

import Identifiers
import Trace

extension WriteEpisode {
    /// A follower records a proposal and the message that forwards it close together, in either order. These are the
    /// numbers of events that we search on each side of the proposal.
    private static let forwardSearchLimits = (before: 2, after: 5)

    /// How many events after receiving an append we search for the follower's reply.
    private static let replySearchLimit = 10

    package var stepList: StepList {
        // The main steps determine where the diagram ends, and so which resends and fsyncs it includes.
        var steps = [forwardStep, appendStep, commitStep, applyStep, discardStep].compactMap(\.self)
        let end = steps.map(\.instant).reduce(client.end.instant, max)
        steps += resendSteps(until: end) + fsyncSteps(until: end)

        var clientEnd = client.end
        clientEnd.pending = pending
        var list = history.stepList(from: client.start, to: clientEnd, with: steps)
        list.markLateMessages(after: end)
        let criticalPath = criticalPath(of: list)
        list.longestWait = criticalPath.longestWait
        list.unexplainedDelay = criticalPath.unexplainedDelay()

        // The last recovery before the commit may be what made it possible. State changes after both the commit and
        // the client's last step matter less.
        var decided = client.end.instant
        if let commit = commitStep {
            list.promoteLastChange { $0.isRecovery && $0.moment <= commit.moment }
            decided = max(decided, commit.instant)
        }
        for index in list.steps.indices {
            let step = list.steps[index]
            if step.instant > decided, step.change != nil, step.importance == .major {
                list.steps[index].importance = .minor
            }
        }
        return list
    }

    /// The step in which the write reached the database file. That happens in the background, usually long after the
    /// reply, so it isn't part of `stepList`.
    package var databaseStep: EpisodeStep? { events.pagesDurable.map { history.step(.databaseWritten, at: $0) } }

    // MARK: - Replication

    /// The event in which a follower sent the write to the leader. Nil if it wasn't forwarded.
    private var forwardEvent: Int? {
        guard let proposed = events.proposed, events.index == .zero else { return nil }
        var nearbyEvents = Array(history.events(before: proposed, limit: Self.forwardSearchLimits.before))
        nearbyEvents += history.events(after: proposed, limit: Self.forwardSearchLimits.after)
        return nearbyEvents.first { history.payload(RaftMessageSent.self, at: $0)?.message.type == .prop }
    }

    private var forwardStep: EpisodeStep? {
        guard let forwardEvent, let leader = history.content(forwardEvent)?.to else { return nil }
        return history.step(.forward(to: leader), at: forwardEvent, outgoing: [forwardEvent])
    }

    /// The event in which the leader added the entry to its log. Nil if the traces show no entry.
    private var appendEvent: Int? {
        guard leaderEvents.index != .zero else { return nil }
        return leaderEvents.appended ?? leaderEvents.proposed
    }

    /// The leader's append, with the copies that it sent right away.
    private var appendStep: EpisodeStep? {
        guard let appendEvent else { return nil }
        let firstSends = leaderEvents.followers.map(\.firstSent)
        let immediateSends = firstSends.filter { !history.isNoticeablyLater($0, than: appendEvent) }
        var step = history.step(
            .append(leaderEvents.index, leaderEvents.term), at: appendEvent, outgoing: immediateSends)

        // If the entry was discarded, any copy still in flight when the leader stepped down came too late.
        if effect == .discarded { step.markLateMessages(after: history.endOfRole(heldAt: appendEvent)) }
        return step
    }

    /// The copies that were sent later, because a follower missed the first one or was busy with older entries.
    private func resendSteps(until end: Instant) -> [EpisodeStep] {
        guard let appendEvent else { return [] }
        var sendEvents: [Int] = []
        for follower in leaderEvents.followers {
            let storedEntry = follower.issued != nil || holders.contains(follower.member)
            let isRetry = follower.sent != follower.firstSent
            if storedEntry, isRetry || history.isNoticeablyLater(follower.sent, than: appendEvent) {
                sendEvents.append(follower.sent)
            }
        }

        // If a later leader committed the entry, it may have had to send it again too.
        if let lateCommit {
            sendEvents += history.acknowledgments(before: lateCommit.event).compactMap(sendEvent(acknowledgedBy:))
        }

        return sendEvents.compactMap { sendEvent in
            // An append carries the entries after its index, so it can only contain ours if that index is lower.
            guard let append = history.content(sendEvent), append.type == .app else { return nil }
            guard append.index < leaderEvents.index, history.instant(of: sendEvent) < end else { return nil }
            let wasUnneeded = isCommitted && !holders.contains(append.to)
            let kind = EpisodeStep.Kind.resend(leaderEvents.index, to: append.to)
            return history.step(kind, at: sendEvent, wasUnneeded ? .detail : .major, outgoing: [sendEvent])
        }
    }

    /// Follows the causes of a follower's acknowledgment back to the event in which the leader sent the entries.
    private func sendEvent(acknowledgedBy acknowledgment: Int) -> Int? {
        guard let followerAppend = history.cause(of: acknowledgment)?.event,
            let receiveEvent = history.cause(of: followerAppend)?.event
        else { return nil }
        return history.partner(of: receiveEvent)
    }

    // MARK: - Fsyncs

    /// The events in which one member started writing the entry to its WAL and finished the fsync, if we have them.
    private struct DiskWrite {
        let member: MemberID
        let issued: Int?
        let synced: Int?
    }

    private var leaderDiskWrite: DiskWrite {
        DiskWrite(member: members.leader, issued: leaderEvents.issued, synced: leaderEvents.synced)
    }

    private func diskWrite(of follower: FollowerEvents) -> DiskWrite {
        DiskWrite(member: follower.member, issued: follower.issued, synced: follower.synced)
    }

    /// The member whose fsync completed the majority. If that fsync was slow, it's followed by any other voters whose
    /// disks were about as slow, since they could have completed the majority instead.
    private var slowestDisks: [MemberID] {
        let writes = [leaderDiskWrite] + leaderEvents.followers.map(diskWrite)
        let decidingMember = leaderEvents.decidingFollower?.member ?? members.leader
        let decidingWrite = writes.first { $0.member == decidingMember }
        guard isCommitted, let start = decidingWrite?.issued, let end = decidingWrite?.synced else {
            return [decidingMember]
        }
        guard history.isNoticeablyLater(end, than: start) else { return [decidingMember] }

        var slowMembers = [decidingMember]
        for write in writes where write.member != decidingMember && members.voters.contains(write.member) {
            guard let issued = write.issued, let synced = write.synced else { continue }
            let startedLater = history.isNoticeablyLater(issued, than: start)
            let finishedSooner = history.isNoticeablyLater(end, than: synced)
            if !startedLater, !finishedSooner { slowMembers.append(write.member) }
        }
        return slowMembers
    }

    /// The acknowledgments that are drawn with the commit step: those that counted toward it and arrived after the
    /// quorum's last fsync, or whose own fsync isn't in the traces. The others are drawn with their fsync steps.
    private var repliesShownWithCommit: [Int] {
        guard isCommitted else { return [] }
        let quorumFollowers = leaderEvents.followers.filter { holders.contains($0.member) }
        var fsyncs = quorumFollowers.compactMap(\.synced)
        if holders.contains(members.leader), let leaderFsync = leaderEvents.synced { fsyncs.append(leaderFsync) }
        let lastFsyncTime = fsyncs.map(history.moment).max() ?? .min

        return quorumFollowers.compactMap { follower in
            guard let reply = follower.replyReceived else { return nil }
            return follower.synced == nil || history.moment(of: reply) >= lastFsyncTime ? reply : nil
        }
    }

    /// The receive event for a follower's acknowledgment, or its send event if it never arrived.
    private func reply(of follower: FollowerEvents) -> Int? {
        if let replyReceived = follower.replyReceived { return replyReceived }
        guard let appendReceived = follower.received else { return nil }
        return history.events(after: appendReceived, limit: Self.replySearchLimit).first {
            history.content($0)?.type == .appResp
        }
    }

    private func fsyncSteps(until end: Instant) -> [EpisodeStep] {
        var steps = [fsyncStep(for: leaderDiskWrite, replies: [], until: end)]
        for follower in leaderEvents.followers {
            var replies: [Int] = []
            if let reply = reply(of: follower), !repliesShownWithCommit.contains(reply) { replies = [reply] }
            steps.append(fsyncStep(for: diskWrite(of: follower), replies: replies, until: end))
        }
        return steps.compactMap(\.self)
    }

    /// The step for one member's fsync. It marks the fsync's completion if that was before `end`, or else its start.
    private func fsyncStep(for write: DiskWrite, replies: [Int], until end: Instant) -> EpisodeStep? {
        guard let issued = write.issued, history.instant(of: issued) < end else { return nil }
        var step: EpisodeStep
        if let synced = write.synced, history.instant(of: synced) < end {
            step = history.step(.fsync, at: synced, outgoing: replies)
            step.outgoing.removeAll { $0.sent >= end }

            // A reply is too late once the leader has committed the entry or stepped down.
            if isCommitted {
                step.markLateMessages(after: leaderEvents.committed.map(history.instant), shownUntil: end)
            } else if !step.outgoing.isEmpty {
                step.markLateMessages(after: history.endOfRole(heldAt: appendEvent ?? issued))
            }
        } else if write.synced == nil, history.isExcerpt || holders.contains(history.member(at: issued)) {
            // The fsync may well have finished in a part of the trace that we don't have.
            return nil
        } else {
            step = history.step(.fsyncStarted, at: issued)
        }
        step.fsync = history.fsync(from: issued, to: write.synced)
        step.importance = importance(ofFsync: step)
        return step
    }

    private func importance(ofFsync step: EpisodeStep) -> EpisodeStep.Importance {
        // If a later leader committed the entry, these copies explain how it survived.
        guard isCommitted else { return effect == .applied ? .decisive : .major }

        // The fsyncs in the quorum explain the commit, above all the one that completed it.
        if step.member == slowestDisks[0] { return .essential }
        if holders.contains(step.member) { return .decisive }
        if step.member == members.leader { return .major }

        // Any other follower's fsync only matters if it was slow. An unfinished one adds little if the critical path
        // already names its disk.
        if case .fsyncStarted = step.kind, slowestDisks.contains(step.member) { return .detail }
        let duration = step.fsync?.nanoseconds ?? (history.span.upperBound - step.moment)
        return duration > CausalHistory.noticeableTime ? .major : .detail
    }

    // MARK: - The outcome

    /// The entry's commit, by its own leader or a later one.
    private var commitStep: EpisodeStep? {
        if isCommitted, let committed = leaderEvents.committed {
            let quorum = members.count(holders)
            return history.step(.commit(leaderEvents.index, quorum), at: committed, incoming: repliesShownWithCommit)
        }
        guard let lateCommit else { return nil }
        let kind = EpisodeStep.Kind.lateCommit(leaderEvents.index, lateCommit.term, members.count(lateCommit.holders))
        return history.step(kind, at: lateCommit.event, incoming: history.acknowledgments(before: lateCommit.event))
    }

    private var applyStep: EpisodeStep? {
        guard let applied, let entry = history.payload(EntryApplied.self, at: applied) else { return nil }
        let incoming: [Int] = if let commitNotice { [commitNotice] } else { [] }
        return history.step(.apply(entry.index, changes.first?.main), at: applied, incoming: incoming)
    }

    /// The step that shows a replaced entry's end: its leader deleting it, or else a member applying a conflicting one.
    private var discardStep: EpisodeStep? {
        let index = leaderEvents.index
        guard effect == .discarded || isLost else { return nil }
        guard let conflictingApply = history.applyEvent(rulingOut: index, leaderEvents.term) else { return nil }
        if let truncation { return history.step(.truncate(first: index, last: index), at: truncation) }
        return history.step(.superseded(index), at: conflictingApply)
    }

    /// The receive event that told the applying member about the commit. Nil if that member was the leader.
    private var commitNotice: Int? {
        guard let applied, let commit = history.cause(of: applied)?.event else { return nil }
        guard let cause = history.cause(of: commit)?.event, let message = history.content(cause) else { return nil }
        return message.type == .app || message.type == .heartbeat ? cause : nil
    }

    /// What kept the write from being committed while its client was waiting. Nil if nothing did, or we can't tell.
    private var pending: EpisodeStep.Pending? {
        func happenedInTime(_ event: Int?) -> Bool {
            event.map { history.instant(of: $0) <= client.end.instant } ?? false
        }
        guard client.reply != .success, !client.isReplyUnknown else { return nil }
        guard happenedInTime(events.proposed) else {
            let awaitsLeader = members.lacksLeader && [.put, .deleteRange, .txn].contains(events.request.method)
            return awaitsLeader ? EpisodeStep.Pending(need: .leaderForWrite, event: events.received) : nil
        }

        guard let appendEvent, happenedInTime(appendEvent), isCommitted || knowsAllHolders else { return nil }
        if happenedInTime(commitStep?.event) || happenedInTime(applied) { return nil }

        // The leader counts the copies each time that it hears of another, until it steps down.
        let stepDown = history.roleChange(after: appendEvent) ?? .max
        let copies = ([leaderEvents.synced] + leaderEvents.followers.map(\.replyReceived)).compactMap(\.self)
        if let lastCount = copies.filter({ $0 < stepDown && happenedInTime($0) }).max() {
            return EpisodeStep.Pending(need: .copies, event: lastCount)
        }
        guard let issued = leaderEvents.issued, !happenedInTime(leaderEvents.synced) else { return nil }
        return EpisodeStep.Pending(need: .fsync, event: issued)
    }

    // MARK: - Where the time went

    /// Finds the measurable parts of the write's latency (CriticalPath.swift).
    private func criticalPath(of list: StepList) -> CriticalPath {
        let contacted = members.contacted
        var chain = CriticalPath(from: list.origin, to: client.end.moment, history, list.clusterStates)
        chain.addBlockage(of: contacted, voters: members.knownVoters, until: commitStep?.event ?? applied)

        // First the write has to reach the leader.
        if let forwardEvent, let receiver = history.content(forwardEvent)?.to {
            chain.add(.messages([contacted, receiver]), from: forwardEvent, to: history.partner(of: forwardEvent))

            // A follower never forwards a write twice, because it could then be applied twice.
            chain.addUndelivered(forwardEvent, until: nil)
        }

        // Then it waits for the copy that completes the majority. That can be a follower's or the leader's own.
        if isCommitted, let follower = leaderEvents.decidingFollower {
            let link = Wait.Reason.messages([members.leader, follower.member])
            chain.add(link, from: follower.sent, to: follower.received)
            chain.add(.fsync(slowestDisks), from: follower.issued, to: follower.synced)
            chain.add(link, from: follower.synced, to: follower.replyReceived)
        } else if isCommitted, leaderEvents.quorumReached == leaderEvents.synced {
            chain.add(.fsync(slowestDisks), from: leaderEvents.issued, to: leaderEvents.synced)
        }

        // Finally, the contacted member has to learn of the commit.
        if events.applied != nil, let commitNotice, let noticeSent = history.partner(of: commitNotice) {
            chain.add(.messages([contacted, history.member(at: noticeSent)]), from: noticeSent, to: commitNotice)
        }
        return chain
    }
}
