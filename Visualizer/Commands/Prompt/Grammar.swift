// Grammar.swift: parses and validates a prompt command, using the table in CommandTable.swift.
//
// The result matches the command's usage string: the required arguments are there, numbers are in range, and the words
// `leader` and `follower` have been replaced with member names. For example, if n2 is the leader:
//
//     "partition leader"  --parse-->  partition, [n2, |, n1, n3]
//
// Arguments with a syntax of their own, such as those of `draw`, `txn` and `lease`, are checked when the command runs.
//
// The grammar never talks to a cluster. Each prompt supplies its member names, and closures for whatever depends on
// the cluster's current state.
//
// SHOWN BY   SandboxTests, test_playground_prompt.py
// READ NEXT  PromptHelp.swift

/// A message for the user about a command that couldn't be run, or about an invalid sandbox setup.
package struct PromptError: Error, CustomStringConvertible {
    package let description: String

    package init(_ description: String) { self.description = description }
}

package struct Grammar {
    /// `page` is the playground's live page.
    package enum Prompt: Sendable { case playground, page, sandbox }

    private let prompt: Prompt
    let members: [String]
    /// Returns the name of the `leader`, or of a `follower`.
    package var memberInRole: (String) throws(PromptError) -> String = { $0 }
    /// Given a mistyped word and the valid ones, returns the one that the user probably meant, if any.
    package var closestMatch: (String, [String]) -> String? = { _, _ in nil }
    /// Lists the stored keys, for completion.
    package var keys: () -> [String] = { [] }
    /// The playground's own options, which we suggest for an unknown flag on its command line.
    package var shellOptions: [String] = []

    /// The words that can stand in for a member's name.
    static let roles = ["leader", "follower"]
    private static let defaultSlowDiskMilliseconds = 500
    /// The flags that etcdctl's users write before a command's name. Each takes a value.
    private static let leadingFlags = ["--endpoints", "--write-out", "-w"]
    /// These commands pass their arguments to another program unchecked.
    package static let passthroughCommands = ["etcdctl", "etcdutl", "kubectl"]
    /// These commands leave their arguments to `DrawGrammar`.
    package static let drawingCommands = ["draw", "replay"]

    package init(of prompt: Prompt, members: [String] = []) {
        self.prompt = prompt
        self.members = members
    }

    // MARK: - Commands

    var availableCommands: [CommandSyntax] { CommandSyntax.all.filter(isAvailable) }

    func isAvailable(_ syntax: CommandSyntax) -> Bool {
        if prompt == .page { return CommandSyntax.allowedOnPage.contains(syntax.name) }
        return syntax.onlyAt == nil || syntax.onlyAt == prompt
    }

    /// Finds a command by its name or alias. If it belongs to another prompt, the error says which.
    func syntax(named nameOrAlias: String) throws(PromptError) -> CommandSyntax {
        let name = CommandSyntax.aliases[nameOrAlias] ?? nameOrAlias
        guard let syntax = CommandSyntax.all.first(where: { $0.name == name }) else {
            let question = suggestion(for: name, among: availableCommands.map(\.name))
            throw PromptError("there is no command `\(name)`; \(question)`help` lists them all")
        }
        if isAvailable(syntax) { return syntax }

        let place = syntax.onlyAt == .sandbox ? "the simulated cluster (cluster.html)" : "the playground's terminal"
        let advice = CommandSyntax.alternatives[name].map { "; try \($0)" } ?? ""
        throw PromptError("`\(name)` only works in \(place)\(advice)")
    }

    /// Turns the words of an input line into a validated command.
    package func parse(_ words: [String]) throws(PromptError) -> PromptCommand {
        let line = Self.movingNameToFront(words)
        let syntax = try syntax(named: line.first ?? "")
        let name = syntax.name
        var command = PromptCommand(name: name, words: Array(line.dropFirst()))
        if Self.drawingCommands.contains(name) { return command }

        // Once the flags are out of the way, the remaining words are the positional arguments.
        if !Self.passthroughCommands.contains(name) { try extractFlags(of: syntax, from: &command) }
        try validateFlags(of: syntax, in: &command)
        guard syntax.argumentCounts.contains(command.words.count) else {
            throw PromptError("usage: \(syntax.usage)\nexample: \(syntax.example)")
        }

        // Match the arguments by position. That doesn't work for `partition`, which has separators among them, or for
        // `logs follow`, which omits the first one.
        if name == "partition" { return PromptCommand(name: name, words: try partitionGroups(command.words)) }
        if line == ["logs", "follow"] { return command }
        for (position, argument) in zip(command.words.indices, syntax.arguments) {
            command.words[position] = try validate(command.words[position], as: argument, of: name)
        }

        try applySpecialRules(of: syntax, to: &command)
        return command
    }

    /// Applies the checks and defaults that a usage string can't express.
    private func applySpecialRules(of syntax: CommandSyntax, to command: inout PromptCommand) throws(PromptError) {
        let takesLink = syntax.arguments.map(\.choices).starts(with: [["MEMBER"], ["MEMBER"]])
        if takesLink { try requireDistinct(command.words) }

        if command.name == "help", let topic = command.words.first { _ = try self.syntax(named: topic) }
        if command.name == "slow-disk", command.words.count == 1 {
            command.words.append("\(Self.defaultSlowDiskMilliseconds)")
        }

        let hasRangeEnd = syntax.arguments.last?.notation == "[END]" && command.words.count == 2
        if hasRangeEnd, command.isPrefix { throw PromptError("a prefix can't be combined with a range end") }
    }

    // MARK: - Shell commands

    /// Checks the name and the flags of a command that was given in a shell. Unlike `parse`, this needs no members, so
    /// the playground can do it before it looks for a cluster.
    package func checkShellCommand(_ words: [String]) throws(PromptError) {
        // An unknown option's value would be mistaken for the command's name, so we report the option first.
        let leadingWords = words.prefix(Self.indexOfName(in: words))
        try rejectFlags(in: Array(leadingWords), except: Self.leadingFlags)

        let line = Self.movingNameToFront(words)
        let syntax = try syntax(named: line.first ?? "")
        if Self.drawingCommands.contains(syntax.name) || Self.passthroughCommands.contains(syntax.name) { return }
        var command = PromptCommand(name: syntax.name, words: Array(line.dropFirst()))
        try extractFlags(of: syntax, from: &command)

        // A transaction's operations aren't parsed until it runs, but we can already spot a flag that no command has.
        if syntax.name == "txn" {
            let knownFlags = CommandSyntax.all.flatMap(\.flags).map(\.name)
            try rejectFlags(in: Array(command.words.prefix { $0 != "--" }), except: knownFlags)
        }
    }

    /// Throws if one of these words from a shell is a flag, other than the allowed ones.
    package func rejectFlags(in words: [String], except allowed: [String] = []) throws(PromptError) {
        for word in words where FlagWord.isFlag(word) {
            let name = FlagWord(word).name
            if allowed.contains(name) { continue }
            let question = shellOption(resembling: name).map { "did you mean `\($0)`? " } ?? ""
            throw PromptError("unknown option `\(name)`; \(question)`playground --help` lists the options")
        }
    }

    /// Compares the names without their dashes, which would make any two short flags look alike.
    private func shellOption(resembling flag: String) -> String? {
        let name = String(flag.drop { !$0.isLetter })
        let candidates = shellOptions.map { String($0.dropFirst("--".count)) }
        let suggestion = closestMatch(name, candidates).map { "--\($0)" }
        return suggestion == flag ? nil : suggestion
    }

    // MARK: - Flags

    /// Returns the index of the first word that's neither a flag nor its value. It's past the end if there is none.
    private static func indexOfName(in words: [String]) -> Int {
        var index = 0
        while index < words.count, FlagWord.isFlag(words[index]) {
            let valueFollows = leadingFlags.contains(words[index])
            index += valueFollows ? 2 : 1
        }
        return index
    }

    /// Moves the command's name ahead of any flags that precede it, as etcdctl allows: `-w table member list`.
    private static func movingNameToFront(_ words: [String]) -> [String] {
        let nameIndex = indexOfName(in: words)
        guard nameIndex < words.count else { return words }

        var otherWords = words
        let name = otherWords.remove(at: nameIndex)
        return [name] + otherWords
    }

    /// Moves the flags from the command's `words` to its `flags`. Everything after `--` is treated as data.
    private func extractFlags(of syntax: CommandSyntax, from command: inout PromptCommand) throws(PromptError) {
        // Each operation in a transaction is parsed again later, so its flags have to stay among the words.
        let hasNestedCommands = syntax.name == "txn"
        // A literal argument can look like a flag, as in `start n1 --force-new-cluster`.
        let argumentChoices = syntax.arguments.flatMap(\.choices)

        var remaining = command.words[...]
        command.words = []
        while let word = remaining.popFirst() {
            if word == "--" {
                if hasNestedCommands { command.words.append(word) }
                command.words += Array(remaining)
                return
            }

            let flag = FlagWord(word)
            let name = flag.name == "-w" ? "--write-out" : flag.name
            if syntax.valueSyntax(ofFlag: name) != nil {
                // The value is either attached with an equals sign or in the next word.
                guard let value = flag.value ?? remaining.popFirst() else { throw PromptError("\(name) needs a value") }
                command.flags[name] = value
            } else if syntax.flags.contains(where: { $0.name == name }) {
                guard flag.value == nil else { throw PromptError("\(name) takes no value") }
                command.flags[name] = ""
            } else if !FlagWord.isFlag(word) || hasNestedCommands || argumentChoices.contains(word) {
                command.words.append(word)
            } else {
                // If we let an unknown flag through, `put` would store it as part of the value.
                let question = shellOption(resembling: flag.name).map { " (did you mean `\($0)`?)" } ?? ""
                let hint = syntax.name == "put" ? "; to store it as data, write `--` before it" : ""
                throw PromptError("unknown flag \(flag.name)\(question)\(hint)\nusage: \(syntax.usage)")
            }
        }
    }

    // MARK: - Values

    /// Checks the values of the command's flags, and puts them in canonical form.
    private func validateFlags(of syntax: CommandSyntax, in command: inout PromptCommand) throws(PromptError) {
        for name in syntax.flags.map(\.name) {
            guard let value = command.flags[name], let valueSyntax = syntax.valueSyntax(ofFlag: name) else { continue }
            command.flags[name] = try validate(value, as: valueSyntax, of: name)
        }
    }

    /// Checks a word against an argument of the command or flag called `name`, and returns it in canonical form.
    private func validate(
        _ word: String, as argument: CommandSyntax.Argument, of name: String
    ) throws(PromptError) -> String {
        // The word has to be one of the literal choices, or else fill in a placeholder.
        let choices = argument.choices
        if choices.contains(word), !CommandSyntax.Argument.isPlaceholder(word) { return word }
        guard let placeholder = choices.first(where: CommandSyntax.Argument.isPlaceholder) else {
            let expected = (choices.count == 1 ? "" : "one of ") + choices.joined(separator: ", ")
            throw PromptError("\(suggestion(for: word, among: choices))\(name) needs \(expected), not `\(word)`")
        }

        // Numbers and members are checked. The other placeholders accept any text.
        if let range = CommandSyntax.numberRanges[placeholder] { return "\(try Self.number(word, in: range))" }
        if name == "--endpoints", let comma = word.firstIndex(of: ",") {
            let otherMembers = try validate(String(word[comma...].dropFirst()), as: argument, of: name)
            return try resolveMember(String(word[..<comma])) + "," + otherMembers
        }
        return placeholder == "MEMBER" ? try resolveMember(word) : word
    }

    /// Parses a decimal number, and throws unless it's in `range`.
    package static func number(_ word: String, in range: ClosedRange<Int64>) throws(PromptError) -> Int64 {
        if let number = Int64(word), range.contains(number) { return number }
        let limit = range.upperBound == .max ? "" : " from \(range.lowerBound) to \(range.upperBound)"
        throw PromptError("`\(word)` is not a number\(limit)")
    }

    /// Returns "did you mean ...? " for use in an error message, or an empty string if no word is similar.
    private func suggestion(for word: String, among words: [String]) -> String {
        closestMatch(word, words).map { "did you mean `\($0)`? " } ?? ""
    }

    // MARK: - Members

    /// Returns the name of the member that `word` refers to, by name or by role.
    private func resolveMember(_ word: String) throws(PromptError) -> String {
        if Self.roles.contains(word) { return try memberInRole(word) }
        if members.contains(word) { return word }
        let names = (members + Self.roles).joined(separator: ", ")
        throw PromptError(
            "there is no member `\(word)`; \(suggestion(for: word, among: Self.roles))use one of \(names)")
    }

    private func requireDistinct(_ names: [String]) throws(PromptError) {
        if Set(names).count < names.count { throw PromptError("name each member only once") }
    }

    /// Parses the arguments of `partition`. Returns every member's name, with a `|` word between the groups.
    private func partitionGroups(_ words: [String]) throws(PromptError) -> [String] {
        // The user may not have put spaces around the separators, so we have to split the text again.
        var groups: [[String]] = []
        for groupText in words.joined(separator: " ").split(separator: "|") {
            var group: [String] = []
            for word in groupText.split(separator: " ") { group.append(try resolveMember(String(word))) }
            groups.append(group)
        }
        let listedMembers = Array(groups.joined())
        try requireDistinct(listedMembers)

        // The members that weren't listed form one more group.
        groups.append(members.filter { !listedMembers.contains($0) })
        groups.removeAll { $0.isEmpty }
        guard groups.count > 1 else {
            throw PromptError("`partition` needs two groups, such as `partition n1 | n2 n3`")
        }
        return Array(groups.joined(separator: ["|"]))
    }
}
