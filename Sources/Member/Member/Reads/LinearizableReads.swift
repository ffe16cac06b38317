// LinearizableReads.swift: reads that see every acknowledged write, a thousand at a time.
//
// A member's data may be old, and even a leader may have been replaced without knowing it yet. That is why a
// linearizable read first asks Raft for the ReadIndex, the index that was committed when the read arrived
// (Raft/Reads.swift). It waits until this member has applied that index, and then reads locally.
//
// Getting the ReadIndex costs one round of heartbeats. The member batches the reads, so one round serves all that wait:
//
//     gathering   reads that arrived since the last request was sent           r7 r8 r9
//                    | finishTurn, when no request is in flight or the newest is 4 ms old
//     requested   batches that wait for their ReadIndex                        [r3 r4] [r5 r6]
//                    | Raft reports the ReadIndex, such as 40
//     known       reads that wait until entry 40 is applied                    r1 r2
//                    | applied >= 40
//     served
//
// A read can't join a request that's already in flight. That ReadIndex only covers the writes that were committed when
// it was requested, and more may have been acknowledged since.
//
// RULES    Member-R1  a read is never served from a state older than its ReadIndex (Member-M3).
//          Member-R2  a batch never uses the ReadIndex that was requested for an earlier batch.
// IN ETCD    server/etcdserver/read/read.go: LinearizableReadLoop.
// READ NEXT  LongReads.swift

import Bytes
import EtcdAPI
import Identifiers
import Raft
import Trace
import Work

/// A read that waits until this member has applied everything that was committed at its arrival.
struct LinearizableRead {
    let method: Member.Method
    /// A copy, because the network reuses its buffer.
    let message: ByteSlice
    /// The trace event that reported the wait.
    let waitEvent: EventSequence
}

struct LinearizableReads {
    /// One ReadIndex request and the reads that wait for it.
    private struct IndexRequest {
        /// Its number in traces.
        var batch: UInt64
        /// The context of its first attempt. Contexts are increasing numbers, which Raft returns with the ReadIndex.
        var firstContext: UInt64
        /// The time of the first attempt, in milliseconds.
        var since: Int64
        var readers: [RequestID]
        var event: EventSequence
    }

    /// Reads that can be answered when an index is applied.
    private struct Known {
        var index: LogIndex
        var readers: ArraySlice<RequestID>
        var event: EventSequence
        /// The answer, if their ReadIndex request has failed.
        var error: APIError?
    }

    /// These wait for the next ReadIndex request.
    private var gathering: [RequestID] = []
    private var nextBatch: UInt64 = 1
    /// The ReadIndex requests in flight, oldest first.
    private var requested: [IndexRequest] = []
    /// The context of the latest attempt, and when to try again if it gets no response.
    private var lastContext: UInt64 = 0
    private var retryAt: Int64 = 0
    /// We don't pipeline requests to an etcd leader. Each would cause a round of heartbeats, and etcd resends up to a
    /// megabyte of entries for every heartbeat response from a follower that it's probing.
    var isLeaderEtcd = false
    /// These wait until their index is applied.
    private var known: [Known] = []
    /// For the metrics: how many requests got no ReadIndex, and how many attempts got theirs too late or not at all.
    private(set) var indexCounts = (failed: 0, slow: 0)
    /// The number of waiting reads, and the size of their messages.
    private(set) var count = 0
    private(set) var byteCount = 0

    private static let byteLimit = threshold(64 << 20, atLeast: 100)
    /// The time between two attempts.
    private static let retryMilliseconds: Int64 = 500
    private static let maxRequests = threshold(32, atLeast: 1)
    /// How long a request in flight may hold up the next batch. On a fast network the response arrives sooner, and
    /// waiting for it makes the batches large, which saves CPU time. On a slow one, we pipeline the requests instead of
    /// waiting up to a round trip. The clock only decides when to ask, so a wrong one can't cause a stale read.
    static let batchMilliseconds: Int64 = 4

    /// Adds a read to those that wait for the next ReadIndex request, unless too many wait, as they may without a leader.
    mutating func add(
        _ method: Member.Method, _ message: ByteView, of call: Call, _ shared: inout SharedState,
        into output: inout Output
    ) {
        guard count < call.connection.limit(shared.options.waitingRequests),
            byteCount < call.connection.limit(Self.byteLimit)
        else { return shared.reject(call, .tooManyRequests, into: &output) }
        let event = shared.trace.emit(
            ReadQueued(request: call.arrival, batch: nextBatch, applied: shared.applied),
            because: call.arrival)
        count += 1
        byteCount += message.count
        gathering.append(call.id)
        let read = LinearizableRead(method: method, message: ByteSlice(copying: message), waitEvent: event)
        shared.wait(call, for: .readIndex(read))
    }

    /// Updates the limits after a read has left the table of waiting requests.
    mutating func forget(_ read: LinearizableRead) {
        count -= 1
        byteCount -= read.message.count
    }

    // MARK: The ReadIndex

    /// When the next batch or retry is due, or the oldest batch times out.
    func nextWake(_ shared: borrowing SharedState) -> Int64? {
        guard let oldest = requested.first?.since else { return nextBatchTime(shared) }
        return min(nextBatchTime(shared) ?? .max, retryAt, oldest + shared.options.requestMilliseconds)
    }

    /// When to request a ReadIndex for the gathered reads. Nil if there are none, or they have to wait for a response.
    private func nextBatchTime(_ shared: borrowing SharedState) -> Int64? {
        if gathering.isEmpty { return nil }
        guard let newest = requested.last?.since else { return .atOnce }
        guard requested.count < Self.maxRequests, shared.raft.leader != .none, !isLeaderEtcd else { return nil }
        return newest + Self.batchMilliseconds
    }

    /// Requests a ReadIndex if a batch or a retry is due.
    ///
    /// Requests and responses can get lost, so the member asks again after half a second. One retry serves all batches
    /// in flight. A late response to an earlier attempt still counts, since the network may simply be that slow.
    mutating func requestIndex(_ shared: inout SharedState, _ consensus: inout ConsensusHalf, into output: inout Output)
    {
        let isBatchDue = shared.now >= nextBatchTime(shared) ?? .max
        guard isBatchDue || !requested.isEmpty && shared.now >= retryAt else { return }
        let number = shared.numbers.next()
        (lastContext, retryAt) = (number, shared.now + Self.retryMilliseconds)
        if isBatchDue { closeBatch(shared) }

        let context = ByteSlice(backward: 8) { bytes in
            for shift in stride(from: 0, to: 64, by: 8) { bytes.prepend(UInt8(truncatingIfNeeded: number >> shift)) }
        }
        shared.trace.cause = requested.last?.event ?? .none
        consensus.step(.readIndex(context: context), into: &output)
        shared.trace.cause = .none
    }

    /// Turns the gathered reads into a batch whose first attempt has the context `lastContext`.
    private mutating func closeBatch(_ shared: borrowing SharedState) {
        let batch = nextBatch
        let readers = gathering
        gathering = []
        var event = EventSequence.none
        if shared.trace.isOn {
            var causes: [EventSequence] = []
            for id in readers.prefix(16) {
                if case .readIndex(let read)? = shared.waiting[id]?.work { causes.append(read.waitEvent) }
            }
            event = shared.trace.emit(ReadIndexRequested(batch: batch, reads: readers.count), because: causes)
        }
        requested.append(
            IndexRequest(batch: batch, firstContext: lastContext, since: shared.now, readers: readers, event: event))
        nextBatch += 1
    }

    /// Takes a ReadIndex that Raft has reported. Returns false if no batch can use it.
    mutating func indexKnown(_ index: LogIndex, _ context: ByteSlice, _ shared: borrowing SharedState) -> Bool {
        // The index is valid for the batches that were already closed when we asked for it (Member-R2).
        let number: UInt64 = context.count == 8 ? context.view.bigEndian(at: 0) : 0
        let covered = requested.prefix { $0.firstContext <= number }.count
        guard covered > 0, number <= lastContext else {
            indexCounts.slow += 1
            return false
        }
        for request in requested[..<covered] {
            let event = shared.trace.emit(
                ReadIndexKnown(batch: request.batch, index: index, applied: shared.applied), because: request.event)
            known.append(Known(index: index, readers: request.readers[...], event: event))
        }
        requested.removeFirst(covered)
        return true
    }

    /// Fails the oldest batch in flight, and has the others retry right away. Returns false if there is none.
    mutating func fail(_ error: APIError) -> Bool {
        guard !requested.isEmpty else { return false }
        let request = requested.removeFirst()
        retryAt = .atOnce
        indexCounts.failed += 1
        known.insert(Known(index: .zero, readers: request.readers[...], event: .none, error: error), at: 0)
        return true
    }

    /// The same after the request timeout. A batch also fails when the leader changes: etcd clients expect that error
    /// and try again.
    mutating func expire(_ shared: borrowing SharedState) -> Bool {
        guard let since = requested.first?.since, shared.now >= since + shared.options.requestMilliseconds else {
            return false
        }
        indexCounts.slow += 1
        return fail(.timeout)
    }

    // MARK: Serving

    func areDue(_ shared: borrowing SharedState) -> Bool { !known.isEmpty && known[0].index <= shared.applied }

    /// The next read whose index is applied, and the trace event that has reported that index. A hundred thousand
    /// may wait for one index, so each turn takes only some of them.
    mutating func takeDue(_ shared: inout SharedState, into output: inout Output) -> (
        Call, LinearizableRead, EventSequence
    )? {
        while areDue(shared), !shared.hasFailed, !shared.turn.dueReads.isSpent {
            let id = known[0].readers.popFirst()
            let event = known[0].event
            let error = known[0].error
            if known[0].readers.isEmpty { known.removeFirst() }
            guard let id else { continue }
            shared.turn.dueReads.spend(Cost.request)
            // The read may have been cancelled.
            guard let request = shared.waiting.take(id), case .readIndex(let read) = request.work else { continue }
            forget(read)
            guard let error else { return (request.call, read, event) }
            shared.reject(request.call, error, into: &output)
        }
        return nil
    }
}
