// FactQueries.swift: filtering, searching and grouping lists of facts.
//
// The diagnostic checks chain these operations to ask questions about the logs. For example, "which of n1's fsyncs
// took at least a second during the outage?" becomes:
//
//     evidence[.slowFsync].between(start, end).of("n1").lasting(1)
//
// Queries that involve time expect the list to be sorted by time, as `Evidence` returns it. All times are in seconds.
//
// READ NEXT  ProcessRun.swift

import Bytes

extension [Fact] {
    package var sortedByTime: [Fact] { sorted { $0.time < $1.time } }
    /// The fact that reports the longest duration.
    package var longest: Fact? { self.max { $0.seconds < $1.seconds } }
    /// The sum of the reported durations.
    package var totalSeconds: Double { reduce(0) { $0 + $1.seconds } }
    /// The sorted names of the members that reported these facts, without duplicates.
    package var members: [String] { Set(lazy.map(\.member)).sorted() }

    /// The seconds from the first fact to the last.
    package var timeSpan: Double {
        guard let first, let last else { return 0 }
        return last.time - first.time
    }

    // MARK: - Filtering

    /// Returns the facts that `member` reported.
    package func of(_ member: String) -> [Fact] { filter { $0.member == member } }

    /// Returns the facts that report a duration of at least `seconds`.
    package func lasting(_ seconds: Double) -> [Fact] { filter { $0.seconds >= seconds } }

    /// Returns the facts whose message or JSON fields contain any of the phrases.
    package func mentioning(_ phrases: String...) -> [Fact] {
        let phrases = phrases.map { ByteSlice(utf8: $0) }
        return filter { $0.mentions(phrases) }
    }

    // MARK: - Searching by time

    /// Returns the facts from `start` to `end`, both inclusive.
    package func between(_ start: Double, _ end: Double) -> [Fact] {
        if start > end { return [] }
        return Array(self[count(before: start)..<count(through: end)])
    }

    package func last(before time: Double) -> Fact? { self[..<count(before: time)].last }

    package func first(after time: Double) -> Fact? { self[count(through: time)...].first }

    /// Counts the facts at or before `time`.
    private func count(through time: Double) -> Int { count(before: time.nextUp) }

    /// Counts the facts strictly before `time`, using binary search.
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

    /// Splits the facts wherever more than `gap` seconds pass between two of them.
    package func bursts(gap: Double) -> [[Fact]] {
        var bursts: [[Fact]] = []
        for (index, fact) in enumerated() {
            let startsBurst = index == 0 || fact.time - self[index - 1].time > gap
            if startsBurst { bursts.append([]) }
            bursts[bursts.count - 1].append(fact)
        }
        return bursts
    }

    /// Reports this close together count as one stall. A larger gap would risk merging separate stalls.
    private static let sameStallGapSeconds = 0.05

    /// One fact per stall. When a stall ends, every request that it held up is logged at once, so we keep only the
    /// longest from each burst to avoid counting the same delay many times.
    package var distinctDelays: [Fact] { bursts(gap: Self.sameStallGapSeconds).compactMap(\.longest) }

    /// Groups the facts by key, omitting those whose key is nil. The largest group comes first, and keys break ties.
    package func grouped<Key: Hashable & Comparable>(by key: (Fact) -> Key?) -> [(key: Key, facts: [Fact])] {
        var factsByKey: [Key: [Fact]] = [:]
        for fact in self {
            guard let groupKey = key(fact) else { continue }
            factsByKey[groupKey, default: []].append(fact)
        }

        let groups = factsByKey.map { (key: $0.key, facts: $0.value) }
        return groups.sorted { left, right in
            if left.facts.count != right.facts.count { return left.facts.count > right.facts.count }
            return left.key < right.key
        }
    }
}
