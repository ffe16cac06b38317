// WaitingRequests.swift: the table of client requests that haven't been answered yet.
//
// Most requests have to wait for something: their log entry, a leader, a batch of database pages, or the next slice of
// their own work. Meanwhile their client can disconnect at any time, and some can time out. To handle that in one
// place, we keep them all in one table. The exceptions are the lease calls that have to keep going during a background
// job (LeaseQueue.swift), and requests that are still queued behind a job (Inbox.swift).
//
//     slot    request   since    waiting for          one component's queue
//     1       #7001     10 ms    its entry
//     2       #9002     11 ms    the ReadIndex        reads to serve:  #9002  #8003  #6004
//     3       (free)                                                          |
//     4       #6004     12 ms    the ReadIndex                                #8003 was canceled
//
// A component such as LinearizableReads.swift only queues request IDs, in the order it will resume them. Everything
// else it needs to know about a request is in the table, as a case of `Work`.
//
// This makes cancellation cheap: we free the slot and leave the ID in the component's queue. When the component gets to
// that ID, it finds no such request and moves on. We never have to search a queue, even if a client disconnects with
// 100,000 requests waiting.
//
// COST     Adding or removing a request takes a few array accesses, no matter how many are waiting.
// RULES    Member-W1  A request that leaves the table gets exactly one response, unless it was canceled.
// IN ETCD    pkg/wait: a map from request numbers to the channels that goroutines wait on.
// READ NEXT  MemberOutput.swift

import EtcdAPI
import Trace

/// The context that follows a client request from its arrival to its response.
struct Call {
    let id: RequestID
    /// The trace event that identifies the request.
    var arrival = EventSequence.none
    var identity: Identity
    let connection: ClientConnection

    init(_ id: RequestID, by identity: Identity = Identity(), over connection: ClientConnection = ClientConnection()) {
        self.id = id
        self.identity = identity
        self.connection = connection
    }

    func reportCancellation(_ trace: Tracer) {
        if arrival != .none { trace.emit(RequestCancelled(request: arrival), because: arrival) }
    }

    /// Fails the call with an error and records that in the trace.
    func reject(_ error: APIError, _ trace: Tracer, into output: inout Output) {
        trace.emit(
            RequestRejected(request: arrival, code: UInt64(error.code.rawValue), why: "\(error.text)"), because: arrival
        )
        output.reject(id, error)
    }
}

/// The waiting requests, indexed by the slot in their `RequestID`. The shell assigns the slots. Requests with a
/// deadline are also on a doubly linked list, oldest first.
struct WaitingRequests {
    struct Request {
        let call: Call
        /// When the request started its current wait, in milliseconds.
        let since: Int64
        var work: Work
    }

    /// What a request is waiting for, along with the state needed to resume it. Each component has its own case.
    enum Work {
        /// Waiting for its log entry to be applied (ProposalBatches.swift).
        case entry(AwaitedEntry)
        /// Waiting for the member to apply everything that was committed when it arrived (LinearizableReads.swift).
        case readIndex(LinearizableRead)
        /// Waiting to run the next slice of a long read (SlicedReads.swift).
        case slices(SlicedReads.Read)
        /// Waiting for a page batch to become durable (PageBatches.swift).
        case pages
        /// Waiting for compacted revisions to be removed from the database file (Compacting.swift).
        indirect case compaction(PhysicalCompaction)
        /// Waiting for defragmentation to shrink the database file (Defragmenting.swift).
        case defragmentation
        /// Waiting for a leadership transfer, or for the leader to promote a learner (LeaderCalls.swift).
        case leader(LeaderCall)
        /// Waiting for another thread to hash or compare a password (Passwords.swift).
        indirect case password(PasswordCall)
        /// Waiting for the login that created its token to be applied (Callers.swift).
        case login

        /// Whether this table tracks the request's timeout. Some components, such as `Admission`, track their own.
        fileprivate var hasDeadline: Bool {
            switch self {
            case .entry, .leader: true
            case .readIndex, .slices, .pages, .compaction, .defragmentation, .password, .login: false
            }
        }
    }

    private struct Slot {
        var request: Request?
        /// The neighboring slots in the deadline list, or `end` if there's none on that side.
        var older = end
        var newer = end
        var hasDeadline = false
    }

    private static let end: Int32 = -1

    private var slots: [Slot] = []
    private var oldest = end
    private var newest = end
    private(set) var count = 0
    /// The total number of requests that have left the table.
    private(set) var taken = 0

    /// Adds a request. If it's already in the table, it starts a new wait and loses its old deadline.
    mutating func add(_ call: Call, at now: Int64, _ work: Work) {
        let slot = call.id.slot
        while slots.count <= slot { slots.append(Slot()) }

        // An occupied slot must hold this same request. Overwriting another one would leave its client without a
        // response (Member-W1).
        if let other = slots[slot].request?.call.id {
            precondition(other == call.id, "Member-W1: request \(other.rawValue) still waits in this slot")
            unlink(slot)
        } else {
            count += 1
        }

        // Every request on the deadline list has the same timeout (RequestDeadlines.swift), so the one we add last also
        // expires last. Appending keeps the list sorted, with no need for a priority queue.
        if work.hasDeadline { link(slot) }
        slots[slot].request = Request(call: call, since: now, work: work)
    }

    /// The request with this ID, or nil if it has been canceled or answered.
    subscript(id: RequestID) -> Request? { contains(id) ? slots[id.slot].request : nil }

    /// All waiting requests. This visits every slot.
    var all: [Request] { slots.compactMap(\.request) }

    /// Compares the whole ID, because slots are reused and a stale ID mustn't match the slot's next request.
    private func contains(_ id: RequestID) -> Bool { id.slot < slots.count && slots[id.slot].request?.call.id == id }

    /// Replaces a waiting request's `work` without changing its deadline.
    mutating func update(_ id: RequestID, _ work: Work) {
        precondition(contains(id), "Member-W1: request \(id.rawValue) does not wait")
        slots[id.slot].request?.work = work
    }

    /// Removes and returns the request with this ID, or nil if it has been canceled or answered.
    @discardableResult
    mutating func take(_ id: RequestID) -> Request? {
        guard contains(id) else { return nil }
        unlink(id.slot)
        count -= 1
        taken += 1
        return slots[id.slot].request.take()
    }

    /// When the oldest request with a deadline started waiting. It's the next one to time out.
    var oldestSince: Int64? { oldest == Self.end ? nil : slots[Int(oldest)].request?.since }

    /// Removes and returns the oldest request with a deadline, if it started waiting at or before the time `cutoff`.
    mutating func takeOldest(since cutoff: Int64) -> Request? {
        guard let since = oldestSince, since <= cutoff, let id = slots[Int(oldest)].request?.call.id else { return nil }
        return take(id)
    }

    // MARK: The deadline list

    /// Appends a slot to the list as its newest element.
    private mutating func link(_ slot: Int) {
        slots[slot].hasDeadline = true
        slots[slot].older = newest
        slots[slot].newer = Self.end
        if newest == Self.end { oldest = Int32(slot) } else { slots[Int(newest)].newer = Int32(slot) }
        newest = Int32(slot)
    }

    /// Removes a slot from anywhere in the list by joining its neighbors. Does nothing if it isn't on the list.
    private mutating func unlink(_ slot: Int) {
        guard slots[slot].hasDeadline else { return }
        slots[slot].hasDeadline = false
        let older = slots[slot].older
        let newer = slots[slot].newer
        if older == Self.end { oldest = newer } else { slots[Int(older)].newer = newer }
        if newer == Self.end { newest = older } else { slots[Int(newer)].older = older }
    }
}
