// DrawGrammar.swift: parses the command line of `visualizer`, and the words after `draw` at a prompt.
//
//     visualizer   write        color      traces/   --lecture -o write.svg
//     draw         write        color                --lecture -o write.svg
//                  subcommand   argument   source    options
//
// The difference is that `visualizer` needs a source, while a prompt draws its own cluster. Without a subcommand, both
// draw the timeline. Options can go anywhere, as `--name value` or `--name=value`, and `--` ends them.
//
// SHOWN BY   test_draw_grammar.py
// READ NEXT  DrawArguments.swift

import Drawing
import History

package struct DrawGrammar {
    package enum Tool: String { case visualizer, draw }

    /// What a command line asks for.
    package enum Action {
        case help(String)
        case run(DrawCommand)
    }

    let tool: Tool
    /// Given a mistyped word and the valid ones, returns the one that the user probably meant, if any.
    let closestMatch: (String, [String]) -> String?
    /// Whether a word names an existing file or directory.
    let isPath: (String) -> Bool

    package init(
        of tool: Tool, closest: @escaping (String, [String]) -> String? = { _, _ in nil },
        isPath: @escaping (String) -> Bool = { _ in false }
    ) {
        self.tool = tool
        self.closestMatch = closest
        self.isPath = isPath
    }

    var subcommands: [DrawSubcommand] { DrawSubcommand.all.filter { tool == .visualizer || $0.isAvailableAtPrompt } }

    func options(of subcommand: DrawSubcommand) -> [DrawOption] {
        subcommand.options.filter { tool == .visualizer || $0.isAvailableAtPrompt }
    }

    /// Parses the words that follow the tool's name.
    package func parse(_ words: [String]) throws(PromptError) -> Action {
        let line = try SplitLine(words)
        let isBareInvocation = tool == .visualizer && words.isEmpty
        if line.has(.help) || line.arguments.first == "help" || isBareInvocation {
            guard let topic = line.arguments.first(where: { $0 != "help" }) else { return .help(overview) }
            return .help(help(for: try subcommand(startingWith: topic)))
        }

        // An unknown option's value looks like an argument, so we report the option before we interpret those.
        let explicitSubcommand = line.arguments.first.flatMap { DrawSubcommand(named: $0) }
        if let flag = line.unknownFlags.first {
            throw unknownOptionError(flag, in: explicitSubcommand ?? .diagram(.timeline))
        }

        // Options go first, because `--from` and `--tag` change what the arguments mean.
        var command = DrawCommand(try subcommand(startingWith: line.arguments.first))
        for (option, value) in line.options {
            try requireSupport(for: option, in: command.subcommand)
            try command.set(option, to: value)
        }
        let arguments = explicitSubcommand == nil ? line.arguments : Array(line.arguments.dropFirst())
        try parseArguments(arguments, into: &command)

        if line.arguments.first == DrawSubcommand.mvccAlias, command.subject == nil {
            throw PromptError("name a key, such as `\(tool.rawValue) key color`")
        }
        try command.inferFormat()
        try command.checkCombination()
        return .run(command)
    }

    /// Determines the subcommand from the first argument, which is nil if there are no arguments.
    private func subcommand(startingWith word: String?) throws(PromptError) -> DrawSubcommand {
        guard let word else { return .diagram(.timeline) }
        if let named = DrawSubcommand(named: word) {
            if subcommands.contains(named) { return named }
            throw PromptError("`\(word)` isn't available here; run `visualizer \(word)` in a shell")
        }

        // A file, an episode number or a time range implies the timeline. Anything else is probably a typo.
        let isFile = isPath(word) || word.contains { $0 == "." || $0 == "/" }
        if isFile || Int(word) != nil || Filter.timeRange(word) != nil { return .diagram(.timeline) }

        let question = closestMatch(word, subcommands.map(\.name)).map { "did you mean `\($0)`? " } ?? ""
        throw PromptError("unknown command `\(word)`; \(question)`\(tool.rawValue) --help` lists them all")
    }

    /// Throws unless the subcommand accepts the option. The error names the subcommands that do.
    private func requireSupport(for option: DrawOption, in subcommand: DrawSubcommand) throws(PromptError) {
        if options(of: subcommand).contains(option) { return }
        let owners = subcommands.filter { options(of: $0).contains(option) }.map { "`\($0.name)`" }
        guard !owners.isEmpty else {
            throw PromptError("\(option.flag) only works in `visualizer`; `draw` always shows this cluster")
        }
        throw PromptError(
            "`\(subcommand.name)` does not support \(option.flag), which belongs to \(owners.joined(separator: ", ")). "
                + helpHint(for: subcommand))
    }

    private func unknownOptionError(_ flag: String, in subcommand: DrawSubcommand) -> PromptError {
        let name = String(flag.drop { !$0.isLetter })
        let candidates = (options(of: subcommand) + [.help]).map(\.rawValue)
        let question = closestMatch(name, candidates).map { "did you mean `--\($0)`? " } ?? ""
        return PromptError("unknown option `\(flag)`; \(question)\(helpHint(for: subcommand))")
    }

    func helpHint(for subcommand: DrawSubcommand) -> String {
        "`\(tool.rawValue) \(subcommand.name) --help` shows the usage"
    }
}

/// A command line, split into options and arguments.
private struct SplitLine {
    var arguments: [String] = []
    /// The options in order. The value is empty if the option takes none, and `--from` appears once for each source.
    var options: [(option: DrawOption, value: String)] = []
    var unknownFlags: [String] = []
    private var remaining: ArraySlice<String>

    init(_ words: [String]) throws(PromptError) {
        remaining = words[...]
        while let word = remaining.popFirst(), word != "--" {
            let flag = FlagWord(word)
            if let option = DrawOption(flag: flag.name) {
                for value in try takeValues(of: option, attached: flag.value) { options.append((option, value)) }
            } else if FlagWord.isFlag(word) {
                unknownFlags.append(flag.name)
            } else {
                arguments.append(word)
            }
        }
        arguments += remaining
    }

    func has(_ option: DrawOption) -> Bool { options.contains { $0.option == option } }

    /// Consumes and returns an option's values. `attached` is the text after its equals sign, if it has one.
    private mutating func takeValues(of option: DrawOption, attached: String?) throws(PromptError) -> [String] {
        guard let placeholder = option.syntax.placeholder else {
            guard attached == nil else { throw PromptError("\(option.flag) takes no value") }
            return [""]
        }

        var values: [String] = []
        if let attached { values.append(attached) }
        if option == .from {
            // Take every word up to the next option, since the shell may have expanded a wildcard.
            while let word = remaining.first, !FlagWord.isFlag(word) { values.append(remaining.removeFirst()) }
        } else if attached == nil, let word = remaining.popFirst() {
            values.append(word)
        }

        guard !values.isEmpty else { throw PromptError("\(option.flag) needs a value: \(option.flag) \(placeholder)") }
        return values
    }
}
