// Answers.swift: from the result of an operation to its response.
//
// Every member executes a write, but only one has a client that waits for it. An operation therefore returns only a
// small result. Where the response needs keys, the result says which ones, and at which moment of the write:
//
//     txn at revision 91      changes      result
//     put a=2 (prev_kv)       91_0         put; previous: a, before 91_0
//     get a                                range: a, before 91_1
//     delete a, b             91_1 91_2    deleted: 2
//     get a                                range: a, before 91_3
//
// The member with the client reads these ranges like any other get, in slices if they are long, and then joins them
// with the other fields. Later entries do not wait for that.
//
// IN ETCD    server/etcdserver/txn/txn.go: executeTxn reads the ranges at once, while it applies the entry.
// READ NEXT  LongResponses.swift: a response that is too long to be kept.

package import Backend
package import Bytes
import EtcdAPI
package import Identifiers
import Protobuf
package import Work

/// What an operation has done. `at` is the revision of the store after it.
package enum OperationResult {
    case range(at: Revision, RangeCursor)
    case put(at: Revision, previous: RangeCursor?)
    case deleteRange(at: Revision, deleted: Int, previous: RangeCursor?)
    case txn(at: Revision, succeeded: Bool, [OperationResult])

    /// All ranges that the response contains, in order.
    fileprivate var ranges: [RangeCursor] {
        switch self {
        case .range(_, let cursor): [cursor]
        case .put(_, let previous), .deleteRange(_, _, let previous): previous.map { [$0] } ?? []
        case .txn(_, _, let results): results.flatMap(\.ranges)
        }
    }

    fileprivate var isWrite: Bool {
        switch self {
        case .range: false
        case .put, .deleteRange: true
        case .txn(_, _, let results): results.contains(where: \.isWrite)
        }
    }

    /// The size of the response, once all of its ranges are read or measured.
    func size(_ header: HeaderFields?) -> Int {
        let start = FieldSize.of(header: header ?? HeaderFields(), revision: revision(header))
        return switch self {
        case .range(_, let range): start + range.progress.byteCount
        case .put(_, let previous): start + (previous?.progress.byteCount ?? 0)
        case .deleteRange(_, let deleted, let previous):
            start + FieldSize.of(number: deleted) + (previous?.progress.byteCount ?? 0)
        case .txn(_, let succeeded, let results):
            results.reduce(start + FieldSize.of(number: succeeded ? 1 : 0)) {
                $0 + FieldSize.of(response: $1.size(nil))
            }
        }
    }

    /// Appends the fields of the response, and calls `pairs` where those of a range belong.
    func write(_ header: HeaderFields?, into buffer: inout ByteBuffer, pairs: (RangeCursor, inout ByteBuffer) -> Void) {
        buffer.append(header: header ?? HeaderFields(), revision: revision(header))
        switch self {
        case .range(_, let range): pairs(range, &buffer)
        case .put(_, let previous): if let previous { pairs(previous, &buffer) }
        case .deleteRange(_, let deleted, let previous):
            buffer.append(deleted: deleted)
            if let previous { pairs(previous, &buffer) }
        case .txn(_, let succeeded, let results):
            buffer.append(succeeded: succeeded)
            for result in results {
                buffer.beginResponse(to: result, length: result.size(nil))
                result.write(nil, into: &buffer, pairs: pairs)
            }
        }
    }

    /// The operations in a transaction have no `header` of their own: they report only their revision, and a nested
    /// transaction not even that.
    private func revision(_ header: HeaderFields?) -> Revision {
        switch self {
        case .range(let revision, _), .put(let revision, _), .deleteRange(let revision, _, _): revision
        case .txn(let revision, _, _): header == nil ? .zero : revision
        }
    }
}

/// A response that is not complete yet. Continue it until it is finished, or end it with `abandon` (MVCC-C2).
package final class ResponseCursor {
    /// A response with more bytes of pairs is always long.
    package static let shortBytes = threshold(128 << 10, atLeast: 0)

    let result: OperationResult
    let header: HeaderFields
    let ranges: [RangeCursor]
    var unread: ArraySlice<RangeCursor>
    /// How many bytes of pairs may still be kept.
    fileprivate var keepableBytes: Int
    /// The memory of the ranges that are read.
    var keptBytes = 0
    /// In a long response: the fields after the last range.
    var lastFields = ByteSlice()
    /// The size of a long response. Nil until `beginSending`.
    package internal(set) var byteCount: Int?

    init(_ result: OperationResult, _ header: HeaderFields, keepableBytes: Int) {
        self.result = result
        self.header = header
        self.keepableBytes = keepableBytes
        ranges = result.ranges
        unread = ranges[...]
    }

    /// Thousands of requests can arrive in one turn, so each of them copies only what its budget allows.
    @inline(__always)
    static func keepableBytes(within budget: Budget) -> Int { min(shortBytes >> 10, max(8, budget.left)) << 10 }

    /// Whether some pairs were only measured.
    package var isLong: Bool { keepableBytes < 0 }
    /// Its memory, apart from the objects that every request has. A range of a transaction needs about 512 bytes.
    package var heldBytes: Int { keptBytes + (unread.first?.heldBytes ?? 0) + 512 * max(0, ranges.count - 1) }
    /// Whether the operation may have changed keys.
    package var isWrite: Bool { result.isWrite }

    func endRange() {
        let range = unread.removeFirst()
        keepableBytes -= range.progress.byteCount
        keptBytes += range.heldBytes
    }

    /// Appends a response that is not long, after the last slice.
    package func writeResponse(into buffer: inout ByteBuffer) {
        precondition(!isLong && unread.isEmpty, "the cursor does not have all its pairs")
        result.write(header, into: &buffer) { range, buffer in buffer.append(range.pairs.view) }
    }
}

extension Store {
    /// Appends the response to the operation that was executed last. If the budget is not enough for its ranges or the
    /// response is long, appends nothing and returns a cursor.
    package mutating func respond(
        with result: OperationResult, _ header: HeaderFields, from backend: borrowing Backend, _ budget: inout Budget,
        into buffer: inout ByteBuffer
    ) throws(StoreError) -> ResponseCursor? {
        // Most responses are those of puts, and consist of the header.
        if case .put(let revision, previous: nil) = result {
            buffer.append(header: header, revision: revision)
            return nil
        }
        let cursor = ResponseCursor(result, header, keepableBytes: ResponseCursor.keepableBytes(within: budget))
        guard try runSlice(cursor, from: backend, &budget) == .finished, !cursor.isLong else {
            for range in cursor.ranges { keepHistory(for: range) }
            return cursor
        }
        cursor.writeResponse(into: &buffer)
        return nil
    }

    /// Reads the next slice of a response. After the last one, call `writeResponse`, or `beginSending` if it is long.
    package mutating func runSlice(
        _ cursor: ResponseCursor, from backend: borrowing Backend, _ budget: inout Budget
    ) throws(StoreError) -> Completion {
        while let range = cursor.unread.first {
            if budget.isSpent { return .unfinished }
            range.progress.keepableBytes = cursor.keepableBytes
            let progress = try read(range.plan, &range.progress, from: backend, &budget, into: &range.pairs)
            if !range.progress.hasAllPairs { range.pairs = ByteBuffer() }
            if progress == .finished { cursor.endRange() }
        }
        if !cursor.isLong { abandon(cursor) }
        return .finished
    }

    /// Ends a response early. Further calls have no effect.
    package mutating func abandon(_ cursor: ResponseCursor) {
        for range in cursor.ranges { abandon(range) }
    }
}
