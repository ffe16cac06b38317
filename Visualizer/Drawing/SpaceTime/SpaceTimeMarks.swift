// SpaceTimeMarks.swift: draws the client, the message arrows, the fsync bars and the dots of a space-time diagram.
//
//     client   [ put x 1                      ] OK       the client's wait
//               \                            /
//     n1      ==(1)=[ fsync ]========(2)=========        a dot for each step, and a bar for each fsync
//                  \                /
//     n2      ------[ fsync ]--------------------        an arrow runs from when it was sent to when it arrived
//
// These shapes go on top of the members' lanes. Each is also registered as an obstacle, so that the labels added
// afterward won't cover it. All lengths are in points.
//
// READ NEXT  SpaceTimeLabels.swift

import History
import Identifiers
import Trace

extension SpaceTimeLanes {
    /// An arrow that has been drawn but not yet labeled.
    struct Arrow {
        let start: Point
        let end: Point
        let color: Color
        let prefersLabelOnRight: Bool
        /// Alternative labels, longest first.
        let labels: [String]
    }

    private enum LineWidth {
        static let normal = 1.1
        static let late = 0.7
        static let undelivered = 0.6
    }

    private mutating func drawLine(from start: Point, to end: Point, _ style: ArrowStyle) {
        let line = LabelPlacer.Line(start: start, end: end)

        // An arrow that crosses another lane is interrupted at a numbered dot, or it would strike out the number.
        let parts = line.parts(behind: numberAreas)
        for (index, part) in parts.enumerated() {
            var partStyle = style
            if index < parts.count - 1 { partStyle.head = .none }
            page.canvas.arrow(from: part.start, to: part.end, partStyle, classes: "message")
        }

        let obstacles = style.head == .none ? [line] : [line] + line.headSides
        betweenLanes.lines += obstacles
        insideLanes.lines += obstacles
    }

    // MARK: - The client

    private enum ClientLayout {
        /// Clients aren't traced, so we don't know how long their messages took. Their arrows get this fixed width.
        static let arrowWidth = 8.0
        /// The command may fill this fraction of the bar, which leaves space for the result.
        static let commandFraction = 0.7
        static let minCommandWidth = 20.0
        static let commandIndent = 4.0
        static let resultGap = 3.0
        static let resultMargin = 8.0
    }

    /// Draws the client's wait as a bar in the top lane, with arrows for its request and the response.
    mutating func drawClient() {
        guard let client = figure.client, let firstStep = steps.first,
            let lastStep = steps.last(where: { $0.isAtClient || $0.isReply })
        else { return }

        let start = axis.x(firstStep.instant) - ClientLayout.arrowWidth
        let end = axis.x(lastStep.instant) + (lastStep.isReply ? ClientLayout.arrowWidth : 0)
        let hasFailed = lastStep.textColor == .failure
        let color = hasFailed ? Palette.fault : Palette.successText
        let fill = hasFailed ? Palette.faulty.fill : Palette.succeeded.fill
        let bar = drawBar(start...max(start, end), y: firstLaneY, BoxStyle(fill: fill, line: color, lineWidth: 0.7))
        betweenLanes.areas.append(bar)
        drawLaneName("client", y: firstLaneY)

        // The command goes inside the bar, after the first step's dot if that's in this lane.
        let commandWidth = max(ClientLayout.minCommandWidth, (end - start) * ClientLayout.commandFraction)
        let command = Typography.fitted(client.command, width: commandWidth, size: Self.fontSize, isBold: true)
        let indent = ClientLayout.commandIndent + (firstStep.isAtClient ? Self.dotSize : 0)
        page.canvas.write(
            RichText(command, size: Self.fontSize, color: color, isBold: true), at: Point(start + indent, firstLaneY))

        // Requests and responses only get an arrow if a member recorded them. A retry adds a second pair.
        for step in steps { drawClientArrow(of: step) }
        if lastStep.isReply { drawResult(client.result, color: color, barEnd: end) }
    }

    private mutating func drawClientArrow(of step: EpisodeStep) {
        let memberEnd = Point(axis.x(step.instant), laneY(of: step.member) - Self.laneHeight / 2)
        let clientEdge = firstLaneY + Self.laneHeight / 2
        switch step.kind {
        case .request:
            let style = ArrowStyle(color: Palette.text, width: LineWidth.normal)
            drawLine(from: Point(memberEnd.x - ClientLayout.arrowWidth, clientEdge), to: memberEnd, style)
        case .reply(let reply):
            let color = reply.isFailure ? Palette.fault : Palette.successText
            let style = ArrowStyle(color: color, width: LineWidth.normal)
            drawLine(from: memberEnd, to: Point(memberEnd.x + ClientLayout.arrowWidth, clientEdge), style)
        default: break
        }
    }

    /// Writes the result after the client's bar, or inside it if the slide's edge is too close.
    private mutating func drawResult(_ text: String, color: Color, barEnd: Double) {
        let result = RichText(text, size: Self.fontSize, color: color, isBold: true)
        if barEnd + result.reservedWidth + ClientLayout.resultMargin < Self.right {
            page.canvas.write(result, at: Point(barEnd + ClientLayout.resultGap, firstLaneY), .left)
        } else {
            page.canvas.write(result, at: Point(barEnd - ClientLayout.resultGap, firstLaneY), .right)
        }
    }

    // MARK: - Messages

    /// An incoming arrow that ends within this distance before an outgoing one competes with it for label space.
    private static let adjacentArrowDistance = 18.0

    /// The shape of an arrow that has no arrival time to end at.
    private enum UndeliveredLayout {
        static let baseWidth = 2.0
        static let widthPerLane = 9.0
        /// How far from the center of the receiver's lane it stops, in half lane heights.
        static let stopDistance = 1.7
        static let rightMargin = 5.0
        static let symbolSize = 8.0
        /// The horizontal distances from the arrow's end at which to try a question mark.
        static let questionMarkOffsets = [4.5, -5.5, 7.5, -8.5, 10.5]
    }

    /// Draws a step's messages. Returns their arrows grouped by message type, with the best one to label first.
    mutating func drawArrows(of step: EpisodeStep) -> [[Arrow]] {
        let messages = (step.incoming + step.outgoing).filter {
            members.contains($0.content.from) && members.contains($0.content.to)
        }
        var types: [TraceMessageType] = []
        for message in messages where !types.contains(message.content.type) { types.append(message.content.type) }

        return types.map { type in
            let group = messages.filter { $0.content.type == type }.sorted { $0.timeliness < $1.timeliness }
            return group.map { drawArrow($0, of: step) }
        }
    }

    private mutating func drawArrow(_ message: StepMessage, of step: EpisodeStep) -> Arrow {
        // An arrow connects the edges of the two lanes that face each other.
        let content = message.content
        let pointsDown = laneY(of: content.to) > laneY(of: content.from)
        let edgeOffset = pointsDown ? Self.laneHeight / 2 : -Self.laneHeight / 2
        let start = Point(axis.x(message.sent), laneY(of: content.from) + edgeOffset)

        let color = message.arrowColor
        let end: Point
        if let received = message.received {
            end = Point(axis.x(received), laneY(of: content.to) - edgeOffset)
            let width = message.isLate ? LineWidth.late : LineWidth.normal
            drawLine(from: start, to: end, ArrowStyle(color: color, width: width))
        } else {
            end = endOfUndelivered(message, from: start, edgeOffset: edgeOffset)
            drawLine(from: start, to: end, ArrowStyle(color: color, width: LineWidth.undelivered, head: .none))
            markUndelivered(message, at: end)
        }

        // A request and its reply form a V, with their labels on the outside. The same goes for any message that leaves
        // just after one arrived from the opposite direction.
        let prefersRight = content.isReply || followsOppositeArrow(content, startX: start.x)
        let labels = labels(for: content, in: step)
        return Arrow(start: start, end: end, color: color, prefersLabelOnRight: prefersRight, labels: labels)
    }

    private func followsOppositeArrow(_ message: TraceMessage, startX: Double) -> Bool {
        steps.flatMap { $0.incoming + $0.outgoing }.contains { other in
            let isOpposite = other.content.to == message.from && other.content.from == message.to
            guard isOpposite, let received = other.received else { return false }
            return (0..<Self.adjacentArrowDistance).contains(startX - axis.x(received))
        }
    }

    /// Returns where an undelivered message stops: at the first partition line, or else just short of its receiver.
    private func endOfUndelivered(_ message: StepMessage, from start: Point, edgeOffset: Double) -> Point {
        let receiverY = laneY(of: message.content.to)
        let targetY = receiverY - edgeOffset * UndeliveredLayout.stopDistance
        let clusterState = figure.stepList.clusterStates.clusterState(at: message.sent.moment)
        let partitionYs = clusterState.partitionBoundaries(in: members).map(partitionLineY)
        let crossedYs = partitionYs.filter { min(start.y, targetY) < $0 && $0 < max(start.y, targetY) }
        let firstCrossedY = crossedYs.min { abs($0 - start.y) < abs($1 - start.y) }

        let lanesApart = abs(receiverY - laneY(of: message.content.from)) / laneSpacing
        let x = start.x + UndeliveredLayout.baseWidth + UndeliveredLayout.widthPerLane * lanesApart
        return Point(min(x, Self.right - UndeliveredLayout.rightMargin), firstCrossedY ?? targetY)
    }

    /// Ends an arrow with a cross, or with a question mark if the traces don't show whether the message arrived.
    private mutating func markUndelivered(_ message: StepMessage, at end: Point) {
        if message.delivery == .notRecorded {
            unconfirmedEnds.append(end)
        } else {
            page.cross(at: end)
        }
        let size = UndeliveredLayout.symbolSize
        betweenLanes.areas.append(LabelPlacer.Area(center: end, width: size, height: size))
    }

    /// Puts a question mark next to the end of each unconfirmed arrow. The arrows of a broadcast run close together, so
    /// this has to wait until they've all been drawn.
    mutating func drawQuestionMarks() {
        let mark = RichText("?", color: Palette.lateMessage, isBold: true)
        var placer = LabelPlacer(extent: 0...SlidePage.width, lines: betweenLanes.lines)
        for end in unconfirmedEnds {
            let centers = UndeliveredLayout.questionMarkOffsets.map { Point(end.x + $0, end.y) }
            guard let center = placer.place(mark, at: centers) else { continue }
            page.canvas.write(mark, at: center, .center)
        }
        betweenLanes.areas += placer.areas
    }

    /// Returns a message's labels. The longer one adds the fields that a student would check against the Raft paper.
    private func labels(for message: TraceMessage, in step: EpisodeStep) -> [String] {
        let name = formatter.label(of: message, in: step)
        let fields: String
        switch (message.type, step.kind) {
        case (.vote, _): fields = "term \(message.term), last index \(message.index)"
        case (.app, .append(let index, _)): fields = "index \(index), term \(message.term)"
        case (.app, .resend(let index, _)): fields = "index \(index)"
        default: return [name]
        }
        return ["\(name)\n\(fields)", name]
    }

    // MARK: - Fsync bars and dots

    private static let fsyncHeight = laneHeight - 3
    /// Where an unfinished fsync's bar ends, and the arrow that continues it past the lane's end.
    private static let unfinishedFsyncEnd = right - 8
    private static let continuationArrow = (start: unfinishedFsyncEnd - 4, end: right + 1)

    /// Returns the x coordinates that an fsync's bar covers.
    func extent(of fsync: EpisodeStep.Fsync, in step: EpisodeStep) -> ClosedRange<Double> {
        let start = axis.x(fsync.start)
        if let end = fsync.end, !step.isUnfinishedFsync { return start...max(start, axis.x(end)) }

        // An unfinished fsync runs to the edge of the figure, unless its member goes down first.
        let downtimes = extents(for: step.member) { clusterState in clusterState.members[step.member]?.isUp == false }
        let nextDowntime = downtimes.first { $0.lowerBound >= start }
        return start...(nextDowntime?.lowerBound ?? Self.unfinishedFsyncEnd)
    }

    /// Draws a step's fsync bar and dot. The dot shows `number` if the step has a caption, and is otherwise a ring.
    mutating func drawMark(of step: EpisodeStep, number: Int?) {
        guard hasLane(for: step) else { return }
        let point = position(of: step)
        if let fsync = step.fsync { drawFsync(fsync, of: step, y: point.y) }

        if let number {
            // A slightly larger white dot sets the badge off from the lane.
            page.canvas.mark(.dot, at: point, Palette.white, scale: 1.9)
            page.badge(number, at: point, step.color)
        } else {
            guard !step.isOnlyFsync, !formatter.caption(of: step).shortLabel.isEmpty else { return }
            page.canvas.mark(.ring, at: point, step.color, scale: 0.9)
        }
        let dot = LabelPlacer.Area(center: point, width: Self.dotSize, height: Self.dotSize)
        dots.append(dot)
        insideLanes.areas.append(dot)
    }

    private mutating func drawFsync(_ fsync: EpisodeStep.Fsync, of step: EpisodeStep, y: Double) {
        let extent = extent(of: fsync, in: step)
        let bar = drawBar(extent, y: y, height: Self.fsyncHeight, Palette.fsync)
        insideLanes.areas.append(bar)
        if step.isUnfinishedFsync, extent.upperBound == Self.unfinishedFsyncEnd {
            let arrow = Self.continuationArrow
            page.canvas.arrow(from: Point(arrow.start, y), to: Point(arrow.end, y), Palette.message)
        }
    }
}

extension StepMessage {
    /// Whether a message arrived in time to affect the outcome.
    fileprivate enum Timeliness: Comparable { case inTime, late, undelivered }

    fileprivate var timeliness: Timeliness {
        if received == nil { return .undelivered }
        return isLate ? .late : .inTime
    }

    /// Red for a lost message or a rejection, gray for a late or unconfirmed one, and black otherwise.
    fileprivate var arrowColor: Color {
        if received == nil { return delivery == .notRecorded ? Palette.lateMessage : Palette.fault }
        if content.reject { return Palette.fault }
        return isLate ? Palette.lateMessage : Palette.text
    }
}

extension EpisodeStep {
    fileprivate var isReply: Bool { if case .reply = kind { true } else { false } }

    /// Whether the step is an fsync that's still running when the diagram ends.
    var isUnfinishedFsync: Bool {
        switch kind {
        case .fsyncStarted, .voteUnsaved: true
        default: false
        }
    }

    /// Whether the step is nothing but an fsync, as opposed to an action, such as voting, that involves one.
    var isOnlyFsync: Bool {
        switch kind {
        case .fsync, .voteSaved: true
        default: isUnfinishedFsync
        }
    }
}
