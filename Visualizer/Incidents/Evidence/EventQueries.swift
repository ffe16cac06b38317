// EventQueries.swift: filtering, searching and grouping lists of events.
//
// The diagnostic checks chain these operations to ask questions about the logs. For example, "which of n1's fsyncs
// took at least a second during the outage?" becomes:
//
//     evidence[.slowFsync].between(start, end).of("n1").lasting(1)
//
// Queries that involve time expect the list to be sorted by time, as `Evidence` returns it. All times are in seconds.
//
// READ NEXT  LoggedProcess.swift

import Bytes

extension [LoggedEvent] {
    package var sortedByTime: [LoggedEvent] { sorted { $0.time < $1.time } }
    /// The event that reports the longest duration.
    package var longest: LoggedEvent? { self.max { $0.seconds < $1.seconds } }
    /// The sum of the reported durations.
    package var totalSeconds: Double { reduce(0) { $0 + $1.seconds } }
    /// The sorted names of the members that reported these events, without duplicates.
    package var members: [String] { Set(lazy.map(\.member)).sorted() }

    /// The seconds from the first event to the last.
    package var timeSpan: Double {
        guard let first, let last else { return 0 }
        return last.time - first.time
    }

    // MARK: - Filtering

    /// Returns the events that `member` reported.
    package func of(_ member: String) -> [LoggedEvent] { filter { $0.member == member } }

    /// Returns the events that report a duration of at least `seconds`.
    package func lasting(_ seconds: Double) -> [LoggedEvent] { filter { $0.seconds >= seconds } }

    /// Returns the events whose message or JSON fields contain any of the phrases.
    package func mentioning(_ phrases: String...) -> [LoggedEvent] {
        let phrases = phrases.map { ByteSlice(utf8: $0) }
        return filter { $0.mentions(phrases) }
    }

    // MARK: - Searching by time

    /// Returns the events from `start` to `end`, both inclusive.
    package func between(_ start: Double, _ end: Double) -> [LoggedEvent] {
        if start > end { return [] }
        return Array(self[count(before: start)..<count(through: end)])
    }

    package func last(before time: Double) -> LoggedEvent? { self[..<count(before: time)].last }

    package func first(after time: Double) -> LoggedEvent? { self[count(through: time)...].first }

    /// Counts the events at or before `time`.
    private func count(through time: Double) -> Int { count(before: time.nextUp) }

    /// Counts the events strictly before `time`, using binary search.
    private func count(before time: Double) -> Int {
        var low = 0
        var high = count
        while low < high {
            let middle = (low + high) / 2
            if self[middle].time < time {
                low = middle + 1
            } else {
                high = middle
            }
        }
        return low
    }

    // MARK: - Grouping

    /// Splits the events wherever more than `gap` seconds pass between two of them.
    package func bursts(gap: Double) -> [[LoggedEvent]] {
        var bursts: [[LoggedEvent]] = []
        for (index, event) in enumerated() {
            let startsBurst = index == 0 || event.time - self[index - 1].time > gap
            if startsBurst { bursts.append([]) }
            bursts[bursts.count - 1].append(event)
        }
        return bursts
    }

    /// Reports this close together count as one stall. A larger gap would risk merging separate stalls.
    private static let sameStallGapSeconds = 0.05

    /// One event per stall. When a stall ends, every request that it held up is logged at once, so we keep only the
    /// longest from each burst to avoid counting the same delay many times.
    package var distinctDelays: [LoggedEvent] { bursts(gap: Self.sameStallGapSeconds).compactMap(\.longest) }

    /// Groups the events by key, omitting those whose key is nil. The largest group comes first, and keys break ties.
    package func grouped<Key: Hashable & Comparable>(by key: (LoggedEvent) -> Key?) -> [(
        key: Key, events: [LoggedEvent]
    )] {
        var eventsByKey: [Key: [LoggedEvent]] = [:]
        for event in self {
            guard let groupKey = key(event) else { continue }
            eventsByKey[groupKey, default: []].append(event)
        }

        let groups = eventsByKey.map { (key: $0.key, events: $0.value) }
        return groups.sorted { left, right in
            if left.events.count != right.events.count { return left.events.count > right.events.count }
            return left.key < right.key
        }
    }
}
