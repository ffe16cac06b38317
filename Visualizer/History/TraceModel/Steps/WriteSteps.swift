// WriteSteps.swift: the steps of a write, found by following its log entry.
//
//     request -> [forward] -> append -> fsync on each member -> commit -> apply -> reply
//
// The client can give up at any point of this chain, and the entry carries on regardless. So the list doesn't end with
// the client's last step, but when the entry has been applied or ruled out.
//
// READ NEXT  ReadSteps.swift

import Identifiers
import Trace

extension WriteEpisode {
    package var stepList: StepList {
        var steps = forwardSteps + appendSteps + outcomeSteps
        let end = steps.map(\.instant).reduce(client.end.instant, max)
        steps += resendSteps(until: end) + fsyncSteps(until: end)

        var list = history.stepList(from: client.start, to: client.end, with: steps)
        list.markLateMessages(after: end)
        list.longestWait = criticalPath(list).longestWait

        if let commit = commitStep { list.promoteLastChange { $0.isRecovery && $0.moment <= commit.moment } }

        // What happened after the client left only matters if it helped to commit the entry.
        let decided = max(client.end.instant, commitStep?.instant ?? client.end.instant)
        for index in list.steps.indices
        where list.steps[index].instant > decided && list.steps[index].change != nil
            && list.steps[index].importance == .major
        {
            list.steps[index].importance = .minor
        }
        return list
    }

    /// The database file is written in the background, usually long after the reply.
    package var databaseStep: EpisodeStep? { path.pagesDurable.map { history.step(.databaseWritten, at: $0) } }

    // MARK: Replication

    /// The sending of the message in which a follower passed the write on.
    private var proposal: Int? {
        guard let proposed = path.proposed, path.index == .zero else { return nil }
        let nearby = Array(history.events(before: proposed, limit: 2)) + history.events(after: proposed, limit: 5)
        return nearby.first { history.payload(RaftMessageSent.self, at: $0)?.message.type == .prop }
    }

    private var forwardSteps: [EpisodeStep] {
        guard let proposal, let leader = history.content(proposal)?.to else { return [] }
        return [history.step(.forward(to: leader), at: proposal, outgoing: [proposal])]
    }

    private var appended: Int? { leaderPath.index == .zero ? nil : leaderPath.appended ?? leaderPath.proposed }

    private var appendSteps: [EpisodeStep] {
        guard let appended else { return [] }

        // The leader normally sends the entry at once. Once it has stepped down, a copy that's still on its way is useless.
        let prompt = leaderPath.followers.map(\.firstSent).filter { !history.isNoticeablyLater($0, than: appended) }
        var append = history.step(.append(leaderPath.index, leaderPath.term), at: appended, outgoing: prompt)
        if effect == .discarded {
            append.outgoing = append.outgoing.map { $0.asOf(history.roleChange(after: appended).map(history.instant)) }
        }
        return [append]
    }

    /// A follower that missed the entry, or was busy with older ones, gets it later, and perhaps from a later leader.
    private func resendSteps(until end: Instant) -> [EpisodeStep] {
        guard let appended else { return [] }
        var sendings = leaderPath.followers.filter { follower in
            (follower.issued != nil || holders.contains(follower.member))
                && (follower.sent != follower.firstSent || history.isNoticeablyLater(follower.sent, than: appended))
        }.map(\.sent)
        if let commit = lateCommit?.event {
            // Each reply follows an append to the log, which follows the receipt of a message.
            let appends = history.acknowledgments(before: commit).compactMap { history.cause(of: $0)?.event }
            sendings += appends.compactMap { history.cause(of: $0).flatMap { history.partner(of: $0.event) } }
        }
        return sendings.compactMap { sending in
            guard let append = history.content(sending), append.type == .app, append.index < leaderPath.index,
                history.instant(of: sending) < end
            else { return nil }
            let isCounted = !isCommitted || holders.contains(append.to)
            return history.step(
                .resend(leaderPath.index, to: append.to), at: sending, isCounted ? .major : .detail, outgoing: [sending]
            )
        }
    }

    /// The counted replies that arrived after the last counted fsync. They're drawn with the commit, and any others with
    /// their fsync.
    private var decisiveReplies: [Int] {
        let counted = leaderPath.followers.filter { isCommitted && holders.contains($0.member) }
        let syncs = counted.map(\.synced) + (holders.contains(members.leader) ? [leaderPath.synced] : [])
        let lastSync = syncs.compactMap(\.self).map(history.moment).max() ?? .min
        return counted.compactMap { follower in
            follower.replyReceived.flatMap { follower.synced == nil || history.moment(of: $0) >= lastSync ? $0 : nil }
        }
    }

    /// The member whose fsync completed the majority, followed by any others whose disks were about as slow.
    private var slowestDisks: [MemberID] {
        let disks =
            [(member: members.leader, issued: leaderPath.issued, synced: leaderPath.synced)]
            + leaderPath.followers.map { (member: $0.member, issued: $0.issued, synced: $0.synced) }
        let decisive = leaderPath.decidingFollower?.member ?? members.leader
        guard isCommitted, let disk = disks.first(where: { $0.member == decisive }), let issued = disk.issued,
            let synced = disk.synced,
            history.isNoticeablyLater(synced, than: issued)
        else { return [decisive] }
        let others = disks.filter { other in
            guard other.member != decisive, members.voters.contains(other.member), let start = other.issued,
                !history.isNoticeablyLater(start, than: issued)
            else { return false }
            return other.synced.map { !history.isNoticeablyLater(synced, than: $0) } ?? false
        }
        return [decisive] + others.map(\.member)
    }

    /// The receipt of a follower's acknowledgment, or its sending if it never arrived.
    private func reply(of follower: FollowerPath) -> Int? {
        guard follower.replyReceived == nil, let received = follower.received else { return follower.replyReceived }
        return history.events(after: received, limit: 10).first { history.content($0)?.type == .appResp }
    }

    private func fsyncSteps(until end: Instant) -> [EpisodeStep] {
        let own = fsyncStep(from: leaderPath.issued, to: leaderPath.synced, reply: nil, until: end)
        let others = leaderPath.followers.map { follower in
            let reply = reply(of: follower).flatMap { decisiveReplies.contains($0) ? nil : $0 }
            return fsyncStep(from: follower.issued, to: follower.synced, reply: reply, until: end)
        }
        return ([own] + others).compactMap(\.self)
    }

    private func fsyncStep(from issued: Int?, to synced: Int?, reply: Int?, until end: Instant) -> EpisodeStep? {
        guard let issued, history.instant(of: issued) < end else { return nil }
        let member = history.member(at: issued)
        var step: EpisodeStep
        if let synced, history.instant(of: synced) < end {
            step = history.step(.fsync, at: synced, outgoing: reply.map { [$0] } ?? [])
            step.outgoing = step.outgoing.filter { $0.sent < end }
            step.outgoing = step.outgoing.map {
                isCommitted
                    ? $0.asOf(leaderPath.committed.map(history.instant), shownUntil: end)
                    : $0.asOf(history.roleChange(after: appended ?? issued).map(history.instant))
            }
        } else if synced == nil, history.isExcerpt || holders.contains(member) {
            // The fsync may well have finished in a part of the trace that we don't have.
            return nil
        } else {
            step = history.step(.fsyncStarted, at: issued)
        }
        step.fsync = history.fsync(from: issued, to: synced)

        step.importance = importance(ofFsync: step)
        return step
    }

    /// The copies that the leader counted explain the commit. Another follower's only matters if it was slow.
    private func importance(ofFsync step: EpisodeStep) -> EpisodeStep.Importance {
        guard isCommitted else { return effect == .applied ? .decisive : .major }
        if step.member == slowestDisks[0] { return .essential }
        if holders.contains(step.member) { return .decisive }
        if step.member == members.leader { return .major }
        let isSlow = step.fsync?.nanoseconds ?? history.span.upperBound - step.moment > CausalHistory.noticeableTime
        if case .fsyncStarted = step.kind, slowestDisks.contains(step.member) { return .detail }
        return isSlow ? .major : .detail
    }

    // MARK: The outcome

    private var outcomeSteps: [EpisodeStep] {
        var steps = commitStep.map { [$0] } ?? []
        if let applied, let entry = history.payload(EntryApplied.self, at: applied) {
            let notice = commitNotice.map { [$0] } ?? []
            steps.append(history.step(.apply(entry.index, changes.first?.main), at: applied, incoming: notice))
        }
        if effect == .discarded || isLost, let rival = history.applyEvent(rulingOut: leaderPath.index, leaderPath.term)
        {
            let kind: EpisodeStep.Kind =
                truncation == nil
                ? .superseded(leaderPath.index) : .truncate(first: leaderPath.index, last: leaderPath.index)
            steps.append(history.step(kind, at: truncation ?? rival))
        }
        return steps
    }

    private var commitStep: EpisodeStep? {
        if isCommitted, let committed = leaderPath.committed {
            return history.step(
                .commit(leaderPath.index, members.count(holders)), at: committed, incoming: decisiveReplies)
        }
        guard let (event, term, copies) = lateCommit else { return nil }
        return history.step(
            .lateCommit(leaderPath.index, term, members.count(copies)), at: event,
            incoming: history.acknowledgments(before: event))
    }

    /// The receipt of the message that told the applying member about the commit. Nil if it was the leader.
    private var commitNotice: Int? {
        guard let applied, let commit = history.cause(of: applied)?.event, let input = history.cause(of: commit)?.event
        else { return nil }
        return [.app, .heartbeat].contains(history.content(input)?.type) ? input : nil
    }

    // MARK: Where the time went

    private func criticalPath(_ list: StepList) -> CriticalPath {
        let asked = members.contacted
        var chain = CriticalPath(from: list.origin, to: client.end.moment, history, list.phases)
        chain.wait(for: .processing(asked), until: path.received)
        chain.wait(
            for: members.lacksLeader ? .leader : .processing(asked), until: proposal ?? appended ?? path.proposed)

        if let proposal, let receiver = history.content(proposal)?.to {
            // If the leader recorded no trace, we can't see any further.
            if appended == nil, applied != nil || history.isInferred(receiver) { return chain }
            let receipt = history.partner(of: proposal)
            if let receipt { chain.wait(for: .messages([asked, receiver]), until: receipt) }
            chain.wait(for: .leader, until: appended)
        }
        if effect == .discarded, let truncation {
            chain.wait(for: .majority, until: truncation)
            chain.wait(for: .discardedEntry, until: nil)
            return chain
        }
        followQuorum(&chain)

        if path.applied != nil, let notice = commitNotice, let sending = history.partner(of: notice) {
            chain.wait(for: .commitNotice(asked), until: sending)
            chain.wait(for: .messages([asked, history.member(at: sending)]), until: notice)
        }
        let knowsCommit = path.applied != nil || asked == members.leader && isCommitted
        chain.wait(for: knowsCommit ? .apply(asked) : .commitNotice(asked), until: path.applied)
        if path.applied != nil { chain.wait(for: .processing(asked), until: path.replied) }
        return chain
    }

    /// Follows the copy that completed the majority, from the append to the commit.
    private func followQuorum(_ chain: inout CriticalPath) {
        let leader = members.leader
        if isCommitted, let follower = leaderPath.decidingFollower, follower.synced != nil {
            chain.wait(for: .sending(to: follower.member), until: follower.sent)
            chain.wait(for: .messages([leader, follower.member]), until: follower.received)
            chain.wait(for: .processing(follower.member), until: follower.issued)
            chain.wait(for: .fsync(slowestDisks), until: follower.synced)
            chain.wait(for: .messages([leader, follower.member]), until: follower.replyReceived)
        } else if isCommitted, let synced = leaderPath.synced, leaderPath.decided == synced {
            chain.wait(for: .processing(leader), until: leaderPath.issued)
            chain.wait(for: .fsync(slowestDisks), until: synced)
        }
        chain.wait(for: .majority, until: commitStep?.event)
    }
}
