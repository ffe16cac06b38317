// LongResponses.swift: sending a response of any size without having it in memory.
//
// A client expects one message, and its length comes first, as does that of each response within a transaction. But the
// store keeps the revision of a read, so it can read the same pairs twice:
//
//     1  measure    runSlice, again ...      looks up each pair, and only adds up the sizes
//     2  lay out    beginSending             encodes the few bytes between the ranges, with all lengths
//     3  send       send, send, send ...     reads the pairs again, one piece whenever the client is ready for it
//
//     response      | header, length | pairs of range 1 ............ | length | pairs of range 2 ...... |
//     in memory       these bytes                 [ one piece ]        these
//
// Fifty clients that list 200 MB each need fifty pieces, not ten gigabytes. The price is a second lookup of each key. A
// sorted range is also sorted twice, and keeps 32 bytes for each of its keys meanwhile.
//
// RULES    MVCC-L1  Both passes find the same bytes, whatever is written or compacted in between.
// IN ETCD    a response is built whole, and copied whole when it is encoded.
// READ NEXT  Encoding.swift: the bytes of a response.

package import Backend
package import Bytes
package import Identifiers
package import Work

extension ResponseCursor {
    /// The size of the largest pair. A piece can exceed its budget by so much.
    package var largestPair: Int { ranges.reduce(0) { max($0, $1.progress.largestPair) } }

    /// Whether a compaction at this revision has to wait for the response.
    package func needsHistory(before revision: Revision) -> Bool { ranges.contains { $0.oldest < revision.rawValue } }

    /// Prepares the second pass of a long response that was measured, and returns its size.
    package func beginSending() -> Int {
        let size = result.size(header)
        var fields = ByteBuffer()
        result.write(header, into: &fields) { range, fields in
            range.fieldsBefore = fields.slice()
            fields.removeAll()
        }
        for range in ranges { range.rewind() }
        (byteCount, lastFields, unread, keptBytes) = (size, fields.slice(), ranges[...], 0)
        return size
    }
}

extension RangeCursor {
    fileprivate func rewind() {
        let measured = exchange(&progress, with: RangeProgress())
        measuredBytes = measured.byteCount
        pairs = ByteBuffer()
        (progress.hasBegun, progress.isRepeated) = (true, true)
        (progress.knownCount, progress.largestPair) = (measured.count, measured.largestPair)
    }
}

extension Store {
    /// Appends the next piece of a long response: at most a kilobyte for each unit of the budget, and one more pair.
    package mutating func send(
        _ cursor: ResponseCursor, from backend: borrowing Backend, _ budget: inout Budget, into buffer: inout ByteBuffer
    ) throws(StoreError) -> Completion {
        while let range = cursor.unread.first {
            if budget.isSpent { return .unfinished }
            buffer.append(exchange(&range.fieldsBefore, with: ByteSlice()))
            guard try read(range.plan, &range.progress, from: backend, &budget, into: &buffer) == .finished else {
                return .unfinished
            }
            precondition(range.progress.byteCount == range.measuredBytes, "MVCC-L1: a range has changed its size")
            cursor.unread.removeFirst()
        }
        buffer.append(cursor.lastFields)
        abandon(cursor)
        return .finished
    }
}
