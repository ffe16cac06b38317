// SpaceTimeMarks.swift: the arrows, fsync bars and dots of a space-time diagram.
//
// An arrow runs from the instant its message left to the instant it arrived. Traces don't see the client, so its two
// arrows just get a small fixed slope.
//
// READ NEXT  SpaceTimeLabels.swift

import Identifiers
import Trace
import TraceModel

extension SpaceTimeLanes {
    /// An arrow that has been drawn, and still needs its label.
    struct Arrow {
        let start: Point
        let end: Point
        let color: Color
        let prefersRight: Bool
        /// Longest first. The first that fits is used.
        let labels: [String]
    }

    mutating func drawClient() {
        guard let client = figure.client, let first = steps.first,
            let last = steps.last(where: { $0.isAtClient || $0.isReply })
        else { return }
        let slope = 8.0
        let start = axis.x(first.instant) - slope
        let end = axis.x(last.instant) + (last.isReply ? slope : 0)
        let color = last.textColor == .failure ? Palette.fault : Palette.successText
        let fill = (last.textColor == .failure ? Palette.faulty : Palette.currentValue).fill
        betweenLanes.areas.append(bar(start...max(start, end), top, BoxStyle(fill: fill, line: color, lineWidth: 0.7)))
        page.canvas.write(RichText("client", size: 10, isBold: true), at: Point(4, top))

        let command = Typography.fitted(
            client.command, width: max(20, (end - start) * 0.7), size: Self.fontSize, isBold: true)
        page.canvas.write(
            RichText(command, size: Self.fontSize, color: color, isBold: true),
            at: Point(start + (first.isAtClient ? 16 : 4), top))

        let upper = top + Self.laneHeight / 2
        let lower = y(first.member) - Self.laneHeight / 2
        let look = ArrowStyle(color: color, width: 1.1)
        if !first.isAtClient {
            line(
                from: Point(start, upper), to: Point(start + slope, lower), ArrowStyle(color: Palette.text, width: 1.1))
        }
        guard last.isReply else { return }
        line(from: Point(end - slope, lower), to: Point(end, upper), look)
        let result = RichText(client.result, size: Self.fontSize, color: color, isBold: true)
        let isOutside = end + result.width * 1.04 + 8 < Self.right
        page.canvas.write(result, at: Point(end + (isOutside ? 3 : -3), top), isOutside ? .left : .right)
    }

    private mutating func line(from start: Point, to end: Point, _ look: ArrowStyle) {
        page.canvas.arrow(from: start, to: end, look, classes: "message")
        betweenLanes.lines.append((start, end))
        insideLanes.lines.append((start, end))
    }

    /// Returns the arrows, grouped by message type, with those that mattered first.
    mutating func drawArrows(of step: EpisodeStep) -> [[Arrow]] {
        let rank = { (message: StepMessage) in message.received == nil ? 2 : message.isLate ? 1 : 0 }
        let messages = (step.incoming + step.outgoing).filter {
            members.contains($0.content.from) && members.contains($0.content.to)
        }
        var types: [TraceMessageType] = []
        for message in messages where !types.contains(message.content.type) { types.append(message.content.type) }
        return types.map { type in
            messages.filter { $0.content.type == type }.sorted { rank($0) < rank($1) }.map { drawArrow($0, of: step) }
        }
    }

    private mutating func drawArrow(_ message: StepMessage, of step: EpisodeStep) -> Arrow {
        let content = message.content
        let edge = (y(content.to) > y(content.from) ? 1 : -1) * Self.laneHeight / 2
        let start = Point(axis.x(message.sent), y(content.from) + edge)
        let name = formatter.label(of: content, in: step)
        let labels = (Self.fields(of: content, in: step).map { ["\(name)\n\($0)"] } ?? []) + [name]

        // A request and its reply form a V, with their labels on the outside. But if another message has just arrived
        // where this one starts, that one's label is on our left.
        let prefersRight =
            content.isReply
            || steps.flatMap { $0.incoming + $0.outgoing }.contains { other in
                other.content.to == content.from && other.content.from == content.to
                    && other.received.map { (0..<18).contains(start.x - axis.x($0)) } == true
            }
        if let received = message.received {
            let end = Point(axis.x(received), y(content.to) - edge)
            let color = content.reject ? Palette.fault : message.isLate ? Palette.lateMessage : Palette.text
            line(from: start, to: end, ArrowStyle(color: color, width: message.isLate ? 0.7 : 1.1))
            return Arrow(start: start, end: end, color: color, prefersRight: prefersRight, labels: labels)
        }

        // A message that didn't arrive stops at the partition, or else just short of its receiver.
        let target = y(content.to) - edge * 1.7
        let walls = figure.stepList.phases.phase(at: message.sent.moment).partitionBoundaries(in: members).map {
            y(members[$0]) + laneSpacing / 2
        }
        let wall = walls.filter { ($0 - start.y) * ($0 - target) < 0 }.min { abs($0 - start.y) < abs($1 - start.y) }
        let lanes = abs(y(content.to) - y(content.from)) / laneSpacing
        let end = Point(min(start.x + 2 + 9 * lanes, Self.right - 5), wall ?? target)
        let isLost = message.fate != .notRecorded
        let color = isLost ? Palette.fault : Palette.lateMessage
        line(from: start, to: end, ArrowStyle(color: color, width: 0.6, head: .none))
        if isLost {
            page.cross(at: end)
        } else {
            page.canvas.write(RichText("?", color: color, isBold: true), at: Point(end.x + 3.5, end.y), .center)
        }
        betweenLanes.areas.append(.init(center: end, width: 8, height: 8))
        return Arrow(start: start, end: end, color: color, prefersRight: prefersRight, labels: labels)
    }

    /// The fields that a student would check against the paper.
    private static func fields(of message: TraceMessage, in step: EpisodeStep) -> String? {
        switch (message.type, step.kind) {
        case (.vote, _): "term \(message.term), last index \(message.index)"
        case (.app, .append(let index, _)): "index \(index), term \(message.term)"
        case (.app, .resend(let index, _)): "index \(index)"
        default: nil
        }
    }

    func extent(of fsync: EpisodeStep.Fsync, in step: EpisodeStep) -> ClosedRange<Double> {
        let start = axis.x(fsync.start)
        if let end = fsync.end, !step.isOpenFsync { return start...max(start, axis.x(end)) }

        // An unfinished fsync runs off the edge, unless its process dies first.
        let death = visibleIntervals(of: step.member) { $0.members[step.member]?.isUp == false ? true : nil }.first {
            $0.extent.lowerBound >= start
        }
        return start...(death?.extent.lowerBound ?? Self.right - 8)
    }

    mutating func drawMark(of step: EpisodeStep, number: Int?) {
        guard step.isAtClient || members.contains(step.member) else { return }
        let point = position(of: step)
        if let fsync = step.fsync {
            insideLanes.areas.append(
                bar(extent(of: fsync, in: step), point.y, height: Self.laneHeight - 3, Palette.fsync))
            if step.isOpenFsync, extent(of: fsync, in: step).upperBound == Self.right - 8 {
                page.canvas.arrow(
                    from: Point(Self.right - 12, point.y), to: Point(Self.right + 1, point.y), Palette.message)
            }
        }
        if let number {
            page.canvas.mark(.dot, at: point, Palette.white, scale: 1.9)
            page.badge(number, at: point, step.color)
        } else if !step.isOnlyFsync, !formatter.caption(of: step).shortLabel.isEmpty {
            page.canvas.mark(.ring, at: point, step.color, scale: 0.9)
        } else {
            return
        }
        marks.append(.init(center: point, width: 12, height: 12))
        insideLanes.areas += marks.suffix(1)
    }
}

extension EpisodeStep {
    fileprivate var isReply: Bool { if case .reply = kind { true } else { false } }

    /// Whether the step is an fsync that outlasts the diagram.
    var isOpenFsync: Bool {
        switch kind {
        case .fsyncStarted, .voteUnsaved: true
        default: false
        }
    }

    /// Whether the fsync's bar is all there is to draw.
    var isOnlyFsync: Bool {
        switch kind {
        case .fsync, .voteSaved: true
        default: isOpenFsync
        }
    }
}
