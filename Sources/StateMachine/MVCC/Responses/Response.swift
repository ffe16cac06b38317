// Response.swift: turning an operation's result into bytes for the client, a little at a time.
//
// A short response is simply buffered and sent. But if fifty clients each list 200 MB, buffering would take ten
// gigabytes. We'd rather send the data as we read it, so that we only hold fifty small pieces.
//
// The catch is that the client expects a single message with its length up front, and each response nested in a
// transaction has a length prefix too. Fortunately a revision never changes, so we can read the same data twice:
//
//     1  measure    Read every range and add up the sizes. If the response turns out to be short, send it and stop.
//     2  lay out    Encode the few bytes that go between the ranges, including all the lengths.
//     3  send       Read the ranges again, producing a piece whenever the client is ready for one.
//
//     response      | header, length | contents of range 1 ......... | length | contents of range 2 ... |
//     in memory       these bytes                 [ one piece ]        these
//
// Both passes over the data run in slices, with other requests in between. A sorted range is sorted in each pass, and
// holds its list of keys in memory while it's being read.
//
// RULES    MVCC-L1  Both passes produce the same bytes, no matter what is written or compacted in between.
//          MVCC-L2  A response stops compaction from deleting the revisions it reads (MVCC-G1). The caller must run it
//                   to completion or call `abandon`, or compaction will wait forever.
// IN ETCD    the whole response is built in memory in a backend read transaction, then copied again to encode it.
// READ NEXT  Encoding.swift: a response's wire format.

package import Backend
package import Bytes
package import Identifiers
import Trace
package import Work

/// What one slice of a read appended to the caller's buffer.
package enum SliceOutput: Equatable {
    /// No output this time. Run another slice.
    case nothing
    /// The whole response, or the last message of a stream.
    case whole
    /// No output yet, but the response's total size is now known. It will follow in pieces, each of which may overshoot
    /// its budget by up to `excess` bytes.
    case size(Int, excess: Int)
    /// The next piece of a long response whose size has already been reported.
    case piece(isLast: Bool)
    /// A complete message of a stream, with more to come.
    case message

    package var isLast: Bool { self == .whole || self == .piece(isLast: true) }
}

/// A response in progress. Call `runSlice` until its output `isLast`, or give up with `abandon`.
package final class Response {
    /// A RangeStream message is sent once it has at least this many bytes.
    private static let messageBytes = threshold(256 << 10, atLeast: 1)

    package let isStream: Bool
    private let header: HeaderFields
    private var result: OperationResult
    /// A read-only transaction whose comparisons we haven't finished evaluating. Until then, `result` is a placeholder.
    private var undecided: ReadOnlyTxn?
    private var ranges: [PlannedRange] = []
    /// The ranges that the current pass hasn't finished yet.
    private var unread: ArraySlice<PlannedRange> = []
    /// Our position in the first unread range, or nil if we haven't started it.
    private var progress: RangeProgress?
    private var tally: Tally?
    /// The output buffered by the first pass, for a short response or a stream's next message.
    private var keyValues = ByteBuffer()
    /// The encoded fields that follow the last range. Nil until the second pass, so it also tells the passes apart.
    private var trailingFields: ByteSlice?
    /// An estimate of the memory used by `ranges`.
    private var rangeBytes = 0
    /// The oldest revision this response may need to read.
    package private(set) var oldestRevision = Revision.zero
    /// The revision that the store is currently protecting from compaction on our behalf.
    private var keptRevision: Revision?

    /// Creates the response for `result`. The caller must run the first slice before the store changes again, because
    /// nothing protects the revisions from compaction until then.
    package init(to result: OperationResult, _ header: HeaderFields, isStream: Bool = false) {
        self.isStream = isStream
        self.header = header
        self.result = result
        listRanges()
    }

    /// Creates the response for a read-only transaction, whose comparisons are evaluated in slices too.
    package convenience init(to txn: ReadOnlyTxn, _ header: HeaderFields) {
        self.init(to: .txn(at: txn.revision, succeeded: false, []), header)
        undecided = txn

        // We don't know yet which branch will run or which revisions it will ask for, so protect every revision that
        // was readable when the transaction started.
        oldestRevision = txn.compacted
    }

    /// Whether the operation may have changed keys.
    package var isWrite: Bool { result.isWrite }

    /// The memory this response is holding, not counting the fixed overhead that every request has.
    package var heldBytes: Int {
        keyValues.capacity + (tally?.allocatedBytes ?? 0) + rangeBytes + (undecided?.heldBytes ?? 0)
    }

    /// Runs the current pass until it ends or the budget runs out, and reports what was appended to `buffer`.
    package func runSlice(
        in store: inout Store, _ backend: borrowing Backend, _ budget: inout Budget, into buffer: inout ByteBuffer
    ) throws(StoreError) -> SliceOutput {
        let output: SliceOutput
        if let trailingFields {
            // Second pass. The size has been reported, so we read straight into the caller's buffer. Whatever this
            // slice produces is the next piece. That may be nothing, for example if we're still sorting.
            let start = buffer.count
            let isLast = try readRanges(&store, backend, &budget, into: &buffer) == .finished
            if isLast { buffer.append(trailingFields) }
            let hasPiece = isLast || buffer.count > start
            output = hasPiece ? .piece(isLast: isLast) : .nothing
        } else {
            // First pass. We can't send anything until we know its length, so we read into our own buffer. RangeStream
            // never needs a second pass, because each of its pieces is a separate message with its own length.
            let isLast = try readRanges(&store, backend, &budget, into: &keyValues) == .finished
            output = isStream ? writeMessage(isLast, into: &buffer) : endFirstPass(if: isLast, into: &buffer)
        }

        // A compaction could run before our next slice and delete versions we still have to read, so protect them until
        // we're done (MVCC-L2). A response that finishes in one slice never needs protection.
        keep(output.isLast ? nil : oldestRevision, in: &store)
        return output
    }

    /// Gives up on the response, so that it no longer holds back compaction. It's safe to call this more than once.
    package func abandon(in store: inout Store) { keep(nil, in: &store) }

    // MARK: Reading

    /// Reads the remaining ranges into `buffer`, in order, until they're done or the budget runs out.
    private func readRanges(
        _ store: inout Store, _ backend: borrowing Backend, _ budget: inout Budget, into buffer: inout ByteBuffer
    ) throws(StoreError) -> Completion {
        // The first slice decides how much we're willing to buffer, and beyond that the reader only measures. A stream
        // needs no limit, because it empties its buffer with every message.
        var tally = tally ?? (isStream ? Tally() : Tally(within: budget))
        defer { self.tally = tally }
        return try Reader.runSlice(on: backend, &budget, &tally, into: &buffer) { (reader) throws(StoreError) in
            // A read-only transaction has to evaluate its comparisons before we know which ranges to read. A comparison
            // can cover a whole range of keys, so this may pause too.
            if let txn = undecided {
                result = try store.decide(txn, &reader)
                undecided = nil
                listRanges()
            }

            // A pause throws out of this loop and leaves `unread` and `progress` in place, so the next slice resumes in
            // the middle of the same range.
            while let range = unread.first {
                if progress == nil { progress = begin(range, &store, &reader) }
                try store.read(range.plan, &progress!, &reader)
                if let done = progress.take() { end(range, done, &store, &reader) }
                unread.removeFirst()
            }
        }
    }

    /// Starts reading a range, and returns its initial progress.
    private func begin(_ range: PlannedRange, _ store: inout Store, _ reader: inout Reader) -> RangeProgress {
        range.start = reader.tally.byteCount

        // The first pass has to count the range's keys, unless an earlier page of the same list left us its count.
        guard trailingFields != nil else {
            return RangeProgress(range.plan, total: store.pageCounts.take(before: range.plan))
        }

        // The second pass emits the fields that lead up to this range. It reuses the first pass's count, so an unsorted
        // scan can stop at the limit.
        reader.output.append(range.fieldsBefore)
        range.fieldsBefore = ByteSlice()
        return RangeProgress(range.plan, total: KnownCount(range.count))
    }

    /// Finishes reading a range.
    private func end(_ range: PlannedRange, _ done: RangeProgress, _ store: inout Store, _ reader: inout Reader) {
        reader.tally.allocatedBytes = 0
        let byteCount = reader.tally.byteCount - range.start

        // By the second pass we're committed to the lengths we measured, so the range must come out the same (MVCC-L1).
        // If its size differed, the client would get a corrupt message.
        guard trailingFields == nil else {
            return precondition(byteCount == range.byteCount, "MVCC-L1: a range has changed its size")
        }

        // The first pass records its measurements. If the limit cut the range short, the client will probably ask for
        // the next page, so cache the count for that request.
        range.byteCount = byteCount
        range.count = done.count
        if done.hasMore { store.pageCounts.remember(done.count, of: range.plan) }
        if store.trace.isOn, range.plan.purpose == .get { store.report(done, range.plan, &reader) }
    }

    /// Queues up the ranges in `result`, and works out the oldest revision and the memory they need.
    private func listRanges() {
        ranges = result.ranges
        unread = ranges[...]
        oldestRevision = Revision(rawValue: ranges.reduce(.max) { min($0, $1.plan.oldestRevision) })

        // Each range after the first adds about 512 bytes of overhead.
        rangeBytes = ranges.reduce(512 * max(0, ranges.count - 1)) { $0 + $1.keyBytes }
    }

    /// Protects `revision` from compaction (MVCC-L2), and releases the one we protected before. Nil only releases.
    private func keep(_ revision: Revision?, in store: inout Store) {
        guard revision != keptRevision else { return }
        if let revision { store.keep(revision.rawValue) }
        if let keptRevision { store.release(kept: keptRevision.rawValue) }
        keptRevision = revision
    }

    // MARK: After a slice of the first pass

    /// Handles the end of a first-pass slice. After the last one, it writes a short response or lays out a long one.
    private func endFirstPass(if isLast: Bool, into buffer: inout ByteBuffer) -> SliceOutput {
        // Once the response turns out to be long, free what we've buffered. The second pass will read it again.
        let isShort = tally?.isShort ?? true
        if !isShort { keyValues = ByteBuffer() }
        guard isLast else { return .nothing }
        guard isShort else { return layOut() }

        // Everything fit in our buffer, so there's no need for a second pass. Write the response, splicing in each
        // range's bytes where they belong.
        result.write(header, into: &buffer) { range, buffer in
            buffer.append(keyValues.view[range.start..<range.start + range.byteCount])
        }
        return .whole
    }

    /// Prepares the second pass and returns the response's total size.
    private func layOut() -> SliceOutput {
        // Every length is known now, so encode the response with the ranges left out. Wherever a range belongs, cut off
        // the bytes written so far and save them to be sent just before it. What's left goes after the last range.
        var fields = ByteBuffer()
        result.write(header, into: &fields) { range, fields in
            range.fieldsBefore = fields.slice()
            fields.removeAll()
        }
        trailingFields = fields.slice()

        // Rewind to the first range, this time with no limit on the output. We never pause in the middle of a key-value
        // pair, so tell the caller that a piece may overshoot its budget by the size of the largest one.
        let largestKeyValue = tally?.largestKeyValue ?? 0
        unread = ranges[...]
        tally = Tally()
        return .size(result.size(header), excess: largestKeyValue)
    }

    /// Writes the next RangeStream message, if we've buffered enough for one or reached the end of the range.
    private func writeMessage(_ isLast: Bool, into buffer: inout ByteBuffer) -> SliceOutput {
        guard isLast || keyValues.count >= Self.messageBytes else { return .nothing }
        buffer.append(streamed: keyValues.view, header: isLast ? header.response(at: result.revision(header)) : nil)
        keyValues = ByteBuffer()
        return isLast ? .whole : .message
    }
}
