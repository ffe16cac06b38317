// GatewayJSON.swift: converts messages to JSON and back, in the same way as etcd's JSON gateway.
//
// Some programs cannot use gRPC, but nearly all can use HTTP and JSON. For them, etcd offers each call at a URL and
// converts the messages:
//
//     POST /v3/kv/range                                  /etcdserverpb.KV/Range
//     {"key":"Zm9v","limit":"1"}        -- read -->      0a 03 66 6f 6f 18 01
//
//     {"header":{"revision":"8"},...    <-- write --     0a 02 18 08 ...
//
// There are about 130 messages, and one conversion handles all of them. It reads the fields of each message from a
// table that MessageGenerator creates (EtcdAPISchema), and does not use the Swift types.
//
// FORMAT                          written                        also accepted
//     field names                 as in the .proto file          lowerCamelCase (has priority if both are present)
//     64-bit numbers              as strings: "7"                numbers
//     bytes                       Base64                         an array of numbers
//     enum values                 the name, or the number of     the number
//                                 an undefined value
//     zero, empty, false          omitted, except in a oneof     the value
//     messages                    {} if empty                    null for a missing message
//     unknown fields              -                              ignored
//     repeated names              -                              the last one wins
//
// RULES    EtcdAPI-K3  every message and enum that is converted is in the table.
// COST     a few allocations per message. The gateway is not a hot path.
// READ NEXT  GatewayWriter.swift.
// SHOWN BY  GatewayGoldenTests, GatewayLiveTests

package import Bytes
import JSON
package import Protobuf

/// Converts between encoded messages and JSON.
package struct GatewayJSON: Sendable {
    /// How deeply messages may be nested. The same limit as in `WireReader`.
    static let depthLimit = WireReader.depthLimit

    package enum Style: Sendable {
        /// The gateway's format, as described in the file header.
        ///
        /// 64-bit numbers are strings because JavaScript stores numbers as doubles, which have 53 bits of
        /// precision. It would read revision 9007199254740993 as ...992.
        case gateway
        /// etcdctl's format, which comes from serializing Go structs directly: numbers are unquoted, and enum values
        /// are numbers.
        case goStructs
    }

    private let messages: [String: MessageSchema]
    private let enums: [String: EnumSchema]
    private let codecs: [String: MessageCodec]

    /// The converter for all messages of this module. Its tables are built at first use.
    package static let api = GatewayJSON()

    private init() {
        messages = Dictionary(uniqueKeysWithValues: EtcdAPISchema.messages.map { ($0.name, $0) })
        enums = Dictionary(uniqueKeysWithValues: EtcdAPISchema.enums.map { ($0.name, $0) })
        codecs = Dictionary(uniqueKeysWithValues: EtcdAPISchema.codecs.map { ($0.name, $0) })
    }

    /// Returns a message's schema. An unknown name is a bug, so it crashes the process.
    func schema(_ name: String) -> MessageSchema {
        guard let schema = messages[name] else { preconditionFailure("EtcdAPI-K3: there is no message \(name)") }
        return schema
    }

    func enumeration(_ name: String) -> EnumSchema {
        guard let schema = enums[name] else { preconditionFailure("EtcdAPI-K3: there is no enum \(name)") }
        return schema
    }

    // MARK: Message to JSON

    /// Appends the JSON of an encoded message. This is the response body of a unary call.
    package func write(
        _ message: ByteSlice, as name: String, style: Style = .gateway, into text: inout ByteBuffer
    ) throws(WireError) {
        guard let codec = codecs[name] else { preconditionFailure("EtcdAPI-K3: there is no message \(name)") }

        // The writer expects fields in order and without duplicates, so decode and re-encode the message first.
        let canonical = try codec.recode(message)
        var writer = GatewayWriter(self, style)
        try writer.write(canonical.view, as: schema(name))
        text.append(writer.text.buffer.view)
    }

    /// Appends one message of a streaming response: `{"result":...}` and a line break.
    package func write(
        result message: ByteSlice, as name: String, into text: inout ByteBuffer
    ) throws(WireError) {
        text.append(literal: "{\"result\":")
        try write(message, as: name, into: &text)
        text.append(literal: "}\n")
    }

    // MARK: JSON to message

    /// Converts the request body of a unary call to an encoded message. Uses the first JSON value in the body, or the
    /// empty message if the body is empty.
    package func read(_ body: ByteSlice, as name: String) throws(GatewayRejection) -> ByteSlice {
        var stream = GatewayStream(body)
        return try read(from: &stream, as: name) ?? ByteSlice()
    }

    /// Converts the next JSON value of a streaming request, or returns nil at its end.
    package func read(from stream: inout GatewayStream, as name: String) throws(GatewayRejection) -> ByteSlice? {
        guard let value = try stream.next() else { return nil }
        var message = ByteBuffer()
        try GatewayReader(self, of: value.text, value.extents)
            .read(value.text, as: schema(name), level: 1, into: &message)
        return message.slice()
    }
}

/// The JSON values in the body of a streaming request. They need no separator.
package struct GatewayStream: Sendable {
    /// Keeps the memory valid for the views that `next` returns.
    private let body: ByteSlice
    /// The offset at which the search for the next value starts.
    package private(set) var position = 0

    private static let whitespace = Array(" \t\n\r".utf8)

    package init(_ body: ByteSlice) { self.body = body }

    /// The next value, or nil if only white space is left. The view is valid as long as this stream exists.
    mutating func next() throws(GatewayRejection) -> (text: ByteView, extents: JSONExtents)? {
        // Scan one value to check its syntax and find its end. The reader also records where long objects and arrays
        // end, so that `GatewayReader` can skip them later.
        let rest = body.view.dropFirst(position)
        let valueStart = rest.span.indices.first { !Self.whitespace.contains(rest[$0]) } ?? rest.count
        var reader = JSONReader(rest.dropFirst(valueStart), notesExtents: true)
        do throws(JSONError) {
            let value = try reader.skipValue()
            position += valueStart + reader.position
            return value.map { ($0, reader.extents) }
        } catch {
            let isTruncated = error.byte == nil
            throw GatewayRejection(isTruncated ? "unexpected EOF" : error.reason)
        }
    }
}
