// RunSummary.swift: a whole run at a glance, and its numbered episodes.
//
// A trace has hundreds of events per second even when nothing happens. `RunSummary` reduces them to what the timeline draws: the
// members' phases, the clients' requests and the lifetimes of leases, locks and keys. It needs no Raft messages, so it works
// just as well on the outline of a long trace (RunReader.swift).
//
// An episode is a part of the run that has a diagram of its own:
//
//     election      a fault, transfer or membership change, and who led afterwards
//     replication   a member comes back after missing writes, joins, or has to discard entries
//     write, read   one request, unless it's a health check or part of a load or a lock
//
// Episodes are numbered in the order they began, so a number stays valid while the cluster keeps running.
//
// READ NEXT  RunRequests.swift

package import Identifiers
import Trace

package struct Episode: Sendable {
    package enum Kind: String, Sendable { case election, replication, write, read }

    package let kind: Kind
    /// Counted from 1. It's 0 for an episode that the timeline doesn't list, such as a catch-up that hasn't begun.
    package var number = 0
    /// The members it's about.
    package var members: [MemberID]
    /// The moment that identifies it: the first step of an election, a member's return or a request's arrival.
    package let start: Int64
    /// When the election was won or the request took effect.
    package var end: Int64
    /// For replication: since when the members were unavailable.
    package var unavailableSince: Int64?
    /// For replication: whether they had to discard entries.
    package var discards = false
    /// For replication: whether they are still unavailable when the traces end.
    package var isOngoing = false
    /// The event at `start`. It lets us find the episode again in a history that has more detail.
    var anchor: (origin: TraceOrigin, sequence: EventSequence)?
}

extension Episode {
    init(_ kind: Kind, of members: [MemberID], at event: Int, until end: Int64, in history: CausalHistory) {
        let record = history.record(at: event)
        let start = kind == .election ? history.moment(of: event) : history.recordedMoment(of: event)
        self.init(kind: kind, members: members, start: start, end: end)
        anchor = (TraceOrigin(member: record.member, epoch: record.epoch), record.sequence)
    }

    /// The end of a silence can be reported just after the first message has had its effect.
    fileprivate func isReturn(of member: MemberID, justBefore moment: Int64) -> Bool {
        members == [member] && (-CausalHistory.noticeableTime..<3_000_000_000).contains(moment - start)
    }

    package func firstEvent(in history: CausalHistory) -> Int? {
        guard let (origin, sequence) = anchor,
            let lane = history.lanes.firstIndex(where: { $0.member == origin.member && $0.epoch == origin.epoch })
        else { return nil }
        return history.event(sequence, inLane: lane)
    }
}

package struct RunSummary {
    package let history: CausalHistory
    package let phases: [Interval<Phase>]
    package let elections: [ElectionEpisode]
    package let data: StoreActivity
    package let requests: RunRequests
    package private(set) var episodes: [Episode] = []
    /// The members that are still unavailable at the end, and missing entries.
    private var absences: [Episode] = []
    /// The members that were unavailable while no client wrote. They can still have missed a new leader's first entry.
    private var quietAbsences: [Episode] = []

    /// Every occasion on which a log may have differed from the leader's. The one to draw by default comes last.
    package var repairs: [Episode] {
        // If a member discarded entries right after such an absence, that absence is what explains them.
        let numbered = episodes.filter { $0.kind == .replication }.map { episode in
            guard episode.unavailableSince == nil,
                var absence = quietAbsences.last(where: {
                    $0.isReturn(of: episode.members[0], justBefore: episode.start)
                })
            else { return episode }
            absence.discards = true
            return absence
        }
        return quietAbsences.sorted { $0.start < $1.start } + numbered + absences
    }

    package init(_ history: CausalHistory) {
        // A request that reached no member may be the last thing that happened.
        let end = max(history.moments.max() ?? 0, history.promptRequests.last?.time.upperBound ?? .min)
        self.history = history
        phases = history.phases(until: end)
        elections = history.elections
        data = StoreActivity(history, phases)
        requests = RunRequests(history, data, end: end)
        var all = elections.map(\.episode) + findCatchUps()
        all += requests.individual.filter(\.value.isEpisode).compactMap(\.value.episode)
        episodes = all.enumerated().sorted { ($0.element.start, $0.offset) < ($1.element.start, $1.offset) }.map(
            \.element)
        for index in episodes.indices { episodes[index].number = index + 1 }
    }

    /// The injected faults that aren't intervals, such as packet loss.
    package var pointFaults: [Int] {
        HistoryCursor(history, only: EventKinds(FaultInjected.kind)).remainingEvents.filter { event in
            switch history.payload(FaultInjected.self, at: event)?.fault {
            case .messagesDisturbed, .diskFails: true
            case .messagesNormal: !isReplacedDelay(event)
            default: false
            }
        }
    }

    /// Whether a delay only ended because another took its place.
    private func isReplacedDelay(_ end: Int) -> Bool {
        guard let next = history.payload(FaultInjected.self, at: history.events(after: end, limit: 1).first) else {
            return false
        }
        return next.fault == .messagesDisturbed && next.delay > 0
            && next.delay == history.payload(FaultInjected.self, at: end)?.delay
    }

    private mutating func findCatchUps() -> [Episode] {
        let ofLoad = requests.load.filter { $0.value.isWrite && $0.value.reply == .success }.map(\.end)
        var found: [Episode] = []
        for member in history.members {
            // Being unavailable only matters if it missed a write in the meantime.
            let growth = data.logGrowth.filter { $0.leader != member }.map(\.moment) + ofLoad
            for interval in unavailableIntervals(of: member) {
                let isBack = phases.first { $0.start == interval.end }?.value.members[member]?.presence == .running
                guard isBack || interval.end == phases.last?.end else { continue }
                let episode = Episode(
                    kind: .replication, members: [member], start: interval.end, end: interval.end,
                    unavailableSince: interval.start, isOngoing: !isBack)
                if !growth.contains(where: { interval.start <= $0 && $0 <= interval.end }) {
                    quietAbsences.append(episode)
                } else if isBack {
                    found.append(episode)
                } else {
                    absences.append(episode)
                }
            }
        }

        // Entries are usually discarded right after a return, but a leader that lost its followers has no such return.
        for event in HistoryCursor(history, only: EventKinds(EntriesTruncated.kind)).remainingEvents {
            let member = history.member(at: event)
            let moment = history.moment(of: event)
            let known = found.lastIndex { $0.isReturn(of: member, justBefore: moment) }
            if known == nil { found.append(Episode(kind: .replication, members: [member], start: moment, end: moment)) }
            found[known ?? found.count - 1].discards = true
            found[known ?? found.count - 1].end = moment
        }
        return found
    }

    /// When a member couldn't receive or store the leader's entries.
    private func unavailableIntervals(of member: MemberID) -> [Interval<Bool>] {
        var leader = MemberID.none
        var isCut = false
        let founders = phases.first { $0.value.leader != nil }?.value.members ?? [:]
        return phases.joined { phase in
            leader = phase.leader ?? leader
            guard let state = phase.members[member], ![.unknown, .removed].contains(state.presence) else { return nil }
            if state.presence == .notStarted { return founders[member] == nil ? true : nil }
            // When the leader is isolated, its followers aren't unavailable, unless they had lost their link before.
            isCut =
                phase.isInMinority(member) || (isCut ? state.unreachable : phase.lostLinks(of: member)).contains(leader)
            let isImpaired = state.impairment != nil && state.impairment != .notApplying
            return state.presence != .running || state.disk == .hangingDisk || isCut || isImpaired ? true : nil
        }
    }
}
