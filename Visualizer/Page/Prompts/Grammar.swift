// Grammar.swift: checks the words of a line against the table of commands, and gives help from the same table.
//
//     "partition leader"  --parse-->  partition, [n2, |, n1, n3]
//
// A prompt can execute the result without further checks: all arguments are there, numbers are in their range, and
// members have their real names.
//
// SHOWN BY   SandboxTests, test_playground_prompt.py
// READ NEXT  DrawTable.swift

import Diagrams

/// What is wrong with a line, or with the setup of a sandbox.
package struct PromptError: Error, CustomStringConvertible {
    package let description: String

    package init(_ description: String) { self.description = description }
}

package struct Grammar {
    /// `page` is the playground's live page.
    package enum Prompt: Sendable { case playground, page, sandbox }

    private let prompt: Prompt
    private let members: [String]
    /// Finds the name of the `leader`, or of a `follower`.
    package var memberInRole: (String) throws(PromptError) -> String = { $0 }
    /// Chooses the word that the user probably meant.
    package var closestMatch: (String, [String]) -> String? = { _, _ in nil }
    /// Lists the stored keys, for completion.
    package var keys: () -> [String] = { [] }
    private static let roles = ["leader", "follower"]
    /// These commands pass their arguments to another program unchecked.
    package static let passthroughCommands = ["etcdctl", "etcdutl", "kubectl"]
    /// These commands leave their arguments to `DrawGrammar`.
    package static let drawingCommands = ["draw", "replay"]

    package init(of prompt: Prompt, members: [String] = []) {
        self.prompt = prompt
        self.members = members
    }

    private var commands: [CommandSyntax] { CommandSyntax.groups.flatMap { $0.1 }.filter(isKnown) }

    private func isKnown(_ syntax: CommandSyntax) -> Bool {
        prompt == .page
            ? CommandSyntax.allowedOnPage.contains(syntax.name) : syntax.onlyAt == nil || syntax.onlyAt == prompt
    }

    /// Finds a command by its name or alias. If it belongs to another prompt, the error says which.
    private func syntax(named typedName: String) throws(PromptError) -> CommandSyntax {
        let name = CommandSyntax.aliases[typedName] ?? typedName
        guard let syntax = CommandSyntax.groups.flatMap({ $0.1 }).first(where: { $0.name == name }) else {
            let question = suggestion(for: name, among: commands.map(\.name))
            throw PromptError("there is no command `\(name)`; \(question)`help` lists them all")
        }
        if isKnown(syntax) { return syntax }
        guard syntax.onlyAt == .sandbox else { throw PromptError("`\(name)` only works in the playground's terminal") }
        let advice = CommandSyntax.alternatives[name].map { "; try \($0)" } ?? ""
        throw PromptError("`\(name)` only works in the simulated cluster (cluster.html)\(advice)")
    }

    package func parse(_ typed: [String]) throws(PromptError) -> PromptCommand {
        let line = Self.withNameFirst(typed)
        let syntax = try syntax(named: line.first ?? "")
        let name = syntax.name
        var command = PromptCommand(name: name, words: Array(line.dropFirst()))
        if Self.drawingCommands.contains(name) { return command }
        if !Self.passthroughCommands.contains(name) { try takeFlags(of: syntax, from: &command) }
        let required = syntax.arguments.count { !$0.hasPrefix("[") }
        let most = syntax.arguments.last?.hasSuffix("...") == true ? Int.max : syntax.arguments.count
        guard (required...most).contains(command.words.count) else {
            throw PromptError("usage: \(usage(of: syntax))\nexample: \(syntax.example)")
        }
        if name == "partition" { return PromptCommand(name: name, words: try groups(command.words)) }
        if line == ["logs", "follow"] { return command }
        for (position, (argument, word)) in zip(syntax.arguments, command.words).enumerated() {
            command.words[position] = try value(word, as: argument, of: name)
        }
        let takesLink = syntax.arguments.map(choices).starts(with: [["MEMBER"], ["MEMBER"]])
        if takesLink { try requireDifferent(command.words) }
        if name == "help", let topic = command.words.first { _ = try self.syntax(named: topic) }
        if name == "slow-disk", command.words.count == 1 { command.words.append("500") }
        if syntax.arguments.last == "[END]", command.words.count == 2, command.isPrefix {
            throw PromptError("a prefix can't be combined with a range end")
        }
        return command
    }

    /// As with etcdctl, flags may come before the command.
    private static func withNameFirst(_ words: [String]) -> [String] {
        var count = 0
        while count < words.count, isFlag(words[count]) {
            count += ["--endpoints", "--write-out", "-w"].contains(words[count]) ? 2 : 1
        }
        return count < words.count ? [words[count]] + Array(words[..<count]) + Array(words[(count + 1)...]) : words
    }

    /// A negative number isn't a flag. A long dash counts, because slide editors turn `--` into one.
    static func isFlag(_ word: String) -> Bool {
        word.hasPrefix("--")
            || ["-", "–", "—"].contains(where: word.hasPrefix) && word.dropFirst().first?.isLetter == true
    }

    /// Moves the flags out of the command's words. A value is written as `--name=value` or `--name value`. An unknown flag is an
    /// error, because `put` would otherwise store it as part of the value. Everything after `--` is data.
    private func takeFlags(of syntax: CommandSyntax, from command: inout PromptCommand) throws(PromptError) {
        // A transaction keeps the flags that aren't its own, and parses each operation again later.
        let isNested = syntax.name == "txn"
        var rest = command.words[...]
        command.words = []
        while let word = rest.popFirst() {
            if word == "--" { return command.words += (isNested ? [word] : []) + Array(rest) }
            let parts = Self.nameAndValue(of: word)
            let name = parts[0] == "-w" ? "--write-out" : parts[0]
            if let flag = syntax.flags.map(Self.nameAndValue).first(where: { $0[0] == name }) {
                let text = parts.dropFirst().first ?? (flag.count == 2 ? rest.popFirst() : nil)
                guard flag.count == (text == nil ? 1 : 2) else {
                    throw PromptError("\(name) \(text == nil ? "needs a" : "takes no") value")
                }
                command.flags[name] = if let text { try value(text, as: flag[1], of: name) } else { "" }
            } else if !Self.isFlag(word) || isNested || syntax.arguments.flatMap(choices).contains(word) {
                command.words.append(word)
            } else {
                let hint = syntax.name == "put" ? "; to store it as data, write `--` before it" : ""
                throw PromptError("unknown flag \(parts[0])\(hint)\nusage: \(usage(of: syntax))")
            }
        }
    }

    /// Splits `--name=value`.
    static func nameAndValue(of flag: String) -> [String] {
        flag.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false).map { String($0) }
    }

    private func value(_ word: String, as argument: String, of name: String) throws(PromptError) -> String {
        let choices = choices(of: argument)
        if choices.contains(word), !isPlaceholder(word) { return word }
        guard let kind = choices.first(where: isPlaceholder) else {
            let list = (choices.count == 1 ? "" : "one of ") + choices.joined(separator: ", ")
            throw PromptError("\(suggestion(for: word, among: choices))\(name) needs \(list), not `\(word)`")
        }
        if let range = CommandSyntax.numberRanges[kind] { return "\(try Self.number(word, in: range))" }
        if name == "--endpoints", let comma = word.firstIndex(of: ",") {
            let others = try value(String(word[comma...].dropFirst()), as: argument, of: name)
            return try member(String(word[..<comma])) + "," + others
        }
        return kind == "MEMBER" ? try member(word) : word
    }

    private func choices(of argument: String) -> [String] {
        argument.split { "[].|".contains($0) }.map { String($0) }
    }

    private func isPlaceholder(_ choice: String) -> Bool { choice == choice.uppercased() && choice != "0" }

    package static func number(_ word: String, in range: ClosedRange<Int64>) throws(PromptError) -> Int64 {
        if let number = Int64(word), range.contains(number) { return number }
        let limit = range.upperBound == .max ? "" : " from \(range.lowerBound) to \(range.upperBound)"
        throw PromptError("`\(word)` is not a number\(limit)")
    }

    /// A question that another sentence can follow. Empty if no word is similar.
    private func suggestion(for word: String, among words: [String]) -> String {
        closestMatch(word, words).map { "did you mean `\($0)`? " } ?? ""
    }

    // MARK: Members

    private func member(_ word: String) throws(PromptError) -> String {
        if Self.roles.contains(word) { return try memberInRole(word) }
        if members.contains(word) { return word }
        let names = (members + Self.roles).joined(separator: ", ")
        throw PromptError(
            "there is no member `\(word)`; \(suggestion(for: word, among: Self.roles))use one of \(names)")
    }

    private func requireDifferent(_ names: [String]) throws(PromptError) {
        if Set(names).count < names.count { throw PromptError("name each member only once") }
    }

    /// The groups of a partition, with `|` between them. The members that are not named form one more group.
    private func groups(_ words: [String]) throws(PromptError) -> [String] {
        var groups: [[String]] = []
        for part in words.joined(separator: " ").split(separator: "|") {
            groups.append([])
            for word in part.split(separator: " ") { groups[groups.count - 1].append(try member(String(word))) }
        }
        let named = Array(groups.joined())
        try requireDifferent(named)
        groups = (groups + [members.filter { !named.contains($0) }]).filter { !$0.isEmpty }
        guard groups.count > 1 else {
            throw PromptError("`partition` needs two groups, such as `partition n1 | n2 n3`")
        }
        return Array(groups.joined(separator: ["|"]))
    }

    // MARK: Help

    private func usage(of syntax: CommandSyntax) -> String {
        let flags = syntax.flags.map { "[\($0)]" }
        return ([syntax.name] + syntax.arguments + flags).joined(separator: " ")
    }

    /// About one command, or a list of all.
    package func help(_ name: String?) -> String {
        if name == "draw" { return DrawGrammar(of: .draw).overview }
        if name == "replay" { return DrawGrammar(of: .draw).help(for: .replay) }
        if let name, let syntax = try? syntax(named: name) {
            return "\(usage(of: syntax))\n    \(syntax.helpText)\nexample: \(syntax.example)"
        }
        let width = (commands.map(\.example.count).max() ?? 0) + 3
        let lines = CommandSyntax.groups.filter { $0.1.contains(where: isKnown) }.flatMap { title, group in
            [title] + group.filter(isKnown).map { "  \(TextPage.fitted($0.example, width))\($0.helpText)" }
        }
        return lines.joined(separator: "\n") + "\nYou can use `leader` or `follower` in place of a member's name."
    }

    /// What the last word of an incomplete line could become.
    package func completions(of line: String) -> [String] {
        let last = String(line.split(separator: " ", omittingEmptySubsequences: false).last ?? "")
        let words = InputLine(String(line.dropLast(last.count))).words
        if words.isEmpty || words == ["help"] { return commands.map(\.name).filter { $0.hasPrefix(last) }.sorted() }
        guard var syntax = commands.first(where: { $0.name == words[0] }) else { return [] }
        if syntax.name == "draw" { syntax = DrawGrammar(of: .draw).syntax(after: Array(words.dropFirst())) }
        let valued = syntax.flags.map(Self.nameAndValue).filter { $0.count == 2 }

        var found: [String] = []
        if let flag = valued.first(where: { last.hasPrefix($0[0] + "=") }) {
            found = values(of: flag[1]).map { "\(flag[0])=\($0)" }
        } else if let flag = valued.first(where: { $0[0] == words.last }) {
            found = values(of: flag[1])
        } else if last.hasPrefix("-") {
            found =
                syntax.flags.map(Self.nameAndValue).map { $0[0] + ($0.count == 2 ? "=" : "") }
                + syntax.arguments.flatMap(choices)
        } else {
            let position = zip(words, words.dropFirst()).count { before, word in
                !Self.isFlag(word) && !valued.contains { $0[0] == before }
            }
            let argument = syntax.arguments.dropFirst(position).first ?? syntax.arguments.last { $0.hasSuffix("...") }
            found = values(of: argument ?? "")
        }
        return found.filter { $0.hasPrefix(last) }
    }

    private func values(of argument: String) -> [String] {
        choices(of: argument).flatMap { choice in
            switch choice {
            case "MEMBER": members + Self.roles
            case "NAME": members
            case "ID" where argument != "[NAME|ID]": ["last"]
            // Keys come from any client. We skip those that would need quotes or could control the terminal.
            case "KEY", "END": keys().filter { InputLine($0).words == [$0] && Typography.printable($0) == $0 }
            default: isPlaceholder(choice) ? [] : [choice]
            }
        }
    }
}
