// EventCode.swift: generates the Swift types for trace events, and their reference page, Events.md.
//
// A trace event is declared as a message with the option `swift.event`, which contains its number. It is never encoded
// as Protobuf: the generated struct passes its fields to a visitor (Trace/Fields.swift), and the encoders of Trace are
// such visitors. A message without this option is a group of fields that events share. A message without fields, such
// as `Term`, stands for an existing Swift type (trace.proto).

extension Field {
    private var isList: Bool { descriptor.label == .repeated }
    /// Whether the generated initializer has a default value for this field.
    private var hasDefault: Bool { isList || descriptor.isProto3Optional }

    /// The Swift type of one value, and its default value. A frequent event is generic over the type of its keys.
    private func swiftType(in event: Message) -> (type: String, defaultValue: String) {
        switch type {
        case "Int64": ("Int", "0")
        case "UInt64", "Hex": ("UInt64", "0")
        case "Bool": ("Bool", "false")
        case "String": ("String", "\"\"")
        case "Term", "LogIndex", "Revision": (type, ".zero")
        case "MemberID", "ClusterID", "LeaseID", "EventSequence": (type, ".none")
        case "TraceBytes" where event.isGeneric: ("Key", "Key()")
        default: (type, zeroCase.map { "." + escaped($0) } ?? "\(type)()")
        }
    }

    /// The property's name, type and default value, such as "term: Term = .zero".
    fileprivate func declaration(in event: Message) -> String {
        let (type, defaultValue) = swiftType(in: event)
        return isList ? "\(escaped(name)): [\(type)] = []" : "\(escaped(name)): \(type) = \(defaultValue)"
    }

    /// The field's parameter in the memberwise initializer.
    fileprivate func parameter(in event: Message) -> String {
        hasDefault ? declaration(in: event) : "\(escaped(name)): \(swiftType(in: event).type)"
    }

    /// The statement that passes this field to a visitor.
    fileprivate var visit: String {
        "visitor.field(\(type == "Hex" ? "hex: " : "")\"\(descriptor.name)\", &\(escaped(name)))"
    }

    /// The field's row on the reference page.
    fileprivate var row: String {
        "| `\(descriptor.name)` | \(isList ? "list of " : "")\(documentedType) | \(comment.paragraph) |"
    }

    /// The type as the reference page shows it. Named types link to their own section.
    private var documentedType: String {
        switch kind {
        case .int64, .uint64: "number"
        case .bool: "`true` or `false`"
        case .string: "text"
        default: "[\(type)](#\(type.lowercased()))"
        }
    }
}

extension Message {
    /// Whether the message only stands for a type that exists in Swift already.
    fileprivate var isPlaceholder: Bool { fields.isEmpty }
    fileprivate var isEvent: Bool { descriptor.event != nil }
    /// Whether the struct is generic over its key type, so that a frequent event can borrow keys instead of copying
    /// them.
    fileprivate var isGeneric: Bool { descriptor.isFrequent && fields.contains { $0.type == "TraceBytes" } }
    /// The event's name in traces: lowercase words joined by hyphens.
    private var eventName: String { words(of: swiftName).joined(separator: "-") }
    private var eventCase: String { lowerCamel(swiftName) }

    private var protocolName: String {
        if descriptor.isFrequent { return "FrequentEvent" }
        return isEvent ? "EventPayload" : "FieldGroup"
    }

    /// Writes the struct for an event or field group. Frequent events are emitted for every client request, so they're
    /// made public and inlinable.
    fileprivate func writeEvent(to text: inout SourceWriter) {
        let access = descriptor.isFrequent ? "public" : "package"
        let inlinable = descriptor.isFrequent ? "@inlinable " : ""
        text.line()
        if isGeneric {
            text.line("/// The event as readers return it, with keys of its own.")
            text.line("package typealias \(swiftName) = \(swiftName)Of<TraceBytes>")
            text.line()
        }
        text.document(comment.paragraph)
        if descriptor.isFrequent { text.line("@frozen") }
        let name = isGeneric ? "\(swiftName)Of<Key: TraceKey>" : swiftName
        text.block("\(access) struct \(name): \(protocolName) {") { text in
            if let number = descriptor.event {
                text.line("\(inlinable)\(access) static var kind: EventKind { EventKind(\(number), \"\(eventName)\") }")
            }
            for field in fields {
                text.document(field.comment.paragraph)
                text.line("\(access) var \(field.declaration(in: self))")
            }
            text.line()

            // Write an empty initializer and a memberwise one.
            text.line("\(inlinable)\(access) init() {}")
            text.block("\(inlinable)\(access) init(", end: ") {") { text in
                for field in fields {
                    text.line(field.parameter(in: self) + (field.number == fields.last?.number ? "" : ","))
                }
            }
            text.indented { text in for field in fields { text.line("self.\(field.name) = \(escaped(field.name))") } }
            text.line("}")
            text.line()

            // Write the function that passes each field to a visitor.
            if descriptor.isFrequent { text.line("@inlinable @inline(__always)") }
            text.block("\(access) mutating func fields(_ visitor: inout some FieldVisitor) {") { text in
                for field in fields { text.line(field.visit) }
            }
        }
    }

    /// The section about this message on the reference page.
    fileprivate var section: [String] {
        let head = ["", "### \(isEvent ? eventName : swiftName)", "", comment.paragraph]
        return isPlaceholder ? head : head + ["", "| field | value | meaning |", "|---|---|---|"] + fields.map(\.row)
    }

    /// Writes the enum `Event`, which has a case for each event.
    fileprivate static func writeEventEnum(_ messages: [Message], to text: inout SourceWriter) {
        let events = messages.filter(\.isEvent).sorted { $0.descriptor.event ?? 0 < $1.descriptor.event ?? 0 }
        text.line("/// Everything that a member can report.")
        text.block("package enum Event: Hashable, Sendable {") { text in
            for event in events {
                text.document(event.comment.firstSentence)
                text.line("case \(event.eventCase)(\(event.swiftName))")
            }
            text.line()
            text.block("package var kind: EventKind {") { text in
                text.line("switch self {")
                for event in events { text.line("case .\(event.eventCase): \(event.swiftName).kind") }
                text.line("}")
            }
            text.line()
            text.line("/// The fields, for code that handles all events in the same way.")
            text.line("@_unavailableInEmbedded")
            text.block("package var payload: any EventPayload {") { text in
                text.line("switch self {")
                for event in events { text.line("case .\(event.eventCase)(let payload): payload") }
                text.line("}")
            }
            text.line()
            text.line("/// How to read each kind of event.")
            text.line("package static let table = EventTable([")
            for event in events { text.line("    EventRow(\(event.swiftName).self),") }
            text.line("])")
        }
        for event in events {
            text.line()
            text.block("extension \(event.swiftName): EventCase {") { text in
                text.line("package var asEvent: Event { .\(event.eventCase)(self) }")
                text.block("package static func payload(of event: Event) -> Self? {") { text in
                    text.line("if case .\(event.eventCase)(let payload) = event { payload } else { nil }")
                }
            }
        }
    }
}

extension Enumeration {
    /// Writes an enum. It is public if a frequent event uses it.
    fileprivate func writeTraceEnum(isPublic: Bool, to text: inout SourceWriter) {
        let access = isPublic ? "public" : "package"
        text.line()
        text.document(comment.paragraph)
        if isPublic { text.line("@frozen") }
        text.block("\(access) enum \(swiftName): UInt8, TraceWord {") { text in
            for value in cases {
                text.document(value.comment.paragraph)
                text.line("case \(escaped(value.name))")
            }
            text.line()
            text.line("\(access) static let names: [StaticString] = [")
            for value in cases { text.line("    \"\(value.name)\",") }
            text.line("]")
        }
    }

    /// The section about this enum on the reference page.
    fileprivate var section: [String] {
        ["", "### \(swiftName)", "", comment.paragraph, "", "| word | meaning |", "|---|---|"]
            + cases.map { "| `\($0.name)` | \($0.comment.paragraph) |" }
    }
}

extension String {
    /// The text on one line.
    fileprivate var paragraph: String { split(whereSeparator: \.isWhitespace).joined(separator: " ") }
    fileprivate var firstSentence: String {
        let text = paragraph
        return text.firstRange(of: ". ").map { String(text[..<$0.lowerBound]) + "." } ?? text
    }
}

/// Generates the Swift files of a module that declares trace events, and the reference page.
func generateEvents(_ model: Model) throws -> [GeneratedFile] {
    let allMessages = try model.files.flatMap { try model.messages(of: $0) }
    try checkEvents(in: allMessages)

    // Frequent events are public, so the enums they use must be public too.
    let publicTypes = Set(allMessages.filter(\.descriptor.isFrequent).flatMap { $0.fields.map(\.type) })
    var generated: [GeneratedFile] = []
    var page = ["# The events of a trace", "", "<!-- Made by MessageGenerator from the files in Protos. -->"]
    var valueSections = ["", "## Values"]

    // Each `.proto` file with events gets a Swift file and a section of the page. Field groups and enums are documented
    // together at the end.
    for file in model.files {
        let messages = try model.messages(of: file)
        let enums = try model.enumerations(of: file)
        valueSections += messages.filter { !$0.isEvent }.flatMap(\.section) + enums.flatMap(\.section)
        guard messages.contains(where: \.isEvent) else { continue }
        page += ["", "## \(file.swiftName)"] + messages.filter(\.isEvent).flatMap(\.section)
        var text = SourceWriter(
            file.swiftName + "Events", "the events of \(file.name) as Swift.",
            change: "; change Protos/\(file.name) instead, which also explains the events.")
        text.line("\(messages.contains(where: \.descriptor.isFrequent) ? "public" : "package") import Identifiers")
        for enumeration in enums {
            enumeration.writeTraceEnum(isPublic: publicTypes.contains(enumeration.swiftName), to: &text)
        }
        for message in messages where !message.isPlaceholder { message.writeEvent(to: &text) }
        generated.append(GeneratedFile(name: "\(file.swiftName)Events.swift", text: text.text))
    }
    var text = SourceWriter(
        "Event", "every kind of event, as one enum.", change: " from the files in Protos; change those instead.")
    Message.writeEventEnum(allMessages, to: &text)
    let lines = page + valueSections
    return generated + [
        GeneratedFile(name: "Event.swift", text: text.text),
        GeneratedFile(name: "Events.md", text: lines.joined(separator: "\n") + "\n"),
    ]
}

/// Throws unless each event has a field and its own number, from 1 to 255.
private func checkEvents(in messages: [Message]) throws(GeneratorError) {
    var eventsByNumber: [UInt64: String] = [:]
    for message in messages {
        guard let number = message.descriptor.event else { continue }
        guard !message.fields.isEmpty else {
            throw GeneratorError(description: "\(message.fullName): an event needs at least one field")
        }
        let other = eventsByNumber.updateValue(message.fullName, forKey: number)
        guard other == nil, (1...255).contains(number) else {
            let reason =
                other.map { "\($0) has the number \(number), too" } ?? "\(number) is not a number from 1 to 255"
            throw GeneratorError(description: "\(message.fullName): \(reason)")
        }
    }
}
