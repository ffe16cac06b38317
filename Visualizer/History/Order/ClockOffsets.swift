// ClockOffsets.swift: estimates how far apart the members' clocks are.
//
// To draw events from several machines on one time axis, we need to know the offsets between their clocks. A message
// can't arrive before it was sent, so each one bounds the offset in one direction, and a round trip bounds it in both:
//
//     n1   sends at 10.000          receives at 10.004
//                    \               /
//     n2      receives at 90.001, replies at 90.003          n2's clock is between 79.999 and 80.001 s ahead
//
// If the bounds allow for the clocks being in sync, we assume they are. Otherwise we take the midpoint, as NTP does.
// Each boot gets its own offset. We pick one boot as the reference and estimate the others one by one, each against
// those that already have an estimate. A timestamp on the common axis is called a moment.
//
// Clocks also drift, so no single offset fits a long trace. We use only the first messages here, and leave the drift to
// DisplayOrder.swift.
//
// READ NEXT  ConsistentCuts.swift

package import Identifiers
import Trace

/// How one process's clock relates to the history's moments. All values are in nanoseconds.
struct BootClock: Sendable {
    /// What to add to its wall-clock times.
    var offset: Int64 = 0
    /// The offset's maximum error, or nil if no round trips link this process to the reference boot.
    var error: Int64?
}

/// Estimates a `BootClock` for every boot in a history.
struct ClockOffsets {
    /// One direction between two boots, given by their indexes.
    private struct Link: Hashable {
        let sender: Int
        let receiver: Int
    }

    /// The range of offsets that a boot's messages allow.
    private struct OffsetBounds {
        /// Nil if the boot received nothing from a boot with an estimate.
        var lowest: Int64?
        /// Nil if the boot sent nothing to a boot with an estimate.
        var highest: Int64?
        /// The largest error among those other boots, or nil if any of them is unknown.
        var inheritedError: Int64? = 0

        /// How many of the two bounds are unknown.
        var missingCount: Int { [lowest, highest].count { $0 == nil } }
    }

    /// How many messages to measure on each link. More could tighten the bounds, but would also let in more drift.
    private static let messagesPerLink = 1000
    /// The slack we allow, in nanoseconds. Wall-clock times are derived from the monotonic clock, so they're slightly
    /// off even on one machine.
    private static let tolerance: Int64 = 1_000_000

    private let boots: [Boot]
    /// The shortest time that a message seemed to take on each link. If the clocks differ, it can be negative.
    private var latencies: [Link: Int64] = [:]
    /// Each boot's clock, or nil if it hasn't been estimated.
    private var estimates: [BootClock?]

    /// The result for each boot. A boot that couldn't be estimated gets a zero offset and an unknown error.
    var clocks: [BootClock] { estimates.map { $0 ?? BootClock() } }

    /// `times` has each event's time by its own process's clock.
    init(_ history: CausalHistory, times: [Int64]) {
        boots = history.boots
        estimates = boots.map { _ in nil }
        measureLatencies(in: history, times: times)

        // Any boot that received a message can be the reference. Inferred boots need no offset, since we generated
        // their events ourselves and dated them with moments (InferredMembers.swift).
        var remaining = boots.indices.filter { !boots[$0].isInferred }
        let reference = remaining.first { boot in latencies.keys.contains { $0.receiver == boot } }
        guard let reference else { return }
        estimates[reference] = BootClock(error: 0)
        remaining.removeAll { $0 == reference }

        // Take the boots with both bounds first. Each new estimate may supply a bound that another boot was missing.
        while let next = remaining.min(by: { bounds(of: $0).missingCount < bounds(of: $1).missingCount }) {
            estimates[next] = estimateClock(of: next)
            remaining.removeAll { $0 == next }
        }
    }

    /// Finds the fastest of the first messages on each link, since that one gives the tightest bound.
    private mutating func measureLatencies(in history: CausalHistory, times: [Int64]) {
        var counts: [Link: Int] = [:]
        for (receiver, boot) in boots.enumerated() where !boot.isInferred {
            for event in boot.events where history.kinds[event] == RaftMessageReceived.kind.number {
                guard let send = history.partner(of: event) else { continue }
                let link = Link(sender: history.boot(of: send), receiver: receiver)
                guard !boots[link.sender].isInferred, counts[link, default: 0] < Self.messagesPerLink else { continue }
                counts[link, default: 0] += 1
                latencies[link] = min(latencies[link] ?? .max, times[event] &- times[send])
            }
        }
    }

    /// Bounds a boot's offset, using its messages to and from the boots estimated so far.
    private func bounds(of boot: Int) -> OffsetBounds {
        var bounds = OffsetBounds()
        for (link, latency) in latencies where link.receiver == boot || link.sender == boot {
            let isIncoming = link.receiver == boot
            guard let peer = estimates[isIncoming ? link.sender : link.receiver] else { continue }

            // The true latency is the apparent one plus the receiver's offset minus the sender's, and can't be
            // negative.
            if isIncoming {
                bounds.lowest = max(bounds.lowest ?? .min, peer.offset &- latency)
            } else {
                bounds.highest = min(bounds.highest ?? .max, peer.offset &+ latency)
            }

            if let errorSoFar = bounds.inheritedError, let peerError = peer.error {
                bounds.inheritedError = max(errorSoFar, peerError)
            } else {
                bounds.inheritedError = nil
            }
        }
        return bounds
    }

    /// Chooses an offset within a boot's bounds.
    private func estimateClock(of boot: Int) -> BootClock {
        let expected = expectedOffset(of: boot)
        let bounds = bounds(of: boot)

        // Without a round trip, all we can do is respect whichever bound we have. The error stays unknown.
        guard let lowest = bounds.lowest, let highest = bounds.highest else {
            let raised = max(expected, bounds.lowest ?? .min)
            return BootClock(offset: min(raised, bounds.highest ?? .max))
        }

        // The true offset could be anywhere between the bounds, so their whole width counts toward the error.
        let width = highest &- lowest
        let midpoint = lowest &+ width / 2
        let isPlausible = lowest &- Self.tolerance <= expected && expected <= highest &+ Self.tolerance
        return BootClock(
            offset: isPlausible ? expected : midpoint,
            error: bounds.inheritedError.map { $0 &+ Int64(clamping: width.magnitude) &+ Self.tolerance })
    }

    /// Our guess before looking at any messages. A restarted member most likely has the same clock as before, so this
    /// is the offset of its nearest boot that has an estimate, or else zero.
    private func expectedOffset(of boot: Int) -> Int64 {
        let otherBoots = boots.indices.filter { boots[$0].member == boots[boot].member && estimates[$0] != nil }
        let nearestBoot = otherBoots.min { abs($0 - boot) < abs($1 - boot) }
        guard let nearestBoot, let clock = estimates[nearestBoot] else { return 0 }
        return clock.offset
    }
}

extension CausalHistory {
    /// Two quartz clocks drift apart by less than one part in this many.
    private static let driftRatio: Int64 = 5000
    /// If two processes' machines seem to have booted within this many nanoseconds, we take them for the same machine.
    private static let bootTolerance: Int64 = 1_000_000

    /// A lower bound for the nanoseconds from one event to another, which may be on different machines. Nil if their
    /// clocks can't be compared.
    func minimumElapsed(from start: Int, to end: Int) -> Int64? {
        guard hasTimes, let startTime = time(of: start), let endTime = time(of: end) else { return nil }
        let startClock = clocks[boot(of: start)]
        let endClock = clocks[boot(of: end)]

        // A monotonic clock counts from when its machine booted. If it agrees with the wall clock about the interval,
        // both events happened on one machine and the interval is exact.
        let monotonicElapsed = Int64(bitPattern: endTime.monotonic &- startTime.monotonic)
        let wallElapsed = endTime.wall &- startTime.wall
        let bootTimesMatch = (wallElapsed &- monotonicElapsed).magnitude < Self.bootTolerance
        if startClock.offset == endClock.offset, bootTimesMatch { return monotonicElapsed }

        // Otherwise assume the worst about both offsets, and about the drift since the history began.
        guard let startError = startClock.error, let endError = endClock.error else { return nil }
        let historyStart = boots.map { moments[$0.events.lowerBound] }.min() ?? 0
        let drift = (moments[end] - historyStart) / Self.driftRatio
        return recordedMoment(of: end) &- recordedMoment(of: start) &- startError &- endError &- drift
    }

    /// What to add to a member's wall-clock time to get a moment, or 0 if unknown. The correction changes over a run,
    /// so we use the one that was applied to an event near `moment`.
    package func clockOffset(of member: MemberID, at moment: Int64) -> Int64 {
        let ownBoots = boots.filter { $0.member == member }
        let currentBoot = ownBoots.last { moments[$0.events.lowerBound] <= moment }
        guard let boot = currentBoot ?? ownBoots.first else { return 0 }

        let nextEvent = boot.events.partitioningIndex { moments[$0] >= moment }
        let event = min(nextEvent, boot.events.upperBound - 1)
        guard let time = time(of: event) else { return 0 }
        return recordedMoment(of: event) &- time.wall
    }
}
