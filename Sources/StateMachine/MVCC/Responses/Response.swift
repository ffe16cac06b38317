// Response.swift: from the result of an operation to the bytes for its client, in slices.
//
// A short response is collected and sent as a whole. The store never holds a long one whole. Its client expects one
// message, whose length comes first, as does that of each response within a transaction. But a revision never changes,
// so the same pairs can be read twice:
//
//     1  measure    read all ranges, and add up the sizes. Keep the pairs only while they are few
//     2  lay out    encode the few bytes between the ranges, with all lengths
//     3  send       read the ranges again, one piece whenever the client is ready for it
//
//     response      | header, length | pairs of range 1 ............ | length | pairs of range 2 ...... |
//     in memory       these bytes                 [ one piece ]        these
//
// Fifty clients that list 200 MB each need fifty pieces, not ten gigabytes. A sorted range is also sorted twice, and
// keeps its list of keys meanwhile. RangeStream needs no second pass, because each of its pieces is a message.
//
// RULES    MVCC-L1  Both passes find the same bytes, whatever is written or compacted in between.
//          MVCC-L2  A response keeps compactions from deleting what it reads (MVCC-G1). Continue it to its end, or call
//                   `abandon`.
// IN ETCD    a response is built whole, in a read transaction of the backend, and copied whole when it is encoded.
// READ NEXT  Encoding.swift: the bytes of a response.

package import Backend
package import Bytes
package import Identifiers
import Trace
package import Work

/// What a slice of a read has appended to the buffer.
package enum SliceOutput: Equatable {
    case nothing
    /// The whole response, or the last message of a stream.
    case whole
    /// Nothing yet. The response has this size, and follows in pieces that exceed their budget by at most `excess`.
    case size(Int, excess: Int)
    case piece(isLast: Bool)
    /// A message of a stream that has more.
    case message

    package var isLast: Bool { self == .whole || self == .piece(isLast: true) }
}

package final class Response {
    /// The size of a message of RangeStream.
    private static let messageBytes = threshold(256 << 10, atLeast: 1)

    package let isStream: Bool
    private let header: HeaderFields
    private var result: OperationResult
    /// A transaction whose comparisons have yet to give the result.
    private var undecided: ReadOnlyTxn?
    private var ranges: [PlannedRange] = []
    /// The ranges that this pass has not finished.
    private var unread: ArraySlice<PlannedRange> = []
    /// The position in the first of them.
    private var progress: RangeProgress?
    private var tally: Tally?
    /// The pairs so far, in the first pass.
    private var keyValues = ByteBuffer()
    /// The fields after the last range. Nil until the second pass.
    private var lastFields: ByteSlice?
    /// The memory that `ranges` takes.
    private var rangeBytes = 0
    /// The oldest revision that it reads, and the one that the store keeps for it.
    package private(set) var oldestRevision = Revision.zero
    private var keptRevision: Revision?

    /// Run the first slice before the store changes, because that slice protects the revision from compactions.
    package init(to result: OperationResult, _ header: HeaderFields, isStream: Bool = false) {
        self.isStream = isStream
        self.header = header
        self.result = result
        listRanges()
    }

    package convenience init(to txn: ReadOnlyTxn, _ header: HeaderFields) {
        self.init(to: .txn(at: txn.revision, succeeded: false, []), header)
        undecided = txn
        oldestRevision = txn.compacted
    }

    /// Whether the operation may have changed keys.
    package var isWrite: Bool { result.isWrite }

    /// Its memory, apart from the objects that every request has.
    package var heldBytes: Int {
        keyValues.capacity + (tally?.allocatedBytes ?? 0) + rangeBytes + (undecided?.heldBytes ?? 0)
    }

    /// Continues the current pass until the budget is spent. The result describes the bytes appended to `buffer`.
    package func runSlice(
        in store: inout Store, _ backend: borrowing Backend, _ budget: inout Budget, into buffer: inout ByteBuffer
    ) throws(StoreError) -> SliceOutput {
        let output: SliceOutput
        if let lastFields {
            let start = buffer.count
            let isLast = try readRanges(&store, backend, &budget, into: &buffer) == .finished
            if isLast { buffer.append(lastFields) }
            let hasPiece = isLast || buffer.count > start
            output = hasPiece ? .piece(isLast: isLast) : .nothing
        } else {
            let isLast = try readRanges(&store, backend, &budget, into: &keyValues) == .finished
            output = isStream ? writeMessage(isLast, into: &buffer) : endFirstPass(if: isLast, into: &buffer)
        }
        keep(output.isLast ? nil : oldestRevision, in: &store)
        return output
    }

    /// Ends it early. Further calls have no effect.
    package func abandon(in store: inout Store) { keep(nil, in: &store) }

    // MARK: Reading

    /// Reads the unread ranges in order, after evaluating the comparisons of an undecided transaction.
    private func readRanges(
        _ store: inout Store, _ backend: borrowing Backend, _ budget: inout Budget, into buffer: inout ByteBuffer
    ) throws(StoreError) -> Completion {
        var tally = tally ?? (isStream ? Tally() : Tally(within: budget))
        defer { self.tally = tally }
        return try Reader.runSlice(on: backend, &budget, &tally, into: &buffer) { (reader) throws(StoreError) in
            if let txn = undecided {
                result = try store.decide(txn, &reader)
                undecided = nil
                listRanges()
            }
            while let range = unread.first {
                if progress == nil { progress = begin(range, &store, &reader) }
                try store.read(range.plan, &progress!, &reader)
                if let done = progress.take() { end(range, done, &store, &reader) }
                unread.removeFirst()
            }
        }
    }

    /// Begins to read a range. The second pass first writes the fields before it.
    private func begin(_ range: PlannedRange, _ store: inout Store, _ reader: inout Reader) -> RangeProgress {
        range.start = reader.tally.byteCount
        guard lastFields != nil else {
            return RangeProgress(range.plan, total: store.pageCounts.take(before: range.plan))
        }
        reader.output.append(range.fieldsBefore)
        range.fieldsBefore = ByteSlice()
        return RangeProgress(range.plan, total: KnownCount(range.count))
    }

    /// Records the size and the count of a range in the first pass, and checks the size in the second.
    private func end(_ range: PlannedRange, _ done: RangeProgress, _ store: inout Store, _ reader: inout Reader) {
        reader.tally.allocatedBytes = 0
        let byteCount = reader.tally.byteCount - range.start
        guard lastFields == nil else {
            return precondition(byteCount == range.byteCount, "MVCC-L1: a range has changed its size")
        }
        range.byteCount = byteCount
        range.count = done.count
        if done.hasMore { store.pageCounts.remember(done.count, of: range.plan) }
        if store.trace.isOn, range.plan.purpose == .get { store.report(done, range.plan) }
    }

    private func listRanges() {
        ranges = result.ranges
        unread = ranges[...]
        oldestRevision = Revision(rawValue: ranges.reduce(.max) { min($0, $1.plan.oldestRevision) })
        // Each further range of a transaction needs about 512 bytes.
        rangeBytes = ranges.reduce(512 * max(0, ranges.count - 1)) { $0 + $1.keyBytes }
    }

    /// Protects `revision` from compactions, and releases the revision that was protected before (MVCC-L2).
    private func keep(_ revision: Revision?, in store: inout Store) {
        guard revision != keptRevision else { return }
        if let revision { store.keep(revision.rawValue) }
        if let keptRevision { store.release(kept: keptRevision.rawValue) }
        keptRevision = revision
    }

    // MARK: After a slice of the first pass

    /// Drops the pairs once they are too many. After the last slice, writes a short response, or lays out a long one.
    private func endFirstPass(if isLast: Bool, into buffer: inout ByteBuffer) -> SliceOutput {
        let isShort = tally?.isShort ?? true
        if !isShort { keyValues = ByteBuffer() }
        guard isLast else { return .nothing }
        guard isShort else { return layOut() }
        result.write(header, into: &buffer) { range, buffer in
            buffer.append(keyValues.view[range.start..<range.start + range.byteCount])
        }
        return .whole
    }

    /// Encodes the fields between the ranges, prepares the second pass, and returns the size of the response.
    private func layOut() -> SliceOutput {
        var fields = ByteBuffer()
        result.write(header, into: &fields) { range, fields in
            range.fieldsBefore = fields.slice()
            fields.removeAll()
        }
        lastFields = fields.slice()
        let largestKeyValue = tally?.largestKeyValue ?? 0
        unread = ranges[...]
        tally = Tally()
        return .size(result.size(header), excess: largestKeyValue)
    }

    /// Writes the next message of a RangeStream, if it has enough pairs or is the last one.
    private func writeMessage(_ isLast: Bool, into buffer: inout ByteBuffer) -> SliceOutput {
        guard isLast || keyValues.count >= Self.messageBytes else { return .nothing }
        buffer.append(streamed: keyValues.view, header: isLast ? header.response(at: result.revision(header)) : nil)
        keyValues = ByteBuffer()
        return isLast ? .whole : .message
    }
}
