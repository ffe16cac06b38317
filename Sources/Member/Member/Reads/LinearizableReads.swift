// LinearizableReads.swift: reads that see every acknowledged write, a thousand at a time.
//
// A member's data may be old, and even a leader may have been replaced without knowing it yet. That is why a
// linearizable read first asks Raft for the ReadIndex, the index that was committed when the read arrived
// (Raft/Reads.swift). It waits until this member has applied that index, and then reads locally.
//
// Getting the ReadIndex costs one round of heartbeats. The member batches the reads, so one round serves all that wait:
//
//     gathering   reads that arrived while a request was in progress           r7 r8 r9
//                    | finishTurn, when no request is in progress
//     requested   reads that wait for the response to one ReadIndex request    r3 r4 r5 r6
//                    | Raft reports the ReadIndex, such as 40
//     known       reads that wait until entry 40 is applied                    r1 r2
//                    | applied >= 40
//     served
//
// A READ THAT ARRIVES DURING A REQUEST waits for the next one. The ReadIndex covers only writes that were committed
// when it was requested, and more may have been acknowledged since.
//
// RULES    Member-R1  a read is never served from a state older than its ReadIndex (Member-M3).
//          Member-R2  a ReadIndex response with the context of an earlier batch is ignored.
// IN ETCD    server/etcdserver/read/read.go: LinearizableReadLoop.
// READ NEXT  LongReads.swift

import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Protobuf
import Raft
import RaftMessages
import Trace
import Work

/// A read that waits until this member has applied everything that was committed at its arrival.
struct LinearizableRead {
    let method: Member.Method
    /// A copy, because the network reuses its buffer.
    let message: ByteSlice
    let identity: Identity
    let connection: ClientConnection
    /// The trace event that reported the wait.
    let waitEvent: EventSequence
}

/// What the ReadIndex requests have shown about the leadership.
struct Confirmations {
    /// The numbers of the last request that was answered, and of the next one that will be sent.
    fileprivate(set) var last: UInt64 = 0
    fileprivate(set) var next: UInt64 = 1
    /// When the last one was first sent. If this member leads, it still led then.
    fileprivate var confirmedAt: Int64 = 0

    /// Whether a majority has followed this leader during the last election timeout.
    func areRecent(at now: Int64, _ raft: RaftStatus, _ options: Member.Options) -> Bool {
        raft.isOnlyVoter || max(confirmedAt, raft.confirmedAt, raft.electedAt ?? 0) + options.electionMilliseconds > now
    }
}

struct LinearizableReads {
    /// One ReadIndex request and the reads that wait for it.
    fileprivate struct IndexRequest {
        /// Its number in traces.
        var batch: UInt64
        /// The contexts of the first and of the latest attempt. Raft returns one with the ReadIndex.
        var firstContext: UInt64 = 0
        var context: UInt64 = 0
        /// The times of the first and of the latest attempt, in milliseconds.
        var since: Int64
        var sentAt: Int64
        var readers: [RequestID]
        var event: EventSequence
    }

    /// Reads that can be answered when an index is applied.
    fileprivate struct Known {
        var index: LogIndex
        var readers: ArraySlice<RequestID>
        var event: EventSequence
        /// The answer, if their ReadIndex request has failed.
        var error: APIError?
    }

    /// These wait for the next ReadIndex request.
    fileprivate var gathering: [RequestID] = []
    /// The ReadIndex request in progress.
    fileprivate var requested: IndexRequest?
    /// These wait until their index is applied.
    fileprivate var known: [Known] = []
    /// Whether the leader wants a ReadIndex although no read waits: the response shows that it still leads.
    fileprivate var confirmsLeadership = false
    fileprivate var confirmations = Confirmations()
    /// How many requests got no ReadIndex.
    fileprivate var failedRequests = 0
    /// How many attempts got their ReadIndex too late, or not at all before the request timeout.
    fileprivate var slowAttempts = 0

    /// The number of waiting reads, and the size of their messages.
    private(set) var count = 0
    private(set) var byteCount = 0

    private static let byteLimit = threshold(64 << 20, atLeast: 100)
    /// The time between two attempts.
    fileprivate static let retryMilliseconds: Int64 = 500

    /// Whether so many reads wait, for example without a leader, that more are rejected.
    fileprivate func areFull(limit: Int, for connection: ClientConnection) -> Bool {
        count >= connection.limit(limit) || byteCount >= connection.limit(Self.byteLimit)
    }

    fileprivate mutating func add(_ read: LinearizableRead) {
        count += 1
        byteCount += read.message.count
    }

    fileprivate mutating func remove(_ read: LinearizableRead) {
        count -= 1
        byteCount -= read.message.count
    }

    /// When the request must be repeated, or its reads must fail.
    func nextWake(_ options: Member.Options) -> Int64? {
        requested.map { min($0.sentAt + Self.retryMilliseconds, $0.since + options.requestMilliseconds) }
    }
}

extension ServingHalf {
    /// Whether this member has certainly applied every acknowledged write, without asking other members.
    ///
    /// A cluster with one voter needs no ReadIndex request. Once an entry of the leader's own term is committed, the
    /// leader knows everything that was ever acknowledged. If all of it is applied, the read is served at once.
    var isCurrent: Bool {
        raft.isOnlyVoter && isLeader && raft.committed == applied && raft.isTermCommitted
    }

    /// For the metrics.
    var readIndexCounts: (failed: Int, slow: Int) { (reads.failedRequests, reads.slowAttempts) }

    /// Adds a read to those that wait for the next ReadIndex request.
    mutating func waitForReadIndex(
        _ method: Method, _ message: ByteView, _ id: RequestID, _ arrival: EventSequence, into output: inout Output
    ) {
        if reads.areFull(limit: options.waitingRequests, for: connection) {
            return reject(id, .tooManyRequests, arrival: arrival, into: &output)
        }
        let event = trace.emit(
            ReadQueued(request: arrival, batch: confirmations.next, applied: applied), because: arrival)
        let read = LinearizableRead(
            method: method, message: ByteSlice(copying: message), identity: identity, connection: connection,
            waitEvent: event)
        reads.add(read)
        reads.gathering.append(id)
        waiting.add(id, arrival, at: now, .readIndex(read))
    }

    /// Updates the limits after a read was cancelled.
    mutating func forget(_ read: LinearizableRead) { reads.remove(read) }

    /// Requests a ReadIndex even if no read waits. Its response shows that this leader still leads.
    mutating func confirmLeadership() { reads.confirmsLeadership = true }

    var confirmations: Confirmations { reads.confirmations }

    /// Starts one ReadIndex request for all gathered reads, or repeats the one in progress.
    ///
    /// The request or the response may be lost, so the member repeats the request every half second. Each attempt has a
    /// new context, a unique number that Raft returns with the ReadIndex. The response to any attempt is enough: if the
    /// members are far apart, each one takes longer than half a second.
    mutating func requestReadIndex(_ consensus: inout ConsensusHalf, into output: inout Output) {
        if let sentAt = reads.requested?.sentAt {
            if now >= sentAt + LinearizableReads.retryMilliseconds { sendReadIndexRequest(&consensus, into: &output) }
            return
        }
        guard !reads.gathering.isEmpty || reads.confirmsLeadership else { return }
        reads.confirmsLeadership = false
        var readers: [RequestID] = []
        swap(&readers, &reads.gathering)
        var event = EventSequence.none
        if trace.isOn {
            var causes: [EventSequence] = []
            for id in readers.prefix(16) {
                if case .readIndex(let read)? = waiting[id]?.work { causes.append(read.waitEvent) }
            }
            event = trace.emit(ReadIndexRequested(batch: confirmations.next, reads: readers.count), because: causes)
        }
        reads.requested = .init(
            batch: confirmations.next, since: now, sentAt: now, readers: readers, event: event)
        reads.confirmations.next += 1
        sendReadIndexRequest(&consensus, into: &output)
    }

    private mutating func sendReadIndexRequest(_ consensus: inout ConsensusHalf, into output: inout Output) {
        let number = numbers.next()
        if reads.requested?.firstContext == 0 { reads.requested?.firstContext = number }
        reads.requested?.context = number
        reads.requested?.sentAt = now
        trace.cause = reads.requested?.event ?? .none
        let context = ByteSlice(backward: 8) { bytes in
            for shift in stride(from: 0, to: 64, by: 8) { bytes.prepend(UInt8(truncatingIfNeeded: number >> shift)) }
        }
        consensus.step(.readIndex(context: context), into: &output)
        trace.cause = .none
    }

    /// Raft reports the ReadIndex of a request.
    mutating func readIndexKnown(at index: LogIndex, _ context: ByteSlice, into output: inout Output) {
        // Member-R2. All reads of the batch arrived before its first attempt, so the index of any attempt is valid.
        let number: UInt64 = context.count == 8 ? context.view.bigEndian(at: 0) : 0
        guard let request = reads.requested, number >= request.firstContext, number <= request.context else {
            reads.slowAttempts += 1
            return
        }
        reads.requested = nil
        (reads.confirmations.confirmedAt, reads.confirmations.last) = (request.since, request.batch)
        leaseCalls.retry(at: now)
        let event = trace.emit(
            ReadIndexKnown(batch: request.batch, index: index, applied: applied), because: request.event)
        reads.known.append(.init(index: index, readers: request.readers[...], event: event))
        serveAppliedReads(into: &output)
    }

    var hasAppliedReads: Bool { reads.known.first.map { $0.index <= applied } ?? false }

    /// Answers the reads whose index is applied now. A hundred thousand may wait for one index, so it can take many
    /// turns.
    mutating func serveAppliedReads(into output: inout Output) {
        while hasAppliedReads, !hasFailed, turn.answeredReads < options.work.reads {
            let (known, before) = (reads.known[0], trace.cause)
            let readers = known.readers.prefix(options.work.reads - turn.answeredReads)
            turn.answeredReads += readers.count
            reads.known[0].readers = known.readers.dropFirst(readers.count)
            if reads.known[0].readers.isEmpty { reads.known.removeFirst() }
            for id in readers {
                guard let (request, read) = takeRead(id) else { continue }
                if let error = known.error ?? rejection(ofWaiting: read.method, by: read.identity) {
                    reject(id, error, arrival: request.arrival, into: &output)
                } else {
                    trace.cause = known.event
                    serve(read, request, into: &output)
                }
            }
            trace.cause = before
        }
    }

    /// Nil if the read was cancelled.
    private mutating func takeRead(_ id: RequestID) -> (WaitingRequests.Request, LinearizableRead)? {
        guard let request = waiting.take(id), case .readIndex(let read) = request.work else { return nil }
        reads.remove(read)
        return (request, read)
    }

    private mutating func serve(
        _ read: LinearizableRead, _ request: WaitingRequests.Request, into output: inout Output
    ) {
        let (id, arrival, message) = (request.id, request.arrival, read.message)
        (identity, connection) = (read.identity, read.connection)
        defer { identity = Identity() }
        do throws(WireError) {
            switch read.method {
            case .range, .rangeStream:
                serveRange(
                    try RangeRequest.View(decoding: message.view), id, isStream: read.method == .rangeStream,
                    arrival: arrival, because: read.waitEvent, into: &output)
            case .txn:
                let txn = try TxnRequest.View(decoding: message.view)
                if RequestCheck.isReadOnly(txn) {
                    serveTxn(txn, message.view, id, arrival: arrival, because: read.waitEvent, into: &output)
                } else {
                    try proposeDisputed(txn, message.view, id, arrival, into: &output)
                }
            case .downgrade:
                serveDowngrade(try DowngradeRequest(decoding: message.view), id, arrival: arrival, into: &output)
            case .command: logIn(try AuthenticateRequest(decoding: message.view), id, arrival: arrival, into: &output)
            default: serveMembers(id, arrival: arrival, into: &output)
            }
        } catch {
            preconditionFailure("a request that was decoded before cannot be decoded again: \(error)")
        }
        withExtendedLifetime(message) {}
    }

    // MARK: Timeouts

    /// Rejects all reads that wait for the request in progress.
    mutating func failRequestedReads(_ error: APIError, into output: inout Output) {
        guard let request = reads.requested else { return }
        reads.requested = nil
        reads.failedRequests += 1
        reads.known.insert(.init(index: .zero, readers: request.readers[...], event: .none, error: error), at: 0)
        serveAppliedReads(into: &output)
    }

    /// Rejects the reads of the request in progress after the request timeout. They also fail when the leader changes:
    /// etcd clients expect that error and try again.
    mutating func expireReads(into output: inout Output) {
        guard let since = reads.requested?.since, now >= since + options.requestMilliseconds else { return }
        reads.slowAttempts += 1
        failRequestedReads(.timeout, into: &output)
    }
}
