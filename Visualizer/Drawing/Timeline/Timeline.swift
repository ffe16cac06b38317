// Timeline.swift: an overview of a cluster's whole run, on one screen or slide.
//
// The timeline shows who led when, which faults occurred and how clients were affected. It also numbers the episodes
// (elections, requests and catch-ups) that can be opened as diagrams of their own.
//
// A `Timeline` says what to draw without saying where. That lets two sources share three layouts:
//
//     traces --RunTimeline.swift--.               .--TimelineText.swift--> rows, with time running down
//                                 +--> Timeline --+--TimelineStrip.swift-> the web pages' scrubber
//     logs ----LogTimeline.swift--'               '--TimelineSlide.swift-> lanes, with time running right
//
// Both sources start by dividing the run into cluster states. The members' roles and the outages are derived from
// those. All times are in nanoseconds.
//
// SHOWN BY   TimelineTests, test_timeline.py
// READ NEXT  TimelineNotes.swift

package import History
import Identifiers

package struct Timeline {
    /// Something that happened at one moment. It becomes a row in a terminal.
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
        /// The members it's about, for matching it to an episode.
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
        var startsCluster = false
        /// Whether it's about the last write in a backup.
        var marksBackup = false
        /// Whether it's about a write that was acknowledged, and lost later.
        var isLostWrite = false
        /// Set if the slide may combine this flag with the same one for other members.
        var sharedChange: SharedChange?
    }

    /// Something that several members can do together.
    struct SharedChange {
        var names: [String]
        /// In the plural, as in "crash".
        let verb: String
    }

    /// The appearance of something that lasts, such as a role, a request or a lease.
    struct Bar: Equatable {
        /// Alternative labels, longest first. The slide uses the first one that fits.
        var labels: [String]
        var style: BoxStyle
        /// The label's color.
        var color = Palette.text
        var episodeNumber: Int?
        /// Text to put after the bar, saying how it ended.
        var endLabel = ""
        var isStruckOut = false

        /// White text on a dark bar is set in bold.
        var isBold: Bool { color == Palette.white }
    }

    /// A labeled row of bars on the slide.
    struct Lane {
        var label: String
        var bars: [Interval<Bar>]
        /// The times of a lease's renewals, or of deliveries to a watcher.
        var dots: [Int64] = []
        /// Whether it shows a key's values. The requests tell much the same story, so a full slide leaves it out.
        var isKey = false
    }

    /// A sentence below the slide's figure, about an episode or a piece of evidence.
    struct Caption {
        /// Nil for an episode of an earlier cluster, whose text starts with its time instead.
        let number: Int?
        /// The kind of episode, such as "election". Empty for evidence.
        let topic: String
        let text: String
        /// Whether it's about a fault or an election. A full slide drops the other captions first.
        var isEssential = true
    }

    static let millisecond: Int64 = 1_000_000
    static let second = 1000 * millisecond
    static let minute = 60 * second
    static let hour = 60 * minute
    static let day = 24 * hour

    package var title = ""
    package var summary = ""
    /// How the cluster began and what took its place, if a restore or a forced cluster was involved.
    var boundary = ""
    package var footnotes: [String] = []
    /// See `Diagram.hints`.
    package var hints: [String] = []
    let names: MemberNames
    /// The members that get a lane.
    let members: [MemberID]
    let clusterStates: [Interval<ClusterState>]
    /// The periods in which writes were unavailable.
    let outages: [Interval<Outage>]
    /// The part of the run to draw.
    let range: ClosedRange<Int64>
    /// The time that the axis labels as zero.
    let origin: Int64
    /// A timeline from server logs shows the time of day, and makes weaker claims about availability.
    let isFromLogs: Bool
    /// Whether all the sources can report signs of trouble, such as a stall or a silent peer.
    let hasSymptoms: Bool
    /// Whether the sources may have missed part of an outage, which makes outage durations lower bounds.
    let mayUnderstateOutages: Bool
    /// Whether it shows several clusters. We can only line those up by their wall clocks, so durations are approximate.
    let hasSeveralClusters: Bool
    var notes: [Note] = []
    /// Individual client requests, as bars for the slide and as items for the web pages.
    var requests: [Interval<Bar>] = []
    var stripRequests: [TimelineStrip.Item] = []
    /// Background load, which has too many requests to show individually.
    var load: [Interval<LoadRequest>] = []
    /// The parts of the load whose writes were lost, each with a label that counts them.
    var lostLoad: [Interval<String>] = []
    /// Lanes above the members', with a bar for each cluster. Empty if there's only one.
    var clusterLanes: [Lane] = []
    /// Extra lanes below the members', for leases, locks, watches, keys or evidence.
    var lanes: [Lane] = []
    var captions: [Caption] = []

    /// Creates a timeline from the states that server logs show. `midnight` is the start of their first day.
    package init(_ allStates: [Interval<ClusterState>], _ names: MemberNames, _ filter: Filter, midnight: Int64)
        throws(DiagramError)
    {
        try self.init(allStates, names, filter, midnight: midnight, hasSymptoms: false)
        addStateChangeNotes(from: allStates, names: self.names)
        addLeaderlessNotes()
    }

    /// Creates a timeline with the members' states and a headline, but no notes yet. Traces have no `midnight`.
    init(
        _ allStates: [Interval<ClusterState>], _ names: MemberNames, _ filter: Filter, midnight: Int64?,
        hasSymptoms: Bool
    )
        throws(DiagramError)
    {
        let wholeRun = (allStates.first?.start ?? 0)...(allStates.last?.end ?? 0)
        origin = midnight ?? wholeRun.lowerBound
        var requested = wholeRun
        if let time = filter.time { requested = (origin + time.lowerBound)...(origin + time.upperBound) }

        self.names = names.withoutDomains
        self.hasSymptoms = hasSymptoms
        isFromLogs = midnight != nil
        range = requested.clamped(to: wholeRun)
        clusterStates = allStates.compactMap { $0.clipped(to: requested) }
        outages = allStates.outages.compactMap { $0.clipped(to: requested) }
        let hasUnknownStates = clusterStates.contains(where: \.value.hasUnknownMember)
        let beginsWithOutage = outages.first?.start == wholeRun.lowerBound
        mayUnderstateOutages = !hasSymptoms || hasUnknownStates || beginsWithOutage
        hasSeveralClusters = Set(allStates.flatMap { $0.value.members.values.map(\.cluster) }).count > 1
        members = try filter.chosenMembers(names)
        guard requested.overlaps(wholeRun) else {
            let start = timestamp(wholeRun.lowerBound)
            let end = timestamp(wholeRun.upperBound)
            throw DiagramError("that time range is outside the run, which lasts from \(start) to \(end)")
        }
        title = isFromLogs ? leadershipSummary : leadershipSummary + unknownBeginning + availabilitySummary
    }

    /// Lays the timeline out as a slide, and as text for a terminal that's `width` characters wide.
    package func diagram(width: Int, isFigureOnly: Bool = false) -> Diagram {
        // Sorting is stable, so notes with the same time keep their order.
        var visible = self
        visible.notes = notes.filter { range.contains($0.time) }.sorted { $0.time < $1.time }
        visible.requests = requests.compactMap { $0.clipped(to: range) }
        visible.lostLoad = lostLoad.compactMap { $0.clipped(to: range) }
        if hasUnknownStates, !isFromLogs {
            visible.footnotes.append(
                "Unknown: that part of the trace is missing, along with any faults and requests in it.")
        }
        return Diagram(
            canvas: TimelineSlide(fitting: visible, isFigureOnly: isFigureOnly).canvas,
            text: visible.text(width: width, isFigureOnly: isFigureOnly), hints: hints)
    }

    /// Adds a note about a problem, which the slide shows as a red flag.
    package mutating func addFlag(_ text: String, at time: Int64) {
        notes.append(Note(time: time, text: Typography.printable(text), color: .failure, rank: .flag))
    }

    /// Adds a lane that marks when a numbered piece of evidence was logged, and quotes it below the lanes.
    package mutating func addEvidenceLane(
        _ quote: String, as number: Int, from source: String, during times: [ClosedRange<Int64>]
    ) {
        let bars = times.map { Interval($0.lowerBound, $0.upperBound, Bar(labels: [], style: Palette.reading)) }
        if !bars.isEmpty { lanes.append(Lane(label: "[\(number)] \(source)", bars: bars)) }
        captions.append(Caption(number: number, topic: "", text: quote))
    }

    /// An ID for a bracket between notes that are about to be added. It's unique because notes are never removed.
    var nextBracketID: Int { notes.count }

    /// Returns whether any part of an interval falls in the range that's drawn.
    func isVisible<Value>(_ interval: Interval<Value>) -> Bool { interval.clipped(to: range) != nil }

    /// What the legend calls an outage.
    var outageLegend: String { isFromLogs ? "no leader in the logs" : "writes unavailable" }

    // MARK: - The headline

    /// With more leaders than this, the headline counts them instead of naming them.
    private static let maxNamedLeaders = 4

    private var hasUnknownStates: Bool { clusterStates.contains(where: \.value.hasUnknownMember) }

    /// A sentence to append to the headline, about how long writes were unavailable. Empty if they never were.
    var availabilitySummary: String {
        if outages.last?.end == range.upperBound { return " Writes are unavailable at the end." }

        let downtime = outages.reduce(0) { $0 + $1.length }
        let mayHaveFailedOver = !outages.isEmpty || (successiveLeaders.count > 1 && !hasSeveralClusters)
        if mayHaveFailedOver, isTooShortToTell(downtime) {
            return " The traces don't show how long writes were unavailable, if at all."
        }
        return outages.isEmpty ? "" : " Writes were unavailable for \(outageDuration(downtime))."
    }

    /// A sentence about a long wait for the first leader that we can't call an outage, because members without a trace
    /// could have had a quorum. Empty if there was none.
    private var unknownBeginning: String {
        guard let firstLed = clusterStates.first(where: { $0.value.newestLeader != nil }) else { return "" }
        let unknownStates = clusterStates.filter {
            $0.start < firstLed.start && $0.value.hasUnknownMember && !$0.value.isOutage
        }
        guard unknownStates.reduce(0, { $0 + $1.length }) > Self.leaderlessThreshold else { return "" }
        return " No leader is on record for the first \(Self.duration(firstLed.start - range.lowerBound))."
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
        struct Leadership: Hashable {
            let member: MemberID
            let cluster: Int
            let term: Term
        }

        var seen: Set<Leadership> = []
        var leaders: [String] = []
        var previous: Leadership?
        for clusterState in clusterStates {
            // A cluster state can have several leaders, since a replaced one may not have noticed yet.
            let leading = clusterState.value.members.filter(\.value.leads).sorted {
                ($0.value.cluster, $0.value.term, $0.key) < ($1.value.cluster, $1.value.term, $1.key)
            }
            for (member, state) in leading {
                // It isn't a leader change if an old leader wakes up in its old term, or the current one is reelected.
                // But a restored cluster counts its terms from the beginning again.
                let leadership = Leadership(member: member, cluster: state.cluster, term: state.term)
                let isNewCluster = !seen.isEmpty && !seen.contains { $0.cluster == state.cluster }
                guard seen.insert(leadership).inserted else { continue }
                guard isNewCluster || names[member] != previous.map({ names[$0.member] }) else { continue }
                previous = leadership
                leaders.append(names[member] + (isNewCluster ? " in a new cluster" : ""))
            }
        }
        return leaders
    }
}

extension Interval {
    /// Returns the part of the interval that lies in `range`, or nil if there's none.
    func clipped(to range: ClosedRange<Int64>) -> Interval? {
        range.overlaps(start...end) ? Interval(max(start, range.lowerBound), min(end, range.upperBound), value) : nil
    }
}
