// MessageGenerator.swift: generates Swift code from `.proto` files. START HERE.
//
// etcd's messages are defined in Protocol Buffers `.proto` files, and this tool turns them into Swift types. It leaves
// parsing and validation to protoc, the protobuf compiler, and works from the descriptors that protoc writes out.
//
// After editing a `.proto` file, run `bash Tests/run.sh refresh`, which runs these commands for each module:
//
//     protoc -I Sources/Wire/Protobuf/Protos -I DIR/Protos --include_source_info -o DESCRIPTORS DIR/Protos/*.proto
//     MessageGenerator MODULE DESCRIPTORS DIR/Generated
//
// We check in the generated code rather than have a plugin produce it on every build. That way you can read it without
// building anything, reviewers can see the effect of a `.proto` change, and the build doesn't need protoc. To catch
// stale code, test_generated.py reruns the commands above and compares the output byte for byte.
//
// The generator works in three steps:
//
//     1  Descriptor.swift reads protoc's descriptors.
//     2  Model.swift works out each field's Swift type, and Names.swift its Swift name.
//     3  MessageCode, ViewCode, EnumCode, SchemaGenerator and EventCode write the code, using SourceWriter.swift.
//
// It reports an error for any feature it doesn't support, and for any message, enum, field or enum value that lacks a
// comment.
//
// READ NEXT  Generator.swift

import Bytes
import Disk
import Files
import Protobuf

@main
struct MessageGenerator {
    /// The descriptors of all our messages take 200 KB, so a much larger file is the wrong one.
    private static let maxDescriptorBytes = 64 * 1024 * 1024

    static func main() {
        do {
            try run(ThisProcess.commandLine)
        } catch {
            // An error thrown by `main` would crash the process, and Swift would then start another program to print a
            // backtrace.
            StandardStream.error.write("MessageGenerator: \(error)\n")
            ThisProcess.exit(1)
        }
    }

    private static func run(_ arguments: [String]) throws {
        guard arguments.count == 4 else {
            throw GeneratorError(description: "usage: MessageGenerator <module> <descriptors> <folder for Swift>")
        }
        let module = arguments[1]
        let descriptorsPath = arguments[2]
        let outputDirectory = arguments[3]

        let files = FileSystem()
        let descriptors = try files.contents(of: descriptorsPath, limit: maxDescriptorBytes)
        for file in try generate(module: module, from: descriptors) {
            let text = ByteSlice(utf8: file.text)
            try files.replace(joinPath(outputDirectory, file.name), with: text.view, permissions: .shared)
        }
    }
}
