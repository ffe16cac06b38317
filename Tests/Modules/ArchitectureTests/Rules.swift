// Rules.swift: the rules for source files that a program can check.
//
// Each rule is a function that takes the text of a file and returns the violations. RulesTests.swift checks with short
// examples that each rule finds violations and accepts correct code.
//
//     A1  imports      a module imports only its dependencies in Package.swift; only its wrapper imports a C library
//     A2  purity       no clock, randomness, thread, lock, async or output in a pure module
//     A3  memory       `unsafe` and `@unchecked Sendable` only in certain modules, with a comment about their safety
//     A4  header        each file begins with its name and its purpose
//     A5  rule names   a rule such as `Raft-D1` is defined once, and a message that names a rule names an existing one
//     A6  length       at most 700 lines, not counting comments; generated files and Package.swift are exempt
//     A7  words        no unfinished work, and no path that exists only on one machine
//     A8  names        no module or file is called "util", "common" or similar; no two source files share a name
//     A9  owners       no view of a temporary value, which would be freed while the view is in use (ByteView.swift)
//     A10 comments     the files, types and functions that a comment names exist (CommentNames.swift)
//     A11 identities   names and URLs are compared as bytes, in the modules that decide who is who (ExactText.swift)
//     A12 processes    module tests start processes through Subprocess.swift, which handles timeouts and cleanup
//     A13 assignments  one assignment per statement, instead of `(a, b) = (x, y)`
//     A14 platforms    only the System layer tests for an operating system or reads /proc
//
// These rules do not detect loops over dictionaries, although the order of the elements differs from run to run. The
// simulator detects them, because two runs with the same seed must have the same result.
//
// READ NEXT  SourceText.swift: how comments and strings are excluded.

struct Violation: Hashable, CustomStringConvertible {
    let rule: String
    let path: String
    let line: Int
    let message: String

    var description: String { "\(path):\(line): \(rule): \(message)" }
}

enum Rules {
    /// Checks all rules that concern a single file.
    static func check(_ file: SourceText, in table: ModuleTable) -> [Violation] {
        imports(file, in: table) + purity(file, in: table) + memory(file) + header(file) + length(file) + words(file)
            + names(file) + owners(file) + identities(file) + processes(file) + assignments(file) + platforms(file)
    }

    /// Builds a violation for the line at the zero-based `index`.
    private static func violation(_ rule: String, _ file: SourceText, _ index: Int, _ message: String) -> Violation {
        Violation(rule: rule, path: file.path, line: index + 1, message: message)
    }

    // MARK: A1

    /// Modules of the toolchain that all modules may import.
    private static let standard: Set<String> = ["Swift", "_Concurrency", "Synchronization", "Testing"]
    /// The C library, whose name depends on the platform. Only the SystemLibc module imports it.
    private static let system: Set<String> = ["Glibc", "Musl", "Darwin"]
    /// The one file that may import Foundation, so that other packages can pass `Data` to the client. None of our
    /// binaries include it.
    private static let dataBridgeFile = "Sources/Client/EtcdClient/DataValues.swift"
    /// The source labs' checks call the internal functions that students write. They aren't part of this package.
    private static let labChecks = "Tutorials/labs/source/Checks/"

    /// Returns the module that a line imports, and whether the import is `@testable`.
    static func importedModule(_ line: String) -> (module: String, testable: Bool)? {
        guard line.has("import") else { return nil }

        // Skip attributes and access modifiers.
        var words = line.split(separator: " ").map(String.init)
        var testable = false
        while let word = words.first,
            word.hasPrefix("@") || ["package", "public", "internal", "private", "fileprivate"].contains(word)
        {
            testable = testable || word == "@testable"
            words.removeFirst()
        }
        guard words.first == "import", words.count > 1 else { return nil }

        // A scoped import has a keyword before the module, as in "import struct Files.File".
        let kinds: Set = ["struct", "class", "enum", "protocol", "typealias", "func", "let", "var", "actor"]
        let path = kinds.contains(words[1]) && words.count > 2 ? words[2] : words[1]
        return (String(path.split(separator: ".")[0]), testable)
    }

    static func imports(_ file: SourceText, in table: ModuleTable) -> [Violation] {
        file.code.enumerated().compactMap { index, line in
            guard let (module, testable) = importedModule(line) else { return nil }
            if testable, !file.path.hasPrefix(labChecks) {
                return violation("A1", file, index, "@testable reaches what the module keeps internal")
            }
            guard let importer = table.module(of: file.path) else {
                // Tests may import all modules, except C libraries, which have wrappers.
                let isC =
                    module.first == "C" && module.dropFirst().first?.isUppercase == true && table.modules[module] == nil
                guard isC, !file.path.hasPrefix("Tests/Processes/Fuzzing/") else { return nil }
                return violation("A1", file, index, "a test reaches \(module) only through its wrapper")
            }
            if importer.imports.contains(module) || standard.contains(module) { return nil }
            if module.hasPrefix("Foundation"), file.path == dataBridgeFile { return nil }
            if system.contains(module), importer.name == "SystemLibc" { return nil }
            return violation("A1", file, index, "Package.swift does not let \(importer.name) import \(module)")
        }
    }

    // MARK: A2

    /// Words that indicate clocks, random numbers, concurrency, locks, or input and output.
    private static let impureWords: [String: String] = {
        var words: [String: String] = [:]
        for clock in [
            "ContinuousClock", "SuspendingClock", "clock_gettime", "gettimeofday", "Date", "DispatchTime",
            "mach_absolute_time",
        ] { words[clock] = "a clock" }
        for name in [
            "SystemRandomNumberGenerator", "randomElement", "arc4random", "getrandom", "hashValue", "drand48", "srand",
        ] { words[name] = "randomness" }
        for thread in [
            "async", "await", "Task", "TaskGroup", "actor", "MainActor", "AsyncStream", "Thread", "DispatchQueue",
            "withCheckedContinuation", "withUnsafeContinuation", "pthread_create",
        ] { words[thread] = "concurrency" }
        for lock in [
            "Mutex", "Atomic", "NSLock", "os_unfair_lock", "pthread_mutex_lock", "DispatchSemaphore", "Synchronization",
        ] { words[lock] = "a lock" }
        for name in ["print", "debugPrint", "dump", "readLine", "CommandLine"] { words[name] = "input or output" }
        return words
    }()
    /// Functions that are allowed if the caller passes a random generator.
    private static let seedableFunctions: Set<Substring> = ["random", "shuffled", "shuffle"]

    static func purity(_ file: SourceText, in table: ModuleTable) -> [Violation] {
        let inSources = file.path.hasPrefix("Sources/") || file.path.hasPrefix("Visualizer/")
        let isPure = table.isPure(file.path)
        return file.code.enumerated().flatMap { index, line -> [Violation] in
            if let (module, _) = importedModule(line) {
                if inSources, file.path != dataBridgeFile, module.hasPrefix("Foundation") || module == "Dispatch" {
                    return [violation("A2", file, index, "\(module) is not used outside of tests")]
                }
            }
            guard isPure else { return [] }
            return SourceText.words(of: line).compactMap { word -> Violation? in
                if let message = impureWords[String(word)] {
                    // This is a method of our own. The function `print` has no dot before it.
                    if message == "input or output", line.contains("." + word) || line.contains("func " + word) {
                        return nil
                    }
                    return violation("A2", file, index, "`\(word)` is \(message), in a pure module")
                }
                if seedableFunctions.contains(word), line.contains(".\(word)("), !line.contains("using:") {
                    return violation(
                        "A2", file, index, "`\(word)` without `using:` is random, in a pure module")
                }
                if word == "Hasher", line.contains("Hasher()") {
                    return violation("A2", file, index, "`Hasher()` differs from run to run")
                }
                return nil
            }
        }
    }

    // MARK: A3

    /// How many lines above or below `unsafe` the comment may be (below, if `unsafe` opens a closure). Comment lines
    /// above it don't count, so a safety argument can be as long as it needs to be.
    private static let linesAbove = 12, linesBelow = 4

    static func memory(_ file: SourceText) -> [Violation] {
        let allowed = ModuleTable.unsafePaths.contains { file.path.hasPrefix($0) }
        return file.code.enumerated().compactMap { index, line in
            let unchecked = line.has("@unchecked")
            guard unchecked || line.has("unsafe") && SourceText.words(of: line).contains("unsafe") else { return nil }
            let word = unchecked ? "@unchecked Sendable" : "unsafe"
            if !allowed {
                return violation(
                    "A3", file, index, "`\(word)` is allowed only in Bytes, Containers, System's wrappers and Graphviz")
            }
            // Tests need no comment. For a function marked `@unsafe`, the callers must explain why their use is safe.
            if file.path.hasPrefix("Tests/") || line.contains("@unsafe") { return nil }

            // Search from `linesAbove` non-comment lines above to `linesBelow` lines below.
            let start = (0..<index).filter { !file.isComment($0) }.dropLast(linesAbove - 1).last ?? 0
            let near = start...min(index + linesBelow, file.lines.count - 1)
            if near.contains(where: { file.lines[$0].contains("SAFETY") || file.code[$0].contains("@unsafe") }) {
                return nil
            }
            return violation("A3", file, index, "`\(word)` without a `// SAFETY:` comment near it")
        }
    }

    // MARK: A4

    /// Checks that the header starts with the file's name, followed by a summary of more than a few characters.
    static func header(_ file: SourceText) -> [Violation] {
        // The header follows the version line in Package.swift, and the `#!` line in a script.
        var first = file.name == "Package.swift" ? 2 : 0
        let commentMarker = file.name.hasSuffix(".sh") ? "#" : "//"
        if file.lines.first?.hasPrefix("#!") == true { first = 1 }
        let name = file.name.hasSuffix(".sh") ? file.path : file.name
        guard first < file.lines.count, file.lines[first].hasPrefix("\(commentMarker) \(name): "),
            file.lines[first].count > name.count + 12
        else {
            return [
                violation("A4", file, first, "a file begins with `\(commentMarker) \(name): ` and what it is about")
            ]
        }
        return []
    }

    // MARK: A5

    /// Each rule must be defined exactly once, in a comment with its name, two spaces and its sentence. If a message
    /// begins with the name of a rule, the rule must exist.
    static func ruleNames(in files: [SourceText]) -> [Violation] {
        let files = files.filter { !$0.path.hasPrefix("Tests/") }
        var definitions: [Substring: String] = [:]
        var violations: [Violation] = []
        for file in files {
            for (index, line) in file.lines.enumerated() {
                guard let name = definedRule(line) else { continue }
                if let first = definitions[name] {
                    violations.append(violation("A5", file, index, "\(name) is defined in \(first) already"))
                }
                definitions[name] = "\(file.path):\(index + 1)"
            }
        }
        for file in files {
            for (index, line) in file.lines.enumerated() {
                guard let name = namedRule(line) else { continue }
                if !name.contains("-") {
                    violations.append(violation("A5", file, index, "the rule \(name) lacks the name of its module"))
                } else if definitions[name] == nil {
                    violations.append(violation("A5", file, index, "no comment defines the rule \(name)"))
                }
            }
        }
        return violations
    }

    /// Whether a word is the name of a rule, such as `D1` or, with its module, `Raft-D1`.
    private static func isRuleName(_ word: Substring) -> Bool {
        let parts = word.split(separator: "-", omittingEmptySubsequences: false)
        guard parts.count <= 2, let short = parts.last, 2...3 ~= short.count, let letter = short.first
        else { return false }
        return "A"..."Z" ~= letter && short.dropFirst().allSatisfy(\.isNumber) && parts[0].first?.isUppercase == true
    }

    /// Returns the rule that a line defines: `//   RULES    HTTP-B1  a sentence`, or
    /// `case oneLeaderPerTerm = "Raft-E4"`.
    private static func definedRule(_ line: String) -> Substring? {
        let text = line.drop(while: \.isWhitespace)
        if text.hasPrefix("case "), let value = text.split(separator: "\"").dropFirst().first, text.contains(" = \"") {
            return isRuleName(value) ? value : nil
        }
        guard text.hasPrefix("//") else { return nil }
        let words = text.drop { $0 == "/" }.split(separator: " ", omittingEmptySubsequences: false)

        // A definition has at least two spaces before the name and exactly two after it. Splitting at every space turns
        // each extra one into an empty word.
        guard let index = words.firstIndex(where: { $0.contains("-") && isRuleName($0) }), index > 1,
            words[index - 1].isEmpty, index + 2 < words.count, words[index + 1].isEmpty, !words[index + 2].isEmpty
        else { return nil }
        return words[index]
    }

    /// Returns the rule at the beginning of a message, as in `"Raft-D1: ...`.
    private static func namedRule(_ line: String) -> Substring? {
        line.split(separator: "\"").dropFirst().lazy
            .compactMap { text in text.firstIndex(of: ":").map { text[..<$0] } }
            .first(where: isRuleName)
    }

    // MARK: A6

    static func length(_ file: SourceText) -> [Violation] {
        let limit = 700
        let count = file.lines.indices.dropLast().count { !file.isComment($0) }
        guard count > limit, !file.isGenerated, file.path != "Package.swift" else { return [] }
        return [violation("A6", file, 0, "\(count) non-comment lines, but the limit is \(limit): split the file")]
    }

    // MARK: A7

    /// Split into two parts, so that this file does not violate the rule itself.
    private static let forbidden: [(word: String, why: String)] = [
        ("TO" + "DO", "finish it, or describe the limitation"),
        ("FIX" + "ME", "finish it, or describe the limitation"),
        ("XX" + "X", "finish it, or describe the limitation"),
        ("not impl" + "emented", "finish it, or describe the limitation"),
        ("/work" + "/", "a path that exists only on one machine"),
        ("/home" + "/", "a path that exists only on one machine"),
        ("/root" + "/", "a path that exists only on one machine"),
        (".disabled" + "(", "a test that does not run proves nothing"),
    ]

    static func words(_ file: SourceText) -> [Violation] {
        file.lines.enumerated().flatMap { index, line in
            forbidden.filter { line.has($0.word) }.map { violation("A7", file, index, "`\($0.word)`: \($0.why)") }
        }
    }

    // MARK: A9

    /// Functions whose result shares the memory of the value on which they are called.
    private static let borrowingFunctions: Set<Substring> = ["prefix", "dropFirst", "suffix", "slice"]

    /// Properties that return a new value with its own memory each time.
    private static let allocatingProperties = [".slice", ".json", ".snapshotData", ".peersJSON", ".id.key", ".exact"]

    /// Finds views of temporary values: an allocating property, a call's result or a parenthesized expression.
    static func owners(_ file: SourceText) -> [Violation] {
        file.code.enumerated().flatMap { index, line -> [Violation] in
            guard line.has(".view") else { return [] }
            if let name = allocatingProperties.first(where: { line.has($0 + ".view") }) {
                return [
                    violation(
                        "A9", file, index,
                        "the owner of this view is a temporary value: store `\(name)` in a variable first")
                ]
            }
            guard line.has(").view") || line.has(")?.view") || line.has(")!.view") else { return [] }
            let text = Array(line)
            return text.indices.compactMap { offset -> Violation? in
                // Look for ".view" as a whole word after a closing parenthesis, with an optional "?" or "!" in between.
                let after = offset + ".view".count
                guard line.dropFirst(offset).hasPrefix(".view"),
                    text.count == after || !(text[after].isLetter || text[after].isNumber)
                else { return nil }
                var end = offset - 1
                if end >= 0, text[end] == "?" || text[end] == "!" { end -= 1 }
                guard end >= 0, text[end] == ")" else { return nil }

                // Walk back to the matching parenthesis. The word before it is the function being called.
                var depth = 0
                var start = end
                while start > 0 {
                    if text[start] == ")" { depth += 1 }
                    if text[start] == "(" { depth -= 1 }
                    if depth == 0 { break }
                    start -= 1
                }
                let name = SourceText.words(of: String(text[..<start])).last ?? ""
                if borrowingFunctions.contains(name) { return nil }
                return violation(
                    "A9", file, index,
                    "the owner of this view is a temporary value: store `\(name)(...)` in a variable first")
            }
        }
    }

    // MARK: A8

    static func names(_ file: SourceText) -> [Violation] {
        let vagueWords = ["util", "common", "helper", "manager", "misc"]
        let parts = file.path.lowercased().split { !$0.isLetter && $0 != "/" }.joined(separator: "/")
        return vagueWords.filter { parts.contains($0) }.map {
            violation("A8", file, 0, "name it after its contents; \"\($0)\" does not describe them")
        }
    }

    // MARK: A11

    /// The code that identifies members, users or keys by name or URL.
    private static let identityPaths = [
        "/Membership/", "/V2API/", "/TLS/", "/Peers/", "/EtcdCaller/", "/GRPCProxy/", "/EtcdServer/PeerTraffic/",
        "/EtcdServer/Startup/", "/V2Server/", "/ServerSettings/InitialCluster",
    ]

    /// Finds names and URLs that are compared as strings, which treats different Unicode spellings as equal. We can't
    /// see types here, so we go by variable names. Comparing with a literal is allowed.
    static func identities(_ file: SourceText) -> [Violation] {
        guard file.path.hasPrefix("Sources/"), identityPaths.contains(where: { file.path.has($0) }) else { return [] }
        let comparison = #/(\.name|Names|url|urls|URLs)( [=!]= (?!nil)[\w$]|\.contains\((?!where)[\w$]|\.sorted\(\))/#
        return file.code.enumerated().compactMap { index, line in
            // A cheap filter before the slow regex. "ame" matches both "name" and "Names".
            let mayCompare = line.has("ame") || line.has("url") || line.has("URL")
            guard line.has("[String: ") || mayCompare && line.contains(comparison) else { return nil }
            return violation("A11", file, index, "a String is equal to one that only looks the same: use `exact`")
        }
    }

    // MARK: A12

    static func processes(_ file: SourceText) -> [Violation] {
        guard file.path.hasPrefix("Tests/Modules/"), !file.path.has("/TestSupport/") else { return [] }
        return file.code.enumerated().compactMap { index, line in
            guard line.has("Process"), SourceText.words(of: line).contains("Process") else { return nil }
            return violation(
                "A12", file, index, "use `runCommand`, `Subprocess` or `ServerProcess` instead of `Process`")
        }
    }

    // MARK: A13

    /// Finds tuples that are built only to be taken apart again. Destructuring a function's result is fine.
    static func assignments(_ file: SourceText) -> [Violation] {
        // Matches a parenthesized list at the start of a statement that is assigned another one.
        let packed = #/(^|[{;]|\b(case .*:|default:|let|var|in)) *\([^=]*,[^=]*\) = +(try )?(await )?\(/#
        return file.code.enumerated().compactMap { index, line in
            guard line.has(") =") else { return nil }

            // The formatter may have moved the right-hand side to the next line.
            let statement = line.hasSuffix("=") ? file.code[index...].prefix(2).joined(separator: " ") : line
            guard statement.contains(packed) else { return nil }
            return violation("A13", file, index, "give each assignment its own line, or use `swap`")
        }
    }

    // MARK: A14

    static func platforms(_ file: SourceText) -> [Violation] {
        guard file.path.hasPrefix("Sources/") || file.path.hasPrefix("Visualizer/") else { return [] }
        guard !file.path.hasPrefix("Sources/System/"), file.path != dataBridgeFile else { return [] }
        return file.lines.enumerated().compactMap { index, line in
            let isCondition = line.has("#if ") || line.has("#elseif ")
            let testsPlatform = isCondition && (line.has("os(") || line.has("canImport("))
            guard testsPlatform || line.has(#""/proc"#) else { return nil }
            return violation("A14", file, index, "differences between Linux and macOS belong in Sources/System")
        }
    }
}
