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

import Diagrams
import TraceModel

package struct DrawGrammar {
    package enum Tool: String { case visualizer, draw }

    package enum Action {
        case help(String)
        case run(DrawCommand)
    }

    let tool: Tool
    /// Chooses the word that the user probably meant.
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
        if line.has(.help) || line.arguments.first == "help" || tool == .visualizer && words.isEmpty {
            guard let topic = line.arguments.first(where: { $0 != "help" }) else { return .help(overview) }
            return .help(help(for: try subcommand(startingWith: topic)))
        }

        // An unknown option's value looks like an argument, so we report the option before we interpret those.
        let named = line.arguments.first.flatMap { DrawSubcommand(named: $0) }
        if let flag = line.unknownFlags.first { throw unknown(flag, in: named ?? .diagram(.timeline)) }

        var command = DrawCommand(try subcommand(startingWith: line.arguments.first))
        for (option, value) in line.options {
            try require(option, in: command.subcommand)
            try command.set(option, to: value)
        }
        try read(Array(line.arguments.dropFirst(named == nil ? 0 : 1)), into: &command)
        if line.arguments.first == "key", command.subject == nil {
            throw PromptError("name a key, such as `\(tool.rawValue) key color`")
        }
        try command.inferFormat()
        try command.checkCombination()
        return .run(command)
    }

    private func subcommand(startingWith word: String?) throws(PromptError) -> DrawSubcommand {
        guard let word else { return .diagram(.timeline) }
        if let named = DrawSubcommand(named: word) {
            if subcommands.contains(named) { return named }
            throw PromptError("`\(word)` isn't available here; run `visualizer \(word)` in a shell")
        }
        let isFile = isPath(word) || word.contains { $0 == "." || $0 == "/" }
        if isFile || Int(word) != nil || Filter.timeRange(word) != nil { return .diagram(.timeline) }

        let question = closestMatch(word, subcommands.map(\.name)).map { "did you mean `\($0)`? " } ?? ""
        throw PromptError("unknown command `\(word)`; \(question)`\(tool.rawValue) --help` lists them all")
    }

    private func require(_ option: DrawOption, in subcommand: DrawSubcommand) throws(PromptError) {
        if options(of: subcommand).contains(option) { return }
        let owners = subcommands.filter { options(of: $0).contains(option) }.map { "`\($0.name)`" }
        guard !owners.isEmpty else {
            throw PromptError("\(option.flag) only works in `visualizer`; `draw` always shows this cluster")
        }
        throw PromptError(
            "`\(subcommand.name)` does not support \(option.flag), which belongs to \(owners.joined(separator: ", ")). "
                + helpHint(for: subcommand))
    }

    private func unknown(_ flag: String, in subcommand: DrawSubcommand) -> PromptError {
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
    /// An option without a value has an empty one, and `--from` appears once for each source.
    var options: [(option: DrawOption, value: String)] = []
    var unknownFlags: [String] = []
    private var rest: ArraySlice<String>

    init(_ words: [String]) throws(PromptError) {
        rest = words[...]
        while let word = rest.popFirst(), word != "--" {
            let parts = Grammar.nameAndValue(of: word)
            if let option = DrawOption(typed: parts[0]) {
                options += try takeValues(of: option, attached: Array(parts.dropFirst())).map { (option, $0) }
            } else if Grammar.isFlag(word) {
                unknownFlags.append(parts[0])
            } else {
                arguments.append(word)
            }
        }
        arguments += rest
    }

    func has(_ option: DrawOption) -> Bool { options.contains { $0.option == option } }

    private mutating func takeValues(of option: DrawOption, attached: [String]) throws(PromptError) -> [String] {
        guard let placeholder = option.syntax.value else {
            guard attached.isEmpty else { throw PromptError("\(option.flag) takes no value") }
            return [""]
        }
        let following = option == .from ? rest.prefix { !Grammar.isFlag($0) } : rest.prefix(1 - attached.count)
        rest.removeFirst(following.count)
        let values = attached + Array(following)
        guard !values.isEmpty else { throw PromptError("\(option.flag) needs a value: \(option.flag) \(placeholder)") }
        return values
    }
}
