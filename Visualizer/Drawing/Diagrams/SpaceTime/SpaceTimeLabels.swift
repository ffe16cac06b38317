// SpaceTimeLabels.swift: the words inside a space-time diagram, and its time axis.
//
// A label that finds no free spot (LabelPlacer.swift) falls back to a shorter text, and is left out if that doesn't fit
// either. A missing label is easier to read around than two on top of each other.
//
// READ NEXT  SpaceTimeAxis.swift

import Identifiers
import TraceModel

extension SpaceTimeLanes {
    mutating func addLabels(to arrows: [[Arrow]], numbered: [Int]) {
        // Each group of equal messages needs one label, and gets more only if there's room in the end.
        for index in numbered { labelMark(of: steps[index]) }
        let unlabeled = arrows.flatMap { group in
            let labeled = group.firstIndex { label($0, with: $0.labels) }
            return group.indices.filter { $0 != labeled }.map { group[$0] }
        }
        for index in steps.indices where !numbered.contains(index) { labelMark(of: steps[index]) }
        for arrow in unlabeled where members.count <= 3 && arrow.color == Palette.text {
            _ = label(arrow, with: arrow.labels.suffix(1))
        }
        labelWalls()
        for member in members { labelLane(of: member) }
    }

    private mutating func labelMark(of step: EpisodeStep) {
        guard step.isAtClient || members.contains(step.member) else { return }
        var point = position(of: step)
        var label = RichText(
            formatter.caption(of: step).shortLabel, size: Self.fontSize, color: step.color, isBold: true)
        if let fsync = step.fsync {
            // If the bar is too short for its label, that goes beside it.
            let extent = extent(of: fsync, in: step)
            let choices = [formatter.label(of: fsync)] + (step.isOnlyFsync ? [] : ["fsync"])
            let isInside = choices.contains { write($0, inBar: extent, y: point.y) }
            if step.isOnlyFsync {
                label = isInside ? "" : RichText(choices[0], size: Self.fontSize)
                point.x = (extent.lowerBound + extent.upperBound) / 2
            }
        }
        guard !label.isEmpty else { return }

        // Labels of the outer lanes prefer the outside, where there are no arrows.
        let offset = (Self.laneHeight + label.height) / 2 + 0.5
        let heights = point.y == top ? [-offset, offset] : [offset, -offset]
        let side = label.width / 2 + 4
        var centers = [0, -side / 2, side / 2, -side, side, -side - 6, side + 6].flatMap { shift in
            heights.map { Point(point.x + shift, point.y + $0) }
        }
        if step.isAtClient { centers = [Point(point.x + side + 4, top)] + centers.filter { $0.y > top } }
        if let center = betweenLanes.place(label, at: centers) { page.canvas.write(label, at: center, .center) }
    }

    /// Returns whether there was room.
    private mutating func write(_ text: String, inBar extent: ClosedRange<Double>, y: Double) -> Bool {
        let label = RichText(text, size: Self.fontSize)
        let middle = (extent.lowerBound + extent.upperBound) / 2
        let slack = (extent.upperBound - extent.lowerBound - label.width) / 2 - 2
        var placer = LabelPlacer(extent: extent, areas: marks, lines: betweenLanes.lines)
        guard let center = placer.place(label, at: [0, -0.5, 0.5, -1, 1].map { Point(middle + $0 * slack, y) }) else {
            return false
        }
        page.canvas.write(label, at: center, .center)
        return true
    }

    /// Puts a label beside an arrow, as close to its middle as possible. Returns whether there was room.
    private mutating func label(_ arrow: Arrow, with texts: [String]) -> Bool {
        let run = arrow.end.x - arrow.start.x
        let rise = arrow.end.y - arrow.start.y
        for text in texts where rise != 0 {
            let label = RichText(text, size: Self.fontSize, color: arrow.color)
            let distance = label.width * 0.52 + abs(run / rise) * label.height / 2 + 2.5
            let fractions = [0.5, 0.6, 0.4, 0.7, 0.3, 0.8, 0.2, 0.85, 0.15, 0.9, 0.1]

            let centers = (arrow.prefersRight ? [distance, -distance] : [-distance, distance]).flatMap { shift in
                fractions.map { Point(arrow.start.x + run * $0 + shift, arrow.start.y + rise * $0) }
            }
            guard let center = betweenLanes.place(label, at: centers) else { continue }
            page.canvas.write(label, at: center, .center)
            return true
        }
        return false
    }

    /// The label interrupts the double line.
    private mutating func labelWalls() {
        let label = RichText("links cut", size: Self.fontSize, color: Palette.fault, isBold: true)
        for (extent, y) in partitionLines {
            var placer = LabelPlacer(
                extent: extent, areas: betweenLanes.areas.filter { $0.y.upperBound - $0.y.lowerBound > 1 },
                lines: betweenLanes.lines)
            guard
                let center = placer.place(
                    label, at: stride(from: extent.upperBound - 36, to: extent.lowerBound, by: -8).map { Point($0, y) })
            else { continue }
            page.canvas.box(at: center, width: label.width + 6, height: 6, Palette.blank)
            page.canvas.write(label, at: center, .center)
        }
    }

    private mutating func labelLane(of member: MemberID) {
        for (extent, role) in visibleIntervals(of: member, { role(of: member, in: $0) }) {
            // A cryptic abbreviation would be worse than the lane's color alone.
            for text in role.labels where text.count > 3 {
                let label = RichText(text, size: 8, color: role.color, isBold: role.color == Palette.white)
                let margin = label.width * 0.52 + 2.5
                let centers = stride(from: extent.lowerBound + margin, through: extent.upperBound - margin, by: 3).map {
                    Point($0, y(member))
                }
                guard let center = insideLanes.place(label, at: centers) else { continue }
                page.canvas.write(label, at: center, .center)
                break
            }
        }
    }

    // MARK: The axis

    mutating func drawAxis() {
        let y = (members.last.map(y) ?? top) + Self.laneHeight / 2 + 15
        page.bottom = y + 4
        guard formatter.history.hasTimes, !steps.isEmpty else { return }
        page.bottom += 14
        page.canvas.arrow(
            from: Point(Self.left, y), to: Point(Self.right, y), ArrowStyle(color: Palette.faint, width: 0.6))
        page.canvas.write(
            RichText("time, not\nto scale", size: Self.fontSize, color: Palette.muted, isBold: true),
            at: Point(4, y + 3))
        for x in axis.breaks {
            for shift in [-1.5, 1.5] {
                page.canvas.arrow(
                    from: Point(x + shift - 1.5, y + 3), to: Point(x + shift + 1.5, y - 3),
                    ArrowStyle(color: Palette.muted, width: 0.7, head: .none))
            }
        }
        drawLongestWait(above: y)

        var times: Set<String> = []
        for step in steps.sorted(by: { $0.importance > $1.importance }) {
            let x = axis.x(step.instant)
            let time = formatter.timestamp(step.moment - figure.stepList.origin)
            let label = RichText(time, size: Self.fontSize, color: Palette.muted)
            guard !times.contains(time),
                let center = betweenLanes.place(RichText(time + "  ", size: Self.fontSize), at: [Point(x, y + 8.5)])
            else { continue }
            times.insert(time)
            bar(x...(x + 0.6), y + 1.5, height: 3, BoxStyle(fill: Palette.faint))
            page.canvas.write(label, at: center, .center)
        }
    }

    private mutating func drawLongestWait(above y: Double) {
        guard let wait = figure.stepList.longestWait else { return }
        let upper = top - Self.laneHeight / 2 - 2
        for leg in wait.legs {
            let start = axis.x(at: leg.start + 1)
            let end = max(start, axis.x(at: leg.end))
            bar(start...end, (upper + y) / 2, height: y - upper, Palette.longestWait, isGround: true)

            for text in [formatter.phrase(waiting: leg.length, for: leg.value), CaptionFormatter.duration(leg.length)] {
                let label = RichText(text, size: Self.fontSize, color: Palette.voteText, isBold: true)
                guard wait.legs.count == 1 || label.width < end - start + 10,
                    let center = betweenLanes.place(
                        label,
                        at: [0, 30, -30, 60].map {
                            Point(max((start + end) / 2, Self.left + label.width * 0.52) + $0, y - 8)
                        })
                else { continue }
                page.canvas.write(label, at: center, .center)
                break
            }
        }
    }
}
