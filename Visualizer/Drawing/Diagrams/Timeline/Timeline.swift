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
        /// Minor notes are the first to be merged when space runs out. A flag is also drawn above the slide's lanes.
        enum Rank: Comparable { case minor, major, flag }
        var time: Int64
        var text: String
        var color = TextColor.plain
        var rank = Rank.major
        var members: [MemberID] = []
        var numbers: [Int] = []
        /// The text joins notes that share an ID with a bracket, such as the start and end of a slow request.
        var brackets: [Int] = []
        /// Whether the text says who leads which term.
        var namesLeader = false
        /// Whether the text ends with how long a request took.
        var endsWithLatency = false
    }

    struct Bar: Equatable {
        /// Longest first. The slide uses the first one that fits.
        var labels: [String]
        var style: BoxStyle
        var color = Palette.text
        var number: Int?
        /// Drawn after the bar's end.
        var endLabel = ""
    }

    struct Lane {
        var label: String
        var bars: [Interval<Bar>]
        /// Renewals of a lease, or deliveries to a watcher.
        var dots: [Int64] = []
    }

    package var title = ""
    package var summary = ""
    package var footnotes: [String] = []
    let names: MemberNames
    private(set) var members: [MemberID]
    let phases: [Interval<Phase>]
    let outages: [Interval<Outage>]
    /// The part that is drawn, and the moment that the axis calls 0.
    let range: ClosedRange<Int64>
    let origin: Int64
    /// Logs have the time of day on their axis, and support weaker claims about availability than traces.
    let isFromLogs: Bool
    /// Whether the sources may have missed part of an outage.
    let isLowerBound: Bool
    var notes: [Note] = []
    var requests: [Interval<Bar>] = []
    var calls: [TimelineStrip.Item] = []
    var load: [Interval<LoadRequest>] = []
    var lanes: [Lane] = []
    var captions: [(number: Int, kind: String, text: String)] = []

    /// `midnight` is only given for logs. It's the start of their first day. `hasSymptoms` is false if some of the
    /// sources can't show stalls or silence.
    package init(
        _ all: [Interval<Phase>], _ names: MemberNames, _ filter: Filter, midnight: Int64? = nil,
        hasSymptoms: Bool = false
    )
        throws(DiagramError)
    {
        let whole = (all.first?.start ?? 0)...(all.last?.end ?? 0)
        let origin = midnight ?? whole.lowerBound
        let wanted = filter.time.map { (origin + $0.lowerBound)...(origin + $0.upperBound) } ?? whole
        self.names = names.withoutDomains
        self.origin = origin
        isFromLogs = midnight != nil
        range = wanted.clamped(to: whole)
        phases = all.compactMap { $0.clipped(to: wanted) }
        outages = all.outages.compactMap { $0.clipped(to: wanted) }
        isLowerBound = !hasSymptoms || phases.contains(where: \.value.hasUnknown)
        members = try filter.chosenMembers(names)
        guard wanted.overlaps(whole) else {
            throw DiagramError(
                "that time range is outside the run, which lasts from \(timestamp(whole.lowerBound)) to \(timestamp(whole.upperBound))"
            )
        }
        addNotes(about: all)
        if isFromLogs { addLeaderlessIntervals() }
        title = headline
    }

    package func diagram(width: Int, isFigureOnly: Bool = false) -> Diagram {
        var shown = self
        // Sorting is stable, so notes with the same time stay in the order they were added.
        shown.notes = notes.filter { range.contains($0.time) }.sorted { $0.time < $1.time }
        shown.requests = requests.compactMap { $0.clipped(to: range) }
        if hasUnknown, !isFromLogs {
            shown.footnotes.append(
                "Unknown: that part of the trace is missing, along with any faults and requests in it.")
        }
        return Diagram(
            canvas: TimelineSlide(fitting: shown, isFigureOnly: isFigureOnly).canvas,
            text: shown.text(width: width, isFigureOnly: isFigureOnly))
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
        captions.append((number, "", quote))
    }

    // MARK: Time

    /// A moment as the axis shows it: `4.2 s`, or for logs `07:51:45` and, two days later, `2d07:51:45`.
    /// With `omittingZeroTenths`, `4.0 s` becomes `4 s`.
    func timestamp(_ time: Int64, omittingZeroTenths: Bool = false) -> String {
        let seconds = (time - origin) / 1_000_000_000
        let padded = { (number: Int64, digits: Int) in String("\(1000 + number)".suffix(digits)) }
        if isFromLogs {
            let parts = [seconds / 3600 % 24, seconds / 60 % 60, seconds % 60].map { padded($0, 2) }
            return (seconds < 86400 ? "" : "\(seconds / 86400)d") + parts.joined(separator: ":")
        }
        let length = range.upperBound - range.lowerBound
        let digits = length < 500_000_000 ? 3 : length < 5_000_000_000 ? 2 : 1
        let milliseconds = (time - origin) / 1_000_000 % 1000
        if omittingZeroTenths, digits == 1, (0..<100).contains(milliseconds) { return "\(seconds) s" }
        return "\(seconds).\(padded(milliseconds, 3).prefix(digits)) s"
    }

    package static func duration(_ nanoseconds: Int64) -> String {
        let minutes = (nanoseconds + 30_000_000_000) / 60_000_000_000
        return minutes < 3
            ? CaptionFormatter.duration(nanoseconds) : minutes < 180 ? "\(minutes) min" : "\(minutes / 60) h"
    }

    // MARK: The headline

    private var hasUnknown: Bool { phases.contains(where: \.value.hasUnknown) }

    var outageLegend: String { isFromLogs ? "no leader in the logs" : "writes unavailable" }

    private var headline: String {
        // A member that wins twice in a row is named once. So is one that wakes up still believing in its old term.
        var seen: [MemberID: Set<Term>] = [:]
        var winners: [String] = []
        for phase in phases {
            let leading = phase.value.members.filter(\.value.leads)
            for (member, state) in leading.sorted(by: { ($0.value.term, $0.key) < ($1.value.term, $1.key) }) {
                if seen[member, default: []].insert(state.term).inserted { winners.append(names[member]) }
            }
        }
        let leaders = zip([""] + winners, winners).filter { $0 != $1 }.map { $1 }
        let length = Self.duration(range.upperBound - range.lowerBound)
        let sentence =
            switch leaders.count {
            case 0: "No leader is on record for these \(length)."
            case 1: "\(leaders[0]) was the only leader\(hasUnknown ? " on record" : "")."
            case 2...4: "\(leaders[0]) was leader, then \(leaders.dropFirst().joined(separator: ", then "))."
            default: "\(leaders.count - 1) leader changes in \(length)."
            }
        guard let last = outages.last, !isFromLogs else { return sentence }
        let total = (isLowerBound ? "at least " : "") + Self.duration(outages.reduce(0) { $0 + $1.length })
        return sentence
            + (last.end == range.upperBound
                ? " Writes are unavailable at the end." : " Writes were unavailable for \(total).")
    }
}

// The lanes of the timeline and of an episode describe a member in the same words.
extension MemberNames {
    /// A member's role, with any faults added to its labels.
    func bar(of member: MemberID, in phase: Phase) -> Timeline.Bar? {
        var bar = phase.members[member]?.bar
        if let fault = fault(of: member, in: phase), let labels = bar?.labels {
            bar?.labels = labels.prefix(2).map { "\($0), \(fault)" } + [fault] + labels
        }
        return bar
    }

    /// What's wrong with a running member's network or disk, for its lane.
    func fault(of member: MemberID, in phase: Phase) -> String? {
        guard let state = phase.members[member], state.isUp else { return nil }
        let peers = sortedList(phase.lostLinks(of: member))
        let network =
            phase.isIsolated(member)
            ? "isolated" : phase.isInMinority(member) ? "in a minority" : peers.isEmpty ? nil : "no link to \(peers)"
        let delay = state.delay > 0 ? "delay \(state.delay) ms" : nil
        let disk = state.disk.map { $0 == .hangingDisk ? "disk hangs" : "slow disk" }
        // A stall replaces the role's bar instead.
        let observed = state.impairment == .stalled ? nil : state.impairment?.label
        let all = [network, delay, disk, observed].compactMap(\.self)
        return all.isEmpty ? nil : all.joined(separator: ", ")
    }
}

extension Interval {
    func clipped(to range: ClosedRange<Int64>) -> Interval? {
        range.overlaps(start...end) ? Interval(max(start, range.lowerBound), min(end, range.upperBound), value) : nil
    }
}

/// Assigns extents to rows so that none overlap. Each goes into the first row with room for it.
struct RowPacker {
    private(set) var rows: [[ClosedRange<Double>]] = []
    let limit: Int

    /// Nil if every row is taken there.
    mutating func place(_ extent: ClosedRange<Double>) -> Int? {
        let row = rows.firstIndex { !$0.contains { $0.overlaps(extent) } } ?? rows.count
        guard row < limit else { return nil }
        if row == rows.count { rows.append([]) }
        rows[row].append(extent)
        return row
    }
}

extension Filter {
    /// Parses a time range in the units of a timeline's axis: `10-20`, `4.5s-6s`, `90-` or `07:51:40-07:52:00`.
    package static func timeRange(_ text: String) -> ClosedRange<Int64>? {
        func nanoseconds(_ text: Substring) -> Int64? {
            let halves = text.dropLast(text.hasSuffix("s") ? 1 : 0).split(
                separator: ".", omittingEmptySubsequences: false)
            let fields = halves[0].split(omittingEmptySubsequences: false) { $0 == ":" || $0 == "d" }.map { UInt32($0) }
            guard halves.count <= 2, fields.count <= 4, !fields.contains(nil),
                let fraction = UInt32((String(halves.dropFirst().joined()) + "000000000").prefix(9))
            else { return nil }
            let units: [Int64] = [1, 60, 3600, 86400]
            let seconds = zip(fields.reversed(), units).reduce(Int64(0)) { $0 + Int64($1.0 ?? 0) * $1.1 }
            return min(seconds, 1 << 30) * 1_000_000_000 + Int64(fraction)
        }
        let ends = text.split(separator: "-", omittingEmptySubsequences: false)
        guard ends.count == 2, let start = nanoseconds(ends[0]),
            let end = ends[1].isEmpty ? 1 << 60 : nanoseconds(ends[1])
        else { return nil }
        return start < end ? start...end : nil
    }
}
