// TypedLine.swift: splits what a user has typed at a prompt into words.
//
// Quotes keep spaces in a word, and `#` before a word begins a comment.
//
// READ NEXT  LastElection.swift

package struct TypedLine {
    package private(set) var words: [String] = []
    /// Whether the last word lacks its closing quote.
    package let hasOpenQuote: Bool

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
}
