// Grammar.swift: checks the words of a line against the table of commands, and gives help from the same table.
//
//     "partition leader"  --parse-->  partition, [n2, |, n1, n3]
//
// A prompt can execute the result without further checks: all arguments are there, numbers are in their range, and
// members have their real names.
//
// SHOWN BY   SandboxTests, test_playground_prompt.py
// READ NEXT  ExampleData.swift

import Diagrams

/// What is wrong with a line, or with the setup of a sandbox.
package struct Mistake: Error, CustomStringConvertible {
    package let description: String

    package init(_ description: String) { self.description = description }
}

package struct Grammar {
    package enum Prompt: Sendable { case playground, sandbox }

    private let prompt: Prompt
    private let members: [String]
    /// Finds the name of the `leader`, or of a `follower`.
    package var memberInRole: (String) throws(Mistake) -> String = { $0 }
    /// Chooses the word that the user probably meant.
    package var closest: (String, [String]) -> String? = { _, _ in nil }
    private static let roles = ["leader", "follower"]

    package init(of prompt: Prompt, members: [String] = []) {
        self.prompt = prompt
        self.members = members
    }

    private var commands: [Syntax] { Syntax.groups.flatMap { $0.1 }.filter(isKnown) }
    private func isKnown(_ syntax: Syntax) -> Bool { syntax.only == nil || syntax.only == prompt }

    package func parse(_ line: [String]) throws(Mistake) -> TypedCommand {
        let name = line.first ?? ""
        guard let syntax = commands.first(where: { $0.name == name }) else {
            let question = suggestion(for: name, among: commands.map(\.name))
            throw Mistake("there is no command `\(name)`; \(question)`help` lists all")
        }
        var command = TypedCommand(name: name, words: Array(line.dropFirst()))
        if prompt == .sandbox || name == "get" { try takeFlags(of: syntax, from: &command) }
        let required = syntax.arguments.count { !$0.hasPrefix("[") }
        let most = syntax.arguments.last?.hasSuffix("...") == true ? Int.max : syntax.arguments.count
        guard (required...most).contains(command.words.count) else {
            throw Mistake("usage: \(usage(of: syntax))\nexample: \(syntax.example)")
        }
        if name == "partition" { return TypedCommand(name: name, words: try groups(command.words)) }
        if line == ["logs", "follow"] { return command }
        for (position, (argument, word)) in zip(syntax.arguments, command.words).enumerated() {
            command.words[position] = try value(word, as: argument, of: name)
        }
        if syntax.arguments.starts(with: ["MEMBER", "MEMBER"]) { try requireDifferent(command.words) }
        if name == "slow-disk", command.words.count == 1 { command.words.append("500") }
        if syntax.arguments.last == "[END]", command.words.count == 2, command.isPrefix {
            throw Mistake("a prefix needs no end")
        }
        return command
    }

    private func flags(of syntax: Syntax) -> [String] {
        syntax.flags.filter { prompt == .sandbox || syntax.name == "get" && $0.hasPrefix("--rev") }
    }

    /// A value is written as `--name=value` or `--name value`.
    private func takeFlags(of syntax: Syntax, from command: inout TypedCommand) throws(Mistake) {
        for flag in flags(of: syntax) {
            let parts = flag.split(separator: "=").map { String($0) }
            let (name, hasValue) = (parts[0], parts.count == 2)
            guard let position = command.words.firstIndex(where: { $0 == name || hasValue && $0.hasPrefix(name + "=") })
            else { continue }
            let word = command.words.remove(at: position)
            let isNext = hasValue && word == name && position < command.words.count
            let text = isNext ? command.words.remove(at: position) : String(word.dropFirst(name.count + 1))
            command.flags[name] = hasValue ? try value(text, as: parts[1], of: name) : ""
        }
        let isUnknown = { (word: String) in word.hasPrefix("--") && !syntax.arguments.flatMap(choices).contains(word) }
        // The operations of a transaction have flags of their own.
        if syntax.name != "txn", let unknown = command.words.first(where: isUnknown) {
            throw Mistake("\(unknown) is not valid here\nusage: \(usage(of: syntax))")
        }
    }

    private func value(_ word: String, as argument: String, of name: String) throws(Mistake) -> String {
        let choices = choices(of: argument)
        if choices.contains(word), !isPlaceholder(word) { return word }
        guard let kind = choices.first(where: isPlaceholder) else {
            let list = (choices.count == 1 ? "" : "one of ") + choices.joined(separator: ", ")
            throw Mistake("\(suggestion(for: word, among: choices))\(name) needs \(list), not `\(word)`")
        }
        if kind == "EPISODE", word.allSatisfy(\.isLetter) {
            throw Mistake(
                "there is no diagram `\(word)`; \(suggestion(for: word, among: choices))`help draw` lists all")
        }
        if let range = Syntax.numbers[kind] { return "\(try Self.number(word, in: range))" }
        if name == "--endpoints", let comma = word.firstIndex(of: ",") {
            let others = try value(String(word[comma...].dropFirst()), as: argument, of: name)
            return try member(String(word[..<comma])) + "," + others
        }
        return kind == "MEMBER" ? try member(word) : word
    }

    private func choices(of argument: String) -> [String] {
        argument.split { "[].|".contains($0) }.map { String($0) }
    }

    private func isPlaceholder(_ choice: String) -> Bool { choice == choice.uppercased() }

    package static func number(_ word: String, in range: ClosedRange<Int64>) throws(Mistake) -> Int64 {
        if let number = Int64(word), range.contains(number) { return number }
        let limit = range.upperBound == .max ? "" : " from \(range.lowerBound) to \(range.upperBound)"
        throw Mistake("`\(word)` is not a number\(limit)")
    }

    /// A question that another sentence can follow. Empty if no word is similar.
    private func suggestion(for word: String, among words: [String]) -> String {
        closest(word, words).map { "did you mean `\($0)`? " } ?? ""
    }

    // MARK: Members

    private func member(_ word: String) throws(Mistake) -> String {
        if Self.roles.contains(word) { return try memberInRole(word) }
        if members.contains(word) { return word }
        let names = (members + Self.roles).joined(separator: ", ")
        throw Mistake("there is no member `\(word)`; \(suggestion(for: word, among: Self.roles))use one of \(names)")
    }

    private func requireDifferent(_ names: [String]) throws(Mistake) {
        if Set(names).count < names.count { throw Mistake("name each member only once") }
    }

    /// The groups of a partition, with `|` between them. The members that are not named form one more group.
    private func groups(_ words: [String]) throws(Mistake) -> [String] {
        var groups: [[String]] = []
        for part in words.joined(separator: " ").split(separator: "|") {
            groups.append([])
            for word in part.split(separator: " ") { groups[groups.count - 1].append(try member(String(word))) }
        }
        let named = Array(groups.joined())
        try requireDifferent(named)
        groups = (groups + [members.filter { !named.contains($0) }]).filter { !$0.isEmpty }
        guard groups.count > 1 else { throw Mistake("`partition` needs two groups, such as `partition n1 | n2 n3`") }
        return Array(groups.joined(separator: ["|"]))
    }

    // MARK: Help

    private func usage(of syntax: Syntax) -> String {
        let flags = flags(of: syntax).map { "[\($0)]" }
        return ([syntax.name] + syntax.arguments + flags).joined(separator: " ")
    }

    /// About one command, or a list of all.
    package func help(_ name: String?) -> String {
        if let syntax = commands.first(where: { $0.name == name }) {
            return "\(usage(of: syntax))\n    \(syntax.about)\nexample: \(syntax.example)"
        }
        let width = (commands.map(\.example.count).max() ?? 0) + 3
        let lines = Syntax.groups.filter { $0.1.contains(where: isKnown) }.flatMap { title, group in
            [title] + group.filter(isKnown).map { "  \(TextPage.fitted($0.example, width))\($0.about)" }
        }
        return lines.joined(separator: "\n") + "\n`leader` and `follower` stand for the name of a member."
    }

    /// What the last word of an incomplete line could become.
    package func completions(of line: String) -> [String] {
        let words = line.split(separator: " ", omittingEmptySubsequences: false).map { String($0) }
        let last = words[words.count - 1]
        if words.count == 1 || words[0] == "help" { return commands.map(\.name).filter { $0.hasPrefix(last) }.sorted() }
        guard let arguments = commands.first(where: { $0.name == words[0] })?.arguments,
            let argument = arguments.dropFirst(words.count - 2).first ?? arguments.last(where: { $0.hasSuffix("...") })
        else { return [] }
        let choices = choices(of: argument).flatMap { $0 == "MEMBER" ? members + Self.roles : [$0] }
        return choices.filter { $0.hasPrefix(last) && !isPlaceholder($0) }
    }
}
