// ArchitectureTests.swift: checks all files of the project against its rules. START HERE.
//
// The rules are the dependencies in Package.swift, and those in Rules.swift. A failed test lists all violations with
// file and line, so that you can fix them all at once.
//
// READ NEXT  Rules.swift: the rules for source files.

import Testing

@Suite("Architecture")
struct ArchitectureTests {
    /// Loaded once for all tests, since it requires running SwiftPM.
    private static let targets = Result { try Checkout.targets() }

    private func report(_ problems: [String], at location: SourceLocation = #_sourceLocation) {
        if problems.isEmpty { return }
        Issue.record("\(problems.count) to fix:\n\(problems.joined(separator: "\n"))", sourceLocation: location)
    }

    @Test("all source files follow all rules")
    func rules() throws {
        let table = ModuleTable(try Self.targets.get())
        let sources = try Checkout.sources() + [SourceText(path: "Package.swift", text: Checkout.text("Package.swift"))]
        #expect(sources.count > 10, "the walk over the files found too few")
        let problems = sources.flatMap { Rules.check($0, in: table) } + Rules.ruleNames(in: sources)
        report(problems.map(\.description))
        let missing = table.missingEntryFiles(among: sources.map(\.path))
        report(missing.map { "\($0) is missing: readers start a module with the file that has its name" })
        let shipped = sources.filter { $0.path.hasPrefix("Sources/") || $0.path.hasPrefix("Visualizer/") }
        let duplicates = Dictionary(grouping: shipped, by: \.name).values.filter { $0.count > 1 }
        report(duplicates.map { "A8: a search cannot tell these files apart by their name: \($0.map(\.path))" })
    }

    @Test("scripts, C files and .proto files follow the rules for headers, words and names")
    func otherFiles() throws {
        let files = ["Sources", "Tests", "Visualizer", "Tutorials", ".github"].flatMap {
            Checkout.files(below: $0, endings: ["sh", "c", "h", "proto"])
        }
        let problems = try files.map { SourceText(path: $0, text: try Checkout.text($0)) }
            .flatMap { Rules.header($0) + Rules.words($0) + Rules.names($0) }
        report(problems.map(\.description))
    }

    @Test("the names in comments exist")
    func commentNames() throws {
        let endings: Set = ["swift", "proto", "c", "h", "sh", "py", "md"]
        let directories = ["Sources", "Tests", "Visualizer", "Tutorials", ".github"]
        let paths =
            ["Package.swift", "README.md"] + directories.flatMap { Checkout.files(below: $0, endings: endings) }
        let files = try paths.filter { !["sh", "py", "md"].contains($0.split(separator: ".").last) }
            .map { SourceText(path: $0, text: try Checkout.text($0)) }
        let names = CommentNames(files, paths: paths)
        report(files.flatMap(names.missing).map(\.description))
    }

    @Test("the modules are in the order of their layers, have strict settings, and are described in modules.md")
    func package() throws {
        report(PackageRules.check(try Self.targets.get(), page: try Checkout.text("Tutorials/reference/modules.md")))
    }

    @Test("the server cannot reach the module that decodes values, not even through other modules")
    func valuesAreBytes() throws {
        let table = ModuleTable(try Self.targets.get())
        /// Returns a module and its transitive dependencies.
        func reached(from name: String) -> Set<String> {
            var seen: Set<String> = []
            var waiting: [String] = [name]
            while let next = waiting.popLast() {
                if seen.insert(next).inserted { waiting += table.modules[next]?.imports ?? [] }
            }
            return seen
        }
        #expect(reached(from: "etcdctl").contains("Kubernetes"))
        #expect(!reached(from: "etcd").contains("Kubernetes"))
    }

    @Test("the root directory contains only the expected files and directories")
    func topLevel() throws {
        let problems = PackageRules.unexpectedEntries(among: try Checkout.topLevel())
        #expect(problems.isEmpty, "\(problems)")
    }
}
