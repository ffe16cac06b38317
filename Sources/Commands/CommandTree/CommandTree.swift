// CommandTree.swift: declaring a command-line tool as a tree of commands. START HERE.
//
// `etcdctl` has about sixty commands and more than a hundred flags. Each command is declared once, with its name,
// arguments, flags, an example and the function that runs it. Parsing, help, shell completion and suggestions for typos
// are all derived from those declarations, so they can't contradict each other.
//
//     etcdctl   --endpoints=a:2379   lease   grant     60         -w json
//     tool      global flag          group   command   argument   global flag
//
// The syntax follows etcd's own tools. Where it's more lenient, we print a warning (`warnThatGoRejects`):
//
//     --limit=3    --limit 3    -w json    -wjson     a flag with a value, before or after the arguments
//     --prefix     --prefix=false                     a Boolean flag, which needs the `=` to take a value
//     put -- key -3                                   nothing after `--` is treated as a flag
//     compact 7                                       a command can be shortened to any unique prefix
//     ETCDCTL_ENDPOINTS=a:2379                        a global flag has an environment variable, which it overrides
//
// An invalid command line must never change data, so we validate the flags, arguments and output format before sending
// the first request. (The original etcdctl only rejects a bad output format after it has done the write.)
//
// READ NEXT  Flag.swift
// SHOWN BY   CommandTreeTests

internal import Files
internal import ProjectVersion

/// A command, a group of commands, or both.
package struct Command: Sendable {
    package typealias Action = @Sendable (Invocation) throws(CommandFailure) -> Void

    package let name: String
    /// The argument synopsis for the help, such as `<key> [range_end]`.
    let arguments: String
    /// One line for the help.
    private(set) var about: String
    /// More lines for the help.
    let details: String
    /// A complete command line that works.
    let example: String
    /// The flags of a group can be used with all its commands.
    package let flags: [Flag]
    /// The output formats this command accepts. One that only prints plain text may accept a format and ignore it.
    let formats: [OutputFormat]
    package let subcommands: [Command]
    /// Runs the command. Nil for a group that only contains subcommands.
    private(set) var action: Action?
    /// Whether this command warns about command lines that Go's rejects, even if the rest of its tool doesn't.
    private(set) var warnsOfLeniency = false

    package init(
        _ name: String, taking arguments: String = "", _ about: String, flags: [Flag] = [],
        formats: [OutputFormat] = [.simple, .fields, .json, .protobuf], example: String, details: String = "",
        subcommands: [Command] = [], run action: @escaping Action
    ) {
        self.name = name
        self.arguments = arguments
        self.about = about
        self.details = details
        self.example = example
        self.flags = flags
        self.formats = formats
        self.subcommands = subcommands
        self.action = action
    }

    package init(group name: String, _ about: String, flags: [Flag] = [], _ subcommands: [Command]) {
        self.name = name
        arguments = "<subcommand>"
        self.about = about
        details = ""
        example = ""
        self.flags = flags
        formats = OutputFormat.etcdFormats
        self.subcommands = subcommands
        action = nil
    }

    /// Returns a copy of a command that etcd has removed. It still works, but prints a warning naming its replacement.
    package func removed(in version: String, use replacement: String) -> Command {
        var command = self
        command.about += " (removed in etcd \(version); use \(replacement))"
        command.action = { (invocation) throws(CommandFailure) in
            let words = [invocation.tool.name] + invocation.path.map(\.name)
            Self.warn(of: words.joined(separator: " "), removedIn: version, use: replacement)
            try action?(invocation)
        }
        return command
    }

    /// Returns a copy of a command that warns about `-w fields`, which Go's version only rejects after doing its work.
    package func withoutFieldsInGo() -> Command {
        var command = self
        command.action = { (invocation) throws(CommandFailure) in
            if invocation.format == .fields { invocation.warnThatGoRejects("-w fields here", instead: "Use -w json") }
            try action?(invocation)
        }
        return command
    }

    /// Returns a copy of a command that warns about everything that Go's version rejects, including these global flags,
    /// which Go's tool doesn't have. Their environment variables get no warning, since Go's tool just ignores those.
    package func withoutFlagsInGo(_ missingFlags: [Flag]) -> Command {
        var command = self
        command.warnsOfLeniency = true
        command.action = { (invocation) throws(CommandFailure) in
            let used = missingFlags.map(\.name).filter(invocation.commandLineFlags.contains).map { "--\($0)" }
            if !used.isEmpty {
                let advice = used.count == 1 ? "Leave it out" : "Leave them out"
                invocation.warnThatGoRejects(used.joined(separator: ", "), instead: advice)
            }
            try action?(invocation)
        }
        return command
    }

    /// Writes to standard error, so that scripts which read the output are not affected.
    package static func warn(of old: String, removedIn version: String, use replacement: String) {
        StandardStream.error.write("Warning: etcd \(version) has removed `\(old)`. Use this instead: \(replacement)\n")
    }
}

/// A program with commands.
package struct Tool: Sendable {
    package let name: String
    let about: String
    /// What `--version` prints: the same lines as etcd's tool, followed by this project's version.
    package let version: String
    /// The prefix of the environment variables that set global flags, such as `ETCDCTL_`.
    let variablePrefix: String
    /// Known variables that have this prefix but don't set a flag. An unknown variable with the prefix causes a
    /// warning.
    let nonFlagVariables: [String]
    /// Alternative environment variable names, each mapped to the global flag it sets.
    let variableAliases: [String: String]
    /// Whether to warn about command lines that the Go tool of the same name rejects.
    let warnsOfLeniency: Bool
    /// These flags can be used with all commands.
    package let flags: [Flag]
    package let commands: [Command]
    /// What to use instead of a command of an earlier version, such as `user remove`, or of a flag, such as `--quorum`.
    /// Nil for all other words.
    let replacementHint: @Sendable (String) -> String?

    /// Without `hasFormats`, the tool lacks the flag `--write-out`.
    package init(
        _ name: String, _ about: String, version: String, variablePrefix: String, nonFlagVariables: [String] = [],
        variableAliases: [String: String] = [:], hasFormats: Bool = true, warnsOfLeniency: Bool = false,
        flags: [Flag], commands: [Command], replacementHint: @escaping @Sendable (String) -> String? = { _ in nil }
    ) {
        self.name = name
        self.about = about
        self.version = version + ProjectVersion.line
        self.variablePrefix = variablePrefix
        self.nonFlagVariables = nonFlagVariables
        self.variableAliases = variableAliases
        self.warnsOfLeniency = warnsOfLeniency
        self.flags =
            flags + (hasFormats ? [OutputFormat.flag] : [])
            + [Flag("help", short: "h", "print this help"), Flag("version", "print the version")]
        self.commands = commands
        self.replacementHint = replacementHint
    }

    /// Runs this process's command line and exits.
    package func main() -> Never {
        ThisProcess.prepare()
        ThisProcess.exit(run(ThisProcess.arguments.map { ShellWords.text($0) }, environment: ThisProcess.environment))
    }

    /// Runs a command line, and returns the exit code.
    package func run(_ words: [String], environment: [(name: String, value: String)]) -> Int32 {
        // The shell calls this hidden command when the user presses Tab (Completion.swift).
        if words.first == "__complete" {
            StandardStream.output.write(completions(of: Array(words.dropFirst())).map { $0 + "\n" }.joined())
            return 0
        }
        do throws(CommandFailure) {
            var invocation = try invocation(words)
            for warning in invocation.read(environment) { StandardStream.error.write("Warning: \(warning)\n") }
            if invocation.isOn("version") {
                invocation.warnThatGoRejects("--version", instead: "Use `\(name) version`")
                StandardStream.output.write(version)
            } else if let action = invocation.command?.action, !invocation.isOn("help") {
                try invocation.checkFormat()
                if invocation.hasEarlyFlag {
                    invocation.warnThatGoRejects("a command's own flag before its name", instead: "Put it at the end")
                }
                do throws(CommandFailure) { try action(invocation) } catch {
                    throw error.addingExample(from: invocation)
                }
            } else {
                StandardStream.output.write(help(invocation.path))
            }
            return 0
        } catch {
            StandardStream.error.write(error.text)
            return error.exitCode
        }
    }

    /// Finds the command, and parses its flags and arguments.
    package func invocation(_ words: [String]) throws(CommandFailure) -> Invocation {
        var path = [Command]()
        var rest = words
        var choices = commands
        var hasEarlyFlag = false
        let wantsHelp = rest.first == "help"
        if wantsHelp { rest.removeFirst() }

        // Walk down the tree, consuming one command name per level. Flags can come before or between the names, so we
        // leave them in `rest` and parse them once we know the command.
        while !choices.isEmpty, let index = firstArgument(in: rest, among: everyFlag) {
            // Go's tools only know the flags of the levels so far. After any other, they mistake the name for a value.
            if firstArgument(in: rest, among: flags + path.flatMap(\.flags)) != index { hasEarlyFlag = true }

            guard let next = matchingCommand(rest[index], of: choices) else {
                throw unknownCommandFailure(rest[index], path, choices)
            }
            path.append(next)
            rest.remove(at: index)
            choices = next.subcommands
        }
        var invocation = try Invocation(of: path, in: self, wantsHelp ? ["--help"] : rest)
        invocation.hasEarlyFlag = hasEarlyFlag
        return invocation
    }

    /// The position of the first word that is neither a flag nor the value of one.
    private func firstArgument(in words: [String], among flags: [Flag]) -> Int? {
        var index = 0
        while index < words.count, words[index] != "--" {
            let word = words[index]
            guard word.hasPrefix("-"), word.count > 1 else { return index }

            // Skip the flag, and also the next word if that's its value. `--limit=3` and `-wjson` include their values.
            let isLong = word.hasPrefix("--")
            let includesValue = isLong ? word.contains("=") : word.count > 2

            // A Boolean flag takes no separate value.
            func matchesWord(_ flag: Flag) -> Bool {
                isLong ? flag.name == word.dropFirst(2) : flag.short == word.dropFirst().first
            }
            let isSingleWord = includesValue || flags.first(where: matchesWord)?.kind == .boolean
            index += isSingleWord ? 1 : 2
        }
        return nil
    }

    /// The global flags, followed by those of every command in the tree. We need them until we know the command.
    private var everyFlag: [Flag] {
        func flags(of commands: [Command]) -> [Flag] { commands.flatMap { $0.flags + flags(of: $0.subcommands) } }
        return self.flags + flags(of: commands)
    }

    /// Returns the command with this name, or else the only one that has it as a prefix.
    private func matchingCommand(_ word: String, of commands: [Command]) -> Command? {
        if let exact = commands.first(where: { $0.name == word }) { return exact }
        let prefixMatches = commands.filter { $0.name.hasPrefix(word) }
        return prefixMatches.count == 1 ? prefixMatches[0] : nil
    }

    /// Builds the error for an unknown command, suggesting its replacement or a similar name if there is one.
    private func unknownCommandFailure(_ word: String, _ path: [Command], _ choices: [Command]) -> CommandFailure {
        let location = ([name] + path.map(\.name)).joined(separator: " ")
        if let replacement = replacementHint((path.map(\.name) + [word]).joined(separator: " ")) {
            return CommandFailure(replacement, .general)
        }

        // The user may have left out the group, so for `health` we suggest `endpoint health`.
        let inGroups = runnableCommands(in: choices).map(\.name).filter { $0.hasSuffix(" \(word)") }
        let similar = closest(to: word, of: choices.map(\.name)).map { [$0] } ?? inGroups
        let question = similar.isEmpty ? "" : "\nDid you mean this?\n" + similar.map { "\t\($0)\n" }.joined()
        return CommandFailure(
            "unknown command \"\(word)\" for \"\(location)\"", .general,
            hint: "\(question)\nRun '\(location) --help' for usage.")
    }
}
