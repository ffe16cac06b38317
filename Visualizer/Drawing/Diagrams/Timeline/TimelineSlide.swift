// TimelineSlide.swift: a timeline on one slide, with time running to the right.
//
// From top to bottom: the headline, flags for faults and episodes, a lane per member, the requests, lanes for leases, locks,
// watches and keys, the axis, and a caption per episode. We start with generous sizes and shrink them until everything fits.
// After that we drop the oldest captions, since the flags still carry their numbers.
//
// READ NEXT  TimelineStrip.swift

import Identifiers
import Trace
import TraceModel

struct TimelineSlide {
    private(set) var canvas: Canvas
    private let timeline: Timeline
    private let axis: TimeAxis
    /// The font size. Every height is a multiple of it.
    private let size: Double
    private let left: Double
    private var right: Double { SlidePage.width - 4 }
    /// The top of whatever is drawn next.
    private var y = 0.0
    private var unlabeled = 0

    init(fitting timeline: Timeline, isFigureOnly: Bool) {
        let all = timeline.captions.count
        var choices: [(size: Double, rows: Int, captions: Int)] = [10, 9, 8.5, 8, 7.5].map { ($0, 7, all) }
        // The quotes of an explanation are its evidence, so that slide grows instead.
        if !timeline.isFromLogs {
            choices +=
                (0..<min(all, 12)).reversed().filter { $0 == 0 || $0 > 2 }.map { (7.5, 7, $0) } + [
                    (7, 7, 0), (6.5, 6, 0), (6, 5, 0), (6, 3, 0),
                ]
        }
        let attempts = choices.lazy.map {
            TimelineSlide(timeline, size: $0.size, rows: $0.rows, captions: isFigureOnly ? nil : $0.captions)
        }
        self = attempts.first { $0.y <= SlidePage.height } ?? attempts[choices.count - 1]
        _ = canvas.addAnchor(at: Point(0.35, 0.35))
        _ = canvas.addAnchor(at: Point(SlidePage.width - 0.35, (isFigureOnly ? y : max(SlidePage.height, y)) - 0.35))
    }

    /// `rows` limits the flags and the requests. With nil for `captions`, only the figure is drawn.
    private init(_ timeline: Timeline, size: Double, rows: Int, captions: Int?) {
        self.timeline = timeline
        self.size = size
        let labels = timeline.members.map { timeline.names[$0] } + timeline.lanes.map(\.label) + ["requests"]
        left = 12 + min(90, labels.map { Typography.width($0, size: size + 1, isBold: true) }.max() ?? 0)
        var events = timeline.notes.map(\.time) + timeline.outages.flatMap { [$0.start, $0.end] }
        events += timeline.lanes.flatMap(\.bars).flatMap { [$0.start, $0.end] }
        // Bars that are still open run a little past the end, so that a state which has just begun is visible.
        axis = TimeAxis(
            timeline.range, events: events, busy: timeline.load.map(\.start), left: left,
            width: SlidePage.width - 26 - left
        )
        let story = timeline.notes.prefix(60).map { "\(timeline.timestamp($0.time)): \($0.text)." }
        canvas = Canvas(title: timeline.title, about: ([timeline.summary] + story).joined(separator: " "))
        if captions != nil {
            let isShort = Typography.width(timeline.title, size: 15, isBold: true) < right - 30
            paragraph(timeline.title, size: isShort ? 15 : 12, Palette.headline, isBold: true)
            paragraph(timeline.summary, size: size, Palette.text)
            y += size
        }
        if !timeline.phases.isEmpty { drawFigure(rows: rows) }
        if let captions { drawCaptions(last: captions) }
    }

    private mutating func drawFigure(rows: Int) {
        let flags = drawFlags(rows: rows)
        let top = y
        y += 3
        for member in timeline.members { drawMember(member) }
        for flag in flags { line(x: flag.x, from: flag.y, to: y, Palette.faint) }
        if !timeline.requests.isEmpty || !timeline.load.isEmpty { divider() }
        drawRequests(rows: rows)
        drawLoad()
        if !timeline.lanes.isEmpty { divider() }
        for lane in timeline.lanes { draw(lane, height: size * 1.45) }
        drawAxis(from: top)
    }

    // MARK: Pieces

    private func width(_ text: String, isBold: Bool = false) -> Double {
        Typography.width(text, size: size, isBold: isBold)
    }
    private func width(of numbers: [Int]) -> Double {
        numbers.reduce(0) { $0 + width("\($1)", isBold: true) + size * 0.65 + 2 }
    }

    /// `isLast` is false if another bar follows in the same lane.
    private func extent<Value>(of interval: Interval<Value>, isLast: Bool = true) -> ClosedRange<Double> {
        let start = axis.x(interval.start)
        return start...max(start, isLast && interval.end >= timeline.range.upperBound ? right : axis.x(interval.end))
    }

    private mutating func write(
        _ text: String, _ x: Double, _ y: Double, _ color: Color = Palette.text, _ alignment: Alignment = .left,
        isBold: Bool = false
    ) {
        canvas.write(RichText(text, size: size, color: color, isBold: isBold), at: Point(x, y), alignment)
    }

    private mutating func paragraph(_ text: String, size: Double, _ color: Color, isBold: Bool = false, x: Double = 4) {
        if text.isEmpty { return }
        let words = RichText(wrapping: text, width: (right - x - 4) / 1.04, size: size, color, isBold: isBold)
        canvas.write(words, at: Point(x, y + 1 + words.height / 2))
        y += words.height + 2.5
    }

    private mutating func box(
        _ extent: ClosedRange<Double>, _ y: Double, height: Double, _ look: BoxStyle, isGround: Bool = false,
        tip: String = ""
    ) {
        let center = Point((extent.lowerBound + extent.upperBound) / 2, y)
        let width = max(1, extent.upperBound - extent.lowerBound)
        canvas.box(at: center, width: width, height: height, look, isGround: isGround, tooltip: tip)
    }

    private mutating func line(x: Double, from top: Double, to bottom: Double, _ color: Color) {
        canvas.arrow(from: Point(x, top), to: Point(x, bottom), ArrowStyle(color: color, width: 0.5, head: .none))
    }

    private mutating func divider() {
        canvas.arrow(
            from: Point(4, y + 1), to: Point(right, y + 1), ArrowStyle(color: Palette.gridLine, width: 0.5, head: .none)
        )
        y += 5
    }

    /// Episode numbers as badges, and a text. If the label is to the left of its subject, the text comes first.
    private mutating func label(
        _ numbers: [Int], _ text: String, _ x: Double, _ y: Double, badge: Color, ink: Color, isFlipped: Bool = false
    ) {
        var x = isFlipped ? x + width(text) * 1.04 + 3 : x
        write(text, isFlipped ? x - 2 : x + width(of: numbers), y, ink, isFlipped ? .right : .left)
        for number in numbers {
            let end = x + width(of: [number]) - 2
            box(x...end, y, height: size * 1.25, .rounded(fill: badge, line: nil))
            write("\(number)", (x + end) / 2, y, Palette.white, .center, isBold: true)
            x = end + 2
        }
    }

    // MARK: Lanes

    /// Returns where each flag's pole begins.
    private mutating func drawFlags(rows: Int) -> [Point] {
        var packer = RowPacker(limit: rows)
        func place(_ note: Timeline.Note) -> (
            note: Timeline.Note, extent: ClosedRange<Double>, row: Int, isFlipped: Bool
        )? {
            var note = note
            note.text = Typography.fitted(note.text, width: 230, size: size)
            let length = width(of: note.numbers) + width(note.text) * 1.04 + 4
            let x = axis.x(note.time)
            let overhang = note.numbers.isEmpty ? 1 : size * 0.6
            let isFlipped = x - overhang + length > right
            let start = isFlipped ? x + overhang + 3 - length : x - overhang
            return packer.place(start...(start + length)).map { (note, start...(start + length - 4), $0, isFlipped) }
        }
        // Going right to left tends to put a flag above its later neighbors, so its pole misses their text. If they don't all
        // fit, the numbered ones go first.
        let flags = timeline.notes.reversed().filter { $0.rank == .flag }
        var placed = flags.compactMap(place)
        if placed.count < flags.count {
            packer = RowPacker(limit: rows)
            placed = (flags.filter { !$0.numbers.isEmpty } + flags.filter(\.numbers.isEmpty)).compactMap(place)
        }
        unlabeled += flags.count - placed.count
        y += Double(packer.rows.count) * size * 1.45
        return placed.map { note, extent, row, isFlipped in
            let middle = y - (Double(row) + 0.55) * size * 1.45
            let ink = note.color == .failure ? Palette.fault : Palette.text
            box(extent, middle, height: size * 1.15, Palette.blank, isGround: true)
            label(
                note.numbers, note.text, extent.lowerBound, middle, badge: Palette.text, ink: ink, isFlipped: isFlipped)
            return Point(axis.x(note.time), middle)
        }
    }

    private mutating func drawMember(_ member: MemberID) {
        // The members cut or restore their links one after the other, and the states in between would only be slivers.
        var phases = timeline.phases
        let slivers = phases.joined { $0.members.mapValues(\.unreachable) }.dropFirst().filter {
            $0.length < 50_000_000 && axis.x($0.end) < axis.x($0.start) + 3
        }
        for index in phases.indices.dropLast().reversed()
        where slivers.contains(where: { ($0.start..<$0.end).contains(phases[index].start) }) {
            for (peer, state) in phases[index + 1].value.members {
                phases[index].value.members[peer]?.unreachable = state.unreachable
            }
        }
        let bars = phases.joined { timeline.names.bar(of: member, in: $0) }
        let height = size * (timeline.members.count > 3 ? 1.6 : 2)
        let middle = y + height / 2
        draw(Timeline.Lane(label: timeline.names[member], bars: bars), height: height, isMember: true)
        for faulty in phases.joined(by: { timeline.names.fault(of: member, in: $0) }) {
            box(extent(of: faulty), middle, height: height + 1, BoxStyle(line: Palette.fault, lineWidth: 1.2))
        }
    }

    private mutating func draw(_ lane: Timeline.Lane, height: Double, isMember: Bool = false) {
        let middle = y + height / 2
        write(
            Typography.fitted(lane.label, width: left - 12, size: size, isBold: isMember), 4, middle, isBold: isMember)
        var covered = 0.0
        let bars = lane.bars.filter { $0.clipped(to: timeline.range) != nil }
        for (index, interval) in bars.enumerated() {
            let bar = interval.value
            let extent = extent(of: interval, isLast: index == bars.count - 1)
            // Thousands of values can share one pixel.
            if extent.upperBound < covered + 0.5, !isMember, bar.endLabel.isEmpty { continue }
            covered = extent.upperBound
            let inner = extent.lowerBound...max(extent.lowerBound, extent.upperBound - 0.8)
            box(inner, middle, height: height, bar.style, tip: bar.labels.first ?? "")
            let isBold = bar.color == Palette.white
            let hasRoom = covered + width(bar.endLabel) * 1.04 + 6 < right
            let ending = interval.end > timeline.range.upperBound ? "" : bar.endLabel
            let labels = hasRoom || ending.isEmpty ? bar.labels : bar.labels.map { "\($0), \(ending)" } + [ending]
            let text = labels.first { width($0, isBold: isBold) + 3 < covered - extent.lowerBound } ?? ""
            write(text, (extent.lowerBound + covered) / 2, middle, bar.color, .center, isBold: isBold)
            if hasRoom { write(ending, covered + 2, middle) }
        }
        for x in Set(lane.dots.filter(timeline.range.contains).map { axis.x($0).rounded() }).sorted() {
            canvas.mark(.dot, at: Point(x, y + height - 1), Palette.read, scale: 0.45)
        }
        y += height + size * (isMember ? 0.45 : 0.3)
    }

    /// A label goes inside its bar if it fits, and otherwise next to it.
    private mutating func drawRequests(rows: Int) {
        if timeline.requests.isEmpty { return }
        let pitch = size * 1.65
        write("requests", 4, y + pitch / 2)
        var packer = RowPacker(limit: rows)
        var crowded: Set<Double> = []
        // Failures get the first pick of the space.
        let isFailure = { (request: Interval<Timeline.Bar>) in request.value.color == Palette.fault }
        for request in timeline.requests.filter(isFailure) + timeline.requests.filter({ !isFailure($0) }) {
            let bar = request.value
            let start = axis.x(request.start)
            let end = max(axis.x(request.end), axis.x(request.start) + 1)
            let numbers = bar.number.map { [$0] } ?? []
            let isPlaced = bar.labels.contains { text in
                let length = width(of: numbers) + width(text) * 1.04 + 4
                let x = length < end - start ? start + 2 : end + 3 + length < right ? end + 3 : start - length
                guard x > left - 8, let row = packer.place(min(x, start - 1)...max(end + 1, x + length)) else {
                    return false
                }
                let middle = y + (Double(row) + 0.5) * pitch
                let look = BoxStyle(fill: end - start < 3 ? bar.color : bar.style.fill, line: bar.color, lineWidth: 0.6)
                box(start...end, middle, height: size * 1.45, look, tip: bar.labels[0])
                label(
                    numbers, text, x, middle, badge: bar.color, ink: isFailure(request) ? bar.color : Palette.text,
                    isFlipped: x < start)
                return true
            }
            if isPlaced { continue }
            unlabeled += 1
            if crowded.insert(start.rounded()).inserted {
                box(start...end, y - 2, height: 3, BoxStyle(fill: bar.color))
            }
        }
        y += Double(max(1, packer.rows.count)) * pitch + 2
    }

    /// A histogram of replies per second, with failures stacked on top. An outage shows up as a hole.
    private mutating func drawLoad() {
        var bins: [Int: (succeeded: Double, failed: Double)] = [:]
        for request in timeline.load where request.value.reply != .missing && timeline.range.contains(request.end) {
            let bin = Int((axis.x(request.end) - left) / 4)
            if request.value.reply == .success {
                bins[bin, default: (0, 0)].succeeded += 1
            } else {
                bins[bin, default: (0, 0)].failed += 1
            }
        }
        if bins.isEmpty { return }
        let columns = bins.sorted { $0.key < $1.key }.map { bin, counts in
            let x = left + 4 * Double(bin)
            let seconds = max(1e-3, Double(axis.time(at: x + 4) - axis.time(at: x)) / 1e9)
            return (x: x, succeeded: counts.succeeded / seconds, all: (counts.succeeded + counts.failed) / seconds)
        }
        // After an outage, all waiting requests finish at once. Ignoring the extremes keeps that spike from flattening the rest.
        let usual = columns.map(\.all).sorted().dropFirst(columns.count / 10).dropLast(columns.count / 10)
        let typical = usual.reduce(0, +) / Double(usual.count)
        let height = size * 2.4
        write("load\n\(Int(typical.rounded()))/s", 4, y + height / 2)
        y += height
        for column in columns {
            for (rate, color) in [
                (column.all > column.succeeded ? column.all : 0, Palette.fault), (column.succeeded, Palette.rate),
            ] where rate > 0 {
                let tall = height * rate / max(column.all, 1.5 * typical)
                box(column.x...(column.x + 3.4), y - tall / 2, height: tall, BoxStyle(fill: color))
            }
        }
        y += 3
    }

    private mutating func drawAxis(from top: Double) {
        let middle = (top + y) / 2
        let height = y - top
        for outage in timeline.outages {
            box(extent(of: outage), middle, height: height, Palette.outage, isGround: true)
            box(extent(of: outage), y + 1, height: 2, Palette.partitionLine)
        }
        var packer = RowPacker(limit: 1)
        for fold in axis.breaks {
            let extent = axis.x(fold.start)...axis.x(fold.end)
            box(extent, middle + 1, height: height + 2, Palette.axisBreak, isGround: true)
            let text = "+" + Timeline.duration(fold.length)
            let center = (extent.lowerBound + extent.upperBound) / 2
            guard packer.place((center - width(text) / 2 - 3)...(center + width(text) / 2 + 3)) != nil else { continue }
            write(text, center, y + size * 2.2, Palette.faint, .center)
        }
        let spacing = width(timeline.timestamp(timeline.range.upperBound)) + 16
        for time in axis.ticks(
            from: timeline.origin, spacing: spacing, finest: timeline.isFromLogs ? 1_000_000_000 : 1_000_000)
        {
            line(x: axis.x(time), from: top, to: y + 3, Palette.divider.color)
            let clock = timeline.timestamp(time, omittingZeroTenths: true)
            write(clock, axis.x(time), y + size * 1.1, Palette.muted, .center)
        }
        y += size * (axis.breaks.isEmpty ? 2 : 3)
        let signs = [
            (!timeline.outages.isEmpty, "Red shading: \(timeline.outageLegend)."),
            (!axis.breaks.isEmpty, "Gray bands: folded time."),
            (!timeline.load.isEmpty, "Load: replies per second, errors in red."),
            (timeline.lanes.contains { !$0.dots.isEmpty }, "Dots: lease renewals and watch deliveries."),
            (
                timeline.phases.contains { $0.value.members.values.contains(where: \.isInferred) },
                "Pale bars are inferred."
            ),
            (unlabeled > 0, "No room for \(Typography.pluralized(unlabeled, "label"))."),
        ]
        paragraph(signs.filter(\.0).map(\.1).joined(separator: " "), size: min(size, 7.5), Palette.muted, x: left)
    }

    private mutating func drawCaptions(last count: Int) {
        y += size * 0.4
        let indent = 8 + width(of: timeline.captions.suffix(1).map(\.number))
        for caption in timeline.captions.suffix(count) {
            label([caption.number], "", 4, y + 1 + size * 0.6, badge: Palette.text, ink: Palette.text)
            write(caption.kind, indent, y + 1 + size * 0.6, Palette.faint)
            paragraph(caption.text, size: size, Palette.text, x: indent + (caption.kind.isEmpty ? 0 : size * 6.5))
        }
        y += 2
        let omitted =
            count < timeline.captions.count
            ? ["No room for \(Typography.pluralized(timeline.captions.count - count, "caption"))."] : []
        paragraph((omitted + timeline.footnotes).joined(separator: " "), size: min(size, 7.5), Palette.muted)
    }
}

extension MemberState {
    /// How the state is drawn in both forms. Nil if the member isn't part of the cluster.
    var bar: Timeline.Bar? {
        func bar(_ sign: Character, _ ink: TextColor, _ fill: Color, _ color: Color, _ labels: String...)
            -> Timeline.Bar
        {
            let look = BoxStyle(
                fill: fill, line: isUp ? nil : Palette.gridLine, stroke: isUp ? .solid : .dashed, lineWidth: 0.6,
                glyph: sign, terminalColor: ink)
            return Timeline.Bar(
                labels: labels, style: look.drawn(isInferred: isInferred), color: isInferred ? Palette.text : color)
        }
        let dark = Palette.outline(ofTerm: term.rawValue)
        let light = Palette.background(ofTerm: term.rawValue)
        return switch presence {
        case .removed, .notStarted: nil
        case .unknown: bar("?", .muted, Palette.white, Palette.faint, "unknown", "?")
        case .crashed, .stopped: bar("×", .failure, Palette.headerBackground, Palette.fault, "down", "×")
        case .paused: bar("=", .failure, Palette.gridLine, Palette.text, leads ? "paused leader" : "paused", "paused")
        case .silent:
            bar("-", .failure, Palette.headerBackground, Palette.fault, "silent, and its trace has ended", "silent")
        case _ where impairment == .stalled:
            bar("z", .failure, Palette.gridLine, Palette.text, leads ? "stalled leader" : "stalled", "stalled")
        case _ where leads: bar("█", .success, dark, Palette.white, "LEADER, term \(term)", "LEADER", "t\(term)")
        case _ where role == .candidate:
            bar("▓", .vote, Palette.disk, Palette.text, "candidate, term \(term)", "candidate")
        case _ where leader == .none: bar("░", .vote, Palette.background(ofTerm: 0), Palette.muted, "no leader")
        case _ where isLearner: bar("┊", .read, light, Palette.text, "learner")
        case .running: bar("│", .entry, light, Palette.text, "follower")
        }
    }
}
