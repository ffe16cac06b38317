// SpaceTimeLabels.swift: labels the shapes in a space-time diagram, and draws its time axis.
//
// By now the lanes, arrows and dots are on the canvas, and there's rarely enough space to label them all. So we go
// through the labels in order of importance and list candidate positions for each, best first. `LabelPlacer` picks the
// first one that's free. If none is, we try a shorter text where there is one, and finally drop the label. A missing
// label is less confusing than two on top of each other.
//
// All lengths are in points.
//
// READ NEXT  SpaceTimeAxis.swift

import History
import Identifiers

extension SpaceTimeLanes {
    /// In larger clusters, labeling every arrow of a broadcast would clutter the figure.
    private static let maxMembersForRepeatedLabels = 3
    /// Positions to try along an arrow, as fractions of its length, from the middle outward.
    private static let positionsAlongArrow = [0.5, 0.6, 0.4, 0.7, 0.3, 0.8, 0.2, 0.85, 0.15, 0.9, 0.1]
    /// Positions to try inside a bar, from -1 (far left) to 1 (far right).
    private static let positionsInBar = [0, -0.5, 0.5, -1, 1]
    /// The gap between a label and its arrow, or the end of its role's bar.
    private static let labelGap = 2.5
    /// The horizontal gap between a dot's center and a label beside it.
    private static let dotGap = 4.0
    /// Shorter role labels, such as "t2", would be more confusing than the lane's color alone.
    private static let minRoleLabelLength = 4

    /// Labels the whole figure. `numberedSteps` has the indexes of the steps with a caption.
    mutating func addLabels(arrowGroups: [[Arrow]], numberedSteps: [Int]) {
        for index in numberedSteps { labelStep(steps[index]) }

        // The arrows in a group carry the same type of message, so one label is enough to start with.
        var unlabeledArrows: [Arrow] = []
        for group in arrowGroups {
            var isGroupLabeled = false
            for arrow in group {
                if !isGroupLabeled, labelArrow(arrow, choices: arrow.labels) {
                    isGroupLabeled = true
                } else {
                    unlabeledArrows.append(arrow)
                }
            }
        }
        for index in steps.indices where !numberedSteps.contains(index) { labelStep(steps[index]) }

        // Use leftover space for a short label on the other black arrows, which weren't late, lost or rejections.
        if members.count <= Self.maxMembersForRepeatedLabels {
            for arrow in unlabeledArrows where arrow.color == Palette.text {
                _ = labelArrow(arrow, choices: arrow.labels.suffix(1))
            }
        }
        labelPartitionLines()
        for member in members { labelRoles(of: member) }
    }

    /// Labels a step's dot, and its fsync bar if it has one.
    private mutating func labelStep(_ step: EpisodeStep) {
        guard hasLane(for: step) else { return }
        var anchor = position(of: step)
        let shortLabel = formatter.caption(of: step).shortLabel
        var label = RichText(shortLabel, size: Self.fontSize, color: step.color, isBold: true)

        if let fsync = step.fsync {
            let extent = extent(of: fsync, in: step)
            let fsyncText = formatter.label(of: fsync)
            let fitsInside = labelBar(extent, y: anchor.y, text: fsyncText)
            if step.isOnlyFsync {
                // The step needs no other label, so text that's too long for the bar can go above or below it.
                if fitsInside { return }
                label = RichText(fsyncText, size: Self.fontSize)
                anchor.x = (extent.lowerBound + extent.upperBound) / 2
            } else if !fitsInside {
                _ = labelBar(extent, y: anchor.y, text: "fsync")
            }
        }
        guard !label.isEmpty else { return }
        _ = writeBetweenLanes(label, at: candidates(for: label, around: anchor, isAtClient: step.isAtClient))
    }

    /// Returns label positions just above and below a lane, at increasing distances from `anchor`.
    private func candidates(for label: RichText, around anchor: Point, isAtClient: Bool) -> [Point] {
        // The top lane prefers labels above it, where there are no arrows. The other lanes prefer them below.
        // A label is only blank at its top, so above a lane it needs more room to clear the lane's outline.
        let below = (Self.laneHeight + label.height) / 2 + 0.5
        let above = -below - 0.8
        let yOffsets = anchor.y == firstLaneY ? [above, below] : [below, above]
        let beside = label.width / 2 + Self.dotGap
        let farthest = beside + Self.dotSize / 2
        let xOffsets: [Double] = [0, -beside / 2, beside / 2, -beside, beside, -farthest, farthest]

        var centers: [Point] = []
        for xOffset in xOffsets {
            for yOffset in yOffsets { centers.append(Point(anchor.x + xOffset, anchor.y + yOffset)) }
        }
        guard isAtClient else { return centers }

        // The client's lane is empty after its bar ends, but has the slide's heading right above it.
        let inLane = Point(anchor.x + beside + Self.dotGap, firstLaneY)
        return [inLane] + centers.filter { $0.y > firstLaneY }
    }

    /// Writes a label at the first free position. Returns false if there's none.
    private mutating func writeBetweenLanes(_ label: RichText, at centers: [Point]) -> Bool {
        guard let center = betweenLanes.place(label, at: centers) else { return false }
        page.canvas.write(label, at: center, .center)
        return true
    }

    /// Writes text inside a bar, avoiding dots and arrows. Returns false if it doesn't fit.
    private mutating func labelBar(_ extent: ClosedRange<Double>, y: Double, text: String) -> Bool {
        let label = RichText(text, size: Self.fontSize)
        let padding = 2.0
        let middle = (extent.lowerBound + extent.upperBound) / 2
        let maxShift = (extent.upperBound - extent.lowerBound - label.width) / 2 - padding
        let centers = Self.positionsInBar.map { Point(middle + $0 * maxShift, y) }

        var placer = LabelPlacer(extent: extent, areas: dots, lines: betweenLanes.lines)
        guard let center = placer.place(label, at: centers) else { return false }
        page.canvas.write(label, at: center, .center)
        return true
    }

    /// Writes the first of `choices` that fits beside an arrow. Returns false if none does.
    private mutating func labelArrow(_ arrow: Arrow, choices: [String]) -> Bool {
        let deltaX = arrow.end.x - arrow.start.x
        let deltaY = arrow.end.y - arrow.start.y
        guard deltaY != 0 else { return false }

        for text in choices {
            // The flatter the arrow, the further the label has to move sideways for its corner to clear the line.
            let label = RichText(text, size: Self.fontSize, color: arrow.color)
            let cornerClearance = abs(deltaX / deltaY) * label.height / 2
            let distance = label.reservedWidth / 2 + cornerClearance + Self.labelGap

            var centers: [Point] = []
            for offset in arrow.prefersLabelOnRight ? [distance, -distance] : [-distance, distance] {
                for fraction in Self.positionsAlongArrow {
                    centers.append(Point(arrow.start.x + deltaX * fraction + offset, arrow.start.y + deltaY * fraction))
                }
            }
            if writeBetweenLanes(label, at: centers) { return true }
        }
        return false
    }

    /// Labels each partition line as far right as possible, on a white box that interrupts the line.
    private mutating func labelPartitionLines() {
        let label = RichText("links cut", size: Self.fontSize, color: Palette.fault, isBold: true)
        let distanceFromEnd = 36.0
        let searchStep = 8.0

        // This label is meant to cover the partition lines, which are the only obstacles less than a point tall.
        let obstacles = betweenLanes.areas.filter { $0.height > 1 }
        for line in partitionLines {
            let positions = stride(
                from: line.extent.upperBound - distanceFromEnd, to: line.extent.lowerBound, by: -searchStep)
            var placer = LabelPlacer(extent: line.extent, areas: obstacles, lines: betweenLanes.lines)
            guard let center = placer.place(label, at: positions.map { Point($0, line.y) }) else { continue }
            page.canvas.box(at: center, width: label.width + 6, height: 6, Palette.blank)
            page.canvas.write(label, at: center, .center)
        }
    }

    /// Writes the longest label that fits into each of a member's role bars, as far left as possible.
    private mutating func labelRoles(of member: MemberID) {
        let searchStep = 3.0
        let y = laneY(of: member)
        for span in roleSpans(of: member) {
            let bar = span.value
            for text in bar.labels where text.count >= Self.minRoleLabelLength {
                let label = RichText(text, size: 8, color: bar.color, isBold: bar.isBold)
                let inset = label.reservedWidth / 2 + Self.labelGap
                let positions = stride(
                    from: span.extent.lowerBound + inset, through: span.extent.upperBound - inset, by: searchStep)
                guard let center = insideLanes.place(label, at: positions.map { Point($0, y) }) else { continue }
                page.canvas.write(label, at: center, .center)
                break
            }
        }
    }

    // MARK: - The time axis

    private enum AxisLayout {
        static let gapAbove = 15.0
        static let gapBelow = 4.0
        static let timestampRowHeight = 14.0
        static let timestampOffset = 8.5
        static let tickWidth = 0.6
        static let tickHeight = 3.0
        /// How far above the axis a wait's label goes, and the horizontal shifts to try.
        static let waitLabelOffset = 8.0
        static let waitLabelShifts: [Double] = [0, 30, -30, 60]
        static let maxWaitLabelOverhang = 10.0
    }

    /// Draws the axis below the lanes if the traces have timestamps, and moves the page's bottom past the figure.
    mutating func drawAxis() {
        let lastLaneY = members.last.map(laneY) ?? firstLaneY
        let y = lastLaneY + Self.laneHeight / 2 + AxisLayout.gapAbove
        page.bottom = y + AxisLayout.gapBelow
        guard formatter.history.hasTimes, !steps.isEmpty else { return }
        page.bottom += AxisLayout.timestampRowHeight

        let style = ArrowStyle(color: Palette.faint, width: 0.6)
        let title = RichText("time, not\nto scale", size: Self.fontSize, color: Palette.muted, isBold: true)
        page.canvas.arrow(from: Point(Self.left, y), to: Point(Self.right, y), style)
        page.canvas.write(title, at: Point(Self.pageMargin, y + AxisLayout.tickHeight))
        for x in axis.breaks { drawAxisBreak(at: Point(x, y)) }
        shadeLongestWait(axisY: y)
        drawTimestamps(axisY: y)
    }

    /// Draws two slashes through the axis to show that time is compressed there.
    private mutating func drawAxisBreak(at center: Point) {
        let style = ArrowStyle(color: Palette.muted, width: 0.7, head: .none)
        let halfWidth = 1.5
        for x in [center.x - halfWidth, center.x + halfWidth] {
            let bottomLeft = Point(x - halfWidth, center.y + AxisLayout.tickHeight)
            let topRight = Point(x + halfWidth, center.y - AxisLayout.tickHeight)
            page.canvas.arrow(from: bottomLeft, to: topRight, style)
        }
    }

    /// Marks as many steps' times on the axis as fit, most important first and without repeating a timestamp.
    private mutating func drawTimestamps(axisY: Double) {
        var drawn: Set<String> = []
        for step in steps.sorted(by: { $0.importance > $1.importance }) {
            let timestamp = formatter.timestamp(step.moment - figure.stepList.origin)
            if drawn.contains(timestamp) { continue }

            let x = axis.x(step.instant)
            let center = Point(x, axisY + AxisLayout.timestampOffset)
            let paddedLabel = RichText(timestamp + "  ", size: Self.fontSize)
            guard betweenLanes.place(paddedLabel, at: [center]) != nil else { continue }
            drawn.insert(timestamp)

            let height = AxisLayout.tickHeight
            drawBar(
                x...(x + AxisLayout.tickWidth), y: axisY + height / 2, height: height, BoxStyle(fill: Palette.faint))
            page.canvas.write(RichText(timestamp, size: Self.fontSize, color: Palette.muted), at: center, .center)
        }
    }

    /// Shades and labels the episode's longest wait, which can consist of several intervals (its legs).
    private mutating func shadeLongestWait(axisY: Double) {
        guard let wait = figure.stepList.longestWait else { return }
        let top = firstLaneY - Self.laneHeight / 2 - 2
        for leg in wait.legs {
            // Several events can share the starting timestamp. Adding a nanosecond starts the band after all of them.
            let start = axis.x(at: leg.start + 1)
            let end = max(start, axis.x(at: leg.end))
            drawBar(start...end, y: (top + axisY) / 2, height: axisY - top, Palette.longestWait, isBackground: true)

            for text in [formatter.phrase(waiting: leg.length, for: leg.value), CaptionFormatter.duration(leg.length)] {
                // With several bands, a label has to be about as narrow as its own to show which one it belongs to.
                let label = RichText(text, size: Self.fontSize, color: Palette.voteText, isBold: true)
                let fitsBand = label.width < end - start + AxisLayout.maxWaitLabelOverhang
                guard wait.legs.count == 1 || fitsBand else { continue }

                let x = max((start + end) / 2, Self.left + label.reservedWidth / 2)
                let centers = AxisLayout.waitLabelShifts.map { Point(x + $0, axisY - AxisLayout.waitLabelOffset) }
                if writeBetweenLanes(label, at: centers) { break }
            }
        }
    }
}
