// RulesTests.swift: checks that each rule finds violations, and accepts correct code that looks similar.

import Testing

/// A few lines of code, which reports print on one line.
struct Snippet: ExpressibleByStringLiteral, CustomTestStringConvertible {
    let text: String

    init(stringLiteral text: String) { self.text = text }

    var testDescription: String { text.replacing("\n", with: " / ") }
}

@Suite("The rules")
struct RulesTests {
    /// A small package with all kinds of modules.
    static let targets = [
        target("Base/CChecksum"), target("Base/Bytes", "CChecksum"), target("Base/Trace"), target("Wire/Protobuf"),
        target("Wire/EtcdAPI", "Protobuf"), target("Storage/Backend"),
        target("Storage/MVCC", "EtcdAPI", "Protobuf", "Trace"),
        target("System/COpenSSL"), target("System/SystemLibc"), target("System/Files"),
        target("System/TLS", "COpenSSL"),
        target("Net/HTTP", "TLS"),
    ]
    static let table = ModuleTable(targets)

    static func target(_ path: String, _ imports: String..., settings: Set<String> = PackageRules.settings)
        -> PackageTarget
    {
        PackageTarget(
            name: String(path.split(separator: "/")[1]), kind: "regular", path: "Sources/\(path)",
            dependencies: Set(imports), settings: settings)
    }

    static func check(_ path: String, _ text: String) -> [Violation] {
        // The examples are too short to have a file header.
        let file = SourceText(path: path, text: text)
        return Rules.check(file, in: table).filter { $0.rule != "A4" }
    }

    @Test("comments and strings are replaced with spaces, but not interpolations and line breaks")
    func blanking() {
        let text = """
            let a = "unsafe \\(b + "x//y") \\" here" // unsafe
            /* unsafe /* nested */ unsafe */ let c = #"raw \\(no) \\#(yes) "quoted" "#
            let d = \"""
                unsafe "
                \""" + e
            """
        let code = SourceText(path: "a.swift", text: text).code
        #expect(code.count == 5)
        #expect(!code.joined().contains("unsafe") && !code.joined().contains("nested") && !code[1].contains("quoted"))
        #expect(code[0].contains("\\(b + \"") && !code[0].contains("x//y"))
        #expect(code[1].contains("\\#(yes)") && !code[1].contains("no"))
        #expect(code[4].hasSuffix("\"\"\" + e"))
    }

    @Test(
        "A1: an import that the table does not allow",
        arguments: [
            ("Sources/Storage/MVCC/A.swift", "import Backend"),
            ("Sources/Storage/MVCC/A.swift", "package import HTTP"),
            ("Sources/Storage/MVCC/A.swift", "import struct Files.File"),
            ("Sources/Storage/MVCC/A.swift", "import COpenSSL"),
            ("Sources/Storage/MVCC/A.swift", "import Glibc"),
            ("Sources/System/TLS/A.swift", "import Glibc"),
            ("Sources/Wire/Protobuf/A.swift", "internal import EtcdAPI"),
            ("Sources/Net/HTTP/A.swift", "import COpenSSL"),
            ("Sources/Net/HTTP/A.swift", "import SomethingFetched"),
            ("Tests/Modules/Net/HTTPTests/A.swift", "@testable import HTTP"),
            ("Tests/Modules/Net/HTTPTests/A.swift", "import COpenSSL"),
        ])
    func badImports(path: String, line: String) {
        #expect(Self.check(path, line).map(\.rule) == ["A1"])
    }

    @Test(
        "A1: imports that the table allows",
        arguments: [
            ("Sources/Storage/MVCC/A.swift", "import EtcdAPI"),
            ("Sources/Storage/MVCC/A.swift", "package import Protobuf"),
            ("Sources/Storage/MVCC/A.swift", "// import Backend"),
            ("Sources/Storage/MVCC/A.swift", "import struct Trace.Event"),
            ("Sources/System/SystemLibc/A.swift", "import Glibc"),
            ("Sources/System/TLS/A.swift", "import COpenSSL"),
            ("Sources/Net/HTTP/A.swift", "import TLS"),
            ("Tests/Modules/Net/HTTPTests/A.swift", "import Foundation"),
        ])
    func goodImports(path: String, line: String) {
        #expect(Self.check(path, line).isEmpty)
    }

    @Test(
        "A2: clocks, randomness, threads, locks and output in a pure module",
        arguments: [
            "let now = ContinuousClock.now", "let day = Date()", "let die = Int.random(in: 1...6)",
            "let one = all.randomElement()",
            "let mixed = all.shuffled()", "let seed = name.hashValue", "var hasher = Hasher()", "func run() async {}",
            "let task = Task { 1 }", "await run()", "actor Store {}", "let lock = Mutex(0)", "let count = Atomic(0)",
            "@MainActor func draw() {}", "let thread = Thread.current", "print(1)", "let line = readLine()",
        ])
    func impure(line: String) {
        #expect(Self.check("Sources/Storage/MVCC/A.swift", line).contains { $0.rule == "A2" })
        // The same line is allowed in modules that do I/O.
        #expect(Self.check("Sources/Net/HTTP/A.swift", line).isEmpty)
    }

    @Test(
        "A2: allowed code that looks similar",
        arguments: [
            "let die = Int.random(in: 1...6, using: &generator)", "let text = \"print the Date, await a Task\"",
            "tree.print()",
            "func hash(into hasher: inout Hasher) {}", "let taskCount = 1  // async", "let random = 4",
        ])
    func pure(line: String) {
        #expect(Self.check("Sources/Storage/MVCC/A.swift", line).isEmpty)
    }

    @Test("A2: Foundation only in tests", arguments: ["Foundation", "FoundationEssentials", "Dispatch"])
    func foundation(module: String) {
        #expect(Self.check("Sources/Net/HTTP/A.swift", "import \(module)").contains { $0.rule == "A2" })
        #expect(Self.check("Tests/Modules/Net/HTTPTests/A.swift", "import \(module)").isEmpty)
    }

    @Test("A3: unsafe only in certain modules, and with a SAFETY comment")
    func memory() {
        let plain = "let a = unsafe pointer.pointee"
        let withSafetyComment = "// SAFETY: the pointer is ours.\n" + plain
        for path in ["Sources/Storage/MVCC/A.swift", "Sources/Net/HTTP/A.swift", "Tests/Modules/Net/HTTPTests/A.swift"]
        {
            #expect(Self.check(path, withSafetyComment).map(\.rule) == ["A3"])
            #expect(Self.check(path, "extension A: @unchecked Sendable {}").map(\.rule) == ["A3"])
            #expect(Self.check(path, "nonisolated(unsafe) var a = 1").map(\.rule) == ["A3"])
        }
        for path in ["Sources/Base/Bytes/A.swift", "Sources/System/TLS/A.swift", "Visualizer/System/Graphviz/A.swift"] {
            #expect(Self.check(path, withSafetyComment).isEmpty)
            #expect(Self.check(path, "// SAFETY:\n" + String(repeating: "// More.\n", count: 20) + plain).isEmpty)
            #expect(Self.check(path, plain).map(\.rule) == ["A3"])
            #expect(Self.check(path, "struct A: @unchecked Sendable {}").map(\.rule) == ["A3"])
            #expect(
                Self.check(path, withSafetyComment + String(repeating: "\n", count: 20) + plain).map(\.line) == [22])
        }
        #expect(Self.check("Tests/Processes/Fuzzing/A.swift", plain).isEmpty)
    }

    @Test(
        "A4: missing or wrong headers",
        arguments: [
            "", "import Bytes", "// B.swift: another name here", "// A.swift", "// A.swift: ",
            "\n// A.swift: one line late",
        ] as [Snippet])
    func badHead(snippet: Snippet) {
        #expect(Rules.header(SourceText(path: "Sources/Net/HTTP/A.swift", text: snippet.text)).map(\.rule) == ["A4"])
    }

    @Test("A4: correct headers of source files, scripts and manifests")
    func goodHead() {
        for (path, text) in [
            ("Sources/Net/HTTP/A.swift", "// A.swift: how does one port serve two protocols?"),
            ("Tests/run.sh", "#!/usr/bin/env bash\n# Tests/run.sh: does it keep its promises?"),
            (
                "Package.swift",
                "// swift-tools-version: 6.2\n//\n// Package.swift: the modules and what each may import."
            ),
        ] {
            #expect(Rules.header(SourceText(path: path, text: text)).isEmpty)
        }
        #expect(
            !Rules.header(SourceText(path: "Tests/run.sh", text: "#!/bin/sh\n# run.sh: a name without its path"))
                .isEmpty)
    }

    @Test("A5: rule names without a module, without a definition, or with two definitions")
    func badRuleNames() {
        func check(_ text: String) -> [Violation] {
            Rules.ruleNames(in: [SourceText(path: "Sources/Net/HTTP/A.swift", text: text)])
        }
        let definition = "// RULES    HTTP-B1  one sentence.\n"
        #expect(check(definition + #"precondition(a, "HTTP-B1: it is broken")"#).isEmpty)
        #expect(check(#"let text = "HTTP: a word before a colon""#).isEmpty)
        #expect(check(definition + #"precondition(a, "B1: it is broken")"#).map(\.line) == [2])
        #expect(check(definition + #"precondition(a, "HTTP-B2: it is broken")"#).map(\.line) == [2])
        #expect(check(definition + "//          HTTP-B1  another sentence.").map(\.line) == [2])
    }

    @Test("each module has a file with its name")
    func start() {
        let all = Self.table.modules.values.map { "\($0.directory)/\($0.name).swift" }
        #expect(Self.table.missingEntryFiles(among: all).isEmpty)
        #expect(
            Self.table.missingEntryFiles(among: all.filter { !$0.hasSuffix("HTTP.swift") }) == [
                "Sources/Net/HTTP/HTTP.swift"
            ])
    }

    @Test("A6: at most 700 non-comment lines, except in generated files and the manifest")
    func length() {
        let long = String(repeating: "let a = 1\n", count: 701)
        #expect(Self.check("Sources/Net/HTTP/A.swift", long).map(\.rule) == ["A6"])
        #expect(Self.check("Sources/Net/HTTP/A.swift", String(repeating: "let a = 1\n", count: 700)).isEmpty)
        #expect(Self.check("Sources/Net/HTTP/A.swift", "// Made by MessageGenerator.\n" + long).isEmpty)
        #expect(Self.check("Package.swift", long).isEmpty)
        #expect(Self.check("Sources/Net/HTTP/A.swift", String(repeating: "  /// Why.\nf()\n", count: 700)).isEmpty)
        #expect(Self.check("Sources/Net/HTTP/A.swift", long.replacing("\n", with: "  // Why.\n")).map(\.rule) == ["A6"])
    }

    @Test(
        "A7: forbidden words",
        arguments: [
            "// TO" + "DO: later", "// FIX" + "ME", "let path = \"/ho" + "me/me/x\"",
            "@Test(.disab" + "led()) func a() {}",
        ])
    func forbiddenWords(line: String) {
        #expect(Self.check("Tests/Modules/Net/HTTPTests/A.swift", line).map(\.rule) == ["A7"])
    }

    @Test(
        "A8: meaningless names",
        arguments: [
            "Sources/Net/HTTP/StringUtils.swift", "Sources/Net/Common/A.swift",
            "Tests/Modules/Net/HTTPTests/Helpers.swift",
        ])
    func emptyNames(path: String) {
        #expect(Self.check(path, "let a = 1").map(\.rule) == ["A8"])
    }

    @Test(
        "A9: a view of a temporary value",
        arguments: [
            "use(ByteSlice(a).view)", "use(ByteSlice(hex: b(c))!.view)", "let d = (e)?.view",
            "try encode(f).view.count", "printable(request.key.slice.view)",
        ])
    func temporaries(line: String) {
        #expect(Self.check("Tests/Modules/Net/HTTPTests/A.swift", line).map(\.rule) == ["A9"])
    }

    @Test(
        "A9: views of values in variables",
        arguments: ["use(a.view)", "use(a.prefix(3).view)", "use(a[0..<b(c)].view)", "a.viewport()", "b(c).viewer"])
    func named(line: String) {
        #expect(Self.check("Tests/Modules/Net/HTTPTests/A.swift", line).isEmpty)
    }

    @Test(
        "A11: names and URLs that are compared as strings",
        arguments: [
            ("$0.name == name", 1), ("a.peerURLs != b", 1), ("urls.contains($0)", 1), ("peerURLs.sorted()", 1),
            ("var users: [String: User]", 1), ("$0.name.exact == name.exact", 0), ("user.name == \"root\"", 0),
            ("url == nil", 0), ("urls.contains(where: isSame)", 0),
        ])
    func identities(line: String, violations: Int) {
        #expect(Self.check("Sources/System/TLS/A.swift", line).count { $0.rule == "A11" } == violations)
        #expect(Self.check("Sources/System/Files/A.swift", line).isEmpty)
    }

    @Test("A10: names in comments exist, and no longer after a file, a type or a function was renamed")
    func commentNames() {
        let code = SourceText(
            path: "Sources/Net/HTTP/Frame.swift",
            text: """
                struct Frame { let text = "{\\"max-size\\":1}" } // fileNumber
                @Test("bench: a frame") func split(at place: Int) {}
                """)
        let comments = [
            "// See HTTP/Frame.swift.", "// SHOWN BY HTTPTests",
            "/// `Frame.split(at:)`, `--max-size`, `bench: a frame`",
            "// <sys/mman.h> and `curl -v URL` are not names, and fileNumber has no backticks.",
        ]
        let user = SourceText(path: "Sources/Net/HTTP/A.swift", text: comments.joined(separator: "\n"))
        let tests = "Tests/Modules/Net/HTTPTests/A.swift"
        #expect(CommentNames([code, user], paths: [code.path, tests]).missing(in: user).isEmpty)
        func lines(_ old: String, _ new: String, paths: [String]) -> [Int] {
            let renamed = SourceText(
                path: "A.swift", text: code.lines.joined(separator: "\n").replacing(old, with: new))
            return CommentNames([renamed, user], paths: paths).missing(in: user).map(\.line)
        }
        #expect(lines("", "", paths: ["Sources/Net/HTTP/Frames.swift", tests]) == [1])
        #expect(lines("", "", paths: [code.path, "Tests/Modules/Net/PortTests/A.swift"]) == [2])
        #expect(lines("split", "divide", paths: [code.path, tests]) == [3])
        #expect(lines("max-size", "limit", paths: [code.path, tests]) == [3])
        #expect(lines("a frame", "frames", paths: [code.path, tests]) == [3])
        // A name that only another comment contains does not exist.
        let other = SourceText(path: "A.swift", text: "// `fileNumber`")
        #expect(CommentNames([code, other], paths: []).missing(in: other).map(\.line) == [1])
    }

    @Test("A12: only TestSupport uses Foundation's Process")
    func processes() {
        #expect(Self.check("Tests/Modules/Net/HTTPTests/A.swift", "let a = Process()").map(\.rule) == ["A12"])
        #expect(Self.check("Tests/Modules/Net/HTTPTests/A.swift", "let a = ServerProcess(b)").isEmpty)
        #expect(Self.check("Tests/Modules/TestSupport/A.swift", "let a = Process()").isEmpty)
    }

    @Test(
        "A13: packed assignments",
        arguments: [
            "(a, b) = (x, y)", "var (a, b): (Int, [Int]) = (0, [])", "if c { (a.b, d[0]) = (x, y) }",
            "case .c: (a, b) = (x, y)", "let (a, b) = try (f(), g())", "(a, b) =\n    (x, y)",
            "let (a, b) = (\n    x, y\n)",
        ] as [Snippet])
    func packedAssignments(snippet: Snippet) {
        #expect(Self.check("Sources/Net/HTTP/A.swift", snippet.text).map(\.rule) == ["A13"])
    }

    @Test(
        "A13: other uses of tuples",
        arguments: ["let (a, b) = f(x, y)", "var a: (b: Int, c: Int) = (0, 0)", "(a, b) == (x, y)"])
    func tuples(line: String) {
        #expect(Self.check("Sources/Net/HTTP/A.swift", line).isEmpty)
    }

    @Test(
        "A14: platform differences outside the System layer",
        arguments: ["#if os(macOS)", "#elseif canImport(Darwin)", #"try disk.list("/proc")"#])
    func platformDifferences(line: String) {
        #expect(Self.check("Sources/Net/HTTP/A.swift", line).map(\.rule) == ["A14"])
        #expect(Self.check("Sources/System/Files/A.swift", line).isEmpty)
    }

    @Test("the package: order, settings, wrappers, and the page")
    func package() {
        let page = Self.table.modules.keys.map { "| | `\($0)` | a purpose |\n" }.joined()
        #expect(PackageRules.check(Self.targets, page: page).isEmpty)
        let lower = Self.targets.dropLast()
        for (last, message) in [
            ([Self.target("Net/HTTP"), Self.target("Net/Extra")], "module Extra"), ([], "module HTTP"),
            ([Self.target("Wire/HTTP")], "out of order"), ([Self.target("Net/HTTP", "GRPC")], "the later GRPC"),
            ([Self.target("Net/HTTP", settings: PackageRules.settings.subtracting(["strictMemorySafety"]))], "without"),
            ([Self.target("Net/HTTP", "COpenSSL")], "one wrapper"),
        ] {
            let problems = PackageRules.check(lower + last, page: page)
            #expect(problems.count == 1 && problems[0].contains(message), "\(problems)")
        }
    }

    @Test("files in the root directory")
    func topLevel() {
        #expect(
            PackageRules.unexpectedEntries(among: ["Sources", ".git", "README.md", "docs", "Makefile"]) == [
                "Makefile", "docs",
            ])
    }
}
