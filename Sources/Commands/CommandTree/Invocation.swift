// Invocation.swift: parses a command line into the flags and arguments that a command receives.
//
// A command looks up its flags by name. The command line takes precedence, then the environment, then the default:
//
//     invocation.arguments           ["color"]
//     invocation.isOn("prefix")      true
//     invocation.integer("limit")    0, because it was not given
//
// Values are validated during parsing, so the accessors don't throw.
//
// RULES    CommandTree-C1  A command uses only flags that it, its group or the tool declares.
// READ NEXT  ShellWords.swift

internal import Files
internal import GoText

/// A parsed command line.
package struct Invocation: Sendable {
    package let tool: Tool
    /// The groups and the command. Empty for the tool itself.
    package let path: [Command]
    package private(set) var arguments: [String] = []
    /// How many arguments there are before `--`. Nil without it.
    package private(set) var separator: Int?
    /// The flags that the user has set, on the command line or by a variable.
    private var explicitValues: [String: String] = [:]
    /// The flags this command accepts, by name. A command's flag shadows a global one with the same name.
    private let flags: [String: Flag]
    /// Whether one of the command's own Boolean flags came before its name, as in `--prefix get`.
    var hasEarlyFlag = false
    /// The names of the flags that were on the command line, as opposed to set by a variable.
    private(set) var commandLineFlags: Set<String> = []
    /// The global flags on the command line that also have a variable in the environment.
    private var shadowingFlags: [String] = []

    package var command: Command? { path.last }

    init(of path: [Command], in tool: Tool, _ words: [String]) throws(CommandFailure) {
        self.tool = tool
        self.path = path
        flags = Dictionary((path.flatMap(\.flags) + tool.flags).map { ($0.name, $0) }) { first, _ in first }
        do throws(CommandFailure) { try parse(words) } catch { throw error.addingExample(from: self) }
        commandLineFlags = Set(explicitValues.keys)
    }

    /// Parses a nested command, which inherits the global flags and may not override them. `txn` and `watch -i` read
    /// such commands from standard input.
    package func nested(_ command: Command, _ words: [String]) throws(CommandFailure) -> Invocation {
        var inner = try Invocation(of: [command], in: tool, words)
        for flag in tool.flags {
            guard !inner.isGiven(flag.name) else { throw CommandFailure("unknown flag: --\(flag.name)", .arguments) }
            inner.explicitValues[flag.name] = explicitValues[flag.name]
        }
        return inner
    }

    // MARK: Values

    /// Returns a flag's value as text, or its default if the user didn't set it.
    package subscript(name: String) -> String {
        guard let flag = flags[name] else { preconditionFailure("CommandTree-C1: the flag \(name) is not declared") }
        return explicitValues[name] ?? flag.initial
    }

    package func isGiven(_ name: String) -> Bool { explicitValues[name] != nil }
    package func isOn(_ name: String) -> Bool { GoValues.boolean(self[name]) ?? false }
    package func integer(_ name: String) -> Int64 { Int64(GoValues.integer(self[name]) ?? 0) }
    /// In nanoseconds. Negative durations count as 0.
    package func duration(_ name: String) -> UInt64 { UInt64(max(0, GoValues.duration(self[name]) ?? 0)) }
    package func list(_ name: String) -> [String] { self[name].split(separator: ",").map(String.init) }

    /// The global flags' values, by environment variable name (without the tool's prefix).
    package var variables: [(name: String, value: String)] {
        tool.flags.sorted { $0.name < $1.name }.map { flag in
            (GoText.variable(for: flag.name), flag.kind == .list ? "[\(self[flag.name])]" : self[flag.name])
        }
    }

    package var format: OutputFormat { OutputFormat(rawValue: self["write-out"]) ?? .simple }

    /// Throws if the output format is unknown, or the command doesn't support it.
    func checkFormat() throws(CommandFailure) {
        guard flags["write-out"] != nil else { return }
        guard let format = OutputFormat(rawValue: self["write-out"]) else {
            throw CommandFailure("unsupported output format", .unsupported, hint: "Use one of \(OutputFormat.list).")
        }
        guard command?.formats.contains(format) ?? true else {
            throw CommandFailure("\(format) not supported as output format", .unsupported)
        }
    }

    // MARK: Warning about habits that fail with Go's tools

    /// Points out something that we accept, often because older guides show it, but that Go's tool doesn't.
    package func warnThatGoRejects(_ habit: String, instead advice: String) {
        guard tool.warnsOfLeniency || command?.warnsOfLeniency == true else { return }
        StandardStream.error.write("Warning: Go's \(tool.name) won't accept \(habit). \(advice).\n")
    }

    /// Warns if a list has an empty item, which `list` skips.
    package func warnOfStrayComma(in name: String) {
        guard !list(name).isEmpty, self[name].count(where: { $0 == "," }) >= list(name).count else { return }
        warnThatGoRejects("an empty item in --\(name) here", instead: "Remove the extra comma")
    }

    /// Go's etcdctl only looks at the variables when it connects, so call this from a command that does.
    package func warnOfShadowedVariables() {
        guard !shadowingFlags.isEmpty else { return }
        let pairs = shadowingFlags.sorted().map {
            "--\($0) together with \(tool.variablePrefix)\(GoText.variable(for: $0))"
        }
        warnThatGoRejects(pairs.joined(separator: ", or "), instead: "Set only one of the two")
    }

    // MARK: Parsing the command line

    private mutating func parse(_ words: [String]) throws(CommandFailure) {
        var rest = words[...]
        while let word = rest.popFirst() {
            if word == "--" {
                separator = arguments.count
                arguments += rest
                return
            }
            if word.hasPrefix("--") {
                try parseLongFlag(word, &rest)
            } else if word.hasPrefix("-"), word != "-" {
                try parseShortFlags(word, &rest)
            } else {
                arguments.append(word)
            }
        }
    }

    /// Parses `--limit=3`, `--limit 3` or a Boolean flag. A separate value is consumed from `rest`.
    private mutating func parseLongFlag(_ word: String, _ rest: inout ArraySlice<String>) throws(CommandFailure) {
        let parts = word.dropFirst(2).split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
        guard let name = parts.first, !name.isEmpty, !name.hasPrefix("-") else {
            throw CommandFailure("bad flag syntax: \(word)")
        }
        guard let flag = flags[String(name)] else {
            let similar = closest(to: String(name), of: flags.keys.sorted()).map { "Did you mean --\($0)?" }
            throw CommandFailure(
                "unknown flag: --\(name)", .general, hint: tool.replacementHint("--\(name)") ?? similar)
        }
        if parts.count == 2 { return try set(flag, to: String(parts[1])) }
        if flag.kind == .boolean { return try set(flag, to: "true") }
        guard let value = rest.popFirst() else { throw CommandFailure("flag needs an argument: --\(name)") }
        try set(flag, to: value)
    }

    /// Reads `-w json`, `-wjson`, `-w=json`, or several Boolean flags in one word.
    private mutating func parseShortFlags(_ word: String, _ rest: inout ArraySlice<String>) throws(CommandFailure) {
        var letters = word.dropFirst()
        while let letter = letters.popFirst() {
            guard let flag = flags.values.first(where: { $0.short == letter }) else {
                throw CommandFailure("unknown shorthand flag: '\(letter)' in \(word)")
            }
            if letters.first == "=" { return try set(flag, to: String(letters.dropFirst())) }
            if flag.kind == .boolean {
                try set(flag, to: "true")
                continue
            }
            if !letters.isEmpty { return try set(flag, to: String(letters)) }
            guard let value = rest.popFirst() else {
                throw CommandFailure("flag needs an argument: '\(letter)' in \(word)")
            }
            return try set(flag, to: value)
        }
    }

    /// Validates and stores a value. Repeating a list flag appends to it, and for other flags the last value wins.
    private mutating func set(_ flag: Flag, to text: String) throws(CommandFailure) {
        if let problem = flag.problem(with: text) {
            let name = (flag.short.map { "-\($0), " } ?? "") + "--" + flag.name
            throw CommandFailure("invalid argument \(GoText.quoted(text)) for \"\(name)\" flag: \(problem)")
        }
        if flag.kind == .list, let earlier = explicitValues[flag.name] {
            explicitValues[flag.name] = earlier + "," + text
        } else {
            explicitValues[flag.name] = text
        }
    }

    // MARK: Reading the environment

    /// Sets global flags from environment variables, unless they were on the command line. Returns warnings about
    /// unknown variables and invalid values.
    mutating func read(_ environment: [(name: String, value: String)]) -> [String] {
        let variables = Set(environment.map(\.name))
        shadowingFlags = tool.flags.map(\.name).filter {
            isGiven($0) && variables.contains(tool.variablePrefix + GoText.variable(for: $0))
        }

        var warnings: [String] = []
        for (name, text) in environment where name.hasPrefix(tool.variablePrefix) && !text.isEmpty {
            if tool.nonFlagVariables.contains(name) { continue }
            // DIAL_TIMEOUT sets dial-timeout.
            let word = name.dropFirst(tool.variablePrefix.count).lowercased().map { $0 == "_" ? "-" : $0 }
            let flagName = tool.variableAliases[name] ?? String(word)
            // A variable such as ETCDCTL_VERSION=1 must not keep the command from running.
            let settable = tool.flags.filter { !["help", "version"].contains($0.name) }
            guard let flag = settable.first(where: { $0.name == flagName }) else {
                let names = settable.map { tool.variablePrefix + GoText.variable(for: $0.name) }
                let similar =
                    closest(to: name, of: names + tool.variableAliases.keys).map { "; did you mean \($0)?" } ?? ""
                warnings.append("the variable \(name) has no effect\(similar)")
                continue
            }
            guard explicitValues[flag.name] == nil else { continue }
            if tool.warnsOfLeniency, tool.variableAliases[name] != nil {
                warnThatGoRejects(name, instead: "Use --\(flag.name)")
            }
            if let problem = flag.problem(with: text) {
                warnings.append("\(name) is ignored: \(problem)")
            } else {
                explicitValues[flag.name] = text
            }
        }
        return warnings
    }
}
