// CommandSyntax.swift: describes the arguments and flags that a prompt command accepts.
//
// Each command is declared with a usage string in the style of a man page (CommandTable.swift). The help prints that
// string as it is, and the parser and Tab completion interpret it, so they can't drift apart. The notation is:
//
//     stop           this literal word
//     KEY            a placeholder for a value that the user chooses; MEMBER must name a member
//     SECONDS|stop   either alternative
//     [END]          an optional argument
//     VALUE...       one or more words
//     --rev=NUMBER   a flag that takes a value
//
// READ NEXT  CommandTable.swift

struct CommandSyntax: Sendable {
    /// A positional argument, or a flag's value.
    struct Argument: Sendable {
        /// For example, "[SECONDS|stop]".
        let notation: String

        var isOptional: Bool { notation.hasPrefix("[") }
        var isVariadic: Bool { notation.hasSuffix("...") }

        /// The literals and placeholders that the argument accepts, without the punctuation around them.
        var choices: [String] { notation.split { "[].|".contains($0) }.map { String($0) } }

        /// Placeholders are in capitals. The literal "0" has no lowercase letters either, so it needs an exception.
        static func isPlaceholder(_ choice: String) -> Bool { choice == choice.uppercased() && choice != "0" }
    }

    let name: String
    let arguments: [Argument]
    let helpText: String
    let example: String
    /// The accepted flags. Their values are in the notation above.
    var flags: [FlagWord] = []
    /// The prompt that the command is restricted to, or nil if the playground and the sandbox both have it.
    let onlyAt: Grammar.Prompt?

    /// `usage` is the command's name followed by its arguments. Commands that send a client request also pass
    /// `requestFlags`, separated by spaces and possibly empty, and get `--endpoints` in addition to those.
    init(
        _ usage: String, _ helpText: String, example: String, requestFlags: String? = nil,
        onlyAt: Grammar.Prompt? = nil
    ) {
        let words = usage.split(separator: " ").map { String($0) }
        name = words[0]
        arguments = words.dropFirst().map { Argument(notation: $0) }
        self.helpText = helpText
        self.example = example
        self.onlyAt = onlyAt
        if let requestFlags {
            flags = "--endpoints=MEMBER \(requestFlags)".split(separator: " ").map { FlagWord(String($0)) }
        }
    }

    /// The name, arguments and flags, as the help shows them.
    var usage: String {
        var words = [name] + arguments.map(\.notation)
        words += flags.map { "[\($0.text)]" }
        return words.joined(separator: " ")
    }

    /// How many positional arguments the command accepts.
    var argumentCounts: ClosedRange<Int> {
        let minimum = arguments.count { !$0.isOptional }
        let maximum = arguments.last?.isVariadic == true ? Int.max : arguments.count
        return minimum...maximum
    }

    /// Returns what the flag with this name accepts as its value. Nil if it takes none, or there is no such flag.
    func valueSyntax(ofFlag name: String) -> Argument? {
        guard let notation = flags.first(where: { $0.name == name })?.value else { return nil }
        return Argument(notation: notation)
    }
}

/// A word of the form `--name` or `--name=value`, split at its first equals sign.
struct FlagWord: Sendable {
    let text: String
    let name: String
    /// Nil if there is no equals sign.
    let value: String?

    init(_ text: String) {
        let parts = text.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
        self.text = text
        name = String(parts[0])
        value = parts.count > 1 ? String(parts[1]) : nil
    }

    /// Whether the user meant this word as a flag. A negative number doesn't count. A word that starts with a long dash
    /// does, because slide editors turn `--` into one.
    static func isFlag(_ word: String) -> Bool {
        if word.hasPrefix("--") { return true }
        let startsWithDash = ["-", "–", "—"].contains(where: word.hasPrefix)
        return startsWithDash && word.dropFirst().first?.isLetter == true
    }
}
