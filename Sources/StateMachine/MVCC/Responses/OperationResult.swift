// OperationResult.swift: what an operation has done, and which keys its response needs.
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
// READ NEXT  Response.swift: from the result to the bytes for the client.

package import Bytes
package import Identifiers
import Protobuf

/// A range that a response contains.
package final class PlannedRange {
    let plan: RangePlan
    /// `plan` points into these copies, because the bytes of the request are soon gone.
    private let key: ByteSlice
    private let end: ByteSlice?

    // Set by the first pass of `Response`.

    /// The position of its pairs among those of all ranges, and their size.
    var start = 0
    var byteCount = 0
    /// The number of all keys in the range.
    var count = 0
    /// In a long response: the fields between the range before and this one.
    var fieldsBefore = ByteSlice()

    init(_ plan: RangePlan) {
        key = ByteSlice(copying: plan.key)
        end = plan.end.key.map { ByteSlice(copying: $0) }
        var plan = plan
        plan.key = key.view
        if let end { plan.end = .before(end.view) }
        self.plan = plan
    }

    var keyBytes: Int { key.count + (end?.count ?? 0) }
}

/// How a response gets encoded.
package enum ResponseEncoding {
    /// The whole response has been appended to the caller's buffer.
    case appended
    /// Nothing has been written yet. The response may be long, so the caller must run it one slice at a time.
    case incremental(Response)
}

/// What an operation has done. `at` is the revision of the store after it.
package enum OperationResult {
    case range(at: Revision, PlannedRange)
    case put(at: Revision, previous: PlannedRange?)
    case deleteRange(at: Revision, deleted: Int, previous: PlannedRange?)
    case txn(at: Revision, succeeded: Bool, [OperationResult])

    /// Appends the response if it contains no range, like that of most writes. Otherwise returns one that reads them.
    @inline(__always)
    package func respond(_ header: HeaderFields, into buffer: inout ByteBuffer) -> ResponseEncoding {
        if hasRanges { return .incremental(Response(to: self, header)) }
        write(header, into: &buffer) { _, _ in }
        return .appended
    }

    private var hasRanges: Bool {
        switch self {
        case .range: true
        case .put(_, let previous), .deleteRange(_, _, let previous): previous != nil
        case .txn(_, _, let results): results.contains { $0.hasRanges }
        }
    }

    /// All ranges that the response contains, in order.
    var ranges: [PlannedRange] {
        switch self {
        case .range(_, let range): [range]
        case .put(_, let previous), .deleteRange(_, _, let previous): previous.map { [$0] } ?? []
        case .txn(_, _, let results): results.flatMap(\.ranges)
        }
    }

    var isWrite: Bool {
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
        case .range(_, let range): start + range.byteCount
        case .put(_, let previous): start + (previous?.byteCount ?? 0)
        case .deleteRange(_, let deleted, let previous):
            start + FieldSize.of(number: deleted) + (previous?.byteCount ?? 0)
        case .txn(_, let succeeded, let results):
            results.reduce(start + FieldSize.of(number: succeeded ? 1 : 0)) {
                $0 + FieldSize.of(response: $1.size(nil))
            }
        }
    }

    /// Appends the fields of the response, and calls `keyValues` where those of a range belong.
    func write(
        _ header: HeaderFields?, into buffer: inout ByteBuffer, keyValues: (PlannedRange, inout ByteBuffer) -> Void
    ) {
        buffer.append(header: header ?? HeaderFields(), revision: revision(header))
        switch self {
        case .range(_, let range): keyValues(range, &buffer)
        case .put(_, let previous): if let previous { keyValues(previous, &buffer) }
        case .deleteRange(_, let deleted, let previous):
            buffer.append(deleted: deleted)
            if let previous { keyValues(previous, &buffer) }
        case .txn(_, let succeeded, let results):
            buffer.append(succeeded: succeeded)
            for result in results {
                buffer.beginResponse(to: result, length: result.size(nil))
                result.write(nil, into: &buffer, keyValues: keyValues)
            }
        }
    }

    /// The revision in the header of the response. `header` is nil for an operation inside a transaction. Such an
    /// operation reports only its revision, and a nested transaction reports 0.
    func revision(_ header: HeaderFields?) -> Revision {
        switch self {
        case .range(let revision, _), .put(let revision, _), .deleteRange(let revision, _, _): revision
        case .txn(let revision, _, _): header == nil ? .zero : revision
        }
    }
}
