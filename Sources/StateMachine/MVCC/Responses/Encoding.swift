// Encoding.swift: writing responses directly in protobuf's wire format.
//
// A range response is mostly key-value pairs, and the backend already stores those as protobuf messages. Decoding them
// into Swift structs only to encode them again would copy every value twice and allocate memory for every key. Instead,
// we write the response into the caller's buffer field by field, and copy the stored bytes as they are:
//
//     RangeResponse    0a 1c <header>   12 2d <stored KeyValue>   12 31 <stored KeyValue>   18 01    20 07
//                      header           kvs                       kvs                       more     count
//
// Each field starts with a tag: the field number shifted left by three bits, plus a wire type. Type 0 is an integer,
// and type 2 is a length followed by that many bytes. So hex 12 2d means "field 2, 45 bytes long".
//
// That leaves little to encode: the small fields around the key-value pairs, and the key-value pair that a put stores.
// No other file in this module knows the field numbers.
//
// READ NEXT  ReplyParts.swift: other kinds of long messages.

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

    /// Appends an already encoded key-value pair, in the response field that `purpose` selects.
    @inline(__always)
    mutating func append(keyValue: ByteView, for purpose: RangePlan.Purpose) {
        append(field: purpose.field, length: keyValue.count)
        append(keyValue)
    }

    /// Encodes and appends a key-value pair that we can't copy from the backend, such as a keys-only result.
    mutating func append(keyValue: KeyValueFields, for purpose: RangePlan.Purpose) {
        append(field: purpose.field, length: keyValue.encodedSize)
        keyValue.encode(into: &self)
    }

    /// Appends `more` and `count`, which follow the key-value pairs in a `RangeResponse`.
    @inline(__always)
    mutating func append(hasMore: Bool, count: Int) {
        append(field: 3, number: hasMore ? 1 : 0)
        append(field: 4, number: count)
    }

    /// Appends a `RangeStreamResponse`. Only the last message in a stream has a header.
    mutating func append(streamed keyValues: ByteView, header: ResponseHeader?) {
        let start = header.map { ResponseStart(header: $0) }
        append(field: 1, length: (start?.encodedSize ?? 0) + keyValues.count)
        start?.encode(into: &self)
        append(keyValues)
    }

    mutating func append(deleted count: Int) { append(field: 2, number: count) }
    mutating func append(succeeded: Bool) { append(field: 2, number: succeeded ? 1 : 0) }

    /// Starts an element of `TxnResponse.responses`. The caller must follow it with the operation's response, which has
    /// to be exactly `length` bytes long.
    mutating func beginResponse(to operation: OperationResult, length: Int) {
        let field: UInt8 =
            switch operation {
            case .range: 1
            case .put: 2
            case .deleteRange: 3
            case .txn: 4
            }

        // There are two levels of nesting, each with a tag and a length. The outer one is a `ResponseOp`, and the inner
        // one is the response, whose field number tells the client what kind of operation it's for.
        append(field: 3, length: FieldSize.of(length: length))
        append(field: field, length: length)
    }

    /// Appends the tag and length of a length-delimited field. The caller appends the contents.
    @inline(__always)
    private mutating func append(field: UInt8, length: Int) {
        append(field << 3 | 2)
        append(varint: UInt64(length))
    }

    /// Appends an integer field, unless it's zero. Protobuf omits default values.
    @inline(__always)
    private mutating func append(field: UInt8, number: Int) {
        guard number != 0 else { return }
        append(field << 3)
        append(varint: UInt64(number))
    }
}

extension RangePlan.Purpose {
    /// The field number of `RangeResponse.kvs`, `PutResponse.prev_kv` or `DeleteRangeResponse.prev_kvs`.
    fileprivate var field: UInt8 { self == .deletedKeyValues ? 3 : 2 }
}

/// The encoded sizes of the fields above, tags included, for measuring a response before writing it. They must match
/// the encoders exactly, because length prefixes are computed from them.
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

    /// The size of an element of `TxnResponse.responses` that wraps a response of `length` bytes.
    static func of(response length: Int) -> Int { of(length: of(length: length)) }
}

/// A message with only a header field, which is how every response starts.
private struct ResponseStart: WireEncodable {
    let header: ResponseHeader

    func measure(into size: inout WireSize) { size.required(1, header) }
    func write(to writer: inout WireWriter) { writer.required(1, header) }
}

/// The fields of a `KeyValue` message, the format used both in the backend and on the wire. The key and value are
/// borrowed, and aren't copied until the message is encoded.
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
        // The writer fills its buffer back to front, so the last field goes first.
        writer.field(6, lease)
        writer.field(5, value)
        writer.field(4, version)
        writer.field(3, modified)
        writer.field(2, created)
        writer.field(1, key)
    }
}

extension KeyValueFields {
    /// Creates the key-value pair for a delete event, which only has the key and the revision that deleted it.
    package init(deleted key: ByteView, at revision: Revision) { self.init(key: key, modified: revision.rawValue) }
}
