// SpaceTimeLanes.swift: the figure of a space-time diagram, starting with its lanes.
//
// We draw all the shapes first, because their positions are fixed by the axis. The labels then take the room that's
// left, starting with those a reader needs most.
//
// READ NEXT  SpaceTimeMarks.swift

import Identifiers
import Trace
import TraceModel

struct SpaceTimeLanes {
    var page: SlidePage
    let figure: EpisodeFigure
    let members: [MemberID]
    let axis: SpaceTimeAxis
    /// The middle of the first lane, and the distance to the next.
    let top: Double
    let laneSpacing: Double
    /// The free room between the lanes, and inside them.
    var betweenLanes: LabelPlacer
    var insideLanes: LabelPlacer
    /// The dots that have been drawn.
    var marks: [LabelPlacer.Area] = []

    static let left = 66.0
    static let right = SlidePage.width - 4
    static let laneHeight = 14.0
    static let fontSize = 8.5

    var formatter: CaptionFormatter { figure.formatter }
    var steps: [EpisodeStep] { figure.stepList.steps }

    init(_ figure: EpisodeFigure, numbered: [Int], on page: SlidePage, pitch: Double) {
        self.figure = figure
        self.page = page
        self.laneSpacing = pitch
        members = Self.order(of: figure)
        axis = SpaceTimeAxis(figure, across: Self.left...Self.right)
        top = page.bottom + (figure.client == nil ? 19 : 12)
        betweenLanes = LabelPlacer(extent: (Self.left - 4)...Self.right)
        insideLanes = betweenLanes

        self.page.canvas.hasArrowsOnTop = true
        for member in members { drawLane(of: member) }
        drawWalls()
        drawClient()
        let arrows = steps.flatMap { drawArrows(of: $0) }
        for (index, step) in steps.enumerated() {
            drawMark(of: step, number: numbered.firstIndex(of: index).map { $0 + 1 })
        }

        addLabels(to: arrows, numbered: numbered)
        drawAxis()
    }

    // MARK: Positions

    /// The member that broadcasts goes in the middle, so that few arrows cross a lane. The client's member or the old
    /// leader goes on top.
    private static func order(of figure: EpisodeFigure) -> [MemberID] {
        let oldLeader =
            figure.client == nil ? figure.stepList.phases.phase(at: figure.stepList.initialMoment).newestLeader : nil
        var order = figure.groupedBySide(figure.members.sorted { $0 == oldLeader && $1 != oldLeader })
        let hasWall = figure.stepList.steps.contains {
            !figure.stepList.phases.phase(at: $0.moment).partitionBoundaries(in: order).isEmpty
        }
        if hasWall, figure.client != nil { return order }
        if let hub = figure.broadcaster, let index = order.firstIndex(of: hub),
            figure.stepList.steps.contains(where: { $0.outgoing.count > 1 })
        {
            order.remove(at: index)
            order.insert(hub, at: order.count / 2)
        }
        return figure.groupedBySide(order)
    }

    func y(_ member: MemberID) -> Double {
        top + laneSpacing * Double((members.firstIndex(of: member) ?? 0) + (figure.client == nil ? 0 : 1))
    }

    func position(of step: EpisodeStep) -> Point {
        Point(axis.x(step.instant), step.isAtClient ? top : y(step.member))
    }

    /// The visible intervals of something that the phases say about a member, with their horizontal extents.
    func visibleIntervals<Value: Equatable>(of member: MemberID, _ value: (Phase) -> Value?) -> [(
        extent: ClosedRange<Double>, value: Value
    )] {
        let first = figure.stepList.initialMoment
        let last = steps.compactMap { $0.change?.after.start }.reduce(axis.end, max)
        var visible = figure.stepList.phases.filter { $0.start <= last && ($0.end > first || $0.length == 0) }

        // The members cut or restore their links one by one, and the states in between would only be slivers.
        for change in steps.compactMap(\.change) {
            for index in visible.indices where (change.moment..<change.after.start).contains(visible[index].start) {
                for (peer, state) in change.after.value.members {
                    visible[index].value.members[peer]?.unreachable = state.unreachable
                }
            }
        }
        let x = { (moment: Int64) in
            let own = steps.last { $0.member == member && $0.moment == moment && $0.changesState }
            return own.map { axis.x($0.instant) } ?? axis.x(at: moment)
        }
        let all = visible.joined { Optional(value($0)) }
        return all.indices.compactMap { index in
            let start = index == 0 ? Self.left : x(all[index].start)
            let end = index == all.count - 1 ? Self.right : x(all[index].end)
            return end - start < 1 ? nil : all[index].value.map { (start...end, $0) }
        }
    }

    // MARK: Shapes

    @discardableResult
    mutating func bar(
        _ extent: ClosedRange<Double>, _ y: Double, height: Double = laneHeight, _ look: BoxStyle,
        isGround: Bool = false
    ) -> LabelPlacer.Area {
        let center = Point((extent.lowerBound + extent.upperBound) / 2, y)
        let width = extent.upperBound - extent.lowerBound
        page.canvas.box(at: center, width: width, height: height, look, isGround: isGround)
        return LabelPlacer.Area(center: center, width: width, height: height)
    }

    /// The timeline's bar, except that Raft's three roles are the only ones. A term's color is kept for its leader and
    /// candidates, so that they stand out.
    func role(of member: MemberID, in phase: Phase) -> Timeline.Bar? {
        guard var bar = formatter.names.bar(of: member, in: phase), let state = phase.members[member] else {
            return nil
        }
        if state.isAwaitingAdd, !state.leads { return nil }
        guard state.isUp, !state.isFrozen, !state.leads else { return bar }
        if state.role == .candidate {
            bar.style = Palette.entry(ofTerm: state.term.rawValue, isCommitted: false, isDurable: true)
            return bar
        }
        let role = phase.members[member].role
        let labels = formatter.names.fault(of: member, in: phase).map { ["\(role), \($0)", $0] }
        let usual = figure.client == nil ? ["\(role), term \(state.term)", role] : [role]
        return Timeline.Bar(
            labels: labels ?? usual,
            style: BoxStyle(fill: Palette.followerBackground, line: Palette.white).drawn(isInferred: state.isInferred),
            color: labels == nil ? Palette.muted : Palette.fault)
    }

    private mutating func drawLane(of member: MemberID) {
        let y = y(member)
        for (extent, role) in visibleIntervals(of: member, { role(of: member, in: $0) }) { bar(extent, y, role.style) }
        for (extent, _) in visibleIntervals(of: member, { formatter.names.fault(of: member, in: $0) }) {
            bar(extent, y, height: Self.laneHeight + 1, BoxStyle(line: Palette.fault, lineWidth: 1.1))
        }
        betweenLanes.areas.append(
            .init(center: Point(SlidePage.width / 2, y), width: SlidePage.width, height: Self.laneHeight))

        // The margin has the state in which the episode found the member, unless its role is about to change.
        let phase = figure.stepList.phases.phase(at: figure.stepList.initialMoment)
        let fault = formatter.names.fault(of: member, in: phase)
        let name = Typography.fitted(
            formatter.names.withoutDomains[member], width: Self.left - 12, size: 10, isBold: true)
        let state = RichText(
            wrapping: fault.map { phase.members[member]?.leads == true ? "leader, " + $0 : $0 }
                ?? phase.members[member].role.lowercased(), width: Self.left - 10, size: 7.5,
            fault == nil ? Palette.muted : Palette.fault)
        let showsState = (figure.client != nil || fault != nil) && state.height < laneSpacing - 10
        page.canvas.write(RichText(name, size: 10, isBold: true), at: Point(4, showsState ? y - 4 : y))
        if showsState { page.canvas.write(state, at: Point(4, y + 1.5 + state.height / 2)) }
    }

    var partitionLines: [(extent: ClosedRange<Double>, y: Double)] {
        members.indices.flatMap { index in
            visibleIntervals(of: .none) { $0.partitionBoundaries(in: members).contains(index) ? true : nil }.map {
                ($0.extent, y(members[index]) + laneSpacing / 2)
            }
        }
    }

    private mutating func drawWalls() {
        for (extent, y) in partitionLines {
            for shift in [-1.0, 1] {
                betweenLanes.areas.append(bar(extent, y + shift, height: 0.8, Palette.partitionLine))
            }
        }
    }

}
