// Slots.swift: vertical positions that can still change after an event was placed.
//
// A slot is the place of one event in its lane. At first it gets the smallest height that causality allows, so the
// heights of concurrent events do not show which came first. Two facts are known only at the end:
//
//     LATE RECEIPTS       A vote may be received long after it was sent, when the candidate has many other events in
//                         between. Its arrow would be steep and cross half the page. Nothing else in the picture
//                         depends on when the vote was sent, so the sending moves down until it is just above the
//                         receipt. The sync that it waited for moves along with it.
//     CROWDED TEXT        If a text can only be placed on top of an arrow, it requests more space. Everything that
//                         depends on it moves down too.
//
//     y(slot) = the larger of    y(previous slot in the same lane) + gap + requested space
//                                y(a sending that it depends on) + drop
//     then, from last to first:  a sending moves down as far as its receipt and the next slot of its lane allow
//
// FIRST HEIGHTS. Other elements refer to a slot by its first height, which it got when it was created. Whatever was
// drawn at that height or just below it moves with the slot (`height(of:in:)`).
//
// COST     Linear in the number of slots, times the number of rounds needed to align joined slots (usually one or two).
// READ NEXT  MessageWords.swift

import TraceModel

struct Slots: Sendable {
    /// How a slot may move once later events are known.
    enum Kind: Sendable {
        /// Stays at the height that causality gives it.
        case event
        /// Moves down towards the receipt of the message that it sends.
        case sending
        /// Sends a message that never arrived. Stays next to what was sent after it.
        case lost
        /// Stays next to the following slot of its lane. Used for restarts and for syncs that a message waited for.
        case prelude
    }

    private struct Slot: Sendable {
        var lane: Int
        /// The height when the slot was created.
        var first: Double
        var gap: Double
        var kind: Kind
        /// The previous slot in the same lane.
        var above: Int?
        var sources: [(slot: Int, drop: Double)] = []
        /// Additional space that was requested above the slot.
        var extra = 0.0
    }

    /// The vertical distance that a message covers at least.
    let drop = 16.2
    private var slots: [Slot] = []
    private var lanes: [Int: [Int]] = [:]
    private var ends: [Int: Double] = [:]
    /// Slots that must be above the next slot of a lane, although no arrow connects them.
    private var floors: [Int: [Int]] = [:]
    private var moments: [[Int]] = []
    private var preferences: [(below: Int, above: Int)] = []

    var count: Int { slots.count }

    /// Creates a slot for the next event of a lane and returns its first height: at least `gap` below the previous
    /// slot, and at least `drop` below `sending`.
    mutating func place(lane: Int, gap: Double, after sending: Int? = nil, _ kind: Kind = .event) -> Double {
        var slot = Slot(lane: lane, first: 0, gap: gap, kind: kind, above: lanes[lane]?.last)
        if let above = slot.above {
            // Space reserved below the previous slot becomes part of the gap.
            slot.gap += ends[lane, default: 0] - slots[above].first
        } else {
            slot.gap += ends[lane, default: 0]
        }
        if let sending { slot.sources.append((sending, drop)) }
        for floor in floors.removeValue(forKey: lane) ?? [] { slot.sources.append((floor, 0)) }
        slot.first = max(
            (slot.above.map { slots[$0].first } ?? 0) + slot.gap,
            slot.sources.map { slots[$0.slot].first + $0.drop }.max() ?? 0)
        slots.append(slot)
        lanes[lane, default: []].append(slots.count - 1)
        ends[lane] = slot.first
        return slot.first
    }

    /// Reserves space below the last slot of a lane.
    mutating func reserve(lane: Int, _ space: Double) { ends[lane, default: 0] += space }

    /// The first height of the lane's last slot, plus the space reserved below it.
    func end(of lane: Int) -> Double { ends[lane] ?? 0 }

    /// The last slot of a lane.
    func last(of lane: Int) -> Int? { lanes[lane]?.last }

    /// The first height of a slot.
    func first(of slot: Int) -> Double { slots[slot].first }

    /// The next slot in the same lane.
    func below(_ slot: Int) -> Int? {
        guard let list = lanes[slots[slot].lane], let position = list.firstIndex(of: slot) else { return nil }
        return position + 1 < list.count ? list[position + 1] : nil
    }

    /// Makes the next slot of `lane` go below `slot`.
    mutating func lower(lane: Int, below slot: Int) {
        if floors[lane]?.last != slot { floors[lane, default: []].append(slot) }
    }

    /// Requests the same height for these slots.
    ///
    /// A network partition begins for all members at once, but each member reports it separately. Giving these slots
    /// the same height does not claim an order, because equal heights never do. If causality does not allow the same
    /// height, the request is ignored.
    mutating func join(_ moment: [Int]) { moments.append(moment) }

    /// Requests that one slot is below another, if causality allows it.
    ///
    /// A follower's election timeout should be below the crash of its leader, because readers look for the crash first.
    /// The trace does not order these two events.
    mutating func prefer(_ slot: Int, below above: Int) { preferences.append((slot, above)) }

    /// Requests additional space above a slot.
    mutating func push(_ slot: Int, by space: Double) { slots[slot].extra += space }

    /// The slot to which a first height belongs: the last one of the lane that is not below that height.
    func slot(at y: Double, in lane: Int) -> Int? {
        guard let list = lanes[lane] else { return nil }
        let position = list.partitioningIndex { slots[$0].first > y + 0.01 }
        return position > 0 ? list[position - 1] : nil
    }

    /// The new height of something that was placed at the first height `y`.
    func height(of y: Double, in lane: Int, _ heights: [Double]) -> Double {
        guard let slot = slot(at: y, in: lane) else { return y }
        return heights[slot] + y - slots[slot].first
    }

    /// Whether a slot is lower than its own lane requires, because it moved down or waits for a message.
    func isHanging(_ slot: Int, _ heights: [Double]) -> Bool {
        heights[slot] > (slots[slot].above.map { heights[$0] } ?? 0) + slots[slot].gap + slots[slot].extra + 0.1
    }

    // MARK: - Heights

    /// The final heights of all slots.
    func finalHeights() -> [Double] {
        // Requests that cannot be met are dropped: first the common heights, then the preferred orders.
        let heights =
            leveled(moments, preferences) ?? leveled([], preferences) ?? leveled(moments, [])
            ?? fallen(Array(repeating: 0, count: slots.count))
        return floated(heights)
    }

    /// Heights that meet all requests. Nil if causality makes that impossible.
    private func leveled(_ moments: [[Int]], _ preferences: [(below: Int, above: Int)]) -> [Double]? {
        var lowest = Array(repeating: 0.0, count: slots.count)
        for _ in 0..<20 + preferences.count {
            let heights = fallen(lowest)
            var isEven = true
            let lower = { (slot: Int, height: Double) in
                guard heights[slot] < height - 0.01 else { return }
                lowest[slot] = height
                isEven = false
            }
            for moment in moments {
                let height = moment.map { heights[$0] }.max() ?? 0
                for slot in moment { lower(slot, height) }
            }
            for preference in preferences { lower(preference.below, heights[preference.above] + drop) }
            if isEven { return heights }
        }
        return nil
    }

    /// The smallest heights that causality, the gaps and `lowest` allow.
    private func fallen(_ lowest: [Double]) -> [Double] {
        var heights: [Double] = []
        heights.reserveCapacity(slots.count)
        for (number, slot) in slots.enumerated() {
            var height = max(lowest[number], (slot.above.map { heights[$0] } ?? 0) + slot.gap + slot.extra)
            for source in slot.sources { height = max(height, heights[source.slot] + source.drop) }
            heights.append(height)
        }
        return heights
    }

    /// Moves sendings down towards their receipts. Every cause was created before its effects, so one pass from last
    /// to first is enough.
    private func floated(_ fallen: [Double]) -> [Double] {
        var heights = fallen
        var limits = Array(repeating: Double.infinity, count: slots.count)
        var hasReceipt = Array(repeating: false, count: slots.count)
        var below: [Int: Int] = [:]
        let joined = Set(moments.joined())
        for number in slots.indices.reversed() {
            let slot = slots[number]
            let next = below[slot.lane]
            below[slot.lane] = number
            let limit = min(limits[number], next.map { heights[$0] - slots[$0].gap - slots[$0].extra } ?? .infinity)
            let isMoved =
                switch slot.kind {
                case .event: false
                case .sending: hasReceipt[number]
                case .lost: next.map { slots[$0].kind != .event && heights[$0] > fallen[$0] } ?? false
                case .prelude: true
                }
            if isMoved, limit.isFinite, limit > heights[number], !joined.contains(number) {
                heights[number] = limit
            }
            for source in slot.sources {
                limits[source.slot] = min(limits[source.slot], heights[number] - source.drop)
                if source.drop > 0 { hasReceipt[source.slot] = true }
            }
        }
        return heights
    }
}
