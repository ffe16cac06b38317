// EnumCode.swift: generates the Swift code for a protobuf enum.
//
// Each enum has a case for each value, and the case `unrecognized` for all other numbers. A newer etcd may send such a
// number, and a member must be able to pass it on unchanged. Every `switch` over the enum therefore has to decide what
// to do with unknown numbers.
//
// READ NEXT  SchemaGenerator.swift

extension Enumeration {
    /// Writes the enum, inside an extension of its message if it's nested.
    func write(to text: inout SourceWriter) {
        text.declaration(in: scope) { text in writeEnum(to: &text) }
    }

    private func writeEnum(to text: inout SourceWriter) {
        text.document(comment)
        text.block("package enum \(shortName): WireEnum {") { text in
            for value in cases {
                text.document(value.comment)
                text.line("case \(escaped(value.name))")
            }
            text.line("/// A number without a case of its own, which a newer etcd may send.")
            text.line("case unrecognized(Int32)")
            text.line()
            text.line("package static let named: [\(shortName)] = [")
            for value in cases { text.line("    .\(value.name),") }
            text.line("]")
            text.line()
            writeNumbers(to: &text)
        }
    }

    /// Writes the conversions from and to the wire number. Swift can't synthesize them, because `unrecognized` has a
    /// payload.
    private func writeNumbers(to text: inout SourceWriter) {
        text.line("@inlinable")
        text.block("package init(rawValue: Int32) {") { text in
            text.line("switch rawValue {")
            for value in cases { text.line("case \(value.number): self = .\(value.name)") }
            text.line("default: self = .unrecognized(rawValue)")
            text.line("}")
        }
        text.line()
        text.line("@inlinable package var rawValue: Int32 {")
        text.line("    switch self {")
        for value in cases { text.line("    case .\(escaped(value.name)): \(value.number)") }
        text.line("    case .unrecognized(let number): number")
        text.line("    }")
        text.line("}")
    }
}
