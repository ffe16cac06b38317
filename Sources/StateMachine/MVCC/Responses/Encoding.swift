// Encoding.swift: encoding responses, without building messages first.
//
// The response to a get consists mainly of key-value pairs, which the file already stores in the encoding of the
// response. Decoding them into Swift structs and encoding those again would copy every value twice and allocate
// memory for each key. Instead, responses are written field by field into the caller's buffer. A pair is copied
// as bytes, and never decoded:
//
//     RangeResponse    0a 1c <header>   12 2d <pair as stored>   12 31 <pair as stored>   18 01    20 07
//                      header           kvs                      kvs                      more     count
//
// This file encodes only the small fields around the pairs, and the pair that a put stores. It is the only file of the
// module that knows the numbers of fields.
//
// READ NEXT  ReplyParts.swift: other long messages.

package import Bytes
import EtcdAPI
package import Identifiers
package import Protobuf

extension ByteBuffer {
    /// Appends the header, which is field 1 of every response.
    @inline(__always)
    mutating func append(header fields: HeaderFields, revision: Revision) {
        ResponseStart(header: fields.response(at: revision)).encode(into: &self)
    }

    /// Appends a stored pair to the list of a response.
    @inline(__always)
    mutating func append(keyValue: ByteView, for purpose: RangePlan.Purpose) {
        append(field: purpose.field, length: keyValue.count)
        append(keyValue)
    }

    /// The same for a pair that is not stored in this form.
    mutating func append(keyValue: KeyValueFields, for purpose: RangePlan.Purpose) {
        append(field: purpose.field, length: keyValue.encodedSize)
        keyValue.encode(into: &self)
    }

    /// Appends the fields of a `RangeResponse` that follow its pairs.
    @inline(__always)
    mutating func append(hasMore: Bool, count: Int) {
        append(field: 3, number: hasMore ? 1 : 0)
        append(field: 4, number: count)
    }

    /// Appends a `RangeStreamResponse`. Only the last one of a stream has a header.
    mutating func append(streamed keyValues: ByteView, header: ResponseHeader?) {
        let start = header.map { ResponseStart(header: $0) }
        append(field: 1, length: (start?.encodedSize ?? 0) + keyValues.count)
        start?.encode(into: &self)
        append(keyValues)
    }

    mutating func append(deleted count: Int) { append(field: 2, number: count) }
    mutating func append(succeeded: Bool) { append(field: 2, number: succeeded ? 1 : 0) }

    /// Begins an element of `TxnResponse.responses`: a `ResponseOp` that contains the response to one operation.
    mutating func beginResponse(to operation: OperationResult, length: Int) {
        let field: UInt8 =
            switch operation {
            case .range: 1
            case .put: 2
            case .deleteRange: 3
            case .txn: 4
            }
        append(field: 3, length: FieldSize.of(length: length))
        append(field: field, length: length)
    }

    /// Begins a field whose bytes follow.
    @inline(__always)
    private mutating func append(field: UInt8, length: Int) {
        append(field << 3 | 2)
        append(varint: UInt64(length))
    }

    /// Zero is omitted, as in protobuf.
    @inline(__always)
    private mutating func append(field: UInt8, number: Int) {
        guard number != 0 else { return }
        append(field << 3)
        append(varint: UInt64(number))
    }
}

extension RangePlan.Purpose {
    /// `RangeResponse.kvs`, `PutResponse.prev_kv` or `DeleteRangeResponse.prev_kvs`.
    fileprivate var field: UInt8 { self == .deletedKeyValues ? 3 : 2 }
}

/// The sizes of the fields above, for a response that is measured before it is written.
enum FieldSize {
    @inline(__always)
    static func of(length: Int) -> Int { 1 + varintSize(UInt64(length)) + length }
    @inline(__always)
    static func of(number: Int) -> Int { number == 0 ? 0 : 1 + varintSize(UInt64(number)) }
    @inline(__always)
    static func of(hasMore: Bool, count: Int) -> Int { of(number: hasMore ? 1 : 0) + of(number: count) }

    static func of(header fields: HeaderFields, revision: Revision) -> Int {
        ResponseStart(header: fields.response(at: revision)).encodedSize
    }

    /// An element of `TxnResponse.responses`.
    static func of(response length: Int) -> Int { of(length: of(length: length)) }
}

/// A response with only its header.
private struct ResponseStart: WireEncodable {
    let header: ResponseHeader

    func measure(into size: inout WireSize) { size.required(1, header) }
    func write(to writer: inout WireWriter) { writer.required(1, header) }
}

/// The fields of a `KeyValue` message, which is both stored and sent. Its bytes are copied only when it is encoded.
package struct KeyValueFields: WireEncodable {
    var key: ByteView
    var created: Int64 = 0
    var modified: Int64 = 0
    var version: Int64 = 0
    var value = ByteView()
    var lease: Int64 = 0

    package func measure(into size: inout WireSize) {
        size.field(1, key)
        size.field(2, created)
        size.field(3, modified)
        size.field(4, version)
        size.field(5, value)
        size.field(6, lease)
    }

    package func write(to writer: inout WireWriter) {
        writer.field(6, lease)
        writer.field(5, value)
        writer.field(4, version)
        writer.field(3, modified)
        writer.field(2, created)
        writer.field(1, key)
    }
}

extension KeyValueFields {
    /// The pair in the event of a deletion.
    package init(deleted key: ByteView, at revision: Revision) { self.init(key: key, modified: revision.rawValue) }
}
