// RingRows.swift: records the extra state that the animated ring of members shows.
//
// The ring draws the members in a circle with messages traveling between them. Besides their roles and logs
// (MemberRows.swift), it shows each member's election timer and vote, cut or slow network links, how far the leader
// has replicated its log to each follower, and a caption. Each of these gets a table (Table.swift).
//
// SHOWN BY   test_cluster_in_browser.py, which compares each timer with the timeout that ends it
// READ NEXT  ElectionTimer.swift

import Drawing
import History
import Identifiers
import Trace

struct RingRows: Sendable {
    /// The periods for which the history has no messages.
    private let omissions: [ClosedRange<Int64>]
    private var electionTimers: [Int: ElectionTimer] = [:]

    private var timers = Table()
    private var votes = Table()
    private var cutLinks = Table()
    private var delays = Table()
    private var progress = Table()
    private var headlines = HeadlineRows()

    var tables: [NamedTable] {
        [
            NamedTable("timers", timers),
            NamedTable("votes", votes),
            NamedTable("cutLinks", cutLinks),
            NamedTable("delays", delays),
            NamedTable("progress", progress),
            NamedTable("headlines", headlines.rows),
        ]
    }

    init(_ context: ReplayContext) { omissions = context.history.omissions }

    /// Records what `event` changed. The cursor must be just past the event.
    mutating func add(_ event: ReplayEvent, _ cursor: HistoryCursor, _ context: ReplayContext) {
        guard let replica = cursor.replicas[event.record.member] else { return }
        addElectionTimer(event, replica, context)
        headlines.add(event, context)

        // A message event can restart the timer, but doesn't itself change any of the state below.
        if event.isMessage { return }
        votes.set(
            Table.Subject(member: event.member), at: event.number,
            ["member": Cell(event.member), "candidate": Cell(context.column(of: replica.vote))])
        if event.isAny(of: EventMeaning.disturbances) { addCutLinks(event, cursor.links, context) }
        addNetworkDelay(event, replica)
        addProgress(event, context)
    }

    /// Records one row for each countdown of the election timer. A member campaigns to become leader when its timer
    /// expires, so we show no timer for a member that already leads, can't lead or is down.
    private mutating func addElectionTimer(_ event: ReplayEvent, _ replica: Replica, _ context: ReplayContext) {
        let subject = Table.Subject(member: event.member)
        electionTimers[event.member, default: ElectionTimer()].apply(event.record.event, replica)
        let isLearner = replica.configuration.learners.contains(replica.member)
        let canCampaign = replica.role != .leader && !isLearner && replica.activity != .down
        guard canCampaign, let milliseconds = electionTimers[event.member]?.timeoutMilliseconds else {
            return timers.end(subject, at: event.number)
        }
        guard ElectionTimer.restarts(at: event.record.event, replica) else { return }

        // Where the history omits the messages, the timer would seem to run down although heartbeats kept arriving.
        let now = context.history.moment(of: event.index)
        let nextOmission = omissions.filter { $0.upperBound > now }.map(\.lowerBound).min()
        let knownUntil = nextOmission.map { Cell.number(max(0, context.time(at: $0))) } ?? Cell(nil)

        // End the old row first. Otherwise a restart with the same timeout would look like no change.
        timers.end(subject, at: event.number)
        timers.set(
            subject, at: event.number,
            ["member": Cell(event.member), "milliseconds": Cell(milliseconds), "knownUntil": knownUntil])
    }

    /// Records the network delay that's been injected on a member, if any.
    private mutating func addNetworkDelay(_ event: ReplayEvent, _ replica: Replica) {
        let subject = Table.Subject(member: event.member)
        if replica.delay > 0, replica.activity != .down {
            delays.set(
                subject, at: event.number, ["member": Cell(event.member), "milliseconds": Cell(replica.delay)])
        } else {
            delays.end(subject, at: event.number)
        }
    }

    /// Records what the leader knows about a peer's log: the last entry that matches its own, and the next to send.
    private mutating func addProgress(_ event: ReplayEvent, _ context: ReplayContext) {
        guard case .progressChanged(let change) = event.record.event else { return }
        let peer = context.column(of: change.peer)
        progress.set(
            Table.Subject(member: event.member, item: peer), at: event.number,
            [
                "member": Cell(event.member),
                "peer": Cell(peer),
                "match": Cell(change.match),
                "next": Cell(change.next),
            ])
    }

    /// Keeps one row for each peer that a member is cut off from, and ends those whose link has healed.
    private mutating func addCutLinks(_ event: ReplayEvent, _ links: CutLinks, _ context: ReplayContext) {
        for (member, id) in context.names.members.enumerated() {
            let peers = links.peers(of: id).map(context.column).sorted()
            cutLinks.end(of: member, at: event.number) { !peers.contains($0.item) }
            for peer in peers {
                cutLinks.set(
                    Table.Subject(member: member, item: peer), at: event.number,
                    ["member": Cell(member), "peer": Cell(peer)])
            }
        }
    }
}
