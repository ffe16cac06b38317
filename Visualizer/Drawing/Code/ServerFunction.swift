// ServerFunction.swift: the functions that we can show, read from the excerpts that are compiled into the binary.
//
// An installed visualizer has no source tree to read. So ServerCode.md has a copy of each function, which the book's
// excerpts.py keeps up to date, and we embed that file. An excerpt looks like this:
//
//     ```swift from=../../../Sources/Consensus/Raft/Safety.swift name=Raft.grantsVote
//     /// Decides whether to grant a vote or pre-vote request.
//     ...
//     ```
//
//     [Safety.swift, lines 40 to 62](../../../Sources/Consensus/Raft/Safety.swift#L40-L62)
//
// READ NEXT  CodeLine.swift

import EmbeddedFiles
import ProjectVersion

/// A function from the server's source, with its doc comment.
package struct ServerFunction: Sendable {
    /// The type and the function, such as "Raft.grantsVote".
    package let name: String
    /// The file's path from the top of the source tree.
    package let path: String
    package let lines: [CodeLine]

    /// Every function in ServerCode.md.
    package static let all = excerpts(in: embeddedFile("ServerCode.md"))

    /// A trace doesn't say which build wrote it, so all we can tell the reader is which build the code is from.
    package static var versionNote: String {
        let commit = ProjectVersion.commit.map { " (commit \($0))" } ?? ""
        return "Code from etcd-swift \(ProjectVersion.number)\(commit), the version that drew this."
    }

    var fileName: Substring { path.split(separator: "/").last ?? "" }

    /// The number of the first line after the doc comment and attributes.
    package var declarationLine: Int {
        lines.first { !$0.isComment && !$0.text.hasPrefix("@") }?.number ?? 0
    }

    package func numbers(ofLinesStartingWith start: String) -> [Int] {
        lines.filter { $0.text.hasPrefix(start) }.compactMap(\.number)
    }

    // MARK: - Reading the excerpts

    private static let fence = "```"

    private static func excerpts(in page: String) -> [ServerFunction] {
        // Splitting bytes is much faster than splitting characters, especially in a debug build.
        let lines = page.utf8.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false).map {
            String(decoding: $0, as: UTF8.self)
        }
        let fences = lines.indices.filter { lines[$0].hasPrefix(fence) }
        return stride(from: 0, to: fences.count, by: 2).map { position in
            let opening = fences[position]
            let closing = fences[position + 1]
            return ServerFunction(lines[opening], code: lines[(opening + 1)..<closing], link: lines[closing + 2])
        }
    }

    /// Reads one excerpt, given its opening fence, its code and the link below it.
    private init(_ opening: String, code: ArraySlice<String>, link: String) {
        // An overloaded function's name is followed by the start of its parameter list.
        let words = opening.split(separator: " ")
        name = String(words[2].dropFirst("name=".count).prefix { $0 != "(" })
        path = words[1].dropFirst("from=".count).split(separator: "/").filter { $0 != ".." }.joined(separator: "/")

        let firstNumber = link.drop { $0 != "#" }.dropFirst("#L".count).prefix(while: \.isNumber)
        guard let firstNumber = Int(firstNumber) else { preconditionFailure("\(name) has no line numbers") }
        lines = CodeLine.lines(of: code, numberedFrom: firstNumber)
    }
}
