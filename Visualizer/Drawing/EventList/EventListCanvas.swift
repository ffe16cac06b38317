// EventListCanvas.swift: drawing the event list on a canvas.
//
// Each of the list's lines (EventList.swift) becomes a row, with its time on the left and its description on the right.
// In between, each member has a lane: a vertical bar whose style shows the member's role. A message is a horizontal
// arrow between two lanes, and any other event is a mark on its member's lane.
//
//            [ n1 ]  [ n2 ]
//      121     ★       │      n1 becomes leader in term 2
//      124     █●─────>│      n1 -> n2  Append 4@2
//
// This is the last file in the module. The command-line tool that uses it starts in visualizer/visualizer.swift.

import History

extension EventList {
    /// The drawing's dimensions, in points.
    private enum Layout {
        static let laneSpacing = 78.0
        static let rowHeight = 14.5
        static let firstRowY = Canvas.top + 48
        static let timeColumnRight = 26.0
        /// From the middle of the last lane to the descriptions.
        static let descriptionIndent = 40.0
        static let gapBeforeNote = 4.0
        /// How far short of the recipient's lane an undelivered message stops.
        static let undeliveredGap = 16.0

        static let headerWidth = 70.0
        static let headerHeight = 30.0
        static let headerFontSize = 10.0
        static let eventFontSize = 9.0
        static let smallFontSize = 8.0

        static let gapAboveLegend = 4.0
        static let gapBelowLegend = 2.0
        /// How far the legend may extend under the descriptions.
        static let legendOverhang = 300.0
    }

    /// Longer member names are shortened to fit their lane's header.
    private static let maxNameLength = 12
    /// The description for screen readers only covers this many lines, since a list can have thousands.
    private static let maxAltTextLines = 40

    private func laneX(_ lane: Int) -> Double { Layout.laneSpacing * Double(lane + 1) }
    private func rowY(_ row: Int) -> Double { Layout.firstRowY + Double(row) * Layout.rowHeight }

    /// Draws the list and its legend. `bottom` is the y coordinate where the footnotes can start.
    func canvas(title: String) -> (canvas: Canvas, bottom: Double) {
        let subtitle = "one line = one event, causes above effects   ·   \(timeColumnLegend)"
        var canvas = Canvas(title: title, subtitle: subtitle, altText: altText)
        for lane in members.indices { drawLane(lane, on: &canvas) }

        let descriptionX = laneX(members.count - 1) + Layout.descriptionIndent
        for (row, line) in lines.enumerated() {
            drawEvent(line, at: rowY(row), on: &canvas)
            drawDescription(of: line, at: Point(descriptionX, rowY(row)), on: &canvas)
        }

        let legendCorner = Point(0, rowY(lines.count) + Layout.gapAboveLegend)
        let legendBottom = canvas.legend(legendItems, at: legendCorner, width: descriptionX + Layout.legendOverhang)
        return (canvas, legendBottom + Layout.gapBelowLegend)
    }

    private var altText: String {
        let firstEvents = lines.prefix(Self.maxAltTextLines).filter { $0.lane != nil }
        let descriptions = firstEvents.map(\.text).joined(separator: "; ")
        return "A timeline of \(names.list(members)) with \(lines.count) lines. \(descriptions)."
    }

    /// Draws a member's name, and below it the bars that show its role.
    private func drawLane(_ lane: Int, on canvas: inout Canvas) {
        let name = names[members[lane]]
        let shortName = Typography.shortened(name, limit: Self.maxNameLength)
        let label = RichText(shortName, size: Layout.headerFontSize, isBold: true)
        let headerCenter = Point(laneX(lane), Canvas.top + Layout.headerHeight / 2)
        canvas.box(
            at: headerCenter, width: Layout.headerWidth, height: Layout.headerHeight, Palette.laneHeader, label: label,
            tooltip: name, classes: names.laneClass(members[lane]))

        // Consecutive rows with the same style share one bar.
        var startRow = 0
        while startRow < lines.count {
            let style = lines[startRow].laneStyles[lane]
            let endRow = lines[startRow...].firstIndex { $0.laneStyles[lane] != style } ?? lines.count
            if let style {
                let center = Point(laneX(lane), (rowY(startRow) + rowY(endRow - 1)) / 2)
                let height = rowY(endRow) - rowY(startRow)
                canvas.box(at: center, width: style.barWidth, height: height, style, tooltip: name)
            }
            startRow = endRow
        }
    }

    /// Draws an event's time, and its arrow or mark. A summary of collapsed events has none of these.
    private func drawEvent(_ line: Line, at y: Double, on canvas: inout Canvas) {
        guard let lane = line.lane else { return }
        let time = RichText(timeLabel(line), size: Layout.smallFontSize, color: Palette.faint)
        canvas.text(time, at: Point(Layout.timeColumnRight, y), .right)

        guard let arrow = line.arrow else {
            canvas.mark(line.glyph.mark, at: Point(laneX(lane), y), line.color.canvasColor, tooltip: line.text)
            return
        }

        // The arrow runs between the facing edges of the two members' bars.
        let towardPeer = arrow.peerLane > lane ? 1.0 : -1.0
        let barWidth = line.laneStyles[lane]?.barWidth ?? 0
        let peerBarWidth = line.laneStyles[arrow.peerLane]?.barWidth ?? 0
        let memberEdge = Point(laneX(lane) + towardPeer * barWidth / 2, y)
        let peerEdge = Point(laneX(arrow.peerLane) - towardPeer * peerBarWidth / 2, y)

        if arrow.delivery == .received {
            // This member received the message from its peer.
            canvas.mark(.dot, at: peerEdge, arrow.style.color)
            canvas.arrow(from: peerEdge, to: memberEdge, arrow.style, classes: "message")
        } else {
            // This member sent a message that either was lost, or whose arrival the traces don't show.
            let mayHaveArrived = arrow.delivery == .notRecorded
            let style = mayHaveArrived ? arrow.style.unconfirmed : arrow.style.lost
            let end = Point(peerEdge.x - towardPeer * Layout.undeliveredGap, y)
            canvas.mark(.dot, at: memberEdge, style.color)
            canvas.mark(mayHaveArrived ? .question : .cross, at: end, style.color)
            canvas.arrow(from: memberEdge, to: end, style, classes: "message")
        }
    }

    private func drawDescription(of line: Line, at start: Point, on canvas: inout Canvas) {
        let fontSize = line.lane == nil ? Layout.smallFontSize : Layout.eventFontSize
        let description = RichText(line.text, size: fontSize, color: line.color.canvasColor)
        canvas.text(description, at: start, classes: "note")

        // The note is drawn separately, because Graphviz places text with mixed styles slightly higher than plain text.
        let note = RichText(line.collapsedNote, size: Layout.smallFontSize, color: Palette.faint)
        canvas.text(note, at: Point(start.x + description.width + Layout.gapBeforeNote, start.y))
    }

    /// A legend for the roles that appear in the list. Arrows don't need one, since each has a description next to it.
    private var legendItems: [LegendItem] {
        let usedStyles = lines.flatMap(\.laneStyles).compactMap(\.self)
        let roles: [(style: BoxStyle, name: String)] = [
            (Palette.leader, "leader"), (Palette.candidate, "candidate"), (Palette.preCandidate, "pre-candidate"),
            (Palette.follower, "follower"), (Palette.learner, "learner"), (Palette.down, "down"),
            (Palette.paused, "paused"),
        ]

        // A role's colors can vary with the term, but its glyph doesn't, so we match on that.
        var items: [LegendItem] = []
        for role in roles {
            guard let sample = usedStyles.first(where: { $0.glyph == role.style.glyph }) else { continue }
            items.append(.bar(sample.drawn(isInferred: false), role.name))
        }
        if let sample = usedStyles.first(where: \.isInferred) {
            items.append(.bar(sample, "dashed: recorded no trace, inferred"))
        }
        return items
    }
}
