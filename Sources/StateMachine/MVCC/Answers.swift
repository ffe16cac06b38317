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
// READ NEXT  Encoding.swift: the bytes of a response.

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

    /// The response, once all of its ranges are read. The operations in a transaction have no `header` of their own:
    /// they report only their revision, and a nested transaction not even that.
    fileprivate func response(_ header: HeaderFields?) -> ReplyParts {
        let (response, fields) = (ReplyParts(), header ?? HeaderFields())
        switch self {
        case .range(let revision, let cursor):
            response.bytes.append(header: fields, revision: revision)
            response.append(cursor.pairs)
        case .put(let revision, let previous):
            response.bytes.append(header: fields, revision: revision)
            if let previous { response.append(previous.pairs) }
        case .deleteRange(let revision, let deleted, let previous):
            response.bytes.append(header: fields, revision: revision)
            response.bytes.append(deleted: deleted)
            if let previous { response.append(previous.pairs) }
        case .txn(let revision, let succeeded, let results):
            response.bytes.append(header: fields, revision: header == nil ? .zero : revision)
            response.bytes.append(succeeded: succeeded)
            for result in results { response.append(result.response(nil), to: result) }
        }
        return response
    }
}

/// A response whose ranges are not all read yet. Continue it until it is finished, or end it with `abandon` (MVCC-C2).
package final class ResponseCursor {
    private let result: OperationResult
    private let header: HeaderFields
    fileprivate var unread: ArraySlice<RangeCursor>

    init(_ result: OperationResult, _ header: HeaderFields) {
        (self.result, self.header, unread) = (result, header, result.ranges[...])
    }

    /// The number of keys that the current range has found.
    package var count: Int { unread.first?.progress.count ?? 0 }

    /// The whole response. Call this once, after the last slice.
    package func takeResponse() -> ReplyParts { result.response(header) }
}

extension Store {
    /// Appends the response to the operation that was executed last. If the budget is not enough for its ranges,
    /// appends nothing and returns a cursor.
    package mutating func respond(
        with result: OperationResult, _ header: HeaderFields, from backend: borrowing Backend, _ budget: inout Budget,
        into buffer: inout ByteBuffer
    ) throws(StoreError) -> ResponseCursor? {
        // Most responses are those of puts, and consist of the header.
        if case .put(let revision, previous: nil) = result {
            buffer.append(header: header, revision: revision)
            return nil
        }
        let cursor = ResponseCursor(result, header)
        guard try step(cursor, from: backend, &budget) == .finished else {
            for range in cursor.unread { keepHistory(for: range) }
            return cursor
        }
        cursor.takeResponse().takeAll(into: &buffer)
        return nil
    }

    /// Reads the next slice of a response.
    package mutating func step(
        _ cursor: ResponseCursor, from backend: borrowing Backend, _ budget: inout Budget
    ) throws(StoreError) -> Completion {
        while let range = cursor.unread.first {
            if budget.isSpent { return .unfinished }
            if try step(range, from: backend, &budget) == .finished { cursor.unread.removeFirst() }
            range.pairs.endPart()
        }
        return .finished
    }

    /// Ends a response early. Further calls have no effect.
    package mutating func abandon(_ cursor: ResponseCursor) {
        for range in cursor.unread { abandon(range) }
    }
}
