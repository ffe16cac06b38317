// MessageCode.swift: generates the Swift code for a protobuf message.
//
// For each message this is a struct with its properties and initializers, an enum for each oneof, and an extension with
// the three functions that WireMessage requires. The generated code calls `field`, `required`, `optional`, `repeated`
// or `packed` for each field. WireFields.swift defines these functions, and the table in options.proto explains when
// each is used.
//
// READ NEXT  ViewCode.swift

extension Field {
    /// The type of the generated property, including any Optional or array around the value's type.
    var propertyType: String {
        switch presence {
        case .implicit, .required, .member: type
        case .optional, .emptyWhenAbsent: type + "?"
        case .repeated, .packed: "[\(type)]"
        }
    }

    /// The Swift expression for the property's value when the field is absent.
    var defaultValue: String {
        switch presence {
        case .optional, .emptyWhenAbsent: return "nil"
        case .repeated, .packed: return "[]"
        case .implicit, .required, .member: break
        }
        if let zeroCase { return "." + escaped(zeroCase) }
        switch kind {
        case .message, .bytes: return "\(type)()"
        case .string: return "\"\""
        case .bool: return "false"
        default:
            // ID types such as `MemberID` call their zero value `none`.
            if type.hasSuffix("ID") { return ".none" }
            return hasWrapperType ? ".zero" : "0"
        }
    }

    /// Whether the field uses a wrapper type such as `Revision` instead of a plain integer.
    private var hasWrapperType: Bool { descriptor.swiftType != nil }

    /// The name of the function that measures or writes the field.
    var encodingFunction: String {
        switch presence {
        case .implicit: "field"
        case .required, .emptyWhenAbsent, .member: "required"
        case .optional: "optional"
        case .repeated: "repeated"
        case .packed: "packed"
        }
    }

    /// The statement that measures or writes the field. `target` is the name of the size or writer variable.
    func statement(_ target: String) -> String {
        let value = presence == .emptyWhenAbsent ? "\(name) ?? \(type)()" : escaped(name)
        return "\(target).\(encodingFunction)(\(number), \(value))"
    }

    /// The statements that read the field into a message or its view. A message stores its bytes as slices that keep
    /// the input in memory, so its statements also pass `owner`, the input.
    func readStatements(isView: Bool) -> [String] {
        let owner = isView ? "" : ", in: owner"
        let value = readExpression(isView: isView)
        if let oneof { return ["\(escaped(lowerCamel(oneof))) = .\(escaped(name))(\(value))"] }
        if presence == .repeated || presence == .packed {
            return ["try reader.append(field, to: &\(name)\(isNumber || isText ? "" : owner))"]
        }

        // If a field occurs twice, protobuf merges nested messages, while any other value replaces the earlier one.
        let statement = isMessage ? "try reader.merge(field, into: &\(name)\(owner))" : "\(escaped(name)) = \(value)"
        let isEmptyAbsent = presence == .emptyWhenAbsent
        return [statement] + (isEmptyAbsent ? ["if \(name)?.isEmpty == true { \(name) = nil }"] : [])
    }

    /// The expression that reads one value.
    private func readExpression(isView: Bool) -> String {
        if isNumber { return "try reader.number(field)" }
        if isView { return isMessage ? "try reader.viewed(field)" : "try reader.view(field)" }
        return isText ? "try reader.text(field)" : "try reader.\(isMessage ? "message" : "bytes")(field, in: owner)"
    }
}

extension Message {
    /// The name of the enum for a oneof.
    func enumName(_ oneof: String) -> String { upperCamel(oneof) }

    /// The properties of the struct, in the order of field numbers. A oneof appears at the position of its first field.
    private var properties: [(name: String, type: String, defaultValue: String, comment: String)] {
        var seenOneofs: Set<String> = []
        return fields.compactMap { field in
            guard let oneof = field.oneof else {
                return (field.name, field.propertyType, field.defaultValue, field.comment)
            }
            guard seenOneofs.insert(oneof).inserted else { return nil }
            let comment = oneofs.first { $0.name == oneof }?.comment ?? ""
            return (lowerCamel(oneof), enumName(oneof) + "?", "nil", comment)
        }
    }

    /// Writes the message's struct, its encoding and decoding functions, and its view if it has one.
    func write(to text: inout SourceWriter) {
        text.declaration(in: scope) { text in writeStruct(to: &text) }
        text.line()
        text.block("extension \(swiftName) {") { text in writeCoding(to: &text) }
        if descriptor.hasView {
            text.line()
            writeView(to: &text)
        }
    }

    private func writeStruct(to text: inout SourceWriter) {
        text.document(comment)
        text.block("package struct \(shortName): \(descriptor.hasView ? "WireViewable" : "WireMessage") {") { text in
            for (name, comment) in oneofs { writeEnum(of: name, comment, isView: false, to: &text) }
            for property in properties {
                text.document(property.comment)
                let initializer = property.defaultValue == "nil" ? "" : " = \(property.defaultValue)"
                text.line("package var \(escaped(property.name)): \(property.type)\(initializer)")
            }
            if !fields.isEmpty { text.line() }
            text.line("package init() {}")
            if !fields.isEmpty { writeMemberwiseInit(to: &text) }
        }
    }

    /// Writes the enum for a oneof, either of the message or of its view.
    func writeEnum(of oneof: String, _ comment: String, isView: Bool, to text: inout SourceWriter) {
        let name = enumName(oneof)
        text.document(isView ? "See `\(swiftName).\(name)`." : comment)
        text.block("package enum \(name): \(isView ? "" : "Hashable, ")Sendable {") { text in
            for member in members(of: oneof) {
                text.document(isView ? "See `\(swiftName).\(name).\(member.name)`." : member.comment)
                text.line("case \(escaped(member.name))(\(isView ? member.viewType : member.type))")
            }
        }
        text.line()
    }

    private func writeMemberwiseInit(to text: inout SourceWriter) {
        text.line()
        let properties = properties
        text.block("package init(", end: ") {") { text in
            for (index, property) in properties.enumerated() {
                let comma = index + 1 < properties.count ? "," : ""
                text.line("\(escaped(property.name)): \(property.type) = \(property.defaultValue)\(comma)")
            }
        }
        text.indented { text in
            for property in properties { text.line("self.\(property.name) = \(escaped(property.name))") }
        }
        text.line("}")
    }

    // MARK: Encoding and decoding

    /// Writes the two functions of `WireEncodable`, which are the same for a message and its view.
    func writeEncoding(to text: inout SourceWriter) {
        text.block("package func measure(into size: inout WireSize) {") { text in
            writeFields(fields, "size", to: &text)
        }
        text.line()
        text.block("package func write(to writer: inout WireWriter) {") { text in
            // Messages are encoded back to front, so a nested message's length is known by the time it's needed.
            writeFields(fields.reversed(), "writer", to: &text)
        }
    }

    private func writeCoding(to text: inout SourceWriter) {
        writeEncoding(to: &text)
        text.line()
        let head = "package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {"
        text.block(head) { text in writeReading(to: &text, isView: false) }
    }

    /// Writes the loop that reads the fields, with a switch over the field numbers.
    func writeReading(to text: inout SourceWriter, isView: Bool) {
        guard !fields.isEmpty else {
            text.line("while let field = try reader.next() { try reader.skip(field) }")
            return
        }
        text.block("while let field = try reader.next() {") { text in
            text.line("switch field.number {")
            for field in fields {
                let lines = field.readStatements(isView: isView)
                if lines.count == 1 {
                    text.line("case \(field.number): \(lines[0])")
                } else {
                    text.line("case \(field.number):")
                    text.indented { text in for line in lines { text.line(line) } }
                }
            }
            text.line("default: try reader.skip(field)")
            text.line("}")
        }
    }

    /// Writes one statement for each field, in the given order. Consecutive fields of the same oneof share a switch.
    private func writeFields(_ ordered: [Field], _ target: String, to text: inout SourceWriter) {
        var rest = ordered[...]
        while let field = rest.first {
            guard let oneof = field.oneof else {
                text.line(field.statement(target))
                rest = rest.dropFirst()
                continue
            }

            // Fields must stay in numeric order, so a oneof that's interleaved with other fields takes several
            // switches. Each of those covers only some of its cases and needs a default.
            let run = rest.prefix { $0.oneof == oneof }
            text.line("switch \(escaped(lowerCamel(oneof))) {")
            for member in run {
                text.line("case .\(escaped(member.name))(let value): \(target).required(\(member.number), value)")
            }
            text.line(run.count == members(of: oneof).count ? "case nil: break" : "default: break")
            text.line("}")
            rest = rest.dropFirst(run.count)
        }
    }
}
