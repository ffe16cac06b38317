// InvalidProtoTests.swift: MessageGenerator rejects `.proto` files it can't handle, and says what's wrong with them.

import Foundation
import TestSupport
import Testing

/// Runs a program and waits until it exits.
struct Run {
    let status: Int32
    let errors: String

    init(_ arguments: [String]) throws {
        let log = FileManager.default.temporaryDirectory.appendingPathComponent("run-\(UUID().uuidString)")
        try Data().write(to: log)
        defer { try? FileManager.default.removeItem(at: log) }
        let process = Process()
        process.executableURL = URL(fileURLWithPath: "/usr/bin/env")
        process.arguments = arguments
        process.standardError = try FileHandle(forWritingTo: log)
        process.standardOutput = process.standardError
        try process.run()
        process.waitUntilExit()
        status = process.terminationStatus
        errors = String(decoding: try Data(contentsOf: log), as: UTF8.self)
    }
}

@Suite("Invalid .proto files", .needsOtherPrograms)
struct InvalidProtoTests {
    private let generator = builtProgram("MessageGenerator")

    /// Calls `body` with a temporary folder, which is deleted afterwards.
    private func inFolder(_ body: (URL) throws -> Void) throws {
        let folder = FileManager.default.temporaryDirectory.appendingPathComponent("fresh-\(UUID().uuidString)")
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: folder) }
        try body(folder)
    }

    private func generate(_ module: String, protos: URL, into folder: URL) throws -> Run {
        let names = try FileManager.default.contentsOfDirectory(atPath: protos.path)
            .filter { $0.hasSuffix(".proto") }.sorted()
        let descriptors = folder.appendingPathComponent("descriptors").path
        let options = checkout.appendingPathComponent("Sources/Wire/Protobuf/Protos").path
        let protoc = try Run(
            ["protoc", "-I", options, "-I", protos.path, "--include_source_info", "-o", descriptors] + names)
        try #require(protoc.status == 0, "protoc: \(protoc.errors)")
        defer { try? FileManager.default.removeItem(atPath: descriptors) }
        return try Run([generator, module, descriptors, folder.path])
    }

    @Test(
        "the generator rejects unsupported descriptions, and prints the name",
        arguments: [
            ("message M {\n// a\nint32 a = 1; }", "p.M has no comment"),
            ("// m\nmessage M { int32 a = 1; }", "p.M.a has no comment"),
            ("// m\nmessage M {\n// a\ndouble a = 1; }", "p.M.a has a type that is not supported"),
            ("// m\nmessage M {\n// a\nmap<int32, int32> a = 1; }", "has no comment"),
            ("// m\nmessage M {\n// a\nint32 a = 1 [(swift.type) = \"Term\"]; }", "p.M.a cannot be a Term"),
            ("// m\nmessage M {\n// a\nuint64 a = 1 [(swift.type) = \"Revision\"]; }", "p.M.a cannot be a Revision"),
            ("// m\nmessage M {\n// a\nint32 a = 1 [(swift.implicit) = true]; }", "swift.implicit is for"),
            ("// m\nmessage M {\n// a\nM a = 1 [(swift.absent_as_empty) = true]; }", "swift.absent_as_empty is for"),
            (
                "// m\nmessage M {\noption (swift.view) = true;\n// a\nrepeated int32 a = 1; }",
                "a message with repeated numbers cannot have a view"
            ),
            (
                "// n\nmessage N {}\n// m\nmessage M {\noption (swift.view) = true;\n// a\nN a = 1; }",
                "N has no view, so p.M cannot have one"
            ),
            (
                "// m\nmessage M {}\n// n\nmessage N {\noption (swift.type_name) = \"M\"; }",
                "would both be M"
            ),
            (
                "// m\nmessage M {\noption (swift.event) = 7;\n// a\nbool a = 1; }\n"
                    + "// n\nmessage N {\noption (swift.event) = 7;\n// a\nbool a = 1; }",
                "p.N: p.M has the number 7, too"
            ),
            (
                "// m\nmessage M {\noption (swift.event) = 256;\n// a\nbool a = 1; }",
                "256 is not a number from 1 to 255"
            ),
        ])
    func rejected(text: String, reason: String) throws {
        try inFolder { folder in
            let protos = folder.appendingPathComponent("protos")
            try FileManager.default.createDirectory(at: protos, withIntermediateDirectories: true)
            let file = "syntax = \"proto3\";\npackage p;\nimport \"options.proto\";\n\(text)\n"
            try Data(file.utf8).write(to: protos.appendingPathComponent("test.proto"))
            let run = try generate("Test", protos: protos, into: folder)
            // It must exit with an error and not crash. (If a program crashes with AddressSanitizer, Swift can hang
            // while it prints the backtrace.)
            #expect(run.status == 1)
            #expect(run.errors.hasPrefix("MessageGenerator: ") && !run.errors.contains("crashed"))
            #expect(run.errors.contains(reason), "\(run.errors.prefix(400))")
        }
    }
}
