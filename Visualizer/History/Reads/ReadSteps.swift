// ReadSteps.swift: the diagram steps for a read, found by following its heartbeat round.
//
// A linearizable read must see every earlier write. The leader notes its commit index as the read index, and confirms
// that it's still the leader by exchanging heartbeats with a majority. The member that the client contacted can answer
// once it has applied the log up to that index. The steps in brackets aren't always needed:
//
//     request -> [ask the leader] -> heartbeats -> confirmed -> read index -> [apply up to it] -> read -> reply
//
// A serializable read skips straight from the request to the read. Unlike a write, a read has no effect once its
// client is gone, so the list ends with the client's last step.
//
// An event (`Int`) is an index into the history. We identify a message by its send event if that was recorded, and by
// its receive event otherwise. `partner` leads from one to the other.
//
// READ NEXT  StaleReadDetector.swift

import Identifiers
import Trace

extension ReadEpisode {
    /// A follower answers a heartbeat right away, so we only search this many events for its reply.
    private static let replySearchLimit = 5

    package var stepList: StepList {
        // If the client retried, its wait began with the first attempt. What the members did for that one matters less.
        let firstAttempt = isFromPrompt ? earlierAttempt : nil
        var steps = memberSteps
        if let firstAttempt {
            for var step in firstAttempt.memberSteps {
                step.importance = min(step.importance, .decisive)
                step.markLateMessages(after: firstAttempt.client.end.instant)
                steps.append(step)
            }
            steps += [firstAttempt.client.end, client.start]
        }
        var clientEnd = client.end
        clientEnd.pending = pending
        var list = history.stepList(from: (firstAttempt ?? self).client.start, to: clientEnd, with: steps)
        list.markLateMessages(after: client.end.instant)

        // We follow the critical path of the slower attempt. A failed one ends with an error that explains its delay.
        var slowest = self
        if let firstAttempt, firstAttempt.latency > latency { slowest = firstAttempt }
        let criticalPath = slowest.criticalPath(of: list)
        list.longestWait = criticalPath.longestWait
        if firstAttempt == nil { list.unexplainedDelay = criticalPath.unexplainedDelay() }
        return list
    }

    private var latency: Int64 { client.end.moment - client.start.moment }

    /// What the members did while the client was waiting.
    private var memberSteps: [EpisodeStep] {
        (readIndexRequestSteps + confirmationSteps + resultSteps).filter { $0.instant <= client.end.instant }
    }

    /// This read's messages of one type.
    private func messages(_ type: TraceMessageType) -> [Int] {
        events.messages.filter { history.content($0)?.type == type }
    }

    private func recipient(of message: Int) -> MemberID? { history.content(message)?.to }

    // MARK: - Asking the leader

    /// The read index request that started the heartbeat round: the first to reach the leader before the round, with
    /// no restart or role change in between.
    private var successfulRequest: Int? {
        guard let roundStart = events.roundStarted else { return nil }
        return messages(.readIndex).first { request in
            guard let received = history.partner(of: request) else { return false }
            guard history.boot(of: received) == history.boot(of: roundStart), received < roundStart else {
                return false
            }
            let nextRoleChange = history.roleChange(after: received) ?? .max
            return nextRoleChange > roundStart
        }
    }

    /// A follower repeats its request until it gets an answer. We show the first attempt and the one that worked.
    private var readIndexRequestSteps: [EpisodeStep] {
        let requests = messages(.readIndex)
        let shownRequests = requests.filter { $0 == requests.first || $0 == successfulRequest }
        return shownRequests.map { request in
            history.step(.readIndexRequest(to: recipient(of: request) ?? .none), at: request, outgoing: [request])
        }
    }

    // MARK: - Confirming the leader

    /// The leader's first heartbeat to each member.
    private var firstHeartbeats: [Int] {
        let heartbeats = messages(.heartbeat)
        return heartbeats.filter { heartbeat in
            heartbeat == heartbeats.first { recipient(of: $0) == recipient(of: heartbeat) }
        }
    }

    /// One heartbeat per voting follower: the first to arrive if it confirmed the leader, or else the first sent.
    private var relevantHeartbeats: [Int] {
        Set(members.voters).sorted().compactMap { voter in
            let heartbeats = messages(.heartbeat).filter { recipient(of: $0) == voter }
            guard confirmingVoters.contains(voter) else { return heartbeats.first }
            return heartbeats.first { history.partner(of: $0) != nil } ?? heartbeats.first
        }
    }

    /// The first reply to arrive from each voter that confirmed the leader.
    private var countedReplies: [Int] {
        var senders: Set<MemberID> = []
        return messages(.heartbeatResp).filter { reply in
            guard let sender = history.content(reply)?.from, confirmingVoters.contains(sender) else { return false }
            let isReceiveEvent = history.member(at: reply) != sender
            let hasArrived = isReceiveEvent || history.partner(of: reply) != nil
            return hasArrived && senders.insert(sender).inserted
        }
    }

    /// The replies that were lost, or arrived when the leader no longer needed them.
    private var uncountedReplies: [Int] {
        relevantHeartbeats.compactMap { heartbeat in
            guard let message = history.message(sentAt: heartbeat), let received = message.receiveEvent else {
                return nil
            }
            if confirmingVoters.contains(message.content.to) { return nil }
            return history.events(after: received, limit: Self.replySearchLimit).first {
                history.content($0)?.type == .heartbeatResp
            }
        }
    }

    /// The heartbeat round and its result. Empty if there was no round, or the leader is the only voter.
    private var confirmationSteps: [EpisodeStep] {
        guard let roundStart = events.roundStarted, let round = history.payload(ReadRoundStarted.self, at: roundStart),
            members.voters != [members.leader]
        else { return [] }

        // The first heartbeats share a step. Each retry that got through to a confirming voter has its own.
        let firstHeartbeats = firstHeartbeats
        let outgoing = firstHeartbeats + uncountedReplies
        var steps = [history.step(.leadershipCheck(readIndex: round.commit), at: roundStart, outgoing: outgoing)]
        for retry in relevantHeartbeats where !firstHeartbeats.contains(retry) {
            steps.append(history.step(.leadershipRecheck, at: retry, .decisive, outgoing: [retry]))
        }

        let end = client.end.instant
        if let confirmation = events.roundConfirmed.map(history.instant), confirmation <= end {
            for index in steps.indices { steps[index].markLateMessages(after: confirmation, shownUntil: end) }
        } else {
            // The diagram won't have a confirmation step, so any replies that did arrive go with the heartbeats.
            steps[steps.count - 1].outgoing += countedReplies.compactMap(history.stepMessage)
            let stepDown = history.endOfRole(heldAt: roundStart)
            for index in steps.indices { steps[index].markLateMessages(after: stepDown) }
        }

        // Leave out replies that aren't shown arriving or getting lost, and those sent after the client had finished.
        for index in steps.indices {
            steps[index].outgoing.removeAll { message in
                message.content.type != .heartbeat && (message.delivery == .notRecorded || message.sent > end)
            }
        }

        if let confirmation = events.roundConfirmed {
            let quorum = members.count(confirmingVoters)
            steps.append(history.step(.leadershipConfirmed(quorum), at: confirmation, incoming: countedReplies))
        }
        return steps
    }

    // MARK: - Reading the store

    /// The contacted member learns the read index, catches up to it if necessary, and reads the keys.
    private var resultSteps: [EpisodeStep] {
        var steps: [EpisodeStep] = []
        if let event = events.indexKnown, let readIndex = history.payload(ReadIndexKnown.self, at: event) {
            // Learning the index is only worth showing if it took a message, or the member then had to wait.
            let responses = messages(.readIndexResp)
            let isBehind = readIndex.applied < readIndex.index
            let importance: EpisodeStep.Importance = responses.isEmpty && !isBehind ? .detail : .essential
            let kind = EpisodeStep.Kind.readIndex(readIndex.index, applied: readIndex.applied)
            steps.append(history.step(kind, at: event, importance, incoming: responses))

            if isBehind, let caughtUp = events.caughtUp {
                let lastAppend = Array(messages(.app).suffix(1))
                steps.append(history.step(.readIndexApplied(readIndex.index), at: caughtUp, incoming: lastAppend))
            }
        }
        if let event = events.evaluated, let result = history.payload(RangeEvaluated.self, at: event) {
            steps.append(history.step(.read(result.revision), at: event))
        }
        return steps
    }

    /// What kept the read from getting a read index while its client was waiting. Nil if nothing did, or we can't tell.
    private var pending: EpisodeStep.Pending? {
        func happenedInTime(_ event: Int?) -> Bool {
            event.map { history.instant(of: $0) <= client.end.instant } ?? false
        }
        guard client.reply != .success, !client.isReplyUnknown, !happenedInTime(events.indexKnown) else { return nil }
        if let roundStart = events.roundStarted, happenedInTime(roundStart) {
            return happenedInTime(events.roundConfirmed)
                ? nil : EpisodeStep.Pending(need: .confirmation, event: roundStart)
        }
        guard members.lacksLeader, let requested = events.requested, !events.messages.contains(where: happenedInTime)
        else {
            return nil
        }
        return EpisodeStep.Pending(need: .leaderForRead, event: requested)
    }

    // MARK: - Where the time went

    /// Finds the measurable parts of the read's latency (CriticalPath.swift).
    private func criticalPath(of list: StepList) -> CriticalPath {
        var chain = CriticalPath(from: client.start.moment, to: client.end.moment, history, list.clusterStates)
        let waitedForReadIndex = events.queued != nil
        guard waitedForReadIndex else { return chain }
        chain.addBlockage(
            of: members.contacted, voters: members.knownVoters, until: events.roundConfirmed ?? events.indexKnown)

        // The read index takes a request to the leader, the heartbeat whose reply completes the majority, and a
        // response. A leader only needs the heartbeat.
        let linkToLeader = Wait.Reason.messages([members.contacted, members.leader])
        if let firstRequest = messages(.readIndex).first {
            chain.addUndelivered(firstRequest, until: firstRequest == successfulRequest ? nil : successfulRequest)
        }
        chain.add(linkToLeader, from: successfulRequest, to: successfulRequest.flatMap(history.partner))
        if let follower = events.confirming.last {
            let heartbeat = relevantHeartbeats.first { recipient(of: $0) == follower }
            chain.add(.messages([members.leader, follower]), from: heartbeat, to: events.roundConfirmed)
        }
        if members.contacted != members.leader {
            chain.add(linkToLeader, from: events.roundConfirmed, to: events.indexKnown)
        }
        return chain
    }
}
