// Timeline.swift: a whole run on one screen or slide.
//
// A `Timeline` says what to draw without saying where. That lets two sources share three layouts:
//
//     traces --RunTimeline.swift--.               .--TimelineText.swift--> rows, with time running down
//                                 +--> Timeline --+--TimelineStrip.swift-> the scrubber of the web pages
//     logs ----LogTimeline.swift--'               '--TimelineSlide.swift-> lanes, with time running right
//
// Everything about the members and the outages comes from the run's phases (MemberIntervals.swift).
//
// SHOWN BY   TimelineTests, test_timeline.py
// READ NEXT  TimelineNotes.swift

import Identifiers
package import TraceModel

package struct Timeline {
    /// Something that happened at one moment. Each is a row of the text.
    struct Note {
        enum Rank: Comparable {
            /// Routine, and the first to be merged with its neighbors when space runs out.
            case minor
            case major
            /// Also drawn on the slide, as a flag above the lanes.
            case flag
        }

        var time: Int64
        var text: String
        var color = TextColor.plain
        var rank = Rank.major
        var members: [MemberID] = []
        var episodeNumbers: [Int] = []
        /// A terminal draws a bracket between notes with the same ID, such as the start and end of a slow request.
        var bracketID: Int?
        /// Whether the text says who leads which term.
        var namesLeader = false
        /// Whether the text ends with how long a request took.
        var endsWithLatency = false
        /// Whether the web pages' scrubber shows the note too.
        var appearsInStrip = true
    }

    struct Bar: Equatable {
        /// Longest first. The slide uses the first one that fits.
        var labels: [String]
        var style: BoxStyle
        var color = Palette.text
        var episodeNumber: Int?
        /// Drawn after the bar's end.
        var endLabel = ""

        /// White text on a dark bar is set in bold.
        var isBold: Bool { color == Palette.white }
    }

    struct Lane {
        var label: String
        var bars: [Interval<Bar>]
        /// Renewals of a lease, or deliveries to a watcher.
        var dots: [Int64] = []
    }

    /// A numbered sentence below the slide's figure, about an episode or a piece of evidence.
    struct NumberedCaption {
        let number: Int
        /// The kind of episode, such as "election". Empty for evidence.
        let topic: String
        let text: String
    }

    static let millisecond: Int64 = 1_000_000
    static let second = 1000 * millisecond
    static let minute = 60 * second
    static let hour = 60 * minute
    static let day = 24 * hour

    package var title = ""
    package var summary = ""
    package var footnotes: [String] = []
    let names: MemberNames
    /// The members that get a lane.
    let members: [MemberID]
    let phases: [Interval<Phase>]
    let outages: [Interval<Outage>]
    /// The part that is drawn, and the moment that the axis calls 0.
    let range: ClosedRange<Int64>
    let origin: Int64
    /// Logs have the time of day on their axis, and support weaker claims about availability than traces.
    let isFromLogs: Bool
    /// Whether the sources may have missed part of an outage, which makes outage durations lower bounds.
    let mayUnderstateOutages: Bool
    var notes: [Note] = []
    var requests: [Interval<Bar>] = []
    var stripRequests: [TimelineStrip.Item] = []
    var load: [Interval<LoadRequest>] = []
    var lanes: [Lane] = []
    var captions: [NumberedCaption] = []

    /// `midnight` is only given for logs. It's the start of their first day. `hasSymptoms` is false if some of the
    /// sources can't show stalls or silence.
    package init(
        _ allPhases: [Interval<Phase>], _ names: MemberNames, _ filter: Filter, midnight: Int64? = nil,
        hasSymptoms: Bool = false
    ) throws(DiagramError) {
        let wholeRun = (allPhases.first?.start ?? 0)...(allPhases.last?.end ?? 0)
        origin = midnight ?? wholeRun.lowerBound
        var requested = wholeRun
        if let time = filter.time { requested = (origin + time.lowerBound)...(origin + time.upperBound) }

        self.names = names.withoutDomains
        isFromLogs = midnight != nil
        range = requested.clamped(to: wholeRun)
        phases = allPhases.compactMap { $0.clipped(to: requested) }
        outages = allPhases.outages.compactMap { $0.clipped(to: requested) }
        let hasUnknownStates = phases.contains(where: \.value.hasUnknown)
        mayUnderstateOutages = !hasSymptoms || hasUnknownStates
        members = try filter.chosenMembers(names)
        guard requested.overlaps(wholeRun) else {
            let start = timestamp(wholeRun.lowerBound)
            let end = timestamp(wholeRun.upperBound)
            throw DiagramError("that time range is outside the run, which lasts from \(start) to \(end)")
        }

        addStateChangeNotes(from: allPhases)
        addAlarmNotes(from: allPhases)
        if isFromLogs { addLeaderlessNotes() }
        title = headline
    }

    package func diagram(width: Int, isFigureOnly: Bool = false) -> Diagram {
        // Sorting is stable, so notes with the same time keep their order.
        var visible = self
        visible.notes = notes.filter { range.contains($0.time) }.sorted { $0.time < $1.time }
        visible.requests = requests.compactMap { $0.clipped(to: range) }
        if hasUnknownStates, !isFromLogs {
            visible.footnotes.append(
                "Unknown: that part of the trace is missing, along with any faults and requests in it.")
        }
        return Diagram(
            canvas: TimelineSlide(fitting: visible, isFigureOnly: isFigureOnly).canvas,
            text: visible.text(width: width, isFigureOnly: isFigureOnly))
    }

    /// Adds a note that stands out.
    package mutating func addFlag(_ text: String, at time: Int64) {
        notes.append(Note(time: time, text: Typography.printable(text), color: .failure, rank: .flag))
    }

    /// Adds a lane that marks when a numbered piece of evidence was logged, and quotes it below the lanes.
    package mutating func addEvidenceLane(
        _ quote: String, as number: Int, from source: String, during times: [ClosedRange<Int64>]
    ) {
        let bars = times.map { Interval($0.lowerBound, $0.upperBound, Bar(labels: [], style: Palette.reading)) }
        if !bars.isEmpty { lanes.append(Lane(label: "[\(number)] \(source)", bars: bars)) }
        captions.append(NumberedCaption(number: number, topic: "", text: quote))
    }

    /// An ID for a bracket between notes that are about to be added. It's unique because notes are never removed.
    var nextBracketID: Int { notes.count }
    // MARK: Time

    /// Returns whether any part of an interval falls in the range that's drawn.
    func isVisible<Value>(_ interval: Interval<Value>) -> Bool { interval.clipped(to: range) != nil }

    var outageLegend: String { isFromLogs ? "no leader in the logs" : "writes unavailable" }

    // MARK: - The headline

    /// With more leaders than this, the headline counts them instead of naming them.
    private static let maxNamedLeaders = 4

    private var hasUnknownStates: Bool { phases.contains(where: \.value.hasUnknown) }

    private var headline: String {
        guard let lastOutage = outages.last, !isFromLogs else { return leadershipSummary }
        if lastOutage.end == range.upperBound { return leadershipSummary + " Writes are unavailable at the end." }
        let downtime = outages.reduce(0) { $0 + $1.length }
        return leadershipSummary + " Writes were unavailable for \(outageDuration(downtime))."
    }

    private var leadershipSummary: String {
        let leaders = successiveLeaders
        let duration = Self.duration(range.upperBound - range.lowerBound)
        switch leaders.count {
        case 0:
            return "No leader is on record for these \(duration)."
        case 1:
            return "\(leaders[0]) was the only leader\(hasUnknownStates ? " on record" : "")."
        case 2...Self.maxNamedLeaders:
            return "\(leaders[0]) was leader, then \(leaders.dropFirst().joined(separator: ", then "))."
        default:
            return "\(leaders.count - 1) leader changes in \(duration)."
        }
    }

    /// The leaders' names, in the order that they took over.
    private var successiveLeaders: [String] {
        var termsLed: [MemberID: Set<Term>] = [:]
        var leaders: [String] = []
        var previousName = ""
        for phase in phases {
            let leading = phase.value.members.filter(\.value.leads)
            for (member, state) in leading.sorted(by: { ($0.value.term, $0.key) < ($1.value.term, $1.key) }) {
                // It isn't a leader change if an old leader wakes up in its old term, or the current one is reelected.
                let isNewTerm = termsLed[member, default: []].insert(state.term).inserted
                guard isNewTerm, names[member] != previousName else { continue }
                previousName = names[member]
                leaders.append(previousName)
            }
        }
        return leaders
    }
}

extension Interval {
    func clipped(to range: ClosedRange<Int64>) -> Interval? {
        range.overlaps(start...end) ? Interval(max(start, range.lowerBound), min(end, range.upperBound), value) : nil
    }
}
