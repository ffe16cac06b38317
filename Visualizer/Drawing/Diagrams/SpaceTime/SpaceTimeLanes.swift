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
    let pitch: Double
    /// The free room between the lanes, and inside them.
    var between: LabelPlacer
    var inside: LabelPlacer
    /// The dots that have been drawn.
    var marks: [LabelPlacer.Area] = []

    static let left = 66.0
    static let right = SlidePage.width - 4
    static let laneHeight = 14.0
    static let fontSize = 8.5

    var words: PlainWords { figure.words }
    var steps: [EpisodeStep] { figure.list.steps }

    init(_ figure: EpisodeFigure, numbered: [Int], on page: SlidePage, pitch: Double) {
        self.figure = figure
        self.page = page
        self.pitch = pitch
        members = Self.order(of: figure)
        axis = SpaceTimeAxis(figure, across: Self.left...Self.right)
        top = page.bottom + (figure.client == nil ? 19 : 12)
        between = LabelPlacer(extent: (Self.left - 4)...Self.right)
        inside = between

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
        let oldLeader = figure.client == nil ? figure.list.phases.phase(at: figure.list.opening).newestLeader : nil
        var order = figure.groupedBySide(figure.members.sorted { $0 == oldLeader && $1 != oldLeader })
        let hasWall = figure.list.steps.contains { !figure.list.phases.phase(at: $0.moment).walls(in: order).isEmpty }
        if hasWall, figure.client != nil { return order }
        if let hub = figure.hub, let index = order.firstIndex(of: hub),
            figure.list.steps.contains(where: { $0.outgoing.count > 1 })
        {
            order.remove(at: index)
            order.insert(hub, at: order.count / 2)
        }
        return figure.groupedBySide(order)
    }

    func y(_ member: MemberID) -> Double {
        top + pitch * Double((members.firstIndex(of: member) ?? 0) + (figure.client == nil ? 0 : 1))
    }

    func position(of step: EpisodeStep) -> Point {
        Point(axis.x(step.instant), step.isAtClient ? top : y(step.member))
    }

    /// The visible intervals of something that the phases say about a member, with their horizontal extents.
    func stretches<Value: Equatable>(of member: MemberID, _ value: (Phase) -> Value?) -> [(
        extent: ClosedRange<Double>, value: Value
    )] {
        let first = figure.list.opening
        let last = steps.compactMap { $0.change?.after.start }.reduce(axis.end, max)
        var visible = figure.list.phases.filter { $0.start <= last && ($0.end > first || $0.length == 0) }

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
        _ extent: ClosedRange<Double>, _ y: Double, height: Double = laneHeight, _ look: BoxLook, isGround: Bool = false
    ) -> LabelPlacer.Area {
        let center = Point((extent.lowerBound + extent.upperBound) / 2, y)
        let width = extent.upperBound - extent.lowerBound
        page.canvas.box(at: center, width: width, height: height, look, isGround: isGround)
        return LabelPlacer.Area(center: center, width: width, height: height)
    }

    /// The timeline's bar, except that Raft's three roles are the only ones. A term's color is kept for its leader and
    /// candidates, so that they stand out.
    func role(of member: MemberID, in phase: Phase) -> Timeline.Bar? {
        guard var bar = words.names.bar(of: member, in: phase), let state = phase.members[member] else { return nil }
        if state.isOutsider, !state.leads { return nil }
        guard state.isUp, !state.isFrozen, !state.leads else { return bar }
        if state.role == .candidate {
            bar.look = Palette.entry(ofTerm: state.term.rawValue, isCommitted: false, isDurable: true)
            return bar
        }
        let role = phase.members[member].role
        let labels = words.names.fault(of: member, in: phase).map { ["\(role), \($0)", $0] }
        let usual = figure.client == nil ? ["\(role), term \(state.term)", role] : [role]
        return Timeline.Bar(
            labels: labels ?? usual,
            look: BoxLook(fill: Palette.following, line: Palette.paper).drawn(isInferred: state.isInferred),
            color: labels == nil ? Palette.quiet : Palette.fault)
    }

    private mutating func drawLane(of member: MemberID) {
        let y = y(member)
        for (extent, role) in stretches(of: member, { role(of: member, in: $0) }) { bar(extent, y, role.look) }
        for (extent, _) in stretches(of: member, { words.names.fault(of: member, in: $0) }) {
            bar(extent, y, height: Self.laneHeight + 1, BoxLook(line: Palette.fault, lineWidth: 1.1))
        }
        between.areas.append(
            .init(center: Point(SlidePage.width / 2, y), width: SlidePage.width, height: Self.laneHeight))

        // The margin has the state in which the episode found the member, unless its role is about to change.
        let phase = figure.list.phases.phase(at: figure.list.opening)
        let fault = words.names.fault(of: member, in: phase)
        let name = Lettering.fitted(words.names.short[member], width: Self.left - 12, size: 10, isBold: true)
        let state = Words(
            wrapping: fault.map { phase.members[member]?.leads == true ? "leader, " + $0 : $0 }
                ?? phase.members[member].role.lowercased(), width: Self.left - 10, size: 7.5,
            fault == nil ? Palette.quiet : Palette.fault)
        let showsState = (figure.client != nil || fault != nil) && state.height < pitch - 10
        page.canvas.write(Words(name, size: 10, isBold: true), at: Point(4, showsState ? y - 4 : y))
        if showsState { page.canvas.write(state, at: Point(4, y + 1.5 + state.height / 2)) }
    }

    var walls: [(extent: ClosedRange<Double>, y: Double)] {
        members.indices.flatMap { index in
            stretches(of: .none) { $0.walls(in: members).contains(index) ? true : nil }.map {
                ($0.extent, y(members[index]) + pitch / 2)
            }
        }
    }

    private mutating func drawWalls() {
        for (extent, y) in walls {
            for shift in [-1.0, 1] { between.areas.append(bar(extent, y + shift, height: 0.8, Palette.wall)) }
        }
    }

}
