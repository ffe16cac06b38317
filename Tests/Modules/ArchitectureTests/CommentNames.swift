// CommentNames.swift: finds names in comments that do not exist in this project.
//
// When a function is renamed, the compiler finds all its uses, but not the comments that mention it. A reader who
// searches for such a name finds nothing. So the names in comments must exist:
//
//     in a comment                                 what must exist
//     Frame.swift, WriteAheadLog/Frame.swift       a file whose path ends like this
//     FrameTests                                   a type or a directory with this name
//     `split`, `Node.split(at:)`, `--max-txn-ops`  each of these words, in code or in a string
//     `bench: a trace point`                       a string that begins like this: the name of a benchmark
//
// There are no exceptions. If a name belongs to other software and this project does not use it, it is written without
// backticks. Other text in backticks, such as a command with arguments, is not checked.
//
// READ NEXT  RulesTests.swift: examples for all rules.

/// An index of the names that comments may refer to.
struct CommentNames {
    private static let fileEndings: Set<Substring> = ["swift", "proto", "sh", "py", "md", "c", "h"]

    /// Every file's path, with a leading slash so that suffixes match whole components.
    private let paths: [String]
    /// All words outside of comments, and the names of directories.
    private var words: Set<Substring>
    private var benchmarks: Set<Substring> = []

    init(_ files: [SourceText], paths: [String]) {
        self.paths = paths.map { "/" + $0 }
        words = Set(paths.flatMap { $0.split(separator: "/").dropLast() })
        for file in files {
            for (line, comment) in zip(file.lines, file.comments) {
                // `comment` is blank up to where the comment starts, so its leading spaces measure the code before it.
                let text = line.prefix(comment.prefix { $0 == " " }.count)
                for word in text.split(whereSeparator: { !Self.isPartOfWord($0) }) {
                    words.insert(word)
                    if word.contains("-") { words.formUnion(word.split(separator: "-")) }
                }
                benchmarks.formUnion(text.split(separator: "\"").filter { $0.hasPrefix("bench: ") })
            }
        }
    }

    private static func isPartOfWord(_ character: Character) -> Bool {
        character.isLetter || character.isNumber || character == "_" || character == "-"
    }

    /// Returns a violation for each name in the comments of a file that does not exist.
    func missing(in file: SourceText) -> [Violation] {
        var violations: [Violation] = []
        var isQuoted = false
        for (index, comment) in file.comments.enumerated() {
            let text = comment.drop { $0 == " " || $0 == "/" }
            if text.isEmpty {
                isQuoted = false
                continue
            }

            // File and test names are checked anywhere in a comment, but identifiers only between backticks.
            var names = text.split { !(Self.isPartOfWord($0) || "./+<>".contains($0)) }.filter(isMissingFile)
            let parts = text.split(separator: "`", omittingEmptySubsequences: false)
            for (partIndex, part) in parts.enumerated() {
                if partIndex > 0 { isQuoted.toggle() }
                // The first and the last part may be incomplete: text in backticks can continue on the next line.
                if isQuoted, partIndex > 0, partIndex + 1 < parts.count, isMissing(part) { names.append(part) }
            }
            violations += names.map {
                Violation(rule: "A10", path: file.path, line: index + 1, message: "there is no \($0) in this project")
            }
        }
        return violations
    }

    /// Whether a word is the name of a file, or of tests, and does not exist. `<stdio.h>` is not a file of ours.
    private func isMissingFile(_ word: Substring) -> Bool {
        let parts = word.split { ".<>".contains($0) }
        guard parts.count > 1, let ending = parts.last, Self.fileEndings.contains(ending) else {
            let name = word.split { "./".contains($0) }.last ?? ""
            return name.hasSuffix("Tests") && name.first?.isUppercase == true && !words.contains(name)
        }
        let path = word[..<ending.endIndex].drop { "./".contains($0) }
        return !path.contains("<") && !path.contains("..") && !paths.contains { $0.hasSuffix("/" + path) }
    }

    /// Whether backticked text names a benchmark, identifier or flag that doesn't exist.
    private func isMissing(_ quoted: Substring) -> Bool {
        if quoted.hasPrefix("bench: ") { return !benchmarks.contains { $0.hasPrefix(quoted) } }
        guard quoted.allSatisfy({ Self.isPartOfWord($0) || ".:()".contains($0) }) else { return false }

        // Look up each component without a flag's leading dashes. Numbers and the "_" label aren't names.
        return quoted.split { ".:()".contains($0) }.map { $0.drop { $0 == "-" } }
            .contains { $0.first?.isNumber == false && $0 != "_" && !words.contains($0) }
    }
}
