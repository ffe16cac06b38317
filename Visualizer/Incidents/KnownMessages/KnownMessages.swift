// KnownMessages.swift: what etcd's errors and warnings mean. START HERE.
//
// An error message rarely tells an operator what caused it or what to check next. We keep that knowledge as data, in
// Messages.txt. The `explain` command looks up each log line there, and a reference page is generated from the same
// entries. An entry looks like this:
//
//     cause port-in-use: {member} cannot start      its rank, its name, and a title with placeholders
//     > has already been bootstrapped               a phrase that only etcd logs
//     ~ address already in use                      a phrase that any program might log
//     = Another program listens on the port.        what the message means
//     - If ..., another etcd is running.            a common cause, and how to recognize it
//     $ ss -ltnp                                    a read-only command to investigate with
//     + other-entry                                 a more specific entry; if both are found, they're one fault
//     ! replace                                     the member may need a new identity; `rejoin` if it was removed
//
// A phrase matches anywhere in a line, ignoring case. Within a phrase, ` ... ` matches any text, and a final
// `... not: TEXT` excludes lines that contain TEXT. An entry with no phrases is there for the code to look up by name.
//
// A number after the name says how long the message can keep appearing in a healthy cluster (`graceSeconds`).
// Uppercase words in a command are placeholders, filled in from the logs and other evidence.
//
// No entry may give advice that can lose data. Only Remedy.swift does that, after checking the evidence for it.
//
// READ NEXT  PhraseMatcher.swift

package import Bytes
import EmbeddedFiles

/// One entry in Messages.txt: how to recognize an error or warning, what it means and how to investigate it.
package final class KnownMessage: Sendable {
    /// How much a matching line tells us about the fault. If a line matches several entries, the earliest rank wins.
    package enum Rank: String, CaseIterable, Sendable {
        /// It states what is wrong.
        case cause
        /// It narrows the fault down to a few causes, one of which is the most common.
        case hint
        /// It shows only that something is wrong.
        case symptom
        /// Healthy clusters write it.
        case notice
    }

    /// Text that identifies the message in a log line.
    struct Phrase {
        let text: String
        /// Whether any program might log it, like "permission denied".
        let isGeneric: Bool
    }

    package let rank: Rank
    package let name: String
    /// How long this message can keep appearing in a healthy cluster, say after a mistyped password or a DNS delay.
    package let graceSeconds: Double
    package let meaning: String
    package let causes: [String]
    package let commands: [String]
    /// `replace` if the member may need a new identity, `rejoin` if it was removed, and nil otherwise.
    package let remedy: String?
    /// The names of the entries that say more about the same fault.
    package let rootCauses: [String]
    /// The heading that the entry appears under.
    let section: String
    let phrases: [Phrase]
    private let titleTemplate: String

    /// Parses one entry. Messages.txt is compiled into the binary, so a malformed entry is a programming error.
    fileprivate init(_ lines: [Substring], in section: String) {
        func values(marked marker: Character) -> [String] {
            lines.filter { $0.first == marker }.map { String($0.dropFirst(2)) }
        }

        // The first line has the form "RANK NAME [GRACE SECONDS]: TITLE".
        let heading = lines[0].split(separator: ":", maxSplits: 1)
        let words = heading[0].split(separator: " ").map(String.init)
        let meanings = values(marked: "=")
        guard let rank = Rank(rawValue: words[0]), heading.count == 2, words.count >= 2, meanings.count == 1 else {
            preconditionFailure("Messages.txt: `\(lines[0])` needs a rank, a name, a title and one meaning")
        }
        self.rank = rank
        self.section = section
        name = words[1]
        titleTemplate = String(heading[1].dropFirst())
        graceSeconds = words.last.flatMap(Double.init) ?? 0

        meaning = meanings[0]
        causes = values(marked: "-")
        commands = values(marked: "$")
        remedy = values(marked: "!").first
        rootCauses = values(marked: "+").flatMap { $0.split(separator: " ").map(String.init) }

        let etcdPhrases = values(marked: ">").map { Phrase(text: $0, isGeneric: false) }
        let genericPhrases = values(marked: "~").map { Phrase(text: $0, isGeneric: true) }
        phrases = etcdPhrases + genericPhrases
    }

    private static let placeholderDefaults = [
        "member": "a member", "peer": "another member", "sender": "a client", "port": "its port", "host": "a hostname",
        "certificate": "a certificate",
    ]

    /// The title split at its braces, which leaves literal text at even indexes and placeholder names at odd ones.
    private var titleParts: [String] {
        titleTemplate.split(omittingEmptySubsequences: false) { $0 == "{" || $0 == "}" }.map(String.init)
    }

    /// The title's placeholder for whoever is at fault, such as `member` or `peer`. Nil if it has no placeholders.
    package var subjectPlaceholder: String? { titleParts.count > 1 ? titleParts[1] : nil }

    /// Whether the entry is about a particular port, which its title has a placeholder for.
    package var hasPortPlaceholder: Bool { titleParts.contains("port") }

    /// Returns the title with its placeholders filled in. Those missing from `values` get a default like "a member".
    package func title(_ values: [String: String] = [:]) -> String {
        let parts = titleParts
        var title = ""
        for (index, part) in parts.enumerated() {
            if index.isMultiple(of: 2) {
                title += part
            } else {
                title += values[part] ?? Self.placeholderDefaults[part, default: part]
            }
        }

        // Capitalize the title, unless that would misspell a name.
        let startsWithName = titleTemplate.hasPrefix("etcd") || (parts[0].isEmpty && values[parts[1]] != nil)
        return startsWithName ? title : title.prefix(1).uppercased() + title.dropFirst()
    }
}

/// All known messages, which can be looked up by name or by log line.
package enum KnownMessages {
    /// The entries in file order. Blank lines divide the file into blocks: section headings, comments and entries.
    static let entries: [KnownMessage] = {
        let text = embeddedFile("Messages.txt")
        var entries = [KnownMessage]()
        var section = ""
        for block in text.split(separator: "\n", omittingEmptySubsequences: false).split(separator: "") {
            if block.first?.hasPrefix("# ") == true {
                section = String(block[block.startIndex].dropFirst(2))
            } else if block.first?.hasPrefix("//") == false {
                entries.append(KnownMessage(Array(block), in: section))
            }
        }
        return entries
    }()

    /// The entries sorted by rank, most informative first.
    package static let ranked = KnownMessage.Rank.allCases.flatMap { rank in entries.filter { $0.rank == rank } }

    private static let matcher = PhraseMatcher(ranked)

    /// The entry with this name, which must exist.
    package static subscript(name: String) -> KnownMessage {
        guard let entry = entries.first(where: { $0.name == name }) else {
            preconditionFailure("Messages.txt has no entry \(name)")
        }
        return entry
    }

    /// Returns the most informative entry with a phrase that starts before byte offset `limit` in the line, if any.
    /// Phrases that any program might log only count if `isAboutEtcd` is set.
    package static func entry(
        for line: ByteView, isAboutEtcd: Bool, beginningBefore limit: Int = .max
    ) -> KnownMessage? {
        matcher.bestMatch(in: line, includingGeneric: isAboutEtcd, beginningBefore: limit).map { ranked[$0] }
    }
}
