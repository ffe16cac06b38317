// OperationResult.swift: what an operation did, and what we still have to read to respond to it.
//
// Every member applies a write, but only one has a client waiting for the response. Reading keys for that response
// would be wasted work on the others. So applying an operation only produces a small result, which records the ranges
// the response needs and the point in the write at which to read them (91_1 is revision 91's second change):
//
//     txn at revision 91      changes      result
//     put a=2 (prev_kv)       91_0         put; previous: a, before 91_0
//     get a                                range: a, before 91_1
//     delete a, b             91_1 91_2    deleted: 2
//     get a                                range: a, before 91_3
//
// Because the store keeps old versions, we can do these reads afterward and get the same answers. The member with the
// client treats them like any other range request, reading large ones in slices, and combines them with the response's
// other fields. Meanwhile it can go on applying later log entries.
//
// IN ETCD    server/etcdserver/txn/txn.go: executeTxn reads the ranges while applying the entry, if a client waits.
// READ NEXT  Response.swift: turning a result into bytes for the client.

package import Bytes
package import Identifiers
import Protobuf

/// A range that has to be read for a response. Once it's been read, this also holds its size and key count.
package final class PlannedRange {
    let plan: RangePlan
    /// `plan` points into these copies, because it has to outlive the request's bytes.
    private let key: ByteSlice
    private let end: ByteSlice?

    // `Response` fills in the rest during its first pass.

    /// The byte offset and length of this range's output within the combined output of all the ranges.
    var start = 0
    var byteCount = 0
    /// The total number of keys in the range, regardless of the limit and filters.
    var count = 0
    /// For a long response, the encoded fields that go between the previous range (if any) and this one.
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

/// The outcome of an operation. `at` is the store's revision after the operation, and `previous` is the range to read
/// if the client asked for `prev_kv`.
package enum OperationResult {
    case range(at: Revision, PlannedRange)
    case put(at: Revision, previous: PlannedRange?)
    case deleteRange(at: Revision, deleted: Int, previous: PlannedRange?)
    case txn(at: Revision, succeeded: Bool, [OperationResult])

    /// Appends the response right away if there are no ranges to read, which is true of most writes. Otherwise, returns
    /// a `Response` that will read them.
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

    /// Returns the number of bytes that `write` produces. Only valid once every range has been read or measured.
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

    /// Appends the response's fields, calling `keyValues` at each point where a range's contents belong. `header` is
    /// nil for an operation inside a transaction.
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

            // Protobuf prefixes each nested response with its length. That's why we can't write a transaction's
            // response until its ranges have been measured.
            for result in results {
                buffer.beginResponse(to: result, length: result.size(nil))
                result.write(nil, into: &buffer, keyValues: keyValues)
            }
        }
    }

    /// Returns the revision to report in the response header. `header` is nil for an operation inside a transaction,
    /// whose header contains nothing but this revision. A nested transaction reports 0.
    func revision(_ header: HeaderFields?) -> Revision {
        switch self {
        case .range(let revision, _), .put(let revision, _), .deleteRange(let revision, _, _): revision
        case .txn(let revision, _, _): header == nil ? .zero : revision
        }
    }
}
