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
    /// The first event whose time cannot be true. The array has the times of the events of these lanes.
    func firstImplausible(in lanes: [Lane]) -> Int? {
        // A moment is the wall time of a first event, plus some of these steps (DisplayOrder.swift).
        let (year1933, year2116, years73): (Int64, Int64, UInt64) = (-(1 << 60), 1 << 62, 1 << 61)
        var steps: UInt64 = 0
        for (number, lane) in lanes.enumerated() {
            for event in lane.events {
                guard let time = self[event] else { continue }
                guard year1933..<year2116 ~= time.wall else { return event }
                guard event > 0, let before = self[event - 1] else { continue }
                if event > lane.events.lowerBound {
                    steps += Int64(bitPattern: time.monotonic &- before.monotonic).magnitude
                } else if lanes[number - 1].member == lane.member {
                    steps += (time.wall - before.wall).magnitude
                }
                if steps > years73 { return event }
            }
        }
        return nil
    }
}
