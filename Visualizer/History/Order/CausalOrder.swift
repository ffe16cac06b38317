// CausalOrder.swift: ordering events by Lamport timestamp, so that causes come before their effects.
//
// Events are grouped by boot, which is one process of one member. An event comes after the previous one in its boot,
// and may also depend on an event in another boot. Receiving a message, for example, depends on sending it. An event's
// Lamport timestamp is one more than the larger of those two predecessors' timestamps:
//
//     n1    1 ---> 2 ---> 3
//                          \
//     n2    1 ---> 2 -----> 4 ---> 5          4 = 1 + the larger of 3 (the send) and 2 (the previous event)
//
// We work along one boot at a time. If we reach an event whose dependency has no timestamp yet, the boot waits until it
// does, and we switch to another. The work is linear in the number of events.
//
// If every unfinished boot is waiting, the dependencies form a cycle. Real machines can't produce one, but files can,
// for example when traces from two runs get mixed up. We then drop one dependency, report it and continue.
//
// READ NEXT  HistoryQueries.swift

import Identifiers
import Trace

/// Assigns a Lamport timestamp to every event. An event is identified by its index in the history.
struct CausalOrder {
    private static let noDependency: Int32 = -1
    private static let noTimestamp: UInt32 = 0

    private let boots: [Boot]
    /// Each event's Lamport timestamp, or `noTimestamp` if it hasn't been computed yet.
    private(set) var timestamps: [UInt32]
    /// The event that each event must follow besides the previous one in its boot, or `noDependency`.
    private(set) var dependencies: [Int32]
    /// For each boot, the first event that has no timestamp yet.
    private var cursors: [Int]
    /// For an event without a timestamp, the boots that can't continue until it gets one.
    private var waitingBoots: [Int: [Int]] = [:]

    /// `boots` must be sorted by member and then by epoch, and hold `count` events in total.
    init(boots: [Boot], count: Int) {
        self.boots = boots
        timestamps = Array(repeating: Self.noTimestamp, count: count)
        dependencies = Array(repeating: Self.noDependency, count: count)
        cursors = boots.map(\.events.lowerBound)

        // A restart comes after everything the member did in its previous boot.
        for (earlier, later) in zip(boots, boots.dropFirst()) where earlier.member == later.member {
            if let last = earlier.events.last, let first = later.events.first { dependencies[first] = Int32(last) }
        }
    }

    /// Orders `effect` after `cause`, unless it already has a dependency. It could only need two if a boot began with a
    /// receive event, and that only happens in a corrupt trace.
    mutating func addDependency(from cause: Int, to effect: Int) {
        if dependencies[effect] == Self.noDependency { dependencies[effect] = Int32(cause) }
    }

    /// Computes all the timestamps. Returns the events whose dependency was dropped to break a cycle.
    mutating func assignTimestamps() -> [Int] {
        var detachedEvents: [Int] = []
        var readyBoots = Array(boots.indices.reversed())
        while true {
            while let boot = readyBoots.popLast() { advance(boot, readyBoots: &readyBoots) }

            // No boot can continue, so either they've all finished or there's a cycle. We always unblock the first
            // stuck boot, so that the same traces give the same result.
            let stuckBoot = boots.indices.first { cursors[$0] < boots[$0].events.upperBound }
            guard let stuckBoot else { return detachedEvents }
            let event = cursors[stuckBoot]
            detachedEvents.append(event)
            waitingBoots[Int(dependencies[event])]?.removeAll { $0 == stuckBoot }
            dependencies[event] = Self.noDependency
            readyBoots.append(stuckBoot)
        }
    }

    /// Assigns timestamps along a boot until it ends or has to wait. Pushes any boots it unblocks onto `readyBoots`.
    private mutating func advance(_ boot: Int, readyBoots: inout [Int]) {
        let events = boots[boot].events
        while cursors[boot] < events.upperBound {
            let event = cursors[boot]
            var latestPredecessor: UInt32 = event > events.lowerBound ? timestamps[event - 1] : 0
            if dependencies[event] != Self.noDependency {
                let dependency = Int(dependencies[event])
                if timestamps[dependency] == Self.noTimestamp {
                    waitingBoots[dependency, default: []].append(boot)
                    return
                }
                latestPredecessor = max(latestPredecessor, timestamps[dependency])
            }

            timestamps[event] = latestPredecessor + 1
            cursors[boot] += 1
            if !waitingBoots.isEmpty, let unblocked = waitingBoots.removeValue(forKey: event) {
                readyBoots += unblocked.reversed()
            }
        }
    }

    /// Returns all the events sorted by timestamp, with ties broken by index.
    func sorted() -> [Int32] {
        // No timestamp exceeds the number of events, so a counting sort takes linear time. First count the events with
        // each timestamp, one element to the right. The running totals then say where each timestamp's events start.
        let maxTimestamp = Int(timestamps.max() ?? 0)
        var nextSlots = [Int](repeating: 0, count: maxTimestamp + 2)
        for timestamp in timestamps { nextSlots[Int(timestamp) + 1] += 1 }
        for timestamp in nextSlots.indices.dropFirst() { nextSlots[timestamp] += nextSlots[timestamp - 1] }

        // Then put each event in the next free slot for its timestamp.
        var order = [Int32](repeating: 0, count: timestamps.count)
        for (event, timestamp) in timestamps.enumerated() {
            order[nextSlots[Int(timestamp)]] = Int32(event)
            nextSlots[Int(timestamp)] += 1
        }
        return order
    }

    /// The index of the boot that contains an event.
    static func boot(of event: Int, in boots: [Boot]) -> Int {
        boots.partitioningIndex { $0.events.lowerBound > event } - 1
    }
}

extension RandomAccessCollection where Index == Int {
    /// Binary-searches for the first element that satisfies `predicate`, and returns `endIndex` if there's none. Every
    /// element after that one must satisfy it too.
    package func partitioningIndex(where predicate: (Element) -> Bool) -> Int {
        var low = startIndex
        var high = endIndex
        while low < high {
            let middle = (low + high) / 2
            if predicate(self[middle]) { high = middle } else { low = middle + 1 }
        }
        return low
    }
}
