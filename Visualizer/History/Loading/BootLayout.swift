// BootLayout.swift: sorting trace records into boots, the first step in building a history.
//
// A boot is one process of one member, which gave its events the sequence numbers 1, 2, 3 and so on. Records reach the
// loader in any order, so we group them by boot, sort each boot and drop duplicates. The boots are then laid end to
// end, and from here on an event is identified by its index in that list:
//
//     arrival index    0      1      2      3      4
//     record           n2#1   n1#2   n1#1   n1#2   n2#2        n1#2 is member n1's event with sequence number 2
//
//     event            0      1    | 2      3
//     record           n1#1   n1#2 | n2#1   n2#2
//     arrivals         2      1    | 0      4                  arrival 3 was a duplicate
//
// READ NEXT  MessageMatching.swift

import Bytes
import Identifiers
import Trace

/// Where each collected record goes in the history.
struct BootLayout {
    /// Sorted by member, then by boot.
    private(set) var boots: [Boot] = []

    // Each event's arrival index, sequence number and kind.
    private(set) var arrivals: [Int32] = []
    private(set) var sequences: [UInt64] = []
    private(set) var kinds: [UInt8] = []

    /// The inverse of `arrivals`, with -1 for a duplicate.
    private var eventsByArrival: [Int32] = []

    var count: Int { arrivals.count }

    /// Lays out the records, and adds any contradictions and gaps to their problems. `isExcerpt` means that only part
    /// of the traces was read.
    init(_ records: inout CollectedRecords, isExcerpt: Bool) {
        groupIntoBoots(&records)
        sequences = arrivals.map { records.sequence(at: $0) }
        kinds = arrivals.map { records.kinds[Int($0)] }

        eventsByArrival = Array(repeating: -1, count: records.count)
        for (event, arrival) in arrivals.enumerated() { eventsByArrival[Int(arrival)] = Int32(event) }

        for boot in boots { reportGaps(in: boot, to: &records, isExcerpt: isExcerpt) }
    }

    /// The event that a record became, or nil if it was dropped as a duplicate.
    func event(forArrival arrival: Int32) -> Int? {
        let event = eventsByArrival[Int(arrival)]
        return event < 0 ? nil : Int(event)
    }

    /// Fills in `boots` and `arrivals`.
    private mutating func groupIntoBoots(_ records: inout CollectedRecords) {
        let origins = records.origins
        var arrivalsByOrigin = [[Int32]](repeating: [], count: origins.count)
        for arrival in 0..<records.count {
            arrivalsByOrigin[Int(records.originIndexes[arrival])].append(Int32(arrival))
        }

        let bootOrder = origins.indices.sorted { left, right in
            (origins[left].member, origins[left].epoch) < (origins[right].member, origins[right].epoch)
        }
        arrivals.reserveCapacity(records.count)
        for originIndex in bootOrder {
            // Take the list out of the table, so that it can be sorted in place and freed afterward.
            var bootArrivals = arrivalsByOrigin[originIndex]
            arrivalsByOrigin[originIndex] = []
            Self.sortAndDeduplicate(&bootArrivals, in: &records)

            let origin = origins[originIndex]
            let firstEvent = arrivals.count
            arrivals += bootArrivals
            boots.append(Boot(member: origin.member, epoch: origin.epoch, events: firstEvent..<arrivals.count))
        }
    }

    /// Sorts one boot's records by sequence number. If several have the same number, the first to arrive is kept.
    private static func sortAndDeduplicate(_ arrivals: inout [Int32], in records: inout CollectedRecords) {
        let isInOrder = zip(arrivals, arrivals.dropFirst()).allSatisfy { earlier, later in
            records.sequence(at: earlier) < records.sequence(at: later)
        }
        if isInOrder { return }
        arrivals.sort { left, right in (records.sequence(at: left), left) < (records.sequence(at: right), right) }

        // Reading a record twice is harmless. It's only a problem if the two copies differ.
        var unique: [Int32] = []
        unique.reserveCapacity(arrivals.count)
        for arrival in arrivals {
            guard let previous = unique.last, records.sequence(at: previous) == records.sequence(at: arrival) else {
                unique.append(arrival)
                continue
            }
            if records.bytes(at: previous) != records.bytes(at: arrival) {
                records.noteProblem(at: arrival) { sequence in "two traces disagree about event \(sequence)" }
            }
        }
        arrivals = unique
    }

    /// Reports each range of sequence numbers that a boot has lost.
    private func reportGaps(in boot: Boot, to records: inout CollectedRecords, isExcerpt: Bool) {
        var expected: UInt64 = 1
        for event in boot.events {
            // A `gap` event stands in for lost events, and has the number of the last one. Any other jump in the
            // numbers is a loss too, unless we're reading an excerpt or idle events were removed on purpose.
            let isGapEvent = kinds[event] == Gap.kind.number
            let isUnexplainedJump = sequences[event] > expected && !isExcerpt && kinds[event] != IdleRemoved.kind.number
            if isGapEvent || isUnexplainedJump {
                // In an excerpt, the `gap` event may have been inserted by `TraceOutline` for a missing file.
                let reason = isGapEvent && !isExcerpt ? "the trace itself reports the loss" : "a file may be missing"
                records.noteProblem(at: arrivals[event]) { sequence in
                    let lastMissing = isGapEvent ? sequence : sequence - 1
                    return "events \(min(expected, sequence)) to \(lastMissing) are missing; \(reason)"
                }
            }
            expected = sequences[event] &+ 1
        }
    }
}
