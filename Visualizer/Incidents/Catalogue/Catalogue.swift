// Catalogue.swift: what etcd's errors and warnings mean. START HERE.
//
// The knowledge is data, in Messages.txt. `explain` looks up each line in it, and a page is generated from it. An entry:
//
//     cause port-in-use: {member} cannot start      its rank, its name, and a title with places for who is meant
//     > has already been bootstrapped               a phrase that only etcd writes
//     ~ address already in use                      a phrase that any program can write
//     = Another program listens on the port.        what it means
//     - Another etcd is running, if ...             a usual cause, and how to tell
//     $ ss -ltnp                                    a command that finds out, and changes nothing
//     + other-entry                                 if that entry is found too, both are one fault, and it says more
//     ! replace                                     the member may need a new identity; `rejoin` if it was removed
//
// A phrase matches anywhere in a line, in upper or lower case. ` ... ` skips text, and a last part `not: TEXT` excludes
// lines. A number after the name is the entry's `graceSeconds`. An entry without phrases is used by a rule. Words in
// capitals in a command are filled in from the evidence. No entry gives advice that can lose data: that is left to Gate.swift.
//
// READ NEXT  Phrases.swift

package import Bytes
import EmbeddedFiles

package final class KnownMessage: Sendable {
    /// How much one such line says. If a line matches several entries, the first rank wins.
    package enum Rank: String, CaseIterable, Sendable {
        /// It states what is wrong.
        case cause
        /// It leaves a few causes, of which one is the most frequent.
        case hint
        /// It shows only that something is wrong.
        case symptom
        /// Healthy clusters write it.
        case notice
    }

    package let rank: Rank
    package let name: String
    /// For how long a healthy cluster may write this message: a password is mistyped, or DNS is late.
    package let graceSeconds: Double
    package let meaning: String
    package let causes: [String]
    package let commands: [String]
    /// `replace` or `rejoin`.
    package let remedy: String?
    /// The names of the entries that say more about the same fault.
    package let origins: [String]
    let section: String
    let phrases: [(text: String, isCommon: Bool)]
    private let template: String

    fileprivate init(_ lines: [Substring], in section: String) {
        func marked(_ mark: Character) -> [String] { lines.filter { $0.first == mark }.map { String($0.dropFirst(2)) } }
        let head = lines[0].split(separator: ":", maxSplits: 1)
        let words = head[0].split(separator: " ").map(String.init)
        guard let rank = Rank(rawValue: words[0]), head.count == 2, words.count >= 2, marked("=").count == 1 else {
            preconditionFailure("Messages.txt: `\(lines[0])` needs a rank, a name, a title and one meaning")
        }
        self.rank = rank
        self.section = section
        name = words[1]
        template = String(head[1].dropFirst())
        graceSeconds = words.last.flatMap(Double.init) ?? 0
        meaning = marked("=")[0]
        causes = marked("-")
        commands = marked("$")
        remedy = marked("!").first
        origins = marked("+").flatMap { $0.split(separator: " ").map(String.init) }
        phrases = marked(">").map { ($0, false) } + marked("~").map { ($0, true) }
    }

    private static let unknown = [
        "member": "a member", "peer": "another member", "sender": "a client", "port": "its port", "host": "of a host",
    ]

    private var parts: [String] {
        template.split(omittingEmptySubsequences: false) { $0 == "{" || $0 == "}" }.map(String.init)
    }

    /// The place in the title, such as `member` or `peer`, that names who has the fault.
    package var culprit: String? { parts.count > 1 ? parts[1] : nil }

    package func title(_ values: [String: String] = [:]) -> String {
        let text = parts.enumerated().map { $0 % 2 == 0 ? $1 : values[$1] ?? Self.unknown[$1] ?? $1 }.joined()
        let beginsWithName = template.hasPrefix("etcd") || (parts[0].isEmpty && values[parts[1]] != nil)
        return beginsWithName ? text : text.prefix(1).uppercased() + text.dropFirst()
    }
}

package enum Catalogue {
    /// In the order of the file.
    static let entries: [KnownMessage] = {
        let text = embeddedFile("Messages.txt")
        var (entries, section) = ([KnownMessage](), "")
        for block in text.split(separator: "\n", omittingEmptySubsequences: false).split(separator: "") {
            if block.first?.hasPrefix("# ") == true {
                section = String(block[block.startIndex].dropFirst(2))
            } else if block.first?.hasPrefix("//") == false {
                entries.append(KnownMessage(Array(block), in: section))
            }
        }
        return entries
    }()

    /// The entries that say the most come first.
    package static let ranked = KnownMessage.Rank.allCases.flatMap { rank in entries.filter { $0.rank == rank } }

    private static let phrases = Phrases(ranked)

    package static subscript(name: String) -> KnownMessage {
        guard let entry = entries.first(where: { $0.name == name }) else {
            preconditionFailure("Messages.txt has no entry \(name)")
        }
        return entry
    }

    /// The entry that says the most about this line. Phrases that any program can write count only if `isAboutEtcd`.
    package static func entry(for line: ByteView, isAboutEtcd: Bool, beginningBefore limit: Int = .max) -> KnownMessage?
    {
        phrases.best(in: line, withCommon: isAboutEtcd, beginningBefore: limit).map { ranked[$0] }
    }
}
