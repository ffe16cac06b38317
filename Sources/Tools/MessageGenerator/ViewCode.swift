// ViewCode.swift: generates a message's zero-copy view type.
//
// A view has the same fields as its message, but does not copy them: bytes and strings are ByteViews, lists are decoded
// during iteration, and nested messages are views, too. Protobuf/WireView.swift explains views.
//
// READ NEXT  EnumCode.swift

extension Field {
    /// The type of one value in a view.
    var viewType: String {
        if isMessage { return type + ".View" }
        return isBytes || isText ? "ByteView" : type
    }

    /// The type of the view's property. Lists are lazily decoded sequences instead of arrays.
    var viewPropertyType: String {
        switch presence {
        case .implicit, .required, .member: viewType
        case .optional, .emptyWhenAbsent: viewType + "?"
        case .repeated, .packed: isMessage ? "RepeatedView<\(viewType)>" : "RepeatedBytes"
        }
    }

    /// The value of the view's property if the message does not contain the field.
    var viewDefault: String {
        switch presence {
        case .implicit, .required, .member: isNumber ? defaultValue : "\(viewType)()"
        case .optional, .emptyWhenAbsent: "nil"
        case .repeated, .packed: isMessage ? "RepeatedView()" : "RepeatedBytes()"
        }
    }

    /// The expression that copies one value of a view.
    func copy(of value: String) -> String {
        if isMessage { return "\(type)(copying: \(value))" }
        if isBytes { return "ByteSlice(copying: \(value))" }
        return isText ? "String(wire: \(value))" : value
    }

    /// The expression that copies the view's property for use in the message.
    var copyOfProperty: String {
        let value = "view.\(name)"
        switch presence {
        case .implicit, .required, .member: return copy(of: value)
        case .optional, .emptyWhenAbsent: return isNumber ? value : "\(value).map { \(copy(of: "$0")) }"
        case .repeated, .packed: return "\(value).map { \(copy(of: "$0")) }"
        }
    }
}

extension Message {
    /// Writes the view, and the initializer that converts it to a message.
    func writeView(to text: inout SourceWriter) {
        text.block("extension \(swiftName) {") { text in
            text.line("/// A `\(shortName)` read in place from a buffer. Valid until the buffer changes.")
            text.block("package struct View: WireView {") { text in
                for (name, comment) in oneofs { writeEnum(of: name, comment, isView: true, to: &text) }
                for field in fields where field.oneof == nil {
                    text.line("/// See `\(shortName).\(field.name)`.")
                    let initializer = field.viewDefault == "nil" ? "" : " = \(field.viewDefault)"
                    let name = escaped(field.name)
                    text.line("package private(set) var \(name): \(field.viewPropertyType)\(initializer)")
                }
                for (name, _) in oneofs {
                    let property = lowerCamel(name)
                    text.line("/// See `\(shortName).\(property)`.")
                    text.line("package private(set) var \(escaped(property)): \(enumName(name))?")
                }
                if !fields.isEmpty { text.line() }
                text.line("package init() {}")
                text.line()
                text.block("package mutating func merge(from reader: inout WireReader) throws(WireError) {") { text in
                    writeReading(to: &text, isView: true)
                }
            }
            text.line()
            text.line("/// Copies each field of bytes to memory of its own.")
            text.block("package init(copying view: View) {") { text in writeCopying(to: &text) }
        }
        if descriptor.hasEncodableView {
            text.line()
            text.block("extension \(swiftName).View: WireEncodable {") { text in writeEncoding(to: &text) }
        }
    }

    /// Writes the body of the copying initializer: an assignment for each plain field and a switch for each oneof.
    private func writeCopying(to text: inout SourceWriter) {
        for field in fields where field.oneof == nil { text.line("\(escaped(field.name)) = \(field.copyOfProperty)") }
        for (name, _) in oneofs {
            let property = lowerCamel(name)
            text.line("switch view.\(property) {")
            for member in members(of: name) {
                let value = member.copy(of: "value")
                text.line(
                    "case .\(escaped(member.name))(let value): \(escaped(property)) = .\(escaped(member.name))(\(value))"
                )
            }
            text.line("case nil: break")
            text.line("}")
        }
    }
}
