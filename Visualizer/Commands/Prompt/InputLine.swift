// InputLine.swift: splits a line of user input into words, and represents the command that they're parsed into.
//
//     put greeting "hello world" --prev-kv  # a comment
//
//     InputLine       [put] [greeting] [hello world] [--prev-kv]
//     PromptCommand   name: put, words: [greeting] [hello world], flags: --prev-kv
//
// As in a shell, single or double quotes keep spaces inside a word, and a `#` at the start of a word begins a comment.
// There are no backslash escapes. `Grammar` takes the second step, from words to a command.
//
// READ NEXT  CommandSyntax.swift

package import Bytes
package import Identifiers

package struct InputLine {
    package private(set) var words: [String] = []
    /// Whether the last word lacks its closing quote.
    private let hasOpenQuote: Bool

    package init(_ line: String) {
        // The word being read, or nil between words. An empty word is different: you get one by typing "".
        var currentWord: String?
        var openQuote: Character?

        for character in line {
            let isQuoted = openQuote != nil
            if character == openQuote {
                openQuote = nil
            } else if !isQuoted, character == "'" || character == "\"" {
                openQuote = character
                if currentWord == nil { currentWord = "" }
            } else if !isQuoted, character == " " || character == "\t" {
                if let word = currentWord.take() { words.append(word) }
            } else if !isQuoted, character == "#", currentWord == nil {
                break
            } else {
                currentWord = (currentWord ?? "") + String(character)
            }
        }

        if let currentWord { words.append(currentWord) }
        hasOpenQuote = openQuote != nil
    }

    /// Returns the words, or throws if a quote is still open. Use this for a line that's about to be executed.
    package func completeWords() throws(PromptError) -> [String] {
        if hasOpenQuote { throw PromptError("missing closing quote") }
        return words
    }
}

/// A line that `Grammar` has accepted.
package struct PromptCommand {
    package let name: String
    /// The positional arguments, without the command's name and flags.
    package var words: [String]
    /// The flags by name, including the dashes. A flag that takes no value maps to the empty string.
    package var flags: [String: String] = [:]

    /// The revision given with `--rev`, or 0 if there is none.
    package var revision: Revision { Revision(rawValue: number(for: "--rev")) }

    /// The members named by `--endpoints`, or nil without that flag.
    package var endpoints: [String]? { flags["--endpoints"]?.split(separator: ",").map { String($0) } }

    /// Whether the first argument is a key prefix, written as either `a --prefix` or `a*`.
    var isPrefix: Bool { flags["--prefix"] != nil || words[0].hasSuffix("*") }

    /// Returns the value of a numeric flag, or 0 if it wasn't given.
    package func number(for flag: String) -> Int64 {
        guard let text = flags[flag] else { return 0 }
        return Int64(text) ?? 0
    }

    /// The key range of a `get`, `del` or `watch`. As in etcd's API, `end` is exclusive, and empty for a single key.
    package var keys: (key: ByteSlice, end: ByteSlice) {
        guard isPrefix else {
            let end = words.count > 1 ? words[1] : ""
            return (ByteSlice(utf8: words[0]), ByteSlice(utf8: end))
        }

        var prefix = Array(words[0].utf8)
        let endsInWildcard = flags["--prefix"] == nil
        if endsInWildcard { prefix.removeLast() }

        // The empty prefix matches every key, which etcd's API expresses as a zero byte at both ends.
        guard !prefix.isEmpty else { return (ByteSlice([0]), ByteSlice([0])) }

        // The keys that start with "ab" run up to "ac". This can't overflow, since UTF-8 never uses the byte 255.
        var end = prefix
        end[end.count - 1] += 1
        return (ByteSlice(prefix), ByteSlice(end))
    }
}
