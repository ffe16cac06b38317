// TimelineStrip.swift: a timeline for the bottom of a web page.
//
// Only the browser knows how wide the strip is, so we hand it a flat list of labeled intervals and Timeline.js positions them. The
// page never works out for itself who led or when writes were unavailable, so it can't disagree with `draw`.
//
// READ NEXT  EventList.swift

import Identifiers
import Trace
import TraceModel

package struct TimelineStrip: Sendable {
    package enum Kind: String, Sendable {
        /// Bars in a member's lane. Their texts are labels, longest first, and a role's number is its term.
        case role, fault
        /// Stretches that concern the whole cluster.
        case outage, load, omitted
        /// A milestone, and the numbered episode that begins with one.
        case note, episode
        /// A request. Its texts are the command, the result and the latency.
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
        package let start: Int64
        package var end: Int64
        package let member: String
        package let texts: [String]
        package let style: String
        package let number: Int
        /// For a role: whether the traces don't show the member's state.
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

    package private(set) var items: [Item] = []

    /// `omissions` are the stretches for which the page has no messages.
    package init(_ request: DiagramRequest, omissions: [ClosedRange<Int64>]) {
        var request = request
        request.filter = Filter()
        guard let timeline = try? Timeline(request) else { return }
        for member in timeline.members { addLane(of: member, timeline) }
        // Unlike a slide, a strip shows the final shutdown as an outage, because the run may go on.
        let led = Array(timeline.phases.drop { $0.value.leader == nil })
        items += led.joined { $0.isOutage ? true : nil }.map { Item(.outage, $0) } + timeline.calls
        add(.load, timeline.load.map { $0.start...$0.start }, joiningWithin: 1_500_000_000)
        add(.omitted, omissions.sorted { $0.lowerBound < $1.lowerBound }, joiningWithin: 0)

        // A load has its own band, and every delivery to a watcher would hide the write that caused it.
        for note in timeline.notes.sorted(by: { $0.time < $1.time })
        where note.color != .entry && !(note.color == .muted && note.rank == .minor) {
            let moment = Interval(note.time, note.time, ())
            var item = Item(.note, moment, [note.text], style: note.rank == .flag ? "flag" : "")
            item.namesLeader = note.namesLeader
            item.endsWithLatency = note.endsWithLatency
            items.append(item)
            items += note.numbers.map { Item(.episode, moment, [note.text], number: $0) }
        }
    }

    private mutating func addLane(of member: MemberID, _ timeline: Timeline) {
        struct Role: Equatable {
            let labels: [String]
            let style: String
            let term: Term
            let isUnknown: Bool
        }
        let roles = timeline.phases.joined { phase -> Role? in
            guard let state = phase.members[member], let labels = timeline.names.bar(of: member, in: phase)?.labels
            else {
                return nil
            }
            let style =
                state.presence != .running || state.impairment == .stalled
                ? "away" : state.leads ? "leader" : state.leader == .none ? "leaderless" : "follower"
            return Role(labels: labels, style: style, term: state.term, isUnknown: state.presence == .unknown)
        }
        let name = timeline.names[member]
        items += roles.map {
            var item = Item(
                .role, $0, member: name, $0.value.labels, style: $0.value.style,
                number: Int(clamping: $0.value.term.rawValue))
            item.isUnknown = $0.value.isUnknown
            return item
        }
        items += timeline.phases.joined { timeline.names.fault(of: member, in: $0) }.map {
            Item(.fault, $0, member: name, [$0.value])
        }
    }

    private mutating func add(_ kind: Kind, _ stretches: [ClosedRange<Int64>], joiningWithin gap: Int64) {
        for stretch in stretches {
            if let last = items.last, last.kind == kind, stretch.lowerBound - last.end <= gap {
                items[items.count - 1].end = max(last.end, stretch.upperBound)
            } else {
                items.append(Item(kind, Interval(stretch.lowerBound, stretch.upperBound, ())))
            }
        }
    }
}
