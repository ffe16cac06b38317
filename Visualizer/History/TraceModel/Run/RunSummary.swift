// RunSummary.swift: a whole run at a glance, and its numbered episodes.
//
// A trace has hundreds of events per second even when nothing happens. `RunSummary` reduces them to what the timeline
// draws: the cluster's states, the clients' requests and the lifetimes of leases, locks and keys. It needs no Raft
// messages, so it works just as well on the outline of a long trace (RunReader.swift).
//
// An episode is a part of the run that has a diagram of its own:
//
//     election      a fault, transfer or membership change, and who led afterwards
//     replication   a member comes back after missing writes, joins, or has to discard entries
//     write, read   one request, unless it's a health check or part of a load or a lock
//
// Episodes are numbered in the order they began, so a number stays valid while the cluster keeps running, unless we
// only find out later that an election had already begun.
//
// READ NEXT  RunRequests.swift

package import Identifiers
import Trace

/// A part of the run that has its own diagram. Its times are clock-corrected timestamps in nanoseconds.
package struct Episode: Sendable {
    package enum Kind: String, Sendable { case election, replication, write, read }

    /// Identifies an event by its process and sequence number. Unlike an index, it stays valid when more is loaded.
    struct Anchor: Sendable {
        let origin: TraceOrigin
        let sequence: EventSequence
    }

    package let kind: Kind
    /// Counted from 1. It's 0 for an episode that the timeline doesn't list, such as a catch-up that hasn't begun.
    package var number = 0
    /// The members it's about.
    package var members: [MemberID]
    /// The moment that identifies it: the first step of an election, a member's return or a request's arrival.
    package let start: Int64
    /// When the election was won or the request took effect.
    package var end: Int64
    /// For replication: when the members became unavailable, or nil if they only had to discard entries.
    package var unavailableSince: Int64?
    /// For replication: whether they had to discard entries.
    package var hasDiscardedEntries = false
    /// For replication: whether they are still unavailable when the traces end.
    package var isOngoing = false
    /// The event at `start`. It lets us find the episode again in a history that has more detail.
    var anchor: Anchor?

    package var period: ClosedRange<Int64> { start...max(start, end) }
}

extension Episode {
    /// If a member discards entries within this many nanoseconds of coming back, we treat that as part of its catch-up.
    fileprivate static let catchUpWindow: Int64 = 3_000_000_000

    /// Creates an episode that starts at `event`.
    package init(_ kind: Kind, of members: [MemberID], at event: Int, until end: Int64, in history: CausalHistory) {
        let record = history.record(at: event)
        let start = kind == .election ? history.moment(of: event) : history.recordedMoment(of: event)
        self.init(kind: kind, members: members, start: start, end: end)
        anchor = Anchor(origin: TraceOrigin(member: record.member, epoch: record.epoch), sequence: record.sequence)
    }

    /// Whether this replication episode is about `member` and began shortly before `moment`.
    fileprivate func isReturn(of member: MemberID, justBefore moment: Int64) -> Bool {
        // The window opens slightly early, because a member can act on a message before the end of its silence is
        // reported.
        let window = -CausalHistory.noticeableTime..<Self.catchUpWindow
        return members == [member] && window.contains(moment - start)
    }

    /// Looks up the episode's first event. Returns nil if it has no anchor, or the history doesn't include that event.
    package func firstEvent(in history: CausalHistory) -> Int? {
        guard let anchor else { return nil }
        let boot = history.boots.firstIndex { $0.member == anchor.origin.member && $0.epoch == anchor.origin.epoch }
        guard let boot else { return nil }
        return history.event(anchor.sequence, inBoot: boot)
    }
}

/// Everything that the timeline shows about a run.
package struct RunSummary {
    package let history: CausalHistory
    /// The run, divided into intervals in which no member's state changes.
    package let clusterStates: [Interval<ClusterState>]
    package let elections: [ElectionEpisode]
    package let storeActivity: StoreActivity
    package let requests: RunRequests
    /// The numbered episodes, in order.
    package private(set) var episodes: [Episode] = []
    /// Unnumbered episodes for members that have missed writes and are still unavailable at the end.
    private var ongoingAbsences: [Episode] = []
    /// Unnumbered episodes for members that were unavailable while no client wrote. They can still have missed a new
    /// leader's first entry.
    private var absencesWithoutWrites: [Episode] = []

    package init(_ history: CausalHistory) {
        // The run usually ends with its last event, but a prompt request that reached no member may be later still.
        let lastEventMoment = history.span.upperBound
        let lastPromptMoment = history.promptRequests.last?.time.upperBound ?? .min
        let end = max(lastEventMoment, lastPromptMoment)

        self.history = history
        clusterStates = history.clusterStates(until: end)
        elections = history.elections
        storeActivity = StoreActivity(history, clusterStates)
        requests = RunRequests(history, storeActivity, end: end)

        var catchUps = classifyAbsences()
        addTruncations(to: &catchUps)
        let requestEpisodes = requests.individual.filter(\.value.isEpisode).compactMap(\.value.episode)

        // Number the episodes in the order that the timeline marks them. An election is marked at its cause, which can
        // be well before the first timeout. Those that are marked together keep the order they have here.
        let changes = history.changeSteps(in: clusterStates)
        var unsorted = elections.map { (episode: $0.episode, moment: $0.markedMoment(changes)) }
        unsorted += (catchUps + requestEpisodes).map { (episode: $0, moment: $0.start) }
        let sorted = unsorted.enumerated().sorted { ($0.element.moment, $0.offset) < ($1.element.moment, $1.offset) }
        episodes = sorted.map(\.element.episode)
        for index in episodes.indices { episodes[index].number = index + 1 }
    }

    /// The events that the timeline flags one by one. To add a kind of event, list it here.
    package var flaggedEvents: [Int] {
        let kinds = EventKinds(FaultInjected.kind)
        return HistoryCursor(history, only: kinds).remainingEvents.filter { !isShownAsInterval($0) }
    }

    /// When the write that created a revision was acknowledged, or failing that applied. Nil if the traces don't say.
    package func moment(ofRevision revision: Revision) -> Int64? {
        if let request = requests.individual.first(where: { $0.value.acknowledgedRevision == revision }) {
            return request.end
        }
        if let request = requests.load.first(where: { $0.value.revision == revision }) { return request.end }
        return storeActivity.moment(ofRevision: revision)
    }

    /// Whether an event only starts or ends an injected fault that the timeline already shows, such as a cut link.
    private func isShownAsInterval(_ event: Int) -> Bool {
        guard let injected = history.payload(FaultInjected.self, at: event) else { return false }
        return switch injected.fault {
        case .messagesDisturbed, .diskFails: false
        case .messagesNormal: isReplacedDelay(endingAt: event)
        default: true
        }
    }

    /// Whether an injected delay only ended because another took its place.
    private func isReplacedDelay(endingAt event: Int) -> Bool {
        let nextEvent = history.events(after: event, limit: 1).first
        guard let next = history.payload(FaultInjected.self, at: nextEvent) else { return false }
        let startsDelay = next.fault == .messagesDisturbed && next.delay > 0
        return startsDelay && next.delay == history.payload(FaultInjected.self, at: event)?.delay
    }

    // MARK: - Replication episodes

    /// Every occasion on which a log may have differed from the leader's. The one to draw by default comes last.
    package var repairs: [Episode] {
        let catchUps = episodes.filter { $0.kind == .replication }.map { episode in
            guard episode.unavailableSince == nil else { return episode }

            // The member discarded entries without having missed a write. If it had just been unavailable, we use that
            // absence instead, since it explains the conflict.
            let absence = absencesWithoutWrites.last { $0.isReturn(of: episode.members[0], justBefore: episode.start) }
            guard var absence else { return episode }
            absence.hasDiscardedEntries = true
            return absence
        }
        return absencesWithoutWrites.sorted { $0.start < $1.start } + catchUps + ongoingAbsences
    }

    /// Returns an episode for each time that a member came back after missing writes. Other periods of unavailability
    /// go into `ongoingAbsences` and `absencesWithoutWrites`.
    private mutating func classifyAbsences() -> [Episode] {
        let loadWriteTimes = requests.load.filter { $0.value.isWrite && $0.value.reply == .success }.map(\.end)
        var catchUps: [Episode] = []
        for member in history.members {
            // A member can't have missed an entry that it appended itself as the leader.
            let writeTimes = storeActivity.logGrowth.filter { $0.leader != member }.map(\.moment) + loadWriteTimes

            for absence in absences(of: member) {
                let hasReturned = absence.value
                let episode = Episode(
                    kind: .replication, members: [member], start: absence.end, end: absence.end,
                    unavailableSince: absence.start, isOngoing: !hasReturned)
                let hasMissedWrites = writeTimes.contains { absence.start <= $0 && $0 <= absence.end }
                if !hasMissedWrites {
                    absencesWithoutWrites.append(episode)
                } else if hasReturned {
                    catchUps.append(episode)
                } else {
                    ongoingAbsences.append(episode)
                }
            }
        }
        return catchUps
    }

    /// The periods in which a member was away from its cluster, each with whether it came back.
    private func absences(of member: MemberID) -> [Interval<Bool>] {
        guard let runEnd = clusterStates.last?.end else { return [] }
        let intervals = unavailableIntervals(of: member)
        var absences: [Interval<Bool>] = []
        var awaySince: Int64?
        for (index, interval) in intervals.enumerated() {
            // Skip an absence that only ends because the member is removed or its state becomes unknown.
            let nextState = clusterStates.first { $0.start == interval.end }
            guard nextState?.value.members[member]?.presence == .running || interval.end == runEnd else {
                awaySince = nil
                continue
            }

            // Running again isn't enough. The last survivor of a cluster can restart and reach nobody.
            let start = awaySince ?? interval.start
            let nextAbsence = index + 1 < intervals.count ? intervals[index + 1].start : Int64.max
            guard let contact = firstContactWithLeader(of: member, from: interval.end, until: nextAbsence) else {
                awaySince = start
                continue
            }

            // If it found a leader right away, we date its return by the restart or repair that brought it back.
            let isPrompt = contact - interval.end < Episode.catchUpWindow
            absences.append(Interval(start, isPrompt ? interval.end : contact, true))
            awaySince = nil
        }
        if let awaySince { absences.append(Interval(awaySince, runEnd, false)) }
        return absences
    }

    /// When a member first knew a leader that had a quorum. Nil if it didn't in that period.
    private func firstContactWithLeader(of member: MemberID, from start: Int64, until end: Int64) -> Int64? {
        let contact = clusterStates.first { clusterState in
            guard start <= clusterState.start, clusterState.start < end, let state = clusterState.value.members[member]
            else { return false }
            return state.presence == .running && state.leader != .none && clusterState.value.outage != .noQuorum
        }
        return contact?.start
    }

    /// Records each time that a member discarded entries. That's usually part of a catch-up. Otherwise it gets its own
    /// episode, as for a leader that lost its followers without ever being unavailable itself.
    private func addTruncations(to catchUps: inout [Episode]) {
        for event in HistoryCursor(history, only: EventKinds(EntriesTruncated.kind)).remainingEvents {
            let member = history.member(at: event)
            let moment = history.moment(of: event)
            if let index = catchUps.lastIndex(where: { $0.isReturn(of: member, justBefore: moment) }) {
                catchUps[index].hasDiscardedEntries = true
                catchUps[index].end = moment
            } else {
                catchUps.append(
                    Episode(
                        kind: .replication, members: [member], start: moment, end: moment, hasDiscardedEntries: true))
            }
        }
    }

    /// The periods in which a member couldn't receive or store the leader's entries.
    private func unavailableIntervals(of member: MemberID) -> [Interval<Bool>] {
        let initialMembers = clusterStates.first { $0.value.leader != nil }?.value.members ?? [:]
        var latestLeader = MemberID.none
        var isCutOff = false
        return clusterStates.periods { clusterState in
            if let leader = clusterState.leader { latestLeader = leader }
            guard let state = clusterState.members[member], ![.unknown, .removed].contains(state.presence) else {
                return false
            }

            // Not having started yet only counts for a member that joins an existing cluster.
            if state.presence == .notStarted { return initialMembers[member] == nil }

            // When the leader is isolated, its followers aren't unavailable, unless they were already cut off from it.
            let lostPeers = isCutOff ? state.unreachable : clusterState.lostLinks(of: member)
            isCutOff = clusterState.isInMinority(member) || lostPeers.contains(latestLeader)

            // A member that has stopped applying entries still stores them.
            let isImpaired = state.impairment != nil && state.impairment != .notApplying
            return state.presence != .running || state.disk == .hangingDisk || isCutOff || isImpaired
        }
    }
}
