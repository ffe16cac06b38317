// Descriptor.swift: reads protoc's description of a `.proto` file.
//
// protoc writes the description as a Protobuf message, a FileDescriptorSet. We decode it with our own module Protobuf.
// Since generated code does not exist yet at this point, the fields are found by their numbers:
//
//     FileDescriptorSet { 1 file }
//       FileDescriptorProto { 1 name, 2 package, 4 message, 5 enum, 6 service, 9 source info, 12 syntax }
//         DescriptorProto { 1 name, 2 field, 3 nested message, 4 nested enum, 7 options, 8 oneof }
//
// Comments are not stored with the elements they describe, but in a separate list. Each has a path of field numbers and
// indexes. For example, [4, 2, 2, 0] means: in the file, field 4 (messages), index 2; in that message, field 2
// (fields), index 0.
//
// These numbers come from protobuf's descriptor schema. Our custom options are extensions, which options.proto numbers
// from 50001.
//
// READ NEXT  Model.swift

import Bytes
import Protobuf

/// The position of an element in a file: field numbers and indexes, alternating.
typealias Path = [UInt64]

/// A message decoded without a schema, whose fields are looked up by number.
struct RawMessage {
    private static let varintWireType: UInt8 = 0
    private static let lengthDelimitedWireType: UInt8 = 2

    private var numbers: [UInt32: UInt64] = [:]
    private var views: [UInt32: [ByteView]] = [:]

    init() {}

    init(_ bytes: ByteView) throws(WireError) {
        var reader = WireReader(bytes)
        while let field = try reader.next() {
            switch field.wireType {
            case Self.varintWireType: numbers[field.number] = try reader.bits(field)
            case Self.lengthDelimitedWireType: views[field.number, default: []].append(try reader.view(field))
            default: try reader.skip(field)
            }
        }
    }

    func number(_ field: UInt32) -> UInt64? { numbers[field] }
    func flag(_ field: UInt32) -> Bool { numbers[field] == 1 }
    func texts(_ field: UInt32) -> [String] { (views[field] ?? []).map { String(wire: $0) } }
    func text(_ field: UInt32) -> String { texts(field).last ?? "" }

    func messages<Result>(
        _ field: UInt32, _ read: (RawMessage) throws(WireError) -> Result
    ) throws(WireError) -> [Result] {
        var results: [Result] = []
        for view in views[field] ?? [] { results.append(try read(try RawMessage(view))) }
        return results
    }

    /// The options of an element. Empty if the element has no options.
    func options(_ field: UInt32) throws(WireError) -> RawMessage { try messages(field) { $0 }.last ?? RawMessage() }

    /// Repeated numbers in the packed encoding.
    func packed(_ field: UInt32) throws(ByteError) -> [UInt64] {
        var numbers: [UInt64] = []
        for view in views[field] ?? [] {
            var cursor = ByteCursor(view)
            while !cursor.isAtEnd { numbers.append(try cursor.readVarint()) }
        }
        return numbers
    }
}

/// A message or an enum.
protocol TypeDescriptor {
    var name: String { get }
    /// The name in Swift, if an option defines it.
    var swiftName: String? { get }
}

struct FileDescriptor {
    let name: String
    /// The name of the Swift file, without its extension.
    var swiftName: String { upperCamel(String(name.prefix { $0 != "." })) }
    let package: String
    let isProto3: Bool
    let messages: [MessageDescriptor]
    let enums: [EnumDescriptor]
    let services: [ServiceDescriptor]
    private(set) var comments: [Path: String] = [:]

    /// Reads a FileDescriptorSet.
    static func all(in bytes: ByteView) throws -> [FileDescriptor] {
        try RawMessage(bytes).messages(1) { $0 }.map(FileDescriptor.init)
    }

    private init(_ raw: RawMessage) throws {
        name = raw.text(1)
        package = raw.text(2)
        isProto3 = raw.text(12) == "proto3"
        messages = try raw.messages(4, MessageDescriptor.init)
        enums = try raw.messages(5, EnumDescriptor.init)
        services = try raw.messages(6, ServiceDescriptor.init)

        // The source info lists locations, each with a path (field 1) and possibly a leading comment (field 3).
        for location in try raw.options(9).messages(1, { $0 }) {
            if let comment = location.texts(3).last { comments[try location.packed(1)] = comment }
        }
    }
}

struct MessageDescriptor: TypeDescriptor {
    let name: String
    let fields: [FieldDescriptor]
    let messages: [MessageDescriptor]
    let enums: [EnumDescriptor]
    let oneofs: [String]
    let hasView: Bool
    let hasEncodableView: Bool
    let swiftName: String?
    /// The event's number if the message declares a trace event (option `swift.event`).
    let event: UInt64?
    /// Whether every client request emits this trace event (option `swift.frequent`).
    let isFrequent: Bool

    init(_ raw: RawMessage) throws(WireError) {
        name = raw.text(1)
        fields = try raw.messages(2, FieldDescriptor.init)
        messages = try raw.messages(3, MessageDescriptor.init)
        enums = try raw.messages(4, EnumDescriptor.init)
        oneofs = try raw.messages(8) { $0.text(1) }
        let options = try raw.options(7)
        hasView = options.flag(50001)
        hasEncodableView = options.flag(50005)
        swiftName = options.texts(50002).last
        event = options.number(50003)
        isFrequent = options.flag(50004)
    }
}

struct FieldDescriptor {
    /// protoc's numbers for the types of fields. Only the types that we support are listed.
    enum Kind: UInt64 {
        case int64 = 3
        case uint64 = 4
        case int32 = 5
        case bool = 8
        case string = 9
        case message = 11
        case bytes = 12
        case uint32 = 13
        case enumeration = 14

        var isNumber: Bool { self != .message && self != .bytes && self != .string }
    }

    /// protoc's numbers for optional, required and repeated fields.
    enum Label: UInt64 {
        case optional = 1
        case required = 2
        case repeated = 3
    }

    let name: String
    let jsonName: String
    let number: UInt32
    let label: Label
    /// Nil if we do not support the type.
    let kind: Kind?
    /// The full name of the message or enum, with a dot before it.
    let typeName: String
    /// The index of the oneof that contains the field.
    let oneof: Int?
    /// Whether the field is declared as `optional` in proto3. protoc then puts it in a oneof of its own.
    let isProto3Optional: Bool
    let isPacked: Bool?
    let swiftType: String?
    let swiftName: String?
    let isImplicit: Bool
    let isAbsentAsEmpty: Bool

    init(_ raw: RawMessage) throws(WireError) {
        name = raw.text(1)
        jsonName = raw.text(10)
        number = UInt32(raw.number(3) ?? 0)
        label = raw.number(4).flatMap(Label.init) ?? .optional
        kind = raw.number(5).flatMap(Kind.init)
        typeName = raw.text(6)
        isProto3Optional = raw.flag(17)
        oneof = isProto3Optional ? nil : raw.number(9).map { Int($0) }
        let options = try raw.options(8)
        isPacked = options.number(2).map { $0 == 1 }
        swiftType = options.texts(50001).last
        swiftName = options.texts(50002).last
        isImplicit = options.flag(50003)
        isAbsentAsEmpty = options.flag(50004)
    }
}

struct EnumDescriptor: TypeDescriptor {
    struct Value {
        let name: String
        let number: Int32
        let swiftName: String?
    }

    let name: String
    let values: [Value]
    let prefix: String
    let swiftName: String?

    init(_ raw: RawMessage) throws(WireError) {
        name = raw.text(1)
        values = try raw.messages(2) { (value) throws(WireError) in
            Value(
                name: value.text(1), number: Int32(truncatingIfNeeded: value.number(2) ?? 0),
                swiftName: try value.options(3).texts(50001).last)
        }
        let options = try raw.options(3)
        prefix = options.text(50001)
        swiftName = options.texts(50002).last
    }
}

struct ServiceDescriptor {
    struct Call {
        let name: String
        let request: String
        let response: String
        let clientStreams: Bool
        let serverStreams: Bool
        let gateway: [String]
        let served: String?
        let permission: String?
    }

    let name: String
    let calls: [Call]

    init(_ raw: RawMessage) throws(WireError) {
        name = raw.text(1)
        calls = try raw.messages(2) { (call) throws(WireError) in
            let options = try call.options(4)
            return Call(
                name: call.text(1), request: call.text(2), response: call.text(3), clientStreams: call.flag(5),
                serverStreams: call.flag(6), gateway: options.texts(50001), served: options.texts(50002).last,
                permission: options.texts(50003).last)
        }
    }
}
