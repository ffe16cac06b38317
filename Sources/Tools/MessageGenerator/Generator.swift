// Generator.swift: turns a module's descriptors into its generated Swift files.
//
// This is the generator's top level. It decides which files a module needs, writes their headers and imports, and lets
// each message and enum write its own declaration.
//
// READ NEXT  Descriptor.swift

import Bytes
import Protobuf

struct GeneratedFile {
    let name: String
    let text: String
}

/// Generates one Swift file for each `.proto` file of the module, one with the schema tables, and one with the calls if
/// there are any. If the module declares trace events, `generateEvents` decides instead which files to write.
func generate(module: String, from descriptors: ByteSlice) throws -> [GeneratedFile] {
    // The reader's views are valid only while the descriptors exist (ByteView.swift).
    defer { withExtendedLifetime(descriptors) {} }
    let files = try FileDescriptor.all(in: descriptors.view).sorted { $0.name < $1.name }
    let model = try Model(files)
    if files.contains(where: { $0.messages.contains { $0.event != nil } }) { return try generateEvents(model) }

    // Write one file per `.proto` file.
    var generated: [GeneratedFile] = []
    var allMessages: [Message] = []
    var allEnums: [Enumeration] = []
    for file in files {
        let messages = try model.messages(of: file)
        let enums = try model.enumerations(of: file)
        allMessages += messages
        allEnums += enums
        guard !messages.isEmpty || !enums.isEmpty else { continue }
        generated.append(write(file, messages, enums))
    }

    // Write the schema tables, which cover the whole module.
    var text = SourceWriter(
        "\(module)Schema", "the messages of \(module) as tables.",
        change: " from the files in Protos; change those instead.")
    text.line("package import Protobuf")
    text.line()
    let tables = SchemaGenerator(
        module: module, messages: allMessages, enums: allEnums,
        services: files.flatMap { file in file.services.map { (file.package, $0) } })
    tables.write(to: &text)
    generated.append(GeneratedFile(name: "\(module)Schema.swift", text: text.text))

    // If the module has services, link each unary request to its path and response type.
    guard !tables.services.isEmpty else { return generated }
    text = SourceWriter(
        "\(module)Calls", "the path and the response type of each unary call.",
        change: " from the files in Protos; change those instead.")
    text.line("internal import Protobuf")
    tables.writeUnaryRequests(to: &text)
    generated.append(GeneratedFile(name: "\(module)Calls.swift", text: text.text))
    return generated
}

/// Generates the Swift file for one `.proto` file, importing only the modules it uses.
private func write(_ file: FileDescriptor, _ messages: [Message], _ enums: [Enumeration]) -> GeneratedFile {
    var text = SourceWriter(
        file.swiftName + "Proto", "the messages of \(file.name) as Swift.",
        change: "; change Protos/\(file.name) instead, which also explains the messages.")
    if !messages.isEmpty { text.line("package import Bytes") }
    if messages.contains(where: { $0.fields.contains { $0.descriptor.swiftType != nil } }) {
        text.line("package import Identifiers")
    }
    text.line("package import Protobuf")

    // Top-level enums come first. A nested enum follows the message that contains it.
    for enumeration in enums where enumeration.scope.isEmpty {
        text.line()
        enumeration.write(to: &text)
    }
    for message in messages {
        text.line()
        message.write(to: &text)
        for enumeration in enums where enumeration.scope == message.swiftName {
            text.line()
            enumeration.write(to: &text)
        }
    }
    return GeneratedFile(name: "\(file.swiftName)Proto.swift", text: text.text)
}
