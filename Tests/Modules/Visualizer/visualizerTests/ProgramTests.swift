// ProgramTests.swift: the command-line program: formats, filters, exit codes, and traces written and read again.

import Drawing
import Foundation
import Simulator
import TestSupport
import Testing

private func visualizer(_ arguments: String...) throws -> CommandResult {
    try runCommand([builtProgram("visualizer")] + arguments)
}

/// Provides a file path, and deletes the file afterwards.
private func withFile(_ name: String, _ body: (String) throws -> Void) throws {
    let directory = try TemporaryDirectory()
    try body(directory[name])
}

@Suite("The visualizer", .serialized)
struct ProgramTests {
    @Test("demo --list prints one scenario per line, beginning with its name")
    func listsScenarios() throws {
        let result = try visualizer("demo", "--list")
        #expect(result.status == 0)
        let names = result.text.split(separator: "\n").map { $0.prefix { $0 != " " } }
        #expect(names.map(String.init) == BuiltInScenario.all.map(\.name))
    }

    @Test("every output format has the right signature, and the same seed gives the same bytes")
    func formatsAreValidAndRepeatable() throws {
        for (format, start) in [
            ("svg", "<?xml"), ("png", "\u{89}PNG"), ("pdf", "%PDF"), ("dot", "digraph"), ("txt", "The members elected"),
            ("ndjson", "{\"wall\""), ("tla", "{\"tag\""),
        ] {
            let result = try visualizer("demo", "plain-election", "--format", format)
            #expect(result.status == 0, "\(format): \(result.errors)")
            let head = format == "png" ? Data([0x89, 0x50, 0x4E, 0x47]) : Data(start.utf8)
            #expect(result.output.starts(with: head), "\(format): \(result.text.prefix(60))")
            if format == "pdf" { continue }  // A PDF has the date in it.
            #expect(try visualizer("demo", "plain-election", "--format", format, "--seed", "1").output == result.output)
        }
    }

    @Test("--seed changes the run, and --diagram selects the kind of diagram")
    func seedAndDiagramFlags() throws {
        let first = try visualizer("demo", "split-vote", "--format", "dot")
        let others = try (2...5).map { try visualizer("demo", "split-vote", "--format", "dot", "--seed", "\($0)") }
        #expect(others.contains { $0.status == 0 && $0.output != first.output })
        let timeline = try visualizer("demo", "split-vote", "--diagram", "timeline", "--details")
        #expect(timeline.status == 0 && timeline.text.contains("ms  n1"))
    }

    @Test("every scenario exports to TLA+ except joint consensus, which exits with status 3 and an explanation")
    func scenariosExportToTLA() throws {
        for name in BuiltInScenario.all.map(\.name) {
            let result = try visualizer("demo", name, "--format", "tla")
            let isJoint = name == "joint-consensus"
            #expect(result.status == (isJoint ? 3 : 0) && result.output.isEmpty == isJoint, "\(name): \(result.errors)")
            #expect(isJoint ? result.errors.contains("joint") : result.text.contains("InitState"))
        }
    }

    @Test("a trace that was written and read again gives the same diagram, also from a directory")
    func writtenAndRead() throws {
        try withFile("all.ndjson") { file in
            #expect(try visualizer("demo", "leader-dies", "--format", "ndjson", "--output", file).status == 0)
            let drawn = try visualizer("demo", "leader-dies", "--format", "dot")
            let read = try visualizer("election", "--from", file, "--format", "dot")
            #expect(read.output == drawn.output && !read.output.isEmpty)
            let directory = URL(fileURLWithPath: file).deletingLastPathComponent().path
            #expect(
                try visualizer("election", "--from", directory, "--format=dot").output == drawn.output)
            let again = try visualizer("export", "--from", file, "--format", "ndjson")
            #expect(
                try again.text.split(separator: "\n").sorted()
                    == String(contentsOfFile: file, encoding: .utf8).split(separator: "\n").sorted())
            let late = try visualizer("timeline", "--from", file, "--terms", "3", "--members", "n2,n3")
            #expect(late.text.contains("n3 becomes leader in term 3") && !late.text.contains("leader in term 2"))
            #expect(try visualizer("timeline", "--from", file, "--color", "always").text.contains("\u{1B}[32m"))
            #expect(try !visualizer("timeline", "--from", file).text.contains("\u{1B}"))
        }
    }

    @Test(
        "a trace file exports to the same TLA+ as its scenario, and a failed export writes nothing")
    func traceFileExportsToTLA() throws {
        try withFile("trace.ndjson") { file in
            for (name, code) in [("replication", 0), ("joint-consensus", 3), ("leader-dies", 0)] as [(String, Int32)] {
                #expect(try visualizer("demo", name, "--format", "ndjson", "-o", file).status == 0)
                let fromScenario = try visualizer("demo", name, "--format", "tla")
                let read = try visualizer("export", "--from", file, "--format", "tla")
                #expect(read.status == code && fromScenario.status == code, "\(name): \(read.errors)")
                #expect(read.output == fromScenario.output)
                #expect(code == 3 ? read.output.isEmpty : read.text.contains("InitState"))
                #expect(code == 0 || read.errors.contains("the public specification does not model"))
                // After a failure, the output file must not exist, because it could be mistaken for a result.
                let result = file + ".tla"
                #expect(try visualizer("export", "--from", file, "-o", result, "--format", "tla").status == code)
                #expect(FileManager.default.fileExists(atPath: result) == (code == 0))
                try? FileManager.default.removeItem(atPath: result)
            }
        }
    }

    @Test("traces in several files and directories are merged into one history")
    func severalSources() throws {
        try withFile("all.ndjson") { file in
            #expect(try visualizer("demo", "leader-dies", "--format", "ndjson", "-o", file).status == 0)
            let fullTrace = try String(contentsOfFile: file, encoding: .utf8)
            let directory = URL(fileURLWithPath: file).deletingLastPathComponent()
            var parts: [String] = []
            for member in 1...3 {
                // Each member has its own directory with two files, except the second one, which has a single file.
                let lines = fullTrace.split(separator: "\n").filter {
                    $0.contains("\"member\":\"\(member)\",\"epoch\"")
                }
                #expect(lines.count > 40)
                let part = directory.appendingPathComponent("machine-\(member)")
                try FileManager.default.createDirectory(at: part, withIntermediateDirectories: true)
                for (number, half) in [lines.prefix(lines.count / 2), lines.suffix(lines.count - lines.count / 2)]
                    .enumerated()
                {
                    let text = half.joined(separator: "\n") + "\n"
                    try text.write(
                        to: part.appendingPathComponent("\(number).ndjson"), atomically: true, encoding: .utf8)
                }
                parts.append(part.path)
            }
            parts[1] = directory.appendingPathComponent("alone.ndjson").path
            let second = directory.appendingPathComponent("machine-2")
            let halves = try (0...1).map {
                try String(contentsOf: second.appendingPathComponent("\($0).ndjson"), encoding: .utf8)
            }
            try halves.joined().write(toFile: parts[1], atomically: true, encoding: .utf8)

            let expected = try visualizer("export", "--from", file, "--format", "ndjson")
            let merged = try visualizer("export", "--from", parts[2], parts[0], parts[1], "--format", "ndjson")
            #expect(merged.status == 0 && merged.errors.isEmpty && merged.output == expected.output)
            let drawn = try visualizer(
                "election", "--from", parts[1], "--from", parts[0], parts[2], "--format=dot")
            #expect(try drawn.output == visualizer("demo", "leader-dies", "--format", "dot").output)

            // The export still succeeds without one member's traces, but has fewer events.
            let twoMembers = try visualizer("export", "--from", parts[0], parts[2], "--format", "ndjson")
            #expect(
                twoMembers.status == 0
                    && twoMembers.text.split(separator: "\n").count < expected.text.split(separator: "\n").count)
            let missingSource = try visualizer(
                "export", "--from", parts[0], directory.path + "/machine-9", "--format", "ndjson")
            #expect(
                missingSource.status == 1 && missingSource.output.isEmpty && missingSource.errors.contains("machine-9"))
        }
    }

    @Test("--keys filters a diagram, and exits with status 1 if nothing matches")
    func keyFilter() throws {
        for kind in ["election", "replication", "timeline", "write"] {
            let chosen = try visualizer("demo", "leader-dies", "--diagram", kind, "--keys", "x")
            #expect(chosen.status == 0 && !chosen.text.isEmpty, "\(kind): \(chosen.errors)")

            let none = try visualizer("demo", "leader-dies", "--diagram", kind, "--keys", "never")
            #expect(none.status == 1 && none.output.isEmpty && none.errors.contains("visualizer: no "), "\(kind)")
        }
    }

    @Test(
        "an invalid command line prints an error and exits with status 2",
        arguments: [
            ["elections"], ["demo"], ["demo", "no-such-demo"], ["election"], ["election", "--from"],
            ["demo", "election", "--format", "gif"], ["demo", "election", "--seed", "x"],
            ["demo", "election", "--terms", "5-3"],
            ["demo", "election", "--from", "x"], ["export", "--from", "x", "--all"],
            ["demo", "election", "--width", "3"],
            ["demo", "election", "--diagram", "sunset"], ["--format", "svg"],
            ["timeline", "--from", "x", "--seed", "3"],
            ["demo", "election", "--fromat", "svg"], ["demo", "read-index", "--terms", "2"],
            ["demo", "read-index", "--all"], ["demo", "election", "--time=1-2"], ["demo", "election", "-o", "x.jpg"],
        ])
    func invalidArgumentsAreExplained(arguments: [String]) throws {
        let process = try runCommand([builtProgram("visualizer")] + arguments)
        #expect(process.status == 2, "\(arguments): \(process.errors)")
        #expect(process.output.isEmpty && process.errors.hasPrefix("visualizer: "))
    }

    @Test("a missing or empty trace, or an unknown member, prints an error and exits with status 1")
    func unusableTracesAreExplained() throws {
        let missing = try visualizer("election", "--from", "/no/such/file")
        #expect(missing.status == 1 && missing.errors.contains("/no/such/file"))
        try withFile("empty.ndjson") { file in
            try "not a line\n".write(toFile: file, atomically: true, encoding: .utf8)
            let empty = try visualizer("election", "--from", file)
            #expect(empty.status == 1 && empty.errors.contains("--trace-dir") && empty.errors.contains("line 1"))
        }
        let unknownMember = try visualizer("demo", "election", "--members", "n7")
        #expect(unknownMember.status == 1 && unknownMember.errors.contains("n1 n2 n3"))
        #expect(try visualizer("--help").text.contains("demo SCENARIO"))
    }
}
