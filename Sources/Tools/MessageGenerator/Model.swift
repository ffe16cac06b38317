// Model.swift: resolves protoc's descriptors into the messages, fields and enums that we generate code for.
//
// Because the type of a field may be declared in another file of the module, the model first collects all messages and
// enums of the module, with their Swift names. Then it finds the Swift type of each field, and decides when the field
// is written. For anything that we do not support, it throws an error that names the element.
//
// READ NEXT  Names.swift

struct GeneratorError: Error, CustomStringConvertible {
    let description: String
}

/// A message or enum that can be the type of a field.
struct NamedType {
    /// The Swift name, including outer types: `RangeRequest.SortOrder`.
    let swiftName: String
    /// For an enum, the case with the number 0. Nil for a message.
    let zeroCase: String?
    let hasView: Bool
}

/// A field with its Swift name and type resolved.
struct Field {
    /// When a field is written. The cases are those of `FieldSchema.Presence`, and `member` for the fields of a oneof.
    enum Presence { case implicit, optional, required, emptyWhenAbsent, repeated, packed, member }

    let descriptor: FieldDescriptor
    let kind: FieldDescriptor.Kind
    let presence: Presence
    /// The name of the property, or of the case for a field of a oneof.
    let name: String
    /// The Swift type of one value, such as `Revision`, `ByteSlice` or `KeyValue`.
    let type: String
    /// For an enum, the case with the number 0.
    let zeroCase: String?
    let comment: String
    /// The name of the oneof that contains the field. Its presence is then `member`.
    let oneof: String?

    var number: UInt32 { descriptor.number }
    var isMessage: Bool { kind == .message }
    var isBytes: Bool { kind == .bytes }
    var isText: Bool { kind == .string }
    var isNumber: Bool { kind.isNumber }
}

/// A message that's ready for code generation. Its fields are sorted by number.
struct Message: SwiftDeclaration {
    let descriptor: MessageDescriptor
    /// For example, "etcdserverpb.PutRequest".
    let fullName: String
    /// Includes the outer types, as in `RangeRequest.SortOrder`.
    let swiftName: String
    let comment: String
    let fields: [Field]
    let oneofs: [(name: String, comment: String)]

    func members(of oneof: String) -> [Field] { fields.filter { $0.oneof == oneof } }
}

/// An enum that's ready for code generation, with the Swift names of its cases.
struct Enumeration: SwiftDeclaration {
    let descriptor: EnumDescriptor
    let fullName: String
    let swiftName: String
    let comment: String
    let cases: [(name: String, number: Int32, comment: String)]
}

/// A message or enum in Swift.
protocol SwiftDeclaration {
    var swiftName: String { get }
}

extension SwiftDeclaration {
    /// The name without outer types.
    var shortName: String { String(swiftName.split(separator: ".").last ?? "") }
    /// The outer types, or "" for a type that is not nested.
    var scope: String { swiftName.split(separator: ".").dropLast().joined(separator: ".") }
}

/// A message or enum with its names and its position in the file.
private struct Declaration<Descriptor: TypeDescriptor> {
    let descriptor: Descriptor
    let fullName: String
    /// Includes the outer types.
    let swiftName: String
    let path: Path

    /// `outer` is the enclosing message, if any, and `location` is this type's path relative to that message or the
    /// file.
    init(_ descriptor: Descriptor, in file: FileDescriptor, _ outer: Declaration<MessageDescriptor>?, _ location: Path)
    {
        self.descriptor = descriptor
        fullName = (outer?.fullName ?? file.package) + "." + descriptor.name
        swiftName = (outer.map { $0.swiftName + "." } ?? "") + (descriptor.swiftName ?? descriptor.name)
        path = (outer?.path ?? []) + location
    }
}

/// The descriptor field numbers that make up a `Path`, which we need to look up an element's comment.
private enum PathField {
    static let fileMessages: UInt64 = 4
    static let fileEnums: UInt64 = 5
    static let messageFields: UInt64 = 2
    static let nestedMessages: UInt64 = 3
    static let nestedEnums: UInt64 = 4
    static let oneofs: UInt64 = 8
    static let enumValues: UInt64 = 2
}

extension FileDescriptor {
    /// All messages and enums of the file. Each message is followed by those nested in it.
    fileprivate var declarations: (messages: [Declaration<MessageDescriptor>], enums: [Declaration<EnumDescriptor>]) {
        var allMessages: [Declaration<MessageDescriptor>] = []
        var enums = self.enums.enumerated().map { Declaration($1, in: self, nil, [PathField.fileEnums, UInt64($0)]) }
        func add(_ message: Declaration<MessageDescriptor>) {
            allMessages.append(message)
            let nestedMessages = message.descriptor.messages
            let nestedEnums = message.descriptor.enums
            enums += nestedEnums.enumerated().map {
                Declaration($1, in: self, message, [PathField.nestedEnums, UInt64($0)])
            }
            for (index, nested) in nestedMessages.enumerated() {
                add(Declaration(nested, in: self, message, [PathField.nestedMessages, UInt64(index)]))
            }
        }
        for (index, message) in messages.enumerated() {
            add(Declaration(message, in: self, nil, [PathField.fileMessages, UInt64(index)]))
        }
        return (allMessages, enums)
    }
}

/// All the `.proto` files of one module, and an index of the types they declare.
struct Model {
    /// Keyed by full name with a leading dot, which is how a field's descriptor refers to its type.
    private(set) var types: [String: NamedType] = [:]
    let files: [FileDescriptor]

    init(_ files: [FileDescriptor]) throws(GeneratorError) {
        self.files = files

        // Index every type. A field's default is zero, so each enum needs a case for that number.
        for file in files {
            let (messages, enums) = file.declarations
            for message in messages {
                types["." + message.fullName] = NamedType(
                    swiftName: message.swiftName, zeroCase: nil, hasView: message.descriptor.hasView)
            }
            for declaration in enums {
                guard let zero = declaration.descriptor.values.first, zero.number == 0 else {
                    throw GeneratorError(description: "\(declaration.fullName): the first value of an enum must be 0")
                }
                types["." + declaration.fullName] = NamedType(
                    swiftName: declaration.swiftName, zeroCase: caseName(zero, prefix: declaration.descriptor.prefix),
                    hasView: false)
            }
        }

        // Swift names omit the protobuf package, so two types could collide.
        var fullNamesBySwiftName: [String: String] = [:]
        for (fullName, type) in types.sorted(by: { $0.key < $1.key }) {
            if let other = fullNamesBySwiftName.updateValue(fullName, forKey: type.swiftName) {
                throw GeneratorError(
                    description: "\(other) and \(fullName) would both be \(type.swiftName): set swift.type_name on one"
                )
            }
        }
    }

    /// The messages of a file. Each is followed by those nested in it.
    func messages(of file: FileDescriptor) throws(GeneratorError) -> [Message] {
        var resolved: [Message] = []
        for declaration in file.declarations.messages {
            let descriptor = declaration.descriptor
            let fullName = declaration.fullName
            var fields: [Field] = []
            for (index, field) in descriptor.fields.enumerated() {
                let commentPath = declaration.path + [PathField.messageFields, UInt64(index)]
                fields.append(try resolve(field, of: descriptor, named: fullName, file, commentPath))
            }

            // Skip the synthetic oneofs that protoc creates for optional proto3 fields. None of our fields refers to
            // them.
            var oneofs: [(name: String, comment: String)] = []
            for (index, name) in descriptor.oneofs.enumerated() where fields.contains(where: { $0.oneof == name }) {
                let commentPath = declaration.path + [PathField.oneofs, UInt64(index)]
                oneofs.append((name, try comment(at: commentPath, of: "\(fullName).\(name)", in: file)))
            }
            resolved.append(
                Message(
                    descriptor: descriptor, fullName: fullName, swiftName: declaration.swiftName,
                    comment: try comment(at: declaration.path, of: fullName, in: file),
                    fields: fields.sorted { $0.number < $1.number }, oneofs: oneofs))
        }
        return resolved
    }

    /// The enums of a file, including those nested in messages.
    func enumerations(of file: FileDescriptor) throws(GeneratorError) -> [Enumeration] {
        var resolved: [Enumeration] = []
        for declaration in file.declarations.enums {
            let descriptor = declaration.descriptor
            let fullName = declaration.fullName
            var cases: [(name: String, number: Int32, comment: String)] = []
            for (index, value) in descriptor.values.enumerated() {
                let commentPath = declaration.path + [PathField.enumValues, UInt64(index)]
                let text = try comment(at: commentPath, of: "\(fullName).\(value.name)", in: file)
                cases.append((caseName(value, prefix: descriptor.prefix), value.number, text))
            }
            resolved.append(
                Enumeration(
                    descriptor: descriptor, fullName: fullName, swiftName: declaration.swiftName,
                    comment: try comment(at: declaration.path, of: fullName, in: file), cases: cases))
        }
        return resolved
    }

    /// Returns an element's comment. Every element must have one, since it becomes the generated documentation.
    private func comment(at path: Path, of name: String, in file: FileDescriptor) throws(GeneratorError) -> String {
        guard let comment = file.comments[path] else {
            throw GeneratorError(description: "\(file.name): \(name) has no comment: say what it means")
        }
        return comment
    }

    // MARK: Fields

    /// Works out a field's Swift name, type and presence, and rejects combinations that we can't generate.
    private func resolve(
        _ field: FieldDescriptor, of message: MessageDescriptor, named fullName: String,
        _ file: FileDescriptor, _ path: Path
    ) throws(GeneratorError) -> Field {
        let location = "\(file.name): \(fullName).\(field.name)"
        guard let kind = field.kind else {
            throw GeneratorError(description: "\(location) has a type that is not supported (see options.proto)")
        }

        // The Swift type is a message or enum from this module, a wrapper chosen by an option, or a plain scalar.
        var type = field.swiftType ?? ""
        var zeroCase: String?
        if kind == .message || kind == .enumeration {
            guard let named = types[field.typeName] else {
                throw GeneratorError(description: "\(location): there is no \(field.typeName) in this module")
            }
            type = named.swiftName
            zeroCase = named.zeroCase
            if message.hasView, kind == .message, !named.hasView {
                throw GeneratorError(description: "\(location): \(type) has no view, so \(fullName) cannot have one")
            }
        } else if let wrapperType = field.swiftType {
            let wrapsUInt64 = ["Term", "LogIndex", "MemberID", "ClusterID"].contains(wrapperType)
            let wrapsInt64 = ["Revision", "LeaseID"].contains(wrapperType)
            guard wrapsUInt64 && kind == .uint64 || wrapsInt64 && kind == .int64 else {
                throw GeneratorError(description: "\(location) cannot be a \(wrapperType)")
            }
        } else {
            type = swiftScalar(kind)
        }

        // Views support fewer kinds of fields than messages do.
        let presence = try presence(of: field, kind, file, location)
        if message.hasView, presence == .packed || (presence == .repeated && kind.isNumber) {
            throw GeneratorError(description: "\(location): a message with repeated numbers cannot have a view")
        }
        if message.hasEncodableView, kind == .message || presence == .repeated {
            throw GeneratorError(description: "\(location): an encodable view cannot have lists or nested messages")
        }
        return Field(
            descriptor: field, kind: kind, presence: presence, name: field.swiftName ?? lowerCamel(field.name),
            type: type, zeroCase: zeroCase, comment: try comment(at: path, of: "\(fullName).\(field.name)", in: file),
            oneof: field.oneof.map { message.oneofs[$0] })
    }

    /// Decides when a field is written, from its label, its options and the file's syntax (see the table in
    /// options.proto).
    private func presence(
        of field: FieldDescriptor, _ kind: FieldDescriptor.Kind, _ file: FileDescriptor, _ location: String
    ) throws(GeneratorError) -> Field.Presence {
        if field.isAbsentAsEmpty, field.label != .required || kind != .message {
            throw GeneratorError(description: "\(location): swift.absent_as_empty is for required messages")
        }
        if field.isImplicit, file.isProto3 || field.label != .optional || kind == .message {
            throw GeneratorError(description: "\(location): swift.implicit is for optional scalars of proto2")
        }
        switch field.label {
        case .required: return field.isAbsentAsEmpty ? .emptyWhenAbsent : .required
        case .repeated:
            // Repeated numbers are packed by default in proto3, but not in proto2.
            let isPacked = field.isPacked ?? file.isProto3
            return kind.isNumber && isPacked ? .packed : .repeated
        case .optional:
            if field.oneof != nil { return .member }
            if kind == .message || field.isProto3Optional { return .optional }
            return file.isProto3 || field.isImplicit ? .implicit : .optional
        }
    }

    private func swiftScalar(_ kind: FieldDescriptor.Kind) -> String {
        switch kind {
        case .int64: "Int64"
        case .uint64: "UInt64"
        case .int32: "Int32"
        case .uint32: "UInt32"
        case .bool: "Bool"
        case .string: "String"
        case .bytes: "ByteSlice"
        case .message, .enumeration: ""
        }
    }
}
