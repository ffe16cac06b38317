// TimelineLanes.swift: draws the lanes of a timeline slide.
//
//     n1            [ LEADER, term 2     ][ down      ][ follower        ]
//     lease …7a01         [ TTL 5 s  .   .   .     ] expired after 9 s
//
// A lane is a name followed by bars along the time axis. A member's bars show its role, and are outlined in red while
// it has a fault. The extra lanes show clusters, leases, locks, watches and keys. Each bar gets the longest of its
// labels that fits. All lengths are in points.
//
// READ NEXT  TimelineTraffic.swift

import History
import Identifiers

extension TimelineSlide {
    /// Clusters larger than this get thinner lanes to save height.
    private static let maxMembersForTallLanes = 3
    /// The lanes' heights and gaps are multiples of the font size.
    private static let memberLaneHeight = (tall: 2.0, thin: 1.6)
    private static let gapBelowLane = (member: 0.45, extra: 0.3)
    /// A network state that's both shorter and narrower than this is a sliver, which we don't draw.
    private static let sliverDuration = 50 * Timeline.millisecond
    private static let sliverWidth = 3.0
    /// One pixel in a PNG.
    private static let pixelWidth = 0.5
    private static let gapBetweenBars = 0.8
    private static let barLabelPadding = 3.0
    private static let gapBeforeEndLabel = 2.0

    mutating func drawMemberLanes() {
        let clusterStates = statesWithoutSlivers()
        let isTall = timeline.members.count <= Self.maxMembersForTallLanes
        let height = fontSize * (isTall ? Self.memberLaneHeight.tall : Self.memberLaneHeight.thin)
        let faultOutline = BoxStyle(line: Palette.fault, lineWidth: 1.2)

        for member in timeline.members {
            let roles = clusterStates.joined { timeline.names.bar(of: member, in: $0) }
            drawLane(Timeline.Lane(label: timeline.names[member], bars: roles), height: height, isMember: true)

            let faults = clusterStates.joined { timeline.names.fault(of: member, in: $0) }
            for fault in faults { drawBox(extent(of: fault), y: bottom + height / 2, height: height + 1, faultOutline) }
            bottom += height + fontSize * Self.gapBelowLane.member
        }
    }

    mutating func drawExtraLanes(_ lanes: [Timeline.Lane]) {
        for lane in lanes {
            drawLane(lane, height: rowHeight, isMember: false)
            bottom += rowHeight + fontSize * Self.gapBelowLane.extra
        }
    }

    /// Returns the members' states over time, with each network change made instantaneous. Members cut or restore their
    /// links one by one, and the states in between would clutter the lanes with slivers.
    private func statesWithoutSlivers() -> [Interval<ClusterState>] {
        var clusterStates = timeline.clusterStates
        let networkStates = clusterStates.joined { $0.members.mapValues(\.unreachable) }
        let slivers = networkStates.dropFirst().filter { state in
            state.length < Self.sliverDuration && axis.x(state.end) < axis.x(state.start) + Self.sliverWidth
        }

        // Each cluster state in a sliver copies the next one's links. Going backward gives them all the final state.
        for index in clusterStates.indices.dropLast().reversed() {
            guard slivers.contains(where: { $0.contains(clusterStates[index].start) }) else { continue }
            for (member, nextState) in clusterStates[index + 1].value.members {
                clusterStates[index].value.members[member]?.unreachable = nextState.unreachable
            }
        }
        return clusterStates
    }

    private mutating func drawLane(_ lane: Timeline.Lane, height: Double, isMember: Bool) {
        let y = bottom + height / 2
        let name = Typography.fitted(lane.label, width: left - Self.laneNamePadding, size: fontSize, isBold: isMember)
        write(name, at: Point(Self.margin, y), isBold: isMember)

        let intervals = lane.bars.filter(timeline.isVisible)
        var drawnUpTo = 0.0
        for (index, interval) in intervals.enumerated() {
            let bar = interval.value
            let extent = extent(of: interval, isLastInLane: index == intervals.count - 1)

            // A busy key can have thousands of values within one pixel, so skip bars that would add nothing visible.
            let isInvisible = extent.upperBound < drawnUpTo + Self.pixelWidth && bar.endLabel.isEmpty
            if isInvisible, !isMember { continue }
            drawnUpTo = extent.upperBound

            let boxEnd = max(extent.lowerBound, extent.upperBound - Self.gapBetweenBars)
            drawBox(extent.lowerBound...boxEnd, y: y, height: height, bar.style, tooltip: bar.labels.first ?? "")
            drawLabels(of: interval, across: extent, y: y)
        }

        // Dots go along the bottom edge. Rounding merges those that would land on top of each other.
        let dotPositions = Set(lane.dots.filter(timeline.range.contains).map { axis.x($0).rounded() })
        for x in dotPositions.sorted() {
            canvas.mark(.dot, at: Point(x, bottom + height - 1), Palette.read, scale: 0.45)
        }
    }

    private mutating func drawLabels(of interval: Interval<Timeline.Bar>, across extent: ClosedRange<Double>, y: Double)
    {
        // The end label normally follows the bar. Near the slide's edge, it moves inside and joins the main label.
        let bar = interval.value
        let endLabel = interval.end > timeline.range.upperBound ? "" : bar.endLabel
        let padding = Self.gapBeforeEndLabel + Self.margin
        let fitsAfterBar = extent.upperBound + textWidth(endLabel) * SlideFont.widthFactor + padding < Self.right
        var choices = bar.labels
        if !fitsAfterBar, !endLabel.isEmpty { choices = choices.map { "\($0), \(endLabel)" } + [endLabel] }

        let barWidth = extent.upperBound - extent.lowerBound
        if let label = choices.first(where: { textWidth($0, isBold: bar.isBold) + Self.barLabelPadding < barWidth }) {
            let center = Point((extent.lowerBound + extent.upperBound) / 2, y)
            write(label, at: center, bar.color, .center, isBold: bar.isBold)
        }
        if fitsAfterBar { write(endLabel, at: Point(extent.upperBound + Self.gapBeforeEndLabel, y)) }
    }
}
