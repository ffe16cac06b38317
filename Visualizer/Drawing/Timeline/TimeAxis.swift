// TimeAxis.swift: the timeline slide's time axis, which compresses long idle periods.
//
// A real run has minutes of typing between events that last milliseconds. Drawn to scale, it would be nearly empty. So
// we keep a margin around every event (e) to scale, and squeeze the middle of each long gap into a narrow axis break:
//
//     real     |-e-e--------------------------------e--e-------------------e-|
//     drawn    |--e--e--/ 30 s /--e----e--/ 18 s /--e--|
//
// The more crowded the events are, the less margin they get, which leaves more room for the busy periods. The result is
// a piecewise linear function from time (in nanoseconds) to x coordinates (in points).
//
// READ NEXT  TimelineSlide.swift

import History

struct TimeAxis {
    /// A point that the function passes through. We interpolate between these.
    private struct Anchor {
        let time: Int64
        /// The distance from the axis's start, in nanoseconds after compression.
        let offset: Double

        /// Returns the anchor for a later time, with everything in between drawn to scale.
        func advanced(to later: Int64) -> Anchor { Anchor(time: later, offset: offset + Double(later - time)) }
    }

    /// How much time stays to scale on each side of a break, depending on what's going on.
    private struct Margins {
        let idle: Int64
        let outage: Int64
    }

    /// From the least compression to the most. Even the last keeps an ordinary failover to scale.
    private static let marginChoices = [(400, 1200), (200, 600), (100, 500)].map { idle, outage in
        Margins(idle: idle * Timeline.millisecond, outage: outage * Timeline.millisecond)
    }
    /// Load always keeps enough to read its throughput and latency.
    private static let loadMargin = 4 * Timeline.second
    /// Neighboring events are easy to tell apart if they're this many points apart.
    private static let comfortableSpacing = 20.0
    /// We only compress further if that makes the spacing better by this factor.
    private static let minImprovement = 1.1
    /// A break makes the axis harder to read, so it has to hide more than this many margins to be worthwhile.
    private static let minBreakInMargins: Int64 = 2
    /// Keeps the search for a tick interval from overflowing.
    private static let maxTickInterval: Int64 = 1 << 58
    /// A tick is dropped if it's closer to the previous one than this fraction of the requested spacing.
    private static let minTickSpacingFraction = 0.9

    /// The periods that are compressed, in order.
    private(set) var breaks: [Interval<Void>] = []
    private var anchors: [Anchor]
    private let left: Double
    private let width: Double

    /// Creates an axis on which none of `events` falls inside a break. `loadTimes` are the sorted start times of
    /// background load requests, which may.
    init(
        _ range: ClosedRange<Int64>, events: [Int64], outages: [Interval<Outage>], loadTimes: [Int64], left: Double,
        width: Double
    ) {
        let times = Set(events.filter(range.contains) + [range.lowerBound, range.upperBound]).sorted()
        let choices = Self.marginChoices.map { margins in
            TimeAxis(times, outages: outages, loadTimes: loadTimes, margins: margins, left: left, width: width)
        }
        var best = choices[0]
        for choice in choices.dropFirst() where choice.room(for: times) > Self.minImprovement * best.room(for: times) {
            best = choice
        }
        self = best
    }

    private init(
        _ times: [Int64], outages: [Interval<Outage>], loadTimes: [Int64], margins: Margins, left: Double, width: Double
    ) {
        self.left = left
        self.width = width
        anchors = [Anchor(time: times[0], offset: 0)]

        for (gapStart, gapEnd) in zip(times, times.dropFirst()) {
            let nextRequest = loadTimes.partitioningIndex { $0 > gapStart }
            let hasLoad = nextRequest < loadTimes.partitioningIndex { $0 >= gapEnd }
            var margin = outages.contains { $0.contains(gapStart) } ? margins.outage : margins.idle
            if hasLoad { margin = Self.loadMargin }

            if gapEnd - gapStart > (2 + Self.minBreakInMargins) * margin {
                addBreak(from: gapStart + margin, to: gapEnd - margin, drawnAs: margins.idle / 2)
            }
            anchors.append(lastAnchor.advanced(to: gapEnd))
        }
    }

    /// Adds up the distances between neighboring events, not counting space that's of no further use.
    private func room(for times: [Int64]) -> Double {
        zip(times, times.dropFirst()).reduce(0) { $0 + min(Self.comfortableSpacing, x($1.1) - x($1.0)) }
    }

    private mutating func addBreak(from start: Int64, to end: Int64, drawnAs length: Int64) {
        breaks.append(Interval(start, end, ()))
        anchors.append(lastAnchor.advanced(to: start))
        anchors.append(Anchor(time: end, offset: lastAnchor.offset + Double(length)))
    }

    private var lastAnchor: Anchor { anchors[anchors.count - 1] }
    private var pointsPerNanosecond: Double { width / max(1, lastAnchor.offset) }

    /// Returns a time's x coordinate, clamped to the axis.
    func x(_ time: Int64) -> Double {
        let index = anchors.partitioningIndex { $0.time > time }
        if index == 0 { return left }
        if index == anchors.count { return left + width }

        let before = anchors[index - 1]
        let after = anchors[index]
        let fraction = Double(time - before.time) / Double(after.time - before.time)
        return left + pointsPerNanosecond * (before.offset + fraction * (after.offset - before.offset))
    }

    /// Returns the time at an x coordinate, clamped to the axis.
    func time(at x: Double) -> Int64 {
        let offset = (x - left) / pointsPerNanosecond
        let index = anchors.partitioningIndex { $0.offset > offset }
        if index == 0 { return anchors[0].time }
        if index == anchors.count { return lastAnchor.time }

        let before = anchors[index - 1]
        let after = anchors[index]
        let duration = Double(after.time - before.time)
        return before.time + Int64(duration * (offset - before.offset) / (after.offset - before.offset))
    }

    /// Returns the times to label. They're round numbers counted from `origin`, about `spacing` points apart or more.
    func ticks(from origin: Int64, spacing: Double, minInterval: Int64) -> [Int64] {
        func roundedUp(_ time: Int64, to unit: Int64) -> Int64 { time + (unit - (time - origin) % unit) % unit }

        let interval = tickInterval(spacing: spacing, minInterval: minInterval)
        let sectionStarts = [anchors[0].time] + breaks.map(\.end)
        let sectionEnds = breaks.map(\.start) + [lastAnchor.time]
        var ticks: [Int64] = []
        for (start, end) in zip(sectionStarts, sectionEnds) {
            // A short section between two breaks may contain no multiple of the interval. A less round time will do.
            var time = roundedUp(start, to: interval)
            for unit in [Timeline.second, Timeline.second / 10] where time > end && unit >= minInterval {
                time = roundedUp(start, to: unit)
            }

            while time <= end {
                let distance = ticks.last.map { x(time) - x($0) } ?? .infinity
                if distance >= spacing * Self.minTickSpacingFraction { ticks.append(time) }
                time += interval
            }
        }
        return ticks
    }

    /// Returns the first of 1, 2, 5, 10, 20, 50... times `minInterval` that's at least `spacing` points wide.
    private func tickInterval(spacing: Double, minInterval: Int64) -> Int64 {
        var magnitude = minInterval
        while true {
            for interval in [magnitude, 2 * magnitude, 5 * magnitude] {
                let isWideEnough = Double(interval) * pointsPerNanosecond >= spacing
                if isWideEnough || interval >= Self.maxTickInterval { return interval }
            }
            magnitude *= 10
        }
    }
}
