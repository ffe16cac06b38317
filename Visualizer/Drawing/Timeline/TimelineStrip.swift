// TimelineStrip.swift: the data for the scrubber along the bottom of the web pages.
//
// The strip is a compact timeline that you drag to move through a run. Only the browser knows how wide it is, so we
// flatten a `Timeline` into a list of labeled intervals and let Timeline.js position them. The page never works out for
// itself who led or when writes were unavailable, so it can't disagree with the `draw` command.
//
// READ NEXT  TimelineTimes.swift

import History
import Identifiers
import Trace

package struct TimelineStrip: Sendable {
    /// What an item shows, which determines the meaning of its texts and number.
    package enum Kind: String, Sendable {
        /// Bars in a member's lane. The texts are alternative labels, longest first, and a role's number is its term.
        case role, fault
        /// Cluster-wide periods: writes were unavailable, background load ran, or the page has no messages to show.
        case outage, load, omitted
        /// Something that happened at one moment, and a numbered episode (such as an election) that started with it.
        case note, episode
        /// A client request. The texts are its command, result and latency, and the number is its episode's, or 0.
        case call
    }

    /// How a request ended, from the client's point of view.
    package struct Reply: Sendable {
        package enum Kind: String, Sendable { case text, error, timeout, noReply }

        package let kind: Kind
        /// The result, or the reason for a failure.
        package let detail: String
    }

    package struct Item: Sendable {
        package let kind: Kind
        /// In nanoseconds. A note or episode ends when it starts.
        package let start: Int64
        package fileprivate(set) var end: Int64
        /// The member's name, or empty if the item isn't about one.
        package let member: String
        package let texts: [String]
        /// Tells the page how to draw the item, such as "leader" or "failed".
        package let style: String
        package let number: Int
        /// For a role: whether the member's state is missing from the traces.
        package var isUnknown = false
        /// For a note: what its text already says, so that the page's caption doesn't repeat it.
        package var namesLeader = false
        package var endsWithLatency = false
        /// For a call: its result.
        package var reply: Reply?

        init<Value>(
            _ kind: Kind, _ time: Interval<Value>, member: String = "", _ texts: [String] = [], style: String = "",
            number: Int = 0
        ) {
            self.kind = kind
            start = time.start
            end = time.end
            self.member = member
            self.texts = texts
            self.style = style
            self.number = number
        }
    }

    /// What a role's bar shows. A new bar starts whenever any of this changes.
    private struct Role: Equatable {
        let labels: [String]
        let style: String
        let term: Term
        let isUnknown: Bool
    }

    /// Load requests up to this far apart are drawn as one continuous band.
    private static let maxLoadGap = 1500 * Timeline.millisecond

    package private(set) var items: [Item] = []

    /// Builds the strip for the whole run, ignoring the request's filter. It's empty if there's no timeline to draw.
    /// `omissions` are the periods for which the page has no messages.
    package init(_ request: DiagramRequest, omissions: [ClosedRange<Int64>]) {
        var unfiltered = request
        unfiltered.filter = Filter()

        // The live page finds a member's lane by the name that the ring has for it.
        guard let timeline = try? Timeline(unfiltered, separatesReplacements: true) else { return }

        for member in timeline.members { addLane(of: member, from: timeline) }
        addOutages(from: timeline)
        items += timeline.stripRequests
        addBands(.load, covering: timeline.load.map { $0.start...$0.start }, maxGap: Self.maxLoadGap)
        addBands(.omitted, covering: omissions.sorted { $0.lowerBound < $1.lowerBound }, maxGap: 0)
        addNotes(from: timeline)
        for history in request.history.wholeRun { addBoundary(of: history, isAlone: !timeline.hasSeveralClusters) }
    }

    /// Adds a note that says how a cluster began and what that cost. The pages have room for more words than a flag.
    private mutating func addBoundary(of history: CausalHistory, isAlone: Bool) {
        guard let boundary = history.cluster?.boundary else { return }
        let text = [boundary, isAlone ? history.otherClusters : nil].compactMap(\.self).joined(separator: " ")
        let start = history.span.lowerBound
        let position = items.firstIndex { $0.kind == .note && $0.start >= start } ?? items.count
        items.insert(Item(.note, Interval(start, start, ()), [text], style: "milestone"), at: position)
    }

    private mutating func addLane(of member: MemberID, from timeline: Timeline) {
        let name = timeline.names[member]
        let roles = timeline.clusterStates.joined { clusterState -> Role? in
            guard let state = clusterState.members[member], let bar = timeline.names.bar(of: member, in: clusterState)
            else {
                return nil
            }
            let isUnknown = state.presence == .unknown
            return Role(labels: bar.labels, style: Self.style(of: state), term: state.term, isUnknown: isUnknown)
        }
        for interval in roles {
            let role = interval.value
            let term = Int(clamping: role.term.rawValue)
            var item = Item(.role, interval, member: name, role.labels, style: role.style, number: term)
            item.isUnknown = role.isUnknown
            items.append(item)
        }

        let faults = timeline.clusterStates.joined { timeline.names.fault(of: member, in: $0) }
        for fault in faults { items.append(Item(.fault, fault, member: name, [fault.value])) }
    }

    private static func style(of state: MemberState) -> String {
        if state.presence != .running || state.impairment == .stalled { return "inactive" }
        if state.leads { return "leader" }
        return state.leader == .none ? "leaderless" : "follower"
    }

    /// Adds the outages since the first election. Unlike the timeline's own list, this counts a final shutdown as one,
    /// because a live run may still continue.
    private mutating func addOutages(from timeline: Timeline) {
        let sinceFirstLeader = Array(timeline.clusterStates.drop { $0.value.leader == nil })
        let outages = sinceFirstLeader.joined { clusterState in clusterState.isOutage ? true : nil }
        items += outages.map { Item(.outage, $0) }
    }

    /// Adds an item for each of the sorted `periods`, merging those that are at most `maxGap` nanoseconds apart.
    private mutating func addBands(_ kind: Kind, covering periods: [ClosedRange<Int64>], maxGap: Int64) {
        for period in periods {
            if let last = items.last, last.kind == kind, period.lowerBound - last.end <= maxGap {
                items[items.count - 1].end = max(last.end, period.upperBound)
            } else {
                items.append(Item(kind, Interval(period.lowerBound, period.upperBound, ())))
            }
        }
    }

    private mutating func addNotes(from timeline: Timeline) {
        for note in timeline.notes.sorted(by: { $0.time < $1.time }) where note.appearsInStrip && !note.startsCluster {
            let moment = Interval(note.time, note.time, ())
            let style = note.isLostWrite ? "lost" : note.rank == .flag ? "milestone" : ""
            var item = Item(.note, moment, [note.text], style: style)
            item.namesLeader = note.namesLeader
            item.endsWithLatency = note.endsWithLatency
            items.append(item)
            items += note.episodeNumbers.map { Item(.episode, moment, [note.text], number: $0) }
        }
    }
}
