// Interval.swift: a value that holds for a period of time.
//
// Nearly everything on the timeline is an interval: a request, a lease, a symptom or the state of the cluster. A
// coarser timeline can be derived from a finer one by picking one property and merging the neighbors that agree on it:
//
//     states             | n1 leads | n1 leads, n3 down | no leader | n2 leads |
//     joined by leader   |------------- n1 -------------|           |--- n2 ---|
//
// READ NEXT  ClusterState.swift

/// A value that holds from `start` up to, but not including, `end`. Both are clock-corrected timestamps in nanoseconds.
package struct Interval<Value> {
    package var start: Int64
    package var end: Int64
    package var value: Value

    /// Creates an interval, which is empty if `end` isn't after `start`.
    package init(_ start: Int64, _ end: Int64, _ value: Value) {
        self.start = start
        self.end = max(start, end)
        self.value = value
    }

    package var length: Int64 { end - start }

    package func contains(_ moment: Int64) -> Bool { start <= moment && moment < end }
}

extension Interval: Sendable where Value: Sendable {}

extension Array {
    /// Maps consecutive intervals to new values, joins equal neighbors and drops those that map to nil.
    package func joined<Old, New: Equatable>(by transform: (Old) -> New?) -> [Interval<New>]
    where Element == Interval<Old> {
        var result: [Interval<New>] = []
        for interval in self {
            guard let value = transform(interval.value) else { continue }
            if let last = result.last, last.end == interval.start, last.value == value {
                result[result.count - 1].end = interval.end
            } else {
                result.append(Interval(interval.start, interval.end, value))
            }
        }
        return result
    }

    /// The uninterrupted periods in which a condition holds. Calls `condition` once per interval, in order.
    func periods<Value>(where condition: (Value) -> Bool) -> [Interval<Bool>] where Element == Interval<Value> {
        joined { condition($0) ? true : nil }
    }
}
