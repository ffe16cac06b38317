// LongReads.swift: reading a million keys without delaying other requests.
//
// One thread owns the member. If it served a range of a million keys in one go, heartbeats would wait for half a
// second. After a few such reads in a row, the followers could elect another leader. Instead, a long range or hash is a
// cursor, and each turn advances a few cursors by one slice:
//
//     turn 1   get a | put b |  range, keys 1-1000      | respond to a
//     turn 2   get c |       |  range, keys 1001-2000   | respond to b, c
//     ...
//     turn 900                  range, keys ...-900000  | respond to the range
//
// ONE REVISION. A range shows the keys at a single revision, whatever is written between its slices, because the store
// keeps the revisions that an open cursor needs. The same applies to the hash of all keys. The hash of the whole file
// reads a pinned version: the database as of one transaction, whose pages are kept until the hash is finished
// (PinnedVersions.swift).
//
// THE RESULT OF A WRITE may contain ranges, too (MVCC/Responses/Answers.swift). They are read in the same way, after the entry is
// applied. Only the comparisons of a transaction cannot be split: if they are expensive, they need a job.
//
// MEMORY. A cursor keeps at most 128 KB of pairs, and the keys that it sorts. If all cursors together exceed their limit,
// the one that has just begun or grown gets `too many requests`. If its connection holds little, the connections with
// the most memory lose their reads instead.
//
// IN ETCD    server/etcdserver/v3_server.go: Range. A long read keeps only its own goroutine busy.
// READ NEXT  PacedReads.swift

import Auth
import Backend
import BoltFile
import Bytes
import Containers
import EtcdAPI
import Identifiers
import MVCC
import Membership
import Protobuf
import StateMachine
import Trace
import Work

/// A read that is executed in slices.
struct LongRead {
    enum Operation {
        /// The response to a range, a transaction or a deletion.
        case response(ResponseCursor)
        /// A range whose response has several messages, and the header for the last one.
        case stream(RangeCursor, ResponseHeader)
        /// The hash of all keys at a revision.
        case keys(HashCursor)
        /// The hash of the whole file.
        case file(FileHash)
        /// A list of all leases (LeaseLists.swift).
        case leases(LeaseList)
        /// The keys of a lease that has very many.
        case leaseKeys(LeaseKeys)
        /// Whether a user may renew such a lease.
        case renewal(LeaseRenewal)

        /// The error if it cannot get its memory. `too many requests` would claim that a write was not executed.
        fileprivate var lackOfMemory: APIError {
            if case .response(let cursor) = self, cursor.isWrite { .timeout } else { .tooManyRequests }
        }
    }

    let operation: Operation
    /// The trace event that caused the read.
    let cause: EventSequence
    /// The connection of its client. Connections take turns with their slices.
    fileprivate let connection: ClientConnection

    /// The memory that it holds now.
    fileprivate var heldBytes: Int {
        switch operation {
        case .response(let cursor): cursor.heldBytes
        case .stream(let cursor, _): cursor.pairs.capacity
        case .leases(let list): list.reply.byteCount
        case .leaseKeys(let keys): keys.reply.byteCount
        case .keys, .file, .renewal: 0
        }
    }
}

/// The hash of a pinned version of the file.
final class FileHash {
    fileprivate var hash: WholeHash
    fileprivate let version: FrozenVersion

    init(of version: FrozenVersion) throws(BoltError) {
        hash = try WholeHash(of: version, .server)
        self.version = version
    }
}

/// A read-only transaction whose comparisons a job has evaluated.
struct EvaluatedTransaction {
    fileprivate let id: RequestID
    fileprivate let result: Result<OperationResult, StoreError>
}

extension ReplyParts {
    /// A long response is not copied into the turn's output. The shell sends it part by part.
    var isLong: Bool { byteCount > Self.shortBytes }
    private static let shortBytes = threshold(1 << 20, atLeast: 1)
}

struct LongReads {
    /// The reads that can continue. Some may have been cancelled.
    fileprivate var queue = FairQueue<UInt64, RequestID>()
    /// The memory that all reads hold.
    fileprivate(set) var heldBytes = 0
    /// The hash that the leader compares with those of the other members (DataChecks.swift).
    fileprivate var comparison: HashCursor?

    var hasWork: Bool { !queue.isEmpty || comparison != nil }
    var isComparing: Bool { comparison != nil }

    mutating func beginComparison(_ cursor: HashCursor) { comparison = cursor }
}

extension ServingHalf {
    // MARK: Beginning

    /// Serves a range from this member's data: at once if it is short, otherwise in slices.
    mutating func serveRange(
        _ request: RangeRequest.View, _ id: RequestID, isStream: Bool, arrival: EventSequence,
        because cause: EventSequence = .none, into output: inout Output
    ) {
        if checksUsers, let error = state.auth.rejection(of: identity.caller, request) {
            return reject(id, error, arrival: arrival, into: &output)
        }
        let (start, header) = (output.bytes.count, header)
        var slice = turn.firstSlice
        do throws(StoreError) {
            if isStream {
                return read(
                    .stream(try state.store.openRange(streaming: request), responseHeader), id, arrival, because: cause)
            }
            let cursor = try state.range(request, header, &slice, into: &output.bytes)
            reply(id, arrival, since: start, orContinue: cursor, because: cause, into: &output)
        } catch { readFailed(error, id, since: start, arrival: arrival, into: &output) }
        turn.count(slice)
    }

    /// Serves a transaction that only reads.
    mutating func serveTxn(
        _ request: TxnRequest.View, _ message: ByteView, _ id: RequestID, arrival: EventSequence,
        because cause: EventSequence = .none, into output: inout Output
    ) {
        if checksUsers, let error = state.auth.rejection(of: identity.caller, request) {
            return reject(id, error, arrival: arrival, into: &output)
        }
        // In a long turn, even comparisons that would be cheap by themselves add up to too much.
        var cost = Budget(turn.isOverworked ? min(options.work.expensive, 50) : options.work.expensive)
        state.store.estimate(request, &cost)
        turn.count(cost)
        guard !cost.isSpent else {
            if expensive.add(transaction: id, message, over: connection) {
                return waiting.add(id, arrival, at: now, .job(for: identity))
            }
            return reject(id, .tooManyRequests, arrival: arrival, into: &output)
        }
        do throws(StoreError) {
            respond(with: try state.readTxn(request), to: id, arrival, because: cause, into: &output)
        } catch { readFailed(error, id, since: output.bytes.count, arrival: arrival, into: &output) }
    }

    /// In a job: evaluates the next transaction whose client still waits, if its user may still read the keys.
    mutating func evaluateExpensiveTransaction() -> EvaluatedTransaction? {
        while let (id, message) = expensive.takeTransaction() {
            guard case .job(let identity)? = waiting[id]?.work,
                let request = try? TxnRequest.View(decoding: message.view)
            else { continue }
            defer { withExtendedLifetime(message) {} }
            if checksUsers,
                let error = rejection(ofWaiting: .txn, by: identity)
                    ?? state.auth.rejection(of: identity.caller, request)
            {
                return EvaluatedTransaction(id: id, result: .failure(.rejected(error)))
            }
            return EvaluatedTransaction(id: id, result: Result { () throws(StoreError) in try state.readTxn(request) })
        }
        return nil
    }

    /// Continues with such a transaction on the event loop.
    mutating func finish(_ transaction: EvaluatedTransaction, into output: inout Output) {
        guard let request = waiting.take(transaction.id) else { return }
        switch transaction.result {
        case .success(let result):
            respond(with: result, to: request.id, request.arrival, because: request.arrival, into: &output)
        case .failure(let error):
            readFailed(error, request.id, since: output.bytes.count, arrival: request.arrival, into: &output)
        }
    }

    /// Responds with the result of the operation that the store has executed last.
    mutating func respond(
        with result: OperationResult, to id: RequestID, _ arrival: EventSequence, because cause: EventSequence,
        into output: inout Output
    ) {
        let (start, header) = (output.bytes.count, header)
        var slice = turn.firstSlice
        do throws(StoreError) {
            let cursor = try state.respond(with: result, header, &slice, into: &output.bytes)
            reply(id, arrival, since: start, orContinue: cursor, because: cause, into: &output)
        } catch { readFailed(error, id, since: start, arrival: arrival, into: &output) }
        turn.count(slice)
    }

    /// Sends what was written since `start`, or lets the cursor write the response in slices.
    private mutating func reply(
        _ id: RequestID, _ arrival: EventSequence, since start: Int, orContinue cursor: ResponseCursor?,
        because cause: EventSequence, into output: inout Output
    ) {
        guard let cursor else { return reply(id, since: start, arrival: arrival, because: cause, into: &output) }
        read(.response(cursor), id, arrival, because: cause)
        if cursor.heldBytes > 0 { limitMemory(after: id, into: &output) }
    }

    /// Begins to compute the hash of all keys.
    mutating func beginHash(
        _ request: HashKVRequest, _ id: RequestID, arrival: EventSequence, into output: inout Output
    ) {
        do throws(StoreError) {
            read(.keys(try state.store.openHash(at: request.revision)), id, arrival, because: arrival)
        } catch {
            readFailed(error, id, since: output.bytes.count, arrival: arrival, into: &output)
        }
    }

    /// Begins to compute the hash of the whole file, which contains everything applied before the request.
    mutating func hashFile(for id: RequestID, into output: inout Output) {
        guard let request = takeReader(id, of: .hash, into: &output) else { return }
        let version = pinned()
        do throws(BoltError) {
            read(.file(try FileHash(of: version)), id, request.arrival, because: request.arrival)
        } catch {
            fail("the database cannot be read: \(error)", into: &output)
        }
    }

    /// Executes an operation in slices, from the next turn on.
    mutating func read(
        _ operation: LongRead.Operation, _ id: RequestID, _ arrival: EventSequence, because cause: EventSequence
    ) {
        let read = LongRead(operation: operation, cause: cause, connection: connection)
        waiting.add(id, arrival, at: now, .slices(read))
        longReads.heldBytes += read.heldBytes
        schedule(read, id)
    }

    mutating func schedule(_ read: LongRead, _ id: RequestID) {
        longReads.queue.append(id, of: read.connection.number)
    }

    /// Rejects an invalid read. If the file could not be read, stops the member.
    mutating func readFailed(
        _ error: StoreError, _ id: RequestID, since start: Int, arrival: EventSequence, into output: inout Output
    ) {
        output.bytes.truncate(to: start)
        if case .rejected(let rejection) = error {
            reject(id, rejection, arrival: arrival, into: &output)
        } else {
            fail("the database cannot be read: \(error)", into: &output)
        }
    }

    // MARK: Slices

    /// Advances the next reads by one slice each, until the turn's budget is spent. The connections take turns,
    /// whatever number of reads they have, so a turn does not take longer when more reads wait.
    mutating func stepLongReads(into output: inout Output) {
        guard longReads.hasWork else { return }
        stepComparison(into: &output)
        var rest = turn.rest
        while !rest.isSpent, !hasFailed, let (_, id) = longReads.queue.popFirst() {
            var slice = Budget(options.work.slice)
            if let request = waiting[id], case .slices(let read) = request.work {
                runSlice(read, request, &slice, into: &output)
            }
            rest.spend(1 + slice.spent)
        }
        turn.count(rest)
    }

    private mutating func runSlice(
        _ read: LongRead, _ request: WaitingRequests.Request, _ slice: inout Budget, into output: inout Output
    ) {
        let (before, start) = (read.heldBytes, output.bytes.count)
        let result = Result { () throws(StoreError) in try runSlice(read.operation, request.id, &slice, into: &output) }
        longReads.heldBytes += read.heldBytes - before
        switch result {
        case .success(.finished): finish(read, request, into: &output)
        case .success where isPaused(request.id): break
        case .success:
            schedule(read, request.id)
            if read.heldBytes > before { limitMemory(after: request.id, into: &output) }
        case .failure(let error):
            end(read, request.id)
            readFailed(error, request.id, since: start, arrival: request.arrival, into: &output)
        }
    }

    private mutating func runSlice(
        _ operation: LongRead.Operation, _ id: RequestID, _ slice: inout Budget, into output: inout Output
    ) throws(StoreError) -> Completion {
        switch operation {
        case .response(let cursor) where cursor.byteCount != nil:
            return try sendPiece(of: cursor, to: id, &slice, into: &output)
        case .response(let cursor):
            guard try state.runSlice(cursor, &slice) == .finished else { return .unfinished }
            guard cursor.isLong else { return .finished }
            announce(cursor, to: id, into: &output)
            return .unfinished
        case .stream(let cursor, _):
            let progress = try state.runSlice(cursor, &slice)
            if progress != .finished { sendMessage(of: cursor, to: id, into: &output) }
            return progress
        case .keys(let cursor): return try state.runSlice(cursor, &slice)
        case .file(let file): return try file.runSlice(&slice)
        case .leases(let list): return try runSlice(list, &slice)
        case .leaseKeys(let keys): return try runSlice(keys, &slice)
        case .renewal(let renewal): return try runSlice(&renewal.check, &slice)
        }
    }

    /// Sends the response of a read that is finished.
    private mutating func finish(_ read: LongRead, _ request: WaitingRequests.Request, into output: inout Output) {
        end(read, request.id)
        var response = ReplyParts()
        switch read.operation {
        case .response(let cursor):
            guard let size = cursor.byteCount else {
                cursor.writeResponse(into: &response.bytes)
                break
            }
            // The last piece was its reply.
            return reportCompletion(of: request.arrival, byteCount: size, because: read.cause)
        case .stream(let cursor, let header): cursor.takePiece(header: header, into: &response.bytes)
        case .keys(let cursor):
            var hash = cursor.response(header)
            if !versions.announced.has(.newReplies) { hash.hashRevision = .zero }
            hash.encode(into: &response.bytes)
        case .file(let file): HashResponse(header: responseHeader, hash: file.hash.hash).encode(into: &response.bytes)
        case .leases(let list): response = list.reply
        case .leaseKeys(let keys): response = keys.reply
        case .renewal(let renewal): return begin(renewal.call, into: &output)
        }
        if response.isLong {
            return reply(request.id, with: response, arrival: request.arrival, because: read.cause, into: &output)
        }
        let start = output.bytes.count
        response.takeAll(into: &output.bytes)
        reply(request.id, since: start, arrival: request.arrival, because: read.cause, into: &output)
    }

    private mutating func stepComparison(into output: inout Output) {
        guard let cursor = longReads.comparison else { return }
        var slice = Budget(options.work.slice)
        defer { turn.count(slice) }
        do throws(StoreError) {
            guard try state.runSlice(cursor, &slice) == .finished else { return }
            output.effects.append(.compareHash(cursor.result))
            longReads.comparison = nil
        } catch { fail("the database cannot be read: \(error)", into: &output) }
    }

    // MARK: Memory

    /// Call this when a read has begun or grown. It ends reads if all of them together exceed their limit.
    private mutating func limitMemory(after id: RequestID, into output: inout Output) {
        guard longReads.heldBytes > options.readBytes, case .slices(let grown)? = waiting[id]?.work else { return }
        guard grown.connection.holdsLittle, grown.heldBytes <= options.readBytes / 2 else {
            return endForLackOfMemory(id, into: &output)
        }
        var (reads, bytes) = ([(id: RequestID, connection: UInt64)](), [UInt64: Int]())
        for request in waiting.all {
            guard case .slices(let read) = request.work, read.heldBytes > 0 else { continue }
            reads.append((request.id, read.connection.number))
            bytes[read.connection.number, default: 0] += read.heldBytes
        }
        reads.sort { bytes[$0.connection, default: 0] > bytes[$1.connection, default: 0] }
        // It frees an eighth of the limit, so that the reads need not be sorted again for the next one.
        for read in reads where longReads.heldBytes > options.readBytes - options.readBytes / 8 {
            endForLackOfMemory(read.id, into: &output)
        }
    }

    private mutating func endForLackOfMemory(_ id: RequestID, into output: inout Output) {
        guard let request = waiting[id], case .slices(let read) = request.work else { return }
        end(read, id)
        reject(id, read.operation.lackOfMemory, arrival: request.arrival, into: &output)
    }

    // MARK: Ending

    private mutating func end(_ read: LongRead, _ id: RequestID) {
        waiting.take(id)
        abandon(read, id)
    }

    /// Releases the memory, revisions and pages of a read that has left the table of waiting requests.
    mutating func abandon(_ read: LongRead, _ id: RequestID) {
        pausedReads.remove(id)
        longReads.heldBytes -= read.heldBytes
        switch read.operation {
        case .stream(let cursor, _): state.store.abandon(cursor)
        case .response(let cursor): state.store.abandon(cursor)
        case .keys(let cursor): state.store.abandon(cursor)
        case .file(let file): unpin(file.version)
        case .leases, .leaseKeys, .renewal: break
        }
    }

    /// Ends all long reads, because the database is replaced.
    mutating func endLongReads(into output: inout Output) {
        var ids = pausedReads.requests
        while let (_, id) = longReads.queue.popFirst() { ids.append(id) }
        for id in ids {
            guard let request = waiting.take(id), case .slices(let read) = request.work else { continue }
            abandon(read, id)
            reject(id, .leaderChanged, arrival: request.arrival, into: &output)
        }
        if let cursor = longReads.comparison { state.store.abandon(cursor) }
        longReads = LongReads()
    }
}

extension FileHash {
    /// Hashes the next keys.
    fileprivate func runSlice(_ budget: inout Budget) throws(StoreError) -> Completion {
        do throws(BoltError) { return try hash.runSlice(&budget) } catch { throw .file(error) }
    }
}
