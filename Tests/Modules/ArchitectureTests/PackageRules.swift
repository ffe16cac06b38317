// PackageRules.swift: the rules for Package.swift.
//
// Rules.swift compares each import with the dependencies. What remains is that the layers are in order, that the page
// about the modules has all of them, and that they are compiled with the same strict settings.
//
// READ NEXT  CommentNames.swift: the names in comments.

enum PackageRules {
    /// The compiler settings of every Swift target in CI.
    static let settings: Set<String> = [
        "swiftLanguageMode 6", "strictMemorySafety", "treatAllWarnings error", "enableUpcomingFeature ExistentialAny",
        "enableUpcomingFeature InternalImportsByDefault", "enableUpcomingFeature MemberImportVisibility",
    ]
    /// The layers' directories from lowest to highest, which is the order that Package.swift must list them in.
    static let layers =
        [
            "Base", "Wire", "Consensus", "Storage", "StateMachine", "Member", "Simulation", "Recovery", "System", "Net",
            "Client",
            "Server", "Commands", "Compatibility",
        ].map { "Sources/\($0)/" }
        + ["System", "History", "Drawing", "Commands", "Page", "Incidents", "KubernetesStory", "Tools"].map {
            "Visualizer/\($0)/"
        }
        + ["Sources/Tools/", "Tests/"]

    /// Returns one sentence for each violation. `page` is the text of modules.md.
    static func check(_ targets: [PackageTarget], page: String) -> [String] {
        var problems: [String] = []
        var earlier: Set<String> = []
        var lastLayer = 0
        for target in targets {
            // Layers must be in order, and a target can only depend on targets listed before it. Together, these keep a
            // lower layer from importing a higher one. A path outside every layer gets -1, which always fails.
            let layer = layers.firstIndex(where: (target.path + "/").hasPrefix) ?? -1
            if layer < lastLayer {
                problems.append("\(target.name) is in \(target.path), which is out of order or no layer")
            }
            lastLayer = max(lastLayer, layer)
            problems += target.dependencies.subtracting(earlier).sorted().map {
                "\(target.name) depends on the later \($0)"
            }
            earlier.insert(target.name)

            // A C library has exactly one Swift wrapper. Shipped modules and test suites need the strict settings.
            if target.isC {
                let wrappers = targets.filter { $0.dependencies.contains(target.name) }.map(\.name)
                if wrappers.count != 1 { problems.append("\(target.name) needs one wrapper, and has \(wrappers)") }
            } else if !target.path.hasPrefix("Tests/") || target.kind == "test" {
                problems += settings.subtracting(target.settings).sorted().map {
                    "\(target.name) is compiled without \($0)"
                }
            }
        }

        // The page has a table row per module, with its name in backticks followed by a description.
        let described = Set(page.matches(of: /\| `(\w+)` \| [^`]/).map { String($0.1) })
        let differing = described.symmetricDifference(ModuleTable(targets).modules.keys)
        return problems + differing.sorted().map { "only one of Package.swift and modules.md has the module \($0)" }
    }

    // MARK: the top level

    static let allowed: Set<String> = [
        "Package.swift", "Sources", "Tests", "Tutorials", "Visualizer", "README.md", "LICENSE",
    ]

    /// Returns the files and directories that should not be in the root directory.
    static func unexpectedEntries(among names: [String]) -> [String] {
        names.filter { !$0.hasPrefix(".") && !allowed.contains($0) }.sorted()
    }
}
