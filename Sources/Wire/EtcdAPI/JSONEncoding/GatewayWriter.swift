// GatewayWriter.swift: converts an encoded message to JSON.
//
// An encoded message may contain its fields in any order, the same field twice, or two fields of a oneof. The generated
// code already defines what that means, so `GatewayJSON.write` first decodes the message and encodes it again. The
// result is in canonical form, and this file can convert it field by field:
//
//     bytes    0a .. 12 .. 12 .. 18 01          ascending field numbers, repeated fields together, no zeros
//     JSON     {"header":{..},"kvs":[{..},{..}],"more":true}
//
// RULES    EtcdAPI-K4  only numbers, bools and enums are converted as numbers.
//          EtcdAPI-K5  the bytes are in canonical form.
// READ NEXT  GatewayReader.swift.

import Bytes
import JSON
import Protobuf

/// Converts messages in canonical form (EtcdAPI-K5).
struct GatewayWriter: ~Copyable {
    private let json: GatewayJSON
    private let style: GatewayJSON.Style
    var text = JSONWriter(escaping: .asGo)

    init(_ json: GatewayJSON, _ style: GatewayJSON.Style) {
        self.json = json
        self.style = style
    }

    /// Writes a message as a JSON object. WireReader limits how deeply messages can be nested.
    mutating func write(_ message: ByteView, as schema: MessageSchema) throws(WireError) {
        var reader = WireReader(message)
        // The number of the repeated field whose JSON array is still open, or 0 if there is none.
        var openArrayField: UInt32 = 0
        text.beginObject()
        while let field = try reader.next() {
            guard let fieldSchema = schema.fields.first(where: { $0.number == field.number }) else {
                preconditionFailure(
                    "EtcdAPI-K5: canonical bytes of \(schema.name) have no unknown field \(field.number)")
            }

            // Start a new JSON member, unless this is another element of the open array.
            let oneofName = style == .goStructs ? fieldSchema.oneof : nil
            if openArrayField != field.number {
                if openArrayField != 0 { text.endArray() }
                // Go's structs wrap a oneof's field in an extra object: "Response":{"response_put":{..}}
                if let oneofName {
                    text.key(text: oneofName.prefix(1).uppercased() + oneofName.dropFirst())
                    text.beginObject()
                }
                text.key(text: fieldSchema.name)
                if fieldSchema.isRepeated { text.beginArray() }
                openArrayField = fieldSchema.isRepeated ? fieldSchema.number : 0
            }
            try writeValue(field, fieldSchema, from: &reader)
            if oneofName != nil { text.endObject() }
        }
        if openArrayField != 0 { text.endArray() }
        text.endObject()
    }

    // MARK: Values

    private mutating func writeValue(
        _ field: WireField, _ fieldSchema: FieldSchema, from reader: inout WireReader
    ) throws(WireError) {
        switch fieldSchema.kind {
        case .string: text.string(utf8: try reader.view(field))
        case .bytes: text.string(Base64.encode(try reader.view(field)))
        case .message(let name): try write(try reader.view(field), as: json.schema(name))
        case .bool, .int32, .int64, .uint32, .uint64, .enumeration:
            var numbers: [UInt64] = []
            // A single number, or all numbers of a packed field.
            try reader.append(field, to: &numbers)
            for bits in numbers { write(bits, fieldSchema.kind) }
        }
    }

    /// Writes a varint's raw bits as the field's declared type.
    private mutating func write(_ bits: UInt64, _ kind: FieldSchema.Kind) {
        switch kind {
        case .bool: text.bool(bits != 0)
        case .int32: text.number(Int32(truncatingIfNeeded: bits))
        case .uint32: text.number(UInt32(truncatingIfNeeded: bits))
        case .int64 where style == .goStructs: text.number(Int64(bitPattern: bits))
        case .uint64 where style == .goStructs: text.number(bits)
        case .int64: text.string(number: Int64(bitPattern: bits))
        case .uint64: text.string(number: bits)
        case .enumeration(let name):
            // Values without a name are written as numbers.
            let number = Int32(truncatingIfNeeded: bits)
            if style == .gateway, let value = json.enumeration(name).values.first(where: { $0.number == number }) {
                text.string(value.name)
            } else {
                text.number(number)
            }
        case .string, .bytes, .message: preconditionFailure("EtcdAPI-K4: \(kind) is not a number")
        }
    }
}

extension FieldSchema {
    var isRepeated: Bool { presence == .repeated || presence == .packed }

    /// Whether the field is omitted if it is zero or empty.
    var omitsZeroValue: Bool {
        if case .message = kind { return false }
        return presence == .implicit && oneof == nil
    }
}
