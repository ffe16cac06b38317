// Help.swift: generates the help text, and suggests corrections for mistyped commands and flags.
//
// Both are derived from the command declarations (CommandTree.swift), so they always match what the tool accepts.
//
// READ NEXT  Completion.swift

extension Tool {
    /// One line in a list of commands or flags.
    struct HelpRow {
        let name: String
        let about: String
    }

    /// Returns the help for a command, or for the whole tool if the path is empty.
    func help(_ path: [Command]) -> String {
        guard let command = path.last else {
            return [
                section("NAME", ["\(name) - \(about)"]),
                section("USAGE", ["\(name) <command> [flags]"]),
                section("COMMANDS", columns(runnableCommands(in: commands))),
                options,
            ].joined()
        }

        let names = path.map(\.name)
        let title = names.joined(separator: " ")
        let usage = ([name] + names + [command.arguments, "[flags]"]).filter { !$0.isEmpty }.joined(separator: " ")
        return [
            section("NAME", ["\(title) - \(command.about)"]),
            section("USAGE", [usage]),
            section("EXAMPLE", [command.example]),
            section("DESCRIPTION", lines(command.details)),
            section("COMMANDS", columns(runnableCommands(in: command.subcommands))),
            section("OPTIONS", flagLines(path.flatMap(\.flags))),
            section("GLOBAL OPTIONS", flagLines(flags)),
        ].joined()
    }

    /// The help section that lists the global flags.
    package var options: String { section("OPTIONS", flagLines(flags)) }

    private func flagLines(_ flags: [Flag]) -> [String] {
        columns(flags.map { HelpRow(name: $0.usage, about: $0.about) })
    }

    private func lines(_ text: String) -> [String] {
        text.split(separator: "\n", omittingEmptySubsequences: false).map(String.init)
    }

    /// Formats a titled, indented section. Returns an empty string if it has no content.
    private func section(_ title: String, _ lines: [String]) -> String {
        guard lines.contains(where: { !$0.isEmpty }) else { return "" }
        return "\(title):\n" + lines.map { ($0.isEmpty ? "" : "    " + $0) + "\n" }.joined() + "\n"
    }

    /// Recursively lists the commands that can be run, by their full names, such as `lease grant`.
    func runnableCommands(in commands: [Command], prefix: String = "") -> [HelpRow] {
        var rows: [HelpRow] = []
        for command in commands {
            let fullName = prefix + command.name
            if command.action != nil { rows.append(HelpRow(name: fullName, about: command.about)) }
            rows += runnableCommands(in: command.subcommands, prefix: fullName + " ")
        }
        return rows
    }

    /// Formats rows so that their descriptions line up.
    private func columns(_ rows: [HelpRow]) -> [String] {
        let gap = 3
        let width = rows.map(\.name.count).max() ?? 0
        return rows.map { $0.name + String(repeating: " ", count: width - $0.name.count + gap) + $0.about }
    }
}

/// Returns the word the user probably meant, given a typo (`gte`) or a longer or shorter form (`delete` for `del`). Nil
/// if nothing is similar enough.
package func closest(to word: String, of words: [String]) -> String? {
    // Looser limits would catch more mistakes, but also suggest unrelated words.
    let maxTypos = 2
    let minPrefixLength = 3

    var best: (word: String, score: Int)?
    for candidate in words {
        let distance = editDistance(word, candidate)
        let sharedLength = zip(word, candidate).prefix { $0 == $1 }.count
        let isPrefixMatch = sharedLength >= minPrefixLength && sharedLength == min(word.count, candidate.count)
        let isTypo = distance <= maxTypos && distance < word.count
        guard isPrefixMatch || isTypo else { continue }

        // The lowest score wins. Each shared leading letter offsets one edit, so `delete` suggests `del` rather than
        // `undelete`.
        let score = distance - sharedLength
        if let best, best.score <= score { continue }
        best = (candidate, score)
    }
    return best?.word
}

/// How many letters must be added, removed or changed to get from one word to the other (Levenshtein distance).
private func editDistance(_ left: String, _ right: String) -> Int {
    let right = Array(right)
    // The distances from the part of `left` processed so far to each prefix of `right`.
    var row = Array(0...right.count)

    // Update the row in place for each letter. A cell is the cheapest of a substitution (from the cell diagonally above
    // it), a deletion (from the one above) and an insertion (from the one to its left).
    for letter in left {
        var diagonal = row[0]
        row[0] += 1
        for column in right.indices {
            let substitutionCost = diagonal + (right[column] == letter ? 0 : 1)
            diagonal = row[column + 1]
            row[column + 1] = min(substitutionCost, diagonal + 1, row[column] + 1)
        }
    }
    return row[right.count]
}
