// PacedReads.swift: responses that leave as fast as their clients read.
//
// A long response is never in memory as a whole (MVCC/Responses/LongResponses.swift). After each piece, its read is PAUSED until the
// shell asks for the next one:
//
//     member     measure ... | paused         | read | paused        | read | paused     | read
//     effect                 measured                piece                  piece               piece, the last
//     shell                    finds memory,           the client             ...
//                              continueStream          has read it, continueStream
//
// RangeStream, a call of etcd 3.7, works in the same way. But each of its pieces is a message, so nothing is measured.
//
// SLOW CLIENTS. While a read is paused, no compaction can remove what it will read next, and the file grows. A client
// therefore loses its response, and has to ask again:
//
//     if it reads nothing                                       after ten request timeouts (70 s)
//     if it reads nothing, and a compaction waits for it        after one (7 s)
//     if it reads, and a compaction waits for it                after ten; for RangeStream after one
//
// READ NEXT  Compacting.swift

import Bytes
import EtcdAPI
import Identifiers
import MVCC
import StateMachine
import Trace
import Work

struct PausedReads {
    /// The size of a message of RangeStream.
    fileprivate static let messageBytes = threshold(256 << 10, atLeast: 1)

    /// The reads that wait for their clients, and since when.
    fileprivate var since: [RequestID: Int64] = [:]
    /// Since when a compaction has waited for reads.
    fileprivate var compactionWaitsSince: Int64?
    /// There can be thousands of them, so they are examined only once per tick.
    fileprivate var nextCheck = Int64.min

    var isEmpty: Bool { since.isEmpty }
    var requests: [RequestID] { since.keys.sorted { $0.rawValue < $1.rawValue } }

    @discardableResult
    mutating func remove(_ id: RequestID) -> Bool { since.removeValue(forKey: id) != nil }
}

extension ServingHalf {
    /// The work for one piece of a long response, which limits it to 500 KB and one more pair.
    private var pieceWork: Int { max(1, options.work.slice / 2) }

    /// Tells the shell the size of a long response.
    mutating func announce(_ cursor: ResponseCursor, to id: RequestID, into output: inout Output) {
        let byteCount = cursor.beginSending()
        let pieceBytes = min(byteCount, pieceWork << 10 + cursor.largestPair)
        output.effects.append(.measured(id, byteCount: byteCount, pieceBytes: pieceBytes))
        pause(id)
    }

    /// Sends the next piece of a long response, unless the slice has found no pair.
    mutating func sendPiece(
        of cursor: ResponseCursor, to id: RequestID, _ slice: inout Budget, into output: inout Output
    ) throws(StoreError) -> Completion {
        var piece = Budget(pieceWork)
        let start = output.bytes.count
        let progress = try state.send(cursor, &piece, into: &output.bytes)
        slice.spend(piece.spent)
        let (count, isLast) = (output.bytes.count - start, progress == .finished)
        if count > 0 || isLast { output.effects.append(.piece(id, from: start, count: count, isLast: isLast)) }
        if count > 0, !isLast { pause(id) }
        return progress
    }

    /// Sends the pairs of a RangeStream as a message, if they are enough.
    mutating func sendMessage(of cursor: RangeCursor, to id: RequestID, into output: inout Output) {
        guard cursor.pairs.count >= PausedReads.messageBytes else { return }
        let start = output.bytes.count
        cursor.takePiece(header: nil, into: &output.bytes)
        output.effects.append(.replyPart(id, from: start, count: output.bytes.count - start))
        pause(id)
    }

    private mutating func pause(_ id: RequestID) { pausedReads.since[id] = now }

    func isPaused(_ id: RequestID) -> Bool { pausedReads.since[id] != nil }

    mutating func continueStream(_ id: RequestID) {
        if pausedReads.remove(id), case .slices(let read)? = waiting[id]?.work { schedule(read, id) }
    }

    /// Ends the reads whose clients are too slow, by the table above.
    mutating func endSlowReads(into output: inout Output) {
        let isAwaited = state.store.isCompacting && state.store.isCompactionWaiting
        pausedReads.compactionWaitsSince = isAwaited ? pausedReads.compactionWaitsSince ?? now : nil
        guard !pausedReads.isEmpty, now >= pausedReads.nextCheck else { return }
        pausedReads.nextCheck = now + options.tickMilliseconds
        for id in pausedReads.requests {
            guard let request = waiting[id], case .slices(let read) = request.work, let since = pausedReads.since[id],
                let error = error(for: read.operation, pausedSince: since)
            else { continue }
            waiting.take(id)
            abandon(read, id)
            reject(id, error, arrival: request.arrival, into: &output)
        }
    }

    private func error(for operation: LongRead.Operation, pausedSince since: Int64) -> APIError? {
        let (soon, late) = (options.requestMilliseconds, 10 * options.requestMilliseconds)
        if now - since > late { return .timeout }
        guard let awaited = pausedReads.compactionWaitsSince else { return nil }
        switch operation {
        case .stream(let cursor, _) where cursor.at < state.store.compacted:
            return now - min(since, awaited) > soon ? .compacted : nil
        case .response(let cursor) where cursor.needsHistory(before: state.store.compacted):
            return now - since > soon || now - awaited > late ? .timeout : nil
        default: return nil
        }
    }
}
