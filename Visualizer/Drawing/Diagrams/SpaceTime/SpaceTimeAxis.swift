// SpaceTimeAxis.swift: the horizontal position of each instant in a space-time diagram.
//
// A linear axis doesn't work: an election waits a second for a timer, and then exchanges all its messages in a
// millisecond. So we keep the order of the instants and bend the scale in two ways:
//
//     - Some pairs of instants get a minimum distance, so that a message has a slope and two marks don't collide.
//     - A long wait is folded. It gets several times the room of all the short gaps together, however long it was.
//
// The short gaps share their room in proportion to their length.
//
// READ NEXT  LabelPlacer.swift

import Identifiers
import Trace
import TraceModel

struct SpaceTimeAxis {
    /// Two instants that should be at least this many points apart.
    struct Distance {
        let from: Instant
        let to: Instant
        let points: Double
    }

    static let shortestBreak: Int64 = 50_000_000
    private static let foldFactor = 4.0
    /// The minimum distances may take up this much of the axis. Beyond that, they all shrink.
    private static let shareOfDistances = 0.8

    private let instants: [Instant]
    private let distances: [Instant: [Distance]]
    private var positions: [Instant: Double] = [:]

    /// Time after `end` gets no room of its own.
    init(_ all: [Instant], _ wanted: [Distance], end: Int64, across extent: ClosedRange<Double>) {
        instants = Set(all + wanted.flatMap { [$0.from, $0.to] }).sorted()
        distances = Dictionary(grouping: wanted) { $0.to }

        let gaps = zip(instants.prefix(1) + instants, instants).map { min($1.moment, end) - min($0.moment, end) }
        let shortTime = Double(max(1, gaps.filter { $0 < Self.shortestBreak }.reduce(0, +)))
        let weights = gaps.map { $0 < Self.shortestBreak ? Double($0) / shortTime : Self.foldFactor }

        let width = extent.upperBound - extent.lowerBound
        let needed = layout(weights, scale: 0, squeeze: 1).values.max() ?? 0
        let squeeze = min(1, Self.shareOfDistances * width / max(1, needed))

        // The width grows with the scale, so a binary search finds the scale that fills the axis.
        var scales = 0...width
        for _ in 0..<16 {
            let middle = (scales.lowerBound + scales.upperBound) / 2
            let isTooWide = layout(weights, scale: middle, squeeze: squeeze).values.max() ?? 0 > width
            scales = isTooWide ? scales.lowerBound...middle : middle...scales.upperBound
        }
        positions = layout(weights, scale: scales.lowerBound, squeeze: squeeze).mapValues { $0 + extent.lowerBound }
    }

    /// Puts each instant as far left as its gap and its minimum distances allow.
    private func layout(_ weights: [Double], scale: Double, squeeze: Double) -> [Instant: Double] {
        var positions: [Instant: Double] = [:]
        var x = 0.0
        for (instant, weight) in zip(instants, weights) {
            x += weight * scale
            for distance in distances[instant] ?? [] {
                if let start = positions[distance.from] { x = max(x, start + distance.points * squeeze) }
            }
            positions[instant] = x
        }
        return positions
    }

    var end: Int64 { instants.last?.moment ?? 0 }

    /// The positions of the folded waits.
    var breaks: [Double] {
        zip(instants, instants.dropFirst()).filter { $1.moment - $0.moment >= Self.shortestBreak }.map {
            (x($0) + x($1)) / 2
        }
    }

    func x(_ instant: Instant) -> Double { positions[instant] ?? x(at: instant.moment) }

    /// Interpolates between the instants around a moment.
    func x(at moment: Int64) -> Double {
        let next = instants.first { $0.moment >= moment }
        let previous = instants.last { $0.moment < moment }
        guard let next, let previous else { return (next ?? previous).map(x) ?? 0 }
        let fraction = Double(moment - previous.moment) / Double(next.moment - previous.moment)
        return x(previous) + fraction * (x(next) - x(previous))
    }
}

// MARK: The minimum distances

extension SpaceTimeAxis {
    /// How many points each thing needs, including its label.
    private enum Room {
        static let dot = 20.0
        static let state = 44.0
        static let minorMessage = 24.0
        static let message = 36.0
        static let messageWithFields = 62.0
        static let unlabeledFsync = 16.0
        static let labeledFsync = 72.0
        static let longestWait = 100.0
    }

    /// `lanes` is the extent of the lanes, which begin before the first step and end after the last.
    init(_ figure: EpisodeFigure, across lanes: ClosedRange<Double>) {
        let list = figure.stepList
        let isElection = figure.client == nil

        // Next to a request's long wait, quick things have to look short.
        let isCompact = !isElection && list.longestWait != nil
        let messages = list.steps.flatMap { $0.incoming + $0.outgoing }
        var distances = messages.flatMap { Self.distances(for: $0, in: list, isCompact: isCompact) }

        var previous: [MemberID: EpisodeStep] = [:]
        for step in list.steps {
            if let fsync = step.fsync, let end = fsync.end, !step.isOpenFsync {
                distances.append(
                    Distance(
                        from: fsync.start, to: end,
                        points: isElection || isCompact ? Room.unlabeledFsync : Room.labeledFsync))
            }
            guard let before = previous.updateValue(step, forKey: step.member) else { continue }
            let hasLongLabel = before.change != nil || isElection && before.textColor != .plain
            distances.append(
                Distance(from: before.instant, to: step.instant, points: hasLongLabel ? Room.state : Room.dot))
        }

        // The longest wait should look long, however crowded the rest is.
        if let legs = list.longestWait?.legs, legs.count == 1,
            let from = list.steps.last(where: { $0.moment == legs[0].start }),
            let to = list.steps.first(where: { $0.moment == legs[0].end })
        {
            distances.append(Distance(from: from.instant, to: to.instant, points: Room.longestWait))
        }

        // An election's lanes need room at both ends for the roles before and after it.
        let extent = (lanes.lowerBound + (isElection ? 40 : 16))...(lanes.upperBound - (isElection ? 54 : 36))
        self.init(
            list.steps.map(\.instant) + messages.map(\.sent), distances, end: list.steps.last?.moment ?? 0,
            across: extent)
    }

    private static func distances(for message: StepMessage, in list: StepList, isCompact: Bool) -> [Distance] {
        guard let received = message.received, let last = list.steps.last?.instant else { return [] }
        let isMinor = message.isLate || message.content.type == .preVoteResp || message.sent.moment < list.origin
        let hasFields = !isCompact && [.app, .vote].contains(message.content.type)
        let slope = Distance(
            from: message.sent, to: received,
            points: isMinor ? Room.minorMessage : hasFields ? Room.messageWithFields : Room.message)

        // A message that arrives after the last step mustn't look like its cause.
        return [slope] + (received > last ? [Distance(from: last, to: received, points: Room.dot)] : [])
    }
}
