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
// from 50001, separately for each kind of element.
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

    /// The last value of each varint field.
    private var varints: [UInt32: UInt64] = [:]
    /// Every occurrence of each length-delimited field: strings, nested messages and packed numbers.
    private var byteFields: [UInt32: [ByteView]] = [:]

    init() {}

    init(_ bytes: ByteView) throws(WireError) {
        var reader = WireReader(bytes)
        while let field = try reader.next() {
            switch field.wireType {
            case Self.varintWireType: varints[field.number] = try reader.bits(field)
            case Self.lengthDelimitedWireType: byteFields[field.number, default: []].append(try reader.view(field))
            default: try reader.skip(field)
            }
        }
    }

    func number(_ field: UInt32) -> UInt64? { varints[field] }
    func flag(_ field: UInt32) -> Bool { varints[field] == 1 }
    func texts(_ field: UInt32) -> [String] { (byteFields[field] ?? []).map { String(wire: $0) } }
    func text(_ field: UInt32) -> String { texts(field).last ?? "" }

    /// Decodes each element of a repeated message field and converts it with `read`.
    func messages<Result>(
        _ field: UInt32, _ read: (RawMessage) throws(WireError) -> Result
    ) throws(WireError) -> [Result] {
        var results: [Result] = []
        for view in byteFields[field] ?? [] { results.append(try read(try RawMessage(view))) }
        return results
    }

    /// Decodes a nested message, such as an element's options. Returns an empty message if the field is absent.
    func nested(_ field: UInt32) throws(WireError) -> RawMessage { try messages(field) { $0 }.last ?? RawMessage() }

    /// Repeated numbers in the packed encoding.
    func packed(_ field: UInt32) throws(ByteError) -> [UInt64] {
        var numbers: [UInt64] = []
        for view in byteFields[field] ?? [] {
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

/// One `.proto` file and its top-level declarations.
struct FileDescriptor {
    /// Field numbers in FileDescriptorProto.
    private enum FieldNumber {
        static let name: UInt32 = 1
        static let package: UInt32 = 2
        static let messages: UInt32 = 4
        static let enums: UInt32 = 5
        static let services: UInt32 = 6
        static let sourceInfo: UInt32 = 9
        static let syntax: UInt32 = 12
    }

    /// Field numbers in SourceCodeInfo.Location.
    private enum LocationField {
        static let path: UInt32 = 1
        static let leadingComment: UInt32 = 3
    }

    /// Field numbers in SourceCodeInfo.
    private enum SourceInfoField {
        static let locations: UInt32 = 1
    }

    let name: String
    /// The name of the Swift file, without its extension.
    var swiftName: String { upperCamel(String(name.prefix { $0 != "." })) }
    let package: String
    let isProto3: Bool
    let messages: [MessageDescriptor]
    let enums: [EnumDescriptor]
    let services: [ServiceDescriptor]
    /// The comment above each element that has one.
    private(set) var comments: [Path: String] = [:]

    /// Reads a FileDescriptorSet.
    static func all(in bytes: ByteView) throws -> [FileDescriptor] {
        let filesField: UInt32 = 1
        return try RawMessage(bytes).messages(filesField) { $0 }.map(FileDescriptor.init)
    }

    private init(_ raw: RawMessage) throws {
        name = raw.text(FieldNumber.name)
        package = raw.text(FieldNumber.package)
        isProto3 = raw.text(FieldNumber.syntax) == "proto3"
        messages = try raw.messages(FieldNumber.messages, MessageDescriptor.init)
        enums = try raw.messages(FieldNumber.enums, EnumDescriptor.init)
        services = try raw.messages(FieldNumber.services, ServiceDescriptor.init)

        // The source info lists locations, each with an element's path and possibly the comment above it.
        let sourceInfo = try raw.nested(FieldNumber.sourceInfo)
        for location in try sourceInfo.messages(SourceInfoField.locations, { $0 }) {
            if let comment = location.texts(LocationField.leadingComment).last {
                comments[try location.packed(LocationField.path)] = comment
            }
        }
    }
}

/// A message declaration, including the types nested in it.
struct MessageDescriptor: TypeDescriptor {
    /// Field numbers in DescriptorProto.
    private enum FieldNumber {
        static let name: UInt32 = 1
        static let fields: UInt32 = 2
        static let nestedMessages: UInt32 = 3
        static let nestedEnums: UInt32 = 4
        static let options: UInt32 = 7
        static let oneofs: UInt32 = 8
    }

    /// Our extensions to MessageOptions.
    private enum Option {
        static let view: UInt32 = 50001
        static let typeName: UInt32 = 50002
        static let event: UInt32 = 50003
        static let frequent: UInt32 = 50004
        static let encodableView: UInt32 = 50005
    }

    /// Field numbers in OneofDescriptorProto.
    private enum OneofField {
        static let name: UInt32 = 1
    }

    let name: String
    let fields: [FieldDescriptor]
    let messages: [MessageDescriptor]
    let enums: [EnumDescriptor]
    /// The names of its oneofs. Fields refer to them by index.
    let oneofs: [String]
    /// Whether to generate a zero-copy view as well (ViewCode.swift).
    let hasView: Bool
    /// Whether that view can be encoded without first being copied into a message.
    let hasEncodableView: Bool
    let swiftName: String?
    /// The event's number if the message declares a trace event (option `swift.event`).
    let event: UInt64?
    /// Whether every client request emits this trace event (option `swift.frequent`).
    let isFrequent: Bool

    init(_ raw: RawMessage) throws(WireError) {
        name = raw.text(FieldNumber.name)
        fields = try raw.messages(FieldNumber.fields, FieldDescriptor.init)
        messages = try raw.messages(FieldNumber.nestedMessages, MessageDescriptor.init)
        enums = try raw.messages(FieldNumber.nestedEnums, EnumDescriptor.init)
        oneofs = try raw.messages(FieldNumber.oneofs) { $0.text(OneofField.name) }
        let options = try raw.nested(FieldNumber.options)
        hasView = options.flag(Option.view)
        hasEncodableView = options.flag(Option.encodableView)
        swiftName = options.texts(Option.typeName).last
        event = options.number(Option.event)
        isFrequent = options.flag(Option.frequent)
    }
}

/// A field declaration.
struct FieldDescriptor {
    /// Field numbers in FieldDescriptorProto.
    private enum FieldNumber {
        static let name: UInt32 = 1
        static let number: UInt32 = 3
        static let label: UInt32 = 4
        static let type: UInt32 = 5
        static let typeName: UInt32 = 6
        static let options: UInt32 = 8
        static let oneofIndex: UInt32 = 9
        static let jsonName: UInt32 = 10
        static let proto3Optional: UInt32 = 17
    }

    /// Field numbers in FieldOptions. All but the first are our extensions.
    private enum Option {
        static let packed: UInt32 = 2
        static let type: UInt32 = 50001
        static let name: UInt32 = 50002
        static let implicit: UInt32 = 50003
        static let absentAsEmpty: UInt32 = 50004
    }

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
    /// Nil if the declaration doesn't say, in which case the default for proto2 or proto3 applies.
    let isPacked: Bool?
    /// A wrapper type such as `Revision` to use instead of a plain integer.
    let swiftType: String?
    let swiftName: String?
    /// Whether this proto2 field behaves as in proto3: it isn't an Optional, and is omitted when zero or empty.
    let isImplicit: Bool
    /// Whether this required message is an Optional in Swift, with nil encoded as an empty message.
    let isAbsentAsEmpty: Bool

    init(_ raw: RawMessage) throws(WireError) {
        name = raw.text(FieldNumber.name)
        jsonName = raw.text(FieldNumber.jsonName)
        number = UInt32(raw.number(FieldNumber.number) ?? 0)
        label = raw.number(FieldNumber.label).flatMap(Label.init) ?? .optional
        kind = raw.number(FieldNumber.type).flatMap(Kind.init)
        typeName = raw.text(FieldNumber.typeName)
        isProto3Optional = raw.flag(FieldNumber.proto3Optional)
        oneof = isProto3Optional ? nil : raw.number(FieldNumber.oneofIndex).map { Int($0) }
        let options = try raw.nested(FieldNumber.options)
        isPacked = options.number(Option.packed).map { $0 == 1 }
        swiftType = options.texts(Option.type).last
        swiftName = options.texts(Option.name).last
        isImplicit = options.flag(Option.implicit)
        isAbsentAsEmpty = options.flag(Option.absentAsEmpty)
    }
}

/// An enum declaration.
struct EnumDescriptor: TypeDescriptor {
    /// Field numbers in EnumDescriptorProto.
    private enum FieldNumber {
        static let name: UInt32 = 1
        static let values: UInt32 = 2
        static let options: UInt32 = 3
    }

    /// Our extensions to EnumOptions.
    private enum Option {
        static let prefix: UInt32 = 50001
        static let enumName: UInt32 = 50002
    }

    /// Field numbers in EnumValueDescriptorProto.
    private enum ValueField {
        static let name: UInt32 = 1
        static let number: UInt32 = 2
        static let options: UInt32 = 3
    }

    /// Our extension to EnumValueOptions.
    private enum ValueOption {
        static let caseName: UInt32 = 50001
    }

    struct Value {
        let name: String
        let number: Int32
        let swiftName: String?
    }

    let name: String
    let values: [Value]
    /// The prefix shared by the value names, which the Swift cases leave out.
    let prefix: String
    let swiftName: String?

    init(_ raw: RawMessage) throws(WireError) {
        name = raw.text(FieldNumber.name)
        values = try raw.messages(FieldNumber.values) { (value) throws(WireError) in
            let valueOptions = try value.nested(ValueField.options)
            return Value(
                name: value.text(ValueField.name),
                number: Int32(truncatingIfNeeded: value.number(ValueField.number) ?? 0),
                swiftName: valueOptions.texts(ValueOption.caseName).last)
        }
        let options = try raw.nested(FieldNumber.options)
        prefix = options.text(Option.prefix)
        swiftName = options.texts(Option.enumName).last
    }
}

/// A gRPC service and its methods.
struct ServiceDescriptor {
    /// Field numbers in ServiceDescriptorProto.
    private enum FieldNumber {
        static let name: UInt32 = 1
        static let methods: UInt32 = 2
    }

    /// Field numbers in MethodDescriptorProto.
    private enum MethodField {
        static let name: UInt32 = 1
        static let inputType: UInt32 = 2
        static let outputType: UInt32 = 3
        static let options: UInt32 = 4
        static let clientStreaming: UInt32 = 5
        static let serverStreaming: UInt32 = 6
    }

    /// Our extensions to MethodOptions.
    private enum MethodOption {
        static let gateway: UInt32 = 50001
        static let handling: UInt32 = 50002
        static let permission: UInt32 = 50003
    }

    struct Call {
        let name: String
        /// The full name of the request message, with a leading dot. `response` has the same form.
        let request: String
        let response: String
        let clientStreams: Bool
        let serverStreams: Bool
        /// The paths at which the JSON gateway serves the call.
        let gateway: [String]
        /// How the server handles the call, as the name of a `CallSchema.Handling` case.
        let handling: String?
        /// Who may make the call, as the name of a `CallSchema.Permission` case.
        let permission: String?
    }

    let name: String
    let calls: [Call]

    init(_ raw: RawMessage) throws(WireError) {
        name = raw.text(FieldNumber.name)
        calls = try raw.messages(FieldNumber.methods) { (call) throws(WireError) in
            let options = try call.nested(MethodField.options)
            return Call(
                name: call.text(MethodField.name),
                request: call.text(MethodField.inputType),
                response: call.text(MethodField.outputType),
                clientStreams: call.flag(MethodField.clientStreaming),
                serverStreams: call.flag(MethodField.serverStreaming),
                gateway: options.texts(MethodOption.gateway),
                handling: options.texts(MethodOption.handling).last,
                permission: options.texts(MethodOption.permission).last)
        }
    }
}
