// EventList.swift: a searchable list of a run's events, one per line (`timeline --details`).
//
//        ms  n1  n2  n3
//       121  █   │   │   n1 becomes leader in term 2
//       124  █───○   │   n1 -> n2  Append 4@2  (+ 1 minor event)
//       124  █   +   │   n2 appends entry 4 of term 2
//        ..  █   │   │   (4 heartbeat responses, 12 minor events)
//
// Each member has a column, called its lane, that shows its role (█ leader, │ follower, ...). A glyph in the lane marks
// the member's own events. The text says the same things, so the list also works without the lanes or colors. A message
// is listed where it arrives, or where it was sent if no arrival was recorded.
//
// Events are ordered by their timestamps, corrected so that a cause is always above its effects (DisplayOrder.swift).
// If the traces have no timestamps, the first column shows the length of the longest causal chain instead.
//
// Heartbeats, acknowledgments and bookkeeping would drown out everything else, so we collapse them into counts unless
// the user passes `--all`.
//
// This file builds the lines. EventListText.swift and EventListCanvas.swift draw them, and EventListJSON.swift writes
// them for scripts.
//
// READ NEXT  EventListText.swift

import History
import Identifiers
import Trace

package struct EventList {
    /// One event, or a summary of consecutive collapsed events.
    struct Line {
        /// The corrected timestamp in nanoseconds, or the causal chain's length if the traces have no timestamps.
        var moment: Int64
        /// The lane of the member that recorded the event. Nil for a summary of collapsed events.
        var lane: Int?
        var glyph: EventGlyph
        var text: String
        var color: TextColor
        /// The style that shows each member's role at this point, or nil where the role is unknown.
        var laneStyles: [BoxStyle?]
        /// Nil unless the event is a message between two members that both have a lane.
        var arrow: MessageArrow?
        /// A note such as "(+ 2 minor events)" about the collapsed events that followed this one. May be empty.
        var collapsedNote = ""
        /// The event's index in the history. Nil for a summary of collapsed events.
        var event: Int?
        /// Nil unless the event is a message.
        var delivery: DeliveryStatus?
        /// False for a routine event, which is normally collapsed.
        var isMajor = false
    }

    struct MessageArrow {
        /// The lane at the other end: the sender's if the message arrived, and otherwise the intended recipient's.
        let peerLane: Int
        let delivery: DeliveryStatus
        let style: ArrowStyle
    }

    private var excerpt: Excerpt
    private let narrator: Narrator
    private(set) var lines: [Line] = []
    private var claims: [Claim] = []

    /// Each member's role as of the event being processed.
    private var laneStyles: [BoxStyle?]
    /// How many events have been collapsed since the last line, by the noun that describes them.
    private var collapsedCounts: [String: Int] = [:]
    private(set) var firstMoment: Int64 = 0
    private var currentMoment: Int64 = 0
    private var showsWholeMilliseconds = true

    var names: MemberNames { excerpt.names }
    var members: [MemberID] { excerpt.members }
    var history: CausalHistory { excerpt.history }

    /// Minor events get their own lines with `--all`, or when the user asked about particular keys.
    private var showsMinorEvents: Bool { excerpt.filter.showsAll || excerpt.selection != nil }

    /// Draws the list, with its text form `width` columns wide. Throws if no event matches the filter.
    package static func draw(_ request: DiagramRequest, width: Int) throws(DiagramError) -> Diagram {
        let list = try EventList(request)
        let memberNames = request.names.list(list.members)
        if list.lines.isEmpty {
            throw DiagramError("no event on \(memberNames) matches the filter; a message counts where it arrives")
        }

        var title = request.title ?? "Timeline of \(memberNames)"
        if request.isFigureOnly { title = "" }
        let (canvas, bottom) = list.canvas(title: title)
        let text = list.text(title: title, width: width)
        return Diagram(canvas, text, list.excerpt.footnotes, below: bottom, stating: list.claims)
    }

    init(_ request: DiagramRequest) throws(DiagramError) {
        excerpt = try Excerpt(request)
        if request.history.detailedRange.lowerBound > .min {
            excerpt.footnotes.note("The traces are long, so this is an excerpt.")
            excerpt.footnotes.hints.append("Give a time range to see another part of the traces.")
        }
        narrator = Narrator(request)
        laneStyles = Array(repeating: nil, count: excerpt.members.count)
        collectLines()
    }

    // MARK: - Turning events into lines

    private mutating func collectLines() {
        var cursor = HistoryCursor(history)
        if let firstEvent = cursor.remainingEvents.first { firstMoment = history.moment(of: firstEvent) }

        while let annotated = cursor.next() {
            currentMoment = history.moment(of: annotated.event)
            let member = annotated.record.member
            let isInRange = isInSelectedRange(position: annotated.position, moment: currentMoment)
            guard let lane = excerpt.lanes[member] else {
                if isInRange { excerpt.footnotes.omit("unselected event") }
                continue
            }

            // Track roles even outside the selected range, so that the lanes are right on the first line. Messages and
            // bookkeeping events have no meaning, and leave the lane as it is.
            if annotated.meaning != nil {
                laneStyles[lane] = Self.roleStyle(of: member, at: cursor)?.drawn(isInferred: history.isInferred(member))
            }
            if isInRange { add(annotated, at: cursor, in: lane) }
        }
        flushCollapsedEvents()
        chooseTimePrecision()
    }

    private func isInSelectedRange(position: Int, moment: Int64) -> Bool {
        guard excerpt.range.contains(position), history.detailedRange.contains(moment) else { return false }
        guard let selectedTime = excerpt.filter.time else { return true }
        return selectedTime.contains(moment &- firstMoment)
    }

    /// Returns the style for a member's lane, or nil if the traces haven't revealed its role yet.
    private static func roleStyle(of member: MemberID, at cursor: HistoryCursor) -> BoxStyle? {
        switch cursor.replicas[member]?.activity {
        case .down: Palette.down
        case .paused: Palette.paused
        default: cursor.knowsRole(of: member) ? cursor.replicas[member]?.barStyle : nil
        }
    }

    /// Gives an event its own line, collapses it or skips it.
    private mutating func add(_ annotated: AnnotatedEvent, at cursor: HistoryCursor, in lane: Int) {
        if let selection = excerpt.selection, !selection.isAbout(annotated.event) {
            return collapse(as: "unselected event")
        }

        // One message produces several events, as it's sent, written to the connection and received. We list it once
        // (`.message`): where it was received, or else where it was sent. One that was merged with an identical message
        // never went out, so we only count it.
        var message: SentMessage?
        switch cursor.context(of: annotated) {
        case .departure(let sent) where sent.delivery == .merged:
            let noun = MessageFormatter.noun(sent.content.type)
            return collapse(as: showsMinorEvents ? "repeated " + noun : noun)
        case .departure: return
        case .transmission where !excerpt.filter.showsAll: return
        case .message(let sent) where !sent.content.isMajor && !showsMinorEvents:
            return collapse(as: MessageFormatter.noun(sent.content.type))
        case .message(let sent): message = sent
        default: break
        }

        let narration = narrator.narration(of: annotated, in: cursor)
        guard narration.isMajor || showsMinorEvents else { return collapse(as: "minor event") }

        var line = Line(
            moment: currentMoment, lane: lane, glyph: narration.glyph, text: narration.text, color: narration.color,
            laneStyles: laneStyles, event: annotated.event, delivery: message?.delivery, isMajor: narration.isMajor)
        if let message {
            line.arrow = arrow(for: message)
            claims.append(.message(message.delivery, at: message.sendEvent))
        }
        flushCollapsedEvents()
        lines.append(line)
    }

    /// Returns a message's arrow, or nil if the member at the other end isn't shown.
    private func arrow(for message: SentMessage) -> MessageArrow? {
        let peer = message.receiveEvent == nil ? message.content.to : message.content.from
        guard let peerLane = excerpt.lanes[peer] else { return nil }
        let style = MessageFormatter.arrowStyle(message.content)
        return MessageArrow(peerLane: peerLane, delivery: message.delivery, style: style)
    }

    // MARK: - Collapsing minor events

    /// Up to this many collapsed events are noted at the end of the previous line, which keeps the list short. More
    /// than that get their own line, where they're harder to overlook.
    private static let maxEventsInNote = 5
    /// A note is only appended if the line's text stays within this many characters.
    private static let maxLengthWithNote = 84

    private mutating func collapse(as noun: String) { collapsedCounts[noun, default: 0] += 1 }

    /// Adds a summary of the events that have been collapsed since the last line.
    private mutating func flushCollapsedEvents() {
        guard !collapsedCounts.isEmpty else { return }
        let sortedCounts = collapsedCounts.sorted { $0.key < $1.key }
        let summary = sortedCounts.map { noun, count in Typography.pluralized(count, noun) }.joined(separator: ", ")
        let total = collapsedCounts.values.reduce(0, +)
        collapsedCounts = [:]

        let note = "  (+ \(summary))"
        if total <= Self.maxEventsInNote, fitsOnLastLine(note) {
            lines[lines.count - 1].collapsedNote = note
        } else {
            let summaryLine = Line(
                moment: currentMoment, lane: nil, glyph: .other, text: "(\(summary))", color: .muted,
                laneStyles: laneStyles)
            lines.append(summaryLine)
        }
    }

    private func fitsOnLastLine(_ note: String) -> Bool {
        guard let lastLine = lines.last, lastLine.lane != nil else { return false }
        return lastLine.text.count + note.count <= Self.maxLengthWithNote
    }

    // MARK: - The time column

    private static let nanosecondsPerMillisecond: Int64 = 1_000_000
    /// Past ten seconds, a time in milliseconds has five digits, and the column has no room for a fraction.
    private static let maxDurationWithFractions = 10_000 * nanosecondsPerMillisecond

    /// Drops the fractions of a millisecond if the run is long, or if they're all zero, as they are in a simulation.
    private mutating func chooseTimePrecision() {
        let isLong = currentMoment &- firstMoment > Self.maxDurationWithFractions
        showsWholeMilliseconds =
            isLong || lines.allSatisfy { ($0.moment &- firstMoment) % Self.nanosecondsPerMillisecond == 0 }
    }

    var timeColumnLegend: String {
        history.hasTimes ? "ms = milliseconds since the first event" : "step = length of the longest causal chain"
    }

    /// Formats a line's time. It fits in six characters for runs of up to 16 minutes.
    func timeLabel(_ line: Line) -> String {
        guard history.hasTimes else { return "\(line.moment)" }
        let microseconds = (line.moment &- firstMoment) / 1000
        let milliseconds = microseconds / 1000
        if showsWholeMilliseconds { return "\(milliseconds)" }

        // Use as many decimal places as fit: 12.345, 123.45 or 1234.5.
        let decimalPlaces =
            switch milliseconds {
            case ..<100: 3
            case ..<1000: 2
            default: 1
            }
        return Typography.decimal(Double(microseconds) / 1000, decimalPlaces)
    }
}
