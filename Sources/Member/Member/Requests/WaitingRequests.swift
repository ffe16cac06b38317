// WaitingRequests.swift: the requests of clients that have no response yet.
//
// A request may wait for its log entry, for a leader, for a page batch or for the next slice of its own work. All of
// them can be cancelled at any time, because clients disconnect, and most of them have a deadline. One table holds them
// all, except those that must continue during a job (LeaseCalls.swift):
//
//     slot    request   since    waits for            the queue of a part of the member
//     1       #7001     10 ms    its entry
//     2       #9002     11 ms    the ReadIndex        reads to serve:  #9002  #8003  #6004
//     3       (free)                                                          |
//     4       #6004     12 ms    the ReadIndex                                #8003 was cancelled
//
// A part of the member, such as LinearizableReads.swift, keeps only the numbers of its requests, in the order in which
// it continues them. What it needs to know about a request is in the table, as a case of `Work`.
//
// CANCELLING a request frees its slot. Its number stays in the queue of the part, which later finds no such request and
// continues with the next one. Nothing has to be searched, even if a client with 100,000 waiting requests disconnects.
//
// DEADLINES. The requests with a deadline form a list, in the order in which they began to wait. They have the same
// time limit, so the first one expires first (RequestDeadlines.swift).
//
// COST     Adding and removing a request are a few array accesses each, however many requests wait.
// RULES    Member-W1  A request that leaves the table gets exactly one response, unless it was cancelled.
// IN ETCD    pkg/wait: a map from request numbers to the channels on which goroutines wait.
// READ NEXT  RequestDeadlines.swift

import Identifiers
import Trace

/// A table of requests. The shell chooses the slots (`RequestID`).
struct WaitingRequests {
    struct Request {
        let id: RequestID
        /// The trace event that identifies the request.
        let arrival: EventSequence
        /// When it began to wait for this, in milliseconds.
        let since: Int64
        var work: Work
    }

    /// What a request waits for. Each part of the member defines its own case.
    enum Work {
        /// Its entry is applied (ProposalBatches.swift).
        case entry(ProposedEntry)
        /// The member has applied everything that was committed at its arrival (LinearizableReads.swift).
        case readIndex(LinearizableRead)
        /// It is executed in slices (LongReads.swift).
        indirect case slices(LongRead)
        /// A page batch is durable (PageBatches.swift).
        indirect case pages(for: Identity)
        /// Old revisions are removed from the file (Compacting.swift).
        indirect case compaction(PhysicalCompaction)
        /// The file is smaller (Defragmenting.swift).
        case defragmentation
        /// Another member leads, or a leader promotes a learner (LeaderCalls.swift).
        case leader(LeaderCall)
        /// Another thread has computed the hash of a password (Passwords.swift).
        indirect case password(PasswordCall)
        /// The login of its token is applied (Callers.swift).
        case login
        /// A job has evaluated the comparisons of its transaction (LongReads.swift).
        indirect case job(for: Identity)

        fileprivate var hasDeadline: Bool {
            switch self {
            case .entry, .leader: true
            case .readIndex, .slices, .pages, .compaction, .defragmentation, .password, .login, .job: false
            }
        }
    }

    private struct Slot {
        var id: RequestID = free
        var arrival = EventSequence.none
        var since: Int64 = 0
        var work: Work?
        /// The neighbours in the list of deadlines, or `end`.
        var older = end
        var newer = end
        var hasDeadline = false

        mutating func fill(_ id: RequestID, _ arrival: EventSequence, _ now: Int64, _ work: consuming Work) {
            self.id = id
            self.arrival = arrival
            since = now
            self.work = work
        }

        /// Removes the entry for which this request waits. Nil if it waits for something else.
        mutating func takeEntry() -> ProposedEntry? {
            let taken = work.take()
            if case .entry(let entry)? = taken { return entry }
            work = taken
            return nil
        }
    }

    private static let end: Int32 = -1
    private static let free = RequestID(rawValue: .max)

    private var slots: [Slot] = []
    private var oldest = end
    private var newest = end
    private(set) var count = 0
    /// How many requests have left the table.
    private(set) var taken = 0

    /// Adds a request, or changes what it waits for from now on.
    mutating func add(_ id: RequestID, _ arrival: EventSequence, at now: Int64, _ work: Work) {
        let slot = id.slot
        while slots.count <= slot { slots.append(Slot()) }
        if slots[slot].id == Self.free {
            count += 1
        } else {
            precondition(slots[slot].id == id, "Member-W1: request \(slots[slot].id.rawValue) still waits in this slot")
            unlink(slot)
        }
        if work.hasDeadline { link(slot) }
        slots[slot].fill(id, arrival, now, work)
    }

    /// The request with this number. Nil if it was cancelled or has its response.
    subscript(id: RequestID) -> Request? {
        guard contains(id), let work = slots[id.slot].work else { return nil }
        return Request(id: id, arrival: slots[id.slot].arrival, since: slots[id.slot].since, work: work)
    }

    /// Visits all slots.
    var all: [Request] { slots.compactMap { $0.id == Self.free ? nil : self[$0.id] } }

    func contains(_ id: RequestID) -> Bool { id.slot < slots.count && slots[id.slot].id == id }

    /// Replaces `work` while the request continues to wait. Its deadline stays the same.
    mutating func update(_ id: RequestID, _ work: Work) {
        precondition(contains(id), "Member-W1: request \(id.rawValue) does not wait")
        slots[id.slot].work = work
    }

    /// Removes and returns the request with this number. Nil if it was cancelled or has its response.
    @discardableResult
    mutating func take(_ id: RequestID) -> Request? {
        guard contains(id), let work = slots[id.slot].work.take() else { return nil }
        free(id.slot)
        return Request(id: id, arrival: slots[id.slot].arrival, since: slots[id.slot].since, work: work)
    }

    /// The same for a request that waits for its entry. Copies only what that needs, because it happens for every
    /// write.
    mutating func takeEntry(_ id: RequestID) -> (arrival: EventSequence, entry: ProposedEntry)? {
        guard contains(id), let entry = slots[id.slot].takeEntry() else { return nil }
        free(id.slot)
        return (slots[id.slot].arrival, entry)
    }

    private mutating func free(_ slot: Int) {
        unlink(slot)
        slots[slot].id = Self.free
        count -= 1
        taken += 1
    }

    /// When the oldest request with a deadline began to wait.
    var oldestSince: Int64? { oldest == Self.end ? nil : slots[Int(oldest)].since }

    /// Removes and returns the oldest request with a deadline if it has waited since `limit` or longer.
    mutating func takeOldest(since limit: Int64) -> Request? {
        guard oldest != Self.end, slots[Int(oldest)].since <= limit else { return nil }
        return take(slots[Int(oldest)].id)
    }

    // MARK: The list of deadlines

    private mutating func link(_ slot: Int) {
        slots[slot].hasDeadline = true
        slots[slot].older = newest
        slots[slot].newer = Self.end
        if newest == Self.end { oldest = Int32(slot) } else { slots[Int(newest)].newer = Int32(slot) }
        newest = Int32(slot)
    }

    private mutating func unlink(_ slot: Int) {
        guard slots[slot].hasDeadline else { return }
        slots[slot].hasDeadline = false
        let (older, newer) = (slots[slot].older, slots[slot].newer)
        if older == Self.end { oldest = newer } else { slots[Int(older)].newer = newer }
        if newer == Self.end { newest = older } else { slots[Int(newer)].older = older }
    }
}
