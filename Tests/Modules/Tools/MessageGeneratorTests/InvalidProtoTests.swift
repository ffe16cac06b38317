// InvalidProtoTests.swift: MessageGenerator rejects `.proto` files it can't handle, and says what's wrong with them.

import Foundation
import TestSupport
import Testing

@Suite("Invalid .proto files", .needsOtherPrograms)
struct InvalidProtoTests {
    @Test(
        "the generator rejects an unsupported definition and says what's wrong with it",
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
            ("// m\nmessage M {\noption (swift.event) = 7; }", "p.M: an event needs at least one field"),
            (
                "// m\nmessage M {\noption (swift.encodable_view) = true;\n// a\nrepeated bytes a = 1; }",
                "an encodable view cannot have lists"
            ),
        ])
    func rejectsUnsupportedDefinitions(text: String, reason: String) throws {
        let directory = try TemporaryDirectory()
        let proto = "syntax = \"proto3\";\npackage p;\nimport \"options.proto\";\n\(text)\n"
        try proto.write(toFile: directory["test.proto"], atomically: false, encoding: .utf8)
        let options = checkout.appending(path: "Sources/Wire/Protobuf/Protos").path
        let protoc = ["protoc", "-I", options, "-I", ".", "--include_source_info", "-o", "descriptors", "test.proto"]
        try runCommand(protoc, in: directory.url).checked()

        // Expect a clean error rather than a crash, which can hang while printing a backtrace under AddressSanitizer.
        let result = try runCommand([
            builtProgram("MessageGenerator"), "Test", directory["descriptors"], directory.path,
        ])
        #expect(result.status == 1)
        #expect(result.errors.hasPrefix("MessageGenerator: ") && !result.errors.contains("crashed"))
        #expect(result.errors.contains(reason), "\(result.errors.prefix(400))")
    }
}
