// ReadSteps.swift: the steps of a read, found by following its heartbeat round.
//
//     request -> [ask the leader] -> heartbeats -> confirmed -> read index -> [apply up to it] -> read -> reply
//
// A serializable read skips straight from the request to the read. Unlike a write, a read has no effect once its
// client is gone, so the list ends with the client's last step.
//
// READ NEXT  ElectionSteps.swift

import Identifiers
import Trace

extension ReadEpisode {
    package var stepList: StepList {
        let end = client.end.instant
        let steps = (questionSteps + confirmationSteps + answerSteps).filter { $0.instant <= end }
        var list = history.stepList(from: client.start, to: client.end, with: steps)
        list.markLateMessages(after: end)
        if path.queued != nil { list.longestWait = criticalPath(list).longestWait }
        return list
    }

    private func messages(_ type: TraceMessageType) -> [Int] {
        path.messages.filter { history.content($0)?.type == type }
    }

    /// The request for a read index that started the heartbeat round.
    private var answeredQuestion: Int? {
        guard let round = path.roundStarted else { return nil }
        return messages(.readIndex).first { question in
            history.partner(of: question).map {
                history.lane(of: $0) == history.lane(of: round) && $0 < round
                    && history.roleChange(after: $0) ?? .max > round
            } == true
        }
    }

    /// A follower repeats its question until it gets an answer. We show the first attempt and the one that worked.
    private var questionSteps: [EpisodeStep] {
        let questions = messages(.readIndex)
        return questions.filter { $0 == questions.first || $0 == answeredQuestion }.map { question in
            history.step(
                .readIndexRequest(to: history.content(question)?.to ?? .none), at: question, outgoing: [question])
        }
    }

    /// The first reply from each member that the leader counted.
    private var replies: [Int] {
        var seen: Set<MemberID> = []
        return messages(.heartbeatResp).filter { reply in
            guard let sender = history.content(reply)?.from, confirmingVoters.contains(sender) else { return false }
            let hasArrived = history.member(at: reply) != sender || history.partner(of: reply) != nil
            return hasArrived && seen.insert(sender).inserted
        }
    }

    /// One heartbeat for each other voter: the first that arrived if it agreed, or else the first that was sent.
    private var heartbeats: [Int] {
        Set(members.voters).sorted().compactMap { member in
            let own = messages(.heartbeat).filter { history.content($0)?.to == member }
            return own.first { confirmingVoters.contains(member) && history.partner(of: $0) != nil } ?? own.first
        }
    }

    private var confirmationSteps: [EpisodeStep] {
        guard let start = path.roundStarted, let round = history.payload(ReadRoundStarted.self, at: start),
            members.voters != [members.leader]
        else { return [] }
        let isConfirmed = path.roundConfirmed.map { history.instant(of: $0) <= client.end.instant } ?? false
        let first = messages(.heartbeat).filter { heartbeat in
            heartbeat == messages(.heartbeat).first { history.content($0)?.to == history.content(heartbeat)?.to }
        }
        let retries = heartbeats.filter { !first.contains($0) }
        var steps = [
            history.step(.leadershipCheck(readIndex: round.commit), at: start, outgoing: first + uncountedReplies)
        ]
        steps += retries.map { history.step(.leadershipRecheck, at: $0, .decisive, outgoing: [$0]) }

        // Without a confirmation, the few replies that did arrive go with the heartbeats.
        if !isConfirmed { steps[steps.count - 1].outgoing += replies.compactMap(history.stepMessage) }
        let decision = (isConfirmed ? path.roundConfirmed : history.roleChange(after: start)).map(history.instant)
        for index in steps.indices {
            let messages = steps[index].outgoing.map {
                $0.asOf(decision, shownUntil: isConfirmed ? client.end.instant : nil)
            }
            steps[index].outgoing = messages.filter {
                $0.content.type == .heartbeat || $0.fate != .notRecorded && $0.sent <= client.end.instant
            }
        }
        guard let confirmed = path.roundConfirmed else { return steps }
        return steps + [
            history.step(.leadershipConfirmed(members.count(confirmingVoters)), at: confirmed, incoming: replies)
        ]
    }

    /// The replies that were lost, or arrived when the leader no longer needed them.
    private var uncountedReplies: [Int] {
        heartbeats.compactMap { heartbeat in
            guard let message = history.message(sentAt: heartbeat), let receipt = message.receiveEvent,
                !confirmingVoters.contains(message.content.to)
            else { return nil }
            return history.events(after: receipt, limit: 5).first { history.content($0)?.type == .heartbeatResp }
        }
    }

    private var answerSteps: [EpisodeStep] {
        var steps: [EpisodeStep] = []
        if let event = path.indexKnown, let known = history.payload(ReadIndexKnown.self, at: event) {
            let answer = messages(.readIndexResp)
            let isBehind = known.applied < known.index
            steps.append(
                history.step(
                    .readIndex(known.index, applied: known.applied), at: event,
                    answer.isEmpty && !isBehind ? .detail : .essential, incoming: answer))
            if isBehind, let caughtUp = path.caughtUp {
                steps.append(
                    history.step(.readIndexApplied(known.index), at: caughtUp, incoming: messages(.app).suffix(1)))
            }
        }
        if let event = path.evaluated, let range { steps.append(history.step(.read(range.revision), at: event)) }
        return steps
    }

    private func criticalPath(_ list: StepList) -> CriticalPath {
        let asked = members.contacted
        let leader = members.leader
        var chain = CriticalPath(from: list.origin, to: client.end.moment, history, list.phases)
        chain.wait(for: .processing(asked), until: path.queued)
        if path.roundStarted == nil {
            chain.wait(for: members.voters == [asked] ? .processing(asked) : .leader, until: path.indexKnown)
        } else {
            if let question = answeredQuestion {
                chain.wait(for: .leader, until: question)
                chain.wait(for: .messages([asked, leader]), until: history.partner(of: question))
            }
            chain.wait(
                for: members.lacksLeader && asked == leader ? .leader : .processing(leader), until: path.roundStarted)
            followRound(&chain)
            chain.wait(for: asked == leader ? .processing(asked) : .messages([asked, leader]), until: path.indexKnown)
        }
        guard path.indexKnown != nil else { return chain }
        if path.caughtUp != nil || path.replied == nil { chain.wait(for: .apply(asked), until: path.caughtUp) }
        chain.wait(for: .processing(asked), until: path.replied)
        return chain
    }

    /// Follows the heartbeat whose reply completed the majority.
    private func followRound(_ chain: inout CriticalPath) {
        if path.roundConfirmed == nil, let stepDown = path.roundStarted.flatMap(history.roleChange(after:)) {
            chain.wait(for: .majority, until: stepDown)
            return chain.wait(for: .leader, until: nil)
        }
        guard let confirmed = path.roundConfirmed, let follower = path.confirming.last,
            let heartbeat = heartbeats.first(where: { history.content($0)?.to == follower })
        else { return chain.wait(for: .majority, until: path.roundConfirmed) }
        chain.wait(for: .majority, until: heartbeat)
        chain.wait(for: .messages([members.leader, follower]), until: confirmed)
    }
}
