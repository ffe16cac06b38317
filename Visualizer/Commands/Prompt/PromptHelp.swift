// PromptHelp.swift: the `help` command and Tab completion.
//
// Both are generated from the table that the parser uses (CommandTable.swift), and only list the commands that the
// current prompt has. Completion works out which argument or flag the user is typing, collects the values that it could
// have, and keeps those that start with the text so far:
//
//     kill l            -->  leader
//     get x --consis    -->  --consistency=
//
// READ NEXT  DrawTable.swift

import Drawing

extension Grammar {
    /// The number of spaces between the longest example and its description.
    private static let helpColumnGap = 3

    /// Returns the help for one command, or the list of commands if `name` is nil or unknown.
    package func help(_ name: String?) -> String {
        if name == "draw" { return DrawGrammar(of: .draw).overview }
        if name == "replay" { return DrawGrammar(of: .draw).help(for: .replay) }
        guard let name, let syntax = try? syntax(named: name) else { return commandList }
        return "\(syntax.usage)\n    \(syntax.helpText)\nexample: \(syntax.example)"
    }

    private var commandList: String {
        let longestExample = availableCommands.map(\.example.count).max() ?? 0
        let width = longestExample + Self.helpColumnGap

        var lines: [String] = []
        for group in CommandSyntax.groups {
            let commands = group.commands.filter(isAvailable)
            guard !commands.isEmpty else { continue }
            lines.append(group.title)
            lines += commands.map { "  \(TextPage.fitted($0.example, width))\($0.helpText)" }
        }
        lines.append("You can use `leader` or `follower` in place of a member's name.")
        return lines.joined(separator: "\n")
    }

    // MARK: - Completion

    /// Returns the possible completions of the line's last word, which is empty if the line ends in a space.
    package func completions(of line: String) -> [String] {
        let partialWord = String(line.split(separator: " ", omittingEmptySubsequences: false).last ?? "")
        let precedingWords = InputLine(String(line.dropLast(partialWord.count))).words
        return candidates(for: partialWord, after: precedingWords).filter { $0.hasPrefix(partialWord) }
    }

    private func candidates(for partialWord: String, after words: [String]) -> [String] {
        if words.isEmpty || words == ["help"] { return availableCommands.map(\.name).sorted() }
        guard var syntax = availableCommands.first(where: { $0.name == words[0] }) else { return [] }
        if syntax.name == "draw" { syntax = DrawGrammar(of: .draw).syntax(after: Array(words.dropFirst())) }

        // A flag's value, either attached with an equals sign or as a separate word.
        let flag = FlagWord(partialWord)
        if flag.value != nil, let valueSyntax = syntax.valueSyntax(ofFlag: flag.name) {
            return values(of: valueSyntax).map { "\(flag.name)=\($0)" }
        }
        if let previousWord = words.last, let valueSyntax = syntax.valueSyntax(ofFlag: previousWord) {
            return values(of: valueSyntax)
        }

        // A flag's name, or a literal argument that looks like one.
        if partialWord.hasPrefix("-") {
            let flagNames = syntax.flags.map { $0.value == nil ? $0.name : $0.name + "=" }
            return flagNames + syntax.arguments.flatMap(\.choices)
        }

        // A positional argument. To find out which, count the earlier words that are neither flags nor their values.
        let position = zip(words, words.dropFirst()).count { previousWord, word in
            !FlagWord.isFlag(word) && syntax.valueSyntax(ofFlag: previousWord) == nil
        }
        if position < syntax.arguments.count { return values(of: syntax.arguments[position]) }
        guard let variadic = syntax.arguments.last(where: { $0.isVariadic }) else { return [] }
        return values(of: variadic)
    }

    /// Lists an argument's literal choices, and the known values for its placeholders.
    private func values(of argument: CommandSyntax.Argument) -> [String] {
        // An ID belongs to a lease, unless it's an alternative to a member's name.
        let takesMemberName = argument.choices.contains("NAME")
        return argument.choices.flatMap { choice in
            switch choice {
            case "MEMBER": members + Self.roles
            case "NAME": members
            case "ID" where !takesMemberName: ["last"]
            case "KEY", "END": keys().filter(isSafeToInsert)
            default: CommandSyntax.Argument.isPlaceholder(choice) ? [] : [choice]
            }
        }
    }

    /// Keys can come from any client, so we skip those that would need quotes or could control the terminal.
    private func isSafeToInsert(_ key: String) -> Bool {
        InputLine(key).words == [key] && Typography.printable(key) == key
    }
}
