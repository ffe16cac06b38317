// LogCommands.swift: what the members print.
//
// A member logs one JSON object per line, as etcd does. Here the same line is shorter:
//
//     {"level":"info","ts":"2026-12-19T21:32:37.624518Z","caller":...,"msg":"leadership changed","term":2}
//     21:32:37.624 n1 info  leadership changed  term=2
//
// READ NEXT  Prompt.swift

import Bytes
import Disk
import Files
import JSON

struct FormattedLogLine {
    /// The time of day, which orders the lines of several members.
    let time: String
    let text: String

    init(_ line: some StringProtocol, of member: MemberProcess) {
        guard let json = try? JSONValue(parsing: String(line)), let fields = json.members else {
            time = ""
            text = "\(member.name) \(line)"
            return
        }
        time = (json["ts"]?.string ?? "").split(separator: "T").last.map { String($0.prefix(12)) } ?? ""
        let others = fields.filter { !["level", "ts", "caller", "msg"].contains($0.name) }
        let rest = others.map { "  \($0.name)=\(Self.text(of: $0.value))" }.joined()
        let level = json["level"]?.string ?? ""
        text = "\(time) \(member.name) \(level)\(level.utf8.count < 5 ? " " : "") \(json["msg"]?.string ?? "")\(rest)"
    }

    private static func text(of value: JSONValue) -> String {
        if let text = value.string { return text }
        var json = JSONWriter()
        json.value(value)
        let text = json.finish()
        return text.view.lossyText
    }

    /// The last line of a member's log.
    static func last(of member: MemberProcess) -> FormattedLogLine? { lines(of: member).lines.last }

    /// The lines after a position, and the position after them. Without a position, the last lines.
    static func lines(of member: MemberProcess, after position: Int? = nil) -> (lines: [FormattedLogLine], end: Int) {
        guard let file = try? FileSystem().open(member.logFile, .reading), let size = try? file.size() else {
            return ([], position ?? 0)
        }
        let start = position ?? max(0, size - 16 * 1024)
        var bytes = ByteBuffer()
        guard (try? file.read(max(0, size - start), at: start, into: &bytes)) != nil else { return ([], start) }
        // The last line may be incomplete.
        let count = bytes.view.array.lastIndex(of: UInt8(ascii: "\n")).map { $0 + 1 } ?? 0
        let lines = bytes.view[0..<count].lossyText.split(separator: "\n")
        return (
            lines.dropFirst(start > 0 && position == nil ? 1 : 0).map { FormattedLogLine($0, of: member) },
            start + count
        )
    }
}

extension Session {
    /// `logs`, `logs n2`, or `logs follow` until Ctrl-C.
    func logs(_ words: [String]) throws(PlaygroundError) {
        let isFollowing = words.last == "follow"
        if isFollowing, pageCommand != nil {
            throw PlaygroundError("`logs follow` only works in the playground's terminal")
        }
        let members = words.first.flatMap { cluster[$0] }.map { [$0] } ?? cluster.members
        for member in members { printLine("\(member.name): \(member.logFile)") }
        var ends: [Int?] = members.map { _ in nil }
        repeat {
            var found: [FormattedLogLine] = []
            for (position, member) in members.enumerated() {
                let (lines, end) = FormattedLogLine.lines(of: member, after: ends[position])
                found += ends[position] == nil ? lines.suffix(20 / members.count) : lines[...]
                ends[position] = end
            }
            let columns = StandardStream.output.columns
            for line in found.sorted(by: { $0.time < $1.time }) {
                printLine(columns.map { String(line.text.prefix($0)) } ?? line.text)
            }
            if isFollowing { _ = wait(upTo: 100_000_000) { Keyboard.isInterrupted } }
        } while isFollowing && !Keyboard.isInterrupted
    }

    /// Prints the command lines of the members, as you would type them in a shell.
    func printCommandLines(_ words: [String]) throws(PlaygroundError) {
        printLine("# `stop` shuts down the members. Then each of these commands starts one, in its own terminal:")
        for member in cluster.members {
            var line = ""
            for word in member.command {
                if word.hasPrefix("--"), !line.isEmpty {
                    printLine(line + " \\")
                    line = "   "
                }
                line += (line.isEmpty ? "\n" : " ") + word
            }
            printLine(line)
        }
    }
}
