// CausalOrder.swift: ordering events by Lamport timestamp, so that causes come before their effects.
//
// Events are grouped into lanes, one for each boot of a member. An event comes after the previous one in its lane, and
// may also depend on an event in another lane. Receiving a message, for example, depends on sending it. An event's
// Lamport timestamp is one more than the larger of those two predecessors' timestamps:
//
//     n1    1 ---> 2 ---> 3
//                          \
//     n2    1 ---> 2 -----> 4 ---> 5          4 = 1 + the larger of 3 (the send) and 2 (the previous event)
//
// We work along one lane at a time. If we reach an event whose dependency has no timestamp yet, the lane waits until it
// does, and we switch to another. The work is linear in the number of events.
//
// If every unfinished lane is waiting, the dependencies form a cycle. Real machines can't produce one, but files can,
// for example when traces from two runs get mixed up. We then drop one dependency, report it and continue.
//
// READ NEXT  HistoryLoader.swift

import Identifiers
import Trace

/// Assigns a Lamport timestamp to every event. An event is identified by its index in the history.
struct CausalOrder {
    private static let noDependency: Int32 = -1
    private static let noTimestamp: UInt32 = 0

    private let lanes: [Lane]
    /// Each event's Lamport timestamp, or `noTimestamp` if it hasn't been computed yet.
    private(set) var timestamps: [UInt32]
    /// The event that each event must follow besides the previous one in its lane, or `noDependency`.
    private(set) var dependencies: [Int32]
    /// For each lane, the first event that has no timestamp yet.
    private var cursors: [Int]
    /// For an event without a timestamp, the lanes that can't continue until it gets one.
    private var waitingLanes: [Int: [Int]] = [:]

    /// `lanes` must be sorted by member and then by boot, and hold `count` events in total.
    init(lanes: [Lane], count: Int) {
        self.lanes = lanes
        timestamps = Array(repeating: Self.noTimestamp, count: count)
        dependencies = Array(repeating: Self.noDependency, count: count)
        cursors = lanes.map(\.events.lowerBound)

        // A restart comes after everything the member did in its previous boot.
        for (earlier, later) in zip(lanes, lanes.dropFirst()) where earlier.member == later.member {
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
        var readyLanes = Array(lanes.indices.reversed())
        while true {
            while let lane = readyLanes.popLast() { advance(lane, readyLanes: &readyLanes) }

            // No lane can continue, so either they've all finished or there's a cycle. We always unblock the first
            // stuck lane, so that the same traces give the same result.
            let stuckLane = lanes.indices.first { cursors[$0] < lanes[$0].events.upperBound }
            guard let stuckLane else { return detachedEvents }
            let event = cursors[stuckLane]
            detachedEvents.append(event)
            waitingLanes[Int(dependencies[event])]?.removeAll { $0 == stuckLane }
            dependencies[event] = Self.noDependency
            readyLanes.append(stuckLane)
        }
    }

    /// Assigns timestamps along a lane until it ends or has to wait. Pushes any lanes it unblocks onto `readyLanes`.
    private mutating func advance(_ lane: Int, readyLanes: inout [Int]) {
        let events = lanes[lane].events
        while cursors[lane] < events.upperBound {
            let event = cursors[lane]
            var latestPredecessor: UInt32 = event > events.lowerBound ? timestamps[event - 1] : 0
            if dependencies[event] != Self.noDependency {
                let dependency = Int(dependencies[event])
                if timestamps[dependency] == Self.noTimestamp {
                    waitingLanes[dependency, default: []].append(lane)
                    return
                }
                latestPredecessor = max(latestPredecessor, timestamps[dependency])
            }

            timestamps[event] = latestPredecessor + 1
            cursors[lane] += 1
            if !waitingLanes.isEmpty, let unblocked = waitingLanes.removeValue(forKey: event) {
                readyLanes += unblocked.reversed()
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

    /// The index of the lane that contains an event.
    static func lane(of event: Int, in lanes: [Lane]) -> Int {
        lanes.partitioningIndex { $0.events.lowerBound > event } - 1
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
