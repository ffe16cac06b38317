// EventList.swift: all events, one per line. This is `timeline --details`, the diagram to search in.
//
//        ms  n1  n2  n3
//       121  █   │   │   n1 becomes leader in term 2
//       124  █───○   │   n1 -> n2  Append 2/4  (+ 1 minor event)
//       124  █   +   │   n2 appends entry 4 of term 2
//        ..  █   │   │   (4 heartbeat responses, 12 minor events)
//
// Each member has a column that shows its role (█ leader, │ follower, ...). On the line of one of its own events, the
// column has a sign for the kind of event. The words repeat both, so a reader needs neither columns nor colours. A
// message is on the line where it arrives.
//
// THE ORDER is that of the recorded times, corrected so that every cause is above its effects (DisplayOrder.swift). For
// traces without times, the first column is called `step` and has the length of the longest chain of causes.
//
// FOLDING. Heartbeats, acknowledgements and bookkeeping are only counted: a few of them at the end of the line above,
// more on a line of their own. `--all` shows them.
//
// READ NEXT  EventListCanvas.swift

import Identifiers
import Trace
import TraceModel

package struct EventList {
    package static func draw(_ request: DiagramRequest, width: Int) throws(DiagramError) -> Diagram {
        var scene = try EventList(request)
        scene.walk()
        if scene.lines.isEmpty {
            let members = request.names.list(scene.members)
            throw DiagramError("no event on \(members) matches the filter; a message counts where it arrives")
        }
        let title = request.title ?? "Timeline of \(request.names.list(scene.members))"
        return scene.diagram(request.isFigureOnly ? "" : title, width: width)
    }

    func diagram(_ title: String, width: Int) -> Diagram {
        let (canvas, bottom) = canvas(title)
        return Diagram(canvas, text(title, width), excerpt.footnotes, below: bottom, stating: claims)
    }

    struct Line {
        /// When it happened, as `CausalHistory.DisplayedEvent` counts.
        var moment: Int64
        /// The lane of the event. Nil if the line counts folded events.
        var lane: Int?
        var glyph: EventGlyph
        var text: String
        var color: TextColor
        /// The state of each lane.
        var laneStyles: [BoxStyle?]
        /// The lane that a message came from. For a lost message, the lane that it was sent to.
        var peerLane: Int?
        var fate = DeliveryStatus.received
        var arrowStyle: ArrowStyle?
        /// Counts a few folded events that came after this one.
        var collapsedNote = ""
    }

    private var excerpt: Excerpt
    private let narrator: Narrator
    private(set) var lines: [Line] = []
    private var looks: [BoxStyle?]
    private var folded: [String: Int] = [:]
    private var claims: [Claim] = []
    /// The moments of the first event and of the current one.
    private var (start, now): (Int64, Int64) = (0, 0)
    /// Whether whole milliseconds are enough: in simulations, and for long histories.
    private var isCoarse = true

    var names: MemberNames { excerpt.names }
    var members: [MemberID] { excerpt.members }
    private var history: CausalHistory { excerpt.history }
    /// A selected event gets a line even if it is minor.
    private var showsMinor: Bool { excerpt.filter.showsAll || excerpt.selection != nil }

    init(_ request: DiagramRequest) throws(DiagramError) {
        excerpt = try Excerpt(request)
        if request.history.detailedRange.lowerBound > .min {
            excerpt.footnotes.hint("The traces are long, so this is an excerpt. Give a time range to see more.")
        }
        narrator = Narrator(request)
        looks = Array(repeating: nil, count: excerpt.members.count)
    }

    private mutating func walk() {
        var chronicle = HistoryCursor(history)
        start = chronicle.remainingEvents.first.map(history.moment) ?? 0
        while let occurrence = chronicle.next() {
            now = history.moment(of: occurrence.event)
            let member = occurrence.record.member
            let isInRange =
                excerpt.range.contains(occurrence.position) && history.detailedRange.contains(now)
                && excerpt.filter.time?.contains(now &- start) != false
            guard let lane = excerpt.lanes[member] else {
                if isInRange { excerpt.footnotes.omit("unselected event") }
                continue
            }
            if occurrence.milestone != nil {
                looks[lane] = Self.look(of: member, in: chronicle)?.drawn(isInferred: history.isInferred(member))
            }
            if isInRange { add(occurrence, of: chronicle, in: lane) }
        }
        foldHere()
        isCoarse = now &- start > 10_000_000_000 || lines.allSatisfy { ($0.moment &- start) % 1_000_000 == 0 }
    }

    private static func look(of member: MemberID, in chronicle: HistoryCursor) -> BoxStyle? {
        switch chronicle.replicas[member]?.activity {
        case .down: Palette.down
        case .paused: Palette.paused
        default: chronicle.knowsRole(of: member) ? chronicle.replicas[member]?.barStyle : nil
        }
    }

    private mutating func add(_ occurrence: AnnotatedEvent, of chronicle: HistoryCursor, in lane: Int) {
        if excerpt.selection?.isAbout(occurrence.event) == false { return fold("unselected event") }
        var message: SentMessage?
        switch chronicle.context(of: occurrence) {
        case .departure(let sent) where sent.delivery == .merged:
            return fold((showsMinor ? "repeated " : "") + MessageFormatter.noun(sent.content.type))
        case .departure: return
        case .transmission where !excerpt.filter.showsAll: return
        case .message(let sent) where !sent.content.isMajor && !showsMinor:
            return fold(MessageFormatter.noun(sent.content.type))
        case .message(let sent): message = sent
        default: break
        }
        let narration = narrator.narration(of: occurrence, in: chronicle)
        guard narration.isMajor || showsMinor else { return fold("minor event") }
        var line = Line(
            moment: now, lane: lane, glyph: narration.glyph, text: narration.text, color: narration.color,
            laneStyles: looks)
        if let message {
            line.peerLane = excerpt.lanes[message.receiveEvent == nil ? message.content.to : message.content.from]
            line.fate = message.delivery
            line.arrowStyle = MessageFormatter.arrowStyle(message.content)
            claims.append(.message(message.delivery, at: message.sendEvent))
        }
        foldHere()
        lines.append(line)
    }

    private mutating func fold(_ noun: String) { folded[noun, default: 0] += 1 }

    private mutating func foldHere() {
        guard !folded.isEmpty else { return }
        let parts = folded.keys.sorted().map { Typography.pluralized(folded[$0]!, $0) }.joined(separator: ", ")
        let count = folded.values.reduce(0, +)
        folded = [:]
        let aside = "  (+ \(parts))"
        if count <= Self.fewFolded, let last = lines.last, last.lane != nil,
            last.text.count + aside.count <= Self.lineLimit
        {
            lines[lines.count - 1].collapsedNote = aside
        } else {
            lines.append(
                Line(moment: now, lane: nil, glyph: .other, text: "(\(parts))", color: .muted, laneStyles: looks))
        }
    }

    /// Up to this many folded events are counted at the end of the previous line.
    private static let fewFolded = 5
    /// But only if that line does not become longer than this.
    private static let lineLimit = 84

    // MARK: - Text

    func text(_ title: String, _ width: Int) -> TextPage {
        var page = TextPage(
            title,
            "\(legendText); a message is shown where it arrives. █ leader  ▓ candidate  "
                + "░ pre-candidate  │ follower  ┊ learner  : down  = paused", width: width)
        let pitch = max(4, min(8, (names.members.map { TextPage.displayWidth(names[$0]) }.max() ?? 2) + 2))
        let start = 8 + pitch * members.count
        var head = history.hasTimes ? "    ms  " : "  step  "
        for member in members { head += TextPage.fitted(names[member], pitch - 1) + " " }
        page.line(head, .bold)
        for line in lines {
            let space = max(20, width - start)
            var pieces = TextPage.wrapped(line.text, width: space).map { [TextSpan($0, line.color)] }
            if TextPage.displayWidth(pieces.last![0].text + line.collapsedNote) > space {
                pieces += TextPage.wrapped(line.collapsedNote, width: space).map { [TextSpan($0, .muted)] }
            } else {
                pieces[pieces.count - 1].append(TextSpan(line.collapsedNote, .muted))
            }
            for (number, piece) in pieces.enumerated() {
                let time = TextSpan(number == 0 ? timeColumn(line) : "        ", .muted)
                page.line([time] + columns(line, pitch, isFirst: number == 0) + piece)
            }
        }
        return page
    }

    var legendText: String {
        history.hasTimes ? "ms = milliseconds since the first event" : "step = length of the longest causal chain"
    }

    /// The moment of a line, in at most six characters for traces of up to 16 minutes.
    func timeLabel(_ line: Line) -> String {
        guard history.hasTimes else { return "\(line.moment)" }
        let microseconds = (line.moment &- start) / 1000
        if isCoarse { return "\(microseconds / 1000)" }
        return Typography.decimal(
            Double(microseconds) / 1000, microseconds < 100_000 ? 3 : microseconds < 1_000_000 ? 2 : 1)
    }

    private func timeColumn(_ line: Line) -> String {
        let text = line.lane == nil ? ".." : timeLabel(line)
        return String(repeating: " ", count: max(0, 6 - text.count)) + text + "  "
    }

    private func columns(_ line: Line, _ pitch: Int, isFirst: Bool) -> [TextSpan] {
        var spans: [TextSpan] = []
        for lane in members.indices {
            let look = line.laneStyles[lane]
            var sign = look?.glyph ?? " "
            var ink = look?.terminalColor ?? .plain
            if isFirst, line.lane == lane {
                sign = line.glyph.rawValue
                ink = line.color
            }
            spans.append(TextSpan(String(sign), ink))
            var filler: Character = " "
            if isFirst, let own = line.lane, let other = line.peerLane, lane >= min(own, other), lane < max(own, other)
            {
                filler = line.fate == .received ? "─" : "╌"
            }
            spans.append(TextSpan(String(repeating: filler, count: pitch - 1), filler == " " ? .plain : line.color))
        }
        return spans
    }
}
