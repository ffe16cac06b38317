// PromptWords.swift: a line of the prompt, split into words and flags.
//
// A command takes the words and flags that it knows, and then calls `end`, which complains about all others.
//
// READ NEXT  Operating.swift

import Prompts

struct Words {
    var rest: [String] = []

    init(_ line: String) throws(Mistake) {
        guard line.utf8.count <= 200 else { throw Mistake("a line has at most 200 bytes here") }
        let typed = TypedLine(line)
        if typed.hasOpenQuote { throw Mistake("a quote is not closed") }
        rest = typed.words
    }

    init(_ words: some Sequence<String>) { rest = Array(words) }

    /// The value of `--name=value` or `--name value`.
    mutating func value(_ name: String) -> String? {
        guard let position = rest.firstIndex(where: { $0 == name || $0.hasPrefix(name + "=") }) else { return nil }
        let flag = rest.remove(at: position)
        if flag != name { return String(flag.dropFirst(name.count + 1)) }
        return position < rest.count ? rest.remove(at: position) : ""
    }

    mutating func number(_ name: String) throws(Mistake) -> Int64 {
        try Self.number(value(name) ?? "0", in: 0...Int64.max)
    }

    mutating func has(_ flag: String) -> Bool {
        defer { rest.removeAll { $0 == flag } }
        return rest.contains(flag)
    }

    /// Take the flags first.
    mutating func take(_ what: String) throws(Mistake) -> String {
        guard let word = rest.first else { throw Mistake("\(what) is missing; `help` shows examples") }
        if word.hasPrefix("--") { throw Mistake("this page does not know the flag \(word)") }
        return rest.removeFirst()
    }

    func end() throws(Mistake) {
        guard let word = rest.first else { return }
        throw Mistake(
            word.hasPrefix("--") ? "this page does not know the flag \(word)" : "`\(word)` is one word too many")
    }

    static func number(_ word: String, in range: ClosedRange<Int64>) throws(Mistake) -> Int64 {
        if let number = Int64(word), range.contains(number) { return number }
        let limit = range.upperBound == .max ? "" : " from \(range.lowerBound) to \(range.upperBound)"
        throw Mistake("`\(word)` is not a number\(limit)")
    }
}
