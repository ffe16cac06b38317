// TimestampValidation.swift: recognizes times that no clock has shown.
//
// Pictures add and subtract nanoseconds in many places, and 64 bits hold only 292 years of them. A trace that was edited
// or damaged can exceed that. Its history is then shown without times, like that of members without a clock, so no
// other code has to expect an overflow.
//
// RULES    TraceModel-T1  If a history has times, each of its moments is between the years 1933 and 2190.
// READ NEXT  InferredMembers.swift

import Trace

extension [TraceTime?] {
    /// The years 1933 to 2116, in nanoseconds since 1970.
    private static var plausibleWallTimes: Range<Int64> { -(1 << 60)..<(1 << 62) }
    /// 73 years, in nanoseconds. Together with the range above, that stays below 292 years.
    private static var maxTotalElapsed: UInt64 { 1 << 61 }

    /// The first event whose time cannot be true. The array has the times of the events of these lanes.
    func firstImplausible(in lanes: [Lane]) -> Int? {
        var totalElapsed: UInt64 = 0
        for (laneIndex, lane) in lanes.enumerated() {
            for event in lane.events {
                guard let time = self[event] else { continue }
                guard Self.plausibleWallTimes.contains(time.wall) else { return event }

                // Within a boot, the monotonic clock measures the interval. Across a restart, only the wall clock can.
                guard event > 0, let previous = self[event - 1] else { continue }
                if event > lane.events.lowerBound {
                    totalElapsed += Int64(bitPattern: time.monotonic &- previous.monotonic).magnitude
                } else if lanes[laneIndex - 1].member == lane.member {
                    totalElapsed += (time.wall - previous.wall).magnitude
                }
                if totalElapsed > Self.maxTotalElapsed { return event }
            }
        }
        return nil
    }
}
