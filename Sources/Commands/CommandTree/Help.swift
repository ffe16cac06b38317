// Help.swift: the help of each command, and the word that the user probably meant.
//
// READ NEXT  Completion.swift

extension Tool {
    /// The help of a command, or of the tool if the path is empty.
    func help(_ path: [Command]) -> String {
        let names = path.map(\.name)
        guard let command = path.last else {
            return section("NAME", ["\(name) - \(about)"]) + section("USAGE", ["\(name) <command> [flags]"])
                + section("COMMANDS", columns(leaves(commands, ""))) + options
        }
        let title = names.joined(separator: " ")
        let usage = ([name] + names + [command.arguments, "[flags]"]).filter { !$0.isEmpty }.joined(separator: " ")
        let own = path.flatMap(\.flags).map { ($0.usage, $0.about) }
        return section("NAME", ["\(title) - \(command.about)"]) + section("USAGE", [usage])
            + section("EXAMPLE", [command.example]) + section("DESCRIPTION", lines(command.details))
            + section("COMMANDS", columns(leaves(command.subcommands, ""))) + section("OPTIONS", columns(own))
            + section("GLOBAL OPTIONS", columns(flags.map { ($0.usage, $0.about) }))
    }

    /// The flags that all commands have.
    package var options: String { section("OPTIONS", columns(flags.map { ($0.usage, $0.about) })) }

    private func lines(_ text: String) -> [String] {
        text.split(separator: "\n", omittingEmptySubsequences: false).map(String.init)
    }

    private func section(_ title: String, _ lines: [String]) -> String {
        guard lines.contains(where: { !$0.isEmpty }) else { return "" }
        return "\(title):\n" + lines.map { ($0.isEmpty ? "" : "    " + $0) + "\n" }.joined() + "\n"
    }

    /// All commands that can be run, with their groups: `lease grant`.
    func leaves(_ commands: [Command], _ group: String) -> [(String, String)] {
        commands.flatMap { command in
            (command.action == nil ? [] : [(group + command.name, command.about)])
                + leaves(command.subcommands, group + command.name + " ")
        }
    }

    private func columns(_ rows: [(String, String)]) -> [String] {
        let width = rows.map(\.0.count).max() ?? 0
        return rows.map { $0.0 + String(repeating: " ", count: width - $0.0.count + 3) + $0.1 }
    }
}

/// The word that the user probably meant: with a typing mistake (`gte`), or in a longer or shorter form (`delete` for
/// `del`). Nil if all words are too different. Each letter of a common beginning makes up for a wrong one, so that
/// `delete` means `del` and not `undelete`.
package func closest(to word: String, of words: [String]) -> String? {
    var best: (word: String, score: Int)?
    for other in words {
        let distance = distance(word, other)
        let common = zip(word, other).prefix { $0 == $1 }.count
        let isForm = common > 2 && common == min(word.count, other.count)
        guard isForm || distance <= 2 && distance < word.count else { continue }
        if best.map({ distance - common < $0.score }) ?? true { best = (other, distance - common) }
    }
    return best?.word
}

/// How many letters must be added, removed or changed to get from one word to the other (Levenshtein distance).
private func distance(_ left: String, _ right: String) -> Int {
    let right = Array(right)
    // The distances from the letters of `left` that were processed so far to each beginning of `right`.
    var row = Array(0...right.count)
    for letter in left {
        var diagonal = row[0]
        row[0] += 1
        for column in right.indices {
            let changed = diagonal + (right[column] == letter ? 0 : 1)
            diagonal = row[column + 1]
            row[column + 1] = min(changed, diagonal + 1, row[column] + 1)
        }
    }
    return row[right.count]
}
