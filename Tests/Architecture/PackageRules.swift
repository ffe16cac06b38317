// PackageRules.swift: checks that Package.swift agrees with the module table in Tutorials/source/modules.md.
//
// Rules.swift compares each import with the table. What remains is to check that the rows of
// Package.swift name no more than this table, that both contain the same modules in the same folders, and that all
// modules are compiled with the same strict settings.
//
// READ NEXT  CommentNames.swift: the names in comments.

import Foundation

enum PackageRules {
    /// The compiler settings of every Swift target.
    static let settings: Set<String> = [
        "swiftLanguageMode 6", "strictMemorySafety", "treatAllWarnings error", "enableUpcomingFeature ExistentialAny",
        "enableUpcomingFeature InternalImportsByDefault", "enableUpcomingFeature MemberImportVisibility",
    ]
    /// Folders in `Tests` that do not belong to a module.
    static let freeTests: Set<String> = ["Architecture", "Interop", "Benchmarks", "Fuzzing"]

    /// Returns one sentence for each violation.
    static func check(_ targets: [PackageTarget], against table: ModuleTable) -> [String] {
        var wrong: [String] = []
        let wrapped = Set(targets.filter { table.modules[$0.name] == nil && isC($0) }.map(\.name))
        for target in targets where !wrapped.contains(target.name) {
            if target.kind != "test" {
                wrong += checkModule(target, against: table)
            } else {
                wrong += checkTest(target)
            }
            let missing = settings.subtracting(target.settings)
            if !missing.isEmpty {
                wrong.append("\(target.name) is compiled without \(missing.sorted().joined(separator: ", "))")
            }
        }
        let names = Set(targets.map(\.name))
        for module in table.modules.keys.sorted() where !names.contains(module) {
            wrong.append("Tutorials/source/modules.md has a module \(module) that the package does not have")
        }
        for module in wrapped.sorted() {
            let owners = table.modules.values.filter { $0.imports.contains(module) }.map(\.name).sorted()
            if owners.count != 1 {
                wrong.append("the C module \(module) needs one wrapper; Tutorials/source/modules.md names \(owners)")
            }
        }
        return wrong
    }

    private static func checkModule(_ target: PackageTarget, against table: ModuleTable) -> [String] {
        guard let module = table.modules[target.name] else {
            // Modules that several tests use are in Tests, and not in the table.
            if target.path.hasPrefix("Tests/") { return [] }
            return ["the package has a module \(target.name) without a row in Tutorials/source/modules.md"]
        }
        var wrong: [String] = []
        if target.path != module.folder {
            wrong.append("\(target.name) is in \(target.path), Tutorials/source/modules.md says \(module.folder)")
        }
        let forbidden = target.dependencies.subtracting(module.imports)
        if !forbidden.isEmpty {
            let list = forbidden.sorted().joined(separator: ", ")
            wrong.append("\(target.name) depends on \(list), which Tutorials/source/modules.md does not allow")
        }
        return wrong
    }

    private static func checkTest(_ target: PackageTarget) -> [String] {
        let parts = target.path.split(separator: "/").map(String.init)
        if parts.count > 1, parts[0] == "Tests", freeTests.contains(parts[1]) || parts.last == target.name { return [] }
        return ["\(target.name) is in \(target.path); tests are in Tests/<layer>/\(target.name)"]
    }

    /// Whether this is a C module: an installed library, or a folder with C code.
    private static func isC(_ target: PackageTarget) -> Bool {
        target.kind == "system" || (target.name.first == "C" && target.name.dropFirst().first?.isUppercase == true)
    }

    // MARK: the top level

    static let allowed: Set<String> = [
        "Package.swift", "Sources", "Tests", "Tutorials", "Visualizer", "README.md", "LICENSE",
    ]

    /// Returns the files and folders that should not be in the root folder.
    static func strangers(among names: [String]) -> [String] {
        names.filter { !$0.hasPrefix(".") && !allowed.contains($0) }.sorted()
    }

    // MARK: what to install

    /// The packages in the command `apt-get install`, which can continue over several lines.
    static func packages(inPage text: String) -> Set<String> {
        guard let command = text.range(of: "apt-get install") else { return [] }
        let joined = text[command.upperBound...].replacingOccurrences(of: "\\\n", with: " ")
        let line = joined.split(separator: "\n", maxSplits: 1).first ?? ""
        return Set(line.split(whereSeparator: \.isWhitespace).map(String.init).filter { !$0.hasPrefix("-") })
    }

    static func packages(inScript text: String) -> Set<String> {
        guard let table = text.range(of: " PACKAGES <<'END'\n"),
            let end = text.range(of: "\nEND\n", range: table.upperBound..<text.endIndex)
        else { return [] }
        let rows = text[table.upperBound..<end.lowerBound]
        return Set(rows.split(separator: "\n").compactMap { $0.split(separator: " ").first.map(String.init) })
    }
}
