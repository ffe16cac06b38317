// ObjectDecoder.swift: decodes a Kubernetes object from protobuf into the JSON tree that the API server would send.
//
// The prefix `k8s\0` is followed by an envelope, with the object's type in field 1 and the object itself in field 2.
// Protobuf only stores field numbers, so we look up their names and types in a table (TypeTable.swift):
//
//     1: { 1: "apps/v1"  2: "Deployment" }        apiVersion: apps/v1
//     2: { 1: { 1: "web" ... }                    kind: Deployment
//          2: { 1: 3 ... }                        metadata: {name: web}
//          99: "new" }                            spec: {replicas: 3}
//                                                 field 99: new
//
// A field that isn't in the table, perhaps from a newer Kubernetes release, is shown by number. Protobuf encodes
// strings, bytes and nested messages the same way, so we have to guess which one it holds.
//
// COST     Two bytes can stand for a message with many empty fields. A tree therefore has at most `valueLimit` values,
//          and `depthLimit` levels.
// READ NEXT  TreeSize.swift

internal import Bytes
internal import EtcdAPI
internal import JSON
internal import Protobuf
internal import Trace

struct ObjectDecoder {
    /// The bytes aren't a valid Kubernetes object.
    struct Corrupt: Error {}
    /// The object may be valid, but it's too large, too deeply nested or has an out-of-range timestamp.
    struct Unsupported: Error {}

    private static let valueLimit = 500_000
    private static let depthLimit = 40
    /// An API version and kind whose combined length reaches this many bytes are treated as corrupt.
    private static let typeNameLimit = 1000

    /// The number of values decoded so far, which may not exceed `valueLimit`.
    private var valueCount = 0
    private var unknownFieldNames: Set<String> = []

    /// Decodes the bytes that follow the `k8s\0` prefix.
    static func object(_ bytes: ByteSlice) throws -> KubernetesObject {
        // Unwrap the envelope. The diagram at the top of this file shows its field numbers.
        let envelope = try RawMessage(bytes)
        let type = try RawMessage(try envelope.bytes(field: 1))
        let apiVersion = try type.bytes(field: 1).lossyText
        let kind = try type.bytes(field: 2).lossyText
        let hasPlausibleType = !kind.isEmpty && kind.utf8.count + apiVersion.utf8.count < typeNameLimit
        guard hasPlausibleType, envelope.fields[2] != nil else { throw Corrupt() }

        var decoder = ObjectDecoder()
        let schema = TypeTable.fields(ofKind: kind, apiVersion: apiVersion) ?? TypeTable.metadataOnly
        let members = try decoder.decodeMessage(try envelope.bytes(field: 2), schema: schema, depth: 0)

        // JSON has no envelope, so the type becomes part of the object.
        let header = [JSONValue.Member("apiVersion", .string(apiVersion)), JSONValue.Member("kind", .string(kind))]
        guard var object = KubernetesObject(stored: .object(header + members), in: bytes.count) else {
            throw Unsupported()
        }
        object.unknownFieldNames = decoder.unknownFieldNames
        return object
    }

    /// Decodes a message into the members of a JSON object.
    private mutating func decodeMessage(
        _ bytes: ByteSlice, schema: [KnownField], depth: Int
    ) throws -> [JSONValue.Member] {
        guard depth < Self.depthLimit else { throw Unsupported() }
        var remaining = try RawMessage(bytes).fields
        var members: [JSONValue.Member] = []

        // Go through the schema rather than the stored fields, since some fields appear in JSON even if they're absent.
        for field in schema {
            let occurrences = remaining.removeValue(forKey: field.number) ?? []
            if field.isHiddenIfEmpty, occurrences.isEmpty { continue }
            let value = try decodeField(occurrences, as: field.type, depth: depth + 1)
            if field.isHiddenIfEmpty, Self.isEmpty(value, field.type) { continue }

            if let name = field.name {
                members.append(JSONValue.Member(name, value))
            } else if let inlinedMembers = value.members {
                members += inlinedMembers
            }
        }

        // Whatever is left isn't in the schema. If such a field occurs more than once, we assume it's a list.
        for (number, occurrences) in remaining.sorted(by: { $0.key < $1.key }) {
            let values = try occurrences.map { try decodeUnknownField($0, depth: depth + 1) }
            let name = "field \(number)"
            unknownFieldNames.insert(name)
            members.append(JSONValue.Member(name, values.count == 1 ? values[0] : .array(values)))
        }
        return members
    }

    /// Whether a stored field counts as empty. An optional one never does: an explicit zero differs from "not set".
    private static func isEmpty(_ value: JSONValue, _ type: FieldType) -> Bool {
        if case .optional = type { return false }
        return [.null, .bool(false), .number("0"), .string("")].contains(value)
    }

    private mutating func countValue() throws {
        valueCount += 1
        guard valueCount <= Self.valueLimit else { throw Unsupported() }
    }

    /// Decodes a field from all its occurrences in a message. A list or map has one occurrence per element. For other
    /// types, the last occurrence wins.
    private mutating func decodeField(_ occurrences: [RawField], as type: FieldType, depth: Int) throws -> JSONValue {
        func bytes() throws -> ByteSlice { try occurrences.last?.bytes() ?? ByteSlice() }
        func number() throws -> Int64 { try occurrences.last?.number() ?? 0 }
        try countValue()

        // In Go, these types are nil when absent. The others get their zero value.
        switch type {
        case .optional, .list, .map, .bytes: if occurrences.isEmpty { return .null }
        default: break
        }

        switch type {
        case .string: return .string(try bytes().lossyText)
        case .bytes: return Self.base64(try bytes())
        case .bool: return .bool(try number() != 0)
        case .int: return .number("\(try number())")
        case .time: return try Self.decodeTime(bytes(), fractionDigits: 0)
        case .microtime: return try Self.decodeTime(bytes(), fractionDigits: 6)
        case .quantity: return try Self.decodeQuantity(bytes())
        case .intOrString: return try Self.decodeIntOrString(bytes())
        case .json: return try Self.decodeEmbeddedJSON(bytes())
        case .message(let name):
            return .object(try decodeMessage(bytes(), schema: TypeTable.types[name] ?? [], depth: depth))
        case .optional(let wrappedType):
            return try decodeField(occurrences, as: wrappedType, depth: depth)
        case .list(let elementType):
            return .array(try occurrences.map { try decodeField([$0], as: elementType, depth: depth) })
        case .map(let valueType):
            return .object(try occurrences.map { try decodeMapEntry($0, of: valueType, depth: depth) })
        }
    }

    /// A map entry is a message with the key in field 1 and the value in field 2.
    private mutating func decodeMapEntry(_ field: RawField, of type: FieldType, depth: Int) throws -> JSONValue.Member {
        let entry = try RawMessage(try field.bytes())
        var occurrences = entry.fields[2] ?? [.bytes(ByteSlice())]

        // Protobuf doesn't allow a list as a map value, so Kubernetes wraps it in a message.
        if case .list = type { occurrences = try RawMessage(try entry.bytes(field: 2)).fields[1] ?? [] }
        let key = try entry.bytes(field: 1).lossyText
        return JSONValue.Member(key, try decodeField(occurrences, as: type, depth: depth))
    }

    /// Decodes a field that isn't in the schema by guessing its type.
    private mutating func decodeUnknownField(_ field: RawField, depth: Int) throws -> JSONValue {
        try countValue()
        guard case .bytes(let bytes) = field else { return .number("\(try field.number())") }

        // A message's tags and lengths are usually small numbers, which look like control characters. So UTF-8 without
        // any is probably a string. Otherwise we try it as a message, then as any string, and fall back to Base64.
        let text = bytes.utf8Text
        if let text, text.utf8.allSatisfy({ $0 >= UInt8(ascii: " ") }) { return .string(text) }
        if let members = try? decodeMessage(bytes, schema: [], depth: depth) { return .object(members) }
        if let text { return .string(text) }
        return Self.base64(bytes)
    }

    // MARK: Types with their own JSON form

    private static func base64(_ bytes: ByteSlice) -> JSONValue { .string(Base64.encode(bytes.view)) }

    /// A resource quantity, such as "500Mi", is a string in field 1.
    private static func decodeQuantity(_ bytes: ByteSlice) throws -> JSONValue {
        guard let amount = try RawMessage(bytes).fields[1]?.last else { return .string("0") }
        return .string(try amount.bytes().lossyText)
    }

    /// A value such as a port, which can be a number (field 2) or a string (field 3). Field 1 says which.
    private static func decodeIntOrString(_ bytes: ByteSlice) throws -> JSONValue {
        let message = try RawMessage(bytes)
        let isNumber = try message.number(field: 1) == 0
        if isNumber { return .number("\(try message.number(field: 2))") }
        return .string(try message.bytes(field: 3).lossyText)
    }

    /// Free-form data is stored as JSON text in field 1.
    private static func decodeEmbeddedJSON(_ bytes: ByteSlice) throws -> JSONValue {
        let text = try RawMessage(bytes).bytes(field: 1)
        return text.isEmpty ? .null : try JSONValue(parsing: text.view)
    }

    /// The Unix times, in seconds, of the years 0000 to 9999. RFC 3339 can't represent any others.
    private static let validSeconds: Range<Int64> = -62_167_219_200..<253_402_300_800
    private static let nanosecondsPerSecond: Int64 = 1_000_000_000
    /// The Gregorian calendar repeats every 400 years, which is 146,097 days.
    private static let yearsPerCycle: Int64 = 400
    private static let secondsPerCycle: Int64 = 146_097 * 86_400

    /// Converts a timestamp to an RFC 3339 string. Field 1 has the seconds since 1970 and field 2 the nanoseconds. An
    /// empty message means that the time isn't set.
    private static func decodeTime(_ bytes: ByteSlice, fractionDigits: Int) throws -> JSONValue {
        if bytes.isEmpty { return .null }
        let message = try RawMessage(bytes)
        let seconds = try message.number(field: 1)
        let nanoseconds = try message.number(field: 2)
        guard validSeconds.contains(seconds), (0..<nanosecondsPerSecond).contains(nanoseconds) else {
            throw Unsupported()
        }

        // `wallClockText` takes 64-bit nanoseconds, which only reach 292 years from 1970. So we shift the time into
        // that range by whole calendar cycles, format it, and then shift the year back.
        let cycles = Int64((Double(seconds) / Double(secondsPerCycle)).rounded())
        let shifted = wallClockText((seconds - cycles * secondsPerCycle) * nanosecondsPerSecond + nanoseconds)
        let yearDigits = 4
        let shiftedYear = Int64(shifted.prefix(yearDigits)) ?? 0
        let paddedYear = ("000" + String(shiftedYear + yearsPerCycle * cycles)).suffix(yearDigits)

        let fractionLength = fractionDigits == 0 ? 0 : ".".count + fractionDigits
        let afterYear = shifted.dropFirst(yearDigits).prefix("-MM-DDThh:mm:ss".count + fractionLength)
        return .string(paddedYear + afterYear + "Z")
    }
}

/// One occurrence of a field, before its type is known.
private enum RawField {
    case number(Int64)
    case bytes(ByteSlice)

    func number() throws -> Int64 {
        guard case .number(let number) = self else { throw ObjectDecoder.Corrupt() }
        return number
    }

    func bytes() throws -> ByteSlice {
        guard case .bytes(let bytes) = self else { throw ObjectDecoder.Corrupt() }
        return bytes
    }
}

/// A message's fields, keyed by field number. Kubernetes only uses the varint and length-delimited wire types.
private struct RawMessage {
    private static let varintWireType = 0

    var fields: [UInt32: [RawField]] = [:]

    init(_ bytes: ByteSlice) throws {
        var reader = WireReader(bytes.view)
        while let field = try reader.next() {
            let value: RawField
            if field.wireType == Self.varintWireType {
                value = .number(Int64(bitPattern: try reader.bits(field)))
            } else {
                value = .bytes(bytes.slice(of: try reader.view(field)))
            }
            fields[field.number, default: []].append(value)
        }
    }

    func number(field: UInt32) throws -> Int64 { try fields[field]?.last?.number() ?? 0 }
    func bytes(field: UInt32) throws -> ByteSlice { try fields[field]?.last?.bytes() ?? ByteSlice() }
}
