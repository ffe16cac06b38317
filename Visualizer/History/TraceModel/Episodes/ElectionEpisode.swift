// ElectionEpisode.swift: a disturbance, what the members did about it, and who led in the end.
//
// READ NEXT  Campaigns.swift

package import Identifiers
import Trace

package struct ElectionEpisode {
    let history: CausalHistory
    package let steps: [ElectionStep]
    /// The steps of all later episodes.
    let later: [ElectionStep]
    /// The winners of all earlier episodes.
    let earlierWinners: [MemberID]
    let allRefusals: [Int: Refusal]

    package var election: ElectionStep? { steps.last(where: \.isElection) }
    package var winner: MemberID? { election.map { history.member(at: $0.events[0]) } }
    package var oldLeader: Replica? { steps[0].before.values.leader }
    var final: [MemberID: Replica] { steps[steps.count - 1].after }
    package var start: Int64 { history.moment(of: steps[0].events[0]) }

    /// The member that a leader of an earlier episode has replaced.
    package func leader(before leader: MemberID) -> MemberID? {
        guard earlierWinners.last == leader, earlierWinners.dropLast().last != leader else { return nil }
        return earlierWinners.dropLast().last
    }

    /// The voters when it mattered: at the election, or else during the last fault.
    package var voters: [MemberID] {
        voters(after: election ?? quorumLoss?.begin ?? lastFault ?? steps[steps.count - 1])
    }

    package var lastFault: ElectionStep? { steps.last { $0.kind == .fault || $0.kind == .cut } }

    private func voters(after step: ElectionStep) -> [MemberID] {
        history.voters(of: step.after.values.leader ?? step.after.values.max { $0.newestChange < $1.newestChange })
    }

    /// In how many terms there were candidates, and no winner.
    package var failedTerms: Int {
        max(0, Set(steps.filter(\.isCampaign).map(\.kind)).count - steps.count(where: \.isElection))
    }

    /// The faults that last from earlier steps or episodes.
    package func faults(before step: ElectionStep) -> [Fault] {
        let first = step.events[0]
        return history.faults(lastingAt: first, endingThen: true).filter {
            $0.since < history.moment(of: first)
        }
    }

    /// Its entry in the run's list. It's about the winner and the members at which something went wrong.
    package var episode: Episode {
        let members = steps.filter { $0.isDisturbance || $0.isElection }.map { history.member(at: $0.events[0]) }
        let end = history.moment(of: (election ?? steps.first { $0.kind == .asking } ?? steps[0]).events[0])
        return Episode(.election, of: members, at: steps[0].events[0], until: end, in: history)
    }

    /// Whether its only faults are orderly stops, and no member runs when the traces end.
    package var isShutdown: Bool {
        let faults = steps.filter { $0.kind == .fault || $0.kind == .cut }
        let ended = history.faults.filter { $0.target == .process && $0.end == nil }.map(\.member)
        return !faults.isEmpty && faults.allSatisfy { history.isOrderlyStop($0.lastEvent) }
            && history.lanes.allSatisfy { $0.isInferred || ended.contains($0.member) }
            && (election == nil || steps[0].kind == .transfer)
    }

    /// The leader at the end of the episode, unless it is paused.
    package var workingLeader: Replica? { final.values.leader.flatMap { $0.activity == .running ? $0 : nil } }

    /// An old leader that still believed that it led when the new one was elected.
    package var rival: Replica? {
        guard let election, let old = election.before.values.leader,
            old.member != history.member(at: election.events[0]), voters(after: election).contains(old.member),
            history.obstacle(
                of: old.member, towards: history.member(at: election.events[0]),
                among: history.faults(lastingAt: election.events[0])) != nil,
            history.phase(at: history.moment(of: election.events[0])).members[old.member]?.presence != .unknown,
            old.activity == .paused || history.isRecorded(old.member, at: election.events[0])
        else { return nil }
        return old
    }

    /// The event after which the rival or the winner no longer led, and whether that was the rival.
    package var endOfRivalry: (event: Int, isOfRival: Bool)? {
        guard let rival = rival?.member, let winner else { return nil }
        for step in (steps + later).drop(while: { $0.events != election?.events }) {
            let former = [rival, winner].first { step.after[$0]?.role != .leader || step.after[$0]?.activity == .down }
            if let former { return (step.events[0], former == rival) }
        }
        return nil
    }

    /// The leader before the election. Unlike `oldLeader`, it is known in an excerpt that begins after the first fault.
    package var predecessor: Replica? {
        guard case .elected(let term) = election?.kind else { return nil }
        return steps.flatMap { $0.before.values }.filter { $0.role == .leader && $0.term < term }.max {
            $0.term < $1.term
        }
    }

    /// The last fault, transfer or membership change before the election. It needn't be the cause: when faults overlap, the
    /// traces rarely prove which one mattered, so a diagram lists all that were active at this step.
    package var lastDisturbance: ElectionStep? { steps.prefix { !$0.isElection }.last(where: \.isDisturbance) }

    /// The first event of the next episode, if that began while a fault of this one was still active.
    package var interruption: Int? {
        steps[steps.count - 1].faults.contains { $0.since >= start } ? later.first?.events[0] : nil
    }

    /// Whether a fault lasted during a step, or so close to it that it can explain a lost message.
    package func hasFaults(around step: ElectionStep) -> Bool {
        let start = history.moment(of: step.events[0])
        return history.faults.contains { fault in
            fault.since &- start < CausalHistory.reportingTime
                && fault.end.map { start &- history.moment(of: $0) < CausalHistory.reportingTime } ?? true
        }
    }

    /// A time in which no majority could work together.
    package struct QuorumLoss {
        package let begin: ElectionStep
        package let end: Int?
    }

    /// Nil unless a majority was missing after the last disturbance before the election.
    package var quorumLoss: QuorumLoss? {
        let changes = steps.prefix { !$0.isElection }.filter { $0.isDisturbance || $0.kind == .repair }
        guard let last = changes.lastIndex(where: \.isDisturbance),
            let first = changes[...last].reversed().prefix(while: isShort).last
        else { return nil }
        let end = changes[last...].first { !isShort(after: $0) }
        return QuorumLoss(begin: first, end: end?.events[0])
    }

    private func isShort(after step: ElectionStep) -> Bool {
        !voters(after: step).contains { reachesMajority($0, after: step) }
    }

    /// Whether a majority was missing, perhaps since an earlier episode, and a fault ended before the election.
    package var waitsForRepair: Bool {
        (quorumLoss != nil || steps[0].isStepDown && isShort(after: steps[0]))
            && steps.prefix { !$0.isElection }.contains { $0.kind == .repair }
    }

    package func reachesMajority(_ member: MemberID, after step: ElectionStep, ignoringDisks: Bool = false) -> Bool {
        let voters = voters(after: step)
        return 2 * reach(of: member, step.faults.filter { !ignoringDisks || !$0.target.isDisk }, among: voters)
            > voters.count
    }

    /// How many voters could store the entries of a member, including itself.
    package func reach(of member: MemberID, _ faults: [Fault], among voters: [MemberID]) -> Int {
        if faults.contains(where: { $0.member == member && $0.target == .process }) { return 0 }
        return voters.count { [nil, .slowDisk].contains(history.obstacle(of: $0, towards: member, among: faults)) }
    }

    /// The steps with writes between them: the first that lacked copies and the first that the last leader committed, or `all`.
    package func steps(withWritesAmong arrivals: [Int], all: Bool = false) -> [ElectionStep] {
        var found = steps
        let end = later.first.map { history.moment(of: $0.events[0]) } ?? .max
        for arrival in arrivals.filter({ history.moment(of: $0) >= start && history.moment(of: $0) < end }).prefix(
            all ? .max : 20)
        {
            guard let path = history.writePath(from: arrival), let proposed = path.proposed, path.index != .zero else {
                continue
            }
            let leader = history.member(at: arrival)
            // An outline has the request, but not the messages that copied its entry.
            if history.isExcerpt, !history.isRecorded(leader, at: proposed) { continue }
            let isCommitted = history.isCommittedByItsLeader(path)
            // A write can wait long for a leader, and then for a majority.
            let event = isCommitted ? path.committed ?? proposed : proposed
            guard let state = steps.last(where: { history.moments[$0.events[0]] <= history.moments[event] })?.after
            else { continue }
            let hasFewCopies = 2 * path.knownCopies(leader: leader).count <= history.voters(of: state[leader]).count
            let isStuck = !isCommitted && history.isLongAgo(arrival) && hasFewCopies
            let kind: ElectionStep.Kind = isStuck ? .stuckWrite : .write
            let isExample = !found.contains { $0.kind == kind } && (isStuck || path.term == final.values.leader?.term)
            guard isStuck || isCommitted, all || isExample, history.moment(of: event) < end else { continue }
            let index = found.firstIndex { history.moment(of: $0.events[0]) > history.moment(of: event) }
            let step = ElectionStep(
                kind: kind, events: [event, arrival], before: state, after: state,
                faults: history.faults(lastingAt: event))
            found.insert(step, at: index ?? found.count)
        }
        return found
    }

    /// If another disturbance came before the repair, the later steps up to the end of that repair. Empty if an election came first.
    package var followUp: [ElectionStep] {
        let open = steps[steps.count - 1].faults.filter {
            $0.since >= start
        }
        let repair = later.prefix { !$0.isCampaign && !$0.isElection }.firstIndex { step in
            step.kind == .repair && open.contains { step.events.contains($0.end ?? -1) }
        }
        guard let repair else { return [] }
        return Array(later[..<repair] + later[repair...].prefix { $0.kind == .repair || $0.isStepDown })
    }

    /// The time in which clients could not write: from the last disturbance to the first acknowledged put after the election.
    package var outage: (begin: Int, firstWrite: Int?) {
        let first = (lastDisturbance ?? steps[0]).events[0]
        let elected = history.moment(of: election?.lastEvent ?? first)
        let write = history.shown().first { shown in
            guard shown.moment >= elected, let reply = history.payload(RequestCompleted.self, at: shown.event) else {
                return false
            }
            let arrival = history.request(endingAt: shown.event)
            return reply.code == 0 && history.payload(RequestReceived.self, at: arrival)?.method == .put
        }
        return (history.fault(behind: first) ?? history.cause(of: first)?.event ?? first, write?.event)
    }
}

extension CausalHistory {
    /// Oldest first.
    package var elections: [ElectionEpisode] {
        let all = ElectionSteps(self).episodes
        let refusals = refusals
        return all.indices.map { index in
            ElectionEpisode(
                history: self, steps: all[index], later: Array(all[(index + 1)...].joined()),
                earlierWinners: all[..<index].joined().filter(\.isElection).map { member(at: $0.events[0]) },
                allRefusals: refusals)
        }
    }

    /// The reason for each refused vote, by its event. It needs the voter's log, which the states in the steps lack.
    private var refusals: [Int: Refusal] {
        let kinds = EventKinds(
            RaftStarted.kind, RoleChanged.kind, LeaderKnown.kind, EntriesAppended.kind, EntriesTruncated.kind,
            SnapshotRestored.kind, VoteDecided.kind, VoteIgnored.kind)
        var chronicle = Chronicle(self, only: kinds)
        var refusals: [Int: Refusal] = [:]
        while let occurrence = chronicle.next() {
            if case .refusal(let refusal) = chronicle.circumstance(of: occurrence) {
                refusals[occurrence.event] = refusal
            }
        }
        return refusals
    }
}
