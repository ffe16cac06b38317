// LinearizableReads.swift: batching reads that must see every acknowledged write.
//
// A member can't just answer from its own data. A follower may be behind, and even a leader may have been replaced
// without knowing it yet. So a linearizable read first asks Raft for a ReadIndex, a log index that covers everything
// committed before the read arrived (Raft/Reads.swift; thesis 6.4). Once this member has applied that index, it's safe
// to read locally.
//
// Getting a ReadIndex costs a round of heartbeats, so we batch reads and let a thousand of them share one round. Each
// read moves through three queues:
//
//     gathering       reads that arrived since the last batch was closed           r7 r8 r9
//                        | `requestIndex` closes the batch and asks Raft, which on a follower asks the leader
//     awaitingIndex   batches waiting for their ReadIndex                          [r3 r4] [r5 r6]
//                        | `receiveReadIndex` gets the answer, say 40
//     awaitingApply   batches waiting for entry 40 to be applied                   [r1 r2]
//                        | `takeDue` releases each read once applied >= 40
//     served          by `serveDueReads` in Requests.swift
//
// On a first read, assume that only one batch is in flight at a time. Pipelining, or asking again before the last
// answer has arrived, is an optimization. You can also skip every `event` and `cause`, which are only for tracing.
//
// RULES    Member-R1  a read is never served from a state older than its ReadIndex, so it sees every write that was
//              acknowledged before it arrived (Member-M3).
//          Member-R2  a batch never uses a ReadIndex that was requested for an earlier batch.
// IN ETCD    server/etcdserver/read/read.go: LinearizableReadLoop.
// READ NEXT  SlicedReads.swift

import Bytes
import EtcdAPI
import Identifiers
import Raft
import Trace
import Work

/// A read that's waiting for this member to apply everything that was committed before it arrived.
struct LinearizableRead {
    let method: Member.Method
    /// The encoded request. We keep a copy because the network layer reuses its buffer.
    let message: ByteSlice
    /// The trace event emitted when the read was queued.
    let waitEvent: EventSequence
}

/// Queues linearizable reads until it's safe to serve them. The queues only hold request IDs. The reads themselves are
/// in the table of waiting requests (WaitingRequests.swift).
struct LinearizableReads {
    /// A ReadIndex request and the batch of reads waiting for it.
    private struct IndexRequest {
        /// The batch number shown in traces.
        var batch: UInt64
        /// The context of the first attempt. A context is an increasing number that we attach to each attempt, and that
        /// Raft echoes back with the ReadIndex.
        var firstContext: UInt64
        /// The time of the first attempt, in milliseconds.
        var since: Int64
        var readers: [RequestID]
        var event: EventSequence
    }

    /// A batch that can be answered once `index` has been applied.
    private struct ResolvedBatch {
        var index: LogIndex
        var readers: ArraySlice<RequestID>
        var event: EventSequence
        /// If the ReadIndex request failed, the error to send to each read.
        var error: APIError?
    }

    /// The reads that will form the next batch.
    private var gathering: [RequestID] = []
    private var nextBatch: UInt64 = 1
    /// The ReadIndex requests in flight, oldest first.
    private var awaitingIndex: [IndexRequest] = []
    /// The context of the latest attempt, and when to try again if it gets no response.
    private var lastContext: UInt64 = 0
    private var retryAt: Int64 = 0
    /// Whether the leader runs the original Go etcd, in which case we don't pipeline requests. Each would cause a round
    /// of heartbeats, and each round can make etcd resend a megabyte of entries to a follower that's behind.
    var isLeaderEtcd = false
    /// Batches waiting for their index to be applied. Failed batches go at the front.
    private var awaitingApply: [ResolvedBatch] = []
    /// Metrics. `failed` counts batches that never got a ReadIndex, and `slow` counts late responses and timeouts.
    private(set) var indexCounts = (failed: 0, slow: 0)
    /// The number of waiting reads and the total size of their messages.
    private(set) var count = 0
    private(set) var byteCount = 0

    private static let byteLimit = threshold(64 << 20, atLeast: 100)
    /// How long we wait for a ReadIndex before asking again.
    private static let retryMilliseconds: Int64 = 500
    /// The most batches that can be in flight at once.
    private static let maxRequests = threshold(32, atLeast: 1)
    /// How long a request in flight may hold up the next batch. On a fast network the response arrives sooner, and
    /// waiting for it makes the batches large, which saves CPU time. On a slow one, we pipeline the requests instead of
    /// waiting up to a round trip. The clock only decides when to ask, so a wrong one can't cause a stale read.
    static let batchMilliseconds: Int64 = 4

    /// Adds a read to the next batch. Rejects it if too many are already waiting, as can happen when there's no leader.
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

        // The read has to wait for the next ReadIndex request, even if one is already in flight. Suppose the leader has
        // picked index 40 for that one, and its response is still on the way. Meanwhile a client's write commits at 41
        // and is acknowledged, and the client sends this read. Serving it at 40 would miss the client's own write.
        gathering.append(call.id)
        let read = LinearizableRead(method: method, message: ByteSlice(copying: message), waitEvent: event)
        shared.wait(call, for: .readIndex(read))
    }

    /// Stops counting a read against the limits. Call it when the read leaves the table of waiting requests.
    mutating func forget(_ read: LinearizableRead) {
        count -= 1
        byteCount -= read.message.count
    }

    // MARK: The ReadIndex

    /// When the next batch or retry is due, or the oldest batch times out.
    func nextWake(_ shared: borrowing SharedState) -> Int64? {
        guard let oldest = awaitingIndex.first?.since else { return nextBatchTime(shared) }
        return min(nextBatchTime(shared) ?? .max, retryAt, oldest + shared.options.requestMilliseconds)
    }

    /// When to request a ReadIndex for the gathered reads. Nil if there are none, or they have to wait for a response.
    private func nextBatchTime(_ shared: borrowing SharedState) -> Int64? {
        if gathering.isEmpty { return nil }

        // With nothing in flight, ask right away, so a lone read doesn't pay for batching.
        guard let newest = awaitingIndex.last?.since else { return .atOnce }

        // The rest is an optimization. It would be correct to always wait for the response, but if that's slow to
        // arrive, we pipeline another request behind it (see `batchMilliseconds`).
        guard awaitingIndex.count < Self.maxRequests, shared.raft.leader != .none, !isLeaderEtcd else { return nil }
        return newest + Self.batchMilliseconds
    }

    /// Asks Raft for a ReadIndex if a new batch or a retry is due. Called at the end of each turn, so reads that arrive
    /// together share a request.
    mutating func requestIndex(_ shared: inout SharedState, _ consensus: inout ConsensusHalf, into output: inout Output)
    {
        // The request or its response can get lost, and Raft drops the request if it doesn't know of a leader. So we
        // ask again after half a second, even if there's no new batch.
        let isBatchDue = shared.now >= nextBatchTime(shared) ?? .max
        guard isBatchDue || !awaitingIndex.isEmpty && shared.now >= retryAt else { return }

        // Every attempt gets a higher number than the last, which lets `receiveReadIndex` tell which batches were
        // already closed when we asked. The response will be valid for all of those, so one attempt doubles as a retry
        // for every batch in flight.
        let number = shared.numbers.next()
        lastContext = number
        retryAt = shared.now + Self.retryMilliseconds
        if isBatchDue { closeBatch(shared) }

        // Hand the request to Raft (`requestReadIndex` in Raft/Reads.swift), with the number as its 8-byte big-endian
        // context. The answer is a `.readIndexReady` effect, which ConsensusHalf.swift queues as a `.readIndex` event
        // and ServingHalf.swift passes to `receiveReadIndex`.
        let context = ByteSlice(backward: 8) { bytes in
            for shift in stride(from: 0, to: 64, by: 8) { bytes.prepend(UInt8(truncatingIfNeeded: number >> shift)) }
        }
        shared.trace.cause = awaitingIndex.last?.event ?? .none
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
        awaitingIndex.append(
            IndexRequest(batch: batch, firstContext: lastContext, since: shared.now, readers: readers, event: event))
        nextBatch += 1
    }

    /// Assigns a ReadIndex from Raft to every batch that can safely use it. Returns false if there are none.
    mutating func receiveReadIndex(_ index: LogIndex, _ context: ByteSlice, _ shared: borrowing SharedState) -> Bool {
        // The index is only valid for batches that were already closed when we asked for it (Member-R2). Say the
        // batches in flight were first requested with contexts 7, 8 and 9, and this is the response to 8. It covers
        // batch 7 too, since a newer index than necessary is harmless. But batch 9 has to keep waiting, because its
        // reads may have arrived after a write that this index doesn't include.
        //
        // We compare against each batch's first attempt, so a late response still counts after a retry. Otherwise no
        // read would ever finish on a network whose round-trip time exceeds the retry interval.
        let number: UInt64 = context.count == 8 ? context.view.bigEndian(at: 0) : 0
        let covered = awaitingIndex.prefix { $0.firstContext <= number }.count

        // Ignore the response if its batches have already been answered or failed, or if its context is higher than any
        // we've sent.
        guard covered > 0, number <= lastContext else {
            indexCounts.slow += 1
            return false
        }

        // The index is committed, but a follower may not have applied that entry yet, or even received it. Normal
        // replication will deliver it, and Applying.swift checks for due reads after applying entries.
        for request in awaitingIndex[..<covered] {
            let event = shared.trace.emit(
                ReadIndexKnown(batch: request.batch, index: index, applied: shared.applied), because: request.event)
            awaitingApply.append(ResolvedBatch(index: index, readers: request.readers[...], event: event))
        }
        awaitingIndex.removeFirst(covered)
        return true
    }

    /// Fails the oldest batch in flight and has the others retry right away. Returns false if nothing is in flight.
    ///
    /// Called on a timeout or a leader change. etcd fails its reads in both cases too, so clients know to retry.
    mutating func fail(_ error: APIError) -> Bool {
        guard !awaitingIndex.isEmpty else { return false }
        let request = awaitingIndex.removeFirst()
        retryAt = .atOnce
        indexCounts.failed += 1

        // The batch may be huge, so let `takeDue` send the errors a few at a time. Putting it at the front with index
        // zero makes it due immediately.
        awaitingApply.insert(
            ResolvedBatch(index: .zero, readers: request.readers[...], event: .none, error: error), at: 0)
        return true
    }

    /// Fails the oldest batch in flight if it has reached the request timeout. Returns whether it did.
    mutating func expire(_ shared: borrowing SharedState) -> Bool {
        guard let since = awaitingIndex.first?.since, shared.now >= since + shared.options.requestMilliseconds else {
            return false
        }
        indexCounts.slow += 1
        return fail(.timeout)
    }

    // MARK: Serving

    /// Whether the batch at the front of the queue is ready to be answered.
    func areDue(_ shared: borrowing SharedState) -> Bool {
        !awaitingApply.isEmpty && awaitingApply[0].index <= shared.applied
    }

    /// Removes and returns the next read that's safe to serve, along with the trace event that reported its ReadIndex.
    /// Rejects reads from failed batches along the way. Returns nil if no read is due or this turn's budget is spent.
    mutating func takeDue(_ shared: inout SharedState, into output: inout Output) -> (
        Call, LinearizableRead, EventSequence
    )? {
        // A read is only released once the applied index has reached its ReadIndex (Member-R1). Any earlier, and the
        // store could still be missing an acknowledged write.
        //
        // A hundred thousand reads may be waiting for the same index, and serving them all at once would hold up
        // heartbeats. So each one is charged to the turn's budget, and the rest wait for the next turn.
        while areDue(shared), !shared.hasFailed, !shared.turn.dueReads.isSpent {
            let id = awaitingApply[0].readers.popFirst()
            let event = awaitingApply[0].event
            let error = awaitingApply[0].error
            if awaitingApply[0].readers.isEmpty { awaitingApply.removeFirst() }
            guard let id else { continue }
            shared.turn.dueReads.spend(Cost.request)

            // A canceled read leaves its ID behind in the batch, so skip any that are no longer waiting.
            guard let request = shared.waiting.take(id), case .readIndex(let read) = request.work else { continue }
            forget(read)
            guard let error else { return (request.call, read, event) }
            shared.reject(request.call, error, into: &output)
        }
        return nil
    }
}
