// TimeAxis.swift: a time axis that folds the stretches in which nothing changes.
//
// A real run has minutes of typing between events that last milliseconds. Drawn to scale, it would be nearly empty. So we keep a
// second on either side of every event to scale, and squeeze the middle of each long gap into a narrow fold:
//
//     real     |-e-e--------------------------------e--e-------------------e-|
//     drawn    |--e--e--/ 30 s /--e----e--/ 18 s /--e--|
//
// READ NEXT  TimelineSlide.swift

import TraceModel

struct TimeAxis {
    /// The stretches that are folded.
    private(set) var breaks: [Interval<Void>] = []
    /// Corners of the piecewise linear map from time to position. Positions are in nanoseconds until `x` scales them.
    private var corners: [(time: Int64, position: Double)]
    private let left: Double
    private let width: Double
    private static let second: Int64 = 1_000_000_000

    /// `events` are the moments that must stay outside the folds. `busy` has those of a load, sorted.
    init(_ range: ClosedRange<Int64>, events: [Int64], busy: [Int64], left: Double, width: Double) {
        self.left = left
        self.width = width
        corners = [(range.lowerBound, 0)]
        for time in Set(events.filter(range.contains) + [range.upperBound]).sorted() {
            var last = corners[corners.count - 1]
            // A steady load gets more room than silence, so that its rate can be read.
            let isBusy = busy.partitioningIndex { $0 > last.time } < busy.partitioningIndex { $0 >= time }
            let margin = (isBusy ? 3 : 1) * Self.second
            if time - last.time > 2 * margin + 6 * Self.second {
                breaks.append(Interval(last.time + margin, time - margin, ()))
                corners.append((last.time + margin, last.position + Double(margin)))
                last = (time - margin, last.position + Double(margin) + 0.6e9)
                corners.append(last)
            }
            if time > last.time { corners.append((time, last.position + Double(time - last.time))) }
        }
    }

    private var scale: Double { width / max(1, corners[corners.count - 1].position) }

    func x(_ time: Int64) -> Double {
        let next = corners.partitioningIndex { $0.time > time }
        guard next > 0, next < corners.count else { return next == 0 ? left : left + width }
        let from = corners[next - 1]
        let to = corners[next]
        let part = Double(time - from.time) / Double(to.time - from.time)
        return left + scale * (from.position + part * (to.position - from.position))
    }

    /// The inverse of `x`.
    func time(at x: Double) -> Int64 {
        let position = (x - left) / scale
        let next = corners.partitioningIndex { $0.position > position }
        guard next > 0, next < corners.count else { return corners[max(0, next - 1)].time }
        let from = corners[next - 1]
        let to = corners[next]
        return from.time
            + Int64(Double(to.time - from.time) * (position - from.position) / (to.position - from.position))
    }

    /// Round times that are at least `spacing` points apart. Each stretch between two folds gets one if there's room.
    func ticks(from origin: Int64, spacing: Double, finest: Int64) -> [Int64] {
        var step = finest
        var factors: [Int64] = [4, 5, 4]
        // The steps go 1, 2, 5, 10, 20, 50, and so on.
        while Double(step) * scale < spacing, step < 1 << 58 {
            step = step * factors[0] / 2
            factors.append(factors.removeFirst())
        }
        var ticks: [Int64] = []
        for (start, end) in zip(
            [corners[0].time] + breaks.map(\.end), breaks.map(\.start) + [corners[corners.count - 1].time])
        {
            let roundedUp = { (unit: Int64) in start + (unit - (start - origin) % unit) % unit }
            var time = roundedUp(step) <= end ? roundedUp(step) : roundedUp(Self.second)
            while time <= end {
                if ticks.last.map({ x(time) - x($0) >= spacing * 0.9 }) ?? true { ticks.append(time) }
                time += step
            }
        }
        return ticks
    }
}
