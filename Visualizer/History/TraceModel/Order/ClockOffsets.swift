// ClockOffsets.swift: estimates how far apart the members' clocks are.
//
// A message can't arrive before it was sent, so each one limits the offset between two clocks in one direction:
//
//     n1   sends at 10.000          receives at 10.004
//                    \               /
//     n2      receives at 90.001, replies at 90.003          n2's clock is between 79.999 and 80.001 s ahead
//
// If the clocks fit within those limits, we believe them. Otherwise we take the middle, as NTP does. We start from one
// process and place the others one by one, each against those that are already placed.
//
// Clocks also drift, so no single offset fits a long trace. We use only the first messages here, and leave the drift to
// DisplayOrder.swift.
//
// READ NEXT  Claims.swift

package import Identifiers
import Trace

/// How one process's clock relates to the history's moments. All values are in nanoseconds.
struct LaneClock: Sendable {
    /// What to add to its wall-clock times.
    var offset: Int64 = 0
    /// How wrong that can be, or nil if no round trip links this process to the first one.
    var error: Int64?
}

struct ClockOffsets {
    private struct Link: Hashable {
        let sender: Int
        let receiver: Int
    }

    private static let messagesPerLink = 1000
    /// Wall-clock times are derived from the monotonic clock, so they're slightly off even on one machine.
    private static let tolerance: Int64 = 1_000_000

    private let lanes: [Lane]
    /// The shortest time that a message seemed to take. With offset clocks, it can be negative.
    private var latencies: [Link: Int64] = [:]
    private var placed: [LaneClock?]

    /// One for each lane.
    var clocks: [LaneClock] { placed.map { $0 ?? LaneClock() } }

    /// `times` has each event's time by its own process's clock.
    init(_ history: CausalHistory, times: [Int64]) {
        lanes = history.lanes
        placed = lanes.map { _ in nil }
        measureLatencies(history, times)

        // Any process that heard from another can be the reference. Inferred lanes already have moments as times.
        var remaining = lanes.indices.filter { !lanes[$0].isInferred }
        guard let first = remaining.first(where: { lane in latencies.keys.contains { $0.receiver == lane } }) else {
            return
        }
        placed[first] = LaneClock(error: 0)
        remaining.removeAll { $0 == first }
        while let next = remaining.min(by: { uncertainty(of: $0) < uncertainty(of: $1) }) {
            placed[next] = estimate(next)
            remaining.removeAll { $0 == next }
        }
    }

    private mutating func measureLatencies(_ history: CausalHistory, _ times: [Int64]) {
        var counts: [Link: Int] = [:]
        for (receiver, lane) in lanes.enumerated() where !lane.isInferred {
            for event in lane.events where history.kinds[event] == RaftMessageReceived.kind.number {
                guard let sending = history.partner(of: event) else { continue }
                let link = Link(sender: history.lane(of: sending), receiver: receiver)
                guard !lanes[link.sender].isInferred, counts[link, default: 0] < Self.messagesPerLink else { continue }
                counts[link, default: 0] += 1
                latencies[link] = min(latencies[link] ?? .max, times[event] &- times[sending])
            }
        }
    }

    /// The offsets that a lane's messages allow, given the lanes placed so far, and the largest error among those.
    private func limits(of lane: Int) -> (lowest: Int64?, highest: Int64?, error: Int64?) {
        var lowest: Int64?
        var highest: Int64?
        var error: Int64? = 0
        for (link, latency) in latencies where link.receiver == lane || link.sender == lane {
            guard let other = placed[link.receiver == lane ? link.sender : link.receiver] else { continue }
            if link.receiver == lane {
                lowest = max(lowest ?? .min, other.offset &- latency)
            } else {
                highest = min(highest ?? .max, other.offset &+ latency)
            }
            error = error.flatMap { known in other.error.map { max(known, $0) } }
        }
        return (lowest, highest, error)
    }

    /// How many of its two limits a lane still lacks.
    private func uncertainty(of lane: Int) -> Int {
        let limits = limits(of: lane)
        return [limits.lowest, limits.highest].count { $0 == nil }
    }

    private func estimate(_ lane: Int) -> LaneClock {
        // A restarted member most likely has the same clock as before.
        let relatives = lanes.indices.filter { lanes[$0].member == lanes[lane].member && placed[$0] != nil }
        let nearest = relatives.min { abs($0 - lane) < abs($1 - lane) }
        let expected = nearest.flatMap { placed[$0]?.offset } ?? 0

        let limits = limits(of: lane)
        guard let lowest = limits.lowest, let highest = limits.highest else {
            return LaneClock(offset: min(max(expected, limits.lowest ?? .min), limits.highest ?? .max))
        }
        let width = highest &- lowest
        let isPlausible = lowest &- Self.tolerance <= expected && expected <= highest &+ Self.tolerance
        return LaneClock(
            offset: isPlausible ? expected : lowest &+ width / 2,
            error: limits.error.map { $0 &+ Int64(clamping: width.magnitude) &+ Self.tolerance })
    }
}

extension CausalHistory {
    /// Two quartz clocks drift apart by less than one part in this many.
    private static let driftRatio: Int64 = 5000
    /// Processes whose machines seem to have booted within this many nanoseconds are on the same machine.
    private static let bootTolerance: Int64 = 1_000_000

    /// A lower bound for the nanoseconds from one event to another, which may be on different machines. Nil if their
    /// clocks can't be compared.
    func minimumElapsed(from start: Int, to end: Int) -> Int64? {
        guard hasTimes, let first = time(of: start), let last = time(of: end) else { return nil }
        let one = clocks[lane(of: start)]
        let other = clocks[lane(of: end)]
        let monotonic = Int64(bitPattern: last.monotonic &- first.monotonic)
        let wall = last.wall &- first.wall
        if one.offset == other.offset, (wall &- monotonic).magnitude < Self.bootTolerance { return monotonic }

        guard let startError = one.error, let endError = other.error else { return nil }
        let origin = lanes.map { moments[$0.events.lowerBound] }.min() ?? 0
        let drift = (moments[end] - origin) / Self.driftRatio
        return recordedMoment(of: end) &- recordedMoment(of: start) &- startError &- endError &- drift
    }

    /// What to add to a member's wall-clock time to get a moment, around this moment.
    package func clockOffset(of member: MemberID, at moment: Int64) -> Int64 {
        let own = lanes.filter { $0.member == member }
        guard let lane = own.last(where: { moments[$0.events.lowerBound] <= moment }) ?? own.first else { return 0 }
        let event = min(lane.events.partitioningIndex { moments[$0] >= moment }, lane.events.upperBound - 1)
        return time(of: event).map { recordedMoment(of: event) &- $0.wall } ?? 0
    }
}
