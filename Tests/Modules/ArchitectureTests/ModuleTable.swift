// ModuleTable.swift: reads from Package.swift which module may import which.
//
// The compiler would accept an import of any module that happens to be built already, so a test has to compare the
// imports with the dependencies.
//
// READ NEXT  PackageRules.swift: the rules for Package.swift.

import Foundation
import TestSupport
import Testing

/// A Swift module and the modules that it may import.
struct Module: Hashable {
    let name: String
    let directory: String
    let imports: Set<String>

    /// The name of the layer, without its parent directories.
    var layer: String { String(directory.split(separator: "/")[1]) }
}

struct ModuleTable {
    let modules: [String: Module]

    /// Layers that must not use clocks, randomness, threads or I/O.
    static let pureLayers: Set<String> = [
        "Base", "Wire", "Consensus", "Storage", "StateMachine", "Member", "Simulation", "Recovery",
    ]
    /// Prefixes of the paths where `unsafe` is allowed.
    static let unsafePaths = [
        "Sources/Base/Bytes/", "Sources/Base/Containers/", "Sources/System/", "Visualizer/System/Graphviz/",
        "Visualizer/System/EmbeddedFiles/", "Tests/Processes/Fuzzing/",
        "Tests/Processes/WholeServer/SimulatedKernel/",
    ]

    /// Builds the table from the Swift targets in `Sources` and `Visualizer`.
    init(_ targets: [PackageTarget]) {
        let shipped = targets.filter { !$0.isC && !$0.path.hasPrefix("Tests/") }
        modules = Dictionary(
            uniqueKeysWithValues: shipped.map {
                ($0.name, Module(name: $0.name, directory: $0.path, imports: $0.dependencies))
            })
    }

    /// The module that a file belongs to. If one module's directory is inside another's, that's the inner one.
    func module(of path: String) -> Module? {
        modules.values.filter { path.hasPrefix($0.directory + "/") }.max { $0.directory.count < $1.directory.count }
    }

    /// Whether the file at `path` is in a module that must not use clocks, randomness, threads or I/O.
    func isPure(_ path: String) -> Bool {
        guard let module = module(of: path) else { return false }
        return module.directory.hasPrefix("Sources/") && Self.pureLayers.contains(module.layer)
            || module.name == "V2API"
    }

    /// Readers start with the file that has the same name as its module. Returns those that do not exist.
    func missingEntryFiles(among paths: [String]) -> [String] {
        let paths = Set(paths)
        return modules.values.map { "\($0.directory)/\($0.name).swift" }.filter { !paths.contains($0) }.sorted()
    }
}

/// A target in the output of `swift package dump-package`.
struct PackageTarget: Hashable {
    let name: String
    let kind: String
    let path: String
    /// The direct dependencies, without the indirect ones that the end of Package.swift adds.
    let dependencies: Set<String>
    /// The names of its compiler settings, with their values if they have any.
    let settings: Set<String>

    /// Whether this is an installed library, or a directory with C code.
    var isC: Bool { kind == "system" || (name.first == "C" && name.dropFirst().first?.isUppercase == true) }
}

/// The checkout that contains these tests.
enum Checkout {
    static func text(_ path: String) throws -> String {
        try String(contentsOf: checkout.appendingPathComponent(path), encoding: .utf8)
    }

    static func topLevel() throws -> [String] { try FileManager.default.contentsOfDirectory(atPath: checkout.path) }

    /// All files in a directory tree, sorted, relative to the root directory. Skips names that begin with
    /// a dot.
    static func files(below directory: String, endings: Set<String>) -> [String] {
        let base = checkout.appendingPathComponent(directory)
        let enumerator = FileManager.default.enumerator(atPath: base.path)
        var paths: [String] = []
        while let path = enumerator?.nextObject() as? String {
            let parts = path.split(separator: "/")
            if parts.contains(where: { $0.hasPrefix(".") }) { continue }
            if endings.contains(String(parts.last?.split(separator: ".").last ?? "")) {
                paths.append(directory + "/" + path)
            }
        }
        return paths.sorted()
    }

    static func sources() throws -> [SourceText] {
        try ["Sources", "Tests", "Visualizer", "Tutorials"]
            .flatMap { files(below: $0, endings: ["swift"]) }
            .map { SourceText(path: $0, text: try text($0)) }
    }

    /// The targets in Package.swift.
    static func targets() throws -> [PackageTarget] {
        // Use a separate build directory, because `swift test` has locked the usual one.
        let scratch = try TemporaryDirectory()
        let command = ["swift", "package", "--scratch-path", scratch.path, "dump-package"]
        let json = try runCommand(command, environment: ["CI": "true"], in: checkout).checked().text.drop { $0 != "{" }
        let package = try JSONSerialization.jsonObject(with: Data(json.utf8)) as? [String: Any]
        let targets = try #require(package?["targets"] as? [[String: Any]])
        return targets.map { target in
            let dependencies = (target["dependencies"] as? [[String: Any]] ?? []).compactMap { dependency in
                (dependency["byName"] as? [Any])?.first as? String
            }

            // SwiftPM encodes a setting as an enum: {"kind": {NAME: {"_0": VALUE}}}.
            let settings = (target["settings"] as? [[String: Any]] ?? []).compactMap { setting -> String? in
                guard let kind = setting["kind"] as? [String: Any], let name = kind.keys.first else { return nil }
                let value = (kind[name] as? [String: Any])?["_0"]
                return value.map { "\(name) \($0)" } ?? name
            }
            return PackageTarget(
                name: target["name"] as? String ?? "", kind: target["type"] as? String ?? "",
                path: target["path"] as? String ?? "", dependencies: Set(dependencies), settings: Set(settings))
        }
    }
}
