// JSONValue.swift: JSON as a tree, for input of unknown structure.
//
// Some JSON has no fixed set of keys. The store of etcd's v2 API is saved in snapshots as JSON whose keys are paths,
// and the lines of a trace have different fields for each event. For these a tree is the simplest solution.
//
// An object keeps all its members, which is JSON's term for pairs of a name and a value, in order.
// Looking up a name returns the last member with that name, as Go's decoder does, because we must interpret the same
// input in the same way.
//
// COST     One allocation for each string of more than 15 bytes, and one for each object and array. A tree is at most
//          about 40 times as large as its input (`[[],[],...]`), so its memory is bounded.
// READ NEXT  JSONWriter.swift

package import Bytes

package enum JSONValue: Hashable, Sendable {
    case null
    case bool(Bool)
    /// The number as it was written, so that no digit is lost.
    case number(String)
    case string(String)
    case array([JSONValue])
    /// All members in order, including duplicates.
    case object([Member])

    package struct Member: Hashable, Sendable {
        package var name: String
        package var value: JSONValue
        package init(_ name: String, _ value: JSONValue) {
            self.name = name
            self.value = value
        }
    }

    /// Parses a complete document: one value, followed by nothing but whitespace. The recursion is limited to 128
    /// levels.
    package init(parsing bytes: ByteView) throws(JSONError) {
        var reader = JSONReader(bytes, depthLimit: 128)
        self = try JSONValue(try reader.next(), from: &reader)
        _ = try reader.next()
    }

    package init(parsing text: String) throws(JSONError) {
        let bytes = ByteSlice(utf8: text)
        defer { withExtendedLifetime(bytes) {} }
        self = try JSONValue(parsing: bytes.view)
    }

    /// The value that starts with `token`.
    private init(_ token: JSONToken, from reader: inout JSONReader) throws(JSONError) {
        switch token {
        case .null: self = .null
        case .bool(let value): self = .bool(value)
        case .number(let text): self = .number(text.lossyText)
        case .string(let text): self = .string(text.unescapedJSON)
        case .beginArray:
            var elements: [JSONValue] = []
            while case let token = try reader.next(), token != .endArray {
                elements.append(try JSONValue(token, from: &reader))
            }
            self = .array(elements)
        case .beginObject:
            var members: [Member] = []
            while case .key(let name) = try reader.next() {
                members.append(Member(name.unescapedJSON, try JSONValue(try reader.next(), from: &reader)))
            }
            self = .object(members)
        case .key, .endObject, .endArray, .end: preconditionFailure("JSON-J1: the reader returned no value")
        }
    }

    // MARK: Accessors

    /// The last member with this name. Nil if no member has it, or if the value is not an object.
    package subscript(name: String) -> JSONValue? { members?.last { $0.name == name }?.value }

    /// The same for a name that's a literal. Reading a trace looks up millions of those.
    package subscript(literal name: StaticString) -> JSONValue? { self[name.description] }

    /// Nil if the value is not an object.
    package var members: [Member]? {
        if case .object(let members) = self { members } else { nil }
    }

    /// Nil if the value is not an array.
    package var elements: [JSONValue]? {
        if case .array(let elements) = self { elements } else { nil }
    }

    /// Nil if the value is not a string.
    package var string: String? {
        if case .string(let text) = self { text } else { nil }
    }

    /// Nil if the value is not `true` or `false`.
    package var bool: Bool? {
        if case .bool(let value) = self { value } else { nil }
    }

    /// Nil if the value is not a number, has a fraction or an exponent, or does not fit into the type.
    package func integer<Number: FixedWidthInteger>(_: Number.Type = Number.self) -> Number? {
        if case .number(let text) = self { Number(text) } else { nil }
    }

    // In the debug build, a generic function such as `integer` is only fast when it's called from this module.

    package var unsigned: UInt64? { integer() }
    package var signed: Int64? { integer() }
    /// Nil if the value is not a string of hex digits that fits into 64 bits.
    package var hexadecimal: UInt64? { string.flatMap { UInt64($0, radix: 16) } }
}

extension JSONWriter {
    package mutating func value(_ value: JSONValue) {
        switch value {
        case .null: null()
        case .bool(let value): bool(value)
        case .number(let text): raw(json: text)
        case .string(let text): string(text)
        case .array(let elements): array { json in for element in elements { json.value(element) } }
        case .object(let members):
            object { json in
                for member in members {
                    json.key(text: member.name)
                    json.value(member.value)
                }
            }
        }
    }
}
