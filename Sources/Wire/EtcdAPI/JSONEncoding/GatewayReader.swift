// GatewayReader.swift: converts JSON to an encoded message.
//
//     {"limit":"5", "rangeEnd":"Yg==", "nope":1, "key":"YQ=="}
//
//     1  Each value of the object is assigned to the field with its name. Unknown names are ignored.
//     2  The fields are encoded in the order of the schema, so that the result is in canonical form.
//     3  A nested object is encoded to a separate buffer first, because its length comes before its content.
//
// As in Go, the syntax has already been checked by the time we get here, so the remaining errors are values that don't
// fit their field. We pass values around as views of the original JSON, because Go's error messages quote it.
//
// We accept the same values as Go's library and return the same error messages, because existing clients and scripts
// may depend on them:
//
//     request body                     etcd 3.5
//     {"key":"YQ=="} and more          reads the first value and ignores the rest
//     empty, or only white space       reads it as {}
//     {"key":"YQ==",}                  400: invalid character '}' looking for beginning of object key string
//
// RULES    EtcdAPI-K1  every view passed to a function of this file is a valid JSON value.
// READ NEXT  Base64.swift.
// SHOWN BY  GatewayGoldenTests (a table recorded from etcd 3.5.1), GatewayLiveTests (random errors, compared with
//           etcd).

import Bytes
import JSON
import Protobuf

/// Why the gateway rejects a request. The error code is InvalidArgument for a unary call and Unknown for a stream.
package struct GatewayRejection: Error, Hashable, Sendable, CustomStringConvertible {
    /// The same message as in etcd 3.5.
    package let description: String

    init(_ description: String) { self.description = description }
}

/// The type of a JSON value. The raw values are the names that Go uses in error messages.
private enum ValueKind: String {
    case object, array, string, bool, null, number

    /// The first byte is enough to classify a valid value.
    init(of value: ByteView) {
        switch value[0] {
        case UInt8(ascii: "{"): self = .object
        case UInt8(ascii: "["): self = .array
        case UInt8(ascii: "\""): self = .string
        case UInt8(ascii: "t"), UInt8(ascii: "f"): self = .bool
        case UInt8(ascii: "n"): self = .null
        default: self = .number
        }
    }
}

/// Converts valid JSON values to encoded fields.
struct GatewayReader {
    private let json: GatewayJSON
    /// The whole JSON document. Every value is a view into it.
    private let text: ByteView
    /// Where long objects and arrays end, so we can skip them without parsing them again.
    private let extents: JSONExtents

    init(_ json: GatewayJSON, of text: ByteView, _ extents: JSONExtents) {
        self.json = json
        self.text = text
        self.extents = extents
    }

    /// Appends the encoded message for a JSON object. `null` is read as the empty message.
    func read(
        _ value: ByteView, as schema: MessageSchema, level: Int, into message: inout ByteBuffer
    ) throws(GatewayRejection) {
        guard level <= GatewayJSON.depthLimit else { throw GatewayRejection("message nested too deeply") }
        switch ValueKind(of: value) {
        case .null: return
        case .object: break
        case let kind: throw Self.mismatch(kind.rawValue, goType: "map[string]json.RawMessage")
        }
        let values = fieldValues(value, schema)

        // If several fields of a oneof are set, the highest-numbered one wins. We still encode the others to report any
        // errors in them, and then discard their bytes.
        var oneofWinners: [String: Int] = [:]
        for (index, field) in schema.fields.enumerated() where values[index] != nil {
            if let oneof = field.oneof { oneofWinners[oneof] = index }
        }
        for (index, field) in schema.fields.enumerated() {
            guard let value = values[index] else { continue }
            let fieldStart = message.count
            try readField(value, field, level: level, into: &message)
            if let oneof = field.oneof, oneofWinners[oneof] != index { message.truncate(to: fieldStart) }
        }
    }

    /// Returns the value for each field in the schema, or nil if it's absent or null. The lowerCamelCase name takes
    /// priority over the .proto name, and if a name is repeated, the last value wins.
    private func fieldValues(_ object: ByteView, _ schema: MessageSchema) -> [ByteView?] {
        var byProtoName = [ByteView?](repeating: nil, count: schema.fields.count)
        var byCamelName = byProtoName
        scanContents(of: object) { (reader) throws(JSONError) in
            while case .key(let text) = try reader.next(), let value = try reader.skipValue() {
                let name = text.unescapedJSON
                for (index, field) in schema.fields.enumerated() {
                    if field.jsonName == name {
                        byCamelName[index] = value
                    } else if field.name == name {
                        byProtoName[index] = value
                    }
                }
            }
        }
        return zip(byProtoName, byCamelName).map { protoValue, camelValue in
            guard let value = camelValue ?? protoValue, ValueKind(of: value) != .null else { return nil }
            return value
        }
    }

    private func elements(of array: ByteView) -> [ByteView] {
        var elements: [ByteView] = []
        scanContents(of: array) { (reader) throws(JSONError) in
            while let element = try reader.skipValue() { elements.append(element) }
        }
        return elements
    }

    /// Calls `body` with a reader that has read the opening bracket of an object or array.
    private func scanContents(of value: ByteView, _ body: (inout JSONReader) throws(JSONError) -> Void) {
        var reader = JSONReader(text, at: value.offset(in: text), knowing: extents)
        do throws(JSONError) {
            _ = try reader.next()
            try body(&reader)
        } catch {
            preconditionFailure("EtcdAPI-K1: \(error)")
        }
    }

    // MARK: Fields

    /// Appends an encoded field. A repeated field's elements each get their own tag, unless they're packed under one.
    private func readField(
        _ value: ByteView, _ field: FieldSchema, level: Int, into message: inout ByteBuffer
    ) throws(GatewayRejection) {
        guard field.isRepeated else {
            let fieldStart = message.count
            let isZero = try readOne(value, field, level: level, into: &message)
            if isZero, field.omitsZeroValue { message.truncate(to: fieldStart) }
            return
        }
        let kind = ValueKind(of: value)
        guard kind == .array else { throw Self.mismatch(kind.rawValue, goType: "[]json.RawMessage") }
        if field.presence == .packed {
            var numbers = ByteBuffer()
            for element in elements(of: value) {
                numbers.append(varint: try readNumber(element, field.kind))
            }
            if !numbers.isEmpty { append(numbers.view, field, into: &message) }
        } else {
            for element in elements(of: value) {
                _ = try readOne(element, field, level: level, into: &message)
            }
        }
    }

    /// Appends the field's tag and value. Returns whether the value is zero or empty.
    private func readOne(
        _ value: ByteView, _ field: FieldSchema, level: Int, into message: inout ByteBuffer
    ) throws(GatewayRejection) -> Bool {
        switch field.kind {
        case .string:
            let text = try readString(value)
            append(text.view, field, into: &message)
            return text.isEmpty
        case .bytes:
            let bytes = try readBytes(value)
            append(bytes.view, field, into: &message)
            return bytes.isEmpty
        case .message(let name):
            var nested = ByteBuffer()
            try read(value, as: json.schema(name), level: level + 1, into: &nested)
            append(nested.view, field, into: &message)
            return false
        case .bool, .int32, .int64, .uint32, .uint64, .enumeration:
            let bits = try readNumber(value, field.kind)
            message.append(varint: Self.tag(field, .varint))
            message.append(varint: bits)
            return bits == 0
        }
    }

    private func append(_ bytes: ByteView, _ field: FieldSchema, into message: inout ByteBuffer) {
        message.append(varint: Self.tag(field, .lengthDelimited))
        message.append(varint: UInt64(bytes.count))
        message.append(bytes)
    }

    private enum WireType: UInt64 {
        case varint = 0
        case lengthDelimited = 2
    }

    /// A protobuf tag has the wire type in its low three bits, and the field number above them.
    private static func tag(_ field: FieldSchema, _ wireType: WireType) -> UInt64 {
        UInt64(field.number) << 3 | wireType.rawValue
    }

    // MARK: Strings and bytes

    private func readString(_ value: ByteView) throws(GatewayRejection) -> ByteSlice {
        switch ValueKind(of: value) {
        case .null: return ByteSlice()
        case .string: return ByteSlice(utf8: value[1..<(value.count - 1)].unescapedJSON)
        case let kind: throw Self.mismatch(kind.rawValue, goType: "string")
        }
    }

    /// Reads Base64 or an array of numbers. Go's library accepts both.
    private func readBytes(_ value: ByteView) throws(GatewayRejection) -> ByteSlice {
        switch ValueKind(of: value) {
        case .null: return ByteSlice()
        case .string:
            let text = ByteSlice(utf8: value[1..<(value.count - 1)].unescapedJSON)
            do throws(Base64.Malformed) {
                return try Base64.decode(text)
            } catch {
                throw GatewayRejection("illegal base64 data at input byte \(error.offset)")
            }
        case .array:
            var bytes: [UInt8] = []
            for element in elements(of: value) { bytes.append(try integer(element, "uint8")) }
            return ByteSlice(bytes)
        case let kind: throw Self.mismatch(kind.rawValue, goType: "[]uint8")
        }
    }

    // MARK: Numbers

    /// Returns a number, bool or enum value as it is encoded in a varint.
    private func readNumber(_ value: ByteView, _ kind: FieldSchema.Kind) throws(GatewayRejection) -> UInt64 {
        switch kind {
        case .bool: return try readBool(value) ? 1 : 0
        case .int32: return UInt64(bitPattern: Int64(try integer(unquoted(value), "int32") as Int32))
        case .uint32: return UInt64(try integer(unquoted(value), "uint32") as UInt32)
        case .int64: return UInt64(bitPattern: try integer(unquoted(value), "int64"))
        case .uint64: return try integer(unquoted(value), "uint64")
        case .enumeration(let name): return UInt64(bitPattern: Int64(try readEnum(value, name)))
        case .string, .bytes, .message: preconditionFailure("EtcdAPI-K4: \(kind) is not a number")
        }
    }

    private func readBool(_ value: ByteView) throws(GatewayRejection) -> Bool {
        switch ValueKind(of: value) {
        case .null: false
        case .bool: value[0] == UInt8(ascii: "t")
        case let kind: throw Self.mismatch(kind.rawValue, goType: "bool")
        }
    }

    private func readEnum(_ value: ByteView, _ name: String) throws(GatewayRejection) -> Int32 {
        guard ValueKind(of: value) == .string else { return try integer(value, "protoreflect.EnumNumber") }
        // Go compares the name without replacing escape sequences.
        let text = value[1..<(value.count - 1)].lossyText
        if let known = json.enumeration(name).values.first(where: { $0.name == text }) { return known.number }
        throw GatewayRejection("unknown value \(Self.quoted(value)) for enum \(name)")
    }

    /// Removes the quotes around a number. The text between them must be valid JSON.
    private func unquoted(_ value: ByteView) throws(GatewayRejection) -> ByteView {
        guard ValueKind(of: value) == .string else { return value }
        let contents = value[1..<(value.count - 1)]
        var reader = JSONReader(contents)
        do throws(JSONError) {
            guard let number = try reader.skipValue() else { throw JSONError("before any value", at: 0) }
            _ = try reader.next()
            return number
        } catch {
            throw GatewayRejection(Self.goMessage(for: error, in: contents))
        }
    }

    /// Returns Go's message for a syntax error in `document`.
    private static func goMessage(for error: JSONError, in document: ByteView) -> String {
        let isTruncated = error.byte == nil
        guard isTruncated else { return error.reason }

        // Go's parser feeds itself a space when the input ends. In the middle of a number, literal or escape sequence,
        // it then complains about that space instead of the truncation. Parsing again with a space reproduces this.
        let padded = ByteSlice(document.array + [UInt8(ascii: " ")])
        defer { withExtendedLifetime(padded) {} }
        var reader = JSONReader(padded.view)
        do throws(JSONError) {
            _ = try reader.skipValue()
        } catch let paddedError {
            return paddedError.reason
        }
        return error.reason
    }

    /// Reads an integer without fraction or exponent. `null` is read as 0.
    private func integer<Number: FixedWidthInteger>(
        _ value: ByteView, _ type: String
    ) throws(GatewayRejection) -> Number {
        switch ValueKind(of: value) {
        case .null: return 0
        case .number:
            let text = value.lossyText
            // JSON allows no plus sign, although Swift would accept it. Unsigned numbers must not have a minus sign,
            // not even -0.
            if let number = Number(text), Number.isSigned || value[0] != UInt8(ascii: "-") { return number }
            throw Self.mismatch("number \(text)", goType: type)
        case let kind: throw Self.mismatch(kind.rawValue, goType: type)
        }
    }

    // MARK: Errors

    private static func mismatch(_ found: String, goType: String) -> GatewayRejection {
        GatewayRejection("json: cannot unmarshal \(found) into Go value of type \(goType)")
    }

    /// Formats a JSON string like Go's `%q`: in another pair of quotes, with escape sequences for invisible characters.
    private static func quoted(_ value: ByteView) -> String {
        var text = "\""
        var position = 0
        while position < value.count {
            let scalar = value.scalar(at: position)
            switch scalar {
            case "\""?: text += "\\\""
            case "\\"?: text += "\\\\"
            case let scalar? where isPrintable(scalar): text.unicodeScalars.append(scalar)
            case let scalar? where scalar.value <= 0xFFFF: text += "\\u" + hex(scalar.value, width: 4)
            case let scalar?: text += "\\U" + hex(scalar.value, width: 8)
            case nil: text += "\\x" + hex(UInt32(value[position]), width: 2)
            }
            position += scalar.map { UTF8.width($0) } ?? 1
        }
        return text + "\""
    }

    /// Whether Go prints the character unchanged: letters, marks, numbers, punctuation, symbols and the space.
    private static func isPrintable(_ scalar: Unicode.Scalar) -> Bool {
        switch scalar.properties.generalCategory {
        case .control, .format, .surrogate, .privateUse, .unassigned, .lineSeparator, .paragraphSeparator: false
        case .spaceSeparator: scalar == " "
        default: true
        }
    }
}
