// LogCommands.swift: `logs` and `commands`, which show the servers' logs and the command lines that start them.
//
// Each member's output goes to a log file, with one JSON object per line, as in etcd. `logs` merges the ends of those
// files by time, and shortens each line to make it easier to read:
//
//     {"level":"info","ts":"2026-12-19T21:32:37.624518Z","caller":...,"msg":"leadership changed","term":2}
//     21:32:37.624 n1 info  leadership changed  term=2
//
// READ NEXT  Prompt.swift

import Bytes
import Disk
import Files
import JSON

/// A line from a server's log, shortened for display.
struct FormattedLogLine {
    /// The fields that aren't printed as name=value pairs.
    private static let standardFields = ["level", "ts", "caller", "msg"]
    private static let timeLength = "21:32:37.624".count
    private static let levelWidth = "error".count

    /// The time of day, for merging several members' logs. Empty if the line has no timestamp.
    let time: String
    let text: String

    /// Formats a line. If it isn't a JSON object, it's only prefixed with the member's name.
    init(_ line: some StringProtocol, of member: MemberProcess) {
        guard let json = try? JSONValue(parsing: String(line)), let fields = json.members else {
            time = ""
            text = "\(member.name) \(line)"
            return
        }
        let timestamp = json["ts"]?.string ?? ""
        let timeOfDay = timestamp.split(separator: "T").last ?? ""
        time = String(timeOfDay.prefix(Self.timeLength))

        var level = json["level"]?.string ?? ""
        if level.utf8.count < Self.levelWidth { level += " " }
        var message = json["msg"]?.string ?? ""
        for field in fields where !Self.standardFields.contains(field.name) {
            message += "  \(field.name)=\(Self.format(field.value))"
        }
        text = "\(time) \(member.name) \(level) \(message)"
    }

    /// Returns a string without its quotes, and any other value as JSON.
    private static func format(_ value: JSONValue) -> String {
        if let text = value.string { return text }
        var json = JSONWriter()
        json.value(value)
        let text = json.finish()
        return text.view.lossyText
    }

    /// Returns the last line that a member logged, if any.
    static func last(of member: MemberProcess) -> FormattedLogLine? {
        var reader = ServerLogReader(member: member)
        return reader.readNewLines().last
    }
}

/// Follows a member's log file as it grows, like tail -f.
private struct ServerLogReader {
    /// How far before the end of the file the first read starts.
    private static let initialBytes = 16 * 1024

    let member: MemberProcess
    /// Where the next read starts. Nil before the first one.
    var offset: Int?

    /// Returns the complete lines added since the last call. The first call returns the last lines in the file.
    mutating func readNewLines() -> [FormattedLogLine] {
        let isFirstRead = offset == nil
        guard let file = try? FileSystem().open(member.logFile, .reading), let size = try? file.size() else {
            // If the file appears later, all of it will be new.
            if isFirstRead { offset = 0 }
            return []
        }
        let start = offset ?? max(0, size - Self.initialBytes)
        offset = start
        var bytes = ByteBuffer()
        guard (try? file.read(max(0, size - start), at: start, into: &bytes)) != nil else { return [] }

        // The member may be partway through writing a line, which we leave for next time.
        guard let lastNewline = bytes.view.array.lastIndex(of: UInt8(ascii: "\n")) else { return [] }
        let length = lastNewline + 1
        offset = start + length

        let lines = bytes.view[0..<length].lossyText.split(separator: "\n")
        let mayStartMidLine = isFirstRead && start > 0
        return lines.dropFirst(mayStartMidLine ? 1 : 0).map { FormattedLogLine($0, of: member) }
    }
}

extension Session {
    /// How many existing lines `logs` shows, divided evenly among the members.
    private static let recentLogLines = 20
    private static let logPollInterval: Nanoseconds = .milliseconds(100)

    /// Runs `logs [MEMBER] [follow]`. With `follow`, it keeps printing new lines until Ctrl-C.
    func logs(_ words: [String]) throws(PlaygroundError) {
        let isFollowing = words.last == "follow"
        if isFollowing, pageCommand != nil {
            throw PlaygroundError("`logs follow` only works in the playground's terminal")
        }
        var members = cluster.members
        if let name = words.first, let member = cluster[name] { members = [member] }
        for member in members { printLine("\(member.name): \(member.logFile)") }

        var readers = members.map { ServerLogReader(member: $0) }
        var isFirstPass = true
        repeat {
            var lines: [FormattedLogLine] = []
            for index in readers.indices {
                let limit = isFirstPass ? Self.recentLogLines / members.count : Int.max
                lines += readers[index].readNewLines().suffix(limit)
            }
            printInTimeOrder(lines)
            isFirstPass = false
            if isFollowing { sleepUnlessInterrupted(for: Self.logPollInterval) }
        } while isFollowing && !Keyboard.isInterrupted
    }

    /// Prints log lines, truncated to the terminal's width if there is one.
    private func printInTimeOrder(_ lines: [FormattedLogLine]) {
        let width = StandardStream.output.columns ?? .max
        for line in lines.sorted(by: { $0.time < $1.time }) { printLine(String(line.text.prefix(width))) }
    }

    /// Runs `commands`, which prints each member's command line as you'd type it in a shell, with one flag per line.
    func printCommandLines(_ words: [String]) throws(PlaygroundError) {
        printLine("# `stop` shuts down the members. Then each of these commands starts one, in its own terminal:")
        for member in cluster.members {
            let command = member.command
            guard let executable = command.first else { continue }
            var line = "\n" + executable
            for word in command.dropFirst() {
                if word.hasPrefix("--") {
                    printLine(line + " \\")
                    line = "   "
                }
                line += " " + word
            }
            printLine(line)
        }
    }
}
