// RequestNumbers.swift: matching an applied entry to the request that's waiting for it.
//
// A write becomes a log entry, and its client gets a response when that entry is applied. This can take a moment or a
// whole election, or it may never happen, and other members' entries can be applied in between. So how does a member
// recognize its own entry? It gives each request a number that's unique across the cluster, puts the number in the
// entry, and looks it up when the entry is applied.
//
//     63        48 47                               8 7        0
//     +-----------+----------------------------------+----------+
//     | member ID,| process start time in ms, plus   | counter, |        each number is the previous one plus 1
//     |low 16 bits| the member's offset, low 40 bits | 8 bits   |
//     +-----------+----------------------------------+----------+
//
// The start time keeps numbers unique across restarts. A crash resets the counter, but entries with old numbers are
// still in the log. If we reused one of those numbers, a new client could get the response to an old request.
//
// The member ID keeps different members' numbers apart, unless two IDs have the same low 16 bits. Members often start
// within a second of each other, so one's counter could soon catch up with the other's. We therefore add an offset
// that's derived from the rest of the ID, which typically puts trillions of numbers between them. A collision is
// still possible, and etcd has no offset, so we also warn about such IDs (`warnIfIDsClash` in Publishing.swift).
//
// COST     Adding or finding a request takes a few nanoseconds, and only allocates if the ring buffer has to grow.
// IN ETCD    pkg/idutil/id.go: Generator.
// READ NEXT  WaitingRequests.swift

import Identifiers
import Work

/// Generates request numbers. The serving half and the lessor share one counter. It needs no lock, because only the
/// event loop uses it: a background job never proposes anything.
final class RequestCounter {
    private var last: UInt64

    /// The member has no clock of its own, so it's given the wall-clock time once, at startup.
    fileprivate init(_ member: MemberID, _ milliseconds: UInt64) {
        // Hash the ID's other 48 bits down to 40, so that even similar IDs get offsets that are far apart. A member's
        // offset never changes, so each start still gets different numbers.
        let offset = ((member.rawValue >> 16) &* 0x9E37_79B9_7F4A_7C15) >> 24
        let start = (milliseconds &+ offset) & ((1 << 40) - 1)
        last = member.rawValue << 48 | start << 8
    }

    /// Returns a number that hasn't been used before.
    func next() -> UInt64 {
        // The 8-bit counter is allowed to carry into the time, so every 256 numbers use up one millisecond. A restart
        // can only repeat numbers if that outran the real clock, which takes an average of more than 256 numbers per
        // millisecond over the whole previous run. If the time overflows in turn, it carries into the member's bits,
        // because numbers must keep increasing.
        last += 1
        return last
    }
}

/// Maps an entry's request number to the request that's waiting for it.
///
/// The numbers in use are nearly consecutive, so instead of hashing them we use them to index a ring buffer:
///
///     numbers      ...41  42  43  44  45  46
///     ring        [     |   | r | - | r | r |        ]       r: a request ID    -: unused or already answered
///                             ^ first         ^ end
///     45 is at offset 45 - 43 = 2 from `first`
struct RequestNumbers {
    let counter: RequestCounter

    /// The length is always a power of two, so an index can wrap around with a bit mask.
    private var ring = [RequestID?](repeating: nil, count: 1 << threshold(6, atLeast: 0))
    /// The index in `ring` of the oldest waiting request.
    private var head = 0
    /// The number of positions in use, gaps included.
    private(set) var span = 0
    /// The request number at `head`.
    private var first: UInt64 = 0
    /// The total number of positions that `take` has advanced past, as a measure of its work (`Member.queueSteps`).
    private(set) var steps = 0

    init(member: MemberID, startedAt milliseconds: UInt64) { counter = RequestCounter(member, milliseconds) }

    mutating func next() -> UInt64 { counter.next() }

    /// Records that `request` is waiting for the entry with this number. Numbers must be added in increasing order.
    mutating func add(_ number: UInt64, for request: RequestID) {
        if span == 0 { first = number }
        precondition(number >= first + UInt64(span), "request numbers must increase")

        // Some numbers are used for other things, such as ReadIndex requests. Leave a gap for each of those, so a
        // request's offset is always its number minus `first`.
        while first + UInt64(span) < number { push(nil) }
        push(request)
    }

    /// Removes and returns the request that's waiting for the entry with this number. Returns nil if there isn't one,
    /// for example because another member proposed the entry or the request has timed out.
    @discardableResult
    mutating func take(_ number: UInt64) -> RequestID? {
        guard let position = position(of: number), let request = ring[position] else { return nil }
        ring[position] = nil

        // Requests can finish out of order, but we can only reclaim space at the front. Advance to the oldest request
        // that's still waiting: in the diagram above, taking 43 also skips the gap at 44. Each position is passed only
        // once, so this takes amortized constant time.
        while span > 0, ring[head] == nil {
            head = (head + 1) & (ring.count - 1)
            first += 1
            span -= 1
            steps += 1
        }
        return request
    }

    private func position(of number: UInt64) -> Int? {
        guard number >= first, number - first < UInt64(span) else { return nil }
        return (head + Int(number - first)) & (ring.count - 1)
    }

    private mutating func push(_ request: RequestID?) {
        // When the ring is full, double it. Rotate the oldest request to index 0 first, or the new space would land in
        // the middle of a sequence that wraps around.
        if span == ring.count {
            ring = Array(ring[head...] + ring[..<head]) + [RequestID?](repeating: nil, count: ring.count)
            head = 0
        }
        ring[(head + span) & (ring.count - 1)] = request
        span += 1
    }
}
