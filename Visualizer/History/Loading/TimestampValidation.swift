// TimestampValidation.swift: rejecting timestamps that could make time arithmetic overflow.
//
// Diagrams add and subtract nanoseconds in many places, and an Int64 holds only 292 years' worth. An edited or corrupt
// trace can exceed that, and Swift traps on overflow. Rather than guard every calculation, the loader checks the
// timestamps once. If any is implausible it discards them all, as if the members had no clocks.
//
// An event is displayed at its moment, which is a starting wall-clock time plus a sum of intervals between consecutive
// events (DisplayOrder.swift). So we limit both parts: each wall-clock time, and the total of all the intervals.
//
// RULES    History-T1  If a history has times, each of its moments is between the years 1933 and 2190.
// READ NEXT  TraceProblems.swift

import Trace

extension [TraceTime?] {
    /// The years 1933 to 2116, in nanoseconds since 1970.
    private static var plausibleWallTimes: Range<Int64> { -(1 << 60)..<(1 << 62) }
    /// 73 years, in nanoseconds. Together with the range above, that stays below 292 years.
    private static var maxTotalElapsed: UInt64 { 1 << 61 }

    /// Returns the index of the first implausible timestamp, or nil if they're all fine. The array must have one
    /// element for each event in `boots`.
    func firstImplausible(in boots: [Boot]) -> Int? {
        var totalElapsed: UInt64 = 0
        for (bootIndex, boot) in boots.enumerated() {
            for event in boot.events {
                guard let time = self[event] else { continue }
                guard Self.plausibleWallTimes.contains(time.wall) else { return event }

                // Within a boot, the monotonic clock measures the interval. Across a restart, only the wall clock can.
                guard event > 0, let previous = self[event - 1] else { continue }
                if event > boot.events.lowerBound {
                    totalElapsed += Int64(bitPattern: time.monotonic &- previous.monotonic).magnitude
                } else if boots[bootIndex - 1].member == boot.member {
                    totalElapsed += (time.wall - previous.wall).magnitude
                }
                if totalElapsed > Self.maxTotalElapsed { return event }
            }
        }
        return nil
    }
}
