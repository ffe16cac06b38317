// SlicedReads.swift: scheduling reads that may be large, and sending their responses to slow clients.
//
// A member runs on a single thread. If it served a range of a million keys in one go, heartbeats would stall for half a
// second. So a read runs one slice at a time, as described in MVCC/Ranges/Reader.swift. What happens next depends on
// what the slice produced:
//
//     nothing to send yet         the read joins a queue, which is served round-robin by connection
//     the whole response          the call ends. Most reads get here in their first slice, which `begin` runs
//     the response's size,        the read is paused until the client is ready for more, at which point the shell
//     or a piece of it            calls `continueStream`
//
// An unfinished read ties up two resources, so we limit both. One is memory: if all reads together use too much, some
// of them fail with `too many requests` (see `freeMemory`). The other is history: compaction can't delete revisions
// that a read still needs, and the database file grows in the meantime. So we abort a response when:
//
//     the client has read nothing for 70 s (ten request timeouts)
//     the client has read nothing for 7 s and is blocking a compaction
//     the read is blocking a compaction that has waited 70 s, or 7 s if the read is a paused RangeStream
//
// IN ETCD    server/etcdserver/v3_server.go: Range. A long read only ties up its own goroutine.
// READ NEXT  ReadKinds.swift
// SHOWN BY   LongReadTests, StreamTests, ExpensiveRequestTests

import Apply
import Bytes
import Containers
import EtcdAPI
import Identifiers
import MVCC
import Trace
import Work

/// A read that can be run one slice at a time.
protocol LongRead: AnyObject {
    /// Runs until the read finishes or `budget` is spent, and appends anything that's ready to send to `bytes`.
    func runSlice(_ shared: inout SharedState, _ budget: inout Budget, into bytes: inout ByteBuffer) throws(StoreError)
        -> SliceOutput
    /// How much memory the read holds on to between slices.
    var heldBytes: Int { get }
    /// Releases the revisions and pages that the read has pinned. Called whether it finished or was aborted.
    func end(_ shared: inout SharedState)
    /// Whether this is the response to a write. If so, the write has already been applied, even if the read fails.
    var isWrite: Bool { get }
    /// The oldest revision that the read protects from compaction, and whether it's a RangeStream. Nil if a slow client
    /// can't make this read hold up a compaction.
    var history: (oldest: Revision, isStream: Bool)? { get }
}

extension LongRead {
    func end(_: inout SharedState) {}
    var isWrite: Bool { false }
    var history: (oldest: Revision, isStream: Bool)? { nil }
}

/// Schedules the reads that are in progress, and enforces their memory limit and timeouts.
struct SlicedReads {
    /// A read in progress, as stored in the table of waiting requests.
    final class Read {
        fileprivate let operation: any LongRead
        /// The trace event that led to this read.
        fileprivate let cause: EventSequence
        /// Its share of `SlicedReads.heldBytes`.
        fileprivate var heldBytes = 0
        /// The total size of the response, once it's been measured and reported to the shell.
        fileprivate var byteCount: Int?
        /// When the read started waiting for its client, or nil if it isn't paused.
        fileprivate var pausedSince: Int64?

        fileprivate init(_ operation: any LongRead, because cause: EventSequence) {
            self.operation = operation
            self.cause = cause
        }
    }

    /// Every unfinished read, whether it's queued or paused.
    private var all: Set<RequestID> = []
    /// The reads that are ready for another slice, grouped by connection. It may still list reads that have ended.
    private var queue = FairQueue<UInt64, RequestID>()
    /// The total memory that reads are holding between slices.
    private(set) var heldBytes = 0
    /// The compaction that reads are blocking, if any, and when it started waiting.
    private var blockedCompaction: (target: Revision, since: Int64)?
    /// When to next look for timeouts. There can be thousands of reads, so we only scan them once per tick.
    private var nextCheck = Int64.min

    var count: Int { all.count }
    var hasWork: Bool { !queue.isEmpty }

    /// Starts a read and runs its first slice immediately, so a short read doesn't have to queue behind long ones.
    mutating func begin(
        _ operation: any LongRead, for call: Call, because cause: EventSequence, _ shared: inout SharedState,
        into output: inout Output
    ) {
        var slice = shared.turn.firstSlice
        runSlice(Read(operation, because: cause), call, &slice, &shared, into: &output)
        shared.turn.charge(slice)
    }

    /// Like `begin`, but the read waits in the queue for its first slice.
    mutating func enqueue(_ operation: any LongRead, for call: Call, _ shared: inout SharedState) {
        all.insert(call.id)
        shared.wait(call, for: .slices(Read(operation, because: call.arrival)))
        queue.append(call.id, of: call.connection.number)
    }

    /// Aborts reads that have timed out, then runs slices of queued reads. Call it once per turn.
    mutating func runSlices(_ shared: inout SharedState, into output: inout Output) {
        endSlowReads(&shared, into: &output)

        // All reads share one budget, so the turn doesn't get longer when more of them are waiting. The queue rotates
        // between connections, so a client with a thousand reads can't starve a client with one.
        var rest = shared.turn.remainingBudget
        while !rest.isSpent, !shared.hasFailed, let (_, id) = queue.popFirst() {
            rest.spend()
            guard let request = shared.waiting[id], case .slices(let read) = request.work else { continue }

            // A long response takes two passes: one to measure it, since its length is sent first, and one to send it
            // (Response.swift). In the second pass each slice produces one piece, so the budget also sets the piece
            // size.
            var slice = read.byteCount == nil ? shared.turn.slice : shared.options.work.budget(Self.pieceWork(shared))
            runSlice(read, request.call, &slice, &shared, into: &output)
            rest.spend(slice.spent)
        }
        shared.turn.charge(rest)
    }

    /// The budget for one piece of a response, which caps it at 500 KB plus one key-value pair.
    private static func pieceWork(_ shared: borrowing SharedState) -> Int { max(1, shared.options.work.slice / 2) }

    /// Runs one slice of a read and passes its output to the shell. The read ends up queued, paused or ended.
    private mutating func runSlice(
        _ read: Read, _ call: Call, _ slice: inout Budget, _ shared: inout SharedState, into output: inout Output
    ) {
        let start = output.bytes.count
        do throws(StoreError) {
            let result = try read.operation.runSlice(&shared, &slice, into: &output.bytes)
            let count = output.bytes.count - start

            // If there's more to do, keep the read for later. One that produced output is paused until its client is
            // ready for more. Without this backpressure, a slow client's entire response would pile up in memory. The
            // read may also be aborted here for exceeding the memory limit, in which case we discard this slice's
            // bytes.
            guard result.isLast || keep(read, call, isPaused: result != .nothing, &shared, into: &output) else {
                return output.bytes.truncate(to: start)
            }

            // Tell the shell what the slice produced.
            switch result {
            case .nothing: break
            case .whole: output.reply(call.id, since: start)
            case .size(let byteCount, let excess):
                // The measuring pass is done. The shell also needs to know how big a piece can get, so it can wait
                // until it has memory for one. That's a kilobyte per work unit, plus however far a piece can overshoot.
                read.byteCount = byteCount
                let pieceBytes = min(byteCount, Self.pieceWork(shared) << 10 + excess)
                output.effects.append(.measured(call.id, byteCount: byteCount, pieceBytes: pieceBytes))
            case .piece(let isLast): output.effects.append(.piece(call.id, from: start, count: count, isLast: isLast))
            case .message: output.effects.append(.streamMessage(call.id, from: start, count: count))
            }
            guard result.isLast else { return }
            shared.reportCompletion(of: call, byteCount: read.byteCount ?? count, because: read.cause)
        } catch {
            output.bytes.truncate(to: start)
            shared.readFailed(error, for: call, into: &output)
        }

        // The read has either finished or failed, so release everything it holds.
        shared.waiting.take(call.id)
        forget(read, of: call.id, &shared)
    }

    /// Queues or pauses an unfinished read and accounts for its memory. Returns false if it had to be aborted to stay
    /// within the memory limit.
    private mutating func keep(
        _ read: Read, _ call: Call, isPaused: Bool, _ shared: inout SharedState, into output: inout Output
    ) -> Bool {
        if all.insert(call.id).inserted { shared.wait(call, for: .slices(read)) }
        if isPaused { read.pausedSince = shared.now } else { queue.append(call.id, of: call.connection.number) }
        let growth = read.operation.heldBytes - read.heldBytes
        read.heldBytes += growth
        heldBytes += growth
        if growth > 0, heldBytes > shared.options.readBytes { freeMemory(for: read, call, &shared, into: &output) }
        return all.contains(call.id)
    }

    /// Puts a paused read back in the queue. Call it when the client is ready for the next piece or stream message.
    mutating func resume(_ id: RequestID, _ shared: borrowing SharedState) {
        guard let request = shared.waiting[id], case .slices(let read) = request.work, read.pausedSince.take() != nil
        else { return }
        queue.append(id, of: request.call.connection.number)
    }

    // MARK: Limits

    /// Aborts one or more reads after `grown` has pushed their total memory over the limit.
    private mutating func freeMemory(
        for grown: Read, _ call: Call, _ shared: inout SharedState, into output: inout Output
    ) {
        let limit = shared.options.readBytes

        // By default, we abort the read that just grew.
        var victims = [(call: call, read: grown)]

        // On its own, that would let one greedy client fill the memory and make everyone else's reads fail. So if this
        // read's connection has only a few short requests, and the read needs no more than half the limit, we go after
        // the heaviest users instead. Add up each connection's memory, and put the reads of the largest ones first.
        if call.connection.hasFewRequests, grown.heldBytes <= limit / 2 {
            victims = sortedReads(shared).filter { $0.read.heldBytes > 0 }
            var bytes: [UInt64: Int] = [:]
            for (call, read) in victims { bytes[call.connection.number, default: 0] += read.heldBytes }
            victims.sort { bytes[$0.call.connection.number, default: 0] > bytes[$1.call.connection.number, default: 0] }
        }

        // Abort victims until an eighth of the limit is free, or we run out of them. If we stopped right at the limit,
        // the next read to grow would make us sort them all again.
        for (call, read) in victims where heldBytes > limit - limit / 8 {
            end(call.id, &shared)

            // If this is the response to a write, the write has already been applied. `too many requests` would tell
            // the client that it wasn't, and a retry would apply it twice. A timeout says that the outcome is unknown.
            shared.reject(call, read.operation.isWrite ? .timeout : .tooManyRequests, into: &output)
        }
    }

    /// Aborts reads that have exceeded one of the timeouts in the file header.
    private mutating func endSlowReads(_ shared: inout SharedState, into output: inout Output) {
        // Track how long reads have been blocking a compaction. The timer resets as soon as it's unblocked.
        let target = shared.state.store.blockedCompaction
        if target != blockedCompaction?.target { blockedCompaction = target.map { ($0, shared.now) } }
        guard !all.isEmpty, shared.now >= nextCheck else { return }
        nextCheck = shared.now + shared.options.tickMilliseconds

        // A set's iteration order varies between runs, so sort the expired reads to keep simulations deterministic.
        for id in all.filter({ error(forSlow: $0, shared) != nil }).sorted(by: { $0.rawValue < $1.rawValue }) {
            guard let error = error(forSlow: id, shared), let call = end(id, &shared) else { continue }
            shared.reject(call, error, into: &output)
        }
    }

    /// Returns the error to abort a read with if it has taken too long, or nil if it can continue.
    private func error(forSlow id: RequestID, _ shared: borrowing SharedState) -> APIError? {
        guard case .slices(let read)? = shared.waiting[id]?.work else { return nil }
        let now = shared.now
        let timeout = shared.options.requestMilliseconds

        // A client that has stopped reading can't hold on to its memory forever, even if nothing is waiting for it.
        let paused = now - (read.pausedSince ?? now)
        if paused > 10 * timeout { return .timeout }

        // The stricter timeouts only apply if this read is blocking a compaction, by needing a revision older than the
        // compaction's target. A later compaction that's still queued doesn't count.
        guard let (target, since) = blockedCompaction, let history = read.operation.history, history.oldest < target
        else { return nil }

        // A paused RangeStream gets one request timeout, counted from when it paused or when the compaction started
        // waiting, whichever was first. Then its client is told that the revision has been compacted.
        if history.isStream, read.pausedSince != nil { return max(paused, now - since) > timeout ? .compacted : nil }

        // Any other read can continue while its client keeps reading, but only for ten timeouts. Otherwise a client
        // that took one piece every few seconds could stall the compaction for as long as its response lasted.
        return paused > timeout || now - since > 10 * timeout ? .timeout : nil
    }

    // MARK: Ending

    /// Releases the memory, revisions and pages of a read that has left the table of waiting requests.
    mutating func forget(_ read: Read, of id: RequestID, _ shared: inout SharedState) {
        if !all.isEmpty { all.remove(id) }
        heldBytes -= read.heldBytes
        read.operation.end(&shared)
    }

    /// Aborts every read, including unfinished responses to writes. Call it when a leader's snapshot replaces the
    /// database.
    mutating func endAll(_ shared: inout SharedState, into output: inout Output) {
        for (call, read) in sortedReads(shared) {
            end(call.id, &shared)

            // `leader changed` invites a retry, which would apply a write twice, so a write gets a timeout instead.
            shared.reject(call, read.operation.isWrite ? .timeout : .leaderChanged, into: &output)
        }
    }

    /// Removes a read and releases its resources. Returns its call, which still needs a response.
    @discardableResult
    private mutating func end(_ id: RequestID, _ shared: inout SharedState) -> Call? {
        guard let request = shared.waiting.take(id), case .slices(let read) = request.work else { return nil }
        forget(read, of: id, &shared)
        return request.call
    }

    /// Returns all reads sorted by request ID, which keeps simulations deterministic.
    private func sortedReads(_ shared: borrowing SharedState) -> [(call: Call, read: Read)] {
        var reads: [(call: Call, read: Read)] = []
        for id in all.sorted(by: { $0.rawValue < $1.rawValue }) {
            if let request = shared.waiting[id], case .slices(let read) = request.work {
                reads.append((request.call, read))
            }
        }
        return reads
    }
}
