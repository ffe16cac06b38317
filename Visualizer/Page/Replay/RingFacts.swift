// RingFacts.swift: records the extra state that the animated ring of members shows.
//
// The ring draws the members in a circle with messages traveling between them. Besides their roles and logs
// (MemberFacts.swift), it shows each member's election timer and vote, cut or slow network links, how far the leader
// has replicated its log to each follower, and a caption. Each of these gets a fact table (FactTable.swift).
//
// SHOWN BY   test_cluster_in_browser.py, which compares each timer with the timeout that ends it
// READ NEXT  ElectionTimer.swift

import Diagrams
import Identifiers
import Trace
import TraceModel

struct RingFacts: Sendable {
    /// The periods for which the history has no messages.
    private let omissions: [ClosedRange<Int64>]
    private var electionTimers: [Int: ElectionTimer] = [:]

    private var timers = FactTable()
    private var votes = FactTable()
    private var cutLinks = FactTable()
    private var delays = FactTable()
    private var progress = FactTable()
    private var headlines = HeadlineFacts()

    var tables: [NamedTable] {
        [
            NamedTable("timers", timers),
            NamedTable("votes", votes),
            NamedTable("cutLinks", cutLinks),
            NamedTable("delays", delays),
            NamedTable("progress", progress),
            NamedTable("headlines", headlines.facts),
        ]
    }

    init(_ context: ReplayContext) { omissions = context.history.omissions }

    /// Records what `step` changed. The cursor must be just past the step's event.
    mutating func add(_ step: ReplayStep, _ cursor: HistoryCursor, _ context: ReplayContext) {
        guard let replica = cursor.replicas[step.record.member] else { return }
        addElectionTimer(step, replica, context)
        headlines.add(step, context)

        // A message event can restart the timer, but doesn't itself change any of the state below.
        if step.isMessage { return }
        votes.set(
            FactTable.Subject(member: step.member), at: step.number,
            ["member": FactValue(step.member), "candidate": FactValue(context.column(of: replica.vote))])
        if step.isAny(of: Milestone.disturbances) { addCutLinks(step, cursor.links, context) }
        addNetworkDelay(step, replica)
        addProgress(step, context)
    }

    /// Records one fact for each countdown of the election timer. A member campaigns to become leader when its timer
    /// expires, so we show no timer for a member that already leads, can't lead or is down.
    private mutating func addElectionTimer(_ step: ReplayStep, _ replica: Replica, _ context: ReplayContext) {
        let subject = FactTable.Subject(member: step.member)
        electionTimers[step.member, default: ElectionTimer()].apply(step.record.event, replica)
        let isLearner = replica.configuration.learners.contains(replica.member)
        let canCampaign = replica.role != .leader && !isLearner && replica.activity != .down
        guard canCampaign, let milliseconds = electionTimers[step.member]?.timeoutMilliseconds else {
            return timers.end(subject, at: step.number)
        }
        guard ElectionTimer.restarts(at: step.record.event, replica) else { return }

        // Where the history omits the messages, the timer would seem to run down although heartbeats kept arriving.
        let now = context.history.moment(of: step.event)
        let nextOmission = omissions.filter { $0.upperBound > now }.map(\.lowerBound).min()
        let knownUntil = nextOmission.map { FactValue.number(max(0, context.time(at: $0))) } ?? FactValue(nil)

        // End the old fact first. Otherwise a restart with the same timeout would look like no change.
        timers.end(subject, at: step.number)
        timers.set(
            subject, at: step.number,
            ["member": FactValue(step.member), "milliseconds": FactValue(milliseconds), "knownUntil": knownUntil])
    }

    /// Records the network delay that's been injected on a member, if any.
    private mutating func addNetworkDelay(_ step: ReplayStep, _ replica: Replica) {
        let subject = FactTable.Subject(member: step.member)
        if replica.delay > 0, replica.activity != .down {
            delays.set(
                subject, at: step.number, ["member": FactValue(step.member), "milliseconds": FactValue(replica.delay)])
        } else {
            delays.end(subject, at: step.number)
        }
    }

    /// Records what the leader knows about a peer's log: the last entry that matches its own, and the next to send.
    private mutating func addProgress(_ step: ReplayStep, _ context: ReplayContext) {
        guard case .progressChanged(let change) = step.record.event else { return }
        let peer = context.column(of: change.peer)
        progress.set(
            FactTable.Subject(member: step.member, item: peer), at: step.number,
            [
                "member": FactValue(step.member),
                "peer": FactValue(peer),
                "match": FactValue(change.match),
                "next": FactValue(change.next),
            ])
    }

    /// Keeps one fact for each peer that a member is cut off from, and ends those whose link has healed.
    private mutating func addCutLinks(_ step: ReplayStep, _ links: CutLinks, _ context: ReplayContext) {
        for (member, id) in context.names.members.enumerated() {
            let peers = links.peers(of: id).map(context.column).sorted()
            cutLinks.end(of: member, at: step.number) { !peers.contains($0.item) }
            for peer in peers {
                cutLinks.set(
                    FactTable.Subject(member: member, item: peer), at: step.number,
                    ["member": FactValue(member), "peer": FactValue(peer)])
            }
        }
    }
}
