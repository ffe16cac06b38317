// ObjectDecoder.swift: from Kubernetes's protobuf to the tree that the API server would send as JSON.
//
// After `k8s\0` comes an envelope that names the type of the object inside it:
//
//     1: { 1: "apps/v1"  2: "Deployment" }        apiVersion: apps/v1
//     2: { 1: { 1: "web" ... }                    kind: Deployment
//          2: { 1: 3 ... }                        metadata: {name: web}
//          99: "new" }                            spec: {replicas: 3}
//                                                 field 99: new
//
// A field that the table does not know keeps its number. Protobuf does not say whether its bytes are a text or a
// message, so the decoder guesses.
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
    /// A field that isn't in the type table is named by this prefix and its number.
    static let unknownFieldPrefix = "field "

    struct Corrupt: Error {}
    /// The object may be valid, but we cannot show it.
    struct Unsupported: Error {}

    private static let valueLimit = 500_000
    private static let depthLimit = 40
    private var valueCount = 0
    private var hasGuessed = false

    static func object(_ bytes: ByteSlice) throws -> KubernetesObject {
        let envelope = try RawMessage(bytes)
        let type = try RawMessage(try envelope.bytes(1))
        let apiVersion = try type.bytes(1).lossyText
        let kind = try type.bytes(2).lossyText
        guard !kind.isEmpty, kind.utf8.count + apiVersion.utf8.count < 1000, envelope.fields[2] != nil else {
            throw Corrupt()
        }
        var decoder = ObjectDecoder()
        let known = TypeTable.fields(ofKind: kind, apiVersion: apiVersion) ?? TypeTable.metadataOnly
        let members = try decoder.members(of: try envelope.bytes(2), known, depth: 0)
        let head = [JSONValue.Member("apiVersion", .string(apiVersion)), JSONValue.Member("kind", .string(kind))]
        guard var object = KubernetesObject(stored: .object(head + members), in: bytes.count) else {
            throw Unsupported()
        }
        object.hasNumberedFields = decoder.hasGuessed
        return object
    }

    private mutating func members(of bytes: ByteSlice, _ known: [KnownField], depth: Int) throws -> [JSONValue.Member] {
        guard depth < Self.depthLimit else { throw Unsupported() }
        var stored = try RawMessage(bytes).fields
        var members: [JSONValue.Member] = []
        for field in known {
            let occurrences = stored.removeValue(forKey: field.number) ?? []
            if field.isHiddenIfEmpty, occurrences.isEmpty { continue }
            let value = try value(occurrences, as: field.type, depth: depth + 1)
            if field.isHiddenIfEmpty, Self.isEmpty(value, field.type) { continue }
            members += field.name.map { [JSONValue.Member($0, value)] } ?? value.members ?? []
        }
        for (number, occurrences) in stored.sorted(by: { $0.key < $1.key }) {
            hasGuessed = true
            let values = try occurrences.map { try guess($0, depth: depth + 1) }
            let name = Self.unknownFieldPrefix + String(number)
            members.append(JSONValue.Member(name, values.count == 1 ? values[0] : .array(values)))
        }
        return members
    }

    private static func isEmpty(_ value: JSONValue, _ type: FieldType) -> Bool {
        if case .optional = type { return false }
        return [.null, .bool(false), .number("0"), .string("")].contains(value)
    }

    private mutating func count() throws {
        valueCount += 1
        guard valueCount <= Self.valueLimit else { throw Unsupported() }
    }

    /// A list or a map has an occurrence for each element. For other types, the last occurrence counts.
    private mutating func value(_ occurrences: [RawField], as type: FieldType, depth: Int) throws -> JSONValue {
        try count()
        func bytes() throws -> ByteSlice { try occurrences.last?.bytes() ?? ByteSlice() }
        switch type {
        case .optional, .list, .map, .bytes: if occurrences.isEmpty { return .null }
        default: break
        }
        switch type {
        case .string: return .string(try bytes().lossyText)
        case .bytes: return Self.base64(try bytes())
        case .bool: return .bool(try occurrences.last?.number() ?? 0 != 0)
        case .int: return .number("\(try occurrences.last?.number() ?? 0)")
        case .time: return try Self.time(try bytes(), digits: 0)
        case .microtime: return try Self.time(try bytes(), digits: 6)
        case .quantity: return .string(try RawMessage(try bytes()).fields[1]?.last?.bytes().lossyText ?? "0")
        case .intOrString:
            let either = try RawMessage(try bytes())
            return try either.number(1) == 0 ? .number("\(try either.number(2))") : .string(either.bytes(3).lossyText)
        case .json:
            let text = try RawMessage(try bytes()).bytes(1)
            return text.isEmpty ? .null : try JSONValue(parsing: text.view)
        case .message(let name): return .object(try members(of: try bytes(), TypeTable.types[name] ?? [], depth: depth))
        case .optional(let inner): return try value(occurrences, as: inner, depth: depth)
        case .list(let inner): return .array(try occurrences.map { try value([$0], as: inner, depth: depth) })
        case .map(let inner): return .object(try occurrences.map { try entry($0, of: inner, depth: depth) })
        }
    }

    /// An entry of a map is a message with the key in field 1 and the value in field 2.
    private mutating func entry(_ field: RawField, of type: FieldType, depth: Int) throws -> JSONValue.Member {
        let entry = try RawMessage(try field.bytes())
        var occurrences = entry.fields[2] ?? [.bytes(ByteSlice())]
        // The value of a map cannot be a list in protobuf, so a message is wrapped around it.
        if case .list = type { occurrences = try RawMessage(try entry.bytes(2)).fields[1] ?? [] }
        return JSONValue.Member(try entry.bytes(1).lossyText, try value(occurrences, as: type, depth: depth))
    }

    private mutating func guess(_ field: RawField, depth: Int) throws -> JSONValue {
        try count()
        guard case .bytes(let bytes) = field else { return .number("\(try field.number())") }
        let text = bytes.utf8Text
        if let text, text.utf8.allSatisfy({ $0 >= 0x20 }) { return .string(text) }
        if let members = try? members(of: bytes, [], depth: depth) { return .object(members) }
        return text.map(JSONValue.string) ?? Self.base64(bytes)
    }

    private static func base64(_ bytes: ByteSlice) -> JSONValue { .string(Base64.encode(bytes.view)) }

    /// Seconds since 1970 in field 1, and nanoseconds in field 2. An empty message means that there is no time.
    private static func time(_ bytes: ByteSlice, digits: Int) throws -> JSONValue {
        if bytes.isEmpty { return .null }
        let message = try RawMessage(bytes)
        let seconds = try message.number(1)
        let nanoseconds = try message.number(2)
        guard -62_167_219_200..<253_402_300_800 ~= seconds, 0..<1_000_000_000 ~= nanoseconds else {
            throw Unsupported()
        }
        // `wallClockText` reaches only 292 years from 1970, but the calendar repeats itself every 400 years.
        let cycleSeconds: Int64 = 146_097 * 86_400
        let cycles = Int64((Double(seconds) / Double(cycleSeconds)).rounded())
        let text = wallClockText((seconds - cycles * cycleSeconds) * 1_000_000_000 + nanoseconds)
        let year = ("000" + String((Int64(text.prefix(4)) ?? 0) + 400 * cycles)).suffix(4)
        return .string(year + text.dropFirst(4).prefix(digits == 0 ? 15 : 16 + digits) + "Z")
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

/// The fields of one message by their numbers. Kubernetes's types use only varints and bytes with a length.
private struct RawMessage {
    var fields: [UInt32: [RawField]] = [:]

    init(_ bytes: ByteSlice) throws {
        var reader = WireReader(bytes.view)
        while let field = try reader.next() {
            let value: RawField =
                field.wireType == 0
                ? .number(Int64(bitPattern: try reader.bits(field))) : .bytes(bytes.slice(of: try reader.view(field)))
            fields[field.number, default: []].append(value)
        }
    }

    func number(_ field: UInt32) throws -> Int64 { try fields[field]?.last?.number() ?? 0 }
    func bytes(_ field: UInt32) throws -> ByteSlice { try fields[field]?.last?.bytes() ?? ByteSlice() }
}
