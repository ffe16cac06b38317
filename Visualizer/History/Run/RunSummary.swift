// RunSummary.swift: a whole run at a glance, and its numbered episodes.
//
// A trace has hundreds of events per second even when nothing happens. `RunSummary` reduces them to what the timeline
// draws: the cluster's states, the clients' requests and the lifetimes of leases, locks and keys. It needs no Raft
// messages, so it works just as well on the outline of a long trace (RunReader.swift).
//
// Episodes are numbered in the order they began, so a number stays valid while the cluster keeps running, unless we
// only find out later that an election had already begun.
//
// READ NEXT  Interval.swift

package import Identifiers
import Trace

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
    private let repairFinder: RepairFinder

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
        repairFinder = RepairFinder(history, clusterStates, storeActivity, requests)

        let requestEpisodes = requests.individual.filter(\.value.isEpisode).compactMap(\.value.episode)

        // Number the episodes in the order that the timeline marks them. An election is marked at its cause, which can
        // be well before the first timeout. Those that are marked together keep the order they have here.
        let changes = history.changeSteps(in: clusterStates)
        var unsorted = elections.map { (episode: $0.episode, moment: $0.markedMoment(changes)) }
        unsorted += (repairFinder.catchUps + requestEpisodes).map { (episode: $0, moment: $0.start) }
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

    /// Every occasion on which a log may have differed from the leader's. The one to draw by default comes last.
    package var repairs: [Episode] { repairFinder.repairs(numbered: episodes.filter { $0.kind == .replication }) }
}
