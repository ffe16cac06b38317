// InputLine.swift: what a user has typed at a prompt, as words and as a command.
//
// Quotes keep spaces in a word, and `#` before a word begins a comment.
//
// READ NEXT  CommandTable.swift

package import Bytes
package import Identifiers

package struct InputLine {
    package private(set) var words: [String] = []
    /// Whether the last word lacks its closing quote.
    private let hasOpenQuote: Bool

    package init(_ line: String) {
        var word: String?
        var quote: Character?
        for character in line {
            if character == quote {
                quote = nil
            } else if quote == nil, character == "'" || character == "\"" {
                quote = character
                word = word ?? ""
            } else if quote == nil, character == " " || character == "\t" {
                if let ended = word.take() { words.append(ended) }
            } else if quote == nil, character == "#", word == nil {
                break
            } else {
                word = (word ?? "") + String(character)
            }
        }
        if let word { words.append(word) }
        hasOpenQuote = quote != nil
    }

    /// The words of a line that is about to be executed.
    package func completeWords() throws(PromptError) -> [String] {
        if hasOpenQuote { throw PromptError("missing closing quote") }
        return words
    }
}

/// A line that `Grammar` has accepted.
package struct PromptCommand {
    package let name: String
    package var words: [String]
    /// A flag without a value has an empty one.
    package var flags: [String: String] = [:]

    package var revision: Revision { Revision(rawValue: Int64(flags["--rev"] ?? "") ?? 0) }
    /// The members named by `--endpoints`.
    package var endpoints: [String]? { flags["--endpoints"]?.split(separator: ",").map { String($0) } }
    var isPrefix: Bool { flags["--prefix"] != nil || words[0].hasSuffix("*") }

    /// For `get`, `del` and `watch`: one key, the keys from one word to the other, or a prefix such as `a*`.
    package var keys: (key: ByteSlice, end: ByteSlice) {
        guard isPrefix else { return (ByteSlice(utf8: words[0]), ByteSlice(utf8: words.count > 1 ? words[1] : "")) }
        let key = Array(words[0].utf8.dropLast(flags["--prefix"] == nil ? 1 : 0))
        guard let last = key.last else { return (ByteSlice([0]), ByteSlice([0])) }
        // UTF-8 does not contain the byte 255.
        return (ByteSlice(key), ByteSlice(Array(key.dropLast()) + [last + 1]))
    }
}
