// SpaceTimeAxis.swift: maps time to horizontal positions in a space-time diagram.
//
// A linear axis doesn't work: an election waits a second for a timer, and then exchanges all its messages in a
// millisecond. So we keep events in order, but distort the scale in two ways:
//
//     - A long gap between events becomes an axis break, whose width doesn't depend on how long it lasted. Short gaps
//       share the remaining space in proportion to their duration.
//     - Some pairs of events get a minimum distance, so that arrows have a visible slope and dots don't collide.
//
// A moment is a timestamp in nanoseconds. An `Instant` adds a tiebreaker, so events with the same timestamp still have
// an order and can get separate positions. Positions are in points.
//
// READ NEXT  LabelPlacer.swift

import History
import Identifiers
import Trace

struct SpaceTimeAxis {
    /// Asks for two instants to be at least `distance` points apart.
    private struct Constraint {
        let from: Instant
        let to: Instant
        let distance: Double
    }

    /// Gaps of at least this many nanoseconds (50 ms) become axis breaks.
    static let shortestBreak: Int64 = 50_000_000
    /// A break's share of the axis, relative to all the short gaps together.
    private static let breakWeight = 4.0
    /// Minimum distances may use this fraction of the axis, so that some is left to show the passage of time.
    private static let maxConstrainedFraction = 0.8
    /// Enough to narrow the scale down to about a hundredth of a point.
    private static let searchIterations = 16

    /// The instants that have a position, in order.
    private let instants: [Instant]
    private let constraintsByEnd: [Instant: [Constraint]]
    private var positions: [Instant: Double] = [:]

    /// Spreads events across `extent`. After `lastMoment`, only the constraints keep them apart.
    private init(
        _ events: [Instant], _ constraints: [Constraint], lastMoment: Int64, across extent: ClosedRange<Double>
    ) {
        instants = Set(events + constraints.flatMap { [$0.from, $0.to] }).sorted()
        constraintsByEnd = Dictionary(grouping: constraints) { $0.to }
        let weights = gapWeights(upTo: lastMoment)
        let width = extent.upperBound - extent.lowerBound

        // See how much space the constraints need by themselves. If it's too much, shrink them all by the same factor.
        let constrainedWidth = layout(weights, scale: 0, shrinkFactor: 1).values.max() ?? 0
        let shrinkFactor = min(1, Self.maxConstrainedFraction * width / max(1, constrainedWidth))

        // The layout gets wider as the scale grows, so a binary search finds the largest scale that fits.
        var lowScale = 0.0
        var highScale = width
        for _ in 0..<Self.searchIterations {
            let scale = (lowScale + highScale) / 2
            let usedWidth = layout(weights, scale: scale, shrinkFactor: shrinkFactor).values.max() ?? 0
            if usedWidth > width {
                highScale = scale
            } else {
                lowScale = scale
            }
        }
        positions = layout(weights, scale: lowScale, shrinkFactor: shrinkFactor).mapValues { $0 + extent.lowerBound }
    }

    /// Returns the relative width of the gap before each instant.
    private func gapWeights(upTo lastMoment: Int64) -> [Double] {
        let moments = instants.map { min($0.moment, lastMoment) }
        let gaps = moments.indices.map { index -> Int64 in index == 0 ? 0 : moments[index] - moments[index - 1] }
        let shortGapTotal = Double(max(1, gaps.filter { $0 < Self.shortestBreak }.reduce(0, +)))
        return gaps.map { $0 < Self.shortestBreak ? Double($0) / shortGapTotal : Self.breakWeight }
    }

    /// Puts each instant as far left as its gap and its constraints allow. `scale` is in points per unit of weight.
    private func layout(_ weights: [Double], scale: Double, shrinkFactor: Double) -> [Instant: Double] {
        var positions: [Instant: Double] = [:]
        var x = 0.0
        for (instant, weight) in zip(instants, weights) {
            x += weight * scale
            for constraint in constraintsByEnd[instant] ?? [] {
                guard let start = positions[constraint.from] else { continue }
                x = max(x, start + constraint.distance * shrinkFactor)
            }
            positions[instant] = x
        }
        return positions
    }

    /// The last moment on the axis.
    var end: Int64 { instants.last?.moment ?? 0 }

    /// The position of each axis break's center.
    var breaks: [Double] {
        zip(instants, instants.dropFirst()).compactMap { earlier, later in
            guard later.moment - earlier.moment >= Self.shortestBreak else { return nil }
            return (x(earlier) + x(later)) / 2
        }
    }

    func x(_ instant: Instant) -> Double { positions[instant] ?? x(at: instant.moment) }

    /// Returns a moment's position by interpolating between the instants around it. Clamps to the axis's ends.
    func x(at moment: Int64) -> Double {
        guard let first = instants.first, let last = instants.last else { return 0 }
        guard let previous = instants.last(where: { $0.moment < moment }) else { return x(first) }
        guard let next = instants.first(where: { $0.moment >= moment }) else { return x(last) }

        let fraction = Double(moment - previous.moment) / Double(next.moment - previous.moment)
        return x(previous) + fraction * (x(next) - x(previous))
    }
}

// MARK: - Choosing the constraints

extension SpaceTimeAxis {
    /// How many points each kind of shape needs, including its label.
    private enum MinWidth {
        static let dot = 20.0
        static let stateChange = 44.0
        static let minorMessage = 24.0
        static let message = 36.0
        static let messageWithFields = 62.0
        static let unlabeledFsync = 16.0
        static let labeledFsync = 72.0
        static let longestWait = 100.0
    }

    /// How far the lanes extend past the first and last events. An election needs more, to label the old and new roles.
    private static let electionMargins = (left: 40.0, right: 54.0)
    private static let requestMargins = (left: 16.0, right: 36.0)

    /// Creates the axis for an election or a request, given the x coordinates that its lanes cover.
    init(_ figure: EpisodeFigure, across lanes: ClosedRange<Double>) {
        let list = figure.stepList
        let isElection = figure.client == nil

        // If a request had a long wait, its messages and fsyncs should look short by comparison.
        let isCompact = !isElection && list.longestWait != nil
        let messages = list.steps.flatMap { $0.incoming + $0.outgoing }
        var constraints = messages.flatMap { Self.constraints(for: $0, in: list, isCompact: isCompact) }
        constraints += Self.constraints(for: list.steps, isElection: isElection, isCompact: isCompact)
        if let constraint = Self.longestWaitConstraint(in: list) { constraints.append(constraint) }

        let margins = isElection ? Self.electionMargins : Self.requestMargins
        let extent = (lanes.lowerBound + margins.left)...(lanes.upperBound - margins.right)
        let events = list.steps.map(\.instant) + messages.map(\.sent)
        self.init(events, constraints, lastMoment: list.steps.last?.moment ?? 0, across: extent)
    }

    /// Makes a delivered message's arrow wide enough for its label.
    private static func constraints(for message: StepMessage, in list: StepList, isCompact: Bool) -> [Constraint] {
        guard let received = message.received, let lastStep = list.steps.last?.instant else { return [] }
        let type = message.content.type
        let isMinor = message.isLate || type == .preVoteResp || message.sent.moment < list.origin
        let showsFields = !isCompact && (type == .app || type == .vote)
        let fullWidth = showsFields ? MinWidth.messageWithFields : MinWidth.message
        let width = isMinor ? MinWidth.minorMessage : fullWidth
        var constraints = [Constraint(from: message.sent, to: received, distance: width)]

        // A message that arrives after the last step has to stay clear of it, or it would look like that step's cause.
        if received > lastStep { constraints.append(Constraint(from: lastStep, to: received, distance: MinWidth.dot)) }
        return constraints
    }

    /// Makes fsync bars visible, and keeps each member's consecutive steps apart.
    private static func constraints(for steps: [EpisodeStep], isElection: Bool, isCompact: Bool) -> [Constraint] {
        let fsyncWidth = isElection || isCompact ? MinWidth.unlabeledFsync : MinWidth.labeledFsync
        var constraints: [Constraint] = []
        var latestSteps: [MemberID: EpisodeStep] = [:]
        for step in steps {
            if let fsync = step.fsync, let end = fsync.end, !step.isUnfinishedFsync {
                constraints.append(Constraint(from: fsync.start, to: end, distance: fsyncWidth))
            }
            if let previous = latestSteps[step.member] {
                let hasLongLabel = previous.change != nil || (isElection && previous.textColor != .plain)
                let distance = hasLongLabel ? MinWidth.stateChange : MinWidth.dot
                constraints.append(Constraint(from: previous.instant, to: step.instant, distance: distance))
            }
            latestSteps[step.member] = step
        }
        return constraints
    }

    /// Makes the longest wait look long, however crowded the rest is. Nil unless it's one interval between two steps.
    private static func longestWaitConstraint(in list: StepList) -> Constraint? {
        guard let legs = list.longestWait?.legs, legs.count == 1 else { return nil }
        guard let before = list.steps.last(where: { $0.moment == legs[0].start }),
            let after = list.steps.first(where: { $0.moment == legs[0].end })
        else { return nil }
        return Constraint(from: before.instant, to: after.instant, distance: MinWidth.longestWait)
    }
}
