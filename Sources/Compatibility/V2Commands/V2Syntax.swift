// V2Syntax.swift: converts v2 command lines to the syntax that our argument parser expects.
//
//     etcdctl -o json set a -3 -ttl 5      as it is typed
//     --output json set --ttl 5 -- a -3    as CommandTree reads it
//
// In the v2 syntax, one dash means the same as two, and global flags come before the command. After the first argument,
// any word that isn't one of the command's flags is another argument, even if it starts with a dash.
//
// READ NEXT  V2Connection.swift

internal import CommandTree

struct UnknownCommand: Error { let name: String }

extension Tool {
    /// Rewrites a v2 command line so that flags have their long names and all arguments follow a `--`.
    func normalized(_ words: [String]) throws(UnknownCommand) -> [String] {
        var rest = words[...]
        var normalized = [String]()
        var knownFlags = flags
        var candidateCommands = commands

        // Consume global flags and command names until we reach a command with no subcommands.
        while !candidateCommands.isEmpty, let word = rest.popFirst() {
            if word == "-v" {
                normalized.append("--version")
            } else if word.hasPrefix("-") {
                normalized += flag(word, of: knownFlags, takingValueFrom: &rest) ?? [word]
            } else if word == "help" || word == "h" {
                normalized.append("--help")
            } else {
                guard let command = candidateCommands.first(where: { $0.name == word }) else {
                    throw UnknownCommand(name: word)
                }
                normalized.append(word)
                knownFlags = command.flags + flags.filter { $0.name == "help" }
                candidateCommands = command.subcommands
            }
        }

        // Separate the command's flags from its arguments.
        var arguments: [String] = []
        while let word = rest.popFirst(), word != "--" {
            if let flag = flag(word, of: knownFlags, takingValueFrom: &rest) {
                normalized += flag
            } else if arguments.isEmpty, word.hasPrefix("-"), word != "-" {
                // Pass an unknown flag through, so that CommandTree reports it.
                normalized.append("--" + word.drop { $0 == "-" })
            } else {
                arguments.append(word)
            }
        }
        return normalized + ["--"] + arguments + rest
    }

    /// The flag with its long name and its value. Nil if the word is not one of these flags.
    private func flag(_ word: String, of knownFlags: [Flag], takingValueFrom rest: inout ArraySlice<String>)
        -> [String]?
    {
        guard word.hasPrefix("-") else { return nil }
        let text = word.dropFirst(word.hasPrefix("--") ? 2 : 1)
        let name = text.prefix { $0 != "=" }
        let flag = knownFlags.first { $0.name == name || name.count == 1 && $0.short == name.first }
        guard let flag else { return nil }

        // `value` includes its equals sign. Without one, a flag that isn't Boolean takes the next word.
        let value = text[name.endIndex...]
        let takesNext = value.isEmpty && flag.kind != .boolean
        let longForm = "--" + flag.name + value
        if takesNext, let next = rest.popFirst() { return [longForm, next] }
        return [longForm]
    }
}
