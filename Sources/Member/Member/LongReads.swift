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
// WRITES. The response to a transaction or a deletion is also written here, if it is long. The entry itself is applied
// before, on all members (Applying.swift).
//
// STREAMS. RangeStream, a call of etcd 3.7, is a range whose response consists of several messages, so that the member
// need not keep all of it. After each message, the member waits until the client has read enough (`continueStream`).
//
// READ NEXT  Compacting.swift

import Auth
import Backend
import BoltFile
import Bytes
import Containers
import EtcdAPI
import Identifiers
import MVCC
import Protobuf
import StateMachine
import Trace

/// A read that is executed in slices.
struct LongRead {
    enum Operation {
        /// A range over many keys.
        case range(RangeCursor)
        /// The same, with a response in several messages.
        case stream(RangeCursor)
        /// The response to a transaction or a deletion.
        case txn(TxnCursor)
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
        /// A list of all users or roles.
        case names(NameList)
    }

    let operation: Operation
    /// The trace event that caused the read.
    let cause: EventSequence
    /// The owner of its turns.
    fileprivate let connection: UInt64
    /// Since when a stream has waited for its client. Nil while it can continue.
    fileprivate var pausedSince: Int64?

    /// Whether this is a stream of the keys at an earlier revision.
    fileprivate func isStream(before revision: Revision) -> Bool {
        if case .stream(let cursor) = operation { cursor.at < revision } else { false }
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

struct LongReads {
    /// The reads that can continue. Some may have been cancelled.
    fileprivate var queue = FairQueue<UInt64, RequestID>()
    /// Streams that wait for their clients.
    fileprivate var paused: Set<RequestID> = []
    /// What takes too long to free at once: cancelled ranges with many keys, and the users of a replaced database. Each
    /// turn frees one element.
    var discarded: [Any] = []
    /// Since when a compaction has waited for them.
    fileprivate var delaysSince: Int64?
    /// The hash that the leader compares with those of the other members (DataChecks.swift).
    fileprivate var comparison: HashCursor?

    /// How many slices are done in one turn, and how many cancelled reads are removed.
    fileprivate static let slicesPerTurn = 4
    fileprivate static let removalsPerTurn = 1_000
    /// The approximate size of the messages of a stream.
    fileprivate static let streamedBytes = 256 << 10
    /// Longer responses are not copied into the turn's output.
    fileprivate static let longReplyBytes = 1 << 20
    /// A cancelled range that has collected more keys frees them in slices.
    fileprivate static let keysFreedAtOnce = 10_000

    var hasWork: Bool { !queue.isEmpty || comparison != nil || !discarded.isEmpty }
    var hasPausedStreams: Bool { !paused.isEmpty }
    var isComparing: Bool { comparison != nil }

    mutating func beginComparison(_ cursor: HashCursor) { comparison = cursor }
}

extension Member {
    // MARK: Beginning

    /// Serves a range from this member's data: at once if it is short, otherwise in slices.
    mutating func serveRange(
        _ request: RangeRequest.View, _ id: RequestID, isStream: Bool, name: EventSequence,
        because cause: EventSequence = .none, into output: inout Output
    ) {
        if checksUsers, let error = state.auth.rejection(of: identity.caller, request) {
            return reject(id, error, name: name, into: &output)
        }
        let start = output.bytes.count
        let header = header
        do throws(StoreError) {
            if isStream {
                let cursor = try state.store.openRange(streaming: request, header: header)
                return read(.stream(cursor), id, name, because: cause)
            }
            let cursor = try state.range(request, header: header, budget: firstSlice, into: &output.bytes)
            if let cursor {
                read(.range(cursor), id, name, because: cause)
            } else {
                reply(id, since: start, name: name, because: cause, into: &output)
            }
        } catch {
            readFailed(error, id, since: start, name: name, into: &output)
        }
    }

    /// Serves a transaction that only reads.
    mutating func serveTxn(
        _ request: TxnRequest.View, _ message: ByteView, _ id: RequestID, name: EventSequence,
        because cause: EventSequence = .none,
        into output: inout Output
    ) {
        if checksUsers, let error = state.auth.rejection(of: identity.caller, request) {
            return reject(id, error, name: name, into: &output)
        }
        let start = output.bytes.count
        let header = header
        do throws(StoreError) {
            let cursor = try state.readTxn(
                request, message, header: header, budget: firstSlice, into: &output.bytes)
            respond(id, name, cursor, since: start, because: cause, into: &output)
        } catch {
            readFailed(error, id, since: start, name: name, into: &output)
        }
    }

    /// Responds to the transaction or deletion that was applied last. `data` is that of its entry.
    mutating func answer(
        _ id: RequestID, _ name: EventSequence, toWriteIn data: ByteSlice, because cause: EventSequence,
        into output: inout Output
    ) {
        let start = output.bytes.count
        let header = header
        do throws(StoreError) {
            let cursor = try state.reply(
                toWriteIn: data, header: header, budget: firstSlice, into: &output.bytes)
            respond(id, name, cursor, since: start, because: cause, into: &output)
        } catch {
            readFailed(error, id, since: start, name: name, into: &output)
        }
    }

    /// Sends what was written since `start`, or lets the cursor write the response in slices.
    private mutating func respond(
        _ id: RequestID, _ name: EventSequence, _ cursor: TxnCursor?, since start: Int, because cause: EventSequence,
        into output: inout Output
    ) {
        if let cursor { return read(.txn(cursor), id, name, because: cause) }
        reply(id, since: start, name: name, because: cause, into: &output)
    }

    /// Begins to compute the hash of all keys.
    mutating func beginHash(
        _ request: HashKVRequest, _ id: RequestID, name: EventSequence, into output: inout Output
    ) {
        do throws(StoreError) {
            read(.keys(try state.store.openHash(at: request.revision)), id, name, because: name)
        } catch {
            readFailed(error, id, since: output.bytes.count, name: name, into: &output)
        }
    }

    /// Begins to compute the hash of the whole file, which contains everything applied before the request.
    mutating func hashFile(for id: RequestID, into output: inout Output) {
        guard let request = waiting[id] else { return }
        let version = pinned()
        do throws(BoltError) {
            read(.file(try FileHash(of: version)), id, request.name, because: request.name)
        } catch {
            fail("the database cannot be read: \(error)", into: &output)
        }
    }

    /// Executes an operation in slices, from the next turn on.
    mutating func read(
        _ operation: LongRead.Operation, _ id: RequestID, _ name: EventSequence, because cause: EventSequence
    ) {
        let read = LongRead(operation: operation, cause: cause, connection: connection)
        waiting.add(id, name, at: now, .slices(read))
        longReads.queue.append(id, of: connection)
    }

    /// Rejects an invalid read. If the file could not be read, stops the member.
    mutating func readFailed(
        _ error: StoreError, _ id: RequestID, since start: Int, name: EventSequence, into output: inout Output
    ) {
        output.bytes.truncate(to: start)
        if case .rejected(let rejection) = error {
            reject(id, rejection, name: name, into: &output)
        } else {
            fail("the database cannot be read: \(error)", into: &output)
        }
    }

    // MARK: Slices

    /// Advances the next few reads by one slice each, as long as this turn has time.
    ///
    /// The connections take turns, whatever number of reads they have. Each pass of the event loop does four slices, so
    /// every connection makes progress, and a pass does not take longer when more reads wait.
    mutating func stepLongReads(into output: inout Output) {
        stepComparison(into: &output)
        _ = longReads.discarded.popLast()
        var (slices, removals) = (0, 0)
        while slices < LongReads.slicesPerTurn, slices == 0 || workLeft > 0, removals < LongReads.removalsPerTurn,
            failure == nil, let (owner, id) = longReads.queue.popFirst()
        {
            guard let request = waiting[id], case .slices(var read) = request.work else {
                removals += 1
                continue
            }
            slices += 1
            switch step(read, request, into: &output) {
            case .continues: longReads.queue.append(id, of: owner)
            case .ended: break
            case .waitsForClient:
                read.pausedSince = now
                waiting.update(id, .slices(read))
                longReads.paused.insert(id)
            }
        }
    }

    private enum Progress { case continues, ended, waitsForClient }

    private mutating func step(
        _ read: LongRead, _ request: WaitingRequests.Request, into output: inout Output
    ) -> Progress {
        let (start, budget) = (output.bytes.count, options.sliceKeys)
        do throws(StoreError) {
            switch read.operation {
            case .range(let cursor):
                guard try state.step(cursor, budget: budget) else { return .continues }
                if finish(request, read, cursor.reply, into: &output) { return .ended }
            case .txn(let cursor):
                guard try state.step(cursor, budget: budget) else { return .continues }
                if finish(request, read, cursor.reply, into: &output) { return .ended }
            case .stream(let cursor):
                let isLast = try state.step(cursor, budget: budget)
                guard isLast || cursor.reply.byteCount >= LongReads.streamedBytes else { return .continues }
                cursor.takePiece(into: &output.bytes)
                if !isLast {
                    output.effects.append(.replyPart(request.id, from: start, count: output.bytes.count - start))
                    return .waitsForClient
                }
            case .keys(let cursor):
                guard try state.step(cursor, budget: budget) else { return .continues }
                cursor.response(header).encode(into: &output.bytes)
            case .file(let file):
                guard try file.isDone(after: budget) else { return .continues }
                HashResponse(header: responseHeader, hash: file.hash.hash).encode(into: &output.bytes)
                unpin(file.version)
            case .leases(let list):
                guard try step(list) else { return .continues }
                if finish(request, read, list.reply, into: &output) { return .ended }
            case .leaseKeys(let list):
                guard try step(list) else { return .continues }
                if finish(request, read, list.reply, into: &output) { return .ended }
            case .names(let list):
                guard step(list) else { return .continues }
                if finish(request, read, list.reply, into: &output) { return .ended }
            case .renewal(let renewal):
                guard try step(&renewal.check) else { return .continues }
                waiting.take(request.id)
                begin(renewal.call, into: &output)
                return .ended
            }
            waiting.take(request.id)
            reply(request.id, since: start, name: request.name, because: read.cause, into: &output)
        } catch {
            waiting.take(request.id)
            readFailed(error, request.id, since: start, name: request.name, into: &output)
        }
        return .ended
    }

    /// Adds the next names to a list. Returns true when it contains all of them.
    private mutating func step(_ list: NameList) -> Bool {
        let limit = turnWork + options.sliceKeys
        repeat {
            guard let work = list.step() else { return true }
            turn.count(work)
        } while turnWork < limit
        return false
    }

    /// Sends a long response. A shorter one is only copied to the output. Returns whether it was sent.
    ///
    /// If a response that was written in slices has more than 1 MiB, it stays in the buffers of its cursor, which the
    /// shell sends.
    private mutating func finish(
        _ request: WaitingRequests.Request, _ read: LongRead, _ parts: ReplyParts, into output: inout Output
    ) -> Bool {
        guard parts.byteCount > LongReads.longReplyBytes else {
            parts.takeAll(into: &output.bytes)
            return false
        }
        waiting.take(request.id)
        reply(request.id, with: parts, name: request.name, because: read.cause, into: &output)
        return true
    }

    private mutating func stepComparison(into output: inout Output) {
        guard let cursor = longReads.comparison else { return }
        do throws(StoreError) {
            guard try state.step(cursor, budget: options.sliceKeys) else { return }
            output.effects.append(.compareHash(cursor.result))
            longReads.comparison = nil
        } catch {
            fail("the database cannot be read: \(error)", into: &output)
        }
    }

    // MARK: Streams

    /// Continues a stream, because its client has read most of the last message.
    package mutating func continueStream(_ id: RequestID) {
        guard longReads.paused.remove(id) != nil, case .slices(var read)? = waiting[id]?.work else { return }
        read.pausedSince = nil
        waiting.update(id, .slices(read))
        longReads.queue.append(id, of: read.connection)
    }

    /// Ends the streams for which a compaction waits, if it has waited for a long time, or if their clients have read
    /// nothing for as long.
    ///
    /// While a stream waits, no compaction can remove what its client will read next. The client therefore gets an
    /// error after a few seconds, even if it reads. etcd does not wait for clients at all.
    mutating func endSlowStreams(into output: inout Output) {
        guard state.store.isCompacting, state.store.isCompactionWaiting else {
            longReads.delaysSince = nil
            return
        }
        guard !longReads.paused.isEmpty else { return }
        let limit = now - options.requestMilliseconds
        let begin = longReads.delaysSince ?? now
        longReads.delaysSince = begin
        for id in longReads.paused {
            guard let request = waiting[id], case .slices(let read) = request.work, let since = read.pausedSince,
                read.isStream(before: state.store.compacted), min(since, begin) < limit
            else { continue }
            waiting.take(id)
            abandon(read, id)
            reject(id, .compacted, name: request.name, into: &output)
        }
    }

    // MARK: Ending

    /// Ends a read that has left the table, because it was cancelled or delays a compaction.
    mutating func abandon(_ read: LongRead, _ id: RequestID) {
        longReads.paused.remove(id)
        release(read.operation)
        if case .range(let cursor) = read.operation, cursor.count > LongReads.keysFreedAtOnce {
            longReads.discarded.append(cursor)
        }
    }

    /// Releases the revisions or pages that were kept for a read.
    private mutating func release(_ operation: LongRead.Operation) {
        switch operation {
        case .range(let cursor), .stream(let cursor): state.store.abandon(cursor)
        case .txn(let cursor): state.store.abandon(cursor)
        case .keys(let cursor): state.store.abandon(cursor)
        case .file(let file): unpin(file.version)
        case .leases, .leaseKeys, .renewal, .names: break
        }
    }

    /// Ends all long reads, because the database is replaced.
    mutating func endLongReads(into output: inout Output) {
        var ids = Array(longReads.paused)
        while let (_, id) = longReads.queue.popFirst() { ids.append(id) }
        for id in ids {
            guard let request = waiting.take(id), case .slices(let read) = request.work else { continue }
            release(read.operation)
            reject(id, .leaderChanged, name: request.name, into: &output)
        }
        if let cursor = longReads.comparison { state.store.abandon(cursor) }
        longReads = LongReads()
    }
}

extension FileHash {
    /// Hashes the next pages. Returns true at the end of the file.
    fileprivate func isDone(after pages: Int) throws(StoreError) -> Bool {
        do throws(BoltError) { return try !hash.step(limit: pages) } catch { throw .file(error) }
    }
}
