// CausalOrder.swift: computing Lamport numbers.
//
// The algorithm walks along one lane after the other. If it reaches a receipt whose sending has no number yet, it
// leaves that lane, and returns to it when the sending has been numbered:
//
//     n1    1 ---> 2 ---> 3
//                          \
//     n2    1 ---> 2 -----> 4 ---> 5          4 = 1 + the larger of 3 (the sending) and 2 (the previous event)
//
// The number of an event is one more than the largest number among its direct predecessors. Each event and each arrow
// is visited once.
//
// CYCLES. If every unfinished lane is waiting for another, the arrows form a cycle. Real machines cannot produce one,
// but files can, for example when the traces of two runs are mixed. The algorithm then drops one arrow, reports it,
// and continues. It always chooses the first waiting lane, so the same traces give the same result.
//
// READ NEXT  HistoryLoader.swift

import Identifiers
import Trace

/// Assigns a Lamport number to every event.
struct CausalOrder {
    private let lanes: [Lane]
    /// The Lamport number of each event, or 0 if it has not been computed yet.
    private(set) var numbers: [UInt32]
    /// What must precede an event in addition to the previous event of its lane; -1 if there is nothing.
    private(set) var dependencies: [Int32]
    /// For each lane, the next event to number.
    private var cursors: [Int]
    /// The lanes that are waiting for an event to get its number.
    private var waiting: [Int: [Int]] = [:]

    init(lanes: [Lane], count: Int) {
        self.lanes = lanes
        numbers = Array(repeating: 0, count: count)
        dependencies = Array(repeating: -1, count: count)
        cursors = lanes.map(\.events.lowerBound)
        // A later boot comes after all events of the earlier one.
        for (earlier, later) in zip(lanes, lanes.dropFirst()) where earlier.member == later.member {
            if let last = earlier.events.last, let first = later.events.first { dependencies[first] = Int32(last) }
        }
    }

    /// The event at `to` comes after the one at `from`. Each event can store one arrow. That is enough, because the
    /// first event of a boot, which already has an arrow from the previous boot, is never a receipt. Only in a damaged
    /// trace can it be one, and then the second arrow is ignored.
    mutating func addDependency(from: Int, to: Int) { if dependencies[to] < 0 { dependencies[to] = Int32(from) } }

    /// Numbers all events. Returns the receipts whose arrow was dropped to break a cycle.
    mutating func run() -> [Int] {
        var left: [Int] = []
        var ready = Array(lanes.indices.reversed())
        while true {
            while let lane = ready.popLast() { walk(lane, &ready) }
            guard let stuck = lanes.indices.first(where: { cursors[$0] < lanes[$0].events.upperBound }) else { break }
            let event = cursors[stuck]
            left.append(event)
            waiting[Int(dependencies[event])]?.removeAll { $0 == stuck }
            dependencies[event] = -1
            ready.append(stuck)
        }
        return left
    }

    private mutating func walk(_ lane: Int, _ ready: inout [Int]) {
        let events = lanes[lane].events
        while cursors[lane] < events.upperBound {
            let event = cursors[lane]
            var number: UInt32 = event > events.lowerBound ? numbers[event - 1] : 0
            if dependencies[event] >= 0 {
                let other = Int(dependencies[event])
                if numbers[other] == 0 {
                    waiting[other, default: []].append(lane)
                    return
                }
                number = max(number, numbers[other])
            }
            numbers[event] = number + 1
            cursors[lane] += 1
            if !waiting.isEmpty, let woken = waiting.removeValue(forKey: event) { ready += woken.reversed() }
        }
    }

    /// All events by Lamport number, and by position where the numbers are equal.
    func sorted() -> [Int32] {
        // Lamport numbers are never larger than the number of events, so a counting sort takes linear time.
        var starts = [Int](repeating: 0, count: Int(numbers.max() ?? 0) + 2)
        for number in numbers { starts[Int(number) + 1] += 1 }
        for position in starts.indices.dropFirst() { starts[position] += starts[position - 1] }
        var order = [Int32](repeating: 0, count: numbers.count)
        for (event, number) in numbers.enumerated() {
            order[starts[Int(number)]] = Int32(event)
            starts[Int(number)] += 1
        }
        return order
    }

    /// The lane that contains an event.
    static func lane(of event: Int, in lanes: [Lane]) -> Int {
        lanes.partitioningIndex { $0.events.lowerBound > event } - 1
    }
}

extension RandomAccessCollection where Index == Int {
    /// The first index whose element satisfies a condition that all elements after it satisfy too (binary search).
    package func partitioningIndex(where isPast: (Element) -> Bool) -> Int {
        var low = startIndex
        var high = endIndex
        while low < high {
            let middle = (low + high) / 2
            if isPast(self[middle]) { high = middle } else { low = middle + 1 }
        }
        return low
    }
}
