// SchemaGenerator.swift: writes the tables that describe a module's messages, enums and calls.
//
// Code that handles any message, such as the JSON gateway, uses these tables (Protobuf/Schema.swift).
//
// READ NEXT  EventCode.swift

/// Generates the run-time description of one module's messages and services.
struct SchemaGenerator {
    /// The argument length at which a field's row is wrapped, to keep the generated code within 120 columns.
    private static let fieldWrapThreshold = 96

    let module: String
    let messages: [Message]
    let enums: [Enumeration]
    let services: [(package: String, service: ServiceDescriptor)]

    /// Writes the module's schema: four lists, followed by a private constant for each message and enum.
    func write(to text: inout SourceWriter) {
        text.line("/// Every message, enum and call of \(module), as tables.")
        text.block("package enum \(module)Schema {") { text in
            writeArray(
                "messages", "MessageSchema", "All messages.", messages.map { constantName($0.swiftName) }, to: &text)
            text.line()
            writeArray("enums", "EnumSchema", "All enums.", enums.map { constantName($0.swiftName) }, to: &text)
            text.line()
            writeCodecs(to: &text)
            text.line()
            writeCalls(to: &text)
            for message in messages { write(message, to: &text) }
            for enumeration in enums { write(enumeration, to: &text) }
        }
    }

    /// Writes a documented array constant with one element per row.
    private func writeArray(
        _ name: String, _ type: String, _ comment: String, _ rows: [String], to text: inout SourceWriter
    ) {
        text.line("/// \(comment)")
        guard !rows.isEmpty else {
            text.line("package static let \(name): [\(type)] = []")
            return
        }
        text.line("package static let \(name): [\(type)] = [")

        // Follow the formatter's style, which has no trailing comma in a list with a single element.
        let comma = rows.count > 1 ? "," : ""
        for row in rows { text.line("    \(row)\(comma)") }
        text.line("]")
    }

    /// The name of the generated constant that holds a type's schema.
    private func constantName(_ swiftName: String) -> String {
        let joined = swiftName.split(separator: ".").joined()
        return joined.prefix(1).lowercased() + joined.dropFirst() + "Row"
    }

    private func writeCodecs(to text: inout SourceWriter) {
        let rows = messages.map { message in
            let label = message.descriptor.hasView ? "viewed: " : ""
            return "MessageCodec(\(label)\"\(message.fullName)\", \(message.swiftName).self)"
        }
        writeArray("codecs", "MessageCodec", "Decoding and encoding of every message.", rows, to: &text)
    }

    /// Writes a `CallSchema` for each gRPC method. protoc puts a dot before each type name, which we drop.
    private func writeCalls(to text: inout SourceWriter) {
        var rows: [String] = []
        for (package, service) in services {
            for call in service.calls {
                let gateway = call.gateway.map { "\"\($0)\"" }.joined(separator: ", ")
                let end = gateway.isEmpty ? ")" : ",\n            gateway: [\(gateway)])"
                let handling = call.handling.map { " handling: .\($0)," } ?? ""
                let permission = call.permission.map { " permission: .\($0)," } ?? ""
                rows.append(
                    """
                    CallSchema(
                                "/\(package).\(service.name)/\(call.name)", .\(kind(call)),\(handling)\(permission)
                                request: "\(call.request.dropFirst())",
                                response: "\(call.response.dropFirst())"\(end)
                    """)
            }
        }
        writeArray("calls", "CallSchema", "Every call of every service.", rows, to: &text)
    }

    /// Makes each request of a unary call a `UnaryRequest`, so that a client needs only the request to make the call.
    func writeUnaryRequests(to text: inout SourceWriter) {
        let names = Dictionary(uniqueKeysWithValues: messages.map { ("." + $0.fullName, $0.swiftName) })
        for (package, service) in services {
            for call in service.calls where !call.clientStreams && !call.serverStreams {
                text.line()
                text.block("extension \(names[call.request] ?? call.request): UnaryRequest {") { text in
                    text.line("package typealias Response = \(names[call.response] ?? call.response)")
                    text.line("package static var path: String { \"/\(package).\(service.name)/\(call.name)\" }")
                }
            }
        }
    }

    /// The name of the call's `CallSchema.Kind` case.
    private func kind(_ call: ServiceDescriptor.Call) -> String {
        switch (call.clientStreams, call.serverStreams) {
        case (false, false): "unary"
        case (true, false): "clientStream"
        case (false, true): "serverStream"
        case (true, true): "bidirectional"
        }
    }

    /// Writes the constant that holds a message's `MessageSchema`.
    private func write(_ message: Message, to text: inout SourceWriter) {
        text.line()
        guard !message.fields.isEmpty else {
            text.line(
                "private static let \(constantName(message.swiftName)) = MessageSchema(\"\(message.fullName)\", [])")
            return
        }
        text.line("private static let \(constantName(message.swiftName)) = MessageSchema(")
        text.line("    \"\(message.fullName)\",")
        text.line("    [")
        let comma = message.fields.count > 1 ? "," : ""
        for field in message.fields {
            // Leave out the arguments that have their default value. In the schema, a oneof's field is simply an
            // optional field that names its oneof.
            let name = field.descriptor.name
            let json = field.descriptor.jsonName == name ? "" : " json: \"\(field.descriptor.jsonName)\","
            let oneof = field.presence == .member ? ", oneof: \"\(field.oneof ?? "")\"" : ""
            let presence = field.presence == .member ? "optional" : "\(field.presence)"
            let head = "\(field.number), \"\(name)\",\(json)"
            let tail = "\(kind(field)), .\(presence)\(oneof))\(comma)"
            if head.count + tail.count < Self.fieldWrapThreshold {
                text.line("        FieldSchema(\(head) \(tail)")
            } else {
                text.line("        FieldSchema(")
                text.line("            \(head)")
                text.line("            \(tail)")
            }
        }
        text.line("    ])")
    }

    /// The Swift expression for the field's `FieldSchema.Kind`.
    private func kind(_ field: Field) -> String {
        switch field.kind {
        case .enumeration: ".enumeration(\"\(field.descriptor.typeName.dropFirst())\")"
        case .message: ".message(\"\(field.descriptor.typeName.dropFirst())\")"
        default: ".\(field.kind)"
        }
    }

    /// Writes the constant that holds an enum's `EnumSchema`.
    private func write(_ enumeration: Enumeration, to text: inout SourceWriter) {
        text.line()
        text.line("private static let \(constantName(enumeration.swiftName)) = EnumSchema(")
        text.line("    \"\(enumeration.fullName)\",")
        text.line("    [")
        let comma = enumeration.descriptor.values.count > 1 ? "," : ""
        for value in enumeration.descriptor.values {
            text.line("        (\(value.number), \"\(value.name)\")\(comma)")
        }
        text.line("    ])")
    }
}
