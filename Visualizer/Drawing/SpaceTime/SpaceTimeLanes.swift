// SpaceTimeLanes.swift: draws the figure of a space-time diagram, starting with the members' lanes.
//
// A lane is a horizontal strip that shows one member's role over time, outlined in red while it has a fault. A double
// line between two lanes is a network partition:
//
//     n1   [ LEADER, term 2         ][ follower, isolated          ]
//                  ================= links cut ====================
//     n2   [ follower, term 2   ][ candidate ][ LEADER, term 3     ]
//
// All of this comes from the run's cluster states.
//
// Shapes are drawn first, because the time axis fixes their positions: the lanes here, then arrows and dots in
// SpaceTimeMarks.swift. SpaceTimeLabels.swift fits labels into the remaining space. All lengths are in points.
//
// READ NEXT  SpaceTimeMarks.swift

import History
import Identifiers
import Trace

struct SpaceTimeLanes {
    /// A range of x coordinates over which something, such as a member's role, stays the same.
    struct LaneSpan<Value> {
        let extent: ClosedRange<Double>
        let value: Value
    }

    struct PartitionLine {
        let extent: ClosedRange<Double>
        let y: Double
    }

    static let pageMargin = 4.0
    /// Where the lanes start and end. The members' names go to their left.
    static let left = 66.0
    static let right = SlidePage.width - pageMargin
    static let laneHeight = 14.0
    static let dotSize = 12.0
    static let fontSize = 8.5
    private static let nameFontSize = 10.0
    private static let nameWidth = left - 12
    private static let statusWidth = left - 10
    private static let labelExtent = (left - 4)...right
    /// The distance from the heading to the first lane's center. Only a member's lane has labels above it.
    private static let topMargin = (member: 19.0, client: 12.0)
    private static let minSpanWidth = 1.0
    private static let numberSize = 9.0
    /// How much taller a lane is with its outline, which is thicker if the member has a fault.
    private static let outlineHeight = (normal: 1.0, fault: 2.5)

    var page: SlidePage
    let figure: EpisodeFigure
    /// The members from top to bottom. If there's a client, its lane is above them.
    let members: [MemberID]
    let axis: SpaceTimeAxis
    /// The center of the top lane, and the distance from one lane's center to the next.
    let firstLaneY: Double
    let laneSpacing: Double
    /// The obstacles for labels that go between the lanes, and for those that go inside one.
    var betweenLanes = LabelPlacer(extent: labelExtent)
    var insideLanes = LabelPlacer(extent: labelExtent)
    /// The areas covered by the steps' dots.
    var dots: [LabelPlacer.Area] = []
    /// The areas of the numbers in those dots, which we need to know before drawing any arrow.
    private(set) var numberAreas: [LabelPlacer.Area] = []
    /// The ends of the arrows whose messages aren't known to have arrived.
    var unconfirmedEnds: [Point] = []

    var formatter: CaptionFormatter { figure.formatter }
    var steps: [EpisodeStep] { figure.stepList.steps }

    /// Draws the figure at the bottom of `page`. `numberedSteps` has the indexes of the steps with a caption.
    init(_ figure: EpisodeFigure, numberedSteps: [Int], on page: SlidePage, laneSpacing: Double) {
        self.figure = figure
        self.page = page
        self.laneSpacing = laneSpacing
        members = Self.laneOrder(of: figure)
        axis = SpaceTimeAxis(figure, across: Self.left...Self.right)
        firstLaneY = page.bottom + (figure.client == nil ? Self.topMargin.member : Self.topMargin.client)

        self.page.canvas.hasArrowsOnTop = true
        for member in members {
            drawLane(of: member)
            drawHeader(of: member)
        }
        drawPartitionLines()

        numberAreas = numberedSteps.map { steps[$0] }.filter(hasLane).map { step in
            LabelPlacer.Area(center: position(of: step), width: Self.numberSize, height: Self.numberSize)
        }
        drawClient()
        let arrowGroups = steps.flatMap { drawArrows(of: $0) }
        drawQuestionMarks()
        for (index, step) in steps.enumerated() {
            let captionNumber = numberedSteps.firstIndex(of: index).map { $0 + 1 }
            drawMark(of: step, number: captionNumber)
        }

        addLabels(arrowGroups: arrowGroups, numberedSteps: numberedSteps)
        drawAxis()
    }

    // MARK: - Vertical positions

    /// Orders the lanes so that few arrows have to cross one, and each side of a partition stays together.
    private static func laneOrder(of figure: EpisodeFigure) -> [MemberID] {
        // An election starts with the old leader on top. A request's figure already has the contacted member there.
        let list = figure.stepList
        let isElection = figure.client == nil
        let oldLeader = isElection ? list.clusterStates.clusterState(at: list.initialMoment).newestLeader : nil
        var order = figure.groupedBySide(figure.members.sorted { $0 == oldLeader && $1 != oldLeader })

        // Reordering could put a partition line between the client and its member, as if the client were cut off too.
        let hasPartition = list.steps.contains { step in
            !list.clusterStates.clusterState(at: step.moment).partitionBoundaries(in: order).isEmpty
        }
        if hasPartition, !isElection { return order }

        // Move the member that broadcasts to the middle, so that its arrows fan out in both directions.
        let hasBroadcast = list.steps.contains { $0.outgoing.count > 1 }
        if hasBroadcast, let broadcaster = figure.broadcaster, let index = order.firstIndex(of: broadcaster) {
            order.remove(at: index)
            order.insert(broadcaster, at: order.count / 2)
        }
        return figure.groupedBySide(order)
    }

    /// Returns the y coordinate of a lane's center.
    func laneY(of member: MemberID) -> Double {
        let clientLanes = figure.client == nil ? 0 : 1
        let index = members.firstIndex(of: member) ?? 0
        return firstLaneY + laneSpacing * Double(clientLanes + index)
    }

    func partitionLineY(belowMemberAt index: Int) -> Double { laneY(of: members[index]) + laneSpacing / 2 }

    func hasLane(for step: EpisodeStep) -> Bool { step.isAtClient || members.contains(step.member) }

    func position(of step: EpisodeStep) -> Point {
        Point(axis.x(step.instant), step.isAtClient ? firstLaneY : laneY(of: step.member))
    }

    // MARK: - From cluster states to horizontal spans

    func roleSpans(of member: MemberID) -> [LaneSpan<Timeline.Bar>] {
        spans(for: member) { roleBar(of: member, in: $0) }
    }

    /// Returns the parts of a member's lane in which `condition` holds. Pass `.none` if it isn't about one member.
    func extents(for member: MemberID, where condition: (ClusterState) -> Bool) -> [ClosedRange<Double>] {
        spans(for: member, condition).filter(\.value).map(\.extent)
    }

    var partitionLines: [PartitionLine] {
        members.indices.flatMap { index in
            let partitioned = extents(for: .none) { $0.partitionBoundaries(in: members).contains(index) }
            return partitioned.map { PartitionLine(extent: $0, y: partitionLineY(belowMemberAt: index)) }
        }
    }

    /// Splits a member's lane wherever `property` changes. Skips spans where it's nil, and those too narrow to see.
    private func spans<Value: Equatable>(for member: MemberID, _ property: (ClusterState) -> Value?) -> [LaneSpan<
        Value
    >] {
        // Wrapping the value keeps the nil intervals for now, so that we can tell which intervals are really first and
        // last. Those two extend to the lane's ends.
        let intervals = visibleStates.joined { Optional(property($0)) }
        var spans: [LaneSpan<Value>] = []
        for (index, interval) in intervals.enumerated() {
            let start = index == 0 ? Self.left : xOfStateChange(at: interval.start, of: member)
            let end = index == intervals.count - 1 ? Self.right : xOfStateChange(at: interval.end, of: member)
            guard end - start >= Self.minSpanWidth, let value = interval.value else { continue }
            spans.append(LaneSpan(extent: start...end, value: value))
        }
        return spans
    }

    /// The cluster states during the time that the figure covers.
    private var visibleStates: [Interval<ClusterState>] {
        let changes = steps.compactMap(\.change)
        let firstMoment = figure.stepList.initialMoment
        let lastMoment = changes.map(\.after.start).reduce(axis.end, max)
        var clusterStates = figure.stepList.clusterStates.filter {
            $0.start <= lastMoment && ($0.end > firstMoment || $0.length == 0)
        }

        // Members cut or restore their links one by one. The states in between would only show up as slivers, so we
        // give those cluster states the connectivity that the change ends with.
        for change in changes {
            for index in clusterStates.indices
            where (change.moment..<change.after.start).contains(clusterStates[index].start) {
                for (member, finalState) in change.after.value.members {
                    clusterStates[index].value.members[member]?.unreachable = finalState.unreachable
                }
            }
        }
        return clusterStates
    }

    /// Lines a state change up with the step that caused it, since steps with the same timestamp can be drawn apart.
    private func xOfStateChange(at moment: Int64, of member: MemberID) -> Double {
        let cause = steps.last { $0.member == member && $0.moment == moment && $0.changesState }
        guard let cause else { return axis.x(at: moment) }
        return axis.x(cause.instant)
    }

    /// Returns the bar for a member's role, or nil if it isn't in the cluster. This is a simpler version of the
    /// timeline's bar, in which only leaders and candidates get their term's color so that they stand out.
    private func roleBar(of member: MemberID, in clusterState: ClusterState) -> Timeline.Bar? {
        guard var bar = formatter.names.bar(of: member, in: clusterState), let state = clusterState.members[member]
        else {
            return nil
        }
        if state.isAwaitingAdd, !state.leads { return nil }
        if !state.isUp || state.isFrozen || state.leads { return bar }
        if state.role == .candidate {
            bar.style = Palette.entry(ofTerm: state.term.rawValue, isCommitted: false, isDurable: true)
            return bar
        }

        // Everyone else is gray. The label mentions a fault if there is one, or else the term in an election.
        let role = clusterState.members[member].role
        let style = BoxStyle(fill: Palette.followerBackground, line: Palette.white).drawn(isInferred: state.isInferred)
        if let fault = formatter.names.fault(of: member, in: clusterState) {
            return Timeline.Bar(labels: ["\(role), \(fault)", fault], style: style, color: Palette.fault)
        }
        let labels = figure.client == nil ? ["\(role), term \(state.term)", role] : [role]
        return Timeline.Bar(labels: labels, style: style, color: Palette.muted)
    }

    // MARK: - Drawing

    /// Draws a bar that's vertically centered on `y`, and returns the area it covers.
    @discardableResult
    mutating func drawBar(
        _ extent: ClosedRange<Double>, y: Double, height: Double = laneHeight, _ style: BoxStyle,
        isBackground: Bool = false
    ) -> LabelPlacer.Area {
        let center = Point((extent.lowerBound + extent.upperBound) / 2, y)
        let width = extent.upperBound - extent.lowerBound
        page.canvas.box(at: center, width: width, height: height, style, isBackground: isBackground)
        return LabelPlacer.Area(center: center, width: width, height: height)
    }

    private mutating func drawLane(of member: MemberID) {
        let y = laneY(of: member)
        for role in roleSpans(of: member) { drawBar(role.extent, y: y, role.value.style) }

        let faults = spans(for: member) { formatter.names.fault(of: member, in: $0) }
        let faultOutline = BoxStyle(line: Palette.fault, lineWidth: 1.1)
        for fault in faults { drawBar(fault.extent, y: y, height: Self.laneHeight + 1, faultOutline) }

        let center = Point(SlidePage.width / 2, y)
        let height = Self.laneHeight + (faults.isEmpty ? Self.outlineHeight.normal : Self.outlineHeight.fault)
        betweenLanes.areas.append(LabelPlacer.Area(center: center, width: SlidePage.width, height: height))
    }

    /// Writes a member's name in the left margin, with its initial status underneath if there's space.
    private mutating func drawHeader(of member: MemberID) {
        let y = laneY(of: member)
        let fullName = formatter.names.withoutDomains[member]
        let name = Typography.fitted(fullName, width: Self.nameWidth, size: Self.nameFontSize, isBold: true)
        guard let status = initialStatus(of: member), status.height < laneSpacing - Self.nameFontSize else {
            drawLaneName(name, y: y)
            return
        }

        let raisedNameY = y - 4
        let statusTop = y + 1.5
        drawLaneName(name, y: raisedNameY)
        page.canvas.write(status, at: Point(Self.pageMargin, statusTop + status.height / 2))
    }

    mutating func drawLaneName(_ name: String, y: Double) {
        page.canvas.write(RichText(name, size: Self.nameFontSize, isBold: true), at: Point(Self.pageMargin, y))
    }

    /// Describes a member's initial fault or role. Nil if it has no fault and an election is about to change roles.
    private func initialStatus(of member: MemberID) -> RichText? {
        func status(_ text: String, _ color: Color) -> RichText {
            RichText(wrapping: text, width: Self.statusWidth, size: 7.5, color)
        }
        let clusterState = figure.stepList.clusterStates.clusterState(at: figure.stepList.initialMoment)
        let state = clusterState.members[member]
        if let fault = formatter.names.fault(of: member, in: clusterState) {
            return status(state?.leads == true ? "leader, " + fault : fault, Palette.fault)
        }
        return figure.client == nil ? nil : status(state.role.lowercased(), Palette.muted)
    }

    private mutating func drawPartitionLines() {
        for line in partitionLines {
            for y in [line.y - 1, line.y + 1] {
                let stroke = drawBar(line.extent, y: y, height: 0.8, Palette.partitionLine)
                betweenLanes.areas.append(stroke)
            }
        }
    }
}
